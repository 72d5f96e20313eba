"""Writes an export of all the user's data as files that are readable without passby.

    index.html        the start page
    everything.txt    all records as plain text
    pages/            all records as HTML, COPY_PAGE_MAX per page
    receipts/         an HTML receipt for each completed trade
    tables/           a CSV file for each kind of record, and the photos that they reference
    data/             a JSON file for each kind of record, with all fields

Records are written as they arrive, so at most one page of each kind is held in memory.
"""

from __future__ import annotations

import csv
import json
import os
import re
import shutil
import tempfile
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from datetime import datetime, tzinfo
from pathlib import Path
from types import TracebackType
from typing import IO, Any, Final, Self

import click

from passby.node.api import admin_endpoints
from passby.node.cli import formatting
from passby.node.cli.file_arguments import writing
from passby.node.cli.framework import Session, clean, command_hooks
from passby.node.features.audit.report_templates import template
from passby.node.features.data_export.record_text import (
    COLUMNS,
    KINDS,
    CopyEntry,
    ExportFormatter,
    pictures_of,
)
from passby.node.features.data_export.trade_receipt import receipt
from passby.node.home.atomic_files import place_to_write
from passby.node.home.shell_quoting import shell_path
from passby.node.parsing.csv_escaping import cell, text_cell
from passby.node.parsing.lot_row_export import photo_name
from passby.node.parsing.times import local_zone
from passby.node.parsing.typed_text import escape_undecodable
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _

COPY_PAGE_MAX: Final = 200
"""Maximum number of records on one HTML page of a data export.

Small enough to scroll on a phone and to search in a browser.
"""
_TEXT_COLUMNS: Final = frozenset({"thing", "brand"})
LEFT_OUT: Final = (
    "This export doesn't include your recovery phrase, keys or pickup codes. It does include"
    " your messages, with any addresses and bank details in them, so keep it private."
)


def write_everything(session: Session, target: Path | None) -> None:
    """Export all of the user's data to a new directory or zip file.

    The export is atomic: it appears complete or not at all.

    Args:
        session: the CLI session, connected to the node to export from.
        target: the directory or .zip file to create. None creates a directory named after today's
            date in the data directory.
    """
    path = _export_path(session, target)
    with writing(path):
        path = place_to_write(path)
    is_zip = path.suffix.lower() == ".zip"
    if path.exists() and (is_zip or not path.is_dir() or any(path.iterdir())):
        raise UsageError(
            _("{path} already exists.", path=path),
            "Specify a new folder or a new .zip file.",
        )
    user_name = admin_endpoints.get_identity(session)["name"]
    formatter = _formatter(local_zone(), formatting.now_ms())
    with writing(path), _staging_dir(path) as folder:
        with ExportWriter(folder, formatter, user_name, formatting.now_ms()) as files:
            for line in session.client.lines("/v1/everything"):
                parsed = json.loads(line)
                files.add(parsed["kind"], parsed["record"])
        _add_photos(session, folder / "tables", "/v1/pictures", files.pictures)
        _add_photos(session, folder / "tables", "/v1/chat-photos", files.chat_photos)
        if is_zip:
            _write_zip(folder, path)
        else:
            folder.replace(path)
    result: dict[str, Any] = {"path": str(path), "counts": dict(files.counts)}
    start_hint = _("To view the export, open index.html in {path}", path=path)
    session.out(result, lambda: [start_hint, _(LEFT_OUT)])


def _formatter(zone: tzinfo, now_ms: int) -> ExportFormatter:
    describe_event = next(command_hooks("everything"), lambda event, _unit: str(event["kind"]))
    return ExportFormatter(zone=zone, event=describe_event, now_ms=now_ms)


def _add_photos(session: Session, tables: Path, route: str, pictures: Iterable[str]) -> None:
    """Save the photos that the tables reference, skipping any that the node no longer has."""
    for picture in pictures:
        file = tables / photo_name(picture)
        with suppress(RefusedError):
            photo = session.client.content(f"{route}/{picture}")
            file.parent.mkdir(exist_ok=True)
            file.write_bytes(photo)


