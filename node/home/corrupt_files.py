"""Recovery from unreadable files: the node sets them aside intact and starts with new ones.

    NAME.damaged-N    was set aside, and is reported to the user
    NAME.back-N       will be restored at the next start of the node
    NAME.kept-N       is only archived, because the user dismissed it or restored another version

Only the node that runs on a data directory sets unreadable files aside there. Any other process
gets the read error instead, though it may use `make_way` before writing. Files are renamed and
never copied or overwritten, so recovery needs no disk space and a crash loses nothing.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final, NamedTuple, TypeVar

from passby.protocol.errors import ConfigError, DamagedError, RefusedError
from passby.protocol.i18n import gettext as _

T = TypeVar("T")
_DAMAGED_SUFFIX: Final = ".damaged"
_RESTORE_SUFFIX: Final = ".back"
_KEPT_SUFFIX: Final = ".kept"
_running_homes: Final[set[Path]] = set()


class FileAside(NamedTuple):
    """A damaged file that was renamed: its current path, original name and time in Unix ms."""

    path: Path
    name: str
    at_ms: int


@contextmanager
def runs_on(home: Path) -> Iterator[None]:
    """Mark this process as the node that runs on the data directory `home`.

    This allows the process to set damaged files aside by renaming them.
    """
    _running_homes.add(home)
    try:
        yield
    finally:
        _running_homes.discard(home)


def is_run_here(path: Path) -> bool:
    """Return whether this process runs the node whose data directory contains `path`."""
    return any(path.is_relative_to(home) for home in _running_homes.copy())


def read_or_begin(path: Path, read: Callable[[], T]) -> T:
    """Call `read`. If the file is corrupt, set it aside and call `read` again to start empty.

    Args:
        path: the file or directory that `read` loads.
        read: loads `path`, and returns an empty state if `path` does not exist.

    Raises:
        ConfigError, DamagedError: `read` found the file corrupt, and the node does not run in this
        process.
        LocalError: `read` failed because the disk is full or failing, not because of the file.
    """
    try:
        return read()
    except (ConfigError, DamagedError) as error:
        if not is_run_here(path):
            raise
        _set_aside_and_log(path, error.message)
    return read()


def make_way(path: Path, *, is_folder: bool = False) -> None:
    """Set `path` aside if it exists but is not a file (with `is_folder`, a directory).

    A symlink to the right type of object is accepted.
    """
    if os.path.lexists(path) and not (path.is_dir() if is_folder else path.is_file()):
        _set_aside_and_log(path, "it has the wrong file type")


def _set_aside_and_log(path: Path, reason: str) -> None:
    import logging

    log = logging.getLogger(__name__)
    log.warning("moved %s to %s: %s", path, set_aside(path).name, reason)


def set_aside(path: Path) -> Path:
    """Rename a damaged file, database or directory to NAME.damaged-N, and return the new path."""
    return rename_numbered(path, path.with_name(path.name + _DAMAGED_SUFFIX))


def rename_numbered(path: Path, to: Path) -> Path:
    """Rename `path` to `to` plus "-N" with the first unused N, and return the new path."""
    number = 1
    while os.path.lexists(target := to.with_name(f"{to.name}-{number}")):
        number += 1
    _move(path, target)
    return target


def _move(path: Path, to: Path) -> None:
    for suffix in ("-wal", "-shm", ""):  # move SQLite's auxiliary files first
        source = path.with_name(path.name + suffix)
        if os.path.lexists(source):
            source.rename(to.with_name(to.name + suffix))


def files_aside(path: Path) -> list[Path]:
    """Return the damaged versions of `path` that were set aside, oldest first."""
    return [
        damaged.path
        for damaged in _files_with_suffix(path.parent, _DAMAGED_SUFFIX)
        if path.parent / damaged.name == path
    ]


def all_aside(home: Path) -> list[FileAside]:
    """Return the damaged files that the user has neither restored nor dismissed, oldest first."""
    return _files_with_suffix(home, _DAMAGED_SUFFIX)


_FOLDERS: Final = ("", "keys/", "guests/", "guests/.invited/")
"""Directories searched for files that were set aside. Each guest's node reports its own files."""


def _files_with_suffix(home: Path, marker: str) -> list[FileAside]:
    files = []
    for path in (match for folder in _FOLDERS for match in home.glob(f"{folder}*{marker}-*")):
        name, _, number = str(path.relative_to(home)).rpartition(f"{marker}-")
        if number.isdecimal():
            at_ms = path.lstat().st_ctime_ns // 1_000_000  # a rename updates only ctime
            files.append((at_ms, int(number), FileAside(path, name, at_ms)))
    return [file for *_, file in sorted(files)]


def check_decided(path: Path) -> None:
    """Check that no damaged version of `path` is waiting for the user's decision.

    Call this before an action that could be repeated by mistake if the file that records it is
    lost.

    Raises:
        ConfigError: the file was set aside, and the user has neither restored nor dismissed it.
    """
    if aside := files_aside(path):
        raise ConfigError(
            _(
                "{path} could not be read and was renamed to {aside}.",
                path=path,
                aside=aside[-1].name,
            ),
            _("Run `passby doctor` to see how to fix this."),
        )


def decide(home: Path, name: str, *, comes_back: bool) -> None:
    """Schedule a damaged, renamed file for restoration at the next start, or dismiss it.

    Args:
        home: the path of the data directory.
        name: the file's current name, relative to `home`.
        comes_back: True to restore the file, or False to keep it but stop reporting it.
    """
    damaged = next(
        (candidate for candidate in all_aside(home) if candidate.path == home / name), None
    )
    if damaged is None:
        raise RefusedError(
            _("There is no damaged file named {name}.", name=name),
            _("Run `passby doctor` to list the damaged files."),
        )
    rename_numbered(
        damaged.path, home / f"{damaged.name}{_RESTORE_SUFFIX if comes_back else _KEPT_SUFFIX}"
    )


def bring_back(home: Path) -> None:
    """Restore the damaged, renamed files that the user chose to have back (see `decide`).

    Call this before the node reads any file.
    """
    for scheduled in _files_with_suffix(home, _RESTORE_SUFFIX):
        target = home / scheduled.name
        if os.path.lexists(target):
            rename_numbered(target, home / f"{scheduled.name}{_KEPT_SUFFIX}")
        _move(scheduled.path, target)
