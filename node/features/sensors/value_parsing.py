"""Numbers as devices write them, and which fields of their JSON measure what."""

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

# A reading: what was measured, by which sensor, when, and who says so.
#
#     source (mqtt, file, car ...) -> SensorReading | PositionFix -> checked -> kept -> rules
#
# A source gives what it was told, in the units that it was told; `quantities.py` converts.

SENSOR_NAME_MAX = 200
UNIT_MAX = 32
"""Characters of a unit, as a device writes it."""
SensorName: TypeAlias = Annotated[str, Meta(min_length=1, max_length=SENSOR_NAME_MAX)]


class SensorReading(msgspec.Struct, frozen=True, kw_only=True):
    """One value that was measured.

    Attributes:
        sensor: what the source calls it, the same each time: "zigbee2mqtt/shelf#level".
        name: what people call it, where the source says so.
        quantity: what is measured, a key of `quantities.QUANTITIES`; "" if only the unit tells.
        value: in `unit`; never infinite, and no NaN.
        unit: as the source writes it: UCUM, UN/CEFACT Recommendation 20 or what people write.
        at_ms: when it was measured, Unix milliseconds; None if that cannot be known, as of a
            message that a broker has kept for whoever comes later.
        signed_by: the key of the device that has signed it, if it has one.
        counter: of a signed reading, one more each time, so that none counts twice.
        proof: what the device has signed, with its signature; kept to be quoted.
        own_id: by which its device knows it, whatever it is called; "" if it has announced none.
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
    """Where something was. It never leaves the home.

    Attributes:
        sensor: as of a reading.
        latitude, longitude: in degrees, WGS 84.
        at_ms: when, Unix milliseconds; None if that cannot be known.
        accuracy_m: the radius within which it was, in metres; None if nobody says.
        speed_km_h: None if nobody says.
    """

    sensor: SensorName
    latitude: Annotated[float, Meta(ge=-90, le=90)]
    longitude: Annotated[float, Meta(ge=-180, le=180)]
    at_ms: int | None
    accuracy_m: float | None = None
    speed_km_h: float | None = None


Measured: TypeAlias = SensorReading | PositionFix


class FoundSensor(msgspec.Struct, frozen=True, kw_only=True):
    """A sensor that a source has told of, before anybody has said what it belongs to.

    `device` is what it is part of, as the source calls that: "workshop shelf"; `value` what it has
    said last, in `unit`, None for nothing yet; `own_id` as of a reading.
    """

    sensor: SensorName
    name: str
    device: str = ""
    quantity: str = ""
    unit: str = ""
    value: float | None = None
    own_id: str = ""


class NoReading(msgspec.Struct, frozen=True):
    """A message of a sensor that says nothing that can be used, and why: for who looks."""

    sensor: str
    why: str


MESSAGE_MAX: Final = 256 * 1024
"""Bytes of a message that is read; the description of a large device has some kilobytes."""
_NESTED_MAX: Final = 4
_NUMBER_MAX: Final = 64
"""Characters of a text that may be a number with its unit; a long one would take minutes to try."""
_NUMBER: Final = re.compile(r"\s*([-+]?\d+(?:[.,]\d+)?(?:[eE][-+]?\d+)?)\s*(\S{0,8})\s*")
_SWITCHED: Final = {
    "on": 1.0, "off": 0.0, "true": 1.0, "false": 0.0, "open": 1.0, "closed": 0.0,
}  # fmt: skip

FIELDS: Final = {
    field: (said.split()[0], said.split()[1])
    for field, said in meanings_of(_TABLES["fields"]).items()
}


def number_in(value: object) -> float | None:
    """Return a number as devices write it: 21.5, "21,5", "on", true; None if it says none."""
    if isinstance(value, bool):
        return float(value)
    if isinstance(value, int | float):
        return _finite(value)
    if not isinstance(value, str) or len(value) > _NUMBER_MAX:
        return None
    if (switched := _SWITCHED.get(value.strip().casefold())) is not None:
        return switched
    found = with_unit(value)
    return None if found is None or found[1] else found[0]


def _finite(value: float | str) -> float | None:
    """Return a number, None if it is larger than any that is counted with."""
    try:
        number = float(value)
    except OverflowError:  # of a whole number with hundreds of digits
        return None
    return number if math.isfinite(number) else None


def with_unit(text: str) -> tuple[float, str] | None:
    """Return a number and the unit behind it, as in "18.5 %"; None if it is none."""
    found = _NUMBER.fullmatch(text) if len(text) <= _NUMBER_MAX else None
    number = None if found is None else _finite(found[1].replace(",", "."))
    return None if found is None or number is None else (number, found[2])


def json_in(payload: bytes) -> Any:
    """Return what a JSON message says, None if it is none: `nan` and the like are left out."""
    if len(payload) > MESSAGE_MAX:
        return None
    try:
        said = json.loads(payload.decode("utf-8-sig"), parse_constant=lambda _name: None)
        if b"\\u" in payload:  # half a character may be written so, and no file or answer takes it
            json.dumps(said, ensure_ascii=False).encode()
    except (ValueError, RecursionError):
        return None
    return said


def fields_in(
    source: str, said: Mapping[str, Any], at_ms: int | None, *, depth: int = _NESTED_MAX
) -> Iterator[SensorReading | NoReading]:
    """Yield a reading for each field that measures something, of a JSON object and those in it.

    Args:
        source: what the sensor is called: `source` # the path of the field.
        said: the object.
        at_ms: when that was.
        depth: how far down to look.
    """
    for name, value in said.items():
        if isinstance(value, Mapping):
            if depth:
                path = f"{source}{'.' if '#' in source else '#'}{name}"
                yield from fields_in(path, value, at_ms, depth=depth - 1)
            continue
        known = FIELDS.get(name.casefold())
        if known is None:
            continue
        sensor = f"{source}{'.' if '#' in source else '#'}{name}"
        number = number_in(value)
        if number is None:
            yield NoReading(sensor, "no number" if value is not None else "nothing measured")
            continue
        quantity, unit = known
        # A contact that touches is a door that is closed.
        number = 1 - number if name == "contact" else number
        yield SensorReading(sensor=sensor, quantity=quantity, value=number, unit=unit, at_ms=at_ms)


_PARTS_OF_TOPICS: Final = frozenset(
    ("zigbee2mqtt", "tele", "stat", "homie", "5", "sensor", "status8", "status10", "state")
)


def called(sensor: str) -> str:
    """Return what people can call a sensor of which only the name at its source is known.

    "zigbee2mqtt/workshop shelf#level" is "workshop shelf, level"; a field that says more than what
    it measures is the name itself.
    """
    topic, _, field = sensor.partition("#")
    if field and field.rpartition(".")[2].casefold() not in FIELDS:
        return field
    parts = [part for part in topic.split("/") if part and part.casefold() not in _PARTS_OF_TOPICS]
    return ", ".join(part for part in (" ".join(parts), field.replace(".", " ")) if part) or sensor


# Readings that their device has signed: what it measured can be shown to others, and is believed.
#
#     signed  = signature b64 ‖ message                   signature = Ed25519(device, message)
#     message = 01 'P' 'R' '1' ‖ msgpack [device b32, counter uint, at_ms, quantity, value int,
#                                         decimals uint, unit]
#
# The value is `value` / 10 ** `decimals`. The counter is one more each time, so that an old reading
# sent again is told from a new one. A device needs no clock: at_ms 0 means "now". It travels as
# these bytes, or in base64 as a text or in the field `signed` of JSON.

PREFIX: Final = b"\x01PR1"
SIGNED_MAX: Final = 256
"""Bytes of a signed reading: names of 64 characters and all numbers at their longest."""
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
    """Return a reading as its device signs it; see the head of this file."""
    said = _SignedValue(key.public, counter, at_ms, quantity, value, decimals, unit)
    message = PREFIX + _encode(said)
    return key.sign(message) + message


def looks_signed(payload: bytes) -> bool:
    """Tell whether bytes are meant as a signed reading."""
    return payload[SIGNATURE_BYTES : SIGNATURE_BYTES + len(PREFIX)] == PREFIX


def from_text(text: str) -> bytes:
    """Return the bytes of a signed reading in base64."""
    try:
        return base64.b64decode(text, validate=True)
    except (binascii.Error, ValueError):
        raise RemoteError(Code.MALFORMED, "no base64") from None


def read_signed(sensor: str, payload: bytes, now_ms: int) -> SensorReading:
    """Return what a device has signed.

    Args:
        sensor: where it came from.
        payload: the bytes.
        now_ms: the time of a device that has no clock.

    Raises:
        RemoteError: no signed reading, or not signed by the device that it names.
    """
    if len(payload) > SIGNED_MAX or not looks_signed(payload):
        raise RemoteError(Code.MALFORMED, "no signed reading")
    packed = payload[SIGNATURE_BYTES + len(PREFIX) :]
    try:
        said = _decode(packed)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise RemoteError(Code.MALFORMED, f"no signed reading: {error}") from None
    if _encode(said) != packed:
        raise RemoteError(Code.NOT_CANONICAL, "a reading with a second encoding")
    if not is_point(said.device) or not verify(said.device, payload):
        raise RemoteError(Code.BAD_SIGNATURE, "a reading that its device has not signed")
    return SensorReading(
        sensor=sensor,
        quantity=said.quantity,
        value=said.value / 10**said.decimals,
        unit=said.unit,
        at_ms=said.at_ms or now_ms,
        signed_by=said.device,
        counter=said.counter,
        proof=payload,
    )


# How many sensors a home has, and how long it keeps what they say.

FOUND_SENSORS_MAX: Final = 2_000
"""Sensors that were heard of and belong to nothing yet; the oldest is forgotten first."""
RAW_KEPT_S: Final = 7 * 24 * 3600
"""How long each reading is kept. Fifty sensors that speak each minute take 15 MB."""
MINUTES_KEPT_S: Final = 2 * 24 * 3600
"""How long the roll-ups of minutes are kept: for the picture of yesterday."""
HOURS_KEPT_S: Final = 2 * 366 * 24 * 3600
"""The same of hours: last year beside this one. Those of days are kept for ever."""
AHEAD_MAX_S: Final = 120
"""How far ahead of this machine's clock a sensor may date a reading."""
RULES_LOOK_S: Final = 3600
"""How often rules are looked at though nothing has changed: days pass."""
POSITIONS_EVERY_S: Final = 10
"""Between two positions that are kept: 300 metres on a motorway, less than a cell of an offer."""
POSITIONS_KEPT_S: Final = 28 * 24 * 3600
"""How long positions are kept: four weeks show what somebody does each week, in 7 MB at most."""
SHOWN_THINGS_MAX: Final = 200
"""Things that appear in Home Assistant: more would not be found there."""
