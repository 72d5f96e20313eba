"""Create notifications for the user from trades, messages and approaching deadlines.

The parties to a trade are notified of proposals, acceptances, refusals, requests to reschedule,
chat messages, bids and quotes, and proposals that expire unanswered. Users are not notified of
their own actions.

Events that happened while the node was offline arrive by sync and are notified then. Data that was
already on disk is re-checked after each start.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import islice
from typing import Final

import trio

from passby.ledger.frame_ingest import AffectedRecords
from passby.ledger.open_lots import cell_until, said_in
from passby.node import _wakeups
from passby.node.idle_scheduling import collect_in_slices
from passby.node.market import _retractions
from passby.node.market.ended_listings import ended
from passby.node.market.listing_edit_entries import first_id, newest_id, paused_by
from passby.node.market.passing_requests import is_passing_request
from passby.node.messages import _delivery_wording
from passby.node.messages.message_store import is_between_devices
from passby.node.notifications import (
    _late_purchases,
    _ledger_steps,
    _order_text,
    _stranded_requests,
)
from passby.node.notifications.new_reviews import recent_review_notices, review_notice
from passby.node.notifications.notice_store import (
    NOTICES_KEPT_MAX,
    Kind,
    Notice,
    NoticeStore,
    notice_id,
    shortened,
)
from passby.node.parsing import _stored_money
from passby.node.parsing._message_text import sent_times as _sent_times
from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.display_formatting import moment, money_with_sign, show_amount
from passby.node.parsing.times import local_zone
from passby.node.participant import Participant
from passby.node.storage import _parties
from passby.node.storage.trade_queries import owed_minor, terms_in
from passby.node.trade import _pickup_price, _stranded
from passby.node.trade._model import bundle as _bundle
from passby.node.trade._model import view as _view
from passby.node.trade._model import wording as _wording
from passby.node.trade.conversations import Threads
from passby.node.trade.failed_trade_detection import TradeFailure
from passby.node.trade.limits import LOT_SETTLES_S
from passby.node.trade.replaced_trades import is_negotiated
from passby.node.trust.reputation import is_fulfilled
from passby.protocol import _chat_photos, _single_seller, _trade_events
from passby.protocol.direct_messages import Bid, Message, MessageKind, MessageText, Quote
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import Catalogue, use_catalogue
from passby.protocol.i18n import gettext as _
from passby.protocol.trade import Leg, Trade

NEWS_LOOK_S: Final = 600
"""Minimum seconds between the checks for changes that are not urgent."""
_LOOK_AHEAD_MS: Final = 24 * 3_600_000
"""Longest time between checks. A gap of `OFFER_ENDS_MS` therefore means an absence."""
_EXPIRIES_MAX: Final = 50
"""Number of the most recently published ended listings that are checked after an absence."""
_WITH_AGREEMENT_MS: Final = 2000
"""Milliseconds after a seller's commit within which an address counts as part of the agreement."""


