"""Messages as they are kept: which replace others, and which are dropped when there are too many.

A message from a peer must be cheap to keep: no search through all messages, and no wait for the
disk, or a peer that writes every second would hold the node up. So a change is in memory at once,
and on disk when `save` returns. Whoever sends or acknowledges a message waits for that first.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal

import msgspec
import trio

from passby.node.home.atomic_files import PrivateLog, in_thread, lines_of, unwritable
from passby.protocol.direct_messages import Message, MessageKind, MessageText, Quote, parse
from passby.protocol.errors import LocalError, RemoteError

TALK_HELD_MAX: Final = 2000
"""Messages kept, both ways; beyond, the oldest go. A year of a busy household."""
TALK_BYTES_MAX: Final = 2 * 2**20
"""Bytes of them: as base64 in JSON they fit into PRIVATE_FILE_MAX."""

PASSING: Final = frozenset({MessageKind.SEEK, MessageKind.FLOORS})
"""Bids and answers that nodes exchange many times an hour: they are not kept between starts."""
_REPLACED: Final = (
    frozenset({MessageKind.QUOTE, MessageKind.PLACE, MessageKind.BID, MessageKind.PAYMENT})
    | PASSING
)
"""Of these only the newest is kept: it replaces the one before."""
MessageState = Literal["in", "done", "waiting", "held", "unsaid", "sent", "refused"]
"""in: heard from others. done: heard, and carried out. waiting: said, and not delivered. held: its
reader's mailbox has it. unsaid: to be taken back from there. sent, refused: what its reader
answered."""
_AT_ONCE: Final = 16
"""When there are too many messages, a sixteenth of them is dropped at once."""
_MessageSlot = tuple[bytes, bytes, MessageKind, bytes, bytes]

log = logging.getLogger(__name__)


class MessageLine(msgspec.Struct, frozen=True, omit_defaults=True):
    """A line of the file; the last line about a message counts.

    Attributes:
        raw: the message, or its id if the message was dropped.
        state: what became of it.
        unread: whether the person has still to see it. Lines of earlier versions do not say.
        begun_at: as for `StoredMessage`.
    """

    raw: bytes
    state: MessageState | Literal["gone"]
    unread: bool = False
    begun_at: int | None = None


@dataclass(frozen=True, slots=True)
class StoredMessage:
    """A message that was said or heard, and what became of it."""

    message: Message
    state: MessageState
    unread: bool = False
    """Whether it was heard, and the person has not seen it."""
    begun_at: int | None = None
    """The last own entry when what it orders was begun; None if it was not."""


def is_between_devices(message: Message) -> bool:
    """Tell whether a message is one device's word to another of its person, for no one to read."""
    body = message.body
    if not isinstance(body, MessageText):
        return False
    return any(said is not None for said in (body.order, body.outcome, body.codes))


