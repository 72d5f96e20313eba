"""Measures how a mesh survives and recovers from overload (`passby dev bench mesh --overload`).

The phases are: idle, a normal load, the overload, a pause until all nodes have every entry, and
normal loads until the latency is as before. Recovery is timed from the overload's planned end.
"""

from __future__ import annotations

import os
import time
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path
from typing import Any, Final

from passby.node.cpu_cores import usable_cores
from passby.node.lab.bench.harness import Progress
from passby.node.lab.bench.mesh import (
    _OURS,
    DRAIN_S,
    SETTLE_S,
    _Mesh,
    _mesh,
    _other_release,
    _Worker,
)

OVERLOAD_S: Final = 60.0
OVERLOAD_FACTOR: Final = 4
RECOVERY_MAX_S: Final = 120.0
MEMORY_RATIO_MAX: Final = 2.0
_NORMAL_SHARE: Final = 0.1
"""The normal load, as a share of the sustained rate."""
_NORMAL_S: Final = 5.0
_LATENCY_TOLERANCE: Final = 1.5
_JITTER_MS: Final = 20
"""One batching interval, by which the latency of even an idle mesh varies."""
_SAMPLE_S: Final = 0.25


def run(
    sustained_per_s: float,
    progress: Progress,
    nodes: int,
    processes: int,
    other_python: Path | None = None,
    seconds: float = OVERLOAD_S,
) -> dict[str, Any]:
    """Load a mesh at `OVERLOAD_FACTOR` times `sustained_per_s`, and return the figures.

    Those of the release that is installed for `other_python` are returned under `other`.
    """

    def measure(worker: _Worker) -> dict[str, Any]:
        # The mesh stops first, so that an interrupt also ends the thread.
        with ThreadPoolExecutor(1) as pool, _mesh(worker, nodes, processes, progress) as mesh:
            time.sleep(SETTLE_S)
            idle_mib = peak_mib = mesh.memory_mib()
            phases = pool.submit(_run_phases, mesh, sustained_per_s, seconds)
            while wait([phases], _SAMPLE_S).not_done:
                peak_mib = max(peak_mib, mesh.memory_mib())
            figures = phases.result() | {
                "memory_mib_per_node": round(idle_mib / nodes, 1),
                "memory_mib_peak": round(peak_mib / nodes, 1),
                "memory_ratio": round(peak_mib / idle_mib, 2) if idle_mib else None,
            }
        return figures | {"holds": has_survived(figures)}

    other = _other_release(other_python) if other_python else None
    machine = {"cores": usable_cores(), "load_before": round(os.getloadavg()[0], 2)}
    figures = machine | measure(_OURS)
    return figures | {"other": measure(other)} if other else figures


def _run_phases(mesh: _Mesh, sustained_per_s: float, seconds: float) -> dict[str, Any]:
    normal_per_s = max(1, round(_NORMAL_SHARE * sustained_per_s))
    mesh.load_and_settle(normal_per_s, _NORMAL_S, DRAIN_S)  # a cold start would inflate `before`
    before = mesh.load_and_settle(normal_per_s, _NORMAL_S, DRAIN_S)
    end_s = time.monotonic() + seconds
    overload = mesh.load_and_settle(OVERLOAD_FACTOR * sustained_per_s, seconds, RECOVERY_MAX_S)
    after, recovered_s = None, None
    while recovered_s is None and time.monotonic() < end_s + RECOVERY_MAX_S:
        after = mesh.load_and_settle(normal_per_s, _NORMAL_S, DRAIN_S)
        if is_normal(after, before):
            recovered_s = round(time.monotonic() - end_s, 1)
    return {"before": before, "overload": overload, "after": after, "recovered_s": recovered_s}


def is_normal(load: dict[str, Any], before: dict[str, Any]) -> bool:
    """Return whether a load was delivered completely, and about as fast as the load `before`."""
    return load["delivery"] == before["delivery"] == 1 and all(
        load[key] <= _LATENCY_TOLERANCE * before[key] + _JITTER_MS for key in ("p50_ms", "p99_ms")
    )


def has_survived(figures: dict[str, Any]) -> bool:
    """Return whether every entry arrived, memory stayed bounded and latency recovered in time."""
    ratio, recovered_s = figures["memory_ratio"], figures["recovered_s"]
    if ratio is None or recovered_s is None:
        return False
    is_complete = figures["overload"]["delivery"] == 1
    return bool(is_complete and ratio < MEMORY_RATIO_MAX and recovered_s <= RECOVERY_MAX_S)
