"""Which offers and requests fit, and which of them to suggest first.

`fit` holds one offer against one request by every hard rule and returns the match or the
rule that forbids it. `matches_for_request` and `matches_for_offer` ask the book: the
marks rule out most of what cannot fit, `rank` gives the rest their exact points, and `fit` explains
the best of them.
"""

from __future__ import annotations

import heapq
from collections.abc import Generator, Mapping, Sequence
from enum import StrEnum
from itertools import islice
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from passby.geo.book import Book
from passby.geo.buckets import Marked, gtin_label, slots_of, suiting, units_of
from passby.geo.cells import EARTH_RADIUS_M, distance_m, spread_m, unit_vector
from passby.geo.columns import (
    CONDITION_RANK,
    UNIT_NUMBER,
    WORST,
    Rows,
    Slots,
    can_compare,
    in_portions,
    taken,
    taken_in_portions,
)
from passby.geo.kindred import labels_for
from passby.geo.kinds import is_same
from passby.geo.limits import ANY_PRICE_MINOR, DEFAULT_RADIUS_M
from passby.geo.lots import BookLot, Side
from passby.geo.score import (
    DISTANCE_HALF_M,
    EXPIRY_HALF_S,
    FRESHNESS_HALF_S,
    PRICE_HALF_MINOR,
    TRUST_SCALE,
    WEIGHTS,
    Features,
    ScorePart,
    ScoreReason,
    explain,
    score,
    trust_in_thousandths,
)
from passby.protocol.payloads import Window

MATCHES_MAX: Final = 1_000
"""Matches of one question: more than anybody reads, or a page shows."""

# The exact points of many lots at once, from the book's columns.
#
# `match.fit` says what the rules are, for two lots; this is the same in arrays, for what the
# marks let through, and agrees with it in every case. Totals so large that floating point cannot
# hold them times a weight are left to `fit`.
#
# Where whole numbers `a` and `b` are below 2**53, `floor(a / b)` in floating point is `a // b`: a
# quotient that is not whole is further from the next whole number than rounding moves it.

REFUSED: Final = -1
"""Instead of points: a hard rule forbids it."""
_NOBODYS_BRAND: Final = 2**32 - 1
_TOTAL_MAX: Final = 2**44
"""Totals below this, times a weight, are below 2**53."""
_ROWS_AT_ONCE: Final = 4096
"""Half a megabyte, which stays in the processor's cache while its columns are read in turn."""

Points = NDArray[np.float64]
Mask = NDArray[np.bool_]


def points(
    book: Book,
    slots: Slots,
    lot: BookLot,
    products: Sequence[str],
    now_ms: int,
    trust: Mapping[bytes, float],
    units: NDArray[np.uint8] | None = None,
) -> Points:
    """Return the points of each slot as a match for `lot`, or REFUSED; NaN where `fit` must tell.

    Args:
        book: of the other side.
        slots: lots that `bucket_marks.suiting` let through.
        lot: the one to find matches for, open at `now_ms`.
        products: GTINs that count as the lot's own, where it names one.
        now_ms: the moment.
        trust: in authors, 0 to 1.
        units: the numbers of their units; None: all have that of `lot`.
    """
    found = np.full(len(slots), REFUSED, np.float64)
    same = np.arange(len(slots))
    if lot.brand is not None or lot.gtin is not None or not book.are_labels_enough(lot):
        rest = book.other_rows(slots)
        is_same_product = _same_product(book, rest, lot, products)
        if units is not None:
            # Across units only names can tell that two are the same.
            is_same_product &= (rest["kind"] != 0) | (units == UNIT_NUMBER[lot.unit])
        same = np.flatnonzero(is_same_product)
    for start in range(0, len(same), _ROWS_AT_ONCE):
        part = same[start : start + _ROWS_AT_ONCE]
        found[part] = _points(
            book, slots[part], lot, now_ms, None if units is None else units[part]
        )
    if trust:
        open_ = np.flatnonzero(found >= 0)
        found[open_] += _trust_points(book, book.authors_at(slots[open_]), trust)
    return found


