"""Exports and imports database contents for a backup or a renewed trip device.

This covers the inventory, a maker's serial numbers and sensor definitions.
"""

from __future__ import annotations

from contextlib import closing
from pathlib import Path
from typing import Final

import msgspec

from passby.ledger.item_events_sqlite import ItemHistoryStore, copy_lives, read_copied
from passby.ledger.sensor_series_sqlite import SeriesStore
from passby.ledger.side_databases import ValueStore
from passby.protocol.errors import Code, RemoteError


def copied_things(path: Path, *, is_untold: bool = False) -> bytes:
    """Export the item histories in a database, or b"" if it is missing. Safe while a node runs.

    Args:
        path: the database of an `ItemHistoryStore`.
        is_untold: export only items that no other node knows about.
    """
    if not path.exists():
        return b""
    with closing(ItemHistoryStore(path, is_read=True)) as store:
        return copy_lives(
            (item, store.whole(item.number))
            for item in store.every()
            if not is_untold or not (item.published or item.life.came_by)
        )


def write_things(path: Path, data: bytes) -> None:
    """Import item histories exported by `copied_things` into the database at `path`.

    Raises:
        RemoteError: `data` is malformed. Nothing is written in that case.
    """
    histories = list(read_copied(data))
    with closing(ItemHistoryStore(path)) as store:
        store.write(histories)


_DEVICE_ONLY_MAKER_DATA: Final = ("ways", "mail")
"""The parts of the makers database that are not exported: routes to peers, and queued mail."""
_Rows = list[tuple[str, bytes, bytes]]


def copied_makers(path: Path) -> bytes:
    """Export maker notices, answers and serial numbers, or b"" if there are none.

    Safe while a node is using the database.
    """
    if not path.exists():
        return b""
    with closing(ValueStore(path, is_read=True)) as store:
        rows = [
            (name, key, value)
            for name, values in store.every().items()
            if name not in _DEVICE_ONLY_MAKER_DATA
            for key, value in values.items()
        ]
    return msgspec.msgpack.encode(rows) if rows else b""


def write_makers(path: Path, data: bytes) -> None:
    """Import data exported by `copied_makers` into the database at `path`.

    Raises:
        RemoteError: `data` is malformed. Nothing is written in that case.
    """
    try:
        rows = msgspec.msgpack.decode(data, type=_Rows)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise RemoteError(Code.MALFORMED, f"invalid backup of serial numbers: {error}") from None
    with closing(ValueStore(path)) as store:
        store.write(
            {(name, key): value for name, key, value in rows if name not in _DEVICE_ONLY_MAKER_DATA}
        )


def copied_sensors(path: Path) -> bytes:
    """Export the sensor definitions without their readings, or b"" if there are none.

    Safe while a node is using the database.
    """
    if not path.exists():
        return b""
    with closing(SeriesStore(path, is_read=True)) as store:
        definitions = {name: definition for name, (_, definition) in store.sensors().items()}
    return msgspec.msgpack.encode(definitions) if definitions else b""


def write_sensors(path: Path, data: bytes) -> None:
    """Import sensor definitions exported by `copied_sensors` into the database at `path`.

    Raises:
        RemoteError: `data` is malformed. Nothing is written in that case.
    """
    try:
        definitions = msgspec.msgpack.decode(data, type=dict[str, bytes])
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise RemoteError(Code.MALFORMED, f"invalid backup of sensors: {error}") from None
    with closing(SeriesStore(path)) as store:
        for name, definition in definitions.items():
            store.save_sensor(name, definition)
