"""A trade up to its handover: every rule, and the attempts to get around it."""

from __future__ import annotations

import pytest
from tests.protocol.chains import (
    CONFIRM_BY,
    DAY,
    HANDOVER_UNTIL,
    HOUR,
    MINUTE,
    RESPOND_BY,
    T0,
    Deal,
    Party,
    digest,
)
from tests.protocol.expectations import allowed_steps, expect

from passby.protocol.entry_types import EntryType
from passby.protocol.trade import OPEN_STATES, TAKER, TIMEOUTS, TradeState, fold

# --- the happy path --------------------------------------------------------------------


def test_a_two_party_trade_passes_through_each_state_from_proposed_to_settled(deal: Deal) -> None:
    expect(deal, TradeState.PROPOSED)
    deal.reserve(1)
    expect(deal, TradeState.RESERVED)
    deal.confirm()
    expect(deal, TradeState.RESERVED)
    deal.commit(1)
    expect(deal, TradeState.CONFIRMED)
    deal.handover(1)
    expect(deal, TradeState.IN_CUSTODY)
    deal.goods(1)
    expect(deal, TradeState.DELIVERED)
    deal.money(1)
    expect(deal, TradeState.SETTLED)


def test_a_gift_settles_with_a_money_receipt_of_zero(deal: Deal) -> None:
    deal.agree().handover(1)
    deal.goods(1)
    deal.money(1, minor=0)
    expect(deal, TradeState.SETTLED)


def test_a_delivery_through_a_carrier_settles_once_seller_and_carrier_are_paid(
    delivery_deal: Deal,
) -> None:
    delivery_deal.agree()
    expect(delivery_deal, TradeState.CONFIRMED)
    delivery_deal.handover(1)
    trade = expect(delivery_deal, TradeState.IN_CUSTODY)
    assert allowed_steps(trade, delivery_deal.party(2), EntryType.HANDOVER)
    delivery_deal.goods(1)
    delivery_deal.handover(2)
    expect(delivery_deal, TradeState.IN_CUSTODY)
    delivery_deal.goods(2)
    expect(delivery_deal, TradeState.DELIVERED)
    delivery_deal.money(1)
    expect(delivery_deal, TradeState.DELIVERED)
    delivery_deal.money(2)
    expect(delivery_deal, TradeState.SETTLED)


def test_goods_can_pass_through_two_carriers_in_a_row(delivery_deal: Deal) -> None:
    deal = Deal.between(Party("b"), [Party("a"), Party("c"), Party("d")], [3, TAKER, 2])
    deal.agree()
    for number in (1, 3, 2):
        deal.handover(number)
        deal.goods(number)
        deal.money(number)
    expect(deal, TradeState.SETTLED)


def test_without_a_receipt_goods_count_as_delivered_a_day_after_the_handover_deadline(
    deal: Deal,
) -> None:
    deal.agree().handover(1)
    expect(deal, TradeState.IN_CUSTODY, HANDOVER_UNTIL + DAY)
    expect(deal, TradeState.DELIVERED, HANDOVER_UNTIL + DAY + 1)


def test_without_a_receipt_goods_count_as_delivered_a_day_after_a_late_handover(deal: Deal) -> None:
    at_ms = HANDOVER_UNTIL + 3 * HOUR
    deal.agree().handover(1, at_ms=at_ms)
    expect(deal, TradeState.IN_CUSTODY, at_ms + DAY)
    expect(deal, TradeState.DELIVERED, at_ms + DAY + 1)


def test_a_trade_settles_even_if_less_is_handed_over_than_was_reserved(deal: Deal) -> None:
    deal.agree().handover(1, amount=100)
    deal.goods(1, amount=100)
    deal.money(1)
    expect(deal, TradeState.SETTLED)


# --- early endings ---------------------------------------------------------------------


def test_a_seller_who_cancels_before_reserving_declines_the_trade(deal: Deal) -> None:
    deal.cancel(by=deal.party(1))
    expect(deal, TradeState.DECLINED)


def test_a_proposal_to_several_sellers_is_declined_if_one_of_them_declines(
    two_seller_deal: Deal,
) -> None:
    two_seller_deal.reserve(1)
    two_seller_deal.cancel(by=two_seller_deal.party(2))
    trade = expect(two_seller_deal, TradeState.DECLINED)
    assert allowed_steps(trade, two_seller_deal.party(1), EntryType.RELEASE)[0].automatic


