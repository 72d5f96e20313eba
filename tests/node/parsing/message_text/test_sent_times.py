"""Each reader sees a time in a generated sentence in their own zone."""

from datetime import datetime
from zoneinfo import ZoneInfo

import pytest

from passby.node.parsing._message_text.sent_times import localised, stamp
from passby.node.parsing._time_zones import account
from passby.node.parsing.times import to_ms


@pytest.mark.parametrize(
    ("sent", "is_estimate", "reader", "shown"),
    [
        ("2027-03-27T18:00-07:00", False, "Europe/Berlin", "Sunday 28 March at 03:00"),
        ("2027-03-27T10:02-07:00", True, "Asia/Kathmandu", "Saturday 27 March at about 22:45"),
        ("2027-03-27T23:59:59-07:00", False, "America/Los_Angeles", "Saturday 27 March"),
        ("2027-03-26T23:59:59-07:00", False, "Europe/Berlin", "Saturday 27 March at 07:59"),
        ("2027-11-07T01:30-07:00", False, "UTC", "Sunday 7 November at 08:30"),
        ("2027-11-07T01:30-08:00", False, "UTC", "Sunday 7 November at 09:30"),
    ],
)
def test_the_reader_sees_the_same_instant(tmp_path, sent, is_estimate, reader, shown):
    at_ms = to_ms(datetime.fromisoformat(sent))
    text = stamp(at_ms, ZoneInfo("America/Los_Angeles"), is_estimate=is_estimate)
    (tmp_path / "config.toml").write_text(f'time_zone = "{reader}"')
    with account.selected(tmp_path):
        assert localised(f"On {text}?") == f"On {shown}?"


@pytest.mark.parametrize(
    "text",
    [
        "2027-03-27 10:00",
        "2027-02-30 10:00 UTC+01:00",
        "2027-03-27 10:00 UTC+99:00",
        "0001-01-01 00:00 UTC+14:00",
        "9999-12-31 ~23:59 UTC-12:00",
    ],
)
def test_other_text_is_unchanged(text):
    assert localised(text) == text
