"""Sensor readings in a backup.

Recorded positions are left out on purpose. The node erases them after a few weeks, which it could
not do in a backup.
"""

from __future__ import annotations

from contextlib import closing
from typing import Annotated, Final

import msgspec

from passby.ledger.schema import translate_errors
from passby.ledger.sensor_series_sqlite import VERSION, SeriesStore
from passby.ledger.side_databases import open_private, open_private_reader
from passby.node.home.data_directory import Home

_ROWS_AT_ONCE: Final = 1000
_Integer = Annotated[int, msgspec.Meta(ge=-(2**62), le=2**62)]
_QUERIES: Final = {
    # The coarsest aggregates come first, because they cover the most time per byte.
    "sums": "SELECT span, name, at_s, count, low, high, total, last"
    " FROM sums CROSS JOIN sensors ON number = sensor ORDER BY span DESC, sensor DESC, at_s DESC",
    "readings": "SELECT name, at_ms, value, doubt, proof"
    " FROM readings CROSS JOIN sensors ON number = sensor ORDER BY sensor DESC, at_ms DESC",
}


class _Batch(msgspec.Struct, frozen=True):
    sums: list[tuple[_Integer, str, _Integer, _Integer, float, float, float, float]] = []
    readings: list[tuple[str, _Integer, float, str | None, bytes | None]] = []


def export(home: Home, bytes_max: int) -> tuple[bytes, bool]:
    """Return the readings that fit, and whether all of them do."""
    path, batches = home.series_path, list[msgspec.Raw]()
    is_whole = True
    if path.exists():
        with closing(open_private_reader(path, VERSION)) as db, translate_errors(path):
            for table, query in _QUERIES.items():
                with closing(db.execute(query)) as cursor:
                    while is_whole and (rows := cursor.fetchmany(_ROWS_AT_ONCE)):
                        batch = msgspec.msgpack.encode({table: rows})
                        bytes_max -= len(batch)
                        if is_whole := bytes_max >= 0:
                            batches.append(msgspec.Raw(batch))
    return msgspec.msgpack.encode(batches) if batches else b"", is_whole


def restore(home: Home, data: bytes) -> None:
    """Store the result of `export`. The sensors must have been restored."""
    path = home.series_path
    SeriesStore(path).close()
    with closing(open_private(path, (), VERSION)) as db, translate_errors(path):
        db.execute("BEGIN")
        for raw in msgspec.msgpack.decode(data, type=list[msgspec.Raw]):
            batch = msgspec.msgpack.decode(raw, type=_Batch)
            db.executemany(
                "INSERT OR IGNORE INTO sums"
                " VALUES (?, (SELECT number FROM sensors WHERE name = ?), ?, ?, ?, ?, ?, ?)",
                batch.sums,
            )
            db.executemany(
                "INSERT OR IGNORE INTO readings"
                " VALUES ((SELECT number FROM sensors WHERE name = ?), ?, ?, ?, ?)",
                batch.readings,
            )
        db.execute("COMMIT")
