"""Assignment of listings to the cells of a map, and listing counts per map cell.

A listing whose published cell is coarser than the map's cells is shown in the map cell that
contains its centre.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from passby.geo.book_columns import Slots
from passby.geo.cells import disk, index_cell, parent_at, resolution_of
from passby.geo.order_book import Book

MAP_RINGS: Final = 4
"""Number of rings of cells on the map. This gives 61 cells, each still large enough to tap."""

Cells = NDArray[np.uint64]


class MapCell(NamedTuple):
    """The number of listings in one cell of the map.

    Attributes:
        cell: the H3 cell.
        lots: the number of listings shown in the cell.
        rough: how many of these have a location coarser than the cell.
    """

    cell: int
    lots: int
    rough: int


def map_around(home: int, resolution: int) -> tuple[int, ...]:
    """Return the cells of a map of `resolution` that is centred on the cell `home`."""
    return disk(index_cell(home, resolution), MAP_RINGS)


def count_by_cell(
    book: Book, home: int, resolution: int, now_ms: int, without: Iterable[bytes]
) -> list[MapCell]:
    """Count the open listings in each cell of the map around `home`, omitting empty cells.

    Listings by the authors in `without` are not counted.
    """
    published_cells, lot_counts = np.unique(book.open_cells(now_ms, without)[1], return_counts=True)
    is_rough = _resolutions(published_cells) < resolution
    counts_by_cell = {cell: [0, 0] for cell in map_around(home, resolution)}
    for cell, count, rough in zip(
        cells_at(published_cells, resolution).tolist(),
        lot_counts.tolist(),
        is_rough.tolist(),
        strict=True,
    ):
        if (cell_counts := counts_by_cell.get(cell)) is not None:
            cell_counts[0] += count
            cell_counts[1] += count if rough else 0
    return [MapCell(cell, *counts) for cell, counts in counts_by_cell.items() if counts[0]]


def map_cell(cell: int, resolution: int) -> int:
    """Return the map cell of `resolution` that shows a listing published in `cell`."""
    parent = parent_at(cell, resolution)
    return parent if resolution_of(parent) == resolution else index_cell(cell, resolution)


def slots_in(book: Book, cell: int, now_ms: int) -> Slots:
    """Return the order book row indexes of the open listings that the map shows in `cell`."""
    slots, published_cells = book.cells_around(cell)
    slots = np.sort(slots[cells_at(published_cells, resolution_of(cell)) == np.uint64(cell)])
    is_open = (book.column("remaining", slots) > 0) & (book.column("until_ms", slots) >= now_ms)
    open_slots: Slots = slots[is_open]
    return open_slots


def cells_at(told: Cells, resolution: int) -> Cells:
    """Return the map cell of `resolution` for each published cell in `told`, like `map_cell`.

    A finer cell maps to its ancestor, and a coarser one to the cell that contains its centre.
    """
    unused_digits = (1 << (3 * (15 - resolution))) - 1
    # An H3 index has the resolution in bits 52 to 55, followed by the base cell and three bits per
    # digit. Unused digits are 7.
    map_cells = told & np.uint64((2**64 - 1) ^ (15 << 52)) | np.uint64(
        resolution << 52 | unused_digits
    )
    coarse = np.flatnonzero(_resolutions(told) < resolution)
    if len(coarse):
        cells, inverse = np.unique(told[coarse], return_inverse=True)
        centre_cells = [index_cell(cell, resolution) for cell in cells.tolist()]
        map_cells[coarse] = np.array(centre_cells, np.uint64)[inverse]
    return map_cells


def _resolutions(cells: Cells) -> Cells:
    resolutions: Cells = cells >> np.uint64(52) & np.uint64(15)
    return resolutions
