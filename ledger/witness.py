"""The witness, which cosigns a checkpoint only if it extends the last one that it cosigned.

`witness` implements `add-checkpoint` of c2sp.org/tlog-witness as a pure function of the stored
state and the request. The caller must do the following, in this order:

    held    = the stored state for the origin, or EMPTY
    verdict = witness(held, request, key, now_s)
    Cosign: store verdict.held if the stored state is still `held` (compare and swap, in one
            durable transaction). Otherwise start again, and read the clock again
    then    respond with cosignature(verdict.held, own key)

The reasons for this order:

- A crash between storing and responding is safe. The client retries with its old size, receives
  Conflict with the stored size, and retries from there. The cosignature is then for exactly the
  stored tree.
- Responding before storing is unsafe. After a crash in between, the witness would have forgotten a
  tree that it cosigned and could cosign another of the same size, which is what a witness exists to
  prevent.
- Storing without comparing is unsafe. Two requests from the same old size could both pass. If the
  smaller tree were stored last, it would roll back the larger one, and a fork could be cosigned.
- The timestamp must be fixed when the tree is stored. Otherwise a response delayed behind that for
  a larger tree would claim that the smaller tree was still the largest. The stored time never
  decreases, whatever the clock does.
- A witness restored from a backup has forgotten trees that it cosigned. It must switch to a new
  witness key and never use the old one again.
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
    check_signed,
    origin_of,
    parse_checkpoint,
    parse_note,
    parse_signatures,
    parse_vkey,
    read_base64,
    read_decimal,
    read_text,
    verify_checkpoint,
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

    `note` is the checkpoint with only the author's signature, or empty if nothing was cosigned yet.
    If the author ever signs another tree of this size, the two notes prove the fork.
    """

    size: int
    root: bytes
    note: bytes
    at_s: int


EMPTY: Final = CosignedTree(0, EMPTY_ROOT, b"", 0)
"""The witness state of a log for which nothing has been cosigned yet."""


class AddCheckpoint(msgspec.Struct, frozen=True):
    """A request to cosign `signed`, with a consistency `proof` from the tree of size `old`."""

    old: int
    proof: tuple[bytes, ...]
    signed: SignedCheckpoint


class WitnessRefusal(IntEnum):
    """The reason why a witness refuses to cosign. The values are C2SP's HTTP status codes."""

    MALFORMED = 400
    """The request is malformed, its old size is too large, or it has extension lines.

    Extension lines would allow two different texts for one tree.
    """
    UNSIGNED = 403
    """The checkpoint has no valid signature from the log's key."""
    UNKNOWN = 404
    """This node does not witness the log."""
    INCONSISTENT = 422
    """The consistency proof does not lead from the stored tree to the requested tree."""
    BUSY = 429
    """The witness cannot cosign at the moment. Retry later."""


class Cosign(msgspec.Struct, frozen=True):
    """Verdict: store `held` as the new witness state, then respond with its `cosignature`."""

    held: CosignedTree


class Conflict(msgspec.Struct, frozen=True):
    """Verdict: the witness last cosigned `size` leaves. Retry with a proof from that size."""

    size: int


class Refuse(msgspec.Struct, frozen=True):
    """Verdict: the witness does not cosign and stores nothing.

    With the reason INCONSISTENT, `proof` may be a misbehaviour proof against the author. It is None
    if there is no proof, or if the proof is too long for a response.
    """

    reason: WitnessRefusal
    proof: Proof | None = None


class Forked(msgspec.Struct, frozen=True):
    """Verdict: the author signed two trees of one size. Store and share `proof`, send `reply`."""

    proof: Proof
    reply: Conflict | Refuse


WitnessVerdict = Cosign | Conflict | Refuse | Forked


