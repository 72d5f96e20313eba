"""A trade agreed with a lost device is reserved again exactly once."""

from __future__ import annotations

from collections.abc import AsyncIterator
from types import SimpleNamespace

import pytest
import trio
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Street, street

from passby.protocol.errors import RefusedError
from passby.protocol.trade import TradeState


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


@pytest.mark.slow
async def test_a_seller_auto_accepts_only_one_of_two_proposals_to_replace_a_lost_devices_trade(
    lane: Street,
) -> None:
    ann, old = await lane.start_connected("ann", "old")
    new = await lane.open("new", of=old)
    await new.join(ann, old)
    await eventually(lambda: ann.participant.chains.head_seq(new.author))
    await ann.vouch(new)
    lot = await ann.list()
    await eventually(lambda: old.has_lot(lot) and new.has_lot(lot))
    agreed = await old.participant.trading.trade_service.propose(lot, 100)
    await ann.wait_for_trade(agreed.id, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(agreed.id)
    await ann.wait_for_trade(agreed.id, TradeState.CONFIRMED)
    await old.stop()
    await new.revoke(old)
    await eventually(lambda: old.author in ann.participant.chains.sealed)
    until_ms = agreed.legs[0].handover_until_ms
    asked = [
        await new.participant.trading.trade_service.propose(lot, 100, handover_until_ms=until_ms)
        for _ in range(2)
    ]

    def states() -> list[TradeState]:
        return [trade.state for one in asked if (trade := ann.trade(one.id))]

    await eventually(lambda: len(states()) == 2 and TradeState.CONFIRMED in states())
    await trio.sleep(0.3)  # gives the seller a chance to accept the second proposal wrongly
    assert sorted(states()) == [TradeState.CONFIRMED, TradeState.PROPOSED]


async def test_a_missing_offer_does_not_block_the_takeover_of_other_trades(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    (ann,) = await lane.start_connected("ann")
    takeover = ann.participant.trading.device_takeover
    taken: list[str] = []

    async def take(quote: str, _before: object) -> None:
        if quote == "gone":
            raise RefusedError("This lot is gone.")
        taken.append(quote)

    old = SimpleNamespace(id=bytes(32))
    monkeypatch.setattr(takeover, "_takeover_quotes", lambda: [("gone", old), ("here", old)])
    monkeypatch.setattr(takeover, "_take_quote", take)
    await takeover._take_quotes()
    assert taken == ["here"]
