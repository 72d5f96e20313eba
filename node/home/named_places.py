"""Resolves typed place names: the user's own, such as "home" or "school", and those on the map.

The user's place names stay in the data directory and its backups. Peers only ever see the H3 cell
of a place.
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final, NamedTuple

import msgspec
from msgspec import Meta

from passby.geo.cells import (
    PUBLISHED_RESOLUTION,
    cell_at,
    cell_text,
    centre_of,
    parent_at,
    parse_cell,
    parse_place,
)
from passby.geo.limits import PLACES_FOUND_MAX
from passby.geo.places.geocode import search_places
from passby.geo.places.regions import country_name, full_name
from passby.geo.places.reverse_geocode import (
    Place,
    Point,
    fold,
    known_around,
    nearest_place,
    town_around,
)
from passby.node.home import _street_lookup, _streets
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.shell_quoting import shell_word
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.home.data_directory import Home

LANDMARKS_MAX: Final = 500
"""Maximum number of named places, enough for a carrier's customers. Each lookup scans all."""
LANDMARK_NAME_MAX: Final = 60
"""Maximum length in characters of a place's name, which must fit on one line with its town."""

_LETTERED_POSTCODE: Final = re.compile(r"[A-Z]{1,2}[0-9]")
_SMALL_DISTRICT_KM: Final = 2
_ARTICLE: Final = re.compile(
    r"(?:to )?(?:the|my|our|der|die|das|dem|den|zum|zur|mein|meine|de|het|mijn|la|le|les|el|al|mi)"
    r"(?: la)? (?=.)"
)
_TOWN_CENTRE_WORDS: Final = """
station, train station, railway station, centre, center, city, city centre, city center, town,
town centre, town center, downtown; bahnhof, hauptbahnhof, hbf, zentrum, innenstadt, stadt;
centraal, centraal station, centrum, stad; gare, centre ville; estacion, centro
"""
_PERSONAL_PLACE_WORDS: Final = """
school, work, office, job, gym, shop, store, supermarket, market, church, mosque, hospital, doctor,
airport, library, pool, harbour, beach, forest, park, nursery, kindergarten, university, mum, mom,
mother, dad, father, parents, grandma, grandpa, granny, sister, brother;
schule, arbeit, buro, laden, supermarkt, markt, kirche, krankenhaus, arzt, flughafen, strand, wald,
kita, uni, mama, mutter, papa, vater, eltern, oma, opa, schwester, bruder;
werk, kantoor, winkel, kerk, ziekenhuis, dokter, luchthaven, vliegveld, bos, moeder, vader, ouders,
zus, broer; ecole, travail, bureau, magasin, marche, eglise, hopital, medecin, aeroport, plage,
maman; escuela, trabajo, oficina, tienda, mercado, iglesia, playa, aeropuerto
"""
_TOWN_CENTRES: Final = frozenset(re.split(r"[,;]\s+", _TOWN_CENTRE_WORDS.strip()))
"""Words such as "station" or "centre" that, without a town, mean the nearby town's centre."""
_PERSONAL_PLACES: Final = frozenset(re.split(r"[,;]\s+", _PERSONAL_PLACE_WORDS.strip()))
"""Words such as "school" that mean a different place for each user.

These are not looked up on the map, where each would match some distant town.
"""
_HOME: Final = "home"
_HOME_PHRASES: Final = frozenset(
    {
        _HOME,
        "at home",
        "door",
        "at my door",
        "an meiner tur",
        "tur",
        "haustur",
        "zuhause",
        "zu hause",
    }
)
"""Phrases that mean the user's home location, normalised with `fold`."""


class Landmark(msgspec.Struct, frozen=True):
    """A place that the user has named, with its coordinates in degrees."""

    name: Annotated[str, Meta(min_length=1, max_length=LANDMARK_NAME_MAX)]
    latitude: Annotated[float, Meta(ge=-90, le=90)]
    longitude: Annotated[float, Meta(ge=-180, le=180)]


class UnnamedPlaceError(UsageError):
    """The user typed a personal place, such as "school", without having saved its location.

    Args:
        name: the name under which the place would be saved.
        typed: the text that the user typed.
    """

    def __init__(self, name: str, typed: str) -> None:
        super().__init__(
            _("Where is {place}?", place=typed),
            _(
                "Save its location with `passby config place add {name} PLACE`",
                name=shell_word(name),
            ),
        )
        self.name = name


