"""A proof bundle is self-contained evidence from one store, and any change to it is detected."""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from pathlib import Path

import msgspec
import pytest
from tests.ledger.authors import Author, replace_stock
from tests.ledger.people import Person
from tests.protocol.chains import CONFIRM_BY, T0, Deal, Party

from passby.ledger.audit_chain import AuditExit, Severity
from passby.ledger.fraud_proof import ProofKind
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import MemoryStore, SqliteStore
from passby.node.features.audit.proof_bundle import (
    Bundle,
    BundleSubject,
    VerifiedBundle,
    check_bundle,
    decode_bundle,
    encode_bundle,
    gather,
)
from passby.protocol.entry import HASH_BYTES, Record
from passby.protocol.errors import DamagedError, RefusedError, RemoteError
from passby.protocol.trade import TradeState

Store = MemoryStore | SqliteStore


def store_records(
    store: Store, records: list[Record], check: SignatureCheck = SignatureCheck.EACH
) -> None:
    store.commit([admit(store.view(records), records, check)], durable=False)


def store_with(*parties: Party | Author, store: Store | None = None) -> Store:
    """Return a store that contains each party's chain."""
    store = store or MemoryStore()
    for party in parties:
        chain = [Record(e) for e in party.chain] if isinstance(party, Party) else party.records
        store_records(store, chain)
    return store


def encoded_bundle(store: Store, about: BundleSubject, subject: bytes) -> bytes:
    return encode_bundle(gather(store, about, subject))


def verified_bundle(store: Store, about: BundleSubject, subject: bytes) -> VerifiedBundle:
    """Build a bundle, round-trip it through its encoding, and verify it."""
    data = encoded_bundle(store, about, subject)
    bundle = decode_bundle(data)
    assert encode_bundle(bundle) == data
    assert (bundle.about, bundle.subject) == (about, subject)
    return check_bundle(data, T0)


def shop() -> tuple[Author, Record]:
    """Return an author and a listing whose stock changes are mixed with other entries."""
    anna = Author("anna")
    anna.genesis()
    anna.note()
    lot = anna.offer(10)
    reserve = anna.reserve(lot, 4)
    anna.note()
    anna.adjust(lot, 3)
    anna.release(lot, reserve)
    anna.note()
    return anna, lot


def agreed_trade() -> Deal:
    return Deal.between(Party("ben"), [Party("anna")]).agree()


def parties(of: Deal) -> list[Party]:
    return [of.taker, *of.listers]


# --- contents ----------------------------------------------------------------------------


@pytest.mark.parametrize("sqlite", [False, True], ids=["memory", "sqlite"])
def test_a_listing_bundle_spans_from_the_offer_to_its_last_entry(
    tmp_path: Path, sqlite: bool
) -> None:
    anna, lot = shop()
    store = store_with(anna, store=SqliteStore.open(tmp_path / "db") if sqlite else None)
    try:
        shown = verified_bundle(store, BundleSubject.LOT, lot.entry.id)
        assert shown.lots == (store.lot(lot.entry.id),)
    finally:
        store.close()
    assert shown.report.exit_code is AuditExit.CLEAN
    seqs = [record.entry.seq for run in shown.bundle.runs for record in run]
    assert seqs == [1, 3, 4, 6, 7]


def test_a_bundle_for_one_entry_includes_its_payload_and_the_chains_first_entry() -> None:
    anna, _ = shop()
    shown = verified_bundle(store_with(anna), BundleSubject.ENTRY, anna.records[4].entry.id)
    records = [record for run in shown.bundle.runs for record in run]
    assert [record.entry.seq for record in records] == [1, 5]
    assert records[1].payload == b"\x80"
    assert shown.report.erased == 0


def test_an_erased_payload_is_counted_and_the_bundle_stays_clean() -> None:
    anna, _ = shop()
    store = store_with(anna)
    assert store.erase_payload(anna.records[4].entry.id)
    shown = verified_bundle(store, BundleSubject.ENTRY, anna.records[4].entry.id)
    assert shown.report.erased == 1
    assert shown.report.exit_code is AuditExit.CLEAN


