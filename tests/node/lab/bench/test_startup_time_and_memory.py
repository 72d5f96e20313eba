"""The extrapolation of disk writes to a day."""

from passby.node.lab.bench._disk_writes.idle_day import day_total


def test_daily_writes_are_24_times_one_hours_writes_plus_each_rare_job_once() -> None:
    assert day_total(100, [39, *[40] * 21, 47, 1040]) == 2400 + 7 + 1000
