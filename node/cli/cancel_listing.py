"""The part of `cancel` that closes one of the user's own requests or offers."""

from __future__ import annotations

from typing import TYPE_CHECKING

from passby.node.api import market_endpoints as api
from passby.node.cli.framework import Session, run_instead
from passby.node.cli.resolve_names import is_named, thing_in
from passby.node.parsing.ids import is_id
from passby.protocol.errors import Exit, LocalError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.api.parsing_types import NameMatches


def cancel_listing(session: Session, words: Sequence[str], *, yes: bool) -> bool:
    """Close the user's listing that `words` name, unless they name a trade that can be cancelled.

    Closing is permanent, so an interactive session asks unless `yes` is set. A script needs `yes`
    if words are left over, or if they also name a finished trade, which may be what was meant.

    Returns:
        Whether `words` name a listing.
    """
    tokens = " ".join(words).split()
    if not tokens:
        return False
    trade = None
    if is_id(tokens[0]):
        if not _is_own_listing(session, session.identity(tokens[0])):
            return False
    else:
        trade = _lookup(session, "cancel", tokens)
        listing = _lookup(session, "own", tokens)
        if listing is None or not is_named(session, "own", tokens):
            return False
        # Prefer the trade, unless more of the words belong to the listing's name.
        if trade and trade["now"] and len(trade["rest"]) <= len(listing["rest"]):
            return False
    from passby.node.cli.lots import close_command

    target = thing_in(session, "own", tokens)
    is_unclear = bool(target.rest or trade)
    ask = not yes and (session.can_ask or is_unclear)
    run_instead(session, close_command, lot=(target.id,), ask=ask)
    return True


def _lookup(session: Session, purpose: str, tokens: list[str]) -> NameMatches | None:
    """Return the `GET /v1/which` response for the name at the start of `tokens`, or None."""
    try:
        return api.resolve_name(session, for_=purpose, words=" ".join(tokens), name_max=len(tokens))
    except LocalError as error:
        if error.exit_code != Exit.REFUSED:
            raise
        return None


def _is_own_listing(session: Session, prefix: str) -> bool:
    listings = _lookup(session, "own", [])
    return any(lot["id"].startswith(prefix) for lot in listings["found"]) if listings else False
