"""Runs a passby command and logs the task steps that block its event loop.

Usage: `python -m passby.node.lab.bench.event_loop_monitor FILE COMMAND ...`

Each trio task step that takes at least `HELD_MIN_S` seconds is appended to FILE as one line, a
`LoopStall` encoded as JSON.
"""

from __future__ import annotations

import gc
import runpy
import signal
import sys
import time
from collections import Counter
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from types import FrameType
from typing import Final

import msgspec
import trio

HELD_MIN_S: Final = 0.01
_SAMPLE_INTERVAL_S: Final = 0.005
_SHOWN_FRAMES: Final = 3


class LoopStall(msgspec.Struct, frozen=True):
    """A trio task step that blocked the event loop for at least `HELD_MIN_S` seconds.

    Attributes:
        began_s: start time according to `time.monotonic`, which is comparable between processes on
            one machine.
        took_s: wall-clock duration of the step.
        cpu_s: CPU time that the event loop's thread used during the step. For the rest of the
            duration, the thread was waiting.
        by: the most frequently sampled call stack, innermost function last, or the task name if
            there was no sample.
    """

    began_s: float
    took_s: float
    cpu_s: float
    by: str


class _LoopMonitor(trio.abc.Instrument):
    """Trio instrument that logs slow task steps and samples their stacks on SIGALRM."""

    def __init__(self, path: Path) -> None:
        self._notes = path.open("ab", buffering=0)
        self._began_s = self._cpu_s = self._gc_started_s = 0.0
        self._samples: Counter[str] = Counter()
        signal.signal(signal.SIGALRM, self._sample_stack)
        gc.callbacks.append(self._on_gc)

    def before_task_step(self, _task: trio.lowlevel.Task) -> None:
        """Record the step's start time and start the stack sampling timer."""
        self._cpu_s, self._began_s = time.thread_time(), time.monotonic()
        signal.setitimer(signal.ITIMER_REAL, _SAMPLE_INTERVAL_S, _SAMPLE_INTERVAL_S)

    def after_task_step(self, task: trio.lowlevel.Task) -> None:
        """Stop sampling, and log the step if it took at least `HELD_MIN_S` seconds."""
        signal.setitimer(signal.ITIMER_REAL, 0)
        took_s = time.monotonic() - self._began_s
        if took_s >= HELD_MIN_S:
            top_stacks = self._samples.most_common(1)
            culprit = top_stacks[0][0] if top_stacks else task.name
            hold = LoopStall(self._began_s, took_s, time.thread_time() - self._cpu_s, culprit)
            self._notes.write(msgspec.json.encode(hold) + b"\n")
        self._samples.clear()

    def _sample_stack(self, _signal: int, frame: FrameType | None) -> None:
        self._samples[" > ".join([*_passby_frames(frame)][:_SHOWN_FRAMES][::-1])] += 1

    def _on_gc(self, phase: str, _info: dict[str, int]) -> None:
        """Count a garbage collection pause, which blocks all threads, as stack samples."""
        if phase == "start":
            self._gc_started_s = time.monotonic()
        elif (took_s := time.monotonic() - self._gc_started_s) >= _SAMPLE_INTERVAL_S:
            self._samples["garbage collection"] += round(took_s / _SAMPLE_INTERVAL_S)


def _passby_frames(frame: FrameType | None) -> Iterator[str]:
    """Yield the qualified names of the passby functions on the stack, innermost first."""
    while frame is not None:
        module = frame.f_globals.get("__name__", "")
        if module.startswith("passby.") and not module.startswith(__name__):
            yield f"{module.removeprefix('passby.')}.{frame.f_code.co_name}"
        frame = frame.f_back


def holds(path: Path, since_s: float) -> list[LoopStall]:
    """Return the event loop stalls logged in `path` that began at or after `since_s`.

    `since_s` is a value of `time.monotonic`.
    """
    logged = [msgspec.json.decode(line, type=LoopStall) for line in path.read_bytes().splitlines()]
    return [hold for hold in logged if hold.began_s >= since_s]


def main() -> None:
    """Run the passby command given in `sys.argv`, monitoring each trio loop that it starts."""
    path = Path(sys.argv.pop(1))
    trio.run = partial(trio.run, instruments=[_LoopMonitor(path)])  # type: ignore[assignment]
    runpy.run_module("passby.node.cli", run_name="__main__", alter_sys=True)


if __name__ == "__main__":
    main()
