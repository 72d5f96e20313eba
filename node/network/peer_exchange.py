"""Peer exchange, in which peers share the addresses of nearby nodes, and address updates.

    request   the client's cell (u64, 0 for none) and its own addresses (none to stay unlisted)
    response  addresses of other nodes, at most EXCHANGE_TOLD_MAX

Both messages are length-prefixed and encoded by `passby.protocol.discovery_messages`.

A node shares only peers that are currently connected and that gave it their own addresses. Such an
address must have the IP from which its owner is connected, so that a peer cannot direct other nodes
to dial a third party. Nothing is signed, because the handshake verifies the peer id in an address.
A private address is shared only with peers in the same subnet.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Final

import trio

from passby.geo.cells import is_cell, resolution_of, topics_around
from passby.node.clock import Clock
from passby.node.network.interface import Network, PeerId, Stream, ip_of
from passby.node.network.known_peers import KnownPeers, PastNeighbours
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.rpc import Buckets, ask, read_framed
from passby.node.network.subnets import Address, ip_in, is_at_home, read_ip, subnet_of
from passby.protocol.codec import encode_uvarint
from passby.protocol.discovery_messages import (
    AddressNews,
    PeerRecord,
    PeersAsked,
    encode_address_news,
    encode_peers_asked,
    encode_peers_told,
    owner_in,
    parse_address_news,
    parse_peers_asked,
    parse_peers_told,
    peer_in,
    relay_in,
)
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import SigningKey
from passby.protocol.limits import (
    EXCHANGE_MAX,
    EXCHANGE_OWN_MAX,
    EXCHANGE_TOLD_MAX,
    NEWS_MAX,
    NEWS_MISSED_MAX,
    NEWS_RECORDS_MAX,
    TOPIC_RESOLUTION,
)

NEWS_AT_ONCE: Final = 8
"""Maximum number of address updates that are sent concurrently."""
EXCHANGE_ASKS_BURST: Final = 4
"""Burst size of the limit on peer exchange requests, which allows for several quick restarts."""
EXCHANGE_TAKEN_PER_HOUR: Final = 64
"""Maximum number of addresses accepted from one peer per hour through peer exchange."""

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
EXCHANGE_ASKS_PER_HOUR: Final = 12
"""Maximum number of peer exchange requests answered per peer per hour, twice the honest rate."""
EXCHANGE_PEERS_MAX: Final = 1024
"""Maximum number of peers for which peer exchange stores addresses and rate limits.

The oldest is evicted first.
"""

EXCHANGE_PROTOCOL: Final = "/passby/peers/1"
log = logging.getLogger("passby.net")


class PeerExchange:
    """Client and server of the peer exchange protocol.

    Args:
        network: the network. The stream handler is registered immediately.
        known: the address book in which received addresses are stored.
        cell: this node's topic cell.
        own: returns the addresses of this node that peers may share, or none to stay unlisted.
    """

    def __init__(
        self, network: Network, known: KnownPeers, cell: int, own: Callable[[], Sequence[str]]
    ) -> None:
        self._network = network
        self._known = known
        self._cell = cell
        self._around = frozenset(topics_around(cell))
        self._own = own
        self._willing: dict[PeerId, tuple[int, tuple[str, ...]]] = {}
        """The cell and addresses of each peer that has agreed to be shared."""
        self._asks = Buckets[PeerId](
            EXCHANGE_ASKS_PER_HOUR / 3600, EXCHANGE_ASKS_BURST, EXCHANGE_PEERS_MAX
        )
        self._takes = Buckets[PeerId](
            EXCHANGE_TAKEN_PER_HOUR / 3600, EXCHANGE_TAKEN_PER_HOUR, EXCHANGE_PEERS_MAX
        )
        network.handle(EXCHANGE_PROTOCOL, self._serve)

    # --- server ------------------------------------------------------------------------

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S):
            asked = parse_peers_asked(await read_framed(stream, EXCHANGE_MAX))
            cell = asked.cell if _is_topic(asked.cell) else 0
            self._note(stream.peer, cell, asked.own)
            allowed = self._asks.take(stream.peer, trio.current_time())
            told = self._told_to(stream.peer, cell) if allowed else []
            packed = encode_peers_told(told)
            await stream.send_all(encode_uvarint(len(packed)) + packed)

    def _note(self, peer: PeerId, cell: int, addresses: Sequence[str]) -> None:
        """Store the shareable addresses from a peer's request, replacing its earlier ones."""
        self._willing.pop(peer, None)
        seen = ip_of(self._network, peer)
        fair = tuple(
            text
            for text in addresses
            if peer_in(text) == peer and seen is not None and ip_in(text) == seen
        )[:EXCHANGE_OWN_MAX]
        if not fair:
            return
        while len(self._willing) >= EXCHANGE_PEERS_MAX:
            del self._willing[next(iter(self._willing))]
        self._willing[peer] = (cell, fair)
        self._known.tell(peer, fair, peer)

    def _told_to(self, asker: PeerId, cell: int) -> list[str]:
        """Return addresses of connected peers around `cell`, most recently announced first."""
        seen, here = ip_of(self._network, asker), self._network.peers()
        around = frozenset(topics_around(cell)) if cell else frozenset[int]()
        told: list[str] = []
        for peer, (where, addresses) in reversed(self._willing.items()):
            if peer != asker and peer in here and (where in around or not where or not cell):
                told.extend(text for text in addresses if may_hear(seen, text))
        return told[:EXCHANGE_TOLD_MAX]

    # --- client ------------------------------------------------------------------------

    async def ask(self, peer: PeerId) -> int:
        """Request addresses from a peer, store them, and return how many were accepted.

        Raises:
            RemoteError: the request failed or the response is malformed.
        """
        packed = encode_peers_asked(PeersAsked(self._cell, tuple(self._own())))
        framed = encode_uvarint(len(packed)) + packed
        answer = await ask(self._network, peer, EXCHANGE_PROTOCOL, framed, EXCHANGE_MAX)
        taken = 0
        for text in parse_peers_told(answer):
            found = peer_in(text)
            if found in (None, self._network.peer_id) or not may_hear(
                ip_of(self._network, peer), text
            ):
                continue
            if not self._takes.take(peer, trio.current_time()):
                break
            taken += self._known.tell(str(found), [text], peer)
        return taken


