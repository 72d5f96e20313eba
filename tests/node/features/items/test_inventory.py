"""Recording and undoing events in the inventory."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
from tests.node.networks import MemoryNetworkFactory
from tests.node.street import Household, street

from passby.ledger.item_provenance import check, read_history
from passby.node.features.items.item_index import EVENTS_MAX
from passby.node.features.items.standards.item_draft import DraftEvent, ThingDraft, ThingNotes
from passby.protocol.errors import RefusedError
from passby.protocol.item_event_payloads import Detail, Product
from passby.protocol.item_events import ItemEventKind


@pytest.fixture
async def ann() -> AsyncIterator[Household]:
    async with street(MemoryNetworkFactory()) as here:
        (home,) = await here.start_connected("ann")
        yield home


async def test_an_event_can_be_undone_until_it_is_published(ann: Household) -> None:
    things = ann.things
    (drill,) = await things.add([ThingDraft(product=Product(name="Drill"))])
    gone = await things.happened(drill, ItemEventKind.WASTED)
    assert not gone.is_here
    assert await things.take_back(gone) == drill
    assert [step.event.kind for step in await things.steps(drill)] == [ItemEventKind.REGISTERED]
    with pytest.raises(RefusedError):
        await things.take_back(drill)
    mended = await things.happened(drill, ItemEventKind.REPAIRED)
    await things.publish(mended)
    with pytest.raises(RefusedError):
        await things.take_back(mended)


async def test_the_recipient_of_a_partial_sale_is_not_in_the_published_history(
    ann: Household,
) -> None:
    things = ann.things
    (chairs,) = await things.add([ThingDraft(product=Product(name="Chairs"), amount=4)])
    sold = await things.happened(
        chairs, ItemEventKind.HANDED_ON, Detail(text="to my sister"), amount=1
    )
    assert sold.life.amount == 3
    history = await things.history(await things.publish(sold))
    assert history is not None
    assert b"sister" not in history
    assert check(read_history(history)).life.amount == 3
    assert (await things.steps(sold))[-1].said == Detail(text="to my sister")


async def test_only_photos_of_items_still_owned_are_retained(ann: Household) -> None:
    things = ann.things
    notes = ThingNotes(pictures=("ab" * 44, "drill.jpg"))
    (drill,) = await things.add([ThingDraft(product=Product(name="Drill"), notes=notes)])
    assert things.photos() == {b"\xab" * 32}
    await things.happened(drill, ItemEventKind.RECYCLED)
    assert things.photos() == set()


async def test_an_event_recorded_through_a_stale_item_object_applies_to_its_latest_state(
    ann: Household,
) -> None:
    things = ann.things
    one, other = await things.add([ThingDraft(product=Product(name="Screws"), amount=50)] * 2)
    mixed = await things.merge(one, other)
    assert (await things.happened(one, ItemEventKind.USED, amount=10)).life.amount == 90
    await things.forget([mixed])
    with pytest.raises(RefusedError):
        await things.happened(mixed, ItemEventKind.USED, amount=10)
    assert [thing.life.amount for thing in things.every()] == [0]


async def test_a_history_cannot_grow_beyond_the_limit_that_peers_accept(ann: Household) -> None:
    things = ann.things
    measured = DraftEvent(kind=ItemEventKind.MEASURED, at_ms=1, detail=Detail(value=20, unit="C"))
    full = ThingDraft(product=Product(name="Fridge"), events=(measured,) * (EVENTS_MAX - 1))
    (fridge,) = await things.add([full])
    with pytest.raises(RefusedError):
        await things.happened(fridge, ItemEventKind.OPENED)
    assert not (await things.happened(fridge, ItemEventKind.HANDED_ON)).is_here
    assert len(await things.steps(fridge)) == EVENTS_MAX + 1
