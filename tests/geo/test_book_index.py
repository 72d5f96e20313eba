"""The index prefilter may pass listings that do not match, but never drops one that does."""

from __future__ import annotations

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.geo.listing_builders import HOME, NOW_MS, lots, offer, request

from passby.geo.book_index import EVERYTHING, filter_by_unit_and_price, marked, marked_rows
from passby.geo.book_lots import BookLot, Side
from passby.geo.match import Match, fit
from passby.geo.order_book import Book
from passby.protocol.price import Price
from passby.protocol.units import Unit


def kept(there: BookLot, asker: BookLot) -> bool:
    return (
        len(filter_by_unit_and_price(np.array([marked(0, there)], np.uint64), asker, NOW_MS)) == 1
    )


@pytest.mark.slow
@given(lots(Side.OFFER, st.just(0), st.just(HOME)), lots(Side.REQUEST, st.just(1), st.just(HOME)))
def test_every_matching_listing_passes_the_filter(offer_: BookLot, request_: BookLot) -> None:
    if isinstance(fit(offer_, request_, NOW_MS), Match):
        assert kept(offer_, request_)
        assert kept(request_, offer_)


@pytest.mark.parametrize(
    "price", [Price(3, 1, "EUR"), Price(2**53 - 1, 1, "EUR"), Price(2**53 - 1, 2**53 - 1, "EUR")]
)
def test_the_prefilter_keeps_an_offer_and_a_request_with_equal_prices_however_high(
    price: Price,
) -> None:
    assert kept(offer(price=price), request(price=price))
    assert kept(request(price=price), offer(price=price))


def test_listings_that_are_too_expensive_or_in_another_unit_are_filtered_out() -> None:
    cheap, dear = Price(100, 1, "EUR"), Price(102, 1, "EUR")
    assert not kept(offer(price=dear), request(price=cheap))
    assert not kept(request(price=cheap), offer(price=dear))
    for unit in set(Unit) - {Unit.GRAM}:
        assert not kept(offer(unit=unit), request(unit=Unit.GRAM))


@pytest.mark.slow
@pytest.mark.parametrize("side", Side)
@given(data=st.data())
def test_prefilter_values_are_the_same_from_raw_order_book_rows_as_from_listing_objects(
    side: Side, data: st.DataObject
) -> None:
    book = Book(side)
    for lot in data.draw(st.lists(lots(side, st.integers(0, 9), st.just(HOME)), max_size=5)):
        book.insert(lot)
    slots = book.near([EVERYTHING], HOME, 0)
    of_rows = marked_rows(side, slots, book.rows(slots), book.other_rows(slots)).tolist()
    assert of_rows == [marked(slot, book.lot_at(slot)) for slot in slots.tolist()]
