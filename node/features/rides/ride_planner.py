"""Stores the user's planned routes and commutes, and finds the offers along them.

Nothing about a route leaves this node unless the user publishes listings for it (see
`ride_listings`). Routes are compared locally with the cells that offers publish. Peers can learn
only that this node subscribes to the gossip topics along the route, as any node in those areas
does.
"""

from __future__ import annotations

import secrets
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from datetime import UTC, datetime, tzinfo
from pathlib import Path
from typing import Final

import msgspec
import trio

from passby.geo.book_index import EVERYTHING
from passby.geo.book_lots import BookLot
from passby.geo.cells import topics_around
from passby.geo.kind_filter import in_category
from passby.geo.route_corridor import (
    LIKELY,
    Commute,
    Fix,
    Meeting,
    Way,
    farthest_m,
    is_same_way,
    learn,
    meeting,
    meeting_at,
    stretches,
    topics_along,
)
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.features.rides.ride import Ride
from passby.node.home.atomic_files import PrivateFile, PrivateList
from passby.node.market.limits import EXPIRE_EVERY_S
from passby.node.market.market import Market
from passby.node.trade.quotes import MeetingPlace
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.payloads import Window

RIDES_MAX: Final = 32
"""Maximum number of planned routes. Each new offer is compared with all of them."""
COMMUTES_MAX: Final = 16
"""Maximum number of commutes learnt from the user's tracks. The most travelled are kept."""
RIDE_LOTS_MAX: Final = 4096
"""Maximum number of offers checked along one route. Each check takes a millisecond."""
_LOOK_RESOLUTION: Final = 7
"""H3 resolution of the cells in which a route is searched for offers (about 2.4 km wide)."""
_LOOK_SPREAD_M: Final = 1_500
"""Maximum distance in metres between a route and the centre of a search cell on it."""

_MINUTE_MS: Final = 60_000
TRIPS_KEPT_MAX: Final = 200
"""Maximum number of recorded trips whose start and end points are stored.

This covers five months of travel to work and back.
"""
_DAY_MS: Final = 24 * 3_600_000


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


