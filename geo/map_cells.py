"""Lots on a map: in which of its cells each lies, and how many lie in each.

A lot that says only roughly where it is lies in the cell that has its middle.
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
"""61 cells on a map, of which each can still be hit with a finger."""

Cells = NDArray[np.uint64]


class MapCell(NamedTuple):
    """How many lots lie in a cell, and how many of them only roughly."""

    cell: int
    lots: int
    rough: int


def map_around(home: int, resolution: int) -> tuple[int, ...]:
    """Return the cells of a map around a home."""
    return disk(index_cell(home, resolution), MAP_RINGS)


def counted(
    book: Book, home: int, resolution: int, now_ms: int, without: Iterable[bytes]
) -> list[MapCell]:
    """Return the cells around a home with open lots, but for those of the authors in `without`."""
    told, lots = np.unique(book.open_cells(now_ms, without)[1], return_counts=True)
    is_rough = _resolutions(told) < resolution
    found = {cell: [0, 0] for cell in map_around(home, resolution)}
    for cell, count, rough in zip(
        cells_at(told, resolution).tolist(), lots.tolist(), is_rough.tolist(), strict=True
    ):
        if (at := found.get(cell)) is not None:
            at[0] += count
            at[1] += count if rough else 0
    return [MapCell(cell, *counts) for cell, counts in found.items() if counts[0]]


def map_cell(cell: int, resolution: int) -> int:
    """Return the cell of a map of `resolution` in which a lot that tells `cell` is shown."""
    found = parent_at(cell, resolution)
    return found if resolution_of(found) == resolution else index_cell(cell, resolution)


def slots_in(book: Book, cell: int, now_ms: int) -> Slots:
    """Return the slots of the open lots that a map shows in `cell`."""
    slots, told = book.open_cells(now_ms, ())
    found: Slots = slots[cells_at(told, resolution_of(cell)) == np.uint64(cell)]
    return found


def cells_at(told: Cells, resolution: int) -> Cells:
    """Return for each cell the one of `resolution` that it lies in, or that has its middle."""
    below = (1 << (3 * (15 - resolution))) - 1
    # An index is the resolution in bits 52 to 55, then base cell and digits of three bits, 7 for
    # none.
    found = told & np.uint64((2**64 - 1) ^ (15 << 52)) | np.uint64(resolution << 52 | below)
    coarse = np.flatnonzero(_resolutions(told) < resolution)
    if len(coarse):
        cells, which = np.unique(told[coarse], return_inverse=True)
        middles = [index_cell(at, resolution) for at in cells.tolist()]
        found[coarse] = np.array(middles, np.uint64)[which]
    return found


def _resolutions(cells: Cells) -> Cells:
    found: Cells = cells >> np.uint64(52) & np.uint64(15)
    return found
