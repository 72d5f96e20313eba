"""The ledger's SQLite database: tables, migrations, connections and error translation.

Each author has a number, and an entry's key, called its `place`, is `number << 32 | seq`. This
single integer orders every chain and makes (author, seq) unique without a second index. Entries are
looked up by id through a non-unique index on the id's first eight bytes. The tables of offers,
reserves, requests, proposes, trades, vouches and topic cells are derived from the entries ("folds"
in the code), and `SqliteStore.rebuild` recreates them.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from passby.ledger._sqlite import sqlite3 as _sqlite3
from passby.protocol.entry import entry_id
from passby.protocol.errors import ConfigError, DamagedError, Exit, LocalError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import SIGNATURE_BYTES

# Reading a ledger on a read-only filesystem, such as a snapshot or a mounted backup.


def reading_options(path: Path) -> str:
    """Return the SQLite URI parameters that open the database at `path` read-only.

    A database in WAL mode needs a `-shm` file. If that file is missing and cannot be created,
    SQLite must be told that the database is immutable (sqlite.org/wal.html, "Read-Only Databases").
    It then ignores the write-ahead log.

    Raises:
        LocalError: the write-ahead log would be ignored, but is not empty.
    """
    if _with_suffix(path, "-shm").exists() or not _is_on_read_only_filesystem(path):
        return "mode=ro"
    wal_file = _with_suffix(path, "-wal")
    if wal_file.exists() and wal_file.stat().st_size:
        raise LocalError(
            _("The newest entries of {path} cannot be read on a read-only disk.", path=path),
            _(
                "Copy {folder} to a writable disk and pass the new path to --home.",
                folder=path.parent,
            ),
            Exit.IO,
        )
    return "mode=ro&immutable=1"


def _is_on_read_only_filesystem(path: Path) -> bool:
    return path.exists() and bool(os.statvfs(path).f_flag & os.ST_RDONLY)


def _with_suffix(path: Path, suffix: str) -> Path:
    return path.with_name(path.name + suffix)


if TYPE_CHECKING:
    from types import TracebackType

    from sqlite_utils import Database, Migrations

# Without a registered adapter, binding a value of these types triggers a futile search for one.
# Each search takes a microsecond, and an entry with stock binds a dozen such values.
_sqlite3.register_adapter(bytes, bytes)
_sqlite3.register_adapter(bool, int)
_sqlite3.register_adapter(type(None), lambda none: none)

Connection = _sqlite3.Connection
SqliteError = _sqlite3.DatabaseError
APPLICATION_ID: Final = 0x50427931
"""The SQLite `application_id` of a ledger, so that other databases are not mistaken for one."""
SEQ_BITS: Final = 32
SEQ_MASK: Final = 2**SEQ_BITS - 1
GARBLED: Final = 2
"""Value of `entries.checked` for an invalid signature. 0 means unchecked, and 1 means valid."""
LACKING: Final = "checked = 2 OR (carried IS NULL AND substr(raw, -34, 2) = x'c420')"
"""SQL condition for entries that have an invalid signature or a missing payload.

The partial index and the query that uses it must share exactly this text.
"""
STATEMENTS_KEPT: Final = 128
"""Size of a connection's prepared statement cache: each insert in a few sizes, plus queries."""

migrations: Migrations
"""All migrations. Created on first access, because only a new or old ledger needs sqlite-utils."""


def m001_chains(db: Database) -> None:
    """Create the tables of authors and their heads, entries, and misbehaviour proofs."""
    db.table("authors").create(
        {
            "number": int,
            "key": bytes,
            "seq": int,
            "head_id": bytes,
            "at_ms": int,
            "frozen_from": int,
        },
        pk="number",
        not_null={"key", "seq", "at_ms"},
        strict=True,
    )
    db.table("authors").create_index(["key"], unique=True)
    # `carried` is the salt and payload. It is NULL if never received, and empty if erased.
    db.table("entries").create(
        {"place": int, "id8": int, "checked": int, "raw": bytes, "carried": bytes},
        pk="place",
        not_null={"id8", "checked", "raw"},
        strict=True,
    )
    db.table("entries").create_index(["id8"])
    db.table("evidence").create(
        {"author": int, "seq": int, "proof": str, "rule": str, "elements": bytes},
        pk="author",
        not_null={"seq", "proof", "rule", "elements"},
        strict=True,
    )


