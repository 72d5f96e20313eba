"""Misbehaviour proofs: signed entries that let anyone verify offline that an author cheated.

    proof   = kind u8 ‖ rule u8 ‖ elements u8 ‖ element x 0..3
              ‖ bodies u8 ‖ (uvarint n ‖ body[n]) x 0..64          kinds 1 to 4
              | claims u8 ‖ claim x 1..2                           kind 5
    element = uvarint entries ‖ (uvarint n ‖ body[n]) x 1..256 ‖ signature b64

An element authenticates one entry. It consists of the entry's body and, if the entry's own
signature is unavailable or invalid, the following bodies of the chain up to one with a valid
signature. The hash links authenticate the earlier bodies, so no other signature is included and no
bit of a proof can be changed.

The bodies after the elements are the context needed to evaluate a trade breach: the propose, the
offers and the cited causes. They need no signatures, because signed entries refer to them by hash,
so none can be substituted. Omitting context cannot create a breach, since a breach stays undecided
while an entry that it depends on is missing.

An author commits to the entry at a seq in two equally binding ways: by signing the entry, and by
signing a checkpoint whose tree contains its id (see `ledger.checkpoint`). Kind 5 proves a fork in
which at least one side comes from a checkpoint.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from enum import IntEnum
from itertools import pairwise
from typing import Final, assert_never

import msgspec

from passby.ledger.checkpoint import (
    Claim,
    RootClaim,
    VerifiedClaim,
    author_of,
    check_claim,
    encode_claim,
    parse_checkpoint,
    read_claim,
)
from passby.ledger.validation_verdicts import ChainRule, Evidence
from passby.ledger.validation_verdicts import ProofTopic as EvidenceKind
from passby.protocol.codec import encode_uvarint, read_bytes, read_uvarint
from passby.protocol.entry import Entry, parse_entry
from passby.protocol.entry_types import EntryType, check_shape
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import SIGNATURE_BYTES, is_point, verify
from passby.protocol.limits import (
    BODY_MAX,
    FRAME_MAX,
    PROOF_CONTEXT_MAX,
    PROOF_ELEMENTS_MAX,
    PROOF_MAX,
    RUN_MAX,
)
from passby.protocol.stock_accounting import StockRule, carries_stock, names_reserve
from passby.protocol.sync_messages import FrameKind, frame
from passby.protocol.trade import fold
from passby.protocol.trade_model import TradeFault

RESERVE_SEQ: Final = 2
AMOUNT: Final = 3


def breaks(rule: StockRule, accused: tuple[Entry, ...]) -> bool:
    """Return whether the accused entries prove a breach of the stock rule `rule`.

    Args:
        rule: the rule alleged to be broken.
        accused: one to three entries by one author, in chain order, that have passed `check_shape`.
            The last entry is the one that breaks the rule.
    """
    match accused:
        case (entry,):
            return carries_stock(entry) and rule is StockRule.RANGE and _is_out_of_range(entry)
        case (other, entry):
            return (
                other.seq < entry.seq
                and carries_stock(entry)
                and entry.body.type != EntryType.OFFER
                and _contradicts(rule, other, entry)
            )
        case (reserve, previous, entry):
            return (
                rule is StockRule.ARITHMETIC
                and reserve.seq < previous.seq < entry.seq
                and names_reserve(entry)
                and _is_reserve_of(reserve, entry)
                and _is_previous(previous, entry)
                and not _adds_up(previous, reserve, entry)
            )
        case _:
            return False


def _is_out_of_range(entry: Entry) -> bool:
    body = entry.body
    lot_seq, previous, reserve_seq, amount, remaining, reserved = body.stock
    if body.type == EntryType.OFFER:
        is_initial_stock = (lot_seq, previous, reserve_seq, reserved) == (body.seq, 0, 0, 0)
        return not is_initial_stock or amount != remaining or amount < 1
    if not 1 <= lot_seq <= previous < body.seq:
        return True
    if names_reserve(entry):
        return not lot_seq < reserve_seq <= previous
    if body.type == EntryType.CLOSE:
        return bool(reserve_seq or remaining or reserved)
    return bool(reserve_seq) or amount < 1


def _contradicts(  # noqa: PLR0912 - one branch per rule
    rule: StockRule, other: Entry, entry: Entry
) -> bool:
    """Return whether `entry`, which is not an offer, breaks `rule` given the earlier `other`."""
    lot_seq, previous = entry.body.stock[:2]
    match rule:
        case StockRule.NO_LOT:
            return other.seq == lot_seq and other.body.type != EntryType.OFFER
        case StockRule.CLOSED:
            return _is_of_lot(other, entry) and other.body.type == EntryType.CLOSE
        case StockRule.PREVIOUS:
            is_same_lot = _is_of_lot(other, entry)
            return other.seq > previous if is_same_lot else other.seq == previous
        case StockRule.ARITHMETIC:
            if not _is_previous(other, entry):
                return False
            if names_reserve(entry):
                return _is_reserve_of(other, entry) and not _adds_up(other, other, entry)
            return not _adds_up(other, None, entry)
        case StockRule.NO_RESERVE:
            is_referenced = names_reserve(entry) and other.seq == entry.body.stock[RESERVE_SEQ]
            return is_referenced and not _is_reserve_of(other, entry)
        case StockRule.RESOLVED:
            both_resolve = names_reserve(entry) and names_reserve(other)
            return (
                both_resolve
                and _is_of_lot(other, entry)
                and other.body.stock[RESERVE_SEQ] == entry.body.stock[RESERVE_SEQ]
            )
        case StockRule.AMOUNT:
            if not (names_reserve(entry) and _is_reserve_of(other, entry)):
                return False
            amount, reserved_amount = entry.body.stock[AMOUNT], other.body.stock[AMOUNT]
            if entry.body.type == EntryType.RELEASE:
                return amount != reserved_amount
            return not 1 <= amount <= reserved_amount
        case StockRule.REFS:
            return _has_wrong_refs(other, entry)
        case StockRule.RANGE:
            return False
        case _:
            assert_never(rule)


def _has_wrong_refs(other: Entry, entry: Entry) -> bool:
    refs = entry.body.refs
    if names_reserve(entry):
        if not _is_reserve_of(other, entry):
            return False
        release = entry.body.type == EntryType.RELEASE
        return refs[0] != other.body.refs[0] or (release and refs[1] != other.id)
    if other.seq != entry.body.stock[0] or other.body.type != EntryType.OFFER:
        return False
    return refs[1 if entry.body.type == EntryType.RESERVE else 0] != other.id


def _is_of_lot(other: Entry, entry: Entry) -> bool:
    return carries_stock(other) and other.body.stock[0] == entry.body.stock[0]


def _is_previous(other: Entry, entry: Entry) -> bool:
    return other.seq == entry.body.stock[1] and _is_of_lot(other, entry)


def _is_reserve_of(other: Entry, entry: Entry) -> bool:
    return (
        other.seq == entry.body.stock[RESERVE_SEQ]
        and other.body.type == EntryType.RESERVE
        and _is_of_lot(other, entry)
    )


def _adds_up(previous: Entry, reserve: Entry | None, entry: Entry) -> bool:
    """Return whether an entry's available and reserved stock totals follow from `previous`."""
    amount, remaining, reserved = entry.body.stock[3:]
    previous_remaining, previous_reserved = previous.body.stock[4:]
    if reserve is not None:
        reserve_amount = reserve.body.stock[AMOUNT]
        returned = amount if entry.body.type == EntryType.RELEASE else reserve_amount - amount
        return (
            remaining == previous_remaining + returned
            and reserved == previous_reserved - reserve_amount
        )
    match entry.body.type:
        case EntryType.RESERVE:
            return (
                remaining == previous_remaining - amount and reserved == previous_reserved + amount
            )
        case EntryType.ADJUST:
            return abs(remaining - previous_remaining) == amount and reserved == previous_reserved
        case _:
            return previous_reserved == 0 and amount == previous_remaining


