"""The tables in an export, whatever file they come in: JSON, text or a spreadsheet.

Each cell is text, and an empty one is left out. What JSON nests has a name with points in it, as
`location.name`, and is so the same as a column of that name.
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
from passby.node.features.imports.readers.column_headers import Heading, find_heading
from passby.node.features.imports.readers.lot_draft import BadRow, check_size, reading_of
from passby.node.features.imports.readers.tabular import find_table
from passby.node.parsing.ambiguity import Mark
from passby.node.parsing.charset import encoding_of
from passby.node.parsing.day_phrases import month_first_of
from passby.node.parsing.numbers import mark_of
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

# What was not understood of an export, a line for each column.


class Doubts:
    """Counts the cells that could not be read; the first of a column is told as its example."""

    def __init__(self) -> None:
        self._found: dict[str, tuple[str, int]] = {}

    def add(self, column: str, why: str) -> None:
        first, count = self._found.get(column, (why, 0))
        self._found[column] = first, count + 1

    def lines(self) -> tuple[str, ...]:
        """Return what was not understood, for people."""
        return tuple(
            _("{column}: {why}", column=column, why=why)
            if count == 1
            else _("{column}: {why}, and {more} more", column=column, why=why, more=count - 1)
            for column, (why, count) in self._found.items()
        )


# How much is read of one export, each bound with its reason.

EXPORT_ROWS_MAX: Final = 100_000
"""Rows of all tables: a museum's worth of things. All are held in memory, 2 kB each."""
EXPORT_DEPTH_MAX: Final = 8
"""Objects within objects that get columns of their own; the four programs have four."""
EXPORT_FILES_MAX: Final = 64
"""Files of one export: Grocy has a table for each of 30 kinds of things."""
EXPORT_SHOWN: Final = 5
"""Things, and rows that cannot be read, that are shown before anything is kept."""
EXPORT_NAME_MAX: Final = 200
"""Characters of the name of a file, which says what is in it."""
ASKED_WITHIN_S: Final = 60
"""How long a program that runs may be silent: a small computer writes a large table."""


_SAMPLE_ROWS: Final = 30
"""Rows in which the titles are looked for; notes above a table are fewer."""
_PEEKED: Final = 4096
"""Letters by which JSON is told from a table: its first that is no blank."""
_LISTS: Final = frozenset({"rows", "results", "items", "data"})
"""How programs call the list that they were asked for, beside how many pages it has."""
_NUMBER: Final = re.compile(r"[0-9][0-9.,'’\u00a0\u202f ]*[0-9]")


@lru_cache(maxsize=4096)
def title_key(title: str) -> str:
    """Return a title as it is compared: "Asset Tag" and "asset_tag" are one."""
    return _GAP.sub("_", unicodedata.normalize("NFC", title).casefold().strip())


_GAP: Final = re.compile(r"[\s_-]+")


class ExportRow(NamedTuple):
    """One row: its line in a table, from 1, or its place in JSON; and its cells by their titles."""

    line: int
    cells: Mapping[str, str]


class ExportTable(msgspec.Struct, frozen=True, dict=True):
    """A table of an export.

    Args:
        name: of the file, or of the list within one.
        columns: the titles, also of columns without a filled cell.
        rows: below them.
        bad: rows that are none, as behind an unclosed quote.
        form: how it was saved, for people.
        is_plain: numbers and dates have one meaning, as programs write them.
    """

    name: str
    columns: tuple[str, ...]
    rows: tuple[ExportRow, ...]
    bad: tuple[BadRow, ...] = ()
    form: str = "JSON"
    is_plain: bool = True

    @cached_property
    def titles(self) -> dict[str, str]:
        """Each title as `title_key` has it, and as it stands there."""
        return {title_key(column): column for column in reversed(self.columns)}

    @cached_property
    def _marks(self) -> dict[str, Mark | None]:
        return {}

    def mark(self, column: str) -> Mark | None:
        """Return what stands before the decimals of a column; None where nothing shows it."""
        if self.is_plain:
            return "."
        if column not in self._marks:
            own = mark_of(self._numbers((column,)))
            self._marks[column] = own or mark_of(self._numbers(self.columns))
        return self._marks[column]

    def _numbers(self, columns: Collection[str]) -> set[str]:
        found = {row.cells.get(column, "") for row in self.rows for column in columns}
        return {cell for cell in found if _NUMBER.fullmatch(cell)}

    @cached_property
    def month_first(self) -> bool | None:
        """Whether it has dates such as 12/24/2026; None where none shows it."""
        return month_first_of({cell for row in self.rows for cell in row.cells.values()})


def read_tables(path: Path, is_known: Callable[[str], bool]) -> list[ExportTable]:
    """Return the tables in the file at `path`; only JSON has more than one.

    Args:
        path: JSON, text with columns, .xlsx or .ods.
        is_known: tells whether a program has a column with that title.
    """
    with reading_of(path):
        check_size(path)
        encoding = encoding_of(path)
        with path.open(encoding=encoding.codec, errors="surrogateescape") as file:
            is_json = file.read(_PEEKED).lstrip()[:1] in ("{", "[")
            if is_json or path.suffix.casefold() == ".json":
                file.seek(0)
                return _in_json(path, file.read())
    return [_in_grid(path, is_known)]


