"""Adaptive batching of updates into sync frames and database transactions.

A frame or a transaction costs nearly the same whatever it contains, and a transaction with one of
this device's entries also costs two disk syncs. Updates that arrive within one batching interval,
called a tick, are therefore sent or written together. A tick lasts `TICK_MIN_S` while the node
keeps up. It grows towards `TICK_MAX_S` when writes are already queued up each time a transaction
finishes. Data that a peer is waiting for is sent immediately.

These alternatives were measured and were no better: eight peers instead of four, writing in trio's
own thread, and ticks proportional to the duration of recent writes.
"""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Final

import trio

from passby.node.storage.limits import SYNC_STALL_S, TICK_MIN_S
from passby.node.storage.writer_tasks import ValidatedTask

TICK_MAX_S: Final = 0.25
"""Longest batching interval in seconds, used under overload. Users do not notice this delay."""
HEADS_EVERY_S: Final = 0.5
"""Minimum seconds to delay announcing the head of a chain that a peer gets from another source.

Such announcements only help the peer to detect lost entries, and one frame can carry all of them.
"""

_LATE, _GROWS = 1 / 8, 1.3
"""If queued writes waited more than `_LATE` of a tick, the tick is multiplied by `_GROWS`."""
_IN_TIME, _SHRINKS = 1 / 20, 0.95
"""If they waited less than `_IN_TIME` of a tick, the tick is multiplied by `_SHRINKS`."""
_OVERLOAD_FACTOR = 3
"""The node counts as overloaded when its tick exceeds this multiple of `TICK_MIN_S`."""
_IDLE_RESET_S = 1.0
"""Seconds without a transaction after which the tick resets, because the earlier load is stale."""
_TICKS_TO_STALL = 16
"""Ticks to wait for an announced entry before its source counts as stalled.

An entry takes up to two ticks per hop, and a busy network is no reason to switch sources.
"""
_TICKS_TO_HEADS = 8
"""Ticks between delayed head announcements, so at most one frame in eight carries them."""


class BatchPace:
    """Adapts the batching interval (tick) to the node's load. Shared by all of its peers."""

    def __init__(self) -> None:
        self._tick_s = TICK_MIN_S
        self._last_write_s = -math.inf

    @property
    def tick_s(self) -> float:
        """The current batching interval in seconds. It is `TICK_MIN_S` after an idle period."""
        rested = trio.current_time() > self._last_write_s + _IDLE_RESET_S
        return TICK_MIN_S if rested else self._tick_s

    @property
    def is_behind(self) -> bool:
        """Whether the node is overloaded, so that background work should be deferred."""
        return self.tick_s > _OVERLOAD_FACTOR * TICK_MIN_S

    @property
    def stall_s(self) -> float:
        """Seconds to wait for an announced entry before requesting it from another peer."""
        return max(SYNC_STALL_S, _TICKS_TO_STALL * self.tick_s)

    @property
    def heads_s(self) -> float:
        """Seconds to delay non-urgent announcements of chains' newest entries (`HEADS_EVERY_S`)."""
        return max(HEADS_EVERY_S, _TICKS_TO_HEADS * self.tick_s)

    def began(self) -> None:
        """Record that a write is pending, so that the time it takes does not count as idle."""
        self._tick_s, self._last_write_s = self.tick_s, math.inf

    def woke(self, late_s: float) -> None:
        """Adjust the batching interval after a transaction, given the next batch's wait."""
        current_tick_s, self._last_write_s = self.tick_s, trio.current_time()
        if late_s > _LATE * current_tick_s:
            self._tick_s = min(TICK_MAX_S, _GROWS * current_tick_s)
        elif late_s < _IN_TIME * current_tick_s:
            self._tick_s = max(TICK_MIN_S, _SHRINKS * current_tick_s)
        else:
            self._tick_s = current_tick_s


class Wakeup:
    """Wakes the task that writes to one peer, immediately or after the batching interval.

    The task loops: call `clear`, write whatever is pending, then await `wait`.
    """

    def __init__(self, pace: BatchPace) -> None:
        self._pace = pace
        self._urgent = trio.Event()
        self._woken = trio.Event()
        """Set by every wake-up, including those that can wait for the next tick."""
        self._last_s = -math.inf

    def wake(self) -> None:
        """Wake the writing task immediately."""
        self._urgent.set()
        self._woken.set()

    def wake_for_news(self) -> None:
        """Wake the writing task once a batching interval has passed since it last woke."""
        self._woken.set()

    def clear(self) -> None:
        """Discard earlier wake-ups."""
        self._urgent, self._woken = trio.Event(), trio.Event()

    async def wait(self) -> None:
        """Wait for a wake-up, counting any that happened since the last `clear`."""
        await self._woken.wait()
        if self._urgent.is_set():
            self._last_s = trio.current_time()
            return
        due_s = self._last_s + self._pace.tick_s
        if trio.current_time() < due_s:
            with trio.move_on_at(due_s):
                await self._urgent.wait()
        self._last_s = trio.current_time()

    ring, tell, listen = wake, wake_for_news, clear  # aliases


class _WriteBatch:
    """Write requests that will share one transaction."""

    def __init__(self) -> None:
        self.requests: list[ValidatedTask[Any]] = []
        self.since_s = trio.current_time()
        self.over = trio.Event()
        """Set when every request in the batch has its outcome."""


class WriteBatches:
    """Groups the write requests that arrive within one batching interval into one transaction.

    Args:
        write: writes a group of requests. It returns once each has its outcome and the callbacks
            have run.
        pace: provides the length of the interval, called a tick.
    """

    def __init__(
        self, write: Callable[[Sequence[ValidatedTask[Any]]], Awaitable[None]], pace: BatchPace
    ) -> None:
        self._write = write
        self._pace = pace
        self._open_batch: _WriteBatch | None = None
        self._write_lock = trio.Lock()
        self._last_s = -math.inf

    async def put(self, request: ValidatedTask[Any]) -> None:
        """Add `request` to the current batch and wait until the batch has been written.

        On return, the request has its outcome and all callbacks have run. The wait is shielded from
        cancellation, because the batch may contain other tasks' requests and takes only about a
        tick.
        """
        batch = self._open_batch
        if batch is not None:
            batch.requests.append(request)
            with trio.CancelScope(shield=True):
                await batch.over.wait()
            return
        # The first request opens a batch, and writes it with all that join before the tick ends.
        batch = self._open_batch = _WriteBatch()
        batch.requests.append(request)
        with trio.CancelScope(shield=True):
            try:
                # Avoid a checkpoint: on a busy node, yielding to the scheduler costs more than
                # everything else here.
                self._write_lock.acquire_nowait()
            except trio.WouldBlock:
                await self._write_lock.acquire()
            try:
                await self._flush(batch)
            finally:
                batch.over.set()
                self._write_lock.release()

    async def _flush(self, batch: _WriteBatch) -> None:
        self._pace.began()
        due_s = self._last_s + self._pace.tick_s
        if trio.current_time() < due_s:
            await trio.sleep_until(due_s)
        self._last_s = trio.current_time()
        self._open_batch = None
        for request in batch.requests:
            request.is_taken = True
        await self._write(batch.requests)
        late_s = trio.current_time() - self._open_batch.since_s if self._open_batch else 0.0
        self._pace.woke(late_s)
