"""Place lookup with the streets of a road map."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.node.home.test_streets import SCHAAN, STREETS, VADUZ, install_streets

from passby.geo.cells import cell_at
from passby.geo.places.geocode import AmbiguousPlaceError
from passby.node.home._streets import StreetEntry
from passby.node.home.named_places import OwnPlaces


@pytest.fixture
def places(tmp_path: Path) -> OwnPlaces:
    namesakes = [StreetEntry(town, "Vaduz", VADUZ) for town in ("Balzers", "Hamburg")]
    install_streets(tmp_path, [*STREETS, *namesakes])
    return OwnPlaces(tmp_path / "places.json", cell_at(*SCHAAN))


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("text", ["Austrasse 12, Vaduz", "Austr. 12"])
def test_a_street_address_is_found_and_attributed_to_openstreetmap(
    places: OwnPlaces, text: str
) -> None:
    found = places.find(text)
    assert (found.name, found.at, found.note) == ("Austrasse 12, Vaduz", (47.13, 9.52), "")
    assert "OpenStreetMap" in found.credit
    assert places.search(text)[0] == found


@pytest.mark.parametrize("town", ["Vaduz", "Balzers", "Berlin"])
def test_a_town_name_resolves_to_the_town_and_not_to_a_street(places: OwnPlaces, town: str) -> None:
    found = places.find(town)
    assert (found.name, found.credit) == (town, "")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "labels"),
    [
        ("Landstrasse", ["Landstrasse, Schaan", "Landstrasse, Vaduz"]),
        ("Hamburg", ["Hamburg, Vaduz", "Hamburg, Germany"]),
        ("Zurcherstra", ["Zürcher Straße, Vaduz"]),
    ],
)
def test_an_ambiguous_or_partial_street_name_raises_an_error_that_lists_the_candidates(
    places: OwnPlaces, text: str, labels: list[str]
) -> None:
    with pytest.raises(AmbiguousPlaceError) as raised:
        places.find(text)
    assert [choice.label for choice in raised.value.choices][: len(labels)] == labels
