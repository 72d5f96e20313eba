"""The `Ride` type: a route that the user plans to travel, and how much they can carry."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Final

import msgspec
from msgspec import Meta

from passby.node.parsing.json_value import Latitude, Longitude, SchemaOf
from passby.node.parsing.listing_types import ListingJson
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AMOUNT_MAX, AT_MS_MAX
from passby.protocol.units import Unit

if TYPE_CHECKING:
    from passby.geo.book_lots import BookLot
    from passby.geo.route_corridor import Route


RIDE_PLACES_MAX: Final = 16
"""Maximum number of waypoints of a route, which is more than anyone enters by hand."""
WAY_FIXES_MAX: Final = 16_384
"""Maximum number of points in a recorded track: half a day at one every three seconds."""
RIDE_LISTED_MAX: Final = 32
"""Maximum number of listings published for one route: requests, seats and cargo space."""
RIDE_DETOUR_MAX_S: Final = 2 * 3600
"""Largest detour limit that a route may have, in seconds.

A longer detour is a separate trip rather than a stop on the way.
"""
RIDE_AHEAD_S: Final = 30 * 60
"""Seconds for which a moving user is assumed to continue in a straight line.

The next position that the user reports replaces this estimate.
"""
RIDE_SPEED_MIN_KM_H: Final = 1
"""Lowest valid travel speed: walking with a pram. A lower value must be a typo."""
RIDE_SPEED_MAX_KM_H: Final = 400
"""Highest valid travel speed: the fastest train. A higher value must be a typo."""
RIDE_ROOMS_MAX: Final = 6
"""Maximum number of offers of space on one route, such as seats, boot and roof."""
TRIPS_MAX: Final = 10_000
"""Maximum number of trips from which commutes are learnt in one request.

Each trip is compared with every commute found so far.
"""
_AtMs = Annotated[int, Meta(ge=0, le=AT_MS_MAX)]
TrackFix = tuple[Latitude, Longitude, Annotated[int, Meta(ge=0, le=2**47)]]
"""A recorded point with its Unix time in milliseconds, which must fit a calendar date."""
_Listing = Annotated[Mapping[str, object], SchemaOf(ListingJson)]


class Vehicle(StrEnum):
    """The user's means of transport on a route."""

    FOOT = "foot"
    BICYCLE = "bicycle"
    CAR = "car"


SPEED_KM_H: Final = {Vehicle.FOOT: 5.0, Vehicle.BICYCLE: 15.0, Vehicle.CAR: 30.0}
"""Default speed of each vehicle: its average speed in a town, including stops."""


class Ride(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A route that the user plans to travel.

    The route has one of three forms: two or more `places`, a recorded `track`, or one place and
    `heading_deg` for a user who is already moving.

    Attributes:
        id: the route's ID, chosen at random when the route is added.
        places: the waypoints in travel order, as latitude and longitude in degrees.
        track: the recorded points to follow, as latitude, longitude and Unix milliseconds.
        heading_deg: the direction of travel in a straight line. 0 is north and 90 is east.
        vehicle: the means of transport.
        speed_km_h: the speed on the route and on detours, or None for the vehicle's default.
        depart_ms: the earliest departure time. Ignored for a track, which has its own times.
        until_ms: the latest arrival time, or 0 to arrive as early as possible.
        limit_s: the longest acceptable detour.
        category: if set, only offers in this category are considered.
        capacity: how much the user can carry, by unit. Other units are unlimited.
        listed: the hex IDs of the listings that were published for this route.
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
        """Whether the route is a live position with heading and speed, without a destination."""
        return self.heading_deg is not None

    def speed(self) -> float:
        """Return the travel speed in km/h, falling back to the vehicle's default."""
        return SPEED_KM_H[self.vehicle] if self.speed_km_h is None else self.speed_km_h

    def way(self) -> Route:
        """Compute the points of the route, each with the earliest time at which it is passed.

        Raises:
            UsageError: the speed is out of range, or the route has too few places.
        """
        # Imported lazily because it loads numpy, which would slow down every command.
        from passby.geo.route_corridor import ahead, planned, recorded

        if not RIDE_SPEED_MIN_KM_H <= self.speed() <= RIDE_SPEED_MAX_KM_H:
            raise UsageError(
                _("A speed of {speed:g} km/h is out of range.", speed=self.speed()),
                _(
                    "Set --speed to between {ride_speed_min_km_h} and {ride_speed_max_km_h} km/h.",
                    ride_speed_min_km_h=RIDE_SPEED_MIN_KM_H,
                    ride_speed_max_km_h=RIDE_SPEED_MAX_KM_H,
                ),
            )
        if self.track:
            return recorded(self.track)
        if not self.places:
            raise UsageError(
                "This ride has no route.", "Set the start and destination with --from and --to."
            )
        if self.heading_deg is not None:
            here = self.places[0]
            return ahead(here, self.heading_deg, self.speed(), self.depart_ms, RIDE_AHEAD_S)
        if len(set(self.places)) == 1:
            raise UsageError(
                "A route needs a destination that differs from its start.",
                "Set the destination with --to. If you're already travelling, use --heading"
                " and --speed.",
            )
        return planned(self.places, self.depart_ms, self.speed())

    def slack_ms(self, way: Route) -> int:
        """Return how many milliseconds the departure can slip and still meet `until_ms`."""
        return max(0, self.until_ms - int(way.at_ms[-1])) if self.until_ms else 0

    def room_for(self, lot: BookLot) -> int:
        """Return the largest quantity of a listed product that the user can carry on this route.

        The result is the listing's minimum quantity plus a multiple of its quantity increment
        (`step`). It is 0 if the minimum does not fit.
        """
        max_amount = min(lot.remaining, self.capacity.get(lot.unit, lot.remaining))
        if max_amount < lot.minimum:
            return 0
        return max_amount - (max_amount - lot.minimum) % lot.step


class RidePlan(Ride, frozen=True, kw_only=True):
    """A journey to plan, with the listings to publish for it.

    Describe the route with two or more `places`, with a recorded `track`, or with one place and
    `heading_deg`.

    Attributes:
        wish: A request for goods, which the node publishes in each topic cell along the journey.
        rooms: Offers of seats or cargo space on the journey.
        listed, id: Accepted, but ignored.
    """

    # Stricter than in `Ride`, which must still read whatever older releases have stored.
    track: Annotated[tuple[TrackFix, ...], Meta(max_length=WAY_FIXES_MAX)] = ()
    wish: _Listing | None = None
    rooms: Annotated[tuple[_Listing, ...], Meta(max_length=RIDE_ROOMS_MAX)] = ()

    def ride(self) -> Ride:
        """Convert the request to a plain `Ride` with a parsed category and no listings yet."""
        from passby.geo.categories import parse_category

        fields = {field: getattr(self, field) for field in Ride.__struct_fields__}
        category = parse_category(self.category) if self.category else None
        return Ride(**{**fields, "listed": (), "category": category})