FORK_RULE: Final = "two entries at one seq"
ROOTS_RULE: Final = "two trees of one size"
NO_SIGNATURE: Final = bytes(SIGNATURE_BYTES)
"""Placeholder for a signature omitted from a proof. It is not valid for any key."""


class ProofKind(IntEnum):
    """The kind of misbehaviour that a proof shows. The values are the wire codes."""

    FORK = 1
    STOCK = 2
    TIME = 3
    TRADE = 4
    CHECKPOINT = 5


RULES: Final[dict[ProofKind, tuple[str, ...]]] = {
    ProofKind.FORK: (FORK_RULE,),
    ProofKind.STOCK: (
        StockRule.RANGE,
        StockRule.NO_LOT,
        StockRule.PREVIOUS,
        StockRule.ARITHMETIC,
        StockRule.NO_RESERVE,
        StockRule.RESOLVED,
        StockRule.AMOUNT,
        StockRule.CLOSED,
        StockRule.REFS,
    ),
    ProofKind.TIME: (ChainRule.TIME,),
    ProofKind.TRADE: (
        "confirmed twice",
        "confirmed after cancelling",
        "reserved twice",
        "committed twice",
        "reserved after declining",
        "cancelled after confirming",
        "committed after releasing",
        "released after commit",
        "released with goods in custody",
    ),
    ProofKind.CHECKPOINT: (FORK_RULE, ROOTS_RULE),
}
"""The rules of each proof kind. A rule's wire code is its 1-based position in the tuple."""

