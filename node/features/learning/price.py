"""What to ask for a thing that expires, day by day, and the chance that it goes.

Learnt is the chance that a thing goes within a day, by its price and by the days it has left.
Prices are shares of what such things usually cost, so that all kinds teach one table. The plan is
found from its end: on the last day the best price is the one with the most to expect, and before it
each day weighs a sale now against what the days after are worth.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

Chances = NDArray[np.float64]

SHARES: Final = np.array([0, 0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9, 1.0, 1.15, 1.3, 1.5])
"""Prices that are looked at, of the usual one; the first is a gift."""
STAGES: Final = (2, 6)
"""Up to so many days left, buyers see a thing as about to go, or as one to use soon."""
_GUESS: Final = 0.6 * np.exp(-2.2 * SHARES)
"""The chance a day before anything was seen: a gift goes today or tomorrow, the usual price in two
weeks."""
_GUESS_DAYS: Final = 6.0
"""The guess counts as if a thing had been on offer for so many days at each price."""
_SHARED_DAYS: Final = 12.0
"""What the other stages say counts for so many days."""


@dataclass(frozen=True, slots=True)
class Plan:
    """What to ask.

    Attributes:
        shares: of the usual price, for each day from today.
        worth: what is to be expected, as a share of the usual price.
        goes: the chance that it finds somebody in time.
    """

    shares: tuple[float, ...]
    worth: float
    goes: float


@dataclass(eq=False)
class PastSales:
    """What happened to things on offer, day by day.

    Attributes:
        offered: days on offer, by stage and price.
        gone: those on which the thing went.
    """

    offered: Chances = field(default_factory=lambda: np.zeros((len(STAGES) + 1, len(SHARES))))
    gone: Chances = field(default_factory=lambda: np.zeros((len(STAGES) + 1, len(SHARES))))

    def note(self, days_left: int, share: float, *, gone: bool) -> None:
        """Take in one day on which a thing was on offer, as `note_days`."""
        self.note_days(np.array([days_left]), np.array([share]), np.array([gone]))

    def note_days(
        self, days_left: NDArray[Any], shares: NDArray[Any], gone: NDArray[np.bool_]
    ) -> None:
        """Take in days on which things were on offer.

        Args:
            days_left: before each expires, that day included.
            shares: its price, of the usual one.
            gone: whether it went on that day.
        """
        at = places(days_left, shares)
        np.add.at(self.offered, at, 1)
        np.add.at(self.gone, at, gone)

    def chances(self) -> Chances:
        """Return the chance that a thing goes within a day, (stages, prices).

        At a lower price it is never smaller: who pays two euro pays one.
        """
        all_offered, all_gone = self.offered.sum(axis=0), self.gone.sum(axis=0)
        shared = _falling(
            (all_gone + _GUESS_DAYS * _GUESS) / (all_offered + _GUESS_DAYS),
            all_offered + _GUESS_DAYS,
        )
        found = (self.gone + _SHARED_DAYS * shared) / (self.offered + _SHARED_DAYS)
        return np.stack(
            [
                _falling(one, days + _SHARED_DAYS)
                for one, days in zip(found, self.offered, strict=True)
            ]
        )


def places(days_left: NDArray[Any], shares: NDArray[Any]) -> tuple[NDArray[Any], NDArray[Any]]:
    """Return where in a table of chances days and prices stand: the price that is nearest."""
    between = (SHARES[1:] + SHARES[:-1]) / 2
    return np.searchsorted(STAGES, days_left), np.searchsorted(between, shares)


def _stage(days_left: int) -> int:
    return int(np.searchsorted(STAGES, days_left))


def _falling(chance: Chances, weight: Chances) -> Chances:
    """Return the nearest chances that never rise, by weighted squares (pool adjacent violators)."""
    pools: list[tuple[float, float, int]] = []
    for one, heavy in zip(chance.tolist(), weight.tolist(), strict=True):
        total, weighs, size = one * heavy, heavy, 1
        while pools and pools[-1][0] / pools[-1][1] < total / weighs:
            before = pools.pop()
            total, weighs, size = total + before[0], weighs + before[1], size + before[2]
        pools.append((total, weighs, size))
    return np.array([total / weighs for total, weighs, size in pools for _ in range(size)])


def plan(chances: Chances, days: int, least: float = 0.0) -> Plan:
    """Return the best price for each day.

    Args:
        chances: as `PastSales.chances`.
        days: left, today included; one at least.
        least: no price below this share of the usual one.
    """
    may = min(least, float(SHARES[-1])) <= SHARES
    worth, goes = 0.0, 0.0
    shares: list[float] = []
    for left in range(1, days + 1):
        chance = chances[_stage(left)]
        value = np.where(may, chance * SHARES + (1 - chance) * worth, -np.inf)
        # Of two as good ones the lower: then it is used, and not thrown away.
        at = int(value.argmax())
        worth, goes = float(value[at]), float(chance[at] + (1 - chance[at]) * goes)
        shares.append(float(SHARES[at]))
    return Plan(tuple(reversed(shares)), worth, goes)


def goes_within(chances: Chances, share: float, days: int) -> float:
    """Return the chance that a thing goes in so many days if its price stays the same."""
    at = int(np.abs(SHARES - share).argmin())
    stays = np.prod([1 - chances[_stage(left)][at] for left in range(1, days + 1)])
    return float(1 - stays)
