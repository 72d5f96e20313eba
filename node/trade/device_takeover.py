"""What a lost device had agreed, agreed anew by another device of its person, on the same terms.

Only the device that signed can hand over or confirm, and a lost one does neither. So once its chain
is sealed, and nothing has changed hands yet:

    the lost one gives    its person's new device quotes the same from the offer that it has listed
                          instead; the taker's node proposes that, and the new device accepts
    the lost one takes    its person's new device proposes the same again, also for what is set
                          aside for the old trade; the lister's node calls that off, and accepts

The other person's node does its part by itself: its person has said yes to these very terms. Only
trades of one lot are agreed anew.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

import trio

from passby.node.clock import Clock
from passby.node.market.offer_entries import first_of
from passby.node.messages.messenger import Messenger
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import parties_of, speaks_for, terms_in
from passby.node.trade.fulfilled_requests import FulfilledRequests
from passby.node.trade.quotes import Quotes
from passby.node.trade.trade_service import TradeService
from passby.protocol.direct_messages import Message, MessageKind, Quote
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.payloads import LotTerms
from passby.protocol.trade import Trade, TradeState

_AGREED: Final = frozenset({TradeState.RESERVED, TradeState.CONFIRMED})
_WORDS: Final = "My other device is lost: this one goes on, on the same terms."
log = logging.getLogger(__name__)


class DeviceTakeover:
    """Goes on with trades whose other party, or whose own device, was lost.

    Args:
        quoting: promises the same price.
        fulfilling: which own requests the trades are for.
        chains: what is held, and which chains are sealed.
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
        self._desk = desk
        self._quoting = quoting
        self._talk = talk
        self._fulfilling = fulfilling
        self._chains = chains
        self._clock = clock
        self._news = trio.Event()
        self._in_the_way: dict[bytes, None] = {}
        """Trades to call off, at most those that bind this device."""
        talk.on_heard(self._hear)
        chains.on_frozen(lambda _author: self._news.set())

    # --- for the person whose device is lost ---------------------------------------------

    def left(self, device: bytes) -> list[Trade]:
        """Return what another device of this person has asked or agreed, and nobody handed over."""
        held = self._chains.reader.trades(0)
        found = (self._desk.trade(one) for one in held if device in parties_of(self._chains, one))
        return [trade for trade in found if trade.state in {TradeState.PROPOSED, *_AGREED}]

    def promised(self, trades: Iterable[Trade], device: bytes) -> dict[bytes, int]:
        """Return how much of its lots a lost device has set aside in some of `left`."""
        found = Counter[bytes]()
        for trade in trades:
            if trade.state in _AGREED:
                found.update({leg.lot: leg.amount for leg in trade.legs if leg.lister == device})
        return found

    async def renew(self, trade: Trade, device: bytes, listed: Mapping[bytes, Record]) -> bool:
        """Ask the other side to agree anew; return whether that could be asked.

        Args:
            trade: one of `left`.
            device: the lost one.
            listed: what stands in the place of its offers, by their old ids.
        """
        terms = _only_lot(self._chains, trade)
        record = self._chains.reader.record(trade.id)
        if terms is None or record is None:
            return False
        leg = trade.legs[0]
        if trade.taker == device:
            if self._proposed(leg.lot, trade.propose.at_ms) is None:
                after = await self._desk.propose(
                    leg.lot,
                    leg.amount,
                    handover_until_ms=leg.handover_until_ms,
                    text=_WORDS,
                    quoted_minor=terms.total_minor,
                    backup=True,
                )
                request = self._fulfilling.request_of(trade.id)
                if request is not None and (again := listed.get(request)) is not None:
                    self._fulfilling.note(again.entry.id, after.id, 1)
            return True
        lot = listed.get(leg.lot)
        if lot is None or trade.state not in _AGREED:
            return False
        if all(said.about != trade.id for said in self._talk.said(MessageKind.QUOTE)):
            until_ms, total_minor = leg.handover_until_ms, terms.total_minor
            self._quoting.quote(
                record, lot, leg.amount, total_minor, until_ms, _WORDS, to=trade.taker
            )
            await self._talk.save()
        return True

    # --- for the other side --------------------------------------------------------------

    def quoted(self, trade: Trade) -> Mapping[bytes, int]:
        """Return own lots of a trade that its taker was promised at a price, with that price."""
        terms = _only_lot(self._chains, trade) if self._before(trade) else None
        again = {} if terms is None else {terms.lot: terms.total_minor}
        return {**again, **self._quoting.quoted(trade)}

    def accepts(self, trade: Trade) -> bool:
        """Tell whether a proposal is what was agreed with the taker's lost device."""
        before = self._before(trade)
        if before is not None and before.state in _AGREED:
            # What is set aside for the old one is needed first.
            self._in_the_way[before.id] = None
            self._news.set()
            return False
        return before is not None and not self._is_made_good(before, trade)

    def see_trade(self, _trade: Trade) -> None:
        """Look again at what was agreed before: a trade has moved."""
        self._news.set()

    async def run(self) -> None:
        """Propose what is quoted anew, and call off what it replaces, until cancelled."""
        while True:
            self._news = trio.Event()
            for step in (self._take_quotes, self._make_room):
                try:
                    await step()
                except LocalError as error:
                    log.warning("what a lost device had agreed waits: %s", error)
                except Exception:  # logged whole
                    # Others wrote these trades: a bad one must not stop the node.
                    log.exception("a bug in what a lost device had agreed")
            await self._news.wait()

    async def _take_quotes(self) -> None:
        for quote, before in list(self._renewed()):
            try:
                await self._take_quote(quote, before)
            except RefusedError as error:
                # One offer that is gone must not keep the others from being agreed.
                log.info("trade %s is not agreed anew: %s", before.id.hex()[:12], error)

    async def _take_quote(self, quote: Quote, before: Trade) -> None:
        after = self._proposed(quote.lot, before.propose.at_ms)
        if after is None:
            after = await self._desk.propose(
                quote.lot,
                quote.amount,
                handover_until_ms=before.legs[0].handover_until_ms,
                quoted_minor=quote.total_minor,
            )
            if (request := self._fulfilling.request_of(before.id)) is not None:
                self._fulfilling.note(request, after.id, 1)
        elif TradeState.CONFIRMED is before.state is after.state:
            await self._desk.cancel(before.id)

    def _renewed(self) -> Iterator[tuple[Quote, Trade]]:
        """Yield the quotes that say again what a lost lister has agreed with this device."""
        now_ms = self._clock()
        for message in self._talk.heard(MessageKind.QUOTE):
            quote = message.body
            if not isinstance(quote, Quote) or quote.valid_until_ms < now_ms:
                continue
            record = self._chains.reader.record(message.about)
            if record is None or record.entry.body.type != EntryType.PROPOSE:
                continue
            trade = self._desk.trade(message.about)
            terms = _only_lot(self._chains, trade)
            lister = trade.legs[0].lister
            if (
                trade.taker == self._desk.me
                and trade.state in _AGREED
                and terms is not None
                and lister is not None
                and lister in self._chains.sealed
                and speaks_for(self._chains, message.author, [lister])
                and message.author != lister
                and (quote.amount, quote.currency) == (terms.amount, terms.currency)
                and quote.total_minor <= terms.total_minor
                and self._is_same(terms.lot, quote.lot)
            ):
                yield quote, trade

    async def _make_room(self) -> None:
        while self._in_the_way:
            before, _ = self._in_the_way.popitem()
            await self._desk.cancel(before)
            self._desk.look()

    def _before(self, trade: Trade) -> Trade | None:
        """Return the trade on the same terms that a lost device of the taker's person had agreed.

        It binds still, or was called off to make room for this one.
        """
        reader, sealed = self._chains.reader, self._chains.sealed
        if len(trade.legs) != 1 or trade.legs[0].lister != self._desk.me or not sealed:
            return None
        person = reader.person_of(trade.taker)
        lost = {one for one in sealed if one != trade.taker and reader.person_of(one) == person}
        terms = _only_lot(self._chains, trade) if lost else None
        if terms is None:
            return None
        for held in reader.trades(0):
            record = reader.record(held)
            if record is None or record.entry.author not in lost:
                continue
            if record.entry.body.refs != trade.propose.body.refs:
                continue
            before = self._desk.trade(held)
            released = before.legs[0].release
            binds = before.state in _AGREED
            made_room = released is not None and released.at_ms >= trade.propose.at_ms
            if (binds or made_room) and _only_lot(self._chains, before) == terms:
                return before
        return None

    def _is_made_good(self, before: Trade, trade: Trade) -> bool:
        """Tell whether another trade than this one has been accepted in the place of `before`."""
        reader, released = self._chains.reader, before.legs[0].release
        person = reader.person_of(trade.taker)
        for held in reader.trades(before.propose.at_ms):
            record = reader.record(held)
            if held in (before.id, trade.id) or record is None or released is None:
                continue
            is_same = record.entry.body.refs == before.propose.body.refs
            if is_same and reader.person_of(record.entry.author) == person:
                reserves = self._desk.trade(held).legs[0].reserves
                if any(reserve.seq > released.seq for reserve in reserves):
                    return True
        return False

    # --- parts -----------------------------------------------------------------------------

    def _is_same(self, old: bytes, new: bytes) -> bool:
        """Tell whether one lot has taken the other's place."""
        reader = self._chains.reader
        return (first := first_of(reader.record(old))) is not None and first == first_of(
            reader.record(new)
        )

    def _proposed(self, lot: bytes, since_ms: int) -> Trade | None:
        """Return the newest own proposal for a lot."""
        for held in self._chains.reader.trades(since_ms):
            record = self._chains.reader.record(held)
            entry = None if record is None else record.entry
            if entry is None or entry.author != self._desk.me:
                continue
            if any(ref == lot or self._stands_for(ref, lot) for ref in entry.body.refs):
                return self._desk.trade(held)
        return None

    def _stands_for(self, one: bytes, lot: bytes) -> bool:
        """Tell whether two devices of a person that is not lost have listed the same thing."""
        record = self._chains.reader.record(one)
        is_lost = record is None or record.entry.author in self._chains.sealed
        return not is_lost and self._is_same(one, lot)

    def _hear(self, message: Message) -> None:
        if message.kind is MessageKind.QUOTE:
            self._news.set()


def _only_lot(chains: Chains, trade: Trade) -> LotTerms | None:
    """Return the terms of a trade of one lot; None for any other, and where they are not held."""
    terms = terms_in(chains, trade)
    return terms.lots[0] if terms is not None and len(trade.legs) == len(terms.lots) == 1 else None
