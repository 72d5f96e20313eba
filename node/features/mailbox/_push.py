"""Delivers held messages to recipients who do not know that this node has mail for them.

The holder is a forwarder that waits. It uses the forwarding protocol, which older recipients speak
too, and verifies their responses with the hashes that the sender has deposited.

Mail that would be fetched has no such hashes. If it is a copy from another node of the community,
or its recipient was revoked, it is pushed too, but only to a peer that has proved its identity.
"""

from __future__ import annotations

import logging
from itertools import islice
from typing import Final

import trio

from passby.node.features.mailbox._mail_store import UNREADABLE, Deposit, HeldMail, MailStore
from passby.node.messages._inheritance import receives_for
from passby.node.messages.forwarding import FORWARD_FANOUT, FORWARD_PROTOCOL
from passby.node.messages.retention_limits import MAIL_ASK_AGAIN_S
from passby.node.network.backoff import Backoff
from passby.node.network.interface import PeerId
from passby.node.network.rpc import ask
from passby.node.participant import Participant
from passby.protocol._chat_photos import PHOTO_FORWARD_PROTOCOL, is_photo_size
from passby.protocol.direct_messages import Status
from passby.protocol.errors import LocalError, RemoteError
from passby.protocol.forwarded_messages import ForwardRequest, encode_forward, hash_receipt
from passby.protocol.mailbox_requests import ANSWER_MAX, MailStatus

_RETRY_FIRST_S: Final = 1
"""Seconds before a deferred message is offered again. Sync soon brings the entry it is about."""
_SEARCH_FIRST_S: Final = 15
"""Seconds between rounds of the search for recipients who are connected only to a peer."""
_SEARCH_AGAIN_S: Final = 60
_SEARCH_MAX_S: Final = 3000
"""Maximum seconds between two searches for one recipient, who may be online for only an hour."""
_SEARCHES_PER_ROUND: Final = 4
"""Keeps the search within the forwarders' rate limit, however many recipients there are."""
_EXPIRY_CHECK_S: Final = 3600

log = logging.getLogger(__name__)


