"""Predicts where the user will be in the next hour, from positions that never leave the node."""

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
from passby.node.features.learning.demand_forecast_models import chosen
from passby.node.features.learning.trained_models import ModelEvaluation
from passby.node.features.sensors.registry import Sensors
from passby.node.parsing import times as _times
from passby.protocol.errors import LocalError

PLACES_EVERY_S: Final = 3600
"""Seconds between training runs of the location model. Four weeks of data take milliseconds."""

# The location model is a weighted mixture of simple predictors, trained on the user's own history.
#
# The predictors count where the user went next from this cell, where they went from this cell at
# this hour, where they were at this hour on a weekday or weekend, and where they are overall. A
# further predictor assumes that the user stays put. Each predictor gains weight according to how
# well it predicted the cells that followed.

NEW_PLACE: Final = 0.02
"""Probability reserved for cells that the user has never visited, whatever the predictors say."""
_NEAR_HOURS: Final = ((0, 1.0), (-1, 0.5), (1, 0.5))
"""Pairs of (hour offset, weight) that spread each observation over the adjacent hours.

Someone who is at work at nine is likely to be there at ten as well.
"""
_SATURDAY: Final = 5


class Stay(NamedTuple):
    """The user's location during one hour.

    Attributes:
        hour: hours since 1970 in local wall-clock time.
        cell: the H3 cell of the location.
    """

    hour: int
    cell: int


def _hour_of_day(hour: int) -> int:
    return hour % 24


