"""Maps fit their routes and listings anywhere on Earth."""

from __future__ import annotations

import pytest

from passby.geo.cells import cell_at, corners_of
from passby.node.web.map import _fitting_projection, _frame, _Projection


@pytest.mark.parametrize(
    "stops",
    [
        [(52.375, 4.87), (52.375, 4.96)],
        [(52.375, 4.87), (48.14, 11.58)],
        [(-16.8, 179.9), (-16.7, -179.9)],
    ],
    ids=["across town", "across countries", "across the date line"],
)
def test_a_route_fills_the_map_without_leaving_it(stops: list[tuple[float, float]]) -> None:
    projection = _fitting_projection(stops)
    first, last = (projection.label(stop, "") for stop in stops)
    assert first.x < 0 < last.x
    assert 40 < max(abs(last.x), abs(last.y)) <= 150
    longitudes = [float(label.at.split(",")[1]) for label in (first, last)]
    assert 0 < longitudes[1] - longitudes[0] < 10


@pytest.mark.parametrize("home", [(52.5, 13.41), (-33.87, 151.2), (1.3, 103.8), (40.7, -74.0)])
def test_the_map_viewport_contains_every_area_with_listings(home: tuple[float, float]) -> None:
    projection = _Projection(cell_at(*home, 8))
    for cells in (*([cell] for cell in projection.cells), projection.cells):
        left, top, width, height = _frame([projection.middle(cell) for cell in cells])
        for cell in (projection.home, *cells):
            for x, y in (projection.point(*corner) for corner in corners_of(cell)):
                assert left <= x <= left + width
                assert top <= y <= top + height
        assert len(cells) > 1 or (width, height) <= (500, 500)
