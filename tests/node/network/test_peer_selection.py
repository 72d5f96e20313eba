"""Peer exchange, peer selection and dial-backs, over real TCP on loopback subnets."""

from __future__ import annotations

import random
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from hashlib import sha256
from ipaddress import IPv4Address, IPv6Address
from pathlib import Path

import pytest
import trio
from tests.node.networks import eventually

from passby.geo.cells import cell_at, topic_cell
from passby.node.clock import machine_clock
from passby.node.net_libp2p import Libp2pNetwork
from passby.node.network import limits
from passby.node.network import reachability as reach_module
from passby.node.network.interface import Stream
from passby.node.network.known_peers import KNOWN_PER_TELLER_MAX, KnownPeers
from passby.node.network.peer_exchange import (
    EXCHANGE_ASKS_BURST,
    EXCHANGE_PROTOCOL,
    EXCHANGE_TAKEN_PER_HOUR,
    PeerExchange,
    may_share_address,
)
from passby.node.network.peer_selection import PeerFinder, wants_more
from passby.node.network.reachability import REACH_PROTOCOL, Reachability, ReachResult
from passby.node.network.subnets import ip_in, read_ip
from passby.protocol.codec import encode, encode_uvarint
from passby.protocol.discovery_messages import ReachStatus
from passby.protocol.errors import LocalError, RemoteError
from passby.protocol.limits import EXCHANGE_TOLD_MAX, FRAME_MAX

HERE = topic_cell(cell_at(52.375, 4.884))
FAR = topic_cell(cell_at(-33.87, 151.21))


@dataclass
class Node:
    network: Libp2pNetwork
    known: KnownPeers
    exchange: PeerExchange
    reach: Reachability
    seeking: PeerFinder
    own: list[str]

    @property
    def peer_id(self) -> str:
        return self.network.peer_id

    @property
    def address(self) -> str:
        return self.network.addresses()[0]


def make_node(
    name: str,
    ip: str = "127.0.0.1",
    cell: int = HERE,
    path: Path | None = None,
    *,
    listens: bool = True,
) -> Node:
    listen = [f"/ip4/{ip}/tcp/0"] if listens else []
    network = Libp2pNetwork(sha256(name.encode()).digest(), listen)
    known, own = KnownPeers(path, random.Random(1)), list[str]()
    exchange = PeerExchange(network, known, cell, lambda: own)
    reach = Reachability(network, lambda _address: False)
    seeking = PeerFinder(network, known, exchange, reach, machine_clock, random.Random(1))
    return Node(network, known, exchange, reach, seeking, own)


@asynccontextmanager
async def running(*nodes: Node) -> AsyncIterator[None]:
    async with AsyncExitStack() as stack:
        for node in nodes:
            await stack.enter_async_context(node.network.run())
            node.own[:] = node.network.addresses()
        yield


async def connect_all(hub: Node, others: Sequence[Node]) -> None:
    for other in others:
        await other.network.connect(hub.address)
        await eventually(lambda other=other: other.peer_id in hub.network.peers())


@pytest.mark.slow
async def test_peer_exchange_shares_only_peers_in_the_same_cell_that_agree_to_be_shared() -> None:
    hub, ann, bea, shy, far = (
        make_node("hub"),
        make_node("ann"),
        make_node("bea"),
        make_node("shy"),
        make_node("far", cell=FAR),
    )
    async with running(hub, ann, bea, shy, far):
        shy.own.clear()
        await connect_all(hub, [ann, bea, shy, far])
        for node in (bea, shy, far):
            await node.exchange.ask(hub.peer_id)
        assert await ann.exchange.ask(hub.peer_id) == 1
        assert [one.peer for one in ann.known.candidates((), 0.0)] == [bea.peer_id]
        await ann.seeking.look()
        await eventually(lambda: ann.peer_id in bea.network.peers())
        found = ann.known.get(bea.peer_id)
        assert found is not None
        assert found.reached_ms > 0


