"""The `answer` command, which replies to a message or accepts a pending proposal or quote."""

from __future__ import annotations

from typing import Final

import click

from passby.node.api import market_endpoints as api
from passby.node.cli.framework import Session, command, run_instead
from passby.node.cli.messages import (
    about_option,
    addressed,
    chosen_thread,
    say_about_listing,
    say_in,
    thread_named,
)
from passby.node.cli.resolve_names import is_named
from passby.node.cli.trade_steps import accept_command
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _

_YES_WORDS: Final = frozenset({"yes", "ja", "oui", "si", "sí", "ok", "okay"})


@command("answer", 'passby message reply "yes, 45 cm"', 'passby message reply bo "yes, 45 cm"')
@click.argument("words", nargs=-1, required=True, metavar="[TO] TEXT")
@about_option
def answer_command(session: Session, *, words: tuple[str, ...], about: str | None = None) -> None:
    """Reply to a message.

    You can omit TO if only one person is waiting for a reply. Replying yes to someone who
    requested your offer is the same as `passby accept`.
    """
    if say_about_listing(session, words, about):
        return
    recipient_words, last_word = words[:-1], words[-1].casefold().strip(" .!")
    if (
        recipient_words
        and last_word in _YES_WORDS
        and any(is_named(session, purpose, recipient_words) for purpose in ("accept", "quote"))
    ):
        run_instead(session, accept_command, trade=recipient_words, queue=False)
        return
    recipient, text = addressed(session, words)
    if recipient:
        say_in(session, thread_named(session, recipient, text), text)
        return
    unanswered = [
        thread
        for thread in api.list_threads(session)["threads"]
        if thread["last"] and thread["last"]["state"] == "in" and thread["last"]["kind"] == "say"
    ]
    if not unanswered:
        raise LocalError(
            "Nobody is waiting for a reply.", "Run `passby message list` to see your conversations."
        )
    say_in(
        session,
        chosen_thread(session, _("Who do you want to reply to?"), unanswered, (), text),
        text,
    )