def m002_folds(db: Database) -> None:
    """Create the derived tables of offers, reservations, requests, proposals and trades."""
    db.table("lots").create(
        {
            "place": int,
            "until_ms": int,
            "id": bytes,
            "last_seq": int,
            "remaining": int,
            "reserved": int,
            "closed": int,
        },
        pk="place",
        not_null={"until_ms", "id", "last_seq", "remaining", "reserved", "closed"},
        strict=True,
    )
    db.table("reserves").create(
        {
            "place": int,
            "id": bytes,
            "propose_id": bytes,
            "lot_seq": int,
            "amount": int,
            "resolved_seq": int,
        },
        pk="place",
        not_null={"id", "propose_id", "lot_seq", "amount", "resolved_seq"},
        strict=True,
    )
    db.table("requests").create(
        {"place": int, "until_ms": int}, pk="place", not_null={"until_ms"}, strict=True
    )
    db.table("proposes").create(
        {"place": int, "at_ms": int}, pk="place", not_null={"at_ms"}, strict=True
    )
    db.table("proposes").create_index(["at_ms"])
    db.execute(
        "CREATE TABLE trades (propose8 INTEGER, place INTEGER, PRIMARY KEY (propose8, place))"
        " STRICT, WITHOUT ROWID"
    )


def m003_loss(db: Database) -> None:
    """Create the tables of erased payloads and of quarantined entries."""
    # Erasures are keyed by id, so that refetching a truncated chain cannot restore an erased
    # payload. `place` is 0 while the entry is not stored.
    db.table("erasures").create(
        {"number": int, "place": int, "id": bytes},
        pk="number",
        not_null={"place", "id"},
        strict=True,
    )
    db.table("erasures").create_index(["id"], unique=True)
    db.table("erasures").create_index(["place"])
    db.table("quarantine").create(
        {"number": int, "place": int, "raw": bytes, "carried": bytes, "why": str},
        pk="number",
        not_null={"place", "raw", "why"},
        strict=True,
    )
    for place, raw in db.execute("SELECT place, raw FROM entries WHERE carried = x''").fetchall():
        entry = entry_id(raw[SIGNATURE_BYTES:])
        db.execute("INSERT INTO erasures (place, id) VALUES (?, ?)", (place, entry))


def m004_statements(db: Database) -> None:
    """Create the table of certificates, revocations and fork resolutions.

    Also adds a column for the seq at which a device is revoked.
    """
    db.execute(
        "CREATE TABLE statements (device BLOB, raw BLOB, PRIMARY KEY (device, raw))"
        " STRICT, WITHOUT ROWID"
    )
    db.execute("ALTER TABLE authors ADD COLUMN sealed_at INTEGER")


def m005_vouches(db: Database) -> None:
    """Create the derived table of vouches, with one row per vouch entry."""
    db.table("vouches").create(
        {"place": int, "vouched": bytes, "stands": int},
        pk="place",
        not_null={"vouched", "stands"},
        strict=True,
    )


def m006_checkpoints(db: Database) -> None:
    """Create the tables of Merkle block roots, checkpoints and this node's witness state."""
    # A block is keyed by the place of its last entry, so truncating a chain removes it too.
    db.table("blocks").create(
        {"place": int, "root": bytes, "pruned": int},
        pk="place",
        not_null={"root", "pruned"},
        strict=True,
    )
    db.table("checkpoints").create(
        {"author": int, "size": int, "root": bytes, "note": bytes},
        pk="author",
        not_null={"size", "root", "note"},
        strict=True,
    )
    db.table("witnessed").create(
        {"number": int, "origin": str, "size": int, "root": bytes, "note": bytes, "at_s": int},
        pk="number",
        not_null={"origin", "size", "root", "note", "at_s"},
        strict=True,
    )
    db.table("witnessed").create_index(["origin"], unique=True)
    # Marks offers with pruned entries, whose stored totals cannot be recomputed.
    db.execute("ALTER TABLE lots ADD COLUMN pruned INTEGER NOT NULL DEFAULT 0")


