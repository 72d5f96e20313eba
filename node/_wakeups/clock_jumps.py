"""Notices when the machine has been suspended or the wall clock has been set.

trio's timers follow the monotonic clock, which ignores both, so a task that sleeps until a time of
day would wake late. There is no portable notification, so one watcher per event loop compares the
two clocks regularly. A process with many event loops does that once for all of them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final

import trio

from passby.node.clock import Clock

CHECK_EVERY_S: Final = 5
"""Seconds between comparisons, and so the longest time for which a jump goes unnoticed."""
_JUMP_MIN_MS: Final = 1000
"""Smaller differences are ignored until they add up. No deadline is that exact."""
_PAUSED_MIN_S: Final = 60
"""A check this late means that the process or its virtual machine was paused, and not just busy."""

JumpCallback = Callable[[int], None]
"""Receives the milliseconds that were skipped, which are negative if the clock was set back."""


class JumpDetector:
    """Compares a wall clock with a monotonic clock, which returns seconds."""

    def __init__(self, clock: Clock, monotonic: Callable[[], float]) -> None:
        self._clock = clock
        self._monotonic = monotonic
        self._offset_ms = self._current_offset_ms()

    def skipped_ms(self, late_s: float = 0) -> int:
        """Return the time skipped since the last jump, or 0. This check is `late_s` overdue."""
        offset_ms = self._current_offset_ms()
        paused_ms = round(late_s * 1000) if late_s >= _PAUSED_MIN_S else 0
        jump_ms = offset_ms - self._offset_ms
        if abs(jump_ms) < _JUMP_MIN_MS:
            return paused_ms
        self._offset_ms = offset_ms
        return (jump_ms + paused_ms) or jump_ms  # a jump is reported even if a pause offsets it

    def _current_offset_ms(self) -> int:
        return self._clock() - round(self._monotonic() * 1000)


@dataclass
class _WatchedClock:
    detector: JumpDetector
    callbacks: list[JumpCallback] = field(default_factory=list)

    def notify(self, skipped_ms: int) -> None:
        if skipped_ms:
            for callback in self.callbacks:
                callback(skipped_ms)


class ClockWatcher:
    """Watches the wall clocks of one event loop. A simulation has a clock for each of its nodes.

    Attributes:
        checks_itself: False if another thread checks the clock and calls `report` instead.
    """

    def __init__(self) -> None:
        self.checks_itself = True
        self._clocks: dict[Clock, _WatchedClock] = {}
        self._is_running = False

    @contextmanager
    def subscribed(self, clock: Clock, callback: JumpCallback) -> Iterator[None]:
        """Call `callback` after each jump of `clock` within the block."""
        if (watched := self._clocks.get(clock)) is None:
            watched = self._clocks[clock] = _WatchedClock(JumpDetector(clock, trio.current_time))
        else:
            # The new subscriber has seen the current time, so compare with that from now on.
            watched.notify(watched.detector.skipped_ms())
        if self.checks_itself and not self._is_running:
            self._is_running = True
            trio.lowlevel.spawn_system_task(self._run, name="clock watcher")
        watched.callbacks.append(callback)
        try:
            yield
        finally:
            watched.callbacks.remove(callback)
            if not watched.callbacks:
                del self._clocks[clock]

    def report(self, skipped_ms: int) -> None:
        """Notify all subscribers of a jump that another thread has noticed."""
        for watched in self._clocks.values():
            watched.detector.skipped_ms()  # or the next subscription would report it again
            watched.notify(skipped_ms)

    async def _run(self) -> None:
        while self._clocks:
            due_s = trio.current_time() + CHECK_EVERY_S
            await trio.sleep_until(due_s)
            for watched in self._clocks.values():
                watched.notify(watched.detector.skipped_ms(trio.current_time() - due_s))
        self._is_running = False


_watcher = trio.lowlevel.RunVar[ClockWatcher | None]("clock_watcher")


def clock_watcher() -> ClockWatcher:
    """Return the watcher of the current event loop."""
    if (watcher := _watcher.get(None)) is None:
        _watcher.set(watcher := ClockWatcher())
    return watcher


@contextmanager
def on_clock_jump(clock: Clock, callback: JumpCallback) -> Iterator[None]:
    """Call `callback` after each suspend or jump of `clock` within the block. It must not raise."""
    with clock_watcher().subscribed(clock, callback):
        yield
