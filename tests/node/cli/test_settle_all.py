"""Paying and confirming everything that is due between two people."""

from __future__ import annotations

import csv

import pytest
from tests.node.cli.neighbours import Capture, Pair, cli_error_lines, cli_output, run_in_terminal
from tests.polling import until

pytestmark = pytest.mark.e2e


def _sell(pair: Pair, capsys: Capture, name: str, price: str) -> None:
    seller, buyer = pair
    lot = seller.run_json(capsys, "offer", name, "--category", "food", "--price", price)["id"]
    until(lambda: buyer.code("book", lot) == 0)
    trade = buyer.run_json(capsys, "propose", lot)["id"]
    until(lambda: seller.code("accept", trade) == 0)
    code = until(lambda: buyer.run_json(capsys, "trade", "show", trade)["code"])
    until(lambda: seller.code("handover", trade, "--code", code) == 0)
    until(lambda: buyer.code("receive", trade) == 0)


def test_all_debts_to_one_person_can_be_paid_confirmed_and_exported_together(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    _sell(pair, capsys, "=scones", "3EUR")
    _sell(pair, capsys, "rye loaf", "2.60EUR")
    assert "5.60 EUR" in cli_output(bo, capsys, "pay Anna everything")
    assert not any(debt["said_paid_ms"] for debt in bo.run_json(capsys, "owed")["debts"])
    assert "You owe Bo nothing" in cli_error_lines(anna, capsys, "pay Bo --all")[0]
    shown = run_in_terminal(bo, "pay Anna --all", "y")
    assert shown.count("[y/N]") == 1
    assert "You told Anna that you have paid 5.60 EUR" in shown
    until(lambda: all(debt["said_paid_ms"] for debt in anna.run_json(capsys, "owed")["debts"]))
    cli_error_lines(anna, capsys, "Bo paid 5.50")
    assert len(anna.run_json(capsys, "owed")["debts"]) == 2
    assert "Bo has paid you 5.60 EUR" in cli_output(anna, capsys, "Bo paid 5.60")
    until(lambda: not bo.run_json(capsys, "owed")["debts"])

    rows = list(
        csv.DictReader(cli_output(anna, capsys, "export sales last 7 days csv").splitlines())
    )
    assert [(row["name"], row["total"], row["with"]) for row in rows] == [
        ("'=scones", "3.00", "Bo"),
        ("rye loaf", "2.60", "Bo"),
    ]
    assert len(cli_output(anna, capsys, "export purchases").splitlines()) == 1
    assert len(cli_output(bo, capsys, "totals all --csv --only purchases").splitlines()) == 3


def test_confirming_all_payments_from_a_person_leaves_the_debt_to_that_person_open(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    _sell(pair, capsys, "honey", "4EUR")
    _sell(pair, capsys, "quince jelly", "1EUR")
    _sell((bo, anna), capsys, "leeks", "2EUR")
    assert "Who has paid?" in cli_error_lines(anna, capsys, "receive --money Bo everything")[0]
    assert "Bo has paid you 5.00 EUR" in cli_output(anna, capsys, "Bo has paid everything")
    assert [debt["name"] for debt in anna.run_json(capsys, "owed")["debts"]] == ["leeks"]
    assert "Anna has paid you 2.00 EUR" in cli_output(bo, capsys, "receive Anna --money --all")
