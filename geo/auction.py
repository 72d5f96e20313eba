"""An ascending auction for the stock of an offer: the seller's side and the bidder's strategy.

Instead of selling to the first buyer, a seller can collect bids for a while. A bid is for an
indivisible quantity, and its value (`worth`) is the premium that the buyer will pay above the
listed price. The seller's `Queue` retains the most valuable set of bids that fits into the stock.
An outbid buyer is sent the *floors*: the value to beat for each quantity.

A buyer (`BiddingStrategy`) plans across all offers that it knows, treating the floors as prices,
and bids `STEP` above the floor wherever that gains the most. It withdraws a standing bid only for a
clearly better plan. Bids are not binding: a trade is still agreed by the propose, reserve, confirm
and commit entries.

With truthful bids, the outcome is close to the optimum that a central planner could find, as in the
auction algorithm for assignment problems (Bertsekas, 1988). The module does no I/O.

Design choices:

- Winners pay their own bid. If bids cost nothing, a liar could bid any sum and take stock that
  others need.
- Bids rise in small steps, because early bidders know few offers and would overbid if they jumped.
- Bids stay out of the ledger, because each saved search makes dozens of them.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Final, NamedTuple, TypeAlias

from passby.geo.allocation import AuctionBid, TakenAmount, floors, share, takes

STEP: Final = 20
"""Minimum increment by which a bid exceeds the current price to beat.

With an increment of 1, two buyers could outbid each other for hours.
"""

LEAVES_FOR: Final = 5 * STEP
"""Gain that a new plan must exceed before a buyer withdraws a standing bid for it.

Without this margin, two buyers could swap places for ever.
"""

LowestTotals = Mapping[int, int]
"""The bid value to beat (the floor) for each quantity of an offer."""


class Moves(NamedTuple):
    """A buyer's next actions: the offers to withdraw bids from, and new bids by offer ID."""

    leave: list[bytes]
    bids: dict[bytes, AuctionBid]


class Queue:
    """The currently winning bids in the auction of one offer.

    Args:
        amount: the quantity for sale, in base units.
        places_max: the maximum number of winning bids. If more bids fit, those with the lowest
            bidder keys are retained.
    """

    def __init__(self, amount: int, places_max: int) -> None:
        self.amount = amount
        self._places_max = places_max
        self._winning_bids: dict[bytes, AuctionBid] = {}

    @property
    def held(self) -> list[AuctionBid]:
        """The currently winning bids, sorted by bidder."""
        return [self._winning_bids[bidder] for bidder in sorted(self._winning_bids)]

    def bid(self, who: bytes, amount: int, worth: int) -> list[bytes]:
        """Place a bid, replacing the bidder's previous one, and return the outbid bidders.

        The result includes `who` if the new bid does not win. A bid with an invalid amount or value
        displaces nobody and also cancels the bidder's previous bid. Otherwise an earlier high bid
        would hold a place that is then promised to the invalid low one.
        """
        if not 1 <= amount <= self.amount or worth <= 0:
            self.leave(who)
            return [who]
        bids = {**self._winning_bids, who: AuctionBid(who, (amount,), worth)}
        winners = share((self.amount,), bids.values())[: self._places_max]
        self._winning_bids = {bid.who: bid for bid in winners}
        return sorted(bids.keys() - self._winning_bids.keys())

    def leave(self, who: bytes) -> None:
        """Remove the bid of the bidder `who`, if there is one."""
        self._winning_bids.pop(who, None)

    def floors(self, most: int) -> dict[int, int]:
        """Return the bid value to beat for each quantity from 1 to `most`, up to the stock."""
        return self.floors_of(range(1, min(most, self.amount) + 1))

    def floors_of(self, amounts: Sequence[int]) -> dict[int, int]:
        """Return the bid value to beat for each of `amounts` that does not exceed the stock."""
        prices = floors((self.amount,), self.held, [(amount,) for amount in amounts])
        return {
            amount: floor
            for amount, floor in zip(amounts, prices, strict=True)
            if floor is not None
        }


