"""Allocation of one offer among several buyers, or of one request across several offers.

All arithmetic is on integers and ties are broken by ID, so two nodes that know the same listings
compute the same allocation.

`share` and `takes` solve knapsack problems exactly, for amounts that are taken whole or not at all,
as bids are. `suggest` allocates divisible amounts across a whole set of offers and requests by
solving a minimum-cost flow problem.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from operator import le
from typing import Final, NamedTuple

from passby.geo.book_lots import BookLot, Side
from passby.geo.match import Match, fit, matches_in_steps
from passby.geo.match_score import ScorePart, points_of
from passby.geo.order_book import Book
from passby.geo.quantity_matching import is_by_number

SUGGEST_ROUNDS_MAX: Final = 24
"""Maximum number of rounds in which `suggest` drops a single below-minimum share.

Each round solves the whole flow problem again, so later rounds drop all such shares at once.
"""

SUGGEST_EACH_MAX: Final = 16
"""Maximum number of matches per listing that are considered for a suggested allocation."""

SUGGEST_LOTS_MAX: Final = 24
"""Maximum number of listings whose matches are collected for one suggested allocation.

This covers the competing listings of a street and takes well under a second.
"""

Needs = tuple[int, ...]
"""A quantity for each dimension of an offer's capacity.

Most offers have one dimension, such as pieces. A ride can have two: seats and boot space.
"""
_SYMMETRIC_PARTS: Final = (ScorePart.SURPLUS, ScorePart.DISTANCE, ScorePart.EXPIRY)
"""The score components that buyer and seller compute identically.

Trust and freshness are excluded because they depend on the point of view.
"""


class AuctionBid(NamedTuple):
    """An all-or-nothing bid for part of an offer.

    Attributes:
        who: the key that identifies the bidder.
        needs: the quantities that the bid is for.
        worth: the value of the bid.
    """

    who: bytes
    needs: Needs
    worth: int


def share(capacity: Needs, bids: Iterable[AuctionBid]) -> list[AuctionBid]:
    """Return the most valuable subset of `bids` that fits into `capacity`, sorted by bidder.

    Bids without a positive value are ignored. If two subsets have the same total value, the one
    that uses less of the first dimension wins.
    """
    best = _knapsack(capacity, bids)
    used = min(best, key=lambda used: (-best[used][0], used))
    return list(best[used][1])


def _knapsack(
    capacity: Needs, bids: Iterable[AuctionBid]
) -> dict[Needs, tuple[int, tuple[AuctionBid, ...]]]:
    """Map each reachable capacity usage to its highest total value and the bids that achieve it."""
    best_by_usage: dict[Needs, tuple[int, tuple[AuctionBid, ...]]] = {
        tuple(0 for _ in capacity): (0, ())
    }
    for bid in sorted(bids):
        if bid.worth <= 0:
            continue
        for used, (worth, chosen) in sorted(best_by_usage.items(), reverse=True):
            new_usage = tuple(a + b for a, b in zip(used, bid.needs, strict=True))
            if any(a > limit for a, limit in zip(new_usage, capacity, strict=True)):
                continue
            if new_usage not in best_by_usage or best_by_usage[new_usage][0] < worth + bid.worth:
                best_by_usage[new_usage] = (worth + bid.worth, (*chosen, bid))
    return best_by_usage


def floors(capacity: Needs, bids: Sequence[AuctionBid], asked: Iterable[Needs]) -> list[int | None]:
    """Return the price to beat for each quantity in `asked`, given the existing `bids`.

    The price to beat is the total bid value that would be displaced if a new bidder took that
    quantity. It is None for a quantity that exceeds `capacity`.
    """
    # Most valuable first: the first allocation that still fits after a new bidder has taken `needs`
    # is the one that would remain.
    allocations = sorted(
        ((worth, used) for used, (worth, _) in _knapsack(capacity, bids).items()), reverse=True
    )
    prices: list[int | None] = []
    for needs in asked:
        spare = tuple(limit - need for limit, need in zip(capacity, needs, strict=True))
        if min(spare) < 0:
            prices.append(None)
        else:
            remaining_worth = next(
                worth for worth, used in allocations if all(map(le, used, spare))
            )
            prices.append(allocations[0][0] - remaining_worth)
    return prices


class TakenAmount(NamedTuple):
    """A quantity to take from the offer with the ID `lot`, in base units such as grams."""

    lot: bytes
    amount: int


def takes(wanted: int, gains: Mapping[bytes, Mapping[int, int]]) -> tuple[int, list[TakenAmount]]:
    """Choose how much to take from each offer so that the buyer's total gain is highest.

    Of plans with the same gain, the one with the largest quantity wins. A buyer whose limit equals
    the asking price gains the same from every quantity, and still wants the full amount.

    Args:
        wanted: the maximum total quantity to take.
        gains: for each offer ID, the buyer's gain from each possible quantity. Quantities without a
            positive gain are ignored.

    Returns:
        The total gain, and the quantity to take from each chosen offer.
    """
    best: dict[int, tuple[int, tuple[TakenAmount, ...]]] = {0: (0, ())}
    for lot in sorted(gains):
        next_best = dict(best)
        for amount, gain in sorted(gains[lot].items()):
            if gain <= 0 or amount <= 0:
                continue
            for taken, (gained, chosen) in best.items():
                total = taken + amount
                if total <= wanted and (
                    total not in next_best or next_best[total][0] < gained + gain
                ):
                    next_best[total] = (gained + gain, (*chosen, TakenAmount(lot, amount)))
        best = next_best
    taken = min(best, key=lambda taken: (-best[taken][0], -taken))
    gained, chosen = best[taken]
    return gained, list(chosen)


# --- Allocation across many offers and requests ----------------------------------------


class Suggestion(NamedTuple):
    """A suggested quantity of a match's offer to allocate to its request."""

    match: Match
    amount: int


