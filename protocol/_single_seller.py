"""The rules that let a buyer and a single seller agree in one round trip.

The four entries of the handshake are the same as in any trade. However, the seller's deadline to
commit is not before the pickup, so the buyer need not wait for the commit: the seller's node writes
it when it is next online, at the latest at the door.
"""

from __future__ import annotations

from typing import Final

from passby.protocol.trade_model import TAKER, Trade, TradeState

LATE_COMMIT_MS: Final = 7 * 24 * 3_600_000
"""How long after the handover deadline the seller may still commit, if the proposal allows it.

The parties may have postponed the pickup by message before the handshake was complete.
"""


def has_single_seller(trade: Trade) -> bool:
    """Return whether one other device hands all the goods directly to the buyer."""
    seller = trade.legs[0].lister
    return seller not in (None, trade.taker) and all(
        (leg.lister, leg.to) == (seller, TAKER) for leg in trade.legs
    )


def pickup_deadline_ms(trade: Trade) -> int:
    return min(leg.handover_until_ms for leg in trade.legs)


def is_accepted(trade: Trade) -> bool:
    """Return whether a single seller has accepted, and the rest of the handshake can wait."""
    return (
        trade.state is TradeState.RESERVED
        and has_single_seller(trade)
        and (trade.commit_by_ms or 0) >= pickup_deadline_ms(trade)
    )


def awaits_only_commit(trade: Trade) -> bool:
    """Return whether the buyer's pickup code is valid although the seller has yet to commit."""
    return is_accepted(trade) and trade.confirm is not None