class NotificationProducer:
    """Subscribes to trade, message and ledger events and stores notifications about them."""

    def __init__(
        self, node: Participant, book: NoticeStore, language: Catalogue | None = None
    ) -> None:
        self._node = node
        self._book = book
        self._language = language
        self._retractions = node.part(_retractions.Retractions)
        self._conversations = Threads(
            node.chains, node.messenger, node.market, _first_id=self._retractions.first_id
        )
        self._purchased_offers: dict[bytes, list[bytes]] = {}
        """Maps the id of each accepted purchase of the user to the original ids of its offers."""
        self._late_purchases = _late_purchases.LatePurchases(node, book)
        self._checked_ms = 0
        self._changed = _wakeups.Wakeup()
        """Set by anything that can affect a check, or that leaves the store unsaved."""
        self._moved = _wakeups.Wakeup()
        """Set in addition when other people's offers may have changed, for an early check."""
        self._has_moved = False
        node.chains.on_heads(self._changed.set)
        node.market.on_added(self._changed.set)
        node.market.changed.on_left(self._changed.set)
        node.messenger.on_stored(self._changed.set)
        node.trading.own_trades.on_trade(self._changed.set)
        node.blocked_authors.on_changed(self._changed.set)
        book._on_unsaved(self._changed.set)  # noqa: SLF001 - not public
        node.trading.own_trades.on_trade(self.see_trade)
        node.chains.on_revoked(self._on_revoked)
        node.trading.failed_trades.on_ended(self._on_ending)
        node.messenger.on_heard(self._on_message)
        node.chains.on_records(self._on_records)
        node.chains.on_bulk(self._on_bulk_ingest)
        node.chains.on_erased(self._on_erased)
        self._retractions.before_erasing(self._forget_listings)

    async def run(self) -> None:
        """Notify of unread messages, then of offer changes and deadlines, until cancelled."""
        for stored in sorted(self._node.messenger.every(), key=lambda stored: stored.message.at_ms):
            if stored.unread:
                self._on_message(stored.message)
        while True:
            started_ms = self._node.clock()
            if not self._node.market.is_whole:
                self._changed.set()
            await self._add_state_notices()
            await self._book.try_save()
            rested_s = trio.current_time() + NEWS_LOOK_S
            due_ms = _next_reminder_ms(self._node, started_ms)
            await self._changed.wait_until(self._node.clock, due_ms)
            await self._moved.wait_until(self._node.clock, due_ms, rested_s)
            await trio.sleep(LOT_SETTLES_S)
            self._moved, self._has_moved = _wakeups.Wakeup(), False

    def _check_soon(self) -> None:
        self._has_moved = True
        self._moved.set()
        self._changed.set()

    async def _add_state_notices(self) -> None:
        with use_catalogue(self._language):
            for notice in (
                *things_spoken_of(self._node, set().union(*self._purchased_offers.values())),
                *await collect_in_slices(ends_soon(self._node)),
                *self._missed_expiries(),
                *recent_review_notices(self._node, self._book),
            ):
                self._book.add(notice)

    def _missed_expiries(self) -> Iterator[Notice]:
        """After an absence, yield the user's listings that have expired without a warning."""
        node, last_ms, self._checked_ms = self._node, self._checked_ms, self._node.clock()
        if self._checked_ms - last_ms < OFFER_ENDS_MS:
            return
        for listing in islice(ended(node.chains, self._checked_ms), _EXPIRIES_MAX):
            record = node.chains.reader.record(node.own_offers.newest(listing.first))
            if listing.why != "over" or record is None or node.recurring_offers.of(listing.first):
                continue
            lot, until_ms = record.entry.id, cell_until(record)[1]
            if (
                self._book.is_missed(until_ms)
                and (until_ms - record.entry.at_ms) // 2 > OFFER_ENDS_MS
            ):
                text = _("Your listing {thing} has expired.", thing=quoted_title(node, lot))
                # This has the id of the warning, so the user gets only one of the two.
                yield _make_notice(node, "ends", lot, text, str(until_ms))

    # --- trades ------------------------------------------------------------------------------

    def _on_revoked(self, device: bytes) -> None:
        for trade in self._node.trading.device_takeover.unfinished_trades(device):
            self._notify_if_stranded(trade)

    def _notify_if_stranded(self, trade: Trade) -> None:
        with use_catalogue(self._language):
            title_of = partial(quoted_title, self._node)
            if notice := _stranded_requests.notice_for(self._node, trade, title_of):
                self._book.add(notice)

    def see_trade(self, trade: Trade) -> None:
        """Handle a trade update: notify the seller of a proposal, or the buyer of its acceptance.

        Also reminds the user to offer returned goods again, or to rate a purchase that the seller's
        payment receipt has settled. Proposals from blocked buyers and events that are too old (see
        `NoticeStore.is_news`) are not notified.
        """
        me = _parties.own_party(self._node.chains, trade)
        is_promised = not trade.cancel and all(
            leg.reserve and not (leg.release or leg.returned) for leg in trade.legs
        )
        if trade.taker == me and is_promised:
            self._purchased_offers[trade.id] = [
                first_id(self._node.chains, leg.lot) for leg in trade.legs
            ]
        else:
            self._purchased_offers.pop(trade.id, None)
        with use_catalogue(self._language):
            self._late_purchases.see_trade(trade, partial(quoted_title, self._node))
        self._notify_if_stranded(trade)
        if not self._is_step_news(_ledger_steps.last_activity_ms(trade)):
            return
        view = self._node.trading.views.of(trade)
        if view.stage not in ("request", "ended"):
            self._retract_endings(trade.id, "unanswered", "gone", "missed")
        seen_ms, trade_id = _ledger_steps.last_own_step_ms(view), trade.id.hex()
        self._book.mark_read(
            notice.id
            for notice in self._book.latest()
            if notice.unread_in and notice.trade == trade_id and notice.at_ms < seen_ms
        )
        if view.local.is_complete:
            with use_catalogue(self._language):
                self._notify_handshake(view)
                self._notify_later_steps(view)

    def _is_step_news(self, at_ms: int) -> bool:
        return self._book.is_news(at_ms) or self._book.is_missed(at_ms)

    def _notify_handshake(self, view: _view.View) -> None:
        trade, me = view.agreement.trade, view.local.me
        is_agreed = view.status in ("accepted", "ready", "rescheduled")
        if trade.taker == me:
            reserves = [leg.reserve for leg in trade.legs if leg.reserve and leg.lister != me]
            is_too_late = (
                trade.confirm is None
                and self._node.clock() > _single_seller.pickup_deadline_ms(trade)
            )
            if is_agreed and reserves and not is_too_late:
                self._notify_accepted(trade, reserves[-1])
        # A request that another device has answered was probably answered by the user.
        elif view.stage == "request" or (is_agreed and me == self._node.chains.author):
            own_leg = next((leg for leg in trade.legs if leg.lister == me), None)
            # A private request is reported again once its buyer is known.
            is_shown = not view.local.is_buyer_blocked
            if own_leg is not None and is_shown and not self._node.blocked_authors.has(trade.taker):
                self._notify_proposal(trade, own_leg.lot, is_agreed=is_agreed)

    def _notify_later_steps(self, view: _view.View) -> None:
        """Notify of handovers, receipts and returns. Routine ones are not pushed to the user."""
        trade, leg, names = view.agreement.trade, view.agreement.leg, self._node.names
        title, reminded_of = _trade_title(self._node, trade, leg.lot), None
        if leg.returned and view.status == "returned" and "putback" in view.own_actions:
            text = _("{thing} has been returned. You can relist it whenever you like.", thing=title)
            self._notify_step("reminder", leg.lot, leg.returned, text, trade)
        elif (
            leg.money_receipt
            and is_fulfilled(trade)
            and not leg.returned
            and trade.taker == view.local.me
            and _is_paid_last(leg)
        ):
            text = _(
                "{who} received your payment for {thing}. You can now leave a review.",
                who=names.shown(leg.money_receipt.author),
                thing=title,
            )
            self._notify_step("reminder", leg.lot, leg.money_receipt, text, trade)
        if self._book.knows(notice_id("reminder", trade.id)):
            reminded_of = "paid" if trade.taker == view.local.me else "returned"
        seen_ms = _ledger_steps.last_own_step_ms(view)
        for step in _ledger_steps.steps_of_others(view, title, names.shown):
            is_answered = step.at_ms < seen_ms and view.local.me != self._node.chains.author
            if step.key != reminded_of and self._book.is_missed(step.at_ms) and not is_answered:
                self._add(
                    notice_id(step.key, trade.id, step.party),
                    "message",
                    step.text,
                    step.party,
                    leg.lot,
                    trade.id,
                    is_step=True,
                    is_quiet=step.key != "disputed",
                )
        if (missed := _ledger_steps.missed_pickup(view, title)) and self._book.is_missed(
            missed.at_ms
        ):
            self._add(
                notice_id("ended", trade.id, missed.key),
                "ended",
                missed.text,
                missed.party,
                leg.lot,
                trade.id,
                is_step=True,
            )

    def _notify_accepted(self, trade: Trade, reserve: Entry) -> None:
        lot = trade.legs[0].lot
        seller_name, title = self._node.names.shown(reserve.author), self._ordered(trade, lot)
        text = _(
            "{who} accepted your request. {thing} is reserved for you.",
            who=seller_name,
            thing=title,
        )
        if _stranded.predecessor_of(self._node.chains, trade, self._node.clock()):
            text = _(
                "You have a new pickup code for {thing}, and the old one no longer works. Your"
                " trade with {who} continues on the same terms.",
                who=seller_name,
                thing=title,
            )
        elif price := self._negotiated_price(trade):
            text = _(
                "{who} accepted at {price}. {thing} is reserved for you.",
                who=seller_name,
                price=price,
                thing=title,
            )
        else:
            text = _order_text.with_total(text, self._node.chains, trade)
        self._notify_step("yes", lot, reserve, text, trade)

    def _ordered(self, trade: Trade, lot: bytes) -> str:
        if bundle := _bundle_title(self._node, trade):
            return bundle
        amount = next(leg.amount for leg in trade.legs if leg.lot == lot)
        title = quoted_title(self._node, lot)
        return _order_text.with_quantity(title, self._node.chains, lot, amount)

    def _negotiated_price(self, trade: Trade) -> str:
        """Return the formatted price of a trade if it was negotiated, or else ""."""
        terms = terms_in(self._node.chains, trade)
        if terms is None or not is_negotiated(self._node.chains, trade):
            return ""
        return money_with_sign(terms.lots[0].total_minor, terms.lots[0].currency)

    def _notify_proposal(self, trade: Trade, lot: bytes, *, is_agreed: bool) -> None:
        chains = self._node.chains
        # A continuation is news only while it waits for this device's answer.
        if (is_agreed or trade.legs[0].lister != chains.author) and (
            _stranded.predecessor_of(chains, trade, self._node.clock())
        ):
            self._book.retract(notice_id("ask", trade.id))
            return
        buyer_name, title = self._node.names.shown(trade.taker), self._ordered(trade, lot)
        text = (
            _(
                "{who} requested {thing}. The request was accepted automatically.",
                who=buyer_name,
                thing=title,
            )
            if is_agreed
            else _("{who} requested {thing}.", who=buyer_name, thing=title)
        )
        if is_agreed and (price := self._negotiated_price(trade)):
            text = _(
                "{who} agreed to {price} for {thing}.", who=buyer_name, price=price, thing=title
            )
        elif _pickup_price.totals(self._node.chains, trade) and (
            terms := terms_in(self._node.chains, trade)
        ):
            price = money_with_sign(terms.lots[0].total_minor, terms.lots[0].currency)
            text += " " + _("The price at pickup is {price}.", price=price)
        else:
            text = _order_text.with_total(text, self._node.chains, trade)
        propose = self._node.chains.reader.record(trade.id)
        if propose is not None and (note := self._node.trading.trade_service.words(propose)):
            text = f"{text} {note}"
        self._notify_step("ask", lot, trade.propose, text, trade)

    def _notify_step(self, kind: Kind, lot: bytes, entry: Entry, text: str, trade: Trade) -> None:
        if self._is_step_news(entry.at_ms):
            author = trade.author_of(entry)
            self._add(notice_id(kind, trade.id), kind, text, author, lot, trade.id, is_step=True)

    def _retract_endings(self, trade_id: bytes, *reasons: str) -> None:
        """Retract the notifications of a failure that later entries have disproved."""
        for why in reasons:
            self._book.retract(notice_id("ended", trade_id, why), can_recur=True)

    def _on_ending(self, ending: TradeFailure) -> None:
        why = "unconfirmed" if ending.author in self._node.web_of_trust.own else ending.why
        if why != "unanswered":
            self._retract_endings(ending.trade, "unanswered")
        if self._is_step_news(ending.at_ms) and not self._is_replaced(ending.trade):
            notification_id = notice_id("ended", ending.trade, why)
            self._add(
                notification_id,
                "ended",
                ending.text,
                ending.author,
                ending.lot,
                ending.trade,
                is_step=True,
            )

    def _is_replaced(self, trade_id: bytes) -> bool:
        """Return whether a trade ends only because it continues on a party's new device."""
        node = self._node
        with suppress(RefusedError):
            trade = node.trading.trade_service.trade(trade_id)
            return _stranded.is_replaced(node.chains, trade, node.clock())
        return False

    # --- chat messages, bids and quotes ---------------------------------------------------------

    def _on_message(self, message: Message) -> None:
        is_news = self._is_step_news if _trade_events.is_event(message) else self._book.is_news
        if (
            is_between_devices(message)
            or _trade_events.is_restated(message)
            or not is_news(message.at_ms)
        ):
            return
        lot = self._conversations.thing_of(message)
        with use_catalogue(self._language):
            kind_and_text = self._describe_message(message, lot)
        if kind_and_text is not None:
            kind, text = kind_and_text
            trade = message.about if self._conversations.is_trade(message.about) else b""
            is_bid = isinstance(message.body, Bid)
            command = f"passby accept {message.id.hex()[:8]}" if is_bid else ""
            if message.kind is MessageKind.PLACE:
                command = f"passby trade show {trade.hex()[:8]}"
            self._add(notice_id(message.id), kind, text, message.author, lot, trade, command)

    def _subject(self, message: Message, lot: bytes) -> str:
        """Return a message's subject: a listing, a bid's quantity of it, or a bundle."""
        node = self._node
        title = quoted_title(node, newest_id(node.chains, node.market, lot))
        if isinstance(body := message.body, Bid | Quote):
            offer = body.lot if isinstance(body, Quote) else message.about
            return _order_text.with_quantity(title, node.chains, offer, body.amount)
        if self._conversations.is_trade(message.about):
            with suppress(RefusedError):
                return _bundle_title(node, node.trading.trade_service.trade(message.about)) or title
        return title

    def _describe_message(self, message: Message, lot: bytes) -> tuple[Kind, str] | None:
        """Return the kind and text of the notification for a message, or None if it needs none."""
        sender_name, title = self._node.names.shown(message.author), self._subject(message, lot)
        match message.body:
            case MessageText(until_ms=int(until_ms)):
                day = moment(until_ms, local_zone())
                if self._confirms_new_deadline(message, until_ms):
                    return "day", _(
                        "{who} agreed to the new date for {thing}: {day}.",
                        who=sender_name,
                        thing=title,
                        day=day,
                    )
                return "day", _(
                    "{who} suggested a new date for {thing}: {day}.",
                    who=sender_name,
                    thing=title,
                    day=day,
                )
            case MessageText() if event := _wording.describe_message(message.body):
                return "message", _(
                    "Update from {who} about {thing}: {text}",
                    who=sender_name,
                    thing=title,
                    text=event,
                )
            case MessageText(text=text) if message.kind is MessageKind.SAY:
                if _chat_photos.photo_in(message):
                    text = _delivery_wording.photo_summary(_chat_photos.caption_in(text))
                return "message", _(
                    "Message from {who} about {thing}: {text}",
                    who=sender_name,
                    thing=title,
                    text=_sent_times.localised(text),
                )
            case MessageText() if self._is_late_address(message):
                return "message", _(
                    "{who} has sent the pickup address for {thing}.", who=sender_name, thing=title
                )
            case Bid(total_minor=minor, currency=currency, text=note):
                summary = _(
                    "{who} offered {price} for {thing}.",
                    who=sender_name,
                    price=_stored_money.price(minor, currency),
                    thing=title,
                )
                return "price", f"{summary} {_sent_times.localised(note)}" if note else summary
            case Quote(total_minor=minor, currency=currency):
                fields = {
                    "who": sender_name,
                    "thing": title,
                    "price": _stored_money.price(minor, currency),
                }
                if self._is_taken_automatically(message):
                    return None  # the acceptance of the new request follows
                if self._reports_offer_change(message):
                    if self._has_requested_price(message):
                        return "price", _(
                            "{who} changed the details of {thing} after you requested it."
                            " Please check the listing.",
                            who=sender_name,
                            thing=title,
                        )
                    return "price", _(
                        "{who} updated {thing} after you requested it. The price is now {price}.",
                        **fields,
                    )
                return "price", _order_text.quote_text(self._node, message, **fields)
            case _:
                return None  # pickup and payment details are part of the acceptance

    def _is_late_address(self, message: Message) -> bool:
        """Return whether a message is a pickup address that did not come with the agreement."""
        if message.kind is not MessageKind.PLACE or not self._conversations.is_trade(message.about):
            return False
        trade = self._node.trading.trade_service.trade(message.about)
        # Both times are by the sender's clock.
        is_single = _single_seller.has_single_seller(trade)
        steps = [
            leg.commit or (leg.reserve if is_single else None)
            for leg in trade.legs
            if leg.lister == message.author
        ]
        return any(message.at_ms > step.at_ms + _WITH_AGREEMENT_MS for step in steps if step)

    def _reports_offer_change(self, quote: Message) -> bool:
        """Return whether a price quote reports that an offer changed after the user proposed on it.

        Only a proposal that has not been accepted counts.
        """
        earlier_trade = self._node.trading.quotes.asked_before(quote)
        return earlier_trade is not None and not any(
            leg.reserves or (isinstance(quote.body, Quote) and leg.lot == quote.body.lot)
            for leg in earlier_trade.legs
        )

    def _has_requested_price(self, quote: Message) -> bool:
        """Return whether a quote repeats the quantity and total of the user's proposal."""
        request, body = self._node.trading.quotes.asked_before(quote), quote.body
        if request is None or not isinstance(body, Quote):
            return False
        terms = terms_in(self._node.chains, request)
        return terms is not None and any(
            (lot.amount, lot.total_minor, lot.currency)
            == (body.amount, body.total_minor, body.currency)
            for lot in terms.lots
        )

    def _is_taken_automatically(self, quote: Message) -> bool:
        """Return whether a quote only lowers the price of the user's unanswered proposal."""
        request, body = self._node.trading.quotes.asked_before(quote), quote.body
        if request is None or not isinstance(body, Quote) or body.text is not None:
            return False
        leg = request.legs[0]
        is_same = len(request.legs) == 1 and (leg.lot, leg.amount) == (body.lot, body.amount)
        return is_same and body.total_minor < owed_minor(self._node.chains, request, leg)

    def _confirms_new_deadline(self, message: Message, until_ms: int) -> bool:
        """Return whether another party to the trade also requested the deadline in this message."""
        try:
            trade = self._node.trading.trade_service.trade(message.about)
        except RefusedError:
            return False
        requested_deadlines = self._node.trading.rescheduler.asked(trade)
        return any(
            party != _parties.party_of(self._node.chains, message.author, trade.parties())
            and at_ms == until_ms
            for party, at_ms in requested_deadlines.items()
        )

    def _add(
        self,
        notification_id: str,
        kind: Kind,
        text: str,
        author: bytes,
        lot: bytes,
        trade: bytes = b"",
        command: str = "",
        *,
        is_step: bool = False,
        is_quiet: bool = False,
    ) -> None:
        if self._book.knows(notification_id):
            return
        is_unread = is_step and author not in self._node.web_of_trust.own
        original_id = first_id(self._node.chains, lot).hex()
        now_ms = self._node.clock()
        self._book.add(
            Notice(
                notification_id,
                kind,
                shortened(text),
                now_ms,
                author.hex(),
                original_id,
                trade.hex(),
                command=f"passby trade show {trade.hex()[:8]}" if kind == "yes" else command,
                told=is_quiet,
                unread_in=self._conversations.about(trade, author) if is_unread else "",
            )
        )

    # --- other people's offers ------------------------------------------------------------------

    def _on_records(self, records: Sequence[Record]) -> None:
        for entry in (record.entry for record in records):
            if entry.body.type == EntryType.RATING:
                with use_catalogue(self._language):
                    rater = self._node.chains.private_trades.device_behind(entry.author)
                    notice = review_notice(self._node, self._book, entry.body.refs[0], rater)
                if notice is not None:
                    self._book.add(notice)
        if any(record.entry.body.stock for record in records) and not self._has_moved:
            recipients = {stored.message.to for stored in self._node.messenger.every()}
            if any(record.entry.author in recipients for record in records):
                self._check_soon()

    def _on_erased(self, entry: Entry) -> None:
        """Delete notifications that may quote an erased entry, such as a name or a note."""
        if not self._retractions.is_erasing(entry.id):
            self._book.forget(entry.author.hex(), entry.id.hex())
        self._check_soon()

    async def _forget_listings(self, listings: Sequence[Record]) -> None:
        ids = {listing.entry.id for listing in listings}
        ids |= {first_id(self._node.chains, lot) for lot in ids}
        authors = {listing.entry.author.hex() for listing in listings}
        self._book.forget_listings(authors, {lot.hex() for lot in ids})
        await self._book.try_save()

    async def _on_bulk_ingest(self, _places: AffectedRecords) -> None:
        self._check_soon()


