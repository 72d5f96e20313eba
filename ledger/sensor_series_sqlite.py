"""What sensors say, in a file beside the ledger: each reading for some days, sums for years.

    sensors   by which name a source calls each, and what the person has said of it
    readings  every value, for a while; with what a device has signed
    positions where something was, for some weeks
    sums      of a minute, an hour and a day: how many, lowest, highest, their total, the last

Writing is made for many at once: one transaction for all that came, one row of each sum.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from passby.ledger.schema import faults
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
_ADD: Final = (
    "INSERT INTO sums VALUES (?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE SET"
    " count = count + excluded.count, low = min(low, excluded.low),"
    " high = max(high, excluded.high), total = total + excluded.total, last = excluded.last"
)


class KeptReading(NamedTuple):
    """One value of a sensor, in the unit of its quantity.

    `doubt` says why it is not believed, None if it is; `proof` is what its device has signed.
    """

    sensor: int
    at_ms: int
    value: float
    doubt: str | None = None
    proof: bytes | None = None


class KeptPosition(NamedTuple):
    """Where a sensor was, in degrees."""

    sensor: int
    at_ms: int
    latitude: float
    longitude: float


class Sum(NamedTuple):
    """The believed values of a span that begins at `at_s`, Unix seconds."""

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
    """Readings in a database of their own. Usable by one thread at a time.

    Args:
        path: the file; None keeps them in memory.
        is_read: nothing is written, and the file is there. Others may write it meanwhile.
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
        """Return every sensor by its name: its number, and what is said of it."""
        with faults(self._path):
            rows = self._db.execute("SELECT name, number, said FROM sensors ORDER BY number")
            return {name: (number, said) for name, number, said in rows}

    def say(self, name: str, said: bytes) -> int:
        """Keep what is said of a sensor; return its number."""
        with faults(self._path):
            row = self._db.execute(
                "INSERT INTO sensors (name, said) VALUES (?, ?)"
                " ON CONFLICT (name) DO UPDATE SET said = excluded.said RETURNING number",
                (name, said),
            ).fetchone()
            return int(row[0])

    def forget(self, number: int) -> None:
        """Erase a sensor with all that it said."""
        with faults(self._path):
            self._transact(
                [
                    ("DELETE FROM readings WHERE sensor = ?", [(number,)]),
                    ("DELETE FROM sums WHERE sensor = ?", [(number,)]),
                    ("DELETE FROM positions WHERE sensor = ?", [(number,)]),
                    ("DELETE FROM sensors WHERE number = ?", [(number,)]),
                ]
            )

    def add(self, readings: Sequence[KeptReading]) -> None:
        """Keep readings but for those that are here; they are on disk when this returns."""
        with faults(self._path):
            self._db.execute("BEGIN IMMEDIATE")
            try:
                new = [one for one in readings if self._insert(one)]
                self._db.executemany(_ADD, _summed(one for one in new if one.doubt is None))
                self._db.execute("COMMIT")
            except BaseException:
                self._db.execute("ROLLBACK")
                raise

    def _insert(self, reading: KeptReading) -> bool:
        done = self._db.execute("INSERT OR IGNORE INTO readings VALUES (?, ?, ?, ?, ?)", reading)
        return done.rowcount == 1

    def last(self, sensor: int, most: int = 1) -> list[KeptReading]:
        """Return the newest readings of a sensor, the newest first."""
        with faults(self._path):
            rows = self._db.execute(
                "SELECT * FROM readings WHERE sensor = ? ORDER BY at_ms DESC LIMIT ?",
                (sensor, most),
            )
            return [KeptReading(*row) for row in rows]

    def same_since(self, sensor: int, value: float) -> int:
        """Return since when a sensor says the same value, Unix milliseconds; 0 if it always did."""
        with faults(self._path):
            other = self._db.execute(
                "SELECT at_ms FROM readings WHERE sensor = ? AND value <> ? AND doubt IS NULL"
                " ORDER BY at_ms DESC LIMIT 1",
                (sensor, value),
            ).fetchone()
            row = self._db.execute(
                "SELECT min(at_ms) FROM readings WHERE sensor = ? AND value = ? AND at_ms > ?",
                (sensor, value, -1 if other is None else other[0]),
            ).fetchone()
            return int(row[0] or 0)

    def sums(self, sensor: int, span_s: int, from_s: int, to_s: int) -> list[Sum]:
        """Return the sums of a sensor between two times, Unix seconds, the oldest first."""
        with faults(self._path):
            rows = self._db.execute(
                "SELECT at_s, count, low, high, total, last FROM sums"
                " WHERE span = ? AND sensor = ? AND at_s BETWEEN ? AND ? ORDER BY at_s",
                (span_s, sensor, from_s, to_s),
            )
            return [Sum(*row) for row in rows]

    def add_positions(self, positions: Sequence[KeptPosition]) -> None:
        """Keep positions; of two at the same time the first stays."""
        with faults(self._path):
            self._transact([("INSERT OR IGNORE INTO positions VALUES (?, ?, ?, ?)", positions)])

    def positions(self, sensor: int) -> list[KeptPosition]:
        """Return where a sensor was, the oldest first."""
        with faults(self._path):
            rows = self._db.execute(
                "SELECT * FROM positions WHERE sensor = ? ORDER BY at_ms", (sensor,)
            )
            return [KeptPosition(*row) for row in rows]

    def let_go_positions(self, before_ms: int, sensor: int | None = None) -> None:
        """Erase positions that are old enough, of one sensor or of all."""
        with faults(self._path):
            self._transact(
                [
                    (
                        "DELETE FROM positions WHERE at_ms < ? AND sensor = coalesce(?, sensor)",
                        [(before_ms, sensor)],
                    )
                ]
            )

    def let_go(self, before_ms: dict[int, int]) -> None:
        """Erase what is old enough.

        Args:
            before_ms: by span: 0 for single readings, then those of SPANS.
        """
        with faults(self._path):
            self._transact(
                ("DELETE FROM readings WHERE at_ms < ?", [(at_ms,)])
                if span == 0
                else ("DELETE FROM sums WHERE span = ? AND at_s < ?", [(span, at_ms // 1000)])
                for span, at_ms in before_ms.items()
            )

    def shrink(self, most_bytes: int) -> None:
        """Erase single readings of whoever has the most, the older half, until the rest fits."""
        with faults(self._path):
            while self._used_bytes() > most_bytes:
                row = self._db.execute(
                    "SELECT sensor, count(*) FROM readings GROUP BY sensor ORDER BY 2 DESC LIMIT 1"
                ).fetchone()
                if row is None:
                    return
                sensor, many = row
                (newest_ms,) = self._db.execute(
                    "SELECT at_ms FROM readings WHERE sensor = ? ORDER BY at_ms LIMIT 1 OFFSET ?",
                    (sensor, (many - 1) // 2),
                ).fetchone()
                gone = "DELETE FROM readings WHERE sensor = ? AND at_ms <= ?"
                self._transact([(gone, [(sensor, newest_ms)])])

    def _used_bytes(self) -> int:
        pages, free, size = (
            self._db.execute(f"PRAGMA {name}").fetchone()[0]
            for name in ("page_count", "freelist_count", "page_size")
        )
        return int((pages - free) * size)

    def _transact(self, work: Iterable[tuple[str, Sequence[tuple[object, ...]]]]) -> None:
        self._db.execute("BEGIN IMMEDIATE")
        try:
            for statement, rows in work:
                self._db.executemany(statement, rows)
            self._db.execute("COMMIT")
        except BaseException:
            self._db.execute("ROLLBACK")
            raise


def _summed(readings: Iterable[KeptReading]) -> list[tuple[float, ...]]:
    """Return a row of `sums` for each span, sensor and time that readings fall into."""
    found: dict[tuple[int, int, int], list[float]] = {}
    for reading in readings:
        value, at_s = reading.value, reading.at_ms // 1000
        for span in SPANS:
            key = span, reading.sensor, at_s - at_s % span
            held = found.get(key)
            if held is None:
                found[key] = [1, value, value, value, value]
            else:
                held[0] += 1
                held[1] = min(held[1], value)
                held[2] = max(held[2], value)
                held[3] += value
                held[4] = value
    return [(*key, *held) for key, held in found.items()]
