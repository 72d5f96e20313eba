"""Several at once: one lot for several takers, several lots for one wish.

Everything is whole numbers and goes in the order of ids, so that two nodes with the same view
arrive at the same answer. `share` and `takes` are exact for amounts that are taken whole or
not at all, as bids are; `suggest` is the best of a whole set of offers and requests whose
amounts may be divided.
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
"""Shares below a minimum that are given up one at a time; each costs sharing out anew."""

SUGGEST_EACH_MAX: Final = 16
"""Matches of each of them that count."""

SUGGEST_LOTS_MAX: Final = 24
"""Lots that are shared out together: a street's worth of rivals, in well under a second."""

Needs = tuple[int, ...]
"""How much of each thing that a lot counts: pieces alone, or the seats and the boot of a car."""
_COMMON: Final = (ScorePart.SURPLUS, ScorePart.DISTANCE, ScorePart.EXPIRY)
"""What giver and taker see alike; trust and freshness depend on who looks."""


class Bidder(NamedTuple):
    """Somebody that would take `needs` of a lot, all or none, and what that is worth."""

    who: bytes
    needs: Needs
    worth: int


def share(capacity: Needs, bids: Iterable[Bidder]) -> list[Bidder]:
    """Return the bids that fit into `capacity` together and are worth the most, by `who`.

    Of two choices that are worth the same, the one that needs less of the first thing stands.
    """
    best = _best(capacity, bids)
    used = min(best, key=lambda used: (-best[used][0], used))
    return list(best[used][1])


def _best(capacity: Needs, bids: Iterable[Bidder]) -> dict[Needs, tuple[int, tuple[Bidder, ...]]]:
    """Return for what bids may use of `capacity` the most that they are worth, and which."""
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
    """Return for each of `asked` what has to be beaten to get it: the worth that would give way.

    None where it is more than the lot holds at all.
    """
    # The worth most first: what fits of them stays, once somebody else takes `needs`.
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
    """So much of a lot."""

    lot: bytes
    amount: int


def takes(wanted: int, gains: Mapping[bytes, Mapping[int, int]]) -> tuple[int, list[TakenAmount]]:
    """Return the most to gain from lots for one wish, and how much to take of each.

    Args:
        wanted: the most to take together.
        gains: for each lot what each amount of it gains; losses are passed over.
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


# --- a whole set -----------------------------------------------------------------------


class Suggestion(NamedTuple):
    """So much of an offer for a request."""

    match: Match
    amount: int


def common_points(match: Match) -> int:
    """Return the points that both sides give a match, whoever looks; at least 1."""
    return 1 + sum(points_of(part, match.features) for part in _COMMON)


def suggest(matches: Iterable[Match]) -> list[Suggestion]:
    """Return who should take how much of what, so that the points of all base units are most.

    No offer gives more than remains and no request gets more than it wants. That is the best
    there is where amounts may be divided (a flow of least cost, by shortest paths). A share that
    is below an offer's minimum is given up, the least worth first, and everything shared out again
    (after SUGGEST_ROUNDS_MAX times all such at once); what steps cut off goes to whoever can
    take it in steps. Where one side counts pieces and the other measures, a match is given as it is
    or not at all, after the others.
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
    """Return who of those that still have nothing should take what they match, as a whole."""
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
    """Share out what minimum and steps have left over, to the match with most points first."""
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
    """Return the matches of a lot, those of its rivals, and so on, as far as they hang together.

    From whichever of them one starts, the same are found, unless there are more than
    SUGGEST_LOTS_MAX lots or one of them has more than SUGGEST_EACH_MAX matches.
    """
    found = (match for step in steps_around(offers, requests, lot, now_ms) for match in step)
    return sorted(found, key=lambda match: (match.offer.id, match.request.id))


def steps_around(offers: Book, requests: Book, lot: BookLot, now_ms: int) -> Iterator[list[Match]]:
    """Yield what `around` finds, after each question to a book; those may change in between."""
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
            # As they were first seen, and as who asks would judge them.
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
    """From offers through matches to requests, as cheap as may be; points count as negative."""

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
        """Send what fits along the way that gains the most; tell whether there was one."""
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
        """Return the most points on a way to each node, and its last step (Bellman and Ford)."""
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
