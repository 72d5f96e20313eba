"""The SVG map of H3 cells around the user's location, with a listing count and link per cell.

The user's home cell is in the centre. The user's named places, districts and postcodes label the
other cells. No map tiles are loaded, so no third party learns which area the user is viewing.
"""

from __future__ import annotations

import math
import textwrap
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache
from typing import Any, Final, NamedTuple

from passby.geo.cells import (
    EARTH_RADIUS_M,
    cell_at,
    cell_text,
    centre_of,
    corners_of,
    edge_m,
    parse_cell,
    resolution_of,
)
from passby.geo.map_cells import map_around, map_cell
from passby.geo.places.reverse_geocode import known_around
from passby.node.api.admin_types import PlaceMatch
from passby.node.api.listing_types import CellCount
from passby.node.home.named_places import LANDMARKS_MAX
from passby.node.web.request_context import RequestContext
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural

_EDGE: Final = 46
"""Length of a cell's edge in SVG units. The whole map is 420 units wide."""
_CLOSEST, _WIDEST = 8, 6
_LEVELS: Final = 5
"""Number of colour levels for cells, from a single listing to the highest count."""
_MANY_FROM: Final = 6
"""Listing count that gets the strongest colour, unless another cell has more."""
_NAME_MAX: Final = 12
"""Maximum number of characters per line of a cell's label, which has up to two lines."""
_VISIBLE_EDGES: Final = 7
"""Distance from the centre to a corner of the map, in cell edge lengths."""
_PROJECTIONS_CACHED: Final = 3
"""Number of cached map projections: one for the home cell at each resolution."""


class MapPatch(NamedTuple):
    """A map cell that contains listings, ready to be drawn.

    Attributes:
        path: the URL path of the page that shows those listings.
        label: the link's accessible name, for screen readers.
        outline: the cell's boundary, as SVG path data.
        level: the colour level, starting from 1.
        x: the x coordinate of the cell's centre.
        y: the y coordinate of the cell's centre.
        things: the number of listings.
        name: the name of one of the user's places in the cell, else a district or postcode, or "".
        is_rough: whether all the listings give only a location that is coarser than this cell.
        is_chosen: whether the page is showing this cell's listings.
        is_own: whether `name` is that of one of the user's places.
    """

    path: str
    label: str
    outline: str
    level: int
    x: int
    y: int
    things: int
    name: str
    is_rough: bool
    is_chosen: bool
    is_own: bool = False


class MapName(NamedTuple):
    """The label of a map cell without listings. `is_own` marks one of the user's named places."""

    x: int
    y: int
    name: str
    is_own: bool = False


class MapView(NamedTuple):
    """The data that a template needs to draw the map.

    Attributes:
        patches: the cells that contain listings.
        empty: the boundaries of all other cells, as SVG path data.
        names: the labels of the empty cells.
        note: a sentence that describes the size of a cell.
        closer: the H3 resolution for zooming in, or None at the highest zoom.
        wider: the H3 resolution for zooming out, or None at the lowest zoom.
        things: the total number of listings on the map.
    """

    patches: tuple[MapPatch, ...]
    empty: str
    names: tuple[MapName, ...]
    note: str
    closer: int | None
    wider: int | None
    things: int


def _count_label(number: int) -> str:
    return gettext_plural(number, "{number} item", "{number} items")


async def map_view(
    visit: RequestContext,
    cell: str | None = None,
    lots: Sequence[Mapping[str, Any]] | None = None,
    counted_as: Callable[[int], str] = _count_label,
) -> MapView:
    """Build the map of listings around the user's home cell.

    Args:
        visit: the request context. Its query parameter `res` selects the H3 resolution.
        cell: the cell whose listings the page shows, if any.
        lots: the search results to count instead of all listings. A result with a `times` key
            counts that many times.
        counted_as: formats a count for a cell's label.
    """
    resolution = _resolution(visit.query.get("res", ""), cell)
    overview = await visit.node.lots.on_map(res=resolution)
    places = (await visit.node.places.places())["places"]
    home = parse_cell(overview["home"])
    cells = map_around(home, resolution)
    counts = overview["cells"] if lots is None else _count_by_cell(lots, resolution, cells)
    projection = _cached_projection(map_cell(home, resolution))
    own_names = _own_place_names(places, resolution)
    names = projection.names | own_names
    max_count = max((count["lots"] for count in counts), default=0)
    patches = tuple(
        _build_patch(projection, count, own_names, max_count, counted_as, chosen=cell)
        for count in counts
    )
    occupied = {parse_cell(count["cell"]) for count in counts}
    empty_cells = [empty_cell for empty_cell in cells if empty_cell not in occupied]
    return MapView(
        patches,
        "".join(map(projection.outline, empty_cells)),
        tuple(
            MapName(*projection.middle(empty_cell), names[empty_cell], empty_cell in own_names)
            for empty_cell in empty_cells
            if empty_cell in names
        ),
        _SCALE_NOTES[resolution](),
        resolution + 1 if resolution < _CLOSEST else None,
        resolution - 1 if resolution > _WIDEST else None,
        sum(patch.things for patch in patches),
    )


_SCALE_NOTES: Final = {
    8: lambda: _("Each patch is ten minutes’ walk across."),
    7: lambda: _("Each patch is half an hour’s walk across."),
    6: lambda: _("Each patch is half an hour by bicycle across."),
}


