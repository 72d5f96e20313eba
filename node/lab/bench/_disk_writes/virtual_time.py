"""Runs daemons on a clock that skips the time in which all of them sleep."""

from __future__ import annotations

import os
import signal
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from passby.node.lab.bench._disk_writes import shifted_cli
from passby.node.lab.bench.harness import children, thread_states
from passby.node.lab.demo.local_cluster import WAIT_WITHIN_S, LocalNode
from passby.protocol.errors import LocalError

WRITEBACK_S: Final = 30
"""Age at which Linux writes a dirty page. Until then, changing the page again costs nothing."""
POLL_S: Final = 0.002


def written_bytes(process: object) -> int:
    """Return the bytes written so far by the process or thread with this name in /proc."""
    lines = Path(f"/proc/{process}/io").read_text().splitlines()
    fields = dict(line.split(": ") for line in lines)
    return int(fields["write_bytes"]) - int(fields["cancelled_write_bytes"])


class VirtualTime:
    """The clock of some running daemons. The first one is the node under test."""

    def __init__(self, nodes: Sequence[LocalNode], offset_path: Path) -> None:
        self._pids = [pid for node in nodes if (pid := node.pid)]
        self._home = nodes[0].home.path
        self._offset_path = offset_path
        self._offset_s = 0.0
        self._flushed_s = self.now_s()

    def now_s(self) -> float:
        return time.monotonic() + self._offset_s

    def skip_to(self, at_s: float) -> None:
        """Wait until the daemons sleep, then advance their clocks unless `at_s` has passed."""
        self._wait_until_asleep()
        if self.now_s() - self._flushed_s >= WRITEBACK_S:
            self._flush()
        self._offset_s += max(0.0, at_s - self.now_s())
        with self._offset_path.open("r+") as file:
            file.write(f"{self._offset_s:020.6f}")
        for pid in self._pids:
            os.kill(pid, signal.SIGUSR1)

    def run_for(self, seconds: int, step_s: int) -> int:
        """Let time pass in steps, and return the bytes that the node wrote meanwhile."""
        before, started_s = self.written_bytes(), self.now_s()
        for elapsed_s in range(step_s, seconds + 1, step_s):
            self.skip_to(started_s + elapsed_s)
        return self.written_bytes() - before

    def written_bytes(self) -> int:
        self._wait_until_asleep()
        return written_bytes(self._pids[0])

    def _wait_until_asleep(self) -> None:
        deadline_s = time.monotonic() + WAIT_WITHIN_S
        # Check twice, because a thread may wake one that was already checked.
        while any(map(_is_busy, self._pids * 2)):
            if time.monotonic() > deadline_s:
                raise LocalError("A node has stopped, or never becomes idle.")
            time.sleep(POLL_S)

    def _flush(self) -> None:
        """Stand in for the kernel's writeback, which follows the real clock."""
        self._flushed_s = self.now_s()
        for path in self._home.iterdir():
            with suppress(FileNotFoundError):
                if path.is_file():
                    with path.open("rb") as file:
                        os.fsync(file.fileno())


def _is_busy(pid: int) -> bool:
    return set(thread_states(pid)) != {"S"} or any(map(_is_busy, children(pid)))


@contextmanager
def running(*nodes: LocalNode) -> Iterator[VirtualTime]:
    """Run the nodes' daemons on one virtual clock within the block."""
    offset_path = nodes[0].home.path.with_suffix(".offset")
    offset_path.touch()
    try:
        for node in nodes:
            node.start(shifted_cli.__name__, str(offset_path))
            node.wait_until_up()
        yield VirtualTime(nodes, offset_path)
    finally:
        for node in nodes:
            node.stop()
