"""DHT lookups among servers that are stale, dishonest, or differ from kubo (IPFS)."""

from __future__ import annotations

import json
from itertools import count
from types import SimpleNamespace

import pytest
import trio
from base58 import b58decode
from multiaddr import Multiaddr
from tests.node.features.discovery.public.simulated_dht import (
    HOME,
    SimulatedDht,
    SimulatedHome,
    closest,
    key_of,
    peer_id,
)

from passby.geo.cells import topic_cell
from passby.node.features.discovery.public.client import READ_WIDTH, SERVERS_PER_GROUP_MAX
from passby.node.features.discovery.public.servers import SAVED_MAX
from passby.node.net_libp2p.kad_messages import Message
from passby.protocol.kademlia import position


def entry(peer: str, *addresses: str) -> Message.Peer:
    return Message.Peer(id=b58decode(peer), addrs=[Multiaddr(one).to_bytes() for one in addresses])


async def servers_found(dht: SimulatedDht) -> int:
    async with SimulatedHome(dht, "ann", "90.1.0.2").running() as ann:
        await trio.sleep(5)
        return ann.discovery.progress()["servers"]


async def test_servers_are_found_if_their_addresses_end_in_their_peer_id(autojump_clock):
    dht = SimulatedDht(5)
    for server in dht.servers:
        server.entry = entry(server.peer, server.address)
    assert await servers_found(dht) == 5


async def test_a_server_is_dialled_at_its_listening_port_among_many_nat_ports(autojump_clock):
    dht = SimulatedDht(2)
    server = dht.servers[1]
    transport = server.address.rpartition("/p2p/")[0]
    observed = [transport.replace("4001", port) for port in ("18953", "1025", "62006")]
    server.entry = entry(server.peer, *observed, transport)
    assert await servers_found(dht) == 2


async def test_a_later_lookup_tries_the_next_address_of_a_server(autojump_clock):
    dht = SimulatedDht(2)
    server = dht.servers[1]
    server.address = server.address.replace("/tcp/4001/", "/tcp/4002/")
    dht.by_address[server.address] = server
    former = ("/ip4/20.0.0.1/tcp/4001", "/ip4/99.0.0.1/tcp/4001")
    server.entry = entry(server.peer, *former, server.address.rpartition("/p2p/")[0])
    async with SimulatedHome(dht, "ann", "90.1.0.2").running() as ann:
        await trio.sleep(60)
        assert ann.discovery.progress()["servers"] == 2


async def test_dead_remembered_servers_do_not_hide_a_working_bootstrap_node(
    tmp_path, autojump_clock
):
    dht, path = SimulatedDht(SAVED_MAX + 1), tmp_path / "discovery-servers.json"
    target = position(key_of(topic_cell(HOME)))
    dht.servers.sort(key=lambda server: server.position ^ target, reverse=True)
    bootstrap, *dead = dht.servers
    stored = {"bootstrap": [bootstrap.address], "servers": [server.address for server in dead]}
    path.write_text(json.dumps(stored))
    for server in dead:
        server.is_up = False
    dht.servers = [bootstrap]
    async with SimulatedHome(dht, "ann", "90.1.0.2", path=path).running() as ann:
        await trio.sleep(300)
        assert ann.discovery.progress()["announced"]
        assert bootstrap.providers[key_of(ann.topic)]


async def test_one_dht_response_can_trigger_only_a_few_dials_to_the_same_network(autojump_clock):
    dht = SimulatedDht(21)
    for number, server in enumerate(dht.servers[1:]):
        server.entry = entry(peer_id(f"false {number}"), f"/ip4/99.9.9.9/tcp/{number + 1}")
    async with SimulatedHome(dht, "ann", "90.1.0.2").running() as ann:
        await trio.sleep(5)
        assert sum("99.9.9.9" in address for address in ann.server_dials) == SERVERS_PER_GROUP_MAX


async def test_lookup_reaches_a_server_although_the_bootstrap_node_gives_false_addresses_for_it(
    autojump_clock,
):
    dht = SimulatedDht(6)
    liar, *others, hidden = dht.servers
    lies = count(1)

    def lying_table():
        addresses = [f"/ip4/99.{next(lies)}.0.9/tcp/4001" for _ in range(2)]
        false = SimpleNamespace(position=hidden.position, entry=entry(hidden.peer, *addresses))
        return [*others, false]

    liar.routing_table = lying_table
    ben = SimulatedHome(dht, "ben", "90.2.0.2")
    address = Multiaddr(ben.address.rpartition("/p2p/")[0]).to_bytes()
    hidden.store(key_of(ben.topic), b58decode(ben.peer_id), [address])
    async with SimulatedHome(dht, "ann", "90.1.0.2").running() as ann:
        for _step in range(3000):
            await trio.sleep(0.01)
            if ann.discovery.progress()["cells_searched"]:
                break
        assert any("/ip4/99." in dialled for dialled in ann.server_dials)
        assert ann.discovery.progress()["candidates"] == 1, "the first lookup must find the record"


