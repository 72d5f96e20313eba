"""Formats days, times and pickups for the CLI, the web app and notifications."""

from __future__ import annotations

import calendar
from collections.abc import Sequence
from datetime import datetime, tzinfo
from typing import Final

from passby.node.parsing.display_formatting import clock
from passby.protocol.i18n import gettext as _

WORKDAYS: Final = (0, 1, 2, 3, 4)
WEEKEND: Final = (5, 6)
EVERY_DAY: Final = (*WORKDAYS, *WEEKEND)
_PASSING_STEP_MS: Final = 5 * 60_000
"""Precision of a displayed passing time, which is only an estimate."""


def weekday_name(weekday: int) -> str:
    """Return the translated name of a weekday. Monday is 0."""
    return _(calendar.day_name[weekday])


def days_text(weekdays: Sequence[int]) -> str:
    """Format a set of weekdays, such as "Monday to Friday" or "Tuesday, Thursday"."""
    days = sorted(weekdays)
    if len(days) == len(EVERY_DAY):
        return _("every day")
    if len(days) > 2 and days == list(range(days[0], days[-1] + 1)):
        return _("{first} to {last}", first=weekday_name(days[0]), last=weekday_name(days[-1]))
    return ", ".join(map(weekday_name, days))


def minute_text(minute: int) -> str:
    """Format minutes after midnight as "07:30"."""
    return f"{minute // 60:02}:{minute % 60:02}"


def schedule_text(weekdays: Sequence[int], depart_minute: int, return_minute: int | None) -> str:
    """Format a route's schedule, such as "Monday to Friday at 07:30, back at 17:15"."""
    days, depart = days_text(weekdays), minute_text(depart_minute)
    if return_minute is None:
        return _("{days} at {depart}, one way", days=days, depart=depart)
    back = minute_text(return_minute)
    if return_minute <= depart_minute:
        back = _("{time} the next day", time=back)
    return _("{days} at {depart}, back at {back}", days=days, depart=depart, back=back)


def passing_text(at_ms: int, zone: tzinfo) -> str:
    """Format a passing time as "Monday 28 December at about 17:40".

    The text never says "today", because notifications and messages may be read on another day.
    """
    rounded_ms = round(at_ms / _PASSING_STEP_MS) * _PASSING_STEP_MS
    at = datetime.fromtimestamp(rounded_ms / 1000, zone)
    return _("{day} at about {time}", day=day_text(at), time=clock(at))


def day_text(at: datetime) -> str:
    """Format a date as "Monday 28 December"."""
    return _(
        "{weekday} {day} {month}",
        weekday=weekday_name(at.weekday()),
        day=at.day,
        month=_(f"{at:%B}"),
    )


def detours_note(source: str) -> str:
    """Explain where a route's detours come from, given the `detours` field of its JSON."""
    return {
        "roads": _("Roads and detours: © OpenStreetMap contributors"),
        "pending": _("Working out the detours on the road map…"),
        "off_map": _("The road map doesn't cover this route, so detours are only estimates."),
        "estimate": _("There's no road map, so detours are estimated from straight lines."),
    }[source]


def detour_text(detour_s: int, *, is_estimate: bool = False) -> str:
    """Format a detour, rounded up to whole minutes. Even a stop at the roadside takes one."""
    minutes = max(1, -(-detour_s // 60))
    if is_estimate:
        return _("estimated {minutes} min detour", minutes=minutes)
    return _("{minutes} min detour", minutes=minutes)
