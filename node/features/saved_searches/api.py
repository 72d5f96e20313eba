"""Wishes: requests that no neighbour hears of; and the garage, own things that products may fit.

A wish is compared with every offer that comes, and buys by itself where a rule says so
(`auto_buy.py`); where several want one lot they bid, and its lister's node decides (`auctions.py`).
The home keeps them in `wishes.json`, `taken.json` and `garage.json`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from passby.node.feature import NodeFeature, route

if TYPE_CHECKING:
    from passby.node.api.service import Service
    from passby.node.parsing.json_value import Json
    from passby.node.participant import Participant


class SavedSearchesFeature(NodeFeature):
    """Keeps wishes and own things, and tells of what fits them."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.saved_searches.components import WishParts

        self._parts = WishParts(node)
        self.wishes = self._parts.wishes

    @staticmethod
    def take_part(node: Participant) -> None:
        from passby.node.features.saved_searches.auctions import Auctions

        auctions = Auctions(node.messenger, node.quotes, node.rules, node.chains, node.clock)
        node.desk.on_trade(auctions.see_trade)
        node.add("auctions", auctions, auctions.run)

    @route("GET /v1/wishes")
    async def every(self, limit: int = 20) -> Json:
        """Return every wish with at most `limit` matches."""
        return {"wishes": self._parts.shown(limit)}

    @route("POST /v1/wishes")
    async def save(
        self, lot: dict[str, Any], buys_every_days: int | None = None, *, limit: int = 20
    ) -> Json:
        """Save a wish, and return it with what fits it already."""
        from passby.node.market.listing import read_listed

        wish = self._parts.wishes.save(read_listed(lot), buys_every_days)
        self._parts.buying.look()
        return self._parts.with_matches(wish, limit)

    @route("POST /v1/wishes/{id}/drop")
    async def drop(self, id: str) -> Json:
        """Forget a wish."""
        return {"id": self._parts.wishes.drop(id).id}

    @route("GET /v1/garage")
    async def garage(self) -> Json:
        """Return the own things."""
        return {"things": list(self._parts.things())}

    @route("POST /v1/garage")
    async def add(self, name: str) -> Json:
        """Keep a thing; lots that fit it then say so."""
        thing = self._parts.garage.add(name)
        return {"id": thing.id, "name": thing.name}

    @route("POST /v1/garage/{id}/drop")
    async def remove(self, id: str) -> Json:
        """Forget a thing."""
        return {"id": self._parts.garage.drop(id).id}
