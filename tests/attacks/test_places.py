"""Attacks on address privacy: only the visiting party gets an address, after confirmation."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
from tests.attacks.tap import Tap, TappedNetworkFactory
from tests.node.delivery import Delivery
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.ledger.entry_drafts import Draft
from passby.node.messages.messenger import TALK_PROTOCOL
from passby.node.network.interface import Stream
from passby.node.participant import PrivateData
from passby.protocol.direct_messages import MessageKind, MessageText, Status, encode_status
from passby.protocol.entry_types import EntryType
from passby.protocol.trade import TradeState

PLACES = {
    "ann": "Lindengracht 12, the red door",
    "ben": "Prinsengracht 7, third bell",
    "cyd": "Marnixstraat 300, the yard",
}


@pytest.fixture
def tap() -> Tap:
    return Tap()


@pytest.fixture
async def lane(tap: Tap) -> AsyncIterator[Street]:
    async with street(TappedNetworkFactory(MemoryNetworkFactory(), tap)) as here:
        yield here


def received_addresses(who: Household) -> set[str]:
    """Return the street addresses that a test node has received in private messages."""
    bodies = (message.body for message in who.participant.messenger.heard(MessageKind.PLACE))
    return {body.text for body in bodies if isinstance(body, MessageText)}


def address_recipients(who: Household) -> set[bytes]:
    """Return the authors to whom a test node has sent or queued its user's street address."""
    return {message.to for message in who.participant.messenger.said(MessageKind.PLACE)}


async def with_places(*households: Household) -> None:
    for who in households:
        who.private = PrivateData(place=PLACES[who.name])
        await who.restart(*(other for other in households if other is not who))


@pytest.mark.slow
async def test_delivery_addresses_go_only_to_the_carrier_and_only_after_confirmation(
    lane: Street, tap: Tap
) -> None:
    delivery = await Delivery.proposed(lane)
    ann, ben, cyd = delivery.all
    eve = await lane.open("eve")
    await eve.join(ann, ben, cyd)
    await with_places(ann, ben, cyd)
    for who in (ann, ben, cyd):
        await eve.join(who)
    await ann.participant.trading.trade_service.accept(delivery.id)
    await ben.wait_for_trade(delivery.id, TradeState.PROPOSED)
    assert not any(map(address_recipients, delivery.all))
    await cyd.participant.trading.trade_service.accept(delivery.id)
    await delivery.wait_for_state(TradeState.CONFIRMED)
    await eve.wait_for_trade(delivery.id, TradeState.CONFIRMED)
    await eventually(lambda: received_addresses(cyd) == {PLACES["ann"], PLACES["ben"]})
    assert (address_recipients(ann), address_recipients(ben), address_recipients(cyd)) == (
        {cyd.author},
        {cyd.author},
        set(),
    )
    assert not received_addresses(ann) | received_addresses(ben) | received_addresses(eve)
    everything = b"".join(map(bytes, tap.said.values()))
    assert delivery.id in everything, "the tap hears nothing"
    for place in PLACES.values():
        assert place.encode()[:9] not in everything


@pytest.mark.slow
async def test_a_buyer_cannot_obtain_the_sellers_address_without_the_sellers_acceptance(
    lane: Street,
) -> None:
    ann, eve = await lane.start_connected("ann", "eve")
    await with_places(ann)
    await ann.join(eve)
    lot = await ann.list()
    await eventually(lambda: eve.has_lot(lot))
    trade = await eve.participant.trading.trade_service.propose(lot, 473)
    await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
    until_ms = lane.clock() + 600_000
    (confirm,) = await eve.participant.say(
        [Draft(EntryType.CONFIRM, (trade.id, lot), facts=(until_ms, bytes(32)))]
    )
    await eve.participant.say(
        [
            Draft(EntryType.COMMIT, (trade.id, confirm.entry.id, lot)),
            Draft(EntryType.RECEIPT, (trade.id, confirm.entry.id), facts=(1, 473)),
        ]
    )
    head = eve.participant.chains.head_seq(eve.author)
    await eventually(lambda: ann.participant.chains.head_seq(eve.author) == head)
    ann.participant.trading.trade_service.look()
    await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
    assert address_recipients(ann) == set()


@pytest.mark.slow
async def test_a_queued_address_is_withdrawn_when_the_trade_ends(lane: Street) -> None:
    """A buyer must not get the seller's address by going offline until the trade expires."""
    ann, ben = await lane.start_connected("ann", "ben")
    await with_places(ann)
    await ann.join(ben)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    trade = await ben.participant.trading.trade_service.propose(lot, 473)
    await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
    # Ben syncs the trade's entries, but accepts no messages.
    ben.network.handle(TALK_PROTOCOL, _later)
    await ann.participant.trading.trade_service.accept(trade.id)
    await ann.wait_for_trade(trade.id, TradeState.CONFIRMED)
    await eventually(lambda: address_recipients(ann) == {ben.author})
    for who in (ann, ben):
        who.participant.chains.clock_guard.accept()
    lane.pass_time(15 * 24 * 3_600_000, ann, ben)
    await eventually(lambda: address_recipients(ann) == set())
    assert ann.participant.trading.trade_service.trade(trade.id).state not in (
        TradeState.CONFIRMED,
        TradeState.IN_CUSTODY,
    )
    assert received_addresses(ben) == set()


async def _later(stream: Stream) -> None:
    await stream.send_all(encode_status(Status.NOT_NOW))
