"""Waits briefly for a new message to leave this device, so that a response can say how it went."""

from __future__ import annotations

from typing import Final

import trio

from passby.node.messages.message_store import StoredMessage
from passby.node.participant import Participant
from passby.protocol.direct_messages import Message

_WAIT_S: Final = 1
_POLL_S: Final = 0.01


async def first_attempt(node: Participant, message: Message) -> StoredMessage:
    """Save a message, and return it once it is delivered, held or delayed, or after a second."""

    def current() -> StoredMessage:
        same = (stored for stored in messenger.about(message.about) if stored.message == message)
        return next(same, StoredMessage(message, "waiting"))

    messenger = node.messenger
    await messenger.save()
    with trio.move_on_after(_WAIT_S if node.network.connected_since() else 0):
        while current().state == "waiting" and not messenger.delay_of(message.to):  # noqa: ASYNC110
            await trio.sleep(_POLL_S)
    return current()
