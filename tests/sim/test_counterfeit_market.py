"""A market day with four counterfeiters. `passby dev simulate market` runs it with 40 nodes."""

from __future__ import annotations

import pytest

from passby.node.lab.simulate.counterfeit_market import HOMES_LEAST, market_day

pytestmark = pytest.mark.slow


@pytest.mark.long
def test_buyers_are_warned_of_every_counterfeit_and_honest_offers_are_not_flagged() -> None:
    found = market_day(HOMES_LEAST, seed=1)
    assert (found.cheats_seen, found.unwarned) == (5 * HOMES_LEAST, 0)
    assert (found.honest_seen > 0, found.marked) == (True, 0)
    assert found.informed > 0
    assert found.both_marked == HOMES_LEAST - 1
    assert found.holds