class FirstCome(Queue):
    """A bid queue that allocates stock first come, first served, regardless of bid value.

    Only the stock limits the number of winning bids: `places_max` is ignored.
    """

    def bid(self, who: bytes, amount: int, worth: int) -> list[bytes]:
        """Accept a valid bid if enough stock is free, and return `[who]` if it is rejected.

        A bidder who already has a place keeps it unchanged. Nobody is ever outbid.
        """
        free = self.amount - sum(bid.needs[0] for bid in self.held)
        if who in self._winning_bids or not 1 <= amount <= free or worth <= 0:
            return [] if who in self._winning_bids else [who]
        self._winning_bids[who] = AuctionBid(who, (amount,), worth)
        return []

    def floors_of(self, amounts: Sequence[int]) -> dict[int, int]:
        """Return a price to beat of 0 for each of `amounts` that fits into the free stock."""
        free = self.amount - sum(bid.needs[0] for bid in self.held)
        return {amount: 0 for amount in amounts if amount <= free}


class BiddingStrategy:
    """A buyer's bidding strategy for one saved search, across all offers that could satisfy it.

    Args:
        wanted: the total quantity to buy, in base units, from any number of offers.
    """

    def __init__(self, wanted: int) -> None:
        self.wanted = wanted
        self.gains: dict[bytes, dict[int, int]] = {}
        """For each offer, the buyer's gain from each quantity, net of listed price and travel."""
        self.held: dict[bytes, AuctionBid] = {}
        """The buyer's standing and in-flight bids, by offer ID."""
        self._floors: dict[bytes, dict[int, int]] = {}
        self._agreed_lots: set[bytes] = set()

    @property
    def lacking(self) -> int:
        """The part of the wanted quantity that no standing bid covers."""
        return self.wanted - sum(bid.needs[0] for bid in self.held.values())

    def knows(self, lot: bytes, gains: Mapping[int, int]) -> None:
        """Record the buyer's gain from each quantity of an offer.

        With empty `gains`, the offer receives no new bids.
        """
        self.gains[lot] = dict(gains)

    def forget(self, lot: bytes) -> None:
        """Remove all state about an offer, including any standing bid for it."""
        for table in (self.gains, self.held, self._floors):
            table.pop(lot, None)
        self._agreed_lots.discard(lot)

    def told(self, lot: bytes, told: LowestTotals) -> None:
        """Record the bid value that we must beat to win each quantity of the offer `lot`.

        Quantities that are missing from `told` are treated as unavailable.
        """
        new_floors = {amount: told[amount] for amount in self.gains.get(lot, {}) if amount in told}
        self._floors[lot] = new_floors

    def beaten(self, lot: bytes, told: LowestTotals) -> None:
        """Record that we were outbid on an offer, and store its new prices to beat, `told`."""
        self.held.pop(lot, None)
        self._agreed_lots.discard(lot)
        self.told(lot, told)

    def bind(self, lot: bytes) -> None:
        """Mark an offer as agreed, so that its bid is never withdrawn for a better offer."""
        self._agreed_lots.add(lot)

    def moves(self, me: bytes) -> Moves:
        """Return the bids to withdraw and to place next, and record these moves as made.

        Standing bids are costed at their own value, and new bids at the current price to beat plus
        the increment `STEP`. Bids are withdrawn only if the new plan gains more than `LEAVES_FOR`
        over the current one.
        """
        net_gains = {lot: self._net_gains(lot) for lot in self.gains}
        standing_gain = sum(net_gains[lot].get(bid.needs[0], 0) for lot, bid in self.held.items())
        without_bid = {lot: net for lot, net in net_gains.items() if lot not in self.held}
        extra_gain, plan = takes(self.lacking, without_bid)
        leave: list[bytes] = []
        negotiable = {lot: net for lot, net in net_gains.items() if lot not in self._agreed_lots}
        if len(negotiable) > len(without_bid) and without_bid:
            wanted = self.wanted - sum(self.held[lot].needs[0] for lot in self._agreed_lots)
            agreed_gain = sum(
                net_gains[lot].get(self.held[lot].needs[0], 0) for lot in self._agreed_lots
            )
            replanned_gain, new_plan = takes(wanted, negotiable)
            if replanned_gain + agreed_gain > standing_gain + extra_gain + LEAVES_FOR:
                plan = [take for take in new_plan if take.lot not in self.held]
                retained = {take.lot for take in new_plan} | self._agreed_lots
                leave = sorted(self.held.keys() - retained)
        for lot in leave:
            del self.held[lot]
        new_bids = {take.lot: self._make_bid(me, take) for take in plan}
        self.held |= new_bids
        return Moves(leave, new_bids)

    def _make_bid(self, me: bytes, take: TakenAmount) -> AuctionBid:
        floor = self._floor(take.lot, take.amount) or 0
        return AuctionBid(me, (take.amount,), floor + STEP)

    def _net_gains(self, lot: bytes) -> dict[int, int]:
        standing = self.held.get(lot)
        if standing is not None:
            amount = standing.needs[0]
            return {amount: self.gains[lot].get(amount, 0) - standing.worth}
        net_gains = {}
        for amount, gain in self.gains[lot].items():
            floor = self._floor(lot, amount)
            if floor is not None:
                net_gains[amount] = gain - floor - STEP
        return net_gains

    def _floor(self, lot: bytes, amount: int) -> int | None:
        """Return the bid value to beat for a quantity of an offer, or None if unavailable.

        Returns 0 if the offer's prices to beat are not known yet.
        """
        if lot not in self._floors:
            return 0
        return self._floors[lot].get(amount)


