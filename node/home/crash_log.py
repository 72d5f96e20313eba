"""How the daemon's last runs ended, so that `status` can report crashes."""

from __future__ import annotations

import logging
from collections.abc import Callable
from pathlib import Path
from typing import Final

import msgspec

from passby.node.home.atomic_files import PrivateFile
from passby.protocol.errors import ConfigError

RUNS_KEPT: Final = 32
"""Runs of the daemon that are remembered: enough for `status` to report a day's trouble."""

log = logging.getLogger(__name__)

DAY_MS: Final = 86_400_000
WITHOUT_A_WORD: Final = "killed, out of memory, or the machine lost power"
"""What is said of a run that could not write how it ended."""


class DaemonRun(msgspec.Struct, frozen=True, omit_defaults=True):
    """One run of the daemon; `ended_ms` is 0 while it runs, or if it could not write its end."""

    pid: int
    started_ms: int
    ended_ms: int = 0
    fault: str = ""


class DaemonRuns:
    """The last runs of one home's daemon, the newest last.

    Args:
        path: the private file that keeps them.
        clock: Unix milliseconds.
    """

    def __init__(self, path: Path, clock: Callable[[], int]) -> None:
        self._file = PrivateFile(path, list[DaemonRun], [])
        self._clock = clock

    def begin(self, pid: int) -> None:
        """Note the start of a run. The home is locked, so all runs before it have ended."""
        now_ms = self._clock()
        try:
            held = self._file.read()
        except ConfigError as error:
            # The node must start all the same; it only forgets how earlier runs ended.
            log.warning("%s", error.message)
            held = []
        before = [
            run
            if run.ended_ms
            else msgspec.structs.replace(run, ended_ms=now_ms, fault=WITHOUT_A_WORD)
            for run in held
        ]
        self._file.write([*before, DaemonRun(pid, now_ms)][-RUNS_KEPT:])

    def end(self, fault: str = "") -> None:
        """Note the end of this run; `fault` is empty if it was told to stop."""
        *before, last = self._file.read() or [DaemonRun(0, self._clock())]
        ended = msgspec.structs.replace(last, ended_ms=self._clock(), fault=fault)
        self._file.write([*before, ended])

    def failed(self) -> list[DaemonRun]:
        """Return the runs of the last 24 hours that ended by a fault, the newest last."""
        since_ms = self._clock() - DAY_MS
        return [run for run in self._file.read() if run.fault and run.ended_ms > since_ms]
