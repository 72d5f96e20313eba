"""API routes for chat messages, bids, quotes and payment details."""

from __future__ import annotations

import dataclasses
from functools import cache
from itertools import islice
from typing import Final

import msgspec

from passby.geo.lexicon.classify import SURE
from passby.ledger.open_lots import said_in
from passby.node.api import _chat_photos, _delivery_wait
from passby.node.api.ledger import find_lot
from passby.node.api.limits import ANSWER_AWAITED_MAX_S
from passby.node.api.message_types import (
    DeletedThread,
    MessageContent,
    MessageJson,
    QuotesAndBids,
    ThreadJson,
    ThreadList,
)
from passby.node.api.route_registration import ApiComponent
from passby.node.api.trade_types import PaymentDetails
from passby.node.feature import route
from passby.node.market import _retractions
from passby.node.market.find_lots import share_of
from passby.node.market.listing import ListingWindow
from passby.node.messages import _deletions, _request_receipts
from passby.node.messages.message_store import TRANSIENT_KINDS, StoredMessage, is_between_devices
from passby.node.notifications.notice_store import Notice, NoticeStore
from passby.node.parsing._message_text import sent_times as _sent_times
from passby.node.parsing.bank_transfer import epc_code
from passby.node.parsing.json_value import Latitude, Longitude, to_jsonable
from passby.node.participant import Participant
from passby.node.storage.trade_queries import (
    is_lent,
    offer_of,
    parties_of,
    proposed_since,
    readers_for,
    speaks_for,
)
from passby.node.trade._model import wording as _wording
from passby.node.trade.conversations import Thread, Threads
from passby.node.trade.limits import QUOTE_FOR_S
from passby.node.trade.shown_terms_check import SeenLots, check_seen, seen_of
from passby.protocol.direct_messages import Bid, MessageKind, MessageText, Payment, Quote
from passby.protocol.entry import Record
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.payloads import Offer, Request, Window, plain_text
from passby.protocol.text_folding import folded
from passby.protocol.trade import Trade

_CHAT_KINDS: Final = ("message", "price", "changed", "gone")
"""The kinds of notification that belong to a conversation even if it has no trade."""
_RECENT_TRADES_MS: Final = 30 * 24 * 3_600_000
"""How long after its request an ended trade without messages is listed as a conversation."""
_RECENT_TRADES_MAX: Final = 60
"""Maximum number of such trades, which is as many conversations as the inbox shows."""


class QuoteBody(msgspec.Struct, forbid_unknown_fields=True):
    """A price that you promise one person for one of your offers.

    Attributes:
        about: The id of the person's request, or of your offer if they have bid on it.
        lot: The id of your offer.
        total_minor: The total price.
        amount: The amount that the price is for.
        valid_within_s: How long the quote is valid, up to 30 days. The default is a week.
        text: A message to the recipient.
        at: The exact location of the goods, as `[latitude, longitude]`. Only the recipient sees it.
        window: The period in which you can meet for the handover.
        to: The name or key of the bidder to respond to. The default is the most recent bidder.
        seen: The terms of the request or bid that you showed to the user. The request fails with
            status 412 if they have become worse.
    """

    about: str
    lot: str
    total_minor: int
    amount: int | None = None
    valid_within_s: int = QUOTE_FOR_S
    text: str | None = None
    at: tuple[Latitude, Longitude] | None = None
    window: ListingWindow | None = None
    to: str | None = None
    seen: SeenLots = []


class BidBody(msgspec.Struct, forbid_unknown_fields=True):
    """The price that you are willing to pay for an offer.

    Attributes:
        lot: The offer's id.
        total_minor, currency: The total price that you bid. The default is the asking price.
        amount: The amount that you want. The default is as much as one person may take.
        text: A message to the seller.
        seen: The terms of the offer that you showed to the user, at its asking price. The request
            fails with status 412 if they have become worse, or if the bid exceeds a lowered price.
        handover_until_ms: The pickup time for the trade that results from this bid.
    """

    lot: str
    total_minor: int | None = None
    currency: str | None = None
    amount: int | None = None
    text: str | None = None
    seen: SeenLots = []
    handover_until_ms: int | None = None


