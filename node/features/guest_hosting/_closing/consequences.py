"""Tells the operator what removing a guest will do. Shared by the CLI and the hosting page."""

from __future__ import annotations

from passby.node.features.guest_hosting._failover.files import record_of
from passby.node.features.guest_hosting.guest_store import Guests
from passby.protocol.i18n import gettext as _


def of_removal(guests: Guests, name: str, *, is_hosting: bool) -> str:
    """Describe the effect on a current guest's account."""
    if record_of(guests, name).is_revoked:
        return _("{name} has moved, so this only frees their place here.", name=name)
    if not is_hosting:
        return _(
            "Guest hosting is off, so {name}’s open trades can't be cancelled. People who run their"
            " own node will see the listings until they expire.",
            name=name,
        )
    return _(
        "This signs {name} out, deletes their listings and cancels their open trades. It doesn't"
        " wait for loans or disputes.",
        name=name,
    )


def of_erasure() -> str:
    """Describe what erasing deletes, and what stays."""
    return _(
        "Erasing deletes their data on every node of your community, and can't be undone. Ledger"
        " entries, reviews, trading partners' copies and unexpired backups elsewhere remain."
    )
