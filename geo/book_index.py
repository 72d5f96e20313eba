"""The order book's index: buckets of listings, keyed by label and grid cell.

A listing is in one bucket for each of its labels. A label is a category, a GTIN (barcode number) or
a kind (product type, see `product_kinds`).

- An offer has a label for its category and for every ancestor category, so a request for "fluids"
  finds brake fluid with one lookup.
- A request has a label for its own category only. A search on behalf of an offer looks up the
  offer's category and all its ancestors.
- All names that are not in the lexicon share one label, because a label cannot express similar
  spelling.

`keys_of` computes the bucket keys of one listing, and `all_keys` those of a whole book. The two
must agree.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from functools import lru_cache
from typing import Final, NamedTuple, TypeAlias

import numpy as np
from numpy.typing import NDArray

from passby.geo.book_columns import UNIT_NUMBER, InternTable, Rows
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
from passby.geo.limits import ANY_PRICE_MINOR, DEFAULT_RADIUS_M
from passby.geo.product_kinds import UNKNOWN, base_kind, is_matched_by_spelling, is_unknown
from passby.geo.quantity_matching import comparable
from passby.protocol.price import sold_in
from passby.protocol.units import LENGTH_UNITS

COVERS_REMEMBERED: Final = 4096
"""Maximum number of cached neighbourhoods, each a set of about 80 grid cells.

This covers the queries within a node's own topic cells and takes 16 MiB.
"""

# The spatial grids of the index.
#
# The farther a listing's author is willing to travel, the coarser the grid in which the listing is
# indexed. A query searches each grid only as far as its listings can reach: 3 km for most listings,
# and 60 km for a few.
#
# A grid cell is represented by only those bits of its H3 index that vary within the grid. These are
# at most 31 bits, which leaves room for the label and the grid number in a bucket key.

Cells: TypeAlias = NDArray[np.int64]
"""An array of cells of one grid, each reduced to the H3 index bits that vary within that grid."""


class Grid(NamedTuple):
    """One level of the spatial index, with the limits for the listings that it accepts.

    Attributes:
        resolution: the H3 resolution of the grid's cells.
        spread_m: the maximum location uncertainty of a listing (see `cells.spread_m`).
        reach_m: the maximum of a listing's travel radius plus its location uncertainty. None means
            unlimited, and all listings in such a grid share a single cell.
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
"""The grids of the spatial index, finest first. A listing goes into the first that accepts it."""
_SINGLE_CELL: Final = np.zeros(1, np.int64)
_DESCENDANT_STRETCH: Final = 1.1
"""Upper bound on the distance between the centres of an H3 cell and any of its descendants.

The unit is the cell's circumradius. A child's centre is at most √(3/7) away, and cells shrink by
a factor of √7 with each resolution, so the offsets form a geometric series with a sum of 1.05.
"""


def grid_of(lot: BookLot) -> int:
    """Return the index in `GRIDS` of the grid in which a listing is indexed."""
    reach_m = DEFAULT_RADIUS_M if lot.radius_m is None else lot.radius_m
    spread = spread_m(lot.cell)
    for number, grid in enumerate(GRIDS):
        if spread <= grid.spread_m and (grid.reach_m is None or reach_m + spread <= grid.reach_m):
            return number
    raise AssertionError("the last grid takes all")


def cell_in(grid: Grid, cell: int) -> int:
    """Return the compact ID of the `grid` cell that contains the centre of the H3 `cell`."""
    if grid.reach_m is None:
        return 0
    return _compact_cell(index_cell(cell, grid.resolution), grid.resolution)


def grids_and_cells(rows: Rows, rest: Rows) -> tuple[NDArray[np.int64], Cells]:
    """Return the spatial index level and cell of many listings, like `grid_of` and `cell_in`.

    `rows` and `rest` are the listings' two order book arrays, with the dtypes `MATCHED` and `REST`.
    """
    spread, reach = rows["spread_m"], rows["radius_m"].astype(np.int64) + rows["spread_m"]
    grids = np.full(len(rows), len(GRIDS) - 1, np.int64)
    for number, grid in reversed(list(enumerate(GRIDS))):
        if grid.reach_m is not None:
            grids[(spread <= grid.spread_m) & (reach <= grid.reach_m)] = number
    grid_cells = np.zeros(len(rows), np.int64)
    for number, grid in enumerate(GRIDS):
        within = np.flatnonzero(grids == number)
        if len(within):
            cells, inverse = np.unique(rest["cell"][within], return_inverse=True)
            grid_cells[within] = np.array([cell_in(grid, cell) for cell in cells.tolist()])[inverse]
    return grids, grid_cells