class MessagesApi(ApiComponent):
    """Routes for buyers' bids and sellers' quotes, plus trade chat and payment helpers."""

    async def say(
        self,
        trade_id: bytes,
        text: str,
        refunded_minor: int | None = None,
        paid_minor: int | None = None,
    ) -> None:
        """Send a chat message to the other parties of a trade of any of the user's devices.

        Args:
            trade_id: the ID of the trade.
            text: the message.
            refunded_minor: the total that the user has refunded so far, in minor units.
            paid_minor: the sum that the user claims to have paid, in minor units.
        """
        cleaned = plain_text(text)
        if not cleaned:
            raise UsageError(
                "The message is empty.", 'passby message send TRADE "I am at the gate"'
            )
        node = self._node
        parties = parties_of(node.chains, trade_id)
        if not speaks_for(node.chains, node.chains.author, parties):
            raise RefusedError("You are not involved in this trade.")
        others = parties - node.web_of_trust.own or parties - {node.chains.author}
        if not others:
            raise RefusedError("Nobody else is involved in this trade.")
        recipients = {
            recipient for party in others for recipient in readers_for(node.chains, party)
        }
        # A party who wrote from another of their devices gets the reply on that device too.
        senders = {
            stored.message.author
            for stored in node.messenger.about(trade_id)
            if stored.state == "in"
        }
        recipients |= {
            device
            for device in senders - node.web_of_trust.own
            if not node.chains.is_closed(device)
        }
        body = MessageText(cleaned, refunded_minor=refunded_minor, paid_minor=paid_minor)
        sent = [
            node.messenger.send(to, MessageKind.SAY, trade_id, body) for to in sorted(recipients)
        ]
        for message in sent[:1]:
            await _delivery_wait.first_attempt(node, message)

    def about(self, subject: bytes) -> list[MessageJson]:
        """Return the messages about a trade or listing as JSON, oldest first.

        Omits control messages between the user's own devices, and deleted chat messages.
        """
        deleted = self._node.part(_deletions.Deletions)
        return [
            self.shown(stored)
            for stored in self._node.messenger.about(subject)
            if not is_between_devices(stored.message)
            and not (stored.message.kind is MessageKind.SAY and stored.message.id in deleted)
        ]

    def shown(self, held: StoredMessage) -> MessageJson:
        message, names = held.message, self._node.names
        is_incoming = held.state in {"in", "done"}
        other = message.author if is_incoming else message.to
        body = msgspec.to_builtins(message.body, builtin_types=(bytes,))
        shown: MessageJson = {
            "id": message.id.hex(),
            "kind": message.kind.name.lower(),
            "about": message.about.hex(),
            "author": message.author.hex(),
            "author_name": names.of(message.author),
            "other": other.hex(),
            "other_name": names.of(other),
            "at_ms": message.at_ms,
            "state": "in" if held.state == "done" else held.state,
        }
        delay = self._node.messenger.delay_of(other)
        if delay and (held.state == "waiting" or (held.state, delay) == ("held", "deferred")):
            shown["delay"] = delay
        if event := _wording.describe_message(message.body):
            shown["event"] = event
        body.pop("event", None)
        if text := body.get("text"):
            body["text"] = _sent_times.localised(text)
        # The conversion drops the fields that are not for the user, such as `reply_key`.
        shown = {**shown, **msgspec.convert(to_jsonable(body), MessageContent)}
        return _chat_photos.with_photo(self._node, held, shown)

    @route("GET /v1/quotes")
    def quotes(self) -> QuotesAndBids:
        """List the valid quotes from sellers, and the bids on this device's offers."""
        quote_service = self._node.trading.quotes
        unanswered, refused = (
            {bid.id for bid in quote_service.unanswered()},
            quote_service.refused(),
        )
        return {
            "quotes": [
                self._message_with_lot_json(StoredMessage(message, "in"))
                for message in quote_service.open()
            ],
            "bids": [
                {
                    **self._message_with_lot_json(StoredMessage(message, "in")),
                    "answered": message.id not in unanswered,
                    "refused": message.id in refused,
                }
                for message in quote_service.bids()
            ],
        }

    def _message_with_lot_json(self, stored: StoredMessage) -> MessageJson:
        body = stored.message.body
        record = self._node.chains.reader.record(
            body.lot if isinstance(body, Quote) else stored.message.about
        )
        offer = offer_of(record) if record is not None else None
        lowest = (
            self._node.trading.lowest_prices.of(stored.message.about)
            if isinstance(body, Bid)
            else None
        )
        shown = self.shown(stored)
        if lowest is not None and isinstance(body, Bid):
            shown["reaches_lowest"] = body.total_minor >= lowest.total_minor(body.amount)
        return {
            **shown,
            "name": offer.name if offer else None,
            "unit": str(offer.unit) if offer else None,
            "recalls": self._node.trading.trade_service.recalls.of_offers(
                [record.entry.id] if record else []
            ),
        }

    @route("POST /v1/quotes")
    async def quote(self, body: QuoteBody) -> MessageJson:
        """Send a seller's price quote in response to a wanted listing (request) or a bid.

        To respond to a bid, set both `about` and `lot` to the offer, and select the bidder with
        `to`.

        Raises:
            ChangedError: the request or bid has changed since the user saw it.
        """
        if not 1 <= body.valid_within_s <= ANSWER_AWAITED_MAX_S:
            raise UsageError("A quote must be valid for between 1 second and 30 days.")
        node = self._node
        about, lot = (find_lot(node, text) for text in (body.about, body.lot))
        amount, to = body.amount, None
        if about.entry.id == lot.entry.id:
            bids = [bid for bid in node.trading.quotes.bids() if bid.about == lot.entry.id]
            if not bids:
                raise RefusedError(
                    "There are no bids on this offer.",
                    "Specify the request that you want to reply to instead.",
                )
            if body.to is not None:
                bidder = node.names.find(body.to, [bid.author for bid in bids])
                bids = [bid for bid in bids if bid.author == bidder]
            to = bids[0].author
            bid = bids[0].body
            if amount is None and isinstance(bid, Bid):
                amount = bid.amount
            if isinstance(bid, Bid):
                current = seen_of(lot.entry.id, offer_of(lot), bid.amount, bid.total_minor or 0)
                check_seen(body.seen, [current], given=1)
        elif isinstance(request := said_in(about), Request):
            budget_minor = request.price.total_minor(request.amount, node.clock())
            check_seen(
                body.seen, [seen_of(about.entry.id, request, request.amount, budget_minor)], given=1
            )
        message = node.trading.quotes.quote(
            about,
            lot,
            amount,
            body.total_minor,
            node.clock() + body.valid_within_s * 1000,
            body.text,
            to=to,
            at=body.at,
            window=Window(body.window.from_ms, body.window.until_ms) if body.window else None,
        )
        return self._message_with_lot_json(await _delivery_wait.first_attempt(self._node, message))

    @route("POST /v1/bids")
    async def bid(self, body: BidBody) -> MessageJson:
        """Send a bid, a non-binding price suggestion, to the seller of an offer.

        Raises:
            ChangedError: the offer has changed since the user saw it.
        """
        lot = find_lot(self._node, body.lot)
        await self._node.trading.trade_service.recalls.look_up([lot.entry.id])
        self._check_bid(lot, body)
        message = self._node.trading.quotes.bid(
            lot,
            body.amount,
            body.total_minor,
            body.currency,
            body.text,
            handover_until_ms=body.handover_until_ms,
        )
        return self._message_with_lot_json(await _delivery_wait.first_attempt(self._node, message))

    def _check_bid(self, lot: Record, body: BidBody) -> None:
        """Raise `ChangedError` if the offer's terms are no longer those that the user saw.

        A price drop counts as a change only if the bid exceeds the new asking price.
        """
        if not body.seen:
            return  # `lot` may not be a valid offer, which `quotes.bid` reports
        offer, stock = offer_of(lot), self._node.chains.reader.lot(lot.entry.id)
        amount = body.amount or share_of(offer, stock.remaining if stock else 0)
        asking_minor = offer.price.total_minor(amount, self._node.clock())
        is_above = body.total_minor is not None and body.total_minor > asking_minor
        check_seen(
            body.seen, [seen_of(lot.entry.id, offer, amount, asking_minor)], given=int(is_above)
        )

    @route("POST /v1/bids/{id}/refuse")
    async def refuse(self, id: str, text: str | None = None) -> MessageJson:
        """Decline a bid on one of your offers, and notify the bidder.

        Args:
            id: The bid's full id, not a prefix.
            text: Your reason, which the bidder can read. By default, a polite refusal.
        """
        node = self._node
        bid = next((bid for bid in node.trading.quotes.bids() if bid.id.hex() == id), None)
        if bid is None:
            raise RefusedError(
                "That bid was not found.", "Run `passby trade quotes` to see your bids and quotes."
            )
        body = MessageText(plain_text(text or "") or _("No, thank you."), declined=bid.id)
        sent = [
            node.messenger.send(recipient, MessageKind.SAY, bid.about, body)
            for recipient in sorted(readers_for(node.chains, bid.author))
        ]
        node.trading.quotes.refuse(bid)
        await node.messenger.save()
        return self.shown(StoredMessage(sent[0], "waiting"))

    def payments(self, trade: Trade) -> list[PaymentDetails]:
        """Return the payment details that sellers have sent for our unpaid parts of `trade`.

        The result is empty unless the user is the buyer, and covers only sellers who have
        committed. Each element has the sum owed and, for an IBAN and a sum in euros, the text of an
        EPC QR code.
        """
        node = self._node
        agreement = node.trading.agreements.of(trade)
        terms = agreement.terms
        if trade.taker not in node.web_of_trust.own or terms is None:
            return []
        payments: list[PaymentDetails] = []
        for message in node.messenger.heard(MessageKind.PAYMENT):
            if message.about != trade.id or not isinstance(message.body, Payment):
                continue
            details = message.body
            owed = [
                lot
                for lot, leg in zip(terms.lots, trade.legs, strict=False)
                if leg.lister == message.author
                and leg.commit
                and leg.money_receipt is None
                and (leg.release is None or leg.handover or leg.received)
                and (leg.returned is None or is_lent(node.chains, leg))
            ]
            currencies = {lot.currency for lot in owed}
            if len(currencies) != 1:
                continue
            minor, currency = sum(lot.total_minor for lot in owed), currencies.pop()
            if (issue := agreement.issue) is not None:
                minor = agreement.cost_minor
                if issue.holds_payment or not minor:
                    continue
            code = (
                epc_code(details.name, details.iban, minor, f"passby {trade.id.hex()[:12]}")
                if details.iban and currency == "EUR"
                else None
            )
            payments.append(
                {
                    "to": message.author.hex(),
                    "name": details.name,
                    "iban": details.iban,
                    "text": details.text,
                    "total_minor": minor,
                    "currency": currency,
                    "epc": code,
                }
            )
        return payments


