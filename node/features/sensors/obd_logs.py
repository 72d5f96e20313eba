"""Parses the CSV logs of OBD-II car apps, row by row as the files grow.

- Torque: one column per value, with longitude first. `-` and `∞` mark missing values.
- Car Scanner: either one value per row (SECONDS;PID;VALUE;UNITS;LATITUDE;LONGTITUDE) or one column
  per value. Times are seconds since midnight or since the start of the log, on the date in the file
  name.
- AndrOBD: one column per value. A missing value is omitted together with its comma, so it cannot be
  identified and the whole row is skipped.

Torque and AndrOBD repeat the header row when they restart.
"""

from __future__ import annotations

import csv
import re
from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta, timezone, tzinfo
from typing import Final, NamedTuple

from passby.node.features.rides.track_point_validation import ms_of
from passby.node.features.sensors.data_limits import POSITIONS_EVERY_S
from passby.node.features.sensors.quantities import converted
from passby.node.features.sensors.reading_types import (
    Measured,
    NoReading,
    PositionFix,
    SensorReading,
)
from passby.node.features.sensors.value_parsing import number_in
from passby.node.parsing.word_table_loader import lines_of, tables
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded

# The quantities that cars report, recognised by the localised names that apps use for them.
#
# Each quantity has a stable key, which is the same for every app and adapter.


class CarQuantity(NamedTuple):
    """A quantity that a car reports, with its default unit and patterns for its names.

    `named` matches the names in lower case and without accents. `but` excludes similar names that
    mean something else.
    """

    quantity: str
    unit: str
    named: re.Pattern[str]
    but: re.Pattern[str]


def _pattern(words: str) -> re.Pattern[str]:
    return re.compile("|".join(words.split()))


_TABLES: Final = tables(__file__)
_EXCLUDED_WORDS: Final = lines_of(_TABLES["words"])["not_now"]
CAR_QUANTITIES: Final[dict[str, CarQuantity]] = {
    key: CarQuantity(quantity, unit, _pattern(named), _pattern(but))
    for key, said in lines_of(_TABLES["quantities"].replace("<not_now>", _EXCLUDED_WORDS)).items()
    for kind, named, but in [said.split(" ; ")]
    for quantity, unit in [kind.split()]
}
"""The supported car quantities, by key.

`since_reset` is the distance driven since the fault codes were cleared, which most cars report.
"""


def car_quantity(name: str, unit: str) -> str:
    """Return the `CAR_QUANTITIES` key for a value name in a car app's log, or "" if unknown.

    Args:
        name: the name as the app writes it.
        unit: the unit as the app writes it. A name with an incompatible unit does not match.
    """
    text = folded(name)
    for key, spec in CAR_QUANTITIES.items():
        matches = spec.named.search(text) and not spec.but.search(text)
        if matches and converted(0, unit or spec.unit, spec.quantity) is not None:
            return key
    return ""


def car_title(key: str) -> str:
    """Return the translated display name for a key of `CAR_QUANTITIES`."""
    return {
        "speed": _("Speed"),
        "revolutions": _("Engine speed"),
        "coolant": _("Coolant"),
        "fuel": _("Fuel"),
        "odometer": _("Odometer"),
        "since_reset": _("Distance since fault codes were cleared"),
    }[key]


_SEPARATORS: Final = ",;\t|"
_NAME_WITH_UNIT: Final = re.compile(r"(.*?)\s*[(\[]([^()\[\]]*)[)\]]\s*")
_FILE_DATE: Final = re.compile(r"(20\d\d-\d\d-\d\d)(?:[ _T](\d\d)[-.:](\d\d)(?:[-.:](\d\d))?)?")
_OFFSET: Final = re.compile(r"(?:GMT|UTC)([+-])(\d\d):?(\d\d)")
_CLOCK: Final = re.compile(r"(\d{1,2}):(\d\d):(\d\d(?:[.,]\d+)?)")
_DAY_S: Final = 24 * 3600
_DAY_SECONDS_MAX: Final = 2 * _DAY_S
"""Upper bound for a time in seconds within a day. Larger numbers are Unix times."""


