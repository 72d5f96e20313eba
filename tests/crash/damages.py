"""Ways to damage a file in a data directory. None needs another user's privileges."""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path
from random import Random
from typing import Any, Final


def _put(path: Path, data: bytes) -> None:
    """Overwrite a file, and delete its write-ahead log, which could otherwise repair it."""
    for end in ("-wal", "-shm"):
        path.with_name(path.name + end).unlink(missing_ok=True)
    path.write_bytes(data)


def _folder(path: Path) -> None:
    path.unlink()
    path.mkdir(mode=0o700)
    (path / "within").write_bytes(b"something")


def _link(path: Path, to: str) -> None:
    path.unlink()
    path.symlink_to(to)


def _newer_version(path: Path) -> None:
    """Make the file look as if a later version of passby had written it."""
    data = path.read_bytes()
    if data.startswith(b"SQLite"):
        with closing(sqlite3.connect(path)) as db:
            db.execute("PRAGMA user_version=999")
            db.commit()
        return
    try:
        found = json.loads(data)
    except ValueError:
        _put(path, b"format 999\n" + data)
    else:
        _put(path, json.dumps({"format": 999, "held": found}).encode())


def _invalid_values(path: Path) -> None:
    """Keep the file's structure, but make every value invalid."""
    data = path.read_bytes()
    if data.startswith(b"SQLite"):
        with closing(sqlite3.connect(path)) as db:
            for table, column in _VALUES.items():
                with suppress(sqlite3.OperationalError):  # the table belongs to another database
                    db.execute(f"UPDATE {table} SET {column}=x'3f'")  # noqa: S608  # constant names
            db.commit()
        return
    try:
        lines = [json.loads(line) for line in _lines(path)]
    except ValueError:
        _put(path, data.translate(bytes.maketrans(b"0123456789", b"1234567890")))
    else:
        _put(path, b"".join(json.dumps(_wrong(line)).encode() + b"\n" for line in lines))


def _wrong(value: Any) -> Any:
    match value:
        case dict():
            return {_wrong(name): _wrong(each) for name, each in value.items()}
        case list():
            return [_wrong(each) for each in value]
        case str():
            return f"?{value}"
        case bool():
            return not value
        case int() | float():
            return -7 - value
    return value


def _wrong_types(path: Path) -> None:
    """Change the type of every value. A file that is not JSON is replaced with JSON."""
    data = path.read_bytes()
    try:
        found = json.loads(data)
    except ValueError:
        found = {"a": [1]}
    _put(path, json.dumps(_retyped(found)).encode())


def _retyped(value: Any) -> Any:
    match value:
        case dict():
            return {name: _retyped(each) for name, each in value.items()} or [1]
        case list():
            return [_retyped(each) for each in value] or {"a": 1}
        case str():
            return len(value)
        case _:
            return "other"


def _scale_numbers(path: Path) -> None:
    """Multiply every number in a JSON file by 100,000, which puts times in the far future."""
    lines = [json.loads(line) for line in _lines(path)]
    _put(path, b"".join(json.dumps(_enlarged(line)).encode() + b"\n" for line in lines))


def _enlarged(value: Any) -> Any:
    match value:
        case dict():
            return {name: _enlarged(each) for name, each in value.items()}
        case list():
            return [_enlarged(each) for each in value]
        case bool() | str() | None:
            return value
    return value * 10**5


def _lines(path: Path) -> list[bytes]:
    data = path.read_bytes()
    return data.splitlines() if path.stem == "talk" else [data]


def _advance_head(path: Path) -> None:
    """Advance the head of another author's chain beyond the stored entries."""
    with closing(sqlite3.connect(path)) as db:
        db.execute("UPDATE authors SET seq=seq+1 WHERE number=(SELECT max(number) FROM authors)")
        db.commit()


_VALUES: Final = {"lives": "life", "kept": "value", "sensors": "said"}
"""The column that stores an encoded value, by table."""
DAMAGES: Final[dict[str, Callable[[Path], None]]] = {
    "empty": lambda path: _put(path, b""),
    "zeros": lambda path: _put(path, bytes(max(path.stat().st_size, 1))),
    "cut": lambda path: _put(path, path.read_bytes()[: path.stat().st_size // 2]),
    "noise": lambda path: _put(path, Random(path.name).randbytes(300)),
    "value": _invalid_values,
    "shape": _wrong_types,
    "future": _newer_version,
    "folder": _folder,
    "dangling": lambda path: _link(path, "/nowhere/at/all"),
}
FORMAT_SPECIFIC_DAMAGES: Final = {"head": _advance_head, "far": _scale_numbers}
"""Damage that applies only to the ledger or only to JSON files, by name."""
