"""The witness indicator: which neighbours have the same version of a seller's chain as we do.

A witness policy makes a trade wait for cosignatures, but most users have no policy. Even so, a
seller who shows two histories is exposed as soon as two neighbours compare their copies. Before the
user proposes a trade, a few peers are therefore asked to cosign the seller's chain as it is stored
here. Only people whom the user knows are asked, because a seller could run any number of other
nodes.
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
"""Maximum number of peers asked to cosign when the user views an offer.

The same number are asked for its photos, which reveals as much about the user's interest.
"""
SEEN_FOR_S: Final = 300
"""Seconds for which a result with cosignatures is cached.

Viewing an offer, proposing and coming back then costs the peers only one request.
"""
UNSEEN_FOR_S: Final = 30
"""Seconds for which a result without cosignatures is cached. A peer may be back soon."""
SEEN_CHAINS_MAX: Final = 64
"""Maximum number of chains with a cached result, and of concurrent queries.

Enough for an evening of browsing.
"""

_ROUNDS: Final = 2
"""Maximum rounds of cosigning requests.

A witness that has already cosigned a longer chain reports this, and is asked once more with a newer
checkpoint.
"""
log = logging.getLogger(__name__)


class SeenChain(msgspec.Struct, frozen=True):
    """The neighbours who have confirmed that their copy of a chain matches ours.

    Attributes:
        entries: the number of entries compared, or 0 if no comparison was possible.
        by: the time of each cosignature in Unix seconds, by device key. One device per person.
        asked: the number of neighbours asked.
    """

    entries: int
    by: dict[bytes, int]
    asked: int


class _ChainAnswer(msgspec.Struct, frozen=True):
    """A cached result, with the minimum chain length requested, the peers asked and its expiry."""

    seen: SeenChain
    least: int
    neighbours: frozenset[PeerId]
    until_s: float


class NeighbourWitnesses:
    """Asks trusted peers to cosign a seller's chain, and caches the results for a while.

    Args:
        network: lists the connected peers.
        chains: the ledger.
        circle: the web of trust, which determines the peers that may be asked.
        quorum: fetches checkpoints and sends the cosigning requests.
        author_of_peer: returns the device key that a connected peer has proved, or None.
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
        """Host the background queries that `seen` starts, until cancelled."""
        async with trio.open_nursery() as nursery:
            self._nursery = nursery
            try:
                await trio.sleep_forever()
            finally:
                self._nursery = None

    async def seen(self, author: bytes, least: int) -> SeenChain:
        """Return the neighbours who confirm at least the first `least` entries of our copy.

        The query runs in the background. If the caller is cancelled, the result is still cached for
        the next call.
        """
        while (found := self._known(author, least)) is None:
            if self._nursery is None:
                return SeenChain(0, {}, 0)  # the node is starting or stopping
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
            return None  # the peers have changed, and a new one may cosign
        return kept.seen if max(kept.least, kept.seen.entries) >= least else None

    async def _find_out(self, author: bytes, least: int) -> None:
        neighbours, seen = self._known_neighbours(author), SeenChain(0, {}, 0)
        try:
            seen = await self._ask(author, least, neighbours)
        except PassbyError as error:
            log.info("nobody can say who has seen %s: %s", author.hex()[:12], error)
        except Exception:  # logged in full; viewing an offer must not crash the node
            log.exception("a bug in asking who has seen %s", author.hex())
        finally:
            until_s = trio.current_time() + (SEEN_FOR_S if seen.by else UNSEEN_FOR_S)
            self._found.pop(author, None)
            while len(self._found) >= SEEN_CHAINS_MAX:
                self._found.popitem(last=False)
            self._found[author] = _ChainAnswer(seen, least, frozenset(neighbours), until_s)
            self._asking.pop((author, least)).set()

    def _known_neighbours(self, author: bytes) -> dict[PeerId, bytes]:
        """Return the peers to ask, with their device keys, longest connected first.

        Picks one device per directly trusted person, excluding the author's and the user's devices.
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
        # Include the author's own node if it is connected, as it has the newest checkpoint.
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
        """Ask the peers to cosign, and record each valid cosignature in `by`.

        Returns:
            Whether any of them has already cosigned a longer chain.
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
