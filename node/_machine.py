"""The memory and cores that this process may use, including a container's or service's limits.

The limits come from the process's control groups and their ancestors, in version 1 or 2 of the
interface (see cgroups(7)). The argument `pid` selects another process, and `root` another file
system, for tests.
"""

from __future__ import annotations

import os
import resource
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from passby.node.cpu_cores import usable_cores

_ROOT: Final = Path("/")
_GIB_PER_CORE: Final = 2
"""The most memory that counts for each core in `scale`, because more peers also need more CPU."""
_SCALE_MAX: Final = 16
"""The largest factor in `scale`. A node has one event loop, however large the machine is."""
_MEMORY_FILES: Final = (
    ("memory.max", "memory.current", ""),
    ("memory.limit_in_bytes", "memory.usage_in_bytes", "total_"),
)
"""For cgroup v2 and v1: the limit, the usage, and the prefix of the fields in `memory.stat`."""


def memory_bytes(root: Path = _ROOT, pid: int | None = None) -> int:
    """Return the computer's memory, or the limit of the service or container if that is lower."""
    limits = [os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")]
    for group in _groups(root, pid, "memory"):
        for limit_file, _usage_file, _prefix in _MEMORY_FILES:
            with suppress(OSError, ValueError):  # an unlimited group has "max"
                limits.append(int((group / limit_file).read_bytes()))
    return min(limits)


def free_memory_bytes(root: Path = _ROOT, pid: int | None = None) -> int:
    """Return the memory that is still available, counting cached files as free. Linux only."""
    free = [_fields(root / "proc/meminfo").get("MemAvailable:", 0) * 1024]
    for group in _groups(root, pid, "memory"):
        for limit_file, usage_file, prefix in _MEMORY_FILES:
            with suppress(OSError, ValueError, KeyError):
                limit, used = (
                    int((group / name).read_bytes()) for name in (limit_file, usage_file)
                )
                stat = _fields(group / "memory.stat")
                cached = stat[f"{prefix}active_file"] + stat[f"{prefix}inactive_file"]
                free.append(max(limit - used + cached, 0))
    return min(free)


def cores(root: Path = _ROOT, pid: int | None = None) -> float:
    """Return the number of usable cores. A CPU quota can make this a fraction."""
    limits = [float(usable_cores())]
    for group in _groups(root, pid, "cpu"):
        for names in (("cpu.max",), ("cpu.cfs_quota_us", "cpu.cfs_period_us")):
            with suppress(OSError, ValueError):  # an unlimited group has "max" in v2, and -1 in v1
                text = b" ".join((group / name).read_bytes() for name in names)
                quota_us, period_us = map(int, text.split())
                if quota_us > 0:
                    limits.append(quota_us / period_us)
    return min(limits)


def scale(root: Path = _ROOT) -> float:
    """Return the size of this machine, as a multiple of 1 GiB with one core. It is at least 1."""
    return max(min(memory_bytes(root) / 2**30, cores(root) * _GIB_PER_CORE, _SCALE_MAX), 1)


def scaled(base: int, root: Path = _ROOT) -> int:
    """Scale a limit that suits 1 GiB and one core to this machine. It is never below `base`."""
    return int(base * scale(root))


def allow_open_files(count: int) -> None:
    """Raise this process's limit on open files to `count`, or as far as it is permitted."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard != resource.RLIM_INFINITY:
        count = min(count, hard)
    if soft != resource.RLIM_INFINITY and soft < count:
        with suppress(OSError, ValueError):  # macOS has a further, unreported limit
            resource.setrlimit(resource.RLIMIT_NOFILE, (count, hard))


def _groups(root: Path, pid: int | None, controller: str) -> Iterator[Path]:
    """Yield the directories of this process's control groups and of their ancestors."""
    try:
        lines = (root / f"proc/{pid or 'self'}/cgroup").read_text("utf-8", "replace").splitlines()
    except OSError:  # not Linux
        return
    for line in lines:
        __, controllers, name = line.split(":", 2)
        if not controllers or controller in controllers.split(","):  # v2 names no controllers
            group = Path(name.lstrip("/"))
            for folder in (group, *group.parents):
                yield root / "sys/fs/cgroup" / controllers / folder


def _fields(path: Path) -> dict[str, int]:
    rows = map(str.split, path.read_text("ascii").splitlines())
    return {row[0]: int(row[1]) for row in rows}
