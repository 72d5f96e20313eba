"""Requests an offer for the time at which the user passes it, at the price of that time.

An older seller's node accepts only the price of the moment at which a proposal is signed. If the
price will have fallen by the time of passing, such a seller is sent a bid instead. When they accept
it with a quote, this node proposes the trade without asking again, because the user has already
agreed to exactly that amount and price.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Final

import msgspec
import trio
from msgspec import Meta

from passby.ledger.open_lots import said_in
from passby.node import _trade_visibility
from passby.node.api.limits import ANSWER_AWAITED_MAX_S
from passby.node.api.messages import BidBody, MessagesApi
from passby.node.api.trades import ProposeBody, TradesApi
from passby.node.features.routes.matching import Pickup
from passby.node.home.atomic_files import PrivateFile
from passby.node.market.listing_edit_entries import first_id
from passby.node.notifications.notice_store import NoticeStore, notice_id
from passby.node.parsing._message_text import sent_times as _sent_times
from passby.node.parsing.json_value import HexText
from passby.node.parsing.times import local_zone
from passby.node.participant import Participant
from passby.node.storage import _intents
from passby.node.trade import _pickup_note, _pickup_price
from passby.protocol.direct_messages import Message, MessageKind, Quote
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _
from passby.protocol.trade import Trade

_PENDING_MAX: Final = 64
"""Maximum number of unanswered bids that are remembered. The oldest must be confirmed by hand."""

log = logging.getLogger(__name__)


class PendingBid(msgspec.Struct, frozen=True):
    """A bid whose acceptance by the seller completes the request.

    Attributes:
        lot: the ID of the exact version of the offer that the user saw.
        passing_ms: when the user passes. A later acceptance is not acted on.
        until_ms: the handover deadline to propose.
        acknowledged_recalls: the IDs of the recalls that the user has accepted.
        request: the ID of the user's published request that the pickup fulfils, or "".
        sent_ms: when the bid was sent.
    """

    lot: HexText
    amount: int
    total_minor: int
    passing_ms: int
    until_ms: int
    acknowledged_recalls: tuple[str, ...] = ()
    request: Annotated[str, Meta(pattern=r"^([0-9a-f]{64})?\Z")] = ""
    sent_ms: int = 0


def _passing_message(passing_ms: int) -> str:
    return _(
        "I'll be passing by on {when} and could pick it up then.",
        when=_sent_times.stamp(passing_ms, local_zone(), is_estimate=True),
    )


def _proposal_note(passing_ms: int) -> str:
    return _pickup_note.with_time(_passing_message(passing_ms), passing_ms, local_zone())


class PickupRequests:
    """Sends the user's pickup requests, and completes those that had to be sent as bids.

    Args:
        path: the private file that stores the unanswered bids, or None to keep them in memory.
    """

    def __init__(
        self,
        path: Path | None,
        node: Participant,
        trades: TradesApi,
        messages: MessagesApi,
        notices: NoticeStore,
    ) -> None:
        self._file = PrivateFile[tuple[PendingBid, ...]](path, tuple[PendingBid, ...], ())
        self._node = node
        self._trades = trades
        self._messages = messages
        self._notices = notices
        self._bid = node.part(_intents.Intents).action("bid for pickup", self._send_bid)
        self._quote_received = trio.Event()
        node.messenger.on_heard(self._on_message)
        node.trading.trade_service.on_trade(self._on_trade)

    def pending(self, lot: bytes) -> PendingBid | None:
        """Return the unanswered bid for an offer, unless the user has passed it already."""
        return next((bid for bid in self._current() if bid.lot == lot.hex()), None)

    def open_trades(self) -> dict[bytes, bytes]:
        """Return the IDs of the user's open purchases, by the original ID of each offer in them."""
        chains = self._node.chains
        return {
            first_id(chains, leg.lot): trade.id
            for trade in self._node.trading.trade_service.open_trades()
            if trade.taker == chains.author
            for leg in trade.legs
        }

    async def send(self, pickup: Pickup, acknowledged_recalls: Sequence[str]) -> bytes | None:
        """Request a pickup. Return the trade's ID, or None if the request was sent as a bid.

        Raises:
            RecalledError: the item has a recall that is not in `acknowledged_recalls`.
        """
        match, passing_ms = pickup.match, pickup.meeting.passing_ms
        offer, recalls = match.offer, self._node.trading.trade_service.recalls
        # Check now, because the user is not asked again when the seller accepts a bid.
        await recalls.look_up([offer.id])
        recalls.require([offer.id], acknowledged_recalls)
        acknowledged = [recall["id"] for recall in recalls.of_offers([offer.id])]
        until_ms = _pickup_note.public_deadline_ms(passing_ms, local_zone())
        is_falling = offer.price.total_minor(match.amount, self._node.clock()) > match.total_minor
        if not is_falling or _pickup_price.is_supported(self._node.chains, offer.id):
            # The proposal is for the newest version, which may differ by now.
            shown = said_in(self._node.chains.reader.record(offer.id))
            body = ProposeBody(
                offer.id.hex(),
                match.amount,
                request=self._request_id(pickup),
                handover_until_ms=until_ms,
                respond_within_s=self._answer_within_s(until_ms),
                text=_proposal_note(passing_ms),
                acknowledged_recalls=acknowledged,
                priced_at_ms=passing_ms if is_falling else None,
                only_private=_trade_visibility.of_offer(shown) == "private",
            )
            return bytes.fromhex((await self._trades.begin(body))["id"])
        bid = PendingBid(
            offer.id.hex(),
            match.amount,
            match.total_minor,
            passing_ms,
            until_ms,
            tuple(acknowledged),
            self._request_id(pickup),
            self._node.clock(),
        )
        await self._bid(bid, _passing_message(passing_ms))
        return None

    async def _send_bid(self, bid: PendingBid, text: str) -> None:
        if bid.until_ms < self._node.clock():
            return  # the node was off until after the trip
        is_sent = any(
            message.about.hex() == bid.lot and message.at_ms >= bid.sent_ms
            for message in self._node.messenger.said(MessageKind.BID)
        )
        if not is_sent:
            await self._messages.bid(
                BidBody(bid.lot, bid.total_minor, amount=bid.amount, text=text)
            )
        others = [other for other in self._current() if other.lot != bid.lot]
        self._file.write((*others, bid)[-_PENDING_MAX:])

    async def run(self) -> None:
        """Propose a trade for each bid that its seller has accepted, until cancelled."""
        while True:
            self._quote_received = trio.Event()
            for message in self._node.trading.quotes.open() if self._current() else ():
                await self._complete(message)
            await self._quote_received.wait()

    def _on_message(self, message: Message) -> None:
        if message.kind is MessageKind.QUOTE:
            self._quote_received.set()

    def _on_trade(self, trade: Trade) -> None:
        """Forget the bids that a later proposal replaces, so that nothing is bought twice."""
        chains, bids = self._node.chains, self._current()
        if not bids or trade.taker != chains.author:
            return
        bought = {first_id(chains, leg.lot) for leg in trade.legs}
        others = [
            bid
            for bid in bids
            if bid.sent_ms > trade.propose.at_ms
            or first_id(chains, bytes.fromhex(bid.lot)) not in bought
        ]
        if others != bids:
            with suppress(LocalError):  # `_complete` then cannot write either, and proposes nothing
                self._file.write(tuple(others))

    async def _complete(self, message: Message) -> None:
        quote = message.body
        assert isinstance(quote, Quote)
        bid = self.pending(quote.lot)
        offer = self._node.market.offers.get(quote.lot)
        if bid is None or offer is None or message.author != offer.author:
            return
        is_in_window = quote.window is None or quote.window == offer.window
        if quote.amount != bid.amount or quote.total_minor > bid.total_minor or not is_in_window:
            return  # a counter-offer, which the user must answer
        is_asked_for = self._node.trading.fulfilled_requests.is_asked_for(
            offer.id, bytes.fromhex(bid.request)
        )
        try:
            # Forget the bid first, so that a crash cannot lead to a second proposal.
            self._file.write(tuple(other for other in self._current() if other != bid))
            await self._trades.begin(
                ProposeBody(
                    quote=message.id.hex(),
                    request=bid.request if is_asked_for else None,
                    handover_until_ms=bid.until_ms,
                    text=_proposal_note(bid.passing_ms),
                    acknowledged_recalls=list(bid.acknowledged_recalls) or None,
                )
            )
        except LocalError as error:
            log.info("could not complete the pickup request for %s: %s", bid.lot[:12], error)
        else:
            self._notices.retract(notice_id(message.id))

    def _request_id(self, pickup: Pickup) -> str:
        """Return the ID of the published request that a pickup fulfils, or "" for a search."""
        request, offer = pickup.match.request.id, pickup.match.offer.id
        return (
            request.hex()
            if self._node.trading.fulfilled_requests.is_asked_for(offer, request)
            else ""
        )

    def _answer_within_s(self, until_ms: int) -> int:
        return min((until_ms - self._node.clock()) // 1000, ANSWER_AWAITED_MAX_S)

    def _current(self) -> list[PendingBid]:
        now_ms = self._node.clock()
        return [bid for bid in self._file.read() if bid.passing_ms >= now_ms]
