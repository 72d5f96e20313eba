"""A forged fraud proof accuses nobody: each forgery raises RemoteError."""

from __future__ import annotations

from itertools import permutations

import pytest
from tests.ledger.authors import SALT, Author
from tests.protocol.chains import CONFIRM_BY, HANDOVER_UNTIL, Deal, Party

from passby.ledger.fraud_proof import (
    FORK_RULE,
    NO_SIGNATURE,
    RULES,
    Element,
    Proof,
    ProofKind,
    breaks,
    decode_proof,
    encode_proof,
    stripped,
    survives,
    verify_proof,
)
from passby.node.features.audit.proof_bundle import (
    Bundle,
    BundleSubject,
    check_bundle,
    encode_bundle,
)
from passby.protocol.entry import Body, Entry, Record, parse_entry, sign
from passby.protocol.errors import RemoteError
from passby.protocol.keys import SIGNATURE_BYTES, SigningKey
from passby.protocol.limits import RUN_MAX
from passby.protocol.stock_accounting import StockRule

MALLORY = SigningKey(b"\x66" * 32)


def assert_refused(proof: Proof) -> None:
    """Assert that the proof is refused, both directly and after a round trip through bytes."""
    with pytest.raises(RemoteError):
        verify_proof(proof)
    with pytest.raises(RemoteError):
        verify_proof(decode_proof(encode_proof(proof)))


def fork(*elements: Element) -> Proof:
    ordered = sorted(elements, key=lambda element: element[0].id)
    return Proof(ProofKind.FORK, FORK_RULE, tuple(ordered))


def anna() -> Author:
    author = Author("anna")
    author.genesis()
    lot = author.offer(10)
    reserve = author.reserve(lot, 4)
    author.note()
    author.release(lot, reserve)
    author.note()
    return author


def chain() -> list[Entry]:
    return [record.entry for record in anna().records]


def forged_variant(
    entry: Entry, signature: bytes = b"\x07" * SIGNATURE_BYTES, **changes: object
) -> Entry:
    """Return a forged variant of the entry, attributed to the same author."""
    fields = {name: getattr(entry.body, name) for name in entry.body.__struct_fields__}
    made = sign(MALLORY, Body(**(fields | changes)))
    return parse_entry(signature + made.raw[SIGNATURE_BYTES:])


def test_the_same_entry_twice_is_not_a_fork() -> None:
    entry = chain()[3]
    assert_refused(fork((entry,), (entry,)))


def test_one_entry_authenticated_by_two_different_signatures_is_not_a_fork() -> None:
    # A key holder can produce many signatures for one message, so the id excludes the signature.
    entries = chain()
    entry = entries[3]
    assert_refused(fork((entry,), stripped(entries[3:])))


def test_entries_of_two_authors_at_one_seq_are_not_a_fork() -> None:
    other = Author("ben")
    other.genesis()
    assert_refused(fork((chain()[0],), (other.records[0].entry,)))


def test_entries_at_two_seqs_are_not_a_fork() -> None:
    one, other = chain()[2:4]
    assert_refused(fork((one,), (other,)))
    assert_refused(Proof(ProofKind.FORK, FORK_RULE, ((one,),)))


def test_a_fork_proof_with_an_entry_that_the_author_did_not_sign_is_refused() -> None:
    entry = chain()[3]
    for signature in (
        NO_SIGNATURE,
        b"\x07" * SIGNATURE_BYTES,
        entry.raw[:SIGNATURE_BYTES],
        MALLORY.sign(forged_variant(entry, facts=(1,)).raw[SIGNATURE_BYTES:]),
    ):
        assert_refused(fork((entry,), (forged_variant(entry, signature, facts=(1,)),)))


def test_a_fork_proof_with_one_entry_signed_by_another_author_is_refused() -> None:
    entry = chain()[3]
    own = forged_variant(entry, author=MALLORY.public)
    signed = parse_entry(MALLORY.sign(own.raw[SIGNATURE_BYTES:]) + own.raw[SIGNATURE_BYTES:])
    assert_refused(fork((entry,), (signed,)))


def test_a_fork_proof_is_refused_if_the_signatures_of_one_branch_are_removed() -> None:
    entries = chain()
    branch = (anna().fork(3).note().entry,)
    for run in (entries[2:3], entries[2:4]):
        verify_proof(fork(stripped(run), branch))
        unsigned = tuple(parse_entry(NO_SIGNATURE + entry.raw[SIGNATURE_BYTES:]) for entry in run)
        assert_refused(fork(unsigned, branch))


