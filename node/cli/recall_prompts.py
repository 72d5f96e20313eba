"""Recall warnings in the terminal, and the confirmation that a recalled item needs."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

import click

from passby.node.cli import formatting
from passby.node.cli.framework import Session, clean
from passby.protocol.errors import Recall, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.trade_types import TradeJson


def recall_lines(recalls: Iterable[Recall]) -> list[str]:
    """Return a highlighted line for each recall, starting with the name of the offer."""
    return [
        click.style(f"! {clean(recall['name'])}: {clean(recall['warning'])}", fg="red", bold=True)
        for recall in recalls
    ]


def confirm_recalls(session: Session, recalls: Sequence[Recall], *, anyway: bool) -> list[str]:
    """Print recalls, ask the user to go ahead unless `anyway` is set, and return their ids.

    Raises:
        UsageError: confirmation is needed and the session is not interactive.
        Abort: the user declines.
    """
    lines, question = recall_lines(recalls), _("Go ahead despite the recall?")
    if recalls and not anyway and not session.can_ask:
        message = " ".join(click.unstyle(line).removeprefix("! ") for line in lines)
        raise UsageError(message, _("{question} If so, add --anyway.", question=question))
    for line in lines:
        session.note(line)
    if recalls and not anyway:
        click.confirm(question, abort=True)
    return [recall["id"] for recall in recalls]


def trade_recall_lines(session: Session, trade: TradeJson) -> list[str]:
    """Return a trade's recall warnings, with the commands to cancel it or to go ahead."""
    if not (lines := recall_lines(trade.get("recalls", ()))):
        return []
    short_id = formatting.short(trade["id"])
    if trade["may_leave"]:
        command = session.line(f"trade cancel {short_id}")
        lines.append("  " + _("To cancel the trade: {command}", command=command))
    if trade["needs_acknowledgement"]:
        command = session.line(f"accept {short_id} --anyway")
        lines.append("  " + _("To go ahead anyway: {command}", command=command))
    return lines
