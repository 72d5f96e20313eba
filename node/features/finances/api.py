"""Money in plain sight: who owes whom, and what the person's trades have brought them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from passby.node.feature import NodeFeature, route

if TYPE_CHECKING:
    from passby.node.api.service import Service
    from passby.node.parsing.json_value import Json


class FinancesFeature(NodeFeature):
    """Sums over the trades of all of the person's devices."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.finances.totals import TotalsApi

        self._sums = TotalsApi(node.participant)
        vars(node)["sums"] = self._sums  # where programs of before look for it
        self.deals_of = node.deals_of = self._sums.deals_of

    @route("GET /v1/totals")
    async def totals(self, from_ms: int = 0, until_ms: int | None = None) -> Json:
        """Return what was earned, spent, given, got, lent, borrowed, swapped and saved.

        Args:
            from_ms: what counts from then on.
            until_ms: and before then; None: up to now.
        """
        return await self._sums.totals(from_ms, until_ms)

    @route("GET /v1/owed")
    async def owed(self) -> Json:
        """Return what is agreed to be paid and not confirmed, by whom, and what settles it."""
        return await self._sums.owed()
