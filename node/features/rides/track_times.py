"""Parses the timestamps and validates the coordinates that GPS devices and apps write."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime, tzinfo
from typing import Any, Final

from passby.node.parsing.calendar_words import MONTHS

TrackPoint = tuple[float, float, int]
"""A GPS point: latitude and longitude in degrees, and the time in Unix milliseconds.

This is the same type as `geo.route_corridor.Fix`. That module is not imported because it loads
numpy, which would slow down the CLI when it reads tracks.
"""

_EPOCH: Final = re.compile(r"[0-9]{9,19}(?:\.[0-9]+)?")
_SLASHED: Final = re.compile(
    r"([0-9]{1,2})[/.-]([0-9]{1,2})[/.-]([0-9]{4}|[0-9]{2})[ ,T]+"
    r"([0-9]{1,2}):([0-9]{2})(?::([0-9]{2})(?:\.[0-9]+)?)?\s*([AaPp][Mm])?"
)
_JOINED: Final = re.compile(
    r"(?:20)?([0-9]{2})([0-9]{2})([0-9]{2})[ T]+([0-9]{2}):?([0-9]{2}):?([0-9]{2})?"
)
"""Matches a compact timestamp such as "261214 071000", as small GPS receivers write it."""
_NAMED: Final = re.compile(
    r"([0-9]{1,2})[-. ]+([^\W\d_]+)[-. ]+([0-9]{4})[ ,T]+"
    r"([0-9]{2}:[0-9]{2}(?::[0-9]{2}(?:\.[0-9]+)?)?)"
)
"""Matches a timestamp with a month name in any language: "21-Nov-2026 19:37:41.123"."""
_NAMED_DAY: Final = re.compile(
    r"[^\W\d_]+\.? ([^\W\d_]+)\.? ([0-9]{1,2}) ([0-9]{2}:[0-9]{2}:[0-9]{2})"
    r" (?:[A-Z]{2,5})?([+-][0-9]{2}:[0-9]{2})? ?([0-9]{4})"
)
"""Matches Java's date format, such as "Sat Nov 21 19:37:41 GMT+01:00 2026".

Java writes some time zones as a name without an offset. Such names are ignored.
"""
_ZONED: Final = re.compile(r"\s*(?:UTC|GMT|Z)\Z", re.IGNORECASE)
_YEAR_FIRST: Final = re.compile(r"^([0-9]{4})[/.]([0-9]{1,2})[/.]([0-9]{1,2})\b")
_NOON: Final = 12
_CENTURY: Final = 100


def ms_of(value: Any, *, month_first: bool = False, tz: tzinfo | None = None) -> int:
    """Parse a timestamp from a GPS log into Unix milliseconds.

    Args:
        value: an ISO 8601 string, a Unix time in seconds or a smaller unit, or a date and time in a
            common format, such as one with slashes, dots or a month name.
        month_first: whether dates are written 10/31/2026 instead of 31/10/2026.
        tz: the time zone for timestamps without an offset, or None for the local zone.

    Raises:
        ValueError, TypeError, OverflowError: `value` is not a valid timestamp.
    """
    if isinstance(value, int | float) and not isinstance(value, bool):
        return _since_1970(float(value))
    text = value.strip() if isinstance(value, str) else ""
    if _EPOCH.fullmatch(text):
        return _since_1970(float(text))
    if _ZONED.search(text):
        text, tz = _ZONED.sub("", text), UTC
    if (named := _NAMED.fullmatch(text)) is not None:
        text = f"{named[3]}-{_month(named[2]):02}-{int(named[1]):02}T{named[4]}"
    elif (named := _NAMED_DAY.fullmatch(text)) is not None:
        date = f"{named[5]}-{_month(named[1]):02}-{int(named[2]):02}"
        text = f"{date}T{named[3]}{named[4] or ''}"
    joined = _JOINED.fullmatch(text)
    if joined is not None:
        text = "20{}-{}-{}T{}:{}:{}".format(*(part or "00" for part in joined.groups()))
    slashed = _SLASHED.fullmatch(text)
    if slashed is None:
        plain = _YEAR_FIRST.sub(lambda day: f"{day[1]}-{day[2]:0>2}-{day[3]:0>2}", text)
        return _in_ms(datetime.fromisoformat(plain), tz)
    first, second, year, hour, minute = map(int, slashed.groups()[:5])
    if slashed[7]:
        hour = hour % _NOON + _NOON * (slashed[7].lower() == "pm")
    month, day = (first, second) if month_first else (second, first)
    year += 2000 if year < _CENTURY else 0
    return _in_ms(datetime(year, month, day, hour, minute, int(slashed[6] or 0)), tz)  # noqa: DTZ001


def _month(name: str) -> int:
    """Return the number of a month, given its name or a prefix of its name.

    Raises:
        ValueError: no month matches, or several do.
    """
    said = name.casefold()
    found = {number for word, number in MONTHS.items() if word == said} or {
        number for word, number in MONTHS.items() if word.startswith(said)
    }
    (number,) = found
    return number


def _in_ms(moment: datetime, tz: tzinfo | None) -> int:
    """Convert a datetime to Unix milliseconds, assuming the zone `tz` if it is naive."""
    return int((moment if moment.tzinfo else moment.replace(tzinfo=tz)).timestamp() * 1000)


def _since_1970(number: float) -> int:
    """Convert a Unix time to milliseconds, guessing its unit (s, ms, µs, ns) from its size."""
    if not math.isfinite(number) or number < 0:
        raise ValueError
    for per_ms, beyond in ((1000, 1e11), (1, 1e14), (1e-3, 1e17)):
        if number < beyond:
            return round(number * per_ms)
    return round(number * 1e-6)


def has_month_first(texts: Sequence[str]) -> bool:
    """Return whether the timestamps put the month before the day, as in 10/31/2026.

    If every date is ambiguous, the order that gives the shorter time span wins, because a log does
    not have gaps of months.
    """
    slashed = [found for text in texts if (found := _SLASHED.fullmatch(text.strip()))]
    if not slashed or any(int(found[1]) > _NOON for found in slashed):
        return False
    if any(int(found[2]) > _NOON for found in slashed):
        return True
    months = {(int(found[3]), int(found[1]), int(found[2])) for found in slashed}
    days = {(year, second, first) for year, first, second in months}

    def spread(found: Iterable[tuple[int, int, int]]) -> int:
        counted = [(year * 12 + month) * 31 + day for year, month, day in found]
        return max(counted) - min(counted)

    return spread(months) < spread(days)


def fix_of(latitude: Any, longitude: Any, at_ms: int) -> TrackPoint:
    """Build a track point after validating its latitude and longitude.

    Raises:
        ValueError, TypeError: a coordinate is not a number or is out of range.
    """
    north, east = float(latitude), float(longitude)
    if not (abs(north) <= 90 and abs(east) <= 180):
        raise ValueError
    return north, east, at_ms
