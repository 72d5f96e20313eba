"""Verifies that a browser has a guest's recovery phrase. `keys.js` makes the signature."""

from __future__ import annotations

from typing import Final

from passby.protocol.keys import verify

_LABEL: Final = b"passby sign-in 1\x00"


def is_valid_proof(root: bytes, signature: bytes, origin: str, challenge: str) -> bool:
    """Return whether the root key has signed this challenge for a page of `origin`."""
    return verify(root, signature + _LABEL + f"{origin}\0{challenge}".encode())
