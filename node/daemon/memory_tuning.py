"""Keep the process of a node small, for a board with little memory."""

from __future__ import annotations

import ctypes
import os
import platform
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from importlib import import_module
from typing import Final

import trio

from passby.node.lazy_imports import open_package, stand_ins

_RARE: Final = (
    # structlog draws tracebacks with them, and is given plain text.
    *("rich", "rich.console", "rich.pretty", "rich.traceback"),
    # Browsers speak HTTP/2 only where there is a certificate, and no page has a websocket.
    *("hypercorn.protocol.h2", "hypercorn.protocol.ws_stream", "h2", "h2.events"),
    # Of parts of sqlite-utils, trio and hypercorn that nobody calls.
    *("dateutil", "pytest", "logging.config", "multiprocessing.synchronize"),
    # Nothing but numpy's manual.
    *("numpy._core._add_newdocs", "numpy._core._add_newdocs_scalars"),
)
GIVE_BACK_EVERY_S: Final = 30
"""It takes about a millisecond."""
_M_ARENA_MAX: Final = -8
"""See mallopt(3)."""


@contextmanager
def loading_little() -> Iterator[None]:
    """Import a node within this block, before any thread runs."""
    # numpy would start a thread for each core, with buffers of its own, for small sums.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    if platform.libc_ver()[0] == "glibc":
        # Each thread would get a heap of its own, and keep the most that it ever took.
        ctypes.CDLL(None).mallopt(_M_ARENA_MAX, 1)
    with stand_ins(*_RARE):
        import_module("numpy")
        open_package("numpy.ma")
        vars(sys.modules["numpy.ma"]).setdefault("is_masked", _is_masked)
        yield


def _is_masked(array: object) -> bool:
    """Answer for `numpy.ma`, whose 2 MB `numpy.unique` would load to ask this."""
    return hasattr(array, "_mask") and bool(import_module("numpy.ma.core").is_masked(array))


async def keep_small() -> None:
    """Give the system back what work has needed for a moment, until cancelled."""
    from passby.node.market.name_classifier import give_back

    while True:
        await trio.sleep(GIVE_BACK_EVERY_S)
        give_back()
