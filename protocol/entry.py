"""Wire format of ledger entries, and of the records that carry an entry with its payload.

    entry  = signature[64] ‖ body
    body   = 0x00 'P' 'B' '1' ‖ msgpack [author, seq, prev, at_ms, type, refs, stock, facts,
                                         payload_len, payload_hash]
    id     = SHA-256(0x00 ‖ body)
    record = uvarint ‖ entry ‖ uvarint ‖ (nothing | salt16 ‖ payload)

The id does not cover the signature. A key's owner can make many valid signatures for one message,
and signing a body again must not look like a fork. The body contains only a salted hash of the
payload, so a payload can be erased without breaking the chain.

A record states the lengths of both parts. A reader can therefore skip a record without parsing it,
and can distinguish an omitted payload from a truncated one.

See docs/reference/protocol/entries.md.
"""

from __future__ import annotations

from hashlib import sha256
from typing import Annotated, Final

import msgspec
from msgspec import Meta

from passby.protocol.codec import encode_uvarint, read_uvarint
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import KEY_BYTES, SIGNATURE_BYTES, SigningKey
from passby.protocol.limits import (
    AMOUNT_MAX,
    AT_MS_MAX,
    BODY_MAX,
    FACTS_MAX,
    PAYLOAD_MAX,
    REFS_MAX,
    SEQ_MAX,
)

PREFIX: Final = b"\x00PB1"
SALT_BYTES: Final = 16
HASH_BYTES: Final = 32
STOCK_FIELDS: Final = 6
ENTRY_MAX: Final = SIGNATURE_BYTES + BODY_MAX
_FIELDS_OFFSET: Final = SIGNATURE_BYTES + len(PREFIX)
_ID_HASHER: Final = sha256(b"\x00" + PREFIX)
_PAYLOAD_HASHER: Final = sha256(b"\x02")
"""SHA-256 states that have already consumed the prefix of an entry id or payload hash.

Copying one is cheaper than starting a new hash.
"""

_Key = Annotated[bytes, Meta(min_length=KEY_BYTES, max_length=KEY_BYTES)]
_Hash = Annotated[bytes, Meta(min_length=HASH_BYTES, max_length=HASH_BYTES)]
_Stock = Annotated[int, Meta(ge=0, le=AMOUNT_MAX)]
_Uint = Annotated[int, Meta(ge=0)]
_BytesFact = Annotated[bytes, Meta(min_length=SALT_BYTES, max_length=HASH_BYTES)]


class Body(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True, gc=False):
    """The signed fields of a ledger entry, in wire order.

    The annotated bounds are enforced only when decoding. Validate a locally built body with
    `entry_types.check_shape`.
    """

    author: _Key
    seq: Annotated[int, Meta(ge=1, le=SEQ_MAX)]
    prev: _Hash | None
    at_ms: Annotated[int, Meta(ge=0, le=AT_MS_MAX)]
    type: Annotated[int, Meta(ge=1, le=255)]
    refs: Annotated[tuple[_Hash, ...], Meta(max_length=REFS_MAX)] = ()
    stock: Annotated[tuple[_Stock, ...], Meta(max_length=STOCK_FIELDS)] = ()
    facts: Annotated[tuple[_Uint | _BytesFact, ...], Meta(max_length=FACTS_MAX)] = ()
    payload_len: Annotated[int, Meta(ge=0, le=PAYLOAD_MAX)] = 0
    payload_hash: _Hash | None = None


class Entry(msgspec.Struct, frozen=True, gc=False):
    """A parsed ledger entry.

    `raw` is its wire form (signature ‖ body), and `id` is the hash by which other entries reference
    it.
    """

    raw: bytes
    id: bytes
    body: Body

    @property
    def author(self) -> bytes:
        """The public key of the device that signed the entry."""
        return self.body.author

    @property
    def seq(self) -> int:
        """The entry's sequence number in its author's chain, starting at 1."""
        return self.body.seq

    @property
    def at_ms(self) -> int:
        """The entry's timestamp by its author's clock, in Unix milliseconds."""
        return self.body.at_ms


class Record(msgspec.Struct, frozen=True, gc=False):
    """A ledger entry together with its payload and the salt of the payload hash.

    `salt` and `payload` are None if the entry has no payload or the payload is omitted.
    """

    entry: Entry
    salt: bytes | None = None
    payload: bytes | None = None

    @property
    def size(self) -> int:
        """Size in bytes of the entry, salt and payload, excluding the two length prefixes."""
        return len(self.entry.raw) + (SALT_BYTES + len(self.payload) if self.payload else 0)