def m007_spoken(db: Database) -> None:
    """Create the tables that track the gossip topic cells in which each author is active.

    One table has the cells. The other has referenced entries whose cell is not yet known.
    """
    # AUTOINCREMENT never reuses a number, so a reader can resume after the last one it saw.
    db.execute(
        "CREATE TABLE spoken (number INTEGER PRIMARY KEY AUTOINCREMENT, author INTEGER NOT NULL,"
        " cell INTEGER NOT NULL, at_ms INTEGER NOT NULL, UNIQUE (author, cell)) STRICT"
    )
    db.execute(
        "CREATE TABLE awaited (id8 INTEGER, author INTEGER, at_ms INTEGER NOT NULL,"
        " PRIMARY KEY (id8, author)) STRICT, WITHOUT ROWID"
    )
    db.execute("CREATE INDEX awaited_by ON awaited (author)")


def m008_prunings(db: Database) -> None:
    """Create the table of the checkpoints under which chains were pruned."""
    # Stored separately, as a newer checkpoint may have fewer cosignatures than the trusted one.
    db.table("prunings").create(
        {"author": int, "size": int, "root": bytes, "note": bytes},
        pk="author",
        not_null={"size", "root", "note"},
        strict=True,
    )


def m009_repair(db: Database) -> None:
    """Index incomplete entries, and track how far each chain's signatures are checked."""
    # A body with a payload ends in the payload's hash. Readers filter out the few false matches.
    db.execute(f"CREATE INDEX lacking ON entries (place) WHERE {LACKING}")
    db.execute("ALTER TABLE authors ADD COLUMN checked_to INTEGER NOT NULL DEFAULT 0")


def m010_known(db: Database) -> None:
    """Add the time at which this node first stored each chain."""
    db.execute("ALTER TABLE authors ADD COLUMN known_ms INTEGER")


def m011_private_notes(db: Database) -> None:
    """Create the private tables of imported rows, import undo steps and idempotency keys."""
    db.execute(
        "CREATE TABLE listed (number INTEGER PRIMARY KEY, source TEXT NOT NULL, key TEXT NOT NULL,"
        " lot BLOB NOT NULL, digest TEXT NOT NULL, amount INTEGER NOT NULL,"
        " until_ms INTEGER NOT NULL, UNIQUE (source, key)) STRICT"
    )
    db.execute(
        "CREATE TABLE import_steps (number INTEGER PRIMARY KEY AUTOINCREMENT, run TEXT NOT NULL,"
        " step BLOB NOT NULL) STRICT"
    )
    db.execute("CREATE TABLE calls (number INTEGER PRIMARY KEY, key TEXT NOT NULL UNIQUE) STRICT")


def m012_partial_chains(db: Database) -> None:
    """Create the table of chains that are stored only in part. See `ledger.chain_tail`."""
    db.execute(
        "CREATE TABLE partial_chains (author INTEGER PRIMARY KEY,"
        " skipped_to INTEGER NOT NULL DEFAULT 0, known_to INTEGER NOT NULL DEFAULT 0) STRICT"
    )


@cache
def _migrations() -> Migrations:
    from sqlite_utils import Migrations

    registry = Migrations("passby")
    for migration in (
        m001_chains,
        m002_folds,
        m003_loss,
        m004_statements,
        m005_vouches,
        m006_checkpoints,
        m007_spoken,
        m008_prunings,
        m009_repair,
        m010_known,
        m011_private_notes,
        m012_partial_chains,
    ):
        registry()(migration)
    return registry


if not TYPE_CHECKING:  # mypy would accept any attribute

    def __getattr__(name: str) -> Migrations:
        if name != "migrations":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return _migrations()


FOLDS: Final = ("lots", "reserves", "requests", "proposes", "trades", "vouches")
"""The derived tables, keyed by place, that can be rebuilt from the entries."""
VERSION: Final = 12
"""The current schema version, stored in `user_version` once all migrations are applied."""
IN_MEMORY: Final = Path(":memory:")
"""The path that selects an in-memory ledger, which lasts only as long as its process."""
READABLE_FROM: Final = 9
"""Oldest schema version that can be opened read-only without migrating.

Later migrations only added tables and columns that readers can do without.
"""


