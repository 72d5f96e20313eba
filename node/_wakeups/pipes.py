"""Notifies other processes on this machine that a file which they share has changed.

Each reader owns a named pipe in a folder for that file. After a change, the writer writes a byte to
every pipe in the folder. A reader that is not running misses nothing, because it starts by reading.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final

import trio

_RETRY_S: Final = 2
"""Seconds between reports while the pipe cannot be created, as on a full disk."""
_PIPE_BYTES: Final = 65536
"""The capacity of a pipe on Linux."""


def notify_pipes(folder: Path) -> None:
    """Notify each reader that has a pipe in `folder`. Never blocks or raises."""
    with suppress(OSError):  # there has never been a reader
        for path in filter(Path.is_fifo, folder.iterdir()):
            with suppress(OSError):  # the reader has crashed, or has unread notifications
                pipe = os.open(path, os.O_WRONLY | os.O_NONBLOCK)
                try:
                    os.write(pipe, b"\0")
                finally:
                    os.close(pipe)


async def watch_pipe(path: Path, on_change: Callable[[], None]) -> None:
    """Create a pipe, and call `on_change` at once and after each notification, until cancelled."""
    with ExitStack() as stack:
        pipe: int | None = None
        while pipe is None:
            try:
                pipe = stack.enter_context(_created(path))
            except OSError:
                on_change()
                await trio.sleep(_RETRY_S)
        while True:
            on_change()
            await trio.lowlevel.wait_readable(pipe)
            with suppress(BlockingIOError):
                os.read(pipe, _PIPE_BYTES)


@contextmanager
def _created(path: Path) -> Iterator[int]:
    for folder in reversed([folder for folder in path.parents if not folder.exists()]):
        folder.mkdir(mode=0o700, exist_ok=True)
    path.unlink(missing_ok=True)
    os.mkfifo(path, 0o600)
    # Opened for writing too, so that it does not stay readable once a writer has closed it.
    pipe = os.open(path, os.O_RDWR | os.O_NONBLOCK)
    try:
        yield pipe
    finally:
        with suppress(OSError):
            if os.path.samestat(path.stat(), os.fstat(pipe)):  # a successor may have replaced it
                path.unlink()
        os.close(pipe)
