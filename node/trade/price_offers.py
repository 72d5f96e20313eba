"""The state of each price negotiation, computed from the stored bids and quotes.

A negotiation is between one buyer and one seller about one offer. Its newest message decides whose
turn it is. Messages are compared in the order in which this node stored them, because the two
clocks may differ.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, Literal, NamedTuple

from passby.ledger.open_lots import cell_until, said_in
from passby.node.market.listing_edit_entries import first_id
from passby.node.messages.message_store import StoredMessage
from passby.node.messages.messenger import Messenger
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import fold_of, priced_in, proposed_since, terms_in
from passby.node.trade.limits import PROPOSE_SKEW_MAX_S
from passby.protocol.direct_messages import Bid, Message, MessageText, Quote
from passby.protocol.entry_types import EntryType
from passby.protocol.payloads import Offer
from passby.protocol.trade import Trade, TradeState

BID_SHOWN_S: Final = 7 * 24 * 3600
"""Seconds after which an unanswered or declined bid is no longer listed."""
_REQUEST_AGE_MAX_MS: Final = 30 * 24 * 3600 * 1000
"""How long before a bid the buyer's request can have been made. No request waits for longer."""

PriceOfferState = Literal["pending", "countered", "accepted", "declined"]


class PriceOffer(NamedTuple):
    """The newest price in a negotiation.

    Attributes:
        message, price: the bid or quote, and its body.
        lot, offer: the id and content of the version of the offer that it is for.
        buyer, seller: the parties' device keys.
        state: see `PriceOfferJson.state`.
        request: the buyer's unanswered proposal for the same quantity, if any.
        handover_until_ms: the pickup time in the buyer's newest bid. None if there is a `request`,
            whose own time applies.
        bid_text: the message in the buyer's newest bid.
    """

    message: Message
    price: Bid | Quote
    lot: bytes
    offer: Offer
    buyer: bytes
    seller: bytes
    state: PriceOfferState
    request: Trade | None
    handover_until_ms: int | None = None
    bid_text: str | None = None


def price_offers(
    chains: Chains, messenger: Messenger, now_ms: int, listing: bytes | None = None
) -> list[PriceOffer]:
    """Return the current price offers, newest first.

    A negotiation is left out once it has led to a trade, or if its goods are unavailable. `listing`
    is the original id of an offer, or None for all offers.
    """
    histories: dict[tuple[bytes, bytes], list[StoredMessage]] = {}
    declined: set[tuple[bytes, bytes]] = set()
    for stored in messenger.every():
        message, body = stored.message, stored.message.body
        if isinstance(body, MessageText) and body.declined:
            declined.add((body.declined, message.author))
        elif isinstance(body, Bid | Quote) and stored.state not in ("refused", "unsaid"):
            lot, buyer = _lot_and_buyer(message, body)
            first = first_id(chains, lot)
            if listing in (None, first) and _is_negotiation(chains, message):
                histories.setdefault((first, buyer), []).append(stored)
    offers = (_current(chains, history, declined, now_ms) for history in histories.values())
    return sorted(filter(None, offers), key=lambda offer: -offer.message.at_ms)


def _lot_and_buyer(message: Message, price: Bid | Quote) -> tuple[bytes, bytes]:
    return (message.about, message.author) if isinstance(price, Bid) else (price.lot, message.to)


def _is_negotiation(chains: Chains, message: Message) -> bool:
    """Return False for a quote that answers a wanted listing or announces an edit."""
    quote = message.body
    if not isinstance(quote, Quote) or message.about == quote.lot:
        return True
    subject = chains.reader.record(message.about)
    if subject is None or subject.entry.body.type != EntryType.PROPOSE:
        return False
    return quote.text is None or subject.entry.body.refs == (quote.lot,)


