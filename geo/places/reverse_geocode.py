"""The bundled place tables, and offline reverse geocoding from a cell to a place name.

Users see the names of towns and districts instead of H3 cells or coordinates.
"""

from __future__ import annotations

import gzip
import math
import re
from collections import Counter
from collections.abc import Iterator
from functools import cache, lru_cache
from importlib.resources import files
from itertools import repeat
from typing import Final, NamedTuple

from passby.geo.cells import PUBLISHED_RESOLUTION, centre_of, reach_of_cell_m, resolution_of
from passby.geo.lexicon.packed_strings import PackedWords
from passby.geo.limits import PLACES_REMEMBERED
from passby.protocol.text_folding import folded

SQUARES_REMEMBERED: Final = 32
"""Maximum number of one-degree squares whose places are cached. A node's offers span only a few."""

COUNTRIES_REMEMBERED: Final = 4
"""Maximum number of cached country tables, of up to 2 MB each.

This is enough for the user's own country and those named in searches.
"""

# The tables of towns and postcodes. Each is loaded only when it is searched.
#
# `scripts/make_places.py` describes their contents. A search runs on a folded copy of the text,
# without case, accents and punctuation, and then reads the matching line from the original.

Point = tuple[float, float]
"""A location as (latitude, longitude) in degrees."""

WORLD: Final = "world"
"""Name of the place table that has the larger towns of all countries."""
_KM_PER_DEG: Final = 111.2

_NON_ASCII_LETTER: Final = re.compile(rb"[\xc2-\xf4][\x80-\xbf]+")
_SEPARATORS_TO_SPACES: Final = bytes.maketrans(b"-/_", b"   ")
_DROPPED: Final = b"'.()`\""


class Region(NamedTuple):
    """A country or one of its subdivisions.

    Attributes:
        country: the two-letter code of the country.
        level: 0 for the country itself, 1 for a state or province, 2 for others such as a county.
        people: the total population of its places.
        code: its ISO 3166 letter code without the country prefix, such as "OR", or "".
        names: its English name, followed by its native and other names.
    """

    country: str
    level: int
    people: int
    code: str
    names: tuple[str, ...]


class Place(NamedTuple):
    """A named location: a town, a district, a postcode area or a landmark.

    Attributes:
        people: the population, or 0 if unknown.
        country: the two-letter country code, or empty for a landmark.
        note: a remark for the user about an inexact match. Usually empty.
        regions: the subdivisions of the country that contain the place, the state first.
    """

    name: str
    latitude: float
    longitude: float
    people: int = 0
    country: str = ""
    note: str = ""
    regions: tuple[Region, ...] = ()

    @property
    def at(self) -> Point:
        """The location as (latitude, longitude) in degrees."""
        return self.latitude, self.longitude


class PlaceTable:
    """A searchable table of the places of one country, or of the world's larger towns."""

    def __init__(self, name: str) -> None:
        self._country = "" if name == WORLD else name
        text = text_of(name)
        self._lines = text.split(b"\n")
        self.folded = b"\n" + _fold_bytes(text)
        """The table's text without case, accents or punctuation, for searching.

        Every line is preceded by a line break, and every name by a line break, a tab or ";".
        """

    def __iter__(self) -> Iterator[Place]:
        return (self.place(number) for number in range(len(self._lines) - 1))

    def place(self, number: int) -> Place:
        """Return the place on line `number` of the table, counting from 0."""
        parts = [*self._lines[number].decode().split("\t"), ""]
        return _place(self._country or parts[5], *parts[:5])

    def names(self, number: int) -> list[str]:
        """Return all names of the place on line `number`, starting with its primary name."""
        parts = self._lines[number].decode().split("\t")
        others = parts[5 if self._country else 6 :]
        return [parts[0], *(others[0].split(";") if others else ())]

    def usual_names(self) -> Iterator[tuple[int, str]]:
        """Yield each place's line number and primary name, folded and without spaces.

        Names in non-Latin scripts, and names with punctuation that folding keeps, are skipped.
        """
        for number, line in enumerate(self.folded[1:].split(b"\n")):
            name = line.partition(b"\t")[0].replace(b" ", b"")
            if name.isalnum():
                yield number, name.decode()

    def lines_with(self, words: str) -> list[int]:
        """Return the line numbers of the places whose line contains `words` as whole words.

        `words` must already be normalised with `fold`.
        """
        needle, number, counted_to = words.encode(), -1, 0
        line_numbers: list[int] = []
        position = self.folded.find(needle)
        while position >= 0:
            end = position + len(needle)
            if self.folded[position - 1] in b"\n\t; " and self.folded[end : end + 1] in b"\t; \n":
                number += self.folded.count(b"\n", counted_to, position)
                counted_to = position
                if not line_numbers or line_numbers[-1] != number:
                    line_numbers.append(number)
            position = self.folded.find(needle, end)
        return line_numbers


