r"""Checkpoints of chains and witness cosignatures, in the C2SP formats.

    text        = origin "\n" size "\n" base64(root b32) "\n"        c2sp.org/tlog-checkpoint
    origin      = "passby/1/chain/" ‖ hex(author), also the name of the author's key
    cosigned    = "cosignature/v1\ntime " seconds "\n" ‖ text        c2sp.org/tlog-cosignature
    cosignature = seconds u64 ‖ Ed25519(witness, cosigned)

A checkpoint is an author's signed statement of the Merkle root of the first `size` entries of their
chain. It is signed with the same key as the entries. A signed entry starts with 0x00 and a
checkpoint starts with "p", so neither can be mistaken for the other. Witnesses use a separate key,
because an author who could sign in both roles could witness their own chain.
"""

from __future__ import annotations

import binascii
import hashlib
import re
from base64 import b64decode, b64encode
from enum import IntEnum
from typing import Final, assert_never

import msgspec

from passby.ledger.merkle import is_included
from passby.protocol.codec import encode_uvarint, read_bytes, read_uvarint
from passby.protocol.entry import HASH_BYTES
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import KEY_BYTES, SIGNATURE_BYTES, SigningKey, is_point, verify
from passby.protocol.limits import (
    CLAIM_NOTE_MAX,
    KEY_NAME_MAX,
    NOTE_MAX,
    NOTE_SIGNATURES_MAX,
    PROOF_HASHES_MAX,
    SEQ_MAX,
    TREE_SIZE_MAX,
)

# Signed notes and verifier keys, as specified by c2sp.org/signed-note v1.0.0.
#
#     note = text ‖ "\n" ‖ ("— " name " " base64(key id b4 ‖ signature) "\n") x 1..
#     key id = SHA-256(name ‖ "\n" ‖ kind u8 ‖ public key)[:4]
#     vkey = name "+" hex(key id) "+" base64(kind u8 ‖ public key)
#
# A note's text is untrusted until the signature of a known key has been verified. Signature lines
# of unknown keys are preserved but ignored, because anyone can add a line to a note.

KEY_ID_BYTES: Final = 4
_DASH: Final = "\N{EM DASH} "
_CONTROLS: Final = frozenset(map(chr, range(0x20))) - {"\n"}


class KeyKind(IntEnum):
    """The signature type of a key. It is hashed into the key id, so types cannot be confused."""

    ED25519 = 1
    """Signs the text of a note with plain Ed25519."""
    COSIGNATURE = 4
    """Cosigns a checkpoint together with a timestamp (c2sp.org/tlog-cosignature)."""


class VerifierKey(msgspec.Struct, frozen=True):
    """A public key that verifies signed notes, with its name and signature type."""

    name: str
    kind: KeyKind
    public: bytes

    @property
    def id(self) -> bytes:
        """The four-byte key id that precedes each of this key's signatures."""
        named = self.name.encode() + b"\n" + bytes([self.kind]) + self.public
        return hashlib.sha256(named).digest()[:KEY_ID_BYTES]

    def __str__(self) -> str:
        return f"{self.name}+{self.id.hex()}+{_base64(bytes([self.kind]) + self.public)}"


class NoteSignature(msgspec.Struct, frozen=True):
    """One signature line of a signed note. The format of `signature` depends on the key kind."""

    name: str
    key_id: bytes
    signature: bytes

    @property
    def line(self) -> bytes:
        return f"{_DASH}{self.name} {_base64(self.key_id + self.signature)}\n".encode()


class SignedNote(msgspec.Struct, frozen=True):
    """A C2SP signed note: a newline-terminated text and its signature lines, in order."""

    text: bytes
    signatures: tuple[NoteSignature, ...]

    def encode(self) -> bytes:
        return self.text + b"\n" + b"".join(signature.line for signature in self.signatures)

    def by(self, key: VerifierKey) -> list[NoteSignature]:
        """Return the signature lines that have `key`'s name and id, without verifying them."""
        key_id = key.id
        return [line for line in self.signatures if line.name == key.name and line.key_id == key_id]


