"""The CPU limit of a guest's event loop, on a simulated clock."""

import os
from types import SimpleNamespace

import pytest

from passby.node.features.guest_hosting._workers import guest_thread
from passby.node.features.guest_hosting.limits import WORK_AT_ONCE_S, WORK_SHARE
from passby.node.home.data_directory import Home


@pytest.mark.parametrize(
    ("own_share", "is_alone", "is_throttled"),
    [(1, False, True), (0.2, False, False), (0.2, True, True)],
)
def test_a_guest_in_a_busy_worker_process_is_throttled_only_for_its_own_cpu_time(
    monkeypatch, own_share, is_alone, is_throttled
):
    worked_s, pauses = 0, []
    clock = SimpleNamespace(
        monotonic=lambda: worked_s + sum(pauses), thread_time=lambda: own_share * worked_s
    )
    monkeypatch.setattr(guest_thread, "time", clock)
    monkeypatch.setattr(guest_thread, "os", SimpleNamespace(times=lambda: [worked_s]))
    meter = guest_thread.LoopMeter(lambda: is_alone, pauses.append)
    while worked_s < 100:
        worked_s += 0.01
        meter.before_io_wait(0)
        assert worked_s > WORK_AT_ONCE_S or not pauses
    expected_s = (100 - WORK_AT_ONCE_S) / WORK_SHARE if is_throttled else 100
    assert clock.monotonic() == pytest.approx(expected_s, rel=0.02)
    assert max(pauses, default=0) <= 1


@pytest.mark.parametrize(("cpu_s", "is_starved"), [(0, False), (0.05, True), (4, False)])
def test_a_thread_that_gets_little_cpu_time_counts_as_starved_rather_than_hung(
    tmp_path, monkeypatch, cpu_s, is_starved
):
    stat = tmp_path / "stat"
    stat.write_text(f"7 (a b) R {'1 ' * 10}{round(cpu_s * os.sysconf('SC_CLK_TCK'))} 0 9")
    monkeypatch.setattr(guest_thread, "Path", lambda _name: stat)
    thread = guest_thread.GuestThread(Home(tmp_path), "", None, None, None, None)
    assert thread.is_starved(5) == is_starved
    assert not thread.is_starved(5)
