"""Trains the market models (demand, recommendations, prices) and evaluates them against baselines.

`learn` takes a market history and the current time, and returns plain records that can be saved and
displayed. Both requests and trade proposals count as demand.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Any, Final

import msgspec
import numpy as np
from numpy.typing import NDArray

from passby.node.features.learning.market_history import (
    COINS_MAX,
    COLUMNS,
    DAY_MS,
    LEARN_DAYS,
    History,
    MarketDeed,
)
from passby.node.features.learning.model_selection import (
    GUESSES,
    Counts,
    band,
    chosen,
    expected_demand,
    judged,
    spread_factors,
)
from passby.node.features.learning.recommendations import (
    PastSales,
    Together,
    learn_together,
    places,
    popular,
)

DEMAND_KINDS_MAX: Final = 500
"""Maximum number of product types to forecast, taking the most requested.

A product that is requested twice a year needs no forecast.
"""
DEMAND_ASKED_MIN: Final = 3
"""Minimum number of requests in the history for a product type to get a demand forecast."""
DEMAND_PEOPLE_MIN: Final = 2
"""Minimum number of distinct requesters for a demand forecast. One person is not local demand."""
ASKED_A_DAY_MAX: Final = 10
"""Maximum number of product types counted per person per day. No household requests more."""
OFFERS_EACH_MAX: Final = 100
"""Maximum number of one seller's newest offers in the sale model, so a shop cannot dominate it."""
PRICES_MIN: Final = 3
"""Minimum number of offers needed to estimate the typical price of a product type."""
PRICE_LOTS_MAX: Final = 50_000
"""Maximum number of newest offers in the sale model. Each adds a row for every day it was open."""
OWN_DEEDS_MAX: Final = 2_000
"""Maximum number of the user's own requests and proposals kept to detect habits.

That is ten a week for four years, which is more than any habit needs.
"""
CELLS_MAX: Final = 500
"""Maximum number of cells in the demand heat map. A town's map cannot usefully colour more."""

_ASKED: Final = [(name, COLUMNS[name]) for name in ("at_ms", "cell", "person", "kind")]
"""The history columns needed for demand events, which take about half the memory of a full row."""
_MODEL, _POPULAR, _SAME = "model", "most asked for", "always the same"
WEEK: Final = 7
HEAT_WEEKS: Final = 12
TOLD: Final = 10
"""Number of suggestions per person on which the recommender's recall is measured."""
_LATER: Final = 0.2
"""Fraction of the data, taken from the newest end, held out to test recommendations and prices."""
_RATHER: Final = 2.6
"""Z-score by which a weekday's demand must exceed its expected share to count as the peak day.

Random variation takes one of the seven days above this about 1 time in 30.
"""
_PEOPLE_JUDGED: Final = 300
_SURE: Final = 1e-4
"""Margin by which probabilities are kept from 0 and 1, so one surprise cannot dominate log loss."""


class KindDemand(msgspec.Struct, frozen=True):
    """The local demand forecast for one product type.

    Attributes:
        kind: the product type. See `passby.geo.product_kinds`.
        week: the expected number of requests in the coming week.
        low, high: the 90% prediction interval for that number.
        people: the number of distinct people who requested it in the last four weeks.
        weekday: the day with the most requests (Monday is 0), or None if no day stands out.
    """

    kind: str
    week: float
    low: int
    high: int
    people: int
    weekday: int | None = None


class KindPrice(msgspec.Struct, frozen=True):
    """The typical local price of one product type, in minor currency units per base unit.

    Attributes:
        kind: the product type. See `passby.geo.product_kinds`.
        coin: the currency and unit. For example, "EUR/MLT" means euro cents per millilitre.
        usual, low, high: the median and the lower and upper quartiles of the offered prices. Each
        seller has the same total weight, however many offers they made.
        offers: the number of offers behind the estimate.
        people: the number of distinct sellers behind the estimate.
    """

    kind: str
    coin: str
    usual: float
    low: float
    high: float
    offers: int
    people: int


