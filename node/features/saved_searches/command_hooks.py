"""Adds the matches of saved searches to the output of `passby listing matches`."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final

import click

from passby.node.cli import formatting
from passby.node.cli.framework import Session, clean, command_hooks
from passby.node.cli.render_lots import is_single, named, price_of, taking
from passby.node.manifest import CommandHook
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.listing_types import Matches, SavedSearch


def wish_lines(session: Session, wish: SavedSearch, *, has_others: bool = False) -> list[str]:
    """Return the text lines that show a saved search and a table of its matching offers.

    `has_others` means that matches along routes are shown too, so "no match" is left out.
    """
    lot = wish["lot"]
    title = click.style(_("Alert {id}", id=wish["id"]), bold=True)
    amount_text = "" if is_single(lot) else f", {formatting.amount(lot['amount'], lot['unit'])}"
    auto_buy_note = _auto_buy_note(wish["buys_every_days"])
    lines = [f"{title}: {clean(lot['name'])}{amount_text}, {price_of(lot)}{auto_buy_note}"]
    if not wish["matches"] and has_others:
        return lines
    if not wish["matches"]:
        return [
            *lines,
            _("  No matches near you yet. New matches will appear in `passby notifications`."),
        ]
    rows = [
        [
            formatting.short(match["offer"]["id"]),
            named(match["offer"]),
            formatting.amount(match["amount"], match["offer"]["unit"]),
            formatting.money(match["total_minor"], match["currency"]),
            formatting.who(match["offer"].get("author_name"), match["offer"]["author"]),
            formatting.distance(match["distance_m"]),
        ]
        for match in wish["matches"]
    ]
    lines += formatting.table(["id", "what", ">amount", ">for", "by", ">away"], rows, squeeze=1)
    if wish["buys_every_days"] is not None:
        command = session.line("trade list")
        return [
            *lines,
            _("  Your node will send the request. To view it: {command}", command=command),
        ]
    best = wish["matches"][0]
    amount = formatting.amount(best["amount"], best["offer"]["unit"])
    line = taking(session, best["offer"], f' --amount "{amount}"', best["amount"])
    return [*lines, _("  To request one: {line}", line=line)]


def matches_elsewhere(session: Session) -> list[str]:
    """Return the text lines for the matches that other features find, such as along routes."""
    return [line for hook in command_hooks("searches") for line in hook(session)]


def _auto_buy_note(every_days: int | None) -> str:
    """Return the phrase that says whether and how often a search buys automatically, or ""."""
    if every_days is None:
        return ""
    if not every_days:
        return _(", buys automatically once")
    return _(", buys automatically every {days} days", days=every_days)


def _match_lines(session: Session, response: Matches) -> list[str]:
    """Return the text lines for the saved searches in a `passby listing matches` response."""
    wishes = response["wishes"]
    has_others = bool(wishes and matches_elsewhere(session))
    return [line for wish in wishes for line in wish_lines(session, wish, has_others=has_others)]


HOOKS: Final[dict[CommandHook, Callable[..., Any]]] = {"matches": _match_lines}
