"""Create notifications for the user from trades, messages and approaching deadlines.

The parties to a trade are notified of proposals, acceptances, refusals, requests to reschedule,
chat messages, bids and quotes, and proposals that expire unanswered. Users are not notified of
their own actions.

Events that happened while the node was offline arrive by sync and are notified then. Data that was
already on disk is re-checked after each start.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Final

import trio

from passby.geo.book_lots import Side
from passby.ledger.frame_ingest import Places
from passby.ledger.lot_views import said_in
from passby.node.market.offer_entries import first_id, newest_id, paused_by
from passby.node.messages.message_store import is_between_devices
from passby.node.notifications.notice_store import Kind, Notice, NoticeStore, notice_id, shortened
from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.localised import show_amount, show_money
from passby.node.parsing.times import local_zone, show_moment
from passby.node.participant import Participant
from passby.node.trade.conversations import Threads
from passby.node.trade.failure_notices import Ending
from passby.node.trade.limits import LOT_SETTLES_S
from passby.protocol.direct_messages import Bid, Message, MessageKind, MessageText, Quote
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import Catalogue, use_catalogue
from passby.protocol.i18n import gettext as _
from passby.protocol.trade import Leg, Trade, TradeState
from passby.protocol.trade_parties import uint_fact

NEWS_LOOK_S: Final = 600
"""Seconds between checks for approaching deadlines. A delay of ten minutes is acceptable."""
_AGREED = frozenset({TradeState.RESERVED, TradeState.CONFIRMED})
_HAD = _AGREED | {TradeState.IN_CUSTODY, TradeState.DELIVERED, TradeState.SETTLED}


class News:
    """Subscribes to trade, message and ledger events and stores notifications about them."""

    def __init__(
        self, node: Participant, book: NoticeStore, language: Catalogue | None = None
    ) -> None:
        self._node = node
        self._book = book
        self._language = language
        self._threads = Threads(node.chains, node.messenger, node.market)
        self._had: dict[bytes, bytes] = {}
        """Maps the id of each accepted purchase of the user to the original id of its offer."""
        self._moved = trio.Event()
        """Set when other people's offers may have changed, to trigger an early re-check."""
        node.desk.on_trade(self.see_trade)
        node.endings.on_ended(self._see_ending)
        node.messenger.on_heard(self._hear)
        node.chains.on_records(self._see_records)
        node.chains.on_bulk(self._see_bulk)
        node.chains.on_erased(self._erase)

    async def run(self) -> None:
        """Notify of unread messages, then poll for offer changes and deadlines until cancelled."""
        for held in sorted(self._node.messenger.every(), key=lambda held: held.message.at_ms):
            if held.unread:
                self._hear(held.message)
        while True:
            self._look()
            await self._book.try_save()
            with trio.move_on_after(NEWS_LOOK_S):
                await self._moved.wait()
                await trio.sleep(LOT_SETTLES_S)
            self._moved = trio.Event()

    def _look(self) -> None:
        with use_catalogue(self._language):
            for notice in (
                *things_spoken_of(self._node, set(self._had.values())),
                *ends_soon(self._node),
            ):
                self._book.add(notice)

    # --- trades ------------------------------------------------------------------------------

    def see_trade(self, trade: Trade) -> None:
        """Handle a trade update: notify the seller of a proposal, or the buyer of its acceptance.

        Also reminds the user to offer returned goods again, or to rate a settled purchase.
        """
        me = self._node.chains.author
        is_agreed = trade.state in _AGREED
        if trade.taker == me and trade.state in _HAD:
            self._had[trade.id] = first_id(self._node.chains, trade.legs[0].lot)
        else:
            self._had.pop(trade.id, None)
        with use_catalogue(self._language):
            self._tell_done(trade)
            if trade.state is not TradeState.PROPOSED and not is_agreed:
                return
            if trade.taker == me:
                yes = [leg for leg in trade.legs if leg.reserve and leg.lister != me]
                if is_agreed and yes and yes[-1].reserve:
                    self._tell_yes(trade, yes[-1].reserve)
                return
            own = next((leg for leg in trade.legs if leg.lister == me), None)
            if own is not None and not self._node.blocking.has(trade.taker):
                self._tell_ask(trade, own.lot, is_agreed=is_agreed)

    def _tell_done(self, trade: Trade) -> None:
        """Remind the user to offer returned goods again, or to rate a settled purchase."""
        me, leg = self._node.chains.author, trade.legs[0]
        steps = self._node.desk.steps(trade) if trade.state is TradeState.RETURNED else []
        if leg.returned and any(one.party == me and one.type == EntryType.ADJUST for one in steps):
            thing = thing_called(self._node, leg.lot)
            text = _("{thing} is back. It is on offer again when you say so.", thing=thing)
            self._tell_step("reminder", leg.lot, leg.returned, text, trade)
        elif trade.state is TradeState.SETTLED and trade.taker == me and _is_paid_last(leg):
            assert leg.money_receipt is not None
            who = self._node.names.shown(leg.money_receipt.author)
            thing = thing_called(self._node, leg.lot)
            text = _("{who} has your money for {thing}. You can rate it.", who=who, thing=thing)
            self._tell_step("reminder", leg.lot, leg.money_receipt, text, trade)

    def _tell_yes(self, trade: Trade, reserve: Entry) -> None:
        lot = trade.legs[0].lot
        who, thing = self._node.names.shown(reserve.author), thing_called(self._node, lot)
        text = _("{who} says yes: {thing} is set aside for you.", who=who, thing=thing)
        self._tell_step("yes", lot, reserve, text, trade)

    def _tell_ask(self, trade: Trade, lot: bytes, *, is_agreed: bool) -> None:
        who, thing = self._node.names.shown(trade.taker), thing_called(self._node, lot)
        text = (
            _("{who} has asked for {thing}, and your node has said yes.", who=who, thing=thing)
            if is_agreed
            else _("{who} asks for {thing}.", who=who, thing=thing)
        )
        propose = self._node.chains.reader.record(trade.id)
        if propose is not None and (words := self._node.desk.words(propose)):
            text = f"{text} {words}"
        self._tell_step("ask", lot, trade.propose, text, trade)

    def _tell_step(self, kind: Kind, lot: bytes, by: Entry, text: str, trade: Trade) -> None:
        if self._book.is_news(by.at_ms):
            self._add(notice_id(kind, trade.id), kind, text, by.author, lot, trade.id)

    def _see_ending(self, ending: Ending) -> None:
        if self._book.is_news(ending.at_ms):
            named = notice_id("ended", ending.trade, ending.why)
            self._add(named, "ended", ending.text, ending.author, ending.lot, ending.trade)

    # --- chat messages, bids and quotes ---------------------------------------------------------

    def _hear(self, message: Message) -> None:
        if is_between_devices(message) or not self._book.is_news(message.at_ms):
            return
        lot = self._threads.thing_of(message)
        with use_catalogue(self._language):
            found = self._said(message, lot)
        if found is not None:
            kind, text = found
            trade = message.about if self._threads.is_trade(message.about) else b""
            self._add(notice_id(message.id), kind, text, message.author, lot, trade)

    def _said(self, message: Message, lot: bytes) -> tuple[Kind, str] | None:
        """Return the kind and text of the notification for a message, or None if it needs none."""
        who, thing = self._node.names.shown(message.author), thing_called(self._node, lot)
        match message.body:
            case MessageText(until_ms=int(until_ms)):
                day = show_moment(until_ms, local_zone())
                if self._is_agreed(message, until_ms):
                    return "day", _(
                        "{who} agrees to another day for {thing}: {day}.",
                        who=who,
                        thing=thing,
                        day=day,
                    )
                return "day", _(
                    "{who} asks for another day for {thing}: {day}.", who=who, thing=thing, day=day
                )
            case MessageText(text=text) if message.kind is MessageKind.SAY:
                return "message", _("{who}, about {thing}: {text}", who=who, thing=thing, text=text)
            case Bid(total_minor=minor, currency=currency):
                price = show_money(minor, currency)
                return "price", _(
                    "{who} would give {price} for {thing}.", who=who, price=price, thing=thing
                )
            case Quote(total_minor=minor, currency=currency):
                told = {"who": who, "thing": thing, "price": show_money(minor, currency)}
                if self._is_changed(message):
                    return "price", _(
                        "{who} has changed {thing}, which you asked for. It is {price} now.", **told
                    )
                return "price", _("{who} would take {price} for {thing}.", **told)
            case _:
                return None  # pickup and payment details are part of the acceptance

    def _is_changed(self, quote: Message) -> bool:
        """Return whether a quote reports an offer change since the user's unaccepted proposal."""
        asked = self._node.quotes.asked_before(quote)
        return asked is not None and not any(leg.reserves for leg in asked.legs)

    def _is_agreed(self, message: Message, until_ms: int) -> bool:
        """Return whether a message's new deadline was also requested by another party."""
        try:
            found = self._node.desk.trade(message.about)
        except RefusedError:
            return False
        asked = self._node.another_day.asked(found)
        return any(who != message.author and at_ms == until_ms for who, at_ms in asked.items())

    def _add(
        self, named: str, kind: Kind, text: str, who: bytes, lot: bytes, trade: bytes = b""
    ) -> None:
        first = first_id(self._node.chains, lot).hex()
        now_ms = self._node.clock()
        self._book.add(Notice(named, kind, shortened(text), now_ms, who.hex(), first, trade.hex()))

    # --- other people's offers ------------------------------------------------------------------

    def _see_records(self, records: Sequence[Record]) -> None:
        if any(record.entry.body.stock for record in records) and not self._moved.is_set():
            written_to = {held.message.to for held in self._node.messenger.every()}
            if any(record.entry.author in written_to for record in records):
                self._moved.set()

    def _erase(self, entry: Entry) -> None:
        """Delete notifications that may quote an erased entry, such as a name or a proposal note."""
        self._book.forget(entry.author.hex(), entry.id.hex())
        self._moved.set()

    async def _see_bulk(self, _places: Places) -> None:
        self._moved.set()


