"""The witness: it cosigns trees that only grow, one at each size, and remembers the last.

The rule is c2sp.org/tlog-witness's `add-checkpoint`, as a pure function of what the witness
holds for a log and what it is asked. Its caller owes three things, in this order:

    held    = what is stored for the origin, EMPTY if nothing is
    verdict = witness(held, request, key, now_s)
    Cosign: store verdict.held if what is stored is still `held` (compare and swap, in one
            durable transaction); if it is not, begin again, from a new look at the clock
    then    answer with cosignature(verdict.held, own key)

What each order would cost:

- Killed between the store and the answer: the author asks again with the old size it knows,
  hears Conflict with the stored one, and asks once more from there; the second cosignature is
  of the very tree that is stored. Nothing was promised that is not kept.
- Answered before the store, killed between: the witness would come back without the tree it
  vouched for, and cosign another one of that size. This is the one thing it exists not to do.
- Stored without comparing: two requests from one old size both pass the rule; the smaller
  tree stored last would take back the larger one, and a fork between them be cosigned.
- Dated when answered and not when stored: an answer that was held up behind a larger tree's
  would say that the smaller one was still the largest. The time is part of what is stored, and
  never falls, whatever the clock does.
- Restored from a backup, a witness has forgotten trees that it cosigned. It must then take a
  new witness key, and leave the old one for good.
"""

from __future__ import annotations

from base64 import b64encode
from enum import IntEnum
from typing import Final, assert_never

import msgspec

from passby.ledger.checkpoint import (
    KeyKind,
    NoteSignature,
    RootClaim,
    SignedCheckpoint,
    VerifierKey,
    WitnessKey,
    author_of,
    check_chain,
    check_signed,
    origin_of,
    parse_checkpoint,
    parse_note,
    parse_signatures,
    parse_vkey,
    read_base64,
    read_decimal,
    read_text,
)
from passby.ledger.fraud_proof import Proof, decode_proof, encode_proof, prove_claims
from passby.ledger.merkle import EMPTY_ROOT, is_consistent
from passby.protocol.codec import encode_uvarint
from passby.protocol.entry import HASH_BYTES
from passby.protocol.errors import Code, RemoteError
from passby.protocol.limits import (
    ADD_CHECKPOINT_MAX,
    CHECKPOINT_ANSWER_MAX,
    CHECKPOINT_QUESTION_MAX,
    PROOF_HASHES_MAX,
    SEQ_MAX,
    WITNESS_REPLY_MAX,
)


class CosignedTree(msgspec.Struct, frozen=True):
    """The largest tree of a log that a witness has cosigned, last at `at_s` (Unix seconds).

    `note` is the checkpoint with the author's signature alone: if the author ever signs another
    tree of this size, the two notes are the proof. Empty while nothing was cosigned.
    """

    size: int
    root: bytes
    note: bytes
    at_s: int


EMPTY: Final = CosignedTree(0, EMPTY_ROOT, b"", 0)
"""What is held for a log that was never cosigned."""


class AddCheckpoint(msgspec.Struct, frozen=True):
    """A request: cosign this, `proof` leading to it from the tree of `old` leaves."""

    old: int
    proof: tuple[bytes, ...]
    signed: SignedCheckpoint


class WitnessRefusal(IntEnum):
    """Why a witness does not cosign; the numbers are HTTP's, as C2SP uses them."""

    MALFORMED = 400
    """No request, an old size above the checkpoint's, or lines below its root: they would make
    two texts of one tree."""
    UNSIGNED = 403
    """Not signed by the log's key, or falsely."""
    UNKNOWN = 404
    """A log that is not witnessed here."""
    INCONSISTENT = 422
    """The proof does not lead from the tree held to the one asked for."""
    BUSY = 429
    """Not now."""


class Cosign(msgspec.Struct, frozen=True):
    """Store `held` in the place of what was held; then answer with its `cosignature`."""

    held: CosignedTree


class Conflict(msgspec.Struct, frozen=True):
    """The largest tree cosigned has `size` leaves: ask again with a proof from there."""

    size: int


class Refuse(msgspec.Struct, frozen=True):
    """No cosignature, and nothing to store; with INCONSISTENT, the proof that the author forked.

    The proof is None where there is none, or where it is too long for an answer.
    """

    reason: WitnessRefusal
    proof: Proof | None = None


class Forked(msgspec.Struct, frozen=True):
    """The author signed two trees of one size: keep and spread `proof`, and answer `reply`."""

    proof: Proof
    reply: Conflict | Refuse


WitnessVerdict = Cosign | Conflict | Refuse | Forked