def parse_vkey(text: str) -> VerifierKey:
    """Parse a verifier key in the form `name+id+base64`. Raises RemoteError if it is invalid."""
    parts = text.split("+", 2)
    if len(parts) != 3:
        raise RemoteError(Code.MALFORMED, "verifier key must have three parts")
    name, key_id, encoded_key = parts
    _check_name(name)
    data = read_base64(encoded_key)
    if len(data) != 1 + KEY_BYTES or data[0] not in set(KeyKind):
        raise RemoteError(Code.BAD_KEY, "unsupported verifier key type")
    key = VerifierKey(name, KeyKind(data[0]), data[1:])
    if not is_point(key.public):
        raise RemoteError(Code.BAD_KEY, "verifier key is not a valid curve point")
    if key.id.hex() != key_id:
        raise RemoteError(Code.BAD_KEY, "verifier key does not match its key id")
    return key


def parse_note(data: bytes) -> SignedNote:
    """Parse a signed note without verifying its signatures. Raises RemoteError if malformed."""
    if len(data) > NOTE_MAX:
        raise RemoteError(Code.TOO_LARGE, f"a note of {len(data)} bytes")
    separator_index = data.rfind(b"\n\n")
    if separator_index < 0:
        raise RemoteError(Code.MALFORMED, "a note without signatures")
    text = data[: separator_index + 1]
    read_text(text)
    return SignedNote(text, parse_signatures(data[separator_index + 2 :]))


def parse_signatures(data: bytes) -> tuple[NoteSignature, ...]:
    """Parse one or more signature lines. Raises RemoteError if `data` contains anything else."""
    text = read_text(data)
    if not text.endswith("\n"):
        raise RemoteError(Code.MALFORMED, "truncated signature line")
    lines = text[:-1].split("\n")
    if len(lines) > NOTE_SIGNATURES_MAX:
        raise RemoteError(Code.TOO_LARGE, f"{len(lines)} signatures")
    return tuple(map(_parse_signature_line, lines))


def sign_note(text: bytes, key: SigningKey, name: str) -> SignedNote:
    """Sign `text` with `key` under the key name `name`, and return the signed note."""
    verifier = VerifierKey(name, KeyKind.ED25519, key.public)
    return SignedNote(text, (NoteSignature(name, verifier.id, key.sign(text)),))


def check_signed(note: SignedNote, key: VerifierKey) -> None:
    """Verify that the ED25519 key `key` has signed the note's text.

    Raises:
        RemoteError: the note has no signature line for `key`, or one of those lines is invalid.
    """
    assert key.kind is KeyKind.ED25519
    lines = note.by(key)
    if not lines:
        raise RemoteError(Code.BAD_SIGNATURE, f"a note not signed by {key.name}")
    for line in lines:
        if len(line.signature) != SIGNATURE_BYTES or not verify(
            key.public, line.signature + note.text
        ):
            raise RemoteError(Code.BAD_SIGNATURE, f"note has an invalid signature by {key.name}")


def read_text(data: bytes) -> str:
    """Decode UTF-8 text that may contain no character below U+0020 other than newlines.

    Raises:
        RemoteError: `data` is not such a text.
    """
    try:
        text = data.decode()
    except UnicodeDecodeError:
        raise RemoteError(Code.MALFORMED, "note is not valid UTF-8") from None
    if not _CONTROLS.isdisjoint(text):
        raise RemoteError(Code.MALFORMED, "a note with control characters")
    return text


def read_base64(text: str) -> bytes:
    """Decode standard, padded base64. Raises RemoteError if empty, invalid or not canonical."""
    try:
        data = b64decode(text.encode(), validate=True)
    except (binascii.Error, ValueError):
        raise RemoteError(Code.MALFORMED, "not base64") from None
    if not data or _base64(data) != text:
        raise RemoteError(Code.NOT_CANONICAL, "base64 with a second encoding")
    return data


def _parse_signature_line(line: str) -> NoteSignature:
    name, space, encoded = line.removeprefix(_DASH).partition(" ")
    if not line.startswith(_DASH) or not space:
        raise RemoteError(Code.MALFORMED, "not a signature line")
    _check_name(name)
    data = read_base64(encoded)
    if len(data) <= KEY_ID_BYTES:
        raise RemoteError(Code.MALFORMED, "a signature line without a signature")
    return NoteSignature(name, data[:KEY_ID_BYTES], data[KEY_ID_BYTES:])


