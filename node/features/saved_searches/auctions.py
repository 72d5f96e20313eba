"""Auctions of the user's offers: buyers' nodes bid for places in a queue, and winners get a quote.

    buyer       SEEK      bids for an amount of the offer, or leaves the queue with 0
    this node   FLOORS    reports whether the bid has a place, and the totals needed to win
    this node   QUOTE     offers the goods to a winner once bidding has closed

A winner then proposes a trade at the quoted price, which this node accepts automatically
(`node/trade/price_negotiation.py`). `geo.auction` decides which bids get a place. Bids are never
written to the ledger. Queues exist only in memory, so buyers bid again after a restart.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable
from functools import partial
from typing import Final, NamedTuple, assert_never

from passby.geo.auction import Auctioneer, BidStatus, Invited, Lapsed, QueueAnswer, amounts_of
from passby.node import _wakeups
from passby.node.clock import Clock
from passby.node.market.find_lots import is_swapped_only
from passby.node.messages.messenger import Messenger
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import offer_of
from passby.node.trade.automation_rules import Rules
from passby.node.trade.price_negotiation import Quotes
from passby.node.trade.proposal_checks import check_amount
from passby.protocol.direct_messages import Message, MessageKind, QueueTotals, Seek
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.limits import AMOUNT_MAX, FLOORS_MAX
from passby.protocol.payloads import Offer
from passby.protocol.trade import Trade

QUEUED_LOTS_MAX: Final = 1000
"""Maximum number of the user's offers with an active auction, enough for an hour in a shop."""
QUEUE_PLACES_MAX: Final = 64
"""Maximum number of winning bids in one auction, because all combinations are compared."""
QUEUE_LARGE_MAX: Final = 8
"""Maximum number of winning bids for an offer of more than QUEUE_PLACES_MAX units.

Amounts such as millilitres allow far more combinations.
"""
QUEUE_TAKERS_MAX: Final = 256
"""Maximum number of bidders that an auction remembers, to notify when stock is free again."""
QUEUE_REOPENS_S: Final = 120
"""Seconds for which an auction collects bids when stock has become available again."""
QUEUE_ANSWER_S: Final = 120
"""Seconds within which an auction's winner must propose a trade."""

log = logging.getLogger(__name__)


class _Auction(NamedTuple):
    """One of the user's offers, with the state of its auction."""

    record: Record
    offer: Offer
    counter: Auctioneer
    most: dict[bytes, int]
    """The total price that each bidder has bid, by device key."""


