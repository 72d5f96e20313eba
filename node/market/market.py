"""The market as this node sees it: a book of open offers and one of open requests.

The books (`geo.book`) are held in memory, and say nothing that the ledger does not say. Lots come
into them in three ways:

    start    every open lot is read; or, with the books of the last run, only what differs (`adopt`)
    news     entries that were just stored, one by one; listeners (`on_lot`) hear of each new lot
    bulk     after a long absence only the places of changed lots are noted, and read little by
             little; nobody is told of each

How much is left of a lot is always read from the ledger, never taken from an entry: entries may be
reported out of order.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from types import MappingProxyType
from typing import Final

import trio

from passby.geo.allocation import steps_around, suggest
from passby.geo.book_lots import BookLot, Side, gtin14, in_book
from passby.geo.map_cells import MapCell, counted
from passby.geo.match import NO_TRUST, Match, Trust, matches_in_steps
from passby.geo.order_book import Book, PutResult
from passby.ledger.frame_ingest import Places
from passby.ledger.lot_views import (
    OpenLot,
    OpenRequest,
    Skipped,
    open_lot,
    open_lots,
    open_request,
    open_requests,
)
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.market.find_lots import (
    FoundLot,
    LotQuery,
    Viewpoint,
    lots_by_meaning,
    lots_by_words,
    lots_near,
    to_be_had,
)
from passby.node.market.fulltext import WordSearch
from passby.node.market.indexing_backlog import Backlog, BacklogSlice, ChangedLots, LotPlace
from passby.node.market.limits import EXPIRE_EVERY_S
from passby.node.market.name_classifier import NameClassifier, Naming
from passby.node.storage.callbacks import Forgotten
from passby.node.storage.chains import Chains
from passby.node.storage.limits import LOAD_SLICE
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError, RemoteError
from passby.protocol.payloads import Offer, Request
from passby.protocol.stock_accounting import STOCK_TYPES, LotStock

STALE_MAX: Final = 65_536
"""Lots that the books have still to look at after bulk, 150 bytes each; beyond, sync waits."""

SUGGEST_OWN_MAX: Final = 100
"""Own lots for which shares are worked out at once: a household's; a shop asks lot by lot."""

log = logging.getLogger(__name__)


