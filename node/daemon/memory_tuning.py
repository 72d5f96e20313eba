"""Reduce the daemon's memory use, for small machines such as single-board computers."""

from __future__ import annotations

import ctypes
import inspect
import os
import platform
from collections.abc import Iterator
from contextlib import contextmanager
from importlib import import_module
from pathlib import Path
from typing import Final

import trio

from passby.node import _stand_ins

GIVE_BACK_EVERY_S: Final = 30
"""Seconds between returns of freed heap memory to the OS. Each takes about a millisecond."""
_M_ARENA_MAX: Final = -8
"""glibc's `mallopt` parameter for the maximum number of heap arenas. See mallopt(3)."""
_UNUSED_IMPORTS: Final = {
    "cryptography.hazmat.primitives.serialization": (
        "cryptography.hazmat.primitives.serialization.ssh",
    ),
    # HTTP/2 is loaded for the first connection that uses it.
    "hypercorn.trio": (
        "hypercorn.protocol.h2",
        "h2.events",
        "logging.config",
        "multiprocessing.synchronize",
    ),
    "numpy": ("numpy._core._add_newdocs", "numpy._core._add_newdocs_scalars"),
    "starlette._utils": ("asyncio",),
    "xml.sax.saxutils": ("urllib.request",),
}
"""Libraries, and the modules that they import but a daemon does not need."""


@contextmanager
def loading_little() -> Iterator[None]:
    """Limit per-thread memory, and skip unused parts of libraries.

    Import the node within this block, before any thread starts. The limits
    stay in effect after the block.
    """
    # numpy would start one thread per core, each with its own buffers, for small calculations.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    if platform.libc_ver()[0] == "glibc":
        # glibc would give each thread its own arena, which stays at its peak size.
        ctypes.CDLL(None).mallopt(_M_ARENA_MAX, 1)
    if not os.environ.get("PASSBY_NO_LAZY_IMPORTS"):
        _import_without_unused_parts()
    yield


def _import_without_unused_parts() -> None:
    for library, unused in _UNUSED_IMPORTS.items():
        with _stand_ins.stand_ins(*unused):
            import_module(library)
    # Before Python 3.13, Starlette loads all of asyncio for this function.
    vars(import_module("starlette._utils"))["iscoroutinefunction"] = inspect.iscoroutinefunction


async def keep_small(*, _home: Path | None = None) -> None:
    """Periodically return freed heap memory to the operating system. Runs until cancelled.

    Given the data directory, it first moves the product lexicon's tables to a mapped file there.
    """
    from passby.node.market._mapped_lexicon import map_tables
    from passby.node.market.name_classifier import listed_names, trim_heap

    await trio.sleep(GIVE_BACK_EVERY_S)
    if _home is not None:
        await trio.to_thread.run_sync(lambda: map_tables(listed_names(), _home))
    while True:
        trim_heap()
        await trio.sleep(GIVE_BACK_EVERY_S)
