"""Detect that the installed code was replaced, and keep this process from mixing two versions.

A node loads modules and templates on first use and starts child processes. After an upgrade, those
would come from the new version. `track` therefore records the installation at start-up, and from
then on the process refuses to load a file that has changed. `daemon.restart_after_upgrade` ends
this state by restarting the node.

In a process that has called neither `track` nor `follow_parent`, all checks pass.
"""

from __future__ import annotations

import hashlib
import os
import site
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path
from types import ModuleType
from typing import Final, NamedTuple

from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _

OFF_SWITCH: Final = "PASSBY_NO_AUTO_RESTART"
"""If this environment variable is not empty, `track` does nothing."""
_PARENT_DIGEST: Final = "PASSBY_PARENT_CODE"
"""Passes the parent's `Snapshot.digest` to a child. `passby/__init__.py` repeats the name."""
PACKAGE_DIRECTORY: Final = Path(__file__).absolute().parent.parent

_Stamp = tuple[int, int] | None
"""Size and modification time in nanoseconds, or None for a missing file."""


class CodeReplacedError(LocalError):
    """The operation needs code that an upgrade has replaced since this process started."""

    def __init__(self) -> None:
        super().__init__(
            _("passby was updated. Your node restarts when the update is complete."),
            _("Try again in a moment. If this continues, check the node's log."),
        )


class Snapshot(NamedTuple):
    """The state of the installation at one moment.

    Attributes:
        files: every file of the passby package, by its path within the package.
        distributions: the `RECORD` file of every installed distribution, by its directory.
    """

    files: Mapping[str, _Stamp]
    distributions: Mapping[str, _Stamp]

    @property
    def digest(self) -> str:
        """A short string that is equal for equal snapshots."""
        return hashlib.sha256(repr([sorted(part.items()) for part in self]).encode()).hexdigest()


def snapshot() -> Snapshot:
    """Return the current state of the installation. Takes a few milliseconds."""
    current, guard = Snapshot(dict(_package_files("")), _distributions()), _guard()
    # Share the original while nothing has changed, because each copy takes half a megabyte.
    return guard.original if guard is not None and current == guard.original else current


def _package_files(directory: str) -> Iterator[tuple[str, _Stamp]]:
    # An installer may remove a directory at any moment.
    with suppress(OSError), os.scandir(f"{PACKAGE_DIRECTORY}{directory}") as entries:
        for entry in entries:
            if entry.name == "__pycache__" or entry.name.startswith("."):
                continue
            if entry.is_dir():
                yield from _package_files(f"{directory}/{entry.name}")
            else:
                yield f"{directory}/{entry.name}", _stamp(entry.path)


def _distributions() -> dict[str, _Stamp]:
    directories = {str(PACKAGE_DIRECTORY.parent), *site.getsitepackages()}
    if site.ENABLE_USER_SITE:
        directories.add(site.getusersitepackages())
    return {
        str(metadata): _stamp(f"{metadata}/RECORD")
        for directory in directories
        for metadata in _metadata_directories(directory)
    }


def _metadata_directories(directory: str) -> list[Path]:
    try:
        return list(Path(directory).glob("*.dist-info"))
    except OSError:
        return []


def _stamp(path: str) -> _Stamp:
    try:
        status = os.stat(path)  # noqa: PTH116  # a Path for each file would double the scan time
    except OSError:
        return None
    return status.st_size, status.st_mtime_ns


class _Guard:
    """An import finder that refuses modules whose files changed after this process started."""

    def __init__(self, *, is_child: bool) -> None:
        self.is_child = is_child
        self._started_ns = time.time_ns()
        self.original = snapshot()

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        package = fullname.partition(".")[0]
        if package in sys.stdlib_module_names:
            return None
        spec = PathFinder.find_spec(fullname, path, target)
        if spec is not None and spec.origin is not None and self.has_changed(spec.origin):
            raise ImportError(f"{fullname} was replaced after this process started", name=fullname)
        # Returning the spec saves a second search. passby's modules must reach `import_aliases`.
        return None if package == "passby" else spec

    def has_changed(self, path: str) -> bool:
        if path.startswith(f"{PACKAGE_DIRECTORY}/"):
            return _stamp(path) != self.original.files.get(path[len(str(PACKAGE_DIRECTORY)) :])
        # Libraries have too many files to record. The change time alone is not enough, because
        # chmod and hard links also update it.
        try:
            is_new = os.stat(path).st_ctime_ns > self._started_ns  # noqa: PTH116  # for speed
        except OSError:
            return False
        return is_new and _distributions() != self.original.distributions


def _guard() -> _Guard | None:
    return next((finder for finder in sys.meta_path if isinstance(finder, _Guard)), None)


def track() -> None:
    """Snapshot the installed files, and refuse to import any that change from now on.

    Call this before loading a node.
    """
    if _guard() is None and not os.environ.get(OFF_SWITCH):
        sys.meta_path.insert(0, _Guard(is_child=False))


def follow_parent() -> None:
    """In a process started with `child_environment`, load only the version that the parent runs.

    Raises:
        ImportError: the installation has already been replaced.
    """
    guard = _Guard(is_child=True)
    # Removed so that it does not reach unrelated programs, such as a notification command.
    if os.environ.pop(_PARENT_DIGEST) != guard.original.digest:
        raise ImportError("passby was replaced after the parent process started")
    sys.meta_path.insert(0, guard)


def original() -> Snapshot | None:
    """Return the snapshot of the installed files that `track` took at start-up.

    Returns None if this process does not restart itself.
    """
    guard = _guard()
    return None if guard is None or guard.is_child else guard.original


def is_replaced() -> bool:
    """Return whether the installation differs from the one that this process started with.

    Always False in a process that does not track the installation (see `track`).
    """
    guard = _guard()
    return guard is not None and snapshot() != guard.original


def require_unchanged(path: str) -> None:
    """Raise `CodeReplacedError` if this file of the installation has changed since start-up."""
    guard = _guard()
    if guard is not None and guard.has_changed(path):
        raise CodeReplacedError


def child_environment() -> dict[str, str]:
    """Return the environment for a child process that runs a passby module.

    The child fails on import if the installation is replaced while it starts.

    Raises:
        CodeReplacedError: the installation has already been replaced.
    """
    guard = _guard()
    if guard is None:
        return dict(os.environ)
    if is_replaced():
        raise CodeReplacedError
    return {**os.environ, _PARENT_DIGEST: guard.original.digest}
