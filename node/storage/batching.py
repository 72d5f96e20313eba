"""How long news wait to go together: to a neighbour in a frame, and to the disk in a transaction.

A frame or a transaction costs nearly the same whatever it holds, and an own entry makes the disk
sync twice besides. So what comes within a tick goes together: TICK_MIN_S while the node keeps up,
and longer, up to TICK_MAX_S, while others have already waited long each time a transaction is over.
What a peer waits for goes at once.

Measured and no better: eight neighbours instead of four, writing in trio's own thread, and ticks in
proportion to the last writes.
"""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Final

import trio

from passby.node.storage.limits import SYNC_STALL_S, TICK_MIN_S
from passby.node.storage.writer_tasks import Judged

TICK_MAX_S: Final = 0.25
"""As long as that on a machine that is behind; people do not notice."""
HEADS_EVERY_S: Final = 0.5
"""How long the heads of chains wait that a neighbour knows and follows elsewhere: they only help
to find what was lost, and one frame names all."""

_LATE, _GROWS = 1 / 8, 1.3
"""Where others have waited for more than this part of a tick, the next tick is longer."""
_IN_TIME, _SHRINKS = 1 / 20, 0.95
"""And where they have waited for less than this, shorter."""
_BEHIND = 3
"""A node does not keep up when its tick is longer than so many of the shortest."""
_RESTED_S = 1.0
"""After so long without a transaction the load of before says nothing."""
_TICKS_TO_STALL = 16
"""An entry takes up to two ticks from each neighbour to the next: a busy street is no reason to
follow its chains elsewhere."""
_TICKS_TO_HEADS = 8
"""Of the frames to a neighbour one in eight names heads at most."""


class BatchPace:
    """How long news gather, for all neighbours of a node."""

    def __init__(self) -> None:
        self._tick_s = TICK_MIN_S
        self._woke_s = -math.inf

    @property
    def tick_s(self) -> float:
        """How long news gather now: after a rest, as short as may be."""
        rested = trio.current_time() > self._woke_s + _RESTED_S
        return TICK_MIN_S if rested else self._tick_s

    @property
    def is_behind(self) -> bool:
        """Whether this process does not keep up: what nobody waits for may rest."""
        return self.tick_s > _BEHIND * TICK_MIN_S

    @property
    def stall_s(self) -> float:
        """How long to wait for what a neighbour has named, before it is asked of another."""
        return max(SYNC_STALL_S, _TICKS_TO_STALL * self.tick_s)

    @property
    def heads_s(self) -> float:
        """How long heads wait of chains that a neighbour follows elsewhere: see HEADS_EVERY_S."""
        return max(HEADS_EVERY_S, _TICKS_TO_HEADS * self.tick_s)

    def began(self) -> None:
        """Note that something waits to be written: however long that takes, it is no rest."""
        self._tick_s, self._woke_s = self.tick_s, math.inf

    def woke(self, late_s: float) -> None:
        """Choose the next tick by how long others had waited when a transaction was over."""
        tick_s, self._woke_s = self.tick_s, trio.current_time()
        if late_s > _LATE * tick_s:
            self._tick_s = min(TICK_MAX_S, _GROWS * tick_s)
        elif late_s < _IN_TIME * tick_s:
            self._tick_s = max(TICK_MIN_S, _SHRINKS * tick_s)
        else:
            self._tick_s = tick_s


class Wakeup:
    """Wakes the task that writes to one neighbour: at once, or when news have gathered.

    The task calls `clear`, looks for what there is to write, writes it, then calls `wait`.
    """

    def __init__(self, pace: BatchPace) -> None:
        self._pace = pace
        self._at_once = trio.Event()
        self._woken = trio.Event()
        """Set for news as well, which may wait."""
        self._last_s = -math.inf

    def wake(self) -> None:
        """Wake the writer now."""
        self._at_once.set()
        self._woken.set()

    def wake_for_news(self) -> None:
        """Wake the writer now, or when the tick since the last news is over."""
        self._woken.set()

    def clear(self) -> None:
        """Forget earlier calls."""
        self._at_once, self._woken = trio.Event(), trio.Event()

    async def wait(self) -> None:
        """Return when the writer is woken, or was since `clear`."""
        await self._woken.wait()
        if self._at_once.is_set():
            self._last_s = trio.current_time()
            return
        due_s = self._last_s + self._pace.tick_s
        if trio.current_time() < due_s:
            with trio.move_on_at(due_s):
                await self._at_once.wait()
        self._last_s = trio.current_time()

    ring, tell, listen = wake, wake_for_news, clear  # other names for the same


class _WriteBatch:
    """Requests that share a transaction."""

    def __init__(self) -> None:
        self.requests: list[Judged[Any]] = []
        self.since_s = trio.current_time()
        self.over = trio.Event()
        """Set when each request has its outcome."""


class WriteBatches:
    """Lets all that is to be written within a tick share a transaction.

    Args:
        write: writes requests, and returns when each has its outcome and callbacks were called.
        pace: how long they gather.
    """

    def __init__(
        self, write: Callable[[Sequence[Judged[Any]]], Awaitable[None]], pace: BatchPace
    ) -> None:
        self._write = write
        self._pace = pace
        self._open: _WriteBatch | None = None
        self._turn = trio.Lock()
        self._last_s = -math.inf

    async def put(self, request: Judged[Any]) -> None:
        """Return when `request` has its outcome, and every callback has returned.

        It cannot be cancelled: others' requests may be written with it, and it takes a tick.
        """
        batch = self._open
        if batch is not None:
            batch.requests.append(request)
            with trio.CancelScope(shield=True):
                await batch.over.wait()
            return
        # The first request takes those with it that come until the tick is over.
        batch = self._open = _WriteBatch()
        batch.requests.append(request)
        with trio.CancelScope(shield=True):
            try:
                # A look at the scheduler costs a busy node more than all else here.
                self._turn.acquire_nowait()
            except trio.WouldBlock:
                await self._turn.acquire()
            try:
                await self._write_out(batch)
            finally:
                batch.over.set()
                self._turn.release()

    async def _write_out(self, batch: _WriteBatch) -> None:
        self._pace.began()
        due_s = self._last_s + self._pace.tick_s
        if trio.current_time() < due_s:
            await trio.sleep_until(due_s)
        self._last_s = trio.current_time()
        self._open = None
        for request in batch.requests:
            request.is_taken = True
        await self._write(batch.requests)
        late_s = trio.current_time() - self._open.since_s if self._open else 0.0
        self._pace.woke(late_s)
