"""Saves the slow parts of the index of the user's listings: reading them and classifying names.

The file is a digest followed by MessagePack. The digest also covers the lexicon's version, so a
damaged or outdated file is ignored.
"""

from __future__ import annotations

from hashlib import blake2b
from pathlib import Path
from typing import Final

import msgspec

from passby.geo.book_lots import Side
from passby.node.api.fuzzy_name_matching import Candidate
from passby.node.home.atomic_files import replace_private

NAME: Final = "own-listings.index"
_DIGEST_BYTES: Final = 16

Meanings = dict[str, tuple[tuple[str, ...], tuple[str, ...]]]
"""What `SimilarNames` has derived from each name."""


class Snapshot(msgspec.Struct, frozen=True):
    """The fields of each `OwnListing`, and the meanings of their names."""

    versions: list[tuple[int, bytes, Side, Candidate]]
    meanings: Meanings


def _digest(lexicon_version: str, data: bytes) -> bytes:
    return blake2b(lexicon_version.encode() + data, digest_size=_DIGEST_BYTES).digest()


def save(path: Path, snapshot: Snapshot, lexicon_version: str) -> None:
    """Atomically replace the file. Raises `OSError` if that fails."""
    data = msgspec.msgpack.encode(snapshot)
    replace_private(path, _digest(lexicon_version, data) + data)


def load(path: Path, lexicon_version: str) -> Snapshot | None:
    """Return the saved snapshot, or None if it is missing, damaged or outdated."""
    try:
        content = path.read_bytes()
        digest, data = content[:_DIGEST_BYTES], content[_DIGEST_BYTES:]
        is_valid = digest == _digest(lexicon_version, data)
        return msgspec.msgpack.decode(data, type=Snapshot) if is_valid else None
    except (OSError, msgspec.DecodeError):
        return None