def witness(
    held: CosignedTree, request: AddCheckpoint, key: VerifierKey | None, now_s: int
) -> WitnessVerdict:
    """Judge a request by what is held for its log.

    Promises that of the trees it says Cosign to, each stored before the next request is
    judged, every one begins with all before it, and that no size has two roots.

    Args:
        held: what is stored for the request's origin.
        request: anything that a peer asks.
        key: the key that this witness trusts for the origin (`chain_key`), None if it does
            not witness that log.
        now_s: the own clock, Unix seconds.
    """
    head = request.signed.head
    if key is None:
        return Refuse(WitnessRefusal.UNKNOWN)
    try:
        check_signed(request.signed.note, key)
    except RemoteError:
        return Refuse(WitnessRefusal.UNSIGNED)
    if request.old > head.size or head.extension:
        return Refuse(WitnessRefusal.MALFORMED)
    reply: Conflict | Refuse = (
        Refuse(WitnessRefusal.INCONSISTENT) if request.old == held.size else Conflict(held.size)
    )
    note = request.signed.only_by(key).encode()
    if head.size == held.size > 0 and head.root != held.root:
        proof = prove_claims(RootClaim(held.note), RootClaim(note))
        told = reply if isinstance(reply, Conflict) else Refuse(reply.reason, proof)
        return Forked(proof, told)
    if request.old != held.size:
        return reply
    if not is_consistent(held.size, head.size, held.root, head.root, request.proof):
        return reply
    same = head.size == held.size and held.note
    return Cosign(
        CosignedTree(head.size, head.root, held.note if same else note, max(now_s, held.at_s))
    )


def cosignature(held: CosignedTree, key: WitnessKey) -> NoteSignature:
    """Return the cosignature of what has been stored: not before it has been."""
    return key.cosign(parse_note(held.note).text, held.at_s)


# What author and witness say to each other: one request and one answer on a stream.
#
#    request  = uvarint length ‖ body      body as c2sp.org/tlog-witness posts it to add-checkpoint:
#               "old " size "\n" (base64(hash) "\n") x 0..63 "\n" checkpoint
#    answer   = uvarint length ‖ status u16 ‖ body
#               200: signature lines     409: size "\n"     400, 403, 404, 429: nothing
#               422: nothing, or a proof that the author told two histories
#
# Statuses and bodies are those of C2SP's HTTP interface, so that a witness reached by HTTP
# differs in its transport alone.

COSIGNED: Final = 200
CONFLICT: Final = 409
STATUS_BYTES: Final = 2


class Cosigned(msgspec.Struct, frozen=True):
    """The witness has stored the tree; these are its lines."""

    lines: tuple[NoteSignature, ...]


Reply = Cosigned | Conflict | Refuse


def encode_request(request: AddCheckpoint) -> bytes:
    """Return the request as it travels, its length first."""
    lines = [f"old {request.old}\n", *(f"{b64encode(one).decode()}\n" for one in request.proof)]
    body = "".join(lines).encode() + b"\n" + request.signed.encode()
    return encode_uvarint(len(body)) + body


def parse_request(body: bytes) -> AddCheckpoint:
    """Read a request, without its length.

    Raises:
        RemoteError: not a request; the answer is Refuse(MALFORMED).
    """
    if len(body) > ADD_CHECKPOINT_MAX:
        raise RemoteError(Code.TOO_LARGE, f"a request of {len(body)} bytes to a witness")
    above, empty, checkpoint = body.partition(b"\n\n")
    old, *hashes = read_text(above).split("\n")
    if not empty or not old.startswith("old ") or len(hashes) > PROOF_HASHES_MAX:
        raise RemoteError(Code.MALFORMED, "not a request to a witness")
    proof = tuple(map(read_base64, hashes))
    if any(len(one) != HASH_BYTES for one in proof):
        raise RemoteError(Code.BAD_FIELD, "a proof of what are no hashes")
    return AddCheckpoint(
        read_decimal(old.removeprefix("old ")), proof, parse_checkpoint(checkpoint)
    )


def encode_reply(reply: Reply) -> bytes:
    """Return the answer as it travels, its length first."""
    match reply:
        case Cosigned(lines):
            status, body = COSIGNED, b"".join(one.line for one in lines)
        case Conflict(size):
            status, body = CONFLICT, b"%d\n" % size
        case Refuse(reason, proof):
            status, body = int(reason), encode_proof(proof) if proof is not None else b""
            if len(body) > WITNESS_REPLY_MAX - STATUS_BYTES:
                body = b""
        case unknown:
            assert_never(unknown)
    return encode_uvarint(STATUS_BYTES + len(body)) + status.to_bytes(STATUS_BYTES, "big") + body


