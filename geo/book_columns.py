"""What the book's columns stand on: numbers for words, slots for ids, slots by key.

Each of the three costs as little per lot as Python allows, since a million lots are to fit
in 400 MiB, and each gives back what it no longer needs.
"""

from __future__ import annotations

import sys
from array import array
from collections.abc import Hashable, Iterable, Sequence
from typing import Final, Generic, NamedTuple, TypeVar

import numpy as np
from numpy.typing import NDArray

from passby.geo.book_lots import BookLot, Side
from passby.protocol.payloads import Condition
from passby.protocol.units import Unit

# What the book keeps of each lot, in rows of numbers: what every match reads, and the rest.

UNITS: Final = tuple(Unit)
UNIT_NUMBER: Final = {unit: number for number, unit in enumerate(UNITS)}
CONDITIONS: Final = (None, Condition.DAMAGED, Condition.USED, Condition.REFURBISHED, Condition.NEW)
"""From the worst to the best, after none. A request that names none takes any."""
CONDITION_RANK: Final = {condition: rank for rank, condition in enumerate(CONDITIONS)}
WORST: Final = CONDITION_RANK[Condition.DAMAGED]
"""What is to be expected of an offer that names none."""
NEVER_MS: Final = 2**62

Rows = NDArray[np.void]
MATCHED: Final = np.dtype(
    {
        "names": [
            "at_ms", "until_ms", "remaining", "minimum", "step", "per_amount",
            "from_ms", "last_ms", "day_ms",
            "minor", "x", "y", "z",
            "author", "radius_m", "spread_m", "margin_s", "currency", "condition",
        ],
        "formats": [*["f8"] * 13, *["i4"] * 6],
    }
)  # fmt: skip
"""Whole numbers below 2**53 are exact in floating point, and divided eight times as fast.

`last_ms`: until when it can be handed over, -1 for never; not after `day_ms`: best before, or of a
request, needed until. NEVER_MS stands for no such day. `minor`: NaN where the price changes over
time. Two cache lines."""
REST: Final = np.dtype(
    [
        ("cell", np.uint64),
        ("window_until_ms", np.int64),
        ("gtin", np.int64),
        ("category", np.uint32),
        ("brand", np.uint32),
        ("radius_m", np.int32),  # -1: none is named
        ("unit", np.uint32),
        ("kind", np.uint32),  # 0: nobody has looked at the name
        ("letters", np.uint64, (2,)),  # see `kinds.letters_of`
    ]
)
_PAIR: Final = 128
"""Two cache lines, which are fetched together."""


def aligned(size: int, kind: np.dtype[np.void]) -> Rows:
    """Return empty rows that begin with a pair of cache lines, so that each of 128 bytes is one."""
    room = np.zeros(size * kind.itemsize + _PAIR, np.uint8)
    skip = -room.ctypes.data % _PAIR
    return room[skip : skip + size * kind.itemsize].view(kind)


ID_BYTES: Final = 32
Slots = NDArray[np.uint32]
W = TypeVar("W", bound=Hashable)


