"""Dials the providers that lookups return, at a bounded rate.

Anyone can publish a record that names a third party's address, so these limits also bound the
traffic that false records can aim at others.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence
from contextlib import AsyncExitStack, suppress
from typing import Final

import trio

from passby.node import _wakeups
from passby.node.features.discovery.public.area import SearchArea
from passby.node.features.discovery.public.candidates import Candidate, Candidates
from passby.node.features.discovery.public.client import KadClient, OfflineError, Record
from passby.node.features.discovery.public.connections import ServerConnections
from passby.node.net_libp2p.circuit import relay_in
from passby.node.network.interface import Network, NotPassbyError, PeerId
from passby.node.network.token_bucket import Bucket
from passby.protocol.errors import LocalError

DIALS_AT_ONCE: Final = 8
"""Maximum number of concurrent dials. An address that never responds occupies one for 10 s."""
OVERTAKING_DIALS: Final = 2
"""Additional slots for a candidate that ranks above all those being dialled."""
DIALS_BURST: Final = 16
DIALS_PER_S: Final = 0.5
DIALS_PER_DAY: Final = 2048
"""Size of a second token bucket, which refills in a day. It limits a flood that does not end."""
RESOLVES_BURST: Final = 8
RESOLVES_PER_S: Final = 1 / 300
"""Rate of address lookups, for strangers and again for known neighbours. Each takes many dials."""
_PAUSE_S: Final = 2
"""Minimum seconds before a round that is due only because a backoff or rate limit has ended."""

log = logging.getLogger("passby.net")


class ProviderDialler:
    """Turns provider records into connections.

    A connected provider is an ordinary peer from then on: the network reports it, and the node
    identifies it, syncs with it and reconnects to it like any other.
    """

    def __init__(
        self, network: Network, client: KadClient, connections: ServerConnections, area: SearchArea
    ) -> None:
        self._network = network
        self._client = client
        self._connections = connections
        self._area = area
        self._candidates = Candidates()
        self._dialling: dict[PeerId, int] = {}
        """The cost of each candidate that is being dialled."""
        self._is_resolving = False
        now_s = trio.current_time()
        self._dial_limit = Bucket(DIALS_PER_S, DIALS_BURST, now_s)
        self._daily_limit = Bucket(DIALS_PER_DAY / 86_400, DIALS_PER_DAY, now_s)
        self._stranger_resolves = Bucket(RESOLVES_PER_S, RESOLVES_BURST, now_s)
        self._neighbour_resolves = Bucket(RESOLVES_PER_S, RESOLVES_BURST, now_s)
        self._wakeup = _wakeups.Wakeup()

    def _on_area_changed(self) -> None:
        if self._candidates:
            self._wakeup.set()

    def add(self, records: Sequence[Record], cell: int) -> None:
        """Consider the records that a lookup of `cell` has returned."""
        now_s, gate = trio.current_time(), self._network.gate
        self._candidates.expire(now_s)
        allowed = [record for record in records if gate.refuses(record.peer, None) is None]
        self._candidates.add(allowed, cell, now_s)
        self._wakeup.set()

    def add_missing(self, peers: Sequence[PeerId]) -> None:
        """Look up the current addresses of known neighbours, with a backoff for each."""
        for peer in peers:
            if self._network.gate.refuses(peer, None) is None:
                self._candidates.add_missing(peer, trio.current_time())
                self._wakeup.set()

    def add_partner(self, records: Sequence[Record]) -> None:
        """Dial the records of a trading partner, even if this node has enough neighbours."""
        for peer, address in records:
            if self._network.gate.refuses(peer, None) is None:
                self._candidates.add_missing(peer, trio.current_time(), address)
                self._wakeup.set()

    async def run(self) -> None:
        """Dial and resolve the best candidates until cancelled."""
        async with trio.open_nursery() as nursery:
            while True:
                self._area.note_found(self._candidates.remove(self._network.connected_since()))
                cells = {None, *self._area.wanted_cells()}
                self._start_dials(nursery, cells)
                self._start_resolve(nursery, cells)
                await self._wakeup.wait(self._next_round_s(cells))

    def _next_round_s(self, cells: set[int | None]) -> float:
        def due_s(wanted: set[int | None], *limits: Bucket, has_address: bool) -> float:
            attempt_s = self._candidates._next_attempt_s(  # noqa: SLF001 - same package
                lambda each: bool(each.record.address) == has_address and each.cell in wanted
            )
            return max(attempt_s, *(limit._ready_s() for limit in limits))  # noqa: SLF001 - not part of the public interface

        next_s = min(
            due_s(cells, self._dial_limit, self._daily_limit, has_address=True),
            due_s({None}, self._neighbour_resolves, has_address=False),
            due_s(cells - {None}, self._stranger_resolves, has_address=False),
        )
        return max(next_s, trio.current_time() + _PAUSE_S)

    def _start_dials(self, nursery: trio.Nursery, cells: set[int | None]) -> None:
        def is_wanted(candidate: Candidate) -> bool:
            peer, address = candidate.record
            return bool(address) and candidate.cell in cells and peer not in self._dialling

        now_s = trio.current_time()
        while (candidate := self._candidates.best(now_s, is_wanted)) is not None:
            overtakes = all(candidate.cost < cost for cost in self._dialling.values())
            if len(self._dialling) >= DIALS_AT_ONCE + OVERTAKING_DIALS * overtakes:
                return
            if not (self._dial_limit.take(now_s) and self._daily_limit.take(now_s)):
                return
            self._dialling[candidate.record.peer] = candidate.cost
            nursery.start_soon(self._dial, candidate)

    async def _dial(self, candidate: Candidate) -> None:
        peer, address = candidate.record
        try:
            if self._network.gate.avoids(f"{address}/p2p/{peer}"):
                self._candidates.failed(candidate, trio.current_time())
                return
            async with AsyncExitStack() as stack:
                if relay := relay_in(address):
                    await stack.enter_async_context(self._connections.using(relay))
                await self._network.connect(f"{address}/p2p/{peer}", keep=False)
        except NotPassbyError:
            self._candidates.reject(peer)
        except LocalError:  # the network has logged the cause
            self._candidates.failed(candidate, trio.current_time())
        else:
            log.info("public discovery found a peer", extra={"kind": "discovered", "peer": peer})
            self._candidates.remove([peer])
            self._area.note_found({peer: candidate.cell})
        finally:
            del self._dialling[peer]
            self._wakeup.set()

    def _start_resolve(self, nursery: trio.Nursery, cells: set[int | None]) -> None:
        now_s = trio.current_time()

        def best_in(wanted: set[int | None]) -> Candidate | None:
            return self._candidates.best(
                now_s, lambda candidate: not candidate.record.address and candidate.cell in wanted
            )

        for candidate, limit in (
            (best_in({None}), self._neighbour_resolves),
            (best_in(cells - {None}), self._stranger_resolves),
        ):
            if candidate and not self._is_resolving and limit.take(now_s):
                self._is_resolving = True
                nursery.start_soon(self._resolve, candidate)

    async def _resolve(self, candidate: Candidate) -> None:
        records: list[Record] = []
        with suppress(OfflineError):
            records = await self._client.find_peer(candidate.record.peer)
        self._candidates.resolved(candidate, records, trio.current_time())
        self._is_resolving = False
        self._wakeup.set()
