"""Predictions of falling prices, depletion dates and the next location."""

from __future__ import annotations

import numpy as np

from passby.node.features.learning.depletion_forecast import Level, runs_out
from passby.node.features.learning.location_prediction import NEW_PLACE, LocationModel, Stay
from passby.node.features.learning.price_planning import SHARES, PastSales, goes_within, plan

HOME, WORK, PARK = 1, 2, 3


def test_planned_prices_fall_over_time_and_free_items_are_predicted_to_be_taken_sooner() -> None:
    chances = PastSales().chances()
    planned = plan(chances, 14)
    assert list(planned.shares) == sorted(planned.shares, reverse=True)
    assert planned.shares[0] > planned.shares[-1]
    assert goes_within(chances, 0, 3) > 0.9 > goes_within(chances, 1.0, 3)
    assert plan(chances, 14, least=0.5).shares[-1] >= 0.5


def test_the_starting_price_follows_past_sale_prices() -> None:
    dear, cheap = PastSales(), PastSales()
    for _ in range(200):
        for share in SHARES.tolist():
            dear.note(3, share, gone=share <= 1.3)
            cheap.note(3, share, gone=share <= 0.3)
    assert plan(dear.chances(), 3).shares[0] >= 1.15
    assert plan(cheap.chances(), 3).shares[0] <= 0.4
    lower_first = cheap.chances()
    assert (np.diff(lower_first, axis=1) <= 1e-12).all()


def test_depletion_is_forecast_from_usage_and_ignores_refills() -> None:
    levels = [Level(day, 100 - 5 * (day % 15)) for day in range(40)]
    found = runs_out(levels)
    assert found is not None
    assert found.early <= found.likely <= found.late
    assert abs(found.likely - levels[-1].left / 5) < 1.5


def test_no_depletion_date_is_forecast_without_enough_usage() -> None:
    assert runs_out([]) is None
    assert runs_out([Level(day, 100) for day in range(30)]) is None
    assert runs_out([Level(0, 10), Level(1, 9), Level(2, 8)]) is None


def test_a_daily_commuter_is_predicted_to_be_at_work() -> None:
    stays = [
        Stay(24 * day + hour, place)
        for day in range(4, 4 + 7 * 6)
        for hour, place in ((8, HOME), (9, WORK if (day + 3) % 7 < 5 else PARK), (18, HOME))
    ]
    whereabouts = LocationModel()
    whereabouts.learn(stays)
    monday, saturday = 24 * 46, 24 * 51
    told = whereabouts.next(HOME, monday + 9)
    assert max(told, key=lambda place: told[place]) == WORK
    assert abs(sum(told.values()) - (1 - NEW_PLACE)) < 1e-9
    assert whereabouts.next(HOME, saturday + 9)[PARK] > told[PARK]
    assert LocationModel().next(HOME, monday) == {HOME: 1 - NEW_PLACE}