class Numbers(Generic[W]):
    """Words as small numbers from 1, each kept while something holds it; 0 means no word."""

    def __init__(self) -> None:
        self._number: dict[W, int] = {}
        self._word: list[W | None] = [None]
        self._held: list[int] = [0]
        self._free: list[int] = []

    def __len__(self) -> int:
        return len(self._number)

    def items(self) -> Iterable[tuple[W, int]]:
        """Return the words held and their numbers."""
        return self._number.items()

    def find(self, word: W | None) -> int:
        """Return the number of `word`, 0 where nothing holds it."""
        return 0 if word is None else self._number.get(word, 0)

    def word(self, number: int) -> W | None:
        """Return the word of `number`."""
        return self._word[number]

    def hold(self, word: W | None, times: int = 1) -> int:
        """Return the number of `word` and hold it so many times more."""
        if word is None:
            return 0
        number = self._number.get(word)
        if number is None:
            if self._free:
                number = self._free.pop()
                self._word[number] = word
            else:
                number = len(self._word)
                self._word.append(word)
                self._held.append(0)
            self._number[word] = number
        self._held[number] += times
        return number

    def words(self) -> list[W | None]:
        """Return the words by number, None where a number stands for none."""
        return self._word.copy()

    def restore(self, words: list[W | None], held: Sequence[int]) -> None:
        """Become what holds each of `words`, which were once here, as often as `held` says."""
        self._word = [word if count else None for word, count in zip(words, held, strict=True)]
        self._held = list(held)
        self._free = [number for number, word in enumerate(self._word) if number and word is None]
        self._number = {word: at for at, word in enumerate(self._word) if word is not None}

    def let_go(self, number: int) -> None:
        """Hold the word of `number` once less; the last one frees the number."""
        if number == 0:
            return
        self._held[number] -= 1
        if self._held[number] == 0:
            word = self._word[number]
            assert word is not None
            del self._number[word]
            self._word[number] = None
            self._free.append(number)


class SlotById:
    """Slots by id, open addressing with linear probing: 40 bytes a lot where a dict takes 160.

    Ids can be ground until they share leading bits, so what is looked up is Python's keyed
    hash of them, which differs from process to process.
    """

    _EMPTY: Final = -1
    _GONE: Final = -2

    def __init__(self) -> None:
        self._ids = bytearray()
        self._table = array("i", [self._EMPTY]) * 64
        self._live = 0
        self._used = 0

    def __len__(self) -> int:
        return self._live

    def id_of(self, slot: int) -> bytes:
        """Return the id that was put at `slot`."""
        return bytes(self._ids[slot * ID_BYTES : (slot + 1) * ID_BYTES])

    def ids_of(self, slots: Slots) -> list[bytes]:
        """Return the ids that were put at `slots`."""
        ids: list[bytes] = np.frombuffer(self._ids, f"V{ID_BYTES}").take(slots).tolist()
        return ids

    def find(self, lot_id: bytes) -> int:
        """Return the slot of `lot_id`, -1 where there is none."""
        at = self._seek(lot_id)
        return -1 if at < 0 else self._table[at]

    @property
    def ids(self) -> bytearray:
        """The ids by slot, one behind the other; where nothing is, what was there last."""
        return self._ids

    def restore(self, ids: bytes, slots: Slots) -> None:
        """Become what holds `ids` at `slots` and nothing else."""
        self._ids, self._live = bytearray(ids), len(slots)
        self._rehash(slots)

    def put(self, lot_id: bytes, slot: int) -> None:
        """Remember that `lot_id`, which is not here yet, is at `slot`."""
        assert len(lot_id) == ID_BYTES
        # At most two thirds full, the graves counted, or probing grows long.
        if 3 * (self._used + 1) > 2 * len(self._table):
            table = np.frombuffer(self._table, np.int32)
            self._rehash(table[table >= 0].astype(np.uint32))
        lack = (slot + 1) * ID_BYTES - len(self._ids)
        if lack > 0:
            self._ids.extend(bytes(lack))
        self._ids[slot * ID_BYTES : (slot + 1) * ID_BYTES] = lot_id
        self._place(lot_id, slot)
        self._live += 1

    def drop(self, lot_id: bytes) -> None:
        """Forget `lot_id`, which is here."""
        at = self._seek(lot_id)
        assert at >= 0
        self._table[at] = self._GONE
        self._live -= 1

    def _seek(self, lot_id: bytes) -> int:
        table, mask = self._table, len(self._table) - 1
        at = hash(lot_id) & mask
        while (slot := table[at]) != self._EMPTY:
            if slot >= 0 and self._ids[slot * ID_BYTES : (slot + 1) * ID_BYTES] == lot_id:
                return at
            at = (at + 1) & mask
        return -1

    def _place(self, lot_id: bytes, slot: int) -> None:
        table, mask = self._table, len(self._table) - 1
        at = hash(lot_id) & mask
        while table[at] >= 0:
            at = (at + 1) & mask
        if table[at] == self._EMPTY:
            self._used += 1
        table[at] = slot

    def _rehash(self, slots: Slots) -> None:
        size = len(self._table)
        while 2 * len(slots) + 2 > size:
            size *= 2
        self._table, self._used = array("i", [self._EMPTY]) * size, len(slots)
        table = np.frombuffer(self._table, np.int32)
        at = np.fromiter(map(hash, self.ids_of(slots)), np.int64, len(slots)) & (size - 1)
        # All at once: of several that want a place one gets it, the others go on to the next.
        while len(slots):
            free = table[at] == self._EMPTY
            table[at[free]] = slots[free]
            without = table[at] != slots
            at, slots = (at[without] + 1) & (size - 1), slots[without]


