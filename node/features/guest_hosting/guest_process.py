"""Runs one guest's node in a forked process, with limits on CPU, memory and files.

Only `end_with_parent` is still in use. The rest is deprecated, because guests share `_workers`.
"""

from __future__ import annotations

import ctypes
import logging
import os
import resource
import signal
import sys
import time
import traceback
from collections.abc import Callable
from contextlib import suppress
from typing import Final, NoReturn

from passby.node.daemon.main import serve
from passby.node.features.guest_hosting import _isolation
from passby.node.features.guest_hosting.guest_store import enforce_settings
from passby.node.features.guest_hosting.limits import (
    GUEST_FILES_MAX,
    GUEST_LOG_MAX,
    GUEST_MEMORY_MAX,
    WORK_AT_ONCE_S,
    WORK_PIECE_S,
    WORK_SHARE,
)
from passby.node.home.data_directory import Home
from passby.protocol.errors import Exit, LocalError

log = logging.getLogger(__name__)


_PR_SET_PDEATHSIG: Final = 1
"""The prctl(2) option that sets the signal a process receives when its parent dies."""


def run_guest(home: Home, neighbour: str, link: str | None) -> NoReturn:
    """Run a guest's node in this newly forked process, and exit the process when it stops.

    Args:
        home: the guest's data directory.
        neighbour: the multiaddr at which the guest's node reaches the operator's node.
        link: the public HTTPS origin of the guests' web UI, or None if there is none.
    """
    exit_code = Exit.FAILED
    try:
        end_with_parent()
        os.setsid()
        _redirect_output(home)
        _isolation.isolate(home.path, GUEST_MEMORY_MAX)
        resource.setrlimit(resource.RLIMIT_NOFILE, (GUEST_FILES_MAX, GUEST_FILES_MAX))
        CpuThrottle().keep()
        home = Home.open(home.path)
        enforce_settings(home, neighbour, link)
        serve(home)
        exit_code = Exit.DONE
    except LocalError as error:
        log.error("%s %s", error.message, error.hint)  # noqa: TRY400 - the user can fix this
        exit_code = error.exit_code
    except BaseException:  # noqa: BLE001 - log the bug, never return to the parent's code
        traceback.print_exc()
    finally:
        with suppress(OSError, ValueError):
            sys.stdout.flush()
            sys.stderr.flush()
        os._exit(exit_code)


def end_with_parent() -> None:
    """Reset signal handling after a fork, and request SIGTERM when the parent process dies.

    The parent-death signal is available only on Linux.
    """
    signal.set_wakeup_fd(-1)
    for signum in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGCHLD):
        signal.signal(signum, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    parent_pid = os.getppid()
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGTERM)
    if os.getppid() != parent_pid:  # the parent died before prctl() took effect
        os._exit(Exit.FAILED)


def _redirect_output(home: Home) -> None:
    """Redirect stdout and stderr to the guest's log file.

    A log larger than `GUEST_LOG_MAX` is truncated first.
    """
    flags = os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_NOFOLLOW
    with suppress(OSError):
        if home.log_path.stat().st_size > GUEST_LOG_MAX:
            flags |= os.O_TRUNC
    log_fd = os.open(home.log_path, flags, 0o600)
    for target_fd in (1, 2):
        os.dup2(log_fd, target_fd)


# CPU throttling: a guest's node gets an average share of one core, plus a burst allowance.
#
# ITIMER_PROF (see setitimer(2)) signals the process when it has used a given amount of CPU time.
# Once the allowance is spent, the signal handler sleeps between short slices of work for as long as
# the load lasts. That guest's pages then load slowly, but other guests are not affected.


class CpuThrottle:
    """Token bucket that throttles this process to `WORK_SHARE` of one core.

    The CPU time of child processes counts too, once they have exited. Call `keep` to start
    throttling.

    Args:
        clock: returns the elapsed time in seconds, by which the bucket refills.
        sleep: pauses the process for a number of seconds.
        burst_s: the size of the bucket in CPU seconds.
    """

    def __init__(
        self,
        clock: Callable[[], float] = time.monotonic,
        sleep: Callable[[float], None] = time.sleep,
        burst_s: float = WORK_AT_ONCE_S,
    ) -> None:
        self._clock, self._sleep = clock, sleep
        self._budget_s = self._burst_s = burst_s
        self._checked_at_s, self._cpu_time_s = clock(), _cpu_time_s()
        self._has_warned = False

    def keep(self) -> None:
        signal.signal(signal.SIGPROF, self._throttle)
        signal.setitimer(signal.ITIMER_PROF, self._budget_s)

    def _throttle(self, *_: object) -> None:
        now_s, cpu_s = self._clock(), _cpu_time_s()
        budget_change_s = WORK_SHARE * (now_s - self._checked_at_s) - (cpu_s - self._cpu_time_s)
        self._budget_s = min(self._budget_s + budget_change_s, self._burst_s)
        self._checked_at_s, self._cpu_time_s = now_s, cpu_s
        if self._budget_s <= 0:
            self._warn_once()
            self._sleep(WORK_PIECE_S / WORK_SHARE - WORK_PIECE_S)
        signal.setitimer(signal.ITIMER_PROF, max(self._budget_s, WORK_PIECE_S))

    def _warn_once(self) -> None:
        if not self._has_warned:
            self._has_warned = True
            # Avoid `logging` here, because this signal handler may have interrupted a logging call.
            os.write(sys.stderr.fileno(), b"this node has used up its share of the processor\n")


def _cpu_time_s() -> float:
    """Return the CPU seconds used by this process and by its children that have exited."""
    return sum(os.times()[:4])
