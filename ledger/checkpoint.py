r"""Checkpoints of chains, and the cosignatures of witnesses, in C2SP's formats.

    text        = origin "\n" size "\n" base64(root b32) "\n"        c2sp.org/tlog-checkpoint
    origin      = "passby/1/chain/" ‖ hex(author), also the name of the author's key
    cosigned    = "cosignature/v1\ntime " seconds "\n" ‖ text        c2sp.org/tlog-cosignature
    cosignature = seconds u64 ‖ Ed25519(witness, cosigned)

A checkpoint is the author's word that its chain of `size` entries has this tree; it is signed
by the key that signs the chain's entries. What such a key signs begins with 0x00 (an entry) or
"p" (a checkpoint), so neither can pass for the other. A witness has a key of its own: an
author who could sign both would vouch for itself.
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

# Signed notes and verifier keys, as c2sp.org/signed-note v1.0.0 writes them.
#
#     note = text ‖ "\n" ‖ ("— " name " " base64(key id b4 ‖ signature) "\n") x 1..
#     key id = SHA-256(name ‖ "\n" ‖ kind u8 ‖ public key)[:4]
#     vkey = name "+" hex(key id) "+" base64(kind u8 ‖ public key)
#
# A note's text means nothing until a known key's signature was verified. Signature lines of
# unknown keys are kept and passed over: anybody may add a line to a note.

KEY_ID_BYTES: Final = 4
_DASH: Final = "\N{EM DASH} "
_CONTROLS: Final = frozenset(map(chr, range(0x20))) - {"\n"}


class KeyKind(IntEnum):
    """What a key signs; the byte is part of its id, so that one kind never passes for another."""

    ED25519 = 1
    """The text of a note."""
    COSIGNATURE = 4
    """A checkpoint with the time, as a witness (c2sp.org/tlog-cosignature)."""


class VerifierKey(msgspec.Struct, frozen=True):
    """A public key, the name that its signature lines bear, and what it signs."""

    name: str
    kind: KeyKind
    public: bytes

    @property
    def id(self) -> bytes:
        """The four bytes before each of its signatures."""
        named = self.name.encode() + b"\n" + bytes([self.kind]) + self.public
        return hashlib.sha256(named).digest()[:KEY_ID_BYTES]

    def __str__(self) -> str:
        return f"{self.name}+{self.id.hex()}+{_base64(bytes([self.kind]) + self.public)}"


class NoteSignature(msgspec.Struct, frozen=True):
    """One signature line; `signature` is whatever the key's kind makes of it."""

    name: str
    key_id: bytes
    signature: bytes

    @property
    def line(self) -> bytes:
        return f"{_DASH}{self.name} {_base64(self.key_id + self.signature)}\n".encode()


class SignedNote(msgspec.Struct, frozen=True):
    """A text that ends in a newline, and the signature lines below it, in their order."""

    text: bytes
    signatures: tuple[NoteSignature, ...]

    def encode(self) -> bytes:
        return self.text + b"\n" + b"".join(one.line for one in self.signatures)

    def by(self, key: VerifierKey) -> list[NoteSignature]:
        """Return the lines that claim to be `key`'s; nothing is verified."""
        key_id = key.id
        return [one for one in self.signatures if one.name == key.name and one.key_id == key_id]


def parse_vkey(text: str) -> VerifierKey:
    """Read a verifier key."""
    parts = text.split("+", 2)
    if len(parts) != 3:
        raise RemoteError(Code.MALFORMED, "a verifier key without its three parts")
    name, key_id, packed = parts
    _check_name(name)
    data = read_base64(packed)
    if len(data) != 1 + KEY_BYTES or data[0] not in set(KeyKind):
        raise RemoteError(Code.BAD_KEY, "a verifier key of a kind that is not read here")
    key = VerifierKey(name, KeyKind(data[0]), data[1:])
    if not is_point(key.public):
        raise RemoteError(Code.BAD_KEY, "a verifier key that is no curve point")
    if key.id.hex() != key_id:
        raise RemoteError(Code.BAD_KEY, "a verifier key under another key's id")
    return key


def parse_note(data: bytes) -> SignedNote:
    """Read a note strictly; no signature is verified."""
    if len(data) > NOTE_MAX:
        raise RemoteError(Code.TOO_LARGE, f"a note of {len(data)} bytes")
    parting = data.rfind(b"\n\n")
    if parting < 0:
        raise RemoteError(Code.MALFORMED, "a note without signatures")
    text = data[: parting + 1]
    read_text(text)
    return SignedNote(text, parse_signatures(data[parting + 2 :]))


