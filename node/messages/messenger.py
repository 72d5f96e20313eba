"""Messages between devices: sealed, delivered once, and kept for the person.

This is the one place to write and read messages. The parts behind it can be read by themselves:

    message_store     what was said and heard, and its file
    delivery          how a message finds its reader

A message is kept at once and is on disk before it leaves; one that is heard is on disk before its
sender is told so.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Final

import trio

from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.messages.delivery import TALK_PROTOCOL, Delivery, MailboxErrand, MailboxRoute
from passby.node.messages.message_store import (
    TALK_FOR_S,
    TALK_WAITING_MAX,
    MessageStore,
    StoredMessage,
    is_between_devices,
)
from passby.node.messages.sealing import Sealing
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.request import Buckets, read_framed
from passby.node.storage.chains import Chains
from passby.node.storage.held_trades import parties_of, speaks_for
from passby.protocol.entry import Entry
from passby.protocol.errors import RefusedError, RemoteError, UsageError
from passby.protocol.keys import SigningKey
from passby.protocol.language import say
from passby.protocol.limits import FUTURE_MAX_S, TALK_MAX
from passby.protocol.sealed import SEAL_BYTES, BoxKey
from passby.protocol.talk import (
    RECEIPT_BYTES,
    Message,
    MessageBody,
    MessageKind,
    Quote,
    Status,
    compose,
    encode_status,
    open_message,
)
from passby.protocol.types import PLACED_TYPES, EntryType

TALK_RETRY_S: Final = 20
"""The longest pause between two tries to deliver what waits; whoever comes is tried at once."""
TALK_PEER_BURST: Final = 64
"""Messages taken from a peer at once, as after a night asleep."""
TALK_PEER_RATE_PER_S: Final = 1.0
"""And on average: for each one a file is written."""
TALK_PEERS_METERED_MAX: Final = 1024
"""Peers whose rate is remembered; the oldest is forgotten first, and begins anew."""

__all__ = ["TALK_PROTOCOL", "MailboxErrand", "MailboxRoute", "Messenger"]


class Messenger:
    """What this device says to others beside the ledger, and what they say to it.

    Args:
        path: the private file that keeps it; None keeps it in memory.
        network: carries it; the handler is set at once.
        sealing: gives the others' box keys.
        key: signs what is said.
        box: opens what is heard.
        is_known: whether an author is vouched for, or has a trade with this device.
        is_refused: whether the person no longer wants to see an author.
    """

    def __init__(
        self,
        path: Path | None,
        network: Network,
        chains: Chains,
        sealing: Sealing,
        key: SigningKey,
        box: BoxKey,
        clock: Clock,
        is_known: Callable[[bytes], bool],
        is_refused: Callable[[bytes], bool] = lambda _author: False,
    ) -> None:
        self.has_guests = False
        """Whether this node passes on what guests' nodes on this machine say."""
        self._kept = MessageStore(path)
        self._network = network
        self._chains = chains
        self._sealing = sealing
        self._key = key
        self._box = box
        self._clock = clock
        self._filter = MessageFilter(chains, self._kept, is_known, is_refused)
        self._delivery = Delivery(self._kept, network, sealing, chains.draw, clock, TALK_RETRY_S)
        self._buckets = Buckets[PeerId](
            TALK_PEER_RATE_PER_S, TALK_PEER_BURST, TALK_PEERS_METERED_MAX
        )
        self.on_heard = Callbacks[Callable[[Message], None]]()
        """Called with each message that was taken."""
        network.handle(TALK_PROTOCOL, self._serve)
        chains.on_heads(self._delivery.heads_moved)

    @property
    def post(self) -> MailboxRoute | None:
        """The way to the mailboxes of readers that are away; None leaves nothing there."""
        return self._delivery.mailbox

    @post.setter
    def post(self, route: MailboxRoute | None) -> None:
        self._delivery.mailbox = route

    @property
    def has_queue(self) -> Callable[[bytes, bytes], bool]:
        """Whether an own lot has a queue in which an author may bid."""
        return self._filter.has_queue

    @has_queue.setter
    def has_queue(self, has_queue: Callable[[bytes, bytes], bool]) -> None:
        self._filter.has_queue = has_queue

    def know_own_devices(self, is_own: Callable[[bytes], bool]) -> None:
        """Let other devices of this person, which `is_own` tells, speak of anything."""
        self._filter.is_own_device = is_own

    def on_refused(self, tell: Callable[[Message], None]) -> None:
        """Call `tell` with each own message that its reader does not want."""
        self._delivery.on_refused(tell)

    def introduced(self, peer: PeerId, author: bytes | None) -> None:
        """Note whose node a neighbour says it is; None once it has gone."""
        self._delivery.introduced(peer, author)

    def is_here(self, author: bytes) -> bool:
        """Tell whether a device is awake and connected, as far as it says who it is."""
        return self._delivery.is_here(author)

    async def run(self) -> None:
        """Deliver what waits, until cancelled."""
        try:
            await self._delivery.run()
        finally:
            # What was said just before the end is delivered after the next start.
            with trio.CancelScope(shield=True):
                await self._kept.try_save()

    def look(self) -> None:
        """Try at once to deliver what waits: something was said, or somebody has come."""
        self._delivery.look()

    # --- reading ---------------------------------------------------------------------

    def about(self, subject: bytes) -> list[StoredMessage]:
        """Return what was said about a trade, a request or a lot, oldest first."""
        found = [held for held in self._kept if held.message.about == subject]
        return sorted(found, key=lambda held: held.message.at_ms)

    def every(self) -> Iterator[StoredMessage]:
        """Yield all that is kept, said and heard."""
        return iter(self._kept)

    def mark_read(self, messages: Iterable[Message]) -> None:
        """Note that the person has seen what was heard."""
        for message in messages:
            held = self._kept.get(message.id)
            if held is not None and held.unread:
                self._kept.keep(message, held.state)

    def heard(self, kind: MessageKind) -> Iterator[Message]:
        """Yield what others have said of this kind."""
        return self._kept.heard(kind)

    def said(self, kind: MessageKind) -> Iterator[Message]:
        """Yield what this device has said of this kind, delivered or not."""
        return self._kept.said(kind)

    async def begin(self, message: Message, own_seq: int) -> int | None:
        """Note, on disk, that what a message orders is begun behind the own entry `own_seq`.

        Returns:
            Behind which it was begun before, if the node stopped before it was carried out.

        Raises:
            LocalError: the disk; it must not be begun.
        """
        held = self._kept.get(message.id)
        before = None if held is None else held.begun_at
        self._kept.keep(message, "in", begun_at=own_seq if before is None else before)
        await self._kept.save()
        return before

    def carried_out(self, message: Message) -> None:
        """Keep what was heard only so that it is not taken again: `heard` leaves it out."""
        self._kept.keep(message, "done")

    def find(self, text: str) -> Message:
        """Return the message whose id begins with `text`."""
        every = (held.message for held in self._kept)
        found = [message for message in every if message.id.hex().startswith(text)]
        if len(found) != 1:
            raise RefusedError(
                say(
                    "More than one message begins with {text}."
                    if found
                    else "No message begins with {text}.",
                    text=text,
                ),
                "`passby quotes` lists the prices that you were offered.",
            )
        return found[0]

    # --- saying ----------------------------------------------------------------------

    def say(self, to: bytes, kind: MessageKind, about: bytes, body: MessageBody) -> Message:
        """Keep a message for the device `to`; it is delivered as soon as both are awake.

        A device that has spoken first is answered though its chain, and with it the key to seal to,
        is still on its way here.

        Raises:
            RefusedError: the device publishes no key, or too much waits already.
        """
        if self._sealing.key_of(to) is None and not self._awaits_chain(to):
            raise RefusedError(
                say(
                    "{to} has published no key, so no message can be sealed for it.",
                    to=to.hex()[:12],
                )
            )
        if sum(held.state == "waiting" for held in self._kept) >= TALK_WAITING_MAX:
            raise RefusedError(
                "Too many messages wait for neighbours who are away.", "Try again later."
            )
        receipt, now_ms = self._chains.draw(RECEIPT_BYTES), self._clock()
        try:
            message = compose(self._key, to, now_ms, receipt, kind, about, body)
            before = self._kept.instead_of(message)
            if before is not None and before.message.at_ms >= now_ms:
                # Of two said in one millisecond the reader would keep the first.
                later_ms = before.message.at_ms + 1
                message = compose(self._key, to, later_ms, receipt, kind, about, body)
        except RemoteError as error:
            raise UsageError(
                say("This cannot be sent: {detail}.", detail=error.detail), "Shorten it."
            ) from None
        self._kept.keep(message, "waiting")
        self.look()
        return message

    def _awaits_chain(self, author: bytes) -> bool:
        """Tell whether somebody has written whose first entry has not come yet."""
        return self._chains.reader.record_at(author, 1) is None and any(
            held.message.author == author for held in self._kept
        )

    def take_back(self, kind: MessageKind, about: bytes) -> None:
        """Do not deliver what was said of this kind about this, if nobody has read it yet."""
        for held in self._kept:
            if (held.message.kind, held.message.about) != (kind, about):
                continue
            if held.state == "waiting":
                self._kept.drop([held])
                self.look()
            elif held.state == "held":
                self._kept.keep(held.message, "unsaid")
                self.look()

    async def try_save(self) -> bool:
        """Save, and return whether that worked; a failure is logged."""
        return await self._kept.try_save()

    async def save(self) -> None:
        """Return when all that was said and heard until now is on disk."""
        await self._kept.save()

    # --- hearing ---------------------------------------------------------------------

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S):
            framed = await read_framed(stream, TALK_MAX + SEAL_BYTES)
            if not self._buckets.take(stream.peer, trio.current_time()):
                await stream.send_all(encode_status(Status.NOT_NOW))
                return
            status, receipt = await self.hear(framed)
            answer = encode_status(status, receipt)
            if status is Status.NOT_MINE and self.has_guests and self._is_near(stream.peer):
                answer = await self._delivery.pass_on(framed) or answer
            await stream.send_all(answer)

    def _is_near(self, peer: PeerId) -> bool:
        """Tell whether a peer runs on this machine, as guests' nodes do, who know nobody else."""
        found = self._network.peers().get(peer)
        return found is not None and all(one.startswith("/ip4/127.") for one in found.addresses)

    async def hear(self, sealed: bytes) -> tuple[Status, bytes]:
        """Take a sealed message, whoever brings it; return the answer, and the receipt with it.

        It is on disk when this says TAKEN.

        Raises:
            RemoteError: sealed to this device, and no message.
        """
        message = open_message(sealed, self._box)
        if message is None:
            return Status.NOT_MINE, b""
        status = self._take(message)
        if status is Status.TAKEN and not await self._kept.try_save():
            return Status.NOT_NOW, b""
        return status, message.receipt if status in (Status.TAKEN, Status.REFUSED) else b""

    def _take(self, message: Message) -> Status:
        if self._kept.get(message.id) is not None:
            return Status.TAKEN
        status = self._filter.judge(message, self._clock())
        if status is not Status.TAKEN:
            return status
        newest = self._kept.instead_of(message)
        if newest is not None and newest.message.at_ms >= message.at_ms:
            return Status.TAKEN
        self._kept.keep(message, "in", unread=not is_between_devices(message))
        for tell in self.on_heard:
            tell(message)
        return Status.TAKEN


# Which messages from others are taken.
#
# Anybody can write to a device whose key is known, so what a message is about decides who may:
#
# QUOTE about an own request: whoever names an own lot for it about a lot: its lister, once this
# device has bid for that lot about an own proposal: another device of its lister's person, which
# goes on BID about an own offer: anybody SEEK about an own offer that has a queue: those whom its
# rule lets in FLOORS about a lot: whoever was bid to for it PLACE, SAY, PAYMENT about a trade: its
# parties, from whichever device of theirs SAY about an own offer or request: anybody about
# another's: its lister, once this device has written to them
#
# An entry that a message is about may still be on its way by sync. Then the answer is NOT_NOW, and
# the sender tries again; REFUSED ends its trying.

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
