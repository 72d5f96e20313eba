"""Every command states the sum that is really due, from a price offer to the review."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, Pair, cli_error_lines, cli_output, wait_for_listing
from tests.polling import until

pytestmark = pytest.mark.e2e


def hand_over(pair: Pair, capsys: Capture, trade: str) -> None:
    anna, bo = pair
    code = until(lambda: bo.run_json(capsys, "trade", "show", trade)["code"])
    until(lambda: anna.code("handover", trade, "--code", code) == 0)
    until(lambda: bo.run_json(capsys, "trade", "show", trade)["legs"][0]["handed_over"])


def test_trade_commands_show_the_reduced_amount_due_after_an_agreed_discount(
    pair: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "offer bike 50 euro")
    wait_for_listing(bo, capsys, "bike")
    cli_output(bo, capsys, "trade bid bike 40 euro")
    (bid,) = until(lambda: anna.run_json(capsys, "trade", "quotes")["bids"])
    assert "still has to confirm" in cli_output(anna, capsys, f"accept {bid['id'][:8]}")
    news = cli_output(anna, capsys, "notifications")
    assert "offered €40" in news
    assert "passby accept" not in news

    (quote,) = until(lambda: bo.run_json(capsys, "trade", "quotes")["quotes"])
    trade = bo.run_json(capsys, "trade", "propose", "--quote", quote["id"])["id"]
    cli_output(bo, capsys, f"message send {trade} On my way")
    hand_over(pair, capsys, trade)
    assert "40.00 EUR" in cli_output(bo, capsys, "trade pay bike")
    cli_output(bo, capsys, "trade issue bike --problem damaged --discount 10EUR")
    assert "on hold" in cli_output(bo, capsys, "trade pay bike")
    until(lambda: anna.code("trade", "issue", trade, "--accept") == 0)
    until(lambda: bo.run_json(capsys, "trade", "show", trade)["issue"]["state"] == "agreed")
    for person, line in (
        (bo, "trade pay bike"),
        (bo, "trade owed"),
        (bo, "trade list"),
        (anna, "trade list"),
        (anna, "trade remind bike"),
    ):
        shown = cli_output(person, capsys, line)
        assert "30.00 EUR" in shown, line
        assert "40.00" not in shown, line
    shown = cli_output(bo, capsys, "trade show bike")
    assert "30.00 EUR (10.00 EUR off)" in shown
    assert shown.index("On my way") < shown.rindex("received the goods")

    hint = cli_output(bo, capsys, "trade pay bike").rpartition(": passby ")[2]
    cli_output(anna, capsys, hint)
    assert anna.run_json(capsys, "trade", "show", trade)["legs"][0]["paid_minor"] == 3000
    until(lambda: "nothing left to pay" in cli_output(bo, capsys, f"trade pay {trade}"))
    cli_output(bo, capsys, f"trade rate {trade} 4")
    until(lambda: "left you a review: 4 stars" in cli_output(anna, capsys, "notifications"))
    assert "left you a review" not in cli_output(bo, capsys, "notifications")

    proof, export = tmp_path / "bike.proof", tmp_path / "all.ndjson"
    assert bo.run_json(capsys, "ledger", "proof", "bike", "--out", str(proof))["subject"] == trade
    records = bo.run_json(capsys, "ledger", "export", str(export))["records"]
    assert 0 < records <= len(export.read_text().splitlines())


def test_trade_owed_lists_a_loans_deposit_from_the_return_until_it_is_repaid(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "lend drill free, 20 euro deposit")
    wait_for_listing(bo, capsys, "drill")
    assert "20.00 EUR" in cli_error_lines(bo, capsys, "buy drill --yes --deposit 15EUR")[0]
    requested = bo.run_json(capsys, "buy", "drill", "--yes", "--deposit", "25EUR")
    assert requested["legs"][0]["deposit_minor"] == 2000
    trade = requested["id"]
    until(lambda: anna.code("accept", trade) == 0)
    hand_over(pair, capsys, trade)
    cli_output(anna, capsys, f"trade deposit {trade} --paid")
    assert "deposit" not in cli_output(anna, capsys, "trade owed")
    cli_output(bo, capsys, f"receive {trade}")
    code = until(lambda: anna.run_json(capsys, "trade", "show", trade)["return_code"])
    cli_output(bo, capsys, f"trade return {trade} {code}")
    for person, total in ((bo, "to_you"), (anna, "by_you")):
        until(lambda person=person: "drill (deposit)" in cli_output(person, capsys, "trade owed"))  # type: ignore[misc]
        assert person.run_json(capsys, "trade", "owed")[total] == [
            {"minor": 2000, "currency": "EUR"}
        ]
    (debt,) = (debt for debt in anna.run_json(capsys, "trade", "owed")["debts"] if debt["deposit"])
    cli_output(anna, capsys, debt["command"].removeprefix("passby "))
    assert "deposit" not in cli_output(anna, capsys, "trade owed")
