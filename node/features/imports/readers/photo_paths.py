"""Photo names in imported tables, which must refer to files inside the table's folder.

The table may come from someone else. It must not be able to publish a photo from elsewhere on
this machine, and nothing is downloaded from the internet.
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from passby.protocol.limits import PICTURES_MAX

_PHOTO_NAME: Final = re.compile(r"(?!\w+:)[^;|]+\.(?:jpe?g|png|webp|gif|avif)", re.IGNORECASE)


def is_photo(cell: str) -> bool:
    """Return whether a cell contains only image file names, and no URLs."""
    return all(
        _PHOTO_NAME.fullmatch(name.strip()) for name in re.split("[;|]", cell) if name.strip()
    )


def photos_in(cell: str) -> tuple[str, ...]:
    """Return up to `PICTURES_MAX` photo file names from a cell, separated by ";" or "|".

    Returns an empty tuple if the cell contains anything else, such as a URL.
    """
    names = tuple(name.strip() for name in re.split("[;|]", cell) if name.strip())
    return names[:PICTURES_MAX] if is_photo(cell) else ()


def photo_file(table: Path, name: str) -> Path | None:
    """Resolve a photo name from a table. Returns None unless it is a file within its folder."""
    folder = table.parent.resolve()
    try:
        file = (folder / name.replace("\\", "/")).resolve()
        return file if file.is_relative_to(folder) and file.is_file() else None
    except (OSError, ValueError, RuntimeError):  # invalid file name, or a symlink loop
        return None
