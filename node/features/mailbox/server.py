"""The mailbox server, which stores encrypted messages for other devices while they are offline.

It serves the devices that the user has chosen, and the members of an open community. Such a device
(the owner) fetches its messages over a stream that stays open, so that new messages reach it
immediately. The server also holds messages for other neighbours, which `_push` delivers.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final, Literal

import msgspec
import trio

from passby.node import _community
from passby.node.clock import Clock
from passby.node.features.mailbox import _mail_store
from passby.node.features.mailbox.store import HeldMail, MailboxStore
from passby.node.home.atomic_files import PrivateFile
from passby.node.messages.retention_limits import MAIL_ASK_AGAIN_S, MAIL_OWNERS_MAX
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.rpc import read_framed
from passby.node.network.token_bucket import Buckets
from passby.node.parsing.json_value import HexText
from passby.node.storage.chains import Chains
from passby.protocol import _chat_photos, _hold_requests
from passby.protocol.codec import encode, encode_uvarint
from passby.protocol.direct_messages import Status
from passby.protocol.errors import Code, LocalError, RemoteError
from passby.protocol.keys import SIGNATURE_BYTES, verify
from passby.protocol.limits import MAIL_ADDRESSES_MAX
from passby.protocol.mailbox_requests import (
    ANSWER_MAX,
    NONCE_BYTES,
    REQUEST_MAX,
    MailAsk,
    MailBack,
    MailFetch,
    MailPut,
    MailStatus,
    encode_answer,
    fetching,
    mail_id,
    parse_request,
)

if TYPE_CHECKING:
    from passby.node.features.mailbox._admission import Admission

MAIL_PEER_RATE_PER_S: Final = 1.0
"""Rate limit on mailbox requests from one peer, per second. Each may write to disk."""
MAIL_PEER_BURST: Final = 64
"""Burst size of the rate limit on mailbox requests, for a peer that was offline overnight."""
MAIL_PEERS_METERED_MAX: Final = 1024
"""Maximum number of peers that the mailbox's rate limiter tracks. The oldest is forgotten."""
MAIL_HAND_AGAIN_FIRST_S: Final = 2
"""Initial delay in seconds before redelivering a message that its recipient has deferred.

Sync soon brings the entry that the message is about. The delay doubles up to MAIL_ASK_AGAIN_S.
"""

MAIL_PROTOCOL: Final = "/passby/mailbox/1"
_FINAL_STATUSES: Final = frozenset({Status.TAKEN, Status.REFUSED})
log = logging.getLogger(__name__)


class MailboxUsers(msgspec.Struct, frozen=True):
    """Which devices this node runs a mailbox for: none, those in `authors`, or the web of trust.

    Devices in `authors` are also served when `whom` is "vouched".
    """

    whom: Literal["nobody", "named", "vouched"] = "nobody"
    authors: tuple[HexText, ...] = ()


