"""Reader for .xlsx workbooks that returns cells as text, much as Excel displays them.

The file format is specified in ECMA-376, part 1, section 18. A cell's number format can contain a
currency or a unit such as "kg". The import needs that information, so a library that returns only
raw values is not sufficient.
"""

from __future__ import annotations

import re
import zipfile
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from datetime import date, datetime, timedelta
from pathlib import Path
from typing import Final, NamedTuple, Protocol
from xml.parsers import expat

from passby.node.features.imports.readers.cell_grid import GridRow
from passby.node.parsing.import_file_helpers import DAMAGED_ZIP
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_WORKBOOK_PART: Final = "xl/workbook.xml"
_DATE_FORMATS: Final = frozenset({*range(14, 23), *range(27, 37), *range(45, 48), *range(50, 59)})
"""IDs of Excel's built-in number formats for dates and times."""
# Epochs of serial dates, by `date1904` flag. Naive, because spreadsheets store wall-clock time.
_DAY_ZERO: Final = {"0": datetime(1899, 12, 30), "1": datetime(1904, 1, 1)}  # noqa: DTZ001


class SheetPart(NamedTuple):
    """A visible worksheet: its name, and the path of its XML file in the ZIP archive."""

    name: str
    part: str


class Workbook(NamedTuple):
    """The visible sheets of an .xlsx file and the data that they share.

    `texts` is the shared string table. `styles` holds, for each cell style, whether it displays a
    date and which unit or currency it adds to a number. `zero` is the epoch of serial dates.
    """

    sheets: list[SheetPart]
    texts: list[str]
    styles: list[tuple[bool, str]]
    zero: datetime


_STRINGS_PART: Final = "xl/sharedStrings.xml"
_MANY_TEXTS: Final = 1 << 20
"""Size in bytes from which a shared string table is so slow to read that rows are counted first."""


def has_more_rows(packed: zipfile.ZipFile, most: int) -> bool:
    """Return whether a workbook can be rejected early for having more than `most` rows.

    The shared strings must be read before the first row, which takes seconds for a million strings.
    Counting the rows first avoids that work. Always returns False unless the workbook has a single
    sheet and a large string table.
    """
    parts = [part for part in packed.infolist() if part.filename.startswith("xl/worksheets/sheet")]
    strings_part = next(
        (part for part in packed.infolist() if part.filename == _STRINGS_PART), None
    )
    if len(parts) != 1 or strings_part is None or strings_part.file_size < _MANY_TEXTS:
        return False
    reader = _RowCounter()
    return any(reader.rows > most for _ in parse_part(packed, parts[0].filename, reader))


def read_workbook(packed: zipfile.ZipFile) -> Workbook:
    """Read the sheet list, shared strings, styles and date epoch of an .xlsx archive."""
    book, links, strings, styles = (
        _WorkbookReader(),
        _RelationshipsReader(),
        _SharedStringsReader(),
        _StylesReader(),
    )
    names = set(packed.namelist())
    for part, reader in (
        (_WORKBOOK_PART, book),
        ("xl/_rels/workbook.xml.rels", links),
        (_STRINGS_PART, strings),
        ("xl/styles.xml", styles),
    ):
        if part in names or part == _WORKBOOK_PART:
            for _ in parse_part(packed, part, reader):
                pass
    sheets = [
        SheetPart(name, part)
        for name, link in book.sheets
        if (part := links.parts.get(link, "")) in names
    ]
    return Workbook(sheets, strings.found, styles.found(), book.zero)


def sheet_rows(packed: zipfile.ZipFile, book: Workbook, part: str) -> Iterator[GridRow]:
    """Yield the non-empty rows of the worksheet at the path `part` in the archive."""
    reader = _SheetReader(book)
    for __ in parse_part(packed, part, reader):
        yield from reader.rows
        reader.rows.clear()


