"""Open an untrusted ledger database without changing it or its directory.

SQLite's read-only mode is not enough: it creates `-shm` and `-wal` files next to a database in WAL
mode, and fails where it cannot. The method therefore depends on the state of the file:

- A running node has it open: read it through the node's existing WAL index.
- It has a non-empty write-ahead log, as after a crash: read a temporary copy of both files.
- Its schema is too old to read: migrate a temporary copy.
- Otherwise: open it as immutable, which takes no locks and creates no files.

A database can also contain code, such as a view that never ends or a trigger that fires during a
migration. A ledger has none, so such a schema is rejected before any table is read.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, Literal, Self

from passby.ledger import schema
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.rows_sqlite import record_in
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.store_types import id8, prefix_bytes
from passby.node.home.data_directory import Home
from passby.protocol.entry import SALT_BYTES, Record
from passby.protocol.entry_types import check_form
from passby.protocol.errors import ConfigError, DamagedError, Exit, LocalError, RemoteError
from passby.protocol.i18n import gettext as _

_ACTIVE_TABLE: Final = re.compile(r"\b(AS|CHECK|USING|VIRTUAL)\b", re.IGNORECASE)
"""Keywords of generated columns, check constraints and virtual tables, which run when read."""
_PLAIN_INDEX: Final = re.compile(
    rf"CREATE (UNIQUE )?INDEX \w+ ON \w+ ?\([\w, ]+\)( WHERE {re.escape(schema.LACKING)})?"
)
"""An index on columns, without an expression that `PRAGMA integrity_check` would evaluate."""
_AUTHOR_NUMBER_MAX: Final = 2**31 - 1
"""The largest author number whose row keys fit into an SQLite integer."""

AlteredPart = Literal["entry", "payload"]
"""The part of a stored record that no longer matches its hash."""


class InspectionReader(SqliteReader):
    """A reader for a ledger that may be damaged or hostile. Create it with `open_database`."""

    immutable = False
    """Whether the file was opened without locking, on the assumption that nothing writes to it."""
    migrated_from: int | None = None
    """The schema version of the original file, if this reader is on a migrated copy."""
    _altered: dict[bytes, AlteredPart] | None = None

    @classmethod
    def connect(cls, path: Path, *, immutable: bool) -> Self:
        """Open the database at `path` read-only, without checking that it is a ledger."""
        uri = f"{path.absolute().as_uri()}?mode=ro{'&immutable=1' if immutable else ''}"
        with schema.translate_errors(path):
            connection = schema.Connection(
                uri, uri=True, isolation_level=None, cached_statements=schema.STATEMENTS_KEPT
            )
            try:
                # Recommended for untrusted files by sqlite.org/security.html.
                connection.execute("PRAGMA trusted_schema=OFF")
                connection.execute("PRAGMA cell_size_check=ON")
                connection.execute("PRAGMA mmap_size=0").fetchall()
            except BaseException:
                connection.close()
                raise
        reader = cls(path, connection)
        reader.immutable = immutable
        return reader

    def checked_version(self, shown_path: Path) -> int:
        """Return the schema version, after checking that this is a ledger and safe to query.

        Raises:
            ConfigError: the database is not a ledger, is unfinished or is from a later passby.
            DamagedError: the schema is unreadable or contains code.
        """
        (application_id,) = self._fetch_row("PRAGMA application_id")
        (version,) = self._fetch_row("PRAGMA user_version")
        objects = self._all("SELECT name, sql FROM sqlite_schema WHERE sql NOT NULL")
        if objects and application_id != schema.APPLICATION_ID:
            raise ConfigError(
                _("{path} is a database, but not a passby ledger.", path=shown_path),
                "The ledger is the file passby.db in a node's data directory.",
            )
        if version <= 0:
            raise ConfigError(
                _(
                    "The ledger {path} was never fully created, or its write-ahead log is"
                    " missing or damaged.",
                    path=shown_path,
                ),
                "If this is a copy, copy passby.db-wal too. Otherwise, start the node.",
            )
        if version > schema.VERSION:
            raise schema.later_version(shown_path)
        for name, sql in objects:
            if not _is_passive(_normalised(str(sql))):
                raise schema.damaged(
                    shown_path, _("unexpected schema object {name!r}", name=str(name)[:40])
                )
        return int(version)

    def scan(self) -> Iterator[Record | None]:
        """Yield every stored record in chain order, or None for a damaged one.

        Signatures and links are not verified.
        """
        for row in self._paged(
            "SELECT place, raw, carried, id8 FROM entries WHERE place > ? ORDER BY place LIMIT ?"
        ):
            yield self._intact(*row)

    def tolerant_log(
        self, author: bytes, before_seq: int | None, limit: int
    ) -> list[Record | None]:
        """Return records like `log`, with None in place of a damaged record."""
        number = self._number(author)
        if number is None:
            return []
        first = number << schema.SEQ_BITS
        end_seq = min(
            schema.SEQ_MASK + 1 if before_seq is None else before_seq, schema.SEQ_MASK + 1
        )
        rows = self._all(
            "SELECT place, raw, carried, id8 FROM entries WHERE place BETWEEN ? AND ?"
            " ORDER BY place DESC LIMIT ?",
            (first, first + end_seq - 1, limit),
        )
        return [self._intact(*row) for row in rows]

    @contextmanager
    def including_altered(self) -> Iterator[dict[bytes, AlteredPart]]:
        """Within the block, return altered records as stored instead of raising `DamagedError`.

        Yields a mapping that is filled with the id of each such record when it is read. The caller
        must mark these records. A row that cannot be parsed at all still raises.
        """
        self._altered = {}
        try:
            yield self._altered
        finally:
            self._altered = None

    def find_by_stored_id(self, prefix: str) -> Record | None:
        """Return a record that had an id with this prefix when it was stored, or None.

        Unlike `find`, this locates an entry whose id has changed because the entry was altered.
        Only the first 16 digits are compared.
        """
        least, greatest = prefix_bytes(prefix)
        row = self._fetch_row(
            "SELECT place, raw, carried, id8 FROM entries WHERE id8 BETWEEN ? AND ? LIMIT 1",
            (id8(least), id8(greatest)),
        )
        return None if row is None else self._record(*row)

    def _record(self, place: int, raw: bytes, carried: bytes | None, head8: int) -> Record:
        try:
            return super()._record(place, raw, carried, head8)
        except DamagedError:
            bare = None if self._altered is None else record_in(place, raw, None, ())
            if self._altered is None or bare is None or not _is_well_formed(bare):
                raise
        entry = bare.entry
        self._altered[entry.id] = "payload" if id8(entry.id) == head8 else "entry"
        if not carried:
            return bare
        # An edit with SQL string functions turns the column into text.
        data = carried if isinstance(carried, bytes) else str(carried).encode()
        return Record(entry, data[:SALT_BYTES], data[SALT_BYTES:])

    def _number(self, author: bytes) -> int | None:
        number = super()._number(author)
        if number is not None and not 0 <= number <= _AUTHOR_NUMBER_MAX:
            del self._numbers[author]
            raise schema.damaged(self.path, _("an author's row number is out of range"))
        return number

    def _intact(self, place: int, raw: object, carried: object, head8: object) -> Record | None:
        self._expect(int, place)
        record = record_in(place, raw, carried, ())
        if record is None or id8(record.entry.id) != head8:
            return None
        return record if _is_well_formed(record) else None


def _is_well_formed(record: Record) -> bool:
    try:
        check_form(record.entry.body)
    except RemoteError:
        return False
    return True


def _normalised(sql: str) -> str:
    """Remove the quoting and layout that differ between versions of sqlite-utils."""
    return " ".join(re.sub(r'["\[\]]', " ", sql).split()).replace("( ", "(").replace(" )", ")")


def _is_passive(sql: str) -> bool:
    if sql.startswith("CREATE TABLE ") and not _ACTIVE_TABLE.search(sql):
        return True
    return _PLAIN_INDEX.fullmatch(sql) is not None or sql in _current_schema()


@cache
def _current_schema() -> frozenset[str]:
    with closing(schema.open_writer(schema.IN_MEMORY)) as connection:
        rows = connection.execute("SELECT sql FROM sqlite_schema WHERE sql NOT NULL").fetchall()
    return frozenset(_normalised(sql) for (sql,) in rows)


@contextmanager
def open_database(path: Path) -> Iterator[InspectionReader]:
    """Yield a reader for the ledger database at `path`, leaving its directory unchanged.

    Raises:
        ConfigError: the file is not a ledger, is unfinished or is from a later passby.
        DamagedError: the file is not a database, or its schema is damaged or contains code.
        LocalError: another program changed the file during the block, so the results are void.
        OSError: the file cannot be read, or there is no room for a temporary copy.
    """
    # SQLite looks for the write-ahead log next to the target of a symbolic link.
    real_path = path.resolve()
    with ExitStack() as stack:
        is_live = _is_node_running(real_path.parent) and _sidecar(real_path, "-shm").is_file()
        before = _fingerprint(real_path)
        needs_log = not is_live and _has_log(real_path)
        opened_path = _temporary_copy(stack, real_path) if needs_log else real_path
        reader = InspectionReader.connect(opened_path, immutable=not is_live and not needs_log)
        stack.callback(reader.close)
        version = reader.checked_version(path)
        if version < schema.READABLE_FROM:
            reader.close()
            copy = opened_path if needs_log else _temporary_copy(stack, real_path)
            _migrate(copy, path)
            reader = stack.enter_context(closing(InspectionReader.connect(copy, immutable=False)))
            reader.migrated_from = version
        try:
            yield reader
        finally:
            if reader.immutable and _fingerprint(real_path) != before:
                raise _changed_error(path)


def _is_node_running(directory: Path) -> bool:
    home = Home(directory)
    return home.lock_path.is_file() and home.daemon_pid() is not None


def _sidecar(path: Path, suffix: str) -> Path:
    return path.with_name(path.name + suffix)


def _has_log(path: Path) -> bool:
    log = _sidecar(path, "-wal")
    return log.is_file() and log.stat().st_size > 0


def _fingerprint(path: Path) -> tuple[int, int]:
    status = path.stat()
    return status.st_size, status.st_mtime_ns


def _temporary_copy(stack: ExitStack, path: Path) -> Path:
    """Copy a database and its write-ahead log to a directory that `stack` deletes."""
    copy = Path(stack.enter_context(TemporaryDirectory(prefix="passby-audit-"))) / path.name
    # A rollback journal is not copied. Ledgers have none, and replaying one can delete other files.
    suffixes = ("", "-wal") if _has_log(path) else ("",)
    before = [_fingerprint(_sidecar(path, suffix)) for suffix in suffixes]
    for suffix in suffixes:
        shutil.copyfile(_sidecar(path, suffix), _sidecar(copy, suffix))
    if before != [_fingerprint(_sidecar(path, suffix)) for suffix in suffixes]:
        raise _changed_error(path)
    return copy


def _migrate(copy: Path, shown_path: Path) -> None:
    try:
        SqliteStore(copy).close()
    # Migrations assume that stored rows are valid, which a damaged file cannot promise.
    except (TypeError, ValueError, LookupError, OverflowError) as error:
        raise schema.damaged(shown_path, str(error)) from error


def _changed_error(path: Path) -> LocalError:
    return LocalError(
        _("{path} changed while it was being read.", path=path), "Run the command again.", Exit.IO
    )
