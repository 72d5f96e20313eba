"""Sends encrypted messages through neighbours to a recipient who is not connected.

Listings and trades travel from peer to peer, so two people can agree on a trade without ever being
connected. Their messages follow the same connections, through at most two other nodes. Forwarding
dials nobody and stores nothing: the recipient's receipt returns along the open streams.

The last hop also uses this protocol. On `/passby/talk/1`, the recipient would hold the forwarder
responsible for a message that it could not check.

An attachment is 50 times as large as other messages, so nodes do not search for its recipient. It
follows the path that its chat message has found.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from typing import Final, NamedTuple

import trio

from passby.node.messages.retention_limits import TALK_WAITING_MAX
from passby.node.network.backoff import Backoffs
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.rpc import ask, read_framed
from passby.node.network.token_bucket import Buckets
from passby.protocol import _chat_photos, _hold_requests, _prekeys, _refusal_proof
from passby.protocol.direct_messages import (
    RECEIPT_BYTES,
    Message,
    MessageKind,
    Status,
    encode_status,
)
from passby.protocol.errors import Code, RemoteError
from passby.protocol.forwarded_messages import (
    FORWARD_HOPS_MAX,
    FORWARD_REQUEST_MAX,
    ForwardRequest,
    encode_forward,
    hash_receipt,
    parse_forward,
    parse_forward_response,
)
from passby.protocol.sealed_box import KEY_ID_BYTES

FORWARD_PROTOCOL: Final = "/passby/forward/1"
FORWARD_FANOUT: Final = 8
"""Maximum number of peers to which a node sends one request. Further peers are left to a retry."""
FORWARD_PEER_BURST: Final = 32
"""Number of requests that a node sends on for one peer in a burst."""
FORWARD_PEER_PER_S: Final = 0.5
_TOTAL_BURST: Final = 128
_TOTAL_PER_S: Final = 4
"""Sustained requests sent on for all peers together. At most 17 kB/s of the uplink."""
_PHOTOS_BURST: Final = 16
_PHOTOS_PER_S: Final = 0.1
"""Sustained attachments sent on for all peers together. At most another 22 kB/s of the uplink."""
_TARGET_BURST: Final = 32
_TARGET_PER_S: Final = 1
"""Sustained requests sent on to one peer.

With the burst, this stays below STREAMS_PER_PEER_MAX for ASK_WITHIN_S. A peer penalises a node that
opens more streams, even on behalf of other peers.
"""
_RECEIVE_BURST: Final = 64
_RECEIVE_PER_S: Final = 1
"""Sustained messages accepted from one forwarder: twice what one sender can make it forward."""
_PEERS_METERED_MAX: Final = 1024
_ROUTES_MAX: Final = 256
_HOP_S: Final = 4
"""Seconds that a forwarder waits per remaining hop. All hops must fit into ASK_WITHIN_S."""
_HEAD_START_S: Final = 1.5
"""Seconds that a forwarder waits for the likely peers before it also asks the next ones."""
_SEARCH_FIRST_S: Final = 2
_SEARCH_MAX_S: Final = 600
"""Maximum seconds between two-hop attempts for one recipient. Each costs about 72 requests."""

log = logging.getLogger(__name__)


class _Outcome(NamedTuple):
    status: Status
    receipt: bytes = b""
    peer: PeerId | None = None
    """The peer that returned the receipt, or None if the outcome is not verified."""


def _outcome_of(
    response: bytes, peer: PeerId, request: ForwardRequest, refusal: bytes | None
) -> _Outcome:
    """Evaluate a peer's response. Raises `RemoteError` if it is malformed or has a false proof."""
    if len(response) == 1 + RECEIPT_BYTES and response[0] == Status.REFUSED:
        proof = response[1:]
        if proof == refusal:
            return _Outcome(Status.REFUSED, proof, peer)
        if refusal is not None:
            raise RemoteError(Code.BAD_FIELD, "a refusal without the recipient's proof")
        if hash_receipt(proof, request.envelope) != request.receipt_hash:
            return _Outcome(Status.REFUSED, proof)  # the author will verify it
    status, receipt = parse_forward_response(response, request)
    return _Outcome(status, receipt, peer if receipt else None)


