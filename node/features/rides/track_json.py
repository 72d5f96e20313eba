"""Parses GPS tracks in JSON: GeoJSON, OwnTracks, Google Timeline and plain position lists.

- GeoJSON (https://datatracker.ietf.org/doc/html/rfc7946): either one Point per fix, or lines with a
  time for each point in `coordTimes`, `times` or `coordinateProperties.times`, as GPX converters
  write them.
- OwnTracks (https://owntracks.org/booklet/tech/json/): objects whose `_type` is "location", with
  `tst` in seconds. They may come one per line, as a list, or in the recorder's `data` field.
- Google Timeline (https://locationhistoryformat.com/reference/): Android's Timeline.json
  (`semanticSegments`), iOS's location-history.json (a list), and the older Takeout exports
  (`timelineObjects`, and `locations` in Records.json).
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, Final

import msgspec

from passby.node.features.rides.track_times import TrackPoint, fix_of, ms_of

Trips = dict[str, list[TrackPoint]]

_DEGREES: Final = re.compile(r"(?:geo:)?\s*(-?[0-9.]+)\s*°?\s*,\s*(-?[0-9.]+)\s*°?(?:[,;].*)?")
_NORTH: Final = ("lat", "latitude", "latitudeE7", "latE7")
_EAST: Final = ("lon", "lng", "long", "longitude", "longitudeE7", "lngE7")
_TIMES: Final = ("tst", "time", "timestamp", "timestampMs", "datetime", "date", "created_at")
_WHO: Final = ("tid", "deviceTag", "device_id")
"""JSON keys that identify the recording device.

Each device gets its own track, because one of them may have stayed at home.
"""
_LINE_TIMES: Final = ("coordTimes", "times", "linestringTimestamps", "timestamps")
_VAGUE_M: Final = 500
"""Largest accepted accuracy radius of a GPS fix, in metres.

A less accurate fix cannot show where a trip begins or ends.
"""
_MINUTE_MS: Final = 60_000
_BAD: Final = (ValueError, TypeError, OverflowError, KeyError, IndexError)


def json_trips(data: bytes) -> Trips | None:
    """Parse a JSON track file and return the points of each trip, by trip name.

    Points without a valid position and time are skipped. Returns None if the data is not JSON or
    contains no track in a known format.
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
    """Parse a JSON Lines file. Return None if any line but the last is not valid JSON.

    The OwnTracks recorder prefixes each line with a tab-separated time and type, which are ignored.
    The last line may be truncated, as in a log that is still being written.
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
    """Return the list of points or trips in a JSON document, or else the document itself."""
    for key in ("semanticSegments", "timelineObjects", "features", "locations", "data"):
        held = value.get(key)
        if isinstance(held, list) and held:
            return held
    signals = value.get("rawSignals")
    return signals if isinstance(signals, list) else value


def _fixes(entry: Mapping[str, Any], number: str) -> Iterator[tuple[str, TrackPoint]]:
    """Yield (trip name, point) for each point in a JSON object of any supported format.

    The name is `number` for a GeoJSON line, the device ID for a single position that has one, and
    otherwise "".
    """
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
    """Parse a JSON object that holds one position. Return None if invalid or inaccurate."""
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
    """Return the timestamp of a JSON object, in Unix milliseconds.

    Raises:
        ValueError, TypeError, OverflowError: the object has no valid timestamp.
    """
    return ms_of(next((entry[key] for key in _TIMES if entry.get(key) is not None), None))


def _place(value: Any) -> tuple[float, float]:
    """Parse (latitude, longitude) from "52.37°, 4.88°", "geo:52.37,4.88" or a JSON object.

    Raises:
        ValueError, KeyError, TypeError: the value is in none of these forms.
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
    """Return the coordinates of a GeoJSON LineString, or of all lines of a MultiLineString."""
    if places and isinstance(places[0], list) and places[0] and isinstance(places[0][0], list):
        return [point for line in places for point in line]
    return places


def _flat_times(times: Any, places: list[Any]) -> list[Any]:
    """Return a flat list with the timestamp of each point of a GeoJSON line.

    If `times` is not a list, the fourth coordinate of each point is used.
    """
    if not isinstance(times, list):
        return [point[3] if len(point) > 3 else None for point in _flat(places)]
    if times and isinstance(times[0], list):
        return [time for line in times for time in line]
    return times


# --- Google Timeline ---------------------------------------------------------------------


def _segment(entry: Mapping[str, Any]) -> Iterator[TrackPoint]:
    """Yield the points of a phone's Timeline segment: a path, a trip's ends, or a visit."""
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
    """Yield the points of one object in Google Takeout's Semantic Location History."""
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