def _export_path(session: Session, target: Path | None) -> Path:
    """Return the path to export to, asking before it writes into the working directory."""
    name = f"passby-{datetime.now(local_zone()):%Y-%m-%d}"
    if target is None:
        candidates = (
            session.path / f"{name}{suffix}" for suffix in ("", *(f"-{n}" for n in range(2, 100)))
        )
        return next(
            (candidate for candidate in candidates if not candidate.exists()), session.path / name
        )
    if target.is_dir() and target.resolve() == Path.cwd() and target.resolve() != session.path:
        path_in_cwd = Path.cwd() / name
        question = _("Save the export in the current folder as {path}?", path=path_in_cwd)
        if not session.can_ask:
            raise UsageError(
                question, session.line(f"listing export everything {shell_path(path_in_cwd)}")
            )
        click.confirm(question, abort=True)
        return path_in_cwd
    return target


@contextmanager
def _staging_dir(path: Path) -> Iterator[Path]:
    """Yield a private temporary directory next to `path`, and clean it up afterwards."""
    path.parent.mkdir(parents=True, exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix=f".{path.name}.", dir=path.parent))
    try:
        yield folder
    finally:
        shutil.rmtree(folder, ignore_errors=True)


def _write_zip(folder: Path, path: Path) -> None:
    """Zip the files in `folder` to `path`, readable only by the owner."""
    from zipfile import ZIP_DEFLATED, ZipFile

    zip_path = folder / "packed.zip"
    files = sorted(file for file in folder.rglob("*") if file.is_file())
    with (
        os.fdopen(os.open(zip_path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as out,
        ZipFile(out, "w", ZIP_DEFLATED) as archive,
    ):
        for file in files:
            archive.write(
                file,
                Path(escape_undecodable(path.stem).replace("\\", "_")) / file.relative_to(folder),
            )
    zip_path.replace(path)


class ExportWriter:
    """Context manager that writes exported records to a directory, and the index on exit."""

    def __init__(self, folder: Path, words: ExportFormatter, whose: str, now_ms: int) -> None:
        self._folder = folder
        self._formatter = words
        self._now_ms = now_ms
        self._intro = _(
            "All passby data for {name}, as of {time}. Time zone: {zone}.",
            name=whose,
            time=words.moment(now_ms),
            zone=words.zone,
        )
        self._open = ExitStack()
        self._tables: dict[str, Any] = {}
        self._data: dict[str, IO[str]] = {}
        self._pages: dict[str, list[CopyEntry]] = {kind: [] for kind in KINDS}
        self._page_counts: Counter[str] = Counter()
        self._text_section = ""
        self.counts: Counter[str] = Counter()
        """Number of records written so far, by kind."""
        self.pictures: set[str] = set()
        """References to the photos of the exported items and open offers."""
        self.chat_photos: set[str] = set()
        """Ids of the photos of the exported messages."""

    def __enter__(self) -> Self:
        with self._open as stack:
            self._make()
            self._open = stack.pop_all()
        return self

    def _make(self) -> None:
        for name in ("pages", "receipts", "tables", "data"):
            (self._folder / name).mkdir()
        self._text = self._file("everything.txt")
        self._text.write(f"{clean(self._intro)}\n\n{LEFT_OUT}\n")
        for kind, columns in COLUMNS.items():
            # The byte order mark makes spreadsheets read the file as UTF-8.
            table = self._tables[kind] = csv.writer(
                self._file(f"tables/{kind}.csv", "utf-8-sig"), quoting=csv.QUOTE_ALL
            )
            table.writerow(columns)
        for kind in KINDS:
            self._data[kind] = self._file(f"data/{kind}.json")
            self._data[kind].write("[")

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        """Finish the files and write the index unless an error occurred. Always close the files."""
        with self._open:
            if error is not None:
                return
            for name, data in self._data.items():
                data.write("\n]\n")
                self._write_page(name, is_last=True)
            index = template("report_copy_index.html").render(
                about=self._intro, counts=self.counts, kinds=KINDS, left_out=LEFT_OUT
            )
            self._write("index.html", index)

    def _file(self, name: str, encoding: str = "utf-8") -> IO[str]:
        path = self._folder / name
        return self._open.enter_context(path.open("x", encoding=encoding, newline=""))

    def _write(self, name: str, page: str) -> None:
        (self._folder / name).write_text(page, encoding="utf-8")

    def add(self, kind: str, record: dict[str, Any]) -> None:
        """Write one record in all formats, including a trade's receipt and payments.

        A record of an unknown `kind` is ignored.
        """
        if kind == "collections":
            (self._folder / "data" / kind).mkdir(exist_ok=True)
            text = json.dumps(record, ensure_ascii=False, indent=2)
            self._write(f"data/{kind}/{Path(record['name']).name}.json", text)
        if kind not in KINDS:
            return  # a newer node may export more kinds
        rows = list(self._formatter.rows(kind, record))
        for table, row in rows:
            self._tables[table].writerow(
                (text_cell if column in _TEXT_COLUMNS else _number_cell)(value)
                for column, value in row.items()
            )
            if row.get("photo") and kind == "messages":
                self.chat_photos.add(record["photo"])
            elif row.get("photo") and row.get("state") != "closed":
                self.pictures.update(pictures_of(record))
        entry = self._formatter.entry(kind, record, rows[0][1])
        self._add(kind, record, entry)
        self._add_text(kind, entry)
        if entry.receipt:
            trade: Any = record  # a `TradeJson` without its secret and short-lived fields
            page = receipt(trade, self._now_ms, zone=self._formatter.zone)
            self._write(f"receipts/{entry.receipt[:16]}.html", page)
        deals = [row for table, row in rows if table == "money"] if kind == "trades" else []
        for deal, row in zip(record.get("deals", ()), deals, strict=True):
            self._add("money", deal, self._formatter.entry("money", deal, row))

    def _add(self, kind: str, record: dict[str, Any], entry: CopyEntry) -> None:
        """Append a record to its JSON file and buffer it for the next HTML page."""
        self._data[kind].write(",\n" if self.counts[kind] else "\n")
        self._data[kind].write(json.dumps(record, ensure_ascii=False))
        self.counts[kind] += 1
        if len(self._pages[kind]) == COPY_PAGE_MAX:
            self._write_page(kind, is_last=False)
        self._pages[kind].append(entry)

    def _add_text(self, kind: str, entry: CopyEntry) -> None:
        write = self._text.write
        if kind != self._text_section:
            self._text_section = kind
            write(f"\n\n{KINDS[kind].upper()}\n")
        write(f"\n{_indent_text(entry.title)}\n")
        for label, value in entry.facts.items():
            if value:
                write(f"  {label}: {_indent_text(value)}\n")
        for heading, lines in entry.lists:
            write(f"  {heading}:\n")
            for line in lines:
                write(f"    - {_indent_text(line)}\n")

    def _write_page(self, kind: str, *, is_last: bool) -> None:
        entries, self._pages[kind] = self._pages[kind], []
        if not entries:
            return
        self._page_counts[kind] += 1
        number = self._page_counts[kind]
        page = template("report_copy_page.html").render(
            entries=entries, is_last=is_last, kind=kind, number=number, title=KINDS[kind]
        )
        self._write(f"pages/{kind}-{number}.html", page)


def _indent_text(text: str) -> str:
    """Sanitise multi-line text and indent its continuation lines."""
    return "\n      ".join(clean(line) for line in text.splitlines())


def _number_cell(value: object) -> str:
    """Format a cell like `cell`, but leave a refund's negative sum a number."""
    return str(value) if re.fullmatch(r"-[0-9]+(\.[0-9]+)?", str(value)) else cell(value)