def _is_paid_last(leg: Leg) -> bool:
    """Return whether a trade leg's payment receipt is dated after its goods receipt.

    Only a non-zero payment counts. In that case the trade was not yet settled when the buyer
    confirmed receiving the goods.
    """
    money, goods = leg.money_receipt, leg.goods_receipt
    return bool(money and goods and leg.paid_minor and money.at_ms > goods.at_ms)


# Notifications about offers that the user has enquired about, and about approaching deadlines.
#
# Both are derived from the current state rather than from events, so changes that happened while
# the node was stopped are not missed. `NoticeStore` drops the duplicates.

OFFER_ENDS_MS: Final = 2 * 24 * 3600 * 1000
"""Milliseconds before one of the user's listings expires at which the user is notified.

Two days is enough for people who check once a day. Listings that run for no more than twice this
time get no notification.
"""
ANSWER_DUE_MS: Final = 3 * 3600 * 1000
"""Milliseconds before the deadline for answering a proposal at which the seller is notified.

Three hours leaves an evening to answer. Proposals that allow no more than twice this time get no
reminder.
"""
LOAN_DUE_MS: Final = 24 * 3600 * 1000
"""Milliseconds before a borrowed item is due back at which the borrower is notified.

Returning the item may require a trip.
"""
ASKED_FOR_MS: Final = 30 * 24 * 3600 * 1000
"""Milliseconds after a chat message or bid during which the user is notified of offer changes."""
_ENQUIRY_KINDS = frozenset({MessageKind.SAY, MessageKind.BID})


