"""`state.db`: one table per collection, whose rows are a key, a JSON value and a checksum.

SQLite does not notice a flipped bit inside a value, hence the checksum. The table `collections` has
the version of each other table, and under its own name that of the whole file.

The node keeps one connection open (`kept_open`), so that a commit takes a single fsync. Other
processes, such as the CLI and the guest gateway, connect for each operation.
"""

from __future__ import annotations

import errno
import os
import threading
import zlib
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Final

from passby.ledger._sqlite import sqlite3
from passby.node.home._state import catalogue
from passby.protocol.errors import DamagedError, Exit, LocalError
from passby.protocol.i18n import gettext as _
from passby.protocol.os_errors import os_reason

NAME: Final = "state.db"
COPY_NAME: Final = "state-copy.db"
VERSION: Final = 1
ONLY_KEY: Final = b""
"""The key of the row of a collection that is a single value."""
_WAL_BYTES_MAX: Final = 2**20
"""Size at which the write-ahead log is merged, and to which it shrinks after a large write."""
_CACHE_KIB: Final = 128
"""Size of the page cache. It is small because the components cache their own collections."""

Rows = dict[bytes, bytes]
Changes = Mapping[str, Mapping[bytes, bytes | None]]
"""New values by collection name and key. None deletes a row."""

_open: Final[dict[Path, tuple[StateDatabase, threading.Lock]]] = {}


class StateDamagedError(DamagedError):
    """The database is corrupt or missing. `_state_recovery.recover` repairs it."""

    def __init__(self, path: Path) -> None:
        super().__init__(
            _("{path} is damaged.", path=path),
            _("Restart your node to repair it: `passby node restart`."),
        )


class StateDatabase:
    """A connection to an existing database file, for one thread at a time.

    Methods raise `StateDamagedError` for corruption, and `LocalError` if the disk fails.
    """

    def __init__(self, path: Path, *, only_reads: bool = False) -> None:
        self._path = path
        if not path.is_file():
            raise StateDamagedError(path)
        # Even a reader opens the file for writing, or it could not remove the log on closing.
        options, disk = "mode=rw", os.statvfs(path)
        if only_reads and not disk.f_bfree and not path.with_name(f"{path.name}-wal").exists():
            options = "mode=ro&immutable=1"  # there is no room for a log, and so no writer
        elif disk.f_flag & os.ST_RDONLY:
            from passby.ledger.schema import reading_options

            options = reading_options(path)
        with self._translated_errors():
            uri = f"{path.absolute().as_uri()}?{options}"
            self._db = sqlite3.connect(uri, uri=True, isolation_level=None, check_same_thread=False)
            try:
                self._db.executescript(
                    "PRAGMA synchronous=FULL; PRAGMA fullfsync=ON; PRAGMA secure_delete=ON;"
                    f" PRAGMA journal_size_limit={_WAL_BYTES_MAX};"
                    f" PRAGMA wal_autocheckpoint={_WAL_BYTES_MAX // 4096};"
                    f" PRAGMA cache_size=-{_CACHE_KIB}"
                )
                self._versions = self._read_versions()
            except BaseException:
                self._db.close()
                raise

    def _read_versions(self) -> dict[str, int]:
        versions: dict[str, int] = {}
        for name, version, checksum in self._db.execute("SELECT * FROM collections").fetchall():
            if checksum != _version_checksum(name, version):
                raise StateDamagedError(self._path)
            versions[name] = version
        if any(versions.get(name, 0) > known for name, known in _declared_versions().items()):
            from passby.ledger.schema import later_version

            raise later_version(self._path)
        return versions

    def close(self) -> None:
        self._db.close()

    def add_tables(self) -> None:
        """Create the tables of newly declared collections, and record raised versions."""
        outdated = _declared_versions().items() - self._versions.items()
        if not outdated:
            return
        from sqlite_utils import Database

        tables = Database(self._db, execute_plugins=False)
        columns = {"key": bytes, "value": bytes, "checksum": int}
        with self._transaction():
            for name, version in sorted(outdated):
                if name in catalogue.COLLECTIONS and name not in self._versions:
                    self._db.execute(tables.create_table_sql(name, columns, pk="key", strict=True))
                row = name, version, _version_checksum(name, version)
                self._db.execute("INSERT OR REPLACE INTO collections VALUES (?, ?, ?)", row)
        self._versions = self._read_versions()

    def begin_snapshot(self) -> None:
        """Make all further reads see the same state."""
        self._db.execute("BEGIN")

    def rows(self, name: str) -> Rows:
        """Return a collection's rows, in the order in which their keys were first written."""
        rows, is_whole = self.readable_rows(name)
        if not is_whole:
            raise StateDamagedError(self._path)
        return rows

    def readable_rows(self, name: str) -> tuple[Rows, bool]:
        """Return the intact rows of a collection, and whether those are all of its rows."""
        rows: Rows = {}
        if name not in self._versions:  # declared later, unless the list of tables is damaged
            return rows, bool(self._versions) and self.is_sound("collections")
        is_whole, query = True, f'SELECT key, value, checksum FROM "{name}" ORDER BY rowid'  # noqa: S608 - a declared name
        try:
            with self._translated_errors():
                for key, value, checksum in self._db.execute(query):
                    is_typed = isinstance(key, bytes) and isinstance(value, bytes)
                    if is_typed and checksum == _checksum(name, key, value):
                        rows[key] = value
                    else:
                        is_whole = False
        except StateDamagedError:
            is_whole = False
        return rows, is_whole

    def is_sound(self, name: str = "") -> bool:
        """Check the pages of one table, or of the whole file. This finds vanished rows."""
        if name in catalogue.COLLECTIONS and name not in self._versions:
            return True
        try:
            with self._translated_errors():
                check = f'PRAGMA integrity_check("{name}")' if name else "PRAGMA integrity_check(1)"
                return self._db.execute(check).fetchall() == [("ok",)]
        except StateDamagedError:
            return False

    def commit(self, changes: Changes) -> None:
        """Apply all changes or none. Durable on return."""
        with self._transaction():
            for name, rows in changes.items():
                assert name in catalogue.COLLECTIONS
                for key, value in rows.items():
                    if value is None:
                        self._db.execute(f'DELETE FROM "{name}" WHERE key = ?', (key,))  # noqa: S608
                    else:
                        self._db.execute(
                            f'INSERT INTO "{name}" VALUES (?, ?, ?) ON CONFLICT (key) DO UPDATE'  # noqa: S608
                            " SET value = excluded.value, checksum = excluded.checksum",
                            (key, value, _checksum(name, key, value)),
                        )

    def replace(self, contents: Mapping[str, Rows]) -> None:
        """Atomically replace all rows of the given collections."""
        self.commit(
            {name: dict.fromkeys(self.rows(name)) | rows for name, rows in contents.items()}
        )

    def empty_log(self) -> None:
        """Merge and truncate the write-ahead log, in which deleted values linger."""
        with self._translated_errors():
            self._db.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()

    @contextmanager
    def _transaction(self) -> Iterator[None]:
        with self._translated_errors():
            self._db.execute("BEGIN IMMEDIATE")
            try:
                yield
                self._db.execute("COMMIT")
            finally:
                if self._db.in_transaction:  # SQLite rolls back by itself on a full disk
                    self._db.execute("ROLLBACK")

    @contextmanager
    def _translated_errors(self) -> Iterator[None]:
        try:
            yield
        except (sqlite3.DatabaseError, UnicodeDecodeError) as error:
            from passby.ledger.schema import translate_errors

            # The ledger's rules tell damage from a failing disk, but its messages do not apply.
            try:
                with translate_errors(self._path):
                    raise
            except DamagedError:
                raise StateDamagedError(self._path) from error
            except LocalError as cause:
                is_full = not os.statvfs(self._path.parent).f_bavail  # SQLite may say "I/O error"
                why = (
                    os_reason(OSError(errno.ENOSPC, os.strerror(errno.ENOSPC)))
                    if is_full
                    else error
                )
                message = _("Could not access {path}: {why}.", path=self._path, why=why)
                raise LocalError(message, cause.hint, Exit.IO) from error


