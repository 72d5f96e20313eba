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

from passby.node.features.sensors.home_assistant import (
    PREFIX,
    Announced,
    Described,
    announced,
    attribute,
    described,
    is_value,
    tasmota,
    zigbee2mqtt,
)
from passby.node.features.sensors.value_parsing import (
    FOUND_SENSORS_MAX,
    MESSAGE_MAX,
    SENSOR_NAME_MAX,
    FoundSensor,
    Measured,
    NoReading,
    PositionFix,
    SensorReading,
    fields_in,
    from_text,
    json_in,
    looks_signed,
    number_in,
    read_signed,
    with_unit,
)
from passby.protocol.errors import RemoteError
from passby.protocol.limits import AT_MS_MAX

ANNOUNCED_EACH_MAX: Final = 100
"""Maximum number of announced sensors that share one state topic. An inverter has sixty."""

Told = Measured | FoundSensor | NoReading
_SIGNED: Final = "signed"
"""The field of a JSON message that holds a base64-encoded signed reading."""


class Topics:
    """Parser for MQTT messages in all supported formats, with a cache of discovery metadata.

    Args:
        zone: the time zone for devices that report local times without a zone.
    """

    def __init__(self, zone: tzinfo) -> None:
        self._zone = zone
        self._announced: OrderedDict[str, dict[str, Announced]] = OrderedDict()
        """The sensors announced through Home Assistant discovery, by state topic and sensor name.
        """
        self._homie: OrderedDict[str, Described] = OrderedDict()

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
        for told in self._read(topic, payload, now_ms):
            if len(told.sensor) > SENSOR_NAME_MAX:
                yield NoReading(topic, "a name that is too long")
            elif isinstance(told, SensorReading) and not math.isfinite(told.value):
                yield NoReading(told.sensor, "no number")
            elif isinstance(told, Measured) and not 0 <= (told.at_ms or -1) <= AT_MS_MAX:
                yield msgspec.structs.replace(told, at_ms=None if retained else now_ms)
            else:
                yield told

    def _read(self, topic: str, payload: bytes, now_ms: int) -> Iterable[Told]:
        first, _, rest = topic.partition("/")
        if looks_signed(payload):
            return self._signed(topic, payload, now_ms)
        if first == PREFIX and topic.endswith("/config"):
            return self._announce(topic, json_in(payload))
        if first == "homie" and rest:
            return self._of_homie(topic, payload)
        said = json_in(payload)
        if isinstance(said, Mapping) and isinstance(text := said.get(_SIGNED), str):
            return self._signed(topic, text, now_ms)
        if first == "owntracks":
            return owntracks(topic, said)
        if topic in self._announced:
            return self._expected(topic, payload, said)
        if first == "zigbee2mqtt":
            own = rest.startswith("bridge/") or rest.endswith(("/availability", "/set", "/get"))
            return () if own else zigbee2mqtt(topic, said)
        if topic.endswith(("/SENSOR", "/STATUS10", "/STATUS8")):
            return tasmota(topic, said, self._zone)
        if isinstance(said, list) and said and isinstance(said[0], Mapping):
            return senml(topic, said, now_ms)
        if isinstance(said, Mapping):
            return fields_in(topic, said, None)
        return self._plain(topic, payload)

    def _signed(self, topic: str, payload: bytes | str, now_ms: int) -> Iterator[Told]:
        try:
            raw = from_text(payload) if isinstance(payload, str) else payload
            yield read_signed(topic, raw, now_ms)
        except RemoteError as error:
            yield NoReading(topic, error.detail)

    def _plain(self, topic: str, payload: bytes) -> Iterator[Told]:
        """Parse a payload that is a bare number with an optional unit, as ESPHome sends it."""
        text = payload.decode(errors="replace")
        found = with_unit(text)
        value = number_in(text) if found is None else found[0]
        if value is None:
            yield NoReading(topic, "no number")
        else:
            unit = "" if found is None else found[1]
            yield SensorReading(sensor=topic, value=value, unit=unit, at_ms=None)

    # --- device discovery ----------------------------------------------------------------------

    def _announce(self, topic: str, said: Any) -> Iterator[Told]:
        for one in announced(topic, said):
            there = self._announced.setdefault(one.topic, {})
            there[one.sensor.sensor] = one
            if len(there) > ANNOUNCED_EACH_MAX:
                del there[next(iter(there))]
            self._announced.move_to_end(one.topic)
            if len(self._announced) > FOUND_SENSORS_MAX:
                self._announced.popitem(last=False)
            yield one.sensor

    def _expected(self, topic: str, payload: bytes, said: Any) -> Iterator[Told]:
        """Extract the value of each sensor that Home Assistant discovery announced for a topic."""
        for one in self._announced[topic].values():
            value = said if one.path else payload.decode(errors="replace")
            for step in one.path:
                value = value.get(step) if isinstance(value, Mapping) else None
            number, sensor = one.number(value), one.sensor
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

    def _of_homie(self, topic: str, payload: bytes) -> Iterator[Told]:
        parent, _, last = topic.rpartition("/")
        if last == "$description":
            known = list(described(topic, json_in(payload)))
        elif last.startswith("$"):
            if parent.count("/") != 3:
                return  # an attribute of the device or of a Homie node, not of a property
            known = [attribute(self._homie.get(parent), topic, payload.decode(errors="replace"))]
        elif is_value(topic):
            unit = self._homie.get(topic, Described(topic)).unit
            for told in self._plain(topic, payload):
                is_bare = isinstance(told, SensorReading) and not told.unit
                yield msgspec.structs.replace(told, unit=unit) if is_bare else told
            return
        else:
            return
        for one in known:
            self._homie[one.topic] = one
            self._homie.move_to_end(one.topic)
            if len(self._homie) > FOUND_SENSORS_MAX:
                self._homie.popitem(last=False)
            if (found := one.found()) is not None:
                yield found


