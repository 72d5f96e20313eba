"""The process from which all guests' nodes are forked, so that they share what it has loaded.

It has one thread, no event loop and no open store: only that can be forked safely. So it only looks
at the folder of guests, starts whose node does not run, and notes whose has ended. Its first child
answers browsers; that one can die and come back like any other.
"""

from __future__ import annotations

import logging
import os
import pkgutil
import select
import signal
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from importlib import import_module
from typing import Final, NoReturn

from passby.geo.lexicon.classify import shipped_names
from passby.node.features.guest_hosting.guest_process import run_guest
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.guest_hosting.limits import (
    AGAIN_FIRST_S,
    AGAIN_MAX_S,
    LEAVE_WITHIN_S,
    LOOK_EVERY_S,
    READY_WITHIN_S,
    STARTING_AT_ONCE,
    STEADY_AFTER_S,
)
from passby.node.manifest import manifests
from passby.node.net_libp2p.patches import load_ciphers
from passby.node.web.http_base import make_environment

log = logging.getLogger(__name__)
_BROWSERS: Final = ""
"""Stands for the child that answers browsers; no guest has an empty name."""
_ENDING: Final = (signal.SIGTERM, signal.SIGINT)
"""What tells this process, and each child, to end."""


@dataclass
class _Child:
    """A process that is to run, and since when it does.

    Attributes:
        pid: of the process; 0 while it does not run.
        at_s: when it was started; or, while it does not run, when it is to be.
        wait_s: how long to wait if it ends early again.
    """

    pid: int = 0
    at_s: float = 0.0
    wait_s: float = AGAIN_FIRST_S


class ForkServer:
    """Keeps the nodes of all guests running.

    Args:
        neighbour: the address of the operator's node on this machine.
        link: how the addresses of guests' pages begin; None if there is no way by HTTPS.
        answer_browsers: runs in a child of its own, and does not return.
        operator: a pipe that closes when the operator's node ends.
    """

    def __init__(
        self,
        guests: Guests,
        neighbour: str,
        link: str | None,
        answer_browsers: Callable[[], NoReturn],
        operator: int,
    ) -> None:
        self._guests = guests
        self._neighbour = neighbour
        self._link = link
        self._answer_browsers = answer_browsers
        self._operator = operator
        self._children = {_BROWSERS: _Child()}
        self._ends = False

    def run(self) -> None:
        """Run until told to end, or until the operator's node does; then no child is left."""
        woken, wake = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        signal.set_wakeup_fd(wake, warn_on_full_buffer=False)
        for number in (signal.SIGCHLD, signal.SIGHUP):
            signal.signal(number, lambda *_: None)
        for number in _ENDING:
            signal.signal(number, self._end)
        while not self._ends:
            self._bury()
            self._end_whoever_left()
            wait_s = self._start_whoever_is_due()
            ready, _, _ = select.select([woken, self._operator], [], [], wait_s)
            if woken in ready:
                os.read(woken, 4096)
            if self._operator in ready and not os.read(self._operator, 4096):
                self._ends = True
        self._end_all(woken)

    def _end(self, *_: object) -> None:
        self._ends = True

    def _bury(self) -> None:
        """Note which children have ended, and when they are to be started again."""
        now_s = time.monotonic()
        while True:
            try:
                pid, status = os.waitpid(-1, os.WNOHANG)
            except ChildProcessError:
                return
            if not pid:
                return
            for name, child in self._children.items():
                if child.pid != pid:
                    continue
                if now_s - child.at_s > STEADY_AFTER_S:
                    child.wait_s = AGAIN_FIRST_S
                code = os.waitstatus_to_exitcode(status)
                log.warning("%s ended (%s)", name or "the way in for browsers", code)
                child.pid, child.at_s = 0, now_s + child.wait_s
                child.wait_s = min(2 * child.wait_s, AGAIN_MAX_S)

    def _end_whoever_left(self) -> None:
        to_run = {_BROWSERS, *self._guests.to_run()}
        for name in to_run - self._children.keys():
            self._children[name] = _Child()
        for name in self._children.keys() - to_run:
            if pid := self._children[name].pid:
                _tell(pid, signal.SIGTERM)
            else:
                del self._children[name]

    def _start_whoever_is_due(self) -> float:
        """Start children; return how long there is nothing more to do, in seconds."""
        now_s = time.monotonic()
        starting = sum(self._is_starting(name, now_s) for name in self._children)
        wait_s: float = LOOK_EVERY_S
        for name, child in self._children.items():
            if child.pid:
                continue
            if child.at_s > now_s:
                wait_s = min(wait_s, child.at_s - now_s)
            elif name and starting >= STARTING_AT_ONCE:
                return min(wait_s, 0.1)
            else:
                child.pid = self._fork(name)
                child.at_s = now_s if child.pid else now_s + LOOK_EVERY_S
                starting += bool(name and child.pid)
        return wait_s

    def _is_starting(self, name: str, now_s: float) -> bool:
        child = self._children[name]
        is_new = bool(name and child.pid) and now_s - child.at_s < READY_WITHIN_S
        return is_new and not self._guests.home(name).socket_path.exists()

    def _fork(self, name: str) -> int:
        """Start a child; return its process, or 0 while the machine has no room for one."""
        # Until a child answers signals in its own way, they wait: in this one's they would be lost.
        signal.pthread_sigmask(signal.SIG_BLOCK, _ENDING)
        try:
            pid = os.fork()
        except OSError as error:  # those who run go on
            log.warning("%s cannot start now: %s", name or "the way in for browsers", error)
            pid = -1
        if pid == 0 and name:
            run_guest(self._guests.home(name), self._neighbour, self._link)
        elif pid == 0:
            self._answer_browsers()
        signal.pthread_sigmask(signal.SIG_UNBLOCK, _ENDING)
        return max(pid, 0)

    def _end_all(self, woken: int) -> None:
        """Tell all children to end, and wait; after LEAVE_WITHIN_S they are killed."""
        until_s = time.monotonic() + LEAVE_WITHIN_S
        self._signal_all(signal.SIGTERM)
        while any(child.pid for child in self._children.values()):
            left_s = until_s - time.monotonic()
            if left_s <= 0:
                self._signal_all(signal.SIGKILL)
            select.select([woken], [], [], max(left_s, 0.1))
            with suppress(BlockingIOError):
                os.read(woken, 4096)
            self._bury()

    def _signal_all(self, number: signal.Signals) -> None:
        for child in self._children.values():
            if child.pid:
                _tell(child.pid, number)


def _tell(pid: int, number: signal.Signals) -> None:
    with suppress(ProcessLookupError):
        os.kill(pid, number)


# All that guests' nodes need, loaded once.

_ROOMS: Final = (
    "api daemon home market messages net_libp2p network notifications parsing pictures storage"
    " sync trade trust web"
)
"""Rooms of which a node loads some modules only when it first needs them."""
_LATE: Final = ("encodings.ascii", "multiaddr.codecs.cid", "numpy.ma")
"""What libraries load only when they first need it."""


def load_all() -> None:
    """Import what nodes import, also late, and read what they read of the package's own files."""
    there = (manifest.package for manifest in manifests() if manifest.package != "passby.node.lab")
    for room in (*(f"passby.node.{room}" for room in _ROOMS.split()), *there):
        package = import_module(room)
        for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
            import_module(module.name)
    for name in _LATE:
        import_module(name)
    load_ciphers()
    shipped_names().meaning("")
    templates = make_environment()
    for name in templates.list_templates():
        templates.get_template(name)