def _place(country: str, *fields: str) -> Place:
    name, latitude, longitude, people, numbers = fields
    regions = tuple(_region(int(number)) for number in numbers.split(",") if number)
    return Place(name, float(latitude), float(longitude), int(people), country, "", regions)


@lru_cache(maxsize=1)
def _region_lines() -> PackedWords:
    return PackedWords(text_of("regions").decode().splitlines())


@cache
def _region(number: int) -> Region:
    country, level, people, code, names = _region_lines()[number].split("\t")
    return Region(country, int(level), int(people), code, tuple(names.split(";")))


def all_regions() -> list[Region]:
    """Return all countries and their subdivisions."""
    return [_region(number) for number in range(len(_region_lines()))]


def text_of(name: str) -> bytes:
    """Return the decompressed text of the bundled table `name`, or b"" if it does not exist."""
    file = files("passby.geo.places").joinpath("data", f"{name}.tsv.gz")
    return gzip.decompress(file.read_bytes()) if file.is_file() else b""


@lru_cache(maxsize=COUNTRIES_REMEMBERED)
def table(name: str) -> PlaceTable:
    """Return the cached place table for a two-letter country code, or for `WORLD`."""
    return PlaceTable(name)


def fold(text: str) -> str:
    """Normalise a place name for comparison by removing case, accents and punctuation."""
    return " ".join(_fold_bytes(folded(text).encode(errors="replace")).decode().split())


def _fold_bytes(text: bytes) -> bytes:
    folded_letters: dict[bytes, bytes] = {}

    def fold_letter(letter_match: re.Match[bytes]) -> bytes:
        letter = letter_match[0]
        if letter not in folded_letters:
            folded_letters[letter] = _plain_letter(letter.decode())
        return folded_letters[letter]

    # Fold each distinct letter once: Unicode normalisation of a whole country's table takes ten
    # times as long.
    return (
        _NON_ASCII_LETTER.sub(fold_letter, text).translate(_SEPARATORS_TO_SPACES, _DROPPED).lower()
    )


def _plain_letter(letter: str) -> bytes:
    if letter in "–—\u00a0":
        return b" "
    return "".join(part for part in folded(letter) if part.isalnum()).encode()


# --- Lookup by location ------------------------------------------------------------------


@lru_cache(maxsize=1)
def _country_rows() -> dict[int, str]:
    """Map each latitude to the lines of its squares. An object per square would take 1 MB."""
    rows: dict[int, str] = {}
    for line in text_of("countries").decode().splitlines():
        latitude, _, rest = line.partition("\t")
        rows[int(latitude)] = rows.get(int(latitude), "") + f"\n{rest}"
    return rows


def _countries_in_square(latitude: int, longitude: int) -> list[str]:
    rest = _country_rows().get(latitude, "").partition(f"\n{longitude}\t")[2]
    return rest.partition("\n")[0].split(",") if rest else []


