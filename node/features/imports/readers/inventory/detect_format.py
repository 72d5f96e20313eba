"""Detection of the program that wrote an inventory export, and parsing of its items.

A table from no known program is read by a generic reader. This module also unpacks ZIP archives of
export files, and downloads exports from running Grocy and Homebox servers.
"""

from __future__ import annotations

import json
import re
import unicodedata
import zipfile
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import lru_cache, partial
from hashlib import sha256
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec

from passby.node.features.imports.readers.column_headers import TITLES, TOTALS, read_title
from passby.node.features.imports.readers.inventory import (
    grocy,
    homebox,
    inventree,
    snipe_it,
)
from passby.node.features.imports.readers.inventory.export_row import ONE, OpenRow, read_rows
from passby.node.features.imports.readers.inventory.grocy import ENTITIES
from passby.node.features.imports.readers.inventory.tables import (
    ASKED_WITHIN_S,
    EXPORT_FILES_MAX,
    Doubts,
    ExportTable,
    read_tables,
    title_key,
)
from passby.node.features.imports.readers.lot_draft import Reading
from passby.node.features.items.standards.item_draft import (
    BadThing,
    DraftEvent,
    NothingThere,
    ThingDraft,
    ThingNotes,
)
from passby.node.network.http_client import HttpEndpoint, ask_place
from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.html_text import WORD_MAX
from passby.node.parsing.import_files import DAMAGED_ZIP, IMPORT_FILE_MAX
from passby.node.parsing.numbers import shown
from passby.node.parsing.table_loader import folded, tables
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_events import Happened
from passby.protocol.product_description import Product

# The generic reader for inventory tables. It recognises column headers in five languages.

_INVENTORY_HEADERS: Final = tables(__file__)
"""Header phrases for the fields that occur in household inventories but not in shop lists."""
_SHARED_FIELDS: Final = (
    "name", "amount", "unit", "best_before", "gtin", "brand", "category", "photo", "text",
    "currency",
)  # fmt: skip


def _build_ranks() -> dict[str, list[tuple[str, int]]]:
    """Map each known header phrase to its `(field, rank)` candidates.

    The rank is the 0-based position of the phrase in the field's list.
    """
    candidates: dict[str, list[tuple[str, int]]] = {}
    for field, phrases in {
        **_INVENTORY_HEADERS,
        **{field: TITLES[field] for field in _SHARED_FIELDS},
    }.items():
        for rank, phrase in enumerate(phrases.split("|")):
            candidates.setdefault(" ".join(folded(phrase)), []).append((field, rank))
    return candidates


_RANKS: Final = _build_ranks()
_QUALIFIER: Final = re.compile(r"\([^()]*\)|\[[^\[\]]*\]|(?<=\S)\s+(?:in|en)\s+\S{1,4}$")
"""Matches a qualifier in a column header, as in "Price (EUR)" or "Preis in €"."""


@lru_cache(maxsize=1024)
def _fields(title: str) -> tuple[tuple[str, int], ...]:
    """Return the `(field, rank)` candidates for a column header, or () if it is unknown."""
    normalised = unicodedata.normalize("NFKC", title)
    for text in (normalised, _QUALIFIER.sub(" ", normalised)):
        if candidates := _RANKS.get(" ".join(folded(text))):
            return tuple(candidates)
    return ()


def is_known(title: str) -> bool:
    """Return whether the generic inventory reader recognises a column header."""
    return bool(_fields(title))


def _map_columns(table: ExportTable) -> Mapping[str, str]:
    """Map item fields to the headers of their columns, using each column at most once."""
    order = list(_INVENTORY_HEADERS) + list(_SHARED_FIELDS)
    candidates = sorted(
        # "model" comes last, because such a column may be the only source of names.
        (field == "model", rank, order.index(field), index, field)
        for index, title in enumerate(table.columns)
        for field, rank in _fields(title)
    )
    columns: dict[str, str] = {}
    for *__, index, field in candidates:
        title = table.columns[index]
        if field not in columns and title not in columns.values():
            columns[field] = title
    return columns


