"""Route maps fit their routes anywhere on Earth."""

from __future__ import annotations

import pytest

from passby.node.web.map import _fitting_projection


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
