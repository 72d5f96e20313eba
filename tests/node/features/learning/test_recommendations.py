"""What goes together, and what a person is told of."""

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


def asked() -> tuple[list[int], list[int]]:
    """Return what 20 families and 20 builders asked for."""
    pairs = [(who, kind) for who in range(40) for kind in (FAMILY if who < 20 else BUILDER)]
    people, kinds = zip(*pairs, strict=True)
    return list(people), list(kinds)


def test_who_has_nappies_is_told_of_a_pushchair_and_why() -> None:
    together = learn_together(*asked())
    first = together.suggest([NAPPIES, BREAD], 3)[0]
    assert first.kind == PUSHCHAIR
    assert first.because[0] == NAPPIES
    assert popular(asked()[1], [NAPPIES], 1) == [BREAD]


def test_what_is_unknown_or_empty_says_nothing() -> None:
    together = learn_together(*asked())
    assert together.suggest([99], 3) == []
    assert together.speaks_for(99, [NAPPIES]) == (0.0, ())
    assert learn_together([], []).suggest([NAPPIES], 3) == []
    assert learn_together([0], [0]).suggest([0], 3) == []


def test_a_habit_speaks_for_an_offer_when_it_is_time_again() -> None:
    habits = HomeHabits()
    for day in range(0, 57, 14):
        habits.got(BREAD, day)
    just_served, due = (habits.suits(BREAD, day, None) for day in (57, 70))
    assert due.chance > 2 * just_served.chance
    assert due.because == (BREAD,)
    assert habits.suits(DRILL, 70, None).chance == 0


def test_nobody_is_told_more_than_three_times_a_week_however_much_comes() -> None:
    dice, hints = np.random.default_rng(1), Hints()
    told = [day / 20 for day in range(20 * 60) if hints.is_worth(float(dice.random()), day / 20)]
    assert len(told) > 2 * 60 / 7
    assert all(sum(start <= day < start + 7 for day in told) <= HINTS_A_WEEK for start in told)


def test_what_suits_nobody_is_told_to_nobody() -> None:
    hints = Hints()
    assert not any(hints.is_worth(0.0, day) for day in range(10))


def test_a_week_has_one_hint_of_a_kind_and_a_wrong_clock_silences_none() -> None:
    hints = Hints([900.0, 901.0, 902.0])
    told = [hints.is_worth(0.9, day, "food/honey") for day in (10, 11, 16, 17.5)]
    assert told == [True, False, False, True]
    assert hints.is_worth(0.9, 17.6, "food/eggs")
