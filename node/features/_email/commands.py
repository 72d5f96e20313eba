"""The `config test-email` command."""

from __future__ import annotations

import click

from passby.node.cli.framework import Session, clean, command
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _


@command("testmail", "passby config test-email you@example.org")
@click.argument("address")
def testmail_command(session: Session, *, address: str) -> None:
    """Send a test email through your mail server.

    This also works while the node is stopped.
    """
    from passby.node.features._email import failures, smtp, wording

    try:
        smtp.send(session.home, address, *wording.delivery_test())
    except failures.SendError as error:
        if not error.reply:
            raise
        reply = _("The server replied: {reply}", reply=clean(error.reply))
        raise LocalError(f"{error.message} {reply}", error.hint) from None
    text = _("The mail server accepted a test email for {address}.", address=clean(address))
    session.out({"sent_to": address}, lambda: [text])
