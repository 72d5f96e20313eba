"""Queues for entries that peers have sent and the ledger has yet to store.

Each sync session has a `FrameQueue`, and a node's queues share the limits of one `SyncBacklog`.
Entries of different chains may be stored in any order, but each chain's order is preserved.
"""

from __future__ import annotations

import math
from collections import Counter, deque
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

import trio

from passby.ledger.sync_events import Received
from passby.node.storage.batching import BatchPace
from passby.node.storage.chains import Chains
from passby.node.storage.limits import BULK_MIN
from passby.node.storage.trade_queries import parties_of
from passby.protocol.entry import Entry, read_records
from passby.protocol.entry_types import TRADE_TYPES, EntryType
from passby.protocol.errors import LocalError, RemoteError
from passby.protocol.limits import CREDIT_MAX, ENTRIES_PER_FRAME_MAX
from passby.protocol.sync_messages import RecordPlace, joined, places

BACKLOG_BYTES_MAX: Final = 2 * CREDIT_MAX
"""Bytes queued by all sessions at which those with a long queue stop reading.

Flow control alone would allow `CREDIT_MAX` per peer.
"""
BEHIND_S: Final = 2.0
"""Seconds that an entry may wait before the node reports that it is behind."""
_DOWNLOAD_MIN: Final = CREDIT_MAX // 2
"""Bytes in large frames that distinguish a download of history from a backlog of new entries."""
_OVERLOAD_DELAY_S: Final = 0.5
"""Seconds of waiting that indicate overload: twice the longest batching interval."""
_OVERLOAD_HOLD_S: Final = 60.0
"""Seconds for which an overload is assumed to continue, since peers are catching up too."""
_BULK_WRITES_MAX: Final = 2
"""Bulk transactions in flight: enough to keep the disk busy. The user's appends wait for them."""


class SyncBacklog:
    """The state that all sync sessions of a node share."""

    def __init__(self, pace: BatchPace) -> None:
        self.queues: set[FrameQueue] = set()
        """The queues that have unstored frames."""
        self.bulk_writes = trio.Semaphore(_BULK_WRITES_MAX)
        self._pace = pace
        self._overloaded_until_s = -math.inf
        self._last_write_s = -math.inf

    @property
    def size(self) -> int:
        """The number of bytes that are waiting for a transaction."""
        return sum(queue.size for queue in self.queues)

    @property
    def entries(self) -> int:
        """The number of unstored entries, including duplicates."""
        return sum(queue.entries for queue in self.queues)

    @property
    def delay_s(self) -> float:
        """The time for which the oldest unstored entry has waited."""
        return max((queue.delay_s for queue in self.queues), default=0.0)

    @property
    def is_behind(self) -> bool:
        return self.delay_s >= BEHIND_S

    @property
    def is_overloaded(self) -> bool:
        """Whether writes are queuing up, or did so recently."""
        # Only a prompt write ends an overload. Silence may mean that connections have timed out.
        return self._pace.is_behind or self._last_write_s < self._overloaded_until_s

    def note_load(self) -> None:
        """Update `is_overloaded`. Call this at the end of each shared transaction."""
        self._last_write_s = trio.current_time()
        # The pace takes several transactions to adapt, and a very slow node needs to know sooner.
        is_downloading = self.bulk_writes.value < _BULK_WRITES_MAX
        if self._pace.is_behind or (self.delay_s >= _OVERLOAD_DELAY_S and not is_downloading):
            self._overloaded_until_s = self._last_write_s + _OVERLOAD_HOLD_S

    def has(self, author: bytes) -> bool:
        """Return whether entries of this chain have arrived and are not stored yet."""
        return any(queue.has(author) for queue in self.queues)


class Queued(NamedTuple):
    frame: Received
    arrived_s: float