def _points(
    book: Book, slots: Slots, lot: BookLot, now_ms: int, units: NDArray[np.uint8] | None
) -> Points:
    """As `points`, of lots that are the product asked for, and without trust."""
    rows, price = book.rows_at(slots, now_ms), lot.price
    amount = _amounts(rows, lot)
    too_little, served = amount < np.maximum(rows["minimum"], lot.minimum), amount
    apart = None if units is None else in_portions(units, lot)
    if apart is not None and len(apart):
        served = amount.copy()
        amount[apart], served[apart] = taken_in_portions(rows.take(apart), lot)
        too_little[apart] = amount[apart] == 0
    is_asking = lot.side == Side.REQUEST
    theirs, ours = (rows["minor"], rows["per_amount"]), (price.minor_at(now_ms), price.per_amount)
    total = _totals(amount, theirs if is_asking else ours, np.inf)
    # Twenty kilos at any price are a large limit, but one that counts as none: see `points_of`.
    limit = _totals(served, ours if is_asking else theirs, 2 * (total + ANY_PRICE_MINOR))
    surplus, apart_m = limit - total, _apart_m(rows, lot.cell)
    # What is not a number is no reason to refuse.
    refused = (
        too_little
        | (surplus < 0)
        | (apart_m > _reach_m(rows, lot))
        | (rows["until_ms"] < now_ms)
        | (rows["author"] == book.authors.find(lot.author))
        | _too_late(rows, lot, now_ms)
    )
    currency = book.currencies.find(price.currency)
    if not currency or len(book.currencies) > 1:
        refused |= (rows["currency"] != currency) & (total > 0)
    rank = CONDITION_RANK[lot.condition]
    # What names no condition may be the worst, and asks for none.
    if lot.side == Side.OFFER:
        refused |= rows["condition"] > max(rank, WORST)
    elif rank > WORST:
        refused |= rows["condition"] < rank
    # As `points_of` has it: who has named no limit takes the cheaper all the same.
    named = price.minor_at(now_ms) if is_asking else rows["minor"]
    is_unlimited = np.maximum(limit, named) >= ANY_PRICE_MINOR
    saved = np.where(is_unlimited, PRICE_HALF_MINOR, surplus)
    of = np.where(is_unlimited, PRICE_HALF_MINOR + total, np.maximum(limit, 1))
    found: Points = (
        np.floor(WEIGHTS[ScorePart.SURPLUS] * saved / of)
        + np.floor(WEIGHTS[ScorePart.DISTANCE] * DISTANCE_HALF_M / (DISTANCE_HALF_M + apart_m))
        + _expiry_points(rows, lot, now_ms)
        + _falling(ScorePart.FRESHNESS, FRESHNESS_HALF_S, now_ms - rows["at_ms"])
    )
    found[refused] = REFUSED
    return found


def _same_product(book: Book, rows: Rows, lot: BookLot, products: Sequence[str]) -> Mask:
    """As `match.same_product`, of lots that stand under the labels of `lot`."""
    same: Mask = np.ones(len(rows), np.bool_)
    if lot.brand is not None:
        brand = book.brands.find(lot.brand)
        same = (rows["brand"] == 0) | (rows["brand"] == (brand or _NOBODYS_BRAND))
    if lot.gtin is None:
        return same & book.same_kind(rows, lot)
    # Under the label of a product stand lots of any kind.
    same &= book.same_kind(rows, lot)
    named = rows["gtin"] >= 0
    own: Mask = np.isin(rows["gtin"], [int(gtin) for gtin in products])
    same[named] = own[named]
    return same


def _amounts(rows: Rows, lot: BookLot) -> Points:
    """Return the most that suits both, as `match.amount_to_take`; less than a minimum for none."""
    most = np.minimum(rows["remaining"], lot.remaining)
    offered = rows if lot.side == Side.REQUEST else {"minimum": lot.minimum, "step": lot.step}
    minimum, step = offered["minimum"], offered["step"]
    amount: Points = minimum + np.floor((most - minimum) / step) * step
    return amount


def _totals(
    amount: Points, price: tuple[Points | int, Points | int], rough_above: Points | float
) -> Points:
    """Return ceil(amount x minor / per_amount); NaN where that is too large to be exact.

    Above `rough_above` it need not be.
    """
    minor, per_amount = price
    product = amount * minor
    total: Points = np.ceil(product / per_amount)
    total[(product >= _TOTAL_MAX) & ~(total > rough_above)] = np.nan
    return total


def _too_late(rows: Rows, lot: BookLot, now_ms: int) -> Mask:
    start_ms = now_ms if lot.window is None else max(now_ms, lot.window.from_ms)
    last_ms = lot.until_ms if lot.window is None else lot.window.until_ms
    if lot.needed_until_ms is not None:
        last_ms = min(last_ms, lot.needed_until_ms)
    late: Mask = (rows["last_ms"] < start_ms) | (rows["from_ms"] > last_ms)
    if last_ms < start_ms:
        late[:] = True
    if lot.margin_s:
        late |= rows["day_ms"] - 1000 * lot.margin_s < np.maximum(rows["from_ms"], start_ms)
    if lot.best_before_ms is not None:
        used_ms = 1000.0 * rows["margin_s"]
        late |= lot.best_before_ms - used_ms < np.maximum(rows["from_ms"], start_ms)
    return late


