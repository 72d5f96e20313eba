"""Converts the time words of a sentence to field values, tolerating typos.

The grammar of days, hours and durations is in `passby.node.parsing`. Times are returned as ISO
strings in local time: `2026-12-25T18:30`, or `2026-12-25` if only a day was named.
"""

from __future__ import annotations

import re
from datetime import date, time, timedelta
from difflib import get_close_matches
from functools import cache
from typing import TYPE_CHECKING, Any, Final

from passby.node.nlu.parse_result import SaidMeaning
from passby.node.nlu.tokenizer import bare, is_slip, words_of
from passby.node.parsing.amount_words import NUMBERS, PARTS
from passby.node.parsing.calendar_words import (
    AFTER,
    AT,
    BEFORE_HOURS,
    DAYS_ON,
    EACH_DAY,
    EACH_WEEK,
    EVERY,
    FOR_SO_LONG,
    FROM,
    HOLIDAYS,
    HOURS,
    HOURS_TODAY,
    LENGTHS,
    MONTHS,
    NEXT,
    OCLOCK,
    OFTEN,
    OR,
    OVER,
    SHORT_WEEKDAYS,
    THIS,
    TO,
    UNTIL,
    WEEKDAYS,
    WEEKENDS,
)
from passby.node.parsing.clock_phrases import TimeOfDay
from passby.node.parsing.datetime_grammar import (
    Span,
    When,
    read_length,
    read_span,
    read_when,
    span_of,
)
from passby.node.parsing.day_phrases import normalise_day_phrases
from passby.node.parsing.epoch_ms import from_ms, to_ms
from passby.node.parsing.periods import parse_period
from passby.node.parsing.sentence_times import timely_words
from passby.node.parsing.table_loader import words
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.nlu.tokenizer import TypedWord
    from passby.node.parsing.datetime_grammar import Now

# --- vocabulary ----------------------------------------------------------------------------

_IDLE: Final = words("""
    already only preferably around about roughly please sharp exactly maybe probably anytime latest
    ideally again just sometime also though still ca circa approximately actually instead now then
    right straight gegen etwa ungefähr bitte nur schon gerne spätestens jetzt nu dann pünktlich
    graag liefst ongeveer rond precies ergens uiterlijk dan erst pas immer altijd always
""")
"""Filler words that are dropped from a time expression."""
_SHORT: Final = {
    "2mrw": "tomorrow", "tmr": "tomorrow", "tmrw": "tomorrow", "2nite": "tonight", "2day": "today",
    "tonite": "tonight", "morgenochtend": "morgen ochtend", "morgenavond": "morgen avond",
    "morgenmiddag": "morgen middag", "uurtje": "uur",
}  # fmt: skip
_SAID_SO: Final = {
    "tot en met": "tot",
    "(?:at|in) the moment": "",
    "half an hour|(?:eine|einer) halben? stunde|een half uur|half uur": "30 minutes",
    "(?:a )?quarter of an hour": "15 minutes",
    "an hour and a half|anderthalb stunden|eineinhalb stunden|anderhalf uur": "90 minutes",
    "een uur": "60 minutes",
    "new year": "new-years-day",
    "lunch time": "lunchtime",
    "(?:any|some) ?time": "",
    "a quarter(?= past| to)": "quarter",
    r"between ((?:\d+ )?[a-z]+) and": r"from \1 to",
    r"for (?:an?|the|my|our) \w+(?= on )|or so": "",  # "for a birthday on saturday"
    "another(?= (?:day|week|month))": "a",
    "(?:per|pro)(?= (?:day|week|month|tag|woche|monat|dag|maand))": "a",
    "another|longer|länger|langer": "",
    r"vor(?= [0-9:.]+ uhr)": "bis",
    r"voor(?= (?:1[3-9]|2[0-4])(?:[:.][0-9]+)? uur)": "tot",  # "voor 2 uur" means "for two hours"
    r"by(?= (?:an?|\w+) (?:hours?|days?|weeks?))": "for",
    r"(half past|quarter (?:past|to)) (\w+) p\.?m\.?": r"\1 \2 in the afternoon",
    r"(?:(?:an?|eine?|\w+) (?:hours?|minutes|days?|stunden?|minuten|tage?) )?"
    r"(?:later|earlier|später|früher|eerder)(?= \w+ \w+)": "",
    "(?:the )?(?:end of|ende|eind van) (?:the |der |de )?(?:week|woche)": "sunday",
    r"(?<=for )(?:the )?(?:next|coming)(?= \w+ \w+)": "",
    r"(?<=\w )(?:all day(?: long)?|ganztags)|(?:all day(?: long)?|ganztags)(?= \w)": "",
    "all week": "this week",
    r"(?:up to|at most|max(?:imum)?|bis zu|höchstens|maximal|maximaal)"
    r"(?= \w+ (?:hour|day|week|stunde|tag|woche|uur|dag|weke))": "",
    r"(?<=\w )eve": "evening",
}
"""Regex rewrites that normalise a time expression before parsing, applied in order."""
_SPOKEN_HOUR: Final = re.compile(
    r"\b(one|two|three|four|five|six|seven|eight|nine|ten|eleven|twelve) (fifteen|thirty)\b"
)
_MIDNIGHT: Final = re.compile(r"midnight|mitternacht|middernacht|\b24 (?:uhr|uur)|24:00")
_AHEAD: Final = words("""
    in within every each last next this since ago alle jede jeden innerhalb vor elke iedere binnen
""")
"""Words that turn a following duration into a point in time or a recurrence."""
_FOR: Final = words("for lasting für voor pour por durante pendant")
_SLIP_MIN: Final = 4
"""Minimum length of a word for typo correction."""
_LIKE: Final = 0.86
"""Minimum `difflib` similarity for correcting a misspelling such as "wensday"."""