def _check_name(name: str) -> None:
    if not name or "+" in name or any(char.isspace() or char in _CONTROLS for char in name):
        raise RemoteError(Code.BAD_FIELD, "key name is empty or contains a space or plus sign")
    try:
        length = len(name.encode())
    except UnicodeEncodeError:
        # A name read from a file that is not UTF-8 contains surrogate escapes.
        raise RemoteError(Code.BAD_FIELD, "key name is not valid text") from None
    if length > KEY_NAME_MAX:
        raise RemoteError(Code.TOO_LARGE, f"a key name of over {KEY_NAME_MAX} bytes")


def _base64(data: bytes) -> str:
    return b64encode(data).decode()


ORIGIN: Final = "passby/1/chain/"
WITNESS: Final = "passby/1/witness/"
_ORIGIN = re.compile(re.escape(ORIGIN) + f"([0-9a-f]{{{2 * KEY_BYTES}}})")
_DECIMAL = re.compile("0|[1-9][0-9]{0,18}")
_STAMP_BYTES = 8


class Checkpoint(msgspec.Struct, frozen=True):
    """The unsigned content of a checkpoint: the Merkle root of `size` leaves of log `origin`."""

    origin: str
    size: int
    root: bytes
    extension: tuple[str, ...] = ()
    """C2SP extension lines, which passby does not interpret. A chain's checkpoint has none."""

    @property
    def text(self) -> bytes:
        """The serialised checkpoint, which the author signs and witnesses cosign."""
        lines = (self.origin, str(self.size), b64encode(self.root).decode(), *self.extension)
        return "".join(f"{line}\n" for line in lines).encode()


class SignedCheckpoint(msgspec.Struct, frozen=True):
    """A parsed checkpoint (`head`) and the signed note that contains it."""

    head: Checkpoint
    note: SignedNote

    def encode(self) -> bytes:
        return self.note.encode()

    def with_lines(self, lines: tuple[NoteSignature, ...]) -> SignedCheckpoint:
        """Return a copy with `lines` added, without duplicates and up to the signature limit."""
        all_lines = tuple(dict.fromkeys((*self.note.signatures, *lines)))[:NOTE_SIGNATURES_MAX]
        return SignedCheckpoint(self.head, SignedNote(self.note.text, all_lines))

    def only_by(self, key: VerifierKey) -> SignedCheckpoint:
        """Return a copy that has only the first signature line of `key`, if there is one."""
        return SignedCheckpoint(self.head, SignedNote(self.note.text, tuple(self.note.by(key)[:1])))


def merged(signed: SignedCheckpoint, other: SignedCheckpoint) -> SignedCheckpoint:
    """Merge the signature lines of two copies of a checkpoint, keeping one line per key.

    All lines must already be verified. If a witness cosigned both copies, the later cosignature
    wins. It compares greater because it starts with its timestamp. The result has at most
    `NOTE_SIGNATURES_MAX` lines, with those of `signed` first.
    """
    assert signed.note.text == other.note.text
    lines: dict[tuple[str, bytes], NoteSignature] = {}
    for line in (*signed.note.signatures, *other.note.signatures):
        existing = lines.get((line.name, line.key_id))
        if existing is None or line.signature > existing.signature:
            lines[line.name, line.key_id] = line
    merged_lines = tuple(lines.values())[:NOTE_SIGNATURES_MAX]
    return SignedCheckpoint(signed.head, SignedNote(signed.note.text, merged_lines))


class WitnessKey:
    """The private key with which a node cosigns checkpoints. It is never the device key."""

    __slots__ = ("_key", "verifier")

    def __init__(self, key: SigningKey, name: str | None = None) -> None:
        key_name = name or WITNESS + key.public.hex()
        self._key = key
        self.verifier = VerifierKey(key_name, KeyKind.COSIGNATURE, key.public)

    def cosign(self, text: bytes, at_s: int) -> NoteSignature:
        """Return a cosignature line for a checkpoint's `text`, dated `at_s` (Unix seconds).

        A witness must store the checkpoint first, so use `passby.ledger.witness.cosignature`.
        """
        assert at_s > 0
        signature = self._key.sign(_cosignature_message(text, at_s))
        stamped = at_s.to_bytes(_STAMP_BYTES, "big") + signature
        return NoteSignature(self.verifier.name, self.verifier.id, stamped)


