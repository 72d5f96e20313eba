"""The file of the next day, under a new name: it goes on with what the one before has listed."""

from __future__ import annotations

from typing import Any

import pytest
from tests.node.features.imports.test_listing_sync import EGGS, MILK, NOW_MS, Shop
from tests.node.features.imports.test_row_tracking import DEARER, market

from passby.ledger.entry_drafts import Draft, ReserveStock, Resolve
from passby.node.features.imports.import_undo import ImportUndo
from passby.node.features.imports.readers.api_payloads import keys_of
from passby.node.market.listing import close
from passby.protocol.entry_types import EntryType

TEA = EGGS | {"name": "Tea", "category": "food/tea"}
PENS = EGGS | {"name": "Pens", "category": "office/pens"}


@pytest.fixture
async def shop() -> Shop:
    made = Shop()
    await made.open()
    return made


async def bring(shop: Shop, file: str, *lots: dict[str, Any]) -> list[dict[str, Any]]:
    """Import a file as `passby listing import` does, after a dry run that must tell the same."""
    keys = keys_of(lots)
    begun = await shop.stock.begin(file, keys)
    rows = list(zip(keys, lots, strict=True))
    told = await shop.stock.take(file, rows, follows=begun.follows, run=file, is_dry=True)
    done = await shop.stock.take(file, rows, follows=begun.follows, run=file)
    assert [one["done"] for one in told] == [one["done"] for one in done]
    return done


async def test_the_file_of_the_next_day_changes_what_the_one_before_has_listed(
    shop: Shop,
) -> None:
    await bring(shop, "monday.csv", EGGS, MILK, TEA)
    begun = await shop.stock.begin("tuesday.csv", keys_of([EGGS, MILK, TEA]))
    assert begun == (["monday.csv"], [])
    after = (EGGS | {"amount": 5}, MILK | DEARER, TEA | {"amount": 0})
    done = await bring(shop, "tuesday.csv", *after)
    assert [one["done"] for one in done] == ["amount", "replaced", "gone"]
    assert market(shop) == {("Eggs", 5, 30): 1, ("Milk", 1000, 40): 1}
    undo = ImportUndo(shop.stock, shop.node)
    await undo.take_back(is_dry=False)
    assert market(shop) == {("Eggs", 6, 30): 1, ("Milk", 1000, 30): 1, ("Tea", 6, 30): 1}
    done = await bring(shop, "monday.csv", EGGS, MILK, TEA)
    assert [one["done"] for one in done] == ["same"] * 3
    await undo.take_back(is_dry=False)
    assert not market(shop)


async def test_what_a_copy_has_sold_out_ends_though_the_copy_has_listed_nothing(
    shop: Shop,
) -> None:
    await bring(shop, "monday.csv", EGGS, MILK)
    assert [one["done"] for one in await bring(shop, "copy.csv", EGGS, MILK)] == ["same"] * 2
    gone, _ = await bring(shop, "copy.csv", EGGS | {"amount": 0}, MILK)
    assert (gone["done"], gone["ended"]) == ("gone", True)
    assert market(shop) == {("Milk", 1000, 30): 1}


async def test_files_that_have_little_in_common_stay_apart(shop: Shop) -> None:
    await bring(shop, "kitchen.csv", EGGS, MILK)
    assert (await shop.stock.begin("office.csv", keys_of([EGGS, PENS]))).follows == []
    await bring(shop, "office.csv", EGGS | DEARER, PENS)
    assert market(shop)["Eggs", 6, 30] == market(shop)["Eggs", 6, 40] == 1


async def test_what_a_watched_file_still_has_stays_and_is_not_called_sold_out(shop: Shop) -> None:
    await bring(shop, "watched.csv", EGGS)
    shop.stock.watched = frozenset({"watched.csv"})
    assert [one["done"] for one in await bring(shop, "copy.csv", EGGS)] == ["same"]
    assert [one["done"] for one in await bring(shop, "copy.csv", EGGS | {"amount": 0})] == ["kept"]
    assert market(shop) == {("Eggs", 6, 30): 1}


async def test_what_was_closed_by_hand_is_not_said_to_be_on_offer(shop: Shop) -> None:
    await bring(shop, "monday.csv", EGGS)
    (lot,) = map(shop.node.chains.reader.record, shop.lots())
    assert lot is not None
    await close(shop.node.chains, lot)
    eggs, milk = await bring(shop, "tuesday.csv", EGGS, MILK)
    assert (eggs["done"], eggs["off"], milk["done"]) == ("same", True, "listed")


async def test_a_new_price_offers_nothing_that_is_promised(shop: Shop) -> None:
    two = EGGS | {"amount": 2}
    await bring(shop, "shop.csv", two)
    (lot,) = shop.lots()
    stock = shop.node.chains.reader.lot(lot)
    assert stock is not None
    facts, move = (NOW_MS + 60_000, bytes(32)), ReserveStock(stock.lot_seq, 1)
    (set_aside,) = await shop.node.say(
        [Draft(EntryType.RESERVE, (bytes(32), lot), facts, move=move)]
    )
    await bring(shop, "shop.csv", two | DEARER)
    assert market(shop)["Eggs", 1, 40] == 1
    # What is promised of the former offer counts in the next amount, too.
    await bring(shop, "shop.csv", two | DEARER | {"amount": 3})
    assert market(shop)["Eggs", 2, 40] == 1
    await bring(shop, "shop.csv", two | {"amount": 1})
    assert not shop.on_offer().get("Eggs")
    await bring(shop, "shop.csv", two | DEARER)
    # Nobody comes for it: it is free again, at the new price.
    back = Resolve(stock.lot_seq, set_aside.entry.seq, 1, 0)
    refs = (bytes(32), set_aside.entry.id)
    await shop.node.say([Draft(EntryType.RELEASE, refs, (0,), move=back)])
    await shop.node.own_offers.tidy()
    assert shop.on_offer() == {"Eggs": 2}
    assert market(shop)["Eggs", 2, 40] == 1


async def test_what_a_file_has_no_more_is_named_and_ends_when_the_file_is_everything(
    shop: Shop,
) -> None:
    await bring(shop, "monday.csv", EGGS, MILK, TEA)
    await bring(shop, "tuesday.csv", EGGS, MILK)
    keys = keys_of([EGGS, MILK])
    for file in ("tuesday.csv", "wednesday.csv"):
        assert (await shop.stock.begin(file, keys)).missing == ["Tea"]
    (gone,) = await shop.stock.take("tuesday.csv", [], whole=True, still=keys, run="tuesday.csv")
    assert gone["ended"]
    assert (await shop.stock.begin("tuesday.csv", keys)).missing == []
    assert ("Tea", 6, 30) not in market(shop)