def _count_by_cell(
    lots: Iterable[Mapping[str, Any]], resolution: int, cells: Iterable[int]
) -> list[CellCount]:
    """Count `lots` per map cell, in the format in which the API counts all listings."""
    visible, totals, rough = set(cells), Counter[int](), Counter[int]()
    for lot in lots:
        lot_cell, weight = parse_cell(lot["cell"]), lot.get("times", 1)
        if (target := map_cell(lot_cell, resolution)) in visible:
            totals[target] += weight
            rough[target] += weight if resolution_of(lot_cell) < resolution else 0
    return [
        {"cell": cell_text(counted_cell), "lots": total, "rough": rough[counted_cell]}
        for counted_cell, total in sorted(totals.items())
    ]


def _resolution(requested: str, cell: str | None) -> int:
    """Return the requested H3 resolution if valid, else the one nearest to that of `cell`."""
    if requested in {"6", "7", "8"}:
        return int(requested)
    try:
        resolution = resolution_of(parse_cell(cell)) if cell else _CLOSEST
    except LocalError:
        return _CLOSEST
    return min(max(resolution, _WIDEST), _CLOSEST)


def _own_place_names(places: Iterable[PlaceMatch], resolution: int) -> dict[int, str]:
    """Map cells to the names of the user's places. If a cell has several, the first one wins.

    The home location comes first, followed by the other places in the order in which they were
    added.
    """
    names: dict[int, str] = {}
    for index, place in enumerate(places):
        name = place["name"] if index else _("you")
        cell = cell_at(place["latitude"], place["longitude"], resolution)
        names.setdefault(cell, _wrap_label(name))
    return names


@lru_cache(maxsize=LANDMARKS_MAX)
def _wrap_label(name: str) -> str:
    """Wrap a place name into at most two lines that fit in a cell, truncating if necessary."""
    lines = textwrap.wrap(name, _NAME_MAX, break_long_words=False)
    lines[1:] = [" ".join(lines[1:])] if lines[1:] else []
    return "\n".join(
        line if len(line) <= _NAME_MAX else f"{line[: _NAME_MAX - 1]}…" for line in lines
    )


def _build_patch(
    projection: _Projection,
    cell_count: CellCount,
    own_names: dict[int, str],
    max_count: int,
    counted_as: Callable[[int], str],
    *,
    chosen: str | None,
) -> MapPatch:
    cell, count = parse_cell(cell_count["cell"]), cell_count["lots"]
    is_rough = cell_count["rough"] == count
    count_text, name = counted_as(count), own_names.get(cell) or projection.names.get(cell, "")
    label = (
        _("{things} around you", things=count_text)
        if cell == projection.home
        else _("{things} near {place}", things=count_text, place=" ".join(name.split()))
        if name
        else _("{things}, roughly", things=count_text)
        if is_rough
        else count_text
    )
    strength = math.log(count) / math.log(max(max_count, _MANY_FROM))
    x, y = projection.middle(cell)
    return MapPatch(
        path=f"/near?cell={cell_count['cell']}",
        label=label,
        outline=projection.outline(cell),
        level=1 + math.floor((_LEVELS - 1) * strength + 1e-9),
        x=x,
        y=y,
        things=count,
        name=name,
        is_rough=is_rough,
        is_chosen=cell_count["cell"] == chosen,
        is_own=cell in own_names,
    )


async def every_patch(visit: RequestContext, chosen: str | None) -> MapView:
    """Build a map around the user's home on which every cell can be selected, even if empty."""
    resolution = _resolution(visit.query.get("res", ""), chosen)
    places = (await visit.node.places.places())["places"]
    home = parse_cell(places[0]["cell"])
    projection, own_names = (
        _cached_projection(map_cell(home, resolution)),
        _own_place_names(places, resolution),
    )
    patches = [
        _build_patch(
            projection,
            {"cell": cell_text(cell), "lots": 1, "rough": 0},
            own_names,
            1,
            _plain_label,
            chosen=chosen,
        )
        for cell in map_around(home, resolution)
    ]
    selectable = tuple(
        patch._replace(things=0, level=3 if patch.is_chosen else 1) for patch in patches
    )
    return MapView(selectable, "", (), _SCALE_NOTES[resolution](), None, None, 0)


def _plain_label(__: int) -> str:
    return _("A patch")


class _Projection:
    """Projects coordinates onto the SVG plane, with the centre of `home` at (0, 0) and north up.

    Attributes:
        names: the label of each cell: the name of its district, or else its postcode.
    """

    def __init__(self, home: int) -> None:
        self.home = home
        self._latitude, self._longitude = centre_of(home)
        resolution = resolution_of(home)
        self._scale = math.radians(EARTH_RADIUS_M) * _EDGE / edge_m(resolution)
        cells = map_around(home, resolution)
        self._outlines = {cell: self._outline(cell) for cell in cells}
        self._centres = {cell: self._point(*centre_of(cell)) for cell in cells}
        self.names: dict[int, str] = {}
        for place in known_around(centre_of(home), _VISIBLE_EDGES * edge_m(resolution) / 1000):
            if (place_cell := cell_at(*place.at, resolution)) not in self.names:
                self.names[place_cell] = _wrap_label(place.name)

    def _point(self, latitude: float, longitude: float) -> tuple[int, int]:
        east = (longitude - self._longitude + 180) % 360 - 180
        x = east * math.cos(math.radians(self._latitude)) * self._scale
        return round(x), round((self._latitude - latitude) * self._scale)

    def middle(self, cell: int) -> tuple[int, int]:
        return self._centres.get(cell) or self._point(*centre_of(cell))

    def outline(self, cell: int) -> str:
        """Return a cell's boundary as SVG path data."""
        return self._outlines.get(cell) or self._outline(cell)

    def _outline(self, cell: int) -> str:
        corners = (f"{x} {y}" for x, y in (self._point(*corner) for corner in corners_of(cell)))
        return f"M{' '.join(corners)}z"


_cached_projection = lru_cache(maxsize=_PROJECTIONS_CACHED)(_Projection)
