"""Which messages from others are taken.

Anybody can write to a device whose key is known, so what a message is about decides who may:

    QUOTE     about an own request: whoever names an own lot for it
              about a lot: its lister, once this device has bid for that lot
              about an own proposal: another device of its lister's person, which goes on
    BID       about an own offer: anybody
    SEEK      about an own offer that has a queue: those whom its rule lets in
    FLOORS    about a lot: whoever was bid to for it
    PLACE, SAY, PAYMENT    about a trade: its parties, from whichever device of theirs
    SAY       about an own offer or request: anybody
              about another's: its lister, once this device has written to them

An entry that a message is about may still be on its way by sync. Then the answer is NOT_NOW, and
the sender tries again; REFUSED ends its trying.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import Final

from passby.node.messages.message_store import TALK_FOR_S, MessageStore
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import parties_of, speaks_for
from passby.protocol.direct_messages import Message, MessageKind, Quote, Status
from passby.protocol.entry import Entry
from passby.protocol.entry_types import PLACED_TYPES, EntryType
from passby.protocol.errors import RefusedError
from passby.protocol.limits import FUTURE_MAX_S

TALK_STRANGERS_MAX: Final = 200
"""Of them by authors nobody vouches for and with whom nothing is agreed: an evening's quotes. Who
has said most of them makes room for one who said less."""
TALK_ABOUT_MAX: Final = 100
"""Of them by one author about one trade, request or lot; who has more to say, calls."""
QUESTIONS_WAITING_MAX: Final = 8
"""Of them by one stranger who has no answer yet: enough to ask, too few to pester."""

_VERDICT: Final = {True: Status.TAKEN, False: Status.REFUSED}


class MessageFilter:
    """Judges messages to this device.

    Args:
        kept: the messages there are already.
        is_known: whether an author is vouched for, or has a trade with this device.
        is_blocked: whether the person no longer wants to see an author.
    """

    def __init__(
        self,
        chains: Chains,
        kept: MessageStore,
        is_known: Callable[[bytes], bool],
        is_blocked: Callable[[bytes], bool],
    ) -> None:
        self._chains = chains
        self._kept = kept
        self._is_known = is_known
        self._is_blocked = is_blocked
        self.has_queue: Callable[[bytes, bytes], bool] = lambda _lot, _author: False
        """Whether an own lot has a queue in which an author may bid."""
        self.is_own_device: Callable[[bytes], bool] = lambda _author: False
        """Whether an author is another device of this person; it may speak of anything."""

    def judge(self, message: Message, now_ms: int) -> Status:
        """Return TAKEN for a message that is wanted, else NOT_NOW or REFUSED.

        Where strangers have said too much, who has said most makes room for one who said less.
        """
        me, author = self._chains.author, message.author
        if message.to != me or author == me or self._is_blocked(author):
            return Status.REFUSED
        if message.at_ms < now_ms - TALK_FOR_S * 1000:
            return Status.REFUSED
        if message.at_ms > now_ms + FUTURE_MAX_S * 1000:
            return Status.NOT_NOW
        status = self._may_speak(message)
        return self._has_room(message) if status is Status.TAKEN else status

    def _has_room(self, message: Message) -> Status:
        """Judge by how much the author, and all strangers together, have said already."""
        author = message.author
        if self.is_own_device(author):
            return Status.TAKEN  # orders and answers about one lot add up over the years
        heard = [held for held in self._kept if held.state == "in"]
        same = sum(
            (each.message.author, each.message.about) == (author, message.about) for each in heard
        )
        if same >= TALK_ABOUT_MAX:
            return Status.REFUSED
        if not self._is_known(author):
            said = Counter(each.message.author for each in heard)
            strangers = {each: count for each, count in said.items() if not self._is_known(each)}
            if sum(strangers.values()) >= TALK_STRANGERS_MAX:
                most = max(strangers.values())
                if said[author] >= most:
                    return Status.NOT_NOW
                # The first that came: its date is its author's to choose.
                self._kept.drop(
                    [next(each for each in heard if strangers.get(each.message.author) == most)]
                )
        return Status.TAKEN

    def _waiting(self, author: bytes) -> int:
        """Return how much an author has said since this device last wrote to it."""
        found = 0
        for held in self._kept:  # in the order in which it came: dates are their author's to choose
            if held.message.to == author:
                found = 0
            elif held.message.author == author and held.message.kind is MessageKind.SAY:
                found += 1
        return found

    def _may_speak(self, message: Message) -> Status:
        """Judge by what the message is about; the table above says who may."""
        record = self._chains.reader.record(message.about)
        if record is None:
            return Status.NOT_NOW
        subject = record.entry
        if message.kind is MessageKind.SAY and self.is_own_device(message.author):
            return Status.TAKEN
        if isinstance(message.body, Quote):
            return self._may_quote(message, message.body, subject)
        match message.kind:
            case MessageKind.BID:
                return _VERDICT[self._is_asked(message, subject, EntryType.OFFER)]
            case MessageKind.SEEK:
                return _VERDICT[self.has_queue(message.about, message.author)]
            case MessageKind.FLOORS:
                return _VERDICT[self._has_bid(message)]
            case MessageKind.SAY if subject.body.type in PLACED_TYPES:
                return self._may_talk_of(message, subject)
            case _:
                return self._is_party(message)

    def _may_quote(self, message: Message, quote: Quote, subject: Entry) -> Status:
        if message.about == quote.lot:
            # An answer to a bid. Unasked, it would be advertising.
            return _VERDICT[subject.author == message.author and self._has_bid(message)]
        if self._is_asked(message, subject, EntryType.PROPOSE):
            if (status := self._is_party(message)) is not Status.TAKEN:
                return status
        elif not self._is_asked(message, subject, EntryType.REQUEST):
            return Status.REFUSED
        lot = self._chains.reader.record(quote.lot)
        if lot is None:
            return Status.NOT_NOW
        is_own_lot = lot.entry.author == message.author and lot.entry.body.type == EntryType.OFFER
        return _VERDICT[is_own_lot]

    def _may_talk_of(self, message: Message, lot: Entry) -> Status:
        """Judge words about an offer or request: a question, or the answer to one."""
        chains, author = self._chains, message.author
        if chains.is_frozen(author):
            return Status.REFUSED
        if speaks_for(chains, chains.author, {lot.author}):
            is_patient = self._is_known(author) or self._waiting(author) < QUESTIONS_WAITING_MAX
            return Status.TAKEN if is_patient else Status.NOT_NOW
        # Unasked, it would be advertising.
        written_to = {held.message.to for held in self._kept if held.state != "in"}
        return _VERDICT[
            speaks_for(chains, author, {lot.author}) and speaks_for(chains, author, written_to)
        ]

    def _is_asked(self, message: Message, subject: Entry, kind: EntryType) -> bool:
        """Tell whether a message answers an entry of this device, and its author is not frozen."""
        return (
            subject.author == self._chains.author
            and subject.body.type == kind
            and not self._chains.is_frozen(message.author)
        )

    def _has_bid(self, message: Message) -> bool:
        """Tell whether this device has bid to the author for what the message is about."""
        return any(
            said.to == message.author and said.about == message.about
            for kind in (MessageKind.BID, MessageKind.SEEK)
            for said in self._kept.said(kind)
        )

    def _is_party(self, message: Message) -> Status:
        try:
            parties = parties_of(self._chains, message.about)
        except RefusedError:
            return Status.REFUSED
        if not speaks_for(self._chains, self._chains.author, parties):
            return Status.REFUSED
        # What makes the author a party, or its person, may still be on its way.
        return Status.TAKEN if speaks_for(self._chains, message.author, parties) else Status.NOT_NOW
