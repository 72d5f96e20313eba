"""Detects the format of each MQTT message and parses it into sensor readings.

Discovery metadata from Home Assistant and Homie devices is cached, because it gives the topic and
unit of their values. A retained message may be old, so its time is unknown unless the payload has a
timestamp.
"""

from __future__ import annotations

import math
from collections import OrderedDict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import tzinfo
from typing import Any, Final

import msgspec

from passby.node.features.sensors.data_limits import FOUND_SENSORS_MAX
from passby.node.features.sensors.home_assistant import PREFIX, Announced, announced
from passby.node.features.sensors.mqtt_device_formats import (
    HomieProperty,
    attribute,
    described,
    is_value,
    tasmota,
    zigbee2mqtt,
)
from passby.node.features.sensors.reading_types import (
    SENSOR_NAME_MAX,
    DiscoveredSensor,
    Measured,
    NoReading,
    PositionFix,
    SensorReading,
)
from passby.node.features.sensors.signed_readings import from_text, looks_signed, read_signed
from passby.node.features.sensors.value_parsing import (
    MESSAGE_MAX,
    fields_in,
    json_in,
    number_in,
    with_unit,
)
from passby.node.parsing import times as _times
from passby.protocol.errors import RemoteError
from passby.protocol.limits import AT_MS_MAX

ANNOUNCED_EACH_MAX: Final = 100
"""Maximum number of announced sensors that share one state topic. An inverter has sixty."""

Told = Measured | DiscoveredSensor | NoReading
_SIGNED_FIELD: Final = "signed"
"""The field of a JSON message that holds a base64-encoded signed reading."""


