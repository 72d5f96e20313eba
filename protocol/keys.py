"""Ed25519 root keys, device keys and the certificates that link them.

A person is identified by a root key, which is kept offline as a recovery phrase. Each of their
devices has its own key and its own chain, and the root key signs a certificate for it. Certificates
have their own small signed format, so adding a device, revoking one or resolving a fork needs no
change to the entry format.

Only libsodium verifies signatures. Libraries disagree on the edge cases of Ed25519, and honest
nodes must all reach the same verdict. See docs/reference/protocol/keys.md.
"""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from functools import lru_cache
from typing import Final, Self

from mnemonic import Mnemonic
from nacl.bindings import (
    crypto_box_seal_open,
    crypto_core_ed25519_is_valid_point,
    crypto_sign,
    crypto_sign_ed25519_pk_to_curve25519,
    crypto_sign_ed25519_sk_to_curve25519,
    crypto_sign_open,
    crypto_sign_seed_keypair,
)
from nacl.exceptions import BadSignatureError, CryptoError

from passby.protocol import _recovery_phrase
from passby.protocol.codec import decode, encode
from passby.protocol.errors import Code, RemoteError, UsageError
from passby.protocol.limits import POINTS_REMEMBERED

SIGNATURE_BYTES: Final = 64
KEY_BYTES: Final = 32
STATEMENT_PREFIX: Final = b"\x01PS1"
STATEMENT_MAX: Final = 512
CERTIFICATE: Final = 1
_MNEMONIC = Mnemonic("english")


class SigningKey:
    """An Ed25519 key pair derived from a 32-byte seed. `public` is the public key."""

    __slots__ = ("_secret", "public")

    def __init__(self, seed: bytes) -> None:
        self.public, self._secret = crypto_sign_seed_keypair(seed)

    def sign(self, message: bytes) -> bytes:
        """Return the 64-byte detached signature of `message`."""
        return crypto_sign(message, self._secret)[:SIGNATURE_BYTES]

    def unseal(self, sealed: bytes) -> bytes | None:
        """Decrypt a libsodium sealed box addressed to this key, or return None if that fails.

        The box must be encrypted to the X25519 form of the public key. Anyone who knows a person's
        public root key can therefore encrypt to it, and the recovery phrase needs no second key.
        """
        secret = crypto_sign_ed25519_sk_to_curve25519(self._secret)
        public = crypto_sign_ed25519_pk_to_curve25519(self.public)
        try:
            return crypto_box_seal_open(sealed, public, secret)
        except (CryptoError, ValueError, TypeError):
            return None

    def __repr__(self) -> str:
        return f"SigningKey({self.public.hex()[:12]})"


@lru_cache(maxsize=POINTS_REMEMBERED)
def is_point(public: bytes) -> bool:
    """Return whether `public` is a valid Ed25519 key: a canonical point of prime order.

    Cached, because the check costs two thirds of a signature verification and most entries come
    from a few authors.
    """
    return len(public) == KEY_BYTES and crypto_core_ed25519_is_valid_point(public)


def verify(public: bytes, signed: bytes) -> bool:
    """Return whether `signed` (signature ‖ message) is valid under the Ed25519 key `public`."""
    try:
        crypto_sign_open(signed, public)
    except (BadSignatureError, ValueError):
        return False
    return True


def root_words(entropy: bytes) -> str:
    """Return the 24-word BIP-39 recovery phrase that encodes 32 bytes of entropy."""
    return _MNEMONIC.to_mnemonic(entropy)


def root_from_words(words: str) -> SigningKey:
    """Derive the user's root key from the recovery phrase, ignoring case and numbering.

    Raises:
        UsageError: `words` is not a valid BIP-39 phrase.
    """
    phrase = " ".join(words.split()).lower()
    if not _MNEMONIC.check(phrase):
        phrase = _recovery_phrase.normalise(words)
    if not _MNEMONIC.check(phrase):
        raise UsageError(
            "This recovery phrase is invalid.",
            "Check the spelling and the order of all 24 words.",
        )
    return SigningKey(hashlib.sha256(b"passby root\x00" + _MNEMONIC.to_entropy(phrase)).digest())


@dataclass(frozen=True, slots=True)
class Certificate:
    """A statement, signed by a root key, that a device key belongs to the root key's owner.

    Wire format: signature[64] ‖ 0x01 'P' 'S' '1' ‖ msgpack [1, root b32, device b32, at_ms].
    """

    root: bytes
    device: bytes
    at_ms: int
    raw: bytes

    @classmethod
    def issue(cls, root: SigningKey, device: bytes, at_ms: int) -> Self:
        """Sign a certificate for the device key `device` with the root key."""
        message = STATEMENT_PREFIX + encode([CERTIFICATE, root.public, device, at_ms])
        return cls(root.public, device, at_ms, root.sign(message) + message)

    @classmethod
    def parse(cls, raw: bytes) -> Self:
        """Parse a device certificate and verify its signature.

        Raises:
            RemoteError: the certificate is malformed, or a key or the signature is invalid.
        """
        if raw[SIGNATURE_BYTES : SIGNATURE_BYTES + 4] != STATEMENT_PREFIX:
            raise RemoteError(Code.MALFORMED, "not a root statement")
        value = decode(raw[SIGNATURE_BYTES + 4 :], STATEMENT_MAX)
        match value:
            case [int(kind), bytes(root), bytes(device), int(at_ms)] if (
                kind == CERTIFICATE
                and not isinstance(kind, bool)
                and not isinstance(at_ms, bool)
                and at_ms >= 0
            ):
                pass
            case _:
                raise RemoteError(Code.BAD_FIELD, "not a certificate")
        if not is_point(root) or not is_point(device):
            raise RemoteError(Code.BAD_KEY, "certificate key is not a valid curve point")
        if not verify(root, raw):
            raise RemoteError(Code.BAD_SIGNATURE, "a certificate not signed by its root")
        return cls(root, device, at_ms, raw)


def certificate_commitment(salt: bytes, certificate: bytes) -> bytes:
    """Return the hash with which a chain's genesis entry commits to its device certificate.

    The hash is SHA-256(0x05 ‖ salt16 ‖ certificate).
    """
    return hashlib.sha256(b"\x05" + salt + certificate).digest()
