"""A node finds peers, and through them listings, in the topic cells along its routes."""

from __future__ import annotations

from functools import partial

import pytest
import trio
from tests.node.networks import Libp2pNetworkFactory, eventually
from tests.node.street import street

from passby.geo.cells import cell_at, topic_cell
from passby.node.features.discovery.dht import Dht
from passby.node.features.discovery.route_peers import RoutePeerFinder

pytestmark = pytest.mark.slow

HAARLEM, ARNHEM, BERLIN = cell_at(52.38, 4.64), cell_at(51.98, 5.91), cell_at(52.52, 13.4)


async def far_apart(lane):
    """Return a driver, a seller 100 km away, and the seller's only peer.

    The driver's only peer is a hub. It knows the seller's peer and a node in Berlin, and does not
    replicate the seller's chain.
    """
    driver, hub = [await lane.open(name, home=HAARLEM) for name in ("driver", "hub")]
    neighbour, seller = [await lane.open(name, home=ARNHEM) for name in ("neighbour", "seller")]
    elsewhere = await lane.open("elsewhere", home=BERLIN)
    await seller.join(neighbour)
    for household in (driver, neighbour, elsewhere):
        household.participant.is_told_of = True
        await household.join(hub)
        await household.participant.peer_exchange.ask(hub.network.peer_id)
    return driver, seller, neighbour


async def test_a_listing_far_from_home_arrives_through_a_peer_found_by_peer_exchange():
    async with street(Libp2pNetworkFactory()) as lane:
        driver, seller, neighbour = await far_apart(lane)
        lot = await seller.list()
        await eventually(lambda: neighbour.has_lot(lot))
        finder = RoutePeerFinder(driver.participant)
        assert not await finder.search()
        driver.participant.followed_chains.travel([topic_cell(ARNHEM)])
        assert finder.uncovered() == {topic_cell(ARNHEM)}
        assert not driver.has_lot(lot)
        assert await finder.search()
        await eventually(lambda: driver.has_lot(lot))
        assert len(driver.network.peers()) == 2
        assert not await finder.search()


async def test_the_dht_is_asked_when_no_peer_knows_the_area():
    async with street(Libp2pNetworkFactory()) as lane:
        driver, hub = [await lane.open(name, home=HAARLEM) for name in ("driver", "hub")]
        seller = await lane.open("seller", home=ARNHEM)
        tables = [
            Dht(one.network, node.known, node.network_id, topic, node.addresses, one.clock)
            for one in (driver, hub, seller)
            for node, topic in [(one.participant, topic_cell(one.home))]
        ]
        await seller.join(hub)
        await tables[2].refresh()
        await seller.network.disconnect(hub.network.peer_id, forget=True)
        lot = await seller.list()
        await driver.join(hub)
        driver.participant.followed_chains.travel([topic_cell(ARNHEM)])
        lane.nursery.start_soon(RoutePeerFinder(driver.participant, tables[0].nodes_in).run)
        await eventually(lambda: driver.has_lot(lot))


async def test_a_host_finds_peers_along_the_routes_of_its_guest():
    async with street(Libp2pNetworkFactory()) as lane:
        host, seller, _neighbour = await far_apart(lane)
        guest = await lane.open("guest", home=HAARLEM)
        await guest.join(host)
        finder = RoutePeerFinder(host.participant)
        host.participant.messenger.has_guests = True
        host.network.gate.capacity.update(guests=frozenset({guest.network.peer_id}))
        lane.nursery.start_soon(finder.run)
        lot = await seller.list()
        guest.participant.followed_chains.travel([topic_cell(ARNHEM)])
        await eventually(lambda: guest.has_lot(lot))
        assert list(guest.network.peers()) == [host.network.peer_id]


async def test_a_host_does_not_take_a_peer_on_loopback_for_a_guest():
    """Behind a reverse proxy, strangers connect from the loopback address too."""
    async with street(Libp2pNetworkFactory()) as lane:
        host, guest, stranger = [await lane.open(name) for name in ("host", "guest", "stranger")]
        host.participant.messenger.has_guests = True
        host.network.gate.capacity.update(guests=frozenset({guest.network.peer_id}))
        for peer, destination in ((guest, ARNHEM), (stranger, BERLIN)):
            await peer.join(host)
            peer.participant.followed_chains.travel([topic_cell(destination)])
            cells_of = partial(host.participant.replication.cells_of, peer.network.peer_id)
            await eventually(lambda cells_of=cells_of, to=destination: topic_cell(to) in cells_of())
        finder = RoutePeerFinder(host.participant)
        lane.nursery.start_soon(finder.run)
        await eventually(lambda: topic_cell(ARNHEM) in finder.uncovered())
        assert topic_cell(BERLIN) not in finder.uncovered()


async def test_the_search_for_peers_along_a_route_stops_after_a_few_requests_if_there_are_none():
    async with street(Libp2pNetworkFactory()) as lane:
        driver, _hub = await lane.start_connected("driver", "hub", home=HAARLEM)
        driver.participant.followed_chains.travel(
            topic_cell(cell_at(40, east)) for east in range(20)
        )
        finder, requests = RoutePeerFinder(driver.participant), 0
        with trio.fail_after(60):
            while await finder.search():
                requests += 1
        assert requests == 3
