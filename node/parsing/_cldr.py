"""The few facts from CLDR that passby needs about a language in a country.

Babel takes 35 ms to load and then holds 4 MiB. Its results for passby's own languages are therefore
stored in `_cldr.txt`, which `scripts/make_cldr_table.py` writes. Other languages still load Babel.
"""

from __future__ import annotations

import json
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from babel import Locale

TABLE: Final = Path(__file__).with_suffix(".txt")
"""Each line has the `key` of several locales, a tab, and their `LocaleData` as JSON."""
LOCALES_CACHED: Final = 64
"""Maximum number of cached pairs of language and country. A request header can name any country."""


class Formats(NamedTuple):
    """A locale's number symbols and CLDR patterns."""

    decimal: str
    group: str
    last_group_size: int
    other_group_size: int
    money: str
    date: str
    time: str


class LocaleData(NamedTuple):
    formats: Formats | None
    """None if CLDR does not know the language."""
    currency_signs: dict[str, str]
    """The signs that differ from the currency's code."""


def key(language: str, country: str | None) -> str:
    return f"{language}_{country}" if country else language


@lru_cache(maxsize=LOCALES_CACHED)
def locale_data(language: str, country: str | None) -> LocaleData:
    """Return the data of the closest CLDR locale."""
    wanted = key(language, country)
    for line in TABLE.read_text("utf-8").splitlines():
        keys, _, data = line.partition("\t")
        if wanted in keys.split():
            formats, signs = json.loads(data)
            return LocaleData(Formats(*formats), signs)
    return from_babel(language, country)


def from_babel(language: str, country: str | None) -> LocaleData:
    """Like `locale_data`, without the table."""
    locale = _exact_locale(language, country) or _exact_locale(language) or _exact_locale("en")
    assert locale is not None
    signs = {code: sign for code, sign in sorted(locale.currency_symbols.items()) if sign != code}
    closest = _closest_locale(language, country)
    return LocaleData(_formats(closest) if closest else None, signs)


def _formats(locale: Locale) -> Formats:
    symbols = locale.number_symbols["latn"]
    last_group_size, other_group_size = locale.decimal_formats[None].grouping
    return Formats(
        decimal=symbols["decimal"],
        group=symbols["group"],
        last_group_size=last_group_size,
        other_group_size=other_group_size,
        money=locale.currency_formats["standard"].pattern.partition(";")[0],
        date=str(locale.datetime_skeletons["yMd"]),
        time=str(locale.time_formats["short"]),
    )


def _closest_locale(language: str, country: str | None) -> Locale | None:
    """Return the closest CLDR locale. For English, that may be the country's own language."""
    locale = _exact_locale(language, country)
    if locale is None and country and language == "en":
        from babel.core import get_global

        local_language = get_global("likely_subtags").get(f"und_{country}", "en").split("_")[0]
        locale = _exact_locale(local_language, country) or _exact_locale(local_language)
    return locale or _exact_locale(language)


def _exact_locale(language: str, country: str | None = None) -> Locale | None:
    from babel import Locale, UnknownLocaleError

    try:
        return Locale(language, country)
    except (UnknownLocaleError, ValueError):
        return None
