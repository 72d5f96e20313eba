"""Stores the user's planned routes and commutes, and finds the offers along them.

Nothing about a route leaves this node unless the user publishes listings for it (see
`ride_listings`). Routes are compared locally with the cells that offers publish. Peers can learn
only that this node subscribes to the gossip topics along the route, as any node in those areas
does.

The *live trip* is the prediction from the user's current position. It is held in memory only, and
its subscriptions are coarser and change less often than the trip itself (see `live_areas`).
"""

from __future__ import annotations

import math
import secrets
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from datetime import datetime, time, timedelta, tzinfo
from pathlib import Path
from typing import Final

import msgspec

from passby.geo import commute_detection as _commute_detection
from passby.geo.book_index import EVERYTHING
from passby.geo.book_lots import BookLot
from passby.geo.cells import topics_around
from passby.geo.commute_detection import Commute, is_same_way, learn
from passby.geo.kind_filter import in_category
from passby.geo.route_corridor import LIKELY, Fix, Meeting
from passby.node import _wakeups
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.features.rides import _detours
from passby.node.features.rides.live_areas import LiveAreas, area_topics
from passby.node.features.rides.ride import Ride
from passby.node.home.atomic_files import PrivateFile, PrivateList
from passby.node.market.limits import EXPIRE_EVERY_S
from passby.node.market.market import Market
from passby.node.parsing._time_zones import account as _account_zone
from passby.node.parsing.times import local_zone
from passby.node.trade.price_negotiation import MeetingPlace
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.payloads import Window

RIDES_MAX: Final = 32
"""Maximum number of planned routes. Each new offer is compared with all of them."""
COMMUTES_MAX: Final = 16
"""Maximum number of commutes learnt from the user's tracks. The most travelled are kept."""
RIDE_LOTS_MAX: Final = 4096
"""Maximum number of offers checked along one route. Each check takes a millisecond."""

TRIP_DAYS: Final = 7
"""Number of days ahead for which commutes and saved routes yield trips: one of every weekday."""
_MINUTE_MS: Final = 60_000
TRIPS_KEPT_MAX: Final = 200
"""Maximum number of recorded trips whose start and end points are stored.

This covers five months of travel to work and back.
"""
_HOUR_MS: Final = 3_600_000
_DAY_MS: Final = 24 * _HOUR_MS
_DAY_MIN: Final = 24 * 60
_DATE_LINE_MIN: Final = -630
"""The UTC offset in minutes that separates Hawaii (-10:00) from New Zealand's summer (+13:00)."""


class Stop(msgspec.Struct, frozen=True):
    """An offer along a route, with the detour needed to collect it.

    Attributes:
        amount: the quantity of the offer that the user can carry.
        exact: whether the offer's exact location is known, rather than only its cell.
    """

    ride: Ride
    lot: BookLot
    meeting: Meeting
    amount: int
    exact: bool = False


class OwnWays(msgspec.Struct, frozen=True):
    """The contents of the private routes file: upcoming routes and learnt commutes.

    Attributes:
        commutes: the commutes learnt from recorded trips that the user imported.
        seen: the commutes learnt from positions received automatically, such as from a phone.
        ends: the first and last point of the newest recorded trips, which can form commutes
            together with trips imported later.
    """

    rides: tuple[Ride, ...] = ()
    commutes: tuple[Commute, ...] = ()
    seen: tuple[Commute, ...] = ()
    ends: tuple[tuple[Fix, Fix], ...] = ()


