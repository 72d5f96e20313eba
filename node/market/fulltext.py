"""Full-text search of listings, using an on-disk index that is kept in sync with the order books.

Changes are buffered in memory and written in batches by a thread. A search first flushes the
buffer, unless it is very large. At start-up, and after the buffer has overflowed, the index is
reconciled with the order books and any missing text is read from the ledger.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Final, TypeVar

import numpy as np
import trio
from numpy.typing import NDArray

from passby.geo.book_lots import BookLot, Side
from passby.geo.cells import distance_m
from passby.geo.match_score import DISTANCE_HALF_M
from passby.geo.order_book import Book
from passby.ledger.fulltext_sqlite import LotText, TextIndex
from passby.ledger.open_lots import said_in
from passby.ledger.reader_sqlite import SqliteReader
from passby.node import _wakeups
from passby.node.market.limits import TEXT_BATCH
from passby.node.storage.chains import Chains
from passby.protocol.errors import LocalError
from passby.protocol.payloads import Offer, Request

TEXT_PENDING_MAX: Final = 16_384
"""Maximum number of listings whose index updates are buffered, at about 1 kB each.

Further updates are dropped and later recovered from the ledger.
"""
TEXT_AWAITED_MAX: Final = 2_000
"""Maximum number of buffered index updates that a search waits for, a fraction of a second's work.

After a restore there can be 100,000. The search then runs without waiting, and finds those listings
only by product type.
"""
TEXT_EVERY_S: Final = 0.5
"""Minimum seconds between background flushes of the full-text index."""
_BUFFERED_MAX_S: Final = 60
"""Seconds between flushes of less than a full batch. A search or an erasure flushes at once.

Even a flush of one listing writes about 50 kB. Updates lost in a crash are read from the ledger.
"""
TEXT_MATCHES_MAX: Final = 5_000
"""Maximum number of full-text hits ranked per search, at 2 µs each.

