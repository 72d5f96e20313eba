"""H3 cells as integers: parsing, hierarchy, distances, neighbourhoods and coarsening for privacy.

H3's own exceptions do not escape this module. Validate a cell from a peer with `peer_cell`, and
user input with `parse_place`. All other functions assume a valid cell, so passing an invalid one is
a bug in the caller.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Final

import h3.api.basic_int as h3

from passby.geo.limits import PLACES_REMEMBERED, RING_K_MAX
from passby.protocol.errors import Code, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import CELL_RESOLUTION_MAX, CELL_RESOLUTION_MIN, TOPIC_RESOLUTION

WIDE_RESOLUTION: Final = 4
"""H3 resolution to which a node's location is coarsened when it uses wide subscriptions.

Such a cell has seven times the area of a topic cell. All nodes in it subscribe to the same 19
topics.
"""

TOPIC_RING_K: Final = 1
"""Number of rings of neighbouring topic cells that a node subscribes to besides its own.

With one ring, a node near the edge of its cell also receives listings from across the edge.
"""

EARTH_RADIUS_M: Final = 6_371_007.180918475
"""The Earth's mean radius in metres, as used by H3 (the WGS 84 authalic radius)."""
PUBLISHED_RESOLUTION: Final = 8
"""Default H3 resolution of a listing's published location. A cell covers about 0.74 km²."""

_EDGE_M: Final[tuple[float, ...]] = tuple(
    h3.average_hexagon_edge_length(at, "m") for at in range(16)
)
_EDGE_STRETCH: Final = 1.12
"""Upper bound on the distance from a cell's centre to a corner, in average edge lengths.

The maximum measured over 20,000 cells and all pentagons is 1.102.
"""
_CELL_TEXT: Final = re.compile(r"(?:0x)?([0-9a-f]{15,16})", re.IGNORECASE)
_UINT64_MAX: Final = 2**64 - 1


def is_cell(value: object) -> bool:
    """Return whether `value` is an integer that is a valid H3 cell of any resolution."""
    return type(value) is int and 0 <= value <= _UINT64_MAX and bool(h3.is_valid_cell(value))


def is_peer_cell(value: object) -> bool:
    """Return whether `value` is a valid H3 cell with a resolution that the protocol allows."""
    return is_cell(value) and (
        CELL_RESOLUTION_MIN <= h3.get_resolution(value) <= CELL_RESOLUTION_MAX
    )


def peer_cell(value: object) -> int:
    """Validate a listing's H3 cell received from a peer, and return it unchanged.

    Raises:
        RemoteError: `value` is not a valid cell, or is coarser than a topic cell.
    """
    if not isinstance(value, int) or not is_cell(value):
        raise RemoteError(Code.BAD_FIELD, "not a valid H3 cell")
    if not CELL_RESOLUTION_MIN <= h3.get_resolution(value) <= CELL_RESOLUTION_MAX:
        raise RemoteError(Code.BAD_FIELD, "a cell coarser than a topic")
    return value


def cell_at(latitude: float, longitude: float, resolution: int = PUBLISHED_RESOLUTION) -> int:
    """Return the H3 cell of `resolution` (0 to 15) that contains a point given in degrees.

    Raises:
        UsageError: the latitude, longitude or resolution is out of range.
    """
    if not (math.isfinite(latitude) and -90 <= latitude <= 90):
        raise UsageError(
            _("{latitude} is not a valid latitude.", latitude=latitude),
            "Give the latitude first, between -90 and 90 degrees, as in 52.375,4.884.",
        )
    if not (math.isfinite(longitude) and -180 <= longitude <= 180):
        raise UsageError(
            _("{longitude} is not a valid longitude.", longitude=longitude),
            "Give the longitude second, between -180 and 180 degrees, as in 52.375,4.884.",
        )
    if not 0 <= resolution <= CELL_RESOLUTION_MAX:
        raise UsageError(
            _("{resolution} is not a valid cell resolution.", resolution=resolution),
            "Choose a resolution from 0 (coarsest) to 15 (about one square metre).",
        )
    return int(h3.latlng_to_cell(latitude, longitude, resolution))


