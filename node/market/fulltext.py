"""Finding lots by their words: an index on disk, kept in step with the books.

Changes are noted in memory and written in batches, in a thread; a search first has the waiting ones
written, unless they are very many. If too many came at once, or the last run ended in between, the
index is compared with the books, and what it lacks is read from the ledger.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Final, TypeVar

import numpy as np
import trio
from numpy.typing import NDArray

from passby.geo.book_lots import BookLot, Side
from passby.geo.cells import distance_m
from passby.geo.order_book import Book
from passby.geo.score import DISTANCE_HALF_M
from passby.ledger.fulltext_sqlite import LotText, TextIndex
from passby.ledger.lot_views import said_in
from passby.ledger.reader_sqlite import SqliteReader
from passby.node.market.limits import TEXT_BATCH
from passby.node.storage.chains import Chains
from passby.protocol.errors import LocalError
from passby.protocol.payloads import Offer, Request

TEXT_PENDING_MAX: Final = 16_384
"""Lots whose words wait to be written, 1 kB each; beyond, they are read from the ledger later."""
TEXT_AWAITED_MAX: Final = 2_000
"""Lots for whose words a search waits, a fraction of a second. After a restore there are 100,000:
they are written meanwhile, and found by what their names mean."""
TEXT_EVERY_S: Final = 0.5
"""How often words are written; a search has them written first."""
TEXT_MATCHES_MAX: Final = 5_000
"""Matches of one search that are ranked, 2 us each; of commoner words the nearest are taken."""

log = logging.getLogger(__name__)
T = TypeVar("T")
_ID_BYTES = 32


class WordSearch:
    """Finds open lots by words.

    Args:
        path: the file of the index; None keeps it in memory, and does all work during a search.
        chains: where the words of lots are read that were not noted one by one.
    """

    def __init__(self, path: Path | None, chains: Chains) -> None:
        self._path = path
        self._chains = chains
        self._index: TextIndex | None = None
        self._pending: dict[bytes, LotText | None] = {}
        self._erased: set[bytes] = set()
        self._is_behind = True
        """Whether lots may have changed unnoted, so that index and books must be compared."""
        self._one_at_a_time = trio.Lock()

    def put(self, lot: BookLot, said: Offer | Request) -> None:
        """Note the words of a lot that is new in a book."""
        if self._has_room(lot.id):
            self._pending[lot.id] = _words(lot.id, lot.side, lot.cell, said)

    def drop(self, lot_id: bytes) -> None:
        """Note that a lot has left its book."""
        if self._has_room(lot_id):
            self._pending[lot_id] = None

    def erase(self, lot_id: bytes) -> None:
        """Note that no word of a lot may stay in the file."""
        self._pending.pop(lot_id, None)
        self._erased.add(lot_id)

    def _has_room(self, lot_id: bytes) -> bool:
        if len(self._pending) < TEXT_PENDING_MAX or lot_id in self._pending:
            return True
        self._is_behind = True
        return False

    async def run(self, books: Callable[[], tuple[Book, Book] | None]) -> None:
        """Write what is noted, until cancelled; then let go of the file.

        Args:
            books: those that the index is to be in step with, None until they are whole.
        """
        if self._path is None:
            return
        try:
            while True:
                await self._keep_up(books)
                await trio.sleep(TEXT_EVERY_S)
        finally:
            # Whoever has stopped a node may remove its home at once.
            with trio.CancelScope(shield=True):
                async with self._one_at_a_time:
                    if self._index is not None:
                        await trio.to_thread.run_sync(self._index.close)
                        self._index = None

    async def _keep_up(self, books: Callable[[], tuple[Book, Book] | None]) -> None:
        try:
            await self._write()
            whole = books() if self._is_behind else None
            if whole is not None:
                await self._catch_up(whole)
        except LocalError as error:
            # A search fails with the same error.
            log.warning("lots cannot be searched by words: %s", error)

    async def settle(self, books: tuple[Book, Book]) -> None:
        """Write all that is noted, and find what was not."""
        await self._write()
        if self._is_behind:
            await self._catch_up(books)

    async def find(
        self, side: Side, typed: str, home: int, books: tuple[Book, Book]
    ) -> list[tuple[int, int]]:
        """Return (row, distance in metres) of lots that have all words typed, the best first.

        How well the words fit counts as much as how near the lot is. Lots that have just left their
        book may be among them. `ids` gives the id of each row.
        """
        if self._path is None:
            await self._write()
        elif len(self._pending) <= TEXT_AWAITED_MAX:
            # Not what comes meanwhile: while the books are read, that does not end.
            await self._write(len(self._pending) // TEXT_BATCH + 1)
        if self._is_behind and self._path is None:
            await self._catch_up(books)
        async with self._one_at_a_time:
            return await self._in_index(lambda index: ranked(index, side, typed, home))

    def are_enough(self, found: Sequence[object]) -> bool:
        """Tell whether so many have the words that only the nearest of them are looked at."""
        return len(found) >= TEXT_MATCHES_MAX

    async def ids(self, rows: Sequence[int]) -> dict[int, bytes]:
        """Return row -> id of lots just found, without those that are gone since."""
        async with self._one_at_a_time:
            return await self._in_index(lambda index: index.ids_of(rows))

    async def _catch_up(self, books: tuple[Book, Book]) -> None:
        """Bring the index in step with the books."""
        self._is_behind = False
        held = [book.held_ids() for book in books]
        async with self._one_at_a_time:
            extra, lacking = await self._in_index(lambda index: _differences(index.ids(), held))
        for start in range(0, len(extra), TEXT_BATCH):
            await self._mend([], extra[start : start + TEXT_BATCH], books)
        for start in range(0, len(lacking), TEXT_BATCH):
            await self._mend(lacking[start : start + TEXT_BATCH], [], books)

    async def _mend(
        self, lacking: list[bytes], extra: list[bytes], books: tuple[Book, Book]
    ) -> None:
        """Add lots that the index lacks, and remove what it has too much."""
        async with self._one_at_a_time:
            # What leaves a book from here on is noted, and dropped after this.
            open_now = [lot for lot in lacking if any(lot in book for book in books)]
            gone = [lot for lot in extra if not any(lot in book for book in books)]
            said = await self._read(lambda reader: list(_said(reader, open_now)))
            erased = await self._read(lambda reader: _erased(reader, gone))
            await self._in_index(partial(_update, fresh=said, gone=gone, erased=erased))

    async def _write(self, batches: int | None = None) -> None:
        """Write what is noted: all of it, or so many batches."""
        while (self._pending or self._erased) and batches != 0:
            batches = None if batches is None else batches - 1
            # Shielded: what is taken out and not written would be missing until the next start.
            async with self._one_at_a_time:
                with trio.CancelScope(shield=True):
                    part = list(islice(self._pending.items(), TEXT_BATCH))
                    for lot_id, _ in part:
                        del self._pending[lot_id]
                    erased, self._erased = list(self._erased), set()
                    fresh = [said for _, said in part if said is not None]
                    gone = [lot_id for lot_id, said in part if said is None]
                    await self._in_index(partial(_update, fresh=fresh, gone=gone, erased=erased))

    async def _in_index(self, work: Callable[[TextIndex], T]) -> T:
        """Return what `work` returns for the index, which is made anew if it is damaged."""

        def attempt() -> T:
            if self._index is None:
                self._index = TextIndex(self._path)
            return work(self._index)

        def attempt_twice() -> T:
            try:
                return attempt()
            except LocalError as error:
                log.warning("the index of words is made anew: %s", error)
                self._is_behind = True
                if self._index is not None:
                    self._index.clear()
                return attempt()

        if self._path is None:
            return attempt_twice()
        return await trio.to_thread.run_sync(attempt_twice)

    async def _read(self, work: Callable[[SqliteReader], T]) -> T:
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
    """Return (row, distance in metres) of the matches, the best first.

    If the words are too common to rank all matches, the nearest are returned.
    """
    hits = index.find(side, typed, TEXT_MATCHES_MAX)
    if hits.is_cut:
        return _nearest(index, side, typed, home)
    away_m = {cell: distance_m(home, cell) for cell in set(hits.cells)}
    best = max(hits.scores, default=0.0)
    ranked = []
    for number, cell, score in zip(hits.numbers, hits.cells, hits.scores, strict=True):
        near = DISTANCE_HALF_M / (DISTANCE_HALF_M + away_m[cell])
        ranked.append((-score / best * near if best > 0 else -near, number, away_m[cell]))
    ranked.sort()
    return [(number, away) for _, number, away in ranked]


def _nearest(index: TextIndex, side: Side, typed: str, home: int) -> list[tuple[int, int]]:
    found: list[tuple[int, int]] = []
    for away_m, cell in sorted((distance_m(home, cell), cell) for cell in index.cells()):
        most = TEXT_MATCHES_MAX - len(found)
        found += ((number, away_m) for number in index.find_at(side, typed, cell, most))
        if len(found) >= TEXT_MATCHES_MAX:
            break
    return found


def _differences(ids: bytes, held: list[bytes]) -> tuple[list[bytes], list[bytes]]:
    """Return which of `ids` are not in `held`, and which of `held` are not in `ids`."""
    here = np.frombuffer(ids, f"S{_ID_BYTES}")
    there = np.frombuffer(b"".join(held), f"S{_ID_BYTES}")
    return _padded(np.setdiff1d(here, there)), _padded(np.setdiff1d(there, here))


def _padded(ids: NDArray[np.bytes_]) -> list[bytes]:
    """Put back the zeros at the end of an id, which NumPy takes for padding."""
    return [lot.ljust(_ID_BYTES, b"\0") for lot in ids.tolist()]


def _erased(reader: SqliteReader, ids: list[bytes]) -> list[bytes]:
    """Return which of `ids` are held without their text."""
    records = ((lot_id, reader.record(lot_id)) for lot_id in ids)
    return [lot_id for lot_id, record in records if record is not None and record.payload is None]


def _said(reader: SqliteReader, ids: list[bytes]) -> Iterator[LotText]:
    for lot_id in ids:
        said = said_in(reader.record(lot_id))
        if said is not None:
            side = Side.OFFER if isinstance(said, Offer) else Side.REQUEST
            yield _words(lot_id, side, said.cell, said)


def _words(lot_id: bytes, side: Side, cell: int, said: Offer | Request) -> LotText:
    return LotText(lot_id, side, cell, said.name, said.brand or "", said.category, said.text or "")
