"""Benchmark of start-up time and request latency for a node with a large ledger.

The first part writes a ledger of `LOTS` open offers, `LISTED` per seller, through the real store.
It then measures in process the time from opening the ledger until the order books are complete and
checked against it:

- `ready_s`: starting from the snapshot that a clean shutdown saved.
- `ready_after_kill_s`: starting from a snapshot that lacks the last `MISSED` offers, as after a
  kill.
- `ready_by_reading_s`: without a snapshot, reading every offer from the ledger.

The baseline is one SQLite scan over the open offers.

The second part starts a daemon with `WISHED` open offers. It times a whole `passby request`
process, which publishes a request and prints its matches. The baseline is `passby node version`,
which starts the interpreter and the CLI but does not contact the node.
"""

from __future__ import annotations

import csv
import json
import math
import random
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import closing
from itertools import cycle, islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import trio

from passby.geo.cells import cell_at, cell_text, topic_cell
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.store_sqlite import SqliteStore
from passby.node.clock import machine_clock
from passby.node.home.rollback_guard import NAME as GUARD_NAME
from passby.node.home.rollback_guard import begin
from passby.node.lab.bench.harness import as_ms
from passby.node.lab.demo.local_cluster import LocalNode, free_ports
from passby.node.market import book_snapshot
from passby.node.market.market import Market
from passby.node.storage.chains import Chains
from passby.node.storage.writer_thread import open_storage
from passby.protocol.entry import SALT_BYTES, Body, Record, payload_hash, sign
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.keys import SigningKey
from passby.protocol.payloads import Offer, encode_payload
from passby.protocol.price import Price
from passby.protocol.units import Unit

LOTS: Final = 1_000_000
WISHED: Final = 100_000
WISHES: Final = 15
UP_WITHIN_S: Final = 300.0
LISTED: Final = 250
MISSED: Final = 10_000
"""Number of offers added after the last order book snapshot, to simulate a killed node."""
CATEGORIES: Final = 25
DENSITY_KM2: Final = 1_000
CENTRE: Final = (52.52, 13.4)
DAY_MS: Final = 86_400_000
GROUP: Final = 5_000
RESOLUTION: Final = 8
_POLL_INTERVAL_S: Final = 0.02
_DEGREE_M: Final = 111_195


def figures(data: Path, lots: int = LOTS, wished: int = WISHED) -> dict[str, Any]:
    """Return start-up times with `lots` offers and request latency with `wished` offers.

    `data` is the directory that contains `products.csv`.
    """
    with TemporaryDirectory(prefix="passby-bench-") as folder:
        return {
            **_startup_figures(Path(folder) / "ready", lots, data),
            **_request_figures(Path(folder) / "wish", wished, data),
        }


