"""The `hide` and `unhide` commands, for a person or one of the user's offers."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from passby.node.api import market_endpoints as api
from passby.node.cli.edit_offers import pause_command, resume_command
from passby.node.cli.framework import Session, command, run_instead
from passby.node.cli.peers import block_command, unblock_command
from passby.protocol.errors import Exit, LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.api.parsing_types import NameMatch


@command("hide", "passby hide Cem", "passby hide ladder")
@click.argument("words", nargs=-1, required=True, metavar="NAME")
def hide_command(session: Session, *, words: tuple[str, ...]) -> None:
    """Hide somebody whom you do not want to see, or an offer of yours that others shall not see."""
    if _is_person(session, words, "pause"):
        run_instead(session, block_command, who=words)
    else:
        run_instead(session, pause_command, lot=words)


@command("unhide", "passby unhide Cem", "passby unhide ladder")
@click.argument("words", nargs=-1, required=True, metavar="NAME")
def unhide_command(session: Session, *, words: tuple[str, ...]) -> None:
    """Show again whom or what you have hidden."""
    if _is_person(session, words, "resume"):
        run_instead(session, unblock_command, who=words)
    else:
        run_instead(session, resume_command, lot=words)


def _is_person(session: Session, words: Sequence[str], step: str) -> bool:
    """Return whether `words` name a person rather than one of the user's offers.

    If both match, an exact name match wins. Failing that, the user is asked.

    Raises:
        RefusedError: neither a person nor an offer matches.
        UsageError: the user must be asked and the session is not interactive.
    """
    person, offer = (_found(session, purpose, words) for purpose in ("person", step))
    if not person and not offer:
        raise RefusedError(
            _("“{name}” doesn't match a person or any of your offers.", name=" ".join(words)),
            "Run `passby neighbour list` to list neighbours, or `passby listing list` to"
            " list your offers.",
        )
    if not person or not offer:
        return bool(person)
    is_person, is_offer = (
        folded(str(candidate["name"])) == folded(" ".join(words)) for candidate in (person, offer)
    )
    if is_person != is_offer:
        return is_person
    question = _("Do you mean the person {name}, rather than your offer?", name=person["name"])
    if session.can_ask:
        return click.confirm(question)
    raise UsageError(
        question,
        "\n".join(
            session.line(f"{name} {candidate['id'][:8]}")
            for name, candidate in (
                ("block" if step == "pause" else "unblock", person),
                (step, offer),
            )
        ),
    )


def _found(session: Session, purpose: str, words: Sequence[str]) -> NameMatch | None:
    try:
        response = api.resolve_name(session, for_=purpose, words=" ".join(words))
    except LocalError as error:
        if error.exit_code == Exit.REFUSED:
            return None
        raise
    return response["found"][0]
