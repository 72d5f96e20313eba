"""Continue the trades of a lost device on another of its owner's devices, on the same terms.

Only the device that signed a trade can confirm it or hand the goods over. Once a lost device has
been revoked, and provided that no goods have changed hands, the trade is replaced by a new one:

- If the lost device was the seller, the owner's new device sends a quote for the same terms on its
  replacement offer. The buyer's node proposes at that quote, and the new device accepts.
- If the lost device was the buyer, the owner's new device proposes the same terms again, even
  though the stock is still reserved for the old trade. The seller's node cancels the old trade and
  accepts the new one.
- If both were lost, the buyer's new device inherits the quote with the lost one's mail, and
  proposes at it. Nobody can cancel the old trade (see `_stranded`).

A new device without the lost one's keys cannot read a private sale. It sends its quote once the
buyer's node has sent it the opening.

The other party's node does its part automatically, because its user has already agreed to these
terms. Only trades with a single lot are replaced.
"""

from __future__ import annotations

import logging
import math
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

import trio

from passby.node.clock import Clock
from passby.node.home import _private_trades as _private_store
from passby.node.home.rollback_guard import RestoredError
from passby.node.market.listing_edit_entries import Successors, first_id, first_of
from passby.node.messages import _inheritance
from passby.node.messages.messenger import Messenger
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import folded_trades, proposed_since, speaks_for, terms_in
from passby.node.trade import _stranded
from passby.node.trade.deposits import agreed_deposit_minor
from passby.node.trade.fulfilled_requests import FulfilledRequests
from passby.node.trade.price_negotiation import Quotes
from passby.node.trade.trade_service import TradeService
from passby.protocol.direct_messages import Message, MessageKind, Quote
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.payloads import LotTerms
from passby.protocol.trade import Trade, TradeState

_ACCEPTED: Final = frozenset({TradeState.RESERVED, TradeState.CONFIRMED})
_TAKEOVER_NOTE: Final = "I've moved my account. Our trade continues here, on the same terms."
_RETRY_S: Final = 60
"""Seconds between attempts to take a quote while this device may not sign yet."""
log = logging.getLogger(__name__)


