"""The ledger file: corruption, a full disk, other schema versions and concurrent readers."""

from __future__ import annotations

import os
import threading
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from sqlite_utils import Database
from tests.ledger.authors import Author

from passby.ledger import schema
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import SqliteReader, SqliteStore
from passby.protocol.entry import Record
from passby.protocol.errors import ConfigError, DamagedError, LocalError


def take(store: SqliteStore, records: list[Record], *, durable: bool = False) -> None:
    store.commit([admit(store.view(records), records, SignatureCheck.RUNS)], durable=durable)


def chain(length: int, name: str = "ada") -> Author:
    ada = Author(name)
    ada.genesis()
    for _ in range(length - 1):
        ada.note(b"\xc4\xc8" + b"x" * 200)
    return ada


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "ledger.db"


@pytest.fixture
def store(path: Path) -> Iterator[SqliteStore]:
    store = SqliteStore(path)
    yield store
    store.close()


def test_a_ledger_can_be_reopened(path: Path) -> None:
    ada = chain(300)
    store = SqliteStore(path)
    take(store, ada.records)
    store.close()
    again = SqliteStore(path)
    assert again.log(ada.public, None, 300) == ada.records[::-1]
    assert again.integrity() == []
    again.close()


def test_a_world_readable_database_is_made_private(path: Path) -> None:
    path.touch(0o644)
    schema.open_writer(path).close()
    assert path.stat().st_mode & 0o777 == 0o600


def test_the_writer_connection_enables_full_fsync(path: Path) -> None:
    connection = schema.open_writer(path)
    assert connection.execute("PRAGMA synchronous").fetchone() == (2,)
    assert connection.execute("PRAGMA fullfsync").fetchone() == (1,)
    connection.close()


def test_a_file_that_is_not_a_database_raises_damaged_error_and_is_left_alone(path: Path) -> None:
    path.write_bytes(b"no database at all" * 500)
    with pytest.raises(DamagedError, match=r"ledger\.db is damaged") as caught:
        SqliteStore(path)
    assert caught.value.hint
    assert path.read_bytes() == b"no database at all" * 500
    with pytest.raises(DamagedError):
        SqliteReader.open(path)


def test_a_corrupt_header_raises_damaged_error(path: Path, store: SqliteStore) -> None:
    take(store, chain(100).records)
    store.close()
    raw = bytearray(path.read_bytes())
    raw[20:24] = os.urandom(4)
    path.write_bytes(raw)
    with pytest.raises(DamagedError):
        SqliteStore(path)


