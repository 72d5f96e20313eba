"""The order book: the open offers or requests, stored in NumPy rows and indexed for search.

Each listing occupies a *slot*, which is the index of its row in every array. A slot is reused after
its listing is removed. `book_columns` defines the row layouts, and `book_index` defines the buckets
and spatial grids through which slots are found. The index is updated on each insertion and removal,
and never needs rebuilding.

A query gathers the slots in the buckets around its location and discards listings with the wrong
unit or price by their marks (see `book_index.marked`). It then reads one row for each remaining
listing.
"""

from __future__ import annotations

import heapq
import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from enum import Enum
from typing import Any, Final, Self, TypeVar

import msgspec
import numpy as np
from numpy.typing import NDArray

from passby.geo import _arrays
from passby.geo.book_columns import (
    CONDITION_RANK,
    CONDITIONS,
    ID_BYTES,
    MATCHED,
    NEVER_MS,
    REST,
    SOLD_IN,
    UNIT_NUMBER,
    UNITS,
    InternTable,
    Rows,
    SlotById,
    Slots,
    SlotsByKey,
    aligned,
)
from passby.geo.book_index import (
    EVERYTHING,
    GRIDS,
    Cells,
    Grid,
    Marked,
    all_keys,
    are_within,
    bucket_key,
    cells_in_reach,
    cells_under,
    grid_of,
    grids_and_cells,
    keys_of,
    labels_of,
    marked,
    marked_rows,
    slots_of,
)
from passby.geo.book_lots import BookLot, Side
from passby.geo.cells import spread_m, unit_vector
from passby.geo.kind_filter import are_labels_enough, rows_under, same_kind
from passby.geo.limits import DEFAULT_RADIUS_M
from passby.geo.product_kinds import letters_of
from passby.protocol.payloads import Window
from passby.protocol.price import Price, price_in_unit, sold_in

BOOK_LOTS_MAX: Final = 2**22
"""Maximum number of listings in one order book: 1.2 GiB at about 300 bytes each."""


_FREE: Final = 0
"""The value in the category column that marks a slot as free."""
T = TypeVar("T")
_ROW_DTYPES: Final[dict[str, np.dtype[np.void]]] = {"_matched": MATCHED, "_rest": REST}
_FORM: Final = repr((5, MATCHED, REST)).encode()
"""Format identifier of a book snapshot: a version number and the row layouts.

A snapshot with a different identifier is rejected.
"""
_Words = list[str | None]
_SnapshotMetadata = tuple[
    list[bytes | None], _Words, _Words, _Words, _Words, dict[int, Price], dict[int, bytes]
]


class PutResult(Enum):
    """The outcome of inserting a listing into an order book."""

    ADDED = "added"
    REPLACED = "replaced"
    FULL = "full"


