"""On-disk storage of the messages in a mailbox, with one file per message.

    MAIL/OWNER/ID          at_ms u64 ‖ author b32 (zeros if anonymous) ‖ encrypted message
    MAIL/OWNER/answers     (id b32 ‖ at_ms u64 ‖ response b17) × n, in order of arrival

The owner's response is written to disk before the message is deleted. A crash is safe at any point:
at worst the message is delivered again, and its recipient detects the duplicate. A response that a
crash has truncated is skipped, with the same result.

All writes run one at a time in a worker thread, so that others' messages do not block the node.

Messages are files and not rows in the ledger database, because they live only for days and must not
slow down commits. A message that is deposited twice has the same bytes and id, so it is stored
once.
"""

from __future__ import annotations

import logging
import os
import struct
from collections import Counter
from collections.abc import Collection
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
    write_private,
)
from passby.node.messages.retention_limits import MAIL_AUTHOR_MAX, MAIL_BOX_MAX, MAIL_FOR_S
from passby.node.network.interface import PeerId
from passby.protocol.errors import LocalError
from passby.protocol.keys import KEY_BYTES
from passby.protocol.mailbox_requests import ANSWER_MAX, ID_BYTES, SEALED_MAX, MailStatus, mail_id

MAIL_BYTES_MAX: Final = 16 * 2**20
"""Maximum total size in bytes of all messages in the mailbox, to limit the host's disk use."""
MAIL_HELD_MAX: Final = 8192
"""Maximum number of messages in the mailbox for all devices together. Each is a file."""
MAIL_AUTHOR_ALL_MAX: Final = 256
"""Maximum number of messages from one vouched-for sender for all devices (one megabyte)."""
MAIL_CROWD_MAX: Final = 32
"""Maximum number of messages for one device from all anonymous and unvouched senders.

They share one quota because anyone can create identities.
"""
MAIL_CROWD_ALL_MAX: Final = 1024
"""Maximum number of messages from anonymous and unvouched senders for all devices.

At four megabytes, this leaves room for vouched-for senders.
"""
MAIL_PEER_MAX: Final = 8
"""Maximum number of messages from one peer for one device in the shared quota.

That quota is for anonymous and unvouched senders. This limit stops a single peer from using it up.
"""
MAIL_TOLD_MAX: Final = 4096
"""Maximum number of delivery results stored per device, at 57 bytes each.

Senders query them, and they stop a fetched message from being stored and delivered again. The
oldest are dropped first.
"""

_ANONYMOUS: Final = bytes(KEY_BYTES)
_mail_header = struct.Struct(f">Q{KEY_BYTES}s")
_result_record = struct.Struct(f">{ID_BYTES}sQ{ANSWER_MAX}s")
_RESULTS_FILE: Final = "answers"
_VALID_STATUSES: Final = frozenset(MailStatus)
log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class HeldMail:
    """Metadata of a message stored in the mailbox for the device `owner`.

    `author` is the sender's verified key, or all zeros for an anonymous or unvouched sender.
    `at_ms` is the time of arrival and `size` is in bytes.
    """

    id: bytes
    owner: bytes
    author: bytes
    at_ms: int
    size: int


