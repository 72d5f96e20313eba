"""Invitations from a node that hosts no guests have a page only on the LAN."""

from __future__ import annotations

import pytest
from tests.node.web.browsers import Browser, page_text, publish_listing
from tests.node.web.http_client import http_request

pytestmark = pytest.mark.e2e


@pytest.mark.long
def test_the_invitation_page_opens_on_the_lan_and_links_to_signup_at_the_community_node(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    lot = publish_listing(anna, name="Harp")
    made = anna.home.get("/v1/invitation")
    assert "make install" not in anna.read("/invite")
    origin, _, rest = made["page"].partition("/hello/")
    page = page_text(http_request(origin, f"/hello/{rest}"))
    assert "Harp" in page
    assert "Sign up for free" not in page
    anna.post("/invite/street", street="oak.example")
    assert f"https://oak.example/come?thing={lot}" in http_request(origin, f"/hello/{rest}").page
    bo.post("/join", address=made["message"])
    assert http_request(origin, f"/hello/{rest}").status == 404
