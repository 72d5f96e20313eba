"""The buckets of the book that a lot stands in: one for each of its labels, at its cell.

A label is a category, a GTIN or a kind. An offer has its category's and those of all above, so that
a request for fluids finds brake fluid without asking for every fluid. A request has its own
category's alone: an offer asks for that, and for those above. All names that the list of names does
not know share one label, since no label tells which of them are alike.

`keys_of` tells the buckets of one lot, `all_keys` those of a whole book at once; they must agree.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from functools import lru_cache
from typing import Final, NamedTuple, TypeAlias

import numpy as np
from numpy.typing import NDArray

from passby.geo.book_columns import UNIT_NUMBER, Numbers, Rows, comparable
from passby.geo.book_lots import BookLot, Side
from passby.geo.categories import ancestors
from passby.geo.cells import (
    EARTH_RADIUS_M,
    cover,
    index_cell,
    reach_of_cell_m,
    resolution_of,
    spread_m,
    unit_vector,
)
from passby.geo.limits import DEFAULT_RADIUS_M
from passby.geo.product_kinds import UNKNOWN, is_unknown

COVERS_REMEMBERED: Final = 4096
"""Surroundings kept, some 80 cells each: what a node's own topics ask for, in 16 MiB."""

# The grids that lots stand in, by how far their authors would go, and the cells around a place.
#
# The farther an author would go, the coarser the grid. So a question looks no further around than
# the lots in a grid can matter: three kilometres for most of them, sixty for a few.
#
# A cell of a grid is told by the bits in which the grid's cells differ: 31 at most, which leaves
# room for more in the keys of buckets.

Cells: TypeAlias = NDArray[np.int64]
"""Cells of one grid, each by the bits in which they differ."""


class Grid(NamedTuple):
    """A grid for lots whose cell spreads over `spread_m` and whose authors, with it, go `reach_m`.

    `reach_m` is None where authors go any way: all such lots stand in one cell.
    """

    resolution: int
    spread_m: int
    reach_m: int | None


GRIDS: Final = (
    Grid(8, 0, DEFAULT_RADIUS_M),
    Grid(7, 4_000, 10_000),
    Grid(5, 10_000, 60_000),
    Grid(0, 10_000, None),
)
"""From the finest; a lot stands in the first that takes it."""
_THE_ONE_CELL: Final = np.zeros(1, np.int64)


def grid_of(lot: BookLot) -> int:
    """Return the number of the grid that `lot` stands in."""
    reach_m = DEFAULT_RADIUS_M if lot.radius_m is None else lot.radius_m
    spread = spread_m(lot.cell)
    for number, grid in enumerate(GRIDS):
        if spread <= grid.spread_m and (grid.reach_m is None or reach_m + spread <= grid.reach_m):
            return number
    raise AssertionError("the last grid takes all")


def cell_in(grid: Grid, cell: int) -> int:
    """Return the cell of `grid` that holds the centre of `cell`."""
    if grid.reach_m is None:
        return 0
    return _differing(index_cell(cell, grid.resolution), grid.resolution)


def grids_and_cells(rows: Rows, rest: Rows) -> tuple[NDArray[np.int64], Cells]:
    """Return what `grid_of` and `cell_in` do for all lots that `rows` and `rest` tell of."""
    spread, reach = rows["spread_m"], rows["radius_m"].astype(np.int64) + rows["spread_m"]
    grids = np.full(len(rows), len(GRIDS) - 1, np.int64)
    for number, grid in reversed(list(enumerate(GRIDS))):
        if grid.reach_m is not None:
            grids[(spread <= grid.spread_m) & (reach <= grid.reach_m)] = number
    found = np.zeros(len(rows), np.int64)
    for number, grid in enumerate(GRIDS):
        within = np.flatnonzero(grids == number)
        if len(within):
            cells, which = np.unique(rest["cell"][within], return_inverse=True)
            found[within] = np.array([cell_in(grid, at) for at in cells.tolist()])[which]
    return grids, found


def cells_in_reach(grid: Grid, cell: int, radius_m: int) -> Cells | None:
    """Return the cells of `grid` with lots that may be in reach of `cell`; None where too many.

    In reach is what lies within `radius_m`, or whose author would come. What is remembered are the
    surroundings of the grid's own cells, wide enough for every place in them; of those a place
    needs two thirds.
    """
    if grid.reach_m is None:
        return _THE_ONE_CELL
    around_m = max(radius_m + grid.spread_m, grid.reach_m) + spread_m(cell)
    at = index_cell(cell, grid.resolution)
    if at == cell:
        exact = _surroundings(at, around_m, grid.resolution)
        return None if exact is None else exact.cells
    reach_m = reach_of_cell_m(grid.resolution)
    wide = _surroundings(at, around_m + math.ceil(reach_m), grid.resolution)
    if wide is None:
        return None
    cosines = np.array(unit_vector(cell)).dot(wide.centres)
    # A metre more: rounding must not lose a cell.
    near: Cells = wide.cells[cosines >= math.cos((around_m + reach_m + 1) / EARTH_RADIUS_M)]
    return near


