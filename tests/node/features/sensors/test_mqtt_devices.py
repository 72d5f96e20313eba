"""Zigbee2MQTT and ESPHome discovery, and refusals by the broker, with Mosquitto."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from datetime import UTC
from functools import partial
from pathlib import Path
from typing import Any, cast

import paho.mqtt.publish
import pytest
import trio
from tests.node.features.sensors.brokers import Mosquitto, mosquitto
from tests.node.networks import eventually

from passby.node.clock import machine_clock
from passby.node.features.items.inventory import Inventory
from passby.node.features.sensors import commands
from passby.node.features.sensors.home_assistant import HomeAssistantPublisher
from passby.node.features.sensors.mqtt import REFUSED_AGAIN_S, Broker
from passby.node.features.sensors.mqtt_message_parser import MessageParser
from passby.node.features.sensors.registry import Sensors, SensorSettings
from passby.node.features.sensors.sources import SensorSources
from passby.node.storage.chains import Chains

JAR = "zigbee2mqtt/jar#level"


@asynccontextmanager
async def running_sources(sensors: Sensors, address: str) -> AsyncIterator[SensorSources]:
    shown = HomeAssistantPublisher("ann", "Ann", "1", Inventory(None, cast(Chains, None)), sensors)
    sources = SensorSources(
        None, sensors, MessageParser(UTC), machine_clock, "passby-a", UTC, shown
    )
    sources.add(address)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(sources.run)
        yield sources
        nursery.cancel_scope.cancel()


def source_errors(sources: SensorSources) -> str:
    return "".join(one.fault or "" for one in sources.every())


async def send(broker: Mosquitto, *messages: tuple[str, Any], retain: bool = False) -> None:
    said = [(topic, json.dumps(payload), 1, retain) for topic, payload in messages]
    await trio.to_thread.run_sync(partial(paho.mqtt.publish.multiple, said, port=broker.port))


def device(own_id: str, name: str, field: str = "level", **more: Any) -> tuple[str, Any]:
    """Return an MQTT discovery message whose `unique_id` other devices share, as in ESPHome."""
    kind = "binary_sensor" if more else "sensor"
    return f"homeassistant/{kind}/{own_id}/{field}/config", {
        "unique_id": field,
        "state_topic": f"zigbee2mqtt/{name}",
        "value_template": f'{{{{ value_json["{field}"] }}}}',
        "device": {"identifiers": [own_id], "name": name},
        **more,
    }


async def announce(broker: Mosquitto, sensors: Sensors, *devices: tuple[str, Any]) -> None:
    """Announce devices and wait until the node has received the announcements."""
    mark = f"mark/{len(list(sensors.found()))}/{machine_clock()}"
    await send(broker, *devices, (mark, 1), retain=True)
    await eventually(lambda: mark in {one.sensor for one in sensors.found()})


@pytest.mark.e2e
async def test_a_device_is_identified_by_its_id_and_not_by_its_name(
    tmp_path: Path,
) -> None:
    with mosquitto(tmp_path / "broker") as broker:
        address = f"mqtt://127.0.0.1:{broker.port}"
        with closing(Sensors(tmp_path / "series.db", machine_clock)) as sensors:
            # The sensor starts without an id, as in data from an earlier version.
            await sensors.listen(JAR, SensorSettings(title="Jar", quantity="level"))
            async with running_sources(sensors, address):
                await announce(broker, sensors, device("0x01", "jar"))
                await send(broker, ("zigbee2mqtt/jar", {"level": 80}))
                await eventually(lambda: sensors.now(JAR).value == 80)
            await sensors.listen(JAR, SensorSettings(title="Vinegar", quantity="level"))
        with closing(Sensors(tmp_path / "series.db", machine_clock)) as sensors:
            async with running_sources(sensors, address):
                await announce(broker, sensors, device("0x01", "pantry"), device("0x02", "jar"))
                said = ("zigbee2mqtt/pantry", {"level": 30}), ("zigbee2mqtt/jar", {"level": 99})
                await send(broker, *said)
                await eventually(lambda: 99 in [one.value for one in sensors.found()])
                (other,) = (one for one in sensors.found() if "#" in one.sensor)
                await sensors.listen(other.sensor, SensorSettings(title="Oil", quantity="level"))
                await send(broker, ("zigbee2mqtt/jar", {"level": 98}))
                await eventually(lambda: sensors.now(other.sensor).value == 98)
                assert sensors.now(JAR).value == 30


@pytest.mark.e2e
async def test_a_door_sensors_state_uses_the_on_and_off_values_from_its_discovery_message(
    tmp_path: Path,
) -> None:
    sensors, door = Sensors(None, machine_clock), "zigbee2mqtt/door#contact"
    words = {"payload_on": False, "payload_off": True, "device_class": "door"}
    await sensors.listen(door, SensorSettings(title="Door", quantity="open"))
    with mosquitto(tmp_path / "broker") as broker:
        async with running_sources(sensors, f"mqtt://127.0.0.1:{broker.port}"):
            await announce(broker, sensors, device("0x03", "door", "contact", **words))
            await send(broker, ("zigbee2mqtt/door", {"contact": True}))
            await eventually(lambda: sensors.now(door).value is not None)
            assert sensors.now(door).value == 0
            await send(broker, ("zigbee2mqtt/door", {"contact": False}))
            await eventually(lambda: sensors.now(door).value == 1)


@pytest.mark.e2e
async def test_a_refused_subscription_is_reported(tmp_path: Path) -> None:
    plugin = next(Path("/usr").glob("lib*/**/mosquitto_dynamic_security.so"), None)  # noqa: ASYNC240  # a quick directory listing
    if plugin is None:
        pytest.skip("Mosquitto refuses a subscription only by a plugin, which is not here")
    allowed = {"acltype": "subscribePattern", "topic": "shelf/#", "allow": True}
    rights = {
        "defaultACLAccess": {"subscribe": False},
        "roles": [{"rolename": "shelf", "acls": [allowed]}],
        "groups": [{"groupname": "all", "roles": [{"rolename": "shelf"}]}],
        "anonymousGroup": "all",
    }
    (tmp_path / "rights.json").write_text(json.dumps(rights))
    settings = f"plugin {plugin}\nplugin_opt_config_file {tmp_path / 'rights.json'}\n"
    with mosquitto(tmp_path / "broker", settings) as broker:
        address = f"mqtt://127.0.0.1:{broker.port}"
        async with running_sources(Sensors(None, machine_clock), address) as sources:
            await eventually(lambda: "your node to subscribe to #;" in source_errors(sources))
            sources.remove(sources.add(address).id)
            part = sources.add(f"{address}/shelf/#")
            await eventually(lambda: not source_errors(sources))
            heard = cast(Broker, sources._running[part.id].heard)
            await eventually(lambda: not heard._pending_topics)
            assert not source_errors(sources)


@pytest.mark.e2e
async def test_a_wrong_broker_password_is_reported_and_adding_the_source_again_retries_the_login(
    tmp_path: Path,
) -> None:
    (tmp_path / "passwords").write_text("")
    log = tmp_path / "broker" / "log"
    with mosquitto(tmp_path / "broker", f"password_file {tmp_path / 'passwords'}\n") as broker:
        address = f"mqtt://ann:{{}}@127.0.0.1:{broker.port}"
        async with running_sources(
            Sensors(None, machine_clock), address.format("wrong")
        ) as sources:
            await eventually(lambda: "rejected the username or password" in source_errors(sources))
            (running,) = sources._running.values()
            assert cast(Broker, running.heard)._pause_s == REFUSED_AGAIN_S
            sources.add(address.format("wrong"))
            await eventually(lambda: log.read_text().count("not authorised") == 2)
            other = sources.add(address.format("other"))
            assert [one.source for one in sources.every()] == [other]


@pytest.mark.parametrize("held_back", ["", "The last reading is over a day old."])
def test_the_cli_mentions_a_stale_value_only_once(held_back: str) -> None:
    said = {"id": "1", "title": "Freezer", "thing_name": None, "value": 4, "unit": "Cel"}
    said |= {"at_ms": 1, "doubt": None, "is_stale": True, "held_back": held_back}
    assert commands._line(said).count("over a day old") == 1
