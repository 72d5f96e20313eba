"""Matching of offers with requests, and ranking of the matches.

`fit` checks one offer against one request, and returns either the match or the hard rule that it
breaks. `matches_for_request` and `matches_for_offer` search an order book in three stages:

1. The index and its unit and price marks rule out most listings (`book_index`).
2. `match_score_vectorised` computes the exact scores of the remaining candidates.
3. `fit` builds a full `Match` for each of the best candidates.
"""

from __future__ import annotations

import heapq
from collections.abc import Generator, Mapping
from enum import StrEnum
from itertools import islice
from typing import Final, NamedTuple

import numpy as np

from passby.geo.book_columns import CONDITION_RANK, WORST
from passby.geo.book_index import Marked, filter_by_unit_and_price, gtin_label, slots_of, units_of
from passby.geo.book_lots import BookLot, Side
from passby.geo.cells import distance_m, spread_m
from passby.geo.kind_filter import labels_for
from passby.geo.limits import ANY_PRICE_MINOR, DEFAULT_RADIUS_M
from passby.geo.match_score import Features, ScoreReason, explain, score, trust_in_thousandths
from passby.geo.match_score_vectorised import REFUSED, points
from passby.geo.order_book import Book
from passby.geo.product_kinds import is_same
from passby.geo.quantity_matching import can_compare, taken
from passby.protocol.payloads import Window
from passby.protocol.price import sold_in
from passby.protocol.units import LENGTH_UNITS

MATCHES_MAX: Final = 1_000
"""Maximum number of matches per query, which is more than anyone reads or a page shows."""
Trust = Mapping[bytes, float]
"""Maps an author's key to the trust in that author, from 0 to 1. A missing author has 0."""
NO_TRUST: Final[Trust] = {}
Substitutes = Mapping[str, frozenset[str]]
"""Maps a requested product's GTIN to the GTINs that the requester also accepts (14 digits each)."""
NO_SUBSTITUTES: Final[Substitutes] = {}
_SCALAR_SCORING_MAX: Final = 4
"""Maximum number of candidates for which scoring one by one is faster than using NumPy."""
LOTS_IN_A_STEP: Final = 16_384
"""Number of candidate listings to score between yields, which takes 10 to 20 ms.

Only a vague search has more candidates than this.
"""
_Ranked = tuple[float, bytes, int]
"""A candidate's sort key: negated score, listing ID and slot."""


class Fit(StrEnum):
    """The basis on which an offer counts as the product that a request asks for."""

    PRODUCT = "product"
    SUBSTITUTE = "substitute"
    CATEGORY = "category"
    """The names mean the same product, or the offer is in the requested category."""


class Mismatch(StrEnum):
    """The hard rule that prevents an offer from matching a request."""

    OWN = "both are of the same author"
    CLOSED = "one of them is no longer open"
    PRODUCT = "another product than the one asked for"
    UNIT = "measured in another unit"
    AMOUNT = "no amount suits both"
    CURRENCY = "priced in another currency"
    PRICE = "costs more than the limit"
    CONDITION = "in a worse condition than asked for"
    WINDOW = "no time suits both"
    BEST_BEFORE = "spoils before it would be used up"
    REACH = "too far for both"


class Match(NamedTuple):
    """An offer and a request that match at the time `at_ms`, and the suggested trade.

    Attributes:
        by: the basis on which the products count as the same.
        amount: the largest quantity that suits both sides, in the offer's base units.
        total_minor: the price of that quantity at `at_ms`, in minor units.
        limit_minor: the most that the requester would pay for it, in minor units.
        handover: the time window in which the handover is possible.
        features: the inputs of the score.
        points: the score, from 0 to 1000.
    """

    offer: BookLot
    request: BookLot
    at_ms: int
    by: Fit
    amount: int
    total_minor: int
    limit_minor: int
    distance_m: int
    handover: Window
    features: Features
    points: int

    def explain(self) -> list[ScoreReason]:
        """Return a breakdown of the match's score, with one reason per component."""
        return explain(self.features)