class MessageStore:
    """What was said and heard.

    Args:
        path: the private file that keeps it; None keeps it in memory.
    """

    def __init__(self, path: Path | None) -> None:
        self._path = path
        self._log = None if path is None else PrivateLog[MessageLine](path, MessageLine)
        self._writing = trio.Lock()
        self._held: dict[bytes, StoredMessage] = {}
        self._slots: dict[_MessageSlot, bytes] = {}
        self._bytes: Counter[bytes] = Counter()
        """By author."""
        self._unsaved: dict[bytes, MessageLine] = {}
        """By id: the lines that the file still lacks."""
        self._is_behind = False
        """Whether so much is unsaved that the file has to be written anew."""
        for line in [] if self._log is None else self._log.read():
            if line.state == "gone":
                self._remove(line.raw)
                continue
            try:
                message = parse(line.raw)
            except RemoteError as error:
                log.warning("a stored message cannot be read: %s", error)
                continue
            self._add(StoredMessage(message, line.state, line.unread, line.begun_at))

    def __iter__(self) -> Iterator[StoredMessage]:
        return iter(list(self._held.values()))

    def get(self, message_id: bytes) -> StoredMessage | None:
        return self._held.get(message_id)

    def heard(self, kind: MessageKind) -> Iterator[Message]:
        """Yield what others have said of this kind."""
        for held in self:
            if held.state == "in" and held.message.kind is kind:
                yield held.message

    def said(self, kind: MessageKind) -> Iterator[Message]:
        """Yield what this device has said of this kind, delivered or not."""
        for held in self:
            if held.state not in ("in", "done", "unsaid") and held.message.kind is kind:
                yield held.message

    def instead_of(self, message: Message) -> StoredMessage | None:
        """Return the kept message that `message` would replace, or would be replaced by."""
        slot = _slot(message)
        return None if slot is None or slot not in self._slots else self._held[self._slots[slot]]

    def keep(
        self,
        message: Message,
        state: MessageState,
        *,
        unread: bool = False,
        begun_at: int | None = None,
    ) -> None:
        """Keep a message; if there are too many then, drop some.

        The oldest of the author who has said the most go first, so that nobody can push out what
        others said.
        """
        old = self.instead_of(message)
        if old is not None and old.message.id != message.id:
            self.drop([old])
        self._add(StoredMessage(message, state, unread, begun_at))
        self._note(message)
        for gone in self._make_room():
            self._note(gone.message)

    def drop(self, gone: Iterable[StoredMessage]) -> None:
        for each in gone:
            self._remove(each.message.id)
            self._note(each.message)

    async def save(self) -> None:
        """Return when all that was kept or dropped before is on disk.

        Raises:
            LocalError: the disk. It stays held, and is written with what is saved next.
        """
        if self._log is None:
            return
        async with self._writing:
            unsaved, was_behind = self._unsaved, self._is_behind
            if not unsaved and not was_behind:
                return
            self._unsaved, self._is_behind = {}, False
            data = lines_of(unsaved.values())
            try:
                if was_behind or not self._log.has_room(data):
                    await in_thread(self._log.renew, self._every())
                else:
                    await in_thread(self._log.add, data)
            except OSError as error:
                self._unsaved, self._is_behind = {}, True
                assert self._path is not None  # or there were no log
                hint = "Make room on the disk: until then no message is sent or received."
                raise unwritable(self._path, error, hint) from error

    async def try_save(self) -> bool:
        """Save, and return whether that worked; a failure is logged."""
        try:
            await self.save()
        except LocalError as error:
            log.warning("messages have to wait: %s %s", error.message, error.hint)
            return False
        return True

    def _every(self) -> list[MessageLine]:
        return [
            MessageLine(held.message.raw, held.state, held.unread, held.begun_at)
            for held in self._held.values()
            if held.message.kind not in PASSING
        ]

    def _note(self, message: Message) -> None:
        """Note the line that the file needs about a message."""
        if message.kind in PASSING or self._log is None or self._is_behind:
            return
        held = self._held.get(message.id)
        self._unsaved[message.id] = (
            MessageLine(message.id, "gone")
            if held is None
            else MessageLine(message.raw, held.state, held.unread, held.begun_at)
        )
        if len(self._unsaved) > TALK_HELD_MAX:
            self._unsaved, self._is_behind = {}, True

    def _make_room(self) -> list[StoredMessage]:
        """Drop more than necessary, so that this is seldom needed."""
        gone: list[StoredMessage] = []
        many, much = TALK_HELD_MAX, TALK_BYTES_MAX
        if len(self._held) > many or self._bytes.total() > much:
            many, much = many - many // _AT_ONCE, much - much // _AT_ONCE
        while len(self._held) > many or self._bytes.total() > much:
            most = max(self._bytes, key=lambda author: (self._bytes[author], author))
            theirs = (each for each in self._held.values() if each.message.author == most)
            gone.append(min(theirs, key=lambda each: each.message.at_ms))
            self._remove(gone[-1].message.id)
        return gone

    def _add(self, held: StoredMessage) -> None:
        if held.message.id not in self._held:
            self._bytes[held.message.author] += len(held.message.raw)
        self._held[held.message.id] = held
        slot = _slot(held.message)
        if slot is not None:
            self._slots[slot] = held.message.id

    def _remove(self, message_id: bytes) -> None:
        held = self._held.pop(message_id, None)
        if held is None:
            return
        message = held.message
        self._bytes[message.author] -= len(message.raw)
        if self._bytes[message.author] == 0:
            del self._bytes[message.author]
        slot = _slot(message)
        if slot is not None and self._slots.get(slot) == message.id:
            del self._slots[slot]


def _slot(message: Message) -> _MessageSlot | None:
    """Return what two messages have in common if the newer one replaces the older one."""
    if message.kind not in _REPLACED:
        return None
    lot = message.body.lot if isinstance(message.body, Quote) else b""
    return message.author, message.to, message.kind, message.about, lot


# How many messages are kept, for whom and how long, each bound with its reason.
#
# Sizes are bytes, times carry their unit in the name.

# --- delivering them ---------------------------------------------------------------------
TALK_WAITING_MAX: Final = 256
"""Messages not delivered yet: neighbours away for a weekend."""
TALK_FOR_S: Final = 30 * 24 * 3600
"""How long a message waits for its reader. Readers refuse older ones, so that none can be repeated
once it is forgotten."""

# --- a mailbox: what is held for devices that are away -----------------------------------
MAIL_FOR_S: Final = TALK_FOR_S
"""How long a message is held: its reader would refuse an older one."""
MAIL_OWNERS_MAX: Final = 64
"""Devices for which mail is held: a street's. Each has a 64th of MAIL_BYTES_MAX for sure."""
MAIL_BOX_MAX: Final = 256
"""Messages held for one device: a month's, of a household that is away."""
MAIL_AUTHOR_MAX: Final = 32
"""Of those by one author that is vouched for and has proven who it is."""

# --- using mailboxes ---------------------------------------------------------------------
MAIL_ASK_AGAIN_S: Final = 600
"""How often a mailbox is asked whether a message was fetched."""

# --- backups: left with others every day, and kept for them ------------------------------
BACKUP_CARRY_S: Final = 600
"""One backup on its way: KEPT_BACKUP_MAX over a slow line, 28 kB/s."""
