"""The books saved on disk between two runs, so that a start need not read a million lots.

They are saved when the node stops, and now and then before, since a crash gives no warning. A saved
book may be old: at the start it is compared with the ledger, lot by lot, and what differs is read
(`Market.adopt`). So it does not matter how old it is, or what was written to the ledger since: an
entry never changes, and the ledger says whether its lot is open and what is left of it. A file that
cannot be read, or in which names mean what they no longer do, costs only time: the books are made
from the ledger.
"""

from __future__ import annotations

import logging
import os
import zipfile
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec
import numpy as np
import trio
from numpy.typing import NDArray

from passby.geo.book_lots import Side
from passby.geo.order_book import Book
from passby.node.parsing.charset import DAMAGED_ZIP

SHELF_EVERY_S: Final = 60
"""How often a running node looks whether its books have changed enough to be saved."""
SHELF_CHANGED_MIN: Final = 1_000
"""Lots that must have come or gone before that: fewer are read again in a twentieth of a second."""
SHELF_CHANGED_PART: Final = 50
"""And of a larger book a fiftieth: 20,000 of a million, a second's reading, for 230 MB written."""
SHELF_STEP: Final = 16_384
"""Lots copied at once while books are saved: 4 MB in a few milliseconds, while all else waits."""

log = logging.getLogger(__name__)
Books = tuple[Book, Book]
_READ_BY: Final = "read_by"


async def keep(
    path: Path, books: Callable[[], Books | None], read_by: Callable[[], str] = lambda: ""
) -> None:
    """Save the books whenever enough of them has changed, until cancelled.

    Args:
        path: the file.
        books: gives them, None while they are not in step with the ledger.
        read_by: names the list by which the names in them were read.
    """
    saved_changes = 0
    while True:
        await trio.sleep(SHELF_EVERY_S)
        found = books()
        if found is None:
            continue
        changes = sum(book.changes for book in found)
        lots = sum(map(len, found))
        if changes - saved_changes >= max(SHELF_CHANGED_MIN, lots // SHELF_CHANGED_PART):
            await put_away(path, found, read_by())
            saved_changes = changes


async def put_away(path: Path, books: Books, read_by: str = "") -> None:
    """Save the books of offers and requests in `path`; if the disk is full, only say so.

    They may change meanwhile. Lots are copied a few milliseconds at a time, and written in a
    thread. After a crash in between the file of before is still there.
    """
    fresh = path.with_suffix(".new")
    try:
        with open(fresh, "wb", opener=_private) as file, zipfile.ZipFile(file, "w") as parts:  # noqa: ASYNC230  # a name
            for book in books:
                for part in book.copied(SHELF_STEP):
                    await trio.to_thread.run_sync(_write, parts, book.side, part)
            parts.writestr(_READ_BY, read_by)
        fresh.replace(path)
    except OSError as error:
        log.warning("the list of open lots is not saved, so the next start takes longer: %s", error)
        with suppress(OSError):
            fresh.unlink(missing_ok=True)


def take_out(path: Path, read_by: str = "") -> Books | None:
    """Return the saved books of offers and requests, None if there are none.

    Args:
        path: the file.
        read_by: the list by which names are read now; books read by another are left.
    """
    try:
        with path.open("rb") as file, zipfile.ZipFile(file) as parts:
            if parts.read(_READ_BY).decode() != read_by:
                log.info("names mean something else now; the list of open lots is made anew")
                return None
            return _read(parts, Side.OFFER), _read(parts, Side.REQUEST)
    except FileNotFoundError:
        return None
    except (*DAMAGED_ZIP, msgspec.MsgspecError):
        log.warning("the saved list of open lots cannot be read; it is made from the ledger")
        with suppress(OSError):
            path.unlink(missing_ok=True)
        return None


def _write(parts: zipfile.ZipFile, side: Side, part: Mapping[str, NDArray[np.uint8]]) -> None:
    for name, array in part.items():
        with parts.open(f"{side.name}.{name}", "w", force_zip64=True) as file:
            file.write(array.data)


def _read(parts: zipfile.ZipFile, side: Side) -> Book:
    """Read the book of one side; the archive's checksums show damage."""
    prefix = f"{side.name}."
    found = {
        name.removeprefix(prefix): np.frombuffer(parts.read(name), np.uint8)
        for name in parts.namelist()
        if name.startswith(prefix)
    }
    return Book.unpack(side, found)


def _private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)