def _is_paid_last(leg: Leg) -> bool:
    """Return whether the receipt for a non-zero payment is dated after the goods receipt.

    In that case the trade was not yet settled when the buyer took their last step.
    """
    money, goods = leg.money_receipt, leg.goods_receipt
    return bool(money and goods and uint_fact(money, 1) and money.at_ms > goods.at_ms)


# Notifications about offers that the user has enquired about, and about approaching deadlines.
#
# Both are derived from the current state rather than from events, so changes that happened while
# the node was stopped are not missed. `NoticeStore` drops the duplicates.

OFFER_ENDS_MS: Final = 2 * 24 * 3600 * 1000
"""Milliseconds before one of the user's listings expires at which the user is notified.

Two days is enough for people who check once a day.
"""
ANSWER_DUE_MS: Final = 3 * 3600 * 1000
"""Milliseconds before the deadline for answering a proposal at which the seller is notified.

Three hours leaves an evening to answer.
"""
LOAN_DUE_MS: Final = 24 * 3600 * 1000
"""Milliseconds before a borrowed item is due back at which the borrower is notified.

Returning the item may require a trip.
"""
ASKED_FOR_MS: Final = 30 * 24 * 3600 * 1000
"""Milliseconds after a chat message or bid during which the user is notified of offer changes."""
_ASKED = frozenset({MessageKind.SAY, MessageKind.BID})


