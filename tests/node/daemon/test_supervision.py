"""How a daemon exits, is restarted, and reports its earlier crashes."""

from __future__ import annotations

import os
import re
import shutil
import signal
import socket
import subprocess
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path

import pytest
import trio
import trio.testing
from tests.node.daemon.test_daemon import Daemon

from passby.node.cli import run
from passby.node.daemon.supervision import run_with_restarts
from passby.node.features.autostart.service_files import system_unit_text, unit_name, unit_text
from passby.node.home.crash_log import DAY_MS, RUNS_KEPT, WITHOUT_A_WORD, DaemonRuns
from passby.protocol.errors import Exit


@pytest.fixture
def daemon(tmp_path: Path) -> Iterator[Daemon]:
    found = Daemon(tmp_path / "ann")
    yield found
    for process in found.processes:
        process.kill()
        process.wait()


@pytest.mark.long
@pytest.mark.e2e
def test_a_killed_node_keeps_its_data_and_reports_the_crash_after_a_restart(daemon: Daemon) -> None:
    process = daemon.up()
    lots = daemon.offer(2)
    process.send_signal(signal.SIGKILL)
    daemon.ended()

    process = daemon.up()
    assert daemon.holds(lots)
    [failed] = daemon.client.call("GET", "/v1/status")["failed_runs"]
    assert failed["why"] == WITHOUT_A_WORD

    process.terminate()
    daemon.ended()
    daemon.up()
    assert len(daemon.client.call("GET", "/v1/status")["failed_runs"]) == 1


@pytest.mark.long
@pytest.mark.e2e
def test_a_start_that_fails_on_a_port_in_use_is_not_recorded_as_a_crash(daemon: Daemon) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        _code, message, _hint = daemon.refusal("--listen", f"/ip4/127.0.0.1/tcp/{port}")
    assert str(port) in message
    daemon.up()
    assert daemon.client.call("GET", "/v1/status")["failed_runs"] == []


@pytest.mark.long
@pytest.mark.e2e
def test_the_service_manager_is_notified_of_ready_watchdog_and_stopping(
    daemon: Daemon, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "notify"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(path))
        manager.settimeout(60)
        monkeypatch.setenv("NOTIFY_SOCKET", str(path))
        monkeypatch.setenv("WATCHDOG_USEC", "100000")
        process = daemon.start()
        heard = [manager.recv(100)]
        while b"READY=1" not in heard or heard.count(b"WATCHDOG=1") < 3:
            heard.append(manager.recv(100))
        assert b"STOPPING=1" not in heard
        process.terminate()
        while manager.recv(100) != b"STOPPING=1":
            pass
    daemon.ended()
    assert process.returncode == 0


@pytest.mark.long
@pytest.mark.e2e
def test_an_unreadable_run_history_does_not_prevent_startup(daemon: Daemon) -> None:
    daemon.home.runs_path.write_text("{")
    daemon.up()
    assert daemon.client.call("GET", "/v1/status")["failed_runs"] == []


@pytest.mark.long
@pytest.mark.slow
def test_only_crashes_of_the_last_24_hours_are_reported_and_their_history_is_bounded(
    tmp_path: Path,
) -> None:
    now_ms = 10 * DAY_MS
    runs = DaemonRuns(tmp_path / "runs.json", lambda: now_ms)
    for number in range(RUNS_KEPT + 5):
        runs.begin(number)
        runs.end("" if number % 2 else f"fault {number}")
    told = [run.fault for run in runs.failed()]
    assert told == [f"fault {number}" for number in range(6, RUNS_KEPT + 5, 2)]
    now_ms += DAY_MS
    assert runs.failed() == []


async def test_a_failing_background_task_is_restarted_with_exponential_backoff(
    autojump_clock: trio.testing.MockClock, caplog: pytest.LogCaptureFixture
) -> None:
    began: list[float] = []

    async def task() -> None:
        began.append(trio.current_time())
        await trio.lowlevel.checkpoint()
        if len(began) < 5:
            raise ValueError("a bug")

    await run_with_restarts("a task", task)
    waits = [later - sooner for sooner, later in pairwise(began)]
    assert waits == pytest.approx([1, 2, 4, 8])
    assert caplog.text.count("task 'a task' failed because of a bug") == 4


def test_a_unit_file_escapes_special_characters_in_paths(tmp_path: Path) -> None:
    text = unit_text(Path("/usr/bin/python3"), Path('/srv/50% "off" $HOME \\x'))
    assert '"/srv/50%% \\"off\\" $$HOME \\\\x"' in text
    assert unit_name(Path("/a"), Path("/a")) == "passby.service"
    assert unit_name(Path("/b"), Path("/a")) != unit_name(Path("/c"), Path("/a"))


def analyzed(*words: str, runtime: Path) -> str:
    """Return the output of systemd-analyze, which needs no running systemd for this."""
    done = subprocess.run(
        ["systemd-analyze", "--no-pager", *words],  # noqa: S607 - the PATH's
        capture_output=True,
        text=True,
        check=False,
        env=os.environ | {"XDG_RUNTIME_DIR": str(runtime)},
    )
    return done.stdout + done.stderr


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="no systemd here")
@pytest.mark.system
def test_systemd_finds_nothing_wrong_with_the_units(tmp_path: Path) -> None:
    version = int(re.findall(r"systemd (\d+)", analyzed("--version", runtime=tmp_path))[0])
    unit, program = tmp_path / "passby.service", tmp_path / "50% of $HOME" / "$$python"
    program.parent.mkdir()
    shutil.copy("/bin/true", program)
    unit.write_text(unit_text(program, tmp_path / "50% off", version))
    assert "passby" not in analyzed("verify", "--user", "--man=no", str(unit), runtime=tmp_path)
    unit.write_text(system_unit_text(program, version))
    assert "passby" not in analyzed("verify", "--man=no", str(unit), runtime=tmp_path)
    if version >= 250:  # the first version that can analyse a unit file offline
        said = analyzed("security", "--offline=true", str(unit), runtime=tmp_path)
        (exposure,) = re.findall(r"exposure level for passby.service: ([\d.]+)", said)
        assert float(exposure) <= 2.0


def test_unit_files_limit_and_slow_down_restarts() -> None:
    old, new = (unit_text(Path("/python"), Path("/home"), version) for version in (252, 254))
    assert "RestartSteps" not in old
    assert "RestartSec=15" in old
    assert "RestartSteps=8" in new
    for unit in (old, new):
        assert "StartLimitBurst=60" in unit


def test_autostart_suggests_an_alternative_if_there_is_no_service_manager(
    daemon: Daemon, capsys: pytest.CaptureFixture[str]
) -> None:
    home = ["--home", str(daemon.home.path)]
    for asked in ("on", "off"):
        assert run(["autostart", asked, *home]) == Exit.FAILED
        said = capsys.readouterr().err
        assert "No systemd user instance" in said
        assert f"passby node autostart print --home {daemon.home.path}" in said
    assert run(["autostart", "print", *home]) == Exit.DONE
    assert str(daemon.home.path) in capsys.readouterr().out
    assert run(["autostart", *home]) == Exit.DONE
    assert "doesn't start automatically" in capsys.readouterr().out
