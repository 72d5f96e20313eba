"""The waiting list does not sell a paused offer."""

import pytest
import trio
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import street

from passby.protocol.trade import TradeState


@pytest.mark.slow
async def test_the_next_buyer_waits_until_the_offer_is_resumed(autojump_clock, monkeypatch):
    async with street(MemoryNetworkFactory()) as lane:
        ann, *buyers = await lane.start_connected("ann", "ben", "cem")
        node, lot = ann.participant, await ann.list()
        await eventually(lambda: all(buyer.has_lot(lot) for buyer in buyers))
        first, second = [
            (await buyer.participant.trading.trade_service.propose(lot, None)).id
            for buyer in buyers
        ]
        for trade in (first, second):
            await ann.wait_for_trade(trade, TradeState.PROPOSED)
        await node.trading.trade_service.accept(first)
        node.trading.waiting_list.add(node.trading.trade_service.trade(second))
        await node.own_offers.pause(lot)
        # The waiting list sees the released stock before the pause has withheld it.
        monkeypatch.setattr(node.own_offers, "tidy", trio.lowlevel.checkpoint)
        await node.trading.trade_service.cancel(first)
        await trio.sleep(5)
        assert node.trading.trade_service.trade(second).state is TradeState.PROPOSED
        await node.own_offers.resume(lot)
        await ann.wait_for_trade(second, TradeState.CONFIRMED)