def _apart_m(rows: Rows, cell: int) -> Points:
    """Return whole metres, as `cells.distance_m`.

    The two may differ in the last bit before rounding, so once in some thousand million.
    """
    x, y, z = unit_vector(cell)
    squares = (rows["x"] - x) ** 2 + (rows["y"] - y) ** 2 + (rows["z"] - z) ** 2
    arc = np.arcsin(np.minimum(np.sqrt(squares) / 2, 1.0))
    return np.rint(2 * EARTH_RADIUS_M * arc)


def _reach_m(rows: Rows, lot: BookLot) -> NDArray[np.int32]:
    own_m = DEFAULT_RADIUS_M if lot.radius_m is None else lot.radius_m
    reach: NDArray[np.int32] = np.maximum(rows["radius_m"], own_m) + rows["spread_m"]
    spread = spread_m(lot.cell)
    return reach + spread if spread else reach


def _expiry_points(rows: Rows, lot: BookLot, now_ms: int) -> Points | int:
    if lot.side == Side.OFFER:
        if lot.best_before_ms is None:
            return 0
        left_s = max(lot.best_before_ms - now_ms, 0) // 1000
        return WEIGHTS[ScorePart.EXPIRY] * EXPIRY_HALF_S // (EXPIRY_HALF_S + left_s)
    # What never spoils is so far off that nothing is left to gain.
    return _falling(ScorePart.EXPIRY, EXPIRY_HALF_S, rows["day_ms"] - now_ms)


def _falling(part: ScorePart, half_s: int, span_ms: Points) -> Points:
    """Return the weight of `part` x half / (half + span), of spans below 0 as of none."""
    span_s = np.floor(np.maximum(span_ms, 0) / 1000)
    return np.floor(WEIGHTS[part] * half_s / (half_s + span_s))


def _trust_points(book: Book, authors: NDArray[np.int32], trust: Mapping[bytes, float]) -> Points:
    """Return what each of these authors gains; the shorter of the two lists is gone through."""
    few = map(book.authors.word, authors.tolist()) if len(authors) < len(trust) else trust
    gained = np.zeros(int(authors.max(initial=0)) + 1)
    for author in few:
        if author and (number := book.authors.find(author)) < len(gained):
            share = trust_in_thousandths(trust.get(author, 0.0))
            gained[number] = WEIGHTS[ScorePart.TRUST] * share // TRUST_SCALE
    return gained[authors]


Trust = Mapping[bytes, float]
"""Authors and how far they are trusted, 0 to 1; who is missing has 0."""
NO_TRUST: Final[Trust] = {}
_FEW: Final = 4
"""As many lots as are held against another one by one in less time than in arrays."""
LOTS_IN_A_STEP: Final = 16_384
"""Lots that are ranked without a pause, 10 to 20 ms: only a vague wish has more to choose from."""
_Ranked = tuple[float, bytes, int]
"""Points below 0, id and slot."""


class Fit(StrEnum):
    """By what an offer is what a request asks for."""

    PRODUCT = "product"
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
) -> Match | Mismatch:
    """Hold `offer` against `request` at `at_ms` by every hard rule.

    Args:
        offer: what may be had.
        request: what is wanted.
        at_ms: the moment; prices and windows depend on it.
        judging: the side that looks; trust and freshness are the other side's.
        trust: in the other side's author, 0 to 1.
    """
    if offer.author == request.author:
        return Mismatch.OWN
    if offer.until_ms < at_ms or request.until_ms < at_ms:
        return Mismatch.CLOSED
    by = same_product(offer, request)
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


def same_product(offer: BookLot, request: BookLot) -> Fit | None:
    """Return by what `offer` is what `request` asks for, None where it is not.

    A product asked for by GTIN is met by that product, whatever it is called, or by an offer of its
    kind that names no product: one that names another is known to be something else. Likewise a
    brand. Otherwise the names decide, see `kinds.is_same`.
    """
    if request.gtin is not None and offer.gtin is not None:
        return Fit.PRODUCT if offer.gtin == request.gtin else None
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
) -> list[Match]:
    """Return the best `limit` offers in `book` for `request`, the best first.

    Equal points go by the offer's id, so that every node with the same book, the same trust
    and the same clock lists the same.
    """
    assert request.side == Side.REQUEST
    return _search(book, request, now_ms, limit, trust)


