"""Works out which guests a new address would lock out, and words the operator's warning."""

from __future__ import annotations

from pathlib import Path

from passby.node.features._email import address as email_address
from passby.node.features._email import smtp
from passby.node.features.guest_hosting._domain_change.history import (
    Address,
    AddressHistory,
    serves_former_addresses,
)
from passby.node.features.guest_hosting._domain_change.responses import AddressChange
from passby.node.features.guest_hosting._failover.files import record_of
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.config import Config
from passby.node.home.data_directory import Home
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural


def address_change(operator: Path, config: Config) -> AddressChange | None:
    """Describe what starting the node with `config` does to the guests.

    Returns None if the address stays the same, or if there are no guests.
    """
    history, new = AddressHistory(operator), Address.of(config)
    served = history.served()
    if config.guests == "off" or not served:
        return None
    old = served[0]
    if new and new.origin in (old.origin, history.configured()[0].origin):
        return None
    guests = Guests(operator)
    names = [name for name in guests.to_run() if not record_of(guests, name).is_revoked]
    if not names:
        return None
    if new is None:
        locked_out = names
        warnings = [_("Your guests can't connect without an HTTPS address.")]
    elif new.name == old.name:
        locked_out = []
        warnings = [
            _(
                "Guests can still sign in on the new port, but their browsers won't have their"
                " recovery phrase there. Ask them to save it first."
            )
        ]
    else:
        has_smtp = smtp.is_configured(Home(operator))
        locked_out = [
            name for name in names if not _can_sign_in(guests.home(name), has_smtp=has_smtp)
        ]
        warnings = [*_consequences(new, len(locked_out)), *_advice(old, config)]
    return {
        "old_url": old.origin,
        "new_url": new.origin if new else None,
        "guests": len(names),
        "locked_out": locked_out,
        "warnings": warnings,
    }


def _can_sign_in(home: Home, *, has_smtp: bool) -> bool:
    try:
        has_phrase = PrivateFile(home.phrase_confirmed_path, bool, empty=False).read()
        return has_phrase or (has_smtp and bool(email_address.confirmed(home)))
    except LocalError:
        return False


def _consequences(new: Address, locked_out: int) -> list[str]:
    summary = gettext_plural(
        locked_out,
        "{number} guest won't be able to sign in at {name}. They have no saved recovery phrase and"
        " can't get a code by email.",
        "{number} guests won't be able to sign in at {name}. They have no saved recovery phrase and"
        " can't get a code by email.",
        name=new.host,
    )
    all_ready = _(
        "All guests can sign in at {name} with their recovery phrase or by email.", name=new.host
    )
    return [
        summary if locked_out else all_ready,
        _(
            "Everyone has to sign in again, and passkeys only work at the address where they were"
            " created. You can create a sign-in link for anyone who is locked out."
        ),
    ]


def _advice(old: Address, config: Config) -> list[str]:
    if not serves_former_addresses(config):
        return [_("{name} only keeps working if your certificate covers it.", name=old.host)]
    keep = (
        _("Make sure that your reverse proxy also forwards {name}.", name=old.host)
        if config.guests_link
        else _("Keep {name} pointing to this computer.", name=old.host)
    )
    purpose = _(
        "It will show guests the new address, and their recovery phrase if their browser has it."
    )
    members = _("Any members' addresses under {name} will stop working.", name=old.host)
    return [f"{keep} {purpose}", *([members] if old.is_managed else [])]