class Market:
    """Open offers and requests, found by place, product and words.

    Args:
        chains: tells of new entries; is read for what is shown.
        clock: for expiry and prices.
        home: the cell from which this node looks.
        words_path: the file of the index of words; None keeps it in memory.
        meanings: what names mean.
    """

    def __init__(
        self,
        chains: Chains,
        clock: Clock,
        home: int,
        words_path: Path | None = None,
        meanings: NameClassifier | None = None,
    ) -> None:
        self._chains = chains
        self._clock = clock
        self.home = home
        self.offers = Book(Side.OFFER)
        self.requests = Book(Side.REQUEST)
        self.skipped = Skipped()
        self.trust: Callable[[], Trust] = lambda: NO_TRUST
        self.is_shunned: Callable[[bytes], bool] = lambda _author: False
        """Whose lots are not shown; whoever changes what it returns calls `shun`."""
        self.left_out: frozenset[bytes] = frozenset()
        """First ids of offers that are not shown."""
        self.own_devices: Callable[[], frozenset[bytes]] = lambda: frozenset({chains.author})
        """The devices of this person, who needs no offer of its own."""
        self._words = WordSearch(words_path, chains)
        self.meanings = NameClassifier() if meanings is None else meanings
        self._naming = Naming(
            self.meanings, chains, is_alone=words_path is None, tell=self._tell_of
        )
        self._backlog = Backlog(lambda: chains.pace.is_behind)
        self._is_loaded = False
        self._not_adopted: tuple[list[LotPlace], list[LotPlace]] | None = None
        """Where the lots and requests stand that are newer than the adopted books."""
        self.on_lot = Callbacks[Callable[[BookLot], None]]()
        """Called with each lot that is new in a book."""
        self.changed = ChangedLots()
        """Tells of lots that are in a book already."""
        chains.on_records(self._hear_news)
        chains.on_bulk(self._see_to_bulk)
        chains.on_frozen(self._remove_author)
        chains.on_freed(self._restore_offers)
        chains.on_erased(self._erase)
        chains.on_forgotten(self._forget)

    async def run(self) -> None:
        """Fill the books from the ledger, then remove what expires, until cancelled."""
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._backlog.work_off, self._take_in_slice)
            nursery.start_soon(self._words.run, lambda: self._books if self._is_loaded else None)
            await self._load()
            # Not before: reading names would take half of the time that the books need.
            nursery.start_soon(self._naming.run, lambda: self._books)
            while True:
                now_ms = self._clock()
                for book in self._books:
                    for lot_id in book.expire(now_ms):
                        self._words.drop(lot_id)
                        self.changed.note(lot_id, 0)
                self.changed.tell()
                await trio.sleep(EXPIRE_EVERY_S)

    def adopt(self, offers: Book, requests: Book) -> None:
        """Begin with the books of an earlier run, instead of reading every lot.

        They are compared with the ledger at once: lots that are no longer open are removed, and
        what is left of the others is noted. `run` reads only what came since.
        """
        reader, now_ms = self._chains.reader, self._clock()
        lots = offers.agree(
            ((lot.author, lot.seq), lot.id, lot.remaining) for lot in reader.opened(now_ms)
        )
        wanted = requests.agree(
            ((found.author, found.seq), found.id, None)
            for found in reader.requested(now_ms)
            if not reader.noted(EntryType.WITHDRAW, found.id, found.author)
        )
        self.offers, self.requests, self._not_adopted = offers, requests, (lots, wanted)

    @property
    def _books(self) -> tuple[Book, Book]:
        return self.offers, self.requests

    def whole_books(self) -> tuple[Book, Book] | None:
        """Return offers and requests, None while they are not in step with the ledger."""
        return self._books if self.is_whole else None

    def read_by(self) -> str:
        """Return the version of the list by which all names in the books were read.

        Empty while some of them are still to be read again.
        """
        return "" if self._naming.is_behind else self.meanings.version()

    async def know_names(self) -> None:
        """Return once names can be asked for their meaning without a long wait."""
        await self._naming.prepare()

    def correct(self, name: str, category: str) -> None:
        """Keep at home that a name belongs in this category."""
        self._naming.correct(name, category, self._books)

    @property
    def is_whole(self) -> bool:
        """Whether the books are in step with the ledger, up to what its records say."""
        return self._is_loaded and not self._backlog and self._chains.has_told_all

    # --- filling the books at the start ----------------------------------------------

    async def _load(self) -> None:
        if self._not_adopted is None:
            await self._load_all()
        else:
            lots, requests = self._not_adopted
            for start in range(0, len(lots), LOAD_SLICE):
                self._update_lots(lots[start : start + LOAD_SLICE])
                await trio.lowlevel.checkpoint()
            for count, place in enumerate(requests):
                self._update_request(place)
                if count % LOAD_SLICE == 0:
                    await trio.lowlevel.checkpoint()
        self._is_loaded = True

    async def _load_all(self) -> None:
        reader, now_ms = self._chains.reader, self._clock()
        for count, lot in enumerate(open_lots(reader.open_lots(now_ms), self.skipped)):
            if lot.id not in self.offers:
                self._insert_offer(lot, tell=True)
            if count % LOAD_SLICE == 0:
                await trio.lowlevel.checkpoint()
        for count, request in enumerate(open_requests(reader.open_requests(now_ms), self.skipped)):
            if request.id not in self.requests and not self._is_withdrawn(request):
                self._insert_request(request, tell=True)
            if count % LOAD_SLICE == 0:
                await trio.lowlevel.checkpoint()

    # --- following the ledger --------------------------------------------------------

    def _hear_news(self, records: Sequence[Record]) -> None:
        if not self._backlog.put_off(records):
            self._take_in(records)

    async def _see_to_bulk(self, places: Places) -> None:
        await self._backlog.add(places, STALE_MAX)

    def _take_in_slice(self, waiting: BacklogSlice) -> None:
        self._take_in(waiting.news)
        self._update_lots(waiting.lots)
        for place in waiting.requests:
            self._update_request(place)
        self.changed.tell()

    def _take_in(self, records: Iterable[Record]) -> None:
        """Bring the books up to date with new entries."""
        offers: dict[LotPlace, Record] = {}
        changed: dict[LotPlace, None] = {}
        for record in records:
            body = record.entry.body
            if self._chains.is_closed(body.author):
                continue
            if body.type == EntryType.OFFER:
                offers[body.author, body.seq] = record
            elif body.type == EntryType.REQUEST:
                self._take_in_request(record, tell=True)
            elif body.type == EntryType.WITHDRAW and isinstance(body.facts[0], int):
                self._update_request((body.author, body.facts[0]))
            elif body.stock and body.type in STOCK_TYPES:
                changed[body.author, body.stock[0]] = None
        self._update_lots({**offers, **changed}, offers)
        self.changed.tell()

    def _update_lots(
        self, places: Iterable[LotPlace], news: Mapping[LotPlace, Record] = MappingProxyType({})
    ) -> None:
        """Make offers in the book what the ledger says of them now.

        Args:
            places: where they stand.
            news: those of them that are new, of which listeners are told.
        """
        for place, stock in self._chains.reader.lots_at(places).items():
            if self._chains.is_closed(place[0]):
                continue
            if stock.closed:
                self._remove(self.offers, stock.lot_id)
            elif place in news:
                self._take_in_offer(news[place], stock, tell=True)
            elif (left := self.offers.remaining(stock.lot_id)) is not None:
                if left != stock.remaining:
                    self.offers.set_remaining(stock.lot_id, stock.remaining)
                    self.changed.note(stock.lot_id, stock.remaining)
            elif stock.remaining:
                record = self._chains.reader.record_at(*place)
                if record is not None:
                    self._take_in_offer(record, stock, tell=False)

    def _update_request(self, place: LotPlace) -> None:
        record = self._chains.reader.record_at(*place)
        if record is not None and not self._chains.is_closed(place[0]):
            self._take_in_request(record, tell=False)

    def _take_in_offer(self, record: Record, stock: LotStock, *, tell: bool) -> None:
        try:
            lot = open_lot(record, stock)
        except RemoteError:
            self.skipped.unreadable += 1
            return
        if lot is not None and lot.until_ms >= self._clock():
            self._insert_offer(lot, tell=tell)

    def _take_in_request(self, record: Record, *, tell: bool) -> None:
        try:
            request = open_request(record)
        except RemoteError:
            self.skipped.unreadable += 1
            return
        if request is None:
            return
        # Entries may be reported out of order, the withdrawal first.
        if self._is_withdrawn(request):
            self._remove(self.requests, request.id)
        elif request.until_ms >= self._clock():
            self._insert_request(request, tell=tell)

    def _is_withdrawn(self, request: OpenRequest) -> bool:
        return bool(self._chains.reader.noted(EntryType.WITHDRAW, request.id, request.author))

    def _insert_offer(self, lot: OpenLot, *, tell: bool) -> None:
        def make(kind: str | None) -> BookLot:
            times = lot.at_ms, lot.until_ms
            return in_book(lot.id, lot.author, *times, lot.remaining, lot.offer, kind)

        self._insert(self.offers, lot.author, make, lot.offer, tell=tell)

    def _insert_request(self, found: OpenRequest, *, tell: bool) -> None:
        said = found.request

        def make(kind: str | None) -> BookLot:
            times = found.at_ms, found.until_ms
            return in_book(found.id, found.author, *times, said.amount, said, kind)

        self._insert(self.requests, found.author, make, said, tell=tell)

    def _insert(
        self,
        book: Book,
        author: bytes,
        make: Callable[[str | None], BookLot],
        said: Offer | Request,
        *,
        tell: bool,
    ) -> None:
        if self.is_shunned(author):
            return
        try:
            lot = make(self._naming.kind(said, is_own=author == self._chains.author))
        except RemoteError:
            self.skipped.unreadable += 1
            return
        if (said.first or lot.id) in self.left_out:
            return
        if book.insert(lot) is not PutResult.FULL:
            self._words.put(lot, said)
        if lot.kind is None:
            self._naming.later(lot.id, tell=tell)
        elif tell:
            self._tell_of(lot)

    def _tell_of(self, lot: BookLot) -> None:
        for callback in self.on_lot:
            callback(lot)

    # --- whose lots are shown --------------------------------------------------------

    def shun(self, authors: Iterable[bytes]) -> None:
        """Remove the lots of those of `authors` that are blocked now, and show the others'."""
        for author in authors:
            if self.is_shunned(author):
                self._remove_author(author)
            elif not self._chains.is_closed(author):
                self._take_in(self._entries_of(author))
        self.changed.tell()

    def _restore_offers(self, author: bytes) -> None:
        """Show the offers of an author again whose chain was healed."""
        entries = self._entries_of(author)
        self._take_in([one for one in entries if one.entry.body.type == EntryType.OFFER])

    def _entries_of(self, author: bytes) -> Iterable[Record]:
        head = self._chains.reader.head(author)
        return [] if head is None else self._chains.reader.log(author, None, head.seq)

    def _remove_author(self, author: bytes) -> None:
        for book in self._books:
            for lot in [lot for lot in book if lot.author == author]:
                self._remove(book, lot.id)
        self.changed.tell()

    def _forget(self, gone: Forgotten) -> None:
        self._backlog.forget_authors(frozenset(gone.authors))
        for book in self._books:
            for lot_id in gone.placed:
                self._remove(book, lot_id)
        self.changed.tell()

    def _erase(self, entry: Entry) -> None:
        self._backlog.forget_entry(entry.id)
        for book in self._books:
            if book.remove(entry.id):
                self.changed.note(entry.id, 0)
        self.changed.tell()
        if entry.body.type in (EntryType.OFFER, EntryType.REQUEST):
            self._words.erase(entry.id)

    def take_off(self, offer: bytes) -> None:
        """Remove one offer from the book, by the id that it has now."""
        self._remove(self.offers, offer)
        self.changed.tell()

    def _remove(self, book: Book, lot_id: bytes) -> None:
        if book.remove(lot_id):
            self._words.drop(lot_id)
            self.changed.note(lot_id, 0)

    # --- asking ----------------------------------------------------------------------

    def near(
        self,
        side: Side,
        *,
        category: str | None = None,
        gtin: str | None = None,
        own: bool | None = None,
        radius_m: int,
        within_m: int | None = None,
        limit: int,
        cell: int | None = None,
        newest: bool = False,
    ) -> list[FoundLot]:
        """Return (lot, distance in metres from home), the nearest or the newest first.

        Of lots within `radius_m`, or whose lister would come that far; none beyond `within_m`, if
        that is given; with `cell`, only of those that a map shows there. At most the first
        SHOWN_SCAN_MAX are looked at.
        """
        asked = self.meanings.asked(category) if category else None
        code = gtin and gtin14(gtin)
        query = LotQuery(asked, code, own, radius_m, within_m, limit, cell, newest)
        return lots_near(self._books[side], query, self._seen)

    async def search(
        self,
        side: Side,
        text: str,
        *,
        category: str | None = None,
        gtin: str | None = None,
        own: bool | None = None,
        radius_m: int,
        within_m: int | None = None,
        limit: int,
        cell: int | None = None,
    ) -> list[FoundLot]:
        """Return what `near` does, but only lots that `text` speaks of, the best first.

        Those come first that have all its words in name, brand, category or description, in any
        order; the last word may be the beginning of one. How well they fit counts as much as how
        near the lot is. Then come those whose name means the same; and only where there are none,
        those whose name is written much like it.
        """
        asked = self.meanings.asked(category) if category else None
        query = LotQuery(asked, gtin and gtin14(gtin), own, radius_m, within_m, limit, cell)
        seen = self._seen
        found = await lots_by_words(self._words, self._books, side, text, query, seen)
        query = query._replace(limit=limit - len(found))
        if query.limit <= 0 or self._words.are_enough(found):
            return found
        known = {lot.id for lot, _ in found}
        return found + lots_by_meaning(self.meanings, self._books[side], text, query, seen, known)

    def on_map(self, resolution: int, *sides: Side) -> list[MapCell]:
        """Return how many open lots of others lie in each cell around home, as far as any do."""
        found: dict[int, MapCell] = {}
        for side in sides:
            for each in counted(
                self._books[side], self.home, resolution, self._clock(), self.own_devices()
            ):
                before = found.get(each.cell, MapCell(each.cell, 0, 0))
                lots, rough = before.lots + each.lots, before.rough + each.rough
                found[each.cell] = MapCell(each.cell, lots, rough)
        return list(found.values())

    @property
    def _seen(self) -> Viewpoint:
        return Viewpoint(self.own_devices(), self.home, self._clock())

    async def words_in_step(self) -> None:
        """Bring the index of words in step with the books now; else that happens soon after."""
        await self._words.settle(self._books)

    def lot(self, lot_id: bytes) -> BookLot:
        """Return an open lot."""
        lot = self.offers.get(lot_id) or self.requests.get(lot_id)
        if lot is None:
            raise RefusedError(
                "This is no longer on offer, or not known here.", "`passby book` lists what is."
            )
        return lot

    def own(self, *sides: Side) -> list[BookLot]:
        """Return the open lots of this device, requests first, by id."""
        me = self._chains.author
        found = (lot for side in sides for lot in self._books[side].by(me) if lot.remaining)
        return sorted(found, key=lambda lot: (lot.side is Side.OFFER, lot.id))

    def matches(self, lot_id: bytes | None, limit: int) -> list[Match]:
        """Return matches of one lot, or of every own one, the best first."""
        return best_matches([*self.each_matches(lot_id, limit)], limit)

    def each_matches(self, lot_id: bytes | None, limit: int) -> Iterator[list[Match]]:
        """Yield the matches of one lot, or of each own one: `best_matches` takes them."""
        for lot in self.own(*Side) if lot_id is None else [self.lot(lot_id)]:
            yield from self._steps_to_matches(lot, limit)

    def matches_of(self, lot: BookLot, limit: int) -> list[Match]:
        """Return matches of a lot, open or only thought of, the best first."""
        return [*self._steps_to_matches(lot, limit)][-1]

    def _steps_to_matches(self, lot: BookLot, limit: int) -> Iterator[list[Match]]:
        """Yield no matches after each step of a long search, and all of them at its end."""
        book = self.offers if lot.side is Side.REQUEST else self.requests
        own = self.own_devices()
        own = own if lot.author in own else frozenset()
        # As many more as could be left out again.
        own_lots = sum(len(book.slots_by(device)) for device in own - {lot.author})
        now_ms, trust = self._clock(), self.trust()
        found = yield from matches_in_steps(book, lot, now_ms, limit + own_lots, trust=trust)
        yield self.to_be_had(one for one in found if not self._is_within(one, own))[:limit]

    def to_be_had(self, found: Iterable[Match]) -> list[Match]:
        """Return the matches that can be had on the terms of their offers, and as much of each."""
        return [*to_be_had(self._chains, found)]

    def _is_within(self, match: Match, devices: frozenset[bytes]) -> bool:
        return match.offer.author in devices and match.request.author in devices

    def suggested(self, lot_id: bytes | None) -> dict[tuple[bytes, bytes], int]:
        """Return by (offer, request) who should take how much, where several want the same.

        For one lot and its rivals, or for every own one and theirs.
        """
        return shared_out(self.rivals(lot_id))

    def rivals(self, lot_id: bytes | None) -> Iterator[list[Match]]:
        """Yield the matches of one lot and its rivals, or of each own one: for `shared_out`.

        Each step asks a book once, or a part of a large one.
        """
        lots = self.own(*Side) if lot_id is None else [self.lot(lot_id)]
        now_ms, own = self._clock(), self.own_devices()
        seen: set[bytes] = set()
        for lot in lots[:SUGGEST_OWN_MAX]:
            if lot.id in seen:
                continue
            for matches in steps_around(self.offers, self.requests, lot, now_ms):
                found = self.to_be_had(one for one in matches if not self._is_within(one, own))
                seen.update(one.id for match in found for one in (match.offer, match.request))
                yield found


def best_matches(found: Sequence[list[Match]], limit: int) -> list[Match]:
    """Return the best of several lots' matches, each match once; those of one lot as they are."""
    found = [one for one in found if one]
    if len(found) == 1:
        return found[0]
    once = {(match.offer.id, match.request.id): match for one in found for match in one}
    ranked = sorted(once.values(), key=lambda m: (-m.points, m.offer.id, m.request.id))
    return ranked[:limit]


def shared_out(rivals: Iterable[list[Match]]) -> dict[tuple[bytes, bytes], int]:
    """Return by (offer, request) who should take how much."""
    together = (match for one in rivals for match in one)
    return {(m.offer.id, m.request.id): much for m, much in suggest(together)}
