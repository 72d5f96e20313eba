"""Storing sensor readings and detecting implausible ones."""

from __future__ import annotations

from pathlib import Path

import pytest

from passby.ledger.sensor_series_sqlite import KeptReading, SeriesStore
from passby.node.features.sensors.quantities import Doubt
from passby.node.features.sensors.reading_types import SensorReading
from passby.node.features.sensors.registry import Sensors, SensorSettings
from passby.node.features.sensors.signed_readings import read_signed, sign_reading
from passby.protocol.errors import LocalError, RemoteError
from passby.protocol.keys import SigningKey

HOUR_MS = 3_600_000
DAY_MS = 24 * HOUR_MS
START_MS = 1_790_000_000_000


class Clock:
    now_ms = START_MS

    def __call__(self) -> int:
        return self.now_ms


@pytest.fixture
def clock() -> Clock:
    return Clock()


async def registry_with_sensor(clock: Clock, quantity: str, path: Path | None = None) -> Sensors:
    sensors = Sensors(path, clock)
    await sensors.listen("s", SensorSettings(title="Shelf", quantity=quantity))
    return sensors


def reading(value: float, at_ms: int | None, unit: str = "") -> SensorReading:
    return SensorReading(sensor="s", value=value, unit=unit, at_ms=at_ms)


@pytest.mark.parametrize(
    ("quantity", "values", "doubt"),
    [
        ("temperature", [(0, 20.0), (1, 21.0)], None),
        ("temperature", [(0, 20.0), (0.01, 90.0)], Doubt.JUMP),
        ("temperature", [(0, 20.0), (0.01, 90.0), (0.02, 90.5)], None),
        ("temperature", [(0, 200.0)], Doubt.RANGE),
        ("temperature", [(hour, 20.0) for hour in range(25)], Doubt.FROZEN),
        ("level", [(hour, 20.0) for hour in range(25)], None),
        ("level", [(0, 90.0), (0.01, 5.0)], None),
        ("distance", [(0, 1000.0), (1, 9000.0)], Doubt.JUMP),
    ],
)
async def test_implausible_readings_are_flagged(
    clock: Clock, quantity: str, values: list[tuple[float, float]], doubt: Doubt | None
) -> None:
    sensors = await registry_with_sensor(clock, quantity)
    for hour, value in values:
        clock.now_ms = START_MS + int(hour * HOUR_MS)
        await sensors.take([reading(value, clock.now_ms)])
    now = sensors.now("s")
    assert now.doubt is doubt
    if doubt in (Doubt.JUMP, Doubt.RANGE):
        assert now.value != values[-1][1]


async def test_compatible_units_are_converted_and_others_are_flagged(clock: Clock) -> None:
    sensors = await registry_with_sensor(clock, "amount")
    await sensors.take([reading(0.5, START_MS, "L")])
    assert sensors.now("s").value == 500
    await sensors.take([reading(20, START_MS + 1, "°C")])
    assert (sensors.now("s").value, sensors.now("s").doubt) == (500, Doubt.UNIT)


async def test_a_reading_from_a_retained_mqtt_message_counts_as_stale(clock: Clock) -> None:
    sensors = await registry_with_sensor(clock, "level")
    await sensors.take([reading(50, None)])
    assert (sensors.now("s").value, sensors.now("s").is_stale) == (50, True)
    await sensors.take([reading(40, START_MS)])
    await sensors.take([reading(50, None)])
    assert (sensors.now("s").value, sensors.now("s").is_stale) == (40, False)


async def test_a_sensor_with_a_key_rejects_replayed_and_unsigned_readings(clock: Clock) -> None:
    key = SigningKey(bytes(32))
    sensors = Sensors(None, clock)
    said = SensorSettings(title="Scale", quantity="weight", key=key.public)
    await sensors.listen("s", said)
    first = sign_reading(key, 1, START_MS, "weight", 12_345, "g", decimals=1)
    await sensors.take([read_signed("s", first, START_MS)])
    assert sensors.now("s").value == 1234.5
    assert await sensors.proof("s") == first
    await sensors.take([read_signed("s", first, START_MS)])
    assert sensors.now("s").doubt is None  # a redelivery, because the broker got no acknowledgement
    old = sign_reading(key, 0, START_MS + 1, "weight", 1, "g")
    await sensors.take([read_signed("s", old, START_MS)])
    assert sensors.now("s").doubt is Doubt.REPLAY
    await sensors.take([read_signed("s", first, START_MS)])
    assert sensors.now("s").doubt is None
    await sensors.take([reading(1, START_MS + 5, "g")])
    assert (sensors.now("s").value, sensors.now("s").doubt) == (1234.5, Doubt.UNSIGNED)
    with pytest.raises(RemoteError):
        read_signed("s", first[:-1] + b"h", START_MS)


