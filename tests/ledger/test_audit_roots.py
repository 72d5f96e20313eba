"""The audit re-verifies revocations, fork resolutions and the state derived from them."""

from __future__ import annotations

from collections.abc import Sequence

import pytest
from tests.ledger.authors import NOW_MS, Author
from tests.ledger.people import Person, append_statement
from tests.protocol.chains import Deal, Party

from passby.ledger.audit import audit
from passby.ledger.audit_chain import (
    FINDINGS_MAX,
    NOTES_MAX,
    AuditExit,
    DeviceStatusSummary,
    Report,
    Severity,
)
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import MemoryStore, SqliteStore
from passby.protocol.entry import Entry, Record

ANNA, BO = Person("anna"), Person("bo")
Stores = MemoryStore | SqliteStore


def take(store: Stores, records: Sequence[Record]) -> None:
    store.commit([admit(store.view(records), records, SignatureCheck.EACH)], durable=False)


def texts(report: Report, severity: Severity) -> list[str]:
    return [finding.text for finding in report.findings if finding.severity is severity]


def store_revoked_device(store: Stores) -> tuple[Author, Author]:
    """Store two devices of one user: a phone with an offer, and a laptop that revokes it."""
    phone, laptop = ANNA.device("phone"), ANNA.device("laptop")
    last = phone.offer(5)
    phone.note()
    take(store, phone.records)
    append_statement(laptop, ANNA.revocation(last))
    take(store, laptop.records)
    return phone, laptop


def forked() -> tuple[Author, Author]:
    phone = ANNA.device("phone")
    phone.note()
    again = phone.fork(3)
    phone.offer(5)
    again.offer(9)
    return phone, again


def test_a_revocation_is_reported_with_the_number_of_entries_after_it(store: Stores) -> None:
    phone, _ = store_revoked_device(store)
    report = audit(store, NOW_MS)
    assert report.exit_code is AuditExit.CLEAN
    assert (report.statements, report.seals, report.heals) == (1, 1, 0)
    assert report.root_words == [DeviceStatusSummary(phone.public, sealed_at=2, above=1)]


def test_the_audit_counts_a_confirmed_reservation_of_a_revoked_device_as_still_binding(
    store: Stores,
) -> None:
    phone, bo = ANNA.device("phone"), BO.device("phone")
    lot = phone.offer(5)
    propose = bo.propose(lot)
    reserve = phone.reserve(lot, 1, propose.entry.id)
    bo.append_entry(8, refs=(propose.entry.id, reserve.entry.id), facts=(NOW_MS * 2, b"h" * 32))
    take(store, [*phone.records, *bo.records])
    store.add_statement(ANNA.revocation(lot))
    (word,) = audit(store, NOW_MS).root_words
    assert (word.sealed_at, word.above, word.obliged) == (2, 1, 1)


def test_the_audit_notes_a_resolved_fork_without_accusing_anybody(store: Stores) -> None:
    kept, again = forked()
    take(store, [*kept.records, again.records[2]])
    assert audit(store, NOW_MS).exit_code is AuditExit.PROVEN
    store.add_statement(ANNA.fork_resolution(kept.records[2]))
    report = audit(store, NOW_MS)
    assert report.exit_code is AuditExit.CLEAN
    assert texts(report, Severity.NOTED) == ["resolved by its author: two entries at one seq"]
    kept_id = kept.records[2].entry.id
    assert report.root_words == [DeviceStatusSummary(kept.public, healed_at=3, kept=kept_id)]


def test_conflicting_fork_resolutions_are_void_and_the_fork_stays_proven(store: Stores) -> None:
    kept, again = forked()
    take(store, [*kept.records, again.records[2]])
    store.add_statement(ANNA.fork_resolution(kept.records[2]))
    store.add_statement(ANNA.fork_resolution(again.records[2]))
    report = audit(store, NOW_MS)
    assert report.exit_code is AuditExit.PROVEN
    assert texts(report, Severity.NOTED) == [
        "conflicting fork resolutions, so all of them are void"
    ]
    assert report.heals == 0


def test_a_fork_resolution_that_abandons_a_branch_with_trade_entries_is_void(store: Stores) -> None:
    kept, again = forked()
    again = kept.fork(3)
    again.propose(BO.device("phone").offer(5))
    take(store, [*kept.records, again.records[2]])
    store.add_statement(ANNA.fork_resolution(kept.records[2]))
    report = audit(store, NOW_MS)
    assert report.exit_code is AuditExit.PROVEN
    (noted,) = [at for at in report.findings if at.severity is Severity.NOTED]
    assert "void" in noted.text
    assert noted.seqs == (3,)


