"""Canonical msgpack and unsigned varints, in which each value has exactly one encoding.

Signed or hashed data must be unambiguous, or two honest nodes could interpret the same bytes
differently. msgpack decoders silently accept duplicate keys, over-long integers, NaN and extension
types, so `decode` accepts input only if re-encoding the result reproduces it. Floats are not
allowed, and text must be in Unicode normal form NFC.
"""

from __future__ import annotations

import unicodedata
from collections.abc import Iterable, Mapping, Sequence

import msgpack

from passby.protocol.errors import Code, RemoteError
from passby.protocol.limits import CONTAINER_MAX, NESTING_MAX

Value = None | bool | int | bytes | str | Sequence["Value"] | Mapping[str, "Value"]

_INT_MIN = -(2**63)
_INT_MAX = 2**64 - 1
_KEY_TYPES = {str}
_SCALAR_TYPES = {int, bool, bytes, type(None)}


def encode(value: Value) -> bytes:
    """Return the canonical msgpack encoding of `value`, with map keys sorted by code point.

    Raises:
        ValueError: the value contains an unsupported type such as a float, an integer beyond 64
            bits or text that is not NFC, or is nested too deeply.
    """
    return bytes(msgpack.packb(_canonicalise(value, NESTING_MAX), use_bin_type=True))


def decode(data: bytes, max_bytes: int) -> Value:
    """Decode canonical msgpack. Arrays become lists and maps become dicts.

    Raises:
        RemoteError: `data` is longer than `max_bytes`, malformed or not canonical.
    """
    if len(data) > max_bytes:
        raise RemoteError(Code.TOO_LARGE, f"{len(data)} bytes exceed the limit of {max_bytes}")
    try:
        value = msgpack.unpackb(
            data,
            raw=False,
            strict_map_key=True,
            max_array_len=CONTAINER_MAX,
            max_map_len=CONTAINER_MAX,
            max_ext_len=0,
        )
        _check_members((value,), NESTING_MAX)
        # Decoded maps preserve their key order, which has just been checked.
        reencoded = msgpack.packb(value, use_bin_type=True)
    # msgpack raises ValueError or a subclass for invalid bytes, TypeError for unhashable keys, and
    # RecursionError when nesting exceeds its own stack check.
    except (ValueError, TypeError, RecursionError) as error:
        raise RemoteError(Code.MALFORMED, f"not canonical msgpack: {error}") from None
    if reencoded != data:
        raise RemoteError(Code.NOT_CANONICAL, "msgpack is not canonically encoded")
    return value  # type: ignore[no-any-return]  # members validated above


def _check_members(members: Iterable[object], depth: int) -> None:
    """Check recursively that decoded values are allowed in canonical msgpack.

    `depth` is the number of container levels still allowed. Takes all members of a container at
    once, so that there is one call per container.
    """
    for member in members:
        if isinstance(member, str):
            _check_text(member)
        elif type(member) in _SCALAR_TYPES:
            pass
        elif depth == 0:
            raise ValueError(f"nested deeper than {NESTING_MAX}")
        elif isinstance(member, list):
            _check_members(member, depth - 1)
        elif isinstance(member, dict):
            if not set(map(type, member)) <= _KEY_TYPES:
                raise ValueError("a map key is not text")
            keys = list(member)
            if keys != sorted(keys):
                raise RemoteError(Code.NOT_CANONICAL, "a map whose keys are not in order")
            _check_members(keys, 0)
            _check_members(member.values(), depth - 1)
        else:
            raise ValueError(f"{type(member).__name__} is not allowed in a signed value")


def _check_text(text: str) -> None:
    # Fast path: most text is ASCII, which is always NFC.
    if not text.isascii() and not unicodedata.is_normalized("NFC", text):
        raise ValueError("text is not in NFC")


def _canonicalise(value: object, depth: int) -> object:
    if isinstance(value, str):
        _check_text(value)
        return value
    if isinstance(value, int):  # includes bool, which is always in range
        if not _INT_MIN <= value <= _INT_MAX:
            raise ValueError(f"{value} does not fit in 64 bits")
        return value
    if value is None or isinstance(value, bytes):
        return value
    if depth == 0:
        raise ValueError(f"nested deeper than {NESTING_MAX}")
    if isinstance(value, Mapping):
        if not set(map(type, value)) <= _KEY_TYPES:
            raise ValueError("a map key is not text")
        return {
            _canonicalise(key, 0): _canonicalise(value[key], depth - 1) for key in sorted(value)
        }
    if isinstance(value, list | tuple):
        return [_canonicalise(member, depth - 1) for member in value]
    raise ValueError(f"{type(value).__name__} is not allowed in a signed value")


def encode_uvarint(number: int) -> bytes:
    """Encode `number` (0 to 2**63 - 1) as a multiformats unsigned varint.

    Each byte carries 7 bits, least significant group first.
    """
    if not 0 <= number < 2**63:
        raise ValueError(f"{number} is no uvarint")
    encoded = bytearray()
    while number >= 0x80:
        encoded.append(number & 0x7F | 0x80)
        number >>= 7
    encoded.append(number)
    return bytes(encoded)


def read_uvarint(data: bytes, offset: int, largest: int) -> tuple[int, int]:
    """Read the unsigned varint at `offset` and return (its value, the offset after it).

    Raises:
        RemoteError: the varint is truncated, not minimally encoded or greater than `largest`.
    """
    # Fast path: nearly every length takes two bytes.
    if offset + 1 < len(data) and data[offset] >= 0x80 > data[offset + 1] > 0:
        number = data[offset] & 0x7F | data[offset + 1] << 7
        if number <= largest:
            return number, offset + 2
    number = 0
    shift = 0
    while True:
        if offset >= len(data):
            raise RemoteError(Code.MALFORMED, "truncated length prefix")
        byte = data[offset]
        offset += 1
        number |= (byte & 0x7F) << shift
        if number > largest:
            raise RemoteError(Code.TOO_LARGE, f"a length of over {largest}")
        if byte < 0x80:
            if byte == 0 and shift:
                raise RemoteError(Code.NOT_CANONICAL, "length prefix is not minimally encoded")
            return number, offset
        shift += 7
        if shift > 56:
            raise RemoteError(Code.MALFORMED, "a length without end")


def read_bytes(data: bytes, offset: int, length: int) -> tuple[bytes, int]:
    """Read `length` bytes at `offset` and return (the bytes, the offset after them).

    Raises:
        RemoteError: `data` is too short.
    """
    end = offset + length
    if end > len(data):
        raise RemoteError(Code.MALFORMED, "truncated byte string")
    return data[offset:end], end
