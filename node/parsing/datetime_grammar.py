"""How moments and spans of time are read; `times` has the functions to call.

A text is cut into a day, a part of the day and an hour, in any order: "friday at seven", "18:00
tomorrow", "heute Abend um 7". All text here is in lower case, with single blanks.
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
from passby.node.parsing.day_phrases import Clock, Days, read_clock, read_days
from passby.node.parsing.epoch_ms import from_ms, to_ms
from passby.node.parsing.months import months_later
from passby.protocol.errors import UsageError
from passby.protocol.units import Unit

_DAY: Final = timedelta(days=1)
_ISO_LENGTH: Final = re.compile(
    r"P(?=[0-9T])(?:([0-9]{1,6})Y)?(?:([0-9]{1,6})M)?(?:([0-9]{1,6})W)?(?:([0-9]{1,6})D)?"
    r"(?:T(?=[0-9])(?:([0-9]{1,6})H)?(?:([0-9]{1,6})M)?(?:([0-9]{1,6})S)?)?"
)
_LENGTH: Final = re.compile(r"([0-9]{1,6}|[^\W\d_]+)\s*([^\W\d_]+)")
_ISO: Final = re.compile(r"([0-9]{4}-[0-9]{2}-[0-9]{2})[t ]?(.*)")
_UNTIL: Final = re.compile(rf"(?:{'|'.join(sorted(map(re.escape, UNTIL), reverse=True))})\s+(.+)")
_BETWEEN: Final = re.compile(rf"\s*[-–—/]\s*|\s(?:{'|'.join(map(re.escape, sorted(TO)))})\s")
_TWO_DAYS: Final = 50 * 3_600_000
"""With the hour that a day has more when summer time ends."""
_SPOKEN: Final = re.compile(
    r"(?:^|\s)(?:(?:at|um|om|à|las|from|after|ab|nach|vanaf|na) [^\W_]+(?![:.]?[0-9])"
    r"|half |halb |(?:quarter|viertel|kwart) )"
)
_EARLY: Final = 8
"""Before this hour few neighbours meet: "at seven" is 19:00, "at eight" 8:00.

