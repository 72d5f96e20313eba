"""A search of a large book runs in steps, between which the book may change."""

from __future__ import annotations

from collections.abc import Callable
from unittest.mock import patch

import pytest
from tests.geo.listing_builders import NOW_MS, offer, request

from passby.geo import match
from passby.geo.book_lots import Side
from passby.geo.match import Match, matches_for_request, matches_in_steps
from passby.geo.order_book import Book
from passby.protocol.price import Price
from passby.protocol.units import Unit

FALLING = Price(0, 1000, "EUR", ((NOW_MS - 1, 2), (NOW_MS + 1, 0)))


def full() -> Book:
    book = Book(Side.OFFER)
    for number in range(40):
        book.insert(
            offer(f"{number}", price=Price(number % 7, 1000, "EUR") if number % 3 else FALLING)
        )
    return book


def stepped(book: Book, limit: int, between: Callable[[], None]) -> tuple[list[Match], int]:
    steps, pauses = matches_in_steps(book, request(), NOW_MS, limit), 0
    with patch.object(match, "LOTS_IN_A_STEP", 8):
        while True:
            try:
                assert next(steps) == []
            except StopIteration as end:
                return end.value, pauses
            pauses += 1
            between()


@pytest.mark.parametrize("limit", [1, 10, 100])
def test_a_stepwise_search_gives_the_same_result_as_a_single_query(limit: int) -> None:
    book = full()
    at_once = matches_for_request(book, request(), NOW_MS, limit)
    assert len(at_once) == min(limit, 40)
    assert stepped(book, limit, lambda: None) == (at_once, 4)


def test_a_listing_removed_between_steps_is_not_returned_even_if_its_slot_is_reused() -> None:
    book = full()
    leaving = list(book)[::2]

    def change() -> None:
        for lot in leaving:
            book.remove(lot.id)
        for number in range(100, 105):
            book.insert(offer(f"unit {number}", unit=Unit.PIECE))
            book.insert(offer(f"tool {number}", category="tools"))

    found, _ = stepped(book, 100, change)
    assert found == matches_for_request(book, request(), NOW_MS, 100)
    assert len(found) == 20


def test_the_next_best_listing_replaces_a_best_one_that_was_removed() -> None:
    book, pauses = full(), iter(range(4))
    (best,) = matches_for_request(book, request(), NOW_MS, 1)
    found, _ = stepped(book, 1, lambda: next(pauses) == 3 and book.remove(best.offer.id))
    assert len(found) == 1
    assert found[0].offer.id != best.offer.id