class _LogColumn(NamedTuple):
    """A value column of a car log: its index, its quantity key and the unit in its header."""

    at: int
    key: str
    unit: str


class _LogLayout(NamedTuple):
    """The layout of a car log, parsed from its header row.

    `name`, `value` and `unit` are column indexes for logs with one value per row. Otherwise `name`
    is None and `values` lists the value columns.
    """

    first: str
    width: int
    separator: str
    time: int
    zoned: int | None
    north: int | None
    east: int | None
    values: tuple[_LogColumn, ...]
    name: int | None
    value: int
    unit: int | None


def log_titles(line: str) -> _LogLayout | None:
    """Parse the header row of a car app's log, or return None if `line` is not one."""
    line = line.removeprefix("\ufeff")
    separator = max(_SEPARATORS, key=line.count)
    row = _split_row(line, separator)
    if row is None or len(row) < 2 or line.lstrip()[0] in "{[":
        return None
    titles = [folded(title).strip() for title in row]

    def find_column(*names: str) -> int | None:
        return next((index for index, title in enumerate(titles) if title in names), None)

    name, value = find_column("pid"), find_column("value")
    # Car Scanner has always misspelt longitude as "longtitude".
    latitude_column, longitude_column = (
        find_column("latitude", "lat"),
        find_column("longitude", "longtitude", "lon"),
    )
    values = []
    if name is None or value is None:
        columns = (_parse_column(index, title) for index, title in enumerate(row))
        values, name = [column for column in columns if column is not None], None
        if not values and (latitude_column is None or longitude_column is None):
            return None
    device_time = find_column("device time")
    return _LogLayout(
        first=row[0].strip(),
        width=len(row),
        separator=separator,
        time=0 if device_time is None else device_time,
        zoned=None if device_time is None else find_column("gps time"),
        north=latitude_column,
        east=longitude_column,
        values=tuple(values),
        name=name,
        value=value or 0,
        unit=find_column("units", "unit"),
    )


def _parse_column(index: int, title: str) -> _LogColumn | None:
    """Identify a column from a header such as "Speed (OBD)(km/h)", or return None."""
    match = _NAME_WITH_UNIT.fullmatch(title)
    name, unit = (match[1], match[2]) if match else (title, "")
    if unit in ("OBD", "ECU"):
        name, unit = title, ""  # the brackets hold the data source, not a unit
    key = car_quantity(name, unit)
    return _LogColumn(index, key, unit) if key and index else None


def _split_row(line: str, separator: str) -> list[str] | None:
    try:
        return next(csv.reader([line], delimiter=separator), None)
    except csv.Error:
        return None


def _log_start(file: str) -> datetime | None:
    """Parse the date, and the time if present, from a file name. Return None if undated."""
    day = _FILE_DATE.search(file)
    if day is None:
        return None
    hour, minute, second = (part or "00" for part in day.groups()[1:])
    try:
        return datetime.fromisoformat(f"{day[1]}T{hour}:{minute}:{second}")
    except ValueError:
        return None


