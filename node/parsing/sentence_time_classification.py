"""Decides whether a listing's times are a loan period, an amount of work or a pickup window."""

from __future__ import annotations

from datetime import time, tzinfo
from typing import Final

from passby.node.parsing.amounts import Counted, TypedAmount, show_amount
from passby.node.parsing.datetime_grammar import Now, Span
from passby.node.parsing.sentence_parts import ONE, Sentence
from passby.node.parsing.sentence_times import Times
from passby.node.parsing.sentence_words import TURNS
from passby.node.parsing.times import from_ms, show_span
from passby.protocol.i18n import gettext as _
from passby.protocol.units import Unit

MEETING_MS: Final = 30 * 60_000
"""Length of the pickup window for a single time such as "at seven": half an hour."""


def with_times(found: Sentence, times: Times, now: Now, *, lend: bool | None) -> Sentence:
    """Apply the parsed times to a listing, as its pickup window, loan length or amount.

    Returns the updated `Sentence`. For a service such as dog sitting, a duration becomes the
    amount. If `lend` is None, the listing is a loan if it is priced by the day (services excepted),
    has a duration, or is free for several days and does not repeat.
    """
    span, lent_s = times.span, times.lent_s
    if span is not None and times.is_moment:
        span = Span(span.from_ms, span.from_ms + MEETING_MS)
    days = 0
    if span is not None:
        days = (from_ms(span.until_ms, now.tz).date() - from_ms(span.from_ms, now.tz).date()).days
    is_service = lend is not True and is_work(found.name)
    if is_service and (lent_s or (days and _is_priced_by_day(found))):
        # Two weeks of dog sitting, or a lesson of 2 hours.
        minutes = (days + 1) * _DAY_MIN if span is not None and days else (lent_s or 0) // 60
        amount = TypedAmount(max(1, minutes), Unit.MINUTE)
        return found._replace(amount=amount, window=span, is_moment=times.is_moment)
    if lend is None and _is_priced_by_day(found) and not is_service:
        lend = True
    if lend is None:
        lend = lent_s is not None or (found.is_free and days > 0 and found.every_s is None)
    if lend and lent_s is None and times.until_ms is not None and times.every_s is None:
        span, lent_s = lent_until(times.until_ms, span, now)
    if lend and lent_s is None:
        if span is not None and (days > 0 or _is_whole_day(span, now.tz)):
            lent_s = (span.until_ms - max(span.from_ms, now.ms) + 500) // 1000
        elif times.until_ms is not None:
            lent_s = (times.until_ms - now.ms + 500) // 1000
    if lend:
        found, lent_s = _with_total_rent(found, lent_s)
    return found._replace(
        is_lent=lend, lent_s=lent_s if lend else None, window=span, is_moment=times.is_moment
    )


def lent_until(until_ms: int, span: Span | None, now: Now) -> tuple[Span | None, int | None]:
    """Return the pickup window and the length in seconds of a loan "until Sunday".

    If the window is shorter than twelve hours, the length counts from its end, so that the item is
    never due after `until_ms`. Otherwise, if more than a day remains, the window is set to end at
    `until_ms`, which makes the item due then whenever it is picked up. The length is None if no
    time remains.
    """
    start_ms = now.ms if span is None else max(span.from_ms, now.ms)
    if span is not None and span.until_ms - span.from_ms < _DAY_MIN // 2 * _MINUTE_MS:
        start_ms = span.until_ms
    elif until_ms - start_ms > _DAY_MIN * _MINUTE_MS:
        span = Span(start_ms, until_ms)
    return span, (until_ms - start_ms) // 1000 if until_ms > start_ms else None


def _is_whole_day(span: Span, zone: tzinfo) -> bool:
    return from_ms(span.from_ms, zone).time() == time() and span.until_ms - span.from_ms > _HOUR_MS


_HOUR_MS: Final = 3_600_000


def _is_priced_by_day(sentence: Sentence) -> bool:
    """Return whether the price is per period of half a day or more."""
    per = sentence.price.per if sentence.price is not None else None
    return isinstance(per, TypedAmount) and per.unit is Unit.MINUTE and per.value >= _DAY_MIN // 2


