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
        leading_cells = [*self.cells[:place], *[""] * (place - len(self.cells))]
        return GridRow(self.line, [*leading_cells, text, *self.cells[place + 1 :]])

    @property
    def is_blank(self) -> bool:
        """Whether every cell of the row is empty or part of a drawn rule such as "---"."""
        for cell in self.cells:
            if cell and not cell.isspace():
                return cell.strip()[0] in _RULE_CHARS and all(map(_RULE_CELL.fullmatch, self.cells))
        return True


def unquoted(cell: str) -> str:
    """Return the text inside a cell of the form `="0012"`, or any other cell unchanged.

    Exports use this form to stop spreadsheet programs from dropping digits.
    """
    return cell[2:-1] if cell[:2] == '="' and cell[-1] == '"' else cell


_RULE_CHARS: Final = "-=_+:–—*`"
_RULE_CELL: Final = re.compile(r"\s*(?:[-=_+:–—*]{2,}|`{3,}\w*)?\s*")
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
_SAMPLE_CHARS: Final = 1 << 18
"""Maximum number of characters to sample, so that a file without newlines is not read in full."""


def text_grid(path: Path, known: Callable[[Sequence[GridRow]], int]) -> TableSource:
    """Open a delimited text file as a table, detecting its encoding and column separator.

    Args:
        path: the file to read.
        known: scores how well the column headers in some sample rows are recognised. The separator
            with the highest score is chosen, unless the file declares one in a first line such as
            "sep=;" or is a re-saved comma-separated table (see `_is_wrapped`).
    """
    with reading_of(path):
        check_size(path)
        encoding = encoding_of(path)
        with path.open(encoding=encoding.codec, errors="surrogateescape", newline="") as file:
            sample = file.read(_SAMPLE_CHARS).splitlines(keepends=True)
    first_line = sample[0].strip() if sample else ""
    declared_separator = (
        first_line[4:] if len(first_line) == 5 and first_line.lower().startswith("sep=") else None
    )
    is_wrapped = _is_wrapped(sample[:_SAMPLE_ROWS])
    separator = (
        "," if is_wrapped else declared_separator or _detect_separator(sample[:_SAMPLE_ROWS], known)
    )

    def rows() -> Iterator[GridRow | BadRow]:
        with path.open(encoding=encoding.codec, errors="surrogateescape", newline="") as file:
            parsed_rows = _parse_rows(_unwrap_lines(file) if is_wrapped else file, separator)
            yield from islice(parsed_rows, 1, None) if declared_separator else parsed_rows

    def lines() -> Iterator[str]:
        with path.open(encoding=encoding.codec, errors="surrogateescape") as file:
            yield from file

    separator_name = _SEPARATORS.get(separator, f'"{separator}"')
    form = _(
        "{letters}, columns separated by {parted}", letters=encoding.name, parted=separator_name
    )
    return TableSource(rows, form, lines=lines, letters=encoding.name)


def _is_wrapped(sample: Sequence[str]) -> bool:
    """Return whether a comma-separated table was re-saved by a program that expected semicolons.

    Such a spreadsheet program puts each whole line into its first column, and quotes the line if it
    contains quotes.
    """
    if not sample or not _WRAPPED_HEADER.fullmatch(sample[0]):
        return False
    first_cells = [row.cell(0) for row in _rows(sample, ";") if not row.is_blank]
    if sum(cell.count(",") > 1 for cell in first_cells) * 2 <= len(first_cells):
        return False  # just a title above a semicolon-separated table
    return sample[0].rstrip().endswith(";") or any(map(_WRAPPED_LINE.fullmatch, sample))


_WRAPPED_HEADER: Final = re.compile(r'(?:[^";]*|"(?:[^"]|"")*");*\s*')
_WRAPPED_LINE: Final = re.compile(r'"(?=.*"")(?:[^"]|"")*";*\s*')


def _unwrap_lines(lines: Iterator[str]) -> Iterator[str]:
    for row in _parse_rows(lines, ";"):
        yield ";".join(row.cells).rstrip(";") + "\n" if isinstance(row, GridRow) else "\n"


def too_many_rows(path: Path, most: int) -> UsageError:
    """Return the error to raise for a file that has more than `most` rows."""
    return UsageError(
        _("{file} has more than {most:,} rows", file=path.name, most=most),
        "split it into smaller files",
    )


def _detect_separator(
    sample: Sequence[str], score_headers: Callable[[Sequence[GridRow]], int]
) -> str:
    """Return the separator that gives the best header score, then the most uniform row width."""

    def score(separator: str) -> tuple[int, float, int]:
        rows = _rows(sample, separator)
        widths = Counter(len(row.cells) for row in rows if not row.is_blank)
        width, count_at_width = max(widths.items(), key=lambda item: item[1], default=(1, 0))
        uniformity = count_at_width / widths.total() if width > 1 else 0.0
        return score_headers(rows), uniformity, sum(len(row.cells) for row in rows)

    return max(_SEPARATORS, key=score)


def _rows(sample: Sequence[str], separator: str) -> list[GridRow]:
    return [row for row in _parse_rows(iter(sample), separator) if isinstance(row, GridRow)]


def _parse_rows(lines: Iterator[str], separator: str) -> Iterator[GridRow | BadRow]:
    reader = csv.reader(lines, delimiter=separator)
    while True:
        line = reader.line_num + 1
        try:
            row = next(reader, None)
        except csv.Error as error:
            yield BadRow(line, f"not a valid table row: {error}", "look for an unclosed quote")
            continue
        if row is None:
            return
        yield GridRow(line, row)
