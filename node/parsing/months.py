"""Months of the calendar, which have no fixed length: how many, and which day comes after them."""

from __future__ import annotations

from calendar import monthrange
from typing import TYPE_CHECKING, Final

from passby.node.parsing.amount_words import NUMBERS
from passby.node.parsing.calendar_words import LENGTHS

if TYPE_CHECKING:
    from datetime import datetime

MONTH_S: Final = 2_629_746
"""The mean month. Who says so many seconds, or twice as many, means months of the calendar."""


def months_said(plain: str) -> int:
    """Return how many months "3 months" or "a year" are; 0 for any other length."""
    count, _, unit = plain.partition(" ")
    number = int(count) if count.isdecimal() else NUMBERS.get(count, 0)
    size = {"months": 1, "years": 12}.get(LENGTHS.get(unit, ""), 0)
    return int(number * size) if number * size % 1 == 0 else 0


def months_in(span_s: int) -> int:
    """Return for how many months a number of seconds stands; 0 if it is just seconds."""
    return 0 if span_s % MONTH_S else span_s // MONTH_S


def months_later(at: datetime, months: int, day: int = 0) -> datetime:
    """Return the same hour so many months later.

    Args:
        at: from when to count.
        months: how many.
        day: of the month, if not that of `at`; a month that is shorter ends before.
    """
    years, month = divmod(at.month - 1 + months, 12)
    year = at.year + years
    last = monthrange(year, month + 1)[1]
    return at.replace(year=year, month=month + 1, day=min(day or at.day, last))
