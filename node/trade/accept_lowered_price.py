"""A yes to somebody who has asked at a price that has been lowered since: they pay the lower one.

What somebody has asked for is signed, with its price, and cannot be changed. They have been told of
the new price, though, and are to pay no more than that. So a yes goes this way:

    the lister's node    promises the same at the price of now, by a quote about the old proposal;
                         it has no words, which tells it from the one that told of the change
    the taker's node     proposes at that, and takes the old proposal back, by itself: its person
                         has said yes to the same at more
    the lister's node    accepts what it has promised

If anything but the price has changed, the taker is asked, as about any quote. A node of before asks
its person, too.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence
from contextlib import suppress

import msgspec
import trio

from passby.node.clock import Clock
from passby.node.market.find_lots import is_swapped_only
from passby.node.market.own_offers import OwnOffers
from passby.node.messages.messenger import Messenger
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import offer_of, terms_in
from passby.node.trade.fulfilled_requests import FulfilledRequests
from passby.node.trade.limits import QUOTE_FOR_S
from passby.node.trade.quotes import Quotes
from passby.node.trade.terms_check import as_seen, seen_of
from passby.node.trade.trade_service import TradeService
from passby.protocol.direct_messages import Message, MessageKind, Quote
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.payloads import LotTerms, Offer
from passby.protocol.trade import Trade, TradeState

log = logging.getLogger(__name__)


class LoweredPriceError(RefusedError):
    """The yes was said at a lower price than was asked for; the taker's node takes that."""


