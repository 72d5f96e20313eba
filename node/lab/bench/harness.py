"""What benchmarks share: daemons that live somewhere, what processes use, and how times are told.

What a process uses, Linux tells in /proc; see proc(5). Of one that is gone, it is nothing.
"""

from __future__ import annotations

import os
import statistics
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from passby.node.home.follow_list import FollowedAuthors
from passby.node.lab.demo.local_cluster import Household

CELL: Final = "881fb46625fffff"
LOT: Final[dict[str, Any]] = {
    "side": "offer",
    "name": "Bicycle pump",
    "category": "tools/bicycle",
    "amount": 1,
    "unit": "H87",
    "price": {"minor": 200, "per_amount": 1, "currency": "EUR"},
}


def follow(node: Household, authors: Iterable[bytes], now_ms: int) -> None:
    """Let a node that does not run yet follow authors: of strangers it would keep little."""
    following = FollowedAuthors(node.home.followed_path)
    for author in authors:
        following.add(author, now_ms)


# What processes use, as Linux tells it in /proc; see proc(5). Of one that is gone, nothing.


def children(pid: int) -> list[int]:
    """Return the processes that a process has started and that still run."""
    found: list[int] = []
    for task in Path(f"/proc/{pid}/task").glob("*/children"):
        with suppress(OSError):
            found += map(int, task.read_text().split())
    return found


def cpu_s(pid: int) -> float:
    """Return the processor time that a process has used."""
    with suppress(OSError):
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
    return 0.0


def stolen_cpu_s() -> float:
    """Return the processor time that a virtual machine has lost to others on its host."""
    with suppress(OSError, IndexError):
        fields = Path("/proc/stat").read_text().splitlines()[0].split()
        return int(fields[8]) / os.sysconf("SC_CLK_TCK")
    return 0.0


def memory_mib(pid: int) -> float:
    """Return what a process has in memory now."""
    return _status_mib(pid, "VmRSS:")


def peak_memory_mib(pid: int) -> float:
    """Return the most that a process ever had in memory."""
    return _status_mib(pid, "VmHWM:")


def _status_mib(pid: int, name: str, file: str = "status") -> float:
    with suppress(OSError):
        for line in Path(f"/proc/{pid}/{file}").read_text().splitlines():
            if line.startswith(name):
                return int(line.split()[1]) / 1024
    return 0.0


def rollup_mib(pid: int, kind: str) -> float:
    """Return one kind of a process's memory, as its `smaps_rollup` names it."""
    return _status_mib(pid, f"{kind}:", "smaps_rollup")


def open_files(pid: int) -> int:
    """Return how many files, sockets and pipes a process has open."""
    with suppress(OSError):
        return sum(1 for _ in Path(f"/proc/{pid}/fd").iterdir())
    return 0


# --- How a benchmark says what it is at ----------------------------------------------------------

Progress = Callable[[str], None]
"""Takes one line for people."""


# --- How measured times are summed up and written ------------------------------------------------


def p99(times: Sequence[float]) -> float:
    """Return the 99th percentile; of two times at least."""
    return statistics.quantiles(times, n=100)[98]


def as_us(seconds: float) -> float:
    """Return microseconds, as a figure tells them."""
    return round(seconds * 1e6, 1)


def spread_us(times: Sequence[float]) -> dict[str, float]:
    """Return the median and the 99th percentile of seconds, as a figure tells them."""
    return {"p50": as_us(statistics.median(times)), "p99": as_us(p99(times))}


def as_ms(seconds: float) -> float:
    """Return milliseconds, as a figure tells them."""
    return round(seconds * 1e3, 1)