def parse_reply(data: bytes) -> Reply:
    """Read an answer, without its length; `cosigned_at` says what its lines are worth.

    Whether a proof holds is not asked here.
    """
    if not STATUS_BYTES <= len(data) <= WITNESS_REPLY_MAX:
        raise RemoteError(Code.TOO_LARGE, f"an answer of {len(data)} bytes from a witness")
    status, body = int.from_bytes(data[:STATUS_BYTES], "big"), data[STATUS_BYTES:]
    if status == COSIGNED:
        return Cosigned(parse_signatures(body))
    if status == CONFLICT:
        size = read_text(body)
        if not size.endswith("\n"):
            raise RemoteError(Code.MALFORMED, "a conflict without a size")
        return Conflict(read_decimal(size[:-1]))
    if status == WitnessRefusal.INCONSISTENT and body:
        return Refuse(WitnessRefusal.INCONSISTENT, decode_proof(body))
    if status not in set(WitnessRefusal) or body:
        raise RemoteError(Code.MALFORMED, f"an answer {status} from a witness")
    return Refuse(WitnessRefusal(status))


# What nodes ask each other about checkpoints: one question and one answer on a stream.
#
#     question = uvarint length ‖ ("witness\n" | "newest " origin " " size "\n")
#     answer   = uvarint length ‖ status u16 ‖ body
#                200: vkey "\n" of the witness, or the checkpoint    400, 404, 429: nothing
#
# `witness` asks which key the other end cosigns with, `newest` for the newest checkpoint of a
# chain that it has, of `size` entries at least. Statuses are those of `witness_messages`. Nothing
# in an answer is believed: a vkey is only whom to ask, until a cosignature of its comes; a
# checkpoint is worth the signatures below it.

ANSWERED: Final = 200
_REFUSALS: Final = frozenset(
    {WitnessRefusal.MALFORMED, WitnessRefusal.UNKNOWN, WitnessRefusal.BUSY}
)


class AskKey(msgspec.Struct, frozen=True):
    """Which key do you cosign with?"""


class AskNewest(msgspec.Struct, frozen=True):
    """Which is the newest checkpoint of the author's chain that you have, from `size` on?"""

    author: bytes
    size: int


Question = AskKey | AskNewest


def encode_question(question: Question) -> bytes:
    """Return the question as it travels, its length first."""
    match question:
        case AskKey():
            body = b"witness\n"
        case AskNewest(author, size):
            body = f"newest {origin_of(author)} {size}\n".encode()
        case unknown:
            assert_never(unknown)
    return encode_uvarint(len(body)) + body


def parse_question(body: bytes) -> Question:
    """Read a question, without its length.

    Raises:
        RemoteError: not a question; the answer is Refuse(MALFORMED).
    """
    if len(body) > CHECKPOINT_QUESTION_MAX:
        raise RemoteError(Code.TOO_LARGE, f"a question of {len(body)} bytes")
    match read_text(body).removesuffix("\n").split(" "):
        case ["witness"] if body.endswith(b"\n"):
            return AskKey()
        case ["newest", origin, digits] if body.endswith(b"\n"):
            size = read_decimal(digits)
            if not 1 <= size <= SEQ_MAX:
                raise RemoteError(Code.BAD_FIELD, "a size that no chain has")
            return AskNewest(author_of(origin), size)
        case _:
            raise RemoteError(Code.MALFORMED, "not a question about checkpoints")


def encode_answer(answer: VerifierKey | SignedCheckpoint | Refuse) -> bytes:
    """Return the answer as it travels, its length first."""
    match answer:
        case VerifierKey():
            status, body = ANSWERED, f"{answer}\n".encode()
        case SignedCheckpoint():
            status, body = ANSWERED, answer.encode()
        case Refuse(reason):
            status, body = int(reason), b""
        case unknown:
            assert_never(unknown)
    return encode_uvarint(STATUS_BYTES + len(body)) + status.to_bytes(STATUS_BYTES, "big") + body


def parse_key_answer(data: bytes) -> VerifierKey | Refuse:
    """Read the answer to AskKey, without its length."""
    body = _body(data)
    if isinstance(body, Refuse):
        return body
    text = read_text(body)
    key = parse_vkey(text.removesuffix("\n"))
    if not text.endswith("\n") or key.kind is not KeyKind.COSIGNATURE:
        raise RemoteError(Code.BAD_KEY, "not the key of a witness")
    return key


def parse_newest_answer(data: bytes, question: AskNewest) -> SignedCheckpoint | Refuse:
    """Read the answer to AskNewest, without its length; cosignatures are not looked at."""
    body = _body(data)
    if isinstance(body, Refuse):
        return body
    signed = parse_checkpoint(body)
    if check_chain(signed) != question.author or signed.head.size < question.size:
        raise RemoteError(Code.BAD_FIELD, "a checkpoint that was not asked for")
    return signed


def _body(data: bytes) -> bytes | Refuse:
    if not STATUS_BYTES <= len(data) <= CHECKPOINT_ANSWER_MAX:
        raise RemoteError(Code.TOO_LARGE, f"an answer of {len(data)} bytes")
    status, body = int.from_bytes(data[:STATUS_BYTES], "big"), data[STATUS_BYTES:]
    if status == ANSWERED:
        return body
    if status not in _REFUSALS or body:
        raise RemoteError(Code.MALFORMED, f"an answer {status} about a checkpoint")
    return Refuse(WitnessRefusal(status))
