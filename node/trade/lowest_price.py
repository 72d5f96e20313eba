"""Lowest prices: the least the person would take for an own offer. Nobody else knows them.

If a bid reaches the lowest price, the node answers it with a quote at the bid, and the taker can
propose at that. It does so for one bid of each author for a lot, and only for authors whom the
person knows: otherwise somebody could bid again and again, or under invented names, until the
lowest price is found out. All other bids wait for the person.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Final

import msgspec
from msgspec import Meta

from passby.node.clock import Clock
from passby.node.home.files import PrivateFile
from passby.node.market.listing import WholeAmount
from passby.node.messages.messenger import Messenger
from passby.node.storage.chains import Chains
from passby.node.storage.held_trades import offer_of
from passby.node.trade.limits import QUOTE_FOR_S
from passby.node.trade.quotes import Quotes
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.language import say
from passby.protocol.limits import AMOUNT_MAX
from passby.protocol.talk import Bid, Message

HAGGLED_MAX: Final = 1000
"""Own offers with a lowest price that nobody is told: their file is written as a whole."""
HAGGLED_BY_MAX: Final = 64
"""Bidders for one of them that the node answers by itself: more may be trying to find the price."""

log = logging.getLogger(__name__)


class LowestPrice(msgspec.Struct, frozen=True):
    """The least that is taken for a lot: `minor` units of its currency for `per_amount` of it.

    Attributes:
        bidders: who has bid already; the person answers any further bid of theirs.
    """

    lot: bytes
    minor: WholeAmount
    per_amount: Annotated[int, Meta(ge=1, le=AMOUNT_MAX)]
    bidders: tuple[bytes, ...] = ()

    def total_minor(self, amount: int) -> int:
        """Return the least for so much of it, rounded up."""
        return -(-amount * self.minor // self.per_amount)


class LowestPrices:
    """The lowest prices of this device's lots.

    Args:
        path: the private file that keeps them; None keeps them in memory.
        quoting: answers bids.
        clock: for prices that move, and how long an answer stands.
        is_near: whether the person knows an author, and not only by others' vouches.
    """

    def __init__(
        self,
        path: Path | None,
        quoting: Quotes,
        talk: Messenger,
        chains: Chains,
        clock: Clock,
        is_near: Callable[[bytes], bool],
    ) -> None:
        self._file = PrivateFile[tuple[LowestPrice, ...]](path, tuple[LowestPrice, ...], ())
        self._quoting = quoting
        self._chains = chains
        self._clock = clock
        self._is_near = is_near
        talk.on_heard(self._heard)

    def keep(self, lot: bytes, minor: int, per_amount: int) -> None:
        """Keep the lowest price of an own offer, instead of an earlier one.

        Raises:
            UsageError: it is above what the offer asks, or no price.
        """
        record = self._chains.reader.record(lot)
        if record is None or record.entry.author != self._chains.author:
            raise RefusedError("This is not an offer of yours.", "`passby book --own` lists them.")
        if not 0 <= minor <= AMOUNT_MAX or not 1 <= per_amount <= AMOUNT_MAX:
            raise UsageError("The lowest price is not a valid price.")
        price = offer_of(record).price
        if minor * price.per_amount > price.minor * per_amount:
            raise UsageError("The lowest price is above the price.", "Give a lower one.")
        kept = [low for low in self._file.read() if low.lot != lot and self._is_open(low.lot)]
        if len(kept) >= HAGGLED_MAX:
            raise RefusedError(
                say("{haggled_max} offers have a lowest price already.", haggled_max=HAGGLED_MAX)
            )
        self._file.write((*kept, LowestPrice(lot, minor, per_amount)))

    def follow(self, old: bytes, new: bytes) -> None:
        """Have an offer that took another's place go for as little, if it still asks for more."""
        low = self.of(old)
        if low is not None:
            with suppress(UsageError, RefusedError):
                self.keep(new, low.minor, low.per_amount)

    def of(self, lot: bytes) -> LowestPrice | None:
        return next((low for low in self._file.read() if low.lot == lot), None)

    def _is_open(self, lot: bytes) -> bool:
        stock = self._chains.reader.lot(lot)
        return stock is not None and not stock.closed

    def _heard(self, message: Message) -> None:
        bid, low = message.body, self.of(message.about)
        if not isinstance(bid, Bid) or low is None or bid.total_minor is None:
            return
        author = message.author
        known = author in low.bidders or len(low.bidders) >= HAGGLED_BY_MAX
        if known or not self._is_near(author):
            return
        after = msgspec.structs.replace(low, bidders=(*low.bidders, author))
        try:
            # Noted before it is answered. After a crash in between, the bidder has no answer, but
            # cannot try a second price either.
            self._file.write(tuple(after if each is low else each for each in self._file.read()))
            self._answer(message, bid, low)
        except LocalError as error:
            log.info("a bid waits for an answer: %s", error)

    def _answer(self, message: Message, bid: Bid, low: LowestPrice) -> None:
        record = self._chains.reader.record(message.about)
        if record is None or bid.total_minor is None:
            return
        offer, now_ms = offer_of(record), self._clock()
        if bid.currency != offer.price.currency or bid.total_minor < low.total_minor(bid.amount):
            return
        total = min(bid.total_minor, offer.price.total_minor(bid.amount, now_ms))
        until_ms = now_ms + QUOTE_FOR_S * 1000
        self._quoting.quote(record, record, bid.amount, total, until_ms, None, to=message.author)
