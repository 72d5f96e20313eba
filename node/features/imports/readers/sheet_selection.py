"""Reading a table from a spreadsheet (.xlsx or .ods) and choosing the best sheet.

The .ods parser is in this module. The .xlsx parser is in `excel`.
"""

from __future__ import annotations

import re
import zipfile
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import groupby, islice
from operator import itemgetter
from pathlib import Path
from typing import Final

from passby.node.features.imports.readers.cell_grid import (
    IMPORT_ROWS_MAX,
    GridRow,
    TableSource,
    too_many_rows,
)
from passby.node.features.imports.readers.excel import (
    SHEET_CELLS_MAX,
    SHEET_COLUMNS_MAX,
    has_more_rows,
    parse_part,
    plain_number,
    read_workbook,
    sheet_rows,
    unpacked,
)
from passby.node.features.imports.readers.lot_draft import check_size, reading_of
from passby.node.parsing.numbers import shown
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

# Parser for the cells of an .ods file (OpenDocument 1.3, part 3, section 9).

CONTENT: Final = "content.xml"
_NUMBER_WITH_UNIT: Final = re.compile(r"[-\d.,'’\s]+([^\W\d_][^\d]*)")
"""Matches a number displayed with a unit, such as "20 kg", and captures the unit."""


def table_rows(packed: zipfile.ZipFile) -> Iterator[tuple[str, GridRow]]:
    """Yield `(sheet name, row)` for each non-empty row of an .ods archive."""
    reader = _OdsReader()
    for __ in parse_part(packed, CONTENT, reader):
        yield from reader.rows
        reader.rows.clear()


class _OdsReader:
    """XML handler that collects the rows of an .ods file, expanding repeated cells and rows."""

    def __init__(self) -> None:
        self.rows: list[tuple[str, GridRow]] = []
        self._table = ""
        self._line = 1
        self._row: list[str] = []
        self._blanks = 0
        self._row_repeats = 1
        self._cell: Mapping[str, str] = {}
        self._text: list[str] = []
        self._notes = 0
        self._in_text = 0

    def start(self, name: str, said: Mapping[str, str]) -> None:
        match name:
            case "table":
                self._table, self._line = _attribute(said, "name"), 1
            case "table-row":
                self._row, self._blanks = [], 0
                self._row_repeats = _repeat_count(said, "number-rows-repeated")
            case "table-cell" | "covered-table-cell":
                self._cell = said
                self._text.clear()
            case "annotation":
                self._notes += 1
            case "p":
                if self._text and not self._notes:
                    self._text.append(" ")
                self._in_text += 1
            case "s" | "tab" | "line-break":
                self.text(" ")
            case _:
                pass

    def end(self, name: str) -> None:
        match name:
            case "annotation":
                self._notes -= 1
            case "p":
                self._in_text -= 1
            case "table-cell" | "covered-table-cell":
                self._add(_display_text(self._cell, "".join(self._text).strip()))
            case "table-row":
                if self._row:
                    for line in range(
                        self._line, self._line + min(self._row_repeats, _ROW_REPEATS_MAX)
                    ):
                        self.rows.append((self._table, GridRow(line, self._row)))
                self._line += self._row_repeats
            case _:
                pass

    def text(self, data: str) -> None:
        if self._in_text and not self._notes:
            self._text.append(data)

    def _add(self, text: str) -> None:
        repeat_count = _repeat_count(self._cell, "number-columns-repeated")
        if not text:
            self._blanks += repeat_count
            return
        free_columns = SHEET_COLUMNS_MAX - len(self._row) - self._blanks
        if free_columns > 0:
            self._row += [""] * self._blanks + [text] * min(repeat_count, free_columns)
            self._blanks = 0


_ROW_REPEATS_MAX: Final = 1000
"""Maximum number of copies made of a repeated row. A sheet filled to its end has a million."""


def _attribute(attributes: Mapping[str, str], name: str) -> str:
    return next((value for key, value in attributes.items() if key.rpartition(" ")[2] == name), "")


