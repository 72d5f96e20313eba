"""Public discovery as a whole, against a simulated DHT on virtual time."""

from __future__ import annotations

import pytest
import trio
from base58 import b58decode
from tests.node.features.discovery.public.simulated_dht import (
    HOME,
    HOUR_S,
    SimulatedDht,
    SimulatedHome,
    closest,
    key_of,
    peer_id,
)

from passby.geo.cells import cell_at, ring, topic_cell, topics_around
from passby.node._wakeups import network_changes
from passby.node.features.discovery.public.connections import IDLE_MAX
from passby.node.features.discovery.public.dialler import DIALS_BURST, DIALS_PER_S
from passby.node.features.discovery.public.service import EXTRA_ROUNDS_BURST
from passby.node.net_libp2p.kad_messages import Message
from passby.node.network.limits import NEIGHBOURS_WANTED

TOPIC = topic_cell(HOME)
ARNHEM, BERLIN = cell_at(51.98, 5.91), cell_at(52.52, 13.4)


def pair(dht: SimulatedDht, cell: int = HOME) -> tuple[SimulatedHome, SimulatedHome]:
    return SimulatedHome(dht, "ann", "90.1.0.2"), SimulatedHome(dht, "ben", "90.2.0.2", cell=cell)


def rounds(home: SimulatedHome) -> int:
    """Return a node's completed search rounds. With one server, a round sends seven requests."""
    return sum(sent.type == Message.GET_PROVIDERS for sent in home.requests) // 7


def flood(number: int) -> dict[str, str]:
    """Return fake DHT provider records, each with an address in a different /16 network."""
    return {
        peer_id(f"false {n}"): f"/ip4/{20 + n // 250}.{n % 250}.0.9/tcp/1" for n in range(number)
    }


