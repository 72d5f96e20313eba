"""Whether a node answers while it works: how soon it says how it is, and what held its event loop.

A daemon has LOTS open offers of LISTERS neighbours. READERS read its book without a pause: half of
them pages, as browsers do, the others what commands ask for. One more asks for `/v1/status`, at
most ASKS_PER_S times a second. `status_ms` is what that one waits; `held_ms` how long the event
loop was held at the longest, and `held_by` in which functions, see `watched_loop`.

Beside `reading` stands the same while the node also does something else, for WITHIN_S at most:
photos, an audit of all, an import of ROWS rows, and ENTRIES entries that a neighbour brings.
`first_search`, right after the start, is without readers. `up_s` is until the node answers,
`whole_s` until all offers are in its book, which it has to read from the ledger.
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
from passby.node.lab.bench.ledger import workload
from passby.node.lab.bench.restart import CENTRE, listed_records, put_in
from passby.node.lab.bench.web_latency import UP_WITHIN_S, Browser, everyday_names
from passby.node.lab.demo.local_cluster import Household, free_ports, wait_for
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
_WATCH: Final = "passby.node.lab.bench.event_loop_monitor"
_PAGES: Final = ("/", "/near", "/near?q=ladder", "/near?res=7", "/near?only=tools")
_COMMANDS: Final = (
    "/v1/book?side=offer&limit=50",
    "/v1/book?side=offer&own=0&limit=1000",
    "/v1/book?side=offer&text=ladder&limit=50",
    "/v1/book?side=offer&category=tools&limit=50",
)


def run(progress: Callable[[str], None]) -> dict[str, Any]:
    """Return the figures."""
    with TemporaryDirectory(prefix="passby-bench-") as name:
        folder, now_ms = Path(name), machine_clock()
        place = cell_text(cell_at(*CENTRE))
        node, neighbour = (
            Household(folder / name, name, place, port, now_ms)
            for name, port in zip(("ada", "ben"), free_ports(2), strict=True)
        )
        progress(f"{LOTS:,} offers of {LISTERS} neighbours")
        named = [(None, name) for name in everyday_names()]
        put_in(node.home.database_path, listed_records(LOTS, now_ms, named, LOTS // LISTERS))
        brought = workload(ENTRIES, run=RUN_MAX, authors=AUTHORS)
        put_in(neighbour.home.database_path, iter(brought))
        for each in (node, neighbour):
            follow(each, sorted({record.entry.author for record in brought}), now_ms)
        return measured(node, neighbour, progress)


def measured(
    node: Household, neighbour: Household, progress: Callable[[str], None]
) -> dict[str, Any]:
    """Return the figures of a node whose ledger has LOTS open offers, and which does not run yet.

    It gets the ENTRIES in the ledger of `neighbour`.
    """
    notes = node.home.path.with_suffix(".held")
    rows, photos = _write_rows(node.home.path.with_suffix(".csv")), _photos()
    audit = ("audit", "--all", "--quiet")
    works: dict[str, Callable[[], object]] = {
        "reading": lambda: time.sleep(WITHIN_S),
        "reading_and_photos": lambda: [
            node.client.call("POST", "/v1/pictures", body=photo) for photo in photos
        ],
        "reading_and_audit": lambda: _command(node, *audit),
        "reading_and_import": lambda: _command(node, "import", str(rows)),
        "reading_and_bulk": lambda: _bring(node, neighbour),
    }
    began_s = time.monotonic()
    node.start(_WATCH, str(notes))
    neighbour.start()
    try:
        node.wait_until_up()
        figures: dict[str, Any] = {"up_s": round(time.monotonic() - began_s, 1)}
        neighbour.wait_until_up()
        wait_for("all offers", lambda: node.get("/v1/status")["lots_open"] >= LOTS, UP_WITHIN_S)
        figures["whole_s"] = round(time.monotonic() - began_s, 1)
        figures["first_search"] = _while(
            lambda: node.get("/v1/book", text="ladder"), node, notes, readers=0
        )
        for name, work in works.items():
            progress(name.replace("_", " "))
            figures[name] = _while(work, node, notes, READERS)
        return figures | {"memory_mib": round(memory_mib(node.pid or 0))}
    finally:
        for each in (node, neighbour):
            each.stop()


def _while(work: Callable[[], object], node: Household, notes: Path, readers: int) -> Any:
    """Return how soon the node answered while it did some work."""
    over, answered, waits = threading.Event(), [0] * readers, list[float]()

    def ask() -> None:
        while not over.is_set() or len(waits) < 2:  # as p99 needs
            started_s = time.perf_counter()
            _read(node, "/v1/status")
            waits.append(time.perf_counter() - started_s)
            over.wait(max(0.0, 1 / ASKS_PER_S - waits[-1]))

    def read(number: int) -> None:
        paths = _PAGES if number % 2 else _COMMANDS
        get = Browser(node).get if number % 2 else lambda path: _read(node, path)
        for path in islice(cycle(paths), number // 2, None):  # each begins with another one
            if over.is_set():
                break
            get(path)
            answered[number] += 1

    tasks = [threading.Thread(target=read, args=(number,)) for number in range(readers)]
    tasks.append(threading.Thread(target=ask))
    began_s = time.monotonic()
    for task in tasks:
        task.start()
    try:
        work()
        took_s = time.monotonic() - began_s
    finally:
        over.set()
        for task in tasks:
            task.join()
    longest = max(holds(notes, began_s), key=lambda hold: hold.took_s, default=None)
    return {
        "took_s": round(took_s, 1),
        "status_ms": {
            "p50": as_ms(statistics.median(waits)),
            "p99": as_ms(min(p99(waits), max(waits))),
            "worst": as_ms(max(waits)),
        },
        "answered_per_s": round(sum(answered) / took_s, 1),
        "held_ms": as_ms(longest.took_s) if longest else 0.0,
        "held_by": longest.by if longest else "",
    }


def _read(node: Household, path: str) -> None:
    """Fetch an answer as the command line does: over the socket, a connection for each."""
    with socket.socket(socket.AF_UNIX) as link:
        link.connect(str(node.home.reachable_socket()))
        link.sendall(f"GET {path} HTTP/1.1\r\nHost: passby\r\nConnection: close\r\n\r\n".encode())
        begun = link.recv(2**18)
        if b" 200 " not in begun[:16]:
            raise AssertionError(f"{path}: {begun!r}")
        while link.recv(2**18):
            pass


def _photos() -> list[bytes]:
    """Return photos of twelve million pixels, as phones take them."""
    from PIL import Image

    photo = BytesIO()
    Image.effect_noise((400, 300), 60).convert("RGB").resize((4000, 3000)).save(photo, "JPEG")
    return [photo.getvalue()] * PHOTOS


def _write_rows(path: Path) -> Path:
    names = cycle(everyday_names())
    with path.open("w", encoding="utf-8", newline="") as file:
        table = csv.writer(file)
        table.writerow(("name", "price", "amount"))
        table.writerows((f"{next(names)} {at}", f"{at % 90 + 1} EUR", 1) for at in range(ROWS))
    return path


def _command(node: Household, *words: str) -> None:
    """Run a command of passby to its end, or for WITHIN_S."""
    home = ("--home", str(node.home.path))
    running = subprocess.Popen(  # noqa: S603  # our own interpreter and module
        [sys.executable, "-m", "passby.node.cli", *home, *words],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    try:
        if running.wait(WITHIN_S) != 0:
            raise AssertionError(f"`passby {' '.join(words)}` has failed")
    except subprocess.TimeoutExpired:
        running.terminate()
        running.wait()


def _bring(node: Household, neighbour: Household) -> None:
    """Let the neighbour bring what the node lacks: all of it, or for WITHIN_S."""
    until_s = time.monotonic() + WITHIN_S
    held = node.get("/v1/status")["entries"]
    node.post("/v1/join", {"address": neighbour.address})
    while node.get("/v1/status")["entries"] < held + ENTRIES and time.monotonic() < until_s:
        time.sleep(1 / ASKS_PER_S)
