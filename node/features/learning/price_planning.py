"""Price planning: the price to ask each day for an offer that expires, and its chance of selling.

The model is a table of the probability of selling within a day, by price and by days left. Prices
are fractions of the usual price of the product type, so all types share one table. The plan is
computed by backward induction. On the last day, the best price maximises the expected revenue.
Each earlier day weighs a sale now against the expected revenue of the remaining days.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

Chances = NDArray[np.float64]

SHARES: Final = np.array([0, 0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9, 1.0, 1.15, 1.3, 1.5])
"""The price levels of the sale model, as fractions of the usual price. The first is a gift."""
STAGES: Final = (2, 6)
"""Upper bounds in days left of the sale model's stages: "about to expire" and "use soon".

Offers with more days left are in a third stage.
"""
_PRIOR: Final = 0.6 * np.exp(-2.2 * SHARES)
"""Prior probability of selling within a day at each price level in `SHARES`.

A gift goes today or tomorrow, and an offer at the usual price takes two weeks.
"""
_PRIOR_DAYS: Final = 6.0
"""Weight of the prior sale probability, in equivalent days of observation per price level."""
_POOLED_DAYS: Final = 12.0
"""Weight, in days of observation, of the all-stage sale probability in each stage's estimate."""


@dataclass(frozen=True, slots=True)
class Plan:
    """A day-by-day price schedule for an offer that expires.

    Attributes:
        shares: the price for each day from today, as a fraction of the usual price.
        worth: the expected revenue, as a fraction of the usual price.
        goes: the probability of selling before the offer expires.
    """

    shares: tuple[float, ...]
    worth: float
    goes: float


@dataclass(eq=False)
class PastSales:
    """Counts of days on offer and of sales, from which sale probabilities are estimated.

    Attributes:
        offered: the number of days that offers were open, by stage (a range of days until expiry)
            and price level.
        gone: the number of those days on which the offer sold.
    """

    offered: Chances = field(default_factory=lambda: np.zeros((len(STAGES) + 1, len(SHARES))))
    gone: Chances = field(default_factory=lambda: np.zeros((len(STAGES) + 1, len(SHARES))))

    def note(self, days_left: int, share: float, *, gone: bool) -> None:
        """Record one day on which an offer was open. See `note_days` for the arguments."""
        self.note_days(np.array([days_left]), np.array([share]), np.array([gone]))

    def note_days(
        self, days_left: NDArray[Any], shares: NDArray[Any], gone: NDArray[np.bool_]
    ) -> None:
        """Record days on which offers were open, with one array element per offer and day.

        Args:
            days_left: the days until the offer expires, including that day.
            shares: the offer's price as a fraction of the usual price.
            gone: whether the offer sold on that day.
        """
        indexes = places(days_left, shares)
        np.add.at(self.offered, indexes, 1)
        np.add.at(self.gone, indexes, gone)

    def chances(self) -> Chances:
        """Return the probability that an offer sells within a day, by time left and price.

        The array has one row per stage (a range of days until expiry) and one column per price
        level. The probability never rises with the price, since anyone who would pay two euros
        would also pay one.
        """
        all_offered, all_gone = self.offered.sum(axis=0), self.gone.sum(axis=0)
        pooled = _falling(
            (all_gone + _PRIOR_DAYS * _PRIOR) / (all_offered + _PRIOR_DAYS),
            all_offered + _PRIOR_DAYS,
        )
        estimates = (self.gone + _POOLED_DAYS * pooled) / (self.offered + _POOLED_DAYS)
        return np.stack(
            [
                _falling(stage_estimates, days + _POOLED_DAYS)
                for stage_estimates, days in zip(estimates, self.offered, strict=True)
            ]
        )


def places(days_left: NDArray[Any], shares: NDArray[Any]) -> tuple[NDArray[Any], NDArray[Any]]:
    """Return the (row, column) indexes of offers in a table of sale probabilities.

    The row is the range in `STAGES` that contains `days_left`, the days until expiry. The column is
    the price level nearest to `shares`, which are prices as fractions of the usual price.
    """
    midpoints = (SHARES[1:] + SHARES[:-1]) / 2
    return np.searchsorted(STAGES, days_left), np.searchsorted(midpoints, shares)


def _stage(days_left: int) -> int:
    return int(np.searchsorted(STAGES, days_left))


def _falling(chance: Chances, weight: Chances) -> Chances:
    """Return the weighted least-squares non-increasing fit, by pooling adjacent violators."""
    pools: list[tuple[float, float, int]] = []
    for value, value_weight in zip(chance.tolist(), weight.tolist(), strict=True):
        total, pool_weight, size = value * value_weight, value_weight, 1
        while pools and pools[-1][0] / pools[-1][1] < total / pool_weight:
            previous = pools.pop()
            total, pool_weight, size = (
                total + previous[0],
                pool_weight + previous[1],
                size + previous[2],
            )
        pools.append((total, pool_weight, size))
    return np.array(
        [total / pool_weight for total, pool_weight, size in pools for _ in range(size)]
    )


def plan(chances: Chances, days: int, least: float = 0.0) -> Plan:
    """Return the daily price schedule that maximises an offer's expected revenue.

    Args:
        chances: the sale probabilities from `PastSales.chances`.
        days: the days until the offer expires, including today. Must be at least 1.
        least: the minimum price, as a fraction of the usual price.
    """
    is_allowed = min(least, float(SHARES[-1])) <= SHARES
    expected_revenue, sale_probability = 0.0, 0.0
    shares: list[float] = []
    for days_left in range(1, days + 1):
        daily_probability = chances[_stage(days_left)]
        value = np.where(
            is_allowed,
            daily_probability * SHARES + (1 - daily_probability) * expected_revenue,
            -np.inf,
        )
        # A tie goes to the lower price, so that the goods are more likely used than thrown away.
        best = int(value.argmax())
        expected_revenue, sale_probability = (
            float(value[best]),
            float(daily_probability[best] + (1 - daily_probability[best]) * sale_probability),
        )
        shares.append(float(SHARES[best]))
    return Plan(tuple(reversed(shares)), expected_revenue, sale_probability)


def goes_within(chances: Chances, share: float, days: int) -> float:
    """Return the probability that an offer sells in its last `days` days at a constant price.

    `share` is the price as a fraction of the usual price. `chances` is from `PastSales.chances`.
    """
    price_level = int(np.abs(SHARES - share).argmin())
    unsold_probability = np.prod(
        [1 - chances[_stage(days_left)][price_level] for days_left in range(1, days + 1)]
    )
    return float(1 - unsold_probability)
