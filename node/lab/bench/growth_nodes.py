"""Data directories and daemons for the growth benchmark.

Each size has two nodes with the same ledger: the shop, which is measured, and a customer, which is
the other party of its new trades and messages. Both follow every author in the ledger, so that no
storage quota applies. The data folder has this layout:

    1000-10000-500/    one folder per size
      source/          the keys and settings of both nodes, and the signed records
      current-HASH/    both data directories, as this release left them after a first start
      other-HASH/      the same for another executable, whose ledger format may differ

A run never changes these. It works on a copy. The hash of `current` is the lexicon's version,
because a node whose lexicon has changed spends minutes on classifying every name again.
"""

from __future__ import annotations

import hashlib
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final, Self

import msgspec

from passby.geo.cells import cell_at, cell_text
from passby.node.api.client import Client
from passby.node.clock import machine_clock
from passby.node.home import rollback_guard
from passby.node.home.config import first_config, render_fields
from passby.node.home.data_directory import Home
from passby.node.home.follow_list import FollowedAuthors
from passby.node.home.initialize import create_home
from passby.node.lab.bench.growth_ledger import Size, shop_records
from passby.node.lab.bench.harness import Progress, children, cpu_s, thread_states
from passby.node.lab.bench.large_ledger_startup import CENTRE, UP_WITHIN_S
from passby.node.lab.demo.local_cluster import STOP_WITHIN_S, wait_for
from passby.node.market.name_classifier import NameClassifier
from passby.node.trust.own_device_identity import Identity
from passby.protocol.entry import encode_record
from passby.protocol.errors import LocalError, UsageError

SHOP: Final = "Ada"
CUSTOMER: Final = "Ben"
_SCRIPTS: Final = Path(__file__).parent
_IDLE_FOR_S: Final = 0.5
_IDLE_CPU_S: Final = 0.025
"""A daemon is idle if it uses less CPU time than this in `_IDLE_FOR_S` seconds."""
_IDLE_WITHIN_S: Final = 1_800.0
"""A first start classifies every listing name in the background, which takes minutes."""
_QUIET_POLL_S: Final = 0.002
_QUIET_POLLS: Final = 3
_QUIET_WITHIN_S: Final = 1.0
"""Limit on the wait between actions. A user would not wait for longer background work either."""


class Release(msgspec.Struct, frozen=True):
    """An installation of passby: the name of its data folder, and its Python interpreter."""

    name: str
    python: Path

    @classmethod
    def current(cls) -> Self:
        return cls(f"current-{NameClassifier().version()[:8]}", Path(sys.executable))

    @classmethod
    def of_executable(cls, executable: Path) -> Self:
        """Return the installation to which a Python interpreter or `passby` executable belongs.

        Raises:
            UsageError: there is no interpreter beside the executable.
        """
        # An interpreter is not resolved, because it is a link that leaves its virtual environment.
        is_interpreter = executable.name.startswith("python")
        python = (
            executable.absolute() if is_interpreter else executable.resolve().with_name("python")
        )
        if not python.exists():
            raise UsageError(
                f"There is no Python interpreter beside {executable}.",
                "Use the passby executable of a virtual environment.",
            )
        return cls(f"other-{hashlib.sha256(os.fsencode(python)).hexdigest()[:8]}", python)

    def command(self, *arguments: str | Path) -> list[str | Path]:
        """Return an interpreter command line that imports nothing from the working directory."""
        return [self.python, "-P", *arguments]


class Daemon:
    """A running node, whose event loop stalls are logged to `stall_log`."""

    def __init__(self, release: Release, home: Home, process: subprocess.Popen[bytes]) -> None:
        self.release = release
        self.home = home
        self.stall_log = _stall_log(home)
        self.launched_s = time.monotonic()
        self.serving_s = self.launched_s
        """When the daemon created its API socket, once `wait_until_loaded` has returned."""
        self._process = process
        self._client = Client(home, f"passby up --home {home.path}")

    def get(self, path: str, **query: Any) -> Any:
        return self._client.call("GET", path, query=query)

    def post(self, path: str, body: dict[str, Any] | None = None) -> Any:
        return self._client.call("POST", path, body=body or {})

    def wait_until_loaded(self, size: Size) -> None:
        """Wait until all listings are in the order book. Raises `LocalError` if the node exits."""

        def is_loaded() -> object:
            if self._process.poll() is not None:
                log = self.home.log_path.read_text(errors="replace")
                raise LocalError(f"The node in {self.home.path} has stopped.", log[-500:])
            try:
                status = self.get("/v1/status")
            except LocalError:
                return False
            listings = size.own_listings + size.foreign_listings
            return status["is_read"] and status["lots_open"] >= listings

        wait_for("all listings", is_loaded, UP_WITHIN_S)
        self.serving_s = time.monotonic() - (time.time() - self.home.socket_path.stat().st_mtime)

    def is_working(self) -> bool:
        """Return whether any of the daemon's threads is running or waiting for the disk."""
        return not {"R", "D"}.isdisjoint(thread_states(self._process.pid))

    def cpu_s(self) -> float:
        """Return the CPU seconds that the daemon and its running subprocesses have used."""
        return sum(map(cpu_s, (self._process.pid, *children(self._process.pid))))


