"""Cell-by-cell parsing of a row in an inventory export. Unused cells go into the item's notes."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from datetime import UTC, date, datetime, time, timedelta
from fractions import Fraction
from functools import lru_cache
from math import ceil
from typing import Final

from passby.node.features.imports.readers.inventory.tables import (
    CellWarnings,
    ExportRow,
    ExportTable,
    title_key,
)
from passby.node.features.imports.readers.lot_draft import ReadOptions, name_of
from passby.node.features.imports.readers.number_conventions import (
    plain_date,
    typed_number,
    unit_code,
)
from passby.node.features.imports.readers.unit_columns import is_measuring_unit
from passby.node.features.items.standards.item_draft import NothingThere, RejectedRow, ThingDraft
from passby.node.parsing.amounts import (
    AmbiguousMeasure,
    Counted,
    TypedAmount,
    amount_in,
    parse_amount,
)
from passby.node.parsing.day_phrases import read_days
from passby.node.parsing.gtin import product_gtin
from passby.node.parsing.html_text import NAME_MAX, clean
from passby.node.parsing.money_words import CURRENCIES
from passby.node.parsing.numbers import parse_number, shown
from passby.node.parsing.prices import decimals_of, parse_price
from passby.node.parsing.word_table_loader import words
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AMOUNT_MAX
from passby.protocol.units import TO_BASE, Unit, to_base

ONE: Final = Fraction(1)
_YES: Final = words("1 true yes y ja x wahr on oui si sí ✓ ✔")
_NO: Final = words("0 0.0 0.00 0,00 false no n nein off non falsch")
_PIECES: Final = {"H87": 1, "PR": 2, "DZN": 12}
"""Maps the UN/CEFACT codes of counting units to the number of pieces in each."""
_NON_MEASURES: Final = frozenset({"MIN", "HUR", "DAY", "IE"})
"""Codes of units that do not measure an item (time and seats): "2 places" is just a count of two.
"""


class RowConsumer:
    """A row of an inventory export whose cells a reader consumes one at a time.

    Most methods accept several alternative column headers and use the first non-empty cell. A cell
    that cannot be parsed is not consumed, so it ends up in the item's notes together with the
    unused cells (see `rest`).

    Args:
        row: the row to read.
        table: the table that contains the row.
        reading: the current time, the default currency and the measurement system (US or imperial).
        doubts: collects warnings about cells that cannot be parsed.
    """

    def __init__(
        self, row: ExportRow, table: ExportTable, reading: ReadOptions, doubts: CellWarnings
    ) -> None:
        self.line = row.line
        self.now_ms = reading.now_ms
        self._table = table
        self._reading = reading
        self._doubts = doubts
        self._cells = dict(row.cells)

    def see(self, *titles: str) -> str:
        """Return the first non-empty cell in the columns `titles`, or "", without consuming it."""
        return self._first_filled(titles)[1]

    def take(self, *titles: str) -> str:
        """Consume and return the first non-empty cell in the columns `titles`, or return ""."""
        column, text = self._first_filled(titles)
        self._cells.pop(column, None)
        return text

    def drop(self, *titles: str) -> None:
        """Discard the cells in the columns `titles`, so that they stay out of the item's notes."""
        for title in titles:
            self._cells.pop(self._table.titles.get(title_key(title), ""), None)

    def note(self, name: str, text: str) -> None:
        if text:
            self._cells[name] = text

    def rest(self, *prefixes: str) -> dict[str, str]:
        """Return the unconsumed cells by column name, omitting values such as "no", "false" or 0.

        Column names are made readable: the program-specific `prefixes` are removed, and in a name
        without spaces, underscores and dots become spaces.
        """
        fields: dict[str, str] = {}
        for column, text in self._cells.items():
            label = column
            for prefix in prefixes:
                if label.casefold().startswith(prefix.casefold()):
                    label = label[len(prefix) :]
            label = re.sub("[_.]+", " ", label).strip() if " " not in label else label
            if text.casefold() not in _NO:
                fields[column if label in fields else label or column] = text
        return fields

    def words(self, longest: int, *titles: str) -> str | None:
        """Return a cell as one line of at most `longest` characters, or None if it is empty.

        A cell that reaches the limit is not marked as read, so its full text ends up in the item's
        notes with the other unread cells.
        """
        column, text = self._first_filled(titles)
        cleaned = clean(text, longest)
        if len(cleaned) < longest:
            self._cells.pop(column, None)
        return cleaned or None

    def name(self, *titles: str) -> str:
        return self.words(NAME_MAX, *titles) or name_of("")

    def gtin(self, *titles: str) -> str | None:
        """Return the GTIN (barcode number) in a cell and mark the cell as read.

        Any other value gives None and ends up in the item's notes.
        """
        column, text = self._first_filled(titles)
        if not text.strip("0123456789 -"):
            try:
                code = product_gtin(text, padded=True) if text else None
            except UsageError as error:
                self._doubts.add(column, error.message)
                return None
            if code:
                self._cells.pop(column, None)
            return code
        return None

    def link(self, *titles: str) -> str | None:
        column, text = self._first_filled(titles)
        if not _LINK.fullmatch(text):
            return None
        self._cells.pop(column, None)
        return text

    def parts(self, between: str, *titles: str) -> tuple[str, ...]:
        """Split a cell at the regex `between` into tags or the levels of a storage location.

        Marks the cell as read.
        """
        cleaned = (clean(part, NAME_MAX) for part in re.split(between, self.take(*titles)))
        return tuple(part for part in cleaned if part)

    def pictures(self, *titles: str) -> tuple[str, ...]:
        """Consume a cell of photo paths or URLs, and return their base file names."""
        paths = self.parts("[;|]", *titles)
        return tuple(re.split(r"[/\\]", path.split("?")[0])[-1] for path in paths)

    def says_yes(self, *titles: str) -> bool:
        """Consume a cell and return whether it means "yes", such as "1", "true" or "ja"."""
        return self.take(*titles).casefold() in _YES

    def day_ms(self, *titles: str, is_end: bool = False) -> int | None:
        """Return a date cell as the Unix milliseconds at the start of that day.

        With `is_end`, returns the day's last millisecond instead. Returns None if the cell is
        empty, cannot be parsed, holds a date before Unix time, or holds a placeholder for "no date"
        or "never".
        """
        column, text = self._first_filled(titles)
        if not text:
            return None
        month_first = self._table.month_first
        if month_first is None:
            month_first = self._reading.habits.month_first
        try:
            day = _parse_date(text, month_first)
        except UsageError as error:
            self._doubts.add(column, error.message)
            return None
        if day.year > _NO_YEAR and day < _EARLIEST:
            return None
        self._cells.pop(column, None)
        if not _NO_YEAR < day.year < _NEVER_YEAR:
            return None
        midnight = datetime.combine(day + timedelta(days=is_end), time(), self._reading.tz)
        return (midnight - _EPOCH) // timedelta(milliseconds=1) - is_end

    def number(self, *titles: str) -> Fraction | None:
        """Consume and return the number in a cell, or return None if it is empty or invalid."""
        column, text = self._first_filled(titles)
        if not text:
            return None
        try:
            value = parse_number(typed_number(text.lstrip("'")), self._table.mark(column))
        except UsageError as error:
            self._doubts.add(column, error.message)
            return None
        self._cells.pop(column, None)
        return value

    def count(self, *titles: str) -> Fraction:
        """Return the quantity in a cell, or 1 if the cell is empty or is not a number."""
        quantity = self.number(*titles)
        return ONE if quantity is None else quantity

    def typed_amount(self, *titles: str) -> TypedAmount | None:
        """Parse an amount cell such as "3 jars" or "500 ml". Returns None if it is invalid.

        If the cell counts containers, it is not marked as read, so that a word such as "jars" ends
        up in the item's notes with the other unread cells.
        """
        column, text = self._first_filled(titles)
        try:
            amount = parse_amount(text, self._reading.measure, self._table.mark(column))
        except UsageError as error:
            self._doubts.add(column, error.message)
            return None
        if not isinstance(amount, Counted):
            self._cells.pop(column, None)
        return TypedAmount(*amount)

    def money(self, *titles: str, currency: str = "", times: Fraction = ONE) -> tuple[int, str]:
        """Return a price cell as `(minor units, currency code)`.

        Returns `(0, "")` if the cell is empty or invalid, or if the total is zero or exceeds
        `AMOUNT_MAX`.

        Args:
            titles: the alternative headers of the column.
            currency: the currency to use if the cell names none. If empty, the configured currency
                is used, or else EUR.
            times: the quantity by which to multiply the price.
        """
        column, text = self._first_filled(titles)
        text = typed_number(text)
        if not text:
            return 0, ""
        mark = self._table.mark(column)
        try:
            code = _currency_code(currency, self._reading.currency or "EUR")
            if _BARE_NUMBER.fullmatch(text):
                # Programs may store unit prices with more decimals than the currency has.
                minor = parse_number(text, mark) * 10 ** decimals_of(code)
            else:
                price = parse_price(text, code, self._reading.measure, mark)
                minor, code = Fraction(price.minor), price.currency
        except UsageError as error:
            self._doubts.add(column, error.message)
            return 0, ""
        self._cells.pop(column, None)
        total_minor = round(minor * times)
        return (total_minor, code) if 0 < total_minor <= AMOUNT_MAX else (0, "")

    def amount(self, number: Fraction, unit: str = "") -> TypedAmount:
        """Convert a quantity in `unit` to a whole number of base units, such as grams or pieces.

        Packs and bottles count as pieces, and a partial one is rounded up. The original unit and
        the exact quantity are then recorded in the item's notes.
        """
        code = unit_code(unit)
        if unit and code not in _PIECES and code not in _NON_MEASURES:
            try:
                if " " in unit and is_measuring_unit(unit):  # "fl oz" is not its last word
                    text = f"{float(number):f} {unit}"
                    return TypedAmount(*parse_amount(text, self._reading.measure, "."))
                if code in TO_BASE:
                    base, value = to_base(code, number.numerator, number.denominator)
                    if (number * TO_BASE[code][1] / TO_BASE[code][2]).denominator != 1:
                        self.note(_("exact amount"), f"{float(number):.15g} {unit}")
                    return TypedAmount(min(max(1, value), AMOUNT_MAX), base)
                return amount_in(number, unit, self._reading.measure)
            except AmbiguousMeasure as error:
                self._doubts.add(unit, error.message)
            except UsageError:
                pass
        if code in _PIECES:
            number *= _PIECES[code]
        elif unit:
            self.note(_("counted in"), unit)
        if number.denominator != 1:
            self.note(_("exact amount"), f"{float(number):.15g}")
        return TypedAmount(min(ceil(number), AMOUNT_MAX), Unit.PIECE)

    def _first_filled(self, titles: tuple[str, ...]) -> tuple[str, str]:
        for title in titles:
            column = self._table.titles.get(title_key(title), "")
            if text := self._cells.get(column):
                return column, text
        return "", ""


