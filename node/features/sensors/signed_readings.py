"""Signed readings, which let the user prove to others what a device has measured.

    signed  = signature b64 ‖ message                   signature = Ed25519(device, message)
    message = 01 'P' 'R' '1' ‖ msgpack [device b32, counter uint, at_ms, quantity, value int,
                                        decimals uint, unit]

The measured value is `value` / 10 ** `decimals`. The counter increases by one with each reading,
so that replays can be detected. A device needs no clock, because an at_ms of 0 means "now". A
signed reading is sent as raw bytes, or in base64 in the `signed` field of a JSON object.
"""

from __future__ import annotations

import base64
import binascii
from typing import Annotated, Final

import msgspec
from msgspec import Meta

from passby.node.features.sensors.reading_types import SensorReading
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import KEY_BYTES, SIGNATURE_BYTES, SigningKey, is_point, verify
from passby.protocol.limits import AT_MS_MAX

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
    """Encode and sign a reading as a device would. See the module docstring for the format."""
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
        raise RemoteError(Code.NOT_CANONICAL, "reading is not canonically encoded")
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
