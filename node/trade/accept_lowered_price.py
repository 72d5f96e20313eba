"""Accept a proposal at the new price when the offer has become cheaper since it was proposed.

A proposal is signed together with its price and cannot be changed. However, the buyer has been
notified of the lower price and should not pay more than that. Accepting therefore takes three
steps:

1. The seller's node sends a quote for the same amount at the current price, referring to the old
   proposal. This quote has no text, which distinguishes it from the quote that announced the
   change.
2. The buyer's node automatically proposes at the quoted price and cancels the old proposal. The
   buyer has already agreed to the same goods at a higher price.
3. The seller's node accepts the new proposal, because it matches the quote.

If anything other than the price has changed, the buyer must approve the quote like any other. Older
nodes also leave the quote for the user to approve.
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
    """Signals that a quote at a lower price was sent instead of accepting the original proposal.

    The buyer's node responds with a new proposal at that price.
    """


class LoweredPriceAcceptor:
    """Implements both the seller's and the buyer's side of accepting at a lowered price.

    Args:
        quoting: sends the quote at the current price.
        offers: resolves an edited offer to its latest version.
        fulfilling: links trades to the user's requests.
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
        """Whether a lower quote refers to an offer that has not been synced yet."""
        talk.on_heard(self._hear)
        chains.on_records(self._see)

    # --- seller's side ---------------------------------------------------------------------

    async def prepare(self, trade: Trade) -> None:
        """Prepare to accept a proposal, or send a quote instead if the price has been lowered.

        If the price is not lower, `OwnOffers.give_back` moves stock back to the offer version that
        the proposal references.

        Raises:
            LoweredPriceError: the offer is cheaper now, and the lower price has been quoted.
        """
        if self._promise(trade):
            raise LoweredPriceError("You have made it cheaper since they asked, and they pay that.")
        await self._offers.give_back(trade)

    def _promise(self, trade: Trade) -> bool:
        """Quote the current price if it is lower than the proposed one, and return whether it is.

        Returns False if too little stock is left. A valid quote for that price is not repeated.
        """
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
        """Return the current total price, in minor units, for the amount in the terms `asked`.

        Returns None if the offer is not ours, has not been edited since the proposal, or is no
        longer comparable because it has another unit or currency or is now swap-only.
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
        """Return the accepted trade that replaced `trade` at a lower price, or None if none has.

        Only proposals for an offer that was quoted in response to `trade` count, because the buyer
        may have made other proposals since.
        """
        for quote in self._promised(trade):
            found = self._proposed(trade, quote.lot)
            if found is not None and found.legs[0].reserve:
                return found
        return None

    # --- buyer's side ----------------------------------------------------------------------

    async def run(self) -> None:
        """Replace the user's proposals with cheaper ones as quotes arrive, until cancelled."""
        while True:
            self._heard = trio.Event()
            for message in list(self._talk.heard(MessageKind.QUOTE)):
                try:
                    if isinstance(message.body, Quote) and message.body.text is None:
                        await self._take(message, message.body)
                except LocalError as error:
                    log.info("a lower price waits for a person: %s", error)
                except Exception:  # logged with its traceback
                    # Quotes come from peers, and a bad one must not stop the node.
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
            return  # the user must review the other changes
        if self._proposed(before, quote.lot) is None:  # may exist already after a restart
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
        with suppress(RefusedError):  # the seller has answered in the meantime
            await self._desk.cancel(before.id)

    def _see(self, _records: Sequence[Record]) -> None:
        """Re-check the quotes when new entries arrive, if one was waiting for its offer."""
        if self._is_awaited:
            self._is_awaited = False
            self._heard.set()

    def _hear(self, message: Message) -> None:
        if message.kind is MessageKind.QUOTE:
            self._heard.set()

    # --- helpers ---------------------------------------------------------------------------

    def _promised(self, trade: Trade) -> list[Quote]:
        """Return the lower-price quotes that this node has sent in response to `trade`."""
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
        """Return the id of the latest version of the offer that `trade` references."""
        return self._offers.newest(trade.legs[0].lot)

    def _proposed(self, before: Trade, lot: bytes) -> Trade | None:
        """Return the newest proposal for `lot` by the same buyer since `old_trade`, or None."""
        for held in self._chains.reader.trades(before.propose.at_ms):
            record = self._chains.reader.record(held)
            if record is None or record.entry.author != before.taker or held == before.id:
                continue
            if lot in record.entry.body.refs:
                return self._desk.trade(held)
        return None


def _is_same_thing(before: Offer, now: Offer) -> bool:
    """Return whether two versions of an offer differ in nothing but their price."""
    of_old = {name: getattr(before, name) for name in ("price", "replaces", "first")}
    return msgspec.structs.replace(now, **of_old) == before