Element = tuple[Entry, ...]


class Proof(msgspec.Struct, frozen=True):
    """An unverified misbehaviour proof: the alleged breach and its evidence. See `verify_proof`.

    Each element starts with an accused entry. Only the last entry of an element has a signature,
    and the others have `NO_SIGNATURE`. Elements are in chain order, ending with the entry that
    breaks the rule, except that the two sides of a fork are sorted by id. `context` is sorted by
    id, and two `claims` are sorted by the hash that they state.
    """

    kind: ProofKind
    rule: str
    elements: tuple[Element, ...]
    context: tuple[Entry, ...] = ()
    claims: tuple[Claim, ...] = ()

    @property
    def author(self) -> bytes:
        """The key of the accused author. It is trustworthy only after `verify_proof`."""
        if self.elements:
            return self.elements[-1][0].author
        if not self.claims:
            raise RemoteError(Code.MALFORMED, "proof has missing or extra parts")
        return author_of(parse_checkpoint(self.claims[0].note).head.origin)

    @property
    def accused(self) -> tuple[Entry, ...]:
        """The entries that the proof accuses, without the successors that authenticate them."""
        return tuple(element[0] for element in self.elements)


class Verified(msgspec.Struct, frozen=True):
    """The result of a valid proof: `author` broke `rule` with the entry at `seq`.

    For two conflicting Merkle roots, `seq` is the size of the trees, and the fork is at or before
    it.
    """

    author: bytes
    seq: int
    kind: ProofKind
    rule: str


def verify_proof(proof: Proof) -> Verified:
    """Verify a misbehaviour proof using only its own content, so that all nodes agree.

    Raises:
        RemoteError: the proof is malformed or does not show the alleged breach.
    """
    for element in proof.elements:
        _check_element(element)
    accused = proof.accused
    is_checkpoint_proof, is_trade_proof = (
        proof.kind is ProofKind.CHECKPOINT,
        proof.kind is ProofKind.TRADE,
    )
    if (proof.context and not is_trade_proof) or bool(proof.claims) != is_checkpoint_proof:
        raise RemoteError(Code.MALFORMED, "proof has missing or extra parts")
    if is_checkpoint_proof:
        return _check_claims(proof)
    if not accused:
        raise RemoteError(Code.MALFORMED, "a proof without entries")
    last = accused[-1]
    if is_trade_proof:
        check_context(proof)
        is_valid = is_trade_fault(proof)
    else:
        is_valid = all(entry.author == last.author for entry in accused) and _shows_breach(
            proof, accused
        )
    if not is_valid:
        raise RemoteError(Code.BAD_FIELD, f"no proof of {proof.rule}")
    return Verified(last.author, last.seq, proof.kind, proof.rule)


