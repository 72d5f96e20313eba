"""Makes `passby invite` print a link that phones can open, or say that they cannot."""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any, Final

from passby.node.cli.framework import Session, clean
from passby.node.features.invitations.api import InvitationsFeature
from passby.node.manifest import CommandHook
from passby.protocol.i18n import gettext as _


def _link_for_phones(session: Session) -> str | None:
    """Return an HTTPS invite link that leads to guest sign-up, or None if there is none."""
    invitation = session.call(InvitationsFeature.new)
    if invitation["takes_guests"]:
        return invitation["url"]
    if page := invitation["page"]:
        session.note(_("  For people without passby, in a browser: {page}", page=clean(page)))
    if not sys.stdout.isatty():  # the hint goes with the QR code, which only a terminal shows
        return None
    session.note(
        _(
            "  Joining with this link requires passby on a computer. To invite people with only a"
            " phone, see: {command}",
            command="passby community host on --help",
        )
    )
    return None


HOOKS: Final[dict[CommandHook, Callable[..., Any]]] = {"invite": _link_for_phones}
