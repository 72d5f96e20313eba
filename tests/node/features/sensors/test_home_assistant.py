"""Publishing items to Home Assistant and removing them, through a real broker."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator, Sequence
from datetime import UTC
from functools import partial
from pathlib import Path

import paho.mqtt.publish
import pytest
import trio
from tests.node.features.items.test_history_exchange import FLUID
from tests.node.features.sensors.brokers import Mosquitto, mosquitto
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Street, street

from passby.node.features.items.standards.item_draft import ThingDraft
from passby.node.features.sensors.home_assistant import (
    HomeAssistantPublisher,
    ShownThing,
    announced_ids,
    announcement,
)
from passby.node.features.sensors.mqtt import Broker, BrokerAddress, BrokerMessage
from passby.node.features.sensors.mqtt_message_parser import MessageParser
from passby.node.features.sensors.quantities import QUANTITIES
from passby.node.features.sensors.reading_types import SensorReading
from passby.node.features.sensors.registry import Sensors, SensorSettings
from passby.node.features.sensors.sources import SensorSources
from passby.protocol.errors import UsageError
from passby.protocol.item_event_payloads import Product
from passby.protocol.item_events import ItemEventKind

_CONFIG = "homeassistant/device/passby_ann/config"
_MEASUREMENT = {"measurement"}
_TOTAL = {"total", "total_increasing"}
_ACCEPTED = {
    "volume_storage": ({"mL"}, _MEASUREMENT),
    "weight": ({"g"}, _MEASUREMENT | _TOTAL),
    "temperature": ({"°C"}, _MEASUREMENT),
    "humidity": ({"%"}, _MEASUREMENT),
    "atmospheric_pressure": ({"hPa"}, _MEASUREMENT),
    "battery": ({"%"}, _MEASUREMENT),
    "distance": ({"km"}, _MEASUREMENT | _TOTAL),
    "speed": ({"km/h"}, _MEASUREMENT),
    "energy": ({"kWh"}, _TOTAL),
    "power": ({"W"}, _MEASUREMENT),
    "voltage": ({"V"}, _MEASUREMENT),
    "sound_pressure": ({"dB"}, _MEASUREMENT),
}
"""Units and state classes that go with a device class: `DEVICE_CLASS_UNITS` and
`DEVICE_CLASS_STATE_CLASSES` of homeassistant/components/sensor/const.py, as far as used here."""


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


def test_units_and_state_classes_are_those_that_home_assistant_accepts() -> None:
    things = [ShownThing(name, name, name) for name in QUANTITIES]
    said = json.loads(announcement("n", "Ann", "1", things))
    assert said["device"]["identifiers"] == ["passby_n"]
    for part in said["components"].values():
        if "device_class" in part:
            units, states = _ACCEPTED[part["device_class"]]
            assert part["unit_of_measurement"] in units
            assert part["state_class"] in states


_STATUS = "homeassistant/status"


class Assistant:
    """An MQTT client that receives what Home Assistant would."""

    def __init__(self, broker: Mosquitto) -> None:
        self.knows: dict[str, bytes] = {}
        self.announced = 0
        address = BrokerAddress(host="127.0.0.1", port=broker.port)
        self.client = Broker(address, "assistant", ["homeassistant/#", "passby/#"], self.take)

    async def take(self, messages: Sequence[BrokerMessage]) -> None:
        for topic, payload, _ in messages:
            self.knows[topic] = payload
            self.announced += topic == _CONFIG

    def retained(self) -> list[str]:
        """Return the item topics for which the broker retains a message."""
        return [topic for topic, value in self.knows.items() if value and topic != _STATUS]

    def shows(self) -> dict[str, str]:
        """Return the name and value of each sensor that Home Assistant would show."""
        said = json.loads(self.knows.get(_CONFIG) or b'{"components": {}}')
        return {
            part["name"]: self.knows.get(part["state_topic"], b"").decode()
            for part in said["components"].values()
            if len(part) > 1
        }


@pytest.mark.e2e
async def test_items_appear_in_home_assistant_until_publishing_is_turned_off(
    lane: Street, tmp_path: Path
) -> None:
    (ann,) = await lane.start_connected("ann")
    things, sensors = ann.things, Sensors(None, ann.clock)
    bottle, oil = await things.add(
        [
            ThingDraft(product=FLUID, amount=946),
            ThingDraft(product=Product(name="Oil", unit=FLUID.unit), amount=4000),
        ]
    )
    await things.add([ThingDraft(product=Product(name="A drill"), amount=1)])
    await sensors.listen("shelf", SensorSettings(title="Shelf", quantity="level", thing=bottle.id))
    shown = HomeAssistantPublisher("ann", "Ann", "1", things, sensors)
    sources = SensorSources(None, sensors, MessageParser(UTC), ann.clock, "passby-ann", UTC, shown)
    with mosquitto(tmp_path / "broker") as broker:
        assistant, address = Assistant(broker), f"mqtt://127.0.0.1:{broker.port}"
        async with trio.open_nursery() as nursery:
            nursery.start_soon(assistant.client.run)
            nursery.start_soon(sources.run)
            sources.add(address)
            await eventually(lambda: all(one.fault is None for one in sources.every()))
            assert not assistant.shows()
            sources.add(address, shows_things=True)
            await eventually(
                lambda: assistant.shows() == {f"{FLUID.name}: Shelf": "None", "Oil": "4000"}
            )
            reading = SensorReading(sensor="shelf", value=18.25, at_ms=ann.clock())
            await sensors.take([reading])
            await things.happened(oil, ItemEventKind.USED, amount=1000)
            shelf = {f"{FLUID.name}: Shelf": "18.25"}
            await eventually(lambda: assistant.shows() == {**shelf, "Oil": "3000"})
            heard = assistant.announced
            assistant.client.publish(_STATUS, b"online")
            await eventually(lambda: assistant.announced > heard)
            await things.happened(things.get(oil.id), ItemEventKind.USED, amount=3000)
            await eventually(lambda: assistant.shows() == shelf)
            assert not [one for one in sensors.found() if "passby" in one.sensor]
            sources.add(address)
            await eventually(lambda: not assistant.retained())
            nursery.cancel_scope.cancel()
    with pytest.raises(UsageError, match="broker"):
        sources.add("file:/tmp/readings.json", shows_things=True)


@pytest.mark.e2e
async def test_items_deleted_while_the_node_was_off_are_removed_from_home_assistant_at_startup(
    lane: Street, tmp_path: Path
) -> None:
    (ann,) = await lane.start_connected("ann")
    things, sensors = ann.things, Sensors(None, ann.clock)
    await things.add([ThingDraft(product=FLUID, amount=946)])
    shown = HomeAssistantPublisher("ann", "Ann", "1", things, sensors)
    sources = SensorSources(None, sensors, MessageParser(UTC), ann.clock, "passby-ann", UTC, shown)
    with mosquitto(tmp_path / "broker") as broker:
        before = announcement("ann", "Ann", "1", [ShownThing("gone", "Gone", "amount")])
        kept = [(_CONFIG, before, 1, True), ("passby/ann/gone", "5", 1, True)]
        send = partial(paho.mqtt.publish.multiple, kept, "127.0.0.1", broker.port)
        await trio.to_thread.run_sync(send)
        assistant = Assistant(broker)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(assistant.client.run)
            await eventually(lambda: assistant.shows() == {"Gone": "5"})
            sources.add(f"mqtt://127.0.0.1:{broker.port}/shelf/#", shows_things=True)
            nursery.start_soon(sources.run)
            await eventually(lambda: assistant.knows["passby/ann/gone"] == b"")
            await eventually(lambda: assistant.shows() == {FLUID.name: "946"})
            nursery.cancel_scope.cancel()


def test_ids_in_a_forged_announcement_are_validated_and_limited() -> None:
    parts = {one: {"platform": "sensor", "name": "x"} for one in ("a/#", "+", "", "b" * 50, "0a_1")}
    many = {f"x{number}": {"platform": "sensor", "name": "x"} for number in range(5_000)}
    assert announced_ids(json.dumps({"components": parts}).encode()) == ("0a_1",)
    assert len(announced_ids(json.dumps({"components": many}).encode())) == 200


@pytest.mark.e2e
async def test_a_dead_sensor_is_shown_as_unknown_in_home_assistant(
    lane: Street, tmp_path: Path
) -> None:
    (ann,) = await lane.start_connected("ann")
    now_ms = ann.clock()
    sensors = Sensors(None, lambda: now_ms)
    (peas,) = await ann.things.add([ThingDraft(product=Product(name="Peas"), amount=1)])
    await sensors.listen(
        "cold", SensorSettings(title="Cold", quantity="temperature", thing=peas.id)
    )
    await sensors.take([SensorReading(sensor="cold", value=4, at_ms=now_ms)])
    shown = HomeAssistantPublisher("ann", "Ann", "1", ann.things, sensors)
    sources = SensorSources(None, sensors, MessageParser(UTC), ann.clock, "passby-ann", UTC, shown)
    with mosquitto(tmp_path / "broker") as broker:
        assistant = Assistant(broker)
        sources.add(f"mqtt://127.0.0.1:{broker.port}", shows_things=True)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(assistant.client.run)
            nursery.start_soon(sources.run)
            await eventually(lambda: assistant.shows() == {"Peas: Cold": "4"})
            now_ms += 25 * 3_600_000
            assistant.client.publish(_STATUS, b"online")
            # An empty message would leave the last value on display.
            await eventually(lambda: assistant.shows() == {"Peas: Cold": "None"})
            nursery.cancel_scope.cancel()
