"""Benchmark of allocative efficiency: how close the nodes' trades come to the optimum.

A town of 200 people (`market_efficiency_town`) trades for three days through simulated nodes
(`market_efficiency_nodes`). The baseline is a solver that knows every offer, request, valuation and
exact location in advance. Its upper bound on total welfare is used, so no allocation can do better.

All results are fractions of that bound:

- `welfare_ratio`: the welfare that the nodes reach by bidding.
- `welfare_ratio_fcfs`: the welfare if sellers serve buyers first come, first served.
- `welfare_ratio_liars`: the honest people's welfare when a quarter of the town lies or vanishes.
  The liars are the same on all three days, and nobody has a reputation on the first. The solver
  considers only the honest people.
- `welfare_ratio_liars_strict`: the same, but counting only trades between two honest people. A liar
  who overbids, pays and collects the goods therefore reduces this ratio too.

With liars, a trade between two honest people counts in full. A trade with a liar counts the honest
party's share, assuming that bids are paid, but never more than the trade's true welfare. The cost
of wasted trips is subtracted.

The model assumes that sellers list at their reservation price, and that honest buyers never bid
more than their valuation.
"""

from __future__ import annotations

import os
import random
import sys
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final, NamedTuple

import numpy as np

from passby.geo.book_lots import to_book_lot
from passby.geo.match import same_product
from passby.node.lab.bench import market_efficiency_town
from passby.node.lab.bench.market_efficiency_nodes import COMES_LATE_MS, Deal, Node
from passby.node.lab.bench.market_efficiency_town import (
    Behaviour,
    EventQueue,
    Memory,
    Town,
    true_trip,
    welfare_minor,
)
from passby.protocol.errors import LocalError
from passby.protocol.trade import Trade

SEEDS: Final = (1, 2, 3)
"""Random seeds of the simulated town, one for each trading day."""
PEOPLE_SEED: Final = 1
LIARS: Final = 0.25
FCFS_MOST: Final = 0.85
"""Highest acceptable first-come-first-served welfare ratio.

Above this value, the workload is too easy to show any benefit of bidding.
"""
GAP: Final = 1e-3
"""Relative optimality gap at which the solver stops. Its bound is used, not its solution."""
SOLVE_MAX_S: Final = 60


def figures(data: Path) -> dict[str, Any]:
    """Simulate all trading days, and return the welfare ratios and each day's totals.

    A welfare ratio is the gain from trade that the nodes reach, as a fraction of an upper bound on
    the optimum. `data` is the directory that contains `products.csv` and `tracks.csv.gz`.

    Raises:
        LocalError: the first-come-first-served ratio is above `FCFS_MOST`.
    """
    kinds = kinds_with_liars(PEOPLE_SEED, market_efficiency_town.PEOPLE)
    memory = Memory()
    days = [_day_figures(seed, data, kinds, memory) for seed in SEEDS]
    ratios = {
        name: round(sum(day[numerator] for day in days) / sum(day[denominator] for day in days), 3)
        for name, numerator, denominator in (
            ("welfare_ratio", "nodes_minor", "solver_minor"),
            ("welfare_ratio_fcfs", "fcfs_minor", "solver_minor"),
            ("welfare_ratio_liars", "liars_minor", "solver_honest_minor"),
            ("welfare_ratio_liars_strict", "liars_strict_minor", "solver_honest_minor"),
        )
    }
    refuse_the_easy(ratios["welfare_ratio_fcfs"])
    return {**ratios, "welfare_days": days}


def refuse_the_easy(fcfs: float) -> None:
    """Raise `LocalError` if first come, first served is already close to optimal.

    `fcfs` is the fraction of the optimal welfare that it reaches. Above `FCFS_MOST`, the workload
    is too easy to distinguish between allocation methods.
    """
    if fcfs > FCFS_MOST:
        raise LocalError(
            "This market is too easy to measure anything by:"
            f" first come first served makes {fcfs} of the best.",
            "Make its people differ more.",
        )


