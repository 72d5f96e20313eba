"""The extrapolation of disk writes to a day."""

from passby.node.lab.bench._disk_writes.idle_day import day_total


def test_a_day_has_24_fine_hours_and_each_rare_job_once() -> None:
    assert day_total(100, [39, *[40] * 21, 47, 1040]) == 2400 + 7 + 1000
