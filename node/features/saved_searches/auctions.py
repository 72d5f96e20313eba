"""Auctions of own lots: takers' nodes bid for places in a queue, and the winners get a quote.

    a taker     SEEK      bids for an amount of the lot; 0 leaves the queue
    this node   FLOORS    says whether the bid holds a place, and what it takes to win
    this node   QUOTE     promises the lot to a winner once the queue closes

The winner then proposes at the quoted price, and this node accepts that by itself (`quotes`). Who
gets a place is decided by `geo.queue`. Bids never reach the ledger. Queues are kept in
memory: after a restart the takers bid again.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable
from functools import partial
from typing import Final, NamedTuple, assert_never

import trio

from passby.geo.auction import Invited, Lapsed, QueueAnswer, QueueKeeper, Told, amounts_of
from passby.node.clock import Clock
from passby.node.market.find_lots import is_swapped_only
from passby.node.messages.messenger import Messenger
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import offer_of
from passby.node.trade.auto_accept import Rules
from passby.node.trade.proposal_checks import check_amount
from passby.node.trade.quotes import Quotes
from passby.protocol.direct_messages import Message, MessageKind, QueueTotals, Seek
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.limits import AMOUNT_MAX, FLOORS_MAX
from passby.protocol.payloads import Offer
from passby.protocol.trade import Trade

QUEUED_LOTS_MAX: Final = 1000
"""Own lots with a queue at a time: a shop's, in an hour."""
QUEUE_PLACES_MAX: Final = 64
"""Bids that hold a place in one queue: every set of them is compared."""
QUEUE_LARGE_MAX: Final = 8
"""The same in a lot of more units than that, such as millilitres, where there are far more sets."""
QUEUE_TAKERS_MAX: Final = 256
"""Takers that one queue remembers, to tell them when something is free again."""
QUEUE_REOPENS_S: Final = 120
"""How long a queue collects bids for something that is free again."""
QUEUE_ANSWER_S: Final = 120
"""How long a winner's node has to propose."""

log = logging.getLogger(__name__)


class _Queued(NamedTuple):
    """An own lot with its queue."""

    record: Record
    offer: Offer
    counter: QueueKeeper
    most: dict[bytes, int]
    """Taker -> the total it has bid."""