def _declared_versions() -> dict[str, int]:
    return {"collections": VERSION} | {
        name: each.version for name, each in catalogue.COLLECTIONS.items()
    }


def _checksum(name: str, key: bytes, value: bytes) -> int:
    return zlib.crc32(value, zlib.crc32(name.encode() + key))


def _version_checksum(name: object, version: object) -> int:
    return zlib.crc32(f"{name} {version}".encode())


def create(path: Path, contents: Mapping[str, Rows]) -> None:
    """Write a self-contained database to a temporary path, replacing any leftover there."""
    from passby.ledger.side_databases import open_private

    delete(path)
    versions = "CREATE TABLE collections (name TEXT PRIMARY KEY, version INT, checksum INT) STRICT"
    try:
        open_private(path, [versions], VERSION).close()
        with closing(StateDatabase(path)) as database:
            database.add_tables()
            database.commit(contents)
            database.empty_log()  # closing would not report that the disk is too full for this
    except BaseException:
        delete(path)
        raise


def delete(path: Path) -> None:
    """Delete a database and its auxiliary files, if they exist."""
    for suffix in ("-wal", "-shm", "-journal", ""):
        path.with_name(path.name + suffix).unlink(missing_ok=True)


def read_all(path: Path) -> dict[str, Rows]:
    """Check a database, and return one consistent state of all collections."""
    with closing(StateDatabase(path)) as database:
        database.begin_snapshot()
        if not database.is_sound():
            raise StateDamagedError(path)
        return {name: database.rows(name) for name in catalogue.COLLECTIONS}


def is_in(home: Path) -> bool:
    """Return whether a directory keeps its state in the database, even if that has been lost."""
    return home in _open or any(os.path.lexists(home / name) for name in (NAME, COPY_NAME))


def stores(path: Path) -> bool:
    """Return whether the database has taken the place of the file at `path`."""
    return catalogue.in_file(path.name) is not None and is_in(path.parent)


@contextmanager
def connected(home: Path, *, only_reads: bool = False) -> Iterator[StateDatabase]:
    """Give a short block exclusive use of a connection to a directory's database."""
    if (shared := _open.get(home)) is not None:
        database, lock = shared
        with lock:
            yield database
    else:
        with closing(StateDatabase(home / NAME, only_reads=only_reads)) as database:
            yield database


@contextmanager
def kept_open(home: Path) -> Iterator[None]:
    """Make `connected` reuse one connection within the block."""
    with closing(StateDatabase(home / NAME)) as database:
        database.add_tables()
        _open[home] = database, threading.Lock()
        try:
            yield
        finally:
            del _open[home]