class _PartReader:
    """Base class for XML event handlers. Ignores every event by default."""

    def start(self, name: str, said: Mapping[str, str]) -> None:
        """Ignore a start tag."""

    def end(self, name: str) -> None:
        """Ignore an end tag."""

    def text(self, data: str) -> None:
        """Ignore character data."""


class _RowCounter(_PartReader):
    """Counts the worksheet rows that contain at least one value."""

    def __init__(self) -> None:
        self.rows = 0
        self._is_filled = False

    def start(self, name: str, said: Mapping[str, str]) -> None:  # noqa: ARG002 - base signature
        self._is_filled = self._is_filled or name == "v"

    def end(self, name: str) -> None:
        if name == "row":
            self.rows += self._is_filled
            self._is_filled = False


class _WorkbookReader(_PartReader):
    def __init__(self) -> None:
        self.sheets: list[tuple[str, str]] = []
        self.zero = _DAY_ZERO["0"]

    def start(self, name: str, said: Mapping[str, str]) -> None:
        if name == "workbookPr" and said.get("date1904", "0") in ("1", "true"):
            self.zero = _DAY_ZERO["1"]
        if name == "sheet" and said.get("state", "visible") == "visible":
            link = next((value for key, value in said.items() if key.endswith(" id")), "")
            self.sheets.append((said.get("name", ""), link))


class _RelationshipsReader(_PartReader):
    def __init__(self) -> None:
        self.parts: dict[str, str] = {}

    def start(self, name: str, said: Mapping[str, str]) -> None:
        if name == "Relationship":
            target = said.get("Target", "")
            part = target[1:] if target.startswith("/") else f"xl/{target}"
            self.parts[said.get("Id", "")] = part


class _SharedStringsReader(_PartReader):
    """Collects the shared string table, joining rich-text runs and skipping phonetic hints."""

    def __init__(self) -> None:
        self.found: list[str] = []
        self._runs: list[str] = []
        self._in_text = self._in_phonetic = False

    def start(self, name: str, said: Mapping[str, str]) -> None:  # noqa: ARG002 - base signature
        self._in_phonetic = self._in_phonetic or name == "rPh"
        self._in_text = name == "t" and not self._in_phonetic

    def end(self, name: str) -> None:
        self._in_text = False
        if name == "rPh":
            self._in_phonetic = False
        elif name == "si":
            self.found.append("".join(self._runs))
            self._runs.clear()

    def text(self, data: str) -> None:
        if self._in_text:
            self._runs.append(data)


class _StylesReader(_PartReader):
    def __init__(self) -> None:
        self._formats: dict[str, str] = {}
        self._format_ids: list[str] = []
        self._in_cells = False

    def start(self, name: str, said: Mapping[str, str]) -> None:
        if name == "cellXfs":
            self._in_cells = True
        elif name == "numFmt":
            self._formats[said.get("numFmtId", "")] = said.get("formatCode", "")
        elif name == "xf" and self._in_cells:
            self._format_ids.append(said.get("numFmtId", "0"))

    def end(self, name: str) -> None:
        if name == "cellXfs":
            self._in_cells = False

    def found(self) -> list[tuple[bool, str]]:
        """Return `(is_date, unit text)` for each cell style, in the order of the style indexes."""
        return [
            shown_with(self._formats[format_id])
            if format_id in self._formats
            else (format_id.isdecimal() and int(format_id) in _DATE_FORMATS, "")
            for format_id in self._format_ids
        ]


_LITERAL: Final = re.compile(r'"([^"]*)"|\[\$([^\]-]*)[^\]]*\]|\[[^\]]*\]|[_*].|\\(.)|([$€£¥])')


def shown_with(code: str) -> tuple[bool, str]:
    """Return whether an Excel number format displays a date, and its unit or currency text.

    For example, '#,##0.00 "kg"' gives `(False, "kg")`.
    """
    first_section = code.partition(";")[0]
    literal_text = "".join(
        " ".join(filter(None, groups)) for groups in _LITERAL.findall(first_section)
    ).strip()
    placeholders = _LITERAL.sub("", first_section)
    is_date = (
        re.search("[ymdhs]", placeholders, re.IGNORECASE) is not None
        and "eneral" not in placeholders
    )
    return is_date, "" if is_date or not re.search(
        r"[^\W\d_]|[$€£¥]", literal_text
    ) else literal_text


