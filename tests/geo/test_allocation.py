"""Allocation among several bidders and listings, checked against brute force on small cases."""

from __future__ import annotations

from itertools import combinations, product
from typing import Any

from hypothesis import given
from hypothesis import strategies as st
from tests.geo.listing_builders import NOW_MS, hash_of, offer, request

from passby.geo.allocation import AuctionBid, around, common_points, floors, share, suggest, takes
from passby.geo.book_lots import Side
from passby.geo.match import Match, fit
from passby.geo.order_book import Book
from passby.protocol.price import Price

needs = st.tuples(st.integers(0, 4), st.integers(0, 3)).filter(any)
bids = st.lists(st.tuples(needs, st.integers(-3, 30)), max_size=7).map(
    lambda many: [AuctionBid(hash_of(f"{at}"), *each) for at, each in enumerate(many)]
)


def fits(chosen: Any, capacity: tuple[int, int]) -> bool:
    return all(sum(bid.needs[place] for bid in chosen) <= capacity[place] for place in (0, 1))


def brute_force_value(capacity: tuple[int, int], offered: list[AuctionBid]) -> int:
    tried = (
        chosen
        for count in range(len(offered) + 1)
        for chosen in combinations(offered, count)
        if fits(chosen, capacity)
    )
    return max(sum(bid.worth for bid in chosen) for chosen in tried)


@given(st.tuples(st.integers(0, 6), st.integers(0, 4)), bids)
def test_seats_and_boot_space_go_to_the_set_of_bids_with_the_highest_total_value(
    capacity: tuple[int, int], offered: list[AuctionBid]
) -> None:
    won = share(capacity, offered)
    assert fits(won, capacity)
    assert len(set(won)) == len(won)
    assert sum(bid.worth for bid in won) == brute_force_value(capacity, offered)


@given(st.tuples(st.integers(0, 6), st.integers(0, 4)), bids, st.randoms())
def test_the_allocation_does_not_depend_on_the_order_of_the_bids(
    capacity: tuple[int, int], offered: list[AuctionBid], dice: Any
) -> None:
    shuffled = list(offered)
    dice.shuffle(shuffled)
    assert share(capacity, shuffled) == share(capacity, offered)


@given(st.tuples(st.integers(1, 6), st.integers(1, 4)), bids, needs)
def test_a_bid_above_the_computed_price_to_beat_wins_and_one_below_it_loses(
    capacity: tuple[int, int], offered: list[AuctionBid], asked: tuple[int, int]
) -> None:
    (floor,) = floors(capacity, offered, [asked])
    if floor is None:
        assert not fits([AuctionBid(b"", asked, 1)], capacity)
        return
    over, under = (AuctionBid(hash_of("99"), asked, floor + more) for more in (1, -1))
    assert over in share(capacity, [*offered, over])
    assert under not in share(capacity, [*offered, under])


gains = st.lists(
    st.dictionaries(st.integers(1, 4), st.integers(-5, 30), max_size=3), max_size=4
).map(lambda many: {hash_of(f"{at}"): each for at, each in enumerate(many)})


@given(st.integers(0, 8), gains)
def test_a_request_is_filled_from_the_listings_with_the_highest_total_gain(
    wanted: int, lots: dict[bytes, dict[int, int]]
) -> None:
    gained, plan = takes(wanted, lots)
    assert sum(take.amount for take in plan) <= wanted
    assert len({take.lot for take in plan}) == len(plan)
    assert gained == sum(lots[take.lot][take.amount] for take in plan)
    choices = [[(0, 0), *each.items()] for each in lots.values()]
    tried = [
        sum(gain for _, gain in chosen)
        for chosen in product(*choices)
        if sum(amount for amount, _ in chosen) <= wanted
    ]
    assert gained == max(tried)


def test_a_request_for_six_units_is_split_across_three_listings() -> None:
    drawers = {hash_of(f"{at}"): {1: 5, 2: 9} for at in range(3)}
    gained, plan = takes(6, drawers)
    assert gained == 27
    assert [take.amount for take in plan] == [2, 2, 2]


# --- allocating a set of matches -------------------------------------------------------


def matches_of(remaining: list[int], wanted: list[int], prices: list[int]) -> list[Match]:
    offers = [
        offer(
            id=hash_of(f"{at}"),
            author=hash_of(f"{50 + at}"),
            remaining=left,
            price=Price(price, 1, "EUR"),
        )
        for at, (left, price) in enumerate(zip(remaining, prices, strict=False))
    ]
    requests = [
        request(
            id=hash_of(f"{20 + at}"),
            author=hash_of(f"{80 + at}"),
            remaining=amount,
            price=Price(400 + 100 * at, 1, "EUR"),
        )
        for at, amount in enumerate(wanted)
    ]
    found = [fit(one, other, NOW_MS) for one in offers for other in requests]
    return [match for match in found if isinstance(match, Match)]


