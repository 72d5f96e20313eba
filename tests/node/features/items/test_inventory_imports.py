"""Imports from other programs add each item once and can be undone."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
from tests.node.networks import MemoryNetworkFactory
from tests.node.street import Household, street

from passby.node.features.items.document_import_export import ThingImports
from passby.node.features.items.standards.item_draft import ThingDraft, ThingNotes
from passby.protocol.errors import RefusedError
from passby.protocol.item_event_payloads import Product
from passby.protocol.item_events import ItemEventKind


@pytest.fixture
async def ann() -> AsyncIterator[Household]:
    async with street(MemoryNetworkFactory()) as here:
        (home,) = await here.start_connected("ann")
        yield home


def drafts(*names: str) -> list[ThingDraft]:
    return [
        ThingDraft(product=Product(name=name), notes=ThingNotes(source=f"homebox:{name}"))
        for name in names
    ]


async def test_importing_an_export_again_adds_only_new_items(ann: Household) -> None:
    imports = ThingImports(ann.things)
    now_ms = ann.participant.clock()
    assert len(await imports.take(drafts("saw", "drill"), now_ms)) == 2
    (lamp,) = await imports.take(drafts("saw", "drill", "lamp"), now_ms + 1)
    assert lamp.life.product == Product(name="lamp")
    assert not await imports.take(drafts("lamp", "saw"), now_ms + 2)


async def test_undoing_an_import_keeps_items_that_were_changed_or_published_since(
    ann: Household,
) -> None:
    things = ann.things
    imports = ThingImports(things)
    now_ms = ann.participant.clock()
    (kept,) = await imports.take(drafts("ladder"), now_ms - 2000)
    saw, drill, lamp = await imports.take(drafts("saw", "drill", "lamp"), now_ms - 1000)
    await things.happened(drill, ItemEventKind.REPAIRED)
    await things.publish(lamp)
    told = await imports.take_back(is_dry=True)
    assert ([one.id for one in told.erased], len(told.kept)) == ([saw.id], 2)
    assert things.get(saw.id)
    assert len((await imports.take_back()).erased) == 1
    assert {one.id for one in things.every()} == {kept.id, drill.id, lamp.id}
    assert [one.id for one in (await imports.take_back()).erased] == [kept.id]
    with pytest.raises(RefusedError, match="no more imports"):
        await imports.take_back()