def test_a_forged_entry_is_not_authenticated_by_a_signed_one_that_does_not_link_to_it() -> None:
    entries = chain()
    for author in (entries[3].author, MALLORY.public):
        made_up = forged_variant(entries[3], author=author, facts=(1,))
        assert_refused(fork((entries[3],), (made_up, entries[4])))
        assert_refused(fork((entries[3],), (made_up, entries[4], entries[5])))


def test_a_proof_whose_run_of_linked_entries_has_a_gap_or_is_too_long_is_refused() -> None:
    entries = chain()
    other = anna().fork(3)
    other.note()
    branch = other.records[2].entry
    verify_proof(fork(stripped(entries[2:5]), (branch,)))
    assert_refused(fork((entries[2], entries[4]), (branch,)))
    assert_refused(fork((entries[2], entries[2], entries[3]), (branch,)))
    long = Author("anna")
    long.genesis()
    for _ in range(RUN_MAX + 1):
        long.note(None)
    run = [record.entry for record in long.records[1:]]
    assert len(run) == RUN_MAX + 1
    branch = long.fork(2).append_entry(201).entry
    verify_proof(fork(stripped(run[:RUN_MAX]), (branch,)))
    assert_refused(fork(stripped(run), (branch,)))


def test_a_fork_proof_whose_author_key_is_not_a_curve_point_is_refused() -> None:
    weak = bytes(32)
    one, other = (
        forged_variant(chain()[3], NO_SIGNATURE, author=weak, facts=(number,)) for number in (1, 2)
    )
    assert_refused(fork((one,), (other,)))


def test_a_malformed_entry_is_not_evidence() -> None:
    author = anna()
    body = author.records[3].entry.body
    fields = {name: getattr(body, name) for name in body.__struct_fields__}
    wrong = sign(author.key, Body(**(fields | {"facts": tuple(range(25))})))
    assert_refused(fork((author.records[3].entry,), (wrong,)))


def test_a_fork_proof_no_longer_counts_once_the_fork_is_resolved_to_either_branch() -> None:
    one, other = anna(), anna().fork(4)
    other.note(b"\x81\xa1a\x01")
    proof = fork((one.records[3].entry,), (other.records[3].entry,))
    verify_proof(proof)
    for kept in (one, other):
        assert not survives(proof, 4, kept.records[3].entry.id)


def test_no_combination_of_entries_from_an_honest_chain_makes_a_valid_fraud_proof() -> None:
    entries = chain()
    for count in (1, 2, 3):
        for accused in permutations(entries, count):
            assert not any(breaks(rule, accused) for rule in StockRule)
    for one, other in permutations(entries, 2):
        for kind in (ProofKind.FORK, ProofKind.TIME):
            assert_refused(Proof(kind, RULES[kind][0], ((one,), (other,))))


def test_a_stock_proof_that_combines_entries_of_two_authors_is_refused() -> None:
    one, two = Author("anna"), Author("ben")
    lots = []
    for author, amount in ((one, 10), (two, 7)):
        author.genesis()
        lots.append(author.offer(amount))
        author.reserve(lots[-1], 4)
    mixed = (two.records[1].entry, one.records[2].entry)
    assert breaks(StockRule.ARITHMETIC, mixed)
    assert_refused(Proof(ProofKind.STOCK, StockRule.ARITHMETIC, tuple((entry,) for entry in mixed)))


def test_a_fork_proof_with_unsigned_context_entries_or_a_missing_branch_is_refused() -> None:
    entry = chain()[3]
    bare = parse_entry(NO_SIGNATURE + entry.raw[SIGNATURE_BYTES:])
    other = anna().fork(4)
    other.append_entry(200)
    branch = (other.records[3].entry,)
    with pytest.raises(RemoteError):
        verify_proof(Proof(ProofKind.FORK, FORK_RULE, (branch, (entry,)), (bare,)))
    with pytest.raises(RemoteError):
        verify_proof(Proof(ProofKind.FORK, FORK_RULE, (branch,), (bare,)))
    with pytest.raises(RemoteError):
        verify_proof(Proof(ProofKind.FORK, FORK_RULE, ()))


# --- trades ------------------------------------------------------------------------------


def context(*entries: Entry) -> Element:
    bare = (parse_entry(NO_SIGNATURE + entry.raw[SIGNATURE_BYTES:]) for entry in entries)
    return tuple(sorted(bare, key=lambda entry: entry.id))


def agreed() -> Deal:
    return Deal.between(Party("ben"), [Party("anna")]).agree()


@pytest.mark.slow
def test_no_two_entries_of_an_honest_trade_make_a_valid_fraud_proof() -> None:
    deal = agreed()
    deal.handover(1)
    deal.goods(1)
    deal.money(1)
    entries = [deal.propose, *deal.entries]
    for rule in RULES[ProofKind.TRADE]:
        for one, other in permutations(entries, 2):
            # A proof's context (its supporting entries) may contain only referenced entries.
            named_too = reached((one, other), entries)
            with pytest.raises(RemoteError):
                verify_proof(Proof(ProofKind.TRADE, rule, ((one,), (other,)), context(*named_too)))


