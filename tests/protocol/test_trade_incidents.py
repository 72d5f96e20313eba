"""Trade incidents: late loans, no-shows and short deliveries."""

from __future__ import annotations

from tests.protocol.chains import DAY, HANDOVER_UNTIL, HOUR, Deal
from tests.protocol.expectations import violated_rules

from passby.protocol.trade import TradeState
from passby.protocol.trade_incidents import Mark, MarkKind, marks

WEEK_S = 7 * 24 * 3600
FAR = HANDOVER_UNTIL + 100 * DAY


def incidents_at(
    deal: Deal, now_ms: int, lent_s: int | None = None, later_ms: int | None = None
) -> list[Mark]:
    """Return a trade's incidents at `now_ms`, and assert that it has no faults."""
    trade = deal.fold(now_ms)
    assert violated_rules(trade) == set()
    lent = {} if lent_s is None else {1: lent_s}
    return [mark for mark in marks(trade, lent, later_ms) if mark.is_so(now_ms)]


def test_a_loan_is_late_from_its_due_time_until_it_is_returned(deal: Deal) -> None:
    due_ms = deal.agree().handover(1).at_ms + WEEK_S * 1000
    assert incidents_at(deal, due_ms, WEEK_S) == []
    (late,) = incidents_at(deal, due_ms + 1, WEEK_S)
    assert (late.kind, late.parties, late.since_ms) == (
        MarkKind.LATE,
        (deal.taker.public,),
        due_ms,
    )
    assert (late.back_ms, late.is_put_right) == (None, False)
    deal.give_back(1, at_ms=due_ms + 3 * DAY)
    (late,) = incidents_at(deal, FAR, WEEK_S)
    assert (late.since_ms, late.back_ms, late.is_put_right) == (due_ms, due_ms + 3 * DAY, True)


def test_neither_a_sale_nor_a_loan_returned_in_time_is_an_incident(deal: Deal) -> None:
    due_ms = deal.agree().handover(1).at_ms + WEEK_S * 1000
    assert incidents_at(deal, FAR) == []
    deal.give_back(1, at_ms=due_ms)
    assert incidents_at(deal, FAR, WEEK_S) == []


def test_an_agreed_loan_extension_moves_the_due_time_and_can_clear_a_late_return_incident(
    deal: Deal,
) -> None:
    due_ms = deal.agree().handover(1).at_ms + WEEK_S * 1000
    later_ms = due_ms + 4 * DAY
    assert incidents_at(deal, later_ms, WEEK_S, later_ms) == []
    assert incidents_at(deal, later_ms + 1, WEEK_S, later_ms)[0].since_ms == later_ms
    deal.give_back(1, at_ms=due_ms + DAY)
    assert incidents_at(deal, FAR, WEEK_S, later_ms) == []
    assert incidents_at(deal, FAR, WEEK_S)[0].back_ms == due_ms + DAY


def test_a_late_loan_through_a_carrier_is_attributed_to_the_borrower(delivery_deal: Deal) -> None:
    delivery_deal.agree().handover(1)
    delivery_deal.handover(2)
    (late,) = incidents_at(delivery_deal, FAR, WEEK_S)
    assert late.parties == (delivery_deal.taker.public,)


def test_a_no_show_is_attributed_to_both_parties_until_they_meet(deal: Deal) -> None:
    deal.agree()
    assert incidents_at(deal, HANDOVER_UNTIL) == []
    (mark,) = incidents_at(deal, HANDOVER_UNTIL + 1)
    assert mark.kind is MarkKind.NOBODY_CAME
    assert set(mark.parties) == {deal.taker.public, deal.party(1).public}
    assert incidents_at(deal, HANDOVER_UNTIL + 1, later_ms=HANDOVER_UNTIL + HOUR) == []
    after = deal.copy()
    after.release(1, at_ms=HANDOVER_UNTIL + 2)
    assert incidents_at(after, FAR) == [mark]
    deal.handover(1, at_ms=HANDOVER_UNTIL + HOUR)
    assert incidents_at(deal, HANDOVER_UNTIL + 2 * HOUR) == []


def test_an_unconfirmed_or_cancelled_trade_is_not_a_no_show(
    deal: Deal,
) -> None:
    deal.reserve(1)
    assert incidents_at(deal, FAR) == []
    deal.cancel()
    assert incidents_at(deal, FAR) == []


def test_a_short_delivery_records_both_amounts_and_is_resolved_by_the_sellers_receipt(
    deal: Deal,
) -> None:
    deal.agree().handover(1)
    receipt = deal.goods(1, 400)
    now_ms = receipt.at_ms + HOUR
    assert deal.fold(now_ms).state is TradeState.DISPUTED
    (mark,) = incidents_at(deal, now_ms)
    assert (mark.kind, mark.said, mark.came) == (MarkKind.LESS_CAME, 473, 400)
    assert not mark.is_put_right
    deal.money(1, 0, about=receipt)
    assert deal.fold(now_ms).state is TradeState.SETTLED
    assert incidents_at(deal, now_ms) == [mark._replace(is_put_right=True)]


def test_a_later_full_receipt_clears_a_short_delivery(deal: Deal) -> None:
    deal.agree().handover(1)
    deal.goods(1, 400)
    deal.goods(1)
    assert incidents_at(deal, FAR) == []


def test_a_short_delivery_first_reported_after_the_deadline_is_not_an_incident(deal: Deal) -> None:
    deal.agree().handover(1)
    deal.goods(1, 400, at_ms=HANDOVER_UNTIL + 3 * DAY)
    assert incidents_at(deal, FAR) == []
