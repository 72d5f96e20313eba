"""Find offers that can be swapped for each other, and compute the prices in a swap trade.

An offer can list the goods that its seller would accept in exchange (`Offer.swap`). `swaps` finds
pairs of the user's and other people's offers that each satisfy the other.

A swap is a single proposal in which the buyer's own lot goes to the seller of the other lot (see
"Swaps" in docs/reference/protocol/trades.md). If a party receives goods and gives nothing back, the
ledger shows this to everyone and the trade never settles.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from passby.geo.book_lots import BookLot, Side
from passby.geo.categories import includes_category
from passby.geo.limits import DEFAULT_RADIUS_M
from passby.node.market.find_lots import costs_nothing
from passby.node.market.market import Market
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import offer_of, terms_in
from passby.protocol.errors import RefusedError
from passby.protocol.payloads import Offer, Swapped
from passby.protocol.trade import TAKER, Leg, Trade

SWAPS_LOOKED_AT: Final = 100
"""Maximum number of own offers, and of nearby offers for each, in a search for swaps.

Every pair is compared, so the cost is quadratic.
"""


class Given(NamedTuple):
    """The id and amount of the user's own offer that is given in a swap."""

    lot: bytes
    amount: int


def wanted_of(offer: Offer, given: Offer, amount: int) -> Swapped | None:
    """Return which of the goods that `offer` wants in a swap `amount` of `given` is, or None.

    Only the declared category of `given` is compared, not its name. Both sides must compute the
    same terms, and their product name lists may differ (see "Swaps" in
    docs/reference/protocol/trades.md).
    """
    for wanted in offer.swap:
        if (
            includes_category(wanted.category, given.category)
            and wanted.unit is given.unit
            and amount >= wanted.amount
        ):
            return wanted
    return None


def exchanged(trade: Trade) -> Iterator[tuple[Leg, Leg]]:
    """Yield `(given leg, received leg)` for each offer that the buyer gives in a swap.

    A leg is one offer within a trade.
    """
    for leg in trade.legs:
        if leg.lister == trade.taker and leg.to != TAKER:
            yield leg, trade.legs[leg.to - 1]


def swap_totals(chains: Chains, trade: Trade) -> dict[bytes, int]:
    """Return a total price of 0, by offer id, for the offers that are swapped without payment.

    This applies if the given goods satisfy the other offer's `swap` list, or if the buyer proposed
    both offers at 0, which the seller is then free to accept. Other offers keep their normal prices
    and are omitted.
    """
    totals: dict[bytes, int] = {}
    terms = terms_in(chains, trade)
    proposed = {} if terms is None else {lot.lot: lot.total_minor for lot in terms.lots}
    for given, taken in exchanged(trade):
        if proposed.get(given.lot) == proposed.get(taken.lot) == 0:
            totals |= even((given.lot, taken.lot))
            continue
        try:
            records = [chains.reader.record(leg.lot) for leg in (given, taken)]
            offers = [offer_of(record) for record in records if record is not None]
        except RefusedError:
            continue
        if len(offers) == 2 and wanted_of(offers[1], offers[0], given.amount):  # both are stored
            totals |= even((given.lot, taken.lot))
    return totals


def even(lots: Iterable[bytes]) -> dict[bytes, int]:
    """Return a mapping that gives each of `lots` a total price of 0, for an even swap."""
    return dict.fromkeys(lots, 0)


class Swap(NamedTuple):
    """A possible swap of the user's offer for another person's, with the amounts and distance."""

    own: BookLot
    other: BookLot
    gives: int
    gets: int
    distance_m: int


def swaps(chains: Chains, market: Market, limit: int) -> list[Swap]:
    """Return up to `limit` possible swaps of the user's offers for nearby ones, nearest first."""
    return nearest_swaps(each_swaps(chains, market), limit)


def each_swaps(chains: Chains, market: Market) -> Iterator[list[Swap]]:
    """Yield possible swaps in batches, one per product that our offers want in exchange.

    At most `SWAPS_LOOKED_AT` of the user's offers are examined. Pass the batches to `nearest_swaps`
    to merge and rank them.
    """
    own_offers = market.near(Side.OFFER, own=True, radius_m=DEFAULT_RADIUS_M, limit=SWAPS_LOOKED_AT)
    for own_offer in (lot for lot, _ in own_offers if lot.author == chains.author):
        for wanted in wanted_for(chains, own_offer):
            yield [*_swaps_for(chains, market, own_offer, wanted)]


def nearest_swaps(found: Iterable[list[Swap]], limit: int) -> list[Swap]:
    """Merge batches of swaps and return the `limit` nearest, without duplicate pairs of offers."""
    unique: dict[tuple[bytes, bytes], Swap] = {}
    for swap in (swap for batch in found for swap in batch):
        unique.setdefault((swap.own.id, swap.other.id), swap)
    ranked = sorted(unique.values(), key=lambda swap: (swap.distance_m, swap.own.id, swap.other.id))
    return ranked[:limit]


def _swaps_for(
    chains: Chains, market: Market, own_offer: BookLot, wanted: Swapped
) -> Iterator[Swap]:
    is_free = costs_nothing(own_offer.price)
    nearby = market.near(
        Side.OFFER,
        category=wanted.category,
        own=False,
        radius_m=own_offer.radius_m or DEFAULT_RADIUS_M,
        limit=SWAPS_LOOKED_AT,
    )
    for other, distance_m in nearby:
        if not serves(other, wanted):
            continue
        # Only a match by category makes a swap free of charge, so a match by product name is
        # allowed only if both offers cost nothing anyway.
        may_match_by_name = is_free and costs_nothing(other.price)
        if not may_match_by_name and not includes_category(wanted.category, other.category):
            continue
        for their_wish in wanted_for(chains, other):
            is_wanted = includes_category(their_wish.category, own_offer.category) or (
                may_match_by_name
                and market.meanings.asked(their_wish.category).takes(
                    own_offer.category, own_offer.kind
                )
            )
            if is_wanted and serves(own_offer, their_wish):
                yield Swap(own_offer, other, their_wish.amount, wanted.amount, distance_m)
                break


def serves(lot: BookLot, wanted: Swapped) -> bool:
    """Return whether `lot` can supply the `wanted` amount, given its unit, stock and step size."""
    return (
        lot.unit == wanted.unit
        and lot.minimum <= wanted.amount <= lot.remaining
        and (wanted.amount - lot.minimum) % lot.step == 0
    )


def wanted_for(chains: Chains, lot: BookLot) -> tuple[Swapped, ...]:
    """Return the goods that the seller of `lot` would accept in a swap, or () if unreadable."""
    record = chains.reader.record(lot.id)
    try:
        return () if record is None else offer_of(record).swap
    except RefusedError:
        return ()
