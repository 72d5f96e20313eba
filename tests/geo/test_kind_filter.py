"""Searching an order book by a full scan, as for a radius that is too large for the index."""

from hypothesis import given
from hypothesis import strategies as st
from tests.geo.listing_builders import HOME
from tests.geo.test_product_kinds import named

from passby.geo import kind_filter
from passby.geo.book_index import kind_label, labels_of
from passby.geo.book_lots import Side
from passby.geo.order_book import Book
from passby.geo.product_kinds import base_kind

EVERYWHERE_M = 20_000_000


def _offers():
    return [
        named(Side.OFFER, "Ladder", "tools/ladder", gtin="04006381333931"),
        named(Side.OFFER, "Drill", "tools", gtin="00012345678905"),
        named(Side.OFFER, "Varnish for boats", "building"),
        named(Side.OFFER, "Varnish", "other"),
        named(Side.OFFER, "Zorgle 3000", "food"),
    ]


def _book():
    book = Book(Side.OFFER)
    for offer in _offers():
        book.insert(offer)
    return book


@given(st.data())
def test_a_scan_finds_the_listings_indexed_under_any_of_the_search_keys(data):
    offers, book = _offers(), _book()
    every_label = sorted({label for offer in offers for label in labels_of(offer)})
    labels = data.draw(st.lists(st.sampled_from(every_label), min_size=1, max_size=4))
    expected = {offer.id for offer in offers if not set(labels).isdisjoint(labels_of(offer))}
    assert set(book.ids_at(book.near(labels, HOME, EVERYWHERE_M))) == expected


def test_a_full_scan_for_several_products_decodes_a_stored_product_kind_only_once(monkeypatch):
    book, decoded = _book(), []
    monkeypatch.setattr(
        kind_filter, "base_kind", lambda kind: decoded.append(kind) or base_kind(kind)
    )
    products = ["tools/ladder", "tools/drill", "building/varnish"]
    assert len(book.near([*map(kind_label, products)], HOME, EVERYWHERE_M)) == 4
    assert decoded == ["building/varnish\tboats varnish"]
