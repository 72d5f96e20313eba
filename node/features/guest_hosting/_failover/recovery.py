"""Admits the guests of the community's other nodes, who need no invitation.

Anyone can get a recovery link, so it takes no place and is not stored: its device key is derived
from the link. It is useless without a certificate from the root key of a partner's guest.
"""

from __future__ import annotations

import hmac
import secrets
from contextlib import closing
from typing import Final, NamedTuple

from passby.ledger.reader_sqlite import SqliteReader
from passby.node.features.community_node._partner_users import users_file
from passby.node.features.guest_hosting._failover.files import GuestKeys, certificate_of
from passby.node.features.guest_hosting.guest_store import Guests, InvitedGuest
from passby.node.home.data_directory import Home
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import Certificate

_PREFIX: Final = "recover."
"""The start of a recovery link's key. The key of a sign-up link has no dot."""


class SpentInviteError(RefusedError):
    """An invite is used or expired, so its holder must not be passed on to another node."""


class AlreadyHereError(RefusedError):
    """The account is on this host, so its owner should sign in instead of moving it."""


class Recovering(InvitedGuest, frozen=True):
    """The holder of a recovery link, who can only restore an account."""


class Unfinished(NamedTuple):
    """A recovery that has created the account `name`, but has not revoked the old device."""

    name: str
    device: bytes
    replaces: bytes


def is_link(key: str) -> bool:
    return key.startswith(_PREFIX)


def new_path() -> str:
    return f"/begin/{_PREFIX}{secrets.token_urlsafe(24)}"


def hosted_elsewhere(operator: Home, root: bytes) -> set[bytes]:
    """Return a user's devices that current or former partners have reported as their guests."""
    lists = users_file(operator.path).read().values()
    return {device for users in lists for device, owner in users.guests if owner == root}


class Recovery:
    """Checks recovery links. Their device keys change when the gateway restarts."""

    def __init__(self, guests: Guests) -> None:
        self._operator, self._keys = Home(guests.operator), GuestKeys(guests)
        self._guests = guests
        self._secret = secrets.token_bytes(32)

    def holder_of(self, key: str) -> Recovering | None:
        """Return the holder of a link, or None unless it is an unused recovery link."""
        if not is_link(key):
            return None
        digest = hmac.digest(self._secret, key.encode(errors="replace"), "sha512")
        holder = Recovering(f"Guest {digest[-4:].hex()}", "", digest[:32].hex(), 0)
        return None if holder.device() in self._keys.roots() else holder

    def check(self, certificate: Certificate) -> Unfinished | None:
        """Raise `RefusedError` unless the owner may move here. Return their earlier attempt."""
        root = certificate.root
        with closing(SqliteReader.open(self._operator.database_path)) as reader:
            revoked = {device.key for device in reader.devices(root) if device.seal}
        here = {device for device, owner in self._keys.roots().items() if owner == root} - revoked
        elsewhere = hosted_elsewhere(self._operator, root) - revoked - here
        if here and elsewhere:
            for name in self._guests.to_run():
                if (own := certificate_of(self._guests, name)) and own.device in here:
                    return Unfinished(name, own.device, min(elsewhere))
        if here:
            raise AlreadyHereError(_("Your account is already on this server."))
        if not elsewhere:
            raise RefusedError(
                _("This server doesn't recognise this recovery phrase."),
                _("Check the phrase, or ask the host for an invitation."),
            )
        return None
