"""The queue of order book updates that are deferred while the node catches up with its peers.

After a night offline, thousands of entries arrive within seconds. Writing them to the ledger has
priority, because peers are waiting for it, and the order books follow in small batches. The backlog
has two kinds of work:

- `news`: entries that were stored individually. Subscribers are later notified of each new listing
  among them.
- `places`: the chain positions of offers and requests that arrived by bulk sync. Their current
  state is read from the ledger.

Individual entries are deferred only while more keep arriving, and for at most `BOOKS_LATEST_S`. If
more than `market.STALE_MAX` positions are queued, bulk sync blocks until the order books catch up.

An import uses the same queue to index a large commit without blocking the event loop.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Container, Sequence
from contextlib import asynccontextmanager
from typing import Final, NamedTuple

import trio

from passby.ledger.frame_ingest import AffectedRecords
from passby.node.callbacks import Callbacks
from passby.node.market.limits import BOOKS_REST_S
from passby.node.storage.limits import BULK_PAUSE_S, BULK_SLICE, LOAD_SLICE
from passby.protocol.entry import Record

LOTS_TOLD_MAX: Final = 64
"""Maximum number of changed listings that are reported individually in one notification round.

This is a quarter of the buffer of an event stream subscriber.
"""
BOOKS_LATER_MAX: Final = 4096
"""Maximum number of new entries whose indexing is deferred while the node is catching up.

This is typically 2 MB, or about 15 seconds at 300 entries per second.
"""
BOOKS_LATEST_S: Final = 10.0
"""Maximum seconds for which indexing of an entry is deferred. Saved searches and matches need it.
"""
_COMMIT_SLICE: Final = 64
"""Number of entries of a large commit to index at a time, at about 0.25 ms per new listing."""
_COMMIT_PAUSE_S: Final = 0.001
"""Seconds between two slices of a large commit. The pause is short because its caller waits."""

LotPlace = tuple[bytes, int]
"""The position of a listing's entry in the ledger: its author and sequence number."""


class BacklogSlice(NamedTuple):
    """One batch of deferred order book updates.

    Attributes:
        news: entries that were stored individually.
        lots: the chain positions of offers that changed in a bulk sync.
        requests: the chain positions of requests that changed in a bulk sync.
    """

    news: Sequence[Record]
    lots: Sequence[LotPlace]
    requests: Sequence[LotPlace]


