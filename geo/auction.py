"""A lot's queue, and how a taker finds its places: bids that rise until nobody wants to go on.

A lister takes bids for a while instead of whoever comes first. A bid is for a whole amount, and
says what that is worth to its taker beyond the price that is asked. The queue holds those that fit
into the lot and are worth the most together; it tells whoever is beaten what each amount would take
now. A taker plans over every lot that it knows of, with those floors as prices, and bids a STEP
more where that gains it the most; what it holds it gives up again for something plainly better.

Nobody is bound by any of this: what is agreed is said by propose, reserve, confirm and commit.
With true bids the outcome is close to the best that somebody who sees everything could arrange,
since rising prices for places are what an auction of many things at once finds (Bertsekas, 1988).
Pure: values in, verdicts out.

A place costs its taker what it bid. If a bid were a mere word, liars would bid any sum and take
what others need. Bids rise by steps and do not jump: early bidders know few lots, and would bid too
much. They stay out of the ledger, since each wish makes dozens of them.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Final, NamedTuple, TypeAlias

from passby.geo.allocation import Bidder, TakenAmount, floors, share, takes

STEP: Final = 20
"""A bid beats a floor by as much at least, or two would outbid each other by ones for hours."""

LEAVES_FOR: Final = 5 * STEP
"""What giving up a standing bid has to gain, or two takers would swap places for ever."""

LowestTotals = Mapping[int, int]
"""For each amount, what has to be beaten."""


class Moves(NamedTuple):
    """What a taker does next: lots whose queue it leaves, and bids for others."""

    leave: list[bytes]
    bids: dict[bytes, Bidder]


class Queue:
    """Bids for one lot.

    Args:
        amount: what is to be had.
        places_max: how many bids are held and remembered at most; the least worth go first.
    """

    def __init__(self, amount: int, places_max: int) -> None:
        self.amount = amount
        self._places_max = places_max
        self._held: dict[bytes, Bidder] = {}

    @property
    def held(self) -> list[Bidder]:
        """The bids that would be taken now, by taker."""
        return [self._held[who] for who in sorted(self._held)]

    def bid(self, who: bytes, amount: int, worth: int) -> list[bytes]:
        """Take a bid in, instead of an earlier one of the same taker; return who is beaten by it.

        That may be the bidder. An amount or a worth that no bid has beats nobody, and leaves the
        bidder with nothing: or a high bid would hold the place that a low one is then promised.
        """
        if not 1 <= amount <= self.amount or worth <= 0:
            self.leave(who)
            return [who]
        bids = {**self._held, who: Bidder(who, (amount,), worth)}
        won = share((self.amount,), bids.values())[: self._places_max]
        self._held = {bid.who: bid for bid in won}
        return sorted(bids.keys() - self._held.keys())

    def leave(self, who: bytes) -> None:
        """Forget a taker's bid."""
        self._held.pop(who, None)

    def floors(self, most: int) -> dict[int, int]:
        """Return what each amount up to `most` takes now, where the lot holds so much."""
        return self.floors_of(range(1, min(most, self.amount) + 1))

    def floors_of(self, amounts: Sequence[int]) -> dict[int, int]:
        """Return what each of `amounts` takes now, where the lot holds so much."""
        found = floors((self.amount,), self.held, [(amount,) for amount in amounts])
        return {at: floor for at, floor in zip(amounts, found, strict=True) if floor is not None}


class FirstCome(Queue):
    """The queue of a lister that does not wait: whoever comes first, whatever the bid."""

    def bid(self, who: bytes, amount: int, worth: int) -> list[bytes]:
        """Take a bid in where there is room; return the bidder where there is none."""
        free = self.amount - sum(bid.needs[0] for bid in self.held)
        if who in self._held or not 1 <= amount <= free or worth <= 0:
            return [] if who in self._held else [who]
        self._held[who] = Bidder(who, (amount,), worth)
        return []

    def floors_of(self, amounts: Sequence[int]) -> dict[int, int]:
        """Return which amounts there is room for; none of them has to be beaten."""
        free = self.amount - sum(bid.needs[0] for bid in self.held)
        return {amount: 0 for amount in amounts if amount <= free}


