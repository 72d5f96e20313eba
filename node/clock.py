"""Time sources for a node: the system clock, and a virtual clock for simulations."""

from __future__ import annotations

import time
from collections.abc import Callable

import trio

Clock = Callable[[], int]
"""A function that returns the Unix time in milliseconds. All components of a node share one."""


def machine_clock() -> int:
    """Return the system's wall-clock time in Unix milliseconds."""
    return time.time_ns() // 1_000_000


def virtual_clock(epoch_ms: int, skew_ms: int = 0) -> Clock:
    """Return a simulated clock that advances with trio's clock.

    It reads `epoch_ms + skew_ms` Unix milliseconds when `trio.current_time()` is 0.
    """

    def now_ms() -> int:
        return epoch_ms + skew_ms + round(trio.current_time() * 1000)

    return now_ms
