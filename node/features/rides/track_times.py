"""Places and times of recorded ways, in the forms that devices write."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime, tzinfo
from typing import Any, Final

from passby.node.parsing.calendar_words import MONTHS

TrackPoint = tuple[float, float, int]
"""Latitude and longitude in degrees, Unix milliseconds. The same type as `geo.corridor.Fix`, which
is not imported: the command line reads tracks, and must not wait for numpy."""

_EPOCH: Final = re.compile(r"[0-9]{9,19}(?:\.[0-9]+)?")
_SLASHED: Final = re.compile(
    r"([0-9]{1,2})[/.-]([0-9]{1,2})[/.-]([0-9]{4}|[0-9]{2})[ ,T]+"
    r"([0-9]{1,2}):([0-9]{2})(?::([0-9]{2})(?:\.[0-9]+)?)?\s*([AaPp][Mm])?"
)
_JOINED: Final = re.compile(
    r"(?:20)?([0-9]{2})([0-9]{2})([0-9]{2})[ T]+([0-9]{2}):?([0-9]{2}):?([0-9]{2})?"
)
"""261214 071000, as small receivers write it."""
_NAMED: Final = re.compile(
    r"([0-9]{1,2})[-. ]+([^\W\d_]+)[-. ]+([0-9]{4})[ ,T]+"
    r"([0-9]{2}:[0-9]{2}(?::[0-9]{2}(?:\.[0-9]+)?)?)"
)
"""21-Nov-2026 19:37:41.123, as apps write it in the phone's language."""
_NAMED_DAY: Final = re.compile(
    r"[^\W\d_]+\.? ([^\W\d_]+)\.? ([0-9]{1,2}) ([0-9]{2}:[0-9]{2}:[0-9]{2})"
    r" (?:[A-Z]{2,5})?([+-][0-9]{2}:[0-9]{2})? ?([0-9]{4})"
)
"""Sat Nov 21 19:37:41 GMT+01:00 2026, as Java writes it; of other zones only the name."""
_ZONED: Final = re.compile(r"\s*(?:UTC|GMT|Z)\Z", re.IGNORECASE)
_YEAR_FIRST: Final = re.compile(r"^([0-9]{4})[/.]([0-9]{1,2})[/.]([0-9]{1,2})\b")
_NOON: Final = 12
_CENTURY: Final = 100


def ms_of(value: Any, *, month_first: bool = False, tz: tzinfo | None = None) -> int:
    """Return the Unix milliseconds of a moment.

    Args:
        value: ISO 8601; seconds, milliseconds or less since 1970; or a day with slashes or points.
        month_first: 10/31/2026 instead of 31/10/2026.
        tz: of a moment that names no offset; None for that of this machine.

    Raises:
        ValueError, TypeError, OverflowError: no moment.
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
    """Return the number of a month by its name or the beginning of that.

    Raises:
        ValueError: it is none, or several begin so.
    """
    said = name.casefold()
    found = {number for word, number in MONTHS.items() if word == said} or {
        number for word, number in MONTHS.items() if word.startswith(said)
    }
    (number,) = found
    return number


def _in_ms(moment: datetime, tz: tzinfo | None) -> int:
    """Return Unix milliseconds; `tz` is that of a moment without an offset."""
    return int((moment if moment.tzinfo else moment.replace(tzinfo=tz)).timestamp() * 1000)


def _since_1970(number: float) -> int:
    """Return milliseconds, whichever part of a second `number` counts."""
    if not math.isfinite(number) or number < 0:
        raise ValueError
    for per_ms, beyond in ((1000, 1e11), (1, 1e14), (1e-3, 1e17)):
        if number < beyond:
            return round(number * per_ms)
    return round(number * 1e-6)


def has_month_first(texts: Sequence[str]) -> bool:
    """Tell whether days are written 10/31/2026.

    Where every day could be either, it is the reading in which less time passes: a log has no holes
    of months.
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
    """Return a point, after checking that it is on Earth.

    Raises:
        ValueError, TypeError: it is not.
    """
    north, east = float(latitude), float(longitude)
    if not (abs(north) <= 90 and abs(east) <= 180):
        raise ValueError
    return north, east, at_ms
