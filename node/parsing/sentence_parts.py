"""The parsed form of a listing's description, with helpers to tokenise and summarise it."""

from __future__ import annotations

import re
from datetime import datetime, tzinfo
from typing import Final, NamedTuple

from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.datetime_grammar import Span
from passby.node.parsing.month_arithmetic import months_in
from passby.node.parsing.prices import TypedPrice, show_money, show_price
from passby.node.parsing.times import from_ms, show_hours, show_moment, show_until
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural
from passby.protocol.price import Price
from passby.protocol.units import Unit

ONE: Final = TypedAmount(1, Unit.PIECE)


class Sentence(NamedTuple):
    """An offer or a request, as parsed from its description.

    Args:
        name: the item's name, including its condition and numbers such as a model or size.
        amount: the quantity. If the text gives none, it is inferred, and is one piece by default.
        price: the price, or None if the text names neither a price nor a gift.
        is_lent: whether the listing is a loan.
        lent_s: the length of the loan in seconds, if the text determines it.
        until_ms: when the listing expires, in Unix milliseconds.
        window: the pickup window, in Unix milliseconds.
        is_moment: the text named only the start of `window`, as is usual for a ride.
        per_person: the maximum quantity per person.
        every_s: the interval in seconds at which the listing repeats.
        place: the location as typed, such as "the school".
        start: the starting point of a ride.
        to: the destination of a ride.
        trusted_until_ms: until when only people whom the seller trusts can take the offer.
        notes: translated sentences that tell the user about guesses and ignored words.
        understood: a short phrase for each parsed part, for the user to check.
        best_before_ms: the best-before date. Only `read_offer` sets it.
        original_price: what the goods cost new. Only `read_offer` sets it.
        container: the size of the container if `amount` is a share of one, as in "half a 5 l can".
        description: the remarks that are published beside the name, such as "hardly used".
        deposit: the refundable deposit of an offered loan.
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
    best_before_ms: int | None = None
    original_price: TypedPrice | None = None
    container: TypedAmount | None = None
    description: str = ""
    deposit: TypedPrice | None = None

    def original_amount(self, offered: TypedAmount) -> TypedAmount:
        """Return the quantity that an original price is for: the whole container, or `offered`.

        A price in the sentence is for the sentence's amount, even if less than that is offered.
        """
        whole = self.container or (self.amount if self.original_price else None)
        is_share = whole is not None and whole.unit is offered.unit and whole.value > offered.value
        return whole if whole is not None and is_share else offered

    @property
    def is_free(self) -> bool:
        """Whether the price is explicitly zero."""
        return self.price is not None and self.price.minor == 0

    def terms(self) -> Price | None:
        """Return the `Price` for the listing's amount, or None if the text named no price.

        Raises:
            UsageError: the price's unit does not match the amount's unit.
        """
        return None if self.price is None else self.price.price(self.amount)


# Helpers for cutting parts out of a text one by one, as they are parsed.


GAP: Final = "\n"
"""Marks where a part was cut out of the text, so that the words around it stay separate."""
_WORD: Final = re.compile(r"[^\s()]+")
_SEPARATOR: Final = re.compile(
    r"\s*(?:[,;:](?=\s|$)|[()\n|]|\s[-–—](?=\s)|(?<=\w{4})[.!?]+(?=\s|$))\s*"
)


class SaidWord(NamedTuple):
    """A word and its offsets in a text, without trailing punctuation.

    `is_last` means that the word ends a phrase: it is followed by a separator such as a comma or
    bracket, by a `GAP`, or by the end of the text.
    """

    start: int
    end: int
    text: str
    is_last: bool

    @property
    def low(self) -> str:
        """The word in lower case."""
        return self.text.casefold()


def words_in(text: str) -> list[SaidWord]:
    """Split text into words, each with its offsets and whether it ends a phrase."""
    tokens = []
    for match in _WORD.finditer(text):
        word = match[0].rstrip(",;:!?")
        if word.endswith(".") and word.count(".") == 1 and not word[:-1].isdecimal():
            word = word[:-1] if len(word) > _ABBREVIATION_MAX else word
        if not word:
            continue
        following = text[match.start() + len(word) :]
        is_last = not following.strip(" ") or _SEPARATOR.match(following) is not None
        tokens.append(SaidWord(match.start(), match.start() + len(word), word, is_last))
    return tokens


_ABBREVIATION_MAX: Final = 5
"""Maximum length of a word, including its full stop, that counts as an abbreviation.

