"""Benchmark of API response times while a node is under load (`passby dev bench answers`).

A daemon stores `LOTS` open offers from `LISTERS` sellers. `READERS` threads query the offers
continuously: half of them fetch web pages, and the other half send the API requests that the CLI
sends. One more thread polls `/v1/status` at most `ASKS_PER_S` times a second.

Each phase reports these fields, among others:

- `status_ms`: the response time of the status requests.
- `held_ms`: the longest time for which the event loop was blocked.
- `held_by`: the functions that blocked it (see `event_loop_monitor`).

The `reading` phase has no other load. The other phases add photo uploads, a full audit, an import
of `ROWS` rows, or a sync of `ENTRIES` entries from a peer. The last three are cut off after
`WITHIN_S` seconds. `first_search` runs right after start-up, without readers.

`up_s` is the time until the node first responds. `whole_s` is the time until it has loaded all
offers from the ledger into its order book.
"""

from __future__ import annotations

import csv
import socket
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from io import BytesIO
from itertools import cycle, islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from passby.geo.cells import cell_at, cell_text
from passby.node.clock import machine_clock
from passby.node.lab.bench.event_loop_monitor import holds
from passby.node.lab.bench.harness import as_ms, follow, memory_mib, p99
from passby.node.lab.bench.large_ledger_startup import CENTRE, bulk_ingest, listed_records
from passby.node.lab.bench.ledger import workload
from passby.node.lab.bench.web_latency import UP_WITHIN_S, Browser, everyday_names
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.protocol.limits import RUN_MAX

LOTS: Final = 100_000
LISTERS: Final = 1_000
READERS: Final = 8
ASKS_PER_S: Final = 20
WITHIN_S: Final = 8.0
ROWS: Final = 10_000
ENTRIES: Final = 100_000
AUTHORS: Final = 200
PHOTOS: Final = 12
_MONITOR_MODULE: Final = "passby.node.lab.bench.event_loop_monitor"
_PAGE_PATHS: Final = ("/", "/near", "/near?q=ladder", "/near?res=7", "/near?only=tools")
_API_PATHS: Final = (
    "/v1/book?side=offer&limit=50",
    "/v1/book?side=offer&own=0&limit=1000",
    "/v1/book?side=offer&text=ladder&limit=50",
    "/v1/book?side=offer&category=tools&limit=50",
)


