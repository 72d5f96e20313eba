"""A frozen author may still append entries that finish agreed trades, and nothing else."""

from __future__ import annotations

import pytest
from tests.ledger.authors import Author, replace_stock

from passby.ledger.audit import audit
from passby.ledger.audit_chain import AuditExit
from passby.ledger.entry_drafts import Draft, Resolve, compose
from passby.ledger.fraud_proof import FORK_RULE
from passby.ledger.ingest import SignatureCheck, accuse, admit
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.validation_verdicts import Append, Breach, Evidence, Frozen
from passby.ledger.validation_verdicts import ProofTopic as EvidenceKind
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError
from passby.protocol.limits import TRADE_STEPS_MAX

STRANGER = b"t" * 32


def outcome(
    store: SqliteStore, record: Record, check: SignatureCheck = SignatureCheck.RUNS
) -> object:
    batch = admit(store.view([record]), [record], check)
    store.commit([batch], durable=False)
    return batch.outcomes[0]


class FrozenSellerLedger:
    """A ledger in which a seller has reserved goods for a buyer and is then frozen for a fork."""

    def __init__(self, store: SqliteStore) -> None:
        self.store = store
        self.anna, self.bo = Author("anna"), Author("bo")
        self.anna.genesis()
        self.bo.genesis()
        self.lot = self.anna.offer(10)
        self.propose = self.bo.propose(self.lot)
        self.reserve = self.anna.reserve(self.lot, 4, self.propose.entry.id)
        for author in (self.anna, self.bo):
            batch = admit(store.view(author.records), author.records, SignatureCheck.RUNS)
            store.commit([batch], durable=False)
        other = self.anna.fork(2)
        other.append_entry(201)
        sides = ((self.lot.entry,), (other.records[1].entry,))
        evidence = Evidence(self.anna.public, 2, EvidenceKind.FORK, FORK_RULE, sides)
        store.commit([accuse(store.view([]), evidence)], durable=False)
        assert store.frozen() == {self.anna.public: 2}

    def head(self) -> int:
        head = self.store.head(self.anna.public)
        assert head is not None
        return head.seq


@pytest.mark.parametrize("check", [SignatureCheck.EACH, SignatureCheck.RUNS])
def test_a_frozen_author_can_still_cancel_a_trade_and_release_its_stock(
    store: SqliteStore, check: SignatureCheck
) -> None:
    street = FrozenSellerLedger(store)
    cancel = street.anna.append_entry(EntryType.CANCEL, refs=(street.propose.entry.id,), facts=(0,))
    assert isinstance(outcome(store, cancel, check), Append)
    release = street.anna.release(street.lot, street.reserve)
    assert isinstance(outcome(store, release, check), Append)
    assert street.head() == 5
    lot = store.lot(street.lot.entry.id)
    assert lot is not None
    assert (lot.remaining, lot.reserved) == (10, 0)
    # Its lots stay hidden, and the audit finds the fork but no corruption.
    assert list(store.open_lots(0)) == []
    report = audit(store, 0)
    assert report.exit_code is AuditExit.PROVEN
    assert {finding.text for finding in report.findings if finding.author} == {FORK_RULE}


def test_a_frozen_authors_entries_are_refused_unless_they_validly_end_a_known_trade(
    store: SqliteStore,
) -> None:
    street = FrozenSellerLedger(store)
    trade = street.propose.entry.id
    for kind, changes in (
        (200, {}),
        (EntryType.COMMIT, {"refs": (trade, STRANGER, street.reserve.entry.id)}),
        (EntryType.CANCEL, {"refs": (STRANGER,), "facts": (0,)}),
        (EntryType.CANCEL, {"refs": (trade,), "facts": (0,), "prev": STRANGER}),
        (EntryType.CANCEL, {"refs": (trade,), "facts": (0,), "seq": 9}),
    ):
        record = street.anna.append_entry(kind, **changes)
        street.anna.records.pop()
        assert isinstance(outcome(store, record), Frozen)
    assert street.head() == 3


def test_a_cancellation_that_follows_a_refused_entry_is_refused_too(store: SqliteStore) -> None:
    street = FrozenSellerLedger(store)
    note = street.anna.note()
    cancel = street.anna.append_entry(EntryType.CANCEL, refs=(street.propose.entry.id,), facts=(0,))
    batch = admit(store.view([note, cancel]), [note, cancel], SignatureCheck.RUNS)
    assert [type(found) for found in batch.outcomes] == [Frozen, Frozen]


def test_a_frozen_author_cannot_cancel_a_proposal_that_the_seller_never_answered(
    store: SqliteStore,
) -> None:
    street = FrozenSellerLedger(store)
    other = street.bo.fork(2)
    other.append_entry(201)
    sides = ((street.propose.entry,), (other.records[1].entry,))
    bo = street.bo.public
    alone = street.bo.propose(street.lot)
    assert isinstance(outcome(store, alone), Append)
    evidence = Evidence(bo, 2, EvidenceKind.FORK, FORK_RULE, sides)
    store.commit([accuse(store.view([]), evidence)], durable=False)
    for propose, verdict in ((alone, Frozen), (street.propose, Append)):
        cancel = street.bo.append_entry(EntryType.CANCEL, refs=(propose.entry.id,), facts=(0,))
        assert isinstance(outcome(store, cancel), verdict)
        if verdict is Frozen:
            street.bo.records.pop()


def test_a_stock_breach_after_the_freeze_is_still_refused(store: SqliteStore) -> None:
    street = FrozenSellerLedger(store)
    street.anna.release(street.lot, street.reserve)
    lie = replace_stock(street.anna, -1, remaining=11)
    assert isinstance(outcome(store, lie), Breach)
    assert street.head() == 3
    assert store.frozen() == {street.anna.public: 2}


def test_entries_per_trade_are_limited_after_a_freeze(store: SqliteStore) -> None:
    street = FrozenSellerLedger(store)
    refs = (street.propose.entry.id, street.reserve.entry.id)
    for number in range(2 * TRADE_STEPS_MAX):
        outcome(store, street.anna.append_entry(EntryType.RECEIPT, refs=refs, facts=(2, number)))
    held = [record.entry.author for record in store.trade(refs[0])]
    assert held.count(street.anna.public) == TRADE_STEPS_MAX
    assert street.head() == 2 + TRADE_STEPS_MAX


def test_a_frozen_device_can_compose_only_entries_that_end_its_trades(store: SqliteStore) -> None:
    street = FrozenSellerLedger(store)
    view = store.view([])
    trade = street.propose.entry.id

    def composed(draft: Draft) -> list[Record]:
        return compose(street.anna.key, view, [draft], 2**40, bytes)

    with pytest.raises(RefusedError, match="can no longer add entries"):
        composed(Draft(EntryType.REQUEST, facts=(1, 2)))
    move = Resolve(2, 3, 4, 0)
    release = Draft(EntryType.RELEASE, (trade, street.reserve.entry.id), (0,), move=move)
    (record,) = composed(release)
    assert isinstance(outcome(store, record), Append)
