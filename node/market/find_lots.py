"""Searching the open listings by location, by text or by the meaning of a name.

All searches apply the same filter, `LotQuery.fits`, and differ in how they find candidates.
`lots_near` walks the order book outwards from the user's cell, `lots_by_words` queries the
full-text index, and `lots_by_meaning` looks up the product type of the search text.
`lots_by_text` combines the last two, and falls back on correcting typos.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from itertools import islice, permutations, takewhile
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from passby.geo import _arrays
from passby.geo.book_columns import Slots
from passby.geo.book_index import EVERYTHING, kind_label
from passby.geo.book_lots import BookLot, Side
from passby.geo.cells import distance_m, resolution_of, spread_m, unit_vector
from passby.geo.kind_filter import in_category, labels_for
from passby.geo.lexicon.name_index import UNWRITTEN
from passby.geo.limits import DEFAULT_RADIUS_M
from passby.geo.map_cells import map_cell, slots_in
from passby.geo.match import Match
from passby.geo.match_score import DISTANCE_HALF_M
from passby.geo.order_book import Book
from passby.geo.product_kinds import CategoryFilter, is_unknown, name_of, triples
from passby.ledger.open_lots import said_in
from passby.node.idle_scheduling import collect_in_slices
from passby.node.market.fulltext import WordSearch
from passby.node.market.name_classifier import OTHER, NameClassifier
from passby.node.market.passing_requests import nearest_copy_filter
from passby.node.market.search_refinement import NO_REFINEMENT, Refinement
from passby.node.storage.chains import Chains
from passby.node.storage.limits import LOAD_SLICE
from passby.protocol.payloads import Offer, Request, Swapped
from passby.protocol.price import Price
from passby.protocol.text_folding import folded
from passby.protocol.units import Unit

SHOWN_SCAN_MAX: Final = 20_000
"""Maximum number of listings examined for one search, which takes under half a second."""

TERMS_SCAN_MAX: Final = 3_000
"""Maximum number of listings examined when each one's terms must be read from the ledger."""

SORTED_MATCHES_MAX: Final = 2_000
"""Number of best matches of a text search that are sorted by price, age or distance."""

SORTED_FIRST: Final = 1_000
"""Number of top candidates that a search sorts first. Most searches never need the rest sorted."""

_POLAR_RADIUS_M: Final = 6_356_752
_ROUNDING_M: Final = 10

FoundLot = tuple[BookLot, int]
"""A search result: an open listing and its distance from the user's location, in metres."""


class Viewpoint(NamedTuple):
    """The context of a search: the user's device keys, their H3 cell and the time in Unix ms."""

    own: frozenset[bytes]
    home: int
    now_ms: int


class LotQuery(NamedTuple):
    """The filters and ordering of a search for listings. A filter that is None is not applied.

    Attributes:
        category: the category, which a listing matches by its chosen category or its name.
        gtin: the barcode number, normalised by `book_lots.gtin14`.
        own: True for only the user's listings, False for only other people's.
        radius_m: how far the user would travel. Listings farther away still match if their author
            would travel that far.
        within_m: a hard limit on the distance.
        limit: the maximum number of results.
        cell: the map cell in which the listing must be shown.
        newest: whether to sort newest first instead of nearest first.
        author: the device whose listings to return, at any distance.
        refinement: the sort order, and the filters on price and terms.
    """

    category: CategoryFilter | None
    gtin: str | None
    own: bool | None
    radius_m: int
    within_m: int | None
    limit: int
    cell: int | None = None
    newest: bool = False
    author: bytes | None = None
    refinement: Refinement = NO_REFINEMENT

    def fits(self, lot: BookLot, seen: Viewpoint) -> bool:
        """Return whether a listing is open and passes all filters except those on distance."""
        return (
            (self.category is None or self.category.takes(lot.category, lot.kind))
            and (self.gtin is None or lot.gtin == self.gtin)
            and (self.author is None or lot.author == self.author)
            and (self.own is None or (lot.author in seen.own) is self.own)
            and (self.cell is None or map_cell(lot.cell, resolution_of(self.cell)) == self.cell)
            and lot.remaining > 0
            and lot.until_ms >= seen.now_ms
            and self.refinement.takes(lot, seen.now_ms)
        )


