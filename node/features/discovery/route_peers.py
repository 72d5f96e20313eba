"""Finds and connects to peers in the topic cells along the user's routes.

Peers near home do not replicate the listings of distant cells. This node therefore asks its peers,
and the DHT if it is enabled, for nodes near each route cell that no connected peer covers. Each
new peer is asked in turn, so the search can work its way along the route. The requests name only
topic cells, which the node's sync scope already reveals to the same peers.

The node of a hosted guest dials nobody, so its host searches for the guest's cells too.
"""

from __future__ import annotations

import logging
import math
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Final

import trio

from passby.geo.cells import topics_around
from passby.node import _wakeups
from passby.node.network.dial_race import connect_first
from passby.node.network.interface import PeerId
from passby.node.network.subnets import ip_in
from passby.node.network.token_bucket import Bucket, Buckets
from passby.node.participant import Participant
from passby.protocol.errors import LocalError, RemoteError

_ASK_AGAIN_S: Final = 1800
"""Seconds before the same peer, or the DHT, is asked about the same area again."""
_ASKS_BURST: Final = 3
"""Burst of requests to one peer: one less than older nodes answer, to leave one for home."""
_ASKS_PER_S: Final = 6 / 3600
"""Sustained requests to one peer: the half of its rate limit that the search near home leaves."""
_PEERS_METERED_MAX: Final = 256
_DIALS_BURST: Final = 8
_DIALS_PER_S: Final = 0.1
"""Sustained rate of dials, which bounds what false addresses can make this node send."""
_PEERS_PER_AREA: Final = 2
"""Number of peers to connect to for each answer, in case one of them leaves."""
_ROUTE_PEERS_MAX: Final = 16
"""Maximum number of connections that are opened for routes."""
_HOME_CELLS: Final = 7
"""Number of topic cells that a node without routes replicates: its own and the ring around it."""
_DHT: Final = "table"
"""Stands for the DHT where a peer ID is expected, as in the address book."""

log = logging.getLogger("passby.net")
Addresses = Mapping[PeerId, tuple[str, ...]]


def unreplicated_cells(node: Participant, cells: Iterable[int]) -> set[int]:
    """Return those of the topic cells that no connected peer replicates as its home area."""
    remaining = set(cells)
    for peer in node.network.connected_since().keys() - _guests(node) if remaining else ():
        replicated = node.replication.cells_of(peer)
        # A peer with more than a home area is a traveller, which may be as cut off as we are.
        if len(replicated) <= _HOME_CELLS:
            remaining -= replicated
    return remaining


def _guests(node: Participant) -> set[PeerId]:
    """Return the connected nodes of this node's guests."""
    if not node.messenger.has_guests:
        return set()
    return node.network.connected_since().keys() & node.network.gate.capacity.guests


