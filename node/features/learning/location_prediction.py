"""Where this person may be in the next hour, from positions that never leave the node."""

from __future__ import annotations

import logging
from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Mapping
from datetime import datetime, tzinfo
from itertools import pairwise
from typing import Final, NamedTuple

import numpy as np
import trio

from passby.geo.cells import cell_at, parent_at
from passby.geo.route_corridor import Fix
from passby.node.clock import Clock
from passby.node.features.learning.model_selection import chosen
from passby.node.features.learning.trained_models import JudgedModel
from passby.node.features.sensors.registry import Sensors
from passby.protocol.errors import LocalError

PLACES_EVERY_S: Final = 3600
"""Where somebody is changes by the hour; learning it from four weeks takes some milliseconds."""

# Where somebody will be in the next hour, from their own places of before.
#
# Several habits are asked: where one goes from here, where from here at this hour, where one is
# at this hour of such a day, and where one mostly is. Each answers with what it counted, and is
# believed the more, the better it told the places that came. No place leaves the node.

NEW_PLACE: Final = 0.02
"""The chance left for a place that was never seen before, whatever the habits say."""
_NEAR_HOURS: Final = ((0, 1.0), (-1, 0.5), (1, 0.5))
"""Who is at work at nine is likely to be there at ten."""
_WEEKEND: Final = 5


class Stay(NamedTuple):
    """Where somebody was in an hour.

    Attributes:
        hour: hours since 1970, on the wall clock there.
        cell: the place.
    """

    hour: int
    cell: int


def _day_hour(hour: int) -> int:
    return hour % 24