def quoted_title(node: Participant, lot: bytes) -> str:
    """Return a listing's title in quotation marks, or "something" if it is unavailable.

    The title is taken from this version of the listing, even if it was edited later.
    """
    listing = said_in(node.chains.reader.record(lot))
    return _("something") if listing is None else f"“{listing.name}”"


def _bundle_title(node: Participant, trade: Trade) -> str:
    """Return the items and total of a bundle or of several own offers, or else ""."""
    if not trade.legs[1:]:
        return ""
    view = node.trading.views.of(trade)
    return _bundle.title_in(view.agreement, view.local.me)


def _trade_title(node: Participant, trade: Trade, lot: bytes) -> str:
    return _bundle_title(node, trade) or quoted_title(node, lot)


def things_spoken_of(node: Participant, had: Collection[bytes]) -> Iterator[Notice]:
    """Yield notifications for offers that changed or ended after the user enquired about them.

    An enquiry is a recent chat message or bid, or a pending proposal. Failed proposals are reported
    separately, by `passby.node.trade.failed_trade_detection`.

    Args:
        node: the running node.
        had: original ids of the offers to skip, because the user has already been promised or has
            received the goods.
    """
    me = node.chains.author
    proposed_lots = {
        leg.lot
        for trade in node.trading.trade_service.open_trades()
        if trade.taker == me and node.trading.views.of(trade).stage == "request"
        for leg in trade.legs
    }
    for original_id, lot in _enquired_offers(node, proposed_lots).items():
        if original_id in had:
            continue
        newest = newest_id(node.chains, node.market, lot)
        if newest != lot:
            yield from _offer_change_notices(node, original_id, newest)
        elif lot not in proposed_lots and _is_gone(node, lot):
            text = (
                _("{thing} is no longer available.", thing=quoted_title(node, lot))
                if said_in(node.chains.reader.record(lot))
                else _("A listing you asked about is no longer available.")
            )
            yield _make_notice(node, "gone", lot, text, original_id)


