"""Full-text search of listings, whose index stays consistent with the order books."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import BRAKE_FLUID, HOME, Household, street

from passby.geo.book_lots import Side
from passby.geo.cells import cell_at
from passby.ledger.fulltext_sqlite import TextIndex
from passby.ledger.open_lots import said_in
from passby.node.market import fulltext as search_module
from passby.node.market.listing import close, draft_of, read_listed

NEARBY, FARTHER = cell_at(52.378, 4.884), cell_at(52.39, 4.89)


async def search_ids(household: Household, typed: str, **filters: Any) -> list[bytes]:
    asked = {"side": Side.OFFER, "radius_m": 5_000, "limit": 50} | filters
    side = asked.pop("side")
    lots = await household.participant.market.search(side, typed, **asked)
    return [lot.id for lot, _ in lots]


def index_files(folder: Path) -> list[Path]:
    return list(folder.glob("ann.words.db*"))


async def close_listing(household: Household, lot: bytes) -> None:
    record = household.participant.chains.reader.record(lot)
    assert record is not None
    await close(household.participant.chains, record)


@pytest.fixture(params=["in memory", "on disk"])
def folder(request: pytest.FixtureRequest, tmp_path: Path) -> Path | None:
    return None if request.param == "in memory" else tmp_path


async def test_a_peers_listing_is_found_by_its_text_until_it_is_closed(
    folder: Path | None,
) -> None:
    async with street(MemoryNetworkFactory(), folder) as here:
        ann, ben = await here.start_connected("ann", "ben")
        lot = await ann.list(name="Bremsflüssigkeit DOT 4", text="half a tin, opened in May")
        other = await ann.list(name="Winter tyres", category="cars/tyres", gtin="4006381333931")
        await eventually(lambda: ben.has_lot(lot) and ben.has_lot(other))
        assert await search_ids(ben, "bremsflüssigkeit dot 4") == [lot]
        assert await search_ids(ben, "4 DOT tin") == [lot]
        assert await search_ids(ben, "may op") == [lot]
        assert await search_ids(ben, "tyres", category="fluids") == []
        assert await search_ids(ben, "tyres", category="cars") == [other]
        assert await search_ids(ben, "tyres", gtin="04006381333931") == [other]
        assert await search_ids(ben, "tyres", gtin="4012345678901") == []
        assert await search_ids(ben, "tyres", own=True) == []
        assert await search_ids(ann, "tyres", own=True) == [other]
        assert await search_ids(ben, "tyres", side=Side.REQUEST) == []
        assert await search_ids(ben, '"tyres OR (') == []
        await close_listing(ann, other)
        await eventually(lambda: not ben.has_lot(other))
        assert await search_ids(ben, "tyres") == []


async def test_results_are_ranked_by_distance_and_relevance(
    folder: Path | None,
) -> None:
    async with street(MemoryNetworkFactory(), folder) as here:
        (ann,) = await here.start_connected("ann")
        far = await ann.list(name="Ladder", cell=f"{FARTHER:x}")
        near = await ann.list(name="Ladder", cell=f"{NEARBY:x}")
        aside = await ann.list(name="Paint", text="comes with a ladder", cell=f"{NEARBY:x}")
        ranked = await search_ids(ann, "ladder")
        assert set(ranked) == {near, far, aside}
        assert ranked.index(near) == 0
        assert ranked.index(near) < ranked.index(aside)
        away = await ann.list(name="Ladder", cell=f"{cell_at(48.1, 11.6):x}")
        assert away not in await search_ids(ann, "ladder")


async def test_the_nearest_listings_are_kept_when_too_many_match(
    folder: Path | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(search_module, "TEXT_MATCHES_MAX", 3)
    async with street(MemoryNetworkFactory(), folder) as here:
        (ann,) = await here.start_connected("ann")
        for at in range(4):
            await ann.list(name=f"Ladder {at}", cell=f"{FARTHER:x}")
        near = [await ann.list(name=f"Ladder {at}", cell=f"{NEARBY:x}") for at in range(3)]
        assert set(await search_ids(ann, "ladder")) == set(near)


async def test_an_erased_listing_is_removed_from_the_results_and_the_index_file(
    tmp_path: Path,
) -> None:
    async with street(MemoryNetworkFactory(), tmp_path) as here:
        (ann,) = await here.start_connected("ann")
        lot = await ann.list(name="Unforgettable")
        assert await search_ids(ann, "unforgettable") == [lot]
        assert await ann.participant.chains.erase(lot)
        assert await search_ids(ann, "unforgettable") == []
        for file in index_files(tmp_path):
            assert b"forgettable" not in file.read_bytes()


async def test_a_stopped_node_has_closed_the_index_file(tmp_path: Path) -> None:
    async with street(MemoryNetworkFactory(), tmp_path) as here:
        (ann,) = await here.start_connected("ann")
        lot = await ann.list(name="Ladder")
        assert await search_ids(ann, "ladder") == [lot]
        assert len(index_files(tmp_path)) > 1
    assert [file.name for file in index_files(tmp_path)] == ["ann.words.db"]


async def test_a_stale_index_is_resynchronised_with_the_books(
    tmp_path: Path,
) -> None:
    async with street(MemoryNetworkFactory(), tmp_path) as here:
        (ann,) = await here.start_connected("ann")
        kept = await ann.list(name="Ladder")
        closed = await ann.list(name="Ladder, sold")
        assert set(await search_ids(ann, "ladder")) == {kept, closed}
        before = {file: file.read_bytes() for file in index_files(tmp_path)}
        await close_listing(ann, closed)
        lots = [await ann.list(name=f"Ladder {at}") for at in range(3)]
        await ann.stop()
        # Simulate a crash that loses the most recent index writes.
        for file in index_files(tmp_path):
            file.unlink()
        for file, raw in before.items():
            file.write_bytes(raw)
        await ann.start()
        market = ann.participant.market
        await eventually(lambda: market.is_whole)
        await market.words_in_step()
        assert set(await search_ids(ann, "ladder")) == {kept, *lots}


async def test_listings_that_overflow_the_indexing_queue_are_indexed_from_the_ledger_later(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(search_module, "TEXT_PENDING_MAX", 2)
    monkeypatch.setattr(search_module, "TEXT_BATCH", 4)
    async with street(MemoryNetworkFactory(), tmp_path) as here:
        (ann,) = await here.start_connected("ann")
        listed = [read_listed(BRAKE_FLUID | {"name": f"Ladder {at}"}) for at in range(20)]
        drafts = [draft_of(each, HOME, ann.clock()) for each in listed]
        records = await ann.participant.say(drafts)
        await ann.participant.market.words_in_step()
        assert set(await search_ids(ann, "ladder")) == {record.entry.id for record in records}


async def test_a_search_does_not_wait_for_a_restored_market_to_be_fully_indexed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(search_module, "TEXT_AWAITED_MAX", 2)
    async with street(MemoryNetworkFactory(), tmp_path) as here:
        (ann,) = await here.start_connected("ann")
        market = ann.participant.market
        books = market.offers, market.requests
        words = search_module.WordSearch(tmp_path / "restored", ann.participant.chains)
        said = [read_listed(BRAKE_FLUID | {"name": f"Ladder {at}"}) for at in range(3)]
        records = await ann.participant.say([draft_of(each, HOME, ann.clock()) for each in said])
        for record in records:
            offer = said_in(record)
            assert offer is not None
            words.put(market.lot(record.entry.id), offer)
        assert await words.find(Side.OFFER, "ladder", HOME, books) == []
        await words.settle(books)
        assert len(await words.find(Side.OFFER, "ladder", HOME, books)) == 3


async def test_a_corrupt_index_file_is_rebuilt_after_a_restart(tmp_path: Path) -> None:
    async with street(MemoryNetworkFactory(), tmp_path) as here:
        (ann,) = await here.start_connected("ann")
        lot = await ann.list(name="Ladder")
        assert await search_ids(ann, "ladder") == [lot]
        await ann.stop()
        for file in index_files(tmp_path):
            file.write_bytes(b"no database" * 1000)
        await ann.start()
        await eventually(lambda: ann.participant.market.is_whole)
        await ann.participant.market.words_in_step()
        assert await search_ids(ann, "ladder") == [lot]


async def test_a_small_batch_of_index_writes_is_buffered_and_flushed_on_shutdown(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def indexed_ids() -> bytes:
        with closing(TextIndex(tmp_path / "ann.words.db")) as index:
            return index.ids()

    monkeypatch.setattr(search_module, "TEXT_EVERY_S", 0.001)
    monkeypatch.setattr(search_module, "_BUFFERED_MAX_S", float("inf"))
    async with street(MemoryNetworkFactory(), tmp_path) as here:
        (ann,) = await here.start_connected("ann")
        first = await ann.list(name="Ladder")
        await eventually(lambda: bool(index_files(tmp_path)))  # created by the first reconciliation
        assert await search_ids(ann, "ladder") == [first]
        lots = [await ann.list(name=f"Ladder {number}") for number in range(10)]
        assert indexed_ids() == first
    assert all(lot in indexed_ids() for lot in lots)
