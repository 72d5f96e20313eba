"""Bytes written per entry that a node receives from a peer.

Every entry is an offer, the most expensive kind, and the sellers take turns. The figures include
the search index, the order book snapshot and a closing checkpoint of the ledger's write-ahead log.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import Final

import trio

from passby.ledger import schema
from passby.node.clock import machine_clock
from passby.node.lab.bench._disk_writes.virtual_time import (
    POLL_S,
    VirtualTime,
    running,
    written_bytes,
)
from passby.node.lab.bench.harness import follow
from passby.node.lab.bench.large_ledger_startup import bulk_ingest, listed_records
from passby.node.lab.bench.mesh_nodes import FED_FROM, MeshNode
from passby.node.lab.bench.web_latency import everyday_names
from passby.node.lab.demo.local_cluster import WAIT_WITHIN_S, LocalNode
from passby.protocol.entry import Record

SELLERS: Final = 250
STORED: Final = 3_000
"""Number of offers in the ledger before the measurement."""
ENTRIES: Final = 1_000
"""Number of entries at each rate."""
CITY_PER_S: Final = 6
PEAK_PER_S: Final = 100
SETTLE_S: Final = 62
"""Seconds after the last entry in which deferred writes are still counted."""


class _Source(MeshNode):
    """A peer that relays the given records."""

    def __init__(self, folder: Path, records: Sequence[Record]) -> None:
        super().__init__(0, 1, folder, 0)
        self.is_fed = True
        self._stock = list(records)
        self._numbers |= {record.entry.author: FED_FROM for record in records}

    async def release(self, count: int) -> None:
        """Make the next `count` records available at once."""
        await self.feed(time.time() - 1, count, 1)


def measure(node: LocalNode) -> dict[str, int]:
    """Run a new node, and return the bytes per entry at each rate."""
    now_ms, total = machine_clock(), STORED + 2 * ENTRIES
    products = [(None, name) for name in everyday_names()]
    records = sorted(
        listed_records(total, now_ms, products, total // SELLERS),
        key=lambda record: record.entry.seq,
    )
    follow(node, {record.entry.author for record in records}, now_ms)
    # Each seller's latest offer is fetched instead, which subscribes the node to that chain.
    bulk_ingest(node.home.database_path, iter(records[:STORED]))
    with running(node) as clock, closing(schema.open_writer(node.home.database_path)) as ledger:
        run = _Run(_Source(node.home.path.parent, records), clock, ledger)
        return trio.run(run.measure, node.address)


class _Run:
    def __init__(self, source: _Source, clock: VirtualTime, ledger: schema.Connection) -> None:
        self._source = source
        self._clock = clock
        self._ledger = ledger
        self._checkpoint_bytes = 0

    async def measure(self, address: str) -> dict[str, int]:
        async with trio.open_nursery() as nursery:
            await nursery.start(self._source.live)
            await self._source.release(SELLERS + STORED)
            await self._source.join(address)
            await self._wait_for_offers(STORED)
            at_start = await self._settled_bytes()
            await self._feed_on_virtual_time()
            after_city = await self._settled_bytes()
            await self._source.feed(time.time(), PEAK_PER_S, ENTRIES / PEAK_PER_S)
            await self._wait_for_offers(STORED + 2 * ENTRIES)
            after_peak = await self._settled_bytes()
            nursery.cancel_scope.cancel()
        return {
            f"entry_at_{CITY_PER_S}_per_s": (after_city - at_start) // ENTRIES,
            f"entry_at_{PEAK_PER_S}_per_s": (after_peak - after_city) // ENTRIES,
        }

    async def _feed_on_virtual_time(self) -> None:
        started_s = self._clock.now_s()
        for count in range(1, ENTRIES + 1):
            await self._source.release(1)
            await trio.to_thread.run_sync(self._clock.skip_to, started_s + count / CITY_PER_S)
            await self._wait_for_offers(STORED + count)

    async def _wait_for_offers(self, count: int) -> None:
        with trio.fail_after(WAIT_WITHIN_S):
            while self._ledger.execute("SELECT count(*) FROM lots").fetchall()[0][0] < count:  # noqa: ASYNC110 - another process
                await trio.sleep(POLL_S)

    async def _settled_bytes(self) -> int:
        for _ in range(SETTLE_S):
            await trio.to_thread.run_sync(self._clock.run_for, 1, 1)
            await trio.sleep(10 * POLL_S)  # lets the source answer pings
        before = written_bytes("thread-self")
        self._ledger.execute("PRAGMA wal_checkpoint(FULL)").fetchall()
        self._checkpoint_bytes += written_bytes("thread-self") - before
        return self._checkpoint_bytes + await trio.to_thread.run_sync(self._clock.written_bytes)
