"""Messages between devices: sealed, delivered once, and kept for the person.

This is the one place to write and read messages. The parts behind it can be read by themselves:

    message_store     what was said and heard, and its file
    delivery          how a message finds its reader
    message_filter    which messages are taken from others

A message is kept at once and is on disk before it leaves; one that is heard is on disk before its
sender is told so.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Final

import trio

from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.messages.delivery import TALK_PROTOCOL, Delivery, MailboxErrand, MailboxRoute
from passby.node.messages.message_filter import MessageFilter
from passby.node.messages.message_store import (
    TALK_WAITING_MAX,
    MessageStore,
    StoredMessage,
    is_between_devices,
)
from passby.node.messages.trade_encryption import TradeEncryption
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.rpc import Buckets, read_framed
from passby.node.storage.chains import Chains
from passby.protocol.direct_messages import (
    RECEIPT_BYTES,
    Message,
    MessageBody,
    MessageKind,
    Status,
    compose,
    encode_status,
    open_message,
)
from passby.protocol.errors import RefusedError, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import SigningKey
from passby.protocol.limits import TALK_MAX
from passby.protocol.sealed_box import SEAL_BYTES, BoxKey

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
        sealing: TradeEncryption,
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
                _(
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
                _(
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
                _("This cannot be sent: {detail}.", detail=error.detail), "Shorten it."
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
