"""The printable poster shows only public offers, and its invite link vouches for nobody."""

from __future__ import annotations

import pytest
from tests.node.web.browsers import Browser, publish_listing

from passby.node.web import qr_code

pytestmark = pytest.mark.e2e


def test_the_poster_lists_public_offers_and_has_a_reusable_invite_that_creates_no_vouch(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    assert "A marketplace for our neighbourhood" in anna.read("/sheet")
    publish_listing(anna, name="Sledge", lent_s=86_400)
    anna.post(f"/thing/{publish_listing(anna, name='Kayak')}/pause")
    publish_listing(anna, name="Oars", side="request")
    printed = anna.get("/sheet", where="second floor, left <b>").page
    assert "Sledge" in printed
    assert "Kayak" not in printed + anna.read("/sheet")
    assert "Oars" not in printed
    assert printed.count("second floor, left &lt;b&gt;") > 8  # on each strip
    link = anna.home.get("/v1/invite", open=1)["link"]
    assert qr_code.drawn(link).path in printed
    assert link == anna.home.get("/v1/invite", open=1)["link"]  # a printed link stays valid
    assert not bo.home.post("/v1/join", {"address": link})["vouched"]
    for page in ("/things", "/invite"):
        assert 'href="/sheet"' in anna.get(page).page
    assert Browser(anna.home, "look").get("/sheet").status == 403
