"""Which offers and requests match, rule by rule, and how matches are ranked."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.geo.listing_builders import (
    DAY_MS,
    GTINS,
    HOME,
    HOUR_MS,
    NOW_MS,
    hash_of,
    lots,
    offer,
    request,
)
from tests.geo.listing_builders import places as near_home

from passby.geo.book_lots import Side, to_book_lot
from passby.geo.categories import (
    ancestors,
    includes_category,
    is_category,
    parse_category,
    peer_category,
)
from passby.geo.cells import cell_at, parent_at
from passby.geo.limits import ANY_PRICE_MINOR
from passby.geo.match import (
    Fit,
    Match,
    Mismatch,
    amount_to_take,
    fit,
    matches_for_offer,
    matches_for_request,
)
from passby.geo.match_score import EXPIRY_HALF_S, WEIGHTS, Features, ScorePart, explain, score
from passby.geo.order_book import Book
from passby.protocol.errors import RemoteError, UsageError
from passby.protocol.payloads import Condition, Offer, Request, Window
from passby.protocol.price import Price
from passby.protocol.units import Unit

TWO_KM_OFF = cell_at(52.393, 4.884)
FIVE_KM_OFF = cell_at(52.42, 4.884)


def fit_of(offer_: dict[str, Any], request_: dict[str, Any], **how: Any) -> Match | Mismatch:
    return fit(offer(**offer_), request(**request_), NOW_MS, **how)


def matched(offer_: dict[str, Any], request_: dict[str, Any], **how: Any) -> Match:
    found = fit_of(offer_, request_, **how)
    assert isinstance(found, Match), found
    return found


def at(days: float) -> int:
    return NOW_MS + int(days * DAY_MS)


EUR = Price(800, 500, "EUR")
ANY_PRICE = Price(ANY_PRICE_MINOR, 500, "EUR")
FITTING: list[tuple[str, dict[str, Any], dict[str, Any]]] = [
    ("a wider category", {}, {"category": "fluids"}),
    ("the same product in another category", {"gtin": GTINS[0], "category": "misc"},
     {"gtin": GTINS[0]}),
    ("a product asked for, none named", {}, {"gtin": GTINS[0]}),
    ("another brand of the same product", {"gtin": GTINS[0], "brand": "ate"},
     {"gtin": GTINS[0], "brand": "bosch"}),
    ("the brand asked for", {"brand": "ate"}, {"brand": "ate"}),
    ("no brand named", {}, {"brand": "ate"}),
    ("a gift in another currency", {"price": Price(0, 1, "EUR")},
     {"price": Price(5, 1, "USD")}),
    ("a gift to who would pay nothing", {"price": Price(0, 1, "EUR")},
     {"price": Price(0, 1, "USD")}),
    ("any price in another currency", {"price": Price(800, 500, "GBP")}, {"price": ANY_PRICE}),
    ("exactly the limit", {}, {"price": EUR}),
    ("dearer by less than rounding", {"price": Price(801, 500_000, "EUR")},
     {"price": Price(800, 500_000, "EUR")}),
    ("better than asked", {"condition": Condition.NEW}, {"condition": Condition.USED}),
    ("nothing said, the worst will do", {}, {"condition": Condition.DAMAGED}),
    ("windows that touch", {"window": Window(at(1), at(2))}, {"window": Window(at(2), at(3))}),
    ("good for just long enough", {"best_before_ms": at(5)}, {"margin_s": 5 * 24 * 3600}),
    ("the asker would go further", {"cell": FIVE_KM_OFF}, {"radius_m": 6_000}),
    ("the giver would come", {"cell": FIVE_KM_OFF, "radius_m": 6_000}, {"radius_m": 0}),
    ("within the usual radius", {"cell": TWO_KM_OFF}, {}),
    ("somewhere in a coarse cell", {"cell": parent_at(FIVE_KM_OFF, 6)}, {}),
    ("less than wanted, but enough", {"remaining": 100}, {"minimum": 100}),
]  # fmt: skip
REFUSED: list[tuple[Mismatch, dict[str, Any], dict[str, Any]]] = [
    (Mismatch.OWN, {"author": hash_of("me")}, {"author": hash_of("me")}),
    (Mismatch.CLOSED, {"until_ms": NOW_MS - 1}, {}),
    (Mismatch.CLOSED, {}, {"until_ms": NOW_MS - 1}),
    (Mismatch.PRODUCT, {"category": "fluids/brake"}, {}),
    (Mismatch.PRODUCT, {"category": "fluids"}, {"category": "fluids/brake-fluid"}),
    (Mismatch.PRODUCT, {"gtin": GTINS[1]}, {"gtin": GTINS[0]}),
    (Mismatch.PRODUCT, {"brand": "ate"}, {"brand": "bosch"}),
    (Mismatch.UNIT, {"unit": Unit.GRAM}, {}),
    (Mismatch.AMOUNT, {"remaining": 99, "minimum": 100}, {}),
    (Mismatch.AMOUNT, {"minimum": 501, "remaining": 900}, {}),
    (Mismatch.AMOUNT, {"remaining": 99}, {"minimum": 100}),
    (Mismatch.AMOUNT, {"minimum": 200, "step": 400, "remaining": 500}, {"minimum": 201}),
    (Mismatch.AMOUNT, {"remaining": 0}, {}),
    (Mismatch.CURRENCY, {"price": Price(800, 500, "USD")}, {}),
    (Mismatch.PRICE, {}, {"price": Price(799, 500, "EUR")}),
    (Mismatch.PRICE, {}, {"price": Price(0, 1, "EUR")}),
    (Mismatch.CONDITION, {"condition": Condition.USED}, {"condition": Condition.REFURBISHED}),
    (Mismatch.CONDITION, {}, {"condition": Condition.USED}),
    (Mismatch.WINDOW, {"window": Window(at(1), at(2))}, {"window": Window(at(2) + 1, at(3))}),
    (Mismatch.WINDOW, {"window": Window(at(-2), at(-1))}, {}),
    (Mismatch.WINDOW, {"window": Window(at(2), at(3))}, {"needed_until_ms": at(1)}),
    (Mismatch.BEST_BEFORE, {"best_before_ms": at(5) - 1}, {"margin_s": 5 * 24 * 3600}),
    (Mismatch.BEST_BEFORE, {"best_before_ms": at(5)}, {"window": Window(at(6), at(7))}),
    (Mismatch.REACH, {"cell": FIVE_KM_OFF}, {}),
    (Mismatch.REACH, {"cell": TWO_KM_OFF, "radius_m": 0}, {"radius_m": 1_000}),
]  # fmt: skip


@pytest.mark.parametrize(("why", "offer_", "request_"), FITTING, ids=[why for why, *_ in FITTING])
def test_a_matching_offer_and_request_find_each_other_in_the_order_books(
    why: str, offer_: dict[str, Any], request_: dict[str, Any]
) -> None:
    match = matched(offer_, request_)
    assert match.total_minor <= match.limit_minor, why
    offers, requests = Book(Side.OFFER), Book(Side.REQUEST)
    offers.insert(match.offer)
    requests.insert(match.request)
    assert matches_for_request(offers, match.request, NOW_MS, 5) == [match]
    [seen_by_giver] = matches_for_offer(requests, match.offer, NOW_MS, 5)
    assert seen_by_giver._replace(features=match.features, points=match.points) == match


@pytest.mark.parametrize(("rule", "offer_", "request_"), REFUSED)
def test_an_offer_and_a_request_that_fail_one_matching_rule_do_not_find_each_other(
    rule: Mismatch, offer_: dict[str, Any], request_: dict[str, Any]
) -> None:
    assert fit_of(offer_, request_) is rule
    offers, requests = Book(Side.OFFER), Book(Side.REQUEST)
    offers.insert(offer(**offer_))
    requests.insert(request(**request_))
    assert matches_for_request(offers, request(**request_), NOW_MS, 5) == []
    assert matches_for_offer(requests, offer(**offer_), NOW_MS, 5) == []


def test_every_mismatch_rule_has_a_test_case() -> None:
    assert {rule for rule, *_ in REFUSED} == set(Mismatch)


def test_a_different_product_matches_only_if_it_is_an_agreed_substitute() -> None:
    agreed = {GTINS[0]: frozenset({GTINS[1]})}
    named, other = {"gtin": GTINS[0]}, {"gtin": GTINS[1], "category": "elsewhere"}
    assert matched(other, named, substitutes=agreed).by is Fit.SUBSTITUTE
    assert fit_of(named, {"gtin": GTINS[1]}, substitutes=agreed) is Mismatch.PRODUCT
    offers, requests = Book(Side.OFFER), Book(Side.REQUEST)
    offers.insert(offer(**other))
    requests.insert(request(**named))
    for found in (
        matches_for_request(offers, request(**named), NOW_MS, 5, substitutes=agreed),
        matches_for_offer(requests, offer(**other), NOW_MS, 5, substitutes=agreed),
    ):
        assert [match.by for match in found] == [Fit.SUBSTITUTE]


def test_an_offer_with_a_falling_price_matches_once_it_reaches_the_buyers_limit() -> None:
    falling = Price(0, 500, "EUR", ((NOW_MS, 1600), (at(2), 0)))
    offers = Book(Side.OFFER)
    offers.insert(offer(price=falling))
    assert matches_for_request(offers, request(), at(1) - HOUR_MS, 5) == []
    [match] = matches_for_request(offers, request(), at(1), 5)
    assert (match.total_minor, match.limit_minor) == (800, 800)
    [gift] = matches_for_request(offers, request(price=Price(1, 1, "USD")), at(2), 5)
    assert gift.total_minor == 0


def test_the_matched_amount_is_limited_by_both_the_offer_and_the_request() -> None:
    assert matched({"remaining": 2_000}, {"remaining": 473}).amount == 473
    assert matched({"remaining": 473}, {"remaining": 2_000}).amount == 473
    assert matched({"minimum": 100, "step": 150}, {}).amount == 400


@pytest.mark.slow
@given(lots(Side.OFFER, st.just(0), st.just(HOME)), lots(Side.REQUEST, st.just(1), st.just(HOME)))
def test_the_traded_amount_is_the_largest_that_meets_the_minimum_step_and_stock_of_both_sides(
    offer_: Any, request_: Any
) -> None:
    taken = amount_to_take(offer_, request_)
    most = min(offer_.remaining, request_.remaining)
    if taken:
        assert offer_.minimum <= taken <= most
        assert request_.minimum <= taken
        assert (taken - offer_.minimum) % offer_.step == 0
        assert taken + offer_.step > most
    elif most < 10_000:
        steps = range(offer_.minimum, most + 1, offer_.step)
        assert not any(amount >= request_.minimum for amount in steps)


def test_the_handover_window_ends_the_requested_margin_before_the_best_before_date() -> None:
    match = matched({"best_before_ms": at(5)}, {"margin_s": 24 * 3600})
    assert match.handover == Window(NOW_MS, at(4))


def test_without_time_windows_the_handover_is_while_both_listings_are_open() -> None:
    assert matched({"until_ms": at(3)}, {"until_ms": at(2)}).handover == Window(NOW_MS, at(2))


@pytest.mark.slow
@given(lots(Side.OFFER, st.just(0), near_home()), lots(Side.REQUEST, st.just(1), near_home()))
def test_the_components_of_a_match_explanation_add_up_to_its_score(
    offer_: Any, request_: Any
) -> None:
    match = fit(offer_, request_, NOW_MS, trust=0.7)
    if isinstance(match, Match):
        reasons = match.explain()
        assert [reason.part for reason in reasons] == list(ScorePart)
        assert sum(reason.points for reason in reasons) == match.points
        assert all(0 <= reason.points <= reason.weight for reason in reasons)
        assert all(reason.words for reason in reasons)


def test_a_match_score_is_explained_with_points_and_text_for_its_components() -> None:
    match = matched(
        {"price": Price(480, 500, "EUR"), "cell": TWO_KM_OFF, "best_before_ms": at(14)},
        {},
        trust=0.4,
    )
    told = {reason.part: (reason.points, reason.words) for reason in match.explain()}
    assert told[ScorePart.SURPLUS] == (120, "40% below the maximum price")
    assert told[ScorePart.EXPIRY] == (100, "expires in 14 days")
    assert told[ScorePart.TRUST] == (60, "trust score 40%")
    assert told[ScorePart.FRESHNESS] == (96, "listed 1 hour ago")
    assert told[ScorePart.DISTANCE][1].endswith(" km away")


MIDDLING = Features(
    total_minor=400, limit_minor=800, distance_m=1000, left_s=10**6, trust=500, age_s=10**5
)


@pytest.mark.parametrize(
    ("part", "better"),
    [
        (ScorePart.SURPLUS, {"total_minor": 300}),
        (ScorePart.DISTANCE, {"distance_m": 500}),
        (ScorePart.EXPIRY, {"left_s": 10**5}),
        (ScorePart.TRUST, {"trust": 900}),
        (ScorePart.FRESHNESS, {"age_s": 10**4}),
    ],
)
def test_improving_one_ranking_factor_raises_the_score_and_changes_only_its_own_component(
    part: ScorePart, better: dict[str, int]
) -> None:
    """The factors are price, distance, time to expiry, the author's trust and listing age."""
    improved = MIDDLING._replace(**better)
    assert score(improved) > score(MIDDLING)
    before, after = explain(MIDDLING), explain(improved)
    assert [new.part for old, new in zip(before, after, strict=True) if new != old] == [part]