@cache
def _timely_words() -> frozenset[str]:
    """Return all words that can occur in a time expression."""
    return timely_words() | EACH_WEEK | EACH_DAY | words("other end ende all long ganztags")


@cache
def _telling() -> frozenset[str]:
    """Return the words that indicate a time in any context, unlike "in" and "may"."""
    joining = frozenset().union(AT, FROM, TO, AFTER, THIS, FOR_SO_LONG, OVER, SHORT_WEEKDAYS)
    other = words("""
        a an s am in on of the das die het end ende all long other
        jan mai april june juni august may mars elf
    """)
    return _timely_words() - joining - other | {"mon", "sat", "sun", "wed", "until", "till"}


def tells_time(word: TypedWord) -> bool:
    """Return whether a word starts with a digit or indicates a time in any context.

    Words such as "in" and "the" do not.
    """
    low = word.low.rstrip(".")
    parts = re.split("[-– ]", low)
    return low[:1].isdecimal() or low in _telling() or (len(parts) > 1 and parts[0] in WEEKDAYS)


@cache
def _spelled(word: str) -> str:
    """Correct a misspelled time word. Returns the word unchanged if nothing is close."""
    known = _timely_words()
    if len(word) < _SLIP_MIN or not word.isalpha() or word in known or word in _IDLE:
        return word
    alike = [one for one in sorted(known) if one[0] == word[0] and len(one) >= _SLIP_MIN]
    near = [one for one in alike if is_slip(bare(word), bare(one))]
    return next(iter(near or get_close_matches(word, alike, 1, _LIKE)), word)


# --- whole expressions ---------------------------------------------------------------------


def when(text: str, now: Now) -> SaidMeaning | None:
    """Parse a time expression, or return None if `text` is not one.

    The possible fields are `at`, `from` and `until` (local ISO times), `lasts` (hours), `every`
    (days, or 0 together with `months`) and `day` (true for whole days). Text that consists only of
    filler words yields no fields. An ambiguous or invalid time sets `doubt`.
    """
    typed = (word.low.removesuffix("'s") for word in words_of(text))
    said = " ".join(_SHORT.get(word, "") or _spelled(word) for word in typed)
    low = set(said.split())
    if low & NEXT and low & WEEKENDS and now.today().weekday() < WEEKDAYS["saturday"]:
        return _unclear(_('"{words}" may be this one or the one after.', words=text))
    for expression, plain in _SAID_SO.items():
        said = re.sub(rf"(?<!\w)(?:{expression})(?!\w)", plain, said)
    said = _SPOKEN_HOUR.sub(lambda hour: f"{NUMBERS[hour[1]]}:{NUMBERS[hour[2]]}", said)
    telling = _with_months([word for word in said.split() if word not in _IDLE], now)
    found = _parts(telling, now) if telling else SaidMeaning({})
    return _at_midnight(found) if found and _MIDNIGHT.search(said) else found


