"""Tells both parties that a request must be made again, because the seller's device is revoked.

Only the device that published a listing can accept a request for it.
"""

from __future__ import annotations

from collections.abc import Callable

from passby.node.notifications.notice_store import Notice, notice_id, shortened
from passby.node.participant import Participant
from passby.node.storage._parties import is_unproven_request, own_party
from passby.node.trade import _stranded
from passby.protocol.i18n import gettext as _
from passby.protocol.trade import Trade


def notice_for(node: Participant, trade: Trade, title_of: Callable[[bytes], str]) -> Notice | None:
    """Return the notification about a request that can no longer be accepted, or None."""
    chains = node.chains
    if not _stranded.is_stranded(chains, trade) or chains.author in chains.sealed:
        return None
    for leg in trade.legs:
        if leg.reserves or leg.lister is None or leg.lister not in chains.sealed:
            continue
        if _stranded.is_repetition(chains, trade, node.clock()):
            return None  # the original trade continues, or has its own notification
        me = own_party(chains, trade)
        if me == trade.taker != leg.lister:
            other = leg.lister
            text = _(
                "{who} has changed devices and can't accept your request. Please search for"
                " {thing} and request it again.",
                who=node.names.shown(other),
                thing=title_of(leg.lot),
            )
        elif me == leg.lister != trade.taker and not is_unproven_request(chains, trade):
            other = trade.taker
            text = _(
                "{who} requested {thing} before you moved your account. Ask them to request it"
                " again.",
                who=node.names.shown(other),
                thing=title_of(leg.lot),
            )
        else:
            continue
        if not node.market.is_shunned(other):
            key, trade_id = notice_id("stranded request", trade.id), trade.id.hex()
            return Notice(
                key,
                "reminder",
                shortened(text),
                node.clock(),
                who=other.hex(),
                trade=trade_id,
                link=f"/trade/{trade_id}",
            )
    return None
