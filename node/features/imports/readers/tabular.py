"""Reader for tables: each row of a delimited text file or spreadsheet becomes a listing.

The work is divided among these modules:

    cell_grid            detects the encoding and column separator of a text file
    sheets, excel        unpack .xlsx and .ods files within size limits
    column_headers       finds the header row and interprets each header
    unrelated_tables     detects tables that are not lists of goods
    passby_export        adapts the tables of `passby listing export everything`
    column_mapping       assigns columns to listing fields
    status_columns       interprets the columns that say whether a product is on sale
    unit_columns         finds the columns with the unit and the pack size
    category_lists       picks one of a product's categories
    number_conventions   infers the number and date formats of each column
    table_cells          parses individual cells
    status_remarks       detects remarks such as "reserved"
    rows                 converts a row to a listing
    plain_lists          reads lists without columns, with one item per line

This module also expands the variants of an article, such as sizes and colours (`with_articles`).

`Columns.names` maps a field to a column whose header is not recognised. `Columns.constants` gives
the value of a field for all rows whose cell is missing or empty.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from decimal import Decimal
from itertools import chain, islice, pairwise
from pathlib import Path
from typing import Final, NamedTuple

from passby.node.features.imports.readers.cell_grid import (
    IMPORT_ROWS_MAX,
    GridRow,
    TableSource,
    text_grid,
    too_many_rows,
    unquoted,
)
from passby.node.features.imports.readers.column_headers import (
    ONLY_ONE,
    ColumnHeader,
    HeaderRow,
    find_heading,
    read_title,
)
from passby.node.features.imports.readers.column_mapping import (
    MEASURED,
    Column,
    Layout,
    layout_of,
    normalise_cell,
)
from passby.node.features.imports.readers.lot_draft import (
    DEFAULTS,
    FIELDS,
    BadRow,
    LotDraft,
    ReadOptions,
    reading_of,
)
from passby.node.features.imports.readers.number_conventions import (
    COMPARED,
    SHORTENED,
    TableConventions,
    bare_prices_in,
    habits_in,
    has_dollars,
    is_bare,
)
from passby.node.features.imports.readers.passby_export import as_lots
from passby.node.features.imports.readers.row_to_listing import RowReader
from passby.node.features.imports.readers.status_columns import means_unavailable
from passby.node.features.imports.readers.table_cells import is_mistyped
from passby.node.features.imports.readers.unrelated_tables import not_goods_warning
from passby.node.parsing.numbers import shown
from passby.protocol.customary_units import CUSTOMARY_CODES
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

LIST_LINES_MAX: Final = 2_000
"""Maximum number of lines in a plain-text list. Parsing each as a sentence takes about 1 ms."""

__all__ = ["DEFAULTS", "FIELDS", "Columns", "TableLots", "read_csv"]

_SAMPLE_ROWS: Final = 200
"""Number of leading rows used to find the header row and check it against the cells."""
_ZIP_SIGNATURE: Final = b"PK\x03\x04"
"""The ZIP signature with which .xlsx and .ods files begin, whatever their suffix."""
_XLS_SIGNATURE: Final = b"\xd0\xcf\x11\xe0"


class Columns(NamedTuple):
    """The user's overrides for reading a table, from `--map` and `--set`.

    Args:
        names: maps a field to the header of the column that holds it.
        constants: maps a field to its value for rows whose cell is missing or empty.
    """

    names: Mapping[str, str] = {}
    constants: Mapping[str, str] = {}


class TableLots(Iterator[LotDraft | BadRow]):
    """An iterator over the listings in a table, with details of how the table was read.

    `understood` is a one-line summary of the interpretation for the user. `unused` names the
    non-empty columns that were ignored. `row_count` is the number of data rows, or of lines in a
    plain list. `doubt` is a warning if the table does not look like a list of goods, and otherwise
    "". `warning` points out prices that may not be the ones that buyers should pay, or is "".
    """

    def __init__(
        self,
        rows: Iterator[LotDraft | BadRow],
        understood: str,
        unused: tuple[str, ...],
        row_count: int,
        doubt: str = "",
        warning: str = "",
    ) -> None:
        self._rows = rows
        self.understood = understood
        self.unused = unused
        self.row_count = row_count
        self.doubt = doubt
        self.warning = warning

    def __next__(self) -> LotDraft | BadRow:
        return next(self._rows)


def read_csv(path: Path, reading: ReadOptions, columns: Columns) -> TableLots:
    """Return an iterator over the listings in a text table, plain list, .xlsx or .ods file.

    Raises:
        UsageError: the file is unreadable or too long, has no name or price column, or `columns` is
            invalid.
    """
    for field in (*columns.names, *columns.constants):
        if field not in FIELDS:
            raise UsageError(
                _('"{field}" is not a listing field', field=field),
                _("valid fields: {fields}", fields=", ".join(FIELDS)),
            )
    mapped = frozenset(" ".join(name.split()) for name in columns.names.values())

    def score_headers(rows: Sequence[GridRow]) -> int:
        heading = find_heading(rows, mapped)
        return heading.points if heading else 0

    grid = find_table(path, score_headers, reading.rows_max)
    grid, private_warning = as_lots(grid, _sample(grid))
    sample = _sample(grid)
    heading = find_heading(sample, mapped)
    detected_heading = heading
    if heading is None:
        first_row = next((row for row in sample if not row.is_blank), None)
        if first_row is None:
            raise UsageError(
                _("{file} has no header row", file=path.name),
                'add a row of column names, such as "name"',
            )
        # The first row could be headers or data, so rely on the user's mapping alone.
        titles = (read_title(cell)._replace(is_other=True) for cell in first_row.cells)
        heading = HeaderRow(tuple(titles), first_row.line)
    data_rows = [row for row in sample if row.line > heading.line and not row.is_blank]
    doubt = private_warning or not_goods_warning(heading, data_rows)
    plain_list = (
        None
        if columns.names or doubt
        else _read_plain_list(grid, detected_heading, reading, columns)
    )
    if plain_list is not None:
        return plain_list
    try:
        layout = layout_of(heading, data_rows, columns.names, columns.constants, path)
    except UsageError as error:
        if not doubt:
            raise
        hint = _("{doubt} If it really is a list of goods:", doubt=doubt)
        raise UsageError(error.message, f"{hint}\n{error.hint}") from None
    rows_max = IMPORT_ROWS_MAX if reading.rows_max is None else reading.rows_max
    cells, mistyped, count = _scan_cells(grid, heading, layout, rows_max)
    if count > rows_max:
        raise too_many_rows(path, rows_max)
    used_titles = [column.title for column in layout.columns.values()]
    cells["currency"] = {*cells.get("currency", ()), *(title.currency for title in used_titles)}
    habits = habits_in(cells, reading.habits)._replace(
        prices=bare_prices_in(cells, [title.unit for title in used_titles], reading.currency)
    )
    _check_constants(columns.constants, reading, habits)
    reader = RowReader(layout, habits, reading, columns.constants)
    return TableLots(
        _lots(grid, heading, layout, reader),
        "; ".join(
            (
                *_format_notes(grid, heading, layout, habits),
                *_price_notes(layout, cells, habits, reading),
                *_ignored_notes(layout, mistyped, cells.get("discount", ())),
            )
        ),
        layout.unused,
        count,
        doubt,
        _tax_warning(layout),
    )


def _tax_warning(layout: Layout) -> str:
    price = layout.columns.get("price")
    if price is None or not price.title.is_net:
        return ""
    return _(
        "Warning: the prices in {column} exclude tax. passby adds none, so buyers pay exactly these"
        " prices.",
        column=_column_label(price),
    )


def _sample(grid: TableSource) -> list[GridRow]:
    return [row for row in islice(grid.rows(), _SAMPLE_ROWS) if isinstance(row, GridRow)]


def _read_plain_list(
    grid: TableSource, heading: HeaderRow | None, reading: ReadOptions, columns: Columns
) -> TableLots | None:
    """Read the file as a plain list with one item per line.

    Returns None if the file is a table or has more than `LIST_LINES_MAX` lines.
    """
    if grid.lines is None or (heading is not None and heading.points > _CERTAIN_TABLE_POINTS):
        return None
    # Imported lazily: every command loads this module, and few files are plain lists.
    from passby.node.features.imports.readers.plain_lists import dollar_in, is_list, read_list

    lines = list(islice(grid.lines(), LIST_LINES_MAX + 1))
    if len(lines) > LIST_LINES_MAX or not is_list(lines[:_SAMPLE_ROWS], heading):
        return None
    habits = TableConventions(reading.habits, reading.habits, frozenset())
    _check_constants(columns.constants, reading, habits)
    notes = [
        _("{form}, one item per line", form=grid.letters),
        *_dollar_note(dollar_in(lines, reading), lines, reading),
    ]
    lots = read_list(lines, reading, columns.constants)
    return TableLots(lots, "; ".join(notes), (), len(lines))


_CERTAIN_TABLE_POINTS: Final = 4
"""Header row score above which a file is certainly a table and not a plain list."""


def find_table(
    path: Path, known: Callable[[Sequence[GridRow]], int], rows_max: int | None = None
) -> TableSource:
    """Open a text file or spreadsheet as a table, detecting its format from its content.

    Args:
        path: the file to read.
        known: scores how well the column headers in some sample rows are recognised.
        rows_max: the maximum number of rows in a spreadsheet, or None for `IMPORT_ROWS_MAX`.
    """
    with reading_of(path), path.open("rb") as file:
        signature = file.read(4)
    if signature == _XLS_SIGNATURE:
        raise UsageError(
            _("{file} uses an old, unsupported spreadsheet format", file=path.name),
            "save it as .xlsx or .csv",
        )
    if signature != _ZIP_SIGNATURE:
        return text_grid(path, known)
    # Imported lazily: every command loads this module, and few files are spreadsheets.
    from passby.node.features.imports.readers.sheet_selection import sheet_grid

    return sheet_grid(path, known, IMPORT_ROWS_MAX if rows_max is None else rows_max)


def _scan_cells(
    grid: TableSource, heading: HeaderRow, layout: Layout, rows_max: int
) -> tuple[dict[str, set[str]], list[str], int]:
    """Scan a table and return its distinct cells per field, invalid GTINs and row count.

    Only the fields in `COMPARED` and the discount are collected. The scan stops at the first row
    beyond `rows_max`, so that a huge table is rejected quickly.
    """
    field_indexes = [
        (field, layout.columns[field].place) for field in COMPARED if field in layout.columns
    ]
    field_indexes += [("discount", layout.discount.place)] if layout.discount else []
    distinct_cells: dict[str, set[str]] = {field: set() for field, _ in field_indexes}
    gtin_column = layout.columns.get("gtin")
    mistyped: list[str] = []
    count = 0
    for row in grid.rows():
        if isinstance(row, BadRow) or row.line <= heading.line or row.is_blank:
            continue
        count += 1
        if count > rows_max:
            break
        for field, index in field_indexes:
            if cell := row.cell(index):
                distinct_cells[field].add(cell)
        if (
            gtin_column
            and (code := unquoted(row.cell(gtin_column.place)))
            and is_mistyped(code, gtin_column)
        ):
            mistyped.append(code)
    return distinct_cells, mistyped, count


def _check_constants(
    constants: Mapping[str, str], reading: ReadOptions, habits: TableConventions
) -> None:
    """Raise a `UsageError` if a `--set` value is invalid, because it would make every row fail."""
    fields = {"name": "any", "price": "free", **constants}
    reader = RowReader(Layout({}, (), 0), habits, reading, fields)
    result = reader.read(GridRow(0, ()))
    if isinstance(result, BadRow):
        raise UsageError(result.reason, result.hint)


def _lots(
    grid: TableSource, heading: HeaderRow, layout: Layout, reader: RowReader
) -> Iterator[LotDraft | BadRow]:
    for row in with_articles(_data_rows(grid, heading), layout):
        yield row if isinstance(row, BadRow) else reader.read(row)


def _data_rows(grid: TableSource, heading: HeaderRow) -> Iterator[GridRow | BadRow]:
    """Yield the non-blank rows below the header row, and any rows that cannot be split."""
    titles = [title.text for title in heading.titles]
    for row in grid.rows():
        if isinstance(row, BadRow) or (
            row.line > heading.line
            and not row.is_blank
            # A printed table may repeat its header row on each page.
            and (not heading.line or [" ".join(cell.split()) for cell in row.cells] != titles)
        ):
            yield row


def _format_notes(
    source: TableSource, heading: HeaderRow, layout: Layout, habits: TableConventions
) -> list[str]:
    """Return phrases that tell the user the table's format, column mapping and conventions."""
    notes = [
        _("{form}, header on line {line}", form=source.form, line=heading.line)
        if heading.line
        else _("{form}, no header", form=source.form)
    ]
    fields = [
        _("{field} in {column}", field=field.replace("_", " "), column=_column_label(column))
        + _header_details(field, column.title)
        for field, column in sorted(layout.columns.items(), key=lambda item: item[1].place)
        if field == "name" or not column.title.fields or column.title.fields[0] != (field, 0)
    ]
    if layout.pack:
        pack_column = Column(layout.pack.size, heading.titles[layout.pack.size])
        fields.append(_("pack size in {column}", column=_column_label(pack_column)))
    described = {column.place for column in layout.columns.values()}
    fields += [
        _("{field} in {column}", field="availability", column=_column_label(column))
        for column in layout.states
        if column.place not in described
    ]
    if layout.deposit:
        fields.append(_("{column} added to the description", column=_column_label(layout.deposit)))
    notes += [", ".join(fields)] if fields else []
    mark, month_first = habits.money.mark, habits.money.month_first
    if mark and not source.is_sheet:
        notes.append(_("decimals like {number}", number=f"2{mark}50"))
    if month_first is not None and {"until", "best_before"} & layout.columns.keys():
        notes.append(
            _("dates with the month first") if month_first else _("dates with the day first")
        )
    return notes