def parse_place(text: str, resolution: int = PUBLISHED_RESOLUTION) -> int:
    """Parse coordinates such as "52.375,4.884", or a hexadecimal H3 index, into a cell.

    Coordinates give a cell of `resolution`. An H3 index keeps its own resolution.

    Raises:
        UsageError: `text` is neither valid coordinates nor a valid cell.
    """
    stripped = text.strip()
    if hex_match := _CELL_TEXT.fullmatch(stripped):
        return parse_cell(hex_match[1])
    parts = stripped.replace(",", " ").split()
    try:
        latitude, longitude = (float(part) for part in parts)
    except ValueError:
        raise UsageError(
            _("{text!r} is not a valid location.", text=text),
            "Enter a latitude and longitude, such as 52.375,4.884, or an H3 cell ID.",
        ) from None
    return cell_at(latitude, longitude, resolution)


def parse_cell(text: str) -> int:
    """Parse a hexadecimal H3 index.

    Raises:
        UsageError: `text` is not a valid cell.
    """
    hex_match = _CELL_TEXT.fullmatch(text.strip())
    value = int(hex_match[1], 16) if hex_match else -1
    if not is_cell(value):
        raise UsageError(
            _("{text!r} is not a valid H3 cell.", text=text),
            "An H3 cell ID has 15 hexadecimal digits, such as 881969516bfffff.",
        )
    return value


def cell_text(cell: int) -> str:
    """Format `cell` in H3's standard hexadecimal notation."""
    return f"{cell:x}"


def resolution_of(cell: int) -> int:
    """Return the H3 resolution of `cell`, from 0 (coarsest) to 15."""
    return int(h3.get_resolution(cell))


def parent_at(cell: int, resolution: int) -> int:
    """Return the ancestor of `cell` at `resolution`, or `cell` itself if it is no finer."""
    if h3.get_resolution(cell) <= resolution:
        return cell
    return int(h3.cell_to_parent(cell, resolution))


def topic_cell(cell: int) -> int:
    """Return the coarse H3 cell whose gossip topic carries the listings located in `cell`."""
    return parent_at(cell, TOPIC_RESOLUTION)


@lru_cache(maxsize=PLACES_REMEMBERED)
def index_cell(cell: int, resolution: int) -> int:
    """Return the cell of `resolution`, finer or coarser, that contains the centre of `cell`."""
    latitude, longitude = h3.cell_to_latlng(cell)
    return int(h3.latlng_to_cell(latitude, longitude, resolution))


def corners_of(cell: int) -> list[tuple[float, float]]:
    """Return the corners of `cell` in boundary order, as (latitude, longitude) in degrees."""
    return [(latitude, longitude) for latitude, longitude in h3.cell_to_boundary(cell)]


def centre_of(cell: int) -> tuple[float, float]:
    """Return the centre of `cell` as (latitude, longitude) in degrees."""
    latitude, longitude = h3.cell_to_latlng(cell)
    return latitude, longitude


@lru_cache(maxsize=PLACES_REMEMBERED)
def unit_vector(cell: int) -> tuple[float, float, float]:
    """Return the centre of `cell` as a point (x, y, z) on the unit sphere."""
    latitude, longitude = map(math.radians, h3.cell_to_latlng(cell))
    cos_latitude = math.cos(latitude)
    return (
        cos_latitude * math.cos(longitude),
        cos_latitude * math.sin(longitude),
        math.sin(latitude),
    )


def distance_m(one: int, other: int) -> int:
    """Return the great-circle distance between the centres of two cells, in whole metres.

    Rounding makes machines agree even if their trigonometric functions differ in the last bit.
    """
    if one == other:
        return 0
    metres: float = h3.great_circle_distance(h3.cell_to_latlng(one), h3.cell_to_latlng(other), "m")
    return round(metres)


