"""The grammar for points in time, time ranges and durations. Callers should use `times`.

A phrase is split into a day, a part of the day and a clock time, which may come in any order:
"friday at seven", "18:00 tomorrow", "heute Abend um 7". All input to this module must be in lower
case, with single spaces between words.
"""

from __future__ import annotations

import re
from datetime import date, datetime, time, timedelta, tzinfo
from fractions import Fraction
from typing import Final, NamedTuple

from passby.node.parsing.amount_words import NUMBERS, PARTS
from passby.node.parsing.amounts import parse_amount
from passby.node.parsing.calendar_words import (
    AFTER,
    AT,
    FOR_SO_LONG,
    FROM,
    HOURS,
    HOURS_TODAY,
    LENGTHS,
    OR,
    THIS,
    TO,
    UNTIL,
)
from passby.node.parsing.clock_phrases import TimeOfDay, read_clock
from passby.node.parsing.day_phrases import Days, read_days
from passby.node.parsing.epoch_ms import from_ms, to_ms
from passby.node.parsing.month_arithmetic import months_later
from passby.protocol.errors import UsageError
from passby.protocol.units import Unit

_DAY: Final = timedelta(days=1)
_ISO_DURATION: Final = re.compile(
    r"P(?=[0-9T])(?:([0-9]{1,6})Y)?(?:([0-9]{1,6})M)?(?:([0-9]{1,6})W)?(?:([0-9]{1,6})D)?"
    r"(?:T(?=[0-9])(?:([0-9]{1,6})H)?(?:([0-9]{1,6})M)?(?:([0-9]{1,6})S)?)?"
)
_DURATION: Final = re.compile(r"([0-9]{1,6}|[^\W\d_]+)\s*([^\W\d_]+)")
_ISO: Final = re.compile(r"([0-9]{4}-[0-9]{2}-[0-9]{2})[t ]?(.*)")
_UNTIL: Final = re.compile(rf"(?:{'|'.join(sorted(map(re.escape, UNTIL), reverse=True))})\s+(.+)")
_RANGE_SEPARATOR: Final = re.compile(
    rf"\s*[-–—/]\s*|\s(?:{'|'.join(map(re.escape, sorted(TO)))})\s"
)
_TWO_DAYS_MS: Final = 50 * 3_600_000
"""Two days in milliseconds, with slack for the extra hour when daylight saving time ends."""
_SPOKEN: Final = re.compile(
    r"(?:^|\s)(?:(?:at|um|om|à|las|from|after|ab|nach|vanaf|na) [^\W_]+(?![:.]?[0-9])"
    r"|half |halb |(?:quarter|viertel|kwart) )"
)
_PM_BEFORE_HOUR: Final = 8
"""Spoken hours below this value are taken as p.m., because few neighbours meet so early.

"at seven" is 19:00, but "at eight" is 8:00. Explicit forms such as "7:00", "7 Uhr", "7 am" and
"seven in the morning" are taken literally.
"""
_NIGHT_END_HOUR: Final = 5
"""With "tonight", hours below this value are after midnight, as in "tonight at 2"."""
_TOKENS_MAX: Final = 12
"""Maximum number of words in a time phrase.

Longer text is not a time, and each word adds alternatives for the backtracking parser to try.
"""


_OPEN_RANGE_START: Final = re.compile(
    r"(?<!quarter )(?<!viertel )(?<!kwart )(?<!ten )(?<!zehn )(?<!tien )(?<!five )(?<!fünf )"
    r"\b(?:from|after|ab|nach|vanaf|na|après|dès) "
)
"""Matches a word that starts an open-ended range, as in "after six" but not "quarter after six"."""


class Now(NamedTuple):
    """The context for parsing a time: the current time, the time zone and the date order."""

    ms: int
    tz: tzinfo
    month_first: bool | None = None

    def today(self) -> date:
        """Return the current date in the time zone `tz`."""
        return from_ms(self.ms, self.tz).date()