def origin_of(author: bytes) -> str:
    """Return the checkpoint origin string that identifies an author's chain."""
    return ORIGIN + author.hex()


def author_of(origin: str) -> bytes:
    """Return the author key in a checkpoint origin. Raises RemoteError if it names no chain."""
    origin_match = _ORIGIN.fullmatch(origin)
    if not origin_match or not is_point(author := bytes.fromhex(origin_match[1])):
        raise RemoteError(Code.BAD_FIELD, "origin does not identify a chain")
    return author


def chain_key(author: bytes) -> VerifierKey:
    """Return the verifier key for the checkpoints of an author's chain."""
    return VerifierKey(origin_of(author), KeyKind.ED25519, author)


def sign_checkpoint(key: SigningKey, size: int, root: bytes) -> SignedCheckpoint:
    """Sign a checkpoint stating that the first `size` entries of `key`'s chain have `root`.

    The arguments are not checked against the chain. Signing two roots for one size, or a tree that
    does not extend an earlier one, forks the chain.
    """
    assert 1 <= size <= SEQ_MAX
    head = Checkpoint(origin_of(key.public), size, root)
    return SignedCheckpoint(head, sign_note(head.text, key, head.origin))


def parse_checkpoint(data: bytes) -> SignedCheckpoint:
    """Parse a checkpoint of any transparency log without verifying its signatures.

    Raises:
        RemoteError: the checkpoint is malformed.
    """
    note = parse_note(data)
    # Only "\n" ends a line. splitlines() would also split at other characters.
    lines = read_text(note.text)[:-1].split("\n")
    if len(lines) < 3 or not all(lines):
        raise RemoteError(Code.MALFORMED, "checkpoint must have three lines")
    origin, size, encoded_root, *extension = lines
    root = read_base64(encoded_root)
    if len(root) != HASH_BYTES:
        raise RemoteError(Code.BAD_FIELD, "checkpoint root is not a hash")
    head = Checkpoint(origin, read_decimal(size), root, tuple(extension))
    return SignedCheckpoint(head, note)


def verify_checkpoint(signed: SignedCheckpoint) -> bytes:
    """Verify the author's signature on a chain's checkpoint, and return the author.

    Cosignatures are not checked.

    Raises:
        RemoteError: the checkpoint is not valid for a passby chain, or its author did not sign it.
    """
    author = author_of(signed.head.origin)
    if not 1 <= signed.head.size <= SEQ_MAX or signed.head.extension:
        raise RemoteError(Code.BAD_FIELD, "invalid checkpoint")
    check_signed(signed.note, chain_key(author))
    return author


def cosigned_at(note: SignedNote, witness: VerifierKey) -> int | None:
    """Return the Unix time in seconds of `witness`'s latest cosignature, or None if it has none.

    Raises:
        RemoteError: one of the witness's cosignatures on the note is invalid.
    """
    assert witness.kind is KeyKind.COSIGNATURE
    newest: int | None = None
    for line in note.by(witness):
        stamped = line.signature
        at_s = int.from_bytes(stamped[:_STAMP_BYTES], "big")
        if (
            len(stamped) != _STAMP_BYTES + SIGNATURE_BYTES
            or not 0 < at_s < 2**63
            or not verify(
                witness.public, stamped[_STAMP_BYTES:] + _cosignature_message(note.text, at_s)
            )
        ):
            raise RemoteError(Code.BAD_SIGNATURE, f"a false cosignature of {witness.name}")
        newest = max(newest or 0, at_s)
    return newest


def read_decimal(text: str) -> int:
    """Parse a tree size: a decimal number from 0 to `TREE_SIZE_MAX` without leading zeros."""
    if not _DECIMAL.fullmatch(text) or (number := int(text)) > TREE_SIZE_MAX:
        raise RemoteError(Code.BAD_FIELD, "invalid tree size")
    return number


def _cosignature_message(text: bytes, at_s: int) -> bytes:
    return b"cosignature/v1\ntime %d\n" % at_s + text