def _enquired_offers(node: Participant, proposed: Collection[bytes]) -> dict[bytes, bytes]:
    """Return the offers by other people that the user has proposed on or recently written about.

    The result maps each offer's original id to the version that the user last referred to.
    """
    since_ms = node.clock() - ASKED_FOR_MS
    enquiries = [
        stored.message
        for stored in node.messenger.every()
        if stored.message.author == node.chains.author
        and stored.message.kind in _ENQUIRY_KINDS
        and stored.message.at_ms >= since_ms
    ]
    subject_ids = [
        message.about for message in sorted(enquiries, key=lambda message: message.at_ms)
    ]
    lots_by_original_id: dict[bytes, bytes] = {}
    for lot in dict.fromkeys([*proposed, *reversed(subject_ids)]):
        record = node.chains.reader.record(lot)
        if record is None or record.entry.body.type != EntryType.OFFER:
            continue
        if record.entry.author not in node.web_of_trust.own:
            lots_by_original_id.setdefault(first_id(node.chains, lot), lot)
    return lots_by_original_id


def _offer_change_notices(node: Participant, original_id: bytes, newest: bytes) -> Iterator[Notice]:
    """Yield a notification with an edited offer's new amount and price, if it is available."""
    lot = node.market.offers.get(newest)
    if lot is None or not lot.remaining:
        return
    title = quoted_title(node, newest)
    text = _order_text.price_drop(title, node.chains, newest, lot.remaining, node.clock()) or _(
        "{who} updated {thing}: now {amount} for {price}.",
        who=node.names.shown(lot.author),
        thing=title,
        amount=show_amount(TypedAmount(lot.remaining, lot.unit)),
        price=money_with_sign(
            lot.price.total_minor(lot.remaining, node.clock()), lot.price.currency
        ),
    )
    yield _make_notice(node, "changed", newest, text, original_id)


