"""Quotes and bids: prices agreed on by messages, before anything is proposed.

    a bid      a taker says what it would pay for a lot
    a quote    a lister promises a price, in answer to a bid or to a request

The taker then proposes at the quoted price, and the lister's node accepts that by itself. Only the
terms of the proposal go into the ledger. A quote is good for one trade.

Before a trade only a quote can tell a lot's exact place. A person writes it, for one reader. If
nodes answered by themselves, anybody could ask every house of a street where it stands.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Annotated, Final, NamedTuple

import msgspec
from msgspec import Meta

from passby.geo.cells import cell_at
from passby.ledger.lot_views import said_in
from passby.node.clock import Clock
from passby.node.home.atomic_files import PrivateFile
from passby.node.market.find_lots import is_swapped_only, share_of
from passby.node.market.listing import WholeAmount
from passby.node.messages.messenger import Messenger
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import asked_for, fold_of, offer_of, terms_in
from passby.node.trade.limits import ASKED_TOLD_MAX, PROPOSE_SKEW_MAX_S, QUOTE_FOR_S
from passby.node.trade.proposal_checks import check_amount, is_kept_from, kept_before
from passby.protocol.direct_messages import MICRODEGREES, Bid, Message, MessageKind, Quote
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AMOUNT_MAX
from passby.protocol.payloads import Request, Window, plain_text
from passby.protocol.trade import Leg, Trade

log = logging.getLogger(__name__)


class MeetingPlace(NamedTuple):
    """Where exactly a lot is (degrees), and when to come: told by its lister to this node alone."""

    at: tuple[float, float]
    window: Window | None


class Quotes:
    """The quotes and bids of this device, and those it was sent."""

    def __init__(self, talk: Messenger, chains: Chains, clock: Clock) -> None:
        self._talk = talk
        self._chains = chains
        self._clock = clock

    # --- saying ----------------------------------------------------------------------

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
        """Promise some of an own lot at a price, to one device.

        Args:
            about: the request that is answered; or the lot itself, to answer a bid.
            lot: what is promised.
            amount: how much of it; None for what the request asks for and one person gets.
            total_minor: the price of all that.
            valid_until_ms: until when the taker can propose at it.
            text: some words.
            to: who has bid; None for whoever wrote the request.
            at: the exact place (degrees), told to this device alone.
            window: when to come, instead of the offer's own hours.

        Raises:
            RefusedError: not an own lot, too little left, or nothing that could be answered.
        """
        me = self._chains.author
        stock = self._chains.reader.lot(lot.entry.id)
        if lot.entry.author != me or stock is None:
            raise RefusedError("This is not an offer of yours.", "`passby book --own` lists them.")
        if self._has_ended(lot.entry.id):
            raise RefusedError("This offer has ended.", "`passby book --own` lists them.")
        offer, most = offer_of(lot), stock.remaining
        if to is None:
            to = about.entry.author
            asked = said_in(about)
            if to == me or not isinstance(asked, Request):
                raise RefusedError(
                    "This is not a request of somebody else.",
                    "`passby book --wanted` lists what others want.",
                )
            if asked.unit is not offer.unit:
                raise RefusedError("The request and the offer are counted in different units.")
            most = min(asked.amount, most)
        taken = share_of(offer, most) if amount is None else amount
        check_amount(offer, taken, stock.remaining)
        if not 0 <= total_minor <= AMOUNT_MAX:
            raise UsageError("This price is more than can be counted.")
        if valid_until_ms <= self._clock():
            raise UsageError("That price would be over already.", "Give a later --valid.")
        body = Quote(
            lot.entry.id,
            taken,
            total_minor,
            offer.price.currency,
            valid_until_ms,
            window or offer.window,
            plain_text(text) if text else None,
            None if at is None else _microdegrees(at),
        )
        return self._talk.say(to, MessageKind.QUOTE, about.entry.id, body)

    def bid(
        self,
        lot: Record,
        amount: int | None,
        total_minor: int | None,
        currency: str | None,
        text: str | None,
    ) -> Message:
        """Tell a lister what this person would pay for some of its lot.

        Args:
            lot: the offer.
            amount: how much; None for all that one person gets.
            total_minor: for all that; None for the price that is asked.
            currency: must be the offer's, if given.
            text: some words.

        Raises:
            RefusedError: an own lot, one that is gone, or an amount that its offer does not allow.
        """
        stock = self._chains.reader.lot(lot.entry.id)
        if stock is None or lot.entry.author == self._chains.author:
            raise RefusedError(
                "This is your own offer, or it is not known here.",
                "`passby book` lists what others offer.",
            )
        offer = offer_of(lot)
        taken = share_of(offer, stock.remaining) if amount is None else amount
        check_amount(offer, taken, stock.remaining)
        if currency not in (None, offer.price.currency):
            raise UsageError(
                _(
                    "This offer is in {currency}, not in {typed}.",
                    currency=offer.price.currency,
                    typed=currency,
                )
            )
        if total_minor is None:
            total_minor = offer.price.total_minor(taken, self._clock())
        if not 0 <= total_minor <= AMOUNT_MAX:
            raise UsageError("This price is more than can be counted.")
        body = Bid(taken, total_minor, offer.price.currency, plain_text(text) if text else None)
        return self._talk.say(lot.entry.author, MessageKind.BID, lot.entry.id, body)

    def follow(self, old: bytes, new: bytes) -> None:
        """Quote an offer that took another's place to those who had asked and have no answer.

        They get as much as they had asked for, at what it costs now; ASKED_TOLD_MAX of them do.
        """
        lot, now_ms = self._chains.reader.record(new), self._clock()
        if lot is None or lot.entry.body.type != EntryType.OFFER:
            return
        asked = list(islice(asked_for(self._chains, old, now_ms), ASKED_TOLD_MAX))
        for trade in asked:
            record = self._chains.reader.record(trade.id)
            if record is None or len(trade.legs) != 1:
                continue  # several lots are agreed to together, or none
            try:
                offer, before = offer_of(lot), self._chains.reader.record(old)
                if before is None or offer_of(before).unit is not offer.unit:
                    continue
                # A swap that is quoted at no price would be a gift.
                if is_swapped_only(offer.price, offer.swap) or is_kept_from(
                    self._chains, trade.taker, self._chains.author, offer, now_ms
                ):
                    continue
                amount = trade.legs[0].amount
                total = offer.price.total_minor(amount, now_ms)
                until_ms = now_ms + QUOTE_FOR_S * 1000
                words = _("This offer has changed since you asked for it.")
                self.quote(record, lot, amount, total, until_ms, words, to=trade.taker)
            except LocalError as error:
                log.info("%s hears of no change: %s", trade.taker.hex()[:8], error)

    def asked_before(self, quote: Message) -> Trade | None:
        """Return the trade by which the reader had asked before the offer changed, if any."""
        record = self._chains.reader.record(quote.about)
        if record is None or record.entry.body.type != EntryType.PROPOSE:
            return None
        trade = fold_of(self._chains, quote.about, self._clock())
        return trade if any(leg.lister == quote.author for leg in trade.legs) else None

    def _is_answered(self, quote: Message) -> bool:
        """Tell whether the lister has said yes or no to what was asked for before the change."""
        before = self.asked_before(quote)
        return before is not None and any(leg.reserves or leg.declined for leg in before.legs)

    # --- reading ---------------------------------------------------------------------

    def standing(self) -> list[Message]:
        """Return the quotes to this device that still count, the newest first."""
        now_ms = self._clock()
        found = [
            message
            for message in self._talk.heard(MessageKind.QUOTE)
            if isinstance(message.body, Quote) and message.body.valid_until_ms >= now_ms
        ]
        return sorted(found, key=lambda message: (-message.at_ms, message.id))

    def open(self) -> list[Message]:
        """Return those of `standing` that are not used yet, and for which enough is left."""
        quotes = [
            (message, message.body)
            for message in self.standing()
            if isinstance(message.body, Quote)
            and self._is_left(message.body)
            and not self._is_answered(message)
        ]
        # All trades are read once, not once for each quote: others may send as many as they like.
        since_ms = min((message.at_ms for message, _ in quotes), default=0)
        kept = self._kept({body.lot for _, body in quotes}, since_ms, self._chains.author)
        return [message for message, body in quotes if not self._is_taken(body, message, kept)]

    def _is_left(self, body: Quote) -> bool:
        stock = self._chains.reader.lot(body.lot)
        is_there = stock is None or not (stock.closed or stock.remaining < body.amount)
        return is_there and not self._has_ended(body.lot)

    def _has_ended(self, lot: bytes) -> bool:
        """Tell whether an offer is over, so that nobody can take it at any price."""
        record = self._chains.reader.record(lot)
        until_ms = record.entry.body.facts[1] if record is not None else None
        return isinstance(until_ms, int) and until_ms < self._clock()

    def bids(self) -> list[Message]:
        """Return the bids for own lots that have something left, the newest first."""
        found = []
        for held in self._talk.every():
            message = held.message
            if message.kind is MessageKind.BID and held.state in {"in", "done"}:
                stock = self._chains.reader.lot(message.about)
                if stock is not None and stock.remaining and not self._has_ended(message.about):
                    found.append(message)
        return sorted(found, key=lambda message: (-message.at_ms, message.id))

    def refuse(self, bid: Message) -> None:
        """Note that the person has said no to a bid; a later one of the same bidder is open."""
        self._talk.carried_out(bid)

    def refused(self) -> set[bytes]:
        """Return the ids of the bids to which the person has said no."""
        return {
            held.message.id
            for held in self._talk.every()
            if held.message.kind is MessageKind.BID and held.state == "done"
        }

    def unanswered(self) -> list[Message]:
        """Return those of `bids` that were neither refused nor answered with a quote since."""
        answered: dict[tuple[bytes, bytes], int] = {}
        for message in self._talk.said(MessageKind.QUOTE):
            if isinstance(message.body, Quote):
                key = message.to, message.body.lot
                answered[key] = max(message.at_ms, answered.get(key, 0))
        refused = self.refused()
        return [
            bid
            for bid in self.bids()
            if bid.id not in refused and answered.get((bid.author, bid.about), 0) < bid.at_ms
        ]

    def places(self) -> dict[bytes, MeetingPlace]:
        """Return the exact place and hours of lots, as far as quotes have told them."""
        found: dict[bytes, MeetingPlace] = {}
        for message in self.standing():
            body = message.body
            if isinstance(body, Quote) and body.at is not None:
                latitude, longitude = (part / MICRODEGREES for part in body.at)
                found.setdefault(body.lot, MeetingPlace((latitude, longitude), body.window))
        return found

    # --- what the desk asks ----------------------------------------------------------

    def quoted(self, trade: Trade) -> Mapping[bytes, int]:
        """Return own lots of a trade that its taker was promised at a price, with that price.

        A quote counts for one trade; and for another, if the first came to nothing by itself.
        """
        at_ms = trade.propose.at_ms
        amounts = {leg.lot: leg.amount for leg in trade.legs if leg.lister == self._chains.author}
        return {
            body.lot: body.total_minor
            for message in self._talk.said(MessageKind.QUOTE)
            if message.to == trade.taker
            and isinstance(body := message.body, Quote)
            and amounts.get(body.lot) == body.amount
            and message.at_ms - PROPOSE_SKEW_MAX_S * 1000 <= at_ms <= body.valid_until_ms
            and self._is_meant(trade, body)
            and not self._is_answered(message)
            and not self._is_taken(
                body, message, self._kept({body.lot}, message.at_ms, trade.taker, trade.id)
            )
        }

    def _is_meant(self, trade: Trade, body: Quote) -> bool:
        """Tell whether the terms name the quoted total: a taker may also pay the usual price."""
        terms = terms_in(self._chains, trade)
        return terms is not None and any(
            lot.lot == body.lot and lot.total_minor == body.total_minor for lot in terms.lots
        )

    def _kept(
        self, lots: set[bytes], since_ms: int, taker: bytes, besides: bytes | None = None
    ) -> list[tuple[Trade, Leg]]:
        """Return what `taker` has kept of `lots`, or called off, in trades other than `besides`."""
        if not lots:
            return []
        since_ms -= PROPOSE_SKEW_MAX_S * 1000
        now_ms = self._clock()
        is_theirs = taker.__eq__
        return [
            *kept_before(self._chains, lots, since_ms, now_ms, is_theirs, besides, called_off=True)
        ]

    def _is_taken(self, body: Quote, said: Message, kept: Iterable[tuple[Trade, Leg]]) -> bool:
        """Tell whether a quote was used for one of the legs in `kept`."""
        return any(
            leg.lot == body.lot
            and leg.reserves[0].at_ms >= said.at_ms
            and leg.amount == body.amount
            and self._is_meant(trade, body)
            for trade, leg in kept
        )

    def accepts(self, trade: Trade) -> bool:
        """Tell whether the taker was promised every own lot of a trade."""
        own = {leg.lot for leg in trade.legs if leg.lister == self._chains.author}
        return bool(own) and own <= self.quoted(trade).keys()


def _microdegrees(at: tuple[float, float]) -> tuple[int, int]:
    cell_at(*at)  # refuses what is no place
    return round(at[0] * MICRODEGREES), round(at[1] * MICRODEGREES)


# Lowest prices: the least the person would take for an own offer. Nobody else knows them.
#
# If a bid reaches the lowest price, the node answers it with a quote at the bid, and the taker can
# propose at that. It does so for one bid of each author for a lot, and only for authors whom the
# person knows: otherwise somebody could bid again and again, or under invented names, until the
# lowest price is found out. All other bids wait for the person.

HAGGLED_MAX: Final = 1000
"""Own offers with a lowest price that nobody is told: their file is written as a whole."""
HAGGLED_BY_MAX: Final = 64
"""Bidders for one of them that the node answers by itself: more may be trying to find the price."""


class LowestPrice(msgspec.Struct, frozen=True):
    """The least that is taken for a lot: `minor` units of its currency for `per_amount` of it.

    Attributes:
        bidders: who has bid already; the person answers any further bid of theirs.
    """

    lot: bytes
    minor: WholeAmount
    per_amount: Annotated[int, Meta(ge=1, le=AMOUNT_MAX)]
    bidders: tuple[bytes, ...] = ()

    def total_minor(self, amount: int) -> int:
        """Return the least for so much of it, rounded up."""
        return -(-amount * self.minor // self.per_amount)


class LowestPrices:
    """The lowest prices of this device's lots.

    Args:
        path: the private file that keeps them; None keeps them in memory.
        quoting: answers bids.
        clock: for prices that move, and how long an answer stands.
        is_near: whether the person knows an author, and not only by others' vouches.
    """

    def __init__(
        self,
        path: Path | None,
        quoting: Quotes,
        talk: Messenger,
        chains: Chains,
        clock: Clock,
        is_near: Callable[[bytes], bool],
    ) -> None:
        self._file = PrivateFile[tuple[LowestPrice, ...]](path, tuple[LowestPrice, ...], ())
        self._quoting = quoting
        self._chains = chains
        self._clock = clock
        self._is_near = is_near
        talk.on_heard(self._heard)

    def keep(self, lot: bytes, minor: int, per_amount: int) -> None:
        """Keep the lowest price of an own offer, instead of an earlier one.

        Raises:
            UsageError: it is above what the offer asks, or no price.
        """
        record = self._chains.reader.record(lot)
        if record is None or record.entry.author != self._chains.author:
            raise RefusedError("This is not an offer of yours.", "`passby book --own` lists them.")
        if not 0 <= minor <= AMOUNT_MAX or not 1 <= per_amount <= AMOUNT_MAX:
            raise UsageError("The lowest price is not a valid price.")
        price = offer_of(record).price
        if minor * price.per_amount > price.minor * per_amount:
            raise UsageError("The lowest price is above the price.", "Give a lower one.")
        kept = [low for low in self._file.read() if low.lot != lot and self._is_open(low.lot)]
        if len(kept) >= HAGGLED_MAX:
            raise RefusedError(
                _("{haggled_max} offers have a lowest price already.", haggled_max=HAGGLED_MAX)
            )
        self._file.write((*kept, LowestPrice(lot, minor, per_amount)))

    def follow(self, old: bytes, new: bytes) -> None:
        """Have an offer that took another's place go for as little, if it still asks for more."""
        low = self.of(old)
        if low is not None:
            with suppress(UsageError, RefusedError):
                self.keep(new, low.minor, low.per_amount)

    def of(self, lot: bytes) -> LowestPrice | None:
        return next((low for low in self._file.read() if low.lot == lot), None)

    def _is_open(self, lot: bytes) -> bool:
        stock = self._chains.reader.lot(lot)
        return stock is not None and not stock.closed

    def _heard(self, message: Message) -> None:
        bid, low = message.body, self.of(message.about)
        if not isinstance(bid, Bid) or low is None or bid.total_minor is None:
            return
        author = message.author
        known = author in low.bidders or len(low.bidders) >= HAGGLED_BY_MAX
        if known or not self._is_near(author):
            return
        after = msgspec.structs.replace(low, bidders=(*low.bidders, author))
        try:
            # Noted before it is answered. After a crash in between, the bidder has no answer, but
            # cannot try a second price either.
            self._file.write(tuple(after if each is low else each for each in self._file.read()))
            self._answer(message, bid, low)
        except LocalError as error:
            log.info("a bid waits for an answer: %s", error)

    def _answer(self, message: Message, bid: Bid, low: LowestPrice) -> None:
        record = self._chains.reader.record(message.about)
        if record is None or bid.total_minor is None:
            return
        offer, now_ms = offer_of(record), self._clock()
        if bid.currency != offer.price.currency or bid.total_minor < low.total_minor(bid.amount):
            return
        total = min(bid.total_minor, offer.price.total_minor(bid.amount, now_ms))
        until_ms = now_ms + QUOTE_FOR_S * 1000
        self._quoting.quote(record, record, bid.amount, total, until_ms, None, to=message.author)
