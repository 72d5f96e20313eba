"""The names of time zones in the web app."""

from zoneinfo import ZoneInfo

import pytest

from passby.node.web._time_zones.labels import choices, public_deadline

NOW_MS = 1_803_902_400_000
"""Monday 1 March 2027 at 12:00 UTC."""


@pytest.mark.parametrize(
    ("zone", "hours", "text"),
    [
        ("America/Los_Angeles", 16, "until 20:00 (Los Angeles time)"),
        ("UTC", 8, "until 20:00 (UTC time)"),
        ("Etc/GMT+2", 8, "until 18:00 (UTC-02:00 time)"),
        ("America/Los_Angeles", 64, "until Wednesday"),
        ("UTC", 10**9, ""),
    ],
)
def test_a_public_time_of_day_names_its_zone(zone, hours, text):
    assert public_deadline(NOW_MS + hours * 3_600_000, NOW_MS, ZoneInfo(zone)) == text


def test_the_zones_of_the_users_country_come_first():
    assert next(iter(choices("NL").values())) == {"Europe/Amsterdam": "Amsterdam"}
