"""What sensors say as pages show it: the value in words, and the last days as a picture."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta, tzinfo
from typing import Any, Final, NamedTuple

from passby.node.features.items.timeline import VESSELS, unit_of
from passby.node.features.sensors.api import SensorsFeature
from passby.node.features.sensors.quantities import QUANTITIES, converted
from passby.node.web import formatting
from passby.node.web.request_context import RequestContext
from passby.protocol.i18n import gettext as _
from passby.protocol.units import Unit

DAYS: Final = 7
"""Days of a picture: a habit shows in a week."""
_WIDE: Final = 700
_HIGH: Final = 150
_EDGE: Final = 8
"""Above and below the band, so that its line is whole."""
_ROOM: Final = 20
"""Half of the name of a day."""
_DAY_MS: Final = 24 * 3_600_000
_GAP_MS: Final = 6 * 3_600_000
"""Where a sensor said nothing for so long the band has a gap."""
_NEVER_MORE: Final = 100
_SHORT: Final = 2
_IN_UNITS: Final = {"amount": Unit.MILLILITRE.value, "weight": Unit.GRAM.value}
_WRITTEN: Final = {"Cel": "°C", "1": ""}
"""Units that people write otherwise."""


class PictureDay(NamedTuple):
    """A day below the picture, and its lowest and highest value."""

    x: int
    short: str
    name: str
    low: str
    high: str


class BandPicture(NamedTuple):
    """What a sensor said, from left to right.

    Attributes:
        band, line: paths: from the lowest to the highest value, and the mean.
        x, y: where the last value is.
        days: those in which it said something, the first first.
    """

    band: str
    line: str
    x: int
    y: int
    days: Sequence[PictureDay]


class ShownSensor(NamedTuple):
    """A sensor that is listened to.

    Attributes:
        value: what it says now, "" for nothing yet.
        when: since when.
        is_stale: that is too old to say anything about now.
        doubt: why its latest reading is not believed; "" if it is.
        held_back: why a rule does not act on it; "" for no such thing.
        thing, path: what it measures, "" for nothing that one has.
        picture: None where it is not shown, or nothing was said.
    """

    id: str
    title: str
    value: str
    when: str
    is_stale: bool
    doubt: str
    held_back: str
    thing: str
    path: str
    picture: BandPicture | None


async def sensors_of(visit: RequestContext, thing: dict[str, Any]) -> list[ShownSensor]:
    """Return the sensors that measure a thing, with their pictures; a level is an amount there."""
    every = (await visit.node.feature(SensorsFeature).every())["sensors"]
    found = []
    for one in every:
        if one["thing"] == thing["id"]:
            shown = await with_picture(visit, one)
            unit, value = unit_of(thing), one["value"]
            if one["quantity"] == "level" and value is not None and unit in VESSELS:
                much = formatting.amount(round(thing["whole"] * value / 100), unit)
                shown = shown._replace(value=much, title=f"{shown.value}, {shown.title}")
            found.append(shown)
    return found


async def with_picture(visit: RequestContext, sensor: dict[str, Any]) -> ShownSensor:
    """Return a sensor of the local API with the picture of its last days."""
    whole = await visit.node.feature(SensorsFeature).get(sensor["id"], DAYS)
    picture = band_picture(whole["series"], sensor["quantity"], visit.now_ms, visit.zone)
    return shown_sensor(visit, sensor)._replace(picture=picture)


def shown_sensor(visit: RequestContext, sensor: dict[str, Any]) -> ShownSensor:
    """Return a sensor of the local API."""
    value, doubt, held_back = sensor["value"], sensor["doubt"] or "", sensor["held_back"]
    return ShownSensor(
        id=sensor["id"],
        title=sensor["title"],
        value="" if value is None else value_words(sensor["quantity"], value),
        when=_age(sensor["at_ms"], visit) if value is not None else "",
        is_stale=sensor["is_stale"],
        doubt=doubt,
        held_back=held_back if held_back != doubt else "",
        thing=sensor["thing_name"] or "",
        path=f"/at-home/{sensor['thing']}" if sensor["thing_name"] else "",
        picture=None,
    )


def _age(at_ms: int, visit: RequestContext) -> str:
    minutes = (visit.now_ms - at_ms) // 60_000
    if minutes < 1:
        return _("just now")
    if minutes < 60:  # an hour
        return _("{minutes} min ago", minutes=minutes)
    return formatting.ago(at_ms, visit.now_ms, visit.zone)


def value_words(quantity: str, value: float) -> str:
    """Return a value in the unit of its quantity for people: "18 %", "200 ml", "15,100 km"."""
    if quantity in _IN_UNITS:
        return formatting.amount(round(value), _IN_UNITS[quantity])
    if quantity == "open":
        return _("open") if value else _("closed")
    unit = QUANTITIES[quantity].unit if quantity in QUANTITIES else ""
    # A number and its unit stay in one line.
    return f"{formatting.number(value)}\N{NO-BREAK SPACE}{_WRITTEN.get(unit, unit)}".rstrip()


def measured_in(unit: str) -> Iterator[tuple[str, str]]:
    """Yield what can be measured in a unit, each by its key and its name."""
    names = {
        "level": _("how full it is"),
        "amount": _("how many millilitres are left"),
        "weight": _("how heavy it is"),
        "count": _("how many pieces there are"),
        "fuel": _("fuel"),
        "distance": _("kilometres"),
        "temperature": _("temperature"),
        "humidity": _("humidity"),
        "battery": _("its own battery"),
        "energy": _("electricity used"),
    }
    return ((key, name) for key, name in names.items() if converted(1, unit, key) is not None)


def band_picture(
    series: Sequence[dict[str, Any]], quantity: str, now_ms: int, zone: tzinfo
) -> BandPicture | None:
    """Return the picture of the last days; None if nothing was said in them.

    Args:
        series: of the local API, the oldest first.
        quantity: what is measured, see `sensors.quantities`.
        now_ms: the right edge.
        zone: of the days.
    """
    if not series:
        return None
    from_ms = now_ms - DAYS * _DAY_MS
    low, high = min(one["low"] for one in series), max(one["high"] for one in series)
    is_share = quantity in QUANTITIES and QUANTITIES[quantity].unit == "%"
    bottom, top = (0.0, float(_NEVER_MORE)) if is_share else (low, high)
    span = (top - bottom) or 1.0

    def x(at_ms: int) -> int:
        return min(max(round((at_ms - from_ms) * _WIDE / (DAYS * _DAY_MS)), 0), _WIDE)

    def y(value: float) -> int:
        return round(_EDGE + (top - value) * (_HIGH - 2 * _EDGE) / span)

    band, line = "", ""
    for part in _parts(series):
        upper = [(x(one["at_ms"]), y(one["high"])) for one in part]
        lower = [(x(one["at_ms"]), y(one["low"])) for one in reversed(part)]
        band += f"{_path([*upper, *lower])}Z"
        line += _path([(x(one["at_ms"]), y(one["mean"])) for one in part])
    last = series[-1]
    days = _days(series, quantity, now_ms, zone)
    placed = [day._replace(x=x(day.x)) for day in days]
    # At an edge half of a name would be cut off.
    shown = [day if _ROOM < day.x < _WIDE - _ROOM else day._replace(short="") for day in placed]
    return BandPicture(band, line, x(last["at_ms"]), y(last["last"]), shown)


def _path(points: Sequence[tuple[int, int]]) -> str:
    """Return a line through points; of a single one it is a dot."""
    return "M" + "L".join(f"{x} {y}" for x, y in (*points, points[-1]))


def _parts(series: Sequence[dict[str, Any]]) -> Iterator[Sequence[dict[str, Any]]]:
    """Yield what was said without a gap."""
    begin = 0
    for at in range(1, len(series)):
        if series[at]["at_ms"] - series[at - 1]["at_ms"] > _GAP_MS:
            yield series[begin:at]
            begin = at
    yield series[begin:]


def _days(
    series: Sequence[dict[str, Any]], quantity: str, now_ms: int, zone: tzinfo
) -> Iterator[PictureDay]:
    """Yield the days in which something was said; `x` is their noon, Unix milliseconds."""
    today = datetime.fromtimestamp(now_ms / 1000, zone)
    for back in range(DAYS, -1, -1):
        begin = datetime.combine(today.date() - timedelta(days=back), datetime.min.time(), zone)
        from_ms = int(begin.timestamp() * 1000)
        said = [one for one in series if from_ms <= one["at_ms"] < from_ms + _DAY_MS]
        if said:
            yield PictureDay(
                x=from_ms + _DAY_MS // 2,
                short=formatting.weekday(begin)[:_SHORT],
                name=formatting.day(begin, today),
                low=value_words(quantity, min(one["low"] for one in said)),
                high=value_words(quantity, max(one["high"] for one in said)),
            )
