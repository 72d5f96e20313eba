"""Parse dates, such as "friday", "24 December" and "this weekend"."""

from __future__ import annotations

import re
from collections.abc import Iterable
from datetime import date, timedelta
from typing import Final, NamedTuple

from passby.node.parsing.ambiguity import AmbiguousInput
from passby.node.parsing.calendar_words import (
    DAYS_ON,
    HOLIDAYS,
    MONTH,
    MONTHS,
    NEXT,
    THIS,
    WEEKDAYS,
    WEEKENDS,
    WEEKS,
)
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_DAY: Final = timedelta(days=1)
_WEEK: Final = timedelta(days=7)
_NUMERIC_DATE: Final = re.compile(
    r"([0-9]{1,2})(?P<mark>[-/.])([0-9]{1,2})(?:(?P=mark)([0-9]{4}|[0-9]{2})?)?"
)
_YEAR_FIRST: Final = re.compile(
    r"(?P<year>[0-9]{4})([-/.])(?P<month>[0-9]{1,2})\2(?P<day>[0-9]{1,2})"
)
_CJK_DATE: Final = re.compile(
    r"(?:(?P<year>\d{4})[年년])?(?P<month>\d\d?)[月월](?P<day>\d\d?)[日일]"
)
_ORDINAL: Final = re.compile(r"([0-9]{1,2})(?:st|nd|rd|th|er|e|\.|ten)?")


_SHORT: Final = 2
"""Month abbreviations of at most this many letters are too ambiguous to match after "end of"."""
_LONG_DAYS: Final = "|".join(
    sorted(day for day in WEEKDAYS if day.endswith(("tag", "woch", "dag", "abend")))
)
_COMPOUND: Final = re.compile(
    rf"\b({_LONG_DAYS})(morgen|vormittag|mittag|nachmittag|abend|nacht|ochtend|middag|avond)\b",
    re.IGNORECASE,
)


_MONTH_END: Final = re.compile(
    r"(?<!\w)(?:the end of|end of|ende|eind|fin de|fin|finales de|fines de)\s"
    rf"({'|'.join(sorted((name for name in MONTHS if len(name) > _SHORT), reverse=True))})(?!\w)",
    re.IGNORECASE,
)


def normalise_day_phrases(text: str) -> str:
    """Normalise date phrases in `text` so that the date grammar can parse them.

    Splits compounds such as "Freitagabend" into two words, and rewrites "the end of January" as "31
    January".
    """
    text = _COMPOUND.sub(r"\1 \2", text)
    return _MONTH_END.sub(
        lambda match: f"{_LAST_DAYS[MONTHS[match[1].casefold()]]} {match[1]}", text
    )


_LAST_DAYS: Final = (0, 31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31)
"""Last day of each month, indexed from 1. "The end of February" ignores the leap day."""


class Days(NamedTuple):
    """An inclusive range of dates.

    `today` is set if the phrase names today's weekday. The range is then a week ahead, but the user
    may have meant today.
    """

    first: date
    last: date
    today: date | None = None


def read_days(text: str, today: date, *, month_first: bool | None = None) -> Days | None:
    """Parse a lower-case date phrase into a range of days, or return None if it is not one.

    Raises:
        AmbiguousInput: the phrase is ambiguous. This applies to "12/11/2026" if `month_first` is
            None and both dates or neither are still to come, and to "next friday" if this week's
            Friday is still to come.
        UsageError: the weekday does not match the date, as in "monday 25 December" when that is a
            Friday.
        ValueError: an ISO date or a date with a month name does not exist, such as "31 february".
    """
    if year_first := _YEAR_FIRST.fullmatch(text) or _CJK_DATE.fullmatch(text):
        month, day = int(year_first["month"]), int(year_first["day"])
        year = year_first["year"]
        return _single_day(
            date(int(year), month, day) if year else _next_occurrence(today, month, day)
        )
    if text in DAYS_ON:
        return _single_day(today + _DAY * DAYS_ON[text])
    if text in ("day after tomorrow", "pasado mañana"):
        return _single_day(today + 2 * _DAY)
    if text in HOLIDAYS:
        return _single_day(_next_occurrence(today, *HOLIDAYS[text]))
    if text in ("christmas eve", "new year's eve"):
        return _single_day(_next_occurrence(today, 12, 24 if text[0] == "c" else 31))
    numeric = _NUMERIC_DATE.fullmatch(text)
    if numeric:
        return _parse_numeric_date(numeric, today, month_first=month_first)
    first, _, rest = text.partition(" ")
    first = first.rstrip(".,")
    if first in WEEKDAYS and (not rest or re.search("[0-9]", rest)):
        coming = today + _DAY * ((WEEKDAYS[first] - today.weekday() - 1) % 7 + 1)
        if not rest:
            return Days(coming, coming, today if coming - today == _WEEK else None)
        return _check_weekday(
            WEEKDAYS[first], read_days(rest, today, month_first=month_first), text
        )
    return _parse_relative(text, today) or _parse_named_month(text, today)


