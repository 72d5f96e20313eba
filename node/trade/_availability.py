"""Finds out from the ledger whether the goods of a request are still available."""

from __future__ import annotations

from typing import Final

from passby.ledger.open_lots import said_in
from passby.node.market.listing_edit_entries import first_id, newest_id, paused_by
from passby.node.market.market import Market
from passby.node.storage._parties import devices_of, own_party
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import folded_trades
from passby.node.trade import _stranded
from passby.node.trade._model.facts import Availability
from passby.node.trade.trade_service import REASON_LAPSED
from passby.protocol.entry_types import EntryType
from passby.protocol.stock_accounting import LotStock
from passby.protocol.trade import Leg, Trade, TradeState

_EDITS_MAX: Final = 64
"""Maximum number of successive edits that are followed."""


def availability_of(chains: Chains, market: Market, trade: Trade) -> tuple[Availability, Leg]:
    """Return the availability of an unanswered or declined request, and the leg that decides it."""
    for leg in trade.legs:
        if leg.reserves or leg.lister in (None, trade.taker):
            continue
        if trade.state is TradeState.PROPOSED:
            availability = _of_leg(chains, market, leg)
            if availability in ("taken", "less") and trade.taker == own_party(chains, trade):
                old = _stranded.predecessor_of(chains, trade, chains.now_ms())
                if old is not None and not old.legs[0].release:
                    continue  # the goods are reserved for the trade that this one replaces
                if availability == "taken" and _has_gone_to_user(chains, leg):
                    availability = "removed"
            if availability != "available":
                return availability, leg
        elif leg.declined is not None:
            for listed in (other for other in trade.legs if other.lister == leg.lister):
                stock = _current_stock(chains, market, listed)
                if stock is not None and stock.closed and stock.last_seq < leg.declined.seq:
                    return "removed", listed
            # A node declines by itself, with this reason, only if the listing is gone.
            if leg.declined.body.facts[:1] == (REASON_LAPSED,):
                return "removed", leg
    return "available", trade.legs[0]


def _current_stock(chains: Chains, market: Market, leg: Leg) -> LotStock | None:
    """Return the stock of the latest version of a leg's listing, or None if that is unknown."""
    record = chains.reader.record(newest_id(chains, market, leg.lot))
    if record is None or record.entry.author != leg.lister:  # another device has taken over
        return None
    return latest_stock(chains, market, record.entry.id)


def latest_stock(chains: Chains, market: Market, lot: bytes) -> LotStock | None:
    """Return the stock of an offer's latest version, even if that has ended, or None if unknown."""
    lot = newest_id(chains, market, lot)
    if (record := chains.reader.record(lot)) is None:
        return None
    # The order book may lag behind the ledger, and has no closed listings. In the seller's chain, a
    # replacement directly follows the entry that closed the old version.
    for __ in range(_EDITS_MAX):
        stock = chains.reader.lot(lot)
        if stock is None or stock.remaining:
            return stock
        following = chains.reader.record_at(record.entry.author, stock.last_seq + 1)
        listing = said_in(following)
        if following is None or listing is None or listing.replaces != lot:
            return stock
        lot = following.entry.id
    return None


def _of_leg(chains: Chains, market: Market, leg: Leg) -> Availability:
    requested = chains.reader.lot(leg.lot)
    if requested is None or requested.remaining >= leg.amount:
        return "available"
    stock = _current_stock(chains, market, leg)
    if stock is None or stock.remaining >= leg.amount:
        return "available"
    return shortage_of(chains, leg.lister or b"", stock)


def _has_gone_to_user(chains: Chains, leg: Leg) -> bool:
    """Return whether any goods of a leg's listing are reserved for the user, or with the user."""
    listing, devices = first_id(chains, leg.lot), devices_of(chains, chains.author)
    indexed = (each for each in chains.trade_index.of_listings([listing]) if each.buyer in devices)
    return any(
        other.reserve
        and not (other.release or other.returned)
        and first_id(chains, other.lot) == listing
        for trade in folded_trades(chains, indexed, chains.now_ms())
        for other in trade.legs
    )


def shortage_of(chains: Chains, seller: bytes, stock: LotStock) -> Availability:
    """Return why an offer has too little stock left."""
    last = chains.reader.record_at(seller, stock.last_seq)
    kind = None if last is None else last.entry.body.type
    if last is not None and kind == EntryType.ADJUST and paused_by(last):
        return "paused"
    if stock.remaining:
        return "less"
    return "taken" if stock.reserved or kind == EntryType.HANDOVER else "removed"