class Auctions:
    """The queues of this device's lots.

    Args:
        talk: brings bids and carries answers.
        quoting: promises what was bid for.
        rules: which lots have a queue, and for whom.
        chains: the lots, and what is left of them.
    """

    def __init__(
        self, talk: Messenger, quoting: Quotes, rules: Rules, chains: Chains, clock: Clock
    ) -> None:
        self._talk = talk
        self._quoting = quoting
        self._rules = rules
        self._chains = chains
        self._clock = clock
        self._queued: dict[bytes, _Queued] = {}
        self._wakeup = trio.Event()
        talk.has_queue = self._has_queue
        talk.on_heard(self._heard)

    async def run(self) -> None:
        """Close queues as they are due, until cancelled."""
        while True:
            self._wakeup = trio.Event()
            now_ms = self._clock()
            for queued in list(self._queued.values()):
                if (queued.counter.due_ms or now_ms + 1) <= now_ms:
                    self._update_stock(queued)
                    self._answer_all(queued, queued.counter.work(now_ms))
            due = [q.counter.due_ms for q in self._queued.values() if q.counter.due_ms is not None]
            pause_s = max(min(due) - self._clock(), 0) / 1000 if due else float("inf")
            with trio.move_on_after(pause_s):
                await self._wakeup.wait()

    def look(self) -> None:
        self._wakeup.set()

    def see_trade(self, trade: Trade) -> None:
        """Note that a winner's trade has begun, or that something is free again."""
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
            log.warning("no bids are taken: %s", error)
            return None
        return None if rule is None else (offer, rule.minutes)

    def _heard(self, message: Message) -> None:
        seek = message.body
        if not isinstance(seek, Seek):
            return
        queued = self._queue_of(message)
        if queued is None:
            return
        now_ms, bidder = self._clock(), message.author
        self._update_stock(queued)
        if seek.amount == 0:
            queued.most.pop(bidder, None)
            self._answer_all(queued, queued.counter.left(bidder, now_ms))
        elif self._is_allowed(queued, seek):
            if bidder not in queued.counter.promised:
                queued.most[bidder] = seek.total_minor
            # A bid at exactly the price asked is worth 1, so that it wins if nobody bids more.
            worth = seek.total_minor - self._price_of(queued, seek.amount) + 1
            self._answer_all(queued, queued.counter.bid(bidder, seek.amount, worth, now_ms))
        else:
            self._answer_all(queued, [Told(bidder, held=False, floors={})])
        self._wakeup.set()

    def _queue_of(self, message: Message) -> _Queued | None:
        held = self._queued.get(message.about)
        if held is not None:
            return held
        record = self._chains.reader.record(message.about)
        stock = self._chains.reader.lot(message.about)
        rule = None if record is None else self._rule_for(record, message.author)
        if record is None or stock is None or rule is None:
            return None
        offer, minutes = rule
        until_ms = record.entry.body.facts[1]
        now_ms = self._clock()
        counter = QueueKeeper(
            stock.remaining,
            max(record.entry.at_ms + minutes * 60_000, now_ms + QUEUE_REOPENS_S * 1000),
            until_ms if isinstance(until_ms, int) else now_ms,
            reopens_ms=QUEUE_REOPENS_S * 1000,
            answer_ms=QUEUE_ANSWER_S * 1000,
            # Dividing a lot of many units among many places takes long: bidders could abuse that.
            places_max=QUEUE_PLACES_MAX if stock.remaining <= QUEUE_PLACES_MAX else QUEUE_LARGE_MAX,
            amounts=partial(amounts_of, offer.minimum, offer.step),
            takers_max=QUEUE_TAKERS_MAX,
        )
        while len(self._queued) >= QUEUED_LOTS_MAX:
            self._queued.pop(next(iter(self._queued)))
        queued = self._queued[message.about] = _Queued(record, offer, counter, {})
        return queued

    def _is_allowed(self, queued: _Queued, seek: Seek) -> bool:
        """Tell whether the offer allows what is bid for."""
        stock = self._chains.reader.lot(queued.record.entry.id)
        if stock is None or seek.currency != queued.offer.price.currency:
            return False
        try:
            check_amount(queued.offer, seek.amount, stock.remaining)
        except RefusedError:
            return False
        return True

    def _update_stock(self, queued: _Queued) -> None:
        stock = self._chains.reader.lot(queued.record.entry.id)
        remaining = 0 if stock is None or stock.closed else stock.remaining
        self._answer_all(queued, queued.counter.holds(remaining, self._clock()))

    def _price_of(self, queued: _Queued, amount: int) -> int:
        return queued.offer.price.total_minor(amount, self._clock())

    def _answer_all(self, queued: _Queued, answers: Iterable[QueueAnswer]) -> None:
        for answer in answers:
            try:
                self._answer(queued, answer)
            except LocalError as error:
                log.info("a bidder is not answered: %s", error)

    def _answer(self, queued: _Queued, answer: QueueAnswer) -> None:
        lot = queued.record.entry.id
        match answer:
            case Told(who, held, floors):
                totals = [
                    (amount, min(self._price_of(queued, amount) + floor, AMOUNT_MAX))
                    for amount, floor in sorted(floors.items())
                ]
                body = QueueTotals(held, tuple(totals[-FLOORS_MAX:]), queued.counter.closes_ms)
                self._talk.say(who, MessageKind.FLOORS, lot, body)
            case Invited(who, bid, until_ms):
                amount = bid.needs[0]
                asked = self._price_of(queued, amount)
                # If the price has risen since, the taker still pays no more than it has bid.
                total = min(asked + bid.worth - 1, queued.most.get(who, asked))
                self._quoting.quote(
                    queued.record, queued.record, amount, total, until_ms, None, to=who
                )
            case Lapsed(who):
                log.info("%s was invited to propose and did not", who.hex()[:12])
            case _:
                assert_never(answer)
