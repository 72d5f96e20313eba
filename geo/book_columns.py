"""Compact storage for the order book.

The module defines the NumPy row layouts and three containers: `InternTable` interns values as small
integers, `SlotById` maps listing IDs to slots (row indices), and `SlotsByKey` groups slots into
buckets. Each container uses as little memory per listing as Python allows, because a million
listings must fit in 400 MiB, and each reclaims the space of removed entries.
"""

from __future__ import annotations

import sys
from array import array
from collections.abc import Hashable, Iterable, Sequence
from typing import Final, Generic, TypeVar

import numpy as np
from numpy.typing import NDArray

from passby.protocol.customary_units import CUSTOMARY_CODES
from passby.protocol.payloads import Condition
from passby.protocol.units import Unit

# Each listing is stored as two numeric rows: `MATCHED` has the fields that every match reads, and
# `REST` has the others.

UNITS: Final = tuple(Unit)
UNIT_NUMBER: Final = {unit: number for number, unit in enumerate(UNITS)}
SOLD_IN: Final = (None, *sorted(CUSTOMARY_CODES))
"""The US and imperial units that a price can be in, after None for a metric price."""
CONDITIONS: Final = (None, Condition.DAMAGED, Condition.USED, Condition.REFURBISHED, Condition.NEW)
"""Item conditions in ascending rank: unspecified (None), then from worst to best.

A request without a condition accepts any condition.
"""
CONDITION_RANK: Final = {condition: rank for rank, condition in enumerate(CONDITIONS)}
WORST: Final = CONDITION_RANK[Condition.DAMAGED]
"""Rank of the worst condition, which is assumed for an offer that specifies none."""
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
"""Row layout of the listing fields that every match reads. A row fills two cache lines.

Integers are stored as floats, which are exact below 2**53 and divide eight times as fast.

- `day_ms`: an offer's best-before time or a request's needed-until time, or `NEVER_MS` if there is
  none.
- `last_ms`: the latest possible handover time, at most `day_ms`, or -1 if no handover is possible.
- `minor`: the price in minor units, or NaN if the price changes over time.
"""
REST: Final = np.dtype(
    [
        ("cell", np.uint64),
        ("window_until_ms", np.int64),
        ("gtin", np.int64),
        ("category", np.uint32),
        ("brand", np.uint32),
        ("radius_m", np.int32),  # set to -1 if unspecified
        ("unit", np.uint16),
        ("sold_in", np.uint16),  # index in `SOLD_IN`
        ("kind", np.uint32),  # 0 if the name has not been classified yet
        ("letters", np.uint64, (2,)),  # trigram signature, see `product_kinds.letters_of`
    ]
)
_ALIGNMENT_BYTES: Final = 128
"""Row alignment in bytes: two cache lines, which the processor fetches together."""


def aligned(size: int, kind: np.dtype[np.void]) -> Rows:
    """Return `size` zeroed rows of the dtype `kind`, aligned to 128 bytes.

    Each 128-byte row then occupies exactly one pair of cache lines.
    """
    buffer = np.zeros(size * kind.itemsize + _ALIGNMENT_BYTES, np.uint8)
    offset = -buffer.ctypes.data % _ALIGNMENT_BYTES
    return buffer[offset : offset + size * kind.itemsize].view(kind)


ID_BYTES: Final = 32
Slots = NDArray[np.uint32]
W = TypeVar("W", bound=Hashable)


