"""Counts on the map: every open lot around home in one cell, told exactly or not."""

from __future__ import annotations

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
    """Return a book with lots: cell, author, what is left, until when."""
    book = Book(Side.OFFER)
    for number, (cell, author, left, until_ms) in enumerate(lots, 1):
        said = Offer(
            name="Eggs", category="food/eggs", unit=Unit.PIECE, price=Price(0, 1, "EUR"), cell=cell
        )
        book.insert(to_book_lot(number.to_bytes(32), author, 0, until_ms, left, said, "egg"))
    return book


def test_a_map_counts_what_others_have_now() -> None:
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
