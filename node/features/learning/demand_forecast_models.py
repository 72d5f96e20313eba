"""Demand forecasting models and baselines, and the test that chooses between them.

Each forecaster is evaluated on this node's own data, on days that it has not seen. The model is
used only if it beats the best baseline by a statistically significant margin. Otherwise the
baseline is used, and the report says so. With too little data, neither is chosen.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from itertools import product
from types import MappingProxyType
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

# Daily demand per product type: the model, and the baselines that it must beat.
#
# A forecaster takes the observed counts, of shape (days, kinds), and returns the expected counts,
# of shape (days + 1, kinds). Row t may depend only on the days before t, so the last row is the
# forecast for the next day. `check_no_lookahead` verifies this.
#
# The model factors demand into components that change at different speeds: the total level (weeks),
# each product type's share of it (months), and the weekday pattern (months). A rare product type
# borrows its share from others in its group. The forecasts for all the half-lives in `SPEEDS` are
# averaged, weighted each day by their likelihood on the preceding days.

Counts = NDArray[np.float64]
Forecaster = Callable[[Counts], Counts]

SHARE_DAYS: Final = (30.0, 120.0, 480.0)
LEVEL_DAYS: Final = (7.0, 14.0, 28.0, 56.0, 112.0)
"""Candidate half-lives in days for smoothing the total level of demand.

`SHARE_DAYS` lists the candidates for each product type's share.
"""
WEEKDAY_DAYS: Final = 365.0
SPEEDS: Final = tuple(product(SHARE_DAYS, LEVEL_DAYS))
JUDGED_DAYS: Final = 45.0
"""Half-life in days of the past losses that weight the candidates in `SPEEDS`."""
LEAST: Final = 1e-2
"""Lower bound on an expected count, so that one supposedly impossible event cannot dominate."""
_GROUP_PRIOR_COUNT: Final = 3.0
"""Pseudo-count that shrinks a product type's share of demand towards the mean of its group."""


def poisson_deviance(counted: Counts, expected: Counts) -> Counts:
    """Return the element-wise Poisson deviance of observed counts from expected counts.

    This is twice the log-likelihood lost against a perfect forecast, so 0 is best.
    """
    mean = np.maximum(expected, LEAST)
    surprise = np.where(counted > 0, counted * np.log(np.maximum(counted, 1) / mean), 0.0)
    deviance: Counts = 2 * (surprise - (counted - mean))
    return deviance


def expected_demand(counts: Counts, sorts: NDArray[np.int64] | None = None) -> Counts:
    """Forecast daily demand as the product of total level, product share and weekday factor.

    Args:
        counts: the observed demand, of shape (days, kinds).
        sorts: the group index (from 0) of each product type. A rare product type borrows its share
            from its group. By default, all are in one group.

    Returns:
        The expected counts, of shape (days + 1, kinds). Row t uses only the days before t.
    """
    days, kinds = counts.shape
    if not kinds:
        return np.zeros((days + 1, 0))
    groups = np.zeros(kinds, np.int64) if sorts is None else sorts
    candidates = np.empty((len(SPEEDS), days + 1, kinds))
    for index, half_lives in enumerate(SPEEDS):
        candidates[index] = _forecast_with_half_lives(counts, groups, *half_lives)
    decay = 0.5 ** (1 / JUDGED_DAYS)
    losses, forecast = np.zeros(len(SPEEDS)), np.empty((days + 1, kinds))
    for day in range(days):
        forecast[day] = _weighted_average(candidates[:, day], losses)
        losses = decay * losses + poisson_deviance(counts[day], candidates[:, day]).sum(axis=1)
    forecast[days] = _weighted_average(candidates[:, days], losses)
    return forecast


def _weighted_average(candidates: Counts, losses: Counts) -> Counts:
    likelihoods = np.exp((losses.min() - losses) / 2)
    mixed: Counts = likelihoods @ candidates / likelihoods.sum()
    return mixed


def _forecast_with_half_lives(
    counts: Counts, groups: NDArray[np.int64], share_days: float, level_days: float
) -> Counts:
    """Forecast demand with one pair of half-lives, in days, for the shares and the total level."""
    days, kinds = counts.shape
    share_decay, level_decay = 0.5 ** (1 / share_days), 0.5 ** (1 / level_days)
    weekday_decay = 0.5 ** (1 / WEEKDAY_DAYS)
    group_sizes = np.bincount(groups)
    smoothed_counts = np.zeros(kinds)
    level, weight = 0.0, 0.0
    weekday_totals, weekday_weights = np.ones(7), np.ones(7)
    expected = np.empty((days + 1, kinds))
    for day in range(days + 1):
        factors = weekday_totals / weekday_weights
        factor = factors[day % 7] * 7 / factors.sum()
        group_means = (np.bincount(groups, smoothed_counts) + 1)[groups] / group_sizes[groups]
        share = smoothed_counts + _GROUP_PRIOR_COUNT * group_means / group_means.mean()
        mean = level / weight if weight else 0.0
        expected[day] = share / share.sum() * mean * factor
        if day == days:
            break
        total = counts[day].sum()
        weekday_totals, weekday_weights = (
            weekday_decay * weekday_totals,
            weekday_decay * weekday_weights,
        )
        if mean > 0:
            # Divide by the current level, so that a busy month does not outweigh a quiet one.
            weekday_totals[day % 7] += total / mean
            weekday_weights[day % 7] += 1
        level = level_decay * level + total / factor
        weight = level_decay * weight + 1
        smoothed_counts = share_decay * smoothed_counts + counts[day]
    return expected


