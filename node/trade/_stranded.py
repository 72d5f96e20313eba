"""Recognises trades that cannot go ahead, because the devices that must sign have been revoked.

Often no device is left that could cancel such a trade, so the ledger shows it as open.
"""

from __future__ import annotations

from collections.abc import Iterator

from passby.node.market.listing_edit_entries import first_id
from passby.node.storage._parties import devices_of
from passby.node.storage._unfinished_trades import awaits_handover
from passby.node.storage.chains import Chains
from passby.node.storage.trade_index import IndexedTrade
from passby.node.storage.trade_queries import folded_trades
from passby.protocol.trade import Trade, TradeState


def is_stranded(chains: Chains, trade: Trade) -> bool:
    """Return whether an unanswered request has lost one device, or an agreed trade all of them."""
    revoked = [party in chains.sealed for party in trade.parties()]
    if not any(revoked) or any(leg.handover or leg.releases for leg in trade.legs):
        return False
    if trade.state is TradeState.PROPOSED:
        return not any(leg.reserves for leg in trade.legs)
    return all(revoked) and (awaits_handover(trade) or trade.state is TradeState.NO_SHOW)


def continuation_of(chains: Chains, trade: Trade, now_ms: int) -> Trade | None:
    """Return the buyer's next trade for a stranded trade's goods on other devices, or None."""
    if not is_stranded(chains, trade):
        return None
    revoked = {party for party in trade.parties() if party in chains.sealed}
    later = sorted(
        other
        for other in _of_same_buyer_and_listing(chains, trade)
        if other.at_ms > trade.propose.at_ms and revoked.isdisjoint(other.parties)
    )
    for other in folded_trades(chains, later, now_ms):
        if [leg.amount for leg in other.legs] == [leg.amount for leg in trade.legs]:
            return other
    return None


def is_repetition(chains: Chains, trade: Trade, now_ms: int) -> bool:
    """Return whether a request only repeats a stranded trade of the buyer's previous device."""
    earlier = (
        other
        for other in _of_same_buyer_and_listing(chains, trade)
        if other.at_ms < trade.propose.at_ms and other.buyer != trade.taker
    )
    return any(
        other.legs[0].lot == trade.legs[0].lot and is_stranded(chains, other)
        for other in folded_trades(chains, earlier, now_ms)
    )


def predecessor_of(chains: Chains, trade: Trade, now_ms: int) -> Trade | None:
    """Return the agreed trade that this one replaces because a device was revoked, or None."""
    if len(trade.legs) != 1 or not chains.sealed:
        return None
    new, at_ms = trade.legs[0], trade.propose.at_ms
    earlier = (other for other in _of_same_buyer_and_listing(chains, trade) if other.at_ms < at_ms)
    for other in folded_trades(chains, earlier, now_ms):
        old = other.legs[0]
        if len(other.legs) != 1 or not old.reserve or old.amount != new.amount:
            continue
        if other.parties() == trade.parties():
            return None  # the parties have already traded on these devices
        if (
            any(party in chains.sealed for party in other.parties() - trade.parties())
            and old.handover_until_ms == new.handover_until_ms
            and not old.handover
            and all(end.at_ms >= at_ms for end in (other.cancel, old.release) if end)
        ):
            return other
    return None


def is_replaced(chains: Chains, trade: Trade, now_ms: int) -> bool:
    """Return whether a trade is the `predecessor_of` another."""
    if chains.sealed.keys().isdisjoint(trade.parties()):
        return False
    later = (
        other
        for other in _of_same_buyer_and_listing(chains, trade)
        if other.at_ms > trade.propose.at_ms
    )
    replaced = (predecessor_of(chains, new, now_ms) for new in folded_trades(chains, later, now_ms))
    return any(old is not None and old.id == trade.id for old in replaced)


def _of_same_buyer_and_listing(chains: Chains, trade: Trade) -> Iterator[IndexedTrade]:
    buyers = devices_of(chains, trade.taker)
    sellers = devices_of(chains, trade.legs[0].lister or trade.taker)
    for other in chains.trade_index.of_listings([first_id(chains, trade.legs[0].lot)]):
        # Anyone's offer can claim to be a version of this listing.
        if other.buyer in buyers and any(party in sellers for party in other.parties[1:]):
            yield other