def test_a_sellers_cancel_entry_has_no_effect_after_the_seller_has_reserved(deal: Deal) -> None:
    deal.reserve(1)
    deal.cancel(by=deal.party(1))
    expect(deal, TradeState.RESERVED)


def test_reserving_after_declining_is_a_fault_with_both_entries_as_evidence(deal: Deal) -> None:
    cancel = deal.cancel(by=deal.party(1))
    reserve = deal.reserve(1)
    trade = expect(deal, TradeState.DECLINED, faults={"reserved after declining"})
    assert trade.faults[0].evidence == (cancel.id, reserve.id)
    assert trade.legs[0].reserve is None


def test_a_proposal_lapses_if_no_seller_reserves_by_the_deadline(deal: Deal) -> None:
    expect(deal, TradeState.PROPOSED, RESPOND_BY)
    expect(deal, TradeState.LAPSED, RESPOND_BY + 1)


def test_a_proposal_lapses_if_one_of_two_sellers_does_not_reserve(two_seller_deal: Deal) -> None:
    two_seller_deal.reserve(1)
    expect(two_seller_deal, TradeState.PROPOSED, RESPOND_BY)
    trade = expect(two_seller_deal, TradeState.LAPSED, RESPOND_BY + 1)
    assert allowed_steps(trade, two_seller_deal.party(1), EntryType.RELEASE, RESPOND_BY + 1)


def test_a_reservation_that_arrives_late_counts_if_it_is_dated_by_the_deadline(deal: Deal) -> None:
    expect(deal, TradeState.LAPSED, RESPOND_BY + 1)
    deal.reserve(1, at_ms=RESPOND_BY)
    expect(deal, TradeState.RESERVED, RESPOND_BY + 1)


def test_a_reservation_dated_after_the_response_deadline_is_ignored(deal: Deal) -> None:
    deal.reserve(1, at_ms=RESPOND_BY + 1)
    expect(deal, TradeState.LAPSED, RESPOND_BY + 1)


def test_a_trade_lapses_if_the_buyer_misses_the_earliest_confirmation_deadline(
    two_seller_deal: Deal,
) -> None:
    two_seller_deal.reserve(1, confirm_by=CONFIRM_BY - MINUTE)
    two_seller_deal.reserve(2)
    expect(two_seller_deal, TradeState.RESERVED, CONFIRM_BY - MINUTE)
    trade = expect(two_seller_deal, TradeState.LAPSED, CONFIRM_BY - MINUTE + 1)
    assert trade.commit_by_ms == CONFIRM_BY - MINUTE


def test_a_trade_that_the_buyer_confirmed_lapses_if_one_seller_does_not_commit(
    two_seller_deal: Deal,
) -> None:
    two_seller_deal.reserve(1)
    two_seller_deal.reserve(2)
    two_seller_deal.confirm()
    two_seller_deal.commit(1)
    expect(two_seller_deal, TradeState.RESERVED, CONFIRM_BY)
    trade = expect(two_seller_deal, TradeState.LAPSED, CONFIRM_BY + 1)
    assert not allowed_steps(trade, two_seller_deal.party(1), EntryType.RELEASE, CONFIRM_BY + 1)
    assert allowed_steps(trade, two_seller_deal.taker, EntryType.CANCEL, CONFIRM_BY + 1)[
        0
    ].automatic


def test_a_seller_may_withdraw_without_a_fault_before_committing(deal: Deal) -> None:
    deal.reserve(1)
    deal.release(1)
    expect(deal, TradeState.WITHDRAWN)


def test_a_trade_stays_withdrawn_when_other_sellers_release_afterwards(
    two_seller_deal: Deal,
) -> None:
    two_seller_deal.reserve(1)
    two_seller_deal.reserve(2)
    two_seller_deal.confirm()
    two_seller_deal.commit(1)
    first = two_seller_deal.release(2)
    expect(two_seller_deal, TradeState.WITHDRAWN)
    two_seller_deal.release(1, first.id)
    expect(two_seller_deal, TradeState.WITHDRAWN)


def test_a_lapsed_trade_stays_lapsed_when_the_seller_releases_the_reservation(deal: Deal) -> None:
    deal.reserve(1)
    deal.release(1, at_ms=CONFIRM_BY + 1)
    expect(deal, TradeState.LAPSED, CONFIRM_BY + 2)


