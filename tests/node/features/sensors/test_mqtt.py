"""Sensor messages reach the node through a real broker without loss."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import UTC
from functools import partial
from pathlib import Path
from typing import cast

import paho.mqtt.publish
import pytest
import trio
from tests.node.features.sensors.brokers import Mosquitto, mosquitto
from tests.node.networks import eventually

from passby.node.features.items.inventory import Inventory
from passby.node.features.sensors.home_assistant import HomeAssistantPublisher
from passby.node.features.sensors.mqtt import Broker, BrokerAddress, BrokerMessage
from passby.node.features.sensors.mqtt_message_parser import MessageParser
from passby.node.features.sensors.registry import Sensors
from passby.node.features.sensors.sources import BrokerSource, SensorSources, read_address
from passby.node.storage.chains import Chains
from passby.protocol.errors import UsageError


def publish_levels(broker: Mosquitto, *messages: str, retain: bool = False) -> None:
    paho.mqtt.publish.multiple(
        [("shelf/level", message, 1, retain) for message in messages],
        hostname="127.0.0.1",
        port=broker.port,
    )


@pytest.mark.long
@pytest.mark.e2e
async def test_no_message_is_lost_over_restarts_of_broker_and_node(tmp_path: Path) -> None:
    stored: list[BrokerMessage] = []
    refusing = True

    async def take(messages: Sequence[BrokerMessage]) -> None:
        if refusing:
            raise OSError("the disk is full")
        stored.extend(messages)

    with mosquitto(tmp_path / "broker") as broker:
        address = BrokerAddress(host="127.0.0.1", port=broker.port)
        await trio.to_thread.run_sync(lambda: publish_levels(broker, "0", retain=True))

        def client() -> Broker:
            return Broker(address, "passby-test", ["shelf/#"], take)

        async with trio.open_nursery() as nursery:
            nursery.start_soon(client().run)
            await trio.sleep(0.5)
            await trio.to_thread.run_sync(lambda: publish_levels(broker, "1", "2"))
            refusing = False
            await eventually(lambda: len(stored) >= 3)
            nursery.cancel_scope.cancel()
        await trio.to_thread.run_sync(lambda: publish_levels(broker, "3"))
        await trio.sleep(1.5)
        broker.stop()
        broker.start()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(client().run)
            await eventually(lambda: b"3" in {one.payload for one in stored})
            await trio.to_thread.run_sync(lambda: publish_levels(broker, "4"))
            await eventually(lambda: b"4" in {one.payload for one in stored})
            nursery.cancel_scope.cancel()
    assert {one.payload for one in stored} == {b"0", b"1", b"2", b"3", b"4"}
    assert {one.payload for one in stored if one.retained} == {b"0"}


def make_sources() -> tuple[SensorSources, Callable[[], set[str]]]:
    """Return sensor sources, and a function that returns the sensors found so far."""
    sensors = Sensors(None, lambda: 1_790_000_000_000)
    things = Inventory(None, cast(Chains, None))
    shown = HomeAssistantPublisher("ann", "Ann", "1", things, sensors)
    sources = SensorSources(
        None, sensors, MessageParser(UTC), sensors.now_ms, "passby-a", UTC, shown
    )
    return sources, lambda: {one.sensor for one in sensors.found()}


async def publish_reading(broker: Mosquitto, topic: str) -> None:
    send = partial(paho.mqtt.publish.single, topic, "5", 1, port=broker.port)
    await trio.to_thread.run_sync(send)


@pytest.mark.long
@pytest.mark.e2e
async def test_a_broker_queues_nothing_for_a_removed_source(tmp_path: Path) -> None:
    sources, heard = make_sources()
    with mosquitto(tmp_path / "broker") as broker:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(sources.run)
            for topic in ("first", "third"):
                source = sources.add(f"mqtt://127.0.0.1:{broker.port}")
                await eventually(lambda: [one.fault for one in sources.every()] == [None])
                await publish_reading(broker, topic)
                await eventually(lambda topic=topic: topic in heard())  # type: ignore[misc]
                sources.remove(source.id)
                await eventually(lambda: not sources._running)
                await publish_reading(broker, "second")
            nursery.cancel_scope.cancel()
    assert heard() == {"first", "third"}


@pytest.mark.long
@pytest.mark.e2e
async def test_two_topics_of_one_broker_are_subscribed_concurrently(tmp_path: Path) -> None:
    sources, heard = make_sources()
    with mosquitto(tmp_path / "broker") as broker:
        for topic in ("shelf/#", "cellar/#"):
            sources.add(f"mqtt://127.0.0.1:{broker.port}/{topic}")
        async with trio.open_nursery() as nursery:
            nursery.start_soon(sources.run)
            await eventually(lambda: all(one.fault is None for one in sources.every()))
            await trio.sleep(1.5)  # long enough for a displaced client to reconnect
            await publish_reading(broker, "shelf/level")
            await publish_reading(broker, "cellar/level")
            await eventually(lambda: heard() == {"shelf/level", "cellar/level"})
            nursery.cancel_scope.cancel()
    assert "already connected" not in (tmp_path / "broker" / "log").read_text()


async def test_an_invalid_broker_host_is_reported_without_a_crash() -> None:
    async def take(_messages: Sequence[BrokerMessage]) -> None:
        return

    broker = Broker(BrokerAddress(host="a" * 70), "passby-test", ["#"], take)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(broker.run)
        await eventually(lambda: "too long" in (broker.fault or ""))
        nursery.cancel_scope.cancel()


@pytest.mark.parametrize("topic", ["shelf#", "a/#/b", "a+/b", "a/b+"])
def test_invalid_topic_filters_are_refused(topic: str) -> None:
    with pytest.raises(UsageError):
        read_address(f"mqtt://127.0.0.1/{topic}")


@pytest.mark.parametrize("topic", ["", "#", "a/#", "+/b", "a/+/c", "a"])
def test_the_topic_filter_is_read_from_the_broker_url(topic: str) -> None:
    source = read_address(f"mqtt://127.0.0.1/{topic}")
    assert isinstance(source, BrokerSource)
    assert source.topic == (topic or "#")


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize(
    "packet",
    [b"\x30\x01\x00", b"\x32\x03\x00\x01a", b"\x90\x01\x00", b"\x30\x03\x00\x01\xff", b"\xff" * 9],
)
async def test_a_broker_that_sends_malformed_packets_is_retried_after_a_pause(
    packet: bytes,
) -> None:
    calls = 0

    async def nonsense(link: trio.SocketStream) -> None:
        nonlocal calls
        calls += 1
        await link.receive_some()
        await link.send_all(b"\x20\x02\x00\x00" + packet)
        await trio.sleep(0.2)
        await link.aclose()

    async def take(_messages: Sequence[BrokerMessage]) -> None:
        return

    async with trio.open_nursery() as nursery:
        (listener,) = await nursery.start(partial(trio.serve_tcp, nonsense, 0, host="127.0.0.1"))
        port = listener.socket.getsockname()[1]
        broker = Broker(BrokerAddress(host="127.0.0.1", port=port), "passby-test", ["#"], take)
        nursery.start_soon(broker.run)
        await eventually(lambda: calls == 2)
        nursery.cancel_scope.cancel()