def may_hear(seen: Address | None, text: str) -> bool:
    """Return whether the multiaddr `text` may be exchanged with a peer at the IP `seen`.

    A public address always may. A private address is meaningful only within its own subnet, and a
    multiaddr that does not start with an IP address is never exchanged.
    """
    address = ip_in(text)
    if address is None:
        return False
    if not is_at_home(address):
        return True
    return seen is not None and subnet_of(seen) == subnet_of(address)


def _is_topic(cell: int) -> bool:
    return is_cell(cell) and resolution_of(cell) == TOPIC_RESOLUTION


# Address updates: peers exchange their current addresses, and those of each other's lost peers.
#
# The request and the response have the same length-prefixed format (`AddressNews`). A peer's own
# address is accepted only if it has the IP from which the peer is connected, or goes through a
# relay that this node already knows at that address.
#
# Signed peer records may be forwarded to the signer's former peers on request. An honest forwarder
# has seen the signer at that address, but two colluding nodes can name any address, as a single
# node can in peer exchange. Such an address is dialled with the usual backoff, and nothing is sent
# to it before the peer has proved its id.

NEWS_PROTOCOL: Final = "/passby/where/1"


@dataclass(slots=True)
class _NeighbourTold:
    """The last address update that was sent to a connected peer.

    Attributes:
        at_s: the trio time at which it was sent.
        again_s: the trio time at which to send another even if nothing has changed.
        missed: the lost peers whose addresses it requested.
    """

    at_s: float
    again_s: float
    missed: frozenset[PeerId]


