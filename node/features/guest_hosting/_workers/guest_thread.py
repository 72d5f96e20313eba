"""Runs one guest's node in a thread of a worker, with a limit on its CPU time."""

from __future__ import annotations

import logging
import os
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import trio

from passby.node.daemon._runtimes import ThreadRuntime
from passby.node.daemon._thread_logs import ThreadLogs
from passby.node.daemon.main import serve
from passby.node.features.guest_hosting.guest_store import enforce_settings
from passby.node.features.guest_hosting.limits import WORK_AT_ONCE_S, WORK_PIECE_S, WORK_SHARE
from passby.node.home.data_directory import Home
from passby.protocol.errors import LocalError

_log = logging.getLogger(__name__)


class CpuBudget:
    """Token bucket that allows `WORK_SHARE` of one core, after a burst of `WORK_AT_ONCE_S`."""

    def __init__(self, now_s: float) -> None:
        self._left_s: float = WORK_AT_ONCE_S
        self._charged_at_s = now_s

    def charge(self, cpu_s: float, now_s: float) -> float:
        """Count CPU time, and return the seconds to pause. Pauses are short, to stay connected."""
        refill_s = WORK_SHARE * (now_s - self._charged_at_s)
        self._left_s = max(min(self._left_s + refill_s, WORK_AT_ONCE_S) - cpu_s, -WORK_PIECE_S)
        self._charged_at_s = now_s
        return max(-self._left_s / WORK_SHARE, 0)


class LoopMeter(trio.abc.Instrument):
    """Pauses a guest's event loop when it has used up its CPU budget, and counts its rounds.

    Helper threads and subprocesses count only for a guest that `is_alone` in its worker, because
    their CPU time cannot be attributed otherwise.

    Attributes:
        busy_round: the number of the round that the loop is running, or None while it waits.
    """

    def __init__(
        self, is_alone: Callable[[], bool], sleep: Callable[[float], None] = time.sleep
    ) -> None:
        self.busy_round: int | None = None
        self._is_alone = is_alone
        self._sleep = sleep
        self._rounds = 0
        self._checked_at_s = time.monotonic()
        self._budget = CpuBudget(self._checked_at_s)
        self._cpu_s, self._was_alone = 0.0, False
        self._has_warned = False

    def after_io_wait(self, timeout: float) -> None:  # noqa: ARG002 - trio's signature
        self._rounds += 1
        self.busy_round = self._rounds

    def after_run(self) -> None:
        self.busy_round = None

    def before_io_wait(self, timeout: float) -> None:  # noqa: ARG002 - trio's signature
        self.busy_round = None
        now_s = time.monotonic()
        if now_s - self._checked_at_s < WORK_PIECE_S:
            return
        is_alone = self._is_alone()
        cpu_s = sum(os.times()[:4]) if is_alone else time.thread_time()
        used_s = cpu_s - self._cpu_s if is_alone == self._was_alone else 0
        self._cpu_s, self._was_alone, self._checked_at_s = cpu_s, is_alone, now_s
        if pause_s := self._budget.charge(used_s, now_s):
            if not self._has_warned:
                self._has_warned = True
                _log.warning("this node has used up its share of the processor")
            self._sleep(pause_s)
            self._checked_at_s = time.monotonic()


class GuestThread(threading.Thread):
    """The thread of one guest's node. Its failures go to the guest's log, and end only the thread.

    Args:
        home: the guest's data directory.
        operator_address: the multiaddr of the operator's node on this machine.
        origin: the public HTTPS origin of the guests' web UI, if any.
        logs: the worker's log handler.
        meter: the instrument for the node's event loop.
        on_ended: called in this thread once `has_ended` is set.
    """

    def __init__(
        self,
        home: Home,
        operator_address: str,
        origin: str | None,
        logs: ThreadLogs,
        meter: LoopMeter,
        on_ended: Callable[[], None],
    ) -> None:
        super().__init__(name=f"guest {home.path.name}", daemon=True)
        self.meter = meter
        self.runtime = ThreadRuntime(home, meter)
        self.has_ended = False
        self.ran_out_of_memory = False
        self._cpu_s = 0.0
        self._home = home
        self._operator_address = operator_address
        self._origin = origin
        self._logs = logs
        self._on_ended = on_ended

    def is_starved(self, interval_s: float) -> bool:
        """Return whether the thread has run a little since the last call, `interval_s` ago.

        It is then waiting for a busy machine. A hung thread runs all the time, or not at all.
        """
        with suppress(OSError):  # the thread has ended
            stat = Path(f"/proc/self/task/{self.native_id}/stat").read_bytes()
            user_ticks, system_ticks = stat.rpartition(b")")[2].split()[11:13]
            cpu_s = (int(user_ticks) + int(system_ticks)) / os.sysconf("SC_CLK_TCK")
            used_s, self._cpu_s = cpu_s - self._cpu_s, cpu_s
            return 0 < used_s < WORK_SHARE * interval_s
        return False

    def run(self) -> None:
        try:
            with self._logs.routed_to(self._home.log_path):
                self._serve()
        finally:
            self.has_ended = True
            self._on_ended()

    def _serve(self) -> None:
        try:
            home = Home.open(self._home.path)
            enforce_settings(home, self._operator_address, self._origin)
            self._logs.set_level(home.config().log_level)
            serve(home, _runtime=self.runtime)
        except LocalError as error:
            _log.error("%s %s", error.message, error.hint)
        except BaseException as error:  # noqa: BLE001 - must reach the guest's own log
            self.ran_out_of_memory = bool(BaseExceptionGroup("", [error]).subgroup(MemoryError))
            _log.exception("the node failed because of a bug")