def test_the_bundle_for_a_batch_verified_entry_includes_the_entries_that_authenticate_it() -> None:
    anna, _ = shop()
    store = MemoryStore()
    store_records(store, anna.records, SignatureCheck.RUNS)
    shown = verified_bundle(store, BundleSubject.ENTRY, anna.records[4].entry.id)
    assert [[record.entry.seq for record in run] for run in shown.bundle.runs] == [
        list(range(1, 9))
    ]
    assert shown.report.signatures == 1


def test_a_trade_bundle_has_its_offers_and_its_state() -> None:
    agreed = agreed_trade()
    shown = verified_bundle(store_with(*parties(agreed)), BundleSubject.TRADE, agreed.propose.id)
    assert shown.state is TradeState.CONFIRMED
    assert shown.report.exit_code is AuditExit.CLEAN
    assert shown.report.trades == 1
    ids = {record.entry.id for run in shown.bundle.runs for record in run}
    assert ids >= {entry.id for entry in agreed.entries}


def test_a_trade_bundle_audits_as_incomplete_if_the_trades_offer_is_not_stored() -> None:
    agreed = agreed_trade()
    shown = verified_bundle(store_with(agreed.taker), BundleSubject.TRADE, agreed.propose.id)
    assert shown.report.exit_code is AuditExit.INCOMPLETE
    assert shown.report.missing == 1


def test_a_trade_bundle_proves_that_the_seller_released_stock_after_committing_it() -> None:
    broken = agreed_trade()
    broken.release(1)
    store = store_with(*parties(broken))
    shown = verified_bundle(store, BundleSubject.TRADE, broken.propose.id)
    assert shown.report.exit_code is AuditExit.PROVEN
    assert [finding.text for finding in shown.report.findings] == ["released after commit"]


def test_the_bundle_for_a_returned_trade_includes_the_entry_that_restocks_the_item() -> None:
    back = agreed_trade()
    back.handover(1)
    returned = back.give_back(1)
    back.adjust(1, 473, returned.id)
    shown = verified_bundle(store_with(*parties(back)), BundleSubject.TRADE, back.propose.id)
    assert shown.state is TradeState.RETURNED
    ids = {record.entry.id for run in shown.bundle.runs for record in run}
    assert back.entries[-1].id in ids


def test_an_author_bundle_includes_every_proof_of_misbehaviour() -> None:
    broken = agreed_trade()
    broken.release(1)
    anna = broken.listers[0]
    fork = Party("anna")
    store = store_with(*parties(broken))
    store_records(store, [Record(fork.chain[0]), Record(fork.write(200))])
    shown = verified_bundle(store, BundleSubject.AUTHOR, anna.public)
    assert {(at.author, at.kind) for at in shown.proven} == {
        (anna.public, ProofKind.FORK),
        (anna.public, ProofKind.TRADE),
    }
    assert shown.report.exit_code is AuditExit.PROVEN


def test_the_bundle_for_an_oversold_listing_includes_the_fraud_proof_against_its_seller() -> None:
    anna, lot = shop()
    anna.adjust(lot, 1)
    replace_stock(anna, -1, remaining=99)
    shown = verified_bundle(store_with(anna), BundleSubject.LOT, lot.entry.id)
    assert [at.kind for at in shown.proven] == [ProofKind.STOCK]
    assert shown.report.exit_code is AuditExit.PROVEN


def test_a_bundle_for_an_unknown_subject_is_refused() -> None:
    anna, lot = shop()
    store = store_with(anna)
    cases = [
        (BundleSubject.AUTHOR, anna.public),
        (BundleSubject.ENTRY, bytes(32)),
        (BundleSubject.LOT, anna.records[0].entry.id),
        (BundleSubject.TRADE, lot.entry.id),
    ]
    for about, subject in cases:
        with pytest.raises(RefusedError):
            gather(store, about, subject)


def test_building_a_bundle_fails_if_an_entry_of_the_listing_is_missing() -> None:
    anna, lot = shop()
    store = store_with(anna)

    class Holed:
        def __getattr__(self, name: str) -> object:
            return getattr(store, name)

        def record_at(self, author: bytes, seq: int) -> Record | None:
            return None if seq == 6 else store.record_at(author, seq)

    with pytest.raises(DamagedError):
        gather(Holed(), BundleSubject.LOT, lot.entry.id)  # type: ignore[arg-type]  # delegates to a reader