def _is_weekend(hour: int) -> bool:
    # 1 January 1970 was a Thursday.
    return (hour // 24 + 3) % 7 >= _WEEKEND


_Key = Callable[[int, int], Hashable]
_HABITS: Final[Mapping[str, tuple[_Key, bool]]] = {
    # name: (what is alike of a place and the hour to come, whether near hours count as well)
    "from here": (lambda cell, _: cell, False),
    "from here at this hour": (lambda cell, hour: (cell, _day_hour(hour)), True),
    "at this hour": (lambda _, hour: (_is_weekend(hour), _day_hour(hour)), True),
    "mostly": (lambda _, __: None, False),
}


class Whereabouts:
    """Learns from one stay after the other, and tells the next."""

    def __init__(self) -> None:
        self._counts: dict[str, dict[Hashable, dict[int, float]]] = {
            name: defaultdict(lambda: defaultdict(float)) for name in _HABITS
        }
        self._believed = dict.fromkeys((*_HABITS, "stay"), 1.0)
        self._last: Stay | None = None

    def learn(self, stays: Iterable[Stay]) -> None:
        """Take in stays, in order of time."""
        for stay in stays:
            if self._last is not None:
                self._learn(self._last, stay)
            self._last = stay

    def _learn(self, before: Stay, stay: Stay) -> None:
        told = self._told(before.cell, stay.hour)
        total = sum(self._believed[name] * told[name].get(stay.cell, 0.0) for name in told)
        if total > 0:
            for name, chances in told.items():
                share = self._believed[name] * chances.get(stay.cell, 0.0) / total
                self._believed[name] += share
        for name, (key, near) in _HABITS.items():
            for later, weight in _NEAR_HOURS if near else _NEAR_HOURS[:1]:
                self._counts[name][key(before.cell, stay.hour + later)][stay.cell] += weight

    def _told(self, cell: int, hour: int) -> dict[str, dict[int, float]]:
        told: dict[str, dict[int, float]] = {"stay": {cell: 1.0}}
        for name, (key, _) in _HABITS.items():
            counts = self._counts[name].get(key(cell, hour))
            if counts:
                total = sum(counts.values())
                told[name] = {place: count / total for place, count in counts.items()}
        return told

    def next(self, cell: int, hour: int) -> dict[int, float]:
        """Return the chance of each place, for who is at `cell` now, in the hour `hour`.

        They add up to 1 - NEW_PLACE: the rest is for places never seen.
        """
        told = self._told(cell, hour)
        believed = sum(self._believed[name] for name in told)
        found: dict[int, float] = defaultdict(float)
        for name, chances in told.items():
            for place, chance in chances.items():
                found[place] += (1 - NEW_PLACE) * chance * self._believed[name] / believed
        return dict(found)


PLACE_RESOLUTION: Final = 7
"""Some 5 km²: a quarter of a town."""
LIKELY: Final = 0.2
"""A place with a smaller chance is no plan."""
UNSEEN_PLACES: Final = 1_000
"""Among so many the chance of a place never seen is shared."""
MODEL, LAST, COMMONEST = "model", "last place", "commonest place"
_HOUR_MS: Final = 3_600_000
_EPOCH: Final = datetime(1970, 1, 1)  # noqa: DTZ001  # as a wall clock shows it
_JUDGED_FROM: Final = 3 / 5
log = logging.getLogger(__name__)


class NextPlaces:
    """Learns where somebody goes, and says where they may be in an hour.

    Args:
        sensors: know where they were.
        clock: returns Unix milliseconds.
        zone: of this machine.
    """

    def __init__(self, sensors: Sensors, clock: Clock, zone: tzinfo) -> None:
        self._sensors = sensors
        self._clock = clock
        self._zone = zone
        self._learnt = Whereabouts()
        self._last: Stay | None = None
        self.judged = JudgedModel("ways", "log loss", {}, "", 0)

    async def run(self) -> None:
        """Learn every PLACES_EVERY_S, until cancelled."""
        while True:
            try:
                await self.learn()
            except LocalError as error:
                log.warning("nobody can say where you will be: %s", error)
            await trio.sleep(PLACES_EVERY_S)

    async def learn(self) -> None:
        tracks = await self._sensors.tracks()
        stays = stays_of([point for track in tracks for point in track], self._zone)
        self.judged, self._learnt = await trio.to_thread.run_sync(judged_places, stays)
        self._last = stays[-1] if stays else None

    def likely(self) -> dict[int, float]:
        """Return the places of the next hour with their chance, the likeliest first.

        None that is left out has a chance of LIKELY. Empty while what was learnt is no better than
        the simplest guess, or if nobody knows where the person is now.
        """
        hour = hour_at(self._clock(), self._zone)
        if self.judged.used != MODEL or self._last is None or hour - self._last.hour > 1:
            return {}
        told = self._learnt.next(self._last.cell, hour + 1)
        return {
            cell: chance
            for cell, chance in sorted(told.items(), key=lambda one: -one[1])
            if chance >= LIKELY
        }


def hour_at(at_ms: int, zone: tzinfo) -> int:
    """Return the hours since 1970 on the wall clock of a zone."""
    local = datetime.fromtimestamp(at_ms / 1000, zone).replace(tzinfo=None)
    return int((local - _EPOCH).total_seconds()) // 3600


def stays_of(track: list[Fix], zone: tzinfo) -> list[Stay]:
    """Return where somebody was at the end of each hour that is known, in order of time."""
    last: dict[int, Fix] = {}
    for point in sorted(track, key=lambda point: point[2]):
        last[point[2] // _HOUR_MS] = point
    return [
        Stay(hour_at(at_ms, zone), parent_at(cell_at(north, east), PLACE_RESOLUTION))
        for north, east, at_ms in last.values()
    ]


def judged_places(stays: list[Stay]) -> tuple[JudgedModel, Whereabouts]:
    """Learn from stays, and judge that on the last two fifths of the days, each unseen until then.

    Beside it stand two guesses: who is here stays here, as often as they did so far; and one is
    where one mostly is.
    """
    learnt, seen, same = Whereabouts(), Counter[int](), [1, 1]
    days = sorted({stay.hour // 24 for stay in stays})
    lost: dict[str, list[float]] = {MODEL: [], LAST: [], COMMONEST: []}
    learnt.learn(stays[:1])
    for before, stay in pairwise(stays):
        if stay.hour // 24 >= days[int(len(days) * _JUDGED_FROM)]:
            often = seen[stay.cell] / max(seen.total(), 1)
            stays_put = same[0] / sum(same)
            guess = stays_put if stay.cell == before.cell else (1 - stays_put) * often
            lost[MODEL].append(_nats(learnt.next(before.cell, stay.hour).get(stay.cell, 0.0)))
            lost[LAST].append(_nats((1 - NEW_PLACE) * guess))
            lost[COMMONEST].append(_nats((1 - NEW_PLACE) * often))
        learnt.learn([stay])
        seen[stay.cell] += 1
        same[stay.cell != before.cell] += 1
    if not lost[MODEL]:
        return JudgedModel("ways", "log loss", {}, "", 0), learnt
    results = {name: round(float(np.mean(each)), 3) for name, each in lost.items()}
    best = min((LAST, COMMONEST), key=results.__getitem__)
    gains = np.array(lost[best]) - np.array(lost[MODEL])
    used = chosen(MODEL, best, gains)
    return JudgedModel("ways", "log loss", results, used, len(gains)), learnt


def _nats(chance: float) -> float:
    return -float(np.log(max(chance, NEW_PLACE / UNSEEN_PLACES)))
