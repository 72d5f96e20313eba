"""View model for the witness indicator.

The indicator (a lamp icon) beside a listing or trade shows whether neighbours have seen the same
version of the seller's chain.
"""

from __future__ import annotations

from typing import Final, Literal, NamedTuple

import trio

from passby.node.api.ledger_types import ChainConfirmations
from passby.node.web import formatting
from passby.node.web.request_context import RequestContext
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural

LAMP_WITHIN_S: Final = 0.5
"""Seconds that a page waits for witnesses to confirm a seller's chain.

After that, the page is rendered without the result and refreshes the witness indicator later.
"""
LampState = Literal["lit", "dim", "asking", "false"]


class Onlooker(NamedTuple):
    """A neighbour who has witnessed the seller's chain, with the time of the check as text."""

    author: str
    name: str
    when: str


class WitnessIndicator(NamedTuple):
    """The state and texts of the lamp icon that shows whether a seller's chain is witnessed.

    Attributes:
        state: "lit" if neighbours have the same chain, "dim" if none has confirmed it, "asking"
            while the check is pending, or "false" if the seller is proven to have cheated.
        says: the sentence shown beside the icon.
        means: the paragraphs of explanation shown when the user taps the icon.
        by: the neighbours who have witnessed the chain.
        path: the URL path of the seller's profile.
    """

    state: LampState
    says: str
    means: tuple[str, ...]
    by: tuple[Onlooker, ...]
    path: str


async def witness_indicator(
    visit: RequestContext, entry: str, author: str, name: str
) -> WitnessIndicator:
    """Return the witness indicator for the seller in an offer or a trade.

    This queries neighbours, and waits at most `LAMP_WITHIN_S` for their responses.

    Args:
        visit: the request context.
        entry: the ID of an offer or a trade.
        author: the seller's key.
        name: the seller's display name.
    """
    result: ChainConfirmations | None = None
    with trio.move_on_after(LAMP_WITHIN_S):
        result = await visit.node.witnesses.seen(entry)
    return _build_indicator(visit, result, author, name)


def _build_indicator(
    visit: RequestContext, result: ChainConfirmations | None, author: str, name: str
) -> WitnessIndicator:
    witnesses = tuple(
        Onlooker(
            witness["author"],
            witness["name"] or _("a neighbour"),
            formatting.ago(witness["at_ms"], visit.now_ms, visit.zone),
        )
        for witness in (result["seen_by"] if result else ())
    )
    state: LampState = (
        "asking"
        if result is None
        else "false"
        if result["proven_false"]
        else "lit"
        if witnesses
        else "dim"
    )
    return WitnessIndicator(
        state,
        _indicator_caption(state, name),
        _indicator_explanation(state, len(witnesses), name),
        witnesses,
        f"/person/{author}",
    )


def _indicator_caption(state: LampState, name: str) -> str:
    """Return the label beside the witness indicator."""
    match state:
        case "false":
            return _("Warning: {who} has falsified records", who=name)
        case "lit":
            return _("Records verified")
        case "asking" | "dim":  # the indicator is hidden in these states
            return ""


def _indicator_explanation(state: LampState, number: int, name: str) -> tuple[str, ...]:
    """Return the paragraphs behind "Details", given the `number` of witnesses."""
    if state == "false":
        return (
            _("{who} has signed two records that contradict each other.", who=name),
            _("Don’t pay until you have the item."),
        )
    signed = _("Every listing and handover is recorded and digitally signed by {who}.", who=name)
    if not number:
        return (signed,)
    confirmed = gettext_plural(
        number,
        "{number} neighbour has the same records as you, so a double sale would be noticed:",
        "{number} neighbours have the same records as you, so a double sale would be noticed:",
    )
    return (signed, confirmed)
