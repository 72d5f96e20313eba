"""Keeps backups for others: the person's other devices, and those whose mail is held here.

Nobody but their person can open them, and nobody else is told whether one is kept.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import trio

from passby.node.clock import Clock
from passby.node.home.atomic_files import (
    files_in,
    in_thread,
    replace_private,
    sync_folder,
    unwritable,
)
from passby.node.messages.message_store import BACKUP_CARRY_S
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.rpc import Buckets, read_framed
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

BACKUPS_CARRIED_MAX: Final = 2
"""Backups that come or go at once, each held in memory: 32 MiB."""
BACKUP_PEER_PER_HOUR: Final = 60
"""Requests about backups that a peer makes on average: ten times what an honest one needs."""
BACKUP_PEER_BURST: Final = 8
"""And at once."""
BACKUP_PEERS_METERED_MAX: Final = 1024
"""Peers whose rate is remembered; the oldest is forgotten first, and begins anew."""

BACKUP_PROTOCOL: Final = "/passby/backup/1"
log = logging.getLogger(__name__)


class BackupKeeper:
    """Keeps the newest backup of each device that may leave one, and gives it to its person.

    Args:
        network: carries them; the handler is set at once.
        chains: tells which devices are sealed or proven false, and draws random numbers.
        store: where they are kept.
        holds_for: whether the person has agreed to keep things for a device.
        person: this person's root, whose devices need no such agreement; None on a trip, which
            must not show whose device this is.
    """

    def __init__(
        self,
        network: Network,
        chains: Chains,
        store: BackupStore,
        holds_for: Callable[[bytes], bool],
        person: bytes | None,
    ) -> None:
        self._network = network
        self._chains = chains
        self.store = store
        self._holds_for = holds_for
        self._person = person
        self._carried = 0
        self._buckets = Buckets[PeerId](
            BACKUP_PEER_PER_HOUR / 3600, BACKUP_PEER_BURST, BACKUP_PEERS_METERED_MAX
        )
        network.handle(BACKUP_PROTOCOL, self._serve)

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S) as scope:
            request = parse_keeper_request(await read_framed(stream, KEEP_MAX))
            if not self._buckets.take(stream.peer, trio.current_time()):
                await _answer(stream, KeepStatus.NOT_NOW)
                return
            try:
                match request:
                    case KeepBackup():
                        await self._take(stream, request, scope)
                    case FetchBackup():
                        await self._give(stream, request, scope)
            except LocalError as error:
                log.warning("a backup of somebody else: %s", error)
                await _answer(stream, KeepStatus.NOT_NOW)

    @contextmanager
    def _carrying(self, scope: trio.CancelScope) -> Iterator[None]:
        """Give a backup the time that it needs on its way."""
        self._carried += 1
        scope.deadline = trio.current_time() + BACKUP_CARRY_S
        try:
            yield
        finally:
            self._carried -= 1

    async def _take(self, stream: Stream, asked: KeepBackup, scope: trio.CancelScope) -> None:
        status = self._judge(asked)
        if status is not KeepStatus.SEND:
            await _answer(stream, status)
            return
        with self._carrying(scope):
            await _answer(stream, status)
            data = await read_framed(stream, asked.size)
            if not asked.is_about(data):
                raise RemoteError(Code.BAD_FIELD, "another backup than was signed for")
            kept = await self.store.put(asked, data)
        await _answer(stream, KeepStatus.KEPT if kept else KeepStatus.NOT_NOW)

    def _judge(self, asked: KeepBackup) -> KeepStatus:
        """Decide before anything is sent."""
        by = asked.certificate
        if self._chains.is_closed(by.device):
            # Whoever has a lost device must not put its backup in place of a good one.
            return KeepStatus.NOT_SERVED
        if by.root != self._person and not self._holds_for(by.device):
            return KeepStatus.NOT_SERVED
        if asked.size > KEPT_BACKUP_MAX:
            return KeepStatus.TOO_LARGE
        held = self.store.of_device(by.device)
        # One that is dated ahead was made by a wrong clock, and gives way to any other.
        if held is not None and asked.made_at_ms <= held.made_at_ms <= self._chains.now_ms():
            return KeepStatus.NOT_NOW
        if self._carried >= BACKUPS_CARRIED_MAX or not self.store.has_room(asked):
            return KeepStatus.NOT_NOW
        return KeepStatus.SEND

    async def _give(self, stream: Stream, asked: FetchBackup, scope: trio.CancelScope) -> None:
        """Have the peer prove that it is the person, and give it the newest backup, or nothing."""
        nonce = self._chains.draw(NONCE_BYTES)
        await stream.send_all(encode_uvarint(NONCE_BYTES) + nonce)
        signature = await read_framed(stream, SIGNATURE_BYTES)
        said = fetching_backup(nonce, self._network.peer_id, stream.peer)
        if len(signature) != SIGNATURE_BYTES or not verify(asked.root, signature + said):
            raise RemoteError(Code.BAD_SIGNATURE, "another's backup asked for")
        if self._carried >= BACKUPS_CARRIED_MAX:
            await _answer(stream, KeepStatus.NOT_NOW)
            return
        with self._carrying(scope):
            held = self.store.newest(asked.root, asked.device)
            data = b"" if held is None else await self.store.read(held)
            await stream.send_all(encode_uvarint(len(data)) + data)


async def _answer(stream: Stream, status: KeepStatus) -> None:
    await stream.send_all(bytes([1, status]))


# Backups kept for others, the newest of each device: each is a file.
#
#     BACKUPS/DEVICE         uvarint length ‖ KEEP ‖ sealed backup
#
# The KEEP says whose it is; see `passby.protocol.backup_messages`.
# Only its person can open the backup.

BACKUPS_OF_PERSON_MAX: Final = 8
"""Devices of one person whose backups are kept; beyond, the oldest goes."""
BACKUPS_BYTES_MAX: Final = 256 * 2**20
"""Bytes kept for all others, on the disk of the neighbour that lends it: as much as a ledger."""
BACKUP_FOR_S: Final = 366 * 24 * 3600
"""How long a backup that is not renewed is sure of its room: whoever lost all has a year."""

_LENGTH_MAX = 2
"""Bytes of a KEEP's length."""


