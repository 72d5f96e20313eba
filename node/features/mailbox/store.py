"""What a mailbox holds for devices that are away: each message is a file.

    MAIL/OWNER/ID          at_ms u64 ‖ author b32 (zeros: one of the crowd) ‖ sealed
    MAIL/OWNER/answers     (id b32 ‖ at_ms u64 ‖ answer b17) × n, in the order they came

The owner's answer is on disk before the message is erased. A crash between the two is safe: the
message is offered once more, and its reader recognises it. An answer that a crash cut short is
skipped, with the same result.

All writing happens in a worker thread, one file after the other, so that others' mail does not hold
up the node that keeps it.

These are files and not rows of the ledger: they live for days, and must not slow a commit. A
message that is left twice has the same bytes, and so the same id: one is kept.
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
from passby.node.messages.message_store import MAIL_AUTHOR_MAX, MAIL_BOX_MAX, MAIL_FOR_S
from passby.node.network.interface import PeerId
from passby.protocol.direct_messages import ANSWER_MAX, ID_BYTES, SEALED_MAX, MailStatus, mail_id
from passby.protocol.errors import LocalError
from passby.protocol.keys import KEY_BYTES

MAIL_BYTES_MAX: Final = 16 * 2**20
"""Bytes held for all devices together, on the disk of the neighbour that lends it."""
MAIL_HELD_MAX: Final = 8192
"""Messages held for all devices: each is a file."""
MAIL_AUTHOR_ALL_MAX: Final = 256
"""Messages by one such author for all devices: a megabyte."""
MAIL_CROWD_MAX: Final = 32
"""Messages held for one device by all other senders together: anybody can make up names."""
MAIL_CROWD_ALL_MAX: Final = 1024
"""Messages by all such senders for all devices: four megabytes, so that others have room."""
MAIL_PEER_MAX: Final = 8
"""Messages by such senders that one peer may bring for one device: no peer may fill their share."""
MAIL_TOLD_MAX: Final = 4096
"""Answers kept for one device, 57 bytes each: senders ask for them, and a message that was fetched
is not taken, and delivered, again. With more, the oldest go."""

_CROWD: Final = bytes(KEY_BYTES)
_head = struct.Struct(f">Q{KEY_BYTES}s")
_answer = struct.Struct(f">{ID_BYTES}sQ{ANSWER_MAX}s")
_ANSWERS: Final = "answers"
_STATES: Final = frozenset(MailStatus)
log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class HeldMail:
    """A message that is held: for whom, by whom if that was proven, since when, and its bytes."""

    id: bytes
    owner: bytes
    author: bytes
    at_ms: int
    size: int


class MailboxStore:
    """What is held, within bounds of each sender, each owner and all.

    Args:
        path: the folder; made when something is held. None keeps it in memory.
    """

    def __init__(self, path: Path | None, clock: Clock) -> None:
        self._path = path
        self._clock = clock
        self._mail: dict[bytes, HeldMail] = {}
        """By id, the oldest first."""
        self.in_hand: set[bytes] = set()
        """Ids of messages that their owner was given and has not answered yet."""
        self._writing = trio.Lock()
        self._sealed: dict[bytes, bytes] = {}
        """The messages themselves, if there is no folder."""
        self._answers: dict[bytes, dict[bytes, tuple[int, bytes]]] = {}
        """Owner -> id -> when and what it answered, the oldest first."""
        self._written: Counter[bytes] = Counter()
        """Owner -> answers in its file."""
        self._by_peer: dict[bytes, PeerId] = {}
        """Id -> who brought a message whose author is not known. Never written to disk."""
        if path is not None:
            self._read(path)

    # --- asking ----------------------------------------------------------------------

    def held(self, owner: bytes) -> list[HeldMail]:
        """Return what is held for a device, the oldest first."""
        return [mail for mail in self.all() if mail.owner == owner]

    def owners(self) -> set[bytes]:
        """Return for whom something is held, or was in the last MAIL_FOR_S."""
        return {mail.owner for mail in self._mail.values()} | self._answers.keys()

    def all(self) -> list[HeldMail]:
        """Return all that is held and not too old."""
        oldest_ms = self._oldest_ms()
        return [mail for mail in self._mail.values() if mail.at_ms >= oldest_ms]

    def _oldest_ms(self) -> int:
        return self._clock() - MAIL_FOR_S * 1000

    def sealed(self, mail: HeldMail) -> bytes | None:
        """Return the message itself; None if it is gone, or its file is damaged."""
        if mail.id not in self._mail:
            return None
        if self._path is None:
            return self._sealed.get(mail.id)
        try:
            data = self._file(mail).read_bytes()[_head.size :]
        except OSError:
            return None
        return data if mail_id(mail.owner, data) == mail.id else None

    def answer(self, owner: bytes, message: bytes) -> tuple[MailStatus, bytes]:
        """Return what became of a message: HELD, UNKNOWN, or as its owner answered."""
        mail = self._mail.get(message)
        if mail is not None and mail.owner == owner and mail.at_ms >= self._oldest_ms():
            return MailStatus.HELD, b""
        found = self._answers.get(owner, {}).get(message)
        if found is None:
            return MailStatus.UNKNOWN, b""
        return MailStatus(found[1][0]), found[1][1:]

    # --- holding ---------------------------------------------------------------------

    async def put(
        self, owner: bytes, sealed: bytes, peer: PeerId, author: bytes | None
    ) -> tuple[MailStatus, bytes]:
        """Hold a message; it is on disk when this says HELD.

        Args:
            owner: for whom.
            sealed: the message.
            peer: who brought it.
            author: its sender, if that was proven and somebody vouches for it; else None.
        """
        async with self._writing:
            await self._expire()
            return await self._put(owner, sealed, peer, author)

    async def _put(
        self, owner: bytes, sealed: bytes, peer: PeerId, author: bytes | None
    ) -> tuple[MailStatus, bytes]:
        message = mail_id(owner, sealed)
        status, receipt = self.answer(owner, message)
        if status is not MailStatus.UNKNOWN:
            return status, receipt
        box = self.held(owner)
        mail = HeldMail(message, owner, author or _CROWD, self._clock(), len(sealed))
        size = sum(held.size for held in self._mail.values()) + mail.size
        if len(box) >= MAIL_BOX_MAX or len(self._mail) >= MAIL_HELD_MAX or size > MAIL_BYTES_MAX:
            return MailStatus.NOT_NOW, b""
        room = sum(held.author == mail.author for held in box)
        everywhere = sum(held.author == mail.author for held in self._mail.values())
        if author is None:
            mine = sum(self._by_peer.get(held.id) == peer for held in box)
            if room >= MAIL_CROWD_MAX or mine >= MAIL_PEER_MAX or everywhere >= MAIL_CROWD_ALL_MAX:
                return MailStatus.CROWDED, b""
        elif room >= MAIL_AUTHOR_MAX or everywhere >= MAIL_AUTHOR_ALL_MAX:
            return MailStatus.NOT_NOW, b""
        if self._path is None:
            self._sealed[message] = sealed
        else:
            try:
                await in_thread(self._write, mail, sealed)
            except OSError as error:
                raise self._failing(error) from error
        self._mail[message] = mail
        if author is None:
            self._by_peer[message] = peer
        return MailStatus.HELD, b""

    async def take_back(self, owner: bytes, message: bytes) -> tuple[MailStatus, bytes]:
        """Erase a message that nobody has fetched, and tell what became of it.

        Raises:
            LocalError: the disk; it is held as before.
        """
        async with self._writing:
            mail = self._mail.get(message)
            if mail is None or mail.owner != owner or message in self.in_hand:
                # Its owner may be reading it; the sender asks again, and learns the answer then.
                return self.answer(owner, message)
            # Gone from memory first, so that it is not handed over while its file is erased.
            before = dict(self._mail)
            del self._mail[message]
            try:
                await self._erase([mail])
            except OSError as error:
                self._mail = before
                raise self._failing(error) from error
            return MailStatus.TAKEN_BACK, b""

    async def settle(self, mail: HeldMail, answer: bytes) -> None:
        """Write down what the owner answered, and erase the message.

        Raises:
            LocalError: the disk; the message is held as before.
        """
        async with self._writing:
            if mail.id not in self._mail:
                return  # taken back, or too old since
            told = self._answers.setdefault(mail.owner, {})
            told[mail.id] = (self._clock(), answer)
            oldest_ms = self._oldest_ms()
            for old in [id_ for id_, (at_ms, _) in told.items() if at_ms < oldest_ms]:
                del told[old]
            while len(told) > MAIL_TOLD_MAX:
                del told[next(iter(told))]
            try:
                if self._path is not None:
                    await in_thread(self._tell, mail.owner, mail.id)
                await self._erase([mail])
            except OSError as error:
                raise self._failing(error) from error

    async def _expire(self) -> None:
        oldest_ms = self._oldest_ms()
        old = [mail for mail in self._mail.values() if mail.at_ms < oldest_ms]
        try:
            await self._erase(old)
        except OSError as error:
            log.warning("mail that is too old cannot be erased: %s", error)

    async def _erase(self, gone: Collection[HeldMail]) -> None:
        if self._path is not None and gone:
            await in_thread(self._unlink, gone)
        for mail in gone:
            self._mail.pop(mail.id, None)
            self._sealed.pop(mail.id, None)
            self._by_peer.pop(mail.id, None)

    def _failing(self, error: OSError) -> LocalError:
        assert self._path is not None
        return unwritable(self._path, error, "Make room on the disk.")

    # --- the folder ------------------------------------------------------------------

    def _folder(self, owner: bytes) -> Path:
        assert self._path is not None
        return self._path / owner.hex()

    def _file(self, mail: HeldMail) -> Path:
        return self._folder(mail.owner) / mail.id.hex()

    def _write(self, mail: HeldMail, sealed: bytes) -> None:
        self._make_folder(mail.owner)
        replace_private(self._file(mail), _head.pack(mail.at_ms, mail.author) + sealed)

    def _unlink(self, gone: Collection[HeldMail]) -> None:
        for mail in gone:
            self._file(mail).unlink(missing_ok=True)
        for owner in {mail.owner for mail in gone}:
            if self._folder(owner).exists():
                sync_folder(self._folder(owner))

    def _make_folder(self, owner: bytes) -> None:
        folder = self._folder(owner)
        for each in (folder.parent, folder):
            if not each.exists():
                each.mkdir(mode=0o700)
                sync_folder(each.parent)

    def _tell(self, owner: bytes, message: bytes) -> None:
        told = self._answers[owner]
        self._make_folder(owner)
        path = self._folder(owner) / _ANSWERS
        self._written[owner] += 1
        if self._written[owner] > 2 * MAIL_TOLD_MAX or not path.exists():
            write = replace_private if path.exists() else write_private
            write(path, b"".join(_answer.pack(id_, at, said) for id_, (at, said) in told.items()))
            self._written[owner] = len(told)
            return
        at_ms, said = told[message]
        with path.open("ab") as file:
            # Cut off what a crash left half written, or it would shift all that follows.
            file.truncate(path.stat().st_size // _answer.size * _answer.size)
            file.write(_answer.pack(message, at_ms, said))
            file.flush()
            os.fsync(file.fileno())

    def _read(self, path: Path) -> None:
        found: list[HeldMail] = []
        for file in files_in(path, "*/*"):
            owner, message = _unhex(file.parent.name, KEY_BYTES), _unhex(file.name, ID_BYTES)
            if owner is None:
                continue
            try:
                if file.name == _ANSWERS:
                    self._read_answers(owner, file.read_bytes())
                elif message is not None and file.stat().st_size <= _head.size + SEALED_MAX:
                    data = file.read_bytes()
                    if len(data) > _head.size:
                        at_ms, author = _head.unpack_from(data)
                        size = len(data) - _head.size
                        found.append(HeldMail(message, owner, author, at_ms, size))
            except OSError as error:
                log.warning("held mail cannot be read, and is passed over: %s", error)
        for mail in sorted(found, key=lambda mail: (mail.at_ms, mail.id)):
            # Answered just before a crash, which came before the message was erased.
            if mail.id in self._answers.get(mail.owner, {}):
                self._unlink([mail])
            else:
                self._mail[mail.id] = mail

    def _read_answers(self, owner: bytes, data: bytes) -> None:
        whole = len(data) // _answer.size * _answer.size
        told = self._answers.setdefault(owner, {})
        for message, at_ms, said in _answer.iter_unpack(data[:whole]):
            if said[0] in _STATES:
                told[message] = (at_ms, said)
        self._written[owner] = whole // _answer.size


def _unhex(text: str, size: int) -> bytes | None:
    try:
        found = bytes.fromhex(text)
    except ValueError:
        return None
    return found if len(found) == size else None
