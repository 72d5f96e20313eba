"""A witness cosigns only one history, despite any sequence of requests, crashes and races."""

from __future__ import annotations

import hashlib
from typing import assert_never

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule
from tests.examples import examples
from tests.ledger import c2sp_vectors as public

from passby.ledger.checkpoint import (
    Checkpoint,
    KeyKind,
    SignedCheckpoint,
    SignedNote,
    VerifierKey,
    WitnessKey,
    chain_key,
    cosigned_at,
    parse_checkpoint,
    sign_checkpoint,
    sign_note,
)
from passby.ledger.fraud_proof import verify_proof
from passby.ledger.merkle import EMPTY_ROOT, consistency_proof, is_consistent, root_at, rows_of
from passby.ledger.witness import (
    CONFLICT,
    COSIGNED,
    EMPTY,
    AddCheckpoint,
    Conflict,
    Cosign,
    Cosigned,
    CosignedTree,
    Forked,
    Refuse,
    Reply,
    WitnessRefusal,
    cosignature,
    encode_reply,
    encode_request,
    parse_reply,
    parse_request,
    witness,
)
from passby.ledger.witness_policy import k_of, satisfied
from passby.protocol.codec import read_uvarint
from passby.protocol.errors import RemoteError
from passby.protocol.keys import SigningKey
from passby.protocol.limits import ADD_CHECKPOINT_MAX, PROOF_HASHES_MAX, WITNESS_REPLY_MAX

AUTHOR = SigningKey(b"\x01" * 32)
KEY = chain_key(AUTHOR.public)
WITNESS = WitnessKey(SigningKey(b"\x02" * 32))
AT_S = 1_700_000_000


def chain(branch: int, shared: int, length: int) -> list[bytes]:
    """Return the ids of a chain that branches off after `shared` entries."""
    return [
        hashlib.sha256(b"%d %d" % (branch if at >= shared else 0, at)).digest()
        for at in range(length)
    ]


TRUNK = chain(0, 0, 40)
BRANCHES = [TRUNK, chain(1, 5, 40), chain(2, 17, 40), chain(3, 0, 40)]
ROWS = [rows_of(branch) for branch in BRANCHES]
ROOTS = [[root_at(rows, size) for size in range(41)] for rows in ROWS]


def checkpoint(branch: int, size: int) -> SignedCheckpoint:
    return sign_checkpoint(AUTHOR, size, ROOTS[branch][size])


def request(branch: int, old: int, size: int) -> AddCheckpoint:
    proof = consistency_proof(ROWS[branch], old, size) if 0 < old <= size else ()
    return AddCheckpoint(old, proof, checkpoint(branch, size))


def cosigned(held: CosignedTree, asked: AddCheckpoint) -> CosignedTree:
    verdict = witness(held, asked, KEY, AT_S)
    assert isinstance(verdict, Cosign)
    return verdict.held


# --- one request at a time ------------------------------------------------------------------


def test_a_witness_cosigns_the_first_checkpoint_of_a_chain_without_a_consistency_proof() -> None:
    held = cosigned(EMPTY, request(0, 0, 7))
    assert (held.size, held.root, held.at_s) == (7, root_at(ROWS[0], 7), AT_S)
    assert parse_checkpoint(held.note) == checkpoint(0, 7)


def test_a_witness_cosigns_a_larger_tree_given_a_consistency_proof_from_its_stored_size() -> None:
    held = cosigned(EMPTY, request(0, 0, 7))
    for size in (7, 8, 16, 40):
        held = cosigned(held, request(0, held.size, size))
        assert held.size == size


def test_a_witness_cosigns_a_repeated_checkpoint_with_a_newer_timestamp() -> None:
    held = cosigned(EMPTY, request(0, 0, 7))
    again = witness(held, request(0, 7, 7), KEY, AT_S + 9)
    assert again == Cosign(CosignedTree(held.size, held.root, held.note, AT_S + 9))


def test_cosignature_times_do_not_decrease_when_the_clock_goes_back() -> None:
    held = cosigned(EMPTY, request(0, 0, 7))
    verdict = witness(held, request(0, 7, 9), KEY, AT_S - 3600)
    assert isinstance(verdict, Cosign)
    assert verdict.held.at_s == AT_S


def test_a_cosignature_verifies_for_the_stored_checkpoint_and_carries_the_stored_time() -> None:
    held = cosigned(EMPTY, request(0, 0, 7))
    signed = checkpoint(0, 7).with_lines((cosignature(held, WITNESS),))
    assert cosigned_at(signed.note, WITNESS.verifier) == AT_S


@pytest.mark.parametrize(("old", "size"), [(0, 9), (3, 9), (8, 9), (9, 9), (0, 7), (5, 6), (8, 8)])
def test_a_request_with_the_wrong_previous_tree_size_gets_a_conflict_with_the_stored_size(
    old: int, size: int
) -> None:
    held = cosigned(EMPTY, request(0, 0, 7))
    assert witness(held, request(0, old, size), KEY, AT_S) == Conflict(7)