"7:00", "7 Uhr", "7 am" and "seven in the morning" are what they say.
"""
_NIGHT: Final = 5
"""Before this hour "tonight" is after midnight: "tonight at 2"."""
_PIECES_MAX: Final = 12
"""Words: a longer text names no time, and each may be read in many ways."""


_SINCE: Final = re.compile(
    r"(?<!quarter )(?<!viertel )(?<!kwart )(?<!ten )(?<!zehn )(?<!tien )(?<!five )(?<!fünf )"
    r"\b(?:from|after|ab|nach|vanaf|na|après|dès) "
)
"""Before an hour it is open until when, unlike in "quarter after six"."""


class Now(NamedTuple):
    """What a time is counted from, and how days are written."""

    ms: int
    tz: tzinfo
    month_first: bool | None = None

    def today(self) -> date:
        """Return the date on the wall clock."""
        return from_ms(self.ms, self.tz).date()


class When(NamedTuple):
    """The parts of a time that were named."""

    days: Days | None = None
    hours: tuple[int, int] | None = None
    clock: Clock | None = None
    is_spoken: bool = False
    """An hour as it is spoken: "at three", "half past seven"."""


class Span(NamedTuple):
    """Unix milliseconds; a moment has the same twice."""

    from_ms: int
    until_ms: int

    @property
    def is_moment(self) -> bool:
        return self.from_ms == self.until_ms


def read_moment(plain: str, now: Now) -> int | None:
    """Return the moment that `plain` names; of a day or another span its last millisecond.

    What ends "before saturday" ends with the day before.
    """
    is_before = plain.startswith("before ")
    until = _UNTIL.fullmatch(plain)
    plain = f"at {until[1]}" if until else plain
    length = read_length(plain, now)
    if length is not None:
        return length
    iso = _with_offset(plain)
    if iso is not None:
        return iso
    found = read_when(plain, now)
    if found is None:
        return None
    span = span_of(found, now)
    return span.from_ms - 1 if is_before and not span.is_moment else span.until_ms


def read_span(plain: str, now: Now) -> Span | None:
    """Return the span that `plain` names: hours, days, or all of a day."""
    plain = re.sub(r"\b([0-9]{1,2}) ?([-–]) ?([0-9])", r"\1\2\3", plain)
    whole = read_when(plain, now)
    if whole is not None:
        span = span_of(whole, now)
        if span.is_moment and _SINCE.search(plain):  # from 6, heute ab 18 Uhr
            return Span(span.from_ms, _at(from_ms(span.from_ms, now.tz).date(), time.max, now.tz))
        return None if span.is_moment else span
    for cut in _BETWEEN.finditer(plain):
        start, end = plain[: cut.start()].strip(), plain[cut.end() :].strip()
        if start.partition(" ")[0] in FROM:
            start = start.partition(" ")[2]
        join = _from_to if cut[0].strip() == "/" else _between
        found = join(start, end, now) if start and end else None
        is_long = found is not None and found.until_ms - found.from_ms > _TWO_DAYS
        if is_long and cut[0].strip() in OR:
            continue  # Tuesday and Thursday
        if found is not None:
            return found
    pieces = plain.split()
    for place, piece in enumerate(pieces[:-1]):
        since = (
            read_when(" ".join([*pieces[:place], "at", *pieces[place + 1 :]]), now)
            if piece in AFTER
            else None
        )
        if since is not None and since.clock is not None:
            start_ms = span_of(since, now).from_ms
            return Span(start_ms, _at(from_ms(start_ms, now.tz).date(), time.max, now.tz))
    return None


# --- the parts ---------------------------------------------------------------------------


def read_when(plain: str, now: Now) -> When | None:
    """Return the day, the part of the day and the hour that `plain` names, and nothing else."""
    pieces = _ISO.sub(r"\1 \2", plain).replace(",", " ").split()
    if not 1 <= len(pieces) <= _PIECES_MAX:
        return None
    found = _rest(pieces, When(), now)
    return found and found._replace(is_spoken=_SPOKEN.search(plain) is not None)


def _rest(pieces: list[str], so_far: When, now: Now) -> When | None:
    if not pieces:
        return so_far if so_far != When() else None
    for size in range(min(len(pieces), 5), 0, -1):
        piece = " ".join(pieces[:size])
        for more in _named(piece, pieces[size:], so_far, now):
            found = _rest(pieces[size:], more, now)
            if found is not None:
                return found
    return _rest(pieces[1:], so_far, now) if pieces[0] in AT | FROM else None


def _named(piece: str, then: list[str], so_far: When, now: Now) -> list[When]:
    """Return `so_far` with each thing that `piece` may name."""
    found = []
    today = now.today()
    if so_far.days is None:
        days = read_days(piece, today, month_first=now.month_first)
        if piece in THIS and then and then[0] in HOURS:
            days = Days(today, today)
        if piece in HOURS_TODAY:
            return [so_far._replace(days=Days(today, today), hours=HOURS[HOURS_TODAY[piece]])]
        if days is not None:
            found.append(so_far._replace(days=days))
    if so_far.hours is None:
        if piece in HOURS:
            found.append(so_far._replace(hours=HOURS[piece]))
        elif piece == "morgen" and so_far.days is not None:  # Samstag Morgen
            found.append(so_far._replace(hours=HOURS["morgens"]))
    if so_far.clock is None:
        clock = read_clock(piece)
        if clock is not None:
            found.append(so_far._replace(clock=clock))
    return found


def span_of(when: When, now: Now) -> Span:
    """Return when that is; the next time that it comes where no day is named.

    Raises:
        OverflowError, ValueError: beyond the calendar.
    """
    today = now.today()
    days = when.days or Days(today, today)
    if when.clock is not None:
        at_ms = _moment(when, when.clock, days, now)
        return Span(at_ms, at_ms)
    start, end = when.hours or (0, 24)
    span = _hours(days, start, end, now)
    if days.today is not None and when.hours is not None:
        earlier = _hours(Days(days.today, days.today), start, end, now)
        span = earlier if earlier.until_ms > now.ms else span
    if when.days is None and span.until_ms <= now.ms:
        span = _hours(Days(today + _DAY, today + _DAY), start, end, now)
    return span


def _moment(when: When, clock: Clock, days: Days, now: Now) -> int:
    """Return the hour that is meant, on the day that is meant."""
    is_open = when.is_spoken and when.hours is None and not clock.is_exact
    if when.hours is not None and when.hours[0] >= _NOON:
        is_night = when.hours[1] == _MIDNIGHT and clock.at.hour < _NIGHT and not clock.is_half
        if is_night:
            return _at(days.first + _DAY, clock.at, now.tz)
        clock = clock.in_evening()
    elif is_open and clock.at.hour < _EARLY:
        clock = clock.later()
    today = now.today()
    tries = [days.first] if days.today is None else [days.today, days.first]
    for day in tries:
        if _at(day, clock.at, now.tz) > now.ms:
            return _at(day, clock.at, now.tz)
        if (
            is_open
            and day == today
            and days.today is None
            and _at(day, clock.later().at, now.tz) > now.ms
        ):
            return _at(day, clock.later().at, now.tz)  # at eight, said at ten
    return _at(days.first if when.days else today + _DAY, clock.at, now.tz)


_NOON: Final = 12
_MIDNIGHT: Final = 24


def _hours(days: Days, start: int, end: int, now: Now) -> Span:
    until = _at(days.last, time.max if end == 24 else time(end), now.tz)
    return Span(until if start == end else _at(days.first, time(start), now.tz), until)


def _at(day: date, at: time, tz: tzinfo) -> int:
    return to_ms(datetime.combine(day, at, tz))


def _with_offset(plain: str) -> int | None:
    """Return the moment in "2026-12-24t18:00+01:00", None where no offset is named."""
    iso = _ISO.fullmatch(plain)
    clock = iso[2].replace(" ", "").upper() if iso else ""
    if iso is None or not re.search(r"[0-9](?:Z|[+-][0-9:]+)$", clock):
        return None
    there = datetime.fromisoformat(f"{iso[1]}T{clock}")
    return to_ms(there) if there.tzinfo is not None else None


# --- from one time to another ------------------------------------------------------------


def _from_to(start: str, end: str, now: Now) -> Span | None:
    """Return the span in "A/B", where B may be a length: ISO 8601, and any other two moments."""
    from_at = read_moment(start, now)
    if from_at is None:
        return None
    until = read_length(end, now._replace(ms=from_at)) or read_moment(end, now)
    return None if until is None else Span(from_at, until)


def _between(start: str, end: str, now: Now) -> Span | None:
    """Return the span from `start` to `end`, each of which may lack what the other has."""
    first, last = _with_clock(read_when(start, now)), _with_clock(read_when(end, now))
    number = start.removesuffix(".")
    if number.isdecimal() and last is not None and last.days is not None and last.clock is None:
        first = read_when(number + end.lstrip("0123456789"), now)  # 24-26 December
    if first is None or last is None:
        return None
    if first.clock is not None and last.clock is not None:
        return _clocks(first, last, now)
    if first.clock is not None or last.clock is not None or first.days is None:
        return None
    if last.days is None:
        return None
    one, other = span_of(first, now).from_ms, span_of(last, now).until_ms
    if first.days.today is not None:  # on a Friday, "fri-sun" begins today
        one = _at(first.days.today, time(), now.tz)
    if other < one - _YEAR_LESS:  # from 1 December until 1 March, said at Christmas
        begun = from_ms(one, now.tz)
        one = to_ms(begun.replace(year=begun.year - 1))
    elif other < one:
        other = _at(from_ms(other, now.tz).date() + 7 * _DAY, time.max, now.tz)
    return Span(one, other)


_YEAR_LESS: Final = 14 * 86_400_000
"""Two weekdays are never so far apart."""


def _with_clock(when: When | None) -> When | None:
    """Return "midnight" and "noon" as hours."""
    if when is None or when.hours is None or when.hours[0] != when.hours[1] or when.clock:
        return when
    is_last = when.hours[0] == _MIDNIGHT
    return when._replace(hours=None, clock=Clock(time.max if is_last else time(when.hours[0])))


def _clocks(first: When, last: When, now: Now) -> Span | None:
    """Return the span between two hours of one day, or from day to day."""
    days = first.days or last.days
    hours = first.hours or last.hours
    start, end = first.clock, last.clock
    assert start is not None
    assert end is not None
    start, end = _halves(start, end, is_late=hours is not None and hours[0] >= 12)
    if first.days is not None and last.days is not None:
        return Span(_at(first.days.first, start.at, now.tz), _at(last.days.last, end.at, now.tz))
    if start.at == end.at:
        return None
    today = now.today()
    tries = [days.first] if days is not None else [today, today + _DAY]
    if days is not None and days.today is not None:
        tries.insert(0, days.today)
    span = None
    for day in tries:
        until = day + _DAY * (end.at < start.at)
        span = Span(_at(day, start.at, now.tz), _at(until, end.at, now.tz))
        if span.until_ms > now.ms:
            break
    return span


def _halves(start: Clock, end: Clock, *, is_late: bool) -> tuple[Clock, Clock]:
    """Return both with the half of the day that is meant: 7-11pm, 11-1pm, 9-5, "evening 9-1"."""
    is_open = start.may_be_later and end.may_be_later and not (start.is_exact or end.is_exact)
    is_open &= start.at.hour < _EARLY and start.at < end.at and end.at.hour < _NOON
    if is_open:  # from 6 to 8
        return start.later(), end.later()
    if is_late or (end.is_half and start.later().at < end.at):
        start = start.later()
    is_after = end.later().at > start.at
    if is_after and (is_late or end.at <= start.at):
        end = end.later()
    return start, end


# --- lengths -----------------------------------------------------------------------------


def read_length(plain: str, now: Now) -> int | None:
    """Return now plus the length that `plain` names: "5 weeks", "p5w", "an hour and a half"."""
    iso = _ISO_LENGTH.fullmatch(plain.upper())
    if iso:
        years, months, weeks, days, hours, minutes, seconds = (int(n or 0) for n in iso.groups())
        return _add(now, 12 * years + months, 7 * weeks + days) + 1000 * (
            3600 * hours + 60 * minutes + seconds
        )
    first, _, rest = plain.partition(" ")
    if first in FOR_SO_LONG and rest:
        plain = rest
    found = _LENGTH.fullmatch(plain)
    unit = LENGTHS.get(found[2]) if found else None
    count = _count(found[1]) if found else None
    if unit is None or count is None:
        return _exact(plain, now)
    match unit:
        case "minutes" | "hours":
            return now.ms + int(count * (60_000 if unit == "minutes" else 3_600_000))
        case "days":
            return _add(now, 0, int(count))
        case "weekends":
            return _add(now, 0, 7 * int(count) - 5)
        case "weeks" | "fortnights":
            return _add(now, 0, int(count) * (7 if unit == "weeks" else 14))
        case "months":
            return _add(now, int(count), 0)
        case _:
            return _add(now, 12 * int(count), 0)


def _count(text: str) -> Fraction | None:
    if text.isdecimal():
        return Fraction(int(text))
    number = NUMBERS.get(text)
    return number if number is not None and number.denominator == 1 else None


def _exact(plain: str, now: Now) -> int | None:
    """Return now plus hours and minutes: "2 h 30 min", "half an hour"."""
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


def _add(now: Now, months: int, days: int) -> int:
    """Return now plus so many months (cut to the month's length) and days, by the wall clock."""
    return to_ms(months_later(from_ms(now.ms, now.tz), months) + timedelta(days=days))
