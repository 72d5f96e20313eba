"""Detection of the program that wrote an inventory export, and parsing of its items.

An export can be a ZIP archive of several files. A table from no known program is read by
`generic_table`.
"""

from __future__ import annotations

import zipfile
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from hashlib import sha256
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from passby.node.features.imports.readers.inventory import (
    grocy,
    homebox,
    inventree,
    snipe_it,
)
from passby.node.features.imports.readers.inventory.generic_table import is_known, read_any_table
from passby.node.features.imports.readers.inventory.tables import (
    EXPORT_FILES_MAX,
    CellWarnings,
    ExportTable,
    read_tables,
    title_key,
)
from passby.node.features.imports.readers.lot_draft import ReadOptions
from passby.node.features.items.standards.item_draft import (
    NothingThere,
    RejectedRow,
    ThingDraft,
)
from passby.node.parsing.import_file_helpers import DAMAGED_ZIP, IMPORT_FILE_MAX
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

# ZIP archives that hold several files of one export, as created by other programs and by the CLI.

_TABLE_SUFFIXES: Final = frozenset({".json", ".csv", ".tsv", ".txt", ".xlsx", ".ods"})
_SPREADSHEET_MEMBERS: Final = frozenset({"[Content_Types].xml", "content.xml"})
"""Archive members that identify a ZIP file as a spreadsheet (.xlsx or .ods)."""


def unpacked_files(path: Path, folder: Path) -> list[Path]:
    """Extract the table files of a ZIP archive into `folder` and return their paths.

    Returns `[path]` if the file is not a ZIP archive or is a spreadsheet.

    Raises:
        UsageError: the archive is damaged, exceeds the limits or contains no table.
    """
    if not zipfile.is_zipfile(path):
        return [path]
    try:
        with zipfile.ZipFile(path) as archive:
            if _SPREADSHEET_MEMBERS & set(archive.namelist()):
                return [path]
            members = [
                member
                for member in archive.infolist()
                if Path(member.filename).suffix.casefold() in _TABLE_SUFFIXES
                and not Path(member.filename).name.startswith(".")
            ]
            total_bytes = sum(member.file_size for member in members)
            if len(members) > EXPORT_FILES_MAX or total_bytes > IMPORT_FILE_MAX:
                raise UsageError(
                    _("{file} contains too many files, or its files are too large", file=path.name),
                    "include only the tables exported from one app",
                )
            files = []
            for number, member in enumerate(members):
                # Use only the base name, to prevent path traversal out of the folder.
                file = folder / f"{number}" / Path(member.filename).name
                file.parent.mkdir()
                with archive.open(member) as source:
                    file.write_bytes(source.read(IMPORT_FILE_MAX))
                files.append(file)
    except DAMAGED_ZIP as error:
        raise UsageError(
            _("{file} cannot be unpacked: {why}", file=path.name, why=error),
            "create the archive again",
        ) from None
    if not files:
        raise UsageError(_("{file} contains no tables.", file=path.name))
    return files


class Program(NamedTuple):
    """An inventory program whose exports can be imported.

    Args:
        name: the program's display name, or "" for the generic table reader.
        fits: returns whether the given tables were exported by this program.
        read: yields the items in those tables.
    """

    name: str
    fits: Callable[[Sequence[ExportTable]], bool]
    read: Callable[
        [Sequence[ExportTable], ReadOptions, CellWarnings], Iterator[ThingDraft | RejectedRow]
    ]


_PROGRAMS: Final = (
    Program(homebox.NAME, homebox.fits, homebox.read),
    Program(snipe_it.NAME, snipe_it.fits, snipe_it.read),
    Program(inventree.NAME, inventree.fits, inventree.read),
    Program(grocy.NAME, grocy.fits, grocy.read),
    Program("", lambda _: True, read_any_table),
)
_HEADER_CHECKS: Final = (homebox.is_known, snipe_it.is_known, inventree.is_known, grocy.is_known)


class ThingsRead(NamedTuple):
    """The result of parsing an inventory export.

    Args:
        program: the name of the program that wrote the export, or "" for a generic table.
        form: a description of the file format for the user.
        things: the parsed items, in file order.
        unread: the rows that could not be parsed.
        gone: the number of rows skipped because the item is used up, out of stock or deleted.
        doubts: warnings for the user about cells that could not be parsed. Those cells are saved in
            the item's notes.
    """

    program: str
    form: str
    things: tuple[ThingDraft, ...]
    unread: tuple[RejectedRow, ...]
    gone: int
    doubts: tuple[str, ...]


def read_things(paths: Sequence[Path], reading: ReadOptions) -> ThingsRead:
    """Parse the items in an inventory export, which may consist of several related files.

    Raises:
        UsageError: a file cannot be read, or the export has no rows.
    """
    tables = [table for path in paths for table in read_tables(path, _is_known)]
    program = next(program for program in _PROGRAMS if program.fits(tables))
    doubts = CellWarnings()
    results = list(program.read(tables, reading, doubts))
    things = tuple(result for result in results if isinstance(result, ThingDraft))
    unread = tuple(
        result
        for result in results
        if isinstance(result, RejectedRow) and not isinstance(result, NothingThere)
    )
    if not results:
        raise UsageError(
            "The export contains no items.",
            "Export the items again, including at least their names.",
        )
    return ThingsRead(
        program.name,
        tables[0].form,
        _with_unique_sources(things, program.name),
        unread,
        len(results) - len(things) - len(unread),
        doubts.lines(),
    )


def _is_known(title: str) -> bool:
    key = title_key(title)
    return any(recognises(key) for recognises in _HEADER_CHECKS) or is_known(title)


def _with_unique_sources(things: Sequence[ThingDraft], program: str) -> tuple[ThingDraft, ...]:
    """Give each item a unique `source` ID, by which a later import recognises it.

    An item without an acquisition time is also given the time of its earliest event.
    """
    source_counts: Counter[str] = Counter()
    identified = []
    for thing in things:
        product, notes = thing.product, thing.notes
        source = notes.source
        if not source:
            identity = "\x1f".join(
                (product.name, product.brand or "", product.model or "", product.serial or "")
            )
            source = f"{program.lower() or 'table'}:{sha256(identity.encode()).hexdigest()[:16]}"
        source_counts[source] += 1
        if source_counts[source] > 1:
            source = f"{source} ({source_counts[source]})"
        first_event_ms = min((event.at_ms for event in thing.events), default=None)
        identified.append(
            msgspec.structs.replace(
                thing,
                # An item must have been owned by the time it was opened or sold.
                at_ms=first_event_ms if thing.at_ms is None else thing.at_ms,
                notes=msgspec.structs.replace(notes, source=source),
            )
        )
    return tuple(identified)
