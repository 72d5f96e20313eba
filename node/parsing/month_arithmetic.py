"""Calendar-month arithmetic, for durations such as "3 months" that have no fixed length."""

from __future__ import annotations

from calendar import monthrange
from typing import TYPE_CHECKING, Final

from passby.node.parsing.amount_words import NUMBERS
from passby.node.parsing.calendar_words import LENGTHS

if TYPE_CHECKING:
    from datetime import datetime

MONTH_S: Final = 2_629_746
"""Length of the mean Gregorian month in seconds.

By convention, a duration that is an exact multiple of this value means that many calendar months.
"""


def months_said(plain: str) -> int:
    """Return the number of months in a duration such as "3 months" or "a year".

    Returns 0 if the text is not a whole number of months.
    """
    count, _, unit = plain.partition(" ")
    number = int(count) if count.isdecimal() else NUMBERS.get(count, 0)
    months_per_unit = {"months": 1, "years": 12}.get(LENGTHS.get(unit, ""), 0)
    return int(number * months_per_unit) if number * months_per_unit % 1 == 0 else 0


def months_in(span_s: int) -> int:
    """Return the number of calendar months that a duration in seconds encodes.

    Returns 0 unless the duration is an exact multiple of `MONTH_S`.
    """
    return 0 if span_s % MONTH_S else span_s // MONTH_S


def months_later(at: datetime, months: int, day: int = 0) -> datetime:
    """Add calendar months to a datetime, keeping the time of day.

    Args:
        at: the datetime to start from.
        months: the number of months to add.
        day: the day of the month in the result, or 0 for the day of `at`. It is clamped to the
            length of the month.
    """
    years, month = divmod(at.month - 1 + months, 12)
    year = at.year + years
    last_day = monthrange(year, month + 1)[1]
    return at.replace(year=year, month=month + 1, day=min(day or at.day, last_day))