def wait_until_idle(*daemons: Daemon) -> None:
    """Wait until background work, such as indexing after a start, has ended in all `daemons`."""

    def are_idle() -> bool:
        before = [daemon.cpu_s() for daemon in daemons]
        time.sleep(_IDLE_FOR_S)
        return all(
            abs(daemon.cpu_s() - used_s) < _IDLE_CPU_S and not daemon.is_working()
            for daemon, used_s in zip(daemons, before, strict=True)
        )

    wait_for("idle nodes", are_idle, _IDLE_WITHIN_S)


def wait_until_quiet(*daemons: Daemon) -> None:
    """Wait briefly until `daemons` have finished the work that the last request caused."""
    deadline_s, quiet_polls = time.monotonic() + _QUIET_WITHIN_S, 0
    while quiet_polls < _QUIET_POLLS and time.monotonic() < deadline_s:
        time.sleep(_QUIET_POLL_S)
        quiet_polls = 0 if any(daemon.is_working() for daemon in daemons) else quiet_polls + 1


def prepare(data: Path, release: Release, size: Size, progress: Progress) -> Path:
    """Return the folder in `data` with both data directories, and build it if it is missing."""
    folder = data / "-".join(map(str, msgspec.structs.astuple(size)))
    source, prepared = folder / "source", folder / release.name
    if not source.exists():
        progress(f"signing {size.own_listings + size.foreign_listings:,} listings")
        with _building(source) as partial:
            _write_source(partial, size)
    if not prepared.exists():
        progress(f"storing and indexing them ({release.name})")
        with _building(prepared) as partial:
            shop, customer = _copy_homes(source, partial)
            ingest = (_SCRIPTS / "growth_ingest.py", source / "records", shop.database_path)
            subprocess.run(release.command(*ingest), check=True)  # noqa: S603  # our own script
            shutil.copy(shop.database_path, customer.database_path)
            with _running(release, shop) as first, _running(release, customer) as second:
                first.wait_until_loaded(size)
                second.wait_until_loaded(size)
                wait_until_idle(first, second)
    return prepared


@contextmanager
def started_copy(prepared: Path, copy: Path, release: Release) -> Iterator[tuple[Daemon, Daemon]]:
    """Copy the result of `prepare`, and run the shop and the customer without waiting for them."""
    with ExitStack() as stack:
        stack.callback(shutil.rmtree, copy, ignore_errors=True)
        shop, customer = (
            stack.enter_context(_running(release, home)) for home in _copy_homes(prepared, copy)
        )
        yield shop, customer


@contextmanager
def _building(folder: Path) -> Iterator[Path]:
    """Yield a folder that is renamed to `folder` on success, so a partial one is never reused."""
    partial = folder.with_suffix(".partial")
    shutil.rmtree(partial, ignore_errors=True)
    partial.mkdir(parents=True)
    yield partial
    partial.rename(folder)


def _write_source(folder: Path, size: Size) -> None:
    now_ms = machine_clock()
    shop, customer = (_new_home(folder / name, now_ms) for name in (SHOP, CUSTOMER))
    identity = Identity(
        shop.ledger_key(),
        SHOP,
        shop.certificate,
        shop.certificate_salt,
        code_key=b"",
        box_seed=shop.box_seed,
    )
    records = shop_records(identity, size, now_ms)
    (folder / "records").write_bytes(b"".join(map(encode_record, records)))
    authors = {record.entry.author for record in records} | {customer.ledger_key().public}
    for home in (shop, customer):
        followed = FollowedAuthors(home.followed_path)
        for author in sorted(authors - {home.ledger_key().public}):
            followed.add(author, now_ms)


def _new_home(path: Path, now_ms: int) -> Home:
    settings: dict[str, object] = {
        "name": path.name,
        "cell": cell_text(cell_at(*CENTRE)),
        "listen": ("/ip4/127.0.0.1/tcp/0",),
        "page": "127.0.0.1:0",
        "mdns": False,
        "ports": "leave",
        "notify": "off",
    }
    home, _phrase = create_home(path, first_config(settings), now_ms=now_ms)
    # Leave out the defaults, because an older release rejects settings that it does not know.
    home.write_config(render_fields(settings))
    return home


def _copy_homes(source: Path, target: Path) -> tuple[Home, Home]:
    shop, customer = (
        Home(shutil.copytree(source / name, target / name)) for name in (SHOP, CUSTOMER)
    )
    for home in (shop, customer):
        # A copied data directory refuses to sign entries. These copies never meet each other.
        rollback_guard.begin(home.path / rollback_guard.NAME)
    return shop, customer


def _stall_log(home: Home) -> Path:
    return home.path.with_suffix(".stalls")


@contextmanager
def _running(release: Release, home: Home) -> Iterator[Daemon]:
    monitor = (_SCRIPTS / "event_loop_monitor.py", _stall_log(home))
    with home.log_path.open("ab") as log:
        process = subprocess.Popen(  # noqa: S603  # our own script
            release.command(*monitor, "--home", home.path, "up"),
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            start_new_session=True,
        )
    try:
        yield Daemon(release, home, process)
    finally:
        process.terminate()
        try:
            process.wait(STOP_WITHIN_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
