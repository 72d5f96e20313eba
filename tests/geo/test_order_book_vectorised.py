"""Vectorised ranking of many listings gives the same order as scoring them one by one."""

from __future__ import annotations

import random

import pytest
from tests.geo.listing_builders import DAY_MS, NOW_MS, offer, request

from passby.geo import allocation, match, match_score_vectorised
from passby.geo.book_lots import BookLot, Side
from passby.geo.limits import ANY_PRICE_MINOR
from passby.geo.order_book import Book
from passby.protocol.price import Price

TOP = 20


def offers(count: int) -> list[BookLot]:
    dice = random.Random(1)
    falling = ((NOW_MS - DAY_MS, 900), (NOW_MS + DAY_MS, 100))
    return [
        offer(
            str(number),
            author=bytes([number % 50]) * 32,
            remaining=50_000,
            at_ms=NOW_MS - dice.randrange(3) * DAY_MS,
            price=Price(dice.randrange(400, 600), 1000, "EUR", () if number % 3 else falling),
        )
        for number in range(count)
    ]


def book_of(side: Side, lots: list[BookLot]) -> Book:
    book = Book(side)
    for lot in lots:
        book.insert(lot)
    return book


@pytest.mark.parametrize("minor", [520, ANY_PRICE_MINOR])
@pytest.mark.parametrize("trusted", [5, 5_000])
def test_only_the_top_candidates_are_scored_individually(
    minor: int, trusted: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    there, wish = offers(300), request(remaining=50_000, price=Price(minor, 1000, "EUR"))
    trust = {number.to_bytes(2)[1:] * 31 + number.to_bytes(2)[:1]: 0.1 for number in range(trusted)}
    trust |= {bytes([number]) * 32: number / 10 for number in range(5)}
    fitted = (match.fit(lot, wish, NOW_MS, trust=trust.get(lot.author, 0)) for lot in there)
    right = [one for one in fitted if isinstance(one, match.Match)]
    right.sort(key=lambda one: (-one.points, one.offer.id))
    book, looked_at = book_of(Side.OFFER, there), []
    monkeypatch.setattr(match_score_vectorised, "_ROWS_AT_ONCE", 64)
    monkeypatch.setattr(book, "lot_at", lambda at: looked_at.append(at) or Book.lot_at(book, at))
    assert match.matches_for_request(book, wish, NOW_MS, TOP, trust=trust) == right[:TOP]
    assert len(looked_at) == TOP


def test_the_stepwise_search_for_competing_requests_skips_a_request_removed_between_steps() -> None:
    there = offers(10)
    wishes = [request(f"wish {number}", price=Price(900, 1000, "EUR")) for number in range(3)]
    book, asking = book_of(Side.OFFER, there), book_of(Side.REQUEST, wishes)
    steps = allocation.steps_around(book, asking, wishes[0], NOW_MS)
    assert {one.request.id for one in next(steps)} == {wishes[0].id}
    book.remove(there[0].id)
    asking.remove(wishes[1].id)
    assert {one.request.id for step in steps for one in step} == {wishes[2].id}
