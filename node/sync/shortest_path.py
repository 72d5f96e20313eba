"""Short ways for the chains of known people: each is followed at the neighbour nearest its author.

Whoever first names a chain becomes its source, so ways are as long as the order in which nodes met
has made them: among thirty up to ten hops, where four would do. So each node tells how many hops
lie between it and an author, and follows the chain where there are fewer than at its source.

A neighbour may claim any number. If it then keeps news back, it is replaced as any source is
(`source_choice`), and for CLAIM_KEPT_S gets the chain again only for a smaller claim than its last,
in whichever session.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

import trio

from passby.node.network.interface import PeerId
from passby.node.storage.chains import Chains
from passby.node.sync.source_choice import SourceChoice, SourceNeighbour
from passby.protocol.limits import SCOPE_AUTHORS_MAX
from passby.protocol.sync_messages import Scope

HOPS_MAX: Final = 16
"""A longer way counts as unknown: nodes that follow each other in a circle would count for ever."""
HOPS_GUESSED: Final = 3
"""Taken for a source that tells none: it is of an older version, or does not know the author."""
CLAIM_KEPT_S: Final = 600
"""So long a false claim costs one stall; an honest neighbour that was cut off waits so long."""
CLAIMS_KEPT_MAX: Final = 8 * SCOPE_AUTHORS_MAX
"""Those of eight neighbours for a whole scope. While so many are kept, no chain is moved."""


class ShortestPaths:
    """Moves chains to nearer neighbours, and knows how far their authors are.

    Args:
        links: the sessions that there are: a live view.
        sources: where each chain is followed.
        chains: what is held.
        scope: lists the authors whose ways count.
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
        """(neighbour, author) -> the hops for which the chain was moved there, and when."""
        self.hops: dict[bytes, int] = {}
        """Author -> the hops from there to here, 1 for a neighbour; only those that are known."""
        self.is_due = False
        """Whether a source, what a neighbour tells, or the scope has changed since `look`."""

    def look(self) -> None:
        """Follow chains where they come a shorter way, and tell neighbours what has changed."""
        scope = self._scope()
        if not self.is_due or scope is None:
            return
        self.is_due = False
        since_s = trio.current_time() - CLAIM_KEPT_S
        self._claims = {key: claim for key, claim in self._claims.items() if claim[1] > since_s}
        found = ((author, self._shorten(author)) for author in sorted(scope.authors))
        hops = {author: far + 1 for author, far in found if far is not None and far < HOPS_MAX}
        if hops != self.hops:
            self.hops = hops
            for link in self._links.values():
                link.session.hops.tell(hops)
                link.wake_writer()

    def _shorten(self, author: bytes) -> int | None:
        """Move a chain if that is worth it; return the hops to its source then, None if unknown."""
        source = self._links.get(self._sources.at.get(author, ""))
        if source is None:
            return None
        now = 0 if source.author == author else source.session.hops.theirs.get(author)
        if len(self._claims) >= CLAIMS_KEPT_MAX:
            return now
        nearer = [
            (told, link)
            for link in self._links.values()
            if (told := link.session.hops.theirs.get(author, HOPS_MAX))
            < (HOPS_GUESSED if now is None else now)
            and told < self._claims.get((link.peer, author), (HOPS_MAX,))[0]
        ]
        if nearer and source.session.named_seq(author) > self._chains.head_seq(author):
            # What is on its way would come twice.
            self.is_due = True
            return now
        for told, link in sorted(nearer, key=lambda found: found[0]):
            if self._sources.move(author, link):
                self._claims[link.peer, author] = told, trio.current_time()
                self._claims.pop((source.peer, author), None)  # it has kept nothing back
                return told
        return now
