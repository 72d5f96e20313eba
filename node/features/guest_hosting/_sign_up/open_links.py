"""Sign-up links for anyone. They are not stored: the device key is derived from the link."""

from __future__ import annotations

import hmac
import re
import secrets
from typing import Final

from passby.node.features.guest_hosting.guest_store import InvitedGuest

UNNAMED: Final = "Guest"
"""Stands for a visitor who has not entered a name yet. Partners of earlier releases need one."""
_NAME_BYTES_MAX: Final = 35
"""What fits into the 100 characters that a partner accepts as a key."""
_KEY: Final = re.compile(r"open-[0-9a-f]{24}-((?:[0-9a-f]{2}){0,35})")


class Visitor(InvitedGuest, frozen=True):
    """The holder of an open link. `name` only prefills the form, and may be empty."""


def new_path(name: str) -> str:
    """Return the path of a new link, in any process."""
    prefill = b"" if name == UNNAMED else name.encode(errors="ignore")[:_NAME_BYTES_MAX]
    return f"/begin/open-{secrets.token_hex(12)}-{prefill.hex()}"


class OpenLinks:
    """Checks open links. Their device keys change when the gateway restarts."""

    def __init__(self) -> None:
        self._secret = secrets.token_bytes(32)
        self._used: set[str] = set()
        """A key must not give a second account the same device, even after the first is deleted."""

    def holder_of(self, key: str) -> Visitor | None:
        """Return the holder of a link, or None unless it is an unused open link."""
        if (match := _KEY.fullmatch(key)) is None or key in self._used:
            return None
        seed = hmac.digest(self._secret, key.encode(), "sha256")
        return Visitor(bytes.fromhex(match[1]).decode(errors="ignore"), "", seed.hex(), 0)

    def mark_used(self, key: str) -> None:
        """Record that a link has created an account."""
        self._used.add(key)
