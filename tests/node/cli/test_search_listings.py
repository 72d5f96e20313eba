"""The output of `search` and `listing show`."""

from __future__ import annotations

import pytest
from tests.node.cli.neighbours import Capture, Pair, cli_error_lines, cli_output, wait_for_listing

from passby.node.cli.render_lots import price_of


@pytest.mark.e2e
def test_listing_show_accepts_a_title_and_search_reports_its_radius_and_truncation(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    for title in ("ladder", "kettle"):
        lot_id = anna.run_json(capsys, "offer", "--title", title, "--price", "5EUR")["id"]
    wait_for_listing(bo, capsys, "kettle")
    assert bo.run_json(capsys, "listing", "show", "kettle")["id"] == lot_id
    assert cli_output(bo, capsys, "listing show kettle").startswith("kettle, from Anna")
    assert "kayak" in cli_error_lines(bo, capsys, "listing show kayak")[0]

    assert "within 3.0 km" in cli_output(bo, capsys, "search kayak")
    assert "within 12.0 km. To look further, add --radius 24km" in cli_output(
        bo, capsys, "search kayak --radius 12km"
    )
    assert bo.run_json(capsys, "search", "-n", "1")["has_more"] is True
    assert "has_more" not in bo.run_json(capsys, "search", "-n", "2")


def test_the_price_of_a_swap_listing_shows_the_goods_wanted_in_exchange() -> None:
    swap = [
        {"category": "appliances/bread-maker", "amount": 1, "unit": "H87"},
        {"category": "food/eggs", "amount": 6, "unit": "H87"},
    ]
    price = {"minor": 0, "per_amount": 1, "currency": "EUR"}
    lot = {"amount": 1, "unit": "H87", "price": price, "swap": swap}
    assert price_of(lot) == "in exchange for bread maker or eggs (6 pc)"