def _day_figures(seed: int, data: Path, kinds: list[Behaviour], memory: Memory) -> dict[str, int]:
    town = market_efficiency_town.build(seed, data)
    honest = [Behaviour.HONEST for _ in kinds]
    truthful = {number for number, kind in enumerate(kinds) if kind is Behaviour.HONEST}
    with_bids = trade_all(town, seed, honest)
    first_come = trade_all(town, seed, honest, first_come=True)
    with_liars = trade_all(town, seed, kinds, memory=memory)
    return {
        "lots": len(town.lots),
        "wishes": len(town.wishes),
        "trades": with_bids.trades,
        "bids": with_bids.bids,
        "entries": with_bids.entries,
        "nodes_minor": with_bids.welfare_minor,
        "fcfs_minor": first_come.welfare_minor,
        "liars_minor": with_liars.welfare_minor,
        "liars_strict_minor": with_liars.between_honest_minor,
        "solver_minor": best_minor(town, range(len(kinds))),
        "solver_honest_minor": best_minor(town, truthful),
    }


def kinds_with_liars(seed: int, count: int) -> list[Behaviour]:
    """Return a shuffled list of `count` behaviours, of which the fraction `LIARS` is dishonest.

    The dishonest people are divided evenly among the dishonest behaviours.
    """
    liars: list[Behaviour] = [kind for kind in Behaviour if kind is not Behaviour.HONEST]
    liar_count = round(count * LIARS)
    kinds: list[Behaviour] = [liars[number % len(liars)] for number in range(liar_count)]
    kinds += [Behaviour.HONEST] * (count - liar_count)
    random.Random(seed).shuffle(kinds)  # noqa: S311  # a workload, not a secret
    return kinds


def best_minor(town: Town, among: Collection[int]) -> int:
    """Return an upper bound on the total welfare of trades among the people in `among`.

    The result is in minor currency units. It is the dual bound that HiGHS finds for an integer
    program with one binary variable per request, offer and quantity. A request can take at most one
    quantity from each offer.
    """
    from scipy.optimize import Bounds, LinearConstraint, milp
    from scipy.sparse import coo_array

    plans = _possible_trades(town, among)
    pairs = {pair: number for number, pair in enumerate(sorted({plan[:2] for plan in plans}))}
    first_lot_row = len(town.wishes)
    first_pair = first_lot_row + len(town.lots)
    rows: list[int] = []
    factors: list[int] = []
    for wish, lot, amount, _ in plans:
        rows += [wish, first_lot_row + lot, first_pair + pairs[wish, lot]]
        factors += [amount, amount, 1]
    columns = np.repeat(np.arange(len(plans)), 3)
    bounds = [wish.request.amount for wish in town.wishes]
    bounds += [lot.pieces for lot in town.lots] + [1] * len(pairs)
    if not plans:
        return 0
    matrix = coo_array((factors, (rows, columns)), shape=(len(bounds), len(plans)))
    with _stdout_to_stderr():
        solved = milp(
            [-gain for *_, gain in plans],
            constraints=LinearConstraint(matrix.tocsr(), ub=bounds),
            integrality=np.ones(len(plans)),
            bounds=Bounds(0, 1),
            options={"mip_rel_gap": GAP, "time_limit": SOLVE_MAX_S},
        )
    return round(-float(solved.mip_dual_bound))


@contextmanager
def _stdout_to_stderr() -> Iterator[None]:
    """Redirect file descriptor 1 to stderr, so that HiGHS's output cannot corrupt `--json`."""
    sys.stdout.flush()
    saved_stdout = os.dup(1)
    try:
        os.dup2(2, 1)
        yield
    finally:
        os.dup2(saved_stdout, 1)
        os.close(saved_stdout)


def _possible_trades(town: Town, among: Collection[int]) -> list[tuple[int, int, int, int]]:
    """Return (request index, offer index, quantity, welfare) of each beneficial possible trade."""
    plans = []
    for wish_index, wish in enumerate(town.wishes):
        request = to_book_lot(
            bytes(32), bytes([1]), wish.entered_ms, wish.until_ms, wish.request.amount, wish.request
        )
        for lot_index, lot in enumerate(town.lots):
            offer = to_book_lot(
                bytes(32), bytes([2]), lot.entered_ms, lot.until_ms, lot.pieces, lot.offer
            )
            eligible = wish.taker != lot.lister and wish.taker in among and lot.lister in among
            if not eligible or same_product(offer, request) is None:
                continue
            trip = true_trip(town, wish, lot)
            if trip is None:
                continue
            for amount in range(1, min(wish.request.amount, lot.pieces) + 1):
                gain = welfare_minor(wish, lot.offer.price.minor, trip, amount)
                if gain > 0:
                    plans.append((wish_index, lot_index, amount, gain))
    return plans


