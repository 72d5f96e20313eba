"""Converts between a collection's rows and its form as a JSON file."""

from __future__ import annotations

from typing import Any, TypeVar

import msgspec

from passby.node.home._state.collection import Collection
from passby.node.home._state.database import ONLY_KEY, Rows
from passby.protocol.errors import RemoteError
from passby.protocol.utf8_conversion import in_utf_8

T = TypeVar("T")
INVALID = (msgspec.DecodeError, UnicodeDecodeError, RecursionError)
"""The exceptions that `decode` raises."""


def decode(data: bytes, kind: type[T]) -> T:
    """Decode a JSON value. Unknown fields are ignored, unless an object has no others."""
    if isinstance(kind, type) and issubclass(kind, msgspec.Struct):
        untyped = msgspec.json.decode(data)
        known = kind.__struct_encode_fields__
        if isinstance(untyped, dict) and untyped and untyped.keys().isdisjoint(known):
            raise msgspec.ValidationError("None of its fields are recognised")
    return msgspec.json.decode(data, type=kind)


def render(collection: Collection, rows: Rows) -> bytes:
    """Return the file for a collection's rows."""
    if collection.key is None:
        return rows[ONLY_KEY]
    if collection.is_log:
        return b"".join(value + b"\n" for value in rows.values())
    return b"[" + b",".join(rows.values()) + b"]"


def parse(collection: Collection, data: bytes) -> tuple[Rows, bool]:
    """Return the valid rows in a collection's file, and whether the file is undamaged."""
    try:
        kind = collection.value_type()
    except ModuleNotFoundError:
        kind = Any  # a build without the feature still keeps its data
    try:
        # The user may have repaired the file in an editor that writes UTF-16.
        data = data if data.startswith(b'{"') else in_utf_8(data)
        if collection.key is None:
            decode(data, kind)
            return {ONLY_KEY: msgspec.json.format(data, indent=-1)}, True
        if collection.is_log and not data.lstrip().startswith(b"["):
            members = [line for line in data.splitlines() if line.strip()]
        else:
            members = [bytes(raw) for raw in msgspec.json.decode(data, type=list[msgspec.Raw])]
    except INVALID:
        return {}, False
    rows: Rows = {}
    invalid: list[int] = []
    for position, member in enumerate(members):
        try:
            record = decode(member, kind)
            if collection.is_log and record.state == "gone":
                rows.pop(record.raw, None)
            else:
                rows[collection.key(record)] = msgspec.json.encode(record)
        except (*INVALID, RemoteError):
            invalid.append(position)
    # A crash could tear a log's last line. That write was never acknowledged.
    may_be_torn = collection.is_log and bool(rows) and not data.endswith(b"\n")
    return rows, not invalid or (may_be_torn and invalid == [len(members) - 1])
