"""The server side of the backup protocol: stores encrypted backups for other devices.

A node stores backups for the user's other devices, and for devices whose mailbox it runs. Only a
backup's owner can decrypt it. A peer that asks to fetch a backup must first prove that it has the
owner's root key, and learns nothing about the stored backups otherwise.

The backups of guests, whether of this node or of another in its community, have no rate limit and
no fixed total. The free disk space limits them.
"""

from __future__ import annotations

import logging
import re
import shutil
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import trio

from passby.node import _community
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.home.atomic_files import (
    files_in,
    in_thread,
    replace_private,
    sync_folder,
    unwritable,
)
from passby.node.messages.retention_limits import BACKUP_CARRY_S
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.rpc import read_framed
from passby.node.network.token_bucket import Buckets
from passby.node.storage.chains import Chains
from passby.protocol.backup_messages import (
    KEEP_MAX,
    NONCE_BYTES,
    FetchBackup,
    KeepBackup,
    KeepStatus,
    fetching_backup,
    parse_keeper_request,
)
from passby.protocol.codec import encode_uvarint, read_uvarint
from passby.protocol.errors import Code, DamagedError, Exit, LocalError, RemoteError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import SIGNATURE_BYTES, verify
from passby.protocol.limits import KEPT_BACKUP_MAX
from passby.protocol.os_errors import os_reason

BACKUPS_CARRIED_MAX: Final = 2
"""Maximum number of concurrent backup transfers.

Each is buffered in memory, so together they use up to 32 MiB.
"""
BACKUP_PEER_PER_HOUR: Final = 60
"""Average number of backup requests allowed per peer and hour.

Ten times as many as an honest peer needs.
"""
BACKUP_PEER_BURST: Final = 8
"""Number of backup requests that one peer may send in a burst before it is rate-limited."""
BACKUP_PEERS_METERED_MAX: Final = 1024
"""Maximum number of peers tracked by the backup rate limiter.

The oldest is evicted first, which resets its limit.
"""

BACKUP_PROTOCOL: Final = "/passby/backup/1"
log = logging.getLogger(__name__)


