"""The parties of an agreed trade find each other in the DHT."""

from __future__ import annotations

import pytest
import trio
from tests.node.features.discovery.public.simulated_dht import SimulatedDht, SimulatedHome
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import street

from passby.node.features.discovery.public import area
from passby.node.features.discovery.public.partners import (
    SEARCHES_BURST,
    SEARCHES_PER_S,
    missing_partners,
)
from passby.node.net_libp2p.kad_messages import Message
from passby.protocol.sealed_box import BoxKey
from passby.protocol.trade import TradeState


@pytest.mark.slow
async def test_trade_partners_connect_through_the_dht_even_if_they_need_no_more_peers(
    autojump_clock, monkeypatch
):
    monkeypatch.setattr(area, "NEIGHBOURS_WANTED", 0)
    dht = SimulatedDht(4)
    ann, ben, eve = (
        SimulatedHome(dht, name, f"90.{number}.0.2")
        for number, name in enumerate(("ann", "ben", "eve"))
    )
    async with ann.running(), ben.running(), eve.running():
        ann.discovery.partners.secrets = lambda: [b"ann and ben"]
        eve.discovery.partners.secrets = lambda: [b"ann and eve"]
        await trio.sleep(600)
        assert not ann.neighbours
        ben.discovery.partners.secrets = lambda: [b"ann and ben"]
        await trio.sleep(10)
        assert list(ann.neighbours) == [ben.peer_id]
        assert not eve.dials


async def test_searches_for_many_absent_partners_are_rate_limited(autojump_clock):
    ann = SimulatedHome(SimulatedDht(1), "ann", "90.1.0.2")
    async with ann.running():
        await trio.sleep(20)
        ann.requests.clear()
        ann.discovery.partners.secrets = lambda: [bytes([number]) for number in range(16)]
        await trio.sleep(900)
        announcements = sum(sent.type == Message.ADD_PROVIDER for sent in ann.requests)
        assert SEARCHES_BURST <= announcements <= SEARCHES_BURST + 900 * SEARCHES_PER_S


@pytest.mark.slow
async def test_a_seller_looks_up_the_buyer_in_the_dht_only_between_accepting_and_connecting() -> (
    None
):
    async with street(MemoryNetworkFactory()) as lane:
        seller, shared, buyer = [await lane.open(name) for name in ("ann", "ben", "cleo")]
        await shared.join(seller, buyer)
        lot = await seller.list()
        await eventually(lambda: buyer.has_lot(lot))
        trade = (await buyer.participant.trading.trade_service.propose(lot, 473)).id
        await seller.wait_for_trade(trade, TradeState.PROPOSED)
        assert missing_partners(seller.participant) == []
        await seller.participant.trading.trade_service.accept(trade)
        await buyer.wait_for_trade(trade, TradeState.CONFIRMED)
        await eventually(lambda: len(missing_partners(seller.participant)) == 1)
        assert missing_partners(seller.participant) == missing_partners(buyer.participant)
        assert missing_partners(shared.participant) == []
        await buyer.join(seller)
        await eventually(lambda: not missing_partners(seller.participant))


def test_key_agreement_with_an_all_zero_public_key_returns_no_shared_secret() -> None:
    assert BoxKey(bytes(32)).shared_secret(bytes(32)) is None
