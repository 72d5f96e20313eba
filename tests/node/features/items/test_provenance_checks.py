"""Background history fetches are bounded, and a history is valid only for its owner."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest
import trio
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.strangers import publish
from tests.node.street import Household, Street, street

from passby.node.features.items import provenance_checks as holders
from passby.node.features.items.provenance_checks import ProvenanceChecker
from passby.node.features.items.standards.item_draft import ThingDraft
from passby.protocol.item_event_payloads import Product

BIKE: dict[str, Any] = {
    "name": "Bike",
    "category": "things",
    "unit": "H87",
    "amount": 1,
    "price": {"minor": 100, "per_amount": 1, "currency": "EUR"},
}


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def published(house: Household, count: int) -> list[str]:
    things = house.things
    added = await things.add([ThingDraft(product=Product(name="Bike"))] * count)
    return [(await things.publish(one)).hex() for one in added]


def checker_of(house: Household) -> ProvenanceChecker:
    return ProvenanceChecker(house.participant, house.things, house.makers.concerned.recalls)


async def test_an_offer_with_someone_elses_history_is_flagged_and_the_real_one_is_not(
    lane: Street,
) -> None:
    ann, ben, cy = await lane.start_connected("ann", "ben", "cy")
    judge = checker_of(cy)
    lane.nursery.start_soon(judge.holders.run)
    (entry,) = await published(ann, 1)
    honest = await ann.list(**BIKE, thing=entry)
    await eventually(lambda: ben.has_lot(honest))
    stolen = await ben.list(**BIKE, thing=entry, lent_s=86_400)
    await eventually(lambda: cy.has_lot(honest) and cy.has_lot(stolen))
    own, other = (cy.participant.chains.reader.record(lot) for lot in (honest, stolen))
    assert own is not None
    assert other is not None
    assert (await judge.of_offer(other))["fault"] == "the history of somebody else's thing"
    assert (await judge.of_offer(own))["rivals"] == []


async def test_background_fetches_stay_within_their_budget(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(holders, "UNASKED_BURST", 1)
    monkeypatch.setattr(holders, "UNASKED_BYTES_PER_S", 1)
    ann, ben = await lane.start_connected("ann", "ben")
    known = checker_of(ben).holders
    lots = [await ann.list(**BIKE, thing=one) for one in await published(ann, 6)]
    await eventually(lambda: all(map(ben.has_lot, lots)))
    for lot in lots:
        known._watch(lot)
    for _ in lots:
        await known._fetch_some()
    assert len(lots) - len(known._waiting()) == holders.ASKED_AT_ONCE


@pytest.mark.slow
async def test_an_idle_watcher_finds_an_offer_that_arrives_in_bulk(
    lane: Street, autojump_clock: object
) -> None:
    (ann,), (ben,) = await lane.start_connected("ann"), await lane.start_connected("ben")
    await ben.vouch(ann)
    watcher = checker_of(ben).holders
    lane.nursery.start_soon(watcher.run)
    (entry,) = await published(ann, 1)
    lot = await ann.list(**BIKE, thing=entry)
    await publish(ann.participant, 400, side="request")
    await trio.sleep(2 * holders.OFFERS_LOOK_S)
    await ben.join(ann)
    await trio.sleep(holders.OFFERS_LOOK_S + 60)
    assert lot in watcher._watched
