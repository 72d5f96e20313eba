"""An in-memory implementation of the `Network` interface, with seeded fault injection.

Simulations use it to run many nodes in one process on trio's `MockClock`. All randomness comes from
the world's seeded generator and all time from trio, so with `node_cluster.deterministic` a seed
always gives the same run.

Each gossip message is lost, duplicated and delayed independently, so messages can be reordered.
Streams are delayed but stay in order, like TCP. A stream never loses bytes silently. Instead it
breaks (GONE at both ends) at random, in a partition or in a crash.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import Final

import trio

from passby.node import _wakeups
from passby.node.lab.simulate.memory_stream import (
    FaultInjector,
    MemoryStream,
    MessageId,
    NetworkFaults,
    NetworkTrace,
    SeenMessages,
)
from passby.node.network import limits
from passby.node.network.connection_gate import Gate
from passby.node.network.interface import (
    GossipVerdict,
    Judge,
    NetEvent,
    PeerConnected,
    PeerConnection,
    PeerDisconnected,
    PeerId,
    RelayUse,
    StreamHandler,
    judge_safely,
    serve_stream,
)
from passby.node.network.reconnect import Redialler
from passby.node.parsing._time_zones import account as _account_zone
from passby.protocol.discovery_messages import peer_in
from passby.protocol.errors import Code, LocalError, RemoteError, UsageError
from passby.protocol.limits import GOSSIP_BUNDLE_MAX

_PORT: Final = 4411


class MemoryWorld:
    """A simulated network: the running nodes, the partitions between them and the fault model."""

    def __init__(
        self, seed: int, weather: NetworkFaults | None = None, trace: NetworkTrace | None = None
    ) -> None:
        self.air = FaultInjector(seed, weather or NetworkFaults(), trace)
        self._nodes: dict[PeerId, MemoryNetwork] = {}
        self._group: dict[PeerId, int] = {}

    def node(
        self, peer_id: PeerId, gate: Gate | None = None, ip: str | None = None
    ) -> MemoryNetwork:
        """Create a network node. It may reuse the peer ID of a node that has stopped or crashed.

        With `ip`, the node is reachable at that IPv4 address until it moves. Otherwise its address
        is derived from its peer ID.
        """
        return MemoryNetwork(self, peer_id, gate, ip)

    def partition(self, groups: Iterable[Iterable[PeerId]]) -> None:
        """Split the network into `groups`, cutting all connections between different groups.

        Peers that are in none of the groups form one more group.
        """
        self._group = {
            peer: group_number for group_number, group in enumerate(groups, 1) for peer in group
        }
        for node in list(self._nodes.values()):
            for peer in list(node.links):
                if not self.reaches(node.peer_id, peer):
                    node.links[peer].cut()

    def heal(self) -> None:
        """Remove all partitions. Nodes reconnect to their persistent peers by redialling."""
        self._group = {}

    def crash(self, peer: PeerId) -> None:
        """Disconnect a node abruptly. The caller must cancel the node's tasks."""
        node = self._nodes.pop(peer, None)
        if node is not None:
            node.fall_silent()

    def reaches(self, one: PeerId, other: PeerId) -> bool:
        """Return whether two peers are on the same side of every partition."""
        return self._group.get(one, 0) == self._group.get(other, 0)

    def find(self, peer: PeerId) -> MemoryNetwork | None:
        return self._nodes.get(peer)

    def enter(self, node: MemoryNetwork) -> None:
        if node.peer_id in self._nodes:
            raise LocalError(f"{node.peer_id} is up already.", "stop the other node first")
        self._nodes[node.peer_id] = node

    def leave(self, node: MemoryNetwork) -> None:
        """Remove a node from the running nodes, if it is still registered."""
        if self._nodes.get(node.peer_id) is node:
            del self._nodes[node.peer_id]


class _MemoryConnection:
    """A connection between two simulated nodes, with its open streams."""

    def __init__(self, dialler: MemoryNetwork, dialled: MemoryNetwork) -> None:
        self.dialler = dialler
        self.dialled = dialled
        self.since_s = trio.current_time()
        # A dict used as an ordered set, because set order would differ between runs.
        self.streams: dict[MemoryStream, None] = {}
        self.is_up = True

    def other(self, node: MemoryNetwork) -> MemoryNetwork:
        return self.dialled if node is self.dialler else self.dialler

    def cut(self) -> None:
        if not self.is_up:
            return
        self.is_up = False
        for stream in list(self.streams):
            stream.snap()
        for node in (self.dialler, self.dialled):
            node.link_down(self, self.other(node).peer_id)


