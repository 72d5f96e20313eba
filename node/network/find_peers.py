"""Finding neighbours: the anchors first, then peers that others tell of, from many subnets.

Once there are enough neighbours, from enough places, nobody is dialled any more. What is dialled
here is not redialled for ever, as what a person joined is: when it has gone, another is looked for.
"""

from __future__ import annotations

import logging
import random
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

import trio

from passby.node.clock import Clock
from passby.node.network.interface import Network, PeerConnection, PeerId
from passby.node.network.known_peers import KnownPeer, KnownPeers, place_of
from passby.node.network.limits import ANCHORS, NEIGHBOURS_WANTED
from passby.node.network.peer_exchange import PeerExchange
from passby.node.network.reachability import Reachability
from passby.node.network.rpc import connect_first
from passby.node.network.subnets import ip_in
from passby.protocol.errors import LocalError, RemoteError

ANCHOR_AFTER_S: Final = 600
"""How long a neighbour that was dialled has been there before it is one."""

SUBNETS_WANTED: Final = 3
"""Places of the neighbours dialled, as long as candidates from elsewhere are known."""
OUTBOUND_MAX: Final = 24
"""Neighbours up to which others are dialled for the places' sake."""
CALLERS_PROTECTED: Final = 8
"""Callers who are here longest, and who are fastest to answer: so many of each are not asked to
make room."""
SEEK_EVERY_S: Final = 10
"""One dial in so long at most: a liar can have this node dial somebody six times a minute."""
EXCHANGE_EVERY_S: Final = 600
"""Between two questions to one neighbour."""

# Neighbours from many places: whom to dial next, who makes room, and who is an anchor.
#
# Peer ids are free and addresses of one subnet are cheap, addresses all over the net are not. So
# room is shared by place: whoever brings a hundred peers from one crowds out itself.


@dataclass(frozen=True, slots=True)
class ConnectedPeer:
    """A connected peer, whoever dialled, as far as it matters for the choice.

    Attributes:
        place: where it is; its own id where no IP address is known.
        since_s: when it came.
        rtt_ms: None until it has answered a ping.
    """

    peer: str
    place: str
    since_s: float
    rtt_ms: float | None = None


def next_to_dial(
    candidates: Sequence[KnownPeer], places: Collection[str], roll: float
) -> KnownPeer | None:
    """Return whom to dial: one of a new place if there is any, then one that was reached before.

    Args:
        candidates: who may be dialled.
        places: of the neighbours that are there.
        roll: in [0, 1), decides among equals: of places first, or a full one would win.
    """
    new = [one for one in candidates if one.place not in places] or list(candidates)
    proven = [one for one in new if one.reached_ms and not one.tries] or new
    if not proven:
        return None
    among = sorted({one.place for one in proven})
    place = among[int(roll * len(among))]
    within = [one for one in proven if one.place == place]
    return within[int(roll * len(among) % 1 * len(within))]


def who_leaves(guests: Sequence[ConnectedPeer], spared: Collection[str] = ()) -> str | None:
    """Return which caller makes room for others: the newest of the fullest place.

    Not among them are those who were here longest, and those who answer fastest, CALLERS_PROTECTED
    each, one of a place: an attacker would have to be old, and near, from many places at once.

    Args:
        guests: the callers: peers that dialled us.
        spared: who is not to go.
    """
    safe = set(spared)
    by_age = sorted(guests, key=lambda caller: caller.since_s)
    by_nearness = sorted(
        (caller for caller in guests if caller.rtt_ms is not None),
        key=lambda caller: caller.rtt_ms or 0.0,
    )
    for order in (by_age, by_nearness):
        seen: set[str] = set()
        for caller in order:
            if len(seen) < CALLERS_PROTECTED and caller.place not in seen:
                seen.add(caller.place)
                safe.add(caller.peer)
    crowd = Counter(caller.place for caller in guests)
    leaving = [caller for caller in guests if caller.peer not in safe]
    if not leaving:
        return None
    return max(leaving, key=lambda caller: (crowd[caller.place], caller.since_s, caller.peer)).peer


def anchors_among(
    dialled: Sequence[ConnectedPeer], held: Collection[str], now_s: float
) -> list[str]:
    """Return the anchors to keep: the oldest of those dialled, each from another place.

    Args:
        dialled: neighbours whom this node dialled; nobody becomes an anchor by coming.
        held: the anchors so far, which stay as long as they are there.
        now_s: by the clock of `since_s`.
    """
    order = sorted(dialled, key=lambda found: (found.peer not in held, found.since_s))
    anchors: dict[str, str] = {}
    for neighbour in order:
        old_enough = neighbour.peer in held or now_s - neighbour.since_s >= ANCHOR_AFTER_S
        if old_enough and neighbour.place not in anchors and len(anchors) < ANCHORS:
            anchors[neighbour.place] = neighbour.peer
    return list(anchors.values())


log = logging.getLogger("passby.net")
_SAVE_EVERY: Final = 6
"""Rounds after which what is known is written down."""