def test_the_maximum_match_score_is_a_thousand_points() -> None:
    assert sum(WEIGHTS.values()) == 1000
    assert score(Features(0, 1, 0, 0, 1000, 0)) == 1000
    assert score(Features(0, 0, 10**8, None, 0, 10**12)) == 0


def test_an_offer_well_past_its_best_before_date_matches_no_request() -> None:
    book = Book(Side.REQUEST)
    book.insert(request())
    spoilt = offer(best_before_ms=NOW_MS - 1000 * EXPIRY_HALF_S)
    assert matches_for_offer(book, spoilt, NOW_MS, 5) == []


def test_ties_are_broken_by_id_regardless_of_insertion_order() -> None:
    names = [f"bottle {number}" for number in range(12)]
    orders = []
    for arrival in (names, names[::-1]):
        book = Book(Side.OFFER)
        for name in arrival:
            book.insert(offer(name))
        orders.append([match.offer.id for match in matches_for_request(book, request(), NOW_MS, 5)])
    assert orders[0] == orders[1] == sorted(map(hash_of, names))[:5]


def test_an_offer_from_a_trusted_author_ranks_above_otherwise_equal_offers() -> None:
    book = Book(Side.OFFER)
    for name in "abc":
        book.insert(offer(name))
    trust = {hash_of("author of b"): 0.9, hash_of("author of nobody"): 1.0}
    first = matches_for_request(book, request(), NOW_MS, 3, trust=trust)[0]
    assert first.offer.id == hash_of("b")
    assert first.features.trust == 900


