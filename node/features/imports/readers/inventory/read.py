"""Which program an export is from, and the things in it; a program that runs is asked for one."""

from __future__ import annotations

import json
import zipfile
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from hashlib import sha256
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec

from passby.node.features.imports.readers.draft import Reading
from passby.node.features.imports.readers.inventory import (
    belongings,
    grocy,
    homebox,
    inventree,
    snipe_it,
)
from passby.node.features.imports.readers.inventory.grocy import ENTITIES
from passby.node.features.imports.readers.inventory.tables import (
    ASKED_WITHIN_S,
    EXPORT_FILES_MAX,
    Doubts,
    ExportTable,
    read_tables,
    title_key,
)
from passby.node.features.things.standards.thing_draft import BadThing, NothingThere, ThingDraft
from passby.node.formats.decoding import DAMAGED_ZIP, IMPORT_FILE_MAX
from passby.node.network.web_place import WebPlace, ask_place
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.language import say

# Several files of one export in a .zip, as programs and the command line pack them.

_READ: Final = frozenset({".json", ".csv", ".tsv", ".txt", ".xlsx", ".ods"})
_SHEET: Final = frozenset({"[Content_Types].xml", "content.xml"})
"""Parts that make a packed file a spreadsheet."""


def unpacked_files(path: Path, folder: Path) -> list[Path]:
    """Return the files within `path`, unpacked into `folder`; `path` itself if it holds none."""
    if not zipfile.is_zipfile(path):
        return [path]
    try:
        with zipfile.ZipFile(path) as packed:
            if _SHEET & set(packed.namelist()):
                return [path]
            parts = [
                part
                for part in packed.infolist()
                if Path(part.filename).suffix.casefold() in _READ
                and not Path(part.filename).name.startswith(".")
            ]
            whole = sum(part.file_size for part in parts)
            if len(parts) > EXPORT_FILES_MAX or whole > IMPORT_FILE_MAX:
                raise UsageError(
                    say("{file} has too many files, or too large ones", file=path.name),
                    "pack only the tables of one program",
                )
            found = []
            for number, part in enumerate(parts):
                # Only its last name counts, so that nothing is written elsewhere.
                file = folder / f"{number}" / Path(part.filename).name
                file.parent.mkdir()
                with packed.open(part) as source:
                    file.write_bytes(source.read(IMPORT_FILE_MAX))
                found.append(file)
    except DAMAGED_ZIP as error:
        raise UsageError(
            say("{file} cannot be unpacked: {why}", file=path.name, why=error), "pack it again"
        ) from None
    if not found:
        raise UsageError(say("There is no table in {file}.", file=path.name))
    return found


class Program(NamedTuple):
    """A program that keeps what somebody has, and how its export is read.

    Args:
        name: as people know it; "" for a table of their own.
        fits: tells whether tables are from it.
        read: yields the things in them.
    """

    name: str
    fits: Callable[[Sequence[ExportTable]], bool]
    read: Callable[[Sequence[ExportTable], Reading, Doubts], Iterator[ThingDraft | BadThing]]


_PROGRAMS: Final = (
    Program(homebox.NAME, homebox.fits, homebox.read),
    Program(snipe_it.NAME, snipe_it.fits, snipe_it.read),
    Program(inventree.NAME, inventree.fits, inventree.read),
    Program(grocy.NAME, grocy.fits, grocy.read),
    Program("", lambda _: True, belongings.read),
)
_KNOWN: Final = (homebox.is_known, snipe_it.is_known, inventree.is_known, grocy.is_known)


class ThingsRead(NamedTuple):
    """What an export holds.

    Args:
        program: whose it is; "" for a table of somebody's own.
        form: how it was saved, for people.
        things: in its order.
        unread: rows that cannot be read.
        gone: rows of what is used up or sold.
        doubts: what was not understood, and stands in the notes, for people.
    """

    program: str
    form: str
    things: tuple[ThingDraft, ...]
    unread: tuple[BadThing, ...]
    gone: int
    doubts: tuple[str, ...]


