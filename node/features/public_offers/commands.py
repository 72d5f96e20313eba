"""The `community board` commands."""

from __future__ import annotations

import click

from passby.node.cli import formatting
from passby.node.cli.framework import CommandGroup, Session, clean
from passby.node.cli.resolve_names import which
from passby.node.features.public_offers.board_api import BoardFeature
from passby.node.features.public_offers.responses import OwnBoardOffers
from passby.protocol.i18n import gettext as _

board_command = CommandGroup("board", help="Choose which of your offers public boards may show.")
board_command.examples = ("passby community board add ladder", "passby community board list")


@board_command.add("list", "passby community board list")
def _list(session: Session) -> None:
    """List your offers that public boards may show, and the boards that you know of."""
    response = session.call(BoardFeature.own)
    session.out(response, lambda: _lines(session, response))


@board_command.add("add", "passby community board add ladder")
@click.argument("listing", nargs=-1, required=True)
def _add(session: Session, *, listing: tuple[str, ...]) -> None:
    """Let community nodes show an offer to anyone.

    A board shows the title, photo, price, description and area, but not your name.
    """
    response = session.call(BoardFeature.allow, which(session, "own", listing), on=True)
    session.out(response, lambda: [_("Public boards can now show this listing.")])


@board_command.add("remove", "passby community board remove ladder")
@click.argument("listing", nargs=-1, required=True)
def _remove(session: Session, *, listing: tuple[str, ...]) -> None:
    """Take an offer off all public boards."""
    response = session.call(BoardFeature.allow, which(session, "own", listing), on=False)
    line = _(
        "Removed from public boards. Boards you aren't connected to can take up to three days."
    )
    session.out(response, lambda: [line])


def _lines(session: Session, response: OwnBoardOffers) -> list[str]:
    if not response["offers"]:
        command = session.line("community board add LISTING")
        return [_("You have no listings on public boards. To add one: {command}", command=command)]
    rows = [[offer["id"][:8], clean(offer["name"] or "")] for offer in response["offers"]]
    boards = [_("Public board: {address}", address=clean(url)) for url in response["boards"]]
    no_board = _("None of the neighbours you're connected to has a public board yet.")
    return [*formatting.table(["id", "name"], rows, squeeze=1), *(boards or [no_board])]