def _price_notes(
    layout: Layout, cells: Mapping[str, set[str]], habits: TableConventions, reading: ReadOptions
) -> list[str]:
    """Return notes for the user on what was assumed for prices without a unit or currency."""
    notes = []
    price, prices = layout.columns.get("price"), habits.prices
    lacks_unit = price and not (price.title.per or price.title.share)
    if lacks_unit and _is_measured(layout, cells) and any(map(is_bare, cells["price"])):
        notes.append(
            _("prices without a unit are per kilogram or litre")
            if prices.large and not prices.is_for_all
            else _("prices without a unit are for the whole quantity")
        )
    money_cells = (*cells.get("price", ()), *cells.get("sale_price", ()), *cells["currency"])
    return [*notes, *_dollar_note(prices.dollar, money_cells, reading)]


def _dollar_note(dollar: str | None, money: Iterable[str], reading: ReadOptions) -> list[str]:
    """Return a note on which currency "$" was taken to be, unless it is the user's own."""
    if not dollar or dollar == reading.currency or not has_dollars(money):
        return []
    return [_('"$" means {currency}', currency=dollar)]


def _ignored_notes(layout: Layout, mistyped: Sequence[str], discounts: Iterable[str]) -> list[str]:
    """Return notes on the product codes, discounts and columns that the import ignores."""
    notes = []
    if mistyped:
        codes = _abbreviate(mistyped)
        notes.append(
            _("ignored barcodes that a spreadsheet truncated: {codes}", codes=codes)
            if SHORTENED.fullmatch(mistyped[0])
            else _("ignored barcodes with an incorrect digit: {codes}", codes=codes)
        )
    if layout.discount and any(discount.strip("0.,% ") for discount in discounts):
        notes.append(
            _("the discount in {column} is not applied", column=_column_label(layout.discount))
        )
    if layout.unused:
        notes.append(_("ignored columns: {columns}", columns=_abbreviate(layout.unused)))
    return notes


