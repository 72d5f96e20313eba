"""The detours from a trip, by the best model available for it.

| Model | Used for |
|---|---|
| `_ByRoads` | A trip between typed places that has a detour table from the road map |
| `_ByEllipse` | Other car trips between typed places, unless a leg is long |
| `Detours` | Everything else: recorded tracks, live positions, cycling and walking |

Matching, passing times and topic subscriptions all ask the same object, so the node receives every
offer that it would accept.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from functools import cached_property
from typing import Final, Literal

from passby.geo import route_corridor
from passby.geo._detour_table import DetourTable
from passby.geo._ellipse import LEG_MAX_M, Ellipses
from passby.geo.cells import cell_at, reach_of_cell_m
from passby.geo.route_corridor import Meeting
from passby.node.features.rides.ride import Ride, Vehicle
from passby.protocol.limits import CELL_RESOLUTION_MAX, TOPIC_RESOLUTION
from passby.protocol.payloads import Window

NoTable = Literal["estimate", "off_map", "pending"]
"""Why a trip has no table: there is no map, the map doesn't cover it, or it is being computed."""
_SEARCH_RESOLUTION: Final = 7
"""H3 resolution of the cells in which a route is searched for offers (about 2.4 km wide)."""
_SEARCH_MARGIN_M: Final = 1_500
"""Maximum distance in metres between a route and the centre of a search cell on it."""


class Detours:
    """Estimates detours as leaving the trip's line and rejoining it. See `route_corridor`.

    Attributes:
        way: the trip's timed points.
        source: the detour table in use, or the reason why there is none.

    Raises:
        UsageError: the ride has no valid route.
    """

    def __init__(self, ride: Ride, source: DetourTable | NoTable = "estimate") -> None:
        self._ride = ride
        self.way = ride.way()
        self.source = source

    def meeting(self, cell: int, window: Window | None) -> Meeting | None:
        """Evaluate a stop in a cell, or return None if no part of it is in reach in `window`."""
        ride = self._ride
        return route_corridor.meeting(self.way, cell, window, ride.limit_s, ride.speed())

    def meeting_at(self, place: tuple[float, float], window: Window | None) -> Meeting | None:
        """Evaluate a stop at an exact place, or return None if it is not in reach in `window`."""
        found = route_corridor.meeting_at(self.way, place, window, self._ride.speed())
        return found if found and found.detour_s <= self._ride.limit_s else None

    @cached_property
    def topics(self) -> frozenset[int]:
        """The topic cells of all listings that may be in reach."""
        return route_corridor.topics_along(self.way, self._reach_m())

    def search_areas(self) -> list[tuple[int, int]]:
        """Return cells with radii in metres that cover all that is in reach, in travel order."""
        radius_m = self._reach_m() + _SEARCH_MARGIN_M
        stretches = route_corridor.stretches(self.way, _SEARCH_RESOLUTION)
        return [(stretch.cell, radius_m) for stretch in stretches]

    def span_ms(self) -> int:
        """Return the time from the departure within which every stop is reached."""
        speed_km_h = self._ride.speed()
        detour_m = (
            route_corridor.farthest_m(self._ride.limit_s, speed_km_h) * route_corridor.CIRCUITY
        )
        return int(self.way.at_ms[-1] - self.way.at_ms[0]) + round(3600 * detour_m / speed_km_h)

    def _reach_m(self) -> int:
        return route_corridor.corridor_m(self.way, self._ride.limit_s, self._ride.speed())


class _ByEllipse(Detours):
    def __init__(self, ride: Ride, source: NoTable, ellipses: Ellipses) -> None:
        super().__init__(ride, source)
        self._ellipses = ellipses

    def meeting(self, cell: int, window: Window | None) -> Meeting | None:
        return self._ellipses.meeting(cell, window)

    def meeting_at(self, place: tuple[float, float], window: Window | None) -> Meeting | None:
        return self._ellipses.meeting_at(place, window)

    def span_ms(self) -> int:
        return int(self.way.at_ms[-1] - self.way.at_ms[0]) + 1000 * self._ride.limit_s

    def _reach_m(self) -> int:
        return self._ellipses.reach_m()