class CarLog:
    """Parser for the rows that follow the header of one car log file.

    Args:
        source: the prefix of the sensor names, which is the same for all files of one app.
        file: the file name, which may contain the date.
        titles: the layout that `log_titles` parsed from the header.
        zone: the time zone for times that have none.
    """

    def __init__(self, source: str, file: str, titles: _LogLayout, zone: tzinfo) -> None:
        self._source = source
        self._layout = titles
        self._zone = zone
        self._log_start = _log_start(file)
        self._base: datetime | None = None
        self._last_s = 0.0
        self._last_fix_ms = 0

    def read(self, line: str) -> Iterator[Measured | NoReading]:
        """Yield the position and readings in a row, or a `NoReading` if the row is malformed.

        A repeated header only updates the layout. Positions are yielded at most once every
        `POSITIONS_EVERY_S` seconds of log time.
        """
        titles = self._layout
        row = _split_row(line, titles.separator)
        if row is None:
            yield NoReading(self._source, "not a valid table row")
            return
        if row and row[0].strip() == titles.first:
            self._layout = log_titles(line) or titles
            return
        if len(row) != titles.width:
            yield NoReading(self._source, "a value is missing, so the columns are ambiguous")
            return
        at_ms = self._row_time_ms(row)
        yield from self._position(row, at_ms)
        if titles.name is None:
            for column in titles.values:
                yield self._reading(column.key, row[column.at], column.unit, at_ms)
            return
        unit = "" if titles.unit is None else row[titles.unit]
        if key := car_quantity(row[titles.name], unit):
            yield self._reading(key, row[titles.value], unit, at_ms)

    def _reading(
        self, key: str, text: str, unit: str, at_ms: int | None
    ) -> SensorReading | NoReading:
        sensor, spec = f"{self._source}#{key}", CAR_QUANTITIES[key]
        value = number_in(text)
        if value is None:
            return NoReading(sensor, "nothing measured")
        return SensorReading(
            sensor=sensor,
            name=car_title(key),
            quantity=spec.quantity,
            value=value,
            unit=unit or spec.unit,
            at_ms=at_ms,
        )

    def _position(self, row: Sequence[str], at_ms: int | None) -> Iterator[PositionFix]:
        titles = self._layout
        if titles.north is None or titles.east is None or at_ms is None:
            return
        latitude, longitude = number_in(row[titles.north]), number_in(row[titles.east])
        # Until the first GPS fix, apps write (0, 0), which is in the ocean.
        has_fix = latitude is not None and longitude is not None and (latitude, longitude) != (0, 0)
        if not has_fix or at_ms - self._last_fix_ms < POSITIONS_EVERY_S * 1000:
            return
        assert latitude is not None
        assert longitude is not None
        if abs(latitude) <= 90 and abs(longitude) <= 180:
            self._last_fix_ms = at_ms
            yield PositionFix(
                sensor=self._source, latitude=latitude, longitude=longitude, at_ms=at_ms
            )

    def _row_time_ms(self, row: Sequence[str]) -> int | None:
        """Return the time of a row in Unix milliseconds, or None if it cannot be determined."""
        text, zone = row[self._layout.time].strip(), self._zone
        if self._layout.zoned is not None:
            # The device time keeps running without a GPS signal but has no zone, so take the zone
            # from the GPS time.
            offset = _OFFSET.search(row[self._layout.zoned])
            if offset is not None:
                utc_offset = timedelta(hours=int(offset[2]), minutes=int(offset[3]))
                zone = timezone(-utc_offset if offset[1] == "-" else utc_offset)
        clock_match = _CLOCK.fullmatch(text)
        seconds = number_in(text)
        if clock_match is not None:
            seconds = (
                int(clock_match[1]) * 3600
                + int(clock_match[2]) * 60
                + float(clock_match[3].replace(",", "."))
            )
        if seconds is not None and 0 <= seconds < _DAY_SECONDS_MAX:
            return self._from_relative_seconds(seconds)
        try:
            return ms_of(text, tz=zone)
        except (ValueError, TypeError, OverflowError):
            return None

    def _from_relative_seconds(self, seconds: float) -> int | None:
        """Convert seconds since midnight or since the log's start to Unix milliseconds.

        The first row decides which of the two the log uses. Returns None if the file name has no
        date.
        """
        started = self._log_start
        if not started:
            return None
        if self._base is None:
            midnight = started.replace(hour=0, minute=0, second=0)
            offset_from_start_s = abs((midnight - started).total_seconds() + seconds)
            self._base = started if seconds < offset_from_start_s else midnight
        elif seconds < self._last_s - _DAY_S / 2:
            self._base += timedelta(days=1)
        self._last_s = seconds
        moment = (self._base + timedelta(seconds=seconds)).replace(tzinfo=self._zone)
        return int(moment.timestamp() * 1000)
