"""Repairing a damaged ledger: salvage what is readable, set the file aside, and sync the rest.

The damaged file is renamed, not deleted. These are the steps, and why a crash in each is safe:

    1. salvage into passby.db.mending       starts again from scratch the next time
    2. rename the write-ahead log, then     a log must never sit next to another database, or
       the database, to                     SQLite would replay it there. With no database at
       passby.db.damaged-N                  all, the node creates an empty one
    3. rename passby.db.mending to passby.db

Sync then fetches any missing entries, including this device's own. The rollback guard is a
separate file, and detects if our chain now ends before its last entry. Appends are refused until
peers have returned that entry.
"""

from __future__ import annotations

import logging
import os
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

from passby.ledger.corruption_recovery import Salvaged, salvage
from passby.ledger.reader_sqlite import SqliteReader
from passby.protocol.errors import DamagedError, Exit, LocalError
from passby.protocol.i18n import gettext as _

log = logging.getLogger(__name__)


LOGS = ("-wal", "-shm")


@dataclass(frozen=True, slots=True)
class Mended:
    """The result of a ledger repair: the salvage report, and the new path of the damaged file."""

    salvaged: Salvaged
    kept: Path


def integrity_problems(path: Path) -> list[str]:
    """Check the integrity of the ledger at `path`, and return the problems found.

    Safe to call while a node is writing to the ledger.
    """
    try:
        with closing(SqliteReader.open(path)) as reader:
            return reader.integrity()
    except DamagedError as error:
        return [error.message]


def mend(path: Path) -> Mended:
    """Replace the ledger at `path` with the data that can be salvaged from it.

    No process may have the ledger open. The damaged file is retained under a new name.

    Raises:
        LocalError: the new file cannot be written or moved into place. The damaged file is not
            deleted.
    """
    repaired = path.with_name(f"{path.name}.mending")
    for file in (repaired, *(_with_suffix(repaired, log) for log in LOGS)):
        file.unlink(missing_ok=True)
    salvaged = salvage(path, repaired)
    damaged_path = _unused_damaged_path(path)
    try:
        for log in LOGS:
            if _with_suffix(path, log).exists():
                _with_suffix(path, log).replace(_with_suffix(damaged_path, log))
        path.replace(damaged_path)
        repaired.replace(path)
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
    return Mended(salvaged, damaged_path)


def _with_suffix(path: Path, log: str) -> Path:
    return path.with_name(path.name + log)


def _unused_damaged_path(path: Path) -> Path:
    number = 1
    while (candidate := path.with_name(f"{path.name}.damaged-{number}")).exists():
        number += 1
    return candidate
