"""Offline geocoding of text such as "Haarlem", "Neustadt near Kassel" or "1012 AB".

Candidates are ranked by their closeness to the user's location and by their population. If two
places are about equally likely, `find_place` does not guess, but raises an error that names both.
The search accepts names in other languages and tolerates differences in accents and case, as well
as small typos.
"""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Iterable, Sequence
from functools import lru_cache
from importlib.resources import files
from typing import Final, NamedTuple

from passby.geo.limits import PLACES_FOUND_MAX
from passby.geo.places.reverse_geocode import (
    WORLD,
    Place,
    PlaceTable,
    Point,
    all_countries,
    apart_km,
    fold,
    home_countries,
    nearest_place,
    table,
    text_of,
)
from passby.protocol.errors import UsageError
from passby.protocol.i18n import current_language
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
    note = _("{code} is not in the list; {nearest} is the nearest.", code=digits, nearest=nearest)
    return _postcode_place(row, text, country, note)


def _strip_separators(code: str) -> str:
    return code.replace(" ", "").replace("-", "")


def _bisect_code(rows: list[str], code: str) -> int:
    return bisect_left(rows, code, key=lambda row: _strip_separators(row.partition("\t")[0]))


def _postcode_place(row: str, text: str, country: str, note: str = "") -> Place:
    _, latitude, longitude = row.split("\t")
    point = float(latitude), float(longitude)
    town, code = nearest_place(point), text.strip().upper()
    return Place(f"{code}, {town.name}" if town else code, *point, 0, country, note)


# Country names, for parsing and display. A line of `countries.txt` has a country code, the English
# name, the German name and then any other names (Dutch, French, Spanish or colloquial). A country
# may have several lines.


@lru_cache(maxsize=1)
def _country_names() -> dict[str, list[str]]:
    names: dict[str, list[str]] = {}
    text = files("passby.geo.places").joinpath("countries.txt").read_text("utf-8")
    for line in text.splitlines():
        names.setdefault(line[:2], []).extend(line[3:].split(";"))
    return names


@lru_cache(maxsize=1)
def _country_codes() -> dict[str, str]:
    return {fold(name): code for code, names in _country_names().items() for name in names}


def country_called(text: str) -> str:
    """Return the two-letter code of the country named `text`, or "" if there is none."""
    return _country_codes().get(fold(text), "")


def country_name(code: str) -> str:
    """Return a country's name in German if that is the current language, or else in English.

    An unknown country code is returned unchanged.
    """
    names = _country_names().get(code, [code])
    return names[min(len(names) - 1, current_language().startswith("de"))]


LIKELIER: Final = 5
"""Factor by which a place must be likelier than its rivals to be chosen without asking the user."""
_SAME_PLACE_KM: Final = 4
"""Distance within which two results count as one place, such as a town and its centre."""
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


class _Origin(NamedTuple):
    """The reference point from which place names are ranked.

    Attributes:
        at: the location, or None to rank by population alone.
        pull: the exponent of the distance. Higher values favour near places over large ones.
    """

    at: Point | None
    pull: int = 2

    def weight(self, place: Place) -> float:
        """Return a place's ranking weight by a gravity model: population over distance**pull."""
        people = place.people + _POPULATION_OFFSET
        if self.at is None:
            return people
        return people / (apart_km(place.at, self.at) + _DISTANCE_OFFSET_KM) ** self.pull

    def likeliest(self, places: Iterable[Place]) -> list[Place]:
        """Return `places` without duplicates, most likely first."""
        return sorted(dict.fromkeys(places), key=lambda place: -self.weight(place))

    def tables(self) -> list[PlaceTable]:
        return [] if self.at is None else [table(country) for country in home_countries(self.at)]


def find_place(text: str, home: Point | None) -> Place:
    """Resolve `text` to the one place that a user near `home` most likely means.

    Args:
        text: a town, district or postcode. It may be qualified with another place after "near",
            "in" or a comma.
        home: the user's latitude and longitude in degrees, or None if unknown.

    Raises:
        NoSuchPlaceError: no place matches.
        UsageError: several places are about equally likely (the hint names two), or the postcode
            exists in several countries.
    """
    places, around = _search(text, home)
    if not places and is_postcode(text):
        places = _find_postcode_anywhere(text)
        if len(places) > 1:
            raise UsageError(
                _("In which country is {code}?", code=text.strip()),
                _("Write the country or the town beside it, as in 10999 Berlin."),
            )
    if not places:
        raise NoSuchPlaceError(
            _("{name} is no place that passby knows.", name=repr(text.strip())),
            _("Write a larger town near it, a postcode, or degrees, as in 52.375,4.884."),
        )
    first = places[0]
    for other in places[1:]:
        if around.weight(other) * LIKELIER <= around.weight(first):
            break
        if apart_km(first.at, other.at) > _SAME_PLACE_KM:
            first_label, other_label = (_disambiguate(place, places) for place in (first, other))
            raise UsageError(
                _("Which {name}?", name=text.strip()),
                _('Write "{one}" or "{other}".', one=first_label, other=other_label),
            )
    return first


