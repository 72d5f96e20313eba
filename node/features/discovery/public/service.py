"""Schedules the rounds of public discovery, and reports their progress.

A round looks up the home cell, the cells around it and some route cells. A node runs one round at
once, and starts over when it has announced itself. Of any two nodes, the one that announces later
therefore finds the other without waiting. All further rounds only repair lost records and dials.
"""

from __future__ import annotations

import logging
import math
import random
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final, Literal

import trio

from passby.node import _wakeups
from passby.node._wakeups import subscriptions as _subscriptions
from passby.node.features.discovery.public.announcer import AddressSource, Announcer
from passby.node.features.discovery.public.area import SearchArea
from passby.node.features.discovery.public.client import READ_WIDTH, KadClient, OfflineError, Record
from passby.node.features.discovery.public.connections import ServerConnections
from passby.node.features.discovery.public.dialler import ProviderDialler
from passby.node.features.discovery.public.partners import PartnerFinder, missing_partners
from passby.node.features.discovery.public.servers import IPFS_BOOTSTRAP, ServerTable
from passby.node.net_libp2p import Libp2pNetwork
from passby.node.net_libp2p.public_reachability import PublicReachability
from passby.node.network.discovery_progress import DiscoveryProgress
from passby.node.network.interface import PeerId
from passby.node.participant import Participant
from passby.protocol.rendezvous import lookup_key

PAUSE_FIRST_S: Final = 5
"""Seconds between the first rounds. The pause doubles with each round."""
ALONE_PAUSE_MAX_S: Final = 1800
OFFLINE_PAUSE_MAX_S: Final = 300
SETTLED_PAUSE_S: Final = 3 * 3600
"""Seconds between rounds while a neighbour is connected."""
EXTRA_ROUNDS_BURST: Final = 4
EXTRA_ROUND_EVERY_S: Final = 30
"""Sustained interval in seconds between rounds that the user or an event brings forward."""
ROUTE_CELLS_PER_ROUND: Final = 16
ROUTE_AGAIN_S: Final = 3 * 3600
"""Seconds before a route cell without a peer is looked up again."""
_SERVERS_TO_START: Final = 8
"""Number of responsive servers at which the search for relays starts during the first lookup.

With fewer, most nodes would take the bootstrap nodes as their relays.
"""
_WATCH_S: Final = 5
"""Seconds over which changes of neighbours, routes, addresses and connections are gathered."""
_JITTER: Final = 0.2

log = logging.getLogger("passby.net")


