"""Whose turn it is in a trade, and the messages for steps taken out of turn."""

from __future__ import annotations

from datetime import UTC

from tests.protocol.chains import T0, Deal, Party
from tests.protocol.expectations import allowed_steps, expect

from passby.protocol.entry_types import EntryType
from passby.protocol.trade import TradeState
from passby.protocol.trade_next_steps import cancel_names, why_not

# --- whose turn it is -------------------------------------------------------------------


def test_a_step_out_of_turn_is_refused_with_a_message_about_whose_turn_it_is(deal: Deal) -> None:
    lister = deal.party(1)
    words = why_not(deal.fold(T0), deal.taker.public, EntryType.HANDOVER, T0, UTC)
    assert words == ("Waiting for the seller to accept or decline by 2023-11-14 22:15.")
    words = why_not(deal.fold(T0), lister.public, EntryType.HANDOVER, T0, UTC)
    assert words == "It's your turn to accept or decline by 2023-11-14 22:15."
    assert why_not(deal.fold(T0), lister.public, EntryType.RESERVE, T0, UTC) == ""


def test_a_non_party_is_told_that_it_is_not_involved(deal: Deal) -> None:
    words = why_not(deal.fold(T0), Party("m").public, EntryType.RESERVE, T0, UTC)
    assert words == "You are not involved in this trade."


def test_a_step_in_an_ended_trade_is_refused_with_a_message_about_how_it_ended(deal: Deal) -> None:
    deal.reserve(1)
    deal.cancel()
    assert why_not(deal.fold(T0), deal.taker.public, EntryType.CONFIRM, T0, UTC) == (
        "This trade has ended: it was cancelled."
    )
    assert why_not(deal.fold(T0), deal.party(1).public, EntryType.COMMIT, T0, UTC) == (
        "This trade has ended: it was cancelled. You may still release the reservation."
    )


def test_a_cancellation_cites_a_sellers_release_if_there_is_one_and_otherwise_the_commits(
    two_seller_deal: Deal,
) -> None:
    two_seller_deal.reserve(1)
    two_seller_deal.reserve(2)
    two_seller_deal.confirm()
    commit = two_seller_deal.commit(2)
    assert cancel_names(two_seller_deal.fold(T0)) == (commit.id,)
    release = two_seller_deal.release(1)
    assert cancel_names(two_seller_deal.fold(T0)) == (release.id,)


def test_a_seller_may_not_hand_over_to_a_carrier_that_has_released_its_reservation(
    delivery_deal: Deal,
) -> None:
    delivery_deal.agree()
    assert allowed_steps(delivery_deal.fold(T0), delivery_deal.party(1), EntryType.HANDOVER)
    delivery_deal.release(2, at_ms=delivery_deal.until[1] + 1)
    delivery_deal.goods(2, about=delivery_deal.commits[2])
    assert not allowed_steps(delivery_deal.fold(T0), delivery_deal.party(1), EntryType.HANDOVER)


def test_a_carrier_may_not_deliver_goods_that_it_has_returned_to_the_seller(
    delivery_deal: Deal,
) -> None:
    delivery_deal.agree().handover(1)
    assert allowed_steps(delivery_deal.fold(T0), delivery_deal.party(2), EntryType.HANDOVER)
    delivery_deal.give_back(1)
    assert not allowed_steps(delivery_deal.fold(T0), delivery_deal.party(2), EntryType.HANDOVER)


def test_a_buyer_may_not_confirm_again_after_a_withheld_reservation_voids_the_confirmation(
    two_seller_deal: Deal,
) -> None:
    two_seller_deal.reserve(1)
    hidden = two_seller_deal.reserve(2)
    two_seller_deal.entries.remove(hidden)
    two_seller_deal.reserves[2] = two_seller_deal.reserve(2)
    two_seller_deal.confirm()
    assert two_seller_deal.fold(T0).confirm
    two_seller_deal.add(hidden)
    trade = expect(two_seller_deal, TradeState.RESERVED, faults={"reserved twice"})
    assert trade.confirm is None
    assert not allowed_steps(trade, two_seller_deal.taker, EntryType.CONFIRM)
