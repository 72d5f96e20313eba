"""Pages that would otherwise be dead ends for someone who only has a phone."""

from __future__ import annotations

import pytest
from tests.node.web.browsers import Browser

pytestmark = [pytest.mark.e2e, pytest.mark.long]


def test_pages_explain_how_to_sign_in_again_before_and_after_signing_out(
    browser_pair: tuple[Browser, Browser],
) -> None:
    phone = Browser(browser_pair[0].home)
    assert "Settings → Connect a phone" in phone.read("/sign-out")
    phone.post("/sign-out")
    signed_out = phone.get("/")
    assert signed_out.status == 401
    assert "Settings → Connect a phone" in signed_out.page


def test_the_invite_page_links_to_guest_hosting_for_neighbours_with_only_a_phone(
    browser_pair: tuple[Browser, Browser],
) -> None:
    assert '<a href="/hosting">Neighbour only has a phone?' in browser_pair[0].get("/invite").page