class InternTable(Generic[W]):
    """A reference-counted interning table that maps values ("words") to small integers.

    Numbers start at 1, and 0 stands for None. A number is reused once its last reference is
    released.
    """

    def __init__(self) -> None:
        self._number: dict[W, int] = {}
        self._word: list[W | None] = [None]
        self._refcounts: list[int] = [0]
        self._free: list[int] = []

    def __len__(self) -> int:
        return len(self._number)

    def items(self) -> Iterable[tuple[W, int]]:
        """Return the (value, number) pairs of all interned values."""
        return self._number.items()

    def find(self, word: W | None) -> int:
        """Return the number of the value `word`, or 0 if it is None or not interned."""
        return 0 if word is None else self._number.get(word, 0)

    def word(self, number: int) -> W | None:
        """Return the value interned as `number`, or None if that number is unused."""
        return self._word[number]

    def hold(self, word: W | None, times: int = 1) -> int:
        """Intern the value `word`, add `times` references to it and return its number.

        Returns 0 for None.
        """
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
                self._refcounts.append(0)
            self._number[word] = number
        self._refcounts[number] += times
        return number

    def words(self) -> list[W | None]:
        """Return a list of the interned values indexed by number, with None for unused numbers."""
        return self._word.copy()

    def restore(self, words: list[W | None], held: Sequence[int]) -> None:
        """Replace the table with a list saved by `words` and the reference counts in `held`.

        Values with a reference count of 0 are dropped.
        """
        self._word = [word if count else None for word, count in zip(words, held, strict=True)]
        self._refcounts = list(held)
        self._free = [number for number, word in enumerate(self._word) if number and word is None]
        self._number = {word: number for number, word in enumerate(self._word) if word is not None}

    def release(self, number: int) -> None:
        """Release one reference to the value interned as `number`.

        Releasing the last reference frees the number for reuse. Does nothing for 0.
        """
        if number == 0:
            return
        self._refcounts[number] -= 1
        if self._refcounts[number] == 0:
            word = self._word[number]
            assert word is not None
            del self._number[word]
            self._word[number] = None
            self._free.append(number)

    # Deprecated alias.
    let_go = release


class SlotById:
    """A compact hash table from listing ID to slot (row index in the order book).

    It uses open addressing with linear probing, and needs 40 bytes per listing, where a dict needs
    160. An attacker can grind IDs until they share leading bits, so the table indexes by Python's
    keyed `hash`, which differs between processes.
    """

    _EMPTY: Final = -1
    _TOMBSTONE: Final = -2

    def __init__(self) -> None:
        self._ids = bytearray()
        self._table = array("i", [self._EMPTY]) * 64
        self._live = 0
        self._used = 0

    def __len__(self) -> int:
        return self._live

    def id_of(self, slot: int) -> bytes:
        """Return the listing ID stored at `slot`."""
        return bytes(self._ids[slot * ID_BYTES : (slot + 1) * ID_BYTES])

    def ids_of(self, slots: Slots) -> list[bytes]:
        """Return the listing IDs stored at `slots`, in the same order."""
        ids: list[bytes] = np.frombuffer(self._ids, f"V{ID_BYTES}").take(slots).tolist()
        return ids

    def find(self, lot_id: bytes) -> int:
        """Return the slot of `lot_id`, or -1 if the ID is not in the table."""
        position = self._find_position(lot_id)
        return -1 if position < 0 else self._table[position]

    @property
    def ids(self) -> bytearray:
        """The concatenated listing IDs in slot order. A free slot still has its previous ID."""
        return self._ids

    def restore(self, ids: bytes, slots: Slots) -> None:
        """Replace the contents with the concatenated `ids`, of which only `slots` are in use."""
        self._ids, self._live = bytearray(ids), len(slots)
        self._rehash(slots)

    def put(self, lot_id: bytes, slot: int) -> None:
        """Map `lot_id` to `slot`. The ID must not be in the table yet."""
        assert len(lot_id) == ID_BYTES
        # Keep the table at most two thirds full, including tombstones, so that probe sequences stay
        # short.
        if 3 * (self._used + 1) > 2 * len(self._table):
            table = np.frombuffer(self._table, np.int32)
            self._rehash(table[table >= 0].astype(np.uint32))
        missing_bytes = (slot + 1) * ID_BYTES - len(self._ids)
        if missing_bytes > 0:
            self._ids.extend(bytes(missing_bytes))
        self._ids[slot * ID_BYTES : (slot + 1) * ID_BYTES] = lot_id
        self._insert(lot_id, slot)
        self._live += 1

    def drop(self, lot_id: bytes) -> None:
        """Remove `lot_id`, which must be in the table."""
        position = self._find_position(lot_id)
        assert position >= 0
        self._table[position] = self._TOMBSTONE
        self._live -= 1

    def _find_position(self, lot_id: bytes) -> int:
        table, mask = self._table, len(self._table) - 1
        position = hash(lot_id) & mask
        while (slot := table[position]) != self._EMPTY:
            if slot >= 0 and self._ids[slot * ID_BYTES : (slot + 1) * ID_BYTES] == lot_id:
                return position
            position = (position + 1) & mask
        return -1

    def _insert(self, lot_id: bytes, slot: int) -> None:
        table, mask = self._table, len(self._table) - 1
        position = hash(lot_id) & mask
        while table[position] >= 0:
            position = (position + 1) & mask
        if table[position] == self._EMPTY:
            self._used += 1
        table[position] = slot

    def _rehash(self, slots: Slots) -> None:
        size = len(self._table)
        while 2 * len(slots) + 2 > size:
            size *= 2
        self._table, self._used = array("i", [self._EMPTY]) * size, len(slots)
        table = np.frombuffer(self._table, np.int32)
        positions = np.fromiter(map(hash, self.ids_of(slots)), np.int64, len(slots)) & (size - 1)
        # Vectorised linear probing: if several IDs compete for a position, one gets it and the
        # others try the next position.
        while len(slots):
            free = table[positions] == self._EMPTY
            table[positions[free]] = slots[free]
            unplaced = table[positions] != slots
            positions, slots = (positions[unplaced] + 1) & (size - 1), slots[unplaced]