@dataclass(frozen=True, slots=True)
class HeldBackup:
    """A backup that is kept: whose, of which device, when it was made, and its bytes."""

    root: bytes
    device: bytes
    made_at_ms: int
    size: int


class BackupStore:
    """What is kept, within bounds of each person and all.

    Args:
        path: the folder; made when something is kept.
    """

    def __init__(self, path: Path, clock: Clock) -> None:
        self._path = path
        self._clock = clock
        self._held: dict[bytes, HeldBackup] = {}
        self._writing = trio.Lock()
        for device in kept_devices(path):
            self._note(path / device.hex())

    def _note(self, file: Path) -> None:
        """Remember what a file holds; one that is damaged, or cut short, is passed over."""
        try:
            with file.open("rb") as opened:
                head = opened.read(_LENGTH_MAX + KEEP_MAX)
            length, at = read_uvarint(head, 0, KEEP_MAX)
            found = parse_keeper_request(head[at : at + length])
        except (OSError, RemoteError) as error:
            log.warning("%s is no backup: %s", file, error)
            return
        if isinstance(found, KeepBackup) and file.stat().st_size == at + length + found.size:
            self._held[found.certificate.device] = _held(found)

    def all(self) -> list[HeldBackup]:
        return list(self._held.values())

    def of_device(self, device: bytes) -> HeldBackup | None:
        return self._held.get(device)

    def newest(self, root: bytes, device: str = "") -> HeldBackup | None:
        """Return the newest backup of a person's devices, or of those whose key begins so."""
        own = [
            held
            for held in self._held.values()
            if held.root == root and held.device.hex().startswith(device)
        ]
        return max(own, key=lambda held: held.made_at_ms, default=None)

    def has_room(self, asked: KeepBackup) -> bool:
        """Tell whether a backup finds room, once those make way for it that have to."""
        gone = self._makes_way(asked)
        kept = sum(held.size for held in self._held.values() if held not in gone)
        return kept + asked.size <= BACKUPS_BYTES_MAX

    def _makes_way(self, asked: KeepBackup) -> Sequence[HeldBackup]:
        """Return the one of before, what is too old, and what one person has too many of."""
        oldest_ms = self._clock() - BACKUP_FOR_S * 1000
        device, root = asked.certificate.device, asked.certificate.root
        others = [held for held in self._held.values() if held.device != device]
        gone = [held for held in others if held.made_at_ms < oldest_ms]
        own = [held for held in others if held.root == root and held not in gone]
        own.sort(key=lambda held: held.made_at_ms, reverse=True)
        before = self._held.get(device)
        return [*gone, *own[BACKUPS_OF_PERSON_MAX - 1 :], *([before] if before else [])]

    async def put(self, asked: KeepBackup, data: bytes) -> bool:
        """Keep a backup instead of the device's last one; return False if there is no room.

        Raises:
            LocalError: the disk; what was kept before still is.
        """
        async with self._writing:
            if not self.has_room(asked):
                return False
            device = asked.certificate.device
            gone = [held for held in self._makes_way(asked) if held.device != device]
            label = asked.encode()
            try:
                await in_thread(
                    self._write, device, encode_uvarint(len(label)) + label + data, gone
                )
            except OSError as error:
                raise unwritable(self._path, error, "Make room on the disk.") from error
            for held in gone:
                del self._held[held.device]
            self._held[device] = _held(asked)
            return True

    def _write(self, device: bytes, data: bytes, gone: Sequence[HeldBackup]) -> None:
        if not self._path.exists():
            self._path.mkdir(mode=0o700)
            sync_folder(self._path.parent)
        replace_private(self._path / device.hex(), data)
        for held in gone:
            (self._path / held.device.hex()).unlink(missing_ok=True)

    async def read(self, held: HeldBackup) -> bytes:
        """Return a backup as its file has it: uvarint length ‖ KEEP ‖ sealed backup."""
        file = self._path / held.device.hex()
        try:
            return await trio.to_thread.run_sync(file.read_bytes)
        except OSError as error:
            raise _unreadable(file, error) from error


