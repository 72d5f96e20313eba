"""Conversion of inventory export files (JSON, delimited text or spreadsheets) to tables.

Every cell is a string, and empty cells are omitted. Nested JSON values get dotted names such as
`location.name`, so that they can be read like a table column of that name.
"""

from __future__ import annotations

import json
import re
import unicodedata
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import cached_property, lru_cache
from itertools import islice
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec

from passby.node.features.imports.readers.cell_grid import GridRow, TableSource, unquoted
from passby.node.features.imports.readers.column_headers import HeaderRow, find_heading
from passby.node.features.imports.readers.lot_draft import BadRow, check_size, reading_of
from passby.node.features.imports.readers.tabular import find_table
from passby.node.parsing.ambiguity import Mark
from passby.node.parsing.charset import encoding_of
from passby.node.parsing.day_phrases import month_first_of
from passby.node.parsing.numbers import mark_of
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _


class CellWarnings:
    """Counts the unparsable cells of each column, keeping the first error as an example."""

    def __init__(self) -> None:
        self._by_column: dict[str, tuple[str, int]] = {}

    def add(self, column: str, why: str) -> None:
        first_reason, count = self._by_column.get(column, (why, 0))
        self._by_column[column] = first_reason, count + 1

    def lines(self) -> tuple[str, ...]:
        """Return one warning line for the user per column that had unparsable cells."""
        return tuple(
            _("{column}: {why}", column=column, why=why)
            if count == 1
            else _("{column}: {why}, and {more} more", column=column, why=why, more=count - 1)
            for column, (why, count) in self._by_column.items()
        )


# Limits on one inventory export.

EXPORT_ROWS_MAX: Final = 100_000
"""Maximum number of rows in an export file, enough for a museum's collection.

All rows are held in memory, at about 2 kB each.
"""
EXPORT_DEPTH_MAX: Final = 8
"""Maximum depth to which nested JSON objects become columns. The supported programs need four."""
EXPORT_FILES_MAX: Final = 64
"""Maximum number of files in one export. Grocy has a table for each of its 30 entities."""
EXPORT_SHOWN: Final = 5
"""Number of example items, and of unreadable rows, shown in the summary of an import."""
EXPORT_NAME_MAX: Final = 200
"""Maximum number of characters kept of an export's file name, which can identify its contents."""
ASKED_WITHIN_S: Final = 60
"""Seconds to wait for a response from a Grocy or Homebox server.

A small computer can take this long to produce a large export.
"""


_SAMPLE_ROWS: Final = 30
"""Number of rows searched for the header row. Exceeds any notes above a table."""
_PEEK_CHARS: Final = 4096
"""Number of characters searched for the first non-blank one, which shows whether a file is JSON."""
_RESULT_KEYS: Final = frozenset({"rows", "results", "items", "data"})
"""JSON keys under which paginated API responses hold their list of results."""
_NUMBER: Final = re.compile(r"[0-9][0-9.,'’\u00a0\u202f ]*[0-9]")


@lru_cache(maxsize=4096)
def title_key(title: str) -> str:
    """Normalise a column header for comparison: "Asset Tag" becomes "asset_tag"."""
    return _SEPARATORS.sub("_", unicodedata.normalize("NFC", title).casefold().strip())


_SEPARATORS: Final = re.compile(r"[\s_-]+")


class ExportRow(NamedTuple):
    """One row of an export, with its non-empty cells keyed by column header.

    `line` is the 1-based line number in a table, or the 1-based position in a JSON list.
    """

    line: int
    cells: Mapping[str, str]