def _unclear(doubt: str) -> SaidMeaning:
    return SaidMeaning({"at": ""}, doubt)


def _with_months(low: list[str], now: Now) -> tuple[str, ...]:
    """Add the implied month to "the 27th" and "the end of the month", and drop articles."""
    today = now.today()
    for at, word in enumerate(low):
        day = re.fullmatch(r"([0-3]?[0-9])(?:st|nd|rd|th|ste)", word)
        beside = {one.rstrip(".") for one in (*low[max(at - 1, 0) : at], *low[at + 1 : at + 3])}
        if day and not beside & MONTHS.keys():
            is_over = int(day[1]) < today.day
            low[at] = f"{day[1]} {_MONTH_NAMES[(today.month - 1 + is_over) % 12]}"
    said = re.sub(r"(?<=end of )(?:the|this) month\b", _MONTH_NAMES[today.month - 1], " ".join(low))
    found = normalise_day_phrases(said).split()
    return tuple(word for word in found if word not in ("the", "den", "der") or len(found) < 2)


_MONTH_NAMES: Final = tuple(
    next(name for name, month in MONTHS.items() if month == number) for number in range(1, 13)
)


def _at_midnight(found: SaidMeaning) -> SaidMeaning:
    """Replace 23:59 in each field with 00:00 of the next day."""
    fields = dict(found.fields)
    for field, value in found.fields.items():
        if str(value).endswith("T23:59"):
            fields[field] = f"{date.fromisoformat(value[:10]) + timedelta(days=1)}T00:00"
    return found._replace(fields=fields)


def _parts(low: tuple[str, ...], now: Now) -> SaidMeaning | None:
    """Parse one time expression, or several adjacent ones: "on saturday for two hours"."""
    if found := _with_length(low, now) or _one(low, now):
        return found
    if low[:2] in (("every", "other"), ("every", "second")):
        found = _parts(("every", *low[2:]), now)
        return found and SaidMeaning({**found.fields, "every": 14}, found.doubt)
    for cut in range(1, len(low)):
        day = _one(low[:cut], now)
        if day is None or "every" in day.fields:
            continue
        if low[cut - 1] in HOURS and low[cut] == "before" and low[-1] in {*WEEKDAYS, *HOLIDAYS}:
            return None  # "the night before christmas" is not on that day
        if found := _one((*low[cut:], *low[:cut]), now):
            return found  # "tomorrow before ten" is parsed as "before ten tomorrow"
    for cut in range(len(low) - 1, 0, -1):
        first = _one(low[:cut], now)
        then = first and _parts(low[cut:], now)
        if first and then and not (first.fields.keys() & then.fields.keys()) - {"day"}:
            return SaidMeaning({**first.fields, **then.fields}, first.doubt or then.doubt)
    return None


def _with_length(low: tuple[str, ...], now: Now) -> SaidMeaning | None:
    """Parse a time that also includes a duration: "tomorrow at five for two hours"."""
    for start in range(len(low)):
        for end in range(len(low), start, -1):
            rest = (*low[:start], *low[end:])
            is_ahead = start > 0 and low[start - 1] in _AHEAD
            # "van 19 tot 23 uur" ends with a time of day, whereas "voor 2 uur" is a duration.
            is_hour = low[end - 1] in OCLOCK and low[start] not in _FOR
            length = None if is_ahead or is_hour or not rest else _length(low[start:end], now)
            if length is not None and (found := _parts(rest, now)):
                return SaidMeaning({**found.fields, **length.fields}, found.doubt)
    return None


# --- single expressions --------------------------------------------------------------------


