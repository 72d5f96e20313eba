"""Matching by name: known products, whole categories and names missing from the lexicon."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import structs
from tests.geo.listing_builders import HOME, NOW_MS, hash_of, lot, lots

from passby.geo.allocation import suggest
from passby.geo.book_index import EVERYTHING
from passby.geo.book_lots import BookLot, Side
from passby.geo.kind_filter import in_category
from passby.geo.lexicon.classify import shipped_names
from passby.geo.match import Match, Mismatch, fit, matches_for_offer, matches_for_request
from passby.geo.order_book import Book
from passby.geo.product_kinds import CategoryFilter, listing_kind
from passby.protocol.price import Price
from passby.protocol.units import Unit


def named(side: Side, name: str, category: str = "other", **given_: object) -> BookLot:
    kind = listing_kind(side, name, category, shipped_names())
    fields = {"category": category, "kind": kind, "unit": Unit.PIECE, "remaining": 1}
    return lot(side, f"{side} {name}", **({**fields, "price": Price(800, 1, "EUR")} | given_))


def do_match(offer: BookLot, request: BookLot) -> bool:
    """Return whether an offer and a request match, asserting that order book queries agree."""
    found = fit(offer, request, NOW_MS)
    offers, requests = Book(Side.OFFER), Book(Side.REQUEST)
    offers.insert(offer)
    requests.insert(request)
    is_match = isinstance(found, Match)
    assert bool(matches_for_request(offers, request, NOW_MS, 5)) is is_match
    assert bool(matches_for_offer(requests, offer, NOW_MS, 5)) is is_match
    return is_match


@pytest.mark.parametrize(
    ("offered", "asked"),
    [
        (("step ladder", "house/stairs"), ("Leiter", "other")),
        (("Ladder", "tools"), ("ladders", "tools/ladder")),
        (("Boormachine", "other"), ("dril", "tools")),
        (("Drill bits", "tools"), ("drill bit", "other")),
        (("Cordless drill", "tools"), ("drill", "other")),
        (("Wing chair", "furniture"), ("armchair", "other")),
        (("Brake fluid DOT 4", "other"), ("Bremsflüssigkeit", "car")),
        (("Ladder", "other"), ("tools", "other")),
        (("Lawn mower", "other"), ("anything for our garden", "other")),
        (("Cot", "furniture"), ("something for the baby", "other")),
        (("Dowel jig", "tools/jigs"), ("tools", "other")),
        (("Brake fluid", "fluids/brake-fluid"), ("Fluids", "fluids")),
        (("Zorgle 3000", "a"), ("zorgles 3000", "b")),
        (("Dowel jig", "a"), ("dowle jig", "b")),
    ],
)
def test_synonymous_product_names_match_regardless_of_category(
    offered: tuple[str, str], asked: tuple[str, str]
) -> None:
    assert do_match(named(Side.OFFER, *offered), named(Side.REQUEST, *asked))


@pytest.mark.parametrize(
    ("offered", "asked"),
    [
        (("Drill", "tools"), ("Ladder", "tools")),
        (("Drill bits", "tools/drill"), ("Drill", "tools/drill")),
        (("Drill", "tools/drill"), ("Drill bits", "tools/drill")),
        (("Cot mattress", "baby"), ("Cot", "baby")),
        (("Eggs", "tools"), ("tools", "tools")),
        (("Tools", "tools"), ("Ladder", "tools")),
        (("Brake fluid", "car"), ("a car", "car")),
        (("Zorgle 3000", "a"), ("Ladder", "a")),
        (("Zorgle 3000", "a"), ("Dowel jig", "a")),
    ],
)
def test_names_of_different_products_do_not_match(
    offered: tuple[str, str], asked: tuple[str, str]
) -> None:
    offer, request = named(Side.OFFER, *offered), named(Side.REQUEST, *asked)
    assert fit(offer, request, NOW_MS) is Mismatch.PRODUCT
    assert not do_match(offer, request)


KINDS = st.sampled_from(
    [
        "tools/ladder",
        "tools/ladder",
        "tools/drill",
        "tools/hammer-drill",
        "tools/",
        "fluids/",
        "~zorgle",
        "~zorgles",
        "tools/ladder\tzorgle ladder",
        "~zorgle ladder",
        "~ladder\tzorgle ladder",
        None,
    ]
)
UNITS = st.sampled_from([Unit.MILLILITRE, Unit.PIECE, Unit.GRAM, Unit.MINUTE, Unit.SEAT])


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("asking", Side)
@given(data=st.data())
def test_an_order_book_query_finds_the_same_listings_as_pairwise_matching(
    asking: Side, data: st.DataObject
) -> None:
    def drawn(side: Side, most: int) -> list[BookLot]:
        lots_of = lots(side, st.integers(0, 99), st.just(HOME))
        made = st.builds(
            lambda lot, kind, unit: structs.replace(lot, kind=kind, unit=unit),
            lots_of,
            KINDS,
            UNITS,
        )
        return data.draw(st.lists(made, min_size=1, max_size=most, unique_by=lambda lot: lot.id))

    [asker] = drawn(asking, 1)
    there = drawn(Side(1 - asking), 12)
    book = Book(Side(1 - asking))
    for one in there:
        book.insert(one)
    if asking is Side.REQUEST:
        found = matches_for_request(book, asker, NOW_MS, 50)
        one_by_one = [fit(one, asker, NOW_MS) for one in there]
    else:
        found = matches_for_offer(book, asker, NOW_MS, 50)
        one_by_one = [fit(asker, one, NOW_MS, judging=Side.OFFER) for one in there]
    fitting = [match for match in one_by_one if isinstance(match, Match)]
    fitting.sort(key=lambda m: (-m.points, m.offer.id, m.request.id))
    assert found == fitting


@pytest.mark.parametrize(
    "asked",
    [
        CategoryFilter("tools", "tools/"),
        CategoryFilter("tools/ladders", "tools/ladder"),
        CategoryFilter("our-club", "our-club/"),
    ],
)
def test_the_vectorised_category_filter_agrees_with_the_scalar_one(asked: CategoryFilter) -> None:
    offers = [
        named(Side.OFFER, name, category, id=hash_of(name + category))
        for name in ("Ladder", "Eggs", "Zorgle")
        for category in ("tools", "food", "our-club", "our-club/old")
    ]
    book = Book(Side.OFFER)
    for offer in offers:
        book.insert(offer)
    slots = book.near([EVERYTHING], HOME, 1_000)
    taken = in_category(book.other_rows(slots), asked, book.categories, book.kinds)
    assert set(book.ids_at(slots[taken])) == {
        offer.id for offer in offers if asked.takes(offer.category, offer.kind)
    }


@pytest.mark.parametrize(
    ("offered", "asked", "amount", "total_minor"),
    [
        # A request for one piece of a product sold by weight or volume takes the whole listing,
        ((473, Unit.MILLILITRE, 1, Price(300, 473, "EUR")), (1, Unit.PIECE, 800), 473, 300),
        ((700, Unit.GRAM, 1, Price(900, 700, "EUR")), (2, Unit.PIECE, 500), 700, 900),
        # or one portion if the offer defines one.
        ((2500, Unit.GRAM, 500, Price(2, 1, "EUR")), (3, Unit.PIECE, 1000), 1500, 3000),
        ((900, Unit.GRAM, 500, Price(2, 1, "EUR")), (3, Unit.PIECE, 1000), 500, 1000),
        # A request by weight or volume for a product sold by the piece matches one piece.
        ((5, Unit.PIECE, 1, Price(400, 1, "EUR")), (700, Unit.GRAM, 1), 1, 400),
        # A gram counts as a millilitre.
        ((500, Unit.MILLILITRE, 1, Price(1, 1, "EUR")), (400, Unit.GRAM, 1), 400, 400),
    ],
)
def test_the_same_product_matches_in_another_unit(
    offered: tuple[int, Unit, int, Price],
    asked: tuple[int, Unit, int],
    amount: int,
    total_minor: int,
) -> None:
    left, unit, least, price = offered
    offer = named(
        Side.OFFER, "Honey", remaining=left, unit=unit, minimum=least, step=least, price=price
    )
    wanted, wanted_unit, limit = asked
    request = named(
        Side.REQUEST, "Honig", remaining=wanted, unit=wanted_unit, price=Price(limit, 1, "EUR")
    )
    assert do_match(offer, request)
    match = fit(offer, request, NOW_MS)
    assert isinstance(match, Match)
    assert (match.amount, match.total_minor) == (amount, total_minor)


def test_a_request_for_one_piece_does_not_match_bulk_goods_above_its_price_limit() -> None:
    barrel = {"remaining": 50_000, "unit": Unit.GRAM, "price": Price(1, 1, "EUR")}
    assert fit(named(Side.OFFER, "Honey", **barrel), named(Side.REQUEST, "Honey"), NOW_MS) is (
        Mismatch.PRICE
    )


def test_an_offer_in_minutes_does_not_match_a_request_in_grams() -> None:
    offer, request = (
        named(side, "Honey", unit=unit)
        for side, unit in ((Side.OFFER, Unit.MINUTE), (Side.REQUEST, Unit.GRAM))
    )
    assert fit(offer, request, NOW_MS) is Mismatch.UNIT


def test_an_offer_by_weight_goes_entirely_to_one_of_two_buyers_who_request_one_piece() -> None:
    offer = named(Side.OFFER, "Honey", remaining=500, unit=Unit.GRAM, price=Price(1, 1, "EUR"))
    asked = [
        named(Side.REQUEST, "Honey", id=hash_of(who), author=hash_of(who)) for who in ("ann", "ben")
    ]
    matches = [fit(offer, one, NOW_MS) for one in asked]
    found = suggest(match for match in matches if isinstance(match, Match))
    assert [amount for _, amount in found] == [500]
