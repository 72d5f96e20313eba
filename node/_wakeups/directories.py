"""Notices changes to the files in some directories. See inotify(7)."""

from __future__ import annotations

import ctypes
import errno
import os
import sys
from collections.abc import Awaitable, Callable, Collection, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Final

import trio

_REPLACED: Final = 0x400 | 0x800
"""IN_DELETE_SELF and IN_MOVE_SELF."""
_CHANGED: Final = _REPLACED | 0x2 | 0x4 | 0x40 | 0x80 | 0x100 | 0x200
"""Also IN_MODIFY, IN_ATTRIB, IN_MOVED_FROM, IN_MOVED_TO, IN_CREATE and IN_DELETE."""
_DONT_FOLLOW: Final = 0x0200_0000
_MASK_ADD: Final = 0x2000_0000


@contextmanager
def watching(directories: Collection[Path]) -> Iterator[Callable[[], Awaitable[None]]]:
    """Yield a function that waits until a file in the directories has changed within the block.

    It also returns if a directory, or a folder or symlink on the path to it, is replaced. It misses
    changes that another machine makes on a network file system.

    Raises:
        OSError: the system has no such notifications, or the user's limit on them is reached.
    """
    if sys.platform != "linux":
        raise OSError(errno.ENOSYS, "inotify needs Linux")
    libc = ctypes.CDLL(None, use_errno=True)
    descriptor = _checked(libc.inotify_init1(os.O_CLOEXEC))
    try:
        paths = {path for directory in directories for path in (directory, *directory.parents)}
        watches = [(path, _REPLACED | links) for path in paths for links in (0, _DONT_FOLLOW)]
        for path, mask in (*watches, *((directory, _CHANGED) for directory in directories)):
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
