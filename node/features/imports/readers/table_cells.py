"""Cached parsers for the amounts, prices, times and product codes in table cells."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import lru_cache
from typing import Any, Final, TypeVar

from passby.node.features.imports.readers.column_mapping import Column
from passby.node.features.imports.readers.lot_draft import (
    ReadOptions,
    category_of,
    fits_of,
    naming,
    swap_of,
    until_of,
    way_of,
)
from passby.node.features.imports.readers.number_conventions import (
    DOLLARS,
    SHORTENED,
    TableConventions,
    has_dollars,
    unit_code,
)
from passby.node.features.imports.readers.unit_columns import is_measuring_unit
from passby.node.parsing.amount_words import CONTAINERS, UNITS
from passby.node.parsing.amounts import (
    AmbiguousMeasure,
    TypedAmount,
    amount_in,
    converted,
    parse_amount,
)
from passby.node.parsing.datetime_grammar import Now
from passby.node.parsing.gtin import product_gtin
from passby.node.parsing.lot_fields import FIELDS, Kind, LotField
from passby.node.parsing.numbers import parse_number, shown
from passby.node.parsing.prices import UnclearCurrency, parse_terms
from passby.node.parsing.shelf_life import parse_future_best_before
from passby.node.parsing.times import parse_until, parse_window
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.payloads import Carriage, Swapped, Window
from passby.protocol.price import Price

IMPORT_PAY_MAX: Final = 8
"""Maximum number of payment methods imported per listing. More than any seller offers."""

# Codes of units that count pieces, as opposed to the measure in "4 x 500 g" or "Bottle 0.75 l".

_COUNTING_UNITS: Final = frozenset({"H87", "DZN", "PR", "IE", ""})
_SMALLEST_UNITS: Final = frozenset({"GRM", "MLT"})
"""Units too small to have three decimals (grams, millilitres), so "1.500" is ambiguous there."""
_PACK: Final = re.compile(
    r"([0-9]+)\s*(?:[x×*]|([^\W\d_]+)\.?)\s*(?:(?:of|à|a|von|van|de|zu|met|mit|with|je|per|x)\s+)?"
    r"\(?([0-9][0-9.,]*\s*[^\W\d_]+[³3]?)(?:\s+(?:each|je|elk|chacune?))?\)?",
    re.IGNORECASE,
)
_WORD: Final = re.compile(r"[^\W\d_]+")


@lru_cache(maxsize=1024)
def pack_in(text: str) -> tuple[str, str] | None:
    """Split an amount such as "4 x 500 g" into pack count and pack size, or return None."""
    match = _PACK.fullmatch(text.strip())
    if match is None or (match[2] and match[2].casefold() not in CONTAINERS):
        return None
    return None if unit_code(match[3]) in _COUNTING_UNITS else (match[1], match[3])


def is_by_measure(price: str) -> bool:
    """Return whether a price text is per unit of measure, such as weight or volume."""
    code = unit_code(price)
    return code not in _COUNTING_UNITS and (code != "LBR" or "/" in price or " per " in price)


def is_pair(text: str) -> bool:
    """Return whether a text contains a word for "pair".

    Imports count a pair as one piece, because nobody sells a single shoe.
    """
    return any(UNITS.get(word.casefold()) == "PR" for word in _WORD.findall(text))


def container_in(unit: str) -> str | None:
    """Return the container word in a unit such as "Bottle 1 l", or None if there is none."""
    containers = (word for word in _WORD.findall(unit) if word.casefold() in CONTAINERS)
    return next(containers, None)


T = TypeVar("T")


class CellParsers:
    """The cell parsers for one table. They cache results, because cells repeat across rows."""

    def __init__(self, reading: ReadOptions, habits: TableConventions) -> None:
        def amount(text: str, unit: str) -> TypedAmount:
            mark = habits.amounts.mark
            if not unit or unit[0].isdecimal():  # 12 with the unit "100 g" means 12 packets
                return parse_amount(text, reading.measure, mark)
            try:
                number = parse_number(text, mark)
            except UsageError:
                return parse_amount(text, reading.measure, mark)
            if (
                number.denominator != 1
                and unit_code(unit) in _SMALLEST_UNITS
                and _THOUSANDS_SEPARATOR.search(text)
            ):
                raise UsageError(
                    _(
                        '"{text}" is ambiguous: the separator could mark thousands or decimals',
                        text=shown(text),
                    ),
                    "remove the thousands separator",
                )
            if is_measuring_unit(unit):
                return parse_amount(f"{text} {unit.strip(' .')}", reading.measure, mark)
            container = container_in(unit)
            if container is not None:
                return parse_amount(f"{text} {container}", reading.measure, mark)
            try:
                return amount_in(number, unit.strip(" ."), reading.measure)
            except AmbiguousMeasure:
                raise
            except UsageError:
                if number.denominator != 1:
                    raise
                return parse_amount(f"{number} {unit}", reading.measure)  # such as "3 braids"

        def price(text: str, currency: str, of: TypedAmount) -> Price:
            table_reading = currency.upper() or reading.currency
            mark = habits.money.mark
            if table_reading not in DOLLARS and has_dollars([text]):
                table_reading = habits.prices.dollar or table_reading
            try:
                return parse_terms(
                    text, of, reading.now_ms, reading.tz, table_reading, reading.measure, mark
                )
            except UnclearCurrency as error:
                hint = _("set the currency for all rows: --set currency={code}", code=error.code)
                raise UsageError(error.message, hint) from None

        def swap(text: str) -> tuple[Swapped, ...]:
            return swap_of(text, reading.measure)

        def window(text: str) -> Window:
            month_first = habits.money.month_first
            return parse_window(text, reading.now_ms, reading.tz, month_first=month_first)

        def moment(text: str) -> int:
            month_first = habits.money.month_first
            return parse_until(text, reading.now_ms, reading.tz, month_first=month_first)

        def best_before(text: str) -> int:
            now = Now(reading.now_ms, reading.tz, habits.money.month_first)
            return parse_future_best_before(text, now)

        table_reading = reading._replace(habits=habits.money)

        def until(text: str) -> int:
            return until_of(text, table_reading)

        self.now_ms = reading.now_ms
        self.cell_of = reading.cell_of
        self.amount = _cached(amount)
        self.price = _cached(price)
        self.swap = _cached(swap)
        self.window = _cached(window)
        self.moment = _cached(moment)
        self._best_before = _cached(best_before)
        self.until = _cached(until)
        self.category = _cached(category_of)
        self._parsers_by_kind: dict[Kind, Callable[[str], Any]] = {
            "days": lambda text: (self.moment(text) - reading.now_ms) // 1000,
            "distance": whole_in,
            "moment": self.moment,
            "money": whole_in,
            "names": lambda text: fits_of(text.split(";")),
            "place": reading.cell_of or _place,
            "swap": self.swap,
            "window": self.window,
            "words": lambda text: tuple(map(way_of, text.split()[:IMPORT_PAY_MAX])),
        }

    def count(self, field: str, text: str, amount: TypedAmount) -> int:
        """Parse a quantity such as a minimum order or increment, in the base unit of `amount`.

        A bare number is taken to be in base units already. `field` is used in error messages.

        Raises:
            UsageError: the text is invalid, or its unit is incompatible with `amount`.
        """
        with naming(field):
            if text.isascii() and text.isdecimal():
                return whole_in(text)
            step = converted(self.amount(text, ""), amount.unit)
        if step is None:
            raise UsageError(
                _(
                    "{field}: the unit of {text} doesn't match the amount",
                    field=field,
                    text=shown(text),
                ),
                "use the same unit",
            )
        return step.value

    def share(self, field: str, text: str, amount: TypedAmount) -> int | None:
        """Parse an optional quantity, such as a per-person limit, in the base unit of `amount`.

        Works like `count`, but returns None if the text is empty.
        """
        return self.count(field, text, amount) if text else None

    def fields(self, cell: Callable[[str], str], amount: TypedAmount) -> dict[str, Any]:
        """Parse a row's optional listing fields, and return them keyed by payload field name.

        Text fields, product codes and the loan period are left for the caller to parse.

        Args:
            cell: returns the text of the column with the given name, or "" if there is none.
            amount: the row's amount, which determines the unit of steps and limits.
        """
        values: dict[str, Any] = {}
        for field in FIELDS:
            is_parsed_here = field.column and field.kind not in {"text", "gtin", "length"}
            if is_parsed_here and (text := cell(field.column)):
                values[field.name] = self._field(field, text, amount)
        carry_to = values.pop("carry_to", None)
        return values | ({"carriage": Carriage(carry_to)} if carry_to is not None else {})

    def _field(self, field: LotField, text: str, amount: TypedAmount) -> Any:
        if field.kind in {"part", "share"}:
            return self.count(field.column, text, amount)
        with naming(field.column):
            if field.name == "best_before_ms":
                return self._best_before(text)
            return self._parsers_by_kind[field.kind](text)


def _place(text: str) -> int:
    # Imported lazily, because the CLI must not load h3.
    from passby.geo.cells import parse_place

    return parse_place(text)


_CACHE_SIZE: Final = 4096
"""Number of distinct cells that each parser caches. A shop can have this many prices."""


def _cached(parse: Callable[..., T]) -> Callable[..., T]:
    return lru_cache(maxsize=_CACHE_SIZE)(parse)


def whole_in(text: str) -> int:
    """Parse a cell as an integer, raising a `UsageError` if it is not a whole number."""
    number = parse_number(text)
    if number.denominator != 1:
        raise UsageError(_("{text} is not a whole number", text=text), "leave out the decimals")
    return int(number)


# Product codes (GTINs) in table cells, as written by tills, book lists and spreadsheets.

_ISBN_10: Final = re.compile("(?:[0-9]-?){9}[0-9Xx]")
"""Matches an ISBN-10, used until 2006. Its ISBN-13 has the prefix 978 and a new check digit."""
_THOUSANDS_SEPARATOR: Final = re.compile(r"(?<=[0-9])[.,'’](?=[0-9]{3}(?![0-9]))")


class MistypedCode(UsageError):  # noqa: N818 - drops only the code, not the row
    """A product code is invalid: it has a wrong digit, or a spreadsheet has shortened it."""


def code_in(text: str, column: Column | None) -> str | None:
    """Return the GTIN in a cell, or None if it is empty or holds a shop's in-house code.

    An ISBN-10 in an ISBN column is converted to an ISBN-13.

    Raises:
        MistypedCode: the code is invalid or has been shortened to exponent notation.
    """
    if SHORTENED.fullmatch(text):
        raise MistypedCode(
            _('a spreadsheet has shortened the product code to "{text}"', text=shown(text)),
            "format its column as text, and enter the code again",
        )
    if not text or (column and not column.is_own and re.search(r"[^\W\d_]", text)):
        return None
    if column and "isbn" in column.title.text.casefold() and _ISBN_10.fullmatch(text):
        from stdnum.isbn import to_isbn13

        text = to_isbn13(text)
    try:
        return product_gtin(_THOUSANDS_SEPARATOR.sub("", text), padded=True)
    except UsageError as error:
        raise MistypedCode(error.message, error.hint) from None


def is_mistyped(text: str, column: Column) -> bool:
    """Return whether a cell holds a product code that is invalid or has been shortened."""
    try:
        code_in(text.lstrip("'"), column)
    except MistypedCode:
        return True
    return False
