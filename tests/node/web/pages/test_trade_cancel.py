"""Cancelling a trade in the app pauses the listing only if the seller selects that."""

from __future__ import annotations

import pytest
from tests.node.web.browsers import Browser, publish_listing
from tests.node.web.pages.test_trade import _agreed

pytestmark = pytest.mark.e2e


@pytest.mark.long
@pytest.mark.parametrize(("form", "remaining"), [({}, 1), ({"pause": "1"}, 0)])
def test_cancelling_a_trade_pauses_its_listing_only_if_the_checkbox_is_ticked(
    browser_pair: tuple[Browser, Browser], form: dict[str, str], remaining: int
) -> None:
    anna, bo = browser_pair
    lot = publish_listing(anna, name="Mirror")
    trade = _agreed(anna, bo, lot)
    assert ['name="pause"' in one.get(trade).page for one in browser_pair] == [True, False]
    assert anna.post(f"{trade}/no", reason="it broke", **form).status == 303
    assert anna.home.get(f"/v1/lots/{lot}")["remaining"] == remaining