# --- Baselines ---


def nothing(counts: Counts) -> Counts:
    """Baseline forecaster that always predicts zero demand."""
    return np.zeros((len(counts) + 1, counts.shape[1]))


def average(counts: Counts) -> Counts:
    """Baseline forecaster that predicts each product type's mean daily count so far."""
    days = np.arange(1, len(counts) + 1)[:, None]
    expected = np.zeros((len(counts) + 1, counts.shape[1]))
    expected[1:] = counts.cumsum(axis=0) / days
    return expected


def last_week(counts: Counts) -> Counts:
    """Baseline forecaster that repeats the counts from the same weekday a week earlier."""
    expected = np.zeros((len(counts) + 1, counts.shape[1]))
    expected[7:] = counts[: max(0, len(counts) - 6)]
    return expected


def croston(counts: Counts, smoothing: float = 0.05) -> Counts:
    """Forecast by Croston's method, with the bias correction of Syntetos and Boylan (2005).

    The demand size and the interval between demands are smoothed separately, and are updated only
    on days with demand.
    """
    size, gap = np.ones(counts.shape[1]), np.ones(counts.shape[1])
    days_since_demand = np.ones(counts.shape[1])
    expected = np.empty((len(counts) + 1, counts.shape[1]))
    for day, observed in enumerate(counts):
        expected[day] = (1 - smoothing / 2) * size / gap
        has_demand = observed > 0
        size = np.where(has_demand, size + smoothing * (observed - size), size)
        gap = np.where(has_demand, gap + smoothing * (days_since_demand - gap), gap)
        days_since_demand = np.where(has_demand, 1, days_since_demand + 1)
    expected[len(counts)] = (1 - smoothing / 2) * size / gap
    return expected


def teunter(counts: Counts, smoothing: float = 0.05) -> Counts:
    """Forecast by the TSB method of Teunter, Syntetos and Babai (2011).

    The probability of demand is smoothed every day, so it decays while there is no demand.
    """
    size, probability = np.ones(counts.shape[1]), np.full(counts.shape[1], 0.5)
    expected = np.empty((len(counts) + 1, counts.shape[1]))
    for day, observed in enumerate(counts):
        expected[day] = probability * size
        has_demand = observed > 0
        probability = probability + smoothing * (has_demand - probability)
        size = np.where(has_demand, size + smoothing * (observed - size), size)
    expected[len(counts)] = probability * size
    return expected


GUESSES: Final[Mapping[str, Forecaster]] = MappingProxyType(
    {
        "nothing": nothing,
        "average": average,
        "last week": last_week,
        "croston": croston,
        "tsb": teunter,
    }
)


# Prediction intervals: how far a count may lie from its expected value.
#
# Real counts are overdispersed. Their variance is `factor` times their mean, where the factor is
# estimated from past counts. This gives a gamma-Poisson distribution, or Poisson if the factor is
# 1.

FACTOR_MAX: Final = 50.0
"""Upper bound on the dispersion factor (variance / mean). A wider interval would be useless."""
FACTOR_DAYS: Final = 60.0
"""Half-life in days of the past forecast errors that determine the dispersion factor."""
BAND: Final = 0.9
"""Target probability that a prediction interval contains the observed count."""
_DISPERSION_PRIOR_COUNT: Final = 30.0
"""Pseudo-count that starts the dispersion factor at 1, the value for pure Poisson noise."""
_SEARCH_DEVIATIONS_MAX: Final = 12.0
"""Standard deviations above the mean at which a quantile search stops. None needed lies beyond."""
_QUANTILE_MAX: Final = 0.999


