"""The ride planner: matching listings along rides, and storing rides."""

from __future__ import annotations

import math
from datetime import UTC
from pathlib import Path

import msgspec
import pytest
import trio

from passby.geo.cells import cell_at, topic_cell
from passby.ledger.entry_drafts import Draft, OpenStock
from passby.ledger.store_sqlite import MemoryStore
from passby.node.clock import virtual_clock
from passby.node.features.rides.live_areas import CHANGE_EVERY_MS, LINGER_MS
from passby.node.features.rides.ride import Ride, Vehicle
from passby.node.features.rides.ride_planner import RIDES_MAX, Rides, Stop
from passby.node.features.routes.schedule import SavedRoute, Waypoint, trips_of
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.participant import Participant
from passby.node.storage.writer_thread import InlineStorage
from passby.node.trade.price_negotiation import MeetingPlace
from passby.node.trust.own_device_identity import Identity
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.keys import Certificate, SigningKey
from passby.protocol.payloads import Offer, Window, encode_payload
from passby.protocol.price import Price
from passby.protocol.units import Unit

EPOCH_MS = 1_800_000_000_000
HOUR_MS = 3_600_000
HERE = (52.37, 4.89)
DEGREE_M = 111_195


def aside(east_m: float, north_m: float = 0) -> tuple[float, float]:
    across = east_m / DEGREE_M / math.cos(math.radians(HERE[0]))
    return HERE[0] + north_m / DEGREE_M, HERE[1] + across


class Passer:
    """A node without peers, whose listings are added by the test."""

    def __init__(self, path: Path | None = None) -> None:
        key = SigningKey(b"passer".ljust(32))
        certificate = Certificate.issue(SigningKey(bytes(32)), key.public, EPOCH_MS)
        self.now_ms = EPOCH_MS
        self.clock = lambda: self.now_ms
        self.participant = Participant(
            Identity(key, "passer", certificate.raw, bytes(16), bytes(32)),
            cell_at(*HERE),
            InlineStorage(MemoryStore(), key.public),
            MemoryWorld(1).node("passer"),
            self.clock,
            bytes,
        )
        # The user's own listings are never stops, so the rides belong to another author.
        self.rides = Rides(path, self.participant.market, bytes(32), self.clock, UTC)

    async def lists(
        self, place: tuple[float, float], window: Window | None = None, category: str = "food/eggs"
    ) -> bytes:
        cell = cell_at(*place)
        offer = Offer(
            name="Eggs",
            category=category,
            unit=Unit.PIECE,
            price=Price(100, 1, "EUR"),
            cell=cell,
            window=window,
        )
        until_ms = EPOCH_MS + 48 * HOUR_MS
        draft = Draft(
            EntryType.OFFER,
            facts=(topic_cell(cell), until_ms),
            payload=encode_payload(offer),
            move=OpenStock(6),
        )
        begun = self.participant.chains.head_seq(self.participant.chains.author)
        genesis = [] if begun else [self.participant.identity.genesis()]
        records = await self.participant.say([*genesis, draft])
        return records[-1].entry.id


def eastward(**changes: object) -> Ride:
    places = (HERE, aside(6_000))
    return Ride(**{"places": places, "depart_ms": EPOCH_MS + HOUR_MS} | changes)  # type: ignore[arg-type]


async def test_listings_along_the_route_are_sorted_by_detour() -> None:
    passer = Passer()
    near = await passer.lists(aside(3_000, 100))
    farther = await passer.lists(aside(2_000, 900))
    await passer.lists(aside(3_000, 9_000))
    stops = passer.rides.stops(passer.rides.add(eastward()), 10)
    assert [stop.lot.id for stop in stops] == [near, farther]
    assert stops[0].meeting.detour_s < stops[1].meeting.detour_s <= 300
    start_ms = EPOCH_MS + HOUR_MS
    assert start_ms < stops[0].meeting.passing_ms < start_ms + HOUR_MS


