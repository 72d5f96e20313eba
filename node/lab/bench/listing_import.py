"""Benchmark of `passby listing import` into a running node (`passby dev bench import`).

A new node imports the products in products.csv, then the same file again, and then a version with
a new price in every `_CHANGED_EVERY`th row. Times include the start-up of the command.
"""

from __future__ import annotations

import csv
import io
import json
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from passby.node.api.client import Client
from passby.node.home.data_directory import Home
from passby.node.lab.bench.harness import CELL, Progress, as_us
from passby.node.lab.demo.local_cluster import free_ports, wait_for
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.keys import SigningKey, verify

_ROWS_MAX: Final = 10_000
_CHANGED_EVERY: Final = 100
_PAGE_SIZE: Final = 1_000
_SIGNATURE_CHECKS: Final = 2_000
_SETTINGS: Final = 'mdns = false\nnotify = "off"\npage = "127.0.0.1:0"\n'


def run(progress: Progress, data: Path, against: Path | None = None) -> dict[str, Any]:
    """Run the benchmark on the products in `data`, and again with the executable `against`.

    Raises:
        UsageError: `data` has no products.csv.
        LocalError: a command failed.
    """
    try:
        text = (data / "products.csv").read_text("utf-8")
    except OSError as error:
        raise UsageError(f"Could not read products.csv in {data}: {error.strerror}.") from None
    products = [(row["gtin"], row["name"]) for row in csv.DictReader(io.StringIO(text))][:_ROWS_MAX]
    progress(f"an import of {len(products):,} products")
    figures, categories = _measure([sys.executable, "-m", "passby.node.cli"], products)
    check_s = _signature_check_s()
    figures["signature_check_us"] = as_us(check_s)
    figures["signature_checks_per_row"] = round(1 / figures["rows_per_s"] / check_s, 1)
    if against is not None:
        progress(f"the same import with {against}")
        other, other_categories = _measure([str(against.absolute())], products)
        figures["against"] = other
        figures["speedup"] = round(figures["rows_per_s"] / other["rows_per_s"], 2)
        figures["categories_differ"] = sum(
            categories.get(name) != other_categories.get(name)
            for name in categories.keys() | other_categories.keys()
        )
    return figures


def _measure(
    program: Sequence[str], products: Sequence[tuple[str, str]]
) -> tuple[dict[str, Any], dict[str, str]]:
    """Return the import times of a new node that `program` runs, and each name's category."""
    with TemporaryDirectory(prefix="passby-bench-") as folder:
        home, table = Home(Path(folder) / "shop"), Path(folder) / "products.csv"
        command = [*program, "--home", str(home.path)]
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
    return {
        "rows": rows,
        "rows_per_s": round(rows / first_s, 1),
        "first_s": round(first_s, 2),
        "unchanged_s": round(unchanged_s, 2),
        "changed_s": round(changed_s, 2),
        "names": len(categories),
    }, categories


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
