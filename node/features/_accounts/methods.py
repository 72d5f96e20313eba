"""The ways in which a guest could get back in after losing this browser."""

from __future__ import annotations

from typing import NamedTuple

from passby.node.features._accounts.ceremonies import domain_of
from passby.node.features._accounts.feature import AccountFeature
from passby.node.features._accounts.passkeys import Passkey
from passby.node.features._email import address, smtp
from passby.node.home.data_directory import Home
from passby.node.web.request_context import RequestContext


class Methods(NamedTuple):
    """The ways that work now: passkeys of this domain, and email only if the host can send it."""

    passkeys: list[Passkey]
    can_send_email: bool
    email: str | None
    is_phrase_saved: bool

    def total(self) -> int:
        """Return the number of independent ways to sign in."""
        return len(self.passkeys) + bool(self.email) + self.is_phrase_saved


def usable_passkeys(context: RequestContext) -> list[Passkey]:
    """Return the guest's passkeys for the domain of this request."""
    domain = domain_of(context.host_origin or "")
    passkeys = context.node.feature(AccountFeature).passkeys()
    return [passkey for passkey in passkeys if passkey.domain == domain]


def methods_of(context: RequestContext) -> Methods:
    """Return the methods of the guest who sent this request."""
    home = context.node.home
    can_send_email = smtp.is_configured(Home(home.parent.parent))
    return Methods(
        usable_passkeys(context),
        can_send_email,
        address.confirmed(Home(home)) if can_send_email else None,
        bool(context.node.admin.phrase_confirmed.read()),
    )
