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

from passby.geo.book_columns import is_by_number
from passby.geo.book_lots import BookLot, Side
from passby.geo.match import Match, fit, matches_in_steps
from passby.geo.order_book import Book
from passby.geo.score import ScorePart, points_of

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
_COMMON: Final = (ScorePart.SURPLUS, ScorePart.DISTANCE, ScorePart.EXPIRY)
"""The score components that buyer and seller compute identically.

Trust and freshness are excluded because they depend on the point of view.
"""


class Bidder(NamedTuple):
    """An all-or-nothing bid for part of an offer.

    Attributes:
        who: the key that identifies the bidder.
        needs: the quantities that the bid is for.
        worth: the value of the bid.
    """

    who: bytes
    needs: Needs
    worth: int


def share(capacity: Needs, bids: Iterable[Bidder]) -> list[Bidder]:
    """Return the most valuable subset of `bids` that fits into `capacity`, sorted by bidder.

    If two subsets have the same total value, the one that uses less of the first dimension wins.
    """
    best = _best(capacity, bids)
    used = min(best, key=lambda used: (-best[used][0], used))
    return list(best[used][1])


def _best(capacity: Needs, bids: Iterable[Bidder]) -> dict[Needs, tuple[int, tuple[Bidder, ...]]]:
    """Map each reachable capacity usage to its highest total value and the bids that achieve it."""
    best: dict[Needs, tuple[int, tuple[Bidder, ...]]] = {tuple(0 for _ in capacity): (0, ())}
    for bid in sorted(bids):
        if bid.worth <= 0:
            continue
        for used, (worth, chosen) in sorted(best.items(), reverse=True):
            after = tuple(a + b for a, b in zip(used, bid.needs, strict=True))
            if any(a > most for a, most in zip(after, capacity, strict=True)):
                continue
            if after not in best or best[after][0] < worth + bid.worth:
                best[after] = (worth + bid.worth, (*chosen, bid))
    return best


def floors(capacity: Needs, bids: Sequence[Bidder], asked: Iterable[Needs]) -> list[int | None]:
    """Return the price to beat for each quantity in `asked`, given the existing `bids`.

    The price to beat is the total bid value that would be displaced if a new bidder took that
    quantity. It is None for a quantity that exceeds `capacity`.
    """
    # Most valuable first: the first allocation that still fits after a new bidder has taken `needs`
    # is the one that would remain.
    ways = sorted(
        ((worth, used) for used, (worth, _) in _best(capacity, bids).items()), reverse=True
    )
    found: list[int | None] = []
    for needs in asked:
        left = tuple(most - need for most, need in zip(capacity, needs, strict=True))
        if min(left) < 0:
            found.append(None)
        else:
            stay = next(worth for worth, used in ways if all(map(le, used, left)))
            found.append(ways[0][0] - stay)
    return found


class TakenAmount(NamedTuple):
    """A quantity, in base units, to take from the offer with the ID `lot`."""

    lot: bytes
    amount: int


def takes(wanted: int, gains: Mapping[bytes, Mapping[int, int]]) -> tuple[int, list[TakenAmount]]:
    """Choose how much to take from each offer so that the buyer's total gain is highest.

    Args:
        wanted: the maximum total quantity to take.
        gains: for each offer ID, the buyer's gain from each possible quantity. Quantities without a
            positive gain are ignored.

    Returns:
        The total gain, and the quantity to take from each chosen offer.
    """
    best: dict[int, tuple[int, tuple[TakenAmount, ...]]] = {0: (0, ())}
    for lot in sorted(gains):
        after = dict(best)
        for amount, gain in sorted(gains[lot].items()):
            if gain <= 0 or amount <= 0:
                continue
            for taken, (gained, chosen) in best.items():
                total = taken + amount
                if total <= wanted and (total not in after or after[total][0] < gained + gain):
                    after[total] = (gained + gain, (*chosen, TakenAmount(lot, amount)))
        best = after
    taken = min(best, key=lambda taken: (-best[taken][0], taken))
    gained, chosen = best[taken]
    return gained, list(chosen)


# --- Allocation across many offers and requests ----------------------------------------


class Suggestion(NamedTuple):
    """A suggested quantity of a match's offer to allocate to its request."""

    match: Match
    amount: int


def common_points(match: Match) -> int:
    """Return the part of a match's score that both parties agree on, plus 1 to keep it positive."""
    return 1 + sum(points_of(part, match.features) for part in _COMMON)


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
    given, rounds = _shared_out(ordered), 0
    while too_little := [
        at
        for at, (m, much) in enumerate(zip(ordered, given, strict=True))
        if much and not _allowed(m, much)
    ]:
        worst = min(too_little, key=lambda at: (common_points(ordered[at]), given[at], -at))
        gone = {worst} if rounds < SUGGEST_ROUNDS_MAX else {*too_little}
        ordered = [match for at, match in enumerate(ordered) if at not in gone]
        given, rounds = _shared_out(ordered), rounds + 1
    amounts = _topped_up(
        ordered, [_allowed(m, much) for m, much in zip(ordered, given, strict=True)]
    )
    found = [
        Suggestion(match, amount) for match, amount in zip(ordered, amounts, strict=True) if amount
    ]
    return found + _portions(in_portions, found)


