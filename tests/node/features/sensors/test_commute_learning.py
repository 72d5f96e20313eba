"""Commutes are learnt from positions, so offers along them are found before departure."""

from __future__ import annotations

from datetime import UTC
from pathlib import Path

import trio
from tests.node.features.rides.test_ride_planner import EPOCH_MS, HOUR_MS, Passer, aside
from tests.node.networks import eventually

from passby.node.features.rides.ride_planner import Rides
from passby.node.features.sensors.commute_learning import CommuteLearner
from passby.node.features.sensors.reading_types import PositionFix
from passby.node.features.sensors.registry import Sensors, SensorSettings

DAY_MS = 24 * HOUR_MS
PHONE = "owntracks/lotte/phone"


def trip_fixes(day: int, hour: float = 1, *, sensor: str = PHONE) -> list[PositionFix]:
    """Return the fixes of a 6 km trip, `day` days before EPOCH_MS plus `hour` hours."""
    begun_ms = EPOCH_MS - day * DAY_MS + int(hour * HOUR_MS)
    return [
        PositionFix(
            sensor=sensor,
            latitude=aside(at)[0],
            longitude=aside(at)[1],
            at_ms=begun_ms + at * 120,
            accuracy_m=12,
        )
        for at in range(0, 6_001, 200)
    ]


async def commute_learner(passer: Passer, *names: str) -> tuple[Sensors, CommuteLearner]:
    sensors = Sensors(None, passer.clock)
    for name in names:
        await sensors.listen(name, SensorSettings(title=name, quantity="position"))
    return sensors, CommuteLearner(sensors, passer.rides)


async def test_offers_along_a_learnt_commute_are_found_an_hour_before_departure() -> None:
    passer = Passer()
    lot = await passer.lists(aside(3_000))
    sensors, ways = await commute_learner(passer, PHONE)
    for week in (3, 2, 1):
        await sensors.take_positions(trip_fixes(7 * week))
        await ways.learn()
        assert bool(passer.rides.planned()) == (week == 1)
    (ride,) = passer.rides.planned()
    assert passer.rides.times_ms(ride)[0] == EPOCH_MS + HOUR_MS
    assert [stop.lot.id for stop in passer.rides.stops(ride, 10)] == [lot]


async def test_only_enabled_position_sensors_are_used_to_learn_commutes() -> None:
    passer = Passer()
    sensors, ways = await commute_learner(passer, PHONE)
    others = "owntracks/ben/phone"
    for week in (3, 2, 1):
        await sensors.take_positions(trip_fixes(7 * week, sensor=others))
    await ways.learn()
    assert not passer.rides.commutes()
    assert [one.sensor for one in sensors.found()] == [others]


async def test_undated_old_future_and_imprecise_fixes_are_ignored() -> None:
    passer = Passer()
    sensors, _ = await commute_learner(passer, PHONE)
    here = {"sensor": PHONE, "latitude": 52.0, "longitude": 4.0}
    await sensors.take_positions(
        [
            PositionFix(**here, at_ms=None),
            PositionFix(**here, at_ms=EPOCH_MS - 40 * DAY_MS),
            PositionFix(**here, at_ms=EPOCH_MS + HOUR_MS),
            PositionFix(**here, at_ms=EPOCH_MS - 1, accuracy_m=5_000),
        ]
    )
    assert await sensors.tracks() == [[]]


async def test_two_sensors_on_one_trip_count_once_and_outliers_are_dropped() -> None:
    passer = Passer()
    sensors, ways = await commute_learner(passer, PHONE, "torque")
    for day in (14, 7):
        trip = trip_fixes(day)
        leap = PositionFix(sensor=PHONE, latitude=0, longitude=0, at_ms=trip[9].at_ms)
        await sensors.take_positions([*trip[:9], leap, *trip[10:]])
        await sensors.take_positions(trip_fixes(day, 1.01, sensor="torque"))
    await ways.learn()
    assert not passer.rides.commutes()  # two trips may be a coincidence
    await sensors.take_positions(trip_fixes(21))
    await ways.learn()
    (commute,) = passer.rides.commutes()
    assert commute.trips == 3
    assert all(point[0] > 50 for point in commute.track)


async def test_a_learnt_commute_is_retained_for_a_limited_time_without_new_gps_positions(
    tmp_path: Path,
) -> None:
    passer = Passer(tmp_path / "rides.json")
    sensors, ways = await commute_learner(passer, PHONE)
    for week in (3, 2, 1):
        await sensors.take_positions(trip_fixes(7 * week))
    await ways.learn()
    (commute,) = passer.rides.commutes()
    passer.rides.learn_more([], 60 * DAY_MS)
    again = Rides(tmp_path / "rides.json", passer.participant.market, bytes(32), passer.clock, UTC)
    assert again.commutes() == (commute,)
    passer.now_ms += 50 * DAY_MS
    passer.rides.learn_more([], 60 * DAY_MS)
    assert not passer.rides.commutes()


async def test_forgetting_all_commutes_also_deletes_the_positions(tmp_path: Path) -> None:
    passer = Passer()
    sensors, ways = await commute_learner(passer, PHONE)
    for week in (3, 2, 1):
        await sensors.take_positions(trip_fixes(7 * week))

    async with trio.open_nursery() as nursery:
        nursery.start_soon(ways.run)
        await eventually(passer.rides.commutes)
        passer.rides.learn([])
        tracks = [[(0.0, 0.0, 0)]]
        while tracks != [[]]:
            await trio.sleep(0.01)
            tracks = await sensors.tracks()
        nursery.cancel_scope.cancel()
    assert not passer.rides.commutes()