class When(NamedTuple):
    """The parsed components of a time phrase: days, part of the day and clock time.

    A component is None if the phrase does not mention it. `hours` is the part of the day, as a
    start hour and an end hour.
    """

    days: Days | None = None
    hours: tuple[int, int] | None = None
    clock: TimeOfDay | None = None
    is_spoken: bool = False
    """Whether the hour is colloquial ("at three", "half past seven") and so may mean p.m."""


class Span(NamedTuple):
    """A time range in Unix milliseconds. Start and end are equal for a single point in time."""

    from_ms: int
    until_ms: int

    @property
    def is_moment(self) -> bool:
        return self.from_ms == self.until_ms


def read_moment(plain: str, now: Now) -> int | None:
    """Parse a point in time and return it in Unix milliseconds, or None if not recognised.

    A day or other range resolves to its end, which for a day is its last millisecond. With
    "before", as in "before saturday", it resolves to the last millisecond before the range starts.
    A duration such as "5 weeks" is counted from `now`. Errors from `read_days` and `span_of`
    propagate.
    """
    is_before = plain.startswith("before ")
    until = _UNTIL.fullmatch(plain)
    plain = f"at {until[1]}" if until else plain
    duration_end_ms = read_length(plain, now)
    if duration_end_ms is not None:
        return duration_end_ms
    iso_ms = _parse_iso_with_offset(plain)
    if iso_ms is not None:
        return iso_ms
    when = read_when(plain, now)
    if when is None:
        return None
    span = span_of(when, now)
    return span.from_ms - 1 if is_before and not span.is_moment else span.until_ms


def read_span(plain: str, now: Now) -> Span | None:
    """Parse a time range such as "friday 18-20", "fri-sun" or "tomorrow".

    An open-ended range such as "from 6" ends at midnight. Returns None if the text is not a range.
    """
    plain = re.sub(r"\b([0-9]{1,2}) ?([-–]) ?([0-9])", r"\1\2\3", plain)
    when = read_when(plain, now)
    if when is not None:
        span = span_of(when, now)
        if span.is_moment and _OPEN_RANGE_START.search(plain):  # "from 6", "heute ab 18 Uhr"
            return Span(
                span.from_ms, _local_ms(from_ms(span.from_ms, now.tz).date(), time.max, now.tz)
            )
        return None if span.is_moment else span
    for separator in _RANGE_SEPARATOR.finditer(plain):
        start, end = plain[: separator.start()].strip(), plain[separator.end() :].strip()
        if start.partition(" ")[0] in FROM:
            start = start.partition(" ")[2]
        parse_range = _parse_interval if separator[0].strip() == "/" else _parse_range
        candidate = parse_range(start, end, now) if start and end else None
        is_long = candidate is not None and candidate.until_ms - candidate.from_ms > _TWO_DAYS_MS
        if is_long and separator[0].strip() in OR:
            continue  # "Tuesday and Thursday" is not a range
        if candidate is not None:
            return candidate
    tokens = plain.split()
    for index, token in enumerate(tokens[:-1]):
        start_when = (
            read_when(" ".join([*tokens[:index], "at", *tokens[index + 1 :]]), now)
            if token in AFTER
            else None
        )
        if start_when is not None and start_when.clock is not None:
            start_ms = span_of(start_when, now).from_ms
            return Span(start_ms, _local_ms(from_ms(start_ms, now.tz).date(), time.max, now.tz))
    return None


# --- components of a time phrase ---------------------------------------------------------


def read_when(plain: str, now: Now) -> When | None:
    """Split a phrase into day, part of the day and clock time, without resolving them.

    Returns None unless the whole phrase consists of these components.
    """
    tokens = _ISO.sub(r"\1 \2", plain).replace(",", " ").split()
    if not 1 <= len(tokens) <= _TOKENS_MAX:
        return None
    when = _rest(tokens, When(), now)
    return when and when._replace(is_spoken=_SPOKEN.search(plain) is not None)