async def test_a_series_survives_a_restart_at_minute_hour_and_day_resolution(
    tmp_path: Path, clock: Clock
) -> None:
    sensors = await registry_with_sensor(clock, "level", tmp_path / "series.db")
    whole = START_MS - START_MS % DAY_MS
    clock.now_ms = whole + 2 * DAY_MS
    await sensors.take([reading(at % 60, whole + at * 60_000) for at in range(48 * 60)])
    sensors.close()
    again = Sensors(tmp_path / "series.db", clock)
    assert again.now("s").value == 59
    for length_ms, sums, most in ((HOUR_MS, 61, 59), (2 * DAY_MS, 48, 59), (30 * DAY_MS, 2, 59)):
        found = await again.series("s", whole, whole + length_ms)
        assert (len(found), max(one.high for one in found)) == (sums, most)
    assert found[0].number == 24 * 60
    assert found[0].mean == 29.5
    await again.forget("s")
    assert not list(again.every())


async def test_a_reading_that_failed_to_be_stored_is_accepted_when_redelivered(
    clock: Clock, monkeypatch: pytest.MonkeyPatch
) -> None:
    key, sensors = SigningKey(bytes(32)), await registry_with_sensor(clock, "weight")
    signed = read_signed("s", sign_reading(key, 1, START_MS, "weight", 5, "g"), START_MS)

    def full(_readings: object) -> None:
        raise LocalError("The disk is full.")

    with monkeypatch.context() as patched:
        patched.setattr(sensors._store, "add", full)
        with pytest.raises(LocalError):
            await sensors.take([signed])
    assert sensors.now("s").value is None
    await sensors.take([signed])
    assert (sensors.now("s").value, sensors.now("s").doubt) == (5, None)
    assert await sensors.proof("s") == signed.proof


async def test_readings_with_the_same_timestamp_are_all_stored(
    tmp_path: Path, clock: Clock
) -> None:
    sensors = await registry_with_sensor(clock, "level", tmp_path / "series.db")
    await sensors.take([reading(value, START_MS) for value in (80, 40, 10)])
    sensors.close()
    again = Sensors(tmp_path / "series.db", clock)
    assert again.now("s").value == 10
    (minute,) = await again.series("s", START_MS - HOUR_MS, START_MS + HOUR_MS)
    assert minute.number == 3
    await again.take([reading(80, START_MS - 5)])
    assert again.now("s").value == 10


async def test_a_clock_that_was_ahead_does_not_block_later_readings(
    tmp_path: Path, clock: Clock
) -> None:
    sensors = await registry_with_sensor(clock, "level", tmp_path / "series.db")
    clock.now_ms = START_MS + 4 * 365 * DAY_MS
    await sensors.take([reading(80, clock.now_ms)])
    clock.now_ms = START_MS
    for one in (sensors, Sensors(tmp_path / "series.db", clock)):
        assert one.now("s").is_stale
        await one.take([reading(10, clock.now_ms)])
        assert (one.now("s").value, one.now("s").is_stale) == (10, False)


@pytest.mark.slow
async def test_a_sensor_stuck_at_one_value_is_still_flagged_after_a_restart(
    tmp_path: Path, clock: Clock
) -> None:
    sensors = await registry_with_sensor(clock, "temperature", tmp_path / "series.db")
    for minute in range(0, 3 * 24 * 60, 10):
        clock.now_ms = START_MS + minute * 60_000
        await sensors.take([reading(20, clock.now_ms)])
    sensors.close()
    again = Sensors(tmp_path / "series.db", clock)
    clock.now_ms += 600_000
    await again.take([reading(20, clock.now_ms)])
    assert again.now("s").doubt is Doubt.FROZEN
    clock.now_ms += 600_000
    await again.take([reading(20.5, clock.now_ms)])
    assert again.now("s").doubt is None


async def test_enabling_a_discovered_sensor_uses_the_reading_received_before_it_was_enabled(
    clock: Clock,
) -> None:
    sensors = Sensors(None, clock)
    await sensors.take([reading(18, START_MS, "%")])
    said = SensorSettings(title="Shelf", quantity="battery")
    assert (await sensors.listen("s", said)).value == 18
    assert (
        await sensors.listen("s", SensorSettings(title="Shelf", quantity="level"))
    ).value is None


async def test_a_repeated_old_reading_is_counted_at_most_once(tmp_path: Path, clock: Clock) -> None:
    for _ in range(3):
        sensors = await registry_with_sensor(clock, "level", tmp_path / "series.db")
        await sensors.take([reading(30, START_MS - 30 * DAY_MS)])
        assert (sensors.now("s").value, sensors.now("s").is_stale) == (30, True)
        days = await sensors.series("s", START_MS - 40 * DAY_MS, START_MS)
        assert sum(one.number for one in days) <= 1
        sensors._store.let_go({0: START_MS - 7 * DAY_MS})
        sensors.close()


@pytest.mark.slow
def test_a_very_busy_sensor_does_not_evict_other_sensors_readings(tmp_path: Path) -> None:
    store = SeriesStore(tmp_path / "series.db")
    store.add([KeptReading(1, at, 1.0) for at in range(50_000)])
    store.add([KeptReading(2, at, 1.0) for at in range(100)])
    before = store._used_bytes()
    store.shrink(before // 3)
    assert store._used_bytes() <= before // 3
    assert [len(store.last(sensor, 100_000)) for sensor in (1, 2)] == [12_500, 100]
    assert store.last(1)[0].at_ms == 49_999
