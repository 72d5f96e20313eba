"""The passby installers that a node offers for download on its invitation pages."""

from __future__ import annotations

import hashlib
import re
import shutil
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import Final, NamedTuple

import trio

from passby.node.home.atomic_files import unwritable
from passby.node.version import own_version
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _

PACKAGES_MAX: Final = 12
"""Maximum number of installers in an invitation, enough for all builds of one release.

The invitation's message has a line for each.
"""

_NAME: Final = re.compile(r"passby_[0-9][A-Za-z0-9.+~]{0,45}_[A-Za-z0-9._-]{1,60}\.(?:deb|pyz)")
"""Matches installer names as `scripts/release.py` writes them: passby_VERSION_SYSTEM_PROCESSOR."""


class Package(NamedTuple):
    """An installer file: its name, target system, size in bytes and SHA-256 hash in hex."""

    name: str
    system: str
    size: int
    sha256: str


class Packages:
    """The directory of installers offered to invitees. Only the user adds files to it."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder

    async def handed_out(self) -> list[Package]:
        """Return up to PACKAGES_MAX of the most recently added installers, sorted by name."""
        return await trio.to_thread.run_sync(self._read)

    def _read(self) -> list[Package]:
        there, found = [], []
        for path in _packages_in(self.folder):
            with suppress(OSError):  # deleted in the meantime
                seen = path.stat()
                there.append((seen.st_mtime_ns, path, seen.st_size))
        # Hash only the newest. More would overflow the cache and be hashed again on every visit.
        for changed_ns, path, size in sorted(there, reverse=True)[:PACKAGES_MAX]:
            with suppress(OSError):  # unreadable
                found.append(_package(path, size, changed_ns))
        return sorted(found)

    def at_hand(self) -> list[Path]:
        """Return this version's installers found elsewhere on this machine and not yet offered.

        Searches the build output, apt's cache and the user's Downloads directory.
        """
        built = Path(__file__).resolve().parents[3] / "dist"
        places = (built, Path("/var/cache/apt/archives"), Path.home() / "Downloads")
        own = f"passby_{own_version()}_"
        found = (path for place in places for path in _packages_in(place))
        new = (path for path in found if not (self.folder / path.name).exists())
        return [path for path in new if path.name.startswith(own)][:PACKAGES_MAX]

    def take(self, path: Path) -> None:
        """Copy the installer at `path` into the directory, so that invitations offer it.

        Raises:
            RefusedError: the file does not match its checksum in a SHA256SUMS file next to it.
            LocalError: the file cannot be copied.
        """
        coming, sums = self.folder / ".coming", path.with_name("SHA256SUMS")
        try:
            self.folder.mkdir(mode=0o700, exist_ok=True)
            shutil.copyfile(path, coming)
            lines = sums.read_text("utf-8", "replace").splitlines() if sums.is_file() else []
            told = {line[:64].lower() for line in lines if line.rstrip().endswith(path.name)}
            if told and _sha256(coming) not in told:
                raise RefusedError(
                    _("{name} is not what its checksum says.", name=path.name),
                    _("Get it anew from whoever gave it to you."),
                )
            coming.rename(self.folder / path.name)
        except OSError as error:
            raise unwritable(self.folder, error) from error
        finally:
            with suppress(OSError):
                coming.unlink()

    def drop(self) -> None:
        """Delete all installers from the directory, so that invitations offer none."""
        try:
            for path in _packages_in(self.folder):
                path.unlink()
        except OSError as error:
            raise unwritable(self.folder, error) from error


def _packages_in(folder: Path) -> list[Path]:
    try:
        return sorted(path for path in folder.iterdir() if _NAME.fullmatch(path.name))
    except OSError:
        return []


@lru_cache(maxsize=2 * PACKAGES_MAX)
def _package(path: Path, size: int, _changed_ns: int) -> Package:
    """Describe and hash an installer. Cached until it changes, as it has hundreds of megabytes."""
    system = path.stem.split("_", 2)[2].replace("_", ", ", 1)
    return Package(path.name, system, size, _sha256(path))


def _sha256(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
