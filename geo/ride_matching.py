"""Rides and transport of goods.

These listings are matched by their endpoints and times, not by name, so the kind encodes those
values. An offer's window lasts until the driver arrives. Examples:

    ~>o seat 881969c9b7fffff 88196953a7fffff 1798221600000 1798224000000    an offer of seats
    ~>r room 881969c9b7fffff 88196953a7fffff    a request to transport goods at any time
    ~>                                          a ride without a destination: matches nothing
"""

from __future__ import annotations

from typing import Final

from passby.geo.cells import distance_m, spread_m
from passby.geo.limits import DEFAULT_RADIUS_M
from passby.protocol.payloads import Offer, Request
from passby.protocol.units import Unit

WAY: Final = "~>"
"""Prefix of the kind (product type) of a ride or a transport of goods."""
_RIDES: Final = frozenset(
    {"rides/lift", "rides/carpool", "rides/seat-in-the-car", "rides/ride-to-another-city"}
)
"""The lexicon products that denote rides, which cannot be matched without a destination."""
_DETOUR_SHARE: Final = 0.1
"""Detour that a driver accepts beyond `DEFAULT_RADIUS_M`, as a fraction of their own distance."""
_METRES_PER_MS: Final = 0.011
"""Assumed driving speed along the straight line, equal to 40 km/h.

Actual speeds are much lower in a town and twice as high on a motorway.
"""
_TIME_TOLERANCE_MS: Final = 15 * 60_000
"""Tolerance in either direction when comparing the times of a driver and a passenger."""
_PROGRESS_SHARE_MIN: Final = 0.5
"""Minimum fraction of a passenger's journey that must be progress towards the driver's goal."""


def way_kind(said: Offer | Request) -> str | None:
    """Encode a ride or transport listing's endpoints and times as a kind (product type).

    Returns None if the listing has no destination.
    """
    if said.carriage is None:
        return None
    side = "o" if isinstance(said, Offer) else "r"
    space_type = "seat" if said.unit is Unit.SEAT else "room"
    times = f" {said.window.from_ms} {said.window.until_ms}" if said.window else ""
    return f"{WAY}{side} {space_type} {said.cell:x} {said.carriage.to:x}{times}"


def without_destination(kind: str) -> str:
    """Return the product type (`kind`) to use for a listing that has no destination.

    A ride becomes the bare `WAY` prefix, which matches nothing. Other product types are returned
    unchanged.
    """
    return WAY if kind in _RIDES else kind


def is_way(kind: str) -> bool:
    """Return whether a kind (product type) denotes a ride or a transport of goods."""
    return kind.startswith(WAY)


def is_taken_along(one: str, other: str) -> bool:
    """Return whether a ride offer and a ride request, in either order, are compatible.

    Each argument encodes a journey as in `way_kind`. Both must be for seats or both for goods, the
    requested journey must lie along the offered one, and their times must overlap if both have any.
    """
    fields_by_side = {
        kind[len(WAY)]: kind.split(" ")[1:] for kind in (one, other) if len(kind) > len(WAY)
    }
    if fields_by_side.keys() != {"o", "r"} or fields_by_side["o"][0] != fields_by_side["r"][0]:
        return False
    start, goal = (int(cell, 16) for cell in fields_by_side["o"][1:3])
    wanted_start, wanted_goal = (int(cell, 16) for cell in fields_by_side["r"][1:3])
    if not lies_along(start, goal, wanted_start, wanted_goal):
        return False
    offered, requested = ([int(at_ms) for at_ms in fields_by_side[side][3:]] for side in "or")
    if not (offered and requested):
        return True
    # Shift the driver's departure window by the time it takes to reach the pickup point.
    to_pickup_ms = drive_ms(start, wanted_start)
    last_departure_ms = max(offered[0], offered[1] - drive_ms(start, goal))
    pickup_window_ms = (
        offered[0] + to_pickup_ms - _TIME_TOLERANCE_MS,
        last_departure_ms + to_pickup_ms + _TIME_TOLERANCE_MS,
    )
    return pickup_window_ms[0] <= requested[1] and requested[0] <= pickup_window_ms[1]


def drive_ms(start: int, goal: int) -> int:
    """Estimate the driving time between two cells in milliseconds."""
    return round(distance_m(start, goal) / _METRES_PER_MS)


def lies_along(start: int, goal: int, wanted_start: int, wanted_goal: int) -> bool:
    """Return whether a driver from `start` to `goal` can take a passenger on the wanted journey.

    All four arguments are cells. The detour may be up to `DEFAULT_RADIUS_M`, plus a tenth of the
    driver's own distance, plus the location uncertainty of the cells. The passenger's journey must
    also lead towards the driver's goal.
    """
    direct_m, shared_m = distance_m(start, goal), distance_m(wanted_start, wanted_goal)
    driven_m = distance_m(start, wanted_start) + shared_m + distance_m(wanted_goal, goal)
    spread = sum(map(spread_m, (start, goal, wanted_start, wanted_goal)))
    progress_m = distance_m(wanted_start, goal) - distance_m(wanted_goal, goal)
    return (
        driven_m - direct_m <= DEFAULT_RADIUS_M + _DETOUR_SHARE * direct_m + spread
        and progress_m + spread >= _PROGRESS_SHARE_MIN * shared_m
    )
