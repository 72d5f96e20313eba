"""Imports are idempotent: after any failure, a retry lists each row exactly once."""

from __future__ import annotations

import shutil
from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import pytest
import trio
from tests.node.features.imports.test_listing_sync import EGGS, MILK, NOW_MS, Shop

from passby.geo.book_lots import Side
from passby.ledger.entry_drafts import Draft, ReserveStock
from passby.ledger.ingest import SignatureCheck
from passby.ledger.open_lots import Skipped, open_lots, open_requests
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.write_batch import Batch, NoteChanges
from passby.node.api.lots import LotsJson
from passby.node.features.imports import listing_sync as stock_module
from passby.node.features.imports.export_lots import table
from passby.node.features.imports.import_undo import ImportUndo
from passby.node.features.imports.readers import LotDraft, ReadOptions, read_file
from passby.node.features.imports.readers.api_payloads import keys_of, lot_of
from passby.node.market.listing import close
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError

SCHEMAS = Path(__file__).parents[3] / "ledger" / "schemas"
TEA = EGGS | {"name": "Tea", "category": "food/tea"}
WISH = EGGS | {"name": "Flour", "category": "food/flour", "side": "request"}
BEFORE = [EGGS, MILK, EGGS, WISH]
DEARER = {"price": {"minor": 40, "per_amount": 1, "currency": "EUR"}}
AFTER = [EGGS | DEARER, MILK | {"amount": 500}, EGGS | {"amount": 0}, TEA, WISH | {"amount": 0}]
FIRST = {("Eggs", 6, 30): 2, ("Milk", 1000, 30): 1, ("Flour", 6, 30): 1}
SECOND = {("Eggs", 6, 40): 1, ("Milk", 500, 30): 1, ("Tea", 6, 30): 1}
"""The open listings after each import: name, amount and price."""


class BreakingStore(SqliteStore):
    """Fails at one write: before it like a full disk, or after it like a killed process."""

    def __init__(self, path: Path) -> None:
        super().__init__(path)
        self.writes = 0
        self.breaks_at = 0
        self.is_written = False

    def commit(self, batches: Sequence[Batch], *, durable: bool) -> None:
        self._break(lambda: super(BreakingStore, self).commit(batches, durable=durable))

    def note(self, changes: NoteChanges) -> None:
        self._break(lambda: super(BreakingStore, self).note(changes))

    def _break(self, write: Callable[[], None]) -> None:
        self.writes += 1
        if self.writes != self.breaks_at:
            write()
            return
        if self.is_written:
            write()
        raise LocalError("It broke.")


async def open_shop(path: Path, *, is_new: bool = False) -> tuple[Shop, BreakingStore]:
    store = BreakingStore(path)
    shop = Shop(store=store)
    if is_new:
        await shop.open()
    return shop, store


@pytest.fixture
async def shop() -> Shop:
    made = Shop()
    await made.open()
    return made


async def import_rows(shop: Shop, lots: Sequence[dict[str, Any]], run: str = "") -> list[str]:
    """Import rows in batches of two. `passby listing import` uses batches of 500."""
    rows = list(zip(keys_of(lots), lots, strict=True))
    done: list[str] = []
    for at in range(0, len(rows), 2):
        results = await shop.stock.take("shop.csv", rows[at : at + 2], run=run)
        done += [str(result["done"]) for result in results]
    return done


def market(shop: Shop) -> Counter[tuple[str, int, int]]:
    """Return a counter of the shop's open listings, keyed by (name, amount, price)."""
    reader, found = shop.node.chains.reader, Counter[tuple[str, int, int]]()
    for lot in open_lots(reader.open_lots(shop.now_ms), Skipped()):
        found[lot.offer.name, lot.remaining, lot.offer.price.minor] += 1
    for one in open_requests(reader.open_requests(shop.now_ms), Skipped()):
        if not reader.noted(EntryType.WITHDRAW, one.id, one.author):
            found[one.request.name, one.request.amount, one.request.price.minor] += 1
    return found


