"""The main thread of a worker, which starts and stops guests' threads for the fork server.

A thread cannot be killed. If one hangs or memory runs out, the worker therefore stops the other
guests and exits, and the fork server starts them again in separate workers.
"""

from __future__ import annotations

import faulthandler
import gc
import logging
import os
import select
import signal
import sys
import time
import traceback
from collections import Counter
from contextlib import suppress
from typing import Final, NoReturn

from passby.node import _machine
from passby.node._wakeups.clock_jumps import JumpDetector
from passby.node.clock import machine_clock
from passby.node.daemon._thread_logs import ThreadLogs
from passby.node.daemon.memory_tuning import GIVE_BACK_EVERY_S
from passby.node.features.guest_hosting._isolation import isolate
from passby.node.features.guest_hosting._workers.channel import Channel, Kind
from passby.node.features.guest_hosting._workers.guest_thread import GuestThread, LoopMeter
from passby.node.features.guest_hosting._workers.placement import GUESTS_PER_WORKER
from passby.node.features.guest_hosting.guest_process import end_with_parent
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.guest_hosting.limits import (
    GUEST_FILES_MAX,
    GUEST_MEMORY_MAX,
    LEAVE_WITHIN_S,
)
from passby.node.market.name_classifier import trim_heap
from passby.protocol.errors import Exit

CHECK_EVERY_S: Final = 5
STUCK_AFTER_CHECKS: Final = 12
"""Checks without progress before a thread counts as hung. Unlike time, they stop in a suspend."""
_BLOCKED_MAX_S: Final = 60
_NICENESS: Final = 5
"""The operator's node and the gateway come first, because all guests wait for them."""
_MEMORY_MAX: Final = GUEST_MEMORY_MAX + GUESTS_PER_WORKER * 128 * 2**20
"""RLIMIT_DATA of a worker. Most of it is for thread stacks, which are hardly touched."""

_log = logging.getLogger(__name__)


def run_worker(guests: Guests, address: str, origin: str | None, channel: Channel) -> NoReturn:
    """Run a worker in this newly forked process until SIGTERM, and then exit the process."""
    exit_code = Exit.FAILED
    try:
        end_with_parent()
        os.nice(_NICENESS)
        isolate(guests.path / ".uploads", _MEMORY_MAX, channel.fileno())
        _machine.allow_open_files(GUESTS_PER_WORKER * GUEST_FILES_MAX)
        exit_code = _Worker(guests, address, origin, channel).run()
    except BaseException:  # noqa: BLE001 - log the bug, never return to the parent's code
        traceback.print_exc()
    finally:
        with suppress(OSError, ValueError):
            sys.stderr.flush()
        os._exit(exit_code)


class _Worker:
    def __init__(self, guests: Guests, address: str, origin: str | None, channel: Channel) -> None:
        self._guests = guests
        self._operator_address = address
        self._origin = origin
        self._channel = channel
        self._logs = ThreadLogs.install()
        self._threads: dict[str, GuestThread] = {}
        self._stalls = Counter[tuple[GuestThread, int | None]]()
        """The number of checks that found a thread in the same round, or (with None) stopping."""
        self._wakeups, self._waker = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        self._exit_code: Exit | None = None
        self._clock_jumps = JumpDetector(machine_clock, time.monotonic)

    def run(self) -> Exit:
        signal.set_wakeup_fd(self._waker, warn_on_full_buffer=False)
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, self._on_signal)
        check_at_s = trim_at_s = time.monotonic()
        while self._exit_code is None:
            # This timer needs no GIL, so it also ends a worker in which one C call blocks all.
            with suppress(RuntimeError):  # the limit on threads is reached
                faulthandler.dump_traceback_later(_BLOCKED_MAX_S, exit=True)
            timeout_s = max(check_at_s - time.monotonic(), 0)
            select.select([self._channel.fileno(), self._wakeups], [], [], timeout_s)
            with suppress(BlockingIOError):
                os.read(self._wakeups, 4096)
            self._handle_requests()
            self._report_ended_threads()
            now_s = time.monotonic()
            if now_s >= check_at_s:
                self._check_clock(late_s=now_s - check_at_s)
                check_at_s = now_s + CHECK_EVERY_S
                self._check_progress()
            if now_s >= trim_at_s:
                trim_at_s = now_s + GIVE_BACK_EVERY_S
                trim_heap()
        self._stop_all()
        return self._exit_code

    def _on_signal(self, *_: object) -> None:
        self._exit_code = Exit.DONE

    def _wake(self) -> None:
        with suppress(BlockingIOError):
            os.write(self._waker, b"\0")

    def _handle_requests(self) -> None:
        for kind, name in self._channel.received():
            if kind is Kind.START:
                self._start(name)
            elif name in self._threads:
                self._threads[name].runtime.stop()

    def _start(self, name: str) -> None:
        meter = LoopMeter(is_alone=lambda: len(self._threads) == 1)
        home = self._guests.home(name)
        thread = self._threads[name] = GuestThread(
            home, self._operator_address, self._origin, self._logs, meter, self._wake
        )
        try:
            thread.start()
        except RuntimeError as error:  # the limit on threads is reached
            _log.warning("%s cannot start now: %s", name, error)
            thread.has_ended = True

    def _report_ended_threads(self) -> None:
        ended = [name for name, thread in self._threads.items() if thread.has_ended]
        for name in ended:
            if self._threads[name].ran_out_of_memory:
                self._channel.send(Kind.STUCK, name)
                self._exit_code = Exit.FAILED
            if self._channel.send(Kind.ENDED, name):
                del self._threads[name]
        if ended:
            gc.collect()  # a node is full of reference cycles

    def _check_clock(self, late_s: float) -> None:
        if skipped_ms := self._clock_jumps.skipped_ms(late_s):
            for thread in self._threads.values():
                thread.runtime.report_clock_jump(skipped_ms)

    def _check_progress(self) -> None:
        previous, self._stalls = self._stalls, Counter()
        for name, thread in list(self._threads.items()):
            is_stopping, busy_round = thread.runtime.is_stopping, thread.meter.busy_round
            if is_stopping or busy_round is not None:
                stall = (thread, None if is_stopping else busy_round)
                self._stalls[stall] = 0 if thread.is_starved(CHECK_EVERY_S) else previous[stall] + 1
                if self._stalls[stall] >= STUCK_AFTER_CHECKS:
                    _log.error("%s's node does not respond; restarting its worker", name)
                    self._channel.send(Kind.STUCK, name)
                    del self._threads[name]
                    self._exit_code = Exit.FAILED

    def _stop_all(self) -> None:
        for thread in self._threads.values():
            thread.runtime.stop()
        deadline_s = time.monotonic() + LEAVE_WITHIN_S
        for thread in self._threads.values():
            if not thread.has_ended:
                thread.join(max(deadline_s - time.monotonic(), 0))
