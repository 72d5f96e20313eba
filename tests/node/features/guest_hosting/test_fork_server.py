"""The fork server for guests' nodes, when resources run out or it is stopped early."""

from __future__ import annotations

import os
import signal
from multiprocessing import get_context
from pathlib import Path
from typing import NoReturn

import pytest

from passby.node.features.guest_hosting import _start_order
from passby.node.features.guest_hosting import fork_server as launcher_module
from passby.node.features.guest_hosting._workers import placement
from passby.node.features.guest_hosting.fork_server import ForkServer
from passby.node.features.guest_hosting.guest_process import end_with_parent
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.guest_hosting.limits import LOOK_EVERY_S


def test_the_fork_server_survives_a_failed_fork_and_waits_before_retrying(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    tries: list[str] = []

    def fail() -> NoReturn:
        tries.append("a fork")
        raise BlockingIOError(11, "Resource temporarily unavailable")

    def answer_browsers() -> NoReturn:
        raise AssertionError("nothing was started")

    monkeypatch.setattr(os, "fork", fail)
    launcher = ForkServer(Guests(tmp_path), "", None, answer_browsers, 0)
    assert launcher._start_whoever_is_due() == LOOK_EVERY_S
    assert 0 < launcher._start_whoever_is_due() <= LOOK_EVERY_S
    assert len(tries) == 1


@pytest.mark.long
@pytest.mark.slow
def test_a_child_exits_if_signalled_before_its_handler_is_installed(tmp_path: Path) -> None:
    """Otherwise `passby down` right after `passby up` waits until the child is killed."""
    launching = get_context("spawn").Process(target=launch_and_end, args=(tmp_path,))
    launching.start()
    launching.join()
    assert launching.exitcode == 0


def launch_and_end(folder: Path) -> None:
    """Run the launcher for an operator that has exited. Fail if a child had to be killed."""
    told_end, tell_end = os.pipe()
    fork, tell = os.fork, launcher_module._send_signal

    def fork_and_wait() -> int:
        if pid := fork():
            os.kill(pid, signal.SIGTERM)
            os.write(tell_end, b"!")
        else:
            os.read(told_end, 1)  # the signal has been sent by now
        return pid

    def answer_browsers() -> NoReturn:
        end_with_parent()
        while True:
            signal.pause()

    def note(pid: int, number: signal.Signals) -> None:
        assert number != signal.SIGKILL
        tell(pid, number)

    operator, of_operator = os.pipe()
    os.close(of_operator)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(os, "fork", fork_and_wait)
        patch.setattr(launcher_module, "_send_signal", note)
        ForkServer(Guests(folder), "", None, answer_browsers, operator).run()


@pytest.fixture
def two_guests(tmp_path):
    """A fork server that has not started yet, with two guests in one group."""
    server = ForkServer(Guests(tmp_path), "", None, pytest.fail, 0)
    server._placement = placement.Placement(1)
    for name in ("Lea", "Tom"):
        server._children[name] = launcher_module._Child()
        assert server._placement.group_of(name) == 0
    return server


def test_a_workers_guests_are_split_up_only_after_the_worker_is_killed_twice(two_guests):
    for members_left in (2, 1):
        two_guests._separate(0, set(), was_killed=True)
        assert len(two_guests._placement.members(0)) == members_left


@pytest.mark.parametrize(("spare_workers", "paused"), [(1, []), (0, ["Lea"])])
def test_a_hung_guest_is_paused_only_if_it_cannot_get_its_own_worker(
    two_guests, monkeypatch, spare_workers, paused
):
    monkeypatch.setattr(placement, "SPARE_WORKERS", spare_workers)
    two_guests._separate(0, {"Lea"}, was_killed=False)
    assert [name for name, child in two_guests._children.items() if child.at_s] == paused


def test_the_node_of_a_guest_who_is_waiting_in_a_browser_is_started_first(two_guests, monkeypatch):
    started = []
    monkeypatch.setattr(two_guests, "_start_guest", started.append)
    monkeypatch.setattr(launcher_module, "_fork", lambda _run: 0)
    two_guests._guests.path.mkdir()
    _start_order.mark_waiting(two_guests._guests, "Tom")
    two_guests._start_whoever_is_due()
    assert started == ["Tom", "Lea"]
