"""The node's event stream, and constructors for the events in it.

Each event is a JSON object whose `kind` field gives its type. The functions in this module build
most events. Those about peers, follows, backups and trade warnings are built where they are
emitted. Emitting an event never blocks: a subscriber that reads too slowly is disconnected.
"""

from __future__ import annotations

from typing import Final

import trio

from passby.geo.book_lots import BookLot, Side
from passby.geo.match import Match
from passby.geo.route_corridor import Meeting
from passby.node.event_types import Event
from passby.protocol.direct_messages import Message
from passby.protocol.entry import Entry
from passby.protocol.entry_types import TRADE_TYPES, EntryType
from passby.protocol.errors import RefusedError

EVENTS_WAITING_MAX: Final = 256
"""Maximum number of events buffered per subscriber. A subscriber is dropped on overflow."""
EVENT_READERS_MAX: Final = 32


class Events:
    """Broadcasts events to all subscribers without blocking."""

    def __init__(self) -> None:
        self._listeners: set[trio.MemorySendChannel[Event]] = set()

    def emit(self, event: Event) -> None:
        """Emit `event` to all current subscribers, and drop any whose buffer is full."""
        for listener in list(self._listeners):
            try:
                listener.send_nowait(event)
            except trio.WouldBlock:
                listener.close()
                self._listeners.discard(listener)
            except trio.BrokenResourceError:
                self._listeners.discard(listener)

    def listen(self) -> trio.MemoryReceiveChannel[Event]:
        """Subscribe to events and return the channel that receives them. Close it to unsubscribe.

        The channel ends early if the subscriber falls too far behind.

        Raises:
            RefusedError: there are already `EVENT_READERS_MAX` subscribers.
        """
        # Drop closed subscribers, which would otherwise be noticed only at the next event.
        self._listeners = {
            listener for listener in self._listeners if listener.statistics().open_receive_channels
        }
        if len(self._listeners) >= EVENT_READERS_MAX:
            raise RefusedError(
                "Too many clients are already subscribed to events.",
                "Stop one of them, and try again.",
            )
        send, receive = trio.open_memory_channel[Event](EVENTS_WAITING_MAX)
        self._listeners.add(send)
        return receive

    # Deprecated alias.
    tell = emit


def lot_listed(lot: BookLot) -> Event:
    """Return the event for a new offer or request in the order book."""
    return {
        "kind": "offer" if lot.side is Side.OFFER else "request",
        "lot": lot.id.hex(),
        "author": lot.author.hex(),
        "category": lot.category,
    }


def lot_left(lot: bytes | None, remaining: int) -> Event:
    """Return the event for a change in the available quantity of a listing.

    `lot` is the listing's id, or None if many listings have changed at once.
    """
    return {"kind": "lot", "lot": lot.hex() if lot else None, "remaining": remaining}


def trade_step(entry: Entry) -> Event | None:
    """Return the event for a trade or rating entry, or None for any other entry type."""
    body = entry.body
    if body.type not in TRADE_TYPES | {EntryType.RATING}:
        return None
    trade_id = entry.id if body.type == EntryType.PROPOSE else body.refs[0]
    return {
        "kind": "trade",
        "trade": trade_id.hex(),
        "step": EntryType(body.type).name.lower(),
        "author": body.author.hex(),
        "at_ms": body.at_ms,
    }


def trade_ended(trade: bytes, lot: bytes, author: bytes, why: str, text: str) -> Event:
    """Return the event for a trade that ended without success.

    `why` is a machine-readable reason, and `text` is the explanation for the user.
    """
    return {
        "kind": "ended",
        "trade": trade.hex(),
        "lot": lot.hex(),
        "author": author.hex(),
        "why": why,
        "text": text,
    }


def message_came(message: Message) -> Event:
    """Return the event for a received direct message. The event omits the message's text."""
    return {
        "kind": "message",
        "about": message.about.hex(),
        "said": message.kind.name.lower(),
        "author": message.author.hex(),
        "at_ms": message.at_ms,
    }


def delivery_changed(recipient: bytes) -> Event:
    """Return the event for a new, changed or ended delay of the messages to a device."""
    return {"kind": "delivery", "to": recipient.hex()}


def person_told(notice_id: str, what: str, text: str, lot: str, trade: str) -> Event:
    """Return the event for a new notification to the user.

    `what` is the kind of notification. `lot` and `trade` are hex ids, or "" if not applicable.
    """
    return {
        "kind": "notice",
        "id": notice_id,
        "what": what,
        "text": text,
        "lot": lot or None,
        "trade": trade or None,
    }


def wish_matched(wish_id: str, match: Match) -> Event:
    """Return the event for a new offer that matches a saved search."""
    return {
        "kind": "wish",
        "wish": wish_id,
        "lot": match.offer.id.hex(),
        "amount": match.amount,
        "total_minor": match.total_minor,
    }


def wish_proposed(wish_id: str, trade_id: bytes) -> Event:
    """Return the event for a trade that a saved search has proposed automatically."""
    return {"kind": "taken", "wish": wish_id, "trade": trade_id.hex()}


def lot_on_the_way(ride_id: str, lot: BookLot, meeting: Meeting) -> Event:
    """Return the event for a new listing along one of the user's routes."""
    return {
        "kind": "stop",
        "ride": ride_id,
        "lot": lot.id.hex(),
        "detour_s": meeting.detour_s,
        "passing_ms": meeting.passing_ms,
    }


def thing_changed(thing: bytes) -> Event:
    """Return the event for an item that was added to the user's inventory or has changed."""
    return {"kind": "thing", "thing": thing.hex()}
