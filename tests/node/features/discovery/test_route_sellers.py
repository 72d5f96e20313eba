"""A node connects to a distant seller for whom it has a message."""

from __future__ import annotations

import pytest
import trio
from tests.node.features.discovery.test_route_peers import ARNHEM, HAARLEM, far_apart
from tests.node.networks import Libp2pNetworkFactory, eventually
from tests.node.street import street

from passby.geo.cells import topic_cell
from passby.node.features.discovery.route_peers import RoutePeerFinder
from passby.node.features.discovery.route_sellers import RouteSellerFinder
from passby.protocol.direct_messages import MessageKind, MessageText

pytestmark = pytest.mark.slow


async def test_a_message_reaches_a_seller_who_is_not_a_peer_yet():
    async with street(Libp2pNetworkFactory()) as lane:
        driver, seller, neighbour = await far_apart(lane)
        bystander = await lane.open("bystander", home=ARNHEM)
        await bystander.join(neighbour)
        for household in (seller, bystander):
            household.participant.is_told_of = True
            await household.participant.peer_exchange.ask(neighbour.network.peer_id)
        finder, lot = RouteSellerFinder(driver.participant), await seller.list()
        driver.participant.followed_chains.travel([topic_cell(ARNHEM)])
        await RoutePeerFinder(driver.participant).search()
        await eventually(lambda: driver.has_lot(lot))
        peers = set(driver.network.peers())
        await finder.search()
        assert set(driver.network.peers()) == peers
        assert seller.network.peer_id not in peers

        question = MessageText("Is it still sealed?")
        driver.participant.messenger.send(seller.author, MessageKind.SAY, lot, question)
        assert finder.missing() == {seller.author: {topic_cell(ARNHEM)}}
        with trio.fail_after(60):
            await finder.search()
        await eventually(lambda: seller.participant.messenger.about(lot))
        assert set(driver.network.peers()) == {*peers, seller.network.peer_id}
        assert finder.missing() == {}


async def test_a_host_connects_to_the_seller_on_whose_offer_its_guest_bids():
    async with street(Libp2pNetworkFactory()) as lane:
        host, seller, neighbour = await far_apart(lane)
        seller.participant.is_told_of = True
        await seller.participant.peer_exchange.ask(neighbour.network.peer_id)
        guest, lot = await lane.open("guest", home=HAARLEM), await seller.list()
        await guest.join(host)
        for household in (host, guest):
            household.participant.followed_chains.travel([topic_cell(ARNHEM)])
        await RoutePeerFinder(host.participant).search()
        await eventually(lambda: guest.has_lot(lot))
        assert seller.network.peer_id not in host.network.peers()
        host.participant.messenger.has_guests = True
        host.network.gate.capacity.update(guests=frozenset({guest.network.peer_id}))
        lane.nursery.start_soon(RouteSellerFinder(host.participant).run)
        guest.participant.trading.quotes.bid(
            guest.participant.chains.reader.record(lot), None, 1, None, None
        )
        await eventually(seller.participant.trading.quotes.bids)
        assert list(guest.network.peers()) == [host.network.peer_id]
