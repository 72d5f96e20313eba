"""Deprecated: formats a parsed offer or request as one English sentence."""

from __future__ import annotations

from datetime import date, datetime
from typing import TYPE_CHECKING, Any, Final

from passby.node.nlu.listing_values import counted
from passby.node.parsing.amount_words import ENGLISH_CONTAINERS
from passby.node.parsing.prices import DECIMALS
from passby.node.parsing.word_table_loader import words

if TYPE_CHECKING:
    from passby.node.nlu.parse_result import ReadSentence

_SIGNS: Final = {"g": "g", "ml": "ml", "m": "m", "hour": "hours", "day": "days"}
_PRICE_UNITS: Final = {(1000, "g"): "kg", (1000, "ml"): "l", (1, "hour"): "hour", (1, "day"): "day"}
_WEEKDAYS: Final = ("Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday")
_ISO_DATE_LENGTH: Final = len("2026-12-25")


CARRIED: Final = words("""
    thing place amount unit price currency per per_unit at_most at from until lasts every deposit
""")
"""The parsed fields that an offer built from `offer_text` can preserve.

The caller must add `deposit` to the description itself. A falling price cannot be expressed.
"""


def offer_text(found: ReadSentence) -> str:
    """Return an unambiguous English description of a parsed offer or request."""
    values = found.values
    lent = " to borrow" if found.do == "borrow" else ""
    parts = [
        _item_phrase(values) + lent,
        _price(values),
        _per_person_phrase(values),
        *_time_phrases(values),
    ]
    return ", ".join(part for part in parts if part)


def _item_phrase(values: dict[str, Any]) -> str:
    if place := values.get("place"):
        is_counted = "amount" in values and values.get("unit", "seat") == "seat"
        seats = f", {values['amount']} seats" if is_counted else ""
        return f"ride to {place}{seats}"
    container, name = counted(str(values["thing"]))
    quoted = f'"{name}"'
    if unit_name := _SIGNS.get(values.get("unit", "")):
        return f"{values['amount']} {unit_name} of {quoted}" if "amount" in values else quoted
    count = values.get("amount", 1)
    is_english = container.casefold() in ENGLISH_CONTAINERS
    if container and not is_english:
        return f"{count} {container} {quoted}"
    if container and (count == 1) is not container.endswith("s"):
        return f"{count} {container} of {quoted}"
    return quoted if count == 1 else f"{count} pieces of {quoted}"


def _price(values: dict[str, Any]) -> str:
    if not values.get("price"):
        return "free" if "price" in values else ""
    currency = values.get("currency", "EUR")
    digits = DECIMALS.get(currency, 2)
    money = f"{values['price'] / 10**digits:.{digits}f} {currency}"
    per, unit = values.get("per"), values.get("per_unit", "")
    if per is None:
        return money
    if per == "all":
        return f"{money} for all"
    if name := _PRICE_UNITS.get((per, unit)):
        return f"{money} per {name}"
    if unit in _SIGNS:
        return f"{money} per {per} {_SIGNS[unit]}"
    return f"{money} each" if per == 1 else f"{money} per {per} pieces"


def _per_person_phrase(values: dict[str, Any]) -> str:
    if "at_most" not in values:
        return ""
    unit_name = _SIGNS.get(values.get("unit", ""), "")
    return " ".join(f"{values['at_most']} {unit_name} a person".split())


def _time_phrases(values: dict[str, Any]) -> list[str]:
    phrases = []
    at, start, end = (values.get(key) for key in ("at", "from", "until"))
    if values.get("every") == 7 and (first := at or start):  # weekly
        hours = "-".join(hour for hour in (_time_of_day(first), _time_of_day(end or "")) if hour)
        phrases.append(f"every {_WEEKDAYS[_day(first).weekday()]} {hours}".strip())
    elif every := values.get("every"):
        phrases.append("every day" if every == 1 else f"every {every} days")
    elif at:
        phrases.append(f"{_day(at)} {_time_of_day(at)}".strip())
    elif start and end and _day(start) == _day(end) and _time_of_day(end):
        phrases.append(f"{_day(start)} {_time_of_day(start)}-{_time_of_day(end)}")
    elif start and end:
        phrases.append(f"from {_clock(start)} to {_clock(end)}")
    elif start or end:
        phrases.append(f"from {_clock(start)}" if start else f"until {_clock(end)}")
    if lasts := values.get("lasts"):
        phrases.append(f"for {lasts // 24} days" if lasts % 24 == 0 else f"for {lasts} hours")
    return phrases


def _day(moment: str) -> date:
    return datetime.fromisoformat(moment).date()


def _time_of_day(moment: str) -> str:
    return moment[_ISO_DATE_LENGTH + 1 :]


def _clock(moment: Any) -> str:
    return str(moment).replace("T", " ")
