"""View models for sensors in the web UI: formatted values and SVG charts of recent days."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta, tzinfo
from typing import Final, NamedTuple

from passby.node.features.items.responses import ItemJson
from passby.node.features.items.timeline import VESSELS, unit_of
from passby.node.features.sensors.api import SensorsFeature
from passby.node.features.sensors.quantities import QUANTITIES, converted
from passby.node.features.sensors.responses import ReadingBucketJson, SensorJson
from passby.node.web import formatting
from passby.node.web.request_context import RequestContext
from passby.protocol.i18n import gettext as _
from passby.protocol.units import Unit

DAYS: Final = 7
"""Number of days shown in a sensor chart. A week is enough to reveal a usage pattern."""
_WIDTH: Final = 700
_HEIGHT: Final = 150
_PADDING: Final = 8
"""Padding above and below the plotted data, so that the line is not clipped."""
_LABEL_HALF_WIDTH: Final = 20
"""Half the width of a weekday label, in chart coordinates."""
_DAY_MS: Final = 24 * 3_600_000
_GAP_MS: Final = 6 * 3_600_000
"""Longest interval between data points that is drawn without a gap in the chart."""
_PERCENT_MAX: Final = 100
_WEEKDAY_CHARS: Final = 2
_AMOUNT_UNITS: Final = {"amount": Unit.MILLILITRE.value, "weight": Unit.GRAM.value}
_DISPLAY_UNITS: Final = {"Cel": "°C", "1": ""}
"""Display forms of the UCUM units that are normally written differently."""


class PictureDay(NamedTuple):
    """A day on a sensor chart's x axis, with its labels and its lowest and highest value."""

    x: int
    short: str
    name: str
    low: str
    high: str


class BandChart(NamedTuple):
    """The geometry of an SVG chart of a sensor's readings over time.

    Attributes:
        band, line: SVG paths of the range from minimum to maximum, and of the mean.
        x, y: the position of the latest value.
        days: the days that have readings, oldest first.
    """

    band: str
    line: str
    x: int
    y: int
    days: Sequence[PictureDay]


class ShownSensor(NamedTuple):
    """View model of a registered sensor.

    Attributes:
        value: the formatted current value, or "" if there is no reading yet.
        when: the formatted age of that value.
        is_stale: whether the value is too old to count as current.
        doubt: why the latest reading was rejected, or "" if it was accepted.
        held_back: why a rule is not acting on the reading, or "" if no rule is held back.
        thing, path: the name and URL path of the measured item, or "" if there is none.
        picture: the chart, or None if it is not shown or there are no readings.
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
    picture: BandChart | None


async def sensors_of(visit: RequestContext, thing: ItemJson) -> list[ShownSensor]:
    """Return view models with charts for the sensors that measure an item.

    For an item measured in millilitres or grams, a percentage level is shown as an amount.
    """
    sensors = (await visit.node.feature(SensorsFeature).every())["sensors"]
    views = []
    for sensor in sensors:
        if sensor["thing"] == thing["id"]:
            view = await with_picture(visit, sensor)
            unit, value = unit_of(thing), sensor["value"]
            if sensor["quantity"] == "level" and value is not None and unit in VESSELS:
                amount_text = formatting.amount(round(thing["whole"] * value / 100), unit)
                view = view._replace(value=amount_text, title=f"{view.value}, {view.title}")
            views.append(view)
    return views


async def with_picture(visit: RequestContext, sensor: SensorJson) -> ShownSensor:
    """Build the view model, including the chart of recent days, from a sensor's API JSON."""
    details = await visit.node.feature(SensorsFeature).get(sensor["id"], DAYS)
    picture = band_picture(details["series"], sensor["quantity"], visit.now_ms, visit.zone)
    return shown_sensor(visit, sensor)._replace(picture=picture)


def shown_sensor(visit: RequestContext, sensor: SensorJson) -> ShownSensor:
    """Build the view model, without a chart, from a sensor's API JSON."""
    value, doubt, held_back = sensor["value"], sensor["doubt"] or "", sensor["held_back"]
    return ShownSensor(
        id=sensor["id"],
        title=sensor["title"],
        value="" if value is None else value_words(sensor["quantity"], value),
        when=_format_age(sensor["at_ms"] or 0, visit) if value is not None else "",
        is_stale=sensor["is_stale"],
        doubt=doubt,
        held_back=held_back if held_back != doubt else "",
        thing=sensor["thing_name"] or "",
        path=f"/at-home/{sensor['thing']}" if sensor["thing_name"] else "",
        picture=None,
    )


def _format_age(at_ms: int, visit: RequestContext) -> str:
    minutes = (visit.now_ms - at_ms) // 60_000
    if minutes < 1:
        return _("just now")
    if minutes < 60:  # an hour
        return _("{minutes} min ago", minutes=minutes)
    return formatting.ago(at_ms, visit.now_ms, visit.zone)