# --- invalid bundles ---------------------------------------------------------------------


def with_hash(content: bytes) -> bytes:
    """Append a valid trailing hash, as a forger would."""
    return content + hashlib.sha256(content).digest()


def samples() -> dict[str, bytes]:
    """Return small encoded proof bundles for a listing, a forked chain and a breached trade."""
    anna = Author("anna")
    anna.genesis()
    lot = anna.offer(10)
    anna.note()
    runs = MemoryStore()
    store_records(runs, anna.records, SignatureCheck.RUNS)
    anna, other = (Author("anna") for _ in range(2))
    for author in (anna, other):
        author.genesis()
    anna.note()
    other.note(None)
    liar = store_with(anna, other)
    broken = agreed_trade()
    broken.release(1)
    store = store_with(*parties(broken))
    return {
        "lot": encoded_bundle(runs, BundleSubject.LOT, lot.entry.id),
        "fork": encoded_bundle(liar, BundleSubject.AUTHOR, anna.public),
        "breach of a trade": encoded_bundle(store, BundleSubject.AUTHOR, broken.listers[0].public),
    }


SAMPLES = samples()


@pytest.mark.parametrize("name", list(SAMPLES))
def test_every_flipped_bit_of_a_file_is_refused(name: str) -> None:
    data = SAMPLES[name]
    check_bundle(data, T0)
    for at in range(len(data)):
        for bit in range(8):
            changed = bytearray(data)
            changed[at] ^= 1 << bit
            with pytest.raises(RemoteError):
                check_bundle(bytes(changed), T0)


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("name", list(SAMPLES))
def test_a_flipped_bit_in_a_bundle_is_detected_even_if_the_hash_is_recomputed(
    name: str,
) -> None:
    """The exception is the byte that holds the subject type, which is not authenticated."""
    data = SAMPLES[name][:-HASH_BYTES]
    for at in range(len(data)):
        for bit in range(8):
            changed = bytearray(data)
            changed[at] ^= 1 << bit
            try:
                shown = check_bundle(with_hash(bytes(changed)), T0)
            except RemoteError:
                continue
            # The subject type is not authenticated, but the contents are unchanged.
            assert at == len(b"passby bundle 1\n")
            assert msgspec.structs.replace(
                shown.bundle, about=decode_bundle(SAMPLES[name]).about
            ) == decode_bundle(SAMPLES[name])


@pytest.mark.parametrize("name", list(SAMPLES))
def test_a_truncated_file_or_one_with_trailing_bytes_is_refused(name: str) -> None:
    data = SAMPLES[name]
    content = data[:-HASH_BYTES]
    for end in range(len(data)):
        with pytest.raises(RemoteError):
            check_bundle(data[:end], T0)
    for end in range(len(content)):
        with pytest.raises(RemoteError):
            check_bundle(with_hash(content[:end]), T0)
    for more in (b"\x00", b"\x01", content):
        with pytest.raises(RemoteError):
            check_bundle(data + more, T0)
        with pytest.raises(RemoteError):
            check_bundle(with_hash(content + more), T0)


def swapped(bundle: Bundle) -> Bundle:
    return msgspec.structs.replace(bundle, runs=tuple(reversed(bundle.runs)))


def with_repeated_run(bundle: Bundle) -> Bundle:
    return msgspec.structs.replace(bundle, runs=bundle.runs + bundle.runs[-1:])


def shuffled(bundle: Bundle) -> Bundle:
    run = max(bundle.runs, key=len)
    runs = tuple(tuple(reversed(run)) if at is run else at for at in bundle.runs)
    return msgspec.structs.replace(bundle, runs=runs)


def with_missing_entry(bundle: Bundle) -> Bundle:
    run = max(bundle.runs, key=len)
    runs = tuple((run[0], *run[2:]) if at is run else at for at in bundle.runs)
    return msgspec.structs.replace(bundle, runs=runs)


