"""Offline geocoding of text such as "Haarlem", "Portland OR", "Neustadt near Kassel" or "1012 AB".

Candidates are ranked by their closeness to the user's location and by their population. If no place
is clearly the likeliest, `find_place` does not guess, but raises an error that lists the choices.
The search accepts names in other languages and scripts, and tolerates differences in accents and
case, as well as small typos.
"""

from __future__ import annotations

import re
from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice
from typing import Final, NamedTuple

from passby.geo.cells import cell_at
from passby.geo.limits import PLACES_FOUND_MAX
from passby.geo.places.regions import (
    country_called,
    country_name,
    full_name,
    is_within,
    regions_called,
    regions_resembling,
    state_name,
)
from passby.geo.places.reverse_geocode import (
    WORLD,
    Place,
    PlaceTable,
    Point,
    Region,
    all_countries,
    apart_km,
    fold,
    home_countries,
    nearest_place,
    place_containing,
    table,
    text_of,
)
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

PLACE_NAME_MAX: Final = 120
"""Maximum number of characters of a place query that are used.

This is enough for the longest place name plus a nearby town.
"""

# Postcodes, such as "1012 AB", "D-10999" and "SW1A 1AA".
#
# Formats differ between countries, and for some countries the data has only the first half of each
# code. An unknown numeric code resolves to the numerically closest known code, with a note saying
# so.

_CODE: Final = re.compile(
    r"(?:(?P<land>[A-Z]{1,2})(?: ?- ?| (?=\d{4})))?"
    r"(?P<code>(?=.*\d)[A-Z]{0,3}\d[A-Z\d]*(?:[ -][A-Z\d]{2,5})?)"
)
_TYPED_CODE: Final = (
    r"(?P<code>(?:[A-Za-z]{1,2}-)?[A-Za-z]{0,2}\d[\dA-Za-z]*(?: (?:[A-Z]{2}|\d[A-Za-z\d]*))?)"
)
_REST: Final = r"(?P<rest>[^\W\d]{3}[^\d]*)"
_CODE_FIRST: Final = re.compile(rf"{_TYPED_CODE}[\s,]+{_REST}")
_CODE_LAST: Final = re.compile(rf"{_REST}[\s,]+{_TYPED_CODE}")
_LETTERS: Final = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
_VEHICLE_CODES: Final = {
    "A": "AT", "B": "BE", "D": "DE", "E": "ES", "F": "FR", "H": "HU", "I": "IT", "L": "LU",
    "N": "NO", "P": "PT", "S": "SE", "V": "VA",
}  # fmt: skip
"""Maps one-letter vehicle registration codes, used as postcode prefixes, to ISO country codes."""
_BRITISH: Final = re.compile(r"[A-Z]{1,2}\d[A-Z\d]?\d[A-Z]{2}")
_UNIQUE_FORMATS: Final = (
    (re.compile(r"\d{4}[A-Z]{2}"), "NL"),
    (_BRITISH, "GB"),
    (re.compile(r"[A-Z]\d[A-Z]\d[A-Z]\d"), "CA"),
)
"""Postcode formats that are unique to one country, each paired with that country's code."""


def is_postcode(text: str) -> bool:
    """Return whether `text` looks like a postcode of any country."""
    return _CODE.fullmatch(text.strip().upper()) is not None


def code_and_rest(text: str) -> tuple[str, str] | None:
    """Split text such as "04229 Leipzig" into a postcode and a town or country, or return None."""
    for pattern in (_CODE_FIRST, _CODE_LAST):
        if (parsed := pattern.fullmatch(text.strip())) and is_postcode(parsed["code"]):
            return parsed["code"], parsed["rest"].strip(" ,")
    return None


def countries_with(text: str) -> list[str]:
    """Return the codes of all countries whose data has exactly the postcode `text`.

    `text` must satisfy `is_postcode`. A country prefix is ignored.
    """
    parsed = _CODE.fullmatch(text.strip().upper())
    assert parsed is not None
    code = _strip_separators(parsed["code"])
    rows = ((country, text_of(f"{country}-codes").decode()) for country in all_countries())
    return [country for country, text in rows if f"\n{code}\t" in text]


def countries_of(text: str, home: Point | None) -> list[str]:
    """Return the codes of the countries in which to look up the postcode `text`.

    `text` must satisfy `is_postcode`. A country prefix decides first, then a format unique to one
    country, then the user's location `home`. The list is empty if none of these applies.
    """
    parsed = _CODE.fullmatch(text.strip().upper())
    assert parsed is not None
    if prefix := parsed["land"]:
        return [_VEHICLE_CODES.get(prefix, prefix)]
    code = _strip_separators(parsed["code"])
    by_format = [country for pattern, country in _UNIQUE_FORMATS if pattern.fullmatch(code)]
    return by_format or ([] if home is None else home_countries(home))


