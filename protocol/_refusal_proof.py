"""Binds a delivery status to its proof, so that a node in between cannot exchange the two statuses.

A recipient proves acceptance with the message's receipt. If the receipt starts with a marker, it
proves a refusal with a hash of the signed message instead. Neither value reveals the other.
"""

from __future__ import annotations

from hashlib import sha256
from typing import Final

_MARKER: Final = b"\x01PR1"


def marked(receipt: bytes) -> bytes:
    """Return a random receipt with the marker in place of its first bytes."""
    return _MARKER + receipt[len(_MARKER) :]


def refusal_proof(receipt: bytes, signed_message: bytes) -> bytes:
    """Return the value with which the recipient proves that it has refused a message."""
    if not receipt.startswith(_MARKER):
        return receipt
    return sha256(b"passby refusal" + signed_message).digest()[: len(receipt)]
