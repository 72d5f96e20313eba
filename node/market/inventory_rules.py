"""Inventory rules: the `[[when]]` tables in `rules.toml`, and parsing of their conditions.

A rule triggers an action when one of the user's items is low, opened, unused or about to expire:

    [[when]]
    thing = "brake fluid"           # an item name or product type; omit for any item
    below = "200 ml"                # or "20 %"
    then = "ask"                    # publish a request; or "offer", "give", "remind"
    amount = "half a litre"
    price = "5 EUR"                 # the price limit of a request, or the price of an offer
    alone = true                    # act without confirmation ...
    per_month = "20 EUR"            # ... within this budget
    times = 2                       # ... and at most this often in thirty days

A rule needs at least one condition, and all of its conditions must hold. `under_least` compares the
stock with the minimum that the user has set for the item. `READY` has ten predefined rules.
"""

from __future__ import annotations

import hashlib
import re
from typing import Annotated, Any, Final, Literal, TypeAlias

import msgspec
from msgspec import Meta

from passby.node.parsing.amount_words import NUMBERS
from passby.node.parsing.amounts import TypedAmount, parse_amount, show_amount
from passby.node.parsing.prices import parse_price
from passby.node.parsing.quantity_phrase import take_amount
from passby.node.parsing.word_table_loader import lines_of, tables
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.maker_notice import MILE_KM
from passby.protocol.units import Unit

_Text: TypeAlias = Annotated[str, Meta(min_length=1, max_length=120)]
_Days: TypeAlias = Annotated[int, Meta(ge=0, le=3650)]


class InventoryRule(
    msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True
):
    """An inventory rule: conditions on the user's items, and the action to take when they hold.

    Amounts and prices are unparsed text, as the user wrote them.
    """

    thing: _Text | None = None
    below: _Text | None = None
    """Condition: the stock is below this amount, or this percentage ("20 %") of the original."""
    under_least: bool = False
    """Condition: the stock is below the minimum that the user has set for the item."""
    reaches: _Text | None = None
    """Condition: the item's sensor has counted up to this distance, such as "15000 km"."""
    best_before_days: _Days | None = None
    """Condition: the item's best-before date is at most this many days away."""
    runs_out_days: _Days | None = None
    """Condition: the item will expire, or run out at the current rate, within this many days."""
    is_open: bool = False
    unused_days: _Days | None = None
    """Condition: the item has not been used for this many days."""
    then: Literal["ask", "offer", "give", "remind"] = "remind"
    wanted: _Text | None = None
    """The product to request, if it is not the item itself. For example, water for a barrel."""
    amount: _Text | None = None
    """The quantity to request or offer.

    By default, a request refills the item to its original amount, and an offer is for all that is
    left.
    """
    price: _Text | None = None
    alone: bool = False
    per_month: _Text | None = None
    times: Annotated[int, Meta(ge=1, le=30)] = 1

    @property
    def id(self) -> str:
        """A hash of the rule's fields in hexadecimal, which is the same for identical rules."""
        return hashlib.blake2b(msgspec.msgpack.encode(self), digest_size=8).hexdigest()

    @property
    def leaves_price_open(self) -> bool:
        """Whether the node chooses the price, so that the user must approve each offer."""
        return self.then == "offer" and self.price is None

    @property
    def has_condition(self) -> bool:
        conditions = (
            *(self.below, self.reaches, self.best_before_days, self.unused_days),
            self.runs_out_days,
        )
        return (
            self.is_open
            or self.under_least
            or any(condition is not None for condition in conditions)
        )


class Below(msgspec.Struct, frozen=True):
    """A low-stock threshold: either a fraction of the original amount, or an absolute amount."""

    part: float | None = None
    amount: TypedAmount | None = None


def below_in(text: str) -> Below:
    """Parse a low-stock threshold such as "20 %" or "200 ml".

    Raises:
        UsageError: `text` is not a valid percentage or amount.
    """
    if text.rstrip().endswith("%"):
        number = text.rstrip(" %").replace(",", ".")
        try:
            percent = float(number)
        except ValueError:
            percent = -1
        if not 0 < percent <= 100:
            raise UsageError(f'"{text}" is not a fraction or percentage', "use a format like 20 %")
        return Below(part=percent / 100)
    return Below(amount=parse_amount(text))