def _is_weekend(hour: int) -> bool:
    # 1 January 1970 was a Thursday.
    return (hour // 24 + 3) % 7 >= _SATURDAY


_ContextKey = Callable[[int, int], Hashable]
_PREDICTORS: Final[Mapping[str, tuple[_ContextKey, bool]]] = {
    # name: (context key for the current cell and the next hour, whether adjacent hours count too)
    "from here": (lambda cell, _: cell, False),
    "from here at this hour": (lambda cell, hour: (cell, _hour_of_day(hour)), True),
    "at this hour": (lambda _, hour: (_is_weekend(hour), _hour_of_day(hour)), True),
    "mostly": (lambda _, __: None, False),
}


class LocationModel:
    """Online mixture model that predicts the user's next cell from their hourly locations."""

    def __init__(self) -> None:
        self._counts: dict[str, dict[Hashable, dict[int, float]]] = {
            name: defaultdict(lambda: defaultdict(float)) for name in _PREDICTORS
        }
        self._weights = dict.fromkeys((*_PREDICTORS, "stay"), 1.0)
        self._last: Stay | None = None

    def learn(self, stays: Iterable[Stay]) -> None:
        """Update the model with further hourly locations, which must be in chronological order."""
        for stay in stays:
            if self._last is not None:
                self._update(self._last, stay)
            self._last = stay

    def _update(self, previous: Stay, stay: Stay) -> None:
        predictions = self._predictions(previous.cell, stay.hour)
        total = sum(
            self._weights[name] * predictions[name].get(stay.cell, 0.0) for name in predictions
        )
        if total > 0:
            for name, probabilities in predictions.items():
                responsibility = self._weights[name] * probabilities.get(stay.cell, 0.0) / total
                self._weights[name] += responsibility
        for name, (key, smooth) in _PREDICTORS.items():
            for offset, weight in _NEAR_HOURS if smooth else _NEAR_HOURS[:1]:
                self._counts[name][key(previous.cell, stay.hour + offset)][stay.cell] += weight

    def _predictions(self, cell: int, hour: int) -> dict[str, dict[int, float]]:
        predictions: dict[str, dict[int, float]] = {"stay": {cell: 1.0}}
        for name, (key, _) in _PREDICTORS.items():
            counts = self._counts[name].get(key(cell, hour))
            if counts:
                total = sum(counts.values())
                predictions[name] = {place: count / total for place, count in counts.items()}
        return predictions

    def next(self, cell: int, hour: int) -> dict[int, float]:
        """Return the probability of each cell at `hour`, given that the user is now in `cell`.

        The probabilities sum to `1 - NEW_PLACE`. The remainder is for cells never visited.
        """
        predictions = self._predictions(cell, hour)
        total_weight = sum(self._weights[name] for name in predictions)
        mixture: dict[int, float] = defaultdict(float)
        for name, probabilities in predictions.items():
            for place, probability in probabilities.items():
                mixture[place] += (1 - NEW_PLACE) * probability * self._weights[name] / total_weight
        return dict(mixture)


PLACE_RESOLUTION: Final = 7
"""H3 resolution of predicted locations. A cell is about 5 km², the size of a town district."""
LIKELY: Final = 0.2
"""Minimum probability for a predicted location to be shown to the user."""
UNSEEN_PLACES: Final = 1_000
"""Assumed number of unvisited cells, which share the probability `NEW_PLACE` in the log loss."""
MODEL, LAST, COMMONEST = "model", "last place", "commonest place"
_HOUR_MS: Final = 3_600_000
_EPOCH: Final = datetime(1970, 1, 1)  # noqa: DTZ001 - local wall-clock time
_TEST_SPLIT: Final = 3 / 5
log = logging.getLogger(__name__)


class NextPlaces:
    """Retrains the location model periodically and predicts where the user will be in an hour.

    Args:
        sensors: the source of the user's recorded positions.
        clock: returns the current time in Unix milliseconds.
        zone: a fixed time zone, or None to follow the account's.
    """

    def __init__(self, sensors: Sensors, clock: Clock, zone: tzinfo | None) -> None:
        self._sensors = sensors
        self._clock = clock
        self._zone = zone
        self._model = LocationModel()
        self._last: Stay | None = None
        self.judged = ModelEvaluation("ways", "log loss", {}, "", 0)

    async def run(self) -> None:
        """Retrain the location model every `PLACES_EVERY_S` seconds, until cancelled."""
        while True:
            try:
                await self.learn()
            except LocalError as error:
                log.warning("could not predict your location: %s", error)
            await trio.sleep(PLACES_EVERY_S)

    async def learn(self) -> None:
        tracks = await self._sensors.tracks()
        stays = stays_of(
            [point for track in tracks for point in track], self._zone or _times.local_zone()
        )
        self.judged, self._model = await trio.to_thread.run_sync(judged_places, stays)
        self._last = stays[-1] if stays else None

    def likely(self) -> dict[int, float]:
        """Return the user's likely cells in the next hour with their probabilities, highest first.

        Cells with a probability below `LIKELY` are omitted. The result is empty if the model does
        not beat the baselines, or if no position is known for the current or previous hour.
        """
        hour = hour_at(self._clock(), self._zone or _times.local_zone())
        if self.judged.used != MODEL or self._last is None or hour - self._last.hour > 1:
            return {}
        probabilities = self._model.next(self._last.cell, hour + 1)
        return {
            cell: probability
            for cell, probability in sorted(probabilities.items(), key=lambda pair: -pair[1])
            if probability >= LIKELY
        }


def hour_at(at_ms: int, zone: tzinfo) -> int:
    """Convert Unix milliseconds to whole hours since 1970 in the wall-clock time of `zone`."""
    local = datetime.fromtimestamp(at_ms / 1000, zone).replace(tzinfo=None)
    return int((local - _EPOCH).total_seconds()) // 3600


def stays_of(track: list[Fix], zone: tzinfo) -> list[Stay]:
    """Reduce a position track to the last known cell of each hour, in chronological order."""
    last_fix_by_hour: dict[int, Fix] = {}
    for point in sorted(track, key=lambda point: point[2]):
        last_fix_by_hour[point[2] // _HOUR_MS] = point
    return [
        Stay(hour_at(at_ms, zone), parent_at(cell_at(latitude, longitude), PLACE_RESOLUTION))
        for latitude, longitude, at_ms in last_fix_by_hour.values()
    ]


def judged_places(stays: list[Stay]) -> tuple[ModelEvaluation, LocationModel]:
    """Train the location model on hourly locations, and return its evaluation and the model.

    The model is scored by log loss on the last two fifths of the days, predicting each location
    before learning from it. It is compared with two baselines. One predicts that the user stays put
    as often as they have so far. The other predicts each cell by its overall frequency.
    """
    model, visits, stay_and_move_counts = LocationModel(), Counter[int](), [1, 1]
    days = sorted({stay.hour // 24 for stay in stays})
    losses: dict[str, list[float]] = {MODEL: [], LAST: [], COMMONEST: []}
    model.learn(stays[:1])
    for previous, stay in pairwise(stays):
        if stay.hour // 24 >= days[int(len(days) * _TEST_SPLIT)]:
            frequency = visits[stay.cell] / max(visits.total(), 1)
            stay_probability = stay_and_move_counts[0] / sum(stay_and_move_counts)
            baseline_probability = (
                stay_probability
                if stay.cell == previous.cell
                else (1 - stay_probability) * frequency
            )
            losses[MODEL].append(
                _log_loss(model.next(previous.cell, stay.hour).get(stay.cell, 0.0))
            )
            losses[LAST].append(_log_loss((1 - NEW_PLACE) * baseline_probability))
            losses[COMMONEST].append(_log_loss((1 - NEW_PLACE) * frequency))
        model.learn([stay])
        visits[stay.cell] += 1
        stay_and_move_counts[stay.cell != previous.cell] += 1
    if not losses[MODEL]:
        return ModelEvaluation("ways", "log loss", {}, "", 0), model
    results = {name: round(float(np.mean(values)), 3) for name, values in losses.items()}
    best_baseline = min((LAST, COMMONEST), key=results.__getitem__)
    gains = np.array(losses[best_baseline]) - np.array(losses[MODEL])
    used = chosen(MODEL, best_baseline, gains)
    return ModelEvaluation("ways", "log loss", results, used, len(gains)), model


def _log_loss(probability: float) -> float:
    return -float(np.log(max(probability, NEW_PLACE / UNSEEN_PLACES)))