class Book:
    """An in-memory order book of the open listings on one side of the market."""

    def __init__(self, side: Side) -> None:
        self.side = side
        self.authors: InternTable[bytes] = InternTable()
        self.brands: InternTable[str] = InternTable()
        self.currencies: InternTable[str] = InternTable()
        self.categories: InternTable[str] = InternTable()
        self.kinds: InternTable[str] = InternTable()
        self._unclassified_count = 0
        self._labels: InternTable[str] = InternTable()
        self._ids = SlotById()
        self._matched: Rows = aligned(64, MATCHED)
        self._rest: Rows = np.zeros(64, REST)
        self._free: list[int] = []
        self._high = 0
        """The high-water mark: slots from this index on have never been used."""
        self._buckets = SlotsByKey()
        self._count_by_grid = [0] * len(GRIDS)
        self._price_curves: dict[int, Price] = {}
        """The prices that change over time, by slot."""
        self._first_ids: dict[int, bytes] = {}
        """The original IDs of the listings that have been edited, by slot."""
        self._edited: dict[bytes, list[int]] = {}
        """The inverse of `_first_ids`."""
        self.has_customary_prices = False
        """Whether the book has held a price in a US or imperial unit since it was loaded."""
        self._due = SlotsByKey()
        """Slots grouped by their hour of expiry. `_expiry_hours` is a heap of these hours."""
        self._expiry_hours: list[int] = []
        self.changes = 0
        """The total number of insertions and removals so far."""
        self._touched: set[int] | None = None
        """The slots filled or freed since the current snapshot began, or None outside one."""

    def __len__(self) -> int:
        return len(self._ids)

    def __contains__(self, lot_id: bytes) -> bool:
        return self._ids.find(lot_id) >= 0

    def __iter__(self) -> Iterator[BookLot]:
        """Iterate over all listings in arbitrary order."""
        occupied = np.flatnonzero(self._rest["category"][: self._high] != _FREE).tolist()
        return (self.lot_at(slot) for slot in occupied)

    def get(self, lot_id: bytes) -> BookLot | None:
        """Return the current state of the listing `lot_id`, or None if it is not in the book."""
        slot = self._ids.find(lot_id)
        return None if slot < 0 else self.lot_at(slot)

    def by(self, author: bytes) -> list[BookLot]:
        """Return the listings of `author` in arbitrary order."""
        return [self.lot_at(slot) for slot in self.slots_by(author).tolist()]

    def ids_by(self, author: bytes) -> list[bytes]:
        """Return the IDs of the listings of `author`. This is 50 times as fast as `by`."""
        return self.ids_at(self.slots_by(author))

    def versions_of(self, first: bytes, author: bytes) -> list[bytes]:
        """Return the IDs of `author`'s listings whose ID or original ID is `first`."""
        number = self.authors.find(author)
        return [
            self._ids.id_of(slot)
            for slot in (self._ids.find(first), *self._edited.get(first, ()))
            if slot >= 0 and self._matched["author"][slot] == number
        ]

    def has_version_of(self, first: bytes) -> bool:
        """Return whether the book has a listing, by any author, whose original ID is `first`."""
        slot = self._ids.find(first)
        return bool(self._edited.get(first)) or (slot >= 0 and slot not in self._first_ids)

    def slots_by(self, author: bytes) -> Slots:
        """Return the row indexes (slots) of the listings of `author`."""
        if not (number := self.authors.find(author)):
            return np.empty(0, np.uint32)
        slots = np.flatnonzero(self._matched["author"][: self._high] == number)
        occupied: Slots = slots[self._rest["category"][slots] != _FREE].astype(np.uint32)
        return occupied

    def held_ids(self) -> bytes:
        """Return the 32-byte IDs of all listings, concatenated in arbitrary order."""
        ids = np.frombuffer(bytes(self._ids.ids), f"V{ID_BYTES}")[: self._high]
        occupied_ids: NDArray[np.void] = ids[self._rest["category"][: self._high] != _FREE]
        return occupied_ids.tobytes()

    def unnamed(self, most: int) -> list[bytes]:
        """Return the IDs of up to `most` listings whose product type is not determined yet."""
        rest = self._rest[: self._high if self._unclassified_count else 0]
        slots = np.flatnonzero((rest["category"] != _FREE) & (rest["kind"] == 0))
        return self.ids_at(slots[:most].astype(np.uint32))

    # --- Updates ------------------------------------------------------------------------

    def insert(self, lot: BookLot) -> PutResult:
        """Add a listing, replacing any listing with the same ID.

        If the book has no free slot, returns `PutResult.FULL` and changes nothing.
        """
        assert lot.side == self.side
        replaced = self.remove(lot.id)
        if self._free:
            slot = self._free.pop()
        elif self._high < BOOK_LOTS_MAX:
            slot = self._high
            self._high += 1
            if slot == len(self._matched):
                self._grow()
        else:
            return PutResult.FULL
        self._touch(slot)
        self._ids.put(lot.id, slot)
        self._write(slot, lot)
        for key in keys_of(lot, self._labels.hold):
            self._buckets.add(key, marked(slot, lot))
        self._count_by_grid[grid_of(lot)] += 1
        hour = lot.until_ms // 3_600_000
        if hour not in self._due:
            heapq.heappush(self._expiry_hours, hour)
        self._due.add(hour, slot)
        return PutResult.REPLACED if replaced else PutResult.ADDED

    def set_remaining(self, lot_id: bytes, remaining: int) -> bool:
        """Update a listing's remaining quantity, and return whether the listing is in the book.

        Call this after a partial sale, a release or an adjustment. A listing with nothing left
        matches nothing, but stays until it is removed or expires, because a release may restore
        some stock.
        """
        slot = self._ids.find(lot_id)
        if slot < 0:
            return False
        self._matched["remaining"][slot] = remaining
        return True

    def remaining(self, lot_id: bytes) -> int | None:
        """Return a listing's remaining quantity, or None if the listing is not in the book."""
        slot = self._ids.find(lot_id)
        return None if slot < 0 else int(self._matched["remaining"][slot])

    def remove(self, lot_id: bytes) -> bool:
        """Remove a listing, and return whether it was in the book."""
        slot = self._ids.find(lot_id)
        if slot < 0:
            return False
        self._remove_slot(slot)
        return True

    def expire(self, now_ms: int) -> list[bytes]:
        """Remove all listings that expired before `now_ms`, and return their IDs."""
        expired_ids: list[bytes] = []
        hour_now, last_ms = now_ms // 3_600_000, self._matched["until_ms"]
        while self._expiry_hours and self._expiry_hours[0] <= hour_now:
            hour = self._expiry_hours[0]
            slots = self._due.gather((hour,)).tolist()
            expired_ids += map(
                self._remove_slot, [slot for slot in slots if int(last_ms[slot]) < now_ms]
            )
            if hour in self._due:
                break
            heapq.heappop(self._expiry_hours)
        return expired_ids

    def _next_expiry_ms(self) -> int | None:
        """Return a time before which no listing expires, or None if the book is empty."""
        if not self._expiry_hours:
            return None
        hour = self._expiry_hours[0]
        if hour not in self._due:  # its listings were removed
            return hour * 3_600_000
        return int(self._matched["until_ms"][self._due.gather((hour,))].min())

    def reconcile(self, opened: Iterable[tuple[T, bytes, int | None]]) -> list[T]:
        """Reconcile the book with the complete set of open listings.

        Removes every listing that is not in `opened`, and updates the remaining quantities of the
        others.

        Args:
            opened: a (key, listing ID, remaining quantity) tuple for each open listing. The key is
                any value chosen by the caller. A quantity of None leaves it unchanged.

        Returns:
            The keys of the open listings that are missing from the book.
        """
        seen = np.zeros(self._high, np.bool_)
        missing: list[T] = []
        find, remaining_column = self._ids.find, self._matched["remaining"]
        for key, lot_id, remaining in opened:
            slot = find(lot_id)
            if slot < 0:
                missing.append(key)
                continue
            seen[slot] = True
            if remaining is not None:
                remaining_column[slot] = remaining
        category = self._rest["category"][: self._high]
        for slot in np.flatnonzero((category != _FREE) & ~seen).tolist():
            self.remove(self._ids.id_of(slot))
        return missing

    # --- Snapshots -----------------------------------------------------------------------

    def snapshot(self, step: int) -> Iterator[dict[str, NDArray[np.uint8]]]:
        """Yield a snapshot of the book for `unpack`, in chunks of named byte arrays.

        Each chunk covers up to `step` slots, and a final chunk has the metadata. The book may
        change between chunks. Listings added or removed in the meantime are left out of the
        snapshot, and a remaining quantity is as of the time its chunk was copied. Only one snapshot
        may be in progress at a time.
        """
        assert self._touched is None, "the book is being copied"
        self._touched = set()
        try:
            high = self._high
            for start in range(0, high, step):
                stop = min(start + step, high)
                ids = np.frombuffer(self._ids.ids[start * ID_BYTES : stop * ID_BYTES], np.uint8)
                chunk = {
                    "matched": self._matched[start:stop].copy().view(np.uint8),
                    "rest": self._rest[start:stop].copy().view(np.uint8),
                    "ids": ids,
                }
                # Zero the free slots, so that no data of an erased listing is saved.
                free = np.flatnonzero(self._rest["category"][start:stop] == _FREE)
                for rows in chunk.values():
                    rows.reshape(stop - start, -1)[free] = 0
                yield {f"{name}.{start}": rows for name, rows in chunk.items()}
            # For every untouched slot, the interned numbers still map to the same values.
            words = [numbers.words() for numbers in self._intern_tables()]
            metadata = msgspec.msgpack.encode([*words, self._price_curves, self._first_ids])
            yield {
                "form": np.frombuffer(_FORM, np.uint8),
                "plain": np.frombuffer(metadata, np.uint8),
                "touched": np.array(sorted(self._touched), np.int64).view(np.uint8),
            }
        finally:
            self._touched = None

    @classmethod
    def unpack(cls, side: Side, parts: Mapping[str, NDArray[np.uint8]]) -> Self:
        """Rebuild a book from the merged chunks of a snapshot made by `snapshot`.

        Raises:
            ValueError, KeyError: `parts` is not a valid snapshot, or has another format version.
        """
        if parts["form"].tobytes() != _FORM:
            raise ValueError("another form")
        book = cls(side)
        starts = sorted(int(name.removeprefix("ids.")) for name in parts if name.startswith("ids."))
        ids = b"".join(parts[f"ids.{start}"].tobytes() for start in starts)
        high = book._high = len(ids) // ID_BYTES
        for name, dtype in _ROW_DTYPES.items():
            array = aligned(max(64, 1 << max(high - 1, 0).bit_length()), dtype)
            for start in starts:
                rows = parts[f"{name[1:]}.{start}"].view(dtype)
                array[start : start + len(rows)] = rows
            setattr(book, name, array)
        touched = parts["touched"].view(np.int64)
        book._rest["category"][touched[touched < high]] = _FREE
        metadata = msgspec.msgpack.decode(parts["plain"].tobytes(), type=_SnapshotMetadata)
        curves, first_ids = metadata[-2:]
        book._rebuild_indexes(ids, list(metadata[:-2]), curves)
        for slot, first in first_ids.items():
            if 0 <= slot < high and book._rest["category"][slot] != _FREE:
                book._link_version(slot, first)
        return book

    def _rebuild_indexes(
        self, ids: bytes, words: list[list[Any]], curves: dict[int, Price]
    ) -> None:
        """Rebuild the interning tables, the ID table and all indexes from the loaded rows."""
        category = self._rest["category"][: self._high]
        occupied = np.flatnonzero(category != _FREE).astype(np.uint32)
        rows, rest = self.rows(occupied), self.other_rows(occupied)
        columns = (rows["author"], rest["brand"], rows["currency"], rest["category"], rest["kind"])
        for numbers, values, column in zip(self._intern_tables(), words, columns, strict=True):
            counts = np.bincount(column, minlength=len(values))
            # Number 0 stands for None and has no reference count.
            numbers.restore(values, [0, *counts[1:].tolist()])
        self._unclassified_count = int(np.count_nonzero(rest["kind"] == 0))
        self.has_customary_prices = bool(rest["sold_in"].any())
        self._ids.restore(ids, occupied)
        self._free = np.flatnonzero(category == _FREE).tolist()
        # A listing removed during the snapshot still has its GTIN, so a scan would find it.
        self._rest["gtin"][self._free] = -1
        occupied_set = set(occupied.tolist()) if curves else set()
        self._price_curves = {slot: price for slot, price in curves.items() if slot in occupied_set}
        places = grids_and_cells(rows, rest)
        self._count_by_grid = np.bincount(places[0], minlength=len(GRIDS)).tolist()
        lots = marked_rows(self.side, occupied, rows, rest)
        keys, row_indices = all_keys(
            self.side, rest, places, self.categories, self.kinds, self._labels
        )
        self._buckets.fill(keys, lots[row_indices])
        hours = (rows["until_ms"] // 3_600_000).astype(np.int64)
        self._due.fill(hours, occupied.astype(np.uint64))
        self._expiry_hours = sorted(self._due.keys())

    def _intern_tables(self) -> list[InternTable[Any]]:
        return [self.authors, self.brands, self.currencies, self.categories, self.kinds]

    # --- Queries ------------------------------------------------------------------------

    def near(self, labels: Sequence[str], cell: int, radius_m: int) -> Slots:
        """Return the slots of listings with any of `labels` that may be within reach of `cell`.

        A listing is within reach if it is within `radius_m` or within its author's own travel
        radius. The result has every such listing exactly once, and may include listings that are
        farther away.
        """
        lots = self._indexed_near(labels, cell, radius_m)
        return self._scan(labels) if lots is None else slots_of(lots)

    def marked_near(self, labels: Sequence[str], cell: int, radius_m: int) -> Marked:
        """Return the row indexes of nearby listings like `near`, with unit and price packed in.

        Each listing's unit and price are in the upper bits of its index.
        """
        lots = self._indexed_near(labels, cell, radius_m)
        if lots is None:
            slots = self._scan(labels)
            return marked_rows(self.side, slots, self.rows(slots), self.other_rows(slots))
        return lots

    def _scan(self, labels: Sequence[str]) -> Slots:
        return rows_under(labels, self.side, self._rest[: self._high], self.categories, self.kinds)

    def _indexed_near(self, labels: Sequence[str], cell: int, radius_m: int) -> Marked | None:
        """Look up nearby listings in the index, or return None if the radius is too large."""
        return self._indexed(labels, lambda grid: cells_in_reach(grid, cell, radius_m))

    def _indexed(
        self, labels: Sequence[str], cells_of: Callable[[Grid], Cells | None]
    ) -> Marked | None:
        """Return the listings with any of `labels` in the cells that `cells_of` selects per grid.

        Returns None if the cells of a non-empty grid are too many to enumerate.
        """
        numbers = [number for label in labels if (number := self._labels.find(label))]
        if not numbers:
            return np.empty(0, np.uint64)
        keys: list[int] = []
        for grid_number, grid in enumerate(GRIDS):
            if self._count_by_grid[grid_number] == 0:
                continue
            cells = cells_of(grid)
            if cells is None:
                return None
            for number in numbers:
                keys.extend((cells | bucket_key(number, grid_number, 0)).tolist())
        lots = self._buckets.gather(keys)
        return lots if len(numbers) == 1 else _arrays.unique(lots)

    def authors_within(self, cell: int) -> set[bytes]:
        """Return the authors of listings whose published cell is `cell` or a descendant of it.

        This scans all listings, which takes about 5 ms per million.
        """
        occupied = self._rest["category"][: self._high] != _FREE
        within = are_within(self._rest["cell"][: self._high], cell)
        numbers = _arrays.unique(self._matched["author"][: self._high][occupied & within])
        return {
            author
            for number in numbers.tolist()
            if (author := self.authors.word(number)) is not None
        }

    def open_cells(self, now_ms: int, without: Iterable[bytes]) -> tuple[Slots, NDArray[np.uint64]]:
        """Return the slots and published cells of all unexpired listings with a quantity left.

        Listings by the authors in `without` are excluded. This scans all listings, which takes 4 ms
        per 100,000.
        """
        lots, rest = self._matched[: self._high], self._rest[: self._high]
        is_open = (
            (rest["category"] != _FREE) & (lots["remaining"] > 0) & (lots["until_ms"] >= now_ms)
        )
        for author in without:
            if number := self.authors.find(author):
                is_open &= lots["author"] != number
        slots = np.flatnonzero(is_open).astype(np.uint32)
        return slots, rest["cell"][slots]

    def cells_around(self, cell: int) -> tuple[Slots, NDArray[np.uint64]]:
        """Return the slots and published cells of a superset of the listings in `cell`.

        A listing is in `cell` if it was published in a descendant, or has its centre there. The
        result is unsorted, and includes expired and sold-out listings.
        """
        lots = self._indexed([EVERYTHING], lambda grid: cells_under(grid, cell))
        slots = self._scan([EVERYTHING]) if lots is None else slots_of(lots)
        return slots, self._rest["cell"][slots]

    def rows(self, slots: Slots) -> Rows:
        """Return a copy of the fields that every match reads, for the listings at `slots`.

        The rows have the dtype `MATCHED` and are in the same order as `slots`.
        """
        # `take` copies whole rows and is ten times as fast as indexing, which copies field by
        # field.
        return self._matched.take(slots)

    def column(self, name: str, slots: Slots) -> NDArray[np.float64]:
        """Return one float field of `rows(slots)`, without copying the other fields."""
        values: NDArray[np.float64] = self._matched[name][slots]
        return values

    def rows_at(self, slots: Slots, at_ms: int) -> Rows:
        """Return the matching fields of the listings at `slots`, priced as of `at_ms`.

        The rows have the dtype `MATCHED`, with time-varying prices evaluated at `at_ms`.
        """
        rows, curves = self.rows(slots), self._price_curves
        if curves:
            changing = np.flatnonzero(np.isnan(rows["minor"]))
            rows["minor"][changing] = [
                curves[slot].minor_at(at_ms) for slot in slots[changing].tolist()
            ]
        return rows

    def same_kind(self, rows: Rows, lot: BookLot) -> NDArray[np.bool_]:
        """Return a mask of the `rows` whose product type matches that of the listing `lot`.

        `rows` must come from `other_rows`, and `lot` must be on the opposite side of the market.
        """
        return same_kind(rows, lot, self.categories, self.kinds)

    def are_labels_enough(self, lot: BookLot) -> bool:
        """Return whether an index lookup for `lot` finds only listings of its product type.

        If not, the candidates must also be filtered with `same_kind`.
        """
        return are_labels_enough(lot, has_unnamed=self.has_unnamed)

    @property
    def has_unnamed(self) -> bool:
        """Whether the order book has listings whose product type has not been determined yet."""
        return self._unclassified_count > 0

    def other_rows(self, slots: Slots) -> Rows:
        """Return a copy of the descriptive fields of the listings at `slots`, in the same order.

        The rows have the dtype `REST`, which has the cell, GTIN, product type, category, brand and
        unit.
        """
        return self._rest.take(slots)

    def holds(self, slots: Slots, units: NDArray[np.uint8]) -> NDArray[np.bool_]:
        """Return a mask of the `slots` that still contain a listing with the expected unit.

        `slots` are row indexes, and `units` has the expected unit of measure for each.
        """
        rest = self.other_rows(slots)
        is_occupied: NDArray[np.bool_] = (rest["category"] != _FREE) & (rest["unit"] == units)
        return is_occupied

    def authors_at(self, slots: Slots) -> NDArray[np.int32]:
        """Return the interned author numbers of the listings at `slots`."""
        return self._matched["author"][slots]

    def ids_at(self, slots: Slots) -> list[bytes]:
        """Return the IDs of the listings at `slots`."""
        return self._ids.ids_of(slots)

    def lot_at(self, slot: int) -> BookLot:
        """Build a `BookLot` from the rows at `slot`, which must be occupied."""
        (
            *integer_fields, minor, _, _, _, author_number, _, _, margin_s,
            currency_number, condition_rank,
        ) = self._matched[slot].item()  # fmt: skip
        (
            at_ms, until_ms, remaining, minimum, step, per_amount, from_ms, _, day_ms,
        ) = map(int, integer_fields)  # fmt: skip
        (
            cell, window_until_ms, gtin, category_number, brand_number, radius_m,
            unit_number, sold_in_number, kind_number, _,
        ) = self._rest[slot].item()  # fmt: skip
        author = self.authors.word(author_number)
        category = self.categories.word(category_number)
        assert author is not None
        assert category is not None
        price = self._price_curves.get(slot)
        if price is None:
            currency = self.currencies.word(currency_number)
            assert currency is not None
            price = Price(int(minor), per_amount, currency)
        if sold_in_number:
            price = price_in_unit(price, SOLD_IN[sold_in_number])
        day = None if day_ms == NEVER_MS else day_ms
        is_offer = self.side == Side.OFFER
        return BookLot(
            side=self.side,
            id=self._ids.id_of(slot),
            author=author,
            at_ms=at_ms,
            until_ms=until_ms,
            category=category,
            unit=UNITS[unit_number],
            remaining=remaining,
            price=price,
            cell=cell,
            minimum=minimum,
            step=step,
            gtin=None if gtin < 0 else f"{gtin:014d}",
            brand=self.brands.word(brand_number),
            condition=CONDITIONS[condition_rank],
            window=None if from_ms < 0 else Window(from_ms, window_until_ms),
            radius_m=None if radius_m < 0 else radius_m,
            best_before_ms=day if is_offer else None,
            needed_until_ms=None if is_offer else day,
            margin_s=margin_s,
            kind=self.kinds.word(kind_number),
            first=self._first_ids.get(slot),
        )

    # --- Internals ----------------------------------------------------------------------

    def _grow(self) -> None:
        size = len(self._matched)
        for name, dtype in _ROW_DTYPES.items():
            rows = aligned(2 * size, dtype)
            rows[:size] = getattr(self, name)
            setattr(self, name, rows)

    def _write(self, slot: int, lot: BookLot) -> None:
        price, window, position = lot.price, lot.window, unit_vector(lot.cell)
        is_offer, spread = self.side == Side.OFFER, spread_m(lot.cell)
        day_ms = lot.best_before_ms if is_offer else lot.needed_until_ms
        day_ms = NEVER_MS if day_ms is None else day_ms
        from_ms = -1 if window is None else window.from_ms
        last_ms = min(day_ms, lot.until_ms if window is None else window.until_ms)
        radius_m = DEFAULT_RADIUS_M if lot.radius_m is None else lot.radius_m
        if price.knots:
            self._price_curves[slot] = price_in_unit(price, None)
        code = sold_in(price)
        self.has_customary_prices |= code is not None
        self._matched[slot] = (
            lot.at_ms, lot.until_ms, lot.remaining, lot.minimum, lot.step, price.per_amount,
            from_ms,
            last_ms if last_ms >= from_ms else -1,
            day_ms,
            math.nan if price.knots else price.minor,
            *position,
            self.authors.hold(lot.author),
            radius_m,
            spread,
            lot.margin_s,
            self.currencies.hold(price.currency),
            CONDITION_RANK[lot.condition],
        )  # fmt: skip
        self._rest[slot] = (
            lot.cell,
            -1 if window is None else window.until_ms,
            -1 if lot.gtin is None else int(lot.gtin),
            self.categories.hold(lot.category),
            self.brands.hold(lot.brand),
            -1 if lot.radius_m is None else lot.radius_m,
            UNIT_NUMBER[lot.unit],
            SOLD_IN.index(code),
            self.kinds.hold(lot.kind),
            letters_of(lot.kind),
        )
        self._unclassified_count += lot.kind is None
        if lot.first is not None:
            self._link_version(slot, lot.first)

    def _link_version(self, slot: int, first: bytes) -> None:
        self._first_ids[slot] = first
        self._edited.setdefault(first, []).append(slot)

    def _touch(self, slot: int) -> None:
        self.changes += 1
        if self._touched is not None:
            self._touched.add(slot)

    def _remove_slot(self, slot: int) -> bytes:
        """Remove the listing at `slot` from all tables and indexes, and return its ID."""
        lot = self.lot_at(slot)
        self._touch(slot)
        self._due.remove(lot.until_ms // 3_600_000, slot)
        for key in keys_of(lot, self._labels.find):
            self._buckets.remove(key, marked(slot, lot))
        for label in labels_of(lot):
            self._labels.release(self._labels.find(label))
        self._count_by_grid[grid_of(lot)] -= 1
        self.authors.release(int(self._matched["author"][slot]))
        self.brands.release(int(self._rest["brand"][slot]))
        self.currencies.release(int(self._matched["currency"][slot]))
        self.categories.release(self.categories.find(lot.category))
        self.kinds.release(int(self._rest["kind"][slot]))
        self._unclassified_count -= lot.kind is None
        self._price_curves.pop(slot, None)
        if (first := self._first_ids.pop(slot, None)) is not None:
            self._edited[first].remove(slot)
            if not self._edited[first]:
                del self._edited[first]
        self._rest["category"][slot] = _FREE
        self._rest["gtin"][slot] = -1
        self._ids.drop(lot.id)
        self._free.append(slot)
        return lot.id

    def categories_with(self, lot: BookLot) -> list[int]:
        """Return the interned numbers of this book's categories that match the listing `lot`.

        `lot` must be from the opposite side of the market.

        Deprecated: matching no longer uses it.
        """
        return [
            number
            for category, number in self.categories.items()
            if (
                f"{category}/".startswith(f"{lot.category}/")
                if self.side == Side.OFFER
                else f"{lot.category}/".startswith(f"{category}/")
            )
        ]

    # Deprecated aliases.
    agree = reconcile
    copied = snapshot
