"""Parses one clause of an edit to an offer: "now 40 euro", "only two left", "a week longer"."""

from __future__ import annotations

import re
from datetime import datetime, time
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from passby.node.parsing.ambiguity import AmbiguousInput, LocaleConventions
from passby.node.parsing.amount_words import CONTAINERS, NUMBERS
from passby.node.parsing.amounts import (
    Counted,
    Measure,
    TypedAmount,
    converted,
    parse_amount,
    show_amount,
)
from passby.node.parsing.datetime_grammar import (
    Now,
    Span,
    read_length,
    read_moment,
    read_when,
    span_of,
)
from passby.node.parsing.limits import TYPED_MAX
from passby.node.parsing.numbers import DIGITS, shown
from passby.node.parsing.prices import TypedPrice, parse_price
from passby.node.parsing.sentence_audience import take_trust
from passby.node.parsing.sentence_money import take_price
from passby.node.parsing.sentence_parts import GAP
from passby.node.parsing.sentence_per_person_limits import (
    in_unit_of,
    say_person,
    take_place,
    take_share,
)
from passby.node.parsing.sentence_times import Times, take_times
from passby.node.parsing.times import from_ms, to_ms
from passby.node.parsing.word_table_loader import phrases, tables, words
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.price import Price
from passby.protocol.units import Unit

QUOTED: Final = re.compile(r"[\"“„«]([^\"“”„«»]{1,120})[\"”“»]")


class NothingLeft(UsageError):  # noqa: N818 - an outcome, not a mistake
    """The edit leaves nothing on offer, so the offer has to be closed instead."""


class LotFacts(NamedTuple):
    """The current state of an offer, against which an edit is interpreted.

    Args:
        name: the offer's name.
        amount: the quantity that is still available.
        price: the current price, or None if it is unknown.
        until_ms: when the offer expires, in Unix milliseconds, or None if it does not.
        window: the pickup window, in Unix milliseconds, or None.
        is_lent: whether the offer is a loan.
    """

    name: str
    amount: TypedAmount
    price: Price | None = None
    until_ms: int | None = None
    window: Span | None = None
    is_lent: bool = False


class BeforeChange(NamedTuple):
    """The context for parsing an edit: the offer's current state, the time and the locale."""

    lot: LotFacts
    now: Now
    currency: str | None
    measure: Measure | None
    habits: LocaleConventions


def one_change(said: str, about: BeforeChange) -> dict[str, Any] | None:
    """Parse one clause of an edit into the fields that it changes, or None if unrecognised.

    The keys are field names of `TypedChange`. A price is returned as a `NewPrice`.

    Raises:
        NothingLeft: the clause reduces the quantity to zero or less.
        UsageError: a value is invalid or ambiguous.
    """
    said = re.sub(r"^(?:and|und|en|but|also|auch|ook)\s+", "", said.strip(), flags=re.IGNORECASE)
    quoted = QUOTED.fullmatch(said)
    named = NAMES.fullmatch(said)
    if quoted or named:
        return _named((quoted or named or [""])[1], about)
    if not said or len(said) > TYPED_MAX:
        return None
    for parse in (
        _parse_limit_or_audience,
        _parse_extension,
        _parse_return_date,
        _parse_discount,
        _price,
        _left,
        _parse_times,
    ):
        fields = parse(said, about)
        if fields is not None:
            return fields
    return None


def _named(name: str, context: BeforeChange) -> dict[str, Any]:
    """Parse an offer's new name into changed fields, splitting off a trailing price.

    For example, "call it plum jam 2 euro" changes both the name and the price. A quoted name is not
    split.
    """
    if QUOTED.fullmatch(name):
        return {"name": name[1:-1].strip()}
    priced = take_price(name, context.currency, context.measure, context.habits)
    if priced.price is None or not priced.price.minor or not priced.text.endswith(GAP):
        return {"name": name}
    return {"name": priced.text.strip(), "price": NewPrice(priced.price, context.lot.price)}


def _parse_limit_or_audience(clause: str, context: BeforeChange) -> dict[str, Any] | None:
    """Parse an offer edit that sets a per-person limit or restricts who can take the offer.

    Examples are "max 2 a person" and "first for people I trust".
    """
    rest, share = take_share(say_person(clause), context.measure)
    if share is not None and _is_filler(rest):
        return {"per_person": in_unit_of(context.lot.amount, share).value}
    try:
        audience = take_trust(clause, context.now)
    except (OverflowError, ValueError):
        return None
    if audience.until_ms is None or not _is_filler(audience.text):
        return None
    return {"trusted_until_ms": audience.until_ms}


