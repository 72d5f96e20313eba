"""From a cell to the name of a town or quarter, so that nobody has to read cells or degrees."""

from __future__ import annotations

import gzip
import math
import re
from collections import Counter
from collections.abc import Iterator
from functools import lru_cache
from importlib.resources import files
from itertools import repeat
from typing import Final, NamedTuple

from passby.geo.cells import PUBLISHED_RESOLUTION, centre_of, reach_of_cell_m, resolution_of
from passby.geo.limits import PLACES_REMEMBERED
from passby.protocol.text_folding import folded

SQUARES_REMEMBERED: Final = 32
"""Squares of one degree whose places are kept at hand; a node's offers lie in a few."""

COUNTRIES_REMEMBERED: Final = 4
"""Countries whose places are kept at hand, 2 MB at most each: home's, and those that are typed."""

# The files of towns and postcodes: read on demand, each only when it is searched.
#
# `scripts/make_places.py` says what is in them. A line is looked for in a folded copy of the
# text, where letter case, accents and punctuation make no difference, and read from the text
# itself.

Point = tuple[float, float]
"""Latitude and longitude in degrees."""

WORLD: Final = "world"
"""The table of the larger towns of all countries."""
_KM_PER_DEG: Final = 111.2

_OTHER_LETTERS: Final = re.compile(rb"[\xc2-\xf4][\x80-\xbf]+")
_SPLITS: Final = bytes.maketrans(b"-/_", b"   ")
_DROPPED: Final = b"'.()`\""


class Place(NamedTuple):
    """A town, a quarter, the area of a postcode or a landmark, and where it is.

    Attributes:
        people: its inhabitants; 0 where nobody has counted them.
        country: two capital letters; empty for a landmark.
        note: what a reader should know of how it was found; mostly empty.
    """

    name: str
    latitude: float
    longitude: float
    people: int = 0
    country: str = ""
    note: str = ""

    @property
    def at(self) -> Point:
        """Latitude and longitude in degrees."""
        return self.latitude, self.longitude


class PlaceTable:
    """The places of a country, or the larger ones of the world."""

    def __init__(self, name: str) -> None:
        self._country = "" if name == WORLD else name
        text = text_of(name)
        self._lines = text.split(b"\n")
        self.folded = b"\n" + _folded(text)
        """Each line begins after a line break, and each name after a tab, a break or ";"."""

    def __iter__(self) -> Iterator[Place]:
        return (self.place(number) for number in range(len(self._lines) - 1))

    def place(self, number: int) -> Place:
        """Return the place on a line, counted from 0."""
        parts = self._lines[number].decode().split("\t")
        country = self._country or parts[4]
        return Place(parts[0], float(parts[1]), float(parts[2]), int(parts[3]), country)

    def names(self, number: int) -> list[str]:
        """Return all names of the place on a line, the usual one first."""
        parts = self._lines[number].decode().split("\t")
        others = parts[4 if self._country else 5 :]
        return [parts[0], *(others[0].split(";") if others else ())]

    def usual_names(self) -> Iterator[tuple[int, str]]:
        """Yield each place's line and its usual name, folded and without blanks.

        Names in other alphabets are left out.
        """
        for number, line in enumerate(self.folded[1:].split(b"\n")):
            name = line.partition(b"\t")[0].replace(b" ", b"")
            if name and name.isascii():
                yield number, name.decode()

    def lines_with(self, words: str) -> list[int]:
        """Return the lines on which folded `words` stand in a name, with no letter beside them."""
        wanted, number, counted = words.encode(), -1, 0
        found: list[int] = []
        at = self.folded.find(wanted)
        while at >= 0:
            end = at + len(wanted)
            if self.folded[at - 1] in b"\n\t; " and self.folded[end : end + 1] in b"\t; \n":
                number += self.folded.count(b"\n", counted, at)
                counted = at
                if not found or found[-1] != number:
                    found.append(number)
            at = self.folded.find(wanted, end)
        return found


def text_of(name: str) -> bytes:
    """Return the text of a table; an empty one if there is none."""
    file = files("passby.geo.places").joinpath("data", f"{name}.tsv.gz")
    return gzip.decompress(file.read_bytes()) if file.is_file() else b""


@lru_cache(maxsize=COUNTRIES_REMEMBERED)
def table(name: str) -> PlaceTable:
    """Return the table of a country (two capital letters), or `WORLD`."""
    return PlaceTable(name)


def fold(text: str) -> str:
    """Return a name as it is compared: without case, accents and punctuation."""
    return " ".join(_folded(folded(text).encode(errors="replace")).decode().split())


def _folded(text: bytes) -> bytes:
    known: dict[bytes, bytes] = {}

    def plain(found: re.Match[bytes]) -> bytes:
        letter = found[0]
        if letter not in known:
            known[letter] = _plain_letter(letter.decode())
        return known[letter]

    # Letter by letter: Unicode's own functions take ten times as long on a whole country.
    return _OTHER_LETTERS.sub(plain, text).translate(_SPLITS, _DROPPED).lower()


def _plain_letter(letter: str) -> bytes:
    if letter in "–—\u00a0":
        return b" "
    return "".join(part for part in folded(letter) if part.isalnum()).encode()


