"""Words that mean two things, and what may decide between them."""

from __future__ import annotations

import re
from typing import Final, Literal, NamedTuple

from passby.node.parsing.table_loader import words
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

Mark = Literal[".", ","]
"""What stands before the decimals: 2.50 or 2,50."""


class Habits(NamedTuple):
    """How somebody writes numbers and dates; None where nobody knows.

    Args:
        mark: what stands before decimals.
        month_first: 12/24/2026 instead of 24/12/2026.
        has_gaps: a blank parts thousands: 1 500 euro.
    """

    mark: Mark | None = None
    month_first: bool | None = None
    has_gaps: bool = False


UNKNOWN: Final = Habits()


class TwoReadings(UsageError):  # noqa: N818 - a question to the user more than an error
    """Words that mean two things, where nothing else decides.

    Args:
        words: as they were typed.
        readings: what to write instead of `words`, once for each meaning.
        why: says more about the two, for people.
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
        """Return `text`, in which the words were found, with `reading` in their place."""
        words = r"\s+".join(map(re.escape, self.words.split()))
        return re.sub(words, lambda _: reading, text, count=1, flags=re.IGNORECASE)


_POINT: Final = words("en zh ja ko he th ga cy")
_GAPS: Final = words("fr sv nb nn no fi pl cs sk hu ru uk bg lv lt et")
_POINT_COUNTRIES: Final = words("US GB IE CA AU NZ IN CH LI MX JP CN KR SG MT")
_MONTH_FIRST: Final = frozenset({"US", "PH"})


def habits_of(language: str | None, currency: str | None = None) -> Habits:
    """Return how people write who speak `language` ("nl", "en-US", "de_DE.UTF-8").

    A home's language is "en" unless somebody changes it, so that "en" alone decides nothing. Then
    dollars and pounds as the home's `currency` do.
    """
    tag = (language or "").partition(".")[0].replace("_", "-").split("-")
    speech, country = tag[0].lower(), next((part.upper() for part in tag[1:] if len(part) == 2), "")
    if not country and speech in ("", "c", "posix", "en"):
        country = {"USD": "US", "GBP": "GB", "AUD": "AU", "NZD": "NZ"}.get(currency or "", "")
        if not country:
            return UNKNOWN
    has_point = country in _POINT_COUNTRIES if country else speech in _POINT
    if speech == "fr" and country == "CA":
        has_point = False
    return Habits("." if has_point else ",", country in _MONTH_FIRST, speech in _GAPS)