class NewsExchange:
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
        self._signed: dict[str, PeerRecord] = {}
        self._told: dict[PeerId, _NeighbourTold] = {}
        self._telling: set[PeerId] = set()
        """Peers with an update in progress, or queued behind updates to slow peers."""
        self._missed_by: dict[PeerId, dict[PeerId, int]] = {}
        """Maps peer -> each of its lost peers -> timestamp of the last record forwarded."""
        self._at_once = trio.CapacityLimiter(NEWS_AT_ONCE)
        self._takes = Buckets[PeerId](NEWS_PER_HOUR / 3600, NEWS_BURST, NEWS_PEERS_MAX)
        network.handle(NEWS_PROTOCOL, self._serve)

    # --- scheduling --------------------------------------------------------------------

    def begin_anew(self) -> None:
        """Discard this node's signed records, and make an update due for every peer."""
        self._signed.clear()
        self._told.clear()

    def due(self, here: Collection[PeerId]) -> list[PeerId]:
        """Return the peers among the connected peers `here` that are due an address update."""
        for held in (self._told, self._missed_by):
            for gone in held.keys() - here:
                del held[gone]
        now_s, missed = trio.current_time(), frozenset(self.missed())
        return [
            peer for peer in here if peer not in self._telling and self._is_due(peer, missed, now_s)
        ]

    def _is_due(self, peer: PeerId, missed: frozenset[PeerId], now_s: float) -> bool:
        told = self._told.get(peer)
        if told is None or now_s >= told.again_s:
            return True
        has_news = bool(missed - told.missed or self._found_for(peer))
        return has_news and now_s >= told.at_s + NEWS_AGAIN_S

    def _found_for(self, peer: PeerId) -> list[PeerRecord]:
        """Return the records of a peer's lost peers that have not been sent to it yet."""
        missed, now_ms = self._missed_by.get(peer, {}), self._clock()
        return [
            record
            for one, told_ms in missed.items()
            for record in self._past.records_of(one, now_ms)
            if record.at_ms > told_ms
        ]

    # --- sending -----------------------------------------------------------------------

    async def tell(self, peer: PeerId) -> None:
        """Send an address update to a peer and process its response.

        Peer errors are logged and penalised, not raised.
        """
        self._telling.add(peer)
        try:
            async with self._at_once:
                await self._tell(peer)
        finally:
            self._telling.discard(peer)

    async def _tell(self, peer: PeerId) -> None:
        packed = encode_address_news(self._news_for(peer))
        framed = encode_uvarint(len(packed)) + packed
        try:
            answer = await ask(self._network, peer, NEWS_PROTOCOL, framed, NEWS_MAX)
            self._take(peer, parse_address_news(answer))
        except RemoteError as error:
            log.debug("%s does not hear where this node is: %s", peer, error)
            if error.code is Code.GONE and peer in self._told:
                self._told[peer].again_s = trio.current_time() + NEWS_AGAIN_S
            if error.penalty:
                self._network.penalise(peer, error.penalty)

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S):
            packed = await read_framed(stream, NEWS_MAX)
            answer = AddressNews()
            if self._takes.take(stream.peer, trio.current_time()):
                self._take(stream.peer, parse_address_news(packed))
                answer = self._news_for(stream.peer)
            packed = encode_address_news(answer)
            await stream.send_all(encode_uvarint(len(packed)) + packed)

    def _news_for(self, peer: PeerId) -> AddressNews:
        """Build the address update for a peer, and record it as sent."""
        seen, now_s, now_ms, key = (
            ip_of(self._network, peer),
            trio.current_time(),
            self._clock(),
            self._key(),
        )
        own = [text for text in self._own() if owner_in(text) and may_hear(seen, text)]
        own = own[:EXCHANGE_OWN_MAX]
        records = [] if key is None else self._sign(key, own, now_ms)
        found = self._found_for(peer)[: NEWS_RECORDS_MAX - len(records)]
        for record in found:
            self._missed_by[peer][record.peer] = record.at_ms
        records += [record for record in found if may_hear(seen, record.address)]
        missed = tuple(self.missed())[:NEWS_MISSED_MAX]
        self._told[peer] = _NeighbourTold(now_s, now_s + NEWS_EVERY_S, frozenset(missed))
        return AddressNews(str(seen or ""), tuple(own), tuple(records), missed)

    def _sign(self, key: SigningKey, own: Sequence[str], now_ms: int) -> list[PeerRecord]:
        """Return signed records for `own`, all with one timestamp at most NEWS_EVERY_S old."""
        at_ms = next((record.at_ms for record in self._signed.values()), now_ms)
        if not now_ms - NEWS_EVERY_S * 1000 < at_ms <= now_ms:
            self._signed.clear()
            at_ms = now_ms
        for text in own:
            if text not in self._signed:
                self._signed[text] = PeerRecord.issue(key, text, at_ms)
        return [self._signed[text] for text in own]

    # --- receiving ---------------------------------------------------------------------

    def _take(self, peer: PeerId, news: AddressNews) -> None:
        seen, now_ms, here = (
            ip_of(self._network, peer),
            self._clock(),
            self._network.connected_since(),
        )
        if peer not in here:
            return
        own = [text for text in news.own if owner_in(text) == peer and self._is_fair(text, seen)]
        signed = [one for one in news.records if one.peer == peer and one.address in own]
        self._past.says(peer, own, signed, now_ms)
        before = self._missed_by.get(peer, {})
        self._missed_by[peer] = {one: before.get(one, 0) for one in news.missed}
        away = [one for one in news.records if one.peer not in here and may_hear(seen, one.address)]
        if moved := self._past.hear(away, now_ms):
            self.on_moved(moved)
        if (seen_at := read_ip(news.seen_at)) is not None:
            self.on_seen(seen_at)

    def _is_fair(self, address: str, seen: Address | None) -> bool:
        """Return whether a peer connected from the IP `seen` may claim `address` as its own."""
        relay = relay_in(address)
        if relay is None:
            return seen is not None and ip_in(address) == seen
        through = owner_in(relay) or ""
        held = self._past.get(through)
        return (held is not None and relay in held.addresses) or (
            ip_of(self._network, through) == ip_in(relay)
        )
