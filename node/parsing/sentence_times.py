"""Extracts a listing's times from its description: pickup, expiry, loan length and repeats."""

from __future__ import annotations

import re
from functools import cache
from typing import Final, NamedTuple

from passby.node.parsing.amount_words import NUMBERS, OTHER_MEASURES, PARTS, UNITS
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
    MONTH,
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
    WEEKS,
)
from passby.node.parsing.datetime_grammar import (
    Now,
    Span,
    read_length,
    read_moment,
    read_span,
    read_when,
    span_of,
)
from passby.node.parsing.day_phrases import normalise_day_phrases
from passby.node.parsing.money_words import FOR
from passby.node.parsing.month_arithmetic import MONTH_S, months_said
from passby.node.parsing.sentence_parts import GAP, SaidWord, cut, words_in
from passby.node.parsing.sentence_words import COLOURS, DENIED, DONE, LOOSE, RESERVED

_DAY_S: Final = 86_400
_TIME_WORDS_MAX: Final = 9
"""Maximum number of words in a time, as in "from Thursday 24 December 18:00 to 20:00"."""
_ARTICLES: Final = frozenset({"ein", "eine", "einen", "een", "un", "une", "una"})
_TIMES_MAX: Final = 4
"""Maximum number of times in one sentence: pickup, expiry, duration and repeat interval."""
_HOUR: Final = re.compile(r"([01]?[0-9]|2[0-4])(?:[:.]([0-5][0-9]))?([ap]\.?m\.?|h[0-5][0-9]|uhr)?")
_DATE: Final = re.compile(
    r"[0-9]{4}-[0-9]{2}-[0-9]{2}.*|[0-9]{1,2}([-/.])[0-9]{1,2}\1(?:[0-9]{4}|[0-9]{2})?"
)


_DAYS_OF_WEEK: Final = "|".join(sorted(WEEKDAYS.keys() - SHORT_WEEKDAYS, key=len, reverse=True))
_BEFORE: Final = re.compile(
    rf"(?<!\w)(?:(?:vor|avant|antes del?)\s(?=(?:{_DAYS_OF_WEEK})(?!\w))"
    rf"|voor\s(?=(?:{_DAYS_OF_WEEK})\s(?:weg|opgehaald|ophalen|afhalen)(?!\w)))",
    re.IGNORECASE,
)
"""Matches German, French, Spanish and Dutch words for "before" in front of a weekday.

Dutch "voor" counts only with a word such as "weg", because "soep voor vrijdag" is soup for that
day.
"""


class Times(NamedTuple):
    """The times extracted from a sentence, and the text that remains.

    Args:
        text: the sentence without the times.
        until_ms: the end named by a phrase such as "until friday", in Unix milliseconds.
        span: the pickup window, or the days that were named.
        is_moment: only the start of `span` was named, as in "friday at seven".
        lent_s: a duration in seconds, usually the length of a loan.
        every_s: the repeat interval in seconds.
        other_days: further weekdays that were named, which one listing cannot cover.
    """

    text: str
    until_ms: int | None = None
    span: Span | None = None
    is_moment: bool = False
    lent_s: int | None = None
    every_s: int | None = None
    other_days: tuple[str, ...] = ()


def take_times(text: str, now: Now) -> Times:
    """Cut up to four time expressions out of a sentence, and return them with the rest.

    Raises:
        UsageError: a date is impossible or ambiguous.
    """
    text = _BEFORE.sub("before ", re.sub("fin de semana", "finde", text, flags=re.IGNORECASE))
    times = Times(normalise_day_phrases(_with_plain_intervals(text)))
    for _ in range(_TIMES_MAX):
        updated = _next(times, now)
        if updated is None:
            break
        times = updated
    return times