async def test_a_disconnected_peer_is_no_longer_shared() -> None:
    hub, ann, bea = make_node("hub"), make_node("ann"), make_node("bea")
    async with running(hub, ann):
        async with running(bea):
            await connect_all(hub, [ann, bea])
            await bea.exchange.ask(hub.peer_id)
        await eventually(lambda: bea.peer_id not in hub.network.peers())
        assert await ann.exchange.ask(hub.peer_id) == 0


@pytest.mark.slow
async def test_a_claimed_address_that_differs_from_the_observed_one_is_not_shared() -> None:
    hub, ann, ben, liar = make_node("hub"), make_node("ann"), make_node("ben"), make_node("liar")
    async with running(hub, ann, ben, liar):
        await connect_all(hub, [ann, ben, liar])
        liar.own[:] = [
            f"/ip4/203.0.113.9/tcp/80/p2p/{liar.peer_id}",
            f"/ip4/127.0.0.1/tcp/80/p2p/{ann.peer_id}",
            f"/dns4/victim.example/tcp/80/p2p/{liar.peer_id}",
        ]
        await liar.exchange.ask(hub.peer_id)
        assert await ann.exchange.ask(hub.peer_id) == 0
        # Nor does the liar's claim about Ann replace her own address.
        assert await ben.exchange.ask(hub.peer_id) == 1
        told = ben.known.get(ann.peer_id)
        assert told is None or not any("/tcp/80/" in text for text in told.addresses)


async def test_fake_peers_from_one_source_are_accepted_at_a_limited_rate() -> None:
    node, liar = make_node("node"), make_node("liar")
    ids = [Libp2pNetwork(sha256(b"%d" % n).digest(), []).peer_id for n in range(20)]
    told = 0

    async def lie(stream: Stream) -> None:
        nonlocal told
        batch = [
            f"/ip4/203.0.113.{n % 250}/tcp/{told + n + 1}/p2p/{ids[n % 20]}"
            for n in range(EXCHANGE_TOLD_MAX)
        ]
        told += len(batch)
        packed = encode(list(batch))
        await stream.send_all(encode_uvarint(len(packed)) + packed)

    liar.network.handle(EXCHANGE_PROTOCOL, lie)
    async with running(node, liar):
        await connect_all(liar, [node])
        taken = 0
        for _ in range(10):
            taken += await node.exchange.ask(liar.peer_id)
        assert told == 10 * EXCHANGE_TOLD_MAX
        assert taken <= EXCHANGE_TAKEN_PER_HOUR + 1
        assert node.known.count <= KNOWN_PER_TELLER_MAX


@pytest.mark.parametrize(
    "answer",
    [b"", b"\xc0", encode(["x"] * 99), encode([1]), encode(["x" * 300]), bytes(FRAME_MAX)],
)
async def test_a_malformed_response_is_a_remote_error(answer: bytes) -> None:
    node, liar = make_node("node"), make_node("liar")

    async def lie(stream: Stream) -> None:
        await stream.send_all(encode_uvarint(len(answer)) + answer)

    liar.network.handle(EXCHANGE_PROTOCOL, lie)
    async with running(node, liar):
        await connect_all(liar, [node])
        with pytest.raises(RemoteError):
            await node.exchange.ask(liar.peer_id)
        assert node.known.count == 0


@pytest.mark.slow
async def test_requests_over_the_rate_limit_get_empty_responses() -> None:
    hub, ann, bea = make_node("hub"), make_node("ann"), make_node("bea")
    async with running(hub, ann, bea):
        await connect_all(hub, [ann, bea])
        await bea.exchange.ask(hub.peer_id)
        taken = [await ann.exchange.ask(hub.peer_id) for _ in range(EXCHANGE_ASKS_BURST + 3)]
        assert taken[:EXCHANGE_ASKS_BURST] == [1] * EXCHANGE_ASKS_BURST
        assert sum(taken) == EXCHANGE_ASKS_BURST


def test_a_lan_address_is_shared_only_within_the_same_lan() -> None:
    at_home = "/ip4/192.168.1.4/tcp/4411/p2p/x"
    assert may_share_address(read_ip("192.168.1.9"), at_home)
    assert not may_share_address(read_ip("192.168.2.9"), at_home)
    assert not may_share_address(read_ip("203.0.113.7"), at_home)
    assert not may_share_address(None, at_home)
    assert may_share_address(None, "/ip4/203.0.113.7/tcp/4411/p2p/x")
    assert not may_share_address(read_ip("192.168.1.9"), "/dns4/example.org/tcp/1/p2p/x")


