"""Reading .xlsx: the cells of its sheets, as people see them there.

The parts of the file are those of ECMA-376, part 1, section 18. A number format may hold what the
number is about: a currency, "kg". That belongs to the cell, so no reader of bare values will do.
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
from passby.node.parsing.charset import DAMAGED_ZIP
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_MAIN: Final = "xl/workbook.xml"
_DATE_FORMATS: Final = frozenset({*range(14, 23), *range(27, 37), *range(45, 48), *range(50, 59)})
"""Numbers of built-in formats for dates and times."""
_DAY_ZERO: Final = {"0": datetime(1899, 12, 30), "1": datetime(1904, 1, 1)}  # noqa: DTZ001 - wall clock


class SheetPart(NamedTuple):
    """A sheet that can be seen: its name, and the part of the file that holds it."""

    name: str
    part: str


class Workbook(NamedTuple):
    """What the sheets of a file share: texts, and how numbers are shown."""

    sheets: list[SheetPart]
    texts: list[str]
    styles: list[tuple[bool, str]]
    zero: datetime


_TEXTS_PART: Final = "xl/sharedStrings.xml"
_MANY_TEXTS: Final = 1 << 20
"""Bytes of texts that take so long to read that the rows are counted before."""


def has_more_rows(packed: zipfile.ZipFile, most: int) -> bool:
    """Tell whether the only sheet of a file with many texts has more than `most` rows.

    The texts of all sheets must be read before the first row, which takes seconds for a million.
    """
    parts = [part for part in packed.infolist() if part.filename.startswith("xl/worksheets/sheet")]
    texts = next((part for part in packed.infolist() if part.filename == _TEXTS_PART), None)
    if len(parts) != 1 or texts is None or texts.file_size < _MANY_TEXTS:
        return False
    reader = _Counter()
    return any(reader.rows > most for _ in parse_part(packed, parts[0].filename, reader))


def read_workbook(packed: zipfile.ZipFile) -> Workbook:
    """Return what the sheets share, and where they are."""
    book, links, texts, styles = _BookPart(), _Links(), _Texts(), _Styles()
    names = set(packed.namelist())
    for part, reader in (
        (_MAIN, book),
        ("xl/_rels/workbook.xml.rels", links),
        (_TEXTS_PART, texts),
        ("xl/styles.xml", styles),
    ):
        if part in names or part == _MAIN:
            for _ in parse_part(packed, part, reader):
                pass
    sheets = [
        SheetPart(name, part)
        for name, link in book.sheets
        if (part := links.parts.get(link, "")) in names
    ]
    return Workbook(sheets, texts.found, styles.found(), book.zero)


def sheet_rows(packed: zipfile.ZipFile, book: Workbook, part: str) -> Iterator[GridRow]:
    """Return the rows of a sheet that hold anything."""
    reader = _Cells(book)
    for __ in parse_part(packed, part, reader):
        yield from reader.rows
        reader.rows.clear()


class _PartReader:
    """Hears of tags, and passes over what it does not want."""

    def start(self, name: str, said: Mapping[str, str]) -> None:
        """Take nothing."""

    def end(self, name: str) -> None:
        """Take nothing."""

    def text(self, data: str) -> None:
        """Take nothing."""


class _Counter(_PartReader):
    """Counts the rows that hold a value."""

    def __init__(self) -> None:
        self.rows = 0
        self._is_filled = False

    def start(self, name: str, said: Mapping[str, str]) -> None:  # noqa: ARG002 - as all readers
        self._is_filled = self._is_filled or name == "v"

    def end(self, name: str) -> None:
        if name == "row":
            self.rows += self._is_filled
            self._is_filled = False


class _BookPart(_PartReader):
    def __init__(self) -> None:
        self.sheets: list[tuple[str, str]] = []
        self.zero = _DAY_ZERO["0"]

    def start(self, name: str, said: Mapping[str, str]) -> None:
        if name == "workbookPr" and said.get("date1904", "0") in ("1", "true"):
            self.zero = _DAY_ZERO["1"]
        if name == "sheet" and said.get("state", "visible") == "visible":
            link = next((value for key, value in said.items() if key.endswith(" id")), "")
            self.sheets.append((said.get("name", ""), link))


class _Links(_PartReader):
    def __init__(self) -> None:
        self.parts: dict[str, str] = {}

    def start(self, name: str, said: Mapping[str, str]) -> None:
        if name == "Relationship":
            target = said.get("Target", "")
            part = target[1:] if target.startswith("/") else f"xl/{target}"
            self.parts[said.get("Id", "")] = part


class _Texts(_PartReader):
    """Shared texts; a text may come in runs, and with a reading aid that is no part of it."""

    def __init__(self) -> None:
        self.found: list[str] = []
        self._runs: list[str] = []
        self._in_text = self._in_aid = False

    def start(self, name: str, said: Mapping[str, str]) -> None:  # noqa: ARG002 - as all readers
        self._in_aid = self._in_aid or name == "rPh"
        self._in_text = name == "t" and not self._in_aid

    def end(self, name: str) -> None:
        self._in_text = False
        if name == "rPh":
            self._in_aid = False
        elif name == "si":
            self.found.append("".join(self._runs))
            self._runs.clear()

    def text(self, data: str) -> None:
        if self._in_text:
            self._runs.append(data)


class _Styles(_PartReader):
    def __init__(self) -> None:
        self._formats: dict[str, str] = {}
        self._used: list[str] = []
        self._in_cells = False

    def start(self, name: str, said: Mapping[str, str]) -> None:
        if name == "cellXfs":
            self._in_cells = True
        elif name == "numFmt":
            self._formats[said.get("numFmtId", "")] = said.get("formatCode", "")
        elif name == "xf" and self._in_cells:
            self._used.append(said.get("numFmtId", "0"))

    def end(self, name: str) -> None:
        if name == "cellXfs":
            self._in_cells = False

    def found(self) -> list[tuple[bool, str]]:
        """Return for each style whether it shows dates, and the words it puts behind numbers."""
        return [
            shown_with(self._formats[number])
            if number in self._formats
            else (number.isdecimal() and int(number) in _DATE_FORMATS, "")
            for number in self._used
        ]


_LITERAL: Final = re.compile(r'"([^"]*)"|\[\$([^\]-]*)[^\]]*\]|\[[^\]]*\]|[_*].|\\(.)|([$€£¥])')


def shown_with(code: str) -> tuple[bool, str]:
    """Return whether a number format shows dates, and its words: '#,##0.00 "kg"' has kg."""
    first = code.partition(";")[0]
    said = "".join(" ".join(filter(None, found)) for found in _LITERAL.findall(first)).strip()
    plain = _LITERAL.sub("", first)
    is_date = re.search("[ymdhs]", plain, re.IGNORECASE) is not None and "eneral" not in plain
    return is_date, "" if is_date or not re.search(r"[^\W\d_]|[$€£¥]", said) else said


class _Cells(_PartReader):
    """Collects rows; a cell says where it stands, or follows the one before."""

    def __init__(self, book: Workbook) -> None:
        self.rows: list[GridRow] = []
        self._book = book
        self._line = 0
        self._row: list[str] = []
        self._column = 0
        self._kind = self._style = ""
        self._value: list[str] = []
        self._in_value = self._in_aid = False

    def start(self, name: str, said: Mapping[str, str]) -> None:
        if name == "c":
            place = said.get("r", "").rstrip("0123456789")
            self._column = _column(place) if place else len(self._row)
            self._kind, self._style = said.get("t", "n"), said.get("s", "")
            self._value.clear()
        elif name == "row":
            number = said.get("r", "")
            self._line = int(number) if number.isdecimal() else self._line + 1
            self._row = []
        elif name == "rPh":
            self._in_aid = True
        self._in_value = name in ("v", "t") and not self._in_aid

    def end(self, name: str) -> None:
        self._in_value = False
        if name == "rPh":
            self._in_aid = False
        elif name == "c" and self._value and self._column < SHEET_COLUMNS_MAX:
            text = self._text("".join(self._value))
            self._row += [""] * (self._column - len(self._row))
            self._row[self._column :] = [text]
        elif name == "row" and self._row:
            self.rows.append(GridRow(self._line, self._row))

    def text(self, data: str) -> None:
        if self._in_value:
            self._value.append(data)

    def _text(self, value: str) -> str:
        """Return a cell as people see it."""
        match self._kind:
            case "s":
                return self._book.texts[int(value)]
            case "b":
                return "yes" if value.strip() == "1" else "no"
            case "n" | "":
                number = int(self._style) if self._style.isdecimal() else -1
                styles = self._book.styles
                is_date, said = styles[number] if 0 <= number < len(styles) else (False, "")
                zero = self._book.zero
                if is_date and 0 <= float(value) <= (date.max - zero.date()).days:
                    return _moment(zero, float(value))
                return f"{plain_number(value)} {said}".strip()
            case _:
                return value


def _column(letters: str) -> int:
    """Return the index of column "A", "AB"; what is too far right is beyond the bound."""
    index = 0
    for letter in letters[:4]:
        index = index * 26 + ord(letter.upper()) - ord("A") + 1
    return max(index - 1, 0)


def _moment(zero: datetime, days: float) -> str:
    """Return so many days after `zero` as a date, with the hour where there is one."""
    at = zero + timedelta(minutes=round(days * 24 * 60))
    if days < 1:
        return f"{at:%H:%M}"
    return f"{at:%Y-%m-%d}" if not at.hour and not at.minute else f"{at:%Y-%m-%dT%H:%M}"


# The XML within a spreadsheet: a packed file, read piece by piece and within bounds.

SHEET_XML_MAX: Final = 512 * 1024 * 1024
"""Bytes of a spreadsheet when unpacked: 100,000 rows take 50 MB. Few bytes can unpack to many."""
SHEET_CELLS_MAX: Final = 5_000_000
"""Filled cells of a spreadsheet, which are held in memory while it is read."""
SHEET_COLUMNS_MAX: Final = 512
"""Columns of a spreadsheet; shops export up to 100. One cell far to the right makes a wide row."""

_CHUNK: Final = 1 << 18
"""Bytes that are parsed before their rows are handed on."""


class XmlReader(Protocol):
    """Who hears of each tag and text; names come without their namespace."""

    def start(self, name: str, said: Mapping[str, str]) -> None:
        """Take the start of a tag, and its attributes."""

    def end(self, name: str) -> None:
        """Take the end of a tag."""

    def text(self, data: str) -> None:
        """Take a piece of text."""


@contextmanager
def unpacked(path: Path) -> Iterator[zipfile.ZipFile]:
    """Open a packed spreadsheet."""
    try:
        with zipfile.ZipFile(path) as packed:
            if sum(part.file_size for part in packed.infolist() if _is_xml(part)) > SHEET_XML_MAX:
                raise UsageError(
                    _(
                        "{file} unpacks to more than {most:,} bytes",
                        file=path.name,
                        most=SHEET_XML_MAX,
                    ),
                    "save only the table, as CSV",
                )
            yield packed
    except (*DAMAGED_ZIP, expat.ExpatError) as error:
        raise UsageError(
            _("{file} is no spreadsheet that can be read: {why}", file=path.name, why=error),
            "open it, take away its password if it has one, and save it again, or as CSV",
        ) from None


def _is_xml(part: zipfile.ZipInfo) -> bool:
    return part.filename.endswith((".xml", ".rels"))


def parse_part(packed: zipfile.ZipFile, name: str, reader: XmlReader) -> Iterator[None]:
    """Have `reader` hear of the part `name`; pause after each piece."""
    parser = expat.ParserCreate(namespace_separator=" ")
    parser.buffer_text = True

    def start(full: str, said: Mapping[str, str]) -> None:
        reader.start(full.rpartition(" ")[2], said)

    def refuse(*_: object) -> None:
        raise ValueError("it defines its own entities")

    parser.StartElementHandler = start
    parser.EndElementHandler = _short(reader.end)
    parser.CharacterDataHandler = reader.text
    # A few lines of entities can grow to gigabytes.
    parser.StartDoctypeDeclHandler = refuse
    with packed.open(name) as file:
        for chunk in iter(lambda: file.read(_CHUNK), b""):
            parser.Parse(chunk, False)  # noqa: FBT003 - expat takes no name for it
            yield
        parser.Parse(b"", True)  # noqa: FBT003 - expat takes no name for it
        yield


def _short(take: Callable[[str], None]) -> Callable[[str], None]:
    return lambda full: take(full.rpartition(" ")[2])


def plain_number(text: str) -> str:
    """Return a number of a spreadsheet in digits that have one meaning in every country.

    It keeps 0.1 + 0.2 as 0.30000000000000004, and 1.5 may not look like 1.500.
    """
    value = float(text)
    if not abs(value) < _LARGEST:
        return text
    found = f"{value:.15g}"
    if "e" in found:
        found = f"{value:.15f}".rstrip("0").rstrip(".")
    return f"{found}0" if found[-4:-3] == "." else found


_LARGEST: Final = 1e17
"""Beyond this no digit of a spreadsheet's number is sure."""
