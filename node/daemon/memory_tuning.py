"""Reduce the daemon's memory use, for small machines such as single-board computers."""

from __future__ import annotations

import ctypes
import os
import platform
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import trio

GIVE_BACK_EVERY_S: Final = 30
"""Seconds between returns of freed heap memory to the OS. Each takes about a millisecond."""
_M_ARENA_MAX: Final = -8
"""glibc's `mallopt` parameter for the maximum number of heap arenas. See mallopt(3)."""


@contextmanager
def loading_little() -> Iterator[None]:
    """Limit per-thread memory. Import the node within this block, before any thread starts.

    The limits stay in effect after the block.
    """
    # numpy would start one thread per core, each with its own buffers, for small calculations.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    if platform.libc_ver()[0] == "glibc":
        # glibc would give each thread its own arena, which stays at its peak size.
        ctypes.CDLL(None).mallopt(_M_ARENA_MAX, 1)
    yield


async def keep_small() -> None:
    """Periodically return freed heap memory to the operating system. Runs until cancelled."""
    from passby.node.market.name_classifier import trim_heap

    while True:
        await trio.sleep(GIVE_BACK_EVERY_S)
        trim_heap()
