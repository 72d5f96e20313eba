"""Parsers for the MQTT message formats of Homie, Tasmota and Zigbee2MQTT."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import datetime, tzinfo
from typing import Any, Final, NamedTuple

import msgspec

from passby.node.features.sensors.reading_types import (
    SENSOR_NAME_MAX,
    UNIT_MAX,
    DiscoveredSensor,
    NoReading,
    SensorReading,
)
from passby.node.features.sensors.value_parsing import fields_in, number_in

# The Homie convention (homieiot.github.io), versions 4 and 5.
#
# 5   homie/5/DEVICE/$description     JSON: the nodes, each with its properties
#     homie/5/DEVICE/NODE/PROPERTY    a value
# 4   homie/DEVICE/NODE/PROPERTY/$unit, $name, $datatype ...   one retained message each
#     homie/DEVICE/NODE/PROPERTY      a value

_NUMERIC_TYPES: Final = frozenset({"integer", "float", "boolean"})


class HomieProperty(NamedTuple):
    """The metadata that a Homie device publishes about one of its properties."""

    topic: str
    name: str = ""
    unit: str = ""
    datatype: str = ""

    def found(self) -> DiscoveredSensor | None:
        """Return the property as a discovered sensor, or None unless it is numeric or boolean.

        A property whose data type is not known yet counts as numeric.
        """
        if self.datatype and self.datatype not in _NUMERIC_TYPES:
            return None
        return DiscoveredSensor(
            sensor=self.topic[:200], name=self.name or self.topic, unit=self.unit
        )


def is_value(topic: str) -> bool:
    """Return whether a Homie topic carries a property's value rather than metadata."""
    parts = topic.split("/")
    expected_parts = 5 if parts[1] == "5" else 4
    return len(parts) == expected_parts and not any(part.startswith("$") for part in parts)


def described(topic: str, said: Any) -> Iterator[HomieProperty]:
    """Yield the properties in a Homie 5 `$description` message, given its parsed JSON."""
    device = topic.rpartition("/")[0]
    nodes = said.get("nodes") if isinstance(said, Mapping) else None
    for node_id, node in nodes.items() if isinstance(nodes, Mapping) else ():
        properties = node.get("properties") if isinstance(node, Mapping) else None
        for name, details in properties.items() if isinstance(properties, Mapping) else ():
            if isinstance(details, Mapping):
                yield HomieProperty(
                    f"{device}/{node_id}/{name}",
                    str(details.get("name") or name)[:SENSOR_NAME_MAX],
                    str(details.get("unit") or "")[:UNIT_MAX],
                    str(details.get("datatype") or "")[:UNIT_MAX],
                )


def attribute(known: HomieProperty | None, topic: str, value: str) -> HomieProperty:
    """Return a Homie 4 property's metadata, updated with one attribute such as `$unit`.

    `known` is the metadata collected so far, if any. Unsupported attributes are ignored.
    """
    property_topic, _, name = topic.rpartition("/")
    metadata = known or HomieProperty(property_topic)
    field = name.removeprefix("$")
    max_length = {"name": SENSOR_NAME_MAX, "unit": UNIT_MAX, "datatype": UNIT_MAX}.get(field)
    return metadata if max_length is None else metadata._replace(**{field: value[:max_length]})


# Tasmota messages (tasmota.github.io/docs/MQTT): tele/NAME/SENSOR and STATUS10.
#
# `Time` is the device's local time, usually without a zone, in which case this node's zone is
# assumed. `TempUnit` says whether temperatures are in Celsius or Fahrenheit, and `PressureUnit`
# gives the unit of pressure.

_TASMOTA_UNIT_KEYS: Final = {"temperature": "TempUnit", "pressure": "PressureUnit"}


def tasmota(topic: str, said: Any, zone: tzinfo) -> Iterator[SensorReading | NoReading]:
    """Yield the readings in a Tasmota message, given its parsed JSON."""
    if isinstance(said, Mapping) and isinstance(inner := said.get("StatusSNS"), Mapping):
        said = inner
    if not isinstance(said, Mapping):
        yield NoReading(topic, "no JSON")
        return
    at_ms = _parse_tasmota_time(said.get("Time"), zone)
    for reading in fields_in(topic, said, at_ms):
        unit = said.get(_TASMOTA_UNIT_KEYS.get(getattr(reading, "quantity", ""), ""))
        if isinstance(reading, SensorReading) and isinstance(unit, str):
            yield msgspec.structs.replace(reading, unit=unit)
        else:
            yield reading


def _parse_tasmota_time(text: Any, zone: tzinfo) -> int | None:
    try:
        parsed = datetime.fromisoformat(text)
    except (TypeError, ValueError):
        return None
    if parsed.year < 2020:
        return None  # the clock of a device that was never set starts in 1970
    aware = parsed if parsed.tzinfo is not None else parsed.replace(tzinfo=zone)
    return int(aware.timestamp() * 1000)


# Zigbee2MQTT messages (zigbee2mqtt.io/guide/usage/mqtt_topics_and_messages.html).
#
# Each device sends one JSON object with all its measurements. `last_seen` is optional and has four
# possible formats. The topics `bridge/...` and `.../availability` carry Zigbee2MQTT's own status.


def zigbee2mqtt(topic: str, said: Any) -> Iterator[SensorReading | NoReading]:
    """Yield the readings in a Zigbee2MQTT device message, given its parsed JSON."""
    if not isinstance(said, Mapping):
        yield NoReading(topic, "no JSON object")
        return
    yield from fields_in(topic, said, _parse_last_seen(said.get("last_seen")))


def _parse_last_seen(value: Any) -> int | None:
    """Parse `last_seen` (a number, or ISO 8601 with a zone) into Unix milliseconds or None."""
    if isinstance(value, int | float):
        number = number_in(value)
        return None if number is None else int(number)
    try:
        parsed = datetime.fromisoformat(value)
    except (TypeError, ValueError):
        return None
    return None if parsed.tzinfo is None else int(parsed.timestamp() * 1000)
