"""Notices changes to files and directories. See inotify(7)."""

from __future__ import annotations

import ctypes
import errno
import os
import sys
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Final

import trio

_REPLACED: Final = 0x400 | 0x800
"""IN_DELETE_SELF and IN_MOVE_SELF."""
_CHANGED: Final = _REPLACED | 0x2 | 0x4 | 0x40 | 0x80 | 0x100 | 0x200
"""Also IN_MODIFY, IN_ATTRIB, IN_MOVED_FROM, IN_MOVED_TO, IN_CREATE and IN_DELETE."""
_ADDED: Final = 0x80 | 0x100
"""IN_MOVED_TO and IN_CREATE."""
_DONT_FOLLOW: Final = 0x0200_0000
_MASK_ADD: Final = 0x2000_0000
_CHECK_S: Final = 5
"""Minimum seconds between two checks of `watch_files`, and its interval without notifications."""
_EDIT_S: Final = 1
"""Seconds that an editor gets to finish writing a file."""


async def watch_files(files: Collection[Path], on_change: Callable[[], None]) -> None:
    """Call `on_change` at once and after any of the files has changed, until cancelled.

    The files need not exist. They are polled if `watching` is not available.
    """
    previous = None
    while True:
        next_s = trio.current_time() + _CHECK_S
        with ExitStack() as stack:
            changed = None
            with suppress(OSError):
                changed = stack.enter_context(_watching(_masks_for(files)))
            if (versions := [_version(file) for file in files]) != previous:
                previous = versions
                on_change()
            if changed is not None:
                await changed()
        await trio.sleep_until(max(next_s, trio.current_time() + _EDIT_S))


def _masks_for(files: Collection[Path]) -> dict[Path, int]:
    # Only new names are watched in the folders, where a database may be written all the time.
    folders = {Path(path).parent for file in files for path in (file, os.path.realpath(file))}
    return dict.fromkeys(folders, _ADDED) | dict.fromkeys(files, _CHANGED)


def _version(file: Path) -> tuple[int, ...] | None:
    try:
        status = file.stat()
    except OSError:
        return None
    return status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns


@contextmanager
def watching(directories: Collection[Path]) -> Iterator[Callable[[], Awaitable[None]]]:
    """Yield a function that waits until a file in the directories has changed within the block.

    It also returns if a directory, or a folder or symlink on the path to it, is replaced. It misses
    changes that another machine makes on a network file system.

    Raises:
        OSError: the system has no such notifications, or the user's limit on them is reached.
    """
    with _watching(dict.fromkeys(directories, _CHANGED)) as changed:
        yield changed


@contextmanager
def _watching(masks: Mapping[Path, int]) -> Iterator[Callable[[], Awaitable[None]]]:
    if sys.platform != "linux":
        raise OSError(errno.ENOSYS, "inotify needs Linux")
    libc = ctypes.CDLL(None, use_errno=True)
    descriptor = _checked(libc.inotify_init1(os.O_CLOEXEC))
    try:
        paths = {path for watched in masks for path in (watched, *watched.parents)}
        watches = [(path, _REPLACED | links) for path in paths for links in (0, _DONT_FOLLOW)]
        for path, mask in (*watches, *masks.items()):
            result = libc.inotify_add_watch(descriptor, os.fsencode(path), mask | _MASK_ADD)
            if ctypes.get_errno() not in (errno.ENOENT, errno.EACCES):
                _checked(result)
        yield partial(trio.lowlevel.wait_readable, descriptor)
    finally:
        trio.lowlevel.notify_closing(descriptor)
        os.close(descriptor)


def _checked(result: int) -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    return result
