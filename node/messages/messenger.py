"""The interface for sending and reading end-to-end encrypted messages between devices.

`Messenger` combines four components, each of which can be understood on its own:

    message_store     stores sent and received messages
    delivery          gets an outgoing message to its recipient
    forwarding        passes messages through neighbours, for this device and for others
    message_filter    decides which incoming messages to accept

An outgoing message is written to disk before it is sent. An incoming message is written to disk
before it is acknowledged, and duplicates are accepted without being stored again. Queue bids and
their responses are transient and stay in memory only.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

import msgspec
import trio

from passby.ledger.ingest import SignatureCheck
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.home import _persistent_maps
from passby.node.messages import (
    _collaborators,
    _deletions,
    _event_store,
    _inheritance,
    _introduction,
    _own_prekeys,
    _peer_prekeys,
)
from passby.node.messages.delivery import (
    TALK_PROTOCOL,
    Delay,
    Delivery,
    MailboxOperation,
    MailboxRoute,
)
from passby.node.messages.forwarding import Forwarder
from passby.node.messages.message_filter import MessageFilter
from passby.node.messages.message_store import (
    TRANSIENT_KINDS,
    MessageStore,
    StoredMessage,
    is_between_devices,
)
from passby.node.messages.retention_limits import MAIL_ASK_AGAIN_S, TALK_WAITING_MAX
from passby.node.messages.send_once import derived_receipt
from passby.node.messages.trade_encryption import TradeEncryption
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.rpc import read_framed
from passby.node.network.token_bucket import Buckets
from passby.node.storage.chains import Chains
from passby.protocol import _copies, _refusal_proof, _trade_events
from passby.protocol.direct_messages import (
    RECEIPT_BYTES,
    Bid,
    Enquiry,
    Message,
    MessageBody,
    MessageKind,
    MessageText,
    Status,
    compose,
    encode_status,
    is_deliverable,
)
from passby.protocol.entry_types import PLACED_TYPES
from passby.protocol.errors import Code, LocalError, RefusedError, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import SigningKey
from passby.protocol.limits import TALK_MAX
from passby.protocol.sealed_box import SEAL_BYTES, BoxKey

TALK_RETRY_S: Final = 20
"""Maximum seconds between delivery attempts. A peer that connects is tried immediately."""
TALK_PEER_BURST: Final = 64
"""Number of messages that one peer may send in a burst, as after a night offline."""
TALK_PEER_RATE_PER_S: Final = 1.0
"""Average messages per second accepted from one peer. Each message costs a disk write."""
TALK_PEERS_METERED_MAX: Final = 1024
"""Maximum number of peers tracked by the message rate limiter.