class FrameQueue:
    """One session's unstored frames. Each is `put`, then returned by `take`, then `done`."""

    def __init__(self, backlog: SyncBacklog) -> None:
        self.size = 0
        """The number of bytes that have not been taken."""
        self.entries = 0
        self._backlog = backlog
        self._promoted: deque[Queued] = deque()
        self._waiting: deque[Queued] = deque()
        self._taken: deque[Queued] = deque()
        self._frames_by_author = Counter[bytes]()

    def __len__(self) -> int:
        """Return the number of frames that have not been taken."""
        return len(self._promoted) + len(self._waiting)

    def has(self, author: bytes) -> bool:
        return author in self._frames_by_author

    @property
    def delay_s(self) -> float:
        now_s, stages = trio.current_time(), (self._taken, self._promoted, self._waiting)
        return max((now_s - stage[0].arrived_s for stage in stages if stage), default=0.0)

    @property
    def is_full(self) -> bool:
        """Whether the session should stop reading. A peer that sends little is always read."""
        return self.size >= BULK_MIN and self._backlog.size >= BACKLOG_BYTES_MAX

    @property
    def is_bulk(self) -> bool:
        """Whether the next frames should be stored as a bulk transfer.

        That needs a second process and long transactions, which an overloaded node avoids.
        """
        if self.size < BULK_MIN or self._promoted:
            return False
        if not self._backlog.is_overloaded:
            return True
        sizes = (queued.frame.size for queued in (*self._taken, *self._waiting))
        return sum(size for size in sizes if size >= BULK_MIN) >= _DOWNLOAD_MIN

    def put(self, frame: Received) -> None:
        self._waiting.append(Queued(frame, trio.current_time()))
        self.size += frame.size
        self.entries += frame.count
        self._frames_by_author.update(frame.authors)
        self._backlog.queues.add(self)

    def promote(self, authors: set[bytes]) -> None:
        """Move all waiting entries of these chains ahead of the others."""
        waiting, self._waiting = self._waiting, deque()
        for queued in waiting:
            if authors.isdisjoint(queued.frame.authors):
                self._waiting.append(queued)
            elif authors.issuperset(queued.frame.authors):
                self._promoted.append(queued)
            else:
                chosen, rest = _split(queued.frame, authors)
                self._promoted.append(Queued(chosen, queued.arrived_s))
                self._waiting.append(Queued(rest, queued.arrived_s))

    def take(self, max_bytes: int) -> list[Received]:
        """Return the next frames that fit into `max_bytes`, and at least one if there is any."""
        group: list[Received] = []
        size = 0
        while stage := self._promoted or self._waiting:
            frame = stage[0].frame
            if group and size + frame.size > max_bytes:
                break
            self._taken.append(stage.popleft())
            group.append(frame)
            size += frame.size
        self.size -= size
        return group

    def done(self, group: Iterable[Received]) -> None:
        """Forget frames that were stored or discarded, in the order in which they were taken."""
        for frame in group:
            self._taken.popleft()
            self.entries -= frame.count
            for author in frame.authors:
                self._frames_by_author[author] -= 1
                if not self._frames_by_author[author]:
                    del self._frames_by_author[author]
        if not self and not self._taken:
            self._backlog.queues.discard(self)


def _split(frame: Received, authors: set[bytes]) -> tuple[Received, Received]:
    """Divide a frame and its credit between these chains and the others. Runs stay whole."""

    def part(records: Sequence[RecordPlace], size: int) -> Received:
        chains = frozenset(record.author for record in records)
        return Received(joined(frame.packed, records), len(records), size, chains)

    records = places(frame.packed, ENTRIES_PER_FRAME_MAX)
    chosen = [record for record in records if record.author in authors]
    rest = [record for record in records if record.author not in authors]
    size = sum(record.size for record in chosen)
    return part(chosen, size), part(rest, frame.size - size)


def trading_partners(frame: Received, chains: Chains) -> set[bytes]:
    """Return the authors of the frame's steps in this device's trades, including new requests.

    The frame is unverified, so the result may decide only the order of work.
    """
    try:
        entries = [record.entry for record in read_records(frame.packed, ENTRIES_PER_FRAME_MAX)]
    except RemoteError:
        return set()  # reported when the frame is validated
    steps = [entry for entry in entries if entry.body.type in TRADE_TYPES and entry.body.refs]
    return {step.author for step in steps if _is_party_to(step, chains)}


def _is_party_to(step: Entry, chains: Chains) -> bool:
    with suppress(LocalError):  # the proposal is not stored, or is damaged
        if step.body.type != EntryType.PROPOSE:
            return chains.author in parties_of(chains, step.body.refs[0])
        offers = filter(None, map(chains.reader.record, step.body.refs))
        return any(offer.entry.author == chains.author for offer in offers)
    return False
