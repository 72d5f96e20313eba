"""A seller's auction: which bidders are invited and when, without overselling."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st
from tests.geo.listing_builders import hash_of

from passby.geo.auction import Auctioneer, BidStatus, Invited, Lapsed, amounts_of

ANNA, BEN, CARA = hash_of("1"), hash_of("2"), hash_of("3")
ENDS_MS = 1_000_000
steps = st.lists(
    st.tuples(
        st.sampled_from(["bid", "left", "work", "taken", "holds"]),
        st.integers(0, 11),
        st.integers(0, 6),
        st.integers(-3, 60),
        st.integers(0, 40),
    ),
    max_size=40,
)


def counter(amount: int = 2, takers_max: int = 8) -> Auctioneer:
    return Auctioneer(
        amount, 100, ENDS_MS, reopens_ms=10, answer_ms=20, places_max=4, takers_max=takers_max
    )


def test_winning_bidders_are_invited_to_buy_only_when_the_auction_closes() -> None:
    lot = counter()
    assert lot.bid(ANNA, 2, 50, 0) == [BidStatus(ANNA, held=True, floors={1: 50, 2: 50})]
    assert lot.bid(BEN, 2, 70, 1)[1:] == [BidStatus(ANNA, held=False, floors={1: 70, 2: 70})]
    assert lot.work(99) == []
    (invited,) = lot.work(100)
    assert isinstance(invited, Invited)
    assert (invited.who, invited.bid.needs, invited.until_ms) == (BEN, (2,), 120)
    assert lot.bid(BEN, 1, 99, 101) == [invited], "it is told again, and cannot change its mind"
    assert lot.taken(BEN) == invited
    assert lot.due_ms is None


def test_an_auction_reopens_if_the_winner_does_not_propose_a_trade_in_time() -> None:
    lot = counter()
    lot.bid(ANNA, 2, 50, 0)
    lot.bid(BEN, 2, 70, 1)
    lot.work(100)
    assert lot.work(120) == [
        Lapsed(BEN),
        BidStatus(ANNA, held=False, floors={1: 0, 2: 0}),
        BidStatus(BEN, held=False, floors={1: 0, 2: 0}),
    ]
    assert lot.closes_ms == 130
    lot.bid(ANNA, 2, 20, 121)
    assert [word.who for word in lot.work(130)] == [ANNA]


def test_a_stock_reduction_drops_the_bids_that_no_longer_fit() -> None:
    lot = counter(3)
    lot.bid(ANNA, 1, 50, 0)
    lot.bid(BEN, 2, 70, 1)
    assert [word.who for word in lot.holds(2, 2)] == [ANNA]
    assert [bid.who for bid in lot.queue.held] == [BEN]
    assert {word.who for word in lot.holds(3, 3)} == {ANNA, BEN}


def test_no_auction_reopens_for_a_listing_that_has_ended() -> None:
    lot = counter()
    lot.bid(ANNA, 2, 50, 0)
    lot.work(100)
    assert lot.free(2, ENDS_MS) == []


def test_bids_may_be_for_any_step_of_a_small_stock_but_only_for_halvings_of_a_large_one() -> None:
    assert amounts_of(2, 2, 7) == [2, 4, 6]
    assert amounts_of(3, 1, 2) == []
    assert amounts_of(1, 1, 946) == [1, 3, 7, 14, 29, 59, 118, 236, 473, 946]
    assert set(amounts_of(1, 1, 473)) <= set(amounts_of(1, 1, 946))


@given(steps)
def test_an_auction_never_allocates_more_than_the_listings_stock(
    said: list[tuple[str, int, int, int, int]],
) -> None:
    lot, remaining, now_ms = counter(5), 5, 0
    for what, number, amount, worth, later_ms in said:
        who, now_ms = hash_of(f"{number}"), now_ms + later_ms
        match what:
            case "bid":
                lot.bid(who, amount, worth, now_ms)
            case "left":
                lot.left(who, now_ms)
            case "work":
                lot.work(now_ms)
            case "taken":
                taken = lot.taken(who)
                remaining -= taken.bid.needs[0] if taken is not None else 0
            case _:
                # Stock changes when a trade falls through or is made outside the auction.
                remaining = min(amount, 5)
                lot.holds(remaining, now_ms)
        promised = sum(each.bid.needs[0] for each in lot.promised.values())
        held = sum(bid.needs[0] for bid in lot.queue.held)
        assert held <= lot.queue.amount
        if what == "holds" and promised <= remaining:
            assert promised + held <= remaining
        assert len(lot.queue.held) <= 4
        assert lot.due_ms is None or lot.due_ms >= 0
