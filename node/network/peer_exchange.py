"""Peer exchange: neighbours of a cell tell each other where others of it are.

    asker     cell u64, 0 for none; its own addresses, none if nobody is to be told of it
    answerer  addresses of others, at most EXCHANGE_TOLD_MAX

The bytes are `protocol.whereabouts`'s, behind their length. A node tells
only of peers that are connected with it now and have given their own address for that. Such an
address counts only with the IP that its owner is connected from: nobody can have strangers dial
somebody else. Nothing is signed, since the id in an address is proven by who answers there. An
address on a home network is told only to peers there.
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
"""Neighbours told at a time."""
EXCHANGE_ASKS_BURST: Final = 4
"""At once: a node that is started several times in a row still gets an answer."""
EXCHANGE_TAKEN_PER_HOUR: Final = 64
"""Addresses taken of one neighbour."""

NEWS_EVERY_S: Final = 24 * 3600
"""How often a neighbour hears where this node is if nothing has changed: the word stays fresh."""
NEWS_AGAIN_S: Final = 30
"""Between two messages about addresses to one neighbour, but for news of an own change."""
NEWS_PER_HOUR: Final = 120
"""Such messages taken of one peer; an honest one sends one every NEWS_AGAIN_S at most."""
NEWS_BURST: Final = 20
"""Of those, at once: a node that is started again and again while it is set up."""
NEWS_PEERS_MAX: Final = 1024
"""Peers whose messages are counted; the oldest goes first, and starts afresh."""
EXCHANGE_ASKS_PER_HOUR: Final = 12
"""Answers that a neighbour gets; twice what an honest one asks for."""
EXCHANGE_PEERS_MAX: Final = 1024
"""Neighbours of whom it is remembered what they asked and gave; the oldest goes first."""

EXCHANGE_PROTOCOL: Final = "/passby/peers/1"
log = logging.getLogger("passby.net")


class PeerExchange:
    """Answers neighbours, and asks them.

    Args:
        network: carries the streams; its handler is set at once.
        known: keeps what is told.
        cell: the own topic cell.
        own: gives the addresses of this node that neighbours may tell others; none if they may not.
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
        """Who may be told of: its cell, and its addresses."""
        self._asks = Buckets[PeerId](
            EXCHANGE_ASKS_PER_HOUR / 3600, EXCHANGE_ASKS_BURST, EXCHANGE_PEERS_MAX
        )
        self._takes = Buckets[PeerId](
            EXCHANGE_TAKEN_PER_HOUR / 3600, EXCHANGE_TAKEN_PER_HOUR, EXCHANGE_PEERS_MAX
        )
        network.handle(EXCHANGE_PROTOCOL, self._serve)

    # --- answering ---------------------------------------------------------------------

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
        """Remember of a peer what may be told of it; the newest word counts."""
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
        """Return addresses of others around the asker's cell, the newest word first."""
        seen, here = ip_of(self._network, asker), self._network.peers()
        around = frozenset(topics_around(cell)) if cell else frozenset[int]()
        told: list[str] = []
        for peer, (where, addresses) in reversed(self._willing.items()):
            if peer != asker and peer in here and (where in around or not where or not cell):
                told.extend(text for text in addresses if may_hear(seen, text))
        return told[:EXCHANGE_TOLD_MAX]

    # --- asking ------------------------------------------------------------------------

    async def ask(self, peer: PeerId) -> int:
        """Ask a neighbour whom it knows; return how many addresses were taken."""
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
    """Tell whether a peer that was seen at `seen` may be told an address.

    One on a home network means something only in the same subnet.
    """
    address = ip_in(text)
    if address is None:
        return False
    if not is_at_home(address):
        return True
    return seen is not None and subnet_of(seen) == subnet_of(address)


def _is_topic(cell: int) -> bool:
    return is_cell(cell) and resolution_of(cell) == TOPIC_RESOLUTION


