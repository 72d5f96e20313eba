"""Places as H3 cells, held as integers: from degrees and text, upwards, and how far apart.

H3's own exceptions stay here. A cell that a peer sent goes through `peer_cell`, one that a
person typed through `parse_place`; every other function takes a cell that passed one of
them, and a wrong one is a bug of ours.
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
"""Who listens widely listens like all homes of such a cell, seven times a topic: to 19 topics."""

TOPIC_RING_K: Final = 1
"""The own topic and its neighbours: a home beside an edge hears the other side."""

EARTH_RADIUS_M: Final = 6_371_007.180918475
"""The mean radius that H3 itself reckons with (WGS 84 authalic)."""
PUBLISHED_RESOLUTION: Final = 8
"""Where a lot says it is unless its author chooses otherwise: 0.74 km2."""

_EDGE_M: Final[tuple[float, ...]] = tuple(
    h3.average_hexagon_edge_length(at, "m") for at in range(16)
)
_EDGE_STRETCH: Final = 1.12
"""A cell's farthest corner, in average edges: at most 1.102 in 20,000 cells and all pentagons."""
_CELL_TEXT: Final = re.compile(r"(?:0x)?([0-9a-f]{15,16})", re.IGNORECASE)
_UINT64_MAX: Final = 2**64 - 1


def is_cell(value: object) -> bool:
    """Return whether `value` is the integer of a valid H3 cell, of any resolution."""
    return type(value) is int and 0 <= value <= _UINT64_MAX and bool(h3.is_valid_cell(value))


def is_peer_cell(value: object) -> bool:
    """Return whether `value` is a cell as `peer_cell` takes it."""
    return is_cell(value) and (
        CELL_RESOLUTION_MIN <= h3.get_resolution(value) <= CELL_RESOLUTION_MAX
    )


def peer_cell(value: object) -> int:
    """Return `value`, a cell from a peer, if it may stand in a lot."""
    if not isinstance(value, int) or not is_cell(value):
        raise RemoteError(Code.BAD_FIELD, "a place that is no cell")
    if not CELL_RESOLUTION_MIN <= h3.get_resolution(value) <= CELL_RESOLUTION_MAX:
        raise RemoteError(Code.BAD_FIELD, "a cell coarser than a topic")
    return value


def cell_at(latitude: float, longitude: float, resolution: int = PUBLISHED_RESOLUTION) -> int:
    """Return the cell of `resolution` (0 to 15) that holds a point in degrees."""
    if not (math.isfinite(latitude) and -90 <= latitude <= 90):
        raise UsageError(
            _("{latitude} is no latitude.", latitude=latitude),
            "Write latitude first, between -90 and 90 degrees, as in 52.375,4.884.",
        )
    if not (math.isfinite(longitude) and -180 <= longitude <= 180):
        raise UsageError(
            _("{longitude} is no longitude.", longitude=longitude),
            "Write longitude second, between -180 and 180 degrees, as in 52.375,4.884.",
        )
    if not 0 <= resolution <= CELL_RESOLUTION_MAX:
        raise UsageError(
            _("{resolution} is no cell resolution.", resolution=resolution),
            "Choose 0 (widest) to 15 (a square metre).",
        )
    return int(h3.latlng_to_cell(latitude, longitude, resolution))


def parse_place(text: str, resolution: int = PUBLISHED_RESOLUTION) -> int:
    """Return the cell that `text` names: "52.375,4.884" at `resolution`, or a cell as it is."""
    plain = text.strip()
    if cell := _CELL_TEXT.fullmatch(plain):
        return parse_cell(cell[1])
    parts = plain.replace(",", " ").split()
    try:
        latitude, longitude = (float(part) for part in parts)
    except ValueError:
        raise UsageError(
            _("{text!r} is no place.", text=text),
            "Write latitude and longitude in degrees, as in 52.375,4.884, or an H3 cell.",
        ) from None
    return cell_at(latitude, longitude, resolution)


def parse_cell(text: str) -> int:
    """Return the cell whose hexadecimal text is `text`."""
    written = _CELL_TEXT.fullmatch(text.strip())
    value = int(written[1], 16) if written else -1
    if not is_cell(value):
        raise UsageError(
            _("{text!r} is no H3 cell.", text=text),
            "A cell is 15 hexadecimal digits, as in 881969516bfffff.",
        )
    return value