def all_countries() -> list[str]:
    """Return the sorted codes of all countries for which there is place data."""
    return sorted(set(re.findall("[A-Z]{2}", "".join(_country_rows().values()))))


def countries_at(at: Point, around: int = 0) -> list[str]:
    """Return the countries that have places in the one-degree square containing a point.

    Args:
        at: latitude and longitude in degrees.
        around: the number of neighbouring squares to include in each direction.
    """
    latitude, longitude = (math.floor(degrees) for degrees in at)
    countries: dict[str, None] = {}
    for north in range(latitude - around, latitude + around + 1):
        for east in range(longitude - around, longitude + around + 1):
            countries.update(dict.fromkeys(_countries_in_square(north, (east + 180) % 360 - 180)))
    return list(countries)


def home_countries(at: Point) -> list[str]:
    """Return the countries in a point's one-degree square or, at sea, on the nearby coast."""
    return countries_at(at) or countries_at(at, 1) or countries_at(at, 3)


def apart_km(one: Point, other: Point) -> float:
    """Return the approximate distance between two points in kilometres, suitable for ranking."""
    east = (one[1] - other[1] + 180) % 360 - 180
    east *= math.cos(math.radians((one[0] + other[0]) / 2))
    return _KM_PER_DEG * math.hypot(one[0] - other[0], east)


_SEARCH_RADII_KM: Final = (8, 40, 150)
"""Successive search radii for the nearest place, suited to a town, the countryside and a desert."""


@lru_cache(maxsize=PLACES_REMEMBERED)
def place_near(cell: int) -> str:
    """Return the name of the town or district nearest to `cell`, or "" in an uninhabited area.

    For a cell coarser than `PUBLISHED_RESOLUTION`, returns the most populous place in it, if there
    is one.
    """
    cell_radius_km = reach_of_cell_m(resolution_of(cell)) / 1000
    centre = centre_of(cell)
    if resolution_of(cell) < PUBLISHED_RESOLUTION:
        within = [place for place in _places_within(centre, cell_radius_km) if place.people]
        if within:
            return max(within, key=lambda place: place.people).name
    nearest = nearest_place(centre)
    return "" if nearest is None else nearest.name


_CORE_PEOPLE_PER_KM2: Final = 20_000
"""A density that few cities exceed, so that a place covers at least the area that it implies."""
_CORE_RADIUS_MIN_KM: Final = 1.0
_RIVAL_DISTANCE_FACTOR: Final = 2
"""A place may contain a point if it is less than this many times as far as the nearest place."""
_CITY_PEOPLE_MIN: Final = 300_000
"""Minimum population of a city with districts. A smaller place may be a district itself."""
_DISTRICT_SIZE_FACTOR: Final = 5
"""A city has at least this many times the population of a place that counts as its district."""


@lru_cache(maxsize=PLACES_REMEMBERED)
def place_containing(cell: int) -> str:
    """Return the name of the district or town that `cell` clearly lies in, or "" if in doubt.

    The tables have centres and populations but no boundaries. A cell between two districts
    therefore gets the name of their city, and a cell between two villages gets none.
    """
    centre, resolution = centre_of(cell), resolution_of(cell)
    spread_km = reach_of_cell_m(resolution) / 1000 if resolution < PUBLISHED_RESOLUTION else 0
    away_km = {
        place: apart_km(place.at, centre) for place in _places_within(centre, _SEARCH_RADII_KM[0])
    }
    rival_km = _RIVAL_DISTANCE_FACTOR * min(away_km.values(), default=0) + spread_km
    rivals = [place for place, km in away_km.items() if km <= rival_km]
    for place in sorted(away_km, key=away_km.__getitem__):
        core_km = math.sqrt(place.people / _CORE_PEOPLE_PER_KM2 / math.pi)
        if away_km[place] + spread_km <= max(core_km, _CORE_RADIUS_MIN_KM) and all(
            rival is place or _is_district_of(rival, place) for rival in rivals
        ):
            return place.name
    return ""


