"""Measurements and final checks of a simulated run: delivery, latency, traffic and safety."""

from __future__ import annotations

import time
from array import array
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final

import msgspec
import trio

from passby.node.lab.simulate.node_cluster import SimulatedNode
from passby.node.network.interface import PeerId
from passby.protocol.entry import Record

IN_TIME_S: Final = 5.0
"""Maximum latency in seconds for a delivery to count as in time for a waiting user."""


class Deliveries:
    """Tracks the latency with which each acknowledged entry reaches each node that needs it."""

    def __init__(self) -> None:
        self.said_at_s: dict[bytes, float] = {}
        self.concerned: dict[bytes, int] = {}
        self._pending: dict[bytes, dict[PeerId, None]] = {}
        self.late_s: dict[PeerId, array[float]] = {}

    def watch(self, villager: SimulatedNode) -> None:
        """Start recording deliveries to a node. Call this again each time the node restarts."""
        delays = self.late_s.setdefault(villager.name, array("d"))
        waiting, said_at_s, name = self._pending, self.said_at_s, villager.name

        def on_records(records: Sequence[Record]) -> None:
            for record in records:
                names = waiting.get(record.entry.id)
                if names is not None and name in names:
                    del names[name]
                    delays.append(trio.current_time() - said_at_s[record.entry.id])

        villager.participant.chains.on_records(on_records)

    def said(self, entry_id: bytes, at_s: float, to: Iterable[PeerId]) -> None:
        """Register an acknowledged entry that must reach the nodes in `to`.

        `at_s` is the virtual time at which the append began.
        """
        self.said_at_s[entry_id] = at_s
        self._pending[entry_id] = dict.fromkeys(to)
        self.concerned[entry_id] = len(self._pending[entry_id])

    def missing(self, villagers: Sequence[SimulatedNode]) -> int:
        """Return the number of outstanding deliveries, after checking the nodes' stores."""
        by_name = {villager.name: villager for villager in villagers}
        for entry_id, names in self._pending.items():
            for name in list(names):
                # Count entries that are in the store although the callback did not report them.
                if by_name[name].store.record(entry_id) is not None:
                    del names[name]
                    self.late_s[name].append(trio.current_time() - self.said_at_s[entry_id])
        return sum(map(len, self._pending.values()))


class Traffic:
    """A `NetworkTrace` callback that counts the bytes and messages sent by each node."""

    def __init__(self) -> None:
        self.bytes: Counter[PeerId] = Counter()
        self.messages: Counter[PeerId] = Counter()

    def __call__(self, at_s: float, what: str, source: PeerId, target: PeerId, size: int) -> None:
        del at_s, target
        if what in {"sent", "stream"}:
            self.bytes[source] += size
            self.messages[source] += 1

    def clear(self) -> None:
        """Reset all counters."""
        self.bytes.clear()
        self.messages.clear()


class NodeFigures(msgspec.Struct, frozen=True, kw_only=True):
    """One node's received entries, latency and outgoing traffic in a simulated run."""

    name: str
    cell: str
    heard: int
    p50_ms: float | None
    p99_ms: float | None
    bytes_per_s: float
    messages_per_s: float


class Figures(msgspec.Struct, frozen=True, kw_only=True):
    """Delivery, latency, traffic and CPU statistics of all honest nodes in a simulated run.

    Traffic and CPU time cover the first `busy_s` virtual seconds, during which entries are written.
    Fields that end in `per_node_s` are per node and virtual second. `concerned` is the number of
    expected deliveries, and `percentiles_ms` lists the latency percentiles from 0 to 100.
    """

    entries: int
    refused: int
    concerned: int
    delivery: float
    in_time: float
    p50_ms: float | None
    p99_ms: float | None
    longest_ms: float | None
    bytes_per_node_s: float
    busiest_bytes_per_s: float
    messages_per_node_s: float
    cpu_ms_per_node_s: float
    cpu_us_per_delivery: float | None
    percentiles_ms: list[float]
    agreed_after_s: float | None
    busy_s: float
    virtual_s: float
    real_s: float
    start_cpu_s: float