def lots_near(book: Book, query: LotQuery, seen: Viewpoint) -> list[FoundLot]:
    """Return the listings that match `query`, by default nearest first. See `Market.near`."""
    if query.author is not None:
        slots = book.slots_by(query.author)
    elif query.own:
        # Own listings are shown at any distance, so that the user still sees them after moving
        # house.
        slots = np.concatenate([book.slots_by(device) for device in sorted(seen.own)])
    elif query.cell is None:
        slots = book.near([EVERYTHING], seen.home, query.radius_m)
    else:
        slots = slots_in(book, query.cell, seen.now_ms)
    if query.own is False:
        slots = _by_others(book, slots, seen.own)
    if query.category is not None:
        rows = book.other_rows(slots)
        slots = slots[in_category(rows, query.category, book.categories, book.kinds)]
    refinement = query.refinement
    if refinement.limits_price:
        slots = slots[refinement.price_mask(book, book.rows_at(slots, seen.now_ms))]
    order = "newest" if query.newest and refinement.order == "relevance" else refinement.order
    is_by_distance = order in {"relevance", "distance"}
    if is_by_distance:
        ordered = _by_distance(book, slots, seen.home)
    else:
        slots = slots if query.within_m is None else _within(book, slots, seen.home, query.within_m)
        if order == "newest":
            ordered = _by_age(book, slots)
        else:
            keys = refinement.price_keys(book, book.rows_at(slots, seen.now_ms))
            ordered = map(book.lot_at, _ascending(slots, keys))
    scan_max = SHOWN_SCAN_MAX if refinement.has_terms is None else TERMS_SCAN_MAX
    examined = filter(_copy_filter(book, query, seen), islice(ordered, scan_max))
    results: Iterator[FoundLot]
    results = ((lot, distance_m(seen.home, lot.cell)) for lot in examined if query.fits(lot, seen))
    if query.within_m is not None:
        within_m, take = query.within_m, takewhile if is_by_distance else filter
        results = take(lambda result: result[1] <= within_m, results)
    return list(islice(results, query.limit))


def nearest_ids(book: Book, seen: Viewpoint, radius_m: int, limit: int) -> list[bytes]:
    """Return the IDs of up to `limit` open listings within reach, nearest first."""
    slots = book.near([EVERYTHING], seen.home, radius_m)
    slots = slots[book.column("remaining", slots) > 0]
    slots = slots[book.column("until_ms", slots) >= seen.now_ms]
    nearest = islice(_ascending(slots, _squared_chords(book, slots, seen.home)), limit)
    return book.ids_at(np.fromiter(nearest, np.uint32))


def _by_others(book: Book, slots: Slots, own: Iterable[bytes]) -> Slots:
    """Drop the user's own listings, so that a shop's stock does not use up the scan."""
    for number in filter(None, map(book.authors.find, own)):
        slots = slots[book.authors_at(slots) != number]
    return slots


def _copy_filter(book: Book, query: LotQuery, seen: Viewpoint) -> Callable[[BookLot], bool]:
    """Return a predicate that keeps one copy of each request that is published along a route."""
    return nearest_copy_filter(book, seen.home if query.cell is None else query.cell)


def _by_distance(book: Book, slots: Slots, home: int) -> Iterator[BookLot]:
    return map(book.lot_at, _ascending(slots, _squared_chords(book, slots, home)))


def _within(book: Book, slots: Slots, home: int, within_m: int) -> Slots:
    """Drop the slots that are clearly beyond `within_m`, so that they don't use up the scan."""
    chord = (within_m + _ROUNDING_M) / _POLAR_RADIUS_M
    return slots[_squared_chords(book, slots, home) <= chord**2]


