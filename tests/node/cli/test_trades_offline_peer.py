"""Listing edits and trade steps reach a peer that was offline when they were made."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest
from tests.node.cli.neighbours import Capture, Neighbour, Pair, join
from tests.polling import until

pytestmark = [pytest.mark.e2e, pytest.mark.long]


@contextmanager
def offline(one: Neighbour, other: Neighbour) -> Iterator[None]:
    """Stop a node for the duration of the block, then restart and reconnect it."""
    one.down()
    yield
    code, _, said = one.up()
    assert code == 0, said
    join(other, one)


def offer(anna: Neighbour, bo: Neighbour, capsys: Capture, name: str, *more: str) -> str:
    """Have Anna offer something that Bo sees; return its id."""
    words = ["offer", name, "--category", "furniture", "--price", "10EUR", *more]
    lot: str = anna.run_json(capsys, *words)["id"]
    until(lambda: bo.code("book", lot) == 0)
    return lot


def trade_of(one: Neighbour, capsys: Capture, trade: str) -> Any:
    """Return the trade as this node sees it, or None if it has not arrived."""
    if one.code("trade", "show", trade) != 0:
        return None
    return one.run_json(capsys, "trade", "show", trade)


def wait_for(one: Neighbour, capsys: Capture, trade: str, state: str) -> Any:
    def look() -> Any:
        found = trade_of(one, capsys, trade)
        return found if found and found["state"] == state else None

    return until(look)


def test_edits_reach_a_peer_that_was_offline(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    lot = offer(anna, bo, capsys, "Chairs", "--amount", "2 pieces")
    with offline(bo, anna):
        # The seller reduces the stock and extends the offer, then changes its name and price.
        anna.run_json(capsys, "edit", lot, "--amount", "1 piece", "--until", "5 weeks")
        anna.run_json(capsys, "edit", lot, "--name", "Green chair", "--price", "8EUR")

    def seen() -> Any:
        found = bo.run_json(capsys, "book", lot)
        return found if found["name"] == "Green chair" else None

    found = until(seen)
    assert (found["id"], found["remaining"], found["total_minor"]) == (lot, 1, 800)
    with offline(bo, anna):
        anna.run_json(capsys, "pause", "--all", "--until", "2 weeks")
    until(lambda: lot not in [one["id"] for one in bo.run_json(capsys, "book")["lots"]])
    with offline(bo, anna):
        anna.run_json(capsys, "resume", "--all")
    until(lambda: lot in [one["id"] for one in bo.run_json(capsys, "book")["lots"]])


def test_acceptance_rescheduling_and_cancellation_reach_a_peer_that_was_offline(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    lot = offer(anna, bo, capsys, "Table")
    trade = bo.run_json(capsys, "propose", lot)["id"]
    until(lambda: trade_of(anna, capsys, trade))
    with offline(bo, anna):
        anna.run_json(capsys, "accept", trade)
    wait_for(anna, capsys, trade, "CONFIRMED")
    with offline(anna, bo):
        # Bo is ill and asks for a later day.
        bo.run_json(capsys, "later", trade, "9 days")
    until(lambda: trade_of(anna, capsys, trade)["asked_later"])
    with offline(bo, anna):
        agreed = anna.run_json(capsys, "later", trade)["put_off_until_ms"]
    until(lambda: trade_of(bo, capsys, trade)["put_off_until_ms"] == agreed)
    with offline(bo, anna):
        anna.run_json(capsys, "cancel", trade, "--reason", "I am ill")
    found = wait_for(bo, capsys, trade, "CANCELLED")
    assert [(mark["name"], mark["before_ms"] > 0) for mark in found["called_off"]] == [
        ("Anna", True)
    ]
    assert not found["faults"]
    until(lambda: bo.code("book", lot) == 0)


def test_withdrawing_a_request_before_acceptance_is_not_recorded_against_either_party(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    lot = offer(anna, bo, capsys, "Lamp")
    trade = bo.run_json(capsys, "propose", lot)["id"]
    until(lambda: trade_of(anna, capsys, trade))
    with offline(anna, bo):
        bo.run_json(capsys, "cancel", trade)
    assert wait_for(anna, capsys, trade, "CANCELLED")["called_off"] == []
    assert anna.run_json(capsys, "book", lot)["remaining"] == 1


def test_a_bid_is_answered_while_the_bidder_is_offline(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    lot = offer(anna, bo, capsys, "Shelf")
    bo.run_json(capsys, "bid", lot, "--price", "6EUR")
    until(lambda: anna.run_json(capsys, "quotes")["bids"])
    with offline(bo, anna):
        answer = ["quote", lot, "--lot", lot, "--price", "7EUR", "--valid", "2 days"]
        assert "Could not find anyone" in anna.run_failing(capsys, 4, *answer, "--to", "Cem")
        anna.run_json(capsys, *answer, "--to", "Bo")
    quote = until(lambda: bo.run_json(capsys, "quotes")["quotes"])[0]
    trade = bo.run_json(capsys, "propose", lot, "--quote", quote["id"])["id"]
    found = wait_for(bo, capsys, trade, "CONFIRMED")
    assert found["legs"][0]["total_minor"] == 700


def test_a_peer_sees_the_sellers_new_location_and_name_on_an_existing_offer(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    lot = offer(anna, bo, capsys, "Bench")
    away = bo.run_json(capsys, "book", lot)["distance_m"]
    with offline(anna, bo):
        anna.run_json(capsys, "config", "set", "cell", "52.382,4.884")
        anna.run_json(capsys, "config", "set", "name", "Anna B.")
    until(lambda: bo.run_json(capsys, "book", lot)["distance_m"] != away)
    until(lambda: bo.run_json(capsys, "book", lot)["author_name"] == "Anna B.")
    for one in pair:
        assert one.run_json(capsys, "audit")["exit"] == 0
