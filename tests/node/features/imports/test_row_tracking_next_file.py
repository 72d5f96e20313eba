"""Importing a file with a new name updates the listings from the previous day's file."""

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


async def import_rows(shop: Shop, file: str, *lots: dict[str, Any]) -> list[dict[str, Any]]:
    """Import rows as `passby listing import` does, asserting that a dry run agrees."""
    keys = keys_of(lots)
    begun = await shop.stock.begin(file, keys)
    rows = list(zip(keys, lots, strict=True))
    told = await shop.stock.take(file, rows, follows=begun.follows, run=file, is_dry=True)
    done = await shop.stock.take(file, rows, follows=begun.follows, run=file)
    assert [one["done"] for one in told] == [one["done"] for one in done]
    return done


async def test_the_next_days_file_updates_the_previous_files_listings(
    shop: Shop,
) -> None:
    await import_rows(shop, "monday.csv", EGGS, MILK, TEA)
    begun = await shop.stock.begin("tuesday.csv", keys_of([EGGS, MILK, TEA]))
    assert begun == (["monday.csv"], [])
    after = (EGGS | {"amount": 5}, MILK | DEARER, TEA | {"amount": 0})
    done = await import_rows(shop, "tuesday.csv", *after)
    assert [one["done"] for one in done] == ["amount", "replaced", "gone"]
    assert market(shop) == {("Eggs", 5, 30): 1, ("Milk", 1000, 40): 1}
    undo = ImportUndo(shop.stock, shop.node)
    await undo.take_back(is_dry=False)
    assert market(shop) == {("Eggs", 6, 30): 1, ("Milk", 1000, 30): 1, ("Tea", 6, 30): 1}
    done = await import_rows(shop, "monday.csv", EGGS, MILK, TEA)
    assert [one["done"] for one in done] == ["same"] * 3
    await undo.take_back(is_dry=False)
    assert not market(shop)


async def test_a_sold_out_row_in_a_copied_file_closes_the_listing_from_the_original_file(
    shop: Shop,
) -> None:
    await import_rows(shop, "monday.csv", EGGS, MILK)
    assert [one["done"] for one in await import_rows(shop, "copy.csv", EGGS, MILK)] == ["same"] * 2
    gone, _ = await import_rows(shop, "copy.csv", EGGS | {"amount": 0}, MILK)
    assert (gone["done"], gone["ended"]) == ("gone", True)
    assert market(shop) == {("Milk", 1000, 30): 1}


async def test_files_with_little_overlap_are_tracked_separately(shop: Shop) -> None:
    await import_rows(shop, "kitchen.csv", EGGS, MILK)
    assert (await shop.stock.begin("office.csv", keys_of([EGGS, PENS]))).follows == []
    await import_rows(shop, "office.csv", EGGS | DEARER, PENS)
    assert market(shop)["Eggs", 6, 30] == market(shop)["Eggs", 6, 40] == 1


async def test_importing_a_sold_out_row_does_not_close_a_listing_that_a_watched_file_still_has(
    shop: Shop,
) -> None:
    await import_rows(shop, "watched.csv", EGGS)
    shop.stock.watched = frozenset({"watched.csv"})
    assert [one["done"] for one in await import_rows(shop, "copy.csv", EGGS)] == ["same"]
    assert [one["done"] for one in await import_rows(shop, "copy.csv", EGGS | {"amount": 0})] == [
        "kept"
    ]
    assert market(shop) == {("Eggs", 6, 30): 1}


async def test_an_import_reports_a_manually_closed_listing_instead_of_relisting_it(
    shop: Shop,
) -> None:
    await import_rows(shop, "monday.csv", EGGS)
    (lot,) = map(shop.node.chains.reader.record, shop.lots())
    assert lot is not None
    await close(shop.node.chains, lot)
    eggs, milk = await import_rows(shop, "tuesday.csv", EGGS, MILK)
    assert (eggs["done"], eggs["off"], milk["done"]) == ("same", True, "listed")


async def test_a_price_change_does_not_offer_reserved_stock_again(shop: Shop) -> None:
    two = EGGS | {"amount": 2}
    await import_rows(shop, "shop.csv", two)
    (lot,) = shop.lots()
    stock = shop.node.chains.reader.lot(lot)
    assert stock is not None
    facts, move = (NOW_MS + 60_000, bytes(32)), ReserveStock(stock.lot_seq, 1)
    (set_aside,) = await shop.node.say(
        [Draft(EntryType.RESERVE, (bytes(32), lot), facts, move=move)]
    )
    await import_rows(shop, "shop.csv", two | DEARER)
    assert market(shop)["Eggs", 1, 40] == 1
    # The reservation on the old listing is also subtracted from the next amount.
    await import_rows(shop, "shop.csv", two | DEARER | {"amount": 3})
    assert market(shop)["Eggs", 2, 40] == 1
    await import_rows(shop, "shop.csv", two | {"amount": 1})
    assert not shop.on_offer().get("Eggs")
    await import_rows(shop, "shop.csv", two | DEARER)
    # The buyer does not collect it, so it is available again at the new price.
    back = Resolve(stock.lot_seq, set_aside.entry.seq, 1, 0)
    refs = (bytes(32), set_aside.entry.id)
    await shop.node.say([Draft(EntryType.RELEASE, refs, (0,), move=back)])
    await shop.node.own_offers.tidy()
    assert shop.on_offer() == {"Eggs": 2}
    assert market(shop)["Eggs", 2, 40] == 1


async def test_listings_missing_from_a_file_are_reported_and_closed_if_it_is_marked_as_complete(
    shop: Shop,
) -> None:
    await import_rows(shop, "monday.csv", EGGS, MILK, TEA)
    await import_rows(shop, "tuesday.csv", EGGS, MILK)
    keys = keys_of([EGGS, MILK])
    for file in ("tuesday.csv", "wednesday.csv"):
        assert (await shop.stock.begin(file, keys)).missing == ["Tea"]
    (gone,) = await shop.stock.take("tuesday.csv", [], whole=True, still=keys, run="tuesday.csv")
    assert gone["ended"]
    assert (await shop.stock.begin("tuesday.csv", keys)).missing == []
    assert ("Tea", 6, 30) not in market(shop)
