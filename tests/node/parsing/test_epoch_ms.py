"""A time without a date, such as "at 6", refers to the day that was already agreed."""

from __future__ import annotations

from datetime import datetime
from zoneinfo import ZoneInfo

import pytest

from passby.node.cli.reschedule import on_that_day
from passby.node.parsing.epoch_ms import from_ms, to_ms

TZ = ZoneInfo("Europe/Amsterdam")
EVENING = to_ms(datetime(2026, 12, 24, 18, tzinfo=TZ))
MORNING = to_ms(datetime(2026, 12, 24, 10, tzinfo=TZ))


@pytest.mark.parametrize(
    ("said", "day_ms", "hour"),
    [
        ("7pm", EVENING, "19:00"),
        ("at 7", EVENING, "19:00"),
        ("7", EVENING, "19:00"),
        ("half past seven", EVENING, "19:30"),
        ("um halb 8", EVENING, "19:30"),
        ("7 Uhr", EVENING, "19:00"),
        ("om 7 uur", EVENING, "19:00"),
        ("à 19h", EVENING, "19:00"),
        ("a las 8", EVENING, "20:00"),
        ("19:15", EVENING, "19:15"),
        ("07:00", EVENING, "07:00"),
        ("at 11", MORNING, "11:00"),
        ("at 2", MORNING, "14:00"),
        ("8 in the evening", MORNING, "20:00"),
        ("9am", EVENING, "09:00"),
    ],
)
def test_a_time_without_a_date_refers_to_the_agreed_day(said: str, day_ms: int, hour: str) -> None:
    found = on_that_day(said, day_ms, TZ)
    assert found is not None
    assert f"{from_ms(found, TZ):%d %H:%M}" == f"24 {hour}"


@pytest.mark.parametrize("said", ["friday", "tomorrow at 7", "in 2 days", "next week", "jam"])
def test_text_that_names_a_day_is_not_moved_to_the_agreed_day(said: str) -> None:
    assert on_that_day(said, EVENING, TZ) is None
