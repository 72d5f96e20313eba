"""Two replicas reveal truncation, deletion and forks, and tampering never frames an author."""

from __future__ import annotations

from collections.abc import Sequence

import pytest
from tests.ledger.authors import Author
from tests.ledger.test_audit_roots import ANNA, forked

from passby.ledger.fraud_proof import ProofKind, decode_proof, encode_proof, verify_proof
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.replica_comparison import ChainComparison, Relation, Side, compare_replicas
from passby.ledger.store_sqlite import MemoryStore
from passby.ledger.store_types import id8
from passby.protocol.entry import Entry, Record, parse_entry


def chain(length: int, name: str = "ada") -> Author:
    author = Author(name)
    author.genesis()
    for _ in range(length - 1):
        author.note()
    return author


def branch(author: Author, seq: int, length: int) -> Author:
    other = author.fork(seq)
    while len(other.records) < length:
        other.note(b"\x81\xa1a\x01")
    return other


def replica(*chains: Sequence[Record]) -> MemoryStore:
    store = MemoryStore()
    for records in chains:
        store.commit([admit(store.view(records), records, SignatureCheck.RUNS)], durable=False)
    return store


def compared(ours: MemoryStore, theirs: MemoryStore) -> ChainComparison:
    (result,) = compare_replicas(ours, theirs)
    return result


@pytest.mark.parametrize(
    ("ours", "theirs", "relation", "seq"),
    [
        (9, 9, Relation.EQUAL, None),
        (5, 9, Relation.BEHIND, 6),
        (9, 5, Relation.AHEAD, 6),
        (0, 9, Relation.BEHIND, 1),
        (9, 0, Relation.AHEAD, 1),
    ],
)
def test_a_replica_with_only_a_prefix_of_a_chain_is_reported_as_behind(
    ours: int, theirs: int, relation: Relation, seq: int | None
) -> None:
    records = chain(9).records
    result = compared(replica(records[:ours]), replica(records[:theirs]))
    assert result == ChainComparison(records[0].entry.author, relation, ours, theirs, seq)
    assert result.differs == (ours != theirs)


@pytest.mark.parametrize("seq", [2, 3, 7, 12])
@pytest.mark.parametrize("length", [12, 20, 31])
def test_comparing_forked_replicas_gives_the_position_of_the_fork_and_a_valid_proof(
    seq: int, length: int
) -> None:
    ada = chain(20)
    result = compared(replica(ada.records), replica(branch(ada, seq, length).records))
    assert (result.relation, result.seq, result.resolved) == (Relation.FORKED, seq, False)
    assert result.proof is not None
    verified = verify_proof(decode_proof(encode_proof(result.proof)))
    assert (verified.author, verified.seq, verified.kind) == (ada.public, seq, ProofKind.FORK)


def test_a_fork_whose_entry_has_a_bad_signature_is_proven_by_its_successor() -> None:
    ada = chain(6)
    records = branch(ada, 4, 6).records
    entry = records[3].entry
    records[3] = Record(Entry(bytes(64) + entry.raw[64:], entry.id, entry.body))
    result = compared(replica(ada.records), replica(records))
    assert result.proof is not None
    assert sorted(map(len, result.proof.elements)) == [1, 2]
    assert verify_proof(result.proof).seq == 4


def test_a_replica_with_a_forged_last_entry_is_reported_as_damaged_and_not_as_forked() -> None:
    ada = chain(5)
    honest, tampered = replica(ada.records), replica(ada.records)
    forged = parse_entry(
        ada.records[4].entry.raw[:64] + branch(ada, 5, 5).records[4].entry.raw[64:]
    )
    tampered._db.execute(
        "UPDATE entries SET raw = ?, id8 = ?, carried = NULL WHERE place & 255 = 5",
        (forged.raw, id8(forged.id)),
    )
    tampered._db.execute("UPDATE authors SET head_id = ?", (forged.id,))
    for ours, theirs, side in ((honest, tampered, Side.THEIRS), (tampered, honest, Side.OURS)):
        result = compared(ours, theirs)
        assert (result.relation, result.damaged, result.seq) == (Relation.DAMAGED, side, 5)
        assert result.proof is None


def test_a_replica_whose_head_points_to_a_deleted_entry_is_reported_as_damaged() -> None:
    records = chain(5).records
    truncated = replica(records)
    truncated._db.execute("DELETE FROM entries WHERE place & 255 > 3")
    result = compared(truncated, replica(records))
    assert (result.relation, result.damaged) == (Relation.DAMAGED, Side.OURS)


@pytest.mark.parametrize(("dropped", "linked"), [(3, True), (4, True), (5, False)])
def test_a_replica_that_lacks_the_oldest_entries_is_not_reported_as_damaged(
    dropped: int, linked: bool
) -> None:
    records = chain(9).records
    partial = replica(records)
    partial._db.execute("DELETE FROM entries WHERE place & 255 <= ?", (dropped,))
    with_whole = compared(partial, replica(records))
    assert (with_whole.relation, with_whole.gap_ours) == (Relation.EQUAL, 1)
    assert not compared(partial, partial).differs
    result = compared(partial, replica(records[:4]))
    assert (result.relation, result.linked) == (Relation.AHEAD, linked)


def test_the_comparison_reports_a_lost_payload_but_not_a_deliberately_erased_payload() -> None:
    records = chain(5).records
    ours, theirs = replica(records), replica(records)
    ours.erase_payload(records[1].entry.id)
    assert not compared(ours, theirs).differs
    ours._db.execute("UPDATE entries SET carried = NULL WHERE place & 255 = 3")
    assert compared(ours, theirs).payloads_missing_ours == (3,)
    assert compared(theirs, ours).payloads_missing_theirs == (3,)
    assert compared(ours, theirs).differs


def test_replicas_differ_if_only_one_of_them_has_a_fork_proof() -> None:
    ada = chain(5)
    informed = replica(ada.records, branch(ada, 5, 5).records[4:])
    result = compared(replica(ada.records), informed)
    assert (result.relation, result.status_differs, result.differs) == (Relation.EQUAL, True, True)


def test_a_second_fork_after_a_resolved_fork_is_reported_as_unresolved() -> None:
    phone, abandoned = forked()
    ours = replica(phone.records, abandoned.records[2:])
    ours.add_statement(ANNA.fork_resolution(phone.records[2]))
    assert compared(ours, replica(abandoned.records)).resolved
    later = branch(phone, 4, 4)
    records = [phone.note()]
    ours.commit([admit(ours.view(records), records, SignatureCheck.EACH)], durable=False)
    result = compared(ours, replica(later.records))
    assert (result.relation, result.seq, result.resolved) == (Relation.FORKED, 4, False)