class MailboxServer:
    """Stores messages for offline devices, and delivers them when those devices connect.

    The stream handler is registered on `network` immediately. `chains` supplies random nonces, and
    `is_vouched` returns whether an author is in the web of trust. `room_path` is the directory for
    messages, and `served_path` the file that lists the served devices. If a path is None, that data
    is kept in memory.
    """

    def __init__(
        self,
        network: Network,
        chains: Chains,
        clock: Clock,
        is_vouched: Callable[[bytes], bool],
        room_path: Path | None,
        served_path: Path | None,
        *,
        _admission: Admission | None = None,
        _partners: _community.Community | None = None,
    ) -> None:
        self._admission = _admission
        self._community = _partners or _community.Community()
        self._network = network
        self._chains = chains
        self._is_vouched = is_vouched
        self.addresses: Callable[[], Sequence[str]] = network.addresses
        """Returns this node's addresses, best first, so that served devices can reconnect."""
        self.room = MailboxStore(room_path, clock, _community=self._community)
        self._file = PrivateFile[MailboxUsers](served_path, MailboxUsers, MailboxUsers())
        self._served = self._file.read()
        self._buckets = Buckets[PeerId](
            MAIL_PEER_RATE_PER_S, MAIL_PEER_BURST, MAIL_PEERS_METERED_MAX
        )
        self._new_mail: dict[bytes, trio.Event] = {}
        """For each connected owner, an event that is set when a message arrives for it."""
        self._fetching: dict[bytes, trio.CancelScope] = {}
        network.handle(MAIL_PROTOCOL, self._serve)
        if _admission is not None:
            for protocol, extra_bytes in (
                (_hold_requests.HOLD_PROTOCOL, 0),
                (_chat_photos.PHOTO_HOLD_PROTOCOL, _chat_photos.EXTRA_BYTES),
            ):
                request_max = _hold_requests.HOLD_REQUEST_MAX + extra_bytes
                network.handle(protocol, partial(self._serve_hold, _admission, request_max))
        self.room.on_added(self._wake_owner)

    @property
    def served(self) -> MailboxUsers:
        """The setting that determines which devices this node runs a mailbox for."""
        return self._served

    def serve(self, served: MailboxUsers) -> None:
        """Change and save which devices are served. Stored messages are not deleted."""
        self._file.write(served)
        self._served = served

    def serve_all(self, *, on: bool) -> None:
        """Run a mailbox for the whole web of trust or, if `on` is false, for nobody."""
        self.serve(MailboxUsers("vouched", self._served.authors) if on else MailboxUsers())
        self.turn_away()

    def serve_also(self, author: bytes) -> bool:
        """Add the device `author` to the mailbox's allowlist. Others who are served stay so.

        Returns False if the list would have too many devices.
        """
        authors = tuple(dict.fromkeys((*self._served.authors, author.hex())))
        if self._count(map(bytes.fromhex, authors)) > MAIL_OWNERS_MAX * self._community.scale:
            return False
        self.serve(MailboxUsers("vouched" if self._served.whom == "vouched" else "named", authors))
        return True

    def _count(self, owners: Iterable[bytes]) -> int:
        """Count devices towards `MAIL_OWNERS_MAX`, from which the community's guests are exempt."""
        return len(set(owners).difference(self._community.guests(), self._community.partner_guests))

    def holds_for(self, owner: bytes) -> bool:
        if owner in self._community.guests():
            return True
        match self._served.whom:
            case "nobody":
                return False
            case "named":
                return owner.hex() in self._served.authors
            case "vouched":
                if owner.hex() in self._served.authors:
                    return True
                if not self._is_vouched(owner):
                    return False
                users = set(filter(self._is_vouched, self.users()))
                return (
                    owner in users or self._count(users) < MAIL_OWNERS_MAX * self._community.scale
                )

    def _serves(self, owner: bytes) -> bool:
        """Return whether a device has a mailbox. Unlike `holds_for`, that grants no backup."""
        is_member = self._admission is not None and self._admission.is_member(owner)
        return is_member or self.holds_for(owner)

    def _may_fetch(self, owner: bytes) -> bool:
        """Return whether a device is served, or has mail left from when it was."""
        deposits = filter(None, map(self.room.deposit_of, self.room.held(owner)))
        return self._serves(owner) or any(not deposit.hashes for deposit in deposits)

    def users(self) -> set[bytes]:
        """Return the devices that are connected, or have stored messages or delivery results."""
        return self.room.owners() | self._fetching.keys()

    def turn_away(self) -> None:
        """Close the streams of devices that are no longer served, so they reconnect and notice."""
        for owner, scope in list(self._fetching.items()):
            if not self._serves(owner):
                scope.cancel()

    # --- stream handlers -------------------------------------------------------------

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S) as scope:
            data = await read_framed(stream, REQUEST_MAX)
            request = parse_request(data, self._network.peer_id)
            if not self._buckets.take(stream.peer, trio.current_time()):
                await stream.send_all(encode_answer(MailStatus.NOT_NOW))
                return
            match request:
                case MailPut() if not self._serves(request.owner):
                    await stream.send_all(encode_answer(MailStatus.NOT_SERVED))
                case MailPut():
                    response = await self._put(request, stream.peer)
                    await self._report(stream, mail_id(request.owner, request.sealed), *response)
                case MailAsk():
                    response = self.room.answer(request.owner, request.id)
                    await self._report(stream, request.id, *response)
                case MailBack():
                    await stream.send_all(encode_answer(*await self._withdraw(request)))
                case MailFetch():
                    if await self._authenticate(stream, request.owner):
                        scope.deadline = float("inf")
                        await self._deliver_all(stream, request.owner)

    async def _serve_hold(self, admission: Admission, request_max: int, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S):
            data = await read_framed(stream, request_max)
            if not data:
                await stream.send_all(encode_uvarint(1) + bytes([admission.availability()]))
            elif not self._buckets.take(stream.peer, trio.current_time()):
                await stream.send_all(encode_answer(MailStatus.NOT_NOW))
            else:
                hashes, put = _hold_requests.parse_deposit(data, self._network.peer_id)
                message_id = _hold_requests.held_id(put.owner, put.sealed, hashes)
                status, receipt = self.room.answer(put.owner, message_id)
                is_photo = _chat_photos.is_photo_size(len(put.sealed))
                is_welcome = admission.accepts(put.owner) or (is_photo and self._serves(put.owner))
                if status is MailStatus.UNKNOWN and is_welcome:
                    status, receipt = await self._put(put, stream.peer, hashes)
                elif status is MailStatus.UNKNOWN:
                    status = MailStatus.NOT_SERVED
                await self._report(stream, message_id, status, receipt)

    async def _report(
        self, stream: Stream, message_id: bytes, status: MailStatus, receipt: bytes
    ) -> None:
        """Send a message's status. It is HELD only once the community has a second copy."""
        if status is MailStatus.HELD and not await self._community.copy_mail(message_id):
            status = MailStatus.NOT_NOW
        await stream.send_all(encode_answer(status, receipt))

    async def _put(
        self, put: MailPut, peer: PeerId, hashes: _hold_requests.ProofHashes | None = None
    ) -> tuple[MailStatus, bytes]:
        try:
            if self._admission is not None:
                return await self.room.add(await self._admission.classify(put, hashes), peer)
            author = put.author if put.author and self._is_vouched(put.author) else None
            return await self.room.put(put.owner, put.sealed, peer, author)
        except LocalError as error:
            log.warning("could not store mail: %s", error)
            return MailStatus.NOT_NOW, b""

    def _wake_owner(self, owner: bytes) -> None:
        if (new_mail := self._new_mail.get(owner)) is not None:
            new_mail.set()

    async def _withdraw(self, request: MailBack) -> tuple[MailStatus, bytes]:
        try:
            return await self.room.take_back(request.owner, request.id)
        except LocalError as error:
            log.warning("could not delete mail: %s", error)
            return MailStatus.NOT_NOW, b""

    async def _authenticate(self, stream: Stream, owner: bytes) -> bool:
        """Authenticate the peer as `owner`, then send and return whether it may fetch messages."""
        nonce = self._chains.draw(NONCE_BYTES)
        await stream.send_all(encode_uvarint(NONCE_BYTES) + nonce)
        signature = await read_framed(stream, SIGNATURE_BYTES)
        challenge = fetching(nonce, self._network.peer_id, stream.peer, owner)
        if len(signature) != SIGNATURE_BYTES or not verify(owner, signature + challenge):
            raise RemoteError(Code.BAD_SIGNATURE, "another's mail asked for")
        if self._admission is not None:
            self._admission.enrol(owner)
        is_admitted = self._may_fetch(owner)
        status = MailStatus.WELCOME if is_admitted else MailStatus.NOT_SERVED
        response = encode([int(status), list(self.addresses()[:MAIL_ADDRESSES_MAX])])
        await stream.send_all(encode_uvarint(len(response)) + response)
        return is_admitted

    async def _starts_fetching(self, stream: Stream) -> bool:
        """Return whether the device asks for its mail. One that only registers closes the stream.

        That is no error, and must not end the fetch that the device runs on another stream.
        """
        try:
            await self._read(stream, 0)
        except RemoteError as error:
            if error.penalty:
                raise
            return False
        return True

    async def _deliver_all(self, stream: Stream, owner: bytes) -> None:
        """Deliver stored and new messages to the device `owner` for as long as it is connected.

        Also ends if the device opens a newer stream, or if `turn_away` closes this one.
        """
        # The device may have been turned away while it was starting to fetch.
        if not await self._starts_fetching(stream) or not self._may_fetch(owner):
            return
        if (old_scope := self._fetching.get(owner)) is not None:
            old_scope.cancel()
        with trio.CancelScope() as scope:
            self._fetching[owner] = scope
            deferred: set[bytes] = set()
            pause_s = MAIL_HAND_AGAIN_FIRST_S
            try:
                while True:
                    self._new_mail[owner] = new_mail = trio.Event()
                    for mail in self.room.held(owner):
                        if _chat_photos.is_photo_size(mail.size):
                            continue  # too large for this stream, so `_push` delivers it
                        if mail.id not in deferred and not await self._deliver(stream, mail):
                            deferred.add(mail.id)
                    if not deferred:
                        pause_s = MAIL_HAND_AGAIN_FIRST_S
                    with trio.move_on_after(pause_s if deferred else float("inf")) as retry_scope:
                        if not await _wait_for_mail(stream, new_mail):
                            return
                    if retry_scope.cancelled_caught:
                        # By now, sync may have delivered the entries that the deferred messages are
                        # about.
                        deferred.clear()
                        pause_s = min(2 * pause_s, MAIL_ASK_AGAIN_S)
            finally:
                if self._fetching.get(owner) is scope:
                    del self._fetching[owner]
                    self._new_mail.pop(owner, None)

    async def _deliver(self, stream: Stream, mail: HeldMail) -> bool:
        """Deliver one message, and return False if it has to be delivered again later."""
        sealed = self.room.sealed(mail)
        if sealed is None:
            if self.room.answer(mail.owner, mail.id)[0] is not MailStatus.HELD:
                return True  # just withdrawn by its sender
            log.warning("dropped a stored message that was damaged on disk")
            return await self._record_result(mail, _mail_store.UNREADABLE)
        self.room.in_hand.add(mail.id)
        try:
            await stream.send_all(encode_uvarint(len(sealed)) + sealed)
            return await self._take_answer(mail, await self._read(stream, ANSWER_MAX))
        finally:
            self.room.in_hand.discard(mail.id)

    async def _take_answer(self, mail: HeldMail, answer: bytes) -> bool:
        status = Status(answer[0]) if answer and answer[0] in set(Status) else Status.NOT_NOW
        if status is Status.NOT_NOW:
            return False
        if status not in _FINAL_STATUSES or len(answer) != ANSWER_MAX:
            answer = _mail_store.UNREADABLE
        return await self._record_result(mail, answer)

    async def _record_result(self, mail: HeldMail, response: bytes) -> bool:
        try:
            await self.room.settle(mail, response)
        except LocalError as error:
            # The message will be delivered again, and the recipient detects the duplicate.
            log.warning("could not record the delivery of a message: %s", error)
            return False
        return True

    async def _read(self, stream: Stream, max_bytes: int) -> bytes:
        with trio.move_on_after(ASK_WITHIN_S):
            return await read_framed(stream, max_bytes)
        raise RemoteError(Code.GONE, "the mailbox owner did not respond", penalty=0)


async def _wait_for_mail(stream: Stream, new_mail: trio.Event) -> bool:
    """Wait for a new message and return True, or return False if the owner leaves first."""
    is_connected = True

    async def watch(nursery: trio.Nursery) -> None:
        nonlocal is_connected
        with suppress(RemoteError):
            await stream.receive_some()
        # The owner sends data only in response to a message, so any data now is a protocol error.
        is_connected = False
        nursery.cancel_scope.cancel()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(watch, nursery)
        await new_mail.wait()
        nursery.cancel_scope.cancel()
    return is_connected
