"""Run long computations in short time slices while the event loop is idle.

All components of a node share one event loop, and handling a request takes several scheduler
rounds. If long computations merely yielded now and then, a quick request would wait for each of
them in every round. Instead, a computation waits until the loop is idle, and only one time slice
runs at a time across all computations. A quick request then waits only for the slice that has
already started.

Slices are measured on trio's clock, so that a simulation on virtual time does not depend on the
speed of the machine.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager
from typing import Final, TypeVar

import trio

# trio.testing exports the same function, but also imports pytest if that is installed. This would
# add about 7 MiB and a tenth to the start-up time.
from trio._core import wait_all_tasks_blocked  # type: ignore[attr-defined]

PIECE_S: Final = 0.004
"""Target duration of one time slice in seconds. A quick request may wait for three slices."""
IDLE_WITHIN_S: Final = 0.05
"""Maximum seconds that a time slice waits for the event loop to become idle.

The loop may never be idle, for example while the node is catching up on sync.
"""
T = TypeVar("T")
_slice_lock = trio.lowlevel.RunVar[trio.Lock | None]("slice_lock")
"""Each event loop has its own lock, because a process may run several nodes in threads."""


@asynccontextmanager
async def when_idle() -> AsyncIterator[None]:
    """Wait until all other tasks are blocked, then run the block as one time slice.

    The wait for an idle loop is limited to `IDLE_WITHIN_S`. The block holds the loop's lock, so
    it should be short and should not await.
    """
    if (lock := _slice_lock.get(None)) is None:
        _slice_lock.set(lock := trio.Lock())
    async with lock:
        with trio.move_on_after(IDLE_WITHIN_S):
            await wait_all_tasks_blocked()
        yield


async def run_when_idle(work: Callable[[], T]) -> T:
    """Call `work` as one time slice once the event loop is idle, and return its result."""
    async with when_idle():
        return work()


async def collect_in_slices(work: Iterable[T]) -> list[T]:
    """Consume `work` like `collect_when_idle`, except that the first time slice starts at once.

    Use it for work that is usually short, which then need not wait for an idle loop.
    """
    results: list[T] = []
    iterator = iter(work)
    deadline_s = trio.current_time() + PIECE_S
    for item in iterator:
        results.append(item)
        if trio.current_time() >= deadline_s:
            return results + await collect_when_idle(iterator)
    return results


async def collect_when_idle(work: Iterable[T]) -> list[T]:
    """Consume the iterable `work` in time slices while the loop is idle, and return its items."""
    results: list[T] = []
    iterator = iter(work)
    while True:
        async with when_idle():
            deadline_s = trio.current_time() + PIECE_S
            for item in iterator:
                results.append(item)
                if trio.current_time() >= deadline_s:
                    break
            else:
                return results
