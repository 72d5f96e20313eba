"""Peer selection: dial the anchors first, then known peers from many different subnets.

Dialling stops once the node has enough peers from enough subnets. Unlike a peer that the user has
joined, a peer dialled here is not redialled indefinitely. When it disconnects, another is chosen.
"""

from __future__ import annotations

import logging
import math
import random
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

import trio

from passby.node import _wakeups
from passby.node.clock import Clock
from passby.node.network.dial_race import connect_first
from passby.node.network.interface import Network, PeerConnection, PeerId
from passby.node.network.known_peers import KnownPeer, KnownPeers, place_of
from passby.node.network.limits import ANCHORS, NEIGHBOURS_WANTED
from passby.node.network.peer_exchange import PeerExchange
from passby.node.network.reachability import Reachability
from passby.node.network.subnets import ip_in
from passby.protocol.errors import LocalError, RemoteError

ANCHOR_AFTER_S: Final = 600
"""Seconds for which an outbound peer must stay connected before it can become an anchor."""

SUBNETS_WANTED: Final = 3
"""Target number of distinct subnets among outbound peers, if candidates are available."""
OUTBOUND_MAX: Final = 24
"""Number of outbound peers at which dialling stops, even if they span too few subnets."""
CALLERS_PROTECTED: Final = 8
"""Number of inbound peers protected from eviction by age, and again by round-trip time."""
SEEK_EVERY_S: Final = 10
"""Average pause in seconds after a discovery round, each of which dials at most one peer.

False addresses can therefore make this node dial a third party only about six times a minute.
"""
EXCHANGE_EVERY_S: Final = 600
"""Minimum seconds between two peer exchange requests to the same peer."""

# Subnet diversity: choosing the next peer to dial, the peer to evict, and the anchors.
#
# Peer ids are free and addresses within one subnet are cheap, but addresses in many subnets are
# not. Connection slots are therefore shared out by network group ("place"), so an attacker with a
# hundred peers in one subnet only displaces their own peers.


@dataclass(frozen=True, slots=True)
class ConnectedPeer:
    """The details of a connected peer that are needed to choose anchors and evictions.

    Attributes:
        peer: the peer id.
        place: the peer's network group, usually its subnet. See `place_of`.
        since_s: the trio time at which the peer connected.
        rtt_ms: the round-trip time, or None until the peer has answered a ping.
    """

    peer: str
    place: str
    since_s: float
    rtt_ms: float | None = None


def next_to_dial(
    candidates: Sequence[KnownPeer], places: Collection[str], roll: float
) -> KnownPeer | None:
    """Choose the next peer to dial, or return None if there are no candidates.

    Prefers peers in a network group that has no connection yet, and among those, peers whose last
    dial succeeded.

    Args:
        candidates: the peers that may be dialled.
        places: the network groups of the connected peers.
        roll: a random number in [0, 1). It picks a group first and then a peer, so that a group
            with many candidates has no advantage.
    """
    diverse = [peer for peer in candidates if peer.place not in places] or list(candidates)
    proven = [peer for peer in diverse if peer.reached_ms and not peer.tries] or diverse
    if not proven:
        return None
    groups = sorted({peer.place for peer in proven})
    group = groups[int(roll * len(groups))]
    in_group = [peer for peer in proven if peer.place == group]
    return in_group[int(roll * len(groups) % 1 * len(in_group))]


def choose_eviction(guests: Sequence[ConnectedPeer], spared: Collection[str] = ()) -> str | None:
    """Choose the inbound peer to evict: the newest one in the most crowded network group.

    The CALLERS_PROTECTED longest-connected peers and the CALLERS_PROTECTED fastest peers are
    protected, counting one peer per group. To displace them, an attacker would need old,
    low-latency connections from many subnets at once. Returns None if every peer is protected.

    Args:
        guests: the inbound peers.
        spared: further peers that must not be evicted.
    """
    protected = set(spared)
    by_age = sorted(guests, key=lambda inbound: inbound.since_s)
    by_rtt = sorted(
        (inbound for inbound in guests if inbound.rtt_ms is not None),
        key=lambda inbound: inbound.rtt_ms or 0.0,
    )
    for ranking in (by_age, by_rtt):
        protected_groups: set[str] = set()
        for inbound in ranking:
            if len(protected_groups) < CALLERS_PROTECTED and inbound.place not in protected_groups:
                protected_groups.add(inbound.place)
                protected.add(inbound.peer)
    group_sizes = Counter(inbound.place for inbound in guests)
    evictable = [inbound for inbound in guests if inbound.peer not in protected]
    if not evictable:
        return None
    return max(
        evictable, key=lambda inbound: (group_sizes[inbound.place], inbound.since_s, inbound.peer)
    ).peer


