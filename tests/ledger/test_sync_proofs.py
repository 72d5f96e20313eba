"""Sync sessions send a fraud proof once, to the peers it concerns, and never echo it."""

from __future__ import annotations

import pytest
from tests.ledger.authors import Author

from passby.ledger.fraud_proof import FORK_RULE, Proof, ProofKind, proof_frames
from passby.ledger.sync import SyncSession
from passby.ledger.sync_events import Accused
from passby.ledger.validation_verdicts import Head as LocalHead
from passby.protocol.errors import Code, RemoteError
from passby.protocol.limits import PROOFS_PER_SESSION_MAX, SEQ_MAX, UNKNOWN_FRAMES_MAX
from passby.protocol.sync_messages import Feature, FrameKind, FrameReader, frame

NETWORK = b"n" * 32


def fork(name: str, at_seq: int = 3) -> Proof:
    one = Author(name)
    one.genesis()
    for _ in range(4):
        one.note()
    other = one.fork(at_seq)
    other.append_entry(201)
    elements = sorted(
        ((author.records[at_seq - 1].entry,) for author in (one, other)), key=lambda at: at[0].id
    )
    return Proof(ProofKind.FORK, FORK_RULE, tuple(elements))


class Side:
    """A sync session over a node's heads and proofs."""

    def __init__(self, *known: Proof, features: int = Feature.PROOFS) -> None:
        self.heads = {proof.author: LocalHead(5, proof.author, 0) for proof in known}
        self.proofs: dict[bytes, Proof] = {}
        self.heard: list[Proof] = []
        self.session = SyncSession(
            NETWORK, self.heads, lambda _: SEQ_MAX, features, false_from=self.false_from
        )

    def false_from(self, author: bytes) -> int | None:
        proof = self.proofs.get(author)
        return proof.accused[0].seq if proof is not None else None

    def learn(self, proof: Proof) -> None:
        self.proofs[proof.author] = proof
        self.session.proven_false([proof.author])

    def outgoing_bytes(self) -> bytes:
        said = b""
        while True:
            author = self.session.next_to_prove()
            if author is not None:
                self.session.send_proof(proof_frames(self.proofs[author]))
            piece = self.session.data_to_send()
            if not piece:
                return said
            said += piece

    def receive(self, data: bytes) -> None:
        while data:
            piece, data = data[: self.session.room], data[self.session.room :]
            self.session.receive_data(piece)
            while (event := self.session.next_event()) is not None:
                if isinstance(event, Accused):
                    proof = event.proof
                    self.heard.append(proof)
                    if proof.author in self.heads:
                        self.session.holds_proof(proof.author, proof.accused[0].seq)
                        known = self.false_from(proof.author)
                        if known is None or proof.accused[0].seq < known:
                            self.learn(proof)


def exchange(left: Side, right: Side) -> None:
    while (said := (left.outgoing_bytes(), right.outgoing_bytes())) != (b"", b""):
        right.receive(said[0])
        left.receive(said[1])


def kinds(data: bytes) -> list[int]:
    reader = FrameReader()
    reader.feed(data)
    found = []
    while (taken := reader.take()) is not None:
        found.append(taken[0])
    return found


def test_a_proof_is_sent_once_to_a_peer_that_announces_its_author_and_never_echoed() -> None:
    proof = fork("anna")
    left, right = Side(proof), Side(proof)
    left.learn(proof)
    exchange(left, right)
    assert right.heard == [proof]
    assert left.heard == []
    for side in (left, right):
        side.session.proven_false([proof.author])
    exchange(left, right)
    assert (left.heard, right.heard) == ([], [proof])


def test_a_proof_learned_during_a_session_is_sent_immediately() -> None:
    proof = fork("anna")
    left, right = Side(proof), Side(proof)
    exchange(left, right)
    left.learn(proof)
    exchange(left, right)
    assert right.heard == [proof]


def test_a_peer_that_sends_proof_of_a_later_fork_gets_the_proof_of_the_earlier_fork() -> None:
    early, late = fork("anna", 2), fork("anna", 4)
    left, right = Side(early), Side(early)
    exchange(left, right)
    left.proofs[early.author] = early
    right.learn(late)
    right_says = right.outgoing_bytes()
    left.receive(right_says)
    left.session.proven_false([early.author])
    exchange(left, right)
    assert left.heard == [late]
    assert right.heard == [early]
    assert right.proofs[early.author] == early


def test_a_fraud_proof_is_resent_once_when_the_peer_starts_storing_the_accused_chain() -> None:
    proof = fork("anna")
    left, right = Side(proof), Side()
    exchange(left, right)
    left.learn(proof)
    exchange(left, right)
    for _ in range(3):
        # Repeated calls do not resend the proof.
        left.session.proven_false([proof.author])
        exchange(left, right)
    assert right.heard == [proof]
    right.heads[proof.author] = LocalHead(6, b"what came after" + bytes(17), 0)
    right.session.local_changed(proof.author)
    exchange(left, right)
    exchange(left, right)
    assert right.heard == [proof, proof]
    assert right.proofs[proof.author] == proof


@pytest.mark.parametrize(("ours", "theirs"), [(0, 1), (1, 0), (0, 0)])
def test_proofs_are_sent_only_if_both_sides_have_the_feature(ours: int, theirs: int) -> None:
    proof = fork("anna")
    left, right = Side(proof, features=ours), Side(proof, features=theirs)
    left.learn(proof)
    said = left.outgoing_bytes()
    right.receive(said)
    left.receive(right.outgoing_bytes())
    assert FrameKind.PROOF not in kinds(said + left.outgoing_bytes())


def test_proof_frames_count_towards_the_unknown_frame_limit_unless_negotiated() -> None:
    left, right = Side(features=0), Side()
    right.receive(left.outgoing_bytes())
    right.receive(frame(FrameKind.PROOF, b"whatever it says") * UNKNOWN_FRAMES_MAX)
    with pytest.raises(RemoteError) as caught:
        right.receive(frame(FrameKind.PROOF, b"whatever it says"))
    assert caught.value.code == Code.FLOOD


def test_fraud_proofs_beyond_the_session_limit_are_refused_as_a_flood() -> None:
    proof = fork("anna")
    left, right = Side(), Side()
    right.receive(left.outgoing_bytes())
    packed = b"".join(proof_frames(proof))
    for _ in range(PROOFS_PER_SESSION_MAX):
        right.receive(packed)
    with pytest.raises(RemoteError) as caught:
        right.receive(packed)
    assert caught.value.code == Code.FLOOD


@pytest.mark.parametrize("body", [b"", b"\x01\x01", b"\x02\x02x", b"\x01\x01garbage"])
def test_a_malformed_proof_frame_is_a_peer_error(body: bytes) -> None:
    left, right = Side(), Side()
    right.receive(left.outgoing_bytes())
    with pytest.raises(RemoteError):
        right.receive(frame(FrameKind.PROOF, body))
