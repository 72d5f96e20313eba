"""An area is named only as precisely as the place tables allow."""

from __future__ import annotations

import pytest

from passby.geo.cells import cell_at
from passby.geo.places.geocode import place_of_code
from passby.node.web.area_label import area_label


@pytest.mark.parametrize(
    ("at", "resolution", "label"),
    [
        pytest.param((52.5024, 13.4311), 8, "Berlin", id="10997 is nearest to Treptow's centre"),
        pytest.param((52.4931, 13.3989), 8, "Kreuzberg", id="middle of a district"),
        pytest.param((52.4931, 13.3989), 6, "Near ", id="cell larger than a district"),
        pytest.param((52.38, 4.63), 8, "Haarlem", id="middle of a town"),
        pytest.param((-24.2, 133.9), 8, "Near ", id="outback"),
        pytest.param((0, -30), 8, "", id="ocean"),
    ],
)
def test_a_map_cell_is_labelled_with_a_district_or_town_only_as_precisely_as_is_known(
    at: tuple[float, float], resolution: int, label: str
) -> None:
    actual = area_label(cell_at(*at, resolution))
    assert actual.startswith(label) if label == "Near " else actual == label


def test_a_postcode_is_not_named_after_a_neighbouring_district() -> None:
    place = place_of_code("10997", "DE")
    assert place is not None
    assert place.name == "10997, Berlin"
