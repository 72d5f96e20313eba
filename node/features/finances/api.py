"""API routes for the user's trading totals and outstanding payments."""

from __future__ import annotations

from typing import TYPE_CHECKING

from passby.node.api.payment_types import OwedJson
from passby.node.feature import NodeFeature, route
from passby.node.features.finances.responses import TradingTotalsJson

if TYPE_CHECKING:
    from passby.node.api.service import Service


class FinancesFeature(NodeFeature):
    """Computes totals and debts over the trades of all the user's devices."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.finances.totals import TotalsApi

        self._sums = TotalsApi(node.participant)
        vars(node)["sums"] = self._sums  # for backward compatibility
        self.deals_of = node.deals_of = self._sums.deals_of
        self.all_time_sums = self._sums.sums
        node.tasks["trading totals"] = self._sums.prepare

    @route("GET /v1/totals")
    async def totals(self, from_ms: int = 0, until_ms: int | None = None) -> TradingTotalsJson:
        """Return how much you earned, spent, saved, gave, got, lent, borrowed and swapped.

        The trades of all your devices count, and each currency is totalled separately. Money counts
        once its receipt is signed, and goods count once they have changed hands.

        Args:
            from_ms: The start of the period.
            until_ms: The exclusive end of the period. By default it has no end.
        """
        return await self._sums.totals(from_ms, until_ms)

    @route("GET /v1/owed")
    async def owed(self) -> OwedJson:
        """List the agreed payments that are not confirmed yet, and how to settle each."""
        return await self._sums.owed()
