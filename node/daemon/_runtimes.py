"""The two ways to run a node: with a process to itself, or as one thread of a shared process.

Everything that affects a whole process belongs in `ProcessRuntime`: signals, the root logger,
garbage collection and the check for updates.
"""

from __future__ import annotations

import logging
import os
import resource
import signal
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import ClassVar

import trio

from passby.node import installation
from passby.node._wakeups.clock_jumps import clock_watcher
from passby.node.daemon.logging_setup import log_to_stderr, set_log_level
from passby.node.daemon.memory_tuning import keep_small
from passby.node.daemon.restart_after_upgrade import UpgradeWatcher, remove_code_cache
from passby.node.daemon.supervision import beat, freeze_long_lived_objects, run_with_restarts
from passby.node.home.corrupt_files import runs_on
from passby.node.home.data_directory import Home
from passby.node.storage.writer_thread import SWITCH_INTERVAL_S
from passby.protocol.errors import LocalError

log = logging.getLogger(__name__)


class StopRequest:
    """A request to stop or restart the node. An exit overrides a pending restart."""

    def __init__(self, watcher: UpgradeWatcher) -> None:
        self._watcher = watcher
        self._requested = trio.Event()
        self.is_restart = False

    async def wait(self) -> None:
        await self._requested.wait()

    def exit(self) -> None:
        self.is_restart = False
        self._requested.set()

    def restart(self) -> None:
        if not self._requested.is_set():
            self.is_restart = True
            self._requested.set()

    def restart_for_user(self) -> None:
        if installation.is_replaced():
            # The old code may be unable to start again, because its files are gone.
            log.warning("the restart is postponed until the updated passby can start")
            self._watcher.retry()
        else:
            self.restart()


class Runtime(ABC):
    """The surroundings of the node in `home`. The `instruments` observe its event loop."""

    is_shared: ClassVar[bool]
    """Whether other nodes run in the same process."""

    def __init__(self, home: Home, *instruments: trio.abc.Instrument) -> None:
        self._home = home
        self.instruments = instruments
        self.watcher = UpgradeWatcher(home.path)

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Lock the data directory, and prepare for running the node within the block."""
        with self._home.lock(), runs_on(self._home.path):
            yield

    @abstractmethod
    def start_tasks(self, nursery: trio.Nursery, stop: StopRequest) -> None:
        """Start the runtime's own tasks. Called again whenever the node restarts."""


class ProcessRuntime(Runtime):
    """Runs the node in the main thread, until a signal stops it."""

    is_shared = False

    @contextmanager
    def locked(self) -> Iterator[None]:
        _disable_core_dumps()
        if not any(map(os.isatty, range(3))):
            # Without a terminal to lose, SIGHUP must not end the node, even while it is starting.
            signal.signal(signal.SIGHUP, signal.SIG_IGN)
        with super().locked(), freeze_long_lived_objects():
            log_to_stderr("warning", self._home.log_path)  # loading the settings may warn
            set_log_level(self._home.config().log_level)
            sys.setswitchinterval(SWITCH_INTERVAL_S)
            yield

    def start_tasks(self, nursery: trio.Nursery, stop: StopRequest) -> None:
        nursery.start_soon(_handle_signals, self._home, stop)
        nursery.start_soon(beat)
        nursery.start_soon(run_with_restarts, "code cache cleanup", remove_code_cache)
        nursery.start_soon(
            run_with_restarts, "memory trimming", partial(keep_small, _home=self._home.path)
        )
        nursery.start_soon(
            run_with_restarts, "update check", partial(self.watcher.run, stop.restart)
        )


class ThreadRuntime(Runtime):
    """Runs the node in any thread, until another thread calls `stop`."""

    is_shared = True

    def __init__(self, home: Home, *instruments: trio.abc.Instrument) -> None:
        super().__init__(home, *instruments)
        self.is_stopping = False
        self._request_exit: Callable[[], None] = lambda: None
        self._report_jump: Callable[[int], None] = lambda _skipped_ms: None

    def start_tasks(self, nursery: trio.Nursery, stop: StopRequest) -> None:  # noqa: ARG002
        token, watcher = trio.lowlevel.current_trio_token(), clock_watcher()
        watcher.checks_itself = False
        self._report_jump = lambda skipped_ms: token.run_sync_soon(watcher.report, skipped_ms)
        self._request_exit = partial(token.run_sync_soon, stop.exit)
        if self.is_stopping:
            stop.exit()

    def stop(self) -> None:
        """Make the node shut down, even if it is still starting or is between two runs."""
        self.is_stopping = True
        with suppress(trio.RunFinishedError):
            self._request_exit()

    def report_clock_jump(self, skipped_ms: int) -> None:
        """Make the node check its deadlines. The process watches the clock for all its nodes."""
        with suppress(trio.RunFinishedError):
            self._report_jump(skipped_ms)


def _disable_core_dumps() -> None:
    """Disable core dumps for this process and its children, so that a crash leaks no keys.

    The limit is one byte, which is too small for any dump. If dumps are piped to a program, Linux
    ignores every limit except this special value.
    """
    hard_limit = resource.getrlimit(resource.RLIMIT_CORE)[1]
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0) if hard_limit == 0 else (1, 1))


async def _handle_signals(home: Home, stop: StopRequest) -> None:
    # SIGHUP is ignored at this point if there is no terminal, or if the node runs under nohup.
    survives_hangup = signal.getsignal(signal.SIGHUP) is signal.SIG_IGN
    with trio.open_signal_receiver(signal.SIGTERM, signal.SIGINT, signal.SIGHUP) as signals:
        async for number in signals:
            if number == signal.SIGHUP and survives_hangup:
                _reload_log_level(home)
            else:
                log.info("received %s", signal.Signals(number).name)
                stop.exit()


def _reload_log_level(home: Home) -> None:
    try:
        level = home.chosen().log_level
    except LocalError as error:
        log.warning("received SIGHUP, but could not read the settings: %s", error)
    else:
        set_log_level(level)
        log.info("received SIGHUP; the log level is now %s", level)