class _Pending(Detours):
    """Finds nothing, because a notification from the estimate could not be taken back."""

    def meeting(self, cell: int, window: Window | None) -> None:
        del cell, window

    def meeting_at(self, place: tuple[float, float], window: Window | None) -> None:
        del place, window


class _ByRoads(Detours):
    """Looks detours up in a table. Beyond the map's border, it falls back to the estimate."""

    def __init__(self, ride: Ride, table: DetourTable) -> None:
        super().__init__(ride, table)
        self.way = table.way(ride.depart_ms)
        self._table, self._estimate = table, _without_table(ride, "off_map")

    def meeting(self, cell: int, window: Window | None) -> Meeting | None:
        if self._table.has_roads_in(cell):
            return self._table.meeting(cell, self._ride.depart_ms, window)
        return self._estimate.meeting(cell, window)

    def meeting_at(self, place: tuple[float, float], window: Window | None) -> Meeting | None:
        cell = cell_at(*place, CELL_RESOLUTION_MAX)
        if not self._table.has_roads_in(cell):
            return self._estimate.meeting_at(place, window)
        found = self._table.meeting(cell, self._ride.depart_ms, window)
        if found is None or found.likelihood < route_corridor.LIKELY:
            return None
        return Meeting(1.0, found.detour_s, found.passing_ms, is_estimate=False)

    @cached_property
    def topics(self) -> frozenset[int]:
        return self._estimate.topics.union(self._table.reachable_cells(TOPIC_RESOLUTION))

    def search_areas(self) -> list[tuple[int, int]]:
        radius_m = round(reach_of_cell_m(_SEARCH_RESOLUTION))
        reachable = self._table.reachable_cells(_SEARCH_RESOLUTION)
        return [*self._estimate.search_areas(), *((cell, radius_m) for cell in reachable)]

    def span_ms(self) -> int:
        return max(round(1000 * self._table.latest_arrival_s()), self._estimate.span_ms())


def _without_table(ride: Ride, reason: NoTable) -> Detours:
    if is_typed(ride) and ride.vehicle is Vehicle.CAR and ride.speed() > 0:
        ellipses = Ellipses(ride.places, ride.depart_ms, ride.speed(), ride.limit_s)
        if ellipses.longest_leg_m <= LEG_MAX_M:
            return _ByEllipse(ride, reason, ellipses)
    return Detours(ride, reason)


def is_typed(ride: Ride) -> bool:
    """Return whether a trip is given by its places, rather than by a track or a heading."""
    return len(ride.places) > 1 and not ride.track and not ride.is_moving


async def _nothing_pending() -> None:
    pass


class TripDetours:
    """Chooses each trip's model, and caches it by trip ID, because it is slow to set up.

    Attributes:
        table_of: hook that returns the table of a typed trip, or the reason why it has none.
        wait_for_tables: hook that waits, for a limited time, until no table is pending.
        on_refreshed: hook that is called when the set of trips may have changed.
    """

    def __init__(self) -> None:
        self.table_of: Callable[[Ride], DetourTable | NoTable] = lambda _ride: "estimate"
        self.wait_for_tables: Callable[[], Awaitable[None]] = _nothing_pending
        self.on_refreshed: Callable[[], None] = lambda: None
        self._by_id: dict[str, Detours] = {}

    def of(self, ride: Ride) -> Detours:
        """Return a trip's detours.

        Raises:
            UsageError: the ride has no valid route.
        """
        detours = self._by_id.get(ride.id)
        if detours is None:
            source = self.table_of(ride) if is_typed(ride) else "estimate"
            if isinstance(source, DetourTable):
                detours = _ByRoads(ride, source)
            elif source == "pending":
                detours = _Pending(ride, source)
            else:
                detours = _without_table(ride, source)
            if ride.id:
                self._by_id[ride.id] = detours
        return detours

    def forget(self, id_prefix: str = "") -> None:
        """Drop the trips whose IDs start with `id_prefix` from the cache."""
        self._by_id = {
            key: old for key, old in self._by_id.items() if not key.startswith(id_prefix)
        }

    def keep_only(self, rides: Iterable[Ride]) -> None:
        self._by_id = {ride.id: self.of(ride) for ride in rides}
        self.on_refreshed()
