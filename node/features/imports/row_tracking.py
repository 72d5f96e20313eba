"""Tracking of which listing each imported row became, for use by `StockFiles`.

`TrackedRows` is the in-memory copy of the tracking records during an import. `RowPlan` describes
the changes for one row. `SameLots` finds existing listings for rows that have no record.
"""

from __future__ import annotations

import hashlib
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from math import gcd
from typing import Any, Final, NamedTuple

import msgspec

from passby.geo.cells import parent_at, resolution_of
from passby.ledger.entry_drafts import Draft
from passby.ledger.open_lots import cell_until, said_in
from passby.ledger.store_types import UNTIL_MAX
from passby.ledger.write_batch import ImportStep, ListedRow, NoteChanges, RowKey
from passby.node.api.listing_types import PublishResult
from passby.node.idle_scheduling import collect_when_idle
from passby.node.market.limits import API_LOTS_MAX, FILES_FOLLOWED_MAX
from passby.node.market.listing_edit_entries import paused_amount
from passby.node.parsing.json_value import Json
from passby.node.storage.chains import Chains
from passby.node.storage.limits import LOAD_SLICE
from passby.protocol.entry import Record
from passby.protocol.entry_types import PLACED_TYPES, EntryType
from passby.protocol.payloads import Offer, Request, decode_payload
from passby.protocol.price import Price
from passby.protocol.units import Unit

ListedRows = dict[RowKey, ListedRow]


class TrackedRows:
    """An in-memory working copy of the records that link imported rows to their listings.

    Records are keyed by `(source file, row key)`.
    """

    def __init__(self, rows: Mapping[RowKey, ListedRow]) -> None:
        self.rows = dict(rows)
        self._rows_per_lot = Counter(row.lot for row in rows.values())
        self._keys_by_source: defaultdict[str, set[str]] = defaultdict(set)
        for source, key in rows:
            self._keys_by_source[source].add(key)
        self.first_expiry_ms = min((row.until_ms for row in rows.values()), default=UNTIL_MAX)
        """A time until which none of the records expires, in Unix milliseconds."""

    def put(self, place: RowKey, row: ListedRow | None) -> None:
        """Set the record that links an imported row to its listing, or remove it if `row` is None.

        `place` is the row's `(source file, row key)`.
        """
        if (old := self.rows.pop(place, None)) is not None:
            self._rows_per_lot[old.lot] -= 1
            self._keys_by_source[place[0]].remove(place[1])
        if row is not None:
            self.rows[place] = row
            self._rows_per_lot[row.lot] += 1
            self._keys_by_source[place[0]].add(place[1])
            if row.lot:  # a planned listing has no expiry yet
                self.first_expiry_ms = min(self.first_expiry_ms, row.until_ms)

    def uses(self, lot: bytes) -> int:
        return self._rows_per_lot[lot]

    def keys(self, source: str) -> set[str]:
        return set(self._keys_by_source.get(source, ()))

    def followed(self, source: str, keys: Collection[str], watched: Collection[str]) -> list[str]:
        """Return the previously imported files that the file `source` replaces, newest first.

        A file is replaced if the two files share more than half the row keys of the smaller one. At
        most `FILES_FOLLOWED_MAX` files are returned.

        Args:
            source: the name of the file being imported.
            keys: the keys of all its rows.
            watched: the files in the watched folder, which are never replaced.
        """
        replaced: list[str] = []
        for earlier in reversed(dict.fromkeys(name for name, _ in self.rows)):
            if earlier in watched or earlier == source:
                continue
            earlier_keys = self.keys(earlier)
            if 2 * len(earlier_keys.intersection(keys)) > min(len(earlier_keys), len(set(keys))):
                replaced.append(earlier)
        return replaced[:FILES_FOLLOWED_MAX]

    def move(self, formers: Iterable[str], source: str) -> ListedRows:
        """Reassign the imported rows of the earlier files `formers` to the file `source`.

        Returns the rows' old tracking records, which link them to their listings. If `source`
        already tracks a row key, its own record is kept. The earlier file then also keeps its
        record if that points to a different listing.
        """
        moved: ListedRows = {}
        for earlier in formers:
            for key in sorted(self.keys(earlier)):
                row, existing = self.rows[earlier, key], self.rows.get((source, key))
                if earlier != source and (existing is None or existing.lot == row.lot):
                    moved[earlier, key] = row
                    self.put((earlier, key), None)
                    self.put((source, key), existing or row)
        return moved

    def beside(self, place: RowKey) -> Iterator[ListedRow]:
        """Yield the tracking records of rows in other imported files with the same row key.

        `place` is the `(source file, row key)` of the row to compare with.
        """
        for source in sorted(self._keys_by_source.keys() - {place[0]}):
            if (row := self.rows.get((source, place[1]))) is not None:
                yield row


# Planned changes for rows, and their conversion to database updates.


