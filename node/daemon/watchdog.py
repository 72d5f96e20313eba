"""What keeps a daemon running: the service manager that watches it, and its own lesser tasks.

The words to a service manager are those of sd_notify(3): a datagram of `NAME=value` lines to
the unix socket in `$NOTIFY_SOCKET`. Without that variable nothing is said.
"""

from __future__ import annotations

import gc
import logging
import os
import socket
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Final

import trio

from passby.node import installation
from passby.protocol.errors import LocalError
from passby.protocol.limits import TEXT_MAX

TASK_RESTART_FIRST_S: Final = 1
TASK_RESTART_MAX_S: Final = 300
"""A lesser task that keeps failing tries every five minutes: its log line stays readable."""


log = logging.getLogger(__name__)


def notify(words: str, environ: Mapping[str, str] = os.environ) -> None:
    """Tell the service manager, if there is one: "READY=1", "STOPPING=1", "WATCHDOG=1"."""
    address = environ.get("NOTIFY_SOCKET", "")
    if not address:
        return
    if address.startswith("@"):  # the abstract namespace, as systemd spells it
        address = "\0" + address[1:]
    # A manager that went away must not take the daemon along.
    with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.sendto(words.encode(), address)


def notify_restarting(allowed_s: int, environ: Mapping[str, str] = os.environ) -> None:
    """Announce a restart within this process id, and extend the watchdog to `allowed_s`.

    After "STOPPING=1" systemd would kill the restarted node when its stop timeout expires.
    """
    notify(f"RELOADING=1\nMONOTONIC_USEC={time.monotonic_ns() // 1000}", environ)
    if environ.get("WATCHDOG_USEC"):
        notify(f"WATCHDOG_USEC={allowed_s * 1_000_000}", environ)


def notify_ready(environ: Mapping[str, str] = os.environ) -> None:
    """Announce that the node is up, and undo the watchdog extension of `notify_restarting`."""
    notify("READY=1", environ)
    if configured_us := environ.get("WATCHDOG_USEC"):
        notify(f"WATCHDOG_USEC={configured_us}", environ)


async def beat(environ: Mapping[str, str] = os.environ) -> None:
    """Tell the service manager that the node still works, twice in the time it allows."""
    within_us = int(environ.get("WATCHDOG_USEC") or 0)
    if not within_us or environ.get("WATCHDOG_PID", str(os.getpid())) != str(os.getpid()):
        return
    while True:
        notify("WATCHDOG=1", environ)
        await trio.sleep(within_us / 2_000_000)


async def keep_up(name: str, run: Callable[[], Awaitable[None]]) -> None:
    """Run a task that the node can do without; after each failure, start it again a little later.

    Only for tasks that lose nothing by a new start. For others an unexpected error ends the
    process, and the service manager starts it again from what is on disk.
    """
    wait_s = TASK_RESTART_FIRST_S
    while True:
        began_s = trio.current_time()
        try:
            await run()
        except Exception as error:  # logged whole
            if installation.is_replaced():
                log.warning("%s failed during an update (%r); retry in %g s", name, error, wait_s)
            else:
                log.exception("a bug ended %s; it starts again in %g s", name, wait_s)
        else:
            return
        if trio.current_time() - began_s > TASK_RESTART_MAX_S:
            wait_s = TASK_RESTART_FIRST_S
        await trio.sleep(wait_s)
        wait_s = min(2 * wait_s, TASK_RESTART_MAX_S)


# What ended a daemon: as the person reads it, and as the record of runs keeps it.


def local_error_in(group: BaseExceptionGroup[BaseException]) -> LocalError | None:
    """Return the first error that the person can mend; None if there is any other in the group.

    Tasks that run side by side end in a group of errors, even when only one has failed.
    """
    ours, others = group.split(LocalError)
    if ours is None or others is not None:
        return None
    return _first(ours)


def _first(group: BaseExceptionGroup[LocalError]) -> LocalError:
    first = group.exceptions[0]
    return _first(first) if isinstance(first, BaseExceptionGroup) else first


def fault_line(error: BaseException) -> str:
    """Return in one line what ended a run; nothing if somebody pressed Ctrl-C."""
    if isinstance(error, KeyboardInterrupt):
        return ""
    if isinstance(error, LocalError):
        return error.message
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    return f"a bug: {type(error).__name__}: {error}"[:TEXT_MAX]


# Python's search for garbage, spared what stays as long as the node runs.
#
# It goes through all objects now and then, and nothing else runs meanwhile. Most of them are
# modules, the list of names and the ledger's people: they never become garbage.

_LONG_S: Final = 0.02
"""A search that takes longer has met a hundred thousand objects."""


@contextmanager
def what_stays_spared() -> Iterator[None]:
    """Leave out of all searches what is there now, and what a long search has left."""
    began_s = 0.0

    def see(phase: str, _found: Mapping[str, int]) -> None:
        nonlocal began_s
        if phase == "start":
            began_s = time.perf_counter()
        elif time.perf_counter() - began_s >= _LONG_S:
            gc.freeze()

    gc.freeze()
    gc.callbacks.append(see)
    try:
        yield
    finally:
        gc.callbacks.remove(see)
        gc.unfreeze()
