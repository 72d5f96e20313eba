"""Items change owners with their history, which each node receives over the network."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.ledger.item_provenance import check, read_history, title_lies
from passby.node.features.items.history_exchange import (
    HISTORY_HOPS_MAX,
    HISTORY_PEER_PASSED_BURST,
    THING_PROTOCOL,
)
from passby.node.features.items.inventory import OwnThing
from passby.node.features.items.standards.item_draft import ThingDraft
from passby.node.network.rpc import ask
from passby.protocol.errors import RefusedError, RemoteError, UsageError
from passby.protocol.item_event_payloads import Product
from passby.protocol.item_events import ItemEventKind
from passby.protocol.trade import TradeState
from passby.protocol.units import Unit

FLUID = Product(name="Brake fluid DOT 4", unit=Unit.MILLILITRE, batch="L7")


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def offer_item(giver: Household, thing: OwnThing) -> bytes:
    entry = await giver.things.publish(thing)
    return await giver.list(thing=entry.hex(), amount=thing.life.amount)


async def trade_until_handover(
    giver: Household, taker: Household, lot: bytes, amount: int
) -> bytes:
    """Trade `amount` of a listing up to the handover, and return the trade id."""
    await eventually(lambda: taker.has_lot(lot))
    trade = (await taker.participant.trading.trade_service.propose(lot, amount)).id
    await giver.wait_for_trade(trade, TradeState.PROPOSED)
    await giver.participant.trading.trade_service.accept(trade)
    await taker.wait_for_trade(trade, TradeState.CONFIRMED)
    await giver.wait_for_trade(trade, TradeState.CONFIRMED)
    await giver.participant.trading.trade_service.handover(trade, taker.code(trade), None)
    await taker.wait_for_trade(trade, TradeState.IN_CUSTODY)
    return trade


async def wait_for_item(home: Household) -> OwnThing:
    def here() -> list[OwnThing]:
        return [one for one in home.things.every() if one.is_here]

    await eventually(here)
    return here()[-1]


async def reprocess_trades(*homes: Household) -> None:
    """Make the nodes reprocess all their trades, as they do at startup."""
    for home in homes:
        hands = home.ownership_transfers
        for trade in home.participant.trading.trade_service.trades():
            await hands._settle(trade)


@pytest.mark.slow
async def test_an_item_passes_between_owners_with_its_history(lane: Street) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    (bottle,) = await ann.things.add([ThingDraft(product=FLUID, amount=946)])
    bottle = await ann.things.happened(bottle, ItemEventKind.OPENED)
    await trade_until_handover(ann, ben, await offer_item(ann, bottle), 946)
    at_bens = await wait_for_item(ben)
    await trade_until_handover(ben, cem, await offer_item(ben, at_bens), 946)
    at_cems = await wait_for_item(cem)
    assert at_cems.id == bottle.id
    assert (at_cems.life.owners, at_cems.life.product) == (3, FLUID)
    for home in (ann, ben):
        await eventually(lambda home=home: not home.things.get(bottle.id).is_here)
    entry = await cem.things.publish(at_cems)
    found = await cem.things.history(entry)
    assert found is not None
    checked = check(read_history(found))
    assert [one.thing.author for one in checked.owners] == [cem.author, ben.author, ann.author]


@pytest.mark.slow
async def test_a_sold_part_of_an_item_becomes_a_separate_item(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    (bottle,) = await ann.things.add([ThingDraft(product=FLUID, amount=946)])
    await trade_until_handover(ann, ben, await offer_item(ann, bottle), 473)
    half = await wait_for_item(ben)
    assert half.id != bottle.id
    await eventually(lambda: ann.things.get(bottle.id).life.amount == 473)
    assert half.life.amount == 473


@pytest.mark.slow
async def test_the_owners_other_device_can_continue_a_received_items_history(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    (bottle,) = await ann.things.add([ThingDraft(product=FLUID, amount=946)])
    await trade_until_handover(ann, ben, await offer_item(ann, bottle), 946)
    at_bens = await wait_for_item(ben)
    later = await lane.open("ben's next", of=ben)
    await later.join(ann, ben)
    await eventually(lambda: later.participant.chains.head_seq(ben.author))
    kept = ben.things._store.whole(at_bens.number)
    restored = await later.things.keep(*kept[:2], at_bens.notes, kept.openings)
    found = await later.things.history(await later.things.publish(restored))
    assert found is not None
    assert [one.thing.author for one in check(read_history(found)).owners] == [
        later.author,
        ann.author,
    ]


@pytest.mark.slow
async def test_a_returned_item_is_back_in_the_sellers_inventory(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    (bottle,) = await ann.things.add([ThingDraft(product=FLUID, amount=946)])
    trade = await trade_until_handover(ann, ben, await offer_item(ann, bottle), 946)
    await wait_for_item(ben)
    await eventually(lambda: not ann.things.get(bottle.id).is_here)
    code = ann.participant.trading.trade_service.return_code(
        ann.participant.trading.trade_service.trade(trade), also_kept=True
    )
    assert code is not None
    await ben.participant.trading.trade_service.give_back(trade, code)
    await eventually(lambda: ann.things.get(bottle.id).is_here)
    await eventually(lambda: not ben.things.get(bottle.id).is_here)
    await reprocess_trades(ann, ben)
    assert [one.life.amount for one in ann.things.every()] == [0, 946]
    assert [one.life.amount for one in ben.things.every()] == [0]
    found = await ann.things.history(await ann.things.publish(ann.things.get(bottle.id)))
    assert found is not None
    assert check(read_history(found)).life.owners == 2


async def test_a_deleted_item_is_not_recreated_from_its_trade(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    (bottle,) = await ann.things.add([ThingDraft(product=FLUID, amount=946)])
    await trade_until_handover(ann, ben, await offer_item(ann, bottle), 946)
    await ben.things.forget([await wait_for_item(ben)])
    await reprocess_trades(ben)
    assert list(ben.things.every()) == []


@pytest.mark.slow
async def test_returning_a_merged_item_returns_only_the_purchased_amount(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    (bottle,) = await ann.things.add([ThingDraft(product=FLUID, amount=946)])
    trade = await trade_until_handover(ann, ben, await offer_item(ann, bottle), 946)
    came = await wait_for_item(ben)
    (more,) = await ben.things.add([ThingDraft(product=FLUID, amount=2000)])
    mixed = await ben.things.merge(came, more)
    code = ann.participant.trading.trade_service.return_code(
        ann.participant.trading.trade_service.trade(trade), also_kept=True
    )
    assert code is not None
    await ben.participant.trading.trade_service.give_back(trade, code)
    await eventually(lambda: ben.things.get(mixed.id).life.amount == 2000)
    await reprocess_trades(ben)
    assert ben.things.get(mixed.id).life.amount == 2000


async def test_a_forged_history_is_distinguished_from_an_unavailable_one(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    (bottle,) = await ann.things.add([ThingDraft(product=FLUID, amount=946)])
    entry = await ann.things.publish(bottle)
    true = await ann.things.history(entry)
    assert true is not None

    async def without_its_batch(_entry: bytes) -> bytes:
        return true.replace(b"L7", b"L8")

    ann.participant.histories.own = without_its_batch
    await ben.participant.peer_identities.look()
    with pytest.raises(RemoteError):
        await ben.participant.histories.get(entry, ann.author)
    # A cached exception would retain two megabytes of forged history.
    noted = ben.participant.histories._false.values()
    assert noted
    assert not any(isinstance(one, Exception) for one in noted)
    assert await ben.participant.histories.get(entry, ben.author) is None


@pytest.mark.slow
async def test_relisting_an_item_cannot_sell_it_twice(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    (bottle,) = await ann.things.add([ThingDraft(product=FLUID, amount=946)])
    lot = await offer_item(ann, bottle)
    trade = await trade_until_handover(ann, ben, lot, 946)
    await eventually(lambda: not ann.things.get(bottle.id).is_here)

    def named(offer: bytes) -> tuple[bytes, ...]:
        record = ann.participant.chains.reader.record(offer)
        assert record is not None
        return record.entry.body.refs

    (first,) = named(lot)
    assert named(await ann.list(thing=first.hex())) == ()
    code = ann.participant.trading.trade_service.return_code(
        ann.participant.trading.trade_service.trade(trade), also_kept=True
    )
    assert code is not None
    await ben.participant.trading.trade_service.give_back(trade, code)
    await eventually(lambda: ann.things.get(bottle.id).is_here)
    again = await ann.list(thing=first.hex())
    assert named(again) not in ((), (first,))
    await trade_until_handover(ann, ben, again, 946)
    entries = [
        record.entry
        for home in (ann, ben)
        for record in ann.participant.chains.reader.log(home.author, None, 100)
    ]
    assert len({one.author for one in entries}) == 2
    assert title_lies(entries) == []


async def test_another_persons_item_cannot_be_offered(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    (bottle,) = await ann.things.add([ThingDraft(product=FLUID, amount=946)])
    lot = await offer_item(ann, bottle)
    await eventually(lambda: ben.has_lot(lot))
    record = ben.participant.chains.reader.record(lot)
    assert record is not None
    await eventually(lambda: ben.participant.chains.reader.record(record.entry.body.refs[0]))
    with pytest.raises(RefusedError):
        await ben.list(thing=record.entry.body.refs[0].hex())
    with pytest.raises(UsageError):
        await ann.list(thing=record.entry.body.refs[0].hex(), unit="H87", amount=1)


@pytest.mark.slow
async def test_forwarded_history_requests_are_rate_limited(lane: Street) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    asked: list[bytes] = []

    async def none_of(entry: bytes) -> None:
        asked.append(entry)

    cem.participant.histories.own = none_of
    for number in range(2 * HISTORY_PEER_PASSED_BURST):
        question = bytes([33, HISTORY_HOPS_MAX]) + number.to_bytes(32, "big")
        assert await ask(ann.network, ben.network.peer_id, THING_PROTOCOL, question, 1) == b""
    assert len(set(asked)) < 1.5 * HISTORY_PEER_PASSED_BURST