def test_an_expired_request_or_a_result_limit_of_zero_gives_no_matches() -> None:
    book = Book(Side.OFFER)
    book.insert(offer())
    assert matches_for_request(book, request(until_ms=NOW_MS - 1), NOW_MS, 5) == []
    assert matches_for_request(book, request(), NOW_MS, 0) == []


# --- input from peers and users ---------------------------------------------------------------


OFFER = Offer(
    name="Brake fluid DOT 4", category="fluids/brake-fluid", unit=Unit.MILLILITRE,
    price=EUR, cell=HOME, gtin="4006633123457", brand="ATE",
)  # fmt: skip
REQUEST = Request(
    name="brake fluid", category="fluids", unit=Unit.MILLILITRE, amount=500,
    price=EUR, cell=HOME, gtin="04006633123457", brand="ate",
)  # fmt: skip


def test_offer_and_request_payloads_for_the_same_product_convert_to_matching_listings() -> None:
    given_ = to_book_lot(hash_of("a"), hash_of("giver"), NOW_MS, at(1), 473, OFFER)
    asked = to_book_lot(hash_of("b"), hash_of("asker"), NOW_MS, at(1), 500, REQUEST)
    match = fit(given_, asked, NOW_MS)
    assert isinstance(match, Match)
    assert (match.by, match.amount) == (Fit.PRODUCT, 473)