def parse_signatures(data: bytes) -> tuple[NoteSignature, ...]:
    """Read one signature line or more, which `data` must fill exactly."""
    text = read_text(data)
    if not text.endswith("\n"):
        raise RemoteError(Code.MALFORMED, "a signature line is cut off")
    lines = text[:-1].split("\n")
    if len(lines) > NOTE_SIGNATURES_MAX:
        raise RemoteError(Code.TOO_LARGE, f"{len(lines)} signatures")
    return tuple(map(_signature, lines))


def sign_note(text: bytes, key: SigningKey, name: str) -> SignedNote:
    """Return `text` as a note signed by `key` under `name`."""
    made = VerifierKey(name, KeyKind.ED25519, key.public)
    return SignedNote(text, (NoteSignature(name, made.id, key.sign(text)),))


def check_signed(note: SignedNote, key: VerifierKey) -> None:
    """Verify that `key`, of kind ED25519, has signed the text of `note`."""
    assert key.kind is KeyKind.ED25519
    lines = note.by(key)
    if not lines:
        raise RemoteError(Code.BAD_SIGNATURE, f"a note not signed by {key.name}")
    for one in lines:
        if len(one.signature) != SIGNATURE_BYTES or not verify(
            key.public, one.signature + note.text
        ):
            raise RemoteError(Code.BAD_SIGNATURE, f"a note with a false signature of {key.name}")


def read_text(data: bytes) -> str:
    """Return `data` as text without control characters other than newlines."""
    try:
        text = data.decode()
    except UnicodeDecodeError:
        raise RemoteError(Code.MALFORMED, "a note that is no UTF-8") from None
    if not _CONTROLS.isdisjoint(text):
        raise RemoteError(Code.MALFORMED, "a note with control characters")
    return text


def read_base64(text: str) -> bytes:
    """Return the bytes of standard base64 with padding, in its one form."""
    try:
        data = b64decode(text.encode(), validate=True)
    except (binascii.Error, ValueError):
        raise RemoteError(Code.MALFORMED, "not base64") from None
    if not data or _base64(data) != text:
        raise RemoteError(Code.NOT_CANONICAL, "base64 with a second encoding")
    return data


def _signature(line: str) -> NoteSignature:
    name, space, packed = line.removeprefix(_DASH).partition(" ")
    if not line.startswith(_DASH) or not space:
        raise RemoteError(Code.MALFORMED, "not a signature line")
    _check_name(name)
    data = read_base64(packed)
    if len(data) <= KEY_ID_BYTES:
        raise RemoteError(Code.MALFORMED, "a signature line without a signature")
    return NoteSignature(name, data[:KEY_ID_BYTES], data[KEY_ID_BYTES:])


def _check_name(name: str) -> None:
    if not name or "+" in name or any(one.isspace() or one in _CONTROLS for one in name):
        raise RemoteError(Code.BAD_FIELD, "a key name that is empty or holds a space or plus")
    try:
        length = len(name.encode())
    except UnicodeEncodeError:
        # A file that is no UTF-8 comes here with surrogates.
        raise RemoteError(Code.BAD_FIELD, "a key name that is no text") from None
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
    """The text of a checkpoint: `size` leaves of the log `origin` have this root."""

    origin: str
    size: int
    root: bytes
    extension: tuple[str, ...] = ()
    """Further lines, which mean nothing here; a chain's checkpoint has none."""

    @property
    def text(self) -> bytes:
        """What is signed and cosigned."""
        lines = (self.origin, str(self.size), b64encode(self.root).decode(), *self.extension)
        return "".join(f"{line}\n" for line in lines).encode()


class SignedCheckpoint(msgspec.Struct, frozen=True):
    """A checkpoint with the note that carries it."""

    head: Checkpoint
    note: SignedNote

    def encode(self) -> bytes:
        return self.note.encode()

    def with_lines(self, lines: tuple[NoteSignature, ...]) -> SignedCheckpoint:
        """Return the same checkpoint with further signature lines, each once, as many as fit."""
        kept = tuple(dict.fromkeys((*self.note.signatures, *lines)))[:NOTE_SIGNATURES_MAX]
        return SignedCheckpoint(self.head, SignedNote(self.note.text, kept))

    def only_by(self, key: VerifierKey) -> SignedCheckpoint:
        """Return the same checkpoint with no lines but one of `key`'s."""
        return SignedCheckpoint(self.head, SignedNote(self.note.text, tuple(self.note.by(key)[:1])))


