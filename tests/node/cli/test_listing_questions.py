"""The CLI asks the user to clarify an ambiguous new listing, on a terminal or in a script."""

from __future__ import annotations

import shlex
from unittest import mock

import click
import pytest
from tests.node.cli.neighbours import Pair
from tests.node.cli.read_property import run_and_record

from passby.node.cli.framework import Session

pytestmark = [pytest.mark.e2e, pytest.mark.long]


def published(home, *words: str) -> dict:
    code, output, changes = run_and_record(home, *words)
    assert code == 0, output
    return changes[0][1]["lots"][0]


def answers(home, line: str) -> list[list[str]]:
    """Assert that an ambiguous command is refused, and return the alternatives that it prints."""
    code, output, changes = run_and_record(home, *shlex.split(line))
    assert (code, changes) == (2, []), output
    lines = [shlex.split(one, comments=True) for one in output.splitlines()[1:] if "passby " in one]
    return [words[1 : words.index("--home") if "--home" in words else None] for words in lines]


def test_an_ambiguous_listing_in_a_script_prints_one_command_per_interpretation(pair: Pair) -> None:
    anna = pair[0]
    lots = [published(anna, *line) for line in answers(anna, "Need for Speed Heat, 4 euro --yes")]
    assert [lot["side"] for lot in lots] == ["request", "offer"]
    assert lots[1]["name"] == "Need for Speed Heat"
    lines = answers(anna, "offer wheelbarrow, 5 euro, back by sunday --yes")
    assert ["lent_s" in published(anna, *line) for line in lines] == [False, True]
    (line,) = answers(anna, "sell bread, twice a week, 3 euro --yes")
    assert published(anna, *line)["text"] == "twice a week"


def test_an_ambiguous_listing_on_a_terminal_is_published_as_the_type_the_user_picks(
    pair: Pair,
) -> None:
    with (
        mock.patch.object(Session, "can_ask", new=True),
        mock.patch.object(click, "prompt", return_value="2"),
        mock.patch.object(click, "confirm", return_value=True),
    ):
        assert published(pair[0], "Need", "a", "tent,", "40", "euro")["side"] == "offer"
        assert published(pair[0], "offer", "barrow,", "5€,", "back", "by", "sunday")["lent_s"]
        assert published(pair[0], "sell", "kayak,", "20€", "a", "day")["lent_s"]
        assert published(pair[0], "give", "ladder", "to", "borrow")["lent_s"]


@pytest.mark.parametrize(
    "line",
    [
        "sell tent, 5 euro per day",
        "sell 'tent, 5 euro per day' --until friday",
        "sell van for rent 50 euro --text clean",
        "sell van for rent --price 50EUR",
        "give ladder to borrow",
    ],
)
def test_sell_or_give_with_loan_wording_asks_whether_the_listing_is_a_loan(
    pair: Pair, line: str
) -> None:
    lots = [published(pair[0], *answer) for answer in answers(pair[0], f"{line} --yes")]
    assert ["lent_s" in lot for lot in lots] == [False, True]
    assert lots[0]["amount"] == 1


@pytest.mark.parametrize(
    ("line", "name", "amount"),
    [
        ("sell Lend me your ears book --price 5EUR", "Lend me your ears book", 1),
        ("sell 'Lend me your ears book' --price 5EUR", "Lend me your ears book", 1),
        ("offer car rental voucher --price 30EUR", "car rental voucher", 1),
        ("offer Mietrecht Buch --price 3EUR", "Mietrecht Buch", 1),
        ("offer horse bedding 200 kg --price 40EUR --minimum 20kg", "horse bedding", 200_000),
        ("offer adblue 20 l --price 30EUR --per-person 5l", "adblue", 20_000),
        ("offer copper wire 20 kg --price 100EUR", "copper wire", 20_000),
        ("sell copper wire 20 kg, 100 euro --minimum 5kg", "copper wire", 20_000),
    ],
)
def test_a_listing_typed_with_options_is_published_without_a_loan_or_quantity_prompt(
    pair: Pair, line: str, name: str, amount: int
) -> None:
    lot = published(pair[0], *shlex.split(line), "--yes")
    assert (lot["name"], lot["amount"], "lent_s" in lot) == (name, amount, False)


@pytest.mark.parametrize("clause", ["minimum 2kg", "min. 500 g", "2 kg minimum"])
def test_a_minimum_quantity_in_free_text_is_refused_with_a_hint_at_the_minimum_option(
    pair: Pair, clause: str
) -> None:
    code, output, changes = run_and_record(
        pair[0], "sell", f"15kg rye flour 1.20/kg, {clause}", "--yes"
    )
    assert (code, changes) == (2, []), output
    assert "--minimum" in output
