"""A trade from its handover on: custody, returns, receipts, disputes."""

from __future__ import annotations

from tests.protocol.chains import CONFIRM_BY, DAY, HANDOVER_UNTIL, HOUR, T0, Deal, Party
from tests.protocol.expectations import allowed_steps, expect

from passby.protocol.entry_types import EntryType
from passby.protocol.trade import TAKER, TradeState, fold
from passby.protocol.trade_next_steps import release_causes

DISPUTE = 72 * HOUR


# --- handover, custody, returns ---------------------------------------------------------


def test_a_handover_takes_precedence_over_a_cancellation_and_a_release(deal: Deal) -> None:
    deal.agree()
    cancel = deal.cancel(at_ms=CONFIRM_BY + 1)
    deal.handover(1)
    expect(deal, TradeState.IN_CUSTODY)
    deal.release(1, cancel.id)
    expect(deal, TradeState.IN_CUSTODY)


def test_a_handover_needs_the_receivers_secret(deal: Deal) -> None:
    deal.agree().handover(1, secret=bytes(16))
    expect(deal, TradeState.CONFIRMED)


def test_a_handover_that_uses_the_secret_meant_for_another_seller_is_ignored(
    two_seller_deal: Deal,
) -> None:
    two_seller_deal.agree()
    two_seller_deal.handover(1, secret=two_seller_deal.secrets[2, TAKER])
    expect(two_seller_deal, TradeState.CONFIRMED)


def test_a_handover_that_uses_the_secret_meant_for_returning_the_goods_is_ignored(
    delivery_deal: Deal,
) -> None:
    delivery_deal.agree().handover(2, secret=delivery_deal.secrets[2, 1])
    expect(delivery_deal, TradeState.CONFIRMED)


def test_a_stranger_cannot_hand_over_with_an_overheard_secret(deal: Deal) -> None:
    deal.agree().handover(1, by=Party("mallory"))
    expect(deal, TradeState.CONFIRMED)


def test_a_handover_counts_even_if_the_seller_never_committed(deal: Deal) -> None:
    deal.reserve(1)
    deal.confirm()
    deal.handover(1)
    expect(deal, TradeState.IN_CUSTODY)


def test_a_buyer_cannot_undo_a_handover_by_revealing_an_earlier_confirmation(deal: Deal) -> None:
    deal.reserve(1)
    hidden = deal.confirm()
    deal.entries.remove(hidden)
    deal.confirm()
    deal.commit(1)
    deal.handover(1)
    deal.add(hidden)
    expect(deal, TradeState.IN_CUSTODY, faults={"confirmed twice"})


def test_a_seller_cannot_void_the_carriers_delivery_by_withholding_its_handover_entry(
    delivery_deal: Deal,
) -> None:
    delivery_deal.agree()
    delivery_deal.goods(1, about=delivery_deal.commits[1])
    delivery_deal.handover(2)
    assert delivery_deal.fold(T0).legs[1].handover
    delivery_deal.handover(1)
    trade = delivery_deal.fold(T0)
    assert trade.legs[0].handover
    assert trade.legs[1].handover


def test_a_carriers_own_goods_receipt_lets_it_deliver_without_the_sellers_handover_entry(
    delivery_deal: Deal,
) -> None:
    delivery_deal.agree()
    trade = delivery_deal.fold(T0)
    assert not allowed_steps(trade, delivery_deal.party(2), EntryType.HANDOVER)
    delivery_deal.goods(1, about=delivery_deal.commits[1])
    trade = delivery_deal.fold(T0)
    assert allowed_steps(trade, delivery_deal.party(2), EntryType.HANDOVER)


def test_a_carrier_that_releases_its_reservation_while_holding_the_goods_is_at_fault(
    delivery_deal: Deal,
) -> None:
    delivery_deal.agree()
    handover = delivery_deal.handover(1)
    release = delivery_deal.release(2, at_ms=delivery_deal.until[1] + DISPUTE - 1)
    rule = "released with goods in custody"
    trade = expect(delivery_deal, TradeState.DISPUTED, delivery_deal.until[1] + DISPUTE, {rule})
    assert trade.faults[0].evidence == (handover.id, delivery_deal.reserves[2].id, release.id)


