"""Partial chains in the store: what is kept, what is validated, and what an audit reports."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path

import pytest
from tests.ledger.authors import NOW_MS, Author, replace_stock
from tests.ledger.test_store_sqlite_data_loss import SCHEMAS, store_records

from passby.ledger.audit import audit
from passby.ledger.audit_chain import AuditExit, Severity
from passby.ledger.chain_tail import Allowance, Spliced, plan_splice, signed_runs
from passby.ledger.corruption_recovery import salvage, sound_to
from passby.ledger.schema import SEQ_MASK
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.store_types import PartialChain
from passby.ledger.write_batch import Appended
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.limits import RUN_MAX, SEQ_MAX
from passby.protocol.sync_messages import ENTRIES_MAX

TEN = Allowance(10)
ALL = Allowance(SEQ_MAX)


def writer(name: str, offers: int) -> Author:
    author = Author(name)
    author.genesis()
    for _ in range(offers):
        author.offer(5)
    return author


def splice(
    store: SqliteStore,
    author: Author,
    records: Sequence[Record],
    allowance: Allowance = TEN,
    own: Sequence[bytes] = (),
) -> Spliced | None:
    fetched = [Appended(record, record is records[-1]) for record in records]
    plan = plan_splice(store, author.records[0], fetched, allowance, own)
    return None if plan is None else store.splice(plan)


def seqs(store: SqliteStore, author: Author) -> list[int]:
    return sorted(record.entry.seq for record in store.log(author.public, None, SEQ_MASK))


def open_seqs(store: SqliteStore, author: Author) -> list[int]:
    return [lot.seq for lot in store.opened(NOW_MS) if lot.author == author.public]


def test_a_chain_over_its_quota_keeps_only_the_genesis_and_the_newest_entries(
    store: SqliteStore,
) -> None:
    ada = writer("ada", 30)
    ada.close(ada.records[1])
    ada.close(ada.records[29])
    splice(store, ada, ada.records[1:])
    assert seqs(store, ada) == [1, *range(25, 34)]
    assert open_seqs(store, ada) == [25, 26, 27, 28, 29, 31]
    assert store.partial_chains() == {ada.public: PartialChain(skipped_to=24)}
    assert sound_to(store, ada.public) == 33
    report = audit(store, NOW_MS, signatures=True)
    assert (report.exit_code, report.verified) == (AuditExit.CLEAN, 10)
    (note,) = report.findings
    assert note.severity is Severity.NOTED
    assert f"passby neighbour vouch {ada.public.hex()[:12]}" in note.text


def test_the_genesis_entry_counts_towards_the_byte_quota_of_a_partial_chain(
    store: SqliteStore,
) -> None:
    ada = writer("ada", 30)
    size = sum(record.size for record in (ada.records[0], *ada.records[-4:]))
    splice(store, ada, ada.records[1:], Allowance(10, size))
    assert store.footprint(ada.public).size == size


def test_a_partial_chain_accepts_stock_changes_to_an_offer_in_its_skipped_range(
    store: SqliteStore,
) -> None:
    ada = writer("ada", 30)
    splice(store, ada, ada.records[20:])
    reserve = ada.reserve(ada.records[1], 2)
    store_records(store, [reserve, ada.release(ada.records[1], reserve), ada.close(ada.records[1])])
    assert seqs(store, ada)[-1] == 34
    assert store.frozen() == {}


@pytest.mark.slow
def test_backfilling_a_partial_chain_gives_the_same_ledger_as_fetching_it_in_order(
    store: SqliteStore, tmp_path: Path
) -> None:
    ada = writer("ada", 600)
    ada.adjust(ada.records[1], -2)
    ada.close(ada.records[300])
    splice(store, ada, ada.records[-9:])
    assert splice(store, ada, ada.records[1:-20], ALL) is None
    splice(store, ada, ada.records[200:-9], ALL)
    spliced = splice(store, ada, ada.records[1:200], ALL)
    assert spliced is not None
    assert [member.record for member in spliced.batch.appended] == ada.records[1:200]
    assert store.partial_chains() == {}
    with closing(SqliteStore(tmp_path / "forwards.db")) as forwards:
        store_records(forwards, ada.records)
        assert store.derived(ada.public) == forwards.derived(ada.public)
    assert audit(store, NOW_MS, signatures=True).findings == []


def test_a_stock_violation_in_a_partial_chain_is_proven_once_the_offer_is_backfilled(
    store: SqliteStore,
) -> None:
    ada = writer("ada", 30)
    ada.reserve(ada.records[1], 2)
    replace_stock(ada, 31, remaining=5)
    splice(store, ada, ada.records[-9:])
    assert store.frozen() == {}
    splice(store, ada, ada.records[1:-9], ALL)
    assert store.frozen() == {ada.public: 32}
    assert audit(store, NOW_MS).exit_code is AuditExit.PROVEN


def test_only_the_genesis_is_stored_if_the_fetched_tail_starts_with_a_stock_violation(
    store: SqliteStore,
) -> None:
    ada = writer("ada", 30)
    ada.append_entry(EntryType.OFFER, b"\x80", stock=(32, 0, 0, 5, 9, 0), facts=(1, 1))
    splice(store, ada, ada.records[-1:])
    assert seqs(store, ada) == [1]
    assert store.integrity() == []
    assert audit(store, NOW_MS).exit_code is AuditExit.PROVEN


def test_entries_from_another_fork_branch_are_not_added_to_a_partial_chain(
    store: SqliteStore,
) -> None:
    ada = writer("ada", 30)
    splice(store, ada, ada.records[1:])
    other = ada.fork(30)
    for _ in range(5):
        other.note()
    assert splice(store, ada, other.records[-6:]) is None


def test_trimming_a_chain_keeps_the_entries_of_the_users_own_trade_but_unlists_its_offers(
    store: SqliteStore,
) -> None:
    ada, me, bo = writer("ada", 2), writer("me", 0), writer("bo", 0)
    mine, theirs = me.propose(ada.records[1]), bo.propose(ada.records[2])
    ada.reserve(ada.records[1], 1, mine.entry.id)
    ada.reserve(ada.records[2], 1, theirs.entry.id)
    store_records(store, [*ada.records, *me.records, *bo.records])
    for _ in range(2):
        splice(store, ada, [ada.note() for _ in range(20)], own=[me.public])
    assert seqs(store, ada) == [1, 2, 4, *range(37, 46)]
    for _ in range(2):
        assert open_seqs(store, ada) == []
        assert len(store.trade(mine.entry.id)) == 2
        assert audit(store, NOW_MS, signatures=True).exit_code is AuditExit.CLEAN
        store.rebuild()


def test_an_erased_payload_stays_erased_when_a_partial_chain_gets_newer_entries(
    store: SqliteStore,
) -> None:
    ada = writer("ada", 30)
    splice(store, ada, ada.records[1:])
    store.erase_payload(ada.records[-1].entry.id)
    splice(store, ada, [ada.note()])
    assert store.erased(ada.public) == {31}
    assert audit(store, NOW_MS).exit_code is AuditExit.CLEAN


def test_the_audit_reports_an_entry_deleted_from_a_partial_chain_as_missing(
    store: SqliteStore,
) -> None:
    ada = writer("ada", 30)
    splice(store, ada, ada.records[1:])
    store._db.execute("DELETE FROM entries WHERE place & ? = 23", (SEQ_MASK,))
    assert audit(store, NOW_MS).missing == 1


@pytest.mark.parametrize(("after_seq", "left"), [(25, [1, 23, 24, 25]), (22, [])])
def test_truncating_a_partial_chain_deletes_it_entirely_if_none_of_its_tail_remains(
    store: SqliteStore, after_seq: int, left: list[int]
) -> None:
    ada = writer("ada", 30)
    splice(store, ada, ada.records[1:])
    store.cut(ada.public, after_seq, "test")
    assert seqs(store, ada) == left
    assert bool(store.skipped_to(ada.public)) == bool(left)


def test_the_audit_of_a_partial_chain_with_a_huge_seq_checks_only_the_stored_entries(
    store: SqliteStore,
) -> None:
    ada = writer("ada", 0)
    splice(store, ada, [ada.append_entry(200, seq=SEQ_MAX - 1, prev=bytes(32))])
    assert audit(store, NOW_MS).verified == 2


def test_a_chain_tail_is_split_into_frame_sized_batches_that_end_in_a_verified_signature() -> None:
    ada = writer("ada", 0)
    records = [ada.note(bytes(3000 if number < 200 else 1)) for number in range(600)]
    runs = list(signed_runs([Appended(record, record.entry.seq % 50 == 1) for record in records]))
    assert [record for run in runs for record in run] == records
    for run in runs:
        assert run[-1].entry.seq % 50 == 1
        assert len(run) <= RUN_MAX
        assert sum(record.size for record in run) <= ENTRIES_MAX


def test_a_sample_database_with_partial_chains_opens_and_passes_the_audit(tmp_path: Path) -> None:
    shutil.copy(SCHEMAS / "partial.12.db", tmp_path / "ledger.db")
    with closing(SqliteStore(tmp_path / "ledger.db")) as store:
        assert store.partial_chains() == {
            Author("ada").public: PartialChain(skipped_to=22),
            Author("bo").public: PartialChain(known_to=9),
        }
        assert audit(store, NOW_MS, signatures=True).exit_code is AuditExit.CLEAN


@pytest.mark.parametrize("trick", ["breach in a new tail", "older breach", "second genesis"])
def test_fetching_invalid_entries_of_a_partial_chain_does_not_erase_the_users_trade(
    store: SqliteStore, trick: str
) -> None:
    ada, me = writer("ada", 0), writer("me", 0)
    genesis = ada.records[0]
    if trick == "second genesis":
        ada = ada.fork(1)
        ada.note()
    elif trick == "older breach":
        ada.append_entry(EntryType.OFFER, b"\x80", stock=(2, 0, 0, 5, 9, 0), facts=(1, 1))
    for _ in range(20):
        ada.note()
    ada.records[0] = genesis
    lot = ada.offer(5)
    proposal = me.propose(lot).entry.id
    ada.reserve(lot, 1, proposal)
    store_records(store, me.records)
    splice(store, ada, ada.records[-9:])
    before = seqs(store, ada)
    if trick == "breach in a new tail":
        for _ in range(20):
            ada.note()
        seq = len(ada.records) + 1
        fetched = [
            ada.append_entry(EntryType.OFFER, b"\x80", stock=(seq, 0, 0, 5, 9, 0), facts=(1, 1))
        ]
    else:
        fetched = ada.records[1:-9]
    splice(store, ada, fetched, ALL, own=[me.public])
    assert seqs(store, ada) == before
    assert len(store.trade(proposal)) == 2
    is_proven = trick != "second genesis"
    assert (ada.public in store.frozen()) is is_proven
    assert audit(store, NOW_MS).exit_code is (AuditExit.PROVEN if is_proven else AuditExit.CLEAN)


def test_salvaging_a_ledger_keeps_partial_chains_and_the_users_trades(tmp_path: Path) -> None:
    ada, me = writer("ada", 1), writer("me", 0)
    proposal = me.propose(ada.records[1]).entry.id
    ada.reserve(ada.records[1], 1, proposal)
    with closing(SqliteStore(tmp_path / "old.db")) as old:
        store_records(old, [*ada.records, *me.records])
        splice(old, ada, [ada.note() for _ in range(20)], own=[me.public])
        old.note_newer_entry(ada.public, 99)
    assert salvage(tmp_path / "old.db", tmp_path / "new.db").entries == 14
    with closing(SqliteStore(tmp_path / "new.db")) as new:
        assert open_seqs(new, ada) == []
        assert seqs(new, ada) == [1, 2, 3, *range(15, 24)]
        assert new.partial_chains() == {ada.public: PartialChain(14, 99)}
        assert audit(new, NOW_MS, signatures=True).exit_code is AuditExit.CLEAN


@pytest.mark.parametrize(
    ("partial", "exit_code"), [("seller", AuditExit.CLEAN), ("bystander", AuditExit.INCOMPLETE)]
)
def test_the_audit_tolerates_a_missing_trade_entry_only_if_a_partys_chain_is_partial(
    store: SqliteStore, partial: str, exit_code: AuditExit
) -> None:
    seller, bystander = writer("seller", 30), writer("bystander", 30)
    buyer, lot = writer("buyer", 0), seller.records[-1]
    # The commit refers to a confirmation that is stored nowhere.
    seller.commit(seller.reserve(lot, 1, buyer.propose(lot).entry.id))
    store_records(store, buyer.records)
    for name, author in (("seller", seller), ("bystander", bystander)):
        splice(store, author, author.records[1:], TEN if name == partial else ALL)
    assert audit(store, NOW_MS).exit_code is exit_code