def _abbreviate(names: Sequence[str]) -> str:
    """Join the first few names with commas, and add how many more there are."""
    joined = ", ".join(map(shown, names[:_NAMES_SHOWN]))
    more = len(names) - _NAMES_SHOWN
    return joined if more <= 0 else _("{names} and {count} more", names=joined, count=more)


_NAMES_SHOWN: Final = 4
"""Maximum number of names listed in a note. A shop's export can have dozens of unused columns."""


def _is_measured(layout: Layout, cells: Mapping[str, set[str]]) -> bool:
    """Return whether any amount in the table is a measure such as a weight, not a count."""
    amount = layout.columns.get("amount")
    units = {*cells.get("amount", ()), *cells.get("unit", ()), amount.title.unit if amount else ""}
    return any(MEASURED.search(unit) or unit in _MEASURED_CODES for unit in units)


_MEASURED_CODES: Final = frozenset({"KGM", "GRM", "LTR", "MLT", "MTR", "MMT", *CUSTOMARY_CODES})
"""UN/CEFACT codes of units of measure that commonly appear in tables."""


def _column_label(column: Column) -> str:
    text = column.title.text
    return f'"{shown(text)}"' if text else _("column {number}", number=column.place + 1)


def _header_details(field: str, title: ColumnHeader) -> str:
    """Return the unit or currency in a column's header as a suffix such as " (kg)", or ""."""
    if field == "amount" and title.unit:
        return f" ({title.unit})"
    if field not in ("price", "sale_price"):
        return ""
    share = {"": "", "one": _("each"), "all": _("in all")}[title.share]
    per = _("per {unit}", unit=title.per) if title.per else share
    details = " ".join(filter(None, (title.currency.upper(), per)))
    return f" ({details})" if details else ""


