"""Content-addressed URLs for style sheets and scripts.

Browsers cache such a URL for ever. A page then needs one request, and cannot lose its styles or
scripts when the connection drops just after the HTML has arrived.
"""

from __future__ import annotations

import hashlib
from functools import lru_cache
from pathlib import Path
from typing import Final

from passby.node.manifest import manifests

_CACHED_FILES_MAX: Final = 256
"""Several times the number of style sheets and scripts."""


def folders() -> list[Path]:
    """Return the folders that are served under `/static/`, in order of precedence."""
    features = [manifest.path(manifest.static) for manifest in manifests() if manifest.static]
    return [Path(__file__).parent / "static", *map(Path, features)]


def version(name: str) -> str | None:
    """Return a hash of a static file's current content, or None if the file is unreadable."""
    try:
        path = _locate(name)
        status = path.stat()
        # Package managers restore the modification time, but cannot set the change time.
        return _content_hash(path, status.st_ctime_ns, status.st_size)
    except OSError:  # an upgrade may be replacing the file
        return None


def url(name: str) -> str:
    """Return the URL of a static file's current version. Templates call this as `static_url`.

    JavaScript modules must not use it: they import each other by plain URL, and would load twice.
    """
    return f"/static/{name}?v={version(name) or ''}"


@lru_cache(_CACHED_FILES_MAX)
def _locate(name: str) -> Path:
    for folder in folders():
        if (folder / name).is_file():
            return folder / name
    raise FileNotFoundError(name)


@lru_cache(_CACHED_FILES_MAX)
def _content_hash(path: Path, _changed_ns: int, _size: int) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest()[:12]
