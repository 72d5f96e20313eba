"""Ranks unverified provider records, so that a real neighbour is dialled before a flood.

Records are free to make, and only a dial tells a true one from a false one. Each record therefore
gets a cost, and the cheapest is dialled first:

    cost = new * bit_length(same_group) * FAILURE_COST ** failures

`new` is the number of records that its lookup returned for the first time, and `same_group` is the
number of those in its network group.

A neighbour who announces on an ordinary day arrives alone and costs 1. One that arrives together
with a flood still wins if the flood comes from a few networks. This module does no I/O.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from passby.node.features.discovery.public.client import Record
from passby.node.features.discovery.public.servers import network_group
from passby.node.network.interface import PeerId

CANDIDATES_MAX: Final = 4096
"""Maximum number of records remembered, with their failures. The most costly are evicted."""
CANDIDATE_TTL_S: Final = 24 * 3600
"""Seconds after which a record is forgotten, unless a lookup has returned it again."""
FAILURE_COST: Final = 16
"""Factor by which each failure increases a record's cost.

It exceeds the largest group factor, so that all records of one lookup are tried before any retry.
"""
RETRY_FACTOR: Final = 6
"""Factor by which each failure increases a record's backoff."""
RETRY_FIRST_S: Final = 5
"""Seconds before the first retry. A neighbour's relay or router may not have been ready."""
RETRY_MAX_S: Final = 6 * 3600
_FAILURES_COUNTED_MAX: Final = 8


@dataclass(slots=True)
class Candidate:
    """A record that may be dialled, or resolved if it has no address.

    Attributes:
        cell: the topic cell that it was found in, or None for a missing neighbour.
        weight: its cost before any failure. 0 for a missing neighbour.
        seen_s: when a lookup last returned it.
        not_before_s: the earliest time for the next attempt.
    """

    record: Record
    cell: int | None
    weight: int
    seen_s: float
    failures: int = 0
    not_before_s: float = 0.0

    @property
    def cost(self) -> int:
        """The rank among the candidates. Lower is better."""
        return int(self.weight * FAILURE_COST**self.failures)


class Candidates:
    """A bounded table of candidates. All times must come from the same monotonic clock."""

    def __init__(self) -> None:
        self._entries: dict[Record, Candidate] = {}

    def __len__(self) -> int:
        return len(self._entries)

    def add(self, records: Sequence[Record], cell: int, now_s: float) -> None:
        """Add the result of one lookup. Records of equal cost are tried in the given order."""
        groups = {
            record: network_group(record.address)
            for record in records
            if record not in self._entries
        }
        sizes = Counter(groups.values())
        for record in records:
            if record in groups:
                weight = len(groups) * sizes[groups[record]].bit_length()
                self._entries[record] = Candidate(record, cell, weight, now_s)
            self._entries[record].seen_s = now_s
        self._trim()

    def add_missing(self, peer: PeerId, now_s: float, address: str = "") -> None:
        """Add a known neighbour ahead of all strangers. Without an address, one is looked up."""
        record = Record(peer, address)
        entry = self._entries.setdefault(record, Candidate(record, None, 0, now_s))
        entry.cell, entry.weight, entry.seen_s = None, 0, now_s
        self._trim()

    def resolved(self, candidate: Candidate, records: Iterable[Record], now_s: float) -> None:
        """Add the addresses that were looked up for a candidate, and back off from it."""
        for record in records:
            new = Candidate(record, candidate.cell, candidate.weight, now_s)
            self._entries.setdefault(record, new).seen_s = now_s
        self._back_off(candidate, now_s)
        self._trim()

    def failed(self, candidate: Candidate, now_s: float) -> None:
        """Back off from an address, and schedule a lookup in case the peer has a newer one."""
        self._back_off(candidate, now_s)
        record = Record(candidate.record.peer, "")
        if record not in self._entries and len(self._entries) < CANDIDATES_MAX:
            self._entries[record] = Candidate(record, candidate.cell, candidate.cost, now_s)

    def reject(self, peer: PeerId) -> None:
        """Stop trying a peer's records for as long as they are remembered."""
        for entry in self._entries.values():
            if entry.record.peer == peer:
                entry.failures, entry.not_before_s = _FAILURES_COUNTED_MAX, float("inf")

    def remove(self, peers: Collection[PeerId]) -> dict[PeerId, int | None]:
        """Remove the records of these peers, and return the cell of each peer that had one."""
        removed = [entry for entry in self._entries.values() if entry.record.peer in peers]
        for entry in removed:
            del self._entries[entry.record]
        return {entry.record.peer: entry.cell for entry in removed}

    def expire(self, now_s: float) -> None:
        """Forget the records that no lookup has returned for CANDIDATE_TTL_S."""
        for entry in list(self._entries.values()):
            if now_s - entry.seen_s > CANDIDATE_TTL_S:
                del self._entries[entry.record]

    def best(self, now_s: float, is_wanted: Callable[[Candidate], bool]) -> Candidate | None:
        """Return the cheapest wanted candidate that is not backing off, or None."""
        due = (entry for entry in self._entries.values() if entry.not_before_s <= now_s)
        return min(filter(is_wanted, due), key=lambda entry: entry.cost, default=None)

    def _next_attempt_s(self, is_wanted: Callable[[Candidate], bool]) -> float:
        """Return the earliest end of a wanted candidate's backoff."""
        wanted = filter(is_wanted, self._entries.values())
        return min((entry.not_before_s for entry in wanted), default=float("inf"))

    def _back_off(self, candidate: Candidate, now_s: float) -> None:
        backoff_s = min(RETRY_MAX_S, RETRY_FIRST_S * RETRY_FACTOR**candidate.failures)
        candidate.not_before_s = now_s + backoff_s
        candidate.failures = min(_FAILURES_COUNTED_MAX, candidate.failures + 1)

    def _trim(self) -> None:
        if len(self._entries) > CANDIDATES_MAX:
            ranked = sorted(self._entries.values(), key=lambda entry: (entry.cost, -entry.seen_s))
            self._entries = {entry.record: entry for entry in ranked[:CANDIDATES_MAX]}