async def test_a_provider_is_dialled_while_its_lookup_still_waits_for_dead_servers(autojump_clock):
    dht = SimulatedDht(3)
    ben = SimulatedHome(dht, "ben", "90.2.0.2")
    dht.plant(key_of(ben.topic), {ben.peer_id: ben.address.rpartition("/p2p/")[0]})
    dht.servers[2].is_up = False
    async with SimulatedHome(dht, "ann", "90.1.0.2").running() as ann:
        await trio.sleep(2)
        assert ann.discovery.progress()["cells_searched"] == 0
        assert list(ann.neighbours) == [ben.peer_id]


@pytest.mark.slow
async def test_an_announcement_reaches_the_nearest_servers_without_waiting_for_slow_ones(
    autojump_clock,
):
    dht = SimulatedDht(16)
    key = key_of(topic_cell(HOME))
    by_distance = closest(dht.servers, key)
    for server in by_distance[READ_WIDTH:]:
        server.dial_s = 0.2 if server is dht.servers[0] else 2.5
    async with SimulatedHome(dht, "ann", "90.1.0.2").running():
        await trio.sleep(2)
        assert all(server.providers[key] for server in by_distance[:READ_WIDTH])
        await trio.sleep(20)
        assert all(server.providers[key] for server in by_distance)


async def test_remembered_servers_are_found_after_they_have_lost_their_routing_tables(
    tmp_path, autojump_clock
):
    dht, path = SimulatedDht(5), tmp_path / "discovery-servers.json"
    async with SimulatedHome(dht, "ann", "90.1.0.2", path=path).running():
        await trio.sleep(60)
    dht.servers[0].is_up = False
    for number, server in enumerate(dht.servers):
        server.routing_table, server.dial_s = list, number / 2
        server.providers.clear()
    async with SimulatedHome(dht, "ann", "90.1.0.2", path=path).running() as ann:
        await trio.sleep(60)
        assert ann.discovery.progress()["servers"] == 4
        assert all(server.providers[key_of(ann.topic)] for server in dht.servers[1:])


@pytest.mark.slow
async def test_servers_back_from_an_outage_get_announcements_even_if_no_routing_table_lists_them(
    autojump_clock,
):
    dht = SimulatedDht(5)
    async with SimulatedHome(dht, "ann", "90.1.0.2").running() as ann:
        await trio.sleep(10)
        for server in dht.servers[:-1]:
            server.is_up = False
        await trio.sleep(600)
        assert ann.discovery.progress()["servers"] == 1
        for server in dht.servers:
            server.is_up, server.routing_table = True, list
            server.providers.clear()
        await trio.sleep(1800)
        assert all(server.providers[key_of(ann.topic)] for server in dht.servers)


async def test_servers_that_failed_during_an_outage_are_tried_again(tmp_path, autojump_clock):
    dht, path = SimulatedDht(5), tmp_path / "discovery-servers.json"
    async with SimulatedHome(dht, "ann", "90.1.0.2", path=path).running():
        await trio.sleep(10)
        for server in dht.servers[:-1]:
            server.is_up = False
        await trio.sleep(600)
    for server in dht.servers[1:]:
        server.is_up = not server.is_up
    async with SimulatedHome(dht, "ann", "90.1.0.2", path=path).running() as ann:
        await trio.sleep(60)
        assert ann.discovery.progress()["servers"] == 3


async def test_a_renewal_requested_during_an_announcement_causes_another_announcement(
    autojump_clock,
):
    dht = SimulatedDht(5)
    first, *_, slow = dht.servers
    async with SimulatedHome(dht, "ann", "90.1.0.2").running() as ann:
        await trio.sleep(60)
        slow.request_s = 2
        for _ in range(2):  # the second renewal comes while the slow server is still being asked
            first.providers.clear()
            ann.discovery._announcer.renew()
            with trio.move_on_after(600):
                while not first.providers[key_of(ann.topic)]:  # noqa: ASYNC110 - on virtual time
                    await trio.sleep(0.01)
            assert first.providers[key_of(ann.topic)]