def cell_text(cell: int) -> str:
    """Return `cell` in H3's usual text form, hexadecimal."""
    return f"{cell:x}"


def resolution_of(cell: int) -> int:
    """Return the resolution of `cell`, 0 (widest) to 15."""
    return int(h3.get_resolution(cell))


def parent_at(cell: int, resolution: int) -> int:
    """Return the cell of `resolution` above `cell`, or `cell` where it is as coarse or coarser."""
    if h3.get_resolution(cell) <= resolution:
        return cell
    return int(h3.cell_to_parent(cell, resolution))


def topic_cell(cell: int) -> int:
    """Return the cell whose gossip topic a lot at `cell` belongs to."""
    return parent_at(cell, TOPIC_RESOLUTION)


@lru_cache(maxsize=PLACES_REMEMBERED)
def index_cell(cell: int, resolution: int) -> int:
    """Return the cell of `resolution` that holds the centre of `cell`, finer or coarser."""
    latitude, longitude = h3.cell_to_latlng(cell)
    return int(h3.latlng_to_cell(latitude, longitude, resolution))


def corners_of(cell: int) -> list[tuple[float, float]]:
    """Return the corners of `cell` in order: latitude and longitude in degrees."""
    return [(latitude, longitude) for latitude, longitude in h3.cell_to_boundary(cell)]


def centre_of(cell: int) -> tuple[float, float]:
    """Return the centre of `cell`: latitude and longitude in degrees."""
    latitude, longitude = h3.cell_to_latlng(cell)
    return latitude, longitude


@lru_cache(maxsize=PLACES_REMEMBERED)
def unit_vector(cell: int) -> tuple[float, float, float]:
    """Return the centre of `cell` as a point on the unit sphere: x, y, z."""
    latitude, longitude = map(math.radians, h3.cell_to_latlng(cell))
    ring = math.cos(latitude)
    return ring * math.cos(longitude), ring * math.sin(longitude), math.sin(latitude)


def distance_m(one: int, other: int) -> int:
    """Return whole metres between the centres of two cells, along the great circle.

    Rounded, so that machines whose trigonometry differs in the last bit agree.
    """
    if one == other:
        return 0
    metres: float = h3.great_circle_distance(h3.cell_to_latlng(one), h3.cell_to_latlng(other), "m")
    return round(metres)


def area_km2(cell: int) -> float:
    """Return the area of `cell`, square kilometres."""
    return float(h3.cell_area(cell, "km^2"))


def edge_m(resolution: int) -> float:
    """Return the average edge of a cell of `resolution`, metres."""
    return _EDGE_M[resolution]


def reach_of_cell_m(resolution: int) -> float:
    """Return how far the farthest point of any cell of `resolution` is from its centre, metres."""
    return _EDGE_STRETCH * _EDGE_M[resolution]


@lru_cache(maxsize=PLACES_REMEMBERED)
def spread_m(cell: int) -> int:
    """Return how far from its centre a lot at `cell` may be without that being counted, metres.

    0 for cells as fine as lots are published by default. A coarser one says "somewhere in
    here": its author hid among few, and is given the benefit of the doubt.
    """
    return spread_at_m(h3.get_resolution(cell))


def spread_at_m(resolution: int) -> int:
    """Return the spread of a cell of `resolution`: its average edge, or 0."""
    return 0 if resolution >= PUBLISHED_RESOLUTION else round(_EDGE_M[resolution])


# Rings of cells: who is near, and which topics a home listens to.
#
# Twelve cells of each resolution are pentagons. `grid_disk` walks round them where the faster
# ring functions give up, so everything here is made of disks.

_SPACING_MAX: Final = 1.12 * 3**0.5
"""Centres of neighbours, in average edges: at most 1.103 x sqrt(3) apart in 20,000 cells."""


def disk(cell: int, ring_k: int) -> tuple[int, ...]:
    """Return the cells within `ring_k` steps of `cell`, itself among them, ascending."""
    assert 0 <= ring_k <= RING_K_MAX
    return tuple(sorted(h3.grid_disk(cell, ring_k)))


