"""Swaps and trades with several listings are all or nothing."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest
from tests.node.delivery import CARGO_SPACE
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import MINUTE_MS, Household, Street, street

from passby.node.api.trade_json import shown_trade
from passby.node.cli.framework import Session
from passby.node.cli.trades import tell
from passby.node.features.data_export.trade_receipt import receipt
from passby.node.storage.trade_queries import owed_minor
from passby.node.trade.proposal_checks import HANDOVER_WITHIN_S
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.limits import DISPUTE_WITHIN_S
from passby.protocol.trade import TradeState
from passby.protocol.trade_model import custody_of

HOUR_MS = 60 * MINUTE_MS
SEATS: dict[str, Any] = {
    "name": "To Utrecht",
    "category": "rides",
    "unit": "IE",
    "amount": 3,
    "price": {"minor": 500, "per_amount": 1, "currency": "EUR"},
}
BOOT: dict[str, Any] = {
    "name": "The boot",
    "category": "rides/boot",
    "unit": "H87",
    "amount": 300,
    "price": {"minor": 1, "per_amount": 1, "currency": "EUR"},
}
FREE = {"minor": 0, "per_amount": 1, "currency": "EUR"}
JAM: dict[str, Any] = {"name": "Jam", "category": "food/jam", "unit": "H87", "amount": 2}
EGGS: dict[str, Any] = {"name": "Eggs", "category": "food/eggs", "unit": "H87", "amount": 12}
FOR_EGGS = [{"category": "food/eggs", "unit": "H87", "amount": 6}]
PRICED = {"minor": 300, "per_amount": 1, "currency": "EUR"}


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


def stock(who: Household, lot: bytes) -> tuple[int, int]:
    found = who.participant.chains.reader.lot(lot)
    assert found is not None
    return found.remaining, found.reserved


async def all_see(trade: bytes, state: TradeState, *households: Household) -> None:
    for household in households:
        assert not (await household.wait_for_trade(trade, state)).faults


@pytest.mark.slow
async def test_seats_and_cargo_space_in_one_trade_are_handed_over_with_one_pickup_code(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    seats, boot = await ann.list(**SEATS), await ann.list(**BOOT)
    await eventually(lambda: ben.has_lot(seats) and ben.has_lot(boot))
    trade = (await ben.participant.trading.trade_service.propose(seats, 2, more=[(boot, 100)])).id
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    await ann.vouch(ben)
    await eventually(lambda: ann.participant.web_of_trust.has(ben.author))
    await ann.participant.trading.trade_service.accept(trade)
    await all_see(trade, TradeState.CONFIRMED, ann, ben)
    with pytest.raises(UsageError, match="several items"):
        await ann.participant.trading.trade_service.handover(trade, ben.code(trade), 1)
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    assert all(leg.handover for leg in ann.participant.trading.trade_service.trade(trade).legs)
    await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)
    await eventually(
        lambda: all(leg.handover for leg in ben.participant.trading.trade_service.trade(trade).legs)
    )
    await ben.participant.trading.trade_service.receive(trade, None)
    await ann.wait_for_trade(trade, TradeState.DELIVERED)
    await ann.participant.trading.trade_service.paid(trade, None)
    await all_see(trade, TradeState.SETTLED, ann, ben)
    assert (stock(ann, seats), stock(ann, boot)) == ((1, 0), (200, 0))


@pytest.mark.slow
async def test_an_item_can_still_be_picked_up_after_another_item_of_the_trade_is_returned(
    lane: Street,
) -> None:
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    here, there = await ann.list(amount=100), await cyd.list(amount=200)
    everybody = (ann, ben, cyd)
    await eventually(lambda: all(who.has_lot(lot) for who in everybody for lot in (here, there)))
    trade = (
        await ben.participant.trading.trade_service.propose(here, None, more=[(there, None)])
    ).id
    for lister in (ann, cyd):
        await lister.wait_for_trade(trade, TradeState.PROPOSED)
        await lister.participant.trading.trade_service.accept(trade)
    await all_see(trade, TradeState.CONFIRMED, *everybody)
    desk = ann.participant.trading.trade_service
    await desk.handover(trade, ben.code(trade), None)
    await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)
    back = desk.return_code(desk.trade(trade), also_kept=True)
    assert back is not None
    await ben.participant.trading.trade_service.give_back(trade, back)
    await all_see(trade, TradeState.RETURNED, *everybody)
    await cyd.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)


@pytest.mark.slow
async def test_items_from_two_lenders_can_be_returned_in_either_order(lane: Street) -> None:
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    here, there = await ann.list(lent_s=3600), await cyd.list(lent_s=3600)
    everybody = (ann, ben, cyd)
    await eventually(lambda: all(who.has_lot(lot) for who in everybody for lot in (here, there)))
    trade = (
        await ben.participant.trading.trade_service.propose(here, None, more=[(there, None)])
    ).id

    async def ben_sees(step: str, lister: Household) -> None:
        def is_done() -> bool:
            legs = ben.participant.trading.trade_service.trade(trade).legs
            return all(getattr(leg, step) for leg in legs if leg.lister == lister.author)

        await eventually(is_done)

    for lister in (ann, cyd):
        await lister.wait_for_trade(trade, TradeState.PROPOSED)
        await lister.participant.trading.trade_service.accept(trade)
    await all_see(trade, TradeState.CONFIRMED, *everybody)
    for lister in (ann, cyd):
        await lister.participant.trading.trade_service.handover(trade, ben.code(trade), None)
        await ben_sees("handover", lister)
    for lister in (cyd, ann):
        desk = lister.participant.trading.trade_service
        code = desk.return_code(desk.trade(trade))
        assert code is not None
        await ben.participant.trading.trade_service.give_back(trade, code)
        await ben_sees("returned", lister)


@pytest.mark.slow
async def test_all_stock_is_released_when_one_of_several_sellers_declines(lane: Street) -> None:
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    here, there = await ann.list(amount=100), await cyd.list(amount=200)
    await eventually(lambda: ben.has_lot(here) and ben.has_lot(there))
    await eventually(lambda: ann.has_lot(there) and cyd.has_lot(here))
    trade = (
        await ben.participant.trading.trade_service.propose(here, None, more=[(there, 150)])
    ).id
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(trade)
    await cyd.wait_for_trade(trade, TradeState.PROPOSED)
    await cyd.participant.trading.trade_service.cancel(trade)
    await all_see(trade, TradeState.DECLINED, ann, ben, cyd)
    await eventually(lambda: stock(ann, here) == (100, 0))
    assert stock(cyd, there) == (200, 0)


@pytest.mark.slow
async def test_a_buyer_has_a_pickup_code_for_each_of_two_sellers_and_can_collect_in_any_order(
    lane: Street, capsys: pytest.CaptureFixture[str]
) -> None:
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    here, there = await ann.list(amount=100), await cyd.list(amount=200)
    everybody = (ann, ben, cyd)
    await eventually(lambda: all(who.has_lot(lot) for who in everybody for lot in (here, there)))
    trade = (
        await ben.participant.trading.trade_service.propose(here, None, more=[(there, None)])
    ).id
    for lister in (ann, cyd):
        await lister.wait_for_trade(trade, TradeState.PROPOSED)
        await lister.participant.trading.trade_service.accept(trade)
    await all_see(trade, TradeState.CONFIRMED, *everybody)
    shown = shown_trade(ben.participant, ben.participant.trading.trade_service.trade(trade))
    tell(Session(None, as_json=False), shown)
    words = capsys.readouterr().out
    codes = [leg["code"] for leg in shown["legs"]]
    assert f"{codes[0]}, for ann" in words
    assert f"{codes[1]}, for cyd" in words
    await cyd.participant.trading.trade_service.handover(trade, codes[1], None)
    await ann.participant.trading.trade_service.handover(trade, codes[0], None)


@pytest.mark.slow
async def test_several_items_can_share_one_carrier(lane: Street) -> None:
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    await ann.vouch(ben)
    one, two = await ann.list(amount=100), await ann.list(amount=50)
    room = await cyd.list(**CARGO_SPACE)
    await eventually(lambda: all(map(ben.has_lot, (one, two, room))))
    await eventually(lambda: ann.has_lot(room) and cyd.has_lot(one) and cyd.has_lot(two))
    trade = await ben.participant.trading.trade_service.propose(
        one,
        None,
        more=[(two, None)],
        carriers=[(room, None)],
        handover_until_ms=lane.clock() + 2 * HOUR_MS,
    )
    assert [(leg.amount, leg.to) for leg in trade.legs] == [(100, 3), (50, 3), (150, 0)]
    for lister in (ann, cyd):
        await lister.wait_for_trade(trade.id, TradeState.PROPOSED)
        await lister.participant.trading.trade_service.accept(trade.id)
    await all_see(trade.id, TradeState.CONFIRMED, ann, ben, cyd)
    await ann.participant.trading.trade_service.handover(trade.id, cyd.code(trade.id), None)
    await eventually(lambda: sum(c.holder == 3 for c in custody_of(cyd.trade(trade.id))) == 2)  # type: ignore[arg-type]  # the trade exists
    await cyd.participant.trading.trade_service.handover(trade.id, ben.code(trade.id), None)
    last = await ben.wait_for_trade(trade.id, TradeState.IN_CUSTODY)
    await eventually(
        lambda: ben.participant.trading.trade_service.trade(trade.id).legs[2].handover is not None
    )
    last = ben.participant.trading.trade_service.trade(trade.id)
    handed = last.legs[2].handover
    assert handed is not None
    assert handed.body.facts[1] == 150
    assert {held.holder for held in custody_of(last)} == {0}
    assert not last.faults


async def swapping(lane: Street, **price: Any) -> tuple[Household, Household, bytes, bytes, bytes]:
    """Set up a swap of Ann's jam for Ben's eggs, up to the point where both are committed."""
    ann, ben = await lane.start_connected("ann", "ben")
    priced = {"price": PRICED} | price
    jam = await ann.list(**JAM | priced, swap=FOR_EGGS)
    eggs = await ben.list(**EGGS | priced)
    await eventually(lambda: ben.has_lot(jam) and ann.has_lot(eggs))
    trade = (await ben.participant.trading.trade_service.propose(jam, 1, given=[(eggs, 6)])).id
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    assert stock(ben, eggs) == (12, 0), "nothing is set aside before the other has answered"
    await ann.participant.trading.trade_service.accept(trade)
    await all_see(trade, TradeState.CONFIRMED, ann, ben)
    assert (stock(ann, jam), stock(ben, eggs)) == ((1, 1), (6, 6))
    return ann, ben, jam, eggs, trade


@pytest.mark.slow
async def test_a_swap_for_the_goods_that_the_seller_wants_settles_as_one_trade_without_payment(
    lane: Street,
) -> None:
    ann, ben, jam, eggs, trade = await swapping(lane)
    with pytest.raises(RefusedError):
        await ann.participant.trading.trade_service.handover(
            trade, ben.code(trade), None
        )  # not before the eggs
    await ben.participant.trading.trade_service.handover(trade, ann.code(trade), None)
    await ann.wait_for_trade(trade, TradeState.IN_CUSTODY)
    assert [
        held.holder for held in custody_of(ann.participant.trading.trade_service.trade(trade))
    ] == [1, 1]
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    await eventually(
        lambda: ben.participant.trading.trade_service.trade(trade).legs[0].handover is not None
    )
    held = {
        each.number: each.holder
        for each in custody_of(ben.participant.trading.trade_service.trade(trade))
    }
    assert held == {1: 0, 2: 1}
    # Handing over the requested item also confirms receipt of the other one.
    await ben.participant.trading.trade_service.receive(trade, None)
    await all_see(trade, TradeState.SETTLED, ann, ben)
    assert (stock(ann, jam), stock(ben, eggs)) == ((1, 0), (6, 0))
    # Each party gives and receives. Nobody is a carrier.
    for household, role in ((ann, "lister"), (ben, "taker")):
        node = household.participant
        found = shown_trade(node, node.trading.trade_service.trade(trade), entries=True)
        assert found["role"] == role
        assert "transport" not in receipt(found, 0)
        assert "carr" not in repr([found["custody"], found["your_turn"], found["waiting_for"]])


async def test_two_swap_offers_that_each_want_the_others_goods_can_be_traded(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    jam = await ann.list(**JAM, price=FREE, swap=FOR_EGGS)
    for_jam = [{"category": "food/jam", "unit": "H87", "amount": 1}]
    eggs = await ben.list(**EGGS, price=FREE, swap=for_jam)
    await eventually(lambda: ben.has_lot(jam) and ann.has_lot(eggs))
    trade = (await ben.participant.trading.trade_service.propose(jam, 1, given=[(eggs, 6)])).id
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(trade)
    await all_see(trade, TradeState.CONFIRMED, ann, ben)


@pytest.mark.slow
async def test_a_half_completed_swap_is_disputed_and_shows_one_party_holding_both_items(
    lane: Street,
) -> None:
    ann, ben, jam, _, trade = await swapping(lane)
    await ben.participant.trading.trade_service.handover(trade, ann.code(trade), None)
    await ann.wait_for_trade(trade, TradeState.IN_CUSTODY)
    lane.pass_time((HANDOVER_WITHIN_S + DISPUTE_WITHIN_S) * 1000 + HOUR_MS, ann, ben)
    await all_see(trade, TradeState.DISPUTED, ben)
    assert [
        held.holder for held in custody_of(ben.participant.trading.trade_service.trade(trade))
    ] == [1, 1]
    # The jam is available again, and everyone can see the debt.
    await eventually(lambda: stock(ann, jam) == (2, 0))


@pytest.mark.slow
async def test_the_pickup_code_for_one_swapped_item_is_not_a_return_code_for_the_other(
    lane: Street,
) -> None:
    ann, ben, _, _, trade = await swapping(lane)
    learnt = ann.code(trade)
    await ben.participant.trading.trade_service.handover(trade, learnt, None)
    await ann.wait_for_trade(trade, TradeState.IN_CUSTODY)
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    await eventually(
        lambda: ben.participant.trading.trade_service.trade(trade).legs[0].handover is not None
    )
    with pytest.raises(RefusedError, match="right return code"):
        await ben.participant.trading.trade_service.give_back(trade, learnt)


async def test_a_swap_on_other_terms_than_the_offer_asks_for_is_charged_at_the_listed_price(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    jam = await ann.list(**JAM, price=PRICED, swap=FOR_EGGS)
    eggs = await ben.list(**EGGS, price=FREE)
    await eventually(lambda: ben.has_lot(jam) and ann.has_lot(eggs))
    trade = await ben.participant.trading.trade_service.propose(jam, 1, given=[(eggs, 3)])
    await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(trade.id)
    await all_see(trade.id, TradeState.CONFIRMED, ann, ben)
    assert owed_minor(ann.participant.chains, trade, trade.legs[0]) == 300


@pytest.mark.slow
async def test_an_offer_that_is_swap_only_cannot_be_taken_without_giving_an_item(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    await ann.vouch(ben)
    jam = await ann.list(**JAM, price=FREE, swap=FOR_EGGS)
    eggs = await ben.list(**EGGS, price=FREE)
    await eventually(lambda: ben.has_lot(jam) and ann.has_lot(eggs))
    propose = ben.participant.trading.trade_service.propose
    with pytest.raises(RefusedError, match="isn't free"):
        await propose(jam, 1)
    with monkeypatch.context() as lax:  # as a custom client would
        lax.setattr("passby.node.trade.trade_service.is_swapped_only", lambda _price, _swap: False)
        taken = await propose(jam, 1)
    await ann.wait_for_trade(taken.id, TradeState.PROPOSED)
    with pytest.raises(RefusedError, match="offers nothing in exchange"):
        await ann.participant.trading.trade_service.accept(taken.id)
    await ann.participant.trading.trade_service.cancel(taken.id)
    swapped = await propose(jam, 1, given=[(eggs, 6)])
    await ann.wait_for_trade(swapped.id, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(swapped.id)
    await all_see(swapped.id, TradeState.CONFIRMED, ann, ben)
    # If the seller chooses to give it away, the buyer is told so.
    record = ann.participant.chains.reader.record(jam)
    assert record is not None
    until_ms = lane.clock() + HOUR_MS
    ann.participant.trading.quotes.quote(record, record, 1, 0, until_ms, None, to=ben.author)
    promised = await propose(jam, 1, quoted_minor=0)
    await all_see(promised.id, TradeState.CONFIRMED, ann, ben)


async def test_invalid_combinations_of_listings_are_refused(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lots = [await ann.list(amount=10) for _ in range(7)]
    mine = [await ben.list(amount=10) for _ in range(2)]
    await eventually(lambda: all(map(ben.has_lot, lots)))
    propose = ben.participant.trading.trade_service.propose
    with pytest.raises(UsageError, match="twice"):
        await propose(lots[0], 5, more=[(lots[0], 5)])
    with pytest.raises(UsageError, match="at most 6"):
        await propose(lots[0], None, more=[(lot, None) for lot in lots[1:]])
    with pytest.raises(UsageError, match="one item for another"):
        await propose(lots[0], None, given=[(lot, None) for lot in mine])
    with pytest.raises(RefusedError, match="one of your own offers"):
        await propose(lots[0], None, given=[(lots[1], None)])
