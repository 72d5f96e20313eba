"""Item-to-item recommendations, and the limits on notifications about them."""

from __future__ import annotations

import numpy as np

from passby.node.features.learning.recommendations import (
    HINTS_A_WEEK,
    Hints,
    HomeHabits,
    learn_together,
    popular,
)

NAPPIES, PUSHCHAIR, DRILL, SAW, BREAD = range(5)
FAMILY, BUILDER = (NAPPIES, PUSHCHAIR, BREAD), (DRILL, SAW, BREAD)


def sample_requests() -> tuple[list[int], list[int]]:
    """Return sample requests of 20 families and 20 builders, as (user ids, product types)."""
    pairs = [(who, kind) for who in range(40) for kind in (FAMILY if who < 20 else BUILDER)]
    people, kinds = zip(*pairs, strict=True)
    return list(people), list(kinds)


def test_a_product_that_is_often_requested_with_the_users_products_is_recommended() -> None:
    together = learn_together(*sample_requests())
    first = together.suggest([NAPPIES, BREAD], 3)[0]
    assert first.kind == PUSHCHAIR
    assert first.because[0] == NAPPIES
    assert popular(sample_requests()[1], [NAPPIES], 1) == [BREAD]


def test_unknown_or_empty_input_gives_no_recommendations() -> None:
    together = learn_together(*sample_requests())
    assert together.suggest([99], 3) == []
    assert together.speaks_for(99, [NAPPIES]) == (0.0, ())
    assert learn_together([], []).suggest([NAPPIES], 3) == []
    assert learn_together([0], [0]).suggest([0], 3) == []


def test_a_recurring_purchase_scores_higher_when_it_is_due_again() -> None:
    habits = HomeHabits()
    for day in range(0, 57, 14):
        habits.got(BREAD, day)
    just_served, due = (habits.suits(BREAD, day, None) for day in (57, 70))
    assert due.chance > 2 * just_served.chance
    assert due.because == (BREAD,)
    assert habits.suits(DRILL, 70, None).chance == 0


def test_recommendation_notifications_are_limited_to_three_a_week() -> None:
    dice, hints = np.random.default_rng(1), Hints()
    told = [day / 20 for day in range(20 * 60) if hints.is_worth(float(dice.random()), day / 20)]
    assert len(told) > 2 * 60 / 7
    assert all(sum(start <= day < start + 7 for day in told) <= HINTS_A_WEEK for start in told)


def test_a_recommendation_with_a_zero_score_causes_no_notification() -> None:
    hints = Hints()
    assert not any(hints.is_worth(0.0, day) for day in range(10))


def test_a_product_type_is_recommended_once_a_week_despite_future_dated_notifications() -> None:
    hints = Hints([900.0, 901.0, 902.0])
    told = [hints.is_worth(0.9, day, "food/honey") for day in (10, 11, 16, 17.5)]
    assert told == [True, False, False, True]
    assert hints.is_worth(0.9, 17.6, "food/eggs")