def test_a_buyer_may_cancel_a_proposal_without_a_fault(deal: Deal) -> None:
    deal.cancel()
    expect(deal, TradeState.CANCELLED)


def test_a_buyer_may_cancel_a_reserved_but_unconfirmed_trade(deal: Deal) -> None:
    deal.reserve(1)
    deal.cancel()
    trade = expect(deal, TradeState.CANCELLED)
    assert allowed_steps(trade, deal.party(1), EntryType.RELEASE)[0].automatic


def test_a_missed_handover_deadline_makes_the_trade_a_no_show_without_a_fault(
    deal: Deal,
) -> None:
    deal.agree()
    expect(deal, TradeState.CONFIRMED, HANDOVER_UNTIL)
    expect(deal, TradeState.NO_SHOW, HANDOVER_UNTIL + 1)
    deal.release(1, at_ms=HANDOVER_UNTIL + 1)
    expect(deal, TradeState.NO_SHOW, HANDOVER_UNTIL + 2)


def test_fully_returned_goods_can_be_put_back_in_stock(deal: Deal) -> None:
    deal.agree().handover(1)
    back = deal.give_back(1)
    trade = expect(deal, TradeState.RETURNED)
    assert allowed_steps(trade, deal.party(1), EntryType.ADJUST)
    adjust = deal.adjust(1, 473, back.id)
    trade = expect(deal, TradeState.RETURNED)
    assert trade.legs[0].put_back == adjust
    assert not allowed_steps(trade, deal.party(1), EntryType.ADJUST)


def test_every_open_trade_state_except_delivered_has_a_timeout() -> None:
    assert set(TIMEOUTS) == OPEN_STATES - {TradeState.DELIVERED}


# --- void and duplicate entries ---------------------------------------------------------


def test_a_trade_lapses_if_the_sellers_commit_is_dated_after_the_commit_deadline(
    deal: Deal,
) -> None:
    deal.reserve(1)
    deal.confirm()
    deal.commit(1, at_ms=CONFIRM_BY + 1)
    expect(deal, TradeState.LAPSED, CONFIRM_BY + 1)


def test_a_confirmation_that_omits_one_sellers_reservation_is_ignored(
    two_seller_deal: Deal,
) -> None:
    two_seller_deal.reserve(1)
    reserve = two_seller_deal.reserve(2)
    del two_seller_deal.reserves[2]
    two_seller_deal.confirm()
    two_seller_deal.reserves[2] = reserve
    assert two_seller_deal.fold(T0).confirm is None


def test_a_confirmation_that_does_not_use_the_earliest_reservation_deadline_is_ignored(
    two_seller_deal: Deal,
) -> None:
    two_seller_deal.reserve(1, confirm_by=CONFIRM_BY - MINUTE)
    two_seller_deal.reserve(2)
    two_seller_deal.confirm(commit_by=CONFIRM_BY)
    assert two_seller_deal.fold(T0).confirm is None


def test_a_confirmation_dated_after_the_commit_deadline_is_ignored(deal: Deal) -> None:
    deal.reserve(1)
    deal.confirm(at_ms=CONFIRM_BY + 1)
    assert deal.fold(T0).confirm is None


def test_a_confirmation_without_a_handover_secret_hash_for_every_seller_is_ignored(
    two_seller_deal: Deal,
) -> None:
    two_seller_deal.reserve(1)
    two_seller_deal.reserve(2)
    refs = (
        two_seller_deal.propose.id,
        two_seller_deal.reserves[1].id,
        two_seller_deal.reserves[2].id,
    )
    two_seller_deal.add(
        two_seller_deal.taker.write(EntryType.CONFIRM, refs, facts=(CONFIRM_BY, digest("one")))
    )
    assert two_seller_deal.fold(T0).confirm is None


def test_a_reservation_of_the_wrong_amount_is_ignored_but_can_be_released(deal: Deal) -> None:
    deal.reserve(1, amount=472)
    trade = expect(deal, TradeState.PROPOSED)
    assert not allowed_steps(trade, deal.party(1), EntryType.RESERVE)
    assert allowed_steps(trade, deal.party(1), EntryType.RELEASE)


def test_a_carriers_reservation_without_a_secret_hash_for_returned_goods_is_ignored(
    delivery_deal: Deal,
) -> None:
    delivery_deal.reserve(2, hashes=(digest("only the giver"),))
    assert delivery_deal.fold(T0).legs[1].reserve is None