def private(path: Path) -> Path:
    """Create the file at `path` if needed, restrict it to its owner, and return `path`.

    SQLite gives its log files the same permissions. An existing database must not be opened here,
    because closing it would release SQLite's locks (sqlite.org/howtocorrupt.html, section 2.2).
    """
    if path != IN_MEMORY:
        with suppress(OSError):  # SQLite reports the problem when it opens the file
            if path.exists():
                path.chmod(0o600)
            else:
                path.touch(0o600)
    return path


def open_writer(path: Path) -> Connection:
    """Open or create the ledger database at `path` for writing, and apply its migrations.

    If `is_fresh` is true afterwards, the caller must rebuild the derived tables and call `finish`.

    Raises:
        DamagedError: the file is not a database, or has corrupt pages.
        ConfigError: the database is not a ledger, or was written by a later version of passby.
        LocalError: the file cannot be opened, or the disk is full.
    """
    with translate_errors(path):
        connection = _sqlite3.connect(
            private(path),
            isolation_level=None,
            check_same_thread=False,
            cached_statements=STATEMENTS_KEPT,
        )
        try:
            _check_version(connection, path)
            if path == IN_MEMORY:
                _empty_template().backup(connection)
            connection.execute("PRAGMA journal_mode=WAL")
            connection.execute("PRAGMA synchronous=FULL")
            # On macOS, fsync does not flush the drive's cache. This pragma makes SQLite use
            # F_FULLFSYNC, which does. It has no effect on other systems (sqlite.org/pragma.html).
            connection.execute("PRAGMA fullfsync=ON")
            # A WAL checkpoint causes a burst of writes, so make it rare enough to stay out of a
            # sync.
            connection.execute("PRAGMA wal_autocheckpoint=20000")
            connection.execute("PRAGMA cache_size=-65536")
            # Erased payloads must not survive in the free space that moved rows leave behind.
            connection.execute("PRAGMA secure_delete=ON").fetchall()
            if is_fresh(connection):
                _apply_migrations(connection)
        except BaseException:
            connection.close()
            raise
    return connection


@cache
def _empty_template() -> Connection:
    """Return an empty ledger to copy. Simulations need thousands, and migrations are slow."""
    connection = _sqlite3.connect(IN_MEMORY, isolation_level=None, check_same_thread=False)
    _apply_migrations(connection)
    finish(connection)
    return connection


def _apply_migrations(connection: Connection) -> None:
    from sqlite_utils import Database

    _migrations().apply(Database(connection))
    connection.execute(f"PRAGMA application_id={APPLICATION_ID}")


def is_fresh(connection: Connection) -> bool:
    """Return whether the database is new, or was migrated since `finish` was last called."""
    return pragma_number(connection, "user_version") < VERSION


def finish(connection: Connection) -> None:
    """Mark the database as fully migrated, with its derived tables rebuilt.

    A crash before this call is harmless. Each migration is a transaction that records its own
    completion, so the next start skips the applied ones and rebuilds the derived tables again.
    """
    connection.execute(f"PRAGMA user_version={VERSION}")


def open_reader(path: Path) -> Connection:
    """Open the ledger database at `path` read-only. A writer may have it open too.

    Raises:
        DamagedError: the file is not a database, or has corrupt pages.
        ConfigError: the database is not a ledger, or its schema is unfinished, too old or too new.
        LocalError: the file does not exist or cannot be opened.
    """
    with translate_errors(path):
        connection = connect_read_only(path)
        try:
            _check_version(connection, path)
            version = pragma_number(connection, "user_version")
            if version == 0:
                raise ConfigError(
                    _(
                        "The ledger {path} was never fully created, or its write-ahead log"
                        " is missing or damaged.",
                        path=path,
                    ),
                    "Start the node to fetch the missing entries from your peers.",
                )
            if version < READABLE_FROM:
                raise ConfigError(
                    _("The ledger {path} is from an older version of passby.", path=path),
                    "Start the node once to upgrade it.",
                )
        except BaseException:
            connection.close()
            raise
    return connection