def merged(signed: SignedCheckpoint, other: SignedCheckpoint) -> SignedCheckpoint:
    """Return a checkpoint with the lines of another note of the same tree, one for each key.

    Of two cosignatures by one witness the later counts, which begins with the later time; the
    lines must have been verified. At most NOTE_SIGNATURES_MAX, those of `signed` first.
    """
    assert signed.note.text == other.note.text
    lines: dict[tuple[str, bytes], NoteSignature] = {}
    for line in (*signed.note.signatures, *other.note.signatures):
        held = lines.get((line.name, line.key_id))
        if held is None or line.signature > held.signature:
            lines[line.name, line.key_id] = line
    kept = tuple(lines.values())[:NOTE_SIGNATURES_MAX]
    return SignedCheckpoint(signed.head, SignedNote(signed.note.text, kept))


class WitnessKey:
    """The key that a node cosigns with; never the one that signs its chain."""

    __slots__ = ("_key", "verifier")

    def __init__(self, key: SigningKey, name: str | None = None) -> None:
        named = name or WITNESS + key.public.hex()
        self._key = key
        self.verifier = VerifierKey(named, KeyKind.COSIGNATURE, key.public)

    def cosign(self, text: bytes, at_s: int) -> NoteSignature:
        """Return the cosignature line of a checkpoint's `text`, dated `at_s` (Unix seconds).

        A witness signs what it has stored, by `passby.ledger.witness.cosignature`.
        """
        assert at_s > 0
        signature = self._key.sign(_cosigned(text, at_s))
        stamped = at_s.to_bytes(_STAMP_BYTES, "big") + signature
        return NoteSignature(self.verifier.name, self.verifier.id, stamped)


def origin_of(author: bytes) -> str:
    """Return the origin of an author's chain."""
    return ORIGIN + author.hex()


def author_of(origin: str) -> bytes:
    """Return the author whose chain an origin names."""
    found = _ORIGIN.fullmatch(origin)
    if not found or not is_point(author := bytes.fromhex(found[1])):
        raise RemoteError(Code.BAD_FIELD, "an origin that names no chain")
    return author


def chain_key(author: bytes) -> VerifierKey:
    """Return the key that signs the checkpoints of an author's chain."""
    return VerifierKey(origin_of(author), KeyKind.ED25519, author)


def sign_checkpoint(key: SigningKey, size: int, root: bytes) -> SignedCheckpoint:
    """Return the checkpoint of the own chain at `size` entries.

    Promises to sign what it is given and no more: an author that signs two roots of one size,
    or a tree that does not begin with an earlier one, has forked its chain.
    """
    assert 1 <= size <= SEQ_MAX
    head = Checkpoint(origin_of(key.public), size, root)
    return SignedCheckpoint(head, sign_note(head.text, key, head.origin))


def parse_checkpoint(data: bytes) -> SignedCheckpoint:
    """Read a checkpoint of any log; no signature is verified."""
    note = parse_note(data)
    # Lines end in "\n" alone: splitlines() would break at other characters, too.
    lines = read_text(note.text)[:-1].split("\n")
    if len(lines) < 3 or not all(lines):
        raise RemoteError(Code.MALFORMED, "a checkpoint without its three lines")
    origin, size, packed, *extension = lines
    root = read_base64(packed)
    if len(root) != HASH_BYTES:
        raise RemoteError(Code.BAD_FIELD, "a checkpoint's root that is no hash")
    head = Checkpoint(origin, read_decimal(size), root, tuple(extension))
    return SignedCheckpoint(head, note)


def check_chain(signed: SignedCheckpoint) -> bytes:
    """Verify the checkpoint of a chain, and return its author; cosignatures are not looked at."""
    author = author_of(signed.head.origin)
    if not 1 <= signed.head.size <= SEQ_MAX or signed.head.extension:
        raise RemoteError(Code.BAD_FIELD, "a checkpoint that no chain has")
    check_signed(signed.note, chain_key(author))
    return author


