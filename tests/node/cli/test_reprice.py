"""Changing prices by a percentage."""

from __future__ import annotations

from fractions import Fraction

import pytest
from tests.node.cli.neighbours import Capture, Pair, cli_error_lines, cli_output, run_in_terminal
from tests.polling import until, wait_for_chain

from passby.node.cli.reprice import names_all, percent_of, scaled_price
from passby.protocol.errors import UsageError


@pytest.mark.parametrize(
    ("text", "percent"),
    [
        ("all prices up 10%", "10"),
        ("lower all my prices by 2.5 percent", "-2.5"),
        ("everything 20 % off", "-20"),
        ("alle Preise um 7,5% erhöhen", "7.5"),
        ("all +15%", "15"),
    ],
)
def test_a_price_change_in_english_or_german_is_parsed_as_a_signed_percentage(
    text: str, percent: str
) -> None:
    assert names_all(text.split())
    assert percent_of(text.split(), None) == Fraction(percent)


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        ("all prices 10%", "up or down"),
        ("all up 10% cheaper", "up or down"),
        ("all prices up 10% except bread", "except bread"),
        ("all prices not up 10%", "not"),
        ("all up 10% on friday", "friday"),
        ("all up 10% 5%", "5%"),
        ("all 100% off", "above -100%"),
    ],
)
def test_an_ambiguous_or_invalid_percentage_change_is_rejected(text: str, complaint: str) -> None:
    with pytest.raises(UsageError, match=complaint):
        percent_of(text.split(), None)


def test_scaling_a_price_schedule_never_rounds_a_nonzero_price_down_to_zero() -> None:
    price = {"minor": 105, "knots": [[1, 1], [2, 0]]}
    assert scaled_price(price, Fraction(10)) == {"minor": 116, "knots": [[1, 1], [2, 0]]}
    assert scaled_price(price, Fraction(-90)) == {"minor": 11, "knots": [[1, 1], [2, 0]]}


@pytest.mark.e2e
def test_changing_all_prices_by_a_percentage_needs_only_one_confirmation(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    for line in ("offer lamp 20 euro", "offer stool 5 euro", "give vase", "pause stool"):
        cli_output(anna, capsys, line)
    assert "except" in cli_error_lines(anna, capsys, "edit all prices up 10% except lamp")[0]
    shown = run_in_terminal(anna, "edit all prices up 10%", "y")
    assert shown.count("[y/N]") == 1
    assert "Changed the price of 2 offers" in shown
    wait_for_chain(anna, bo)
    until(lambda: not bo.run_json(capsys, "book", "stool")["lots"])
    cli_output(anna, capsys, "edit --all --percent -50")
    cli_output(anna, capsys, "edit lamp up 100%")
    cli_output(anna, capsys, "resume stool")
    expected = {"lamp": 2200, "stool": 275, "vase": 0}
    until(
        lambda: (
            {lot["name"]: lot["total_minor"] for lot in bo.run_json(capsys, "book")["lots"]}
            == expected
        )
    )
