"""Backups that others keep: what two nodes say when one is left, or fetched again.

    KEEP  = msgpack [1, certificate, made_at_ms, size, digest b32, signature b64]
    FETCH = msgpack [2, root b32, device]        the first hex digits of its key, "" for any

A backup is sealed for its person's root, and anybody can seal something for a root. So the device
that made it signs for it, and its certificate says whose device it is: the keeper hands out the
KEEP as it came, and who restores knows that no keeper has made the backup up.

Who fetches signs with the root key what only this stream has: the keeper's nonce, and who both ends
are.
"""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from enum import IntEnum
from typing import Final, Self

from passby.protocol.codec import decode, encode
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import (
    KEY_BYTES,
    SIGNATURE_BYTES,
    STATEMENT_MAX,
    Certificate,
    SigningKey,
    is_point,
    verify,
)

KEEP_PREFIX: Final = b"\x01PK1"
NONCE_BYTES: Final = 32
DIGEST_BYTES: Final = 32
KEEP_MAX: Final = STATEMENT_MAX + 2 * SIGNATURE_BYTES + DIGEST_BYTES + 32
"""A KEEP: a certificate, a signature and a digest, two numbers, and what msgpack adds."""
_KEEP: Final = 1
_FETCH: Final = 2
_TIME_MAX: Final = 2**53
_HEX: Final = frozenset("0123456789abcdef")


class KeepStatus(IntEnum):
    """What a keeper answers."""

    KEPT = 0
    """It is on the keeper's disk, in place of the one before."""
    SEND = 1
    """It may be sent now."""
    NOT_SERVED = 2
    """Nothing is kept here for this device."""
    TOO_LARGE = 3
    """It is larger than this keeper takes."""
    NOT_NOW = 4
    """No room, too much at once, or not newer than the one that is kept."""


@dataclass(frozen=True, slots=True)
class KeepBackup:
    """A device's word about a backup that it has made."""

    certificate: Certificate
    made_at_ms: int
    size: int
    """Bytes of the sealed backup."""
    digest: bytes
    signature: bytes

    @classmethod
    def sign(cls, certificate: Certificate, key: SigningKey, made_at_ms: int, data: bytes) -> Self:
        """Return the word of the device with this `key` about the sealed backup `data`."""
        digest = hashlib.sha256(data).digest()
        signature = key.sign(_keeping(made_at_ms, len(data), digest))
        return cls(certificate, made_at_ms, len(data), digest, signature)

    def encode(self) -> bytes:
        """Return it as it travels, without its length."""
        return encode(
            [_KEEP, self.certificate.raw, self.made_at_ms, self.size, self.digest, self.signature]
        )

    def is_about(self, data: bytes) -> bool:
        """Tell whether `data` is the backup that was signed for."""
        return len(data) == self.size and hashlib.sha256(data).digest() == self.digest


@dataclass(frozen=True, slots=True)
class FetchBackup:
    """Somebody says to be the person with this root, and will have to prove it."""

    root: bytes
    device: str = ""
    """The first digits, in hex, of the key of the device whose backup is wanted; "" for any."""

    def encode(self) -> bytes:
        """Return it as it travels, without its length."""
        return encode([_FETCH, self.root, self.device])


def parse_keeper_request(data: bytes) -> KeepBackup | FetchBackup:
    """Return what a keeper is asked."""
    match decode(data, KEEP_MAX):
        case [int(kind), bytes(root), str(device)] if (
            kind == _FETCH and is_point(root) and len(device) <= 2 * KEY_BYTES and {*device} <= _HEX
        ):
            return FetchBackup(root, device)
        case [
            int(kind),
            bytes(certificate),
            int(made_at_ms),
            int(size),
            bytes(digest),
            bytes(signature),
        ] if (
            kind == _KEEP
            and not isinstance(kind, bool)
            and not isinstance(made_at_ms, bool)
            and not isinstance(size, bool)
            and 0 <= made_at_ms <= _TIME_MAX
            and 0 < size <= _TIME_MAX
            and len(digest) == DIGEST_BYTES
            and len(signature) == SIGNATURE_BYTES
        ):
            by = Certificate.parse(certificate)
            if not verify(by.device, signature + _keeping(made_at_ms, size, digest)):
                raise RemoteError(Code.BAD_SIGNATURE, "a backup that its device has not signed")
            return KeepBackup(by, made_at_ms, size, digest, signature)
        case _:
            raise RemoteError(Code.MALFORMED, "no request about a backup")


def fetching_backup(nonce: bytes, keeper: str, fetcher: str) -> bytes:
    """Return what a person's root signs to fetch a backup over one stream between two peers."""
    return KEEP_PREFIX + encode(["fetch", nonce, keeper, fetcher])


def parse_fetched(label: bytes, data: bytes, root: bytes) -> KeepBackup:
    """Return the word of the device that made a fetched backup.

    Args:
        label: the KEEP that came with it.
        data: the sealed backup.
        root: the public root key of who has fetched it.
    """
    found = parse_keeper_request(label)
    if not isinstance(found, KeepBackup) or found.certificate.root != root:
        raise RemoteError(Code.BAD_FIELD, "a backup of somebody else")
    if not found.is_about(data):
        raise RemoteError(Code.BAD_FIELD, "another backup than its device has signed for")
    return found


def _keeping(made_at_ms: int, size: int, digest: bytes) -> bytes:
    return KEEP_PREFIX + encode(["keep", made_at_ms, size, digest])
