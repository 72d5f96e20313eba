"""Forecasts when inventory items will run out, from sensor readings or item histories."""

from __future__ import annotations

import logging
import math
from collections.abc import Callable, Iterable, Sequence
from typing import Final, NamedTuple

import numpy as np
import trio

from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.features.items.inventory import Inventory, OwnThing
from passby.node.features.learning.training_data import DAY_MS
from passby.node.features.sensors.registry import Sensors, SensorStatus
from passby.node.features.sensors.rule_conditions import AMOUNTS, RunsOut
from passby.protocol.errors import LocalError
from passby.protocol.item_events import BEGINNINGS, LEAVING, ONWARD, ItemEventKind, LifeStep

SUPPLIES_EVERY_S: Final = 6 * 3600
"""Seconds between updates of the depletion forecasts. Supplies last for days, so this is enough."""
SUPPLIES_MAX: Final = 1_000
"""Maximum number of inventory items to forecast, newest first.

A household has no more than this, and an update then takes about a second.
"""

# The depletion model predicts the day on which an item runs out, with an interval around it.
#
# Consumption is modelled as a gamma process: it is never negative, and has a few days of heavy use
# and many of light use. The rate and variance are estimated from the drops between successive
# levels, with recent months weighted most. A rise is a refill and is ignored.

FALLS_MIN: Final = 4
"""Minimum number of drops in level needed for a forecast. Two drops could be one spilt glass."""
USE_DAYS: Final = 60.0
"""Half-life in days of the weight of past consumption, since habits change with the seasons."""
FAR_DAYS: Final = 730.0
"""Maximum depletion forecast in days. Beyond two years, the exact date does not matter."""
BAND: Final = (0.05, 0.5, 0.95)
_BISECTION_STEPS: Final = 40
_LARGE_SHAPE: Final = 600


class Level(NamedTuple):
    """The quantity of an item that remained at one point in time.

    Attributes:
        day: the time in fractional days since an arbitrary epoch.
        left: the remaining quantity, in any consistent unit.
    """

    day: float
    left: float


def _gamma_above(shape: float, x: float) -> float:
    """Return P(X > x) for a gamma variable X with the given shape and scale 1, to within 1e-5.

    Uses the series in DLMF 8.7.1. For large shapes, where that series is long, uses the cube-root
    approximation of Wilson and Hilferty (1931).
    """
    if x <= 0:
        return 1.0
    if shape > _LARGE_SHAPE:
        return math.erfc((math.cbrt(x / shape) - 1 + 1 / (9 * shape)) * math.sqrt(4.5 * shape)) / 2
    if x > shape + 10 * math.sqrt(shape) + 30:
        return 0.0
    total = term = 1.0
    step = shape
    while term > 1e-12 * total:
        step += 1
        term *= x / step
        total += term
    return 1 - total * math.exp(shape * math.log(x) - x - math.lgamma(shape + 1))


def runs_out(levels: Sequence[Level]) -> RunsOut | None:
    """Forecast the days until an item runs out, counted from its last recorded level.

    The result has the 5%, 50% and 95% quantiles, each capped at `FAR_DAYS`. Returns None if fewer
    than `FALLS_MIN` drops in level have been recorded.

    Args:
        levels: the item's recorded levels, oldest first.
    """
    if len(levels) <= FALLS_MIN:
        return None
    day, left = np.array(levels, float).T
    durations, used = np.diff(day), -np.diff(left)
    is_fall = (used >= 0) & (durations > 0)
    durations, used, end_days = durations[is_fall], used[is_fall], day[1:][is_fall]
    if (used > 0).sum() < FALLS_MIN:
        return None
    weights = 0.5 ** ((day[-1] - end_days) / USE_DAYS)
    days = float((weights * durations).sum())
    rate = float((weights * used).sum()) / days
    variance = float((weights * (used - rate * durations) ** 2).sum()) / days
    # Inflate the variance for the uncertainty of the rate itself, which matters more the further
    # ahead we forecast.
    days_left = left[-1] / rate
    variance *= 1 + days_left / days
    scale = max(variance / rate, 1e-9 * rate)

    def quantile_day(probability: float) -> float:
        lower, upper = 0.0, FAR_DAYS
        for _ in range(_BISECTION_STEPS):
            middle = (lower + upper) / 2
            if _gamma_above(max(rate * middle / scale, 1e-12), left[-1] / scale) < probability:
                lower = middle
            else:
                upper = middle
        return upper

    return RunsOut(*(quantile_day(probability) for probability in BAND))