async def test_a_ride_skips_a_listing_whose_pickup_window_ends_before_the_user_passes_it() -> None:
    passer = Passer()
    await passer.lists(aside(3_000), Window(EPOCH_MS, EPOCH_MS + HOUR_MS // 2))
    later = await passer.lists(aside(3_000), Window(EPOCH_MS, EPOCH_MS + 3 * HOUR_MS))
    stops = passer.rides.stops(passer.rides.add(eastward()), 10)
    assert [stop.lot.id for stop in stops] == [later]


async def test_only_the_requested_category_matches() -> None:
    passer = Passer()
    await passer.lists(aside(3_000))
    milk = await passer.lists(aside(3_000), category="food/milk")
    ride = passer.rides.add(eastward(category="food/milk"))
    assert [stop.lot.id for stop in passer.rides.stops(ride, 10)] == [milk]


async def test_a_walker_has_a_smaller_detour_range_than_a_driver() -> None:
    passer = Passer()
    await passer.lists(aside(3_000, 900))
    assert passer.rides.stops(passer.rides.add(eastward()), 10)
    assert not passer.rides.stops(passer.rides.add(eastward(vehicle=Vehicle.FOOT)), 10)


async def test_the_users_own_listings_are_not_suggested_as_stops_on_a_ride() -> None:
    passer = Passer()
    await passer.lists(aside(3_000))
    own = Rides(None, passer.participant.market, passer.participant.chains.author, passer.clock)
    assert not own.stops(own.add(eastward()), 10)


async def test_a_new_listing_along_a_planned_ride_is_reported() -> None:
    passer = Passer()
    told: list[Stop] = []
    passer.rides.on_stop(told.append)
    ride = passer.rides.add(eastward())
    lot = await passer.lists(aside(3_000))
    await passer.lists(aside(3_000, 9_000))
    assert [(stop.ride, stop.lot.id) for stop in told] == [(ride, lot)]


async def test_rides_survive_a_restart_and_expire_when_they_are_over(
    tmp_path: Path,
) -> None:
    path = tmp_path / "rides.json"
    rides = Passer(path).rides
    room = {Unit.GRAM: 20_000, Unit.SEAT: 2}
    ride = rides.add(eastward(capacity=room, until_ms=EPOCH_MS + 3 * HOUR_MS, speed_km_h=45.5))
    ride = rides.note(ride, ["ab" * 32])
    again = Passer(path)
    assert again.rides.planned() == [ride]
    assert again.rides.find(ride.id[:4]).capacity == room
    again.now_ms += 24 * HOUR_MS
    assert again.rides.planned() == []


async def test_adding_and_stopping_a_ride_updates_the_gossip_topics_to_subscribe_to() -> None:
    passer = Passer()
    told: list[frozenset[int]] = []
    passer.rides.on_topics(told.append)
    ride = passer.rides.add(eastward())
    assert told == [told[0]]
    assert {topic_cell(cell_at(*HERE)), topic_cell(cell_at(*aside(6_000)))} <= told[0]
    passer.rides.stop(ride.id[:4])
    assert told[1:] == [frozenset()]


async def test_a_ride_without_a_route_or_in_the_past_is_refused() -> None:
    rides = Passer().rides
    with pytest.raises(UsageError, match="no route"):
        rides.add(Ride())
    with pytest.raises(UsageError, match="in the past"):
        rides.add(eastward(depart_ms=1))


@pytest.mark.slow
async def test_the_number_of_rides_is_limited() -> None:
    rides = Passer().rides
    for _ in range(RIDES_MAX):
        rides.add(eastward())
    with pytest.raises(RefusedError, match="reached the limit"):
        rides.add(eastward())


@pytest.mark.parametrize("ride_id", ["", "zz", "0" * 8])
async def test_an_unknown_ride_cannot_be_stopped(ride_id: str) -> None:
    rides = Passer().rides
    with pytest.raises(RefusedError, match="No rides"):
        rides.stop(ride_id)


async def test_listings_are_found_along_a_recorded_gps_track() -> None:
    passer = Passer()
    lot = await passer.lists(aside(3_000, 100))
    track = tuple((*aside(at), EPOCH_MS + HOUR_MS + at * 120) for at in range(0, 6_001, 100))
    ride = passer.rides.add(Ride(track=track))
    assert [stop.lot.id for stop in passer.rides.stops(ride, 10)] == [lot]


async def test_a_learnt_commute_is_planned_as_a_ride_on_its_weekdays_and_survives_a_restart(
    tmp_path: Path,
) -> None:
    path = tmp_path / "rides.json"
    passer = Passer(path)
    lot = await passer.lists(aside(3_000, 100))
    week_ms = 7 * 24 * HOUR_MS
    trips = [
        [
            (*aside(at), EPOCH_MS + HOUR_MS - week * week_ms + at * 120)
            for at in range(0, 6_001, 100)
        ]
        for week in (1, 2, 3)
    ]
    (commute,) = passer.rides.learn(trips)
    assert commute.trips == 3
    (ride,) = passer.rides.planned()
    assert passer.rides.times_ms(ride)[0] == EPOCH_MS + HOUR_MS
    assert [stop.lot.id for stop in passer.rides.stops(ride, 10)] == [lot]
    again = Passer(path)
    assert again.rides.commutes() == (commute,)
    again.now_ms += 3 * 24 * HOUR_MS
    assert again.rides.planned() == []
    again.rides.learn([])
    assert again.rides.commutes() == ()


async def test_a_moving_user_gets_listings_ahead_and_not_behind() -> None:
    passer = Passer()
    lot_ahead = await passer.lists(aside(3_000))
    await passer.lists(aside(-3_000))
    ride = passer.rides.add(Ride(places=(HERE,), heading_deg=90, speed_km_h=30, depart_ms=EPOCH_MS))
    assert [stop.lot.id for stop in passer.rides.stops(ride, 10)] == [lot_ahead]


async def test_a_new_gps_position_replaces_the_live_ride_and_keeps_planned_rides() -> None:
    rides = Passer().rides
    planned = rides.add(eastward())
    for east_m in (0, 500, 1_000):
        last = rides.add(
            Ride(places=(aside(east_m),), heading_deg=90, speed_km_h=30, depart_ms=EPOCH_MS)
        )
    assert [ride.id for ride in rides.planned()] == [last.id, planned.id]


@pytest.mark.parametrize("speed", [0.0, 0.9, 2_000.0, -5.0, math.nan, math.inf])
async def test_an_implausible_speed_is_refused(speed: float) -> None:
    with pytest.raises(UsageError, match="km/h"):
        Passer().rides.add(eastward(speed_km_h=speed))


async def test_a_route_with_only_one_place_is_refused() -> None:
    rides = Passer().rides
    for places in ((HERE,), (HERE, HERE)):
        with pytest.raises(UsageError, match="differs from its start"):
            rides.add(eastward(places=places))


async def test_a_ride_with_a_flexible_departure_matches_later_pickup_windows() -> None:
    passer = Passer()
    later = Window(EPOCH_MS + 3 * HOUR_MS, EPOCH_MS + 4 * HOUR_MS)
    lot = await passer.lists(aside(3_000), later)
    assert not passer.rides.stops(passer.rides.add(eastward()), 10)
    ride = passer.rides.add(eastward(until_ms=EPOCH_MS + 5 * HOUR_MS))
    (stop,) = passer.rides.stops(ride, 10)
    assert stop.lot.id == lot
    assert stop.meeting.passing_ms >= later.from_ms
    assert passer.rides.times_ms(ride)[1] == EPOCH_MS + 5 * HOUR_MS
    with pytest.raises(UsageError, match="longer than the time window"):
        passer.rides.add(eastward(until_ms=EPOCH_MS + HOUR_MS + 60_000))


async def test_the_amount_to_pick_up_is_limited_by_the_rides_cargo_capacity() -> None:
    passer = Passer()
    await passer.lists(aside(3_000))
    (stop,) = passer.rides.stops(passer.rides.add(eastward(capacity={Unit.PIECE: 4})), 10)
    assert stop.amount == 4
    (stop,) = passer.rides.stops(passer.rides.add(eastward(capacity={Unit.GRAM: 1})), 10)
    assert stop.amount == 6
    lot = stop.lot
    coarse = msgspec.structs.replace(lot, remaining=946, minimum=100, step=50)
    assert eastward(capacity={Unit.PIECE: 340}).room_for(coarse) == 300
    assert eastward(capacity={Unit.PIECE: 99}).room_for(coarse) == 0


async def test_the_detour_uses_the_sellers_exact_location_once_it_is_known() -> None:
    passer = Passer()
    lot = await passer.lists(aside(3_000, 300))
    told: dict[bytes, MeetingPlace] = {}
    passer.rides.know_places(lambda: told)
    ride = passer.rides.add(eastward())
    (before,) = passer.rides.stops(ride, 10)
    assert not before.exact
    told[lot] = MeetingPlace(aside(3_000, 20), None)
    (near,) = passer.rides.stops(ride, 10)
    assert near.exact
    assert near.meeting.detour_s < min(before.meeting.detour_s, 20)
    told[lot] = MeetingPlace(aside(3_000, 4_000), None)
    assert passer.rides.stops(ride, 10) == []
    told[lot] = MeetingPlace(aside(3_000, 20), Window(EPOCH_MS, EPOCH_MS + 60_000))
    assert passer.rides.stops(ride, 10) == []


async def test_a_finished_ride_with_listings_triggers_the_withdrawal_callback_once() -> None:
    passer = Passer()
    over: list[Ride] = []

    async def take_back(ride: Ride) -> None:
        over.append(ride)

    passer.rides.on_over(take_back)
    ride = passer.rides.note(passer.rides.add(eastward()), ["aa" * 32])
    passer.rides.add(eastward())
    await passer.rides.end()
    assert over == []
    passer.now_ms += 24 * HOUR_MS
    await passer.rides.end()
    await passer.rides.end()
    assert over == [ride]


@pytest.fixture
async def running(nursery: trio.Nursery) -> Rides:
    """A planner whose task is asleep, at 08:00 UTC on a Friday."""
    rides = Rides(None, Passer().participant.market, bytes(32), virtual_clock(EPOCH_MS), UTC)
    nursery.start_soon(rides.run)
    await trio.sleep(1)
    return rides


async def test_a_ride_is_removed_as_soon_as_it_is_over(
    running: Rides, autojump_clock: object
) -> None:
    ride = running.add(eastward())
    await trio.sleep_until((running.times_ms(ride)[1] - EPOCH_MS) / 1000 - 1)
    assert running.upcoming() == [ride]
    await trio.sleep(2)
    assert running.upcoming() == []


@pytest.mark.slow
async def test_a_new_day_brings_the_next_trip_of_a_saved_route_into_view(
    running: Rides, autojump_clock: object
) -> None:
    places = (Waypoint("home", *HERE), Waypoint("market", *aside(6_000)))
    saturdays, clock = (
        SavedRoute(places=places, weekdays=(5,), depart_minute=600),
        virtual_clock(EPOCH_MS),
    )
    running.recurring = lambda days: trips_of(saturdays, clock(), days, UTC)
    running.refresh()
    await trio.sleep_until(16 * 3600 - 1)
    assert len(running.upcoming()) == 1
    await trio.sleep(2)
    assert len(running.upcoming()) == 2


@pytest.mark.slow
async def test_the_areas_of_an_ended_live_trip_are_left_after_they_have_lingered(
    running: Rides, autojump_clock: object
) -> None:
    topics: list[frozenset[int]] = []
    running.on_topics(topics.append)
    running.set_live(Ride(places=(aside(90_000),), heading_deg=90, depart_ms=EPOCH_MS))
    running.end_live()
    await trio.sleep((LINGER_MS - CHANGE_EVERY_MS) / 1000)
    assert topics[-1]
    await trio.sleep(CHANGE_EVERY_MS / 1000 + 31)
    assert not topics[-1]