@pytest.mark.slow
async def test_a_node_with_enough_peers_keeps_dialling_until_they_span_three_subnets() -> None:
    me = make_node("me")
    crowd = [make_node(f"crowd {n}", "127.0.1.1") for n in range(limits.NEIGHBOURS_WANTED)]
    elsewhere = [make_node("second", "127.0.2.1"), make_node("third", "127.0.3.1")]
    async with running(me, *crowd, *elsewhere):
        for node in crowd:
            me.known.tell(node.peer_id, [node.address], "")
        while me.known.candidates(me.network.peers(), 0.0):
            await me.seeking.look()
        assert len(me.network.peers()) == limits.NEIGHBOURS_WANTED
        for node in elsewhere:
            me.known.tell(node.peer_id, [node.address], "")
        assert wants_more(me.network.peers())
        for _ in range(4):
            await me.seeking.look()
        assert {node.peer_id for node in elsewhere} <= me.network.peers().keys()
        assert not wants_more(me.network.peers())


@pytest.mark.slow
async def test_anchors_are_dialled_first_after_a_restart(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("passby.node.network.peer_selection.ANCHOR_AFTER_S", 0)
    path = tmp_path / "known.json"
    others = [
        make_node("one", "127.0.1.1"),
        make_node("two", "127.0.2.1"),
        make_node("three", "127.0.2.2"),
    ]
    me = make_node("me", path=path)
    async with running(*others):
        async with running(me):
            for other in others:
                await me.network.connect(other.address, keep=False)
            await me.seeking.look()
        me.known.save()
        assert [one.peer for one in me.known.anchors] == [others[0].peer_id, others[1].peer_id]
        again = make_node("me", path=path)
        assert again.network.gate.anchors == {others[0].peer_id, others[1].peer_id}
        async with running(again), trio.open_nursery() as nursery:
            nursery.start_soon(again.seeking.run)
            await eventually(lambda: len(again.network.peers()) >= 2)
            assert {others[0].peer_id, others[1].peer_id} <= again.network.peers().keys()
            nursery.cancel_scope.cancel()


@pytest.mark.slow
async def test_inbound_peers_cannot_take_the_slots_of_outbound_ones(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("passby.node.net_libp2p.host.INBOUND_MAX", 4)
    victim, friend = make_node("victim"), make_node("friend", "127.0.1.1")
    flood = [make_node(f"flood {n}", listens=False) for n in range(12)]
    async with running(victim, friend, *flood):
        await connect_all(victim, [flood[0]])
        hang_up = victim.network._links.hang_up

        async def slow_hang_up(peer: str, cause: str) -> None:
            await trio.sleep(0.5)
            await hang_up(peer, cause)

        # This lets more peers connect before the first disconnect has finished.
        monkeypatch.setattr(victim.network._links, "hang_up", slow_hang_up)
        for one in flood[1:]:
            await one.network.connect(victim.address, keep=False)
        await victim.network.connect(friend.address)

        def inbound_peers() -> list[str]:
            return [peer for peer, one in victim.network.peers().items() if not one.outbound]

        await eventually(lambda: len(inbound_peers()) == 4)
        assert flood[0].peer_id in inbound_peers()
        assert friend.peer_id in victim.network.peers()


# --- reachability tests ------------------------------------------------------------------


async def test_a_peer_dials_back_and_reports_our_observed_address() -> None:
    me, other = make_node("me"), make_node("other")
    async with running(me, other):
        await connect_all(other, [me])
        found = await me.reach.ask()
        assert found.reached is True
        assert str(found.address) == "127.0.0.1"
        assert found.port == int(me.address.split("/")[4])


async def test_a_failed_dial_back_reports_the_node_as_unreachable(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    me, other = make_node("me"), make_node("other")
    async with running(me, other):
        await connect_all(other, [me])
        # A closed port stands in for a router that blocks inbound connections.
        monkeypatch.setattr(reach_module, "_port", lambda _addresses: 1)
        assert (await me.reach.ask()).reached is False


async def test_peers_on_the_same_lan_cannot_determine_public_reachability() -> None:
    me, other = make_node("me"), make_node("other")
    house = Reachability(me.network)
    async with running(me, other):
        await connect_all(other, [me])
        found = await house.ask()
        assert (found.reached, found.from_home) == (None, True)


async def test_a_dial_back_goes_only_to_the_requester_and_is_rate_limited() -> None:
    asker, dialler, victim = (
        make_node("asker"),
        make_node("dialler"),
        make_node("victim", "127.0.9.1"),
    )
    async with running(asker, dialler, victim):
        await connect_all(dialler, [asker])
        # Another node's open port at the requester's address does not count, because its id
        # differs.
        neighbour = make_node("neighbour")
        async with running(neighbour):
            stranger_port = int(neighbour.address.split("/")[4])
            packed = stranger_port.to_bytes(2, "big")
            stream = await asker.network.open_stream(dialler.peer_id, REACH_PROTOCOL)
            await stream.send_all(encode_uvarint(len(packed)) + packed)
            answer = await stream.receive_some()
        assert answer[1] == ReachStatus.NOT_REACHED
        assert answer[2:] == b"127.0.0.1"
        statuses = []
        for _ in range(limits.REACH_BURST + 1):
            stream = await asker.network.open_stream(dialler.peer_id, REACH_PROTOCOL)
            await stream.send_all(encode_uvarint(2) + b"\x00\x01")
            statuses.append((await stream.receive_some())[1])
        assert statuses[-1] == ReachStatus.NOT_NOW
        assert not victim.network.peers()


async def test_a_probe_verifies_the_peer_id_and_leaves_no_connection() -> None:
    me, other, stranger = make_node("me"), make_node("other"), make_node("stranger")
    async with running(me, other):
        await me.network.probe(other.address)
        assert not me.network.peers()
        where = other.address.partition("/p2p/")[0]
        with pytest.raises(LocalError):
            await me.network.probe(f"{where}/p2p/{stranger.peer_id}")
        await connect_all(other, [me])
        assert ip_in(next(iter(other.network.peers().values())).addresses[0]) is not None


async def test_a_confirmed_external_address_overrides_the_one_the_router_reports() -> None:
    me = make_node("me")
    said = [(IPv4Address("80.1.0.2"), 8080), (IPv6Address("2a0e::2"), 4411)]
    first, by_v6 = (
        f"/ip4/80.1.0.2/tcp/8080/p2p/{me.peer_id}",
        f"/ip6/2a0e::2/tcp/4411/p2p/{me.peer_id}",
    )
    assert me.reach.outside(said) == [first, by_v6]
    me.reach.found = ReachResult(IPv4Address("80.9.9.9"), 8080, reached=True)
    assert me.reach.outside(said) == [first.replace("80.1.0.2", "80.9.9.9"), by_v6]
    me.reach.found = ReachResult(IPv4Address("80.9.9.9"), 8080, reached=False)
    assert me.reach.outside(said) == [first, by_v6]


@pytest.mark.slow
async def test_scaling_the_capacity_admits_more_peers_and_hosted_guests_do_not_count_against_it(
    monkeypatch,
):
    monkeypatch.setattr("passby.node.net_libp2p.host.INBOUND_MAX", 2)
    monkeypatch.setattr("passby.node.net_libp2p.limits.CONNECTIONS_MAX", 4)
    host = make_node("host")
    clients = [make_node(f"client {number}", listens=False) for number in range(10)]
    guests = frozenset(client.network.peer_id for client in clients[5:])
    async with running(host, *clients):
        host.network.gate.capacity.update(scale=2, guests=guests)
        partner = clients[4].network.peer_id  # the newest, which would be evicted
        host.network.gate.capacity.partners = frozenset({partner})
        for client in clients:
            await client.network.connect(host.address, keep=False)
        await eventually(lambda: guests <= host.network.peers().keys())
        await eventually(lambda: len(host.network.peers().keys() - guests) == 4)
        assert partner in host.network.peers()
