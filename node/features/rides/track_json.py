"""Recorded ways in JSON: GeoJSON, OwnTracks, Google Timeline, and plain lists of positions.

GeoJSON             https://datatracker.ietf.org/doc/html/rfc7946: lines with a time for each
                    point in `coordTimes`, `times` or `coordinateProperties.times`, as
                    converters of GPX write them; or a Point for each fix
OwnTracks           https://owntracks.org/booklet/tech/json/: `_type` is location, `tst`
                    seconds; an object a line, a list, or the recorder's `data`
Google Timeline     Timeline.json of Android (`semanticSegments`), location-history.json of
                    iOS (a list), and what Takeout gave before: `timelineObjects`, and
                    `locations` of Records.json; https://locationhistoryformat.com/reference/
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime, tzinfo
from typing import Any, Final

import msgspec

from passby.node.formats.calendar_words import MONTHS

# Places and times of recorded ways, in the forms that devices write.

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


Trips = dict[str, list[TrackPoint]]

_DEGREES: Final = re.compile(r"(?:geo:)?\s*(-?[0-9.]+)\s*°?\s*,\s*(-?[0-9.]+)\s*°?(?:[,;].*)?")
_NORTH: Final = ("lat", "latitude", "latitudeE7", "latE7")
_EAST: Final = ("lon", "lng", "long", "longitude", "longitudeE7", "lngE7")
_TIMES: Final = ("tst", "time", "timestamp", "timestampMs", "datetime", "date", "created_at")
_WHO: Final = ("tid", "deviceTag", "device_id")
"""Two devices make two ways, and one of them may stay at home."""
_LINE_TIMES: Final = ("coordTimes", "times", "linestringTimestamps", "timestamps")
_VAGUE_M: Final = 500
"""A fix that is less exact tells neither where a way begins nor where it ends."""
_MINUTE_MS: Final = 60_000
_BAD: Final = (ValueError, TypeError, OverflowError, KeyError, IndexError)


def json_trips(data: bytes) -> Trips | None:
    """Return the points of each trip in a JSON file; None if it is not JSON, or of another kind.

    Points that tell no place and time are passed over.
    """
    try:
        value = msgspec.json.decode(data)
    except (msgspec.DecodeError, RecursionError, UnicodeDecodeError):
        value = _lines(data)
    if isinstance(value, Mapping):
        value = _unwrapped(value)
    trips: Trips = {}
    for number, entry in enumerate(value if isinstance(value, list) else [value]):
        if isinstance(entry, Mapping):
            for name, fix in _fixes(entry, str(number)):
                trips.setdefault(name, []).append(fix)
    return trips or None


def _lines(data: bytes) -> list[Any] | None:
    """Return the objects of a file with one on each line; None if a line is no JSON.

    OwnTracks' recorder puts a time and a kind before each, parted by tabs. The last line may be cut
    off, as in a log that is being written.
    """
    found = []
    lines = data.splitlines()
    for number, line in enumerate(lines, start=1):
        text = line.rpartition(b"\t")[2].strip(b"\x1e \r\n")
        if not text:
            continue
        try:
            found.append(msgspec.json.decode(text))
        except (msgspec.DecodeError, RecursionError, UnicodeDecodeError):
            if number < len(lines):
                return None
    return found


def _unwrapped(value: Mapping[str, Any]) -> Any:
    """Return the list in which a document holds its points or trips."""
    for key in ("semanticSegments", "timelineObjects", "features", "locations", "data"):
        held = value.get(key)
        if isinstance(held, list) and held:
            return held
    signals = value.get("rawSignals")
    return signals if isinstance(signals, list) else value


def _fixes(entry: Mapping[str, Any], number: str) -> Iterator[tuple[str, TrackPoint]]:
    """Yield the name of a trip with each point of it; a log without trips has the name ""."""
    if "geometry" in entry or "coordinates" in entry:
        yield from _feature(entry, number)
    elif "startTime" in entry:
        yield from (("", fix) for fix in _segment(entry))
    elif isinstance(entry.get("activitySegment") or entry.get("placeVisit"), Mapping):
        yield from (("", fix) for fix in _taken_out(entry))
    else:
        position = entry.get("position")
        fix = _record(position if isinstance(position, Mapping) else entry)
        if fix is not None:
            who = next((str(entry[key]) for key in _WHO if key in entry), "")
            yield who, fix


def _record(entry: Mapping[str, Any]) -> TrackPoint | None:
    """Return the point that an object tells by itself."""
    if entry.get("_type", "location") != "location":
        return None
    with suppress(*_BAD):
        vague_m = entry.get("acc", entry.get("accuracy", entry.get("accuracyMeters", 0)))
        if float(vague_m or 0) > _VAGUE_M:
            return None
        at_ms = _told_ms(entry)
        return fix_of(*_place(entry), at_ms)
    return None


def _told_ms(entry: Mapping[str, Any]) -> int:
    """Return the Unix milliseconds that an object names.

    Raises:
        ValueError, TypeError, OverflowError: it names none.
    """
    return ms_of(next((entry[key] for key in _TIMES if entry.get(key) is not None), None))


def _place(value: Any) -> tuple[float, float]:
    """Return degrees from "52.37°, 4.88°", "geo:52.37,4.88", or an object that holds them.

    Raises:
        ValueError, KeyError, TypeError: none of them.
    """
    if isinstance(value, str):
        found = _DEGREES.fullmatch(value.strip())
        if found is None:
            raise ValueError
        return float(found[1]), float(found[2])
    for key in ("latLng", "LatLng", "placeLocation", "location"):
        if key in value:
            return _place(value[key])
    north = next((key for key in _NORTH if key in value), "lat")
    east = next((key for key in _EAST if key in value), "lon")
    per_degree = 1e7 if north.endswith("E7") else 1
    return float(value[north]) / per_degree, float(value[east]) / per_degree


# --- GeoJSON -----------------------------------------------------------------------------


def _feature(entry: Mapping[str, Any], number: str) -> Iterator[tuple[str, TrackPoint]]:
    geometry = entry.get("geometry") or entry
    told = entry.get("properties") or {}
    if not isinstance(geometry, Mapping) or not isinstance(told, Mapping):
        return
    places = geometry.get("coordinates")
    if not isinstance(places, list) or not places:
        return
    if not isinstance(places[0], list):
        with suppress(*_BAD):
            at_ms = _told_ms(told)
            yield "", fix_of(places[1], places[0], at_ms)
        return
    more = told.get("coordinateProperties")
    times = next((told[key] for key in _LINE_TIMES if isinstance(told.get(key), list)), None)
    if times is None and isinstance(more, Mapping):
        times = more.get("times")
    for place, time in zip(_flat(places), _flat_times(times, places), strict=False):
        with suppress(*_BAD):
            yield number, fix_of(place[1], place[0], ms_of(time))


def _flat(places: list[Any]) -> list[Any]:
    """Return the points of a line, or of all lines of a MultiLineString."""
    if places and isinstance(places[0], list) and places[0] and isinstance(places[0][0], list):
        return [point for line in places for point in line]
    return places


def _flat_times(times: Any, places: list[Any]) -> list[Any]:
    """Return a time for each point; without a list, the fourth number of each."""
    if not isinstance(times, list):
        return [point[3] if len(point) > 3 else None for point in _flat(places)]
    if times and isinstance(times[0], list):
        return [time for line in times for time in line]
    return times


# --- Google Timeline ---------------------------------------------------------------------


def _segment(entry: Mapping[str, Any]) -> Iterator[TrackPoint]:
    """Yield the points of a segment as phones export it: a way, its ends, or a stay."""
    with suppress(*_BAD):
        starts_ms, ends_ms = ms_of(entry["startTime"]), ms_of(entry["endTime"])
        for point in entry.get("timelinePath") or ():
            with suppress(*_BAD):
                after = point.get("durationMinutesOffsetFromStartTime")
                at_ms = ms_of(point["time"]) if after is None else starts_ms + _minutes(after)
                yield fix_of(*_place(point["point"]), at_ms)
        activity, visit = entry.get("activity") or {}, entry.get("visit") or {}
        if "start" in activity and "end" in activity:
            yield fix_of(*_place(activity["start"]), starts_ms)
            yield fix_of(*_place(activity["end"]), ends_ms)
        if "topCandidate" in visit:
            place = _place(visit["topCandidate"])
            yield fix_of(*place, starts_ms)
            yield fix_of(*place, ends_ms)


def _minutes(text: Any) -> int:
    return round(float(text) * _MINUTE_MS)


def _taken_out(entry: Mapping[str, Any]) -> Iterator[TrackPoint]:
    """Yield the points of an object of Takeout's Semantic Location History."""
    with suppress(*_BAD):
        activity, visit = entry.get("activitySegment"), entry.get("placeVisit")
        told = activity or visit or {}
        span = told["duration"]
        starts_ms = ms_of(span.get("startTimestamp") or span["startTimestampMs"])
        ends_ms = ms_of(span.get("endTimestamp") or span["endTimestampMs"])
        starts, ends = ("startLocation", "endLocation") if activity else ("location", "location")
        yield fix_of(*_place(told[starts]), starts_ms)
        for point in (told.get("simplifiedRawPath") or {}).get("points") or ():
            with suppress(*_BAD):
                at_ms = ms_of(point.get("timestamp") or point["timestampMs"])
                yield fix_of(*_place(point), at_ms)
        yield fix_of(*_place(told[ends]), ends_ms)
