"""Requests between the nodes of one community, and from their members and guests.

A request is a msgpack map whose `type` is the class name. Each docstring names the response. A
response of nil is a refusal. See docs/reference/protocol/community.md.
"""

from __future__ import annotations

from enum import IntEnum
from typing import Annotated, Any, Final

import msgspec
from msgspec import Meta

from passby.protocol.codec import encode_uvarint
from passby.protocol.community_link import COMMUNITY_LINK_MAX
from passby.protocol.errors import Code, RemoteError
from passby.protocol.mailbox_requests import ANSWER_MAX
from passby.protocol.payloads import Hash, Millis

COMMUNITY_PROTOCOL: Final = "/passby/community/1"
MESSAGE_MAX: Final = 2**20
"""Maximum size of a message from a partner or guest. The largest is a full `Users`."""
STRANGER_MESSAGE_MAX: Final = 16 * 1024
"""Maximum size of a request from anyone else."""
ROSTER_MAX: Final = 64
"""Maximum number of entries in a roster, including removed nodes."""
USERS_MAX: Final = 8192
"""Maximum number of guests, and of members, that one node can report."""
REMOVED_MAX: Final = 2048
"""Maximum number of removed guests that one node can report, so that `Users` fits a message."""
CLOSED_MAX: Final = 8192
"""Maximum number of closed accounts that one node can report: years' worth, in 300 kB."""
MAIL_IDS_MAX: Final = 1024
"""Maximum number of messages that one request can name."""

LinkText = Annotated[str, Meta(max_length=COMMUNITY_LINK_MAX)]
Origin = Annotated[
    str,
    Meta(max_length=300, pattern=r"^(https://[A-Za-z0-9_.:\[\]-]+|http://127\.0\.0\.1:[0-9]+|)\Z"),
]
"""The web address for a node's guests, or "". Without HTTPS, it works only on that machine."""
SignUpPath = Annotated[str, Meta(pattern=r"^/begin/[A-Za-z0-9_-]{1,100}\Z")]
MailState = Annotated[bytes, Meta(min_length=1, max_length=ANSWER_MAX)]
"""A `MailStatus` byte, followed by the recipient's proof if the message was delivered."""


class RosterEntry(msgspec.Struct, frozen=True):
    """An operator's decision to add or remove a node. The latest one applies."""

    link: LinkText
    at_ms: Millis
    is_removed: bool = False


class Request(msgspec.Struct, frozen=True, tag=True):
    """The base class of all requests."""


class GetLink(Request, frozen=True):
    """From anyone. Response: the current community link."""


class Hello(Request, frozen=True):
    """From a partner, with the revocations of the recipient's guests. Response: `Hello`."""

    link: LinkText
    origin: Origin
    roster: Annotated[tuple[RosterEntry, ...], Meta(max_length=ROSTER_MAX)]
    revocations: Annotated[tuple[bytes, ...], Meta(max_length=USERS_MAX)] = ()
    free_places: Annotated[int, Meta(ge=0, le=USERS_MAX)] = 0


class Users(Request, frozen=True):
    """From a partner: all its guests as (device, root key), and its members. Response: true.

    `removed` has the devices of the guests whom its operator has removed.
    """

    guests: Annotated[tuple[tuple[Hash, Hash], ...], Meta(max_length=USERS_MAX)] = ()
    members: Annotated[tuple[Hash, ...], Meta(max_length=USERS_MAX)] = ()
    removed: Annotated[tuple[Hash, ...], Meta(max_length=REMOVED_MAX)] = ()


class Fate(IntEnum):
    """What the nodes of a community delete for a former guest's device."""

    CLOSED = 1
    """Its listings and their photos."""
    MOVED = 2
    """Only its backups, because the account continues on another device."""
    ERASED = 3
    """Its listings, photos, backups, mail and directory."""


class Closed(Request, frozen=True):
    """From a partner: the devices of closed accounts, latest first. Response: true."""

    accounts: Annotated[tuple[tuple[Hash, Fate], ...], Meta(max_length=CLOSED_MAX)]


class ListBackups(Request, frozen=True):
    """From a partner. Response: the creation time of each of its guests' backups, by device."""


class CopyMail(Request, frozen=True):
    """From a partner: a message to hold, classified by that partner. Response: `MailState`."""

    owner: Hash
    sealed: bytes
    at_ms: Millis
    author: Hash
    mail_class: Annotated[int, Meta(ge=0, le=2)]
    standing: Annotated[int, Meta(ge=0, le=2)]
    hashes: tuple[bytes, bytes] | None
    is_received: bool


class SyncMail(Request, frozen=True):
    """From a partner: its state of some messages by id. Response: a `MailState` for each."""

    states: Annotated[tuple[tuple[Hash, MailState], ...], Meta(max_length=MAIL_IDS_MAX)]


class SignUp(Request, frozen=True):
    """From a partner that is full. Response: `SignUpPath`."""

    name: Annotated[str, Meta(max_length=500)]
    is_invited: bool
    invite: Annotated[str, Meta(max_length=4096)] = ""


class MaySign(Request, frozen=True):
    """From a guest's node, with the time of the guest's last visit. Response: a boolean."""

    visited_ms: Millis


class KeepReceived(Request, frozen=True):
    """From a guest's node: a message that no backup has yet. Response: whether it is safe."""

    sealed: bytes


class Changed(Request, frozen=True):
    """From a guest's node: when the guest's data last changed. Response: true."""

    at_ms: Millis


AnyRequest = (
    GetLink
    | Hello
    | Users
    | Closed
    | ListBackups
    | CopyMail
    | SyncMail
    | SignUp
    | MaySign
    | KeepReceived
    | Changed
)


def framed(message: object) -> bytes:
    data = msgspec.msgpack.encode(message)
    return encode_uvarint(len(data)) + data


def parse(data: bytes, kind: Any) -> Any:
    """Decode a message of the type `kind`, or nil. Raises `RemoteError` if it is neither."""
    try:
        return msgspec.msgpack.decode(data, type=kind | None)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        # No penalty, because it may be a request of a later version.
        raise RemoteError(Code.MALFORMED, f"community message: {error}", penalty=0) from None