class JudgedModel(msgspec.Struct, frozen=True):
    """The evaluation of a model against its baselines on one prediction task.

    Attributes:
        question: the task: "demand", "advice" (recommendations), "price" or "ways" (location).
        measure: the metric. Lower is better for "deviance" and "log loss", and higher for "recall".
        results: the score of each predictor by name. The model's name is "model".
        used: the name of the chosen predictor, or "" if there is too little data to choose.
        seen: the amount of data evaluated, in days for "demand" and otherwise in test cases.
    """

    question: str
    measure: str
    results: dict[str, float]
    used: str
    seen: int


class OwnDeed(msgspec.Struct, frozen=True, array_like=True):
    """One of the user's own requests or proposals: its product type and time in days since 1970."""

    kind: str
    day: float


class Learned(msgspec.Struct, frozen=True):
    """The results of one training run, except for the recommender's weight matrix.

    Attributes:
        at_ms: the time of training in Unix milliseconds.
        rows: the number of market events in the training data.
        demand: the demand forecasts, highest first.
        cells: the number of requests in each H3 cell during the last `HEAT_WEEKS` weeks.
        prices: the typical price of each product type.
        chances: the probability of selling within a day, by stage and price level. See
            `PastSales.chances`.
        judged: the evaluation of each model.
        own: the user's own requests and proposals, oldest first. They never leave the node.
    """

    at_ms: int
    rows: int
    demand: list[KindDemand] = []
    cells: dict[int, int] = {}
    prices: list[KindPrice] = []
    chances: list[list[float]] = []
    judged: list[JudgedModel] = []
    own: list[OwnDeed] = []


def learn(history: History, now_ms: int, own: Collection[bytes] = ()) -> tuple[Learned, Together]:
    """Train and evaluate all market models, and return the results and the recommender.

    Args:
        history: the market events to train on.
        now_ms: the current time in Unix milliseconds.
        own: the public keys of the user's devices. Their events are left out of the demand
            forecasts and the typical prices.
    """
    # Days are counted back from now, so that the last day is complete. Events dated in the future
    # are ignored.
    known = history.before(now_ms)
    since_ms = now_ms - LEARN_DAYS * DAY_MS
    recent = known.rows[np.searchsorted(known.rows["at_ms"], since_ms) :]
    # Process two weeks at a time, because sorting needs several times the memory of its input.
    ends = np.searchsorted(recent["at_ms"], np.arange(since_ms, now_ms, 2 * WEEK * DAY_MS))
    asked = np.concatenate([_each_heard_once(days, now_ms) for days in np.split(recent, ends)])
    mine = np.array([number for number, author in enumerate(history.people) if author in own])
    others = asked[~np.isin(asked["person"], mine)]
    demand, demand_judged = _demand(others, known.kinds, now_ms)
    cells = _cells(others, now_ms)
    del others
    prices, usual = _prices(known, recent, mine)
    chances, price_judged = _chances(known, usual, now_ms)
    own_deeds = _own(asked, known.kinds, mine)
    asked = asked[["person", "kind"]].astype(_ASKED[-2:])  # free memory for the recommender
    together, advice_judged = _advice(asked)
    learned = Learned(
        at_ms=now_ms,
        rows=len(known.rows),
        demand=demand,
        cells=cells,
        prices=prices,
        chances=chances.tolist(),
        judged=[demand_judged, advice_judged, price_judged],
        own=own_deeds,
    )
    return learned, together


def _each_heard_once(rows: NDArray[Any], now_ms: int) -> NDArray[Any]:
    """Return the requests and proposals in `rows`, deduplicated by person, day and product type.

    At most `ASKED_A_DAY_MAX` events are kept per person and day.
    """
    asked: NDArray[Any] = rows[(rows["kind"] >= 0) & (rows["deed"] != MarketDeed.OFFERED)]
    asked = asked[[name for name, _ in _ASKED]].astype(_ASKED)
    day = (now_ms - 1 - asked["at_ms"]) // DAY_MS
    of_day = asked["person"].astype(np.int64) * (LEARN_DAYS + 1) + day
    # The combined keys fit in 64 bits, because no ledger comes near 2**31 people or product types.
    same = of_day * (int(asked["kind"].max(initial=0)) + 1) + asked["kind"]
    first = np.sort(np.unique(same, return_index=True)[1])
    return asked.take(first[_newest(of_day[first], ASKED_A_DAY_MAX)])


