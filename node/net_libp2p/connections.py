"""Tracks the connected libp2p peers, classifies them, and drops surplus infrastructure.

`links` describes the classes of peers and the limits. Only neighbours are logged above debug level.
"""

from __future__ import annotations

import logging
import math
from collections.abc import Awaitable, Callable, Collection, Sequence
from functools import lru_cache
from typing import Any, Final, Protocol
from weakref import WeakSet

import trio
from libp2p.abc import INotifee
from libp2p.peer.id import ID
from multiaddr import Multiaddr

from passby.node import _wakeups
from passby.node.net_libp2p.hardening import GuardedHost, is_relayed
from passby.node.net_libp2p.links import (
    CLOSE_TEXTS,
    INFRASTRUCTURE_IDLE_S,
    INFRASTRUCTURE_IN_S,
    Link,
    surplus_links,
)
from passby.node.net_libp2p.peer_classifier import AddressPolicy, PeerClassifier
from passby.node.network.interface import PeerId

REVIEW_EVERY_S: Final = 5
"""Minimum seconds between timed checks for expired infrastructure links."""

_log = logging.getLogger("passby.net")
_CACHED_MAX: Final = 2048
"""Peer ids and addresses whose conversion is cached, as each snapshot of the peers needs all."""
_parsed_id: Final = lru_cache(_CACHED_MAX)(ID.from_base58)


@lru_cache(_CACHED_MAX)
def _address_text(encoded: bytes) -> str:
    return str(Multiaddr(encoded))


class LinkObserver(AddressPolicy, Protocol):
    """The owner of a `Connections`. Its methods are private because they are only for this use."""

    def _on_connection(self, peer: PeerId, link: Link, *, is_first: bool, outbound: bool) -> None:
        """Handle a new connection to a peer of any class."""

    def _on_neighbour(self, peer: PeerId, link: Link) -> None:
        """Handle a connected peer that has been found to speak passby. Called once per link."""

    def _on_link_closed(self, peer: PeerId, link: Link) -> None:
        """Handle the end of the last connection to a peer of any class."""

    def _is_dialling(self, peer: PeerId) -> bool:
        """Return whether this node is dialling a peer of its own accord."""

    def _relaying_peers(self) -> set[PeerId]:
        """Return the peers that take part in a relay reservation or a circuit with this node."""


