"""A large batch of new ledger entries is indexed in several smaller slices."""

from __future__ import annotations

import trio
from tests.node.features.imports.test_listing_sync import EGGS, Shop
from trio.testing import wait_all_tasks_blocked

from passby.node.market.indexing_backlog import _COMMIT_SLICE, Backlog
from passby.protocol.entry import Record


async def test_a_large_commit_is_split_up_and_fully_indexed_when_the_block_exits() -> None:
    """`Backlog.in_slices()` splits a commit above the size limit, and waits for it on exit."""
    shop, commit = Shop(), list[Record]()
    await shop.open()
    shop.node.chains.on_records(commit.extend)
    rows = [(str(row), EGGS | {"text": f"Box {row}"}) for row in range(_COMMIT_SLICE + 1)]
    await shop.stock.sync("shop.csv", rows)
    backlog, slices = Backlog(lambda: False), list[list[Record]]()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(backlog.drain, lambda batch: slices.append(list(batch.news)))
        await wait_all_tasks_blocked()
        async with backlog.in_slices():
            assert not backlog.try_defer(commit[:_COMMIT_SLICE])
            assert backlog.try_defer(commit)
        assert slices == [commit[:_COMMIT_SLICE], commit[_COMMIT_SLICE:]]
        assert not backlog.try_defer(commit)
        nursery.cancel_scope.cancel()
