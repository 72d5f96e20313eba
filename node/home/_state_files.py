"""Moves private state between `state.db` and JSON files.

The files are the format of earlier releases and of backups, and the form in which a user can repair
a collection by hand.
"""

from __future__ import annotations

import logging
import os
from collections.abc import Mapping
from contextlib import closing
from pathlib import Path
from typing import Final

from passby.node.home._state import catalogue, database, documents
from passby.node.home._state.collection import Collection, Scope
from passby.node.home._state.database import Rows
from passby.node.home.atomic_files import replace_private, sync_folder, unreadable, unwritable
from passby.node.home.corrupt_files import rename_numbered, set_aside
from passby.protocol.errors import ConfigError

FILE_BYTES_MAX: Final = 64 * 2**20
"""Maximum size of a collection's file, which is parsed in memory. The messages need 12 MiB."""

log = logging.getLogger(__name__)


def present(home: Path) -> list[Collection]:
    """Return the collections that have a file in a directory."""
    return [
        collection
        for collection in catalogue.COLLECTIONS.values()
        if os.path.lexists(home / collection.file_name)
    ]


def exists(path: Path) -> bool:
    """Return whether the collection at `path` has a stored value, even an empty one."""
    if not database.stores(path):
        return path.exists()
    with database.connected(path.parent, only_reads=True) as connection:
        return bool(connection.rows(path.stem))


def _read_bytes(path: Path) -> bytes | None:
    """Return a file's content, or None if the file is at fault that it cannot be read."""
    try:
        is_usable = path.is_file() and path.stat().st_size <= FILE_BYTES_MAX
        return path.read_bytes() if is_usable else None
    except OSError as error:
        if isinstance(failure := unreadable(path, error), ConfigError):
            return None
        raise failure from error


def read(path: Path, collection: Collection) -> tuple[Rows, bool]:
    """Return the valid rows in a collection's file, and whether the file is undamaged."""
    data = _read_bytes(path)
    return ({}, False) if data is None else documents.parse(collection, data)


def export(home: Path) -> dict[Collection, bytes]:
    """Return the file of each collection that was ever written. Safe while the node runs.

    Raises:
        StateDamagedError: user data is damaged. Other damaged rows are left out.
    """
    if not database.is_in(home):
        return {
            collection: _read_bytes(home / collection.file_name) or b""
            for collection in present(home)
        }
    files: dict[Collection, bytes] = {}
    with closing(database.StateDatabase(home / database.NAME, only_reads=True)) as connection:
        connection.begin_snapshot()
        for name, collection in catalogue.COLLECTIONS.items():
            rows, is_whole = connection.readable_rows(name)
            if collection.scope is Scope.USER and not (is_whole and connection.is_sound(name)):
                raise database.StateDamagedError(home / database.NAME)
            if rows:
                files[collection] = documents.render(collection, rows)
    return files


def install(path: Path, contents: Mapping[str, Rows]) -> None:
    """Atomically create or replace a database that no process has open."""
    draft = path.with_name(f".{path.name}.new")
    try:
        database.create(draft, contents)
        for suffix in ("-wal", "-shm"):  # SQLite would replay a stale log into the new file
            path.with_name(path.name + suffix).unlink(missing_ok=True)
        draft.replace(path)
        sync_folder(path.parent)
    except OSError as error:
        raise unwritable(path, error, "Free up some disk space.") from error


def fill(home: Path, files: Mapping[Collection, bytes]) -> None:
    """Store collections in a new data directory. A damaged one is also set aside for the user."""
    contents: dict[str, Rows] = {}
    for collection, data in files.items():
        contents[collection.name], is_whole = documents.parse(collection, data)
        if not is_whole:
            replace_private(home / collection.file_name, data)
            set_aside(home / collection.file_name)
    if database.is_in(home):
        with database.connected(home) as connection:
            connection.replace(contents)
    else:
        install(home / database.NAME, contents)


def clear(path: Path) -> None:
    """Delete the collection at `path` from a directory whose node is not running."""
    path.unlink(missing_ok=True)
    if database.stores(path):
        with database.connected(path.parent) as connection:
            connection.replace({path.stem: {}})


def absorb(home: Path) -> None:
    """Move the files that lie beside the database into it, before the node starts.

    A file that would overwrite user data is set aside for the user to decide, because an earlier
    release that ran on this directory began it from nothing. A crash at any point only makes the
    next start repeat the work.
    """
    for collection in present(home):
        path = home / collection.file_name
        rows, is_whole = read(path, collection)
        with database.connected(home) as connection:
            connection.add_tables()
            stored = connection.rows(collection.name) if collection.scope is Scope.USER else {}
            connection.commit(
                {collection.name: {key: rows[key] for key in rows if key not in stored}}
            )
        if is_whole and all(stored.get(key, value) == value for key, value in rows.items()):
            path.unlink()
        else:
            log.warning("could not use all of %s; it is saved as %s", path, set_aside(path).name)
        sync_folder(home)


def make_room_for_repaired(home: Path) -> None:
    """Archive and empty each collection that `bring_back` is about to replace with a valid file."""
    for collection in catalogue.COLLECTIONS.values():
        path = home / collection.file_name
        repaired = home.glob(f"{path.name}.back-*")
        if database.is_in(home) and any(read(file, collection)[1] for file in repaired):
            with database.connected(home) as connection:
                rows = connection.rows(collection.name)
            if rows:
                replace_private(path, documents.render(collection, rows))
                rename_numbered(path, home / f"{path.name}.kept")
                clear(path)
