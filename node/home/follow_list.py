"""The people whom the person follows, kept in the home."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Annotated

import msgspec

from passby.node.callbacks import Callbacks
from passby.node.home.atomic_files import FOLLOWED_MAX, PrivateFile
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _

KeyHex = Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f]{64}\Z")]


class Followed(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One author, in hex, and since when, Unix milliseconds."""

    author: KeyHex
    since_ms: int

    @property
    def key(self) -> bytes:
        return bytes.fromhex(self.author)


class FollowedAuthors:
    """The authors that are followed, the longest followed first.

    Args:
        path: the private file that keeps them; None keeps them in memory.
    """

    def __init__(self, path: Path | None = None) -> None:
        self._file: PrivateFile[tuple[Followed, ...]] = PrivateFile(path, tuple[Followed, ...], ())
        self.on_changed = Callbacks[Callable[[], None]]()
        """Called whenever one is added or removed."""

    def all(self) -> tuple[Followed, ...]:
        return self._file.read()[:FOLLOWED_MAX]

    def authors(self) -> tuple[bytes, ...]:
        return tuple(one.key for one in self.all())

    def add(self, author: bytes, now_ms: int) -> bool:
        """Follow an author; return False if it is followed already. On disk when this returns.

        Raises:
            RefusedError: FOLLOWED_MAX are followed.
        """
        held = self.all()
        if author in self.authors():
            return False
        if len(held) >= FOLLOWED_MAX:
            raise RefusedError(
                _(
                    "You follow {followed_max} people already, which is the most.",
                    followed_max=FOLLOWED_MAX,
                ),
                "Stop following one: passby unfollow AUTHOR",
            )
        self._write((*held, Followed(author.hex(), now_ms)))
        return True

    def remove(self, author: bytes) -> bool:
        """Stop following an author; return False if it was not followed."""
        left = tuple(one for one in self.all() if one.key != author)
        if len(left) == len(self.all()):
            return False
        self._write(left)
        return True

    def _write(self, followed: tuple[Followed, ...]) -> None:
        self._file.write(followed)
        for tell in self.on_changed:
            tell()