def test_a_smaller_tree_is_not_cosigned_after_a_larger() -> None:
    held = cosigned(EMPTY, request(0, 0, 9))
    for old in range(9):
        assert witness(held, request(0, old, 8), KEY, AT_S) == Conflict(9)
    assert witness(held, request(0, 9, 8), KEY, AT_S) == Refuse(WitnessRefusal.MALFORMED)


def test_a_witness_refuses_a_tree_that_does_not_extend_the_one_it_cosigned() -> None:
    held = cosigned(EMPTY, request(0, 0, 7))
    assert witness(held, request(1, 7, 9), KEY, AT_S) == Refuse(WitnessRefusal.INCONSISTENT)


def test_a_witness_refuses_an_altered_consistency_proof() -> None:
    held = cosigned(EMPTY, request(0, 0, 7))
    good = request(0, 7, 13)
    for proof in (
        (),
        good.proof[1:],
        good.proof[:-1],
        (*good.proof, bytes(32)),
        tuple(reversed(good.proof)),
        (bytes(32), *good.proof[1:]),
    ):
        bad = AddCheckpoint(7, proof, good.signed)
        assert witness(held, bad, KEY, AT_S) == Refuse(WitnessRefusal.INCONSISTENT)
    first = request(0, 0, 7)
    surplus = AddCheckpoint(0, (bytes(32),), first.signed)
    assert witness(EMPTY, surplus, KEY, AT_S) == Refuse(WitnessRefusal.INCONSISTENT)


@pytest.mark.parametrize("old", [0, 7])
def test_two_different_checkpoints_of_the_same_size_give_the_witness_a_fork_proof(old: int) -> None:
    held = cosigned(EMPTY, request(0, 0, 7))
    verdict = witness(held, AddCheckpoint(old, (), checkpoint(1, 7)), KEY, AT_S)
    assert isinstance(verdict, Forked)
    refused = Refuse(WitnessRefusal.INCONSISTENT, verdict.proof)
    assert verdict.reply == (refused if old == 7 else Conflict(7))
    told = encode_reply(verdict.reply)
    assert parse_reply(told[read_uvarint(told, 0, WITNESS_REPLY_MAX)[1] :]) == verdict.reply
    proven = verify_proof(verdict.proof)
    assert (proven.author, proven.seq) == (AUTHOR.public, 7)


def test_a_checkpoint_not_signed_by_its_author_is_refused_and_accuses_nobody() -> None:
    held = cosigned(EMPTY, request(0, 0, 7))
    stranger = SigningKey(b"\x09" * 32)
    head = checkpoint(1, 7).head
    for note in (
        sign_note(head.text, stranger, head.origin),
        sign_note(head.text, AUTHOR, "another-name"),
        SignedNote(head.text, checkpoint(0, 7).note.signatures),
    ):
        read = parse_checkpoint(note.encode())
        assert read.head == head
        assert witness(held, AddCheckpoint(7, (), read), KEY, AT_S) == Refuse(
            WitnessRefusal.UNSIGNED
        )


def test_a_witness_refuses_a_checkpoint_from_a_log_whose_key_it_does_not_know() -> None:
    assert witness(EMPTY, request(0, 0, 7), None, AT_S) == Refuse(WitnessRefusal.UNKNOWN)


def test_a_witness_refuses_a_checkpoint_with_extension_lines_as_malformed() -> None:
    head = Checkpoint(KEY.name, 7, root_at(ROWS[0], 7), ("more",))
    signed = SignedCheckpoint(head, sign_note(head.text, AUTHOR, KEY.name))
    assert witness(EMPTY, AddCheckpoint(0, (), signed), KEY, AT_S) == Refuse(
        WitnessRefusal.MALFORMED
    )


def test_a_witness_cosigns_an_empty_tree_only_if_its_root_hash_is_correct() -> None:
    for root, expected in ((EMPTY_ROOT, Cosign), (bytes(32), Refuse)):
        head = Checkpoint(KEY.name, 0, root)
        signed = SignedCheckpoint(head, sign_note(head.text, AUTHOR, KEY.name))
        assert isinstance(witness(EMPTY, AddCheckpoint(0, (), signed), KEY, AT_S), expected)


def test_a_witness_stores_a_checkpoint_with_only_the_authors_signature() -> None:
    signed = checkpoint(0, 7)
    busy = signed.with_lines((WITNESS.cosign(signed.head.text, AT_S),))
    assert cosigned(EMPTY, AddCheckpoint(0, (), busy)).note == signed.encode()


# --- public requests ------------------------------------------------------------------------