_EVERY_OTHER: Final = re.compile(
    r"\b(?:every (?:other|second|2nd)|(?:on )?alternate|jede[ns]? (?:zweite[ns]?|2\.))"
    rf" (?:(?P<day>{_DAYS_OF_WEEK})|(?P<unit>day|week|month|tag|woche|monat))\b"
    r"(?! (?:of|in|im|des)\b)",
    re.IGNORECASE,
)
_GERMAN_EVERY: Final = re.compile(r"\balle (?=\w+ (?:tage|wochen|monate)\b)", re.IGNORECASE)


def _with_plain_intervals(text: str) -> str:
    """Rewrite "every other Friday" and "alle 2 Wochen" in the form "every 2 weeks"."""

    def in_plain_form(match: re.Match[str]) -> str:
        if match["day"]:
            return f"every 2 weeks on {match['day']}"
        unit = match["unit"].casefold()
        return f"every 2 {LENGTHS.get(unit, 'months')}"

    return _EVERY_OTHER.sub(in_plain_form, _GERMAN_EVERY.sub("every ", text))


@cache
def timely_words() -> frozenset[str]:
    """Return all words that can occur in a time expression."""
    until_words = (" ".join(UNTIL)).split()
    return frozenset().union(
        WEEKDAYS, MONTHS, DAYS_ON, HOURS, HOURS_TODAY, WEEKENDS, WEEKS, MONTH, HOLIDAYS, THIS, NEXT,
        LENGTHS, NUMBERS, PARTS, AT, FROM, TO, AFTER, EVERY, OFTEN, OCLOCK, FOR_SO_LONG,
        OVER, _THE, until_words,
        ("day", "eve", "am", "pm", "a.m", "p.m", "quarter", "viertel", "kwart", "past", "over"),
    )  # fmt: skip


def _is_time_word(word: SaidWord) -> bool:
    if word.text[0].isdecimal():
        return True
    if word.low.rstrip(".") in timely_words():
        return True
    return all(part in timely_words() for part in re.split("[-–]", word.low.rstrip(".")))


def _next(so_far: Times, now: Now) -> Times | None:
    """Extract the first remaining time from `so_far.text`, or return None if there is none."""
    text = so_far.text
    words = words_in(text)
    for index, first in enumerate(words):
        if (
            not _is_time_word(first)
            or (index and words[index - 1].low in DONE)
            or _is_excluded(words, index)
        ):
            continue
        if _is_backpack(words, index):
            continue
        run = [first]
        for word in words[index + 1 : index + _TIME_WORDS_MAX]:
            if GAP in text[run[-1].end : word.start] or not _is_time_word(word):
                break
            if run[-1].is_last and word.is_last and word.text.isdecimal():
                break  # the 2 in "14 February, 2, 80 euro each" is not part of the date
            run.append(word)
        if run[1:] and run[-1].low in _ARTICLES and run[-2].low not in AT and not run[-1].is_last:
            run.pop()  # "bis morgen Abend eine Leiter" is not at one o'clock
        if not run[1:] and first.low in COLOURS and index and not words[index - 1].is_last:
            continue  # "iPhone 13 midnight"
        for size in range(len(run), 0, -1):
            next_word = words[index + size] if index + size < len(words) else None
            if next_word is not None and GAP in text[run[size - 1].end : next_word.start]:
                next_word = None
            updated = _read(so_far, run[:size], next_word, now)
            if updated is not None:
                return updated._replace(text=cut(text, first.start, run[size - 1].end))
    return None


def _is_backpack(words: list[SaidWord], at: int) -> bool:
    """Return whether the word at index `at` is part of French "à dos", as in "sac à dos".

    That means "backpack", and must not be mistaken for the Spanish time "at two".
    """
    pairs = (words[first : first + 2] for first in (at - 1, at) if first >= 0)
    return any([word.low for word in pair] == ["à", "dos"] for pair in pairs)