def _rest(pieces: list[str], so_far: When, now: Now) -> When | None:
    if not pieces:
        return so_far if so_far != When() else None
    for size in range(min(len(pieces), 5), 0, -1):
        phrase = " ".join(pieces[:size])
        for extended in _interpretations(phrase, pieces[size:], so_far, now):
            complete = _rest(pieces[size:], extended, now)
            if complete is not None:
                return complete
    return _rest(pieces[1:], so_far, now) if pieces[0] in AT | FROM else None


def _interpretations(phrase: str, following: list[str], partial: When, now: Now) -> list[When]:
    """Return a copy of `partial` for each component that `phrase` could be parsed as.

    `following` contains the tokens after the phrase.
    """
    candidates = []
    today = now.today()
    if partial.days is None:
        days = read_days(phrase, today, month_first=now.month_first)
        if phrase in THIS and following and following[0] in HOURS:
            days = Days(today, today)
        if phrase in HOURS_TODAY:
            return [partial._replace(days=Days(today, today), hours=HOURS[HOURS_TODAY[phrase]])]
        if days is not None:
            candidates.append(partial._replace(days=days))
    if partial.hours is None:
        if phrase in HOURS:
            candidates.append(partial._replace(hours=HOURS[phrase]))
        elif phrase == "morgen" and partial.days is not None:  # "Samstag Morgen"
            candidates.append(partial._replace(hours=HOURS["morgens"]))
    if partial.clock is None:
        clock = read_clock(phrase)
        if clock is not None:
            candidates.append(partial._replace(clock=clock))
    return candidates


def span_of(when: When, now: Now) -> Span:
    """Resolve parsed time components to a range, using the next occurrence if no day is given.

    Raises:
        OverflowError, ValueError: the date is outside the range that `datetime` supports.
    """
    today = now.today()
    days = when.days or Days(today, today)
    if when.clock is not None:
        at_ms = _resolve_clock(when, when.clock, days, now)
        return Span(at_ms, at_ms)
    start, end = when.hours or (0, 24)
    span = _hour_range(days, start, end, now)
    if days.today is not None and when.hours is not None:
        span_today = _hour_range(Days(days.today, days.today), start, end, now)
        span = span_today if span_today.until_ms > now.ms else span
    if when.days is None and span.until_ms <= now.ms:
        span = _hour_range(Days(today + _DAY, today + _DAY), start, end, now)
    return span


def _resolve_clock(when: When, clock: TimeOfDay, days: Days, now: Now) -> int:
    """Resolve a clock time to Unix milliseconds, choosing the day and a.m. or p.m."""
    is_ambiguous = when.is_spoken and when.hours is None and not clock.is_exact
    if when.hours is not None and when.hours[0] >= _NOON:
        is_night = (
            when.hours[1] == _MIDNIGHT and clock.at.hour < _NIGHT_END_HOUR and not clock.is_half
        )
        if is_night:
            return _local_ms(days.first + _DAY, clock.at, now.tz)
        clock = clock.in_evening()
    elif is_ambiguous and clock.at.hour < _PM_BEFORE_HOUR:
        clock = clock.later()
    today = now.today()
    candidate_days = [days.first] if days.today is None else [days.today, days.first]
    for day in candidate_days:
        if _local_ms(day, clock.at, now.tz) > now.ms:
            return _local_ms(day, clock.at, now.tz)
        if (
            is_ambiguous
            and day == today
            and days.today is None
            and _local_ms(day, clock.later().at, now.tz) > now.ms
        ):
            return _local_ms(day, clock.later().at, now.tz)  # "at eight", said at 10:00, is 20:00
    return _local_ms(days.first if when.days else today + _DAY, clock.at, now.tz)


_NOON: Final = 12
_MIDNIGHT: Final = 24


def _hour_range(days: Days, start: int, end: int, now: Now) -> Span:
    until = _local_ms(days.last, time.max if end == 24 else time(end), now.tz)
    return Span(until if start == end else _local_ms(days.first, time(start), now.tz), until)


