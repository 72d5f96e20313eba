"""Group messages into chat threads, one for each person and listing.

Threads are not stored but computed from the messages. Each message refers to a trade or a listing,
and a listing keeps its original id across edits. An enquiry, the resulting trade and the messages
about the handover therefore all appear in one thread.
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
    """The conversation with one person about one listing.

    Attributes:
        id: 16 hex digits, derived from the person and the listing, and so stable across restarts.
        lot: the original id of the offer or request.
        other: the other person's device that wrote most recently, or else the device that was
            written to.
        messages: the sent and received messages, oldest first.
        trade: the id of an open trade for this listing, or else of the trade that was last
            mentioned, or None.
    """

    id: str
    lot: bytes
    other: bytes
    messages: list[StoredMessage] = field(default_factory=list)
    trade: bytes | None = None

    @property
    def unread(self) -> int:
        """The number of unread messages in the thread."""
        return sum(held.unread for held in self.messages)

    @property
    def at_ms(self) -> int:
        """The time of the last message in Unix milliseconds, or 0 if the thread is empty."""
        return self.messages[-1].message.at_ms if self.messages else 0


class Threads:
    """Builds this device's chat threads from its stored messages."""

    def __init__(self, chains: Chains, talk: Messenger, market: Market) -> None:
        self._chains = chains
        self._talk = talk
        self._market = market

    def all(self, trades: Iterable[bytes] = ()) -> list[Thread]:
        """Return all threads, those with unread messages first and then the most recent first.

        Args:
            trades: ids of open trades, which get a thread even if they have no messages.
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
        """Return the id of the thread with the device `other` about a listing or trade id."""
        return self._thread({}, lot, other).id

    def thing_of(self, message: Message) -> bytes:
        """Return the original id of the listing that a received message is about."""
        subject = message.body.lot if isinstance(message.body, Quote) else message.about
        return first_id(self._chains, self._lot_of(subject, message.author))

    def said_of(self, lot: bytes) -> Offer | Request | None:
        """Return the content of a listing's latest version, or None if it is not available.

        Falls back to the version `lot` itself if the latest one cannot be read.
        """
        reader = self._chains.reader
        newest = said_in(reader.record(newest_id(self._chains, self._market, lot)))
        return newest or said_in(reader.record(lot))

    def _thread(self, found: dict[str, Thread], subject: bytes, other: bytes) -> Thread:
        lot = first_id(self._chains, self._lot_of(subject, other))
        person = self._chains.reader.person_of(other)
        named = hashlib.blake2b(person + lot, digest_size=8, person=b"passby thread").hexdigest()
        return found.setdefault(named, Thread(named, lot, other))

    def _lot_of(self, subject: bytes, other: bytes) -> bytes:
        """Return the id of the listing that a conversation with `other` about `subject` concerns.

        If `subject` is a trade, this is its first lot that either of the two people offers, so that
        both sides choose the same listing. Otherwise it is `subject` itself.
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
        """Return whether `subject` is the id of a trade whose proposal is in the local ledger."""
        return self._propose(subject) is not None

    def _propose(self, subject: bytes) -> Entry | None:
        record = self._chains.reader.record(subject)
        if record is None or record.entry.body.type != EntryType.PROPOSE:
            return None
        return record.entry


def _is_copy(held: StoredMessage, before: StoredMessage) -> bool:
    """Return whether a message duplicates the previous one, sent to another recipient device."""
    one, other = held.message, before.message
    return (one.author, one.kind, one.about, one.body) == (
        other.author,
        other.kind,
        other.about,
        other.body,
    ) and one.to != other.to