class RowPlan(NamedTuple):
    """The planned changes for one imported row.

    Args:
        done: the action to report to the API client, such as "listed" or "same".
        row: the row's new tracking record, or None to stop tracking it. If its `lot` is empty, it
            gets the ID of the listing that `drafts` publish.
        drafts: the entries to append.
        before: the row's previous tracking record, if any, for undoing the import.
        left: the available quantity of the listing in `before`, before the import.
        after: its available quantity after the import, or None if the import closes it.
    """

    done: str
    row: ListedRow | None
    drafts: Sequence[Draft] = ()
    before: ListedRow | None = None
    left: int = 0
    after: int | None = None


def tracking_changes(
    plans: Sequence[tuple[RowKey, RowPlan, PublishResult]],
    records: Sequence[Record],
    run: str,
    now_ms: int,
) -> NoteChanges:
    """Return the row-to-listing records and undo steps to store for planned import changes.

    They are stored with `records`, the signed ledger entries that were made from the drafts in
    `plans`, in order. Undo steps are recorded only if the import ID `run` is set.
    """
    lots = (record for record in records if record.entry.body.type in PLACED_TYPES)
    rows: dict[RowKey, ListedRow | None] = {}
    steps: list[ImportStep] = []
    for row_key, plan, _ in plans:
        row, opened = plan.row, b""
        if row is not None and not row.lot:
            record = next(lots)
            opened = record.entry.id
            until_ms = min(cell_until(record)[1], UNTIL_MAX)
            row = msgspec.structs.replace(row, lot=opened, until_ms=until_ms)
        rows[row_key] = row
        if run:
            steps.append(ImportStep(*row_key, opened, plan.before, plan.left, plan.after, now_ms))
    return NoteChanges(rows=rows, ended_ms=now_ms, run=run, steps=steps)


def taken_over(
    moved: ListedRows, source: str, book: TrackedRows, run: str, now_ms: int
) -> NoteChanges:
    """Return the database changes that reassign imported rows to the file `source`.

    `moved` holds the rows that it takes over from earlier files.
    """
    rows: dict[RowKey, ListedRow | None] = dict.fromkeys(moved)
    steps: list[ImportStep] = []
    for (earlier, key), row in moved.items():
        steps.append(ImportStep(earlier, key, before=row, after=0, at_ms=now_ms))
        if book.rows[source, key] is row:
            steps.append(ImportStep(source, key, at_ms=now_ms))
            rows[source, key] = row
    return NoteChanges(rows=rows, run=run, steps=steps if run else ())


def held_key(key: str, row: Json, held: Collection[str]) -> str | None:
    """Return the key in `held` under which a sold-out row was imported earlier, or None.

    Row keys include the unit, but an amount that went from "20 kg" to "0" no longer has one. So the
    key is also tried with every unit, keeping any "#2" suffix of a repeated name.
    """
    from passby.node.features.imports.readers.api_payloads import keys_of

    suffix = key.removeprefix(keys_of([row])[0])
    unit_keys = (keys_of([{**row, "unit": unit.value}])[0] + suffix for unit in Unit)
    return next((candidate for candidate in (key, *unit_keys) if candidate in held), None)


# Lookup of the user's own listings by content, for rows that have no tracking record.
#
# Records are missing after a restore from the recovery phrase alone, and for a file written by
# `passby listing export`.

_NOT_DIGESTED: Final = ("category", "cell", "pictures", "replaces", "first")
"""Payload fields that are excluded from the digest of a listing's content.

A row may omit the category and the cell, whose defaults can change over time. Few rows name photos.
"""
_LOCATION_FIELDS: Final = frozenset({"cell", "lat", "lon"})