def open_disposable(path: Path) -> Connection:
    """Open or create a cache database at `path`, without syncing its writes to disk.

    Use it only for data that can be rebuilt.

    Raises:
        SqliteError: the file is not a database, or cannot be created.
    """
    connection = _sqlite3.connect(
        private(path), check_same_thread=False, cached_statements=STATEMENTS_KEPT
    )
    try:
        connection.execute("PRAGMA journal_mode=WAL").fetchall()
        connection.execute("PRAGMA synchronous=OFF")
        # As in the ledger, erased data must not survive in free space.
        connection.execute("PRAGMA secure_delete=ON").fetchall()
    except BaseException:
        connection.close()
        raise
    return connection


def later_version(path: Path) -> ConfigError:
    """Return the error to raise for a database written by a later version of passby."""
    return ConfigError(
        _("{path} was written by a newer version of passby.", path=path),
        "Reinstall the newer version. Nothing was changed.",
    )


def connect(path: Path) -> Connection:
    """Open or create a database in autocommit mode, for use by one thread at a time."""
    return _sqlite3.connect(private(path), isolation_level=None, check_same_thread=False)


def open_damaged(path: Path) -> Connection:
    """Open a damaged database read-only for recovery, ignoring its version and application id.

    Text values are returned as bytes. Rows may be missing, repeated or of any type.

    Raises:
        DamagedError, LocalError: SQLite cannot even read the schema.
    """
    with translate_errors(path):
        connection = connect_read_only(path)
        connection.text_factory = bytes
        try:
            connection.execute("SELECT count(*) FROM sqlite_schema").fetchone()
        except BaseException:
            connection.close()
            raise
    return connection


def connect_read_only(path: Path) -> Connection:
    """Open a database read-only, even if it is on a read-only filesystem."""
    return _sqlite3.connect(
        f"{path.absolute().as_uri()}?{reading_options(path)}",
        uri=True,
        isolation_level=None,
        check_same_thread=False,
        cached_statements=STATEMENTS_KEPT,
    )


def copy_whole(connection: Connection, path: Path) -> None:
    """Write a consistent snapshot of a ledger to a new file, without its witness state."""
    with translate_errors(path):
        target = _sqlite3.connect(private(path), isolation_level=None)
        try:
            connection.backup(target)
            # A restored copy would lack later cosignatures, so it must have no witness state.
            target.execute("DELETE FROM witnessed")
            # Leave WAL mode, so that the copy is a single self-contained file.
            target.execute("PRAGMA journal_mode=DELETE")
        finally:
            target.close()


def pragma_number(connection: Connection, pragma: str) -> int:
    """Return the integer value of an SQLite pragma."""
    return int(connection.execute(f"PRAGMA {pragma}").fetchone()[0])


def _check_version(connection: Connection, path: Path) -> None:
    application_id, version = (
        pragma_number(connection, "application_id"),
        pragma_number(connection, "user_version"),
    )
    tables = connection.execute("SELECT count(*) FROM sqlite_schema").fetchone()[0]
    is_ledger = application_id == APPLICATION_ID or (application_id == 0 and version == 0)
    if tables and not is_ledger:
        raise ConfigError(
            _("{path} is a database, but not a passby ledger.", path=path),
            "Choose a different data directory.",
        )
    if version > VERSION:
        raise ConfigError(
            _(
                "The ledger {path} was written by a newer version of passby (schema"
                " {version}; this version supports {known}).",
                path=path,
                version=version,
                known=VERSION,
            ),
            "Reinstall the newer version. Nothing was changed.",
        )


# Used like a function, but written as a class for speed, since it wraps every statement.
class translate_errors:  # noqa: N801
    """Context manager that converts SQLite errors to passby errors with a cause and a hint."""

    __slots__ = ("_path",)

    def __init__(self, path: Path) -> None:
        self._path = path

    def __enter__(self) -> None:
        pass

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        if isinstance(error, _sqlite3.DatabaseError):
            raise _translate_error(self._path, error) from error
        if isinstance(error, UnicodeDecodeError):
            # SQLite's error for a damaged schema quotes the schema, which may be invalid UTF-8.
            raise damaged(self._path, "its own description is no text") from error


_WAL_INDEX_BYTES: Final = 32 * 1024
"""Size of SQLite's WAL index. If the disk has no room for it, SQLite reports an I/O error."""


