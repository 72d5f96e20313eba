"""Benchmark of `passby listing import` into a running node (`passby dev bench import`).

A new node imports the products in products.csv, then the same file again, and then a version with
a new price in every `_CHANGED_EVERY`th row. Times include the start-up of the command.
"""

from __future__ import annotations

import csv
import io
import json
import statistics
import subprocess
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple

from passby.node.api.client import Client
from passby.node.home.data_directory import Home
from passby.node.lab.bench.growth_nodes import Release
from passby.node.lab.bench.harness import CELL, Progress, as_us
from passby.node.lab.demo.local_cluster import free_ports, wait_for
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.keys import SigningKey, verify

_ROWS_MAX: Final = 10_000
_CHANGED_EVERY: Final = 100
_PAGE_SIZE: Final = 1_000
_SIGNATURE_CHECKS: Final = 2_000
_SETTINGS: Final = 'mdns = false\nnotify = "off"\npage = "127.0.0.1:0"\n'


class _Run(NamedTuple):
    """The result of the three imports into one new node."""

    rows: int
    first_s: float
    unchanged_s: float
    changed_s: float
    categories: dict[str, str]
    """Maps each listed name to its category."""


def run(
    progress: Progress, data: Path, runs: int = 3, other_python: Path | None = None
) -> dict[str, Any]:
    """Run the benchmark and return the median and the worst of each figure.

    Args:
        progress: receives a line at the start of each run.
        data: the folder that contains products.csv.
        runs: how often each release is measured, each time with a new node.
        other_python: the interpreter or `passby` executable of another release to measure. The
            releases take turns, so that a change in the machine's speed affects both.

    Raises:
        UsageError: `data` has no products.csv, or the other release has no interpreter.
        LocalError: a command failed.
    """
    try:
        text = (data / "products.csv").read_text("utf-8")
    except OSError as error:
        raise UsageError(
            f"Could not read products.csv in {data}: {error.strerror}.",
            "Use --data to name the folder that contains it.",
        ) from None
    products = [(row["gtin"], row["name"]) for row in csv.DictReader(io.StringIO(text))][:_ROWS_MAX]
    other = Release.of_executable(other_python) if other_python else None
    own_runs: list[_Run] = []
    other_runs: list[_Run] = []
    checks_s: list[float] = []
    for number in range(1, runs + 1):
        progress(f"an import of {len(products):,} products, run {number} of {runs}")
        own_runs.append(_measure(Release.current(), products))
        checks_s.append(_signature_check_s())
        if other is not None:
            progress(f"the same import with {other.python}")
            other_runs.append(_measure(other, products))
    figures = {"runs": runs, **_summary(own_runs)}
    figures["signature_check_us"] = as_us(statistics.median(checks_s))
    figures["signature_checks_per_row"] = _spread(
        [own.first_s / own.rows / check_s for own, check_s in zip(own_runs, checks_s, strict=True)],
        worst=max,
    )
    if other_runs:
        pairs = list(zip(own_runs, other_runs, strict=True))
        figures["other"] = _summary(other_runs)
        figures["speedup"] = _spread(
            [theirs.first_s / own.first_s for own, theirs in pairs], worst=min
        )
        figures["categories_differ"] = max(
            len({name for name, _ in own.categories.items() ^ theirs.categories.items()})
            for own, theirs in pairs
        )
    return figures


def _summary(runs: Sequence[_Run]) -> dict[str, Any]:
    return {
        "rows": runs[0].rows,
        "rows_per_s": _spread([result.rows / result.first_s for result in runs], worst=min),
        "first_s": _spread([result.first_s for result in runs], worst=max),
        "unchanged_s": _spread([result.unchanged_s for result in runs], worst=max),
        "changed_s": _spread([result.changed_s for result in runs], worst=max),
        "names": len(runs[0].categories),
    }


def _spread(values: list[float], worst: Callable[[list[float]], float]) -> dict[str, float]:
    return {"median": round(statistics.median(values), 2), "worst": round(worst(values), 2)}


def _measure(release: Release, products: Sequence[tuple[str, str]]) -> _Run:
    """Time the three imports into a new node of `release`."""
    with TemporaryDirectory(prefix="passby-bench-") as folder:
        home, table = Home(Path(folder) / "shop"), Path(folder) / "products.csv"
        command = release.command("-m", "passby.node.cli", "--home", home.path)
        client = Client(home, "passby up")

        def passby(*arguments: str) -> bytes:
            result = subprocess.run(  # noqa: S603  # the executable that the user chose
                [*command, *arguments], stdin=subprocess.DEVNULL, capture_output=True, check=False
            )
            if result.returncode:
                output = (result.stderr or result.stdout).decode(errors="replace")
                raise LocalError(f"`passby {arguments[0]}` failed.", output[-500:])
            return result.stdout

        def timed_import() -> tuple[float, int]:
            began_s = time.perf_counter()
            report = json.loads(passby("import", str(table), "--yes", "--json").splitlines()[-1])
            return time.perf_counter() - began_s, report["taken"]

        def is_up() -> bool:
            try:
                # A search waits for the lexicon, which is not part of the measurement.
                client.call("GET", "/v1/book", query={"text": "ladder"})
            except LocalError:
                return False
            return True

        passby("init", "--name", "shop", "--at", CELL)
        config = home.config_path
        config.write_text(
            f'name = "shop"\ncell = "{CELL}"\n{_SETTINGS}'
            f'listen = ["/ip4/127.0.0.1/tcp/{free_ports(1)[0]}"]\n'
        )
        daemon = subprocess.Popen(  # noqa: S603  # the executable that the user chose
            [*command, "up"],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        try:
            wait_for("the start of the node", is_up)
            _write_table(table, products, has_changes=False)
            first_s, rows = timed_import()
            unchanged_s, _ = timed_import()
            _write_table(table, products, has_changes=True)
            changed_s, _ = timed_import()
            categories: dict[str, str] = {}
            for skip in range(0, rows, _PAGE_SIZE):
                query = {"own": 1, "limit": _PAGE_SIZE, "skip": skip}
                for lot in client.call("GET", "/v1/book", query=query)["lots"]:
                    categories[lot["name"]] = lot["category"]
        finally:
            daemon.terminate()
            daemon.wait()
    return _Run(rows, first_s, unchanged_s, changed_s, categories)


def _write_table(path: Path, products: Sequence[tuple[str, str]], *, has_changes: bool) -> None:
    with path.open("w", encoding="utf-8", newline="") as file:
        table = csv.writer(file)
        table.writerow(("gtin", "name", "price", "amount"))
        for row, (gtin, name) in enumerate(products):
            euros = row % 90 + 1 + (has_changes and row % _CHANGED_EVERY == 0)
            table.writerow((gtin, name, f"{euros}.50 EUR", row % 7 + 1))


def _signature_check_s() -> float:
    key, message = SigningKey(bytes(32)), bytes(200)
    signed = key.sign(message) + message
    began_s = time.perf_counter()
    for _ in range(_SIGNATURE_CHECKS):
        verify(key.public, signed)
    return (time.perf_counter() - began_s) / _SIGNATURE_CHECKS
