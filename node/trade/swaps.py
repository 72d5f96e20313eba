"""Swaps: two offers that want each other, and the one trade in which they change hands.

An offer can name what its lister would take for it (`Offer.swap`). `swaps` finds own offers and
others' that each name the other. A swap is one proposal, in which the taker's own lot goes to the
lister of the lot it is given for (section 10 of the protocol). Whoever gets something and gives
nothing back is seen by all to keep the goods, and the trade never settles.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from passby.geo.book_lots import BookLot, Side
from passby.geo.categories import takes_in
from passby.geo.limits import DEFAULT_RADIUS_M
from passby.node.market.find_lots import costs_nothing
from passby.node.market.market import Market
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import offer_of, terms_in
from passby.protocol.errors import RefusedError
from passby.protocol.payloads import Offer, Swapped
from passby.protocol.trade import TAKER, Leg, Trade

SWAPS_LOOKED_AT: Final = 100
"""Own offers, and others near them, that are looked at for swaps: each pair is compared."""


class Given(NamedTuple):
    """An own lot that is given for another's, and how much of it."""

    lot: bytes
    amount: int


def wanted_of(offer: Offer, given: Offer, amount: int) -> Swapped | None:
    """Return the wish in `offer.swap` that so much of `given` fulfils, None if there is none.

    Both sides must come to the same terms, and their lists of names may differ. So the category
    that the lister has chosen decides here, as section 10 of the protocol says.
    """
    for wanted in offer.swap:
        if (
            takes_in(wanted.category, given.category)
            and wanted.unit is given.unit
            and amount >= wanted.amount
        ):
            return wanted
    return None


def exchanged(trade: Trade) -> Iterator[tuple[Leg, Leg]]:
    """Yield each leg that is given in return, and the leg it is given for."""
    for leg in trade.legs:
        if leg.lister == trade.taker and leg.to != TAKER:
            yield leg, trade.legs[leg.to - 1]


def swap_totals(chains: Chains, trade: Trade) -> dict[bytes, int]:
    """Return a total of 0 for the lots of a trade that are given for each other, and no money.

    That is so where the offer asks for the other, and where the taker has proposed it so: the
    lister says yes to just that. Otherwise the prices count as usual.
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
        if len(offers) == 2 and wanted_of(offers[1], offers[0], given.amount):  # both are held
            totals |= even((given.lot, taken.lot))
    return totals


def even(lots: Iterable[bytes]) -> dict[bytes, int]:
    """Return a total of 0 for each of these lots: they are given for each other."""
    return dict.fromkeys(lots, 0)


class Swap(NamedTuple):
    """An own offer and another's that may be given for each other, and how much of each."""

    own: BookLot
    other: BookLot
    gives: int
    gets: int
    distance_m: int


def swaps(chains: Chains, market: Market, limit: int) -> list[Swap]:
    """Return possible swaps of own offers for others nearby, the nearest first."""
    return nearest_swaps(each_swaps(chains, market), limit)


def each_swaps(chains: Chains, market: Market) -> Iterator[list[Swap]]:
    """Yield the possible swaps of each own offer for others nearby: `nearest_swaps` takes them."""
    own = market.near(Side.OFFER, own=True, radius_m=DEFAULT_RADIUS_M, limit=SWAPS_LOOKED_AT)
    for mine in (lot for lot, _ in own if lot.author == chains.author):
        for wanted in wanted_for(chains, mine):
            yield [*_with(chains, market, mine, wanted)]


def nearest_swaps(found: Iterable[list[Swap]], limit: int) -> list[Swap]:
    """Return the nearest of several offers' swaps, the first of those for the same two lots."""
    once: dict[tuple[bytes, bytes], Swap] = {}
    for swap in (swap for one in found for swap in one):
        once.setdefault((swap.own.id, swap.other.id), swap)
    ranked = sorted(once.values(), key=lambda swap: (swap.distance_m, swap.own.id, swap.other.id))
    return ranked[:limit]


def _with(chains: Chains, market: Market, mine: BookLot, wanted: Swapped) -> Iterator[Swap]:
    is_free = costs_nothing(mine.price)
    near = market.near(
        Side.OFFER,
        category=wanted.category,
        own=False,
        radius_m=mine.radius_m or DEFAULT_RADIUS_M,
        limit=SWAPS_LOOKED_AT,
    )
    for other, distance_m in near:
        if not serves(other, wanted):
            continue
        # Terms are even by category; what is found by its name must cost nothing anyway.
        is_named = is_free and costs_nothing(other.price)
        if not is_named and not takes_in(wanted.category, other.category):
            continue
        for asked in wanted_for(chains, other):
            is_asked = takes_in(asked.category, mine.category) or (
                is_named and market.meanings.asked(asked.category).takes(mine.category, mine.kind)
            )
            if is_asked and serves(mine, asked):
                yield Swap(mine, other, asked.amount, wanted.amount, distance_m)
                break


def serves(lot: BookLot, wanted: Swapped) -> bool:
    """Tell whether the wanted amount of a lot can be had, in the wanted unit."""
    return (
        lot.unit == wanted.unit
        and lot.minimum <= wanted.amount <= lot.remaining
        and (wanted.amount - lot.minimum) % lot.step == 0
    )


def wanted_for(chains: Chains, lot: BookLot) -> tuple[Swapped, ...]:
    """Return what a lot's lister would take for it; nothing if its offer cannot be read."""
    record = chains.reader.record(lot.id)
    try:
        return () if record is None else offer_of(record).swap
    except RefusedError:
        return ()
