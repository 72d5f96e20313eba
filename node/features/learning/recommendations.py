"""Models for recommending offers, choosing which ones to notify about, and planning prices.

The recommender learns which product types ("kinds") the same people request. It is a ridge
regression of each product type on all the others, as in "Embarrassingly Shallow Autoencoders"
(Steck, 2019). The system is solved in its dual form, over people, because a neighbourhood has fewer
people than product types. The resulting table describes no individual. Each node looks up its own
user's items in the table locally, so that information never leaves the node.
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
"""Maximum number of product types in the recommender, which gives a weight table of 16 MB.

A neighbourhood rarely has more types that at least three people have requested.
"""
ADVICE_PEOPLE_MAX: Final = 2_000
"""Maximum number of people to train the recommender on, taking the most recently active.

Training time grows with the cube of this number, and is 3 seconds at the limit.
"""
ADVICE_PEOPLE_MIN: Final = 3
"""Minimum number of people who must request a product type for the recommender to include it.

With fewer, the data says more about those people than about the product.
"""
REASONS_MAX: Final = 3
"""Maximum number of reasons given for a recommendation. More would not be more convincing."""


# Hints: choosing the few best offers to notify the user about, unprompted.
#
# An offer scores well if it matches a household's habits, such as eggs every other week, or if
# similar households want it. The threshold adapts to the scores of recent offers, so that the
# `HINTS_A_WEEK` hints go to the best offers of a week and not to the first ones.

HINTS_A_WEEK: Final = 3
"""Maximum number of unsolicited offer notifications per week. With more, people turn them off."""
WEEK_DAYS: Final = 7.0
HABIT_DAYS: Final = 90.0
"""Half-life in days of the weight of a past acquisition in a household's habits."""
_REMEMBERED_DAYS: Final = 28.0
_REMEMBERED_MAX: Final = 2_000
"""Maximum number of recent offer scores kept to set the hint threshold. Busy areas add 70 a day."""
_SOON: Final = 0.5
"""Fraction of the usual interval between purchases for which a household stays supplied."""
_ALIKE: Final = 0.07
"""Weekly probability that a user wants a product type that has a full recommender score of 1."""


@dataclass(frozen=True, slots=True)
class Suits:
    """The score of a product type for one household, with the reasons for it.

    Attributes:
        chance: the rough probability that the household wants the product within a week.
        because: the indexes of the product types behind the score. If the score comes from a habit,
            this is just the scored type itself.
    """

    chance: float
    because: tuple[int, ...]


class HomeHabits:
    """Tracks how often and how recently a household has acquired each product type."""

    def __init__(self) -> None:
        self._often: dict[int, float] = {}
        self._last: dict[int, float] = {}
        self._since: float | None = None

    def got(self, kind: int, day: float) -> None:
        """Record that the household acquired or requested product type `kind` on `day`."""
        self._often[kind] = 1 + self._often.get(kind, 0.0) * _faded(day - self._last.get(kind, day))
        self._last[kind] = day
        self._since = day if self._since is None else min(self._since, day)

    @property
    def kinds(self) -> Mapping[int, float]:
        """The last day on which the household acquired each product type, by type index."""
        return self._last

    def suits(
        self, kind: int, day: float, together: Together | None, has: Collection[int] = ()
    ) -> Suits:
        """Score a product type by the household's habits or, if it is new, by the recommender.

        Args:
            kind: the index of the product type on offer.
            day: the current time in days.
            together: the recommender, or None if it is no better than its baseline.
            has: further product types that the household owns but did not acquire through passby.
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
            return Suits(0.0, ())  # the owner of a ladder needs no second one
        score, because = together.speaks_for(kind, {*self._last, *has})
        return Suits(_ALIKE * min(max(score, 0.0), 1.0), because)


def _faded(days: float) -> float:
    return math.exp2(-max(days, 0.0) / HABIT_DAYS)


class Hints:
    """Decides which offers trigger a notification, allowing only the best `HINTS_A_WEEK`.

    Args:
        told: the times of earlier hints in days, oldest first.
    """

    def __init__(self, told: Iterable[float] = ()) -> None:
        self._seen: deque[tuple[float, float]] = deque(maxlen=_REMEMBERED_MAX)
        self._told: deque[float] = deque(told, HINTS_A_WEEK)
        self._kinds: deque[tuple[float, str]] = deque(maxlen=HINTS_A_WEEK)

    def is_worth(self, chance: float, day: float, kind: str = "") -> bool:
        """Return whether to notify the user of an offer, and record the decision.

        Call this once per offer, because each call adds to the scores that set the threshold.

        Args:
            chance: the offer's score, as in `Suits.chance`.
            day: the current time in days.
            kind: the product type. Each type gets at most one hint a week, but "" is exempt.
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
        # Ignore hints dated in the future, which come from a wrong clock.
        return sum(0 <= day - told < WEEK_DAYS for told in self._told) == HINTS_A_WEEK


