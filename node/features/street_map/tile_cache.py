"""A bounded on-disk cache of map tiles that evicts the least recently used.

Each tile is one MessagePack file. Writes are not synced: a file that a crash has damaged is a cache
miss, and so is one that could not be written.
"""

from __future__ import annotations

import logging
import os
import shutil
from collections import OrderedDict
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

CACHE_BYTES_MAX: Final = 50 * 2**20
"""Maximum size of the cache: about 2,000 city tiles, and a tenth of a guest's disk quota."""
_BLOCK_BYTES: Final = 4096
"""Files are counted in whole disk blocks, which also limits their number."""

log = logging.getLogger(__name__)


class CachedTile(msgspec.Struct, frozen=True):
    """A tile with the data that HTTP caching needs.

    Attributes:
        image: the PNG, JPEG or WebP file.
        expires_ms: when the tile must be revalidated, in Unix milliseconds.
        headers: the response headers that affect caching, by lower-case name.
    """

    image: bytes
    expires_ms: int
    headers: dict[str, str]


class TileCache:
    """Stores tiles by file name in `folder`, which is created on the first write."""

    def __init__(self, folder: Path, bytes_max: int = CACHE_BYTES_MAX) -> None:
        self._folder = folder
        self._bytes_max = bytes_max
        self._sizes: OrderedDict[str, int] | None = None

    def get(self, name: str) -> CachedTile | None:
        """Return a tile, even an expired one, and mark it as recently used."""
        if name not in self._index():
            return None
        path = self._folder / name
        try:
            tile = msgspec.msgpack.decode(path.read_bytes(), type=CachedTile)
            os.utime(path)  # preserves the eviction order across restarts
        except (OSError, ValueError, msgspec.DecodeError):
            self.remove(name)
            return None
        self._index().move_to_end(name)
        return tile

    def put(self, name: str, tile: CachedTile) -> None:
        """Store a tile, after evicting enough others to stay within the size limit."""
        data = msgspec.msgpack.encode(tile)
        self.remove(name)
        sizes, size = self._index(), _on_disk(len(data))
        excess = self.size_bytes() + size - self._bytes_max
        while excess > 0 and sizes:
            oldest = next(iter(sizes))
            excess -= sizes[oldest]
            self.remove(oldest)
        sizes[name] = size
        try:
            self._folder.mkdir(mode=0o700, exist_ok=True)
            with open(self._folder / name, "wb", opener=_open_private) as file:
                file.write(data)
        except OSError as error:
            log.debug("could not cache a map tile: %s", error.strerror)
            self.remove(name)

    def remove(self, name: str) -> None:
        """Delete a tile if it is cached."""
        if self._index().pop(name, None) is not None:
            with suppress(OSError):
                (self._folder / name).unlink()

    def clear(self) -> None:
        """Delete all tiles."""
        shutil.rmtree(self._folder, ignore_errors=True)
        self._sizes = None

    def size_bytes(self) -> int:
        """Return the disk space that the tiles take."""
        return sum(self._index().values())

    def _index(self) -> OrderedDict[str, int]:
        """Return the size of each file by name, least recently used first."""
        if self._sizes is None:
            files = []
            with suppress(OSError), os.scandir(self._folder) as entries:
                files = [(entry.name, entry.stat()) for entry in entries]
            files.sort(key=lambda file: file[1].st_mtime_ns)
            self._sizes = OrderedDict((name, _on_disk(stat.st_size)) for name, stat in files)
        return self._sizes


def _on_disk(size: int) -> int:
    return (size // _BLOCK_BYTES + 1) * _BLOCK_BYTES


def _open_private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)
