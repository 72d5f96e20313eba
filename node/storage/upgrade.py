"""Upgrades: a home's databases get the form of this version, and nothing is lost on the way.

    HOME/upgrade/new/       a copy of each old database, looked over, changed, and looked over again
    HOME/upgrade/ready      its presence decides: what is in new/ takes the place of the old ones
    HOME/upgrade/before/    the old ones, as they make room
    HOME/before/            the same once all is done, until the new form has proven itself
    HOME/since              own entries that the version before has to take in, see `go_back`

A crash before `ready` is there is safe: the old home is as it was, and the next start begins anew.
After that the next start goes on with what is left to do. A step that fails changes nothing.
"""

from __future__ import annotations

import logging
import os
import shutil
import time
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import dataclass
from itertools import takewhile
from pathlib import Path
from typing import Final, Protocol

import trio

from passby.ledger import item_events_sqlite, schema, sensor_series_sqlite, side_databases
from passby.ledger.corruption_recovery import Salvaged, salvage
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.side_databases import put_into_one_file, rows_held, version_of
from passby.ledger.store_sqlite import SqliteStore
from passby.node.home.atomic_files import sync_folder, write_private
from passby.node.home.backup import runs_of, split_runs, take_in
from passby.node.home.corrupt_files import set_aside
from passby.protocol.codec import encode_uvarint
from passby.protocol.errors import DamagedError, Exit, LocalError, RefusedError, RemoteError
from passby.protocol.i18n import gettext as _

UPGRADE_ROOM: Final = 3
"""Free room that an upgrade wants, in sizes of what it changes: the copy, the log of its change,
which may hold each page once, and as much again for the node that runs afterwards."""
UPGRADE_ROOM_BYTES: Final = 16 * 2**20
"""And this, for a ledger that has hardly begun."""
BEFORE_KEPT_S: Final = 14 * 24 * 3600
"""How long the databases from before an upgrade are kept: who is away for a week can go back."""
BEFORE_LOOK_S: Final = 3600
"""How often it is seen whether that time is over."""

log = logging.getLogger(__name__)


class _Closable(Protocol):
    def close(self) -> None: ...


_LEDGER: Final = "passby.db"
_FORMS: Final[dict[str, tuple[int, Callable[[Path], _Closable]]]] = {
    _LEDGER: (schema.VERSION, SqliteStore),
    "things.db": (item_events_sqlite.VERSION, item_events_sqlite.LifeStore),
    "makers.db": (side_databases.VERSION, side_databases.ValueStore),
    "series.db": (sensor_series_sqlite.VERSION, sensor_series_sqlite.SeriesStore),
}
"""Each database of a home: the version that this passby writes, and what opens and so renews it."""