# The seller's side of an auction: collect bids, invite the winners to propose a trade, and reopen
# the auction for stock that is not claimed.
#
# The caller passes in the time and the available stock, and sends the returned messages. `Queue`
# determines the winners and the floors.
#
#     collecting --closes--> promised: each winner's quantity is set aside for a while
#     promised   --taken---> a proposal has arrived, and the ledger tracks the quantity
#                --lapsed--> the quantity is free: losers are notified, and collecting resumes

AMOUNTS_ALL: Final = 16


def amounts_of(minimum: int, step: int, most: int) -> list[int]:
    """Return the quantities of an offer that can be bid for, in ascending order.

    These are all valid quantities from `minimum` to `most`. If there are more than `AMOUNTS_ALL`,
    `most` is instead halved repeatedly while it is at least `minimum`, and each value is rounded
    down to a valid quantity. Seller and buyers both use this function, so the seller quotes floors
    for the quantities that buyers evaluate.
    """
    if most < minimum:
        return []
    if (most - minimum) // step < AMOUNTS_ALL:
        return list(range(minimum, most + 1, step))
    amounts = []
    while most >= minimum:
        amounts.append(most - (most - minimum) % step)
        most //= 2
    return amounts[::-1]


class BidStatus(NamedTuple):
    """A status message for a bidder: whether their bid is winning, and the prices to beat."""

    who: bytes
    held: bool
    floors: dict[int, int]


class Invited(NamedTuple):
    """An invitation to the auction winner `who` to propose a trade for their bid by `until_ms`."""

    who: bytes
    bid: AuctionBid
    until_ms: int


class Lapsed(NamedTuple):
    """A notice that the auction winner `who` did not propose a trade before the deadline."""

    who: bytes


QueueAnswer: TypeAlias = BidStatus | Invited | Lapsed