def _is_disk_full(path: Path) -> bool:
    try:
        disk = os.statvfs(path.parent)
    except OSError:
        return False
    return disk.f_bavail * disk.f_frsize < _WAL_INDEX_BYTES


def _translate_error(path: Path, error: _sqlite3.DatabaseError) -> LocalError:
    # The low byte of an extended result code is the primary code.
    code = getattr(error, "sqlite_errorcode", _sqlite3.SQLITE_ERROR) & 0xFF
    if code == _sqlite3.SQLITE_IOERR and _is_disk_full(path):
        code = _sqlite3.SQLITE_FULL
    match code:
        case _sqlite3.SQLITE_CORRUPT | _sqlite3.SQLITE_NOTADB:
            return damaged(path, str(error))
        # Tests run every statement, so a mismatch with the schema, or invalid text, means that a
        # flipped bit has changed a name, a type or the header.
        case _sqlite3.SQLITE_ERROR | _sqlite3.SQLITE_MISMATCH | _sqlite3.SQLITE_CONSTRAINT:
            return damaged(path, str(error))
        case _sqlite3.SQLITE_FULL:
            return LocalError(
                _(
                    "No disk space is left for the ledger {path}. The last change was not saved.",
                    path=path,
                ),
                "Free up disk space and try again. Data that was already saved is safe.",
                Exit.IO,
            )
        case _sqlite3.SQLITE_BUSY | _sqlite3.SQLITE_LOCKED:
            return LocalError(
                _("Another process is writing to the ledger {path}.", path=path),
                "Stop the other passby process that is using this data directory.",
                Exit.IO,
            )
        case _sqlite3.SQLITE_CANTOPEN | _sqlite3.SQLITE_PERM | _sqlite3.SQLITE_READONLY:
            return LocalError(
                _("Could not access the ledger {path}: {error}.", path=path, error=error),
                "Check the owner and permissions of the file and its directory.",
                Exit.IO,
            )
        case _sqlite3.SQLITE_IOERR:
            return LocalError(
                _("Disk error while accessing the ledger {path}: {error}.", path=path, error=error),
                "Copy the data directory to another disk before you do anything else.",
                Exit.IO,
            )
        case _:
            raise error


class LedgerDamagedError(DamagedError):
    """The database file at `path` is corrupt. `node.storage.repair.mend` salvages a ledger."""

    def __init__(self, message: str, hint: str, *, path: Path) -> None:
        super().__init__(message, hint)
        self.path = path


def damaged(path: Path, what: str) -> LedgerDamagedError:
    """Return the error to raise for a corrupt database, with `what` describing the damage."""
    return LedgerDamagedError(
        f"The ledger {path} is damaged: {what}.",
        "Run `passby doctor --mend`. It keeps the damaged file, recovers what is readable"
        " and fetches the rest from your peers.",
        path=path,
    )


CHUNKS: Final = (256, 64, 16, 4, 1)
"""Allowed sizes of a multi-row INSERT or an IN list. Few sizes keep the statements cached."""


def chunked(members: Sequence[Any]) -> Iterator[Sequence[Any]]:
    """Split `members` into chunks of the sizes in `CHUNKS`, padding the last with repeats."""
    start = 0
    while (remaining := len(members) - start) > 0:
        # If more than half of a chunk would be padding, two statements are cheaper than one.
        size = next((size for size in reversed(CHUNKS) if remaining <= size <= 2 * remaining), None)
        if size is None:
            size = next(size for size in CHUNKS if size <= remaining)
        chunk = members[start : start + size]
        yield [*chunk, *[chunk[-1]] * (size - len(chunk))]
        start += size


def plain_table(path: Path) -> Callable[[bytes], None]:
    """Create an unindexed table and return a function that durably inserts one row.

    Benchmarks use it as a lower bound for any ledger on this machine and SQLite version.
    """
    connection = _sqlite3.connect(path, isolation_level=None)
    connection.execute("PRAGMA journal_mode=WAL")
    connection.execute("PRAGMA synchronous=FULL")
    connection.execute("CREATE TABLE plain (raw BLOB NOT NULL) STRICT")

    def insert(raw: bytes) -> None:
        connection.execute("INSERT INTO plain VALUES (?)", (raw,))

    return insert
