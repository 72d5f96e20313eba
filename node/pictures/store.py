"""On-disk photo storage, with one file per photo and size.

Each file contains the photo protocol's response: the hash of the other size, followed by the JPEG.

    PICTURES/HASH.small, HASH.large            other people's photos
    PICTURES/HASH.small.own, HASH.large.own    photos of this device's offers

A file's modification time is its expiry time.

A photo is verified against its hash on every read. A file truncated by a crash is therefore treated
as missing, and other people's photos do not need an fsync.
"""

from __future__ import annotations

import logging
import os
import re
from collections import OrderedDict
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import trio

from passby.node.clock import Clock
from passby.node.home.atomic_files import files_in, in_thread, replace_private, unwritable
from passby.protocol.errors import RefusedError, RemoteError
from passby.protocol.picture import PictureSize, jpeg_in

PICTURES_BYTES_MAX: Final = 256 * 2**20
"""Maximum total size of stored photos in bytes: about 1,200 in both sizes, or 13,000 small ones.

Other people's photos are evicted least recently used first. The user's own photos are never evicted
to make room.
"""
FORGET_EVERY_S: Final = 3600
"""Seconds between sweeps that delete expired photos."""

_FILE_NAME: Final = re.compile(r"([0-9a-f]{64})\.(small|large)(\.own)?")
_Key = tuple[bytes, PictureSize]
log = logging.getLogger(__name__)


@dataclass(slots=True)
class _StoredFile:
    """A stored photo file: size in bytes, expiry (Unix ms) and whether it is the user's."""

    size: int
    until_ms: int
    is_own: bool


