"""A row of an export while it is read: what nobody takes of it ends up in the notes."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from datetime import UTC, date, datetime, time, timedelta
from fractions import Fraction
from functools import lru_cache
from math import ceil
from typing import Final

from passby.node.features.imports.readers.inventory.tables import (
    Doubts,
    ExportRow,
    ExportTable,
    title_key,
)
from passby.node.features.imports.readers.lot_draft import Reading, name_of
from passby.node.features.imports.readers.number_conventions import (
    plain_date,
    typed_number,
    unit_code,
)
from passby.node.features.items.standards.item_draft import BadThing, NothingThere, ThingDraft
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
from passby.node.parsing.table_loader import words
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AMOUNT_MAX
from passby.protocol.units import TO_BASE, Unit, to_base

ONE: Final = Fraction(1)
_YES: Final = words("1 true yes y ja x wahr on oui si sí ✓ ✔")
_NO: Final = words("0 0.0 0.00 0,00 false no n nein off non falsch")
_PIECES: Final = {"H87": 1, "PR": 2, "DZN": 12}
"""Units that count, and how many pieces each is."""
_TIMES: Final = frozenset({"MIN", "HUR", "DAY", "IE"})
"""No measure of a thing: who has "2 places" has two of something."""


class OpenRow:
    """A row that a reader takes cell by cell.

    What cannot be read stays where it is, and so ends up in the notes with the rest.

    Args:
        reading: the clock, the currency, and whose quarts are meant.
        doubts: hears what was not understood.
    """

    def __init__(
        self, row: ExportRow, table: ExportTable, reading: Reading, doubts: Doubts
    ) -> None:
        self.line = row.line
        self.now_ms = reading.now_ms
        self._table = table
        self._reading = reading
        self._doubts = doubts
        self._cells = dict(row.cells)

    def see(self, *titles: str) -> str:
        """Return the first filled cell among the columns `titles`, "" if none is."""
        return self._found(titles)[1]

    def take(self, *titles: str) -> str:
        """Return the first filled cell among these columns, which is done with then."""
        column, text = self._found(titles)
        self._cells.pop(column, None)
        return text

    def drop(self, *titles: str) -> None:
        """Pass over columns that say nothing of the thing."""
        for title in titles:
            self._cells.pop(self._table.titles.get(title_key(title), ""), None)

    def note(self, name: str, text: str) -> None:
        if text:
            self._cells[name] = text

    def rest(self, *prefixes: str) -> dict[str, str]:
        """Return what nobody has taken, without what says no.

        Its names are for people: without the `prefixes` of the program, and with blanks.
        """
        found: dict[str, str] = {}
        for column, text in self._cells.items():
            plain = column
            for prefix in prefixes:
                if plain.casefold().startswith(prefix.casefold()):
                    plain = plain[len(prefix) :]
            plain = re.sub("[_.]+", " ", plain).strip() if " " not in plain else plain
            if text.casefold() not in _NO:
                found[column if plain in found else plain or column] = text
        return found

    def words(self, longest: int, *titles: str) -> str | None:
        """Return a cell as words on one line; a longer one is cut, and stays whole in the notes."""
        column, text = self._found(titles)
        found = clean(text, longest)
        if len(found) < longest:
            self._cells.pop(column, None)
        return found or None

    def name(self, *titles: str) -> str:
        return self.words(NAME_MAX, *titles) or name_of("")

    def gtin(self, *titles: str) -> str | None:
        """Return the product code in a cell; what is none stays in the notes."""
        column, text = self._found(titles)
        if not text.strip("0123456789 -"):
            try:
                found = product_gtin(text, padded=True) if text else None
            except UsageError as error:
                self._doubts.add(column, error.message)
                return None
            if found:
                self._cells.pop(column, None)
            return found
        return None

    def link(self, *titles: str) -> str | None:
        column, text = self._found(titles)
        if not _LINK.fullmatch(text):
            return None
        self._cells.pop(column, None)
        return text

    def parts(self, between: str, *titles: str) -> tuple[str, ...]:
        """Return the parts of a cell: of a place, or several tags."""
        found = (clean(part, NAME_MAX) for part in re.split(between, self.take(*titles)))
        return tuple(part for part in found if part)

    def pictures(self, *titles: str) -> tuple[str, ...]:
        """Return the names of the files with its photos, without their folder."""
        named = self.parts("[;|]", *titles)
        return tuple(re.split(r"[/\\]", name.split("?")[0])[-1] for name in named)

    def says_yes(self, *titles: str) -> bool:
        """Tell whether a column says yes; it is done with then."""
        return self.take(*titles).casefold() in _YES

    def day_ms(self, *titles: str, is_end: bool = False) -> int | None:
        """Return a date: its first millisecond, or the last; None for none, and for never."""
        column, text = self._found(titles)
        if not text:
            return None
        month_first = self._table.month_first
        if month_first is None:
            month_first = self._reading.habits.month_first
        try:
            found = _day(text, month_first)
        except UsageError as error:
            self._doubts.add(column, error.message)
            return None
        if found.year > _NO_YEAR and found < _EARLIEST:
            return None
        self._cells.pop(column, None)
        if not _NO_YEAR < found.year < _NEVER:
            return None
        at = datetime.combine(found + timedelta(days=is_end), time(), self._reading.tz)
        return (at - _EPOCH) // timedelta(milliseconds=1) - is_end

    def number(self, *titles: str) -> Fraction | None:
        """Return a number; None for none."""
        column, text = self._found(titles)
        if not text:
            return None
        try:
            found = parse_number(typed_number(text.lstrip("'")), self._table.mark(column))
        except UsageError as error:
            self._doubts.add(column, error.message)
            return None
        self._cells.pop(column, None)
        return found

    def count(self, *titles: str) -> Fraction:
        """Return how many there are: one where nothing says it that can be read."""
        found = self.number(*titles)
        return ONE if found is None else found

    def typed_amount(self, *titles: str) -> TypedAmount | None:
        """Return an amount as people write it, "3 jars" or "500 ml"; None for none."""
        column, text = self._found(titles)
        try:
            found = parse_amount(text, self._reading.measure, self._table.mark(column))
        except UsageError as error:
            self._doubts.add(column, error.message)
            return None
        if not isinstance(found, Counted):
            self._cells.pop(column, None)
        return TypedAmount(*found)

    def money(self, *titles: str, currency: str = "", times: Fraction = ONE) -> tuple[int, str]:
        """Return a price in minor units, and its currency; 0 and "" for none.

        Args:
            titles: of the column.
            currency: of prices that name none; the home's if that is not known either.
            times: for so many it is.
        """
        column, text = self._found(titles)
        text = typed_number(text)
        if not text:
            return 0, ""
        mark = self._table.mark(column)
        try:
            known = _code(currency, self._reading.currency or "EUR")
            if _BARE.fullmatch(text):
                # Programs keep a share of a price with more decimals than money has.
                minor = parse_number(text, mark) * 10 ** decimals_of(known)
            else:
                typed = parse_price(text, known, self._reading.measure, mark)
                minor, known = Fraction(typed.minor), typed.currency
        except UsageError as error:
            self._doubts.add(column, error.message)
            return 0, ""
        self._cells.pop(column, None)
        paid = round(minor * times)
        return (paid, known) if 0 < paid <= AMOUNT_MAX else (0, "")

    def amount(self, number: Fraction, unit: str = "") -> TypedAmount:
        """Return how much there is, in whole units of what is counted or measured.

        Packs and bottles are pieces, and a part of one is one; the notes say how it was counted.
        """
        code = unit_code(unit)
        if unit and code not in _PIECES and code not in _TIMES:
            try:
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

    def _found(self, titles: tuple[str, ...]) -> tuple[str, str]:
        for title in titles:
            column = self._table.titles.get(title_key(title), "")
            if text := self._cells.get(column):
                return column, text
        return "", ""


def _code(currency: str, home: str) -> str:
    """Return the ISO 4217 code of a currency; of a sign that several have, the home's."""
    codes = CURRENCIES.get(currency.casefold(), (currency.upper() or home,))
    return home if home in codes else codes[0]