class ExportTable(msgspec.Struct, frozen=True, dict=True):
    """One table of an inventory export.

    Args:
        name: the file name without its suffix, or the JSON key of the list within the file.
        columns: all column headers, including those of empty columns.
        rows: the data rows.
        bad: rows that could not be split into cells, for example after an unclosed quote.
        form: a description of the file format for the user.
        is_plain: whether numbers and dates are in an unambiguous, machine-written format.
    """

    name: str
    columns: tuple[str, ...]
    rows: tuple[ExportRow, ...]
    bad: tuple[BadRow, ...] = ()
    form: str = "JSON"
    is_plain: bool = True

    @cached_property
    def titles(self) -> dict[str, str]:
        """A mapping from each header normalised by `title_key` to the header as written."""
        return {title_key(column): column for column in reversed(self.columns)}

    @cached_property
    def _marks(self) -> dict[str, Mark | None]:
        return {}

    def mark(self, column: str) -> Mark | None:
        """Return a column's decimal separator, or None if the table's numbers do not show it."""
        if self.is_plain:
            return "."
        if column not in self._marks:
            column_mark = mark_of(self._numbers((column,)))
            self._marks[column] = column_mark or mark_of(self._numbers(self.columns))
        return self._marks[column]

    def _numbers(self, columns: Collection[str]) -> set[str]:
        cells = {row.cells.get(column, "") for row in self.rows for column in columns}
        return {cell for cell in cells if _NUMBER.fullmatch(cell)}

    @cached_property
    def month_first(self) -> bool | None:
        """Whether the table's dates put the month first, as in 12/24/2026.

        None if no date reveals the order, or if the dates contradict each other.
        """
        return month_first_of({cell for row in self.rows for cell in row.cells.values()})


def read_tables(path: Path, is_known: Callable[[str], bool]) -> list[ExportTable]:
    """Return the tables in an export file. Only a JSON file can contain more than one.

    Args:
        path: a JSON, delimited text, .xlsx or .ods file.
        is_known: returns whether a column header is recognised. Used to find the header row.
    """
    with reading_of(path):
        check_size(path)
        encoding = encoding_of(path)
        with path.open(encoding=encoding.codec, errors="surrogateescape") as file:
            is_json = file.read(_PEEK_CHARS).lstrip()[:1] in ("{", "[")
            if is_json or path.suffix.casefold() == ".json":
                file.seek(0)
                return _read_json(path, file.read())
    return [_read_grid(path, is_known)]


def _read_grid(path: Path, is_known: Callable[[str], bool]) -> ExportTable:
    def find_header(rows: Sequence[GridRow]) -> HeaderRow | None:
        first_rows = rows[:_SAMPLE_ROWS]
        cells = {" ".join(cell.split()) for row in first_rows for cell in row.cells}
        return find_heading(first_rows, {cell for cell in cells if is_known(cell)})

    def score_headers(rows: Sequence[GridRow]) -> int:
        heading = find_header(rows)
        return heading.points if heading else 0

    source = find_table(path, score_headers, EXPORT_ROWS_MAX)
    sample = [row for row in islice(source.rows(), _SAMPLE_ROWS) if isinstance(row, GridRow)]
    heading = find_header(sample)
    if heading is None or not heading.line:
        raise UsageError(
            _("{file} has no row with column names", file=path.name),
            _("add one above the first item, such as {example}", example="name,amount,place"),
        )
    columns = _unique_headers([title.text for title in heading.titles])
    rows: list[ExportRow] = []
    bad: list[BadRow] = []
    for row in _data_rows(source, heading):
        if isinstance(row, BadRow):
            bad.append(row)
            continue
        cells = {
            column: cell
            for column, text in zip(columns, row.cells, strict=False)
            if (cell := _clean_cell(unquoted(text.strip())))
        }
        rows.append(ExportRow(row.line, cells))
        _check_count(path, len(rows) + len(bad))
    return ExportTable(
        path.stem, columns, tuple(rows), tuple(bad), source.form, is_plain=source.is_sheet
    )


def _data_rows(source: TableSource, heading: HeaderRow) -> Iterator[GridRow | BadRow]:
    """Yield the non-blank rows below the header, skipping headers repeated on printed pages."""
    titles = [title.text for title in heading.titles]
    for row in source.rows():
        if isinstance(row, BadRow) or (
            row.line > heading.line
            and not row.is_blank
            and [" ".join(cell.split()) for cell in row.cells] != titles
        ):
            yield row


