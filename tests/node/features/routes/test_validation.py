"""Which return times a saved route may have."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from passby.node.features.routes._validation import trip_minutes, validated
from passby.node.features.routes.schedule import SavedRoute, Waypoint
from passby.protocol.errors import UsageError

PLACES = Waypoint("Haarlem", 52.381, 4.637), Waypoint("Utrecht", 52.09, 5.12)
ROUTE = SavedRoute(places=PLACES, weekdays=(0,), depart_minute=450)


def back_after(share: float) -> SavedRoute:
    return replace(ROUTE, return_minute=450 + round(share * trip_minutes(ROUTE)))


def test_a_return_time_is_refused_if_it_allows_under_half_the_estimated_travel_time() -> None:
    assert validated(back_after(0.6)) == back_after(0.6)
    with pytest.raises(UsageError, match="head back"):
        validated(back_after(0.4))


def test_an_implausible_stored_return_time_does_not_block_unrelated_route_edits() -> None:
    stored = back_after(0.2)
    edited = replace(stored, limit_s=300, weekdays=(1,))
    assert validated(edited, stored) == edited
    with pytest.raises(UsageError, match="head back"):
        validated(replace(stored, depart_minute=451), stored)
