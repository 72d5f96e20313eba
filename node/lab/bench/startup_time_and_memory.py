"""Benchmark of a node's start-up time, memory use and disk writes (`passby dev bench small`).

Times are medians of `STARTS` runs:

- `start_s`: from launching the daemon until its first API response.
- `help_s`: running `passby --help`.
- `python_s`: the baseline, an interpreter that does nothing.

Memory covers the daemon and its subprocesses:

- `rest`: idle, after connecting to a peer, publishing an offer and serving each core web page that
  has no path parameter.
- `day`: idle, after syncing a busy neighbourhood's offers of one day and training the models on
  them.
- `peak_mib`: the highest private memory during that day.

`private_mib` counts only memory that the processes have written and do not share. `resident_mib`
adds the mapped files of Python and its libraries, which the system can evict and reload.

`written_bytes` comes from separate daemons on a virtual clock (see `_disk_writes`):

- `first_hour`: from the first start of a new node until an hour later.
- `idle_hour`, `idle_day`: with an offer and a connected peer.
- `entry_at_6_per_s`, `entry_at_100_per_s`: per offer that arrives from a peer.
"""

from __future__ import annotations

import statistics
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from passby.geo.cells import cell_at, cell_text
from passby.node.clock import machine_clock
from passby.node.daemon.memory_tuning import GIVE_BACK_EVERY_S
from passby.node.lab.bench._disk_writes import idle_day as _idle_day
from passby.node.lab.bench._disk_writes import per_entry as _per_entry
from passby.node.lab.bench.harness import LOT, Progress, children, follow, rollup_mib
from passby.node.lab.bench.large_ledger_startup import CENTRE, bulk_ingest, listed_records
from passby.node.lab.bench.web_latency import UP_WITHIN_S, Browser, everyday_names
from passby.node.lab.demo.local_cluster import POLL_S, LocalNode, free_ports, wait_for
from passby.node.web.pages import PATHS

STARTS: Final = 5
LOTS: Final = 3_000
"""Number of offers in a busy day, based on a million entries a year in a neighbourhood."""
LISTED: Final = 10
REST_S: Final = GIVE_BACK_EVERY_S + 2
"""Seconds to idle before measuring memory, so start-up work ends and free memory is released."""


def run(progress: Progress) -> dict[str, Any]:
    """Start daemons in a temporary directory, run the benchmark and return its results."""
    with TemporaryDirectory(prefix="passby-bench-") as folder, ThreadPoolExecutor(2) as background:
        cell, now_ms = cell_text(cell_at(*CENTRE)), machine_clock()
        ada, ben, idle, peer, busy = (
            LocalNode(Path(folder) / name, name, cell, port, now_ms)
            for name, port in zip(
                ("ada", "ben", "idle", "peer", "busy"), free_ports(5), strict=True
            )
        )
        try:
            progress("starts")
            figures: dict[str, Any] = {
                "python_s": _median_run_s("-c", ""),
                "help_s": _median_run_s("-m", "passby.node.cli", "--help"),
                "start_s": round(statistics.median(_restart_s(ada) for _ in range(STARTS)), 2),
            }
            # Nothing below is timed, so the disk measurements run alongside.
            idle_writes = background.submit(_idle_day.measure, idle, peer)
            entry_writes = background.submit(_per_entry.measure, busy)
            progress("a node at rest")
            _restart_s(ben)
            ada.post("/v1/join", {"address": ben.get("/v1/invite")["link"]})
            ben.wait_for_offer(ada.post("/v1/lots", {"lots": [LOT]})["results"][0]["id"])
            _show_pages(ada)
            figures["rest"] = _idle_memory(ada, ben)
            progress(f"a busy day: {LOTS:,} offers")
            products = [(None, name) for name in everyday_names()]
            records = list(listed_records(LOTS, now_ms, products, LISTED))
            bulk_ingest(ben.home.database_path, iter(records))
            ada.stop()
            for node in (ada, ben):
                follow(node, {record.entry.body.author for record in records}, now_ms)
                _restart_s(node)
            with ThreadPoolExecutor(1) as pool:
                day, peak = pool.submit(_busy_day, ada, ben), 0.0
                while not day.done():
                    peak = max(peak, _total_memory_mib(ada, "Private_Dirty"))
                    time.sleep(POLL_S)
                day.result()
            figures |= {"day": _idle_memory(ada, ben), "peak_mib": peak}
            progress("disk writes")
            return figures | {"written_bytes": idle_writes.result() | entry_writes.result()}
        finally:
            for node in (ada, ben):
                node.stop()


def _median_run_s(*arguments: str) -> float:
    times = []
    for _ in range(STARTS):
        started = time.perf_counter()
        # our own interpreter
        subprocess.run([sys.executable, *arguments], check=True, capture_output=True)  # noqa: S603
        times.append(time.perf_counter() - started)
    return round(statistics.median(times), 2)


def _restart_s(node: LocalNode) -> float:
    node.stop()
    started = time.perf_counter()
    node.start()
    node.wait_until_up()
    return time.perf_counter() - started


def _show_pages(node: LocalNode) -> None:
    browser = Browser(node)
    for method, path, _ in PATHS:
        if method == "GET" and "{" not in path:
            browser.get(path)
    browser.get("/near?q=ladder")


def _busy_day(node: LocalNode, neighbour: LocalNode) -> None:
    node.post("/v1/join", {"address": neighbour.address})
    wait_for("all offers", lambda: node.get("/v1/status")["lots_open"] >= LOTS, UP_WITHIN_S)
    _show_pages(node)
    node.post("/v1/learned")


def _idle_memory(node: LocalNode, neighbour: LocalNode) -> dict[str, float]:
    neighbour.stop()
    time.sleep(REST_S)
    return {
        "private_mib": _total_memory_mib(node, "Private_Dirty"),
        "resident_mib": _total_memory_mib(node, "Rss"),
    }


def _total_memory_mib(node: LocalNode, field: str) -> float:
    pid = node.pid
    return round(
        sum(rollup_mib(process_id, field) for process_id in (pid, *children(pid))) if pid else 0, 1
    )