The oldest is evicted first, which resets its limit.
"""

_log = logging.getLogger(__name__)

__all__ = ["TALK_PROTOCOL", "MailboxOperation", "MailboxRoute", "Messenger"]


class Messenger:
    """Sends, receives and stores this device's direct messages, which bypass the ledger.

    Args:
        path: the private file for the messages, or None to store them in memory only.
        network: the network on which the messaging protocol handler is registered immediately.
        chains: the ledger, used to check what incoming messages refer to.
        sealing: looks up other devices' public box keys.
        key: the device key, which signs outgoing messages.
        box: the box key, which decrypts incoming messages.
        clock: returns the time in Unix milliseconds.
        is_known: returns whether an author is vouched for or has a trade with this device.
        is_refused: returns whether the user has blocked an author.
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
        *,
        _others: _collaborators.Collaborators | None = None,
    ) -> None:
        self._others = others = _others or _collaborators.Collaborators()
        self.has_guests = False
        """Whether this node forwards messages from guest nodes on the same machine."""
        self._store = MessageStore(path)
        self.trade_events: _event_store.EventStore = _event_store.EventStore(
            path and path.with_name("trade-events.json"), chains, self._store
        )
        """The trade events among the messages. The class is private, and may change."""
        self._network = network
        self._chains = chains
        self._encryption = sealing
        self._key = key
        self._box = box
        self._clock = clock
        memory = _persistent_maps.PersistentMaps(None)
        self._own_prekeys = others.own_prekeys or _own_prekeys.OwnPrekeys(None, memory, chains)
        self._peer_prekeys = others.peer_prekeys or _peer_prekeys.PeerPrekeys(memory, chains, box)
        self._deletions = others.deletions or _deletions.Deletions(memory, clock)
        self._filter = MessageFilter(
            chains, self._store, is_known, is_refused, _deleted=self._deletions.recipients
        )
        delivery_of = partial(
            Delivery,
            network=network,
            sealing=sealing,
            draw=chains.draw,
            clock=clock,
            _keys=self._peer_prekeys,
        )
        self._delivery = delivery_of(self._store, retry_s=TALK_RETRY_S, _identify=others.identify)
        self._deliveries = [self._delivery]
        if others.requests is not None:
            probes = delivery_of(others.requests.probes, retry_s=MAIL_ASK_AGAIN_S)
            others.requests.on_queued(probes.look)
            self._deliveries.append(probes)
        for outbox in (others.copies, others.photos):
            if outbox is not None:
                delivery = delivery_of(outbox.messages, retry_s=MAIL_ASK_AGAIN_S, _chat=self._store)
                outbox.on_queued(delivery.look)
                self._deliveries.append(delivery)
        self._forwarder = Forwarder(
            network,
            box.public,
            sealing.key_of,
            self.receive,
            chains.draw,
            _former_keys=[former.public for former in others.former_boxes],
        )
        for delivery in self._deliveries:
            delivery.forwarder = self._forwarder
        self.on_delay = self._delivery.on_delay
        """Callbacks for each recipient whose messages have a new state or cause of delay."""
        self._buckets = Buckets[PeerId](
            TALK_PEER_RATE_PER_S, TALK_PEER_BURST, TALK_PEERS_METERED_MAX
        )
        self.on_heard = Callbacks[Callable[[Message], None]]()
        """Callbacks for each newly accepted incoming message."""
        network.handle(TALK_PROTOCOL, self._serve)
        chains.on_heads(self._delivery.heads_moved)

    @property
    def post(self) -> MailboxRoute | None:
        """The client for offline recipients' mailboxes, or None if mailboxes are not used."""
        return self._delivery.mailbox

    @post.setter
    def post(self, route: MailboxRoute | None) -> None:
        for delivery in self._deliveries:
            delivery.mailbox = route

    @property
    def has_queue(self) -> Callable[[bytes, bytes], bool]:
        """A predicate for whether an author may join the queue of buyers for one of our offers.

        It is called with the offer id and the author's key.
        """
        return self._filter.has_queue

    @has_queue.setter
    def has_queue(self, has_queue: Callable[[bytes, bytes], bool]) -> None:
        self._filter.has_queue = has_queue

    def know_own_devices(self, is_own: Callable[[bytes], bool]) -> None:
        """Set the predicate that recognises the user's other devices.

        Those devices may send chat (SAY) messages about any ledger entry, with no limit on the
        number per entry.
        """
        self._filter.is_own_device = is_own

    def know_open_trades(self, is_open: Callable[[bytes], bool]) -> None:
        """Deprecated: has no effect, because trade events are stored apart from the chat."""
        self._store.is_open_trade = is_open

    def on_not_forwarded(self, callback: Callable[[bytes], None]) -> None:
        """Register a callback for the key ID of each guest's message that no peer could take."""
        self._delivery.on_not_forwarded(callback)

    def on_refused(self, tell: Callable[[Message], None]) -> None:
        """Register a callback for each outgoing message that is refused or expires undelivered."""
        self._delivery.on_refused(tell)

    def introduced(self, peer: PeerId, author: bytes | None) -> None:
        """Record the device key that a peer claims. Pass None when the peer has disconnected."""
        self._forwarder.introduced(peer, author)
        for delivery in self._deliveries:
            delivery.introduced(peer, author)

    def delay_of(self, recipient: bytes) -> Delay | None:
        """Return why messages to `recipient` are waiting, or None if no attempt has failed."""
        return self._delivery.delay_of(recipient)

    def is_here(self, author: bytes) -> bool:
        """Return whether a connected peer claims to be the device with key `author`."""
        return self._delivery.is_here(author)

    async def run(self) -> None:
        """Deliver pending messages until cancelled, then save the store."""
        try:
            async with trio.open_nursery() as nursery:
                for delivery in self._deliveries:
                    nursery.start_soon(delivery.run)
                nursery.start_soon(self._own_prekeys.run)
        finally:
            # Save messages queued just before shutdown, so they are delivered after the next start.
            with trio.CancelScope(shield=True):
                await self.try_save()

    def look(self) -> None:
        """Trigger a delivery round now, because a message was queued or a peer has connected."""
        self._delivery.look()

    # --- queries ---------------------------------------------------------------------

    def on_stored(self, callback: Callable[[Message], None]) -> None:
        """Register a callback for each message that is stored, changes its state or is deleted."""
        self._store.on_changed(callback)

    def about(self, subject: bytes) -> list[StoredMessage]:
        """Return the stored messages about the trade or listing `subject`, oldest first."""
        return sorted(self._store.about(subject), key=lambda stored: stored.message.at_ms)

    def every(self) -> Iterator[StoredMessage]:
        """Iterate over all stored messages, both sent and received."""
        return iter(self._store)

    def mark_read(self, messages: Iterable[Message]) -> None:
        """Mark received messages as seen by the user."""
        for message in messages:
            stored = self._store.get(message.id)
            if stored is not None and stored.unread:
                self._store.keep(message, stored.state)

    def heard(self, kind: MessageKind) -> Iterator[Message]:
        """Yield the received messages of the given kind, except RPC requests already executed."""
        return self._store.heard(kind)

    def said(self, kind: MessageKind) -> Iterator[Message]:
        """Yield this device's outgoing messages of the given kind, delivered or not.

        Withdrawn messages are left out.
        """
        return self._store.said(kind)

    async def begin(self, message: Message, own_seq: int) -> int | None:
        """Durably record that execution of the RPC request in `message` is starting.

        `own_seq` is the sequence number of this device's latest ledger entry. After a crash, it
        shows whether the interrupted request may have appended entries.

        Returns:
            The sequence number recorded by an earlier, interrupted attempt, or None if this is the
            first attempt.

        Raises:
            LocalError: the write failed. The caller must not execute the request.
        """
        stored = self._store.get(message.id)
        earlier_seq = None if stored is None else stored.begun_at
        self._store.keep(message, "in", begun_at=own_seq if earlier_seq is None else earlier_seq)
        await self._store.save()
        return earlier_seq

    def carried_out(self, message: Message) -> None:
        """Mark an RPC request as executed.

        The message stays stored so that a duplicate is recognised, but `heard` no longer yields it.
        """
        self._store.keep(message, "done")

    def find(self, text: str) -> Message:
        """Return the stored message whose hex id starts with `text`.

        Raises:
            RefusedError: no message matches, or more than one does.
        """
        messages = (stored.message for stored in self._store)
        matches = [message for message in messages if message.id.hex().startswith(text)]
        if len(matches) != 1:
            raise RefusedError(
                _(
                    "More than one message ID starts with {text}."
                    if matches
                    else "No message ID starts with {text}.",
                    text=text,
                ),
                "Run `passby trade quotes` to see the prices you've been offered.",
            )
        return matches[0]

    # --- sending ---------------------------------------------------------------------

    def send(self, to: bytes, kind: MessageKind, about: bytes, body: MessageBody) -> Message:
        """Sign a message for the device `to`, queue it for delivery and return it.

        A device that has written to us can be answered even if its chain, which contains its public
        encryption key, has not arrived yet. The message is then encrypted to the `reply_key` that
        the device has sent, or waits for the chain.

        Within `sending_once`, a repeated call returns the stored message instead of a new one.

        Raises:
            RefusedError: this device is revoked, the recipient has published no encryption key, or
                too many messages are undelivered.
            UsageError: the message is invalid, for example too long.
        """
        if (receipt := derived_receipt(self._box, to)) is not None:
            receipts = (receipt, _refusal_proof.marked(receipt))
            for stored in self._store:
                if stored.message.to == to and stored.message.receipt in receipts:
                    return stored.message
        self._check_can_send(to)
        if isinstance(body, Enquiry) and self._may_lack_our_chain(to, about):
            body = msgspec.structs.replace(body, reply_key=self._box.public)
        receipt = _refusal_proof.marked(receipt or self._chains.draw(RECEIPT_BYTES))
        now_ms = self._clock()
        if isinstance(body, MessageText) and _trade_events.bodies_in(body):
            body = _introduction.certified(self._chains, about, body)
            now_ms = self.trade_events.next_time_ms(about, now_ms)
        try:
            message = compose(self._key, to, now_ms, receipt, kind, about, body)
            if isinstance(body, MessageText | Bid) and body.reply_key and not self._knows_us(to):
                room = _introduction.room_in(message)
                entries = _introduction.first_entries(self._chains.reader, self._key.public, room)
                body = msgspec.structs.replace(body, first_entries=entries)
                message = compose(self._key, to, now_ms, receipt, kind, about, body)
            replaced = self._store.instead_of(message)
            if replaced is not None and replaced.message.at_ms >= now_ms:
                # The replacement needs a later timestamp, or the recipient would keep the older
                # message.
                later_ms = replaced.message.at_ms + 1
                message = compose(self._key, to, later_ms, receipt, kind, about, body)
            if not is_deliverable(message):
                raise RemoteError(Code.TOO_LARGE, "the message is too long")
        except RemoteError as error:
            raise UsageError(
                _("Could not send this message: {detail}.", detail=error.detail), "Shorten it."
            ) from None
        message = self._own_prekeys.announce(message, self._key)
        self._store.keep(message, "waiting")
        if kind not in TRANSIENT_KINDS:
            self._forwarder.reset_backoff(to)
        self.look()
        return message

    def _check_can_send(self, to: bytes) -> None:
        if self._is_revoked:
            raise RefusedError(
                _("Your account has moved to another device or server, so you can't write here."),
                _("Continue the conversation there."),
            )
        if self._encryption.key_of(to) is None and not self._awaits_chain(to):
            raise RefusedError(
                _(
                    "Can't encrypt the message because {to} hasn't published an encryption key.",
                    to=to.hex()[:12],
                )
            )
        if sum(stored.state == "waiting" for stored in self._store) >= TALK_WAITING_MAX:
            raise RefusedError(
                "Too many messages are queued for neighbours who are offline.", "Try again later."
            )

    def _may_lack_our_chain(self, recipient: bytes, about: bytes) -> bool:
        """Return whether a message is about the listing of a recipient who is not connected.

        Only direct peers store the chain of a newcomer who has neither listed nor proposed yet.
        """
        record = self._chains.reader.record(about)
        return (
            record is not None
            and record.entry.body.type in PLACED_TYPES
            and record.entry.author != self._chains.author
            and not self.is_here(recipient)
        )

    def _awaits_chain(self, author: bytes) -> bool:
        """Return whether `author` has messaged us but its first ledger entry has not arrived."""
        return self._chains.reader.record_at(author, 1) is None and any(
            stored.message.author == author for stored in self._store
        )

    def _knows_us(self, author: bytes) -> bool:
        """Return whether `author` has written to this device, not just to one that it replaces."""
        ends = author, self._chains.author
        return any((stored.message.author, stored.message.to) == ends for stored in self._store)

    @property
    def _is_revoked(self) -> bool:
        return self._chains.author in self._chains.sealed

    def take_back(self, kind: MessageKind, about: bytes) -> None:
        """Withdraw undelivered outgoing messages of type `kind` about the listing or trade `about`.

        A message that is already in the recipient's mailbox is erased there, unless it is fetched
        first.
        """
        for stored in self._store.about(about):
            if stored.message.kind != kind:
                continue
            if stored.state == "waiting":
                self._store.drop([stored])
                self.look()
            elif stored.state == "held":
                self._store.keep(stored.message, "unsaid")
                self.look()

    async def try_save(self) -> bool:
        """Call `save` and return whether it succeeded. A failure is logged instead of raised."""
        try:
            await self.save()
        except LocalError as error:
            _log.warning("messages are delayed: %s %s", error.message, error.hint)
            return False
        return True

    async def save(self) -> None:
        """Write the messages sent and received so far to disk, except `TRANSIENT_KINDS`.

        Raises:
            LocalError: the write failed.
        """
        await self._store.save()
        await self.trade_events.save()

    # --- receiving -------------------------------------------------------------------

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S):
            framed = await read_framed(stream, TALK_MAX + SEAL_BYTES)
            if not self._buckets.take(stream.peer, trio.current_time()):
                await stream.send_all(encode_status(Status.NOT_NOW))
                return
            status, receipt = await self.receive(framed)
            response = encode_status(status, receipt)
            if status is Status.NOT_MINE and self._is_guest(stream.peer):
                response = await self._delivery.pass_on(framed) or response
            await stream.send_all(response)

    def _is_guest(self, peer: PeerId) -> bool:
        """Return whether a peer is a guest's node, which has no other peers to deliver to."""
        return self.has_guests and peer in self._network.gate.capacity.guests

    async def receive(self, sealed: bytes) -> tuple[Status, bytes]:
        """Decrypt, validate and store an incoming message, from a peer or a mailbox.

        Returns:
            The status for the sender and its proof. The proof is empty unless the
            status is TAKEN or REFUSED. With TAKEN, the message is on disk, unless it is transient
            or a newer message has already replaced it. NOT_MINE means that it is encrypted to
            another device, or to a prekey that this device has lost.

        Raises:
            RemoteError: the data is encrypted to this device but is not a valid message.
        """
        message = await self._own_prekeys.open(sealed, self._box) or self._open_inherited(sealed)
        if message is None:
            return Status.NOT_MINE, b""
        if self._is_revoked:
            return Status.NOT_NOW, b""  # a final status would end the delivery to our successor
        if message.kind is MessageKind.PHOTO:
            status = await self._others.receive_photo(
                message, self._accept_with_context, self._load_context
            )
        elif _copies.packed_in(message) is None:
            status = await self._accept_with_context(message)
        else:
            await self._load_context(message)
            status = await self._others.receive_copies(message, self._load_context)
        if status is Status.TAKEN:
            await self._peer_prekeys.learn(message)
            if not await self.try_save() or not await self._survives_host(message):
                return Status.NOT_NOW, b""
        if status is Status.REFUSED:
            return status, _refusal_proof.refusal_proof(message.receipt, message.raw)
        return status, message.receipt if status is Status.TAKEN else b""

    def _open_inherited(self, sealed: bytes) -> Message | None:
        """Decrypt a message to a revoked device that this one has replaced."""
        chains = self._chains
        message = self._own_prekeys.open_former(sealed, self._others.former_boxes)
        if message is None or message.to == chains.author:
            return None
        return message if _inheritance.receives_for(chains, chains.author, message.to) else None

    async def _survives_host(self, message: Message) -> bool:
        """On a guest's node, have an accepted message copied to the host's partners."""
        is_resent = message.kind in TRANSIENT_KINDS or _copies.packed_in(message) is not None
        return is_resent or await self._others.hosted.keep_received(message)

    async def _load_context(self, message: Message) -> None:
        """Store an unknown sender's first entries, or fetch a subject that a quota has skipped."""
        chains, author = self._chains, message.author
        if chains.skipped_to(author) and chains.reader.record(message.about) is None:
            self._others.load_chain(author)
        is_unknown = not chains.head_seq(author) and author != chains.author
        if is_unknown and (records := self._others.within_quota(_introduction.entries_in(message))):
            with suppress(LocalError):  # the message is readable without them
                await chains.admit(records, SignatureCheck.EACH)

    async def _accept_with_context(self, message: Message) -> Status:
        await self._load_context(message)
        return self._accept_message(message)

    def _accept_message(self, message: Message) -> Status:
        if self._store.get(message.id) is not None or message.id in self._deletions:
            return Status.TAKEN
        status = self._filter.judge(message, self._clock())
        if status is not Status.TAKEN:
            return status
        newest = self._store.instead_of(message)
        if newest is not None and newest.message.at_ms >= message.at_ms:
            return Status.TAKEN
        self._store.keep(message, "in", unread=not is_between_devices(message))
        self._forwarder.reset_backoff(message.author)
        for callback in self.on_heard:
            callback(message)
        return Status.TAKEN

    # Deprecated aliases.
    say = send
    hear = receive
