"""Keeps the lexicon's tables in a mapped file, which the system can evict even without swap.

The file has no name, so it cannot become stale, be edited or end up in a backup. In return, each
run of the node writes it once.
"""

from __future__ import annotations

import logging
import mmap
import os
import shutil
from pathlib import Path
from tempfile import TemporaryFile
from typing import Final

import numpy as np

from passby.geo.lexicon._relocation import relocate
from passby.geo.lexicon.classify import Lexicon

FREE_BYTES_MIN: Final = 256 * 2**20
"""With less free disk space, the tables stay in memory and leave the space to the user's data."""
_ALIGNMENT: Final = 8

log = logging.getLogger(__name__)


def map_tables(lexicon: Lexicon, folder: Path) -> None:
    """Move the tables to a file in `folder`. If the disk is full or fails, they stay in memory."""
    try:
        if shutil.disk_usage(folder).free < FREE_BYTES_MIN:
            return
        mapping, offsets = _write_tables(lexicon, folder)
    except OSError as error:
        log.info("the product lexicon stays in memory: %s", error)
        return
    relocate(
        lambda table: np.ndarray(table.shape or (), table.format, mapping, offsets.pop(0)).data,
        lexicon,
    )


def _write_tables(lexicon: Lexicon, folder: Path) -> tuple[mmap.mmap, list[int]]:
    offsets: list[int] = []
    with TemporaryFile(dir=folder) as file:

        def write(table: memoryview) -> memoryview:
            offsets.append(file.tell())
            file.write(table)
            file.write(bytes(-table.nbytes % _ALIGNMENT))
            return table

        relocate(write, lexicon)
        file.flush()
        os.fsync(file.fileno())  # a write error must show before the originals are freed
        return mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ), offsets