@pytest.mark.parametrize(
    "bad", [{"cell": 5}, {"cell": 2**64}, {"cell": parent_at(HOME, 4)}, {"category": "Fluids"}]
)
def test_a_listing_payload_with_an_invalid_cell_or_category_raises_remote_error(
    bad: dict[str, Any],
) -> None:
    with pytest.raises(RemoteError):
        to_book_lot(hash_of("a"), hash_of("b"), 0, 1, 5, msgspec.structs.replace(OFFER, **bad))
    with pytest.raises(RemoteError):
        to_book_lot(hash_of("a"), hash_of("b"), 0, 1, 5, msgspec.structs.replace(REQUEST, **bad))


@pytest.mark.parametrize("facts", [(-1, 1, 1), (0, 2**64 - 1, 1), (0, 1, 2**60), (0, 1, -1)])
def test_a_listing_with_an_out_of_range_time_or_amount_raises_remote_error(
    facts: tuple[int, int, int],
) -> None:
    with pytest.raises(RemoteError):
        to_book_lot(hash_of("a"), hash_of("b"), *facts, OFFER)


@given(st.text(max_size=70))
def test_any_category_text_is_accepted_or_raises_remote_error(text: str) -> None:
    if is_category(text):
        assert peer_category(text) == parse_category(text) == text
        assert all(includes_category(above, text) for above in ancestors(text))
    else:
        with pytest.raises(RemoteError):
            peer_category(text)