If there are more hits, the nearest ones are returned instead.
"""

log = logging.getLogger(__name__)
T = TypeVar("T")
_ID_BYTES = 32


class WordSearch:
    """Full-text search over the open listings, with buffered index updates.

    Args:
        path: the index file. With None, the index is in memory and is only updated on demand, such
            as during a search.
        chains: the ledger, from which the text of listings missing from the index is read.
    """

    def __init__(self, path: Path | None, chains: Chains) -> None:
        self._path = path
        self._chains = chains
        self._index: TextIndex | None = None
        self._pending: dict[bytes, LotText | None] = {}
        self._erased: set[bytes] = set()
        self._needs_reconcile = True
        """Whether updates may have been missed, so the index must be reconciled with the books."""
        self._index_lock = trio.Lock()
        self._wakeup = _wakeups.Wakeup()

    def put(self, lot: BookLot, said: Offer | Request) -> None:
        """Queue a listing that was added to an order book for indexing. `said` is its payload."""
        if self._has_room(lot.id):
            self._pending[lot.id] = _lot_text(lot.id, lot.side, lot.cell, said)

    def drop(self, lot_id: bytes) -> None:
        """Queue a listing that has left its order book for removal from the index."""
        if self._has_room(lot_id):
            self._pending[lot_id] = None

    def erase(self, lot_id: bytes) -> None:
        """Queue a listing for secure deletion, so that none of its words remain in the file."""
        self._pending.pop(lot_id, None)
        self._erased.add(lot_id)
        self._wakeup.set()

    async def flush_erasures(self) -> None:
        """Return once the listings that were passed to `erase` have left the file."""
        await self._write(1)
        async with self._index_lock:
            pass  # another task may still be writing them

    def _has_room(self, lot_id: bytes) -> bool:
        if not self._pending or len(self._pending) + 1 >= TEXT_BATCH:
            self._wakeup.set()
        if len(self._pending) < TEXT_PENDING_MAX or lot_id in self._pending:
            return True
        self._needs_reconcile = True
        return False

    async def run(self, books: Callable[[], tuple[Book, Book] | None]) -> None:
        """Flush queued updates in batches until cancelled, and then close the index.

        Returns at once if the index is in memory.

        Args:
            books: returns the order books to reconcile with, or None until they are loaded.
        """
        if self._path is None:
            return
        try:
            due_s = trio.current_time()
            while True:
                if self._is_urgent() or (self._pending and trio.current_time() >= due_s):
                    await self._sync_once(books)
                    due_s = trio.current_time() + _BUFFERED_MAX_S
                    await trio.sleep(TEXT_EVERY_S)
                elif self._pending:
                    await self._wakeup.wait(due_s)
                else:
                    await self._wakeup.wait()
                    due_s = trio.current_time() + _BUFFERED_MAX_S
        finally:
            # Close the file before returning: the data directory may be deleted as soon as the node
            # stops.
            with trio.CancelScope(shield=True):
                with suppress(LocalError):
                    await self._write(1)
                async with self._index_lock:
                    if self._index is not None:
                        await trio.to_thread.run_sync(self._index.close)
                        self._index = None

    def _is_urgent(self) -> bool:
        return self._needs_reconcile or bool(self._erased) or len(self._pending) >= TEXT_BATCH

    async def _sync_once(self, books: Callable[[], tuple[Book, Book] | None]) -> None:
        try:
            await self._write()
            loaded_books = books() if self._needs_reconcile else None
            if loaded_books is not None:
                await self._reconcile(loaded_books)
        except LocalError as error:
            # Logging is enough, because a search reports the same error to the user.
            log.warning("full-text search is unavailable: %s", error)

    async def settle(self, books: tuple[Book, Book]) -> None:
        """Flush queued index updates, and reconcile with the order books if any were missed."""
        await self._write()
        if self._needs_reconcile:
            await self._reconcile(books)

    async def find(
        self, side: Side, typed: str, home: int, books: tuple[Book, Book]
    ) -> list[tuple[int, int]]:
        """Return (index row, distance in metres) of listings with all words in `typed`.

        The best come first, with text relevance and closeness to `home` weighted equally. If there
        are more than `TEXT_MATCHES_MAX` hits, that many of the nearest are returned instead. The
        result may include listings that have just been removed. Use `ids` to convert rows to
        listing IDs.
        """
        if self._path is None:
            await self._write()
        elif len(self._pending) <= TEXT_AWAITED_MAX:
            # Flush only what is queued now, because updates keep arriving while the books load.
            await self._write(len(self._pending) // TEXT_BATCH + 1)
        if self._needs_reconcile and self._path is None:
            await self._reconcile(books)
        async with self._index_lock:
            return await self._with_index(lambda index: ranked(index, side, typed, home))

    def are_enough(self, found: Sequence[object]) -> bool:
        """Return whether `found` has reached the cap on hits per search, `TEXT_MATCHES_MAX`."""
        return len(found) >= TEXT_MATCHES_MAX

    async def ids(self, rows: Sequence[int]) -> dict[int, bytes]:
        """Map index rows from `find` to listing IDs, omitting rows that have since been removed."""
        async with self._index_lock:
            return await self._with_index(lambda index: index.ids_of(rows))

    async def _reconcile(self, books: tuple[Book, Book]) -> None:
        """Reconcile the index with the order books by adding and removing listings."""
        self._needs_reconcile = False
        book_ids = [book.held_ids() for book in books]
        async with self._index_lock:
            extra, missing = await self._with_index(
                lambda index: _differences(index.ids(), book_ids)
            )
        for start in range(0, len(extra), TEXT_BATCH):
            await self._repair_batch([], extra[start : start + TEXT_BATCH], books)
        for start in range(0, len(missing), TEXT_BATCH):
            await self._repair_batch(missing[start : start + TEXT_BATCH], [], books)

    async def _repair_batch(
        self, lacking: list[bytes], extra: list[bytes], books: tuple[Book, Book]
    ) -> None:
        """Add the listings in `lacking` to the index, and remove those in `extra`."""
        async with self._index_lock:
            # Any listing removed from a book after this point is queued and dropped later.
            still_open = [lot_id for lot_id in lacking if any(lot_id in book for book in books)]
            removed = [lot_id for lot_id in extra if not any(lot_id in book for book in books)]
            texts = await self._with_reader(lambda reader: list(_read_texts(reader, still_open)))
            erased = await self._with_reader(lambda reader: _erased(reader, removed))
            await self._with_index(partial(_update, fresh=texts, gone=removed, erased=erased))

    async def _write(self, batches: int | None = None) -> None:
        """Flush queued updates to the index: all of them, or at most `batches` batches."""
        while (self._pending or self._erased) and batches != 0:
            batches = None if batches is None else batches - 1
            # Shielded, because a dequeued update that is not written would be missing until the
            # next start.
            async with self._index_lock:
                with trio.CancelScope(shield=True):
                    batch = list(islice(self._pending.items(), TEXT_BATCH))
                    for lot_id, _ in batch:
                        del self._pending[lot_id]
                    erased, self._erased = list(self._erased), set()
                    added = [text for _, text in batch if text is not None]
                    removed = [lot_id for lot_id, text in batch if text is None]
                    await self._with_index(
                        partial(_update, fresh=added, gone=removed, erased=erased)
                    )

    async def _with_index(self, work: Callable[[TextIndex], T]) -> T:
        """Call `work` with the index. If that fails, clear the index for rebuilding and retry."""

        def attempt() -> T:
            if self._index is None:
                self._index = TextIndex(self._path)
            return work(self._index)

        def attempt_twice() -> T:
            try:
                return attempt()
            except LocalError as error:
                log.warning("rebuilding the full-text index: %s", error)
                self._needs_reconcile = True
                if self._index is not None:
                    self._index.clear()
                return attempt()

        if self._path is None:
            return attempt_twice()
        try:
            return await trio.to_thread.run_sync(attempt_twice)
        finally:
            if self._needs_reconcile:
                self._wakeup.set()

    async def _with_reader(self, work: Callable[[SqliteReader], T]) -> T:
        if self._path is None:
            return work(self._chains.reader)
        return await self._chains.read(work)


def _update(index: TextIndex, fresh: list[LotText], gone: list[bytes], erased: list[bytes]) -> None:
    if gone:
        index.drop(gone)
    if fresh:
        index.put(fresh)
    if erased:
        index.drop(erased, wiped=True)


def ranked(index: TextIndex, side: Side, typed: str, home: int) -> list[tuple[int, int]]:
    """Search the index, and return (index row, distance in metres) pairs, best first.

    The rank combines text relevance with closeness to `home`. If there are more than
    `TEXT_MATCHES_MAX` hits, the nearest are returned instead.
    """
    hits = index.find(side, typed, TEXT_MATCHES_MAX)
    if hits.is_cut:
        return _nearest(index, side, typed, home)
    away_m = {cell: distance_m(home, cell) for cell in set(hits.cells)}
    best = max(hits.scores, default=0.0)
    ranked = []
    for row, cell, score in zip(hits.numbers, hits.cells, hits.scores, strict=True):
        proximity = DISTANCE_HALF_M / (DISTANCE_HALF_M + away_m[cell])
        ranked.append((-score / best * proximity if best > 0 else -proximity, row, away_m[cell]))
    ranked.sort()
    return [(row, distance) for _, row, distance in ranked]


def _nearest(index: TextIndex, side: Side, typed: str, home: int) -> list[tuple[int, int]]:
    results: list[tuple[int, int]] = []
    for away_m, cell in sorted((distance_m(home, cell), cell) for cell in index.cells()):
        capacity = TEXT_MATCHES_MAX - len(results)
        results += ((row, away_m) for row in index.find_at(side, typed, cell, capacity))
        if len(results) >= TEXT_MATCHES_MAX:
            break
    return results


def _differences(index_ids: bytes, book_ids: list[bytes]) -> tuple[list[bytes], list[bytes]]:
    """Return the IDs that are only in the index, and the IDs that are only in the order books."""
    in_index = np.frombuffer(index_ids, f"S{_ID_BYTES}")
    in_books = np.frombuffer(b"".join(book_ids), f"S{_ID_BYTES}")
    extra = np.setdiff1d(in_index, in_books, assume_unique=True)
    missing = np.setdiff1d(in_books, in_index, assume_unique=True)
    return _restore_padding(np.sort(extra)), _restore_padding(np.sort(missing))


def _restore_padding(ids: NDArray[np.bytes_]) -> list[bytes]:
    """Restore the trailing zero bytes of IDs, which NumPy strips as padding."""
    return [lot_id.ljust(_ID_BYTES, b"\0") for lot_id in ids.tolist()]


def _erased(reader: SqliteReader, ids: list[bytes]) -> list[bytes]:
    """Return the listing IDs in `ids` whose ledger entry is stored but whose payload is erased."""
    records = ((lot_id, reader.record(lot_id)) for lot_id in ids)
    return [lot_id for lot_id, record in records if record is not None and record.payload is None]


def _read_texts(reader: SqliteReader, ids: list[bytes]) -> Iterator[LotText]:
    for lot_id in ids:
        payload = said_in(reader.record(lot_id))
        if payload is not None:
            side = Side.OFFER if isinstance(payload, Offer) else Side.REQUEST
            yield _lot_text(lot_id, side, payload.cell, payload)


def _lot_text(lot_id: bytes, side: Side, cell: int, payload: Offer | Request) -> LotText:
    return LotText(
        lot_id, side, cell, payload.name, payload.brand or "", payload.category, payload.text or ""
    )