def cells_in_reach(grid: Grid, cell: int, radius_m: int) -> Cells | None:
    """Return the cells of `grid` that may contain listings within reach of `cell`.

    A listing is within reach if it is within `radius_m` or within its author's own travel radius.
    Returns None if there are too many cells to enumerate.

    Neighbourhoods are cached per grid cell and are wide enough for any location inside that cell. A
    particular location needs about two thirds of the cached cells.
    """
    if grid.reach_m is None:
        return _SINGLE_CELL
    around_m = max(radius_m + grid.spread_m, grid.reach_m) + spread_m(cell)
    grid_cell = index_cell(cell, grid.resolution)
    if grid_cell == cell:
        exact = _surroundings(grid_cell, around_m, grid.resolution)
        return None if exact is None else exact.cells
    reach_m = reach_of_cell_m(grid.resolution)
    wide = _surroundings(grid_cell, around_m + math.ceil(reach_m), grid.resolution)
    if wide is None:
        return None
    cosines = np.array(unit_vector(cell)).dot(wide.centres)
    # Add a metre so that rounding cannot exclude a cell.
    near: Cells = wide.cells[cosines >= math.cos((around_m + reach_m + 1) / EARTH_RADIUS_M)]
    return near


def cells_under(grid: Grid, cell: int) -> Cells | None:
    """Return the cells of `grid` that may contain listings whose centre is in `cell`.

    This includes listings in descendants of `cell`, which extend slightly beyond its boundary.
    Returns None if there are too many cells to enumerate.
    """
    if grid.reach_m is None:
        return _SINGLE_CELL
    extent_m = _DESCENDANT_STRETCH * reach_of_cell_m(resolution_of(cell))
    around_m = extent_m + reach_of_cell_m(grid.resolution)
    grid_cell = index_cell(cell, grid.resolution)
    surroundings = _surroundings(grid_cell, math.ceil(around_m), grid.resolution)
    return None if surroundings is None else surroundings.cells


class _Surroundings(NamedTuple):
    """The cells of a neighbourhood, and their centres as unit vectors of shape (3, n)."""

    cells: Cells
    centres: NDArray[np.float64]


@lru_cache(maxsize=COVERS_REMEMBERED)
def _surroundings(centre_cell: int, around_m: int, resolution: int) -> _Surroundings | None:
    cells = cover(centre_cell, around_m)
    if cells is None:
        return None
    centres = np.array([unit_vector(cell) for cell in cells]).T.copy()
    return _Surroundings(np.array([_compact_cell(cell, resolution) for cell in cells]), centres)


def _compact_cell(cell: int, resolution: int) -> int:
    """Return the bits of an H3 index that vary at `resolution`: the base cell and the digits."""
    return (cell >> (3 * (15 - resolution))) & ((1 << (7 + 3 * resolution)) - 1)


def are_within(cells: NDArray[np.uint64], wide: int) -> NDArray[np.bool_]:
    """Return a mask of the H3 `cells` that are the cell `wide` or one of its descendants."""
    resolution = resolution_of(wide)
    # An H3 index has the resolution in bits 52 to 55, followed by the base cell and three bits per
    # digit.
    unused_bits = np.uint64(3 * (15 - resolution))
    prefix_mask = np.uint64((1 << (7 + 3 * resolution)) - 1)
    within: NDArray[np.bool_] = (cells >> unused_bits) & prefix_mask == (
        np.uint64(wide) >> unused_bits
    ) & prefix_mask
    finer: NDArray[np.bool_] = (cells >> np.uint64(52)) & np.uint64(15) >= np.uint64(resolution)
    return within & finer


EVERYTHING: Final = ""
"""The index label that every listing has, used to query all listings in an area."""
_GTIN_PREFIX: Final = "gtin:"
_KIND_PREFIX: Final = "is:"
_GRID_BITS: Final = 2
_CELL_BITS: Final = 31
"""Number of bits for the grid cell in a bucket key: a 7-bit base cell and eight 3-bit digits."""


def subtree_label(category: str) -> str:
    """Return the index label of the offers in `category` and its subcategories."""
    return category + "/"


def gtin_label(gtin: str) -> str:
    """Return the index label of the listings with this GTIN (barcode number)."""
    return _GTIN_PREFIX + gtin


def gtin_of(label: str) -> int | None:
    """Return the GTIN in an index label as an integer, or None if it is not a GTIN label."""
    return int(label.removeprefix(_GTIN_PREFIX)) if label.startswith(_GTIN_PREFIX) else None


def kind_label(kind: str) -> str:
    """Return the index label of the listings of a product type (`kind`).

    All names that are not in the lexicon share one label.
    """
    return _KIND_PREFIX + (UNKNOWN if is_unknown(kind) else base_kind(kind))


