"""Parse reporting periods such as "this year", "last month", "march" or "2026"."""

from __future__ import annotations

import re
from datetime import date, datetime, time, timedelta, tzinfo
from typing import Final, NamedTuple

from passby.node.parsing.calendar_words import MONTHS, WEEKDAYS
from passby.node.parsing.limits import TYPED_MAX
from passby.node.parsing.numbers import shown
from passby.node.parsing.times import from_ms, to_ms
from passby.node.parsing.word_table_loader import lines_of, tables
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded

_TABLES: Final = tables(__file__)

_ALL_TIME: Final = frozenset({"", "all", "ever", "always", "all time", "everything"})
_IN_ENGLISH: Final = {
    said: english
    for english, others in lines_of(_TABLES["in_english"]).items()
    for said in others.split(" | ")
}
_DAY: Final = timedelta(days=1)
_EPOCH_DATE: Final = date(1970, 1, 1)
_LAST_N_UNITS: Final = re.compile(r"(?:the )?last ([0-9]{1,4}) (day|week|month|year)s?")
_RANGE_SEPARATORS: Final = (" to ", " until ", " till ", " - ", " – ", "..", "/")
"""Separators between the start and the end of a date range."""
_MONTH_SLASH_YEAR: Final = re.compile(r"[0-9]{1,2}/[0-9]{4}")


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
    normalised = " ".join(text.casefold().replace(",", " ").split())
    normalised = _IN_ENGLISH.get(folded(normalised).removeprefix("in "), normalised)
    bounds = None
    if len(text) <= TYPED_MAX:
        try:
            bounds = _parse_bounds(normalised, from_ms(now_ms, tz).date())
        except (OverflowError, ValueError):
            bounds = None
    if bounds is None or bounds[1] <= bounds[0] or bounds[0] < _EPOCH_DATE:
        raise UsageError(
            _("“{text}” is not a valid day, month or year.", text=shown(text)),
            'Use a format like "this year", "last month", "march", "2026" or "january to march".',
        )
    start, end = (to_ms(datetime.combine(day, time(), tz)) for day in bounds)
    return Period(max(start, 0), end)


def _parse_bounds(plain: str, today: date) -> tuple[date, date] | None:
    """Parse a period into its first day and the day after its last, or return None."""
    if plain in _ALL_TIME:
        return _EPOCH_DATE, today + _DAY
    if plain.startswith("since "):
        since = _parse_bounds(plain.removeprefix("since "), today)
        return None if since is None else (since[0], today + _DAY)
    separator = next((candidate for candidate in _RANGE_SEPARATORS if candidate in plain), None)
    if separator is not None and not _MONTH_SLASH_YEAR.fullmatch(plain):
        first, _, last = plain.removeprefix("from ").partition(separator)
        return _parse_range(first.strip(), last.strip(), today)
    return _parse_last_n(plain, today) or _parse_relative(plain, today)


def _parse_range(first: str, last: str, today: date) -> tuple[date, date] | None:
    end = _parse_bounds(last, today)
    if end is None:
        return None
    # Resolve the start relative to the end, so that "november to january" begins in the previous
    # year.
    start = _parse_bounds(first, min(end[1] - _DAY, today))
    return None if start is None else (start[0], end[1])


def _parse_last_n(plain: str, today: date) -> tuple[date, date] | None:
    """Parse a period that ends today, such as "last 30 days", or return None."""
    match = _LAST_N_UNITS.fullmatch(plain)
    if match is None:
        return None
    count = int(match[1])
    match match[2]:
        case "day":
            start = today - _DAY * (count - 1)
        case "week":
            start = today - _DAY * (7 * count - 1)
        case unit:
            months = today.year * 12 + today.month - 1 - count * (12 if unit == "year" else 1)
            month_start = date(months // 12, months % 12 + 1, 1)
            start = month_start + _DAY * today.day
    return start, today + _DAY


def _parse_relative(plain: str, today: date) -> tuple[date, date] | None:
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
            return _year_bounds(today.year)
        case "last year":
            return _year_bounds(today.year - 1)
        case _:
            return _parse_absolute(plain, today)


def _parse_absolute(plain: str, today: date) -> tuple[date, date] | None:
    """Parse a year, month, date or weekday into a half-open range of dates, or return None."""
    if (weekday := WEEKDAYS.get(plain.removeprefix("last "))) is not None and plain[2:]:
        day = today - _DAY * ((today.weekday() - weekday) % 7)
        return day, day + _DAY
    if re.fullmatch(r"[0-9]{4}", plain):
        return _year_bounds(int(plain))
    if re.fullmatch(r"[0-9]{4}-[0-9]{2}-[0-9]{2}", plain):
        day = date.fromisoformat(plain)
        return day, day + _DAY
    if day_match := re.fullmatch(r"([0-9]{1,2})(?:\.|st|nd|rd|th)? (?:of )?([^\W\d_].*)", plain):
        if (month_bounds := _parse_absolute(day_match[2], today)) is None or (
            month_bounds[1] - month_bounds[0]
        ).days < 28:
            return None
        day = month_bounds[0].replace(day=int(day_match[1]))
        if day > today and not day_match[2][-1].isdecimal():
            day = day.replace(year=day.year - 1)
        return day, day + _DAY
    if numeric_month := re.fullmatch(r"([0-9]{4})-([0-9]{1,2})|([0-9]{1,2})/([0-9]{4})", plain):
        year, month = (
            int(numeric_month[1] or numeric_month[4]),
            int(numeric_month[2] or numeric_month[3]),
        )
    elif named_month := re.fullmatch(r"([^\W\d_]{3,})\.?(?: ([0-9]{4}))?", plain):
        month = next(
            (number for word, number in MONTHS.items() if word.startswith(named_month[1])), 0
        )
        if not month:
            return None
        year = int(named_month[2]) if named_month[2] else today.year - (month > today.month)
    else:
        return None
    start = date(year, month, 1)
    return start, _next_month(start)


def _year_bounds(year: int) -> tuple[date, date]:
    return date(year, 1, 1), date(year + 1, 1, 1)


def _next_month(first: date) -> date:
    return (first + 31 * _DAY).replace(day=1)