def test_trade_steps_signed_by_a_non_party_are_ignored(deal: Deal) -> None:
    stranger = Party("mallory")
    deal.reserve(1, by=stranger)
    expect(deal, TradeState.PROPOSED)
    deal.cancel(by=stranger)
    expect(deal, TradeState.PROPOSED)


def test_a_buyer_cannot_reserve_stock_on_behalf_of_the_seller(deal: Deal) -> None:
    deal.reserve(1, by=deal.taker)
    expect(deal, TradeState.PROPOSED)


def test_a_confirmation_signed_by_a_stranger_or_by_the_seller_is_ignored(deal: Deal) -> None:
    deal.reserve(1)
    genuine = deal.copy().confirm()
    for signer in (Party("mallory"), deal.party(1)):
        deal.add(signer.write(EntryType.CONFIRM, genuine.body.refs, facts=genuine.body.facts))
        assert expect(deal, TradeState.RESERVED).confirm is None
    deal.add(genuine)
    assert expect(deal, TradeState.RESERVED).confirm == genuine


def test_a_commit_signed_by_a_stranger_or_by_the_buyer_is_ignored(deal: Deal) -> None:
    deal.reserve(1)
    deal.confirm()
    genuine = deal.copy().commit(1)
    for signer in (Party("mallory"), deal.taker):
        deal.add(signer.write(EntryType.COMMIT, genuine.body.refs))
        assert expect(deal, TradeState.RESERVED).legs[0].commits == []
    deal.add(genuine)
    assert expect(deal, TradeState.CONFIRMED).legs[0].commits == [genuine]


def test_receipts_signed_by_a_stranger_or_by_the_wrong_party_are_ignored(deal: Deal) -> None:
    stranger = Party("mallory")
    deal.agree()
    handover = deal.handover(1)
    deal.goods(1, amount=0, by=stranger)
    deal.goods(1, amount=0, by=deal.party(1))
    deal.money(1, by=stranger)
    deal.money(1, by=deal.taker)
    trade = expect(deal, TradeState.IN_CUSTODY)
    assert trade.legs[0].handover == handover
    assert trade.legs[0].goods_receipt is None
    assert trade.legs[0].money_receipt is None


def test_entries_of_another_trade_are_ignored(deal: Deal) -> None:
    other = Deal.between(Party("ben2"), [Party("anna2")]).agree()
    deal.entries += other.entries
    expect(deal, TradeState.PROPOSED)


def test_a_trade_whose_offer_entry_is_missing_has_no_seller_and_stays_proposed(deal: Deal) -> None:
    deal.agree()
    trade = deal.fold(T0, deal.entries[1:])
    assert trade.state is TradeState.PROPOSED
    assert trade.party(1) is None


def test_a_proposal_that_refers_to_a_request_instead_of_an_offer_has_no_seller(deal: Deal) -> None:
    request = Party("anna").write(EntryType.REQUEST, facts=(0x85196953FFFFFFF, T0))
    facts = (digest("terms"), RESPOND_BY, 1, 0, HANDOVER_UNTIL)
    propose = deal.taker.write(EntryType.PROPOSE, [request.id], facts=facts)
    assert fold(propose, [request], T0).legs[0].lister is None


@pytest.mark.parametrize(
    ("step", "rule", "number"),
    [("reserve", "reserved twice", 1), ("confirm", "confirmed twice", 0),
     ("commit", "committed twice", 1)],
)  # fmt: skip
def test_a_repeated_trade_step_is_a_fault_with_both_entries_as_evidence(
    deal: Deal, step: str, rule: str, number: int
) -> None:
    deal.agree()
    again = getattr(deal, step)(*([number] if number else []))
    trade = expect(deal, TradeState.CONFIRMED, faults={rule})
    assert trade.faults[0].accused == deal.party(number).public
    assert again.id in trade.faults[0].evidence
    assert len(trade.faults[0].evidence) == 2


def test_reserving_twice_is_a_fault_and_the_earlier_entry_counts_even_if_it_arrives_last(
    deal: Deal,
) -> None:
    first = deal.reserve(1)
    second = deal.reserve(1)
    assert deal.fold(T0, [*deal.offers, second]).legs[0].reserve == second
    assert deal.fold(T0, [*deal.offers, second, first]).legs[0].reserve == first
    expect(deal, TradeState.RESERVED, faults={"reserved twice"})


# --- release versus commit --------------------------------------------------------------