def read_things(paths: Sequence[Path], reading: Reading) -> ThingsRead:
    """Return the things in an export: one file, or several that belong together."""
    tables = [table for path in paths for table in read_tables(path, _is_known)]
    program = next(program for program in _PROGRAMS if program.fits(tables))
    doubts = Doubts()
    found = list(program.read(tables, reading, doubts))
    things = tuple(one for one in found if isinstance(one, ThingDraft))
    unread = tuple(
        one for one in found if isinstance(one, BadThing) and not isinstance(one, NothingThere)
    )
    if not found:
        raise UsageError("There are no things in it.", "Export them with at least their names.")
    return ThingsRead(
        program.name,
        tables[0].form,
        _each_once(things, program.name),
        unread,
        len(found) - len(things) - len(unread),
        doubts.lines(),
    )


def _is_known(title: str) -> bool:
    key = title_key(title)
    return any(known(key) for known in _KNOWN) or belongings.is_known(title)


def _each_once(things: Sequence[ThingDraft], program: str) -> tuple[ThingDraft, ...]:
    """Return things with a source each, by which a second import knows them again."""
    seen: Counter[str] = Counter()
    named = []
    for thing in things:
        product, notes = thing.product, thing.notes
        source = notes.source
        if not source:
            said = "\x1f".join(
                (product.name, product.brand or "", product.model or "", product.serial or "")
            )
            source = f"{program.lower() or 'table'}:{sha256(said.encode()).hexdigest()[:16]}"
        seen[source] += 1
        if seen[source] > 1:
            source = f"{source} ({seen[source]})"
        since = min((event.at_ms for event in thing.events), default=None)
        named.append(
            msgspec.structs.replace(
                thing,
                # What was opened or sold in spring was here by then.
                at_ms=since if thing.at_ms is None else thing.at_ms,
                notes=msgspec.structs.replace(notes, source=source),
            )
        )
    return tuple(named)


# A Grocy or a Homebox that runs gives out what is in it, as it would write it to a file.
#
# It is asked with the key that its owner has made there, and only at the address that was typed.
#
# Read in their code: Grocy v4.6.0 (`grocy.openapi.json`: the key is the header GROCY-API-KEY) and
# Homebox v0.26.2 (`routes.go`: `/api/v1/status` needs no key and says its name; else a bearer
# token).

_EXPORT: Final = "/api/v1/entities/export"
"""Where Homebox gives out its table."""
_FORMER_EXPORT: Final = "/api/v1/items/export"
"""Where it did before version 0.26."""


def is_address(text: str) -> bool:
    """Tell whether what was typed is the address of a program, and no file."""
    return text.casefold().startswith(("http://", "https://"))


def ask_program(program: WebPlace, key: str) -> tuple[str, bytes]:
    """Return everything that is in a program, as a file: its name and its content."""
    if _is_homebox(program):
        headers = {"Authorization": f"Bearer {key}"}
        status, data = _get(program, _EXPORT, headers)
        if status == _MISSING:
            status, data = _get(program, _FORMER_EXPORT, headers)
        return "homebox.csv", _checked(status, data)
    headers = {"GROCY-API-KEY": key}
    answers: dict[str, Any] = {"config": _json(program, "/api/system/config", headers)}
    for entity in ENTITIES:
        answers[entity] = _json(program, f"/api/objects/{entity}", headers)
    return "grocy.json", json.dumps(answers).encode()


_MISSING: Final = 404
_REFUSED: Final = (401, 403)
_OK: Final = 200


def _is_homebox(program: WebPlace) -> bool:
    """Tell whether it says so itself; no key is sent for that."""
    status, data = _get(program, "/api/v1/status", {})
    try:
        return status == _OK and "Homebox" in str(json.loads(data)["title"])
    except (KeyError, TypeError, ValueError, RecursionError):
        return False


def _json(program: WebPlace, path: str, headers: Mapping[str, str]) -> Any:
    data = _checked(*_get(program, path, headers))
    try:
        return json.loads(data)
    except (ValueError, RecursionError):
        raise LocalError(
            "This is neither Grocy nor Homebox.", "Give the address of its pages."
        ) from None


def _checked(status: int, data: bytes) -> bytes:
    if status in _REFUSED:
        raise LocalError(
            "The program refuses this key.",
            "Make one in its settings: an API key that may read everything.",
        )
    if status != _OK:
        raise LocalError(
            say("The program does not answer as Grocy or Homebox do (HTTP {code}).", code=status),
            "Give the address of its pages, and not one that leads on to them.",
        )
    return data


def _get(program: WebPlace, path: str, headers: Mapping[str, str]) -> tuple[int, bytes]:
    return ask_place(program, path, headers, within_s=ASKED_WITHIN_S, most=IMPORT_FILE_MAX)