class _SheetReader(_PartReader):
    """XML handler that collects the rows of an .xlsx worksheet.

    A cell without a reference such as "B2" is placed after the previous cell.
    """

    def __init__(self, book: Workbook) -> None:
        self.rows: list[GridRow] = []
        self._book = book
        self._line = 0
        self._row: list[str] = []
        self._column = 0
        self._cell_type = self._style = ""
        self._value: list[str] = []
        self._in_value = self._in_phonetic = False

    def start(self, name: str, said: Mapping[str, str]) -> None:
        if name == "c":
            column_name = said.get("r", "").rstrip("0123456789")
            self._column = _column(column_name) if column_name else len(self._row)
            self._cell_type, self._style = said.get("t", "n"), said.get("s", "")
            self._value.clear()
        elif name == "row":
            number = said.get("r", "")
            self._line = int(number) if number.isdecimal() else self._line + 1
            self._row = []
        elif name == "rPh":
            self._in_phonetic = True
        self._in_value = name in ("v", "t") and not self._in_phonetic

    def end(self, name: str) -> None:
        self._in_value = False
        if name == "rPh":
            self._in_phonetic = False
        elif name == "c" and self._value and self._column < SHEET_COLUMNS_MAX:
            text = self._display_text("".join(self._value))
            self._row += [""] * (self._column - len(self._row))
            self._row[self._column :] = [text]
        elif name == "row" and self._row:
            self.rows.append(GridRow(self._line, self._row))

    def text(self, data: str) -> None:
        if self._in_value:
            self._value.append(data)

    def _display_text(self, value: str) -> str:
        """Convert the raw value of the current cell to text, according to its type and style."""
        match self._cell_type:
            case "s":
                return self._book.texts[int(value)]
            case "b":
                return "yes" if value.strip() == "1" else "no"
            case "n" | "":
                style_index = int(self._style) if self._style.isdecimal() else -1
                styles = self._book.styles
                is_date, unit_text = (
                    styles[style_index] if 0 <= style_index < len(styles) else (False, "")
                )
                zero = self._book.zero
                if is_date and 0 <= float(value) <= (date.max - zero.date()).days:
                    return _format_serial_date(zero, float(value))
                return f"{plain_number(value)} {unit_text}".strip()
            case _:
                return value


def _column(letters: str) -> int:
    """Return the 0-based index of a column name such as "A" or "AB".

    Only the first four letters are read, which is enough to exceed `SHEET_COLUMNS_MAX`.
    """
    index = 0
    for letter in letters[:4]:
        index = index * 26 + ord(letter.upper()) - ord("A") + 1
    return max(index - 1, 0)


def _format_serial_date(zero: datetime, days: float) -> str:
    """Format a serial date (days since `zero`) as an ISO date, with the time if it has one.

    A value below 1 is formatted as a time of day only.
    """
    moment = zero + timedelta(minutes=round(days * 24 * 60))
    if days < 1:
        return f"{moment:%H:%M}"
    return (
        f"{moment:%Y-%m-%d}"
        if not moment.hour and not moment.minute
        else f"{moment:%Y-%m-%dT%H:%M}"
    )


# Incremental, size-limited parsing of the XML files in a spreadsheet's ZIP archive.

SHEET_XML_MAX: Final = 512 * 1024 * 1024
"""Maximum total size in bytes of a spreadsheet's unpacked XML, as a guard against ZIP bombs.

A sheet of 100,000 rows takes about 50 MB.
"""
SHEET_CELLS_MAX: Final = 5_000_000
"""Maximum number of cells read from one sheet, all of which are held in memory.

Empty cells count only if they come before the last filled cell of their row.
"""
SHEET_COLUMNS_MAX: Final = 512
"""Maximum number of columns read from a spreadsheet.

Shop exports have up to 100. Without a limit, one cell far to the right would create a huge row.
"""

