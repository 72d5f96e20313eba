"""Benchmark of the CPU and disk cost of sensor readings (`passby dev bench sensors`).

A local Mosquitto broker delivers `PER_S` messages a second for `SECONDS` seconds, a quarter of them
signed by their devices. Each message is verified, stored and aggregated before it is acknowledged.
`core` is the fraction of one CPU core that this takes, and `stored_within_s` the time from sending
the last message until all are on disk. The baseline only acknowledges the same messages and
verifies the same signatures.

`year_mib` is the database size after a year of `SENSORS_AT_HOME` sensors that each report once a
minute. To save time, the benchmark writes hourly readings except in the last week. This leaves the
same rows, because older readings are kept only as aggregates.
"""

from __future__ import annotations

import multiprocessing
import time
from collections.abc import Callable, Sequence
from datetime import UTC
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import trio

from passby.ledger.sensor_series_sqlite import DAY_S, HOUR_S, MINUTE_S, KeptReading, SeriesStore
from passby.node.clock import machine_clock
from passby.node.features.sensors.data_limits import HOURS_KEPT_S, MINUTES_KEPT_S, RAW_KEPT_S
from passby.node.features.sensors.mqtt import Broker, BrokerAddress, BrokerMessage
from passby.node.features.sensors.mqtt_message_parser import MessageParser
from passby.node.features.sensors.reading_types import SensorReading
from passby.node.features.sensors.registry import Sensors, SensorSettings
from passby.node.features.sensors.signed_readings import sign_reading
from passby.node.lab.demo.inventory_scenes import Mosquitto
from passby.protocol.keys import SigningKey, verify

PER_S: Final = 2_000
SECONDS: Final = 10
SENSORS: Final = 400
SIGNING: Final = 4
"""One in this many sensors signs its readings."""
SENSORS_AT_HOME: Final = 50
_STEP_S: Final = 0.05
_TIMEOUT_S: Final = 120
"""Timeout in seconds for processing all messages. Generous, to allow for a busy machine."""
_READY: Final = "ready"
_Messages = Sequence[tuple[str, bytes]]


def run(progress: Callable[[str], None]) -> dict[str, Any]:
    """Start a Mosquitto broker, run the sensor benchmark and return its results."""
    messages = sample_messages(PER_S * SECONDS)
    with TemporaryDirectory(prefix="passby-bench-") as folder:
        broker = Mosquitto(Path(folder))
        broker.start()
        try:
            progress(f"{PER_S:,} readings a second, only acknowledged")
            baseline_s, _ = trio.run(_receive_baseline, broker.port, messages)
            progress(f"{PER_S:,} readings a second, stored and checked")
            results = trio.run(_receive, broker.port, messages, Path(folder) / "series.db")
        finally:
            broker.stop()
    signed = [payload for _, payload in messages[::SIGNING]]
    devices = [_device_key(index).public for index in range(0, SENSORS, SIGNING)]
    begun_s = time.process_time()
    assert all(
        verify(devices[index % len(devices)], payload) for index, payload in enumerate(signed)
    )
    baseline_s += time.process_time() - begun_s
    progress(f"a year of {SENSORS_AT_HOME} sensors")
    return {
        **results,
        "reference_core": round(baseline_s / SECONDS, 3),
        **_year_size(),
    }


def _device_key(number: int) -> SigningKey:
    return SigningKey(number.to_bytes(32, "big"))


def sample_messages(count: int) -> _Messages:
    """Return `count` synthetic sensor messages as (MQTT topic, payload), in sending order.

    One in every `SIGNING` sensors sends signed readings, and the others send plain JSON.
    """
    at_ms, keys = (
        machine_clock(),
        {number: _device_key(number) for number in range(0, SENSORS, SIGNING)},
    )
    messages = []
    for number in range(count):
        sensor, turn = number % SENSORS, number // SENSORS
        value = 500 + (number * 7919) % 400
        if sensor in keys:
            reading_ms = at_ms + number * 1000 // PER_S
            payload = sign_reading(
                keys[sensor], turn + 1, reading_ms, "level", value, "%", decimals=1
            )
        else:
            payload = b'{"level": %d.%d, "battery": 80}' % divmod(value, 10)
        messages.append((f"bench/{sensor}", payload))
    return messages


def _sensor_name(sensor: int) -> str:
    return f"bench/{sensor}" + ("" if sensor % SIGNING == 0 else "#level")