def fit(
    offer: BookLot,
    request: BookLot,
    at_ms: int,
    *,
    judging: Side = Side.REQUEST,
    trust: float = 0.0,
    substitutes: Substitutes = NO_SUBSTITUTES,
) -> Match | Mismatch:
    """Check an offer against a request, and return the match or the first rule that fails.

    Args:
        offer: the offer to check.
        request: the request to check it against.
        at_ms: the time at which prices, expiry and handover windows are evaluated.
        judging: the side whose point of view the score takes. Trust and freshness refer to the
            other side's listing.
        trust: the trust in the other side's author, from 0 to 1.
        substitutes: the alternative GTINs that the requester accepts.
    """
    if offer.author == request.author:
        return Mismatch.OWN
    if offer.until_ms < at_ms or request.until_ms < at_ms:
        return Mismatch.CLOSED
    by = same_product(offer, request, substitutes)
    if by is None:
        return Mismatch.PRODUCT
    if not can_compare(offer, request):
        return Mismatch.UNIT
    amount, served = taken(offer, request)
    if amount == 0:
        return Mismatch.AMOUNT
    total_minor = offer.price.total_minor(amount, at_ms)
    limit_minor = request.price.total_minor(served, at_ms)
    if request.price.minor_at(at_ms) >= ANY_PRICE_MINOR:
        limit_minor = ANY_PRICE_MINOR  # no limit, in any currency and for any quantity
    elif total_minor and offer.price.currency != request.price.currency:
        return Mismatch.CURRENCY  # a free item matches in any currency
    elif total_minor > limit_minor:
        return Mismatch.PRICE
    if max(CONDITION_RANK[offer.condition], WORST) < CONDITION_RANK[request.condition]:
        return Mismatch.CONDITION
    handover = handover_window(offer, request, at_ms)
    if isinstance(handover, Mismatch):
        return handover
    apart_m = distance_m(offer.cell, request.cell)
    if apart_m > reach_m(offer, request):
        return Mismatch.REACH
    counterpart = offer if judging == Side.REQUEST else request
    features = Features(
        total_minor=total_minor,
        limit_minor=limit_minor,
        distance_m=apart_m,
        left_s=None if offer.best_before_ms is None else (offer.best_before_ms - at_ms) // 1000,
        trust=trust_in_thousandths(trust),
        age_s=max(at_ms - counterpart.at_ms, 0) // 1000,
    )
    return Match(
        offer, request, at_ms, by, amount, total_minor, limit_minor, apart_m, handover, features,
        score(features),
    )  # fmt: skip


def same_product(
    offer: BookLot, request: BookLot, substitutes: Substitutes = NO_SUBSTITUTES
) -> Fit | None:
    """Return the basis on which `offer` is the requested product, or None if it is not.

    If both listings have a GTIN, it alone decides: the offer must have the same GTIN or an accepted
    substitute, whatever its name. Otherwise, two different brands rule out a match, and the product
    types decide (see `product_kinds.is_same`).
    """
    if request.gtin is not None and offer.gtin is not None:
        if offer.gtin == request.gtin:
            return Fit.PRODUCT
        return Fit.SUBSTITUTE if offer.gtin in substitutes.get(request.gtin, ()) else None
    if request.brand is not None and offer.brand is not None and request.brand != offer.brand:
        return None
    return Fit.CATEGORY if is_same(offer, request) else None


def amount_to_take(offer: BookLot, request: BookLot) -> int:
    """Return the largest quantity that suits both listings, in the offer's unit, or 0 if none.

    See `taken` for the rules.
    """
    return taken(offer, request).amount