class BackupKeeper:
    """Accepts backups from authorised devices and returns them to their owners.

    Only the newest backup of each device is stored.

    Args:
        network: the network on which the backup protocol handler is registered immediately.
        chains: reports which devices are revoked or frozen, and supplies the time and random bytes.
        store: the storage for the backups.
        holds_for: returns whether the user has agreed to store data for the given device key.
        person: the user's root public key. Devices certified by it need no such agreement. None on
            a trip device, which must not reveal its owner.
    """

    def __init__(
        self,
        network: Network,
        chains: Chains,
        store: BackupStore,
        holds_for: Callable[[bytes], bool],
        person: bytes | None,
        *,
        _partners: _community.Community | None = None,
    ) -> None:
        self._community = _partners or _community.Community()
        self._network = network
        self._chains = chains
        self.store = store
        self._is_hosted = holds_for
        self._own_root = person
        self._active_transfers = 0
        self._rate_limits = Buckets[PeerId](
            BACKUP_PEER_PER_HOUR / 3600, BACKUP_PEER_BURST, BACKUP_PEERS_METERED_MAX
        )
        network.handle(BACKUP_PROTOCOL, self._serve)

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S) as scope:
            request = parse_keeper_request(await read_framed(stream, KEEP_MAX))
            is_guests = isinstance(request, KeepBackup) and self._is_guests(request, stream.peer)
            if not is_guests and not self._rate_limits.take(stream.peer, trio.current_time()):
                await _send_status(stream, KeepStatus.NOT_NOW)
                return
            try:
                match request:
                    case KeepBackup():
                        await self._receive_upload(stream, request, scope)
                    case FetchBackup():
                        await self._send_backup(stream, request, scope)
            except LocalError as error:
                log.warning("could not store another user's backup: %s", error)
                await _send_status(stream, KeepStatus.NOT_NOW)

    def _is_guests(self, request: KeepBackup, peer: PeerId) -> bool:
        """Return whether an upload is the backup of a guest of this node, or of the uploader."""
        community, device = self._community, request.certificate.device
        is_partners = community.is_partner(peer) and device in community.partner_guests
        return is_partners or device in community.guests()

    def _is_busy(self) -> bool:
        return self._active_transfers >= BACKUPS_CARRIED_MAX * self._community.scale

    @contextmanager
    def _transfer(self, scope: trio.CancelScope) -> Iterator[None]:
        """Count a backup transfer as in progress and extend its timeout to `BACKUP_CARRY_S`."""
        self._active_transfers += 1
        scope.deadline = trio.current_time() + BACKUP_CARRY_S
        try:
            yield
        finally:
            self._active_transfers -= 1

    async def _receive_upload(
        self, stream: Stream, asked: KeepBackup, scope: trio.CancelScope
    ) -> None:
        status = self._check_upload(asked, is_guests=self._is_guests(asked, stream.peer))
        if status is not KeepStatus.SEND:
            await _send_status(stream, status)
            return
        with self._transfer(scope):
            await _send_status(stream, status)
            data = await read_framed(stream, asked.size)
            if not asked.is_about(data):
                raise RemoteError(Code.BAD_FIELD, "backup does not match its signature")
            is_stored = await self.store.put(asked, data)
        for callback in self._community.on_backup if is_stored else ():
            await callback(asked.certificate.device, asked.made_at_ms)
        await _send_status(stream, KeepStatus.KEPT if is_stored else KeepStatus.NOT_NOW)

    def _check_upload(self, request: KeepBackup, *, is_guests: bool) -> KeepStatus:
        """Return SEND if the announced backup may be uploaded, else the reason for refusing."""
        certificate = request.certificate
        if self._chains.is_closed(certificate.device):
            # Someone who has a lost or stolen device must not be able to overwrite a good backup.
            return KeepStatus.NOT_SERVED
        if not (
            is_guests or certificate.root == self._own_root or self._is_hosted(certificate.device)
        ):
            return KeepStatus.NOT_SERVED
        if request.size > KEPT_BACKUP_MAX:
            return KeepStatus.TOO_LARGE
        existing = self.store.of_device(certificate.device)
        if is_guests and existing == _metadata(request):  # the earlier response was lost
            return KeepStatus.KEPT
        # A stored backup that is dated in the future came from a wrong clock, so any backup may
        # replace it.
        if (
            existing is not None
            and request.made_at_ms <= existing.made_at_ms <= self._chains.now_ms()
        ):
            return KeepStatus.NOT_NOW
        if not self.store.has_room(request):
            if is_guests:
                self._community.refused_backups.add(certificate.device)
                for callback in self.store._on_refused:  # noqa: SLF001 - same module
                    callback()
            return KeepStatus.NOT_NOW
        self._community.refused_backups.discard(certificate.device)
        return KeepStatus.NOT_NOW if self._is_busy() else KeepStatus.SEND

    async def _send_backup(
        self, stream: Stream, request: FetchBackup, scope: trio.CancelScope
    ) -> None:
        """Challenge the peer to sign with an owner's root key, then send their newest backup.

        An empty frame is sent if no matching backup is stored, and the status NOT_NOW if too many
        transfers are in progress.
        """
        nonce = self._chains.draw(NONCE_BYTES)
        await stream.send_all(encode_uvarint(NONCE_BYTES) + nonce)
        signature = await read_framed(stream, SIGNATURE_BYTES)
        challenge = fetching_backup(nonce, self._network.peer_id, stream.peer)
        if len(signature) != SIGNATURE_BYTES or not verify(request.root, signature + challenge):
            raise RemoteError(Code.BAD_SIGNATURE, "another's backup asked for")
        if self._is_busy():
            await _send_status(stream, KeepStatus.NOT_NOW)
            return
        with self._transfer(scope):
            backup = self.store.newest(request.root, request.device)
            data = b"" if backup is None else await self.store.read(backup)
            await stream.send_all(encode_uvarint(len(data)) + data)


async def _send_status(stream: Stream, status: KeepStatus) -> None:
    await stream.send_all(bytes([1, status]))


# On-disk storage for other devices' backups. There is one file per device, with its newest backup:
#
#     BACKUPS/DEVICE         uvarint length ‖ KEEP ‖ encrypted backup
#
# KEEP is the signed header that identifies the device and its owner (see
# `passby.protocol.backup_messages`). Only the owner can decrypt the backup.

BACKUPS_OF_PERSON_MAX: Final = 8
"""Maximum number of one person's devices whose backups are stored.

Beyond this, the oldest backup is deleted.
"""
BACKUPS_BYTES_MAX: Final = 256 * 2**20
"""Maximum total size in bytes of the backups stored for others, about that of a ledger.

A community node on a larger machine allows a multiple of it.
"""
BACKUP_FOR_S: Final = 366 * 24 * 3600
"""Age in seconds after which a backup that was not renewed may be deleted.

Someone who has lost all their devices has a year to restore.
"""