def _in_zone(commute: Commute, zone: tzinfo) -> Commute:
    """Return a commute with its weekdays and departure in `zone`, wherever it was learnt.

    Its track starts within `ABOUT_MIN` of its departure, which reveals the offset that it has.
    """
    start_ms = commute.track[0][2]
    offset = datetime.fromtimestamp(start_ms / 1000, zone).utcoffset() or timedelta()
    learnt_min = (commute.minute - start_ms // _MINUTE_MS - _DATE_LINE_MIN) % _DAY_MIN
    shift_min = offset // timedelta(minutes=1) - (learnt_min + _DATE_LINE_MIN)
    if min(shift_min % _DAY_MIN, -shift_min % _DAY_MIN) < _commute_detection.ABOUT_MIN:
        return commute
    days, minute = divmod(commute.minute + shift_min, _DAY_MIN)
    weekdays = tuple(sorted((weekday + days) % 7 for weekday in commute.weekdays))
    return msgspec.structs.replace(commute, weekdays=weekdays, minute=minute)


class Rides:
    """Manages the user's planned routes and commutes, and finds the offers along them."""

    def __init__(
        self, path: Path | None, market: Market, me: bytes, clock: Clock, zone: tzinfo | None = None
    ) -> None:
        self._file = PrivateFile(path, OwnWays, OwnWays())
        self._ride_list = PrivateList(
            lambda: self._current().rides,
            self._save_rides,
            RIDES_MAX,
            what="rides",
            drop="passby ride --drop",
            show="passby ride",
        )
        self._zone = zone
        self._market = market
        self._own_author = me
        self._clock = clock
        self.detours = _detours.TripDetours()
        self.on_topics = Callbacks[Callable[[frozenset[int]], None]]()
        """Callbacks that receive the topic cells along all routes whenever that set changes."""
        self.on_stop = Callbacks[Callable[[Stop], None]]()
        """Callbacks that receive a `Stop` whenever a new offer lies along a route."""
        self._topics: frozenset[int] = frozenset()
        self._planned: Sequence[Ride] | None = None
        """Cached result of `planned`, with which every new offer is compared."""
        self._trips: Sequence[Ride] = ()
        self._live: Ride | None = None
        self._live_areas = LiveAreas()
        self._has_live_topics = False
        self._wakeup = _wakeups.Wakeup()
        self._due_ms = -math.inf
        """The time until which `run` sleeps."""
        self.recurring: Callable[[int], Iterable[Ride]] = lambda _days: ()
        """Hook that returns the trips of the saved routes up to the given number of days ahead."""
        self.on_trips = Callbacks[Callable[[], None]]()
        """Callbacks that are called when `upcoming` has gained or changed a trip."""
        self._exact_places: Callable[[], Mapping[bytes, MeetingPlace]] = dict
        self.on_forgotten = Callbacks[Callable[[], None]]()
        """Callbacks that are called when the user deletes all learnt commutes."""
        self.on_over = Callbacks[Callable[[Ride], Awaitable[None]]]()
        """Async callbacks for each finished route that has listings, awaited before its removal."""
        market.on_lot(self._on_new_listing)
        _account_zone.current().on_changed.append(lambda: self.invalidate(""))

    def know_places(self, places: Callable[[], Mapping[bytes, MeetingPlace]]) -> None:
        """Set the function that returns the exact locations shared by sellers, by listing ID."""
        self._exact_places = places

    async def run(self) -> None:
        """Remove routes when they finish and add each new day's trips, until cancelled."""
        while True:
            self._due_ms, started_ms = -math.inf, self._clock()
            await self.end()
            self._due_ms = self._next_change_ms(started_ms)
            await self._wakeup.wait_until(self._clock, self._due_ms)

    def _next_change_ms(self, now_ms: int) -> float:
        """Return when the passing of time next changes the trips or their topics."""
        rides = (*self._trips, *self._file.read().rides)
        times_ms: list[float] = [self.times_ms(ride)[1] for ride in rides]
        if self._live is not None or self._has_live_topics:
            times_ms.append(now_ms + EXPIRE_EVERY_S * 1000)  # `LiveAreas` defers its changes
        if self._trips:
            zone = self._zone or local_zone()
            now = datetime.fromtimestamp(now_ms / 1000, zone)
            midnight = datetime.combine(now.date() + timedelta(1), time(), zone)
            times_ms.append(midnight.timestamp() * 1000)
            offsets = {(now + timedelta(days)).utcoffset() for days in (-1, TRIP_DAYS + 1)}
            if len(offsets) > 1 and self.commutes():
                # Around a daylight saving change, `_commute_rides` depends on the time of day.
                times_ms.append(now_ms - now_ms % _HOUR_MS + _HOUR_MS)
        return min(times_ms, default=math.inf)

    async def end(self) -> None:
        """Remove finished routes, after the `on_over` callbacks have closed their listings."""
        now_ms = self._clock()
        for ride in self._file.read().rides:
            if self.times_ms(ride)[1] < now_ms:
                for callback in self.on_over if ride.listed else ():
                    await callback(ride)
        if self._current() != self._file.read():
            self._file.write(self._current())
        self.refresh()

    # --- routes and commutes ---------------------------------------------------------

    def planned(self) -> Sequence[Ride]:
        """Return the unfinished routes, soonest first, with today's and tomorrow's commutes."""
        now_ms = self._clock()
        stored = self._file.read()
        rides = (*self._live_trips(), *stored.rides, *self._commute_rides(self.commutes(), now_ms))
        unfinished = [ride for ride in rides if self.times_ms(ride)[1] >= now_ms]
        return sorted(unfinished, key=lambda ride: (self.times_ms(ride), ride.id))

    def upcoming(self) -> Sequence[Ride]:
        """Return every unfinished trip, soonest first.

        These are the live trip, the one-off rides, and the commutes and saved routes of the next
        `TRIP_DAYS` days.
        """
        return self._trips

    def topics(self, rides: Iterable[Ride]) -> frozenset[int]:
        """Return the topic cells of all listings that could be reached from the given routes."""
        return frozenset[int]().union(*(self.detours.of(ride).topics for ride in rides))

    def planned_topics(self) -> frozenset[int]:
        """Return the topic cells along the upcoming trips, except those from a live position."""
        return self.topics(ride for ride in self._trips if not ride.is_moving)

    def add(self, ride: Ride, *, _is_stored_later: bool = False) -> Ride:
        """Store a route and return it with its ID. A moving one becomes the live trip instead."""
        new_ride = msgspec.structs.replace(ride, id=secrets.token_hex(4))
        start_ms, end_ms = (int(at_ms) for at_ms in new_ride.way().at_ms[[0, -1]])
        if end_ms < self._clock():
            raise UsageError(
                "This ride is in the past.", "Enter a time in the future, for example: --at 17:40"
            )
        if new_ride.until_ms and new_ride.until_ms < end_ms:
            minutes = -(-(end_ms - start_ms) // _MINUTE_MS)
            raise UsageError(
                _(
                    "This route takes {minutes} minutes, which is longer than the time window.",
                    minutes=minutes,
                ),
                "Use a longer --window, or change --by or --speed.",
            )
        if new_ride.is_moving:
            self._ride_list.check_room()  # `note` may store it
            return self.set_live(new_ride)
        if _is_stored_later:  # by `note`, together with its listings
            self._ride_list.check_room()
        else:
            self._ride_list.keep(new_ride)
            self.refresh()
        return new_ride

    def live(self) -> Ride | None:
        """Return the live trip, or None if there is none or it is over."""
        if self._live is not None and self.times_ms(self._live)[1] < self._clock():
            self._live = None
        return self._live

    def set_live(self, ride: Ride) -> Ride:
        """Replace the live trip, and return the new one. Nothing is written to disk.

        It takes over the ID of the previous one, so that links to the trip stay valid.
        """
        ride.way()  # raises for an invalid ride, before anything changes
        previous = self.live()
        ride = msgspec.structs.replace(ride, id=previous.id if previous else secrets.token_hex(4))
        self._live = ride
        self.detours.forget(ride.id)
        self.refresh()
        return ride

    def end_live(self) -> None:
        """Forget the live trip, if there is one."""
        if self._live is not None:
            self._live = None
            self.refresh()

    def note(self, ride: Ride, listed: Sequence[str]) -> Ride:
        """Record the IDs of the listings published for a route, and return the updated route.

        A live trip with listings becomes a stored route, so that they can be closed later.
        """
        updated = msgspec.structs.replace(ride, listed=tuple(listed))
        if all(other.id != ride.id for other in self._current().rides):
            self._ride_list.keep(updated)
            self.detours.forget(ride.id)
            if ride.is_moving:
                self._live = None
            self.refresh()
            return updated
        self._save_rides(
            tuple(updated if other.id == ride.id else other for other in self._current().rides)
        )
        self.refresh()
        return updated

    def find(self, ride_id: str) -> Ride:
        """Return the live trip or the saved route whose ID starts with `ride_id`."""
        live = self.live()
        if live is not None and ride_id and live.id.startswith(ride_id):
            return live
        return self._ride_list.find(ride_id)

    def stop(self, ride_id: str) -> Ride:
        """Delete and return the live trip or the saved route whose ID starts with `ride_id`."""
        removed = self.find(ride_id)
        if removed is self._live:
            self._live = None
        else:
            self._ride_list.drop(ride_id)
        self.refresh()
        return removed

    def learn(self, trips: Sequence[Sequence[Fix]], *, more: bool = False) -> Sequence[Commute]:
        """Learn commutes from recorded trips, and return all known commutes.

        By default, the result replaces the commutes from earlier recordings. With `more`, the trips
        are combined with the earlier trips and commutes, and no trip counts twice. Without `more`,
        an empty `trips` also deletes the commutes that `learn_from_positions` has learnt.
        """
        stored = self._current()
        earlier_trips = (
            [*stored.ends, *(commute.track for commute in stored.commutes)] if more else []
        )
        trips_by_start = {trip[0][2]: trip for trip in (*earlier_trips, *trips) if trip}
        # A trip with only two points has just its start and end, not a full track.
        full_trips = [trip for trip in trips_by_start.values() if len(trip) > 2]
        commutes = [
            self._with_full_track(commute, full_trips)
            for commute in learn([*trips_by_start.values()], self._weekday_and_minute)[
                :COMMUTES_MAX
            ]
        ]
        for old_commute in stored.commutes if more else ():
            if not any(
                is_same_way(old_commute, commute, self._weekday_and_minute) for commute in commutes
            ):
                commutes.append(old_commute)
        ends = tuple(
            (trips_by_start[start_ms][0], trips_by_start[start_ms][-1])
            for start_ms in sorted(trips_by_start)[-TRIPS_KEPT_MAX:]
        )
        stored = msgspec.structs.replace(stored, commutes=tuple(commutes[:COMMUTES_MAX]), ends=ends)
        if not trips and not more:
            stored = msgspec.structs.replace(stored, seen=())
            for callback in self.on_forgotten:
                callback()
        self._save_commutes(stored)
        return self.commutes()

    def _with_full_track(self, commute: Commute, full_trips: Sequence[Sequence[Fix]]) -> Commute:
        """Give a commute the full track of a matching trip if it has only its two end points."""
        candidates = (msgspec.structs.replace(commute, track=tuple(trip)) for trip in full_trips)
        matches = (
            candidate
            for candidate in candidates
            if is_same_way(commute, candidate, self._weekday_and_minute)
        )
        # A track with more than two points is already a full one.
        return commute if len(commute.track) > 2 else next(matches, commute)

    def learn_from_positions(self, trips: Sequence[Sequence[Fix]], kept_ms: int) -> None:
        """Learn commutes from automatically received trips, in addition to the known commutes.

        A known commute keeps its track and departure time until the track is half of `kept_ms` old,
        so that the offers along it do not change from day to day.

        Args:
            trips: the GPS fixes of each trip, in chronological order.
            kept_ms: the age of its track at which a commute that is no longer travelled is dropped.
        """
        stored, now_ms = self._current(), self._clock()
        recent = [commute for commute in stored.seen if commute.track[0][2] > now_ms - kept_ms // 2]
        commutes: list[Commute] = []
        for learnt in learn(trips, self._weekday_and_minute):
            known = next(
                (
                    commute
                    for commute in recent
                    if is_same_way(commute, learnt, self._weekday_and_minute)
                ),
                learnt,
            )
            # The two departure times may lie on different sides of midnight.
            shift = round((learnt.minute - known.minute) / (24 * 60))
            weekdays = tuple(sorted((day + shift) % 7 for day in learnt.weekdays))
            commutes.append(msgspec.structs.replace(known, weekdays=weekdays, trips=learnt.trips))
        for known in stored.seen:
            is_known = any(
                is_same_way(known, commute, self._weekday_and_minute) for commute in commutes
            )
            if not is_known and known.track[0][2] > now_ms - kept_ms:
                commutes.append(known)
        seen = tuple(commutes[:COMMUTES_MAX])
        if seen != stored.seen:
            self._save_commutes(msgspec.structs.replace(stored, seen=seen))

    def _save_commutes(self, contents: OwnWays) -> None:
        self._file.write(contents)
        # A different commute may now have a cached ID.
        self.detours.forget()
        self.refresh()

    def commutes(self) -> Sequence[Commute]:
        """Return the commutes learnt from imported and automatic trips, without duplicates."""
        stored = self._in_local_time(self._file.read())
        automatic = (
            commute
            for commute in stored.seen
            if not any(
                is_same_way(commute, imported, self._weekday_and_minute)
                for imported in stored.commutes
            )
        )
        return (*stored.commutes, *automatic)

    def stops(self, ride: Ride, limit: int, least: float = LIKELY) -> list[Stop]:
        """Return the offers that can be collected along a route, shortest detour first.

        This device's own offers, and those whose minimum quantity exceeds the route's capacity, are
        left out. If more than `RIDE_LOTS_MAX` offers lie along the route, only those nearest to its
        start are checked.

        Args:
            ride: one of the user's routes.
            limit: the maximum number of stops to return.
            least: the minimum probability, from 0 to 1, that an offer's exact location is within
                the detour limit.
        """
        offers = self._market.offers
        category_filter = (
            None if ride.category is None else self._market.meanings.asked(ride.category)
        )
        slots: dict[int, None] = {}
        for cell, radius_m in self.detours.of(ride).search_areas():
            near = offers.near([EVERYTHING], cell, radius_m)
            if category_filter is not None:
                rows = offers.other_rows(near)
                near = near[in_category(rows, category_filter, offers.categories, offers.kinds)]
            slots.update(dict.fromkeys(near.tolist()))
            if len(slots) >= RIDE_LOTS_MAX:
                break
        lots = (offers.lot_at(slot) for slot in list(slots)[:RIDE_LOTS_MAX])
        places = self._exact_places()
        stops = [stop for lot in lots if (stop := self._stop_at(ride, lot, places, least))]
        stops.sort(key=lambda stop: (stop.meeting.detour_s, stop.meeting.passing_ms, stop.lot.id))
        return stops[:limit]

    def listened(self, ride: Ride) -> list[int]:
        """Return the H3 cells outside the home area whose pub/sub topics we join for a route.

        These subscriptions are all that peers can learn about the route.
        """
        home = set(topics_around(self._market.home))
        topics = self.detours.of(ride).topics - home
        if ride is self._live:
            topics = (area_topics(topics) & self._topics) - home
        return sorted(topics)

    def stop_at(self, ride: Ride, lot: BookLot, window: Window) -> Stop | None:
        """Return the stop at which to collect an offer within `window`, or None."""
        from_ms, until_ms = self.times_ms(ride)
        if from_ms > window.until_ms or until_ms + ride.limit_s * 1000 < window.from_ms:
            return None
        return self._stop_at(ride, lot, self._exact_places(), within=window)

    def times_ms(self, ride: Ride) -> tuple[int, int]:
        """Return a route's earliest departure and latest arrival, in Unix milliseconds."""
        at_ms = self.detours.of(ride).way.at_ms
        return int(at_ms[0]), max(int(at_ms[-1]), ride.until_ms)

    # --- helpers ---------------------------------------------------------------------

    def _live_trips(self) -> tuple[Ride, ...]:
        live = self.live()
        return () if live is None else (live,)

    def _current(self) -> OwnWays:
        """Return the contents of the routes file without the finished routes."""
        stored, now_ms = self._file.read(), self._clock()
        rides = tuple(ride for ride in stored.rides if self.times_ms(ride)[1] >= now_ms)
        return msgspec.structs.replace(self._in_local_time(stored), rides=rides)

    def _in_local_time(self, stored: OwnWays) -> OwnWays:
        """Convert the commutes that were learnt in another time zone."""
        commutes, seen = (
            tuple(_in_zone(commute, self._zone or local_zone()) for commute in learnt)
            for learnt in (stored.commutes, stored.seen)
        )
        return msgspec.structs.replace(stored, commutes=commutes, seen=seen)

    def _save_rides(self, rides: tuple[Ride, ...]) -> None:
        self._file.write(msgspec.structs.replace(self._current(), rides=rides))

    def _weekday_and_minute(self, at_ms: int) -> tuple[int, int]:
        local_time = datetime.fromtimestamp(at_ms / 1000, self._zone or local_zone())
        return local_time.weekday(), local_time.hour * 60 + local_time.minute

    def _commute_rides(
        self, commutes: Sequence[Commute], now_ms: int, days: int = 1
    ) -> Iterator[Ride]:
        """Yield a route for each commute that the user usually travels from today for `days`."""
        for day in range(days + 1):
            weekday, minute = self._weekday_and_minute(now_ms + day * _DAY_MS)
            midnight_ms = now_ms + day * _DAY_MS - minute * _MINUTE_MS - now_ms % _MINUTE_MS
            for number, commute in enumerate(commutes):
                if weekday not in commute.weekdays:
                    continue
                depart_ms = midnight_ms + commute.minute * _MINUTE_MS
                shift_ms = depart_ms - commute.track[0][2]
                track = tuple((lat, lon, at_ms + shift_ms) for lat, lon, at_ms in commute.track)
                # The ID includes the day, because computed points are cached by ID.
                yield Ride(track=track, id=f"c{number}-{depart_ms // _DAY_MS % 100_000}")

    def _on_new_listing(self, lot: BookLot) -> None:
        if lot.id not in self._market.offers or not self.on_stop:
            return
        if self._planned is None:
            self._planned = self.planned()
        now_ms = self._clock()
        for ride in [ride for ride in self._planned if self.times_ms(ride)[1] >= now_ms]:
            # The seller of a new offer cannot have shared its exact location yet.
            if (stop := self._stop_at(ride, lot, {})) is not None:
                for callback in self.on_stop:
                    callback(stop)

    def _stop_at(
        self,
        ride: Ride,
        lot: BookLot,
        places: Mapping[bytes, MeetingPlace],
        min_likelihood: float = LIKELY,
        within: Window | None = None,
    ) -> Stop | None:
        amount = ride.room_for(lot)
        if lot.author == self._own_author or lot.remaining <= 0 or not amount:
            return None
        if ride.category is not None:
            category_filter = self._market.meanings.asked(ride.category)
            if not category_filter.takes(lot.category, lot.kind):
                return None
        detours, place = self.detours.of(ride), places.get(lot.id)
        window = (place.window if place else None) or lot.window or Window(0, lot.until_ms)
        if within is not None:
            from_ms = max(window.from_ms, within.from_ms)
            until_ms = min(window.until_ms, within.until_ms)
            if until_ms < from_ms:
                return None
            window = Window(from_ms, until_ms)
        # A flexible departure also reaches later windows, so extend the window's start by the
        # slack.
        slack_ms = ride.slack_ms(detours.way)
        reachable_window = Window(max(0, window.from_ms - slack_ms), window.until_ms)
        if place is not None:
            encounter = detours.meeting_at(place.at, reachable_window)
        else:
            encounter = detours.meeting(lot.cell, reachable_window)
        if encounter is None or encounter.likelihood < min_likelihood:
            return None
        if slack_ms:
            passing_ms = max(
                encounter.passing_ms, min(window.from_ms, encounter.passing_ms + slack_ms)
            )
            encounter = msgspec.structs.replace(encounter, passing_ms=passing_ms)
        return Stop(ride, lot, encounter, amount, place is not None)

    def invalidate(self, id_prefix: str) -> None:
        """Drop the cached geometry of the trips whose IDs start with `id_prefix`, and refresh."""
        self.detours.forget(id_prefix)
        self.refresh()

    def refresh(self) -> None:
        """Recompute the upcoming trips, and call `on_trips` and `on_topics` if they changed.

        The topics are the H3 cells along the trips to which the node subscribes.
        """
        now_ms, previous = self._clock(), {ride.id: ride for ride in self._trips}
        commutes = self._commute_rides(self.commutes(), now_ms, TRIP_DAYS)
        live = self._live_trips()
        rides = (*live, *self._file.read().rides, *commutes, *self.recurring(TRIP_DAYS))
        trips = [ride for ride in rides if self.times_ms(ride)[1] >= now_ms]
        self._trips = sorted(trips, key=lambda ride: (self.times_ms(ride), ride.id))
        self._planned = None
        self.detours.keep_only(rides)
        if any(previous.get(ride.id) != ride for ride in trips):
            for on_trips in self.on_trips:
                on_trips()
        topics = self.topics(ride for ride in trips if ride is not self._live)
        uncovered = self.topics(live) - topics - set(topics_around(self._market.home))
        live_topics = self._live_areas.update(uncovered, now_ms)
        topics |= live_topics
        self._has_live_topics = bool(live_topics)
        if self._next_change_ms(now_ms) < self._due_ms:
            self._wakeup.set()
        if topics != self._topics:
            self._topics = topics
            for callback in self.on_topics:
                callback(topics)

    # Deprecated alias.
    learn_more = learn_from_positions
