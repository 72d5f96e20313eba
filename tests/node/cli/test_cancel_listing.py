"""`cancel` closes the user's own listing, unless the name belongs to a trade."""

from __future__ import annotations

import pytest
from tests.node.cli.neighbours import (
    Capture,
    Pair,
    cli_error_lines,
    cli_output,
    run_in_terminal,
    wait_for_listing,
)
from tests.polling import until

pytestmark = [pytest.mark.e2e, pytest.mark.long]


def test_cancel_closes_the_users_own_listing_by_name_or_id(pair: Pair, capsys: Capture) -> None:
    anna = pair[0]
    cli_output(anna, capsys, "request toner cartridge")
    assert "Closed your request for" in cli_output(anna, capsys, "cancel toner cartridge")
    lot = anna.run_json(capsys, "offer", "hammock", "--price", "9EUR")["id"]
    assert "no longer listed" in cli_output(anna, capsys, f"cancel {lot}")
    cli_output(anna, capsys, "offer 12 Brezeln for 1 euro each")
    assert "no longer listed" in run_in_terminal(anna, "Brezeln sind alle", "y")
    assert not anna.run_json(capsys, "book", "--own")["lots"]


def test_cancel_by_name_ends_the_open_trade_first_and_the_listing_only_when_repeated(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "offer toboggan 9 euro")
    wait_for_listing(bo, capsys, "toboggan")
    trade = bo.run_json(capsys, "buy", "toboggan", "--yes")["id"]
    until(lambda: "toboggan" in cli_output(anna, capsys, "trades"))
    assert "No pickup is pending" in cli_error_lines(anna, capsys, f"cancel {trade} --no-show")[0]
    cli_output(anna, capsys, "cancel toboggan")
    assert "permanently?" in cli_error_lines(anna, capsys, "cancel toboggan")[0]
    assert "toboggan" in cli_output(anna, capsys, "book --own")
    assert "no longer listed" in cli_output(anna, capsys, "cancel toboggan --yes")


def test_cancel_with_no_show_and_relist_ends_the_trade_and_offers_the_item_again(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "offer cheesecake 9 euro")
    wait_for_listing(bo, capsys, "cheesecake")
    trade = bo.run_json(capsys, "buy", "cheesecake", "--yes")["id"]
    until(lambda: anna.code("accept", trade) == 0)
    until(lambda: anna.run_json(capsys, "trade", "show", trade)["state"] == "CONFIRMED")
    hint = f"cancel {trade[:8]} --no-show --relist"
    assert hint in cli_output(anna, capsys, "cancel cheesecake --no-show")
    assert "shows as your cancellation" in cli_output(anna, capsys, hint)
    until(lambda: bo.run_json(capsys, "trade", "show", trade)["state"] == "CANCELLED")
    wait_for_listing(bo, capsys, "cheesecake")