log = logging.getLogger(__name__)
_SENSOR_HISTORY_DAYS: Final = 180
"""Days of sensor history used for a forecast. With more, winter use would skew a summer forecast.
"""
_LEVEL_QUANTITIES: Final = frozenset({"level", "fuel", *AMOUNTS.values()})


class DepletionForecaster:
    """Maintains forecasts of when each item in the inventory will run out.

    Args:
        things: the user's inventory.
        sensors: the sensors that measure the items' levels.
        clock: returns the current time in Unix milliseconds.
    """

    def __init__(self, things: Inventory, sensors: Sensors, clock: Clock) -> None:
        self._things = things
        self._sensors = sensors
        self._clock = clock
        self._forecasts: dict[bytes, tuple[int, RunsOut]] = {}
        """Maps an item's ID to the time of its forecast in Unix milliseconds, and the forecast."""
        self.on_found = Callbacks[Callable[[], None]]()
        """Callbacks invoked after each update of the forecasts."""

    def lasts(self, thing: bytes) -> RunsOut | None:
        """Return the days from now until the item with this ID runs out, as an interval.

        Returns None if there is no forecast for the item.
        """
        if (forecast := self._forecasts.get(thing)) is None:
            return None
        elapsed_days = (self._clock() - forecast[0]) / DAY_MS
        return RunsOut(*(max(days - elapsed_days, 0.0) for days in forecast[1]))

    async def run(self) -> None:
        """Update the forecasts every `SUPPLIES_EVERY_S` seconds, until cancelled."""
        while True:
            try:
                await self.look()
            except LocalError as error:
                log.warning("could not forecast when supplies run out: %s", error)
            await trio.sleep(SUPPLIES_EVERY_S)

    async def look(self) -> None:
        """Recompute the forecasts for the items that the user has, and invoke `on_found`."""
        sensors_by_item = {
            level_sensor.said.thing: level_sensor
            for level_sensor in self._sensors.every()
            if level_sensor.said.quantity in _LEVEL_QUANTITIES
        }
        now_ms = self._clock()
        items = [item for item in self._things.every() if item.is_here][-SUPPLIES_MAX:]
        unmeasured = [item for item in items if item.id not in sensors_by_item]
        recorded = await self._things.over_lives(
            unmeasured,
            lambda histories: [(thing.id, written_levels(steps)) for thing, steps in histories],
        )
        levels = dict(recorded)
        for thing in items:
            if (sensor := sensors_by_item.get(thing.id)) is not None:
                levels[thing.id] = await self._sensor_levels(sensor, now_ms)
        forecasts = await trio.to_thread.run_sync(lambda: _forecast_items(items, levels, now_ms))
        self._forecasts = {thing: (now_ms, days) for thing, days in forecasts}
        for callback in self.on_found:
            callback()

    async def _sensor_levels(self, sensor: SensorStatus, now_ms: int) -> list[Level]:
        series = await self._sensors.series(
            sensor.name, now_ms - _SENSOR_HISTORY_DAYS * DAY_MS, now_ms
        )
        # Date each day's last reading at the end of that day. Today's bucket is incomplete, so it
        # is replaced by the current reading.
        levels = [Level(bucket.at_s * 1000 / DAY_MS + 1, bucket.last) for bucket in series]
        today = now_ms / DAY_MS
        levels = [level for level in levels if level.day < today]
        if sensor.steady is None or sensor.is_stale:
            return levels
        return [*levels, Level(today, sensor.steady)]


def written_levels(steps: Iterable[LifeStep]) -> list[Level]:
    """Return the remaining quantity after each event in an item's history that affects it."""
    levels: list[Level] = []
    remaining = 0
    for step in steps:
        event = step.event
        if event.kind in BEGINNINGS | ONWARD:
            remaining = event.amount
        elif event.kind in LEAVING:
            remaining -= event.amount
        elif event.kind is ItemEventKind.MERGED:
            remaining += event.amount
        else:
            continue
        levels.append(Level(event.at_ms / DAY_MS, remaining))
    return levels


def _forecast_items(
    things: Sequence[OwnThing], levels: dict[bytes, list[Level]], now_ms: int
) -> list[tuple[bytes, RunsOut]]:
    forecasts = []
    for thing in things:
        item_levels = levels.get(thing.id, [])
        if (days := runs_out(item_levels)) is not None:
            elapsed_days = now_ms / DAY_MS - item_levels[-1].day
            forecasts.append((thing.id, RunsOut(*(max(day - elapsed_days, 0.0) for day in days))))
    return forecasts
