"""API response types of the mailbox feature."""

from __future__ import annotations

from typing import Literal, TypedDict


class OwnMailbox(TypedDict):
    """Status of the mailbox that this device uses. `note` explains why it is unreachable."""

    peer: str
    addresses: list[str]
    connected: bool
    fetched: int
    note: str


class HeldFor(TypedDict):
    """The number and total size of the messages that this node stores for one device."""

    author: str
    name: str | None
    messages: int
    bytes: int
    served: bool


class Mailboxes(TypedDict):
    """The mailbox that this device uses, and the devices for which this node runs one."""

    uses: OwnMailbox | None
    serves: Literal["nobody", "named", "vouched"]
    held: list[HeldFor]
