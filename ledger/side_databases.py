"""Small databases of this home's own, beside the ledger: things, makers, what sensors say.

Each keeps its own tables and their version; a crash loses nothing that was committed.
Whatever touches one raises a LocalError where the disk fails, and has then changed nothing.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import Final

from passby.ledger.schema import (
    Connection,
    connect,
    connect_read_only,
    damaged,
    faults,
    later_version,
    pragma_number,
)
from passby.protocol.errors import ConfigError, Exit, LocalError
from passby.protocol.i18n import gettext as _


def open_private(path: Path | None, tables: Sequence[str], version: int) -> Connection:
    """Open or make a database of one's own beside the ledger, synced to disk at each commit.

    Args:
        path: the file; None keeps it in memory.
        tables: the statements that make its tables, for a new one.
        version: of these tables.
    """
    named = path if path is not None else Path(":memory:")
    with faults(named):
        if path is not None and path.exists() and not path.stat().st_size:
            raise damaged(path, "it is empty")
        connection = connect(named)
        try:
            found = pragma_number(connection, "user_version")
            if found > version:
                raise later_version(named)
            connection.execute("PRAGMA journal_mode=WAL").fetchall()
            connection.execute("PRAGMA synchronous=FULL")
            connection.execute("PRAGMA fullfsync=ON")
            connection.execute("PRAGMA secure_delete=ON").fetchall()
            if found == 0:
                connection.execute("BEGIN")
                for statement in tables:
                    connection.execute(statement)
                connection.execute(f"PRAGMA user_version={version}")
                connection.execute("COMMIT")
            # Damage is to be found here, where the file can still make room for a new one.
            (verdict,) = connection.execute("PRAGMA quick_check(1)").fetchone()
            if verdict != "ok":
                raise damaged(named, verdict)
        except BaseException:
            connection.close()
            raise
    return connection


def open_private_reader(path: Path, version: int) -> Connection:
    """Open such a database for reading beside its writer, also on a disk that is read-only."""
    with faults(path):
        connection = connect_read_only(path)
        try:
            found = pragma_number(connection, "user_version")
            if found > version:
                raise later_version(path)
            if found < version:
                raise ConfigError(
                    _("{path} is of an older passby.", path=path),
                    "Start the node once to renew it.",
                )
        except BaseException:
            connection.close()
            raise
    return connection


# A database at rest: put into its one file, asked for its version, and looked over.
#
# For whoever copies or replaces a database that nobody else has open. A log must never lie beside
# a database that is not its own: SQLite would play it back into it.

_LASTING: Final = ("authors", "entries", "evidence")
"""Tables of a ledger, in every version, of which a change of its form loses no row."""


def version_of(path: Path) -> int:
    """Return the version of a database's tables, with what its log has; 0 for a new one."""
    with faults(path), closing(connect(path)) as connection:
        return pragma_number(connection, "user_version")


def put_into_one_file(path: Path) -> None:
    """Write a database's log into it, and leave no log behind; its writers begin a new one."""
    with faults(path), closing(connect(path)) as connection:
        (mode,) = connection.execute("PRAGMA journal_mode=DELETE").fetchone()
    if mode != "delete":
        raise LocalError(
            _("Another process is reading {path}.", path=path),
            "Wait until it is done, and try again.",
            Exit.IO,
        )


def rows_held(path: Path) -> list[int]:
    """Look a database over, and return how many rows it has of what must not get lost."""
    with faults(path), closing(connect(path)) as connection:
        (found,) = connection.execute("PRAGMA quick_check(1)").fetchone()
        if found != "ok":
            raise damaged(path, found)
        there = {name for (name,) in connection.execute("SELECT name FROM sqlite_schema")}
        return [
            connection.execute(f"SELECT count(*) FROM {table}").fetchone()[0]  # noqa: S608 - ours
            for table in _LASTING
            if table in there
        ]


# Small values of a home by name and key, in a file beside the ledger. For one thread at a time.
#
# Whoever keeps something there knows its form; here it is bytes. An older value keeps its place
# when it changes, so that what is read comes in the order in which it was first written.

VERSION: Final = 1
_TABLES: Final = (
    """CREATE TABLE kept (place INTEGER PRIMARY KEY, name TEXT NOT NULL, key BLOB NOT NULL,
    value BLOB NOT NULL, UNIQUE (name, key)) STRICT""",
)
Place = tuple[str, bytes]
"""A name and a key."""


class ValueStore:
    """Values in a database of their own.

    Args:
        path: the file.
        is_read: nothing is written, and the file is there. Others may write it meanwhile.
    """

    def __init__(self, path: Path, *, is_read: bool = False) -> None:
        self._path = path
        self._db = (
            open_private_reader(path, VERSION) if is_read else open_private(path, _TABLES, VERSION)
        )

    def close(self) -> None:
        self._db.close()

    def under(self, name: str) -> Iterable[tuple[bytes, bytes]]:
        """Return the keys and values under a name, the first written first."""
        with faults(self._path):
            return self._db.execute(
                "SELECT key, value FROM kept WHERE name = ? ORDER BY place", [name]
            ).fetchall()

    def every(self) -> dict[str, dict[bytes, bytes]]:
        """Return all values by name and key, the first written first."""
        found: dict[str, dict[bytes, bytes]] = {}
        with faults(self._path):
            for name, key, value in self._db.execute(
                "SELECT name, key, value FROM kept ORDER BY place"
            ):
                found.setdefault(name, {})[key] = value
        return found

    def write(self, changes: Mapping[Place, bytes | None]) -> None:
        """Write values, or remove those that are None. All are on disk when this returns."""
        with faults(self._path):
            self._db.execute("BEGIN IMMEDIATE")
            try:
                self._db.executemany(
                    "DELETE FROM kept WHERE name = ? AND key = ?",
                    [place for place, value in changes.items() if value is None],
                )
                self._db.executemany(
                    "INSERT INTO kept (name, key, value) VALUES (?, ?, ?)"
                    " ON CONFLICT (name, key) DO UPDATE SET value = excluded.value",
                    [(*place, value) for place, value in changes.items() if value is not None],
                )
                self._db.execute("COMMIT")
            except BaseException:
                self._db.execute("ROLLBACK")
                raise
