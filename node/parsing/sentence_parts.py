"""The parts of a sentence in which something is offered or asked for."""

from __future__ import annotations

import re
from datetime import datetime, tzinfo
from typing import Final, NamedTuple

from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.datetime_grammar import Span
from passby.node.parsing.months import months_in
from passby.node.parsing.prices import TypedPrice, show_money, show_price
from passby.node.parsing.times import from_ms, show_hours, show_moment, show_until
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural
from passby.protocol.price import Price
from passby.protocol.units import Unit

ONE: Final = TypedAmount(1, Unit.PIECE)


class Sentence(NamedTuple):
    """What somebody offers or asks for.

    Args:
        name: what it is, with its condition and the numbers that belong to it.
        amount: how much; one piece where nothing was said.
        price: None where no money and no gift was named.
        is_lent: it comes back.
        lent_s: after how many seconds, where that was said.
        until_ms: when the offer ends, Unix milliseconds.
        window: when to meet, Unix milliseconds.
        is_moment: only the beginning of `window` was named, as for a ride.
        per_person: the most that one person can have.
        every_s: after how many seconds it comes again.
        place: where it is: "the school".
        start: where a ride begins.
        to: where it goes.
        trusted_until_ms: until when only people whom its owner trusts can have it.
        notes: what was guessed or left out, in whole sentences for people.
        understood: all that, in short parts for people.
    """

    name: str
    amount: TypedAmount = ONE
    price: TypedPrice | None = None
    is_lent: bool = False
    lent_s: int | None = None
    until_ms: int | None = None
    window: Span | None = None
    is_moment: bool = False
    per_person: TypedAmount | None = None
    every_s: int | None = None
    place: str | None = None
    start: str | None = None
    to: str | None = None
    trusted_until_ms: int | None = None
    notes: tuple[str, ...] = ()
    understood: tuple[str, ...] = ()

    @property
    def is_free(self) -> bool:
        """Tell whether it was said to cost nothing."""
        return self.price is not None and self.price.minor == 0

    def terms(self) -> Price | None:
        """Return the price of the whole lot, None where none was named.

        Raises:
            UsageError: the price is for another kind of unit than the amount.
        """
        return None if self.price is None else self.price.price(self.amount)


# A text from which parts are cut out one by one, as they are understood.


GAP: Final = "\n"
"""Stands where a part was, so that the words around it are not joined."""
_WORD: Final = re.compile(r"[^\s()]+")
_PARTING: Final = re.compile(
    r"\s*(?:[,;:](?=\s|$)|[()\n|]|\s[-–—](?=\s)|(?<=\w{4})[.!?]+(?=\s|$))\s*"
)


class SaidWord(NamedTuple):
    """A word of a text, without the punctuation behind it.

    `is_last` tells that a comma, a bracket or a part that was cut out follows it.
    """

    start: int
    end: int
    text: str
    is_last: bool

    @property
    def low(self) -> str:
        """Return it in lower case."""
        return self.text.casefold()


def words_in(text: str) -> list[SaidWord]:
    """Return the words of `text` with their places."""
    found = []
    for match in _WORD.finditer(text):
        plain = match[0].rstrip(",;:!?")
        if plain.endswith(".") and plain.count(".") == 1 and not plain[:-1].isdecimal():
            plain = plain[:-1] if len(plain) > _ABBREVIATED else plain
        if not plain:
            continue
        behind = text[match.start() + len(plain) :]
        is_last = not behind.strip(" ") or _PARTING.match(behind) is not None
        found.append(SaidWord(match.start(), match.start() + len(plain), plain, is_last))
    return found


_ABBREVIATED: Final = 5
"""Letters with the point: "Dec." keeps it, the end of a sentence does not."""


def cut(text: str, start: int, end: int) -> str:
    """Return `text` without what stands from `start` to `end`."""
    return f"{text[:start].rstrip()}{GAP}{text[end:].lstrip()}"


# What was understood, in short parts for people: "2.00 EUR each, 6.00 EUR for all".


_ONE_OF: Final = {
    Unit.PIECE: 1, Unit.SEAT: 1, Unit.MINUTE: 60,
    Unit.GRAM: 1000, Unit.MILLILITRE: 1000, Unit.METRE: 1,
}  # fmt: skip
"""Of more than this a price may be meant for each: "10 kg, 2.50"."""


def price_said(price: TypedPrice | Price, amount: TypedAmount) -> str:
    """Return "2.00 EUR each, 6.00 EUR for all": whichever was meant, the other stands beside it.

    Raises:
        UsageError: the price is for another kind of unit than the amount.
    """
    terms = price.price(amount) if isinstance(price, TypedPrice) else price
    one, total = show_price(terms, amount.unit, 0), terms.total_minor(amount.value, 0)
    if not price.minor or amount.value in (1, terms.per_amount):
        whole = show_money(total, price.currency)
        was_named = isinstance(price, TypedPrice) and isinstance(price.per, TypedAmount)
        is_several = price.minor and amount.value > _ONE_OF[amount.unit]
        is_several = is_several and (amount.unit in (Unit.PIECE, Unit.SEAT) or not was_named)
        return _("{price} for all", price=whole) if is_several else whole
    return _("{price}, {total} for all", price=one, total=show_money(total, price.currency))


def window_said(window: Span, zone: tzinfo, *, is_moment: bool) -> str:
    """Return "Fri 2026-12-25 18:00-20:00", or only its beginning where no end was named."""
    start, end = (from_ms(at_ms, zone) for at_ms in window)
    if is_moment:
        return _("{day} {time}", day=day_said(start), time=show_moment(window.from_ms, zone))
    return _("{day} {time}", day=day_said(start), time=show_hours(start, end))


def until_said(until_ms: int, zone: tzinfo) -> str:
    """Return "until Fri 2026-12-25"; `until_ms` is in Unix milliseconds."""
    day = day_said(from_ms(until_ms, zone))
    return _("until {day} {time}", day=day, time=show_until(until_ms, zone))


def falling_said(currency: str, end_ms: int, minor: int, zone: tzinfo) -> str:
    """Return "falls to 5.00 EUR by Fri 2026-12-25 12:00"; `end_ms` is in Unix milliseconds."""
    time = f"{day_said(from_ms(end_ms, zone))} {show_until(end_ms, zone)}"
    return _("falls to {price} by {time}", price=show_money(minor, currency), time=time)


def trusted_said(until_ms: int, zone: tzinfo, *, is_only: bool) -> str:
    """Return until when only trusted people can have it; `until_ms` is in Unix milliseconds."""
    if is_only:
        return _("only for people you trust")
    return _(
        "first for people you trust, for all from {day} {time}",
        day=day_said(from_ms(until_ms, zone)),
        time=show_moment(until_ms, zone),
    )


def every_said(every_s: int) -> str:
    """Return how often something comes again, after so many seconds: "every week"."""
    if months := months_in(every_s):
        return gettext_plural(months, "every month", "every {number} months")
    days = round(every_s / 86_400)
    known = {1: _("every day"), 7: _("every week")}
    return known.get(days) or _("every {days} days", days=days)


def day_said(moment: datetime) -> str:
    """Return the day of the week in three letters."""
    week = _("Mon Tue Wed Thu Fri Sat Sun").split()
    return week[moment.weekday()]
