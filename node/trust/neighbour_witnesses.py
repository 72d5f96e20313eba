"""Which neighbours have seen the same chain of somebody as this node, for who is about to trade.

The policy says whose cosignatures a trade waits for, and most people have none. Yet a lister who
shows two histories is found out as soon as two neighbours compare theirs. So before a person asks
for a thing, a few neighbours are asked to cosign the lister's chain as it is held here: only those
whom the person knows, since a lister could run any number of others.
"""

from __future__ import annotations

import logging
from collections import OrderedDict
from collections.abc import Callable
from typing import Final, assert_never

import msgspec
import trio

from passby.ledger.checkpoint import SignedCheckpoint, cosigned_at
from passby.ledger.witness import Conflict, Cosigned, Refuse
from passby.ledger.witness_policy import sifted
from passby.node.network.interface import Network, PeerId
from passby.node.storage.chains import Chains
from passby.node.trust.quorum import Quorum
from passby.node.trust.web_of_trust import WebOfTrust
from passby.protocol.errors import PassbyError

NEIGHBOURS_ASKED_MAX: Final = 4
"""Neighbours asked when a thing is looked at: as many as for its photos, which learn as much."""
SEEN_FOR_S: Final = 300
"""How long their answer counts: whoever looks at a thing, asks for it and comes back costs them one
request."""
UNSEEN_FOR_S: Final = 30
"""How long it counts that nobody could say: a neighbour may be back soon."""
SEEN_CHAINS_MAX: Final = 64
"""Chains of which the answer is kept, and that are asked about at once: an evening's looks."""

_ROUNDS: Final = 2
"""A witness that has cosigned a longer chain says how long it was, and is asked once more."""
log = logging.getLogger(__name__)


class SeenChain(msgspec.Struct, frozen=True):
    """Who has seen a chain as it is held here.

    Attributes:
        entries: how many entries of it they have compared; 0 if there was nothing to compare.
        by: one device of each neighbour who has cosigned them -> when, Unix seconds.
        asked: how many neighbours were asked.
    """

    entries: int
    by: dict[bytes, int]
    asked: int


class _ChainAnswer(msgspec.Struct, frozen=True):
    """What was found out, for a chain of at least so many entries, from whom, and until when."""

    seen: SeenChain
    least: int
    neighbours: frozenset[PeerId]
    until_s: float


