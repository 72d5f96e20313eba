"""The exact points of many lots at once, from the book's columns.

`match.fit` says what the rules are, for two lots; this is the same in arrays, for what the
marks let through, and agrees with it in every case. Totals so large that floating point cannot
hold them times a weight are left to `fit`.

Where whole numbers `a` and `b` are below 2**53, `floor(a / b)` in floating point is `a // b`: a
quotient that is not whole is further from the next whole number than rounding moves it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np
from numpy.typing import NDArray

from passby.geo.book_columns import (
    CONDITION_RANK,
    UNIT_NUMBER,
    WORST,
    Rows,
    Slots,
    in_portions,
    taken_in_portions,
)
from passby.geo.book_lots import BookLot, Side
from passby.geo.cells import EARTH_RADIUS_M, spread_m, unit_vector
from passby.geo.limits import ANY_PRICE_MINOR, DEFAULT_RADIUS_M
from passby.geo.order_book import Book
from passby.geo.score import (
    DISTANCE_HALF_M,
    EXPIRY_HALF_S,
    FRESHNESS_HALF_S,
    PRICE_HALF_MINOR,
    TRUST_SCALE,
    WEIGHTS,
    ScorePart,
    trust_in_thousandths,
)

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
