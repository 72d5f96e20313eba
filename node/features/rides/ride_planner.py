"""Own ways of the next hours, planned or habitual, and the lots beside them.

Nothing about a way leaves this node, unless its person publishes something for it (see
`ride_listings`). A ride is compared on this machine with the cells that lots publish. Neighbours
can only learn that this node listens to the topics along the way, as any node there does.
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
"""Rides planned at once: each new lot is compared with every one."""
COMMUTES_MAX: Final = 16
"""Habits learnt from own tracks, those of the most trips."""
RIDE_LOTS_MAX: Final = 4096
"""Lots beside one way that are looked at, at a millisecond each."""
_LOOK_RESOLUTION: Final = 7
"""A way is searched in steps of such cells, some 2.4 km wide."""
_LOOK_SPREAD_M: Final = 1_500
"""How far the way may be from the middle of such a cell."""

_MINUTE_MS: Final = 60_000
TRIPS_KEPT_MAX: Final = 200
"""Trips whose ends are kept: the ways to work and back of five months."""
_DAY_MS: Final = 24 * 3_600_000


class Stop(msgspec.Struct, frozen=True):
    """A lot beside a way, and what stopping for it costs.

    Attributes:
        amount: how much of it there is room for.
        exact: whether its place is known, and not only its cell.
    """

    ride: Ride
    lot: BookLot
    meeting: Meeting
    amount: int
    exact: bool = False


class OwnWays(msgspec.Struct, frozen=True):
    """What the private file holds: rides to come, and habits.

    Attributes:
        commutes: learnt from recorded trips that the person gave.
        seen: learnt from positions that came by themselves.
        ends: first and last point of the newest recorded trips: later ones make habits with them.
    """

    rides: tuple[Ride, ...] = ()
    commutes: tuple[Commute, ...] = ()
    seen: tuple[Commute, ...] = ()
    ends: tuple[tuple[Fix, Fix], ...] = ()


class Rides:
    """The rides that are planned or under way, and the stops beside them."""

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
        """By ride: its way, which takes long to compute."""
        self.on_topics = Callbacks[Callable[[frozenset[int]], None]]()
        """Called with the topic cells of all ways whenever they change."""
        self.on_stop = Callbacks[Callable[[Stop], None]]()
        """Called with each stop that a newly listed lot makes."""
        self._topics: frozenset[int] = frozenset()
        self._ahead: Sequence[Ride] | None = None
        """The rides to come, as they last were: every new lot is compared with them."""
        self._places: Callable[[], Mapping[bytes, MeetingPlace]] = dict
        self.on_forgotten = Callbacks[Callable[[], None]]()
        """Called when the person wants all habits forgotten."""
        self.on_over = Callbacks[Callable[[Ride], Awaitable[None]]]()
        """Awaited with each ride that is over, before it is forgotten."""
        market.on_lot(self._hear_lot)

    def know_places(self, places: Callable[[], Mapping[bytes, MeetingPlace]]) -> None:
        """Ask `places` for the exact places of lots, as far as their listers have told them."""
        self._places = places

    async def run(self) -> None:
        """Remove rides that are over, until cancelled."""
        while True:
            await self.end()
            await trio.sleep(EXPIRE_EVERY_S)

    async def end(self) -> None:
        """Remove rides that are over, and what was published for them."""
        now_ms = self._clock()
        for ride in self._file.read().rides:
            if self.times_ms(ride)[1] < now_ms:
                for tell in self.on_over if ride.listed else ():
                    await tell(ride)
        if self._current() != self._file.read():
            self._file.write(self._current())
        self._update_topics()

    # --- the person's rides ----------------------------------------------------------

    def planned(self) -> Sequence[Ride]:
        """Return the rides that are not over, the next one first."""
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
            # Only the last position of somebody on the move counts.
            self._keep(tuple(one for one in self._current().rides if not one.is_moving))
        self._kept.keep(named)
        self._update_topics()
        return named

    def note(self, ride: Ride, listed: Sequence[str]) -> Ride:
        """Note which entries were published for a ride; return it with them."""
        noted = msgspec.structs.replace(ride, listed=tuple(listed))
        self._keep(tuple(noted if one.id == ride.id else one for one in self._current().rides))
        return noted

    def find(self, ride_id: str) -> Ride:
        """Return the ride whose id begins with `ride_id`."""
        return self._kept.find(ride_id)

    def stop(self, ride_id: str) -> Ride:
        """Forget a ride, by its id or the beginning of it."""
        gone = self._kept.drop(ride_id)
        self._update_topics()
        return gone

    def learn(self, trips: Sequence[Sequence[Fix]], *, more: bool = False) -> Sequence[Commute]:
        """Learn habits from recorded trips, in place of those learnt before; return all habits.

        With `more` they add to the trips and habits from before; no trip counts twice. Else,
        without any trip, those that were learnt by `learn_more` are forgotten, too.
        """
        kept = self._current()
        before = [*kept.ends, *(one.track for one in kept.commutes)] if more else []
        every = {trip[0][2]: trip for trip in (*before, *trips) if trip}
        whole = [trip for trip in every.values() if len(trip) > 2]  # not only its ends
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
        """Return a habit with the way of one of these trips, if it has only the ends of its own."""
        others = (msgspec.structs.replace(habit, track=tuple(trip)) for trip in whole)
        same = (one for one in others if is_same_way(habit, one, self._local))
        return habit if len(habit.track) > 2 else next(same, habit)  # more than its ends

    def learn_more(self, trips: Sequence[Sequence[Fix]], kept_ms: int) -> None:
        """Learn habits from trips that came by themselves, beside all that are known.

        One that is known keeps its way and its time for a while, so that what lies along it does
        not change from day to day.

        Args:
            trips: the fixes of each, in order of time.
            kept_ms: how old the way of a habit may be that is made no longer.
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
        self._ways.clear()  # another habit may have the id of one before
        self._update_topics()

    def commutes(self) -> Sequence[Commute]:
        """Return the habits that were learnt, each once."""
        kept = self._file.read()
        new = (
            one
            for one in kept.seen
            if not any(is_same_way(one, other, self._local) for other in kept.commutes)
        )
        return (*kept.commutes, *new)

    def stops(self, ride: Ride, limit: int, least: float = LIKELY) -> list[Stop]:
        """Return the stops beside the ride's way, the shortest detour first.

        Where more than RIDE_LOTS_MAX lots lie beside it, those nearest to its beginning are looked
        at.

        Args:
            ride: an own ride.
            limit: how many stops at most.
            least: how likely it must be that a lot's exact place is within the detour.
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
        """Return the topic cells that this node listens to for the ride, and not for its home.

        That is all that neighbours can learn of the ride.
        """
        along = topics_along(self._way(ride), self._farthest_m(ride))
        return sorted(along - set(topics_around(self._market.home)))

    def times_ms(self, ride: Ride) -> tuple[int, int]:
        """Return when the ride begins at the earliest and ends at the latest."""
        at_ms = self._way(ride).at_ms
        return int(at_ms[0]), max(int(at_ms[-1]), ride.until_ms)

    # --- parts -----------------------------------------------------------------------

    def _current(self) -> OwnWays:
        """Return what the file holds, without rides that are over."""
        kept, now_ms = self._file.read(), self._clock()
        rides = tuple(ride for ride in kept.rides if self.times_ms(ride)[1] >= now_ms)
        return msgspec.structs.replace(kept, rides=rides)

    def _keep(self, rides: tuple[Ride, ...]) -> None:
        self._file.write(msgspec.structs.replace(self._current(), rides=rides))

    def _local(self, at_ms: int) -> tuple[int, int]:
        at = datetime.fromtimestamp(at_ms / 1000, UTC).astimezone(self._zone)
        return at.weekday(), at.hour * 60 + at.minute

    def _habitual(self, commutes: Sequence[Commute], now_ms: int) -> Iterator[Ride]:
        """Yield the rides of today and tomorrow that habits make likely."""
        for day in (0, 1):
            weekday, minute = self._local(now_ms + day * _DAY_MS)
            midnight_ms = now_ms + day * _DAY_MS - minute * _MINUTE_MS - now_ms % _MINUTE_MS
            for number, commute in enumerate(commutes):
                if weekday not in commute.weekdays:
                    continue
                depart_ms = midnight_ms + commute.minute * _MINUTE_MS
                later_ms = depart_ms - commute.track[0][2]
                track = tuple((lat, lon, at_ms + later_ms) for lat, lon, at_ms in commute.track)
                # The day is part of the id, since ways are remembered by it.
                yield Ride(track=track, id=f"c{number}-{depart_ms // _DAY_MS % 100_000}")

    def _hear_lot(self, lot: BookLot) -> None:
        if lot.id not in self._market.offers or not self.on_stop:
            return
        if self._ahead is None:
            self._ahead = self.planned()
        now_ms = self._clock()
        for ride in [ride for ride in self._ahead if self.times_ms(ride)[1] >= now_ms]:
            # Nobody can have told the exact place of a lot that was listed just now.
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
        # Whoever can leave later also reaches later windows: as if they began that much sooner.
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
        """Find out which rides are to come, and tell if the topics along them have changed."""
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
