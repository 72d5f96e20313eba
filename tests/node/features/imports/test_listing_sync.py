"""Listings synced from files: no duplicates, and amounts that match the file."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import msgspec
import pytest
import trio
import trio.testing
from PIL import Image

from passby.geo.book_lots import Side
from passby.geo.cells import cell_at, cell_text
from passby.ledger.open_lots import said_in
from passby.ledger.store_sqlite import MemoryStore, SqliteStore
from passby.node.features.imports import listing_sync as stock_module
from passby.node.features.imports.listing_sync import StockFiles
from passby.node.features.imports.readers import LotDraft, ReadOptions, read_file
from passby.node.features.imports.readers.api_payloads import keys_of, lot_of
from passby.node.features.imports.watched_folder import WatchedFolders
from passby.node.home.config import Config
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.participant import Participant
from passby.node.pictures.peer_transfer import PhotoResizer
from passby.node.storage.writer_thread import InlineStorage
from passby.node.trust.own_device_identity import Identity
from passby.protocol.errors import RefusedError
from passby.protocol.keys import Certificate, SigningKey
from passby.protocol.payloads import Offer, decode_payload

NOW_MS = 1_800_000_000_000
HERE = cell_at(52.375, 4.884)
EGGS: dict[str, Any] = {
    "side": "offer",
    "name": "Eggs",
    "category": "food/eggs",
    "unit": "H87",
    "amount": 6,
    "price": {"minor": 30, "per_amount": 1, "currency": "EUR"},
}
MILK = EGGS | {"name": "Milk", "category": "food/milk", "unit": "MLT", "amount": 1000}
HEADER = "name,amount,price,gtin\n"


class Shop:
    """A node that publishes listings from its stock files."""

    def __init__(
        self, path: Path | None = None, store: SqliteStore | None = None, name: str = "shop"
    ) -> None:
        key = SigningKey(name.encode().ljust(32))
        certificate = Certificate.issue(SigningKey(bytes(32)), key.public, NOW_MS)
        self.now_ms = NOW_MS
        self.node = Participant(
            Identity(key, "shop", certificate.raw, bytes(16), bytes(32)),
            HERE,
            InlineStorage(MemoryStore() if store is None else store, key.public),
            MemoryWorld(1).node("shop"),
            lambda: self.now_ms,
            os.urandom,
        )
        self.path = path
        self.stock = StockFiles(path, self.node)
        self.config = Config(name="shop", cell=cell_text(HERE))
        self.watch = WatchedFolders(
            lambda: self.config, self.stock, lambda: self.now_ms, take_photo=self.take_photo
        )

    async def take_photo(self, photo: bytes) -> bytes:
        return (await PhotoResizer().photo(photo)).named

    async def open(self) -> None:
        await self.node.say([self.node.identity.genesis()])

    async def take(self, *lots: dict[str, Any], whole: bool = False) -> list[str]:
        rows = list(zip(keys_of(lots), lots, strict=True))
        results = await self.stock.take("shop.csv", rows, whole=whole)
        return [result.get("done", "error") for result in results]

    def lots(self) -> set[bytes]:
        found = self.node.market.near(Side.OFFER, own=True, radius_m=1000, limit=100)
        return {lot.id for lot, _ in found}

    def on_offer(self) -> dict[str, int]:
        found = self.node.market.near(Side.OFFER, own=True, radius_m=1000, limit=100)
        return {self._name(lot.id): lot.remaining for lot, _ in found}

    def _name(self, lot: bytes) -> str:
        record = self.node.chains.reader.record(lot)
        assert record is not None
        assert record.payload is not None
        return decode_payload(record.payload, Offer).name

    async def look(self) -> None:
        await self.watch.look()
        await self.watch.look()


@pytest.fixture
async def shop(tmp_path: Path) -> Shop:
    made = Shop(tmp_path / "stock.json")
    await made.open()
    return made


async def test_importing_the_same_rows_again_adds_no_listing(shop: Shop) -> None:
    assert await shop.take(EGGS, MILK) == ["listed", "listed"]
    head = shop.node.chains.head_seq(shop.node.chains.author)
    later = EGGS | {"until_ms": NOW_MS + 5_000_000}
    assert await shop.take(later, MILK) == ["same", "same"]
    assert shop.node.chains.head_seq(shop.node.chains.author) == head


async def test_imported_rows_are_remembered_after_a_restart(shop: Shop) -> None:
    await shop.take(EGGS)
    again = StockFiles(shop.path, shop.node)
    (result,) = await again.take("shop.csv", [(keys_of([EGGS])[0], EGGS)])
    assert result["done"] == "same"


async def test_a_new_amount_updates_the_stock_and_a_new_price_replaces_the_listing(
    shop: Shop,
) -> None:
    await shop.take(EGGS)
    assert await shop.take(EGGS | {"amount": 4}) == ["amount"]
    assert shop.on_offer() == {"Eggs": 4}
    dearer = EGGS | {"amount": 4, "price": {"minor": 40, "per_amount": 1, "currency": "EUR"}}
    assert await shop.take(dearer) == ["replaced"]
    assert shop.on_offer() == {"Eggs": 4}


async def test_a_listing_is_closed_if_its_row_is_missing_from_a_file_marked_as_complete(
    shop: Shop,
) -> None:
    await shop.take(EGGS, MILK)
    await shop.take(MILK, whole=True)
    assert shop.on_offer() == {"Milk": 1000}
    assert await shop.take(EGGS, MILK, whole=True) == ["listed", "same"]


async def test_an_expired_row_is_listed_again(shop: Shop) -> None:
    await shop.take(EGGS | {"until_ms": NOW_MS + 60_000})
    shop.now_ms += 60_001
    assert await shop.take(EGGS) == ["listed"]


async def test_two_rows_with_the_same_name_are_two_listings(shop: Shop) -> None:
    assert await shop.take(EGGS, EGGS) == ["listed", "listed"]
    assert await shop.take(EGGS, EGGS) == ["same", "same"]


async def test_an_invalid_row_does_not_block_the_others(shop: Shop) -> None:
    assert await shop.take(EGGS | {"unit": "?"}, MILK) == ["error", "listed"]


async def test_amount_0_closes_the_listing_and_a_later_amount_relists_it(shop: Shop) -> None:
    assert await shop.take(EGGS, MILK) == ["listed", "listed"]
    assert await shop.take(EGGS | {"amount": 0}, MILK) == ["gone", "same"]
    assert await shop.take(EGGS | {"amount": 0}, MILK) == ["gone", "same"]
    assert await shop.take(EGGS, MILK) == ["listed", "same"]
    # A bare "0" has no unit, so it must match a listing in litres too.
    assert await shop.take(EGGS, MILK | {"amount": 0, "unit": "H87"}) == ["same", "gone"]
    assert list(shop.on_offer()) == ["Eggs"]


async def test_only_the_sold_out_one_of_two_rows_with_the_same_name_is_closed(shop: Shop) -> None:
    assert await shop.take(EGGS, EGGS | {"amount": 0}) == ["listed", "gone"]
    assert await shop.take(EGGS, EGGS | {"amount": 0}) == ["same", "gone"]
    assert list(shop.on_offer()) == ["Eggs"]
    assert await shop.take(EGGS, EGGS) == ["same", "listed"]
    assert await shop.take(EGGS, EGGS | {"amount": 0}) == ["same", "gone"]
    assert len(shop.lots()) == 1


async def test_nothing_is_listed_if_the_rows_exceed_the_tracking_limit(
    shop: Shop, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(stock_module, "STOCK_ROWS_MAX", 1)
    with pytest.raises(RefusedError):
        await shop.take(EGGS, MILK)
    assert shop.on_offer() == {}


async def test_listings_are_added_updated_and_closed_as_a_file_in_a_watched_folder_changes(
    shop: Shop, tmp_path: Path
) -> None:
    folder = tmp_path / "stock"
    folder.mkdir()
    shop.config = msgspec.structs.replace(shop.config, stock_folder=str(folder))
    file = folder / "shop.csv"
    file.write_text(HEADER + "Eggs,6 pieces,0.30EUR,\nMilk,1 l,1EUR,\n")
    await shop.watch.look()
    assert shop.on_offer() == {}, "a file that may still be written was read"
    await shop.watch.look()
    assert shop.on_offer() == {"Eggs": 6, "Milk": 1000}
    file.write_text(HEADER + "Eggs,12 pieces,0.30EUR,\n")
    await shop.look()
    assert shop.on_offer() == {"Eggs": 12}
    file.unlink()
    await shop.look()
    assert shop.on_offer() == {}


@pytest.mark.slow
async def test_a_listings_photos_are_updated_from_the_photo_column_of_a_watched_file(
    shop: Shop, tmp_path: Path
) -> None:
    shop.config = msgspec.structs.replace(shop.config, stock_folder=str(tmp_path))

    async def pictures(row: str, colour: str) -> tuple[bytes, ...]:
        Image.new("RGB", (40, 30), colour).save(tmp_path / f"{colour}.png")
        (tmp_path / "shop.csv").write_text(f"name,price,photo\nEggs,2EUR,{row}\n")
        await shop.look()
        (lot,) = shop.lots()
        said = said_in(shop.node.chains.reader.record(lot))
        assert isinstance(said, Offer)
        return said.pictures

    red = await pictures("red.png;missing.png", "red")
    assert len(red) == 1
    (blue,) = await pictures("blue.png", "blue")
    assert blue not in red
    # The user may have added photos that no file mentions.
    assert await pictures("", "blue") == (blue,)


async def test_a_row_in_two_files_has_one_listing_that_closes_when_both_files_drop_the_row(
    shop: Shop, tmp_path: Path
) -> None:
    folder = tmp_path / "stock"
    folder.mkdir()
    shop.config = msgspec.structs.replace(shop.config, stock_folder=str(folder))
    first, copy = folder / "shop.csv", folder / "shop (copy).csv"
    first.write_text(HEADER + "Eggs,6 pieces,0.30EUR,\nMilk,1 l,1EUR,\n")
    await shop.look()
    listed = shop.lots()
    copy.write_text(HEADER + "Eggs,6 pieces,0.30EUR,\nMilk,1 l,1EUR,\n")
    await shop.look()
    assert shop.lots() == listed
    first.write_text(HEADER + "Eggs,5 pieces,0.30EUR,\n")
    await shop.look()
    assert shop.on_offer() == {"Eggs": 5, "Milk": 1000}
    # A new price in one file, then in the other.
    for file in (first, copy):
        file.write_text(HEADER + "Eggs,5 pieces,0.40EUR,\n")
        await shop.look()
        assert len(shop.lots()) == len(shop.on_offer())
    assert shop.on_offer() == {"Eggs": 5}
    listed = shop.lots()
    copy.rename(folder / "stock.csv")
    first.unlink()
    await shop.look()
    assert shop.lots() == listed
    (folder / "stock.csv").unlink()
    await shop.look()
    assert shop.on_offer() == {}


async def test_an_unreadable_row_closes_no_listing(shop: Shop, tmp_path: Path) -> None:
    folder = tmp_path / "stock"
    folder.mkdir()
    shop.config = msgspec.structs.replace(shop.config, stock_folder=str(folder))
    file = folder / "shop.csv"
    file.write_text(HEADER + "Eggs,6 pieces,0.30EUR,\nMilk,1 l,1EUR,\n")
    await shop.look()
    file.write_text(HEADER + "Eggs,6 pieces,0.30EUR,\nMilk,1 l,lots of money,\n")
    await shop.look()
    assert shop.on_offer() == {"Eggs": 6, "Milk": 1000}


async def test_an_invalid_row_protects_only_its_own_listing_from_closing(
    shop: Shop, tmp_path: Path
) -> None:
    folder = tmp_path / "stock"
    folder.mkdir()
    shop.config = msgspec.structs.replace(shop.config, stock_folder=str(folder))
    file = folder / "shop.csv"
    file.write_text(HEADER + "Eggs,6 pieces,0.30EUR,\nMilk,1 l,1EUR,\nTea,2 pieces,1EUR,\n")
    await shop.look()
    file.write_text(HEADER + "Milk,1 l,lots of money,\n,,,\nTea,0,1EUR,\n")
    await shop.look()
    assert shop.on_offer() == {"Milk": 1000}
    # An unclosed quote may have swallowed any number of rows.
    file.write_text(HEADER + 'Eggs,6 pieces,0.30EUR,"' + "x" * 200_000)
    await shop.look()
    assert "Milk" in shop.on_offer()


async def test_a_missing_watched_folder_closes_no_listing(shop: Shop, tmp_path: Path) -> None:
    folder = tmp_path / "stock"
    folder.mkdir()
    shop.config = msgspec.structs.replace(shop.config, stock_folder=str(folder))
    (folder / "shop.csv").write_text(HEADER + "Eggs,6 pieces,0.30EUR,\n")
    await shop.look()
    folder.rename(tmp_path / "away")
    await shop.look()
    assert shop.on_offer() == {"Eggs": 6}


def test_a_product_is_identified_by_its_gtin_regardless_of_its_name() -> None:
    first, second = (EGGS | {"gtin": "4006381333931", "name": name} for name in ("Pen", "Pens"))
    assert keys_of([first]) == keys_of([second]) != keys_of([EGGS])


async def test_a_row_keeps_tracking_a_manually_edited_listing(shop: Shop) -> None:
    await shop.take(EGGS)
    (eggs,) = shop.lots()
    await shop.node.own_offers.change(eggs, {"name": "Eggs, brown"})
    assert await shop.take(EGGS | {"amount": 8}) == ["amount"]
    assert shop.on_offer() == {"Eggs, brown": 8}
    dearer = EGGS | {"price": {"minor": 35, "per_amount": 1, "currency": "EUR"}}
    assert await shop.take(dearer) == ["replaced"]
    assert shop.on_offer() == {"Eggs": 6}


async def test_an_import_waits_for_a_concurrent_stock_change(shop: Shop) -> None:
    await shop.take(EGGS)
    async with trio.open_nursery() as nursery, shop.node.chains.moving_stock:
        nursery.start_soon(shop.take, EGGS | {"amount": 8})
        await trio.testing.wait_all_tasks_blocked()
        assert shop.on_offer() == {"Eggs": 6}
    assert shop.on_offer() == {"Eggs": 8}


def test_the_fields_that_identify_a_row_are_stable(tmp_path: Path) -> None:
    """Rows are tracked by a digest of these fields. Changing them would relist every row."""
    table = tmp_path / "shop.csv"
    titles = "name;category;amount;minimum;step;price;condition;pay;fits;swap;lend;per_person\n"
    table.write_text(
        f"{titles}Drill;tools;12;2;2;0.30 EUR each;new;cash;VW Golf;1 l of food/milk;1 day;4\n"
        "Bread;;3;;;2 EUR each;;;;;;\n"
    )
    drafts = [row for row in read_file(table, ReadOptions(NOW_MS)) if isinstance(row, LotDraft)]
    until_ms = NOW_MS + 30 * 86_400_000
    bread = {"side": "offer", "name": "Bread", "unit": "H87", "amount": 3, "step": 1}
    bread |= {"price": {"minor": 200, "per_amount": 1, "currency": "EUR"}, "until_ms": until_ms}
    drill = bread | {"name": "Drill", "category": "tools", "amount": 12, "minimum": 2, "step": 2}
    drill |= {"price": {"minor": 30, "per_amount": 1, "currency": "EUR"}, "condition": "new"}
    drill |= {"pay": ["cash"], "fits": ["VW Golf"], "lent_s": 86_400, "per_person": 4}
    drill["swap"] = [{"category": "food/milk", "unit": "MLT", "amount": 1000}]
    assert list(map(lot_of, drafts)) == [drill, bread]
