"""Forecasts of what is asked for, and which one is used."""

from __future__ import annotations

import numpy as np
import pytest

from passby.node.features.learning.demand_forecast_models import (
    DAYS_MIN,
    GUESSES,
    Counts,
    LeakError,
    band,
    check_no_lookahead,
    expected_demand,
    judged,
    poisson_deviance,
    quantile,
    spread_scored,
)

DAYS, KINDS = 200, 30


def street(seed: int = 1) -> Counts:
    """Return a street that asks for twice as much at the weekend, and ever more."""
    dice = np.random.default_rng(seed)
    day = np.arange(DAYS)[:, None]
    busy = np.where(day % 7 >= 5, 2.0, 1.0) * (1 + day / DAYS)
    return dice.poisson(busy * dice.gamma(1, 1, KINDS)).astype(float)


def noise(seed: int) -> Counts:
    dice = np.random.default_rng(seed)
    return dice.poisson(dice.gamma(1, 1, KINDS), (DAYS, KINDS)).astype(float)


def test_a_street_with_habits_is_foretold_better_than_by_any_simple_guess() -> None:
    verdict = judged("model", expected_demand, GUESSES, street())
    assert verdict.used == "model"
    model = verdict.scores.pop("model")  # type: ignore[attr-defined]
    assert model.deviance < min(one.deviance for one in verdict.scores.values())
    assert abs(model.bias) < 0.05
    assert 0.85 < spread_scored(expected_demand, street()).held < 0.95


@pytest.mark.slow
def test_where_nothing_can_be_learnt_no_model_is_used() -> None:
    assert all(
        judged("model", expected_demand, GUESSES, noise(seed)).used != "model" for seed in range(5)
    )


def test_too_few_days_say_nothing() -> None:
    assert judged("model", expected_demand, GUESSES, street()[: DAYS_MIN - 1]).used is None


@pytest.mark.slow
def test_who_looks_ahead_is_caught() -> None:
    def leaks(counts: Counts) -> Counts:
        expected = expected_demand(counts)
        expected[:-1] = (expected[:-1] + counts) / 2
        return expected

    for honest in (expected_demand, *GUESSES.values()):
        check_no_lookahead(honest, street())
    with pytest.raises(LeakError):
        judged("model", leaks, GUESSES, street())


def test_a_new_kind_is_expected_as_others_of_its_sort_are() -> None:
    counts = np.zeros((60, 4))
    counts[:, 0], counts[:, 2] = 8, 1
    expected = expected_demand(counts, np.array([0, 0, 1, 1]))[-1]
    assert expected[1] > 2 * expected[3] > 0


def test_an_empty_street_is_no_error() -> None:
    assert expected_demand(np.zeros((10, 0))).shape == (11, 0)
    assert not expected_demand(np.zeros((10, 3))).any()


def test_bands_hold_nine_of_ten_also_of_small_numbers() -> None:
    dice = np.random.default_rng(3)
    mean = dice.gamma(1, 2, 20_000)
    came = dice.negative_binomial(mean / 0.5, 1 / 1.5)
    low, high = band(mean, np.array(1.5))
    assert 0.88 < ((came >= low) & (came <= high)).mean() < 0.93
    assert 0.9 <= (came <= quantile(0.9, mean, np.array(1.5))).mean() < 0.97


def test_the_deviance_is_least_for_what_is_true() -> None:
    counts = np.random.default_rng(4).poisson(3.0, 5_000).astype(float)
    lost = [poisson_deviance(counts, np.full(5_000, mean)).mean() for mean in (2.0, 3.0, 4.0)]
    assert min(lost) == lost[1]
