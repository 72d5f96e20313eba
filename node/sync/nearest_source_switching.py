"""Moves the subscription to each known person's chain to the peer nearest its author.

The first peer to announce a chain becomes its source, so path lengths depend on the order in which
nodes met. Among 30 nodes, paths grow to ten hops where four would do. Each node therefore
advertises its hop count to each author, and subscribes at a peer with a lower count than its
current source.

Hop counts cannot be verified. A peer that claims a low count and then withholds entries is replaced
like any stalled source (see `source_peer_selection`). For `CLAIM_KEPT_S`, it then gets the chain
back only by claiming a lower count than before, even in a new session. Honest peers stall too when
the network is overloaded, so all peers get a new chance at the end of an overload.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from typing import Final

import trio

from passby.node.network.interface import PeerId
from passby.node.storage.chains import Chains
from passby.node.sync.source_peer_selection import SourceChoice, SourceNeighbour
from passby.protocol.limits import SCOPE_AUTHORS_MAX
from passby.protocol.sync_messages import Scope

HOPS_MAX: Final = 16
"""Maximum hop count.

A longer path counts as unknown, or nodes that subscribe to each other in a cycle would count to
infinity.
"""
HOPS_GUESSED: Final = 3
"""The hop count assumed for a source that advertises none.

Such a source runs an older version or does not know the author.
"""
CLAIM_KEPT_S: Final = 600
"""Seconds for which a peer's hop count claim is remembered.

Without overloads, a false claim costs at most one stall in this time. An honest peer that was cut
off waits this long to be chosen again.
"""
CLAIMS_KEPT_MAX: Final = 8 * SCOPE_AUTHORS_MAX
"""Maximum number of hop count claims remembered: a full scope for each of eight peers.

At the limit, no subscription is moved.
"""
_CALM_S: Final = 5
"""Seconds without being behind after which an overload counts as over, and not just as paused."""
_FORGIVE_EVERY_S: Final = 60
"""Minimum seconds between new chances, each of which lets a lying peer cause one more stall."""


class ShortestPaths:
    """Tracks the hop count to each author, and moves chain subscriptions to nearer peers.

    Args:
        links: a live view of the current sessions.
        sources: records at which peer each chain is subscribed, and moves subscriptions.
        chains: the ledger.
        scope: returns the cells and authors that this node syncs. Only the authors that it lists
            explicitly are considered.
    """

    def __init__(
        self,
        links: Mapping[PeerId, SourceNeighbour],
        sources: SourceChoice,
        chains: Chains,
        scope: Callable[[], Scope | None],
    ) -> None:
        self._links = links
        self._sources = sources
        self._chains = chains
        self._scope = scope
        self._claims: dict[tuple[PeerId, bytes], tuple[int, float]] = {}
        """Maps (peer, author) to the claimed hop count that won a subscription, and when."""
        self.hops: dict[bytes, int] = {}
        """The hop count from each author to this node, where known. A direct peer is 1."""
        self.is_due = False
        """Whether a source, a peer's hop counts or the scope has changed since the last `look`."""
        self._forgiven_s, self._forgive_at_s = -math.inf, math.inf

    def look(self) -> None:
        """If `is_due` is set, move subscriptions to nearer peers and advertise new hop counts."""
        now_s = trio.current_time()
        if self._chains.pace.is_behind:
            self._forgive_at_s = max(now_s + _CALM_S, self._forgiven_s + _FORGIVE_EVERY_S)
        elif now_s >= self._forgive_at_s:
            self._forgiven_s, self._forgive_at_s = now_s, math.inf
            self._forgive_stalls()
        scope = self._scope()
        if not self.is_due or scope is None:
            return
        self.is_due = False
        since_s = now_s - CLAIM_KEPT_S
        self._claims = {key: claim for key, claim in self._claims.items() if claim[1] > since_s}
        distances = ((author, self._shorten(author)) for author in sorted(scope.authors))
        hops = {
            author: distance + 1
            for author, distance in distances
            if distance is not None and distance < HOPS_MAX
        }
        if hops != self.hops:
            self.hops = hops
            for link in self._links.values():
                link.session.hops.tell(hops)
                link.wake_writer()

    def _forgive_stalls(self) -> None:
        """Return to the authors and nearest peers that were replaced during an overload."""
        self._claims.clear()
        self.is_due = True
        for link in self._links.values():
            source = self._links.get(self._sources.at.get(link.author, ""))
            if source is None or source.author != link.author:  # the claim may be an impostor's
                self._sources.listed(link)

    def _shorten(self, author: bytes) -> int | None:
        """Move the subscription to an author's chain to a peer nearer to the author, if possible.

        Returns the hop count from the author to the peer that then supplies the chain, or None if
        it is unknown.
        """
        source = self._links.get(self._sources.at.get(author, ""))
        if source is None:
            return None
        current_hops = 0 if source.author == author else source.session.hops.theirs.get(author)
        if current_hops == 0 or len(self._claims) >= CLAIMS_KEPT_MAX:
            return current_hops
        nearer = [
            (claimed_hops, link)
            for link in self._links.values()
            if (claimed_hops := link.session.hops.theirs.get(author, HOPS_MAX))
            < (HOPS_GUESSED if current_hops is None else current_hops)
            and claimed_hops < self._claims.get((link.peer, author), (HOPS_MAX,))[0]
        ]
        if nearer and source.session.named_seq(author) > self._chains.head_seq(author):
            # Entries are in flight and would arrive twice, so try again later.
            self.is_due = True
            return current_hops
        for claimed_hops, link in sorted(nearer, key=lambda candidate: candidate[0]):
            if self._sources.move(author, link):
                self._claims[link.peer, author] = claimed_hops, trio.current_time()
                self._claims.pop((source.peer, author), None)  # the old source withheld nothing
                return claimed_hops
        return current_hops