class Connections:
    """The links to all connected peers, kept up to date from libp2p's notifications.

    Args:
        host: the libp2p host.
        observer: is notified of changes.
    """

    def __init__(self, host: GuardedHost, observer: LinkObserver) -> None:
        self.all: dict[PeerId, Link] = {}
        self.neighbours: dict[PeerId, Link] = {}
        """The links in `all` whose peer speaks passby."""
        self.classifier = PeerClassifier(host, self.all, observer, self.promote)
        self._swarm = host.get_network()
        self._observer = observer
        self._registered: WeakSet[Any] = WeakSet()
        self._nursery: trio.Nursery | None = None
        self._in_use: Collection[PeerId] = ()
        """A live view of the servers that this node needs all the time."""
        self._review_due = _wakeups.Wakeup()
        self._swarm.register_notifee(_Notifee(self))

    def start(self, nursery: trio.Nursery) -> None:
        """Start classifying and reviewing links, with tasks in `nursery`."""
        self._nursery = nursery
        nursery.start_soon(self._review)

    def stop(self) -> None:
        """Stop starting tasks, and wake every task that waits for a peer's class."""
        self._nursery = None
        for link in self.all.values():
            link.classified.set()

    def _spawn(self, task: Callable[..., Awaitable[None]], *args: object) -> None:
        if self._nursery is not None:
            self._nursery.start_soon(task, *args)

    def to(self, peer: PeerId) -> list[Any]:
        """Return the open libp2p connections to a peer."""
        connections = self._swarm.connections.get(_parsed_id(peer), [])
        return [connection for connection in connections if not connection.is_closed]

    def remote_addresses(self, peer: PeerId) -> list[str]:
        """Return the remote multiaddrs of the open connections to a peer."""
        return [
            _address_text(address.to_bytes())
            for connection in self.to(peer)
            for address in connection.get_transport_addresses()
        ]

    def mark_used(self, peer: PeerId) -> None:
        """Record that this node needs a peer, which postpones dropping it as infrastructure."""
        if (link := self.all.get(peer)) is not None:
            link.used_s = trio.current_time()

    def opened(self, connection: Any) -> None:
        """Register a connection, and start identifying its peer if it is new. Idempotent."""
        peer = str(connection.muxed_conn.peer_id)
        if connection in self._registered or connection not in self.to(peer):
            return
        self._registered.add(connection)
        connection.muxed_conn.log_level = lambda: self._log_level(peer)
        outbound = bool(connection.muxed_conn.is_initiator)
        link, is_first = self.all.get(peer), peer not in self.all
        if link is None:
            link = self.all[peer] = Link(trio.current_time(), outbound)
            if self._nursery is None:
                link.classified.set()
            self._spawn(self._classify, peer, link)
        else:
            link.close_cause = "lost"  # in case this connection outlives a hang-up
            others = [other for other in self.to(peer) if other is not connection]
            if not is_relayed(connection) and all(map(is_relayed, others)):
                # A caller that hole punching dials back stays inbound: this node did not pick it.
                link.outbound = outbound and (link.outbound or self._observer._is_dialling(peer))
        self._observer._on_connection(peer, link, is_first=is_first, outbound=outbound)
        self._drop_surplus()

    async def _classify(self, peer: PeerId, link: Link) -> None:
        await self.classifier.classify(peer, link)
        link.classified.set()
        if self.all.get(peer) is not link:
            return
        if link.is_neighbour:
            await self.classifier.push(peer)
        elif link.info is None:
            await self.hang_up(peer, "silent")
        else:
            _log.debug("infrastructure peer connected: %r", link.info.agent, extra={"peer": peer})
            self._drop_surplus()
            self._review_due.set()

    async def wait_for_class(self, connection: Any) -> None:
        """Wait until it is known whether a connection's peer speaks passby, or it has left."""
        self.opened(connection)
        if (link := self.all.get(str(connection.muxed_conn.peer_id))) is not None:
            await link.classified.wait()

    def promote(self, peer: PeerId) -> None:
        """Make a connected peer a neighbour. Idempotent."""
        link = self.all.get(peer)
        if link is None or link.is_neighbour:
            return
        link.is_neighbour = True
        self.neighbours[peer] = link
        _log.info(
            "peer connected (%s)",
            "relayed" if all(map(is_relayed, self.to(peer))) else "direct",
            extra={
                "kind": "connected",
                "peer": peer,
                "address": next(iter(self.remote_addresses(peer)), None),
                "direction": "out" if link.outbound else "in",
            },
        )
        self._observer._on_neighbour(peer, link)
        if link.classified.is_set():  # otherwise `_classify` pushes
            self._spawn(self.classifier.push, peer)
        link.classified.set()

    def closed(self, connection: Any) -> None:
        """End the link to a connection's peer if that was its last connection."""
        peer = str(connection.muxed_conn.peer_id)
        if peer not in self.all or self.to(peer):
            return
        link = self.all.pop(peer)
        _log.log(
            self._log_level(peer),
            "peer disconnected after %.0f s: %s",
            trio.current_time() - link.since_s,
            CLOSE_TEXTS[link.close_cause],
            extra={"kind": "disconnected", "peer": peer, "cause": link.close_cause},
        )
        self.neighbours.pop(peer, None)
        link.classified.set()
        self._observer._on_link_closed(peer, link)

    def _log_level(self, peer: PeerId) -> int:
        return logging.INFO if peer in self.neighbours else logging.DEBUG

    async def hang_up(self, peer: PeerId, cause: str) -> None:
        """Close all connections to a peer. `cause` is a key of `CLOSE_TEXTS`. Never raises."""
        if (link := self.all.get(peer)) is not None:
            link.close_cause = cause
        try:
            with trio.move_on_after(1):
                await self._swarm.close_peer(ID.from_base58(peer))
            await self._swarm.upgrader.muxer_multistream.cut(ID.from_base58(peer))
        except Exception as error:  # noqa: BLE001 - the connection is closed either way
            _log.debug("hanging up on %s: %r", peer, error)

    def _drop_surplus(self) -> None:
        if len(self.all) == len(self.neighbours):
            return
        for peer in self._in_use:
            self.mark_used(peer)
        counts = {str(peer): len(group) for peer, group in self._swarm.connections.items()}
        has_infrastructure = any(
            link.classified.is_set() and not link.is_neighbour for link in self.all.values()
        )
        relaying = self._observer._relaying_peers() if has_infrastructure else ()
        now_s, limit = trio.current_time(), self._swarm.connection_config.max_connections
        for peer in surplus_links(self.all, now_s, counts, relaying, _connections_max=limit):
            self.all[peer].close_cause = "surplus"
            self._spawn(self.hang_up, peer, "surplus")

    async def _review(self) -> None:
        announced: Sequence[str] = ()
        while True:
            self._drop_surplus()
            if (current := tuple(self._observer.public_addresses())) != announced:
                announced = current
                for peer in self.all:
                    self._spawn(self.classifier.push, peer)
            earliest_s = trio.current_time() + REVIEW_EVERY_S
            await self._review_due.wait(max(earliest_s, self._next_expiry_s()))

    def _next_expiry_s(self) -> float:
        expiries_s = (
            link.since_s + INFRASTRUCTURE_IN_S
            if link.used_s is None
            else link.used_s + INFRASTRUCTURE_IDLE_S
            for link in self.all.values()
            if not link.is_neighbour
        )
        return min(expiries_s, default=math.inf)


class _Notifee(INotifee):  # type: ignore[misc]  # libp2p's classes are untyped here
    """Forwards libp2p's connect and disconnect notifications to `Connections`."""

    def __init__(self, connections: Connections) -> None:
        self._connections = connections

    async def connected(self, network: Any, conn: Any) -> None:
        del network
        self._connections.opened(conn)

    async def disconnected(self, network: Any, conn: Any) -> None:
        del network
        self._connections.closed(conn)

    async def opened_stream(self, network: Any, stream: Any) -> None:
        """Ignore the notification that a stream was opened."""

    async def closed_stream(self, network: Any, stream: Any) -> None:
        """Ignore the notification that a stream was closed."""

    async def listen(self, network: Any, multiaddr: Any) -> None:
        """Ignore the notification that a listener has started."""

    async def listen_close(self, network: Any, multiaddr: Any) -> None:
        """Ignore the notification that a listener has stopped."""
