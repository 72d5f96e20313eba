"""Which forecaster is used: the one that did best on this node's own days, and none by default.

Each is judged on days that it had not seen. The model must beat the best of the simple guesses by
more than chance would have it; otherwise the guess is used, and the report says so.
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

# How much of each kind is asked for in a day: the model, and the simple guesses that it must beat.
#
# A forecaster takes what was counted, (days, kinds), and returns what it expects, (days + 1,
# kinds): row t from the days before t alone, so that the last row is of the day to come. `judge`
# checks that.
#
# The model takes apart what moves at different speed: how much is asked for in all (weeks), which
# share of it each kind has (months), and how the days of the week differ (months). A kind that was
# seldom seen borrows its share from others of its sort. How fast each forgets is mixed from SPEEDS,
# day by day, each by how likely it made what came until then.

Counts = NDArray[np.float64]
Forecaster = Callable[[Counts], Counts]

SHARE_DAYS: Final = (30.0, 120.0, 480.0)
LEVEL_DAYS: Final = (7.0, 14.0, 28.0, 56.0, 112.0)
"""After so many days, what was seen counts for half."""
WEEKDAY_DAYS: Final = 365.0
SPEEDS: Final = tuple(product(SHARE_DAYS, LEVEL_DAYS))
JUDGED_DAYS: Final = 45.0
"""After so many days, how well a speed did counts for half."""
LEAST: Final = 1e-2
"""No mean is taken for less: one sale of what was called impossible would outweigh everything."""
_BORROWED: Final = 3.0
"""A share counts as if so many had been asked for as its sort's share says."""


def poisson_deviance(counted: Counts, expected: Counts) -> Counts:
    """Return twice the log-likelihood lost against knowing each count; same shape, 0 is best."""
    mean = np.maximum(expected, LEAST)
    surprise = np.where(counted > 0, counted * np.log(np.maximum(counted, 1) / mean), 0.0)
    deviance: Counts = 2 * (surprise - (counted - mean))
    return deviance


def expected_demand(counts: Counts, sorts: NDArray[np.int64] | None = None) -> Counts:
    """Forecast by level, share and weekday.

    Args:
        counts: what was asked for, (days, kinds).
        sorts: for each kind, the number of its sort, from 0; of those of one sort a new one borrows
            its share. All are of one sort by default.
    """
    days, kinds = counts.shape
    if not kinds:
        return np.zeros((days + 1, 0))
    of = np.zeros(kinds, np.int64) if sorts is None else sorts
    tried = np.empty((len(SPEEDS), days + 1, kinds))
    for at, speed in enumerate(SPEEDS):
        tried[at] = _at_speed(counts, of, *speed)
    fade = 0.5 ** (1 / JUDGED_DAYS)
    lost, best = np.zeros(len(SPEEDS)), np.empty((days + 1, kinds))
    for day in range(days):
        best[day] = _mixed(tried[:, day], lost)
        lost = fade * lost + poisson_deviance(counts[day], tried[:, day]).sum(axis=1)
    best[days] = _mixed(tried[:, days], lost)
    return best


def _mixed(tried: Counts, lost: Counts) -> Counts:
    likely = np.exp((lost.min() - lost) / 2)
    mixed: Counts = likely @ tried / likely.sum()
    return mixed


