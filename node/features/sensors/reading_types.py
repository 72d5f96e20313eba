"""Readings: a measured value with its sensor, its time and an optional signature.

    source (mqtt, file, car ...) -> SensorReading | PositionFix -> validated -> stored -> rules

A source passes on values in the units that it received. `quantities.py` converts them.
"""

from __future__ import annotations

from typing import Annotated, TypeAlias

import msgspec
from msgspec import Meta

SENSOR_NAME_MAX = 200
UNIT_MAX = 32
"""Maximum length in characters of a unit name that a device reports."""
SensorName: TypeAlias = Annotated[str, Meta(min_length=1, max_length=SENSOR_NAME_MAX)]


class SensorReading(msgspec.Struct, frozen=True, kw_only=True):
    """One measured value, as a source reports it.

    Attributes:
        sensor: the source's name for the sensor, such as "zigbee2mqtt/shelf#level".
        name: the display name, if the source provides one.
        quantity: a key of `quantities.QUANTITIES`, or "" if it must be inferred from the unit.
        value: the value in `unit`. Never infinite or NaN.
        unit: the unit as the source writes it: UCUM, UN/CEFACT Recommendation 20 or informal.
        at_ms: the time of measurement in Unix milliseconds, or None if it is unknown, as for a
            retained MQTT message.
        signed_by: the public key of the device that signed the reading, if it is signed.
        counter: the sequence number of a signed reading, which prevents replays.
        proof: the signed bytes with their signature, stored so that they can be shown to others.
        own_id: a stable ID that survives renaming, or "" if the device has not announced one.
    """

    sensor: SensorName
    name: str = ""
    quantity: str = ""
    value: float
    unit: str = ""
    at_ms: int | None
    signed_by: bytes | None = None
    counter: int | None = None
    proof: bytes = b""
    own_id: str = ""


class PositionFix(msgspec.Struct, frozen=True, kw_only=True):
    """A GPS position reported by a sensor. Positions never leave this node.

    Attributes:
        sensor: the source's name for the sensor.
        latitude, longitude: in degrees (WGS 84).
        at_ms: the time of the fix in Unix milliseconds, or None if it is unknown.
        accuracy_m: the radius of uncertainty in metres, or None if it is not reported.
        speed_km_h: the speed, or None if it is not reported.
    """

    sensor: SensorName
    latitude: Annotated[float, Meta(ge=-90, le=90)]
    longitude: Annotated[float, Meta(ge=-180, le=180)]
    at_ms: int | None
    accuracy_m: float | None = None
    speed_km_h: float | None = None


Measured: TypeAlias = SensorReading | PositionFix


class DiscoveredSensor(msgspec.Struct, frozen=True, kw_only=True):
    """A sensor seen in a data source such as an MQTT broker, but not registered yet.

    `device` is the source's name for the device that has the sensor, such as "workshop shelf".
    `value` is the last value in `unit`, or None if there is none yet. `own_id` is a stable ID that
    survives renaming, as in `SensorReading`.
    """

    sensor: SensorName
    name: str
    device: str = ""
    quantity: str = ""
    unit: str = ""
    value: float | None = None
    own_id: str = ""


class NoReading(msgspec.Struct, frozen=True):
    """A sensor message that contains no usable value, with the reason for debugging."""

    sensor: str
    why: str
