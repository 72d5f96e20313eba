"""Services, seats and loans are traded by the same rules as goods."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import click
import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.node.api.trade_json import awaits_person, shown_trade
from passby.node.cli.framework import Session
from passby.node.cli.render_trades import trade_lines
from passby.node.clock import machine_clock
from passby.node.trade.swaps import swaps
from passby.node.trust.reputation import rate, ratings_of
from passby.protocol.errors import RefusedError
from passby.protocol.trade import TradeState

HOUR_MS = 3_600_000


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def agreed(lister: Household, taker: Household, lot: bytes, amount: int) -> bytes:
    await eventually(lambda: taker.has_lot(lot))
    trade = (await taker.participant.trading.trade_service.propose(lot, amount)).id
    await lister.wait_for_trade(trade, TradeState.PROPOSED)
    await lister.participant.trading.trade_service.accept(trade)
    for household in (lister, taker):
        await household.wait_for_trade(trade, TradeState.CONFIRMED)
    return trade


async def fulfilled(lister: Household, taker: Household, trade: bytes) -> None:
    await lister.participant.trading.trade_service.handover(trade, taker.code(trade), None)
    await taker.wait_for_trade(trade, TradeState.IN_CUSTODY)
    await taker.participant.trading.trade_service.receive(trade, None)
    await lister.wait_for_trade(trade, TradeState.DELIVERED)
    await lister.participant.trading.trade_service.paid(trade, None)
    for household in (lister, taker):
        await household.wait_for_trade(trade, TradeState.SETTLED)


@pytest.mark.slow
async def test_a_service_is_booked_by_the_hour_and_only_within_its_time_window(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    now_ms = machine_clock()
    window = {"from_ms": now_ms + HOUR_MS, "until_ms": now_ms + 5 * HOUR_MS}
    hours: dict[str, Any] = {
        "name": "Plumber",
        "category": "services/plumber",
        "unit": "MIN",
        "price": {"minor": 6000, "per_amount": 60, "currency": "EUR"},
        "window": window,
    }
    lot = await ann.list(**hours, amount=240, minimum=60, step=30)
    asked = await ben.list(**hours, side="request", amount=100)
    later = {"from_ms": now_ms + 6 * HOUR_MS, "until_ms": now_ms + 7 * HOUR_MS}
    too_late = await ben.list(**hours | {"window": later}, side="request", amount=100)
    await eventually(lambda: ben.has_lot(lot))
    (match,) = ben.participant.market.matches(asked, 5)
    assert (match.offer.id, match.amount, match.total_minor) == (lot, 90, 9000)
    assert (match.handover.from_ms, match.handover.until_ms) == tuple(window.values())
    assert ben.participant.market.matches(too_late, 5) == []
    trade = await agreed(ann, ben, lot, match.amount)
    await eventually(lambda: ben.remaining(lot) == 150)
    await fulfilled(ann, ben, trade)


@pytest.mark.slow
async def test_seats_go_to_several_buyers_until_the_car_is_full(lane: Street) -> None:
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    lot = await ann.list(
        name="To Utrecht",
        category="rides",
        unit="IE",
        amount=3,
        price={"minor": 500, "per_amount": 1, "currency": "EUR"},
    )
    for taker, seats, left in ((ben, 2, 1), (cyd, 1, 0)):
        await agreed(ann, taker, lot, seats)
        stock = ann.participant.chains.reader.lot(lot)
        assert stock is not None
        assert stock.remaining == left


@pytest.mark.slow
async def test_a_lent_tool_is_returned_by_a_second_handover_and_is_available_again(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list(
        name="Drill",
        category="tools/drill",
        unit="H87",
        amount=1,
        price={"minor": 500, "per_amount": 1, "currency": "EUR"},
        lent_s=24 * 3600,
    )
    trade = await agreed(ann, ben, lot, 1)
    await fulfilled(ann, ben, trade)
    desk = ann.participant.trading.trade_service
    code = desk.return_code(desk.trade(trade))
    assert code is not None, "the words of the return are there while it is out"
    assert (
        ben.participant.trading.trade_service.return_code(
            ben.participant.trading.trade_service.trade(trade)
        )
        is None
    )
    # Settled, but open for both until it is returned, and for the lender until it is restocked.
    for household in (ann, ben):
        assert [each.id for each in household.participant.trading.trade_service.open_trades()] == [
            trade
        ]
    await ben.participant.trading.trade_service.give_back(trade, code)
    for household in (ann, ben):
        await household.wait_for_trade(trade, TradeState.RETURNED)
    await eventually(lambda: ben.participant.trading.trade_service.open_trades() == [])
    assert [each.id for each in desk.open_trades()] == [trade]
    await desk.put_back(trade, None)
    await eventually(lambda: desk.open_trades() == [])
    await eventually(lambda: ben.remaining(lot) == 1)
    await rate(ben.participant.chains, ben.participant.trading.trade_service.trade(trade), 5, None)
    await eventually(lambda: len(ratings_of(ann.participant.chains, desk.trade(trade))) == 1)
    # A loan that was paid and returned counts as a fulfilled trade for both parties.
    for one, other in ((ann, ben), (ben, ann)):
        await eventually(
            lambda one=one, other=other: one.participant.reputations.trust == {other.author: 1.0}
        )


@pytest.mark.slow
async def test_a_loan_fee_can_be_confirmed_after_the_return(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list(name="Drill", category="tools/drill", unit="H87", amount=1, lent_s=3600)
    trade = await agreed(ann, ben, lot, 1)
    desk = ann.participant.trading.trade_service
    await desk.handover(trade, ben.code(trade), None)
    await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)
    await ben.participant.trading.trade_service.receive(trade, None)
    await ann.wait_for_trade(trade, TradeState.DELIVERED)
    code = desk.return_code(desk.trade(trade))
    assert code is not None
    await ben.participant.trading.trade_service.give_back(trade, code)
    await ann.wait_for_trade(trade, TradeState.RETURNED)
    await desk.put_back(trade, None)
    await eventually(lambda: awaits_person(ann.participant, desk.trade(trade)))
    with pytest.raises(RefusedError, match="only the recipient can confirm"):
        await desk.receive(trade, None)
    (turn,) = shown_trade(ann.participant, desk.trade(trade))["your_turn"]
    assert turn["command"] == f"passby receive {trade.hex()[:8]} --money"
    assert [each.id for each in desk.open_trades()] == [trade]
    await desk.paid(trade, None)
    await eventually(lambda: desk.open_trades() == [])
    assert shown_trade(ann.participant, desk.trade(trade))["fulfilled"]


@pytest.mark.slow
async def test_a_sale_has_no_return_code(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    trade = await agreed(ann, ben, lot, 946)
    await fulfilled(ann, ben, trade)
    desk = ann.participant.trading.trade_service
    assert desk.return_code(desk.trade(trade)) is None
    assert desk.open_trades() == []


async def test_only_offers_that_ask_for_each_other_match_as_a_swap(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    free = {"minor": 0, "per_amount": 1, "currency": "EUR"}
    jam: dict[str, Any] = {"name": "Jam", "category": "food/jam", "unit": "H87", "price": free}
    eggs = jam | {"name": "Eggs", "category": "food/eggs", "amount": 12}
    for_eggs = [{"category": "food/eggs", "unit": "H87", "amount": 6}]
    for_jam = [{"category": "food", "unit": "H87", "amount": 1}]
    own = await ann.list(**jam, amount=2, swap=for_eggs)
    await ann.list(**jam, amount=2)
    wanting = await ben.list(**eggs, swap=for_jam)
    plain = await ben.list(**eggs)
    dear = await ben.list(**eggs, swap=[{"category": "food/jam", "unit": "H87", "amount": 3}])
    await eventually(lambda: all(map(ann.has_lot, (wanting, plain, dear))))
    (swap,) = swaps(ann.participant.chains, ann.participant.market, 10)
    assert (swap.own.id, swap.other.id, swap.gives, swap.gets) == (own, wanting, 1, 6)
    await eventually(lambda: ben.has_lot(own))
    (mirrored,) = swaps(ben.participant.chains, ben.participant.market, 10)
    assert (mirrored.own.id, mirrored.gives, mirrored.gets) == (wanting, 6, 1)


async def test_free_offers_are_paired_for_a_swap_if_each_title_implies_what_the_other_wants(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    piece = {"unit": "H87", "category": "other", "amount": 6}
    for_jam = [{"category": "food/jam", "unit": "H87", "amount": 1}]
    for_eggs = [{"category": "food/eggs", "unit": "H87", "amount": 6}]
    free, dear = ({"minor": minor, "per_amount": 1, "currency": "EUR"} for minor in (0, 100))
    own = await ann.list(**piece, name="Marmelade", price=free, swap=for_eggs)
    eggs = await ben.list(**piece, name="Eier", price=free, swap=for_jam)
    others = [
        await ben.list(**piece, name="Eier", price=dear, swap=for_jam),
        await ben.list(**piece, name="Drill", price=free, swap=for_jam),
    ]
    await eventually(lambda: all(map(ann.has_lot, (eggs, *others))))
    (swap,) = swaps(ann.participant.chains, ann.participant.market, 10)
    assert (swap.own.id, swap.other.id) == (own, eggs)


@pytest.mark.slow
async def test_a_swaps_pickup_code_is_not_accepted_as_a_return_code(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    jam = await ann.list(name="Jam", category="food/jam")
    eggs = await ben.list(name="Eggs", category="food/eggs")
    await eventually(lambda: ann.has_lot(eggs) and ben.has_lot(jam))
    trade = (
        await ben.participant.trading.trade_service.propose(jam, None, given=[(eggs, None)])
    ).id
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    # The party that proposed the swap has nothing left to accept.
    assert not awaits_person(ben.participant, ben.participant.trading.trade_service.trade(trade))
    await ann.participant.trading.trade_service.accept(trade)
    for household in (ann, ben):
        await household.wait_for_trade(trade, TradeState.CONFIRMED)
    await ben.participant.trading.trade_service.handover(trade, ann.code(trade), None)
    await ann.wait_for_trade(trade, TradeState.IN_CUSTODY)
    with pytest.raises(RefusedError, match="isn't the right return code"):
        await ann.participant.trading.trade_service.give_back(trade, ben.code(trade))
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)


@pytest.mark.slow
async def test_a_missed_pickup_is_shown_as_not_picked_up_and_requires_no_action(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await agreed(ann, ben, await ann.list(), 473)
    lane.pass_time(15 * 24 * HOUR_MS, ann, ben)
    node = ben.participant
    await eventually(lambda: node.trading.trade_service.trade(trade).legs[0].release is not None)
    found = node.trading.trade_service.trade(trade)
    shown = shown_trade(node, found)
    assert not awaits_person(node, found)
    assert shown["code"] is None
    assert shown_trade(ann.participant, found)["waiting_for"] == []
    words = click.unstyle("\n".join(trade_lines(Session(None, as_json=False), shown)))
    assert "Not picked up: Brake fluid DOT 4" in words
    assert "no longer reserved" in words
    assert f"optional passby receive {trade.hex()[:8]} --amount AMOUNT" in " ".join(words.split())
    assert "your turn" not in words