class ThreadsApi(ApiComponent):
    """Routes for the user's chat threads, each with one person about one listing.

    Args:
        talking: converts messages to JSON.
        notices: if given, reading a thread marks its notifications in this store as seen.
    """

    def __init__(
        self, participant: Participant, talking: MessagesApi, notices: NoticeStore | None = None
    ) -> None:
        super().__init__(participant)
        self._notices = notices
        self._messages_api = talking
        self._deleted = participant.part(_deletions.Deletions)
        self._threads = Threads(
            participant.chains,
            participant.messenger,
            participant.market,
            _deleted=self._deleted,
            _first_id=participant.part(_retractions.Retractions).first_id,
        )

    @route("GET /v1/threads")
    def all(
        self, text: str | None = None, limit: int = 50, *, requests: bool = False
    ) -> ThreadList:
        """List your conversations, unread ones first.

        Args:
            text: Words in the name of the listing or the other person, or a prefix of the id of
                the conversation, trade or listing. Failing that, another name for the product. A
                search also finds open trades that have no messages yet.
            limit: The maximum number of conversations.
            requests: If true, also list the trades that have no messages: open ones, and those
                that were requested in the last 30 days. Blocked people appear only with an open
                trade that you have agreed to.
        """
        threads = (
            list(filter(self._is_listed, self._with_recent_trades())) if requests else self._every()
        )
        if text:
            similarity = self._node.market.meanings.same
            with_json = [(thread, self._thread_json(thread)) for thread in threads]
            threads = [
                thread for thread, fields in with_json if _matches_query(fields, folded(text))
            ] or [
                thread
                for thread, fields in with_json
                if fields["name"] and similarity(text, fields["name"]) >= SURE
            ]
        elif not requests:
            threads = [thread for thread in threads if thread.messages]
        steps = self._unread_steps()
        threads.sort(
            key=lambda thread: 0 if self._unread_count(thread) else 1 if thread.id in steps else 2
        )
        return {
            "threads": [self._thread_json(thread) for thread in threads[:limit]],
            "unread": sum(map(self._unread_count, threads)),
        }

    def unread(self) -> int:
        """Count the unread messages, plus one for each conversation with only unread steps."""
        counts = {thread.id: self._unread_count(thread) for thread in self._threads.unread()}
        return sum((dict.fromkeys(self._unread_steps(), 1) | counts).values())

    @route("GET /v1/threads/{id}")
    def one(self, id: str) -> ThreadJson:
        """Return one conversation with all its messages, oldest first."""
        return self._with_messages(self._find(id))

    def _with_messages(self, thread: Thread) -> ThreadJson:
        messages = [self._messages_api.shown(stored) for stored in thread.messages]
        subjects = {stored.message.about for stored in thread.messages} | {thread.trade}
        messages += [
            proposal
            for trade in subjects
            if trade and (proposal := self._proposal_message(thread, trade))
        ]
        messages.sort(key=lambda message: message["at_ms"])
        return {**self._thread_json(thread), "messages": messages}

    @route("POST /v1/questions")
    async def ask(self, lot: str, text: str, photo: str | None = None) -> ThreadJson:
        """Send a question to the author of a listing, and return the conversation.

        Args:
            lot: The id of the offer or request.
            text: The question. It may be empty if there is a photo.
            photo: The id of a photo from `POST /v1/chat-photos`.
        """
        node, entry = self._node, find_lot(self._node, lot).entry
        if entry.author in node.web_of_trust.own or entry.author == node.chains.author:
            raise RefusedError(
                "This is your own listing.",
                "Run `passby message list` to see and reply to questions about it.",
            )
        return await self._send_text(entry.author, entry.id, text, photo)

    @route("POST /v1/threads/{id}/say")
    async def say(self, id: str, text: str, photo: str | None = None) -> ThreadJson:
        """Send a message in a conversation, and return the conversation.

        The message is end-to-end encrypted, and other nodes hold it while the recipient is offline.

        Args:
            id: The conversation's id, or a unique prefix of it.
            text: The message. It may be empty if there is a photo.
            photo: The id of a photo from `POST /v1/chat-photos`.
        """
        thread = self._find(id)
        # Prefer a subject that the other party has referred to, because their node certainly has
        # that entry.
        received_subjects = [
            stored.message.about for stored in thread.messages if stored.state == "in"
        ]
        newest = thread.trade or next(reversed(received_subjects), None)
        about = newest or self._node.own_offers.newest(thread.lot)
        return await self._send_text(thread.other, about, text, photo)

    @route("POST /v1/threads/{id}/read")
    async def read(self, id: str) -> ThreadJson:
        """Mark a conversation and its notifications as read, and return the conversation."""
        thread = self._find(id)
        self._node.messenger.mark_read(
            stored.message for stored in thread.messages if stored.unread
        )
        await self._node.messenger.save()
        if self._notices is not None:
            self._notices.mark_read(step.id for step in self._unread_steps().get(thread.id, ()))
            await self._notices.try_save()
            await self._notices.see_about(thread.other.hex(), thread.lot.hex())
        thread.messages = [dataclasses.replace(stored, unread=False) for stored in thread.messages]
        return self._with_messages(thread)

    @route("POST /v1/threads/{id}/delete")
    async def delete(self, id: str) -> DeletedThread:
        """Delete a conversation and its notifications from this device. This cannot be undone.

        The other person keeps their copy and can write again. Trades are not affected.
        """
        node, thread = self._node, self._find(id)
        in_thread = cache(lambda subject, other: self._threads.about(subject, other) == thread.id)
        # `thread.messages` leaves out the copies for the other person's further devices.
        messages = [
            stored
            for about in {stored.message.about for stored in thread.messages}
            for stored in node.messenger.about(about)
            if stored.message.kind not in TRANSIENT_KINDS
            and in_thread(
                stored.message.body.lot if isinstance(stored.message.body, Quote) else about,
                stored.message.author if stored.state in ("in", "done") else stored.message.to,
            )
        ]
        trades = node.chains.trade_index.of_listings([thread.lot])
        shared = [
            trade.id
            for trade in trades
            if any(in_thread(trade.id, party) for party in trade.parties)
        ]
        pending = await node.trading.retention.delete(messages, shared)
        await _chat_photos.erase_unused(node)
        if self._notices is not None:
            open_trades = {trade.id.hex(): trade for trade in node.trading.own_trades.open()}
            for notice in self._notices.latest():
                who = bytes.fromhex(notice.who)
                if who and who not in node.web_of_trust.own:
                    subject = notice.trade or (notice.lot if notice.kind in _CHAT_KINDS else "")
                    is_related = bool(subject) and in_thread(bytes.fromhex(subject), who)
                else:
                    is_related = bytes.fromhex(notice.trade) in shared
                if is_related and not self._needs_action(notice, open_trades.get(notice.trade)):
                    self._notices.delete(notice.id)
            await self._notices.save()
        return {"id": thread.id, "messages": len(messages), "pending": pending}

    def _needs_action(self, notice: Notice, open_trade: Trade | None) -> bool:
        """Return whether a notification about a trade must outlast the trade's chat."""
        if notice.kind == "recall":
            return True
        if open_trade is None or self._is_item_gone(open_trade):
            return False
        if notice.kind == "ask":
            return self._node.trading.views.of(open_trade).stage == "request"
        return notice.kind in ("day", "ends", "ended", "reminder")

    def _is_item_gone(self, trade: Trade) -> bool:
        """Return whether a trade is an unanswered request for a listing that is off the market."""
        view = self._node.trading.views.of(trade)
        return view.status == "unavailable" and view.local.availability in ("taken", "removed")

    async def _send_text(
        self, other: bytes, about: bytes, text: str, photo: str | None
    ) -> ThreadJson:
        cleaned = plain_text(text)
        if not cleaned and not photo:
            raise UsageError("The message is empty.", 'passby message ask ladder "how wide is it?"')
        node = self._node
        if all(map(node.market._is_closed, readers_for(node.chains, other) or [other])):  # noqa: SLF001 - not public
            raise RefusedError("This account has been closed.")
        body = _chat_photos.body_for(node, photo, cleaned) if photo else MessageText(cleaned)
        sent = [
            node.messenger.send(recipient, MessageKind.SAY, about, body)
            for recipient in readers_for(node.chains, other)
        ]
        for message in sent[:1]:
            await _delivery_wait.first_attempt(node, message)
        return self.one(self._threads.about(about, other))

    def _is_listed(self, thread: Thread) -> bool:
        node = self._node
        if (
            thread.trade in self._deleted
            and not thread.messages
            and thread.id not in self._unread_steps()
            and any(
                trade.id == thread.trade and self._is_item_gone(trade)
                for trade in node.trading.own_trades.open()
            )
        ):
            return False
        if not node.blocked_authors.has(thread.other) or self._unread_count(thread):
            return True
        trade = node.trading.trade_service.trade(thread.trade) if thread.trade else None
        return (
            trade is not None
            and node.trading.trade_service.is_open(trade)
            and not node.trading.views.is_hidden(trade)
        )

    def _every(self) -> list[Thread]:
        return self._threads.all(trade.id for trade in self._node.trading.own_trades.open())

    def _with_recent_trades(self) -> list[Thread]:
        """Return the threads of `_every` and of recently ended trades, latest activity first."""
        node = self._node
        own = node.chains.trade_index.of_parties(node.web_of_trust.own)
        recent = islice(proposed_since(own, node.clock() - _RECENT_TRADES_MS), _RECENT_TRADES_MAX)
        # The last trade for a listing wins, so open trades come last.
        trades = [
            (trade.id, trade.at_ms)
            for trade in reversed(list(recent))
            if trade.id not in self._deleted
        ]
        steps = [
            (bytes.fromhex(step.trade), step.at_ms)
            for unread in self._unread_steps().values()
            for step in unread
        ]
        trades += steps
        trades += ((trade.id, trade.propose.at_ms) for trade in node.trading.own_trades.open())
        requested_ms = dict(trades + steps)
        return sorted(
            self._threads.all(trade_id for trade_id, _at_ms in trades),
            key=lambda thread: -max(thread.at_ms, requested_ms.get(thread.trade or b"", 0)),
        )

    def _find(self, thread_id: str) -> Thread:
        def matching(threads: list[Thread]) -> list[Thread]:
            return [one for one in threads if thread_id and one.id.startswith(thread_id.lower())]

        matches = matching(self._every()) or matching(self._with_recent_trades())
        if len(matches) != 1:
            raise RefusedError(
                _("The ID {text} does not match exactly one conversation.", text=thread_id[:20]),
                "Run `passby message list` to see your conversations.",
            )
        return matches[0]

    def _thread_json(self, thread: Thread) -> ThreadJson:
        node = self._node
        record = node.chains.reader.record(thread.lot)
        payload = self._threads.latest_listing(thread.lot)
        last = self._messages_api.shown(thread.messages[-1]) if thread.messages else None
        chat = (
            stored.message for stored in thread.messages if stored.message.kind is MessageKind.SAY
        )
        return {
            "id": thread.id,
            "lot": thread.lot.hex(),
            "name": None if payload is None else payload.name,
            "category": "" if payload is None else payload.category,
            "pictures": [picture.hex() for picture in payload.pictures]
            if isinstance(payload, Offer)
            else [],
            "own": record is not None and record.entry.author in node.web_of_trust.own,
            "other": thread.other.hex(),
            "other_name": node.names.of(thread.other),
            "trade": None if thread.trade is None else thread.trade.hex(),
            "unread": self._unread_count(thread),
            "unread_steps": [step.text for step in self._unread_steps().get(thread.id, ())],
            "last": last,
            "said_ms": max((message.at_ms for message in chat), default=0),
        }

    def _unread_steps(self) -> dict[str, list[Notice]]:
        """Return the notifications of other parties' unread steps by thread id, oldest first."""
        steps: dict[str, list[Notice]] = {}
        for notice in reversed(self._notices.latest()) if self._notices else ():
            if notice.unread_in and not self._node.blocked_authors.has(bytes.fromhex(notice.who)):
                steps.setdefault(notice.unread_in, []).append(notice)
        return steps

    def _unread_count(self, thread: Thread) -> int:
        """Return the number of unread messages in a thread.

        A thread with a blocked person counts as 0, unless an open trade with that person requires
        contact.
        """
        blocking, other = self._node.blocked_authors, thread.other
        return 0 if blocking.has(other) and not blocking.is_needed(other) else thread.unread

    def _proposal_message(self, thread: Thread, trade: bytes) -> MessageJson | None:
        """Return the text of a trade's proposal as a JSON message, or None if it has no text."""
        node, record = self._node, self._node.chains.reader.record(trade)
        if record is None or not self._threads.is_trade(trade) or trade in self._deleted:
            return None
        author = node.chains.private_trades.buyer_of(record.entry)
        text = node.trading.trade_service.words(record)
        if not text:
            return None
        delivery = node.part(_request_receipts.RequestReceipts).last_state(
            node.trading.trade_service.trade(trade)
        )
        return {
            "id": trade.hex(),
            "kind": "ask",
            "about": trade.hex(),
            "author": author.hex(),
            "author_name": node.names.of(author),
            "other": thread.other.hex(),
            "other_name": node.names.of(thread.other),
            "at_ms": record.entry.at_ms,
            "state": delivery if author in node.web_of_trust.own else "in",
            "text": text,
        }


def _matches_query(thread: ThreadJson, query: str) -> bool:
    if any(key.startswith(query) for key in (thread["id"], thread["trade"] or "", thread["lot"])):
        return True
    names = folded(f"{thread['name'] or ''} {thread['other_name'] or ''}")
    return all(word in names for word in query.split())
