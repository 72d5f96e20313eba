"""Polling of the watched folder, to keep listings in sync with the stock files in it."""

from __future__ import annotations

import logging
import os
from collections import Counter
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast
from urllib.parse import unquote_to_bytes

import trio

from passby.geo.cells import parse_place
from passby.node.features.imports.limits import STOCK_ROWS_MAX
from passby.node.features.imports.listing_sync import StockFiles
from passby.node.home.config import Config
from passby.node.market.limits import LISTED_FOR_S
from passby.node.parsing.amounts import Measure
from passby.node.parsing.times import local_zone
from passby.node.parsing.typed_text import escape_undecodable, is_undecodable
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node import _wakeups

    # The readers take 3 MiB, and most nodes never read a file, so they are imported on first use.
    from passby.node.features.imports.readers import BadRow

STOCK_FILES_MAX: Final = 64
"""Maximum number of files read from the watched folder. A shop typically has one."""
STOCK_LOOK_S: Final = 5
"""Seconds between polls of the watched folder. A file is read once two polls find it unchanged."""
STOCK_AGAIN_S: Final = 3600
"""Seconds after which an unchanged file is imported again, to republish expired listings."""
DAY_MS: Final = 24 * 3_600_000
SUFFIXES: Final = frozenset({".csv", ".tsv", ".xlsx", ".ods", ".json", ".jsonld", ".xml"})
log = logging.getLogger(__name__)


class FileStamp(NamedTuple):
    """A file's modification time and size, used to detect changes."""

    changed_ns: int
    size: int


class FileRows(NamedTuple):
    """The parsed contents of a stock file.

    Args:
        rows: pairs of a row key and a listing in the JSON format of the local API.
        bad: the rows that could not be parsed.
        still: the keys that the bad rows may have had in earlier imports. Their listings are not
            closed.
        whole: whether the possible keys of every bad row are known, so that the listings of missing
            rows can safely be closed.
        photos: the names of each row's photo files, by row key.
        doubt: a warning if the file does not look like a list of goods, or else "".
    """

    rows: list[tuple[str, dict[str, Any]]]
    bad: list[BadRow]
    still: list[str]
    whole: bool
    photos: dict[str, tuple[str, ...]]
    doubt: str = ""


class WatchedFolders:
    """A background task that keeps listings in sync with the files in the watched folder.

    A file is read only after two polls have found it unchanged, so that it is not read while being
    written. If a row becomes unreadable, its existing listing stays open. If that listing cannot be
    identified, for example after an unclosed quote, no listing is closed for being missing from the
    file. A file that does not look like a list of goods is not published until the user has
    imported it manually.

    Args:
        config: returns the current settings, including the folder. Called on every poll.
        stock: publishes and tracks the rows.
        clock: returns the time in Unix milliseconds.
        cell_of: resolves a place name to an H3 cell.
        take_photo: stores a photo and returns the ID by which an offer refers to it.
        tell_waiting: called with the path and the warning when a file is withheld because it does
            not look like a list of goods.
    """

    def __init__(
        self,
        config: Callable[[], Config],
        stock: StockFiles,
        clock: Callable[[], int],
        cell_of: Callable[[str], int] = parse_place,
        take_photo: Callable[[bytes], Awaitable[bytes]] | None = None,
        tell_waiting: Callable[[Path, str], None] = lambda _file, _doubt: None,
    ) -> None:
        self._on_withheld = tell_waiting
        self._store_photo = take_photo
        self._cell_of = cell_of
        self._config = config
        self._stock = stock
        self._clock = clock
        self._last_stamps: dict[Path, FileStamp] = {}
        self._imported: dict[Path, tuple[FileStamp, int]] = {}
        self._settings_changed: _wakeups.Wakeup | None = None
        """If the owner reports changes of the settings, nothing is polled without a folder."""

    async def run(self) -> None:
        """Poll the watched folder every `STOCK_LOOK_S` seconds until cancelled."""
        while True:
            try:
                await self.poll()
                if self._settings_changed and self._config().stock_folder is None:
                    self._stock.watched = frozenset()  # it may have been unset during the poll
                    await self._settings_changed.wait()
                    continue
            except LocalError as error:
                log.warning("the stock folder: %s %s", error.message, error.hint)
            await trio.sleep(STOCK_LOOK_S)

    async def poll(self) -> None:
        """Poll the folder once: import changed files, and close the listings of deleted files.

        A changed file is imported only if it has stayed the same since the previous poll. An
        unchanged file is imported again every `STOCK_AGAIN_S` seconds.
        """
        config = self._config()
        if config.stock_folder is None:
            self._stock.watched = frozenset()
            return
        files = await trio.to_thread.run_sync(stock_files_in, config.stock_folder)
        if files is None:
            return
        previous, self._last_stamps = self._last_stamps, files
        self._stock.watched = frozenset(map(str, files))
        for path, stamp in files.items():
            imported_stamp, at_ms = self._imported.get(path, (None, 0))
            is_due = self._clock() - at_ms > STOCK_AGAIN_S * 1000
            if previous.get(path) == stamp and (imported_stamp != stamp or is_due):
                self._imported[path] = (stamp, self._clock())
                await self._import_file(path, config)
        # Treat a file as deleted only after two polls, by when a renamed file has been imported.
        for path in self._imported.keys() - files.keys() - previous.keys():
            del self._imported[path]
            await self._stock.sync(escape_undecodable(str(path)), [], whole=True)

    async def _import_file(self, path: Path, config: Config) -> None:
        try:
            parsed = await trio.to_thread.run_sync(
                read_rows, path, config, self._clock(), self._cell_of
            )
        except UsageError as error:
            log.warning("%s: %s %s", path.name, error.message, error.hint)
            return
        for row in parsed.bad[:3]:
            log.warning("%s, line %s: %s %s", path.name, row.line, row.reason, row.hint)
        keys = [key for key, _ in parsed.rows]
        if parsed.doubt and not (await self._stock.known(keys))[0]:
            log.warning("%s: nothing is published. %s", path.name, parsed.doubt)
            self._on_withheld(path, parsed.doubt)
            return
        await self._add_photos(path, parsed)
        beginning = await self._stock.begin(escape_undecodable(str(path)), keys)
        results = await self._stock.sync(
            escape_undecodable(str(path)),
            parsed.rows,
            whole=parsed.whole,
            still=parsed.still,
            follows=beginning.follows,
        )
        counts = Counter(str(result.get("done", "refused")) for result in results)
        if counts.keys() - {"same"} or parsed.bad:
            summary = ", ".join(f"{count} {done}" for done, count in sorted(counts.items()))
            log.info("%s: %s; could not read %s rows", path.name, summary, len(parsed.bad))

    async def _add_photos(self, table: Path, parsed: FileRows) -> None:
        """Store the photos that the rows refer to, and add their IDs to each row's listing.

        Photos that are not in the table's folder or cannot be read are skipped.
        """
        from passby.node.features.imports.readers.photo_paths import photo_file

        if self._store_photo is None:
            return
        photo_refs = [
            (lot, name) for key, lot in parsed.rows for name in parsed.photos.get(key, ())
        ]
        for lot, name in photo_refs:
            if file := photo_file(table, name):
                try:
                    photo = await trio.to_thread.run_sync(file.read_bytes)
                    lot.setdefault("pictures", []).append((await self._store_photo(photo)).hex())
                except (OSError, LocalError) as error:
                    log.warning("%s: the photo %s: %s", table.name, name, error)

    # Deprecated alias.
    look = poll


