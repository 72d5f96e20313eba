"""The process from which the guests' workers are forked, so that they share its loaded code.

Forking is safe only in a process with one thread, no event loop and no open database. The fork
server therefore does very little: it scans the guests directory, has a worker start each node that
is not running, and reaps the workers that have exited. Its first child is the web gateway, which is
also restarted if it dies.
"""

from __future__ import annotations

import logging
import math
import os
import pkgutil
import select
import signal
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from importlib import import_module
from typing import Final, NoReturn

from passby.geo.lexicon.classify import shipped_names
from passby.node.features.guest_hosting import _capacity, _start_order
from passby.node.features.guest_hosting._workers import (
    channel as _channel,
)
from passby.node.features.guest_hosting._workers import (
    placement as _placement,
)
from passby.node.features.guest_hosting._workers import (
    worker as _worker,
)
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
_GATEWAY: Final = ""
"""Key of the gateway process in the table of children. No guest can have an empty name."""
_STOP_SIGNALS: Final = (signal.SIGTERM, signal.SIGINT)
"""Signals that make the fork server, or any of its children, shut down."""
_UNSEPARATED_PAUSE_S: Final = 1800
"""Delay before restarting a guest that has brought its worker down, if no spare worker is left."""


@dataclass
class _Child:
    """The state of the gateway or of one guest's node.

    Attributes:
        pid: the ID of its process, or 0 while the child is not running.
        at_s: the monotonic time at which the child was started or, while it is not running, at
            which it is due to start.
        wait_s: the delay before the next restart if the child exits early again.
    """

    pid: int = 0
    at_s: float = 0.0
    wait_s: float = AGAIN_FIRST_S

    def schedule_restart(self, now_s: float) -> None:
        """Record that the child has ended, and schedule its restart with exponential backoff."""
        if now_s - self.at_s > STEADY_AFTER_S:
            self.wait_s = AGAIN_FIRST_S
        self.pid, self.at_s = 0, now_s + self.wait_s
        self.wait_s = min(2 * self.wait_s, AGAIN_MAX_S)


@dataclass
class _Worker:
    """A running worker process, and the guests that it has reported as hung."""

    pid: int
    channel: _channel.Channel
    stuck: set[str] = field(default_factory=set)


