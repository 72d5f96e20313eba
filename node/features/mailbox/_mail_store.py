"""Stores other people's encrypted messages and their delivery results, in `mail/mail.db`.

A result replaces its message in one transaction. After a crash before that, the message is
delivered again, and its recipient detects the duplicate.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, ItemsView
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Final

import msgspec
import trio

from passby.node._community import SCALE_MAX, Community
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.features.mailbox import _mail_files
from passby.node.features.mailbox._quota import (
    MAIL_HELD_MAX,
    PHOTOS_HELD_MAX,
    MailClass,
    Standing,
    Usage,
    make_room,
)
from passby.node.home._persistent_maps import LazyMaps
from passby.node.home.atomic_files import in_thread
from passby.node.messages.retention_limits import MAIL_FOR_S
from passby.node.network.interface import PeerId
from passby.protocol._chat_photos import is_photo_size
from passby.protocol._hold_requests import ProofHashes, held_id
from passby.protocol.errors import LocalError
from passby.protocol.keys import KEY_BYTES
from passby.protocol.mailbox_requests import ANSWER_MAX, MailStatus, mail_id

MAIL_TOLD_MAX: Final = 16_384
"""Maximum number of delivery results. The oldest is dropped, and its sender then sends again."""
ANONYMOUS: Final = bytes(KEY_BYTES)
UNREADABLE: Final = bytes([MailStatus.REFUSED]) + bytes(ANSWER_MAX - 1)
"""The result of a message that its recipient could not decrypt. It has no valid proof."""


@dataclass(frozen=True, slots=True)
class HeldMail:
    """Metadata of a message stored in the mailbox for the device `owner`.

    `author` is the sender's verified key, or all zeros for an anonymous sender or a stranger.
    `at_ms` is the time of arrival and `size` is in bytes.
    """

    id: bytes
    owner: bytes
    author: bytes
    at_ms: int
    size: int


class Deposit(msgspec.Struct, frozen=True):
    """A stored message. Without `hashes`, its recipient has to fetch it.

    Attributes:
        copy_of: the other node of the community that has passed it on, or "".
        is_received: whether its recipient, a guest of that node, has it but has not backed it up.
    """

    owner: bytes
    sealed: bytes
    at_ms: int
    author: bytes = ANONYMOUS
    mail_class: MailClass = MailClass.STRANGER
    standing: Standing = Standing.ESTABLISHED
    hashes: ProofHashes | None = None
    copy_of: str = ""
    is_received: bool = False

    @property
    def id(self) -> bytes:
        return held_id(self.owner, self.sealed, self.hashes)


class SellerDeposit(Deposit, frozen=True):
    """A new deposit whose author has accepted a private sale. It is stored like any other."""


class _Result(msgspec.Struct, frozen=True, gc=False):
    owner: bytes
    at_ms: int
    response: Annotated[bytes, msgspec.Meta(min_length=1)]


class MailStore:
    """Stores messages under the quotas of `_quota`. Writing methods raise `LocalError` on failure.

    The directory `path` is created on first use. If it is None, messages are kept in memory.
    """

    def __init__(
        self, path: Path | None, clock: Clock, *, _community: Community | None = None
    ) -> None:
        self._community = _community or Community()
        self.in_hand: set[bytes] = set()
        """Ids of the messages that have been sent to their recipient and await its response."""
        self.on_added = Callbacks[Callable[[bytes], None]]()
        """Called with the recipient of each new message."""
        self.on_ended = Callbacks[Callable[[bytes], None]]()
        """Called with the id of each message that was delivered or withdrawn."""
        self._clock = clock
        self._write_lock = trio.Lock()
        self._maps = LazyMaps(path and path / "mail.db")
        self._deposits = self._maps.map(
            "messages", Deposit, SCALE_MAX * (MAIL_HELD_MAX + PHOTOS_HELD_MAX)
        )
        self._results = self._maps.map("results", _Result, MAIL_TOLD_MAX)
        self._withdrawn = self._maps.map("withdrawn", bool, MAIL_TOLD_MAX)
        """The withdrawn messages of which a partner may have a copy."""
        self._imported = self._import(_mail_files.MailFiles(path))
        self._usage = {id_: _usage(id_, deposit, "") for id_, deposit in self._deposits.items()}
        """The messages that are on disk. The peer that deposited each is never written there."""

    def _import(self, files: _mail_files.MailFiles) -> list[Path]:
        for at_ms, owner, message_id, response in files.results:
            self._results.put(message_id, _Result(owner, at_ms, response))
        for at_ms, owner, author, sealed in files.messages:
            if (message_id := mail_id(owner, sealed)) not in self._results:
                self._deposits.put(message_id, _served(owner, sealed, at_ms, author))
        return files.paths

    def close(self) -> None:
        self._maps.close()

    # --- queries ---------------------------------------------------------------------

    def held(self, owner: bytes) -> list[HeldMail]:
        """Return the unexpired messages for a device: trades' first and photos last, by age."""
        usages = [usage for usage in self._usage.values() if usage.owner == owner]
        usages.sort(key=lambda usage: (is_photo_size(usage.size), -usage.mail_class))
        return [mail for usage in usages if (mail := self._mail(usage.id))]

    def all(self) -> list[HeldMail]:
        """Return all stored messages that have not expired."""
        return [mail for message_id in self._usage if (mail := self._mail(message_id))]

    def owners(self) -> set[bytes]:
        """Return the devices that have stored messages or stored delivery results."""
        results = (result.owner for _, result in self._results.items())
        return {*(usage.owner for usage in self._usage.values()), *results}

    def push_recipients(self) -> list[bytes]:
        """Return the devices with messages that need no fetch, the strongest claim first."""
        deposits = [deposit for _, deposit in self._deposits.items() if deposit.hashes]
        deposits.sort(key=lambda deposit: (-deposit.mail_class, -deposit.standing))
        return list(dict.fromkeys(deposit.owner for deposit in deposits))

    def _mail(self, message_id: bytes) -> HeldMail | None:
        deposit = self._deposits.get(message_id) if message_id in self._usage else None
        if deposit is None or deposit.at_ms < self._oldest_ms():
            return None
        size = len(deposit.sealed)
        return HeldMail(message_id, deposit.owner, deposit.author, deposit.at_ms, size)

    def _oldest_ms(self) -> int:
        return self._clock() - MAIL_FOR_S * 1000

    def get(self, message_id: bytes) -> Deposit | None:
        return self._deposits.get(message_id) if self._mail(message_id) else None

    def deposits(self) -> ItemsView[bytes, Deposit]:
        return self._deposits.items()

    def state_of(self, message_id: bytes) -> bytes:
        """Return a message's status byte for a partner, followed by any receipt."""
        if self._mail(message_id) is not None:
            return bytes([MailStatus.HELD])
        if (result := self._results.get(message_id)) is not None:
            return result.response
        is_withdrawn = message_id in self._withdrawn
        return bytes([MailStatus.TAKEN_BACK if is_withdrawn else MailStatus.UNKNOWN])

    def deposit_of(self, mail: HeldMail) -> Deposit | None:
        """Return a stored message, or None if it was deleted or is corrupt."""
        deposit = self._deposits.get(mail.id)
        if deposit is None or deposit.id != mail.id:
            return None
        return deposit

    def sealed(self, mail: HeldMail) -> bytes | None:
        """Return a message's encrypted bytes, or None if it was deleted or is corrupt."""
        deposit = self.deposit_of(mail)
        return None if deposit is None else deposit.sealed

    def answer(self, owner: bytes, message: bytes) -> tuple[MailStatus, bytes]:
        """Return the delivery (status, receipt) of the message with the id `message`.

        The status is HELD (stored and waiting), UNKNOWN, or the recipient's response. Only a
        response has a receipt.
        """
        if (mail := self._mail(message)) is not None and mail.owner == owner:
            return MailStatus.HELD, b""
        result = self._results.get(message)
        if result is None or result.owner != owner:
            return MailStatus.UNKNOWN, b""
        is_taken = result.response[0] == MailStatus.TAKEN
        return MailStatus.TAKEN if is_taken else MailStatus.REFUSED, result.response[1:]

    # --- updates ---------------------------------------------------------------------

    async def put(
        self, owner: bytes, sealed: bytes, peer: PeerId, author: bytes | None
    ) -> tuple[MailStatus, bytes]:
        """Store a message for a served device, like `add`. `author` is a trusted sender or None."""
        return await self.add(_served(owner, sealed, self._clock(), author or ANONYMOUS), peer)

    async def add(self, deposit: Deposit, peer: PeerId) -> tuple[MailStatus, bytes]:
        """Store a message from `peer`, and return its delivery (status, receipt).

        The status is HELD once the message is on disk. Without room, it is NOT_NOW for a known
        sender and otherwise CROWDED. For a delivered message, it is the recipient's response.
        """
        message_id = deposit.id
        async with self._write_lock:
            if deposit.owner in self._community.erased:
                return MailStatus.NOT_SERVED, b""
            self._drop_expired_messages()
            status, receipt = self.answer(deposit.owner, message_id)
            if status is not MailStatus.UNKNOWN:
                return status, receipt
            usage = _usage(message_id, deposit, peer)
            evicted = make_room(self._usage.values(), usage, self._community.scale)
            if evicted is None:
                is_known = deposit.mail_class is MailClass.KNOWN
                return MailStatus.NOT_NOW if is_known else MailStatus.CROWDED, b""
            for victim in evicted:
                self._drop(victim.id)
            self._deposits.put(message_id, deposit)
            try:
                await self._save()
            except LocalError:
                self._drop(message_id)
                raise
            self._usage[message_id] = usage
            for callback in self.on_added:
                callback(deposit.owner)
            return MailStatus.HELD, b""

    async def take_back(self, owner: bytes, message: bytes) -> tuple[MailStatus, bytes]:
        """Delete a message that has not been delivered, and return (TAKEN_BACK, b"").

        If the message is not stored or is being delivered right now, nothing is deleted and its
        current (status, receipt) is returned, as by `answer`.
        """
        async with self._write_lock:
            status, receipt = self.answer(owner, message)
            if status is MailStatus.HELD and message not in self.in_hand:
                self._end(message)
                if self._community.partner_links:
                    self._withdrawn.put(message, value=True)
                status = MailStatus.TAKEN_BACK
            await self._save()  # also completes an earlier deletion that failed
            return status, receipt

    async def settle(self, mail: HeldMail, answer: bytes) -> None:
        """Replace a message with the recipient's response."""
        async with self._write_lock:
            if mail.id in self._usage:
                self._results.put(mail.id, _Result(mail.owner, self._clock(), answer))
                self._end(mail.id)
                await self._save()

    async def settle_id(self, message_id: bytes, answer: bytes) -> None:
        if (mail := self._mail(message_id)) is not None:
            await self.settle(mail, answer)

    async def drop_received(self, owner: bytes, before_ms: int) -> None:
        """Delete the copies of a guest's messages that a backup from `before_ms` contains."""
        async with self._write_lock:
            for message_id, deposit in list(self._deposits.items()):
                if deposit.is_received and deposit.owner == owner and deposit.at_ms < before_ms:
                    self._drop(message_id)
            await self._maps.try_save()

    async def _erase(self, owners: Collection[bytes]) -> None:
        """Delete the messages and results for these devices, leaving no trace in the files."""
        async with self._write_lock:
            for id_ in [id_ for id_, deposit in self._deposits.items() if deposit.owner in owners]:
                self._drop(id_)
            for id_ in [id_ for id_, result in self._results.items() if result.owner in owners]:
                self._results.drop(id_)
            await self._save()
            await in_thread(self._maps.close)  # removes the write-ahead log

    def _end(self, message_id: bytes) -> None:
        self._drop(message_id)
        for callback in self.on_ended:
            callback(message_id)

    async def expire(self) -> None:
        """Delete the messages and results that are older than `MAIL_FOR_S`."""
        async with self._write_lock:
            self._drop_expired_messages()
            oldest_ms = self._oldest_ms()
            for id_ in [id_ for id_, result in self._results.items() if result.at_ms < oldest_ms]:
                self._results.drop(id_)
            await self._save()

    def _drop_expired_messages(self) -> None:
        oldest_ms = self._oldest_ms()
        for id_ in [id_ for id_, deposit in self._deposits.items() if deposit.at_ms < oldest_ms]:
            self._drop(id_)

    def _drop(self, message_id: bytes) -> None:
        self._deposits.drop(message_id)
        self._usage.pop(message_id, None)

    async def _save(self) -> None:
        await self._maps.save()
        if self._imported:
            await in_thread(_mail_files.delete, self._imported)
            self._imported = []


def _served(owner: bytes, sealed: bytes, at_ms: int, author: bytes) -> Deposit:
    mail_class = MailClass.STRANGER if author == ANONYMOUS else MailClass.KNOWN
    return Deposit(owner, sealed, at_ms, author, mail_class)


def _usage(message_id: bytes, deposit: Deposit, peer: PeerId) -> Usage:
    sender = peer if deposit.author == ANONYMOUS else deposit.author
    if deposit.copy_of:  # the first holder has applied the limits per sender
        sender = message_id
    return Usage(
        message_id,
        deposit.owner,
        sender,
        len(deposit.sealed),
        deposit.mail_class,
        deposit.standing,
        isinstance(deposit, SellerDeposit),
    )