def handover_window(offer: BookLot, request: BookLot, at_ms: int) -> Window | Mismatch:
    """Return the time window, from `at_ms` on, in which the goods can be handed over.

    A listing without a window is available for as long as it is open. The handover must take place
    by the request's `needed_until_ms`, if any, and leave the requester `margin_s` seconds to use
    the goods before their best-before time. If no time suits, returns `Mismatch.WINDOW` or
    `Mismatch.BEST_BEFORE`.
    """
    start_ms, until_ms = at_ms, request.needed_until_ms
    for lot in (offer, request):
        window = lot.window
        if window is not None:
            start_ms = max(start_ms, window.from_ms)
        last_ms = lot.until_ms if window is None else window.until_ms
        until_ms = last_ms if until_ms is None else min(until_ms, last_ms)
    assert until_ms is not None
    if until_ms < start_ms:
        return Mismatch.WINDOW
    if offer.best_before_ms is not None:
        until_ms = min(until_ms, offer.best_before_ms - 1000 * request.margin_s)
        if until_ms < start_ms:
            return Mismatch.BEST_BEFORE
    return Window(start_ms, until_ms)


def reach_m(offer: BookLot, request: BookLot) -> int:
    """Return the maximum distance in metres at which an offer and a request still match.

    This is the larger of their travel radii, plus the location uncertainty of both cells, because a
    listing may be anywhere inside a coarse cell.
    """
    radii = (DEFAULT_RADIUS_M if lot.radius_m is None else lot.radius_m for lot in (offer, request))
    return max(radii) + spread_m(offer.cell) + spread_m(request.cell)


def matches_for_request(
    book: Book,
    request: BookLot,
    now_ms: int,
    limit: int,
    *,
    trust: Trust = NO_TRUST,
    substitutes: Substitutes = NO_SUBSTITUTES,
) -> list[Match]:
    """Return up to `limit` of the best matches for `request` in an offer book, best first.

    `limit` is capped at `MATCHES_MAX`. Ties are broken by offer ID, so nodes with the same book,
    trust values and time get the same list.
    """
    assert request.side == Side.REQUEST
    return _Search(book, request, now_ms, trust, substitutes).matches(limit)


def matches_for_offer(
    book: Book,
    offer: BookLot,
    now_ms: int,
    limit: int,
    *,
    trust: Trust = NO_TRUST,
    substitutes: Substitutes = NO_SUBSTITUTES,
) -> list[Match]:
    """Return up to `limit` of the best matches for `offer` in a request book, best first.

    `limit` is capped at `MATCHES_MAX`. Ties are broken by request ID.
    """
    assert offer.side == Side.OFFER
    return _Search(book, offer, now_ms, trust, substitutes).matches(limit)


def best_for(
    book: Book,
    lot: BookLot,
    now_ms: int,
    limit: int,
    *,
    trust: Trust = NO_TRUST,
    substitutes: Substitutes = NO_SUBSTITUTES,
) -> list[bytes]:
    """Return the IDs of up to `limit` listings in `book` that best match `lot`, best first.

    The order is that of `matches_for_request` and `matches_for_offer`. Call `fit` for the details
    of a match.
    """
    search = _Search(book, lot, now_ms, trust, substitutes)
    return [lot_id for _, lot_id, _ in search.ranked(search.candidates(), limit)]


def matches_in_steps(
    book: Book, lot: BookLot, now_ms: int, limit: int, *, trust: Trust = NO_TRUST
) -> Generator[list[Match], None, list[Match]]:
    """Search incrementally for the best matches of an offer or request.

    The generator yields an empty list after every `LOTS_IN_A_STEP` candidates, so that the caller
    can run other tasks. Its return value is the list of up to `limit` matches, best first.

    The book may change between steps. Removed listings are not returned, and added listings may be
    missed.
    """
    search = _Search(book, lot, now_ms, trust, NO_SUBSTITUTES)
    lots = search.candidates()
    best: list[_Ranked] = []
    for start in range(0, len(lots), LOTS_IN_A_STEP):
        batch = lots[start : start + LOTS_IN_A_STEP]
        if start:
            yield []
            batch = batch[book.holds(slots_of(batch), units_of(batch))]
        best += search.ranked(batch, limit)
    # Look listings up by ID, because their slots may have been reused since they were scored.
    ids = dict.fromkeys(lot_id for _, lot_id, _ in sorted(best))
    results = (search.fit_with(other) for other in map(book.get, ids) if other)
    return list(
        islice((result for result in results if isinstance(result, Match)), min(limit, MATCHES_MAX))
    )


