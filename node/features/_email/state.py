"""What an account stores about email in its own data directory. Times are Unix milliseconds."""

from __future__ import annotations

import msgspec

from passby.node.home.atomic_files import PrivateFile
from passby.node.home.data_directory import Home


class Confirmation(msgspec.Struct, frozen=True):
    """An address to which a code was sent, which the user has yet to enter."""

    address: str
    code: str
    sent_ms: int
    wrong_attempts: int = 0


class Account(msgspec.Struct, frozen=True):
    """An account's email settings.

    Attributes:
        address: the confirmed address. It stays in use while another one is `pending`.
        language: the language of the page on which the user last turned notifications on.
        codes_sent_ms: when the recent confirmation codes were requested.
    """

    address: str | None = None
    is_subscribed: bool = False
    unsubscribe_token: str = ""
    language: str = "en"
    pending: Confirmation | None = None
    codes_sent_ms: tuple[int, ...] = ()


class Queue(msgspec.Struct, frozen=True):
    """The notifications that will be mailed unless the user reads them first.

    Attributes:
        created_ms: when each was created, by its ID.
        attempts_ms: when the recent emails were sent or failed, oldest first.
    """

    created_ms: dict[str, int] = {}
    attempts_ms: tuple[int, ...] = ()


def account_file(home: Home) -> PrivateFile[Account]:
    """Load the account's email settings. Only the account's own node may write them."""
    return PrivateFile(home.path / "email.json", Account, Account())


def queue_file(home: Home) -> PrivateFile[Queue]:
    """Load the account's queue."""
    return PrivateFile(home.path / "email-queue.json", Queue, Queue())