class _Surroundings(NamedTuple):
    """Cells of a grid and their centres on the unit sphere: all x, all y, all z."""

    cells: Cells
    centres: NDArray[np.float64]


@lru_cache(maxsize=COVERS_REMEMBERED)
def _surroundings(at: int, around_m: int, resolution: int) -> _Surroundings | None:
    cells = cover(at, around_m)
    if cells is None:
        return None
    centres = np.array([unit_vector(near) for near in cells]).T.copy()
    return _Surroundings(np.array([_differing(near, resolution) for near in cells]), centres)


def _differing(cell: int, resolution: int) -> int:
    """Return what differs between cells of `resolution`: base cell and digits."""
    return (cell >> (3 * (15 - resolution))) & ((1 << (7 + 3 * resolution)) - 1)


def are_within(cells: NDArray[np.uint64], wide: int) -> NDArray[np.bool_]:
    """Tell of each of `cells` whether it is `wide` or a finer cell in it."""
    resolution = resolution_of(wide)
    # An index is the resolution in bits 52 to 55, then base cell and three bits a digit.
    below = np.uint64(3 * (15 - resolution))
    prefix = np.uint64((1 << (7 + 3 * resolution)) - 1)
    within: NDArray[np.bool_] = (cells >> below) & prefix == (np.uint64(wide) >> below) & prefix
    finer: NDArray[np.bool_] = (cells >> np.uint64(52)) & np.uint64(15) >= np.uint64(resolution)
    return within & finer


EVERYTHING: Final = ""
"""The label that every lot has."""
_GTIN: Final = "gtin:"
_KIND: Final = "is:"
_GRID_BITS: Final = 2
_CELL_BITS: Final = 31
"""Base cell and eight digits of three bits: all that differs between cells of a grid."""


def subtree_label(category: str) -> str:
    """Return the label of the offers in `category` and below."""
    return category + "/"


def gtin_label(gtin: str) -> str:
    """Return the label of the lots that name a product."""
    return _GTIN + gtin


def gtin_of(label: str) -> int | None:
    """Return the GTIN that `label` is of, as a number; None of another label."""
    return int(label.removeprefix(_GTIN)) if label.startswith(_GTIN) else None


def kind_label(kind: str) -> str:
    """Return the label of the lots of a kind; of an unknown one, that of all unknown."""
    return _KIND + (UNKNOWN if is_unknown(kind) else kind)


def kind_of_label(label: str) -> str | None:
    """Return the kind that `label` is of, `UNKNOWN` for all unknown; None of another label."""
    return label.removeprefix(_KIND) if label.startswith(_KIND) else None


def _category_labels(side: Side, category: str) -> list[str]:
    if side == Side.OFFER:
        return [EVERYTHING, *(subtree_label(above) for above in ancestors(category))]
    return [EVERYTHING, category]


def labels_of(lot: BookLot) -> list[str]:
    """Return all labels of `lot`."""
    labels = _category_labels(lot.side, lot.category)
    if lot.gtin is not None:
        labels.append(gtin_label(lot.gtin))
    if lot.kind is not None:
        labels.append(kind_label(lot.kind))
    return labels


def bucket_key(label: int, grid: int, cell: int) -> int:
    """Return the key of the bucket for a label's number, a grid's, and a cell of that grid."""
    return (label << _GRID_BITS | grid) << _CELL_BITS | cell


def keys_of(lot: BookLot, number: Callable[[str], int]) -> list[int]:
    """Return the keys of the buckets that `lot` stands in, with `number` for its labels."""
    grid = grid_of(lot)
    cell = cell_in(GRIDS[grid], lot.cell)
    return [bucket_key(number(label), grid, cell) for label in labels_of(lot)]