def test_the_witness_responds_as_in_the_published_litewitness_test_vectors() -> None:
    key = VerifierKey(public.SIGSUM_LOG, KeyKind.ED25519, bytes.fromhex(public.SIGSUM_PUBLIC))
    held = EMPTY
    for text, status, body in public.SIGSUM_STORY:
        asked = parse_request(text.encode())
        assert encode_request(asked).endswith(text.encode())
        known = key if asked.signed.head.origin == key.name else None
        match witness(held, asked, known, AT_S):
            case Cosign(stored):
                held = stored
                answer = (COSIGNED, "")
            case Conflict(size):
                answer = (CONFLICT, f"{size}\n")
            case Refuse(reason):
                answer = (int(reason), "")
            case Forked():
                raise AssertionError("nobody forked")
            case unknown:
                assert_never(unknown)
        assert answer == (status, body)
    assert held.size == 5


# --- messages -------------------------------------------------------------------------------


def unframed(data: bytes) -> bytes:
    length, start = read_uvarint(data, 0, ADD_CHECKPOINT_MAX)
    assert start + length == len(data)
    return data[start:]


@pytest.mark.parametrize(("old", "size"), [(0, 1), (0, 7), (7, 7), (7, 13), (1, 2)])
def test_a_witness_request_survives_encoding_and_parsing(old: int, size: int) -> None:
    asked = request(0, old, size)
    assert parse_request(unframed(encode_request(asked))) == asked


GOOD = unframed(encode_request(request(0, 7, 13)))
NO_REQUESTS = {
    "nothing": b"",
    "no checkpoint": GOOD[: GOOD.index(b"\n\n") + 2],
    "no old size": GOOD[GOOD.index(b"\n") + 1 :],
    "a zero before the old size": GOOD.replace(b"old 7", b"old 07"),
    "two spaces": GOOD.replace(b"old 7", b"old  7"),
    "an upper case": GOOD.replace(b"old 7", b"Old 7"),
    "a negative size": GOOD.replace(b"old 7", b"old -7"),
    "a carriage return": GOOD.replace(b"old 7\n", b"old 7\r\n"),
    "a short hash": GOOD.replace(b"old 7\n", b"old 7\nAAAA\n"),
    "no hash": GOOD.replace(b"old 7\n", b"old 7\n!\n"),
    "too many hashes": GOOD.replace(
        b"old 7\n",
        b"old 7\n" + b"KgEAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\n" * PROOF_HASHES_MAX,
    ),
    "a byte too many": GOOD + b"\n",
    "too large": GOOD + b"a" * ADD_CHECKPOINT_MAX,
}


@pytest.mark.parametrize("data", NO_REQUESTS.values(), ids=NO_REQUESTS)
def test_a_malformed_request_is_refused(data: bytes) -> None:
    with pytest.raises(RemoteError):
        parse_request(data)


REPLIES: list[Reply] = [
    Cosigned((WITNESS.cosign(b"x\n", AT_S),)),
    Cosigned((WITNESS.cosign(b"x\n", AT_S), WITNESS.cosign(b"x\n", AT_S + 1))),
    Conflict(0),
    Conflict(2**63 - 1),
    *(Refuse(reason) for reason in WitnessRefusal),
]


@pytest.mark.parametrize("reply", REPLIES, ids=str)
def test_a_witness_response_survives_encoding_and_parsing(reply: Reply) -> None:
    assert parse_reply(unframed(encode_reply(reply))) == reply


@pytest.mark.parametrize(
    "data",
    [
        b"",
        b"\x00",
        b"\x00\xc8",
        b"\x00\xc8\n",
        b"\x00\xc9",
        b"\x01\x90 why",
        b"\x01\x99",
        b"\x01\x997",
        b"\x01\x9907\n",
        b"\x01\x997\n\n",
        b"\x00\xc8" + b"a" * WITNESS_REPLY_MAX,
    ],
    ids=lambda data: data[:8].hex() or "empty",
)
def test_a_malformed_response_is_refused(data: bytes) -> None:
    with pytest.raises(RemoteError):
        parse_reply(data)


@given(st.binary(max_size=60), st.integers(0, len(GOOD)), st.integers(0, 40))
def test_damaged_messages_are_refused_or_round_trip_exactly(put: bytes, at: int, cut: int) -> None:
    bad = GOOD[:at] + put + GOOD[at + cut :]
    for data in (bad, put):
        try:
            asked = parse_request(data)
        except RemoteError:
            continue
        assert unframed(encode_request(asked)) == data
    for data in (put, b"\x00\xc8" + put, b"\x01\x99" + put):
        try:
            reply = parse_reply(data)
        except RemoteError:
            continue
        assert unframed(encode_reply(reply)) == data


# --- any order, any crash -------------------------------------------------------------------


