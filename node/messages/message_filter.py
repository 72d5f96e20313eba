"""Decides which incoming direct messages to accept.

Anyone who knows a device's key can write to it, so the kind and subject of a message determine who
may send it:

    Kind      Subject                   Allowed sender
    QUOTE     our request               anyone who quotes one of their own offers
              an offer                  its seller, after this device has bid for it
              our proposal              a party's device, such as the seller's new device
    BID       our offer                 anyone
    SEEK      our offer with a queue    anyone whom the queue's rule admits
    FLOORS    an offer                  the device to which we sent a bid for it
    PLACE, SAY, PAYMENT    a trade      its parties, from any of their devices
    SAY       our listing               anyone
              someone else's listing    its author, after this device has written to them
              any entry                 another of the user's devices

Blocked authors are always refused. Frozen authors cannot send a BID, quote for our request or
proposal, or chat about a listing. A revoked device's messages are accepted only if they are dated
before the revocation, because those may have been waiting in a mailbox.

The entry that a message refers to may not have arrived by sync yet. The response is then NOT_NOW,
and the sender retries. After REFUSED, the sender gives up.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from functools import cache
from typing import Final

from passby.node.messages import _inheritance
from passby.node.messages.message_store import MessageStore, is_trade_record
from passby.node.messages.retention_limits import TALK_FOR_S
from passby.node.storage import _parties
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import fold_of, parties_of, speaks_for
from passby.protocol.direct_messages import Message, MessageKind, Quote, Status
from passby.protocol.entry import Entry
from passby.protocol.entry_types import PLACED_TYPES, EntryType
from passby.protocol.errors import RefusedError
from passby.protocol.limits import FUTURE_MAX_S

TALK_STRANGERS_MAX: Final = 200
"""Maximum number of stored messages from all strangers together.

A stranger is an author who is neither vouched for nor trading with this device. The limit is enough
for an evening's quotes. When it is reached, the stranger with the most messages loses one to make
room for a stranger with fewer. The records of an agreed trade (`is_trade_record`) do not count.
"""
TALK_ABOUT_MAX: Final = 100
"""Maximum number of stored messages from one author about one trade or listing.

People who have more to discuss can phone.
"""
QUESTIONS_WAITING_MAX: Final = 8
"""Maximum number of unanswered chat messages from one stranger.