def thing_called(node: Participant, lot: bytes) -> str:
    """Return a listing's title in quotation marks, or "something" if it is unavailable.

    The title is taken from this version of the listing, even if it was edited later.
    """
    said = said_in(node.chains.reader.record(lot))
    return _("something") if said is None else f"“{said.name}”"


def things_spoken_of(node: Participant, had: Collection[bytes]) -> Iterator[Notice]:
    """Yield notifications for offers that changed or ended after the user enquired about them.

    An enquiry is a recent chat message or bid, or a pending proposal. Failed proposals are reported
    separately, by `passby.node.trade.failure_notices`.

    Args:
        node: the running node.
        had: original ids of the offers to skip, because the user has already been promised or has
            received the goods.
    """
    me = node.chains.author
    asked = {
        leg.lot
        for trade in node.desk.open_trades()
        if trade.taker == me and trade.state is TradeState.PROPOSED
        for leg in trade.legs
    }
    for first, lot in _spoken_of(node, asked).items():
        if first in had:
            continue
        newest = newest_id(node.chains, node.market, lot)
        if newest != lot:
            yield from _changed(node, first, newest)
        elif lot not in asked and _is_gone(node, lot):
            text = _("{thing} is no longer on offer.", thing=thing_called(node, lot))
            yield _notice(node, "gone", lot, text, first)


