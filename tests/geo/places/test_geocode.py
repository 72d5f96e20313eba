"""Geocoding towns, districts and postcodes, and finding the town of a cell."""

from __future__ import annotations

from pathlib import Path

import pytest

from passby.geo.cells import cell_at
from passby.geo.places.geocode import (
    AmbiguousPlaceError,
    NoSuchPlaceError,
    find_place,
    search_places,
)
from passby.geo.places.reverse_geocode import (
    Point,
    all_countries,
    apart_km,
    country_at,
    nearest_place,
    place_near,
    table,
)
from passby.protocol.errors import UsageError

AMSTERDAM = (52.37, 4.88)
BERLIN = (52.52, 13.4)
KASSEL = (51.31, 9.49)
HAMBURG = (53.55, 9.99)
LEIPZIG = (51.34, 12.371)
LOS_ANGELES = (34.05, -118.2)
MUNICH = (48.137, 11.576)


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "home", "at"),
    [
        ("Haarlem", AMSTERDAM, (52.381, 4.637)),
        ("  haarlem ", None, (52.381, 4.637)),
        ("Harlem", AMSTERDAM, (52.381, 4.637)),
        ("Zandvort", AMSTERDAM, (52.371, 4.533)),
        ("den haag", AMSTERDAM, (52.077, 4.299)),
        ("'s-Hertogenbosch", AMSTERDAM, (51.699, 5.304)),
        ("München", AMSTERDAM, MUNICH),
        ("MUENCHEN", BERLIN, MUNICH),
        ("Monaco di Baviera", AMSTERDAM, MUNICH),
        ("Kreuzberg", BERLIN, (52.5, 13.403)),
        ("Muehlhausen", BERLIN, (51.209, 10.453)),
        ("St Gallen", AMSTERDAM, (47.424, 9.375)),
        ("Frankfurt (Oder)", None, (52.347, 14.551)),
        ("frankfurt oder", BERLIN, (52.347, 14.551)),
        ("Neustadt", HAMBURG, (53.552, 9.986)),
        ("Neustadt near Kassel", BERLIN, (50.85, 9.117)),
        ("Neustadt bei Hamburg", BERLIN, (53.552, 9.986)),
        ("Paris, FR", LOS_ANGELES, (48.853, 2.349)),
        ("Rom", BERLIN, (41.892, 12.511)),
        ("Kornhorn", None, (53.182, 6.243)),
    ],
)
def test_a_town_is_found_despite_typos_alternative_spellings_and_foreign_names(
    text: str, home: Point | None, at: Point
) -> None:
    assert apart_km(find_place(text, home).at, at) < 1


@pytest.mark.parametrize(
    ("text", "home", "at"),
    [
        ("1012 AB", None, (52.374, 4.89)),
        ("1012ab", AMSTERDAM, (52.374, 4.89)),
        ("1015", AMSTERDAM, (52.378, 4.884)),
        ("1019", AMSTERDAM, (52.373, 4.939)),
        ("10999", BERLIN, (52.497, 13.427)),
        ("D-10999", AMSTERDAM, (52.497, 13.427)),
        ("SW1A 1AA", None, (51.502, -0.14)),
        ("N1 1AA", None, (51.537, -0.103)),
        ("N11 1AA", None, (51.614, -0.139)),
        ("100 04", (59.33, 18.07), (59.329, 18.069)),
        ("90210", LOS_ANGELES, (34.101, -118.415)),
    ],
)
def test_postcodes_are_recognised_in_each_countrys_own_format(
    text: str, home: Point | None, at: Point
) -> None:
    found = find_place(text, home)
    assert apart_km(found.at, at) < 1
    assert not found.note


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("home", [None, BERLIN])
@pytest.mark.parametrize(
    ("text", "note"),
    [
        ("Leipzig Plagwitz", "Using Leipzig. Could not understand “Plagwitz”."),
        ("Leipzig-Plagwitz", "Using Leipzig. Could not understand “Plagwitz”."),
        ("04229 Leipzig", ""),
        ("Leipzig, 04229", ""),
        ("04229 Germany", ""),
        ("04229 Duitsland", ""),
        ("Leipzig Allemagne", ""),
    ],
)
def test_a_town_is_found_when_the_query_also_has_a_postcode_a_country_or_an_unknown_word(
    text: str, note: str, home: Point | None
) -> None:
    found = find_place(text, home)
    assert apart_km(found.at, (51.325, 12.334) if "04229" in text else LEIPZIG) < 1
    assert found.note == note


@pytest.mark.slow
def test_an_unknown_district_does_not_resolve_to_a_village_of_the_same_name() -> None:
    with pytest.raises(UsageError, match="Could not find a place"):
        find_place("Plagwitz", BERLIN)


@pytest.mark.slow
def test_a_bare_postcode_resolves_if_unique_and_otherwise_lists_several_countries() -> None:
    assert find_place("04229", None).country == "DE"
    assert {"FR", "IT"} <= {place.country for place in search_places("04100", None, 30)}


def test_an_unknown_postcode_gets_a_note_that_names_the_closest_known_postcode() -> None:
    assert (
        find_place("D-10998", None).note
        == "Postcode 10998 was not found. The closest match is 10997."
    )


