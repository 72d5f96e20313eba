"""Own things on their way into another home: by a backup, or to a new trip device."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path
from typing import Final

import msgspec

from passby.ledger.item_events_sqlite import LifeStore, copy_lives, read_copied
from passby.ledger.sensor_series_sqlite import SeriesStore
from passby.ledger.side_databases import ValueStore
from passby.protocol.errors import Code, RemoteError


def copied_things(path: Path, *, is_untold: bool = False) -> bytes:
    """Return the lives in a file, which a node may use meanwhile; nothing if there is no file.

    Args:
        path: the file of a `LifeStore`.
        is_untold: only those of which no other node knows.
    """
    if not path.exists():
        return b""
    with closing(LifeStore(path, is_read=True)) as store:
        return copy_lives(
            (kept, store.whole(kept.number))
            for kept in store.every()
            if not is_untold or not (kept.published or kept.life.came_by)
        )


def write_things(path: Path, data: bytes) -> None:
    """Write copied lives into a file of their own.

    Raises:
        RemoteError: no such copy; nothing is written then.
    """
    lives = list(read_copied(data))
    with closing(LifeStore(path)) as store:
        store.write(lives)


# What a maker cannot make again, on its way into another home: its lists of serial numbers.

_COPIED: Final = ("minted", "muted")
"""Lists of serial numbers, and whom the person wants to hear no more. All else comes again from
neighbours, or ends with the device."""
_Rows = list[tuple[str, bytes, bytes]]


def copied_makers(path: Path) -> bytes:
    """Return these values of a file, which a node may use meanwhile; nothing if there are none."""
    if not path.exists():
        return b""
    with closing(ValueStore(path, is_read=True)) as store:
        rows = [(name, key, value) for name in _COPIED for key, value in store.under(name)]
    return msgspec.msgpack.encode(rows) if rows else b""


def write_makers(path: Path, data: bytes) -> None:
    """Write copied values into a file of their own.

    Raises:
        RemoteError: no such copy; nothing is written then.
    """
    try:
        rows = msgspec.msgpack.decode(data, type=_Rows)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise RemoteError(Code.MALFORMED, f"no copy of serial numbers: {error}") from None
    with closing(ValueStore(path)) as store:
        store.write({(name, key): value for name, key, value in rows if name in _COPIED})


# What a person has said of their sensors, on its way into another home; readings stay behind.


def copied_sensors(path: Path) -> bytes:
    """Return what is said of each sensor, while a node may write the file; nothing if of none."""
    if not path.exists():
        return b""
    with closing(SeriesStore(path, is_read=True)) as store:
        said = {name: one for name, (_, one) in store.sensors().items()}
    return msgspec.msgpack.encode(said) if said else b""


def write_sensors(path: Path, data: bytes) -> None:
    """Write what was said of sensors into a file of their own.

    Raises:
        RemoteError: no such copy; nothing is written then.
    """
    try:
        said = msgspec.msgpack.decode(data, type=dict[str, bytes])
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise RemoteError(Code.MALFORMED, f"no copy of sensors: {error}") from None
    with closing(SeriesStore(path)) as store:
        for name, one in said.items():
            store.say(name, one)
