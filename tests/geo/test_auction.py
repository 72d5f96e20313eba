"""A listing's bid queue, and the strategy by which a buyer bids across listings."""

from __future__ import annotations

from tests.geo.listing_builders import hash_of

from passby.geo.auction import STEP, BiddingStrategy, FirstCome, Moves, Queue

ANNA, BEN, CARA = hash_of("1"), hash_of("2"), hash_of("3")
NEAR, FAR = hash_of("11"), hash_of("12")
LIMIT = 16


def test_the_higher_bid_wins_and_the_queue_reports_the_price_to_beat() -> None:
    queue = Queue(2, LIMIT)
    assert queue.bid(ANNA, 2, 50) == []
    assert queue.bid(BEN, 2, 40) == [BEN]
    assert queue.floors(2) == {1: 50, 2: 50}
    assert queue.bid(BEN, 2, 60) == [ANNA]
    assert [bid.who for bid in queue.held] == [BEN]


def test_two_small_bids_together_beat_a_later_bid_for_the_whole_stock() -> None:
    queue = Queue(3, LIMIT)
    queue.bid(ANNA, 3, 50)
    assert queue.bid(BEN, 1, 30) == [BEN]
    assert queue.floors(3) == {1: 50, 2: 50, 3: 50}
    queue.leave(ANNA)
    assert queue.bid(BEN, 1, 30) == []
    assert queue.bid(CARA, 2, 30) == []
    assert queue.bid(ANNA, 3, 50) == [ANNA]


def test_the_bids_in_a_queue_never_add_up_to_more_than_the_listed_stock() -> None:
    queue = Queue(5, LIMIT)
    for at in range(40):
        queue.bid(hash_of(f"{at}"), 1 + at % 3, 10 + at * 7 % 31)
        assert sum(bid.needs[0] for bid in queue.held) <= 5


def test_a_bid_for_zero_or_for_more_than_the_stock_is_rejected() -> None:
    queue = Queue(2, LIMIT)
    for amount, worth in ((0, 10), (3, 10), (1, 0), (1, -5)):
        assert queue.bid(ANNA, amount, worth) == [ANNA]
    assert queue.held == []


def test_a_first_come_first_served_queue_ignores_higher_bids() -> None:
    queue = FirstCome(2, LIMIT)
    assert queue.bid(ANNA, 2, 1) == []
    assert queue.bid(BEN, 1, 1_000) == [BEN]
    assert queue.floors(2) == {}


def test_an_outbid_buyer_tries_the_next_best_listing_and_returns_if_outbid_there_too() -> None:
    seeker = BiddingStrategy(1)
    seeker.knows(NEAR, {1: 100})
    seeker.knows(FAR, {1: 70})
    assert set(seeker.moves(ANNA).bids) == {NEAR}
    seeker.beaten(NEAR, {1: 50})
    assert set(seeker.moves(ANNA).bids) == {FAR}
    seeker.beaten(FAR, {1: 40})
    moves = seeker.moves(ANNA)
    assert [(lot, bid.worth) for lot, bid in moves.bids.items()] == [(NEAR, 50 + STEP)]
    seeker.beaten(NEAR, {1: 200})
    seeker.beaten(FAR, {1: 200})
    assert seeker.moves(ANNA) == Moves([], {})


def test_a_buyer_switches_to_a_much_better_listing_unless_already_committed() -> None:
    seeker = BiddingStrategy(1)
    seeker.knows(FAR, {1: 60})
    seeker.moves(ANNA)
    seeker.knows(NEAR, {1: 400})
    moves = seeker.moves(ANNA)
    assert moves.leave == [FAR]
    assert set(moves.bids) == {NEAR}
    seeker.bind(NEAR)
    seeker.knows(FAR, {1: 4_000})
    assert seeker.moves(ANNA) == Moves([], {})


def test_a_buyer_who_needs_three_units_splits_the_bids_across_two_listings() -> None:
    seeker = BiddingStrategy(3)
    seeker.knows(NEAR, {1: 50, 2: 120})
    seeker.knows(FAR, {1: 60})
    assert {lot: bid.needs for lot, bid in seeker.moves(ANNA).bids.items()} == {
        NEAR: (2,),
        FAR: (1,),
    }
    assert seeker.lacking == 0
