"""Exchange hop counts: how many nodes an author's new entries pass to reach each side.

Hop counts cover only the authors that both scopes list. These are few, write the most, and each
side already knows that the other is interested in them. The counts cannot be verified and only
suggest which peer to subscribe with.
"""

from __future__ import annotations

from collections.abc import Mapping

from passby.ledger.sync_serve import SessionScopes
from passby.protocol.sync_messages import Hops


class SessionHops:
    """The hop counts exchanged in one sync session, for authors that both sides list.

    A hop count is the number of network hops that an author's new entries take to reach one side.
    It is 1 if they come directly from the author.

    Args:
        scopes: provides the authors that both sides list.
    """

    def __init__(self, scopes: SessionScopes) -> None:
        self.theirs: dict[bytes, int] = {}
        """The peer's hop count for each author, where the peer knows it."""
        self._scopes = scopes
        self._ours: Mapping[bytes, int] = {}
        self._sent: dict[bytes, int] = {}
        self._is_dirty = False

    def tell(self, ours: Mapping[bytes, int]) -> None:
        """Set our hop count for each author. Changes are sent for authors that both sides list."""
        self._ours, self._is_dirty = ours, True

    def rescoped(self) -> None:
        """Drop the hop counts of authors that are no longer in both sides' sync scopes.

        Call this when either side changes its scope, the set of chains that it wants announced.
        """
        listed = self._scopes.listed_by_both
        self.theirs = {author: self.theirs[author] for author in self.theirs.keys() & listed}
        self._sent = {author: self._sent[author] for author in self._sent.keys() & listed}
        self._is_dirty = True

    def hear(self, message: Hops) -> None:
        """Record the hop counts in the peer's HOPS message. A count of 0 means unknown."""
        listed = self._scopes.listed_by_both
        for author, hops in message.hops:
            if hops and author in listed:
                self.theirs[author] = hops
            else:
                self.theirs.pop(author, None)

    def take_unsaid(self) -> Hops | None:
        """Return a HOPS message with the counts changed since the last call, or None."""
        if not self._is_dirty:
            return None
        self._is_dirty = False
        changed = tuple(
            (author, hops)
            for author in sorted(self._scopes.listed_by_both)
            if (hops := self._ours.get(author, 0)) != self._sent.get(author, 0)
        )
        self._sent.update(changed)
        return Hops(changed) if changed else None