class TypedPlace(NamedTuple):
    """The result of resolving a place that the user typed.

    Attributes:
        name: the display name. For coordinates or a cell, this is the nearest town.
        at: the latitude and longitude in degrees, as precisely as they are known.
        cell: the H3 cell that may be published, in text form.
        note: a remark for the user about how the input was interpreted, usually empty.
        label: the name with its state and country, or "" if it is not a place on the map.
        credit: the attribution to show with the result, or "" if none is required.
        warning: a remark that the text was understood, but may be kilometres from `at`, or "".
    """

    name: str
    at: Point
    cell: str
    note: str = ""
    label: str = ""
    credit: str = ""
    warning: str = ""


class OwnPlaces:
    """Resolves place names for one node, and manages the user's named places.

    Each lookup reads the file again, because other processes may change it. Only `cell_of` caches
    its results.

    Args:
        path: the private file of named places, or None if there is none.
        home: the H3 cell of the user's location, or None before the node is set up.
        around: the coordinates in degrees near which to search first if `home` is None.
        map_home: the data directory whose road map supplies streets. By default, that of `path`.
    """

    def __init__(
        self,
        path: Path | None,
        home: int | None,
        around: Point | None = None,
        map_home: Path | None = None,
    ) -> None:
        self._map_home = map_home or (path and path.parent)
        self._path = path
        self._home = home
        self._around = around if home is None else centre_of(home)
        self._cells: dict[str, int] = {}

    @classmethod
    def of(cls, home: Home) -> OwnPlaces:
        return cls(home.places_path, parse_cell(home.config().cell))

    def landmarks(self) -> tuple[Landmark, ...]:
        """Return the user's named places, starting with "home" if its location is known."""
        saved = self._file().read()
        return saved if self._home is None else (Landmark(_HOME, *centre_of(self._home)), *saved)

    def held(self) -> list[TypedPlace]:
        """Return the same places as `landmarks`, converted to `TypedPlace` with their H3 cells."""
        return [
            _to_typed_place(Place(*msgspec.structs.astuple(landmark)))
            for landmark in self.landmarks()
        ]

    def add(self, name: str, place: str) -> Landmark:
        """Look up `place` and save it under `name`, replacing any place of the same name.

        Raises:
            RefusedError: the user already has `LANDMARKS_MAX` named places.
        """
        cleaned = " ".join(name.split())
        if not fold(cleaned) or len(cleaned) > LANDMARK_NAME_MAX:
            raise UsageError(
                _("{name} is not a valid place name.", name=repr(name)),
                _("Use up to {most} characters, for example: school", most=LANDMARK_NAME_MAX),
            )
        if fold(cleaned) == _HOME:
            raise UsageError(
                _('The name "home" is reserved for your node\'s location.'),
                "To change your home location: `passby config set cell PLACE`",
            )
        others = [
            landmark for landmark in self._file().read() if fold(landmark.name) != fold(cleaned)
        ]
        if len(others) >= LANDMARKS_MAX:
            raise RefusedError(
                _("You can save at most {most} places.", most=LANDMARKS_MAX),
                "Remove one: `passby config place remove NAME`",
            )
        added = Landmark(cleaned, *self.find(place).at)
        self._file().write((*others, added))
        return added

    def remove(self, name: str) -> Landmark:
        saved = self._file().read()
        removed = next((landmark for landmark in saved if fold(landmark.name) == fold(name)), None)
        if removed is None:
            raise RefusedError(
                _("You have no saved place called {name}.", name=repr(name)),
                "To list your saved places: `passby config place list`",
            )
        self._file().write(tuple(landmark for landmark in saved if landmark is not removed))
        return removed

    def find(self, text: str) -> TypedPlace:
        """Resolve `text`, which may be a named place, a town, a postcode, coordinates or a cell.

        If a road map is installed, it may also be a street or an address.

        Raises:
            UsageError: no place matches, or several match equally well. The hint then lists them.
        """
        if (exact := _parse_exact(text)) is not None:
            return exact
        if (local := self._find_local(text)) is not None:
            return local
        name = _ARTICLE.sub("", fold(text), count=1)
        if name in _PERSONAL_PLACES:
            raise UnnamedPlaceError(name, " ".join(text.split()))
        streets = self._streets(text, PLACES_FOUND_MAX)
        return _from_map(_street_lookup.choose(text, streets, self._around))

    def cell_of(self, text: str) -> int:
        """Return the publishable H3 cell of a place. Cached, as imported files repeat places."""
        if text not in self._cells:
            if len(self._cells) >= LANDMARKS_MAX:
                self._cells.clear()
            self._cells[text] = parse_cell(self.find(text).cell)
        return self._cells[text]

    def search(self, text: str, most: int = PLACES_FOUND_MAX) -> list[TypedPlace]:
        """Return up to `most` places that match `text`, best match first, for a selection list.

        Raises:
            UsageError: `text` is a postcode that exists in several countries.
        """
        if (exact := _parse_exact(text)) is not None:
            return [exact]
        prefix = fold(text)
        named = [
            landmark
            for landmark in self.held()
            if prefix and fold(landmark.name).startswith(prefix)
        ]
        streets = self._streets(text, most)
        found: tuple[Place | _streets.Street, ...] = (
            *(street for street in streets if street.is_exact and street.has_town),
            *search_places(text, self._around, most),
            *streets,
        )
        return [*named, *map(_from_map, dict.fromkeys(found))][:most]

    def _streets(self, text: str, most: int) -> list[_streets.Street]:
        return _streets.search(self._map_home, text, self._around, most) if self._map_home else []

    def _find_local(self, text: str) -> TypedPlace | None:
        """Resolve a named place of the user or a local term such as "station", or return None."""
        names = {fold(text), _ARTICLE.sub("", fold(text), count=1)}
        if names & _HOME_PHRASES:
            names.add(_HOME)
        for place in self.held():
            if fold(place.name) in names:
                return place
        town = town_around(self._around) if self._around and names & _TOWN_CENTRES else None
        if town is None:
            return None
        name = " ".join(text.split())
        note = _(
            "Using the centre of {town} for {place}. To save its exact location: `passby"
            " config place add {name} PLACE`",
            place=name,
            town=town.name,
            name=min(names & _TOWN_CENTRES, key=len),
        )
        return _to_typed_place(town._replace(name=f"{name}, {town.name}", note=note))

    def _file(self) -> PrivateFile[tuple[Landmark, ...]]:
        return PrivateFile(self._path, tuple[Landmark, ...], ())


