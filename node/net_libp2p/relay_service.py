"""The relay role of circuit relay v2: granting reservations and forwarding circuits.

The relay's operator chooses which peers it serves. Circuits are limited in number, duration and
size.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Awaitable, Callable, Sequence
from itertools import islice
from typing import Final

import trio
from libp2p.crypto.keys import PrivateKey
from libp2p.peer.envelope import Envelope, make_unsigned
from libp2p.peer.id import ID
from libp2p.relay.circuit_v2.pb.circuit_pb2 import (
    CONNECTION_FAILED,
    NO_RESERVATION,
    OK,
    PERMISSION_DENIED,
    RESERVATION_REFUSED,
    RESOURCE_LIMIT_EXCEEDED,
    UNEXPECTED_MESSAGE,
    HopMessage,
    Reservation,
    Status,
    StopMessage,
    Voucher,
)
from libp2p.relay.circuit_v2.pb.circuit_pb2 import Limit as LimitMessage
from libp2p.relay.circuit_v2.pb.circuit_pb2 import PeerId as PeerMessage
from multiaddr import Multiaddr

from passby.node.net_libp2p import limits
from passby.node.net_libp2p.circuit import STOP, RelayStream, peer_in
from passby.node.network import _capacity
from passby.node.network.interface import PeerId, RelayUse, Stream
from passby.node.network.limited_streams import byte_limit_of
from passby.node.network.limits import ASK_WITHIN_S, STREAM_READ_MAX
from passby.node.network.token_bucket import Buckets
from passby.protocol.errors import RemoteError
from passby.protocol.limits import MULTIADDR_MAX

RELAY_CIRCUIT_BYTES: Final = 2**30
"""Maximum number of bytes relayed over one circuit in each direction.

Circuit relay v2 counts per direction (see "Reservation" in its specification). The limit is about
ten times the size of a neighbourhood's ledger.
"""
RELAY_PLACES_MAX: Final = 96
"""Maximum number of reservations that a relay grants: one for each inbound peer."""
RELAY_PLACE_S: Final = 3600
"""Lifetime of a relay reservation in seconds.

The client renews it halfway through. A reservation also ends when its connection closes.
"""
RELAY_CIRCUITS_MAX: Final = 128
"""Maximum number of circuits through one relay.

Each costs two streams and up to STREAM_READ_MAX bytes in transit.
"""
RELAY_CIRCUITS_PER_TARGET_MAX: Final = 24
"""Maximum number of circuits to one target.

They count towards the target's STREAMS_PER_PEER_MAX, which must leave room for other streams.
"""
RELAY_CIRCUIT_S: Final = 24 * 3600
"""Maximum lifetime of a circuit in seconds. A short limit would interrupt sync."""
RELAY_CALLS_PER_S: Final = 0.2
"""Maximum rate of CONNECT requests per second from one source. Each costs the target a stream."""
RELAY_CALLS_BURST: Final = 24
"""Burst size of the CONNECT rate limit, equal to the maximum number of circuits per target."""
RELAY_SOURCES_MAX: Final = 1024
"""Maximum number of sources in the CONNECT rate limiter. The oldest is evicted and reset.