Table = NDArray[np.float32]
_BLOCK: Final = 250
"""Number of rows per block in the blockwise Gauss-Jordan solver."""
_STIFFNESS: Final = 0.5
"""Strength of the ridge penalty, as a fraction of the number of people in the training data."""


@dataclass(frozen=True, slots=True)
class SuggestedKind:
    """A product type that the recommender suggests for a user.

    Attributes:
        kind: the index of the product type.
        score: the recommender's score, which is meaningful only for ranking.
        because: the user's own product types that contribute to the score, strongest first.
    """

    kind: int
    score: float
    because: tuple[int, ...]


@dataclass(frozen=True, slots=True)
class Together:
    """The trained recommender: a matrix of how strongly each product type predicts another.

    Attributes:
        kinds: the sorted indexes of the product types in the matrix.
        weights: a square matrix. Element (i, j) is how much having `kinds[i]` raises the score of
            `kinds[j]`.
    """

    kinds: NDArray[np.int64]
    weights: NDArray[np.floating[Any]]

    def suggest(self, has: Collection[int], most: int) -> list[SuggestedKind]:
        """Return up to `most` product types that best match those in `has`, excluding `has`."""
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
        """Return the score of `kind` for a user who has the types in `has`, and the top reasons.

        The score is 0 for an unknown product type. It is near 1 if almost everyone with the same
        items wants `kind`. The reasons are the types in `has` that contribute most.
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
    """Train the recommender on a chronological list of (person, product type) requests.

    Args:
        people: the index (from 0) of the person who made each request.
        kinds: the index (from 0) of the product type of each request. Same length as `people`.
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
    # A product type must not predict itself. Rescale each column to make up for its diagonal
    # weight, which is set to zero below.
    solved /= 1 - np.einsum("ij,ij->j", table, solved)
    weights: Table = table.T @ solved
    np.fill_diagonal(weights, 0)
    return Together(known, weights)


def _who_asked(who: NDArray[np.int64], what: NDArray[np.int64]) -> tuple[NDArray[np.int64], Table]:
    """Return the product types to train on, and a 0/1 matrix of who requested each of them.

    The matrix has one row per person and one column per returned product type.
    """
    last = np.full(who.max() + 1, -1)
    last[who] = np.arange(len(who))
    is_heard = np.zeros(len(last), bool)
    is_heard[np.argsort(-last, kind="stable")[:ADVICE_PEOPLE_MAX]] = True
    heard = is_heard[who]
    # Encode each (person, type) pair as one integer. A busy year has half a million pairs.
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
    """Solve `square @ x = sides` for a positive definite `square`, and return x.

    Uses blockwise Gauss-Jordan elimination in place, overwriting both arguments. numpy's solver
    would make five copies of twice the size.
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
    """Return up to `most` of the most requested product types that are not in `has`.

    This is the baseline that the recommender must beat.
    """
    counts = np.bincount(np.asarray(kinds, np.int64)) if len(kinds) else np.empty(0)
    order = np.argsort(-counts, kind="stable")
    return [int(kind) for kind in order[: most + len(has)] if kind not in has][:most]


# Price planning: the price to ask each day for an offer that expires, and its chance of selling.
#
# The model is a table of the probability of selling within a day, by price and by days left. Prices
# are fractions of the usual price of the product type, so all types share one table. The plan is
# computed by backward induction. On the last day, the best price maximises the expected revenue.
# Each earlier day weighs a sale now against the expected revenue of the remaining days.

Chances = NDArray[np.float64]

SHARES: Final = np.array([0, 0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9, 1.0, 1.15, 1.3, 1.5])
"""The price levels of the sale model, as fractions of the usual price. The first is a gift."""
STAGES: Final = (2, 6)
"""Upper bounds in days left of the sale model's stages: "about to expire" and "use soon".

