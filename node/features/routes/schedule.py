"""Saved routes, such as the way to work, and the trips that follow from their weekly schedule."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime, time, timedelta, tzinfo
from itertools import pairwise
from typing import Annotated, Final

import msgspec
from msgspec import UNSET, Meta, UnsetType

from passby.node.features.rides.ride import (
    RIDE_DETOUR_MAX_S,
    RIDE_PLACES_MAX,
    SPEED_KM_H,
    Ride,
    Vehicle,
)
from passby.node.parsing.json_value import Latitude, Longitude
from passby.protocol.i18n import gettext as _

DETOUR_DEFAULT_S: Final = 600
"""Default detour limit of a saved route, in seconds.

This is twice that of a recorded track, because the real road can be a few kilometres from the
straight line between the places that the user typed.
"""
DAY_MINUTES: Final = 24 * 60
_TOWN_M: Final = 10_000
"""Metres of a car trip that are assumed to be in town, at the vehicle's default speed."""
_OPEN_ROAD_KM_H: Final = 75.0
"""Assumed speed of a car on the rest of the trip."""

Minute = Annotated[int, Meta(ge=0, lt=DAY_MINUTES)]
"""A local time of day, in minutes after midnight."""
Weekdays = Annotated[tuple[Annotated[int, Meta(ge=0, le=6)], ...], Meta(min_length=1, max_length=7)]
"""Days of the week. Monday is 0."""
_Duration = Annotated[int, Meta(ge=60, le=24 * 3600)]
_Detour = Annotated[int, Meta(ge=0, le=RIDE_DETOUR_MAX_S)]


class Waypoint(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A place on a route.

    Attributes:
        name: the place's display name.
        latitude, longitude: its coordinates in degrees.
    """

    name: Annotated[str, Meta(min_length=1, max_length=200)]
    latitude: Latitude
    longitude: Longitude

    @property
    def label(self) -> str:
        """The name for display, with "home" translated."""
        return _("home") if self.name == "home" else self.name


class SavedRoute(msgspec.Struct, frozen=True, kw_only=True):
    """A route that the user travels every week.

    Attributes:
        places: the start, any places on the way, and the destination.
        weekdays: the days on which the outbound trip starts. Monday is 0.
        depart_minute: the local departure time, in minutes after midnight.
        return_minute: the local departure time of the return trip, or None if there is none. A time
            that is not later than `depart_minute` is on the next day, as after a night shift.
        vehicle: the means of transport.
        duration_s: how long one trip takes, or None to estimate it from the distance.
        limit_s: the longest acceptable detour.
        id: chosen at random when the route is saved.
    """

    places: Annotated[tuple[Waypoint, ...], Meta(min_length=2, max_length=RIDE_PLACES_MAX)]
    weekdays: Weekdays
    depart_minute: Minute
    return_minute: Minute | None = None
    vehicle: Vehicle = Vehicle.CAR
    duration_s: _Duration | None = None
    limit_s: _Detour = DETOUR_DEFAULT_S
    id: Annotated[str, Meta(max_length=12)] = ""

    @property
    def name(self) -> str:
        """The route's two ends, such as "home → Utrecht"."""
        return f"{self.places[0].label} → {self.places[-1].label}"

    def length_m(self) -> float:
        """Estimate the road distance of one trip, in metres."""
        from h3 import great_circle_distance

        from passby.geo.route_corridor import CIRCUITY

        legs = pairwise((place.latitude, place.longitude) for place in self.places)
        return CIRCUITY * float(sum(great_circle_distance(*leg, unit="m") for leg in legs))

    def speed_km_h(self) -> float:
        """Return the average speed, from `duration_s` or else from the vehicle and the distance."""
        length_m, town_km_h = self.length_m(), SPEED_KM_H[self.vehicle]
        if self.duration_s is not None:
            return 3.6 * length_m / self.duration_s
        if self.vehicle is not Vehicle.CAR or length_m <= _TOWN_M:
            return town_km_h
        return length_m / (_TOWN_M / town_km_h + (length_m - _TOWN_M) / _OPEN_ROAD_KM_H)


class RouteChanges(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Changes to a saved route. A field that is left out keeps its value.

    Attributes:
        start, destination: the new ends of the route.
        via: the places on the way, which replace the old ones.
        weekdays, depart_minute, vehicle, limit_s: as in `SavedRoute`.
        return_minute: as in `SavedRoute`. Null removes the return trip.
        duration_s: how long one trip takes, or null for an estimate. If the places or the vehicle
            change and this is left out, the node estimates it.
    """

    start: Waypoint | UnsetType = UNSET
    via: Annotated[tuple[Waypoint, ...], Meta(max_length=RIDE_PLACES_MAX - 2)] | UnsetType = UNSET
    destination: Waypoint | UnsetType = UNSET
    weekdays: Weekdays | UnsetType = UNSET
    depart_minute: Minute | UnsetType = UNSET
    return_minute: Minute | UnsetType | None = UNSET
    vehicle: Vehicle | UnsetType = UNSET
    duration_s: _Duration | UnsetType | None = UNSET
    limit_s: _Detour | UnsetType = UNSET

    def applied_to(self, saved: SavedRoute) -> SavedRoute:
        """Return the changed route. New places or a new vehicle discard the old travel time."""
        fields = msgspec.structs.asdict(self)
        given = {name: value for name, value in fields.items() if value is not UNSET}
        places = (
            given.pop("start", saved.places[0]),
            *given.pop("via", saved.places[1:-1]),
            given.pop("destination", saved.places[-1]),
        )
        if (places, given.get("vehicle", saved.vehicle)) != (saved.places, saved.vehicle):
            given.setdefault("duration_s", None)
        return msgspec.structs.replace(saved, places=places, **given)


def trips_of(saved: SavedRoute, now_ms: int, days: int, zone: tzinfo) -> Iterator[Ride]:
    """Yield the trips of a route that start from yesterday until `days` days from now.

    Yesterday's are included because they may still be under way. A trip's ID is the route's ID, "o"
    for outbound or "r" for return, and the date of the outbound trip.
    """
    points = tuple((place.latitude, place.longitude) for place in saved.places)
    directions = [("o", points, saved.depart_minute)]
    if saved.return_minute is not None:
        is_next_day = saved.return_minute <= saved.depart_minute
        directions.append(("r", points[::-1], saved.return_minute + DAY_MINUTES * is_next_day))
    today, speed_km_h = datetime.fromtimestamp(now_ms / 1000, zone).date(), saved.speed_km_h()
    for day in (today + timedelta(offset) for offset in range(-1, days + 1)):
        if day.weekday() not in saved.weekdays:
            continue
        for direction, places, minute in directions:
            # This is wall-clock arithmetic, so the local time survives a change to summer time.
            departure = datetime.combine(day, time(), zone) + timedelta(minutes=minute)
            yield Ride(
                id=f"{saved.id}-{direction}{day:%y%m%d}",
                places=places,
                depart_ms=int(departure.timestamp() * 1000),
                vehicle=saved.vehicle,
                speed_km_h=speed_km_h,
                limit_s=saved.limit_s,
            )


def route_id_of(trip: Ride) -> str:
    """Return the ID of the saved route that a trip from `trips_of` belongs to."""
    return trip.id.partition("-")[0]


def is_return(trip: Ride) -> bool:
    """Return whether a trip from `trips_of` is a return trip."""
    return is_return_id(trip.id)


def is_return_id(trip_id: str) -> bool:
    """Return whether a trip's ID is that of the return trip of a saved route."""
    return trip_id.partition("-")[2].startswith("r")
