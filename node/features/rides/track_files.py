"""Reads recorded trips from GPS track files, detecting the format from the content.

The supported formats are GPX 1.0 and 1.1 (https://www.topografix.com/GPX/1/1/), Garmin's TCX
(https://www8.garmin.com/xmlschemas/TrainingCenterDatabasev2.xsd), the JSON formats of `track_json`,
and CSV tables. Any of them may be gzipped.

A table has a time column, and either latitude and longitude columns or one column with both. The
parser tolerates what loggers and apps write: a title or notes above the header, various separators,
separate date and time columns, coordinates such as "52.3N" or "52,3", and a header that marks times
as UTC.
"""

from __future__ import annotations

import csv
import io
import re
import zlib
from collections.abc import Callable, Sequence
from datetime import UTC
from itertools import islice
from pathlib import Path
from typing import Final, NamedTuple

from passby.node.features.rides.track_json import Trips, json_trips
from passby.node.features.rides.track_times import TrackPoint, fix_of, has_month_first, ms_of
from passby.node.parsing.html_text import BadXml, read_records
from passby.node.parsing.table_loader import folded
from passby.node.parsing.table_loader import folded_words as words
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.text_encoding import in_utf_8

TRACK_FILE_MAX: Final = 128 * 2**20
"""Maximum size of a track file after decompression, in bytes.

This fits ten years of a phone's timeline. Parsing JSON takes several times as much memory.
"""
_GZIP: Final = b"\x1f\x8b"
_BAD: Final = (ValueError, TypeError, OverflowError)


def trips_in(path: Path) -> Trips:
    """Read a track file and return the points of each trip in time order, by trip name.

    Raises:
        UsageError: the file is unreadable or too large, or contains no trip in a supported format.
    """
    data = _in_utf_8(_unpacked(path))
    start = data[:_HEAD].lstrip()
    trips: Trips | None = None
    if start.startswith(b"<"):
        trips = _xml_trips(path, data)
    elif start[:1] in {b"{", b"[", b"\x1e"} or b"\t{" in start.partition(b"\n")[0]:
        trips = json_trips(data)
        if trips is None and b'"coordinates"' in data:
            raise no_track(path, "its lines tell no times")
    found = _table(path, data) if trips is None else trips
    if not found:
        raise no_track(path, "it holds no trip")
    # Sort by time only, so that points with the same time keep their order from the file.
    return {name: sorted(fixes, key=lambda fix: fix[2]) for name, fixes in found.items()}


_HEAD: Final = 4096


def _table(path: Path, data: bytes) -> Trips:
    try:
        return table_trips(data.decode())
    except UnicodeDecodeError:
        raise no_track(path, "it is no text") from None
    except WaylessTableError as error:
        raise no_track(path, error.reason) from None


def no_track(path: Path, reason: str) -> UsageError:
    """Build the error that says why a file is not a valid GPS track."""
    return UsageError(
        _("{path} is no track: {reason}.", path=path, reason=reason),
        "A track is GPX, GeoJSON, OwnTracks, Google Timeline, or CSV with the columns lat, lon and"
        " time (2026-11-22T17:40:00+01:00).",
    )


def _unpacked(path: Path) -> bytes:
    try:
        with path.open("rb") as file:
            data = file.read(TRACK_FILE_MAX + 1)
        if data.startswith(_GZIP):
            unpacking = zlib.decompressobj(zlib.MAX_WBITS | 16)
            data = unpacking.decompress(data, TRACK_FILE_MAX + 1)
            if not unpacking.eof and len(data) <= TRACK_FILE_MAX:
                raise zlib.error
        elif path.suffix == ".gz":
            raise zlib.error
    except OSError as error:
        raise no_track(path, error.strerror or "it cannot be read") from None
    except zlib.error:
        raise no_track(path, "it cannot be unpacked") from None
    if len(data) > TRACK_FILE_MAX:
        raise no_track(path, f"it has more than {TRACK_FILE_MAX >> 20} MiB, so part it")
    return data


