"""Runs the CLI with clocks that another process can advance, like libfaketime.

The first argument is a file with the clocks' offset in seconds. SIGUSR1 rereads it, and also wakes
trio's event loop, which then runs the timers that have become due.
"""

from __future__ import annotations

import os
import signal
import sys
import time
from pathlib import Path


def main() -> None:
    offset_path, offset_s = Path(sys.argv.pop(1)), 0.0

    def reread(*_: object) -> None:
        nonlocal offset_s
        offset_s = float(offset_path.read_bytes())

    signal.signal(signal.SIGUSR1, reread)
    assert "trio" not in sys.modules, "trio binds its clock on import"
    wall_ns, monotonic = time.time_ns, time.monotonic
    time.time_ns = lambda: wall_ns() + round(offset_s * 1e9)
    time.time = lambda: time.time_ns() / 1e9
    time.monotonic = time.perf_counter = lambda: monotonic() + offset_s
    # The check for upgrades only reads, and would take most of the CPU time.
    os.environ["PASSBY_NO_AUTO_RESTART"] = "1"

    from passby.node import cli

    cli.main()


if __name__ == "__main__":
    main()
