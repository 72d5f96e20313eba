"""Models for recommending offers and choosing which ones to notify about.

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
from dataclasses import dataclass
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
_SCORE_WINDOW_DAYS: Final = 28.0
_RECENT_SCORES_MAX: Final = 2_000
"""Maximum number of recent offer scores kept to set the hint threshold. Busy areas add 70 a day."""
_SUPPLIED_FRACTION: Final = 0.5
"""Fraction of the usual interval between purchases for which a household stays supplied."""
_FULL_SCORE_PROBABILITY: Final = 0.07
"""Weekly probability that a user wants a product type that has a full recommender score of 1."""


@dataclass(frozen=True, slots=True)
class Suits:
    """The recommendation score of a product type for one household, with the reasons.

    Attributes:
        chance: the rough probability that the household wants the product within a week.
        because: the indexes of the product types behind the score. If the score comes from the
            household having acquired this type before, this is just the scored type itself.
    """

    chance: float
    because: tuple[int, ...]


class HomeHabits:
    """Tracks how often and how recently a household has acquired each product type."""

    def __init__(self) -> None:
        self._decayed_counts: dict[int, float] = {}
        self._last_day: dict[int, float] = {}
        self._first_day: float | None = None

    def got(self, kind: int, day: float) -> None:
        """Record that the household acquired or requested product type `kind` on `day`."""
        self._decayed_counts[kind] = 1 + self._decayed_counts.get(kind, 0.0) * _decay(
            day - self._last_day.get(kind, day)
        )
        self._last_day[kind] = day
        self._first_day = day if self._first_day is None else min(self._first_day, day)

    @property
    def kinds(self) -> Mapping[int, float]:
        """The last day on which the household acquired each product type, by type index."""
        return self._last_day

    def suits(
        self, kind: int, day: float, together: Recommender | None, has: Collection[int] = ()
    ) -> Suits:
        """Score a product type by the household's habits or, if it is new, by the recommender.

        Args:
            kind: the index of the product type on offer.
            day: the current time in days.
            together: the recommender, or None if it is no better than its baseline.
            has: further product types that the household owns but did not acquire through passby.
        """
        if kind in self._last_day and self._first_day is not None:
            days_since_last = max(day - self._last_day[kind], 0.0)
            observed_days = min(day - self._first_day, HABIT_DAYS / math.log(2)) + WEEK_DAYS
            weekly_rate = (
                self._decayed_counts[kind] * _decay(days_since_last) * WEEK_DAYS / observed_days
            )
            still_supplied = math.exp(
                -days_since_last * weekly_rate / (WEEK_DAYS * _SUPPLIED_FRACTION)
            )
            return Suits((1 - math.exp(-weekly_rate)) * (1 - still_supplied), (kind,))
        if together is None:
            return Suits(0.0, ())
        if kind in has:
            return Suits(0.0, ())  # the owner of a ladder needs no second one
        score, reasons = together.speaks_for(kind, {*self._last_day, *has})
        return Suits(_FULL_SCORE_PROBABILITY * min(max(score, 0.0), 1.0), reasons)


def _decay(days: float) -> float:
    return math.exp2(-max(days, 0.0) / HABIT_DAYS)


class Hints:
    """Limits notifications about recommended offers to the best `HINTS_A_WEEK` per week.

    Args:
        told: the times of earlier notifications in days, oldest first.
    """

    def __init__(self, told: Iterable[float] = ()) -> None:
        self._recent_scores: deque[tuple[float, float]] = deque(maxlen=_RECENT_SCORES_MAX)
        self._hint_days: deque[float] = deque(told, HINTS_A_WEEK)
        self._hinted_kinds: deque[tuple[float, str]] = deque(maxlen=HINTS_A_WEEK)

    def is_worth(self, chance: float, day: float, kind: str = "") -> bool:
        """Return whether to notify the user of a recommended offer, and record the decision.

        Call this once per offer, because each call adds to the scores that set the threshold.

        Args:
            chance: the offer's score, which is the rough probability that the user wants it.
            day: the current time in days.
            kind: the product type. Each type gets at most one notification a week, but "" is
                exempt.
        """
        if any(
            hinted_kind == kind != "" and day - hinted_day < WEEK_DAYS
            for hinted_day, hinted_kind in self._hinted_kinds
        ):
            return False
        while self._recent_scores and self._recent_scores[0][0] < day - _SCORE_WINDOW_DAYS:
            self._recent_scores.popleft()
        self._recent_scores.append((day, chance))
        if chance <= 0 or self._weekly_limit_reached(day):
            return False
        weeks = max(day - self._recent_scores[0][0], WEEK_DAYS) / WEEK_DAYS
        better_offers = sum(other_score > chance for _, other_score in self._recent_scores)
        if better_offers >= HINTS_A_WEEK * weeks:
            return False
        self._hint_days.append(day)
        self._hinted_kinds.append((day, kind))
        return True

    def _weekly_limit_reached(self, day: float) -> bool:
        # Ignore hints dated in the future, which come from a wrong clock.
        return (
            sum(0 <= day - hinted_day < WEEK_DAYS for hinted_day in self._hint_days) == HINTS_A_WEEK
        )


Table = NDArray[np.float32]
_BLOCK_ROWS: Final = 250
"""Number of rows per block in the blockwise Gauss-Jordan solver."""
_RIDGE_PER_PERSON: Final = 0.5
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
class Recommender:
    """The trained recommender: a matrix of how strongly each product type predicts another.

    Attributes:
        kinds: the sorted indexes of the product types in the matrix.
        weights: a square matrix. Element (i, j) is how much having `kinds[i]` raises the score of
            `kinds[j]`.
    """

    kinds: NDArray[np.int64]
    weights: NDArray[np.floating[Any]]

    def suggest(self, has: Collection[int], most: int) -> list[SuggestedKind]:
        """Return up to `most` product types that best match those in `has`, best first.

        Types in `has`, and those without a positive score, are left out.
        """
        owned = np.flatnonzero(np.isin(self.kinds, np.fromiter(has, np.int64, len(has))))
        if not len(owned):
            return []
        contributions = self.weights[owned].astype(np.float32)
        score = contributions.sum(axis=0)
        score[owned] = -np.inf
        suggestions = []
        for column in np.argsort(-score, kind="stable")[:most]:
            if score[column] <= 0:
                break
            strongest = np.argsort(-contributions[:, column], kind="stable")[:REASONS_MAX]
            reasons = tuple(
                int(self.kinds[owned[row]]) for row in strongest if contributions[row, column] > 0
            )
            suggestions.append(
                SuggestedKind(int(self.kinds[column]), float(score[column]), reasons)
            )
        return suggestions

    def speaks_for(self, kind: int, has: Collection[int]) -> tuple[float, tuple[int, ...]]:
        """Return the score of `kind` for a user who has the types in `has`, and the top reasons.

        The score is 0 for an unknown product type. It is near 1 if almost everyone with the same
        items wants `kind`. The reasons are the types in `has` that contribute most.
        """
        column = int(np.searchsorted(self.kinds, kind))
        if column == len(self.kinds) or self.kinds[column] != kind:
            return 0.0, ()
        owned = np.flatnonzero(np.isin(self.kinds, np.fromiter(has, np.int64, len(has))))
        contributions = self.weights[owned, column].astype(np.float32)
        strongest = np.argsort(-contributions, kind="stable")[:REASONS_MAX]
        reasons = tuple(int(self.kinds[owned[row]]) for row in strongest if contributions[row] > 0)
        return float(contributions.sum()), reasons


Numbers = Sequence[int] | NDArray[np.integer[Any]]


def learn_together(people: Numbers, kinds: Numbers) -> Recommender:
    """Train the recommender on a chronological list of (person, product type) requests.

    Args:
        people: the index (from 0) of the person who made each request.
        kinds: the index (from 0) of the product type of each request. Same length as `people`.
    """
    if not len(people):
        return Recommender(np.empty(0, np.int64), np.empty((0, 0), np.float32))
    known_kinds, table = _request_matrix(np.asarray(people, np.int64), np.asarray(kinds, np.int64))
    if not len(table):
        return Recommender(known_kinds, np.zeros((len(known_kinds), len(known_kinds)), np.float32))
    gram = table @ table.T
    gram[np.diag_indices(len(table))] += _RIDGE_PER_PERSON * len(table)
    solved = _solve(gram, table.copy())
    del gram
    # A product type must not predict itself. Rescale each column to make up for its diagonal
    # weight, which is set to zero below.
    solved /= 1 - np.einsum("ij,ij->j", table, solved)
    weights: Table = table.T @ solved
    np.fill_diagonal(weights, 0)
    return Recommender(known_kinds, weights)


def _request_matrix(
    people: NDArray[np.int64], kinds: NDArray[np.int64]
) -> tuple[NDArray[np.int64], Table]:
    """Return the product types to train on, and a 0/1 matrix of who requested each of them.

    The matrix has one row per person and one column per returned product type.
    """
    last_request = np.full(people.max() + 1, -1)
    last_request[people] = np.arange(len(people))
    is_recent_person = np.zeros(len(last_request), bool)
    is_recent_person[np.argsort(-last_request, kind="stable")[:ADVICE_PEOPLE_MAX]] = True
    is_included = is_recent_person[people]
    # Encode each (person, type) pair as one integer. A busy year has half a million pairs.
    size = int(kinds.max()) + 1
    pair_people, pair_kinds = np.divmod(
        np.unique(people[is_included] * size + kinds[is_included]), size
    )
    people_per_kind = np.bincount(pair_kinds)
    known_kinds = np.flatnonzero(people_per_kind >= ADVICE_PEOPLE_MIN)
    known_kinds = np.sort(
        known_kinds[np.argsort(-people_per_kind[known_kinds], kind="stable")[:ADVICE_KINDS_MAX]]
    )
    is_known = np.isin(pair_kinds, known_kinds)
    persons, row = np.unique(pair_people[is_known], return_inverse=True)
    table = np.zeros((len(persons), len(known_kinds)), np.float32)
    table[row, np.searchsorted(known_kinds, pair_kinds[is_known])] = 1
    return known_kinds, table


def _solve(square: Table, sides: Table) -> Table:
    """Solve `square @ x = sides` for a positive definite `square`, and return x.

    Uses blockwise Gauss-Jordan elimination in place, overwriting both arguments. numpy's solver
    would make five copies of twice the size.
    """
    blocks = [slice(start, start + _BLOCK_ROWS) for start in range(0, len(square), _BLOCK_ROWS)]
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