def _one(low: tuple[str, ...], now: Now) -> SaidMeaning | None:
    """Parse a single duration, recurrence, deadline, day or time of day, or return None."""
    if found := _length(low, now):
        return found
    low = tuple(_FRENCH_HOUR.sub(lambda at: f"{at[1]}:{at[2] or '00'}", " ".join(low)).split())
    if not _is_time(low):
        return None
    try:
        return _again(low, now) or _until(low, now) or _begun(low, now)
    except UsageError as error:
        return _unclear(error.message)
    except (OverflowError, ValueError):
        return None


_FRENCH_HOUR: Final = re.compile(r"\b([0-9]{1,2})(?:[.:]([0-9]{2}))? ?h\b")
_DATE: Final = re.compile(
    r"[0-9]{4}-[0-9]{2}-[0-9]{2}|[0-9]{1,2}([/.])[0-9]{1,2}(?:\1(?:[0-9]{4}|[0-9]{2})?)?"
    r"|[0-9]{1,2}-[0-9]{1,2}-[0-9]{4}"
)
_CLOCK: Final = re.compile(
    r"[0-9]{1,2}(?:[:.h][0-9]{2}(?:[ap]m)?|[ap]m|:[0-9]{2}[-–][0-9].*|[-–][0-9]{1,2}(?:[ap]m|uhr|h))"
)
_ENGLISH: Final = words("one two three four five six seven eight nine ten eleven twelve")


def _is_time(low: tuple[str, ...]) -> bool:
    """Return whether the words look like a time, and not like part of an item name."""
    named = {word.rstrip(".") for word in low}
    days = frozenset().union(DAYS_ON, HOLIDAYS, HOURS, HOURS_TODAY, WEEKENDS, OFTEN, EACH_WEEK)
    days |= (
        WEEKDAYS.keys() - SHORT_WEEKDAYS | OCLOCK - words("h hrs hours") | words("am pm a.m p.m")
    )
    if named & days or (
        len(low) > 1 and named & (WEEKDAYS.keys() | LENGTHS.keys() | MONTHS.keys())
    ):
        return True
    if any(_CLOCK.fullmatch(word) or _DATE.fullmatch(word) for word in named):
        return True
    is_said = low[0] in BEFORE_HOURS | FROM | AFTER or low[0] in UNTIL or " ".join(low[:2]) in UNTIL
    is_said = is_said or not named.isdisjoint(("quarter", "viertel", "past"))
    return is_said and any(word.isdecimal() or word in _ENGLISH for word in named)


def _length(low: tuple[str, ...], now: Now) -> SaidMeaning | None:
    hours = _hours(low[1:] if low[0] in _FOR and len(low) > 1 else low, now)
    return None if hours is None else SaidMeaning({"lasts": hours})


def _hours(low: tuple[str, ...], now: Now) -> float | None:
    """Parse a duration and return it in hours, or None if the words are not a duration."""
    if not any(word in LENGTHS for word in low) or low[-1] not in LENGTHS.keys() | {"half", "halb"}:
        return None
    is_price = low[1:2] in (("a",), ("an",)) and low[0] != "half"  # "12.50 a day"
    if is_price or not (low[0][0].isdecimal() or low[0] in NUMBERS or low[0] in PARTS):
        return None
    end_ms = read_length(" ".join(low), now)
    if end_ms is None:
        return None
    if low in (("half", "a", "day"), ("einen", "halben", "tag"), ("een", "halve", "dag")):
        return _HALF
    hours = round((end_ms - now.ms) / 3_600_000, 3)
    if LENGTHS.get(low[-1]) not in ("minutes", "hours", None):
        # round to whole days, because a daylight saving change adds or removes an hour
        hours = 24 * round(hours / 24)
    return int(hours) if hours == int(hours) else hours