Offers with more days left are in a third stage.
"""
_GUESS: Final = 0.6 * np.exp(-2.2 * SHARES)
"""Prior probability of selling within a day at each price level in `SHARES`.

A gift goes today or tomorrow, and an offer at the usual price takes two weeks.
"""
_GUESS_DAYS: Final = 6.0
"""Weight of the prior sale probability, in equivalent days of observation per price level."""
_SHARED_DAYS: Final = 12.0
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
        offered: the number of days that offers were open, by stage and price level.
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
        at = places(days_left, shares)
        np.add.at(self.offered, at, 1)
        np.add.at(self.gone, at, gone)

    def chances(self) -> Chances:
        """Return the probability of selling within a day, of shape (stages, price levels).

        The probability never rises with the price, since anyone who would pay two euros would also
        pay one.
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
    """Return the (stage, nearest price level) indexes into a table of sale probabilities."""
    between = (SHARES[1:] + SHARES[:-1]) / 2
    return np.searchsorted(STAGES, days_left), np.searchsorted(between, shares)


def _stage(days_left: int) -> int:
    return int(np.searchsorted(STAGES, days_left))


def _falling(chance: Chances, weight: Chances) -> Chances:
    """Return the weighted least-squares non-increasing fit, by pooling adjacent violators."""
    pools: list[tuple[float, float, int]] = []
    for one, heavy in zip(chance.tolist(), weight.tolist(), strict=True):
        total, weighs, size = one * heavy, heavy, 1
        while pools and pools[-1][0] / pools[-1][1] < total / weighs:
            before = pools.pop()
            total, weighs, size = total + before[0], weighs + before[1], size + before[2]
        pools.append((total, weighs, size))
    return np.array([total / weighs for total, weighs, size in pools for _ in range(size)])


def plan(chances: Chances, days: int, least: float = 0.0) -> Plan:
    """Return the daily price schedule that maximises an offer's expected revenue.

    Args:
        chances: the sale probabilities from `PastSales.chances`.
        days: the days until the offer expires, including today. Must be at least 1.
        least: the minimum price, as a fraction of the usual price.
    """
    may = min(least, float(SHARES[-1])) <= SHARES
    worth, goes = 0.0, 0.0
    shares: list[float] = []
    for left in range(1, days + 1):
        chance = chances[_stage(left)]
        value = np.where(may, chance * SHARES + (1 - chance) * worth, -np.inf)
        # A tie goes to the lower price, so that the goods are more likely used than thrown away.
        at = int(value.argmax())
        worth, goes = float(value[at]), float(chance[at] + (1 - chance[at]) * goes)
        shares.append(float(SHARES[at]))
    return Plan(tuple(reversed(shares)), worth, goes)


def goes_within(chances: Chances, share: float, days: int) -> float:
    """Return the probability that an offer sells in its last `days` days at a constant price.

    `share` is the price as a fraction of the usual price. `chances` is from `PastSales.chances`.
    """
    at = int(np.abs(SHARES - share).argmin())
    stays = np.prod([1 - chances[_stage(left)][at] for left in range(1, days + 1)])
    return float(1 - stays)
