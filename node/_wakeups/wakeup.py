"""The object on which a background task sleeps."""

from __future__ import annotations

import math
from typing import Final

import trio

from passby.node._wakeups.clock_jumps import on_clock_jump
from passby.node.clock import Clock

OVERDUE_PAUSE_S: Final = 1
"""Seconds between waits whose deadlines have passed, so that a job that stays due cannot spin."""


class Wakeup:
    """An event that is cleared whenever a wait returns. Only one task may wait on it.

    A `set` while the task is working ends its next wait at once, so no change is missed.
    """

    def __init__(self) -> None:
        self._event = trio.Event()
        self._was_overdue = False

    def set(self, *_event_arguments: object) -> None:
        """Wake the task. Arguments are ignored, so that this can be the callback of any event."""
        self._event.set()

    async def wait(self, until_s: float = math.inf) -> bool:
        """Wait for `set` or the trio time `until_s`, and return whether `set` was called."""
        now_s = trio.current_time()
        was_overdue, self._was_overdue = self._was_overdue, until_s <= now_s
        if was_overdue and self._was_overdue:
            until_s = now_s + OVERDUE_PAUSE_S
        with trio.move_on_at(until_s):
            await self._event.wait()
        was_set = self._event.is_set()
        if was_set:
            self._event = trio.Event()
        return was_set

    async def wait_until(
        self, clock: Clock, due_ms: float | None, until_s: float = math.inf
    ) -> bool:
        """Wait like `wait`, but at most until the wall clock has passed `due_ms`, if it is given.

        A suspend or a jump of the clock then counts as a `set`, and the caller must check what is
        due and wait again.
        """
        if due_ms is None or due_ms == math.inf:
            return await self.wait(until_s)
        with on_clock_jump(clock, self.set):
            due_s = trio.current_time() + (due_ms + 1 - clock()) / 1000
            return await self.wait(min(due_s, until_s))
