"""The part of an `Upgrade` that moves the JSON files into `state.db`, or back out of it.

Like a database, the result is staged in `upgrade/new/` and swapped in after the commit marker.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

from passby.node.home import _state_files
from passby.node.home._state import database
from passby.node.home.atomic_files import PRIVATE_FILE_MAX, sync_folder, write_private
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _

ORIGINALS: Final = "state-files"
"""The folder in `before/` with the migrated files. It marks the upgrade to the database."""
_MIGRATED: Final = "migrated"
"""The staged list of the files that the staged database contains."""
_EXPORTED: Final = "exported"
"""The staged folder with the files that replace the database."""


def stage(home: Path, new: Path) -> None:
    """Build the database from the intact files. `absorb` later deals with the damaged ones."""
    contents, file_names = {}, []
    for collection in _state_files.present(home):
        rows, is_whole = _state_files.read(home / collection.file_name, collection)
        if is_whole:
            contents[collection.name] = rows
            file_names.append(collection.file_name)
    database.create(new / database.NAME, contents)
    stored = database.read_all(new / database.NAME)
    if any(stored[name] != rows for name, rows in contents.items()):
        raise database.StateDamagedError(new / database.NAME)
    write_private(new / _MIGRATED, "\n".join(file_names).encode())


def stage_undo(home: Path, new: Path) -> None:
    """Write the current state as files, so that no change since the upgrade is lost."""
    (new / _EXPORTED).mkdir(mode=0o700)
    for collection, data in _state_files.export(home).items():
        # The previous version has no use for these, and a later upgrade must not run an old action.
        if collection.name in ("intents", "salvaged"):
            continue
        if len(data) > PRIVATE_FILE_MAX:
            raise RefusedError(
                _(
                    "This has grown too large for the previous version: {what}.",
                    what=_(collection.description),
                )
            )
        write_private(new / _EXPORTED / collection.file_name, data)


def swap_in(home: Path, new: Path, before: Path) -> None:
    """Put what was staged into place. Can be repeated after a crash.

    Readers switch when the database appears or disappears, and see the whole state either way.
    """
    if (new / _MIGRATED).exists():
        if (new / database.NAME).exists():
            (new / database.NAME).replace(home / database.NAME)
            sync_folder(home)
        for folder in (before, before / ORIGINALS):
            folder.mkdir(mode=0o700, exist_ok=True)
        for name in (new / _MIGRATED).read_text().split():
            if os.path.lexists(home / name):
                (home / name).replace(before / ORIGINALS / name)
        sync_folder(home)
        (new / _MIGRATED).unlink()
    if (new / _EXPORTED).exists():
        for file in (new / _EXPORTED).iterdir():
            file.replace(home / file.name)
        sync_folder(home)
        for name in (database.COPY_NAME, database.NAME):
            database.delete(home / name)
        before.mkdir(mode=0o700, exist_ok=True)
        (new / _EXPORTED).rmdir()
