"""Attack 30: a seller commits to a trade, then revokes the device at an earlier seq."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
from tests.attacks.test_stolen_device import revoke_device
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.protocol.trade import TradeState

pytestmark = pytest.mark.slow


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def confirmed_trade(phone: Household, bo: Household) -> bytes:
    """Have `phone` list an item and accept Bo's request. Return the confirmed trade's id."""
    lot = await phone.list()
    await eventually(lambda: bo.has_lot(lot))
    trade = await bo.participant.trading.trade_service.propose(lot, 473)
    await phone.wait_for_trade(trade.id, TradeState.PROPOSED)
    await phone.participant.trading.trade_service.accept(trade.id)
    await bo.wait_for_trade(trade.id, TradeState.CONFIRMED)
    return trade.id


async def test_a_trade_stays_confirmed_for_the_buyer_after_the_seller_backdates_a_revocation(
    lane: Street,
) -> None:
    phone, bo = await lane.start_connected("phone", "bo")
    laptop = await lane.open("laptop", of=phone)
    await laptop.join(phone, bo)
    trade = await confirmed_trade(phone, bo)
    await revoke_device(phone, laptop, 2)
    await eventually(lambda: bo.participant.chains.is_closed(phone.author))
    await bo.wait_for_trade(trade, TradeState.CONFIRMED)


async def test_a_node_that_gets_a_backdated_revocation_first_still_stores_the_sellers_reservation(
    lane: Street,
) -> None:
    phone, bo = await lane.start_connected("phone", "bo")
    laptop = await lane.open("laptop", of=phone)
    await laptop.join(phone, bo)
    trade = await confirmed_trade(phone, bo)
    await revoke_device(phone, laptop, 2)
    reserve = next(
        record.entry
        for record in bo.participant.chains.reader.trade(trade)
        if record.entry.author == phone.author
    )
    cleo = await lane.open("cleo")
    # Sync first with the device that has the revocation, then with the buyer.
    await cleo.join(laptop)
    await eventually(lambda: cleo.participant.chains.is_closed(phone.author))
    await cleo.join(bo)
    await eventually(lambda: cleo.participant.chains.reader.record(reserve.id) is not None)
    lot = cleo.participant.chains.reader.lot(reserve.body.refs[1])
    assert lot is not None
    assert lot.reserved == 473


async def test_a_new_node_shows_no_offers_from_a_device_with_a_backdated_revocation(
    lane: Street,
) -> None:
    phone, bo = await lane.start_connected("phone", "bo")
    laptop = await lane.open("laptop", of=phone)
    await laptop.join(phone, bo)
    # The trade depends on earlier entries, so new nodes store this offer despite the revocation.
    earlier = await phone.list(name="Earlier")
    await confirmed_trade(phone, bo)
    later = await phone.list(name="Later")
    await eventually(lambda: bo.has_lot(earlier) and bo.has_lot(later))
    unaffected = await bo.list(name="Unaffected")
    await revoke_device(phone, laptop, 2)
    cleo = await lane.open("cleo")
    chains, market = cleo.participant.chains, cleo.participant.market
    await cleo.join(laptop, bo)
    await eventually(
        lambda: (
            phone.author in chains.sealed
            and chains.reader.lot(earlier) is not None
            and cleo.has_lot(unaffected)
            and market.is_whole
        )
    )
    assert [lot.id for lot in market.offers] == [unaffected]