def area_km2(cell: int) -> float:
    """Return the area of `cell` in square kilometres."""
    return float(h3.cell_area(cell, "km^2"))


def edge_m(resolution: int) -> float:
    """Return the average edge length of a cell of `resolution`, in metres."""
    return _EDGE_M[resolution]


def reach_of_cell_m(resolution: int) -> float:
    """Return an upper bound in metres on the centre-to-corner distance of cells of `resolution`."""
    return _EDGE_STRETCH * _EDGE_M[resolution]


@lru_cache(maxsize=PLACES_REMEMBERED)
def spread_m(cell: int) -> int:
    """Return the location uncertainty, in metres, that matching allows for a listing in `cell`.

    This is 0 for cells of the default resolution or finer, and the average edge length for coarser
    cells. An author in a sparsely populated area publishes a coarser cell for privacy, and gets the
    benefit of the doubt about the distance.
    """
    return spread_at_m(h3.get_resolution(cell))


def spread_at_m(resolution: int) -> int:
    """Return the location uncertainty of a cell of `resolution`, in metres.

    This is the average edge length, or 0 for `PUBLISHED_RESOLUTION` and finer.
    """
    return 0 if resolution >= PUBLISHED_RESOLUTION else round(_EDGE_M[resolution])


# Neighbourhoods of cells, and the topics that a node subscribes to.
#
# Twelve cells at each resolution are pentagons. `grid_disk` handles them, whereas H3's faster ring
# functions fail, so everything here is built from disks.

_SPACING_MAX: Final = 1.12 * 3**0.5
"""Upper bound on the distance between the centres of adjacent cells, in average edge lengths.

The maximum measured over 20,000 cells is 1.103 * sqrt(3).
"""


def disk(cell: int, ring_k: int) -> tuple[int, ...]:
    """Return `cell` and the cells within `ring_k` grid steps of it, in ascending order."""
    assert 0 <= ring_k <= RING_K_MAX
    return tuple(sorted(h3.grid_disk(cell, ring_k)))


def ring(cell: int, ring_k: int) -> tuple[int, ...]:
    """Return the cells exactly `ring_k` grid steps from `cell`, in ascending order."""
    if ring_k == 0:
        return (cell,)
    inner = set(h3.grid_disk(cell, ring_k - 1))
    return tuple(candidate for candidate in disk(cell, ring_k) if candidate not in inner)


def topics_around(home: int, *, wide: bool = False) -> tuple[int, ...]:
    """Return the topic cells that a node located in the cell `home` subscribes to.

    By default these are the node's own topic cell and the ring around it, which reveals that topic
    cell to peers. With `wide`, all nodes in one cell of `WIDE_RESOLUTION` subscribe to the union of
    their default topics, which reveals only that larger cell.
    """
    return disk(revealed_topic(home, wide=wide), TOPIC_RING_K + wide)


def revealed_topic(home: int, *, wide: bool = False) -> int:
    """Return the topic cell at the centre of the subscriptions of a node located in `home`.

    This is the location that peers can infer. It is the node's own topic cell or, with `wide`, the
    central topic cell of the enclosing cell of `WIDE_RESOLUTION`.
    """
    if not wide or resolution_of(home) < WIDE_RESOLUTION:
        return topic_cell(home)
    # A cell's children are its centre child and the ring around that child.
    return int(h3.cell_to_center_child(parent_at(home, WIDE_RESOLUTION), TOPIC_RESOLUTION))


