"""A pickup along a route has a coarse public deadline, and its exact time is encrypted."""

from __future__ import annotations

from datetime import datetime
from zoneinfo import ZoneInfo

import pytest

from passby.node.trade import _pickup_note


@pytest.mark.parametrize("zone_name", ["UTC", "Europe/Berlin", "Asia/Kathmandu"])
@pytest.mark.parametrize(("hour", "last_day"), [(0, 28), (7, 28), (21, 28), (22, 29)])
def test_the_public_deadline_is_rounded_to_end_of_day_and_the_note_has_the_pickup_time(
    zone_name: str, hour: int, last_day: int
) -> None:
    zone = ZoneInfo(zone_name)  # Berlin's clocks go forward on this day
    pickup_ms = int(datetime(2027, 3, 28, hour, 45, tzinfo=zone).timestamp()) * 1000
    deadline_ms = _pickup_note.public_deadline_ms(pickup_ms, zone)
    assert deadline_ms == datetime(2027, 3, last_day, 23, 59, tzinfo=zone).timestamp() * 1000
    assert _pickup_note.may_have_time(deadline_ms)
    note = _pickup_note.with_time("See you", pickup_ms + 61_234, zone)
    assert _pickup_note.split(note) == ("See you", pickup_ms)


@pytest.mark.parametrize("note", ["", "Ring [twice]", "Hi [2027-13-01 17:40+01:00]"])
def test_a_trade_note_without_a_valid_pickup_time_is_left_unchanged(note: str) -> None:
    assert _pickup_note.split(note) == (note, None)
