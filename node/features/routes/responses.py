"""The JSON responses of the routes API."""

from typing import Literal, TypedDict

from passby.node.api.admin_types import NamedPlace
from passby.node.api.listing_types import LotJson
from passby.node.features.rides.responses import VehicleName


class RouteJson(TypedDict):
    """A saved route: a journey that you make every week.

    Attributes:
        id: The route's id.
        name: Its two ends, such as "home → Utrecht".
        places: The start, any waypoints and the destination.
        weekdays: The days on which you travel. Monday is 0.
        depart_minute, return_minute: The local departure times, in minutes after midnight.
            `return_minute` is null if there is no return trip.
        vehicle: How you travel.
        limit_s: The longest acceptable detour.
        duration_s: The given or estimated duration of one trip.
        length_m: The estimated length of one trip.
        detours: Where detours and times come from. `roads` means the road map, and `pending` that
            the node is still computing them. They are estimated from straight lines if there is no
            map (`estimate`) or if it doesn't cover the route (`off_map`).
    """

    id: str
    name: str
    places: list[NamedPlace]
    weekdays: list[int]
    depart_minute: int
    return_minute: int | None
    vehicle: VehicleName
    limit_s: int
    duration_s: int
    length_m: int
    detours: Literal["roads", "pending", "estimate", "off_map"]


class RouteListJson(TypedDict):
    """Your saved routes.

    Attributes:
        routes: The routes.
        wanted: The number of saved searches and open requests that are matched along them.
    """

    routes: list[RouteJson]
    wanted: int


class PassingJson(TypedDict):
    """One trip on which you can collect an offer.

    Attributes:
        trip: The id of the trip.
        passing_ms, detour_s: When you pass, and the extra travel time.
        estimated: True if both come from straight lines rather than from the road map.
        amount, total_minor: The quantity that suits you, and its price at that time.
    """

    trip: str
    passing_ms: int
    detour_s: int
    estimated: bool
    amount: int
    total_minor: int


class PickupJson(TypedDict):
    """An offer along your trips that matches a saved search or an open request.

    Attributes:
        lot: The offer.
        passings: The trips on which you can collect it, best first.
        requested: True if you have requested the offer.
        trade: The id of the resulting trade, or null if there is none yet.
    """

    lot: LotJson
    passings: list[PassingJson]
    requested: bool
    trade: str | None


class PickupListJson(TypedDict):
    """The wanted offers along your trips.

    Attributes:
        pickups: The offers, soonest first.
    """

    pickups: list[PickupJson]


class PublicationJson(TypedDict):
    """A request along one trip, as everyone can read it.

    Attributes:
        ride: The id of the ride that holds the requests, or null in a preview. Stop it to withdraw
            them.
        name: The name of the requested item.
        trip: The id of the trip.
        from_ms, until_ms: The period that the requests reveal.
        areas: The number of topic cells that they reveal.
    """

    ride: str | None
    name: str
    trip: str
    from_ms: int
    until_ms: int
    areas: int


class RemovedJson(TypedDict):
    """A route that has been deleted.

    Attributes:
        id: The route's id.
    """

    id: str