def brute_force_points(matches: list[Match]) -> int:
    best = 0
    ranges = [range(min(m.offer.remaining, m.request.remaining) + 1) for m in matches]
    for amounts in product(*ranges):
        given_: dict[bytes, int] = {}
        for match, amount in zip(matches, amounts, strict=True):
            for lot in (match.offer, match.request):
                given_[lot.id] = given_.get(lot.id, 0) + amount
        if all(
            given_[lot.id] <= lot.remaining
            for match in matches
            for lot in (match.offer, match.request)
        ):
            points = [common_points(m) * a for m, a in zip(matches, amounts, strict=True)]
            best = max(best, sum(points))
    return best


some = st.lists(st.integers(1, 3), min_size=1, max_size=2)


@given(some, some, st.lists(st.integers(0, 700), min_size=2, max_size=2))
def test_a_suggested_allocation_maximises_the_match_score_and_oversells_nothing(
    remaining: list[int], wanted: list[int], prices: list[int]
) -> None:
    matches = matches_of(remaining, wanted, prices)
    found = suggest(matches)
    for side in Side:
        given_: dict[bytes, int] = {}
        for match, amount in found:
            lot = match.offer if side is Side.OFFER else match.request
            given_[lot.id] = given_.get(lot.id, 0) + amount
            assert 0 < given_[lot.id] <= lot.remaining
    assert sum(common_points(m) * amount for m, amount in found) == brute_force_points(matches)


def test_seller_and_buyer_compute_the_same_suggested_allocation() -> None:
    seen = matches_of([3, 2, 5], [4, 4, 1], [100, 300, 250])
    judged_by_giver = [
        fit(match.offer, match.request, NOW_MS, judging=Side.OFFER, trust=0.9)
        for match in reversed(seen)
    ]
    theirs = [match for match in judged_by_giver if isinstance(match, Match)]

    def allocation_of(matches: list[Match]) -> list[tuple[bytes, bytes, int]]:
        return [(m.offer.id, m.request.id, amount) for m, amount in suggest(matches)]

    assert allocation_of(seen) == allocation_of(theirs)
    assert len(allocation_of(seen)) >= 3


def test_the_suggested_allocation_is_the_same_whichever_listing_it_is_computed_from() -> None:
    offers, requests = Book(Side.OFFER), Book(Side.REQUEST)
    for match in matches_of([3, 2, 5], [4, 4, 1], [100, 300, 250]):
        offers.insert(match.offer)
        requests.insert(match.request)
    views = [around(offers, requests, lot, NOW_MS) for book in (offers, requests) for lot in book]
    told = [[(m.offer.id, m.request.id, much) for m, much in suggest(view)] for view in views]
    assert len(told) == 6
    assert all(each == told[0] for each in told)
    assert sum(much for *_, much in told[0]) == 9


def test_suggested_amounts_are_multiples_of_the_offers_pack_size() -> None:
    sold_in_threes = offer(remaining=7, minimum=3, step=3)
    match = fit(sold_in_threes, request(remaining=5), NOW_MS)
    assert isinstance(match, Match)
    assert [amount for _, amount in suggest([match])] == [3]


def test_a_request_below_one_offers_minimum_is_filled_from_other_offers() -> None:
    # The offer has four left and a minimum order of three, which only one request meets.
    by_threes = offer(remaining=4, minimum=3, step=1)
    askers = [request(name, remaining=much) for name, much in (("a", 2), ("b", 3))]
    loose = offer("loose", remaining=2, price=Price(1, 1, "EUR"))
    found = [fit(lot, asker, NOW_MS) for lot in (by_threes, loose) for asker in askers]
    matches = [match for match in found if isinstance(match, Match)]
    told = {(m.offer.id, m.request.id): amount for m, amount in suggest(matches)}
    assert told == {(by_threes.id, askers[1].id): 3, (loose.id, askers[0].id): 2}


@given(
    st.lists(
        st.tuples(st.integers(1, 9), st.integers(1, 4), st.integers(1, 3)), min_size=1, max_size=4
    ),
    st.lists(st.integers(1, 9), min_size=1, max_size=4),
)
def test_suggested_allocations_respect_order_sizes_and_leave_no_usable_stock_unassigned(
    lots: list[tuple[int, int, int]], wants: list[int]
) -> None:
    offers = [
        offer(f"o{at}", remaining=max(much, least), minimum=least, step=step)
        for at, (much, least, step) in enumerate(lots)
    ]
    requests = [request(f"r{at}", remaining=much) for at, much in enumerate(wants)]
    found = [fit(lot, asker, NOW_MS) for lot in offers for asker in requests]
    matches = [match for match in found if isinstance(match, Match)]
    told = suggest(matches)
    left = {lot.id: lot.remaining for lot in (*offers, *requests)}
    for match, amount in told:
        assert amount >= match.offer.minimum
        assert (amount - match.offer.minimum) % match.offer.step == 0
        left[match.offer.id] -= amount
        left[match.request.id] -= amount
    assert min(left.values()) >= 0
    for match, _ in told:
        assert min(left[match.offer.id], left[match.request.id]) < match.offer.step


def test_the_largest_amount_is_allocated_when_all_amounts_have_the_same_gain() -> None:
    lot = hash_of("eggs")
    assert takes(12, {lot: dict.fromkeys(range(1, 13), 1)})[1][0].amount == 12