_FREE_BYTES_MIN: Final = 256 * 2**20
"""Disk space that guests' backups always leave free."""
_LENGTH_MAX = 2
"""Maximum size in bytes of the uvarint length prefix of a KEEP header."""


@dataclass(frozen=True, slots=True)
class HeldBackup:
    """A stored backup's metadata: owner's root key, device key, creation time and byte size."""

    root: bytes
    device: bytes
    made_at_ms: int
    size: int


class BackupStore:
    """Stores one backup file per device, within a per-person limit and a total size limit.

    Args:
        path: the directory for the files. It is created when the first backup is stored.
        clock: returns the time in Unix milliseconds, to decide which backups have expired.
    """

    def __init__(
        self,
        path: Path,
        clock: Clock,
        *,
        _partners: _community.Community | None = None,
        _is_revoked: Callable[[bytes], bool] = lambda _device: False,
    ) -> None:
        self._on_refused = Callbacks[Callable[[], None]]()
        """Called when there was no room for a guest's backup."""
        self._is_revoked = _is_revoked
        self._community = _partners or _community.Community()
        self._path = path
        self._clock = clock
        self._metadata: dict[bytes, HeldBackup] = {}
        self._write_lock = trio.Lock()
        for device in kept_devices(path):
            self._index_file(path / device.hex())

    def _index_file(self, file: Path) -> None:
        """Add a backup file's metadata to the index. Skips a damaged or truncated file."""
        try:
            with file.open("rb") as stream:
                prefix = stream.read(_LENGTH_MAX + KEEP_MAX)
            length, offset = read_uvarint(prefix, 0, KEEP_MAX)
            header = parse_keeper_request(prefix[offset : offset + length])
        except (OSError, RemoteError) as error:
            log.warning("%s is no backup: %s", file, error)
            return
        if isinstance(header, KeepBackup) and file.stat().st_size == offset + length + header.size:
            self._metadata[header.certificate.device] = _metadata(header)

    def all(self) -> list[HeldBackup]:
        return list(self._metadata.values())

    def of_device(self, device: bytes) -> HeldBackup | None:
        return self._metadata.get(device)

    def newest(self, root: bytes, device: str = "") -> HeldBackup | None:
        """Return the newest backup of the person with root key `root`, or None if there is none.

        `device` restricts the search to devices whose hex-encoded key starts with that prefix.
        """
        candidates = [
            backup
            for backup in self._metadata.values()
            if backup.root == root and backup.device.hex().startswith(device)
        ]
        return max(candidates, key=lambda backup: backup.made_at_ms, default=None)

    def has_room(self, asked: KeepBackup) -> bool:
        """Return whether the backup fits within the total size limit after evictions."""
        return self._fits(asked, self._evicted_by(asked))

    def _fits(self, asked: KeepBackup, evicted: set[HeldBackup]) -> bool:
        community = self._community
        guests = {*community.guests(), *community.partner_guests}
        is_guests = asked.certificate.device in guests
        total_bytes = asked.size + sum(
            backup.size
            for backup in self._metadata.values()
            if backup not in evicted and (backup.device in guests) == is_guests
        )
        if not is_guests:
            return total_bytes <= BACKUPS_BYTES_MAX * community.scale
        # At least as much space as these backups take stays free for the accounts themselves.
        growth = asked.size - sum(backup.size for backup in evicted)
        free_bytes = shutil.disk_usage(self._path.parent).free - growth
        return growth <= 0 or free_bytes >= max(total_bytes, _FREE_BYTES_MIN)

    def _evicted_by(self, request: KeepBackup) -> set[HeldBackup]:
        """Return the backups that storing the new one would remove.

        If space is short, they include those of revoked devices whose owners have a newer backup.
        """
        evicted = set(self._obsoleted_by(request))
        if not self._fits(request, evicted):
            evicted.update(
                backup
                for backup in self._metadata.values()
                if self._is_revoked(backup.device) and backup != self.newest(backup.root)
            )
        return evicted

    def _obsoleted_by(self, request: KeepBackup) -> Sequence[HeldBackup]:
        """Return the backups that storing the new one removes even if there is enough space.

        These are expired backups, the owner's oldest backups beyond `BACKUPS_OF_PERSON_MAX`, and
        the device's previous backup.
        """
        oldest_ms = self._clock() - BACKUP_FOR_S * 1000
        device, root = request.certificate.device, request.certificate.root
        others = [backup for backup in self._metadata.values() if backup.device != device]
        expired = [backup for backup in others if backup.made_at_ms < oldest_ms]
        same_owner = [backup for backup in others if backup.root == root and backup not in expired]
        same_owner.sort(key=lambda backup: backup.made_at_ms, reverse=True)
        previous = self._metadata.get(device)
        return [
            *expired,
            *same_owner[BACKUPS_OF_PERSON_MAX - 1 :],
            *([previous] if previous else []),
        ]

    async def put(self, asked: KeepBackup, data: bytes) -> bool:
        """Store a backup, replacing the device's previous one. Return False if it does not fit.

        Raises:
            LocalError: the write failed. No previously stored backup is lost.
        """
        async with self._write_lock:
            if asked.certificate.device in self._community.erased or not self.has_room(asked):
                return False
            device = asked.certificate.device
            evicted = [backup for backup in self._evicted_by(asked) if backup.device != device]
            header = asked.encode()
            try:
                await in_thread(
                    self._write, device, encode_uvarint(len(header)) + header + data, evicted
                )
            except OSError as error:
                raise unwritable(self._path, error, "Free up some disk space.") from error
            for backup in evicted:
                del self._metadata[backup.device]
            self._metadata[device] = _metadata(asked)
            return True

    async def _erase(self, devices: Collection[bytes]) -> None:
        """Delete these devices' backups, even damaged or half-written ones. Raises `LocalError`."""
        async with self._write_lock:
            for file in files_in(self._path):
                key = re.search("[0-9a-f]{64}", file.name)
                if key and (device := bytes.fromhex(key[0])) in devices:
                    try:
                        await in_thread(file.unlink, missing_ok=True)
                    except OSError as error:
                        raise unwritable(file, error) from error
                    self._metadata.pop(device, None)

    def _write(self, device: bytes, data: bytes, evicted: Sequence[HeldBackup]) -> None:
        if not self._path.exists():
            self._path.mkdir(mode=0o700)
            sync_folder(self._path.parent)
        replace_private(self._path / device.hex(), data)
        for backup in evicted:
            (self._path / backup.device.hex()).unlink(missing_ok=True)

    async def read(self, held: HeldBackup) -> bytes:
        """Return a backup file's contents: uvarint length, signed KEEP header and encrypted backup.

        Raises:
            LocalError: the file cannot be read.
        """
        file = self._path / held.device.hex()
        try:
            return await trio.to_thread.run_sync(file.read_bytes)
        except OSError as error:
            raise _unreadable(file, error) from error


