"""Adds the URL of the invitation's web page to the output of `passby invite`."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from passby.node.cli.framework import Session, clean
from passby.node.features.invitations.api import InvitationsFeature
from passby.node.manifest import CommandHook
from passby.protocol.i18n import gettext as _


def _print_page_url(session: Session) -> None:
    if page := session.call(InvitationsFeature.new)["page"]:
        session.note(_("  For people without passby, in a browser: {page}", page=clean(page)))


HOOKS: Final[dict[CommandHook, Callable[..., Any]]] = {"invite": _print_page_url}
