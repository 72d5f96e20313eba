"""Sign-in by approval: the new browser shows a code, which the guest types into a signed-in one.

The new browser names no account, so a stranger can neither probe for accounts nor pester a guest.
No link carries the code, because a scammer's link would then need just one tap.
"""

from __future__ import annotations

import secrets
from dataclasses import dataclass, field
from typing import Final

import trio

from passby.node.features.guest_hosting._sign_in.accounts import Account

VALID_S: Final = 600
_ALPHABET: Final = "BCDFGHJKLMNPQRSTVWXZ"
"""Easy to type on a phone, and spells no words (RFC 8628, section 6.1)."""
_CODE_LENGTH: Final = 8
_PENDING_MAX: Final = 4096
"""Unexpired requests. A guess then hits one of them less than once in a million times."""


@dataclass
class Approval:
    """A browser's request. `ticket` is that browser's secret, and `client` its network address."""

    ticket: str
    code: str
    browser: str
    client: str
    until_s: float
    account: Account | None = None
    approved: trio.Event = field(default_factory=trio.Event)

    def grant(self, account: Account) -> None:
        """Let the waiting browser into `account`."""
        self.account = account
        self.approved.set()


class Approvals:
    """The pending requests, which are kept in memory. Times are monotonic seconds."""

    def __init__(self) -> None:
        self._pending: dict[str, Approval] = {}

    def request(self, browser: str, client: str, now_s: float) -> Approval | None:
        """Return a new request, or None if there are too many."""
        self._pending = {key: old for key, old in self._pending.items() if now_s < old.until_s}
        if len(self._pending) >= _PENDING_MAX:
            return None
        code = "".join(secrets.choice(_ALPHABET) for _ in range(_CODE_LENGTH))
        approval = Approval(secrets.token_urlsafe(24), code, browser, client, now_s + VALID_S)
        self._pending[approval.ticket] = approval
        return approval

    def with_ticket(self, ticket: str, now_s: float) -> Approval | None:
        """Return a browser's own request, unless it has expired."""
        approval = self._pending.get(ticket)
        return approval if approval and now_s < approval.until_s else None

    def with_code(self, typed: str, now_s: float) -> Approval | None:
        """Return the unanswered request with this code. Case and separators are ignored."""
        code = "".join(filter(str.isalpha, typed.upper()))
        for approval in self._pending.values():
            if approval.code == code and approval.account is None and now_s < approval.until_s:
                return approval
        return None

    def finish(self, ticket: str) -> None:
        """Invalidate a ticket that has signed its browser in."""
        self._pending.pop(ticket, None)