def test_a_carrier_that_releases_while_holding_the_goods_is_at_fault_despite_a_cancellation(
    delivery_deal: Deal,
) -> None:
    delivery_deal.agree().handover(1)
    cancel = delivery_deal.cancel(at_ms=CONFIRM_BY + 1)
    delivery_deal.release(2, cancel.id, at_ms=delivery_deal.until[1] + 1)
    expect(delivery_deal, TradeState.DISPUTED, faults={"released with goods in custody"})


def test_a_carrier_may_release_three_days_after_its_deadline_but_the_trade_is_then_disputed(
    delivery_deal: Deal,
) -> None:
    delivery_deal.agree().handover(1)
    at_ms = delivery_deal.until[1] + DISPUTE
    trade = delivery_deal.fold(at_ms - 1)
    assert not allowed_steps(trade, delivery_deal.party(2), EntryType.RELEASE, at_ms - 1)
    trade = delivery_deal.fold(at_ms)
    assert allowed_steps(trade, delivery_deal.party(2), EntryType.RELEASE, at_ms)
    delivery_deal.release(2, at_ms=at_ms)
    expect(delivery_deal, TradeState.DISPUTED, at_ms + 1)


def test_a_carrier_may_release_its_reservation_by_citing_the_return_of_the_goods(
    delivery_deal: Deal,
) -> None:
    delivery_deal.agree().handover(1)
    back = delivery_deal.give_back(1)
    trade = expect(delivery_deal, TradeState.RETURNED)
    assert release_causes(trade, trade.legs[1]) == (back.id,)
    delivery_deal.release(2, back.id)
    expect(delivery_deal, TradeState.RETURNED)


def test_a_carrier_that_releases_early_without_citing_the_return_of_the_goods_is_at_fault(
    delivery_deal: Deal,
) -> None:
    delivery_deal.agree().handover(1)
    delivery_deal.give_back(1)
    delivery_deal.release(2, at_ms=delivery_deal.until[1] + 1)
    expect(delivery_deal, TradeState.RETURNED, faults={"released with goods in custody"})


def test_returning_goods_requires_the_secret_of_the_party_that_handed_them_over(
    delivery_deal: Deal,
) -> None:
    delivery_deal.agree().handover(1)
    delivery_deal.give_back(1, secret=delivery_deal.secrets[1, 2])
    expect(delivery_deal, TradeState.IN_CUSTODY)


def test_only_the_receiver_can_return_goods(delivery_deal: Deal) -> None:
    delivery_deal.agree().handover(1)
    delivery_deal.give_back(1, by=delivery_deal.taker)
    expect(delivery_deal, TradeState.IN_CUSTODY)


def test_a_return_of_goods_counts_even_after_the_carrier_released_its_reservation(
    delivery_deal: Deal,
) -> None:
    delivery_deal.agree().handover(1)
    at_ms = delivery_deal.until[1] + DISPUTE
    delivery_deal.release(2, at_ms=at_ms)
    delivery_deal.give_back(1, at_ms=at_ms + 1)
    expect(delivery_deal, TradeState.RETURNED, at_ms + 2)


def test_a_seller_cannot_frame_a_carrier_that_returned_the_goods_by_revealing_a_second_handover(
    delivery_deal: Deal,
) -> None:
    delivery_deal.agree().handover(1)
    back = delivery_deal.give_back(1)
    delivery_deal.release(2, back.id)
    delivery_deal.handover(1)
    expect(delivery_deal, TradeState.RETURNED)


