"""Price negotiation by private messages, before a trade is proposed.

- A bid is a buyer's message that states what they would pay for an offer.
- A quote is a seller's promise of a price, in answer to a bid or a request.

The buyer then proposes at the quoted price, and the seller's node accepts automatically. Only the
terms of that proposal appear in the ledger. A quote is valid for one trade.

Before a trade, a quote is the only way to reveal an offer's exact location, and the seller must
choose to include it for one recipient. If nodes revealed locations automatically, anyone could
collect the addresses of a whole neighbourhood.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable, Mapping
from itertools import islice
from typing import NamedTuple

from passby.geo.cells import cell_at
from passby.ledger.open_lots import said_in
from passby.node.clock import Clock
from passby.node.market.find_lots import is_swapped_only, share_of
from passby.node.messages import _inheritance
from passby.node.messages.messenger import Messenger
from passby.node.storage import _parties
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import fold_of, offer_of, pending_proposals, terms_in
from passby.node.trade.limits import ASKED_TOLD_MAX, PROPOSE_SKEW_MAX_S, QUOTE_FOR_S
from passby.node.trade.proposal_checks import (
    check_amount,
    is_restricted_for,
    latest_ms,
    reservations_of,
)
from passby.protocol.direct_messages import MICRODEGREES, Bid, Message, MessageKind, Quote
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AMOUNT_MAX
from passby.protocol.payloads import Request, Window, plain_text
from passby.protocol.trade import Leg, Trade
from passby.protocol.units import covering_amount

log = logging.getLogger(__name__)


class MeetingPlace(NamedTuple):
    """An offer's exact coordinates in degrees and pickup window, from a seller's price quote."""

    at: tuple[float, float]
    window: Window | None


class Quotes:
    """Sends sellers' price quotes and buyers' bids, and queries those sent and received."""

    def __init__(self, talk: Messenger, chains: Chains, clock: Clock) -> None:
        self._messenger = talk
        self._chains = chains
        self._clock = clock

    # --- sending ---------------------------------------------------------------------

    def quote(
        self,
        about: Record,
        lot: Record,
        amount: int | None,
        total_minor: int,
        valid_until_ms: int,
        text: str | None,
        *,
        to: bytes | None = None,
        at: tuple[float, float] | None = None,
        window: Window | None = None,
    ) -> Message:
        """Send one device a quote that promises an amount of our offer at a total price.

        Args:
            about: the entry that the quote answers: a request, an earlier proposal, or the offer
                itself when answering a bid.
            lot: the offer that is quoted.
            amount: the quantity, or None for as much as is requested and one person may take.
            total_minor: the price of the whole amount, in minor units.
            valid_until_ms: the deadline for proposing at this price.
            text: an optional note.
            to: the recipient's device key, or None for the author of the request `about`.
            at: the exact latitude and longitude, revealed only to the recipient.
            window: a pickup window that overrides the offer's.

        Raises:
            RefusedError: the offer is not ours or has ended, the amount is not allowed, or `to` is
                None and `about` is not someone else's request in the same unit.
            UsageError: the price is out of range, or the deadline has passed.
        """
        me = self._chains.author
        stock = self._chains.reader.lot(lot.entry.id)
        if lot.entry.author != me or stock is None:
            raise RefusedError(
                "This isn't one of your offers.", "Run `passby listing list` to see your listings."
            )
        if self._has_ended(lot.entry.id):
            raise RefusedError(
                "This listing has ended.", "Run `passby listing list` to see your listings."
            )
        offer, max_amount = offer_of(lot), stock.remaining
        if to is None:
            to = about.entry.author
            request = said_in(about)
            if to == me or not isinstance(request, Request):
                raise RefusedError(
                    "You can only respond to someone else's request.",
                    "Run `passby search --wanted` to see other people's requests.",
                )
            wanted = covering_amount(request.amount, request.unit, offer.unit)
            if wanted is None:
                raise RefusedError("The request and the offer use different units.")
            max_amount = min(wanted, max_amount)
        quoted_amount = share_of(offer, max_amount) if amount is None else amount
        check_amount(offer, quoted_amount, stock.remaining)
        if not 0 <= total_minor <= AMOUNT_MAX:
            raise UsageError("This price is out of range.")
        if valid_until_ms <= self._clock():
            raise UsageError(
                "That quote would already have expired.", "Set --valid to a later time."
            )
        body = Quote(
            lot.entry.id,
            quoted_amount,
            total_minor,
            offer.price.currency,
            valid_until_ms,
            window or offer.window,
            plain_text(text) if text else None,
            None if at is None else _microdegrees(at),
        )
        subject = about.entry.id
        if subject == lot.entry.id and self._is_bid_price(to, body):
            # The bidder may already have requested the goods at a higher price. Their node then
            # replaces that request without asking again (see `accept_lowered_price`).
            subject = self._dearer_proposal(to, body) or subject
        return self._messenger.send(to, MessageKind.QUOTE, subject, body)

    def _is_bid_price(self, bidder: bytes, quote: Quote) -> bool:
        return quote.text is None and any(
            (bid.author, bid.about) == (bidder, quote.lot)
            and isinstance(bid.body, Bid)
            and (bid.body.amount, bid.body.total_minor) == (quote.amount, quote.total_minor)
            for bid in self._messenger.heard(MessageKind.BID)
        )

    def _dearer_proposal(self, buyer: bytes, quote: Quote) -> bytes | None:
        for trade in pending_proposals(self._chains, quote.lot, self._clock()):
            terms = terms_in(self._chains, trade)
            if trade.taker == buyer and terms is not None and len(terms.lots) == 1:
                asked = terms.lots[0]
                if asked.amount == quote.amount and asked.total_minor > quote.total_minor:
                    return trade.id
        return None

    def bid(
        self,
        lot: Record,
        amount: int | None,
        total_minor: int | None,
        currency: str | None,
        text: str | None,
        *,
        handover_until_ms: int | None = None,
    ) -> Message:
        """Send the seller a non-binding bid that states what the user would pay for an offer.

        Args:
            lot: the offer.
            amount: the quantity, or None for as much as one person may take.
            total_minor: the bid for the whole amount in minor units, or None for the asking price.
            currency: if given, it must be the offer's currency.
            text: an optional note.
            handover_until_ms: the pickup time to propose once a price is agreed.

        Raises:
            RefusedError: the offer is our own, unknown or sold out, or does not allow the amount.
            UsageError: the currency is wrong, or the price or pickup time is out of range.
        """
        stock = self._chains.reader.lot(lot.entry.id)
        if stock is None or lot.entry.author == self._chains.author:
            raise RefusedError(
                "This listing is your own, or it could not be found.",
                "Run `passby search` to see other people's offers.",
            )
        offer = offer_of(lot)
        bid_amount = share_of(offer, stock.remaining) if amount is None else amount
        check_amount(offer, bid_amount, stock.remaining)
        if currency not in (None, offer.price.currency):
            raise UsageError(
                _(
                    "This listing is priced in {currency}, not {typed}.",
                    currency=offer.price.currency,
                    typed=currency,
                )
            )
        if total_minor is None:
            total_minor = offer.price.total_minor(bid_amount, self._clock())
        if not 0 <= total_minor <= AMOUNT_MAX:
            raise UsageError("This price is out of range.")
        now_ms = self._clock()
        if handover_until_ms is not None and not now_ms < handover_until_ms <= latest_ms(now_ms):
            raise UsageError(_("Choose a pickup time within the next year."))
        note = plain_text(text) if text else None
        body = Bid(
            bid_amount, total_minor, offer.price.currency, note, handover_until_ms=handover_until_ms
        )
        return self._messenger.send(lot.entry.author, MessageKind.BID, lot.entry.id, body)

    def follow(self, old: bytes, new: bytes) -> None:
        """After an offer is edited, quote its `new` version to buyers with proposals for `old`.

        Up to `ASKED_TOLD_MAX` unanswered proposals are quoted their amount at the current price. A
        proposal is skipped if it has several offers, or if the new version has another unit, is
        swap-only, excludes that buyer or does not allow the amount.
        """
        lot, now_ms = self._chains.reader.record(new), self._clock()
        if lot is None or lot.entry.body.type != EntryType.OFFER:
            return
        pending = list(islice(pending_proposals(self._chains, old, now_ms), ASKED_TOLD_MAX))
        for trade in pending:
            record = self._chains.reader.record(trade.id)
            if record is None or len(trade.legs) != 1:
                continue  # a multi-lot proposal is all or nothing
            try:
                offer, old_record = offer_of(lot), self._chains.reader.record(old)
                if old_record is None or offer_of(old_record).unit is not offer.unit:
                    continue
                # Quoting a swap-only offer at its price of zero would turn it into a gift.
                if is_swapped_only(offer.price, offer.swap) or is_restricted_for(
                    self._chains, trade.taker, self._chains.author, offer, now_ms
                ):
                    continue
                amount = trade.legs[0].amount
                total = offer.price.total_minor(amount, now_ms)
                until_ms = now_ms + QUOTE_FOR_S * 1000
                note = _("This listing has changed since you requested it.")
                self.quote(record, lot, amount, total, until_ms, note, to=trade.taker)
            except LocalError as error:
                log.info("could not notify %s of a change: %s", trade.taker.hex()[:8], error)

    def asked_before(self, quote: Message) -> Trade | None:
        """Return the earlier proposal that a quote responds to, or None if there is none.

        A seller sends such a quote after editing an offer that the recipient had proposed for.
        """
        record = self._chains.reader.record(quote.about)
        if record is None or record.entry.body.type != EntryType.PROPOSE:
            return None
        trade = fold_of(self._chains, quote.about, self._clock())
        return trade if any(leg.lister == quote.author for leg in trade.legs) else None

    def _is_answered(self, quote: Message) -> bool:
        """Return whether the seller has accepted or declined the proposal that a quote is for."""
        earlier_trade = self.asked_before(quote)
        return earlier_trade is not None and any(
            leg.reserves or leg.declined for leg in earlier_trade.legs
        )

    # --- queries ---------------------------------------------------------------------

    def unexpired(self) -> list[Message]:
        """Return the received quotes that have not expired, newest first."""
        now_ms = self._clock()
        valid = [
            message
            for message in self._messenger.heard(MessageKind.QUOTE)
            if isinstance(message.body, Quote) and message.body.valid_until_ms >= now_ms
        ]
        return sorted(valid, key=lambda message: (-message.at_ms, message.id))

    def open(self) -> list[Message]:
        """Return the received quotes that the user can still accept, newest first.

        Such a quote is unexpired and unused, and its offer still has enough stock.
        """
        quotes = [
            (message, message.body)
            for message in self.unexpired()
            if isinstance(message.body, Quote)
            and self._is_available(message.body)
            and not self._is_answered(message)
        ]
        # Scan the trades once for all quotes, because peers can send any number of quotes.
        since_ms = min((message.at_ms for message, _ in quotes), default=0)
        reservations = self._buyer_reservations(
            {body.lot for _, body in quotes}, since_ms, self._chains.author
        )
        return [
            message for message, body in quotes if not self._is_used(body, message, reservations)
        ]

    def _is_available(self, body: Quote) -> bool:
        stock = self._chains.reader.lot(body.lot)
        has_stock = stock is None or not (stock.closed or stock.remaining < body.amount)
        return has_stock and not self._has_ended(body.lot)

    def _has_ended(self, lot: bytes) -> bool:
        """Return whether an offer has expired or is unreadable, so that no quote can be used."""
        record = self._chains.reader.record(lot)
        if record is not None and record.payload is None:
            return True
        until_ms = record.entry.body.facts[1] if record is not None else None
        return isinstance(until_ms, int) and until_ms < self._clock()

    def bids(self) -> list[Message]:
        """Return the received bids for our unexpired offers that still have stock, newest first."""
        received = []
        for stored in self._messenger.every():
            message = stored.message
            if message.kind is MessageKind.BID and stored.state in {"in", "done"}:
                stock = self._chains.reader.lot(message.about)
                if stock is not None and stock.remaining and not self._has_ended(message.about):
                    received.append(message)
        return sorted(received, key=lambda message: (-message.at_ms, message.id))

    def refuse(self, bid: Message) -> None:
        """Mark a bid or quote as declined. Later ones from the same person are unaffected."""
        self._messenger.carried_out(bid)

    def refused(self) -> set[bytes]:
        """Return the message ids of the bids that the user has rejected."""
        return {
            stored.message.id
            for stored in self._messenger.every()
            if stored.message.kind is MessageKind.BID and stored.state == "done"
        }

    def unanswered(self) -> list[Message]:
        """Return the received bids that the user has not rejected or answered with a quote."""
        last_quote_ms: dict[tuple[bytes, bytes], int] = {}
        for message in self._messenger.said(MessageKind.QUOTE):
            if isinstance(message.body, Quote):
                key = message.to, message.body.lot
                last_quote_ms[key] = max(message.at_ms, last_quote_ms.get(key, 0))
        refused = self.refused()
        return [
            bid
            for bid in self.bids()
            if bid.id not in refused and last_quote_ms.get((bid.author, bid.about), 0) < bid.at_ms
        ]

    def places(self) -> dict[bytes, MeetingPlace]:
        """Return the exact locations and pickup windows from unexpired quotes, by offer id."""
        places_by_lot: dict[bytes, MeetingPlace] = {}
        for message in self.unexpired():
            body = message.body
            if isinstance(body, Quote) and body.at is not None:
                latitude, longitude = (part / MICRODEGREES for part in body.at)
                places_by_lot.setdefault(body.lot, MeetingPlace((latitude, longitude), body.window))
        return places_by_lot

    # --- callbacks for the trade service ---------------------------------------------

    def quoted(self, trade: Trade) -> Mapping[bytes, int]:
        """Return the total price that we quoted the buyer for each of our offers in a trade.

        The result is keyed by offer id. A quote is valid for one trade, but can be used again if
        that trade's stock was released without the trade being cancelled. A quote to a revoked
        device passes to its owner's other devices.
        """
        at_ms = trade.propose.at_ms
        amounts = {leg.lot: leg.amount for leg in trade.legs if leg.lister == self._chains.author}
        return {
            body.lot: body.total_minor
            for message in self._messenger.said(MessageKind.QUOTE)
            if _inheritance.receives_for(self._chains, trade.taker, message.to)
            and isinstance(body := message.body, Quote)
            and amounts.get(body.lot) == body.amount
            and message.at_ms - PROPOSE_SKEW_MAX_S * 1000 <= at_ms <= body.valid_until_ms
            and self._uses_quoted_price(trade, body)
            and not self._is_answered(message)
            and not self._is_used(
                body,
                message,
                self._buyer_reservations({body.lot}, message.at_ms, trade.taker, trade.id),
            )
        }

    def _uses_quoted_price(self, trade: Trade, body: Quote) -> bool:
        """Return whether a trade's terms use the quoted total. A buyer may also pay list price."""
        terms = terms_in(self._chains, trade)
        return terms is not None and any(
            lot.lot == body.lot and lot.total_minor == body.total_minor for lot in terms.lots
        )

    def _buyer_reservations(
        self, lots: set[bytes], since_ms: int, taker: bytes, besides: bytes | None = None
    ) -> list[tuple[Trade, Leg]]:
        """Return the buyer's open, completed and cancelled reservations of the offers `lots`.

        The trade with the id `besides` is excluded.
        """
        if not lots:
            return []
        since_ms -= PROPOSE_SKEW_MAX_S * 1000
        now_ms = self._clock()
        is_theirs = {taker, *_parties.devices_of(self._chains, taker)}.__contains__
        return [
            *reservations_of(
                self._chains, lots, since_ms, now_ms, is_theirs, besides, called_off=True
            )
        ]

    def _is_used(
        self, body: Quote, message: Message, reservations: Iterable[tuple[Trade, Leg]]
    ) -> bool:
        """Return whether a quote has already been used for one of the given `reservations`."""
        return any(
            leg.lot == body.lot
            and leg.reserves[0].at_ms >= message.at_ms
            and leg.amount == body.amount
            and self._uses_quoted_price(trade, body)
            for trade, leg in reservations
        )

    def accepts(self, trade: Trade) -> bool:
        """Return whether to accept a trade because valid price quotes cover all our offers."""
        own_lots = {leg.lot for leg in trade.legs if leg.lister == self._chains.author}
        return bool(own_lots) and own_lots <= self.quoted(trade).keys()

    # Deprecated alias.
    standing = unexpired


def _microdegrees(at: tuple[float, float]) -> tuple[int, int]:
    cell_at(*at)  # validates the coordinates
    return round(at[0] * MICRODEGREES), round(at[1] * MICRODEGREES)
