"""Inference of a table's number, date and price conventions, and cleanup of such cells.

A single cell is often ambiguous, so each convention is inferred from all cells of a column.
Examples are the decimal separator, the order of day and month, the currency that "$" stands for,
and the quantity that a bare price refers to. A bare price is one that does not state a unit, such
as "3.00".
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from datetime import date, timedelta
from decimal import Decimal
from functools import lru_cache
from itertools import chain
from typing import Final, NamedTuple

from passby.node.features.imports.readers.column_headers import HAGGLING
from passby.node.parsing.ambiguity import LocaleConventions, Mark
from passby.node.parsing.amount_words import CONTAINERS
from passby.node.parsing.calendar_words import MONTHS
from passby.node.parsing.day_phrases import month_first_of
from passby.node.parsing.money_words import CURRENCIES, EACH, GIFTS, WHOLE
from passby.node.parsing.numbers import mark_of
from passby.node.parsing.unit_table import FLUID_OUNCE, code_of
from passby.node.parsing.word_table_loader import folded, meanings_of
from passby.node.parsing.word_table_loader import folded_words as words
from passby.protocol.units import TO_BASE, Unit

# Normalisation of free-form price cells to a single price that the parser accepts.

_BARE_PRICE: Final = re.compile(
    r"[^\w]*(?:[^\W\d_]{1,6}\.?)?\s*[^\w]*[0-9][0-9.,'’\s]*[^\w/]*(?:([^\W\d_]{1,7})\.?)?[^\w]*"
)
"""Matches the form of a price that may have a currency but no unit: "3.00", "EUR 3", "3 euro"."""
_HAGGLING: Final = re.compile(
    rf"^(?:{'|'.join(HAGGLING)})\b\.?:?\s*(?=\W?\d)|(?<=[\d\s,.\-€$£])\s*\(?(?:{'|'.join(HAGGLING)})\)?\.?$",
    re.IGNORECASE,
)
_RANGE: Final = re.compile(
    r"^(\D{0,5}?)([0-9]+(?:[.,][0-9]{1,2})?)\s*([^\W\d_]{1,5}|[€$£])?\s*"
    r"(?:[-–—]|\b(?:to|bis|tot|à|a)\b)\s*(?=\D{0,5}?([0-9]+(?:[.,][0-9]{1,2})?))",
    re.IGNORECASE,
)
"""Matches the lower bound at the start of a price range such as "10-15 EUR"."""
_PER_WORD: Final = r"\s*(?:/|\b(?:per|pro|je|par|por|a|an|la|le|l['’]|die|der|das|de|het|el)\b)?\s*"
_RENTAL_PERIODS: Final = {
    "1 hour": words("hour hr h stunde std uur heure hora hourly"),
    "1 day": words("day d tag dag jour dia daily taglich"),
    "1 night": words("night nacht nuit noche"),
    "2 days": words("weekend wochenende weekeinde finde"),
    "1 week": words("week wk woche semaine semana weekly"),
    "1 month": words("month monat maand mois mes monthly"),
}
_RENT: Final = re.compile(
    r"(.*[0-9].*?)\s*(?:p?/|(?<![^\W_])(?:per|pro|je|par|por|a|an|am|p)(?![^\W_])\.?|(?=[^\W\d_]+$))"
    r"\s*(?:1\s*)?([^\W\d_]+)\.?",
    re.IGNORECASE,
)


_PRICES_CACHED: Final = 4096
"""Maximum number of cached results per function. The rows of a file repeat the same few prices."""


@lru_cache(maxsize=_PRICES_CACHED)
def plain_price(text: str) -> str:
    """Remove haggling remarks from a price cell, and reduce a range to its higher price.

    The lower price is the least that the seller would accept, which buyers should not see.
    """
    if not any(map(str.isdecimal, text)):
        return text
    price = _HAGGLING.sub("", text).strip()
    price_range = _RANGE.match(price)
    if price_range and _number(price_range[2]) < _number(price_range[4]):
        currency_prefix = price_range[1] if not price[price_range.end() :][:1].isalpha() else ""
        higher = price[price_range.end() :]
        return (
            higher if _has_currency(higher) else f"{currency_prefix}{higher}{price_range[3] or ''}"
        )
    return price


def _number(text: str) -> float:
    return float(text.replace(",", "."))


def _has_currency(text: str) -> bool:
    return any(char.isalpha() or char in "€$£" for char in text)


def without_unit(text: str, unit: str) -> str:
    """Remove a trailing "per <unit>" from a price cell, where `unit` is the row's own unit."""
    if not unit or not any(map(str.isdecimal, text)):
        return text
    match = re.search(rf"(?<=[\W\d]){_PER_WORD}{re.escape(unit)}\.?\s*$", text, re.IGNORECASE)
    price = text[: match.start()].rstrip() if match else ""
    return price if any(map(str.isdecimal, price)) and not _PER_QUANTITY.search(price) else text


