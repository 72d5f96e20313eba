"""Reserve prices: the secret minimum that the user would accept for one of their offers.

If a bid reaches the minimum, the node automatically answers with a quote at the bid price, or at
the asking price if that is lower. The buyer can then propose at that price. The node does this only
for each bidder's first bid on an offer, and only for bidders whom the user knows directly.
Otherwise someone could discover the minimum by bidding repeatedly or with many keys. All other bids
wait for the user.
"""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Final

import msgspec
from msgspec import Meta

from passby.node.clock import Clock
from passby.node.home import _state_table
from passby.node.market.listing import WholeAmount
from passby.node.messages.messenger import Messenger
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import offer_of
from passby.node.trade import _pickup_price
from passby.node.trade.limits import QUOTE_FOR_S
from passby.node.trade.price_negotiation import Quotes
from passby.protocol.direct_messages import Bid, Message
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.limits import AMOUNT_MAX
from passby.protocol.trade import Trade

log = logging.getLogger(__name__)


HAGGLED_MAX: Final = 1000
"""Deprecated and unused."""
HAGGLED_BY_MAX: Final = 64
"""Maximum number of bidders per offer whose bids the node evaluates automatically.

A larger number may be an attempt to discover the minimum price.
"""


class LowestPrice(msgspec.Struct, frozen=True):
    """The secret minimum price of an offer.

    Attributes:
        lot: the id of the offer.
        minor: the price in minor currency units, such as cents.
        per_amount: the quantity that the price is for, in the offer's unit.
        bidders: the devices that have already bid. Their further bids are left for the user to
            answer.
    """

    lot: bytes
    minor: WholeAmount
    per_amount: Annotated[int, Meta(ge=1, le=AMOUNT_MAX)]
    bidders: tuple[bytes, ...] = ()

    def total_minor(self, amount: int) -> int:
        """Return the minimum total price for `amount` in minor units, rounded up."""
        return -(-amount * self.minor // self.per_amount)


class LowestPrices:
    """Stores the secret minimum prices of our offers and answers the bids that reach them.

    Args:
        path: the private file that stores the prices, or None to keep them in memory.
        quoting: sends the quotes that answer bids.
        clock: used for time-dependent prices and for the expiry of quotes.
        is_near: returns whether the user knows an author directly, not just through other people's
            vouches.
    """

    def __init__(
        self,
        path: Path | None,
        quoting: Quotes,
        talk: Messenger,
        chains: Chains,
        clock: Clock,
        is_near: Callable[[bytes], bool],
        *,
        _on_request: Callable[[Callable[[Trade], bool]], None] = lambda _accepts: None,
    ) -> None:
        self._table = _state_table.Table(path, "lowest", LowestPrice)
        self._sweep_queue: list[bytes] = []
        self._quotes = quoting
        self._chains = chains
        self._clock = clock
        self._is_near = is_near
        self._approved = deque[bytes](maxlen=HAGGLED_BY_MAX)
        """The latest requests that have reached a minimum price."""
        talk.on_heard(self._on_message)
        _on_request(self._accepts)

    def keep(self, lot: bytes, minor: int, per_amount: int) -> None:
        """Set the minimum price of our offer `lot`, in minor units per `per_amount` of goods.

        Raises:
            RefusedError: the offer is not ours.
            UsageError: the minimum is out of range or above the asking price.
        """
        record = self._chains.reader.record(lot)
        if record is None or record.entry.author != self._chains.author:
            raise RefusedError(
                "This isn't one of your offers.", "Run `passby listing list` to see your listings."
            )
        if not 0 <= minor <= AMOUNT_MAX or not 1 <= per_amount <= AMOUNT_MAX:
            raise UsageError("The lowest price is not a valid price.")
        price = offer_of(record).price
        if minor * price.per_amount > price.minor * per_amount:
            raise UsageError(
                "The lowest price is higher than the asking price.", "Enter a lower value."
            )
        self._table.write({**self._sweep(), lot: LowestPrice(lot, minor, per_amount)})

    def _sweep(self) -> dict[bytes, None]:
        """Check the next two prices, and return deletions for those whose offer is closed.

        With two for each new price, the table stays proportional to the number of open offers.
        """
        queue = self._sweep_queue = self._sweep_queue or list(self._table.records)
        lots = [queue.pop() for _ in range(min(2, len(queue)))]
        return {lot: None for lot in lots if not self._is_open(lot)}

    def follow(self, old: bytes, new: bytes) -> None:
        """Copy an edited offer's minimum price to its `new` version, unless above the new price."""
        lowest = self.of(old)
        if lowest is not None:
            with suppress(UsageError, RefusedError):
                self.keep(new, lowest.minor, lowest.per_amount)

    def of(self, lot: bytes) -> LowestPrice | None:
        return self._table.records.get(lot)

    def _is_open(self, lot: bytes) -> bool:
        stock = self._chains.reader.lot(lot)
        return stock is not None and not stock.closed

    def _on_message(self, message: Message) -> None:
        bid, lowest = message.body, self.of(message.about)
        if not isinstance(bid, Bid) or lowest is None or bid.total_minor is None:
            return
        try:
            if self._take_attempt(lowest, message.author):
                self._answer_bid(message, bid, lowest)
        except LocalError as error:
            log.info("could not answer a bid yet: %s", error)

    def _accepts(self, trade: Trade) -> bool:
        """Treat a request at the lower price of its pickup time like a bid."""
        for lot, total in _pickup_price.totals(self._chains, trade).items():
            lowest = self.of(lot)
            if (
                lowest is not None
                and self._take_attempt(lowest, trade.taker)
                and total >= lowest.total_minor(trade.legs[0].amount)
            ):
                self._approved.append(trade.id)
        return trade.id in self._approved

    def _take_attempt(self, lowest: LowestPrice, author: bytes) -> bool:
        """Use up a bidder's one automatic answer, and return whether they still had it."""
        is_excluded = author in lowest.bidders or len(lowest.bidders) >= HAGGLED_BY_MAX
        if is_excluded or not self._is_near(author):
            return False
        # Record the bidder before answering. After a crash in between, the bidder gets no
        # automatic answer, but cannot try a second price either.
        updated = msgspec.structs.replace(lowest, bidders=(*lowest.bidders, author))
        self._table.write({lowest.lot: updated})
        return True

    def _answer_bid(self, message: Message, bid: Bid, lowest: LowestPrice) -> None:
        record = self._chains.reader.record(message.about)
        if record is None or bid.total_minor is None:
            return
        offer, now_ms = offer_of(record), self._clock()
        if bid.currency != offer.price.currency or bid.total_minor < lowest.total_minor(bid.amount):
            return
        total = min(bid.total_minor, offer.price.total_minor(bid.amount, now_ms))
        until_ms = now_ms + QUOTE_FOR_S * 1000
        self._quotes.quote(record, record, bid.amount, total, until_ms, None, to=message.author)