def _newest(whose: NDArray[Any], most: int) -> NDArray[np.bool_]:
    """Return a mask that selects each owner's last `limit` rows. Rows must be in time order."""
    order = np.argsort(whose, kind="stable")
    owners = whose[order]
    later = np.searchsorted(owners, owners, side="right") - np.arange(len(owners))
    found = np.zeros(len(whose), bool)
    found[order] = later <= most
    return found


def _own(asked: NDArray[Any], names: Sequence[str], mine: NDArray[Any]) -> list[OwnDeed]:
    deeds = asked[np.isin(asked["person"], mine)][-OWN_DEEDS_MAX:]
    return [
        OwnDeed(names[kind], round(at_ms / DAY_MS, 3))
        for kind, at_ms in zip(deeds["kind"].tolist(), deeds["at_ms"].tolist(), strict=True)
    ]


# --- Demand ---


def _demand(
    asked: NDArray[Any], names: Sequence[str], now_ms: int
) -> tuple[list[KindDemand], JudgedModel]:
    if not len(asked):
        return [], JudgedModel("demand", "deviance", {}, "", 0)
    often = np.bincount(asked["kind"], minlength=len(names))
    kinds = np.argsort(-often, kind="stable")[:DEMAND_KINDS_MAX]
    pairs = np.unique(asked["person"].astype(np.int64) * len(names) + asked["kind"])
    by_people = np.bincount(pairs % len(names), minlength=len(names))
    del pairs
    kinds = kinds[(often[kinds] >= DEMAND_ASKED_MIN) & (by_people[kinds] >= DEMAND_PEOPLE_MIN)]
    counts = daily(asked, kinds, now_ms)
    verdict = judged(_MODEL, expected_demand, GUESSES, counts)
    results = {name: round(score.deviance, 4) for name, score in verdict.scores.items()}
    told = JudgedModel("demand", "deviance", results, verdict.used or "", len(counts))
    if not len(kinds) or not len(counts):
        return [], told
    forecaster = expected_demand if verdict.used == _MODEL else GUESSES[verdict.used or "average"]
    expected = forecaster(counts)
    # The last seven forecasts cover each weekday once. With under two weeks of data, scale up the
    # latest forecast instead.
    is_new = len(counts) < 2 * WEEK
    week = expected[-1] * WEEK if is_new else expected[-WEEK:].sum(axis=0)
    factor = spread_factors(counts, expected[:-1])[-1]
    low, high = band(week, np.array(factor))
    month = asked[asked["at_ms"] >= now_ms - 4 * WEEK * DAY_MS]
    demand = [
        KindDemand(
            kind=names[kind],
            week=round(float(week[at]), 2),
            low=int(low[at]),
            high=int(high[at]),
            people=len(np.unique(month["person"][month["kind"] == kind])),
            weekday=_weekday(counts[:, at], now_ms),
        )
        for at, kind in enumerate(kinds.tolist())
    ]
    return sorted(demand, key=lambda one: -one.week), told


def daily(asked: NDArray[Any], kinds: NDArray[np.int64], now_ms: int) -> Counts:
    """Count the events in `asked` per day and product type, in an array of shape (days, kinds).

    The last day ends at `now_ms`. Product types that are not in `kinds` are ignored.
    """
    if not len(asked):
        return np.zeros((0, len(kinds)))
    back = (now_ms - 1 - asked["at_ms"]) // DAY_MS
    days = int(back.max()) + 1
    order = np.argsort(kinds)
    at = np.minimum(np.searchsorted(kinds, asked["kind"], sorter=order), len(kinds) - 1)
    counts = np.zeros((days, len(kinds)))
    if len(kinds):
        column = order[at]
        counted = kinds[column] == asked["kind"]
        np.add.at(counts, (days - 1 - back[counted], column[counted]), 1)
    return counts


