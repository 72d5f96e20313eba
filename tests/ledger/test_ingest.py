"""Validation of records from peers: each verdict, and the resulting batch."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import chain, combinations

import msgspec
import pytest
from tests.ledger.authors import Author, replace_stock

from passby.ledger.fraud_proof import prove_evidence
from passby.ledger.ingest import SIGNATURES_SPREAD_MIN, SignatureCheck, admit, runs
from passby.ledger.store_sqlite import MemoryStore
from passby.ledger.validation_verdicts import (
    Append,
    Breach,
    ChainRule,
    Duplicate,
    Fork,
    Frozen,
    Missing,
    Outcome,
    ProofTopic,
    Rejected,
)
from passby.ledger.write_batch import Batch
from passby.node.storage.writer_tasks import parallel_map
from passby.protocol.entry import Entry, Record
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import verify
from passby.protocol.limits import RUN_MAX
from passby.protocol.stock_accounting import StockRule


def take(
    store: MemoryStore, records: Sequence[Record], check: SignatureCheck = SignatureCheck.EACH
) -> Batch:
    batch = admit(store.view(records), records, check)
    store.commit([batch], durable=False)
    return batch


def kinds(outcomes: Sequence[Outcome]) -> list[type]:
    return [type(outcome) for outcome in outcomes]


def unsigned(record: Record) -> Record:
    """Return the record with an invalid signature, as a relay could forge it."""
    raw = b"\x01" * 64 + record.entry.raw[64:]
    return Record(Entry(raw, record.entry.id, record.entry.body), record.salt, record.payload)


@pytest.fixture
def store() -> MemoryStore:
    return MemoryStore()


@pytest.fixture
def ada() -> Author:
    """Return an author with twelve entries, whose listing goes through every stock operation."""
    ada = Author("ada")
    ada.genesis()
    lot = ada.offer(100)
    first, second = ada.reserve(lot, 40), ada.reserve(lot, 10)
    ada.note()
    ada.release(lot, second)
    ada.adjust(lot, -5)
    commit = ada.commit(first)
    ada.handover(lot, first, 30, commit)
    ada.adjust(lot, 7)
    ada.close(lot)
    ada.note()
    return ada


@pytest.mark.parametrize("check", list(SignatureCheck))
def test_a_valid_chain_is_appended_in_one_batch(
    store: MemoryStore, ada: Author, check: SignatureCheck
) -> None:
    batch = take(store, ada.records, check)
    assert kinds(batch.outcomes) == [Append] * 12
    head = store.head(ada.public)
    assert head is not None
    assert (head.seq, head.id) == (12, ada.records[-1].entry.id)
    lot = store.lot(ada.records[1].entry.id)
    assert lot is not None
    assert lot.closed
    assert store.frozen() == {}


@pytest.mark.parametrize("check", list(SignatureCheck))
def test_entries_received_again_are_reported_as_duplicates_and_not_appended(
    store: MemoryStore, ada: Author, check: SignatureCheck
) -> None:
    take(store, ada.records)
    batch = take(store, ada.records, check)
    assert kinds(batch.outcomes) == [Duplicate] * 12
    assert batch.appended == []
    assert batch.heads == {}


def test_the_same_entry_with_another_signature_is_not_a_fork(
    store: MemoryStore, ada: Author
) -> None:
    take(store, ada.records)
    assert kinds(take(store, [unsigned(ada.records[4])]).outcomes) == [Duplicate]


@pytest.mark.parametrize("check", list(SignatureCheck))
def test_entries_that_arrive_after_a_gap_report_the_missing_range_of_the_chain(
    store: MemoryStore, ada: Author, check: SignatureCheck
) -> None:
    take(store, ada.records[:3])
    batch = take(store, ada.records[5:7], check)
    assert batch.outcomes == [Missing(ada.public, 4, 5), Missing(ada.public, 4, 6)]


def test_an_entry_from_the_middle_of_an_unknown_chain_reports_all_earlier_entries_as_missing(
    store: MemoryStore, ada: Author
) -> None:
    assert take(store, ada.records[5:6]).outcomes == [Missing(ada.public, 1, 5)]


@pytest.mark.parametrize("check", list(SignatureCheck))
def test_two_entries_at_one_seq_freeze_the_chain_and_are_stored_as_evidence_of_a_fork(
    store: MemoryStore, ada: Author, check: SignatureCheck
) -> None:
    other = ada.fork(5)
    other.note(b"\x81\xa1a\x01")
    take(store, ada.records[:8])
    batch = take(store, other.records[4:], check)
    assert batch.outcomes == [
        Fork(ada.public, 5, ada.records[4].entry.id, other.records[4].entry.id)
    ]
    assert store.frozen() == {ada.public: 5}
    (evidence,) = store.evidence()
    assert evidence.proof == ProofTopic.FORK
    assert {entry.id for element in evidence.elements for entry in element} == {
        ada.records[4].entry.id,
        other.records[4].entry.id,
    }


def test_no_further_entries_of_a_frozen_author_are_appended(
    store: MemoryStore, ada: Author
) -> None:
    other = ada.fork(5)
    other.note(b"\x81\xa1a\x01")
    take(store, ada.records[:8])
    take(store, other.records[4:])
    assert take(store, ada.records[8:9]).outcomes == [Frozen(ada.public, 5)]
    assert len(store.log(ada.public, None, 100)) == 8


def test_evidence_of_an_earlier_fork_replaces_the_evidence_of_a_later_one(
    store: MemoryStore, ada: Author
) -> None:
    take(store, ada.records)
    for at in (8, 3, 5):
        other = ada.fork(at)
        other.note(b"\x81\xa1a\x01")
        take(store, other.records[-1:])
    assert store.frozen() == {ada.public: 3}
    assert [found.seq for found in store.evidence()] == [3]


def test_a_fork_is_detected_when_both_branches_arrive_in_the_same_frame(
    store: MemoryStore, ada: Author
) -> None:
    other = ada.fork(5)
    other.note(b"\x81\xa1a\x01")
    batch = take(store, [*ada.records[:8], *other.records[4:]], SignatureCheck.RUNS)
    assert kinds(batch.outcomes) == [Append] * 8 + [Fork]
    assert store.frozen() == {ada.public: 5}


def test_an_entry_that_links_to_an_unknown_predecessor_reports_the_predecessor_as_missing(
    store: MemoryStore, ada: Author
) -> None:
    other = ada.fork(5)
    other.note(b"\x81\xa1a\x01")
    other.note()
    take(store, ada.records[:5])
    assert take(store, other.records[5:]).outcomes == [Missing(ada.public, 5, 5)]
    assert kinds(take(store, other.records[4:5]).outcomes) == [Fork]


def test_an_entry_dated_before_its_predecessor_freezes_the_chain_with_both_as_evidence(
    store: MemoryStore,
) -> None:
    bob = Author("bob")
    first = bob.genesis()
    bob.append_entry(200, at_ms=first.entry.at_ms - 1)
    bob.note()
    batch = take(store, bob.records, SignatureCheck.RUNS)
    assert batch.outcomes[1] == Breach(bob.public, ChainRule.TIME, (1, 2))
    assert kinds(batch.outcomes) == [Append, Breach, Frozen]
    (evidence,) = store.evidence(bob.public)
    assert [element[0].seq for element in evidence.elements] == [1, 2]
    assert store.frozen() == {bob.public: 2}


def test_an_entry_may_have_the_same_timestamp_as_its_predecessor(store: MemoryStore) -> None:
    bob = Author("bob")
    first = bob.genesis()
    bob.append_entry(200, at_ms=first.entry.at_ms)
    assert kinds(take(store, bob.records).outcomes) == [Append, Append]


@pytest.mark.parametrize("check", list(SignatureCheck))
def test_an_oversold_listing_freezes_its_author_and_keeps_the_earlier_entries(
    store: MemoryStore, check: SignatureCheck
) -> None:
    bob = Author("bob")
    bob.genesis()
    lot = bob.offer(100)
    bob.reserve(lot, 60)
    bob.reserve(lot, 40)
    replace_stock(bob, -1, amount=60, remaining=0)
    bob.note()
    batch = take(store, bob.records, check)
    assert kinds(batch.outcomes) == [Append, Append, Append, Breach, Frozen]
    assert batch.outcomes[3] == Breach(bob.public, StockRule.ARITHMETIC, (3, 4))
    assert store.head(bob.public) is not None
    assert len(store.log(bob.public, None, 9)) == 3
    (evidence,) = store.evidence()
    assert evidence.proof == ProofTopic.STOCK
    assert [[entry.seq for entry in element] for element in evidence.elements] == [[3], [4]]


def test_releasing_a_reservation_twice_is_a_violation_with_both_entries_as_evidence(
    store: MemoryStore,
) -> None:
    bob = Author("bob")
    bob.genesis()
    lot = bob.offer(100)
    first = bob.reserve(lot, 30)
    bob.reserve(lot, 60)
    bob.release(lot, first)
    bob.release(lot, first)
    batch = take(store, bob.records)
    assert batch.outcomes[-1] == Breach(bob.public, StockRule.RESOLVED, (5, 6))


def test_a_bad_signature_in_a_gossip_batch_rejects_only_that_record(
    store: MemoryStore, ada: Author
) -> None:
    records = [*ada.records[:3], unsigned(ada.records[3])]
    batch = take(store, records)
    assert kinds(batch.outcomes) == [Append] * 3 + [Rejected]
    rejected = batch.outcomes[3]
    assert isinstance(rejected, Rejected)
    assert rejected.error.code == Code.BAD_SIGNATURE


@pytest.mark.parametrize("check", [SignatureCheck.EACH, SignatureCheck.RUNS])
def test_parallel_signature_checks_give_the_same_verdicts_as_sequential_ones(
    check: SignatureCheck,
) -> None:
    authors = [Author(f"author {number}") for number in range(2 * SIGNATURES_SPREAD_MIN)]
    for author in authors:
        author.genesis()
        author.note()
    held = MemoryStore()
    take(held, [record for author in authors[:4] for record in author.records])
    records = [author.records[at] for at in (0, 1) for author in authors]
    # A duplicate, a fork, a gap, a chain that occurs twice and, for gossip, a bad signature.
    records += [authors[3].fork(2).note(b"\x81\x01\x02"), authors[4].note(), authors[0].records[1]]
    records.append(authors[5].fork(2).request())
    authors[6].note()
    records.append(authors[6].note())
    if check is SignatureCheck.EACH:
        records[9] = unsigned(records[9])
    spread: list[Entry] = []

    def counted(work: Callable[[Entry], bool], entries: Sequence[Entry]) -> list[bool]:
        spread.extend(entries)
        return parallel_map(work, entries)

    in_turn = admit(held.view(records), records, check)
    # Exceptions compare by identity, so compare the batches by their repr.
    assert repr(admit(held.view(records), records, check, counted)) == repr(in_turn)
    assert {Append, Duplicate, Fork, Missing} <= set(kinds(in_turn.outcomes))
    assert len(spread) > SIGNATURES_SPREAD_MIN


def test_a_parallel_check_refuses_a_frame_with_one_bad_signature(store: MemoryStore) -> None:
    records = [Author(f"author {number}").genesis() for number in range(2 * SIGNATURES_SPREAD_MIN)]
    records[-1] = unsigned(records[-1])
    with pytest.raises(RemoteError) as caught:
        admit(store.view(records), records, SignatureCheck.RUNS, parallel_map)
    assert caught.value.code is Code.BAD_SIGNATURE


def test_hash_linked_entries_are_accepted_even_if_only_the_last_has_a_valid_signature(
    store: MemoryStore, ada: Author
) -> None:
    records = [*map(unsigned, ada.records[:-1]), ada.records[-1]]
    batch = take(store, records, SignatureCheck.RUNS)
    assert kinds(batch.outcomes) == [Append] * 12
    assert [appended.checked for appended in batch.appended] == [False] * 11 + [True]
    assert store.run(ada.public, 1, 3, 10**6)[-1].entry.seq == 12


def test_a_whole_sync_frame_is_refused_if_one_authors_last_entry_has_an_invalid_signature(
    store: MemoryStore, ada: Author
) -> None:
    bob = Author("bob")
    bob.genesis()
    records = [*bob.records, *ada.records[:-1], unsigned(ada.records[-1])]
    with pytest.raises(RemoteError) as caught:
        take(store, records, SignatureCheck.RUNS)
    assert caught.value.code == Code.BAD_SIGNATURE
    assert store.counts().entries == 0


@pytest.mark.parametrize("held", [1, 5, 11])
def test_only_the_new_entries_of_a_partly_stored_batch_are_appended(
    store: MemoryStore, ada: Author, held: int
) -> None:
    take(store, ada.records[:held])
    records = [*map(unsigned, ada.records[:-1]), ada.records[-1]]
    batch = take(store, records, SignatureCheck.RUNS)
    assert kinds(batch.outcomes) == [Duplicate] * held + [Append] * (12 - held)


def test_a_gap_splits_entries_into_two_batches_that_must_each_end_in_a_valid_signature(
    store: MemoryStore, ada: Author
) -> None:
    records = [*ada.records[:3], *ada.records[4:]]
    assert [len(run) for run in runs(records)] == [3, 8]
    swapped = [unsigned(record) if record is records[2] else record for record in records]
    with pytest.raises(RemoteError):
        take(store, swapped, SignatureCheck.RUNS)


def test_a_chain_with_more_entries_than_one_signature_may_cover_is_split_into_two_batches() -> None:
    bob = Author("bob")
    bob.genesis()
    for _ in range(RUN_MAX + 3):
        bob.note(None)
    assert [len(run) for run in runs(bob.records)] == [RUN_MAX, 4]


def test_the_last_entry_stored_before_a_stock_violation_has_its_signature_verified(
    store: MemoryStore,
) -> None:
    bob = Author("bob")
    bob.genesis()
    lot = bob.offer(100)
    bob.note()
    bob.reserve(lot, 40)
    replace_stock(bob, -1, remaining=100)
    bob.note()
    garbled = [unsigned(record) if record.entry.seq in (1, 2) else record for record in bob.records]
    batch = take(store, garbled, SignatureCheck.RUNS)
    assert kinds(batch.outcomes) == [Append] * 3 + [Breach, Frozen]
    assert [appended.checked for appended in batch.appended] == [False, False, True]
    # The offer's own signature is invalid, so the proof includes the run that authenticates it.
    (evidence,) = store.evidence()
    assert [[entry.seq for entry in element] for element in evidence.elements] == [[2, 3], [4]]
    for element in evidence.elements:
        assert verify(bob.public, element[-1].raw)


@pytest.mark.slow
@pytest.mark.parametrize("breach", ["time", "stock"])
def test_a_breach_is_proven_even_if_a_relay_corrupts_any_signatures_before_the_last(
    breach: str,
) -> None:
    bob = Author("bob")
    bob.genesis()
    lot = bob.offer(100)
    bob.note()
    reserve = bob.reserve(lot, 40)
    if breach == "time":
        bob.append_entry(200, at_ms=0)
    else:
        bob.release(lot, reserve)
        replace_stock(bob, -1, remaining=101)
    bob.note()
    bob.note()
    ben = Author("ben")
    ben.genesis()
    inner = [1, 2, 3, 4, 5, 6]
    for swapped in chain.from_iterable(combinations(inner, many) for many in range(7)):
        garbled = [unsigned(one) if one.entry.seq in swapped else one for one in bob.records]
        store = MemoryStore()
        batch = take(store, [*garbled, *ben.records], SignatureCheck.RUNS)
        (evidence,) = store.evidence()
        assert prove_evidence(evidence) is not None
        # The stored chain must end in a valid signature, or peers could not verify it.
        kept = max((seq for seq in range(1, 5) if seq not in swapped), default=0)
        held = [record.entry.seq for record in store.log(bob.public, None, 9)]
        assert held == list(range(kept, 0, -1))
        assert kinds(batch.outcomes) == (
            [Append] * kept + [Frozen] * (4 - kept) + [Breach, Frozen, Frozen] + [Append]
        )
        left = store.lot(lot.entry.id)
        assert (left.last_seq if left else 0) == {0: 0, 1: 0, 2: 2, 3: 2, 4: 4}[kept]
        if kept:
            assert len(store.run(bob.public, 1, kept, 10**6)) == kept


def test_entries_of_a_frozen_chain_are_stored_up_to_the_last_valid_signature_before_the_fork(
    store: MemoryStore, ada: Author
) -> None:
    other = ada.fork(6)
    other.note(b"\x81\xa1a\x01")
    take(store, ada.records[:1])
    fork = admit(store, [*ada.records[1:6], *other.records[5:]], SignatureCheck.RUNS)
    store.commit([Batch(evidence=fork.evidence)], durable=False)
    garbled = [unsigned(one) if one.entry.seq in (4, 5) else one for one in ada.records]
    batch = take(store, garbled[1:], SignatureCheck.RUNS)
    assert kinds(batch.outcomes) == [Append] * 2 + [Frozen] * 9
    assert [one.checked for one in batch.appended] == [False, True]


def test_evidence_with_a_corrupt_signature_includes_the_next_validly_signed_entry(
    store: MemoryStore,
) -> None:
    bob = Author("bob")
    bob.genesis()
    bob.append_entry(200, at_ms=0)
    bob.note()
    bob.note()
    garbled = [unsigned(record) if record.entry.seq == 2 else record for record in bob.records]
    take(store, garbled, SignatureCheck.RUNS)
    (evidence,) = store.evidence()
    assert [[entry.seq for entry in element] for element in evidence.elements] == [[1], [2, 3]]


def test_an_author_key_that_is_not_a_curve_point_is_rejected(store: MemoryStore) -> None:
    bob = Author("bob")
    bob.public = bytes(32)
    bob.genesis()
    (outcome,) = take(store, bob.records).outcomes
    assert isinstance(outcome, Rejected)
    assert outcome.error.code == Code.BAD_KEY
    with pytest.raises(RemoteError, match="curve point"):
        take(store, bob.records, SignatureCheck.RUNS)


def test_a_malformed_entry_is_rejected(store: MemoryStore) -> None:
    bob = Author("bob")
    bob.genesis()
    bob.append_entry(2, facts=(1, 2))
    batch = take(store, bob.records)
    assert kinds(batch.outcomes) == [Append, Rejected]
    with pytest.raises(RemoteError, match="invalid refs"):
        take(store, bob.records, SignatureCheck.RUNS)


def test_a_missing_payload_is_stored_when_its_entry_arrives_again_with_the_payload(
    store: MemoryStore, ada: Author
) -> None:
    bare = [msgspec.structs.replace(record, salt=None, payload=None) for record in ada.records]
    take(store, bare, SignatureCheck.RUNS)
    assert store.record(ada.records[1].entry.id) == bare[1]
    take(store, ada.records, SignatureCheck.RUNS)
    assert store.record(ada.records[1].entry.id) == ada.records[1]