def _shows_breach(proof: Proof, accused: tuple[Entry, ...]) -> bool:
    match proof.kind, accused:
        case ProofKind.FORK, (first, second):
            return first.seq == second.seq and first.id < second.id
        case ProofKind.TIME, (earlier, later):
            return later.body.prev == earlier.id and later.at_ms < earlier.at_ms
        case ProofKind.STOCK, _:
            return breaks(StockRule(proof.rule), accused)
        case _:
            return False


def _check_claims(proof: Proof) -> Verified:
    statements = [
        VerifiedClaim(entry.author, entry.seq, is_root=False, hash=entry.id)
        for entry in proof.accused
    ]
    statements += map(check_claim, proof.claims)
    match statements:
        case (first, second):
            position = (first.author, first.place, first.is_root)
            agree = (
                first.hash >= second.hash if len(proof.claims) == 2 else first.hash == second.hash
            )
            if (
                position == (second.author, second.place, second.is_root)
                and first.is_root == (proof.rule == ROOTS_RULE)
                and not agree
            ):
                return Verified(first.author, first.place, proof.kind, proof.rule)
        case _:
            pass
    raise RemoteError(Code.BAD_FIELD, f"no proof of {proof.rule}")


def survives(proof: Proof, forked_seq: int, kept_id: bytes) -> bool:
    """Return whether a valid proof still applies after the author has resolved a fork.

    The resolution keeps the entry `kept_id` at `forked_seq`. From that seq on, the entries of both
    branches were signed in good faith and must not be used against each other. Each accused entry
    there must therefore be linked to the kept branch by entries in the proof itself. Trade proofs
    always survive, because a resolution that abandons a trade entry is void. A checkpoint proof
    contains no links, so it survives only if it applies below `forked_seq`.
    """
    if proof.kind is ProofKind.TRADE:
        return True
    if proof.kind is ProofKind.CHECKPOINT:
        return check_claim(proof.claims[0]).place < forked_seq
    entries_by_id = {entry.id: entry for element in proof.elements for entry in element}
    for entry in proof.accused:
        ancestor: Entry | None = entry
        while ancestor is not None and ancestor.seq > forked_seq:
            ancestor = entries_by_id.get(ancestor.body.prev or b"")
        if ancestor is None or (ancestor.seq == forked_seq and ancestor.id != kept_id):
            return False
    return True


# --- validating the entries of a proof --------------------------------------------------


def _check_element(element: Element) -> None:
    if not 1 <= len(element) <= RUN_MAX:
        raise RemoteError(Code.MALFORMED, f"an element of {len(element)} entries")
    first, last = element[0], element[-1]
    check_shape(first.body)
    if any(
        later.body.prev != earlier.id
        or later.author != earlier.author
        or later.seq != earlier.seq + 1
        for earlier, later in pairwise(element)
    ):
        raise RemoteError(Code.BAD_LINK, "an element whose entries are not linked")
    if not is_point(first.author):
        raise RemoteError(Code.BAD_KEY, "author key is not a valid curve point")
    if not verify(first.author, last.raw):
        raise RemoteError(Code.BAD_SIGNATURE, "proof element is not covered by a signature")


def check_context(proof: Proof) -> None:
    """Raise RemoteError unless the accused entries lead to all of a proof's supporting entries.

    Each entry in `proof.context` must be reachable by following references from an accused entry.
    """
    unreferenced = {entry.id: entry for entry in proof.context}
    to_visit = list(proof.accused)
    while to_visit:
        refs = to_visit.pop().body.refs
        to_visit.extend(unreferenced.pop(ref) for ref in refs if ref in unreferenced)
    if unreferenced:
        raise RemoteError(Code.BAD_LINK, "proof contains an unreferenced entry")


def is_trade_fault(proof: Proof) -> bool:
    """Return whether evaluating the trade from the proof's entries finds the alleged breach.

    Each entry that the breach cites as evidence must be one of the proof's signed entries, or be
    referenced by one that the accused signed.
    """
    accused = proof.accused
    author = accused[-1].author
    known = {entry.id: entry for entry in (*proof.context, *accused)}
    propose = known.get(accused[-1].body.refs[0]) if accused[-1].body.refs else None
    if propose is None or propose.body.type != EntryType.PROPOSE:
        return False
    check_shape(propose.body)
    authenticated_ids = {entry.id for entry in accused}
    for entry in accused:
        if entry.author == author:
            authenticated_ids.update(entry.body.refs)
    return any(
        fault.accused == author
        and fault.rule == proof.rule
        and authenticated_ids.issuperset(fault.evidence)
        for fault in fold(propose, known.values(), 0).faults
    )