class Seeker:
    """One wish's taker, among the queues of the lots that could serve it.

    Args:
        wanted: base units, from however many lots.
    """

    def __init__(self, wanted: int) -> None:
        self.wanted = wanted
        self.gains: dict[bytes, dict[int, int]] = {}
        """For each lot, what each amount of it would gain at the price asked, the way paid."""
        self.held: dict[bytes, Bidder] = {}
        """The bids that stand, or are under way, by lot."""
        self._floors: dict[bytes, dict[int, int]] = {}
        self._bound: set[bytes] = set()

    @property
    def lacking(self) -> int:
        """What no standing bid is for."""
        return self.wanted - sum(bid.needs[0] for bid in self.held.values())

    def knows(self, lot: bytes, gains: Mapping[int, int]) -> None:
        """Take a lot into account; an empty `gains` forgets it."""
        self.gains[lot] = dict(gains)

    def forget(self, lot: bytes) -> None:
        """Take a lot into account no longer, as if it had never been heard of."""
        for known in (self.gains, self.held, self._floors):
            known.pop(lot, None)
        self._bound.discard(lot)

    def told(self, lot: bytes, told: LowestTotals) -> None:
        """Take in what a lot's queue asks now, for every amount it names; others are not had."""
        known = {amount: told[amount] for amount in self.gains.get(lot, {}) if amount in told}
        self._floors[lot] = known

    def beaten(self, lot: bytes, told: LowestTotals) -> None:
        """Take in that the bid on a lot does not stand, and what its queue asks now."""
        self.held.pop(lot, None)
        self._bound.discard(lot)
        self.told(lot, told)

    def bind(self, lot: bytes) -> None:
        """Take in that a lot is agreed on: its bid stays, whatever else turns up."""
        self._bound.add(lot)

    def moves(self, me: bytes) -> Moves:
        """Return which standing bids to give up and which to make next, as if that were done.

        Standing bids count with what they bid, others with what they would take now. Nothing is
        given up unless that gains more than LEAVES_FOR.
        """
        nets = {lot: self._nets(lot) for lot in self.gains}
        kept = sum(nets[lot].get(bid.needs[0], 0) for lot, bid in self.held.items())
        free = {lot: net for lot, net in nets.items() if lot not in self.held}
        more, plan = takes(self.lacking, free)
        leave: list[bytes] = []
        loose = {lot: net for lot, net in nets.items() if lot not in self._bound}
        if len(loose) > len(free) and free:
            wanted = self.wanted - sum(self.held[lot].needs[0] for lot in self._bound)
            bound = sum(nets[lot].get(self.held[lot].needs[0], 0) for lot in self._bound)
            anew, other = takes(wanted, loose)
            if anew + bound > kept + more + LEAVES_FOR:
                plan = [take for take in other if take.lot not in self.held]
                stays = {take.lot for take in other} | self._bound
                leave = sorted(self.held.keys() - stays)
        for lot in leave:
            del self.held[lot]
        made = {take.lot: self._bid(me, take) for take in plan}
        self.held |= made
        return Moves(leave, made)

    def _bid(self, me: bytes, take: TakenAmount) -> Bidder:
        floor = self._floor(take.lot, take.amount) or 0
        return Bidder(me, (take.amount,), floor + STEP)

    def _nets(self, lot: bytes) -> dict[int, int]:
        standing = self.held.get(lot)
        if standing is not None:
            amount = standing.needs[0]
            return {amount: self.gains[lot].get(amount, 0) - standing.worth}
        found = {}
        for amount, gain in self.gains[lot].items():
            floor = self._floor(lot, amount)
            if floor is not None:
                found[amount] = gain - floor - STEP
        return found

    def _floor(self, lot: bytes, amount: int) -> int | None:
        """Return what the amount takes, 0 while nothing is known, None where it is not had."""
        if lot not in self._floors:
            return 0
        return self._floors[lot].get(amount)


# A lister's side of bids for places: it collects, invites those who hold a place, and hands on.
#
# Times and what the lot holds come in, what is to be said comes out; who says it, and how, is the
# node's. The queue itself and its prices are `geo.queue`.
#
#     collecting --closes--> invites: each held place is promised for a while
#     promised   --taken---> the ledger's: a propose has come, or
#                --lapsed--> free again: whoever was beaten hears of it, and it collects anew

AMOUNTS_ALL: Final = 16


def amounts_of(minimum: int, step: int, most: int) -> list[int]:
    """Return the amounts of a lot that are worth asking about: all, or by halves, ascending.

    Both sides use it, so that what a queue says of amounts is what its takers weigh. Where there
    are over AMOUNTS_ALL of them, halves down to the minimum do.
    """
    if most < minimum:
        return []
    if (most - minimum) // step < AMOUNTS_ALL:
        return list(range(minimum, most + 1, step))
    found = []
    while most >= minimum:
        found.append(most - (most - minimum) % step)
        most //= 2
    return found[::-1]


class Told(NamedTuple):
    """`who` is to hear whether its bid holds a place, and what each amount would take now."""

    who: bytes
    held: bool
    floors: dict[int, int]


class Invited(NamedTuple):
    """`who` is to propose what it has bid for, until then."""

    who: bytes
    bid: Bidder
    until_ms: int


class Lapsed(NamedTuple):
    """`who` was invited and has not proposed."""

    who: bytes


QueueAnswer: TypeAlias = Told | Invited | Lapsed


