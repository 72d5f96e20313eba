"""Limits on how many messages are stored, for whom and for how long.

Sizes are in bytes. Durations have their unit in the name.
"""

from __future__ import annotations

from typing import Final

# --- delivery ----------------------------------------------------------------------------
TALK_WAITING_MAX: Final = 256
"""Maximum number of outgoing messages waiting for delivery.

Enough for recipients who are offline for a weekend.
"""
TALK_FOR_S: Final = 30 * 24 * 3600
"""Seconds after which an undelivered message expires.

Recipients refuse older messages, so that a message cannot be replayed after the recipient has
deleted it.
"""

# --- running a mailbox for offline devices -----------------------------------------------
MAIL_FOR_S: Final = TALK_FOR_S
"""Seconds for which a mailbox stores a message. The recipient would refuse an older one."""
MAIL_OWNERS_MAX: Final = 64
"""Maximum number of trusted or named devices that a mailbox serves.

Members and guests do not count. A community node on a larger machine allows a multiple of it.
"""
MAIL_BOX_MAX: Final = 256
"""Maximum number of messages that a mailbox stores for one device.

Enough for a household that is away for a month.
"""
MAIL_AUTHOR_MAX: Final = 32
"""Maximum number of messages in one device's mailbox from one trusted author or trade partner."""

# --- using mailboxes ---------------------------------------------------------------------
MAIL_ASK_AGAIN_S: Final = 600
"""Maximum seconds between queries about whether a recent message has been delivered."""

# --- backups -----------------------------------------------------------------------------
BACKUP_CARRY_S: Final = 600
"""Timeout in seconds for transferring one backup. Enough for `KEPT_BACKUP_MAX` bytes at 28 kB/s."""