def _again(low: tuple[str, ...], now: Now) -> SaidMeaning | None:
    """Parse a recurrence such as "every sunday at nine", "weekly" or "on tuesdays"."""
    if low[0] in ("on", "op", "am") and low[1:2] and low[1] in EACH_WEEK:
        low = low[1:]
    if low[0] in OFTEN and len(low) == 1:
        return SaidMeaning({"every": OFTEN[low[0]]})
    if low[0] not in EVERY | EACH_WEEK or low[0] in ("any", "cada", "todos", "todas"):
        return None
    rest = low if low[0] in EACH_WEEK else low[1:]
    if rest in (("other", "week"), ("second", "week")):
        return SaidMeaning({"every": 14})
    if not rest or rest[0] in ("other", "second"):
        return None
    if rest[0] in WEEKDAYS or rest[0] in HOURS or rest[0] in ("day", "tag", "dag"):
        if rest[0] in WEEKDAYS and sum(word in WEEKDAYS for word in rest) > 1:
            return SaidMeaning({"every": 7}, _("An offer comes again on one day of the week."))
        often, rest = (7, rest) if rest[0] in WEEKDAYS else (1, rest[rest[0] not in HOURS :])
        found = _point(rest, now) if rest else SaidMeaning({})
        return found and SaidMeaning({**found.fields, "every": often}, found.doubt)
    counted = rest if rest[0][0].isdecimal() or rest[0] in NUMBERS else ("a", *rest)
    if LENGTHS.get(counted[-1]) == "months":
        return SaidMeaning({"every": 0, "months": 1})
    hours = _hours(counted, now)
    return None if not hours or hours % 24 else SaidMeaning({"every": int(hours) // 24})


def _until(low: tuple[str, ...], now: Now) -> SaidMeaning | None:
    """Parse a deadline such as "until friday". "Before" a day means until the previous day."""
    ends = {*UNTIL, "to"}
    size = next((size for size in (3, 2, 1) if " ".join(low[:size]) in ends), 0)
    found = _point(low[size:], now) if 0 < size < len(low) else None
    if found is None:
        return None
    fields = found.fields
    end = str(fields.get("until") or fields.get("at") or "")
    if fields.get("day") and low[0] in ("before", "vor", "voor", "avant", "antes"):
        first = date.fromisoformat(str(fields.get("at") or fields["from"]))
        end = (first - timedelta(days=1)).isoformat()
    return SaidMeaning({"until": end}, found.doubt)


def _begun(low: tuple[str, ...], now: Now) -> SaidMeaning | None:
    """Parse a relative time ("in two hours"), a start ("after six"), a day, a time or a range."""
    if low[0] in words("in over dans within en") and _hours(low[1:], now) is not None:
        end_ms = read_length(" ".join(low[1:]), now)
        is_short = any(LENGTHS.get(word) in ("minutes", "hours") for word in low)
        return (
            None
            if end_ms is None
            else SaidMeaning({"at": _shown(end_ms, now)[: 16 if is_short else 10]})
        )
    if low[0] in AFTER - {"nach", "na"} and len(low) > 1:
        begun = _point(low[1:], now)
        if begun is not None and "until" not in begun.fields:
            return SaidMeaning({"from": begun.fields.get("at")}, begun.doubt)
    if low[0] in _FOR or (low[0] == "over" and not WEEKENDS.isdisjoint(low[1:2])):
        low = low[1 + (low[1:2] != () and low[1] in ("the", "das", "de", "het", "den")) :]
    return _point(low, now) if low else None


def _point(low: tuple[str, ...], now: Now) -> SaidMeaning | None:
    """Parse a day, a time of day or a range of them, or return None."""
    plain = " ".join(low)
    if sum(word in WEEKDAYS or word in DAYS_ON for word in low) > 1 and OR.intersection(low):
        return _unclear(_('"{words}" may be either.', words=plain))
    found = read_when(plain, now)
    if found is not None and found.clock is not None:
        at_ms, doubt = _hour(found, found.clock, plain, now)
        return SaidMeaning({"at": _shown(at_ms, now)}, doubt)
    span = read_span(plain, now) if found is None else span_of(found, now)
    return None if span is None else SaidMeaning(_span(span, now))


def _span(span: Span, now: Now) -> dict[str, Any]:
    first, last = (from_ms(ms, now.tz) for ms in span)
    if span.is_moment:
        return {"at": _shown(span.from_ms, now)}
    if first.time() != time() or last.time() != time.max.replace(microsecond=999000):
        return {"from": _shown(span.from_ms, now), "until": _shown(span.until_ms, now)}
    day, end = first.date().isoformat(), last.date().isoformat()
    return {"at": day, "day": True} if day == end else {"from": day, "until": end, "day": True}


def _shown(at_ms: int, now: Now) -> str:
    return from_ms(at_ms, now.tz).isoformat(timespec="minutes")[:16]


_HALF: Final = 12
_BARE_HOURS: Final = frozenset(range(6, 10))
"""Hours that are ambiguous on a named day, as people meet both at 7 a.m. and at 7 p.m."""
_CONTINENTAL: Final = words("om um naar uur uhr morgen vanavond vanmiddag vandaag heute")
"""German and Dutch words, next to which "half 5" means 4:30."""


def _hour(when: When, clock: TimeOfDay, plain: str, now: Now) -> tuple[int, str]:
    """Resolve a time of day to Unix milliseconds, with a question if it is ambiguous.

    The question is "" unless a.m. or p.m. is unclear, or an expression such as "half seven" has two
    meanings.
    """
    at_ms = span_of(when, now).from_ms
    said = re.search(rf"(?<!\w)half ([0-9]+|{'|'.join(_ENGLISH)})(?!\w)", plain)
    # "half seven" is 6:30 or 7:30, depending on the language
    if said and _CONTINENTAL.isdisjoint(plain.split()):
        hour = int(NUMBERS.get(said[1]) or said[1]) % _HALF
        return at_ms, _(
            '"{words}" may be {first} or {second}.',
            words=said[0],
            first=f"{(hour - 1) % _HALF or _HALF}:30",
            second=f"{hour or _HALF}:30",
        )
    if not clock.may_be_later or clock.is_half or clock.is_exact or when.hours is not None:
        return at_ms, ""
    present, hour = from_ms(now.ms, now.tz), clock.at.hour
    both = [present.replace(hour=one % 24, minute=clock.at.minute) for one in (hour, hour + _HALF)]
    coming = [one for one in both if one > present]
    if when.days is None and coming:  # no day given: use the next occurrence
        return to_ms(coming[0]), ""
    is_today = when.days is None or when.days.first == now.today()
    if is_today and (len(coming) < 2 or hour not in _BARE_HOURS):
        return at_ms, ""
    if hour in _BARE_HOURS:
        return at_ms, _('"{words}" may be in the morning or in the evening.', words=plain)
    there = from_ms(at_ms, now.tz)
    return to_ms(there.replace(hour=hour + _HALF * (hour < min(_BARE_HOURS)))), ""


# --- past periods --------------------------------------------------------------------------

_SINCE: Final = re.compile(r"(?:since|from|seit|ab|sinds|vanaf|depuis|desde) (?:the )?(.+)")
_ABOUT: Final = re.compile(
    r"^(?:in|for|im|of|over|during|from|the|de|für|voor|von|van|so far) |(?: so far| to date)$"
)
_THIS_WEEK: Final = re.compile(r"(?:this|diese|deze) (?:week|woche)")


def past(text: str, now: Now) -> SaidMeaning | None:
    """Parse a past period: "october", "this month", "since the 1st of december".

    The result has a `from` date and, unless the period is open-ended, an inclusive `until` date.
    Returns None if the text is not a period.
    """
    plain = " ".join(word.low for word in words_of(text))
    today = now.today()
    since = _SINCE.fullmatch(plain)
    begun = when(since[1], now) if since else None
    if since and begun and (first := str(begun.fields.get("at", begun.fields.get("from", "")))):
        day = date.fromisoformat(first[:10])
        if day > today:
            is_weekday = not WEEKDAYS.keys().isdisjoint(since[1].split())
            day = day - timedelta(days=7) if is_weekday else day.replace(year=day.year - 1)
        return SaidMeaning({"from": day.isoformat()})
    plain = _ABOUT.sub("", plain)
    if _THIS_WEEK.fullmatch(plain):
        return SaidMeaning({"from": (today - timedelta(days=today.weekday())).isoformat()})
    try:
        span = parse_period(plain, now.ms, now.tz)
    except UsageError:
        return None
    start, end = (from_ms(ms, now.tz).date() for ms in (span.from_ms, span.until_ms - 1))
    return SaidMeaning({"from": start.isoformat(), "until": end.isoformat()})