def all_keys(
    side: Side,
    rest: Rows,
    places: tuple[NDArray[np.int64], Cells],
    categories: Numbers[str],
    kinds: Numbers[str],
    labels: Numbers[str],
) -> tuple[NDArray[np.int64], NDArray[np.intp]]:
    """Return the key of each bucket that a lot stands in, and beside it the index of the lot.

    Args:
        side: of the lots.
        rest: their rows.
        places: the grid that each stands in, and its cell there.
        categories: what the numbers of their categories stand for.
        kinds: likewise, of their kinds.
        labels: comes to hold each label as often as a lot has it.
    """
    grids, cells = places
    place = grids << _CELL_BITS | cells
    keys, lots = [], []
    for category, number in categories.items():
        within = np.flatnonzero(rest["category"] == number)
        for label in _category_labels(side, category):
            keys.append(bucket_key(labels.hold(label, len(within)), 0, 0) | place[within])
            lots.append(within)
    named = np.flatnonzero(rest["gtin"] >= 0)
    products, which = np.unique(rest["gtin"][named], return_inverse=True)
    counts = np.bincount(which, minlength=len(products)).tolist()
    held = [
        labels.hold(gtin_label(f"{gtin:014d}"), count)
        for gtin, count in zip(products.tolist(), counts, strict=True)
    ]
    keys.append(np.array(held, np.int64)[which] << (_GRID_BITS + _CELL_BITS) | place[named])
    lots.append(named)
    known = np.flatnonzero(rest["kind"] > 0)
    numbers, which = np.unique(rest["kind"][known], return_inverse=True)
    held = [
        labels.hold(kind_label(kinds.word(number) or ""), count)
        for number, count in zip(numbers.tolist(), np.bincount(which).tolist(), strict=True)
    ]
    keys.append(np.array(held, np.int64)[which] << (_GRID_BITS + _CELL_BITS) | place[known])
    lots.append(known)
    return np.concatenate(keys), np.concatenate(lots)


# What a bucket says of a lot beside its slot: the unit, and about what one of it costs.
#
# Most lots around a question are of another unit or too dear. Their marks say so while they are
# gathered; the rows of such lots are never looked at, which would mostly be waiting for memory.

_SLOT_BITS: Final = 32
_PRICE_BITS: Final = 29
"""With the unit's three and the slot 64 bits."""
_STEPS: Final = 1024
"""Of a minor unit for one base unit, rounded down; what costs over 5,200 of the major is alike."""
_DEAREST: Final = 2**_PRICE_BITS - 1

Marked = NDArray[np.uint64]
"""Slots with their marks above."""


def marked(slot: int, lot: BookLot) -> int:
    """Return `slot` with the mark of `lot`; a price that changes over time may suit anyone."""
    price = lot.price
    if price.knots:
        cost = _kindest(lot.side)
    else:
        cost = min(price.minor * _STEPS // price.per_amount, _DEAREST)
    return (UNIT_NUMBER[lot.unit] << _PRICE_BITS | cost) << _SLOT_BITS | slot


def marked_rows(side: Side, slots: NDArray[np.uint32], rows: Rows, rest: Rows) -> Marked:
    """Return as `marked` does each of `slots`, whose lots are told by `rows` and `rest`."""
    changes = np.isnan(rows["minor"])
    minor = np.where(changes, 0, rows["minor"]).astype(np.int64)
    cost = np.minimum(minor * _STEPS // rows["per_amount"].astype(np.int64), _DEAREST)
    cost[changes] = _kindest(side)
    marks = rest["unit"].astype(np.uint64) << np.uint64(_PRICE_BITS) | cost.astype(np.uint64)
    found: Marked = marks << np.uint64(_SLOT_BITS) | slots
    return found


def suiting(lots: Marked, lot: BookLot, now_ms: int) -> Marked:
    """Return those of `lots`, of the other side, that are of the unit of `lot` and not too dear.

    Where the name of `lot` says what it is, also those of other units that it can be compared with.
    """
    price = lot.price
    minor, per_amount = price.minor_at(now_ms), price.per_amount
    # Totals are rounded up: for a unit of each the dearer costs less than one more.
    least, most = 0, _DEAREST
    if lot.side == Side.REQUEST:
        most = min((minor + per_amount) * _STEPS // per_amount, _DEAREST)
    else:
        least = min(max(minor - per_amount, 0) * _STEPS // per_amount, _DEAREST)
    unit = UNIT_NUMBER[lot.unit] << _PRICE_BITS
    # What is below the first wraps round and is above the last.
    above = lots - np.uint64((unit | least) << _SLOT_BITS)
    within = above < np.uint64((most - least + 1) << _SLOT_BITS)
    if lot.kind is not None:
        others = comparable(lot)
        others[UNIT_NUMBER[lot.unit]] = False
        within |= others[units_of(lots)]
    # Half as long as indexing by the mask, which guesses wrong at every third lot.
    return lots.take(within.nonzero()[0])


def slots_of(lots: Marked) -> NDArray[np.uint32]:
    """Return the slots without their marks."""
    return lots.astype(np.uint32)


def units_of(lots: Marked) -> NDArray[np.uint8]:
    """Return the numbers of their units."""
    return (lots >> np.uint64(_SLOT_BITS + _PRICE_BITS)).astype(np.uint8)


def _kindest(side: Side) -> int:
    return 0 if side == Side.OFFER else _DEAREST