def read_any_table(
    tables: Sequence[ExportTable], reading: Reading, doubts: Doubts
) -> Iterator[ThingDraft | BadThing]:
    """Yield the items in generic inventory tables, or a `BadThing` for each unusable row.

    Raises:
        UsageError: a table has no name column.
    """
    for table in tables:
        columns = _map_columns(table)
        if "name" not in columns:
            raise UsageError(
                _("{file} has no column that says what the things are called", file=table.name),
                _("call one of them {name}", name='"name"'),
            )
        currency = read_title(columns.get("paid", "")).currency
        yield from read_rows(
            table, reading, doubts, partial(_read_item, columns=columns, currency=currency)
        )


def _read_item(row: OpenRow, columns: Mapping[str, str], currency: str) -> ThingDraft | None:
    def header_of(field: str) -> str:
        return columns.get(field, "")

    name = row.see(header_of("name"))
    if name and all(word in TOTALS for word in folded(name)):
        raise UsageError(_('"{text}" is the sum below the table, and no thing', text=shown(name)))
    amount = _amount(row, header_of("amount"), header_of("unit"))
    if amount is None:
        return None
    bought_ms, opened_ms = row.day_ms(header_of("bought")), row.day_ms(header_of("opened"))
    paid, currency = row.money(
        header_of("paid"), currency=row.take(header_of("currency")) or currency
    )
    opened = DraftEvent(kind=Happened.OPENED, at_ms=opened_ms or row.now_ms)
    text = "\n".join(filter(None, (row.take(header_of("text")), row.take(header_of("notes")))))
    return ThingDraft(
        product=Product(
            name=row.name(header_of("name")),
            unit=amount.unit,
            brand=row.words(WORD_MAX, header_of("brand")),
            model=row.words(WORD_MAX, header_of("model")),
            gtin=row.gtin(header_of("gtin")),
            batch=row.words(WORD_MAX, header_of("batch")),
            serial=row.words(WORD_MAX, header_of("serial")),
            best_before_ms=row.day_ms(header_of("best_before"), is_end=True),
            warranty_until_ms=row.day_ms(header_of("warranty"), is_end=True),
        ),
        amount=amount.value,
        at_ms=bought_ms,
        events=(opened,) if opened_ms is not None or row.says_yes(header_of("opened")) else (),
        notes=ThingNotes(
            place=row.parts(r"[/>]", header_of("place")),
            text=text,
            tags=(*row.parts("[;,]", header_of("category")), *row.parts("[;,]", header_of("tags"))),
            paid_minor=paid or None,
            currency=currency,
            bought_ms=bought_ms,
            bought_at=row.take(header_of("shop")),
            pictures=row.pictures(header_of("photo")),
            fields=row.rest(),
        ),
    )


