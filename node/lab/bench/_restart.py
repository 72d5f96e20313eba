"""Benchmark of the first `sell` sentence after a start (`passby dev bench restart`).

An empty shop and a large one take turns. The sentence follows `passby up --detach` at once, and
both times include the start-up of the command.
"""

from __future__ import annotations

import shutil
import subprocess
import time
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Any, Final

from passby.node.home import rollback_guard
from passby.node.lab.bench.growth_ledger import Size
from passby.node.lab.bench.growth_nodes import SHOP, Release, prepare
from passby.node.lab.bench.harness import Progress
from passby.protocol.errors import LocalError

_SENTENCE: Final = ("sell", "a", "wooden", "garden", "bench", "for", "12", "euro")


def run(
    progress: Progress, runs: int = 3, keep: Path | None = None, listings: int = 10_000
) -> dict[str, Any]:
    """Return the median times of both shops, and the median and the worst of their ratios."""
    with TemporaryDirectory(prefix="passby-bench-") as folder:
        shops = [
            prepare(keep or Path(folder), Release.current(), Size(count, 0, 0), progress) / SHOP
            for count in (0, listings)
        ]
        results = []
        for number in range(1, runs + 1):
            progress(f"run {number} of {runs}")
            results.append([_measure(shop, Path(folder) / "copy") for shop in shops])
    figures: dict[str, Any] = {"listings": listings, "runs": runs}
    for step in ("start", "sell", "total"):
        ratios = [large[step] / empty[step] for empty, large in results]
        figures |= {
            f"{step}_empty_s": median(empty[step] for empty, _ in results),
            f"{step}_large_s": median(large[step] for _, large in results),
            f"{step}_ratio": median(ratios),
            f"{step}_ratio_worst": max(ratios),
        }
    return figures


def _measure(shop: Path, copy: Path) -> dict[str, float]:
    def seconds(*arguments: str) -> float:
        command = Release.current().command("-m", "passby.node.cli", "--home", copy, *arguments)
        began_s = time.perf_counter()
        result = subprocess.run(  # noqa: S603 - our own interpreter and module
            command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
        )
        if result.returncode:
            raise LocalError(f"`passby {arguments[0]}` failed.", result.stderr[-500:])
        return time.perf_counter() - began_s

    shutil.copytree(shop, copy)
    rollback_guard.begin(copy / rollback_guard.NAME)  # a copy would refuse to sign
    start_s = seconds("up", "--detach")
    try:
        sell_s = seconds(*_SENTENCE)
        return {"start": start_s, "sell": sell_s, "total": start_s + sell_s}
    finally:
        seconds("down")
        shutil.rmtree(copy)
