"""A delivery scenario with a seller (Ann), a carrier (Cyd) and a buyer (Ben)."""

from __future__ import annotations

from typing import Any

from tests.node.networks import eventually
from tests.node.street import MINUTE_MS, Household, Street

from passby.geo.cells import cell_at, cell_text
from passby.node.api.trade_json import shown_trade
from passby.protocol.trade import Trade, TradeState

HOUR_MS = 60 * MINUTE_MS
ACROSS = cell_text(cell_at(52.35, 4.95))
CARGO_SPACE: dict[str, Any] = {
    "name": "Room in the car",
    "category": "carriage",
    "unit": "MLT",
    "amount": 5000,
    "price": {"minor": 100, "per_amount": 473, "currency": "EUR"},
    "carry_to": ACROSS,
}


class Delivery:
    """A trade in which a carrier (Cyd) delivers goods from a seller (Ann) to a buyer (Ben)."""

    def __init__(self, lane: Street, ann: Household, ben: Household, cyd: Household) -> None:
        self.lane = lane
        self.ann, self.ben, self.cyd = ann, ben, cyd
        self.all = (ann, ben, cyd)
        self.goods = b""
        self.room = b""
        self.id = b""

    @classmethod
    async def proposed(cls, lane: Street, **room: Any) -> Delivery:
        found = cls(lane, *await lane.start_connected("ann", "ben", "cyd"))
        ann, ben, cyd = found.all
        found.goods, found.room = await ann.list(), await cyd.list(**(CARGO_SPACE | room))
        await eventually(lambda: ben.has_lot(found.goods) and ben.has_lot(found.room))
        await eventually(lambda: ann.has_lot(found.room) and cyd.has_lot(found.goods))
        trade = await ben.participant.trading.trade_service.propose(
            found.goods,
            473,
            carriers=[(found.room, None)],
            handover_until_ms=lane.clock() + 2 * HOUR_MS,
        )
        found.id = trade.id
        for household in (ann, cyd):
            await household.wait_for_trade(trade.id, TradeState.PROPOSED)
        return found

    @classmethod
    async def confirmed(cls, lane: Street, **room: Any) -> Delivery:
        found = await cls.proposed(lane, **room)
        for household in (found.ann, found.cyd):
            await household.participant.trading.trade_service.accept(found.id)
        await found.wait_for_state(TradeState.CONFIRMED)
        return found

    @classmethod
    async def under_way(cls, lane: Street) -> Delivery:
        """Return a delivery in which the carrier has picked up the goods."""
        found = await cls.confirmed(lane)
        await found.ann.participant.trading.trade_service.handover(
            found.id, found.cyd.code(found.id), None
        )
        await found.wait_for_state(TradeState.IN_CUSTODY)
        return found

    async def wait_for_state(self, state: TradeState) -> None:
        for household in self.all:
            assert not (await household.wait_for_trade(self.id, state)).faults

    def pass_time(self, ms: int) -> None:
        self.lane.pass_time(ms, *self.all)

    def trade(self) -> Trade:
        return self.ben.participant.trading.trade_service.trade(self.id)

    def shown(self, household: Household) -> dict[str, Any]:
        node = household.participant
        return shown_trade(
            node, household.participant.trading.trade_service.trade(self.id), entries=True
        )

    async def wait_for_stock(self, goods: tuple[int, int], room: tuple[int, int]) -> None:
        """Wait until every node sees this (remaining, reserved) for the goods and cargo space."""
        for household in self.all:
            reader = household.participant.chains.reader
            for lot, wanted in ((self.goods, goods), (self.room, room)):

                def holds(
                    reader: Any = reader, lot: bytes = lot, wanted: tuple[int, int] = wanted
                ) -> bool:
                    stock = reader.lot(lot)
                    return stock is not None and (stock.remaining, stock.reserved) == wanted

                await eventually(holds)
