"""Ratings given between the handover and the end of a trade."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import trio
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, street

from passby.node.participant import PrivateData
from passby.node.trust.reputation import ratings_of
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.trade import TradeState

Agreed = tuple[Household, Household, bytes]


@pytest.fixture
async def agreed(tmp_path: Path) -> AsyncIterator[Agreed]:
    async with street(MemoryNetworkFactory()) as lane:
        ann, ben = await lane.start_connected("ann", "ben")
        await ben.stop()
        ben.private = PrivateData(ratings_path=tmp_path / "ratings.json")
        await ben.start()
        await ben.join(ann)
        lot = await ann.list()
        trade = await agree(ann, ben, lot, 400)
        yield ann, ben, trade


async def agree(ann: Household, ben: Household, lot: bytes, amount: int) -> bytes:
    await eventually(lambda: ben.has_lot(lot))
    trade = (await ben.participant.trading.trade_service.propose(lot, amount)).id
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(trade)
    for household in (ann, ben):
        await household.wait_for_trade(trade, TradeState.CONFIRMED)
    return trade


async def hand_over(ann: Household, ben: Household, trade: bytes) -> None:
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)


def stars(one: Household, trade: bytes) -> list[int]:
    node = one.participant
    return [
        rating.stars for rating in ratings_of(node.chains, node.trading.trade_service.trade(trade))
    ]


@pytest.mark.slow
async def test_the_latest_rating_is_published_once_the_payment_is_received(agreed: Agreed) -> None:
    ann, ben, trade = agreed
    with pytest.raises(RefusedError, match="once it's complete"):
        await ben.participant.trading.pending_ratings.give(trade, 5, None)
    await hand_over(*agreed)
    with pytest.raises(UsageError):
        await ben.participant.trading.pending_ratings.give(trade, 6, None)
    for given in (3, 5):
        await ben.participant.trading.pending_ratings.give(trade, given, "good")
    await ben.participant.trading.trade_service.receive(trade, None)
    await ben.restart(ann)
    await ann.wait_for_trade(trade, TradeState.DELIVERED)
    await ann.participant.trading.trade_service.paid(trade, None)
    await eventually(lambda: stars(ann, trade) == [5])


@pytest.mark.slow
async def test_a_pending_rating_is_dropped_when_the_trade_is_disputed(
    agreed: Agreed, tmp_path: Path
) -> None:
    _, ben, trade = agreed
    await hand_over(*agreed)
    await ben.participant.trading.pending_ratings.give(trade, 5, None)
    await ben.participant.trading.trade_service.receive(trade, 100)
    await ben.wait_for_trade(trade, TradeState.DISPUTED)
    await eventually(lambda: trade.hex() not in (tmp_path / "ratings.json").read_text())


@pytest.mark.slow
async def test_a_lenders_rating_waits_until_the_item_is_returned(autojump_clock: object) -> None:
    async with street(MemoryNetworkFactory()) as lane:
        ann, ben = await lane.start_connected("ann", "ben")
        lot = await ann.list(lent_s=86_400, price={"minor": 0, "per_amount": 1, "currency": "EUR"})
        trade = await agree(ann, ben, lot, 473)
        await hand_over(ann, ben, trade)
        await ann.participant.trading.pending_ratings.give(trade, 5, None)
        await ben.participant.trading.trade_service.receive(trade, None)
        settled = await ann.wait_for_trade(trade, TradeState.SETTLED)
        await trio.sleep(5)
        assert not stars(ben, trade)
        assert ann.participant.trading.pending_ratings.shown(settled) == {"stars": 5, "text": None}