def _is_gone(node: Participant, lot: bytes) -> bool:
    """Return whether an offer has no stock left, either available, reserved or paused."""
    stock, record = node.chains.reader.lot(lot), node.chains.reader.record(lot)
    if stock is None or record is None or stock.remaining or stock.reserved:
        return False
    last_record = node.chains.reader.record_at(record.entry.author, stock.last_seq)
    is_adjust = last_record is not None and last_record.entry.body.type == EntryType.ADJUST
    return stock.closed or last_record is None or not (is_adjust and paused_by(last_record))


def ends_soon(node: Participant) -> Iterator[Notice]:
    """Yield reminders of the user's approaching deadlines.

    These are listings that expire soon, proposals that the user must answer soon, and borrowed
    items that are due back soon.
    """
    now_ms = node.clock()
    expiring = (
        lot
        for lot in node.market.own_expiring(now_ms, now_ms + OFFER_ENDS_MS)
        # A passing request ends with its trip, and a short-lived listing's expiry is no surprise.
        if not is_passing_request(lot) and (lot.until_ms - lot.at_ms) // 2 > OFFER_ENDS_MS
    )
    # More would only push each other out of the store, and then be notified again and again.
    for lot in islice(expiring, NOTICES_KEPT_MAX):
        text = _(
            "Your listing {thing} expires on {day} unless you extend it.",
            thing=quoted_title(node, lot.id),
            day=moment(lot.until_ms, local_zone()),
        )
        yield _make_notice(node, "ends", lot.id, text, str(lot.until_ms))
    for trade in node.trading.own_trades.open():
        yield from _deadline_notices(node, trade, now_ms)


