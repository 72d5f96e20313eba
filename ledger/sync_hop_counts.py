"""Through how many nodes each side of a sync session gets the news of a chain.

Only of authors that both scopes list: these are few, say most, and both sides know already that the
other cares for them. Nothing that is heard here can be proven; it only suggests whom to ask.
"""

from __future__ import annotations

from collections.abc import Mapping

from passby.ledger.sync_serve import SessionScopes
from passby.protocol.sync_messages import Hops


class SessionHops:
    """What is told and heard in one session; each holds at most the authors of a scope.

    Args:
        scopes: knows whom both sides list.
    """

    def __init__(self, scopes: SessionScopes) -> None:
        self.theirs: dict[bytes, int] = {}
        """Author -> the hops to the peer, where it knows them."""
        self._scopes = scopes
        self._ours: Mapping[bytes, int] = {}
        self._said: dict[bytes, int] = {}
        self._is_due = False

    def tell(self, ours: Mapping[bytes, int]) -> None:
        """Have the peer told what differs from before; `ours` has all hops that are known."""
        self._ours, self._is_due = ours, True

    def rescoped(self) -> None:
        """Note that one of the scopes is another: what both no longer list is forgotten."""
        listed = self._scopes.listed_by_both
        self.theirs = {author: self.theirs[author] for author in self.theirs.keys() & listed}
        self._said = {author: self._said[author] for author in self._said.keys() & listed}
        self._is_due = True

    def hear(self, message: Hops) -> None:
        """Take what the peer tells."""
        listed = self._scopes.listed_by_both
        for author, hops in message.hops:
            if hops and author in listed:
                self.theirs[author] = hops
            else:
                self.theirs.pop(author, None)

    def take_unsaid(self) -> Hops | None:
        """Return what is to be said, once."""
        if not self._is_due:
            return None
        self._is_due = False
        changed = tuple(
            (author, hops)
            for author in sorted(self._scopes.listed_by_both)
            if (hops := self._ours.get(author, 0)) != self._said.get(author, 0)
        )
        self._said.update(changed)
        return Hops(changed) if changed else None