class WitnessMachine(RuleBasedStateMachine):
    """A state machine of a witness that gets requests for four forks, amid races and crashes.

    A request is checked against the state that was read, stored later by compare-and-swap, and
    answered later still. If the witness is killed in between, it is never answered.
    """

    def __init__(self) -> None:
        super().__init__()
        self.stored = EMPTY
        self.judged: list[tuple[CosignedTree, CosignedTree]] = []
        self.to_answer: list[CosignedTree] = []
        self.answered: list[tuple[int, int, bytes]] = []
        self.now_s = AT_S

    @rule(branch=st.integers(0, 3), more=st.integers(0, 6))
    def ask(self, branch: int, more: int) -> None:
        old = self.stored.size
        self._judge(request(branch, old, max(1, min(40, old + more))))

    @rule(branch=st.integers(0, 3), old=st.integers(0, 40), size=st.integers(1, 40))
    def request_with_reversed_proof(self, branch: int, old: int, size: int) -> None:
        asked = request(branch, old, size)
        self._judge(AddCheckpoint(asked.old, asked.proof[::-1], asked.signed))

    def _judge(self, asked: AddCheckpoint) -> None:
        size = asked.signed.head.size
        verdict = witness(self.stored, asked, KEY, self.now_s)
        match verdict:
            case Cosign(held):
                self.judged.append((self.stored, held))
            case Forked(proof):
                proven = verify_proof(proof)
                assert (proven.author, proven.seq) == (AUTHOR.public, size)
            case Conflict(held_size):
                assert held_size == self.stored.size != asked.old
            case Refuse(reason):
                assert reason in {WitnessRefusal.INCONSISTENT, WitnessRefusal.MALFORMED}

    @precondition(lambda self: self.judged)
    @rule(data=st.data())
    def store(self, data: st.DataObject) -> None:
        before, after = self.judged.pop(data.draw(st.integers(0, len(self.judged) - 1)))
        if self.stored == before:
            self.stored = after
            self.to_answer.append(after)

    @precondition(lambda self: self.to_answer)
    @rule(data=st.data())
    def answer(self, data: st.DataObject) -> None:
        held = self.to_answer.pop(data.draw(st.integers(0, len(self.to_answer) - 1)))
        signed = parse_checkpoint(held.note).with_lines((cosignature(held, WITNESS),))
        assert cosigned_at(signed.note, WITNESS.verifier) == held.at_s
        assert satisfied(signed, k_of(1, [WITNESS.verifier]), held.at_s).reached
        self.answered.append((held.at_s, signed.head.size, signed.head.root))

    @rule(passed_s=st.integers(-5, 9))
    def tick(self, passed_s: int) -> None:
        self.now_s += passed_s

    @precondition(lambda self: self.judged or self.to_answer)
    @rule()
    def crash(self) -> None:
        """Simulate a witness crash: drop pending requests and responses, keep the stored state."""
        self.judged.clear()
        self.to_answer.clear()

    @invariant()
    def cosigned_only_one_history(self) -> None:
        roots: dict[int, bytes] = {}
        largest = 0
        for at_s, size, root in sorted(self.answered):
            assert roots.setdefault(size, root) == root
            # Ordered by cosignature time, tree sizes never decrease.
            assert largest <= size <= self.stored.size
            assert at_s <= self.stored.at_s
            largest = size
        if roots:
            assert any(all(root == known[size] for size, root in roots.items()) for known in ROOTS)

    @precondition(lambda self: self.stored.size)
    @rule()
    def retry_is_cosigned(self) -> None:
        """Assert that the witness cosigns a retry that starts from its stored tree size."""
        branch = next(
            at for at, known in enumerate(ROOTS) if known[self.stored.size] == self.stored.root
        )
        told = witness(self.stored, request(branch, 0, 40), KEY, AT_S)
        assert isinstance(told, Conflict) or self.stored.size == 40
        held = cosigned(self.stored, request(branch, self.stored.size, 40))
        assert held.size == 40
        assert is_consistent(
            self.stored.size,
            40,
            self.stored.root,
            held.root,
            consistency_proof(ROWS[branch], self.stored.size, 40),
        )


TestWitnessed = pytest.mark.slow(WitnessMachine.TestCase)
TestWitnessed.settings = settings(max_examples=examples(100), stateful_step_count=40, deadline=None)


def test_a_witness_without_compare_and_swap_would_cosign_both_branches_of_a_fork() -> None:
    """Demonstrates the race that compare-and-swap prevents."""
    held = cosigned(EMPTY, request(0, 0, 3))
    larger = cosigned(held, request(0, 3, 9))
    smaller = cosigned(held, request(1, 3, 5))
    # If they are stored in this order without a comparison, the larger tree is forgotten,
    rolled_back = smaller
    forked = cosigned(rolled_back, request(1, 5, 9))
    # and two roots of nine leaves are cosigned.
    assert forked.size == larger.size
    assert forked.root != larger.root
