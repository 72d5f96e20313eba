"""Persistent key-value maps, and serialised access to small side databases."""

from __future__ import annotations

import threading
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

import trio

from passby.node.home._persistent_maps import PersistentMap, PersistentMaps, V, log

__all__ = ["PersistentMap", "PersistentMaps", "StoreAccess", "V", "log"]

T = TypeVar("T")


class StoreAccess:
    """Runs operations on a store one at a time, in a worker thread so the node is not blocked.

    Args:
        path: the store's file. If None, the store is in memory and operations run inline.
    """

    def __init__(self, path: Path | None) -> None:
        self._is_on_disk = path is not None
        self._lock = trio.Lock()
        self._thread_lock = threading.Lock()

    def do_now(self, work: Callable[[], T]) -> T:
        """Run `work` in the calling thread, blocking until it has exclusive access to the store."""
        with self._thread_lock:
            return work()

    async def do(self, work: Callable[[], T]) -> T:
        """Run `work` with exclusive access to the store and return its result.

        The call is shielded from cancellation, so the work always completes.
        """
        if not self._is_on_disk:
            return work()
        result: list[T] = []
        with trio.CancelScope(shield=True):
            async with self._lock:
                result.append(await trio.to_thread.run_sync(self.do_now, work))
        return result[0]
