"""Formats times, given in Unix milliseconds, as the values of HTML date and time pickers."""

from __future__ import annotations

from datetime import datetime, tzinfo


def datetime_value(at_ms: int | None, zone: tzinfo) -> str:
    """Return the value of a `datetime-local` input, or "" if there is no time that it can show."""
    try:
        return f"{datetime.fromtimestamp(at_ms / 1000, zone):%Y-%m-%dT%H:%M}" if at_ms else ""
    except (OverflowError, OSError, ValueError):  # after the year 9999
        return ""


def date_value(at_ms: int | None, zone: tzinfo) -> str:
    """Return the value of a `date` input, or "" if there is no day that it can show."""
    return datetime_value(at_ms, zone).partition("T")[0]


def last_day_value(end_ms: int | None, zone: tzinfo) -> str:
    """Return the last day before a deadline, like `date_value`."""
    return date_value(end_ms and end_ms - 1, zone)