def is_measured(unit: str) -> bool:
    """Tell whether a unit weighs or measures: grams and litres, and no packs."""
    code = unit_code(unit)
    return bool(code) and code not in _PIECES and code not in _TIMES


_LINK: Final = re.compile(r"https?://[^\s<>\"]{1,500}")
_NOT_UTF_8: Final = re.compile("[\ud800-\udfff]")
_BARE: Final = re.compile(r"[0-9][0-9.,'’\u00a0\u202f ]*")
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_EARLIEST: Final = date(1970, 1, 2)
"""Unix milliseconds cannot say what is older; that stays in the notes."""
_NEVER: Final = 2200
"""From this year on, a date says that there is none: Grocy writes 2999-12-31."""
_NO_YEAR: Final = 1
"""Databases write such a date where there is none."""
_NO_DAY: Final = date(1, 1, 1)
_ISO: Final = re.compile(r"([0-9]{4}-[0-9]{2}-[0-9]{2})(?:[T ][0-9]{2}:.*)?")
_TIME: Final = re.compile(r"(?<=[0-9])[T ]+[0-9]{1,2}:[0-9]{2}(?::[0-9]{2})?(?: ?[AP]M)?$", re.I)
_YEAR: Final = re.compile(r"[0-9]{4}|[0-9]{1,2}([-/.])[0-9]{1,2}\1[0-9]{2}|[-/. ][0-9]{2}$")
_LATER: Final = date(9000, 1, 1)
"""No date is to come then. Of 12/11/2026, that one is to come would not decide what is meant."""


@lru_cache(maxsize=8192)
def _day(text: str, month_first: bool | None) -> date:  # noqa: FBT001 - the cache asks for places
    iso = _ISO.fullmatch(text)
    try:
        if iso:
            return _NO_DAY if iso[1] == "0000-00-00" else date.fromisoformat(iso[1])
        if _YEAR.search(text):
            plain = plain_date(_TIME.sub("", text), is_day=True).casefold()
            days = read_days(plain, _LATER, month_first=month_first)
            if days is not None and days.first == days.last:
                return days.first
    except ValueError:
        pass
    raise UsageError(_('"{text}" is no date', text=shown(text)))


def read_rows(
    table: ExportTable,
    reading: Reading,
    doubts: Doubts,
    read: Callable[[OpenRow], ThingDraft | None],
) -> Iterator[ThingDraft | BadThing]:
    """Yield the thing in each row, or why it is none.

    Args:
        table: of the export.
        reading: the clock, the currency, and whose quarts are meant.
        doubts: hears what was not understood.
        read: returns the thing; None where nothing is left of it.
    """
    for bad in table.bad:
        yield BadThing(bad.line, bad.reason)
    for row in table.rows:
        broken = next((cell for cell in row.cells.values() if _NOT_UTF_8.search(cell)), None)
        if broken is not None:
            yield BadThing(
                row.line, _('"{text}" holds bytes that are not UTF-8', text=shown(broken))
            )
            continue
        try:
            found = read(OpenRow(row, table, reading, doubts))
        except UsageError as error:
            yield BadThing(row.line, error.message, dict(row.cells))
            continue
        yield found or NothingThere(row.line, _("nothing is left of it"), dict(row.cells))