def _in_grid(path: Path, is_known: Callable[[str], bool]) -> ExportTable:
    def heading_in(rows: Sequence[GridRow]) -> Heading | None:
        first = rows[:_SAMPLE_ROWS]
        cells = {" ".join(cell.split()) for row in first for cell in row.cells}
        return find_heading(first, {cell for cell in cells if is_known(cell)})

    def points(rows: Sequence[GridRow]) -> int:
        heading = heading_in(rows)
        return heading.points if heading else 0

    source = find_table(path, points, EXPORT_ROWS_MAX)
    sample = [row for row in islice(source.rows(), _SAMPLE_ROWS) if isinstance(row, GridRow)]
    heading = heading_in(sample)
    if heading is None or not heading.line:
        raise UsageError(
            _("{file} has no line with the names of its columns", file=path.name),
            _("write one above the first thing, as in {example}", example="name,amount,place"),
        )
    columns = _unlike([title.text for title in heading.titles])
    rows: list[ExportRow] = []
    bad: list[BadRow] = []
    for row in _below(source, heading):
        if isinstance(row, BadRow):
            bad.append(row)
            continue
        cells = {
            column: cell
            for column, text in zip(columns, row.cells, strict=False)
            if (cell := _plain(unquoted(text.strip())))
        }
        rows.append(ExportRow(row.line, cells))
        _check_count(path, len(rows) + len(bad))
    return ExportTable(
        path.stem, columns, tuple(rows), tuple(bad), source.form, is_plain=source.is_sheet
    )


def _below(source: TableSource, heading: Heading) -> Iterator[GridRow | BadRow]:
    """Yield the rows below the titles that say anything; printed pages repeat the titles."""
    titles = [title.text for title in heading.titles]
    for row in source.rows():
        if isinstance(row, BadRow) or (
            row.line > heading.line
            and not row.is_blank
            and [" ".join(cell.split()) for cell in row.cells] != titles
        ):
            yield row


def _unlike(titles: Sequence[str]) -> tuple[str, ...]:
    """Return the titles, each once: Snipe-IT has "Address" twice for each place."""
    found: dict[str, None] = {}
    for place, title in enumerate(titles, 1):
        name, number = title or _("column {number}", number=place), 1
        while name in found:
            number += 1
            name = f"{title} {number}"
        found[name] = None
    return tuple(found)


def _check_count(path: Path, count: int) -> None:
    if count > EXPORT_ROWS_MAX:
        raise UsageError(
            _("{file} has more than {most:,} rows", file=path.name, most=EXPORT_ROWS_MAX),
            "split it into smaller files",
        )


def _in_json(path: Path, text: str) -> list[ExportTable]:
    try:
        # As text, numbers keep the digits that they were written with.
        found = json.loads(text, parse_float=str, parse_int=str)
    except (ValueError, RecursionError) as error:
        raise UsageError(
            _("{file} is not JSON that can be read: {why}", file=path.name, why=error),
            "save the whole answer of the program",
        ) from None
    tables = tables_in(found, path.stem)
    _check_count(path, sum(len(table.rows) for table in tables))
    return tables


def tables_in(found: Any, name: str) -> list[ExportTable]:
    """Return the tables in a JSON value: a list, an answer with one, or several by their names."""
    if isinstance(found, list):
        pages = [page for page in found if isinstance(page, dict) and _LISTS & page.keys()]
        if pages and len(pages) == len(found):
            found = [row for page in pages for row in page[next(iter(_LISTS & page.keys()))]]
        return [_table(found, name)]
    if not isinstance(found, dict):
        return []
    lists = {key: value for key, value in found.items() if _is_table(value)}
    if not lists:
        return [_table([found], name)]
    whole = {key: value for key, value in found.items() if isinstance(value, dict)}
    return [
        *(_table(rows, name if key in _LISTS else key) for key, rows in lists.items()),
        *(_table([row], key) for key, row in whole.items()),
    ]


def _plain(text: str) -> str:
    """Return a cell without what nobody sees; its lines stay."""
    if text.isascii() and text.isprintable():
        return text.strip()
    return _UNSEEN.sub("", unicodedata.normalize("NFC", text)).replace("\u00a0", " ").strip()


_UNSEEN: Final = re.compile(r"\x1b\[[0-9;]*[A-Za-z]|[\x00-\x08\x0b-\x1f\x7f-\x9f\u200b\ufeff]")


def _is_table(value: Any) -> bool:
    return isinstance(value, list) and all(isinstance(row, dict) for row in value)


def _table(found: Sequence[Any], name: str) -> ExportTable:
    columns: dict[str, None] = {}
    rows = []
    for place, value in enumerate(found, 1):
        if isinstance(value, dict):
            cells = dict(_flat(value))
            columns |= dict.fromkeys(cells)
            rows.append(ExportRow(place, {title: cell for title, cell in cells.items() if cell}))
    return ExportTable(name, tuple(columns), tuple(rows))


def _flat(value: Mapping[str, Any], before: str = "", depth: int = 1) -> Iterator[tuple[str, str]]:
    """Yield the texts in an object, with names such as `location.name`."""
    for key, inner in value.items():
        name = f"{before}{key}"
        if isinstance(inner, dict) and inner and depth < EXPORT_DEPTH_MAX:
            yield from _flat(inner, f"{name}.", depth + 1)
        elif isinstance(inner, str):
            yield name, _plain(inner)
        elif isinstance(inner, bool):
            yield name, "true" if inner else "false"
        elif inner is None or inner in ([], {}):
            yield name, ""
        elif isinstance(inner, list) and all(isinstance(one, str) for one in inner):
            yield name, "; ".join(inner)
        else:
            yield name, json.dumps(inner, ensure_ascii=False)
