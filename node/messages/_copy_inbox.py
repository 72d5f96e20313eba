"""Checks and stores the copies that another device has sent."""

from __future__ import annotations

from typing import Final

from passby.node.clock import Clock
from passby.node.home._favourites import Favourites
from passby.node.home._private_trades import StoredOpening
from passby.node.messages._deletions import Deletions
from passby.node.messages.message_filter import TALK_ABOUT_MAX
from passby.node.messages.messenger import Messenger
from passby.node.storage._parties import is_after_revocation, party_of, set_up_at_ms
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import parties_of
from passby.node.trust._block_history import BlockHistory
from passby.protocol._copies import Batch, EventCopy, OpeningCopy
from passby.protocol._private_trades import open_proposal
from passby.protocol._trade_events import is_event
from passby.protocol.direct_messages import Message, MessageKind, parse
from passby.protocol.errors import RefusedError
from passby.protocol.limits import FUTURE_MAX_S

DETAIL_KINDS: Final = (MessageKind.PLACE, MessageKind.PAYMENT)
_SKEW_MS: Final = FUTURE_MAX_S * 1000
_SHOWN_FOR_MS: Final = 60 * 24 * 3_600_000
"""How long before a device was set up an event can be and still appear in its chat."""


class CopyInbox:
    """The user's own devices are trusted. Anyone else's copies must prove their author."""

    def __init__(
        self,
        chains: Chains,
        messenger: Messenger,
        blocks: BlockHistory,
        clock: Clock,
        deletions: Deletions,
        favourites: Favourites,
    ) -> None:
        self._deletions, self._favourites = deletions, favourites
        self._chains, self._messenger, self._blocks, self._clock = chains, messenger, blocks, clock
        self._events = messenger.trade_events

    def store(self, sender: bytes, batch: Batch, *, is_own: bool) -> bool:
        """Store a batch. Return False if a part of it cannot be verified yet.

        Raises:
            RemoteError: a message in it is malformed, or its signature is invalid.
        """
        is_complete = is_own or not (batch.blocks or batch.details or batch.favourites)
        for opening in batch.openings:
            is_complete &= self._store_opening(opening, is_own=is_own)
        for copy in batch.events:
            message = parse(copy.raw)
            if not is_event(message) or not (is_own or self._is_authentic(sender, copy, message)):
                is_complete = False
                continue
            is_delivered = copy.is_delivered or message.to in (sender, self._chains.author)
            if self._events.add(message, copy.party, copy.to_party, is_delivered=is_delivered):
                self._show(message, copy.party)
        if is_own:
            self._blocks.merge(batch.blocks)
            self._favourites.merge(batch.favourites)
            for message in map(parse, batch.details):
                known = self._events.chat.instead_of(message)
                is_newer = known is None or known.message.at_ms < message.at_ms
                if message.kind in DETAIL_KINDS and is_newer:
                    self._show(message, message.author)
        return is_complete

    def _store_opening(self, copy: OpeningCopy, *, is_own: bool) -> bool:
        """An opening proves itself. Its sender may be a buyer's device that we cannot place yet."""
        chains, private = self._chains, self._chains.private_trades
        row = StoredOpening(copy.trade, copy.opening, copy.chain, copy.sellers)
        if not is_own:
            proposal = chains.reader.record(copy.trade)
            if proposal is None or (opened := open_proposal(proposal, copy.opening)) is None:
                return False
            sellers = private.sellers_of(proposal.entry)
            row = StoredOpening(copy.trade, copy.opening, proposal.entry.author, sellers)
            if party_of(chains, chains.author, [opened.buyer.buyer]) is None and not any(
                chains.reader.steps(copy.trade, seller, 1)
                for seller in sellers
                if party_of(chains, chains.author, [seller])
            ):
                return False  # anyone can send requests, and an opening is stored for ever
        private.add_opening(row)
        return True

    def _is_authentic(self, sender: bytes, copy: EventCopy, message: Message) -> bool:
        chains = self._chains
        try:
            parties = parties_of(chains, message.about)
        except RefusedError:
            return False
        ours, theirs = party_of(chains, chains.author, parties), party_of(chains, sender, parties)
        if ours == theirs or {copy.party, copy.to_party} != {ours, theirs}:
            return False
        signer = party_of(chains, message.author, parties)
        addressee = party_of(chains, message.to, parties) or copy.to_party
        return (signer, addressee) == (copy.party, copy.to_party) and self._is_in_time(message)

    def _is_in_time(self, message: Message) -> bool:
        """Return whether an event is dated after its proposal, and before any revocation."""
        proposal = self._chains.reader.record(message.about)
        return (
            proposal is not None
            and proposal.entry.at_ms - _SKEW_MS <= message.at_ms <= self._clock() + _SKEW_MS
            and not is_after_revocation(self._chains, message.author, message.at_ms)
        )

    def _show(self, message: Message, party: bytes) -> None:
        """Add a message to the conversation, as if this device had sent or received it."""
        chains, chat = self._chains, self._events.chat
        set_up_ms = set_up_at_ms(chains)
        is_known = chat.get(message.id) is not None or message.id in self._deletions
        if is_known or message.at_ms < set_up_ms - _SHOWN_FOR_MS:
            return
        if party_of(chains, chains.author, [party]):
            chat.keep(message, "sent")
        elif (
            party_of(chains, message.author, [party])
            and len(chat.about(message.about)) < 2 * TALK_ABOUT_MAX
        ):
            is_news = message.at_ms >= set_up_ms
            chat.keep(message, "in", unread=is_news)
            for callback in self._messenger.on_heard if is_news else ():
                callback(message)
