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

from passby.node.idle_scheduling import run_when_idle
from passby.node.storage.limits import SYNC_STALL_S, TICK_MIN_S
from passby.node.storage.writer_tasks import ValidatedTask

TICK_MAX_S: Final = 0.25
"""Longest batching interval in seconds, used under overload. Users do not notice this delay."""
HEADS_EVERY_S: Final = 0.5
"""Minimum seconds to delay announcing the head of a chain that a peer gets from another source.

Such announcements only help the peer to detect lost entries, and one frame can carry all of them.
"""

_BATCH_RECORDS_MAX: Final = 384
"""Number of records at which a transaction accepts only urgent requests.

The user's next append waits for the transaction, and pages wait for its callbacks.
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


class WriteBatches:
    """Groups the write requests that arrive within one batching interval into one transaction.

    Requests that do not fit wait for their turn, except that urgent ones always join the next.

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
        self._pending: dict[ValidatedTask[Any], float] = {}
        """The unfinished requests with their times of arrival, oldest first."""
        self._flushed: trio.Event | None = None
        """Signals the end of the current transaction. None between transactions."""
        self._last_s = -math.inf

    async def put(self, request: ValidatedTask[Any]) -> None:
        """Queue `request` and wait until it has been written.

        On return, the request has its outcome and all callbacks have run. The wait is shielded from
        cancellation, because the caller may be writing other tasks' requests too.
        """
        self._pending[request] = trio.current_time()
        with trio.CancelScope(shield=True):
            while request in self._pending:
                if self._flushed is None:
                    await self._flush()
                else:
                    await self._flushed.wait()

    async def _flush(self) -> None:
        flushed = self._flushed = trio.Event()
        batch: list[ValidatedTask[Any]] = []
        try:
            self._pace.began()
            await self._wait_until_due()
            self._last_s = trio.current_time()
            batch = self._take_batch()
            await self._write(batch)
        finally:
            for request in batch:
                del self._pending[request]
            self._flushed = None
            flushed.set()
        now_s = trio.current_time()
        self._pace.woke(now_s - next(iter(self._pending.values()), now_s))

    async def _wait_until_due(self) -> None:
        if sum(request.weight for request in self._pending) < _BATCH_RECORDS_MAX:
            # Avoid a needless checkpoint, which on a busy node costs more than all else here.
            if trio.current_time() < (due_s := self._last_s + self._pace.tick_s):
                await trio.sleep_until(due_s)
        elif not any(request.is_urgent for request in self._pending):
            # A full batch gains nothing from the tick, but pages and commands go first.
            await run_when_idle(lambda: None)

    def _take_batch(self) -> list[ValidatedTask[Any]]:
        """Return all urgent requests, and the oldest others until the batch is full."""
        batch, weight = [], 0
        for request in self._pending:
            if request.is_urgent or weight < _BATCH_RECORDS_MAX:
                request.is_taken = True
                batch.append(request)
                weight += request.weight
        return batch
