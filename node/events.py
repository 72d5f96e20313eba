"""The event stream: what happens here, for any program that listens.

Each event is a JSON object whose `kind` says what happened; the functions below make them all but
those of peers that come and go. A listener that reads too slowly is cut off, and nobody waits
for it.
"""

from __future__ import annotations

from typing import Any, Final

import trio

from passby.geo.book_lots import BookLot, Side
from passby.geo.match import Match
from passby.geo.route_corridor import Meeting
from passby.protocol.direct_messages import Message
from passby.protocol.entry import Entry
from passby.protocol.entry_types import TRADE_TYPES, EntryType
from passby.protocol.errors import RefusedError

EVENTS_WAITING_MAX: Final = 256
"""Events held for one reader of the event stream; a slower one is cut off."""
EVENT_READERS_MAX: Final = 32

Event = dict[str, Any]


class Events:
    """Hands each event to every listener, and waits for none."""

    def __init__(self) -> None:
        self._listeners: set[trio.MemorySendChannel[Event]] = set()

    def tell(self, event: Event) -> None:
        """Give `event` to all who listen now."""
        for listener in list(self._listeners):
            try:
                listener.send_nowait(event)
            except trio.WouldBlock:
                listener.close()
                self._listeners.discard(listener)
            except trio.BrokenResourceError:
                self._listeners.discard(listener)

    def listen(self) -> trio.MemoryReceiveChannel[Event]:
        """Listen until the channel is closed; it ends early for a listener that lags.

        Raises:
            RefusedError: too many listen already.
        """
        # A listener that has closed its end is noticed at the next event, or here.
        self._listeners = {
            each for each in self._listeners if each.statistics().open_receive_channels
        }
        if len(self._listeners) >= EVENT_READERS_MAX:
            raise RefusedError(
                "Too many programs follow the events already.", "Stop one of them, and try again."
            )
        send, receive = trio.open_memory_channel[Event](EVENTS_WAITING_MAX)
        self._listeners.add(send)
        return receive


def lot_listed(lot: BookLot) -> Event:
    """Return the event of a new offer or request in the book."""
    return {
        "kind": "offer" if lot.side is Side.OFFER else "request",
        "lot": lot.id.hex(),
        "author": lot.author.hex(),
        "category": lot.category,
    }


def lot_left(lot: bytes | None, remaining: int) -> Event:
    """Return the event of a lot of which another amount is free now; None for many at once."""
    return {"kind": "lot", "lot": lot and lot.hex(), "remaining": remaining}


def trade_step(entry: Entry) -> Event | None:
    """Return the event of a step in a trade, or of its rating; None for any other entry."""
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
    """Return the event of a request that came to nothing; `text` says so to people."""
    return {
        "kind": "ended",
        "trade": trade.hex(),
        "lot": lot.hex(),
        "author": author.hex(),
        "why": why,
        "text": text,
    }


def message_came(message: Message) -> Event:
    """Return the event of a sealed message for this node; its text is not in it."""
    return {
        "kind": "message",
        "about": message.about.hex(),
        "said": message.kind.name.lower(),
        "author": message.author.hex(),
        "at_ms": message.at_ms,
    }


def person_told(notice_id: str, what: str, text: str, lot: str, trade: str) -> Event:
    """Return the event of a new notice for the person; ids in hex, "" for none."""
    return {
        "kind": "notice",
        "id": notice_id,
        "what": what,
        "text": text,
        "lot": lot or None,
        "trade": trade or None,
    }


def wish_matched(wish_id: str, match: Match) -> Event:
    """Return the event of a new lot that fits a saved wish."""
    return {
        "kind": "wish",
        "wish": wish_id,
        "lot": match.offer.id.hex(),
        "amount": match.amount,
        "total_minor": match.total_minor,
    }


def wish_proposed(wish_id: str, trade_id: bytes) -> Event:
    """Return the event of a saved wish that has proposed a trade by itself."""
    return {"kind": "taken", "wish": wish_id, "trade": trade_id.hex()}


def lot_on_the_way(ride_id: str, lot: BookLot, meeting: Meeting) -> Event:
    """Return the event of a new lot beside an own ride."""
    return {
        "kind": "stop",
        "ride": ride_id,
        "lot": lot.id.hex(),
        "detour_s": meeting.detour_s,
        "passing_ms": meeting.passing_ms,
    }


def thing_changed(thing: bytes) -> Event:
    """Return the event of an own thing that is new, or to which something has happened."""
    return {"kind": "thing", "thing": thing.hex()}