def matches_for_offer(
    book: Book,
    offer: BookLot,
    now_ms: int,
    limit: int,
    *,
    trust: Trust = NO_TRUST,
) -> list[Match]:
    """Return the best `limit` requests in `book` for `offer`, the best first; ties as above."""
    assert offer.side == Side.OFFER
    return _search(book, offer, now_ms, limit, trust)


def best_for(
    book: Book,
    lot: BookLot,
    now_ms: int,
    limit: int,
    *,
    trust: Trust = NO_TRUST,
) -> list[bytes]:
    """Return the ids of what the two above do, in their order; `fit` explains each."""
    return [lot_id for _, lot_id, _ in _best(book, lot, now_ms, limit, trust)]


def matches_in_steps(
    book: Book, lot: BookLot, now_ms: int, limit: int, *, trust: Trust = NO_TRUST
) -> Generator[list[Match], None, list[Match]]:
    """Return the matches of an offer or a request, as above; yield none after each LOTS_IN_A_STEP.

    The book may change in between: what has left it is not returned, what is new may be missed.
    """
    lots = _candidates(book, lot, now_ms)
    best: list[_Ranked] = []
    for start in range(0, len(lots), LOTS_IN_A_STEP):
        part = lots[start : start + LOTS_IN_A_STEP]
        if start:
            yield []
            part = part[book.holds(slots_of(part), units_of(part))]
        best += _ranked(book, part, lot, now_ms, limit, trust)
    # By their ids: other lots may have got the slots since.
    ids = dict.fromkeys(lot_id for _, lot_id, _ in sorted(best))
    found = (_fit_with(other, lot, now_ms, trust) for other in map(book.get, ids) if other)
    return list(islice((one for one in found if isinstance(one, Match)), min(limit, MATCHES_MAX)))


def _search(book: Book, lot: BookLot, now_ms: int, limit: int, trust: Trust) -> list[Match]:
    found = (
        _fit_with(book.lot_at(slot), lot, now_ms, trust)
        for _, _, slot in _best(book, lot, now_ms, limit, trust)
    )
    return [match for match in found if isinstance(match, Match)]


def _best(book: Book, lot: BookLot, now_ms: int, limit: int, trust: Trust) -> list[_Ranked]:
    return _ranked(book, _candidates(book, lot, now_ms), lot, now_ms, limit, trust)


def _candidates(book: Book, lot: BookLot, now_ms: int) -> Marked:
    """Return the lots that their marks do not rule out."""
    assert book.side != lot.side
    if lot.until_ms < now_ms:
        return np.empty(0, np.uint64)
    labels = labels_for(lot, has_unnamed=book.has_unnamed)
    if lot.gtin is not None:
        labels.append(gtin_label(lot.gtin))
    radius_m = DEFAULT_RADIUS_M if lot.radius_m is None else lot.radius_m
    return suiting(book.marked_near(labels, lot.cell, radius_m), lot, now_ms)


def _ranked(
    book: Book, lots: Marked, lot: BookLot, now_ms: int, limit: int, trust: Trust
) -> list[_Ranked]:
    """Return the best `limit` of `lots`, the best first."""
    limit = min(limit, MATCHES_MAX)
    if limit <= 0:
        return []
    products = [] if lot.gtin is None else [lot.gtin]
    slots = slots_of(lots)
    if len(slots) > _FEW:
        units = None if lot.kind is None else units_of(lots)
        gained = points(book, slots, lot, products, now_ms, trust, units)
    else:
        gained = np.full(len(slots), np.nan)
    for at in np.isnan(gained).nonzero()[0].tolist():
        match = _fit_with(book.lot_at(int(slots[at])), lot, now_ms, trust)
        gained[at] = match.points if isinstance(match, Match) else REFUSED
    least = 0.0
    if len(gained) > limit:
        least = max(least, np.partition(gained, -limit)[-limit])
    kept = (gained >= least).nonzero()[0]
    best, held = gained[kept], slots[kept]
    ranked = zip((-best).tolist(), book.ids_at(held), held.tolist(), strict=True)
    return heapq.nsmallest(limit, ranked)


def _fit_with(other: BookLot, lot: BookLot, now_ms: int, trust: Trust) -> Match | Mismatch:
    offer, request = (other, lot) if other.side == Side.OFFER else (lot, other)
    return fit(
        offer, request, now_ms,
        judging=lot.side, trust=trust.get(other.author, 0.0),
    )  # fmt: skip