def _in_utf_8(data: bytes) -> bytes:
    """Re-encode text as UTF-8 if it was saved as UTF-16 or in a legacy code page."""
    data = in_utf_8(data)
    if _CONTROLS.search(data[:_HEAD]) is None:
        try:
            data.decode()
        except UnicodeDecodeError:
            # Latin-1 will do for any Western code page: digits are the same, and trip names only
            # need to stay distinct.
            return data.decode("latin-1").encode()
    return data


_CONTROLS: Final = re.compile(rb"[\x00-\x08\x0e-\x1f]")


def _xml_trips(path: Path, data: bytes) -> Trips:
    """Parse GPX or TCX into the points of each track, or of each route if there is no track."""
    tracks: Trips = {}
    routes: Trips = {}
    timeless, line = 0, 1
    view = memoryview(data)
    chunks = (bytes(view[at : at + _CHUNK]) for at in range(0, len(data), _CHUNK))
    try:
        for point in read_records(chunks, _POINTS, _WAYS, encoding="utf-8"):
            line = point.line
            told = point.fields
            time = told.get("time") or told.get("Time")
            if time is None:
                timeless += 1
                continue
            north = point.attributes.get("lat") or told.get("Position/LatitudeDegrees")
            east = point.attributes.get("lon") or told.get("Position/LongitudeDegrees")
            if point.name == "Trackpoint" and north is None:
                continue  # a watch keeps logging heart rate without a GPS signal
            fix = fix_of(north, east, ms_of(time))
            into = routes if point.name == "rtept" else tracks
            into.setdefault(str(point.within), []).append(fix)
    except BadXml as error:
        raise no_track(path, f"line {error.line} is no XML: {error.reason}") from None
    except _BAD:
        raise no_track(path, f"line {line} tells no place and time") from None
    if timeless and not (tracks or routes):
        raise no_track(path, "its points tell no time")
    return tracks or routes


_CHUNK: Final = 1 << 16
_POINTS: Final = frozenset({"trkpt", "rtept", "Trackpoint"})
_WAYS: Final = frozenset({"trk", "rte", "Activity", "Course"})


# --- tables ---

_NORTH: Final = words("lat latitude latitud latitudine breite breitengrad breedte breedtegraad")
_EAST: Final = words("""
    lon lng long longitude longitud longitudine lange langengrad lengte lengtegraad
""")
_PLACE: Final = words("""
    position place point location coordinates coordinate coords latlng latlon gps koordinaten
    standort positie coordinaten coordonnees coordenadas
""")
_TIME: Final = words("""
    time timestamp datetime utctime gpstime localtime recordedat zeit zeitstempel uhrzeit zeitpunkt
    tijd tijdstip heure horodatage hora when wann
""")
_DATE: Final = words("date datum fecha")
_DAY: Final = words("day tag dag jour dia")
_TRIP: Final = words("trip tripid track trackid")
_UTC: Final = words("utc gmt utctime gpstime")
_SEPARATORS: Final = ",;\t|"
_HEAD_ROWS: Final = 50
"""Number of leading rows searched for the header, which may follow a title and notes."""
_DEGREES: Final = re.compile(r"([-+]?)([0-9]+(?:[.,][0-9]+)?)\s*°?\s*([NSEW]?)", re.IGNORECASE)
_BOTH: Final = re.compile(r"[(\[]?\s*(-?[0-9]+\.[0-9]+)\s*[,; ]\s*(-?[0-9]+\.[0-9]+)\s*[)\]]?")
_HOUR: Final = re.compile(r"[0-9]{1,2}:.*|[0-9]{4,6}")
"""Matches a time of day without a date, such as 7:10 or 071000."""


class _Titles(NamedTuple):
    """The column indexes of a track table. `north` equals `east` if one column holds both."""

    north: int
    east: int
    time: int
    day: int | None
    trip: int | None
    is_utc: bool


