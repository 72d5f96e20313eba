"""The node's view of the market: one order book of open offers and one of open requests.

The books (`geo.order_book`) are an in-memory index derived entirely from the ledger. Listings enter
them in three ways:

- At start-up, every open listing is read. With a snapshot from the previous run, only the
  differences are read (`adopt`).
- Newly stored entries are applied individually, and `on_lot` callbacks are notified of each new
  listing.
- After a bulk sync, the chain positions of the changed listings are queued and read gradually,
  without `on_lot` notifications.

A listing's remaining quantity is always read from the ledger and never taken from an entry, because
entries may be reported out of order.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from itertools import chain, islice
from pathlib import Path
from types import MappingProxyType
from typing import Final

import numpy as np
import trio

from passby.geo.allocation import steps_around, suggest
from passby.geo.book_columns import Slots
from passby.geo.book_lots import BookLot, Side, gtin14, to_book_lot
from passby.geo.map_cells import MapCell, count_by_cell
from passby.geo.match import NO_TRUST, Match, Trust, matches_in_steps, same_product
from passby.geo.order_book import Book, PutResult
from passby.ledger.frame_ingest import AffectedRecords
from passby.ledger.open_lots import (
    OpenLot,
    OpenRequest,
    Skipped,
    open_lot,
    open_lots,
    open_request,
    open_requests,
)
from passby.ledger.repair_sqlite import ChainRepair
from passby.ledger.stale_listings import stale_listings
from passby.node import _wakeups
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.market.find_lots import (
    FoundLot,
    LotQuery,
    TextMatches,
    Viewpoint,
    apply_offer_terms,
    lots_by_text,
    lots_near,
    nearest_ids,
)
from passby.node.market.fulltext import WordSearch
from passby.node.market.indexing_backlog import Backlog, BacklogSlice, ChangedLots, LotPlace
from passby.node.market.limits import EXPIRE_EVERY_S
from passby.node.market.name_classifier import BackgroundClassifier, NameClassifier
from passby.node.market.search_refinement import NO_REFINEMENT, Refinement
from passby.node.storage.callbacks import Forgotten
from passby.node.storage.chains import Chains
from passby.node.storage.limits import LOAD_SLICE
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import DamagedError, RefusedError, RemoteError
from passby.protocol.payloads import Offer, Request
from passby.protocol.stock_accounting import STOCK_TYPES, LotStock

STALE_MAX: Final = 65_536
"""Maximum number of bulk-synced listings queued for the order books, at 150 bytes each.

Beyond this, sync blocks until the books catch up.
"""

_WITHHELD_MAX: Final = 1024
"""Maximum number of new listings whose notification waits for an outdated chain to catch up.

Any more are shown without a notification, like those of a bulk sync.
"""
_SHOP_LOAD_SLICE: Final = 16
"""Number of listings that a shop loads at start-up between yields to the event loop.

The user's own listings are classified as they are loaded, at about a millisecond each.
"""
_OFFERS_PER_REQUEST: Final = 20
"""Number of own offers that can be matched in the time it takes to filter them for one request."""
SUGGEST_OWN_MAX: Final = 100
"""Maximum number of the user's listings for which allocations are suggested in one call.