# Claims: the statements that a signed checkpoint commits its author to. A claim states either the
# id of the entry at a seq, or the Merkle root at a size.
#
#    claim = 01 ‖ uvarint n ‖ note[n] ‖ seq u32 ‖ id b32 ‖ h u8 ‖ hash b32 x h    id is leaf seq - 1
#          | 02 ‖ uvarint n ‖ note[n]                                the root at the note's size
#
# A signed entry makes the same statement about its seq as a leaf claim does. Two claims, or a claim
# and an entry, that give different hashes for one position in a chain therefore prove a fork (see
# `ledger.fraud_proof`). Conflicting roots do not reveal which entry differs, only that the chain
# forked at or before that size.

_LEAF: Final = 1
_ROOT: Final = 2
_SEQ_BYTES: Final = 4


class LeafClaim(msgspec.Struct, frozen=True):
    """A checkpoint (`note`) and a Merkle inclusion proof that entry `id` is at `seq`."""

    note: bytes
    seq: int
    id: bytes
    hashes: tuple[bytes, ...]


class RootClaim(msgspec.Struct, frozen=True):
    """A checkpoint (`note`) used as evidence of a chain's Merkle root at the checkpoint's size."""

    note: bytes


Claim = LeafClaim | RootClaim


class VerifiedClaim(msgspec.Struct, frozen=True):
    """The hash that a verified checkpoint commits its author to at one position in their chain.

    If `is_root` is true, `place` is a tree size and `hash` is its Merkle root. Otherwise `place` is
    a sequence number and `hash` is an entry id.
    """

    author: bytes
    place: int
    is_root: bool
    hash: bytes


def check_claim(claim: Claim) -> VerifiedClaim:
    """Verify checkpoint evidence, and return the chain position and hash that it attests.

    Raises:
        RemoteError: the checkpoint, its signature or the inclusion proof is invalid.
    """
    signed = parse_checkpoint(claim.note)
    if len(signed.note.signatures) != 1:
        # Otherwise anyone could add a meaningless line and turn one proof into many distinct ones.
        raise RemoteError(Code.NOT_CANONICAL, "claim extends beyond its author's tree")
    author, head = verify_checkpoint(signed), signed.head
    match claim:
        case LeafClaim(_, seq, leaf, hashes):
            if not is_included(leaf, seq - 1, head.size, hashes, head.root):
                raise RemoteError(Code.BAD_LINK, "invalid inclusion proof")
            return VerifiedClaim(author, seq, is_root=False, hash=leaf)
        case RootClaim():
            return VerifiedClaim(author, head.size, is_root=True, hash=head.root)
        case _:
            assert_never(claim)


def encode_claim(claim: Claim) -> bytes:
    """Serialise checkpoint evidence (a `LeafClaim` or `RootClaim`) to its wire format."""
    note = encode_uvarint(len(claim.note)) + claim.note
    match claim:
        case LeafClaim(_, seq, leaf, hashes):
            position = seq.to_bytes(_SEQ_BYTES, "big") + leaf
            return bytes((_LEAF,)) + note + position + bytes((len(hashes),)) + b"".join(hashes)
        case RootClaim():
            return bytes((_ROOT,)) + note
        case _:
            assert_never(claim)


def read_claim(data: bytes, offset: int) -> tuple[Claim, int]:
    """Parse the checkpoint evidence at `offset`, and return it with the next offset.

    The result is not verified. Use `check_claim` for that.
    """
    kind, offset = read_bytes(data, offset, 1)
    length, offset = read_uvarint(data, offset, CLAIM_NOTE_MAX)
    note, offset = read_bytes(data, offset, length)
    if kind[0] == _ROOT:
        return RootClaim(note), offset
    if kind[0] != _LEAF:
        raise RemoteError(Code.MALFORMED, f"a claim of kind {kind[0]}")
    seq, offset = read_bytes(data, offset, _SEQ_BYTES)
    leaf, offset = read_bytes(data, offset, HASH_BYTES)
    count, offset = read_bytes(data, offset, 1)
    if count[0] > PROOF_HASHES_MAX:
        raise RemoteError(Code.TOO_LARGE, f"an inclusion proof of {count[0]} hashes")
    packed, offset = read_bytes(data, offset, count[0] * HASH_BYTES)
    hashes = tuple(
        packed[start : start + HASH_BYTES] for start in range(0, len(packed), HASH_BYTES)
    )
    return LeafClaim(note, int.from_bytes(seq, "big"), leaf, hashes), offset
