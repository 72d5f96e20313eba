"""API response types of the mailbox feature."""

from __future__ import annotations

from typing import Literal, TypedDict


class OwnMailbox(TypedDict):
    """The node that stores your messages while you are offline.

    Attributes:
        peer, addresses: The mailbox's peer id and addresses.
        connected: True if your node is connected to the mailbox.
        fetched: The number of messages fetched since your node started.
        note: The reason why your node cannot reach the mailbox, or an empty string.
    """

    peer: str
    addresses: list[str]
    connected: bool
    fetched: int
    note: str


class HeldFor(TypedDict):
    """The messages that this node stores for one device.

    Attributes:
        author, name: The recipient's key, and their name or null.
        messages, bytes: The number and total size of the stored messages.
        served: True if your node currently acts as this recipient's mailbox.
    """

    author: str
    name: str | None
    messages: int
    bytes: int
    served: bool


class Mailboxes(TypedDict):
    """Your mailbox settings. A mailbox stores encrypted messages for someone who is offline.

    Attributes:
        uses: The node that acts as your mailbox, or null.
        serves: The people for whom your node acts as a mailbox: `nobody`, `vouched` (everyone in
            your web of trust) or `named` (only those on your allowlist).
        serves_members: True if everyone who joins your community gets a mailbox too.
        holds_for_neighbours: True if your node holds messages for people without a mailbox.
        held: The messages that your node stores for other people, per recipient.
    """

    uses: OwnMailbox | None
    serves: Literal["nobody", "named", "vouched"]
    serves_members: bool
    holds_for_neighbours: bool
    held: list[HeldFor]