def anchors_among(
    dialled: Sequence[ConnectedPeer], held: Collection[str], now_s: float
) -> list[str]:
    """Choose up to ANCHORS anchor peers, which are dialled first after a restart.

    Anchors are the longest-connected outbound peers, one per network group (usually a subnet). A
    new anchor must have been connected for at least ANCHOR_AFTER_S.

    Args:
        dialled: the connected outbound peers. An inbound peer never becomes an anchor.
        held: the current anchors, which take priority while they are connected.
        now_s: the current time, on the same clock as `since_s`.
    """
    ranking = sorted(dialled, key=lambda peer: (peer.peer not in held, peer.since_s))
    anchors: dict[str, str] = {}
    for candidate in ranking:
        old_enough = candidate.peer in held or now_s - candidate.since_s >= ANCHOR_AFTER_S
        if old_enough and candidate.place not in anchors and len(anchors) < ANCHORS:
            anchors[candidate.place] = candidate.peer
    return list(anchors.values())


log = logging.getLogger("passby.net")
_SAVE_EVERY_S: Final = 60
"""Seconds between saves of the known peers while discovery is busy."""


class PeerFinder:
    """Discovers and dials peers until this node has enough, from enough different subnets.

    Args:
        network: the network on which to dial.
        known: the address book of candidate peers.
        exchange: requests more addresses from connected peers.
        reach: tests whether other nodes can dial this node.
        clock: wall-clock time, for recording when a peer was last reached.
        dice: the random number generator for jitter and for choosing among candidates.
    """

    def __init__(
        self,
        network: Network,
        known: KnownPeers,
        exchange: PeerExchange,
        reach: Reachability,
        clock: Clock,
        dice: random.Random | None = None,
    ) -> None:
        self._network = network
        self._known = known
        self._exchange = exchange
        self._reach = reach
        self._clock = clock
        self._rng = dice or random.Random()  # noqa: S311 - peer selection, not a secret
        self._last_exchange_s: dict[PeerId, float] = {}
        self._wakeup = _wakeups.Wakeup()
        self._unblocked = _wakeups.Wakeup()
        self._peer_arrived = _wakeups.Wakeup()
        known._on_reported = self._wakeup.set  # noqa: SLF001 - not a public interface
        _wakeups.network_changes(network).on_peers(self._wakeup.set)
        network.gate.on_opened(self._wakeup.set)
        network.gate.on_opened(self._unblocked.set)
        network.gate.anchor(anchor.peer for anchor in known.anchors)

    def _neighbours(self) -> dict[PeerId, PeerConnection]:
        """Return the connected peers, except for hosted guests, who lead to no other peers."""
        guests = self._network.gate.capacity.guests
        return {peer: link for peer, link in self._network.peers().items() if peer not in guests}

    def greet(self) -> None:
        """Signal that a peer has connected, so that `run_greetings` exchanges addresses with it."""
        self._peer_arrived.set()

    async def run_greetings(self) -> None:
        """Exchange addresses with each new peer at once, until cancelled. This dials nobody.

        A peer can tell others about this node only after the first exchange.
        """
        while True:
            await self._peer_arrived.wait()
            for _peer in self._neighbours().keys() - self._last_exchange_s.keys():
                await self._exchange_with_one_peer(self._neighbours())

    async def run(self) -> None:
        """Dial the saved long-standing peers (anchors), then discover peers until cancelled."""
        try:
            async with trio.open_nursery() as nursery:
                for anchor in self._known.anchors:
                    nursery.start_soon(self._dial, anchor)
            saved_s = trio.current_time()
            while True:
                await self.look()
                now_s, next_s = trio.current_time(), self._next_round_s()
                if max(now_s, next_s) >= saved_s + _SAVE_EVERY_S:
                    self._known.save()
                    saved_s = now_s
                await self._unblocked.wait(now_s + SEEK_EVERY_S * (0.5 + self._rng.random()))
                if next_s > trio.current_time():
                    await self._wakeup.wait(next_s)
        finally:
            self._record_outbound_peers(self._neighbours())
            self._known.save()

    async def look(self) -> None:
        """Run one discovery round.

        Records the connected peers, asks one of them for addresses, checks reachability if that is
        due, and dials one candidate if more peers are needed.
        """
        connected = self._neighbours()
        self._record_outbound_peers(connected)
        await self._exchange_with_one_peer(connected)
        await self._reach.look()
        connected = self._neighbours()
        if wants_more(connected):
            candidates = self._candidates(connected, trio.current_time())
            chosen = next_to_dial(candidates, _places_of(connected), self._rng.random())
            if chosen is not None:
                await self._dial(chosen)

    def _candidates(
        self, connected: Mapping[PeerId, PeerConnection], at_s: float
    ) -> list[KnownPeer]:
        """Return the useful peers whose backoff has ended by the trio time `at_s`."""
        known = self._known.candidates({*connected, self._network.peer_id}, at_s)
        excluded = _places_of(connected) if len(connected) >= NEIGHBOURS_WANTED else ()
        # Skip banned and blocked peers. Failed dials would remove them from the address book.
        return [peer for peer in known if peer.place not in excluded and self._is_allowed(peer)]

    def _next_round_s(self) -> float:
        """Return the trio time at which a round has work to do, unless something changes."""
        connected, now_s = self._neighbours(), trio.current_time()
        candidates = self._candidates(connected, math.inf) if wants_more(connected) else ()
        anchors_s = (link.since_s + ANCHOR_AFTER_S for link in connected.values() if link.outbound)
        deadlines_s = [
            *(self._last_exchange_s.get(peer, -math.inf) + EXCHANGE_EVERY_S for peer in connected),
            *(candidate.not_before_s for candidate in candidates),
            *(anchor_s for anchor_s in anchors_s if anchor_s > now_s),
        ]
        return min((now_s + EXCHANGE_EVERY_S, *deadlines_s))  # by then, a ban may have ended

    def _is_allowed(self, candidate: KnownPeer) -> bool:
        gate = self._network.gate
        return any(
            gate.refuses(candidate.peer, ip_in(address)) is None and not gate.avoids(address)
            for address in candidate.addresses
        )

    async def _dial(self, candidate: KnownPeer) -> None:
        try:
            _, address = await connect_first(self._network, candidate.addresses, keep=False)
        except LocalError as error:
            log.debug("cannot reach %s: %s", candidate.peer, error)
            self._known.failed(candidate.peer, trio.current_time())
        else:
            self._known.reached(candidate.peer, address, self._clock())

    async def _exchange_with_one_peer(self, connected: Mapping[PeerId, PeerConnection]) -> None:
        """Request addresses from the peer that was asked least recently, if one is due."""
        now_s = trio.current_time()
        for disconnected in self._last_exchange_s.keys() - connected.keys():
            del self._last_exchange_s[disconnected]
        due = [
            peer
            for peer in connected
            if now_s - self._last_exchange_s.get(peer, -EXCHANGE_EVERY_S) >= EXCHANGE_EVERY_S
        ]
        if not due:
            return
        peer = min(due, key=lambda candidate: self._last_exchange_s.get(candidate, float("-inf")))
        self._last_exchange_s[peer] = now_s
        try:
            await self._exchange.ask(peer)
        except RemoteError as error:
            log.debug("peer exchange with %s failed: %s", peer, error)
            if error.penalty:
                self._network.penalise(peer, error.penalty)

    def _record_outbound_peers(self, connected: Mapping[PeerId, PeerConnection]) -> None:
        """Record the outbound peers' addresses, and update the anchors (the long-standing peers).

        Relayed and hole-punched connections are skipped.
        """
        dialled: list[ConnectedPeer] = []
        for peer, connection in connected.items():
            if not connection.outbound or connection.is_punched:
                continue
            direct_addresses = [end for end in connection.addresses if ip_in(end) is not None]
            address = next((f"{end}/p2p/{peer}" for end in direct_addresses), None)
            if address is not None:
                self._known.reached(peer, address, self._clock())
                dialled.append(
                    ConnectedPeer(peer, place_of(peer, connection.addresses), connection.since_s)
                )
        gate = self._network.gate
        old_anchors = [
            anchor for anchor in self._known.anchors if gate.refuses(anchor.peer, None) is None
        ]
        anchor_ids = anchors_among(
            dialled, [anchor.peer for anchor in old_anchors], trio.current_time()
        )
        new_anchors = [
            anchor for anchor_id in anchor_ids if (anchor := self._known.get(anchor_id)) is not None
        ]
        # A disconnected anchor keeps its slot until another peer qualifies.
        self._known.set_anchors(
            [*new_anchors, *(anchor for anchor in old_anchors if anchor.peer not in anchor_ids)]
        )
        self._network.gate.anchor(anchor.peer for anchor in self._known.anchors)


def _places_of(connected: Mapping[PeerId, PeerConnection]) -> set[str]:
    return {place_of(peer, connection.addresses) for peer, connection in connected.items()}


def wants_more(here: Mapping[PeerId, PeerConnection]) -> bool:
    """Return whether a node with the connected peers `here` should dial another peer.

    Inbound peers count towards the number of peers but not towards subnet diversity, because this
    node did not choose them.
    """
    outbound = {peer: connection for peer, connection in here.items() if connection.outbound}
    if len(outbound) >= OUTBOUND_MAX:
        return False
    group_count = len(
        {place_of(peer, connection.addresses) for peer, connection in outbound.items()}
    )
    return len(here) < NEIGHBOURS_WANTED or group_count < SUBNETS_WANTED
