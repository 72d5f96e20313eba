"""What a run is judged by: who heard of what when, and what that took."""

from __future__ import annotations

import time
from array import array
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final

import msgspec
import trio

from passby.node.lab.simulate.node_cluster import Villager
from passby.node.network.interface import PeerId
from passby.protocol.entry import Record

IN_TIME_S: Final = 5.0
"""What is later than this is late: somebody waits before a screen."""


class Deliveries:
    """When each acknowledged entry reached each node that it concerns."""

    def __init__(self) -> None:
        self.said_at_s: dict[bytes, float] = {}
        self.concerned: dict[bytes, int] = {}
        self._waiting: dict[bytes, dict[PeerId, None]] = {}
        self.late_s: dict[PeerId, array[float]] = {}

    def watch(self, villager: Villager) -> None:
        """Note what reaches this participant from now on."""
        delays = self.late_s.setdefault(villager.name, array("d"))
        waiting, said_at_s, name = self._waiting, self.said_at_s, villager.name

        def heard(records: Sequence[Record]) -> None:
            for record in records:
                names = waiting.get(record.entry.id)
                if names is not None and name in names:
                    del names[name]
                    delays.append(trio.current_time() - said_at_s[record.entry.id])

        villager.participant.chains.on_records(heard)

    def said(self, entry_id: bytes, at_s: float, to: Iterable[PeerId]) -> None:
        """Take an entry that was acknowledged, whom it concerns, and when its saying began."""
        self.said_at_s[entry_id] = at_s
        self._waiting[entry_id] = dict.fromkeys(to)
        self.concerned[entry_id] = len(self._waiting[entry_id])

    def missing(self, villagers: Sequence[Villager]) -> int:
        """Return how many entries are still lacking, over all nodes."""
        by_name = {villager.name: villager for villager in villagers}
        for entry_id, names in self._waiting.items():
            for name in list(names):
                # What was told of while its node was down has come as well.
                if by_name[name].store.record(entry_id) is not None:
                    del names[name]
                    self.late_s[name].append(trio.current_time() - self.said_at_s[entry_id])
        return sum(map(len, self._waiting.values()))


class Traffic:
    """Bytes and messages that each node has sent; a `NetworkTrace`."""

    def __init__(self) -> None:
        self.bytes: Counter[PeerId] = Counter()
        self.messages: Counter[PeerId] = Counter()

    def __call__(self, at_s: float, what: str, source: PeerId, target: PeerId, size: int) -> None:
        del at_s, target
        if what in {"sent", "stream"}:
            self.bytes[source] += size
            self.messages[source] += 1

    def clear(self) -> None:
        """Begin again."""
        self.bytes.clear()
        self.messages.clear()


class NodeFigures(msgspec.Struct, frozen=True, kw_only=True):
    """What one node saw and did while entries were made."""

    name: str
    cell: str
    heard: int
    p50_ms: float | None
    p99_ms: float | None
    bytes_per_s: float
    messages_per_s: float


class Figures(msgspec.Struct, frozen=True, kw_only=True):
    """What all nodes together saw and did; per node and virtual second where it says so.

    Of the first `busy_s` virtual seconds, in which entries are made, are traffic and CPU time.
    `percentiles_ms` are the latencies that 0, 1, 2 ... 100 % stay within.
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
    """Time, real and virtual, and this process's CPU time, from when it was made."""

    def __init__(self) -> None:
        self._cpu_s = time.process_time()
        self._real_s = time.perf_counter()
        self._virtual_s = trio.current_time()

    @property
    def cpu_s(self) -> float:
        """CPU seconds since then."""
        return time.process_time() - self._cpu_s

    @property
    def real_s(self) -> float:
        """Seconds since then."""
        return time.perf_counter() - self._real_s

    @property
    def virtual_s(self) -> float:
        """Simulated seconds since then."""
        return trio.current_time() - self._virtual_s


def percentile_ms(delays_s: Sequence[float], share: float) -> float | None:
    """Return the delay that so large a share stays within, milliseconds; None of none.

    `delays_s` ascend.
    """
    if not delays_s:
        return None
    return 1000 * delays_s[min(len(delays_s) - 1, int(share * len(delays_s)))]


# --- What must hold at the end of a run, whatever faults there were ------------------------------

_NAMED_MAX: Final = 3
"""Cases that are named for each property that fails."""


class TownVerdict(msgspec.Struct, frozen=True, kw_only=True):
    """For each property, the cases that break it; none where it holds."""

    heads_converged: list[str]
    nothing_acknowledged_lost: list[str]
    no_honest_author_frozen: list[str]
    forks_proven: list[str]

    @property
    def holds(self) -> bool:
        return not any(found for _, found in self.each())

    def each(self) -> list[tuple[str, list[str]]]:
        """Return each property in words, with the cases that break it."""
        return [
            ("all hold the same heads", self.heads_converged),
            ("nothing acknowledged is lost", self.nothing_acknowledged_lost),
            ("no honest author is frozen", self.no_honest_author_frozen),
            ("every fork is proven wherever its chain is kept", self.forks_proven),
        ]


def judged(
    honest: Sequence[Villager],
    reach: Callable[[Villager], Sequence[str]],
    acknowledged: Mapping[bytes, Sequence[bytes]],
    forkers: Sequence[Villager],
) -> TownVerdict:
    """Compare what all stores hold with what they should.

    Args:
        honest: nodes that are up.
        reach: names of the nodes that keep what a villager lists.
        acknowledged: author -> ids of its entries that were acknowledged to it.
        forkers: who has written two entries with one number.
    """
    by_name = {villager.name: villager for villager in honest}
    keys = {villager.key.public: villager.name for villager in honest}
    behind: list[str] = []
    lost: list[str] = []
    for lister in honest:
        author = lister.key.public
        if not acknowledged.get(author):
            continue
        head = lister.store.head(author)
        for name in reach(lister):
            held = by_name[name].store.head(author)
            if held != head:
                behind.append(
                    f"{name} has {held and held.seq} of {lister.name}, not {head and head.seq}"
                )
            lost += [
                f"{name} lacks {entry_id.hex()[:12]} of {lister.name}"
                for entry_id in acknowledged[author]
                if by_name[name].store.record(entry_id) is None
            ]
    frozen = [
        f"{one.name} holds {keys[author]} for false"
        for one in honest
        for author in one.store.frozen()
        if author in keys
    ]
    believed = [
        f"{name} believes {liar.name}"
        for liar in forkers
        for name in reach(liar)
        if by_name[name].store.frozen_from(liar.key.public) is None
    ]
    return TownVerdict(
        heads_converged=_some(behind),
        nothing_acknowledged_lost=_some(lost),
        no_honest_author_frozen=_some(frozen),
        forks_proven=_some(believed),
    )


def _some(found: list[str]) -> list[str]:
    more = len(found) - _NAMED_MAX
    return [*found[:_NAMED_MAX], f"and {more} more"] if more > 0 else found