_FILE_URI: Final = "file://"


def folder_setting(folder: Path) -> str:
    """Return a folder as a `stock_folder` value: a path, or a file URI if TOML cannot hold it."""
    path = folder.absolute()
    return path.as_uri() if is_undecodable(str(path)) else str(path)


def stock_files_in(named: str) -> dict[Path, FileStamp] | None:
    """Return the stock files in the folder `named` with their modification times and sizes.

    Returns at most the first `STOCK_FILES_MAX` files by name, or None if the folder is unreadable.
    """
    is_uri = named.startswith(_FILE_URI)
    folder = Path(os.fsdecode(unquote_to_bytes(named[len(_FILE_URI) :])) if is_uri else named)
    folder = folder.expanduser()
    try:
        paths = sorted(
            path
            for path in folder.iterdir()
            # Skip the lock file that Excel creates next to an open workbook.
            if path.suffix.lower() in SUFFIXES and not path.name.startswith("~$")
        )
        stamps = {}
        for path in paths[:STOCK_FILES_MAX]:
            stat = path.stat()
            stamps[path] = FileStamp(stat.st_mtime_ns, stat.st_size)
    except OSError as error:
        # A drive may be unplugged briefly, which must not close all the listings.
        log.warning("the stock folder %s cannot be read: %s", folder, error.strerror)
        return None
    return stamps


def read_rows(path: Path, config: Config, now_ms: int, cell_of: Callable[[str], int]) -> FileRows:
    """Parse a stock file into keyed listings, bad rows and photo names.

    Sold-out rows are omitted, so they count as removed from the file.

    Raises:
        UsageError: the file cannot be read or has more than `STOCK_ROWS_MAX` rows.
    """
    from passby.node.features.imports.readers import (
        GoneRow,
        LotDraft,
        ReadOptions,
        TableLots,
        UnreadRow,
        read_file,
        written_ms,
    )
    from passby.node.features.imports.readers.api_payloads import keyed_rows, keys_of

    since_ms = written_ms(path, now_ms)
    days = (now_ms - since_ms) // DAY_MS + LISTED_FOR_S * 1000 // DAY_MS
    reading = ReadOptions(
        now_ms=since_ms,
        tz=local_zone(),
        measure=cast("Measure | None", config.measure),
        currency=config.currency,
        until=f"{days} days",
        cell_of=cell_of,
        rows_max=STOCK_ROWS_MAX,
    )
    rows = read_file(path, reading)
    doubt = rows.doubt if isinstance(rows, TableLots) else ""
    parsed = FileRows([], [], [], whole=True, photos={}, doubt=doubt)
    key_counts = Counter[str]()
    for row, key, lot in keyed_rows(rows, cell_of, key_counts):
        if isinstance(row, LotDraft):
            parsed.rows.append((key, lot))
            if row.photos:
                parsed.photos[key] = row.photos
        elif not isinstance(row, GoneRow):
            parsed.bad.append(row)
            if isinstance(row, UnreadRow):
                parsed.still.extend(keys_of(row.lots, key_counts))
            else:
                parsed = parsed._replace(whole=False)
        if len(parsed.rows) > STOCK_ROWS_MAX:
            raise UsageError(
                _("the file has more than {stock_rows_max:,} rows", stock_rows_max=STOCK_ROWS_MAX),
                "remove some rows",
            )
    return parsed