def spread_factors(counted: Counts, expected: Counts) -> NDArray[np.float64]:
    """Estimate each day's dispersion factor (variance / mean) from the preceding days.

    Args:
        counted: the observed counts, of shape (days, kinds).
        expected: the forecasts for the same days.

    Returns:
        Factors from 1 to `FACTOR_MAX`, of shape (days + 1,). The last is for the next day.
    """
    mean = np.maximum(expected, LEAST)
    decay = 0.5 ** (1 / FACTOR_DAYS)
    # Sum over product types before dividing. Otherwise one sale with a mean near zero would give a
    # factor in the hundreds.
    squares = ((counted - mean) ** 2).sum(axis=1)
    means = mean.sum(axis=1)
    squared_error, total_mean = _DISPERSION_PRIOR_COUNT, _DISPERSION_PRIOR_COUNT
    factors = np.empty(len(counted) + 1)
    for day in range(len(counted)):
        factors[day] = squared_error / total_mean
        squared_error, total_mean = (
            decay * squared_error + squares[day],
            decay * total_mean + means[day],
        )
    factors[-1] = squared_error / total_mean
    return np.clip(factors, 1, FACTOR_MAX)


def chance_up_to(most: Counts, mean: Counts, factor: Counts) -> Counts:
    """Return P(count <= `most`) for negative binomial counts with variance `factor * mean`.

    `most` must hold non-negative whole numbers.
    """
    return _accumulate_distribution(most, np.inf, mean, factor)[1]


def quantile(share: Counts | float, mean: Counts, factor: Counts) -> Counts:
    """Return the smallest count whose cumulative probability is at least `share`.

    Counts are negative binomial with variance `factor * mean`. The arguments are broadcast
    together.
    """
    return _accumulate_distribution(np.inf, share, mean, factor)[0]


def _accumulate_distribution(
    most: Counts | float, share: Counts | float, mean: Counts, factor: Counts
) -> tuple[Counts, Counts]:
    """Sum the probabilities of 0, 1, 2, ... until the count is `most` or the sum reaches `share`.

    Returns the final counts and the cumulative probabilities. Counts are negative binomial with a
    variance of `factor` times the mean, or Poisson if the factor is 1: P(k + 1) = P(k) * (mean + k
    * (factor - 1)) / (factor * (k + 1)). P(k) is tracked as a logarithm, because P(0) underflows
    for a mean of 750 or more.
    """
    broadcast = np.broadcast_arrays(
        most, share, np.maximum(mean, LEAST), np.maximum(factor, 1 + 1e-12)
    )
    most, share, mean, factor = (array.astype(float).ravel() for array in broadcast)
    most = np.minimum(
        most,
        mean
        + _SEARCH_DEVIATIONS_MAX * np.sqrt(factor * np.maximum(mean, 1))
        + _SEARCH_DEVIATIONS_MAX * factor,
    )
    log_probability = -mean * np.log(factor) / (factor - 1)
    counts, cumulative = np.zeros(len(mean)), np.exp(log_probability)
    active, count = np.arange(len(mean)), 0
    while len(active := active[(count < most[active]) & (cumulative[active] < share[active])]):
        dispersion = factor[active]
        log_probability[active] += np.log(
            (mean[active] + count * (dispersion - 1)) / (dispersion * (count + 1))
        )
        cumulative[active] += np.exp(log_probability[active])
        count += 1
        counts[active] = count
    return counts.reshape(broadcast[0].shape), np.minimum(cumulative, 1).reshape(broadcast[0].shape)


def band(mean: Counts, factor: Counts) -> tuple[Counts, Counts]:
    """Return the lower and upper ends of the prediction interval for a demand count.

    Whole numbers rarely give exactly the target coverage (`BAND`, 90%), so the upper end is chosen
    to come closest.
    """
    low = quantile((1 - BAND) / 2, mean, factor)
    lower_tail = np.where(low > 0, chance_up_to(np.maximum(low - 1, 0), mean, factor), 0)
    high = quantile(np.minimum(lower_tail + BAND, _QUANTILE_MAX), mean, factor)
    excess_coverage = chance_up_to(high, mean, factor) - lower_tail - BAND
    missing_coverage = lower_tail + BAND - chance_up_to(np.maximum(high - 1, 0), mean, factor)
    return low, np.where((high > low) & (missing_coverage < excess_coverage), high - 1, high)


DAYS_MIN: Final = 56
"""Minimum days of data for choosing a forecaster. Weekday effects need eight weeks to show."""
WARM_UP: Final = 1 / 3
"""Fraction of the days, at the start of the data, that is used for training but not scored."""
SURE_BY: Final = 2.0
"""Standard errors by which a model must beat the best baseline. Luck does so 1 time in 40."""
HIGH: Final = 0.9
"""Quantile scored by the pinball loss: the stock that would run out on one day in ten."""
CASES_MIN: Final = 50
"""Minimum number of test cases for choosing a model. With fewer, a few people or days decide."""
_LEAK_CHECKS: Final = 3


class LeakError(AssertionError):
    """A forecast depends on data from the day that it predicts, or from later days."""


