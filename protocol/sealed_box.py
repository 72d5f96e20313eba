"""Encrypted notes in public entries, which only the parties to a trade can read.

    box   = XChaCha20-Poly1305(text map, key = content key, nonce = 24 zero bytes,
                               associated = "passby sealed 1" ‖ author ‖ context)
    to    = [[first 8 bytes of a box key, content key sealed to that key], ...]
    seal  = ephemeral public key ‖ crypto_box(content key, BLAKE2b-192(ephemeral ‖ box key))

The content is encrypted once with a single-use key, which makes the fixed nonce safe. That key is
then encrypted as a libsodium sealed box to each party's box key, the X25519 key in its genesis
entry. The associated data binds the note to its author and context (the id of the trade's proposal,
or the terms hash in the proposal itself), so a note that is copied into another entry fails to
decrypt. The entry's signature authenticates the author.

The existence of a note, its length and the key ids of its recipients are public. There is no
forward secrecy: anyone who later obtains a private box key can read every note encrypted to it.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Sequence
from typing import Annotated, Final

import msgspec
from msgspec import Meta
from nacl.bindings import (
    crypto_aead_xchacha20poly1305_ietf_decrypt,
    crypto_aead_xchacha20poly1305_ietf_encrypt,
    crypto_box,
    crypto_box_beforenm,
    crypto_box_seal_open,
    crypto_box_seed_keypair,
)
from nacl.exceptions import CryptoError

from passby.protocol.errors import Code, RemoteError
from passby.protocol.limits import PAYLOAD_MAX, SEALED_TO_MAX

KEY_ID_BYTES: Final = 8
KEY_BYTES: Final = 32
TAG_BYTES: Final = 16
SEAL_BYTES: Final = KEY_BYTES + TAG_BYTES + KEY_BYTES
_NONCE: Final = bytes(24)
_ASSOCIATED_PREFIX: Final = b"passby sealed 1"


class BoxKey:
    """An X25519 key pair, derived from a 32-byte seed, for decrypting sealed boxes."""

    __slots__ = ("_secret", "public")

    def __init__(self, seed: bytes) -> None:
        self.public, self._secret = crypto_box_seed_keypair(seed)

    def unseal(self, sealed: bytes) -> bytes | None:
        """Decrypt a libsodium sealed box addressed to this key, or return None if that fails."""
        try:
            return crypto_box_seal_open(sealed, self.public, self._secret)
        except (CryptoError, ValueError, TypeError):
            return None

    def shared_secret(self, public: bytes) -> bytes | None:
        """Return the Diffie-Hellman secret shared with another box key, or None if it's invalid."""
        try:
            return crypto_box_beforenm(public, self._secret)
        except (CryptoError, ValueError, TypeError):
            return None

    def __repr__(self) -> str:
        return f"BoxKey({self.public.hex()[:12]})"


class Sealed(msgspec.Struct, frozen=True):
    """An encrypted note, as stored under the `sealed` key of a payload.

    `box` is the ciphertext. `to` has a pair (key id, encrypted content key) for each recipient.
    """

    box: Annotated[bytes, Meta(min_length=TAG_BYTES, max_length=PAYLOAD_MAX)]
    to: Annotated[
        tuple[
            tuple[
                Annotated[bytes, Meta(min_length=KEY_ID_BYTES, max_length=KEY_ID_BYTES)],
                Annotated[bytes, Meta(min_length=SEAL_BYTES, max_length=SEAL_BYTES)],
            ],
            ...,
        ],
        Meta(min_length=1, max_length=SEALED_TO_MAX),
    ]


def seal(
    content: bytes,
    keys: Sequence[bytes],
    author: bytes,
    context: bytes,
    entropy: Callable[[int], bytes],
) -> Sealed:
    """Encrypt `content` for several recipients, bound to an author and a context.

    Args:
        content: the plaintext, a payload encoded as a canonical map.
        keys: the recipients' X25519 public keys, at most SEALED_TO_MAX. Include the author's own
            key if the author should be able to decrypt the note.
        author: the device key that will sign the entry.
        context: the id of the trade's proposal, or the terms hash in the proposal itself.
        entropy: a function that returns the given number of fresh, secret random bytes.

    Raises:
        RemoteError: there are no recipients or too many, a key is invalid, or the content is too
            large.
    """
    recipients = sorted(set(keys))
    if not 1 <= len(recipients) <= SEALED_TO_MAX:
        raise RemoteError(Code.BAD_FIELD, f"sealed to {len(recipients)} parties")
    if len(content) + TAG_BYTES > PAYLOAD_MAX:
        raise RemoteError(Code.TOO_LARGE, f"{len(content)} bytes to seal")
    content_key = entropy(KEY_BYTES)
    box = crypto_aead_xchacha20poly1305_ietf_encrypt(
        content, _associated_data(author, context), _NONCE, content_key
    )
    return Sealed(
        box,
        tuple(
            (recipient[:KEY_ID_BYTES], seal_bytes(content_key, recipient, entropy))
            for recipient in recipients
        ),
    )


def seal_bytes(data: bytes, reader: bytes, entropy: Callable[[int], bytes]) -> bytes:
    """Encrypt `data` to the X25519 key `reader` as a libsodium sealed box.

    Takes its randomness from `entropy` instead of the operating system.

    Raises:
        RemoteError: `reader` is not a valid key.
    """
    public, secret = crypto_box_seed_keypair(entropy(KEY_BYTES))
    nonce = hashlib.blake2b(public + reader, digest_size=24).digest()
    try:
        return public + crypto_box(data, nonce, reader, secret)
    except (CryptoError, ValueError, TypeError):
        # A low-order point yields no shared secret.
        raise RemoteError(Code.BAD_KEY, "invalid encryption key") from None


def unseal(sealed: Sealed, own: BoxKey, author: bytes, context: bytes) -> bytes | None:
    """Decrypt a note and return its plaintext, or None if `own` is not among its recipients.

    Raises:
        RemoteError: `own` is a recipient, but the note is corrupt or was made for another author or
            context.
    """
    own_id = own.public[:KEY_ID_BYTES]
    candidates = [own.unseal(sealed_key) for key_id, sealed_key in sealed.to if key_id == own_id]
    if not candidates:
        return None
    content_key = next(
        (key for key in candidates if key is not None and len(key) == KEY_BYTES), None
    )
    if content_key is None:
        raise RemoteError(Code.BAD_PAYLOAD, "could not decrypt the sealed box with this key")
    try:
        return crypto_aead_xchacha20poly1305_ietf_decrypt(
            sealed.box, _associated_data(author, context), _NONCE, content_key
        )
    except (CryptoError, ValueError, TypeError):
        raise RemoteError(Code.BAD_PAYLOAD, "a sealed box that was tampered with") from None


def _associated_data(author: bytes, context: bytes) -> bytes:
    return _ASSOCIATED_PREFIX + author + context
