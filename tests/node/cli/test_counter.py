"""Counter-offers in both directions, and answering a neighbour's request."""

from __future__ import annotations

import shlex

import click
import pytest
from tests.node.cli.neighbours import Capture, Pair, at_terminal, finds, refused, told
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
    assert "Nobody has sent you a price" in refused(anna, capsys, "counter 5")[0]
    told(anna, capsys, "offer turntable 60 euro")
    finds(bo, capsys, "turntable")
    assert "You offered Anna 40.00 EUR" in told(bo, capsys, "bid 40 turntable")
    news = until(lambda: "€40" in (shown := told(anna, capsys, "news")) and shown)
    counter = " ".join(_hint(news, "counter-offer"))
    shown = at_terminal(anna, counter, "55\ny")
    assert "their price  40.00 EUR" in click.unstyle(shown)
    assert "You quoted Bo 55.00 EUR" in shown
    until(lambda: "55.00 EUR" in told(bo, capsys, "quotes"))
    assert "not USD" in refused(bo, capsys, "counter 45 USD")[0]
    assert "sofa" in refused(bo, capsys, "counter sofa 45")[0]
    assert "You offered Anna 45.00 EUR" in told(bo, capsys, "counter Anna with 45")
    until(lambda: "45.00 EUR" in told(anna, capsys, "quotes"))
    assert "You quoted Bo 51.00 EUR" in told(anna, capsys, "bid turntable 51 euro")
    assert "You quoted Bo 50.00 EUR" in told(anna, capsys, "quote turntable 50")
    news = until(lambda: "€50" in (shown := told(bo, capsys, "news")) and shown)
    trade = bo.says(capsys, *_hint(news, "--quote"))
    assert trade["legs"][0]["total_minor"] == 5000
    code = until(lambda: bo.says(capsys, "trade", "show", trade["id"])["code"])
    until(lambda: f"turntable, Anna: {code}" in told(bo, capsys, "news"))
    assert code not in told(anna, capsys, "news")


def test_a_reply_to_a_wanted_listing_goes_to_the_conversation_about_that_listing(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    told(anna, capsys, "offer garden rake 8 euro")
    told(bo, capsys, "request fondue set")
    finds(bo, capsys, "garden rake")
    told(bo, capsys, "ask garden rake is it metal?")
    until(lambda: "is it metal" in told(anna, capsys, "messages"))
    until(lambda: "fondue set" in told(anna, capsys, "book --wanted"))
    assert "about garden rake" in told(anna, capsys, "answer Bo it is made of steel")
    assert "about fondue set" in told(anna, capsys, "answer Bo my fondue set is yours for a week")
    assert "about fondue set" in told(anna, capsys, "say Bo six forks --about fondue")
    until(lambda: "six forks" in told(bo, capsys, "messages fondue"))

    refusal = "\n".join(refused(anna, capsys, "quote fondue set 4 euro"))
    assert "no offer that matches “fondue set”" in refusal
    anna.says(capsys, *_hint(refusal, "To lend one"))
    (quote,) = until(
        lambda: [one for one in bo.says(capsys, "quotes")["quotes"] if one["name"] == "fondue set"]
    )
    assert quote["total_minor"] == 400
    assert bo.says(capsys, "book", quote["lot"])["lent_s"] == 7 * 86_400
    assert anna.says(capsys, "quote", "fondue", "3", "euro")["lot"] == quote["lot"]