def cover(cell: int, radius_m: int) -> tuple[int, ...] | None:
    """Return the cells, at the resolution of `cell`, that come within `radius_m` of its centre.

    The result may include a few cells that miss the circle by less than their own size. Returns
    None if the search needs more than `RING_K_MAX` rings, in which case a full scan is cheaper.

    The search stops at the first ring that lies entirely outside the circle, because a straight
    path to any point in the circle crosses all inner rings inside the circle.
    """
    farthest_m = radius_m + reach_of_cell_m(resolution_of(cell))
    if farthest_m > RING_K_MAX * _SPACING_MAX * edge_m(resolution_of(cell)):
        return None
    centre = h3.cell_to_latlng(cell)
    cells: list[int] = []
    inner: set[int] = set()
    for ring_k in range(RING_K_MAX + 1):
        within = set(h3.grid_disk(cell, ring_k))
        near = [
            candidate
            for candidate in within - inner
            if h3.great_circle_distance(centre, h3.cell_to_latlng(candidate), "m") <= farthest_m
        ]
        if not near:
            return tuple(cells)
        cells.extend(near)
        inner = within
    return None


# Coarsening of published locations (k-anonymity).
#
# A cell in which only one author is ever seen identifies that author's house. A listing is
# therefore published in the finest cell, starting at the default resolution, in which enough
# authors are visible.

LEVELS: Final = tuple(range(PUBLISHED_RESOLUTION, TOPIC_RESOLUTION - 1, -1))
"""The H3 resolutions at which a location may be published, finest first.

The last is the resolution of topic cells, so no coarser one is allowed.
"""


@dataclass(frozen=True, slots=True)
class Coarsened:
    """The cell chosen by `coarsen` for publishing a location.

    Attributes:
        cell: the cell to publish.
        resolution: the H3 resolution of that cell.
        authors: the number of authors visible in that cell.
        enough: whether `authors` reaches the required minimum.
        reason: a human-readable explanation of the choice.
    """

    cell: int
    resolution: int
    authors: int
    enough: bool
    reason: str


def authors_by_cell(sightings: Iterable[tuple[int, bytes]]) -> dict[int, int]:
    """Count the distinct authors visible in each cell, at every resolution in `LEVELS`.

    Args:
        sightings: (published cell, author) pairs. A sighting counts towards its own cell and that
            cell's ancestors, but not towards finer cells.
    """
    author_sets: dict[int, set[bytes]] = {}
    for cell, author in sightings:
        for level in LEVELS:
            if level <= resolution_of(cell):
                author_sets.setdefault(parent_at(cell, level), set()).add(author)
    return {cell: len(authors) for cell, authors in author_sets.items()}


def coarsen(cell: int, authors: Mapping[int, int], k_authors: int) -> Coarsened:
    """Choose the finest cell containing `cell` in which at least `k_authors` authors are visible.

    If even the topic cell has too few authors, it is returned with `enough=False`.

    Args:
        cell: the listing's location. The result is never finer than `PUBLISHED_RESOLUTION`.
        authors: the number of authors per cell, from `authors_by_cell`. A missing cell counts as 0.
        k_authors: the minimum size of the anonymity set.
    """
    start = parent_at(cell, PUBLISHED_RESOLUTION)
    finest = resolution_of(start)
    for level in LEVELS:
        if level > finest:
            continue
        candidate = parent_at(start, level)
        count = authors.get(candidate, 0)
        if count >= k_authors:
            reason = (
                f"{count} authors are visible in cell {cell_text(candidate)}, "
                f"at least the {k_authors} asked for"
            )
            if level < finest:
                finer_cell = parent_at(start, level + 1)
                reason += f"; one level finer there are {authors.get(finer_cell, 0)}"
            return Coarsened(candidate, level, count, enough=True, reason=reason)
    widest = parent_at(start, TOPIC_RESOLUTION)
    count = authors.get(widest, 0)
    return Coarsened(
        widest,
        resolution_of(widest),
        count,
        enough=False,
        reason=(
            f"only {count} of the {k_authors} authors asked for are visible even in the topic's "
            f"cell {cell_text(widest)}, the widest there is"
        ),
    )