class SameLots:
    """An index that finds the user's open listings that have the same content as a row.

    Args:
        chains: the chain store. Each entry is read from it only once, by `read_on`.
    """

    def __init__(self, chains: Chains) -> None:
        self._chains = chains
        self._lots: dict[bytes, list[bytes]] = {}
        """Maps a content digest to the IDs of the listings that have that content."""
        self._read_to: dict[bytes, int] = {}
        self._digest_by_payload: dict[bytes | None, bytes] = {}
        """The digests that `find` computed, for `follow` to reuse once the rows are published."""

    def find(self, row: Json, draft: Draft, now_ms: int) -> Iterator[Record]:
        """Yield the user's open listings that match a row, whatever their remaining quantity.

        Args:
            row: the listing in the JSON format of the local API.
            draft: the entry that would publish the row.
            now_ms: the current time, in Unix milliseconds.
        """
        wanted = _decode_draft(draft)
        if len(self._digest_by_payload) >= API_LOTS_MAX:
            self._digest_by_payload.clear()
        digest = self._digest_by_payload[draft.payload] = _digest(wanted)
        for lot in self._lots.get(digest, ()):
            record = self._chains.reader.record(lot)
            payload = said_in(record)
            if (
                record is not None
                and payload is not None
                and (not row.get("category") or payload.category == wanted.category)
                and (not row.keys() & _LOCATION_FIELDS or _cells_overlap(payload.cell, wanted.cell))
                and is_open(self._chains, record, now_ms)
            ):
                yield record

    def follow(self, records: Sequence[Record], now_ms: int) -> None:
        """Index consecutive entries that were just appended, so that `read_on` can skip them."""
        known, self._digest_by_payload = self._digest_by_payload, {}
        for record in records:
            entry = record.entry
            if entry.seq != self._read_to.get(entry.author, 0) + 1:
                return
            self._read_to[entry.author] = entry.seq
            if record.payload is not None and record.payload in known:
                digests: Iterable[tuple[bytes, bytes]] = [(known[record.payload], entry.id)]
            else:
                digests = _listing_digests([record], now_ms)
            for digest, lot in digests:
                self._lots.setdefault(digest, []).append(lot)

    async def read_on(self, listers: Collection[bytes], now_ms: int) -> None:
        """Index the listings that the devices `listers` have published since the last call.

        Expired listings are skipped, because a shop republishes its whole stock every month.
        """
        for lister in listers:
            head, read_to = self._chains.head_seq(lister), self._read_to.get(lister, 0)
            digests: list[tuple[bytes, bytes]] = []
            before_seq = head + 1
            while before_seq - 1 > read_to:
                limit = min(LOAD_SLICE, before_seq - 1 - read_to)
                records = self._chains.reader.log(lister, before_seq, limit)
                if not records:
                    break
                before_seq = records[-1].entry.seq
                digests += await collect_when_idle(_listing_digests(records, now_ms))
            self._read_to[lister] = head
            for digest, lot in reversed(digests):
                self._lots.setdefault(digest, []).append(lot)


def is_open(chains: Chains, record: Record, now_ms: int) -> bool:
    """Return whether a listing is still active: not expired, closed, withdrawn or sold out.

    An offer whose stock is all reserved or paused still counts as active.
    """
    entry = record.entry
    if cell_until(record)[1] < now_ms:
        return False
    if entry.body.type == EntryType.REQUEST:
        return not chains.reader.noted(EntryType.WITHDRAW, entry.id, entry.author)
    stock = chains.reader.lot(entry.id)
    if stock is None or stock.closed:
        return False
    return bool(stock.remaining or stock.reserved or paused_amount(chains, entry.author, stock))


def says_same(record: Record, draft: Draft, row: Json | None = None) -> bool:
    """Return whether a published listing has the same content as an unsigned listing entry.

    Locations are compared only if the imported `row` specifies one, and photos only if `draft` has
    any.
    """
    payload, wanted = said_in(record), _decode_draft(draft)
    if (
        payload is None
        or payload.category != wanted.category
        or _digest(payload) != _digest(wanted)
    ):
        return False
    if row and row.keys() & _LOCATION_FIELDS and not _cells_overlap(payload.cell, wanted.cell):
        return False
    photos = wanted.pictures if isinstance(wanted, Offer) else ()
    return not photos or (isinstance(payload, Offer) and payload.pictures == photos)


def _listing_digests(records: Iterable[Record], now_ms: int) -> Iterator[tuple[bytes, bytes]]:
    for record in records:
        payload = said_in(record) if record.entry.body.type in PLACED_TYPES else None
        if payload is not None and cell_until(record)[1] >= now_ms:
            yield _digest(payload), record.entry.id


def _decode_draft(draft: Draft) -> Offer | Request:
    assert draft.payload is not None
    if draft.type == EntryType.OFFER:
        return decode_payload(draft.payload, Offer)
    return decode_payload(draft.payload, Request)


def _digest(payload: Offer | Request) -> bytes:
    """Return a digest of a listing's content, at the precision that an exported table has."""
    fields: dict[str, Any] = msgspec.to_builtins(payload, builtin_types=(bytes,))
    for name in _NOT_DIGESTED:
        fields.pop(name, None)
    fields["price"] = _reduced(payload.price)
    for name in ("best_before_ms", "needed_until_ms", "trusted_until_ms"):
        if name in fields:
            fields[name] //= 1000
    if payload.window is not None:
        fields["window"] = [payload.window.from_ms // 1000, payload.window.until_ms // 1000]
    encoded = msgspec.msgpack.encode([type(payload).__name__, sorted(fields.items())])
    return hashlib.blake2b(encoded, digest_size=16).digest()


def _reduced(price: Price) -> tuple[Any, ...]:
    """Return a price in lowest terms, so that 60 cents for two equals 30 cents for one."""
    if price.knots:
        return price.per_amount, price.currency, *price.knots
    divisor = gcd(price.minor, price.per_amount)
    return price.minor // divisor, price.per_amount // divisor, price.currency


def _cells_overlap(first: int, second: int) -> bool:
    """Return whether one H3 cell contains the other, since a location's precision may change."""
    coarser = min(resolution_of(first), resolution_of(second))
    return parent_at(first, coarser) == parent_at(second, coarser)