# Variants of an article, such as sizes and colours, whose shared details appear only once.
#
#     Article;Size;Price    Article - colour;Price    Article;Size;Price;Surcharge
#     Shirt;S;5             Shirt;                    Shirt;"S;M";5;
#     ;M;6                  Shirt - red;5             ;M;;1
#
# Shop exports use these layouts, as do spreadsheets with merged cells. Each variant is expanded to
# a self-contained row with a name such as "Shirt, M".

_INHERITED_FIELDS: Final = (
    "category",
    "brand",
    "text",
    "condition",
    "currency",
    "until",
    "who",
    "format",
)
"""Fields that a variant inherits from its article's first row if its own cell is empty."""
_VARIANT_SEPARATOR: Final = re.compile(r"\s*(?:[-–—:,(/|]|$)")
"""Matches the separator between an article's name and the name of its variant."""
_PLAIN_NUMBER: Final = re.compile(r"-?[0-9]{1,12}(?:[.,][0-9]{1,2})?")


def with_articles(rows: Iterable[GridRow | BadRow], layout: Layout) -> Iterator[GridRow | BadRow]:
    """Yield a table's rows with each product variant expanded to a complete row.

    For example, size M of the article "Shirt" becomes "Shirt, M". Rows that only hold the details
    shared by an article's variants are dropped.
    """
    name, price = layout.columns.get("name"), layout.columns.get("price")
    if name is None or price is None:
        yield from rows
        return
    used_indexes = [column.place for column in layout.columns.values()]
    article_row: GridRow | None = None
    for row, following in pairwise(chain(rows, (None,))):
        if not isinstance(row, GridRow):
            if row is not None:
                yield row
            continue
        next_row = following if isinstance(following, GridRow) else GridRow(0, ())
        row_name, variant = row.cell(name.place), _variant_label(row, layout)
        article, next_name = (
            article_row.cell(name.place) if article_row else "",
            next_row.cell(name.place),
        )
        if not row_name and not any(map(row.cell, used_indexes)):
            continue  # for example, a row for an extra photo
        if not row_name and article and variant and article_row:
            yield _inherit_from_article(row, article_row, layout).with_cell(
                name.place, f"{article}, {variant}"
            )
            continue
        next_variant = "" if next_name else _variant_label(next_row, layout)
        if row_name:
            article_row = row
        has_variants = row_name and (next_variant or _is_variant(next_name, row_name))
        lists_all = ";" in variant and ";" not in _variant_label(next_row, layout)
        is_pack = layout.pack is not None and layout.pack.size_in(row)
        if has_variants and not is_pack and (lists_all or not row.cell(price.place)):
            continue  # holds only the details shared by its variants
        has_variant_name = any(map(row.cell, layout.variants))
        if (
            row_name
            and variant
            and (has_variant_name or row_name in (article, next_name) or next_variant)
        ):
            yield row.with_cell(name.place, f"{row_name}, {variant}")
        else:
            yield row