def place_of_code(text: str, country: str) -> Place | None:
    """Look up the postcode `text` in a country, or return None if it cannot be resolved.

    `text` must satisfy `is_postcode`. A full-length numeric code that is not in the data resolves
    to the numerically closest one, and the result's `note` says so.
    """
    parsed = _CODE.fullmatch(text.strip().upper())
    assert parsed is not None
    rows = text_of(f"{country}-codes").decode().splitlines()
    if not rows:
        return None
    code, sample_code = (
        _strip_separators(parsed["code"]),
        _strip_separators(rows[0].partition("\t")[0]),
    )
    digits = code.rstrip(_LETTERS)
    candidates = [code, country + code, digits, parsed["code"].replace(" ", "-").partition("-")[0]]
    if country == "GB" and _BRITISH.fullmatch(code):
        candidates = [code[:-3]]  # N1 1AA is in district N1, not N11
    if not sample_code.isdecimal():
        # Some countries' data has only a prefix of each code, such as SW for SW1A 1AA.
        candidates += [code[:size] for size in range(len(code) - 1, 0, -1)]
    for candidate in candidates:
        index = _bisect_code(rows, candidate)
        if index < len(rows) and _strip_separators(rows[index].partition("\t")[0]) == candidate:
            return _postcode_place(rows[index], text, country)
    if not (sample_code.isdecimal() and digits.isdecimal() and len(digits) <= len(sample_code)):
        return None
    index = _bisect_code(rows, digits)
    if index < len(rows) and len(digits) < len(sample_code):
        is_prefix = len(digits) > 2 and _strip_separators(rows[index]).startswith(digits)
        return _postcode_place(rows[index], text, country) if is_prefix else None
    neighbours = rows[max(0, index - 1) : index + 1]
    row = min(
        neighbours,
        key=lambda neighbour: abs(
            int(_strip_separators(neighbour.partition("\t")[0])) - int(digits)
        ),
    )
    nearest = row.partition("\t")[0]
    note = _(
        "Postcode {code} was not found. The closest match is {nearest}.",
        code=digits,
        nearest=nearest,
    )
    return _postcode_place(row, text, country, note)


def _strip_separators(code: str) -> str:
    return code.replace(" ", "").replace("-", "")


def _bisect_code(rows: list[str], code: str) -> int:
    return bisect_left(rows, code, key=lambda row: _strip_separators(row.partition("\t")[0]))


def _postcode_place(row: str, text: str, country: str, note: str = "") -> Place:
    _, latitude, longitude = row.split("\t")
    point = float(latitude), float(longitude)
    town, code = nearest_place(point), text.strip().upper()
    if town is None:
        return Place(code, *point, 0, country, note)
    regions = town.regions if town.country == country else ()
    name = place_containing(cell_at(*point)) or town.name
    return Place(f"{code}, {name}", *point, 0, country, note, regions)


