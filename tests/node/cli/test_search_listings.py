"""The output of `search` and `listing show`."""

from __future__ import annotations

import pytest
from tests.node.cli.neighbours import Capture, Pair, finds, refused, told

from passby.node.cli.render_lots import price_of


@pytest.mark.e2e
def test_listing_show_accepts_a_title_and_search_reports_its_radius_and_truncation(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    for title in ("ladder", "kettle"):
        lot_id = anna.says(capsys, "offer", "--title", title, "--price", "5EUR")["id"]
    finds(bo, capsys, "kettle")
    assert bo.says(capsys, "listing", "show", "kettle")["id"] == lot_id
    assert told(bo, capsys, "listing show kettle").startswith("kettle, from Anna")
    assert "kayak" in refused(bo, capsys, "listing show kayak")[0]

    assert "within 3.0 km" in told(bo, capsys, "search kayak")
    assert "within 12.0 km. To look further, add --radius 24km" in told(
        bo, capsys, "search kayak --radius 12km"
    )
    assert bo.says(capsys, "search", "-n", "1")["has_more"] is True
    assert "has_more" not in bo.says(capsys, "search", "-n", "2")


def test_the_price_of_a_swap_listing_shows_the_goods_wanted_in_exchange() -> None:
    swap = [
        {"category": "appliances/bread-maker", "amount": 1, "unit": "H87"},
        {"category": "food/eggs", "amount": 6, "unit": "H87"},
    ]
    price = {"minor": 0, "per_amount": 1, "currency": "EUR"}
    lot = {"amount": 1, "unit": "H87", "price": price, "swap": swap}
    assert price_of(lot) == "in exchange for bread maker or eggs (6 pc)"
