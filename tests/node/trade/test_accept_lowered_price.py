"""A buyer pays the lower price if the listing is reduced before the seller accepts."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any, Final

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.geo.cells import cell_at, cell_text
from passby.node.api.messages import MessagesApi
from passby.node.api.trades import StepBody, TradesApi
from passby.node.api.witnesses import WitnessesApi
from passby.node.storage.trade_queries import terms_in
from passby.node.trade.accept_lowered_price import LoweredPriceError
from passby.protocol.errors import RefusedError
from passby.protocol.trade import TradeState

PRICE: Final = {"minor": 1500, "per_amount": 1, "currency": "EUR"}


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def request_then_edit(ann: Household, ben: Household, **changes: Any) -> tuple[bytes, bytes]:
    """Have Ben request Ann's €15 offer, then edit it. Return the new offer's and trade's ids."""
    lot = await ann.list(name="Curtains", unit="H87", amount=1, price=PRICE)
    await eventually(lambda: ben.has_lot(lot))
    trade = await ben.participant.trading.trade_service.propose(lot, 1)
    await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
    return await ann.participant.own_offers.change(lot, changes), trade.id


def amounts_owed(who: Household) -> list[int]:
    """Return the amount owed in each confirmed trade."""
    trades = [
        one
        for one in who.participant.trading.trade_service.trades()
        if one.state is TradeState.CONFIRMED
    ]
    terms = [terms_in(who.participant.chains, one) for one in trades]
    return [lot.total_minor for one in terms if one is not None for lot in one.lots]


def trades_of(who: Household) -> TradesApi:
    node = who.participant
    return TradesApi(node, MessagesApi(node), WitnessesApi(node))


@pytest.mark.slow
async def test_accepting_after_a_price_cut_trades_at_the_lower_price(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot, before = await request_then_edit(ann, ben, price={**PRICE, "minor": 1300})
    await eventually(lambda: ben.has_lot(lot))
    for _ in range(2):  # a second tap changes nothing
        with pytest.raises(LoweredPriceError):
            await ann.participant.trading.trade_service.accept(before)
    await eventually(lambda: amounts_owed(ann) == amounts_owed(ben) == [1300])
    taken_back = await ben.wait_for_trade(before, TradeState.CANCELLED)
    assert list(taken_back.called_off_freely(ben.participant.chains.sealed)) == []
    instead = ann.participant.trading.lowered_price_acceptor.instead_of(
        ann.participant.trading.trade_service.trade(before)
    )
    assert instead is not None
    assert instead.state is TradeState.CONFIRMED


@pytest.mark.slow
async def test_accepting_again_from_a_stale_page_changes_nothing(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot, before = await request_then_edit(ann, ben, price={**PRICE, "minor": 1300})
    await eventually(lambda: ben.has_lot(lot))
    with pytest.raises(LoweredPriceError):
        await ann.participant.trading.trade_service.accept(before)
    await eventually(lambda: amounts_owed(ann) == [1300])
    await ann.wait_for_trade(before, TradeState.CANCELLED)
    after = await trades_of(ann).step(before.hex(), "accept", StepBody())
    assert (after["id"] != before.hex(), after["state"]) == (True, "CONFIRMED")


async def test_accepting_a_withdrawn_request_fails_even_if_the_buyer_has_another_accepted_one(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list(name="Curtains", unit="H87", amount=1, price=PRICE)
    await eventually(lambda: ben.has_lot(lot))
    before, since = [await ben.participant.trading.trade_service.propose(lot, 1) for _ in range(2)]
    await ben.participant.trading.trade_service.cancel(before.id)
    await ann.wait_for_trade(before.id, TradeState.CANCELLED)
    await ann.wait_for_trade(since.id, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(since.id)
    with pytest.raises(RefusedError, match="has ended"):
        await trades_of(ann).step(before.id.hex(), "accept", StepBody())


@pytest.mark.slow
async def test_a_buyer_who_was_offline_also_pays_the_lower_price(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list(name="Curtains", unit="H87", amount=1, price=PRICE)
    await eventually(lambda: ben.has_lot(lot))
    before = await ben.participant.trading.trade_service.propose(lot, 1)
    await ann.wait_for_trade(before.id, TradeState.PROPOSED)
    await ben.stop()
    await ann.participant.own_offers.change(lot, {"price": {**PRICE, "minor": 1300}})
    with pytest.raises(LoweredPriceError):
        await ann.participant.trading.trade_service.accept(before.id)
    await ben.start()
    await ben.join(ann)
    await eventually(lambda: amounts_owed(ann) == amounts_owed(ben) == [1300])


@pytest.mark.slow
async def test_accepting_after_a_price_rise_keeps_the_requested_price(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    _, before = await request_then_edit(ann, ben, price={**PRICE, "minor": 2000})
    await ann.participant.trading.trade_service.accept(before)
    await eventually(lambda: amounts_owed(ben) == [1500])


@pytest.mark.slow
async def test_a_price_cut_needs_the_buyers_consent_if_the_pickup_location_changed_too(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    place = cell_text(cell_at(52.36, 4.91))
    lot, before = await request_then_edit(ann, ben, price={**PRICE, "minor": 1300}, cell=place)
    with pytest.raises(LoweredPriceError):
        await ann.participant.trading.trade_service.accept(before)
    await eventually(
        lambda: any(one.body.text is None for one in ben.participant.trading.quotes.open())  # type: ignore[union-attr]
    )
    assert ben.participant.trading.trade_service.trade(before).state is TradeState.PROPOSED
    assert amounts_owed(ben) == []
    await ben.participant.trading.trade_service.propose(lot, 1, quoted_minor=1300)
    await eventually(lambda: amounts_owed(ann) == [1300])