LIKELIER: Final = 5
"""Factor by which a place must be likelier than its rivals to be chosen without asking the user."""
_FAR_LIKELIER: Final = 10
"""Factor by which a place's population must exceed that of a rival on another continent."""
_CONTINENT_KM: Final = 3_000
"""Distance beyond which two places count as being on different continents."""
_LOCAL_KM: Final = 100
"""Distance within which a place counts as near the user, or near the town after a comma."""
_REGIONAL_KM: Final = 300
"""Distance within which the user may mean a town even if a distant city has the same name."""
_CHOICES_MAX: Final = 6
"""Maximum number of places that the user is asked to choose from."""
_NAMESAKE_POPULATION_MIN: Final = 30_000
"""Population from which a town's own name rivals a distant city's alternative name."""
_WORLD_POPULATION_MIN: Final = 15_000
"""Population from which a place is in the `WORLD` table, as set in `scripts/make_places.py`."""
_REGIONS_NESTED_MAX: Final = 3
"""Maximum number of regions after a place name: a county, a state and a country."""
_SAME_PLACE_KM: Final = 4
"""Distance within which two results count as one place, such as a town and its centre."""
_DISTRICT_KM: Final = 15
"""Distance from a town's centre within which a smaller place may be one of its districts."""
_POPULATION_OFFSET: Final = 1_000
"""Population added to every place for ranking, because the smallest places have no figure."""
_DISTANCE_OFFSET_KM: Final = 5
"""Kilometres added to every distance for ranking, so that very short distances rank alike."""
_CONFIDENT_WEIGHT: Final = 1.0
"""Ranking weight above which a domestic place is accepted without searching other countries.

This is the weight of a town of 160,000 people at a distance of 400 km.
"""
_SHORT_LETTERS: Final = 3
_SHORT_WEIGHT: Final = 0.01
"""Ranking weight that a place must exceed to match a name of up to `_SHORT_LETTERS` letters.

Almost any short word, such as "car", names a distant town in some language. A capital exceeds this
weight.
"""
_REFERENCE_POPULATION_MIN: Final = 50_000
"""Minimum population of a reference town in a disambiguation such as "Neustadt near Kassel"."""
_ONE_TYPO_LENGTH_MIN: Final = 5
"""Minimum name length for typo correction. In shorter names, one letter makes a different name."""
_TWO_TYPOS_LENGTH_MIN: Final = 8
_FUZZY_CANDIDATES_MAX: Final = 64
"""Maximum number of fuzzy search candidates that are compared by edit distance."""
_QUALIFIER_SEPARATOR: Final = re.compile(
    r"\s+(?:near|by|bei|nahe|bij|près de|cerca de|vicino a|in)\s+|\s*,\s*", re.IGNORECASE
)
_REGION_SEPARATOR: Final = re.compile(r"\s+in\s+|\s*[,(/]\s*|\s+")
_UNSPACED_ADDRESS: Final = re.compile(r"(?P<region>\w{2,3}?[都道府県省市]) ?(?P<town>\w{2,})")
"""Matches a Japanese or Chinese address such as 東京都渋谷区, which starts with the region."""
_DIRECTION: Final = re.compile(
    r"(?:north|south|east|west|nord|sud|ost|est|ouest|oost|noord|zuid|norte|sur|este|oeste| )+"
    r"|cent(?:ral|re|er|ro)"
)
"""Matches a word that names a region in some country, but a district in "Hamburg, Nord"."""
_NAME_SUFFIX: Final = re.compile(
    r"(?:a|am|an|aan|auf|bei|b|by|bij|d|de|del|della|den|der|di|do|en|i|im|in|la|le|les|lez|near|"
    r"nad|o|ob|on|op|sous|sul|sur|the|under|upon|v d|vor) .+"
)
"""Matches a suffix that distinguishes places of the same name, as in "Neustadt an der Donau"."""
_SAINTS: Final = ("sankt ", "saint ", "sint ")
_CODE_NEAR_KM: Final = 60
"""Maximum distance between a postcode and the town typed with it. Beyond it, one of them is wrong.
"""
_TOWN_POPULATION_MIN: Final = 5_000
"""Minimum population of a place that is matched despite two typos or unrecognised extra words."""
_WORDS_MAX: Final = 8
"""Maximum number of words of an address to consider, because every run of them is looked up."""


class NoSuchPlaceError(UsageError):
    """Raised when the text matches no known place."""


class PlaceChoice(NamedTuple):
    """One of the places that an ambiguous text may mean.

    Attributes:
        text: a search text that finds this place.
        label: the name to display, with the state and the country.
    """

    place: Place
    text: str
    label: str


class AmbiguousPlaceError(UsageError):
    """Raised when the user has to choose between places. The hint lists their search texts."""

    def __init__(self, message: str, choices: Sequence[PlaceChoice], hint: str = "") -> None:
        *others, last = (f'"{choice.text}"' for choice in choices)
        if others and not hint:
            hint = _("Use {others} or {last}.", others=", ".join(others), last=last)
        super().__init__(message, hint or _("Use a town, such as {town}.", town=last))
        self.choices = choices