def _currency_code(currency: str, own_currency: str) -> str:
    """Return the ISO 4217 code for a currency name or symbol.

    The user's own currency is used if `currency` is empty, and preferred if the symbol is
    ambiguous. Unknown text is returned in upper case.
    """
    codes = CURRENCIES.get(currency.casefold(), (currency.upper() or own_currency,))
    return own_currency if own_currency in codes else codes[0]


def is_measured(unit: str) -> bool:
    """Return whether a unit is a physical measure, such as grams or litres, and not a count."""
    code = unit_code(unit)
    return bool(code) and code not in _PIECES and code not in _NON_MEASURES


_LINK: Final = re.compile(r"https?://[^\s<>\"]{1,500}")
_NOT_UTF_8: Final = re.compile("[\ud800-\udfff]")
_BARE_NUMBER: Final = re.compile(r"[0-9][0-9.,'’\u00a0\u202f ]*")
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_EARLIEST: Final = date(1970, 1, 2)
"""Earliest date that can be stored as Unix milliseconds. Older dates stay in the item's notes."""
_NEVER_YEAR: Final = 2200
"""First year that is treated as a placeholder for "never". Grocy writes 2999-12-31."""
_NO_YEAR: Final = 1
"""The year that databases use as a placeholder for a missing date."""
_NO_DAY: Final = date(1, 1, 1)
_ISO: Final = re.compile(r"([0-9]{4}-[0-9]{2}-[0-9]{2})(?:[T ][0-9]{2}:.*)?")
_TIME: Final = re.compile(r"(?<=[0-9])[T ]+[0-9]{1,2}:[0-9]{2}(?::[0-9]{2})?(?: ?[AP]M)?$", re.I)
_YEAR: Final = re.compile(r"[0-9]{4}|[0-9]{1,2}([-/.])[0-9]{1,2}\1[0-9]{2}|[-/. ][0-9]{2}$")
_FAR_FUTURE: Final = date(9000, 1, 1)
"""A far-future date that is passed to the date parser as "today".

It puts every real date in the past, so the parser cannot resolve an ambiguous date such as
12/11/2026 by preferring the future.
"""


