"""A ride: a way that the person here is going to make, and how much can be taken along."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Any, Final

import msgspec
from msgspec import Meta

from passby.node.parsing.json_value import Latitude, Longitude
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AMOUNT_MAX, AT_MS_MAX
from passby.protocol.units import Unit

if TYPE_CHECKING:
    from passby.geo.book_lots import BookLot
    from passby.geo.route_corridor import Way


RIDE_PLACES_MAX: Final = 16
"""Places that a ride leads through: more than anybody names by hand."""
WAY_FIXES_MAX: Final = 16_384
"""Points of a recorded track that are read: half a day at one every three seconds."""
RIDE_LISTED_MAX: Final = 32
"""Own entries that go with one ride: its published wish, and the room on it."""
RIDE_DETOUR_MAX_S: Final = 2 * 3600
"""The longest detour: beyond it nobody passes by, but makes another trip."""
RIDE_AHEAD_S: Final = 30 * 60
"""How far somebody on the move is expected to go straight on; the next position says better."""
RIDE_SPEED_MIN_KM_H: Final = 1
"""A walker with a pram; anything slower was mistyped."""
RIDE_SPEED_MAX_KM_H: Final = 400
"""The fastest train; anything faster was mistyped."""
RIDE_ROOMS_MAX: Final = 6
"""Offers of room on one way: seats, boot, roof."""
TRIPS_MAX: Final = 10_000
"""Trips from which habits are learnt: each is held against every habit found so far."""
_AtMs = Annotated[int, Meta(ge=0, le=AT_MS_MAX)]


class Vehicle(StrEnum):
    """What the person travels with."""

    FOOT = "foot"
    BICYCLE = "bicycle"
    CAR = "car"


SPEED_KM_H: Final = {Vehicle.FOOT: 5.0, Vehicle.BICYCLE: 15.0, Vehicle.CAR: 30.0}
"""Average speeds in a town, stops included."""


class Ride(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A way that the person here is going to make.

    It is given in one of three forms: by two or more `places`; by a recorded `track`; or by one
    place and `heading_deg`, for somebody who is already on the move.

    Attributes:
        id: names it; drawn when it is added.
        places: where it leads, degrees.
        track: recorded points that it follows, with their times: latitude, longitude, Unix ms.
        heading_deg: straight on in this direction: 0 is north, 90 east.
        speed_km_h: on the way and on detours; the vehicle's if not given.
        depart_ms: the earliest start; a track says so itself.
        until_ms: the latest end; 0: as soon as possible.
        limit_s: the longest detour that is worth it.
        category: only lots under it.
        capacity: how much can be taken along, by unit; units that are not named have no bound.
        listed: hex ids of own entries that were published for it.
    """

    places: Annotated[tuple[tuple[Latitude, Longitude], ...], Meta(max_length=RIDE_PLACES_MAX)] = ()
    track: Annotated[
        tuple[tuple[Latitude, Longitude, int], ...], Meta(max_length=WAY_FIXES_MAX)
    ] = ()
    heading_deg: Annotated[float, Meta(ge=0, le=360)] | None = None
    speed_km_h: float | None = None
    depart_ms: _AtMs = 0
    until_ms: _AtMs = 0
    vehicle: Vehicle = Vehicle.CAR
    limit_s: Annotated[int, Meta(ge=0, le=RIDE_DETOUR_MAX_S)] = 300
    category: Annotated[str, Meta(max_length=120)] | None = None
    capacity: Mapping[Unit, Annotated[int, Meta(ge=1, le=AMOUNT_MAX)]] = {}
    listed: Annotated[tuple[str, ...], Meta(max_length=RIDE_LISTED_MAX)] = ()
    id: Annotated[str, Meta(max_length=12)] = ""

    @property
    def is_moving(self) -> bool:
        """Whether the person is on the move already, known by heading and speed."""
        return self.heading_deg is not None

    def speed(self) -> float:
        """Return kilometres an hour."""
        return SPEED_KM_H[self.vehicle] if self.speed_km_h is None else self.speed_km_h

    def way(self) -> Way:
        """Return its points, and when each is passed at the earliest."""
        # With numpy, for which no command has to wait.
        from passby.geo.route_corridor import ahead, planned, recorded

        if not RIDE_SPEED_MIN_KM_H <= self.speed() <= RIDE_SPEED_MAX_KM_H:
            raise UsageError(
                _("Nobody passes by at {speed:g} km/h.", speed=self.speed()),
                _(
                    "Give a --speed of {ride_speed_min_km_h} to {ride_speed_max_km_h} km/h.",
                    ride_speed_min_km_h=RIDE_SPEED_MIN_KM_H,
                    ride_speed_max_km_h=RIDE_SPEED_MAX_KM_H,
                ),
            )
        if self.track:
            return recorded(self.track)
        if not self.places:
            raise UsageError("This ride has no way.", "Name its places with --from and --to.")
        if self.heading_deg is not None:
            here = self.places[0]
            return ahead(here, self.heading_deg, self.speed(), self.depart_ms, RIDE_AHEAD_S)
        if len(set(self.places)) == 1:
            raise UsageError(
                "A way needs two ends.",
                "Name the other with --to; on the move, give --heading and --speed.",
            )
        return planned(self.places, self.depart_ms, self.speed())

    def slack_ms(self, way: Way) -> int:
        """Return how much later than `way` says the ride may begin."""
        return max(0, self.until_ms - int(way.at_ms[-1])) if self.until_ms else 0

    def room_for(self, lot: BookLot) -> int:
        """Return how much of a lot can be taken along, 0 if there is not enough room."""
        most = min(lot.remaining, self.capacity.get(lot.unit, lot.remaining))
        if most < lot.minimum:
            return 0
        return most - (most - lot.minimum) % lot.step


class RidePlan(Ride, frozen=True, kw_only=True):
    """A ride as the local API takes it, and what is to be published for it.

    Attributes:
        wish: a request, listed in every topic cell along the way.
        rooms: offers of room on it.
    """

    wish: dict[str, Any] | None = None
    rooms: Annotated[tuple[dict[str, Any], ...], Meta(max_length=RIDE_ROOMS_MAX)] = ()

    def ride(self) -> Ride:
        """Return the ride alone, with nothing published yet."""
        from passby.geo.categories import parse_category

        plain = {field: getattr(self, field) for field in Ride.__struct_fields__}
        category = parse_category(self.category) if self.category else None
        return Ride(**{**plain, "listed": (), "category": category})