class DeviceTakeover:
    """Replaces trades in which the user's or the other party's device was lost and revoked.

    Args:
        quoting: sends the quote that repeats the agreed price.
        fulfilling: links trades to the user's requests.
        chains: the ledger, including the set of revoked devices.
    """

    def __init__(
        self,
        desk: TradeService,
        talk: Messenger,
        quoting: Quotes,
        fulfilling: FulfilledRequests,
        chains: Chains,
        clock: Clock,
    ) -> None:
        self._trade_service = desk
        self._quotes = quoting
        self._messenger = talk
        self._fulfilled_requests = fulfilling
        self._chains = chains
        self._buyer_of = chains.private_trades.buyer_of
        self._clock = clock
        self._wakeup = trio.Event()
        self._retry_s = math.inf
        self._to_cancel: dict[bytes, None] = {}
        """Ids of old trades to cancel in order to free their stock for the replacement trades.

        Its size is bounded by the number of trades that bind this device.
        """
        self._newly_opened = dict(chains.private_trades.stored)
        """The openings that may be for a lost device's sale that has not been quoted yet."""
        chains.private_trades.on_stored(self._on_opening)
        talk.on_heard(self._on_message)
        chains.on_frozen(lambda _author: self._wakeup.set())

    # --- for the owner of the lost device ------------------------------------------------

    def unfinished_trades(self, device: bytes) -> list[Trade]:
        """Return the trades of the lost `device` that are still open and await a handover.

        These are its trades in the states PROPOSED, RESERVED and CONFIRMED.
        """
        indexed = self._chains.trade_index.of_parties([device])
        trades = folded_trades(self._chains, indexed, self._clock())
        return [trade for trade in trades if trade.state in {TradeState.PROPOSED, *_ACCEPTED}]

    def promised(self, trades: Iterable[Trade], device: bytes) -> dict[bytes, int]:
        """Return the quantity, by offer id, that the lost `device` has reserved in `trades`."""
        reserved = Counter[bytes]()
        for trade in trades:
            if trade.state in _ACCEPTED:
                reserved.update({leg.lot: leg.amount for leg in trade.legs if leg.lister == device})
        return reserved

    async def renew(self, trade: Trade, device: bytes, listed: Mapping[bytes, Record]) -> bool:
        """Start replacing a lost device's trade by sending a new proposal or quote.

        Repeating the call sends nothing twice.

        Args:
            trade: one of the trades returned by `unfinished_trades`.
            device: the key of the lost device.
            listed: the replacements for the lost device's listings, by their old ids.

        Returns:
            False if the trade cannot be replaced, for example because it has several offers.
        """
        private = self._chains.private_trades
        if private.is_private(trade.propose):
            trade = self._trade_service.trade(trade.id)  # its opening may have just arrived
            if private.opened(trade.propose) is None:
                # `_renew_opened` continues.
                is_relisted = len(trade.legs) == 1 and trade.legs[0].lot in listed
                return is_relisted and trade.state in _ACCEPTED
        terms = _single_lot_terms(self._chains, trade)
        record = self._chains.reader.record(trade.id)
        if terms is None or record is None:
            return False
        leg = trade.legs[0]
        if trade.taker == device:
            if self._find_own_proposal(leg.lot, trade.propose.at_ms) is None:
                new_trade = await self._trade_service.propose(
                    leg.lot,
                    leg.amount,
                    handover_until_ms=leg.handover_until_ms,
                    text=_TAKEOVER_NOTE,
                    quoted_minor=terms.total_minor,
                    backup=True,
                    _only_private=trade.buyer is not None,
                    shown_deposits=[agreed_deposit_minor(self._chains, trade, leg) or 0],
                )
                request = self._fulfilled_requests.request_of(trade.id)
                if request is not None and (new_request := listed.get(request)) is not None:
                    self._fulfilled_requests.note(new_request.entry.id, new_trade.id, 1)
            return True
        lot = listed.get(leg.lot)
        if lot is None or trade.state not in _ACCEPTED:
            return False
        if all(message.about != trade.id for message in self._messenger.said(MessageKind.QUOTE)):
            until_ms, total_minor = leg.handover_until_ms, terms.total_minor
            self._quotes.quote(
                record, lot, leg.amount, total_minor, until_ms, _TAKEOVER_NOTE, to=trade.taker
            )
            await self._messenger.save()
        return True

    async def _renew_opened(self) -> None:
        """Renew the private sales that became readable after their offers were taken over."""
        chains, successors = self._chains, Successors(self._chains)
        for row in list(self._newly_opened.values()):
            seller = row.sellers[0] if len(row.sellers) == 1 else chains.author
            is_lost = seller != chains.author and seller in chains.sealed
            if is_lost and speaks_for(chains, chains.author, [seller]):
                try:
                    trade = self._trade_service.trade(row.trade)
                    if trade.buyer is None:
                        continue  # the buyer's first record has not been stored yet
                    old_lot = trade.legs[0].lot
                    new_lot = successors.of(old_lot) or successors.of(first_id(chains, old_lot))
                    if new_lot and (offer := chains.reader.record(new_lot)):
                        await self.renew(trade, seller, {old_lot: offer})
                except (RefusedError, UsageError) as error:
                    log.info("could not renew trade %s: %s", row.trade.hex()[:12], error)
            del self._newly_opened[row.trade]

    def _on_opening(self, row: _private_store.StoredOpening) -> None:
        self._newly_opened[row.trade] = row
        self._wakeup.set()

    # --- for the other party -------------------------------------------------------------

    def quoted(self, trade: Trade) -> Mapping[bytes, int]:
        """Return the promised total price for each of our offers in a trade, by offer id.

        This covers prices that we quoted to the buyer, and the price agreed with the buyer's lost
        device in a trade that this one replaces.
        """
        terms = _single_lot_terms(self._chains, trade) if self._replaced_trade(trade) else None
        carried_over = {} if terms is None else {terms.lot: terms.total_minor}
        return {**carried_over, **self._quotes.quoted(trade)}

    def accepts(self, trade: Trade) -> bool:
        """Return whether to accept a proposal that replaces a trade of the buyer's lost device.

        While the old trade still holds the stock, this schedules its cancellation and returns
        False. Each old trade is replaced only once.
        """
        old_trade = self._replaced_trade(trade)
        if old_trade is not None and old_trade.state in _ACCEPTED:
            # The stock that is reserved for the old trade must be released first.
            self._to_cancel[old_trade.id] = None
            self._wakeup.set()
            return False
        return old_trade is not None and not self._is_already_replaced(old_trade, trade)

    def see_trade(self, _trade: Trade) -> None:
        """Wake the `run` loop, because a change to a trade may allow a replacement to proceed."""
        self._wakeup.set()

    async def run(self) -> None:
        """Propose the quoted replacement trades and cancel the replaced ones, until cancelled."""
        while True:
            self._wakeup, self._retry_s = trio.Event(), math.inf
            for step in (self._renew_opened, self._take_quotes, self._cancel_replaced):
                try:
                    await step()
                except LocalError as error:
                    log.warning("could not take over a lost device's trades yet: %s", error)
                except Exception:  # logged with its traceback
                    # These trades come from peers, and a bad one must not stop the node.
                    log.exception("taking over a lost device's trades failed because of a bug")
            with trio.move_on_after(self._retry_s):
                await self._wakeup.wait()

    async def _take_quotes(self) -> None:
        for quote, old_trade in list(self._takeover_quotes()):
            try:
                await self._take_quote(quote, old_trade)
            except RefusedError as error:
                # One unavailable offer must not block the replacement of other trades.
                log.info("could not renew trade %s: %s", old_trade.id.hex()[:12], error)
                if isinstance(error, RestoredError):
                    self._retry_s = _RETRY_S

    async def _take_quote(self, quote: Quote, old_trade: Trade) -> None:
        new_trade = self._find_own_proposal(quote.lot, old_trade.propose.at_ms)
        if new_trade is None:
            new_trade = await self._trade_service.propose(
                quote.lot,
                quote.amount,
                handover_until_ms=old_trade.legs[0].handover_until_ms,
                quoted_minor=quote.total_minor,
                _only_private=old_trade.buyer is not None,
                shown_deposits=[
                    agreed_deposit_minor(self._chains, old_trade, old_trade.legs[0]) or 0
                ],
            )
            if (request := self._fulfilled_requests.request_of(old_trade.id)) is not None:
                self._fulfilled_requests.note(request, new_trade.id, 1)
        elif (
            old_trade.taker == self._trade_service.me
            and TradeState.CONFIRMED is old_trade.state is new_trade.state
        ):
            await self._trade_service.cancel(old_trade.id)

    def _takeover_quotes(self) -> Iterator[tuple[Quote, Trade]]:
        """Yield `(quote, old trade)` for each price quote that renews a lost device's trade.

        The seller sends such a quote from another device after the one in the trade was revoked.
        """
        now_ms = self._clock()
        for message in self._messenger.heard(MessageKind.QUOTE):
            quote = message.body
            if not isinstance(quote, Quote) or quote.valid_until_ms < now_ms:
                continue
            record = self._chains.reader.record(message.about)
            if record is None or record.entry.body.type != EntryType.PROPOSE:
                continue
            trade = self._trade_service.trade(message.about)
            terms = _single_lot_terms(self._chains, trade)
            lister = trade.legs[0].lister
            if (
                _inheritance.receives_for(self._chains, self._trade_service.me, trade.taker)
                and trade.state in _ACCEPTED
                and terms is not None
                and lister is not None
                and lister in self._chains.sealed
                and speaks_for(self._chains, message.author, [lister])
                and message.author != lister
                and (quote.amount, quote.currency) == (terms.amount, terms.currency)
                and quote.total_minor <= terms.total_minor
                and self._is_same_listing(terms.lot, quote.lot)
                and _stranded.continuation_of(self._chains, trade, now_ms) is None
            ):
                yield quote, trade

    async def _cancel_replaced(self) -> None:
        while self._to_cancel:
            trade_id, _ = self._to_cancel.popitem()
            await self._trade_service.cancel(trade_id)
            self._trade_service.recheck_all()

    def _replaced_trade(self, trade: Trade) -> Trade | None:
        """Return the trade with a lost device of the same buyer that `trade` replaces, or None.

        The old trade has identical terms. It is either still reserved or confirmed, or was released
        after `trade` was proposed in order to make room for it.
        """
        reader, revoked = self._chains.reader, self._chains.sealed
        if len(trade.legs) != 1 or trade.legs[0].lister != self._trade_service.me or not revoked:
            return None
        person = reader.person_of(trade.taker)
        lost = {
            device
            for device in revoked
            if device != trade.taker and reader.person_of(device) == person
        }
        terms = _single_lot_terms(self._chains, trade) if lost else None
        if terms is None:
            return None
        for trade_id in self._trades_for_first_offer(trade, 0):
            record = reader.record(trade_id)
            if record is None or self._buyer_of(record.entry) not in lost:
                continue
            if record.entry.body.refs != trade.propose.body.refs:
                continue
            old_trade = self._trade_service.trade(trade_id)
            release = old_trade.legs[0].release
            is_binding = old_trade.state in _ACCEPTED
            made_room = release is not None and release.at_ms >= trade.propose.at_ms
            if (is_binding or made_room) and _single_lot_terms(self._chains, old_trade) == terms:
                return old_trade
        return None

    def _is_already_replaced(self, old_trade: Trade, trade: Trade) -> bool:
        """Return whether a trade other than `trade` has already been accepted for `old_trade`."""
        reader, release = self._chains.reader, old_trade.legs[0].release
        person = reader.person_of(trade.taker)
        for trade_id in self._trades_for_first_offer(old_trade, old_trade.propose.at_ms):
            record = reader.record(trade_id)
            if trade_id in (old_trade.id, trade.id) or record is None or release is None:
                continue
            has_same_lots = record.entry.body.refs == old_trade.propose.body.refs
            if has_same_lots and reader.person_of(self._buyer_of(record.entry)) == person:
                reserves = self._trade_service.trade(trade_id).legs[0].reserves
                if any(reserve.seq > release.seq for reserve in reserves):
                    return True
        return False

    # --- helpers ---------------------------------------------------------------------------

    def _trades_for_first_offer(self, trade: Trade, since_ms: int) -> Iterator[bytes]:
        """Yield the ids of the trades since `since_ms` for `trade`'s first offer, newest first."""
        trades = self._chains.trade_index.of_listings([trade.legs[0].lot])
        return (indexed.id for indexed in proposed_since(trades, since_ms))

    def _is_same_listing(self, old: bytes, new: bytes) -> bool:
        """Return whether two offer ids are versions of the same original listing."""
        reader = self._chains.reader
        return (
            original_id := first_of(reader.record(old))
        ) is not None and original_id == first_of(reader.record(new))

    def _find_own_proposal(self, lot: bytes, since_ms: int) -> Trade | None:
        """Return this device's newest proposal since `since_ms` for `lot` or its equivalent."""
        listings = {lot, first_id(self._chains, lot)}
        for indexed in proposed_since(self._chains.trade_index.of_listings(listings), since_ms):
            trade_id = indexed.id
            record = self._chains.reader.record(trade_id)
            entry = None if record is None else record.entry
            if entry is None or self._buyer_of(entry) != self._trade_service.me:
                continue
            if any(ref == lot or self._is_live_equivalent(ref, lot) for ref in entry.body.refs):
                return self._trade_service.trade(trade_id)
        return None

    def _is_live_equivalent(self, candidate: bytes, lot: bytes) -> bool:
        """Return whether `candidate` is a version of listing `lot` by a non-revoked device."""
        record = self._chains.reader.record(candidate)
        is_lost = record is None or record.entry.author in self._chains.sealed
        return not is_lost and self._is_same_listing(candidate, lot)

    def _on_message(self, message: Message) -> None:
        if message.kind is MessageKind.QUOTE:
            self._wakeup.set()

    # Deprecated alias.
    left = unfinished_trades


def _single_lot_terms(chains: Chains, trade: Trade) -> LotTerms | None:
    """Return the terms of a trade for one offer, or None if it has several or no terms."""
    terms = terms_in(chains, trade)
    return terms.lots[0] if terms is not None and len(trade.legs) == len(terms.lots) == 1 else None
