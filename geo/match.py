"""Which offers and requests fit, and which of them to suggest first.

`fit` holds one offer against one request by every hard rule and returns the match or the
rule that forbids it. `matches_for_request` and `matches_for_offer` ask the book: the
marks rule out most of what cannot fit, `rank` gives the rest their exact points, and `fit` explains
the best of them.
"""

from __future__ import annotations

import heapq
from collections.abc import Generator, Mapping
from enum import StrEnum
from itertools import islice
from typing import Final, NamedTuple

import numpy as np

from passby.geo.book_columns import CONDITION_RANK, WORST, can_compare, taken
from passby.geo.book_index import Marked, gtin_label, slots_of, suiting, units_of
from passby.geo.book_lots import BookLot, Side
from passby.geo.cells import distance_m, spread_m
from passby.geo.kind_filter import labels_for
from passby.geo.limits import ANY_PRICE_MINOR, DEFAULT_RADIUS_M
from passby.geo.order_book import Book
from passby.geo.product_kinds import is_same
from passby.geo.score import (
    Features,
    ScoreReason,
    explain,
    score,
    trust_in_thousandths,
)
from passby.geo.score_vectorised import REFUSED, points
from passby.protocol.payloads import Window

MATCHES_MAX: Final = 1_000
"""Matches of one question: more than anybody reads, or a page shows."""
Trust = Mapping[bytes, float]
"""Authors and how far they are trusted, 0 to 1; who is missing has 0."""
NO_TRUST: Final[Trust] = {}
Substitutes = Mapping[str, frozenset[str]]
"""For a product asked for, those that its asker takes as well; GTINs of fourteen digits."""
NO_SUBSTITUTES: Final[Substitutes] = {}
_FEW: Final = 4
"""As many lots as are held against another one by one in less time than in arrays."""
LOTS_IN_A_STEP: Final = 16_384
"""Lots that are ranked without a pause, 10 to 20 ms: only a vague wish has more to choose from."""
_Ranked = tuple[float, bytes, int]
"""Points below 0, id and slot."""


class Fit(StrEnum):
    """By what an offer is what a request asks for."""

    PRODUCT = "product"
    SUBSTITUTE = "substitute"
    CATEGORY = "category"
    """Its name means the same, or its category is that asked for."""


class Mismatch(StrEnum):
    """The rule that keeps an offer and a request apart."""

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
    """An offer and a request that fit at `at_ms`, and the trade that they suggest.

    Attributes:
        amount: base units of the offer to take, the most that suits both.
        total_minor: what they cost at `at_ms`; limit_minor: the most that would be paid.
        handover: when they can be handed over.
        features: what the score is made of.
        points: the score, 0 to 1000.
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
        """Return why it has its points, part by part."""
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
    """Hold `offer` against `request` at `at_ms` by every hard rule.

    Args:
        offer: what may be had.
        request: what is wanted.
        at_ms: the moment; prices and windows depend on it.
        judging: the side that looks; trust and freshness are the other side's.
        trust: in the other side's author, 0 to 1.
        substitutes: what the asker takes instead.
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
    # A gift has no currency worth speaking of.
    if total_minor and offer.price.currency != request.price.currency:
        return Mismatch.CURRENCY
    if total_minor > limit_minor:
        return Mismatch.PRICE
    if max(CONDITION_RANK[offer.condition], WORST) < CONDITION_RANK[request.condition]:
        return Mismatch.CONDITION
    handover = handover_window(offer, request, at_ms)
    if isinstance(handover, Mismatch):
        return handover
    apart_m = distance_m(offer.cell, request.cell)
    if apart_m > reach_m(offer, request):
        return Mismatch.REACH
    if request.price.minor_at(at_ms) >= ANY_PRICE_MINOR:  # also where a part of it is served
        limit_minor = ANY_PRICE_MINOR
    other = offer if judging == Side.REQUEST else request
    features = Features(
        total_minor=total_minor,
        limit_minor=limit_minor,
        distance_m=apart_m,
        left_s=None if offer.best_before_ms is None else (offer.best_before_ms - at_ms) // 1000,
        trust=trust_in_thousandths(trust),
        age_s=max(at_ms - other.at_ms, 0) // 1000,
    )
    return Match(
        offer, request, at_ms, by, amount, total_minor, limit_minor, apart_m, handover, features,
        score(features),
    )  # fmt: skip


def same_product(
    offer: BookLot, request: BookLot, substitutes: Substitutes = NO_SUBSTITUTES
) -> Fit | None:
    """Return by what `offer` is what `request` asks for, None where it is not.

    A product asked for by GTIN is met by that product, whatever it is called, by an agreed
    substitute, or by an offer of its kind that names no product: one that names another is known to
    be something else. Likewise a brand. Otherwise the names decide, see `kinds.is_same`.
    """
    if request.gtin is not None and offer.gtin is not None:
        if offer.gtin == request.gtin:
            return Fit.PRODUCT
        return Fit.SUBSTITUTE if offer.gtin in substitutes.get(request.gtin, ()) else None
    if request.brand is not None and offer.brand is not None and request.brand != offer.brand:
        return None
    return Fit.CATEGORY if is_same(offer, request) else None