class WaylessTableError(ValueError):
    """A CSV table cannot be parsed as a GPS track. `reason` says why."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason


def table_trips(text: str) -> dict[str, list[TrackPoint]]:
    """Parse a CSV table and return the points of each trip, by trip name.

    Raises:
        WaylessTableError: the text is not CSV, a column is missing, or a row has no valid position
            and time.
    """
    titles, parting, start = _titled(text)
    rows = csv.reader(io.StringIO(text, newline=""), delimiter=parting)
    found: dict[str, list[TrackPoint]] = {}
    line = 0
    try:
        read = []
        for row in islice(rows, start, None):
            line = rows.line_num
            if not any(map(str.strip, row)) or not (
                row[titles.north].strip(" -") or row[titles.east].strip(" -")
            ):
                continue  # a receiver without a signal writes only the time
            if not any(map(str.isdigit, row[titles.north] + row[titles.east] + row[titles.time])):
                continue  # the header is repeated where the app restarted
            when = row[titles.time].strip()
            if titles.day is not None and _HOUR.fullmatch(when):
                when = f"{row[titles.day].strip()} {when}"
            name = "" if titles.trip is None else row[titles.trip]
            read.append((line, row[titles.north], row[titles.east], when, name))
        month_first = has_month_first([when for *_, when, _ in read])
        for number, north, east, when, name in read:
            line = number
            at_ms = ms_of(when, month_first=month_first, tz=UTC if titles.is_utc else None)
            found.setdefault(name, []).append(fix_of(*_place(titles, north, east), at_ms))
    except csv.Error:
        raise WaylessTableError("it is no CSV") from None
    except (ValueError, TypeError, OverflowError, IndexError):
        raise WaylessTableError(f"line {line} tells no place and time") from None
    return found


def _place(titles: _Titles, north: str, east: str) -> tuple[float, float]:
    """Parse (latitude, longitude) in degrees from two cells, or from one cell with both.

    Raises:
        ValueError: the cells do not contain coordinates.
    """
    if titles.north == titles.east:
        both = _BOTH.fullmatch(north.strip())
        if both is None:
            raise ValueError
        return float(both[1]), float(both[2])
    return _degrees(north), _degrees(east)


def _degrees(text: str) -> float:
    found = _DEGREES.fullmatch(text.strip())
    if found is None:
        raise ValueError
    is_minus = (found[1] == "-") != (found[3].upper() in {"S", "W"})
    return float(found[2].replace(",", ".")) * (-1 if is_minus else 1)


def _titled(text: str) -> tuple[_Titles, str, int]:
    """Find the header row of a CSV track.

    Returns the column indexes, the delimiter, and the number of rows before the first data row.

    Raises:
        WaylessTableError: a required column is missing.
    """
    head = text[:_HEAD_LETTERS]
    missing: list[str] = []
    for parting in sorted(_SEPARATORS, key=head.count, reverse=True):
        rows = csv.reader(io.StringIO(head, newline=""), delimiter=parting)
        try:
            for number, row in enumerate(islice(rows, _HEAD_ROWS), start=1):
                titles = _titles_in(row)
                if isinstance(titles, _Titles):
                    return titles, parting, number
                missing.append(titles)
        except csv.Error:
            continue
    # Report the missing column of the row that came closest to being a header.
    told = max(missing, key=_ORDER.index, default="lat")
    raise WaylessTableError(f"the column {told!r} is missing")


_HEAD_LETTERS: Final = 1 << 16
_ORDER: Final = ("lat", "lon", "time")


def _titles_in(row: Sequence[str]) -> _Titles | str:
    """Return the column indexes of a header row, or the name of the first missing column."""
    told = [folded(title) for title in row]

    def place(known: frozenset[str], but: Callable[[int], bool] = lambda _: False) -> int | None:
        fits = (at for at, said in enumerate(told) if known & set(said) and not but(at))
        return next(fits, None)

    north, east = place(_NORTH), place(_EAST)
    if north is None and east is None:
        north = east = place(_PLACE)
    day = place(_DATE)
    day = place(_DAY) if day is None else day
    time = place(_TIME, lambda at: at == day and len(told[at]) == 1)
    if time is None:
        time, day = place(_UTC) if place(_UTC) is not None else day, None
    if north is None:
        return "lat"
    if east is None:
        return "lon"
    if time is None:
        return "time"
    is_utc = any(_UTC & set(told[at]) for at in (time, day) if at is not None)
    trip = place(_TRIP)
    return _Titles(north, east, time, None if day == time else day, trip, is_utc)
