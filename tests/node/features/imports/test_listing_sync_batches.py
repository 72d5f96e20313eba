"""An import in many batches reads its tracking records once, and never uses outdated ones."""

from __future__ import annotations

from typing import Any

import pytest
from tests.node.features.imports.test_listing_sync import EGGS, MILK, Shop

from passby.ledger.ingest import SignatureCheck
from passby.ledger.reader_sqlite import SqliteReader
from passby.node.features.imports.listing_sync import StockFiles
from passby.node.market.limits import API_LOTS_MAX
from passby.node.participant import Participant
from passby.protocol.errors import RefusedError


async def _node() -> Participant:
    shop = Shop()
    await shop.open()
    return shop.node


async def _sync(stock: StockFiles, row: dict[str, Any], *, is_dry: bool = False) -> str:
    (result,) = await stock.sync("shop.csv", [(row["name"], row)], is_dry=is_dry)
    return result["done"]


async def test_consecutive_batches_read_the_tracking_records_once(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    reads: list[None] = []
    listed_rows = SqliteReader.listed_rows

    def counted(reader: SqliteReader) -> object:
        reads.append(None)
        return listed_rows(reader)

    monkeypatch.setattr(SqliteReader, "listed_rows", counted)
    stock = StockFiles(None, await _node())
    done = [await _sync(stock, row) for row in (EGGS, MILK, EGGS)]
    assert (done, len(reads)) == (["listed", "listed", "same"], 1)


async def test_a_dry_run_does_not_affect_the_next_import_batch() -> None:
    stock = StockFiles(None, await _node())
    await _sync(stock, EGGS)
    assert await _sync(stock, EGGS | {"amount": 9}, is_dry=True) == "amount"
    assert await _sync(stock, EGGS | {"amount": 9}) == "amount"


async def test_an_import_batch_sees_stock_changes_made_since_the_previous_batch() -> None:
    node = await _node()
    stock = StockFiles(None, node)
    await _sync(stock, EGGS)
    await _sync(StockFiles(None, node), EGGS | {"amount": 9})
    assert await _sync(stock, EGGS) == "amount"


def _boxes(count: int) -> list[tuple[str, dict[str, Any]]]:
    return [(str(row), EGGS | {"text": f"Box {row}"}) for row in range(count)]


@pytest.mark.slow
async def test_an_import_batch_of_the_maximum_size_is_published_in_one_commit() -> None:
    node = await _node()
    sizes: list[int] = []
    node.chains.on_records(lambda records: sizes.append(len(records)))
    await StockFiles(None, node).sync("shop.csv", _boxes(API_LOTS_MAX))
    assert sizes == [API_LOTS_MAX]


async def test_an_import_batch_publishes_nothing_if_its_last_row_is_refused() -> None:
    phone, laptop = Shop(), Shop(name="laptop")
    for device in (phone, laptop):
        await device.open()
    await phone.take(MILK)
    other, chains = phone.node.chains, laptop.node.chains
    await chains.admit(other.reader.log(other.author, None, 9)[::-1], SignatureCheck.EACH)
    laptop.node.market.own_devices = lambda: frozenset({other.author, chains.author})
    head_seq = chains.head_seq(chains.author)
    with pytest.raises(RefusedError, match="other device"):
        await laptop.stock.sync("shop.csv", [*_boxes(API_LOTS_MAX - 1), ("milk", MILK)])
    assert chains.head_seq(chains.author) == head_seq