class ForkServer:
    """Supervisor that starts the gateway and each guest's node, and restarts them when they exit.

    Args:
        guests: the guests whose nodes to run.
        neighbour: the multiaddr at which guests' nodes reach the operator's node on this machine.
        link: the public HTTPS origin of the guests' web UI, or None if there is none.
        answer_browsers: runs the gateway. It is called in a child process and never returns.
        operator: the file descriptor of a pipe that closes when the operator's node exits.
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
        self._operator_address = neighbour
        self._origin = link
        self._run_gateway = answer_browsers
        self._operator_pipe = operator
        self._children = {_GATEWAY: _Child()}
        self._workers: dict[int, _Worker] = {}
        """The worker of each group of guests."""
        self._killed_groups: set[int] = set()
        self._placement = _placement.Placement(
            math.ceil(_capacity.guests_max(guests) / _placement.GUESTS_PER_WORKER)
        )
        self._stopping = False

    def run(self) -> None:
        """Supervise the children until SIGTERM, SIGINT or the exit of the operator's node.

        All children have exited when this returns.
        """
        wakeup_read_fd, wakeup_write_fd = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        signal.set_wakeup_fd(wakeup_write_fd, warn_on_full_buffer=False)
        for signum in (signal.SIGCHLD, signal.SIGHUP):
            signal.signal(signum, lambda *_: None)
        for signum in _STOP_SIGNALS:
            signal.signal(signum, self._request_stop)
        scan_at_s = 0.0
        while not self._stopping:
            self._reap_children()
            if time.monotonic() >= scan_at_s:
                scan_at_s = time.monotonic() + LOOK_EVERY_S / 2
                self._reconcile_children()
            wait_s = self._start_whoever_is_due()
            channels = [worker.channel.fileno() for worker in self._workers.values()]
            watched = [wakeup_read_fd, self._operator_pipe, *channels]
            ready, _, _ = select.select(watched, [], [], wait_s)
            if ready:
                scan_at_s = 0.0
            if wakeup_read_fd in ready:
                os.read(wakeup_read_fd, 4096)
            if self._operator_pipe in ready and not os.read(self._operator_pipe, 4096):
                self._stopping = True
        self._stop_all(wakeup_read_fd)

    def _request_stop(self, *_: object) -> None:
        self._stopping = True

    def _reap_children(self) -> None:
        """Find the nodes and processes that have ended, and schedule their restart."""
        for worker in self._workers.values():
            self._read_reports(worker)
        while True:
            try:
                pid, status = os.waitpid(-1, os.WNOHANG)
            except ChildProcessError:
                return
            if not pid:
                return
            self._on_exit(pid, os.waitstatus_to_exitcode(status))

    def _read_reports(self, worker: _Worker) -> None:
        for kind, name in worker.channel.received():
            if kind is _channel.Kind.STUCK:
                worker.stuck.add(name)
            else:
                log.warning("%s ended", name)
                self._children[name].schedule_restart(time.monotonic())

    def _on_exit(self, pid: int, exit_code: int) -> None:
        group = next((group for group in self._workers if self._workers[group].pid == pid), None)
        if group is not None:
            self._read_reports(self._workers[group])
        for name, child in self._children.items():
            if child.pid == pid:
                if not self._stopping:
                    log.warning("%s ended (%s)", name or "the gateway", exit_code)
                child.schedule_restart(time.monotonic())
        if group is not None:
            worker = self._workers.pop(group)
            worker.channel.close()
            if exit_code not in {0, -signal.SIGTERM}:
                self._separate(group, worker.stuck, was_killed=exit_code == -signal.SIGKILL)

    def _separate(self, group: int, suspects: set[str], *, was_killed: bool) -> None:
        """Protect the guests of a failed worker from the one that may have caused the failure."""
        # SIGKILL usually means that the machine lacked memory. Only a repeat points to this group.
        if was_killed and group not in self._killed_groups:
            self._killed_groups.add(group)
            return
        self._placement.split(group, suspects)
        if len(members := self._placement.members(group)) > 1:
            for name in suspects.intersection(members):
                self._children[name].at_s += _UNSEPARATED_PAUSE_S

    def _reconcile_children(self) -> None:
        to_run = {_GATEWAY, *self._guests.to_run()}
        for name in sorted(to_run - self._children.keys()):
            self._children[name] = _Child()
        for name in self._children.keys() - to_run:
            if self._children[name].pid:
                self._workers[self._placement.group_of(name)].channel.send(_channel.Kind.STOP, name)
            else:
                del self._children[name]
                self._placement.remove(name)
        for group, worker in self._workers.items():
            if not self._placement.members(group):
                _send_signal(worker.pid, signal.SIGTERM)

    def _start_whoever_is_due(self) -> float:
        """Start the children that are due, and return the seconds until the next check."""
        now_s = time.monotonic()
        starting = sum(self._is_starting(name, now_s) for name in self._children)
        wait_s: float = LOOK_EVERY_S
        stopped = [name for name, child in self._children.items() if name and not child.pid]
        if not stopped:
            _start_order.forget_waiting(self._guests)
        for name in (_GATEWAY, *_start_order.waiting_first(self._guests, stopped)):
            child = self._children[name]
            if child.pid:
                continue
            if child.at_s > now_s:
                wait_s = min(wait_s, child.at_s - now_s)
            elif name and starting >= STARTING_AT_ONCE:
                return min(wait_s, 0.1)
            else:
                child.pid = self._start_guest(name) if name else _fork(self._run_gateway)
                child.at_s = now_s if child.pid else now_s + LOOK_EVERY_S
                starting += bool(name and child.pid)
        return wait_s

    def _is_starting(self, name: str, now_s: float) -> bool:
        child = self._children[name]
        is_new = bool(name and child.pid) and now_s - child.at_s < READY_WITHIN_S
        return is_new and not self._guests.home(name).socket_path.exists()

    def _start_guest(self, name: str) -> int:
        """Have a guest's worker start its node. Return the worker's PID, or 0 on failure."""
        group = self._placement.group_of(name)
        worker = self._workers.get(group) or self._start_worker(group)
        home = self._guests.home(name)
        if home.daemon_pid() is None:
            with suppress(OSError):  # after a crash, the old socket would mislead `_is_starting`
                home.socket_path.unlink()
        return worker.pid if worker and worker.channel.send(_channel.Kind.START, name) else 0

    def _start_worker(self, group: int) -> _Worker | None:
        ours, theirs = _channel.Channel.pair()
        pid = _fork(
            lambda: _worker.run_worker(self._guests, self._operator_address, self._origin, theirs)
        )
        theirs.close()
        if not pid:
            ours.close()
            return None
        self._workers[group] = _Worker(pid, ours)
        return self._workers[group]

    def _stop_all(self, wakeup_read_fd: int) -> None:
        """Send SIGTERM to all children and wait, killing any left after `LEAVE_WITHIN_S`."""
        deadline_s = time.monotonic() + LEAVE_WITHIN_S
        self._signal_all(signal.SIGTERM)
        while self._pids():
            remaining_s = deadline_s - time.monotonic()
            if remaining_s <= 0:
                self._signal_all(signal.SIGKILL)
            select.select([wakeup_read_fd], [], [], max(remaining_s, 0.1))
            with suppress(BlockingIOError):
                os.read(wakeup_read_fd, 4096)
            self._reap_children()

    def _signal_all(self, signum: signal.Signals) -> None:
        for pid in self._pids():
            _send_signal(pid, signum)

    def _pids(self) -> set[int]:
        workers = (worker.pid for worker in self._workers.values())
        return {self._children[_GATEWAY].pid, *workers} - {0}


def _fork(run: Callable[[], NoReturn]) -> int:
    """Call `run` in a new process. Return its PID, or 0 if resources are lacking."""
    # Block shutdown signals until the child has reset its handlers. The handlers that it inherits
    # from this process would swallow them.
    signal.pthread_sigmask(signal.SIG_BLOCK, _STOP_SIGNALS)
    try:
        pid = os.fork()
    except OSError as error:  # the running children are not affected
        log.warning("cannot start a process now: %s", error)
        pid = -1
    if pid == 0:
        run()
    signal.pthread_sigmask(signal.SIG_UNBLOCK, _STOP_SIGNALS)
    return max(pid, 0)


def _send_signal(pid: int, number: signal.Signals) -> None:
    with suppress(ProcessLookupError):
        os.kill(pid, number)


# Preloading: everything that guests' nodes need is loaded once, before the first fork.

_NODE_PACKAGES: Final = (
    "api daemon home market messages net_libp2p network notifications parsing pictures storage"
    " nlu sync trade trust web"
)
"""Subpackages of `passby.node` to import in full, because a node imports parts of them lazily."""
_LAZY_LIBRARY_MODULES: Final = (
    "encodings.ascii",
    "multiaddr.codecs.cid",
    "numpy.ma",
    "sqlite_utils",
)
"""Library modules to preload, because their libraries import them only on first use."""


def load_all() -> None:
    """Import the modules that a node uses, even lazily, and load product names and templates.

    Call this before forking, so that all guests' nodes share one copy in memory.
    """
    feature_packages = (
        manifest.package for manifest in manifests() if manifest.package != "passby.node.lab"
    )
    for package_name in (
        *(f"passby.node.{package_name}" for package_name in _NODE_PACKAGES.split()),
        *feature_packages,
    ):
        package = import_module(package_name)
        for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
            import_module(module.name)
    for name in _LAZY_LIBRARY_MODULES:
        import_module(name)
    load_ciphers()
    shipped_names().meaning("")
    templates = make_environment()
    for name in templates.list_templates():
        templates.get_template(name)