Also bounds the number of relays about which a client remembers something.
"""
_ADDRESSES_MAX: Final = 8
"""Maximum number of addresses in a reservation, which must fit into RELAY_MESSAGE_MAX."""

_VOUCHER_DOMAIN: Final = "libp2p-relay-rsvp"
_VOUCHER_TYPE: Final = b"\x03\x02"

log = logging.getLogger("passby.net")


class RelayService:
    """Relays connections to the peers that hold a reservation on this node.

    The arguments are those of `Relay`.
    """

    def __init__(
        self,
        own_id: ID,
        open_stream: Callable[[PeerId, str], Awaitable[Stream]],
        connected_since: Callable[[PeerId], float | None],
        refuses: Callable[[PeerId], bool],
    ) -> None:
        self._own_id = own_id
        self._open_stream = open_stream
        self._connected_since = connected_since
        self._refuses = refuses
        self.key: PrivateKey | None = None
        """The transport key, which signs reservation vouchers. Without it, none are sent."""
        self.public_addresses: Callable[[PeerId], Sequence[str]] = lambda _peer: ()
        """Callback that returns the public, direct multiaddrs that a peer's reservation lists."""
        self.serves: Callable[[PeerId], bool] = lambda _peer: False
        """Callback that returns whether a peer may have a reservation on this node."""
        self._granted: dict[PeerId, tuple[float, float]] = {}
        """Reservations granted by this node: peer -> (connected since, expiry), in trio time."""
        self._connect_buckets = Buckets[PeerId](
            RELAY_CALLS_PER_S, RELAY_CALLS_BURST, RELAY_SOURCES_MAX
        )
        self._circuits: list[tuple[PeerId, PeerId]] = []
        """The (source, target) pair of each circuit that this node is relaying."""
        self._bytes_relayed = 0
        """Total bytes relayed in both directions since the node started."""
        self.capacity = _capacity.Capacity()

    def _places_max(self) -> int:
        return self.capacity.with_guests(RELAY_PLACES_MAX)

    async def hop(self, stream: Stream) -> None:
        """Handle a `hop` stream: a request for a reservation, or for a circuit to a target."""
        relay_stream = RelayStream(stream)
        request: HopMessage | None = None
        with trio.move_on_after(ASK_WITHIN_S):
            request = await relay_stream.message(HopMessage)
        if request is None:
            return
        if byte_limit_of(stream) is not None:
            # Nested circuits would end with the outer one, and use up its data limit.
            await _send_status(relay_stream, PERMISSION_DENIED)
        elif request.type == HopMessage.RESERVE:
            await self._reserve(relay_stream)
        elif request.type == HopMessage.CONNECT:
            await self._bridge(relay_stream, peer_in(request))
        else:
            await _send_status(relay_stream, UNEXPECTED_MESSAGE)

    async def _reserve(self, relay_stream: RelayStream) -> None:
        peer, now_s = relay_stream.stream.peer, trio.current_time()
        since_s = self._connected_since(peer)
        if since_s is None or not self.serves(peer):
            await _send_status(relay_stream, PERMISSION_DENIED)
            return
        for expired_peer in [
            holder for holder in self._granted if not self._has_reservation(holder)
        ]:
            del self._granted[expired_peer]
        if peer not in self._granted and len(self._granted) >= self._places_max():
            await _send_status(relay_stream, RESERVATION_REFUSED)
            return
        self._granted[peer] = (since_s, now_s + RELAY_PLACE_S)
        reservation = self._reservation(peer, int(time.time()) + RELAY_PLACE_S)
        await relay_stream.send(
            HopMessage(type=HopMessage.STATUS, status=OK, reservation=reservation, limit=_limit())
        )

    def _reservation(self, peer: PeerId, expire: int) -> Reservation:
        addresses = dict.fromkeys(
            f"{address}/p2p/{self._own_id}"
            for address in self.public_addresses(peer)
            if len(address) <= MULTIADDR_MAX
        )
        packed = [Multiaddr(address).to_bytes() for address in islice(addresses, _ADDRESSES_MAX)]
        reservation = Reservation(expire=expire, addrs=packed)
        if self.key is not None:
            voucher = Voucher(
                relay=self._own_id.to_bytes(),
                peer=ID.from_base58(peer).to_bytes(),
                expiration=expire,
            ).SerializeToString()
            signature = self.key.sign(make_unsigned(_VOUCHER_DOMAIN, _VOUCHER_TYPE, voucher))
            envelope = Envelope(self.key.get_public_key(), _VOUCHER_TYPE, voucher, signature)
            reservation.voucher = envelope.marshal_envelope()
        return reservation

    def use(self) -> RelayUse:
        """Return the peers that hold a relay reservation on this node, and the bytes relayed."""
        peers = tuple(peer for peer in self._granted if self._has_reservation(peer))
        return RelayUse(peers, self._places_max(), self._bytes_relayed)

    def joins(self, one: PeerId, other: PeerId) -> bool:
        """Return whether this node is relaying a circuit between two peers."""
        return (one, other) in self._circuits or (other, one) in self._circuits

    def _add_bytes_relayed(self, size: int) -> None:
        self._bytes_relayed += size

    def _has_reservation(self, peer: PeerId) -> bool:
        since_s, until_s = self._granted.get(peer, (0.0, 0.0))
        # A reservation ends with the connection on which it was granted.
        return trio.current_time() < until_s and self._connected_since(peer) == since_s

    async def _bridge(self, source_stream: RelayStream, target: PeerId | None) -> None:
        source = source_stream.stream.peer
        refusal = CONNECTION_FAILED if target is None else self._refusal_status(source, target)
        if target is None or refusal is not None:
            await _send_status(source_stream, refusal or CONNECTION_FAILED)
            return
        pair = (source, target)
        self._circuits.append(pair)
        try:
            target_stream = await self._call(source, target)
            if target_stream is None:
                await _send_status(source_stream, CONNECTION_FAILED)
                return
            try:
                await _send_status(source_stream, OK, _limit())
                await _copy_both_ways(source_stream, target_stream, self._add_bytes_relayed)
            finally:
                with trio.CancelScope(shield=True):
                    await target_stream.stream.reset()
                    await source_stream.stream.reset()
        finally:
            self._circuits.remove(pair)

    def _refusal_status(self, source: PeerId, target: PeerId) -> Status.ValueType | None:
        if not self._has_reservation(target):
            return NO_RESERVATION
        if self._refuses(target) or self._refuses(source) or source == target:
            return PERMISSION_DENIED
        source_count = sum(circuit_source == source for circuit_source, _ in self._circuits)
        target_count = sum(circuit_target == target for _, circuit_target in self._circuits)
        if (
            len(self._circuits) >= self.capacity.for_neighbours(RELAY_CIRCUITS_MAX)
            or source_count >= limits.RELAY_CIRCUITS_PER_SOURCE_MAX
            or target_count >= RELAY_CIRCUITS_PER_TARGET_MAX
            or not self._connect_buckets.take(source, trio.current_time())
        ):
            return RESOURCE_LIMIT_EXCEEDED
        return None

    async def _call(self, source: PeerId, target: PeerId) -> RelayStream | None:
        """Ask `target` to accept a relay circuit from `source`.

        Returns the stream of the circuit relay `stop` protocol, or None on failure.
        """
        stream: Stream | None = None
        status = 0
        with trio.move_on_after(ASK_WITHIN_S):
            try:
                stream = await self._open_stream(target, STOP)
                target_stream = RelayStream(stream)
                peer = PeerMessage(id=ID.from_base58(source).to_bytes())
                await target_stream.send(
                    StopMessage(type=StopMessage.CONNECT, peer=peer, limit=_limit())
                )
                status = (await target_stream.message(StopMessage)).status
            except RemoteError as error:
                log.debug("relaying to %s: %s", target, error)
            else:
                if status == OK:
                    return target_stream
        if stream is not None:
            with trio.CancelScope(shield=True):
                await stream.reset()
        return None


