"""How often a sender asks whether a stored message has been delivered."""

from __future__ import annotations

from typing import Final

from passby.node.messages.retention_limits import MAIL_ASK_AGAIN_S
from passby.protocol.direct_messages import Message

_FIRST_S: Final = 2
_OLD_S: Final = 3600
"""Age from which a message is checked only this often, and whenever a holder connects."""


def round_s(message: Message, now_ms: int) -> float:
    """Return the seconds until the next query, which grow with the age of the message."""
    age_s = (now_ms - message.at_ms) / 1000
    return _OLD_S if age_s >= _OLD_S else min(max(2 * age_s, _FIRST_S), MAIL_ASK_AGAIN_S)


def is_due(message: Message, now_ms: int, since_query_s: float) -> bool:
    """Return whether to ask again, given the seconds since the last query."""
    return since_query_s >= round_s(message, now_ms - round(since_query_s * 1000))