class SlotsByKey:
    """Slots in buckets by an integer key, each with whatever mark it was put in with.

    A bucket of one is eight bare bytes, half the size.
    """

    def __init__(self) -> None:
        self._buckets: dict[int, bytes | array[int]] = {}

    def __len__(self) -> int:
        return len(self._buckets)

    def __contains__(self, key: int) -> bool:
        return key in self._buckets

    def add(self, key: int, slot: int) -> None:
        """Put `slot` into the bucket of `key`."""
        bucket = self._buckets.get(key)
        if bucket is None:
            self._buckets[key] = slot.to_bytes(8, sys.byteorder)
        elif isinstance(bucket, bytes):
            self._buckets[key] = array("Q", (int.from_bytes(bucket, sys.byteorder), slot))
        else:
            bucket.append(slot)

    def remove(self, key: int, slot: int) -> None:
        """Take `slot`, which is there, out of the bucket of `key`; the order is not kept."""
        bucket = self._buckets[key]
        if isinstance(bucket, bytes):
            assert int.from_bytes(bucket, sys.byteorder) == slot
            del self._buckets[key]
            return
        # A view, not a copy; it must be gone before the array may shrink.
        at = int(np.flatnonzero(np.frombuffer(bucket, np.uint64) == slot)[0])
        last = bucket.pop()
        if at < len(bucket):
            bucket[at] = last
        if len(bucket) == 1:
            self._buckets[key] = bucket.tobytes()

    def fill(self, keys: NDArray[np.int64], slots: NDArray[np.uint64]) -> None:
        """Put each of `slots` into the bucket of the key beside it; there is nothing yet."""
        order = np.argsort(keys, kind="stable")
        keys, slots = keys[order], slots[order]
        starts = np.flatnonzero(np.diff(keys, prepend=keys[:1] - 1))
        sizes = np.diff(starts, append=len(keys))
        self._buckets, whole = {}, slots.tobytes()
        for key, start, size in zip(
            keys[starts].tolist(), starts.tolist(), sizes.tolist(), strict=True
        ):
            held = whole[8 * start : 8 * (start + size)]
            self._buckets[key] = held if size == 1 else array("Q", held)

    def keys(self) -> list[int]:
        """Return the keys whose buckets hold something."""
        return list(self._buckets)

    def gather(self, keys: Iterable[int]) -> NDArray[np.uint64]:
        """Return the slots in the buckets of `keys`, in one new array."""
        found: Iterable[bytes | array[int] | None] = map(self._buckets.get, keys)
        return np.frombuffer(b"".join(filter(None, found)), np.uint64)


# How much of an offer a request takes, in whatever units the two count.
#
# 1. In one unit, number stands against number. A gram counts as a millilitre, as of water, and a
#    seat as a piece.
# 2. Where one side counts pieces and the other measures, a piece is a portion: the least that the
#    offer hands out, or all that is left of it if it names no least. Who asks for a measure of what
#    goes by the piece is shown the least number of pieces.
# 3. Other units, such as minutes and grams, have nothing to do with each other.
#
# Only lots whose names mean the same are held against each other across units.

