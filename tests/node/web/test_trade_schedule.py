"""Suggesting another time never loses the time of day."""

from __future__ import annotations

from datetime import datetime
from typing import Any
from zoneinfo import ZoneInfo

import pytest

from passby.node.web.trade_schedule import pickup_time_text, suggested_ms, time_picker
from passby.protocol.errors import UsageError

ZONE = ZoneInfo("Europe/Amsterdam")


def _ms(text: str) -> int:
    return int(datetime.fromisoformat(text).replace(tzinfo=ZONE).timestamp()) * 1000


NOW_MS = _ms("2030-03-29 09:00")
"""A Friday. The clocks go forward on Sunday."""


def _trade(**leg: object) -> Any:
    defaults = {"handover_until_ms": _ms("2030-03-30 18:00"), "back_by_ms": None, "window": None}
    return dict.fromkeys(("put_off_until_ms", "pickup_ms", "day_asked")) | {
        "legs": [defaults | leg]
    }


@pytest.mark.parametrize(
    ("form", "expected"),
    [
        ({"date": "2030-04-02", "time": "07:30"}, "2030-04-02 07:30"),
        ({"date": "2030-04-02", "time": ""}, "2030-04-02 18:00"),
        ({"when": "2030-04-02"}, "2030-04-02 18:00"),
        ({"when": "Tuesday"}, "2030-04-02 18:00"),
        ({"when": "Tuesday at 11:00"}, "2030-04-02 11:00"),
    ],
)
def test_rescheduling_to_a_new_day_keeps_the_agreed_time_unless_another_is_given(
    form: dict[str, str], expected: str
) -> None:
    assert suggested_ms(form, _trade(), NOW_MS, ZONE) == _ms(expected)


@pytest.mark.parametrize(
    ("day", "hour"),
    [("", ""), ("2030-02-30", "10:00"), ("2030-04-02", "25:00"), ("2030-03-29", "08:59")],
)
def test_an_invalid_or_past_time_is_refused(day: str, hour: str) -> None:
    with pytest.raises(UsageError):
        suggested_ms({"date": day, "time": hour}, _trade(), NOW_MS, ZONE)


def test_rescheduling_a_loan_to_an_earlier_return_date_is_refused() -> None:
    loan = _trade(back_by_ms=_ms("2030-04-05 12:00"))
    assert time_picker(loan, NOW_MS, ZONE).first_date == "2030-04-05"
    with pytest.raises(UsageError, match="later return date"):
        suggested_ms({"date": "2030-04-05", "time": "11:00"}, loan, NOW_MS, ZONE)


def test_the_date_and_time_pickers_default_to_the_latest_suggested_pickup_time() -> None:
    assert time_picker(_trade(), NOW_MS, ZONE)[:2] == ("2030-03-30", "18:00")
    suggested = _trade() | {"day_asked": {"until_ms": _ms("2030-04-02 07:30")}}
    assert time_picker(suggested, NOW_MS, ZONE)[:2] == ("2030-04-02", "07:30")


def test_a_time_slot_is_shown_without_its_grace_period() -> None:
    window = {"from_ms": _ms("2030-03-30 16:00"), "until_ms": _ms("2030-03-30 17:45")}
    assert pickup_time_text(_trade(window=window), NOW_MS, ZONE) == "tomorrow, 16:00 to 17:45"
