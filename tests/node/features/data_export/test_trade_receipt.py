"""Receipts and evidence for a trade, and the escaping of user text in them."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.node.api.messages import MessagesApi
from passby.node.api.trade_json import shown_trade
from passby.node.cli.trades import evidence_lines
from passby.node.features.data_export.trade_receipt import in_words, receipt, spelled
from passby.protocol.trade import TradeState

NOW_MS = 1_767_225_600_000
EVIL = '<script>alert(1)</script>"\x1b[2J\u202e'


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


def trade_json(who: Household, trade: bytes) -> dict[str, Any]:
    node = who.participant
    told = shown_trade(node, node.trading.trade_service.trade(trade), entries=True)
    return {**told, "talk": MessagesApi(node).about(trade)}


async def handed_over_trade(ann: Household, ben: Household, **listed: Any) -> bytes:
    lot = await ann.list(**listed)
    await eventually(lambda: ben.has_lot(lot))
    trade = await ben.participant.trading.trade_service.propose(lot, 473)
    await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(trade.id)
    await ann.wait_for_trade(trade.id, TradeState.CONFIRMED)
    await ben.wait_for_trade(trade.id, TradeState.CONFIRMED)
    await ann.participant.trading.trade_service.handover(trade.id, ben.code(trade.id), None)
    await ben.wait_for_trade(trade.id, TradeState.IN_CUSTODY)
    return trade.id


def page_of(told: dict[str, Any]) -> str:
    return receipt(told, NOW_MS)


@pytest.mark.slow
async def test_a_receipt_contains_amounts_price_parties_and_every_signed_entry(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await handed_over_trade(ann, ben)
    assert "is not a receipt" in page_of(trade_json(ben, trade))
    await ben.participant.trading.trade_service.receive(trade, None)
    await ann.wait_for_trade(trade, TradeState.DELIVERED)
    await ann.participant.trading.trade_service.paid(trade, None)
    await ben.wait_for_trade(trade, TradeState.SETTLED)
    told = trade_json(ben, trade)
    page = page_of(told)
    assert "is not a receipt" not in page
    assert "two and 00/100 EUR" in page
    assert page.count("473 ml") == 3
    assert page.count("2.00 EUR") == 3
    for entry in told["entries"]:
        assert entry["id"] in page
    for party in (ann.author, ben.author):
        assert party.hex() in page
    assert page == page_of(trade_json(ben, trade))
    assert f"ledger proof {trade.hex()[:12]} --reveal --out trade.proof" in page
    assert evidence_lines(told)[-1] == "These entries don't prove any rule violation."


@pytest.mark.slow
async def test_user_text_is_escaped_in_a_receipt_and_in_a_terminal(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await handed_over_trade(ann, ben, name="Oil <b>x</b>")
    told = trade_json(ben, trade)
    told["taker_name"] = told["legs"][0]["lister_name"] = EVIL
    told["entries"][0] |= {"words": EVIL, "text": EVIL}
    page = page_of(told)
    for markup in ("<script", "<b>", "\x1b", "\u202e"):
        assert markup not in page
    assert "default-src 'none'" in page
    assert not any(mark in line for line in evidence_lines(told) for mark in "\x1b\u202e")


async def test_dispute_evidence_shows_each_sides_signed_amount_and_the_chat(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await handed_over_trade(ann, ben)
    await ben.participant.trading.trade_service.receive(trade, 100)
    await MessagesApi(ben.participant).say(trade, "The bottle had leaked")
    await ann.wait_for_trade(trade, TradeState.DISPUTED)
    await eventually(lambda: len(ann.participant.messenger.about(trade)) == 1)
    lines = evidence_lines(trade_json(ann, trade))
    assert "disputed" in lines[0]
    assert "agreed 473 ml, handed over 473 ml, received 100 ml (disputed)" in lines[1]
    assert "leaked" in "\n".join(lines)
    assert "don't prove any rule violation. You'll need to resolve this" in lines[-1]
    assert max(map(len, lines)) <= 100


@pytest.mark.parametrize(
    ("number", "words"),
    [
        (0, "zero"),
        (19, "nineteen"),
        (20, "twenty"),
        (99, "ninety-nine"),
        (100, "one hundred"),
        (1101, "one thousand one hundred one"),
        (1_000_000, "one million"),
        (2 * 10**15 + 17 * 10**6 + 340, "two quadrillion seventeen million three hundred forty"),
    ],
)
def test_numbers_are_spelled_out(number: int, words: str) -> None:
    assert spelled(number) == words


def test_money_is_spelled_out_as_on_a_cheque() -> None:
    assert in_words(405, "EUR") == "four and 05/100 EUR"
    assert in_words(405, "JPY") == "four hundred five JPY"
    assert in_words(1, "XQQ") == "one minor units of XQQ"
