"""Link trades to the user's requests, and close a request once its full amount has arrived."""

from __future__ import annotations

import logging
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec
import trio

from passby.geo.book_columns import can_compare
from passby.geo.book_lots import BookLot, Side
from passby.geo.match import Match, fit, same_product
from passby.ledger.lot_views import said_in
from passby.node.clock import Clock
from passby.node.home.atomic_files import PrivateFile
from passby.node.market.limits import BOOKS_REST_S
from passby.node.market.listing import close
from passby.node.market.market import Market
from passby.node.parsing.json_value import HexText
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import fold_of
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.trade import Trade, TradeState
from passby.protocol.trade_parties import uint_fact
from passby.protocol.units import Unit

FULFILLED_MAX: Final = 1000
"""Maximum number of trade-to-request links to store.

Each takes 150 bytes, and the file is rewritten in full on every change.
"""
FULFILLED_AGAIN_S: Final = 60
"""Seconds to wait before retrying to close a fulfilled request when the write has failed."""

log = logging.getLogger(__name__)
_Kept = dict[HexText, tuple[HexText, int]]


class FulfilledRequests:
    """Tracks which trades serve which of the user's requests, and closes fulfilled requests.

    Args:
        path: the private file that stores the links, or None to keep them in memory.
    """

    def __init__(self, path: Path | None, chains: Chains, market: Market, clock: Clock) -> None:
        # Maps a trade id to its request id and the number of leading lots that count towards it.
        self._file = PrivateFile[_Kept](path, _Kept, {})
        self._chains = chains
        self._market = market
        self._clock = clock
        self._closing = trio.Lock()
        self._moved: set[bytes] = set()
        """Ids of trades that may have completed their request and need to be checked."""
        self._news = trio.Event()

    def see_trade(self, trade: Trade) -> None:
        """Schedule a check whether a trade with a goods receipt has completed its request.

        This also recovers from a crash after the receipt was written but before the request was
        closed.
        """
        if any(leg.goods_receipt for leg in trade.legs) and self.request_of(trade.id) is not None:
            self._moved.add(trade.id)
            self._news.set()

    async def run(self) -> None:
        """Close the user's requests as trades fulfil them, until cancelled."""
        while self._market.whole_books() is None:  # noqa: ASYNC110 - polls only at startup
            await trio.sleep(BOOKS_REST_S)
        while True:
            self._news = trio.Event()
            for trade in sorted(self._moved):
                try:
                    await self.see_goods(trade)
                except LocalError as error:
                    log.warning("a fulfilled request stays open for now: %s", error)
                    break
                self._moved.discard(trade)
            with trio.move_on_after(FULFILLED_AGAIN_S if self._moved else float("inf")):
                await self._news.wait()

    def own(self, request: bytes) -> BookLot | None:
        """Return this device's open request with the received amount subtracted, or None."""
        found = self._market.requests.get(request)
        if found is None or found.author != self._chains.author:
            return None
        left = max(found.remaining - self._came(found), 0)
        return msgspec.structs.replace(found, remaining=left)

    def match(self, lot: bytes, request: bytes) -> Match | None:
        """Return the match between an offer and the user's open request, or None if none."""
        offer, wanted = self._market.offers.get(lot), self.own(request)
        if offer is None or wanted is None:
            return None
        found = fit(offer, wanted, self._clock())
        had = self._market.to_be_had([found] if isinstance(found, Match) else [])
        return had[0] if had else None

    def met_by(self, lot: bytes) -> Match | None:
        """Return the match between an offer and the only own request that it satisfies.

        Returns None if the offer satisfies none or several of the user's requests.
        """
        own = self._market.own(Side.REQUEST)
        found = [match for one in own if (match := self.match(lot, one.id))]
        return found[0] if len(found) == 1 else None

    def is_asked_for(self, lot: bytes, request: bytes) -> bool:
        """Return whether an offer is for the product of the user's request, ignoring price."""
        offer, wanted = self._market.offers.get(lot), self.own(request)
        return (
            offer is not None
            and wanted is not None
            and can_compare(offer, wanted)
            and same_product(offer, wanted) is not None
        )

    def request_of(self, trade: bytes) -> bytes | None:
        held = self._file.read().get(trade.hex())
        return None if held is None else bytes.fromhex(held[0])

    def note(self, request: bytes, trade: bytes, lots: int) -> None:
        """Record that the first `lots` lots of `trade` count towards the user's `request`."""
        held = [*self._file.read().items(), (trade.hex(), (request.hex(), lots))]
        self._file.write(dict(held[-FULFILLED_MAX:]))

    async def see_goods(self, trade: bytes) -> None:
        """Close the request linked to `trade` if its full amount has now been received."""
        async with self._closing:
            request = self.request_of(trade)
            wanted = None if request is None else self.own(request)
            if wanted is None or wanted.remaining:
                return
            record = self._chains.reader.record(wanted.id)
            if record is not None:
                with suppress(RefusedError):  # already closed, but not yet in the order book
                    await close(self._chains, record)

    def _came(self, request: BookLot) -> int:
        """Return the quantity actually received for a request in delivered or settled trades.

        Goods in a different unit cannot be added up, so they count as the full requested amount.
        """
        came = 0
        for trade_id, (wanted, lots) in self._file.read().items():
            if wanted != request.id.hex():
                continue
            with suppress(RefusedError):  # a restored ledger may lack the trade
                trade = fold_of(self._chains, bytes.fromhex(trade_id), self._clock())
                if trade.state in (TradeState.DELIVERED, TradeState.SETTLED):
                    moved = [leg for leg in trade.legs[:lots] if leg.returned is None]
                    for leg in moved:
                        entry = leg.goods_receipt or leg.handover
                        amount = 0 if entry is None else uint_fact(entry, 1)
                        if amount and not self._is_in(leg.lot, request.unit):
                            amount = request.remaining
                        came += amount
        return came

    def _is_in(self, lot: bytes, unit: Unit) -> bool:
        said = said_in(self._chains.reader.record(lot))
        return said is None or said.unit is unit