class Auctions:
    """Runs the auctions for this device's offers.

    `talk` receives bids and sends the responses, and `quoting` sends price quotes to the winners.
    `rules` determines which offers are auctioned and who may bid. `chains` provides the offers and
    their stock.
    """

    def __init__(
        self, talk: Messenger, quoting: Quotes, rules: Rules, chains: Chains, clock: Clock
    ) -> None:
        self._messenger = talk
        self._quotes = quoting
        self._rules = rules
        self._chains = chains
        self._clock = clock
        self._queued: dict[bytes, _Auction] = {}
        self._wakeup = _wakeups.Wakeup()
        talk.has_queue = self._has_queue
        talk.on_heard(self._on_message)

    async def run(self) -> None:
        """Close each auction when it is due, until cancelled."""
        while True:
            now_ms = self._clock()
            for queued in list(self._queued.values()):
                if (queued.counter.due_ms or now_ms + 1) <= now_ms:
                    self._update_stock(queued)
                    self._send_responses(queued, queued.counter.work(now_ms))
            deadlines_ms = [
                auction.counter.due_ms
                for auction in self._queued.values()
                if auction.counter.due_ms is not None
            ]
            await self._wakeup.wait_until(self._clock, min(deadlines_ms, default=None))

    def look(self) -> None:
        self._wakeup.set()

    def see_trade(self, trade: Trade) -> None:
        """Update the auctions after a trade has reserved or released some of an offer's stock."""
        for leg in trade.legs:
            queued = self._queued.get(leg.lot)
            if queued is None or leg.lister != self._chains.author:
                continue
            if leg.reserves and not leg.releases:
                queued.counter.taken(trade.taker)
            self._update_stock(queued)
            self._wakeup.set()

    def _has_queue(self, lot: bytes, author: bytes) -> bool:
        record = self._chains.reader.record(lot)
        if record is None or record.entry.author != self._chains.author:
            return False
        return self._rule_for(record, author) is not None

    def _rule_for(self, record: Record, author: bytes) -> tuple[Offer, int] | None:
        if record.entry.body.type != EntryType.OFFER or self._chains.is_frozen(author):
            return None
        try:
            offer = offer_of(record)
            if is_swapped_only(offer.price, offer.swap):
                return None
            rule = self._rules.collects(offer, author)
        except LocalError as error:
            log.warning("could not accept bids: %s", error)
            return None
        return None if rule is None else (offer, rule.minutes)

    def _on_message(self, message: Message) -> None:
        seek = message.body
        if not isinstance(seek, Seek):
            return
        queued = self._auction_for(message)
        if queued is None:
            return
        now_ms, bidder = self._clock(), message.author
        self._update_stock(queued)
        if seek.amount == 0:
            queued.most.pop(bidder, None)
            self._send_responses(queued, queued.counter.left(bidder, now_ms))
        elif self._is_valid_bid(queued, seek):
            if bidder not in queued.counter.promised:
                queued.most[bidder] = seek.total_minor
            # A bid at exactly the asking price is worth 1, so that it wins if nobody bids more.
            worth = seek.total_minor - self._price_of(queued, seek.amount) + 1
            self._send_responses(queued, queued.counter.bid(bidder, seek.amount, worth, now_ms))
        else:
            self._send_responses(queued, [BidStatus(bidder, held=False, floors={})])
        self._wakeup.set()

    def _auction_for(self, message: Message) -> _Auction | None:
        existing = self._queued.get(message.about)
        if existing is not None:
            return existing
        record = self._chains.reader.record(message.about)
        stock = self._chains.reader.lot(message.about)
        rule = None if record is None else self._rule_for(record, message.author)
        if record is None or stock is None or rule is None:
            return None
        offer, minutes = rule
        until_ms = record.entry.body.facts[1]
        now_ms = self._clock()
        keeper = Auctioneer(
            stock.remaining,
            max(record.entry.at_ms + minutes * 60_000, now_ms + QUEUE_REOPENS_S * 1000),
            until_ms if isinstance(until_ms, int) else now_ms,
            reopens_ms=QUEUE_REOPENS_S * 1000,
            answer_ms=QUEUE_ANSWER_S * 1000,
            # Allocating many units among many bids is slow, which bidders could exploit.
            places_max=QUEUE_PLACES_MAX if stock.remaining <= QUEUE_PLACES_MAX else QUEUE_LARGE_MAX,
            amounts=partial(amounts_of, offer.minimum, offer.step),
            takers_max=QUEUE_TAKERS_MAX,
        )
        while len(self._queued) >= QUEUED_LOTS_MAX:
            self._queued.pop(next(iter(self._queued)))
        queued = self._queued[message.about] = _Auction(record, offer, keeper, {})
        return queued

    def _is_valid_bid(self, queued: _Auction, seek: Seek) -> bool:
        """Return whether a bid's amount and currency are valid for the offer."""
        stock = self._chains.reader.lot(queued.record.entry.id)
        if stock is None or seek.currency != queued.offer.price.currency:
            return False
        try:
            check_amount(queued.offer, seek.amount, stock.remaining)
        except RefusedError:
            return False
        return True

    def _update_stock(self, queued: _Auction) -> None:
        stock = self._chains.reader.lot(queued.record.entry.id)
        remaining = 0 if stock is None or stock.closed else stock.remaining
        self._send_responses(queued, queued.counter.holds(remaining, self._clock()))

    def _price_of(self, queued: _Auction, amount: int) -> int:
        return queued.offer.price.total_minor(amount, self._clock())

    def _send_responses(self, queued: _Auction, answers: Iterable[QueueAnswer]) -> None:
        for answer in answers:
            try:
                self._send_response(queued, answer)
            except LocalError as error:
                log.info("could not reply to a bidder: %s", error)

    def _send_response(self, queued: _Auction, answer: QueueAnswer) -> None:
        lot = queued.record.entry.id
        match answer:
            case BidStatus(bidder, has_place, floors):
                totals = [
                    (amount, min(self._price_of(queued, amount) + floor, AMOUNT_MAX))
                    for amount, floor in sorted(floors.items())
                ]
                body = QueueTotals(has_place, tuple(totals[-FLOORS_MAX:]), queued.counter.closes_ms)
                self._messenger.send(bidder, MessageKind.FLOORS, lot, body)
            case Invited(bidder, bid, until_ms):
                amount = bid.needs[0]
                asking_total = self._price_of(queued, amount)
                # If the price has risen since, the buyer still pays no more than the bid.
                total = min(asking_total + bid.worth - 1, queued.most.get(bidder, asking_total))
                self._quotes.quote(
                    queued.record, queued.record, amount, total, until_ms, None, to=bidder
                )
            case Lapsed(bidder):
                log.info("%s was invited to propose and did not", bidder.hex()[:12])
            case _:
                assert_never(answer)
