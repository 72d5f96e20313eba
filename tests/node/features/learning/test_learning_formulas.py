"""The statistical formulas, checked against their definitions."""

from __future__ import annotations

import math

import numpy as np
import pytest

from passby.node.features.learning.demand_forecast_models import chance_up_to, quantile
from passby.node.features.learning.depletion_forecast import _gamma_above
from passby.node.features.learning.price_planning import _falling
from passby.node.features.learning.recommendations import _solve


def poisson_up_to(most: int, mean: float) -> float:
    return sum(math.exp(k * math.log(mean) - mean - math.lgamma(k + 1)) for k in range(most + 1))


@pytest.mark.parametrize(("most", "mean"), [(0, 0.5), (3, 2.0), (29, 25.0), (1999, 2050.0)])
def test_counts_without_overdispersion_are_poisson(most: int, mean: float) -> None:
    right = poisson_up_to(most, mean)
    assert chance_up_to(np.array(most), np.array(mean), np.array(1.0)) == pytest.approx(right)
    assert quantile(right - 1e-6, np.array(mean), np.array(1.0)) == most
    # The time until the next event is gamma distributed.
    assert _gamma_above(most + 1, mean) == pytest.approx(right, abs=1e-5)


def test_overdispersed_counts_are_negative_binomial() -> None:
    """With a dispersion factor of 1 + mean, the negative binomial distribution is geometric."""
    most = np.arange(20.0)
    assert chance_up_to(most, np.array(3.0), np.array(4.0)) == pytest.approx(1 - 0.75 ** (most + 1))


def test_incomplete_gamma_matches_erfc_at_one_half_and_has_the_right_limits() -> None:
    assert _gamma_above(0.5, 2.0) == pytest.approx(math.erfc(math.sqrt(2)))
    assert [_gamma_above(3, 0), _gamma_above(3, 1e12), _gamma_above(1e12, 1)] == [1, 0, 1]


def test_isotonic_regression_pools_rising_probabilities_by_weight() -> None:
    found = _falling(np.array([0.9, 0.4, 0.3, 0.8, 0.1]), np.array([1.0, 1, 1, 2, 1]))
    assert found == pytest.approx([0.9, 0.575, 0.575, 0.575, 0.1])


def test_the_block_solver_handles_a_linear_system_larger_than_one_block() -> None:
    table = (np.random.default_rng(1).random((530, 40)) < 0.2).astype(np.float32)
    square = table @ table.T + 200 * np.eye(530, dtype=np.float32)
    assert np.allclose(square @ _solve(square.copy(), table.copy()), table, atol=1e-4)
