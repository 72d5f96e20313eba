"""How precisely this node says where it is: by the cells of its lots, and the topics it listens to.

The fewer people are known to live in a cell, the wider is the cell that a lot publishes. Only those
count for whom somebody known here vouches: otherwise anybody could invent neighbours, and make a
lonely house look like one of many.

`crowd` is 1 unless it is set. If everybody set it, nobody would be the first to tell a fine cell,
and the first neighbours of a region would not find each other. With `wide` a node listens to just
the topics that all homes of its wide cell listen to: random topics beside the true ones would be
found out by whoever sees the same person twice.
"""

from __future__ import annotations

from passby.geo.cells import LEVELS, Coarsened, coarsen, parent_at, told_topic, topics_around
from passby.node.market.market import Market
from passby.node.trust.web_of_trust import WebOfTrust


class LocationPrivacy:
    """Which cells are published, as the person has chosen.

    Args:
        market: who lists where.
        circle: whose lots count as neighbours.
        author: this device.
        crowd: how many authors a cell must have before a lot publishes it; 1 publishes any.
        wide: whether this node listens to the topics of all homes of a wider cell.
    """

    def __init__(
        self, market: Market, circle: WebOfTrust, author: bytes, crowd: int, *, wide: bool
    ) -> None:
        self._market = market
        self._circle = circle
        self._author = author
        self._crowd = crowd
        self.topic = told_topic(market.home, wide=wide)
        """The topic cell that neighbours may be told."""
        self.topics = topics_around(market.home, wide=wide)

    def told(self, cell: int) -> Coarsened | None:
        """Return the wider cell that a lot at `cell` publishes; None if it publishes `cell`."""
        if self._crowd <= 1:
            return None
        counts = {at: self._authors_in(at) for at in {parent_at(cell, level) for level in LEVELS}}
        found = coarsen(cell, counts, self._crowd)
        return None if found.cell == cell else found

    def cell(self, cell: int) -> int:
        """Return the cell that a lot at `cell` publishes."""
        found = self.told(cell)
        return cell if found is None else found.cell

    def _authors_in(self, cell: int) -> int:
        """Count this device and the known authors with a lot in a cell."""
        books = (self._market.offers, self._market.requests)
        seen = set[bytes]().union(*(book.authors_within(cell) for book in books))
        return 1 + sum(self._circle.has(author) for author in seen - {self._author})
