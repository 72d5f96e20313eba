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
from passby.node.trust.web_of_trust import WebOfTrust
from passby.node.trust.witness_quorum import Quorum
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


class _CachedResult(msgspec.Struct, frozen=True):
    """A cached check of a chain by neighbours: result, minimum length, peers asked and expiry."""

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
        self._web_of_trust = circle
        self._quorum = quorum
        self._author_of_peer = author_of_peer
        self._nursery: trio.Nursery | None = None
        self._cache: OrderedDict[bytes, _CachedResult] = OrderedDict()
        self._pending: dict[tuple[bytes, int], trio.Event] = {}

    async def run(self) -> None:
        """Host the background queries that `seen` starts, until cancelled."""
        async with trio.open_nursery() as nursery:
            self._nursery = nursery
            try:
                await trio.sleep_forever()
            finally:
                self._nursery = None

    async def seen(self, author: bytes, least: int) -> SeenChain:
        """Return the neighbours who confirm our copy of `author`'s chain up to entry `least`.

        The query runs in the background. If the caller is cancelled, the result is still cached for
        the next call. The result is empty if `run` is not running or `SEEN_CHAINS_MAX` queries are
        already pending.
        """
        while (result := self._cached_result(author, least)) is None:
            if self._nursery is None:
                return SeenChain(0, {}, 0)  # the node is starting or stopping
            key = author, least
            if key not in self._pending:
                if len(self._pending) >= SEEN_CHAINS_MAX:
                    return SeenChain(0, {}, 0)
                self._pending[key] = trio.Event()
                self._nursery.start_soon(self._run_query, author, least)
            await self._pending[key].wait()
        return result

    def _cached_result(self, author: bytes, least: int) -> SeenChain | None:
        cached = self._cache.get(author)
        if cached is None or trio.current_time() > cached.until_s:
            return None
        if not cached.seen.by and cached.neighbours != self._trusted_peers(author).keys():
            return None  # the peers have changed, and a new one may cosign
        return cached.seen if max(cached.least, cached.seen.entries) >= least else None

    async def _run_query(self, author: bytes, least: int) -> None:
        neighbours, seen = self._trusted_peers(author), SeenChain(0, {}, 0)
        try:
            seen = await self._query_neighbours(author, least, neighbours)
        except PassbyError as error:
            log.info("could not check the witnesses of %s: %s", author.hex()[:12], error)
        except Exception:  # logged in full; viewing an offer must not crash the node
            log.exception("checking the witnesses of %s failed because of a bug", author.hex())
        finally:
            until_s = trio.current_time() + (SEEN_FOR_S if seen.by else UNSEEN_FOR_S)
            self._cache.pop(author, None)
            while len(self._cache) >= SEEN_CHAINS_MAX:
                self._cache.popitem(last=False)
            self._cache[author] = _CachedResult(seen, least, frozenset(neighbours), until_s)
            self._pending.pop((author, least)).set()

    def _trusted_peers(self, author: bytes) -> dict[PeerId, bytes]:
        """Return up to `NEIGHBOURS_ASKED_MAX` peers to ask, with their device keys.

        Picks one device per directly trusted person, longest connected first, excluding the
        author's and the user's devices.
        """
        person_of = self._chains.reader.person_of
        excluded = {person_of(author), person_of(self._chains.author)}
        selected: dict[PeerId, bytes] = {}
        peers = sorted(self._network.peers().items(), key=lambda item: item[1].since_s)
        for peer, _ in peers:
            neighbour = self._author_of_peer(peer)
            if neighbour is None or not self._web_of_trust.is_near(neighbour):
                continue
            if (person := person_of(neighbour)) not in excluded:
                excluded.add(person)
                selected[peer] = neighbour
        return dict(list(selected.items())[:NEIGHBOURS_ASKED_MAX])

    async def _query_neighbours(
        self, author: bytes, least: int, neighbours: dict[PeerId, bytes]
    ) -> SeenChain:
        if not neighbours:
            return SeenChain(0, {}, 0)
        # Include the author's own node if it is connected, as it has the newest checkpoint.
        sources = [
            peer for peer in self._network.peers() if self._author_of_peer(peer) == author
        ] + list(neighbours)
        by: dict[bytes, int] = {}
        entries = 0
        for _ in range(_ROUNDS):
            checkpoint = await self._quorum.checkpoint(author, max(least, entries + 1), sources)
            if checkpoint is None:
                break
            by, entries = {}, checkpoint.head.size
            if not await self._collect_cosignatures(author, checkpoint, neighbours, by):
                break
        return SeenChain(entries, by, len(neighbours))

    async def _collect_cosignatures(
        self,
        author: bytes,
        checkpoint: SignedCheckpoint,
        neighbours: dict[PeerId, bytes],
        by: dict[bytes, int],
    ) -> bool:
        """Ask the peers to cosign, and record each valid cosignature in `by`.

        Returns:
            Whether any of them has already cosigned a longer chain.
        """
        any_ahead = False
        witnesses = self._quorum.witness_peers

        async def request_cosignature(peer: PeerId, neighbour: bytes) -> None:
            nonlocal any_ahead
            try:
                key = await witnesses.key_of(peer)
                if key is None:
                    return
                reply = await witnesses.cosign(peer, author, checkpoint)
                match reply:
                    case Cosigned(lines):
                        verified = sifted(checkpoint.with_lines(lines), (key,))
                        if at_s := cosigned_at(verified.note, key):
                            by[neighbour] = at_s
                    case Conflict(size):
                        any_ahead = any_ahead or size > checkpoint.head.size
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
                nursery.start_soon(request_cosignature, peer, neighbour)
        return any_ahead
