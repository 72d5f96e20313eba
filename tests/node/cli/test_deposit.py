"""A loan's deposit is shown before borrowing, at the handover and at the return."""

from __future__ import annotations

import pytest
from tests.node.cli.neighbours import Capture, Pair, finds, refused, told, until

from passby.node.cli.deposit import deposit_of


@pytest.mark.parametrize(
    ("text", "deposit"),
    [
        ("Deposit: 20.00 EUR", "20.00 EUR"),
        ("Mit Koffer. Kaution: 1.500,00 €", "1.500,00 €"),
        ("£30 deposit please", "£30"),
        ("no deposit, 5 euro if late", ""),
        ("Caution: 230 volts", ""),
        ("", ""),
    ],
)
def test_the_deposit_is_found_in_the_description(text: str, deposit: str) -> None:
    assert deposit_of({"text": text, "lent_s": 60}) == deposit
    assert not deposit_of({"text": text, "lent_s": None})


@pytest.mark.e2e
def test_the_agreed_deposit_is_shown_at_every_step(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    told(anna, capsys, "lend tile cutter free, 20 euro deposit")
    finds(bo, capsys, "tile cutter")
    assert "Deposit: 20.00 EUR" in refused(bo, capsys, "borrow tile cutter")[0]
    assert "shown once they accept" in told(bo, capsys, "borrow tile cutter --yes")
    until(lambda: anna.code("accept", "tile cutter") == 0)
    code = until(lambda: bo.says(capsys, "trade", "show", "cutter")["code"])
    until(lambda: anna.says(capsys, "trade", "show", "cutter")["legs"][0]["committed"])
    trade = anna.says(capsys, "trade", "show", "cutter")["id"]
    assert "20.00 EUR, due at pickup" in told(anna, capsys, f"handover {trade} {code}")
    until(lambda: bo.code("receive", trade) == 0)
    *deposit, last = told(anna, capsys, f"return {trade}").splitlines()
    assert "20.00 EUR" in deposit[0]
    returned = told(bo, capsys, f"return {trade} {last.rpartition(': ')[2]}")
    assert "20.00 EUR, to be paid back" in returned