# A body has fixed fields, so msgspec decodes it directly into typed values. A payload is an open
# map whose unknown keys must be preserved, so it goes through `codec` instead.
_encode_body = msgspec.msgpack.Encoder().encode
_decode_body = msgspec.msgpack.Decoder(Body).decode


def entry_id(body: bytes) -> bytes:
    """Return the id of an entry, SHA-256(0x00 ‖ body), which is also its RFC 6962 leaf hash."""
    return sha256(b"\x00" + body).digest()


def payload_hash(salt: bytes, payload: bytes) -> bytes:
    """Return the salted hash of a payload, SHA-256(0x02 ‖ salt16 ‖ payload)."""
    return carried_hash(salt + payload)


def carried_hash(carried: bytes) -> bytes:
    """Return the payload hash of `carried`, which is salt16 ‖ payload as stored in a record."""
    digest = _PAYLOAD_HASHER.copy()
    digest.update(carried)
    return digest.digest()


def sign(key: SigningKey, body: Body) -> Entry:
    """Sign `body` and return the entry. The caller must have validated the body."""
    signed = PREFIX + _encode_body(body)
    return Entry(key.sign(signed) + signed, entry_id(signed), body)


def parse_entry(raw: bytes) -> Entry:
    """Parse one entry, requiring the canonical encoding.

    Does not verify the signature or apply the rules of the entry's type.

    Raises:
        RemoteError: the entry is too large, malformed or not canonical.
    """
    if len(raw) > ENTRY_MAX:
        raise RemoteError(Code.TOO_LARGE, f"an entry of {len(raw)} bytes")
    if raw[SIGNATURE_BYTES:_FIELDS_OFFSET] != PREFIX:
        raise RemoteError(Code.MALFORMED, "not an entry")
    packed = raw[_FIELDS_OFFSET:]
    try:
        body = _decode_body(packed)
    # UnicodeDecodeError: a string in place of bytes is decoded before its type is rejected.
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise RemoteError(Code.MALFORMED, f"not an entry: {error}") from None
    if _encode_body(body) != packed:
        raise RemoteError(Code.NOT_CANONICAL, "entry is not canonically encoded")
    digest = _ID_HASHER.copy()
    digest.update(packed)
    return Entry(raw, digest.digest(), body)


def encode_record(record: Record) -> bytes:
    """Return the wire bytes of `record`."""
    raw = record.entry.raw
    if record.payload is None or record.salt is None:
        return b"%b%b\x00" % (encode_uvarint(len(raw)), raw)
    carried = record.salt + record.payload
    return b"%b%b%b%b" % (encode_uvarint(len(raw)), raw, encode_uvarint(len(carried)), carried)


def read_record(data: bytes, offset: int) -> tuple[Record, int]:
    """Parse the record at `offset` and return (the record, the offset after it).

    An included payload is checked against the entry's payload hash. The signature is not verified.

    Raises:
        RemoteError: the record is malformed or truncated, or the payload does not match.
    """
    length, start = read_uvarint(data, offset, ENTRY_MAX)
    end = start + length
    if end > len(data):
        raise RemoteError(Code.MALFORMED, "truncated entry")
    entry = parse_entry(data[start:end])
    length, start = read_uvarint(data, end, SALT_BYTES + PAYLOAD_MAX)
    if not length:
        return Record(entry), start
    end = start + length
    if end > len(data):
        raise RemoteError(Code.MALFORMED, "truncated payload")
    payload = data[start + SALT_BYTES : end]
    body = entry.body
    if len(payload) != body.payload_len or carried_hash(data[start:end]) != body.payload_hash:
        raise RemoteError(Code.BAD_PAYLOAD, "payload does not match its entry's commitment")
    return Record(entry, data[start : start + SALT_BYTES], payload), end


def read_records(data: bytes, most: int) -> list[Record]:
    """Parse `data` as a concatenation of at most `most` records.

    Raises:
        RemoteError: a record is invalid or truncated, or there are too many.
    """
    records: list[Record] = []
    offset = 0
    while offset < len(data):
        if len(records) == most:
            raise RemoteError(Code.TOO_LARGE, f"more than {most} records")
        record, offset = read_record(data, offset)
        records.append(record)
    return records