def reached(signed: tuple[Entry, ...], entries: list[Entry]) -> list[Entry]:
    found: dict[bytes, Entry] = {}
    todo = list(signed)
    while todo:
        refs = todo.pop().body.refs
        for entry in entries:
            if entry.id in refs and entry.id not in found and entry not in signed:
                found[entry.id] = entry
                todo.append(entry)
    return list(found.values())


def test_a_buyer_cannot_frame_the_seller_with_an_altered_proposal() -> None:
    deal = agreed()
    release = deal.release(1, at_ms=HANDOVER_UNTIL + 1)
    assert not deal.fold(HANDOVER_UNTIL + 2).faults
    commit = deal.commits[1]
    propose = deal.propose.body
    later = (*propose.facts[:4], HANDOVER_UNTIL + 10**9)
    fields = {name: getattr(propose, name) for name in propose.__struct_fields__}
    other = sign(deal.taker.key, Body(**(fields | {"facts": later})))
    beside = [deal.offers[0], deal.reserves[1]]
    for chosen in ([other, *beside], [other, deal.propose, *beside]):
        proof = Proof(
            ProofKind.TRADE, "released after commit", ((commit,), (release,)), context(*chosen)
        )
        assert_refused(proof)


def test_a_double_reservation_proof_with_a_forged_second_reservation_is_refused() -> None:
    deal = agreed()
    reserve = deal.reserves[1]
    made_up = forged_variant(reserve, seq=reserve.seq + 5)
    # The forger's own entry refers to the forgery, so that a proof may include it as context.
    mallory = Party("mallory")
    names = mallory.write(200, (deal.propose.id, made_up.id, deal.offers[0].id))
    beside = context(deal.propose, deal.offers[0], made_up)
    assert_refused(Proof(ProofKind.TRADE, "reserved twice", ((names,), (reserve,)), beside))
    assert_refused(Proof(ProofKind.TRADE, "reserved twice", ((reserve,), (names,)), beside))


def test_a_proof_that_accuses_the_buyer_of_the_sellers_breach_is_refused() -> None:
    deal = agreed()
    release = deal.release(1)
    last = deal.taker.write(200, (deal.propose.id, release.id, deal.commits[1].id))
    beside = context(deal.propose, deal.offers[0], deal.reserves[1], release, deal.commits[1])
    assert_refused(Proof(ProofKind.TRADE, "released after commit", ((last,),), beside))


def test_a_fraud_proof_cannot_frame_a_buyer_by_omitting_the_reason_for_cancelling() -> None:
    deal = agreed()
    release = deal.release(1)
    confirm = deal.confirmed
    assert confirm is not None
    cancel = deal.cancel(release.id, at_ms=CONFIRM_BY + 1)
    every = [deal.propose, deal.offers[0], deal.reserves[1], deal.commits[1], release]
    for left_out in (None, release, deal.offers[0]):
        chosen = reached((confirm, cancel), [entry for entry in every if entry is not left_out])
        assert_refused(
            Proof(
                ProofKind.TRADE,
                "cancelled after confirming",
                ((confirm,), (cancel,)),
                context(*chosen),
            )
        )


# --- bundles -----------------------------------------------------------------------------


def test_a_bundle_of_an_entry_that_its_author_never_signed_is_refused() -> None:
    entries = chain()
    made_up = forged_variant(entries[3], NO_SIGNATURE, facts=(1,))
    for run in ((entries[0],), (made_up,)), ((entries[0],), (made_up, entries[4])):
        records = tuple(tuple(Record(entry) for entry in part) for part in run)
        data = encode_bundle(Bundle(BundleSubject.ENTRY, made_up.id, records))
        with pytest.raises(RemoteError):
            check_bundle(data, 0)


def test_a_bundle_with_a_wrong_payload_or_a_forged_proof_is_refused() -> None:
    author = anna()
    entry = author.records[3].entry
    other = Record(entry, SALT, b"\x81\xa1a\x01")
    with pytest.raises(RemoteError):
        check_bundle(encode_bundle(Bundle(BundleSubject.ENTRY, entry.id, ((other,),))), 0)
    forged = fork((entry,), (forged_variant(entry, facts=(1,)),))
    fine = (Record(entry),)
    check_bundle(encode_bundle(Bundle(BundleSubject.ENTRY, entry.id, (fine,))), 0)
    with pytest.raises(RemoteError):
        check_bundle(encode_bundle(Bundle(BundleSubject.ENTRY, entry.id, (fine,), (forged,))), 0)
