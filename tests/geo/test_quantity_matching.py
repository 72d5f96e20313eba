"""Metres match millimetres, and the order book retains prices per pound or ounce."""

from __future__ import annotations

import pytest
from msgspec.structs import replace
from tests.geo.listing_builders import NOW_MS, offer, request

from passby.geo.book_lots import BookLot, Side
from passby.geo.match import matches_for_offer, matches_for_request
from passby.geo.order_book import Book
from passby.protocol.price import CustomaryPrice, Price
from passby.protocol.units import Unit

COUNTS = pytest.mark.parametrize("count", [1, 200])  # scored one by one, and as an array


def matches(lot: BookLot, other: BookLot, count: int) -> set[tuple[int, int]]:
    book = Book(other.side)
    for number in range(count):
        book.insert(replace(other, id=number.to_bytes(32)))
    search = matches_for_request if lot.side is Side.REQUEST else matches_for_offer
    return {(match.amount, match.total_minor) for match in search(book, lot, NOW_MS, count)}


@COUNTS
@pytest.mark.parametrize(
    ("offered", "wanted", "minimum", "expected"),
    [
        ((Unit.MILLIMETRE, 20_000), (Unit.METRE, 5), 1, {(5000, 500)}),
        ((Unit.MILLIMETRE, 4500), (Unit.METRE, 5), 5, set()),
        ((Unit.METRE, 20), (Unit.MILLIMETRE, 4500), 1, {(4, 400)}),
        ((Unit.METRE, 20), (Unit.MILLIMETRE, 4500), 4500, {(5, 500)}),
    ],
)
def test_lengths_match_across_units(
    count: int,
    offered: tuple[Unit, int],
    wanted: tuple[Unit, int],
    minimum: int,
    expected: set[tuple[int, int]],
) -> None:
    metre = {Unit.METRE: 1, Unit.MILLIMETRE: 1000}
    cable = offer(unit=offered[0], remaining=offered[1], price=Price(100, metre[offered[0]], "EUR"))
    limit = Price(120, metre[wanted[0]], "EUR")
    wish = request(unit=wanted[0], remaining=wanted[1], minimum=minimum, price=limit)
    assert matches(wish, cable, count) == matches(cable, wish, count) == expected


@COUNTS
@pytest.mark.parametrize(("limit", "expected"), [(160_000, {(454, 160_000)}), (159_999, set())])
def test_a_price_per_ounce_is_compared_exactly(
    count: int, limit: int, expected: set[tuple[int, int]]
) -> None:
    tea = offer(unit=Unit.GRAM, remaining=907, price=CustomaryPrice(10_000, 28, "EUR", (), "ONZ"))
    wish = request(unit=Unit.GRAM, remaining=454, price=Price(limit, 454, "EUR"))
    assert matches(wish, tea, count) == matches(tea, wish, count) == expected


def test_a_snapshot_retains_the_unit_of_a_falling_price() -> None:
    price = CustomaryPrice(200, 454, "USD", ((NOW_MS, 200), (NOW_MS + 1, 100)), "LBR")
    hay, book = offer(unit=Unit.GRAM, price=price), Book(Side.OFFER)
    book.insert(hay)
    parts = {name: rows for chunk in book.snapshot(64) for name, rows in chunk.items()}
    assert [lot.price for lot in Book.unpack(Side.OFFER, parts)] == [price]