This is enough for a household. A shop queries one listing at a time.
"""

log = logging.getLogger(__name__)


class Market:
    """The open offers and requests that the node knows, searchable by place, product and text.

    Args:
        chains: the ledger, which reports new entries and provides the details of listings.
        clock: the time source for expiry and time-varying prices.
        home: the user's cell, from which distances are measured.
        words_path: the file of the full-text index, or None to keep the index in memory.
        meanings: the classifier for the names of listings.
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
        """Returns whether an author is blocked. Call `refresh_blocked` when the result changes."""
        self._is_closed: Callable[[bytes], bool] = lambda _author: False
        """Like `is_shunned` for a closed account, whose trades still cause notifications."""
        self.left_out: frozenset[bytes] = frozenset()
        """The original IDs (from before any edits) of listings that are not added to the books."""
        self.own_devices: Callable[[], frozenset[bytes]] = lambda: frozenset({chains.author})
        """Returns the keys of the user's devices, whose listings must not match each other."""
        self._fulltext = WordSearch(words_path, chains)
        self.meanings = NameClassifier() if meanings is None else meanings
        self._naming = BackgroundClassifier(
            self.meanings, chains, is_alone=words_path is None, tell=self._notify_new_lot
        )
        self._backlog = Backlog(lambda: chains.pace.is_behind)
        self._is_loaded = False
        self._missing_from_snapshot: tuple[list[LotPlace], list[LotPlace]] | None = None
        """The chain positions of the open offers and requests that the adopted snapshot lacks."""
        self.on_lot = Callbacks[Callable[[BookLot], None]]()
        """Callbacks for listings that are added to an order book.

        They are not called for listings that arrive by bulk sync or are loaded with a snapshot.
        """
        self.changed = ChangedLots()
        """Notifies subscribers when a listing in a book changes its quantity or is removed."""
        self.on_added = Callbacks[Callable[[BookLot], None]]()
        """Callbacks for every listing that enters a book, even silently. They must be quick."""
        self.on_removed = Callbacks[Callable[[bytes], None]]()
        """Callbacks for the ID of every listing that leaves a book. They must be quick."""
        self._stale = stale_listings(chains.reader)
        """The listings that are hidden because their last change was lost, by author."""
        self._withheld: dict[LotPlace, None] = {}
        """The new listings that arrived while their chain was outdated, oldest first."""
        self._restoring: set[LotPlace] = set()
        """The listings in the backlog that trigger `on_lot`, such as an unblocked author's."""
        self._sweep_due = _wakeups.Wakeup()
        self.on_added(self._sweep_due.set)
        self.on_removed(self._sweep_due.set)
        chains.on_repaired(self._on_repaired)
        chains.on_heads(self._release_stale)
        chains.on_records(self._on_records)
        chains.on_bulk(self._on_bulk_ingest)
        chains.on_frozen(self._remove_author)
        chains.on_freed(self._restore_offers)
        chains.on_erased(self._erase)
        chains.on_forgotten(self._forget)
        chains.on_dropped(self._remove_entries)
        chains.on_outdated(self._on_outdated)

    async def run(self) -> None:
        """Load the order books, then keep them up to date and expire listings, until cancelled."""
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._backlog.drain, self._apply_backlog_batch)
            nursery.start_soon(self._fulltext.run, lambda: self._books if self._is_loaded else None)
            await self._load()
            # Start classifying only after loading, or it would take half of the processor time from
            # the load.
            nursery.start_soon(self._naming.run, lambda: self._books)
            while True:
                now_ms = self._clock()
                for book in self._books:
                    for lot_id in book.expire(now_ms):
                        self._fulltext.drop(lot_id)
                        self._note_removed(lot_id)
                self.changed.tell()
                await trio.sleep(EXPIRE_EVERY_S)
                expiries_ms = (book._next_expiry_ms() for book in self._books)  # noqa: SLF001 - private
                next_ms = min(filter(None, expiries_ms), default=None)
                await self._sweep_due.wait_until(self._clock, next_ms)

    def adopt(self, offers: Book, requests: Book) -> None:
        """Start from a snapshot of the order books instead of reading every listing.

        The snapshot is reconciled with the ledger immediately: listings that are no longer open are
        removed, and remaining quantities are updated. `run` then reads only the listings that the
        snapshot lacks.
        """
        reader, now_ms = self._chains.reader, self._clock()
        missing_offers = offers.reconcile(
            ((lot.author, lot.seq), lot.id, lot.remaining) for lot in reader.opened(now_ms)
        )
        missing_requests = requests.reconcile(
            ((request.author, request.seq), request.id, None)
            for request in reader.requested(now_ms)
            if not reader.noted(EntryType.WITHDRAW, request.id, request.author)
        )
        # The ledger may have been repaired since the snapshot was written.
        for lot_id in (lot_id for stale in self._stale.values() for lot_id in stale):
            offers.remove(lot_id)
            requests.remove(lot_id)
        self.offers, self.requests, self._missing_from_snapshot = (
            offers,
            requests,
            (missing_offers, missing_requests),
        )

    @property
    def _books(self) -> tuple[Book, Book]:
        return self.offers, self.requests

    def whole_books(self) -> tuple[Book, Book] | None:
        """Return the offer and request books, or None while they lag behind the ledger."""
        return self._books if self.is_whole else None

    def lexicon_version(self) -> str:
        """Return the version of the lexicon that classified the names in the order books.

        Returns "" while some names are waiting to be reclassified after a lexicon change.
        """
        return "" if self._naming.is_behind else self.meanings.version()

    async def know_names(self) -> None:
        """Wait until the lexicon is loaded, so that classifying a name no longer blocks."""
        await self._naming.prepare()

    def indexing_in_slices(self) -> AbstractAsyncContextManager[None]:
        """Return a block whose large commits enter the order books in slices, before it ends."""
        return self._backlog.in_slices()

    def correct(self, name: str, category: str) -> None:
        """Store the user's correction that `name` belongs in `category` on this node."""
        self._naming.correct(name, category, self._books)

    @property
    def is_whole(self) -> bool:
        """Whether the order books are loaded and reflect all entries stored in the ledger."""
        return self._is_loaded and not self._backlog and self._chains.has_told_all

    # --- Loading at start-up ---------------------------------------------------------

    async def _load(self) -> None:
        per_slice = LOAD_SLICE
        if self._has_long_chain(self._chains.author):
            per_slice = _SHOP_LOAD_SLICE
            if self._missing_from_snapshot != ([], []):
                await self.know_names()
        if self._missing_from_snapshot is None:
            try:
                await self._load_all(per_slice)
            except DamagedError as error:
                # Read the listings one by one instead, which skips the damaged ones.
                log.warning("%s", error)
                reader, now_ms = self._chains.reader, self._clock()
                self._missing_from_snapshot = (
                    [(lot.author, lot.seq) for lot in reader.opened(now_ms)],
                    [(request.author, request.seq) for request in reader.requested(now_ms)],
                )
        if self._missing_from_snapshot is not None:
            lots, requests = self._missing_from_snapshot
            for start in range(0, len(lots), per_slice):
                self._update_lots(lots[start : start + per_slice])
                await trio.lowlevel.checkpoint()
            for count, position in enumerate(requests):
                self._update_request(position)
                if count % per_slice == 0:
                    await trio.lowlevel.checkpoint()
        self._is_loaded = True

    async def _load_all(self, per_slice: int) -> None:
        reader, now_ms = self._chains.reader, self._clock()
        for count, lot in enumerate(open_lots(reader.open_lots(now_ms), self.skipped)):
            if lot.id not in self.offers:
                self._insert_offer(lot, tell=True)
            if count % per_slice == 0:
                await trio.lowlevel.checkpoint()
        for count, request in enumerate(open_requests(reader.open_requests(now_ms), self.skipped)):
            if request.id not in self.requests and not self._is_withdrawn(request):
                self._insert_request(request, tell=True)
            if count % per_slice == 0:
                await trio.lowlevel.checkpoint()

    # --- Following the ledger --------------------------------------------------------

    def _on_records(self, records: Sequence[Record]) -> None:
        if not self._backlog.try_defer(records):
            self._apply_records(records)

    async def _on_bulk_ingest(self, places: AffectedRecords) -> None:
        await self._backlog.add(places, STALE_MAX)

    def _apply_backlog_batch(self, batch: BacklogSlice) -> None:
        self._apply_records(batch.news)
        self._update_lots(batch.lots)
        for position in batch.requests:
            self._update_request(position)
        self._restoring.difference_update(batch.lots, batch.requests)
        self.changed.tell()

    def _apply_records(self, records: Iterable[Record]) -> None:
        """Apply new ledger entries to the order books."""
        offers: dict[LotPlace, Record] = {}
        changed: dict[LotPlace, None] = {}
        for record in records:
            body = record.entry.body
            if self._chains.is_closed(body.author):
                continue
            is_listing = body.type in (EntryType.OFFER, EntryType.REQUEST)
            if is_listing and self._chains.is_outdated(body.author):
                self._withhold((body.author, body.seq))
            elif body.type == EntryType.OFFER:
                offers[body.author, body.seq] = record
            elif body.type == EntryType.REQUEST:
                self._apply_request(record, tell=True)
            elif body.type == EntryType.WITHDRAW and isinstance(body.facts[0], int):
                self._update_request((body.author, body.facts[0]))
            elif body.stock and body.type in STOCK_TYPES:
                changed[body.author, body.stock[0]] = None
        self._update_lots({**offers, **changed}, offers)
        self.changed.tell()

    def _update_lots(
        self, places: Iterable[LotPlace], news: Mapping[LotPlace, Record] = MappingProxyType({})
    ) -> None:
        """Update offers in the order book to their current state in the ledger.

        Args:
            places: the chain positions of the offers.
            news: the records of those offers that are new. Only these trigger `on_lot`.
        """
        for position, stock in self._chains.reader.lots_at(places).items():
            if self._chains.is_closed(position[0]):
                continue
            if stock.closed:
                self._remove(self.offers, stock.lot_id)
            elif position in news:
                self._apply_offer(news[position], stock, tell=True)
            elif (remaining := self.offers.remaining(stock.lot_id)) is not None:
                if remaining != stock.remaining:
                    self.offers.set_remaining(stock.lot_id, stock.remaining)
                    self.changed.note(stock.lot_id, stock.remaining)
                    self._sweep_due.set()
            elif stock.remaining:
                record = self._chains.reader.record_at(*position)
                if record is not None:
                    self._apply_offer(record, stock, tell=position in self._restoring)

    def _update_request(self, position: LotPlace) -> None:
        record = self._chains.reader.record_at(*position)
        if record is not None and not self._chains.is_closed(position[0]):
            self._apply_request(record, tell=position in self._restoring)

    def _on_repaired(self, repair: ChainRepair) -> None:
        self._stale = stale_listings(self._chains.reader)
        self._reload_author(repair.author)

    def _release_stale(self, authors: Iterable[bytes]) -> None:
        for author in self._stale.keys() & authors if self._stale else ():
            if self._chains.head_seq(author) >= max(self._stale[author].values()):
                del self._stale[author]
                self._reload_author(author)

    def _on_outdated(self, authors: Iterable[bytes]) -> None:
        for author in authors:
            self._reload_author(author)
            if not self._chains.is_outdated(author):
                self._release_withheld(author)

    def _withhold(self, position: LotPlace) -> None:
        if len(self._withheld) >= _WITHHELD_MAX:
            del self._withheld[next(iter(self._withheld))]
        self._withheld[position] = None

    def _release_withheld(self, author: bytes) -> None:
        """Treat the listings that arrived while the author's chain was outdated as new."""
        positions = [position for position in self._withheld if position[0] == author]
        for position in positions:
            del self._withheld[position]
        stored = (self._chains.reader.record_at(*position) for position in positions)
        if records := [record for record in stored if record is not None]:
            self._on_records(records)

    def _reload_author(self, author: bytes, *, tell: bool = False) -> None:
        """Replace an author's listings with those that the ledger has now.

        With `tell`, `on_lot` is notified of each listing when it is restored.
        """
        self._backlog.forget_authors({author})
        self._remove_author(author)
        if self._is_hidden(author):
            return
        derived = self._chains.reader.derived(author)
        now_ms = self._clock()
        unexpired = [seq for seq, until_ms in derived.until_ms.items() if until_ms >= now_ms]
        if tell:
            self._restoring.update((author, seq) for seq in unexpired)
        self._backlog.put(
            [(author, seq) for seq in unexpired if seq in derived.lots],
            [(author, seq) for seq in unexpired if seq not in derived.lots],
        )

    def _apply_offer(self, record: Record, stock: LotStock, *, tell: bool) -> None:
        try:
            lot = open_lot(record, stock)
        except RemoteError:
            self.skipped.unreadable += 1
            return
        if lot is not None and lot.until_ms >= self._clock():
            self._insert_offer(lot, tell=tell)

    def _apply_request(self, record: Record, *, tell: bool) -> None:
        try:
            request = open_request(record)
        except RemoteError:
            self.skipped.unreadable += 1
            return
        if request is None:
            return
        # Entries may be reported out of order, so the withdrawal may already be stored.
        if self._is_withdrawn(request):
            self._remove(self.requests, request.id)
        elif request.until_ms >= self._clock():
            self._insert_request(request, tell=tell)

    def _is_withdrawn(self, request: OpenRequest) -> bool:
        try:
            return bool(self._chains.reader.noted(EntryType.WITHDRAW, request.id, request.author))
        except DamagedError:
            # There is a withdrawal, but it is unreadable.
            return True

    def _insert_offer(self, lot: OpenLot, *, tell: bool) -> None:
        def build_lot(kind: str | None) -> BookLot:
            times = lot.at_ms, lot.until_ms
            return to_book_lot(lot.id, lot.author, *times, lot.remaining, lot.offer, kind)

        self._insert(self.offers, lot.author, build_lot, lot.offer, tell=tell)

    def _insert_request(self, open_listing: OpenRequest, *, tell: bool) -> None:
        payload = open_listing.request

        def build_lot(kind: str | None) -> BookLot:
            times = open_listing.at_ms, open_listing.until_ms
            return to_book_lot(
                open_listing.id, open_listing.author, *times, payload.amount, payload, kind
            )

        self._insert(self.requests, open_listing.author, build_lot, payload, tell=tell)

    def _insert(
        self,
        book: Book,
        author: bytes,
        build_lot: Callable[[str | None], BookLot],
        payload: Offer | Request,
        *,
        tell: bool,
    ) -> None:
        if self._is_hidden(author):
            return
        try:
            lot = build_lot(self._naming.kind(payload, is_own=author == self._chains.author))
        except RemoteError:
            self.skipped.unreadable += 1
            return
        if (payload.first or lot.id) in self.left_out or lot.id in self._stale.get(author, ()):
            return
        if book.insert(lot) is not PutResult.FULL:
            self._fulltext.put(lot, payload)
            for callback in self.on_added:
                callback(lot)
        if lot.kind is None:
            self._naming.later(lot.id, tell=tell)
        elif tell:
            self._notify_new_lot(lot)

    def _notify_new_lot(self, lot: BookLot) -> None:
        for callback in self.on_lot:
            callback(lot)

    # --- Hiding and restoring listings -----------------------------------------------

    def refresh_blocked(self, authors: Iterable[bytes]) -> None:
        """Hide the listings of those `authors` who are blocked, and restore the others' listings.

        `is_shunned` decides who is blocked. The listings of an outdated chain are hidden too.
        """
        for author in authors:
            if self._is_hidden(author):
                self._remove_author(author)
            elif self._chains.is_closed(author):
                continue
            elif self._has_long_chain(author):
                self._reload_author(author, tell=True)
            else:
                self._apply_records(self._entries_of(author))
        self.changed.tell()

    def _is_hidden(self, author: bytes) -> bool:
        return (
            self.is_shunned(author) or self._is_closed(author) or self._chains.is_outdated(author)
        )

    def _restore_offers(self, author: bytes) -> None:
        """Restore an author's offers after the fork in their chain has been resolved."""
        if self._has_long_chain(author):
            self._reload_author(author, tell=True)
            return
        entries = self._entries_of(author)
        self._apply_records(
            [record for record in entries if record.entry.body.type == EntryType.OFFER]
        )

    def _has_long_chain(self, author: bytes) -> bool:
        """Return whether restoring the author's listings at once would block the event loop."""
        return self._chains.head_seq(author) > LOAD_SLICE

    def _entries_of(self, author: bytes) -> Iterable[Record]:
        head = self._chains.reader.head(author)
        return [] if head is None else self._chains.reader.log(author, None, head.seq)

    def _remove_author(self, author: bytes) -> None:
        for book in self._books:
            for lot_id in book.ids_by(author):
                self._remove(book, lot_id)
        self.changed.tell()

    def _forget(self, gone: Forgotten) -> None:
        self._backlog.forget_authors(frozenset(gone.authors))
        for author in gone.authors:
            self._stale.pop(author, None)
        for book in self._books:
            for lot_id in gone.placed:
                self._remove(book, lot_id)
        self.changed.tell()

    def _remove_entries(self, entries: Iterable[Entry]) -> None:
        for entry in entries:
            if entry.body.type in (EntryType.OFFER, EntryType.REQUEST):
                self._backlog.forget_entry(entry.id)
                for book in self._books:
                    self._remove(book, entry.id)
        self.changed.tell()

    def _erase(self, entry: Entry) -> None:
        self._backlog.forget_entry(entry.id)
        for book in self._books:
            if book.remove(entry.id):
                self._note_removed(entry.id)
        self.changed.tell()
        if entry.body.type in (EntryType.OFFER, EntryType.REQUEST):
            self._fulltext.erase(entry.id)

    def take_off(self, offer: bytes) -> None:
        """Remove an offer from the order book by its current ID. The ledger is unchanged."""
        self._remove(self.offers, offer)
        self.changed.tell()

    def _remove(self, book: Book, lot_id: bytes) -> None:
        if book.remove(lot_id):
            self._fulltext.drop(lot_id)
            self._note_removed(lot_id)

    def _note_removed(self, lot_id: bytes) -> None:
        self.changed.note(lot_id, 0)
        for callback in self.on_removed:
            callback(lot_id)

    # --- Queries ---------------------------------------------------------------------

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
        refinement: Refinement = NO_REFINEMENT,
    ) -> list[FoundLot]:
        """Return nearby listings with their distances in metres, nearest or newest first.

        The result covers listings within `radius_m` of the user or within their author's own travel
        radius, and may include some that are farther away. `within_m` is a hard limit on the
        distance. `radius_m` is ignored if `own` is True, or if `cell` selects the listings shown in
        one map cell. At most `SHOWN_SCAN_MAX` listings are examined. See `LotQuery` for the other
        filters.
        """
        category_filter = self.meanings.asked(category) if category else None
        padded_gtin = gtin and gtin14(gtin)
        query = LotQuery(category_filter, padded_gtin, own, radius_m, within_m, limit, cell, newest)
        return lots_near(self._books[side], query._replace(refinement=refinement), self._viewpoint)

    def nearest_offer_ids(self, *, radius_m: int, limit: int) -> list[bytes]:
        """Return the IDs of the offers that `near` finds without filters, much more quickly."""
        return nearest_ids(self.offers, self._viewpoint, radius_m, limit)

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
        """Search nearby listings for `text`, and return them with their distances, best first.

        The filters are those of `near`, except that the travel radius is checked exactly and also
        applies with `own` or `cell`. Results come in this order:

        1. Listings with all the words in their name, brand, category or description, in any order.
           The last word may be a prefix. Relevance and closeness are weighted equally.
        2. Listings whose name means the same product, and then those of its subtypes.
        3. If there are none, the first two groups for `text` with its typos corrected.
        4. If there are still none, listings with a similarly spelt name.
        """
        matches = await self.find(
            side,
            text,
            category=category,
            gtin=gtin,
            own=own,
            radius_m=radius_m,
            within_m=within_m,
            limit=limit,
            cell=cell,
        )
        return matches.lots

    async def find(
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
        refinement: Refinement = NO_REFINEMENT,
    ) -> TextMatches:
        """Search like `search`, sort and filter by `refinement`, and report any typo correction."""
        category_filter = self.meanings.asked(category) if category else None
        query = LotQuery(
            category_filter, gtin and gtin14(gtin), own, radius_m, within_m, limit, cell
        )._replace(refinement=refinement)
        return await lots_by_text(
            self._fulltext, self.meanings, self._books, side, text, query, self._viewpoint
        )

    def on_map(self, resolution: int, *sides: Side) -> list[MapCell]:
        """Count other people's open listings in each non-empty map cell around the user."""
        totals: dict[int, MapCell] = {}
        for side in sides:
            for counts in count_by_cell(
                self._books[side], self.home, resolution, self._clock(), self.own_devices()
            ):
                previous = totals.get(counts.cell, MapCell(counts.cell, 0, 0))
                lots, rough = previous.lots + counts.lots, previous.rough + counts.rough
                totals[counts.cell] = MapCell(counts.cell, lots, rough)
        return list(totals.values())

    @property
    def _viewpoint(self) -> Viewpoint:
        return Viewpoint(self.own_devices(), self.home, self._clock())

    async def words_in_step(self) -> None:
        """Bring the full-text index up to date now, instead of waiting for the next flush."""
        await self._fulltext.settle(self._books)

    async def flush_erasures(self) -> None:
        """Return once the full-text index has no trace of the erased listings."""
        await self._fulltext.flush_erasures()

    def lot(self, lot_id: bytes) -> BookLot:
        """Return the open offer or request with this ID.

        Raises:
            RefusedError: the listing is not in either order book.
        """
        lot = self.offers.get(lot_id) or self.requests.get(lot_id)
        if lot is None:
            raise RefusedError(
                "This listing has ended or could not be found.",
                "Run `passby search` to see the current listings.",
            )
        return lot

    def by_author(self, side: Side, author: bytes, limit: int) -> list[FoundLot]:
        """Return up to `limit` open listings of one device at any distance, newest first."""
        query = LotQuery(None, None, None, 0, None, limit, newest=True, author=author)
        return lots_near(self._books[side], query, self._viewpoint)

    def own(self, *sides: Side) -> list[BookLot]:
        """Return this device's listings on the given `sides` that have a quantity left.

        Requests come before offers, and each group is sorted by ID. A shop may have so many that
        this blocks the event loop, so prefer one of the `own_*` methods for offers.
        """
        author = self._chains.author
        own_lots = (lot for side in sides for lot in self._books[side].by(author) if lot.remaining)
        return sorted(own_lots, key=lambda lot: (lot.side is Side.OFFER, lot.id))

    def own_ids(self, side: Side) -> list[bytes]:
        """Return the IDs of the listings that `own` returns, without building the listings."""
        return sorted(self._books[side].ids_at(self._own_slots(side)))

    def own_count(self) -> int:
        """Return the number of this device's offers and requests that have a quantity left."""
        return sum(len(self._own_slots(side)) for side in Side)

    def own_expiring(self, after_ms: int, until_ms: int) -> Iterator[BookLot]:
        """Yield the listings of `own` that expire after `after_ms` and no later than `until_ms`."""
        for side in (Side.REQUEST, Side.OFFER):
            slots = self._own_slots(side)
            rows = self._books[side].rows(slots)
            is_due = (rows["until_ms"] > after_ms) & (rows["until_ms"] <= until_ms)
            yield from self._lots_by_id(side, slots[is_due])

    def own_offers_for(self, request: BookLot) -> Iterator[BookLot]:
        """Yield the offers of `own` that are the product that `request` asks for, sorted by ID."""
        offers = self._lots_by_id(Side.OFFER, self._own_slots_like(request))
        return (offer for offer in offers if same_product(offer, request))

    def _own_slots_like(self, request: BookLot) -> Slots:
        """Return the slots of the own offers with the product type or GTIN of `request`."""
        slots = self._own_slots(Side.OFFER)
        rows = self.offers.other_rows(slots)
        may_fit = self.offers.same_kind(rows, request)
        if request.gtin is not None:
            may_fit |= rows["gtin"] == int(request.gtin)
        return slots[may_fit]

    def _each_own(self) -> Iterator[BookLot]:
        for side in (Side.REQUEST, Side.OFFER):
            yield from self._lots_by_id(side, self._own_slots(side))

    def _own_slots(self, side: Side) -> Slots:
        book = self._books[side]
        slots = book.slots_by(self._chains.author)
        return slots[np.flatnonzero(book.rows(slots)["remaining"])]

    def _lots_by_id(self, side: Side, slots: Slots) -> Iterator[BookLot]:
        """Build the listings at `slots` lazily, skipping those that are removed in the meantime."""
        book = self._books[side]
        return filter(None, map(book.get, sorted(book.ids_at(slots))))

    def matches(self, lot_id: bytes | None, limit: int) -> list[Match]:
        """Return up to `limit` of the best offers for a request, or requests for an offer.

        If `lot_id` is None, returns the best matches across all of this device's listings.

        Raises:
            RefusedError: `lot_id` is not in either order book.
        """
        return best_matches([*self.each_matches(lot_id, limit)], limit)

    def each_matches(self, lot_id: bytes | None, limit: int) -> Iterator[list[Match]]:
        """Yield lists of offer-request matches incrementally, to be merged by `best_matches`.

        Covers the listing `lot_id`, or all of this device's listings if it is None. Empty lists
        mark points at which the caller can pause.
        """
        lots: Iterable[BookLot]
        if lot_id is not None:
            lots = [self.lot(lot_id)]
        elif len(self.requests) * _OFFERS_PER_REQUEST > len(self._own_slots(Side.OFFER)):
            lots = self._each_own()
        else:
            # A shop has far more offers than there are requests, so most offers need no search.
            wanted: set[bytes] = set()
            for request in list(self.requests):
                wanted.update(self.offers.ids_at(self._own_slots_like(request)))
                yield []
            lots = chain(
                self._lots_by_id(Side.REQUEST, self._own_slots(Side.REQUEST)),
                (offer for offer in map(self.offers.get, sorted(wanted)) if offer),
            )
        for lot in lots:
            yield from self._steps_to_matches(lot, limit)

    def matches_of(self, lot: BookLot, limit: int) -> list[Match]:
        """Return the best matches of a listing, which need not be published, best first."""
        return [*self._steps_to_matches(lot, limit)][-1]

    def _steps_to_matches(self, lot: BookLot, limit: int) -> Iterator[list[Match]]:
        """Yield an empty list after each step of a long search, and finally all the matches."""
        book = self.offers if lot.side is Side.REQUEST else self.requests
        own_devices = self.own_devices()
        own_devices = own_devices if lot.author in own_devices else frozenset()
        # Fetch extra matches to make up for those between the user's own devices, which are
        # dropped.
        own_lots = sum(len(book.slots_by(device)) for device in own_devices - {lot.author})
        now_ms, trust = self._clock(), self.trust()
        matches = yield from matches_in_steps(book, lot, now_ms, limit + own_lots, trust=trust)
        yield self.to_be_had(
            match for match in matches if not self._is_between_devices(match, own_devices)
        )[:limit]

    def to_be_had(self, found: Iterable[Match]) -> list[Match]:
        """Drop swap-only offers from the matches, and cap quantities at what one buyer may take."""
        return [*apply_offer_terms(self._chains, found)]

    def _is_between_devices(self, match: Match, devices: frozenset[bytes]) -> bool:
        return match.offer.author in devices and match.request.author in devices

    def suggested(self, lot_id: bytes | None) -> dict[tuple[bytes, bytes], int]:
        """Suggest how to split contested offers, as a quantity per (offer ID, request ID).

        Covers the listing `lot_id` and its competitors. If `lot_id` is None, covers up to
        `SUGGEST_OWN_MAX` of this device's listings and their competitors.
        """
        return shared_out(self.rivals(lot_id))

    def rivals(self, lot_id: bytes | None) -> Iterator[list[Match]]:
        """Yield the offer-request matches of a listing and of the listings that compete with it.

        They are the input for the allocation in `shared_out`. If `lot_id` is None, starts from up
        to `SUGGEST_OWN_MAX` of this device's listings. Each iteration runs one order book query, or
        part of a large one.
        """
        lots = self._each_own() if lot_id is None else [self.lot(lot_id)]
        now_ms, own_devices = self._clock(), self.own_devices()
        seen: set[bytes] = set()
        for lot in list(islice(lots, SUGGEST_OWN_MAX)):
            if lot.id in seen:
                continue
            for matches in steps_around(self.offers, self.requests, lot, now_ms):
                available = self.to_be_had(
                    match for match in matches if not self._is_between_devices(match, own_devices)
                )
                seen.update(
                    party.id for match in available for party in (match.offer, match.request)
                )
                yield available

    # Deprecated aliases.
    read_by = lexicon_version
    shun = refresh_blocked


def best_matches(found: Sequence[list[Match]], limit: int) -> list[Match]:
    """Merge the match lists of several listings into the best `limit`, without duplicates.

    A single non-empty list is returned unchanged.
    """
    found = [matches for matches in found if matches]
    if len(found) == 1:
        return found[0]
    unique = {(match.offer.id, match.request.id): match for matches in found for match in matches}
    ranked = sorted(unique.values(), key=lambda m: (-m.points, m.offer.id, m.request.id))
    return ranked[:limit]


def shared_out(rivals: Iterable[list[Match]]) -> dict[tuple[bytes, bytes], int]:
    """Allocate offers among competing matches, and return a quantity per (offer ID, request ID)."""
    all_matches = (match for matches in rivals for match in matches)
    return {(pair.offer.id, pair.request.id): quantity for pair, quantity in suggest(all_matches)}