def test_a_foreign_postcode_without_a_country_raises_an_error_that_asks_for_the_country() -> None:
    with pytest.raises(UsageError, match="Which country is postcode 04100"):
        find_place("04100", AMSTERDAM)


@pytest.mark.parametrize(
    ("text", "home", "either"),
    [
        ("Frankfurt", BERLIN, ("Frankfurt (Oder)", "Frankfurt am Main")),
        (
            "Bloemendaal",
            AMSTERDAM,
            ("Bloemendaal, North Holland, Netherlands", "Bloemendaal, South Holland, Netherlands"),
        ),
        ("Hyderabad", BERLIN, ("Hyderabad, Telangana, India", "Hyderabad, Sindh, Pakistan")),
    ],
)
def test_an_ambiguous_place_name_raises_an_error_whose_suggestions_each_resolve(
    text: str, home: Point, either: tuple[str, str]
) -> None:
    with pytest.raises(UsageError, match=f"Which {text}") as refused:
        find_place(text, home)
    assert all(f'"{one}"' in refused.value.hint for one in either)
    one, other = (find_place(name, home) for name in either)
    assert apart_km(one.at, other.at) > 20


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("text", ["", "x", "?!", "Hintertupfingen", "Ыыыыы", "a\tb\nc", "-", ","])
def test_an_unknown_place_is_refused_with_a_hint(text: str) -> None:
    with pytest.raises(UsageError, match="Could not find a place") as refused:
        find_place(text, BERLIN)
    assert "postcode" in refused.value.hint


def test_a_search_lists_the_most_likely_place_first() -> None:
    found = search_places("Neustadt", KASSEL, 3)
    assert found[0].name == "Neustadt (Hessen)"
    assert len(found) == 3


@pytest.mark.parametrize(
    ("at", "resolution", "name"),
    [
        ((52.38, 4.63), 8, "Haarlem"),
        ((52.5, 13.41), 8, "Kreuzberg"),
        ((51.5, -0.12), 5, "London"),
        ((-33.87, 151.2), 5, "Sydney"),
        ((-0.2, -78.5), 8, "Quito"),
        ((0, -30), 8, ""),
    ],
)
def test_a_cell_is_given_the_name_of_its_town(at: Point, resolution: int, name: str) -> None:
    assert place_near(cell_at(*at, resolution)) == name


def test_the_nearest_place_is_found_across_a_border_and_the_date_line() -> None:
    across = nearest_place((50.78, 6.01))
    assert across is not None
    assert across.country in {"BE", "DE", "NL"}
    island = nearest_place((-16.8, 179.99))
    assert island is not None
    assert island.country == "FJ"


@pytest.mark.long
@pytest.mark.slow
def test_the_gazetteer_of_every_country_loads_and_has_valid_latitudes() -> None:
    for country in all_countries():
        places = list(table(country))
        assert places
        assert all(-90 <= place.latitude <= 90 for place in places)


def _queries() -> list[list[str]]:
    lines = Path(__file__).with_name("queries.txt").read_text("utf-8").splitlines()
    return [[*map(str.strip, line.split("|"))] for line in lines if not line.startswith("#")]


def _point(text: str) -> Point:
    latitude, longitude = map(float, text.split())
    return latitude, longitude


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize(("text", "home", "expected"), _queries())
def test_each_sample_query_gives_the_expected_place_valid_choices_or_a_not_found_error(
    text: str, home: str, expected: str
) -> None:
    origin = _point(home) if home else None
    if expected == "unknown":
        with pytest.raises(NoSuchPlaceError):
            find_place(text, origin)
    elif expected == "ask":
        with pytest.raises(AmbiguousPlaceError) as asked:
            find_place(text, origin)
        assert len(asked.value.choices) > 1
        for choice in asked.value.choices:
            assert f'"{choice.text}"' in asked.value.hint
            assert apart_km(find_place(choice.text, origin).at, choice.place.at) <= 4
    else:
        assert apart_km(find_place(text, origin).at, _point(expected)) < 25


@pytest.mark.parametrize(
    ("at", "country"), [((45.52, -122.68), "US"), ((35.69, 139.69), "JP"), ((0, -30), "")]
)
def test_a_point_is_assigned_the_country_of_the_nearest_known_place(
    at: Point, country: str
) -> None:
    assert country_at(at) == country


@pytest.mark.parametrize("home", [None, (51.5, -0.12)])
@pytest.mark.parametrize(
    "text",
    [
        "Manchester, Chorlton",
        "Chorlton, Manchester",
        "manchester chorlton",
        "Chorlton, Manchester, UK",
    ],
)
def test_a_district_is_found_by_its_town_and_short_name(text: str, home: Point | None) -> None:
    assert find_place(text, home).name == "Chorlton cum Hardy"


@pytest.mark.slow
def test_the_error_for_an_unknown_district_of_an_ambiguous_town_mentions_the_district() -> None:
    with pytest.raises(AmbiguousPlaceError, match=r"find the district.*postcode"):
        find_place("Springfield, Xqzzyton", None)
