"""The sort order of a listing search, and its filters on price and terms.

Prices are compared as they appear on the listings: in minor units, for whatever amount each price
covers, and without converting currencies.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, Literal, NamedTuple

import numpy as np
from numpy.typing import NDArray

from passby.geo.book_lots import BookLot
from passby.geo.limits import ANY_PRICE_MINOR
from passby.ledger.open_lots import said_in
from passby.node.storage.chains import Chains
from passby.protocol.payloads import Offer

SortOrder = Literal["relevance", "newest", "price", "price_desc", "distance"]
Deal = Literal["free", "sale", "loan"]


class Refinement(NamedTuple):
    """How to sort and narrow down the results of a search.

    Attributes:
        order: the sort order. "relevance" means nearest first in a search without text.
        min_price_minor, max_price_minor: the inclusive price range. A request that accepts any
            price is outside every range.
        has_terms: a check that reads the listing from the ledger, and so is applied last.
    """

    order: SortOrder = "relevance"
    min_price_minor: int | None = None
    max_price_minor: int | None = None
    has_terms: Callable[[BookLot], bool] | None = None

    @property
    def limits_price(self) -> bool:
        return self.min_price_minor is not None or self.max_price_minor is not None

    @property
    def _price_range(self) -> tuple[int, int]:
        highest = ANY_PRICE_MINOR if self.max_price_minor is None else self.max_price_minor
        return min(self.min_price_minor or 0, ANY_PRICE_MINOR), min(highest, ANY_PRICE_MINOR - 1)

    def takes(self, lot: BookLot, now_ms: int) -> bool:
        """Return whether a listing passes the filters at the time `now_ms`."""
        if self.limits_price:
            lowest, highest = self._price_range
            if not lowest <= lot.price.minor_at(now_ms) <= highest:
                return False
        return self.has_terms is None or self.has_terms(lot)

    def price_mask(self, prices: NDArray[np.float64]) -> NDArray[np.bool_]:
        """Return a mask of the `prices` that are within the price range."""
        lowest, highest = self._price_range
        return (prices >= lowest) & (prices <= highest)

    def price_keys(self, prices: NDArray[np.float64]) -> NDArray[np.float64]:
        """Return ascending sort keys for an order by price. Listings without one come last."""
        keys = -prices if self.order == "price_desc" else prices
        return np.where(prices >= ANY_PRICE_MINOR, np.inf, keys)

    def sorted(self, found: list[tuple[BookLot, int]], now_ms: int) -> list[tuple[BookLot, int]]:
        """Sort (listing, distance) pairs that are in order of relevance. Ties keep that order."""
        if self.order == "relevance":
            return found
        if self.order == "distance":
            return sorted(found, key=lambda result: result[1])
        if self.order == "newest":
            return sorted(found, key=lambda result: -result[0].at_ms)
        prices = np.array([lot.price.minor_at(now_ms) for lot, _ in found], np.float64)
        return [found[index] for index in np.argsort(self.price_keys(prices), kind="stable")]

    def only(self, deal: Deal, chains: Chains) -> Refinement:
        """Narrow the search to offers of one kind. A free loan or a swap is not a gift."""

        def has_terms(lot: BookLot) -> bool:
            payload = said_in(chains.reader.record(lot.id))
            if not isinstance(payload, Offer):
                return False
            if deal == "loan":
                return payload.lent_s is not None
            return payload.lent_s is None and not (deal == "free" and payload.swap)

        return self._replace(
            min_price_minor=(self.min_price_minor or 1) if deal == "sale" else self.min_price_minor,
            max_price_minor=0 if deal == "free" else self.max_price_minor,
            has_terms=has_terms,
        )


NO_REFINEMENT: Final = Refinement()