_PER_QUANTITY: Final = re.compile(
    r"[0-9].*(?:/|\b(?:per|pro|je|par|por|for|für|voor|pour))\s*[0-9][0-9.,]*$", re.IGNORECASE
)
"""Matches a price that ends in a quantity, such as "3.00 per 100", and so needs its unit."""


def is_bare(text: str) -> bool:
    """Return whether a price lacks a unit or a qualifier such as "each" or "in all"."""
    match = _BARE_PRICE.fullmatch(text)
    if match is None:
        return False
    word = (match[1] or "").casefold()
    return not (word in EACH or word in WHOLE or word in GIFTS or _is_unit(word))


def _is_unit(word: str) -> bool:
    return word in CONTAINERS or code_of(word) not in (None, "LBR") or word in ("lb", "lbs")


@lru_cache(maxsize=_PRICES_CACHED)
def joined(text: str) -> str:
    """Insert "per" between a price and a unit that follows it: "2 € kg" becomes "2 € per kg"."""
    match = _BARE_PRICE.fullmatch(text)
    if match is None or not match[1] or not _is_unit(match[1].casefold()):
        return text
    return f"{text[: match.start(1)].rstrip()} per {text[match.start(1) :]}"


@lru_cache(maxsize=_PRICES_CACHED)
def rent_in(text: str) -> tuple[str, str] | None:
    """Split a rental price such as "5 € a day" into ("5 €", "1 day"). None for a sale price."""
    match = _RENT.fullmatch(text.strip())
    if match is None:
        return None
    word = "".join(folded(match[2]))
    period = next(
        (period for period, synonyms in _RENTAL_PERIODS.items() if word in synonyms), None
    )
    return None if period is None else (match[1], period)


_PRICING_UNITS: Final = {
    "GRM": "kg",
    "MLT": "l",
    "CLT": "l",
    "DLT": "l",
    "MIN": "h",
    "ONZ": "lb",
    "OZA": "",
    "MMT": "m",
    "CMT": "m",
    "INH": "ft",
}
"""Maps units that are too small to price individually to the larger unit used in prices.

A price next to fluid ounces is for the whole bottle.
"""
_UNIT: Final = re.compile(rf"({FLUID_OUNCE}|[^\W\d_]+[³3]?)\s*\.?$", re.IGNORECASE)
DOLLARS: Final = CURRENCIES["$"]
_DOLLAR_WORDS: Final = frozenset(word for word, codes in CURRENCIES.items() if codes == DOLLARS)
_MONEY_WORD: Final = re.compile(r"[^\W\d_]*\$|[^\W\d_]+")


class BarePrices(NamedTuple):
    """Table-wide conventions for interpreting price cells that omit some detail.

    Args:
        large: the base units of amounts that the table also gives in a unit suitable for pricing,
            such as grams if some amounts are in kilograms.
        is_for_all: whether some prices are marked as being for the whole amount, and none as being
            per unit.
        dollar: the currency code that "$" stands for, or None if it is ambiguous.
        span: the most common rental period in the table, such as "1 day", or "" if there is none.
    """

    large: frozenset[Unit] = frozenset()
    is_for_all: bool = False
    dollar: str | None = None
    span: str = ""


def unit_code(text: str) -> str:
    """Return the UN/CEFACT code of the unit at the end of `text`, or "" if there is none."""
    match = _UNIT.search(text.strip())
    if match is None:
        return ""
    word = match[1]
    return word if word in TO_BASE else code_of(word) or ""


def priced_unit(text: str, unit: Unit, prices: BarePrices) -> str:
    """Return the unit that a price written without one refers to, or "" for the whole amount.

    `text` is the row's amount as written, and `unit` is its base unit. If the table also has
    amounts such as 2 kg, the price of a 500 g row is per kilogram too. If all amounts are in grams,
    each row is a packet with its own price.
    """
    if prices.is_for_all:
        return ""
    code = unit_code(text)
    if code in _PRICING_UNITS:
        return _PRICING_UNITS[code] if unit in prices.large else ""
    match = _UNIT.search(text.strip())
    return match[1] if match else ""