def witness(
    held: CosignedTree, request: AddCheckpoint, key: VerifierKey | None, now_s: int
) -> WitnessVerdict:
    """Decide whether to cosign a checkpoint, given the witness's stored state for its log.

    Provided that the caller stores each Cosign verdict before evaluating the next request, every
    cosigned tree extends all earlier ones, and no size is cosigned with two roots.

    Args:
        held: the stored state for the request's origin.
        request: the peer's untrusted request.
        key: the key that this witness trusts for the origin (see `chain_key`), or None if it does
            not witness that log.
        now_s: the current local time, in Unix seconds.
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
        response = reply if isinstance(reply, Conflict) else Refuse(reply.reason, proof)
        return Forked(proof, response)
    if request.old != held.size:
        return reply
    if not is_consistent(held.size, head.size, held.root, head.root, request.proof):
        return reply
    is_same_tree = head.size == held.size and held.note
    return Cosign(
        CosignedTree(
            head.size, head.root, held.note if is_same_tree else note, max(now_s, held.at_s)
        )
    )


def cosignature(held: CosignedTree, key: WitnessKey) -> NoteSignature:
    """Return the cosignature for a tree. Call this only after `held` is durably stored."""
    return key.cosign(parse_note(held.note).text, held.at_s)


# The cosigning protocol: one request and one response per stream.
#
#    request  = uvarint length ‖ body      body as c2sp.org/tlog-witness posts it to add-checkpoint:
#               "old " size "\n" (base64(hash) "\n") x 0..63 "\n" checkpoint
#    response = uvarint length ‖ status u16 ‖ body
#               200: signature lines     409: size "\n"     400, 403, 404, 429: empty
#               422: empty, or a misbehaviour proof against the author
#
# The statuses and bodies are those of C2SP's HTTP interface, so a witness reached over HTTP differs
# only in its transport.

COSIGNED: Final = 200
CONFLICT: Final = 409
STATUS_BYTES: Final = 2


class Cosigned(msgspec.Struct, frozen=True):
    """A witness's successful response: it stored the tree and returns these signature lines."""

    lines: tuple[NoteSignature, ...]


Reply = Cosigned | Conflict | Refuse


def encode_request(request: AddCheckpoint) -> bytes:
    """Serialise a cosigning request, prefixed with its length."""
    lines = [f"old {request.old}\n", *(f"{b64encode(node).decode()}\n" for node in request.proof)]
    body = "".join(lines).encode() + b"\n" + request.signed.encode()
    return encode_uvarint(len(body)) + body


def parse_request(body: bytes) -> AddCheckpoint:
    """Parse a cosigning request whose length prefix has been removed.

    Raises:
        RemoteError: the request is malformed. Respond with Refuse(MALFORMED).
    """
    if len(body) > ADD_CHECKPOINT_MAX:
        raise RemoteError(Code.TOO_LARGE, f"a request of {len(body)} bytes to a witness")
    header, separator, checkpoint = body.partition(b"\n\n")
    old, *hashes = read_text(header).split("\n")
    if not separator or not old.startswith("old ") or len(hashes) > PROOF_HASHES_MAX:
        raise RemoteError(Code.MALFORMED, "invalid witness request")
    proof = tuple(map(read_base64, hashes))
    if any(len(node) != HASH_BYTES for node in proof):
        raise RemoteError(Code.BAD_FIELD, "proof contains invalid hashes")
    return AddCheckpoint(
        read_decimal(old.removeprefix("old ")), proof, parse_checkpoint(checkpoint)
    )


def encode_reply(reply: Reply) -> bytes:
    """Serialise a witness's response, prefixed with its length. An oversized proof is omitted."""
    match reply:
        case Cosigned(lines):
            status, body = COSIGNED, b"".join(line.line for line in lines)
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
    """Parse a witness's response whose length prefix has been removed.

    Nothing is verified. Check cosignatures with `cosigned_at`, and a proof with `verify_proof`.

    Raises:
        RemoteError: the response is malformed.
    """
    if not STATUS_BYTES <= len(data) <= WITNESS_REPLY_MAX:
        raise RemoteError(Code.TOO_LARGE, f"witness response of {len(data)} bytes")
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


