"""API routes for the user's trading totals and outstanding payments."""

from __future__ import annotations

from typing import TYPE_CHECKING

from passby.node.feature import NodeFeature, route

if TYPE_CHECKING:
    from passby.node.api.service import Service
    from passby.node.parsing.json_value import Json


class FinancesFeature(NodeFeature):
    """Computes totals and debts over the trades of all the user's devices."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.finances.totals import TotalsApi

        self._sums = TotalsApi(node.participant)
        vars(node)["sums"] = self._sums  # for backward compatibility
        self.deals_of = node.deals_of = self._sums.deals_of

    @route("GET /v1/totals")
    async def totals(self, from_ms: int = 0, until_ms: int | None = None) -> Json:
        """Return how much the user earned, spent, saved, gave, got, lent, borrowed and swapped.

        Args:
            from_ms: the start of the period, in Unix milliseconds.
            until_ms: the exclusive end of the period, or None for no end.
        """
        return await self._sums.totals(from_ms, until_ms)

    @route("GET /v1/owed")
    async def owed(self) -> Json:
        """Return the agreed payments that are not confirmed yet, and how to settle each."""
        return await self._sums.owed()