def test_a_return_through_a_carrier_is_complete_only_once_the_goods_reach_the_seller(
    delivery_deal: Deal,
) -> None:
    delivery_deal.agree().handover(1)
    delivery_deal.handover(2)
    delivery_deal.give_back(2)
    trade = expect(delivery_deal, TradeState.IN_CUSTODY)
    assert [
        step.number for step in allowed_steps(trade, delivery_deal.party(2), EntryType.HANDOVER)
    ] == [1]
    delivery_deal.give_back(1)
    expect(delivery_deal, TradeState.RETURNED)


def test_one_sellers_no_show_does_not_stop_the_rest_of_a_trade_from_settling(
    two_seller_deal: Deal,
) -> None:
    two_seller_deal.agree().handover(1)
    two_seller_deal.goods(1)
    two_seller_deal.money(1)
    expect(two_seller_deal, TradeState.IN_CUSTODY, HANDOVER_UNTIL)
    trade = expect(two_seller_deal, TradeState.SETTLED, HANDOVER_UNTIL + 1)
    assert allowed_steps(trade, two_seller_deal.party(2), EntryType.RELEASE, HANDOVER_UNTIL + 1)[
        0
    ].automatic


# --- receipts and disputes --------------------------------------------------------------


def test_a_receipt_for_less_than_was_handed_over_makes_the_trade_disputed(deal: Deal) -> None:
    deal.agree().handover(1)
    deal.goods(1, amount=400)
    deal.money(1)
    expect(deal, TradeState.DISPUTED)


def test_a_dispute_ends_when_a_newer_receipt_matches_the_amount_handed_over(deal: Deal) -> None:
    deal.agree().handover(1)
    deal.goods(1, amount=400)
    deal.goods(1)
    deal.money(1)
    expect(deal, TradeState.SETTLED)


def test_a_dispute_ends_when_the_sellers_stock_adjustment_cites_the_disputed_receipt(
    deal: Deal,
) -> None:
    deal.agree().handover(1)
    receipt = deal.goods(1, amount=400)
    deal.adjust(1, 73, receipt.id)
    expect(deal, TradeState.DELIVERED)


def test_a_dispute_ends_when_the_sellers_payment_receipt_cites_the_disputed_receipt(
    deal: Deal,
) -> None:
    deal.agree().handover(1)
    receipt = deal.goods(1, amount=400)
    deal.money(1, about=receipt)
    expect(deal, TradeState.SETTLED)


def test_a_shortfall_receipt_dated_by_the_deadline_opens_a_dispute_even_if_it_arrives_late(
    deal: Deal,
) -> None:
    deal.agree().handover(1)
    expect(deal, TradeState.DELIVERED, HANDOVER_UNTIL + 9 * DAY)
    deal.goods(1, amount=0, at_ms=HANDOVER_UNTIL + DAY)
    expect(deal, TradeState.DISPUTED, HANDOVER_UNTIL + 9 * DAY)


def test_a_shortfall_receipt_dated_after_the_deadline_opens_no_dispute(deal: Deal) -> None:
    deal.agree().handover(1)
    deal.goods(1, amount=0, at_ms=HANDOVER_UNTIL + DAY + 1)
    expect(deal, TradeState.DELIVERED, HANDOVER_UNTIL + 9 * DAY)


def test_a_receipt_without_the_sellers_handover_entry_is_a_dispute_until_that_entry_arrives(
    deal: Deal,
) -> None:
    deal.agree()
    deal.goods(1, about=deal.commits[1])
    expect(deal, TradeState.DISPUTED)
    deal.handover(1)
    expect(deal, TradeState.DELIVERED)


def test_a_receipt_for_zero_goods_without_a_handover_does_not_count_as_a_delivery(
    deal: Deal,
) -> None:
    deal.agree()
    deal.goods(1, amount=0, about=deal.commits[1])
    expect(deal, TradeState.CONFIRMED)
    expect(deal, TradeState.NO_SHOW, HANDOVER_UNTIL + 1)


def test_a_receipt_without_a_handover_does_not_stop_the_seller_from_releasing_stock(
    deal: Deal,
) -> None:
    deal.agree()
    deal.goods(1, about=deal.commits[1])
    trade = deal.fold(HANDOVER_UNTIL + 1)
    assert allowed_steps(trade, deal.party(1), EntryType.RELEASE, HANDOVER_UNTIL + 1)


