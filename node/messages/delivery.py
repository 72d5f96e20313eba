"""Delivers outgoing messages to their recipients: directly, by mailbox or through neighbours.

The sender does not need to know which peer is the recipient. It offers the encrypted message to
each connected peer in turn, and only the recipient can respond with the matching receipt. If no
peer does, the message is forwarded through the connected peers (`forwarding`). If that fails too,
it is deposited with holders: the recipient's mailbox, or a few neighbours. From then on it is
offered only to peers that are known to be the recipient, or claim to be, and is forwarded less
often. Transient messages (`TRANSIENT_KINDS`) are never deposited. Attachments are too large to
be offered to every peer, so they start with forwarding, which then uses only known paths.

The states of an outgoing message (`MessageState`):

    waiting --the recipient responded------------> sent, or refused
    waiting --a holder stored it-----------------> held
    held    --the recipient responded------------> sent, or refused
    held    --all holders have lost it-----------> waiting
    held    --the user withdrew it---------------> unsaid
    unsaid  --all holders have erased it---------> (deleted)

A message that is still undelivered after `TALK_FOR_S` becomes "refused".

Each state change is saved before the next message is sent. A crash before the save causes a message
to be sent twice, and the recipient recognises the duplicate.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Iterable, Iterator
from enum import Enum, auto
from typing import Final, Literal, Protocol

import trio

from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.messages import _introduction, _peer_prekeys, _polling
from passby.node.messages.forwarding import Forwarder
from passby.node.messages.message_store import (
    TRANSIENT_KINDS,
    MessageState,
    MessageStore,
    is_between_devices,
)
from passby.node.messages.retention_limits import TALK_FOR_S, TALK_WAITING_MAX
from passby.node.messages.trade_encryption import TradeEncryption
from passby.node.network.backoff import Backoffs
from passby.node.network.interface import Network, PeerId
from passby.node.network.rpc import ask
from passby.protocol import _prekeys
from passby.protocol.codec import encode_uvarint
from passby.protocol.direct_messages import (
    RECEIPT_BYTES,
    Message,
    MessageKind,
    Status,
    is_deliverable,
    parse_status,
)
from passby.protocol.errors import RemoteError
from passby.protocol.mailbox_requests import MailStatus
from passby.protocol.payloads import Posted
from passby.protocol.sealed_box import KEY_ID_BYTES

TALK_RECIPIENTS_AT_ONCE: Final = 8
"""Maximum number of recipients to which delivery is attempted concurrently."""
TALK_RETRY_FIRST_S: Final = 1
"""Seconds before the first retry of a failed delivery.

The delay is short because the missing data may be about to arrive by sync.
"""

_CONNECTED_GRACE_MS: Final = 30_000
"""Age at which a message is forwarded although a peer claims to be its recipient, maybe falsely."""
_HELD_FORWARD_FIRST_S: Final = 900
_HELD_FORWARD_MAX_S: Final = 3600
"""Maximum seconds between attempts to forward held messages, whose holders may be offline."""

Delay = Literal["no_peers", "unreachable", "deferred"]
"""Why the last attempt to deliver a message failed.

    no_peers       this node has no connected peer
    unreachable    the recipient is not connected, and no mailbox or neighbour took the message
    deferred       the recipient was found, but the message cannot be accepted yet
"""

TALK_PROTOCOL: Final = "/passby/talk/1"
_ERASED: Final = frozenset({MailStatus.TAKEN_BACK, MailStatus.UNKNOWN, MailStatus.NOT_SERVED})
_UNDELIVERED: Final = frozenset({"waiting", "held", "unsaid"})
log = logging.getLogger(__name__)


class MailboxOperation(Enum):
    """An operation on a recipient's mailbox: deposit, query or withdraw a message."""

    LEAVE = auto()
    ASK = auto()
    TAKE_BACK = auto()


class MailboxRoute(Protocol):
    """A callable that performs an operation on the mailbox of a message's recipient."""

    async def __call__(self, message: Message, errand: MailboxOperation) -> MailStatus:
        """Perform `errand` at the recipient's mailbox and return the message's status there."""


class NamedMailboxes:
    """Looks up the mailbox node that a device has announced for receiving messages while offline.

    This base class knows no mailboxes. The mailbox feature provides the real implementation.
    """

    def __init__(self) -> None:
        self.may_hold: Callable[[PeerId], bool] = lambda _peer: False
        """Returns whether a peer may replace our mailbox if that has stopped serving us."""

    def named_by(self, author: bytes) -> Posted | None:
        del author
        return None

    def look(self) -> None:
        """Signal that the set of connected peers has changed. Does nothing in this base class."""