# --- Simulating one day of trading ---------------------------------------------------------------


class TownOutcome(NamedTuple):
    """The totals of one simulated trading day. Welfare is in minor currency units."""

    welfare_minor: int
    between_honest_minor: int
    trades: int
    bids: int
    entries: int
    seen_sold: dict[bytes, int]
    """Number of pieces committed to buyers and not released again, by offer ID."""


def trade_all(
    town: Town,
    seed: int,
    kinds: list[Behaviour],
    *,
    first_come: bool = False,
    memory: Memory | None = None,
) -> TownOutcome:
    """Simulate one day of trading in a town, and return the honest people's welfare.

    Args:
        town: the people, offers and requests.
        seed: the random seed for message delays and losses.
        kinds: the behaviour of each person.
        first_come: whether to allocate first come, first served instead of collecting bids.
        memory: the reputation record from earlier days, which is updated in place.
    """
    events = EventQueue(random.Random(seed))  # noqa: S311 - simulation, not a secret
    reputation = Memory() if memory is None else memory
    nodes = [
        Node(number, town, events, kind, reputation, first_come=first_come)
        for number, kind in enumerate(kinds)
    ]
    for node in nodes:
        node.neighbours = [other for other in nodes if other is not node]
    for lot in town.lots:
        # lambda default
        events.at(lot.entered_ms, lambda lot=lot: nodes[lot.lister].list_lot(lot))  # type: ignore[misc]
    for wish in town.wishes:
        # lambda default
        events.at(wish.entered_ms, lambda wish=wish: nodes[wish.taker].want(wish))  # type: ignore[misc]
    events.run(max(lot.until_ms for lot in town.lots) + 2 * COMES_LATE_MS)
    return _tally(town, nodes)


def _tally(town: Town, nodes: list[Node]) -> TownOutcome:
    total = strict = trades = 0
    sold: dict[bytes, int] = {}
    for node in nodes:
        for deal in node.deals.values():
            trade = node.trade(deal)
            leg = trade.legs[0]
            if deal.seeking is None or leg.commit is None:
                continue
            if leg.release is None:
                sold[leg.lot] = sold.get(leg.lot, 0) + leg.amount
            for_honest, for_strict = _parts(town, node, deal, trade)
            total += for_honest
            strict += for_strict
            trades += 1
    bids, entries = sum(node.asked for node in nodes), sum(node.said for node in nodes)
    return TownOutcome(total, strict, trades, bids, entries, sold)


def _parts(town: Town, taker: Node, deal: Deal, trade: Trade) -> tuple[int, int]:
    """Return what a committed trade adds to the two totals of honest people's welfare.

    The first total covers all their trades. The second, strict total includes only trades between
    two honest people, and honest buyers' wasted trips.
    """
    assert deal.seeking is not None
    leg, lister = trade.legs[0], deal.other
    wish, lot = deal.seeking.wish, lister.sellings[leg.lot].lot
    honest = [kind for kind in (taker.kind, lister.kind) if kind is Behaviour.HONEST]
    no_show = Behaviour.STAYS_AWAY in (taker.kind, lister.kind)
    trip = None if no_show else true_trip(town, wish, lot, trade.propose.at_ms)
    if trip is None:
        # An honest buyer still bears the cost of a wasted trip.
        wasted_minor = -deal.agreed.way_minor if taker.kind is Behaviour.HONEST else 0
        return wasted_minor, wasted_minor
    price_minor = lot.offer.price.minor
    worth = welfare_minor(wish, price_minor, trip, leg.amount)
    premium_minor = deal.terms.lots[0].total_minor - leg.amount * price_minor
    if len(honest) == 2:
        return worth, worth
    if taker.kind is Behaviour.HONEST:
        return worth - premium_minor, 0
    return (min(premium_minor, max(worth, 0)) if honest else 0), 0