class QueueKeeper:
    """Bids for one lot, from the first to the last.

    Args:
        amount: what is to be had.
        closes_ms: until when it collects at first.
        until_ms: when the lot's offer ends.
        reopens_ms: how long it collects for what has come free.
        answer_ms: how long an invited taker has.
        places_max: bids held at most.
        takers_max: takers remembered at most, more than `places_max`.
        amounts: which amounts up to one are asked about.
        first_come: whether places go to whoever comes first.
    """

    def __init__(
        self,
        amount: int,
        closes_ms: int,
        until_ms: int,
        *,
        reopens_ms: int,
        answer_ms: int,
        places_max: int,
        takers_max: int,
        amounts: Callable[[int], Sequence[int]] = lambda most: range(1, most + 1),
        first_come: bool = False,
    ) -> None:
        self.queue = (FirstCome if first_come else Queue)(amount, places_max)
        self.promised: dict[bytes, Invited] = {}
        self._closes_ms: int | None = closes_ms
        self._until_ms = until_ms
        self._reopens_ms = reopens_ms
        self._answer_ms = answer_ms
        self._takers_max = takers_max
        self._amounts = amounts
        self._asked: dict[bytes, int] = {}
        """The most that each taker has bid for; who asked longest ago is forgotten first."""

    @property
    def due_ms(self) -> int | None:
        """When `work` has something to do next; None until somebody bids."""
        ends = [invited.until_ms for invited in self.promised.values()]
        if self._closes_ms is not None:
            ends.append(self._closes_ms)
        return min(ends, default=None)

    @property
    def closes_ms(self) -> int | None:
        """Until when it collects; None while it does not."""
        return self._closes_ms

    def bid(self, who: bytes, amount: int, worth: int, now_ms: int) -> list[QueueAnswer]:
        """Take a bid in; who is invited already is told so again."""
        if who in self.promised:
            return [self.promised[who]]
        if self._closes_ms is None:
            self._closes_ms = now_ms + self._reopens_ms
        self._asked.pop(who, None)
        self._asked[who] = amount
        beaten = self.queue.bid(who, amount, worth)
        held = {bid.who for bid in self.queue.held}
        while len(self._asked) > self._takers_max:
            del self._asked[next(asked for asked in self._asked if asked not in held)]
        return self._told([who, *(loser for loser in beaten if loser != who)])

    def left(self, who: bytes, now_ms: int) -> list[QueueAnswer]:
        """Take in that a taker has found something better."""
        promised = self.promised.pop(who, None)
        if promised is not None:
            return self.free(promised.bid.needs[0], now_ms)
        before = len(self.queue.held)
        self.queue.leave(who)
        held = {bid.who for bid in self.queue.held}
        if len(held) == before:
            return []
        return self._told(sorted(self._asked.keys() - held - {who}))

    def taken(self, who: bytes) -> Invited | None:
        """Take in that an invited taker has proposed: what it takes is the ledger's to count."""
        return self.promised.pop(who, None)

    def work(self, now_ms: int) -> list[QueueAnswer]:
        """Invite when the time to collect is over; give up on who was invited and is silent."""
        said: list[QueueAnswer] = []
        if self._closes_ms is not None and self._closes_ms <= now_ms:
            self._closes_ms = None
            for bid in self.queue.held:
                self.queue.leave(bid.who)
                self.queue.amount -= bid.needs[0]
                invited = Invited(bid.who, bid, now_ms + self._answer_ms)
                self.promised[bid.who] = invited
                said.append(invited)
        for who, invited in sorted(self.promised.items()):
            if invited.until_ms <= now_ms:
                del self.promised[who]
                said += [Lapsed(who), *self.free(invited.bid.needs[0], now_ms)]
        return said

    def free(self, amount: int, now_ms: int) -> list[QueueAnswer]:
        """Have `amount` again: whoever was beaten may bid anew."""
        self.queue.amount += amount
        if now_ms >= self._until_ms:
            return []
        if self._closes_ms is None:
            self._closes_ms = now_ms + self._reopens_ms
        return self._told(sorted(self._asked.keys() - self.promised.keys()), amount)

    def holds(self, remaining: int, now_ms: int) -> list[QueueAnswer]:
        """Take in what the ledger says is left of the lot."""
        more = remaining - sum(i.bid.needs[0] for i in self.promised.values()) - self.queue.amount
        if more > 0:
            return self.free(more, now_ms)
        if more == 0:
            return []
        self.queue.amount = max(self.queue.amount + more, 0)
        held = self.queue.held
        for bid in held:
            self.queue.leave(bid.who)
        for bid in held:
            self.queue.bid(bid.who, bid.needs[0], bid.worth)
        stays = {bid.who for bid in self.queue.held}
        return self._told([bid.who for bid in held if bid.who not in stays])

    def _told(self, takers: Sequence[bytes], least: int = 0) -> list[QueueAnswer]:
        """Return what each of `takers` is to hear of amounts up to what it asked, or to `least`."""
        held = {bid.who for bid in self.queue.held}
        most = [max(self._asked.get(who, 0), least) for who in takers]
        asked = [self._amounts(min(each, self.queue.amount)) for each in most]
        # Of all at once: what an amount takes is the same for everybody.
        floors = self.queue.floors_of(sorted(set().union(*asked)))
        return [
            Told(who, who in held, {at: floors[at] for at in amounts if at in floors})
            for who, amounts in zip(takers, asked, strict=True)
        ]
