"""Address updates, in which a node tells its peers that its addresses have changed."""

from __future__ import annotations

import logging
import math
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Final

import trio

from passby.node.clock import Clock
from passby.node.network.interface import Network, PeerId, Stream, ip_of
from passby.node.network.known_peers import PastNeighbours
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.peer_exchange import may_share_address
from passby.node.network.rpc import ask, read_framed
from passby.node.network.subnets import Address, ip_in, read_ip
from passby.node.network.token_bucket import Buckets
from passby.protocol.codec import encode_uvarint
from passby.protocol.discovery_messages import (
    AddressUpdate,
    PeerRecord,
    encode_address_news,
    owner_in,
    parse_address_news,
    relay_in,
)
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import SigningKey
from passby.protocol.limits import (
    EXCHANGE_OWN_MAX,
    NEWS_MAX,
    NEWS_MISSED_MAX,
    NEWS_RECORDS_MAX,
)

log = logging.getLogger(__name__)


NEWS_AT_ONCE: Final = 8
"""Maximum number of address updates that are sent concurrently."""

NEWS_EVERY_S: Final = 24 * 3600
"""Seconds between address updates to a peer when nothing has changed, to keep records fresh."""
NEWS_AGAIN_S: Final = 30
"""Minimum seconds between address updates to one peer, unless this node's address has changed."""
NEWS_PER_HOUR: Final = 120
"""Maximum number of address updates accepted from one peer per hour.

An honest peer sends at most one every NEWS_AGAIN_S.
"""
NEWS_BURST: Final = 20
"""Burst size of the limit on address updates, which allows for many restarts during setup."""
NEWS_PEERS_MAX: Final = 1024
"""Maximum number of peers in the address update rate limiter. The oldest is evicted and reset."""


# Address updates: peers exchange their current addresses, and those of each other's lost peers.
#
# The request and the response have the same length-prefixed format (`AddressUpdate`). A peer's own
# address is accepted only if it has the IP from which the peer is connected, or goes through a
# relay that this node already knows at that address.
#
# Signed peer records may be forwarded to the signer's former peers on request. An honest forwarder
# has seen the signer at that address, but two colluding nodes can name any address, as a single
# node can in peer exchange. Such an address is dialled with the usual backoff, and nothing is sent
# to it before the peer has proved its id.

NEWS_PROTOCOL: Final = "/passby/where/1"


@dataclass(slots=True)
class _SentUpdate:
    """The last address update that was sent to a connected peer.

    Attributes:
        at_s: the trio time at which it was sent.
        again_s: the trio time at which to send another even if nothing has changed.
        missed: the lost peers whose addresses it requested.
    """

    at_s: float
    again_s: float
    missed: frozenset[PeerId]


