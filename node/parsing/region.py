"""The user's region, and its conventions for numbers, dates and units according to CLDR.

A front end selects a `Region` with `use_formats`, as it selects a language with `use_catalogue`.
Without one, English text uses the neutral formats: 1234.50, 2026-12-24, 17:30 and metric units.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple

from passby.node.parsing import _cldr
from passby.protocol.i18n import current_formats, current_language

if TYPE_CHECKING:
    from pathlib import Path

HEADER: Final = "Passby-Region"
"""The request header in which the CLI sends its region, as in "country=US; measure=us"."""

_GROUPED_FROM: Final = 1000
M_PER_KM: Final = 1000
M_PER_MILE: Final = 1609.344
_M_PER_FOOT: Final = 0.3048
_M_PER_YARD: Final = 0.9144


class Region(NamedTuple):
    """The settings `country` and `measure`. Either is None if it is not set.

    With `is_neutral`, the neutral formats apply in every language, as exports and JSON need.
    The country then only decides how ambiguous input is read. With `uses_currency_codes`, every
    sum is written as the CLI writes it, "3.50 EUR", even where the web app would show "€3.50".
    """

    country: str | None = None
    measure: str | None = None
    is_neutral: bool = False
    uses_currency_codes: bool = False

    @classmethod
    def parse(cls, text: str) -> Region:
        """Read a region from config.toml or from `header`. Invalid values count as not set."""
        country, measure = (
            re.search(rf"""(?m)(?:^|;) *{key} *= *["']?({pattern})\b""", text)
            for key, pattern in (("country", "[A-Z]{2}"), ("measure", "us|imperial"))
        )
        return cls(country[1] if country else None, measure[1] if measure else None)

    @classmethod
    def in_home(cls, path: Path) -> Region:
        """Read the region of a data directory without loading and validating all its settings."""
        from passby.protocol.utf8_conversion import in_utf_8

        try:
            return cls.parse(in_utf_8((path / "config.toml").read_bytes()).decode())
        except (OSError, UnicodeDecodeError):
            return cls()

    def neutral(self) -> Region:
        """Return a region that reads input like this one, but uses the neutral formats."""
        return Region(self.country, is_neutral=True)

    @property
    def header(self) -> str:
        """The value of the `HEADER` request header. It is empty for the neutral formats."""
        if self.is_neutral:
            return ""
        return f"country={self.country or ''}; measure={self.measure or ''}"

    def integer(self, value: int) -> str:
        """Format an integer with thousands separators, for `gettext`."""
        return str(value) if abs(value) < _GROUPED_FROM else conventions().grouped(value)

    @property
    def uses_miles(self) -> bool:
        """Whether distances are shown in miles."""
        return self.measure == "us" or (self.country, self.measure) == ("GB", "imperial")

    def distance(self, metres: int) -> str:
        """Format a distance, with one decimal for kilometres and miles."""
        if not self.uses_miles:
            if metres < M_PER_KM:
                return f"{metres} m"
            return f"{metres // M_PER_KM}{conventions().decimal}{metres % M_PER_KM // 100} km"
        is_us = self.measure == "us"
        if metres < M_PER_MILE / (10 if is_us else 2):
            size, symbol = (_M_PER_FOOT, "ft") if is_us else (_M_PER_YARD, "yd")
            return f"{round(round(metres / size), -1)} {symbol}"
        miles, tenths = divmod(round(10 * metres / M_PER_MILE), 10)
        return f"{miles}{conventions().decimal}{tenths} mi"


def current_region() -> Region:
    """Return the region that the front end has selected, or one without a country."""
    formats = current_formats()
    return formats if isinstance(formats, Region) else Region()


class Conventions(NamedTuple):
    """How numbers and dates are written. The defaults are the neutral formats.

    Args:
        group_sizes: the number of digits in the last group and in each of the others.
        date_order: the order of year, month and day, as in "mdy".
        money_pattern: the positions of the sign ("¤") and the number ("#") in a price tag.
        is_neutral: whether no language or country has contributed the number format.
    """

    decimal: str = "."
    group: str = ","
    group_sizes: tuple[int, int] = (3, 3)
    date_order: str = "ymd"
    date_separator: str = "-"
    is_12_hour: bool = False
    money_pattern: str = "¤#"
    is_neutral: bool = True

    def grouped(self, value: int) -> str:
        """Format an integer with thousands separators: "1,500", "1.500" or "1,50,000"."""
        last, others = self.group_sizes
        pattern = rf"(?<=[0-9])(?=(?:[0-9]{{{others}}})*[0-9]{{{last}}}$)"
        return re.sub(pattern, self.group, str(value))


def conventions() -> Conventions:
    """Return the conventions for the current language and region."""
    region = current_region()
    if region.is_neutral:
        return Conventions()
    return _conventions_of(current_language().partition("-")[0], region.country)


@lru_cache(maxsize=_cldr.LOCALES_CACHED)
def _conventions_of(language: str, country: str | None) -> Conventions:
    """Return the conventions for text in `language` that is read in `country`.

    English follows the country only if that writes a decimal point, because "1.500" in an English
    sentence would be misread. Without a country, dates keep the neutral format in every language.
    """
    if language == "en" and not country:
        return Conventions()
    formats = _cldr.locale_data(language, country).formats
    if formats is None or (language == "en" and formats.decimal != "."):
        return Conventions()
    money = re.sub("[#0][#0,.]*", "#", formats.money)
    numbers = Conventions(
        decimal=formats.decimal,
        group=formats.group,
        group_sizes=(formats.last_group_size, formats.other_group_size),
        money_pattern=re.sub("[^¤#\N{NO-BREAK SPACE}]", "", money),
        is_neutral=False,
    )
    if country is None:
        return numbers
    return numbers._replace(
        date_order=_date_order(formats.date),
        date_separator=next((mark for mark in "/.-" if mark in formats.date), "/"),
        is_12_hour="h" in _fields(formats.time),
    )


class Notation(NamedTuple):
    """How people in a country type numbers and dates."""

    decimal: str
    group: str
    month_first: bool


@lru_cache(maxsize=_cldr.LOCALES_CACHED)
def notation_of(language: str, country: str | None) -> Notation | None:
    """Return the notation of a language in a country, or None if CLDR knows neither."""
    formats = _cldr.locale_data(language, country).formats
    if formats is None:
        return None
    order = _date_order(formats.date)
    return Notation(formats.decimal, formats.group, order.index("m") < order.index("d"))


def local_notation() -> Notation | None:
    """Return the notation of the current language and country, or None without a country."""
    country = current_region().country
    return notation_of(current_language().partition("-")[0], country) if country else None


def currency_sign(currency: str) -> str:
    """Return the sign of a currency as the current language and region write it, or its code.

    A dollar is "$" at home, and "CA$" or "US$" across the border.
    """
    language, country = current_language().partition("-")[0], current_region().country
    return _cldr.locale_data(language, country).currency_signs.get(currency, currency)


def _date_order(pattern: str) -> str:
    fields = _fields(pattern).lower()
    return "".join(sorted("ymd", key=fields.find))


def _fields(pattern: str) -> str:
    """Remove the quoted literal text from a CLDR date pattern."""
    return re.sub("'[^']*'", "", pattern)
