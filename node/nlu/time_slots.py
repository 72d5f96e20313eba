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
from passby.node.parsing.reporting_periods import parse_period
from passby.node.parsing.sentence_times import timely_words
from passby.node.parsing.word_table_loader import words
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.nlu.tokenizer import TypedWord
    from passby.node.parsing.datetime_grammar import Now

# --- vocabulary ----------------------------------------------------------------------------

_FILLER: Final = words("""
    already only preferably around about roughly please sharp exactly maybe probably anytime latest
    ideally again just sometime also though still ca circa approximately actually instead now then
    right straight gegen etwa ungefähr bitte nur schon gerne spätestens jetzt nu dann pünktlich
    graag liefst ongeveer rond precies ergens uiterlijk dan erst pas immer altijd always
""")
"""Filler words that are dropped from a time expression."""
_ABBREVIATIONS: Final = {
    "2mrw": "tomorrow", "tmr": "tomorrow", "tmrw": "tomorrow", "2nite": "tonight", "2day": "today",
    "tonite": "tonight", "morgenochtend": "morgen ochtend", "morgenavond": "morgen avond",
    "morgenmiddag": "morgen middag", "uurtje": "uur",
}  # fmt: skip
_REWRITES: Final = {
    "tot en met": "tot",
    "(?:at|in) the moment": "",
    "half an hour|(?:eine|einer) halben? stunde|een half uur|half uur": "30 minutes",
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
_RELATIVE_WORDS: Final = words("""
    in within every each last next this since ago alle jede jeden innerhalb vor elke iedere binnen
""")
"""Words that turn a following duration into a point in time or a recurrence."""
_FOR: Final = words("for lasting für voor pour por durante pendant")
_TYPO_MIN_LENGTH: Final = 4
"""Minimum length of a word for typo correction."""
_SIMILARITY_MIN: Final = 0.86
"""Minimum `difflib` similarity for correcting a misspelling such as "wensday"."""


@cache
def _time_words() -> frozenset[str]:
    """Return all words that can occur in a time expression."""
    return timely_words() | EACH_WEEK | EACH_DAY | words("other end ende all long ganztags")


@cache
def _unambiguous_time_words() -> frozenset[str]:
    """Return the words that indicate a time in any context, unlike "in" and "may"."""
    joining = frozenset().union(AT, FROM, TO, AFTER, THIS, FOR_SO_LONG, OVER, SHORT_WEEKDAYS)
    ambiguous = words("""
        a an s am in on of the das die het end ende all long other
        jan mai april june juni august may mars elf
    """)
    return _time_words() - joining - ambiguous | {"mon", "sat", "sun", "wed", "until", "till"}


def tells_time(word: TypedWord) -> bool:
    """Return whether a word starts with a digit or indicates a time in any context.

    Words such as "in" and "the" do not.
    """
    low = word.low.rstrip(".")
    parts = re.split("[-– ]", low)
    return (
        low[:1].isdecimal()
        or low in _unambiguous_time_words()
        or (len(parts) > 1 and parts[0] in WEEKDAYS)
    )


@cache
def _corrected(word: str) -> str:
    """Correct a misspelled time word. Returns the word unchanged if nothing is close."""
    vocabulary = _time_words()
    if len(word) < _TYPO_MIN_LENGTH or not word.isalpha() or word in vocabulary or word in _FILLER:
        return word
    candidates = [
        candidate
        for candidate in sorted(vocabulary)
        if candidate[0] == word[0] and len(candidate) >= _TYPO_MIN_LENGTH
    ]
    typo_matches = [candidate for candidate in candidates if is_slip(bare(word), bare(candidate))]
    return next(iter(typo_matches or get_close_matches(word, candidates, 1, _SIMILARITY_MIN)), word)


# --- whole expressions ---------------------------------------------------------------------


def when(text: str, now: Now) -> SaidMeaning | None:
    """Parse a time expression, or return None if `text` is not one.

    The possible fields are `at`, `from` and `until` (local ISO times), `lasts` (hours), `every`
    (days, or 0 together with `months`) and `day` (true for whole days). Text that consists only of
    filler words yields no fields. An ambiguous or invalid time sets `doubt`.
    """
    tokens = (word.low.removesuffix("'s") for word in words_of(text))
    normalised = " ".join(_ABBREVIATIONS.get(word, "") or _corrected(word) for word in tokens)
    word_set = set(normalised.split())
    if word_set & NEXT and word_set & WEEKENDS and now.today().weekday() < WEEKDAYS["saturday"]:
        return _unclear(_('"{words}" could mean this coming weekend or the one after.', words=text))
    for expression, replacement in _REWRITES.items():
        normalised = re.sub(rf"(?<!\w)(?:{expression})(?!\w)", replacement, normalised)
    normalised = _SPOKEN_HOUR.sub(lambda hour: f"{NUMBERS[hour[1]]}:{NUMBERS[hour[2]]}", normalised)
    significant = _with_months([word for word in normalised.split() if word not in _FILLER], now)
    parsed = _parts(significant, now) if significant else SaidMeaning({})
    return _at_midnight(parsed) if parsed and _MIDNIGHT.search(normalised) else parsed


def _unclear(doubt: str) -> SaidMeaning:
    return SaidMeaning({"at": ""}, doubt)


def _with_months(tokens: list[str], now: Now) -> tuple[str, ...]:
    """Add the implied month to "the 27th" and "the end of the month", and drop articles."""
    today = now.today()
    for index, word in enumerate(tokens):
        day = re.fullmatch(r"([0-3]?[0-9])(?:st|nd|rd|th|ste)", word)
        nearby = {
            neighbour.rstrip(".")
            for neighbour in (*tokens[max(index - 1, 0) : index], *tokens[index + 1 : index + 3])
        }
        if day and not nearby & MONTHS.keys():
            has_passed = int(day[1]) < today.day
            tokens[index] = f"{day[1]} {_MONTH_NAMES[(today.month - 1 + has_passed) % 12]}"
    text = re.sub(
        r"(?<=end of )(?:the|this) month\b", _MONTH_NAMES[today.month - 1], " ".join(tokens)
    )
    normalised = normalise_day_phrases(text).split()
    return tuple(
        word for word in normalised if word not in ("the", "den", "der") or len(normalised) < 2
    )


_MONTH_NAMES: Final = tuple(
    next(name for name, month in MONTHS.items() if month == number) for number in range(1, 13)
)


def _at_midnight(parsed: SaidMeaning) -> SaidMeaning:
    """Replace 23:59 in each field with 00:00 of the next day."""
    fields = dict(parsed.fields)
    for field, value in parsed.fields.items():
        if str(value).endswith("T23:59"):
            fields[field] = f"{date.fromisoformat(value[:10]) + timedelta(days=1)}T00:00"
    return parsed._replace(fields=fields)


def _parts(low: tuple[str, ...], now: Now) -> SaidMeaning | None:
    """Parse one time expression, or several adjacent ones: "on saturday for two hours"."""
    if parsed := _with_length(low, now) or _single(low, now):
        return parsed
    if low[:2] in (("every", "other"), ("every", "second")):
        parsed = _parts(("every", *low[2:]), now)
        return parsed and SaidMeaning({**parsed.fields, "every": 14}, parsed.doubt)
    for cut in range(1, len(low)):
        day = _single(low[:cut], now)
        if day is None or "every" in day.fields:
            continue
        if low[cut - 1] in HOURS and low[cut] == "before" and low[-1] in {*WEEKDAYS, *HOLIDAYS}:
            return None  # "the night before christmas" is not on that day
        if parsed := _single((*low[cut:], *low[:cut]), now):
            return parsed  # "tomorrow before ten" is parsed as "before ten tomorrow"
    for cut in range(len(low) - 1, 0, -1):
        first = _single(low[:cut], now)
        second = first and _parts(low[cut:], now)
        if first and second and not (first.fields.keys() & second.fields.keys()) - {"day"}:
            return SaidMeaning({**first.fields, **second.fields}, first.doubt or second.doubt)
    return None


def _with_length(tokens: tuple[str, ...], now: Now) -> SaidMeaning | None:
    """Parse a time that also includes a duration: "tomorrow at five for two hours"."""
    for start in range(len(tokens)):
        for end in range(len(tokens), start, -1):
            rest = (*tokens[:start], *tokens[end:])
            is_relative = start > 0 and tokens[start - 1] in _RELATIVE_WORDS
            # "van 19 tot 23 uur" ends with a time of day, whereas "voor 2 uur" is a duration.
            is_hour = tokens[end - 1] in OCLOCK and tokens[start] not in _FOR
            length = None if is_relative or is_hour or not rest else _length(tokens[start:end], now)
            if length is not None and (parsed := _parts(rest, now)):
                return SaidMeaning({**parsed.fields, **length.fields}, parsed.doubt)
    return None


# --- single expressions --------------------------------------------------------------------


def _single(tokens: tuple[str, ...], now: Now) -> SaidMeaning | None:
    """Parse a single duration, recurrence, deadline, day or time of day, or return None."""
    if duration := _length(tokens, now):
        return duration
    tokens = tuple(
        _FRENCH_HOUR.sub(lambda match: f"{match[1]}:{match[2] or '00'}", " ".join(tokens)).split()
    )
    if not _is_time(tokens):
        return None
    try:
        return _recurrence(tokens, now) or _deadline(tokens, now) or _start(tokens, now)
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
    "[0-9]{1,2}(?:[:.h][0-9]{2}(?:[ap]m)?|[ap]m|:[0-9]{2}[-–][0-9].*|[-–][0-9]{1,2}(?:[ap]m|uhr|h))"
)
_ENGLISH: Final = words("one two three four five six seven eight nine ten eleven twelve")