# Neighbours tell each other where they are now, and where those are whom the other misses.
#
# One question and one answer of the same form, `protocol.whereabouts`'s, behind their length. What
# a neighbour says of itself counts only with the IP that it is connected from, or through a relay
# that is known here at that address. What it has signed may be handed on, to those who were its
# neighbours and ask for it. Whoever hands it on has seen it there, if honest: two who conspire can
# name any address, as a single liar can in peer exchange. It is dialled with the pauses of every
# redial, and nothing is said there before the peer has proven its id.

NEWS_PROTOCOL: Final = "/passby/where/1"


@dataclass(slots=True)
class _NeighbourTold:
    """What a neighbour that is here has been told and asked.

    Attributes:
        at_s: when, by trio's clock.
        again_s: when it is told again though nothing is new.
        missed: whom it was asked for.
    """

    at_s: float
    again_s: float
    missed: frozenset[PeerId]


class NewsExchange:
    """Tells neighbours, and hears from them.

    Args:
        network: carries the streams; its handler is set at once.
        past: keeps what is told.
        own: gives where this node can be dialled, the best first.
        key: gives the transport key, or None while others are not to be told of this node.
        clock: dates what is signed.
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
        """Gives whom this node would like to find again."""
        self.on_moved: Callable[[Collection[PeerId]], None] = lambda _peers: None
        """Hears of past neighbours, away from here, of whom a later address has come."""
        self.on_seen: Callable[[Address], None] = lambda _address: None
        """Hears at which IP address a neighbour sees this node."""
        self._signed: dict[str, PeerRecord] = {}
        self._told: dict[PeerId, _NeighbourTold] = {}
        self._telling: set[PeerId] = set()
        """Who is being told, or has to wait for that while others are slow to answer."""
        self._missed_by: dict[PeerId, dict[PeerId, int]] = {}
        """Neighbour -> whom it misses -> the date of the address that it was told last."""
        self._at_once = trio.CapacityLimiter(NEWS_AT_ONCE)
        self._takes = Buckets[PeerId](NEWS_PER_HOUR / 3600, NEWS_BURST, NEWS_PEERS_MAX)
        network.handle(NEWS_PROTOCOL, self._serve)

    # --- when --------------------------------------------------------------------------

    def begin_anew(self) -> None:
        """Sign anew where this node is, and tell everybody."""
        self._signed.clear()
        self._told.clear()

    def due(self, here: Collection[PeerId]) -> list[PeerId]:
        """Return the neighbours for whom there is something new, or a question."""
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
        """Return where those are whom a neighbour misses, if it has not been told."""
        missed, now_ms = self._missed_by.get(peer, {}), self._clock()
        return [
            record
            for one, told_ms in missed.items()
            for record in self._past.records_of(one, now_ms)
            if record.at_ms > told_ms
        ]

    # --- telling -----------------------------------------------------------------------

    async def tell(self, peer: PeerId) -> None:
        """Tell a neighbour, and take its answer; never raises for what the neighbour does."""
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
        """Return what a neighbour is to hear now, and note that it has."""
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
        """Return signed addresses, all of one date, which is at most NEWS_EVERY_S old."""
        at_ms = next((record.at_ms for record in self._signed.values()), now_ms)
        if not now_ms - NEWS_EVERY_S * 1000 < at_ms <= now_ms:
            self._signed.clear()
            at_ms = now_ms
        for text in own:
            if text not in self._signed:
                self._signed[text] = PeerRecord.issue(key, text, at_ms)
        return [self._signed[text] for text in own]

    # --- hearing -----------------------------------------------------------------------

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
        """Tell whether a peer that is seen at `seen` may say that it is at an address."""
        relay = relay_in(address)
        if relay is None:
            return seen is not None and ip_in(address) == seen
        through = owner_in(relay) or ""
        held = self._past.get(through)
        return (held is not None and relay in held.addresses) or (
            ip_of(self._network, through) == ip_in(relay)
        )
