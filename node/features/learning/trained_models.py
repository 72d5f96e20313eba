"""What is learnt from the history of a market, and how each model did beside the simplest guesses.

`learn` takes a history and the time, and returns plain records, which are kept in a file and shown.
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
"""Those asked for most: for what is asked for twice a year nobody needs a forecast."""
DEMAND_ASKED_MIN: Final = 3
"""What fewer asked for in a year says nothing of the next week."""
DEMAND_PEOPLE_MIN: Final = 2
"""What one person alone asks for, however often, is not what is wanted here."""
ASKED_A_DAY_MAX: Final = 10
"""Kinds that one person is heard for on a day: who asks for more speaks for more than a home."""
OFFERS_EACH_MAX: Final = 100
"""The newest of one person, by which is learnt how soon things go: a shop is one among many."""
PRICES_MIN: Final = 3
"""Of fewer offers nobody can say what is usual."""
PRICE_LOTS_MAX: Final = 50_000
"""The newest: their days on offer are counted one by one."""
OWN_DEEDS_MAX: Final = 2_000
"""Ten a week for four years: more than any habit needs."""
CELLS_MAX: Final = 500
"""A map of a town has no more places with a colour of their own."""

_ASKED: Final = [(name, COLUMNS[name]) for name in ("at_ms", "cell", "person", "kind")]
"""What counts of a wish: half of a row."""
_MODEL, _POPULAR, _SAME = "model", "most asked for", "always the same"
WEEK: Final = 7
HEAT_WEEKS: Final = 12
TOLD: Final = 10
"""Suggestions by which advice is judged."""
_LATER: Final = 0.2
"""This part of what was asked for, the newest, is what advice is judged by."""
_RATHER: Final = 2.6
"""Standard deviations above its part by which a weekday stands out: chance does it once in 30 of 7
days."""
_PEOPLE_JUDGED: Final = 300
_SURE: Final = 1e-4
"""Nothing is surer than that, or one surprise would outweigh all else."""


class KindDemand(msgspec.Struct, frozen=True):
    """How much a kind is asked for around here.

    Attributes:
        kind: see `geo.kinds`.
        week: how often it should be asked for in the week to come.
        low, high: nine of ten weeks lie between.
        people: how many different people asked in the last four weeks.
        weekday: on which it is asked for most, Monday is 0; None if no day stands out.
    """

    kind: str
    week: float
    low: int
    high: int
    people: int
    weekday: int | None = None


class KindPrice(msgspec.Struct, frozen=True):
    """What a kind usually costs here.

    Attributes:
        kind: see `geo.kinds`.
        coin: "EUR/MLT" is euro cents a millilitre.
        usual, low, high: the median of the offers, and what half of them lies between; all offers
            of one person count as much as one of another.
        offers: how many there were.
        people: how many different people made them.
    """

    kind: str
    coin: str
    usual: float
    low: float
    high: float
    offers: int
    people: int


class JudgedModel(msgspec.Struct, frozen=True):
    """How a model did beside the simplest guesses.

    Attributes:
        question: "demand", "advice" or "price".
        measure: "deviance" and "log loss" are better if less, "recall" if more.
        results: by name; the model is "model".
        used: whose answers are shown; "" while there is too little to judge by.
        seen: how much it was judged by.
    """

    question: str
    measure: str
    results: dict[str, float]
    used: str
    seen: int


class OwnDeed(msgspec.Struct, frozen=True, array_like=True):
    """What this person asked for or took: a kind, and when, in days since 1970."""

    kind: str
    day: float


class Learned(msgspec.Struct, frozen=True):
    """All that was learnt.

    Attributes:
        at_ms: when.
        rows: from how many deeds.
        demand: those asked for most first.
        cells: how often something was asked for in the last HEAT_WEEKS, by cell.
        prices: by kind.
        chances: (stages, prices) of `price.PastSales`: the chance that something goes in a day.
        judged: the report.
        own: what this person asked for and took, the oldest first; it never leaves the node.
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
    """Learn all that a history tells.

    Args:
        history: the market's.
        now_ms: the time.
        own: the devices of this person.
    """
    # Days end now, so that the last one is whole; who writes the future is not heard.
    known = history.before(now_ms)
    since_ms = now_ms - LEARN_DAYS * DAY_MS
    recent = known.rows[np.searchsorted(known.rows["at_ms"], since_ms) :]
    # Some whole days at a time, since sorting takes many times the room of what is sorted.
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
    asked = asked[["person", "kind"]].astype(_ASKED[-2:])  # advice needs the room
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
    """Return each person's first wish for a kind on a day, and not more than ASKED_A_DAY_MAX."""
    asked: NDArray[Any] = rows[(rows["kind"] >= 0) & (rows["deed"] != MarketDeed.OFFERED)]
    asked = asked[[name for name, _ in _ASKED]].astype(_ASKED)
    day = (now_ms - 1 - asked["at_ms"]) // DAY_MS
    of_day = asked["person"].astype(np.int64) * (LEARN_DAYS + 1) + day
    # Both fit: people and kinds are numbered by 32 bits, and no ledger has as many.
    same = of_day * (int(asked["kind"].max(initial=0)) + 1) + asked["kind"]
    first = np.sort(np.unique(same, return_index=True)[1])
    return asked.take(first[_newest(of_day[first], ASKED_A_DAY_MAX)])


def _newest(whose: NDArray[Any], most: int) -> NDArray[np.bool_]:
    """Tell of each row, in order of time, whether it is among the last `most` of the same owner."""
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


# --- demand ----------------------------------------------------------------------------------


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
    # Each of the last seven is the forecast of another weekday; in the first days there are none.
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
    """Return how often each of `kinds` was asked for, by day; the last day ends now."""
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
    """Return the weekday on which a kind is asked for most, if that is hardly chance."""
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


# --- advice ----------------------------------------------------------------------------------


def _advice(asked: NDArray[Any]) -> tuple[Together, JudgedModel]:
    """Learn what goes together, if that tells more of the newest wants than popularity."""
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
    """Return, for each of some people, which share of their later wants was told from before.

    First by what goes together, then by what most people ask for.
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


# --- prices ----------------------------------------------------------------------------------


def _prices(
    known: History, rows: NDArray[Any], mine: NDArray[Any]
) -> tuple[list[KindPrice], dict[tuple[int, int], float]]:
    """Return what kinds cost, and the usual price by (kind, coin)."""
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
    """Learn how soon things go at which price, from the days on which each was on offer."""
    offers = known.of(MarketDeed.OFFERED)
    offers = offers[_newest(offers["person"], OFFERS_EACH_MAX)][-PRICE_LOTS_MAX:]
    # A kind and a coin as one number.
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
    # One row for each day on which each was there.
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
    """Return when somebody first wanted each lot, 0 for never."""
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
    """Judge chances beside one that is the same for all prices and days."""
    if not len(early) or not len(went):
        return JudgedModel("price", "log loss", {}, "", len(went))

    def lost(chance: NDArray[np.float64]) -> NDArray[np.float64]:
        sure = np.clip(chance, _SURE, 1 - _SURE)
        return -np.log(np.where(went, sure, 1 - sure))

    model, same = lost(chances[places(left, shares)]), lost(np.full(len(went), early.mean()))
    results = {_MODEL: round(float(model.mean()), 4), _SAME: round(float(same.mean()), 4)}
    return JudgedModel("price", "log loss", results, chosen(_MODEL, _SAME, same - model), len(went))