def _next_reminder_ms(node: Participant, now_ms: int) -> int:
    """Return when `ends_soon` may next yield more than at `now_ms`, within `_LOOK_AHEAD_MS`."""
    after_ms = now_ms + OFFER_ENDS_MS
    expiring = node.market.own_expiring(after_ms, after_ms + _LOOK_AHEAD_MS)
    times_ms = [lot.until_ms - OFFER_ENDS_MS for lot in islice(expiring, NOTICES_KEPT_MAX)]
    if len(times_ms) == NOTICES_KEPT_MAX:
        times_ms = [now_ms + NEWS_LOOK_S * 1000]  # cheaper than reading all of a shop's listings
    for trade in node.trading.own_trades.open():
        back_by_ms = node.trading.views.of(trade).agreement.dates.back_by_ms
        times_ms.append(trade.respond_by_ms - ANSWER_DUE_MS)
        times_ms.extend(due_ms - LOAN_DUE_MS for due_ms in back_by_ms.values())
    return min([now_ms + _LOOK_AHEAD_MS, *(at_ms for at_ms in times_ms if at_ms > now_ms)])


def _deadline_notices(node: Participant, trade: Trade, now_ms: int) -> Iterator[Notice]:
    view = node.trading.views.of(trade)
    me = view.local.me
    if view.stage == "request" and "accept" in view.own_actions:
        span_ms = trade.respond_by_ms - trade.propose.at_ms
        if 0 < trade.respond_by_ms - now_ms <= ANSWER_DUE_MS < span_ms // 2:
            text = _(
                "{who} is waiting for your reply about {thing}. Please respond by {day}.",
                who=node.names.shown(trade.taker),
                thing=_trade_title(node, trade, trade.legs[0].lot),
                day=moment(trade.respond_by_ms, local_zone()),
            )
            yield _make_notice(node, "ends", trade.legs[0].lot, text, trade.id, trade=trade.id)
    for leg in trade.legs if trade.taker == me else ():
        due_ms = view.agreement.dates.back_by_ms.get(leg.number)
        if due_ms is not None and 0 < due_ms - now_ms <= LOAN_DUE_MS:
            text = _(
                "{thing} is due back by {day}.",
                thing=quoted_title(node, leg.lot),
                day=moment(due_ms, local_zone()),
            )
            yield _make_notice(node, "ends", leg.lot, text, str(due_ms), trade=trade.id)


def _make_notice(
    node: Participant, kind: Kind, lot: bytes, text: str, *id_parts: bytes | str, trade: bytes = b""
) -> Notice:
    record = node.chains.reader.record(lot)
    return Notice(
        notice_id(kind, lot, *id_parts),
        kind,
        shortened(text),
        node.clock(),
        "" if record is None else record.entry.author.hex(),
        first_id(node.chains, lot).hex(),
        trade.hex(),
    )
