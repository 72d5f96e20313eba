"""How precisely a node reveals its location through its listings and topic subscriptions.

The fewer authors are known in a cell, the coarser the cell that a listing publishes (k-anonymity).
Only authors in the user's web of trust count. Otherwise an attacker could invent neighbours and
make an isolated house look like one of many.

The `crowd` setting defaults to 1, which disables coarsening. If everyone raised it, nobody would be
the first to publish a fine cell, and the first users in a region would not find each other.

With `wide`, a node subscribes to the same topics as every other such node in a larger cell. Adding
random decoy topics would not work, because an observer who sees the same user twice could identify
the decoys.
"""

from __future__ import annotations

from passby.geo.cells import LEVELS, Coarsened, coarsen, parent_at, revealed_topic, topics_around
from passby.node.market.market import Market
from passby.node.trust.web_of_trust import WebOfTrust


class LocationPrivacy:
    """Applies the user's location privacy settings to published cells and subscribed topics.

    Args:
        market: provides the node's location and the locations of other authors' listings.
        circle: the web of trust. Only its members count towards `crowd`.
        author: this device's key.
        crowd: the minimum number of authors in a cell for it to be published. 1 allows any cell.
        wide: whether to subscribe to the topics of a larger area, to hide the exact topic cell.
    """

    def __init__(
        self, market: Market, circle: WebOfTrust, author: bytes, crowd: int, *, wide: bool
    ) -> None:
        self._market = market
        self._web_of_trust = circle
        self._author = author
        self._crowd = crowd
        self.topic = revealed_topic(market.home, wide=wide)
        """The topic cell that may be revealed to peers as this node's location."""
        self.topics = topics_around(market.home, wide=wide)

    def told(self, cell: int) -> Coarsened | None:
        """Return the coarser H3 cell to publish instead of `cell`, or None if `cell` can be used.

        A cell hides the user's location only if it has at least `crowd` trusted authors. If no cell
        does, the result is the cell of the gossip topic, which is the coarsest allowed.
        """
        if self._crowd <= 1:
            return None
        counts = {
            ancestor: self._authors_in(ancestor)
            for ancestor in {parent_at(cell, level) for level in LEVELS}
        }
        coarsened = coarsen(cell, counts, self._crowd)
        return None if coarsened.cell == cell else coarsened

    def cell(self, cell: int) -> int:
        """Return the H3 cell to publish for a listing: `cell`, or a coarser one for privacy."""
        coarsened = self.told(cell)
        return cell if coarsened is None else coarsened.cell

    def _authors_in(self, cell: int) -> int:
        """Count the trusted authors with a listing in `cell`, plus one for this device."""
        books = (self._market.offers, self._market.requests)
        authors = set[bytes]().union(*(book.authors_within(cell) for book in books))
        return 1 + sum(self._web_of_trust.has(author) for author in authors - {self._author})
