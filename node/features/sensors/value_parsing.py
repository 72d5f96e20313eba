"""Sensor reading types, and parsers for the numbers and JSON that devices send.

Also defines the format of signed readings, and the limits and retention periods for sensor data.
"""

from __future__ import annotations

import base64
import binascii
import json
import math
import re
from collections.abc import Iterator, Mapping
from typing import Annotated, Any, Final, TypeAlias

import msgspec
from msgspec import Meta

from passby.node.parsing.table_loader import meanings_of, tables
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import KEY_BYTES, SIGNATURE_BYTES, SigningKey, is_point, verify
from passby.protocol.limits import AT_MS_MAX

_TABLES: Final = tables(__file__)

# Readings: a measured value with its sensor, its time and an optional signature.
#
#     source (mqtt, file, car ...) -> SensorReading | PositionFix -> validated -> stored -> rules
#
# A source passes on values in the units that it received. `quantities.py` converts them.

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


class FoundSensor(msgspec.Struct, frozen=True, kw_only=True):
    """A sensor that a source has discovered, but that the user has not registered yet.

    `device` is the source's name for the device that has the sensor, such as "workshop shelf".
    `value` is the last value in `unit`, or None if there is none yet. `own_id` is the stable ID, as
    in `SensorReading`.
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


MESSAGE_MAX: Final = 256 * 1024
"""Maximum size in bytes of a sensor message that is parsed.

The description of a large device takes a few kilobytes.
"""
_DEPTH_MAX: Final = 4
_NUMBER_CHARS_MAX: Final = 64
"""Maximum length of a string that is parsed as a number with a unit.

Matching a very long string would take minutes.
"""
_NUMBER: Final = re.compile(r"\s*([-+]?\d+(?:[.,]\d+)?(?:[eE][-+]?\d+)?)\s*(\S{0,8})\s*")
_BINARY_STATES: Final = {
    "on": 1.0, "off": 0.0, "true": 1.0, "false": 0.0, "open": 1.0, "closed": 0.0,
}  # fmt: skip

FIELDS: Final = {
    field: (said.split()[0], said.split()[1])
    for field, said in meanings_of(_TABLES["fields"]).items()
}


def number_in(value: object) -> float | None:
    """Convert a device's value, such as 21.5, "21,5", "on" or true, to a float.

    Returns None for anything else, including a number followed by a unit.
    """
    if isinstance(value, bool):
        return float(value)
    if isinstance(value, int | float):
        return _finite(value)
    if not isinstance(value, str) or len(value) > _NUMBER_CHARS_MAX:
        return None
    if (state := _BINARY_STATES.get(value.strip().casefold())) is not None:
        return state
    number_and_unit = with_unit(value)
    return None if number_and_unit is None or number_and_unit[1] else number_and_unit[0]


def _finite(value: float | str) -> float | None:
    """Convert a value to a float, or return None if it is infinite, NaN or too large."""
    try:
        number = float(value)
    except OverflowError:  # an integer with hundreds of digits
        return None
    return number if math.isfinite(number) else None


def with_unit(text: str) -> tuple[float, str] | None:
    """Parse text such as "18.5 %" into (number, unit), or return None. The unit may be ""."""
    match = _NUMBER.fullmatch(text) if len(text) <= _NUMBER_CHARS_MAX else None
    number = None if match is None else _finite(match[1].replace(",", "."))
    return None if match is None or number is None else (number, match[2])


def json_in(payload: bytes) -> Any:
    """Parse a JSON payload, or return None if it is invalid or too large.

    The constants `NaN` and `Infinity` are parsed as None.
    """
    if len(payload) > MESSAGE_MAX:
        return None
    try:
        document = json.loads(payload.decode("utf-8-sig"), parse_constant=lambda _name: None)
        if b"\\u" in payload:  # reject lone surrogates, which files and responses cannot encode
            json.dumps(document, ensure_ascii=False).encode()
    except (ValueError, RecursionError):
        return None
    return document


def fields_in(
    source: str, said: Mapping[str, Any], at_ms: int | None, *, depth: int = _DEPTH_MAX
) -> Iterator[SensorReading | NoReading]:
    """Yield a reading for each known measurement field of a JSON object, recursively.

    A known field whose value is not a number yields a `NoReading`.

    Args:
        source: the prefix of the sensor names, which are `source`, "#" and the field's path.
        said: the parsed JSON object.
        at_ms: the time of the readings in Unix milliseconds, or None if it is unknown.
        depth: the maximum number of nested levels to search.
    """
    for name, value in said.items():
        if isinstance(value, Mapping):
            if depth:
                path = f"{source}{'.' if '#' in source else '#'}{name}"
                yield from fields_in(path, value, at_ms, depth=depth - 1)
            continue
        field_spec = FIELDS.get(name.casefold())
        if field_spec is None:
            continue
        sensor = f"{source}{'.' if '#' in source else '#'}{name}"
        number = number_in(value)
        if number is None:
            yield NoReading(sensor, "no number" if value is not None else "nothing measured")
            continue
        quantity, unit = field_spec
        # `contact` is true when the door is closed, so invert it to get "open".
        number = 1 - number if name == "contact" else number
        yield SensorReading(sensor=sensor, quantity=quantity, value=number, unit=unit, at_ms=at_ms)


_GENERIC_TOPIC_LEVELS: Final = frozenset(
    ("zigbee2mqtt", "tele", "stat", "homie", "5", "sensor", "status8", "status10", "state")
)


def called(sensor: str) -> str:
    """Derive a display name from the name under which a source reports a sensor.

    "zigbee2mqtt/workshop shelf#level" becomes "workshop shelf, level". If the part after "#" is not
    a generic measurement field, that part alone is the name.
    """
    topic, _, field = sensor.partition("#")
    if field and field.rpartition(".")[2].casefold() not in FIELDS:
        return field
    parts = [
        part for part in topic.split("/") if part and part.casefold() not in _GENERIC_TOPIC_LEVELS
    ]
    return ", ".join(part for part in (" ".join(parts), field.replace(".", " ")) if part) or sensor


# Signed readings, which let the user prove to others what a device has measured.
#
#     signed  = signature b64 ‖ message                   signature = Ed25519(device, message)
#     message = 01 'P' 'R' '1' ‖ msgpack [device b32, counter uint, at_ms, quantity, value int,
#                                         decimals uint, unit]
#
# The measured value is `value` / 10 ** `decimals`. The counter increases by one with each reading,
# so that replays can be detected. A device needs no clock, because an at_ms of 0 means "now". A
# signed reading is sent as raw bytes, or in base64 in the `signed` field of a JSON object.

PREFIX: Final = b"\x01PR1"
SIGNED_MAX: Final = 256
"""Maximum size of a signed reading in bytes.

