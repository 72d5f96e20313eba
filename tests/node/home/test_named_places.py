"""The user's saved place names."""

from __future__ import annotations

from pathlib import Path

import pytest

from passby.geo.cells import cell_at, parse_cell
from passby.geo.places.reverse_geocode import apart_km
from passby.node.home.named_places import LANDMARKS_MAX, OwnPlaces, UnnamedPlaceError, around_zone
from passby.protocol.errors import RefusedError, UsageError

HAARLEM = (52.381, 4.637)


@pytest.fixture
def places(tmp_path: Path) -> OwnPlaces:
    return OwnPlaces(tmp_path / "places.json", cell_at(52.38, 4.64))


@pytest.mark.slow
def test_a_saved_name_resolves_to_its_place_until_it_is_removed(places: OwnPlaces) -> None:
    with pytest.raises(UnnamedPlaceError, match="Where is the school"):
        places.find("the school")
    places.add("School", "52.3901,4.6502")
    assert places.find("the school").at == (52.3901, 4.6502)
    places.add("school", "Zandvoort")
    assert [one.name for one in places.landmarks()] == ["home", "school"]
    assert places.search("scho")[0].name == "school"
    places.remove("SCHOOL")
    with pytest.raises(RefusedError, match="no saved place"):
        places.remove("school")


def test_the_place_name_home_is_reserved_and_resolves_to_the_nodes_cell(places: OwnPlaces) -> None:
    assert parse_cell(places.find("home").cell) == cell_at(52.38, 4.64)
    with pytest.raises(UsageError, match="is reserved"):
        places.add("home", "Haarlem")


def test_the_place_name_station_means_the_town_centre_until_the_user_saves_a_location(
    places: OwnPlaces,
) -> None:
    found = places.find("the station")
    assert apart_km(found.at, HAARLEM) < 1
    assert "passby config place add station" in found.note
    places.add("station", "52.3876,4.6385")
    assert places.find("the station").at == (52.3876, 4.6385)


@pytest.mark.parametrize("text", ["52.37 4.88", "52.37,4.88", "881969c9b7fffff"])
def test_coordinates_and_cells_are_named_after_their_town(places: OwnPlaces, text: str) -> None:
    assert places.find(text).name == "Amsterdam"


@pytest.mark.slow
def test_the_number_of_saved_places_is_limited(places: OwnPlaces) -> None:
    for number in range(LANDMARKS_MAX):
        places.add(f"customer {number}", "52.37,4.88")
    with pytest.raises(RefusedError, match="at most"):
        places.add("one more", "52.37,4.88")
    with pytest.raises(UsageError, match="not a valid place name"):
        places.add(" ", "52.37,4.88")


def test_a_location_is_guessed_from_a_regional_time_zone_but_not_from_utc() -> None:
    assert around_zone("Etc/UTC") is None
    assert around_zone("US/Eastern") == around_zone("America/New_York") is not None
    assert apart_km(around_zone("America/Argentina/Cordoba") or (0, 0), (-31.41, -64.19)) < 5