class PeerFinder:
    """Sees to it that this node has enough neighbours.

    Args:
        network: dials.
        known: whom.
        exchange: asks neighbours for more.
        reach: has neighbours test whether this node can be reached.
        clock: the time of day, for when somebody was reached.
        dice: decides among equals.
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
        self._dice = dice or random.Random()  # noqa: S311  # whom to dial, not a secret
        self._asked_s: dict[PeerId, float] = {}
        self._opened = trio.Event()
        network.gate.on_opened(self._look_soon)
        network.gate.anchor(one.peer for one in known.anchors)

    def _look_soon(self) -> None:
        self._opened.set()

    async def run(self) -> None:
        """Dial the anchors, then look for more until cancelled."""
        try:
            async with trio.open_nursery() as nursery:
                for anchor in self._known.anchors:
                    nursery.start_soon(self._dial, anchor)
            rounds = 0
            while True:
                await self.look()
                rounds += 1
                if rounds % _SAVE_EVERY == 0:
                    self._known.save()
                with trio.move_on_after(SEEK_EVERY_S * (0.5 + self._dice.random())):
                    await self._opened.wait()
                self._opened = trio.Event()
        finally:
            self._note(self._network.peers())
            self._known.save()

    async def look(self) -> None:
        """Do one round: note who is there, ask one neighbour, dial one candidate."""
        here = self._network.peers()
        self._note(here)
        await self._ask_one(here)
        await self._reach.look()
        here = self._network.peers()
        if wants_more(here):
            places = {place_of(peer, one.addresses) for peer, one in here.items()}
            known = self._known.candidates({*here, self._network.peer_id}, trio.current_time())
            # Whoever is kept out has not failed to answer: it is not forgotten for that.
            candidates = [one for one in known if self._may_enter(one)]
            if len(here) >= NEIGHBOURS_WANTED:
                candidates = [one for one in candidates if one.place not in places]
            found = next_to_dial(candidates, places, self._dice.random())
            if found is not None:
                await self._dial(found)

    def _may_enter(self, found: KnownPeer) -> bool:
        gate = self._network.gate
        return any(gate.refuses(found.peer, ip_in(text)) is None for text in found.addresses)

    async def _dial(self, found: KnownPeer) -> None:
        try:
            _, address = await connect_first(self._network, found.addresses, keep=False)
        except LocalError as error:
            log.debug("cannot reach %s: %s", found.peer, error)
            self._known.failed(found.peer, trio.current_time())
        else:
            self._known.reached(found.peer, address, self._clock())

    async def _ask_one(self, here: Mapping[PeerId, PeerConnection]) -> None:
        """Ask the neighbour for others that was not asked for longest."""
        now_s = trio.current_time()
        for gone in self._asked_s.keys() - here.keys():
            del self._asked_s[gone]
        due = [
            peer
            for peer in here
            if now_s - self._asked_s.get(peer, -EXCHANGE_EVERY_S) >= EXCHANGE_EVERY_S
        ]
        if not due:
            return
        peer = min(due, key=lambda one: self._asked_s.get(one, float("-inf")))
        self._asked_s[peer] = now_s
        try:
            await self._exchange.ask(peer)
        except RemoteError as error:
            log.debug("%s does not say whom it knows: %s", peer, error)
            if error.penalty:
                self._network.penalise(peer, error.penalty)

    def _note(self, here: Mapping[PeerId, PeerConnection]) -> None:
        """Remember where neighbours were dialled, and who of them are the anchors."""
        dialled: list[ConnectedPeer] = []
        for peer, found in here.items():
            if not found.outbound or found.is_punched:
                continue
            ends = [end for end in found.addresses if ip_in(end) is not None]
            address = next((f"{end}/p2p/{peer}" for end in ends), None)
            if address is not None:
                self._known.reached(peer, address, self._clock())
                dialled.append(ConnectedPeer(peer, place_of(peer, found.addresses), found.since_s))
        gate = self._network.gate
        held = [one for one in self._known.anchors if gate.refuses(one.peer, None) is None]
        names = anchors_among(dialled, [one.peer for one in held], trio.current_time())
        there = [one for name in names if (one := self._known.get(name)) is not None]
        # Those of before that are away keep their place until somebody has earned it.
        self._known.set_anchors([*there, *(one for one in held if one.peer not in names)])
        self._network.gate.anchor(one.peer for one in self._known.anchors)


def wants_more(here: Mapping[PeerId, PeerConnection]) -> bool:
    """Tell whether a node with these neighbours looks for another one to dial.

    Callers, who dialled us, count for the number, but not for the places: they chose us.
    """
    outbound = {peer: found for peer, found in here.items() if found.outbound}
    if len(outbound) >= OUTBOUND_MAX:
        return False
    places = len({place_of(peer, one.addresses) for peer, one in outbound.items()})
    return len(here) < NEIGHBOURS_WANTED or places < SUBNETS_WANTED