def _is_district_of(district: Place, city: Place) -> bool:
    return (
        (district.country, district.regions[:1]) == (city.country, city.regions[:1])
        and city.people >= _CITY_PEOPLE_MIN
        and city.people >= _DISTRICT_SIZE_FACTOR * district.people
    )


def nearest_place(at: Point) -> Place | None:
    """Return the town or district nearest to a point, or None if there is none within 150 km."""
    for reach_km in _SEARCH_RADII_KM:
        if places := _places_within(at, reach_km):
            return min(places, key=lambda place: apart_km(place.at, at))
    return None


def country_at(at: Point) -> str:
    """Return the two-letter code of the country at a point, or "" in an uninhabited area.

    This is the country of the nearest place, so it can be wrong within a few kilometres of a
    border. For a cell, pass `centre_of(cell)`.
    """
    nearest = nearest_place(at)
    return "" if nearest is None else nearest.country


def town_around(at: Point) -> Place | None:
    """Return the town that residents at a point would call their own, or None if none is near.

    Places are ranked by population over squared distance, so a large town wins over a slightly
    nearer village.
    """
    for reach_km in _SEARCH_RADII_KM[1:]:
        if places := _places_within(at, reach_km):
            return max(places, key=lambda town: town.people / (apart_km(town.at, at) + 2) ** 2)
    return None


def known_around(at: Point, reach_km: float) -> list[Place]:
    """Return the places within `reach_km` of a point that can serve as labels on a map.

    Towns and districts come first, largest first, followed by postcodes. Postcodes that share their
    coordinates are omitted, because such coordinates are only the centre of their town.
    """
    codes = [
        Place(code, float(latitude), float(longitude), 0, country)
        for country in countries_at(at)
        for code, latitude, longitude in map(
            str.split, text_of(f"{country}-codes").decode().splitlines(), repeat("\t")
        )
        if abs(float(latitude) - at[0]) * _KM_PER_DEG <= reach_km
    ]
    codes_per_point = Counter(code.at for code in codes)
    return [
        *sorted(_places_within(at, reach_km), key=lambda place: -place.people),
        *(
            postcode
            for postcode in codes
            if codes_per_point[postcode.at] == 1 and apart_km(postcode.at, at) <= reach_km
        ),
    ]


def towns_within(at: Point, reach_km: float) -> list[Place]:
    """Return the towns and districts within `reach_km` of a point."""
    return _places_within(at, reach_km)


def _places_within(point: Point, reach_km: float) -> list[Place]:
    north = reach_km / _KM_PER_DEG
    east = min(180.0, north / max(0.01, math.cos(math.radians(point[0]))))
    return [
        place
        for latitude in range(math.floor(point[0] - north), math.floor(point[0] + north) + 1)
        for longitude in range(math.floor(point[1] - east), math.floor(point[1] + east) + 1)
        for place in _places_in_square(latitude, (longitude + 180) % 360 - 180)
        if apart_km(place.at, point) <= reach_km
    ]


@lru_cache(maxsize=SQUARES_REMEMBERED)
def _places_in_square(south: int, west: int) -> list[Place]:
    """Return the places in the one-degree square with this south-west corner."""
    # Parse only lines whose whole degrees match, because a country has up to 20,000 lines.
    line = re.compile(
        rf"^([^\t\n]+)\t({_integer_part(south)}\.\d+)\t({_integer_part(west)}\.\d+)"
        r"\t(\d+)\t?([\d,]*)",
        re.MULTILINE,
    )
    return [
        _place(country, *fields)
        for country in countries_at((south, west))
        for fields in line.findall(text_of(country).decode())
    ]


def _integer_part(least: int) -> str:
    """Return the text before the decimal point of numbers between `least` and `least + 1`."""
    return str(least) if least >= 0 else "-0" if least == -1 else str(least + 1)
