"""Deliveries with a seller, one or two carriers and a buyer, each on its own node."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
from tests.node.delivery import ACROSS, CARGO_SPACE, HOUR_MS, Delivery
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import BRAKE_FLUID, HOME, Street, street

from passby.geo.cells import cell_text
from passby.node.api.lots import LotsJson
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.trade import TradeState
from passby.protocol.trade_model import custody_of


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


@pytest.mark.slow
async def test_goods_pass_from_seller_to_carrier_to_buyer_and_each_leg_is_paid(
    lane: Street,
) -> None:
    delivery = await Delivery.confirmed(lane)
    ann, ben, cyd = delivery.all
    await delivery.wait_for_stock(goods=(473, 473), room=(4527, 473))
    assert ann.participant.trading.trade_service.code(delivery.trade()) is None
    assert ben.code(delivery.id) != cyd.code(delivery.id)
    with pytest.raises(RefusedError, match="isn't the recipient's pickup code"):
        await ann.participant.trading.trade_service.handover(
            delivery.id, ben.code(delivery.id), None
        )
    with pytest.raises(RefusedError, match="has not handed over"):
        await cyd.participant.trading.trade_service.handover(
            delivery.id, ben.code(delivery.id), None
        )
    await ann.participant.trading.trade_service.handover(delivery.id, cyd.code(delivery.id), None)
    await delivery.wait_for_state(TradeState.IN_CUSTODY)
    (held,) = custody_of(delivery.trade())
    assert held.holder == 2
    assert not held.is_back
    await cyd.participant.trading.trade_service.handover(delivery.id, ben.code(delivery.id), None)
    await eventually(lambda: custody_of(delivery.trade())[0].holder == 0)
    await ben.participant.trading.trade_service.receive(delivery.id, None)
    await delivery.wait_for_state(TradeState.DELIVERED)
    await ann.participant.trading.trade_service.paid(delivery.id, None)
    await delivery.wait_for_state(TradeState.DELIVERED)
    await cyd.participant.trading.trade_service.paid(delivery.id, None)
    await delivery.wait_for_state(TradeState.SETTLED)
    assert [leg["total_minor"] for leg in delivery.shown(ben)["legs"]] == [200, 100]
    await delivery.wait_for_stock(goods=(473, 0), room=(4527, 0))


@pytest.mark.slow
async def test_the_received_amount_is_not_inferred_from_the_carriers_capacity(
    lane: Street,
) -> None:
    seats = {"unit": "H87", "amount": 2, "price": BRAKE_FLUID["price"] | {"per_amount": 1}}
    delivery = await Delivery.confirmed(lane, **seats)
    ann, ben, cyd = delivery.all
    await ann.participant.trading.trade_service.handover(delivery.id, cyd.code(delivery.id), None)
    await delivery.wait_for_state(TradeState.IN_CUSTODY)
    delivery.pass_time(3 * HOUR_MS)
    with pytest.raises(UsageError, match="hasn't recorded how much"):
        await ben.participant.trading.trade_service.receive(delivery.id, None)
    await ben.participant.trading.trade_service.receive(delivery.id, 473)


@pytest.mark.slow
async def test_goods_can_go_through_two_carriers(lane: Street) -> None:
    ann, ben, cyd, dan = await lane.start_connected("ann", "ben", "cyd", "dan")
    goods = await ann.list()
    rooms = [
        await cyd.list(**CARGO_SPACE),
        await dan.list(**(CARGO_SPACE | {"unit": "H87", "amount": 2})),
    ]
    everybody = (ann, ben, cyd, dan)
    for household in everybody:
        await eventually(lambda it=household: all(map(it.has_lot, (goods, *rooms))))
    desk = ben.participant.trading.trade_service
    trade = await desk.propose(goods, 400, carriers=[(rooms[0], None), (rooms[1], None)])
    assert [leg.amount for leg in trade.legs] == [400, 400, 1]
    for household in (ann, cyd, dan):
        await household.wait_for_trade(trade.id, TradeState.PROPOSED)
        await household.participant.trading.trade_service.accept(trade.id)
    for household in everybody:
        await household.wait_for_trade(trade.id, TradeState.CONFIRMED)
    for giver, receiver, number in ((ann, cyd, 1), (cyd, dan, 2), (dan, ben, 3)):
        await giver.participant.trading.trade_service.handover(
            trade.id, receiver.code(trade.id), None
        )
        for household in everybody:
            await eventually(
                lambda it=household, number=number: (
                    it.participant.trading.trade_service.trade(trade.id).legs[number - 1].handover
                )
            )
    await desk.receive(trade.id, None)
    for household in (ann, cyd, dan):
        await household.wait_for_trade(trade.id, TradeState.DELIVERED)
    for household in (ann, cyd, dan):
        await household.participant.trading.trade_service.paid(trade.id, None)
    settled = await ben.wait_for_trade(trade.id, TradeState.SETTLED)
    assert settled.legs[2].handover is not None
    assert settled.legs[2].handover.body.facts[1] == 400


# --- one failed leg fails the trade -----------------------------------------------------


@pytest.mark.slow
async def test_stock_is_released_if_the_carrier_declines(lane: Street) -> None:
    delivery = await Delivery.proposed(lane)
    await delivery.ann.participant.trading.trade_service.accept(delivery.id)
    await delivery.cyd.participant.trading.trade_service.cancel(delivery.id, "The car is broken.")
    await delivery.wait_for_state(TradeState.DECLINED)
    await delivery.wait_for_stock(goods=(946, 0), room=(5000, 0))


@pytest.mark.slow
async def test_stock_is_released_if_the_carrier_never_responds(lane: Street) -> None:
    delivery = await Delivery.proposed(lane)
    await delivery.ann.participant.trading.trade_service.accept(delivery.id)
    await delivery.cyd.stop()
    lane.pass_time(2 * HOUR_MS, delivery.ann, delivery.ben)
    await delivery.ben.wait_for_trade(delivery.id, TradeState.LAPSED)
    await eventually(lambda: delivery.ann.remaining(delivery.goods) == 946)


@pytest.mark.slow
async def test_a_carrier_no_show_releases_the_stock_and_the_capacity(
    lane: Street,
) -> None:
    delivery = await Delivery.confirmed(lane)
    delivery.pass_time(5 * HOUR_MS)
    await delivery.wait_for_state(TradeState.NO_SHOW)
    await delivery.wait_for_stock(goods=(946, 0), room=(5000, 0))


# --- in transit -------------------------------------------------------------------------


@pytest.mark.slow
async def test_a_carrier_can_return_undelivered_goods_and_the_seller_can_restock_them(
    lane: Street,
) -> None:
    delivery = await Delivery.under_way(lane)
    ann, ben, cyd = delivery.all
    code = ann.participant.trading.trade_service.return_code(delivery.trade())
    assert code is not None
    assert ben.participant.trading.trade_service.return_code(delivery.trade()) is None
    with pytest.raises(RefusedError, match="isn't the right return code"):
        await cyd.participant.trading.trade_service.give_back(delivery.id, ben.code(delivery.id))
    with pytest.raises(RefusedError, match="nothing from this trade to return"):
        await ben.participant.trading.trade_service.give_back(delivery.id, code)
    await cyd.participant.trading.trade_service.give_back(delivery.id, code)
    await delivery.wait_for_state(TradeState.RETURNED)
    await delivery.wait_for_stock(goods=(473, 0), room=(5000, 0))
    assert "back with ann" in delivery.shown(ben)["custody"][0]["words"]
    with pytest.raises(RefusedError, match="returned amount is 473, not 474"):
        await ann.participant.trading.trade_service.put_back(delivery.id, 474)
    await ann.participant.trading.trade_service.put_back(delivery.id, None)
    await delivery.wait_for_stock(goods=(946, 0), room=(5000, 0))
    with pytest.raises(RefusedError, match="has been returned to you"):
        await ann.participant.trading.trade_service.put_back(delivery.id, None)
    await delivery.wait_for_state(TradeState.RETURNED)


@pytest.mark.slow
async def test_each_party_sees_whose_turn_it_is_and_where_the_goods_are(lane: Street) -> None:
    delivery = await Delivery.confirmed(lane)
    ann, ben, cyd = delivery.all
    told = delivery.shown(ann)
    assert told["role"] == "lister"
    assert told["custody"][0]["words"] == "with ann (the seller)"
    assert [turn["words"] for turn in told["your_turn"]] == [
        "to hand over to cyd, who will transport it"
    ]
    assert [(w["name"], w["words"]) for w in delivery.shown(ben)["waiting_for"]] == [
        ("ann", "to hand over to cyd, who will transport it")
    ]
    await ann.participant.trading.trade_service.handover(delivery.id, cyd.code(delivery.id), None)
    await delivery.wait_for_state(TradeState.IN_CUSTODY)
    told = delivery.shown(cyd)
    assert told["role"] == "carrier"
    assert told["custody"][0]["words"] == "with cyd (in transit)"
    assert told["custody"][0]["holder"] == cyd.author.hex()
    assert {turn["words"] for turn in told["your_turn"]} == {
        "to hand over to ben",
        "to confirm receipt",
        "to return it to ann, if nobody takes it",
    }
    assert delivery.shown(ann)["return_code"] is not None


# --- refused proposals ----------------------------------------------------------------------


async def test_a_carrier_needs_a_transport_offer_with_enough_capacity(lane: Street) -> None:
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    goods, more = await ann.list(), await cyd.list(name="Oil")
    small = await cyd.list(**(CARGO_SPACE | {"amount": 100}))
    heavy = await cyd.list(**(CARGO_SPACE | {"unit": "GRM"}))
    own = await ann.list(**CARGO_SPACE)
    await eventually(lambda: all(map(ben.has_lot, (goods, more, small, heavy, own))))
    desk = ben.participant.trading.trade_service
    with pytest.raises(RefusedError, match="not an offer of transport"):
        await desk.propose(goods, 473, carriers=[(more, None)])
    with pytest.raises(RefusedError, match="Only 100 ml left"):
        await desk.propose(goods, 473, carriers=[(small, None)])
    with pytest.raises(UsageError, match="measured in ml, but the cargo space in g"):
        await desk.propose(goods, 473, carriers=[(heavy, None)])
    with pytest.raises(RefusedError, match="can't appear twice"):
        await desk.propose(goods, 473, carriers=[(own, None)])
    trade = await desk.propose(goods, 473, carriers=[(heavy, 450)])
    assert [leg.amount for leg in trade.legs] == [473, 450]


async def test_a_carrier_that_leaves_before_the_goods_are_ready_is_refused(
    lane: Street,
) -> None:
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    now_ms = lane.clock()
    late = {"from_ms": now_ms + 8 * HOUR_MS, "until_ms": now_ms + 9 * HOUR_MS}
    soon = {"from_ms": now_ms + HOUR_MS, "until_ms": now_ms + 2 * HOUR_MS}
    goods, room = await ann.list(window=late), await cyd.list(**CARGO_SPACE, window=soon)
    await eventually(lambda: ben.has_lot(goods) and ben.has_lot(room))
    with pytest.raises(RefusedError, match="until after the carrier has left"):
        await ben.participant.trading.trade_service.propose(goods, 473, carriers=[(room, None)])


async def test_a_transport_offer_is_listed_with_its_destination(lane: Street) -> None:
    cyd = await lane.open("cyd")
    lot = await cyd.list(**CARGO_SPACE)
    node = cyd.participant
    shown = LotsJson(node)
    found = node.market.offers.get(lot)
    assert found is not None
    assert shown.lot(found)["carry_to"] == ACROSS
    assert shown.lot(found)["cell"] == cell_text(HOME)
