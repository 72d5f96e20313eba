"""What `passby invite` says for a neighbour who has no passby."""

from __future__ import annotations

from typing import Final

from passby.node.cli.command import Session, clean
from passby.node.features.invitations import Invitations
from passby.protocol.language import say


def _page(session: Session) -> None:
    if page := session.call(Invitations.new)["page"]:
        session.note(say("  Without passby, in a browser: {page}", page=clean(page)))


BESIDE: Final = {"invite": _page}