def _at_speed(
    counts: Counts, sorts: NDArray[np.int64], share_days: float, level_days: float
) -> Counts:
    """Forecast with one speed of forgetting; half-lives in days."""
    days, kinds = counts.shape
    share_fade, level_fade = 0.5 ** (1 / share_days), 0.5 ** (1 / level_days)
    week_fade = 0.5 ** (1 / WEEKDAY_DAYS)
    of_sort = np.bincount(sorts)
    seen = np.zeros(kinds)
    level, weight = 0.0, 0.0
    came, due = np.ones(7), np.ones(7)
    expected = np.empty((days + 1, kinds))
    for day in range(days + 1):
        factors = came / due
        factor = factors[day % 7] * 7 / factors.sum()
        borrowed = (np.bincount(sorts, seen) + 1)[sorts] / of_sort[sorts]
        share = seen + _BORROWED * borrowed / borrowed.mean()
        mean = level / weight if weight else 0.0
        expected[day] = share / share.sum() * mean * factor
        if day == days:
            break
        total = counts[day].sum()
        came, due = week_fade * came, week_fade * due
        if mean > 0:
            # In units of an ordinary day, so that a busy month does not outweigh a calm one.
            came[day % 7] += total / mean
            due[day % 7] += 1
        level = level_fade * level + total / factor
        weight = level_fade * weight + 1
        seen = share_fade * seen + counts[day]
    return expected


# --- what it must beat ---------------------------------------------------------------------


def nothing(counts: Counts) -> Counts:
    """Expect that nothing is asked for."""
    return np.zeros((len(counts) + 1, counts.shape[1]))


def average(counts: Counts) -> Counts:
    """Expect of each kind what it had on an ordinary day so far."""
    days = np.arange(1, len(counts) + 1)[:, None]
    expected = np.zeros((len(counts) + 1, counts.shape[1]))
    expected[1:] = counts.cumsum(axis=0) / days
    return expected


def last_week(counts: Counts) -> Counts:
    """Expect what was asked for on the same day a week ago."""
    expected = np.zeros((len(counts) + 1, counts.shape[1]))
    expected[7:] = counts[: max(0, len(counts) - 6)]
    return expected


def croston(counts: Counts, smoothing: float = 0.05) -> Counts:
    """Forecast by Croston's method with the correction of Syntetos and Boylan (2005).

    The size of what is asked for and the days between are smoothed apart, on days with demand.
    """
    size, gap = np.ones(counts.shape[1]), np.ones(counts.shape[1])
    since = np.ones(counts.shape[1])
    expected = np.empty((len(counts) + 1, counts.shape[1]))
    for day, came in enumerate(counts):
        expected[day] = (1 - smoothing / 2) * size / gap
        asked = came > 0
        size = np.where(asked, size + smoothing * (came - size), size)
        gap = np.where(asked, gap + smoothing * (since - gap), gap)
        since = np.where(asked, 1, since + 1)
    expected[len(counts)] = (1 - smoothing / 2) * size / gap
    return expected


def teunter(counts: Counts, smoothing: float = 0.05) -> Counts:
    """Forecast by the method of Teunter, Syntetos and Babai (2011), known as TSB.

    The chance that something is asked for is smoothed each day, so it falls while nothing is.
    """
    size, chance = np.ones(counts.shape[1]), np.full(counts.shape[1], 0.5)
    expected = np.empty((len(counts) + 1, counts.shape[1]))
    for day, came in enumerate(counts):
        expected[day] = chance * size
        asked = came > 0
        chance = chance + smoothing * (asked - chance)
        size = np.where(asked, size + smoothing * (came - size), size)
    expected[len(counts)] = chance * size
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


# How far a count may lie from what is expected: quantiles and bands of a mean.
#
# Counts spread a little more than chance alone would have them, by a factor that is learnt from
# what was counted: their variance is `factor` times their mean (a gamma-Poisson, or Poisson at
# 1).

FACTOR_MAX: Final = 50.0
"""A wider band says nothing."""
FACTOR_DAYS: Final = 60.0
"""After so many days, how far counts lay from their means counts for half."""
BAND: Final = 0.9
"""How often a band should hold what comes."""
_SURE: Final = 30.0
"""So many counts as if they had spread by chance alone."""
_FAR: Final = 12.0
"""No quantile that is asked for lies so many standard deviations above the mean."""
_NEARLY_SURE: Final = 0.999


