"""The error for ambiguous input, and the locale conventions that can resolve ambiguity."""

from __future__ import annotations

import re
from typing import Final, Literal, NamedTuple

from passby.node.parsing.region import current_region, notation_of
from passby.protocol.errors import UsageError
from passby.protocol.i18n import current_language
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
            or _(
                '"{words}" could mean {first} or {second}', words=words, first=first, second=second
            ),
            _('write "{first}" or "{second}"', first=first, second=second),
        )
        self.words = words
        self.readings = readings

    def answered(self, text: str, reading: str) -> str:
        """Return `text` with the first occurrence of the ambiguous phrase replaced by `reading`."""
        pattern = r"\s+".join(map(re.escape, self.words.split()))
        return re.sub(pattern, lambda _: reading, text, count=1, flags=re.IGNORECASE)


_COUNTRY_BY_CURRENCY: Final = {"USD": "US", "GBP": "GB", "AUD": "AU", "NZD": "NZ"}
"""The country to assume for an English data directory that has no `country` setting."""


def habits_of(language: str | None, currency: str | None = None) -> LocaleConventions:
    """Return the number and date conventions of a locale such as "nl", "en-US" or "de_DE.UTF-8".

    If the locale names no country, that of the current region applies, or else, for English, the
    one that `currency` indicates (USD, GBP, AUD or NZD). English without a country gives `UNKNOWN`.
    English in a country with a decimal comma leaves `mark` unknown, as people there type both.
    """
    code, *subtags = (language or "").partition(".")[0].replace("_", "-").split("-")
    code = "en" if code.lower() in ("", "c", "posix") else code.lower()
    named_country = next((part.upper() for part in subtags if len(part) == 2), None)
    country = named_country or current_region().country
    if not country and code == "en":
        country = _COUNTRY_BY_CURRENCY.get(currency or "")
        if not country:
            return UNKNOWN
    notation = notation_of(code, country)
    if notation is None:
        return UNKNOWN
    mark: Mark | None = "." if notation.decimal == "." else ","
    if mark == "," and code == "en" and not named_country:
        mark = None
    return LocaleConventions(mark, notation.month_first, notation.group.isspace())


def local_decimal_mark() -> Mark | None:
    """Return the decimal separator of the current language and country, or None if unknown."""
    return habits_of(current_language()).mark if current_region().country else None