class Delivery:
    """Delivers the pending messages in a `MessageStore` and records each result.

    Args:
        kept: the store that contains the outgoing messages.
        network: the network over which messages are sent.
        sealing: looks up the recipients' public box keys.
        draw: returns the given number of random bytes.
        clock: returns the time in Unix milliseconds.
        retry_s: the maximum delay between retries, in seconds.
    """

    def __init__(
        self,
        kept: MessageStore,
        network: Network,
        sealing: TradeEncryption,
        draw: Callable[[int], bytes],
        clock: Clock,
        retry_s: float,
        *,
        _identify: Callable[[PeerId], Awaitable[bytes | None]] | None = None,
        _keys: _peer_prekeys.PeerPrekeys | None = None,
        _chat: MessageStore | None = None,
    ) -> None:
        self._chat = _chat or kept
        self._prekeys = _keys
        if _keys is not None:
            _keys.on_lost(self._send_again)
        self._identify = _identify
        self._held_forwards = Backoffs[bytes](
            _HELD_FORWARD_FIRST_S, _HELD_FORWARD_MAX_S, TALK_WAITING_MAX, factor=4
        )
        kept.on_changed(self._on_stored)
        self._store = kept
        self._network = network
        self._sealing = sealing
        self._random_bytes = draw
        self._clock = clock
        self._retry_s = retry_s
        self.mailbox: MailboxRoute | None = None
        self.forwarder: Forwarder | None = None
        self._delays: dict[bytes, Delay] = {}
        """The cause of the delay for each recipient whose messages the last round left waiting."""
        self.on_delay = Callbacks[Callable[[bytes], None]]()
        """Callbacks for each recipient whose messages have a new state or cause of delay."""
        self.on_refused = Callbacks[Callable[[Message], None]]()
        """Callbacks for each outgoing message that was refused or expired undelivered."""
        self.on_not_forwarded = Callbacks[Callable[[bytes], None]]()
        """Callbacks that receive the key ID of each guest's message that no peer could take."""
        self._last_peer_of: dict[bytes, PeerId] = {}
        """Maps each recipient's device key to the peer that last returned a valid receipt for it.
        """
        self._claimed_authors: dict[PeerId, bytes] = {}
        """The unverified device key that each peer claims.

        A peer that lies learns that a message is pending, but cannot read it.
        """
        self._missing_keys: set[bytes] = set()
        """Recipients whose box key is not known yet. The key is in the first entry of their chain.
        """
        self._wakeup = trio.Event()

    def introduced(self, peer: PeerId, author: bytes | None) -> None:
        """Record the device key that a peer claims, and retry delivery.

        Pass None as `author` when the peer has disconnected.
        """
        self._claimed_authors.pop(peer, None)
        if author is not None:
            self._claimed_authors[peer] = author
            self.look()

    def is_here(self, reader: bytes) -> bool:
        """Return whether a connected peer claims to be the device with key `reader`."""
        return reader in self._claimed_authors.values()

    def delay_of(self, recipient: bytes) -> Delay | None:
        """Return why messages to `recipient` are waiting, or None if no attempt has failed."""
        return self._delays.get(recipient)

    def look(self) -> None:
        self._wakeup.set()

    def _on_stored(self, message: Message) -> None:
        """Retry now if a message has arrived from someone for whom messages are held."""
        if not self._held_forwards.is_over(message.author, float("-inf")):
            self._held_forwards.reset(message.author)
            self.look()

    def _send_again(self, recipient: bytes) -> None:
        """Deposit the held messages again, because their recipient has lost a prekey."""
        for stored in self._store:
            if stored.message.to == recipient and stored.state in ("waiting", "held"):
                self._set_state(stored.message, "waiting")
                self.look()

    def heads_moved(self, authors: Iterable[bytes]) -> None:
        """Retry delivery now if `authors` includes a recipient whose encryption key was missing.

        `authors` are the devices whose chains have new entries.
        """
        if self._missing_keys and not self._missing_keys.isdisjoint(authors):
            self.look()

    async def run(self) -> None:
        """Deliver pending messages, retrying with exponential backoff, until cancelled."""
        first_delay_s = retry_delay_s = min(TALK_RETRY_FIRST_S, self._retry_s)
        while True:
            self._wakeup = trio.Event()
            self._missing_keys.clear()
            self._expire_old()
            limiter = trio.CapacityLimiter(TALK_RECIPIENTS_AT_ONCE)
            recipients = {message.to for message in self._undelivered()}
            for recipient in self._delays.keys() - recipients:
                self._set_delay(recipient, None)
            async with trio.open_nursery() as nursery:
                for recipient in recipients:
                    nursery.start_soon(self._deliver_to, recipient, limiter)
            await self._store.try_save()
            with trio.move_on_after(self._next_delay_s(retry_delay_s)) as timeout:
                await self._wakeup.wait()
            retry_delay_s = (
                min(2 * retry_delay_s, self._retry_s) if timeout.cancelled_caught else first_delay_s
            )

    async def pass_on(self, framed: bytes) -> bytes | None:
        """Forward an encrypted message from a hosted guest node, and return the framed response.

        The recipient is a peer whose claimed device has the encryption (box) key that the message
        is encrypted to. The guest verifies the delivery receipt in the response itself. Returns
        None if no such peer responds.
        """
        for peer, author in list(self._claimed_authors.items()):
            key = self._sealing.key_of(author)
            if key is None or not framed.startswith(key[:KEY_ID_BYTES]):
                continue
            request = encode_uvarint(len(framed)) + framed
            try:
                response = await ask(self._network, peer, TALK_PROTOCOL, request, 1 + RECEIPT_BYTES)
            except RemoteError as error:
                log.debug("could not deliver a guest's message to %s: %s", peer, error)
            else:
                return encode_uvarint(len(response)) + response
        for callback in self.on_not_forwarded:
            callback(framed[:KEY_ID_BYTES])
        return None

    def _next_delay_s(self, retry_delay_s: float) -> float:
        """Return the seconds until the next delivery round, or infinity if nothing is pending."""
        states = {stored.state for stored in self._store}
        connected = set(self._claimed_authors.values())
        # A connected recipient that has not accepted a message may first need an entry from sync.
        if states & {"waiting", "unsaid"} or any(
            message.to in connected for message in self._undelivered()
        ):
            return retry_delay_s
        rounds_s = (_polling.round_s(message, self._clock()) for message in self._undelivered())
        return min(rounds_s, default=float("inf"))

    def _undelivered(self) -> Iterator[Message]:
        """Yield the outgoing messages that still need work, oldest first.

        These are not delivered yet ("waiting"), stored in the recipient's mailbox ("held"), or
        withdrawn but not yet erased from that mailbox ("unsaid").
        """
        for stored in sorted(self._store, key=lambda stored: stored.message.at_ms):
            if stored.state in _UNDELIVERED:
                yield stored.message

    def _expire_old(self) -> None:
        oldest_ms = self._clock() - TALK_FOR_S * 1000
        for message in list(self._undelivered()):
            # Older releases have queued oversized messages, for which every peer would ban us.
            if message.at_ms < oldest_ms or not is_deliverable(message):
                self._set_state(message, "refused")

    def _set_state(self, message: Message, state: MessageState) -> None:
        stored = self._store.get(message.id)
        if stored is None or (stored.state == "unsaid" and state in _UNDELIVERED):
            return  # replaced or withdrawn in the meantime
        self._store.keep(message, state)
        for notify in (
            () if message.kind in TRANSIENT_KINDS or is_between_devices(message) else self.on_delay
        ):
            notify(message.to)
        for callback in self.on_refused if state == "refused" else ():
            callback(message)

    def _key_of(self, recipient: bytes) -> bytes | None:
        return _introduction.box_key_of(recipient, self._sealing, self._chat)

    def _prekey_for(self, message: Message) -> bytes | None:
        return self._prekeys.key_for(message) if self._prekeys else None

    async def _deliver_to(self, recipient: bytes, limiter: trio.CapacityLimiter) -> None:
        if self._key_of(recipient) is None:
            self._missing_keys.add(recipient)
            self._set_delay(recipient, self._delay_without_path(recipient))
            return
        delay: Delay | None = None
        forwards_held = self._held_forwards.is_over(recipient, trio.current_time()) or self.is_here(
            recipient
        )
        async with limiter:
            peers = list(self._network.connected_since())
            # A stalled peer costs a timeout, so likely recipients go first.
            peers.sort(key=lambda peer: not self._is_recipient(peer, recipient))
            peers.sort(key=lambda peer: peer != self._last_peer_of.get(recipient))
            for message in [pending for pending in self._undelivered() if pending.to == recipient]:
                if not await self._store.try_save():
                    return
                stored = self._store.get(message.id)
                if stored is None:
                    continue
                if stored.state == "unsaid":
                    await self._contact_mailbox(message, MailboxOperation.TAKE_BACK)
                    continue
                in_mailbox = stored.state == "held"
                candidates = [
                    peer for peer in peers if not in_mailbox or self._is_recipient(peer, recipient)
                ]
                peer = await self._offer_to_any(message, candidates)
                if peer is not None:
                    self._last_peer_of[recipient] = peer
                    peers.remove(peer)
                    peers.insert(0, peer)
                    continue
                # If no path was found for one message, there is none for the next.
                if delay in (None, "deferred") and (forwards_held or not in_mailbox):
                    delay = await self._forward(message) or delay
                # Queue bids are only useful right now, so they are not deposited.
                if message.kind not in TRANSIENT_KINDS and self._is_pending(message):
                    errand = MailboxOperation.ASK if in_mailbox else MailboxOperation.LEAVE
                    await self._contact_mailbox(message, errand)
        states = {stored.state for stored in self._store if stored.message.to == recipient}
        if "held" not in states:
            self._held_forwards.reset(recipient)
        elif forwards_held:
            self._held_forwards.extend(recipient, trio.current_time())
        if "waiting" not in states:  # of held messages, only a deferral needs an explanation
            is_deferred = delay == "deferred" or (
                not forwards_held and self.delay_of(recipient) == "deferred"
            )
            delay = "deferred" if "held" in states and is_deferred else None
        self._set_delay(recipient, delay)

    def _is_pending(self, message: Message) -> bool:
        stored = self._store.get(message.id)
        return stored is not None and stored.state in ("waiting", "held")

    async def _forward(self, message: Message) -> Delay | None:
        """Send a message through neighbours if it is still pending. Returns why it stays so."""
        key = self._key_of(message.to)
        if not self._is_pending(message) or key is None or self.forwarder is None:
            return None
        is_new = self._clock() - message.at_ms < _CONNECTED_GRACE_MS
        if self.is_here(message.to) and is_new and message.kind is not MessageKind.PHOTO:
            return None
        status = await self.forwarder.send(message, key, _prekey=self._prekey_for(message))
        if status in (Status.TAKEN, Status.REFUSED):
            self._set_state(message, "sent" if status is Status.TAKEN else "refused")
            return None
        return "deferred" if status is Status.NOT_NOW else self._delay_without_path(message.to)

    def _delay_without_path(self, recipient: bytes) -> Delay:
        if self.is_here(recipient):
            return "deferred"
        return "unreachable" if self._network.connected_since() else "no_peers"

    def _set_delay(self, recipient: bytes, delay: Delay | None) -> None:
        previous = self._delays.pop(recipient, None)
        if delay is not None:
            self._delays[recipient] = delay
        for callback in self.on_delay if delay != previous else ():
            callback(recipient)

    def _is_recipient(self, peer: PeerId, recipient: bytes) -> bool:
        """Return whether `peer` has proved or claims to be the device `recipient`."""
        return (
            peer == self._last_peer_of.get(recipient)
            or self._claimed_authors.get(peer) == recipient
        )

    async def _offer_to_any(self, message: Message, peers: list[PeerId]) -> PeerId | None:
        """Offer a message to each peer, and return the first to accept or refuse it, if any."""
        for peer in () if message.kind is MessageKind.PHOTO else peers:
            status = await self._offer(peer, message)
            if status in (Status.TAKEN, Status.REFUSED):
                self._set_state(message, "sent" if status is Status.TAKEN else "refused")
                return peer
        return None

    async def _offer(self, peer: PeerId, message: Message) -> Status:
        key = self._key_of(message.to)
        if key is None:
            return Status.NOT_NOW
        try:
            framed = _prekeys.seal_envelope(
                message, key, self._prekey_for(message), self._random_bytes
            )
            response = await ask(self._network, peer, TALK_PROTOCOL, framed, 1 + RECEIPT_BYTES)
            # An older recipient refuses with the receipt, as a node in between could too.
            is_plain_refusal = response == bytes([Status.REFUSED]) + message.receipt
            if is_plain_refusal and self._identify and await self._identify(peer) == message.to:
                return Status.REFUSED
            return parse_status(response, message)
        except RemoteError as error:
            log.debug("could not deliver a message to %s: %s", peer, error)
            return Status.NOT_NOW

    async def _contact_mailbox(self, message: Message, errand: MailboxOperation) -> None:
        """Perform an operation at the recipient's mailbox and update the message's state."""
        status = MailStatus.NOT_SERVED
        if self.mailbox is not None:
            status = await self.mailbox(message, errand)
        match errand, status:
            case _, MailStatus.TAKEN:
                self._set_state(message, "sent")
            case _, MailStatus.REFUSED:
                self._set_state(message, "refused")
            case MailboxOperation.TAKE_BACK, _:
                stored = self._store.get(message.id)
                if status in _ERASED and stored is not None:
                    self._store.drop([stored])
            case MailboxOperation.LEAVE, MailStatus.HELD:
                self._set_state(message, "held")
            case MailboxOperation.ASK, _ if status is not MailStatus.HELD:
                self._set_state(message, "waiting")
            case _:
                pass  # the state is unchanged
