"""Conversion of one table row to a listing draft, a sold-out marker or an error."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from fractions import Fraction
from typing import Any, Final

from passby.node.features.imports.readers.cell_grid import GridRow, unquoted
from passby.node.features.imports.readers.column_headers import AUCTIONS, TOTALS, Title
from passby.node.features.imports.readers.column_mapping import (
    Layout,
    condition_in,
    is_gone,
    is_there,
    said,
    side_in,
)
from passby.node.features.imports.readers.lot_draft import (
    DEFAULTS,
    BadRow,
    GoneRow,
    LatLon,
    LotDraft,
    Reading,
    SideName,
    condition_of,
    draft_lot,
    exported_id,
    known_as,
    latlon_of,
    name_of,
    naming,
    photos_in,
    place_of,
    span_s_of,
    text_of,
)
from passby.node.features.imports.readers.number_conventions import (
    TableHabits,
    is_bare,
    joined,
    plain_date,
    plain_price,
    priced_unit,
    rent_in,
    typed_number,
    unit_code,
    without_unit,
)
from passby.node.features.imports.readers.status_remarks import (
    left_in,
    priced_taken,
    says_taken,
    unmarked,
    without_count,
    without_remark,
)
from passby.node.features.imports.readers.table_cells import (
    CellParsers,
    MistypedCode,
    code_in,
    is_by_measure,
    is_pair,
    pack_in,
)
from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.html_text import WORD_MAX, clean
from passby.node.parsing.money_words import CURRENCIES, WHOLE
from passby.node.parsing.numbers import shown
from passby.node.parsing.sentence_loans import is_work
from passby.node.parsing.spreadsheet import plain_text
from passby.node.parsing.table_loader import folded
from passby.node.parsing.table_loader import folded_words as words
from passby.node.parsing.times import from_ms
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.payloads import Condition
from passby.protocol.units import Unit

_COUNTED: Final = (Unit.PIECE, Unit.SEAT)
_NOTHING: Final = re.compile(r"[-–—]+|-\s*[0-9].*|0+(?:[.,]0+)?\s*([^\W\d_]*)\.?")
"""Matches an amount that means no stock: 0, "0 kg", a dash, or a negative (oversold) number."""
_SUM: Final = re.compile("tot|s[ou]m|samt|ukup", re.IGNORECASE)
"""Matches a fragment common to the words in `TOTALS`, as a quick pre-check for totals rows."""
_BESIDE_TOTALS: Final = words("""
    amount value price stock items of goods in eur general netto brutto net gross wert menge