async def write_ledger(path: Path, *files: Sequence[dict[str, Any]]) -> None:
    """Create a ledger database at `path` by importing each list of rows in turn."""
    shop, store = await open_shop(path, is_new=True)
    for number, lots in enumerate(files):
        await import_rows(shop, lots, run=str(number))
    store.close()


@pytest.fixture(scope="module")
def ledgers(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a directory with ledgers from before and after an import."""
    folder = tmp_path_factory.mktemp("ledgers")
    trio.run(write_ledger, folder / "none")
    trio.run(write_ledger, folder / "before", BEFORE)
    trio.run(write_ledger, folder / "after", BEFORE, AFTER)
    return folder


async def run_step(shop: Shop, what: str) -> None:
    match what:
        case "import":
            await import_rows(shop, BEFORE, "0")
        case "import what has changed":
            await import_rows(shop, AFTER, "1")
        case "take back":
            await ImportUndo(shop.stock, shop.node).take_back("1", is_dry=False)


STEPS = {
    "import": ("none", 2, FIRST),
    "import what has changed": ("before", 3, SECOND),
    "take back": ("after", 1, FIRST),
}


@pytest.mark.parametrize("is_written", [False, True], ids=["disk full", "killed, answer lost"])
@pytest.mark.parametrize(
    ("what", "step"), [(what, at + 1) for what, (_, most, _) in STEPS.items() for at in range(most)]
)
async def test_a_retry_after_a_failure_at_any_step_applies_each_change_once(
    ledgers: Path, tmp_path: Path, what: str, step: int, *, is_written: bool
) -> None:
    start, most, wanted = STEPS[what]
    path = tmp_path / "ledger.db"
    shutil.copy(ledgers / start, path)
    shop, store = await open_shop(path)
    store.breaks_at, store.is_written = step, is_written
    with pytest.raises(LocalError, match="It broke"):
        await run_step(shop, what)
    assert store.writes == step
    store.close()

    again, store = await open_shop(path)
    is_undone = what == "take back" and is_written
    if is_undone:
        with pytest.raises(RefusedError, match="no import"):
            await run_step(again, what)
    else:
        await run_step(again, what)
    assert store.writes == (0 if is_undone else most - step + (not is_written))
    assert market(again) == wanted
    head = again.node.chains.head_seq(again.node.chains.author)
    await import_rows(again, AFTER if wanted is SECOND else BEFORE)
    assert again.node.chains.head_seq(again.node.chains.author) == head
    store.close()


async def test_undo_reverts_imports_one_by_one(shop: Shop) -> None:
    """Also check that a dry run of the undo reports the same result and changes nothing."""
    await import_rows(shop, BEFORE, "0")
    await import_rows(shop, AFTER, "1")
    undo = ImportUndo(shop.stock, shop.node)
    told = await undo.take_back(is_dry=True)
    assert market(shop) == SECOND
    assert await undo.take_back(is_dry=False) == told | {"dry_run": False}
    assert (told["closed"], told["listed"], told["amount"], told["kept"]) == (2, 3, 1, [])
    assert (told["run"], told["file"], told["at_ms"]) == ("1", "shop.csv", NOW_MS)
    assert market(shop) == FIRST
    with pytest.raises(RefusedError, match="no import"):
        await undo.take_back("1", is_dry=False)
    assert (await undo.take_back(is_dry=False))["run"] == "0"
    assert not market(shop)
    with pytest.raises(RefusedError, match="no import"):
        await undo.take_back(is_dry=False)


async def test_undo_reverts_a_row_that_one_import_changed_twice(shop: Shop) -> None:
    """An import changes a row twice if, for example, its file is reread with another currency."""
    await import_rows(shop, [EGGS, MILK], "0")
    await import_rows(shop, [EGGS | DEARER, MILK], "0")
    await ImportUndo(shop.stock, shop.node).take_back(is_dry=False)
    assert not market(shop)


async def test_undo_does_not_reopen_a_listing_that_was_closed_since(shop: Shop) -> None:
    await import_rows(shop, [EGGS], "0")
    await import_rows(shop, [EGGS | DEARER], "1")
    (lot,) = map(shop.node.chains.reader.record, shop.lots())
    assert lot is not None
    await close(shop.node.chains, lot)
    done = await ImportUndo(shop.stock, shop.node).take_back(is_dry=False)
    assert [one["why"] for one in done["kept"]] == ["The listing has been closed since the import."]
    assert not market(shop)


async def test_undo_restores_a_listing_that_was_merged_with_a_listing_from_another_file(
    shop: Shop,
) -> None:
    for number, (source, lot) in enumerate(
        (("a.csv", EGGS), ("b.csv", EGGS | DEARER), ("b.csv", EGGS))
    ):
        await shop.stock.take(source, [("eggs", lot)], run=str(number))
    assert market(shop) == {("Eggs", 6, 30): 1}
    await ImportUndo(shop.stock, shop.node).take_back(is_dry=False)
    assert market(shop) == {("Eggs", 6, 30): 1, ("Eggs", 6, 40): 1}


async def test_a_new_file_updates_the_amounts_listed_by_an_earlier_one(shop: Shop) -> None:
    """A shop exports a new file each week. Undoing the later import keeps the earlier one."""
    await shop.stock.take("week 1.csv", [("eggs", EGGS), ("milk", MILK)], run="1")
    await shop.stock.take("week 2.csv", [("eggs", EGGS | {"amount": 9}), ("milk", MILK)], run="2")
    assert market(shop) == {("Eggs", 9, 30): 1, ("Milk", 1000, 30): 1}
    await ImportUndo(shop.stock, shop.node).take_back(is_dry=False)
    assert market(shop) == {("Eggs", 6, 30): 1, ("Milk", 1000, 30): 1}


async def test_undo_preserves_reservations_made_since_the_import(shop: Shop) -> None:
    await import_rows(shop, [EGGS], "0")
    await import_rows(shop, [EGGS | DEARER], "1")
    (lot,) = shop.lots()
    stock = shop.node.chains.reader.lot(lot)
    assert stock is not None
    facts, move = (NOW_MS + 60_000, bytes(32)), ReserveStock(stock.lot_seq, 2)
    await shop.node.say([Draft(EntryType.RESERVE, (bytes(32), lot), facts, move=move)])
    done = await ImportUndo(shop.stock, shop.node).take_back(is_dry=False)
    ((name, promised),) = [(one["name"], one["promised"]) for one in done["kept"]]
    assert (name, promised) == ("Eggs", 2)
    assert market(shop) == {("Eggs", 4, 30): 1}


async def test_an_import_reuses_identical_listings_if_its_tracking_records_are_lost(
    shop: Shop,
) -> None:
    await import_rows(shop, BEFORE)
    listed = market(shop)
    await shop.node.chains.call(lambda store: store.note(NoteChanges(ended_ms=2**62)))
    assert shop.node.chains.reader.listed_rows() == {}
    assert await import_rows(shop, BEFORE) == ["same"] * 4
    assert market(shop) == listed
    # Only two listings exist to be reused, so a third identical row gets a new one.
    assert await import_rows(shop, [EGGS, EGGS, EGGS]) == ["same", "same", "listed"]


async def test_a_row_offered_by_the_users_other_device_is_not_listed_again(shop: Shop) -> None:
    """The duplicate is detected although this device has no record of the other's import."""
    await import_rows(shop, [EGGS])
    laptop = Shop(name="laptop")
    await laptop.open()
    phone = shop.node.chains.author
    chain = shop.node.chains.reader.log(phone, None, 99)[::-1]
    await laptop.node.chains.admit(chain, SignatureCheck.EACH)
    laptop.node.market.own_devices = lambda: frozenset({phone, laptop.node.chains.author})
    with pytest.raises(RefusedError, match="other device"):
        await import_rows(laptop, [EGGS])
    assert await import_rows(laptop, [TEA]) == ["listed"]


async def test_importing_an_edited_export_updates_the_original_offers(
    shop: Shop, tmp_path: Path
) -> None:
    await import_rows(shop, [EGGS, MILK, TEA])
    shown = LotsJson(shop.node)
    books = shop.node.market.near(Side.OFFER, own=True, radius_m=1000, limit=100)
    text = table([shown.lot(lot) for lot, _ in books], NOW_MS)
    file = tmp_path / "exported.csv"

    async def come_back(text: str) -> list[str]:
        file.write_text(text)
        drafts = list(read_file(file, ReadOptions(NOW_MS, currency="EUR")))
        lots = [lot_of(one) if isinstance(one, LotDraft) else dict(one.lot) for one in drafts]
        results = await shop.stock.take("exported.csv", list(zip(keys_of(lots), lots, strict=True)))
        return [str(result["done"]) for result in results]

    assert await come_back(text) == ["same"] * 3
    edited = text.replace("Tea", "Green tea").replace(",1000,", ",700,")
    done = await come_back(edited)
    assert Counter(done) == {"same": 1, "amount": 1, "replaced": 1}
    assert {name for name, _, _ in market(shop)} == {"Eggs", "Milk", "Green tea"}
    assert market(shop)["Milk", 700, 30] == 1


async def test_an_edited_export_can_be_undone_although_another_file_tracks_its_offers(
    shop: Shop,
) -> None:
    await shop.stock.take("shop.csv", [("eggs", EGGS)], run="1")
    (lot,) = shop.lots()
    edited = EGGS | {"name": "Duck eggs", "exported": lot.hex()}
    await shop.stock.take("exported.csv", [("duck eggs", edited)], run="2")
    assert market(shop) == {("Duck eggs", 6, 30): 1}
    await ImportUndo(shop.stock, shop.node).take_back(is_dry=False)
    assert market(shop) == {("Eggs", 6, 30): 1}
    assert await shop.stock.take("shop.csv", [("eggs", EGGS)]) == [
        {"id": next(iter(shop.lots())).hex(), "done": "same"}
    ]


async def test_rows_tracked_by_the_previous_version_are_migrated(tmp_path: Path) -> None:
    path, rows = tmp_path / "passby.db", tmp_path / "stock.json"
    shutil.copy(SCHEMAS / "10.db", path)
    shutil.copy(SCHEMAS / "10.stock.json", rows)
    store = SqliteStore(path)
    shop = Shop(rows, store)
    listed = market(shop)
    assert await shop.take(EGGS, MILK | {"amount": 400}, EGGS) == ["same"] * 3
    assert not rows.exists()
    assert len(store.listed_rows()) == 3
    assert market(shop) == listed
    store.close()


async def test_a_row_is_no_longer_tracked_once_its_offer_expires(shop: Shop) -> None:
    await shop.take(EGGS | {"until_ms": NOW_MS + 60_000}, MILK)
    shop.now_ms += 60_001
    assert await shop.take(TEA) == ["listed"]
    rows = shop.node.chains.reader.listed_rows()
    assert len(rows) == 2


async def test_a_file_with_too_many_rows_is_refused_before_any_is_listed(
    shop: Shop, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(stock_module, "STOCK_ROWS_MAX", 3)
    await shop.take(EGGS, MILK)
    await shop.stock.begin("shop.csv", keys_of([EGGS, MILK, TEA]))
    with pytest.raises(RefusedError, match="At most 3 imported rows"):
        await shop.stock.begin("other.csv", keys_of([EGGS, TEA, WISH]))


async def test_a_dry_run_reports_the_changes_without_applying_them(shop: Shop) -> None:
    await import_rows(shop, BEFORE)
    head = shop.node.chains.head_seq(shop.node.chains.author)
    rows = list(zip(keys_of(AFTER), AFTER, strict=True))
    results = await shop.stock.take("shop.csv", rows, is_dry=True)
    assert [result["done"] for result in results] == [
        "replaced", "amount", "gone", "listed", "gone",
    ]  # fmt: skip
    assert shop.node.chains.head_seq(shop.node.chains.author) == head
    assert market(shop) == FIRST
