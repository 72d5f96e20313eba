"""A format-independent grid of text cells, and the reader that builds one from delimited text."""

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
"""Maximum number of rows in an imported table: the largest catalogue that fits the size limit."""


class GridRow(NamedTuple):
    """One table row: its cells as text, and the 1-based line number on which it starts."""

    line: int
    cells: Sequence[str]

    def cell(self, place: int) -> str:
        """Return the stripped text in column index `place`, or "" if the row is too short."""
        return self.cells[place].strip() if place < len(self.cells) else ""

    def with_cell(self, place: int, text: str) -> GridRow:
        before = [*self.cells[:place], *[""] * (place - len(self.cells))]
        return GridRow(self.line, [*before, text, *self.cells[place + 1 :]])

    @property
    def is_blank(self) -> bool:
        """Whether every cell of the row is empty or part of a drawn rule such as "---"."""
        for cell in self.cells:
            if cell and not cell.isspace():
                return cell.strip()[0] in _DRAWN and all(map(_LINE.fullmatch, self.cells))
        return True


def unquoted(cell: str) -> str:
    """Return the text inside a cell of the form `="0012"`, or any other cell unchanged.

    Exports use this form to stop spreadsheet programs from dropping digits.
    """
    return cell[2:-1] if cell[:2] == '="' and cell[-1] == '"' else cell


_DRAWN: Final = "-=_+:–—*`"
_LINE: Final = re.compile(r"\s*(?:[-=_+:–—*]{2,}|`{3,}\w*)?\s*")
"""Matches a cell that is blank, part of a table rule (|:---|---:|) or a Markdown code fence."""


class TableSource(NamedTuple):
    """The raw rows of a table, before its header and columns have been interpreted.

    Args:
        rows: returns a new iterator over all rows each time it is called.
        form: a description of the detected file format for the user, such as 'Windows-1252, ";"
            between columns'.
        is_sheet: whether the table comes from a spreadsheet, whose numbers and dates are already in
            an unambiguous format.
        lines: returns an iterator over the raw lines of a text file. None for a spreadsheet.
        letters: the name of a text file's encoding, such as "UTF-8".
    """

    rows: Callable[[], Iterator[GridRow | BadRow]]
    form: str
    is_sheet: bool = False
    lines: Callable[[], Iterator[str]] | None = None
    letters: str = ""


_SEPARATORS: Final = {"\t": "tabs", "|": '"|"', ";": '";"', ",": '","'}
"""Candidate column separators, mapped to their display names.

The separator that is rarest in ordinary text comes first, so that it wins a tie.
"""
_SAMPLE_ROWS: Final = 200
"""Number of lines sampled to detect the separator. Exceeds any titles and notes above a table."""
_SAMPLE_LETTERS: Final = 1 << 18
"""Maximum number of characters to sample, so that a file without newlines is not read in full."""


def text_grid(path: Path, known: Callable[[Sequence[GridRow]], int]) -> TableSource:
    """Open a delimited text file as a table, detecting its encoding and column separator.

    Args:
        path: the file to read.
        known: scores how well the column headers in some sample rows are recognised. The separator
            with the highest score is chosen.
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
    """Return whether a comma-separated table was re-saved by a program that expected semicolons.

    Such a spreadsheet program puts each whole line into its first column, and quotes the line if it
    contains quotes.
    """
    if not sample or not _WRAPPED_TITLES.fullmatch(sample[0]):
        return False
    firsts = [row.cell(0) for row in _rows(sample, ";") if not row.is_blank]
    if sum(cell.count(",") > 1 for cell in firsts) * 2 <= len(firsts):
        return False  # just a title above a semicolon-separated table
    return sample[0].rstrip().endswith(";") or any(map(_WRAPPED.fullmatch, sample))


_WRAPPED_TITLES: Final = re.compile(r'(?:[^";]*|"(?:[^"]|"")*");*\s*')
_WRAPPED: Final = re.compile(r'"(?=.*"")(?:[^"]|"")*";*\s*')


def _unwrapped(lines: Iterator[str]) -> Iterator[str]:
    for row in _parted(lines, ";"):
        yield ";".join(row.cells).rstrip(";") + "\n" if isinstance(row, GridRow) else "\n"


def too_many_rows(path: Path, most: int) -> UsageError:
    """Return the error to raise for a file that has more than `most` rows."""
    return UsageError(
        _("{file} has more than {most:,} rows", file=path.name, most=most),
        "split it into smaller files",
    )


def _separator(sample: Sequence[str], known: Callable[[Sequence[GridRow]], int]) -> str:
    """Return the separator that gives the best header score, then the most uniform row width."""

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