def _local_ms(day: date, at: time, tz: tzinfo) -> int:
    return to_ms(datetime.combine(day, at, tz))


def _parse_iso_with_offset(plain: str) -> int | None:
    """Parse an ISO 8601 time with a UTC offset, such as "2026-12-24t18:00+01:00".

    Returns Unix milliseconds, or None if the text has another form or no offset.
    """
    iso = _ISO.fullmatch(plain)
    clock = iso[2].replace(" ", "").upper() if iso else ""
    if iso is None or not re.search(r"[0-9](?:Z|[+-][0-9:]+)$", clock):
        return None
    moment = datetime.fromisoformat(f"{iso[1]}T{clock}")
    return to_ms(moment) if moment.tzinfo is not None else None


# --- ranges ------------------------------------------------------------------------------


def _parse_interval(start: str, end: str, now: Now) -> Span | None:
    """Parse the two sides of an ISO 8601 style interval "start/end", or return None.

    Each side may be any time phrase, and `end` may also be a duration counted from the start.
    """
    from_ms_ = read_moment(start, now)
    if from_ms_ is None:
        return None
    until_ms = read_length(end, now._replace(ms=from_ms_)) or read_moment(end, now)
    return None if until_ms is None else Span(from_ms_, until_ms)


def _parse_range(start: str, end: str, now: Now) -> Span | None:
    """Parse the two sides of a range such as "fri-sun" or "friday 6 to 8", or return None.

    One side may omit the day or month that the other side gives.
    """
    first, last = _with_clock(read_when(start, now)), _with_clock(read_when(end, now))
    number = start.removesuffix(".")
    if number.isdecimal() and last is not None and last.days is not None and last.clock is None:
        first = read_when(number + end.lstrip("0123456789"), now)  # "24-26 December"
    if first is None or last is None:
        return None
    if first.clock is not None and last.clock is not None:
        return _clock_range(first, last, now)
    if first.clock is not None or last.clock is not None or first.days is None:
        return None
    if last.days is None:
        return None
    start_ms, end_ms = span_of(first, now).from_ms, span_of(last, now).until_ms
    if first.days.today is not None:  # on a Friday, "fri-sun" starts today
        start_ms = _local_ms(first.days.today, time(), now.tz)
    if end_ms < start_ms - _PREVIOUS_YEAR_GAP_MS:  # "1 December until 1 March", said at Christmas
        start_time = from_ms(start_ms, now.tz)
        start_ms = to_ms(start_time.replace(year=start_time.year - 1))
    elif end_ms < start_ms:
        end_ms = _local_ms(from_ms(end_ms, now.tz).date() + 7 * _DAY, time.max, now.tz)
    return Span(start_ms, end_ms)


_PREVIOUS_YEAR_GAP_MS: Final = 14 * 86_400_000
"""If a range ends more than this many milliseconds before its start, it started last year.

Two weekday names never resolve to dates that are this far apart.
"""


def _with_clock(when: When | None) -> When | None:
    """Convert "noon" or "midnight" from a zero-length part of the day to a clock time."""
    if when is None or when.hours is None or when.hours[0] != when.hours[1] or when.clock:
        return when
    is_midnight = when.hours[0] == _MIDNIGHT
    return when._replace(
        hours=None, clock=TimeOfDay(time.max if is_midnight else time(when.hours[0]))
    )


def _clock_range(first: When, last: When, now: Now) -> Span | None:
    """Return the range between two clock times, or None if they are the same time on one day.

    Unless both sides name a day, an end time before the start time falls on the next day.
    """
    days = first.days or last.days
    hours = first.hours or last.hours
    start, end = first.clock, last.clock
    assert start is not None
    assert end is not None
    start, end = _resolve_am_pm(start, end, is_late=hours is not None and hours[0] >= 12)
    if first.days is not None and last.days is not None:
        return Span(
            _local_ms(first.days.first, start.at, now.tz), _local_ms(last.days.last, end.at, now.tz)
        )
    if start.at == end.at:
        return None
    today = now.today()
    candidate_days = [days.first] if days is not None else [today, today + _DAY]
    if days is not None and days.today is not None:
        candidate_days.insert(0, days.today)
    span = None
    for day in candidate_days:
        end_day = day + _DAY * (end.at < start.at)
        span = Span(_local_ms(day, start.at, now.tz), _local_ms(end_day, end.at, now.tz))
        if span.until_ms > now.ms:
            break
    return span