def test_a_truncated_file_raises_damaged_error_when_read(path: Path, store: SqliteStore) -> None:
    ada = chain(500)
    take(store, ada.records)
    store.close()
    os.truncate(path, path.stat().st_size // 2)
    with pytest.raises(DamagedError):  # noqa: PT012  # SQLite may fail on open or on read
        broken = SqliteStore(path)
        try:
            broken.log(ada.public, None, 500)
        finally:
            broken.close()


@pytest.mark.parametrize("column", ["raw", "carried"])
def test_a_record_with_a_flipped_byte_raises_damaged_error_and_is_never_returned(
    path: Path, store: SqliteStore, column: str
) -> None:
    ada = chain(3)
    take(store, ada.records)
    row = store._db.execute(f"SELECT {column} FROM entries WHERE place & 255 = 2").fetchone()  # noqa: S608
    flipped = bytearray(row[0])
    flipped[-1] ^= 1
    store._db.execute(f"UPDATE entries SET {column} = ? WHERE place & 255 = 2", (flipped,))  # noqa: S608
    assert store.record_at(ada.public, 1) == ada.records[0]
    with pytest.raises(DamagedError):
        store.record_at(ada.public, 2)
    with pytest.raises(DamagedError):
        store.run(ada.public, 1, 3, 10**6)


def test_the_integrity_check_reports_a_head_beyond_the_last_stored_entry(
    store: SqliteStore,
) -> None:
    take(store, chain(3).records)
    assert store.integrity() == []
    store._db.execute("DELETE FROM entries WHERE place & 255 = 3")
    assert store.integrity() == ["chain 1 ends at 2, its head says 3"]


def test_a_newer_schema_is_refused_and_left_alone(path: Path, store: SqliteStore) -> None:
    store.close()
    connection = schema._sqlite3.connect(path)
    connection.execute(f"PRAGMA user_version={schema.VERSION + 1}")
    connection.close()
    for opens in (SqliteStore, SqliteReader.open):
        with pytest.raises(ConfigError, match="newer version of passby"):
            opens(path)


def test_another_applications_database_is_refused(path: Path) -> None:
    connection = schema._sqlite3.connect(path)
    connection.execute("CREATE TABLE mine (x)")
    connection.execute("PRAGMA user_version=1")
    connection.close()
    with pytest.raises(ConfigError, match="not a passby ledger"):
        SqliteStore(path)


def test_interrupted_migrations_resume_on_the_next_open(path: Path) -> None:
    connection = schema._sqlite3.connect(path)
    schema.migrations.apply(Database(connection), stop_before="m002_folds")
    connection.close()
    store = SqliteStore(path)
    take(store, chain(3).records)
    assert store.counts().entries == 3
    store.close()


def test_every_table_is_an_sqlite_strict_table(store: SqliteStore) -> None:
    tables = store._db.execute(
        "SELECT name, strict FROM pragma_table_list WHERE schema = 'main' AND type = 'table'"
        " AND name NOT LIKE 'sqlite%' AND name NOT LIKE '\\_sqlite%' ESCAPE '\\'"
    ).fetchall()
    assert len(tables) >= 10
    assert all(strict for _, strict in tables)


def test_a_missing_directory_raises_a_local_error(tmp_path: Path) -> None:
    for opens in (SqliteStore, SqliteReader.open):
        with pytest.raises(LocalError, match="Could not access the ledger"):
            opens(tmp_path / "nowhere" / "ledger.db")


def test_a_full_disk_loses_nothing_and_the_store_recovers(store: SqliteStore, path: Path) -> None:
    ada, bob = chain(50), chain(200, "bob")
    take(store, ada.records, durable=True)
    pages = store._db.execute("PRAGMA page_count").fetchone()[0]
    store._db.execute(f"PRAGMA max_page_count={pages + 2}")
    before = store.counts()
    for _ in range(3):
        with pytest.raises(LocalError, match="No disk space is left") as caught:
            take(store, bob.records)
        assert "The last change was not saved" in caught.value.message
    assert store.counts() == before
    assert store.log(ada.public, None, 99) == ada.records[::-1]
    store._db.execute("PRAGMA max_page_count=1000000")
    take(store, bob.records)
    assert store.counts().entries == 250
    assert store.integrity() == []
    store.close()
    again = SqliteStore(path)
    assert again.counts().entries == 250
    again.close()


def test_a_second_writer_gets_an_error_that_another_process_is_writing(
    path: Path, store: SqliteStore
) -> None:
    other = SqliteStore(path)
    other._db.execute("PRAGMA busy_timeout=0")
    store._db.execute("BEGIN IMMEDIATE")
    with pytest.raises(LocalError, match="Another process"):
        take(other, chain(2).records)
    store._db.execute("ROLLBACK")
    take(other, chain(2).records)
    other.close()


def test_a_reader_cannot_write(path: Path, store: SqliteStore) -> None:
    reader = SqliteReader.open(path)
    with pytest.raises(LocalError, match="Could not access the ledger"):
        reader._fetch_row("DELETE FROM entries RETURNING place")
    reader.close()


@pytest.mark.slow
def test_a_reader_in_another_thread_sees_whole_commits_only(path: Path, store: SqliteStore) -> None:
    """Each commit adds one entry to two chains, so a reader must find them equally long."""
    ada, bob = Author("ada"), Author("bob")
    seen: list[int] = []
    done = threading.Event()

    def read() -> None:
        reader = SqliteReader.open(path)
        while not done.is_set():
            heads = [head.seq for _, head in reader.heads()]
            assert len(set(heads)) <= 1
            seen.append(sum(heads))
        reader.close()

    failures: list[BaseException] = []

    def guarded() -> None:
        try:
            read()
        except BaseException as error:  # noqa: BLE001  # reported by the main thread
            failures.append(error)

    thread = threading.Thread(target=guarded)
    thread.start()
    try:
        for at in range(200):
            pair = [author.note() if at else author.genesis() for author in (ada, bob)]
            store.commit([admit(store.view(pair), pair, SignatureCheck.EACH)], durable=False)
    finally:
        done.set()
        thread.join()
    assert not failures
    assert seen == sorted(seen)


def test_writer_and_reader_report_the_new_entry_count_after_each_commit(
    path: Path, store: SqliteStore
) -> None:
    records = chain(4).records
    with closing(SqliteReader.open(path)) as reader:
        for at, record in enumerate(records, 1):
            assert reader.counts().entries == store.counts().entries == at - 1
            take(store, [record])
        assert reader.counts().entries == store.counts().entries == len(records)


def test_an_erased_payload_leaves_no_trace_in_the_database_files(
    path: Path, store: SqliteStore
) -> None:
    secret = b"\xad" + b"the secret sauce".replace(b" ", b"_")[:13]
    ada = Author("ada")
    ada.genesis()
    note = ada.note(secret)
    for _ in range(30):
        ada.note()
    take(store, ada.records)
    files = [path, path.with_name("ledger.db-wal")]
    assert any(secret in file.read_bytes() for file in files if file.exists())
    store.erase_payload(note.entry.id)
    assert not any(secret in file.read_bytes() for file in files if file.exists())


def test_past_the_limit_only_the_oldest_payload_erasures_of_deleted_chains_are_remembered(
    store, monkeypatch
):
    monkeypatch.setattr("passby.ledger.store_sqlite._ORPHANED_ERASURES_MAX", 1)
    authors = [Author(name) for name in ("ada", "bob", "cyd")]
    for author in authors:
        author.genesis()
        note = author.note(b"\x80")
        take(store, author.records)
        store.erase_payload(note.entry.id)
        store.forget([author.public])
    for author, payload in zip(authors, (None, b"\x80"), strict=False):
        take(store, author.records)
        assert store.record_at(author.public, 2).payload == payload


def test_a_commit_that_fails_midway_is_rolled_back_and_can_be_retried(store: SqliteStore) -> None:
    ada = chain(3)
    batch = admit(store.view(ada.records), ada.records, SignatureCheck.RUNS)
    store._db.execute(
        "CREATE TRIGGER no BEFORE UPDATE ON authors BEGIN SELECT raise(FAIL, 'x'); END"
    )
    with pytest.raises(DamagedError):
        store.commit([batch], durable=False)
    assert store.head(ada.public) is None
    assert store.counts().entries == 0
    store._db.execute("DROP TRIGGER no")
    store.commit([batch], durable=False)
    assert store.log(ada.public, None, 9) == ada.records[::-1]
