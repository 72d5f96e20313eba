"""A cancellation that races with an acceptance puts no party at fault and loses no stock."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import suppress

import pytest
import trio
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import MINUTE_MS, Household, Street, street

from passby.node.trade.entry_drafts import CONFIRM_WITHIN_S
from passby.protocol.errors import RefusedError
from passby.protocol.trade import OPEN_STATES, TradeState


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


@pytest.mark.parametrize("steps", range(6))
async def test_cancels_that_race_with_an_accept_leave_both_sides_in_agreement_with_no_faults(
    lane: Street, steps: int
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    trade = (await ben.participant.trading.trade_service.propose(lot, 473)).id
    await ann.wait_for_trade(trade, TradeState.PROPOSED)

    async def cancel(who: Household, after: int) -> None:
        for _ in range(after):
            await trio.lowlevel.checkpoint()
        # The cancel is correctly refused if it would be a breach by now.
        with suppress(RefusedError):
            await who.participant.trading.trade_service.cancel(trade)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(ann.participant.trading.trade_service.accept, trade)
        nursery.start_soon(cancel, ben, steps * 7)
        nursery.start_soon(cancel, ann, steps * 11 + 40)
    lane.pass_time(CONFIRM_WITHIN_S * 1000 + MINUTE_MS, ann, ben)

    def agreed() -> bool:
        mine, theirs = (who.participant.trading.trade_service.trade(trade) for who in (ann, ben))
        kept = 473 if mine.state in OPEN_STATES else 946
        return mine.state is theirs.state and ann.remaining(lot) == ben.remaining(lot) == kept

    await eventually(agreed)
    for who in (ann, ben):
        seen = who.participant.trading.trade_service.trade(trade)
        assert not seen.faults
        assert seen.state is not TradeState.RESERVED