class _Origin(NamedTuple):
    """The reference point from which place names are ranked, and the regions to search.

    Attributes:
        at: the location, or None to rank by population alone.
        pull: the exponent of the distance. Higher values favour near places over large ones.
        within: for each region name that the user typed, the regions that it may mean. A result
            must lie in one region of each group.
    """

    at: Point | None
    pull: int = 2
    within: tuple[tuple[Region, ...], ...] = ()

    def weight(self, place: Place) -> float:
        """Return a place's ranking weight by a gravity model: population over distance**pull."""
        people = place.people + _POPULATION_OFFSET
        if self.at is None:
            return people
        return people / (apart_km(place.at, self.at) + _DISTANCE_OFFSET_KM) ** self.pull

    def likeliest(self, places: Iterable[Place]) -> list[Place]:
        """Return those of `places` that are in the searched regions, most likely first."""
        inside = (
            place
            for place in dict.fromkeys(places)
            if all(is_within(place, regions) for regions in self.within)
        )
        return sorted(inside, key=lambda place: -self.weight(place))

    def countries(self) -> list[str]:
        """Return the countries of the searched regions, or else those around the location."""
        if not self.within:
            return [] if self.at is None else home_countries(self.at)
        groups = [{region.country for region in regions} for regions in self.within]
        return sorted(set.intersection(*groups))

    def tables(self) -> list[PlaceTable]:
        return [table(country) for country in self.countries()]

    def is_closer_than(self, place: Place, distance_km: float) -> bool:
        return self.at is not None and apart_km(place.at, self.at) <= distance_km

    def is_near(self, place: Place) -> bool:
        """Return whether `place` is close or large enough for people here to have it in mind."""
        return self.is_closer_than(place, _LOCAL_KM) or (
            self.is_closer_than(place, _CONTINENT_KM) and self.weight(place) > _CONFIDENT_WEIGHT
        )

    def rules_out(self, place: Place, rival: Place) -> bool:
        """Return whether `place` is so much likelier than `rival` that no question is needed."""
        distance_km = apart_km(place.at, rival.at)
        if distance_km <= _SAME_PLACE_KM:
            return True
        is_notable = rival.people >= _NAMESAKE_POPULATION_MIN and not self.is_near(place)
        if is_notable and _is_alternative_name(place) and not _is_alternative_name(rival):
            return False  # Munich is "Monaco" in Italian
        if distance_km < _CONTINENT_KM or self.is_near(place) or self.is_near(rival):
            return self.weight(place) >= LIKELIER * self.weight(rival)
        # Being on the user's continent says little if neither place is near.
        if rival.people >= _TOWN_POPULATION_MIN and self.is_closer_than(rival, _REGIONAL_KM):
            return False
        return place.people >= _FAR_LIKELIER * (rival.people + _POPULATION_OFFSET)

    def clear_choice(self, places: Sequence[Place]) -> Place | None:
        """Return the place that rules out all others, or None. `places` must not be empty."""
        favourites = places[0], max(places, key=lambda place: place.people)
        return next(
            (place for place in favourites if all(self.rules_out(place, p) for p in places)), None
        )


def find_place(text: str, home: Point | None) -> Place:
    """Resolve `text` to the one place that a user near `home` most likely means.

    Args:
        text: a town, district or postcode. It may be followed by a county, state or country, or by
            another place after "near", "in" or a comma.
        home: the user's latitude and longitude in degrees, or None if unknown.

    Raises:
        NoSuchPlaceError: no place matches.
        AmbiguousPlaceError: no place is clearly the likeliest, `text` names a whole region, or the
            postcode exists in several countries.
    """
    text = " ".join(text.split())[:PLACE_NAME_MAX]
    places, around = _search(text, _Origin(home))
    if not places and is_postcode(text):
        places = _find_postcode_anywhere(text)
        if len(places) > 1:
            raise AmbiguousPlaceError(
                _("Which country is postcode {code} in?", code=text),
                [
                    PlaceChoice(place, f"{text} {country_name(place.country)}", full_name(place))
                    for place in around.likeliest(places)[:PLACES_FOUND_MAX]
                ],
                _("Add the country or town, as in 10999 Berlin."),
            )
    if towns := _towns_of_region(text, places, around):
        raise AmbiguousPlaceError(
            _("{name} is a region or a country. Which town do you mean?", name=text),
            [
                PlaceChoice(town, full_name(town), full_name(town))
                for town in [*dict.fromkeys((*towns, *places))][:_CHOICES_MAX]
            ],
        )
    if not places:
        raise NoSuchPlaceError(
            _("Could not find a place called {name}.", name=repr(text)),
            _("Try a larger town nearby, a postcode, or coordinates such as 52.375,4.884."),
        )
    if (place := around.clear_choice(places)) is not None:
        return place
    if places[0].note and (error := _unknown_district_error(text, _choices(places, around))):
        raise error
    raise AmbiguousPlaceError(_("Which {name} do you mean?", name=text), _choices(places, around))


def refuse_unknown_district(text: str, home: Point | None) -> None:
    """Raise `AmbiguousPlaceError` if `find_place` finds the town in `text`, but not the district.

    Use this for a home location, because the town's centre may be miles from it.
    """
    town = find_place(text, home)
    choice = PlaceChoice(town, town.name, full_name(town))
    if town.note and (error := _unknown_district_error(text, [choice])):
        raise error