class SlotsByKey:
    """A multimap from integer keys to buckets of slots (row indexes in the order book).

    Values are 64-bit integers, so a slot may carry its listing's unit and price in its upper bits
    (see `book_index.marked`). A bucket with one value is stored as a plain `bytes` object, which
    takes half the memory of an array.
    """

    def __init__(self) -> None:
        self._buckets: dict[int, bytes | array[int]] = {}

    def __len__(self) -> int:
        return len(self._buckets)

    def __contains__(self, key: int) -> bool:
        return key in self._buckets

    def add(self, key: int, slot: int) -> None:
        """Add `slot` to the bucket of `key`."""
        bucket = self._buckets.get(key)
        if bucket is None:
            self._buckets[key] = slot.to_bytes(8, sys.byteorder)
        elif isinstance(bucket, bytes):
            self._buckets[key] = array("Q", (int.from_bytes(bucket, sys.byteorder), slot))
        else:
            bucket.append(slot)

    def remove(self, key: int, slot: int) -> None:
        """Remove `slot`, which must be present, from the bucket of `key`. Order may change."""
        bucket = self._buckets[key]
        if isinstance(bucket, bytes):
            assert int.from_bytes(bucket, sys.byteorder) == slot
            del self._buckets[key]
            return
        # `frombuffer` makes a view, which must be released before the array can shrink.
        index = int(np.flatnonzero(np.frombuffer(bucket, np.uint64) == slot)[0])
        last = bucket.pop()
        if index < len(bucket):
            bucket[index] = last
        if len(bucket) == 1:
            self._buckets[key] = bucket.tobytes()

    def fill(self, keys: NDArray[np.int64], slots: NDArray[np.uint64]) -> None:
        """Bulk-load the map with each `slots[i]` under `keys[i]`, replacing its contents."""
        order = np.argsort(keys, kind="stable")
        keys, slots = keys[order], slots[order]
        starts = np.flatnonzero(np.diff(keys, prepend=keys[:1] - 1))
        sizes = np.diff(starts, append=len(keys))
        self._buckets, slot_bytes = {}, slots.tobytes()
        for key, start, size in zip(
            keys[starts].tolist(), starts.tolist(), sizes.tolist(), strict=True
        ):
            bucket_bytes = slot_bytes[8 * start : 8 * (start + size)]
            self._buckets[key] = bucket_bytes if size == 1 else array("Q", bucket_bytes)

    def keys(self) -> list[int]:
        """Return the keys of all non-empty buckets."""
        return list(self._buckets)

    def gather(self, keys: Iterable[int]) -> NDArray[np.uint64]:
        """Return the contents of the buckets of `keys`, concatenated into one new array."""
        buckets: Iterable[bytes | array[int] | None] = map(self._buckets.get, keys)
        return np.frombuffer(b"".join(filter(None, buckets)), np.uint64)