def _resolve_am_pm(
    start: TimeOfDay, end: TimeOfDay, *, is_late: bool
) -> tuple[TimeOfDay, TimeOfDay]:
    """Resolve a.m. and p.m. for the two ends of a range: "7-11pm", "11-1pm", "9-5".

    `is_late` means that the phrase names the afternoon or evening, as in "evening 9-1".
    """
    both_pm = start.may_be_later and end.may_be_later and not (start.is_exact or end.is_exact)
    both_pm &= start.at.hour < _PM_BEFORE_HOUR and start.at < end.at and end.at.hour < _NOON
    if both_pm:  # "from 6 to 8" is in the evening
        return start.later(), end.later()
    if is_late or (end.is_half and start.later().at < end.at):
        start = start.later()
    is_after = end.later().at > start.at
    if is_after and (is_late or end.at <= start.at):
        end = end.later()
    return start, end


# --- durations ---------------------------------------------------------------------------


def read_length(plain: str, now: Now) -> int | None:
    """Parse a duration such as "5 weeks", "p5w" or "an hour and a half" and add it to `now`.

    Returns the resulting time in Unix milliseconds, or None if the text is not a duration.
    """
    iso = _ISO_DURATION.fullmatch(plain.upper())
    if iso:
        years, months, weeks, days, hours, minutes, seconds = (int(n or 0) for n in iso.groups())
        return _add_calendar(now, 12 * years + months, 7 * weeks + days) + 1000 * (
            3600 * hours + 60 * minutes + seconds
        )
    first, _, rest = plain.partition(" ")
    if first in FOR_SO_LONG and rest:
        plain = rest
    match = _DURATION.fullmatch(plain)
    unit = LENGTHS.get(match[2]) if match else None
    count = _parse_count(match[1]) if match else None
    if unit is None or count is None:
        return _add_hours_minutes(plain, now)
    match unit:
        case "minutes" | "hours":
            return now.ms + int(count * (60_000 if unit == "minutes" else 3_600_000))
        case "days":
            return _add_calendar(now, 0, int(count))
        case "weekends":
            return _add_calendar(now, 0, 7 * int(count) - 5)
        case "weeks" | "fortnights":
            return _add_calendar(now, 0, int(count) * (7 if unit == "weeks" else 14))
        case "months":
            return _add_calendar(now, int(count), 0)
        case _:
            return _add_calendar(now, 12 * int(count), 0)


def _parse_count(text: str) -> Fraction | None:
    if text.isdecimal():
        return Fraction(int(text))
    number = NUMBERS.get(text)
    return number if number is not None and number.denominator == 1 else None


def _add_hours_minutes(plain: str, now: Now) -> int | None:
    """Return `now` plus a duration such as "2 h 30 min" or "half an hour" in Unix ms, or None."""
    first = plain.partition(" ")[0]
    if not (first[:1].isdecimal() or first in NUMBERS or first in PARTS):
        return None
    if not any(word in LENGTHS for word in re.findall(r"[^\W\d_]+", plain)):
        return None
    try:
        amount = parse_amount(plain)
    except UsageError:
        return None
    return now.ms + 60_000 * amount.value if amount.unit is Unit.MINUTE else None


def _add_calendar(now: Now, months: int, days: int) -> int:
    """Return `now` plus calendar months and days in Unix ms, keeping the local time of day.

    The day of the month is clamped to the length of the target month.
    """
    return to_ms(months_later(from_ms(now.ms, now.tz), months) + timedelta(days=days))
