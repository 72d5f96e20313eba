"""Helpers shared by the benchmarks: sample data, process statistics and time formatting.

Process statistics are read from Linux's /proc (see proc(5)). They are zero or empty for a process
that has exited.
"""

from __future__ import annotations

import os
import statistics
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from passby.node.home.follow_list import FollowedAuthors
from passby.node.lab.demo.local_cluster import LocalNode

CELL: Final = "881fb46625fffff"
LOT: Final[dict[str, Any]] = {
    "side": "offer",
    "name": "Bicycle pump",
    "category": "tools/bicycle",
    "amount": 1,
    "unit": "H87",
    "price": {"minor": 200, "per_amount": 1, "currency": "EUR"},
}


def follow(node: LocalNode, authors: Iterable[bytes], now_ms: int) -> None:
    """Add authors to the follow list of a node that is not running yet.

    Without this, the node would treat the authors as strangers and store few of their entries.
    """
    following = FollowedAuthors(node.home.followed_path)
    for author in authors:
        following.add(author, now_ms)


# --- Process statistics --------------------------------------------------------------------------


def children(pid: int) -> list[int]:
    """Return the PIDs of a process's direct child processes."""
    pids: list[int] = []
    for task in Path(f"/proc/{pid}/task").glob("*/children"):
        with suppress(OSError):
            pids += map(int, task.read_text().split())
    return pids


def cpu_s(pid: int) -> float:
    """Return the user and system CPU seconds that a process has used, or 0 if it has exited."""
    with suppress(OSError):
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
    return 0.0


def thread_states(pid: int) -> list[str]:
    """Return the state of each thread of a process, such as "R" (running) or "S" (sleeping)."""
    states = []
    for stat in Path(f"/proc/{pid}/task").glob("*/stat"):
        with suppress(OSError, IndexError):
            states.append(stat.read_text().rpartition(")")[2].split()[0])
    return states


def stolen_cpu_s() -> float:
    """Return the steal time since boot: CPU seconds the hypervisor gave to other VMs."""
    with suppress(OSError, IndexError):
        fields = Path("/proc/stat").read_text().splitlines()[0].split()
        return int(fields[8]) / os.sysconf("SC_CLK_TCK")
    return 0.0


def memory_mib(pid: int) -> float:
    """Return a process's current resident set size in MiB, or 0 if it has exited."""
    return _status_mib(pid, "VmRSS:")


def peak_memory_mib(pid: int) -> float:
    """Return a process's peak resident set size in MiB, or 0 if it has exited."""
    return _status_mib(pid, "VmHWM:")


def _status_mib(pid: int, name: str, file: str = "status") -> float:
    with suppress(OSError):
        for line in Path(f"/proc/{pid}/{file}").read_text().splitlines():
            if line.startswith(name):
                return int(line.split()[1]) / 1024
    return 0.0


def rollup_mib(pid: int, kind: str) -> float:
    """Return the field `kind` (such as "Rss") of /proc/PID/smaps_rollup, in MiB."""
    return _status_mib(pid, f"{kind}:", "smaps_rollup")


def open_files(pid: int) -> int:
    """Return the number of file descriptors that a process has open, or 0 if it has exited."""
    with suppress(OSError):
        return sum(1 for _ in Path(f"/proc/{pid}/fd").iterdir())
    return 0


# --- Progress reporting --------------------------------------------------------------------------

Progress = Callable[[str], None]
"""Callback that receives one line of human-readable progress text."""


# --- Summarising and formatting times ------------------------------------------------------------


def p99(times: Sequence[float]) -> float:
    """Return the 99th percentile of `times`, which must contain at least two values."""
    return statistics.quantiles(times, n=100)[98]


def as_us(seconds: float) -> float:
    """Convert seconds to microseconds, rounded to one decimal place."""
    return round(seconds * 1e6, 1)


def spread_us(times: Sequence[float]) -> dict[str, float]:
    """Return the median ("p50") and "p99" of durations in seconds, as microseconds."""
    return {"p50": as_us(statistics.median(times)), "p99": as_us(p99(times))}


def as_ms(seconds: float) -> float:
    """Convert seconds to milliseconds, rounded to one decimal place."""
    return round(seconds * 1e3, 1)