def _startup_figures(folder: Path, lots: int, data: Path) -> dict[str, Any]:
    folder.mkdir()
    database, snapshot_path = folder / "passby.db", folder / "books.npz"
    begin(folder / GUARD_NAME)
    records = listed_records(lots + MISSED, machine_clock(), products(data))
    bulk_ingest(database, islice(records, lots + -(-lots // LISTED)))
    reading_s = trio.run(_time_startup, database, snapshot_path, lots)
    snapshot_s = trio.run(_time_startup, database, snapshot_path, lots)
    # Simulate a kill: the ledger has offers that the saved snapshot lacks.
    bulk_ingest(database, records)
    killed_s = trio.run(_time_startup, database, snapshot_path, lots + MISSED)
    with closing(SqliteReader.open(database)) as reader:
        started = time.perf_counter()
        if sum(1 for _ in reader.open_lots(machine_clock())) != lots + MISSED:
            raise AssertionError("not every lot is open")
        baseline_s = time.perf_counter() - started
    return {
        "ready_s": round(snapshot_s, 2),
        "ready_after_kill_s": round(killed_s, 2),
        "ready_by_reading_s": round(reading_s, 2),
        "ready_reference_s": round(baseline_s, 2),
    }


async def _time_startup(database: Path, snapshot_path: Path, lots: int) -> float:
    """Return the seconds until the order books are fully loaded, then save a snapshot."""
    key = SigningKey(bytes(32))
    started = time.perf_counter()
    async with open_storage(database, key.public) as storage, trio.open_nursery() as nursery:
        chains = Chains(storage, key, machine_clock, bytes)
        market = Market(
            chains, machine_clock, cell_at(*CENTRE, RESOLUTION), database.with_name("words.db")
        )
        snapshot = book_snapshot.load_snapshot(snapshot_path)
        if snapshot is not None:
            market.adopt(*snapshot)
        nursery.start_soon(market.run)
        while not market.is_whole:  # noqa: ASYNC110 - there is no event for this
            await trio.sleep(_POLL_INTERVAL_S)
        ready_s = time.perf_counter() - started
        if len(market.offers) != lots:
            raise AssertionError("not every lot is in the book")
        await book_snapshot.save_snapshot(snapshot_path, (market.offers, market.requests))
        nursery.cancel_scope.cancel()
    return ready_s


def _request_figures(folder: Path, lots: int, data: Path) -> dict[str, Any]:
    (port,) = free_ports(1)
    cell = cell_text(cell_at(*CENTRE, RESOLUTION))
    node = LocalNode(folder, "Ada", cell, port, machine_clock())
    fill(node.home.database_path, lots, machine_clock(), data)
    node.start()
    try:
        node.wait_until_up()
        deadline_s = time.monotonic() + UP_WITHIN_S
        while node.get("/v1/status")["lots_open"] < lots:
            if time.monotonic() > deadline_s:
                raise LocalError("Not every lot was read in time.", "See whether it is busy.")
            time.sleep(_POLL_INTERVAL_S)
        request_times, baseline_times = [], []
        for number in range(WISHES):
            arguments = ("request", f"Sweets {number}", "--category", "goods-1/kind-1")
            baseline_times.append(_time_command(node.home.path, "version")[0])
            elapsed_s, output = _time_command(
                node.home.path, *arguments, "--price", "15EUR", "--amount", "1"
            )
            if len(json.loads(output)["matches"]) == 0:
                raise AssertionError("no match was shown")
            request_times.append(elapsed_s)
    finally:
        node.stop()
    return {
        "wish_ms": {
            "p50": as_ms(statistics.median(request_times)),
            "best": as_ms(min(request_times)),
        },
        "wish_reference_ms": {
            "p50": as_ms(statistics.median(baseline_times)),
            "best": as_ms(min(baseline_times)),
        },
    }


def _time_command(home: Path, *arguments: str) -> tuple[float, bytes]:
    started = time.perf_counter()
    process = subprocess.run(  # noqa: S603  # our own interpreter and module
        [sys.executable, "-m", "passby.node.cli", *arguments, "--json", "--home", str(home)],
        capture_output=True,
        check=True,
    )
    return time.perf_counter() - started, process.stdout


def fill(path: Path, lots: int, now_ms: int, data: Path) -> None:
    """Create a ledger at `path` with `lots` open offers of the products in `data`/products.csv."""
    bulk_ingest(path, listed_records(lots, now_ms, products(data)))


def bulk_ingest(path: Path, records: Iterator[Record]) -> None:
    """Ingest records directly into the ledger at `path`, using the bulk ingest path."""
    store = SqliteStore(path)
    try:
        while group := list(islice(records, GROUP)):
            store.commit([admit(store.view(group), group, SignatureCheck.RUNS)], durable=False)
    finally:
        store.close()


def products(data: Path) -> list[tuple[str, str]]:
    """Return (GTIN, name) for each row of products.csv in the directory `data`.

    Raises:
        UsageError: the file cannot be read.
    """
    try:
        with (data / "products.csv").open(encoding="utf-8", newline="") as rows:
            return [(row["gtin"], row["name"]) for row in csv.DictReader(rows)]
    except OSError:
        raise UsageError(
            f"There is no products.csv in {data}.", "Say with --data where it is."
        ) from None


def listed_records(
    lots: int, now_ms: int, products: Sequence[tuple[str | None, str]], listed: int = LISTED
) -> Iterator[Record]:
    """Yield the signed chains of synthetic sellers, each a genesis entry followed by offers.

    Args:
        lots: the total number of offers.
        now_ms: a time at which all offers are open, in Unix milliseconds.
        products: the (GTIN or None, name) pairs to offer, used in rotation.
        listed: the number of offers per seller.
    """
    rng = random.Random(lots)  # noqa: S311  # a workload, not a secret
    side_deg = math.sqrt(lots / DENSITY_KM2) * 1000 / _DEGREE_M
    product_cycle = cycle(products)
    for start in range(0, lots, listed):
        key = SigningKey(rng.randbytes(32))
        last = Record(
            sign(key, Body(key.public, 1, None, now_ms - DAY_MS, 1, (), (), (rng.randbytes(32),)))
        )
        yield last
        for gtin, name in islice(product_cycle, min(listed, lots - start)):
            latitude = CENTRE[0] + (rng.random() - 0.5) * side_deg
            longitude = CENTRE[1] + (rng.random() - 0.5) * side_deg
            cell = cell_at(latitude, longitude, RESOLUTION)
            kind = rng.randrange(CATEGORIES)
            payload = encode_payload(
                Offer(
                    name=name[:100],
                    category=f"goods-{kind % 8}/kind-{kind}",
                    unit=Unit.PIECE,
                    price=Price(rng.randrange(2_000), 1, "EUR"),
                    cell=cell,
                    gtin=gtin,
                )
            )
            salt, amount, seq = rng.randbytes(SALT_BYTES), rng.randint(1, 40), last.entry.seq + 1
            body = Body(
                key.public,
                seq,
                last.entry.id,
                now_ms - DAY_MS + seq,
                EntryType.OFFER,
                (),
                (seq, 0, 0, amount, amount, 0),
                (topic_cell(cell), now_ms + rng.randrange(DAY_MS, 30 * DAY_MS)),
                len(payload),
                payload_hash(salt, payload),
            )
            last = Record(sign(key, body), salt, payload)
            yield last