# --- where -------------------------------------------------------------------------------


@lru_cache(maxsize=1)
def _squares() -> dict[bytes, list[str]]:
    rows = (line.split(b"\t") for line in text_of("countries").splitlines())
    once = lru_cache(maxsize=None)(lambda named: named.decode().split(","))  # most are alike
    return {b"\t".join(row[:2]): once(row[2]) for row in rows}


def all_countries() -> list[str]:
    """Return all countries that have places."""
    return sorted({country for found in _squares().values() for country in found})


def countries_at(at: Point, around: int = 0) -> list[str]:
    """Return the countries with places in the one-degree square around a point.

    Args:
        at: degrees.
        around: how many squares to look at on each side of it.
    """
    latitude, longitude = (math.floor(degrees) for degrees in at)
    found: dict[str, None] = {}
    for north in range(latitude - around, latitude + around + 1):
        for east in range(longitude - around, longitude + around + 1):
            square = f"{north}\t{(east + 180) % 360 - 180}".encode()
            found.update(dict.fromkeys(_squares().get(square, ())))
    return list(found)


def home_countries(at: Point) -> list[str]:
    """Return the countries of a point; at sea, those of the coast."""
    return countries_at(at) or countries_at(at, 1) or countries_at(at, 3)


def apart_km(one: Point, other: Point) -> float:
    """Return the kilometres between two points, exact enough to say which is nearer."""
    east = (one[1] - other[1] + 180) % 360 - 180
    east *= math.cos(math.radians((one[0] + other[0]) / 2))
    return _KM_PER_DEG * math.hypot(one[0] - other[0], east)


_LOOK_KM: Final = (8, 40, 150)
"""How far around a cell names are looked for: in a town, in the country, in a desert."""


@lru_cache(maxsize=PLACES_REMEMBERED)
def place_near(cell: int) -> str:
    """Return the name of the town or quarter nearest to `cell`; empty where nobody lives.

    For a cell wider than offers are usually told by, it is the largest town in it.
    """
    wide_km = reach_of_cell_m(resolution_of(cell)) / 1000
    at = centre_of(cell)
    if resolution_of(cell) < PUBLISHED_RESOLUTION:
        within = [place for place in _places_within(at, wide_km) if place.people]
        if within:
            return max(within, key=lambda place: place.people).name
    found = nearest_place(at)
    return "" if found is None else found.name


def nearest_place(at: Point) -> Place | None:
    """Return the town or quarter nearest to a point in degrees; None where nobody lives."""
    for reach_km in _LOOK_KM:
        if found := _places_within(at, reach_km):
            return min(found, key=lambda place: apart_km(place.at, at))
    return None


def town_around(at: Point) -> Place | None:
    """Return the town that people at a point (degrees) call theirs; None where nobody lives."""
    for reach_km in _LOOK_KM[1:]:
        if found := _places_within(at, reach_km):
            return max(found, key=lambda town: town.people / (apart_km(town.at, at) + 2) ** 2)
    return None


def known_around(at: Point, reach_km: float) -> list[Place]:
    """Return by what people know where they are around a point in degrees.

    Towns and quarters come first, the largest before the others; then postcodes, but for those that
    share their point: it is only the middle of their town.
    """
    codes = [
        Place(code, float(latitude), float(longitude), 0, country)
        for country in countries_at(at)
        for code, latitude, longitude in map(
            str.split, text_of(f"{country}-codes").decode().splitlines(), repeat("\t")
        )
        if abs(float(latitude) - at[0]) * _KM_PER_DEG <= reach_km
    ]
    sharing = Counter(code.at for code in codes)
    return [
        *sorted(_places_within(at, reach_km), key=lambda place: -place.people),
        *(one for one in codes if sharing[one.at] == 1 and apart_km(one.at, at) <= reach_km),
    ]


def _places_within(at: Point, reach_km: float) -> list[Place]:
    north = reach_km / _KM_PER_DEG
    east = min(180.0, north / max(0.01, math.cos(math.radians(at[0]))))
    return [
        place
        for latitude in range(math.floor(at[0] - north), math.floor(at[0] + north) + 1)
        for longitude in range(math.floor(at[1] - east), math.floor(at[1] + east) + 1)
        for place in _in_square(latitude, (longitude + 180) % 360 - 180)
        if apart_km(place.at, at) <= reach_km
    ]


@lru_cache(maxsize=SQUARES_REMEMBERED)
def _in_square(south: int, west: int) -> list[Place]:
    """Return the places of a one-degree square, named by its corner."""
    # Only lines whose degrees begin fittingly are taken apart: a country has up to 20,000.
    line = re.compile(
        rf"^([^\t\n]+)\t({_whole(south)}\.\d+)\t({_whole(west)}\.\d+)\t(\d+)", re.MULTILINE
    )
    return [
        Place(name, float(latitude), float(longitude), int(people), country)
        for country in countries_at((south, west))
        for name, latitude, longitude, people in line.findall(text_of(country).decode())
    ]


def _whole(least: int) -> str:
    """Return what stands before the point in numbers from `least` up to the next whole one."""
    return str(least) if least >= 0 else "-0" if least == -1 else str(least + 1)
