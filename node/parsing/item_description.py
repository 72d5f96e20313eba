"""Parses an item description such as "brake fluid 946 ml, serial L7, cellar shelf 2".

This module extracts the fields that are specific to inventory items: serial and product numbers,
dates, weight, purchase details, battery data and storage location. The remaining text gives the
name and amount, and can be parsed like the description of an offer.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import tzinfo
from fractions import Fraction
from typing import Any, Final, NamedTuple

from passby.node.parsing.ambiguity import habits_of
from passby.node.parsing.amounts import Measure, parse_amount
from passby.node.parsing.datetime_grammar import Now
from passby.node.parsing.gtin import maker_gtin, product_gtin
from passby.node.parsing.numbers import DIGITS, parse_number, shown
from passby.node.parsing.prices import parse_price
from passby.node.parsing.reporting_periods import parse_period
from passby.node.parsing.shelf_life import parse_best_before
from passby.node.parsing.times import parse_moment
from passby.node.parsing.word_table_loader import either, lines_of, tables
from passby.protocol.errors import UsageError
from passby.protocol.i18n import current_language
from passby.protocol.i18n import gettext as _
from passby.protocol.units import Unit


class ParsedItem(NamedTuple):
    """The fields parsed from the description of an inventory item.

    Attributes:
        product: values for a `Product`, except its name and unit.
        notes: values for a `ThingNotes`.
        name: the item's name if the text sets it explicitly, or else "".
        rest: the remaining text as typed, with its parts joined by commas.
    """

    product: dict[str, Any]
    notes: dict[str, Any]
    name: str
    rest: str


_TABLES: Final = tables(__file__)

ABOUT: Final = {kind: either(said) for kind, said in lines_of(_TABLES["about"]).items()}
ROOMS: Final = either(_TABLES["rooms"])
FURNITURE: Final = either(_TABLES["furniture"])
WHICH: Final = either(_TABLES["which"])
IN: Final = either(_TABLES["in"])
ITS: Final = either(_TABLES["its"])
_ABOUT: Final = "|".join(f"(?P<{kind}>{words})" for kind, words in ABOUT.items())
_KEYWORD: Final = re.compile(rf"(?<!\w)(?:{_ABOUT})(?![\w-])", re.I)
_SPOT: Final = rf"(?:(?:{ITS})\s+)?(?:(?:{WHICH})\s+)?(?:{ROOMS}|{FURNITURE})(?!\w)"
_PLACE: Final = rf"(?:(?:{IN})\s+)?{_SPOT}"
_IS_PLACE: Final = re.compile(_PLACE, re.I)
_AFTER_VALUE: Final = re.compile(rf"(?<!\w){_PLACE}", re.I)
_IN_A_PLACE: Final = re.compile(rf"(?<!\w)(?:{IN})\s+{_SPOT}", re.I)
_WITHIN: Final = re.compile(rf"(?:^|\s+)(?:{IN})\s+", re.I)
_ITS: Final = re.compile(rf"^(?:{ITS})\s+", re.I)
_INNER: Final = re.compile(
    "".join(rf"(?<!\b{word})" for word in WHICH.split("|"))
    + rf"\s+(?=(?:(?:{WHICH})\s+)?(?:{FURNITURE})(?!\w))",
    re.I,
)
_BAR_CODE: Final = re.compile(r"(?<![\w.,/+-])[0-9]{12,13}(?![\w/-])")
"""Matches a 12- or 13-digit barcode number. Shorter numbers are usually something else."""
_SEPARATOR: Final = re.compile(r"\s*(?:,(?=\s)|;|\.(?=\s|$))\s*")
_APPROXIMATELY: Final = re.compile(r"(?:about|ca\.?|around|etwa|ongeveer)\s+", re.I)
_BOUGHT: Final = re.compile(
    r"(.*?)\s*(?:\b(?:at|from|bei|von|bij|van|chez)\s+(.*?))?"
    r"\s*(?:\b(?:for|für|voor|pour|por)\s+(.*))?",
    re.I,
)
_WARRANTY_LENGTH: Final = re.compile(
    r"((?:[0-9]+|two|three|five|zwei|drei|fünf|twee|drie|vijf|deux|dos)"
    r" (?:years?|months?|jahren?|jahre?|monaten?|monate?|jaar|maanden|ans?|mois|años?))"
    r"(?: of| of the)? (warranty|guarantee|garantie|garantía)\b",
    re.I,
)
"""Matches "two years of warranty", which is reordered to "warranty two years"."""
_UNTIL: Final = re.compile(r"^(?:until|till|bis|tot|to|is|:|=|no\.?|nr\.?|for|in|on)\s+", re.I)


def read_said_thing(
    text: str,
    now_ms: int,
    zone: tzinfo,
    currency: str,
    measure: Measure | None = None,
    *,
    is_named: bool = True,
) -> ParsedItem:
    """Parse the description of an inventory item into product fields, notes and other text.

    Args:
        text: the description, in English, German, Dutch, French or Spanish.
        now_ms: the reference time for expressions such as "in 5 weeks", in Unix milliseconds.
        zone: the user's time zone.
        currency: the currency of prices that name none.
        measure: US or imperial, for units such as quarts.
        is_named: the text starts with the item's name, as opposed to only adding details.

    Raises:
        UsageError: a date, price, weight or product number is invalid or ambiguous.
    """
    product: dict[str, Any] = {}
    notes: dict[str, Any] = {}
    parsers: dict[str, Callable[[str], None]] = {
        "best_before": lambda words: product.update(
            best_before_ms=_best_before(words, now_ms, zone)
        ),
        "warranty": lambda words: product.update(
            warranty_until_ms=_end(words, notes.get("bought_ms", now_ms), zone)
        ),
        "weight": lambda words: product.update(grams=_grams(words, measure)),
        "gtin": lambda words: product.update(gtin=maker_gtin(words)),
        "paid": lambda words: notes.update(_parse_paid(words, currency)),
        "bought": lambda words: notes.update(_parse_purchase(words, now_ms, zone, currency)),
    }
    name, rest, place = "", [], []
    # Parse the purchase date first, because a warranty of "2 years" counts from it.
    parts = sorted(
        _parts(_WARRANTY_LENGTH.sub(r"\2 \1", " ".join(text.split())), is_named=is_named),
        key=lambda part: part[0] != "bought",
    )
    for field, part_text in parts:
        words = part_text
        if not field and (code := _bar_code(part_text)):
            product["gtin"], words = code, " ".join(_BAR_CODE.sub(" ", part_text).split())
        if field in parsers:
            parsers[field](words)
        elif field in {"serial", "batch", "brand", "model"}:
            product[field] = words
        elif field == "battery":
            product["battery"] = product.get("battery", {}) | read_said_battery(words)
        elif field == "name":
            name = words
        elif field == "place":
            place += _location_levels(words)
        elif words:
            rest.append(words)
    if place:
        notes["place"] = place
    return ParsedItem(product, notes, name, ", ".join(rest))


def name_and_notes(rest: str) -> tuple[str, str]:
    """Split leftover text into the item's name with its amount, and free-text notes.

    The first comma-separated part, and any later part with a digit, go into the name.

    Args:
        rest: the `rest` of a `ParsedItem`, such as "ladder 3 m, hangs behind the door".
    """
    name, *later_parts = rest.split(", ")
    # A part with a number may be an amount or a price.
    numeric_parts = [part for part in later_parts if any(letter.isdecimal() for letter in part)]
    return ", ".join((name, *numeric_parts)), ", ".join(
        part for part in later_parts if part not in numeric_parts
    )


def _parts(text: str, *, is_named: bool) -> Iterator[tuple[str, str]]:
    """Yield the parts of a description as pairs of field name and text.

    The field name is "" for text that no keyword introduces, such as the item's name.
    """
    for number, part in enumerate(_SEPARATOR.split(text)):
        if read_said_battery(part):
            yield "battery", part
            continue
        keywords = list(_KEYWORD.finditer(part))
        if (
            number == 0
            and keywords
            and keywords[0].start() == 0
            and keywords[0].lastgroup == "brand"
        ):
            keywords = keywords[1:]
        # skip keywords without a value
        keywords = [keyword for keyword in keywords if part[keyword.end() :].strip(" :=")]
        begin = keywords[0].start() if keywords else len(part)
        yield from _split_location("", part[:begin].strip(), is_name=is_named and number == 0)
        for index, keyword in enumerate(keywords):
            end = keywords[index + 1].start() if keywords[index + 1 :] else len(part)
            yield from _split_location(
                keyword.lastgroup or "", part[keyword.end() : end].strip(" :=")
            )


def _split_location(kind: str, words: str, *, is_name: bool = False) -> Iterator[tuple[str, str]]:
    """Yield a field and its text, with any storage location split off as a "place" field.

    A location in the item's name needs a preposition, so "garden chair" is not split.
    """
    if kind == "keep" or (not kind and not is_name and _IS_PLACE.match(words)):
        yield "place", words
        return
    place = (_AFTER_VALUE if kind else _IN_A_PLACE).search(words)
    if place is None or place.start() == 0:
        yield kind, words
        return
    yield kind, words[: place.start()].strip()
    yield "place", words[place.start() :]


def _location_levels(words: str) -> list[str]:
    """Split a storage location into levels, outermost first.

    For "box 3 on the shelf in the cellar", these are the cellar, the shelf and box 3.
    """
    parts = [_ITS.sub("", part).strip() for part in reversed(_WITHIN.split(words))]
    return [level for part in parts if part for level in _INNER.split(part)]


def _best_before(words: str, now_ms: int, zone: tzinfo) -> int:
    """Parse a best-before date as offers do, or else a period such as "this year"."""
    month_first = habits_of(current_language()).month_first
    try:
        return parse_best_before(_UNTIL.sub("", words), Now(now_ms, zone, month_first))
    except UsageError:
        return _end(words, now_ms, zone)


def _end(words: str, now_ms: int, zone: tzinfo) -> int:
    """Return the end of a named day, month or year, or of a duration such as "2 years".

    The result is in Unix milliseconds, and a duration counts from `now_ms`.
    """
    plain = _UNTIL.sub("", words)
    try:
        return parse_period(plain, now_ms, zone).until_ms - 1
    except UsageError:
        return parse_moment(plain, now_ms, zone)


def _parse_purchase(words: str, now_ms: int, zone: tzinfo, currency: str) -> dict[str, Any]:
    """Parse the date, shop and price of a purchase: "in 2019 at Gamma for 20 euro"."""
    match = _BOUGHT.fullmatch(words.strip())
    date_text, shop, price = match.groups() if match else (words, None, None)
    notes = {} if price is None else _parse_paid(price, currency)
    if date_text:
        notes["bought_ms"] = parse_period(_UNTIL.sub("", date_text), now_ms, zone).from_ms
    if shop:
        notes["bought_at"] = shop
    return notes


def _grams(words: str, measure: Measure | None) -> int:
    amount = parse_amount(_APPROXIMATELY.sub("", words), measure)
    if amount.unit is not Unit.GRAM:
        raise UsageError(
            _("“{text}” is not a valid weight.", text=shown(words)),
            'Use a format like "weighs 14 kg".',
        )
    return amount.value


def _bar_code(words: str) -> str | None:
    """Return the GTIN for the first barcode number in the text with a valid check digit.

    Returns None if there is none, or if that number is a shop's internal one.
    """
    for digits in _BAR_CODE.findall(words):
        with suppress(UsageError):
            return product_gtin(digits)
    return None


def _parse_paid(words: str, currency: str) -> dict[str, Any]:
    price = parse_price(words, currency)
    return {"paid_minor": price.minor, "currency": price.currency}


# Battery details: "13.4 Ah", "chemistry NMC", "health 93 %", "120 charges".


_CAPACITY: Final = "capacity|kapazität|capaciteit|capacité|capacidad"
_NOW: Final = "now|left|remaining|jetzt|noch|nu|restant|ahora"
_BATTERY_REGEXES: Final = {
    "remaining_capacity_mah": rf"(?:(?:{_CAPACITY})\s+)?(?:{_NOW})\s+(?P<number>{DIGITS})"
    r"\s*(?P<unit>m?ah)",
    "capacity_mah": rf"(?:(?:{_CAPACITY})\s+)?(?P<number>{DIGITS})\s*(?P<unit>m?ah)",
    "nominal_mv": rf"(?:nominal voltage|voltage|nennspannung|spannung|spanning|tension|tensión)\s+"
    rf"(?P<number>{DIGITS})\s*(?P<unit>m?v)(?:olts?)?",
    "health_percent": rf"(?:state of health|health|soh|gesundheit|zustand|santé|salud)\s+"
    rf"(?P<number>{DIGITS})\s*(?:%|percent|prozent|procent)",
    "full_cycles": rf"(?:charged\s+)?(?P<number>{DIGITS})\s*(?:full\s+)?(?:charges|charge cycles|"
    r"cycles|times charged|ladezyklen|zyklen|ladungen|laadcycli|cycli|ciclos)",
    "chemistry": r"(?:chemistry|zellchemie|chemie|chimie|química)\s+(?P<word>.{1,60})",
}
"""Maps each `Battery` field to a regex for the ways of stating it, in up to five languages."""
_BATTERY_PATTERNS: Final = {
    field: re.compile(words, re.IGNORECASE) for field, words in _BATTERY_REGEXES.items()
}


def read_said_battery(text: str) -> dict[str, Any]:
    """Parse a phrase such as "13.4 Ah" into one `Battery` field, or return {} if it is none.

    Capacities are converted to mAh and voltages to mV.

    Raises:
        UsageError: the number is ambiguous.
    """
    for field, pattern in _BATTERY_PATTERNS.items():
        if match := pattern.fullmatch(text.strip()):
            groups = match.groupdict()
            if word := groups.get("word"):
                return {field: word}
            number = parse_number(groups["number"])
            needs_no_scaling = (groups.get("unit") or "m").lower().startswith("m")
            return {field: round(number if needs_no_scaling else Fraction(1000) * number)}
    return {}
