"""Pages that would otherwise be dead ends for someone who only has a phone."""

from __future__ import annotations

import pytest
from tests.node.web.browsers import Browser

pytestmark = pytest.mark.e2e


def test_the_way_back_is_explained_before_and_after_signing_out(
    both: tuple[Browser, Browser],
) -> None:
    phone = Browser(both[0].home)
    assert "Settings → Connect a phone" in phone.read("/sign-out")
    phone.post("/sign-out")
    signed_out = phone.get("/")
    assert signed_out.status == 401
    assert "Settings → Connect a phone" in signed_out.page


def test_an_invite_that_phones_cannot_open_leads_to_guest_hosting(
    both: tuple[Browser, Browser],
) -> None:
    assert '<a href="/hosting">Neighbour only has a phone?' in both[0].get("/invite").page
