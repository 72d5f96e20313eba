"""Parsing of times of day: "18:00", "18.00", "6pm", "half past seven", "halb acht"."""

from __future__ import annotations

import re
from datetime import time
from typing import Final, NamedTuple

from passby.node.parsing.amount_words import NUMBERS
from passby.node.parsing.calendar_words import (
    OCLOCK,
)
from passby.node.parsing.word_table_loader import meanings_of, words


class TimeOfDay(NamedTuple):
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

    def later(self) -> TimeOfDay:
        """Return the p.m. version of an ambiguous morning time, or this time unchanged."""
        if not self.may_be_later or self.at.hour >= _HOURS_PER_HALF_DAY:
            return self
        return TimeOfDay(self.at.replace(hour=self.at.hour + _HOURS_PER_HALF_DAY))

    def in_evening(self) -> TimeOfDay:
        """Return the time as meant in an afternoon or evening context: 10:45 becomes 22:45.

        A time with an explicit "am" or "pm" is unchanged.
        """
        is_ambiguous = not self.is_half and 1 <= self.at.hour < _HOURS_PER_HALF_DAY
        return self._replace(may_be_later=True).later() if is_ambiguous else self


_HOURS_PER_HALF_DAY: Final = 12
_NUMERIC_TIME: Final = re.compile(
    r"([0-9]{1,2})(?:(?:[:.h]|\s?uhr\s|\s?h\s)([0-9]{2}))?(?::([0-9]{2})(?:\.[0-9]+)?)?"
    r"\s*([ap]\.?m\.?|[ap](?![a-z]))?"
)
_ENGLISH_HOURS: Final = words("one two three four five six seven eight nine ten eleven twelve")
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


def read_clock(text: str) -> TimeOfDay | None:
    """Parse a lower-case time of day such as "6pm" or "halb acht", or return None."""
    tokens = text.split()
    is_exact = len(tokens) > 1 and tokens[-1] in OCLOCK and not tokens[-1].startswith("o")
    if len(tokens) > 1 and tokens[-1] in OCLOCK:
        tokens = tokens[:-1]
    plain = " ".join(tokens)
    digits = _NUMERIC_TIME.fullmatch(plain) or _NUMERIC_TIME.fullmatch(plain.removesuffix("h"))
    if digits:
        clock = _parse_numeric_time(digits)
        return clock and clock._replace(is_exact=is_exact or plain.endswith("h"))
    hour = _parse_hour(tokens[-1]) if tokens else None
    if hour is None:
        return None
    match tokens[:-1]:
        case []:
            return TimeOfDay(time(hour % 24), may_be_later=True)
        case ["halb" | "half" as half]:  # in German and Dutch, half an hour before
            is_before = half == "halb" or tokens[-1] not in _ENGLISH_HOURS
            return _offset_clock(hour, -30 if is_before else 30)
        case [minutes, preposition] | ["a", minutes, preposition] if preposition in _PAST | _BEFORE:
            is_past = preposition in _PAST and re.fullmatch("[1-5]?[05]", minutes)
            offset_minutes = int(minutes) if is_past else _MINUTES.get(minutes)
            return (
                _offset_clock(hour, offset_minutes if preposition in _PAST else -offset_minutes)
                if offset_minutes
                else None
            )
    return None


def _parse_hour(word: str) -> int | None:
    if word.isdecimal() and len(word) <= 2:
        return int(word) if int(word) < 24 else None
    number = NUMBERS.get(word)
    is_hour = number is not None and number.denominator == 1 and 1 <= number <= _HOURS_PER_HALF_DAY
    return int(number) if number is not None and is_hour and word not in ("a", "an") else None


def _offset_clock(hour: int, minutes: int) -> TimeOfDay:
    total = (hour * 60 + minutes) % (24 * 60)
    return TimeOfDay(time(total // 60, total % 60), may_be_later=True)


def _parse_numeric_time(match: re.Match[str]) -> TimeOfDay | None:
    hour, am_pm = int(match[1]), match[4]
    if am_pm:
        if not 1 <= hour <= _HOURS_PER_HALF_DAY:
            return None
        hour = hour % _HOURS_PER_HALF_DAY + _HOURS_PER_HALF_DAY * am_pm.startswith("p")
    if hour == 24 and not int(match[2] or 0):
        return TimeOfDay(time.max)  # 24:00 is the end of this day, not the start of the next
    if hour > 23 or int(match[2] or 0) > 59 or int(match[3] or 0) > 59:
        return None
    is_ambiguous = not am_pm and match[2] is None and 1 <= hour <= _HOURS_PER_HALF_DAY
    return TimeOfDay(time(hour, int(match[2] or 0), int(match[3] or 0)), is_ambiguous, bool(am_pm))