def _squared_chords(book: Book, slots: Slots, home: int) -> NDArray[np.float64]:
    axes = zip("xyz", unit_vector(home), strict=True)
    x, y, z = (book.column(axis, slots) - at_home for axis, at_home in axes)
    # Use the chord length, because in single precision the cosine is 1 for distances up to 2 km.
    chords: NDArray[np.float64] = x**2 + y**2 + z**2
    return chords


def _by_age(book: Book, slots: Slots) -> Iterator[BookLot]:
    return map(book.lot_at, _ascending(slots, -book.column("at_ms", slots)))


def _ascending(slots: Slots, sort_keys: NDArray[np.float64]) -> Iterator[int]:
    """Yield the order book row indices `slots` in ascending order of `sort_keys`.

    Rows beyond the first `SORTED_FIRST` are sorted only on demand.
    """
    threshold = (
        np.partition(sort_keys, SORTED_FIRST)[SORTED_FIRST]
        if len(sort_keys) > SORTED_FIRST
        else np.inf
    )
    for mask in (sort_keys <= threshold, sort_keys > threshold):
        yield from slots[mask][np.argsort(sort_keys[mask], kind="stable")].tolist()


async def lots_by_words(
    words: WordSearch,
    books: tuple[Book, Book],
    side: Side,
    text: str,
    query: LotQuery,
    seen: Viewpoint,
) -> list[FoundLot]:
    """Return the listings that contain all words of `text` and match `query`, best first.

    See `Market.search` for the ranking.
    """
    hits = await words.find(side, text, seen.home, books)
    is_shown = _copy_filter(books[side], query, seen)
    results: list[FoundLot] = []
    for start in range(0, len(hits), LOAD_SLICE):
        batch = hits[start : start + LOAD_SLICE]
        ids = await words.ids([row for row, _ in batch])
        for row, away_m in batch:
            lot = books[side].get(ids[row]) if row in ids else None
            if lot is None or not query.fits(lot, seen):
                continue
            if is_in_reach(lot, away_m, query, seen.home) and is_shown(lot):
                results.append((lot, away_m))
                if len(results) == query.limit:
                    return results
    return results


def is_in_reach(lot: BookLot, away_m: int, query: LotQuery, home: int) -> bool:
    """Return whether a listing `away_m` metres from the cell `home` is near enough for `query`.

    The listing must be within `query.radius_m` or its author's travel radius, plus the location
    uncertainty of both cells. If `query.within_m` is set, the distance must not exceed that either.
    """
    if query.within_m is not None and away_m > query.within_m:
        return False
    reach_m = max(query.radius_m, lot.radius_m or DEFAULT_RADIUS_M) + spread_m(lot.cell)
    return away_m <= reach_m + spread_m(home)


# Search by meaning, for when few or no listings contain the words of the search text.
#
# "Leiter" finds a step ladder, and "tools" finds everything in that category. The last resort is
# names with a similar spelling. These are only shown for the user to judge, and never count as
# matches.

_SIMILARITY_MIN: Final = 0.6
"""Minimum fraction of shared trigrams for a similarly spelt name to appear in search results."""


def lots_by_meaning(
    meanings: NameClassifier,
    book: Book,
    text: str,
    query: LotQuery,
    seen: Viewpoint,
    known: Collection[bytes],
) -> list[FoundLot]:
    """Return the listings whose name means the product in `text`, nearest first.

    Listings of a subtype of that product follow, such as racing bikes for "bicycle".

    Args:
        meanings: the classifier for `text`.
        book: the order book to search.
        text: the search text as the user typed it.
        query: the other filters and the result limit.
        seen: the user's devices and location, and the current time.
        known: the IDs of listings that were already found, which are skipped.
    """
    probe = _probe_lot(meanings, book, text, seen)
    slots = book.near(labels_for(probe, has_unnamed=False), seen.home, query.radius_m)
    slots = slots[book.same_kind(book.other_rows(slots), probe)]
    results = _nearest_eligible(book, slots, query, seen, known)
    if len(results) < query.limit and (subtypes := meanings.names.narrower(text)):
        slots = book.near([*map(kind_label, sorted(subtypes))], seen.home, query.radius_m)
        known = {*known, *(lot.id for lot, _ in results)}
        query = query._replace(limit=query.limit - len(results))
        results += _nearest_eligible(book, slots, query, seen, known)
    return results