_DISTANCE: Final = re.compile(
    r"\s*(\d[\d .,'’]{0,14}\d|\d)\s*(km|kilomet\w{2,4}|mi|miles?|meilen?)\s*", re.IGNORECASE
)


def kilometres_in(text: str) -> float:
    """Parse a distance in kilometres or miles, such as "15000 km", into kilometres.

    Raises:
        UsageError: `text` is not a distance.
    """
    parsed = _DISTANCE.fullmatch(text)
    number = re.sub(r"[\s.,'’](?=\d{3}(?!\d))", "", parsed[1]).replace(",", ".") if parsed else ""
    if parsed is None or not re.fullmatch(r"\d+(\.\d+)?", number):
        raise UsageError(f'"{text}" is no distance', "use a format like 15000 km")
    return float(number) * (MILE_KM if parsed[2].casefold().startswith("m") else 1)


def check_when(rule: InventoryRule, currency: str) -> None:
    """Validate an inventory rule. `currency` is the default for prices that have none.

    Raises:
        UsageError: the rule has no condition, has an invalid amount, distance or price, or buys
            automatically without a monthly budget.
    """
    if not rule.has_condition:
        raise UsageError(
            "A rule needs a condition: below, under_least, reaches, best_before_days,"
            " is_open or unused_days."
        )
    if rule.below is not None:
        below_in(rule.below)
    if rule.reaches is not None:
        kilometres_in(rule.reaches)
    if rule.amount is not None:
        parse_amount(rule.amount)
    price = None if rule.price is None else parse_price(rule.price, currency)
    limit = None if rule.per_month is None else parse_price(rule.per_month, currency)
    if rule.alone and rule.then == "ask" and price is not None and price.minor and limit is None:
        raise UsageError(
            "A rule that buys automatically needs a monthly spending limit (per_month).",
            'For example per_month = "20 EUR".',
        )


READY: Final[dict[str, InventoryRule]] = {
    "low": InventoryRule(below="20 %", then="ask"),
    "least": InventoryRule(under_least=True, then="ask"),
    "spoils": InventoryRule(best_before_days=35, then="offer"),
    "food": InventoryRule(thing="food", best_before_days=2, then="give"),
    "open": InventoryRule(is_open=True, best_before_days=35, then="offer"),
    "idle": InventoryRule(unused_days=365, then="remind"),
    "tools": InventoryRule(thing="tools", unused_days=180, then="remind"),
    "service": InventoryRule(reaches="15000 km", then="remind"),
    "battery": InventoryRule(thing="batteries", below="4 pieces", then="ask"),
    "medicine": InventoryRule(thing="medicine", best_before_days=60, then="remind"),
}
"""Predefined inventory rules that the user can enable by name."""


# Parsing of conditions in everyday language: "the oil gets low", "milk goes off in two days".

