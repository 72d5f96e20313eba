"""Group messages into chat threads, one for each person and listing.

Threads are not stored but computed from the messages. Each message refers to a trade or a listing,
and a listing keeps its original id across edits. An enquiry, the resulting trade and the messages
about the handover therefore all appear in one thread.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Container, Iterable
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from msgspec.structs import replace

from passby.ledger.open_lots import said_in
from passby.node.market.listing_edit_entries import first_id, newest_id
from passby.node.market.market import Market
from passby.node.messages.message_store import TRANSIENT_KINDS, StoredMessage, is_between_devices
from passby.node.messages.messenger import Messenger
from passby.node.storage import _parties
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import fold_of, speaks_for
from passby.node.trade import _stranded
from passby.node.trade.replaced_trades import replacement_of
from passby.protocol import _trade_events
from passby.protocol.direct_messages import Message, MessageBody, MessageText, Quote
from passby.protocol.entry import Entry
from passby.protocol.entry_types import EntryType
from passby.protocol.payloads import Offer, Request

_INCOMING_STATES: Final = frozenset({"in", "done"})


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
        return sum(stored.unread for stored in self.messages)

    @property
    def at_ms(self) -> int:
        """The time of the last message in Unix milliseconds, or 0 if the thread is empty."""
        return self.messages[-1].message.at_ms if self.messages else 0


class Threads:
    """Builds this device's chat threads from its stored messages."""

    def __init__(
        self,
        chains: Chains,
        talk: Messenger,
        market: Market,
        *,
        _deleted: Container[bytes] = (),
        _first_id: Callable[[bytes], bytes] | None = None,
    ) -> None:
        self._deleted = _deleted
        self._first_id = _first_id or partial(first_id, chains)
        self._chains = chains
        self._messenger = talk
        self._market = market

    def all(self, trades: Iterable[bytes] = ()) -> list[Thread]:
        """Return all threads, those with unread messages first and then the most recent first.

        Args:
            trades: ids of open trades, which get a thread even if they have no messages.
        """
        threads = self._grouped(self._messenger.every())
        for thread in threads.values():
            thread.trade = thread.trade and self._live_trade(thread.trade)
        for trade in trades:
            for party in self._other_parties(trade):
                self._get_or_create_thread(threads, trade, party).trade = trade
        return sorted(
            threads.values(), key=lambda thread: (thread.unread > 0, thread.at_ms), reverse=True
        )

    def unread(self) -> list[Thread]:
        """Return the threads that have unread messages, each with only those messages."""
        unread = (stored for stored in self._messenger.every() if stored.unread)
        return list(self._grouped(unread).values())

    def _grouped(self, messages: Iterable[StoredMessage]) -> dict[str, Thread]:
        threads: dict[str, Thread] = {}
        by_subject: dict[tuple[bytes, bytes], tuple[Thread, bool]] = {}
        for stored in sorted(messages, key=lambda stored: stored.message.at_ms):
            message = stored.message
            if (
                message.kind in TRANSIENT_KINDS
                or is_between_devices(message)
                or _trade_events.is_restated(message)
                or message.id in self._deleted
            ):
                continue
            is_incoming = stored.state in _INCOMING_STATES
            other = message.author if is_incoming else message.to
            if _trade_events.is_event(message) and (
                trade := self._chains.trade_index.get(message.about)
            ):
                other = _parties.party_of(self._chains, other, trade.parties) or other
            subject = message.body.lot if isinstance(message.body, Quote) else message.about
            if (subject, other) not in by_subject:
                thread = self._get_or_create_thread(threads, subject, other)
                by_subject[subject, other] = thread, self.is_trade(message.about)
            thread, is_trade = by_subject[subject, other]
            if thread.messages and _is_duplicate(stored, thread.messages[-1]):
                continue
            thread.messages.append(stored)
            if is_incoming:
                thread.other = other
            if is_trade:
                thread.trade = message.about
        return threads

    def _live_trade(self, trade_id: bytes) -> bytes:
        """Return the id of the trade that has replaced a trade, or else `trade_id` itself."""
        chains, propose = self._chains, self._propose_entry(trade_id)
        indexed = chains.trade_index.get(trade_id) if propose and chains.sealed else None
        if indexed and any(party in chains.sealed for party in indexed.parties):
            trade = fold_of(chains, trade_id, chains.now_ms())
            if continuation := _stranded.continuation_of(chains, trade, chains.now_ms()):
                return continuation.id
        steps = self._chains.reader.steps(trade_id, propose.author, 2) if propose else ()
        if all(step.entry.body.type != EntryType.CANCEL for step in steps):
            return trade_id  # avoids computing the state of every trade
        replacement = replacement_of(self._chains, fold_of(self._chains, trade_id, 0))
        return replacement.id if replacement else trade_id

    def about(self, lot: bytes, other: bytes) -> str:
        """Return the id of the thread with the device `other` about a listing or trade id."""
        return self._get_or_create_thread({}, lot, other).id

    def thing_of(self, message: Message) -> bytes:
        """Return the original id of the listing that a received message is about."""
        subject = message.body.lot if isinstance(message.body, Quote) else message.about
        return self._first_id(self._lot_of(subject, message.author))

    def latest_listing(self, lot: bytes) -> Offer | Request | None:
        """Return the content of a listing's latest version, or None if it is not available.

        Falls back to the version `lot` itself if the latest one cannot be read.
        """
        reader = self._chains.reader
        newest = said_in(reader.record(newest_id(self._chains, self._market, lot)))
        return newest or said_in(reader.record(lot))

    def _get_or_create_thread(
        self, threads: dict[str, Thread], subject: bytes, other: bytes
    ) -> Thread:
        lot = self._first_id(self._lot_of(subject, other))
        person = self._chains.reader.person_of(other)
        thread_id = hashlib.blake2b(
            person + lot, digest_size=8, person=b"passby thread"
        ).hexdigest()
        return threads.setdefault(thread_id, Thread(thread_id, lot, other))

    def _lot_of(self, subject: bytes, other: bytes) -> bytes:
        """Return the id of the listing that a conversation with `other` about `subject` concerns.

        `subject` is a listing id or a trade id. For a trade, the result is its first listing that
        either of the two people offers, so that both sides choose the same listing. Otherwise it is
        `subject` itself.
        """
        propose = self._propose_entry(subject)
        if propose is None:
            return subject
        participants = {self._chains.author, other}
        lots = [record for lot in propose.body.refs if (record := self._chains.reader.record(lot))]
        their_lots = (
            lot for lot in lots if speaks_for(self._chains, lot.entry.author, participants)
        )
        lot = next(their_lots, None)
        return propose.body.refs[0] if lot is None else lot.entry.id

    def _other_parties(self, trade: bytes) -> set[bytes]:
        propose = self._propose_entry(trade)
        if propose is None:
            return set()
        lots = (self._chains.reader.record(lot) for lot in propose.body.refs)
        buyer = self._chains.private_trades.buyer_of(propose)
        parties = {buyer, *(lot.entry.author for lot in lots if lot is not None)}
        me = {self._chains.author}
        return {party for party in parties if not _parties.party_of(self._chains, party, me)}

    def is_trade(self, subject: bytes) -> bool:
        """Return whether `subject` is the id of a trade whose proposal is in the local ledger."""
        return self._propose_entry(subject) is not None

    def _propose_entry(self, subject: bytes) -> Entry | None:
        record = self._chains.reader.record(subject)
        if record is None or record.entry.body.type != EntryType.PROPOSE:
            return None
        return record.entry

    # Deprecated alias.
    said_of = latest_listing


def _is_duplicate(stored: StoredMessage, previous: StoredMessage) -> bool:
    """Return whether a message duplicates the previous one, sent to another recipient device."""
    message, earlier = stored.message, previous.message
    return (message.author, message.kind, message.about, _content(message)) == (
        earlier.author,
        earlier.kind,
        earlier.about,
        _content(earlier),
    ) and message.to != earlier.to


def _content(message: Message) -> MessageBody:
    """Return a message's body without the fields that depend on the recipient device."""
    if isinstance(message.body, MessageText):
        return replace(message.body, reply_key=None, first_entries=None)
    return message.body
