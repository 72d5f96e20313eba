"""How a real node handles SIGHUP, and what it has released once it counts as stopped."""

from __future__ import annotations

import os
import pty
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from tests.node.daemon.test_daemon import Daemon

from passby.node.home.data_directory import Home
from passby.node.lab.demo.local_cluster import wait_for

pytestmark = pytest.mark.e2e

# Prints the number of listening TCP sockets at the moment at which the daemon lock is released.
_REPORT_PORTS_AT_UNLOCK = """
import contextlib, os, runpy, socket
from passby.node.home.data_directory import Home

def is_listening(fd):
    with contextlib.suppress(OSError), socket.fromfd(fd, socket.AF_INET, socket.SOCK_STREAM) as s:
        return s.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN)
    return 0

@contextlib.contextmanager
def lock(home, original=Home.lock):
    with original(home):
        yield
        print("listening:", sum(map(is_listening, range(256))), flush=True)

Home.lock = lock
runpy.run_module("passby.node.cli", run_name="__main__")
"""


def _log(home: Home) -> str:
    return home.log_path.read_text() if home.log_path.exists() else ""


@pytest.mark.long
def test_a_background_node_reloads_on_sighup_and_closes_its_ports_before_unlocking(
    tmp_path: Path,
) -> None:
    """On shutdown, the daemon lock must be released only after the ports are closed."""
    daemon = Daemon(tmp_path / "ann")
    cli = daemon.passby
    daemon.passby = [sys.executable, "-c", _REPORT_PORTS_AT_UNLOCK, *cli[3:]]
    try:
        process = daemon.up()
        subprocess.run([*cli, "config", "set", "log_level", "debug"], check=True)
        process.send_signal(signal.SIGHUP)
        wait_for("the reload", lambda: "the log level is now debug" in daemon.said())
        daemon.client.call("POST", "/v1/shutdown", body={})
        assert "listening: 0" in daemon.ended()
        assert process.returncode == 0
    finally:
        for started in daemon.processes:
            started.kill()
            started.wait()


@pytest.mark.core
def test_a_node_in_a_terminal_stops_cleanly_on_sighup_and_also_logs_to_the_file(
    tmp_path: Path,
) -> None:
    daemon = Daemon(tmp_path / "ann")
    controller, terminal = pty.openpty()
    process = subprocess.Popen(
        [*daemon.passby, "up"],
        stdin=terminal,
        stdout=terminal,
        stderr=terminal,
        preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_DFL),  # noqa: PLW1509
    )
    try:
        wait_for("the API", daemon.home.socket_path.exists)
        os.close(controller)
        process.send_signal(signal.SIGHUP)
        process.wait(60)
    finally:
        process.kill()
        process.wait()
        os.close(terminal)
    assert "received SIGHUP" in _log(daemon.home)
    assert "shutting down" in _log(daemon.home)
    assert process.returncode == 0
