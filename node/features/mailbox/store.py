"""The store for the encrypted messages that this node holds for other devices, and its limits."""

from __future__ import annotations

import logging

from passby.node.features.mailbox import _mail_store
from passby.node.features.mailbox._mail_store import MAIL_TOLD_MAX, HeldMail
from passby.node.features.mailbox._quota import (
    MAIL_AUTHOR_ALL_MAX,
    MAIL_BYTES_MAX,
    MAIL_CROWD_ALL_MAX,
    MAIL_CROWD_MAX,
    MAIL_HELD_MAX,
    MAIL_PEER_MAX,
)

__all__ = [
    "MAIL_AUTHOR_ALL_MAX",
    "MAIL_BYTES_MAX",
    "MAIL_CROWD_ALL_MAX",
    "MAIL_CROWD_MAX",
    "MAIL_HELD_MAX",
    "MAIL_PEER_MAX",
    "MAIL_TOLD_MAX",
    "HeldMail",
    "MailboxStore",
]

log = logging.getLogger(__name__)


class MailboxStore(_mail_store.MailStore):
    """Stores a mailbox's messages and enforces quotas per sender, per recipient and in total.

    The directory `path` is created on first use. If it is None, messages are kept in memory.
    """
