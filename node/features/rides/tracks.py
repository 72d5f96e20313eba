"""Recorded tracks: read from a file, parted into trips, and moved to another place and time."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Final

from passby.node.features.rides.track_times import TrackPoint

TRIP_GAP_MS: Final = 30 * 60 * 1000
"""A traffic jam, a ferry or a tunnel is shorter; a stay at work is longer."""
_DEGREE_M: Final = 111_195
_JITTER_M: Final = 15
"""A receiver that lies still reports places this far apart."""
STAY_M: Final = 200
"""Who moves about in a house, or within what a receiver takes for one, makes no trip."""
_SLOWEST_KM_H: Final = 2
"""Nobody who is on the way is slower."""
_NIGHT_MS: Final = 6 * 3_600_000
"""Between two days of one log, and longer than any rest on a ride."""


def read_trips(path: Path) -> dict[str, list[TrackPoint]]:
    """Return the points of each trip in a file, by the trip's name, each in order of time.

    `track_files` tells which kinds of files there are.
    """
    # Imported here, since most commands read no track.
    from passby.node.features.rides.track_files import trips_in

    return trips_in(path)


def parted(trips: Iterable[list[TrackPoint]]) -> list[list[TrackPoint]]:
    """Return trips cut at each stay of TRIP_GAP_MS: days of log are many trips.

    Somebody stays who comes no further than STAY_M, whether points were recorded meanwhile or not.
    Who is far away after a gap was on the way, if as fast as somebody walks; else it is a new trip.
    """
    return [part for trip in trips for part in _parted(trip)]


def _parted(trip: Sequence[TrackPoint]) -> Iterator[list[TrackPoint]]:
    part: list[TrackPoint] = []
    at = 0
    while at < len(trip):
        stays = at + 1
        while stays < len(trip) and _apart_m(trip[at], trip[stays]) <= STAY_M:
            stays += 1
        last = stays - 1
        if last > at and trip[last][2] - trip[at][2] >= TRIP_GAP_MS:
            # It arrives with the first point of the stay, and the next sets out with the last.
            if part:
                yield [*part, trip[at]]
            part = []
            at = last
            if stays == len(trip):
                return
        part += trip[at:stays]
        if stays < len(trip) and _is_new(trip[last], trip[stays]):
            yield part
            part = []
        at = stays
    if part:
        yield part


def _is_new(before: TrackPoint, now: TrackPoint) -> bool:
    """Tell whether a gap is too long for the way that was made in it."""
    gap_ms = now[2] - before[2]
    return gap_ms >= TRIP_GAP_MS and _apart_m(before, now) / gap_ms * 3600 < _SLOWEST_KM_H


def _apart_m(before: TrackPoint, now: TrackPoint) -> float:
    north_m = (now[0] - before[0]) * _DEGREE_M
    east_m = ((now[1] - before[1] + 180) % 360 - 180) * _DEGREE_M * math.cos(math.radians(now[0]))
    return math.hypot(north_m, east_m)


def ways(trips: Iterable[list[TrackPoint]], most: int) -> list[list[TrackPoint]]:
    """Return the trips that lead somewhere, each once, the newest last.

    Args:
        trips: the points of each, in order of time.
        most: points in all, but two of each trip at least.
    """
    found = {
        (trip[0], trip[-1]): trip
        for trip in parted(trips)
        if any(_apart_m(trip[0], fix) > STAY_M for fix in trip)
    }
    each = max(2, most // max(1, len(found)))
    return [thinned(trip, each) for trip in sorted(found.values(), key=lambda trip: trip[0][2])]


def thinned(trip: Sequence[TrackPoint], most: int) -> list[TrackPoint]:
    """Return at most `most` points of a trip, 2 or more, evenly chosen; both ends stay."""
    if len(trip) <= most:
        return list(trip)
    return [trip[round(place * (len(trip) - 1) / (most - 1))] for place in range(most)]


def next_way(trips: Iterable[list[TrackPoint]], now_ms: int) -> list[TrackPoint]:
    """Return the points of the first day that is not over, or of the last: a ride is one way."""
    fixes = sorted((fix for trip in trips for fix in trip), key=lambda fix: fix[2])
    days: list[list[TrackPoint]] = []
    for fix in fixes:
        if not days or fix[2] - days[-1][-1][2] >= _NIGHT_MS:
            days.append([])
        days[-1].append(fix)
    return next((day for day in days if day[-1][2] > now_ms), days[-1])


def moving(before: TrackPoint, now: TrackPoint) -> tuple[float, float] | None:
    """Return heading (degrees, 0 is north, 90 east) and speed (km/h) from one point to the next.

    None if no time has passed, or if the points are too close to tell a movement.
    """
    north_m = (now[0] - before[0]) * _DEGREE_M
    east_m = (now[1] - before[1]) * _DEGREE_M * math.cos(math.radians(now[0]))
    way_m, passed_ms = math.hypot(north_m, east_m), now[2] - before[2]
    if passed_ms <= 0 or way_m < _JITTER_M:
        return None
    return math.degrees(math.atan2(east_m, north_m)) % 360, way_m / passed_ms * 3600


def laid(
    fixes: Sequence[TrackPoint], start: tuple[float, float], depart_ms: int
) -> list[TrackPoint]:
    """Return the same track from another place (degrees) and time on.

    Its shape in metres, and the times between its points, stay as they were.
    """
    latitude, longitude, began_ms = fixes[0]
    narrower = math.cos(math.radians(latitude)) / math.cos(math.radians(start[0]))
    return [
        (
            start[0] + north - latitude,
            start[1] + (east - longitude) * narrower,
            depart_ms + at_ms - began_ms,
        )
        for north, east, at_ms in fixes
    ]
