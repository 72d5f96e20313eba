"""A model of the IPFS DHT on virtual time, for scenarios that real servers make impractical.

These are days of waiting, hundreds of servers and endless floods. The servers exchange real
messages, and retain records and addresses as long as kubo does. tests/routers/ uses kubo itself.
"""

from __future__ import annotations

import random
from collections import defaultdict
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from hashlib import sha256
from pathlib import Path
from types import SimpleNamespace

import trio
from base58 import b58decode, b58encode
from multiaddr import Multiaddr

from passby.geo.cells import cell_at, revealed_topic, topics_around
from passby.node._wakeups import network_changes
from passby.node.callbacks import Callbacks
from passby.node.features.discovery.public.servers import ServerTable
from passby.node.features.discovery.public.service import PublicDiscovery
from passby.node.net_libp2p.kad_messages import Message
from passby.node.network.connection_gate import Gate
from passby.node.network.interface import DialError, NotPassbyError, PeerConnection
from passby.protocol.codec import encode_uvarint, read_uvarint
from passby.protocol.kademlia import position
from passby.protocol.rendezvous import lookup_key

HOUR_S = 3600
HOME = cell_at(52.375, 4.884)
NETWORK_ID = bytes(32)
TIMEOUT_S = 10


def now_ms() -> int:
    return 1_800_000_000_000 + int(trio.current_time() * 1000)


def peer_id(name: str) -> str:
    return b58encode(b"\x00\x24\x08\x01\x12\x20" + sha256(name.encode()).digest()).decode()


def key_of(cell: int) -> bytes:
    return lookup_key(NETWORK_ID, cell, now_ms())


class SimulatedServer:
    """A DHT server with a routing table of twenty servers per bucket."""

    def __init__(self, dht: SimulatedDht, number: int) -> None:
        self.dht = dht
        self.peer = peer_id(f"server {number}")
        self.position = position(b58decode(self.peer))
        transport = f"/ip4/{80 + number // 250}.{number % 250}.0.2/tcp/4001"
        self.address = f"{transport}/p2p/{self.peer}"
        self.entry = Message.Peer(id=b58decode(self.peer), addrs=[Multiaddr(transport).to_bytes()])
        self.is_up = True
        self.dial_s, self.request_s = 0.2, 0.05
        self.providers: dict[bytes, dict[bytes, float]] = defaultdict(dict)
        self.addresses: dict[bytes, dict[bytes, float]] = defaultdict(dict)

    def store(self, key: bytes, peer: bytes, addresses: Sequence[bytes]) -> None:
        self.providers[key][peer] = trio.current_time() + 48 * HOUR_S
        self.addresses[peer].update(dict.fromkeys(addresses, trio.current_time() + 24 * HOUR_S))

    def routing_table(self) -> list[SimulatedServer]:
        buckets = defaultdict(list)
        for other in self.dht.servers:
            if other is not self:
                buckets[(other.position ^ self.position).bit_length()].append(other)
        return [other for bucket in buckets.values() for other in bucket[:20]]

    def respond(self, request: Message) -> bytes:
        if request.type == Message.ADD_PROVIDER:
            self.store(request.key, request.providerPeers[0].id, request.providerPeers[0].addrs)
            return b""
        closer = [other.entry for other in closest(self.routing_table(), request.key)]
        response = Message(type=request.type, closerPeers=closer)
        if request.type == Message.GET_PROVIDERS:
            response.providerPeers.extend(map(self._entry, _unexpired(self.providers[request.key])))
        elif _unexpired(self.addresses[request.key]):
            response.closerPeers.insert(0, self._entry(request.key))
        payload = response.SerializeToString()
        return encode_uvarint(len(payload)) + payload

    def _entry(self, peer: bytes) -> Message.Peer:
        return Message.Peer(id=peer, addrs=_unexpired(self.addresses[peer]))


def closest(servers: Sequence[SimulatedServer], key: bytes) -> list[SimulatedServer]:
    target = position(key)
    return sorted(servers, key=lambda server: server.position ^ target)[:20]


def _unexpired(expiries: dict[bytes, float]) -> list[bytes]:
    return [item for item, until_s in expiries.items() if until_s > trio.current_time()]


class SimulatedDht:
    """The DHT servers, and the passby nodes to dial. The first server is the bootstrap node."""

    def __init__(self, size: int) -> None:
        self.servers = [SimulatedServer(self, number) for number in range(size)]
        self.by_address = {server.address: server for server in self.servers}
        self.by_peer = {server.peer: server for server in self.servers}
        self.homes: dict[str, SimulatedHome] = {}

    def plant(self, key: bytes, records: dict[str, str]) -> None:
        """Store provider records (peer id -> address) on the servers closest to a key."""
        servers = closest(self.servers, key)
        for peer, address in records.items():
            binary_id, packed = b58decode(peer), Multiaddr(address).to_bytes()
            for server in servers:
                server.store(key, binary_id, [packed])


class _Stream:
    def __init__(self, home: SimulatedHome, server: SimulatedServer) -> None:
        self._home, self._server, self._unread = home, server, b""

    async def send_all(self, data: bytes) -> None:
        request = Message.FromString(data[read_uvarint(data, 0, len(data))[1] :])
        self._home.requests.append(request)
        await trio.sleep(self._server.request_s if self._server.is_up else float("inf"))
        self._unread = self._server.respond(request)

    async def receive_some(self) -> bytes:
        chunk, self._unread = self._unread[:65536], self._unread[65536:]
        return chunk

    async def close(self) -> None:
        pass

    reset = close


