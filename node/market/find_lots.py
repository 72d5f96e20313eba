"""Finding open lots: by how near they are, or by their words.

Both ways end in the same test (`LotQuery.fits`) of category, product code, owner and what is left.
They differ in where they look first: `lots_near` walks the book outwards from the home cell,
`lots_by_words` asks the index of words, and looks the answers up in the book.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import islice, takewhile
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from passby.geo.book_columns import Slots
from passby.geo.book_index import EVERYTHING
from passby.geo.book_lots import BookLot, Side
from passby.geo.cells import distance_m, resolution_of, spread_m, unit_vector
from passby.geo.kind_filter import in_category, labels_for
from passby.geo.limits import DEFAULT_RADIUS_M
from passby.geo.map_cells import map_cell, slots_in
from passby.geo.match import Match
from passby.geo.order_book import Book
from passby.geo.product_kinds import AskedCategory, name_of, triples
from passby.geo.score import DISTANCE_HALF_M
from passby.ledger.lot_views import said_in
from passby.node.market.fulltext import WordSearch
from passby.node.market.name_classifier import OTHER, NameClassifier
from passby.node.storage.chains import Chains
from passby.node.storage.limits import LOAD_SLICE
from passby.protocol.payloads import Offer, Request, Swapped
from passby.protocol.price import Price
from passby.protocol.text_folding import folded
from passby.protocol.units import Unit

SHOWN_SCAN_MAX: Final = 20_000
"""Lots looked at for one listing: under half a second."""

SORTED_FIRST: Final = 1_000
"""Lots that a listing puts in order before it looks at any: most listings end among them."""

FoundLot = tuple[BookLot, int]
"""An open lot, and how far it is from home in metres."""


class Viewpoint(NamedTuple):
    """The devices of who looks, from which cell, and when (Unix milliseconds)."""

    own: frozenset[bytes]
    home: int
    now_ms: int


class LotQuery(NamedTuple):
    """What is looked for; None does not matter.

    Attributes:
        category: where the lot lies, by its lister or by its name.
        gtin: the product code, as `geo.lots.gtin14` gives it.
        own: whether a device of this person has listed it.
        radius_m: how far the person would go; a lister may come further.
        within_m: the greatest distance.
        limit: how many lots at most.
        cell: the cell of a map in which it is shown.
        newest: those that came last are first, wherever they are; else the nearest.
    """

    category: AskedCategory | None
    gtin: str | None
    own: bool | None
    radius_m: int
    within_m: int | None
    limit: int
    cell: int | None = None
    newest: bool = False

    def fits(self, lot: BookLot, seen: Viewpoint) -> bool:
        """Tell whether a lot is open and as it was asked for, wherever it is."""
        return (
            (self.category is None or self.category.takes(lot.category, lot.kind))
            and (self.gtin is None or lot.gtin == self.gtin)
            and (self.own is None or (lot.author in seen.own) is self.own)
            and (self.cell is None or map_cell(lot.cell, resolution_of(self.cell)) == self.cell)
            and lot.remaining > 0
            and lot.until_ms >= seen.now_ms
        )


def lots_near(book: Book, query: LotQuery, seen: Viewpoint) -> list[FoundLot]:
    """Return the lots of a book that a query fits, in its order; see `Market.near`."""
    if query.own:
        # Wherever they are: who has moved house still sees them.
        slots = np.concatenate([book.slots_by(device) for device in sorted(seen.own)])
    elif query.cell is None:
        slots = book.near([EVERYTHING], seen.home, query.radius_m)
    else:
        slots = slots_in(book, query.cell, seen.now_ms)
    if query.category is not None:
        rows = book.other_rows(slots)
        slots = slots[in_category(rows, query.category, book.categories, book.kinds)]
    ordered = _by_age(book, slots) if query.newest else _by_distance(book, slots, seen.home)
    looked_at = islice(ordered, SHOWN_SCAN_MAX)
    found: Iterator[FoundLot]
    found = ((lot, distance_m(seen.home, lot.cell)) for lot in looked_at if query.fits(lot, seen))
    if query.within_m is not None:
        within_m, take = query.within_m, filter if query.newest else takewhile
        found = take(lambda each: each[1] <= within_m, found)
    return list(islice(found, query.limit))


def _by_distance(book: Book, slots: Slots, home: int) -> Iterator[BookLot]:
    rows, (x, y, z) = book.rows(slots), unit_vector(home)
    # By the chord, and not by the cosine, which is 1 to single precision within 2 km.
    away = (rows["x"] - x) ** 2 + (rows["y"] - y) ** 2 + (rows["z"] - z) ** 2
    return map(book.lot_at, _ascending(slots, away))


def _by_age(book: Book, slots: Slots) -> Iterator[BookLot]:
    return map(book.lot_at, _ascending(slots, -book.rows(slots)["at_ms"]))


def _ascending(slots: Slots, by: NDArray[np.float64]) -> Iterator[int]:
    """Yield the slots by the figure beside each; more than the first are only sorted if needed."""
    last = np.partition(by, SORTED_FIRST)[SORTED_FIRST] if len(by) > SORTED_FIRST else np.inf
    for part in (by <= last, by > last):
        yield from slots[part][np.argsort(by[part], kind="stable")].tolist()


async def lots_by_words(
    words: WordSearch,
    books: tuple[Book, Book],
    side: Side,
    text: str,
    query: LotQuery,
    seen: Viewpoint,
) -> list[FoundLot]:
    """Return the lots that have all words of `text` and fit, the best first: see `search`."""
    hits = await words.find(side, text, seen.home, books)
    found: list[FoundLot] = []
    for start in range(0, len(hits), LOAD_SLICE):
        part = hits[start : start + LOAD_SLICE]
        ids = await words.ids([row for row, _ in part])
        for row, away_m in part:
            lot = books[side].get(ids[row]) if row in ids else None
            if lot is None or not query.fits(lot, seen):
                continue
            if is_in_reach(lot, away_m, query, seen.home):
                found.append((lot, away_m))
                if len(found) == query.limit:
                    return found
    return found


def is_in_reach(lot: BookLot, away_m: int, query: LotQuery, home: int) -> bool:
    """Tell whether the person would go that far, or the lister would come."""
    if query.within_m is not None and away_m > query.within_m:
        return False
    reach_m = max(query.radius_m, lot.radius_m or DEFAULT_RADIUS_M) + spread_m(lot.cell)
    return away_m <= reach_m + spread_m(home)


# Finding open lots by what a text means, where its very words stand in none or in few.
#
# "Leiter" finds a step ladder, "tools" whatever lies there. Behind them comes what is only written
# much like the text: that is for the person to judge, and decides nothing.

_ALIKE: Final = 0.6
"""From so many common letters on, by groups of three, what is only written like it is shown."""


def lots_by_meaning(
    meanings: NameClassifier,
    book: Book,
    text: str,
    query: LotQuery,
    seen: Viewpoint,
    known: Collection[bytes],
) -> list[FoundLot]:
    """Return lots that mean what `text` does, the nearest first, then those that are alike.

    Args:
        meanings: what names mean.
        book: of the side that is looked for.
        text: as people type it.
        query: what else must fit; its limit counts.
        seen: who looks, from where.
        known: ids of lots that are found already.
    """
    asker = _asker(meanings, book, text, seen)
    slots = book.near(labels_for(asker, has_unnamed=False), seen.home, query.radius_m)
    slots = slots[book.same_kind(book.other_rows(slots), asker)]

    def take(lots: Iterator[BookLot]) -> Iterator[FoundLot]:
        for lot in lots:
            away_m = distance_m(seen.home, lot.cell)
            is_new = lot.id not in known and lot.kind is not None and query.fits(lot, seen)
            if is_new and is_in_reach(lot, away_m, query, seen.home):
                yield lot, away_m

    same = take(book.lot_at(slot) for slot in slots[:SHOWN_SCAN_MAX].tolist())
    found = sorted(same, key=lambda each: (each[1], each[0].id))[: query.limit]
    if found or known or not text.strip():
        return found
    likeness = _alike_kinds(book, text, query, seen)
    if not likeness:
        return []
    slots = book.near([EVERYTHING], seen.home, query.radius_m)
    slots = slots[np.isin(book.other_rows(slots)["kind"], [*map(book.kinds.find, likeness)])]
    alike = take(book.lot_at(slot) for slot in slots[:SHOWN_SCAN_MAX].tolist())

    def rank(each: FoundLot) -> tuple[float, bytes]:
        lot, away_m = each
        near = DISTANCE_HALF_M / (DISTANCE_HALF_M + away_m)
        return -likeness.get(lot.kind or "", 0.0) * near, lot.id

    return sorted(alike, key=rank)[: query.limit]


def _asker(meanings: NameClassifier, book: Book, text: str, seen: Viewpoint) -> BookLot:
    """Return a lot of the other side that is called `text`."""
    price = Price(0, 1, "EUR")
    said = Request(
        name=text, category=OTHER, unit=Unit.PIECE, price=price, cell=seen.home, amount=1
    )
    return BookLot(
        side=Side(1 - book.side),
        id=b"",
        author=b"",
        at_ms=seen.now_ms,
        until_ms=seen.now_ms,
        category=OTHER,
        unit=said.unit,
        remaining=1,
        price=price,
        cell=seen.home,
        kind=meanings.kind(said),
    )


def _alike_kinds(book: Book, text: str, query: LotQuery, seen: Viewpoint) -> dict[str, float]:
    """Return the kinds of lots nearby that are written like `text`, and how much."""
    slots = book.near([EVERYTHING], seen.home, query.radius_m)
    own = triples(folded(text))
    found: dict[str, float] = {}
    for number in np.unique(book.other_rows(slots)["kind"]).tolist():
        if (kind := book.kinds.word(number)) is None:
            continue
        others = triples(name_of(kind))
        share = len(own & others) / max(1, min(len(own), len(others)))
        if share >= _ALIKE:
            found[kind] = share
    return found


# What its terms let one person have of an offer: not always all that is left, nor for money.


def is_swapped_only(price: Price, swap: Sequence[Swapped]) -> bool:
    """Tell whether an offer wants something in return but no money: it looks free, and is not."""
    return bool(swap) and costs_nothing(price)


def costs_nothing(price: Price) -> bool:
    """Tell whether a price is 0 at any time."""
    return not price.minor and not any(minor for _, minor in price.knots)


def share_of(offer: Offer, left: int) -> int:
    """Return the most that one person gets at once of what is left."""
    share = min(left, offer.per_person or left, offer.per_day or left)
    if share == left or share < offer.minimum:
        return share
    return share - (share - offer.minimum) % offer.step


def to_be_had(chains: Chains, found: Iterable[Match]) -> Iterator[Match]:
    """Yield the matches that can be had for money or as a gift, of each what one person gets.

    The books know no more of an offer than its price and what is left.
    """
    for match in found:
        offer = said_in(chains.reader.record(match.offer.id))
        if not isinstance(offer, Offer):
            yield match
            continue
        if is_swapped_only(offer.price, offer.swap):
            continue
        amount = min(match.amount, share_of(offer, match.offer.remaining))
        total_minor = offer.price.total_minor(amount, match.at_ms)
        yield match._replace(amount=amount, total_minor=total_minor)
