"""Threads: what this person and another have said about one thing, from question to trade.

A thread is not stored. It is found among the messages: each is about a trade, or about an offer or
request, and people know an offer by its first id, however often it was changed. So a question, the
trade that comes of it and what is said at the door stand in one thread.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Final

from passby.ledger.lot_views import said_in
from passby.node.market.market import Market
from passby.node.market.offer_entries import first_id, newest_id
from passby.node.messages.message_store import PASSING, StoredMessage, is_between_devices
from passby.node.messages.messenger import Messenger
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import speaks_for
from passby.protocol.direct_messages import Message, Quote
from passby.protocol.entry import Entry
from passby.protocol.entry_types import EntryType
from passby.protocol.payloads import Offer, Request

_HEARD: Final = frozenset({"in", "done"})


@dataclass(slots=True)
class Thread:
    """What was said with one person about one thing.

    Attributes:
        id: names it, 16 hex digits; the same after every start.
        lot: the first id of the offer or request.
        other: the device of the other person that was last heard, or written to.
        messages: both ways, the oldest first.
        trade: the newest trade about it that is spoken of, or open.
    """

    id: str
    lot: bytes
    other: bytes
    messages: list[StoredMessage] = field(default_factory=list)
    trade: bytes | None = None

    @property
    def unread(self) -> int:
        """How many of the messages the person has not seen."""
        return sum(held.unread for held in self.messages)

    @property
    def at_ms(self) -> int:
        """When the last message was written, Unix milliseconds; 0 if there is none."""
        return self.messages[-1].message.at_ms if self.messages else 0


class Threads:
    """Finds the threads of this device."""

    def __init__(self, chains: Chains, talk: Messenger, market: Market) -> None:
        self._chains = chains
        self._talk = talk
        self._market = market

    def all(self, trades: Iterable[bytes] = ()) -> list[Thread]:
        """Return every thread, unread ones first, then the latest.

        Args:
            trades: open trades, which have a thread even if nothing was said.
        """
        found: dict[str, Thread] = {}
        about: dict[tuple[bytes, bytes], tuple[Thread, bool]] = {}
        for held in sorted(self._talk.every(), key=lambda held: held.message.at_ms):
            message = held.message
            if message.kind in PASSING or is_between_devices(message):
                continue
            is_heard = held.state in _HEARD
            other = message.author if is_heard else message.to
            subject = message.body.lot if isinstance(message.body, Quote) else message.about
            if (subject, other) not in about:
                thread = self._thread(found, subject, other)
                about[subject, other] = thread, self.is_trade(message.about)
            thread, is_trade = about[subject, other]
            if thread.messages and _is_copy(held, thread.messages[-1]):
                continue
            thread.messages.append(held)
            if is_heard:
                thread.other = other
            if is_trade:
                thread.trade = message.about
        for trade in trades:
            for party in self._others_in(trade):
                self._thread(found, trade, party).trade = trade
        return sorted(found.values(), key=lambda one: (one.unread > 0, one.at_ms), reverse=True)

    def about(self, lot: bytes, other: bytes) -> str:
        """Return the id of the thread with `other` about a lot or trade."""
        return self._thread({}, lot, other).id

    def thing_of(self, message: Message) -> bytes:
        """Return the first id of what a message that was heard speaks of."""
        subject = message.body.lot if isinstance(message.body, Quote) else message.about
        return first_id(self._chains, self._lot_of(subject, message.author))

    def said_of(self, lot: bytes) -> Offer | Request | None:
        """Return what an offer or request says today; None if that is not known here."""
        reader = self._chains.reader
        newest = said_in(reader.record(newest_id(self._chains, self._market, lot)))
        return newest or said_in(reader.record(lot))

    def _thread(self, found: dict[str, Thread], subject: bytes, other: bytes) -> Thread:
        lot = first_id(self._chains, self._lot_of(subject, other))
        person = self._chains.reader.person_of(other)
        named = hashlib.blake2b(person + lot, digest_size=8, person=b"passby thread").hexdigest()
        return found.setdefault(named, Thread(named, lot, other))

    def _lot_of(self, subject: bytes, other: bytes) -> bytes:
        """Return what is spoken of with `other`: in a trade, the first lot that one of both gives.

        Both sides so find the same one.
        """
        propose = self._propose(subject)
        if propose is None:
            return subject
        both = {self._chains.author, other}
        lots = [record for lot in propose.body.refs if (record := self._chains.reader.record(lot))]
        theirs = (lot for lot in lots if speaks_for(self._chains, lot.entry.author, both))
        lot = next(theirs, None)
        return propose.body.refs[0] if lot is None else lot.entry.id

    def _others_in(self, trade: bytes) -> set[bytes]:
        propose = self._propose(trade)
        if propose is None:
            return set()
        lots = (self._chains.reader.record(lot) for lot in propose.body.refs)
        parties = {propose.author, *(lot.entry.author for lot in lots if lot is not None)}
        me = {self._chains.author}
        return {party for party in parties if not speaks_for(self._chains, party, me)}

    def is_trade(self, subject: bytes) -> bool:
        """Tell whether this is the id of a trade, as far as it is held."""
        return self._propose(subject) is not None

    def _propose(self, subject: bytes) -> Entry | None:
        record = self._chains.reader.record(subject)
        if record is None or record.entry.body.type != EntryType.PROPOSE:
            return None
        return record.entry


def _is_copy(held: StoredMessage, before: StoredMessage) -> bool:
    """Tell whether a message says the same as the one before, to another device of its reader."""
    one, other = held.message, before.message
    return (one.author, one.kind, one.about, one.body) == (
        other.author,
        other.kind,
        other.about,
        other.body,
    ) and one.to != other.to
