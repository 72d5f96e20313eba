"""Positions become ways, and what lies along them is there before somebody leaves."""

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


def way(day: int, hour: float = 1, *, sensor: str = PHONE) -> list[PositionFix]:
    """Return a way of six kilometres, from the hour of that day before EPOCH_MS on."""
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


async def watched(passer: Passer, *names: str) -> tuple[Sensors, CommuteLearner]:
    sensors = Sensors(None, passer.clock)
    for name in names:
        await sensors.listen(name, SensorSettings(title=name, quantity="position"))
    return sensors, CommuteLearner(sensors, passer.rides)


async def test_the_offers_along_the_next_hour_s_way_are_there_before_one_leaves() -> None:
    passer = Passer()
    lot = await passer.lists(aside(3_000))
    sensors, ways = await watched(passer, PHONE)
    for week in (3, 2, 1):
        await sensors.take_positions(way(7 * week))
        await ways.learn()
        assert bool(passer.rides.planned()) == (week == 1)
    (ride,) = passer.rides.planned()
    assert passer.rides.times_ms(ride)[0] == EPOCH_MS + HOUR_MS
    assert [stop.lot.id for stop in passer.rides.stops(ride, 10)] == [lot]


async def test_only_positions_that_the_person_listens_to_teach_a_way() -> None:
    passer = Passer()
    sensors, ways = await watched(passer, PHONE)
    others = "owntracks/ben/phone"
    for week in (3, 2, 1):
        await sensors.take_positions(way(7 * week, sensor=others))
    await ways.learn()
    assert not passer.rides.commutes()
    assert [one.sensor for one in sensors.found()] == [others]


async def test_what_is_undated_old_to_come_or_vague_teaches_nothing() -> None:
    passer = Passer()
    sensors, _ = await watched(passer, PHONE)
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


async def test_a_phone_in_a_car_counts_once_and_a_leap_over_the_sea_not_at_all() -> None:
    passer = Passer()
    sensors, ways = await watched(passer, PHONE, "torque")
    for day in (14, 7):
        trip = way(day)
        leap = PositionFix(sensor=PHONE, latitude=0, longitude=0, at_ms=trip[9].at_ms)
        await sensors.take_positions([*trip[:9], leap, *trip[10:]])
        await sensors.take_positions(way(day, 1.01, sensor="torque"))
    await ways.learn()
    assert not passer.rides.commutes()  # twice may be chance
    await sensors.take_positions(way(21))
    await ways.learn()
    (commute,) = passer.rides.commutes()
    assert commute.trips == 3
    assert all(point[0] > 50 for point in commute.track)


async def test_a_way_outlives_its_positions_for_a_while_until_it_is_forgotten(
    tmp_path: Path,
) -> None:
    passer = Passer(tmp_path / "rides.json")
    sensors, ways = await watched(passer, PHONE)
    for week in (3, 2, 1):
        await sensors.take_positions(way(7 * week))
    await ways.learn()
    (commute,) = passer.rides.commutes()
    passer.rides.learn_more([], 60 * DAY_MS)
    again = Rides(tmp_path / "rides.json", passer.participant.market, bytes(32), passer.clock, UTC)
    assert again.commutes() == (commute,)
    passer.now_ms += 50 * DAY_MS
    passer.rides.learn_more([], 60 * DAY_MS)
    assert not passer.rides.commutes()


async def test_forgetting_all_ways_forgets_the_positions_too(tmp_path: Path) -> None:
    passer = Passer()
    sensors, ways = await watched(passer, PHONE)
    for week in (3, 2, 1):
        await sensors.take_positions(way(7 * week))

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
