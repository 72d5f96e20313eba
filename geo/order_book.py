"""The open lots of one side, in numpy rows, found by label and cell.

Each lot has a slot: the index of its row in every array, which another lot gets once it is gone.
`rows` tells what a row holds, `buckets` under which keys a slot is found, `grids` how far around a
place is looked. A lot costs work when it comes and when it goes; nothing is ever built anew.

A question gathers the slots in the buckets around its place, drops by their marks (see
`bucket_marks`) the lots that are too dear or of another unit, and reads one row of each that is
left.
"""

from __future__ import annotations

import heapq
import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import Enum
from typing import Any, Final, Self, TypeVar

import msgspec
import numpy as np
from numpy.typing import NDArray

from passby.geo.book_columns import (
    CONDITION_RANK,
    CONDITIONS,
    ID_BYTES,
    MATCHED,
    NEVER_MS,
    REST,
    UNIT_NUMBER,
    UNITS,
    Numbers,
    Rows,
    SlotById,
    Slots,
    SlotsByKey,
    aligned,
)
from passby.geo.book_index import (
    GRIDS,
    Marked,
    all_keys,
    are_within,
    bucket_key,
    cells_in_reach,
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
from passby.protocol.price import Price

BOOK_LOTS_MAX: Final = 2**22
"""Lots in one book: 1.2 GiB at about 300 bytes each."""


_FREE: Final = 0
"""The category of a slot that holds no lot."""
T = TypeVar("T")
_KINDS: Final[dict[str, np.dtype[np.void]]] = {"_matched": MATCHED, "_rest": REST}
_FORM: Final = repr((4, MATCHED, REST)).encode()
"""What a saved book is made of, and a number for what it means: another form is not read."""
_Words = list[str | None]
_Plain = tuple[list[bytes | None], _Words, _Words, _Words, _Words, dict[int, Price]]


class PutResult(Enum):
    """What became of a lot."""

    ADDED = "added"
    REPLACED = "replaced"
    FULL = "full"


class Book:
    """The open lots of one side."""

    def __init__(self, side: Side) -> None:
        self.side = side
        self.authors: Numbers[bytes] = Numbers()
        self.brands: Numbers[str] = Numbers()
        self.currencies: Numbers[str] = Numbers()
        self.categories: Numbers[str] = Numbers()
        self.kinds: Numbers[str] = Numbers()
        self._unnamed = 0
        self._labels: Numbers[str] = Numbers()
        self._ids = SlotById()
        self._matched: Rows = aligned(64, MATCHED)
        self._rest: Rows = np.zeros(64, REST)
        self._free: list[int] = []
        self._high = 0
        """Slots from here on were never used."""
        self._buckets = SlotsByKey()
        self._in_grid = [0] * len(GRIDS)
        self._curves: dict[int, Price] = {}
        """By slot, the prices that change over time."""
        self._due = SlotsByKey()
        """Slots by the hour in which their lots end; `_hours` is a heap of those hours."""
        self._hours: list[int] = []
        self.changes = 0
        """How many lots came or went."""
        self._touched: set[int] | None = None
        """While it is copied: slots that have changed hands since."""

    def __len__(self) -> int:
        return len(self._ids)

    def __contains__(self, lot_id: bytes) -> bool:
        return self._ids.find(lot_id) >= 0

    def __iter__(self) -> Iterator[BookLot]:
        """Go through the lots, in no order that means anything."""
        held = np.flatnonzero(self._rest["category"][: self._high] != _FREE).tolist()
        return (self.lot_at(slot) for slot in held)

    def get(self, lot_id: bytes) -> BookLot | None:
        """Return the lot of `lot_id` as it stands now."""
        slot = self._ids.find(lot_id)
        return None if slot < 0 else self.lot_at(slot)

    def by(self, author: bytes) -> list[BookLot]:
        """Return the lots of `author`, in no order that means anything."""
        return [self.lot_at(slot) for slot in self.slots_by(author).tolist()]

    def ids_by(self, author: bytes) -> list[bytes]:
        """Return the ids of the lots of `author`, which costs a fiftieth of the lots."""
        return self.ids_at(self.slots_by(author))

    def slots_by(self, author: bytes) -> Slots:
        """Return the slots of the lots of `author`."""
        if not (number := self.authors.find(author)):
            return np.empty(0, np.uint32)
        slots = np.flatnonzero(self._matched["author"][: self._high] == number)
        held: Slots = slots[self._rest["category"][slots] != _FREE].astype(np.uint32)
        return held

    def held_ids(self) -> bytes:
        """Return the ids of all lots, one behind the other, in no order that means anything."""
        ids = np.frombuffer(bytes(self._ids.ids), f"V{ID_BYTES}")[: self._high]
        held: NDArray[np.void] = ids[self._rest["category"][: self._high] != _FREE]
        return held.tobytes()

    def unnamed(self, most: int) -> list[bytes]:
        """Return the ids of lots whose names nobody has looked at, `most` at most."""
        rest = self._rest[: self._high if self._unnamed else 0]
        found = np.flatnonzero((rest["category"] != _FREE) & (rest["kind"] == 0))
        return self.ids_at(found[:most].astype(np.uint32))

    # --- changing -----------------------------------------------------------------------

    def insert(self, lot: BookLot) -> PutResult:
        """Take `lot` in; one with its id makes way for it. `FULL` leaves the book as it was."""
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
        self._in_grid[grid_of(lot)] += 1
        hour = lot.until_ms // 3_600_000
        if hour not in self._due:
            heapq.heappush(self._hours, hour)
        self._due.add(hour, slot)
        return PutResult.REPLACED if replaced else PutResult.ADDED

    def set_remaining(self, lot_id: bytes, remaining: int) -> bool:
        """Note what is left of a lot after a partial fill, a release or an adjust.

        A lot with nothing left stays, unmatched, until removed or expired: a release may
        bring some of it back. Returns whether the lot is here.
        """
        slot = self._ids.find(lot_id)
        if slot < 0:
            return False
        self._matched["remaining"][slot] = remaining
        return True

    def remaining(self, lot_id: bytes) -> int | None:
        """Return what is left of a lot; None if it is not here."""
        slot = self._ids.find(lot_id)
        return None if slot < 0 else int(self._matched["remaining"][slot])

    def remove(self, lot_id: bytes) -> bool:
        """Let a lot go; returns whether it was here."""
        slot = self._ids.find(lot_id)
        if slot < 0:
            return False
        self._take_out(slot)
        return True

    def expire(self, now_ms: int) -> list[bytes]:
        """Let go of every lot whose last moment is before `now_ms`; returns their ids."""
        gone: list[bytes] = []
        hour_now, last_ms = now_ms // 3_600_000, self._matched["until_ms"]
        while self._hours and self._hours[0] <= hour_now:
            hour = self._hours[0]
            slots = self._due.gather((hour,)).tolist()
            gone += map(self._take_out, [at for at in slots if int(last_ms[at]) < now_ms])
            if hour in self._due:
                break
            heapq.heappop(self._hours)
        return gone

    def agree(self, opened: Iterable[tuple[T, bytes, int | None]]) -> list[T]:
        """Become what is open: let go of all others, and note what is left.

        Args:
            opened: of each what names it, its id, and what is left, None where nothing changes.

        Returns what names those that are not here.
        """
        seen = np.zeros(self._high, np.bool_)
        lacking: list[T] = []
        find, left = self._ids.find, self._matched["remaining"]
        for name, lot_id, remaining in opened:
            slot = find(lot_id)
            if slot < 0:
                lacking.append(name)
                continue
            seen[slot] = True
            if remaining is not None:
                left[slot] = remaining
        category = self._rest["category"][: self._high]
        for slot in np.flatnonzero((category != _FREE) & ~seen).tolist():
            self.remove(self._ids.id_of(slot))
        return lacking

    # --- saving --------------------------------------------------------------------------

    def copied(self, step: int) -> Iterator[dict[str, NDArray[np.uint8]]]:
        """Yield all there is to the book, in parts of `step` lots, as bytes for `unpack`.

        It may change between two parts: what came or went meanwhile is not in the copy, and what
        is left of a lot is as it was when its part was copied. One copy at a time.
        """
        assert self._touched is None, "the book is being copied"
        self._touched = set()
        try:
            high = self._high
            for start in range(0, high, step):
                stop = min(start + step, high)
                ids = np.frombuffer(self._ids.ids[start * ID_BYTES : stop * ID_BYTES], np.uint8)
                part = {
                    "matched": self._matched[start:stop].copy().view(np.uint8),
                    "rest": self._rest[start:stop].copy().view(np.uint8),
                    "ids": ids,
                }
                # What is left in a free slot of a lot that was erased goes nowhere.
                free = np.flatnonzero(self._rest["category"][start:stop] == _FREE)
                for rows in part.values():
                    rows.reshape(stop - start, -1)[free] = 0
                yield {f"{name}.{start}": rows for name, rows in part.items()}
            # Of a slot that was not touched, all numbers stand for what they stood for before.
            words = [numbers.words() for numbers in self._numberings()]
            plain = msgspec.msgpack.encode([*words, self._curves])
            yield {
                "form": np.frombuffer(_FORM, np.uint8),
                "plain": np.frombuffer(plain, np.uint8),
                "touched": np.array(sorted(self._touched), np.int64).view(np.uint8),
            }
        finally:
            self._touched = None

    @classmethod
    def unpack(cls, side: Side, parts: Mapping[str, NDArray[np.uint8]]) -> Self:
        """Return the book that was `copied`.

        Raises:
            ValueError, KeyError: these are no such parts, or those of another release.
        """
        if parts["form"].tobytes() != _FORM:
            raise ValueError("another form")
        book = cls(side)
        starts = sorted(int(name.removeprefix("ids.")) for name in parts if name.startswith("ids."))
        ids = b"".join(parts[f"ids.{start}"].tobytes() for start in starts)
        high = book._high = len(ids) // ID_BYTES
        for name, kind in _KINDS.items():
            room = aligned(max(64, 1 << max(high - 1, 0).bit_length()), kind)
            for start in starts:
                rows = parts[f"{name[1:]}.{start}"].view(kind)
                room[start : start + len(rows)] = rows
            setattr(book, name, room)
        touched = parts["touched"].view(np.int64)
        book._rest["category"][touched[touched < high]] = _FREE
        *words, curves = msgspec.msgpack.decode(parts["plain"].tobytes(), type=_Plain)
        book._index(ids, words, curves)
        return book

    def _index(self, ids: bytes, words: list[list[Any]], curves: dict[int, Price]) -> None:
        """Make all that follows from the rows."""
        category = self._rest["category"][: self._high]
        held = np.flatnonzero(category != _FREE).astype(np.uint32)
        rows, rest = self.rows(held), self.other_rows(held)
        columns = (rows["author"], rest["brand"], rows["currency"], rest["category"], rest["kind"])
        for numbers, said, column in zip(self._numberings(), words, columns, strict=True):
            counts = np.bincount(column, minlength=len(said))
            # 0 stands for none, and nothing holds it.
            numbers.restore(said, [0, *counts[1:].tolist()])
        self._unnamed = int(np.count_nonzero(rest["kind"] == 0))
        self._ids.restore(ids, held)
        self._free = np.flatnonzero(category == _FREE).tolist()
        # Of a lot that went while it was copied, the product is still there, and would be found.
        self._rest["gtin"][self._free] = -1
        here = set(held.tolist()) if curves else set()
        self._curves = {slot: price for slot, price in curves.items() if slot in here}
        places = grids_and_cells(rows, rest)
        self._in_grid = np.bincount(places[0], minlength=len(GRIDS)).tolist()
        lots = marked_rows(self.side, held, rows, rest)
        keys, which = all_keys(self.side, rest, places, self.categories, self.kinds, self._labels)
        self._buckets.fill(keys, lots[which])
        hours = (rows["until_ms"] // 3_600_000).astype(np.int64)
        self._due.fill(hours, held.astype(np.uint64))
        self._hours = sorted(self._due.keys())

    def _numberings(self) -> list[Numbers[Any]]:
        return [self.authors, self.brands, self.currencies, self.categories, self.kinds]

    # --- asking -------------------------------------------------------------------------

    def near(self, labels: Sequence[str], cell: int, radius_m: int) -> Slots:
        """Return the slots of the lots under any of `labels` that may be in reach of `cell`.

        In reach is what lies within `radius_m`, or whose author would come. Some that are a
        little further are among them, none that is nearer is missing. A lot under two of
        the labels comes once.
        """
        return slots_of(self.marked_near(labels, cell, radius_m))

    def marked_near(self, labels: Sequence[str], cell: int, radius_m: int) -> Marked:
        """Return what `near` does, with marks."""
        numbers = [number for label in labels if (number := self._labels.find(label))]
        if not numbers:
            return np.empty(0, np.uint64)
        keys: list[int] = []
        for at, grid in enumerate(GRIDS):
            if self._in_grid[at] == 0:
                continue
            cells = cells_in_reach(grid, cell, radius_m)
            if cells is None:
                rest = self._rest[: self._high]
                found = rows_under(labels, self.side, rest, self.categories, self.kinds)
                return marked_rows(self.side, found, self.rows(found), self.other_rows(found))
            for number in numbers:
                keys.extend((cells | bucket_key(number, at, 0)).tolist())
        lots = self._buckets.gather(keys)
        return lots if len(numbers) == 1 else np.unique(lots)

    def authors_within(self, cell: int) -> set[bytes]:
        """Return the authors of lots that are told to lie in `cell`, by it or by a finer cell.

        A pass over all lots, some 5 ms a million.
        """
        held = self._rest["category"][: self._high] != _FREE
        within = are_within(self._rest["cell"][: self._high], cell)
        numbers = np.unique(self._matched["author"][: self._high][held & within])
        return {word for at in numbers.tolist() if (word := self.authors.word(at)) is not None}

    def open_cells(self, now_ms: int, without: Iterable[bytes]) -> tuple[Slots, NDArray[np.uint64]]:
        """Return the slots of all lots that are open, and the cell that each tells.

        Those of the authors in `without` are not among them. A pass over all lots, 4 ms for each
        100,000.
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

    def rows(self, slots: Slots) -> Rows:
        """Return what every match reads of `slots`: a copy, in their order."""
        # Indexing rows of many fields copies field by field; `take` copies rows, ten times as fast.
        return self._matched.take(slots)

    def rows_at(self, slots: Slots, at_ms: int) -> Rows:
        """Return `rows` with the prices of that moment, where they change over time."""
        rows, curves = self.rows(slots), self._curves
        if curves:
            changing = np.flatnonzero(np.isnan(rows["minor"]))
            rows["minor"][changing] = [
                curves[at].minor_at(at_ms) for at in slots[changing].tolist()
            ]
        return rows

    def same_kind(self, rows: Rows, lot: BookLot) -> NDArray[np.bool_]:
        """Tell of each of `other_rows` whether it is of the kind of `lot`, of the other side."""
        return same_kind(rows, lot, self.categories, self.kinds)

    def are_labels_enough(self, lot: BookLot) -> bool:
        """Tell whether all that stands under the labels for `lot` is of its kind."""
        return are_labels_enough(lot, has_unnamed=self.has_unnamed)

    @property
    def has_unnamed(self) -> bool:
        """Whether there are lots whose names nobody has looked at."""
        return self._unnamed > 0

    def other_rows(self, slots: Slots) -> Rows:
        """Return product, kind, category, brand and unit of `slots`: a copy, in their order."""
        return self._rest.take(slots)

    def holds(self, slots: Slots, units: NDArray[np.uint8]) -> NDArray[np.bool_]:
        """Tell of each slot whether a lot is there, and of the unit with that number."""
        rest = self.other_rows(slots)
        held: NDArray[np.bool_] = (rest["category"] != _FREE) & (rest["unit"] == units)
        return held

    def authors_at(self, slots: Slots) -> NDArray[np.int32]:
        """Return the numbers of the authors of the lots at `slots`."""
        return self._matched["author"][slots]

    def ids_at(self, slots: Slots) -> list[bytes]:
        """Return the ids of the lots at `slots`."""
        return self._ids.ids_of(slots)

    def lot_at(self, slot: int) -> BookLot:
        """Return the lot at `slot`."""
        (
            *whole, minor, _, _, _, author_at, _, _, margin_s, currency_at, condition_at,
        ) = self._matched[slot].item()  # fmt: skip
        (
            at_ms, until_ms, remaining, minimum, step, per_amount, from_ms, _, day_ms,
        ) = map(int, whole)  # fmt: skip
        (
            cell, window_until_ms, gtin, category, brand_at, radius_m, unit_at, kind_at, _,
        ) = self._rest[slot].item()  # fmt: skip
        author = self.authors.word(author_at)
        word = self.categories.word(category)
        assert author is not None
        assert word is not None
        price = self._curves.get(slot)
        if price is None:
            currency = self.currencies.word(currency_at)
            assert currency is not None
            price = Price(int(minor), per_amount, currency)
        day = None if day_ms == NEVER_MS else day_ms
        is_offer = self.side == Side.OFFER
        return BookLot(
            side=self.side,
            id=self._ids.id_of(slot),
            author=author,
            at_ms=at_ms,
            until_ms=until_ms,
            category=word,
            unit=UNITS[unit_at],
            remaining=remaining,
            price=price,
            cell=cell,
            minimum=minimum,
            step=step,
            gtin=None if gtin < 0 else f"{gtin:014d}",
            brand=self.brands.word(brand_at),
            condition=CONDITIONS[condition_at],
            window=None if from_ms < 0 else Window(from_ms, window_until_ms),
            radius_m=None if radius_m < 0 else radius_m,
            best_before_ms=day if is_offer else None,
            needed_until_ms=None if is_offer else day,
            margin_s=margin_s,
            kind=self.kinds.word(kind_at),
        )

    # --- within -------------------------------------------------------------------------

    def _grow(self) -> None:
        size = len(self._matched)
        for name, kind in _KINDS.items():
            rows = aligned(2 * size, kind)
            rows[:size] = getattr(self, name)
            setattr(self, name, rows)

    def _write(self, slot: int, lot: BookLot) -> None:
        price, window, place = lot.price, lot.window, unit_vector(lot.cell)
        is_offer, spread = self.side == Side.OFFER, spread_m(lot.cell)
        day_ms = lot.best_before_ms if is_offer else lot.needed_until_ms
        day_ms = NEVER_MS if day_ms is None else day_ms
        from_ms = -1 if window is None else window.from_ms
        last_ms = min(day_ms, lot.until_ms if window is None else window.until_ms)
        radius_m = DEFAULT_RADIUS_M if lot.radius_m is None else lot.radius_m
        if price.knots:
            self._curves[slot] = price
        self._matched[slot] = (
            lot.at_ms, lot.until_ms, lot.remaining, lot.minimum, lot.step, price.per_amount,
            from_ms,
            last_ms if last_ms >= from_ms else -1,
            day_ms,
            math.nan if price.knots else price.minor,
            *place,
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
            self.kinds.hold(lot.kind),
            letters_of(lot.kind),
        )
        self._unnamed += lot.kind is None

    def _touch(self, slot: int) -> None:
        self.changes += 1
        if self._touched is not None:
            self._touched.add(slot)

    def _take_out(self, slot: int) -> bytes:
        """Free the slot, and return the id of its lot."""
        lot = self.lot_at(slot)
        self._touch(slot)
        self._due.remove(lot.until_ms // 3_600_000, slot)
        for key in keys_of(lot, self._labels.find):
            self._buckets.remove(key, marked(slot, lot))
        for label in labels_of(lot):
            self._labels.let_go(self._labels.find(label))
        self._in_grid[grid_of(lot)] -= 1
        self.authors.let_go(int(self._matched["author"][slot]))
        self.brands.let_go(int(self._rest["brand"][slot]))
        self.currencies.let_go(int(self._matched["currency"][slot]))
        self.categories.let_go(self.categories.find(lot.category))
        self.kinds.let_go(int(self._rest["kind"][slot]))
        self._unnamed -= lot.kind is None
        self._curves.pop(slot, None)
        self._rest["category"][slot] = _FREE
        self._rest["gtin"][slot] = -1
        self._ids.drop(lot.id)
        self._free.append(slot)
        return lot.id