def _unknown_district_error(text: str, towns: Sequence[PlaceChoice]) -> AmbiguousPlaceError | None:
    """Return the error for a `text` of which only the town was found, offering `towns` instead.

    Returns None if `text` has a postcode, which is more precise than a district.
    """
    if is_postcode(text) or code_and_rest(text):
        return None
    message = _(
        "Couldn't find the district in “{name}”. Enter your postcode, or choose a town centre.",
        name=text,
    )
    return AmbiguousPlaceError(message, towns)


def search_places(text: str, home: Point | None, most: int = PLACES_FOUND_MAX) -> list[Place]:
    """Return the places that `text` may refer to, most likely first.

    Args:
        text: a town, district or postcode, as for `find_place`.
        home: the user's latitude and longitude in degrees, or None if unknown.
        most: the maximum number of results.
    """
    places, around = _search(" ".join(text.split())[:PLACE_NAME_MAX], _Origin(home))
    if not places and is_postcode(text):
        return _find_postcode_anywhere(text)[:most]
    if places and (place := around.clear_choice(places)) is not None:
        places = [*dict.fromkeys((place, *places))]
    return places[:most]


def _search(text: str, around: _Origin) -> tuple[list[Place], _Origin]:
    """Return the candidates for `text`, most likely first, and the origin that ranked them."""
    if len(fold(text)) < 2:
        return [], around
    if parts := code_and_rest(text):
        if candidates := _find_qualified_postcode(*parts, around):
            return candidates, around
    elif is_postcode(text):
        places = (place_of_code(text, country) for country in countries_of(text, around.at))
        return around.likeliest(place for place in places if place), around
    if candidates := _find_by_name(text, around):
        return candidates, around
    return _search_qualified(text, around)


def _search_qualified(text: str, around: _Origin) -> tuple[list[Place], _Origin]:
    """Search for a text that is not just a place name, trying the most exact readings first."""
    if address := _UNSPACED_ADDRESS.fullmatch(text):
        text = f"{address['town']}, {address['region']}"
    readings = [*_region_readings(text, around, regions_called)]
    for name, origin in readings:
        if candidates := _find_by_name(name, origin):
            return candidates, origin
    for name, origin in (*readings, (text, around)):
        if result := _find_district(name, origin) or _find_near_town(name, origin):
            return result
    for name, origin in _region_readings(text, around, regions_resembling, only_last=True):
        if candidates := _find_by_name(name, origin):
            return candidates, origin
    # A state or country after a comma is binding: "Paris, Japan" must not fall back to France.
    binding = [(name, origin) for name, origin in readings if "," in text[len(name) :]]
    if _DIRECTION.fullmatch(fold(text.rpartition(",")[2])):
        binding = []
    for name, origin in (*reversed(readings), *(() if binding else [(text, around)])):
        if candidates := _find_loosely(name, origin):
            return candidates, origin
    # An unknown district of a city that is also a state, as in "Plagwitz, Berlin".
    for _name, origin in reversed(binding):
        towns = _find_by_some_words(text, origin)
        if towns := [town for town in towns if town.people >= _REFERENCE_POPULATION_MIN]:
            return towns, origin
    return [], around


def _region_readings(
    text: str, around: _Origin, lookup: Callable[[str], list[Region]], *, only_last: bool = False
) -> Iterator[tuple[str, _Origin]]:
    """Yield each way to read `text` as a name followed by regions, the longest region name first.

    Each result is the name, and `around` restricted to the regions. With `only_last`, just the last
    comma-separated part or the last word is read as a region.
    """
    if len(around.within) >= _REGIONS_NESTED_MAX:
        return
    splits = [*_REGION_SEPARATOR.finditer(text, max(0, text.rfind(",")))][-_WORDS_MAX:]
    if only_last:
        splits = splits[:1] if "," in text else splits[-1:]
    for split in splits:
        name, qualifier = text[: split.start()].strip(), text[split.end() :]
        if fold(name) and fold(qualifier) and (regions := lookup(qualifier)):
            origin = around._replace(within=(*around.within, tuple(regions)))
            if origin.countries():
                yield name, origin
                yield from _region_readings(name, origin, regions_called)