def test_releasing_stock_after_committing_is_a_fault_with_both_entries_as_evidence(
    deal: Deal,
) -> None:
    deal.agree()
    release = deal.release(1)
    trade = expect(deal, TradeState.CANCELLED, faults={"released after commit"})
    fault = trade.faults[0]
    assert fault.accused == deal.party(1).public
    assert fault.evidence == (deal.commits[1].id, release.id)


def test_releasing_committed_stock_exactly_at_the_handover_deadline_is_still_a_fault(
    deal: Deal,
) -> None:
    deal.agree()
    deal.release(1, at_ms=HANDOVER_UNTIL)
    expect(deal, TradeState.CANCELLED, faults={"released after commit"})


def test_releasing_stock_is_checked_against_the_handover_deadline_of_that_listing() -> None:
    until = [HANDOVER_UNTIL, HANDOVER_UNTIL + HOUR]
    deal = Deal.between(Party("ben"), [Party("anna"), Party("cleo")], until=until).agree()
    deal.release(1, at_ms=HANDOVER_UNTIL + 1)
    expect(deal, TradeState.NO_SHOW, HANDOVER_UNTIL + 2)
    deal.release(2, at_ms=HANDOVER_UNTIL + 1)
    expect(deal, TradeState.CANCELLED, HANDOVER_UNTIL + 2, {"released after commit"})


def test_a_sellers_commit_after_releasing_the_reservation_is_void_and_a_fault(deal: Deal) -> None:
    deal.reserve(1)
    deal.confirm()
    deal.release(1)
    deal.commit(1)
    trade = expect(deal, TradeState.CANCELLED, faults={"committed after releasing"})
    assert trade.legs[0].commit is None


def test_a_seller_may_release_committed_stock_by_citing_the_buyers_cancellation(deal: Deal) -> None:
    deal.agree()
    cancel = deal.cancel(deal.commits[1].id, at_ms=CONFIRM_BY + 1)
    deal.release(1, cancel.id)
    trade = expect(deal, TradeState.CANCELLED, faults={"cancelled after confirming"})
    assert trade.faults[0].accused == deal.taker.public


def test_a_seller_may_release_committed_stock_by_citing_another_sellers_release(
    two_seller_deal: Deal,
) -> None:
    two_seller_deal.agree()
    first = two_seller_deal.release(1)
    two_seller_deal.release(2, first.id)
    trade = expect(two_seller_deal, TradeState.CANCELLED, faults={"released after commit"})
    assert [fault.accused for fault in trade.faults] == [two_seller_deal.party(1).public]


def test_a_seller_may_not_release_committed_stock_by_citing_a_sybils_release(deal: Deal) -> None:
    deal.agree()
    sybil = deal.release(1, by=Party("anna's other key"))
    deal.release(1, sybil.id)
    expect(deal, TradeState.CANCELLED, faults={"released after commit"})


def test_a_seller_may_not_release_committed_stock_by_citing_a_sybils_cancellation(
    deal: Deal,
) -> None:
    deal.agree()
    sybil = deal.cancel(by=Party("anna's other key"))
    deal.release(1, sybil.id)
    expect(deal, TradeState.CANCELLED, faults={"released after commit"})


def test_a_seller_may_not_justify_a_release_by_citing_its_release_of_another_listing() -> None:
    anna = Party("anna")
    deal = Deal.between(Party("ben"), [anna, anna]).agree()
    first = deal.release(1, at_ms=HANDOVER_UNTIL + 1)
    deal.release(2, first.id, at_ms=HANDOVER_UNTIL)
    expect(deal, TradeState.NO_SHOW, HANDOVER_UNTIL + 1, {"released after commit"})


def test_a_release_that_cites_an_entry_not_yet_received_is_not_treated_as_a_fault(
    deal: Deal,
) -> None:
    deal.agree()
    cancel = deal.cancel(at_ms=CONFIRM_BY + 1)
    deal.release(1, cancel.id)
    deal.entries.remove(cancel)
    trade = deal.fold(T0)
    assert not trade.faults
    assert trade.unshown == {cancel.id}
    deal.entries.append(cancel)
    trade = expect(deal, TradeState.CANCELLED)
    assert not trade.unshown


