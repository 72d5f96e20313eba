"""The list of authors that the user follows, stored in the data directory."""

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
    """A followed author's key in hex, and when they were followed, in Unix milliseconds."""

    author: KeyHex
    since_ms: int

    @property
    def key(self) -> bytes:
        return bytes.fromhex(self.author)


class FollowedAuthors:
    """The authors that the user follows, in the order in which they were added.

    Args:
        path: the private file that stores the list. None keeps it in memory only.
    """

    def __init__(self, path: Path | None = None) -> None:
        self._file: PrivateFile[tuple[Followed, ...]] = PrivateFile(path, tuple[Followed, ...], ())
        self.on_changed = Callbacks[Callable[[], None]]()
        """Callbacks that run after an author is followed or unfollowed."""

    def all(self) -> tuple[Followed, ...]:
        return self._file.read()[:FOLLOWED_MAX]

    def authors(self) -> tuple[bytes, ...]:
        return tuple(followed.key for followed in self.all())

    def add(self, author: bytes, now_ms: int) -> bool:
        """Follow an author, or return False if they are already followed. Durable on return.

        Raises:
            RefusedError: the user already follows `FOLLOWED_MAX` authors.
        """
        current = self.all()
        if author in self.authors():
            return False
        if len(current) >= FOLLOWED_MAX:
            raise RefusedError(
                _(
                    "You can follow at most {followed_max} people.",
                    followed_max=FOLLOWED_MAX,
                ),
                "To unfollow someone: passby neighbour unfollow AUTHOR",
            )
        self._write((*current, Followed(author.hex(), now_ms)))
        return True

    def remove(self, author: bytes) -> bool:
        """Stop following an author. Returns False if they were not followed."""
        remaining = tuple(followed for followed in self.all() if followed.key != author)
        if len(remaining) == len(self.all()):
            return False
        self._write(remaining)
        return True

    def _write(self, followed: tuple[Followed, ...]) -> None:
        self._file.write(followed)
        for callback in self.on_changed:
            callback()