class MemoryNetwork:
    """One node's endpoint in a `MemoryWorld`. Implements `network.interface.Network`."""

    def __init__(
        self, world: MemoryWorld, peer_id: PeerId, gate: Gate | None = None, ip: str | None = None
    ) -> None:
        self.gate = gate or Gate()
        self.gate.on_shut(self._disconnect_refused)
        self.world = world
        self._air = world.air
        self.peer_id = peer_id
        self._base_address = f"/memory/{peer_id}" if ip is None else f"/ip4/{ip}/tcp/{_PORT}"
        self.links: dict[PeerId, _MemoryConnection] = {}
        self.topics: set[str] = set()
        self._handlers: dict[str, StreamHandler] = {}
        self._time_zone = _account_zone.current()
        self._judge: Judge | None = None
        self._standing = self.gate.standing
        self._seen = SeenMessages()
        self._published = 0
        self._serving: Counter[PeerId] = Counter()
        self._events_in, self.events = trio.open_memory_channel[NetEvent](limits.NET_EVENTS_MAX)
        self._redialler = Redialler(self._dial, self.links.__contains__, world.air.dice)
        self.gate.on_opened(self._redialler.hurry)
        self._nursery: trio.Nursery | None = None
        self._has_run = False

    # --- Lifecycle -------------------------------------------------------------------------------

    @asynccontextmanager
    async def run(self) -> AsyncIterator[None]:
        """Join the simulated network for the duration of the block. May be called only once."""
        if self._has_run:
            raise RuntimeError("a network runs once")
        self._has_run = True
        self.world.enter(self)
        failure: Exception | None = None
        try:
            async with trio.open_nursery() as nursery:
                self._nursery = nursery
                self._redialler.start(nursery)
                try:
                    yield
                except Exception as error:  # noqa: BLE001 - re-raised outside the group
                    failure = error
                finally:
                    self.world.leave(self)
                    # Stop before the nursery closes, or a cut connection would start a redial in
                    # it.
                    self.fall_silent()
                    nursery.cancel_scope.cancel()
        finally:
            self._events_in.close()
        if failure is not None:
            raise failure

    def fall_silent(self) -> None:
        """Cut all connections and stop redialling and serving streams."""
        self._nursery = None
        self._redialler.stop()
        for link in list(self.links.values()):
            link.cut()

    def addresses(self) -> list[str]:
        """Return a list with this node's simulated multiaddr, empty if it is not running."""
        return [f"{self._base_address}/p2p/{self.peer_id}"] if self._nursery else []

    def move(self, ip: str) -> None:
        """Change the node's IPv4 address, as ISPs do overnight, cutting all connections."""
        self._base_address = f"/ip4/{ip}/tcp/{_PORT}"
        _wakeups.network_changes(self).addresses_changed()
        for link in list(self.links.values()):
            link.cut()

    # --- Relaying (not needed, because every simulated node is directly reachable) ---------------

    def relay_for(self, serves: Callable[[PeerId], bool]) -> None:
        """Do nothing, because the simulated network needs no relays."""

    def relay_use(self) -> RelayUse:
        """Return empty relay statistics, because the simulated network needs no relays."""
        return RelayUse((), 0, 0)

    async def turn_away(self) -> None:
        """Do nothing, because the simulated network has no relayed peers to disconnect."""

    # --- Peers -----------------------------------------------------------------------------------

    async def connect(self, address: str, *, keep: bool = True) -> PeerId:
        """Connect to the peer at `address` unless already connected, and return its peer ID.

        With `keep`, the peer is redialled whenever the connection is lost.

        Raises:
            UsageError: the address is malformed or is this node's own.
            LocalError: the peer is unreachable, or either side's connection gate refuses.
        """
        await self._check_running()
        peer = _parse_peer_id(address)
        if peer == self.peer_id:
            raise UsageError(
                "That is this node's own address.", "use a neighbour's address instead"
            )
        self._check_gate(peer)
        if peer not in self.links:
            await self._dial(address)
        if keep:
            self._redialler.keep(peer, address)
        return peer

    async def probe(self, address: str) -> None:
        """Raise `LocalError` if the peer at `address` is unreachable. Does not connect to it."""
        peer = _parse_peer_id(address)
        await trio.sleep(2 * self._air.delay_s())
        if self._find_at(address, peer) is None:
            raise LocalError(f"Nobody answers at {address}.", "check that it is up")

    async def _dial(self, address: str) -> None:
        peer = _parse_peer_id(address)
        self._check_gate(peer)
        await trio.sleep(2 * self._air.delay_s())
        target = self._find_at(address, peer)
        if target is None or target.refuses(self):
            raise LocalError(
                f"Nobody who speaks passby answers at {address}.",
                "check that the neighbour is up and reachable from here",
            )
        # Both sides may have dialled at the same time, and one connection is enough.
        if peer not in self.links:
            link = _MemoryConnection(self, target)
            self._air.note("up", self.peer_id, peer)
            self.link_up(link, peer, address)
            target.link_up(link, self.peer_id, None)

    def _find_at(self, address: str, peer: PeerId) -> MemoryNetwork | None:
        """Return the peer's node if it is running at `address` and reachable, else None."""
        target = self.world.find(peer)
        if target is None or not self.world.reaches(self.peer_id, peer):
            return None
        return target if address in target.addresses() else None

    def refuses(self, other: MemoryNetwork) -> bool:
        return self.gate.refuses(other.peer_id, None) is not None

    def _check_gate(self, peer: PeerId) -> None:
        refusal = self.gate.refuses(peer, None)
        if refusal is not None:
            raise refusal.error(peer)

    def _disconnect_refused(self) -> None:
        if self._nursery is None:
            return
        for peer in list(self.links):
            if self.gate.refuses(peer, None) is not None:
                self._nursery.start_soon(self._disconnect_banned, peer)

    async def _disconnect_banned(self, peer: PeerId) -> None:
        """Disconnect a peer that the connection gate refuses. Redials fail until it is admitted."""
        await self.disconnect(peer, forget=False)

    def link_up(self, link: _MemoryConnection, peer: PeerId, address: str | None) -> None:
        """Register a new connection to `peer` and emit `PeerConnected`."""
        self.links[peer] = link
        self._emit(PeerConnected(peer, address, outbound=link.dialler is self))

    def link_down(self, link: _MemoryConnection, peer: PeerId) -> None:
        """Remove a lost connection, emit `PeerDisconnected` and redial a persistent peer."""
        if self.links.get(peer) is link:
            del self.links[peer]
            self._air.note("down", self.peer_id, peer)
            self._emit(PeerDisconnected(peer))
            self._redialler.lost(peer)

    def _emit(self, event: NetEvent) -> None:
        _wakeups.network_changes(self).peers_changed()
        with suppress(trio.WouldBlock, trio.ClosedResourceError, trio.BrokenResourceError):
            self._events_in.send_nowait(event)

    async def disconnect(self, peer: PeerId, *, forget: bool = True) -> None:
        """Cut the connection to `peer`, if any. With `forget`, also stop redialling the peer."""
        if forget:
            self._redialler.forget(peer)
        link = self.links.get(peer)
        if link is not None:
            link.cut()
        await trio.lowlevel.checkpoint()

    def peers(self) -> dict[PeerId, PeerConnection]:
        """Return the addresses, direction, round-trip time and score of each connected peer."""
        now_s = trio.current_time()
        return {
            peer: PeerConnection(
                addresses=tuple(link.other(self).addresses()),
                outbound=link.dialler is self,
                since_s=link.since_s,
                rtt_ms=sum(self._air.weather.delay_s) * 1000,
                score=self._standing.score(peer, now_s),
            )
            for peer, link in self.links.items()
        }

    def connected_since(self) -> dict[PeerId, float]:
        """Return the trio time at which each current peer connected."""
        return {peer: link.since_s for peer, link in self.links.items()}

    def penalise(self, peer: PeerId, amount: float) -> None:
        """Lower a peer's score by `amount`, and disconnect the peer if that gets it banned."""
        if self.gate.penalise(peer, amount, None) and self._nursery is not None:
            self._nursery.start_soon(self._disconnect_banned, peer)

    def note_progress(self, peer: PeerId) -> None:
        """Reset a peer's redial backoff. See `Network.note_progress`."""
        self._redialler.note_progress(peer)

    # --- Streams ---------------------------------------------------------------------------------

    async def open_stream(self, peer: PeerId, protocol: str) -> MemoryStream:
        """Open a stream to a connected peer, after one simulated round trip.

        Raises:
            RemoteError: VERSION if the peer does not support `protocol`, and GONE if either side is
                disconnected or the peer has too many open streams.
        """
        if self._has_run and self._nursery is None:
            raise RemoteError(Code.GONE, "this node is shutting down", penalty=0)
        await self._check_running()
        link = self.links.get(peer)
        if link is not None:
            await trio.sleep(2 * self._air.delay_s())
        if link is None or not link.is_up:
            raise RemoteError(Code.GONE, f"{peer} is not connected", penalty=0)
        remote = link.other(self)
        if not remote.speaks(protocol):
            raise RemoteError(Code.VERSION, f"{peer} does not speak {protocol}", penalty=0)
        local_end = MemoryStream(self._air, self.peer_id, peer, protocol, link.streams)
        remote_end = MemoryStream(self._air, peer, self.peer_id, protocol, link.streams)
        local_end.partner, remote_end.partner = remote_end, local_end
        if not remote.serve(remote_end):
            local_end.snap()
            remote_end.snap()
            raise RemoteError(Code.GONE, f"{peer} has no room for a stream", penalty=0)
        return local_end

    def speaks(self, protocol: str) -> bool:
        return protocol in self._handlers

    def serve(self, stream: MemoryStream) -> bool:
        """Start the handler for an inbound stream, and return whether the stream was accepted.

        A stream is refused if this node is stopped or the peer has `STREAMS_PER_PEER_MAX` streams
        open.
        """
        if self._nursery is None or self._serving[stream.peer] >= limits.STREAMS_PER_PEER_MAX:
            return False
        self._serving[stream.peer] += 1
        self._nursery.start_soon(self._serve, stream)
        return True

    async def _serve(self, stream: MemoryStream) -> None:
        try:
            # This task has inherited the context of the node that opened the stream.
            with _account_zone.selected(self._time_zone):
                await serve_stream(stream, self._handlers[stream.protocol], self.penalise)
        finally:
            self._serving[stream.peer] -= 1

    def handle(self, protocol: str, handler: StreamHandler) -> None:
        """Register the handler for inbound streams of `protocol`."""
        self._handlers[protocol] = handler
        self._time_zone = _account_zone.current()

    # --- Gossip ----------------------------------------------------------------------------------

    async def subscribe(self, topic: str) -> None:
        """Start receiving gossip messages on `topic`. Idempotent."""
        await self._check_running()
        self.topics.add(topic)
        await trio.lowlevel.checkpoint()

    async def unsubscribe(self, topic: str) -> None:
        """Stop receiving gossip messages on `topic`. Idempotent."""
        await self._check_running()
        self.topics.discard(topic)
        await trio.lowlevel.checkpoint()

    async def publish(self, topic: str, data: bytes) -> None:
        """Send a gossip message to all connected peers that subscribe to `topic`.

        Raises:
            ValueError: `data` is larger than `GOSSIP_BUNDLE_MAX`.
        """
        if not self._has_run:
            await self._check_running()
        # A crashed node's tasks can still publish until they are cancelled. That is harmless,
        # because the node has no connections left.
        if len(data) > GOSSIP_BUNDLE_MAX:
            raise ValueError("a gossip message is at most GOSSIP_BUNDLE_MAX")
        self._published += 1
        # Include the time, so that a restarted node does not reuse message IDs that peers have
        # seen.
        message = (self.peer_id, self._published + int(trio.current_time() * 1_000_000))
        self._seen.is_new(message, trio.current_time())
        self._forward(message, topic, data, came_from=self.peer_id)
        await trio.lowlevel.checkpoint()

    def _forward(self, message: MessageId, topic: str, data: bytes, came_from: PeerId) -> None:
        air = self._air
        for peer, link in self.links.items():
            if peer in (came_from, message[0]) or topic not in link.other(self).topics:
                continue
            copies = 1 + air.happens(air.weather.duplication)
            if air.happens(air.weather.loss):
                copies -= 1
            for _ in range(copies):
                air.note("sent", self.peer_id, peer, len(data))
                at_s = trio.current_time() + air.delay_s()
                deliver = partial(link.other(self).hear, link, message, topic, data, self.peer_id)
                air.post.put(at_s, deliver)

    def hear(
        self, link: _MemoryConnection, message: MessageId, topic: str, data: bytes, sender: PeerId
    ) -> None:
        """Receive a gossip message, validate it and forward it if it is accepted.

        Duplicates are dropped, as are messages from muted peers, on a cut connection or on a topic
        that this node does not subscribe to. A rejected message lowers the sender's score, as does
        any message from a muted peer.
        """
        if not link.is_up or topic not in self.topics:
            return
        if self.gate.is_muted(sender):
            self.penalise(sender, limits.SCORE_FLOOD)
            return
        if not self._seen.is_new(message, trio.current_time()):
            return
        self._air.note("gossip", sender, self.peer_id, len(data))
        verdict = judge_safely(self._judge, topic, data, sender)
        if verdict is GossipVerdict.ACCEPT:
            self._forward(message, topic, data, came_from=sender)
        elif verdict is GossipVerdict.REJECT:
            self.penalise(sender, limits.SCORE_REJECT)

    def on_gossip(self, judge: Judge) -> None:
        """Set the callback that validates each new gossip message."""
        self._judge = judge

    async def _check_running(self) -> None:
        if self._nursery is None:
            # A task that was cancelled together with the network may not have noticed yet.
            await trio.lowlevel.checkpoint_if_cancelled()
            raise RuntimeError("the network is not running")


def _parse_peer_id(address: str) -> PeerId:
    transport, separator, peer = address.rpartition("/p2p/")
    if not separator or not peer or (transport != f"/memory/{peer}" and peer_in(address) is None):
        raise UsageError(f"{address!r} is no address of a peer.", "/memory/NAME/p2p/NAME")
    return peer