def kind_labels(kind: str) -> list[str]:
    """Return the index labels of a listing's kind: two for a lexicon product with a compound."""
    has_both = is_matched_by_spelling(kind) and not is_unknown(kind)
    return [kind_label(kind), kind_label(UNKNOWN)] if has_both else [kind_label(kind)]


def kind_of_label(label: str) -> str | None:
    """Return the product type in an index label, or None if it is another type of label.

    Returns `UNKNOWN` for the label shared by all names that are not in the lexicon.
    """
    return label.removeprefix(_KIND_PREFIX) if label.startswith(_KIND_PREFIX) else None


def _category_labels(side: Side, category: str) -> list[str]:
    if side == Side.OFFER:
        return [EVERYTHING, *(subtree_label(ancestor) for ancestor in ancestors(category))]
    return [EVERYTHING, category]


def labels_of(lot: BookLot) -> list[str]:
    """Return the search keys (labels), such as product type or GTIN, that index a listing."""
    labels = _category_labels(lot.side, lot.category)
    if lot.gtin is not None:
        labels.append(gtin_label(lot.gtin))
    if lot.kind is not None:
        labels += kind_labels(lot.kind)
    return labels


def bucket_key(label: int, grid: int, cell: int) -> int:
    """Pack an interned index label, a spatial index level and a cell into one integer key."""
    return (label << _GRID_BITS | grid) << _CELL_BITS | cell


def keys_of(lot: BookLot, number: Callable[[str], int]) -> list[int]:
    """Return the keys of all index buckets that a listing belongs in.

    The callback `number` maps a label to its interned number.
    """
    grid = grid_of(lot)
    cell = cell_in(GRIDS[grid], lot.cell)
    return [bucket_key(number(label), grid, cell) for label in labels_of(lot)]


def all_keys(
    side: Side,
    rest: Rows,
    places: tuple[NDArray[np.int64], Cells],
    categories: InternTable[str],
    kinds: InternTable[str],
    labels: InternTable[str],
) -> tuple[NDArray[np.int64], NDArray[np.intp]]:
    """Compute the bucket keys of many listings at once, like `keys_of`.

    Args:
        side: whether the listings are offers or requests.
        rest: the listings' `REST` rows.
        places: each listing's grid number and grid cell, from `grids_and_cells`.
        categories: the interning table for the category numbers in `rest`.
        kinds: the interning table for the kind numbers in `rest`.
        labels: the interning table for labels. Each label gains one reference per listing that has
            it.

    Returns:
        Two parallel arrays: the bucket keys, and for each key the index of its listing in `rest`.
    """
    grids, cells = places
    place = grids << _CELL_BITS | cells
    keys, lots = [], []
    for category, number in categories.items():
        within = np.flatnonzero(rest["category"] == number)
        for label in _category_labels(side, category):
            keys.append(bucket_key(labels.hold(label, len(within)), 0, 0) | place[within])
            lots.append(within)
    with_gtin = np.flatnonzero(rest["gtin"] >= 0)
    products, inverse = np.unique(rest["gtin"][with_gtin], return_inverse=True)
    counts = np.bincount(inverse, minlength=len(products)).tolist()
    label_numbers = [
        labels.hold(gtin_label(f"{gtin:014d}"), count)
        for gtin, count in zip(products.tolist(), counts, strict=True)
    ]
    keys.append(
        np.array(label_numbers, np.int64)[inverse] << (_GRID_BITS + _CELL_BITS) | place[with_gtin]
    )
    lots.append(with_gtin)
    classified = np.flatnonzero(rest["kind"] > 0)
    numbers, inverse = np.unique(rest["kind"][classified], return_inverse=True)
    label_numbers = [
        labels.hold(kind_label(kinds.word(number) or ""), count)
        for number, count in zip(numbers.tolist(), np.bincount(inverse).tolist(), strict=True)
    ]
    keys.append(
        np.array(label_numbers, np.int64)[inverse] << (_GRID_BITS + _CELL_BITS) | place[classified]
    )
    lots.append(classified)
    with_compound = np.flatnonzero(rest["letters"][:, 0] & 3 == 2)  # see `letters_of`
    if len(with_compound):
        label_number = labels.hold(kind_label(UNKNOWN), len(with_compound))
        keys.append(bucket_key(label_number, 0, 0) | place[with_compound])
        lots.append(with_compound)
    return np.concatenate(keys), np.concatenate(lots)


# Marks: a bucket stores each listing's unit and approximate unit price in the bits above its slot.
#
# Most listings near a query have the wrong unit or price. The marks filter them out without reading
# their rows, which would mostly be time spent on cache misses.

