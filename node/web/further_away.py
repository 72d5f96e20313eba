"""When the home and search pages also show listings from beyond the user's radius."""

from __future__ import annotations

from typing import Final

from passby.node.api.listing_types import LotJson

FEW_NEARBY: Final = 8
"""Number of nearby listings below which a page adds those that are further away."""
ANY_DISTANCE_M: Final = 20_000_000
"""A search radius that covers the Earth."""


def further_away(everywhere: list[LotJson], nearby: list[LotJson], limit: int) -> list[LotJson]:
    """Return the first `limit` listings of `everywhere` that are not in `nearby`."""
    shown = {lot["id"] for lot in nearby}
    return [lot for lot in everywhere if lot["id"] not in shown][:limit]