def _limit() -> LimitMessage:
    return LimitMessage(duration=RELAY_CIRCUIT_S, data=RELAY_CIRCUIT_BYTES)


async def _send_status(
    relay_stream: RelayStream, status: Status.ValueType, limit: LimitMessage | None = None
) -> None:
    await relay_stream.send(HopMessage(type=HopMessage.STATUS, status=status, limit=limit))


async def _copy_both_ways(
    source_stream: RelayStream, target_stream: RelayStream, on_relayed: Callable[[int], None]
) -> None:
    """Copy bytes both ways until a stream ends or the circuit's time or data limit is hit."""

    async def copy(source: RelayStream, sink: RelayStream, scope: trio.CancelScope) -> None:
        remaining = RELAY_CIRCUIT_BYTES
        try:
            while data := await source.read(STREAM_READ_MAX):
                remaining -= len(data)
                if remaining < 0:
                    break
                await sink.stream.send_all(data)
                on_relayed(len(data))
        except RemoteError as error:
            log.debug("a circuit ends: %s", error)
        scope.cancel()

    with trio.move_on_after(RELAY_CIRCUIT_S):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(copy, source_stream, target_stream, nursery.cancel_scope)
            nursery.start_soon(copy, target_stream, source_stream, nursery.cancel_scope)