Enough to ask a question, but too few to pester the user.
"""

_VERDICT: Final = {True: Status.TAKEN, False: Status.REFUSED}


class MessageFilter:
    """Applies the permission rules and storage limits to incoming messages.

    Args:
        chains: the ledger, used to look up the entry that a message is about.
        kept: the messages that are already stored.
        is_known: returns whether an author is vouched for or has a trade with this device.
        is_blocked: returns whether the user has blocked an author.
    """

    def __init__(
        self,
        chains: Chains,
        kept: MessageStore,
        is_known: Callable[[bytes], bool],
        is_blocked: Callable[[bytes], bool],
        *,
        _deleted: Callable[[], set[bytes]] = set,
    ) -> None:
        self._deleted = _deleted
        """Returns the recipients of the deleted messages, who may still reply."""
        self._chains = chains
        self._store = kept
        self._is_known = is_known
        self._is_blocked = is_blocked
        self.has_queue: Callable[[bytes, bytes], bool] = lambda _lot, _author: False
        """Given an offer id and an author, returns whether the author may bid in its queue."""
        self.is_own_device: Callable[[bytes], bool] = lambda _author: False
        """Returns whether an author is another of the user's devices.

        Such a device may send SAY messages about any entry.
        """

    def judge(self, message: Message, now_ms: int) -> Status:
        """Return TAKEN to accept a message, NOT_NOW to have it resent later, or REFUSED.

        If the storage for strangers' messages is full, accepting a stranger's message evicts one
        from the stranger who has the most stored messages.
        """
        own_author, author = self._chains.author, message.author
        is_ours = _inheritance.receives_for(self._chains, own_author, message.to)
        if not is_ours or author == own_author or self._is_blocked(author):
            return Status.REFUSED
        is_expired = message.at_ms < now_ms - TALK_FOR_S * 1000
        if is_expired or _parties.is_after_revocation(self._chains, author, message.at_ms):
            return Status.REFUSED
        if message.at_ms > now_ms + FUTURE_MAX_S * 1000:
            return Status.NOT_NOW
        status = self._check_permission(message)
        return self._check_limits(message, now_ms) if status is Status.TAKEN else status

    def _check_limits(self, message: Message, now_ms: int) -> Status:
        """Apply the message storage limits per author and for all strangers, evicting if needed."""
        author = message.author
        if self.is_own_device(author):
            return Status.TAKEN  # RPC messages about one listing add up over the years
        received = [stored for stored in self._store if stored.state == "in"]
        same_subject = sum(
            (stored.message.author, stored.message.about) == (author, message.about)
            for stored in received
        )
        if same_subject >= TALK_ABOUT_MAX:
            return Status.REFUSED
        if not self._is_known(author):
            is_agreed = cache(lambda subject: self._is_agreed_trade(subject, now_ms))
            if is_trade_record(message) and is_agreed(message.about):
                return Status.TAKEN
            if len(received) >= TALK_STRANGERS_MAX:
                # The other party becomes a stranger again once the ledger entries are complete.
                received = [
                    stored
                    for stored in received
                    if not (is_trade_record(stored.message) and is_agreed(stored.message.about))
                ]
            count_by_author = Counter(stored.message.author for stored in received)
            strangers = {
                sender_key: count
                for sender_key, count in count_by_author.items()
                if not self._is_known(sender_key)
            }
            if sum(strangers.values()) >= TALK_STRANGERS_MAX:
                highest_count = max(strangers.values())
                if count_by_author[author] >= highest_count:
                    return Status.NOT_NOW
                # Evict by order of arrival, because authors choose the dates of their messages.
                self._store.drop(
                    [
                        next(
                            stored
                            for stored in received
                            if strangers.get(stored.message.author) == highest_count
                        )
                    ]
                )
        return Status.TAKEN

    def _is_agreed_trade(self, subject: bytes, now_ms: int) -> bool:
        record = self._chains.reader.record(subject)
        if record is None or record.entry.body.type != EntryType.PROPOSE:
            return False
        return any(leg.commit for leg in fold_of(self._chains, subject, now_ms).legs)

    def _unanswered_count(self, author: bytes) -> int:
        """Return the number of chat messages from `author` since this device last wrote to them."""
        count = 0
        for stored in self._store:  # in order of arrival: authors choose the dates
            if stored.message.to == author:
                count = 0
            elif stored.message.author == author and stored.message.kind is MessageKind.SAY:
                count += 1
        return count

    def _check_permission(self, message: Message) -> Status:
        """Check that the author may send this message, by the table in the module docstring."""
        record = self._chains.reader.record(message.about)
        if record is None:
            return Status.NOT_NOW
        subject = record.entry
        if message.kind is MessageKind.SAY and self.is_own_device(message.author):
            return Status.TAKEN
        if self._chains.private_trades.is_private(subject):
            parties = parties_of(self._chains, subject.id)
            ends = message.author, message.to
            if not all(speaks_for(self._chains, device, parties) for device in ends):
                return Status.NOT_NOW  # on every node, or the status would point to the buyer
        if isinstance(message.body, Quote):
            return self._check_quote(message, message.body, subject)
        match message.kind:
            case MessageKind.BID:
                return _VERDICT[self._responds_to_own_entry(message, subject, EntryType.OFFER)]
            case MessageKind.SEEK:
                return _VERDICT[self.has_queue(message.about, message.author)]
            case MessageKind.FLOORS:
                return _VERDICT[self._has_bid(message)]
            case MessageKind.SAY if subject.body.type in PLACED_TYPES:
                return self._check_listing_chat(message, subject)
            case _:
                return self._check_trade_party(message)

    def _check_quote(self, message: Message, quote: Quote, subject: Entry) -> Status:
        if message.about == quote.lot:
            # A quote for the offer itself must answer a bid. An unsolicited one would be
            # advertising.
            return _VERDICT[subject.author == message.author and self._has_bid(message)]
        if self._responds_to_own_entry(message, subject, EntryType.PROPOSE):
            if (status := self._check_trade_party(message)) is not Status.TAKEN:
                return status
        elif not self._responds_to_own_entry(message, subject, EntryType.REQUEST):
            return Status.REFUSED
        offer = self._chains.reader.record(quote.lot)
        if offer is None:
            return Status.NOT_NOW
        is_senders_offer = (
            offer.entry.author == message.author and offer.entry.body.type == EntryType.OFFER
        )
        return _VERDICT[is_senders_offer]

    def _check_listing_chat(self, message: Message, listing: Entry) -> Status:
        """Check a chat message about a listing: a question to us, or the answer to our question."""
        chains, author = self._chains, message.author
        if chains.is_frozen(author):
            return Status.REFUSED
        if speaks_for(chains, chains.author, {listing.author}):
            within_limit = (
                self._is_known(author) or self._unanswered_count(author) < QUESTIONS_WAITING_MAX
            )
            return Status.TAKEN if within_limit else Status.NOT_NOW
        # An unsolicited message from the listing's author would be advertising.
        written_to = {stored.message.to for stored in self._store if stored.state != "in"}
        written_to |= self._deleted()
        # A lost device's last questions may be missing from its backup.
        is_answer = message.to != chains.author or speaks_for(chains, author, written_to)
        return _VERDICT[is_answer and speaks_for(chains, author, {listing.author})]

    def _responds_to_own_entry(self, message: Message, subject: Entry, kind: EntryType) -> bool:
        """Return whether the entry `subject` that a message is about is ours and has type `kind`.

        Returns False if the sender's chain is frozen.
        """
        return (
            self._chains.private_trades.buyer_of(subject) == message.to
            and subject.body.type == kind
            and not self._chains.is_frozen(message.author)
        )

    def _has_bid(self, message: Message) -> bool:
        """Return whether we sent the author a bid (BID) or queue bid (SEEK) for the same offer.

        That is assumed of a lost device, whose last bids may be missing from its backup.
        """
        return message.to != self._chains.author or any(
            bid.to == message.author and bid.about == message.about
            for kind in (MessageKind.BID, MessageKind.SEEK)
            for bid in self._store.said(kind)
        )

    def _check_trade_party(self, message: Message) -> Status:
        try:
            parties = parties_of(self._chains, message.about)
        except RefusedError:
            return Status.REFUSED
        if not speaks_for(self._chains, self._chains.author, parties):
            return Status.REFUSED
        # The entry that makes the author a party, or links its device to a party, may not have
        # arrived yet.
        return Status.TAKEN if speaks_for(self._chains, message.author, parties) else Status.NOT_NOW
