"""Real daemons whose installation is replaced while they run."""

from __future__ import annotations

import fcntl
import os
import shutil
import socket
import sqlite3
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from pathlib import Path

import pytest
import trio
from tests.node.web.http_client import http_request

from passby.geo.cells import cell_at, cell_text
from passby.node import installation
from passby.node.api.client import Client
from passby.node.daemon.restart_after_upgrade import (
    UpgradeWatcher,
    _unfinished_install,
    remove_unused_copies,
)
from passby.node.features.guest_hosting.guest_store import Guests, guest_config
from passby.node.installation import Snapshot
from passby.node.lab.bench.harness import LOT
from passby.node.lab.demo import local_cluster
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.protocol.errors import LocalError
from passby.protocol.keys import Certificate, SigningKey

_PATIENCE_S = 300
_RUNNING = "the node is running"
_REJECTED = "the updated passby cannot start"
_BROKEN = 'raise RuntimeError("broken release")'
_Start = Callable[..., LocalNode]


@pytest.fixture
def package(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A private copy of the passby package, from which child processes run."""
    copy = tmp_path / "site" / "passby"
    shutil.copytree(installation.PACKAGE_DIRECTORY, copy)
    monkeypatch.setattr(local_cluster, "Popen", subprocess.Popen)  # a fork would not use the copy
    monkeypatch.setattr(local_cluster, "run", subprocess.run)
    monkeypatch.setenv("PYTHONPATH", str(copy.parent))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.delenv(installation.OFF_SWITCH)
    return copy


def _household(tmp_path: Path, name: str) -> LocalNode:
    cell, now_ms = cell_text(cell_at(52.375, 4.884)), time.time_ns() // 1_000_000
    return LocalNode(tmp_path / name, name, cell, free_ports(1)[0], now_ms)


@pytest.fixture
def start(package: Path, tmp_path: Path) -> Iterator[_Start]:
    nodes: list[LocalNode] = []

    def start_node(name: str, guests: str = "off") -> LocalNode:
        node = _household(tmp_path, name)
        nodes.append(node)
        settings = node.home.config_path.read_text()
        node.home.config_path.write_text(settings.replace('guests = "off"', f'guests = "{guests}"'))
        node.start()
        node.wait_until_up()
        return node

    yield start_node
    for node in nodes:
        node.stop()


def _logged(node: LocalNode, text: str) -> int:
    return node.home.log_path.read_text().count(text)


def _wait_for_log(node: LocalNode, text: str, count: int = 1) -> None:
    wait_for(text, lambda: _logged(node, text) >= count, _PATIENCE_S)


def _offer(node: LocalNode) -> str:
    return str(node.post("/v1/lots", {"lots": [LOT]})["results"][0]["id"])


def _add_guest(host: LocalNode) -> Client:
    guests, now_ms = Guests(host.home.path), time.time_ns() // 1_000_000
    invited = guests.invited_by(guests.invite("eva", now_ms), now_ms)
    assert invited is not None
    certificate = Certificate.issue(SigningKey(bytes(32)), invited.device(), now_ms)
    home = guests.move_in(invited, certificate, guest_config(host.home.config(), ""), now_ms)
    return Client(home, "passby up")


def _release(package: Path, version: str) -> None:
    with (package / "node/version.py").open("a") as file:
        file.write(f"\n\ndef own_version():\n    return {version!r}\n")


@pytest.mark.e2e
def test_an_upgrade_under_a_running_node_loses_nothing(
    package: Path, start: _Start, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    seller = start("seller")
    with monkeypatch.context() as patch:
        patch.delenv("PYTHONPATH")
        patch.setenv(installation.OFF_SWITCH, "1")
        buyer = start("buyer")
    buyer.post("/v1/join", {"address": seller.get("/v1/invite")["link"]})
    acknowledged, pid = [_offer(seller)], seller.pid
    buyer.wait_for_offer(acknowledged[0])
    trade = buyer.post("/v1/trades", {"lot": acknowledged[0]})["id"]
    seller.wait_for_trade(trade)
    seller.post(f"/v1/trades/{trade}/accept")
    buyer.wait_for_state(trade, "CONFIRMED")

    # Like pip: remove the old package, unpack the new one, and write RECORD last.
    stash = package.rename(tmp_path / "stash")
    acknowledged.append(_offer(seller))
    metadata = package.parent / "passby-99.dist-info"
    metadata.mkdir()
    shutil.copytree(stash, package)
    _release(package, "99")
    _wait_for_log(seller, "waiting for the update to finish")
    assert seller.get("/v1/status")["version"] != "99"
    (metadata / "RECORD").touch()

    def write_until_upgraded() -> bool:
        time.sleep(0.2)  # stay within the peer's rate limit
        with suppress(LocalError):
            acknowledged.append(_offer(seller))
            return bool(seller.get("/v1/status")["version"] == "99")
        return False

    wait_for("the new version", write_until_upgraded, _PATIENCE_S)
    acknowledged.append(_offer(seller))

    assert seller.pid == pid
    assert _logged(seller, _RUNNING) == 2
    assert not seller.get("/v1/status")["failed_runs"]
    assert all(seller.get(f"/v1/ledger/entries/{entry}") for entry in acknowledged)
    buyer.wait_for_offer(acknowledged[-1])
    code = buyer.get(f"/v1/trades/{trade}")["code"]
    seller.post(f"/v1/trades/{trade}/handover", {"code": code})
    buyer.wait_for_state(trade, "IN_CUSTODY")
    assert seller.stop() == 0
    assert seller.audit()["exit"] == 0
    assert not (tmp_path / "cache").exists()


@pytest.mark.long
@pytest.mark.e2e
def test_a_broken_upgrade_leaves_the_node_running_until_it_is_fixed(
    package: Path, start: _Start
) -> None:
    node = start("anna")
    # Both files can still be imported. Only starting a node reveals that wiring.py is broken.
    wiring, web_app = package / "node/daemon/wiring.py", package / "node/web/app.py"
    working = wiring.read_text()
    wiring.write_text(f"{working}\n\ndef make_service(*args):\n    {_BROKEN}\n")
    web_app.write_text(f"{web_app.read_text()}\n# changed\n")
    _wait_for_log(node, _REJECTED)
    assert _logged(node, "broken release")
    entry = _offer(node)
    origin, _, key = node.post("/v1/page")["link"].partition("/enter/")
    assert "passby was updated" in http_request(origin, f"/enter/{key}").page

    node.post("/v1/restart")
    _wait_for_log(node, _REJECTED, 2)
    assert _logged(node, _RUNNING) == 1

    wiring.write_text(working)
    _wait_for_log(node, _RUNNING, 2)
    node.wait_until_up()
    assert node.get(f"/v1/ledger/entries/{entry}")
    assert _logged(node, _REJECTED) == 2


@pytest.mark.long
@pytest.mark.e2e
def test_an_upgraded_host_restarts_its_guests_and_reports_a_reload_to_systemd(
    package: Path, start: _Start, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def guest_is_up() -> bool:
        with suppress(LocalError):
            return bool(guest.call("GET", "/v1/id"))
        return False

    port = free_ports(1)[0]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(tmp_path / "notify"))
        manager.settimeout(_PATIENCE_S)
        monkeypatch.setenv("NOTIFY_SOCKET", str(tmp_path / "notify"))
        monkeypatch.setenv("WATCHDOG_USEC", "9000000000")
        node = start("host", f"127.0.0.1:{port}")
        guest = _add_guest(node)
        wait_for("the guest's node", guest_is_up, _PATIENCE_S)
        entry = guest.call("POST", "/v1/lots", body={"lots": [LOT]})["results"][0]["id"]
        _release(package, "99")
        messages: list[str] = []
        while len(messages) < 6:
            if (message := manager.recv(100).decode().split()[0]) != "WATCHDOG=1":
                messages.append(message)
    ready = ["READY=1", "WATCHDOG_USEC=9000000000"]
    assert messages == [*ready, "RELOADING=1", "WATCHDOG_USEC=3600000000", *ready]
    wait_for("the guest's new node", guest_is_up, _PATIENCE_S)
    assert guest.call("GET", "/v1/status")["version"] == "99"
    assert guest.call("GET", f"/v1/ledger/entries/{entry}")


@pytest.mark.slow
def test_the_trial_start_before_an_upgrade_fails_on_a_database_from_a_newer_version(
    tmp_path: Path,
) -> None:
    home = _household(tmp_path, "anna").home
    with closing(sqlite3.connect(home.database_path)) as database:
        database.execute("PRAGMA user_version = 9999")
    command = [
        sys.executable,
        "-m",
        "passby.node.daemon.trial_start",
        str(home.path),
        str(tmp_path),
    ]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.returncode == 1
    assert "too old for passby.db" in result.stderr


_MIXING_PROGRAM = """
import pathlib, subprocess, sys, pytest
from passby.node import installation

installation.track()
from passby.node.web.http_base import make_environment

environment = installation.child_environment()
child = [sys.executable, "-c", "import passby"]
assert subprocess.run(child, env=environment).returncode == 0

package = installation.PACKAGE_DIRECTORY
(package / "node/compat/code_cache.py").write_text("")
(package / "node/web/templates/error.html").write_text("")
(package.parent / "library.py").touch()
(package.parent / "library-2.dist-info").mkdir()

for module in ("passby.node.compat.code_cache", "library"):
    with pytest.raises(ImportError, match="was replaced"):
        __import__(module)
with pytest.raises(installation.CodeReplacedError):
    make_environment().get_template("error.html")
with pytest.raises(installation.CodeReplacedError):
    installation.child_environment()
assert subprocess.run(child, env=environment).returncode == 1
import passby.node.daemon.supervision, segno  # unchanged files still load
"""


@pytest.mark.slow
@pytest.mark.usefixtures("package")
def test_a_running_process_refuses_to_load_code_or_templates_from_another_version() -> None:
    subprocess.run([sys.executable, "-c", _MIXING_PROGRAM], check=True)


def test_dpkg_temp_files_or_a_git_lock_mark_an_upgrade_as_unfinished(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(installation, "PACKAGE_DIRECTORY", tmp_path)
    original = Snapshot({}, {"system.dist-info": None})
    assert _unfinished_install(original, original) is None
    assert _unfinished_install(original, Snapshot({"/a.py.dpkg-new": (1, 1)}, {}))
    (tmp_path / ".git").mkdir()
    (tmp_path / ".git/index.lock").touch()
    assert _unfinished_install(original, original)


@pytest.mark.slow
async def test_a_failed_trial_start_of_an_upgrade_is_retried_with_backoff(
    tmp_path, monkeypatch, mock_clock
):
    mock_clock.autojump_threshold = 0.01
    upgraded = Snapshot({"node/new.py": (1, 1)}, {})
    monkeypatch.setattr(installation, "original", lambda: Snapshot({}, {}))
    monkeypatch.setattr(installation, "snapshot", lambda: upgraded)
    monkeypatch.setattr(installation, "PACKAGE_DIRECTORY", tmp_path)
    watcher, trials_s, restarts = UpgradeWatcher(tmp_path), [], []

    async def trial():
        trials_s.append(trio.current_time())
        return "No space left on device" if len(trials_s) < 3 else None

    monkeypatch.setattr(watcher, "_trial", trial)
    await watcher.run(lambda: restarts.append(True))
    first, second, third = trials_s
    assert (second - first, third - second, restarts) == (120, 240, [True])


def test_a_cached_copy_of_the_package_is_removed_once_no_node_uses_it(tmp_path: Path) -> None:
    cache = tmp_path / "passby" / "code"
    for name in ("used", "stale"):
        (cache / name / "passby").mkdir(parents=True)
    old_node = os.open(cache / "used", os.O_RDONLY)
    fcntl.flock(old_node, fcntl.LOCK_SH)
    assert not remove_unused_copies(cache)
    assert [path.name for path in cache.iterdir()] == ["used"]
    os.close(old_node)
    assert remove_unused_copies(cache)
    assert not cache.parent.exists()