def _nearest_eligible(
    book: Book, slots: Slots, query: LotQuery, seen: Viewpoint, known: Collection[bytes]
) -> list[FoundLot]:
    eligible = _eligible(book, _by_distance(book, slots, seen.home), query, seen, known)
    return sorted(islice(eligible, query.limit), key=lambda result: (result[1], result[0].id))


def _eligible(
    book: Book, lots: Iterator[BookLot], query: LotQuery, seen: Viewpoint, known: Collection[bytes]
) -> Iterator[FoundLot]:
    """Yield the classified listings among `lots` that match `query` and are not `known` yet."""
    scan_max = SHOWN_SCAN_MAX if query.refinement.has_terms is None else TERMS_SCAN_MAX
    for lot in filter(_copy_filter(book, query, seen), islice(lots, scan_max)):
        away_m = distance_m(seen.home, lot.cell)
        is_new = lot.id not in known and lot.kind is not None and query.fits(lot, seen)
        if is_new and is_in_reach(lot, away_m, query, seen.home):
            yield lot, away_m


async def _lots_by_spelling(
    meanings: NameClassifier, book: Book, text: str, query: LotQuery, seen: Viewpoint
) -> list[FoundLot]:
    """Return the listings whose name is spelt like `text`, ranked by similarity and distance."""
    meaning = meanings.names.meaning(text)
    # "Cable" is no misspelling of "table", but it may be part of a name that the lexicon lacks.
    is_listed_name = meaning.thing is not None and meaning.likeness > UNWRITTEN
    slots = book.near([EVERYTHING], seen.home, query.radius_m)
    kinds = book.other_rows(slots)["kind"]
    nearby = filter(None, map(book.kinds.word, _arrays.unique(kinds).tolist()))
    candidates = list(filter(is_unknown, nearby) if is_listed_name else nearby)
    compared = await collect_in_slices(
        _similar_kinds(text, candidates[start : start + LOAD_SLICE])
        for start in range(0, len(candidates), LOAD_SLICE)
    )
    similarities = {kind: similarity for part in compared for kind, similarity in part.items()}
    if not similarities:
        return []
    # The book may have changed in the meantime.
    slots = book.near([EVERYTHING], seen.home, query.radius_m)
    kinds = book.other_rows(slots)["kind"]
    slots = slots[_arrays.is_among(kinds, map(book.kinds.find, similarities))]
    similar = _eligible(book, map(book.lot_at, slots.tolist()), query, seen, ())

    def rank(result: FoundLot) -> tuple[float, bytes]:
        lot, away_m = result
        proximity = DISTANCE_HALF_M / (DISTANCE_HALF_M + away_m)
        return -similarities.get(lot.kind or "", 0.0) * proximity, lot.id

    return sorted(similar, key=rank)[: query.limit]


class TextMatches(NamedTuple):
    """The results of a text search, and the corrected text if they are for that instead."""

    lots: list[FoundLot]
    corrected: str | None = None