class PublicDiscovery:
    """One run of public discovery, from turning it on until turning it off.

    Args:
        node: the node that takes part.
        network: the node's running network.
        table: the bootstrap list and the remembered servers.
        source: finds the public addresses to announce.
        rng: the random number generator for sampling and jitter.
    """

    def __init__(
        self,
        node: Participant,
        network: Libp2pNetwork,
        table: ServerTable,
        source: AddressSource,
        rng: random.Random,
    ) -> None:
        self._node = node
        self._network = network
        self._table = table
        self._source = source
        self._rng = rng
        self._area = SearchArea(node)
        self._connections = ServerConnections(network, source.relays)
        self._client = KadClient(network, table, self._connections, rng)
        self._dialler = ProviderDialler(network, self._client, self._connections, self._area)
        self._announcer = Announcer(node, self._client, source, self._on_announced)
        self.partners = PartnerFinder(node, self._client, source, self._dialler)
        self._state: Literal["connecting", "offline", "searching", "waiting"] = "connecting"
        self._error: str | None = None
        self._cells_searched = self._cells_total = self._candidates = 0
        self._routes_searched_s: dict[int, float] = {}
        self._pause_s: float = PAUSE_FIRST_S
        self._wait = trio.CancelScope()
        """Its deadline is the start of the next round."""
        self._rest_of_round = trio.CancelScope()
        """Encloses the lookups of the current round that follow the home cell's."""
        self._extra_round_s = -math.inf
        """The time until which the extra rounds so far have used up their allowance."""
        self._is_requested = False
        self._has_servers = trio.Event()
        self._fewest_servers = READ_WIDTH
        """The lowest `_server_count` since the last announcement."""
        self._wakeup = _wakeups.Wakeup()
        self._on_progress: Callable[[], None] = lambda: None
        """Called when the result of `progress` may have changed, apart from its countdown."""
        self._connections._on_used = self._on_activity  # noqa: SLF001 - same package

    def _on_activity(self) -> None:
        self._wakeup.set()
        self._on_progress()

    def _on_change(self, *_event_arguments: object) -> None:
        self._dialler._on_area_changed()  # noqa: SLF001 - same package
        self._on_activity()

    @classmethod
    def of(cls, node: Participant, path: Path, bootstrap: Sequence[str]) -> PublicDiscovery:
        """Build public discovery for a daemon. An empty `bootstrap` selects the IPFS list."""
        network = node.network
        assert isinstance(network, Libp2pNetwork)
        table = ServerTable(path, bootstrap or IPFS_BOOTSTRAP)
        source = PublicReachability(network, node.reachability, table.responsive)
        discovery = cls(node, network, table, source, random.SystemRandom())
        discovery.partners.secrets = lambda: missing_partners(node)
        return discovery

    def progress(self) -> DiscoveryProgress:
        """Return a snapshot for the API."""
        wait_s = max(0.0, self._wait.deadline - trio.current_time())
        is_scheduled = self._state in ("waiting", "offline") and wait_s < math.inf
        return {
            "state": self._state,
            "servers": len(self._table.responsive()),
            "reachable": self._source.state,
            "announced": self._announcer.is_announced,
            "cells_searched": self._cells_searched,
            "cells_total": self._cells_total,
            "candidates": self._candidates,
            "found": list(self._area.found()),
            "next_search_s": math.ceil(wait_s) if is_scheduled else None,
            "error": self._error,
        }

    def search_soon(self) -> None:
        """Start a round as soon as the current one and the rate limit allow."""
        if self._is_requested:
            return
        now_s = trio.current_time()
        self._is_requested = True
        self._extra_round_s = max(self._extra_round_s, now_s) + EXTRA_ROUND_EVERY_S
        allowed_s = self._extra_round_s - EXTRA_ROUNDS_BURST * EXTRA_ROUND_EVERY_S
        self._wait.deadline = min(self._wait.deadline, max(now_s, allowed_s))

    def _server_count(self) -> int:
        """Return the number of responsive servers, up to the number that a lookup needs."""
        return min(READ_WIDTH, len(self._table.responsive()))

    def _on_announced(self) -> None:
        self._fewest_servers = self._server_count()
        self._pause_s = PAUSE_FIRST_S
        self.search_soon()
        # The current round has read the home cell too early, so the next one replaces it.
        self._rest_of_round.deadline = self._wait.deadline

    async def run(self) -> None:
        """Announce and search until cancelled, and then close the connections to servers."""
        network, previous = self._network, self._network.hides_addresses_from
        # A go-libp2p server drops the addresses that identify lists 15 minutes after a disconnect,
        # even those that it would retain for a day as part of a provider record.
        network.hides_addresses_from = lambda peer: peer in self._table or peer in self._connections
        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._run_rounds, nursery)
                nursery.start_soon(self._watch)
                nursery.start_soon(self._follow_changes)
                await self._has_servers.wait()
                self._on_activity()
                for task in (self._source.run, self._announcer.run, self._dialler.run):
                    nursery.start_soon(task)
                nursery.start_soon(self.partners.run)
        finally:
            self._connections.adopt(server.peer for server in self._table.known())
            with trio.CancelScope(shield=True):
                await self._connections.close_all()
            network.hides_addresses_from = previous

    async def _follow_changes(self) -> None:
        node, changes = self._node, _wakeups.network_changes(self._network)
        events = (
            changes.on_peers,
            changes.on_identified,
            changes.on_addresses,
            self._network._on_link_changed,  # noqa: SLF001 - not part of the public interface
            node.followed_chains._on_routes,  # noqa: SLF001 - not part of the public interface
            node.replication._on_peer_scope,  # noqa: SLF001 - not part of the public interface
            node.replication.on_introduced,
        )
        with _subscriptions.subscribed(self._on_change, events):
            while True:
                await self._source.changed()
                self.partners._wakeup.set()  # noqa: SLF001 - same package
                self._on_change()

    async def _run_rounds(self, background: trio.Nursery) -> None:
        while True:
            self._is_requested, self._wait = False, trio.CancelScope()
            try:
                if not self._table.responsive():
                    await self._client.join(background)
                elif self._server_count() < min(READ_WIDTH, len(self._table.known())):
                    # The few servers that respond may not know that the others are back.
                    with suppress(OfflineError):
                        await self._client.join(background)
                await self._search()
            except OfflineError as error:
                if self._error is None:
                    log.warning("public discovery: %s", error, extra={"kind": "discovery_offline"})
                self._state, self._error = "offline", error.message
            else:
                self._state = "waiting"
                await self._table.save()
            self._wait.deadline = min(
                self._wait.deadline, trio.current_time() + self._next_pause_s()
            )
            self._on_activity()
            with self._wait:
                await trio.sleep_forever()

    def _next_pause_s(self) -> float:
        pause_s, self._pause_s = self._pause_s, min(ALONE_PAUSE_MAX_S, 2 * self._pause_s)
        if self._state == "offline":
            pause_s = pause_s if self._area.neighbours() else min(pause_s, OFFLINE_PAUSE_MAX_S)
        elif self._area.neighbours():
            pause_s = SETTLED_PAUSE_S
        return pause_s * self._rng.uniform(1 - _JITTER, 1)

    async def _search(self) -> None:
        """Look up the cells of one round, and pass each result to the dialler at once."""
        if self._error is not None:
            self._announcer.renew()
        due = self._due_route_cells()
        # In random order, which does not reveal the direction of travel.
        route_cells = self._rng.sample(due, min(len(due), ROUTE_CELLS_PER_ROUND))
        cells = [*self._area.around, *route_cells]
        self._state, self._error = "searching", None
        self._cells_searched, self._cells_total = 0, len(cells)
        self._on_activity()
        providers: set[PeerId] = set()
        self._rest_of_round = trio.CancelScope()

        async def search_cell(cell: int) -> None:
            key = lookup_key(self._node.network_id, cell, self._node.clock())
            records = await self._client.find_providers(key, partial(self._on_early, cell))
            self._dialler.add(records, cell)
            self._has_servers.set()
            if cell in route_cells:
                self._routes_searched_s[cell] = trio.current_time()
            providers.update(record.peer for record in records)
            self._cells_searched += 1
            self._candidates = len(providers)
            self._on_activity()

        # Never cut short: a neighbour stands out from a flood only if the flood was read first.
        await search_cell(cells[0])
        with self._rest_of_round:
            for cell in cells[1:]:
                await search_cell(cell)

    def _on_early(self, cell: int, records: Sequence[Record]) -> None:
        if records:
            self._dialler.add(records, cell)
        if not self._has_servers.is_set() and (
            records or len(self._table.responsive()) >= _SERVERS_TO_START
        ):
            self._has_servers.set()

    def _due_route_cells(self) -> list[int]:
        cutoff_s = trio.current_time() - ROUTE_AGAIN_S
        self._routes_searched_s = {
            cell: at_s for cell, at_s in self._routes_searched_s.items() if at_s > cutoff_s
        }
        return sorted(self._area.route_cells() - self._routes_searched_s.keys())

    async def _watch(self) -> None:
        """Bring a round forward when it could find something new, and close idle connections."""
        had_neighbours, addresses = False, self._machine_addresses()
        was_unreachable, started_s = False, trio.current_time()
        while True:
            await trio.sleep(_WATCH_S - (trio.current_time() - started_s) % _WATCH_S)
            checked_s = trio.current_time()
            neighbours, previous_addresses = self._area.neighbours(), addresses
            addresses = self._machine_addresses()
            is_left_alone = had_neighbours and not neighbours
            # A round reports a first neighbour that dialled in as found, and ends the backoff.
            is_joined = bool(neighbours) and not had_neighbours and not self._area.found()
            has_routes = self._state == "waiting" and self._due_route_cells()
            # Losing every relay may mean that the servers are down, which only a round finds out.
            is_unreachable = self._source.state == "unreachable"
            if is_unreachable and not was_unreachable:
                self._pause_s = PAUSE_FIRST_S
                self.search_soon()
                self._on_progress()
            was_unreachable = is_unreachable
            if is_left_alone or is_joined or has_routes or addresses - previous_addresses:
                self.search_soon()
            had_neighbours = bool(neighbours)
            if self._server_count() > self._fewest_servers:
                self._announcer.renew()  # the additional servers lack our records
            self._fewest_servers = self._server_count()
            if self._state != "offline":
                self._dialler.add_missing(self._area.missing())
            self._connections.adopt(server.peer for server in self._table.known())
            await self._connections.close_idle()
            if not self._awaits_outcome():
                await self._wakeup.wait(self._next_check_s(checked_s))

    def _awaits_outcome(self) -> bool:
        """Return whether the first reachability test, or a lost peer's first redial, is pending."""
        is_testing = self._has_servers.is_set() and self._source.state == "unknown"
        missing = self._node.reconnector.missing()
        return is_testing or any(peer.addresses and not peer.tries for peer in missing)

    def _next_check_s(self, checked_s: float) -> float:
        idle_s = self._connections._next_idle_s(checked_s)  # noqa: SLF001 - same package
        times_s = (at_s + ROUTE_AGAIN_S for at_s in self._routes_searched_s.values())
        return min((idle_s, *(at_s for at_s in times_s if at_s > checked_s)))

    def _machine_addresses(self) -> set[str]:
        return {address for address in self._network.addresses() if "/p2p-circuit" not in address}
