"""A watched folder: the lots on the market follow the stock files in it."""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, Final, NamedTuple, cast

import trio

from passby.geo.cells import parse_place
from passby.node.features.imports.limits import STOCK_ROWS_MAX
from passby.node.features.imports.readers import (
    BadRow,
    GoneRow,
    LotDraft,
    Reading,
    TableLots,
    UnreadRow,
    read_file,
    written_ms,
)
from passby.node.features.imports.readers.api_payloads import keyed_rows, keys_of
from passby.node.features.imports.readers.lot_draft import photo_file
from passby.node.features.imports.stock_files import StockFiles
from passby.node.home.config import Config
from passby.node.market.limits import LISTED_FOR_S
from passby.node.parsing.amounts import Measure
from passby.node.parsing.times import local_zone
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _

STOCK_FILES_MAX: Final = 64
"""Files of a watched folder; a shop has one."""
STOCK_LOOK_S: Final = 5
"""How often a watched folder is looked at; a file is read once it has not changed in between."""
STOCK_AGAIN_S: Final = 3600
"""How often an unchanged file is read again, to list anew what has run out."""
DAY_MS: Final = 24 * 3_600_000
SUFFIXES: Final = frozenset({".csv", ".tsv", ".xlsx", ".ods", ".json", ".jsonld", ".xml"})
log = logging.getLogger(__name__)


class FileStamp(NamedTuple):
    """By which a changed file is known."""

    changed_ns: int
    size: int


class FileRows(NamedTuple):
    """What was read of a file.

    Args:
        rows: lots with their keys.
        bad: what cannot be read.
        still: keys of the lots that `bad` may have been before, which do not end.
        whole: it is known of each bad row what it may have been.
        photos: names of photos beside the file, by the key of their lot.
        doubt: what it looks like, if that is no list of goods.
    """

    rows: list[tuple[str, dict[str, Any]]]
    bad: list[BadRow]
    still: list[str]
    whole: bool
    photos: dict[str, tuple[str, ...]]
    doubt: str = ""