async def skip(clock, seconds: int) -> None:
    """Let a long time pass, in jumps between which the nodes run for a few seconds."""
    for _step in range(seconds // 1200):
        clock.jump(1195)
        await trio.sleep(5)


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("cell", [HOME, ring(TOPIC, 1)[-1]], ids=["same cell", "next cell"])
async def test_two_nodes_find_each_other_in_a_large_dht_with_dead_servers(cell, autojump_clock):
    dht = SimulatedDht(400)
    for server in dht.servers[1::4]:
        server.is_up = False
    ann, ben = pair(dht, cell)
    async with ann.running(), ben.running():
        await trio.sleep(40)
        assert ann.discovery.progress()["found"] == [ben.peer_id]
        assert ben.discovery.progress()["found"] == [ann.peer_id]
        assert len(ann.links) <= 2 * IDLE_MAX


async def test_nodes_that_start_together_connect_before_searching_all_adjacent_cells(
    autojump_clock,
):
    dht = SimulatedDht(1)
    dht.servers[0].request_s = 2
    ann, ben = pair(dht)
    async with ann.running(), ben.running():
        await trio.sleep(12)
        assert list(ann.neighbours) == [ben.peer_id]
        assert len(ann.keys(Message.GET_PROVIDERS)) < len(topics_around(HOME))


@pytest.mark.long
@pytest.mark.slow
async def test_a_node_that_has_been_alone_for_three_days_is_found_at_once_by_a_new_node(
    autojump_clock,
):
    ann, ben = pair(SimulatedDht(4))
    async with ann.running():
        await skip(autojump_clock, 73 * HOUR_S)
        async with ben.running():
            await trio.sleep(2)
            assert ben.discovery.progress()["found"] == [ann.peer_id]


async def test_route_cells_are_searched_after_the_home_cell_and_are_not_announced(autojump_clock):
    ann, ben = pair(SimulatedDht(4), ARNHEM)
    async with ben.running(), ann.running():
        await trio.sleep(20)
        assert not ann.neighbours
        ann.routes = frozenset(map(topic_cell, (ARNHEM, BERLIN)))
        await trio.sleep(10)
        assert list(ann.neighbours) == [ben.peer_id]
        assert ann.keys(Message.ADD_PROVIDER) == [key_of(TOPIC), b58decode(ann.peer_id)]
        looked_up = ann.keys(Message.GET_PROVIDERS)
        assert looked_up[0] == key_of(TOPIC)
        assert set(looked_up[:7]) == set(map(key_of, topics_around(HOME)))
        assert set(looked_up[7:]) == set(map(key_of, ann.routes))


async def test_a_node_with_a_coarsened_location_announces_only_the_centre_of_its_larger_cell(
    autojump_clock,
):
    cell = next(one for one in topics_around(HOME) if topics_around(one) != topics_around(HOME))
    ann = SimulatedHome(SimulatedDht(1), "ann", "90.1.0.2", cell=cell, wide=True)
    assert ann.topic != cell
    async with ann.running():
        await trio.sleep(10)
        assert ann.keys(Message.ADD_PROVIDER)[:-1] == [key_of(ann.topic)]
        assert ann.keys(Message.GET_PROVIDERS)[0] == key_of(ann.topic)


@pytest.mark.slow
async def test_dht_searches_back_off_while_a_node_is_alone_and_become_rare_once_it_has_a_peer(
    autojump_clock,
):
    ann, ben = pair(SimulatedDht(1))
    async with ann.running():
        await trio.sleep(60)
        assert 3 <= rounds(ann) <= 5
        await trio.sleep(HOUR_S)
        assert 9 <= rounds(ann) <= 12
        async with ben.running():
            await trio.sleep(60)
            before = rounds(ann)
            await trio.sleep(HOUR_S)
            assert rounds(ann) == before
            assert ann.discovery.progress()["next_search_s"] > HOUR_S


async def test_idle_dht_connections_are_closed_but_relay_connections_last_until_shutdown(
    autojump_clock,
):
    dht = SimulatedDht(5)
    ann, ben = pair(dht)
    ann.held_relays = {dht.servers[2].peer}
    async with ann.running(), ben.running():
        await trio.sleep(5)
        assert len(ann.links) == 5
        await trio.sleep(120)
        assert ann.links.keys() == ann.held_relays
    assert not ann.links
    assert not ann.hides_addresses_from(dht.servers[2].peer)
    assert ann.neighbours


async def test_manually_requested_searches_start_at_once_but_are_rate_limited(autojump_clock):
    ann, _ben = pair(SimulatedDht(1))
    async with ann.running():
        await trio.sleep(900)
        before = rounds(ann)
        ann.discovery.search_soon()
        assert ann.discovery.progress()["next_search_s"] == 0
        for _second in range(120):
            await trio.sleep(1)
            ann.discovery.search_soon()
        assert EXTRA_ROUNDS_BURST <= rounds(ann) - before <= EXTRA_ROUNDS_BURST + 4 + 1


@pytest.mark.slow
async def test_peers_whose_ip_addresses_both_change_announce_again_and_reconnect(autojump_clock):
    ann, ben = pair(SimulatedDht(4))
    async with ann.running(), ben.running():
        await trio.sleep(300)
        ann.move("91.1.0.2")
        ben.move("91.2.0.2")
        assert not ann.discovery.progress()["announced"]
        await trio.sleep(30)
        assert ann.discovery.progress()["announced"]
        assert list(ann.neighbours) == [ben.peer_id]


@pytest.mark.slow
async def test_a_missing_neighbour_in_another_area_is_found_by_its_peer_id(autojump_clock):
    ann, ben = pair(SimulatedDht(120), BERLIN)
    async with ben.running(), ann.running():
        await trio.sleep(20)
        assert not ann.neighbours
        ann.missed = [ben.peer_id]
        network_changes(ann).peers_changed()
        await trio.sleep(10)
        assert list(ann.neighbours) == [ben.peer_id]


@pytest.mark.slow
@pytest.mark.parametrize("address", ["/ip4/192.168.1.2/tcp/4411", "/ip4/90.9.9.9/tcp/4411"])
async def test_a_provider_with_a_private_or_stale_address_is_looked_up_by_its_peer_id(
    address, autojump_clock
):
    dht = SimulatedDht(120)
    ann, ben = pair(dht)
    assert not {*closest(dht.servers, key_of(TOPIC))} & {
        *closest(dht.servers, b58decode(ben.peer_id))
    }
    dht.plant(key_of(TOPIC), {ben.peer_id: address})
    dht.plant(b58decode(ben.peer_id), {ben.peer_id: ben.address.rpartition("/p2p/")[0]})
    async with ann.running():
        await trio.sleep(20)
        assert list(ann.neighbours) == [ben.peer_id]
        assert not any("192.168" in dialled for _at_s, dialled in ann.dials)


async def test_remembered_servers_replace_a_dead_bootstrap_node(tmp_path, autojump_clock):
    dht, path = SimulatedDht(5), tmp_path / "discovery-servers.json"
    async with SimulatedHome(dht, "ann", "90.1.0.2", path=path).running():
        await trio.sleep(10)
    dht.servers[0].is_up = False
    async with SimulatedHome(dht, "ann", "90.1.0.2", path=path).running() as ann:
        await trio.sleep(20)
        progress = ann.discovery.progress()
        assert (progress["servers"], progress["announced"], progress["error"]) == (4, True, None)


async def test_a_node_reports_an_outage_and_announces_again_after_it(autojump_clock):
    dht = SimulatedDht(1)
    ann, _ben = pair(dht)
    async with ann.running():
        await trio.sleep(10)
        dht.servers[0].is_up = False
        dht.servers[0].providers.clear()
        await trio.sleep(600)
        progress = ann.discovery.progress()
        assert (progress["state"], progress["servers"]) == ("offline", 0)
        assert progress["error"].startswith("No discovery server could be reached.")
        dht.servers[0].is_up = True
        await trio.sleep(320)
        assert ann.discovery.progress()["error"] is None
        assert dht.servers[0].providers[key_of(TOPIC)]


async def test_a_connected_node_reports_being_offline_when_it_loses_its_relays(autojump_clock):
    dht = SimulatedDht(1)
    ann, ben = pair(dht)
    async with ann.running(), ben.running():
        await trio.sleep(600)
        assert ann.discovery.progress()["next_search_s"] > HOUR_S
        dht.servers[0].is_up = False
        ann.state = "unreachable"
        await trio.sleep(60)
        assert ann.discovery.progress()["state"] == "offline"


async def test_a_provider_that_does_not_speak_passby_is_dialled_once(autojump_clock):
    dht = SimulatedDht(2)
    ann, _ben = pair(dht)
    server = dht.servers[1]
    dht.plant(key_of(TOPIC), {server.peer: server.address.rpartition("/p2p/")[0]})
    async with ann.running():
        await trio.sleep(600)
        assert [address for _at_s, address in ann.dials] == [server.address]


async def test_dialling_stops_once_the_node_has_enough_peers(autojump_clock):
    dht = SimulatedDht(1)
    others = [SimulatedHome(dht, f"other {n}", f"91.{n}.0.2") for n in range(40)]
    dht.plant(key_of(TOPIC), {one.peer_id: one.address.rpartition("/p2p/")[0] for one in others})
    async with SimulatedHome(dht, "ann", "90.1.0.2").running() as ann:
        await trio.sleep(300)
        assert NEIGHBOURS_WANTED <= len(ann.neighbours) < 2 * NEIGHBOURS_WANTED


@pytest.mark.slow
async def test_a_flood_of_fake_records_causes_few_dials_and_does_not_hide_a_later_peer(
    autojump_clock,
):
    dht = SimulatedDht(2)
    dht.plant(key_of(TOPIC), flood(1000))
    ann, ben = pair(dht)
    async with ann.running():
        await trio.sleep(60)
        assert ann.discovery.progress()["candidates"] == 1000
        assert DIALS_BURST < len(ann.dials) <= DIALS_BURST + 60 * DIALS_PER_S
        async with ben.running():
            await trio.sleep(30)
            assert list(ann.neighbours) == [ben.peer_id]


@pytest.mark.slow
async def test_a_response_beyond_the_read_limit_still_yields_records(autojump_clock):
    dht = SimulatedDht(1)
    dht.plant(key_of(TOPIC), flood(6000))
    async with pair(dht)[0].running() as ann:
        await trio.sleep(0.7)
        assert 1000 < ann.discovery.progress()["candidates"] <= 3072


async def test_dials_caused_by_a_flood_of_fake_records_stop_at_the_daily_limit(
    monkeypatch, autojump_clock
):
    monkeypatch.setattr("passby.node.features.discovery.public.dialler.DIALS_PER_DAY", 30)
    dht = SimulatedDht(1)
    dht.plant(key_of(TOPIC), flood(100))
    async with pair(dht)[0].running() as ann:
        await trio.sleep(300)
        assert len(ann.dials) == 30


async def test_a_node_with_a_neighbour_and_a_dead_record_rarely_wakes(autojump_clock):
    class Steps(trio.abc.Instrument):
        def before_task_step(self, task):
            if ".discovery.public." in task.name:
                times_s.add(round(trio.current_time()))

    dht, times_s = SimulatedDht(1), set()
    ann, ben = pair(dht)
    async with SimulatedHome(dht, "gone", "90.3.0.2").running():
        await trio.sleep(20)
    del dht.homes[peer_id("gone")]
    async with ann.running(), ben.running():
        await trio.sleep(HOUR_S)
        assert list(ann.neighbours) == [ben.peer_id]
        assert any("90.3.0.2" in address for _at_s, address in ann.dials)
        trio.lowlevel.add_instrument(Steps())
        await trio.sleep(HOUR_S)
    assert 0 < len(times_s) < 40
