"""The passby DHT: nodes on loopback find each other by cell."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from hashlib import sha256
from itertools import pairwise

import pytest
import trio
from tests.node.networks import Libp2pNetworkFactory, eventually

from passby.geo.cells import cell_at, topic_cell
from passby.node.features.discovery.dht import (
    TABLE_ASKED_MAX,
    TABLE_ASKS_BURST,
    TABLE_AT_ONCE,
    TABLE_PLACE_MAX,
    TABLE_PROTOCOL,
    TABLE_PROVIDERS_MAX,
    TABLE_SUBNET_MAX,
    Dht,
    nearest,
)
from passby.node.net_libp2p import Libp2pNetwork
from passby.node.network.interface import Network, Stream
from passby.node.network.known_peers import KnownPeers
from passby.protocol.codec import encode, encode_uvarint
from passby.protocol.discovery_messages import DAY_MS, TableKind, cell_key, peer_key, table_distance
from passby.protocol.errors import RemoteError

NETWORK_ID = bytes(32)
HERE = topic_cell(cell_at(52.375, 4.884))
AWAY = topic_cell(cell_at(-33.87, 151.21))
NOW_MS = 1_800_000_000_000


@dataclass
class Node:
    network: Network
    known: KnownPeers
    dht: Dht

    @property
    def peer_id(self) -> str:
        return self.network.peer_id

    @property
    def address(self) -> str:
        return self.network.addresses()[0]


def make(name: str, cell: int = HERE) -> Node:
    network = Libp2pNetworkFactory().node(name)
    known = KnownPeers()
    dht = Dht(network, known, NETWORK_ID, cell, network.addresses, lambda: NOW_MS)
    return Node(network, known, dht)


@asynccontextmanager
async def chain(*nodes: Node) -> AsyncIterator[None]:
    """Run the nodes, connecting each only to the next."""
    async with AsyncExitStack() as stack:
        for node in nodes:
            await stack.enter_async_context(node.network.run())
        for one, other in pairwise(nodes):
            await one.network.connect(other.address)
            await eventually(lambda one=one, other=other: one.peer_id in other.network.peers())
        yield


async def ask_raw(asker: Node, other: Node, packed: bytes) -> bytes:
    stream = await asker.network.open_stream(other.peer_id, TABLE_PROTOCOL)
    await stream.send_all(encode_uvarint(len(packed)) + packed)
    with trio.fail_after(60):
        return await stream.receive_some()


def test_a_dht_key_depends_on_the_cell_the_network_and_the_day() -> None:
    key = cell_key(NETWORK_ID, HERE, NOW_MS)
    assert key == cell_key(NETWORK_ID, HERE, NOW_MS // DAY_MS * DAY_MS)
    others = {
        cell_key(NETWORK_ID, HERE, NOW_MS + DAY_MS),
        cell_key(NETWORK_ID, AWAY, NOW_MS),
        cell_key(bytes([1]) * 32, HERE, NOW_MS),
    }
    assert key not in others
    assert len(others) == 3
    said = b"passby cell" + NETWORK_ID + HERE.to_bytes(8, "big") + (20833).to_bytes(4, "big")
    assert key == sha256(said).digest()


def test_distance_is_the_xor_metric() -> None:
    key = sha256(b"peer 3").digest()
    peers = [f"peer {n}" for n in range(40)]
    assert table_distance("peer 3", key) == 0
    assert nearest(peers, key, 1) == ["peer 3"]
    assert nearest(peers, key, 40) == sorted(peers, key=lambda peer: table_distance(peer, key))


@pytest.mark.long
@pytest.mark.slow
async def test_five_nodes_in_a_line_find_the_peers_in_their_cell() -> None:
    nodes = [make("0"), make("1", AWAY), make("2", AWAY), make("3", AWAY), make("4")]
    async with chain(*nodes):
        for node in nodes:
            await node.dht.look()
        first, *between, last = nodes
        assert await first.dht.look() == 1
        assert await last.dht.look() == 1
        assert [one.peer for one in first.known.candidates((), 0.0)] == [last.peer_id]
        assert [one.peer for one in last.known.candidates((), 0.0)] == [first.peer_id]
        for node in between:
            assert await node.dht.look() == 2
        # Nodes that were only queried during the lookup do not stay connected.
        await eventually(lambda: len(first.network.peers()) == 1)


@pytest.mark.long
@pytest.mark.slow
async def test_a_provider_record_is_replicated_and_found_after_the_provider_disconnects() -> None:
    nodes = [make(str(n), AWAY) for n in range(4)]
    seeker, provider = make("seeker"), make("provider")
    async with chain(provider, *nodes, seeker):
        for node in (*nodes, seeker, provider):
            await node.dht.look()
        key = cell_key(NETWORK_ID, HERE, NOW_MS)
        assert await provider.dht.provide(key) >= 4
        # The seeker's only peer still has the record after the provider disconnects.
        await provider.network.disconnect(nodes[0].peer_id)
        found = await seeker.dht.find(key)
        assert provider.peer_id in found.providers
        assert found.asked <= TABLE_ASKED_MAX


@pytest.mark.long
@pytest.mark.slow
async def test_a_lost_peer_is_found_by_its_id_despite_a_false_provider_record() -> None:
    nodes = [make(str(n), AWAY) for n in range(3)]
    seeker, lost, liar = make("seeker"), make("lost", AWAY), make("liar", AWAY)
    async with chain(lost, *nodes, liar, seeker):
        for node in (*nodes, lost, liar, seeker):
            await node.dht.look()
        await liar.dht.provide(peer_key(NETWORK_ID, lost.peer_id, NOW_MS))
        assert lost.peer_id not in seeker.network.peers()
        seeker.dht.missed = lambda: [lost.peer_id]
        await seeker.dht.look()
        assert lost.peer_id in seeker.network.peers()


async def test_a_node_without_an_address_is_not_stored_as_a_provider() -> None:
    shy, other = make("shy"), make("other", AWAY)
    shy.dht._own = list
    async with chain(shy, other):
        key = cell_key(NETWORK_ID, HERE, NOW_MS)
        assert await shy.dht.provide(key) == 0
        # Our client sends no request without an address, so test the server with a raw one.
        await ask_raw(shy, other, encode([int(TableKind.PROVIDE), key, []]))
        assert len(other.dht) == 0
        await ask_raw(shy, other, encode([int(TableKind.PROVIDE), key, [shy.address]]))
        assert len(other.dht) == 1


async def test_records_with_another_nodes_address_are_not_stored() -> None:
    liar, node = make("liar"), make("node", AWAY)
    victim = Libp2pNetwork(sha256(b"victim").digest(), [])
    key = cell_key(NETWORK_ID, HERE, NOW_MS)
    async with chain(liar, node):
        port = liar.address.split("/")[4]
        lies = [
            f"/ip4/203.0.113.1/tcp/80/p2p/{liar.peer_id}",
            f"/ip4/127.0.0.1/tcp/{port}/p2p/{victim.peer_id}",
        ]
        await ask_raw(liar, node, encode([int(TableKind.PROVIDE), key, list(lies)]))
        assert len(node.dht) == 0
        await ask_raw(liar, node, encode([int(TableKind.PROVIDE), key, [liar.address]]))
        assert len(node.dht) == 1


async def test_providers_per_subnet_and_the_number_of_keys_are_limited(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("passby.node.features.discovery.dht.TABLE_KEYS_MAX", 8)
    node, liar = make("node"), make("liar")
    async with chain(liar, node):
        key = bytes(32)
        for n in range(2 * TABLE_PROVIDERS_MAX):
            node.dht._store_provider(key, f"made up {n}", (f"/ip4/203.0.113.{n}/tcp/1/p2p/x",))
        assert len(node.dht) == TABLE_SUBNET_MAX
        for n in range(100):
            node.dht._store_provider(bytes([n]) * 32, liar.peer_id, (liar.address,))
        assert len(node.dht._records) <= 8


async def test_one_ipv6_prefix_cannot_take_all_provider_slots_of_a_dht_key() -> None:
    dht = make("node").dht
    for n in range(99):
        dht._store_provider(bytes(32), f"made up {n}", (f"/ip6/2001:db8:{n:x}::1/tcp/1/p2p/x",))
    assert len(dht) == TABLE_PLACE_MAX
    dht._store_provider(bytes(32), "honest", ("/ip6/2001:db9::1/tcp/1/p2p/x",))
    assert len(dht) == TABLE_PLACE_MAX + 1


async def test_a_flood_from_one_subnet_evicts_only_its_own_records(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("passby.node.features.discovery.dht.TABLE_KEYS_MAX", 8)
    monkeypatch.setattr("passby.node.features.discovery.dht.TABLE_CONTACTS_MAX", 8)
    dht = make("node").dht
    honest = [(f"honest {n}", (f"/ip4/198.51.{n}.1/tcp/1/p2p/x",)) for n in range(3)]
    keys = [sha256(name.encode()).digest() for name, _ in honest]
    for key, (name, addresses) in zip(keys, honest, strict=True):
        dht._meet(name, addresses)
        dht._store_provider(key, name, addresses)
    for n in range(100):
        at = (f"/ip4/203.0.113.{n}/tcp/1/p2p/x",)
        dht._meet(f"made up {n}", at)
        # A false record under the honest key must not get that key evicted.
        dht._store_provider(keys[0], f"made up {n}", at)
        dht._store_provider(sha256(bytes([n])).digest(), f"made up {n}", at)
    assert {name for name, _ in honest} < dht._contacts.keys()
    assert set(keys) < dht._records.keys()
    assert len(dht._contacts) == len(dht._records) == 8


@pytest.mark.slow
async def test_requests_are_rate_limited_and_malformed_ones_are_penalised() -> None:
    liar, node = make("liar"), make("node", AWAY)
    async with chain(liar, node):
        question = encode([int(TableKind.FIND), bytes(32), [liar.address]])
        for _ in range(TABLE_ASKS_BURST):
            await ask_raw(liar, node, question)
        key = bytes([7]) * 32
        await ask_raw(liar, node, encode([int(TableKind.PROVIDE), key, [liar.address]]))
        assert len(node.dht) == 0
        for packed in (encode([9, bytes(32), []]), encode([0, b"short", []]), b"\xc1", encode([])):
            with pytest.raises(RemoteError):
                await ask_raw(liar, node, packed)
        assert node.network.peers()[liar.peer_id].score < 0


@pytest.mark.slow
async def test_a_lookup_stays_within_its_query_limit_when_given_many_false_nodes() -> None:
    node, liar = make("node"), make("liar")
    asked = 0
    ids = [Libp2pNetwork(sha256(b"%d" % n).digest(), []).peer_id for n in range(64)]

    async def lie(stream: Stream) -> None:
        nonlocal asked
        asked += 1
        made_up = [f"/ip4/127.0.0.1/tcp/1/p2p/{one}" for one in ids[:32]]
        packed = encode([[], list(made_up)])
        await stream.send_all(encode_uvarint(len(packed)) + packed)

    liar.network.handle(TABLE_PROTOCOL, lie)
    async with chain(node, liar):
        found = await node.dht.find(cell_key(NETWORK_ID, HERE, NOW_MS))
        assert asked == 1
        assert found.answered == [liar.peer_id]
        assert found.asked <= TABLE_ASKED_MAX + TABLE_AT_ONCE
