"""Keep the process of a node small, for a board with little memory."""

from __future__ import annotations

import ctypes
import os
import platform
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import trio

GIVE_BACK_EVERY_S: Final = 30
"""It takes about a millisecond."""
_M_ARENA_MAX: Final = -8
"""See mallopt(3)."""


@contextmanager
def loading_little() -> Iterator[None]:
    """Limit per-thread memory. Import the node within this block, before any thread starts."""
    # numpy would start a thread for each core, with buffers of its own, for small sums.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    if platform.libc_ver()[0] == "glibc":
        # Each thread would get a heap of its own, and keep the most that it ever took.
        ctypes.CDLL(None).mallopt(_M_ARENA_MAX, 1)
    yield


async def keep_small() -> None:
    """Give the system back what work has needed for a moment, until cancelled."""
    from passby.node.market.name_classifier import give_back

    while True:
        await trio.sleep(GIVE_BACK_EVERY_S)
        give_back()
