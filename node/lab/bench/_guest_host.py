"""Runs the host of the guest benchmark, and samples the memory of all its processes."""

from __future__ import annotations

import json
import secrets
import shutil
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from passby.geo.cells import cell_at, cell_text
from passby.node.api.client import Client
from passby.node.clock import machine_clock
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.guest_hosting.limits import memory_of
from passby.node.home.data_directory import Home
from passby.node.lab.bench._guest_sign_ups import sign_ups
from passby.node.lab.bench.growth_ledger import Size, shop_records
from passby.node.lab.bench.growth_nodes import Daemon, Release
from passby.node.lab.bench.harness import children
from passby.node.lab.bench.large_ledger_startup import CENTRE, UP_WITHIN_S
from passby.node.lab.demo.local_cluster import free_ports, wait_for
from passby.node.trust.own_device_identity import Identity
from passby.protocol.entry import SALT_BYTES, Record, encode_record
from passby.protocol.keys import Certificate, SigningKey

LISTINGS: Final = 2_000
_LISTINGS_PER_NEIGHBOUR: Final = 20
_SIZE: Final = Size(_LISTINGS_PER_NEIGHBOUR, LISTINGS - _LISTINGS_PER_NEIGHBOUR, trades=0)
_SAMPLE_EVERY_S: Final = 5
_IDLE_CPU_S: Final = 0.08
_SCRIPTS: Final = Path(__file__).parent


@dataclass(frozen=True)
class Guest:
    home: Home
    gateway: str
    cookie: str

    @property
    def client(self) -> Client:
        return Client(self.home, "")


@dataclass
class Host:
    client: Client
    pid: int
    guests: list[Guest]
    started_s: float = field(default_factory=time.monotonic)
    peak_memory: int = 0
    """The highest sample of all processes' proportional set size, in bytes."""


@contextmanager
def running(release: Release, count: int) -> Iterator[Host]:
    """Start a host with `count` new guests and `LISTINGS` listings, without waiting for it."""
    with TemporaryDirectory(prefix="passby-bench-") as folder:
        template, home = Home(Path(folder) / "template"), Home(Path(folder) / "ada")
        _index_listings(release, template)
        guests = _create(release, home, count)
        _ingest(release, template, sign_ups(home, [guest.home for guest in guests]))
        for target in (home, *(guest.home for guest in guests)):
            for path in (template.database_path, template.books_path, template.words_path):
                shutil.copy(path, target.path)
        with _daemon(release, home) as process:
            host, stopped = Host(Client(home, ""), process.pid, guests), threading.Event()
            threading.Thread(target=_sample_memory, args=(host, stopped), daemon=True).start()
            try:
                yield host
            finally:
                stopped.set()


def _index_listings(release: Release, home: Home) -> None:
    """Create a node that has stored and indexed the listings, as an established guest's has."""
    _create(release, home, 0)
    _ingest(release, home, _neighbours_records())
    with _daemon(release, home) as process:
        daemon = Daemon(release, home, process)
        daemon.wait_until_loaded(_SIZE)
        wait_for("the end of indexing", lambda: _is_idle(daemon), UP_WITHIN_S)


def _ingest(release: Release, home: Home, records: list[Record]) -> None:
    path = home.path.with_name("records")
    path.write_bytes(b"".join(map(encode_record, records)))
    _run_script(release, "growth_ingest.py", path, home.database_path)


def _is_idle(daemon: Daemon) -> bool:
    """Watch a node for some seconds, because its classifier pauses between batches."""
    before_s = daemon.cpu_s()
    time.sleep(_SAMPLE_EVERY_S)
    return daemon.cpu_s() - before_s < _IDLE_CPU_S


def _create(release: Release, home: Home, count: int) -> list[Guest]:
    port, gateway_port = free_ports(2)
    gateway = f"127.0.0.1:{gateway_port}" if count else "off"
    arguments = (home.path, cell_text(cell_at(*CENTRE)), port, gateway, count)
    cookies = json.loads(_run_script(release, "_guest_setup.py", *arguments))
    return [Guest(Guests(home.path).home(name), gateway, cookies[name]) for name in cookies]


def _run_script(release: Release, name: str, *arguments: object) -> bytes:
    command = release.command(_SCRIPTS / name, *map(str, arguments))
    return subprocess.check_output(command)  # noqa: S603  # our own script


@contextmanager
def _daemon(release: Release, home: Home) -> Iterator[subprocess.Popen[bytes]]:
    with home.log_path.open("ab") as log:
        process = subprocess.Popen(  # noqa: S603  # passby itself
            release.command("-m", "passby.node.cli", "--home", home.path, "up"),
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            start_new_session=True,
        )
    try:
        yield process
    finally:
        process.terminate()
        process.wait()
        wait_for("the end of the guests' nodes", lambda: Guests(home.path).launcher() is None)


def _neighbours_records() -> list[Record]:
    now_ms = machine_clock()
    root, key = (SigningKey(secrets.token_bytes(32)) for _ in range(2))
    certificate = Certificate.issue(root, key.public, now_ms)
    first = Identity(key, "Ben", certificate.raw, secrets.token_bytes(SALT_BYTES), b"")
    return shop_records(first, _SIZE, now_ms, _per_neighbour=_LISTINGS_PER_NEIGHBOUR)


def _sample_memory(host: Host, stopped: threading.Event) -> None:
    while not stopped.wait(_SAMPLE_EVERY_S):
        host.peak_memory = max(host.peak_memory, _tree_memory(host.pid))


def _tree_memory(pid: int) -> int:
    return memory_of(pid) + sum(map(_tree_memory, children(pid)))