def _portions(matches: Iterable[Match], given: Iterable[Suggestion]) -> list[Suggestion]:
    """Allocate all-or-nothing matches, best first, to the requests that have no share yet."""
    served = {match.request.id for match, _ in given}
    taken: dict[bytes, int] = {}
    for match, amount in given:
        taken[match.offer.id] = taken.get(match.offer.id, 0) + amount
    found = []
    for match in sorted(matches, key=lambda m: (-common_points(m), m.offer.id, m.request.id)):
        offer, sum_taken = match.offer, taken.get(match.offer.id, 0) + match.amount
        if match.request.id not in served and sum_taken <= offer.remaining:
            served.add(match.request.id)
            taken[offer.id] = sum_taken
            found.append(Suggestion(match, match.amount))
    return found


def _shared_out(matches: Sequence[Match]) -> list[int]:
    flow = _Flow(matches)
    while flow.augment():
        pass
    return flow.given


def _topped_up(matches: Sequence[Match], amounts: list[int]) -> list[int]:
    """Distribute the stock left over after rounding to minimums and steps, best match first."""
    left = {match.offer.id: match.offer.remaining for match in matches}
    lacks = {match.request.id: match.request.remaining for match in matches}
    for match, amount in zip(matches, amounts, strict=True):
        left[match.offer.id] -= amount
        lacks[match.request.id] -= amount
    for at in sorted(range(len(matches)), key=lambda at: (-common_points(matches[at]), at)):
        match = matches[at]
        most = amounts[at] + min(left[match.offer.id], lacks[match.request.id])
        more = _allowed(match, most) - amounts[at]
        if more > 0:
            amounts[at] += more
            left[match.offer.id] -= more
            lacks[match.request.id] -= more
    return amounts


def around(offers: Book, requests: Book, lot: BookLot, now_ms: int) -> list[Match]:
    """Return the matches of a listing and of all listings connected to it through matches.

    This is a breadth-first search of the match graph, so the result includes competing listings. It
    is the same from every starting point, unless the component has more than `SUGGEST_LOTS_MAX`
    listings or a listing has more than `SUGGEST_EACH_MAX` matches.
    """
    found = (match for step in steps_around(offers, requests, lot, now_ms) for match in step)
    return sorted(found, key=lambda match: (match.offer.id, match.request.id))


def steps_around(offers: Book, requests: Book, lot: BookLot, now_ms: int) -> Iterator[list[Match]]:
    """Yield the matches of `around` incrementally, in one list per order book query.

    A list may be empty. The order books may change between steps.
    """
    found: set[tuple[bytes, bytes]] = set()
    seen = {lot.id: lot}
    waiting = deque([lot])
    for _ in range(SUGGEST_LOTS_MAX):
        if not waiting:
            break
        at = waiting.popleft()
        book = offers if at.side is Side.REQUEST else requests
        step: list[Match] = []
        for match in (yield from matches_in_steps(book, at, now_ms, SUGGEST_EACH_MAX)):
            pair = match.offer.id, match.request.id
            if pair in found:
                continue
            other = match.offer if book is offers else match.request
            if other.id not in seen:
                seen[other.id] = other
                waiting.append(other)
            # Evaluate the pair from the requester's point of view, using each listing as it was
            # first seen.
            if isinstance(again := fit(seen[pair[0]], seen[pair[1]], now_ms), Match):
                found.add(pair)
                step.append(again)
        yield step


def _allowed(match: Match, given: int) -> int:
    offer = match.offer
    least = max(match.request.minimum, offer.minimum)
    if given < offer.minimum:
        return 0
    amount = given - (given - offer.minimum) % offer.step
    return amount if amount >= least else 0


class _Flow:
    """A minimum-cost flow from offers through matches to requests, with scores as negative costs."""

    def __init__(self, matches: Sequence[Match]) -> None:
        self._matches = matches
        self._points = [common_points(match) for match in matches]
        self.given = [0] * len(matches)
        self._left = {match.offer.id: match.offer.remaining for match in matches}
        self._wanted = {match.request.id: match.request.remaining for match in matches}
        self._of_offer: dict[bytes, list[int]] = {}
        self._of_request: dict[bytes, list[int]] = {}
        for number, match in enumerate(matches):
            self._of_offer.setdefault(match.offer.id, []).append(number)
            self._of_request.setdefault(match.request.id, []).append(number)

    def augment(self) -> bool:
        """Push flow along the highest-scoring augmenting path, and return whether one existed."""
        gained, through = self._gains()
        ends = [(points, end) for end, points in gained.items() if self._wanted.get(end)]
        if not ends:
            return False
        _, end = min(ends, key=lambda each: (-each[0], each[1]))
        way: list[tuple[int, bool]] = []
        at = end
        while at in through:
            number, forward = through[at]
            way.append((number, forward))
            match = self._matches[number]
            at = match.offer.id if forward else match.request.id
        amount = min(self._wanted[end], self._left[at])
        amount = min([amount, *(self.given[number] for number, forward in way if not forward)])
        for number, forward in way:
            self.given[number] += amount if forward else -amount
        self._left[at] -= amount
        self._wanted[end] -= amount
        return True

    def _gains(self) -> tuple[dict[bytes, int], dict[bytes, tuple[int, bool]]]:
        """Return the highest path score to each listing and that path's last edge (Bellman-Ford)."""
        gained = {offer: 0 for offer, left in sorted(self._left.items()) if left}
        through: dict[bytes, tuple[int, bool]] = {}
        queue = deque(gained)
        while queue:
            at = queue.popleft()
            forward = at in self._of_offer
            for number in self._of_offer[at] if forward else self._of_request[at]:
                if not forward and not self.given[number]:
                    continue
                match = self._matches[number]
                there = match.request.id if forward else match.offer.id
                points = gained[at] + (self._points[number] if forward else -self._points[number])
                if there not in gained or points > gained[there]:
                    gained[there] = points
                    through[there] = (number, forward)
                    if there not in queue:
                        queue.append(there)
        return gained, through
