"""Erasing, setting aside, backing up, migrating and salvaging ledger data."""

from __future__ import annotations

import shutil
import sqlite3
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest
from tests.ledger.authors import NOW_MS, SALT, Author, hash_of
from tests.ledger.model_store import ModelStore

from passby.ledger import schema
from passby.ledger.audit import audit
from passby.ledger.audit_chain import AuditExit
from passby.ledger.corruption_recovery import salvage, sound_to
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import SqliteReader, SqliteStore
from passby.ledger.store_types import ABANDONED, Derived
from passby.ledger.write_batch import ListedRow, NoteChanges
from passby.protocol.entry import Record
from passby.protocol.errors import ConfigError, RefusedError

SCHEMAS = Path(__file__).parent / "schemas"


@pytest.fixture(params=["memory", "sqlite"])
def store(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[SqliteStore]:
    made: SqliteStore = (
        ModelStore() if request.param == "memory" else SqliteStore(tmp_path / "l.db")
    )
    yield made
    made.close()


@pytest.fixture
def sqlite(tmp_path: Path) -> Iterator[SqliteStore]:
    made = SqliteStore(tmp_path / "ledger.db")
    yield made
    made.close()


def store_records(
    store: SqliteStore, records: Sequence[Record], check: SignatureCheck = SignatureCheck.EACH
) -> None:
    store.commit([admit(store.view(records), records, check)], durable=False)


def busy(name: str = "ada") -> Author:
    author = Author(name)
    author.genesis()
    lot = author.offer(100)
    first, second = author.reserve(lot, 10), author.reserve(lot, 20)
    author.release(lot, first)
    author.request()
    author.propose(lot)
    author.handover(lot, second, 15, author.commit(second))
    author.note()
    author.vouch(hash_of("friend"))
    return author


# --- erased and never arrived ----------------------------------------------------------


def test_erased_payloads_are_distinguished_from_those_that_never_arrived(
    store: SqliteStore,
) -> None:
    ada = busy()
    bare = [Record(r.entry) if r.entry.seq == 6 else r for r in ada.records]
    store_records(store, bare)
    assert store.erase_payload(ada.records[1].entry.id)
    assert store.erased(ada.public) == {2}
    report = audit(store, NOW_MS)
    assert (report.erased, report.unsent) == (1, 1)
    # Neither missing payload causes a finding. The findings are for two trades without a proposal.
    assert [(finding.text, finding.author) for finding in report.findings] == 2 * [
        ("the trade's proposal is missing", ada.public)
    ]


def test_entries_after_a_corrupt_entry_can_be_restored_once_it_is_refetched(tmp_path: Path) -> None:
    ada, store = busy(), SqliteStore(tmp_path / "l.db")
    store_records(store, ada.records)
    whole = store.derived(ada.public)
    # Entries 4 and 7 are corrupt. An erased payload is not restored.
    store.erase_payload(ada.records[5].entry.id)
    for seq in (4, 7):
        store._db.execute("UPDATE entries SET raw = zeroblob(90) WHERE place & 255 = ?", (seq,))
    store.cut(ada.public, 3, "damaged")
    assert store.restorable_records(9) == []
    store_records(store, ada.records[3:4])
    assert [record.entry.seq for record in store.restorable_records(1)] == [5]
    found = store.restorable_records(9)
    assert [record.entry.id for record in found] == [one.entry.id for one in ada.records[4:6]]
    assert found[1].payload is None
    store_records(store, found)
    assert store.restorable_records(9) == []
    store_records(store, ada.records[6:7])
    store_records(store, store.restorable_records(9))
    assert store.derived(ada.public) == whole
    assert store.erased(ada.public) == {6}
    # A chain truncated to zero entries can still be restored, but a deleted chain cannot.
    store.cut(ada.public, 0, "damaged")
    assert store.restorable_records(9) != []
    store.forget([ada.public])
    assert store.restorable_records(9) == []
    store.close()


def test_an_abandoned_or_conflicting_branch_is_not_restored(tmp_path: Path) -> None:
    ada, store = busy(), SqliteStore(tmp_path / "l.db")
    store_records(store, ada.records)
    store.cut(ada.public, 3, ABANDONED)
    assert store.restorable_records(9) == []
    store_records(store, ada.records[3:])
    store.cut(ada.public, 4, "damaged")
    assert store.restorable_records(9) != []
    store.cut(ada.public, 2, "damaged")
    other = ada.fork(3)
    store_records(store, [other.note() for _ in range(2)])
    assert store.restorable_records(9) == []
    store.close()


def test_an_erased_payload_is_never_stored_again(store: SqliteStore) -> None:
    ada = busy()
    store_records(store, ada.records)
    offer = ada.records[1]
    store.erase_payload(offer.entry.id)
    store_records(store, [offer])
    assert offer.payload is not None
    assert not store.add_payload(offer.entry.id, SALT, offer.payload)
    # The payload stays erased even if the whole chain is set aside and fetched again.
    store.cut(ada.public, 0, "a test")
    assert store.head(ada.public) is None
    store_records(store, ada.records)
    held = store.record(offer.entry.id)
    assert held is not None
    assert held.payload is None
    assert store.erased(ada.public) == {2}


# --- derived data and truncation -------------------------------------------------------


def test_the_sqlite_store_and_the_model_store_derive_the_same_data_from_a_chain(
    tmp_path: Path,
) -> None:
    ada = busy()
    stores: list[SqliteStore] = [ModelStore(), SqliteStore(tmp_path / "l.db")]
    for each in stores:
        store_records(each, ada.records)
    found = [each.derived(ada.public) for each in stores]
    assert found[0] == found[1]
    assert set(found[0].lots) == {2}
    assert set(found[0].reserves) == {3, 4}
    assert set(found[0].until_ms) == {2, 6}
    assert set(found[0].proposes) == {7}
    assert stores[0].derived(b"s" * 32) == stores[1].derived(b"s" * 32) == Derived()


@pytest.mark.parametrize("after_seq", [0, 1, 3, 5, 8])
def test_entries_cut_off_a_chain_are_removed_and_can_be_stored_again(
    store: SqliteStore, after_seq: int
) -> None:
    ada, bob = busy(), busy("bob")
    for author in (ada, bob):
        store_records(store, author.records)
    whole = store.derived(ada.public)
    other = store.derived(bob.public)
    store.cut(ada.public, after_seq, "a test")
    head = store.head(ada.public)
    assert (head.seq if head is not None else 0) == after_seq
    assert store.record_at(ada.public, after_seq + 1) is None
    assert store.record(ada.records[after_seq].entry.id) is None
    assert all(seq <= after_seq for seq in store.derived(ada.public).lots)
    assert store.derived(bob.public) == other
    assert store.integrity() == []
    store_records(store, ada.records[after_seq:], SignatureCheck.RUNS)
    assert store.derived(ada.public) == whole
    assert store.log(ada.public, None, 99) == ada.records[::-1]


def test_the_intact_prefix_of_a_chain_ends_just_before_the_first_corrupt_entry(
    sqlite: SqliteStore,
) -> None:
    ada = busy()
    store_records(sqlite, ada.records)
    assert sound_to(sqlite, ada.public) == len(ada.records)
    place = sqlite._number(ada.public)
    assert place is not None
    for seq in (9, 5, 1):
        raw = bytearray(ada.records[seq - 1].entry.raw)
        raw[-1] ^= 1
        sqlite._db.execute(
            "UPDATE entries SET raw = ? WHERE place = ?", (bytes(raw), place << 32 | seq)
        )
        assert sound_to(sqlite, ada.public) == seq - 1


def test_the_audit_reports_an_sqlite_index_with_missing_rows_as_corruption(
    sqlite: SqliteStore,
) -> None:
    ada = busy()
    store_records(sqlite, ada.records)
    before = audit(sqlite, NOW_MS)
    (index,) = sqlite._fetch_row(
        "SELECT name FROM sqlite_schema"
        " WHERE tbl_name = 'entries' AND sql LIKE '%id8%' AND type = 'index'"
    )
    sqlite._db.execute("PRAGMA writable_schema = ON")
    sqlite._db.execute(
        "UPDATE sqlite_schema SET sql = sql || ' WHERE place < 0' WHERE name = ?", (index,)
    )
    sqlite._db.execute("PRAGMA writable_schema = RESET")
    sqlite._db.execute("REINDEX")
    sqlite._db.execute("PRAGMA writable_schema = ON")
    sqlite._db.execute(
        "UPDATE sqlite_schema SET sql = replace(sql, ' WHERE place < 0', '') WHERE name = ?",
        (index,),
    )
    sqlite._db.execute("PRAGMA writable_schema = RESET")
    after = audit(sqlite, NOW_MS)
    assert before.exit_code is not AuditExit.CORRUPT
    assert after.exit_code is AuditExit.CORRUPT


# --- backups ---------------------------------------------------------------------------


def test_a_backup_made_between_writes_is_a_single_consistent_file(
    sqlite: SqliteStore, tmp_path: Path
) -> None:
    ada = busy()
    store_records(sqlite, ada.records[:5])
    copy = tmp_path / "copy.db"
    reader = SqliteReader.open(sqlite.path)
    sqlite.backup_to(copy)
    store_records(sqlite, ada.records[5:])
    assert not copy.with_name("copy.db-wal").exists()
    held = SqliteReader.open(copy)
    head = held.head(ada.public)
    assert head is not None
    assert head.seq == 5
    assert held.integrity() == []
    held.close()
    reader.close()
    with pytest.raises(RefusedError, match="already exists"):
        sqlite.backup_to(copy)


# --- schema versions -------------------------------------------------------------------


@pytest.mark.parametrize("file", sorted(SCHEMAS.glob("[0-9]*.db")), ids=lambda file: file.stem)
def test_a_ledger_of_every_released_schema_migrates_to_the_current_one(
    file: Path, tmp_path: Path
) -> None:
    path = tmp_path / "ledger.db"
    shutil.copy(file, path)
    if int(file.stem) < schema.READABLE_FROM:
        with pytest.raises(ConfigError, match="older version of passby"):
            SqliteReader.open(path)
    else:
        reader = SqliteReader.open(path)
        assert audit(reader, NOW_MS).exit_code is not AuditExit.CORRUPT
        reader.close()
    store = SqliteStore(path)
    assert schema.pragma_number(store._db, "user_version") == schema.VERSION
    made = SqliteStore(tmp_path / "made.db")
    tables = "SELECT sql FROM sqlite_schema WHERE type IN ('table', 'index') AND sql NOT NULL"
    assert sorted(made._all(tables)) == sorted(store._all(tables))
    made.close()
    assert store.integrity() == []
    held = [record for author, _ in store.heads() for record in store.log(author, None, 99)]
    assert held
    assert sum(len(store.erased(author)) for author, _ in store.heads()) == 1
    before = audit(store, NOW_MS)
    assert before.exit_code is not AuditExit.CORRUPT
    assert (before.erased, before.unsent) == (1, 0)
    spoken = store.spoken_since(0)
    assert spoken
    store.rebuild()
    assert audit(store, NOW_MS).findings == before.findings
    assert {pair[1:] for pair in store.spoken_since(0)} == {pair[1:] for pair in spoken}
    # The migrated ledger accepts new entries.
    store_records(store, busy("new").records)
    store.close()


def test_there_is_a_sample_file_for_every_released_schema() -> None:
    versions = {int(file.stem) for file in SCHEMAS.glob("[0-9]*.db")}
    assert versions == {2, 4, 9, 10, 11}
    for file in SCHEMAS.glob("[0-9]*.db"):
        with sqlite3.connect(f"file:{file}?mode=ro&immutable=1", uri=True) as connection:
            assert connection.execute("PRAGMA user_version").fetchone() == (int(file.stem),)
        connection.close()


def test_a_ledger_from_a_newer_version_is_refused_and_left_alone(tmp_path: Path) -> None:
    path = tmp_path / "ledger.db"
    store = SqliteStore(path)
    store._db.execute(f"PRAGMA user_version = {schema.VERSION + 1}")
    store.close()
    before = path.read_bytes()
    for opener in (SqliteStore, SqliteReader.open):
        with pytest.raises(ConfigError, match="newer version of passby"):
            opener(path)
    assert path.read_bytes() == before


# --- salvage ---------------------------------------------------------------------------


def test_salvaging_a_ledger_preserves_fraud_proofs_and_records_of_erased_payloads(
    tmp_path: Path,
) -> None:
    store = SqliteStore(tmp_path / "old.db")
    ada = busy()
    fork = ada.fork(6)
    fork.note(None)
    store_records(store, ada.records)
    store_records(store, fork.records[5:])
    store.erase_payload(ada.records[1].entry.id)
    store.note_known({ada.public: NOW_MS})
    rows = {("shop.csv", "Käse"): ListedRow(ada.records[1].entry.id, "digest", 6, NOW_MS)}
    store.note(NoteChanges(rows=rows))
    assert store.frozen() == {ada.public: 6}
    evidence, records = store.evidence(), store.log(ada.public, None, 99)
    store.close()
    found = salvage(tmp_path / "old.db", tmp_path / "new.db")
    assert (found.entries, found.unreadable) == (len(ada.records), 0)
    fresh = SqliteStore(tmp_path / "new.db")
    assert fresh.evidence() == evidence
    assert fresh.frozen() == {ada.public: 6}
    assert fresh.log(ada.public, None, 99) == records
    assert fresh.erased(ada.public) == {2}
    assert fresh.known_since(ada.public) == NOW_MS
    assert fresh.listed_rows() == rows
    fresh.close()