class WatchedFolders:
    """Keeps lots in step with the files of a folder, as long as the node runs.

    A file is read once it has looked the same twice, so that none is read half written. A row that
    cannot be read keeps the lot that it was before. Only where nobody can tell which one that was,
    as behind an unclosed quote, no lot of the file is closed. Of a file that does not look like
    goods nothing is listed before the person has imported it once.

    Args:
        config: gives the settings, the folder among them; read at each look.
        stock: lists the rows.
        clock: Unix milliseconds.
        cell_of: finds the cell of a place by its name, for one reading of a file.
        take_photo: takes a photo; returns what an offer says of it.
        tell_waiting: is called with such a file, and what it looks like.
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
        self._tell_waiting = tell_waiting
        self._take_photo = take_photo
        self._cell_of = cell_of
        self._config = config
        self._stock = stock
        self._clock = clock
        self._seen: dict[Path, FileStamp] = {}
        self._taken: dict[Path, tuple[FileStamp, int]] = {}

    async def run(self) -> None:
        """Look at the folder now and then, until cancelled."""
        while True:
            try:
                await self.look()
            except LocalError as error:
                log.warning("the stock folder: %s %s", error.message, error.hint)
            await trio.sleep(STOCK_LOOK_S)

    async def look(self) -> None:
        """Read every file that has changed and is complete."""
        config = self._config()
        if config.stock_folder is None:
            self._stock.watched = frozenset()
            return
        files = await trio.to_thread.run_sync(stock_files_in, config.stock_folder)
        if files is None:
            return
        before, self._seen = self._seen, files
        self._stock.watched = frozenset(map(str, files))
        for path, stamp in files.items():
            taken, at_ms = self._taken.get(path, (None, 0))
            is_due = self._clock() - at_ms > STOCK_AGAIN_S * 1000
            if before.get(path) == stamp and (taken != stamp or is_due):
                self._taken[path] = (stamp, self._clock())
                await self._take(path, config)
        # Only a file that is missing twice is gone: one that was renamed has been read by then.
        for path in self._taken.keys() - files.keys() - before.keys():
            del self._taken[path]
            await self._stock.take(str(path), [], whole=True)

    async def _take(self, path: Path, config: Config) -> None:
        try:
            found = await trio.to_thread.run_sync(
                read_rows, path, config, self._clock(), self._cell_of
            )
        except UsageError as error:
            log.warning("%s: %s %s", path.name, error.message, error.hint)
            return
        for row in found.bad[:3]:
            log.warning("%s, line %s: %s %s", path.name, row.line, row.reason, row.hint)
        keys = [key for key, _ in found.rows]
        if found.doubt and not (await self._stock.known(keys))[0]:
            log.warning("%s: nothing is published. %s", path.name, found.doubt)
            self._tell_waiting(path, found.doubt)
            return
        await self._add_photos(path, found)
        begun = await self._stock.begin(str(path), keys)
        results = await self._stock.take(
            str(path), found.rows, whole=found.whole, still=found.still, follows=begun.follows
        )
        counts = Counter(str(result.get("done", "refused")) for result in results)
        if counts.keys() - {"same"} or found.bad:
            told = ", ".join(f"{count} {done}" for done, count in sorted(counts.items()))
            log.info("%s: %s; %s rows cannot be read", path.name, told, len(found.bad))

    async def _add_photos(self, table: Path, found: FileRows) -> None:
        """Say in each lot which photos it has, as far as they lie beside the table."""
        if self._take_photo is None:
            return
        named = [(lot, name) for key, lot in found.rows for name in found.photos.get(key, ())]
        for lot, name in named:
            if file := photo_file(table, name):
                try:
                    photo = await trio.to_thread.run_sync(file.read_bytes)
                    lot.setdefault("pictures", []).append((await self._take_photo(photo)).hex())
                except (OSError, LocalError) as error:
                    log.warning("%s: the photo %s: %s", table.name, name, error)


def stock_files_in(named: str) -> dict[Path, FileStamp] | None:
    """Return the stock files of a folder; None where it cannot be looked at."""
    folder = Path(named).expanduser()
    try:
        paths = sorted(
            path
            for path in folder.iterdir()
            # Excel puts such a file beside one that is open.
            if path.suffix.lower() in SUFFIXES and not path.name.startswith("~$")
        )
        found = {}
        for path in paths[:STOCK_FILES_MAX]:
            stat = path.stat()
            found[path] = FileStamp(stat.st_mtime_ns, stat.st_size)
    except OSError as error:
        # A drive may be unplugged for a moment: that is no reason to close all lots.
        log.warning("the stock folder %s cannot be read: %s", folder, error.strerror)
        return None
    return found


def read_rows(path: Path, config: Config, now_ms: int, cell_of: Callable[[str], int]) -> FileRows:
    """Return what a stock file says."""
    since_ms = written_ms(path, now_ms)
    days = (now_ms - since_ms) // DAY_MS + LISTED_FOR_S * 1000 // DAY_MS
    reading = Reading(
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
    found = FileRows([], [], [], whole=True, photos={}, doubt=doubt)
    seen = Counter[str]()
    for row, key, lot in keyed_rows(rows, cell_of, seen):
        if isinstance(row, LotDraft):
            found.rows.append((key, lot))
            if row.photos:
                found.photos[key] = row.photos
        elif not isinstance(row, GoneRow):
            found.bad.append(row)
            if isinstance(row, UnreadRow):
                found.still.extend(keys_of(row.lots, seen))
            else:
                found = found._replace(whole=False)
        if len(found.rows) > STOCK_ROWS_MAX:
            raise UsageError(
                _("it has more than {stock_rows_max:,} rows", stock_rows_max=STOCK_ROWS_MAX),
                "list fewer of them",
            )
    return found
