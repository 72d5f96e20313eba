"""A new child of the launcher becomes a guest's node, and keeps to its share of the processor."""

from __future__ import annotations

import ctypes
import logging
import os
import random
import resource
import signal
import sys
import tempfile
import time
import traceback
from contextlib import suppress
from typing import Final, NoReturn

from passby.node.daemon.main import serve
from passby.node.features.guest_hosting.guest_store import hold_settings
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
"""Of prctl(2)."""


def run_guest(home: Home, neighbour: str, link: str | None) -> NoReturn:
    """Run a guest's node in this process, which was just forked, and end with it.

    Args:
        home: the guest's.
        neighbour: the address of the operator's node on this machine.
        link: how the addresses of guests' pages begin; None if there is no way by HTTPS.
    """
    code = Exit.FAILED
    try:
        _leave_parent(home)
        ProcessorShare().keep()
        home = Home.open(home.path)
        hold_settings(home, neighbour, link)
        serve(home)
        code = Exit.DONE
    except LocalError as error:
        log.error("%s %s", error.message, error.hint)  # noqa: TRY400 - the person can mend it
        code = error.exit_code
    except BaseException:  # noqa: BLE001 - a bug, for the log; the parent's code must not go on here
        traceback.print_exc()
    finally:
        with suppress(OSError, ValueError):
            sys.stdout.flush()
            sys.stderr.flush()
        os._exit(code)


def _leave_parent(home: Home) -> None:
    """Keep nothing of the parent's but what it has loaded."""
    end_with_parent()
    os.setsid()
    _write_to_log(home)
    os.closerange(3, resource.getrlimit(resource.RLIMIT_NOFILE)[0])
    resource.setrlimit(resource.RLIMIT_NOFILE, (GUEST_FILES_MAX, GUEST_FILES_MAX))
    resource.setrlimit(resource.RLIMIT_DATA, (GUEST_MEMORY_MAX, GUEST_MEMORY_MAX))
    # Photos on their way in are no memory, as the system's folder for such files may be.
    tempfile.tempdir = str(home.path)
    random.seed()
    if (chance := sys.modules.get("numpy.random")) is not None:
        chance.seed()


def end_with_parent() -> None:
    """Have this process end, as if told to, when its parent dies; Linux alone can do that."""
    signal.set_wakeup_fd(-1)
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGCHLD):
        signal.signal(number, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    parent = os.getppid()
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGTERM)
    if os.getppid() != parent:  # it died before it was asked to
        os._exit(Exit.FAILED)


def _write_to_log(home: Home) -> None:
    """Read nothing, and write to the home's log; a long one begins anew."""
    flags = os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_NOFOLLOW
    with suppress(OSError):
        if home.log_path.stat().st_size > GUEST_LOG_MAX:
            flags |= os.O_TRUNC
    log = os.open(home.log_path, flags, 0o600)
    nothing = os.open(os.devnull, os.O_RDONLY)
    for stream, number in ((nothing, 0), (log, 1), (log, 2)):
        os.dup2(stream, number)


# What a guest's node may take of the processor: a share on average, and more for a while.
#
# The system tells a process how long it has worked (ITIMER_PROF of setitimer(2)). A node that has
# used up its share rests in between, for as long as it goes on so. Its own pages come slowly then,
# and those of other guests as ever.


class ProcessorShare:
    """Keeps this process, and those that it has started, to its share."""

    def __init__(self) -> None:
        self._left_s = float(WORK_AT_ONCE_S)
        self._looked_s, self._worked_s = time.monotonic(), _worked_s()
        self._has_told = False

    def keep(self) -> None:
        signal.signal(signal.SIGPROF, self._look)
        signal.setitimer(signal.ITIMER_PROF, self._left_s)

    def _look(self, *_: object) -> None:
        now_s, worked_s = time.monotonic(), _worked_s()
        gained_s = WORK_SHARE * (now_s - self._looked_s) - (worked_s - self._worked_s)
        self._left_s = min(self._left_s + gained_s, WORK_AT_ONCE_S)
        self._looked_s, self._worked_s = now_s, worked_s
        if self._left_s <= 0:
            self._tell()
            time.sleep(WORK_PIECE_S / WORK_SHARE - WORK_PIECE_S)
        signal.setitimer(signal.ITIMER_PROF, max(self._left_s, WORK_PIECE_S))

    def _tell(self) -> None:
        if not self._has_told:
            self._has_told = True
            # Not by `logging`, in the middle of which this may be called.
            os.write(sys.stderr.fileno(), b"this node has used up its share of the processor\n")


def _worked_s() -> float:
    """Return the processor time of this process and of its children that have ended, seconds."""
    return sum(os.times()[:4])
