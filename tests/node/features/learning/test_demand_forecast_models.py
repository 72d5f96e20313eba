"""Demand forecast models, and the choice between them."""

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


def daily_counts(seed: int = 1) -> Counts:
    """Return daily request counts that double at weekends and grow over time."""
    dice = np.random.default_rng(seed)
    day = np.arange(DAYS)[:, None]
    busy = np.where(day % 7 >= 5, 2.0, 1.0) * (1 + day / DAYS)
    return dice.poisson(busy * dice.gamma(1, 1, KINDS)).astype(float)


def noise(seed: int) -> Counts:
    dice = np.random.default_rng(seed)
    return dice.poisson(dice.gamma(1, 1, KINDS), (DAYS, KINDS)).astype(float)


@pytest.mark.slow
def test_the_model_beats_every_baseline_on_demand_with_a_pattern() -> None:
    verdict = judged("model", expected_demand, GUESSES, daily_counts())
    assert verdict.used == "model"
    model = verdict.scores.pop("model")  # type: ignore[attr-defined]
    assert model.deviance < min(one.deviance for one in verdict.scores.values())
    assert abs(model.bias) < 0.05
    assert 0.85 < spread_scored(expected_demand, daily_counts()).held < 0.95


@pytest.mark.slow
def test_the_forecast_model_is_not_chosen_over_the_baselines_for_purely_random_demand() -> None:
    assert all(
        judged("model", expected_demand, GUESSES, noise(seed)).used != "model" for seed in range(5)
    )


def test_no_forecast_is_used_with_too_few_days() -> None:
    assert judged("model", expected_demand, GUESSES, daily_counts()[: DAYS_MIN - 1]).used is None


@pytest.mark.slow
def test_a_model_that_uses_future_data_is_detected() -> None:
    def leaks(counts: Counts) -> Counts:
        expected = expected_demand(counts)
        expected[:-1] = (expected[:-1] + counts) / 2
        return expected

    for honest in (expected_demand, *GUESSES.values()):
        check_no_lookahead(honest, daily_counts())
    with pytest.raises(LeakError):
        judged("model", leaks, GUESSES, daily_counts())


def test_a_new_product_type_is_forecast_from_its_category() -> None:
    counts = np.zeros((60, 4))
    counts[:, 0], counts[:, 2] = 8, 1
    expected = expected_demand(counts, np.array([0, 0, 1, 1]))[-1]
    assert expected[1] > 2 * expected[3] > 0


def test_empty_data_is_not_an_error() -> None:
    assert expected_demand(np.zeros((10, 0))).shape == (11, 0)
    assert not expected_demand(np.zeros((10, 3))).any()


def test_prediction_intervals_cover_90_percent_even_for_small_counts() -> None:
    dice = np.random.default_rng(3)
    mean = dice.gamma(1, 2, 20_000)
    came = dice.negative_binomial(mean / 0.5, 1 / 1.5)
    low, high = band(mean, np.array(1.5))
    assert 0.88 < ((came >= low) & (came <= high)).mean() < 0.93
    assert 0.9 <= (came <= quantile(0.9, mean, np.array(1.5))).mean() < 0.97


def test_deviance_is_lowest_at_the_true_mean() -> None:
    counts = np.random.default_rng(4).poisson(3.0, 5_000).astype(float)
    lost = [poisson_deviance(counts, np.full(5_000, mean)).mean() for mean in (2.0, 3.0, 4.0)]
    assert min(lost) == lost[1]
