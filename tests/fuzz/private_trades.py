"""Fuzz targets for private trades. Input is encrypted first, so that it gets past decryption."""

from __future__ import annotations

from nacl.bindings import crypto_aead_xchacha20poly1305_ietf_encrypt as encrypt
from tests.fuzz.target import Target
from tests.vectors import private_trades as made

from passby.protocol import _private_trades as wire
from passby.protocol.codec import decode, encode
from passby.protocol.entry import Record


def _with(payload: bytes) -> Record:
    return Record(made.PROPOSAL.entry, bytes(16), payload)


def _read_payload(payload: bytes) -> object:
    record = _with(payload)
    return (
        wire.is_trade_genesis(record),
        wire.reader_ids(record),
        list(wire.openings_for(record, [made.BOX])),
        wire.open_proposal(record, made.OPENING),
        wire.open_sum(record, made.OPENING),
        wire.revealed_in(payload, made.PROPOSAL),
    )


def _read_content(content: bytes) -> object:
    outer, key = (
        decode(made.PROPOSAL.payload, 4096),
        wire._derive(made.OPENING, b"", b"trade proposal"),
    )
    outer["private"]["box"] = encrypt(content + b"\x80", made.KEY.public, bytes(24), key)
    return wire.open_proposal(_with(encode(outer)), made.OPENING)


_MODULE = "protocol._private_trades"
TARGETS = [
    Target(
        "private-payload",
        _read_payload,
        None,
        (made.PROPOSAL.payload, made.GENESIS.payload, made.RECEIPT, made.RATING),
        (f"{_MODULE}.open_proposal", f"{_MODULE}.open_sum"),
        packed_at=0,
    ),
    Target(
        "private-content",
        _read_content,
        None,
        (encode(decode(made.RATING, 4096) | {"propose": made.PAYLOAD}),),
        (f"{_MODULE}.open_proposal",),
        packed_at=0,
    ),
]
