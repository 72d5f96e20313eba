"""Messages for storing an encrypted backup on another node (the keeper) and fetching it.

    KEEP  = msgpack [1, certificate, made_at_ms, size, digest b32, signature b64]
    FETCH = msgpack [2, root b32, device]        device: hex prefix of its key, "" for any

A backup is encrypted to its owner's public root key, which anyone can do, so successful decryption
does not prove that it is authentic. The device that made the backup therefore signs the KEEP
header, and the certificate in the header links that device to the root key. The keeper returns the
header unchanged, so the owner can verify that the keeper did not forge the backup.

To fetch a backup, the client signs the keeper's nonce and both peer ids with the root key. The
signature is thus valid for one stream only.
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
"""Maximum size of a KEEP header in bytes.

Leaves room for a certificate, a signature, a digest, two integers and msgpack overhead.
"""
_KEEP: Final = 1
_FETCH: Final = 2
_TIME_MAX: Final = 2**53
_HEX_DIGITS: Final = frozenset("0123456789abcdef")


class KeepStatus(IntEnum):
    """Status with which a node that stores backups for others (the keeper) answers a request."""

    KEPT = 0
    """The backup is on the keeper's disk and has replaced the device's previous backup."""
    SEND = 1
    """The keeper accepted the header and is ready to receive the backup."""
    NOT_SERVED = 2
    """The keeper does not store backups for this device."""
    TOO_LARGE = 3
    """The backup exceeds the keeper's size limit."""
    NOT_NOW = 4
    """The keeper is full or busy, or the backup is not newer than the stored one."""


@dataclass(frozen=True, slots=True)
class KeepBackup:
    """Signed header with which a device asks another node to store its encrypted backup."""

    certificate: Certificate
    made_at_ms: int
    size: int
    """Size of the encrypted backup in bytes."""
    digest: bytes
    signature: bytes

    @classmethod
    def sign(cls, certificate: Certificate, key: SigningKey, made_at_ms: int, data: bytes) -> Self:
        """Return a header for the encrypted backup `data`, signed with the device key `key`."""
        digest = hashlib.sha256(data).digest()
        signature = key.sign(_keep_signing_input(made_at_ms, len(data), digest))
        return cls(certificate, made_at_ms, len(data), digest, signature)

    def encode(self) -> bytes:
        """Return the header's wire bytes, without a length prefix."""
        return encode(
            [_KEEP, self.certificate.raw, self.made_at_ms, self.size, self.digest, self.signature]
        )

    def is_about(self, data: bytes) -> bool:
        """Return whether `data` has the size and SHA-256 digest that this header states."""
        return len(data) == self.size and hashlib.sha256(data).digest() == self.digest


@dataclass(frozen=True, slots=True)
class FetchBackup:
    """Request for a stored backup of the owner of `root`.

    The client must then prove that it has the private root key.
    """

    root: bytes
    device: str = ""
    """Hex prefix of the key of the device whose backup is requested. Empty matches any device."""

    def encode(self) -> bytes:
        """Return the request's wire bytes, without a length prefix."""
        return encode([_FETCH, self.root, self.device])


def parse_keeper_request(data: bytes) -> KeepBackup | FetchBackup:
    """Parse a request to store or fetch a backup, verifying the signature of a KEEP header.

    Raises:
        RemoteError: the request is malformed, or its certificate or signature is invalid.
    """
    match decode(data, KEEP_MAX):
        case [int(kind), bytes(root), str(device)] if (
            kind == _FETCH
            and is_point(root)
            and len(device) <= 2 * KEY_BYTES
            and {*device} <= _HEX_DIGITS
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
            device_certificate = Certificate.parse(certificate)
            if not verify(
                device_certificate.device, signature + _keep_signing_input(made_at_ms, size, digest)
            ):
                raise RemoteError(Code.BAD_SIGNATURE, "a backup that its device has not signed")
            return KeepBackup(device_certificate, made_at_ms, size, digest, signature)
        case _:
            raise RemoteError(Code.MALFORMED, "invalid backup request")


def fetching_backup(nonce: bytes, keeper: str, fetcher: str) -> bytes:
    """Return the challenge that a client signs with the root key to fetch a backup.

    It contains the keeper's nonce and both peer ids, so the signature cannot be replayed on another
    stream.
    """
    return KEEP_PREFIX + encode(["fetch", nonce, keeper, fetcher])


def parse_fetched(label: bytes, data: bytes, root: bytes) -> KeepBackup:
    """Verify that a fetched backup was made by a device of `root`, and return its header.

    Args:
        label: the encoded KEEP header that came with the backup.
        data: the encrypted backup.
        root: the public root key of the user who fetched the backup.

    Raises:
        RemoteError: the header is invalid, belongs to another root key or does not match `data`.
    """
    header = parse_keeper_request(label)
    if not isinstance(header, KeepBackup) or header.certificate.root != root:
        raise RemoteError(Code.BAD_FIELD, "the backup belongs to someone else")
    if not header.is_about(data):
        raise RemoteError(Code.BAD_FIELD, "the backup does not match its device's signature")
    return header


def _keep_signing_input(made_at_ms: int, size: int, digest: bytes) -> bytes:
    return KEEP_PREFIX + encode(["keep", made_at_ms, size, digest])