class Rides:
    """Manages the user's planned routes and commutes, and finds the offers along them."""

    def __init__(
        self, path: Path | None, market: Market, me: bytes, clock: Clock, zone: tzinfo | None = None
    ) -> None:
        self._file = PrivateFile(path, OwnWays, OwnWays())
        self._kept = PrivateList(
            lambda: self._current().rides,
            self._keep,
            RIDES_MAX,
            what="rides",
            drop="passby ride --drop",
            show="passby ride",
        )
        self._zone = zone
        self._market = market
        self._me = me
        self._clock = clock
        self._ways: dict[str, Way] = {}
        """Cache of each route's points by route ID, because they are slow to compute."""
        self.on_topics = Callbacks[Callable[[frozenset[int]], None]]()
        """Callbacks that receive the topic cells along all routes whenever that set changes."""
        self.on_stop = Callbacks[Callable[[Stop], None]]()
        """Callbacks that receive a `Stop` whenever a new offer lies along a route."""
        self._topics: frozenset[int] = frozenset()
        self._ahead: Sequence[Ride] | None = None
        """Cached list of upcoming routes, with which every new offer is compared."""
        self._places: Callable[[], Mapping[bytes, MeetingPlace]] = dict
        self.on_forgotten = Callbacks[Callable[[], None]]()
        """Callbacks that are called when the user deletes all learnt commutes."""
        self.on_over = Callbacks[Callable[[Ride], Awaitable[None]]]()
        """Async callbacks for each finished route that has listings, awaited before its removal."""
        market.on_lot(self._hear_lot)

    def know_places(self, places: Callable[[], Mapping[bytes, MeetingPlace]]) -> None:
        """Set the function that returns the exact locations shared by sellers, by listing ID."""
        self._places = places

    async def run(self) -> None:
        """Periodically remove finished routes, until cancelled."""
        while True:
            await self.end()
            await trio.sleep(EXPIRE_EVERY_S)

    async def end(self) -> None:
        """Remove finished routes, after the `on_over` callbacks have closed their listings."""
        now_ms = self._clock()
        for ride in self._file.read().rides:
            if self.times_ms(ride)[1] < now_ms:
                for tell in self.on_over if ride.listed else ():
                    await tell(ride)
        if self._current() != self._file.read():
            self._file.write(self._current())
        self._update_topics()

    # --- routes and commutes ---------------------------------------------------------

    def planned(self) -> Sequence[Ride]:
        """Return the unfinished routes, soonest first, with today's and tomorrow's commutes."""
        now_ms = self._clock()
        kept = self._file.read()
        rides = (*kept.rides, *self._habitual(self.commutes(), now_ms))
        held = [ride for ride in rides if self.times_ms(ride)[1] >= now_ms]
        return sorted(held, key=lambda ride: (self.times_ms(ride), ride.id))

    def add(self, ride: Ride) -> Ride:
        named = msgspec.structs.replace(ride, id=secrets.token_hex(4))
        began_ms, ends_ms = (int(at_ms) for at_ms in named.way().at_ms[[0, -1]])
        if ends_ms < self._clock():
            raise UsageError("This ride is over already.", "Give a time to come: --at 17:40.")
        if named.until_ms and named.until_ms < ends_ms:
            minutes = -(-(ends_ms - began_ms) // _MINUTE_MS)
            raise UsageError(
                _("This way takes {minutes} minutes, more than its window.", minutes=minutes),
                "Give a longer --window, or another --by or --speed.",
            )
        if named.is_moving:
            # A new live position replaces the previous one.
            self._keep(tuple(one for one in self._current().rides if not one.is_moving))
        self._kept.keep(named)
        self._update_topics()
        return named

    def note(self, ride: Ride, listed: Sequence[str]) -> Ride:
        """Record the IDs of the listings published for a route, and return the updated route."""
        noted = msgspec.structs.replace(ride, listed=tuple(listed))
        self._keep(tuple(noted if one.id == ride.id else one for one in self._current().rides))
        return noted

    def find(self, ride_id: str) -> Ride:
        """Return the saved route whose ID starts with `ride_id`."""
        return self._kept.find(ride_id)

    def stop(self, ride_id: str) -> Ride:
        """Delete and return the saved route whose ID starts with `ride_id`."""
        gone = self._kept.drop(ride_id)
        self._update_topics()
        return gone

    def learn(self, trips: Sequence[Sequence[Fix]], *, more: bool = False) -> Sequence[Commute]:
        """Learn commutes from recorded trips, and return all known commutes.

        By default, the result replaces the commutes from earlier recordings. With `more`, the trips
        are combined with the earlier trips and commutes, and no trip counts twice. Without `more`,
        an empty `trips` also deletes the commutes that `learn_more` has learnt.
        """
        kept = self._current()
        before = [*kept.ends, *(one.track for one in kept.commutes)] if more else []
        every = {trip[0][2]: trip for trip in (*before, *trips) if trip}
        # more than just the two end points
        whole = [trip for trip in every.values() if len(trip) > 2]
        found = [
            self._with_way(one, whole)
            for one in learn([*every.values()], self._local)[:COMMUTES_MAX]
        ]
        for old in kept.commutes if more else ():
            if not any(is_same_way(old, one, self._local) for one in found):
                found.append(old)
        ends = tuple((every[at][0], every[at][-1]) for at in sorted(every)[-TRIPS_KEPT_MAX:])
        kept = msgspec.structs.replace(kept, commutes=tuple(found[:COMMUTES_MAX]), ends=ends)
        if not trips and not more:
            kept = msgspec.structs.replace(kept, seen=())
            for tell in self.on_forgotten:
                tell()
        self._learnt(kept)
        return self.commutes()

    def _with_way(self, habit: Commute, whole: Sequence[Sequence[Fix]]) -> Commute:
        """Give a commute the full track of a matching trip if it has only its two end points."""
        others = (msgspec.structs.replace(habit, track=tuple(trip)) for trip in whole)
        same = (one for one in others if is_same_way(habit, one, self._local))
        # more than just the two end points
        return habit if len(habit.track) > 2 else next(same, habit)

    def learn_more(self, trips: Sequence[Sequence[Fix]], kept_ms: int) -> None:
        """Learn commutes from automatically received trips, in addition to the known commutes.

        A known commute keeps its track and departure time until the track is half of `kept_ms` old,
        so that the offers along it do not change from day to day.

        Args:
            trips: the GPS fixes of each trip, in chronological order.
            kept_ms: the age of its track at which a commute that is no longer travelled is dropped.
        """
        kept, now_ms = self._current(), self._clock()
        young = [one for one in kept.seen if one.track[0][2] > now_ms - kept_ms // 2]
        found: list[Commute] = []
        for new in learn(trips, self._local):
            old = next((one for one in young if is_same_way(one, new, self._local)), new)
            found.append(msgspec.structs.replace(new, track=old.track, minute=old.minute))
        for old in kept.seen:
            is_known = any(is_same_way(old, one, self._local) for one in found)
            if not is_known and old.track[0][2] > now_ms - kept_ms:
                found.append(old)
        seen = tuple(found[:COMMUTES_MAX])
        if seen != kept.seen:
            self._learnt(msgspec.structs.replace(kept, seen=seen))

    def _learnt(self, kept: OwnWays) -> None:
        self._file.write(kept)
        self._ways.clear()  # a different commute may now have a cached ID
        self._update_topics()

    def commutes(self) -> Sequence[Commute]:
        """Return the commutes learnt from imported and automatic trips, without duplicates."""
        kept = self._file.read()
        new = (
            one
            for one in kept.seen
            if not any(is_same_way(one, other, self._local) for other in kept.commutes)
        )
        return (*kept.commutes, *new)

    def stops(self, ride: Ride, limit: int, least: float = LIKELY) -> list[Stop]:
        """Return the offers that can be collected along a route, shortest detour first.

        If more than `RIDE_LOTS_MAX` offers lie along the route, only those nearest to its start are
        checked.

        Args:
            ride: one of the user's routes.
            limit: the maximum number of stops to return.
            least: the minimum probability, from 0 to 1, that an offer's exact location is within
                the detour limit.
        """
        around_m = self._farthest_m(ride) + _LOOK_SPREAD_M
        offers = self._market.offers
        asked = None if ride.category is None else self._market.meanings.asked(ride.category)
        slots: dict[int, None] = {}
        for stretch in stretches(self._way(ride), _LOOK_RESOLUTION):
            near = offers.near([EVERYTHING], stretch.cell, around_m)
            if asked is not None:
                rows = offers.other_rows(near)
                near = near[in_category(rows, asked, offers.categories, offers.kinds)]
            slots.update(dict.fromkeys(near.tolist()))
            if len(slots) >= RIDE_LOTS_MAX:
                break
        lots = (offers.lot_at(slot) for slot in list(slots)[:RIDE_LOTS_MAX])
        places = self._places()
        found = [stop for lot in lots if (stop := self._stop_at(ride, lot, places, least))]
        found.sort(key=lambda stop: (stop.meeting.detour_s, stop.meeting.passing_ms, stop.lot.id))
        return found[:limit]

    def listened(self, ride: Ride) -> list[int]:
        """Return the topic cells to which the node subscribes for a route, outside its home area.

        These subscriptions are all that peers can learn about the route.
        """
        along = topics_along(self._way(ride), self._farthest_m(ride))
        return sorted(along - set(topics_around(self._market.home)))

    def times_ms(self, ride: Ride) -> tuple[int, int]:
        """Return a route's earliest departure and latest arrival, in Unix milliseconds."""
        at_ms = self._way(ride).at_ms
        return int(at_ms[0]), max(int(at_ms[-1]), ride.until_ms)

    # --- helpers ---------------------------------------------------------------------

    def _current(self) -> OwnWays:
        """Return the contents of the routes file without the finished routes."""
        kept, now_ms = self._file.read(), self._clock()
        rides = tuple(ride for ride in kept.rides if self.times_ms(ride)[1] >= now_ms)
        return msgspec.structs.replace(kept, rides=rides)

    def _keep(self, rides: tuple[Ride, ...]) -> None:
        self._file.write(msgspec.structs.replace(self._current(), rides=rides))

    def _local(self, at_ms: int) -> tuple[int, int]:
        at = datetime.fromtimestamp(at_ms / 1000, UTC).astimezone(self._zone)
        return at.weekday(), at.hour * 60 + at.minute

    def _habitual(self, commutes: Sequence[Commute], now_ms: int) -> Iterator[Ride]:
        """Yield a route for each commute that the user usually travels today or tomorrow."""
        for day in (0, 1):
            weekday, minute = self._local(now_ms + day * _DAY_MS)
            midnight_ms = now_ms + day * _DAY_MS - minute * _MINUTE_MS - now_ms % _MINUTE_MS
            for number, commute in enumerate(commutes):
                if weekday not in commute.weekdays:
                    continue
                depart_ms = midnight_ms + commute.minute * _MINUTE_MS
                later_ms = depart_ms - commute.track[0][2]
                track = tuple((lat, lon, at_ms + later_ms) for lat, lon, at_ms in commute.track)
                # The ID includes the day, because computed points are cached by ID.
                yield Ride(track=track, id=f"c{number}-{depart_ms // _DAY_MS % 100_000}")

    def _hear_lot(self, lot: BookLot) -> None:
        if lot.id not in self._market.offers or not self.on_stop:
            return
        if self._ahead is None:
            self._ahead = self.planned()
        now_ms = self._clock()
        for ride in [ride for ride in self._ahead if self.times_ms(ride)[1] >= now_ms]:
            # The seller of a new offer cannot have shared its exact location yet.
            if (stop := self._stop_at(ride, lot, {})) is not None:
                for tell in self.on_stop:
                    tell(stop)

    def _stop_at(
        self, ride: Ride, lot: BookLot, places: Mapping[bytes, MeetingPlace], least: float = LIKELY
    ) -> Stop | None:
        amount = ride.room_for(lot)
        if lot.author == self._me or lot.remaining <= 0 or not amount:
            return None
        if ride.category is not None:
            asked = self._market.meanings.asked(ride.category)
            if not asked.takes(lot.category, lot.kind):
                return None
        way, place = self._way(ride), places.get(lot.id)
        window = (place.window if place else None) or lot.window or Window(0, lot.until_ms)
        # A flexible departure also reaches later windows, so extend the window's start by the
        # slack.
        slack_ms = ride.slack_ms(way)
        open_ = Window(max(0, window.from_ms - slack_ms), window.until_ms)
        if place is not None:
            found = meeting_at(way, place.at, open_, ride.speed())
            if found is None or found.detour_s > ride.limit_s:
                return None
        else:
            found = meeting(way, lot.cell, open_, ride.limit_s, ride.speed())
            if found is None or found.likelihood < least:
                return None
        if slack_ms:
            later_ms = max(found.passing_ms, min(window.from_ms, found.passing_ms + slack_ms))
            found = msgspec.structs.replace(found, passing_ms=later_ms)
        return Stop(ride, lot, found, amount, place is not None)

    def _way(self, ride: Ride) -> Way:
        way = self._ways.get(ride.id)
        if way is None:
            way = ride.way()
            if ride.id:
                self._ways[ride.id] = way
        return way

    def _farthest_m(self, ride: Ride) -> int:
        return farthest_m(ride.limit_s, ride.speed())

    def _update_topics(self) -> None:
        """Refresh the cached upcoming routes, and call `on_topics` if their topic cells changed."""
        rides = self.planned()
        self._ahead, self._ways = rides, {ride.id: self._way(ride) for ride in rides}
        topics = frozenset(
            topic
            for ride in rides
            for topic in topics_along(self._way(ride), self._farthest_m(ride))
        )
        if topics != self._topics:
            self._topics = topics
            for tell in self.on_topics:
                tell(topics)
