"""Names of countries, states and counties: looking them up, and displaying them with a place."""

from __future__ import annotations

import re
from collections.abc import Iterable
from difflib import get_close_matches
from functools import lru_cache
from importlib.resources import files
from typing import Final

from passby.geo.places.reverse_geocode import Place, Region, all_regions, fold
from passby.protocol.i18n import current_language

_GERMAN_SPEAKING: Final = frozenset({"AT", "DE", "LI"})
"""Countries whose states' native names are also their German names."""
_TITLE: Final = re.compile(
    r"^(?:the |county |co |state of |province of |canton of |kanton )"
    r"|(?: county| state| province| prefecture| region| oblast|(?<=..)[都府県省市])$"
)
"""Matches the part of a folded name that people often add or omit, as in "County Cork"."""
_PREFIX_LENGTH_MIN: Final = 3
_TYPO_SIMILARITY_MIN: Final = 0.85
"""Minimum `difflib` similarity of a misspelt region name, which allows one typo in 7 letters."""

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


def regions_called(text: str) -> list[Region]:
    """Return the countries and subdivisions that have the name or code `text`, such as "WA"."""
    key = _key(text)
    regions = [*_regions_by_name().get(key, ()), *_regions_by_code().get(key, ())]
    if any(region.country == "GB" and region.level == 1 for region in regions):
        # `countries.txt` accepts "Wales" for the whole country, but it must not find English towns.
        return [region for region in regions if (region.country, region.level) != ("GB", 0)]
    return regions


def regions_resembling(text: str) -> list[Region]:
    """Return the regions for which `text` is an informal abbreviation or a misspelling.

    Examples are "Calif.", "NRW" and "Virgina".
    """
    key, by_name = _key(text), _regions_by_name()
    names = get_close_matches(key, by_name, cutoff=_TYPO_SIMILARITY_MIN)
    if text.isupper():
        names += (name for name in by_name if "".join(word[0] for word in name.split()) == key)
    if len(key) >= _PREFIX_LENGTH_MIN:
        names += (name for name in by_name if name.startswith(key) and " " not in name)
    return [region for name in names for region in by_name[name]]


def is_within(place: Place, regions: Iterable[Region]) -> bool:
    """Return whether `place` lies in at least one of `regions`."""
    return any(
        region in place.regions if region.level else region.country == place.country
        for region in regions
    )


def state_name(place: Place) -> str:
    """Return the name of the state or province of `place`, or "" if it is unknown."""
    names = next((region.names for region in place.regions if region.level == 1), ("",))
    is_native = current_language().startswith("de") and place.country in _GERMAN_SPEAKING
    return names[min(len(names) - 1, is_native)]


def full_name(place: Place, name: str = "") -> str:
    """Return a name such as "Richmond, Virginia, United States", without repeating a part.

    If given, `name` replaces the name of `place`.
    """
    state, country = state_name(place), country_name(place.country)
    has_exonym = any(region.level == 1 and len(region.names) > 1 for region in place.regions)
    if has_exonym and current_language().startswith("de") and place.country not in _GERMAN_SPEAKING:
        state = ""  # English names such as "North Holland" have no translation in the data
    parts = [
        *(name or place.name).split(", "),
        "" if _key(state) == _key(country) else state,
        country,
    ]
    by_key: dict[str, str] = {}
    for part in filter(None, parts):
        by_key.setdefault(_key(part), part)
    return ", ".join(by_key.values())


def _key(name: str) -> str:
    return _TITLE.sub("", fold(name))


@lru_cache(maxsize=1)
def _regions_by_name() -> dict[str, list[Region]]:
    by_name: dict[str, list[Region]] = {}
    for region in all_regions():
        translations = () if region.level else _country_names().get(region.country, ())
        for key in dict.fromkeys(map(_key, (*region.names, *translations))):
            by_name.setdefault(key, []).append(region)
    return by_name


@lru_cache(maxsize=1)
def _regions_by_code() -> dict[str, list[Region]]:
    by_code: dict[str, list[Region]] = {}
    for region in all_regions():
        for code in (region.code, "" if region.level else region.country):
            if len(code) > 1:
                by_code.setdefault(code.lower(), []).append(region)
    return by_code