def test_user_categories_are_normalised_and_invalid_ones_refused() -> None:
    assert parse_category("Fluids / Brake  fluid") == "fluids/brake-fluid"
    for nothing in ("", "a//b", "a/b/c/d/e", "50%", "x" * 65):
        with pytest.raises(UsageError):
            parse_category(nothing)


def test_a_category_includes_its_subcategories_but_not_other_names_with_its_prefix() -> None:
    assert includes_category("fluids", "fluids/brake-fluid")
    assert not includes_category("fluids", "fluidscales")
    assert not includes_category("fluids/brake-fluid", "fluids")


@pytest.mark.parametrize("price", [Price(800, 500, "GBP"), Price(3 * 10**9, 500, "IDR")])
def test_a_request_without_a_price_limit_matches_any_currency_in_vectorised_scoring(
    price: Price,
) -> None:
    # Eight candidates are scored with NumPy. A huge quantity makes "any price" low per unit.
    any_price = Price(ANY_PRICE_MINOR, 10**12, "EUR")
    offers, requests = Book(Side.OFFER), Book(Side.REQUEST)
    for number in range(8):
        offers.insert(offer(id=hash_of(f"offer {number}"), price=price))
        requests.insert(request(id=hash_of(f"any {number}"), price=any_price))
        requests.insert(request(id=hash_of(f"limit {number}"), price=Price(10**8, 1, "EUR")))
    assert len(matches_for_request(offers, request(price=any_price), NOW_MS, 20)) == 8
    parts = {name: part for chunk in requests.snapshot(64) for name, part in chunk.items()}
    for book in (requests, Book.unpack(Side.REQUEST, parts)):
        matches = matches_for_offer(book, offer(price=price), NOW_MS, 20)
        assert [match.request.price for match in matches] == [any_price] * 8
