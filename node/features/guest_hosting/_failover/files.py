"""The files through which the operator's node informs the other processes on its machine.

    HOME/guests/.community/nodes.json     the web origin of each partner, by peer id
                           DEVICE.json    where a guest's backup is, and where they have moved

The node can derive them again, so a damaged file counts as a missing one.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final, TypeVar

import msgspec

from passby.node._wakeups import pipes as _pipes
from passby.node.features.guest_hosting.guest_store import FOLDER, Guests
from passby.node.home.atomic_files import replace_private, unwritable
from passby.protocol.errors import LocalError, RemoteError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural
from passby.protocol.keys import Certificate

RECOVERY_PATH: Final = "/recover"
_T = TypeVar("_T")


class GuestRecord(msgspec.Struct, frozen=True):
    """Whether a guest would survive the loss of this machine.

    Attributes:
        copies: the creation time of the backup that each partner has.
        neighbour_ms: that of the newest backup that another trusted peer has, or 0.
        is_safe: whether a partner that hosts guests, or a trusted peer, has a current backup.
        is_revoked: whether the guest has left.
        moved_to: the web origin of their new host, if that is a partner.
    """

    copies: dict[str, int] = {}
    neighbour_ms: int = 0
    is_safe: bool = False
    is_revoked: bool = False
    moved_to: str = ""

    @property
    def copied_ms(self) -> int:
        """The creation time of the newest backup on a partner, or 0."""
        return max(self.copies.values(), default=0)


class CommunityFiles:
    """Reads and writes the files of the operator whose data directory is `operator`."""

    def __init__(self, operator: Path) -> None:
        self._folder = operator / FOLDER / ".community"
        self._partner_pipes = operator / FOLDER / ".pipes" / "partners"

    def partners(self) -> dict[str, str]:
        return self._read("nodes", dict[str, str])

    def write_partners(self, origins: dict[str, str]) -> None:
        if origins != self.partners():
            self._write("nodes", origins)
            _pipes.notify_pipes(self._partner_pipes)

    async def watch_partners(self, guest: str, on_change: Callable[[], None]) -> None:
        """Call `on_change` at once and whenever `partners` has changed, until cancelled."""
        await _pipes.watch_pipe(self._partner_pipes / guest, on_change)

    def recovery_links(self) -> list[str]:
        return [origin + RECOVERY_PATH for origin in self.partners().values() if origin]

    def guest(self, device: bytes) -> GuestRecord:
        return self._read(device.hex(), GuestRecord)

    def write_guest(self, device: bytes, record: GuestRecord) -> None:
        self._write(device.hex(), record)

    def delete_guests(self, devices: Iterable[bytes]) -> None:
        try:
            for device in devices:
                (self._folder / f"{device.hex()}.json").unlink(missing_ok=True)
        except OSError as error:
            raise unwritable(self._folder, error) from error

    def _read(self, name: str, kind: type[_T]) -> _T:
        try:
            return msgspec.json.decode((self._folder / f"{name}.json").read_bytes(), type=kind)
        except (OSError, msgspec.DecodeError, UnicodeDecodeError):
            return kind()

    def _write(self, name: str, value: object) -> None:
        try:
            for folder in (self._folder.parent, self._folder):
                folder.mkdir(mode=0o700, exist_ok=True)
            replace_private(self._folder / f"{name}.json", msgspec.json.encode(value))
        except OSError as error:
            raise unwritable(self._folder, error) from error


def is_guest_directory(home: Path) -> bool:
    return home.parent.name == FOLDER and (home.parents[1] / "config.toml").exists()


def folder_version(guests: Guests) -> tuple[int, int] | None:
    """Return a value that changes whenever a guest is added or removed."""
    try:
        status = guests.path.stat()
    except OSError:
        return None
    return status.st_mtime_ns, status.st_nlink


async def watch_guests(guests: Guests, reader: str, on_change: Callable[[], None]) -> None:
    """Call `on_change` at once and whenever a guest is added or removed, until cancelled."""
    await _pipes.watch_pipe(guests._pipes_dir / reader, on_change)  # noqa: SLF001 - same package


def certificate_of(guests: Guests, name: str) -> Certificate | None:
    """Return a guest's device certificate, or None if their data directory is damaged."""
    with suppress(LocalError, RemoteError):
        return Certificate.parse(guests.home(name).certificate)
    return None


def record_of(guests: Guests, name: str) -> GuestRecord:
    certificate = certificate_of(guests, name)
    return (
        CommunityFiles(guests.operator).guest(certificate.device) if certificate else GuestRecord()
    )


def at_risk(guests: Guests) -> list[str]:
    """Return the names of the guests who have no current backup on another node."""
    records = {name: record_of(guests, name) for name in guests.to_run()}
    return [name for name, record in records.items() if not (record.is_safe or record.is_revoked)]


def warning(count: int) -> tuple[str, str]:
    """Return the operator's warning about `count` such guests, and what to do."""
    problem = gettext_plural(
        count,
        "{number} guest has no current backup on another node.",
        "{number} guests have no current backup on another node.",
    )
    return problem, _(
        "Add a second node that hosts guests, or check that it is online: `passby community nodes`"
    )


def _identity(folder: os.DirEntry[str]) -> tuple[str, int, int]:
    """Distinguish a guest from an erased one, whose name and inode they may have reused."""
    configured_ns = 0
    with suppress(OSError):
        configured_ns = Path(folder.path, "config.toml").stat().st_mtime_ns
    return folder.name, folder.inode(), configured_ns


class GuestKeys:
    """A cache of the guests' keys."""

    def __init__(self, guests: Guests) -> None:
        self._guests = guests
        self._version: tuple[int, int] | None = None
        self._certificates: dict[tuple[str, int, int], Certificate] = {}
        self._roots: dict[bytes, bytes] = {}
        self._removed: dict[str, Certificate | None] = {}

    def removed(self) -> list[bytes]:
        """Return the devices of the guests whose directories are archived, latest first."""
        folders = [f".left/{path.name}" for path in self._guests.path.glob(".left/*")]
        folders.sort(key=lambda folder: folder.rpartition("-")[2], reverse=True)
        self._removed = {
            folder: self._removed.get(folder) or certificate_of(self._guests, folder)
            for folder in folders
        }
        return [certificate.device for certificate in self._removed.values() if certificate]

    def roots(self) -> dict[bytes, bytes]:
        """Return each guest's root key, by device key."""
        if (version := folder_version(self._guests)) not in (None, self._version):
            with os.scandir(self._guests.path) as entries:
                folders = [_identity(entry) for entry in entries if entry.name[0] != "."]
            known = self._certificates
            self._certificates = {
                folder: certificate
                for folder in folders
                if (certificate := known.get(folder) or certificate_of(self._guests, folder[0]))
            }
            self._roots = {each.device: each.root for each in self._certificates.values()}
            self._version = version
        return self._roots