def _find_district(text: str, around: _Origin) -> tuple[list[Place], _Origin] | None:
    """Resolve a town and its district in either order, such as "Manchester, Chorlton", or None."""
    for split in islice(re.finditer(r"\s*,\s*" if "," in text else r"[ -]+", text), _WORDS_MAX):
        first, second = text[: split.start()], text[split.end() :]
        if min(len(fold(first)), len(fold(second))) <= _SHORT_LETTERS:
            continue
        for town_name, district in ((first, second), (second, first)):
            if _DIRECTION.fullmatch(fold(district)):
                continue
            towns = _find_in_tables(town_name, around.tables() if around.within else [table(WORLD)])
            for town in around.likeliest(towns)[:_CHOICES_MAX]:
                near = _Origin(town.at, 5, around.within)
                if places := near.likeliest(_districts_called(district, town)):
                    return places, near
    return None


def _districts_called(text: str, town: Place) -> list[Place]:
    """Return the districts of `town` named `text`, or else those whose name starts with it."""
    if town.people < _REFERENCE_POPULATION_MIN:
        return []
    tables, prefix = [table(town.country)], f"{fold(text)} "
    partial = _find_in_tables(text, tables, within=True)
    longer = [place for place in partial if fold(place.name).startswith(prefix)]
    for places in (_find_in_tables(text, tables), longer):
        if districts := [
            place
            for place in places
            if place.people < town.people and apart_km(place.at, town.at) <= _DISTRICT_KM
        ]:
            return districts
    return []


def _find_near_town(text: str, around: _Origin) -> tuple[list[Place], _Origin] | None:
    """Resolve text such as "Neustadt near Kassel" or "Richmond, London", or return None."""
    for split in reversed([*_QUALIFIER_SEPARATOR.finditer(text)][-_REGIONS_NESTED_MAX:]):
        name, qualifier = text[: split.start()], text[split.end() :]
        if not fold(name) or len(fold(qualifier)) < 2:
            continue
        reach_km = _LOCAL_KM if "," in split[0] else _REGIONAL_KM
        # After a comma, a loose match would turn the name of a state into some similar town.
        is_exact = "," in split[0] and not is_postcode(qualifier)
        is_exact |= len(_QUALIFIER_SEPARATOR.findall(qualifier)) > 1  # limits the recursion
        centres = _find_by_name(qualifier, around) if is_exact else _search(qualifier, around)[0]
        for centre in centres[:_CHOICES_MAX]:
            near = _Origin(centre.at, 5, around.within)
            places = near.likeliest(_find_in_tables(name, near.tables())) or _find_by_name(
                name, near
            )
            if nearby := [place for place in places if near.is_closer_than(place, reach_km)]:
                # Nobody locates a city by a village: this is an unknown district with a namesake.
                is_village = centre.people < _TOWN_POPULATION_MIN and not is_postcode(qualifier)
                if "," in split[0] and is_village and nearby[0].people >= _REFERENCE_POPULATION_MIN:
                    nearby = [nearby[0]._replace(note=_ignored_words_note(name, qualifier))]
                return nearby, near
    return None


def _find_loosely(text: str, around: _Origin) -> list[Place]:
    """Return the places that match `text` with typos, in a foreign village, or only in part."""
    # If the user's location is known, a typo is more likely than a village abroad.
    fallbacks = [_find_misspelt]
    if not around.within:
        fallbacks.insert(around.at is not None, _find_in_all_countries)
    fallbacks.append(_find_by_some_words)
    return next((places for fallback in fallbacks if (places := fallback(text, around))), [])