class Upgrade:
    """The databases of one home, on their way from one form to the next.

    Whoever calls it holds the home's lock, but for `kept_until_ms` and `forget`.
    """

    def __init__(self, home: Path) -> None:
        self._home = home
        self._work = home / "upgrade"
        self._new = self._work / "new"
        self._ready = self._work / "ready"
        self._since = home / "since"
        self.before = home / "before"
        """Where the databases from before the last upgrade are."""

    def run(self, still_here: Callable[[], None] = lambda: None) -> bool:
        """Bring old databases to this version's form; return whether there were any.

        Args:
            still_here: called before each step that may take minutes.

        Raises:
            LocalError: there is no room, or a step failed; the home is as it was.
            DamagedError: a database is damaged; the home is as it was.
        """
        self._finish()
        old = [name for name in _FORMS if self._is_old(name)]
        if old:
            log.info("the home gets the form of this version: %s", ", ".join(old))
            self._replace(old, self._home, still_here, _renewed)
        self._take_in_since()
        return bool(old)

    def go_back(self, own: bytes) -> None:
        """Put the databases back that the version before can read, with what was said since.

        Args:
            own: this device's key; its entries since then are kept for that version.

        Raises:
            LocalError: there is no room, or a step failed; the home is as it was.
        """
        self._finish()
        if not self.before.exists():
            raise RefusedError(
                "Nothing is kept from before an upgrade.",
                "It is kept for two weeks. `passby backup` has everything at any time.",
            )

        def with_since(name: str, _path: Path) -> None:
            if name != _LEDGER:
                return
            with closing(SqliteReader.open(self._home / _LEDGER)) as reader:
                runs = b"".join(encode_uvarint(len(run)) + run for run in runs_of(reader, own))
            write_private(self._work / "since", runs)

        names = sorted(path.name for path in self.before.iterdir() if path.name in _FORMS)
        self._replace(names, self.before, lambda: None, with_since)

    # --- steps -------------------------------------------------------------------------

    def newer_databases(self) -> list[str]:
        """Return the databases that a later version has migrated. Needs no lock."""
        return [
            name
            for name, (version, _open) in _FORMS.items()
            if (self._home / name).exists() and version_of(self._home / name) > version
        ]

    def _is_old(self, name: str) -> bool:
        path = self._home / name
        try:
            return path.exists() and 0 < version_of(path) < _FORMS[name][0]
        except DamagedError:
            if name == _LEDGER:
                raise
            return False  # whoever opens it sets it aside

    def _replace(
        self,
        names: Sequence[str],
        source: Path,
        still_here: Callable[[], None],
        change: Callable[[str, Path], None],
    ) -> None:
        """Copy databases from a folder, change the copies, and put them in place."""
        try:
            self._check_room([source / name for name in names])
            self._new.mkdir(mode=0o700, parents=True)
            for name in names:
                still_here()
                put_into_one_file(source / name)
                copy = self._new / name
                shutil.copyfile(source / name, copy)
                copy.chmod(0o600)
                held = rows_held(copy)
                if held != rows_held(source / name):
                    raise DamagedError(_("The copy of {name} is not whole.", name=name))
                still_here()
                change(name, copy)
                put_into_one_file(copy)
                if rows_held(copy) != held:
                    raise DamagedError(_("Rows of {name} were lost.", name=name))
                _sync(copy)
            for name in names:
                if (self._home / name).exists():
                    put_into_one_file(self._home / name)
            sync_folder(self._new)
            write_private(self._ready, b"")
        except BaseException as error:
            shutil.rmtree(self._work, ignore_errors=True)
            if isinstance(error, OSError):
                raise _failed(str(error.strerror)) from error
            if isinstance(error, LocalError) and not isinstance(error, schema.LedgerDamagedError):
                raise _failed(f"{error.message} {error.hint}".strip()) from error
            raise
        self._finish()

    def _finish(self) -> None:
        """Go on with what a crash has interrupted: to the end if it was ready, else not at all."""
        if not self._work.exists():
            return
        try:
            if self._ready.exists():
                self._put_in_place()
            shutil.rmtree(self._work)
        except OSError as error:
            raise LocalError(
                _("An upgrade cannot be finished: {why}.", why=error.strerror),
                "See that the home folder belongs to you and its disk has room, and start again.",
                Exit.IO,
            ) from error

    def _put_in_place(self) -> None:
        aside = self._work / "before"
        for name in _FORMS:
            new, old, kept = self._new / name, self._home / name, aside / name
            if not new.exists():
                continue
            aside.mkdir(mode=0o700, exist_ok=True)
            if old.exists():
                # If the crash comes here, the old one is aside already, and stays what it is.
                old.replace(kept)
                sync_folder(aside)
            new.replace(old)
            sync_folder(self._home)
        if (self._work / "since").exists():
            (self._work / "since").replace(self._since)
        if aside.exists():
            if self.before.exists():
                shutil.rmtree(self.before)
            os.utime(aside)
            aside.replace(self.before)
        sync_folder(self._home)

    def _check_room(self, files: Sequence[Path]) -> None:
        wanted = UPGRADE_ROOM * sum(file.stat().st_size for file in files) + UPGRADE_ROOM_BYTES
        free = shutil.disk_usage(self._home).free
        if free < wanted:
            raise LocalError(
                _(
                    "it takes {wanted} MB of free disk, and there are {free}.",
                    wanted=-(-wanted // 1_000_000),
                    free=free // 1_000_000,
                ),
                "",
                Exit.IO,
            )

    def _take_in_since(self) -> None:
        """Take in own entries that were said after the databases here were put aside."""
        if not self._since.exists():
            return
        with closing(SqliteStore(self._home / _LEDGER)) as store:
            try:
                take_in(store, split_runs(self._since.read_bytes()))
            except schema.LedgerDamagedError:
                raise
            except (DamagedError, RemoteError) as error:
                # Neighbours give these entries back, and nothing is signed before they have.
                log.warning("%s is set aside: %s", self._since, error)
                set_aside(self._since)
                return
        self._since.unlink()

    # --- the old ones ------------------------------------------------------------------

    def kept_until_ms(self) -> int | None:
        """Return until when one can go back to the version before; None if one cannot."""
        try:
            return round((self.before.stat().st_mtime + BEFORE_KEPT_S) * 1000)
        except OSError:
            return None

    def said_since(self, own: bytes) -> int:
        """Return how many own entries the databases from before lack; 0 if none are kept."""
        if not self.before.exists():
            return 0
        upgraded_ms = self.before.stat().st_mtime * 1000
        with closing(SqliteReader.open(self._home / _LEDGER)) as reader:
            head = reader.head(own)
            newest = range(head.seq if head else 0, 0, -1)
            entries = (record.entry for seq in newest if (record := reader.record_at(own, seq)))
            return sum(1 for _ in takewhile(lambda one: one.at_ms > upgraded_ms, entries))

    def forget(self) -> None:
        """Remove the databases from before: they are not needed, or hold what is to be erased."""
        if self.before.exists():
            # Renamed first: half of them must not be taken for all.
            self.before.replace(self._work)
            shutil.rmtree(self._work)

    async def forget_when_proven(self, wrong: Callable[[], Sequence[str]]) -> None:
        """Remove them once the new ones have been in use for BEFORE_KEPT_S, and are whole.

        Args:
            wrong: looks the ledger over, and says what is wrong in it; called in a thread.
        """
        while (until_ms := self.kept_until_ms()) is not None:
            if time.time() * 1000 >= until_ms and not await trio.to_thread.run_sync(wrong):
                await trio.to_thread.run_sync(self.forget)
                log.info("what was kept from before the upgrade is removed")
                return
            await trio.sleep(BEFORE_LOOK_S)


def _renewed(name: str, path: Path) -> None:
    """Give a database the form of this version."""
    _FORMS[name][1](path).close()


def _sync(path: Path) -> None:
    with path.open("rb") as file:
        os.fsync(file.fileno())


def _failed(why: str) -> LocalError:
    return LocalError(
        _("Your home could not be brought to the form of this version: {why}", why=why),
        "It is as it was: the version before still runs on it.",
        Exit.IO,
    )


# Mending a ledger that is damaged: set the file aside, salvage, let neighbours give the rest.
#
# The damaged file is renamed and kept. Which files lie where at each moment, and why a crash
# there is safe:
#
#     1. salvage into passby.db.mending       begun anew the next time
#     2. rename the log, then the database    a log must never lie beside a database that is not
#        to passby.db.damaged-N               its own: SQLite would play it back into it. With no
#                                             database at all, the node begins an empty one
#     3. rename passby.db.mending to passby.db
#
# Whatever is missing afterwards, of others or of the own chain, comes by sync. The head guard,
# which is another file, shows when the own chain ends before its last entry: nothing is
# appended until neighbours have given that entry back.

LOGS = ("-wal", "-shm")


@dataclass(frozen=True, slots=True)
class Mended:
    """What came of it, and where the damaged file is now."""

    salvaged: Salvaged
    kept: Path


def wrong_in(path: Path) -> list[str]:
    """Look the ledger at `path` over, beside the node that writes it; return what is wrong."""
    try:
        with closing(SqliteReader.open(path)) as reader:
            return reader.integrity()
    except DamagedError as error:
        return [error.message]


def mend(path: Path) -> Mended:
    """Replace the ledger at `path` by what can be salvaged of it; nobody may have it open.

    Raises:
        LocalError: the new file cannot be written; the old one is where it was.
    """
    fresh = path.with_name(f"{path.name}.mending")
    for file in (fresh, *(_beside(fresh, log) for log in LOGS)):
        file.unlink(missing_ok=True)
    salvaged = salvage(path, fresh)
    kept = _free_name(path)
    try:
        for log in LOGS:
            if _beside(path, log).exists():
                _beside(path, log).replace(_beside(kept, log))
        path.replace(kept)
        fresh.replace(path)
        folder = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY)
        try:
            os.fsync(folder)
        finally:
            os.close(folder)
    except OSError as error:
        raise LocalError(
            _("The damaged ledger cannot be set aside: {why}.", why=error.strerror),
            "See that the home folder belongs to you, and try again.",
            Exit.IO,
        ) from error
    return Mended(salvaged, kept)


def _beside(path: Path, log: str) -> Path:
    return path.with_name(path.name + log)


def _free_name(path: Path) -> Path:
    number = 1
    while (kept := path.with_name(f"{path.name}.damaged-{number}")).exists():
        number += 1
    return kept
