"""What the person wants done when something is low, open, idle or spoils: [[when]] in rules.toml.

    [[when]]
    thing = "brake fluid"           # what it is called, or a kind of thing; none: anything
    below = "200 ml"                # or "20 %"
    then = "ask"                    # ask the neighbours for more; or "offer", "give", "remind"
    amount = "half a litre"
    price = "5 EUR"                 # the most that is paid, or what is asked for
    alone = true                    # do it without asking me ...
    per_month = "20 EUR"            # ... for at most so much,
    times = 2                       # ... and so often in thirty days

A rule has one condition at least; where it has several, all must hold. READY has ten of them.
`under_least` compares with what the person has said should always be there of a thing.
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
from passby.node.parsing.table_loader import lines_of, tables
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.units import Unit

_Text: TypeAlias = Annotated[str, Meta(min_length=1, max_length=120)]
_Days: TypeAlias = Annotated[int, Meta(ge=0, le=3650)]


class WhenRule(
    msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True
):
    """When something is so, do that. Amounts and prices are as people write them."""

    thing: _Text | None = None
    below: _Text | None = None
    """How little is left: an amount, or "20 %" of what there was."""
    under_least: bool = False
    """There is less than the person has said that should always be there."""
    reaches: _Text | None = None
    """What a sensor of it counts up to: "15000 km"."""
    best_before_days: _Days | None = None
    """It is good for no longer than that."""
    runs_out_days: _Days | None = None
    """It is used up by then as it is used now, or no longer good."""
    is_open: bool = False
    unused_days: _Days | None = None
    """Nothing has happened to it for so long."""
    then: Literal["ask", "offer", "give", "remind"] = "remind"
    wanted: _Text | None = None
    """What to ask for, if not more of the thing itself: water for the barrel."""
    amount: _Text | None = None
    """How much to ask for or to give; without it, as much as there was, or all that is left."""
    price: _Text | None = None
    alone: bool = False
    per_month: _Text | None = None
    times: Annotated[int, Meta(ge=1, le=30)] = 1

    @property
    def id(self) -> str:
        """The same for a rule that says the same."""
        return hashlib.blake2b(msgspec.msgpack.encode(self), digest_size=8).hexdigest()

    @property
    def has_condition(self) -> bool:
        given = (
            *(self.below, self.reaches, self.best_before_days, self.unused_days),
            self.runs_out_days,
        )
        return self.is_open or self.under_least or any(one is not None for one in given)


class Below(msgspec.Struct, frozen=True):
    """How little is left: a part of what there was, or an amount."""

    part: float | None = None
    amount: TypedAmount | None = None


def below_in(text: str) -> Below:
    """Return what "20 %" or "200 ml" means."""
    if text.rstrip().endswith("%"):
        number = text.rstrip(" %").replace(",", ".")
        try:
            percent = float(number)
        except ValueError:
            percent = -1
        if not 0 < percent <= 100:
            raise UsageError(f'"{text}" is no part of a whole', "write it like 20 %")
        return Below(part=percent / 100)
    return Below(amount=parse_amount(text))


_DISTANCE: Final = re.compile(
    r"\s*(\d[\d .,'’]{0,14}\d|\d)\s*(km|kilomet\w{2,4}|mi|miles?|meilen?)\s*", re.IGNORECASE
)
_MILE_KM: Final = 1.609344


def kilometres_in(text: str) -> float:
    """Return how many kilometres "15000 km" is."""
    found = _DISTANCE.fullmatch(text)
    plain = re.sub(r"[\s.,'’](?=\d{3}(?!\d))", "", found[1]).replace(",", ".") if found else ""
    if found is None or plain.count(".") > 1 or " " in plain:
        raise UsageError(f'"{text}" is no distance', "write it like 15000 km")
    return float(plain) * (_MILE_KM if found[2].casefold().startswith("m") else 1)


def check_when(rule: WhenRule, currency: str) -> None:
    """Refuse a rule that cannot be followed.

    Raises:
        UsageError: it says not when, an amount or price that is none, or no limit where it acts
            alone and pays.
    """
    if not rule.has_condition:
        raise UsageError(
            "A rule says when: below, under_least, reaches, best_before_days, is_open, unused_days."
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
            "A rule that buys alone needs a limit: per_month.", 'For example per_month = "20 EUR".'
        )


READY: Final[dict[str, WhenRule]] = {
    "low": WhenRule(below="20 %", then="ask"),
    "least": WhenRule(under_least=True, then="ask"),
    "spoils": WhenRule(best_before_days=35, then="offer"),
    "food": WhenRule(thing="food", best_before_days=2, then="give"),
    "open": WhenRule(is_open=True, best_before_days=35, then="offer"),
    "idle": WhenRule(unused_days=365, then="remind"),
    "tools": WhenRule(thing="tools", unused_days=180, then="remind"),
    "service": WhenRule(reaches="15000 km", then="remind"),
    "battery": WhenRule(thing="batteries", below="4 pieces", then="ask"),
    "medicine": WhenRule(thing="medicine", best_before_days=60, then="remind"),
}
"""Rules that are there to be switched on by their name."""


# When a rule holds, in words of the street: "the oil gets low", "milk goes off in two days".

LOW: Final = "20 %"
"""What people mean by "low" and "nearly empty"."""
EMPTY: Final = "1 %"
"""A drop is always left."""
SOON_DAYS: Final = 7
_LAST_VERB: Final = re.compile(
    r"\s+(?:ist|sind|wird|werden|hat|haben|habe|geht|gehen|fällt|sinkt)$", re.IGNORECASE
)
"""German puts it behind."""
_THE: Final = re.compile(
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
_SAID: Final[dict[str, dict[str, Any]]] = {
    "low": {"below": LOW},
    "empty": {"below": EMPTY},
    "soon": {"best_before_days": SOON_DAYS},
    "is_open": {"is_open": True},
}
"""Conditions that need no number."""
_DAYS: Final = {
    "day": 1, "tag": 1, "week": 7, "woche": 7, "month": 30, "monat": 30, "year": 365, "jahr": 365,
}  # fmt: skip
_SPAN: Final = re.compile(
    r"(half\s+an?|ein halbes|\w+)\s+(day|tag|week|woche|month|monat|year|jahr)(?:en|s|n|e)?",
    re.IGNORECASE,
)
_PARTS: Final = {
    "half": 50, "hälfte": 50, "third": 33, "drittel": 33, "quarter": 25, "viertel": 25,
    "fifth": 20, "fünftel": 20, "tenth": 10, "zehntel": 10,
}  # fmt: skip
_PART: Final = re.compile(
    rf"(?:(?:an?|one|the|ein\w*|der|die|das)\s+)?({'|'.join(_PARTS)})", re.IGNORECASE
)
_PERCENT: Final = re.compile(r"([\d.,]+)\s*(?:%|percent|per cent|prozent)", re.IGNORECASE)
_STILL: Final = re.compile(r"\s+(?:left|full|voll|übrig|of it|remaining)$", re.IGNORECASE)


def condition_in(text: str) -> dict[str, Any]:
    """Return the fields of a `WhenRule` that words say: its condition, and the thing if any."""
    text = text.strip(" ,")
    for said in (_LAST_VERB.sub("", text), text):
        for name, pattern in _CONDITIONS:
            if (found := pattern.fullmatch(said)) is not None:
                return _fields(name, *found.groups())
    raise UsageError(
        _('"{text}" does not say when', text=text[:80]),
        "say it like: when the oil is under a litre; when milk expires in 2 days",
    )


def _fields(name: str, thing: str, value: str = "") -> dict[str, Any]:
    if name == "left":
        amount, thing = take_amount(thing, None, None)
        if amount is None:
            raise UsageError(_('"{text}" is not an amount', text=thing[:40]))
        fields: dict[str, Any] = {
            "below": f"{amount.value} pieces" if amount.unit is Unit.PIECE else show_amount(amount)
        }
    elif name in _SAID:
        fields = dict(_SAID[name])
    elif name in ("best_before_days", "runs_out_days", "unused_days"):
        fields = {name: _days(value)}
    else:
        fields = {name: _part(value.strip()) if name == "below" else value.strip()}
    thing = _THE.sub("", thing.strip()).strip()
    return fields if not thing or _ANYTHING.fullmatch(thing) else {"thing": thing, **fields}


def _part(text: str) -> str:
    """Return "20 %" for "a fifth" and "20 percent"; an amount as it is."""
    text = _STILL.sub("", text)
    if (found := _PERCENT.fullmatch(text)) is not None:
        return f"{found[1]} %"
    part = _PART.fullmatch(text)
    return text if part is None else f"{_PARTS[part[1].casefold()]} %"


def _days(text: str) -> int:
    found = _SPAN.fullmatch(text.strip())
    many = found[1].casefold() if found else ""
    number = int(many) if many.isdecimal() else NUMBERS.get(many)
    if found is None or (number is None and " " not in many):
        raise UsageError(_('"{text}" is no number of days', text=text[:40]))
    days = _DAYS[found[2].casefold()]
    return days // 2 if number is None else int(number * days)