def _parse_extension(clause: str, context: BeforeChange) -> dict[str, Any] | None:
    """Parse an extension of an offer's expiry, such as "a week longer" or "one more week".

    It counts from the current expiry, or from now if there is none or it has passed.
    """
    match = LONGER.fullmatch(clause)
    if not match:
        return None
    groups = ("behind", "before", "by", "stretch")
    length = next(filter(None, map(match.group, groups)), f"{match['number']} {match['unit']}")
    length = re.sub(r"^another\b", "a", length.casefold())
    length = re.sub(r"^(?:noch|nog|encore|um|met)\s+", "", length)
    now_ms = context.now.ms
    start = context.now._replace(ms=max(context.lot.until_ms or now_ms, now_ms))
    # a unit without a number means one
    until_ms = read_length(length, start) or read_length(f"1 {length}", start)
    return None if until_ms is None else {"until_ms": until_ms}


def _parse_return_date(clause: str, context: BeforeChange) -> dict[str, Any] | None:
    """Parse a return date such as "back in 2 weeks" or "back by friday" into a loan length."""
    match = BACK.fullmatch(clause)
    if not match:
        return None
    back_ms = read_moment((match["behind"] or match["before"]).casefold(), context.now)
    if back_ms is None or back_ms <= context.now.ms:
        return None
    return {"lent_s": (back_ms - context.now.ms + 500) // 1000}


def _left(clause: str, context: BeforeChange) -> dict[str, Any] | None:
    """Parse an offer's new quantity from a phrase such as "only 4 jars left" or "one is gone".

    "4 jars" and the German "nur noch eins" (only one left) work too.
    """
    gone, more = GONE.fullmatch(clause), MORE.fullmatch(clause)
    quantity_text, is_left = gone[1] if gone else clause, gone is not None or more is not None
    if more:
        quantity_text = more[1] + more[2]
    quantity_text, has_left_word = _bare(quantity_text)
    is_left |= has_left_word
    is_number = quantity_text.isdecimal() or quantity_text.casefold() in NUMBERS
    if is_number and not is_left:
        return None
    try:
        amount = parse_amount(quantity_text, context.measure, context.habits.mark)
    except AmbiguousInput:
        raise
    except UsageError:
        return None
    current = context.lot.amount
    if isinstance(amount, Counted) and not (
        is_left or _counts_goods(quantity_text, context.lot.name)
    ):
        return None  # "half price" is not a quantity
    if is_number and amount.unit is Unit.PIECE:
        amount = TypedAmount(amount.value, current.unit)
    amount = converted(amount, current.unit) or amount
    if amount.unit is not current.unit:
        if amount.unit is Unit.MINUTE and not is_left:
            return None  # "3 days" is a duration, not a quantity
        raise UsageError(
            _('"{text}" uses a different kind of unit than the listing.', text=shown(clause)),
            _("Use the same unit, for example: {amount}", amount=show_amount(current)),
        )
    if more:
        amount = TypedAmount(current.value + amount.value, current.unit)
    if gone:
        amount = TypedAmount(current.value - amount.value, current.unit)
    if amount.value <= 0:
        raise NothingLeft(
            _("That would leave nothing to offer."), _("Close the offer instead of changing it.")
        )
    return {"amount": amount}


def _bare(text: str) -> tuple[str, bool]:
    """Reduce "only 4 jars left" to "4 jars", and return whether it had a word like "left"."""
    is_left = False
    while prefix := LEFT_BEFORE.match(text) or LEADING.match(text):
        is_left |= LEFT_BEFORE.match(text) is not None
        text = text[prefix.end() :]
    suffix = LEFT_BEHIND.search(text)
    if suffix and suffix.end() == len(text):
        return text[: suffix.start()], True
    return text, is_left


def _counts_goods(text: str, name: str) -> bool:
    """Return whether a quantity counts containers or the offered item, as in "4 chairs"."""
    words = text.casefold().split()
    return any(word in CONTAINERS or word.rstrip("s") in name.casefold() for word in words[1:])


def _parse_discount(clause: str, context: BeforeChange) -> dict[str, Any] | None:
    """Parse a discount such as "half price", "20% off" or "2 euro less".

    Returns None if the current price is unknown or changes over time.
    """
    match, old_price = CHEAPER.fullmatch(clause), context.lot.price
    if not match or old_price is None or old_price.knots:
        return None
    minor = old_price.minor // 2
    if match["percent"]:
        minor = old_price.minor * (100 - int(match["percent"])) // 100
    elif match["money"]:
        discount = take_price(match["money"], context.currency, context.measure, context.habits)
        if (
            discount.price is None
            or not _is_filler(discount.text)
            or discount.price.currency != old_price.currency
        ):
            return None
        minor = old_price.minor - discount.price.minor
    if minor < 0:
        raise UsageError(
            _("The reduction is more than the current price."),
            _("Enter the new price, or “free”."),
        )
    return {"price": NewPrice(TypedPrice(minor, old_price.currency), old_price)}


class NewPrice(NamedTuple):
    """A new price from an offer edit, stored with the old price until the new amount is known."""

    said: TypedPrice
    before: Price | None

    def of(self, amount: TypedAmount) -> Price:
        """Return the price for an offer of `amount`.

        A price without "each" or "for all" covers the same quantity as the old price, if there is
        one.
        """
        if self.said.per is None and self.before is not None:
            return replace(
                self.before, minor=self.said.minor, currency=self.said.currency, knots=()
            )
        return self.said.price(amount)


def _price(clause: str, context: BeforeChange) -> dict[str, Any] | None:
    """Parse a new price such as "40 euro", "to 40 euro", "now free" or "auf 40 Euro"."""
    price_text = clause
    while prefix := LEADING.match(price_text):
        price_text = price_text[prefix.end() :]
    if price_text.isdecimal() and context.lot.amount.value > 1:
        money = f"{price_text} {context.currency or 'EUR'}"
        raise AmbiguousInput(price_text, (money, f"{price_text} left"))
    if _BARE_PRICE.fullmatch(price_text):
        price = parse_price(price_text, context.currency, context.measure, context.habits.mark)
        return {"price": NewPrice(price, context.lot.price)}
    priced = take_price(price_text, context.currency, context.measure, context.habits)
    if priced.price is None or not _is_filler(priced.text):
        return None
    price = priced.price
    if priced.is_for_all and price.per is None:
        price = price._replace(per="all")
    return {"price": NewPrice(price, context.lot.price)}


_BARE_PRICE: Final = re.compile(
    rf"{DIGITS}|[0-9]+ (?:for|für|voor) \S+(?: ?[^\W\d]+)?"
    rf"|{DIGITS} (?:each|apiece|je|jeweils|elk|chacune?|cada un[oa])"
    rf"|{DIGITS}(?: ?/ ?| (?:an?|per|pro|par|por|das|het|la|le|el) )[^\W\d]+",
    re.IGNORECASE,
)
"""Matches a price that needs no currency: a bare number, "2 for 5 euro" or "2.50 a jar"."""


def _is_filler(rest: str) -> bool:
    """Return whether leftover text is only punctuation and filler, such as "instead"."""
    return (
        re.fullmatch(r"[\W_]*(?:(?:now|instead|jetzt|nu|only|please|bitte)[\W_]*)*", rest, re.I)
        is not None
    )


def _parse_times(clause: str, context: BeforeChange) -> dict[str, Any] | None:
    """Parse times and places: "until friday", "saturday 10-12 at the school", "not before 6".

    A duration such as "for 3 days" sets the length of a loan, or the expiry of any other offer.
    """
    clause = _PICKUP_PREFIX.sub("", STILL.sub("", clause))
    since = NOT_BEFORE.fullmatch(clause)
    if since:
        return _parse_earliest_pickup(
            since[1].casefold().removesuffix(" on").removesuffix(" an"), context
        )
    try:
        times = take_times(clause, context.now)
    except (OverflowError, ValueError):
        return None
    rest, place = take_place(f"{_HELD} {times.text}")
    if not _is_filler(rest.replace(_HELD, "")):
        length_ms = read_length(clause.casefold(), context.now)
        if length_ms is None:
            return None
        # a bare duration such as "3 days"
        times = Times("", lent_s=(length_ms - context.now.ms + 500) // 1000)
    fields: dict[str, Any] = {
        "until_ms": times.until_ms,
        "window": times.span,
        "every_s": times.every_s,
        "lent_s": times.lent_s,
        "place": place,
    }
    if times.lent_s is not None and not context.lot.is_lent:
        fields |= {"lent_s": None, "until_ms": context.now.ms + times.lent_s * 1000}
    return {key: value for key, value in fields.items() if value is not None} or None


_HELD: Final = "\ue000"
"""Placeholder for the offer's name, because `take_place` only finds a place after a name."""
_PICKUP_PREFIX: Final = re.compile(
    r"^(?:to )?(?:pick(?:ed)? ?up|collect(?:ed|ion)?|abzuholen|abholen|abholung|op te halen"
    r"|ophalen|afhalen) ",
    re.IGNORECASE,
)


def _parse_earliest_pickup(time_text: str, context: BeforeChange) -> dict[str, Any] | None:
    """Parse the time in "not before 6" into a new pickup window.

    An hour refers to the day of the current window, if that window has not started yet.
    """
    window, now = context.lot.window, context.now
    if window is not None and window.from_ms > now.ms:
        day = from_ms(window.from_ms, now.tz)
        now = now._replace(ms=to_ms(datetime.combine(day.date(), time(), now.tz)) - 1)
    when = read_when(f"at {time_text}", now) or read_when(time_text, now)
    if when is None:
        return None
    start_ms = span_of(when, now).from_ms
    end_ms = to_ms(datetime.combine(from_ms(start_ms, now.tz).date(), time.max, now.tz))
    if window is not None and start_ms < window.until_ms:
        end_ms = window.until_ms
    # "from friday on" lasts until the offer expires
    elif when.clock is None and context.lot.until_ms is not None:
        end_ms = max(end_ms, context.lot.until_ms)
    return {"window": Span(start_ms, end_ms)}


# Regexes for the phrases of an edit, in five languages: "only two left", "a week longer", "call it
# X".
#
# They match in any letter case.


_TABLES: Final = tables(__file__)


def _alternatives(text: str) -> str:
    """Return a regex that matches any of the phrases in `text`, trying the longest first."""
    return "(?:" + "|".join(map(re.escape, sorted(phrases(text), key=len, reverse=True))) + ")"


JOINING: Final = re.compile(r"\s*[,;]\s+|\s+(?:and|und|en|et|y|but|aber)\s+", re.IGNORECASE)
"""Matches the comma, semicolon or conjunction between two clauses of an edit."""

NAMES: Final = re.compile(
    _alternatives(_TABLES["names"]) + r"(?:\s*[:=]\s*|\s+)(.+)", re.IGNORECASE
)

LEADING: Final = re.compile(
    _alternatives(_TABLES["leading"]) + r"(?:\s*[:=]\s*|\s+)", re.IGNORECASE
)

LEFT_BEFORE: Final = re.compile(
    _alternatives(_TABLES["left_before"]) + r"(?:\s*[:=]\s*|\s+)", re.IGNORECASE
)
LEFT_BEHIND: Final = re.compile(r"\s+" + _alternatives(_TABLES["left_behind"]), re.IGNORECASE)

GONE: Final = re.compile(r"(.+?)\s+" + _alternatives(_TABLES["gone"]), re.IGNORECASE)

LONGER: Final = re.compile(
    r"(?:"
    + _alternatives(_TABLES["keep_it"])
    + r"\s+)*(?:"
    + r"(?P<behind>.+?)\s+"
    + _alternatives(_TABLES["longer"])
    + r"|(?:extend(?: it)?(?: by)?|verlängern um|verlengen met)\s+(?P<by>.+)"
    + r"|(?P<stretch>.+?)\s+(?:verlängern|verlengen)"
    + r"|(?P<before>(?:another|noch|nog|encore)\s+.+)"
    + r"|(?P<number>\S+)\s+(?:more|extra|weitere|andere)\s+(?P<unit>\S+))",
    re.IGNORECASE,
)

STILL: Final = re.compile(
    r"^(?:still|noch|nog|langer|länger|longer|extend(?:ed)?|verlängern|verlengen|now|jetzt|nu)\s+"
    r"|\s+(?:longer|länger|langer|verlängern|verlengen)$",
    re.IGNORECASE,
)
"""Matches filler around a new expiry date, like the "noch" in "noch bis Sonntag"."""

CHEAPER: Final = re.compile(
    _alternatives(_TABLES["half_price"])
    + r"|(?:(?P<percent>[0-9]{1,2})\s?%|(?P<money>.+?))\s+"
    + _alternatives(_TABLES["cheaper"]),
    re.IGNORECASE,
)

MORE: Final = re.compile(r"(\S+)\s+(?:more|weitere|extra)((?:\s+.+)?)", re.IGNORECASE)
"""Matches an increase in quantity, such as "3 more jars"."""

AWAY: Final = words(_TABLES["away"])

BACK: Final = re.compile(
    r"(?:"
    + _alternatives(_TABLES["back_on"])
    + r"\s+(?P<behind>.+)|(?P<before>.+?)\s+"
    + _alternatives(_TABLES["on_back"])
    + ")",
    re.IGNORECASE,
)

NOT_BEFORE: Final = re.compile(_alternatives(_TABLES["not_before"]) + r"\s+(.+)", re.IGNORECASE)
