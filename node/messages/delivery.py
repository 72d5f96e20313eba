"""Bringing own messages to their readers.

Nobody knows which neighbour's node is the reader's, and nobody needs to: a waiting message is
offered to the neighbours in turn, sealed, and only its reader can answer that it has it. If nobody
answers so, it is left with the mailbox that the reader names, if there is one. From then on it is
offered only to neighbours that are known, or say, to be the reader.

What becomes of a message (`MessageState`):

    waiting --its reader took it-----------> sent, or refused
    waiting --a mailbox holds it-----------> held
    held    --its reader fetched it--------> sent, or refused
    held    --the mailbox has lost it------> waiting
    held    --the person took it back------> unsaid
    unsaid  --the mailbox has erased it----> dropped

Each change is on disk before the next message is sent. A crash before that sends a message twice,
and its reader recognises it.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator
from enum import Enum, auto
from typing import Final, Protocol

import trio

from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.messages.message_store import (
    MAIL_ASK_AGAIN_S,
    PASSING,
    TALK_FOR_S,
    MessageState,
    MessageStore,
)
from passby.node.messages.trade_encryption import TradeEncryption
from passby.node.network.interface import Network, PeerId
from passby.node.network.rpc import ask
from passby.protocol.codec import encode_uvarint
from passby.protocol.direct_messages import (
    RECEIPT_BYTES,
    MailStatus,
    Message,
    Status,
    parse_status,
    seal_message,
)
from passby.protocol.errors import RemoteError
from passby.protocol.payloads import Posted
from passby.protocol.sealed_box import KEY_ID_BYTES

TALK_RECIPIENTS_AT_ONCE: Final = 8
"""Readers that are looked for at the same time among the neighbours."""
TALK_RETRY_FIRST_S: Final = 1
"""Until what could not be delivered is tried again: what is lacking may be on its way."""

TALK_PROTOCOL: Final = "/passby/talk/1"
_ERASED: Final = frozenset({MailStatus.TAKEN_BACK, MailStatus.UNKNOWN, MailStatus.NOT_SERVED})
_UNDELIVERED: Final = frozenset({"waiting", "held", "unsaid"})
log = logging.getLogger(__name__)


class MailboxErrand(Enum):
    """Why this node goes to a reader's mailbox."""

    LEAVE = auto()
    ASK = auto()
    TAKE_BACK = auto()


class MailboxRoute(Protocol):
    """The way to the mailboxes that others name."""

    async def __call__(self, message: Message, errand: MailboxErrand) -> MailStatus:
        """Go to the mailbox of a message's reader, and return what became of the message there."""


class NamedMailboxes:
    """Knows which mailbox a device names: none, unless a feature uses mailboxes."""

    def __init__(self) -> None:
        self.may_hold: Callable[[PeerId], bool] = lambda _peer: False
        """Whether a connected peer may take the place of a mailbox that holds nothing any more."""

    def named_by(self, author: bytes) -> Posted | None:
        del author
        return None

    def look(self) -> None:
        """Note that other peers are connected now."""