def spread_factors(counted: Counts, expected: Counts) -> NDArray[np.float64]:
    """Return for each day, and the one to come, how much counts spread, from the days before.

    Args:
        counted: (days, kinds).
        expected: for the same days.

    Returns:
        (days + 1,), from 1 to FACTOR_MAX.
    """
    mean = np.maximum(expected, LEAST)
    fade = 0.5 ** (1 / FACTOR_DAYS)
    # Means near zero would make one lucky sale a spread of hundreds.
    squares = ((counted - mean) ** 2).sum(axis=1)
    means = mean.sum(axis=1)
    apart, due = _SURE, _SURE
    found = np.empty(len(counted) + 1)
    for day in range(len(counted)):
        found[day] = apart / due
        apart, due = fade * apart + squares[day], fade * due + means[day]
    found[-1] = apart / due
    return np.clip(found, 1, FACTOR_MAX)


def chance_up_to(most: Counts, mean: Counts, factor: Counts) -> Counts:
    """Return the chance that no more than `most` come, a whole number from 0 on."""
    return _count_up(most, np.inf, mean, factor)[1]


def quantile(share: Counts | float, mean: Counts, factor: Counts) -> Counts:
    """Return the least count that is not passed with a chance of `share`; shape of `mean`."""
    return _count_up(np.inf, share, mean, factor)[0]


def _count_up(
    most: Counts | float, share: Counts | float, mean: Counts, factor: Counts
) -> tuple[Counts, Counts]:
    """Add the chances of 0, 1, 2, ... until `most` or `share` is reached; return count and sum.

    Counts are negative binomial with a variance of `factor` times the mean, Poisson's at a factor
    of 1: P(k + 1) = P(k) * (mean + k * (factor - 1)) / (factor * (k + 1)). It is kept as a
    logarithm, since P(0) is too small for a float from a mean of 750 on.
    """
    given = np.broadcast_arrays(most, share, np.maximum(mean, LEAST), np.maximum(factor, 1 + 1e-12))
    most, share, mean, factor = (one.astype(float).ravel() for one in given)
    most = np.minimum(most, mean + _FAR * np.sqrt(factor * np.maximum(mean, 1)) + _FAR * factor)
    last = -mean * np.log(factor) / (factor - 1)
    counts, chances = np.zeros(len(mean)), np.exp(last)
    going, count = np.arange(len(mean)), 0
    while len(going := going[(count < most[going]) & (chances[going] < share[going])]):
        wide = factor[going]
        last[going] += np.log((mean[going] + count * (wide - 1)) / (wide * (count + 1)))
        chances[going] += np.exp(last[going])
        count += 1
        counts[going] = count
    return counts.reshape(given[0].shape), np.minimum(chances, 1).reshape(given[0].shape)


def band(mean: Counts, factor: Counts) -> tuple[Counts, Counts]:
    """Return the least and the most that are to be expected.

    Whole numbers seldom give a band of just BAND: it is the one that comes closest.
    """
    low = quantile((1 - BAND) / 2, mean, factor)
    left_out = np.where(low > 0, chance_up_to(np.maximum(low - 1, 0), mean, factor), 0)
    high = quantile(np.minimum(left_out + BAND, _NEARLY_SURE), mean, factor)
    over = chance_up_to(high, mean, factor) - left_out - BAND
    under = left_out + BAND - chance_up_to(np.maximum(high - 1, 0), mean, factor)
    return low, np.where((high > low) & (under < over), high - 1, high)


DAYS_MIN: Final = 56
"""Eight weeks: with fewer, no difference between days of the week can be told from chance."""
WARM_UP: Final = 1 / 3
"""This part of the days is only learnt from."""
SURE_BY: Final = 2.0
"""Standard errors by which the model must be better: chance alone does it once in 40 times."""
HIGH: Final = 0.9
"""The quantile that is judged: how much to have, so as to be out of it one day in ten."""
CASES_MIN: Final = 50
"""With fewer, a handful of people or days decides."""
_CUTS: Final = 3


class LeakError(AssertionError):
    """A forecast depends on days after its own."""