def value_words(quantity: str, value: float) -> str:
    """Format a sensor value with its quantity's unit, such as "18 %" or "15,100 km"."""
    if quantity in _AMOUNT_UNITS:
        return formatting.amount(round(value), _AMOUNT_UNITS[quantity])
    if quantity == "open":
        return _("open") if value else _("closed")
    unit = QUANTITIES[quantity].unit if quantity in QUANTITIES else ""
    # A no-break space keeps the number and its unit on one line.
    return f"{formatting.number(value)}\N{NO-BREAK SPACE}{_DISPLAY_UNITS.get(unit, unit)}".rstrip()


def measured_in(unit: str) -> Iterator[tuple[str, str]]:
    """Yield (key, translated label) for each selectable sensor quantity that fits `unit`."""
    names = {
        "level": _("fill level"),
        "amount": _("volume left (ml)"),
        "weight": _("measured weight"),
        "count": _("number of pieces"),
        "fuel": _("fuel"),
        "distance": _("kilometres"),
        "temperature": _("temperature"),
        "humidity": _("humidity"),
        "battery": _("sensor battery"),
        "energy": _("electricity used"),
    }
    return ((key, name) for key, name in names.items() if converted(1, unit, key) is not None)


def band_picture(
    series: Sequence[ReadingBucketJson], quantity: str, now_ms: int, zone: tzinfo
) -> BandChart | None:
    """Compute the chart of a sensor's last `DAYS` days, or None if there are no readings.

    Args:
        series: the aggregated readings from the API, oldest first.
        quantity: the measured quantity, see `sensors.quantities`.
        now_ms: the time at the right edge of the chart.
        zone: the time zone in which days begin and end.
    """
    if not series:
        return None
    from_ms = now_ms - DAYS * _DAY_MS
    low, high = min(bucket["low"] for bucket in series), max(bucket["high"] for bucket in series)
    is_percentage = quantity in QUANTITIES and QUANTITIES[quantity].unit == "%"
    bottom, top = (0.0, float(_PERCENT_MAX)) if is_percentage else (low, high)
    span = (top - bottom) or 1.0

    def x(at_ms: int) -> int:
        return min(max(round((at_ms - from_ms) * _WIDTH / (DAYS * _DAY_MS)), 0), _WIDTH)

    def y(value: float) -> int:
        return round(_PADDING + (top - value) * (_HEIGHT - 2 * _PADDING) / span)

    band, line = "", ""
    for segment in _parts(series):
        upper = [(x(bucket["at_ms"]), y(bucket["high"])) for bucket in segment]
        lower = [(x(bucket["at_ms"]), y(bucket["low"])) for bucket in reversed(segment)]
        band += f"{_path([*upper, *lower])}Z"
        line += _path([(x(bucket["at_ms"]), y(bucket["mean"])) for bucket in segment])
    last = series[-1]
    days = _chart_days(series, quantity, now_ms, zone)
    placed = [day._replace(x=x(day.x)) for day in days]
    # Omit labels that would be cut off at the edge of the chart.
    labelled = [
        day if _LABEL_HALF_WIDTH < day.x < _WIDTH - _LABEL_HALF_WIDTH else day._replace(short="")
        for day in placed
    ]
    return BandChart(band, line, x(last["at_ms"]), y(last["last"]), labelled)


def _path(points: Sequence[tuple[int, int]]) -> str:
    """Return SVG path data for a line through the points. A single point becomes a dot."""
    return "M" + "L".join(f"{x} {y}" for x, y in (*points, points[-1]))


def _parts(series: Sequence[ReadingBucketJson]) -> Iterator[Sequence[ReadingBucketJson]]:
    """Split a time series at every gap longer than `_GAP_MS`."""
    start = 0
    for index in range(1, len(series)):
        if series[index]["at_ms"] - series[index - 1]["at_ms"] > _GAP_MS:
            yield series[start:index]
            start = index
    yield series[start:]


def _chart_days(
    series: Sequence[ReadingBucketJson], quantity: str, now_ms: int, zone: tzinfo
) -> Iterator[PictureDay]:
    """Yield the recent days that have readings, with `x` set to noon in Unix milliseconds."""
    today = datetime.fromtimestamp(now_ms / 1000, zone)
    for days_ago in range(DAYS, -1, -1):
        midnight = datetime.combine(
            today.date() - timedelta(days=days_ago), datetime.min.time(), zone
        )
        from_ms = int(midnight.timestamp() * 1000)
        buckets = [bucket for bucket in series if from_ms <= bucket["at_ms"] < from_ms + _DAY_MS]
        if buckets:
            yield PictureDay(
                x=from_ms + _DAY_MS // 2,
                short=formatting.weekday(midnight)[:_WEEKDAY_CHARS],
                name=formatting.day(midnight, today),
                low=value_words(quantity, min(bucket["low"] for bucket in buckets)),
                high=value_words(quantity, max(bucket["high"] for bucket in buckets)),
            )