class Meter:
    """A stopwatch for CPU time, wall-clock time and virtual time, started when it is created."""

    def __init__(self) -> None:
        self._cpu_s = time.process_time()
        self._real_s = time.perf_counter()
        self._virtual_s = trio.current_time()

    @property
    def cpu_s(self) -> float:
        """CPU seconds that this process has used since the meter was created."""
        return time.process_time() - self._cpu_s

    @property
    def real_s(self) -> float:
        """Wall-clock seconds since the meter was created."""
        return time.perf_counter() - self._real_s

    @property
    def virtual_s(self) -> float:
        """Virtual seconds since the meter was created."""
        return trio.current_time() - self._virtual_s


def percentile_ms(delays_s: Sequence[float], share: float) -> float | None:
    """Return the `share` quantile (0 to 1) of the delays in milliseconds, or None if empty.

    `delays_s` must be sorted in ascending order.
    """
    if not delays_s:
        return None
    return 1000 * delays_s[min(len(delays_s) - 1, int(share * len(delays_s)))]


# --- Properties that must hold at the end of a run, regardless of faults -------------------------

_LISTED_MAX: Final = 3
"""Maximum number of violations to list for each property."""


class TownVerdict(msgspec.Struct, frozen=True, kw_only=True):
    """The violations of four properties of a simulated run. An empty list means that one holds.

    The properties are that all nodes converge, no acknowledged entry is lost, no honest author's
    chain is frozen, and every fork is proven.
    """

    heads_converged: list[str]
    nothing_acknowledged_lost: list[str]
    no_honest_author_frozen: list[str]
    forks_proven: list[str]

    @property
    def holds(self) -> bool:
        return not any(violations for _, violations in self.each())

    def each(self) -> list[tuple[str, list[str]]]:
        """Return (description, violations) for each property."""
        return [
            ("all hold the same heads", self.heads_converged),
            ("nothing acknowledged is lost", self.nothing_acknowledged_lost),
            ("no honest author is frozen", self.no_honest_author_frozen),
            ("every fork is proven wherever its chain is kept", self.forks_proven),
        ]


def check_properties(
    honest: Sequence[SimulatedNode],
    reach: Callable[[SimulatedNode], Sequence[str]],
    acknowledged: Mapping[bytes, Sequence[bytes]],
    forkers: Sequence[SimulatedNode],
) -> TownVerdict:
    """Check the nodes' stores for convergence, lost entries and the handling of forks.

    No honest author's chain may be frozen, and every fork must be proven.

    Args:
        honest: the honest nodes, all of which must be running.
        reach: returns the names of the nodes that should store a given node's chain.
        acknowledged: the IDs of the entries that each author's node acknowledged, by author key.
        forkers: the nodes that have forked their chains.
    """
    by_name = {villager.name: villager for villager in honest}
    names_by_key = {villager.key.public: villager.name for villager in honest}
    behind: list[str] = []
    lost: list[str] = []
    for lister in honest:
        author = lister.key.public
        if not acknowledged.get(author):
            continue
        head = lister.store.head(author)
        for name in reach(lister):
            stored_head = by_name[name].store.head(author)
            if stored_head != head:
                behind.append(
                    f"{name} has {stored_head and stored_head.seq} of {lister.name},"
                    f" not {head and head.seq}"
                )
            lost += [
                f"{name} lacks {entry_id.hex()[:12]} of {lister.name}"
                for entry_id in acknowledged[author]
                if by_name[name].store.record(entry_id) is None
            ]
    frozen = [
        f"{villager.name} holds {names_by_key[author]} for false"
        for villager in honest
        for author in villager.store.frozen()
        if author in names_by_key
    ]
    unproven = [
        f"{name} believes {forker.name}"
        for forker in forkers
        for name in reach(forker)
        if by_name[name].store.frozen_from(forker.key.public) is None
    ]
    return TownVerdict(
        heads_converged=_truncate(behind),
        nothing_acknowledged_lost=_truncate(lost),
        no_honest_author_frozen=_truncate(frozen),
        forks_proven=_truncate(unproven),
    )


def _truncate(violations: list[str]) -> list[str]:
    omitted = len(violations) - _LISTED_MAX
    return [*violations[:_LISTED_MAX], f"and {omitted} more"] if omitted > 0 else violations
