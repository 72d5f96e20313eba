"""Small private SQLite databases next to the ledger, such as for items, makers and sensors.

Each database has its own tables and schema version, and a crash loses no committed data. If the
disk fails, an operation raises LocalError and changes nothing.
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
    later_version,
    pragma_number,
    translate_errors,
)
from passby.protocol.errors import ConfigError, Exit, LocalError
from passby.protocol.i18n import gettext as _


def open_private(path: Path | None, tables: Sequence[str], version: int) -> Connection:
    """Open or create a private database that syncs every commit to disk.

    Args:
        path: the database file, or None for an in-memory database.
        tables: the SQL statements that create the tables of a new database.
        version: the schema version of those tables.

    Raises:
        DamagedError: the file is empty or corrupt.
        ConfigError: the file has a later schema version.
    """
    db_path = path if path is not None else Path(":memory:")
    with translate_errors(db_path):
        if path is not None and path.exists() and not path.stat().st_size:
            raise damaged(path, "it is empty")
        connection = connect(db_path)
        try:
            stored_version = pragma_number(connection, "user_version")
            if stored_version > version:
                raise later_version(db_path)
            connection.execute("PRAGMA journal_mode=WAL").fetchall()
            connection.execute("PRAGMA synchronous=FULL")
            connection.execute("PRAGMA fullfsync=ON")
            connection.execute("PRAGMA secure_delete=ON").fetchall()
            if stored_version == 0:
                connection.execute("BEGIN")
                for statement in tables:
                    connection.execute(statement)
                connection.execute(f"PRAGMA user_version={version}")
                connection.execute("COMMIT")
            # Detect damage on opening, while the file can still be replaced by a new one.
            (verdict,) = connection.execute("PRAGMA quick_check(1)").fetchone()
            if verdict != "ok":
                raise damaged(db_path, verdict)
        except BaseException:
            connection.close()
            raise
    return connection


def open_private_reader(path: Path, version: int) -> Connection:
    """Open a private database read-only, alongside its writer or on a read-only disk.

    Raises:
        ConfigError: the file's schema version differs from `version`.
    """
    with translate_errors(path):
        connection = connect_read_only(path)
        try:
            stored_version = pragma_number(connection, "user_version")
            if stored_version > version:
                raise later_version(path)
            if stored_version < version:
                raise ConfigError(
                    _("{path} is from an older version of passby.", path=path),
                    "Start the node once to upgrade it.",
                )
        except BaseException:
            connection.close()
            raise
    return connection


# Maintenance of closed databases: merge the write-ahead log, read the version, check integrity.
#
# These functions are for copying or replacing a database that no other connection has open. A
# write-ahead log must never be left next to a different database, because SQLite would replay it
# into that database.

_PRESERVED_TABLES: Final = ("authors", "entries", "evidence")
"""Ledger tables that exist in every schema version and must not lose rows in a migration."""


def version_of(path: Path) -> int:
    """Return a database's schema version, including changes in its WAL. 0 means new."""
    with translate_errors(path), closing(connect(path)) as connection:
        return pragma_number(connection, "user_version")


def put_into_one_file(path: Path) -> None:
    """Merge a database's write-ahead log into the main file and remove the log.

    The next writer starts a new log.

    Raises:
        LocalError: another process has the database open.
    """
    with translate_errors(path), closing(connect(path)) as connection:
        (mode,) = connection.execute("PRAGMA journal_mode=DELETE").fetchone()
    if mode != "delete":
        raise LocalError(
            _("Another process is reading {path}.", path=path),
            "Wait for it to finish, then try again.",
            Exit.IO,
        )


def rows_held(path: Path) -> list[int]:
    """Run a quick integrity check, and return the row counts that a migration must preserve.

    Raises:
        DamagedError: the check found a problem.
    """
    with translate_errors(path), closing(connect(path)) as connection:
        (check_result,) = connection.execute("PRAGMA quick_check(1)").fetchone()
        if check_result != "ok":
            raise damaged(path, check_result)
        existing_tables = {name for (name,) in connection.execute("SELECT name FROM sqlite_schema")}
        return [
            # The table names are constants.
            connection.execute(f"SELECT count(*) FROM {table}").fetchone()[0]  # noqa: S608
            for table in _PRESERVED_TABLES
            if table in existing_tables
        ]


# A key-value store for small values in the data directory, for use by one thread at a time.
#
# Values are opaque bytes whose format is up to the caller. An updated value keeps its position, so
# values are read in the order in which they were first written.

VERSION: Final = 1
_TABLES: Final = (
    """CREATE TABLE kept (place INTEGER PRIMARY KEY, name TEXT NOT NULL, key BLOB NOT NULL,
    value BLOB NOT NULL, UNIQUE (name, key)) STRICT""",
)
Place = tuple[str, bytes]
"""The address of a value in a `ValueStore`: a namespace and a key within it."""


class ValueStore:
    """A durable key-value store with namespaces, in its own SQLite database.

    Args:
        path: the database file.
        is_read: open an existing file read-only. Another connection may write to it meanwhile.
    """

    def __init__(self, path: Path, *, is_read: bool = False) -> None:
        self._path = path
        self._db = (
            open_private_reader(path, VERSION) if is_read else open_private(path, _TABLES, VERSION)
        )

    def close(self) -> None:
        self._db.close()

    def under(self, name: str) -> Iterable[tuple[bytes, bytes]]:
        """Return the (key, value) pairs in the namespace `name`, in insertion order."""
        with translate_errors(self._path):
            return self._db.execute(
                "SELECT key, value FROM kept WHERE name = ? ORDER BY place", [name]
            ).fetchall()

    def every(self) -> dict[str, dict[bytes, bytes]]:
        """Return all values by namespace and key, in insertion order."""
        values: dict[str, dict[bytes, bytes]] = {}
        with translate_errors(self._path):
            for name, key, value in self._db.execute(
                "SELECT name, key, value FROM kept ORDER BY place"
            ):
                values.setdefault(name, {})[key] = value
        return values

    def write(self, changes: Mapping[Place, bytes | None]) -> None:
        """Atomically write values, deleting those that are None. Durable on return."""
        with translate_errors(self._path):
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
