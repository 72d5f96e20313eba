"""Single-use challenges. Issuing one stores nothing, so a stranger cannot displace another's."""

from __future__ import annotations

import hmac
import secrets
from typing import Final

VALID_S: Final = 600
"""Lifetime of a challenge: enough to fetch the phone or security key that has the passkey."""


class Challenges:
    """Issues and redeems challenges, which a restart invalidates. Times are monotonic seconds."""

    def __init__(self) -> None:
        self._secret = secrets.token_bytes(32)
        self._redeemed: dict[str, int] = {}
        """The expiry time of each used challenge. The caller's rate limit bounds their number."""

    def issue(self, now_s: float) -> str:
        """Return a new challenge, in ASCII."""
        payload = f"{int(now_s) + VALID_S}.{secrets.token_hex(16)}"
        return f"{payload}.{self._tag(payload)}"

    def redeem(self, challenge: str, now_s: float) -> bool:
        """Use up a challenge, and return whether it was ours, unused and unexpired."""
        payload, _, tag = challenge.rpartition(".")
        if not challenge.isascii() or not hmac.compare_digest(tag, self._tag(payload)):
            return False
        self._redeemed = {used: end_s for used, end_s in self._redeemed.items() if now_s < end_s}
        until_s = int(payload.partition(".")[0])
        if until_s <= now_s or challenge in self._redeemed:
            return False
        self._redeemed[challenge] = until_s
        return True

    def _tag(self, payload: str) -> str:
        return hmac.digest(self._secret, payload.encode(), "sha256")[:16].hex()