# Serialising proofs for the wire, the store and the sync stream. The module docstring has the
# format.

_decode_elements = msgspec.msgpack.Decoder(tuple[tuple[bytes, ...], ...]).decode
CLAIMS_MAX: Final = 2
"""Maximum number of checkpoint claims in a proof: one for each side of a fork."""
PART_MAX: Final = FRAME_MAX - 3
"""Maximum bytes of a proof per frame, excluding the frame kind, part number and part count."""


def encode_proof(proof: Proof) -> bytes:
    """Serialise a proof to its wire format."""
    rule = 1 + RULES[proof.kind].index(proof.rule)
    out = [bytes((proof.kind, rule, len(proof.elements)))]
    for element in proof.elements:
        out.append(encode_uvarint(len(element)))
        out.extend(_encode_body(entry) for entry in element)
        out.append(element[-1].raw[:SIGNATURE_BYTES])
    if proof.kind is ProofKind.CHECKPOINT:
        out.append(bytes((len(proof.claims),)))
        out.extend(map(encode_claim, proof.claims))
        return b"".join(out)
    out.append(bytes((len(proof.context),)))
    out.extend(_encode_body(entry) for entry in proof.context)
    return b"".join(out)


def decode_proof(data: bytes) -> Proof:
    """Parse exactly one proof from `data` without verifying it. Raises RemoteError if malformed."""
    if len(data) > PROOF_MAX:
        raise RemoteError(Code.TOO_LARGE, f"a proof of {len(data)} bytes")
    if len(data) < 3:
        raise RemoteError(Code.MALFORMED, "truncated proof")
    number, rule, count = data[:3]
    try:
        kind = ProofKind(number)
    except ValueError:
        raise RemoteError(Code.MALFORMED, f"a proof of kind {number}") from None
    is_checkpoint_proof = kind is ProofKind.CHECKPOINT
    is_count_valid = count < CLAIMS_MAX if is_checkpoint_proof else 1 <= count <= PROOF_ELEMENTS_MAX
    if not 1 <= rule <= len(RULES[kind]) or not is_count_valid:
        raise RemoteError(Code.MALFORMED, "proof has an invalid rule or element count")
    elements: list[Element] = []
    offset = 3
    for _ in range(count):
        element, offset = _read_element(data, offset)
        elements.append(element)
    if offset == len(data) or data[offset] > (
        CLAIMS_MAX if is_checkpoint_proof else PROOF_CONTEXT_MAX
    ):
        raise RemoteError(Code.MALFORMED, "proof is truncated, or its context is too large")
    bodies, offset = data[offset], offset + 1
    claims: list[Claim] = []
    while is_checkpoint_proof and bodies:
        claim, offset = read_claim(data, offset)
        claims.append(claim)
        bodies -= 1
    context: list[Entry] = []
    for _ in range(bodies):
        body, offset = read_body(data, offset)
        context.append(parse_entry(NO_SIGNATURE + body))
    if offset != len(data):
        raise RemoteError(Code.MALFORMED, "bytes behind a proof")
    if any(earlier.id >= later.id for earlier, later in pairwise(context)):
        raise RemoteError(Code.NOT_CANONICAL, "a context out of order")
    return Proof(kind, RULES[kind][rule - 1], tuple(elements), tuple(context), tuple(claims))


def _encode_body(entry: Entry) -> bytes:
    body = entry.raw[SIGNATURE_BYTES:]
    return encode_uvarint(len(body)) + body


def _read_element(data: bytes, offset: int) -> tuple[Element, int]:
    count, offset = read_uvarint(data, offset, RUN_MAX)
    if not count:
        raise RemoteError(Code.MALFORMED, "empty proof element")
    bodies: list[bytes] = []
    for _ in range(count):
        body, offset = read_body(data, offset)
        bodies.append(body)
    signature, offset = read_bytes(data, offset, SIGNATURE_BYTES)
    inner = (parse_entry(NO_SIGNATURE + body) for body in bodies[:-1])
    return (*inner, parse_entry(signature + bodies[-1])), offset


