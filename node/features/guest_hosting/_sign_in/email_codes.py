"""Sign-in codes by email.

A code works only together with its *ticket*, a secret of the browser that asked for it. Requests
and wrong codes are handled alike whether or not the address has an account. The lookup and the
delivery run in the background, so the response time does not reveal that either.
"""

from __future__ import annotations

import contextvars
import hmac
import logging
import secrets
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Final

from passby.node.features._email import smtp
from passby.node.features.guest_hosting._sign_in import accounts
from passby.node.features.guest_hosting._sign_in.accounts import Account
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.home.data_directory import Home
from passby.node.network.token_bucket import Buckets
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _

VALID_S: Final = 15 * 60
"""Lifetime of a code. Greylisting can delay a first email by several minutes."""
GUESSES_MAX: Final = 5
"""Attempts per code. With the limits below, a year of guessing has a chance of about 1 in 200."""
PER_CLIENT_PER_HOUR: Final = 4
"""Codes that one client gets for an address, so that it cannot use up the next limit alone."""
PER_ADDRESS_PER_HOUR: Final = 12
_DIGITS: Final = 8
_ACCOUNTS_MAX: Final = 5
"""Accounts with one address that get a code. Each one adds to the chance of a guess."""
_PENDING_MAX: Final = 4096
"""Unexpired requests, each of which costs one lookup."""
_LIMITED_MAX: Final = 65_536
"""Keys that a rate limit tracks: more than `_PENDING_MAX` admits in an hour."""

log = logging.getLogger(__name__)


@dataclass
class _Request:
    email: str
    until_s: float
    guesses_left: int = GUESSES_MAX
    codes: dict[str, Account] = field(default_factory=dict)


class EmailCodes:
    """The pending codes, which are kept in memory. Times are monotonic seconds."""

    def __init__(self, guests: Guests) -> None:
        self._guests = guests
        self._pending: dict[str, _Request] = {}
        self._senders = ThreadPoolExecutor(2)
        self._by_client, self._by_address = (
            Buckets[int](per_hour / 3600, per_hour, _LIMITED_MAX)
            for per_hour in (PER_CLIENT_PER_HOUR, PER_ADDRESS_PER_HOUR)
        )

    def request(self, email: str, client: str, domain: str, now_s: float) -> str | None:
        """Send a code if the address has an account. Return the ticket, or None over a limit."""
        self._pending = {key: old for key, old in self._pending.items() if now_s < old.until_s}
        if not (
            len(self._pending) < _PENDING_MAX
            and self._by_client.take(hash((email, client)), now_s)
            and self._by_address.take(hash(email), now_s)
        ):
            return None
        ticket = secrets.token_urlsafe(24)
        request = self._pending[ticket] = _Request(email, now_s + VALID_S)
        self._senders.submit(contextvars.copy_context().run, self._send, request, domain)
        return ticket

    def check(self, ticket: str, typed: str, now_s: float) -> Account | None:
        """Return the account that a code opens, or count a wrong guess and return None."""
        request = self._pending.get(ticket)
        if request is None or request.until_s <= now_s or not request.guesses_left:
            return None
        digits = "".join(str(int(character)) for character in typed if character.isdecimal())
        for code, account in request.codes.items():
            if hmac.compare_digest(code, digits):
                is_current = accounts.email_of(self._guests, account.name) == request.email
                return account if is_current else None
        request.guesses_left -= 1
        return None

    def finish(self, ticket: str) -> None:
        """Invalidate a ticket that has signed its browser in."""
        self._pending.pop(ticket, None)

    def _send(self, request: _Request, domain: str) -> None:
        try:
            request.codes = {
                f"{secrets.randbelow(10**_DIGITS):0{_DIGITS}}": account
                for account in accounts.with_email(self._guests, request.email)[:_ACCOUNTS_MAX]
            }
            if request.codes:
                subject = _("Your sign-in code for {domain}", domain=domain)
                text = _text(request.codes, domain)
                smtp.send(Home(self._guests.operator), request.email, subject, text)
        except LocalError:
            log.warning("could not send a sign-in code; `passby doctor` shows why")
        except Exception:  # nobody reads the result of this thread
            log.exception("could not send a sign-in code")


def _text(codes: dict[str, Account], domain: str) -> str:
    paragraphs = [
        *(
            _("The sign-in code for {name} is {code}", name=account.name, code=code)
            for code, account in codes.items()
        ),
        _(
            "Enter it at {domain} within 15 minutes, in the browser where you asked for it.",
            domain=domain,
        ),
        _(
            "Never pass this code on. It isn't a pickup code, and anyone who asks for it is"
            " trying to take over your account."
        ),
        _("If you didn't ask for a code, you can ignore this email."),
    ]
    return "\n\n".join(paragraphs) + "\n"