class Auctioneer:
    """The seller's state machine for the auction of one offer.

    Methods return the messages to send to bidders and do no I/O.

    Args:
        amount: the quantity for sale, in base units.
        closes_ms: the time at which the first round of bidding closes.
        until_ms: the time at which the offer expires.
        reopens_ms: the duration of each later round, for stock that has become free.
        answer_ms: how long an invited winner has to propose a trade.
        places_max: the maximum number of winning bids.
        takers_max: the maximum number of bidders to remember. Must exceed `places_max`.
        amounts: given a maximum quantity, returns the quantities to quote floors for.
        first_come: whether to allocate first come, first served instead of by bid value.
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
        self._bid_amounts: dict[bytes, int] = {}
        """The quantity of each bidder's latest bid, least recent first for eviction."""

    @property
    def due_ms(self) -> int | None:
        """The time at which `work` should next be called, or None if no deadline is pending."""
        deadlines = [invited.until_ms for invited in self.promised.values()]
        if self._closes_ms is not None:
            deadlines.append(self._closes_ms)
        return min(deadlines, default=None)

    @property
    def closes_ms(self) -> int | None:
        """The time at which the current round of bidding closes, or None if none is open."""
        return self._closes_ms

    def bid(self, who: bytes, amount: int, worth: int, now_ms: int) -> list[QueueAnswer]:
        """Process a bid, and return status messages for the bidder and any outbid bidders.

        Opens a new round if none is open. A bidder who is already invited just gets the invitation
        again.
        """
        if who in self.promised:
            return [self.promised[who]]
        if self._closes_ms is None:
            self._closes_ms = now_ms + self._reopens_ms
        self._bid_amounts.pop(who, None)
        self._bid_amounts[who] = amount
        beaten = self.queue.bid(who, amount, worth)
        winners = {bid.who for bid in self.queue.held}
        while len(self._bid_amounts) > self._takers_max:
            del self._bid_amounts[
                next(bidder for bidder in self._bid_amounts if bidder not in winners)
            ]
        return self._status_messages([who, *(loser for loser in beaten if loser != who)])

    def left(self, who: bytes, now_ms: int) -> list[QueueAnswer]:
        """Withdraw a bidder's bid or invitation, and return status messages for the other bidders.

        Withdrawing a winning bid notifies the losing bidders. Withdrawing an invitation returns its
        quantity to the auction (see `free`). If `who` has neither, the list is empty.
        """
        invitation = self.promised.pop(who, None)
        if invitation is not None:
            return self.free(invitation.bid.needs[0], now_ms)
        winner_count = len(self.queue.held)
        self.queue.leave(who)
        winners = {bid.who for bid in self.queue.held}
        if len(winners) == winner_count:
            return []
        return self._status_messages(sorted(self._bid_amounts.keys() - winners - {who}))

    def taken(self, who: bytes) -> Invited | None:
        """Remove and return the invitation of a winner who has now proposed a trade.

        From here on, the ledger tracks the quantity. Returns None if `who` was not invited.
        """
        return self.promised.pop(who, None)

    def work(self, now_ms: int) -> list[QueueAnswer]:
        """Handle due deadlines, and return the messages to send.

        Invites the winners if the round has closed, and frees the stock of expired invitations.
        """
        messages: list[QueueAnswer] = []
        if self._closes_ms is not None and self._closes_ms <= now_ms:
            self._closes_ms = None
            for bid in self.queue.held:
                self.queue.leave(bid.who)
                self.queue.amount -= bid.needs[0]
                invited = Invited(bid.who, bid, now_ms + self._answer_ms)
                self.promised[bid.who] = invited
                messages.append(invited)
        for bidder, invited in sorted(self.promised.items()):
            if invited.until_ms <= now_ms:
                del self.promised[bidder]
                messages += [Lapsed(bidder), *self.free(invited.bid.needs[0], now_ms)]
        return messages

    def free(self, amount: int, now_ms: int) -> list[QueueAnswer]:
        """Put `amount` back up for auction, and return status messages for uninvited bidders.

        Opens a new round if none is open. If the offer has expired, no round opens and nobody is
        notified.
        """
        self.queue.amount += amount
        if now_ms >= self._until_ms:
            return []
        if self._closes_ms is None:
            self._closes_ms = now_ms + self._reopens_ms
        return self._status_messages(
            sorted(self._bid_amounts.keys() - self.promised.keys()), amount
        )

    def holds(self, remaining: int, now_ms: int) -> list[QueueAnswer]:
        """Adjust the auction to the offer's `remaining` stock according to the ledger.

        Extra stock is put up for auction. If the stock has shrunk, winning bids that no longer fit
        are dropped. Returns the status messages to send.
        """
        surplus = (
            remaining
            - sum(invited.bid.needs[0] for invited in self.promised.values())
            - self.queue.amount
        )
        if surplus > 0:
            return self.free(surplus, now_ms)
        if surplus == 0:
            return []
        self.queue.amount = max(self.queue.amount + surplus, 0)
        winning_bids = self.queue.held
        for bid in winning_bids:
            self.queue.leave(bid.who)
        for bid in winning_bids:
            self.queue.bid(bid.who, bid.needs[0], bid.worth)
        winners = {bid.who for bid in self.queue.held}
        return self._status_messages([bid.who for bid in winning_bids if bid.who not in winners])

    def _status_messages(self, takers: Sequence[bytes], least: int = 0) -> list[QueueAnswer]:
        """Build an auction status message for each bidder in `takers`.

        Each message has the prices to beat for quantities up to that of the bidder's own bid, or up
        to `least` if that is larger.
        """
        winners = {bid.who for bid in self.queue.held}
        max_amounts = [max(self._bid_amounts.get(taker, 0), least) for taker in takers]
        amounts_per_taker = [
            self._amounts(min(max_amount, self.queue.amount)) for max_amount in max_amounts
        ]
        # Floors are the same for every bidder, so compute them all in one pass.
        floors = self.queue.floors_of(sorted(set().union(*amounts_per_taker)))
        return [
            BidStatus(
                taker,
                taker in winners,
                {amount: floors[amount] for amount in amounts if amount in floors},
            )
            for taker, amounts in zip(takers, amounts_per_taker, strict=True)
        ]