LOW: Final = "20 %"
"""The stock threshold that the phrases "low" and "nearly empty" stand for."""
EMPTY: Final = "1 %"
"""The stock threshold that "empty" stands for. It is not 0, because a drop is always left."""
SOON_DAYS: Final = 7
_TRAILING_VERB: Final = re.compile(
    r"\s+(?:ist|sind|wird|werden|hat|haben|habe|geht|gehen|fällt|sinkt)$", re.IGNORECASE
)
"""Matches the verb at the end of a German subordinate clause."""
_LEADING_WORDS: Final = re.compile(
    r"^(?:(?:my|our|the|any|mein\w*|unser\w*|der|die|das|etwas|ich|wir)\s+)+", re.IGNORECASE
)
_ANYTHING: Final = re.compile(r"(?:something|anything|it|they|etwas|was|es|sie)", re.IGNORECASE)
_TABLES: Final = tables(__file__)
_WORDS: Final = lines_of(_TABLES["words"])
_CONDITIONS: Final = tuple(
    (name, re.compile(re.sub(r"<([a-z]+)>", lambda word: _WORDS[word[1]], said), re.IGNORECASE))
    for name, _, said in (
        line.partition(": ") for line in _TABLES["conditions"].splitlines() if line
    )
)
_FIXED_CONDITIONS: Final[dict[str, dict[str, Any]]] = {
    "low": {"below": LOW},
    "empty": {"below": EMPTY},
    "soon": {"best_before_days": SOON_DAYS},
    "is_open": {"is_open": True},
}
"""The `InventoryRule` fields for each condition phrase that has no number."""
_DAYS: Final = {
    "day": 1, "tag": 1, "week": 7, "woche": 7, "month": 30, "monat": 30, "year": 365, "jahr": 365,
}  # fmt: skip
_SPAN: Final = re.compile(
    r"(half\s+an?|ein halbes|\w+)\s+(day|tag|week|woche|month|monat|year|jahr)(?:en|s|n|e)?",
    re.IGNORECASE,
)
_FRACTION_PERCENTS: Final = {
    "half": 50, "hälfte": 50, "third": 33, "drittel": 33, "quarter": 25, "viertel": 25,
    "fifth": 20, "fünftel": 20, "tenth": 10, "zehntel": 10,
}  # fmt: skip
_FRACTION: Final = re.compile(
    rf"(?:(?:an?|one|the|ein\w*|der|die|das)\s+)?({'|'.join(_FRACTION_PERCENTS)})", re.IGNORECASE
)
_PERCENT: Final = re.compile(r"([\d.,]+)\s*(?:%|percent|per cent|prozent)", re.IGNORECASE)
_REMAINING_SUFFIX: Final = re.compile(
    r"\s+(?:left|full|voll|übrig|of it|remaining)$", re.IGNORECASE
)


def condition_in(text: str) -> dict[str, Any]:
    """Parse an English or German condition, such as "the oil gets low", into rule fields.

    The result includes `thing` if the text names an item.

    Raises:
        UsageError: the text is not a recognised condition.
    """
    text = text.strip(" ,")
    for candidate in (_TRAILING_VERB.sub("", text), text):
        for name, pattern in _CONDITIONS:
            if (parsed := pattern.fullmatch(candidate)) is not None:
                return _fields(name, *parsed.groups())
    raise UsageError(
        _('"{text}" is not a valid condition', text=text[:80]),
        "try something like: when the oil is under a litre; when milk expires in 2 days",
    )


def _fields(name: str, thing: str, value: str = "") -> dict[str, Any]:
    if name == "left":
        amount, thing = take_amount(thing, None, None)
        if amount is None:
            raise UsageError(_('"{text}" is not a valid amount', text=thing[:40]))
        fields: dict[str, Any] = {
            "below": f"{amount.value} pieces" if amount.unit is Unit.PIECE else show_amount(amount)
        }
    elif name in _FIXED_CONDITIONS:
        fields = dict(_FIXED_CONDITIONS[name])
    elif name in ("best_before_days", "runs_out_days", "unused_days"):
        fields = {name: _parse_days(value)}
    else:
        fields = {name: _normalise_threshold(value.strip()) if name == "below" else value.strip()}
    thing = _LEADING_WORDS.sub("", thing.strip()).strip()
    return fields if not thing or _ANYTHING.fullmatch(thing) else {"thing": thing, **fields}


def _normalise_threshold(text: str) -> str:
    """Convert "a fifth" or "20 percent" to "20 %". An absolute amount is not converted."""
    text = _REMAINING_SUFFIX.sub("", text)
    if (percentage := _PERCENT.fullmatch(text)) is not None:
        return f"{percentage[1]} %"
    fraction = _FRACTION.fullmatch(text)
    return text if fraction is None else f"{_FRACTION_PERCENTS[fraction[1].casefold()]} %"


def _parse_days(text: str) -> int:
    parsed = _SPAN.fullmatch(text.strip())
    count_text = parsed[1].casefold() if parsed else ""
    number = int(count_text) if count_text.isdecimal() else NUMBERS.get(count_text)
    if parsed is None or (number is None and " " not in count_text):
        raise UsageError(_('"{text}" is not a valid number of days', text=text[:40]))
    days = _DAYS[parsed[2].casefold()]
    return days // 2 if number is None else int(number * days)