async def lots_by_text(
    words: WordSearch,
    meanings: NameClassifier,
    books: tuple[Book, Book],
    side: Side,
    text: str,
    query: LotQuery,
    seen: Viewpoint,
) -> TextMatches:
    """Search for `text` by words, by meaning and by spelling. See `Market.search` for the order."""
    refinement, limit = query.refinement, query.limit
    if refinement.order != "relevance":
        query = query._replace(limit=max(limit, SORTED_MATCHES_MAX))

    async def matching(reading: str) -> list[FoundLot]:
        lots = await lots_by_words(words, books, side, reading, query, seen)
        if len(lots) >= query.limit or words.are_enough(lots):
            return lots
        remainder, known = (
            query._replace(limit=query.limit - len(lots)),
            {lot.id for lot, _ in lots},
        )
        return lots + lots_by_meaning(meanings, books[side], reading, remainder, seen, known)

    def in_order(lots: list[FoundLot]) -> list[FoundLot]:
        return refinement.sorted(lots, seen.now_ms)[:limit]

    if (lots := await matching(text)) or not text.strip():
        return TextMatches(in_order(lots))
    for correction in meanings.names.corrections(text) if books[side] else ():
        if lots := await matching(correction):
            return TextMatches(in_order(lots), correction)
    return TextMatches(in_order(await _lots_by_spelling(meanings, books[side], text, query, seen)))


def _probe_lot(classifier: NameClassifier, book: Book, text: str, viewpoint: Viewpoint) -> BookLot:
    """Build a dummy listing named `text` to match against `book`.

    It is a request if `book` contains offers, and an offer otherwise.
    """
    price = Price(0, 1, "EUR")
    payload = Request(
        name=text, category=OTHER, unit=Unit.PIECE, price=price, cell=viewpoint.home, amount=1
    )
    return BookLot(
        side=Side(1 - book.side),
        id=b"",
        author=b"",
        at_ms=viewpoint.now_ms,
        until_ms=viewpoint.now_ms,
        category=OTHER,
        unit=payload.unit,
        remaining=1,
        price=price,
        cell=viewpoint.home,
        kind=classifier.kind(payload),
    )


def _similar_kinds(text: str, kinds: Iterable[str]) -> dict[str, float]:
    """Map each product type in `kinds` that is spelt like `text` to its similarity, up to 1."""
    typed = folded(text)
    text_trigrams, initials = triples(typed), {word[0] for word in typed.split()}
    similarities: dict[str, float] = {}
    if not text_trigrams:
        return similarities
    # A regular expression rules out most names ten times as fast as computing their trigrams.
    spellings = {"".join(letters) for gram in text_trigrams for letters in permutations(gram)}
    shared_trigram = re.compile("|".join(map(re.escape, sorted(spellings))))
    for kind in kinds:
        name = name_of(kind)
        if not shared_trigram.search(f" {name} "):
            continue
        # Typos rarely change the first letter, whereas rhymes do: "money" is not "honey".
        if not is_unknown(kind) and initials.isdisjoint(word[0] for word in name.split()):
            continue
        kind_trigrams = triples(name)
        similarity = len(text_trigrams & kind_trigrams) / max(
            1, min(len(text_trigrams), len(kind_trigrams))
        )
        if similarity >= _SIMILARITY_MIN:
            similarities[kind] = similarity
    return similarities


# Terms that restrict an offer: per-person limits, and swap-only offers.


def is_swapped_only(price: Price, swap: Sequence[Swapped]) -> bool:
    """Return whether an offer is only for swapping: its price is 0, but it is not a gift."""
    return bool(swap) and costs_nothing(price)


def costs_nothing(price: Price) -> bool:
    """Return whether a price is 0 at all times."""
    return not price.minor and not any(minor for _, minor in price.knots)


def share_of(offer: Offer, left: int) -> int:
    """Return the largest quantity that one buyer can take at once from the stock `left`.

    Applies the offer's per-person and per-day limits, rounded down to a multiple of the offer's
    quantity increment (`step`).
    """
    share = min(left, offer.per_person or left, offer.per_day or left)
    if share == left or share < offer.minimum:
        return share
    return share - (share - offer.minimum) % offer.step


def apply_offer_terms(chains: Chains, found: Iterable[Match]) -> Iterator[Match]:
    """Yield the matches with each offer's full terms applied, which the order book does not store.

    Swap-only offers are dropped, and quantities and totals are reduced to what one buyer may take.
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