def _weekday(counts: NDArray[np.float64], now_ms: int) -> int | None:
    """Return the weekday (Monday is 0) with significantly high demand, or None if there is none."""
    total = counts.sum()
    # 1 January 1970 was a Thursday.
    last = (now_ms // DAY_MS + 3) % WEEK
    days = (last - np.arange(len(counts))[::-1]) % WEEK
    part = np.bincount(days, minlength=WEEK) / len(counts)
    found = np.bincount(days, counts, minlength=WEEK)
    apart = (found - part * total) / np.sqrt(np.maximum(total * part * (1 - part), 1e-9))
    best = int(apart.argmax())
    return best if apart[best] >= _RATHER else None


def _cells(asked: NDArray[Any], now_ms: int) -> dict[int, int]:
    recent = asked["cell"][asked["at_ms"] >= now_ms - HEAT_WEEKS * WEEK * DAY_MS]
    cells, often = np.unique(recent[recent > 0], return_counts=True)
    most = np.argsort(-often, kind="stable")[:CELLS_MAX]
    return {int(cells[at]): int(often[at]) for at in most}


# --- Recommendations ---


def _advice(asked: NDArray[Any]) -> tuple[Together, JudgedModel]:
    """Train the recommender, and evaluate it against the popularity baseline on the newest events."""
    hits = _hits(*np.split(asked, [int(len(asked) * (1 - _LATER))]))
    together = learn_together(asked["person"], asked["kind"])
    if not hits:
        return together, JudgedModel("advice", "recall", {}, "", 0)
    model, popularity = np.mean(hits, axis=0).round(4).tolist()
    results = {_MODEL: model, _POPULAR: popularity}
    gains = np.array([hit - guessed for hit, guessed in hits])
    used = chosen(_MODEL, _POPULAR, gains)
    return together, JudgedModel("advice", "recall", results, used, len(hits))


def _hits(early: NDArray[Any], late: NDArray[Any]) -> list[tuple[float, float]]:
    """Train on `early`, and return per-person recall of the new product types in `late`.

    Only a sample of people is tested. Each pair holds the recall of the recommender and then that
    of the popularity baseline.
    """
    people, kinds = early["person"], early["kind"]
    trial = learn_together(people, kinds)
    hits: list[tuple[float, float]] = []
    for person in np.unique(late["person"])[-_PEOPLE_JUDGED:].tolist():
        has = set(kinds[people == person].tolist())
        new = set(late["kind"][late["person"] == person].tolist()) - has
        if has and new:
            told = {one.kind for one in trial.suggest(has, TOLD)}
            guess = set(popular(kinds, has, TOLD))
            most = min(TOLD, len(new))
            hits.append((len(new & told) / most, len(new & guess) / most))
    return hits


# --- Prices ---


def _prices(
    known: History, rows: NDArray[Any], mine: NDArray[Any]
) -> tuple[list[KindPrice], dict[tuple[int, int], float]]:
    """Return the typical prices in other people's offers, and the medians by (kind, coin) index."""
    priced = rows[
        (rows["deed"] == MarketDeed.OFFERED) & (rows["price"] > 0) & ~np.isin(rows["person"], mine)
    ]
    priced = priced[np.lexsort((priced["coin"], priced["kind"]))]
    ends = np.flatnonzero((np.diff(priced["kind"]) != 0) | (np.diff(priced["coin"]) != 0))
    found: list[KindPrice] = []
    usual: dict[tuple[int, int], float] = {}
    for group in np.split(priced, ends + 1):
        if len(group) < PRICES_MIN:
            continue
        people, whose, each = np.unique(group["person"], return_inverse=True, return_counts=True)
        low, middle, high = _quartiles(group["price"], 1 / each[whose])
        kind, coin = int(group["kind"][0]), int(group["coin"][0])
        usual[kind, coin] = middle
        found.append(
            KindPrice(
                known.kinds[kind], known.coins[coin], middle, low, high, len(group), len(people)
            )
        )
    return found, usual


def _quartiles(prices: NDArray[Any], weights: NDArray[np.float64]) -> list[float]:
    order = np.argsort(prices, kind="stable")
    weights = weights[order]
    middles = (np.cumsum(weights) - weights / 2) / weights.sum()
    found: list[float] = np.interp((0.25, 0.5, 0.75), middles, prices[order]).tolist()
    return found


def _chances(
    known: History, usual: dict[tuple[int, int], float], now_ms: int
) -> tuple[NDArray[np.float64], JudgedModel]:
    """Estimate and evaluate the daily sale probability by price and days left.

    An offer counts as sold on the day of its first proposal.
    """
    offers = known.of(MarketDeed.OFFERED)
    offers = offers[_newest(offers["person"], OFFERS_EACH_MAX)][-PRICE_LOTS_MAX:]
    # Encode each (kind, coin) pair as one integer.
    names = offers["kind"].astype(np.int64) * COINS_MAX + offers["coin"]
    told = np.array([kind * COINS_MAX + coin for kind, coin in usual], np.int64)
    price = np.array(list(usual.values()))
    order = np.argsort(told)
    at = np.minimum(np.searchsorted(told, names, sorter=order), max(len(told) - 1, 0))
    has = np.zeros(len(offers), bool) if not len(told) else told[order][at] == names
    offers = offers[has]
    share = offers["price"] / price[order][at[has]] if len(offers) else np.empty(0)
    gone_ms = _gone(offers["lot"], known.of(MarketDeed.TOOK))
    is_gone = gone_ms > 0
    until_ms = np.where(is_gone, gone_ms, np.minimum(offers["until_ms"], now_ms))
    lasts = np.clip((offers["until_ms"] - offers["at_ms"]) // DAY_MS + 1, 1, LEARN_DAYS)
    days = np.clip((until_ms - offers["at_ms"]) // DAY_MS + 1, 1, lasts)
    # Expand each offer into one row for every day on which it was open.
    lot = np.repeat(np.arange(len(offers)), days)
    day = np.arange(len(lot)) - np.repeat(np.cumsum(days) - days, days)
    left, shares = lasts[lot] - day, share[lot]
    went = is_gone[lot] & (day == days[lot] - 1)
    cut = int(len(lot) * (1 - _LATER))
    market = PastSales()
    market.note_days(left[:cut], shares[:cut], went[:cut])
    judged_by = _chances_judged(market.chances(), went[:cut], left[cut:], shares[cut:], went[cut:])
    market.note_days(left[cut:], shares[cut:], went[cut:])
    return market.chances(), judged_by


def _gone(lots: NDArray[np.uint64], took: NDArray[Any]) -> NDArray[np.int64]:
    """Return the time of the first proposal for each offer in Unix milliseconds, or 0 if none."""
    wanted, first = np.unique(took["lot"], return_index=True)
    if not len(wanted):
        return np.zeros(len(lots), np.int64)
    at = np.minimum(np.searchsorted(wanted, lots), len(wanted) - 1)
    found: NDArray[np.int64] = np.where(wanted[at] == lots, took["at_ms"][first[at]], 0)
    return found


def _chances_judged(
    chances: NDArray[np.float64],
    early: NDArray[np.bool_],
    left: NDArray[Any],
    shares: NDArray[Any],
    went: NDArray[np.bool_],
) -> JudgedModel:
    """Compare the sale model with a constant probability by log loss on the held-out days."""
    if not len(early) or not len(went):
        return JudgedModel("price", "log loss", {}, "", len(went))

    def lost(chance: NDArray[np.float64]) -> NDArray[np.float64]:
        sure = np.clip(chance, _SURE, 1 - _SURE)
        return -np.log(np.where(went, sure, 1 - sure))

    model, same = lost(chances[places(left, shares)]), lost(np.full(len(went), early.mean()))
    results = {_MODEL: round(float(model.mean()), 4), _SAME: round(float(same.mean()), 4)}
    return JudgedModel("price", "log loss", results, chosen(_MODEL, _SAME, same - model), len(went))
