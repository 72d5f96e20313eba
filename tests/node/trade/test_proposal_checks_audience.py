"""Offers that are limited to trusted people at first and open to everyone later."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import MINUTE_MS, Street, street

from passby.protocol.errors import RefusedError
from passby.protocol.trade import TradeState

pytestmark = pytest.mark.slow


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def test_trusted_people_can_buy_first_and_everyone_else_later(lane: Street) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    await ann.vouch(ben)
    lot = await ann.list(trusted_until_ms=ann.clock() + 60 * MINUTE_MS)
    ann.participant.trading.trade_service.on_asked(lambda _trade: True)
    await eventually(lambda: ben.has_lot(lot) and cem.has_lot(lot))
    await eventually(
        lambda: (
            ben.author in cem.participant.chains.reader.vouched_by(ann.author)
            and ben.author in ben.participant.chains.reader.vouched_by(ann.author)
        )
    )
    with pytest.raises(RefusedError, match="only for people the seller trusts"):
        await cem.participant.trading.trade_service.propose(lot, 100)
    trade = await ben.participant.trading.trade_service.propose(lot, 100)
    await ben.wait_for_trade(trade.id, TradeState.CONFIRMED)
    lane.pass_time(61 * MINUTE_MS, ann, ben, cem)
    trade = await cem.participant.trading.trade_service.propose(lot, 100)
    await cem.wait_for_trade(trade.id, TradeState.CONFIRMED)


async def test_a_seller_can_manually_accept_a_strangers_request_in_the_trusted_only_period(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list(trusted_until_ms=ann.clock() + 60 * MINUTE_MS)
    ann.participant.trading.trade_service.on_asked(lambda _trade: True)
    await eventually(lambda: ben.has_lot(lot))
    # Simulate an older node: Ben's clock is ahead, so his own node does not stop him.
    own_clock = ben.participant.trading.trade_service._clock
    ben.participant.trading.trade_service._clock = lambda: own_clock() + 61 * MINUTE_MS
    try:
        trade = await ben.participant.trading.trade_service.propose(lot, 100)
    finally:
        ben.participant.trading.trade_service._clock = own_clock
    await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(trade.id)
    await ben.wait_for_trade(trade.id, TradeState.CONFIRMED)
