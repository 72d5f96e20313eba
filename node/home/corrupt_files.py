"""Files of a home that cannot be read: the node sets them aside, whole, and begins new ones.

    NAME.damaged-N    was set aside, and the person is told of it
    NAME.back-N       comes back at the next start of the node
    NAME.kept-N       is only kept: the person has decided so, or has brought another one back

Only the node that runs on a home sets anything aside there; whoever else reads gets the error.
Files are renamed, never copied or written over. So nothing grows by it, and a crash loses nothing.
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
_ASIDE: Final = ".damaged"
_BACK: Final = ".back"
_KEPT: Final = ".kept"
_run_here: Final[set[Path]] = set()


class FileAside(NamedTuple):
    """A file that was set aside: where it is, what it was called, and when (Unix milliseconds)."""

    path: Path
    name: str
    at_ms: int


@contextmanager
def runs_on(home: Path) -> Iterator[None]:
    """Set aside what cannot be read in a home, while its node runs in this process."""
    _run_here.add(home)
    try:
        yield
    finally:
        _run_here.discard(home)


def is_run_here(path: Path) -> bool:
    """Tell whether the node of the home in which `path` lies runs in this process."""
    return any(path.is_relative_to(home) for home in _run_here)


def read_or_begin(path: Path, read: Callable[[], T]) -> T:
    """Return what `read` makes of a file; if that cannot be read, what it makes of none.

    Args:
        path: the file, or a folder.
        read: reads it, or begins with nothing where it is not there.

    Raises:
        ConfigError, DamagedError: as `read`, unless the node runs in this process.
        LocalError: as `read`: the disk is full or failing, which is no fault of the file.
    """
    try:
        return read()
    except (ConfigError, DamagedError) as error:
        if not is_run_here(path):
            raise
        _set_aside_for(path, error.message)
    return read()


def make_way(path: Path, *, is_folder: bool = False) -> None:
    """Set aside what is no file, or no folder, where one should be; a link may lead to one."""
    if os.path.lexists(path) and not (path.is_dir() if is_folder else path.is_file()):
        _set_aside_for(path, "it is something else")


def _set_aside_for(path: Path, why: str) -> None:
    import logging

    log = logging.getLogger(__name__)
    log.warning("%s is set aside as %s: %s", path, set_aside(path).name, why)


def set_aside(path: Path) -> Path:
    """Rename a damaged file, a database with its log, or a folder; return where it is now."""
    return rename_numbered(path, path.with_name(path.name + _ASIDE))


def rename_numbered(path: Path, to: Path) -> Path:
    """Give a file this name and the first number that is free."""
    number = 1
    while os.path.lexists(free := to.with_name(f"{to.name}-{number}")):
        number += 1
    _move(path, free)
    return free


def _move(path: Path, to: Path) -> None:
    for end in ("-wal", "-shm", ""):  # what SQLite keeps beside a database goes first
        part = path.with_name(path.name + end)
        if os.path.lexists(part):
            part.rename(to.with_name(to.name + end))


def files_aside(path: Path) -> list[Path]:
    """Return the damaged files that were set aside for a new one at `path`, the oldest first."""
    return [one.path for one in _marked(path.parent, _ASIDE) if path.parent / one.name == path]


def all_aside(home: Path) -> list[FileAside]:
    """Return what was set aside in a home and is not decided yet, the oldest first."""
    return _marked(home, _ASIDE)


_FOLDERS: Final = ("", "keys/", "guests/", "guests/.invited/")
"""Where a home keeps files of its own; each guest's home tells of itself."""


def _marked(home: Path, mark: str) -> list[FileAside]:
    found = []
    for path in (one for folder in _FOLDERS for one in home.glob(f"{folder}*{mark}-*")):
        name, _, number = str(path.relative_to(home)).rpartition(f"{mark}-")
        if number.isdecimal():
            at_ms = path.lstat().st_ctime_ns // 1_000_000  # only this time tells of a rename
            found.append((at_ms, int(number), FileAside(path, name, at_ms)))
    return [one for *_, one in sorted(found)]


def check_decided(path: Path) -> None:
    """Refuse what could be done a second time, because the file that remembers it was set aside.

    Raises:
        ConfigError: the person has not decided about that file yet.
    """
    if aside := files_aside(path):
        raise ConfigError(
            _("{path} could not be read, and is now {aside}.", path=path, aside=aside[-1].name),
            _("`passby doctor` says what to do with it."),
        )


def decide(home: Path, name: str, *, comes_back: bool) -> None:
    """Have a file that was set aside come back at the next start, or tell of it no more.

    Args:
        home: the folder of the home.
        name: what the file is called there now.
        comes_back: else it is only kept.
    """
    one = next((one for one in all_aside(home) if one.path == home / name), None)
    if one is None:
        raise RefusedError(
            _("Nothing called {name} was set aside.", name=name),
            _("`passby doctor` names what was."),
        )
    rename_numbered(one.path, home / f"{one.name}{_BACK if comes_back else _KEPT}")


def bring_back(home: Path) -> None:
    """Put the files in place that are to come back; before the node reads any."""
    for one in _marked(home, _BACK):
        there = home / one.name
        if os.path.lexists(there):
            rename_numbered(there, home / f"{one.name}{_KEPT}")
        _move(one.path, there)