def around_zone(zone: str) -> Point | None:
    """Return the coordinates of the city in a time zone name like "Europe/Amsterdam", or None.

    This determines in which country places are searched before the user has set a location.
    """
    from babel import core  # importing `babel.core` first can deadlock with another thread

    zone = core.get_global("zone_aliases").get(zone, zone)
    country, town = core.get_global("zone_territories").get(zone, ""), zone.rpartition("/")[2]
    if not country.isalpha():  # "Etc/UTC" has no location, although UTC is a code for Utrecht
        return None
    matches = search_places(f"{town.replace('_', ' ')}, {country_name(country)}", None, 1)
    return matches[0].at if matches else None


def home_cell(cell: str) -> str:
    """Coarsen an H3 cell, in text form, to the resolution at which a location is published."""
    return cell_text(parent_at(parse_cell(cell), PUBLISHED_RESOLUTION))


def _parse_exact(text: str) -> TypedPlace | None:
    """Parse coordinates or an H3 cell ID. Returns None for any other text.

    Raises:
        UsageError: the coordinates are out of range.
    """
    stripped = text.strip()
    parts = stripped.replace(",", " ").split()
    try:
        degrees = [float(part) for part in parts]
    except ValueError:
        degrees = []
    if len(degrees) == 2:
        cell, point = parse_place(stripped), (degrees[0], degrees[1])
    elif re.fullmatch("(?:0x)?8[0-9a-fA-F]{14}", stripped):
        cell = parse_cell(stripped)
        point = centre_of(cell)
    else:
        return None
    nearest = nearest_place(point)
    return TypedPlace(nearest.name if nearest else stripped, point, cell_text(cell))


def _from_map(found: Place | _streets.Street) -> TypedPlace:
    if isinstance(found, Place):
        return _to_typed_place(found)._replace(warning=_district_warning(found))
    place = _to_typed_place(_street_lookup.as_place(found))
    return place._replace(label=found.name, credit=_street_lookup.CREDIT)


def _district_warning(place: Place) -> str:
    """Warn of a postcode, such as a British one, of which only a large district is known."""
    if place.people or not _LETTERED_POSTCODE.match(place.name):
        return ""
    # Small districts, as in a city centre, have the middle of another one close by.
    neighbours = known_around(place.at, _SMALL_DISTRICT_KM)
    if any(other.at != place.at and _LETTERED_POSTCODE.match(other.name) for other in neighbours):
        return ""
    return _("This is only the middle of a large postcode district, so it may be far off.")


def _to_typed_place(place: Place) -> TypedPlace:
    label = full_name(place) if place.country else ""
    return TypedPlace(place.name, place.at, cell_text(cell_at(*place.at)), place.note, label)
