"""Run passby's CLI with a clock offset: the arguments are FILE and the command line.

FILE contains the offset. This program runs in its own process with any version of passby.
"""

from __future__ import annotations

import mmap
import sys
import time
from pathlib import Path


def turn(path: Path) -> None:
    """Offset this process's clock by the milliseconds in a file, read on every call."""
    with path.open("rb") as file:
        shared = mmap.mmap(file.fileno(), 8, access=mmap.ACCESS_READ)
    ahead_ms = memoryview(shared).cast("q")
    machine_ns = time.time_ns
    time.time_ns = lambda: machine_ns() + ahead_ms[0] * 1_000_000
    time.time = lambda: time.time_ns() / 1e9


if __name__ == "__main__":
    turn(Path(sys.argv[1]))
    from passby.node.cli import run

    sys.exit(run(sys.argv[2:]))