class Pusher:
    """Offers the messages in `store` to their recipients, directly or through one peer."""

    def __init__(self, node: Participant, store: MailStore) -> None:
        self._node, self._store = node, store
        self._claimed: dict[PeerId, bytes] = {}
        self._wakeups: dict[PeerId, trio.Event] = {}
        """An event for each peer that has a delivery task."""
        self._searches: dict[bytes, Backoff] = {}
        self._search_wakeup = trio.Event()
        self._nursery: trio.Nursery | None = None
        node.replication.on_introduced(self._introduced)
        store.on_added(self._on_added)
        node.chains.on_revoked(self._on_added)

    def _introduced(self, peer: PeerId, author: bytes | None) -> None:
        self._claimed.pop(peer, None)
        if author is not None:
            self._claimed[peer] = author
        self._wake(peer)
        self._search_wakeup.set()

    def _on_added(self, owner: bytes) -> None:
        for peer, author in self._claimed.items():
            if receives_for(self._node.chains, author, owner):
                self._wake(peer)
        self._search_wakeup.set()

    def _wake(self, peer: PeerId) -> None:
        if peer in self._wakeups:
            self._wakeups[peer].set()
        elif self._nursery is not None and peer in self._claimed:
            self._wakeups[peer] = trio.Event()
            self._nursery.start_soon(self._serve_peer, peer)

    async def run(self) -> None:
        """Deliver and expire messages until cancelled."""
        try:
            async with trio.open_nursery() as nursery:
                self._nursery = nursery
                try:
                    for peer in self._claimed:
                        self._wake(peer)
                    nursery.start_soon(self._expire)
                    await self._search()
                finally:
                    self._nursery = None
        finally:
            self._store.close()

    async def _expire(self) -> None:
        while True:
            try:
                await self._store.expire()
            except LocalError as error:
                log.warning("could not delete expired mail: %s", error)
            await trio.sleep(_EXPIRY_CHECK_S)

    def _held_for(self, device: bytes) -> list[HeldMail]:
        """Return the messages for a device, and for its owner's revoked devices."""
        chains = self._node.chains
        devices = (
            self._node.names.owners.devices_of(device) if device and chains.sealed else [device]
        )
        owners = (owner for owner in devices if receives_for(chains, device, owner))
        return [mail for owner in owners for mail in self._store.held(owner)]

    async def _serve_peer(self, peer: PeerId) -> None:
        retry = Backoff(_RETRY_FIRST_S, MAIL_ASK_AGAIN_S)
        try:
            while messages := self._held_for(self._claimed.get(peer, b"")):
                wakeup = self._wakeups[peer] = trio.Event()
                for mail in messages:
                    await self._offer(mail, peer, hops=0)
                retry.extend(trio.current_time())
                with trio.move_on_at(retry.until_s):
                    await wakeup.wait()
                    retry.reset()
                    await trio.sleep(_RETRY_FIRST_S)
        finally:
            del self._wakeups[peer]

    async def _search(self) -> None:
        while True:
            await trio.sleep(_SEARCH_FIRST_S)
            self._search_wakeup, now_s = trio.Event(), trio.current_time()
            self._searches = {
                owner: self._searches.get(owner) or Backoff(_SEARCH_AGAIN_S, _SEARCH_MAX_S, 8)
                for owner in self._store.push_recipients()
            }
            searches = self._searches if self._claimed else {}
            due = (owner for owner, backoff in searches.items() if backoff.take(now_s))
            for owner in list(islice(due, _SEARCHES_PER_ROUND)):
                await self._search_for(owner)
            next_s = min((backoff.until_s for backoff in searches.values()), default=float("inf"))
            with trio.move_on_at(next_s):
                await self._search_wakeup.wait()

    async def _search_for(self, owner: bytes) -> None:
        async def offer_all(peer: PeerId) -> None:
            # Photos follow a message that has got through. Without one, a single peer is tried.
            has_path = peer == peers[0] and all(is_photo_size(mail.size) for mail in messages)
            for mail in messages:
                if is_photo_size(mail.size) and not has_path:
                    return
                is_pending = self._store.answer(owner, mail.id)[0] is MailStatus.HELD
                if not await self._offer(mail, peer, hops=1):
                    return
                has_path |= is_pending and self._store.answer(owner, mail.id)[0] is MailStatus.TAKEN

        messages = self._store.held(owner)
        peers = [peer for peer, author in self._claimed.items() if author != owner]
        peers.sort(key=lambda _peer: self._node.chains.draw(4))
        async with trio.open_nursery() as nursery:
            for peer in peers[:FORWARD_FANOUT]:
                nursery.start_soon(offer_all, peer)

    def _needs_push(self, deposit: Deposit, peer: PeerId) -> bool:
        """Return whether a peer has proved to be a recipient that will not fetch this message."""
        device = self._node.peer_identities.of(peer)
        # A received message is held only for the device that may replace its recipient.
        is_for_owner = deposit.copy_of and not deposit.is_received
        if device is None or (device == deposit.owner and not is_for_owner):
            return False
        return receives_for(self._node.chains, device, deposit.owner)

    async def _offer(self, mail: HeldMail, peer: PeerId, *, hops: int) -> bool:
        """Offer a message to a peer, and return False if the recipient is not to be found there."""
        deposit = self._store.deposit_of(mail)
        if deposit is None or not (deposit.hashes or self._needs_push(deposit, peer)):
            return True
        receipt_hash = deposit.hashes.receipt if deposit.hashes else hash_receipt(b"", b"")
        request = encode_forward(ForwardRequest(hops, receipt_hash, deposit.sealed))
        protocol = PHOTO_FORWARD_PROTOCOL if is_photo_size(mail.size) else FORWARD_PROTOCOL
        self._store.in_hand.add(mail.id)
        try:
            response = await ask(self._node.network, peer, protocol, request, ANSWER_MAX)
            if _is_result(response, deposit):
                await self._store.settle(mail, response)
            elif response != bytes([Status.NOT_NOW]):
                if self._node.peer_identities.of(peer) == mail.owner:
                    await self._store.settle(mail, UNREADABLE)
                return False
        except (LocalError, RemoteError) as error:
            log.debug("could not deliver held mail through %s: %s", peer, error)
            return False
        finally:
            self._store.in_hand.discard(mail.id)
        return True


def _is_result(response: bytes, deposit: Deposit) -> bool:
    if deposit.hashes is None:
        return len(response) == ANSWER_MAX and response[0] in (Status.TAKEN, Status.REFUSED)
    return len(response) > 1 and hash_receipt(response[1:], deposit.sealed) in deposit.hashes