def read_body(data: bytes, offset: int) -> tuple[bytes, int]:
    """Read a length-prefixed entry body at `offset`, and return it with the next offset."""
    length, offset = read_uvarint(data, offset, BODY_MAX)
    return read_bytes(data, offset, length)


# --- in a store --------------------------------------------------------------------------


def pack_elements(evidence: Evidence) -> bytes:
    """Serialise a misbehaviour proof's entries and checkpoints for the `evidence` table."""
    elements = [[entry.raw for entry in element] for element in evidence.elements]
    if evidence.proof is EvidenceKind.CHECKPOINT:
        elements.append([encode_claim(claim) for claim in evidence.claims])
    return msgspec.msgpack.encode(elements)


def unpack_evidence(
    author: bytes, seq: int, proof: EvidenceKind, rule: str, packed: bytes
) -> Evidence:
    """Build the evidence from a row of the `evidence` table, without verifying it.

    Raises:
        RemoteError, msgspec.DecodeError: `packed` is corrupt.
    """
    elements = list(_decode_elements(packed))
    claims: tuple[Claim, ...] = ()
    if proof is EvidenceKind.CHECKPOINT and elements:
        claims = tuple(read_claim(claim, 0)[0] for claim in elements.pop())
    entries = tuple(tuple(parse_entry(raw) for raw in element) for element in elements)
    return Evidence(author, seq, proof, rule, entries, claims)


# --- on a sync stream --------------------------------------------------------------------


def proof_frames(proof: Proof) -> list[bytes]:
    """Split a proof into ordered PROOF frames, each with the body part u8 ‖ parts u8 ‖ bytes."""
    data = encode_proof(proof)
    parts = [data[start : start + PART_MAX] for start in range(0, len(data), PART_MAX)]
    return [
        frame(FrameKind.PROOF, bytes((number, len(parts))) + part)
        for number, part in enumerate(parts, 1)
    ]


class ProofParts:
    """Reassembles proofs from one peer's PROOF frames, buffering at most `PROOF_MAX` bytes."""

    def __init__(self) -> None:
        self._buffer = b""
        self._parts_received = 0
        self._parts = 0

    def take(self, body: bytes) -> Proof | None:
        """Add a PROOF frame's body, and return the unverified proof once it is complete.

        Returns None while parts are missing.

        Raises:
            RemoteError: the part is out of order or has the wrong size, or the proof is malformed.
        """
        if len(body) < 3:
            raise RemoteError(Code.MALFORMED, "a PROOF without any")
        part, parts = body[0], body[1]
        if (
            part != self._parts_received + 1
            or (self._parts_received and parts != self._parts)
            or part > parts
        ):
            raise RemoteError(Code.OUT_OF_ORDER, "a part of a proof out of order")
        full = len(body) - 2 == PART_MAX
        if len(self._buffer) + len(body) - 2 > PROOF_MAX or (part < parts and not full):
            raise RemoteError(Code.TOO_LARGE, "a part of a proof of the wrong size")
        self._buffer += body[2:]
        self._parts_received, self._parts = part, parts
        if part < parts:
            return None
        data, self._buffer, self._parts_received = self._buffer, b"", 0
        return decode_proof(data)


# Building proofs from stored evidence and from trade breaches.


def prove_evidence(evidence: Evidence) -> Proof | None:
    """Convert stored evidence to a proof and verify it. Return None if it is not valid."""
    proof = proof_in(evidence)
    verified = _verify_or_none(proof)
    expected = (evidence.author, evidence.seq)
    return proof if verified and (verified.author, verified.seq) == expected else None


def proof_in(evidence: Evidence) -> Proof:
    """Convert stored evidence to a proof without verifying it (see `verify_proof`)."""
    match evidence.proof:
        case EvidenceKind.FORK:
            kind = ProofKind.FORK
        case EvidenceKind.STOCK:
            kind = ProofKind.STOCK
        case EvidenceKind.TIME:
            kind = ProofKind.TIME
        case EvidenceKind.CHECKPOINT:
            kind = ProofKind.CHECKPOINT
        case _:
            assert_never(evidence.proof)
    elements = [stripped(element) for element in evidence.elements if element]
    elements.sort(key=lambda element: (element[0].seq, element[0].id))
    return Proof(kind, evidence.rule, tuple(elements), claims=evidence.claims)