def run(progress: Callable[[str], None]) -> dict[str, Any]:
    """Set up two nodes in a temporary directory, run the benchmark and return its results."""
    with TemporaryDirectory(prefix="passby-bench-") as name:
        folder, now_ms = Path(name), machine_clock()
        cell = cell_text(cell_at(*CENTRE))
        node, neighbour = (
            LocalNode(folder / name, name, cell, port, now_ms)
            for name, port in zip(("ada", "ben"), free_ports(2), strict=True)
        )
        progress(f"{LOTS:,} offers of {LISTERS} neighbours")
        products = [(None, name) for name in everyday_names()]
        bulk_ingest(
            node.home.database_path, listed_records(LOTS, now_ms, products, LOTS // LISTERS)
        )
        peer_records = workload(ENTRIES, run=RUN_MAX, authors=AUTHORS)
        bulk_ingest(neighbour.home.database_path, iter(peer_records))
        for household in (node, neighbour):
            follow(household, sorted({record.entry.author for record in peer_records}), now_ms)
        return measured(node, neighbour, progress)


def measured(
    node: LocalNode, neighbour: LocalNode, progress: Callable[[str], None]
) -> dict[str, Any]:
    """Start both nodes, run every load phase against `node` and return the results.

    Neither node may be running yet. The ledger of `node` must contain `LOTS` open offers, and the
    ledger of `neighbour` the `ENTRIES` entries to be synced.
    """
    stall_log = node.home.path.with_suffix(".held")
    rows, photos = _write_rows(node.home.path.with_suffix(".csv")), _photos()
    audit = ("audit", "--all", "--quiet")
    workloads: dict[str, Callable[[], object]] = {
        "reading": lambda: time.sleep(WITHIN_S),
        "reading_and_photos": lambda: [
            node.client.call("POST", "/v1/pictures", body=photo) for photo in photos
        ],
        "reading_and_audit": lambda: _run_command(node, *audit),
        "reading_and_import": lambda: _run_command(node, "import", str(rows)),
        "reading_and_bulk": lambda: _sync_from(node, neighbour),
    }
    began_s = time.monotonic()
    node.start(_MONITOR_MODULE, str(stall_log))
    neighbour.start()
    try:
        node.wait_until_up()
        figures: dict[str, Any] = {"up_s": round(time.monotonic() - began_s, 1)}
        neighbour.wait_until_up()
        wait_for("all offers", lambda: node.get("/v1/status")["lots_open"] >= LOTS, UP_WITHIN_S)
        figures["whole_s"] = round(time.monotonic() - began_s, 1)
        figures["first_search"] = _measure_during(
            lambda: node.get("/v1/book", text="ladder"), node, stall_log, readers=0
        )
        for name, work in workloads.items():
            progress(name.replace("_", " "))
            figures[name] = _measure_during(work, node, stall_log, READERS)
        return figures | {"memory_mib": round(memory_mib(node.pid or 0))}
    finally:
        for household in (node, neighbour):
            household.stop()


def _measure_during(
    work: Callable[[], object], node: LocalNode, stall_log: Path, readers: int
) -> Any:
    """Call `work` while `readers` threads query the node, and return latency statistics."""
    finished, response_counts, latencies = threading.Event(), [0] * readers, list[float]()

    def poll_status() -> None:
        while not finished.is_set() or len(latencies) < 2:  # p99 needs two samples
            started_s = time.perf_counter()
            _api_get(node, "/v1/status")
            latencies.append(time.perf_counter() - started_s)
            finished.wait(max(0.0, 1 / ASKS_PER_S - latencies[-1]))

    def read(number: int) -> None:
        paths = _PAGE_PATHS if number % 2 else _API_PATHS
        get = Browser(node).get if number % 2 else lambda path: _api_get(node, path)
        for path in islice(cycle(paths), number // 2, None):  # staggered start
            if finished.is_set():
                break
            get(path)
            response_counts[number] += 1

    threads = [threading.Thread(target=read, args=(number,)) for number in range(readers)]
    threads.append(threading.Thread(target=poll_status))
    began_s = time.monotonic()
    for thread in threads:
        thread.start()
    try:
        work()
        took_s = time.monotonic() - began_s
    finally:
        finished.set()
        for thread in threads:
            thread.join()
    longest = max(holds(stall_log, began_s), key=lambda hold: hold.took_s, default=None)
    return {
        "took_s": round(took_s, 1),
        "status_ms": {
            "p50": as_ms(statistics.median(latencies)),
            "p99": as_ms(min(p99(latencies), max(latencies))),
            "worst": as_ms(max(latencies)),
        },
        "answered_per_s": round(sum(response_counts) / took_s, 1),
        "held_ms": as_ms(longest.took_s) if longest else 0.0,
        "held_by": longest.by if longest else "",
    }


def _api_get(node: LocalNode, path: str) -> None:
    """Send a GET request as the CLI does, on a new connection to the node's Unix socket."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(str(node.home.reachable_socket()))
        connection.sendall(
            f"GET {path} HTTP/1.1\r\nHost: passby\r\nConnection: close\r\n\r\n".encode()
        )
        first_chunk = connection.recv(2**18)
        if b" 200 " not in first_chunk[:16]:
            raise AssertionError(f"{path}: {first_chunk!r}")
        while connection.recv(2**18):
            pass


def _photos() -> list[bytes]:
    """Return `PHOTOS` copies of a 12-megapixel JPEG, the size that phone cameras produce."""
    from PIL import Image

    photo = BytesIO()
    Image.effect_noise((400, 300), 60).convert("RGB").resize((4000, 3000)).save(photo, "JPEG")
    return [photo.getvalue()] * PHOTOS


def _write_rows(path: Path) -> Path:
    names = cycle(everyday_names())
    with path.open("w", encoding="utf-8", newline="") as file:
        table = csv.writer(file)
        table.writerow(("name", "price", "amount"))
        table.writerows((f"{next(names)} {row}", f"{row % 90 + 1} EUR", 1) for row in range(ROWS))
    return path


def _run_command(node: LocalNode, *arguments: str) -> None:
    """Run a passby command on the node, terminating it if it takes over `WITHIN_S` seconds."""
    home = ("--home", str(node.home.path))
    process = subprocess.Popen(  # noqa: S603  # our own interpreter and module
        [sys.executable, "-m", "passby.node.cli", *home, *arguments],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    try:
        if process.wait(WITHIN_S) != 0:
            raise AssertionError(f"`passby {' '.join(arguments)}` has failed")
    except subprocess.TimeoutExpired:
        process.terminate()
        process.wait()


def _sync_from(node: LocalNode, neighbour: LocalNode) -> None:
    """Connect to `neighbour` and wait up to `WITHIN_S` seconds for its entries to sync."""
    deadline_s = time.monotonic() + WITHIN_S
    initial_entries = node.get("/v1/status")["entries"]
    node.post("/v1/join", {"address": neighbour.address})
    while (
        node.get("/v1/status")["entries"] < initial_entries + ENTRIES
        and time.monotonic() < deadline_s
    ):
        time.sleep(1 / ASKS_PER_S)