class Delivery:
    """Delivers what waits in the store, and notes what became of it.

    Args:
        sealing: gives the readers' keys.
        draw: gives so many random bytes.
        retry_s: the longest pause before what waits is tried again.
    """

    def __init__(
        self,
        kept: MessageStore,
        network: Network,
        sealing: TradeEncryption,
        draw: Callable[[int], bytes],
        clock: Clock,
        retry_s: float,
    ) -> None:
        self._kept = kept
        self._network = network
        self._sealing = sealing
        self._draw = draw
        self._clock = clock
        self._retry_s = retry_s
        self.mailbox: MailboxRoute | None = None
        self.on_refused = Callbacks[Callable[[Message], None]]()
        """Called with each own message that its reader does not want, or that is too old."""
        self._found_at: dict[bytes, PeerId] = {}
        """Reader -> the neighbour that last took a message for it."""
        self._neighbours: dict[PeerId, bytes] = {}
        """Whose node each neighbour says it is. A liar learns that something waits, not what."""
        self._keyless: set[bytes] = set()
        """Readers whose box key has not come yet; it stands in the first entry of their chain."""
        self._wakeup = trio.Event()

    def introduced(self, peer: PeerId, author: bytes | None) -> None:
        """Note whose node a neighbour says it is; None once it has gone."""
        self._neighbours.pop(peer, None)
        if author is not None:
            self._neighbours[peer] = author
            self.look()

    def is_here(self, reader: bytes) -> bool:
        """Tell whether a connected neighbour says that it is this device."""
        return reader in self._neighbours.values()

    def look(self) -> None:
        self._wakeup.set()

    def heads_moved(self, authors: Iterable[bytes]) -> None:
        """Try again at once if a reader's chain has come, and with it the key to seal to."""
        if self._keyless and not self._keyless.isdisjoint(authors):
            self.look()

    async def run(self) -> None:
        """Deliver what waits, until cancelled."""
        first_s = again_s = min(TALK_RETRY_FIRST_S, self._retry_s)
        while True:
            self._wakeup = trio.Event()
            self._keyless.clear()
            self._give_up_old()
            limit = trio.CapacityLimiter(TALK_RECIPIENTS_AT_ONCE)
            async with trio.open_nursery() as nursery:
                for reader in {message.to for message in self._undelivered()}:
                    nursery.start_soon(self._deliver_to, reader, limit)
            await self._kept.try_save()
            with trio.move_on_after(self._pause_s(again_s)) as waited:
                await self._wakeup.wait()
            again_s = min(2 * again_s, self._retry_s) if waited.cancelled_caught else first_s

    async def pass_on(self, framed: bytes) -> bytes | None:
        """Bring a guest's sealed message to its reader; return what that answers, framed alike.

        None if no neighbour says that it has the key to which the message is sealed. The guest sees
        by the receipt whether it was the reader.
        """
        for peer, author in list(self._neighbours.items()):
            key = self._sealing.key_of(author)
            if key is None or not framed.startswith(key[:KEY_ID_BYTES]):
                continue
            request = encode_uvarint(len(framed)) + framed
            try:
                answer = await ask(self._network, peer, TALK_PROTOCOL, request, 1 + RECEIPT_BYTES)
            except RemoteError as error:
                log.debug("%s does not take a guest's message: %s", peer, error)
            else:
                return encode_uvarint(len(answer)) + answer
        return None

    def _pause_s(self, again_s: float) -> float:
        """Return after how long to try again, if nothing happens before."""
        states = {held.state for held in self._kept}
        here = set(self._neighbours.values())
        # A reader that is here and has not taken a message may first need an entry by sync.
        if states & {"waiting", "unsaid"} or any(one.to in here for one in self._undelivered()):
            return again_s
        return MAIL_ASK_AGAIN_S if "held" in states else float("inf")

    def _undelivered(self) -> Iterator[Message]:
        """Yield the messages that have not reached their reader, the oldest first."""
        for held in sorted(self._kept, key=lambda held: held.message.at_ms):
            if held.state in _UNDELIVERED:
                yield held.message

    def _give_up_old(self) -> None:
        oldest_ms = self._clock() - TALK_FOR_S * 1000
        for message in [found for found in self._undelivered() if found.at_ms < oldest_ms]:
            self._settle(message, "refused")

    def _settle(self, message: Message, state: MessageState) -> None:
        if self._kept.get(message.id) is None:  # replaced by a newer one in the meantime
            return
        self._kept.keep(message, state)
        for tell in self.on_refused if state == "refused" else ():
            tell(message)

    async def _deliver_to(self, reader: bytes, limit: trio.CapacityLimiter) -> None:
        if self._sealing.key_of(reader) is None:
            self._keyless.add(reader)
            return
        async with limit:
            peers = list(self._network.peers())
            peers.sort(key=lambda peer: peer != self._found_at.get(reader))
            for message in [found for found in self._undelivered() if found.to == reader]:
                if not await self._kept.try_save():
                    return
                held = self._kept.get(message.id)
                if held is None:
                    continue
                if held.state == "unsaid":
                    await self._visit_mailbox(message, MailboxErrand.TAKE_BACK)
                    continue
                is_held = held.state == "held"
                asked = [peer for peer in peers if not is_held or self._is_reader(peer, reader)]
                peer = await self._offer_to_any(message, asked)
                if peer is not None:
                    self._found_at[reader] = peer
                    peers.remove(peer)
                    peers.insert(0, peer)
                elif message.kind not in PASSING:
                    # A bid is for now: who sleeps has no use for it in the morning.
                    errand = MailboxErrand.ASK if is_held else MailboxErrand.LEAVE
                    await self._visit_mailbox(message, errand)

    def _is_reader(self, peer: PeerId, reader: bytes) -> bool:
        """Tell whether a neighbour has taken messages for a reader, or says it is the reader's."""
        return peer == self._found_at.get(reader) or self._neighbours.get(peer) == reader

    async def _offer_to_any(self, message: Message, peers: list[PeerId]) -> PeerId | None:
        """Offer a message to neighbours until one is its reader; return that one."""
        for peer in peers:
            status = await self._offer(peer, message)
            if status in (Status.TAKEN, Status.REFUSED):
                self._settle(message, "sent" if status is Status.TAKEN else "refused")
                return peer
        return None

    async def _offer(self, peer: PeerId, message: Message) -> Status:
        key = self._sealing.key_of(message.to)
        if key is None:
            return Status.NOT_NOW
        try:
            framed = seal_message(message, key, self._draw)
            answer = await ask(self._network, peer, TALK_PROTOCOL, framed, 1 + RECEIPT_BYTES)
            return parse_status(answer, message)
        except RemoteError as error:
            log.debug("%s does not take a message: %s", peer, error)
            return Status.NOT_NOW

    async def _visit_mailbox(self, message: Message, errand: MailboxErrand) -> None:
        """Go to the reader's mailbox, and note what became of the message there."""
        status = MailStatus.NOT_SERVED
        if self.mailbox is not None:
            status = await self.mailbox(message, errand)
        match errand, status:
            case _, MailStatus.TAKEN:
                self._settle(message, "sent")
            case _, MailStatus.REFUSED:
                self._settle(message, "refused")
            case MailboxErrand.TAKE_BACK, _:
                held = self._kept.get(message.id)
                if status in _ERASED and held is not None:
                    self._kept.drop([held])
            case MailboxErrand.LEAVE, MailStatus.HELD:
                self._settle(message, "held")
            case MailboxErrand.ASK, _ if status is not MailStatus.HELD:
                # The mailbox has lost it, or is away.
                self._settle(message, "waiting")
            case _:
                pass  # as it was
