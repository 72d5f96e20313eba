"""The connections that public discovery opens to DHT servers and relays.

They are reused, because a go-libp2p server accepts only 16 new connections from one IP address at
once, and then one every 5 s. They are closed when idle, because servers are not neighbours.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import AbstractContextManager, asynccontextmanager, nullcontext
from typing import Final
from weakref import WeakValueDictionary

import trio

from passby.node.net_libp2p import Libp2pNetwork
from passby.node.net_libp2p.circuit import relay_in
from passby.node.network.interface import DialError, PeerId
from passby.protocol.errors import LocalError
from passby.protocol.kademlia import Server

IDLE_S: Final = 60
"""Seconds after its last use at which a connection is closed. This spans the first few rounds."""
IDLE_MAX: Final = 24
"""Maximum number of idle connections, which must leave room for neighbours."""


class ServerConnections:
    """Opens, tracks and closes connections to peers that serve as infrastructure.

    A connection is never closed while its peer is a neighbour, or carries a reservation or a
    circuit for this node.

    Args:
        relays: returns further peers whose connections must stay open.
    """

    def __init__(self, network: Libp2pNetwork, relays: Callable[[], Iterable[PeerId]]) -> None:
        self._network = network
        self._relays = relays
        self._used_s: dict[PeerId, float] = {}
        """When each tracked peer was last used, oldest first."""
        self._users: Counter[PeerId] = Counter()
        self._dial_locks: WeakValueDictionary[PeerId, trio.Lock] = WeakValueDictionary()
        self._on_used: Callable[[], None] = lambda: None
        """Called at the end of each `using` block."""

    def __contains__(self, peer: PeerId) -> bool:
        return peer in self._used_s

    @asynccontextmanager
    async def using(self, peer: PeerId) -> AsyncIterator[None]:
        """Keep any connection to `peer` open within the block, and close it later when idle."""
        self._users[peer] += 1
        self._used_s[peer] = trio.current_time()
        try:
            if len(self._used_s) > IDLE_MAX:
                await self.close_idle()
            yield
        finally:
            self._users -= Counter([peer])
            self._used_s.pop(peer, None)
            self._used_s[peer] = trio.current_time()
            self._on_used()

    async def connect(
        self, server: Server, guard: Callable[[], AbstractContextManager[None]] = nullcontext
    ) -> str | None:
        """Connect to a server, and return the address that worked, or None if it was connected.

        Args:
            server: its addresses are tried in order.
            guard: encloses the dial of each address, and may end it with a `LocalError`.

        Raises:
            LocalError: no address worked.
        """
        error: LocalError = DialError(server.peer)
        async with self._dial_locks.setdefault(server.peer, trio.Lock()):
            if self._network.link_since(server.peer) is not None:
                return None
            for address in server.addresses:
                try:
                    with guard():
                        await self._network.connect_server(f"{address}/p2p/{server.peer}")
                except LocalError as dial_error:
                    error = dial_error
                else:
                    return address
        raise error

    def adopt(self, peers: Iterable[PeerId]) -> None:
        """Also track the connections that other components have opened to these servers."""
        for peer in peers:
            if peer not in self._used_s and self._network.link_since(peer) is not None:
                self._used_s[peer] = trio.current_time()

    async def close_idle(self) -> None:
        """Close the connections that have been idle for IDLE_S, and the oldest beyond IDLE_MAX."""
        for peer in list(self._used_s):
            if peer not in self._users and self._network.link_since(peer) is None:
                del self._used_s[peer]
        needed = self._needed() | self._circuit_relays() | {*self._relays(), *self._users}
        idle = [peer for peer in self._used_s if peer not in needed]
        cutoff_s = trio.current_time() - IDLE_S
        await self._close(
            peer
            for index, peer in enumerate(idle)
            if index < len(idle) - IDLE_MAX or self._used_s[peer] <= cutoff_s
        )

    def _next_idle_s(self, after_s: float) -> float:
        """Return the first time after `after_s` at which a connection has been idle for IDLE_S."""
        times_s = (used_s + IDLE_S for used_s in self._used_s.values())
        return min((at_s for at_s in times_s if at_s > after_s), default=math.inf)

    async def close_all(self) -> None:
        """Close all connections, and with them their circuits, except to neighbours and own relays.

        Call this after the reservations on public relays have been released.
        """
        await self._close(self._used_s.keys() - self._needed())

    def _needed(self) -> set[PeerId | None]:
        return {*self._network.connected_since(), *map(relay_in, self._network.addresses())}

    def _circuit_relays(self) -> set[PeerId | None]:
        peers = self._network.peers().values()
        return {relay_in(address) for connection in peers for address in connection.addresses}

    async def _close(self, peers: Iterable[PeerId]) -> None:
        async with trio.open_nursery() as nursery:
            for peer in list(peers):
                nursery.start_soon(self._disconnect, peer)

    async def _disconnect(self, peer: PeerId) -> None:
        if peer not in self._users and self._used_s.pop(peer, None) is not None:
            # A cancelled close would leave a connection that is no longer tracked.
            with trio.CancelScope(shield=True):
                await self._network.disconnect(peer, forget=False)