def shortened(bundle: Bundle) -> Bundle:
    run = max(bundle.runs, key=len)
    runs = tuple(run[:-1] if at is run else at for at in bundle.runs)
    return msgspec.structs.replace(bundle, runs=runs)


def about_another(bundle: Bundle) -> Bundle:
    return msgspec.structs.replace(bundle, subject=bytes(32))


@pytest.mark.parametrize(
    "change", [swapped, with_repeated_run, shuffled, with_missing_entry, shortened, about_another]
)
def test_reordered_or_omitted_entries_are_refused(
    change: Callable[[Bundle], Bundle],
) -> None:
    agreed = agreed_trade()
    store = MemoryStore()
    for party in parties(agreed):
        store_records(store, [Record(entry) for entry in party.chain], SignatureCheck.RUNS)
    bundle = gather(store, BundleSubject.TRADE, agreed.propose.id)
    assert len(bundle.runs) > 1
    check_bundle(encode_bundle(bundle), T0)
    with pytest.raises(RemoteError):
        check_bundle(encode_bundle(change(bundle)), T0)


def test_a_bundle_audit_detects_only_an_omitted_offer_or_a_gap_between_stock_changes() -> None:
    anna, lot = shop()
    anna.adjust(lot, 1)
    bundle = gather(store_with(anna), BundleSubject.LOT, lot.entry.id)
    genesis, offer, middle, last = bundle.runs

    def severities_without(missing: tuple[Record, ...]) -> list[Severity]:
        runs = tuple(run for run in bundle.runs if run is not missing)
        shown = check_bundle(encode_bundle(msgspec.structs.replace(bundle, runs=runs)), T0)
        return [finding.severity for finding in shown.report.findings]

    with pytest.raises(RemoteError, match="does not contain its subject"):
        severities_without(offer)
    assert severities_without(middle) == [Severity.INCOMPLETE]
    # Omitting the first or the last entry leaves no gap between two stock changes.
    assert severities_without(genesis) == []
    assert severities_without(last) == []


def test_a_bundle_that_mixes_two_branches_of_a_chain_is_refused() -> None:
    anna, _ = shop()
    other = anna.fork(5)
    other.note(b"\x81\xa1a\x01")
    bundles = [
        gather(store_with(author), BundleSubject.ENTRY, author.records[at].entry.id)
        for author, at in ((anna, 3), (other, 4))
    ]
    one, two = bundles
    mixed = msgspec.structs.replace(two, runs=one.runs + two.runs[1:])
    check_bundle(encode_bundle(mixed), T0)
    later = gather(store_with(anna), BundleSubject.ENTRY, anna.records[5].entry.id)
    mixed = msgspec.structs.replace(two, runs=two.runs + later.runs[1:])
    with pytest.raises(RemoteError):
        check_bundle(encode_bundle(mixed), T0)


def test_the_findings_for_a_trade_bundle_do_not_depend_on_the_time_of_the_audit() -> None:
    broken = agreed_trade()
    broken.cancel(broken.commits[1].id, at_ms=CONFIRM_BY + 1)
    data = encoded_bundle(store_with(*parties(broken)), BundleSubject.TRADE, broken.propose.id)
    early, late = check_bundle(data, T0), check_bundle(data, T0 * 2)
    assert early.report.findings == late.report.findings
    assert early.report.exit_code is AuditExit.PROVEN


def test_bundles_omit_the_proof_of_a_fork_once_its_author_has_resolved_the_fork() -> None:
    person = Person("ada")
    phone = person.device("phone")
    kept = phone.note()
    other = phone.fork(2)
    other.append_entry(201)
    store = MemoryStore()
    for records in (phone.records, other.records[1:]):
        store.commit([admit(store.view(records), records, SignatureCheck.EACH)], durable=False)
    assert gather(store, BundleSubject.AUTHOR, phone.public).proofs
    assert gather(store, BundleSubject.ENTRY, kept.entry.id).proofs
    store.add_statement(person.fork_resolution(kept))
    assert not gather(store, BundleSubject.ENTRY, kept.entry.id).proofs
    with pytest.raises(RefusedError, match="no proof of misbehaviour"):
        gather(store, BundleSubject.AUTHOR, phone.public)
