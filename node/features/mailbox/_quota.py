"""Decides whether a node has room for a message, and which messages make way for it.

Keys cost nothing, so a limit per sender is not enough. Messages fall into three classes with
separate limits, and a full store evicts by what the node knows about the recipients.

Chat photos have their own room, so that they can neither block nor evict other messages.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from enum import IntEnum
from typing import Final

from passby.node.messages.retention_limits import MAIL_AUTHOR_MAX, MAIL_BOX_MAX
from passby.protocol._chat_photos import is_photo_size

MAIL_BYTES_MAX: Final = 16 * 2**20
"""Maximum total size in bytes of all stored messages."""
MAIL_HELD_MAX: Final = 8192
"""Maximum number of messages for all devices together."""
MAIL_AUTHOR_ALL_MAX: Final = 256
"""Maximum number of messages of one class from one sender for all devices (one megabyte)."""
MAIL_CROWD_MAX: Final = 32
"""Maximum number of messages for one device from all strangers together."""
MAIL_CROWD_ALL_MAX: Final = 1024
"""Maximum number of messages for all devices in each class that anyone can use (four megabytes)."""
MAIL_PEER_MAX: Final = 8
"""Maximum number of messages from one sender for one device in each class that anyone can use."""
PHOTO_BYTES_MAX: Final = 32 * 2**20
"""Maximum total size in bytes of all stored photos: at least 150."""
PHOTOS_HELD_MAX: Final = 512
"""Maximum number of photos for all devices together."""
PHOTOS_PER_PAIR_MAX: Final = 8
"""Maximum number of photos of one class from one sender for one device."""
PHOTOS_PER_PARTY_MAX: Final = 24
"""Maximum number of photos of one class from one sender, and likewise for one device."""


class MailClass(IntEnum):
    """What the holder knows about the relation between the sender and the recipient."""

    STRANGER = 0
    REQUEST = 1
    """The sender has an unaccepted proposal to the recipient, or an unfinished private sale."""
    KNOWN = 2
    """The recipient has proposed or accepted an open trade, or the holder trusts the sender."""


_PER_RECIPIENT_MAX: Final = {
    MailClass.STRANGER: MAIL_CROWD_MAX,
    MailClass.REQUEST: 3 * MAIL_CROWD_MAX,  # each buyer also sends a probe
    MailClass.KNOWN: MAIL_BOX_MAX,
}


class Standing(IntEnum):
    """What the holder knows about the recipient."""

    UNKNOWN = 0
    NEW = 1
    ESTABLISHED = 2
    """Trusted, served by name, or known for at least a day."""


@dataclass(frozen=True, slots=True, eq=False)
class Usage:
    """What the quotas count of one message. `sender` is a device key or a peer id."""

    id: bytes
    owner: bytes
    sender: bytes | str
    size: int
    mail_class: MailClass
    standing: Standing
    is_from_seller: bool = False
    """Whether the sender has accepted an unfinished private sale, maybe to the recipient.

    Such mail has a trade partner's limit per sender. It stays in the request class, because anyone
    can sell to themselves, and could then fill any recipient's room for known senders.
    """


def make_room(stored: Collection[Usage], new: Usage, scale: int = 1) -> list[Usage] | None:
    """Return the messages to evict for `new`, or None to refuse it. `stored` is oldest first.

    `scale` multiplies the limits for all devices together.
    """
    is_photo = is_photo_size(new.size)
    same_kind = [usage for usage in stored if is_photo_size(usage.size) == is_photo]
    return (_room_for_photo if is_photo else _room_for_message)(same_kind, new, scale)


def _room_for_photo(stored: list[Usage], new: Usage, scale: int) -> list[Usage] | None:
    same_class = [usage for usage in stored if usage.mail_class is new.mail_class]
    from_sender = [usage for usage in same_class if usage.sender == new.sender]
    if (
        _count(from_sender, new.owner) >= PHOTOS_PER_PAIR_MAX
        or max(len(from_sender), _count(same_class, new.owner)) >= PHOTOS_PER_PARTY_MAX
    ):
        return None
    return _evict(stored, new, PHOTOS_HELD_MAX * scale, PHOTO_BYTES_MAX * scale)


def _room_for_message(stored: list[Usage], new: Usage, scale: int) -> list[Usage] | None:
    same_class = [usage for usage in stored if usage.mail_class is new.mail_class]
    from_sender = [usage for usage in same_class if usage.sender == new.sender]
    is_known = new.mail_class is MailClass.KNOWN
    sender_max = MAIL_AUTHOR_MAX if is_known or new.is_from_seller else MAIL_PEER_MAX
    if (
        _count(stored, new.owner) >= MAIL_BOX_MAX
        or _count(from_sender, new.owner) >= sender_max
        or len(from_sender) >= MAIL_AUTHOR_ALL_MAX
        or _count(same_class, new.owner) >= _PER_RECIPIENT_MAX[new.mail_class]
    ):
        return None
    evicted: list[Usage] = []
    if not is_known and len(same_class) >= MAIL_CROWD_ALL_MAX * scale:
        if (victim := _victim(same_class, new)) is None:
            return None
        evicted.append(victim)
    remaining = [usage for usage in stored if not evicted or usage is not evicted[0]]
    further = _evict(remaining, new, MAIL_HELD_MAX * scale, MAIL_BYTES_MAX * scale)
    return None if further is None else evicted + further


def _evict(stored: list[Usage], new: Usage, count_max: int, bytes_max: int) -> list[Usage] | None:
    """Return the messages to evict so that `new` fits within the totals, or None to refuse it."""
    remaining, evicted = list(stored), list[Usage]()
    while len(remaining) >= count_max or sum(usage.size for usage in [new, *remaining]) > bytes_max:
        if (victim := _victim(remaining, new)) is None:
            return None
        evicted.append(victim)
        remaining.remove(victim)
    return evicted


def _count(usages: Iterable[Usage], owner: bytes) -> int:
    return sum(usage.owner == owner for usage in usages)


def _victim(candidates: list[Usage], new: Usage) -> Usage | None:
    """Return the message with the weakest claim, or None if that is `new` itself.

    It is for the least known recipient, then of the lowest class, then for the recipient with the
    most bytes in that class, and then the newest.
    """
    newest_first = [new, *reversed(candidates)]
    sizes = Counter[tuple[bytes, MailClass]]()
    for usage in newest_first:
        sizes[usage.owner, usage.mail_class] += usage.size
    weakest = min(
        newest_first,
        key=lambda usage: (usage.standing, usage.mail_class, -sizes[usage.owner, usage.mail_class]),
    )
    return None if weakest is new else weakest