# Checkpoint queries between nodes: one query and one response per stream.
#
#     query    = uvarint length ‖ ("witness\n" | "newest " origin " " size "\n")
#     response = uvarint length ‖ status u16 ‖ body
#                200: vkey "\n" of the witness, or the checkpoint    400, 404, 429: empty
#
# `witness` asks for the key that the peer cosigns with. `newest` asks for the peer's newest
# checkpoint of a chain, with at least `size` entries. The statuses are those of the cosigning
# protocol above. Responses are not trusted. A vkey only indicates which peer to ask for a
# cosignature, and a checkpoint counts only through its signatures.

ANSWERED: Final = 200
_REFUSALS: Final = frozenset(
    {WitnessRefusal.MALFORMED, WitnessRefusal.UNKNOWN, WitnessRefusal.BUSY}
)


class AskKey(msgspec.Struct, frozen=True):
    """Query for the public key with which the peer cosigns checkpoints."""


class AskNewest(msgspec.Struct, frozen=True):
    """Query for the peer's newest checkpoint of a chain, covering at least `size` entries."""

    author: bytes
    size: int


Question = AskKey | AskNewest


def encode_question(question: Question) -> bytes:
    """Serialise a checkpoint query, prefixed with its length."""
    match question:
        case AskKey():
            body = b"witness\n"
        case AskNewest(author, size):
            body = f"newest {origin_of(author)} {size}\n".encode()
        case unknown:
            assert_never(unknown)
    return encode_uvarint(len(body)) + body


def parse_question(body: bytes) -> Question:
    """Parse a checkpoint query whose length prefix has been removed.

    Raises:
        RemoteError: the query is malformed. Respond with Refuse(MALFORMED).
    """
    if len(body) > CHECKPOINT_QUESTION_MAX:
        raise RemoteError(Code.TOO_LARGE, f"a question of {len(body)} bytes")
    match read_text(body).removesuffix("\n").split(" "):
        case ["witness"] if body.endswith(b"\n"):
            return AskKey()
        case ["newest", origin, digits] if body.endswith(b"\n"):
            size = read_decimal(digits)
            if not 1 <= size <= SEQ_MAX:
                raise RemoteError(Code.BAD_FIELD, "invalid chain size")
            return AskNewest(author_of(origin), size)
        case _:
            raise RemoteError(Code.MALFORMED, "invalid checkpoint request")


def encode_answer(answer: VerifierKey | SignedCheckpoint | Refuse) -> bytes:
    """Serialise the response to a checkpoint query, prefixed with its length."""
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
    """Parse the response to `AskKey`, without its length prefix. Raises RemoteError if invalid."""
    body = _response_body(data)
    if isinstance(body, Refuse):
        return body
    text = read_text(body)
    key = parse_vkey(text.removesuffix("\n"))
    if not text.endswith("\n") or key.kind is not KeyKind.COSIGNATURE:
        raise RemoteError(Code.BAD_KEY, "invalid witness key")
    return key


def parse_newest_answer(data: bytes, question: AskNewest) -> SignedCheckpoint | Refuse:
    """Parse the response to `AskNewest`, without its length prefix.

    The author's signature is verified, but cosignatures are not.

    Raises:
        RemoteError: the response is malformed, badly signed or does not match the query.
    """
    body = _response_body(data)
    if isinstance(body, Refuse):
        return body
    signed = parse_checkpoint(body)
    if verify_checkpoint(signed) != question.author or signed.head.size < question.size:
        raise RemoteError(Code.BAD_FIELD, "unsolicited checkpoint")
    return signed


def _response_body(data: bytes) -> bytes | Refuse:
    if not STATUS_BYTES <= len(data) <= CHECKPOINT_ANSWER_MAX:
        raise RemoteError(Code.TOO_LARGE, f"an answer of {len(data)} bytes")
    status, body = int.from_bytes(data[:STATUS_BYTES], "big"), data[STATUS_BYTES:]
    if status == ANSWERED:
        return body
    if status not in _REFUSALS or body:
        raise RemoteError(Code.MALFORMED, f"an answer {status} about a checkpoint")
    return Refuse(WitnessRefusal(status))
