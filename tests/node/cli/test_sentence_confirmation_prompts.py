"""On a terminal, free text is previewed before anything is signed, even when mixed with options."""

from __future__ import annotations

import json
import shlex
from unittest import mock

import click
import pytest
from tests.node.cli.neighbours import Pair
from tests.node.cli.read_property import run_and_record
from tests.polling import until

from passby.node.cli.framework import Session
from passby.node.cli.offer_fast_path import offered_at_once

pytestmark = pytest.mark.e2e


def declined(home, line):
    """Decline a command's prompt, assert that it changed nothing, and return its output."""
    with (
        mock.patch.object(Session, "can_ask", new=True),
        mock.patch.object(click, "confirm", side_effect=click.Abort),
    ):
        code, output, changes = run_and_record(home, *shlex.split(line))
    assert code == 130, (line, output)
    # A proposal whose `seen` is null only fetches the terms, so it does not count as a change.
    assert [change for change in changes if change[1].get("seen", 0) is not None] == [], line
    return output


def test_free_text_commands_sign_nothing_if_the_user_declines_the_preview(pair: Pair) -> None:
    anna, bo = pair
    assert anna.code("thing", "add", "tent") == 0
    assert anna.code("offer", "--title", "coffee", "--price", "4EUR") == 0
    assert bo.code("offer", "--title", "road bike", "--price", "40EUR") == 0
    until(lambda: "road bike" in run_and_record(anna, "book")[1])
    for line, shown in {
        "offer --until friday desk lamp for 5 euro": "desk lamp",
        "offer -- floor lamp for 5 euro": "floor lamp",
        "request --borrow kayak for 3 days": "kayak",
        "bid --text hi 31 euro for the road bike": "31.00",
        "swap --text hi my coffee for the road bike": "",
        "propose road bike": "",
        "vouch Bo": "Bo",
        "thing offer tent 50 euro": "50.00",
        "thing lend tent for 3 days": "3 days",
        "thing give tent": "free",
        "maker notice recall --gtin 4012345678901 it boils too soon": "it boils too soon",
    }.items():
        assert shown in declined(anna, line), line
    preview = run_and_record(anna, "read", "buy", "the", "road", "bike")[1]
    assert all(word in preview for word in ("road bike", "Bo", "40.00"))


def test_reporting_an_item_as_sold_with_the_yes_flag_closes_its_listing(pair: Pair) -> None:
    anna = pair[0]
    assert anna.code("offer", "--title", "drill", "--price", "4EUR") == 0
    code, output, changes = run_and_record(anna, "I", "sold", "the", "drill", "--yes")
    assert (code, changes[0][0].rpartition("/")[2]) == (0, "close"), output


def test_editing_the_unit_price_of_goods_sold_per_lb_keeps_that_unit(pair: Pair) -> None:
    anna = pair[0]
    line = "offer --title oats --amount 100lb --price '2EUR per lb' --json"
    lot = json.loads(run_and_record(anna, *shlex.split(line))[1])
    changes = run_and_record(anna, "edit", lot["id"], "--unit-price", "3EUR")[2]
    assert changes[0][1]["changes"]["price"]["sold_in"] == "LBR"


def test_an_amount_option_of_20m_is_parsed_as_metres(pair: Pair) -> None:
    line = "offer Hose --amount 20m --price '1EUR per m' --json"
    lot = json.loads(run_and_record(pair[0], *shlex.split(line))[1])["lot"]
    assert (lot["unit"], lot["amount"]) == ("MTR", 20)


def test_sell_with_the_yes_flag_sends_a_quote_if_the_item_has_an_open_bid(pair: Pair) -> None:
    anna, bo = pair
    assert anna.code("offer", "--title", "tandem", "--price", "80EUR") == 0
    until(lambda: "tandem" in run_and_record(bo, "book")[1])
    assert bo.code("bid", "tandem", "--price", "50EUR") == 0
    until(lambda: json.loads(run_and_record(anna, "quotes", "--json")[1])["bids"])
    words = ["sell", "tandem", "60", "euro"]
    reported = json.loads(run_and_record(anna, "read", "--json", *words)[1])["request"]
    assert offered_at_once([*words, "--yes", "--home", str(anna.path)]) is None
    assert run_and_record(anna, *words, "--yes")[2][0][0] == reported["path"] == "/v1/quotes"