def _variant_label(row: GridRow, layout: Layout) -> str:
    """Return the values that distinguish a variant from the others, such as "M, red"."""
    values = map(row.cell, layout.varying)
    return ", ".join(value for value in values if value and normalise_cell(value) not in ONLY_ONE)


def _inherit_from_article(row: GridRow, article_row: GridRow, layout: Layout) -> GridRow:
    """Complete a variant's row with the shared fields, status and base price of its article.

    The price is filled in only in a table with a surcharge column, as the article's price plus the
    variant's surcharge. In such a table, the variants of a hidden article are hidden too.
    """
    shared = [layout.columns[field].place for field in _INHERITED_FIELDS if field in layout.columns]
    for index in shared:
        row = row.with_cell(index, row.cell(index) or article_row.cell(index))
    for status_column in layout.states:
        is_hidden = "surcharge" in layout.columns and means_unavailable(
            status_column.title.text, article_row.cell(status_column.place)
        )
        if is_hidden or not row.cell(status_column.place):
            row = row.with_cell(status_column.place, article_row.cell(status_column.place))
    price_index, surcharge = layout.columns["price"].place, layout.columns.get("surcharge")
    if surcharge is None or row.cell(price_index):
        return row
    parts = (article_row.cell(price_index), row.cell(surcharge.place) or "0")
    if not all(map(_PLAIN_NUMBER.fullmatch, parts)):
        return row
    total = f"{sum(Decimal(part.replace(',', '.')) for part in parts):.2f}"
    return row.with_cell(price_index, total.replace(".", ",") if "," in "".join(parts) else total)


def _is_variant(name: str, article: str) -> bool:
    return name.startswith(article) and _VARIANT_SEPARATOR.match(name, len(article)) is not None