def _current(
    chains: Chains, history: list[StoredMessage], declined: set[tuple[bytes, bytes]], now_ms: int
) -> PriceOffer | None:
    newest = history[-1]
    message, price = newest.message, newest.message.body
    assert isinstance(price, Bid | Quote)
    lot, buyer = _lot_and_buyer(message, price)
    record, stock = chains.reader.record(lot), chains.reader.lot(lot)
    offer = said_in(record)
    if record is None or stock is None or not isinstance(offer, Offer):
        return None
    if price.currency != offer.price.currency:
        return None
    is_quote = isinstance(price, Quote)
    until_ms = (
        price.valid_until_ms if isinstance(price, Quote) else message.at_ms + BID_SHOWN_S * 1000
    )
    if now_ms > min(until_ms, cell_until(record)[1]) or stock.remaining < price.amount:
        return None
    request = None
    for trade in _trades_of(chains, buyer, lot, message.at_ms - _REQUEST_AGE_MAX_MS, now_ms):
        if _concludes(chains, trade, message, price):
            return None
        if trade.state is TradeState.PROPOSED and trade.legs[0].amount == price.amount:
            request = request or trade
    if message.about != lot and (request is None or request.id != message.about):
        return None  # the request that it answers has ended
    state: PriceOfferState = "pending"
    if newest.state == "done" or (message.id, message.to) in declined:
        state = "declined"
    elif is_quote:
        state = "accepted" if _is_acceptance(chains, history, request) else "countered"
    bids = [stored.message.body for stored in history if isinstance(stored.message.body, Bid)]
    pickup_ms = bids[-1].handover_until_ms if bids and request is None else None
    seller, text = record.entry.author, bids[-1].text if bids else None
    return PriceOffer(message, price, lot, offer, buyer, seller, state, request, pickup_ms, text)


def bid_pickup_ms(chains: Chains, messenger: Messenger, quote: Message, now_ms: int) -> int | None:
    """Return the pickup time of the bid that `quote` answers, or None if it has none or is past."""
    if not isinstance(quote.body, Quote):
        return None
    offers = price_offers(chains, messenger, now_ms, first_id(chains, quote.body.lot))
    at_ms = next(
        (offer.handover_until_ms for offer in offers if offer.message.id == quote.id), None
    )
    return at_ms if at_ms and at_ms > now_ms else None


def _trades_of(
    chains: Chains, buyer: bytes, lot: bytes, since_ms: int, now_ms: int
) -> Iterator[Trade]:
    """Yield the buyer's single-offer trades for any version of `lot`, newest first."""
    listing = first_id(chains, lot)
    for indexed in proposed_since(chains.trade_index.of_listings({listing, lot}), since_ms):
        record = chains.reader.record(indexed.id) if indexed.buyer == buyer else None
        lots = () if record is None else record.entry.body.refs
        if len(lots) == 1 and first_id(chains, lots[0]) == listing:
            yield fold_of(chains, indexed.id, now_ms)


def _concludes(chains: Chains, trade: Trade, message: Message, price: Bid | Quote) -> bool:
    """Return whether a trade was agreed after a price was named, or is proposed at that price."""
    leg = trade.legs[0]
    if leg.reserve is not None:
        if leg.reserve.at_ms >= message.at_ms:
            return True
        if isinstance(price, Bid):
            return False
    terms = priced_in(terms_in(chains, trade), leg)
    return (
        (trade.state is TradeState.PROPOSED or leg.reserve is not None)
        and isinstance(price, Quote)
        and terms is not None
        and (terms.amount, terms.total_minor) == (price.amount, price.total_minor)
        and trade.propose.at_ms >= message.at_ms - PROPOSE_SKEW_MAX_S * 1000
    )


def _is_acceptance(chains: Chains, history: list[StoredMessage], request: Trade | None) -> bool:
    """Return whether the newest quote asks no more than the buyer has offered or requested."""
    message = history[-1].message
    quote = message.body
    assert isinstance(quote, Quote)
    if request is not None and message.about == request.id and quote.text is None:
        asked = priced_in(terms_in(chains, request), request.legs[0])
        return asked is not None and quote.total_minor <= asked.total_minor
    bids = [stored.message.body for stored in history if isinstance(stored.message.body, Bid)]
    return any(
        bid.amount == quote.amount and quote.total_minor <= bid.total_minor for bid in bids[-1:]
    )
