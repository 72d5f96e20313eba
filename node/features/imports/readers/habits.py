"""How a table writes numbers and dates, as all cells of its columns show it together."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from datetime import date, timedelta
from decimal import Decimal
from typing import Final, NamedTuple

from passby.node.features.imports.readers.bare_prices import BarePrices
from passby.node.formats.calendar_words import MONTHS
from passby.node.formats.days import month_first_of
from passby.node.formats.numbers import mark_of
from passby.node.formats.readings import Habits, Mark
from passby.node.formats.word_tables import meanings_of

COMPARED: Final = (
    "price", "sale_price", "currency", "amount", "unit", "until", "best_before",
)  # fmt: skip
"""Fields whose cells are compared."""
_MIDNIGHT: Final = re.compile(
    r"(?<=[0-9])(?:T| +)"
    r"(?:0?0:00(?::00(?:\.0+)?(?:Z|(?!\+00:00)[+-][0-9:]{4,5})?)?|12:00(?::00)? ?AM)\s*$",
    re.IGNORECASE,
)
"""The first second of a day; passby itself writes a moment with +00:00 behind it."""
_THREE: Final = re.compile(r"[0-9]+([.,])[0-9]{3}")


class TableHabits(NamedTuple):
    """How a table writes.

    Args:
        money: what stands before the decimals of prices, and whether months come first.
        amounts: the same for amounts, which may have another form.
        days: fields whose times are all 00:00: whole days were meant.
        prices: what prices are for that do not say it.
    """

    money: Habits
    amounts: Habits
    days: frozenset[str]
    prices: BarePrices = BarePrices()


def habits_in(cells: Mapping[str, Collection[str]], known: Habits) -> TableHabits:
    """Return how a table writes; as `known` where its cells do not show it.

    Args:
        cells: for each field of `COMPARED` what its column holds, each text once.
        known: how the person writes.
    """
    amounts = cells.get("amount", ())
    own = mark_of(amounts) or _mark_of_thousandths(amounts)
    shown = mark_of([*cells.get("price", ()), *cells.get("sale_price", ())]) or own
    mark = shown or known.mark
    first = month_first_of([*cells.get("until", ()), *cells.get("best_before", ())])
    if first is None:
        # Nobody who writes 3,50 begins a date with its month.
        first = False if shown == "," and known.month_first is None else known.month_first
    money = Habits(mark, first, known.has_gaps)
    days = frozenset(
        field
        for field in ("until", "best_before")
        if cells.get(field) and all(map(_MIDNIGHT.search, cells[field]))
    )
    return TableHabits(money, money._replace(mark=own or mark), days)


def _mark_of_thousandths(amounts: Collection[str]) -> Mark | None:
    """Return the mark in a column of 4,000 and 12,000 alone: a till counts with three decimals."""
    marks = {found[1] for found in map(_THREE.fullmatch, amounts) if found}
    if len(amounts) < 2 or len(marks) != 1 or not all(map(_THREE.fullmatch, amounts)):
        return None
    return "." if "." in marks else ","


def plain_date(text: str, *, is_day: bool) -> str:
    """Return a date in a form that `parse_until` reads.

    Args:
        text: as the table has it: "2031/12/24", or the 48206 days that a spreadsheet has counted.
        is_day: leave out the 00:00 behind it.
    """
    if _SERIAL.fullmatch(text):
        days, minutes = divmod(round(float(text.replace(",", ".")) * _DAY_MINUTES), _DAY_MINUTES)
        day, at = _DAY_ZERO + timedelta(days=days), f"{minutes // 60:02}:{minutes % 60:02}"
        return f"{day}T{at}" if minutes else f"{day}"
    if (zoned := _ZONED.fullmatch(text)) and zoned["zone"] in _ZONES:
        month = MONTHS.get((zoned["month"] or zoned["later"]).casefold(), 0)
        on = f"20{zoned['year']}-{month:02}-{zoned['day'] or zoned['first']:0>2}"
        return f"{on}T{zoned['at']}{_ZONES[zoned['zone']]}:00" if month else text
    named = _NAMED_MONTH.fullmatch(text)
    if named is not None:
        return f"{named[1]} {named[2]} {named[3] if len(named[3]) > 2 else f'20{named[3]}'}"
    plain = _YEAR_FIRST.sub(lambda found: f"{found[1]}-{found[3]:0>2}-{found[4]:0>2}", text)
    return _MIDNIGHT.sub("", plain) if is_day else plain


_SERIAL: Final = re.compile("[4-9][0-9]{4}(?:[.,][0-9]+)?")
"""Days of the years 2009 to 2173; a part of a day is the time."""
_DAY_MINUTES: Final = 24 * 60
_NAMED_MONTH: Final = re.compile(
    r"([0-9]{1,2})[-/. ]([^\W\d_]{3,})\.?[-/. ]['’]?([0-9]{4}|[0-9]{2})", re.IGNORECASE
)
"""24-Jan-27, as spreadsheets show a day."""
_ZONED: Final = re.compile(
    r"(?:(?P<month>[^\W\d_]{3,4})-(?P<day>[0-9]{1,2})|(?P<first>[0-9]{1,2})-(?P<later>[^\W\d_]{3,4}))"
    r"-(?P<year>[0-9]{2}) (?P<at>[0-9]{2}:[0-9]{2}:[0-9]{2}) (?P<zone>[A-Z]{3,4})"
)
"""Dec-24-31 06:09:06 PST, as an auction site writes an end."""
_ZONES: Final = meanings_of("""
    -08: PST\n-07: PDT MST\n-06: MDT\n-05: EST\n-04: EDT\n+00: GMT UTC
    +01: BST CET MEZ\n+02: CEST MESZ\n+10: AEST\n+11: AEDT
""")
"""Hours ahead of UTC."""
_DAY_ZERO: Final = date(1899, 12, 30)
_YEAR_FIRST: Final = re.compile(r"^([0-9]{4})([-/.])([0-9]{1,2})\2([0-9]{1,2})(?![0-9])")


def typed_number(text: str) -> str:
    """Return a number in the digits that everybody types: full-width ones, "1.2E+03"."""
    if not text.isascii():
        text = text.translate(_WIDE)
    if SHORTENED.fullmatch(text):
        return f"{Decimal(text.replace(',', '.')):f}"
    return text


SHORTENED: Final = re.compile(r"[0-9](?:[.,][0-9]+)?E[+-]?[0-9]{1,2}", re.IGNORECASE)
"""A long number as spreadsheets show it."""
_WIDE: Final = {0xFEE0 + plain: plain for plain in range(0x21, 0x7F)}
"""Full-width digits, letters and marks, which Chinese and Japanese keyboards type."""