def _better(first: _Outcome, second: _Outcome) -> _Outcome:
    """Prefer a verified outcome, then an unverified refusal, and then a deferral."""
    if first.peer is not None:
        return first
    return second if second.peer is not None or second.status > first.status else first


class Forwarder:
    """Client and server of the forwarding protocol.

    Args:
        network: the network. The stream handler is registered immediately.
        box_key: this device's public box key.
        key_of: returns a device's public box key, or None if it is not known.
        receive: validates and stores an envelope, and returns the status and the receipt.
        draw: returns the given number of random bytes.
    """

    def __init__(
        self,
        network: Network,
        box_key: bytes,
        key_of: Callable[[bytes], bytes | None],
        receive: Callable[[bytes], Awaitable[tuple[Status, bytes]]],
        draw: Callable[[int], bytes],
        *,
        _former_keys: Iterable[bytes] = (),
    ) -> None:
        self._former_key_ids = tuple(key[:KEY_ID_BYTES] for key in _former_keys)
        self._network = network
        self._own_key_id = box_key[:KEY_ID_BYTES]
        self._key_of = key_of
        self._receive = receive
        self._random_bytes = draw
        self._authors: dict[PeerId, bytes] = {}
        """The unverified device key that each connected peer claims."""
        self._key_ids: dict[PeerId, bytes] = {}
        self._routes: dict[bytes, PeerId] = {}
        """The peer through which each key ID was last reached. It saves a search."""
        self._searches = Backoffs[bytes](_SEARCH_FIRST_S, _SEARCH_MAX_S, TALK_WAITING_MAX)
        self._deferrals = Backoffs[bytes](_SEARCH_FIRST_S, _SEARCH_MAX_S, TALK_WAITING_MAX)
        """The backoff of each deferred message by ID, so that it does not hold up the others."""
        self._peer_limits = Buckets[PeerId](
            FORWARD_PEER_PER_S, FORWARD_PEER_BURST, _PEERS_METERED_MAX
        )
        self._total_limit = Buckets[None](_TOTAL_PER_S, _TOTAL_BURST, 1)
        self._photo_limit = Buckets[None](_PHOTOS_PER_S, _PHOTOS_BURST, 1)
        self._target_limits = Buckets[PeerId](_TARGET_PER_S, _TARGET_BURST, _PEERS_METERED_MAX)
        self._receive_limits = Buckets[PeerId](_RECEIVE_PER_S, _RECEIVE_BURST, _PEERS_METERED_MAX)
        network.handle(FORWARD_PROTOCOL, self._serve)
        network.handle(
            _chat_photos.PHOTO_FORWARD_PROTOCOL,
            partial(self._serve, request_max=FORWARD_REQUEST_MAX + _chat_photos.EXTRA_BYTES),
        )

    def introduced(self, peer: PeerId, author: bytes | None) -> None:
        """Record the device key that a peer claims, or None if the peer has disconnected."""
        self._authors.pop(peer, None)
        self._key_ids.pop(peer, None)
        if author is not None:
            self._authors[peer] = author

    def reset_backoff(self, recipient: bytes) -> None:
        """Allow the next attempt for `recipient` to use all hops."""
        self._searches.reset(recipient)
        self._deferrals.clear()

    async def send(
        self, message: Message, box_key: bytes, *, _prekey: bytes | None = None
    ) -> Status:
        """Try once to deliver one of this device's messages through the connected peers.

        Returns:
            The recipient's verified TAKEN or REFUSED, NOT_NOW if a node on the way or the recipient
            has deferred the message, or NOT_MINE if no path to the recipient was found.
        """
        recipient = message.to
        try:
            framed = _prekeys.seal_envelope(message, box_key, _prekey, self._random_bytes)
        except RemoteError:  # the recipient has published an invalid key
            return Status.NOT_MINE
        envelope = _hold_requests.unframed(framed)
        refusal = _refusal_proof.refusal_proof(message.receipt, message.raw)
        request = ForwardRequest(
            FORWARD_HOPS_MAX, hash_receipt(message.receipt, envelope), envelope
        )
        if message.kind is MessageKind.PHOTO:
            return (await self._send_photo(recipient, request, refusal)).status
        peers = [
            peer for peer in self._network.connected_since() if self._authors.get(peer) != recipient
        ]
        route = self._routes.pop(box_key[:KEY_ID_BYTES], None)
        outcome = await self._ask_all([peer for peer in peers if peer == route], request, refusal)
        if outcome.peer is None:
            outcome = await self._ask_all(self._sample(peers), request._replace(hops=1), refusal)
        if outcome.peer is None and not self._deferrals.is_over(message.id, trio.current_time()):
            return Status.NOT_NOW
        if outcome.peer is None and self._searches.is_over(recipient, trio.current_time()):
            self._searches.extend(recipient, trio.current_time())
            outcome = await self._ask_all(self._sample(peers), request, refusal)
            if outcome.status is Status.NOT_NOW:
                self._deferrals.extend(message.id, trio.current_time())
                self._searches.reset(recipient)
        if outcome.peer is not None:
            self._searches.reset(recipient)
        return outcome.status

    async def _send_photo(
        self, recipient: bytes, request: ForwardRequest, refusal: bytes
    ) -> _Outcome:
        """Send an attachment to its recipient if it is connected, or else along the known path."""
        peers = list(self._network.connected_since())
        claimants = [peer for peer in peers if self._authors.get(peer) == recipient]
        outcome = await self._ask_all(self._sample(claimants), request._replace(hops=0), refusal)
        if outcome.peer is not None:
            return outcome
        route = self._routes.pop(request.envelope[:KEY_ID_BYTES], None)
        path = peers if len(peers) == 1 else [peer for peer in peers if peer == route]
        others = [peer for peer in path if peer not in claimants]
        return _better(outcome, await self._ask_all(others, request, refusal))

    async def _serve(self, stream: Stream, request_max: int = FORWARD_REQUEST_MAX) -> None:
        with trio.move_on_after(ASK_WITHIN_S):
            request = parse_forward(await read_framed(stream, request_max))
            is_inherited = not request.hops and request.envelope.startswith(self._former_key_ids)
            if is_inherited or request.envelope.startswith(self._own_key_id):
                outcome = await self._accept(request.envelope, stream.peer)
            else:
                outcome = await self._forward(request, stream.peer)
            await stream.send_all(encode_status(outcome.status, outcome.receipt))

    async def _accept(self, envelope: bytes, forwarder: PeerId) -> _Outcome:
        if not self._receive_limits.take(forwarder, trio.current_time()):
            return _Outcome(Status.NOT_NOW)
        try:
            return _Outcome(*await self._receive(envelope))
        except RemoteError as error:
            # No penalty, or anyone could get a forwarder banned.
            log.debug("%s has forwarded an invalid message: %s", forwarder, error)
            return _Outcome(Status.NOT_MINE)

    async def _forward(self, request: ForwardRequest, requester: PeerId) -> _Outcome:
        if not request.hops:
            return _Outcome(Status.NOT_MINE)
        outcome = _Outcome(Status.NOT_MINE)

        async def ask_group(peers: list[PeerId], hops: int, has_failed: trio.Event) -> None:
            nonlocal outcome
            result = await self._send_on(peers, request._replace(hops=hops), requester)
            outcome = _better(outcome, result)
            if outcome.peer is not None:
                nursery.cancel_scope.cancel()
            has_failed.set()

        with trio.move_on_after(request.hops * _HOP_S):
            async with trio.open_nursery() as nursery:
                for peers, hops in self._next_hops(request, requester):
                    has_failed = trio.Event()
                    nursery.start_soon(ask_group, peers, hops, has_failed)
                    with trio.move_on_after(_HEAD_START_S):
                        await has_failed.wait()
        return outcome

    def _next_hops(
        self, request: ForwardRequest, requester: PeerId
    ) -> list[tuple[list[PeerId], int]]:
        """Return the groups of peers to ask, the most likely first, and the hops left for each.

        A peer can falsely claim to be the recipient, and can plant a route with an envelope of its
        own. Neither may therefore exclude the other peers.
        """
        key_id = request.envelope[:KEY_ID_BYTES]
        others = [peer for peer in self._authors if peer != requester]
        claimants = [peer for peer in others if self._key_id(peer) == key_id]
        groups = [(self._sample(claimants), 0)]
        if request.hops > 1:
            route = self._routes.pop(key_id, None)
            others = [peer for peer in others if peer not in claimants]
            groups.append(([peer for peer in others if peer == route], request.hops - 1))
            if not _chat_photos.is_photo_size(len(request.envelope)):
                unknown = [peer for peer in others if peer != route]
                groups.append((self._sample(unknown), request.hops - 1))
        return [(peers, hops) for peers, hops in groups if peers]

    async def _send_on(
        self, peers: list[PeerId], request: ForwardRequest, requester: PeerId
    ) -> _Outcome:
        """Send another node's request to peers, as far as the rate limits allow."""
        now_s, count = trio.current_time(), len(peers)
        is_photo = _chat_photos.is_photo_size(len(request.envelope))
        if (
            self._peer_limits.take(requester, now_s, count)
            and (self._photo_limit if is_photo else self._total_limit).take(None, now_s, count)
            and (allowed := [peer for peer in peers if self._target_limits.take(peer, now_s)])
        ):
            return await self._ask_all(allowed, request)
        # Only a node that is connected to the recipient knows that there is a path.
        return _Outcome(Status.NOT_MINE if request.hops else Status.NOT_NOW)

    def _key_id(self, peer: PeerId) -> bytes | None:
        if peer not in self._key_ids and (key := self._key_of(self._authors[peer])) is not None:
            self._key_ids[peer] = key[:KEY_ID_BYTES]
        return self._key_ids.get(peer)

    def _sample(self, peers: list[PeerId]) -> list[PeerId]:
        if len(peers) <= FORWARD_FANOUT:
            return peers
        return sorted(peers, key=lambda _peer: self._random_bytes(4))[:FORWARD_FANOUT]

    async def _ask_all(
        self, peers: Iterable[PeerId], request: ForwardRequest, refusal: bytes | None = None
    ) -> _Outcome:
        """Send a request to peers concurrently, and return as soon as one has a valid proof.

        `refusal` is the proof of a refusal, which only the message's author knows.
        """
        outcome, framed = _Outcome(Status.NOT_MINE), encode_forward(request)
        is_photo = _chat_photos.is_photo_size(len(request.envelope))
        protocol = _chat_photos.PHOTO_FORWARD_PROTOCOL if is_photo else FORWARD_PROTOCOL

        async def ask_peer(peer: PeerId) -> None:
            nonlocal outcome
            try:
                response = await ask(self._network, peer, protocol, framed, 1 + RECEIPT_BYTES)
                result = _outcome_of(response, peer, request, refusal)
            except RemoteError as error:
                # No penalty: the requester may have sent a false receipt hash.
                log.debug("%s did not forward a message: %s", peer, error)
                return
            outcome = _better(outcome, result)
            if outcome.peer is not None:
                nursery.cancel_scope.cancel()

        async with trio.open_nursery() as nursery:
            for peer in peers:
                nursery.start_soon(ask_peer, peer)
        if outcome.peer is not None:
            self._routes[request.envelope[:KEY_ID_BYTES]] = outcome.peer
            if len(self._routes) > _ROUTES_MAX:
                del self._routes[next(iter(self._routes))]
        return outcome