def _unique_headers(titles: Sequence[str]) -> tuple[str, ...]:
    """Make column headers unique by numbering duplicates and naming unnamed columns.

    Snipe-IT, for example, has several columns called "Address".
    """
    unique_names: dict[str, None] = {}
    for position, title in enumerate(titles, 1):
        name, number = title or _("column {number}", number=position), 1
        while name in unique_names:
            number += 1
            name = f"{title} {number}"
        unique_names[name] = None
    return tuple(unique_names)


def _check_count(path: Path, count: int) -> None:
    if count > EXPORT_ROWS_MAX:
        raise UsageError(
            _("{file} has more than {most:,} rows", file=path.name, most=EXPORT_ROWS_MAX),
            "split it into smaller files",
        )


def _read_json(path: Path, text: str) -> list[ExportTable]:
    try:
        # Parse numbers as strings, to preserve their exact digits.
        document = json.loads(text, parse_float=str, parse_int=str)
    except (ValueError, RecursionError) as error:
        raise UsageError(
            _("{file} is not valid JSON: {why}", file=path.name, why=error),
            "save the complete API response",
        ) from None
    tables = tables_in(document, path.stem)
    _check_count(path, sum(len(table.rows) for table in tables))
    return tables


def tables_in(found: Any, name: str) -> list[ExportTable]:
    """Convert a decoded JSON value to tables.

    `found` can be a list of rows or of result pages, an object that holds such lists under their
    names, or a single row. `name` is used for a table that has no name of its own.
    """
    if isinstance(found, list):
        pages = [page for page in found if isinstance(page, dict) and _RESULT_KEYS & page.keys()]
        if pages and len(pages) == len(found):
            found = [row for page in pages for row in page[next(iter(_RESULT_KEYS & page.keys()))]]
        return [_table(found, name)]
    if not isinstance(found, dict):
        return []
    lists = {key: value for key, value in found.items() if _is_table(value)}
    if not lists:
        return [_table([found], name)]
    objects = {key: value for key, value in found.items() if isinstance(value, dict)}
    return [
        *(_table(rows, name if key in _RESULT_KEYS else key) for key, rows in lists.items()),
        *(_table([row], key) for key, row in objects.items()),
    ]


def _clean_cell(text: str) -> str:
    """Strip a cell of control characters and invisible characters, but keep its line breaks."""
    if text.isascii() and text.isprintable():
        return text.strip()
    return _INVISIBLE.sub("", unicodedata.normalize("NFC", text)).replace("\u00a0", " ").strip()


_INVISIBLE: Final = re.compile(r"\x1b\[[0-9;]*[A-Za-z]|[\x00-\x08\x0b-\x1f\x7f-\x9f\u200b\ufeff]")


def _is_table(value: Any) -> bool:
    return isinstance(value, list) and all(isinstance(row, dict) for row in value)


def _table(found: Sequence[Any], name: str) -> ExportTable:
    columns: dict[str, None] = {}
    rows = []
    for position, value in enumerate(found, 1):
        if isinstance(value, dict):
            cells = dict(_flatten(value))
            columns |= dict.fromkeys(cells)
            rows.append(ExportRow(position, {title: cell for title, cell in cells.items() if cell}))
    return ExportTable(name, tuple(columns), tuple(rows))


def _flatten(
    value: Mapping[str, Any], prefix: str = "", depth: int = 1
) -> Iterator[tuple[str, str]]:
    """Flatten a JSON object to `(column name, text)` pairs, with names like `location.name`."""
    for key, inner in value.items():
        name = f"{prefix}{key}"
        if isinstance(inner, dict) and inner and depth < EXPORT_DEPTH_MAX:
            yield from _flatten(inner, f"{name}.", depth + 1)
        elif isinstance(inner, str):
            yield name, _clean_cell(inner)
        elif isinstance(inner, bool):
            yield name, "true" if inner else "false"
        elif inner is None or inner in ([], {}):
            yield name, ""
        elif isinstance(inner, list) and all(isinstance(element, str) for element in inner):
            yield name, "; ".join(inner)
        else:
            yield name, json.dumps(inner, ensure_ascii=False)