def is_work(name: str) -> bool:
    """Guess from word lists and endings whether a name describes a service, not an item.

    This distinguishes "dog sitting, 10 euro a day" from "bike, 5 euro a day", which is a loan.
    """
    words = name.casefold().split()
    return words[-1:] != ["machine"] and any(
        word in _SERVICE_VERBS
        or (
            word.endswith(
                ("ing", "ung", "hilfe", "oppas", "unterricht", "les", "lesson", "lessons", "sitter")
            )
            and word not in _NOT_SERVICES
        )
        for word in words
    )


_SERVICE_VERBS: Final = frozenset(
    [
        "füttern",
        "ausführen",
        "hüten",
        "gießen",
        "giessen",
        "mähen",
        "putzen",
        "water",
        "feed",
        "walk",
        "clean",
        "mow",
    ]
)
_NOT_SERVICES: Final = frozenset(
    {"ring", "string", "wing", "swing", "spring", "king", "les", "wohnung"}
)


_DAY_MIN: Final = 1440


def _with_total_rent(sentence: Sentence, lent_s: int | None) -> tuple[Sentence, int | None]:
    """Convert a loan's rate, such as "10 euro a day", to a price for the whole loan.

    Returns the sentence and the loan's length in seconds. Without a length, the loan lasts one
    period and a note says so. A price that is not per period is left unchanged.
    """
    price = sentence.price
    if price is None or not isinstance(price.per, TypedAmount) or price.per.unit is not Unit.MINUTE:
        return sentence, lent_s
    period_s = price.per.value * 60
    periods = max(1, round(lent_s / period_s)) if lent_s else 1
    amount = ONE if sentence.amount == price.per else sentence.amount
    total = price._replace(minor=price.minor * periods, per="all")
    note = _(
        "A loan has a fixed duration and price, so this one is for {span}. Neighbours can"
        ' offer more for a longer loan. To set the duration yourself, write "5 euro a day,'
        ' for 3 days".',
        span=show_span(period_s * 1000),
    )
    return sentence._replace(
        price=total, amount=amount, notes=() if lent_s else (note,)
    ), lent_s or period_s


# Lessons, help and other services that can be booked repeatedly.


TIMES: Final = 40
"""Default number of bookable hours, days or sessions of a service.

Forty hours are a working week, so one booking does not use them all. Guessing too high costs
little, because the seller accepts each booking individually.
"""
_WORK_HOURS_PER_DAY: Final = 8
_HOUR: Final = 60
_DAY: Final = 1440
_MINUTE_MS: Final = 60_000


def offered_again(found: Sentence) -> tuple[Sentence, TypedAmount | None]:
    """Give a service without a stated amount a default bookable amount.

    Returns the updated sentence and that amount. The amount is None, and the sentence unchanged,
    for a loan, for a listing that is not priced by time or per session, and for one whose amount
    already differs from the price's unit. Sessions with a time window are also left unchanged.
    """
    per = found.price.per if found.price is not None else None
    if isinstance(per, Counted) and TURNS.intersection(per.words.casefold().split()):
        if found.is_lent or found.window is not None or found.amount != per:
            return found, None
        amount = TypedAmount(TIMES, Unit.PIECE)
        return found._replace(amount=amount), amount
    is_by_time = isinstance(per, TypedAmount) and per.unit is Unit.MINUTE
    if found.is_lent or not is_by_time or not isinstance(per, TypedAmount) or found.amount != per:
        return found, None
    minutes = TIMES * (_DAY if per.value >= _DAY else _HOUR)
    if found.window is not None and per.value < _DAY:
        window_min = round((found.window.until_ms - found.window.from_ms) / _MINUTE_MS)
        window_min += window_min % _HOUR == _HOUR - 1  # round up a window that ends at 23:59
        days = max(1, round(window_min / _DAY))
        is_long = found.is_moment or window_min >= _DAY - _HOUR
        minutes = min(minutes, days * _WORK_HOURS_PER_DAY * _HOUR if is_long else window_min)
    amount = TypedAmount(max(1, minutes // per.value) * per.value, Unit.MINUTE)
    return found._replace(amount=amount), amount


def hours_said(amount: TypedAmount) -> str:
    """Return a translated note that tells the user which bookable amount was guessed."""
    if amount.unit is Unit.PIECE:
        return _(
            "You didn't say how often it can be booked, so the limit is {number} times.",
            number=amount.value,
        )
    if amount.value >= TIMES * _DAY:
        return _(
            "You didn't say how many days are available, so up to {number} can be booked.",
            number=amount.value // _DAY,
        )
    return _(
        "You didn't say how many hours are available, so up to {amount} can be booked.",
        amount=show_amount(amount),
    )