def common_points(match: Match) -> int:
    """Return the part of a match's score that both parties agree on, plus 1 to keep it positive."""
    return 1 + sum(points_of(part, match.features) for part in _SYMMETRIC_PARTS)


def suggest(matches: Iterable[Match]) -> list[Suggestion]:
    """Allocate offers to requests so that the score, summed over all base units, is highest.

    No offer gives more than its remaining quantity, and no request gets more than it wants. For
    divisible amounts the result is optimal: it is a minimum-cost flow, found by successive shortest
    paths. Three adjustments follow:

    - A share below the minimum of the offer or the request is dropped, lowest score first, and the
      flow is solved again. After `SUGGEST_ROUNDS_MAX` rounds, all such shares are dropped at once.
    - Shares are rounded down to the offer's step, and the remainder goes to matches that can take
      it in whole steps.
    - A match in which one side counts pieces and the other measures (by weight, for example) is
      allocated last, either in full or not at all.
    """
    pairs = {(match.offer.id, match.request.id): match for match in matches}
    ordered = [pairs[key] for key in sorted(pairs)]
    in_portions = [m for m in ordered if not is_by_number(m.offer, m.request)]
    ordered = [m for m in ordered if is_by_number(m.offer, m.request)]
    shares, rounds = _solve_flow(ordered), 0
    while below_minimum := [
        index
        for index, (m, quantity) in enumerate(zip(ordered, shares, strict=True))
        if quantity and not _round_down_to_allowed(m, quantity)
    ]:
        worst = min(
            below_minimum, key=lambda index: (common_points(ordered[index]), shares[index], -index)
        )
        dropped = {worst} if rounds < SUGGEST_ROUNDS_MAX else {*below_minimum}
        ordered = [match for index, match in enumerate(ordered) if index not in dropped]
        shares, rounds = _solve_flow(ordered), rounds + 1
    amounts = _distribute_leftovers(
        ordered,
        [_round_down_to_allowed(m, quantity) for m, quantity in zip(ordered, shares, strict=True)],
    )
    suggestions = [
        Suggestion(match, amount) for match, amount in zip(ordered, amounts, strict=True) if amount
    ]
    return suggestions + _allocate_portions(in_portions, suggestions)


def _allocate_portions(
    matches: Iterable[Match], allocated: Iterable[Suggestion]
) -> list[Suggestion]:
    """Allocate all-or-nothing matches, best first, to the requests that have no share yet."""
    served = {match.request.id for match, _ in allocated}
    taken: dict[bytes, int] = {}
    for match, amount in allocated:
        taken[match.offer.id] = taken.get(match.offer.id, 0) + amount
    suggestions = []
    for match in sorted(matches, key=lambda m: (-common_points(m), m.offer.id, m.request.id)):
        offer, total_taken = match.offer, taken.get(match.offer.id, 0) + match.amount
        if match.request.id not in served and total_taken <= offer.remaining:
            served.add(match.request.id)
            taken[offer.id] = total_taken
            suggestions.append(Suggestion(match, match.amount))
    return suggestions


def _solve_flow(matches: Sequence[Match]) -> list[int]:
    flow = _Flow(matches)
    while flow.augment():
        pass
    return flow.given


def _distribute_leftovers(matches: Sequence[Match], amounts: list[int]) -> list[int]:
    """Allocate the stock left after rounding to valid trade quantities, best match first."""
    unallocated = {match.offer.id: match.offer.remaining for match in matches}
    unmet = {match.request.id: match.request.remaining for match in matches}
    for match, amount in zip(matches, amounts, strict=True):
        unallocated[match.offer.id] -= amount
        unmet[match.request.id] -= amount
    for index in sorted(
        range(len(matches)), key=lambda index: (-common_points(matches[index]), index)
    ):
        match = matches[index]
        upper_bound = amounts[index] + min(unallocated[match.offer.id], unmet[match.request.id])
        extra = _round_down_to_allowed(match, upper_bound) - amounts[index]
        if extra > 0:
            amounts[index] += extra
            unallocated[match.offer.id] -= extra
            unmet[match.request.id] -= extra
    return amounts