class RoutePeerFinder:
    """Keeps this node connected to peers that replicate the cells along the user's routes.

    Args:
        providers: looks up the nodes of one topic cell in the DHT, or None if the DHT is off.
    """

    def __init__(
        self, node: Participant, providers: Callable[[int], Awaitable[Addresses]] | None = None
    ) -> None:
        self._node = node
        self._providers = providers
        self._found: dict[PeerId, int] = {}
        """The cell for which each peer was dialled."""
        self._asked_s: dict[tuple[PeerId, int], float] = {}
        """When each peer was last asked about an area that includes each cell."""
        self._ask_limits = Buckets[PeerId](_ASKS_PER_S, _ASKS_BURST, _PEERS_METERED_MAX)
        self._dial_limit = Bucket(_DIALS_PER_S, _DIALS_BURST, trio.current_time())
        self._wakeup = _wakeups.Wakeup()
        for event in (
            node.followed_chains._on_routes,  # noqa: SLF001 - not part of the public interface
            node.replication.on_introduced,
            node.network.gate.capacity.on_changed,
            _wakeups.network_changes(node.network).on_peers,
            node.replication._on_peer_scope,  # noqa: SLF001 - not part of the public interface
        ):
            event(self._wakeup.set)

    async def run(self) -> None:
        """Search whenever the routes or peers change or a request is due, until cancelled."""
        while True:
            self._follow_guests()
            while await self.search():
                pass
            await self._wakeup.wait(self._next_search_s())

    def _next_search_s(self) -> float:
        """Return when a peer or the DHT may next be asked about an uncovered cell."""
        uncovered = self.uncovered()
        peers = self._node.network.connected_since().keys() - _guests(self._node)
        if not uncovered or not peers or len(self._found) >= _ROUTE_PEERS_MAX:
            return math.inf

        def due_s(peer: PeerId) -> float:
            asked_s = min(self._asked_s.get((peer, cell), -math.inf) for cell in uncovered)
            ready_s = self._ask_limits._ready_s(peer)  # noqa: SLF001 - not part of the public interface
            return max(asked_s + _ASK_AGAIN_S, ready_s)

        return min(map(due_s, peers if self._providers is None else {*peers, _DHT}))

    def _follow_guests(self) -> None:
        node = self._node
        node.followed_chains.host(
            cell for guest in _guests(node) for cell in node.replication.cells_of(guest)
        )

    def uncovered(self) -> set[int]:
        """Return the route cells that no connected peer replicates."""
        node, connected = self._node, self._node.network.peers()
        self._found = {peer: cell for peer, cell in self._found.items() if peer in connected}
        cells = set(node.followed_chains.route_cells) - {node.location_privacy.topic}
        cells.difference_update(self._found.values())
        return unreplicated_cells(node, cells)

    async def search(self) -> bool:
        """Send one request about an uncovered area, and dial the answers.

        Returns False if there is nothing to ask for now.
        """
        uncovered, now_s = self.uncovered(), trio.current_time()
        if not uncovered or len(self._found) >= _ROUTE_PEERS_MAX:
            return False
        self._asked_s = {
            key: at_s for key, at_s in self._asked_s.items() if now_s - at_s < _ASK_AGAIN_S
        }
        guests = _guests(self._node)
        peers = [peer for peer in self._node.network.connected_since() if peer not in guests]
        peers.sort(key=lambda peer: peer not in self._found)
        for peer in peers:
            cells = {cell for cell in uncovered if (peer, cell) not in self._asked_s}
            if cells and self._ask_limits.take(peer, now_s):
                await self._ask_peer(peer, cells)
                return True
        cells = {cell for cell in uncovered if (_DHT, cell) not in self._asked_s}
        if self._providers is None or not cells or not peers:
            return False
        if not self._ask_limits.take(_DHT, now_s):
            return False
        cell = min(cells)
        self._asked_s[_DHT, cell] = now_s
        await self._dial(await self._providers(cell), cell)
        return True

    async def _ask_peer(self, peer: PeerId, cells: set[int]) -> None:
        # A peer answers with the nodes in a cell and its ring, so pick the ring that covers most.
        centre = max(sorted(cells), key=lambda cell: len(cells.intersection(topics_around(cell))))
        for cell in topics_around(centre):
            self._asked_s[peer, cell] = trio.current_time()
        try:
            addresses = await self._node.peer_exchange.near(peer, centre)
        except RemoteError as error:
            log.debug("peer exchange with %s about a route failed: %s", peer, error)
            if error.penalty:
                self._node.network.penalise(peer, error.penalty)
        else:
            await self._dial(addresses, centre)

    async def _dial(self, candidates: Addresses, cell: int) -> None:
        network, connections = self._node.network, 0
        for peer, addresses in candidates.items():
            allowed = [
                address
                for address in addresses
                if network.gate.refuses(peer, ip_in(address)) is None
            ]
            if peer in network.peers() or not allowed:
                continue
            if connections >= _PEERS_PER_AREA or not self._dial_limit.take(trio.current_time()):
                return
            try:
                await connect_first(network, allowed, keep=False)
            except LocalError as error:
                log.debug("could not connect to %s for a route: %s", peer, error)
            else:
                self._found[peer] = cell
                connections += 1
