"""Attacks on deliveries: carriers that vanish, and buyers that misuse others as carriers."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
from tests.node.delivery import HOUR_MS, Delivery
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Street, street

from passby.ledger.entry_drafts import Draft
from passby.node.storage.trade_queries import offer_of
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError
from passby.protocol.payloads import Propose, encode_payload, terms_hash, terms_of
from passby.protocol.trade import TradeState
from passby.protocol.trade_model import custody_of


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


@pytest.mark.slow
async def test_a_carrier_that_vanishes_with_the_goods_is_the_only_party_liable(
    lane: Street,
) -> None:
    delivery = await Delivery.under_way(lane)
    ann, ben, cyd = delivery.all
    await cyd.stop()
    for hours in (20, 20, 20, 20):
        for household in (ann, ben):
            household.participant.chains.clock_guard.accept()
        lane.pass_time(hours * HOUR_MS, ann, ben)
    for household in (ann, ben):
        trade = await household.wait_for_trade(delivery.id, TradeState.DISPUTED)
        (held,) = custody_of(trade)
        assert trade.party(held.holder) == cyd.author
        assert held.by is not None
        # The handover contains Cyd's secret, which serves as Cyd's signature for the goods.
        assert held.by.author == ann.author
        assert not trade.faults
        # The trade stays in each party's open trades until the dispute ends.
        assert household.participant.trading.trade_service.open_trades() == [trade]
    assert ann.remaining(delivery.goods) == 473
    # Ben reports that nothing arrived, and owes nothing.
    await ben.participant.trading.trade_service.receive(delivery.id, 0)
    assert delivery.trade().state is TradeState.DISPUTED
    assert not [leg for leg in delivery.trade().legs if leg.to == 0 and leg.received]
    assert not delivery.trade().faults


@pytest.mark.slow
async def test_goods_cannot_be_routed_through_a_seller_who_offers_no_transport(
    lane: Street,
) -> None:
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    goods, trap = await ann.list(), await cyd.list(name="A bucket", unit="H87", amount=1)
    await eventually(
        lambda: all(it.has_lot(lot) for it in (ann, ben, cyd) for lot in (goods, trap))
    )
    reader = ben.participant.chains.reader
    offers = []
    for lot, amount in ((goods, 473), (trap, 1)):
        record = reader.record(lot)
        assert record is not None
        offers.append((lot, offer_of(record), amount))
    until_ms = lane.clock() + HOUR_MS

    def hostile(at_ms: int) -> list[Draft]:
        terms = terms_of(offers, at_ms, None)
        facts = (terms_hash(bytes(16), terms), until_ms, 473, 2, until_ms, 1, 0, until_ms)
        payload = encode_payload(Propose(terms, bytes(16)))
        return [Draft(EntryType.PROPOSE, (goods, trap), facts, payload)]

    (record,) = await ben.participant.chains.say(hostile)
    for household in (ann, cyd):
        await household.wait_for_trade(record.entry.id, TradeState.PROPOSED)
        with pytest.raises(RefusedError, match="isn't an offer of transport"):
            await household.participant.trading.trade_service.accept(record.entry.id)
