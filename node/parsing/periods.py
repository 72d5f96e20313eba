"""Parse reporting periods such as "this year", "last month", "march" or "2026"."""

from __future__ import annotations

import re
from datetime import date, datetime, time, timedelta, tzinfo
from typing import Final, NamedTuple

from passby.node.parsing.calendar_words import MONTHS, WEEKDAYS
from passby.node.parsing.limits import TYPED_MAX
from passby.node.parsing.numbers import shown
from passby.node.parsing.table_loader import lines_of, tables
from passby.node.parsing.times import from_ms, to_ms
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded

_TABLES: Final = tables(__file__)

_ALL: Final = frozenset({"", "all", "ever", "always", "all time", "everything"})
_IN_ENGLISH: Final = {
    said: english
    for english, others in lines_of(_TABLES["in_english"]).items()
    for said in others.split(" | ")
}
_DAY: Final = timedelta(days=1)
_FIRST: Final = date(1970, 1, 1)
_LAST_DAYS: Final = re.compile(r"(?:the )?last ([0-9]{1,4}) (day|week|month|year)s?")
_BETWEEN: Final = (" to ", " until ", " till ", " - ", " – ", "..", "/")
"""Separators between the start and the end of a date range."""
_SLASHED: Final = re.compile(r"[0-9]{1,2}/[0-9]{4}")


class Period(NamedTuple):
    """A half-open time range in Unix milliseconds: includes `from_ms`, excludes `until_ms`."""

    from_ms: int
    until_ms: int


def parse_period(text: str, now_ms: int, tz: tzinfo) -> Period:
    """Parse a period of whole days, using the calendar of the time zone `tz`.

    Accepts forms such as "today", "this week", "last month", "last 30 days", "2026", "march",
    "march 2025", "2026-03", "2026-03-14", "since march", "since sunday", "january to march" and
    "all". A weekday, or a month without a year, means the most recent one that has begun.

    Raises:
        UsageError: the text is not a valid period.
    """
    plain = " ".join(text.casefold().replace(",", " ").split())
    plain = _IN_ENGLISH.get(folded(plain).removeprefix("in "), plain)
    found = None
    if len(text) <= TYPED_MAX:
        try:
            found = _days(plain, from_ms(now_ms, tz).date())
        except (OverflowError, ValueError):
            found = None
    if found is None or found[1] <= found[0] or found[0] < _FIRST:
        raise UsageError(
            _("“{text}” is no day, month or year that passby can read.", text=shown(text)),
            'Write it like "this year", "last month", "march", "2026" or "january to march".',
        )
    start, end = (to_ms(datetime.combine(day, time(), tz)) for day in found)
    return Period(max(start, 0), end)


def _days(plain: str, today: date) -> tuple[date, date] | None:
    """Parse a period into its first day and the day after its last, or return None."""
    if plain in _ALL:
        return _FIRST, today + _DAY
    if plain.startswith("since "):
        since = _days(plain.removeprefix("since "), today)
        return None if since is None else (since[0], today + _DAY)
    between = next((each for each in _BETWEEN if each in plain), None)
    if between is not None and not _SLASHED.fullmatch(plain):
        first, _, last = plain.removeprefix("from ").partition(between)
        return _from_to(first.strip(), last.strip(), today)
    return _counted(plain, today) or _named(plain, today)


def _from_to(first: str, last: str, today: date) -> tuple[date, date] | None:
    end = _days(last, today)
    if end is None:
        return None
    # Resolve the start relative to the end, so that "november to january" begins in the previous
    # year.
    start = _days(first, min(end[1] - _DAY, today))
    return None if start is None else (start[0], end[1])


def _counted(plain: str, today: date) -> tuple[date, date] | None:
    """Parse a period that ends today, such as "last 30 days", or return None."""
    found = _LAST_DAYS.fullmatch(plain)
    if found is None:
        return None
    count = int(found[1])
    match found[2]:
        case "day":
            start = today - _DAY * (count - 1)
        case "week":
            start = today - _DAY * (7 * count - 1)
        case unit:
            months = today.year * 12 + today.month - 1 - count * (12 if unit == "year" else 1)
            first = date(months // 12, months % 12 + 1, 1)
            start = first + _DAY * today.day
    return start, today + _DAY


def _named(plain: str, today: date) -> tuple[date, date] | None:
    monday = today - _DAY * today.weekday()
    this_month = today.replace(day=1)
    match plain:
        case "today":
            return today, today + _DAY
        case "yesterday":
            return today - _DAY, today
        case "this week" | "week":
            return monday, monday + 7 * _DAY
        case "last week":
            return monday - 7 * _DAY, monday
        case "this month" | "month":
            return this_month, _next_month(this_month)
        case "last month":
            return (this_month - _DAY).replace(day=1), this_month
        case "this year" | "year":
            return _year(today.year)
        case "last year":
            return _year(today.year - 1)
        case _:
            return _dated(plain, today)


def _dated(plain: str, today: date) -> tuple[date, date] | None:
    """Parse a year, month, date or weekday into a half-open range of dates, or return None."""
    if (weekday := WEEKDAYS.get(plain.removeprefix("last "))) is not None and plain[2:]:
        day = today - _DAY * ((today.weekday() - weekday) % 7)
        return day, day + _DAY
    if re.fullmatch(r"[0-9]{4}", plain):
        return _year(int(plain))
    if re.fullmatch(r"[0-9]{4}-[0-9]{2}-[0-9]{2}", plain):
        day = date.fromisoformat(plain)
        return day, day + _DAY
    if told := re.fullmatch(r"([0-9]{1,2})(?:\.|st|nd|rd|th)? (?:of )?([^\W\d_].*)", plain):
        if (month_of := _dated(told[2], today)) is None or (month_of[1] - month_of[0]).days < 28:
            return None
        day = month_of[0].replace(day=int(told[1]))
        if day > today and not told[2][-1].isdecimal():
            day = day.replace(year=day.year - 1)
        return day, day + _DAY
    if numbered := re.fullmatch(r"([0-9]{4})-([0-9]{1,2})|([0-9]{1,2})/([0-9]{4})", plain):
        year, month = int(numbered[1] or numbered[4]), int(numbered[2] or numbered[3])
    elif worded := re.fullmatch(r"([^\W\d_]{3,})\.?(?: ([0-9]{4}))?", plain):
        month = next((at for word, at in MONTHS.items() if word.startswith(worded[1])), 0)
        if not month:
            return None
        year = int(worded[2]) if worded[2] else today.year - (month > today.month)
    else:
        return None
    start = date(year, month, 1)
    return start, _next_month(start)


def _year(year: int) -> tuple[date, date]:
    return date(year, 1, 1), date(year + 1, 1, 1)


def _next_month(first: date) -> date:
    return (first + 31 * _DAY).replace(day=1)