@dataclass(frozen=True, slots=True)
class Score:
    """A forecaster's accuracy on days that it had not seen.

    Attributes:
        deviance: the mean Poisson deviance per count. Lower is better.
        bias: the total forecast's excess relative to the observed total. 0.05 means 5% too high.
        daily: the mean deviance of each day.
    """

    deviance: float
    bias: float
    daily: Counts


class SpreadScore(NamedTuple):
    """The accuracy of a forecaster's quantiles and prediction intervals.

    Attributes:
        pinball: the pinball loss of the `HIGH` quantile. Lower is better.
        held: the fraction of counts that fell within their prediction interval.
    """

    pinball: float
    held: float


@dataclass(frozen=True, slots=True)
class Comparison:
    """The result of comparing a demand model with its baselines.

    Attributes:
        scores: the score of each forecaster by name, including the model.
        used: the name of the chosen forecaster, or None if there is too little data.
        better_by: the number of standard errors by which the model beat the best baseline.
    """

    scores: Mapping[str, Score]
    used: str | None
    better_by: float


def check_no_lookahead(forecaster: Forecaster, counts: Counts) -> Counts:
    """Run a forecaster, check that it does not look ahead, and return its forecasts.

    At a few sample days, the forecast must stay the same when the data from that day onwards is
    removed.

    Raises:
        LeakError: a forecast changed.
    """
    forecasts = forecaster(counts)
    for cut in range(1, _LEAK_CHECKS + 1):
        day = len(counts) * cut // (_LEAK_CHECKS + 1)
        if not np.allclose(forecaster(counts[:day])[day], forecasts[day]):
            raise LeakError(f"the forecast for day {day} depends on later data")
    return forecasts


def scored(forecaster: Forecaster, counts: Counts) -> Score:
    """Return a forecaster's deviance and bias on the days after the warm-up period."""
    expected = check_no_lookahead(forecaster, counts)
    start = int(len(counts) * WARM_UP)
    observed, mean = counts[start:], expected[start:-1]
    daily = poisson_deviance(observed, mean).mean(axis=1)
    return Score(
        deviance=float(daily.mean()),
        bias=float(mean.sum() / observed.sum() - 1) if observed.any() else 0.0,
        daily=daily,
    )


def spread_scored(forecaster: Forecaster, counts: Counts) -> SpreadScore:
    """Score a forecaster's prediction intervals on the days after the warm-up period."""
    expected = forecaster(counts)[:-1]
    factors = spread_factors(counts, expected)[:-1, None]
    start = int(len(counts) * WARM_UP)
    observed, mean, factor = counts[start:], expected[start:], factors[start:]
    low, high = band(mean, factor)
    error = observed - quantile(HIGH, mean, factor)
    return SpreadScore(
        pinball=float(np.maximum(HIGH * error, (HIGH - 1) * error).mean()),
        held=float(((observed >= low) & (observed <= high)).mean()),
    )


def judged(
    model: str, forecaster: Forecaster, guesses: Mapping[str, Forecaster], counts: Counts
) -> Comparison:
    """Score a demand model and its baselines, and choose the forecaster to use.

    The model is chosen only if it beats the best baseline by `SURE_BY` standard errors. With fewer
    than `DAYS_MIN` days or no demand at all, nothing is scored or chosen.

    Args:
        model: the model's name.
        forecaster: the model.
        guesses: the baseline forecasters by name.
        counts: the observed demand, of shape (days, kinds).
    """
    if len(counts) < DAYS_MIN or not counts.any():
        return Comparison({}, None, 0.0)
    scores = {
        name: scored(candidate, counts)
        for name, candidate in {model: forecaster, **guesses}.items()
    }
    best_baseline = min(guesses, key=lambda name: scores[name].deviance)
    margin = better_by(scores[best_baseline].daily - scores[model].daily)
    return Comparison(scores, model if margin >= SURE_BY else best_baseline, margin)


def better_by(gains: NDArray[np.float64]) -> float:
    """Return by how many standard errors a model beats its baseline, or 0 if undefined.

    This is the mean of `gains`, the improvements in each test case, divided by its standard error.
    """
    error = float(gains.std(ddof=1)) / math.sqrt(len(gains)) if len(gains) > 1 else 0.0
    return float(gains.mean()) / error if error > 0 else 0.0


def chosen(model: str, guess: str, gains: NDArray[np.float64]) -> str:
    """Return `model` if it is significantly better than the baseline, and otherwise `guess`.

    Returns "" if there are fewer than `CASES_MIN` test cases.

    Args:
        model: the model's name.
        guess: the name of the best baseline.
        gains: the model's improvement over the baseline in each test case.
    """
    if len(gains) < CASES_MIN:
        return ""
    return model if better_by(gains) >= SURE_BY else guess