@lru_cache(maxsize=8192)
def _parse_date(text: str, month_first: bool | None) -> date:  # noqa: FBT001 - positional for the cache
    iso = _ISO.fullmatch(text)
    try:
        if iso:
            return _NO_DAY if iso[1] == "0000-00-00" else date.fromisoformat(iso[1])
        if _YEAR.search(text):
            plain = plain_date(_TIME.sub("", text), is_day=True).casefold()
            days = read_days(plain, _FAR_FUTURE, month_first=month_first)
            if days is not None and days.first == days.last:
                return days.first
    except ValueError:
        pass
    raise UsageError(_('"{text}" is not a valid date', text=shown(text)))


def read_rows(
    table: ExportTable,
    reading: ReadOptions,
    doubts: CellWarnings,
    read: Callable[[RowConsumer], ThingDraft | None],
) -> Iterator[ThingDraft | RejectedRow]:
    """Yield the item in each row of a table, or a `RejectedRow` if the row has none.

    Args:
        table: a table of the export.
        reading: the current time, the default currency and the measurement system (US or imperial).
        doubts: collects warnings about cells that cannot be parsed.
        read: converts a row to an item. Returns None if the item is used up or gone, which is
            reported as `NothingThere`.
    """
    for bad in table.bad:
        yield RejectedRow(bad.line, bad.reason)
    for row in table.rows:
        undecodable = next((cell for cell in row.cells.values() if _NOT_UTF_8.search(cell)), None)
        if undecodable is not None:
            yield RejectedRow(row.line, _('"{text}" is not valid UTF-8', text=shown(undecodable)))
            continue
        try:
            draft = read(RowConsumer(row, table, reading, doubts))
        except UsageError as error:
            yield RejectedRow(row.line, error.message, dict(row.cells))
            continue
        yield draft or NothingThere(row.line, _("nothing is left of it"), dict(row.cells))