class Backlog:
    """A queue of ledger changes that have not been applied to the order books yet.

    Args:
        is_behind: returns whether the node is still catching up with entries from its peers.
    """

    def __init__(self, is_behind: Callable[[], bool]) -> None:
        self._is_behind = is_behind
        self._entries: list[Record] = []
        self._lots: dict[LotPlace, None] = {}
        self._requests: dict[LotPlace, None] = {}
        self._waiting_since_s = 0.0
        self._last_entry_s = 0.0
        self._is_draining = False
        self._slicing_blocks = 0
        """Number of `in_slices` blocks that are running."""
        self._has_work = trio.Event()
        self._has_shrunk = trio.Event()

    def __len__(self) -> int:
        return len(self._entries) + len(self._lots) + len(self._requests)

    def try_defer(self, news: Sequence[Record]) -> bool:
        """Try to defer the indexing of new entries, and return whether they were queued.

        Entries are queued while the node is catching up, and so is a large commit during
        `in_slices`, unless the queue is full. After False, the caller must index them itself.
        """
        self._last_entry_s = trio.current_time()
        is_sliced = self._slicing_blocks > 0 and self._is_draining and len(news) > _COMMIT_SLICE
        if not (is_sliced or self._is_behind()) or len(self._entries) + len(news) > BOOKS_LATER_MAX:
            return False
        if not self._entries:
            self._waiting_since_s = self._last_entry_s
        self._entries += news
        self._has_work.set()
        return True

    @asynccontextmanager
    async def in_slices(self) -> AsyncIterator[None]:
        """Queue the large commits that are made within the block, and wait for them at its end.

        A node that is catching up does not wait, because it defers all entries.
        """
        self._slicing_blocks += 1
        try:
            yield
            while self._entries and self._is_draining and not self._is_behind():
                await self._has_shrunk.wait()
        finally:
            self._slicing_blocks -= 1

    async def add(self, places: AffectedRecords, most: int) -> None:
        """Queue bulk-synced listings for indexing, by their positions in their authors' chains.

        Applies backpressure: blocks until at most `most` positions are queued, unless `drain` is
        not running.
        """
        self.put(places.lots, places.requests)
        while self._is_draining and len(self._lots) + len(self._requests) > most:
            await self._has_shrunk.wait()

    def put(self, lots: Sequence[LotPlace], requests: Sequence[LotPlace]) -> None:
        """Queue offers and requests to be read from the ledger, without blocking."""
        self._lots.update(dict.fromkeys(lots))
        self._requests.update(dict.fromkeys(requests))
        self._has_work.set()

    def forget_authors(self, authors: Container[bytes]) -> None:
        """Discard the queued entries of authors whose chains this node no longer stores."""
        self._entries = [record for record in self._entries if record.entry.author not in authors]

    def forget_entry(self, entry_id: bytes) -> None:
        """Discard the queued entry `entry_id`, because its payload was erased."""
        self._entries = [record for record in self._entries if record.entry.id != entry_id]

    async def drain(self, take_in: Callable[[BacklogSlice], None]) -> None:
        """Drain the backlog by calling `take_in` with one batch at a time, until cancelled."""
        self._is_draining = True
        try:
            while True:
                await self._has_work.wait()
                await trio.sleep(self._process_batch(take_in))
        finally:
            # Wake any tasks blocked in `add`, or they would wait for ever.
            self._is_draining = False
            self._has_shrunk.set()

    def _process_batch(self, take_in: Callable[[BacklogSlice], None]) -> float:
        """Pass one batch to `take_in`, and return the number of seconds to pause afterwards."""
        news: list[Record] = []
        may_wait = self._may_defer_entries()
        if not may_wait:
            size = _COMMIT_SLICE if self._slicing_blocks else LOAD_SLICE
            news, self._entries = self._entries[:size], self._entries[size:]
        lots, requests = _pop_newest(self._lots), _pop_newest(self._requests)
        take_in(BacklogSlice(news, lots, requests))
        self._has_shrunk.set()
        self._has_shrunk = trio.Event()
        if lots or requests:
            return BULK_PAUSE_S
        if not self._entries:
            self._has_work = trio.Event()
        if may_wait:
            return BOOKS_REST_S / 4
        return _COMMIT_PAUSE_S if self._slicing_blocks else BULK_PAUSE_S

    def _may_defer_entries(self) -> bool:
        """Return whether to keep deferring indexing: entries still arrive, and none is overdue."""
        now_s = trio.current_time()
        more_come = now_s < self._last_entry_s + BOOKS_REST_S
        return self._is_behind() and more_come and now_s < self._waiting_since_s + BOOKS_LATEST_S

    # Deprecated aliases.
    put_off = try_defer
    work_off = drain


def _pop_newest(places: dict[LotPlace, None]) -> list[LotPlace]:
    """Pop up to `BULK_SLICE` ledger positions of listings from `places`, newest first."""
    return [places.popitem()[0] for _ in range(min(BULK_SLICE, len(places)))]


# Notifications about listings whose remaining quantity changed. Changes are collected and then
# emitted together at the end of each update.
#
# Views that show listings refresh on these notifications. After a night offline, thousands may have
# changed, so a single "many changed" notification replaces the individual ones.

TellLeft = Callable[[bytes | None, int], None]
"""A callback that takes a listing's ID and its available quantity, which is 0 once it is removed.

An ID of None means that many listings have changed.
"""


class ChangedLots:
    """Collects changes to listings' remaining quantities and notifies subscribers in batches."""

    def __init__(self) -> None:
        self._left: dict[bytes, int] = {}
        self.on_left = Callbacks[TellLeft]()
        """Callbacks that `tell` calls with each changed listing's ID and remaining quantity."""

    def note(self, lot_id: bytes, left: int) -> None:
        self._left[lot_id] = left

    def tell(self) -> None:
        """Notify subscribers of the collected changes to listings' quantities, and clear them.

        If more than `LOTS_TOLD_MAX` listings changed, sends one notification with the listing ID
        None instead.
        """
        changes, self._left = self._left, {}
        to_emit = changes if len(changes) <= LOTS_TOLD_MAX else {None: 0}
        for lot_id, remaining in to_emit.items():
            for callback in self.on_left:
                callback(lot_id, remaining)