def _towns_of_region(text: str, places: Sequence[Place], around: _Origin) -> list[Place]:
    """Return the largest towns of the region `text`, unless it may mean one of `places`.

    Without this check, "Virginia" would silently resolve to a town in South Africa.
    """
    if len(fold(text)) <= _SHORT_LETTERS and places:
        return []
    regions = regions_called(text) if len(fold(text)) > 2 and "," not in text else []
    if not regions or (places and around.is_near(places[0]) and _is_exact(places[0], text)):
        return []
    largest = max(regions, key=lambda region: region.people)
    for place in places:
        is_rival = _FAR_LIKELIER * place.people > largest.people
        # Two signs are enough: "New York" is not the city's exact name, but the other two hold.
        if sum((_is_exact(place, text), is_rival, is_within(place, [largest]))) >= 2:
            return []
    towns = (town for town in table(largest.country) if is_within(town, [largest]))
    return [*islice(towns, _CHOICES_MAX // 2)]


def _is_alternative_name(place: Place) -> bool:
    listed = nearest_place(place.at)
    return listed is not None and listed.name != place.name


def _is_exact(place: Place, text: str) -> bool:
    return not place.note and _name_matches(place.name, fold(text))


def _find_postcode_anywhere(code: str) -> list[Place]:
    """Return the places with exactly this postcode in any country."""
    places = (place_of_code(code, country) for country in countries_with(code))
    return [place for place in places if place]


def _find_qualified_postcode(code: str, beside: str, origin: _Origin) -> list[Place]:
    """Resolve a postcode that is qualified by the town or country `beside`.

    Falls back to the matching towns if the postcode is not near any of them.
    """
    if country := country_called(beside):
        place = place_of_code(code, country)
        return [place] if place else []
    for region in regions_called(beside):
        place = place_of_code(code, region.country)
        if place and not place.note and is_within(place, [region]):
            return [place]
    towns = _search(beside, origin)[0][:PLACES_FOUND_MAX]
    for town in towns:
        place = place_of_code(code, town.country)
        if place and apart_km(place.at, town.at) < _CODE_NEAR_KM:
            return [place]
    return towns


def _find_by_some_words(text: str, around: _Origin) -> list[Place]:
    """Find a town in partly unknown text such as "Leipzig Plagwitz", noting the ignored words."""
    words = re.split(r"[\s,/-]+", text)[:_WORDS_MAX]
    for size in range(len(words) - 1, 0, -1):
        places = []
        for start in range(len(words) - size + 1):
            name = " ".join(words[start : start + size])
            if len(fold(name)) <= _SHORT_LETTERS or not name[0].isupper():
                continue
            rest = " ".join((*words[:start], *words[start + size :]))
            if country := country_called(rest):
                return around.likeliest(_find_in_tables(name, [table(country)]))
            note = _ignored_words_note(name, rest)
            towns = (
                town for town in _find_by_name(name, around) if town.people >= _TOWN_POPULATION_MIN
            )
            places += [town._replace(note=note) for town in towns]
        if places:
            return around.likeliest(places)
    return []


def _ignored_words_note(name: str, rest: str) -> str:
    return _("Using {place}. Could not understand “{rest}”.", place=name, rest=rest)


# --- Lookup by name ----------------------------------------------------------------------


def _find_by_name(text: str, around: _Origin) -> list[Place]:
    """Return the places named `text`, searching abroad only if no domestic match is strong."""
    home_tables = around.tables()
    places = _find_in_tables(text, home_tables)
    if around.within:
        return around.likeliest(places)
    if not any(around.weight(place) > _CONFIDENT_WEIGHT for place in places):
        places += _find_in_tables(text, [table(WORLD)])
        if len(fold(text)) <= _SHORT_LETTERS and fold(text).isascii():
            places = [place for place in places if around.weight(place) > _SHORT_WEIGHT]
        elif places and not any(
            around.is_closer_than(place, _REGIONAL_KM)
            or place.people >= LIKELIER * _WORLD_POPULATION_MIN
            for place in places
        ):
            # A distant small town may have namesakes that are just too small for the world table.
            places += _find_in_all_countries(text, around)
    if not places:
        # "Zuidoost" for Amsterdam-Zuidoost: only people nearby use such a partial name.
        partial_matches = _find_in_tables(text, home_tables, within=True)
        places = [place for place in partial_matches if around.weight(place) > _CONFIDENT_WEIGHT]
    return around.likeliest(places)


def _find_in_all_countries(text: str, around: _Origin) -> list[Place]:
    """Return the places of any size named `text`, searching the tables of all countries."""
    spellings = _spellings(text)
    tables = (
        country_table
        for country_table in map(PlaceTable, all_countries())
        if any(map(country_table.lines_with, spellings))
    )
    return around.likeliest(_find_in_tables(text, list(tables)))


def _find_in_tables(
    text: str, tables: Sequence[PlaceTable], *, within: bool = False
) -> list[Place]:
    """Return the places in `tables` that are named `text`.

    With `within`, only primary names are searched, and `text` may be just part of a name.
    """
    for words in _spellings(text):
        places, largest_namesake = [], Counter[str]()
        for place_table in tables:
            for number in place_table.lines_with(words):
                names = place_table.names(number)[: 1 if within else None]
                matched_name = next((name for name in names if _name_matches(name, words)), None)
                if matched_name is None and not (within and words in fold(names[0])):
                    continue
                place = place_table.place(number)
                if matched_name in (None, names[0]):
                    largest_namesake |= Counter({place.country: place.people})
                elif place.people < largest_namesake[place.country]:
                    continue  # a former name: Newton, Massachusetts was once called Cambridge
                elif matched_name and not fold(place.name).startswith(words):
                    # A user who types "München" should see that name, not "Munich".
                    place = place._replace(name=text if text[:1].isupper() else matched_name)
                places.append(place)
        if places:
            return places
    return []


def _name_matches(name: str, words: str) -> bool:
    """Return whether the place name `name` equals the normalised search text `words`.

    A geographic suffix of the name, such as "an der Donau" (on the Danube), is ignored.
    """
    folded = fold(name)
    if folded == words or fold(name.partition("(")[0]) == words:
        return True
    return folded.startswith(words + " ") and bool(_NAME_SUFFIX.fullmatch(folded[len(words) + 1 :]))


def _spellings(text: str) -> list[str]:
    """Return the normalised spellings to look up for a place name, the typed one first."""
    words = fold(text)
    if not words:
        return []
    spellings = [words]
    if words.startswith("st "):
        spellings += [saint + words[3:] for saint in _SAINTS]
    if (without_umlaut_e := re.sub("(?<=[aou])e", "", words)) != words:
        spellings.append(without_umlaut_e)
    return spellings


def _find_misspelt(text: str, around: _Origin) -> list[Place]:
    """Return the places whose name differs from `text` by one or two typos."""
    # Imported lazily, because NumPy is slow to import and most queries have no typos.
    from passby.geo.lexicon.stemming import NearNames, edit_distance

    key = fold(text).replace(" ", "")
    if not key.isascii() or len(key) < _ONE_TYPO_LENGTH_MIN:
        return []
    lines: dict[str, list[tuple[PlaceTable, int]]] = {}
    for place_table in around.tables() if around.within else (*around.tables(), table(WORLD)):
        for number, name in place_table.usual_names():
            lines.setdefault(name, []).append((place_table, number))
    candidates = [
        (edit_distance(key, name), name)
        for name in NearNames(list(lines)).search(key, _FUZZY_CANDIDATES_MAX)
    ]
    fewest_typos = min(candidates, default=(len(key), ""))[0]
    if fewest_typos > (1 if len(key) < _TWO_TYPOS_LENGTH_MIN else 2):
        return []
    closest = (lines[name] for typos, name in candidates if typos == fewest_typos)
    places = (place_table.place(number) for entries in closest for place_table, number in entries)
    # With two typos allowed, an unknown district would match some hamlet (Plagwitz would become
    # Lawitz), so require a town.
    min_population = _TOWN_POPULATION_MIN if fewest_typos > 1 else 0
    return around.likeliest(place for place in places if place.people >= min_population)


# --- Disambiguation ----------------------------------------------------------------------


def _choices(places: Sequence[Place], around: _Origin) -> list[PlaceChoice]:
    """Return the places to offer: the likeliest, always including the largest, without twins."""
    largest = sorted(places, key=lambda place: -place.people)[: _CHOICES_MAX // 2]
    others = [place for place in places if place not in largest][: _CHOICES_MAX - len(largest)]
    distinct: list[Place] = []
    for place in around.likeliest((*largest, *others)):
        if all(apart_km(place.at, other.at) > _SAME_PLACE_KM for other in distinct):
            distinct.append(place)
    texts = (_disambiguate(place, places) for place in distinct)
    return [
        PlaceChoice(place, text, text if "," in text else full_name(place, text))
        for place, text in zip(distinct, texts, strict=True)
    ]


def disambiguate(places: Sequence[Place]) -> list[str]:
    """Return a search text for each of `places` that distinguishes it from the others."""
    return [_disambiguate(place, places) for place in places]


def _disambiguate(place: Place, others: Sequence[Place]) -> str:
    """Return the name of `place`, with a state, country or nearby town if `others` share it."""
    namesakes = [
        other
        for other in others
        if _name_matches(other.name, fold(place.name))
        and apart_km(other.at, place.at) > _SAME_PLACE_KM
    ]
    if not namesakes:
        return place.name
    state = state_name(place)
    if not any(other.country == place.country for other in namesakes):
        return full_name(place)
    if state and not any(state_name(other) == state for other in namesakes):
        return f"{place.name}, {state}, {country_name(place.country)}"
    towns = (town for town in table(place.country) if town.people >= _REFERENCE_POPULATION_MIN)
    reference_towns = [town for town in towns if fold(place.name) not in fold(town.name)]
    if not reference_towns:
        return full_name(place)
    reference_town = _Origin(place.at).likeliest(reference_towns)[0]
    return _("{place} near {town}", place=place.name, town=reference_town.name)