# SenML (RFC 8428), the format for constrained devices: a list of records that share base fields.
#
# A time below 2**28 is relative to now. A field whose name ends in `_` must be understood, so a
# message with an unknown one is rejected as a whole. In SenML's unit registry, `%` is a ratio: 0.4
# means 40 per cent.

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
_RATIO: Final = frozenset({"/", "%"})


def senml(topic: str, said: Any, now_ms: int) -> Iterator[SensorReading | NoReading]:
    """Yield the readings in a parsed SenML pack (RFC 8428), or a `NoReading` if invalid."""
    records = [one for one in said if isinstance(one, Mapping)] if isinstance(said, list) else []
    if not records or len(records) > _RECORDS_MAX:
        yield NoReading(topic, "no SenML")
        return
    if any(str(name).endswith("_") for record in records for name in record):
        yield NoReading(topic, "a SenML field that must be understood, and is unknown")
        return
    yield from _resolved(topic, records, now_ms)


def _resolved(
    topic: str, records: Sequence[Mapping[str, Any]], now_ms: int
) -> Iterator[SensorReading | NoReading]:
    name = unit = ""
    time = value = 0.0
    for record in records:
        name, unit = str(record.get("bn", name)), str(record.get("bu", unit))
        time, value = _number(record, "bt", time), _number(record, "bv", value)
        if not {"v", "vb", "vs"} & record.keys():
            continue
        sensor = f"{topic}#{name}{record.get('n', '')}"
        said = number_in(record.get("v", record.get("vb")))
        at_s = time + (number_in(record.get("t")) or 0)
        if said is None:
            yield NoReading(sensor, "no number")
            continue
        measured = str(record.get("u", unit))
        yield SensorReading(
            sensor=sensor,
            value=(value if "v" in record else 0) + said,
            unit="/" if measured in _RATIO else measured,
            at_ms=_at_ms(at_s, now_ms),
        )


def _at_ms(at_s: float, now_ms: int) -> int | None:
    """Convert an absolute or relative SenML time to Unix milliseconds, or None if out of range."""
    if abs(at_s) > AT_MS_MAX:
        return None
    return int(now_ms + at_s * 1000 if at_s < _RELATIVE_BELOW else at_s * 1000)


def _number(record: Mapping[str, Any], name: str, before: float) -> float:
    found = number_in(record.get(name))
    return before if found is None else found
