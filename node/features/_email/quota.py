"""Limits the confirmation codes of a whole host, the only mail that can reach a stranger."""

from __future__ import annotations

import fcntl
import hashlib
import os
from typing import Final

import msgspec

from passby.node.home.atomic_files import PrivateFile
from passby.node.home.data_directory import Home

DAY_MS: Final = 24 * 3_600_000
HOST_CODES_PER_DAY: Final = 200
"""Enough for the day on which a community opens."""
MAILBOX_CODES_PER_DAY: Final = 10
"""Keeps someone with many accounts from flooding one person."""


class SentCode(msgspec.Struct, frozen=True):
    """One confirmation email.

    Attributes:
        bucket: one byte of a hash of the recipient, which is too little to identify an address.
    """

    at_ms: int
    bucket: int


def is_recent(at_ms: int, now_ms: int) -> bool:
    """Return whether a time counts towards a daily limit, even if the clock was wrong then."""
    return abs(now_ms - at_ms) < DAY_MS


def take(operator: Home, address: str, now_ms: int) -> bool:
    """Count one code for `address`, or return False at a limit. Blocks; safe in any process."""
    local_part, __, domain = address.partition("@")
    # Many providers ignore dots and a "+tag".
    mailbox = f"{local_part.partition('+')[0].replace('.', '')}@{domain}"
    bucket = hashlib.sha256(mailbox.encode()).digest()[0]
    lock_fd = os.open(operator.path, os.O_RDONLY)
    try:
        fcntl.flock(lock_fd, fcntl.LOCK_EX)
        path = operator.path / "smtp-quota.json"
        file = PrivateFile[tuple[SentCode, ...]](path, tuple[SentCode, ...], ())
        recent = [code for code in file.read() if is_recent(code.at_ms, now_ms)]
        to_mailbox = sum(code.bucket == bucket for code in recent)
        if len(recent) >= HOST_CODES_PER_DAY or to_mailbox >= MAILBOX_CODES_PER_DAY:
            return False
        file.write((*recent, SentCode(now_ms, bucket)))
        return True
    finally:
        os.close(lock_fd)
