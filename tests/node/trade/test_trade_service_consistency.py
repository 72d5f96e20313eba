"""In unusual trades, all parties reach the same state and the suggested CLI commands work."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
import trio
import trio.testing
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import MINUTE_MS, Household, Street, street

from passby.node.api.trade_json import shown_trade
from passby.node.cli.framework import Session
from passby.node.cli.render_trades import trade_row
from passby.node.participant import PrivateData
from passby.protocol.trade import TradeState

DAY_MS = 24 * 60 * MINUTE_MS
FREE = {"minor": 0, "per_amount": 1, "currency": "EUR"}
ONE: dict[str, Any] = {"category": "tools", "unit": "H87", "amount": 1, "price": FREE}
LENT: dict[str, Any] = ONE | {"lent_s": 2 * 24 * 3600}


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


def shown(household: Household, trade: bytes) -> dict[str, Any]:
    node = household.participant
    found: dict[str, Any] = shown_trade(node, node.trading.trade_service.trade(trade))
    return found


def commands(household: Household, trade: bytes) -> list[str]:
    return [turn["command"] for turn in shown(household, trade)["your_turn"]]


async def proposed(taker: Household, lister: Household, lot: bytes, **parts: Any) -> bytes:
    await eventually(lambda: taker.has_lot(lot))
    trade = (await taker.participant.trading.trade_service.propose(lot, None, **parts)).id
    await lister.wait_for_trade(trade, TradeState.PROPOSED)
    return trade


async def handed(giver: Household, taker: Household, trade: bytes) -> None:
    for household in (giver, taker):
        await household.wait_for_trade(trade, TradeState.CONFIRMED)
    await giver.participant.trading.trade_service.handover(trade, taker.code(trade), None)


@pytest.mark.slow
async def test_a_postponement_applies_even_if_its_acceptance_arrives_after_the_old_deadline(
    lane: Street, tmp_path: Path
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    ann.private = PrivateData(talk_path=tmp_path / "talk.json")
    await ann.restart(ben)
    lot = await ann.list(**ONE)
    soon_ms = lane.clock() + 60 * MINUTE_MS
    trade = await proposed(ben, ann, lot, handover_until_ms=soon_ms)
    await ann.participant.trading.trade_service.accept(trade)
    for household in (ann, ben):
        await household.wait_for_trade(trade, TradeState.CONFIRMED)
    later_ms = soon_ms + DAY_MS

    def ask(household: Household) -> None:
        days, desk = (
            household.participant.trading.rescheduler,
            household.participant.trading.trade_service,
        )
        days.ask(desk.trade(trade), later_ms, "Tomorrow?")

    ask(ann)
    await eventually(lambda: shown(ben, trade)["asked_later"])
    await ann.stop()
    ask(ben)
    lane.pass_time(2 * 60 * MINUTE_MS, ben)
    # Ann receives the acceptance only after her node has seen the first deadline pass.
    await ann.start()
    ann.participant.chains.clock_guard.accept()
    desk = ann.participant.trading.trade_service
    await desk._advance(trade)
    assert desk.trade(trade).legs[0].release is None
    await ann.join(ben)
    await eventually(lambda: shown(ann, trade)["put_off_until_ms"] == later_ms)
    await desk.handover(trade, ben.code(trade), None)
    await eventually(lambda: shown(ben, trade)["legs"][0]["handed_over"])
    await ben.participant.trading.trade_service.receive(trade, None)
    for household in (ann, ben):
        await household.wait_for_trade(trade, TradeState.SETTLED)


@pytest.mark.slow
async def test_an_unanswered_postponement_expires(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    soon_ms = lane.clock() + 60 * MINUTE_MS
    trade = await proposed(ben, ann, await ann.list(**ONE), handover_until_ms=soon_ms)
    await ann.participant.trading.trade_service.accept(trade)
    await ann.wait_for_trade(trade, TradeState.CONFIRMED)
    desk = ann.participant.trading.trade_service
    ann.participant.trading.rescheduler.ask(desk.trade(trade), soon_ms + DAY_MS, "Tomorrow?")
    lane.pass_time(2 * 60 * MINUTE_MS, ann, ben)
    await eventually(lambda: [one.id for one in desk.open_trades()] == [trade])
    lane.pass_time(DAY_MS, ann, ben)
    await eventually(lambda: desk.trade(trade).legs[0].release is not None)
    assert shown(ann, trade)["put_off_until_ms"] is None


@pytest.mark.slow
async def test_an_item_lent_in_a_swap_is_returned(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    hammer, saw = await ann.list(**ONE, name="Hammer"), await ben.list(**LENT, name="Saw")
    await eventually(lambda: ann.has_lot(saw))
    trade = await proposed(ben, ann, hammer, given=[(saw, None)], is_even=True)
    await ann.participant.trading.trade_service.accept(trade)
    await handed(ben, ann, trade)
    await eventually(lambda: shown(ann, trade)["legs"][1]["handed_over"])
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    await eventually(lambda: shown(ben, trade)["legs"][0]["handed_over"])
    await ben.participant.trading.trade_service.receive(trade, None)
    for household in (ann, ben):
        await household.wait_for_trade(trade, TradeState.SETTLED)
    assert f"passby return {trade.hex()[:8]} --code WORDS" in commands(ann, trade)
    desk = ben.participant.trading.trade_service
    code = desk.return_code(desk.trade(trade))
    assert code is not None
    await ann.participant.trading.trade_service.give_back(trade, code)
    await eventually(lambda: shown(ben, trade)["legs"][1]["returned"])
    await desk.put_back(trade, None)
    assert ben.remaining(saw) == 1


@pytest.mark.slow
async def test_a_swap_is_cancelled_once_the_item_offered_in_exchange_is_reserved_in_another_trade(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lamp, book = await ann.list(**ONE, name="Lamp"), await ben.list(**ONE, name="Book")
    await eventually(lambda: ann.has_lot(book))
    swap = await proposed(
        ben, ann, lamp, given=[(book, None)], is_even=True, respond_within_s=24 * 3600
    )
    plain = await proposed(ann, ben, book)
    await ben.participant.trading.trade_service.accept(plain)
    for household in (ann, ben):
        await household.wait_for_trade(plain, TradeState.CONFIRMED)
        await household.wait_for_trade(swap, TradeState.CANCELLED)
        assert commands(household, swap) == []
    assert ann.remaining(lamp) == 1


@pytest.mark.slow
async def test_a_swap_continues_after_the_offered_item_is_edited(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lamp, book = await ann.list(**ONE, name="Lamp"), await ben.list(**ONE, name="Book")
    await eventually(lambda: ann.has_lot(book))
    swap = await proposed(ben, ann, lamp, given=[(book, None)], is_even=True)
    await ben.participant.own_offers.change(book, {"text": "As new"})
    await ann.participant.trading.trade_service.accept(swap)
    for household in (ann, ben):
        await household.wait_for_trade(swap, TradeState.CONFIRMED)


@pytest.mark.slow
async def test_accept_is_not_suggested_once_part_of_a_request_is_unavailable(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    await ann.vouch(ben)
    can, pump = await ann.list(**ONE, name="Can"), await ann.list(**ONE, name="Pump")
    await eventually(lambda: ben.has_lot(pump))
    both = await proposed(ben, ann, can, more=[(pump, None)], respond_within_s=24 * 3600)
    alone = await proposed(ben, ann, pump)
    short_id = both.hex()[:8]
    assert {*commands(ann, both)} == {
        f"passby accept {short_id}",
        f"passby cancel {short_id}",
    }
    await ann.participant.trading.trade_service.accept(alone)
    await ann.wait_for_trade(alone, TradeState.CONFIRMED)
    assert not [line for line in commands(ann, both) if line == f"passby accept {both.hex()[:8]}"]


@pytest.mark.slow
async def test_a_sellers_trade_list_omits_the_goods_of_other_sellers_in_the_same_trade(
    lane: Street,
) -> None:
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    lamp, bike = await ann.list(**ONE, name="Lamp"), await cyd.list(**ONE, name="Bike")
    await eventually(lambda: ben.has_lot(bike) and ann.has_lot(bike))
    trade = await proposed(ben, ann, lamp, more=[(bike, None)])
    details = shown(ann, trade)
    assert {leg["name"] for leg in details["legs"]} == {"Lamp", "Bike"}
    row = trade_row(Session(None, as_json=False), details)
    _id, _state, title, _amount, price, *_rest = row
    assert (title, price) == ("Lamp", "free")
    assert not [cell for cell in row if "Bike" in cell]


async def lent_after_an_edit(ann: Household, ben: Household) -> tuple[bytes, bytes]:
    ladder = await ann.list(**LENT, name="Ladder")
    trade = await proposed(ben, ann, ladder, respond_within_s=24 * 3600)
    await ann.participant.own_offers.change(ladder, {"text": "Three metres"})
    await ann.participant.trading.trade_service.accept(trade)
    await handed(ann, ben, trade)
    await eventually(lambda: shown(ben, trade)["legs"][0]["handed_over"])
    return ladder, trade


async def bring_back(lister: Household, taker: Household, trade: bytes) -> None:
    desk = lister.participant.trading.trade_service
    code = desk.return_code(desk.trade(trade))
    assert code is not None
    await taker.participant.trading.trade_service.give_back(trade, code)
    await lister.wait_for_trade(trade, TradeState.RETURNED)


@pytest.mark.slow
async def test_an_item_returned_to_an_edited_offer_can_be_restocked(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    ladder, trade = await lent_after_an_edit(ann, ben)
    await ann.participant.own_offers.tidy()
    await bring_back(ann, ben, trade)
    assert commands(ann, trade) == [f"passby putback {trade.hex()[:8]}"]
    await ann.participant.trading.trade_service.put_back(trade, None)
    newest = ann.participant.own_offers.newest(ladder)
    assert ann.remaining(newest) == 1
    assert commands(ann, trade) == []
    await eventually(lambda: ben.remaining(newest) == 1)


@pytest.mark.slow
async def test_an_item_returned_after_its_offer_expired_is_relisted(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    ladder = await ann.list(**LENT, name="Ladder", until_ms=lane.clock() + DAY_MS)
    trade = await proposed(ben, ann, ladder)
    await ann.participant.trading.trade_service.accept(trade)
    await handed(ann, ben, trade)
    await eventually(lambda: shown(ben, trade)["legs"][0]["handed_over"])
    lane.pass_time(2 * DAY_MS, ann, ben)
    await bring_back(ann, ben, trade)
    await ann.participant.trading.trade_service.put_back(trade, None)
    newest = ann.participant.own_offers.newest(ladder)
    assert ann.remaining(newest) == 1
    assert ann.participant.market.lot(newest).until_ms > lane.clock()
    for household in (ann, ben):
        await eventually(lambda one=household: one.remaining(newest) == 1)
        (custody,) = shown(household, trade)["custody"]
        assert custody["words"].endswith("on offer again")


@pytest.mark.slow
async def test_a_strangers_second_request_can_be_waitlisted_until_their_first_trade_ends(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    can, pump = await ann.list(**ONE, name="Can"), await ann.list(**ONE, name="Pump")
    first, second = [await proposed(ben, ann, lot) for lot in (can, pump)]
    assert commands(ann, second)[0] == f"passby accept {second.hex()[:8]}"
    await ann.participant.trading.trade_service.accept(first)
    await ann.wait_for_trade(first, TradeState.CONFIRMED)
    assert commands(ann, second)[0] == f"passby accept {second.hex()[:8]} --queue"
    ann.participant.trading.waiting_list.add(ann.participant.trading.trade_service.trade(second))
    await ben.participant.trading.trade_service.cancel(first)
    await ann.wait_for_trade(second, TradeState.CONFIRMED)


async def test_cancelling_is_idempotent(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await proposed(ben, ann, await ann.list(**ONE))
    for _ in range(2):
        left = await ben.participant.trading.trade_service.cancel(trade)
        assert left.state is TradeState.CANCELLED
    await ann.wait_for_trade(trade, TradeState.CANCELLED)


@pytest.mark.slow
async def test_a_waitlisted_buyer_gets_the_item_after_the_offer_is_edited(lane: Street) -> None:
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    lamps = await ann.list(**ONE | {"amount": 2}, name="Lamp")
    second = await proposed(cyd, ann, lamps, respond_within_s=24 * 3600)
    await eventually(lambda: ben.has_lot(lamps))
    first = (await ben.participant.trading.trade_service.propose(lamps, 1)).id
    await ann.wait_for_trade(first, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(first)
    await ann.wait_for_trade(first, TradeState.CONFIRMED)
    assert commands(ann, second)[0] == f"passby accept {second.hex()[:8]} --queue"
    ann.participant.trading.waiting_list.add(ann.participant.trading.trade_service.trade(second))
    await ann.participant.own_offers.change(lamps, {"text": "Brass"})
    await ben.participant.trading.trade_service.cancel(first)
    for household in (ann, cyd):
        await household.wait_for_trade(second, TradeState.CONFIRMED)


@pytest.mark.slow
async def test_remaining_items_can_be_handed_over_after_one_was_returned(lane: Street) -> None:
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    can, pump = await ann.list(**ONE, name="Can"), await cyd.list(**ONE, name="Pump")
    await eventually(lambda: ben.has_lot(pump))
    trade = await proposed(ben, ann, can, more=[(pump, None)])
    await cyd.wait_for_trade(trade, TradeState.PROPOSED)
    for household in (ann, cyd):
        await household.participant.trading.trade_service.accept(trade)
    await handed(ann, ben, trade)
    await eventually(lambda: shown(ben, trade)["legs"][0]["handed_over"])
    desk = ann.participant.trading.trade_service
    code = desk.return_code(desk.trade(trade), also_kept=True)
    assert code is not None
    await ben.participant.trading.trade_service.give_back(trade, code)
    await cyd.wait_for_trade(trade, TradeState.RETURNED)
    assert f"passby handover {trade.hex()[:8]} --code WORDS" in commands(cyd, trade)
    await cyd.participant.trading.trade_service.handover(trade, ben.code(trade), None)


@pytest.mark.slow
async def test_each_of_two_lenders_has_its_own_return_code(lane: Street) -> None:
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    saw, drill = await ann.list(**LENT, name="Saw"), await cyd.list(**LENT, name="Drill")
    await eventually(lambda: ben.has_lot(drill))
    trade = await proposed(ben, ann, saw, more=[(drill, None)])
    await cyd.wait_for_trade(trade, TradeState.PROPOSED)
    givers = (ann, cyd)
    for giver in givers:
        await giver.participant.trading.trade_service.accept(trade)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    for number, giver in enumerate(givers):
        leg = shown(ben, trade)["legs"][number]
        await giver.wait_for_trade(
            trade, TradeState.CONFIRMED if giver is ann else TradeState.IN_CUSTODY
        )
        await giver.participant.trading.trade_service.handover(trade, leg["code"], None)
        await eventually(lambda at=number: shown(ben, trade)["legs"][at]["handed_over"])
    for number, giver in reversed([*enumerate(givers)]):
        desk = giver.participant.trading.trade_service
        code = desk.return_code(desk.trade(trade))
        assert code is not None
        await ben.participant.trading.trade_service.give_back(trade, code)
        await eventually(lambda at=number, one=giver: shown(one, trade)["legs"][at]["returned"])


@pytest.mark.slow
async def test_the_giver_is_asked_to_confirm_a_gift_received_without_a_handover(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    soon_ms = lane.clock() + 60 * MINUTE_MS
    lamp = await ann.list(**ONE, name="Lamp")
    trade = await proposed(ben, ann, lamp, handover_until_ms=soon_ms)
    await ann.participant.trading.trade_service.accept(trade)
    for household in (ann, ben):
        await household.wait_for_trade(trade, TradeState.CONFIRMED)
    lane.pass_time(2 * 60 * MINUTE_MS, ann, ben)
    await ben.participant.trading.trade_service.receive(trade, 1)
    await ann.wait_for_trade(trade, TradeState.DISPUTED)
    (turn,) = shown(ann, trade)["your_turn"]
    assert (turn["command"], turn["words"]) == (
        f"passby accept {trade.hex()[:8]}",
        "to confirm the delivery",
    )
    await ann.participant.trading.trade_service.accept(trade)
    for household in (ann, ben):
        await household.wait_for_trade(trade, TradeState.SETTLED)


@pytest.mark.slow
async def test_open_trades_stay_listed_after_the_clock_jumps_forward_and_back(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    asked = await proposed(ben, ann, await ann.list(**ONE, name="Lamp"))
    agreed = await proposed(ben, ann, await ann.list(**ONE, name="Book"))
    await ann.participant.trading.trade_service.accept(agreed)
    for household in (ann, ben):
        await household.wait_for_trade(agreed, TradeState.CONFIRMED)
    for ahead_ms in (20 * DAY_MS, -20 * DAY_MS):
        lane.clock.ahead_ms += ahead_ms
        for household in (ann, ben):
            household.check_deadlines()
        await trio.testing.wait_all_tasks_blocked(0.2)
    for household in (ann, ben):
        node = household.participant
        assert {one.id for one in node.trading.trade_service.open_trades()} == {asked, agreed}
        await eventually(lambda node=node: not node.trading.failed_trades.lately())  # type: ignore[misc]
