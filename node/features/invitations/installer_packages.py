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

_PACKAGE_NAME: Final = re.compile(
    r"passby_[0-9][A-Za-z0-9.+~]{0,45}_[A-Za-z0-9._-]{1,60}\.(?:deb|pyz)"
)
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
        return await trio.to_thread.run_sync(self._scan)

    def _scan(self) -> list[Package]:
        candidates, packages = [], []
        for path in _packages_in(self.folder):
            with suppress(OSError):  # deleted in the meantime
                stat = path.stat()
                candidates.append((stat.st_mtime_ns, path, stat.st_size))
        # Hash only the newest. More would overflow the cache and be hashed again on every visit.
        for changed_ns, path, size in sorted(candidates, reverse=True)[:PACKAGES_MAX]:
            with suppress(OSError):  # unreadable
                packages.append(_describe_package(path, size, changed_ns))
        return sorted(packages)

    def at_hand(self) -> list[Path]:
        """Return local installers of this passby version that are not yet offered to invitees.

        Searches the build output, apt's cache and the user's Downloads directory. Returns at most
        PACKAGES_MAX paths.
        """
        build_dir = Path(__file__).resolve().parents[3] / "dist"
        directories = (build_dir, Path("/var/cache/apt/archives"), Path.home() / "Downloads")
        prefix = f"passby_{own_version()}_"
        candidates = (path for directory in directories for path in _packages_in(directory))
        not_offered = (path for path in candidates if not (self.folder / path.name).exists())
        return [path for path in not_offered if path.name.startswith(prefix)][:PACKAGES_MAX]

    def take(self, path: Path) -> None:
        """Copy the installer at `path` into the directory, so that invitations offer it.

        Raises:
            RefusedError: the file does not match its checksum in a SHA256SUMS file next to it.
            LocalError: the file cannot be copied.
        """
        temporary, checksum_file = self.folder / ".coming", path.with_name("SHA256SUMS")
        try:
            self.folder.mkdir(mode=0o700, exist_ok=True)
            shutil.copyfile(path, temporary)
            lines = (
                checksum_file.read_text("utf-8", "replace").splitlines()
                if checksum_file.is_file()
                else []
            )
            checksums = {line[:64].lower() for line in lines if line.rstrip().endswith(path.name)}
            if checksums and _sha256(temporary) not in checksums:
                raise RefusedError(
                    _("{name} doesn't match its checksum.", name=path.name),
                    _("Ask the person who sent it for a new copy."),
                )
            temporary.rename(self.folder / path.name)
        except OSError as error:
            raise unwritable(self.folder, error) from error
        finally:
            with suppress(OSError):
                temporary.unlink()

    def drop(self) -> None:
        """Delete all installers from the directory, so that invitations offer none."""
        try:
            for path in _packages_in(self.folder):
                path.unlink()
        except OSError as error:
            raise unwritable(self.folder, error) from error


def _packages_in(folder: Path) -> list[Path]:
    try:
        return sorted(path for path in folder.iterdir() if _PACKAGE_NAME.fullmatch(path.name))
    except OSError:
        return []


@lru_cache(maxsize=2 * PACKAGES_MAX)
def _describe_package(path: Path, size: int, _changed_ns: int) -> Package:
    """Describe and hash an installer. Cached by size and mtime, because hashing it is slow.

    An installer has hundreds of megabytes.
    """
    system = path.stem.split("_", 2)[2].replace("_", ", ", 1)
    return Package(path.name, system, size, _sha256(path))


def _sha256(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
