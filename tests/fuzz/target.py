"""A fuzz target: one parser and the errors that it may raise."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from passby.protocol.errors import PassbyError, RemoteError


class Target(NamedTuple):
    """One decoder or parser, and valid input for it.

    Args:
        read: returns a value, or raises `refusal`.
        write: re-encodes a value to the same bytes, or None if there is no encoder.
        cases: valid inputs.
        covers: the functions that it reaches, as `module.name` below the package.
        refusal: the exception that it may raise. For a peer's bytes, only RemoteError.
        text: whether the input is text. Invalid bytes are decoded as surrogates.
        length_max: the maximum length of the input.
        packed_at: the offset of canonical msgpack in the input, to mutate whole values.
    """

    name: str
    read: Callable[[bytes], Any]
    write: Callable[[Any], bytes] | None
    cases: tuple[bytes, ...]
    covers: tuple[str, ...] = ()
    refusal: type[PassbyError] = RemoteError
    text: bool = False
    packed_at: int | None = None
    length_max: int = 8 * 1024


def attempt(target: Target, data: bytes) -> tuple[object, str]:
    """Return the parsed value and the refusal message, asserting that the value round-trips.

    Any exception other than the target's declared refusal is a finding.
    """
    try:
        value = target.read(data)
    except target.refusal as error:
        return None, str(error)
    if target.write is not None:
        assert target.write(value) == data, "it is read, and written otherwise"
    return value, ""