class MailboxStore:
    """Stores a mailbox's messages and enforces quotas per sender, per recipient and in total.

    The directory `path` is created on first use. If it is None, messages are kept in memory.
    """

    def __init__(self, path: Path | None, clock: Clock) -> None:
        self._path = path
        self._clock = clock
        self._mail: dict[bytes, HeldMail] = {}
        """The stored messages by id, oldest first."""
        self.in_hand: set[bytes] = set()
        """Ids of the messages that have been sent to their recipient and await its response."""
        self._write_lock = trio.Lock()
        self._sealed: dict[bytes, bytes] = {}
        """The encrypted messages by id, used only if there is no directory."""
        self._results: dict[bytes, dict[bytes, tuple[int, bytes]]] = {}
        """Delivery results as owner -> message id -> (time, response), oldest first."""
        self._results_on_disk: Counter[bytes] = Counter()
        """Number of delivery results in each owner's `answers` file."""
        self._by_peer: dict[bytes, PeerId] = {}
        """The peer that deposited each anonymous message, by id. Never written to disk."""
        if path is not None:
            self._load(path)

    # --- queries ---------------------------------------------------------------------

    def held(self, owner: bytes) -> list[HeldMail]:
        """Return the unexpired messages stored for a device, oldest first."""
        return [mail for mail in self.all() if mail.owner == owner]

    def owners(self) -> set[bytes]:
        """Return the devices that have stored messages or stored delivery results."""
        return {mail.owner for mail in self._mail.values()} | self._results.keys()

    def all(self) -> list[HeldMail]:
        """Return all stored messages that have not expired."""
        oldest_ms = self._oldest_ms()
        return [mail for mail in self._mail.values() if mail.at_ms >= oldest_ms]

    def _oldest_ms(self) -> int:
        return self._clock() - MAIL_FOR_S * 1000

    def sealed(self, mail: HeldMail) -> bytes | None:
        """Return a message's encrypted bytes, or None if it was deleted or its file is corrupt."""
        if mail.id not in self._mail:
            return None
        if self._path is None:
            return self._sealed.get(mail.id)
        try:
            data = self._file(mail).read_bytes()[_mail_header.size :]
        except OSError:
            return None
        return data if mail_id(mail.owner, data) == mail.id else None

    def answer(self, owner: bytes, message: bytes) -> tuple[MailStatus, bytes]:
        """Return the delivery (status, receipt) of the message with the id `message`.

        The status is HELD (stored and waiting), UNKNOWN, or the recipient's response. Only a
        response has a receipt.
        """
        mail = self._mail.get(message)
        if mail is not None and mail.owner == owner and mail.at_ms >= self._oldest_ms():
            return MailStatus.HELD, b""
        result = self._results.get(owner, {}).get(message)
        if result is None:
            return MailStatus.UNKNOWN, b""
        return MailStatus(result[1][0]), result[1][1:]

    # --- updates ---------------------------------------------------------------------

    async def put(
        self, owner: bytes, sealed: bytes, peer: PeerId, author: bytes | None
    ) -> tuple[MailStatus, bytes]:
        """Store a message for a device, and return its delivery (status, receipt).

        The status is HELD once the message is on disk, CROWDED if the quota shared by anonymous and
        unvouched senders is used up, and NOT_NOW if another limit is reached. A message that was
        already delivered is not stored again, and the recipient's response is returned.

        Args:
            owner: the recipient's device key.
            sealed: the encrypted message.
            peer: the peer that deposited it.
            author: the sender's key if it is verified and vouched for, otherwise None.

        Raises:
            LocalError: writing to disk failed.
        """
        async with self._write_lock:
            await self._expire()
            return await self._put(owner, sealed, peer, author)

    async def _put(
        self, owner: bytes, sealed: bytes, peer: PeerId, author: bytes | None
    ) -> tuple[MailStatus, bytes]:
        message_id = mail_id(owner, sealed)
        status, receipt = self.answer(owner, message_id)
        if status is not MailStatus.UNKNOWN:
            return status, receipt
        owner_mail = self.held(owner)
        mail = HeldMail(message_id, owner, author or _ANONYMOUS, self._clock(), len(sealed))
        total_size = sum(stored.size for stored in self._mail.values()) + mail.size
        if (
            len(owner_mail) >= MAIL_BOX_MAX
            or len(self._mail) >= MAIL_HELD_MAX
            or total_size > MAIL_BYTES_MAX
        ):
            return MailStatus.NOT_NOW, b""
        from_author = sum(stored.author == mail.author for stored in owner_mail)
        from_author_all = sum(stored.author == mail.author for stored in self._mail.values())
        if author is None:
            from_peer = sum(self._by_peer.get(stored.id) == peer for stored in owner_mail)
            if (
                from_author >= MAIL_CROWD_MAX
                or from_peer >= MAIL_PEER_MAX
                or from_author_all >= MAIL_CROWD_ALL_MAX
            ):
                return MailStatus.CROWDED, b""
        elif from_author >= MAIL_AUTHOR_MAX or from_author_all >= MAIL_AUTHOR_ALL_MAX:
            return MailStatus.NOT_NOW, b""
        if self._path is None:
            self._sealed[message_id] = sealed
        else:
            try:
                await in_thread(self._write, mail, sealed)
            except OSError as error:
                raise self._disk_error(error) from error
        self._mail[message_id] = mail
        if author is None:
            self._by_peer[message_id] = peer
        return MailStatus.HELD, b""

    async def take_back(self, owner: bytes, message: bytes) -> tuple[MailStatus, bytes]:
        """Delete a message that has not been fetched, and return (TAKEN_BACK, b"").

        If the message is not stored or is being delivered right now, nothing is deleted and its
        current (status, receipt) is returned, as by `answer`.

        Raises:
            LocalError: the file cannot be deleted. The message stays stored.
        """
        async with self._write_lock:
            mail = self._mail.get(message)
            if mail is None or mail.owner != owner or message in self.in_hand:
                # Unknown, or being delivered right now. The sender learns the result when it asks
                # again.
                return self.answer(owner, message)
            # Remove it from memory first, so that it is not delivered while its file is deleted.
            snapshot = dict(self._mail)
            del self._mail[message]
            try:
                await self._erase([mail])
            except OSError as error:
                self._mail = snapshot
                raise self._disk_error(error) from error
            return MailStatus.TAKEN_BACK, b""

    async def settle(self, mail: HeldMail, answer: bytes) -> None:
        """Record the recipient's response to a message, and then delete the message.

        Raises:
            LocalError: writing to disk failed. The message stays stored.
        """
        async with self._write_lock:
            if mail.id not in self._mail:
                return  # withdrawn or expired in the meantime
            results = self._results.setdefault(mail.owner, {})
            results[mail.id] = (self._clock(), answer)
            oldest_ms = self._oldest_ms()
            for expired_id in [id_ for id_, (at_ms, _) in results.items() if at_ms < oldest_ms]:
                del results[expired_id]
            while len(results) > MAIL_TOLD_MAX:
                del results[next(iter(results))]
            try:
                if self._path is not None:
                    await in_thread(self._persist_result, mail.owner, mail.id)
                await self._erase([mail])
            except OSError as error:
                raise self._disk_error(error) from error

    async def _expire(self) -> None:
        oldest_ms = self._oldest_ms()
        expired = [mail for mail in self._mail.values() if mail.at_ms < oldest_ms]
        try:
            await self._erase(expired)
        except OSError as error:
            log.warning("could not delete expired mail: %s", error)

    async def _erase(self, messages: Collection[HeldMail]) -> None:
        if self._path is not None and messages:
            await in_thread(self._unlink, messages)
        for mail in messages:
            self._mail.pop(mail.id, None)
            self._sealed.pop(mail.id, None)
            self._by_peer.pop(mail.id, None)

    def _disk_error(self, error: OSError) -> LocalError:
        assert self._path is not None
        return unwritable(self._path, error, "Free up some disk space.")

    # --- files -----------------------------------------------------------------------

    def _folder(self, owner: bytes) -> Path:
        assert self._path is not None
        return self._path / owner.hex()

    def _file(self, mail: HeldMail) -> Path:
        return self._folder(mail.owner) / mail.id.hex()

    def _write(self, mail: HeldMail, sealed: bytes) -> None:
        self._make_folder(mail.owner)
        replace_private(self._file(mail), _mail_header.pack(mail.at_ms, mail.author) + sealed)

    def _unlink(self, messages: Collection[HeldMail]) -> None:
        for mail in messages:
            self._file(mail).unlink(missing_ok=True)
        for owner in {mail.owner for mail in messages}:
            if self._folder(owner).exists():
                sync_folder(self._folder(owner))

    def _make_folder(self, owner: bytes) -> None:
        folder = self._folder(owner)
        for directory in (folder.parent, folder):
            if not directory.exists():
                directory.mkdir(mode=0o700)
                sync_folder(directory.parent)

    def _persist_result(self, owner: bytes, message: bytes) -> None:
        results = self._results[owner]
        self._make_folder(owner)
        path = self._folder(owner) / _RESULTS_FILE
        self._results_on_disk[owner] += 1
        if self._results_on_disk[owner] > 2 * MAIL_TOLD_MAX or not path.exists():
            write = replace_private if path.exists() else write_private
            write(
                path,
                b"".join(
                    _result_record.pack(id_, result_ms, response)
                    for id_, (result_ms, response) in results.items()
                ),
            )
            self._results_on_disk[owner] = len(results)
            return
        at_ms, response = results[message]
        with path.open("ab") as file:
            # Drop a partial record left by a crash, which would misalign all later ones.
            file.truncate(path.stat().st_size // _result_record.size * _result_record.size)
            file.write(_result_record.pack(message, at_ms, response))
            file.flush()
            os.fsync(file.fileno())

    def _load(self, path: Path) -> None:
        loaded: list[HeldMail] = []
        for file in files_in(path, "*/*"):
            owner, message_id = _unhex(file.parent.name, KEY_BYTES), _unhex(file.name, ID_BYTES)
            if owner is None:
                continue
            try:
                if file.name == _RESULTS_FILE:
                    self._load_results(owner, file.read_bytes())
                elif (
                    message_id is not None and file.stat().st_size <= _mail_header.size + SEALED_MAX
                ):
                    data = file.read_bytes()
                    if len(data) > _mail_header.size:
                        at_ms, author = _mail_header.unpack_from(data)
                        size = len(data) - _mail_header.size
                        loaded.append(HeldMail(message_id, owner, author, at_ms, size))
            except OSError as error:
                log.warning("skipped unreadable mail: %s", error)
        for mail in sorted(loaded, key=lambda mail: (mail.at_ms, mail.id)):
            # A crash came after the response was recorded but before the message was deleted.
            if mail.id in self._results.get(mail.owner, {}):
                self._unlink([mail])
            else:
                self._mail[mail.id] = mail

    def _load_results(self, owner: bytes, data: bytes) -> None:
        valid_length = len(data) // _result_record.size * _result_record.size
        results = self._results.setdefault(owner, {})
        for message_id, at_ms, response in _result_record.iter_unpack(data[:valid_length]):
            if response[0] in _VALID_STATUSES:
                results[message_id] = (at_ms, response)
        self._results_on_disk[owner] = valid_length // _result_record.size


def _unhex(text: str, size: int) -> bytes | None:
    try:
        decoded = bytes.fromhex(text)
    except ValueError:
        return None
    return decoded if len(decoded) == size else None
