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

from passby.node.features.rides.track_times import ms_of
from passby.node.features.sensors.quantities import converted
from passby.node.features.sensors.value_parsing import (
    POSITIONS_EVERY_S,
    Measured,
    NoReading,
    PositionFix,
    SensorReading,
    number_in,
)
from passby.node.parsing.table_loader import lines_of, tables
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
_NOT_NOW: Final = lines_of(_TABLES["words"])["not_now"]
CAR_QUANTITIES: Final[dict[str, CarQuantity]] = {
    key: CarQuantity(quantity, unit, _pattern(named), _pattern(but))
    for key, said in lines_of(_TABLES["quantities"].replace("<not_now>", _NOT_NOW)).items()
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
    for key, one in CAR_QUANTITIES.items():
        fits = one.named.search(text) and not one.but.search(text)
        if fits and converted(0, unit or one.unit, one.quantity) is not None:
            return key
    return ""


def car_title(key: str) -> str:
    """Return the translated display name for a key of `CAR_QUANTITIES`."""
    return {
        "speed": _("Speed"),
        "revolutions": _("Revolutions"),
        "coolant": _("Coolant"),
        "fuel": _("Fuel"),
        "odometer": _("Kilometres of the car"),
        "since_reset": _("Kilometres since faults were cleared"),
    }[key]


_SEPARATORS: Final = ",;\t|"
_UNIT: Final = re.compile(r"(.*?)\s*[(\[]([^()\[\]]*)[)\]]\s*")
_DAY: Final = re.compile(r"(20\d\d-\d\d-\d\d)(?:[ _T](\d\d)[-.:](\d\d)(?:[-.:](\d\d))?)?")
_OFFSET: Final = re.compile(r"(?:GMT|UTC)([+-])(\d\d):?(\d\d)")
_CLOCK: Final = re.compile(r"(\d{1,2}):(\d\d):(\d\d(?:[.,]\d+)?)")
_DAY_S: Final = 24 * 3600
_WITHIN_S: Final = 2 * _DAY_S
"""Upper bound for a time in seconds within a day. Larger numbers are Unix times."""


class _LogColumn(NamedTuple):
    """A value column of a car log: its index, its quantity key and the unit in its header."""

    at: int
    key: str
    unit: str


class _LogTitles(NamedTuple):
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


def log_titles(line: str) -> _LogTitles | None:
    """Parse the header row of a car app's log, or return None if `line` is not one."""
    line = line.removeprefix("\ufeff")
    separator = max(_SEPARATORS, key=line.count)
    row = _cells(line, separator)
    if row is None or len(row) < 2 or line.lstrip()[0] in "{[":
        return None
    titles = [folded(title).strip() for title in row]

    def place(*names: str) -> int | None:
        return next((at for at, title in enumerate(titles) if title in names), None)

    name, value = place("pid"), place("value")
    # Car Scanner has always misspelt longitude as "longtitude".
    north, east = place("latitude", "lat"), place("longitude", "longtitude", "lon")
    values = []
    if name is None or value is None:
        columns = (_column(at, title) for at, title in enumerate(row))
        values, name = [one for one in columns if one is not None], None
        if not values and (north is None or east is None):
            return None
    device = place("device time")
    return _LogTitles(
        first=row[0].strip(),
        width=len(row),
        separator=separator,
        time=0 if device is None else device,
        zoned=None if device is None else place("gps time"),
        north=north,
        east=east,
        values=tuple(values),
        name=name,
        value=value or 0,
        unit=place("units", "unit"),
    )


def _column(at: int, title: str) -> _LogColumn | None:
    """Identify a column from a header such as "Speed (OBD)(km/h)", or return None."""
    found = _UNIT.fullmatch(title)
    name, unit = (found[1], found[2]) if found else (title, "")
    if unit in ("OBD", "ECU"):
        name, unit = title, ""  # the brackets hold the data source, not a unit
    key = car_quantity(name, unit)
    return _LogColumn(at, key, unit) if key and at else None


def _cells(line: str, separator: str) -> list[str] | None:
    try:
        return next(csv.reader([line], delimiter=separator), None)
    except csv.Error:
        return None


def _began(file: str) -> datetime | None:
    """Parse the date, and the time if present, from a file name. Return None if undated."""
    day = _DAY.search(file)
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

    def __init__(self, source: str, file: str, titles: _LogTitles, zone: tzinfo) -> None:
        self._source = source
        self._titles = titles
        self._zone = zone
        self._began = _began(file)
        self._base: datetime | None = None
        self._last_s = 0.0
        self._fixed_ms = 0

    def read(self, line: str) -> Iterator[Measured | NoReading]:
        """Yield the position and readings in a row. A repeated header only updates the layout."""
        titles = self._titles
        row = _cells(line, titles.separator)
        if row is None:
            yield NoReading(self._source, "no row of a table")
            return
        if row and row[0].strip() == titles.first:
            self._titles = log_titles(line) or titles
            return
        if len(row) != titles.width:
            yield NoReading(self._source, "a value is missing, and nobody knows which")
            return
        at_ms = self._time(row)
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
        sensor, known = f"{self._source}#{key}", CAR_QUANTITIES[key]
        value = number_in(text)
        if value is None:
            return NoReading(sensor, "nothing measured")
        return SensorReading(
            sensor=sensor,
            name=car_title(key),
            quantity=known.quantity,
            value=value,
            unit=unit or known.unit,
            at_ms=at_ms,
        )

    def _position(self, row: Sequence[str], at_ms: int | None) -> Iterator[PositionFix]:
        titles = self._titles
        if titles.north is None or titles.east is None or at_ms is None:
            return
        north, east = number_in(row[titles.north]), number_in(row[titles.east])
        # Until the first GPS fix, apps write (0, 0), which is in the ocean.
        is_one = north is not None and east is not None and (north, east) != (0, 0)
        if not is_one or at_ms - self._fixed_ms < POSITIONS_EVERY_S * 1000:
            return
        assert north is not None
        assert east is not None
        if abs(north) <= 90 and abs(east) <= 180:
            self._fixed_ms = at_ms
            yield PositionFix(sensor=self._source, latitude=north, longitude=east, at_ms=at_ms)

    def _time(self, row: Sequence[str]) -> int | None:
        """Return the time of a row in Unix milliseconds, or None if it cannot be determined."""
        text, zone = row[self._titles.time].strip(), self._zone
        if self._titles.zoned is not None:
            # The device time keeps running without a GPS signal but has no zone, so take the zone
            # from the GPS time.
            offset = _OFFSET.search(row[self._titles.zoned])
            if offset is not None:
                span = timedelta(hours=int(offset[2]), minutes=int(offset[3]))
                zone = timezone(-span if offset[1] == "-" else span)
        clock = _CLOCK.fullmatch(text)
        seconds = number_in(text)
        if clock is not None:
            seconds = int(clock[1]) * 3600 + int(clock[2]) * 60 + float(clock[3].replace(",", "."))
        if seconds is not None and 0 <= seconds < _WITHIN_S:
            return self._of_day(seconds)
        try:
            return ms_of(text, tz=zone)
        except (ValueError, TypeError, OverflowError):
            return None

    def _of_day(self, seconds: float) -> int | None:
        """Convert seconds since midnight or since the log's start to Unix milliseconds.

        The first row decides which of the two the log uses. Returns None if the file name has no
        date.
        """
        began = self._began
        if not began:
            return None
        if self._base is None:
            midnight = began.replace(hour=0, minute=0, second=0)
            after_s = abs((midnight - began).total_seconds() + seconds)
            self._base = began if seconds < after_s else midnight
        elif seconds < self._last_s - _DAY_S / 2:
            self._base += timedelta(days=1)
        self._last_s = seconds
        at = (self._base + timedelta(seconds=seconds)).replace(tzinfo=self._zone)
        return int(at.timestamp() * 1000)
