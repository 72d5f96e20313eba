"""Long work in the event loop, done in pieces, each when nobody else has anything to do.

All of a node shares one event loop, and an answer takes several steps there. If long work only let
others have a turn now and then, a short answer would wait at each step for whatever long work there
is. So long work waits until the loop is idle, one piece of all such work at a time: a short answer
waits for the piece that has begun, and for no other.
"""

from __future__ import annotations

import time
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager
from typing import Final, TypeVar

import trio
from trio.testing import wait_all_tasks_blocked

PIECE_S: Final = 0.004
"""How long a piece takes, about: a short answer may wait for three."""
IDLE_WITHIN_S: Final = 0.05
"""For so long a piece waits for others; some of them, as a node that catches up, never rest."""
T = TypeVar("T")
_one_at_a_time = trio.Lock()


@asynccontextmanager
async def when_idle() -> AsyncIterator[None]:
    """Begin a piece of work once all others wait for something; it is over before it awaits."""
    async with _one_at_a_time:
        with trio.move_on_after(IDLE_WITHIN_S):
            await wait_all_tasks_blocked()
        yield


async def a_piece(work: Callable[[], T]) -> T:
    """Return what `work` does when the loop is idle."""
    async with when_idle():
        return work()


async def in_pieces(work: Iterable[T]) -> list[T]:
    """Return all that `work` yields, some of it each time that the loop is idle."""
    found: list[T] = []
    rest = iter(work)
    while True:
        async with when_idle():
            until_s = time.perf_counter() + PIECE_S
            for one in rest:
                found.append(one)
                if time.perf_counter() >= until_s:
                    break
            else:
                return found