def _is_excluded(words: list[SaidWord], at: int) -> bool:
    """Return whether the time at index `at` is negated ("not on sundays") or reserved."""
    before = at - 1
    while before >= 0 and _is_time_word(words[before]) and not words[before].is_last:
        before -= 1
    if before >= 0 and words[before].low in DENIED and not words[before].is_last:
        return True
    after = at
    while after < len(words) and _is_time_word(words[after]) and not words[after].is_last:
        after += 1
    return after < len(words) and words[after].low in RESERVED


def _read(
    so_far: Times, tokens: list[SaidWord], next_word: SaidWord | None, now: Now
) -> Times | None:
    """Return `so_far` with the words parsed as one more time, or None if they are not one."""
    low = [word.low for word in tokens]
    time_text = " ".join(low)
    first = low[0]
    recurrence = _recurrence_words(low) if so_far.every_s is None else None
    if recurrence is not None:
        return _with_recurrence(so_far, recurrence, now)
    until = next((size for size in (3, 2, 1) if " ".join(low[:size]) in UNTIL), 0)
    is_size = (
        low[-1].isdecimal()
        and next_word is not None
        and next_word.low in UNITS.keys() | OTHER_MEASURES
    )
    if (
        until
        and not is_size  # "a seat for children up to 18 kg"
        and so_far.until_ms is None
        and len(low) > until
        and _is_certain_time(low[until:], strict=False)
    ):
        if so_far.span is not None and not any(
            _is_day(low, at, strict=True) for at in range(until, len(low))
        ):
            now = now._replace(ms=so_far.span.from_ms)  # "tomorrow until 18:00"
        until_ms = read_moment(time_text, now)
        return None if until_ms is None else so_far._replace(until_ms=until_ms)
    if first in FOR and so_far.lent_s is None and len(low) > 1:
        # "toys for 2 years" names an age
        is_span = LENGTHS.get(low[-1]) not in (None, "months", "years")
        end_ms = read_length(time_text, now) if is_span else None
        if end_ms is not None:
            return so_far._replace(lent_s=(end_ms - now.ms + 500) // 1000)
    if low[1:] and so_far.span is None and so_far.lent_s is None:
        during = _loan_period(low, now)
        if during is not None:
            lent_s = (during.until_ms - max(during.from_ms, now.ms) + 500) // 1000
            return so_far._replace(span=during, lent_s=lent_s)
    if so_far.span is not None or _is_open(low) or not _is_standalone(tokens, next_word):
        return None
    low, other_days = _one_day(low)
    time_text = " ".join(low)
    so_far = so_far._replace(other_days=so_far.other_days or other_days)
    if not _is_certain_time(low, strict=True):
        return None
    span = read_span(time_text, now)
    if span is not None:
        return so_far._replace(span=span)
    when = read_when(time_text, now)
    span = None if when is None else span_of(when, now)
    is_moment = span is not None and span.is_moment
    return so_far._replace(span=span, is_moment=True) if is_moment else None


def _recurrence_words(low: list[str]) -> list[str] | None:
    """Normalise a recurring time to start with "every" or a word such as "weekly".

    Returns None if the words do not describe a recurrence.
    """
    if low[0] in AT and low[1:] and low[1] in EACH_WEEK:
        return low[1:]
    day = next((at for at, word in enumerate(low) if word in WEEKDAYS), len(low))
    if low[day + 1 :] and low[day + 1] in EACH_DAY and AT.issuperset(low[:day]):
        return ["every", *low[day:]]  # "on monday evenings"
    is_each_day = low[-1] in EACH_DAY and AT.issuperset(low[:-1])
    if is_each_day or " ".join(low) in ("le matin", "le soir"):
        return ["every", low[-1]]
    return low if low[0] in EVERY | EACH_WEEK | OFTEN.keys() else None


def _with_recurrence(so_far: Times, low: list[str], now: Now) -> Times | None:
    """Add a recurrence to `so_far`: "every saturday", "jeden Samstag 10-12 Uhr", "weekly".

    Returns None if the words cannot be parsed.
    """
    if low[0] in OFTEN:
        return so_far._replace(every_s=OFTEN[low[0]] * _DAY_S) if len(low) == 1 else None
    rest = low if low[0] in EACH_WEEK else low[1:]
    if rest[:1] in (["les"], ["los"], ["las"]):
        rest = rest[1:]
    if not rest:
        return None
    if rest[0] in WEEKDAYS:
        rest, other_days = _first_day(rest)
        if not _is_certain_time(rest, strict=True) and rest[0] not in SHORT_WEEKDAYS:
            return None  # the 6 in "every Saturday 6 rolls" is not an hour
        time_text = " ".join(rest)
        when = read_when(time_text, now)
        span = read_span(time_text, now) or (span_of(when, now) if when else None)
        if span is None:
            return None
        so_far = so_far._replace(every_s=7 * _DAY_S, other_days=other_days)
        return so_far._replace(span=span, is_moment=span.is_moment)
    if rest[0] in HOURS:  # "every morning"
        when = read_when(" ".join(rest), now)
        span = None if when is None else span_of(when, now)
        if span is None:
            return None
        return so_far._replace(every_s=_DAY_S, span=span, is_moment=span.is_moment)
    is_counted = rest[0][0].isdecimal() or rest[0] in NUMBERS
    interval_text = " ".join(rest if is_counted else ["a", *rest])
    if months := months_said(interval_text):
        return so_far._replace(every_s=months * MONTH_S)
    length = read_length(interval_text, now)
    if length is None or LENGTHS.get(rest[-1]) not in ("days", "weeks", "fortnights"):
        return None
    return so_far._replace(every_s=(length - now.ms + 500) // 1000)


def _first_day(low: list[str]) -> tuple[list[str], tuple[str, ...]]:
    """Split "tuesdays and thursdays 10-12" into "tuesdays 10-12" and the other weekdays."""
    others = []
    rest = low[1:]
    while rest:
        size = 2 if rest[0] in OR and len(rest) > 1 else 1
        if rest[size - 1] not in WEEKDAYS:
            break
        others.append(rest[size - 1].capitalize())
        rest = rest[size:]
    return [low[0], *rest], tuple(others)


# --- distinguishing times from other text ------------------------------------------------


def _loan_period(low: list[str], now: Now) -> Span | None:
    """Parse a loan period such as "over the weekend" or "for the afternoon", or return None."""
    is_loan = low[0] in OVER and (WEEKENDS | HOLIDAYS.keys()).intersection(low)
    if not is_loan and not (
        low[0] in FOR and low[1] in _THE and _is_certain_time(low, strict=True)
    ):
        return None
    return read_span(" ".join(low[2:] if low[1] in _THE else low[1:]), now)


def _one_day(low: list[str]) -> tuple[list[str], tuple[str, ...]]:
    """Split "tuesday and thursday" into its first day and the other days.

    Consecutive days are left together, because they form a range.
    """
    days = [word for word in low if word not in AT]
    if len(days) < 3 or days[1] not in OR or not {days[0], days[2]} <= WEEKDAYS.keys():
        return low, ()
    if (WEEKDAYS[days[2]] - WEEKDAYS[days[0]]) % 7 == 1:
        return low, ()
    return _first_day(days)


_THE: Final = frozenset({"the", "den", "das", "die", "de", "het", "le", "la", "el"})


def _is_open(low: list[str]) -> bool:
    """Return whether the words end with a dangling preposition such as "on".

    "am" is a German preposition, but the English time "5 am" does not count.
    """
    is_am = low[-1] == "am" and low[-2:-1] != [] and low[-2][-1].isdecimal()
    return low[-1] in AT | FROM | TO | AFTER and not is_am


def _is_standalone(tokens: list[SaidWord], next_word: SaidWord | None) -> bool:
    """Return whether time words stand apart from the item's name, as in "soup, Friday".

    In "Friday night lights" or "Christmas tree", they are part of the name instead.
    """
    if next_word is None or tokens[-1].is_last or next_word.low in LOOSE:
        return True
    low = tokens[0].low
    if low == "a" and tokens[1:] and tokens[1].low in HOLIDAYS | WEEKDAYS:
        return False  # "a Christmas tree", although Spanish "a" can introduce a time
    return (
        (low in AT and low != "the")
        or low in FROM | THIS | NEXT
        or low in DAYS_ON
        or low in HOURS_TODAY
        or any(":" in word.text for word in tokens)
    )


def _is_certain_time(low: list[str], *, strict: bool) -> bool:
    """Return whether the words are certainly a time, and not part of an item's name.

    `strict` is false after a word such as "until", in which case any words pass.
    """
    has_day = any(_is_day(low, index, strict=strict) for index in range(len(low)))
    has_hour = False
    for index, word in enumerate(low):
        if not (word[0].isdecimal() or (word in NUMBERS and word not in ("a", "an"))):
            continue
        before, after = _adjacent_words(low, index)
        if {before, after} & (MONTHS.keys() | {"of", "de"}) or after in LENGTHS:
            continue
        if after in _HOUR_SIGNS or before in BEFORE_HOURS or low[:index][-2:] == ["quarter", "to"]:
            has_hour = True
        elif _YEAR.fullmatch(word) or (word not in NUMBERS and not word.isdecimal()):
            has_hour |= _is_hour(word, strict=strict and not has_day)
        elif strict and before not in FROM | TO and after not in TO:
            return False  # a bare number, like the 5 in "Golf 5"
    return has_day or has_hour or not strict


_HOUR_SIGNS: Final = OCLOCK | {"am", "pm", "a.m", "p.m"}
_YEAR: Final = re.compile("20[0-9]{2}")


def _adjacent_words(low: list[str], at: int) -> tuple[str, str]:
    """Return the words before and after index `at`, without trailing full stops ("Dec.")."""
    before = low[at - 1] if at else ""
    after = low[at + 1] if at + 1 < len(low) else ""
    return before.rstrip("."), after.rstrip(".")


def _is_day(low: list[str], at: int, *, strict: bool) -> bool:
    """Return whether the word at index `at` names a day, a range of days or a part of a day."""
    word = low[at].rstrip(".")
    before, after = _adjacent_words(low, at)
    if word in WEEKDAYS:
        return not strict or word not in SHORT_WEEKDAYS
    if word in WEEKS | MONTH | {"night", "nacht"}:
        return not strict or before in THIS | NEXT
    if word in MONTHS:
        return before[:1].isdecimal() or after[:1].isdecimal() or before in ("of", "de")
    if re.fullmatch(r"[0-9]{1,2}/[0-9]{1,2}", word):
        return before in AT  # "on 24/12" is a date, but a model "in 1/24" is a scale
    return (
        word in _DAYS
        or _DATE.fullmatch(low[at]) is not None
        or ("-" in word and WEEKDAYS.keys() >= set(word.split("-")))  # "fri-sun"
    )


_DAYS: Final = frozenset().union(DAYS_ON, HOURS_TODAY, HOLIDAYS, WEEKENDS, HOURS)


def _is_hour(word: str, *, strict: bool) -> bool:
    """Return whether a word is a time of day or a range, like "18:00", "7pm", "19:00-23:00".

    A size such as "3-6" is not. If `strict` is true, neither is a word such as "1:18", which could
    be the scale of a model.
    """
    hours = [_HOUR.fullmatch(part) for part in re.split("[-–]", word)]
    if not all(hours) or len(hours) > 2:
        return False
    unambiguous = [hour for hour in hours if hour and (hour[3] or (hour[2] and ":" in hour[0]))]
    return bool(unambiguous) and (
        not strict or any(hour[3] or hour[1] not in "123" for hour in unambiguous)
    )