def test_a_buyer_who_reveals_a_withheld_earlier_confirmation_cannot_frame_the_seller(
    deal: Deal,
) -> None:
    deal.reserve(1)
    hidden = deal.confirm()
    deal.entries.remove(hidden)
    deal.confirm()
    deal.commit(1)
    expect(deal, TradeState.CONFIRMED)
    deal.add(hidden)
    trade = expect(deal, TradeState.RESERVED, faults={"confirmed twice"})
    assert not allowed_steps(trade, deal.party(1), EntryType.COMMIT)
    trade = deal.fold(CONFIRM_BY + 1)
    assert not allowed_steps(trade, deal.party(1), EntryType.RELEASE, CONFIRM_BY + 1)
    trade = deal.fold(HANDOVER_UNTIL + 1)
    assert allowed_steps(trade, deal.party(1), EntryType.RELEASE, HANDOVER_UNTIL + 1)


# --- the taker's cancel -----------------------------------------------------------------


def test_a_buyer_who_confirms_and_then_cancels_before_the_commit_deadline_is_at_fault(
    deal: Deal,
) -> None:
    deal.reserve(1)
    confirm = deal.confirm()
    cancel = deal.cancel(at_ms=CONFIRM_BY)
    trade = expect(deal, TradeState.CANCELLED, faults={"cancelled after confirming"})
    assert trade.faults[0].evidence == (confirm.id, cancel.id)


def test_a_buyer_may_cancel_after_the_commit_deadline_if_a_seller_has_not_committed(
    two_seller_deal: Deal,
) -> None:
    two_seller_deal.reserve(1)
    two_seller_deal.reserve(2)
    two_seller_deal.confirm()
    commit = two_seller_deal.commit(1)
    two_seller_deal.cancel(commit.id, at_ms=CONFIRM_BY + 1)
    expect(two_seller_deal, TradeState.CANCELLED, CONFIRM_BY + 1)
    two_seller_deal.commit(2, at_ms=CONFIRM_BY)
    expect(two_seller_deal, TradeState.CANCELLED, CONFIRM_BY + 1)


def test_a_buyer_whose_cancellation_cites_every_sellers_commit_is_at_fault(
    two_seller_deal: Deal,
) -> None:
    two_seller_deal.agree()
    commits = (two_seller_deal.commits[1].id, two_seller_deal.commits[2].id)
    cancel = two_seller_deal.cancel(*commits, at_ms=CONFIRM_BY + 1)
    trade = expect(
        two_seller_deal, TradeState.CANCELLED, CONFIRM_BY + 1, {"cancelled after confirming"}
    )
    assert two_seller_deal.confirmed is not None
    assert trade.faults[0].evidence == (two_seller_deal.confirmed.id, cancel.id, *commits)


def test_a_buyer_may_cancel_if_the_seller_committed_after_the_deadline(deal: Deal) -> None:
    deal.reserve(1)
    deal.confirm()
    commit = deal.commit(1, at_ms=CONFIRM_BY + 1)
    deal.cancel(commit.id, at_ms=CONFIRM_BY + 2)
    expect(deal, TradeState.CANCELLED, CONFIRM_BY + 2)


def test_a_buyer_may_cancel_at_once_if_a_seller_has_released_its_reservation(
    two_seller_deal: Deal,
) -> None:
    two_seller_deal.reserve(1)
    two_seller_deal.reserve(2)
    two_seller_deal.confirm()
    two_seller_deal.commit(1)
    release = two_seller_deal.release(2)
    two_seller_deal.cancel(release.id)
    expect(two_seller_deal, TradeState.CANCELLED)


def test_a_buyer_whose_cancellation_cites_a_strangers_release_is_at_fault(deal: Deal) -> None:
    deal.agree()
    sybil = deal.release(1, by=Party("ben's other key"))
    deal.cancel(sybil.id)
    expect(deal, TradeState.CANCELLED, faults={"cancelled after confirming"})


def test_confirming_after_cancelling_is_void_and_a_fault(deal: Deal) -> None:
    deal.reserve(1)
    deal.cancel()
    deal.confirm()
    trade = expect(deal, TradeState.CANCELLED, faults={"confirmed after cancelling"})
    assert trade.confirm is None


def test_a_valid_cancellation_ends_the_trade_even_if_every_seller_has_committed(
    two_seller_deal: Deal,
) -> None:
    two_seller_deal.agree()
    two_seller_deal.cancel(two_seller_deal.commits[1].id, at_ms=CONFIRM_BY + 1)
    expect(two_seller_deal, TradeState.CANCELLED)
