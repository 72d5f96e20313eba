"""Photos on disk, each size of each a file: what a neighbour would be answered.

    PICTURES/HASH.small, HASH.large            of others
    PICTURES/HASH.small.own, HASH.large.own    of this device's offers
    the time of a file                         when it is let go of

A photo is checked whenever it is read. So a file that a crash has cut short is none, and those of
others need not be synced to the disk.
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
"""Bytes of all photos: some 1,200 that were looked at, or 13,000 small ones. Of the others' that
were looked at the longest ago goes first, and of the own ones none for another's."""
FORGET_EVERY_S: Final = 3600
"""How often photos are let go of whose time is over."""

_NAME: Final = re.compile(r"([0-9a-f]{64})\.(small|large)(\.own)?")
_Key = tuple[bytes, PictureSize]
log = logging.getLogger(__name__)


@dataclass(slots=True)
class _Kept:
    """A file: its bytes, when it is let go of (Unix milliseconds), and whether it is own."""

    size: int
    until_ms: int
    is_own: bool


class PictureStore:
    """The photos of one home, within a bound of bytes.

    Args:
        path: the folder; made when something is kept.
        clock: tells whose time is over.
    """

    def __init__(self, path: Path, clock: Clock) -> None:
        self._path = path
        self._clock = clock
        self._kept: OrderedDict[_Key, _Kept] = OrderedDict()
        """Whoever was looked at last stands last."""
        self._bytes = 0
        self._writing = trio.Lock()
        self.stay: Callable[[], Collection[bytes]] = frozenset
        """Returns the photos that are kept whatever the time, by their hashes."""
        files = [
            (found.name, found.stat()) for found in files_in(path) if _NAME.fullmatch(found.name)
        ]
        # Own ones last: where a crash has left a photo both ways, the own file is the one to keep.
        files.sort(key=lambda file: (file[0].endswith(".own"), file[1].st_mtime_ns))
        for name, found in files:
            picture, size, *own = name.split(".")
            key = bytes.fromhex(picture), PictureSize[size.upper()]
            self._kept[key] = _Kept(found.st_size, found.st_mtime_ns // 1_000_000, bool(own))
        self._bytes = sum(kept.size for kept in self._kept.values())

    def __contains__(self, key: _Key) -> bool:
        return key in self._kept

    @property
    def size(self) -> int:
        """How many bytes are kept."""
        return self._bytes

    def _file(self, key: _Key, *, is_own: bool) -> Path:
        return self._path / f"{key[0].hex()}.{key[1].name.lower()}{'.own' if is_own else ''}"

    async def read(self, picture: bytes, size: PictureSize) -> bytes | None:
        """Return what a neighbour is answered; None if the photo is not here."""
        key = picture, size
        kept = self._kept.get(key)
        if kept is None:
            return None
        self._kept.move_to_end(key)
        try:
            answer = await trio.to_thread.run_sync(self._file(key, is_own=kept.is_own).read_bytes)
            jpeg_in(answer, picture, size)
        except (OSError, RemoteError) as error:
            log.warning("a photo is damaged, and fetched again: %s", error)
            async with self._writing:
                await self._let_go([key])
            return None
        return answer

    async def put(
        self, picture: bytes, size: PictureSize, answer: bytes, until_ms: int, *, is_own: bool
    ) -> None:
        """Keep a photo that was checked.

        Raises:
            RefusedError: the own ones leave no room.
        """
        key = picture, size
        async with self._writing:
            if key in self._kept and (self._kept[key].is_own or not is_own):
                self.keep_until(picture, until_ms)
                return
            await self._let_go([key])
            await self._let_go(self._in_the_way(len(answer), is_own=is_own))
            kept = _Kept(len(answer), until_ms, is_own)
            try:
                await in_thread(self._write, self._file(key, is_own=is_own), answer, kept)
            except OSError as error:
                raise unwritable(self._path, error, "Make room on the disk.") from error
            self._kept[key] = kept
            self._bytes += kept.size

    def _write(self, file: Path, answer: bytes, kept: _Kept) -> None:
        self._path.mkdir(mode=0o700, exist_ok=True)
        if kept.is_own:
            replace_private(file, answer)
        else:
            handle = os.open(file, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
            with os.fdopen(handle, "wb") as opened:
                opened.write(answer)
        _set_end(file, kept.until_ms)

    def _in_the_way(self, more: int, *, is_own: bool) -> list[_Key]:
        """Return what makes room for so many bytes more."""
        free, gone = PICTURES_BYTES_MAX - self._bytes, list[_Key]()
        stay = self.stay() if free < more else ()
        for key, kept in self._kept.items():
            if free >= more:
                break
            if not kept.is_own and key[0] not in stay:
                gone.append(key)
                free += kept.size
        if free < more:
            if is_own:
                raise RefusedError(
                    "The photos of your offers leave no room for another.",
                    "Those of offers that have ended go by themselves after 30 days.",
                )
            raise RefusedError("There is no room for others' photos.")
        return gone

    def keep_until(self, picture: bytes, until_ms: int) -> None:
        """Keep both sizes of a photo at least until then."""
        for size in PictureSize:
            kept = self._kept.get((picture, size))
            if kept is not None and kept.until_ms < until_ms:
                kept.until_ms = until_ms
                try:
                    _set_end(self._file((picture, size), is_own=kept.is_own), until_ms)
                except OSError as error:
                    log.warning("a photo may be let go of early: %s", error)

    async def run(self) -> None:
        """Let go of photos whose time is over, for ever."""
        while True:
            await self.forget()
            await trio.sleep(FORGET_EVERY_S)

    async def forget(self) -> None:
        """Let go of photos whose time is over."""
        now_ms = self._clock()
        async with self._writing:
            over = [key for key, kept in self._kept.items() if kept.until_ms < now_ms]
            stay = self.stay() if over else ()
            await self._let_go([key for key in over if key[0] not in stay])

    async def forget_short(self, picture: bytes, until_ms: int) -> None:
        """Let go of a photo that is not to be kept for longer than until then."""
        async with self._writing:
            keys = [(picture, size) for size in PictureSize]
            kept = [self._kept[key] for key in keys if key in self._kept]
            if all(one.until_ms <= until_ms for one in kept) and picture not in self.stay():
                await self._let_go(keys)

    async def erase(self, pictures: Iterable[bytes]) -> None:
        """Let go of both sizes of these photos."""
        async with self._writing:
            await self._let_go([(each, size) for each in pictures for size in PictureSize])

    async def _let_go(self, keys: list[_Key]) -> None:
        files = list[Path]()
        for key in keys:
            if (kept := self._kept.pop(key, None)) is not None:
                self._bytes -= kept.size
                files.append(self._file(key, is_own=kept.is_own))
        if files:
            await in_thread(_remove, files)


def _set_end(file: Path, until_ms: int) -> None:
    os.utime(file, ns=(until_ms * 1_000_000, until_ms * 1_000_000))


def _remove(files: list[Path]) -> None:
    for file in files:
        try:
            file.unlink(missing_ok=True)
        except OSError as error:
            log.warning("a photo stays on the disk: %s", error)
