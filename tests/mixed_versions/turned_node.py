"""Run passby's command line by a clock that a test turns: FILE, which says by how much, then WORDS.

It runs in a process of its own with the passby of any version, and knows nothing of either.
"""

from __future__ import annotations

import mmap
import sys
import time
from pathlib import Path


def turn(path: Path) -> None:
    """Have this process be ahead by the milliseconds that stand in a file, whenever it looks."""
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