class PictureStore:
    """A size-limited on-disk store for the user's own photos and cached photos from peers.

    Args:
        path: the directory for the files, which is created on the first write.
        clock: the current time, used to find expired photos.
    """

    def __init__(self, path: Path, clock: Clock, *, _scale: int = 1) -> None:
        self._scale = _scale
        self._path = path
        self._clock = clock
        self._stored_files: OrderedDict[_Key, _StoredFile] = OrderedDict()
        """The index of stored files, least recently used first."""
        self._total_bytes = 0
        self._write_lock = trio.Lock()
        self.stay: Callable[[], Collection[bytes]] = frozenset
        """Returns the hashes of pinned photos, which neither expire nor get evicted."""
        files = [
            (entry.name, entry.stat())
            for entry in files_in(path)
            if _FILE_NAME.fullmatch(entry.name)
        ]
        # Own files sort last, so that they win if a crash has left a photo stored in both forms.
        files.sort(key=lambda file: (file[0].endswith(".own"), file[1].st_mtime_ns))
        for name, status in files:
            picture, size, *own = name.split(".")
            key = bytes.fromhex(picture), PictureSize[size.upper()]
            self._stored_files[key] = _StoredFile(
                status.st_size, status.st_mtime_ns // 1_000_000, bool(own)
            )
        self._total_bytes = sum(kept.size for kept in self._stored_files.values())

    def __contains__(self, key: _Key) -> bool:
        return key in self._stored_files

    @property
    def size(self) -> int:
        """The total size of the stored photos in bytes."""
        return self._total_bytes

    def _file(self, key: _Key, *, is_own: bool) -> Path:
        return self._path / f"{key[0].hex()}.{key[1].name.lower()}{'.own' if is_own else ''}"

    async def read(self, picture: bytes, size: PictureSize) -> bytes | None:
        """Return a photo as a protocol response (the other size's hash, then the JPEG).

        Returns None if the photo is not stored. A corrupt file is deleted and treated as missing.
        """
        key = picture, size
        stored = self._stored_files.get(key)
        if stored is None:
            return None
        self._stored_files.move_to_end(key)
        try:
            response = await trio.to_thread.run_sync(
                self._file(key, is_own=stored.is_own).read_bytes
            )
            jpeg_in(response, picture, size)
        except (OSError, RemoteError) as error:
            log.warning("fetching a damaged photo again: %s", error)
            async with self._write_lock:
                await self._delete([key])
            return None
        return response

    async def put(
        self, picture: bytes, size: PictureSize, answer: bytes, until_ms: int, *, is_own: bool
    ) -> None:
        """Store a photo that the caller has validated, evicting other people's photos if needed.

        `answer` is the protocol response (the other size's hash, then the JPEG), and `until_ms` the
        expiry in Unix milliseconds. If the photo is already stored, only its expiry is extended,
        unless `is_own` turns a cached copy into the user's own.

        Raises:
            RefusedError: the user's own photos and pinned photos leave no room.
            LocalError: the file cannot be written.
        """
        key = picture, size
        async with self._write_lock:
            if key in self._stored_files and (self._stored_files[key].is_own or not is_own):
                self.keep_until(picture, until_ms)
                return
            await self._delete([key])
            await self._delete(self._eviction_candidates(len(answer), is_own=is_own))
            stored = _StoredFile(len(answer), until_ms, is_own)
            try:
                await in_thread(self._write, self._file(key, is_own=is_own), answer, stored)
            except OSError as error:
                raise unwritable(self._path, error, "Free up some disk space.") from error
            self._stored_files[key] = stored
            self._total_bytes += stored.size

    def _write(self, file: Path, response: bytes, stored: _StoredFile) -> None:
        for folder in (self._path.parent, self._path):
            folder.mkdir(mode=0o700, exist_ok=True)
        if stored.is_own:
            replace_private(file, response)
        else:
            descriptor = os.open(file, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
            with os.fdopen(descriptor, "wb") as stream:
                stream.write(response)
        _set_expiry(file, stored.until_ms)

    def _eviction_candidates(self, needed_bytes: int, *, is_own: bool) -> list[_Key]:
        """Return the photos to evict so that `needed_bytes` additional bytes fit in the store."""
        free, victims = PICTURES_BYTES_MAX * self._scale - self._total_bytes, list[_Key]()
        pinned = self.stay() if free < needed_bytes else ()
        for key, stored in self._stored_files.items():
            if free >= needed_bytes:
                break
            if not stored.is_own and key[0] not in pinned:
                victims.append(key)
                free += stored.size
        if free < needed_bytes:
            if is_own:
                raise RefusedError(
                    "The storage for your listings' photos is full.",
                    "Photos are deleted automatically 30 days after their listing ends.",
                )
            raise RefusedError("There is no storage space left for other people's photos.")
        return victims

    def keep_until(self, picture: bytes, until_ms: int) -> None:
        """Extend the expiry time of both sizes of a photo to at least `until_ms`."""
        for size in PictureSize:
            stored = self._stored_files.get((picture, size))
            if stored is not None and stored.until_ms < until_ms:
                stored.until_ms = until_ms
                try:
                    _set_expiry(self._file((picture, size), is_own=stored.is_own), until_ms)
                except OSError as error:
                    log.warning(
                        "could not update a photo's last use, so it may be evicted early: %s", error
                    )

    async def run(self) -> None:
        """Delete expired photos periodically, until cancelled."""
        while True:
            await self.delete_expired()
            await trio.sleep(FORGET_EVERY_S)

    async def delete_expired(self) -> None:
        """Delete all expired photos that are not pinned."""
        now_ms = self._clock()
        async with self._write_lock:
            expired = [
                key for key, stored in self._stored_files.items() if stored.until_ms < now_ms
            ]
            pinned = self.stay() if expired else ()
            await self._delete([key for key in expired if key[0] not in pinned])

    async def forget_short(self, picture: bytes, until_ms: int) -> None:
        """Delete a photo unless it is pinned or expires later than `until_ms`."""
        async with self._write_lock:
            keys = [(picture, size) for size in PictureSize]
            stored_files = [self._stored_files[key] for key in keys if key in self._stored_files]
            if (
                all(stored.until_ms <= until_ms for stored in stored_files)
                and picture not in self.stay()
            ):
                await self._delete(keys)

    async def erase(self, pictures: Iterable[bytes]) -> None:
        """Delete both sizes of each photo in `pictures`."""
        async with self._write_lock:
            await self._delete([(picture, size) for picture in pictures for size in PictureSize])

    async def _delete(self, keys: list[_Key]) -> None:
        files = list[Path]()
        for key in keys:
            if (stored := self._stored_files.pop(key, None)) is not None:
                self._total_bytes -= stored.size
                files.append(self._file(key, is_own=stored.is_own))
        if files:
            await in_thread(_remove, files)

    # Deprecated alias.
    forget = delete_expired


def _set_expiry(file: Path, until_ms: int) -> None:
    os.utime(file, ns=(until_ms * 1_000_000, until_ms * 1_000_000))


def _remove(files: list[Path]) -> None:
    for file in files:
        try:
            file.unlink(missing_ok=True)
        except OSError as error:
            log.warning("could not delete a photo: %s", error)
