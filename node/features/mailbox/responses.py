"""What the mailbox answers."""

from __future__ import annotations

from typing import Literal, TypedDict


class OwnMailbox(TypedDict):
    """Who holds the own mail; `note` says why it is not reached."""

    peer: str
    addresses: list[str]
    connected: bool
    fetched: int
    note: str


class HeldFor(TypedDict):
    """What is held for somebody."""

    author: str
    name: str | None
    messages: int
    bytes: int
    served: bool


class Mailboxes(TypedDict):
    """Who holds your mail while you are off, and whose you hold."""

    uses: OwnMailbox | None
    serves: Literal["nobody", "named", "vouched"]
    held: list[HeldFor]