class SimulatedHome:
    """A fake passby node that runs the real public discovery code against the simulated DHT."""

    def __init__(
        self,
        dht: SimulatedDht,
        name: str,
        ip: str,
        *,
        cell: int = HOME,
        wide: bool = False,
        path: Path | None = None,
    ) -> None:
        self.dht, self.peer_id, self.gate = dht, peer_id(name), Gate()
        self.hides_addresses_from = lambda _peer: False
        self.links: dict[str, float] = {}
        self.neighbours: dict[str, float] = {}
        self.requests: list[Message] = []
        self.dials: list[tuple[float, str]] = []
        self.server_dials: list[str] = []
        self._routes: frozenset[int] = frozenset()
        self._on_routes, self._on_link_changed = Callbacks(), Callbacks()
        self.missed: list[str] = []
        self.held_relays: set[str] = set()
        self._changed, self._state = trio.Event(), "direct"
        self.move(ip)
        self.topic = revealed_topic(cell, wide=wide)
        node = SimpleNamespace(
            network=self,
            network_id=NETWORK_ID,
            clock=now_ms,
            location_privacy=SimpleNamespace(
                topic=self.topic, topics=topics_around(cell, wide=wide)
            ),
            followed_chains=SimpleNamespace(
                planned_cells=lambda: self.routes, _on_routes=self._on_routes
            ),
            chains=SimpleNamespace(on_heads=Callbacks()),
            web_of_trust=SimpleNamespace(on_changed=Callbacks()),
            trading=SimpleNamespace(trade_service=SimpleNamespace(on_trade=Callbacks())),
            replication=SimpleNamespace(
                cells_of=lambda peer: frozenset(topics_around(dht.homes[peer].topic)),
                on_introduced=Callbacks(),
                _on_peer_scope=Callbacks(),
            ),
            messenger=SimpleNamespace(has_guests=False),
            reconnector=SimpleNamespace(
                missing=list,
                missed=lambda: [
                    SimpleNamespace(peer=peer)
                    for peer in self.missed
                    if peer not in self.neighbours
                ],
            ),
        )
        table = ServerTable(path, [dht.servers[0].address])
        self.discovery = PublicDiscovery(node, self, table, self, random.Random(name))
        dht.homes[self.peer_id] = self

    @property
    def state(self) -> str:
        return self._state

    @state.setter
    def state(self, state: str) -> None:
        self._state = state
        self._changed.set()
        self._changed = trio.Event()

    @property
    def routes(self) -> frozenset[int]:
        return self._routes

    @routes.setter
    def routes(self, cells: frozenset[int]) -> None:
        self._routes = cells
        for callback in self._on_routes:
            callback()

    @asynccontextmanager
    async def running(self) -> AsyncIterator[SimulatedHome]:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self.discovery.run)
            yield self
            nursery.cancel_scope.cancel()

    def keys(self, request_type: int) -> list[bytes]:
        """Return the distinct keys of the requests of one type, in order."""
        return list(dict.fromkeys(sent.key for sent in self.requests if sent.type == request_type))

    def move(self, ip: str) -> None:
        """Change the IP address, which ends the connections to neighbours."""
        self.address = f"/ip4/{ip}/tcp/4411/p2p/{self.peer_id}"
        for peer in list(self.neighbours):
            del self.neighbours[peer], self.dht.homes[peer].neighbours[self.peer_id]
            network_changes(self.dht.homes[peer]).peers_changed()
        network_changes(self).addresses_changed()
        self._changed.set()
        self._changed = trio.Event()

    def addresses(self) -> list[str]:
        return [self.address]

    def relays(self) -> set[str]:
        return self.held_relays

    async def changed(self) -> None:
        await self._changed.wait()

    async def run(self) -> None:
        await trio.sleep_forever()

    async def resolve(self, address: str) -> list[str]:
        return [address]

    async def connect_server(self, address: str) -> str:
        self.server_dials.append(address)
        server = self.dht.by_address.get(address)
        if server is None or not server.is_up:
            await trio.sleep(TIMEOUT_S)
            raise DialError("The connection timed out.")
        await trio.sleep(server.dial_s)
        self.links[server.peer] = trio.current_time()
        return server.peer

    async def connect(self, address: str, *, keep: bool) -> str:
        assert not keep
        self.dials.append((trio.current_time(), address))
        if address in self.dht.by_address:
            raise NotPassbyError("Not a passby node.")
        other = self.dht.homes.get(address.rpartition("/")[2])
        if other is None or other.address != address:
            await trio.sleep(TIMEOUT_S)
            raise DialError("The connection timed out.")
        await trio.sleep(0.2)
        self.neighbours[other.peer_id] = other.neighbours[self.peer_id] = trio.current_time()
        for home in (self, other):
            network_changes(home).peers_changed()
        return other.peer_id

    async def disconnect(self, peer: str, *, forget: bool) -> None:
        assert not forget
        self.links.pop(peer, None)

    async def open_stream(self, peer: str, _protocol: str) -> _Stream:
        assert self.hides_addresses_from(peer)
        return _Stream(self, self.dht.by_peer[peer])

    def link_since(self, peer: str) -> float | None:
        return self.links.get(peer)

    def connected_since(self) -> dict[str, float]:
        return self.neighbours

    def peers(self) -> dict[str, PeerConnection]:
        return {
            peer: PeerConnection((self.dht.homes[peer].address,), True, since_s, None, 0.0)
            for peer, since_s in self.neighbours.items()
        }
