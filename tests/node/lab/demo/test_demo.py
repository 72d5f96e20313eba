"""The demo from start to end, and its cleanup when it is killed."""

from __future__ import annotations

import json
import os
import pty
import re
import shlex
import signal
import subprocess
import sys
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import pytest

from passby.node.api.client import Client
from passby.node.home.data_directory import Home
from passby.protocol.errors import LocalError

pytestmark = pytest.mark.e2e

WITHIN_S = 180.0


def _pids(folder: Path) -> list[int]:
    found = []
    for lock in folder.glob("passby-demo-*/*/daemon.lock"):
        try:
            pid = Home.open(lock.parent).daemon_pid()
        except LocalError:
            continue  # the process is already exiting
        if pid:
            found.append(pid)
    return found


def wait(what: str, until: object, folder: Path) -> None:
    """Wait for a condition. After `WITHIN_S`, fail and list the files left in the folder."""
    assert callable(until)
    give_up_s = time.monotonic() + WITHIN_S
    while not until():
        assert time.monotonic() < give_up_s, f"{what}; left: {list(folder.rglob('*'))}"
        time.sleep(0.05)


def is_running(pid: int) -> bool:
    """Return whether a process is running."""
    try:
        state = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except FileNotFoundError:
        return False
    return state != "Z"


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.skipif(not Path("/proc/self/stat").exists(), reason="looks processes up in /proc")
@pytest.mark.parametrize("how", [signal.SIGKILL, signal.SIGTERM])
def test_the_demos_nodes_and_directories_are_removed_after_sigterm_or_sigkill(
    tmp_path: Path, how: signal.Signals
) -> None:
    demo = subprocess.Popen(
        [sys.executable, "-m", "passby.node.cli", "demo", "--story-only", "--exit"],
        env={**os.environ, "TMPDIR": str(tmp_path)},
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    )
    try:
        wait("all nodes", lambda: len(_pids(tmp_path)) == 5 or demo.poll() is not None, tmp_path)
        pids = _pids(tmp_path)
        assert len(pids) == 5
    finally:
        demo.send_signal(how)
        demo.wait()
    wait("the nodes to go", lambda: not any(map(is_running, pids)), tmp_path)
    wait("the homes to go", lambda: not list(tmp_path.iterdir()), tmp_path)


def read_until(lines: Iterable[str], text: str) -> str:
    """Return the first line that contains `text`."""
    skipped = []
    for line in lines:
        if text in line:
            return line
        skipped.append(line)
    raise AssertionError(f"the demo ended without printing {text!r}:\n{''.join(skipped)}")


def check_story(result: dict[str, Any]) -> None:
    story = result["story"]
    assert story["home_to_seller_m"] >= 30_000
    assert not story["same_topic_cell"]
    assert story["suggested_price"]["knots"][-1][1] < story["suggested_price"]["minor"]
    assert story["on_your_way"].startswith("On your way: “Brake fluid DOT 5.1")
    assert story["fits"].endswith("fits your Volvo V70.")
    assert story["refill_offer"].startswith("Famke offers refills")
    assert (story["refill_state"], story["refill_sources"]) == ("due", ["Bo", "Famke"])
    assert result["trade"] | {"id": ""} == {
        "id": "",
        "state": "SETTLED",
        "lot_ml": 473,
        "taken_ml": 473,
        "remaining_ml": 0,
    }
    assert result["audit"]["exit"] == 0


def check_result(result: dict[str, Any]) -> None:
    check_story(result)
    assert result["nodes"] == 7
    assert result["proof"] == {"exit": 0, "forged_exit": 2}
    assert result["restart"] == {"caught_up": True, "acknowledged_lost": 0}
    assert result.keys() >= {
        *("nodes", "lots_posted", "lots_seen_everywhere", "propagation_ms", "seconds"),
        *("delivery", "passing_by", "bottle", "shelf", "no_show"),
    }


@pytest.mark.core
def test_the_story_only_demo_prints_a_passby_command_for_each_step(
    tmp_path: Path,
) -> None:
    """`--story-only` plays just the scripted scenario. It runs here with almost no environment."""
    demo = subprocess.run(
        [
            sys.executable,
            "-m",
            "passby.node.cli",
            "dev",
            "demo",
            "--story-only",
            "--exit",
            "--json",
        ],
        # Editing the checkout during a test run must not restart the nodes.
        env={"TMPDIR": str(tmp_path), "TZ": "UTC", "PASSBY_NO_AUTO_RESTART": "1"},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        encoding="utf-8",
        check=False,
    )

    assert demo.returncode == 0, demo.stderr
    result = json.loads(demo.stdout)
    check_story(result)
    assert result.keys() == {"nodes", "trade", "story", "audit", "seconds"}
    assert result["nodes"] == 5
    _start, _introduction, *steps = re.split(r"(?m)^ *\d+\.\d s  ", demo.stderr)[1:]
    for step in steps:
        assert re.search(r"(?m)^ +(robin|bo|noor|milan|famke)\$ passby \w", step), step
    audits = dict(re.findall(r"(\w+)\$ passby audit\s+(\d+) entries. No problems", steps[-1]))
    assert audits.keys() == {"noor", "milan", "famke", "robin"}
    assert sum(map(int, audits.values())) == result["audit"]["entries"]
    assert not list(tmp_path.iterdir())


@pytest.mark.long
@pytest.mark.slow
def test_after_the_scripted_demo_the_user_can_complete_a_trade_with_a_simulated_seller(
    tmp_path: Path,
) -> None:
    passby = [sys.executable, "-m", "passby.node.cli"]
    terminal, stdin = pty.openpty()
    demo = subprocess.Popen(
        [*passby, "demo", "--json"],
        env={**os.environ, "TMPDIR": str(tmp_path)},
        stdin=stdin,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    try:
        output = demo.stdout
        assert output is not None
        check_result(json.loads(read_until(output, '{"nodes"')))
        assert "frying pan" in read_until(output, "On your way")
        _program, *arguments = shlex.split(read_until(output, "route request"))
        subprocess.run([*passby, *arguments], stdin=stdin, check=True)
        read_until(output, "Noor accepts your request")
        read_until(output, "Now confirm")
        driver = Client(Home.open(Path(arguments[1])), "")
        trades = driver.call("GET", "/v1/trades")["trades"]
        (path,) = [f"/v1/trades/{trade['id']}" for trade in trades if trade["state"] != "SETTLED"]
        wait("the handover", lambda: driver.call("GET", path)["state"] == "IN_CUSTODY", tmp_path)
        driver.call("POST", f"{path}/receive", body={})
        read_until(output, "The trade is complete")
        demo.send_signal(signal.SIGINT)
        assert demo.wait() == 0
        assert not list(tmp_path.iterdir())
    finally:
        demo.terminate()
        demo.communicate()
        os.close(terminal)
        os.close(stdin)
