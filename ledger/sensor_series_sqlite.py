"""Time series of sensor readings, in a database next to the ledger.

Individual readings are kept for days, and aggregates for years. The tables are:

    sensors   the name by which its source identifies each sensor, and the user's settings for it
    readings  every recent value, with the device's signed proof if there is one
    positions the locations of a sensor, kept for some weeks
    sums      per minute, hour and day: the count, minimum, maximum, total and last value

Writes are batched: one transaction for all new readings, and one update per aggregate row.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from passby.ledger.schema import translate_errors
from passby.ledger.side_databases import open_private, open_private_reader

MINUTE_S: Final = 60
HOUR_S: Final = 3600
DAY_S: Final = 86_400
SPANS: Final = (MINUTE_S, HOUR_S, DAY_S)
VERSION: Final = 1
_TABLES: Final = (
    """CREATE TABLE sensors (number INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE,
    said BLOB NOT NULL) STRICT""",
    """CREATE TABLE readings (sensor INTEGER NOT NULL, at_ms INTEGER NOT NULL, value REAL NOT NULL,
    doubt TEXT, proof BLOB, PRIMARY KEY (sensor, at_ms)) STRICT, WITHOUT ROWID""",
    """CREATE TABLE sums (span INTEGER NOT NULL, sensor INTEGER NOT NULL, at_s INTEGER NOT NULL,
    count INTEGER NOT NULL, low REAL NOT NULL, high REAL NOT NULL, total REAL NOT NULL,
    last REAL NOT NULL, PRIMARY KEY (span, sensor, at_s)) STRICT, WITHOUT ROWID""",
    """CREATE TABLE positions (sensor INTEGER NOT NULL, at_ms INTEGER NOT NULL,
    latitude REAL NOT NULL, longitude REAL NOT NULL, PRIMARY KEY (sensor, at_ms))
    STRICT, WITHOUT ROWID""",
)
_UPSERT_SUM: Final = (
    "INSERT INTO sums VALUES (?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE SET"
    " count = count + excluded.count, low = min(low, excluded.low),"
    " high = max(high, excluded.high), total = total + excluded.total, last = excluded.last"
)


class KeptReading(NamedTuple):
    """One stored sensor reading, in the unit of the measured quantity.

    `doubt` is the reason why the value is distrusted, or None if it is trusted. `proof` is the data
    that the device signed, if any.
    """

    sensor: int
    at_ms: int
    value: float
    doubt: str | None = None
    proof: bytes | None = None


class KeptPosition(NamedTuple):
    """The location of a sensor at one time, in degrees of latitude and longitude."""

    sensor: int
    at_ms: int
    latitude: float
    longitude: float


class Sum(NamedTuple):
    """Aggregate of the trusted readings in the time span starting at `at_s` (Unix seconds).

    `number` is the count of those readings.
    """

    at_s: int
    number: int
    low: float
    high: float
    total: float
    last: float

    @property
    def mean(self) -> float:
        return self.total / self.number


class SeriesStore:
    """SQLite database of sensor readings. Only one thread may use it at a time.

    Args:
        path: the database file, or None for an in-memory database.
        is_read: open an existing file read-only. Another connection may write to it meanwhile.
    """

    def __init__(self, path: Path | None, *, is_read: bool = False) -> None:
        self._path = path if path is not None else Path(":memory:")
        self._db = (
            open_private_reader(self._path, VERSION)
            if is_read
            else open_private(path, _TABLES, VERSION)
        )

    def close(self) -> None:
        self._db.close()

    def sensors(self) -> dict[str, tuple[int, bytes]]:
        """Return the number and the serialised settings of every sensor, by name."""
        with translate_errors(self._path):
            rows = self._db.execute("SELECT name, number, said FROM sensors ORDER BY number")
            return {name: (number, settings) for name, number, settings in rows}

    def save_sensor(self, name: str, said: bytes) -> int:
        """Store a sensor's serialised settings, adding the sensor if new. Return its number."""
        with translate_errors(self._path):
            row = self._db.execute(
                "INSERT INTO sensors (name, said) VALUES (?, ?)"
                " ON CONFLICT (name) DO UPDATE SET said = excluded.said RETURNING number",
                (name, said),
            ).fetchone()
            return int(row[0])

    def forget(self, number: int) -> None:
        """Erase a sensor with all of its readings, aggregates and positions."""
        with translate_errors(self._path):
            self._transact(
                [
                    ("DELETE FROM readings WHERE sensor = ?", [(number,)]),
                    ("DELETE FROM sums WHERE sensor = ?", [(number,)]),
                    ("DELETE FROM positions WHERE sensor = ?", [(number,)]),
                    ("DELETE FROM sensors WHERE number = ?", [(number,)]),
                ]
            )

    def add(self, readings: Sequence[KeptReading]) -> None:
        """Store readings, and add the trusted ones to the aggregates. Durable on return.

        A reading is skipped if its sensor already has one at the same time.
        """
        with translate_errors(self._path):
            self._db.execute("BEGIN IMMEDIATE")
            try:
                inserted = [reading for reading in readings if self._insert(reading)]
                self._db.executemany(
                    _UPSERT_SUM,
                    _aggregate(reading for reading in inserted if reading.doubt is None),
                )
                self._db.execute("COMMIT")
            except BaseException:
                self._db.execute("ROLLBACK")
                raise

    def _insert(self, reading: KeptReading) -> bool:
        cursor = self._db.execute("INSERT OR IGNORE INTO readings VALUES (?, ?, ?, ?, ?)", reading)
        return cursor.rowcount == 1

    def last(self, sensor: int, most: int = 1) -> list[KeptReading]:
        """Return a sensor's latest `most` readings, newest first."""
        with translate_errors(self._path):
            rows = self._db.execute(
                "SELECT * FROM readings WHERE sensor = ? ORDER BY at_ms DESC LIMIT ?",
                (sensor, most),
            )
            return [KeptReading(*row) for row in rows]

    def same_since(self, sensor: int, value: float) -> int:
        """Return since when a sensor has reported `value` without change, in Unix milliseconds.

        Distrusted readings of other values are ignored. Returns 0 if there is no reading of `value`
        after the last different one.
        """
        with translate_errors(self._path):
            last_different = self._db.execute(
                "SELECT at_ms FROM readings WHERE sensor = ? AND value <> ? AND doubt IS NULL"
                " ORDER BY at_ms DESC LIMIT 1",
                (sensor, value),
            ).fetchone()
            row = self._db.execute(
                "SELECT min(at_ms) FROM readings WHERE sensor = ? AND value = ? AND at_ms > ?",
                (sensor, value, -1 if last_different is None else last_different[0]),
            ).fetchone()
            return int(row[0] or 0)

    def sums(self, sensor: int, span_s: int, from_s: int, to_s: int) -> list[Sum]:
        """Return a sensor's aggregates of length `span_s`, oldest first.

        Only spans that start from `from_s` to `to_s` (Unix seconds, inclusive) are returned.
        """
        with translate_errors(self._path):
            rows = self._db.execute(
                "SELECT at_s, count, low, high, total, last FROM sums"
                " WHERE span = ? AND sensor = ? AND at_s BETWEEN ? AND ? ORDER BY at_s",
                (span_s, sensor, from_s, to_s),
            )
            return [Sum(*row) for row in rows]

    def add_positions(self, positions: Sequence[KeptPosition]) -> None:
        """Store positions, skipping any for which the sensor already has one at that time."""
        with translate_errors(self._path):
            self._transact([("INSERT OR IGNORE INTO positions VALUES (?, ?, ?, ?)", positions)])

    def positions(self, sensor: int) -> list[KeptPosition]:
        """Return the stored positions of a sensor, oldest first."""
        with translate_errors(self._path):
            rows = self._db.execute(
                "SELECT * FROM positions WHERE sensor = ? ORDER BY at_ms", (sensor,)
            )
            return [KeptPosition(*row) for row in rows]

    def let_go_positions(self, before_ms: int, sensor: int | None = None) -> None:
        """Erase the positions older than `before_ms`, of one sensor or of all if None."""
        with translate_errors(self._path):
            self._transact(
                [
                    (
                        "DELETE FROM positions WHERE at_ms < ? AND sensor = coalesce(?, sensor)",
                        [(before_ms, sensor)],
                    )
                ]
            )

    def let_go(self, before_ms: dict[int, int]) -> None:
        """Erase readings and aggregates that are older than their cutoff.

        Args:
            before_ms: the cutoff in Unix milliseconds for each span in `SPANS`. The key 0 stands
                for individual readings.
        """
        with translate_errors(self._path):
            self._transact(
                ("DELETE FROM readings WHERE at_ms < ?", [(at_ms,)])
                if span == 0
                else ("DELETE FROM sums WHERE span = ? AND at_s < ?", [(span, at_ms // 1000)])
                for span, at_ms in before_ms.items()
            )

    def shrink(self, most_bytes: int) -> None:
        """Erase individual readings until the database uses at most `most_bytes` or none are left.

        Each round erases the older half of the readings of the sensor that has the most. Aggregates
        and positions are not erased.
        """
        with translate_errors(self._path):
            while self._used_bytes() > most_bytes:
                row = self._db.execute(
                    "SELECT sensor, count(*) FROM readings GROUP BY sensor ORDER BY 2 DESC LIMIT 1"
                ).fetchone()
                if row is None:
                    return
                sensor, count = row
                (newest_ms,) = self._db.execute(
                    "SELECT at_ms FROM readings WHERE sensor = ? ORDER BY at_ms LIMIT 1 OFFSET ?",
                    (sensor, (count - 1) // 2),
                ).fetchone()
                delete_sql = "DELETE FROM readings WHERE sensor = ? AND at_ms <= ?"
                self._transact([(delete_sql, [(sensor, newest_ms)])])

    def _used_bytes(self) -> int:
        pages, free, size = (
            self._db.execute(f"PRAGMA {name}").fetchone()[0]
            for name in ("page_count", "freelist_count", "page_size")
        )
        return int((pages - free) * size)

    def _transact(self, statements: Iterable[tuple[str, Sequence[tuple[object, ...]]]]) -> None:
        self._db.execute("BEGIN IMMEDIATE")
        try:
            for statement, rows in statements:
                self._db.executemany(statement, rows)
            self._db.execute("COMMIT")
        except BaseException:
            self._db.execute("ROLLBACK")
            raise

    # Deprecated alias.
    say = save_sensor


def _aggregate(readings: Iterable[KeptReading]) -> list[tuple[float, ...]]:
    """Aggregate readings into one `sums` row per span length, sensor and start time."""
    aggregates: dict[tuple[int, int, int], list[float]] = {}
    for reading in readings:
        value, at_s = reading.value, reading.at_ms // 1000
        for span in SPANS:
            key = span, reading.sensor, at_s - at_s % span
            aggregate = aggregates.get(key)
            if aggregate is None:
                aggregates[key] = [1, value, value, value, value]
            else:
                aggregate[0] += 1
                aggregate[1] = min(aggregate[1], value)
                aggregate[2] = max(aggregate[2], value)
                aggregate[3] += value
                aggregate[4] = value
    return [(*key, *aggregate) for key, aggregate in aggregates.items()]