_SLOT_BITS: Final = 32
_PRICE_BITS: Final = 29
"""Number of bits for the price in a marked slot. With the unit (3) and slot (32), the total is 64.
"""
_PRICE_SCALE: Final = 1024
"""Fixed-point scale of the price in a mark: steps per minor currency unit, rounded down.

The price is per base unit of the goods. It saturates at about 5,200 major currency units.
"""
_COST_MAX: Final = 2**_PRICE_BITS - 1

Marked = NDArray[np.uint64]
"""An array of order book slots, each with its listing's unit and price in the upper 32 bits."""


def marked(slot: int, lot: BookLot) -> int:
    """Return `slot` with the listing's unit and approximate unit price packed into the upper bits.

    A price that changes over time, a price in a US or imperial unit, and a request's "any price"
    pass every price filter.
    """
    price = lot.price
    if (
        price.knots
        or sold_in(price)
        or (lot.side == Side.REQUEST and price.minor >= ANY_PRICE_MINOR)
    ):
        cost = _wildcard_cost(lot.side)
    else:
        cost = min(price.minor * _PRICE_SCALE // price.per_amount, _COST_MAX)
    return (UNIT_NUMBER[lot.unit] << _PRICE_BITS | cost) << _SLOT_BITS | slot


def marked_rows(side: Side, slots: NDArray[np.uint32], rows: Rows, rest: Rows) -> Marked:
    """Pack each listing's unit and price into the upper bits of its slot, like `marked`.

    `slots` are row indexes in the order book. `rows` and `rest` are their rows, with the dtypes
    `MATCHED` and `REST`.
    """
    is_variable = np.isnan(rows["minor"]) | (rest["sold_in"] != 0)
    minor = np.where(is_variable, 0, rows["minor"]).astype(np.int64)
    cost = np.minimum(minor * _PRICE_SCALE // rows["per_amount"].astype(np.int64), _COST_MAX)
    cost[is_variable] = _wildcard_cost(side)
    if side == Side.REQUEST:
        cost[minor >= ANY_PRICE_MINOR] = _COST_MAX
    marks = rest["unit"].astype(np.uint64) << np.uint64(_PRICE_BITS) | cost.astype(np.uint64)
    marked_slots: Marked = marks << np.uint64(_SLOT_BITS) | slots
    return marked_slots


def filter_by_unit_and_price(lots: Marked, lot: BookLot, now_ms: int) -> Marked:
    """Return the candidates in `lots` whose unit and price may suit the listing `lot`.

    `lots` are order book row indexes with unit and price in their upper bits (see `marked`), and
    must be from the opposite side of the market. If the product type of `lot` has been determined,
    listings in other compatible units also pass, regardless of price.
    """
    price = lot.price
    minor, per_amount = price.minor_at(now_ms), price.per_amount
    # Totals are rounded up, so allow a margin of one minor unit on the unit price.
    min_cost, max_cost = 0, _COST_MAX
    is_linear = sold_in(price) is None
    if is_linear and lot.side == Side.OFFER:
        min_cost = min(max(minor - per_amount, 0) * _PRICE_SCALE // per_amount, _COST_MAX)
    elif is_linear and minor < ANY_PRICE_MINOR:
        max_cost = min((minor + per_amount) * _PRICE_SCALE // per_amount, _COST_MAX)
    unit = UNIT_NUMBER[lot.unit] << _PRICE_BITS
    # Range check by unsigned subtraction: values below the lower bound wrap around and exceed the
    # upper bound.
    offsets = lots - np.uint64((unit | min_cost) << _SLOT_BITS)
    within = offsets < np.uint64((max_cost - min_cost + 1) << _SLOT_BITS)
    if lot.kind is not None:
        other_units = comparable(lot)
        other_units[UNIT_NUMBER[lot.unit]] = False
        within |= other_units[units_of(lots)]
    elif lot.unit in LENGTH_UNITS:
        (other_length,) = LENGTH_UNITS - {lot.unit}
        within |= units_of(lots) == UNIT_NUMBER[other_length]
    # Twice as fast as boolean indexing, which mispredicts a branch for every third listing.
    return lots.take(within.nonzero()[0])


def slots_of(lots: Marked) -> NDArray[np.uint32]:
    """Strip the unit and price bits that `marked` added, leaving order book row indexes."""
    return lots.astype(np.uint32)


def units_of(lots: Marked) -> NDArray[np.uint8]:
    """Extract the number of each listing's unit of measure from values packed by `marked`."""
    return (lots >> np.uint64(_SLOT_BITS + _PRICE_BITS)).astype(np.uint8)


def _wildcard_cost(side: Side) -> int:
    return 0 if side == Side.OFFER else _COST_MAX