class MessageParser:
    """Parser for MQTT messages in all supported formats, with a cache of discovery metadata.

    Args:
        zone: the time zone for devices that report local times without a zone.
    """

    def __init__(self, zone: tzinfo | None) -> None:
        self._zone = zone
        self._announced: OrderedDict[str, dict[str, Announced]] = OrderedDict()
        """The sensors announced through Home Assistant discovery, by state topic and sensor name.
        """
        self._homie: OrderedDict[str, HomieProperty] = OrderedDict()

    def read(self, topic: str, payload: bytes, now_ms: int, *, retained: bool) -> Iterator[Told]:
        """Parse an MQTT message into readings, positions and discovered sensors.

        Unusable content yields a `NoReading`. A measurement without a valid timestamp is dated
        `now_ms`, or None if the message was retained.

        Args:
            topic: the topic of the message.
            payload: the body of the message.
            now_ms: the time of arrival, in Unix milliseconds.
            retained: whether this is a retained message, whose age is unknown.
        """
        if len(topic) > SENSOR_NAME_MAX or len(payload) > MESSAGE_MAX:
            yield NoReading(topic[:SENSOR_NAME_MAX], "too long")
            return
        for result in self._dispatch(topic, payload, now_ms):
            if len(result.sensor) > SENSOR_NAME_MAX:
                yield NoReading(topic, "a name that is too long")
            elif isinstance(result, SensorReading) and not math.isfinite(result.value):
                yield NoReading(result.sensor, "no number")
            elif isinstance(result, Measured) and not 0 <= (result.at_ms or -1) <= AT_MS_MAX:
                yield msgspec.structs.replace(result, at_ms=None if retained else now_ms)
            else:
                yield result

    def _dispatch(self, topic: str, payload: bytes, now_ms: int) -> Iterable[Told]:
        root, _, rest = topic.partition("/")
        if looks_signed(payload):
            return self._parse_signed(topic, payload, now_ms)
        if root == PREFIX and topic.endswith("/config"):
            return self._register_discovery(topic, json_in(payload))
        if root == "homie" and rest:
            return self._parse_homie(topic, payload)
        document = json_in(payload)
        if isinstance(document, Mapping) and isinstance(text := document.get(_SIGNED_FIELD), str):
            return self._parse_signed(topic, text, now_ms)
        if root == "owntracks":
            return owntracks(topic, document)
        if topic in self._announced:
            return self._parse_announced(topic, payload, document)
        if root == "zigbee2mqtt":
            is_housekeeping = rest.startswith("bridge/") or rest.endswith(
                ("/availability", "/set", "/get")
            )
            return () if is_housekeeping else zigbee2mqtt(topic, document)
        if topic.endswith(("/SENSOR", "/STATUS10", "/STATUS8")):
            return tasmota(topic, document, self._zone or _times.local_zone())
        if isinstance(document, list) and document and isinstance(document[0], Mapping):
            return senml(topic, document, now_ms)
        if isinstance(document, Mapping):
            return fields_in(topic, document, None)
        return self._parse_number(topic, payload)

    def _parse_signed(self, topic: str, payload: bytes | str, now_ms: int) -> Iterator[Told]:
        try:
            raw = from_text(payload) if isinstance(payload, str) else payload
            yield read_signed(topic, raw, now_ms)
        except RemoteError as error:
            yield NoReading(topic, error.detail)

    def _parse_number(self, topic: str, payload: bytes) -> Iterator[Told]:
        """Parse a payload that is a bare number with an optional unit, as ESPHome sends it."""
        text = payload.decode(errors="replace")
        number_and_unit = with_unit(text)
        value = number_in(text) if number_and_unit is None else number_and_unit[0]
        if value is None:
            yield NoReading(topic, "no number")
        else:
            unit = "" if number_and_unit is None else number_and_unit[1]
            yield SensorReading(sensor=topic, value=value, unit=unit, at_ms=None)

    # --- device discovery ----------------------------------------------------------------------

    def _register_discovery(self, topic: str, document: Any) -> Iterator[Told]:
        for announcement in announced(topic, document):
            topic_sensors = self._announced.setdefault(announcement.topic, {})
            topic_sensors[announcement.sensor.sensor] = announcement
            if len(topic_sensors) > ANNOUNCED_EACH_MAX:
                del topic_sensors[next(iter(topic_sensors))]
            self._announced.move_to_end(announcement.topic)
            if len(self._announced) > FOUND_SENSORS_MAX:
                self._announced.popitem(last=False)
            yield announcement.sensor

    def _parse_announced(self, topic: str, payload: bytes, document: Any) -> Iterator[Told]:
        """Extract the value of each sensor that Home Assistant discovery announced for a topic."""
        for announcement in self._announced[topic].values():
            value = document if announcement.path else payload.decode(errors="replace")
            for step in announcement.path:
                value = value.get(step) if isinstance(value, Mapping) else None
            number, sensor = announcement.number(value), announcement.sensor
            if number is None:
                yield NoReading(sensor.sensor, "no number")
            else:
                yield SensorReading(
                    sensor=sensor.sensor,
                    name=sensor.name,
                    quantity=sensor.quantity,
                    value=number,
                    unit=sensor.unit,
                    at_ms=None,
                    own_id=sensor.own_id,
                )

    def _parse_homie(self, topic: str, payload: bytes) -> Iterator[Told]:
        parent, _, last = topic.rpartition("/")
        if last == "$description":
            properties = list(described(topic, json_in(payload)))
        elif last.startswith("$"):
            if parent.count("/") != 3:
                return  # an attribute of the device or of a Homie node, not of a property
            properties = [
                attribute(self._homie.get(parent), topic, payload.decode(errors="replace"))
            ]
        elif is_value(topic):
            unit = self._homie.get(topic, HomieProperty(topic)).unit
            for result in self._parse_number(topic, payload):
                lacks_unit = isinstance(result, SensorReading) and not result.unit
                yield msgspec.structs.replace(result, unit=unit) if lacks_unit else result
            return
        else:
            return
        for metadata in properties:
            self._homie[metadata.topic] = metadata
            self._homie.move_to_end(metadata.topic)
            if len(self._homie) > FOUND_SENSORS_MAX:
                self._homie.popitem(last=False)
            if (discovered := metadata.found()) is not None:
                yield discovered