class AddressUpdates:
    """Client and server of the address update protocol, which helps peers find each other again.

    Args:
        network: the network. The stream handler is registered immediately.
        past: the store of past peers, in which received addresses are recorded.
        own: returns this node's dialable addresses, best first.
        key: returns the transport key for signing, or None if addresses must not be forwarded.
        clock: wall-clock time, for dating peer records.
    """

    def __init__(
        self,
        network: Network,
        past: PastNeighbours,
        own: Callable[[], Sequence[str]],
        key: Callable[[], SigningKey | None],
        clock: Clock,
    ) -> None:
        self._network = network
        self._past = past
        self._own = own
        self._key = key
        self._clock = clock
        self.missed: Callable[[], Sequence[PeerId]] = tuple
        """Callback that returns the lost peers that this node wants to find again."""
        self.on_moved: Callable[[Collection[PeerId]], None] = lambda _peers: None
        """Called with the disconnected past peers for which a newer address has arrived."""
        self.on_seen: Callable[[Address], None] = lambda _address: None
        """Called with the IP address at which a peer observes this node."""
        self._on_exchanged: Callable[[], None] = lambda: None
        """Called after each exchange with a peer, which changes when the next updates are due."""
        self._own_records: dict[str, PeerRecord] = {}
        self._last_sent: dict[PeerId, _SentUpdate] = {}
        self._sending_to: set[PeerId] = set()
        """Peers with an update in progress, or queued behind updates to slow peers."""
        self._missed_by: dict[PeerId, dict[PeerId, int]] = {}
        """Maps peer -> each of its lost peers -> timestamp of the last record forwarded."""
        self._send_limiter = trio.CapacityLimiter(NEWS_AT_ONCE)
        self._accept_buckets = Buckets[PeerId](NEWS_PER_HOUR / 3600, NEWS_BURST, NEWS_PEERS_MAX)
        network.handle(NEWS_PROTOCOL, self._serve)

    # --- scheduling --------------------------------------------------------------------

    def begin_anew(self) -> None:
        """Discard this node's signed address records, and make an update due for every peer."""
        self._own_records.clear()
        self._last_sent.clear()

    def due(self, here: Collection[PeerId]) -> list[PeerId]:
        """Return the peers among the connected peers `here` that are due an address update."""
        for table in (self._last_sent, self._missed_by):
            for disconnected in table.keys() - here:
                del table[disconnected]
        now_s, missed = trio.current_time(), frozenset(self.missed())
        return [peer for peer in here if now_s >= self._due_s(peer, missed)]

    def _next_due_s(self) -> float:
        """Return the trio time of the next update to a peer that has already received one."""
        missed = frozenset(self.missed())
        return min((self._due_s(peer, missed) for peer in self._last_sent), default=math.inf)

    def _due_s(self, peer: PeerId, missed: frozenset[PeerId]) -> float:
        if peer in self._sending_to:
            return math.inf
        if (last_update := self._last_sent.get(peer)) is None:
            return -math.inf
        if missed - last_update.missed or self._unsent_records_for(peer):
            return min(last_update.again_s, last_update.at_s + NEWS_AGAIN_S)
        return last_update.again_s

    def _unsent_records_for(self, peer: PeerId) -> list[PeerRecord]:
        """Return the unsent signed address records of peers that `peer` has lost contact with."""
        missed, now_ms = self._missed_by.get(peer, {}), self._clock()
        return [
            record
            for lost_peer, sent_ms in missed.items()
            for record in self._past.records_of(lost_peer, now_ms)
            if record.at_ms > sent_ms
        ]

    # --- sending -----------------------------------------------------------------------

    async def tell(self, peer: PeerId) -> None:
        """Send an address update to a peer and process its response.

        Peer errors are logged and penalised, not raised.
        """
        self._sending_to.add(peer)
        try:
            async with self._send_limiter:
                await self._send_update(peer)
        finally:
            self._sending_to.discard(peer)
            self._on_exchanged()

    async def _send_update(self, peer: PeerId) -> None:
        packed = encode_address_news(self._build_update(peer))
        framed = encode_uvarint(len(packed)) + packed
        try:
            response = await ask(self._network, peer, NEWS_PROTOCOL, framed, NEWS_MAX)
            self._apply_update(peer, parse_address_news(response))
        except RemoteError as error:
            log.debug("could not send this node's addresses to %s: %s", peer, error)
            if error.code is Code.GONE and peer in self._last_sent:
                self._last_sent[peer].again_s = trio.current_time() + NEWS_AGAIN_S
            if error.penalty:
                self._network.penalise(peer, error.penalty)

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S):
            packed = await read_framed(stream, NEWS_MAX)
            response = AddressUpdate()
            if self._accept_buckets.take(stream.peer, trio.current_time()):
                self._apply_update(stream.peer, parse_address_news(packed))
                response = self._build_update(stream.peer)
                self._on_exchanged()
            packed = encode_address_news(response)
            await stream.send_all(encode_uvarint(len(packed)) + packed)

    def _build_update(self, peer: PeerId) -> AddressUpdate:
        """Build the address update for a peer, and record it as sent."""
        peer_ip, now_s, now_ms, key = (
            ip_of(self._network, peer),
            trio.current_time(),
            self._clock(),
            self._key(),
        )
        own_addresses = [
            address
            for address in self._own()
            if owner_in(address) and may_share_address(peer_ip, address)
        ]
        own_addresses = own_addresses[:EXCHANGE_OWN_MAX]
        records = [] if key is None else self._sign(key, own_addresses, now_ms)
        forwarded = self._unsent_records_for(peer)[: NEWS_RECORDS_MAX - len(records)]
        for record in forwarded:
            self._missed_by[peer][record.peer] = record.at_ms
        records += [record for record in forwarded if may_share_address(peer_ip, record.address)]
        missed = tuple(self.missed())[:NEWS_MISSED_MAX]
        self._last_sent[peer] = _SentUpdate(now_s, now_s + NEWS_EVERY_S, frozenset(missed))
        return AddressUpdate(str(peer_ip or ""), tuple(own_addresses), tuple(records), missed)

    def _sign(self, key: SigningKey, addresses: Sequence[str], now_ms: int) -> list[PeerRecord]:
        """Return a signed peer record per address, with one timestamp at most NEWS_EVERY_S old."""
        at_ms = next((record.at_ms for record in self._own_records.values()), now_ms)
        if not now_ms - NEWS_EVERY_S * 1000 < at_ms <= now_ms:
            self._own_records.clear()
            at_ms = now_ms
        for address in addresses:
            if address not in self._own_records:
                self._own_records[address] = PeerRecord.issue(key, address, at_ms)
        return [self._own_records[address] for address in addresses]

    # --- receiving ---------------------------------------------------------------------

    def _apply_update(self, peer: PeerId, news: AddressUpdate) -> None:
        peer_ip, now_ms, connected = (
            ip_of(self._network, peer),
            self._clock(),
            self._network.connected_since(),
        )
        if peer not in connected:
            return
        claimed = [
            address
            for address in news.own
            if owner_in(address) == peer and self._may_claim(address, peer_ip)
        ]
        signed = [
            record for record in news.records if record.peer == peer and record.address in claimed
        ]
        self._past.says(peer, claimed, signed, now_ms)
        previous = self._missed_by.get(peer, {})
        self._missed_by[peer] = {lost_peer: previous.get(lost_peer, 0) for lost_peer in news.missed}
        forwarded = [
            record
            for record in news.records
            if record.peer not in connected and may_share_address(peer_ip, record.address)
        ]
        if moved := self._past.hear(forwarded, now_ms):
            self.on_moved(moved)
        if (observed_ip := read_ip(news.seen_at)) is not None:
            self.on_seen(observed_ip)

    def _may_claim(self, address: str, peer_ip: Address | None) -> bool:
        """Return whether a peer connected from `peer_ip` may claim `address` as its own."""
        relay = relay_in(address)
        if relay is None:
            return peer_ip is not None and ip_in(address) == peer_ip
        relay_peer = owner_in(relay) or ""
        known_relay = self._past.get(relay_peer)
        return (known_relay is not None and relay in known_relay.addresses) or (
            ip_of(self._network, relay_peer) == ip_in(relay)
        )