def kept_devices(folder: Path) -> list[bytes]:
    """Return for which devices a folder holds backups; a node may run on it meanwhile."""
    names = [file.name for file in files_in(folder)]
    # Beside them may lie what a crash has left half written.
    return [bytes.fromhex(name) for name in names if re.fullmatch("[0-9a-f]{64}", name)]


def read_kept(folder: Path, device: bytes) -> tuple[KeepBackup, bytes]:
    """Return the backup that a folder holds for a device: its word about it, and the sealed bytes.

    Raises:
        DamagedError: it is not what the device has signed for.
    """
    file = folder / device.hex()
    try:
        held = file.read_bytes()
    except OSError as error:
        raise _unreadable(file, error) from error
    try:
        length, at = read_uvarint(held, 0, KEEP_MAX)
        label, data = parse_keeper_request(held[at : at + length]), held[at + length :]
    except RemoteError as error:
        raise _damaged(file) from error
    if not isinstance(label, KeepBackup) or not label.is_about(data):
        raise _damaged(file)
    return label, data


def _unreadable(file: Path, error: OSError) -> LocalError:
    return LocalError(
        _("{file} cannot be read: {why}.", file=file, why=error.strerror),
        exit_code=Exit.IO,
    )


def _damaged(file: Path) -> DamagedError:
    return DamagedError(
        _("{file} is damaged.", file=file), "Its device leaves a new one within a day."
    )


def _held(asked: KeepBackup) -> HeldBackup:
    by = asked.certificate
    return HeldBackup(by.root, by.device, asked.made_at_ms, asked.size)