def cosigned_at(note: SignedNote, witness: VerifierKey) -> int | None:
    """Return when `witness` last cosigned the note (Unix seconds), None if it did not."""
    assert witness.kind is KeyKind.COSIGNATURE
    newest: int | None = None
    for line in note.by(witness):
        stamped = line.signature
        at_s = int.from_bytes(stamped[:_STAMP_BYTES], "big")
        if (
            len(stamped) != _STAMP_BYTES + SIGNATURE_BYTES
            or not 0 < at_s < 2**63
            or not verify(witness.public, stamped[_STAMP_BYTES:] + _cosigned(note.text, at_s))
        ):
            raise RemoteError(Code.BAD_SIGNATURE, f"a false cosignature of {witness.name}")
        newest = max(newest or 0, at_s)
    return newest


def read_decimal(text: str) -> int:
    """Return 0 to TREE_SIZE_MAX, written without leading zeroes."""
    if not _DECIMAL.fullmatch(text) or (number := int(text)) > TREE_SIZE_MAX:
        raise RemoteError(Code.BAD_FIELD, "not the size of a tree")
    return number


def _cosigned(text: bytes, at_s: int) -> bytes:
    return b"cosignature/v1\ntime %d\n" % at_s + text


# What an author is bound to by a checkpoint it signed: an entry at a seq, or a root at a size.
#
#    claim = 01 ‖ uvarint n ‖ note[n] ‖ seq u32 ‖ id b32 ‖ h u8 ‖ hash b32 x h    id is leaf seq - 1
#          | 02 ‖ uvarint n ‖ note[n]                                the root at the note's size
#
# A signed entry says the same of its place as a leaf does. So two claims, or a claim and an
# entry, about one place of one author's chain that differ in the hash are a fork; `ledger.proof`
# holds them against each other. A fork by roots shows no differing entry: it binds the author
# from that size on, at the latest.

_LEAF: Final = 1
_ROOT: Final = 2
_SEQ_BYTES: Final = 4


class LeafClaim(msgspec.Struct, frozen=True):
    """The entry `id` stands at `seq`: it is under the root of the checkpoint `note`."""

    note: bytes
    seq: int
    id: bytes
    hashes: tuple[bytes, ...]


class RootClaim(msgspec.Struct, frozen=True):
    """The chain has this root at this size: the checkpoint `note` says so."""

    note: bytes


Claim = LeafClaim | RootClaim


class Claimed(msgspec.Struct, frozen=True):
    """What a claim binds its author to: the hash at a place in its chain.

    `place` is a seq and `hash` an id, or the size of a tree and its root where `is_root`.
    """

    author: bytes
    place: int
    is_root: bool
    hash: bytes


def check_claim(claim: Claim) -> Claimed:
    """Return what the claim's author is bound to by it.

    Raises:
        RemoteError: nobody is: the signature or the inclusion proof is false.
    """
    signed = parse_checkpoint(claim.note)
    if len(signed.note.signatures) != 1:
        # Anybody could add a line that says nothing, and make another proof of this one.
        raise RemoteError(Code.NOT_CANONICAL, "a claim with more lines than its author's")
    author, head = check_chain(signed), signed.head
    match claim:
        case LeafClaim(_, seq, leaf, hashes):
            if not is_included(leaf, seq - 1, head.size, hashes, head.root):
                raise RemoteError(Code.BAD_LINK, "an inclusion proof that shows nothing")
            return Claimed(author, seq, is_root=False, hash=leaf)
        case RootClaim():
            return Claimed(author, head.size, is_root=True, hash=head.root)
        case _:
            assert_never(claim)


def encode_claim(claim: Claim) -> bytes:
    """Return the wire bytes."""
    note = encode_uvarint(len(claim.note)) + claim.note
    match claim:
        case LeafClaim(_, seq, leaf, hashes):
            place = seq.to_bytes(_SEQ_BYTES, "big") + leaf
            return bytes((_LEAF,)) + note + place + bytes((len(hashes),)) + b"".join(hashes)
        case RootClaim():
            return bytes((_ROOT,)) + note
        case _:
            assert_never(claim)


def read_claim(data: bytes, offset: int) -> tuple[Claim, int]:
    """Return (claim, offset behind it); `check_claim` says whether it binds anybody."""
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
    hashes = tuple(packed[at : at + HASH_BYTES] for at in range(0, len(packed), HASH_BYTES))
    return LeafClaim(note, int.from_bytes(seq, "big"), leaf, hashes), offset