This fits 64 characters of quantity and unit names, and all numbers at their longest.
"""
_Name = Annotated[str, Meta(max_length=32)]


class _SignedValue(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    device: Annotated[bytes, Meta(min_length=KEY_BYTES, max_length=KEY_BYTES)]
    counter: Annotated[int, Meta(ge=0, le=2**53)]
    at_ms: Annotated[int, Meta(ge=0, le=AT_MS_MAX)]
    quantity: _Name
    value: Annotated[int, Meta(ge=-(2**53), le=2**53)]
    decimals: Annotated[int, Meta(ge=0, le=9)]
    unit: _Name


_encode: Final = msgspec.msgpack.Encoder().encode
_decode: Final = msgspec.msgpack.Decoder(_SignedValue).decode


def sign_reading(
    key: SigningKey,
    counter: int,
    at_ms: int,
    quantity: str,
    value: int,
    unit: str,
    decimals: int = 0,
) -> bytes:
    """Encode and sign a reading as a device would, in the format described above `PREFIX`."""
    signed_value = _SignedValue(key.public, counter, at_ms, quantity, value, decimals, unit)
    message = PREFIX + _encode(signed_value)
    return key.sign(message) + message


def looks_signed(payload: bytes) -> bool:
    """Return whether a payload has the marker of a signed reading, without verifying it."""
    return payload[SIGNATURE_BYTES : SIGNATURE_BYTES + len(PREFIX)] == PREFIX


def from_text(text: str) -> bytes:
    """Decode a base64-encoded signed reading, raising `RemoteError` if it is not base64."""
    try:
        return base64.b64decode(text, validate=True)
    except (binascii.Error, ValueError):
        raise RemoteError(Code.MALFORMED, "no base64") from None


def read_signed(sensor: str, payload: bytes, now_ms: int) -> SensorReading:
    """Decode a signed reading and verify its signature.

    Args:
        sensor: the sensor name to give the reading, normally its topic.
        payload: the signature followed by the message.
        now_ms: the timestamp to use if the device has no clock.

    Raises:
        RemoteError: the payload is malformed, is not canonically encoded, or was not signed by the
            device that it names.
    """
    if len(payload) > SIGNED_MAX or not looks_signed(payload):
        raise RemoteError(Code.MALFORMED, "no signed reading")
    encoded = payload[SIGNATURE_BYTES + len(PREFIX) :]
    try:
        signed_value = _decode(encoded)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise RemoteError(Code.MALFORMED, f"no signed reading: {error}") from None
    if _encode(signed_value) != encoded:
        raise RemoteError(Code.NOT_CANONICAL, "a reading with a second encoding")
    if not is_point(signed_value.device) or not verify(signed_value.device, payload):
        raise RemoteError(Code.BAD_SIGNATURE, "a reading that its device has not signed")
    return SensorReading(
        sensor=sensor,
        quantity=signed_value.quantity,
        value=signed_value.value / 10**signed_value.decimals,
        unit=signed_value.unit,
        at_ms=signed_value.at_ms or now_ms,
        signed_by=signed_value.device,
        counter=signed_value.counter,
        proof=payload,
    )


# Limits on the number of sensors, and retention periods for their data.

FOUND_SENSORS_MAX: Final = 2_000
"""Maximum number of discovered sensors that are remembered. The oldest is evicted first."""
RAW_KEPT_S: Final = 7 * 24 * 3600
"""Retention of raw readings, in seconds. Fifty sensors reporting each minute take 15 MB."""
MINUTES_KEPT_S: Final = 2 * 24 * 3600
"""Retention of per-minute aggregates, in seconds. This is enough to chart yesterday."""
HOURS_KEPT_S: Final = 2 * 366 * 24 * 3600
"""Retention of hourly aggregates, in seconds, enough to compare this year with the last.

Daily aggregates are retained for ever.
"""
AHEAD_MAX_S: Final = 120
"""Maximum number of seconds by which a reading may be ahead of this machine's clock."""
RULES_LOOK_S: Final = 3600
"""Seconds between evaluations of all rules, which can fire just because time has passed."""
POSITIONS_EVERY_S: Final = 10
"""Minimum number of seconds between two stored positions of a sensor.

This is 300 metres on a motorway, which is less than the width of an offer's cell.
"""
POSITIONS_KEPT_S: Final = 28 * 24 * 3600
"""Retention of GPS positions, in seconds.

Four weeks are enough to reveal a weekly routine, and take at most 7 MB.
"""
SHOWN_THINGS_MAX: Final = 200
"""Maximum number of items published to Home Assistant. More would be hard to find there."""
