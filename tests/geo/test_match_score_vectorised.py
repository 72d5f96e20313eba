"""Vectorised scores agree with those that `fit` computes for a single pair."""

from __future__ import annotations

from typing import Any

import numpy as np
import pytest
from hypothesis import example, given
from hypothesis import strategies as st
from tests.geo.listing_builders import NOW_MS, lots, offer, places, request

from passby.geo.book_index import subtree_label
from passby.geo.book_lots import BookLot, Side
from passby.geo.categories import ancestors
from passby.geo.limits import ANY_PRICE_MINOR
from passby.geo.match import Match, fit
from passby.geo.match_score_vectorised import REFUSED, _amounts, _totals, points
from passby.geo.order_book import Book
from passby.protocol.price import Price

WHOLE = st.integers(1, 2**53 - 1)


@given(WHOLE, WHOLE)
@example(2**53 - 1, 2**52)
@example(2**53 - 1, 2)
@example(525, 75)  # multiplying by the reciprocal would round up
@example(2**53 - 2, 2**53 - 1)
@example(3 * (2**51 - 1) - 1, 2**51 - 1)
def test_vectorised_amounts_and_totals_round_like_integer_division_below_2_to_the_53(
    amount: int, divisor: int
) -> None:
    amounts = np.array([amount], np.float64)
    offers: Any = {"remaining": amounts, "minimum": np.zeros(1), "step": np.full(1, float(divisor))}
    assert _amounts(offers, request(remaining=amount)).tolist() == [amount // divisor * divisor]
    # With `rough_above=0`, large totals are returned instead of being replaced with NaN.
    assert _totals(amounts, (1, divisor), rough_above=0).tolist() == [-(-amount // divisor)]


@pytest.mark.slow
@pytest.mark.parametrize("asking", Side)
@given(
    offer=lots(Side.OFFER, st.just(0), places()), request_=lots(Side.REQUEST, st.just(1), places())
)
def test_vectorised_match_scores_equal_the_scalar_scores(
    asking: Side, offer: BookLot, request_: BookLot
) -> None:
    there, lot = (offer, request_) if asking is Side.REQUEST else (request_, offer)
    book = Book(there.side)
    book.insert(there)
    labels = ancestors(lot.category)
    if asking is Side.REQUEST:
        labels = (subtree_label(lot.category),)
    slots = book.near(labels, lot.cell, 10**7)
    if len(slots) == 0 or offer.unit != request_.unit or lot.until_ms < NOW_MS:
        return
    products = [] if lot.gtin is None else [lot.gtin]
    [gained] = points(book, slots, lot, products, NOW_MS, {there.author: 0.7}).tolist()
    match = fit(offer, request_, NOW_MS, judging=asking, trust=0.7)
    if np.isnan(gained):
        most = min(offer.remaining, request_.remaining)
        dearest = max(lot.price.minor_at(NOW_MS), there.price.minor_at(NOW_MS))
        assert there.price.knots or most * dearest >= 2**44
    else:
        assert gained == (match.points if isinstance(match, Match) else REFUSED)


@pytest.mark.parametrize("left", [100, 500])
def test_a_request_without_a_price_limit_ranks_cheaper_offers_higher_even_for_partial_amounts(
    left: int,
) -> None:
    wish = request(price=Price(ANY_PRICE_MINOR, 500, "EUR"))
    cheap, dear = (
        offer(name, remaining=left, price=Price(minor, 100, "EUR"))
        for name, minor in (("cheap", 100), ("dear", 5_000))
    )
    gained = []
    for there, lot in ((cheap, wish), (dear, wish), (wish, cheap), (wish, dear)):
        book = Book(there.side)
        book.insert(there)
        [found] = points(book, book.near([""], lot.cell, 1_000), lot, [], NOW_MS, {}).tolist()
        one = cheap if cheap in (there, lot) else dear
        match = fit(one, wish, NOW_MS, judging=lot.side)
        assert isinstance(match, Match)
        assert found == match.points
        gained.append(found)
    assert gained[0] > gained[1]
    assert gained[2] > gained[3]