_CHUNK: Final = 1 << 18
"""Number of bytes of XML to parse before the rows collected so far are passed on."""


class XmlReader(Protocol):
    """A SAX-style handler of XML events. Element names are passed without their namespace."""

    def start(self, name: str, said: Mapping[str, str]) -> None:
        """Handle the start tag `name`, whose attributes are in `said`."""

    def end(self, name: str) -> None:
        """Handle the end tag `name`."""

    def text(self, data: str) -> None:
        """Handle a chunk of character data."""


@contextmanager
def unpacked(path: Path) -> Iterator[zipfile.ZipFile]:
    """Open a spreadsheet file as a ZIP archive, for the duration of the `with` block.

    Raises:
        UsageError: the XML unpacks to more than `SHEET_XML_MAX` bytes, or the archive or its XML
            turns out to be damaged, including inside the block.
    """
    try:
        with zipfile.ZipFile(path) as packed:
            if sum(part.file_size for part in packed.infolist() if _is_xml(part)) > SHEET_XML_MAX:
                raise UsageError(
                    _(
                        "{file} unpacks to more than {most:,} bytes",
                        file=path.name,
                        most=SHEET_XML_MAX,
                    ),
                    "save just the table as CSV",
                )
            yield packed
    except (*DAMAGED_ZIP, expat.ExpatError) as error:
        raise UsageError(
            _("{file} is not a readable spreadsheet: {why}", file=path.name, why=error),
            "open the file, remove any password, and save it again or export it as CSV",
        ) from None


def _is_xml(part: zipfile.ZipInfo) -> bool:
    return part.filename.endswith((".xml", ".rels"))


def parse_part(packed: zipfile.ZipFile, name: str, reader: XmlReader) -> Iterator[None]:
    """Feed the archive's XML file `name` to `reader`, yielding after each chunk is parsed."""
    parser = expat.ParserCreate(namespace_separator=" ")
    parser.buffer_text = True

    def start(qualified_name: str, said: Mapping[str, str]) -> None:
        reader.start(qualified_name.rpartition(" ")[2], said)

    def refuse(*_: object) -> None:
        raise ValueError("it defines its own entities")

    parser.StartElementHandler = start
    parser.EndElementHandler = _without_namespace(reader.end)
    parser.CharacterDataHandler = reader.text
    # Reject DTDs: a few lines of entity definitions can expand to gigabytes.
    parser.StartDoctypeDeclHandler = refuse
    with packed.open(name) as file:
        for chunk in iter(lambda: file.read(_CHUNK), b""):
            parser.Parse(chunk, False)  # noqa: FBT003 - expat takes no keyword arguments
            yield
        parser.Parse(b"", True)  # noqa: FBT003 - expat takes no keyword arguments
        yield


def _without_namespace(handler: Callable[[str], None]) -> Callable[[str], None]:
    return lambda qualified_name: handler(qualified_name.rpartition(" ")[2])


def plain_number(text: str) -> str:
    """Format a spreadsheet's raw number so that it is unambiguous in every locale.

    Rounds to 15 significant digits, because spreadsheets store 0.1 + 0.2 as 0.30000000000000004. A
    number with exactly three decimals gets a trailing zero, so that its decimal point cannot be
    mistaken for a thousands separator.
    """
    value = float(text)
    if not abs(value) < _EXACT_LIMIT:
        return text
    formatted = f"{value:.15g}"
    if "e" in formatted:
        formatted = f"{value:.15f}".rstrip("0").rstrip(".")
    return f"{formatted}0" if formatted[-4:-3] == "." else formatted


_EXACT_LIMIT: Final = 1e17
"""Magnitude from which a spreadsheet number is left as written, because its digits are inexact."""
