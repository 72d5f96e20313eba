"""The units shown in the history, evidence and receipt of a trade delivered by a carrier."""

from __future__ import annotations

from functools import partial

import pytest
from tests.node.delivery import CARGO_SPACE, Delivery
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import street

from passby.node.cli.trades import evidence_lines
from passby.node.features.data_export.trade_receipt import receipt
from passby.protocol.trade import TradeState

pytestmark = pytest.mark.slow


async def test_delivered_goods_are_shown_in_the_sellers_unit_and_not_the_carriers() -> None:
    """The seller offers millilitres, while the carrier measures cargo space in grams."""
    async with street(MemoryNetworkFactory()) as lane:
        ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
        goods = await ann.list()
        room = await cyd.list(**(CARGO_SPACE | {"unit": "GRM"}))
        await eventually(lambda: ben.has_lot(goods) and ben.has_lot(room))
        await eventually(lambda: ann.has_lot(room) and cyd.has_lot(goods))
        delivery = Delivery(lane, ann, ben, cyd)
        desk = ben.participant.trading.trade_service
        delivery.id = (await desk.propose(goods, 473, carriers=[(room, 450)])).id
        for household in (ann, cyd):
            await household.wait_for_trade(delivery.id, TradeState.PROPOSED)
            await household.participant.trading.trade_service.accept(delivery.id)
        await delivery.wait_for_state(TradeState.CONFIRMED)
        for giver, receiver in ((ann, cyd), (cyd, ben)):
            code = receiver.code(delivery.id)
            await giver.participant.trading.trade_service.handover(delivery.id, code, None)
            await delivery.wait_for_state(TradeState.IN_CUSTODY)
            await eventually(partial(has_goods, delivery, receiver.name))
        for amount, words in (
            (400, "ben received 400 ml of the goods"),
            (None, "ben received the goods"),
        ):
            await desk.receive(delivery.id, amount)
            shown = delivery.shown(ben)
            assert words in [entry["words"] for entry in shown["entries"]]
        assert "received 473 ml" in "\n".join(evidence_lines(shown | {"talk": []}))
        page = receipt(shown, lane.clock())
        assert "450 g" in page
        assert "473 g" not in page


def has_goods(delivery: Delivery, who: str) -> bool:
    return f"with {who}" in delivery.shown(delivery.ben)["custody"][0]["words"]