class LoweredPriceAcceptor:
    """Both sides of a yes at a lower price.

    Args:
        quoting: promises the price of now.
        offers: which offers stand in the place of changed ones.
        fulfilling: which own requests the trades are for.
    """

    def __init__(
        self,
        desk: TradeService,
        talk: Messenger,
        quoting: Quotes,
        offers: OwnOffers,
        fulfilling: FulfilledRequests,
        chains: Chains,
        clock: Clock,
    ) -> None:
        self._desk = desk
        self._talk = talk
        self._quoting = quoting
        self._offers = offers
        self._fulfilling = fulfilling
        self._chains = chains
        self._clock = clock
        self._heard = trio.Event()
        self._is_awaited = False
        """Whether an offer has yet to come that was promised for less."""
        talk.on_heard(self._hear)
        chains.on_records(self._see)

    # --- the lister ------------------------------------------------------------------------

    async def prepare(self, trade: Trade) -> None:
        """Make a person's yes possible at the terms of a proposal, as `OwnOffers.give_back` does.

        Raises:
            LoweredPriceError: it costs less by now, and the yes was said to that.
        """
        if self._promise(trade):
            raise LoweredPriceError("You have made it cheaper since they asked, and they pay that.")
        await self._offers.give_back(trade)

    def _promise(self, trade: Trade) -> bool:
        """Promise what was asked for at the price of now; return whether that is less."""
        asked, now_ms = self._asked(trade), self._clock()
        total = None if asked is None else self.now_minor(asked)
        if asked is None or total is None or total >= asked.total_minor:
            return False
        lot, proposal = (self._chains.reader.record(one) for one in (self._now(trade), trade.id))
        stock = self._chains.reader.lot(self._now(trade))
        if lot is None or proposal is None or stock is None or stock.remaining < asked.amount:
            return False
        promised = self._promised(trade)
        if all(one.total_minor != total or one.valid_until_ms <= now_ms for one in promised):
            until_ms = now_ms + QUOTE_FOR_S * 1000
            self._quoting.quote(proposal, lot, asked.amount, total, until_ms, None, to=trade.taker)
        return True

    def now_minor(self, asked: LotTerms) -> int | None:
        """Return what as much of an own offer costs now, if it was changed since it was asked for.

        None where it was not, or cannot be compared.
        """
        before = self._chains.reader.record(asked.lot)
        if before is None or before.entry.author != self._desk.me:
            return None
        lot = self._chains.reader.record(self._offers.newest(asked.lot))
        if lot is None or lot.entry.id == asked.lot:
            return None
        offer = offer_of(lot)
        is_same = (offer.unit, offer.price.currency) == (asked.unit, asked.currency)
        if not is_same or is_swapped_only(offer.price, offer.swap):
            return None
        return offer.price.total_minor(asked.amount, self._clock())

    def instead_of(self, trade: Trade) -> Trade | None:
        """Return what its taker has proposed in the place of a trade, once it is accepted.

        Only what a yes to that very trade has promised counts: they may have asked anew since.
        """
        for quote in self._promised(trade):
            found = self._proposed(trade, quote.lot)
            if found is not None and found.legs[0].reserve:
                return found
        return None

    # --- the taker -------------------------------------------------------------------------

    async def run(self) -> None:
        """Take what was promised for less than this person had asked at, until cancelled."""
        while True:
            self._heard = trio.Event()
            for message in list(self._talk.heard(MessageKind.QUOTE)):
                try:
                    if isinstance(message.body, Quote) and message.body.text is None:
                        await self._take(message, message.body)
                except LocalError as error:
                    log.info("a lower price waits for a person: %s", error)
                except Exception:  # logged whole
                    # Others wrote it: a bad one must not stop the node.
                    log.exception("a bug in a yes at a lower price")
            await self._heard.wait()

    async def _take(self, message: Message, quote: Quote) -> None:
        proposal = self._chains.reader.record(message.about)
        if proposal is None or proposal.entry.body.type != EntryType.PROPOSE:
            return
        before = self._desk.trade(message.about)
        asked, leg = self._asked(before), before.legs[0]
        lot, now = (self._chains.reader.record(one) for one in (leg.lot, quote.lot))
        is_own = before.taker == self._desk.me and leg.lister == message.author
        if asked is None or lot is None or not is_own or quote.valid_until_ms < self._clock():
            return
        if before.state is not TradeState.PROPOSED or quote.amount != asked.amount:
            return
        if now is None:
            self._is_awaited = True
            return
        if not _is_same_thing(offer_of(lot), offer_of(now)):
            return  # a person looks at it first
        if self._proposed(before, quote.lot) is None:  # else the node has stopped in between
            shown = seen_of(leg.lot, offer_of(lot), asked.amount, asked.total_minor)
            after = await self._desk.propose(
                quote.lot,
                quote.amount,
                handover_until_ms=leg.handover_until_ms,
                quoted_minor=quote.total_minor,
                check=as_seen([shown]),
            )
            if (request := self._fulfilling.request_of(before.id)) is not None:
                self._fulfilling.note(request, after.id, 1)
        with suppress(RefusedError):  # answered meanwhile
            await self._desk.cancel(before.id)

    def _see(self, _records: Sequence[Record]) -> None:
        """Look again if an offer was promised that had not come yet."""
        if self._is_awaited:
            self._is_awaited = False
            self._heard.set()

    def _hear(self, message: Message) -> None:
        if message.kind is MessageKind.QUOTE:
            self._heard.set()

    # --- parts -----------------------------------------------------------------------------

    def _promised(self, trade: Trade) -> list[Quote]:
        """Return what was promised for less by a yes to a trade."""
        return [
            said.body
            for said in self._talk.said(MessageKind.QUOTE)
            if said.about == trade.id and isinstance(said.body, Quote) and said.body.text is None
        ]

    def _asked(self, trade: Trade) -> LotTerms | None:
        terms = terms_in(self._chains, trade)
        is_single = terms is not None and len(trade.legs) == len(terms.lots) == 1
        return terms.lots[0] if terms is not None and is_single else None

    def _now(self, trade: Trade) -> bytes:
        """Return the offer that stands today in the place of the one that was asked for."""
        return self._offers.newest(trade.legs[0].lot)

    def _proposed(self, before: Trade, lot: bytes) -> Trade | None:
        """Return what the same taker has proposed for `lot` since."""
        for held in self._chains.reader.trades(before.propose.at_ms):
            record = self._chains.reader.record(held)
            if record is None or record.entry.author != before.taker or held == before.id:
                continue
            if lot in record.entry.body.refs:
                return self._desk.trade(held)
        return None


def _is_same_thing(before: Offer, now: Offer) -> bool:
    """Tell whether an offer says the same as before, but for its price."""
    of_old = {name: getattr(before, name) for name in ("price", "replaces", "first")}
    return msgspec.structs.replace(now, **of_old) == before
