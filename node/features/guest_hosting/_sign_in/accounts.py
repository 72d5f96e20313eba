"""Finds the account that a credential belongs to.

Credentials are stored only in the guests' own directories, so that deleting one leaves nothing
behind. Each function reads all of them, whatever it finds, and so belongs in a worker thread.
"""

from __future__ import annotations

from contextlib import closing, suppress
from typing import NamedTuple

from passby.ledger.reader_sqlite import SqliteReader
from passby.node.features._accounts import passkeys
from passby.node.features._accounts.passkeys import Passkey
from passby.node.features._email import address
from passby.node.features.guest_hosting._failover.files import certificate_of
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.home.data_directory import Home
from passby.protocol.errors import LocalError


class Account(NamedTuple):
    """A guest's directory name, and the device key that tells them from a later namesake."""

    name: str
    device: bytes


def named(guests: Guests, name: str) -> Account | None:
    """Return a guest's account, or None if it is gone or damaged."""
    certificate = certificate_of(guests, name)
    return Account(name, certificate.device) if certificate else None


def with_passkey(guests: Guests, credential_id: object) -> list[tuple[Account, Passkey]]:
    """Return the passkeys with this ID, oldest first. A cheat can register a copy of another's."""
    matches: list[tuple[Account, Passkey]] = []
    for name in guests.to_run():
        with suppress(OSError, LocalError):  # one damaged account must not lock the others out
            matches += (
                (account, passkey)
                for passkey in passkeys.stored_in(guests.home(name).path).read()
                if passkey.id == credential_id and (account := named(guests, name))
            )
    return sorted(matches, key=lambda match: match[1].created_ms)


def email_of(guests: Guests, name: str) -> str | None:
    """Return a guest's confirmed address, or None if there is none or it is unreadable."""
    with suppress(OSError, LocalError):
        return address.confirmed(guests.home(name))
    return None


def with_email(guests: Guests, email: str) -> list[Account]:
    """Return the accounts that have confirmed this normalised address. A family may share one."""
    names = [name for name in guests.to_run() if email_of(guests, name) == email]
    return [account for name in names if (account := named(guests, name))]


def with_root(guests: Guests, root: bytes) -> Account | None:
    """Return the account of a root key, unless its owner has moved it away."""
    with closing(SqliteReader.open(Home(guests.operator).database_path)) as reader:
        revoked = {device.key for device in reader.devices(root) if device.seal}
    matches = [
        (certificate.at_ms, Account(name, certificate.device))
        for name in guests.to_run()
        if (certificate := certificate_of(guests, name))
        and certificate.root == root
        and certificate.device not in revoked
    ]
    return max(matches)[1] if matches else None
