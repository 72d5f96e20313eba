"""Counter-offers in both directions, and answering a neighbour's request."""

from __future__ import annotations

import shlex

import click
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

pytestmark = pytest.mark.e2e


def _hint(output: str, label: str) -> list[str]:
    """Return the arguments of the command that follows `label`, without `--home`."""
    line = next(line for line in output.splitlines() if label in line)
    words = shlex.split(line.partition("passby ")[2])
    return words[: words.index("--home")]


def test_buyer_and_seller_exchange_counter_offers_until_the_buyer_accepts(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    assert "Nobody has sent you a price" in cli_error_lines(anna, capsys, "counter 5")[0]
    cli_output(anna, capsys, "offer turntable 60 euro")
    wait_for_listing(bo, capsys, "turntable")
    assert "You offered Anna 40.00 EUR" in cli_output(bo, capsys, "bid 40 turntable")
    news = until(lambda: "€40" in (shown := cli_output(anna, capsys, "news")) and shown)
    counter = " ".join(_hint(news, "counter-offer"))
    shown = run_in_terminal(anna, counter, "55\ny")
    assert "their price  40.00 EUR" in click.unstyle(shown)
    assert "You quoted Bo 55.00 EUR" in shown
    until(lambda: "55.00 EUR" in cli_output(bo, capsys, "quotes"))
    assert "not USD" in cli_error_lines(bo, capsys, "counter 45 USD")[0]
    assert "sofa" in cli_error_lines(bo, capsys, "counter sofa 45")[0]
    assert "You offered Anna 45.00 EUR" in cli_output(bo, capsys, "counter Anna with 45")
    until(lambda: "45.00 EUR" in cli_output(anna, capsys, "quotes"))
    assert "You quoted Bo 51.00 EUR" in cli_output(anna, capsys, "bid turntable 51 euro")
    assert "You quoted Bo 50.00 EUR" in cli_output(anna, capsys, "quote turntable 50")
    news = until(lambda: "€50" in (shown := cli_output(bo, capsys, "news")) and shown)
    trade = bo.run_json(capsys, *_hint(news, "--quote"))
    assert trade["legs"][0]["total_minor"] == 5000
    code = until(lambda: bo.run_json(capsys, "trade", "show", trade["id"])["code"])
    until(lambda: f"turntable, Anna: {code}" in cli_output(bo, capsys, "news"))
    assert code not in cli_output(anna, capsys, "news")


def test_a_reply_to_a_wanted_listing_goes_to_the_conversation_about_that_listing(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "offer garden rake 8 euro")
    cli_output(bo, capsys, "request fondue set")
    wait_for_listing(bo, capsys, "garden rake")
    cli_output(bo, capsys, "ask garden rake is it metal?")
    until(lambda: "is it metal" in cli_output(anna, capsys, "messages"))
    until(lambda: "fondue set" in cli_output(anna, capsys, "book --wanted"))
    assert "about garden rake" in cli_output(anna, capsys, "answer Bo it is made of steel")
    assert "about fondue set" in cli_output(
        anna, capsys, "answer Bo my fondue set is yours for a week"
    )
    assert "about fondue set" in cli_output(anna, capsys, "say Bo six forks --about fondue")
    until(lambda: "six forks" in cli_output(bo, capsys, "messages fondue"))

    refusal = "\n".join(cli_error_lines(anna, capsys, "quote fondue set 4 euro"))
    assert "no offer that matches “fondue set”" in refusal
    anna.run_json(capsys, *_hint(refusal, "To lend one"))
    (quote,) = until(
        lambda: [
            one for one in bo.run_json(capsys, "quotes")["quotes"] if one["name"] == "fondue set"
        ]
    )
    assert quote["total_minor"] == 400
    assert bo.run_json(capsys, "book", quote["lot"])["lent_s"] == 7 * 86_400
    assert anna.run_json(capsys, "quote", "fondue", "3", "euro")["lot"] == quote["lot"]