def kept_devices(folder: Path) -> list[bytes]:
    """Return the keys of the devices that have a backup file in `folder`.

    Safe to call while a node is using the directory.
    """
    names = [file.name for file in files_in(folder)]
    # The directory may also contain partly written files left by a crash.
    return [bytes.fromhex(name) for name in names if re.fullmatch("[0-9a-f]{64}", name)]


def read_kept(folder: Path, device: bytes) -> tuple[KeepBackup, bytes]:
    """Read a device's backup from `folder` and return its signed header and encrypted data.

    Raises:
        LocalError: the file cannot be read.
        DamagedError: the header is malformed, or the data does not match it.
    """
    file = folder / device.hex()
    try:
        contents = file.read_bytes()
    except OSError as error:
        raise _unreadable(file, error) from error
    try:
        length, offset = read_uvarint(contents, 0, KEEP_MAX)
        header, data = (
            parse_keeper_request(contents[offset : offset + length]),
            contents[offset + length :],
        )
    except RemoteError as error:
        raise _damaged(file) from error
    if not isinstance(header, KeepBackup) or not header.is_about(data):
        raise _damaged(file)
    return header, data


def _unreadable(file: Path, error: OSError) -> LocalError:
    return LocalError(
        _("{file} cannot be read: {why}.", file=file, why=os_reason(error)),
        exit_code=Exit.IO,
    )


def _damaged(file: Path) -> DamagedError:
    return DamagedError(
        _("{file} is damaged.", file=file),
        "The device that made this backup will upload a new one within a day.",
    )


def _metadata(request: KeepBackup) -> HeldBackup:
    certificate = request.certificate
    return HeldBackup(certificate.root, certificate.device, request.made_at_ms, request.size)