def _amount(row: OpenRow, column: str, unit: str) -> TypedAmount | None:
    """Return a row's amount: one piece if it is missing or unreadable, None if it is zero."""
    text = row.see(column)
    if not text or (text[0].isdecimal() and not any(map(str.isalpha, text))):
        number = row.count(column)
        return row.amount(number, row.take(unit)) if number else None
    typed = row.typed_amount(column)
    return typed or row.amount(ONE)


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
                    _("{file} has too many files, or too large ones", file=path.name),
                    "pack only the tables of one program",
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
            _("{file} cannot be unpacked: {why}", file=path.name, why=error), "pack it again"
        ) from None
    if not files:
        raise UsageError(_("There is no table in {file}.", file=path.name))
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
    read: Callable[[Sequence[ExportTable], Reading, Doubts], Iterator[ThingDraft | BadThing]]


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
        gone: the number of rows skipped because the item is used up or sold.
        doubts: warnings for the user about cells that could not be parsed. Those cells are saved in
            the item's notes.
    """

    program: str
    form: str
    things: tuple[ThingDraft, ...]
    unread: tuple[BadThing, ...]
    gone: int
    doubts: tuple[str, ...]


def read_things(paths: Sequence[Path], reading: Reading) -> ThingsRead:
    """Parse the items in an inventory export, which may consist of several related files.

    Raises:
        UsageError: a file cannot be read, or the export has no rows.
    """
    tables = [table for path in paths for table in read_tables(path, _is_known)]
    program = next(program for program in _PROGRAMS if program.fits(tables))
    doubts = Doubts()
    results = list(program.read(tables, reading, doubts))
    things = tuple(result for result in results if isinstance(result, ThingDraft))
    unread = tuple(
        result
        for result in results
        if isinstance(result, BadThing) and not isinstance(result, NothingThere)
    )
    if not results:
        raise UsageError("There are no things in it.", "Export them with at least their names.")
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


# Download of an export from a running Grocy or Homebox server.
#
# Requests carry the API key that the user created there, and go only to the address that the user
# entered.
#
# Based on the source code of Grocy v4.6.0 (`grocy.openapi.json`: the key goes in the header
# GROCY-API-KEY) and Homebox v0.26.2 (`routes.go`: `/api/v1/status` needs no key and returns the
# program's name, and other routes need a bearer token).

_HOMEBOX_EXPORT: Final = "/api/v1/entities/export"
"""URL path of Homebox's CSV export."""
_OLD_HOMEBOX_EXPORT: Final = "/api/v1/items/export"
"""URL path of Homebox's CSV export before version 0.26."""


def is_address(text: str) -> bool:
    """Return whether a command-line argument is an HTTP(S) URL rather than a file name."""
    return text.casefold().startswith(("http://", "https://"))


def ask_program(program: HttpEndpoint, key: str) -> tuple[str, bytes]:
    """Download the inventory of a Grocy or Homebox server, and return a file name and content.

    `key` is the user's API key for the server.

    Raises:
        LocalError: the server rejects the key, or does not respond like Grocy or Homebox.
    """
    if _is_homebox(program):
        headers = {"Authorization": f"Bearer {key}"}
        status, data = _get(program, _HOMEBOX_EXPORT, headers)
        if status == _NOT_FOUND:
            status, data = _get(program, _OLD_HOMEBOX_EXPORT, headers)
        return "homebox.csv", _check_response(status, data)
    headers = {"GROCY-API-KEY": key}
    responses: dict[str, Any] = {"config": _get_json(program, "/api/system/config", headers)}
    for entity in ENTITIES:
        responses[entity] = _get_json(program, f"/api/objects/{entity}", headers)
    return "grocy.json", json.dumps(responses).encode()


_NOT_FOUND: Final = 404
_UNAUTHORISED: Final = (401, 403)
_OK: Final = 200


def _is_homebox(program: HttpEndpoint) -> bool:
    """Return whether the server identifies itself as Homebox. Does not send the API key."""
    status, data = _get(program, "/api/v1/status", {})
    try:
        return status == _OK and "Homebox" in str(json.loads(data)["title"])
    except (KeyError, TypeError, ValueError, RecursionError):
        return False


def _get_json(program: HttpEndpoint, path: str, headers: Mapping[str, str]) -> Any:
    data = _check_response(*_get(program, path, headers))
    try:
        return json.loads(data)
    except (ValueError, RecursionError):
        raise LocalError(
            "This is neither Grocy nor Homebox.", "Give the address of its pages."
        ) from None


def _check_response(status: int, data: bytes) -> bytes:
    if status in _UNAUTHORISED:
        raise LocalError(
            "The program refuses this key.",
            "Make one in its settings: an API key that may read everything.",
        )
    if status != _OK:
        raise LocalError(
            _("The program does not answer as Grocy or Homebox do (HTTP {code}).", code=status),
            "Give the address of its pages, and not one that leads on to them.",
        )
    return data


def _get(program: HttpEndpoint, path: str, headers: Mapping[str, str]) -> tuple[int, bytes]:
    return ask_place(program, path, headers, within_s=ASKED_WITHIN_S, most=IMPORT_FILE_MAX)
