"""Parses the timestamps and validates the coordinates that GPS devices and apps write."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime, tzinfo
from typing import Any, Final

from passby.node.parsing import times as _times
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
_COMPACT: Final = re.compile(
    r"(?:20)?([0-9]{2})([0-9]{2})([0-9]{2})[ T]+([0-9]{2}):?([0-9]{2}):?([0-9]{2})?"
)
"""Matches a compact timestamp such as "261214 071000", as small GPS receivers write it."""
_MONTH_NAME_DATE: Final = re.compile(
    r"([0-9]{1,2})[-. ]+([^\W\d_]+)[-. ]+([0-9]{4})[ ,T]+"
    r"([0-9]{2}:[0-9]{2}(?::[0-9]{2}(?:\.[0-9]+)?)?)"
)
"""Matches a timestamp with a month name, such as "21-Nov-2026 19:37:41.123"."""
_JAVA_DATE: Final = re.compile(
    r"[^\W\d_]+\.? ([^\W\d_]+)\.? ([0-9]{1,2}) ([0-9]{2}:[0-9]{2}:[0-9]{2})"
    r" (?:[A-Z]{2,5})?([+-][0-9]{2}:[0-9]{2})? ?([0-9]{4})"
)
"""Matches Java's date format, such as "Sat Nov 21 19:37:41 GMT+01:00 2026".

Java writes some time zones as a name without an offset. Such names are ignored.
"""
_UTC_SUFFIX: Final = re.compile(r"\s*(?:UTC|GMT|Z)\Z", re.IGNORECASE)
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
        return _epoch_to_ms(float(value))
    text = value.strip() if isinstance(value, str) else ""
    if _EPOCH.fullmatch(text):
        return _epoch_to_ms(float(text))
    if _UTC_SUFFIX.search(text):
        text, tz = _UTC_SUFFIX.sub("", text), UTC
    if (match := _MONTH_NAME_DATE.fullmatch(text)) is not None:
        text = f"{match[3]}-{_month_number(match[2]):02}-{int(match[1]):02}T{match[4]}"
    elif (match := _JAVA_DATE.fullmatch(text)) is not None:
        date = f"{match[5]}-{_month_number(match[1]):02}-{int(match[2]):02}"
        text = f"{date}T{match[3]}{match[4] or ''}"
    compact = _COMPACT.fullmatch(text)
    if compact is not None:
        text = "20{}-{}-{}T{}:{}:{}".format(*(part or "00" for part in compact.groups()))
    slashed = _SLASHED.fullmatch(text)
    if slashed is None:
        iso_text = _YEAR_FIRST.sub(lambda day: f"{day[1]}-{day[2]:0>2}-{day[3]:0>2}", text)
        return _to_unix_ms(datetime.fromisoformat(iso_text), tz)
    first, second, year, hour, minute = map(int, slashed.groups()[:5])
    if slashed[7]:
        hour = hour % _NOON + _NOON * (slashed[7].lower() == "pm")
    month, day = (first, second) if month_first else (second, first)
    year += 2000 if year < _CENTURY else 0
    return _to_unix_ms(datetime(year, month, day, hour, minute, int(slashed[6] or 0)), tz)  # noqa: DTZ001


def _month_number(name: str) -> int:
    """Return the number of a month, given its name or a prefix of its name.

    Raises:
        ValueError: no month matches, or several do.
    """
    folded_name = name.casefold()
    candidates = {number for word, number in MONTHS.items() if word == folded_name} or {
        number for word, number in MONTHS.items() if word.startswith(folded_name)
    }
    (number,) = candidates
    return number


def _to_unix_ms(moment: datetime, tz: tzinfo | None) -> int:
    """Convert a datetime to Unix milliseconds, assuming the zone `tz` if it is naive."""
    aware = moment if moment.tzinfo else moment.replace(tzinfo=tz or _times.local_zone())
    return int(aware.timestamp() * 1000)


def _epoch_to_ms(number: float) -> int:
    """Convert a Unix time to milliseconds, guessing its unit (s, ms, µs, ns) from its size."""
    if not math.isfinite(number) or number < 0:
        raise ValueError
    for to_ms, upper_bound in ((1000, 1e11), (1, 1e14), (1e-3, 1e17)):
        if number < upper_bound:
            return round(number * to_ms)
    return round(number * 1e-6)


def has_month_first(texts: Sequence[str]) -> bool:
    """Return whether the timestamps put the month before the day, as in 10/31/2026.

    If every date is ambiguous, the order that gives the shorter time span wins, because a log does
    not have gaps of months.
    """
    slashed = [match for text in texts if (match := _SLASHED.fullmatch(text.strip()))]
    if not slashed or any(int(match[1]) > _NOON for match in slashed):
        return False
    if any(int(match[2]) > _NOON for match in slashed):
        return True
    month_first_dates = {(int(match[3]), int(match[1]), int(match[2])) for match in slashed}
    day_first_dates = {(year, second, first) for year, first, second in month_first_dates}

    def spread(dates: Iterable[tuple[int, int, int]]) -> int:
        day_numbers = [(year * 12 + month) * 31 + day for year, month, day in dates]
        return max(day_numbers) - min(day_numbers)

    return spread(month_first_dates) < spread(day_first_dates)


def fix_of(latitude: Any, longitude: Any, at_ms: int) -> TrackPoint:
    """Build a track point after validating its latitude and longitude.

    Raises:
        ValueError, TypeError: a coordinate is not a number or is out of range.
    """
    lat, lon = float(latitude), float(longitude)
    if not (abs(lat) <= 90 and abs(lon) <= 180):
        raise ValueError
    return lat, lon, at_ms