_SCALE: Final[dict[Unit, int]] = {
    Unit.PIECE: 0,
    Unit.SEAT: 0,
    Unit.GRAM: 1,
    Unit.MILLILITRE: 1,
    Unit.MINUTE: 2,
    Unit.METRE: 3,
}
"""Amounts of one scale stand against each other; 0 are those that are counted."""
_SCALES: Final = np.array([_SCALE[unit] for unit in UNITS])


class Taken(NamedTuple):
    """How much of an offer, in its unit, and as how much of the request that counts, in that's."""

    amount: int
    served: int


NOTHING: Final = Taken(0, 0)
Amounts = NDArray[np.float64]


def can_compare(offer: BookLot, request: BookLot) -> bool:
    """Tell whether amounts of the two can stand against each other."""
    if offer.unit == request.unit:
        return True
    scales = _SCALE[offer.unit], _SCALE[request.unit]
    return _are_named(offer, request) and (scales[0] == scales[1] or 0 in scales)


def _are_named(offer: BookLot, request: BookLot) -> bool:
    return offer.kind is not None and request.kind is not None


def is_by_number(offer: BookLot, request: BookLot) -> bool:
    """Tell whether the number of one stands against that of the other, and not in portions."""
    return _SCALE[offer.unit] == _SCALE[request.unit] or not _are_named(offer, request)


def taken(offer: BookLot, request: BookLot) -> Taken:
    """Return the most that suits both, `NOTHING` where nothing does.

    Amounts are the offer's minimum and whole steps above it, up to what remains.
    """
    least, served = offer.minimum, 0
    by_number = is_by_number(offer, request)
    if by_number:
        most = min(offer.remaining, request.remaining)
    elif _SCALE[offer.unit] == 0:
        most, served = min(least, offer.remaining), request.remaining
    elif least == 1:
        most, served = offer.remaining, request.remaining
    else:
        most = min(least * request.remaining, offer.remaining)
    if most < least or request.remaining == 0:
        return NOTHING
    amount = most - (most - least) % offer.step
    if by_number:
        served = amount
    elif not served:
        served = amount // least
    return Taken(amount, served) if served >= request.minimum else NOTHING


def comparable(lot: BookLot) -> NDArray[np.bool_]:
    """Return by the number of a unit whether a named lot's amounts can stand against it."""
    scale = _SCALE[lot.unit]
    found: NDArray[np.bool_] = (scale == _SCALES) | (_SCALES == 0) | (scale == 0)
    return found


def in_portions(units: NDArray[np.uint8], lot: BookLot) -> NDArray[np.intp]:
    """Return the indices of `units` where one side counts pieces and the other measures."""
    return np.flatnonzero(_SCALES[units] != _SCALE[lot.unit])


def taken_in_portions(rows: Rows, lot: BookLot) -> tuple[Amounts, Amounts]:
    """Return as `taken` does amounts and what they serve, 0 where nothing suits.

    Args:
        rows: lots of the other side of which one counts pieces where the other measures.
        lot: the one that they are held against.
    """
    is_asking = lot.side == Side.REQUEST
    own = {
        "remaining": np.float64(lot.remaining),
        "minimum": np.float64(lot.minimum),
        "step": np.float64(lot.step),
    }
    offered, asked = (rows, own) if is_asking else (own, rows)
    least, left, wanted = offered["minimum"], offered["remaining"], asked["remaining"]
    if (_SCALE[lot.unit] == 0) == is_asking:
        is_whole = least == 1
        most = np.where(is_whole, left, np.minimum(least * wanted, left))
    else:
        is_whole = True
        most = np.minimum(least, left)
    amount = least + np.floor((most - least) / offered["step"]) * offered["step"]
    served = np.where(is_whole, wanted, np.floor(amount / least))
    nothing = (most < least) | (wanted == 0) | (served < asked["minimum"])
    return np.where(nothing, 0, amount), np.where(nothing, 0, served)
