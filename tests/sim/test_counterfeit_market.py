"""A market day with four cheats; `passby dev simulate market` plays it with forty homes."""

from __future__ import annotations

import pytest

from passby.node.lab.simulate.counterfeit_market import HOMES_LEAST, market_day

pytestmark = pytest.mark.slow


def test_every_buyer_is_warned_of_cheats_and_an_honest_seller_only_until_the_way_is_shown() -> None:
    found = market_day(HOMES_LEAST, seed=1)
    assert (found.cheats_seen, found.unwarned) == (5 * HOMES_LEAST, 0)
    assert (found.honest_seen > 0, found.marked) == (True, 0)
    assert found.informed > 0
    assert found.both_marked == HOMES_LEAST - 1
    assert found.holds