def ring(cell: int, ring_k: int) -> tuple[int, ...]:
    """Return the cells exactly `ring_k` steps from `cell`, ascending."""
    if ring_k == 0:
        return (cell,)
    inner = set(h3.grid_disk(cell, ring_k - 1))
    return tuple(at for at in disk(cell, ring_k) if at not in inner)


def topics_around(home: int, *, wide: bool = False) -> tuple[int, ...]:
    """Return the topic cells that a node at `home` subscribes to: its own and the ring around.

    Their middle tells the topic cell of the home. With `wide`, all homes in one cell of
    WIDE_RESOLUTION subscribe to the same: to what any of them would, and no more can be told.
    """
    return disk(told_topic(home, wide=wide), TOPIC_RING_K + wide)


def told_topic(home: int, *, wide: bool = False) -> int:
    """Return the topic cell that a node at `home` is known to be in, or around."""
    if not wide or resolution_of(home) < WIDE_RESOLUTION:
        return topic_cell(home)
    # A cell's children are the one in its middle and the ring around that.
    return int(h3.cell_to_center_child(parent_at(home, WIDE_RESOLUTION), TOPIC_RESOLUTION))


def cover(cell: int, radius_m: int) -> tuple[int, ...] | None:
    """Return the cells of the resolution of `cell` with a point within `radius_m` of its centre.

    A few that miss the circle by less than their own size are among them. None where that
    takes more than `RING_K_MAX` rings: looking through everything is then the cheaper way.

    A way to a point in the circle crosses every ring before the point's own, inside the
    circle, so the first ring that has nothing of it ends the search.
    """
    farthest_m = radius_m + reach_of_cell_m(resolution_of(cell))
    if farthest_m > RING_K_MAX * _SPACING_MAX * edge_m(resolution_of(cell)):
        return None
    centre = h3.cell_to_latlng(cell)
    found: list[int] = []
    inner: set[int] = set()
    for ring_k in range(RING_K_MAX + 1):
        within = set(h3.grid_disk(cell, ring_k))
        near = [
            at
            for at in within - inner
            if h3.great_circle_distance(centre, h3.cell_to_latlng(at), "m") <= farthest_m
        ]
        if not near:
            return tuple(found)
        found.extend(near)
        inner = within
    return None


# How finely a place may be told: never finer than a crowd to stand in.
#
# A cell in which only one author is ever seen names that author's house. So a lot goes out at the
# finest cell, from the default upward, in which enough authors are visible.

LEVELS: Final = tuple(range(PUBLISHED_RESOLUTION, TOPIC_RESOLUTION - 1, -1))
"""Resolutions tried, the finest first. Topics are of the last, so nothing coarser is tried."""


@dataclass(frozen=True, slots=True)
class Coarsened:
    """The cell to publish, how many authors share it, and why it is that one."""

    cell: int
    resolution: int
    authors: int
    enough: bool
    reason: str


def authors_by_cell(sightings: Iterable[tuple[int, bytes]]) -> dict[int, int]:
    """Return how many authors are visible in each cell of each level.

    Args:
        sightings: (published cell, author); an author seen twice counts once. One published
            at a coarse cell counts in that and in the coarser, being nowhere finer.
    """
    seen: dict[int, set[bytes]] = {}
    for cell, author in sightings:
        for level in LEVELS:
            if level <= resolution_of(cell):
                seen.setdefault(parent_at(cell, level), set()).add(author)
    return {cell: len(authors) for cell, authors in seen.items()}


def coarsen(cell: int, authors: Mapping[int, int], k_authors: int) -> Coarsened:
    """Return the finest cell above `cell` in which at least `k_authors` authors are visible.

    Args:
        cell: where the lot is; cells finer than the default are raised to it first.
        authors: authors by cell, as `authors_by_cell` counts them; a missing cell has none.
        k_authors: how many make a crowd.
    """
    start = parent_at(cell, PUBLISHED_RESOLUTION)
    finest = resolution_of(start)
    for level in LEVELS:
        if level > finest:
            continue
        at = parent_at(start, level)
        count = authors.get(at, 0)
        if count >= k_authors:
            reason = (
                f"{count} authors are visible in cell {cell_text(at)}, at least the {k_authors} "
                "asked for"
            )
            if level < finest:
                below = parent_at(start, level + 1)
                reason += f"; one level finer there are {authors.get(below, 0)}"
            return Coarsened(at, level, count, enough=True, reason=reason)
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
