"""Keeps a last good copy of `state.db`, and salvages a damaged database table by table."""

from __future__ import annotations

import logging
import os
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

import msgspec

from passby.node.home import _state_files
from passby.node.home._state import catalogue, database
from passby.node.home._state.collection import Collection, Scope
from passby.node.home._state.database import Rows, StateDamagedError, StateDatabase
from passby.node.home.atomic_files import PrivateFile, sync_folder, unwritable
from passby.node.home.corrupt_files import check_decided, files_aside, make_way, set_aside
from passby.protocol.errors import ConfigError, LocalError

_WRITE_VERSION_OFFSET: Final = 18
"""See sqlite.org/fileformat.html, "File format version numbers"."""

log = logging.getLogger(__name__)


def refresh_copy(home: Path) -> None:
    """Check the database, and bring the last good copy up to date. Safe while the node runs.

    Raises:
        StateDamagedError: the database is damaged. The copy is unchanged.
        LocalError: the disk is full or failing.
    """
    contents, copy = database.read_all(home / database.NAME), home / database.COPY_NAME
    for name, collection in catalogue.COLLECTIONS.items():
        if collection.scope is Scope.CACHE or not collection.may_roll_back:
            contents[name] = {}
    with suppress(LocalError, OSError):  # a missing or damaged copy is written from scratch
        old = database.read_all(copy)
        with closing(StateDatabase(copy)) as connection:
            connection.add_tables()
            connection.replace({name: rows for name, rows in contents.items() if rows != old[name]})
        os.utime(copy)
        return
    make_way(copy)
    _state_files.install(copy, contents)


def recover(home: Path) -> None:
    """Replace a damaged or missing database with what can be salvaged. The node must not run.

    The damaged file is set aside, which reports it to the user and pauses automatic backups.
    """
    path, salvaged = home / database.NAME, home / f".{database.NAME}.salvaged"
    try:
        if salvaged.exists() and not os.path.lexists(path):
            salvaged.rename(path)  # after a crash between the two renames below
        if not database.is_in(home):
            return
        with suppress(StateDamagedError):
            database.read_all(path)
            with path.open("rb") as file:
                # SQLite's check ignores the write version, but an unknown one forbids all writes.
                if file.read(_WRITE_VERSION_OFFSET + 1)[-1] in (1, 2):
                    return
        if not os.path.lexists(path):
            path.touch(0o600)  # stands for the lost file in the report
        _state_files.install(salvaged, _salvage(home))
        log.warning("repaired %s; the damaged file is saved as %s", path, set_aside(path).name)
        salvaged.rename(path)
        sync_folder(home)
    except OSError as error:
        raise unwritable(path, error, "Free up some disk space.") from error


def losses(home: Path) -> dict[Collection, int]:
    """Return the collections that the last salvage could not read in full.

    Each maps to the time of the copy that filled the gaps, in Unix milliseconds, or else to 0.
    """
    report = PrivateFile(home / "salvaged.json", dict[str, int], {}).read()
    return {
        collection: report[name]
        for name, collection in catalogue.COLLECTIONS.items()
        if name in report and name != "salvaged"
    }


def check_intact(path: Path) -> None:
    """Like `check_decided`, for damage to the database that affected the collection at `path`."""
    state = path.with_name(database.NAME)
    if files_aside(state) and catalogue.in_file(path.name) in losses(path.parent):
        check_decided(state)


def _salvage(home: Path) -> dict[str, Rows]:
    copy = home / database.COPY_NAME
    copied_ms = copy.stat().st_mtime_ns // 1_000_000 if copy.is_file() else 0
    current, earlier = _readable(home / database.NAME), _readable(copy)
    contents: dict[str, Rows] = {}
    report: dict[str, int] = {}
    earlier_report = current.get("salvaged", ({}, False))[0].get(database.ONLY_KEY)
    if earlier_report and files_aside(home / database.NAME):  # still unresolved
        report = msgspec.json.decode(earlier_report)
    for name, collection in catalogue.COLLECTIONS.items():
        contents[name], is_whole = current.get(name, ({}, False))
        if not is_whole and collection.scope is not Scope.CACHE:
            copied_rows, has_copy = earlier.get(name, ({}, False))
            contents[name] = copied_rows | contents[name]
            report[name] = copied_ms if has_copy and collection.may_roll_back else 0
    return contents | {"salvaged": {database.ONLY_KEY: msgspec.json.encode(report)}}


def _readable(path: Path) -> dict[str, tuple[Rows, bool]]:
    tables: dict[str, tuple[Rows, bool]] = {}
    with suppress(StateDamagedError, ConfigError), closing(StateDatabase(path)) as connection:
        for name in catalogue.COLLECTIONS:
            rows, is_whole = connection.readable_rows(name)
            tables[name] = rows, is_whole and connection.is_sound(name)
    return tables
