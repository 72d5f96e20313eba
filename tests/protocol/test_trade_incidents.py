"""Marks: late loans, hand-overs to which nobody came, and less than was said."""

from __future__ import annotations

from tests.protocol.chains import DAY, HANDOVER_UNTIL, HOUR, Deal
from tests.protocol.expectations import rules

from passby.protocol.trade import TradeState
from passby.protocol.trade_incidents import Mark, MarkKind, marks

WEEK_S = 7 * 24 * 3600
FAR = HANDOVER_UNTIL + 100 * DAY


def so_far(
    deal: Deal, now_ms: int, lent_s: int | None = None, later_ms: int | None = None
) -> list[Mark]:
    """Return the marks of a trade now; none of them may be a fault."""
    trade = deal.fold(now_ms)
    assert rules(trade) == set()
    lent = {} if lent_s is None else {1: lent_s}
    return [mark for mark in marks(trade, lent, later_ms) if mark.is_so(now_ms)]


def test_a_loan_is_late_from_its_time_on_until_it_is_back(deal: Deal) -> None:
    due_ms = deal.agree().handover(1).at_ms + WEEK_S * 1000
    assert so_far(deal, due_ms, WEEK_S) == []
    (late,) = so_far(deal, due_ms + 1, WEEK_S)
    assert (late.kind, late.parties, late.since_ms) == (
        MarkKind.LATE,
        (deal.taker.public,),
        due_ms,
    )
    assert (late.back_ms, late.is_put_right) == (None, False)
    deal.give_back(1, at_ms=due_ms + 3 * DAY)
    (late,) = so_far(deal, FAR, WEEK_S)
    assert (late.since_ms, late.back_ms, late.is_put_right) == (due_ms, due_ms + 3 * DAY, True)


def test_a_loan_that_is_back_in_time_leaves_no_mark_and_a_sale_has_no_time(deal: Deal) -> None:
    due_ms = deal.agree().handover(1).at_ms + WEEK_S * 1000
    assert so_far(deal, FAR) == []
    deal.give_back(1, at_ms=due_ms)
    assert so_far(deal, FAR, WEEK_S) == []


def test_another_day_that_was_agreed_moves_the_time_or_takes_the_mark_away(deal: Deal) -> None:
    due_ms = deal.agree().handover(1).at_ms + WEEK_S * 1000
    later_ms = due_ms + 4 * DAY
    assert so_far(deal, later_ms, WEEK_S, later_ms) == []
    assert so_far(deal, later_ms + 1, WEEK_S, later_ms)[0].since_ms == later_ms
    deal.give_back(1, at_ms=due_ms + DAY)
    assert so_far(deal, FAR, WEEK_S, later_ms) == []
    assert so_far(deal, FAR, WEEK_S)[0].back_ms == due_ms + DAY


def test_a_loan_by_way_of_a_carrier_is_late_with_who_borrowed(carried: Deal) -> None:
    carried.agree().handover(1)
    carried.handover(2)
    (late,) = so_far(carried, FAR, WEEK_S)
    assert late.parties == (carried.taker.public,)


def test_that_nobody_came_stands_beside_both_until_they_meet(deal: Deal) -> None:
    deal.agree()
    assert so_far(deal, HANDOVER_UNTIL) == []
    (mark,) = so_far(deal, HANDOVER_UNTIL + 1)
    assert mark.kind is MarkKind.NOBODY_CAME
    assert set(mark.parties) == {deal.taker.public, deal.party(1).public}
    assert so_far(deal, HANDOVER_UNTIL + 1, later_ms=HANDOVER_UNTIL + HOUR) == []
    after = deal.copy()
    after.release(1, at_ms=HANDOVER_UNTIL + 2)
    assert so_far(after, FAR) == [mark]
    deal.handover(1, at_ms=HANDOVER_UNTIL + HOUR)
    assert so_far(deal, HANDOVER_UNTIL + 2 * HOUR) == []


def test_what_was_never_agreed_or_was_called_off_is_no_hand_over_to_which_nobody_came(
    deal: Deal,
) -> None:
    deal.reserve(1)
    assert so_far(deal, FAR) == []
    deal.cancel()
    assert so_far(deal, FAR) == []


def test_less_than_was_said_is_marked_with_both_numbers_and_settled_by_the_giver(
    deal: Deal,
) -> None:
    deal.agree().handover(1)
    receipt = deal.goods(1, 400)
    now_ms = receipt.at_ms + HOUR
    assert deal.fold(now_ms).state is TradeState.DISPUTED
    (mark,) = so_far(deal, now_ms)
    assert (mark.kind, mark.said, mark.came) == (MarkKind.LESS_CAME, 473, 400)
    assert not mark.is_put_right
    deal.money(1, 0, about=receipt)
    assert deal.fold(now_ms).state is TradeState.SETTLED
    assert so_far(deal, now_ms) == [mark._replace(is_put_right=True)]


def test_who_says_after_all_that_everything_came_takes_the_mark_back(deal: Deal) -> None:
    deal.agree().handover(1)
    deal.goods(1, 400)
    deal.goods(1)
    assert so_far(deal, FAR) == []


def test_a_first_complaint_that_comes_too_late_is_no_mark(deal: Deal) -> None:
    deal.agree().handover(1)
    deal.goods(1, 400, at_ms=HANDOVER_UNTIL + 3 * DAY)
    assert so_far(deal, FAR) == []