def _is_time(tokens: tuple[str, ...]) -> bool:
    """Return whether the words look like a time, and not like part of an item name."""
    word_set = {word.rstrip(".") for word in tokens}
    days = frozenset().union(DAYS_ON, HOLIDAYS, HOURS, HOURS_TODAY, WEEKENDS, OFTEN, EACH_WEEK)
    days |= (
        WEEKDAYS.keys() - SHORT_WEEKDAYS | OCLOCK - words("h hrs hours") | words("am pm a.m p.m")
    )
    if word_set & days or (
        len(tokens) > 1 and word_set & (WEEKDAYS.keys() | LENGTHS.keys() | MONTHS.keys())
    ):
        return True
    if any(_CLOCK.fullmatch(word) or _DATE.fullmatch(word) for word in word_set):
        return True
    has_cue = (
        tokens[0] in BEFORE_HOURS | FROM | AFTER
        or tokens[0] in UNTIL
        or " ".join(tokens[:2]) in UNTIL
    )
    has_cue = has_cue or not word_set.isdisjoint(("quarter", "viertel", "past"))
    return has_cue and any(word.isdecimal() or word in _ENGLISH for word in word_set)


def _length(tokens: tuple[str, ...], now: Now) -> SaidMeaning | None:
    hours = _hours(tokens[1:] if tokens[0] in _FOR and len(tokens) > 1 else tokens, now)
    return None if hours is None else SaidMeaning({"lasts": hours})


