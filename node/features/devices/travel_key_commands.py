"""The `trip` command, which gives a travelling device new keys.

Peers cannot link the device's later activity to its earlier identity.
"""

from __future__ import annotations

from pathlib import Path

import click

from passby.node.cli import formatting
from passby.node.cli.backup import root_of_words, words_option
from passby.node.cli.framework import CommandGroup, Session
from passby.protocol.errors import (
    RefusedError,
)
from passby.protocol.i18n import gettext as _

trip_command = CommandGroup(
    "trip", help="Get new keys for a device on the road, so that nobody can follow it."
)
trip_command.examples = ("passby trip new",)


@trip_command.add("new", "passby trip new", "passby trip new --words-file words.txt")
@click.option(
    "--mine",
    is_flag=True,
    help="Use your 24 words, so that you can seal it with them if it is lost.",
)
@click.option(
    "--leave", is_flag=True, help="Do it even if trades or offers are open, and leave them behind."
)
@words_option
def trip_new(session: Session, *, mine: bool, leave: bool, words_file: Path | None) -> None:
    """Begin again with new keys, a new address and an empty ledger.

    Your neighbours cannot see that it is the same device. Your old home stays next to the new one;
    use it with --home. Without --mine you cannot seal this device if you lose it.
    """
    from passby.node.home.travel_key_rotation import bindings, finish, renew

    finish(session.path)
    home = session.home
    root = root_of_words(session, words_file) if mine or words_file is not None else None
    open_trades, open_lots = bindings(home, formatting.now_ms())
    if (open_trades or open_lots) and not leave:
        raise RefusedError(
            _(
                "{trades} and {lots} of this device are open, and nobody would look after them.",
                trades=formatting.count(open_trades, "trade"),
                lots=formatting.count(open_lots, "lot"),
            ),
            _(
                "Finish them first ({command}), or leave them: --leave",
                command=session.line("trade list"),
            ),
        )
    old_directory = renew(home, formatting.now_ms(), root)
    author = session.home.ledger_key().public.hex()
    result = {"author": author, "former": str(old_directory), "mine": root is not None}
    session.out(
        result,
        lambda: [
            _("This device begins again, as {author}.", author=formatting.short(author)),
            _(
                "Your old home is {former}. Delete it when you no longer need it.",
                former=old_directory,
            ),
            _("Next: {command}", command=session.line("up")),
        ],
    )