def search_places(text: str, home: Point | None, most: int = PLACES_FOUND_MAX) -> list[Place]:
    """Return the places that `text` may refer to, most likely first.

    Args:
        text: a town, district or postcode, as for `find_place`.
        home: the user's latitude and longitude in degrees, or None if unknown.
        most: the maximum number of results.
    """
    places = _search(text, home)[0]
    if not places and is_postcode(text):
        places = _find_postcode_anywhere(text)
    return places[:most]


def _search(text: str, home: Point | None) -> tuple[list[Place], _Origin]:
    text, around = " ".join(text.split())[:PLACE_NAME_MAX], _Origin(home)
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
    for split in reversed(list(_QUALIFIER_SEPARATOR.finditer(text))):
        name, qualifier = text[: split.start()], text[split.end() :]
        if country := _country(qualifier):
            if candidates := around.likeliest(_find_in_tables(name, [table(country)])):
                return candidates, around
        elif fold(name) and (centres := _search(qualifier, home)[0]):
            near = _Origin(centres[0].at, pull=5)
            if candidates := _find_by_name(name, near):
                return candidates, near
    # If the user's location is known, a typo is more likely than a village abroad.
    fallbacks = (
        [_find_misspelt, _find_in_all_countries]
        if home
        else [_find_in_all_countries, _find_misspelt]
    )
    fallbacks.append(_find_by_some_words)
    return next(
        (candidates for fallback in fallbacks if (candidates := fallback(text, around))), []
    ), around


def _country(text: str) -> str:
    """Return the country code for `text`, which is a code or a country name, or "" if neither."""
    return text if re.fullmatch("[A-Z]{2}", text) else country_called(text)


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
    towns = _find_by_name(beside, origin)[:PLACES_FOUND_MAX]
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
            if country := _country(rest):
                return around.likeliest(_find_in_tables(name, [table(country)]))
            note = _("{place} is taken; {rest} is not known.", place=name, rest=rest)
            towns = (
                town for town in _find_by_name(name, around) if town.people >= _TOWN_POPULATION_MIN
            )
            places += [town._replace(note=note) for town in towns]
        if places:
            return around.likeliest(places)
    return []


# --- Lookup by name ----------------------------------------------------------------------


def _find_by_name(text: str, around: _Origin) -> list[Place]:
    """Return the places named `text`, searching abroad only if no domestic match is strong."""
    home_tables = around.tables()
    places = _find_in_tables(text, home_tables)
    if not any(around.weight(place) > _CONFIDENT_WEIGHT for place in places):
        places += _find_in_tables(text, [table(WORLD)])
        if len(fold(text)) <= _SHORT_LETTERS:
            places = [place for place in places if around.weight(place) > _SHORT_WEIGHT]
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
        places = []
        for place_table in tables:
            for number in place_table.lines_with(words):
                names = place_table.names(number)[: 1 if within else None]
                matched_name = next((name for name in names if _name_matches(name, words)), None)
                if matched_name is None and not (within and words in fold(names[0])):
                    continue
                place = place_table.place(number)
                if matched_name is not None and not fold(place.name).startswith(words):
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
    for place_table in (*around.tables(), table(WORLD)):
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


def disambiguate(places: Sequence[Place]) -> list[str]:
    """Return a search text for each of `places` that distinguishes it from the others."""
    return [_disambiguate(place, places) for place in places]


def _disambiguate(place: Place, others: Sequence[Place]) -> str:
    """Return the name of `place`, qualified by country or nearby town if `others` share it."""
    namesakes = [other for other in others if _name_matches(other.name, fold(place.name))]
    if len(namesakes) == 1:
        return place.name
    if sum(other.country == place.country for other in namesakes) == 1:
        return f"{place.name}, {country_name(place.country)}"
    towns = (town for town in table(place.country) if town.people >= _REFERENCE_POPULATION_MIN)
    reference_towns = [town for town in towns if fold(place.name) not in fold(town.name)]
    if not reference_towns:
        return f"{place.name}, {country_name(place.country)}"
    reference_town = _Origin(place.at).likeliest(reference_towns)[0]
    return _("{place} near {town}", place=place.name, town=reference_town.name)
