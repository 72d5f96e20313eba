"""Parse dates ("friday", "24 December", "this weekend") and times of day ("half past seven")."""

from __future__ import annotations

import re
from collections.abc import Iterable
from datetime import date, time, timedelta
from typing import Final, NamedTuple

from passby.node.parsing.ambiguity import TwoReadings
from passby.node.parsing.amount_words import NUMBERS
from passby.node.parsing.calendar_words import (
    DAYS_ON,
    HOLIDAYS,
    MONTH,
    MONTHS,
    NEXT,
    OCLOCK,
    THIS,
    WEEKDAYS,
    WEEKENDS,
    WEEKS,
)
from passby.node.parsing.table_loader import meanings_of, words
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_DAY: Final = timedelta(days=1)
_WEEK: Final = timedelta(days=7)
_NUMBERS: Final = re.compile(
    r"([0-9]{1,2})(?P<mark>[-/.])([0-9]{1,2})(?:(?P=mark)([0-9]{4}|[0-9]{2})?)?"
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


def apart(text: str) -> str:
    """Normalise date phrases in `text` so that the date grammar can parse them.

    Splits compounds such as "Freitagabend" into two words, and rewrites "the end of January" as "31
    January".
    """
    text = _COMPOUND.sub(r"\1 \2", text)
    return _MONTH_END.sub(
        lambda found: f"{_LAST_DAYS[MONTHS[found[1].casefold()]]} {found[1]}", text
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
        TwoReadings: the phrase is ambiguous. This applies to "12/11/2026" if `month_first` is None
            and both dates or neither are still to come, and to "next friday" if this week's Friday
            is still to come.
        UsageError: the weekday does not match the date, as in "monday 25 December" when that is a
            Friday.
    """
    if re.fullmatch(r"[0-9]{4}-[0-9]{2}-[0-9]{2}", text):
        return _one(date.fromisoformat(text))
    if text in DAYS_ON:
        return _one(today + _DAY * DAYS_ON[text])
    if text in ("day after tomorrow", "pasado mañana"):
        return _one(today + 2 * _DAY)
    if text in HOLIDAYS:
        return _one(_coming(today, *HOLIDAYS[text]))
    if text in ("christmas eve", "new year's eve"):
        return _one(_coming(today, 12, 24 if text[0] == "c" else 31))
    numbers = _NUMBERS.fullmatch(text)
    if numbers:
        return _from_numbers(numbers, today, month_first=month_first)
    first, _, rest = text.partition(" ")
    first = first.rstrip(".,")
    if first in WEEKDAYS and (not rest or re.search("[0-9]", rest)):
        coming = today + _DAY * ((WEEKDAYS[first] - today.weekday() - 1) % 7 + 1)
        if not rest:
            return Days(coming, coming, today if coming - today == _WEEK else None)
        return _checked(WEEKDAYS[first], read_days(rest, today, month_first=month_first), text)
    return _around(text, today) or _with_month(text, today)


def month_first_of(texts: Iterable[str]) -> bool | None:
    """Infer from sample dates whether the month comes first, as in 12/24/2026.

    Returns None if no sample shows the order, or if the samples contradict each other.
    """
    found = set()
    for text in texts:
        date = re.match(r"\s*([0-9]{1,2})([-/.])([0-9]{1,2})\2[0-9]", text)
        if date and max(int(date[1]), int(date[3])) > _MONTHS:
            found.add(int(date[3]) > _MONTHS)
    return found.pop() if len(found) == 1 else None


_MONTHS: Final = 12


def _one(day: date) -> Days:
    return Days(day, day)


def _coming(today: date, month: int, day: int) -> date:
    """Return the next date with this month and day, which may be today.

    Raises:
        ValueError: the date does not exist, such as 31 February.
    """
    for year in range(today.year, today.year + 9):
        try:
            found = date(year, month, day)
        except ValueError:
            if (month, day) != (2, 29):
                raise
            continue
        if found >= today:
            return found
    raise ValueError("no such day")


def _checked(weekday: int, found: Days | None, text: str) -> Days | None:
    if found is None or found.first != found.last:
        return None
    if found.first.weekday() != weekday:
        raise UsageError(
            _('"{text}" is a {first:%A}: {first}', text=text, first=found.first),
            "correct the weekday or the date",
        )
    return found


def _from_numbers(found: re.Match[str], today: date, *, month_first: bool | None) -> Days | None:
    """Resolve a numeric date such as "24/12/2026", "24.12." or "12-24".

    Returns None if the date is invalid or looks like a time of day. Raises `TwoReadings` if the
    order of day and month cannot be decided.
    """
    one, other, mark = int(found[1]), int(found[3]), found["mark"]
    year = int(found[4]) + (2000 if len(found[4]) == 2 else 0) if found[4] else None
    if year is None and _is_hour(found):
        return None
    readings = []
    for day, month in ((one, other), (other, one)):
        try:
            readings.append(date(year, month, day) if year else _coming(today, month, day))
        except ValueError:
            continue
    if not readings:
        return None
    if len(set(readings)) == 1:
        return _one(readings[0])
    if month_first is not None or mark != "/":
        return _one(readings[1 if month_first and mark != "." else 0])
    to_come = [day for day in readings if day >= today]
    if len(to_come) == 1:
        return _one(to_come[0])
    raise TwoReadings(found[0], (_said(readings[0]), _said(readings[1])))


def _said(day: date) -> str:
    """Format a date unambiguously, such as "12 November 2026"."""
    return f"{day.day} {day:%B} {day.year}"


def _is_hour(found: re.Match[str]) -> bool:
    """Return whether two numbers are a time ("18.30", "18-20") rather than a date ("18.12")."""
    if found["mark"] == "-":
        return int(found[1]) < 24
    minutes = found[3]
    return found[0].count(".") == 1 and len(minutes) == 2 and int(minutes) % 5 == 0


def _around(text: str, today: date) -> Days | None:
    """Parse a relative date such as "this weekend", "next week" or "next friday", or return None."""
    which, _, what = text.rpartition(" ")
    monday = today - _DAY * today.weekday()
    is_next = which in NEXT
    if which and not is_next and which not in THIS:
        return None
    if what in WEEKENDS:
        saturday = monday + 5 * _DAY + _WEEK * is_next
        return Days(max(saturday, today), saturday + _DAY)
    if what in WEEKS and which:
        return (
            Days(monday + _WEEK, monday + 13 * _DAY) if is_next else Days(today, monday + 6 * _DAY)
        )
    if what in MONTH and which:
        first = today.replace(day=1)
        if is_next:
            first = (first + 31 * _DAY).replace(day=1)
        return Days(max(first, today), (first + 31 * _DAY).replace(day=1) - _DAY)
    if what not in WEEKDAYS or not which:
        return None
    coming = today + _DAY * ((WEEKDAYS[what] - today.weekday() - 1) % 7 + 1)
    if is_next and coming < monday + _WEEK:
        raise TwoReadings(text, (_said(coming), _said(coming + _WEEK)))
    return _one(coming)


def _with_month(text: str, today: date) -> Days | None:
    """Parse a date with a month name, such as "24. Dezember 2026" or "December 24th".

    Returns None if the text has another form.
    """
    found = [word.strip(",") for word in text.split() if word not in ("of", "the", "de")]
    year = None
    if len(found) == 3 and re.fullmatch("[0-9]{4}", found[2]):
        year = int(found.pop())
    if len(found) != 2:
        return None
    name, number = found if found[0].rstrip(".") in MONTHS else reversed(found)
    day, month = _ORDINAL.fullmatch(number), MONTHS.get(name.rstrip("."))
    if day is None or month is None:
        return None
    return _one(date(year, month, int(day[1])) if year else _coming(today, month, int(day[1])))


# Parsing of times of day: "18:00", "18.00", "6pm", "half past seven", "halb acht".


class Clock(NamedTuple):
    """A parsed time of day, with flags for deciding between a.m. and p.m.

    Args:
        at: the time, with any "am" or "pm" already applied.
        may_be_later: the time could also mean twelve hours later, as with "seven".
        is_half: the text included "am" or "pm".
        is_exact: the text marks 24-hour time with a suffix after the digits, as in "7 Uhr" or "7h".
    """

    at: time
    may_be_later: bool = False
    is_half: bool = False
    is_exact: bool = False

    def later(self) -> Clock:
        """Return the p.m. version of an ambiguous morning time, or this time unchanged."""
        if not self.may_be_later or self.at.hour >= _HALF:
            return self
        return Clock(self.at.replace(hour=self.at.hour + _HALF))

    def in_evening(self) -> Clock:
        """Return the time as meant in an afternoon or evening context: 10:45 becomes 22:45.

        A time with an explicit "am" or "pm" is unchanged.
        """
        is_open = not self.is_half and 1 <= self.at.hour < _HALF
        return self._replace(may_be_later=True).later() if is_open else self


_HALF: Final = 12
_DIGITS: Final = re.compile(
    r"([0-9]{1,2})(?:(?:[:.h]|\s?uhr\s|\s?h\s)([0-9]{2}))?(?::([0-9]{2})(?:\.[0-9]+)?)?"
    r"\s*([ap]\.?m\.?|[ap](?![a-z]))?"
)
_ENGLISH: Final = words("one two three four five six seven eight nine ten eleven twelve")
_MINUTES: Final = {
    word: int(minutes)
    for word, minutes in meanings_of("""
        15: quarter viertel kwart
        30: half
        5: five fünf vijf
        10: ten zehn tien
        20: twenty zwanzig twintig
    """).items()
}
_PAST: Final = words("past after nach over")
_BEFORE: Final = words("to before vor voor")


def read_clock(text: str) -> Clock | None:
    """Parse a lower-case time of day such as "6pm" or "halb acht", or return None."""
    found = text.split()
    is_exact = len(found) > 1 and found[-1] in OCLOCK and not found[-1].startswith("o")
    if len(found) > 1 and found[-1] in OCLOCK:
        found = found[:-1]
    plain = " ".join(found)
    digits = _DIGITS.fullmatch(plain) or _DIGITS.fullmatch(plain.removesuffix("h"))
    if digits:
        clock = _from_digits(digits)
        return clock and clock._replace(is_exact=is_exact or plain.endswith("h"))
    hour = _hour(found[-1]) if found else None
    if hour is None:
        return None
    match found[:-1]:
        case []:
            return Clock(time(hour % 24), may_be_later=True)
        case ["halb" | "half" as half]:  # in German and Dutch, half an hour before
            is_before = half == "halb" or found[-1] not in _ENGLISH
            return _shifted(hour, -30 if is_before else 30)
        case [minutes, joining] | ["a", minutes, joining] if joining in _PAST | _BEFORE:
            is_past = joining in _PAST and re.fullmatch("[1-5]?[05]", minutes)
            few = int(minutes) if is_past else _MINUTES.get(minutes)
            return _shifted(hour, few if joining in _PAST else -few) if few else None
    return None


def _hour(word: str) -> int | None:
    if word.isdecimal() and len(word) <= 2:
        return int(word) if int(word) < 24 else None
    number = NUMBERS.get(word)
    is_hour = number is not None and number.denominator == 1 and 1 <= number <= _HALF
    return int(number) if number is not None and is_hour and word not in ("a", "an") else None


def _shifted(hour: int, minutes: int) -> Clock:
    total = (hour * 60 + minutes) % (24 * 60)
    return Clock(time(total // 60, total % 60), may_be_later=True)


def _from_digits(found: re.Match[str]) -> Clock | None:
    hour, half = int(found[1]), found[4]
    if half:
        if not 1 <= hour <= _HALF:
            return None
        hour = hour % _HALF + _HALF * half.startswith("p")
    if hour == 24 and not int(found[2] or 0):
        return Clock(time.max)  # 24:00 is the end of this day, not the start of the next
    if hour > 23 or int(found[2] or 0) > 59 or int(found[3] or 0) > 59:
        return None
    is_open = not half and found[2] is None and 1 <= hour <= _HALF
    return Clock(time(hour, int(found[2] or 0), int(found[3] or 0)), is_open, bool(half))