def test_a_revocation_or_fork_resolution_signed_by_another_user_changes_nothing(
    store: Stores,
) -> None:
    phone = ANNA.device("phone")
    take(store, phone.records)
    store.add_statement(BO.revocation(phone.records[0]))
    store.add_statement(BO.fork_resolution(phone.records[0]))
    report = audit(store, NOW_MS)
    assert report.findings == []
    assert (report.statements, report.seals, report.heals) == (2, 0, 0)


def test_a_malformed_revocation_or_fork_resolution_entry_is_noted_but_passes_the_audit(
    store: Stores,
) -> None:
    phone = ANNA.device("phone")
    phone.append_entry(14, b"\x81\xa9statement\xc4\x01x")
    take(store, phone.records)
    report = audit(store, NOW_MS)
    assert report.exit_code is AuditExit.CLEAN
    assert texts(report, Severity.NOTED) == ["the payload is not a valid root statement"]


@pytest.mark.parametrize(
    ("sql", "found"),
    [
        ("DELETE FROM statements", "is missing from the index"),
        ("UPDATE statements SET raw = substr(raw, 2)", "a root statement is not readable"),
        ("UPDATE authors SET sealed_at = NULL", "the revoked flag"),
        ("UPDATE authors SET sealed_at = 3 WHERE sealed_at = 2", "the revoked flag"),
        ("UPDATE authors SET frozen_from = 2", "the frozen flag"),
    ],
)
def test_the_audit_detects_derived_state_that_contradicts_the_signed_revocations(
    sqlite: SqliteStore, sql: str, found: str
) -> None:
    store_revoked_device(sqlite)
    sqlite._all(sql)
    report = audit(sqlite, NOW_MS)
    assert report.exit_code is AuditExit.CORRUPT
    assert any(found in text for text in texts(report, Severity.CORRUPT))
    assert not texts(report, Severity.PROVEN)


@pytest.mark.slow
def test_many_informational_audit_findings_do_not_crowd_out_proven_misbehaviour() -> None:
    noisy = Author("noisy")
    noisy.genesis()
    for _ in range(NOTES_MAX + FINDINGS_MAX):
        noisy.append_entry(14, b"\x80")
    store = MemoryStore()
    take(store, noisy.records)
    late = Author("zoe")
    late.genesis()
    late.note()
    late.note(b"\x81\xa1a\x01")
    other = late.fork(3)
    other.note(b"\x81\xa1a\x02")
    take(store, [*late.records, other.records[2]])
    report = audit(store, NOW_MS)
    assert len(texts(report, Severity.NOTED)) == NOTES_MAX
    assert report.unlisted == FINDINGS_MAX
    assert texts(report, Severity.PROVEN) == ["two entries at one seq"]


# --- handovers -------------------------------------------------------------------------


def store_with(*chains: Sequence[Entry]) -> MemoryStore:
    store = MemoryStore()
    for chain in chains:
        take(store, [Record(entry) for entry in chain])
    return store


def test_the_audit_counts_a_handover_with_the_correct_pickup_code_as_verified() -> None:
    deal = Deal.between(Party("ben"), [Party("anna")]).agree()
    deal.handover(1)
    report = audit(store_with(deal.taker.chain, deal.listers[0].chain), NOW_MS)
    assert (report.handovers, report.secrets) == (1, 1)
    assert report.exit_code is AuditExit.CLEAN


def test_the_audit_reports_a_handover_with_a_wrong_pickup_code_as_unverified() -> None:
    deal = Deal.between(Party("ben"), [Party("anna")]).agree()
    deal.handover(1, secret=b"a guess, 16 byte")
    report = audit(store_with(deal.taker.chain, deal.listers[0].chain), NOW_MS)
    assert (report.handovers, report.secrets) == (1, 0)
    (noted,) = texts(report, Severity.NOTED)
    assert "does not count" in noted


def test_the_audit_is_incomplete_if_the_buyers_confirmation_of_a_trade_is_missing() -> None:
    deal = Deal.between(Party("ben"), [Party("anna")]).agree()
    deal.handover(1)
    taker = deal.taker.chain[: deal.propose.seq]
    report = audit(store_with(taker, deal.listers[0].chain), NOW_MS)
    assert report.exit_code is AuditExit.INCOMPLETE
    assert (report.handovers, report.secrets) == (1, 0)
    (finding,) = report.findings
    # The trade has been confirmed, so `deal.confirmed` is not None.
    assert finding.entries == (deal.propose.id, deal.confirmed.id)  # type: ignore[union-attr]