def bare_prices_in(
    cells: Mapping[str, Collection[str]], units: Iterable[str], currency: str | None
) -> BarePrices:
    """Infer from a table's cells how to interpret prices that omit their unit or currency.

    Args:
        cells: the distinct cell texts of each field.
        units: the amount units that are named in column headers.
        currency: the user's configured currency.
    """
    codes = {unit_code(cell) for cell in (*cells.get("amount", ()), *cells.get("unit", ()), *units)}
    large = {TO_BASE[code.split()[-1]][0] for code in codes if code and code not in _PRICING_UNITS}
    prices = [*cells.get("price", ()), *cells.get("sale_price", ())]
    price_words = [_MONEY_WORD.findall(price) for price in prices]
    phrases = [" ".join(words).casefold() for words in price_words]
    for_all = [
        phrase.endswith(tuple(f" {whole}" for whole in WHOLE)) or phrase in WHOLE
        for phrase in phrases
    ]
    per_unit = [
        "/" in price or re.search(r"\b(?:per|pro|je|each|par)\b", price) for price in prices
    ]
    period_counts = Counter(rent[1] for rent in map(rent_in, prices) if rent)
    return BarePrices(
        frozenset(large - {Unit.PIECE, Unit.SEAT}),
        any(for_all) and not any(per_unit),
        _infer_dollar(
            {word.casefold() for word in chain(*price_words, cells.get("currency", ()))}, currency
        ),
        period_counts.most_common(1)[0][0] if period_counts else "",
    )


def _infer_dollar(words: set[str], currency: str | None) -> str | None:
    """Return the currency code that "$" stands for in a table, or None if it is ambiguous.

    This is the user's own `currency` if that is a dollar. Otherwise it is the dollar currency that
    `words` name, None if they name several, or the first of `DOLLARS` if they name none.
    """
    if currency in DOLLARS:
        return currency
    codes = {
        code
        for word in words
        for code in CURRENCIES.get(word, (word.upper(),))
        if word not in _DOLLAR_WORDS and code in DOLLARS
    }
    return codes.pop() if len(codes) == 1 else None if codes else DOLLARS[0]


def has_dollars(cells: Iterable[str]) -> bool:
    """Return whether any cell mentions dollars without saying which country's, as with "$"."""
    return any(
        word.casefold() in _DOLLAR_WORDS for cell in cells for word in _MONEY_WORD.findall(cell)
    )


COMPARED: Final = (
    "price", "sale_price", "currency", "amount", "unit", "until", "best_before",
)  # fmt: skip
"""Fields whose cells are scanned to infer a table's number, date and price conventions."""
_MIDNIGHT: Final = re.compile(
    r"(?<=[0-9])(?:T| +)"
    r"(?:0?0:00(?::00(?:\.0+)?(?:Z|(?!\+00:00)[+-][0-9:]{4,5})?)?|12:00(?::00)? ?AM)\s*$",
    re.IGNORECASE,
)
"""Matches a time of midnight at the end of a date.

Times that end in +00:00 do not match, because passby exports exact times in that form.
"""
_THREE_DECIMALS: Final = re.compile(r"[0-9]+([.,])[0-9]{3}")


class TableConventions(NamedTuple):
    """The conventions for numbers, dates and prices that were inferred for a table.

    Args:
        money: the decimal separator of prices, and whether dates put the month first.
        amounts: the same for amounts, which may use a different decimal separator.
        days: the date fields whose times are all 00:00, and which therefore mean whole days.
        prices: how to interpret prices that omit their unit or currency.
    """

    money: LocaleConventions
    amounts: LocaleConventions
    days: frozenset[str]
    prices: BarePrices = BarePrices()


def habits_in(cells: Mapping[str, Collection[str]], known: LocaleConventions) -> TableConventions:
    """Infer a table's decimal separator and date order from its cells.

    Args:
        cells: the distinct cell texts of each field in `COMPARED`.
        known: the user's own conventions, used where the cells are inconclusive.
    """
    amounts = cells.get("amount", ())
    amount_mark = mark_of(amounts) or _mark_of_thousandths(amounts)
    table_mark = mark_of([*cells.get("price", ()), *cells.get("sale_price", ())]) or amount_mark
    mark = table_mark or known.mark
    month_first = month_first_of([*cells.get("until", ()), *cells.get("best_before", ())])
    if month_first is None:
        # Locales with a decimal comma do not put the month first.
        month_first = (
            False if table_mark == "," and known.month_first is None else known.month_first
        )
    money = LocaleConventions(mark, month_first, known.has_gaps)
    days = frozenset(
        field
        for field in ("until", "best_before")
        if cells.get(field) and all(map(_MIDNIGHT.search, cells[field]))
    )
    return TableConventions(money, money._replace(mark=amount_mark or mark), days)