"Dec." keeps its full stop, whereas a longer word at the end of a sentence loses it.
"""


def cut(text: str, start: int, end: int) -> str:
    """Replace `text[start:end]` and the whitespace around it with the `GAP` marker.

    The marker shows where a parsed phrase was removed.
    """
    return f"{text[:start].rstrip()}{GAP}{text[end:].lstrip()}"


# Short translated phrases that summarise the parsed parts: "2.00 EUR each, 6.00 EUR for all".


_SINGLE_QUANTITY: Final = {
    Unit.PIECE: 1, Unit.SEAT: 1, Unit.MINUTE: 60,
    Unit.GRAM: 1000, Unit.MILLILITRE: 1000, Unit.METRE: 1, Unit.MILLIMETRE: 1000,
}  # fmt: skip
"""The quantity of each unit that counts as one: a piece, an hour, a kilogram and so on.

For a larger amount, as in "10 kg, 2.50", the user may have meant a unit price, so the summary adds
"for all".
"""


def price_said(price: TypedPrice | Price, amount: TypedAmount) -> str:
    """Format a price for the user to check, as in "2.00 EUR each, 6.00 EUR for all".

    Shows only the total if the listing is free, the amount is 1, or the price covers the whole
    amount.

    Raises:
        UsageError: the price's unit does not match the amount's unit.
    """
    terms = price.price(amount) if isinstance(price, TypedPrice) else price
    unit_price, total = show_price(terms, amount.unit, 0), terms.total_minor(amount.value, 0)
    if not price.minor or amount.value in (1, terms.per_amount):
        total_text = show_money(total, price.currency)
        has_explicit_unit = isinstance(price, TypedPrice) and isinstance(price.per, TypedAmount)
        is_several = price.minor and amount.value > _SINGLE_QUANTITY[amount.unit]
        is_several = is_several and (
            amount.unit in (Unit.PIECE, Unit.SEAT) or not has_explicit_unit
        )
        return _("{price} in total", price=total_text) if is_several else total_text
    return _("{price}, {total} in total", price=unit_price, total=show_money(total, price.currency))


def window_said(window: Span, zone: tzinfo, *, is_moment: bool) -> str:
    """Format a window as "Fri 2026-12-25 18:00-20:00", or only its start if `is_moment`."""
    start, end = (from_ms(at_ms, zone) for at_ms in window)
    if is_moment:
        return _("{day} {time}", day=day_said(start), time=show_moment(window.from_ms, zone))
    return _("{day} {time}", day=day_said(start), time=show_hours(start, end))


def until_said(until_ms: int, zone: tzinfo) -> str:
    """Format an expiry time, given in Unix milliseconds, as "until Fri 2026-12-25"."""
    day = day_said(from_ms(until_ms, zone))
    return _("until {day} {time}", day=day, time=show_until(until_ms, zone))


def falling_said(currency: str, end_ms: int, minor: int, zone: tzinfo) -> str:
    """Format the end of a falling price: "falls to 5.00 EUR by Fri 2026-12-25 12:00".

    `end_ms` is in Unix milliseconds, and `minor` is the final price in minor units.
    """
    time = f"{day_said(from_ms(end_ms, zone))} {show_until(end_ms, zone)}"
    return _("falls to {price} by {time}", price=show_money(minor, currency), time=time)


def trusted_said(until_ms: int, zone: tzinfo, *, is_only: bool) -> str:
    """Describe an offer's restriction to trusted people, for display to the user.

    `until_ms` is its end in Unix milliseconds, which is not shown if `is_only` is true.
    """
    if is_only:
        return _("only for people you trust")
    return _(
        "for people you trust first, open to all from {day} {time}",
        day=day_said(from_ms(until_ms, zone)),
        time=show_moment(until_ms, zone),
    )


def every_said(every_s: int) -> str:
    """Format a repeat interval, given in seconds, as a phrase such as "every week"."""
    if months := months_in(every_s):
        return gettext_plural(months, "every month", "every {number} months")
    days = round(every_s / 86_400)
    common = {1: _("every day"), 7: _("every week")}
    return common.get(days) or _("every {days} days", days=days)


def day_said(moment: datetime) -> str:
    """Return the translated short name of a date's weekday, such as "Fri"."""
    weekday_names = _("Mon Tue Wed Thu Fri Sat Sun").split()
    return weekday_names[moment.weekday()]