""")


class UnreadRow(BadRow):
    """A row that could not be parsed, but whose earlier listing can still be identified.

    `lots` holds each listing that the row may have produced in an earlier import, in the form that
    `api_payloads.keys_of` needs. It is empty if the row names no product, as in a totals row. This
    lets an import close the listings of removed rows while keeping that of the faulty row.
    """

    lots: tuple[Mapping[str, Any], ...] = ()

    @classmethod
    def of(
        cls, line: int, reason: str, hint: str = "", *, lots: Iterable[Mapping[str, Any]] = ()
    ) -> UnreadRow:
        """Create an `UnreadRow` from a line number, an error message, a hint and its listings."""
        found = cls(line, reason, hint)
        found.lots = tuple(lots)
        return found


class RowReader:
    """Converts the rows of one table to listing drafts.

    Rows must be read in order, because the reader keeps running sums to detect a totals row.

    Args:
        layout: the role of each column.
        habits: the table's number, date and price conventions.
        reading: the reference time, and defaults for values that the file does not state.
        constants: the default text of each field, for rows whose cell is missing or empty.
    """

    def __init__(
        self,
        layout: Layout,
        habits: TableHabits,
        reading: Reading,
        constants: Mapping[str, str],
    ) -> None:
        self._layout = layout
        self._amounts = self._paid = 0
        self._costs = Fraction(0)
        self._rest = DEFAULTS | dict(constants)
        self._days = habits.days
        self._today = from_ms(reading.now_ms, reading.tz).date().isoformat()
        self._prices = habits.prices
        self._words = CellParsers(reading, habits)
        self._titles = {field: column.title for field, column in layout.columns.items()}
        # Note which status columns are inverted: "yes" under "sold" means unavailable.
        self._states = [(column.place, is_gone(column.title.text)) for column in layout.states]
        # Shop software uses status 1 for active products and 2 for disabled ones.
        self._numbered = {
            column.place for column in layout.states if "status" in folded(column.title.text)
        }
        self._silent = {
            column.place for field, column in layout.columns.items() if field not in _REMARKS
        }

    def read(self, row: GridRow) -> LotDraft | BadRow:
        own = self._own(row)
        is_off, left = False, None
        if "name" in own:
            name, is_ticked = unmarked(own["name"])
            name, left = without_count(name)
            own["name"], is_taken = without_remark(name)
            is_off = is_ticked or is_taken
        try:
            if any(cell.strip() for cell in row.cells[self._layout.width :]):
                raise UsageError(
                    _(
                        "{number} fields, where the header has {width}",
                        number=len(row.cells),
                        width=self._layout.width,
                    ),
                    "look for an unquoted comma or an unclosed quote",
                )
            for text in own.values():
                if text[:1] == "#" and _FAILED.fullmatch(text):
                    raise UsageError(
                        _('a formula of the spreadsheet has failed: "{text}"', text=text),
                        "correct it there, and save the file again",
                    )
            found = self._total(row, own) or self._gone(row, own, is_off=is_off)
            left = next(filter(None, (left, *map(left_in, self._remarks(row)))), None)
            own["text"] = " ".join(filter(None, (own.get("text"), self._deposit(row))))
            return known_as(
                exported_id(row.cells), found or self._summed(self._draft(row, own, left))
            )
        except UsageError as error:
            return UnreadRow.of(row.line, error.message, error.hint, lots=self._meant(own))

    def _own(self, row: GridRow) -> dict[str, str]:
        """Return a row's normalised cells by field, without the apostrophes that escape formulas."""
        found = {}
        for field, column in self._layout.columns.items():
            text = unquoted(row.cell(column.place))
            if text[:1] == "'":
                text = plain_text(text)
            if field in _DATES:
                text = plain_date(text, is_day=field in self._days)
            elif field not in _TEXTS:
                text = typed_number(text)
            found[field] = "" if field == "amount" and is_there(text) else text
        return found

    def _cell(self, own: Mapping[str, str], field: str) -> str:
        return own.get(field) or self._rest.get(field, "")

    def _total(self, row: GridRow, own: Mapping[str, str]) -> BadRow | None:
        """Return an error row if the row's label is just "Total" or similar, or else None."""
        name = own.get("name", "")
        cells = [name] if name else [cell for cell in row.cells if cell.strip()][:1]
        for cell in filter(_SUM.search, cells):
            if all(word in TOTALS or word in _BESIDE_TOTALS for word in folded(cell)):
                return _total_row(row.line, cell)
        return None

    def _summed(self, draft: LotDraft) -> LotDraft | BadRow:
        """Add a draft to the running sums and return it, unless it turns out to be a totals row.

        A totals row has a name like "total", and an amount or price equal to the sum of the earlier
        rows. It is returned as an error row.
        """
        name, price = draft.payload.name, draft.payload.price
        costs = Fraction(price.minor * draft.amount, price.per_amount)
        is_sum = draft.amount == self._amounts or price.minor in (self._paid, self._costs)
        if self._paid and is_sum:
            is_called_so = any(word in TOTALS for word in folded(name))
            if is_called_so or name.casefold() in WHOLE:
                return _total_row(draft.line, name)
        self._amounts += draft.amount
        self._paid += price.minor
        self._costs += costs
        return draft

    def _is_off(self, row: GridRow) -> bool:
        """Return whether a status column or a remark marks the row as sold, hidden or reserved."""
        for place, asks_if_gone in self._states:
            state = row.cell(place)
            if state and (is_gone(state) or _NOTHING.fullmatch(state) is not None) != asks_if_gone:
                return True
            if state == "2" and place in self._numbered:
                return True
        return any(map(says_taken, self._remarks(row)))

    def _deposit(self, row: GridRow) -> str:
        """Return the row's deposit as text for the description, such as "Deposit: 50 €", or ""."""
        column = self._layout.deposit
        told = row.cell(column.place) if column else ""
        return f"{column.title.text}: {told}" if column and told.strip("0,. -–—€$£") else ""

    def _remarks(self, row: GridRow) -> Iterator[str]:
        """Yield the row's non-empty cells that may contain a status remark such as "reserved"."""
        return (cell for place, cell in enumerate(row.cells) if cell and place not in self._silent)

    def _gone(self, row: GridRow, own: Mapping[str, str], *, is_off: bool) -> BadRow | None:
        """Return a `GoneRow` if the row is sold out, reserved or hidden, or else None."""
        amount, price = own.get("amount", ""), own.get("price", "")
        nothing = _NOTHING.fullmatch(amount)
        if not (
            nothing
            or (amount and not amount.isdecimal() and is_gone(amount))
            or (price and not any(map(str.isdecimal, price)) and is_gone(price))
            or is_off
            or priced_taken(price)
            or self._is_off(row)
        ):
            return None
        word = (nothing[1] if nothing else "") or self._cell(own, "unit")
        return GoneRow.of(
            row.line,
            "nothing is left of it",
            name=name_of(self._cell(own, "name")),
            side=self._side(own),
            unit=self._unit(word),
            brand=clean(self._cell(own, "brand"), WORD_MAX) or None,
            gtin=self._gtin(own),
        )

    def _side(self, own: Mapping[str, str]) -> SideName:
        """Return whether the row is an "offer" or a "request"."""
        text, column = self._cell(own, "side"), self._layout.columns.get("side")
        found = side_in(text)
        if found is None and column and not column.is_own and not column.title.fields:
            return "offer"  # such as "rental" or "gift" in a column with "wanted"
        if found is None:
            raise UsageError(_('"{text}" is not a side', text=shown(text)), "use offer or request")
        return found

    def _unit(self, word: str) -> Unit:
        word = word or self._titles.get("amount", _UNTITLED).unit
        try:
            return self._words.amount("1", word).unit if word else Unit.PIECE
        except UsageError:
            return Unit.PIECE

    def _gtin(self, own: Mapping[str, str]) -> str | None:
        """Return the row's GTIN, or None if it is missing, mistyped or an in-house code."""
        try:
            return code_in(self._cell(own, "gtin"), self._layout.columns.get("gtin"))
        except MistypedCode:
            if own.get("gtin"):
                return None  # reported once, in the summary of the table
            raise

    def _meant(self, own: Mapping[str, str]) -> list[dict[str, Any]]:
        """Return every listing that a faulty row may have produced in an earlier import."""
        name, brand = own.get("name", ""), self._cell(own, "brand")
        try:
            gtin = self._gtin(own)
        except UsageError:
            gtin = None
        if not name and not gtin:
            return []
        side = side_in(self._cell(own, "side"))
        sides = _SIDES if side is None else (side,)
        try:
            named = {"name": name_of(name) if name else "", "brand": clean(brand, WORD_MAX) or None}
        except UsageError:
            return []
        lots = [{**named, "side": side, "unit": unit.value} for side in sides for unit in Unit]
        return [*lots, *({**named, "side": side, "gtin": gtin} for side in sides if gtin)]

    def _draft(self, row: GridRow, own: Mapping[str, str], left: int | None) -> LotDraft:
        """Build the listing for a row. `left` is the piece count from a remark like "2 left"."""

        def cell(field: str) -> str:
            return self._cell(own, field)

        if said(cell("format")) in AUCTIONS:
            raise UsageError("it is in an auction, and its price only a bid", "offer it by hand")
        parse = self._words
        with naming("amount"):
            amount, size = self._parts(own)
        if amount.unit is Unit.PIECE and is_there(cell("weighed")):
            raise UsageError("it is sold by weight, and has no unit", "write how much: 2 kg")
        if left and amount.unit is Unit.PIECE and (left < amount.value or not own.get("amount")):
            amount = TypedAmount(left, Unit.PIECE)
        with naming("price"):
            price = parse.price(*self._price(own, amount), amount)
        point, place = _place(cell)
        return draft_lot(
            row.line,
            self._side(own),
            amount,
            **{"until_ms": parse.until(""), **parse.fields(cell, amount)},
            name=name_of(cell("name")),
            category=parse.category(cell("category")),
            price=price,
            gtin=self._gtin(own),
            brand=clean(cell("brand"), WORD_MAX) or None,
            condition=self._condition(cell("condition")),
            text=text_of(cell("text") or size, is_own=exported_id(row.cells) is not None),
            lent_s=self._lent_s(own, amount),
            at=point,
            place=place,
            who=clean(cell("who"), WORD_MAX) or None,
            photos=photos_in(cell("photo")),
        )

    def _amount(self, own: Mapping[str, str]) -> tuple[str, str]:
        """Return the texts of a row's amount and unit.

        For a bare number without a unit cell, the unit comes from the header of the amount or price
        column.
        """
        text, unit = self._cell(own, "amount"), self._cell(own, "unit")
        if "amount" not in self._layout.columns and own.get("availability", "")[:1].isdecimal():
            text = own["availability"]  # "2 left" in a status column
        if unit or not re.fullmatch(r"[0-9][0-9.,'’\s]*", text):
            return text, unit
        of_price = self._titles.get("price", _UNTITLED)
        return text, self._titles.get("amount", _UNTITLED).unit or (
            of_price.per if "amount" in self._layout.columns and not of_price.is_rent else ""
        )

    def _parts(self, own: Mapping[str, str]) -> tuple[TypedAmount, str]:
        """Return a row's amount, and its text if it describes packs ("4 x 500 g") or else "".

        "4 x 500 g" is two kilograms if the price is by weight, and otherwise four pieces.
        """
        text, unit = self._amount(own)
        title = self._titles.get("price", _UNTITLED)
        pack = None if unit else pack_in(text)
        if pack is not None:
            is_weighed = title.per or is_by_measure(self._cell(own, "price"))
            many, size = pack
            return self._words.amount(f"{many} x {size}" if is_weighed else many, ""), text
        amount = self._words.amount(text, unit)
        if amount.unit is Unit.PIECE and (is_pair(unit) or (not unit and is_pair(text))):
            amount = TypedAmount(amount.value // 2, Unit.PIECE)
        return amount, ""

    def _price(self, own: Mapping[str, str], amount: TypedAmount) -> tuple[str, str]:
        """Return the row's price text, completed with its currency and unit, and its currency cell.

        Uses the sale price while it applies.
        """
        # Shops write 0 to mean that there is no sale price.
        is_reduced = own.get("sale_price", "").strip("0., ") and self._is_sale_on(own)
        field = "sale_price" if is_reduced else "price"
        written, currency = self._cell(own, field), self._cell(own, "currency")
        if not written:
            raise UsageError("there is none", 'give one, or write "free"')
        title = self._titles.get(field, _UNTITLED) if own.get(field) else _UNTITLED
        text, unit = plain_price(written), self._cell(own, "unit")
        rent = self._rent(own, text, amount)
        if rent is not None:
            text = rent[0]
        named = without_unit(text, unit)
        is_said, text = named != text, joined(named)
        if is_pair(text):
            text, is_said = without_unit(text, text.split()[-1].rpartition("/")[2]), True
        if not is_bare(text):
            return text, currency
        beside = currency if currency.casefold() in CURRENCIES else title.currency
        if beside and not currency.isupper() and re.fullmatch(r"[0-9.,'’\s]+", text):
            text = f"{text} {beside}"
        if currency.casefold() in CURRENCIES:
            currency = ""
        if rent is not None or (is_said and amount.unit in _COUNTED):
            return f"{text} each", currency
        return text + (f" per {unit}" if is_said else self._for_what(own, title, amount)), currency

    def _is_sale_on(self, own: Mapping[str, str]) -> bool:
        """Return whether today is within the row's sale period. Missing dates impose no limit."""
        *firsts, last = _DAY.findall(own.get("sale_until", "")) or [self._today]
        firsts += _DAY.findall(own.get("sale_from", ""))
        return bool(max(firsts, default="") <= self._today <= last)

    def _for_what(self, own: Mapping[str, str], title: Title, amount: TypedAmount) -> str:
        """Return the suffix that completes a bare price, such as " each" or " per kg", or "".

        The price column's header takes precedence over the unit of the amount.
        """
        if title.is_rent and amount.unit is Unit.PIECE:
            return " each"
        if title.per and (amount.unit in _COUNTED or unit_code(title.per) != "H87"):
            return f" per {title.per}"
        if title.share == "all":
            return " in all"
        if title.share == "one" and amount.unit is Unit.PIECE:
            return " each"
        counted = " ".join(self._amount(own))
        if amount.unit in _COUNTED:
            # If the amount is in dozens, the price is per dozen.
            return " per dozen" if unit_code(counted) == "DZN" else ""
        per = priced_unit(counted, amount.unit, self._prices)
        return f" per {per}" if per else ""

    def _rent(
        self, own: Mapping[str, str], text: str, amount: TypedAmount
    ) -> tuple[str, str] | None:
        """Return `(price, period)` if the price text describes a rental, or else None."""
        if amount.unit is not Unit.PIECE or is_work(own.get("name", "")):
            return None
        return rent_in(text)

    def _lent_s(self, own: Mapping[str, str], amount: TypedAmount) -> int | None:
        """Return the row's rental period in seconds, or None for a sale."""
        lend, title = self._cell(own, "lend"), self._titles.get("price", _UNTITLED)
        rent = self._rent(own, plain_price(self._cell(own, "price")), amount)
        if rent is not None and not lend:
            lend = rent[1]
        if title.is_rent and not lend and amount.unit is Unit.PIECE:
            if not (title.per or self._prices.span):
                raise UsageError(
                    "nothing says for how long it is lent",
                    'name the column "rent per day", or whatever it is for',
                )
            lend = f"1 {title.per}" if title.per else self._prices.span
        return span_s_of(lend, self._words.moment, self._words.now_ms)

    def _condition(self, text: str) -> Condition | None:
        """Parse a condition cell, or return None if it is empty.

        An unknown value is an error only if it was given explicitly as the `condition` field.
        Otherwise it is taken to be shop-specific and is ignored.
        """
        column = self._layout.columns.get("condition")
        if not text:
            return None
        if (found := condition_in(text)) is not None:
            return Condition(found)
        return None if column and not column.is_own else condition_of(text)


def _place(cell: Callable[[str], str]) -> tuple[LatLon | None, str | None]:
    """Return a row's coordinates and its place name or H3 cell. Either may be None.

    If a spreadsheet has corrupted the coordinates, only the H3 cell is returned.
    """
    if not cell("lat") and not cell("lon"):
        return place_of(cell("at")) if cell("at") else (None, cell("cell") or None)
    if cell("cell") and any(map(_SPOILT.fullmatch, (cell("lat"), cell("lon")))):
        return None, cell("cell")
    return latlon_of(cell("lat"), cell("lon")), cell("cell") or None


def _total_row(line: int, name: str) -> BadRow:
    return UnreadRow.of(
        line,
        _('"{name}" is the total of the table, not an offer', name=shown(name)),
        "give it another name if you do offer it",
    )


_REMARKS: Final = frozenset({"text", "condition", "availability"})
"""Fields whose cells may contain status remarks such as "reserved", as unused columns can."""
_TEXTS: Final = frozenset({"name", "text", "brand", "category", "gtin", "who", "at"})
_DATES: Final = frozenset({"until", "best_before"})
_FAILED: Final = re.compile(r"#(?:N/A|NV|[A-ZÄÖÜ0/]+[!?])")
"""Matches a spreadsheet formula error such as "#N/A" or "#DIV/0!", in any language."""
_DAY: Final = re.compile("[0-9]{4}-[0-9]{2}-[0-9]{2}")
_SPOILT: Final = re.compile(r"-?(?:[0-9]{4,}|[0-9]{1,3}(?:\.[0-9]{3})+)")
"""Matches a coordinate whose decimal point a spreadsheet read as grouping, like 5.237.512."""
_UNTITLED: Final = Title("")
_SIDES: Final = ("offer", "request")