def month_first_of(texts: Iterable[str]) -> bool | None:
    """Infer from sample dates whether the month comes first, as in 12/24/2026.

    Returns None if no sample shows the order, or if the samples contradict each other.
    """
    orders = set()
    for text in texts:
        match = re.match(r"\s*([0-9]{1,2})([-/.])([0-9]{1,2})\2[0-9]", text)
        if match and max(int(match[1]), int(match[3])) > _MONTHS:
            orders.add(int(match[3]) > _MONTHS)
    return orders.pop() if len(orders) == 1 else None


_MONTHS: Final = 12


def _single_day(day: date) -> Days:
    return Days(day, day)


def _next_occurrence(today: date, month: int, day: int) -> date:
    """Return the next date with this month and day, which may be today.

    Raises:
        ValueError: the date does not exist, such as 31 February.
    """
    for year in range(today.year, today.year + 9):
        try:
            candidate = date(year, month, day)
        except ValueError:
            if (month, day) != (2, 29):
                raise
            continue
        if candidate >= today:
            return candidate
    raise ValueError("no such day")


def _check_weekday(weekday: int, days: Days | None, text: str) -> Days | None:
    if days is None or days.first != days.last:
        return None
    if days.first.weekday() != weekday:
        raise UsageError(
            _(
                'the weekday in "{text}" is wrong: {first} is a {first:%A}',
                text=text,
                first=days.first,
            ),
            "correct the weekday or the date",
        )
    return days


def _parse_numeric_date(
    match: re.Match[str], today: date, *, month_first: bool | None
) -> Days | None:
    """Resolve a numeric date such as "24/12/2026", "24.12." or "12-24".

    Returns None if the date is invalid or looks like a time of day. Raises `AmbiguousInput` if the
    order of day and month cannot be decided.
    """
    first, second, separator = int(match[1]), int(match[3]), match["mark"]
    year = int(match[4]) + (2000 if len(match[4]) == 2 else 0) if match[4] else None
    if year is None and _looks_like_time(match):
        return None
    candidates = []
    for day, month in ((first, second), (second, first)):
        try:
            candidates.append(
                date(year, month, day) if year else _next_occurrence(today, month, day)
            )
        except ValueError:
            continue
    if not candidates:
        return None
    if len(set(candidates)) == 1:
        return _single_day(candidates[0])
    if month_first is not None or separator != "/":
        return _single_day(candidates[1 if month_first and separator != "." else 0])
    upcoming = [day for day in candidates if day >= today]
    if len(upcoming) == 1:
        return _single_day(upcoming[0])
    raise AmbiguousInput(match[0], (_format_date(candidates[0]), _format_date(candidates[1])))


def _format_date(day: date) -> str:
    """Format a date unambiguously, such as "12 November 2026"."""
    return f"{day.day} {day:%B} {day.year}"


def _looks_like_time(match: re.Match[str]) -> bool:
    """Return whether two numbers are a time ("18.30", "18-20") rather than a date ("18.12")."""
    if match["mark"] == "-":
        return int(match[1]) < 24
    minutes = match[3]
    return match[0].count(".") == 1 and len(minutes) == 2 and int(minutes) % 5 == 0


def _parse_relative(text: str, today: date) -> Days | None:
    """Parse a relative date such as "this weekend", "next week" or "next friday", if any."""
    qualifier, _, noun = text.rpartition(" ")
    monday = today - _DAY * today.weekday()
    is_next = qualifier in NEXT
    if qualifier and not is_next and qualifier not in THIS:
        return None
    if noun in WEEKENDS:
        saturday = monday + 5 * _DAY + _WEEK * is_next
        return Days(max(saturday, today), saturday + _DAY)
    if noun in WEEKS and qualifier:
        return (
            Days(monday + _WEEK, monday + 13 * _DAY) if is_next else Days(today, monday + 6 * _DAY)
        )
    if noun in MONTH and qualifier:
        first = today.replace(day=1)
        if is_next:
            first = (first + 31 * _DAY).replace(day=1)
        return Days(max(first, today), (first + 31 * _DAY).replace(day=1) - _DAY)
    if noun not in WEEKDAYS or not qualifier:
        return None
    coming = today + _DAY * ((WEEKDAYS[noun] - today.weekday() - 1) % 7 + 1)
    if is_next and coming < monday + _WEEK:
        raise AmbiguousInput(text, (_format_date(coming), _format_date(coming + _WEEK)))
    return _single_day(coming)


def _parse_named_month(text: str, today: date) -> Days | None:
    """Parse a date with a month name, such as "24. Dezember 2026" or "December 24th".

    Returns None if the text has another form.
    """
    tokens = [word.strip(",") for word in text.split() if word not in ("of", "the", "de")]
    year = None
    if len(tokens) == 3 and re.fullmatch("[0-9]{4}", tokens[2]):
        year = int(tokens.pop())
    if len(tokens) != 2:
        return None
    name, number = tokens if tokens[0].rstrip(".") in MONTHS else reversed(tokens)
    day, month = _ORDINAL.fullmatch(number), MONTHS.get(name.rstrip("."))
    if day is None or month is None:
        return None
    return _single_day(
        date(year, month, int(day[1])) if year else _next_occurrence(today, month, int(day[1]))
    )
