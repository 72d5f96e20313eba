"""Snapshots of the order books on disk, so that start-up need not read a million listings.

A snapshot is saved at shutdown, and also periodically in case of a crash. It may be arbitrarily
stale: at start-up, `Market.adopt` compares it with the ledger listing by listing, and only the
differences are read. This is safe because entries are immutable, and the ledger determines whether
a listing is open and how much of it remains.

A snapshot that is unreadable, or was made with a different lexicon, only costs time: the books are
then rebuilt from the ledger.
"""

from __future__ import annotations

import logging
import math
import os
import zipfile
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec
import numpy as np
import trio
from numpy.typing import NDArray

from passby.geo.book_lots import Side
from passby.geo.order_book import Book
from passby.node.parsing.import_file_helpers import DAMAGED_ZIP

SHELF_EVERY_S: Final = 60
"""Seconds from a change of the order books to the check of whether to save a new snapshot."""
SHELF_CHANGED_MIN: Final = 1_000
"""Minimum number of listing insertions and removals before a new snapshot is saved.

Fewer changes can be re-read from the ledger in a twentieth of a second.
"""
SHELF_CHANGED_PART: Final = 50
"""Divisor of the book size that gives the number of changes needed for a new snapshot (2%).

With a million listings, writing 230 MB then saves re-reading 20,000 of them, which takes a second.
"""
_REWRITE_AFTER_S: Final = 3600
_REWRITE_CHANGES: Final = 20_000
"""A snapshot is replaced only at this age, or after this many changes, to spare SD cards."""
SHELF_STEP: Final = 16_384
"""Number of listings copied per snapshot chunk: 4 MB, which blocks the event loop for a few ms."""

log = logging.getLogger(__name__)
Books = tuple[Book, Book]
_LEXICON_VERSION_MEMBER: Final = "read_by"


async def save_periodically(
    path: Path, books: Callable[[], Books | None], read_by: Callable[[], str] = lambda: ""
) -> None:
    """Save a snapshot of the order books whenever they have changed enough, until cancelled.

    Args:
        path: the snapshot file.
        books: returns the books, or None while they are out of sync with the ledger.
        read_by: returns the version of the lexicon that classified the listings' names.
    """
    await _save_after_changes(path, books, read_by, trio.lowlevel.checkpoint)


async def _save_after_changes(
    path: Path,
    books: Callable[[], Books | None],
    read_by: Callable[[], str],
    changed: Callable[[], Awaitable[object]],
) -> None:
    """Run `save_periodically`, but sleep in `changed` while there are too few changes to save."""
    saved_changes, saved_s = 0, -math.inf
    while True:
        await trio.sleep(SHELF_EVERY_S)
        current_books = books()
        if current_books is None:
            continue
        changes = sum(book.changes for book in current_books)
        lot_count = sum(map(len, current_books))
        if changes - saved_changes < max(SHELF_CHANGED_MIN, lot_count // SHELF_CHANGED_PART):
            await changed()
            continue
        is_recent = trio.current_time() - saved_s < _REWRITE_AFTER_S
        if is_recent and changes - saved_changes < _REWRITE_CHANGES and path.exists():  # noqa: ASYNC240 - a quick check
            continue
        await save_snapshot(path, current_books, read_by())
        saved_changes, saved_s = changes, trio.current_time()


async def save_snapshot(path: Path, books: Books, read_by: str = "") -> None:
    """Save a snapshot of both order books to `path`, tagged with the lexicon version `read_by`.

    The books may change during the call: listings are copied a few milliseconds at a time and
    written in a thread. The file is replaced atomically, so a crash leaves the previous snapshot in
    place. I/O errors, such as a full disk, are only logged.
    """
    temp_path = path.with_suffix(".new")
    try:
        with (
            open(temp_path, "wb", opener=_open_private) as file,  # noqa: ASYNC230 - a quick open
            zipfile.ZipFile(file, "w") as archive,
        ):
            for book in books:
                for chunk in book.snapshot(SHELF_STEP):
                    await trio.to_thread.run_sync(_write, archive, book.side, chunk)
            archive.writestr(_LEXICON_VERSION_MEMBER, read_by)
        temp_path.replace(path)
    except OSError as error:
        log.warning(
            "could not save the order book snapshot, so the next start will be slower: %s", error
        )
        with suppress(OSError):
            temp_path.unlink(missing_ok=True)


def load_snapshot(path: Path, read_by: str = "") -> Books | None:
    """Load the offer and request books from a snapshot, or return None if none is usable.

    A corrupt snapshot is deleted.

    Args:
        path: the snapshot file.
        read_by: the current lexicon version. A snapshot made with another version is ignored.
    """
    try:
        with path.open("rb") as file, zipfile.ZipFile(file) as archive:
            if archive.read(_LEXICON_VERSION_MEMBER).decode() != read_by:
                log.info("the name classifier has changed; rebuilding the order book")
                return None
            return _read_book(archive, Side.OFFER), _read_book(archive, Side.REQUEST)
    except FileNotFoundError:
        return None
    except (*DAMAGED_ZIP, msgspec.MsgspecError):
        log.warning("could not read the order book snapshot; rebuilding it from the ledger")
        with suppress(OSError):
            path.unlink(missing_ok=True)
        return None


def _write(parts: zipfile.ZipFile, side: Side, part: Mapping[str, NDArray[np.uint8]]) -> None:
    for name, array in part.items():
        with parts.open(f"{side.name}.{name}", "w", force_zip64=True) as file:
            file.write(array.data)


def _read_book(archive: zipfile.ZipFile, side: Side) -> Book:
    """Read one side's order book from the archive, whose checksums detect corruption."""
    prefix = f"{side.name}."
    arrays = {
        name.removeprefix(prefix): np.frombuffer(archive.read(name), np.uint8)
        for name in archive.namelist()
        if name.startswith(prefix)
    }
    return Book.unpack(side, arrays)


def _open_private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)
