"""The error for ambiguous input, and the locale conventions that can resolve ambiguity."""

from __future__ import annotations

import re
from typing import Final, Literal, NamedTuple

from passby.node.parsing.word_table_loader import words
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

Mark = Literal[".", ","]
"""The decimal separator: a point as in 2.50, or a comma as in 2,50."""


class LocaleConventions(NamedTuple):
    """Locale conventions for writing numbers and dates. A field is None if it is unknown.

    Args:
        mark: the decimal separator.
        month_first: whether dates are written 12/24/2026 rather than 24/12/2026.
        has_gaps: whether a space separates thousands, as in "1 500 euro".
    """

    mark: Mark | None = None
    month_first: bool | None = None
    has_gaps: bool = False


UNKNOWN: Final = LocaleConventions()


class AmbiguousInput(UsageError):  # noqa: N818 - more a question to the user than an error
    """Raised when a phrase has two possible meanings and the user must choose one.

    Args:
        words: the ambiguous phrase as the user typed it.
        readings: an unambiguous replacement for `words` for each of the two meanings.
        why: an error message to show instead of the default one.
    """

    def __init__(self, words: str, readings: tuple[str, str], why: str = "") -> None:
        first, second = readings
        super().__init__(
            why
            or _('"{words}" may be {first} or {second}', words=words, first=first, second=second),
            _('write "{first}" or "{second}"', first=first, second=second),
        )
        self.words = words
        self.readings = readings

    def answered(self, text: str, reading: str) -> str:
        """Return `text` with the first occurrence of the ambiguous phrase replaced by `reading`."""
        pattern = r"\s+".join(map(re.escape, self.words.split()))
        return re.sub(pattern, lambda _: reading, text, count=1, flags=re.IGNORECASE)


_DECIMAL_POINT_LANGUAGES: Final = words("en zh ja ko he th ga cy")
_SPACE_GROUPING_LANGUAGES: Final = words("fr sv nb nn no fi pl cs sk hu ru uk bg lv lt et")
_DECIMAL_POINT_COUNTRIES: Final = words("US GB IE CA AU NZ IN CH LI MX JP CN KR SG MT")
_MONTH_FIRST_COUNTRIES: Final = frozenset({"US", "PH"})


def habits_of(language: str | None, currency: str | None = None) -> LocaleConventions:
    """Return the number and date conventions of a locale such as "nl", "en-US" or "de_DE.UTF-8".

    A plain "en" is the default language setting, so it does not indicate a locale. In that case, or
    if no language is set, the country is inferred from `currency` (USD, GBP, AUD or NZD). For any
    other currency the result is then `UNKNOWN`.
    """
    subtags = (language or "").partition(".")[0].replace("_", "-").split("-")
    language_code, country = (
        subtags[0].lower(),
        next((part.upper() for part in subtags[1:] if len(part) == 2), ""),
    )
    if not country and language_code in ("", "c", "posix", "en"):
        country = {"USD": "US", "GBP": "GB", "AUD": "AU", "NZD": "NZ"}.get(currency or "", "")
        if not country:
            return UNKNOWN
    has_point = (
        country in _DECIMAL_POINT_COUNTRIES
        if country
        else language_code in _DECIMAL_POINT_LANGUAGES
    )
    if language_code == "fr" and country == "CA":
        has_point = False
    return LocaleConventions(
        "." if has_point else ",",
        country in _MONTH_FIRST_COUNTRIES,
        language_code in _SPACE_GROUPING_LANGUAGES,
    )