def _repeat_count(attributes: Mapping[str, str], name: str) -> int:
    count = _attribute(attributes, name)
    return int(count) if count.isdecimal() and len(count) < 10 else 1


def _display_text(cell: Mapping[str, str], text: str) -> str:
    """Return the text of an .ods cell, with numbers, dates and booleans in a standard format."""
    match _attribute(cell, "value-type"):
        case "currency":
            return (
                f"{plain_number(_attribute(cell, 'value'))} {_attribute(cell, 'currency')}".strip()
            )
        case "float":
            unit = _NUMBER_WITH_UNIT.fullmatch(text)
            return f"{plain_number(_attribute(cell, 'value'))} {unit[1] if unit else ''}".strip()
        case "date":
            return _attribute(cell, "date-value").removesuffix("T00:00:00")
        case "boolean":
            return "yes" if _attribute(cell, "boolean-value") == "true" else "no"
        case _:
            return text


_SHEETS_MAX: Final = 32
"""Maximum number of .xlsx sheets searched for a table. Allows for one per month, plus notes."""
_SAMPLE_ROWS: Final = 200
"""Number of rows sampled from each sheet to judge whether it holds a table of goods."""


def sheet_grid(
    path: Path, known: Callable[[Sequence[GridRow]], int], rows_max: int = IMPORT_ROWS_MAX
) -> TableSource:
    """Return the table on the sheet of a spreadsheet whose headers are recognised best.

    Args:
        path: an .xlsx or .ods file.
        known: scores how well the column headers in a sheet's first rows are recognised.
        rows_max: the maximum number of data rows. A few more are allowed for headers and notes.

    Raises:
        UsageError: the file is damaged, empty or too large.
    """
    with reading_of(path):
        check_size(path)
    with unpacked(path) as packed:
        is_ods = CONTENT in packed.namelist()
        rows_by_sheet = (
            _read_ods(path, packed, rows_max)
            if is_ods
            else _read_xlsx(path, packed, known, rows_max)
        )
    if not rows_by_sheet:
        raise UsageError(
            _("{file} has no header row", file=path.name),
            'add a row of column names, such as "name"',
        )
    name = max(rows_by_sheet, key=lambda sheet: known(rows_by_sheet[sheet][:_SAMPLE_ROWS]))
    rows = rows_by_sheet[name]
    return TableSource(lambda: iter(rows), _("sheet {name}", name=shown(name)), is_sheet=True)


def _read_xlsx(
    path: Path,
    packed: zipfile.ZipFile,
    score_headers: Callable[[Sequence[GridRow]], int],
    rows_max: int,
) -> dict[str, list[GridRow]]:
    if has_more_rows(packed, rows_max + _SAMPLE_ROWS):
        raise too_many_rows(path, rows_max)
    book = read_workbook(packed)
    samples = {
        sheet: list(islice(sheet_rows(packed, book, sheet.part), _SAMPLE_ROWS))
        for sheet in book.sheets[:_SHEETS_MAX]
    }
    non_empty = {sheet: rows for sheet, rows in samples.items() if rows}
    if not non_empty:
        return {}
    best = max(non_empty, key=lambda sheet: score_headers(non_empty[sheet]))
    return {best.name: _collect_rows(path, sheet_rows(packed, book, best.part), rows_max)}


def _read_ods(path: Path, packed: zipfile.ZipFile, rows_max: int) -> dict[str, list[GridRow]]:
    """Return the rows of each non-empty sheet of an .ods file, by sheet name."""
    tables = groupby(table_rows(packed), key=itemgetter(0))
    return {name: _collect_rows(path, (row for _, row in rows), rows_max) for name, rows in tables}


def _collect_rows(path: Path, rows: Iterable[GridRow], rows_max: int) -> list[GridRow]:
    """Collect rows into a list, raising a `UsageError` if there are too many rows or cells."""
    collected: list[GridRow] = []
    cell_count = 0
    for row in rows:
        cell_count += len(row.cells)
        if cell_count > SHEET_CELLS_MAX or len(collected) >= rows_max + _SAMPLE_ROWS:
            raise too_many_rows(path, rows_max)
        collected.append(row)
    return collected