def test_a_handover_secret_is_not_valid_for_another_listing_of_the_same_seller() -> None:
    anna = Party("anna")
    deal = Deal.between(Party("ben"), [anna, anna]).agree()
    deal.handover(2, secret=deal.secrets[1, TAKER])
    expect(deal, TradeState.CONFIRMED)


def test_a_return_that_does_not_cite_the_original_handover_is_ignored(delivery_deal: Deal) -> None:
    delivery_deal.agree()
    handover = delivery_deal.handover(1)
    delivery_deal.handovers[1] = delivery_deal.commits[1]
    delivery_deal.give_back(1)
    assert delivery_deal.fold(T0).legs[0].handover == handover
    expect(delivery_deal, TradeState.IN_CUSTODY)


def test_resolving_an_older_complaint_does_not_end_a_newer_one(deal: Deal) -> None:
    deal.agree().handover(1)
    older = deal.goods(1, amount=472)
    deal.money(1, about=older)
    expect(deal, TradeState.SETTLED)
    newer = deal.goods(1, amount=0)
    expect(deal, TradeState.DISPUTED)
    deal.adjust(1, 473, newer.id)
    expect(deal, TradeState.SETTLED)


def test_a_trade_settles_without_payment_to_a_seller_whose_goods_were_returned(
    two_seller_deal: Deal,
) -> None:
    two_seller_deal.agree()
    for number in (1, 2):
        two_seller_deal.handover(number)
    two_seller_deal.give_back(1)
    two_seller_deal.goods(2)
    two_seller_deal.money(2)
    expect(two_seller_deal, TradeState.SETTLED)


def test_a_trade_is_not_yet_disputed_when_the_carrier_holds_the_goods_a_day_too_long(
    delivery_deal: Deal,
) -> None:
    delivery_deal.agree().handover(1)
    delivery_deal.goods(1)
    expect(delivery_deal, TradeState.IN_CUSTODY, delivery_deal.until[1] + DAY)


def test_a_trade_is_disputed_while_the_carrier_holds_the_goods_over_three_days_too_long(
    delivery_deal: Deal,
) -> None:
    delivery_deal.agree().handover(1)
    late_ms = delivery_deal.until[1] + 3 * DAY
    expect(delivery_deal, TradeState.IN_CUSTODY, late_ms)
    expect(delivery_deal, TradeState.DISPUTED, late_ms + 1)
    # The carrier can still end the dispute by returning or delivering the goods.
    back = delivery_deal.copy()
    back.give_back(1, at_ms=late_ms + 1)
    expect(back, TradeState.RETURNED, late_ms + 1)
    delivery_deal.handover(2, at_ms=late_ms + 1)
    expect(delivery_deal, TradeState.IN_CUSTODY, late_ms + 1)


# --- receipts on behalf of a lost device --------------------------------------------------


def test_a_replacement_device_can_sign_receipts_for_the_trade_of_a_lost_device(deal: Deal) -> None:
    lister, taker = Party("the lister's new phone"), Party("the taker's new phone")
    places = {lister.public: deal.party(1).public, taker.public: deal.taker.public}
    deal.agree().handover(1)
    complaint = deal.goods(1, amount=400)
    deal.money(1, by=lister)
    deal.goods(1, by=taker)
    assert deal.fold(T0).state is TradeState.DISPUTED
    trade = fold(deal.propose, deal.entries, T0, lambda one, party: places.get(one) == party)
    assert trade.state is TradeState.SETTLED
    # A receipt counts only if the device replaces the right party.
    swapped = dict(zip(places, reversed(places.values()), strict=True))
    trade = fold(deal.propose, deal.entries, T0, lambda one, party: swapped.get(one) == party)
    assert trade.legs[0].goods_receipt == complaint
    assert trade.legs[0].money_receipt is None
