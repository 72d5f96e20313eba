"""Rows of cells, whatever file they come from, and how a text file parts them."""

from __future__ import annotations

import csv
import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from pathlib import Path
from typing import Final, NamedTuple

from passby.node.features.imports.readers.lot_draft import BadRow, check_size, reading_of
from passby.node.parsing.charset import encoding_of
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

IMPORT_ROWS_MAX: Final = 1_000_000
"""Rows of a table: the largest catalogue that fits into such a file."""


class GridRow(NamedTuple):
    """The cells of a row as text, and the line on which it starts, from 1."""

    line: int
    cells: Sequence[str]

    def cell(self, place: int) -> str:
        """Return what stands in a column, without blanks around it; a short row has nothing."""
        return self.cells[place].strip() if place < len(self.cells) else ""

    def with_cell(self, place: int, text: str) -> GridRow:
        before = [*self.cells[:place], *[""] * (place - len(self.cells))]
        return GridRow(self.line, [*before, text, *self.cells[place + 1 :]])

    @property
    def is_blank(self) -> bool:
        """Tell whether no cell says anything: it is empty, or part of a line that was drawn."""
        for cell in self.cells:
            if cell and not cell.isspace():
                return cell.strip()[0] in _DRAWN and all(map(_LINE.fullmatch, self.cells))
        return True


def unquoted(cell: str) -> str:
    """Return what a cell such as `="0012"` says: so a spreadsheet keeps all digits."""
    return cell[2:-1] if cell[:2] == '="' and cell[-1] == '"' else cell


_DRAWN: Final = "-=_+:–—*`"
_LINE: Final = re.compile(r"\s*(?:[-=_+:–—*]{2,}|`{3,}\w*)?\s*")
"""How plain text draws the lines of a table (|:---|---:|), and what chats put around one (```)."""


class TableSource(NamedTuple):
    """A table as it was found, before anybody knows what its columns hold.

    Args:
        rows: gives the rows from the first one on, each time it is called.
        form: what was found out about the file, for people: 'Windows-1252, ";" between columns'.
        is_sheet: numbers and dates have one meaning already, as a spreadsheet keeps them.
        lines: gives the lines of a text file as they stand there.
        letters: how these are saved: "UTF-8".
    """

    rows: Callable[[], Iterator[GridRow | BadRow]]
    form: str
    is_sheet: bool = False
    lines: Callable[[], Iterator[str]] | None = None
    letters: str = ""


_SEPARATORS: Final = {"\t": "tabs", "|": '"|"', ";": '";"', ",": '","'}
"""What may part cells, the rarest in plain words first: it wins where two fit as well."""
_SAMPLE_ROWS: Final = 200
"""Rows that show how cells are parted; titles and notes above a table are fewer."""
_SAMPLE_LETTERS: Final = 1 << 18
"""Letters of these rows, so that a file without line ends is not read as a whole."""


def text_grid(path: Path, known: Callable[[Sequence[GridRow]], int]) -> TableSource:
    """Return the table in a text file.

    Args:
        path: the file.
        known: how many columns are understood in the first rows; most are where the right
            separator is.
    """
    with reading_of(path):
        check_size(path)
        encoding = encoding_of(path)
        with path.open(encoding=encoding.codec, errors="surrogateescape", newline="") as file:
            sample = file.read(_SAMPLE_LETTERS).splitlines(keepends=True)
    first = sample[0].strip() if sample else ""
    named = first[4:] if len(first) == 5 and first.lower().startswith("sep=") else None
    is_wrapped = _is_wrapped(sample[:_SAMPLE_ROWS])
    separator = "," if is_wrapped else named or _separator(sample[:_SAMPLE_ROWS], known)

    def rows() -> Iterator[GridRow | BadRow]:
        with path.open(encoding=encoding.codec, errors="surrogateescape", newline="") as file:
            found = _parted(_unwrapped(file) if is_wrapped else file, separator)
            yield from islice(found, 1, None) if named else found

    def lines() -> Iterator[str]:
        with path.open(encoding=encoding.codec, errors="surrogateescape") as file:
            yield from file

    parted = _SEPARATORS.get(separator, f'"{separator}"')
    form = _("{letters}, {parted} between columns", letters=encoding.name, parted=parted)
    return TableSource(rows, form, lines=lines, letters=encoding.name)


def _is_wrapped(sample: Sequence[str]) -> bool:
    """Tell whether a table with commas was saved by a spreadsheet that expected semicolons.

    That has each line in its first column, and puts it in quotes if it holds any.
    """
    if not sample or not _WRAPPED_TITLES.fullmatch(sample[0]):
        return False
    firsts = [row.cell(0) for row in _rows(sample, ";") if not row.is_blank]
    if sum(cell.count(",") > 1 for cell in firsts) * 2 <= len(firsts):
        return False  # a title above a table with semicolons
    return sample[0].rstrip().endswith(";") or any(map(_WRAPPED.fullmatch, sample))


_WRAPPED_TITLES: Final = re.compile(r'(?:[^";]*|"(?:[^"]|"")*");*\s*')
_WRAPPED: Final = re.compile(r'"(?=.*"")(?:[^"]|"")*";*\s*')


def _unwrapped(lines: Iterator[str]) -> Iterator[str]:
    for row in _parted(lines, ";"):
        yield ";".join(row.cells).rstrip(";") + "\n" if isinstance(row, GridRow) else "\n"


def too_many_rows(path: Path, most: int) -> UsageError:
    """Return the refusal of a table with more than `most` rows."""
    return UsageError(
        _("{file} has more than {most:,} rows", file=path.name, most=most),
        "split it into smaller files",
    )


def _separator(sample: Sequence[str], known: Callable[[Sequence[GridRow]], int]) -> str:
    """Return what parts cells: most titles are understood, and most rows are equally wide."""

    def fits(separator: str) -> tuple[int, float, int]:
        rows = _rows(sample, separator)
        widths = Counter(len(row.cells) for row in rows if not row.is_blank)
        width, same = max(widths.items(), key=lambda item: item[1], default=(1, 0))
        even = same / widths.total() if width > 1 else 0.0
        return known(rows), even, sum(len(row.cells) for row in rows)

    return max(_SEPARATORS, key=fits)


def _rows(sample: Sequence[str], separator: str) -> list[GridRow]:
    return [row for row in _parted(iter(sample), separator) if isinstance(row, GridRow)]


def _parted(lines: Iterator[str], separator: str) -> Iterator[GridRow | BadRow]:
    rows = csv.reader(lines, delimiter=separator)
    while True:
        line = rows.line_num + 1
        try:
            row = next(rows, None)
        except csv.Error as error:
            yield BadRow(line, f"not a row of a table: {error}", "look for an unclosed quote")
            continue
        if row is None:
            return
        yield GridRow(line, row)