class _Search(NamedTuple):
    """A search for the matches of one listing in the order book of the opposite side."""

    book: Book
    lot: BookLot
    now_ms: int
    trust: Trust
    substitutes: Substitutes

    def matches(self, limit: int) -> list[Match]:
        best = self.ranked(self.candidates(), limit)
        results = (self.fit_with(self.book.lot_at(slot)) for _, _, slot in best)
        return [match for match in results if isinstance(match, Match)]

    def products(self) -> list[str]:
        """Return the GTINs that a counterpart may have, or an empty list if the listing has none.

        Besides the listing's own GTIN, these are a request's accepted substitutes, or the requested
        GTINs for which an offer is an accepted substitute.
        """
        gtin = self.lot.gtin
        if gtin is None:
            return []
        if self.lot.side == Side.REQUEST:
            return [gtin, *sorted(self.substitutes.get(gtin, ()))]
        return [
            gtin,
            *sorted(
                requested for requested, accepted in self.substitutes.items() if gtin in accepted
            ),
        ]

    def candidates(self) -> Marked:
        """Return nearby listings that may suit by product, unit and price.

        Each is an order book row index with unit and price in its upper bits (see
        `book_index.marked`).
        """
        book, lot, now_ms = self.book, self.lot, self.now_ms
        assert book.side != lot.side
        if lot.until_ms < now_ms:
            return np.empty(0, np.uint64)
        labels = [*labels_for(lot, has_unnamed=book.has_unnamed), *map(gtin_label, self.products())]
        radius_m = DEFAULT_RADIUS_M if lot.radius_m is None else lot.radius_m
        return filter_by_unit_and_price(book.marked_near(labels, lot.cell, radius_m), lot, now_ms)

    def ranked(self, lots: Marked, limit: int) -> list[_Ranked]:
        """Score the candidates `lots`, and return the sort keys of the best `limit` in order."""
        book, lot, limit = self.book, self.lot, min(limit, MATCHES_MAX)
        if limit <= 0:
            return []
        slots = slots_of(lots)
        # The vectorised scorer neither converts lengths nor computes totals in customary units.
        is_plain = lot.unit not in LENGTH_UNITS and sold_in(lot.price) is None
        if is_plain and len(slots) > _SCALAR_SCORING_MAX:
            units = None if lot.kind is None else units_of(lots)
            scores = points(book, slots, lot, self.products(), self.now_ms, self.trust, units)
            if book.has_customary_prices:
                scores[book.other_rows(slots)["sold_in"] != 0] = np.nan
        else:
            scores = np.full(len(slots), np.nan)
        for index in np.isnan(scores).nonzero()[0].tolist():
            match = self.fit_with(book.lot_at(int(slots[index])))
            scores[index] = match.points if isinstance(match, Match) else REFUSED
        cutoff = 0.0
        if len(scores) > limit:
            cutoff = max(cutoff, np.partition(scores, -limit)[-limit])
        top_indices = (scores >= cutoff).nonzero()[0]
        top_scores, top_slots = scores[top_indices], slots[top_indices]
        ranked = zip(
            (-top_scores).tolist(), book.ids_at(top_slots), top_slots.tolist(), strict=True
        )
        return heapq.nsmallest(limit, ranked)

    def fit_with(self, other: BookLot) -> Match | Mismatch:
        lot, trust = self.lot, self.trust.get(other.author, 0.0)
        offer, request = (other, lot) if other.side == Side.OFFER else (lot, other)
        return fit(
            offer, request, self.now_ms, judging=lot.side, trust=trust, substitutes=self.substitutes
        )