def amount_to_take(offer: BookLot, request: BookLot) -> int:
    """Return the most that suits both, in the offer's unit, 0 where nothing does; see `taken`."""
    return taken(offer, request).amount


def handover_window(offer: BookLot, request: BookLot, at_ms: int) -> Window | Mismatch:
    """Return when, from `at_ms` on, the goods can change hands.

    A lot without a window is to be had while it is open. Goods change hands early enough to
    be used for the asker's margin before they are past their best.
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
    """Return how far apart the two may be: as far as the readier of them would go.

    Coarse cells add their own width, since their lots may be anywhere inside.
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
    """Return the best `limit` offers in `book` for `request`, the best first.

    Equal points go by the offer's id, so that every node with the same book, the same trust
    and the same clock lists the same.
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
    """Return the best `limit` requests in `book` for `offer`, the best first; ties as above."""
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
    """Return the ids of what the two above do, in their order; `fit` explains each."""
    search = _Search(book, lot, now_ms, trust, substitutes)
    return [lot_id for _, lot_id, _ in search.ranked(search.candidates(), limit)]


def matches_in_steps(
    book: Book, lot: BookLot, now_ms: int, limit: int, *, trust: Trust = NO_TRUST
) -> Generator[list[Match], None, list[Match]]:
    """Return the matches of an offer or a request, as above; yield none after each LOTS_IN_A_STEP.

    The book may change in between: what has left it is not returned, what is new may be missed.
    """
    search = _Search(book, lot, now_ms, trust, NO_SUBSTITUTES)
    lots = search.candidates()
    best: list[_Ranked] = []
    for start in range(0, len(lots), LOTS_IN_A_STEP):
        part = lots[start : start + LOTS_IN_A_STEP]
        if start:
            yield []
            part = part[book.holds(slots_of(part), units_of(part))]
        best += search.ranked(part, limit)
    # By their ids: other lots may have got the slots since.
    ids = dict.fromkeys(lot_id for _, lot_id, _ in sorted(best))
    found = (search.fit_with(other) for other in map(book.get, ids) if other)
    return list(islice((one for one in found if isinstance(one, Match)), min(limit, MATCHES_MAX)))


class _Search(NamedTuple):
    """A lot, and the book in which its matches are looked for."""

    book: Book
    lot: BookLot
    now_ms: int
    trust: Trust
    substitutes: Substitutes

    def matches(self, limit: int) -> list[Match]:
        best = self.ranked(self.candidates(), limit)
        found = (self.fit_with(self.book.lot_at(slot)) for _, _, slot in best)
        return [match for match in found if isinstance(match, Match)]

    def products(self) -> list[str]:
        """Return the GTINs that count as the lot's own."""
        gtin = self.lot.gtin
        if gtin is None:
            return []
        if self.lot.side == Side.REQUEST:
            return [gtin, *sorted(self.substitutes.get(gtin, ()))]
        return [gtin, *sorted(asked for asked, too in self.substitutes.items() if gtin in too)]

    def candidates(self) -> Marked:
        """Return the lots that their marks do not rule out."""
        book, lot, now_ms = self.book, self.lot, self.now_ms
        assert book.side != lot.side
        if lot.until_ms < now_ms:
            return np.empty(0, np.uint64)
        labels = [*labels_for(lot, has_unnamed=book.has_unnamed), *map(gtin_label, self.products())]
        radius_m = DEFAULT_RADIUS_M if lot.radius_m is None else lot.radius_m
        return suiting(book.marked_near(labels, lot.cell, radius_m), lot, now_ms)

    def ranked(self, lots: Marked, limit: int) -> list[_Ranked]:
        """Return the best `limit` of `lots`, the best first."""
        book, lot, limit = self.book, self.lot, min(limit, MATCHES_MAX)
        if limit <= 0:
            return []
        slots = slots_of(lots)
        if len(slots) > _FEW:
            units = None if lot.kind is None else units_of(lots)
            gained = points(book, slots, lot, self.products(), self.now_ms, self.trust, units)
        else:
            gained = np.full(len(slots), np.nan)
        for at in np.isnan(gained).nonzero()[0].tolist():
            match = self.fit_with(book.lot_at(int(slots[at])))
            gained[at] = match.points if isinstance(match, Match) else REFUSED
        least = 0.0
        if len(gained) > limit:
            least = max(least, np.partition(gained, -limit)[-limit])
        kept = (gained >= least).nonzero()[0]
        best, held = gained[kept], slots[kept]
        ranked = zip((-best).tolist(), book.ids_at(held), held.tolist(), strict=True)
        return heapq.nsmallest(limit, ranked)

    def fit_with(self, other: BookLot) -> Match | Mismatch:
        lot, trust = self.lot, self.trust.get(other.author, 0.0)
        offer, request = (other, lot) if other.side == Side.OFFER else (lot, other)
        return fit(
            offer, request, self.now_ms, judging=lot.side, trust=trust, substitutes=self.substitutes
        )
