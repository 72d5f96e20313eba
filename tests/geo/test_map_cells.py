"""The map counts each open listing in exactly one cell, even if its location is coarse."""

from __future__ import annotations

import random

import pytest

from passby.geo.book_lots import Side, to_book_lot
from passby.geo.cells import cell_at, parent_at
from passby.geo.map_cells import count_by_cell, map_cell, slots_in
from passby.geo.order_book import Book
from passby.protocol.payloads import Offer
from passby.protocol.price import Price
from passby.protocol.units import Unit

HOME, SCHOOL, FAR = cell_at(52.375, 4.884), cell_at(52.383, 4.884), cell_at(48.2, 16.4)
ME, NEIGHBOUR = bytes(32), b"\x01" * 32
NOW_MS = 1_000


def book_of(*lots: tuple[int, bytes, int, int]) -> Book:
    """Return a book of listings, each given as (cell, author, remaining, expiry)."""
    book = Book(Side.OFFER)
    for number, (cell, author, left, until_ms) in enumerate(lots, 1):
        said = Offer(
            name="Eggs", category="food/eggs", unit=Unit.PIECE, price=Price(0, 1, "EUR"), cell=cell
        )
        book.insert(to_book_lot(number.to_bytes(32), author, 0, until_ms, left, said, "egg"))
    return book


def test_the_map_counts_other_users_open_listings() -> None:
    roughly, door = parent_at(SCHOOL, 7), cell_at(52.383, 4.884, 12)
    book = book_of(
        (HOME, NEIGHBOUR, 1, 2_000),
        (HOME, ME, 1, 2_000),
        (SCHOOL, NEIGHBOUR, 1, 2_000),
        (door, NEIGHBOUR, 1, 2_000),
        (SCHOOL, NEIGHBOUR, 0, 2_000),
        (SCHOOL, NEIGHBOUR, 1, 500),
        (roughly, NEIGHBOUR, 1, 2_000),
        (FAR, NEIGHBOUR, 1, 2_000),
    )
    found = {each.cell: each for each in count_by_cell(book, HOME, 8, NOW_MS, [ME])}
    middle = map_cell(roughly, 8)
    assert sum(each.lots for each in found.values()) == 4
    assert found[HOME][1:] == (1, 0)
    assert found[SCHOOL].lots == 2 + (middle == SCHOOL)
    assert found[middle].rough == 1
    for resolution in (7, 6):
        assert sum(each.lots for each in count_by_cell(book, HOME, resolution, NOW_MS, [ME])) == 4
    assert len(slots_in(book, SCHOOL, NOW_MS)) == found[SCHOOL].lots


@pytest.mark.slow
@pytest.mark.parametrize(
    "centre",
    [(52.375, 4.884), (64.7, 10.536), (0.0, 180.0), (89.9, 0.0)],
    ids=["city", "pentagon", "antimeridian", "pole"],
)
def test_looking_up_a_map_cell_returns_exactly_the_open_listings_located_in_it(centre) -> None:
    rng, book = random.Random(47), Book(Side.OFFER)
    open_cells = {}
    for number in range(1, 1_501):
        spread = rng.choice([0.01, 0.09])
        latitude, longitude = (degrees + rng.uniform(-spread, spread) for degrees in centre)
        cell = cell_at(latitude, (longitude + 180) % 360 - 180, rng.choice([6, 7, 8, 8, 9, 12]))
        offer = Offer(
            name="Eggs",
            category="food/eggs",
            unit=Unit.PIECE,
            price=Price(0, 1, "EUR"),
            cell=cell,
            radius_m=rng.choice([None, None, 8_000, 40_000, 100_000]),
        )
        lot_id, left, until_ms = number.to_bytes(32), rng.randrange(5), rng.choice([500, 2_000])
        book.insert(to_book_lot(lot_id, NEIGHBOUR, 0, until_ms, left, offer, "egg"))
        if number % 10 == 0:
            book.remove(lot_id)
        elif left and until_ms >= NOW_MS:
            open_cells[lot_id] = cell
    for resolution in (3, 6, 7, 8, 9):
        expected = {}
        for lot_id, cell in open_cells.items():
            expected.setdefault(map_cell(cell, resolution), []).append(lot_id)
        for cell, lot_ids in expected.items():
            assert sorted(book.ids_at(slots_in(book, cell, NOW_MS))) == lot_ids


def test_a_map_cell_is_looked_up_without_reading_distant_listings() -> None:
    three_km_north = cell_at(52.402, 4.884)
    book = book_of(*((cell, NEIGHBOUR, 1, 2_000) for cell in (HOME, three_km_north, FAR)))
    assert book.cells_around(HOME)[1].tolist() == [HOME]