def _spoken_of(node: Participant, proposed: Collection[bytes]) -> dict[bytes, bytes]:
    """Return the offers by other people that the user has proposed on or recently written about.

    The result maps each offer's original id to the version that the user last referred to.
    """
    since_ms = node.clock() - ASKED_FOR_MS
    said = [
        held.message
        for held in node.messenger.every()
        if held.message.author == node.chains.author
        and held.message.kind in _ASKED
        and held.message.at_ms >= since_ms
    ]
    about = [message.about for message in sorted(said, key=lambda message: message.at_ms)]
    found: dict[bytes, bytes] = {}
    for lot in dict.fromkeys([*proposed, *reversed(about)]):
        record = node.chains.reader.record(lot)
        if record is None or record.entry.body.type != EntryType.OFFER:
            continue
        if record.entry.author not in node.circle.own:
            found.setdefault(first_id(node.chains, lot), lot)
    return found


def _changed(node: Participant, first: bytes, newest: bytes) -> Iterator[Notice]:
    """Yield a notification with an edited offer's new amount and price, unless it is sold out."""
    lot = node.market.offers.get(newest)
    if lot is None or not lot.remaining:
        return
    text = _(
        "{who} has changed {thing}: {amount} for {price} now.",
        who=node.names.shown(lot.author),
        thing=thing_called(node, newest),
        amount=show_amount(TypedAmount(lot.remaining, lot.unit)),
        price=show_money(lot.price.total_minor(lot.remaining, node.clock()), lot.price.currency),
    )
    yield _notice(node, "changed", newest, text, first)


def _is_gone(node: Participant, lot: bytes) -> bool:
    """Return whether an offer has no stock left, either available, reserved or paused."""
    stock, record = node.chains.reader.lot(lot), node.chains.reader.record(lot)
    if stock is None or record is None or stock.remaining or stock.reserved:
        return False
    last = node.chains.reader.record_at(record.entry.author, stock.last_seq)
    is_adjust = last is not None and last.entry.body.type == EntryType.ADJUST
    return stock.closed or last is None or not (is_adjust and paused_by(last))


def ends_soon(node: Participant) -> Iterator[Notice]:
    """Yield notifications for the user's expiring listings, due answers and due loan returns."""
    now_ms = node.clock()
    for lot in node.market.own(*Side):
        # Skip short-lived listings, whose expiry is no surprise.
        if 0 < lot.until_ms - now_ms <= OFFER_ENDS_MS < (lot.until_ms - lot.at_ms) // 2:
            text = _(
                "{thing} leaves the market on {day}, unless you let it stay.",
                thing=thing_called(node, lot.id),
                day=show_moment(lot.until_ms, local_zone()),
            )
            yield _notice(node, "ends", lot.id, text, str(lot.until_ms))
    for trade in node.desk.open_trades():
        yield from _due(node, trade, now_ms)


def _due(node: Participant, trade: Trade, now_ms: int) -> Iterator[Notice]:
    me = node.chains.author
    if trade.state is TradeState.PROPOSED and trade.taker != me:
        span_ms = trade.respond_by_ms - trade.propose.at_ms
        if 0 < trade.respond_by_ms - now_ms <= ANSWER_DUE_MS < span_ms // 2:
            text = _(
                "{who} waits for your answer about {thing} until {day}.",
                who=node.names.shown(trade.taker),
                thing=thing_called(node, trade.legs[0].lot),
                day=show_moment(trade.respond_by_ms, local_zone()),
            )
            yield _notice(node, "ends", trade.legs[0].lot, text, trade.id, trade=trade.id)
    for leg in trade.legs if trade.taker == me else ():
        back_ms = node.another_day.back_by_ms(trade, leg)
        if back_ms is not None and 0 < back_ms - now_ms <= LOAN_DUE_MS:
            text = _(
                "{thing} is to be back by {day}.",
                thing=thing_called(node, leg.lot),
                day=show_moment(back_ms, local_zone()),
            )
            yield _notice(node, "ends", leg.lot, text, str(back_ms), trade=trade.id)


def _notice(
    node: Participant, kind: Kind, lot: bytes, text: str, *named: bytes | str, trade: bytes = b""
) -> Notice:
    record = node.chains.reader.record(lot)
    return Notice(
        notice_id(kind, lot, *named),
        kind,
        shortened(text),
        node.clock(),
        "" if record is None else record.entry.author.hex(),
        first_id(node.chains, lot).hex(),
        trade.hex(),
    )