def around(offers: Book, requests: Book, lot: BookLot, now_ms: int) -> list[Match]:
    """Return the matches of a listing and of all listings connected to it through matches.

    This is a breadth-first search of the match graph, so the result includes competing listings. It
    is the same from every starting point, unless the component has more than `SUGGEST_LOTS_MAX`
    listings or a listing has more than `SUGGEST_EACH_MAX` matches.
    """
    matches = (match for step in steps_around(offers, requests, lot, now_ms) for match in step)
    return sorted(matches, key=lambda match: (match.offer.id, match.request.id))


def steps_around(offers: Book, requests: Book, lot: BookLot, now_ms: int) -> Iterator[list[Match]]:
    """Yield the matches connected to a listing, in one list per order book query.

    This is the incremental form of `around`. A list may be empty. The order books may change
    between steps.
    """
    seen_pairs: set[tuple[bytes, bytes]] = set()
    seen = {lot.id: lot}
    queue = deque([lot])
    for _ in range(SUGGEST_LOTS_MAX):
        if not queue:
            break
        current = queue.popleft()
        book = offers if current.side is Side.REQUEST else requests
        step: list[Match] = []
        for match in (yield from matches_in_steps(book, current, now_ms, SUGGEST_EACH_MAX)):
            pair = match.offer.id, match.request.id
            if pair in seen_pairs:
                continue
            other = match.offer if book is offers else match.request
            if other.id not in seen:
                seen[other.id] = other
                queue.append(other)
            # Evaluate the pair from the requester's point of view, using each listing as it was
            # first seen.
            if isinstance(evaluated := fit(seen[pair[0]], seen[pair[1]], now_ms), Match):
                seen_pairs.add(pair)
                step.append(evaluated)
        yield step


def _round_down_to_allowed(match: Match, quantity: int) -> int:
    offer = match.offer
    minimum = max(match.request.minimum, offer.minimum)
    if quantity < offer.minimum:
        return 0
    amount = quantity - (quantity - offer.minimum) % offer.step
    return amount if amount >= minimum else 0


class _Flow:
    """A minimum-cost flow from offers to requests, with match scores as negative edge costs."""

    def __init__(self, matches: Sequence[Match]) -> None:
        self._matches = matches
        self._points = [common_points(match) for match in matches]
        self.given = [0] * len(matches)
        self._left = {match.offer.id: match.offer.remaining for match in matches}
        self._demand = {match.request.id: match.request.remaining for match in matches}
        self._edges_by_offer: dict[bytes, list[int]] = {}
        self._edges_by_request: dict[bytes, list[int]] = {}
        for index, match in enumerate(matches):
            self._edges_by_offer.setdefault(match.offer.id, []).append(index)
            self._edges_by_request.setdefault(match.request.id, []).append(index)

    def augment(self) -> bool:
        """Push flow along the highest-scoring augmenting path, and return whether one existed."""
        path_scores, last_edges = self._best_paths()
        ends = [(points, end) for end, points in path_scores.items() if self._demand.get(end)]
        if not ends:
            return False
        _, end = min(ends, key=lambda candidate: (-candidate[0], candidate[1]))
        path: list[tuple[int, bool]] = []
        lot_id = end
        while lot_id in last_edges:
            index, forward = last_edges[lot_id]
            path.append((index, forward))
            match = self._matches[index]
            lot_id = match.offer.id if forward else match.request.id
        amount = min(self._demand[end], self._left[lot_id])
        amount = min([amount, *(self.given[index] for index, forward in path if not forward)])
        for index, forward in path:
            self.given[index] += amount if forward else -amount
        self._left[lot_id] -= amount
        self._demand[end] -= amount
        return True

    def _best_paths(self) -> tuple[dict[bytes, int], dict[bytes, tuple[int, bool]]]:
        """Return each listing's best path score and that path's last edge (Bellman-Ford)."""
        path_scores = {offer: 0 for offer, left in sorted(self._left.items()) if left}
        last_edges: dict[bytes, tuple[int, bool]] = {}
        queue = deque(path_scores)
        while queue:
            lot_id = queue.popleft()
            forward = lot_id in self._edges_by_offer
            for index in (
                self._edges_by_offer[lot_id] if forward else self._edges_by_request[lot_id]
            ):
                if not forward and not self.given[index]:
                    continue
                match = self._matches[index]
                next_id = match.request.id if forward else match.offer.id
                points = path_scores[lot_id] + (
                    self._points[index] if forward else -self._points[index]
                )
                if next_id not in path_scores or points > path_scores[next_id]:
                    path_scores[next_id] = points
                    last_edges[next_id] = (index, forward)
                    if next_id not in queue:
                        queue.append(next_id)
        return path_scores, last_edges