# OwnTracks messages (owntracks.org/booklet/tech/json), which report a phone's position.
#
# `tst` is the time of the fix in seconds, `vel` is in km/h, `acc` in metres and `batt` in per cent.
# Other message types (`lwt`, `card`, `transition` ...) are not positions. Old versions of the app
# write numbers as strings.


def owntracks(topic: str, said: Any) -> Iterator[PositionFix | SensorReading | NoReading]:
    """Yield the position and the phone's battery level from a parsed OwnTracks message."""
    kind = said.get("_type") if isinstance(said, Mapping) else None
    if kind != "location":
        yield NoReading(topic, "it is encrypted" if kind == "encrypted" else "no position")
        return
    latitude, longitude, at_s = (number_in(said.get(name)) for name in ("lat", "lon", "tst"))
    at_ms = None if at_s is None or not 0 < at_s < 2**38 else int(at_s * 1000)
    if latitude is None or longitude is None or abs(latitude) > 90 or abs(longitude) > 180:
        yield NoReading(topic, "a position without a place")
    else:
        yield PositionFix(
            sensor=topic,
            latitude=latitude,
            longitude=longitude,
            at_ms=at_ms,
            accuracy_m=number_in(said.get("acc")),
            speed_km_h=number_in(said.get("vel")),
        )
    if (battery := number_in(said.get("batt"))) is not None:
        yield SensorReading(
            sensor=f"{topic}#batt", quantity="battery", value=battery, unit="%", at_ms=at_ms
        )


_RELATIVE_BELOW: Final = 2**28
_RECORDS_MAX: Final = 1_000
_RATIO_UNITS: Final = frozenset({"/", "%"})


def senml(topic: str, said: Any, now_ms: int) -> Iterator[SensorReading | NoReading]:
    """Yield the readings in a parsed SenML pack (RFC 8428), or a `NoReading` if invalid.

    SenML is a format for constrained devices: a list of records that share base fields. A time
    below 2**28 is relative to `now_ms`. A field whose name ends in `_` must be understood, so a
    pack with such a field is rejected as a whole. In SenML's unit registry, `%` is a ratio: 0.4
    means 40 per cent.
    """
    records = (
        [element for element in said if isinstance(element, Mapping)]
        if isinstance(said, list)
        else []
    )
    if not records or len(records) > _RECORDS_MAX:
        yield NoReading(topic, "no SenML")
        return
    if any(str(name).endswith("_") for record in records for name in record):
        yield NoReading(topic, "unknown mandatory SenML field")
        return
    yield from _resolve_senml_records(topic, records, now_ms)


def _resolve_senml_records(
    topic: str, records: Sequence[Mapping[str, Any]], now_ms: int
) -> Iterator[SensorReading | NoReading]:
    base_name = base_unit = ""
    base_time = base_value = 0.0
    for record in records:
        base_name, base_unit = str(record.get("bn", base_name)), str(record.get("bu", base_unit))
        base_time, base_value = (
            _number_field(record, "bt", base_time),
            _number_field(record, "bv", base_value),
        )
        if not {"v", "vb", "vs"} & record.keys():
            continue
        sensor = f"{topic}#{base_name}{record.get('n', '')}"
        number = number_in(record.get("v", record.get("vb")))
        at_s = base_time + (number_in(record.get("t")) or 0)
        if number is None:
            yield NoReading(sensor, "no number")
            continue
        record_unit = str(record.get("u", base_unit))
        yield SensorReading(
            sensor=sensor,
            value=(base_value if "v" in record else 0) + number,
            unit="/" if record_unit in _RATIO_UNITS else record_unit,
            at_ms=_senml_time_ms(at_s, now_ms),
        )


def _senml_time_ms(at_s: float, now_ms: int) -> int | None:
    """Convert an absolute or relative SenML time to Unix milliseconds, or None if out of range."""
    if abs(at_s) > AT_MS_MAX:
        return None
    return int(now_ms + at_s * 1000 if at_s < _RELATIVE_BELOW else at_s * 1000)


def _number_field(record: Mapping[str, Any], name: str, default: float) -> float:
    number = number_in(record.get(name))
    return default if number is None else number