class NeighbourWitnesses:
    """Asks neighbours whether they have seen the same chain, each time for a while.

    Args:
        circle: tells whom the person knows.
        quorum: finds checkpoints, and asks witnesses.
        author_of_peer: tells whose node a connected peer has proven to be.
    """

    def __init__(
        self,
        network: Network,
        chains: Chains,
        circle: WebOfTrust,
        quorum: Quorum,
        author_of_peer: Callable[[PeerId], bytes | None],
    ) -> None:
        self._network = network
        self._chains = chains
        self._circle = circle
        self._quorum = quorum
        self._author_of_peer = author_of_peer
        self._nursery: trio.Nursery | None = None
        self._found: OrderedDict[bytes, _ChainAnswer] = OrderedDict()
        self._asking: dict[tuple[bytes, int], trio.Event] = {}

    async def run(self) -> None:
        """Ask for whoever wants to know, until cancelled."""
        async with trio.open_nursery() as nursery:
            self._nursery = nursery
            try:
                await trio.sleep_forever()
            finally:
                self._nursery = None

    async def seen(self, author: bytes, least: int) -> SeenChain:
        """Return who has seen the first `least` entries of a chain, or more, as they are held here.

        Whoever stops waiting for it finds the answer next time.
        """
        while (found := self._known(author, least)) is None:
            if self._nursery is None:
                return SeenChain(0, {}, 0)  # the node starts or stops
            key = author, least
            if key not in self._asking:
                if len(self._asking) >= SEEN_CHAINS_MAX:
                    return SeenChain(0, {}, 0)
                self._asking[key] = trio.Event()
                self._nursery.start_soon(self._find_out, author, least)
            await self._asking[key].wait()
        return found

    def _known(self, author: bytes, least: int) -> SeenChain | None:
        kept = self._found.get(author)
        if kept is None or trio.current_time() > kept.until_s:
            return None
        if not kept.seen.by and kept.neighbours != self._known_neighbours(author).keys():
            return None  # somebody has come who may know
        return kept.seen if max(kept.least, kept.seen.entries) >= least else None

    async def _find_out(self, author: bytes, least: int) -> None:
        neighbours, seen = self._known_neighbours(author), SeenChain(0, {}, 0)
        try:
            seen = await self._ask(author, least, neighbours)
        except PassbyError as error:
            log.info("nobody can say who has seen %s: %s", author.hex()[:12], error)
        except Exception:  # logged whole; a look at a thing must not end the node
            log.exception("a bug in asking who has seen %s", author.hex())
        finally:
            until_s = trio.current_time() + (SEEN_FOR_S if seen.by else UNSEEN_FOR_S)
            self._found.pop(author, None)
            while len(self._found) >= SEEN_CHAINS_MAX:
                self._found.popitem(last=False)
            self._found[author] = _ChainAnswer(seen, least, frozenset(neighbours), until_s)
            self._asking.pop((author, least)).set()

    def _known_neighbours(self, author: bytes) -> dict[PeerId, bytes]:
        """Return whom to ask: one device of each person, but not the author's own, nor this one's.

        Those who have been connected for longest come first.
        """
        person_of = self._chains.reader.person_of
        apart = {person_of(author), person_of(self._chains.author)}
        found: dict[PeerId, bytes] = {}
        peers = sorted(self._network.peers().items(), key=lambda one: one[1].since_s)
        for peer, _ in peers:
            neighbour = self._author_of_peer(peer)
            if neighbour is None or not self._circle.is_near(neighbour):
                continue
            if (person := person_of(neighbour)) not in apart:
                apart.add(person)
                found[peer] = neighbour
        return dict(list(found.items())[:NEIGHBOURS_ASKED_MAX])

    async def _ask(self, author: bytes, least: int, neighbours: dict[PeerId, bytes]) -> SeenChain:
        if not neighbours:
            return SeenChain(0, {}, 0)
        # The author itself has the newest checkpoint, if it is there.
        sources = [
            peer for peer in self._network.peers() if self._author_of_peer(peer) == author
        ] + list(neighbours)
        by: dict[bytes, int] = {}
        entries = 0
        for _ in range(_ROUNDS):
            note = await self._quorum.checkpoint(author, max(least, entries + 1), sources)
            if note is None:
                break
            by, entries = {}, note.head.size
            if not await self._compare(author, note, neighbours, by):
                break
        return SeenChain(entries, by, len(neighbours))

    async def _compare(
        self,
        author: bytes,
        note: SignedCheckpoint,
        neighbours: dict[PeerId, bytes],
        by: dict[bytes, int],
    ) -> bool:
        """Have neighbours cosign, and note in `by` who did.

        Returns:
            Whether one of them has cosigned a longer chain already.
        """
        is_one_ahead = False
        witnesses = self._quorum.witness_peers

        async def visit(peer: PeerId, neighbour: bytes) -> None:
            nonlocal is_one_ahead
            try:
                key = await witnesses.key_of(peer)
                if key is None:
                    return
                reply = await witnesses.cosign(peer, author, note)
                match reply:
                    case Cosigned(lines):
                        true = sifted(note.with_lines(lines), (key,))
                        if at_s := cosigned_at(true.note, key):
                            by[neighbour] = at_s
                    case Conflict(size):
                        is_one_ahead = is_one_ahead or size > note.head.size
                    case Refuse(reason, proof):
                        log.info("%s does not cosign: %s", peer, reason.name)
                        if proof is not None:
                            await self._chains.accuse(proof)
                    case _:
                        assert_never(reply)
            except PassbyError as error:
                log.info("no cosignature from %s: %s", peer, error)

        async with trio.open_nursery() as nursery:
            for peer, neighbour in neighbours.items():
                nursery.start_soon(visit, peer, neighbour)
        return is_one_ahead