@dataclass(frozen=True, slots=True)
class Score:
    """How a forecaster did on days that it had not seen.

    Attributes:
        deviance: twice the log-likelihood lost a count, Poisson; less is better.
        bias: what was expected too much, of all that came; 0.05 is 5 %.
        daily: the deviance of each day.
    """

    deviance: float
    bias: float
    daily: Counts


class SpreadScore(NamedTuple):
    """How well the spread of counts was told.

    Attributes:
        pinball: the loss of the HIGH quantile; less is better.
        held: the share of counts within their band.
    """

    pinball: float
    held: float


@dataclass(frozen=True, slots=True)
class Comparison:
    """Who did how well, and who is used.

    Attributes:
        scores: by name, the model's as well.
        used: the name of the best; None where there are too few days to say.
        better_by: standard errors by which the model was better than the best guess.
    """

    scores: Mapping[str, Score]
    used: str | None
    better_by: float


def check_blind(forecaster: Forecaster, counts: Counts) -> Counts:
    """Return all forecasts; none may look ahead: each must be the same without the days after it.

    Raises:
        LeakError: one is not.
    """
    whole = forecaster(counts)
    for cut in range(1, _CUTS + 1):
        day = len(counts) * cut // (_CUTS + 1)
        if not np.allclose(forecaster(counts[:day])[day], whole[day]):
            raise LeakError(f"the forecast of day {day} changes with what came later")
    return whole


def scored(forecaster: Forecaster, counts: Counts) -> Score:
    """Judge a forecaster on the days after the warm-up."""
    expected = check_blind(forecaster, counts)
    start = int(len(counts) * WARM_UP)
    came, mean = counts[start:], expected[start:-1]
    daily = poisson_deviance(came, mean).mean(axis=1)
    return Score(
        deviance=float(daily.mean()),
        bias=float(mean.sum() / came.sum() - 1) if came.any() else 0.0,
        daily=daily,
    )


def spread_scored(forecaster: Forecaster, counts: Counts) -> SpreadScore:
    """Judge how well a forecaster tells how far counts may lie from their means."""
    expected = forecaster(counts)[:-1]
    factors = spread_factors(counts, expected)[:-1, None]
    start = int(len(counts) * WARM_UP)
    came, mean, factor = counts[start:], expected[start:], factors[start:]
    low, high = band(mean, factor)
    over = came - quantile(HIGH, mean, factor)
    return SpreadScore(
        pinball=float(np.maximum(HIGH * over, (HIGH - 1) * over).mean()),
        held=float(((came >= low) & (came <= high)).mean()),
    )


def judged(
    model: str, forecaster: Forecaster, guesses: Mapping[str, Forecaster], counts: Counts
) -> Comparison:
    """Judge a model beside simple guesses, and say who is used.

    Args:
        model: its name.
        forecaster: the model.
        guesses: by name.
        counts: (days, kinds).
    """
    if len(counts) < DAYS_MIN or not counts.any():
        return Comparison({}, None, 0.0)
    scores = {name: scored(one, counts) for name, one in {model: forecaster, **guesses}.items()}
    best = min(guesses, key=lambda name: scores[name].deviance)
    gained = better_by(scores[best].daily - scores[model].daily)
    return Comparison(scores, model if gained >= SURE_BY else best, gained)


def better_by(gains: NDArray[np.float64]) -> float:
    """Return by how many standard errors the mean gain is above zero."""
    error = float(gains.std(ddof=1)) / math.sqrt(len(gains)) if len(gains) > 1 else 0.0
    return float(gains.mean()) / error if error > 0 else 0.0


def chosen(model: str, guess: str, gains: NDArray[np.float64]) -> str:
    """Return who is used: the model only if it is surely better; "" where few cases were judged.

    Args:
        model: its name.
        guess: that of the best simple guess.
        gains: by how much the model was better in each case.
    """
    if len(gains) < CASES_MIN:
        return ""
    return model if better_by(gains) >= SURE_BY else guess
