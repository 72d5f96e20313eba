"""Checks that an import fits into the memory and disk space that the node may use."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Final

from passby.node import _machine
from passby.node.features._road_map.failures import Failure, MapError

_MEMORY_PER_BYTE: Final = 3
"""Peak memory of an import, per byte of the extract."""
_MEMORY_BASE_BYTES: Final = 300 * 10**6
"""Memory of the node and of an idle worker, which count against the same limit."""
_DISK_PER_BYTE: Final = 3
"""Disk space for the temporary files and the map, per byte of the extract."""


def check(size_bytes: int, folder: Path, *, needs_download: bool = False) -> None:
    """Raise `MapError` if an extract is too large to import into the existing `folder`."""
    memory = _MEMORY_BASE_BYTES + _MEMORY_PER_BYTE * size_bytes
    if memory > _machine.memory_bytes():
        raise MapError(Failure.LOW_MEMORY, str(memory // 10**6 + 1))
    disk = (_DISK_PER_BYTE + needs_download) * size_bytes
    if disk > shutil.disk_usage(folder).free:
        raise MapError(Failure.LOW_DISK, str(disk // 10**6 + 1))