def prove_claims(one: Claim, other: Claim) -> Proof:
    """Build a fork proof from two conflicting pieces of checkpoint evidence of the same type.

    Whether they really conflict is left to `verify_proof`.
    """
    claims = sorted((one, other), key=lambda claim: check_claim(claim).hash)
    rule = ROOTS_RULE if isinstance(one, RootClaim) else FORK_RULE
    return Proof(ProofKind.CHECKPOINT, rule, (), claims=tuple(claims))


def evidence_of(proof: Proof) -> Evidence | None:
    """Verify a misbehaviour proof and convert it to the form in which it is stored.

    Returns None for a proof of a broken trade rule, because that does not freeze the author's
    chain.

    Raises:
        RemoteError: the proof is not valid.
    """
    verified = verify_proof(proof)
    match proof.kind:
        case ProofKind.FORK:
            kind = EvidenceKind.FORK
        case ProofKind.STOCK:
            kind = EvidenceKind.STOCK
        case ProofKind.TIME:
            kind = EvidenceKind.TIME
        case ProofKind.CHECKPOINT:
            kind = EvidenceKind.CHECKPOINT
        case ProofKind.TRADE:
            return None
        case _:
            assert_never(proof.kind)
    author, seq = verified.author, verified.seq
    return Evidence(author, seq, kind, proof.rule, proof.elements, proof.claims)


def prove_fault(
    fault: TradeFault, propose: Entry, entries: Iterable[Entry], element: Callable[[Entry], Element]
) -> Proof | None:
    """Build a minimal proof of a trade breach, or return None if no self-contained one is found.

    Args:
        fault: a breach that `fold` found in the trade.
        propose: the trade's propose entry.
        entries: the entries that were passed to `fold`, including the offers.
        element: returns an entry followed by its successors up to the first valid signature.
    """
    known = {entry.id: entry for entry in entries} | {propose.id: propose}
    referenced_ids = {
        ref
        for entry_id in fault.evidence
        for ref in known[entry_id].body.refs
        if known[entry_id].author == fault.accused
    }
    signed = [known[entry_id] for entry_id in fault.evidence if entry_id not in referenced_ids]
    # Every entry that can matter is at most two refs away from the evidence.
    context_ids = {propose.id, *propose.body.refs, *fault.evidence}
    for _ in range(2):
        context_ids.update(
            ref for context_id in context_ids & known.keys() for ref in known[context_id].body.refs
        )
    context_ids -= {entry.id for entry in signed}
    context = [known[context_id] for context_id in sorted(context_ids & known.keys())]
    elements = tuple(stripped(element(entry)) for entry in signed)
    proof = Proof(ProofKind.TRADE, fault.rule, elements, _without_signatures(context))
    if _verify_or_none(proof) is None:
        return None
    for entry in proof.context:
        rest = tuple(other for other in proof.context if other.id != entry.id)
        smaller = Proof(proof.kind, proof.rule, proof.elements, rest)
        if _is_sufficient(smaller):
            proof = smaller
    return proof if len(proof.context) <= PROOF_CONTEXT_MAX else None


def _verify_or_none(proof: Proof) -> Verified | None:
    try:
        return verify_proof(proof)
    except RemoteError:
        return None


def _is_sufficient(proof: Proof) -> bool:
    try:
        check_context(proof)
        return is_trade_fault(proof)
    except RemoteError:
        return False


def stripped(entries: Iterable[Entry]) -> Element:
    """Return `entries` with every signature except the last replaced by `NO_SIGNATURE`."""
    *inner, last = entries
    return (*_without_signatures(inner), last)


def _without_signatures(entries: Iterable[Entry]) -> Element:
    return tuple(
        Entry(NO_SIGNATURE + entry.raw[SIGNATURE_BYTES:], entry.id, entry.body) for entry in entries
    )