async def _receive(port: int, messages: _Messages, path: Path) -> dict[str, Any]:
    """Receive, verify and store the messages as a node does, and return the cost."""
    sensors, topics = Sensors(path, machine_clock), MessageParser(UTC)
    for number in range(SENSORS):
        key = _device_key(number).public if number % SIGNING == 0 else None
        settings = SensorSettings(title=f"Shelf {number}", quantity="level", key=key)
        await sensors.listen(_sensor_name(number), settings)
    stored = 0

    async def take(batch: Sequence[BrokerMessage]) -> None:
        nonlocal stored
        now_ms = machine_clock()
        readings = [
            reading
            for topic, payload, retained in batch
            for reading in topics.read(topic, payload, now_ms, retained=retained)
            if isinstance(reading, SensorReading)
        ]
        await sensors.take(readings)
        stored += len(batch)

    cpu_s, late_s = await _measure_delivery(port, messages, take, lambda: stored)
    doubted = sum(sensor.doubt is not None for sensor in sensors.every())
    sensors.close()
    return {
        "readings": len(messages),
        "per_s": PER_S,
        "lost": len(messages) - stored,
        "doubted": doubted,
        "core": round(cpu_s / SECONDS, 3),
        "stored_within_s": round(late_s, 2),
    }


async def _receive_baseline(port: int, messages: _Messages) -> tuple[float, float]:
    """Receive and acknowledge the messages without processing them, as the baseline."""
    received = 0

    async def take(batch: Sequence[BrokerMessage]) -> None:
        nonlocal received
        received += len(batch)

    return await _measure_delivery(port, messages, take, lambda: received)


async def _measure_delivery(
    port: int,
    messages: _Messages,
    take: Callable[[Sequence[BrokerMessage]], Any],
    taken: Callable[[], int],
) -> tuple[float, float]:
    """Publish `messages` from another process, and pass the received batches to `take`.

    `taken` must return the number of messages processed so far.

    Returns:
        The CPU seconds that this process used, and the seconds from sending the last message until
        all were processed or `_TIMEOUT_S` ran out.
    """
    context = multiprocessing.get_context("spawn")
    parent_end, child_end = context.Pipe()
    sender = context.Process(target=_publish, args=(child_end, port, messages), daemon=True)
    sender.start()
    broker = Broker(BrokerAddress(host="127.0.0.1", port=port), "bench", ["bench/#"], take)
    try:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(broker.run)
            await trio.to_thread.run_sync(parent_end.recv)
            while broker.fault is not None:  # noqa: ASYNC110 - there is no connect event
                await trio.sleep(_STEP_S)
            begun_s = time.process_time()
            parent_end.send(_READY)
            ended_s = await trio.to_thread.run_sync(parent_end.recv)
            with trio.move_on_after(_TIMEOUT_S):
                while taken() < len(messages):  # noqa: ASYNC110 - polling a counter
                    await trio.sleep(_STEP_S / 5)
            used_s, late_s = time.process_time() - begun_s, time.time() - ended_s
            nursery.cancel_scope.cancel()
    finally:
        parent_end.close()
        sender.join()
    return used_s, max(late_s, 0)


def _publish(pipe: Any, port: int, messages: _Messages) -> None:
    """Publish `PER_S` messages a second with QoS 1, then send the finishing time to `pipe`."""
    from paho.mqtt.client import Client
    from paho.mqtt.enums import CallbackAPIVersion

    client = Client(CallbackAPIVersion.VERSION2)
    client.max_inflight_messages_set(1000)
    client.connect("127.0.0.1", port)
    client.loop_start()
    pipe.send(_READY)
    pipe.recv()
    begun_s = time.monotonic()
    sent = [
        client.publish(topic, payload, qos=1)
        for number, (topic, payload) in enumerate(messages)
        if _sleep_until(begun_s + number / PER_S)
    ]
    for publication in sent:
        publication.wait_for_publish(_TIMEOUT_S)
    pipe.send(time.time())
    client.disconnect()
    client.loop_stop()


def _sleep_until(until_s: float) -> bool:
    """Sleep until the monotonic time `until_s` unless it is very close. Always returns True."""
    ahead_s = until_s - time.monotonic()
    if ahead_s > _STEP_S / 10:
        time.sleep(ahead_s)
    return True


def _year_size() -> dict[str, Any]:
    """Return the size of the sensor database after a simulated year of readings."""
    with TemporaryDirectory(prefix="passby-bench-") as folder:
        path = Path(folder) / "series.db"
        store = SeriesStore(path)
        numbers = [store.save_sensor(f"sensor {index}", b"") for index in range(SENSORS_AT_HOME)]
        end_s = machine_clock() // 1000 // DAY_S * DAY_S
        for day_s in range(end_s - 365 * DAY_S, end_s, DAY_S):
            step_s = MINUTE_S if end_s - day_s <= RAW_KEPT_S else HOUR_S
            store.add(
                [
                    KeptReading(number, at_s * 1000, 20 + (at_s * 7919 + number) % 100 / 10)
                    for at_s in range(day_s, day_s + DAY_S, step_s)
                    for number in numbers
                ]
            )
            now_s = day_s + DAY_S
            retention = {0: RAW_KEPT_S, MINUTE_S: MINUTES_KEPT_S, HOUR_S: HOURS_KEPT_S}
            store.let_go(
                {span: (now_s - retention_s) * 1000 for span, retention_s in retention.items()}
            )
        store.close()
        return {"year_mib": round(path.stat().st_size / 2**20, 1)}
