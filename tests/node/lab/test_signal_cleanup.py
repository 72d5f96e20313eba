"""A signal ends a `passby dev` command without leaving processes or temporary files behind."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest
from tests.node.lab.demo.test_demo import is_running, wait

from passby.node.lab.signal_cleanup import _parents_from_ps

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="finds processes in /proc")

_PASSBY = (sys.executable, "-m", "passby.node.cli")


def _processes(directory: Path) -> set[int]:
    """Return the running processes that have `directory` as their TMPDIR."""
    found = set()
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if f"TMPDIR={directory}".encode() in (process / "environ").read_bytes().split(b"\0"):
                found.add(int(process.name))
    return found


@contextmanager
def _running(directory: Path, *command: str) -> Iterator[subprocess.Popen[str]]:
    environment = {**os.environ, "TMPDIR": str(directory)}
    # A command keeps ignoring the signals that it inherits as ignored, for example under nohup.
    command = ("env", "--default-signal=HUP,INT,TERM", *command)
    with subprocess.Popen(
        command, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True
    ) as process:
        try:
            yield process
        finally:
            for pid in _processes(directory):
                with suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)


@pytest.mark.long
@pytest.mark.e2e
@pytest.mark.parametrize(
    ("arguments", "started", "number"),
    [
        ("bench pages", "daemon.lock", signal.SIGTERM),
        ("bench guests --guests 2", "daemon.lock", signal.SIGHUP),
        ("bench mesh --nodes 2 --processes 2", "passby-bench-*", signal.SIGTERM),
        ("bench pages", "daemon.lock", signal.SIGINT),
        ("simulate people --seeds 1000", "config.toml", signal.SIGTERM),
        ("demo --exit", "daemon.lock", signal.SIGHUP),
    ],
)
def test_a_lab_command_ended_by_a_signal_leaves_no_processes_or_temporary_files(
    tmp_path: Path, arguments: str, started: str, number: signal.Signals
) -> None:
    def has_started() -> bool:
        return any(Path(name).match(started) for _, a, b in os.walk(tmp_path) for name in a + b)

    with _running(tmp_path, *_PASSBY, *arguments.split()) as command:
        wait("the command to start", has_started, tmp_path)
        command.send_signal(number)
        code = command.wait()
        assert not _processes(tmp_path)
        assert not list(tmp_path.iterdir())
        assert code == 128 + number


_SCRIPT = """
import signal, subprocess, tempfile
from passby.node.lab.signal_cleanup import spare_new_children, with_cleanup

@with_cleanup
def command():
    tempfile.mkdtemp()
    with spare_new_children():
        browser = subprocess.Popen(["sleep", "600"])
    stubborn = subprocess.Popen(
        ["sh", "-c", "trap '' TERM; sleep 600 & echo; wait"],
        start_new_session=True,
        stdout=subprocess.PIPE,
    )
    stubborn.stdout.readline()
    print(browser.pid, flush=True)
    stubborn.wait()

signal.signal(signal.SIGHUP, signal.SIG_IGN)
command()
"""


@pytest.mark.slow
def test_cleanup_kills_all_descendants_except_the_browser_and_respects_nohup(
    tmp_path: Path,
) -> None:
    with _running(tmp_path, sys.executable, "-c", _SCRIPT) as command:
        assert command.stdout
        browser = int(command.stdout.readline())
        command.send_signal(signal.SIGHUP)
        command.send_signal(signal.SIGTERM)
        assert command.wait() == 128 + signal.SIGTERM
        assert is_running(browser)
        assert _processes(tmp_path) == {browser}
        assert not list(tmp_path.iterdir())


@pytest.mark.skipif(not Path("/bin/ps").exists(), reason="needs ps")
@pytest.mark.system
def test_ps_lists_processes_on_systems_without_proc() -> None:
    assert _parents_from_ps()[os.getpid()] == os.getppid()
