"""The helpers that make tests independent of the time of day."""

from __future__ import annotations

import time
from datetime import datetime

import pytest
from tests.environment import local_hour, seconds_to_skip_midnight

from passby.node.parsing.times import local_zone


@pytest.mark.parametrize(
    ("clock", "wait_s"),
    [("23:57:59", 0), ("23:58:00", 180), ("00:00:00", 60), ("00:01:01", 0), ("12:00:00", 0)],
)
def test_the_wait_to_skip_midnight_is_zero_except_in_the_minutes_around_midnight(clock, wait_s):
    now = datetime.fromisoformat(f"2026-12-31T{clock}Z")
    assert seconds_to_skip_midnight(now.timestamp()) == wait_s


def test_the_local_hour_helper_can_set_any_hour_of_the_day():
    for hour in range(24):
        before_s = time.time()
        with local_hour(hour):
            moments = (before_s, time.time())
            assert hour in {datetime.fromtimestamp(at_s, local_zone()).hour for at_s in moments}
            assert hour in {time.localtime(at_s).tm_hour for at_s in moments}
    assert time.timezone == 0