def _hours(tokens: tuple[str, ...], now: Now) -> float | None:
    """Parse a duration and return it in hours, or None if the words are not a duration."""
    if not any(word in LENGTHS for word in tokens) or tokens[-1] not in LENGTHS.keys() | {
        "half",
        "halb",
    }:
        return None
    is_price = tokens[1:2] in (("a",), ("an",)) and tokens[0] != "half"  # "12.50 a day"
    if is_price or not (tokens[0][0].isdecimal() or tokens[0] in NUMBERS or tokens[0] in PARTS):
        return None
    end_ms = read_length(" ".join(tokens), now)
    if end_ms is None:
        return None
    if tokens in (("half", "a", "day"), ("einen", "halben", "tag"), ("een", "halve", "dag")):
        return _HALF_DAY_HOURS
    hours = round((end_ms - now.ms) / 3_600_000, 3)
    if LENGTHS.get(tokens[-1]) not in ("minutes", "hours", None):
        # round to whole days, because a daylight saving change adds or removes an hour
        hours = 24 * round(hours / 24)
    return int(hours) if hours == int(hours) else hours


def _recurrence(tokens: tuple[str, ...], now: Now) -> SaidMeaning | None:
    """Parse a recurrence such as "every sunday at nine", "weekly" or "on tuesdays"."""
    if tokens[0] in ("on", "op", "am") and tokens[1:2] and tokens[1] in EACH_WEEK:
        tokens = tokens[1:]
    if tokens[0] in OFTEN and len(tokens) == 1:
        return SaidMeaning({"every": OFTEN[tokens[0]]})
    if tokens[0] not in EVERY | EACH_WEEK or tokens[0] in ("any", "cada", "todos", "todas"):
        return None
    rest = tokens if tokens[0] in EACH_WEEK else tokens[1:]
    if rest in (("other", "week"), ("second", "week")):
        return SaidMeaning({"every": 14})
    if not rest or rest[0] in ("other", "second"):
        return None
    if rest[0] in WEEKDAYS or rest[0] in HOURS or rest[0] in ("day", "tag", "dag"):
        if rest[0] in WEEKDAYS and sum(word in WEEKDAYS for word in rest) > 1:
            return SaidMeaning({"every": 7}, _("An offer can only repeat on one day of the week."))
        interval_days, rest = (
            (7, rest) if rest[0] in WEEKDAYS else (1, rest[rest[0] not in HOURS :])
        )
        parsed = _point_or_range(rest, now) if rest else SaidMeaning({})
        return parsed and SaidMeaning({**parsed.fields, "every": interval_days}, parsed.doubt)
    counted = rest if rest[0][0].isdecimal() or rest[0] in NUMBERS else ("a", *rest)
    if LENGTHS.get(counted[-1]) == "months":
        return SaidMeaning({"every": 0, "months": 1})
    hours = _hours(counted, now)
    return None if not hours or hours % 24 else SaidMeaning({"every": int(hours) // 24})


def _deadline(tokens: tuple[str, ...], now: Now) -> SaidMeaning | None:
    """Parse a deadline such as "until friday". "Before" a day means until the previous day."""
    ends = {*UNTIL, "to"}
    size = next((size for size in (3, 2, 1) if " ".join(tokens[:size]) in ends), 0)
    parsed = _point_or_range(tokens[size:], now) if 0 < size < len(tokens) else None
    if parsed is None:
        return None
    fields = parsed.fields
    end = str(fields.get("until") or fields.get("at") or "")
    if fields.get("day") and tokens[0] in ("before", "vor", "voor", "avant", "antes"):
        first = date.fromisoformat(str(fields.get("at") or fields["from"]))
        end = (first - timedelta(days=1)).isoformat()
    return SaidMeaning({"until": end}, parsed.doubt)


def _start(tokens: tuple[str, ...], now: Now) -> SaidMeaning | None:
    """Parse a relative time ("in two hours"), a start ("after six"), a day, a time or a range."""
    if tokens[0] in words("in over dans within en") and _hours(tokens[1:], now) is not None:
        end_ms = read_length(" ".join(tokens[1:]), now)
        is_short = any(LENGTHS.get(word) in ("minutes", "hours") for word in tokens)
        return (
            None
            if end_ms is None
            else SaidMeaning({"at": _iso_time(end_ms, now)[: 16 if is_short else 10]})
        )
    if tokens[0] in AFTER - {"nach", "na"} and len(tokens) > 1:
        start = _point_or_range(tokens[1:], now)
        if start is not None and "until" not in start.fields:
            return SaidMeaning({"from": start.fields.get("at")}, start.doubt)
    if tokens[0] in _FOR or (tokens[0] == "over" and not WEEKENDS.isdisjoint(tokens[1:2])):
        tokens = tokens[
            1 + (tokens[1:2] != () and tokens[1] in ("the", "das", "de", "het", "den")) :
        ]
    return _point_or_range(tokens, now) if tokens else None


def _point_or_range(tokens: tuple[str, ...], now: Now) -> SaidMeaning | None:
    """Parse a day, a time of day or a range of them, or return None."""
    text = " ".join(tokens)
    if sum(word in WEEKDAYS or word in DAYS_ON for word in tokens) > 1 and OR.intersection(tokens):
        return _unclear(_('"{words}" mentions more than one day.', words=text))
    parsed = read_when(text, now)
    if parsed is not None and parsed.clock is not None:
        at_ms, doubt = _resolve_hour(parsed, parsed.clock, text, now)
        return SaidMeaning({"at": _iso_time(at_ms, now)}, doubt)
    span = read_span(text, now) if parsed is None else span_of(parsed, now)
    return None if span is None else SaidMeaning(_span_fields(span, now))


def _span_fields(span: Span, now: Now) -> dict[str, Any]:
    first, last = (from_ms(ms, now.tz) for ms in span)
    if span.is_moment:
        return {"at": _iso_time(span.from_ms, now)}
    if first.time() != time() or last.time() != time.max.replace(microsecond=999000):
        return {"from": _iso_time(span.from_ms, now), "until": _iso_time(span.until_ms, now)}
    day, end = first.date().isoformat(), last.date().isoformat()
    return {"at": day, "day": True} if day == end else {"from": day, "until": end, "day": True}


def _iso_time(at_ms: int, now: Now) -> str:
    return from_ms(at_ms, now.tz).isoformat(timespec="minutes")[:16]


_HALF_DAY_HOURS: Final = 12
_AMBIGUOUS_HOURS: Final = frozenset(range(6, 10))
"""Hours that are ambiguous on a named day, as people meet both at 7 a.m. and at 7 p.m."""
_CONTINENTAL: Final = words("om um naar uur uhr morgen vanavond vanmiddag vandaag heute")
"""German and Dutch words, next to which "half 5" means 4:30."""


def _resolve_hour(when: When, clock: TimeOfDay, text: str, now: Now) -> tuple[int, str]:
    """Resolve a time of day to Unix milliseconds, with a question if it is ambiguous.

    The question is "" unless a.m. or p.m. is unclear, or an expression such as "half seven" has two
    meanings.
    """
    at_ms = span_of(when, now).from_ms
    half_match = re.search(rf"(?<!\w)half ([0-9]+|{'|'.join(_ENGLISH)})(?!\w)", text)
    # "half seven" is 6:30 or 7:30, depending on the language
    if half_match and _CONTINENTAL.isdisjoint(text.split()):
        hour = int(NUMBERS.get(half_match[1]) or half_match[1]) % _HALF_DAY_HOURS
        return at_ms, _(
            '"{words}" could mean {first} or {second}.',
            words=half_match[0],
            first=f"{(hour - 1) % _HALF_DAY_HOURS or _HALF_DAY_HOURS}:30",
            second=f"{hour or _HALF_DAY_HOURS}:30",
        )
    if not clock.may_be_later or clock.is_half or clock.is_exact or when.hours is not None:
        return at_ms, ""
    present, hour = from_ms(now.ms, now.tz), clock.at.hour
    options = [
        present.replace(hour=option % 24, minute=clock.at.minute)
        for option in (hour, hour + _HALF_DAY_HOURS)
    ]
    upcoming = [moment for moment in options if moment > present]
    if when.days is None and upcoming:  # no day given: use the next occurrence
        return to_ms(upcoming[0]), ""
    is_today = when.days is None or when.days.first == now.today()
    if is_today and (len(upcoming) < 2 or hour not in _AMBIGUOUS_HOURS):
        return at_ms, ""
    if hour in _AMBIGUOUS_HOURS:
        return at_ms, _('"{words}" could be in the morning or in the evening.', words=text)
    local_time = from_ms(at_ms, now.tz)
    return to_ms(
        local_time.replace(hour=hour + _HALF_DAY_HOURS * (hour < min(_AMBIGUOUS_HOURS)))
    ), ""


# --- past periods --------------------------------------------------------------------------

_SINCE: Final = re.compile(r"(?:since|from|seit|ab|sinds|vanaf|depuis|desde) (?:the )?(.+)")
_PERIOD_FILLER: Final = re.compile(
    r"^(?:in|for|im|of|over|during|from|the|de|für|voor|von|van|so far) |(?: so far| to date)$"
)
_THIS_WEEK: Final = re.compile(r"(?:this|diese|deze) (?:week|woche)")


def past(text: str, now: Now) -> SaidMeaning | None:
    """Parse a past period: "october", "this month", "since the 1st of december".

    The result has a `from` date and, unless the period is open-ended, an inclusive `until` date.
    Returns None if the text is not a period.
    """
    normalised = " ".join(word.low for word in words_of(text))
    today = now.today()
    since = _SINCE.fullmatch(normalised)
    parsed = when(since[1], now) if since else None
    if since and parsed and (first := str(parsed.fields.get("at", parsed.fields.get("from", "")))):
        day = date.fromisoformat(first[:10])
        if day > today:
            is_weekday = not WEEKDAYS.keys().isdisjoint(since[1].split())
            day = day - timedelta(days=7) if is_weekday else day.replace(year=day.year - 1)
        return SaidMeaning({"from": day.isoformat()})
    normalised = _PERIOD_FILLER.sub("", normalised)
    if _THIS_WEEK.fullmatch(normalised):
        return SaidMeaning({"from": (today - timedelta(days=today.weekday())).isoformat()})
    try:
        span = parse_period(normalised, now.ms, now.tz)
    except UsageError:
        return None
    start, end = (from_ms(ms, now.tz).date() for ms in (span.from_ms, span.until_ms - 1))
    return SaidMeaning({"from": start.isoformat(), "until": end.isoformat()})