def _mark_of_thousandths(amounts: Collection[str]) -> Mark | None:
    """Return the decimal separator if all amounts have three decimals, like 4,000, else None.

    Cash registers write quantities with three decimals, so the comma or point is then not a
    thousands separator. Requires at least two amounts, all with the same separator.
    """
    marks = {match[1] for match in map(_THREE_DECIMALS.fullmatch, amounts) if match}
    if len(amounts) < 2 or len(marks) != 1 or not all(map(_THREE_DECIMALS.fullmatch, amounts)):
        return None
    return "." if "." in marks else ","


def plain_date(text: str, *, is_day: bool) -> str:
    """Normalise a date cell to a format that `parse_until` accepts.

    Args:
        text: the cell, such as "2031/12/24" or the spreadsheet serial date "48206".
        is_day: whether to remove a trailing time of 00:00.
    """
    if _SERIAL_DATE.fullmatch(text):
        days, minutes = divmod(round(float(text.replace(",", ".")) * _DAY_MINUTES), _DAY_MINUTES)
        day, time_of_day = _DAY_ZERO + timedelta(days=days), f"{minutes // 60:02}:{minutes % 60:02}"
        return f"{day}T{time_of_day}" if minutes else f"{day}"
    if (zoned := _ZONED_TIME.fullmatch(text)) and zoned["zone"] in _ZONES:
        month = MONTHS.get((zoned["month"] or zoned["later"]).casefold(), 0)
        iso_date = f"20{zoned['year']}-{month:02}-{zoned['day'] or zoned['first']:0>2}"
        return f"{iso_date}T{zoned['at']}{_ZONES[zoned['zone']]}:00" if month else text
    parts = _NAMED_MONTH.fullmatch(text)
    if parts is not None:
        return f"{parts[1]} {parts[2]} {parts[3] if len(parts[3]) > 2 else f'20{parts[3]}'}"
    iso_text = _YEAR_FIRST.sub(lambda match: f"{match[1]}-{match[3]:0>2}-{match[4]:0>2}", text)
    return _MIDNIGHT.sub("", iso_text) if is_day else iso_text


_SERIAL_DATE: Final = re.compile("[4-9][0-9]{4}(?:[.,][0-9]+)?")
"""Matches a spreadsheet serial date from 2009 to 2173. The fraction is the time of day."""
_DAY_MINUTES: Final = 24 * 60
_NAMED_MONTH: Final = re.compile(
    r"([0-9]{1,2})[-/. ]([^\W\d_]{3,})\.?[-/. ]['’]?([0-9]{4}|[0-9]{2})", re.IGNORECASE
)
"""Matches a date with a month name, such as "24-Jan-27", as spreadsheets display it."""
_ZONED_TIME: Final = re.compile(
    r"(?:(?P<month>[^\W\d_]{3,4})-(?P<day>[0-9]{1,2})|(?P<first>[0-9]{1,2})-(?P<later>[^\W\d_]{3,4}))"
    r"-(?P<year>[0-9]{2}) (?P<at>[0-9]{2}:[0-9]{2}:[0-9]{2}) (?P<zone>[A-Z]{3,4})"
)
"""Matches a time such as "Dec-24-31 06:09:06 PST", as an auction site writes end times."""
_ZONES: Final = meanings_of("""
    -08: PST\n-07: PDT MST\n-06: MDT\n-05: EST\n-04: EDT\n+00: GMT UTC
    +01: BST CET MEZ\n+02: CEST MESZ\n+10: AEST\n+11: AEDT
""")
"""Maps time zone abbreviations to their UTC offset in hours."""
_DAY_ZERO: Final = date(1899, 12, 30)
_YEAR_FIRST: Final = re.compile(r"^([0-9]{4})([-/.])([0-9]{1,2})\2([0-9]{1,2})(?![0-9])")


def typed_number(text: str) -> str:
    """Convert full-width characters to ASCII, and expand exponent notation such as "1.2E+03"."""
    if not text.isascii():
        text = text.translate(_FULL_WIDTH)
    if SHORTENED.fullmatch(text):
        return f"{Decimal(text.replace(',', '.')):f}"
    return text


SHORTENED: Final = re.compile(r"[0-9](?:[.,][0-9]+)?E[+-]?[0-9]{1,2}", re.IGNORECASE)
"""Matches a number in exponent notation, as spreadsheets display long numbers: "1.2E+03"."""
_FULL_WIDTH: Final = {0xFEE0 + plain: plain for plain in range(0x21, 0x7F)}
"""Translation table to ASCII for the full-width characters of Chinese and Japanese keyboards."""
