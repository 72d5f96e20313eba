"""What somebody might want, by what they have and ask for, each with its reason.

Learnt is which kinds go together: a ridge regression of each kind on all others, over who asked for
what, as in "Embarrassingly Shallow Autoencoders" (Steck, 2019). It is solved by people instead of
kinds, of whom a neighbourhood has fewer. The table says nothing of single people, and a node looks
up there what its own person has: that never leaves it.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

ADVICE_KINDS_MAX: Final = 2_000
"""A table of 16 MB; in a neighbourhood more kinds are seldom asked for by three people each."""
ADVICE_PEOPLE_MAX: Final = 2_000
"""The newest: the time to learn grows with their cube, and is 3 s for as many."""
ADVICE_PEOPLE_MIN: Final = 3
"""What fewer people asked for says more of them than of the thing."""
REASONS_MAX: Final = 3
"""More reasons convince nobody."""


# Which offers a person is told of, unasked: those that suit best, and few.
#
# A home has habits, as eggs every other week, and is like other homes: both speak for an offer.
# How much must speak for it follows from what else came lately, so that HINTS_A_WEEK are the best
# of a week, and not its first.

HINTS_A_WEEK: Final = 3
"""More, and people turn them off."""
WEEK_DAYS: Final = 7.0
HABIT_DAYS: Final = 90.0
"""After so many days, what a home got counts for half."""
_REMEMBERED_DAYS: Final = 28.0
_REMEMBERED_MAX: Final = 2_000
"""Offers whose worth is remembered, to tell what is good here; a busy street has 70 a day."""
_SOON: Final = 0.5
"""Who got one is served for about half of the time until the next."""
_ALIKE: Final = 0.07
"""How often a week somebody wants what goes best with all they have."""


@dataclass(frozen=True, slots=True)
class Suits:
    """How much an offer suits a home.

    Attributes:
        chance: about how likely it is wanted within a week.
        because: the kinds that speak for it; its own kind for a habit.
    """

    chance: float
    because: tuple[int, ...]


class HomeHabits:
    """What a home got, and how often."""

    def __init__(self) -> None:
        self._often: dict[int, float] = {}
        self._last: dict[int, float] = {}
        self._since: float | None = None

    def got(self, kind: int, day: float) -> None:
        """Note that the home got one, by a trade, a purchase or a wish fulfilled."""
        self._often[kind] = 1 + self._often.get(kind, 0.0) * _faded(day - self._last.get(kind, day))
        self._last[kind] = day
        self._since = day if self._since is None else min(self._since, day)

    @property
    def kinds(self) -> Mapping[int, float]:
        """What the home has had, and on which day the last time."""
        return self._last

    def suits(
        self, kind: int, day: float, together: Together | None, has: Collection[int] = ()
    ) -> Suits:
        """Return how much an offer of a kind suits the home.

        Args:
            kind: what is on offer.
            day: on which.
            together: what goes together; None where that tells nothing.
            has: things of the home that it did not get here.
        """
        if kind in self._last and self._since is not None:
            gone = max(day - self._last[kind], 0.0)
            seen_days = min(day - self._since, HABIT_DAYS / math.log(2)) + WEEK_DAYS
            weekly = self._often[kind] * _faded(gone) * WEEK_DAYS / seen_days
            served = math.exp(-gone * weekly / (WEEK_DAYS * _SOON))
            return Suits((1 - math.exp(-weekly)) * (1 - served), (kind,))
        if together is None:
            return Suits(0.0, ())
        if kind in has:
            return Suits(0.0, ())  # who has a ladder needs no other
        score, because = together.speaks_for(kind, {*self._last, *has})
        return Suits(_ALIKE * min(max(score, 0.0), 1.0), because)


def _faded(days: float) -> float:
    return math.exp2(-max(days, 0.0) / HABIT_DAYS)


class Hints:
    """Chooses what a person is told of.

    Args:
        told: the days on which there were hints before, the last one last.
    """

    def __init__(self, told: Iterable[float] = ()) -> None:
        self._seen: deque[tuple[float, float]] = deque(maxlen=_REMEMBERED_MAX)
        self._told: deque[float] = deque(told, HINTS_A_WEEK)
        self._kinds: deque[tuple[float, str]] = deque(maxlen=HINTS_A_WEEK)

    def is_worth(self, chance: float, day: float, kind: str = "") -> bool:
        """Tell whether the person is told of an offer; each is asked about once.

        Args:
            chance: as `Suits.chance`.
            day: now, in days.
            kind: what is on offer: of one kind there is one hint a week. "" is like no other.
        """
        if any(one == kind != "" and day - told < WEEK_DAYS for told, one in self._kinds):
            return False
        while self._seen and self._seen[0][0] < day - _REMEMBERED_DAYS:
            self._seen.popleft()
        self._seen.append((day, chance))
        if chance <= 0 or self._is_enough(day):
            return False
        weeks = max(day - self._seen[0][0], WEEK_DAYS) / WEEK_DAYS
        better = sum(other > chance for _, other in self._seen)
        if better >= HINTS_A_WEEK * weeks:
            return False
        self._told.append(day)
        self._kinds.append((day, kind))
        return True

    def _is_enough(self, day: float) -> bool:
        # Told in the future is told by a wrong clock.
        return sum(0 <= day - told < WEEK_DAYS for told in self._told) == HINTS_A_WEEK


Table = NDArray[np.float32]
_BLOCK: Final = 250
"""Rows that are solved at a time."""
_STIFFNESS: Final = 0.5
"""The ridge, as a share of the people: with fewer, less is believed of any pair."""


@dataclass(frozen=True, slots=True)
class SuggestedKind:
    """What somebody might want.

    Attributes:
        kind: its number.
        score: only for the order.
        because: the kinds that speak for it, of what the person has, the strongest first.
    """

    kind: int
    score: float
    because: tuple[int, ...]


@dataclass(frozen=True, slots=True)
class Together:
    """Which kinds go together.

    Attributes:
        kinds: the numbers of those that are known, in order.
        weights: (kinds, kinds): how much having the first speaks for wanting the second.
    """

    kinds: NDArray[np.int64]
    weights: NDArray[np.floating[Any]]

    def suggest(self, has: Collection[int], most: int) -> list[SuggestedKind]:
        """Return what goes best with what a person has, at most `most`, none of it theirs."""
        own = np.flatnonzero(np.isin(self.kinds, np.fromiter(has, np.int64, len(has))))
        if not len(own):
            return []
        speaks = self.weights[own].astype(np.float32)
        score = speaks.sum(axis=0)
        score[own] = -np.inf
        found = []
        for at in np.argsort(-score, kind="stable")[:most]:
            if score[at] <= 0:
                break
            best = np.argsort(-speaks[:, at], kind="stable")[:REASONS_MAX]
            because = tuple(int(self.kinds[own[one]]) for one in best if speaks[one, at] > 0)
            found.append(SuggestedKind(int(self.kinds[at]), float(score[at]), because))
        return found

    def speaks_for(self, kind: int, has: Collection[int]) -> tuple[float, tuple[int, ...]]:
        """Return how much what a person has speaks for wanting a kind, and which of it does most.

        0 for what is not known; near 1 where others who have the same nearly all want it.
        """
        at = int(np.searchsorted(self.kinds, kind))
        if at == len(self.kinds) or self.kinds[at] != kind:
            return 0.0, ()
        own = np.flatnonzero(np.isin(self.kinds, np.fromiter(has, np.int64, len(has))))
        speaks = self.weights[own, at].astype(np.float32)
        best = np.argsort(-speaks, kind="stable")[:REASONS_MAX]
        because = tuple(int(self.kinds[own[one]]) for one in best if speaks[one] > 0)
        return float(speaks.sum()), because


Numbers = Sequence[int] | NDArray[np.integer[Any]]


def learn_together(people: Numbers, kinds: Numbers) -> Together:
    """Learn from who asked for what.

    Args:
        people: the number of a person, from 0, for each time that somebody asked, in order of time.
        kinds: what for, from 0; of the same length.
    """
    if not len(people):
        return Together(np.empty(0, np.int64), np.empty((0, 0), np.float32))
    known, table = _who_asked(np.asarray(people, np.int64), np.asarray(kinds, np.int64))
    if not len(table):
        return Together(known, np.zeros((len(known), len(known)), np.float32))
    shared = table @ table.T
    shared[np.diag_indices(len(table))] += _STIFFNESS * len(table)
    solved = _solve(shared, table.copy())
    del shared
    # A kind must not explain itself: what is left of it without it scales the others up.
    solved /= 1 - np.einsum("ij,ij->j", table, solved)
    weights: Table = table.T @ solved
    np.fill_diagonal(weights, 0)
    return Together(known, weights)


def _who_asked(who: NDArray[np.int64], what: NDArray[np.int64]) -> tuple[NDArray[np.int64], Table]:
    """Return the kinds that are learnt, and (people, these kinds): 1 where somebody asked."""
    last = np.full(who.max() + 1, -1)
    last[who] = np.arange(len(who))
    is_heard = np.zeros(len(last), bool)
    is_heard[np.argsort(-last, kind="stable")[:ADVICE_PEOPLE_MAX]] = True
    heard = is_heard[who]
    # Each pair as one number: a year of a busy street has half a million.
    size = int(what.max()) + 1
    asker, asked = np.divmod(np.unique(who[heard] * size + what[heard]), size)
    by_kind = np.bincount(asked)
    known = np.flatnonzero(by_kind >= ADVICE_PEOPLE_MIN)
    known = np.sort(known[np.argsort(-by_kind[known], kind="stable")[:ADVICE_KINDS_MAX]])
    is_known = np.isin(asked, known)
    persons, row = np.unique(asker[is_known], return_inverse=True)
    table = np.zeros((len(persons), len(known)), np.float32)
    table[row, np.searchsorted(known, asked[is_known])] = 1
    return known, table


def _solve(square: Table, sides: Table) -> Table:
    """Return `sides`, overwritten by x of `square @ x = sides`; `square` is positive definite.

    Gauss-Jordan by blocks, in place: numpy's solver takes five copies of twice the size.
    """
    blocks = [slice(start, start + _BLOCK) for start in range(0, len(square), _BLOCK)]
    for rows in blocks:
        inverse = np.linalg.inv(square[rows, rows])
        for part in (square[:, rows.stop :], sides):
            pivot = inverse @ part[rows]
            for other in blocks:
                part[other] -= square[other, rows] @ pivot
            part[rows] = pivot
    return sides


def popular(kinds: Numbers, has: Collection[int], most: int) -> list[int]:
    """Return what most is asked for, and not theirs: the simple guess that advice must beat."""
    counts = np.bincount(np.asarray(kinds, np.int64)) if len(kinds) else np.empty(0)
    order = np.argsort(-counts, kind="stable")
    return [int(kind) for kind in order[: most + len(has)] if kind not in has][:most]


# What to ask for a thing that expires, day by day, and the chance that it goes.
#
# Learnt is the chance that a thing goes within a day, by its price and by the days it has left.
# Prices are shares of what such things usually cost, so that all kinds teach one table. The plan is
# found from its end: on the last day the best price is the one with the most to expect, and before
# it each day weighs a sale now against what the days after are worth.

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
