"""Synchronisation of listings with files: each row is published once and then kept up to date.

Each row has a key: its GTIN, or else its name, brand and unit. For each source file and key, the
ledger's database stores a tracking record with the listing's ID, a digest of the row's content and
the row's amount. The next import compares each row with its record:

    unchanged              nothing happens, even if some stock has been sold since
    different amount       the listing's remaining amount is updated
    other changes          the old listing is closed and replaced by a new one
    amount 0               the listing is closed
    removed from the file  the listing is closed, if the whole file is being synchronised

A listing that the user has closed manually stays closed until its row changes.

A new file is often the next version of an earlier one, saved under a different date. A file
therefore replaces ("follows") an earlier file if they share more than half the row keys of the
smaller one. It takes over the earlier file's records, and its rows are then compared as above.

Only files in the watched folder are tracked side by side, for as long as they exist. Rows in two
such files that differ at most in their amount share one listing. The row that changed last
determines the amount, and the listing is closed once neither file has the row.

A row without a tracking record is linked to an existing listing of the user's if that has the same
content, or if the row was exported from it.

Tracking records are written in the same transaction as the entries that they describe. A crash at
any point leaves both or neither, and importing the file again publishes the remaining rows.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Collection, Container, Mapping, Sequence
from dataclasses import replace
from itertools import starmap
from pathlib import Path
from typing import Final, NamedTuple, TypeVar

import msgspec

from passby.ledger.entry_drafts import Change, Draft
from passby.ledger.open_lots import cell_until, said_in
from passby.ledger.store_types import UNTIL_MAX
from passby.ledger.write_batch import ListedRow, NoteChanges, RowKey
from passby.node.api.listing_types import PublishResult
from passby.node.features.imports.limits import STOCK_ROWS_MAX
from passby.node.features.imports.name_prefetch import NamePrefetcher
from passby.node.features.imports.row_tracking import (
    ListedRows,
    RowPlan,
    SameLots,
    TrackedRows,
    held_key,
    is_open,
    says_same,
    taken_over,
    tracking_changes,
)
from passby.node.features.imports.title_category import title_category
from passby.node.home.backup import ListedFile
from passby.node.idle_scheduling import collect_when_idle
from passby.node.market.limits import API_LOTS_MAX
from passby.node.market.listing import draft_of, read_listed
from passby.node.market.listing_edit_entries import (
    Lister,
    Successors,
    paused_amount,
    replacing,
    taken_off,
)
from passby.node.parsing.json_value import Json
from passby.protocol.entry import HASH_BYTES, Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import PAYLOAD_MAX
from passby.protocol.payloads import Offer, decode_payload, encode_payload

_NOT_COMPARED: Final = frozenset({"until_ms", "amount", "exported"})
"""Fields that are excluded from a row's content digest, except for the amount of a request.

They can differ although the row still describes the same listing. For example, an expiry of "in 5
weeks" depends on the time of the import.
"""

REPLACED_LOOKED_MAX: Final = 8
"""Maximum number of successive versions of an offer that are checked for reserved stock.

Enough for a price that changes daily and a buyer who collects within a week.
"""
_ZERO_AMOUNT: Final[Json] = {"amount": 0}
_NO_ROW: Final = ListedRow(b"", "", 0, 0)
_T = TypeVar("_T")


class FileComparison(NamedTuple):
    """How a file relates to earlier imports, determined before any of its rows is published.

    Args:
        follows: the earlier files that this file replaces, and whose rows it takes over.
        missing: the names of open listings whose rows were in the previous version of the file but
            have been removed.
    """

    follows: list[str]
    missing: list[str]


class _Resumable(NamedTuple):
    """The tracking records as a call of `StockFiles.sync` left them, for the next batch of rows.

    They are valid while this device's chain ends at `head_seq` and none of them has expired.
    """

    book: TrackedRows
    head_seq: int


class StockFiles:
    """Keeps the user's listings in sync with the rows of imported files.

    Args:
        path: the file in which older versions of passby stored the tracking records. Its records
            are migrated to the database, and the file is then deleted.
        participant: the local participant, which publishes the listings.
        prefetcher: classifies the names of rows in advance, while its `run` method is active.
    """

    def __init__(
        self, path: Path | None, participant: Lister, prefetcher: NamePrefetcher | None = None
    ) -> None:
        self._file = ListedFile(path)
        self._node = participant
        self._successors = Successors(participant.chains)
        self._content_index = SameLots(participant.chains)
        self._resumable: _Resumable | None = None
        self._prefetcher = prefetcher or NamePrefetcher(participant.market.meanings)
        self.watched: frozenset[str] = frozenset()
        """Paths of the files in the watched folder. No other file can take over their rows."""

    async def sync(
        self,
        source: str,
        rows: Sequence[tuple[str, Json]],
        *,
        whole: bool = False,
        still: Sequence[str] = (),
        follows: Sequence[str] = (),
        run: str = "",
        is_dry: bool = False,
    ) -> list[PublishResult]:
        """Create, update or close listings to match rows of a file, and return a result per row.

        A result has either an `error`, or the listing's `id` and the action that was `done`:
        "listed", "same", "amount", "replaced", "gone" or "kept". "kept" means that the row is gone
        but another watched file still has it. `ended` is set if the listing of a "gone" row was
        closed. `off` is set if an unchanged row's listing was closed manually or is sold out. With
        `whole`, the results for removed rows follow those for `rows`.

        Args:
            source: the name of the file.
            rows: pairs of a row key and a listing in the JSON format of the local API. A listing
                with the amount 0 needs no other fields.
            whole: whether `rows` is the complete file. If so, the listings of its other tracked
                rows are closed.
            still: the keys of rows whose listings stay open even though they are not in `rows`.
            follows: the earlier files whose rows this file takes over, as returned by `begin`.
            run: the ID of the import, for undoing it. With "", no undo steps are recorded.
            is_dry: report the results without changing anything.

        Raises:
            RefusedError: too many rows would be tracked, or another of the user's devices already
                offers one of the rows.
        """
        chains = self._node.chains
        async with chains.moving_stock:
            book, head_seq = await self._resume()
            moved = await self._in_thread(lambda: book.move(follows, source)) if follows else {}
            self._check_capacity(book.rows, source, [key for key, _ in rows])
            if len(self._node.market.own_devices()) > 1:
                tracked = (book.rows.get((source, key)) for key, _ in rows)
                records = (chains.reader.record(row.lot) for row in tracked if row is not None)
                await collect_when_idle(map(self._check_device, records))
            if moved and not is_dry:
                now_ms = self._node.clock()
                await chains.call(
                    lambda store: store.note(taken_over(moved, source, book, run, now_ms))
                )
            results: list[PublishResult] = []
            self._prefetcher.add(row.get("name") for _, row in rows[API_LOTS_MAX:])

            async def sync_in_batches(all_rows: Sequence[tuple[str, Json]]) -> None:
                nonlocal head_seq
                for start in range(0, len(all_rows), API_LOTS_MAX):
                    batch = all_rows[start : start + API_LOTS_MAX]
                    batch_results, appended = await self._sync_rows(
                        source, batch, book, run, is_dry=is_dry
                    )
                    results.extend(batch_results)
                    head_seq += appended

            await sync_in_batches(rows)
            if whole:
                missing = sorted(book.keys(source) - {key for key, _ in rows} - set(still))
                await sync_in_batches([(key, _ZERO_AMOUNT) for key in missing])
            elif not is_dry:
                self._resumable = _Resumable(book, head_seq)
            return results

    async def _resume(self) -> _Resumable:
        """Return the current tracking records, without reading them again if they are unchanged.

        Reading them for each batch would make an import take quadratic time.
        """
        kept, self._resumable = self._resumable, None
        chains = self._node.chains
        head_seq = chains.head_seq(chains.author)
        if kept and kept.head_seq == head_seq and kept.book.first_expiry_ms >= self._node.clock():
            return kept
        rows = await self.rows()
        return _Resumable(await self._in_thread(lambda: TrackedRows(rows)), head_seq)

    async def _in_thread(self, work: Callable[[], _T]) -> _T:
        """Run `work` off the event loop, unless the ledger is simulated and has no threads."""
        return await self._node.chains.read(lambda _: work())

    async def follow(self, listed: Mapping[bytes, bytes]) -> None:
        """Relink imported rows to the replacement listings that this device has published.

        Args:
            listed: maps the ID of each old listing to the ID of its replacement.
        """
        async with self._node.chains.moving_stock:
            rows = {
                row_key: self._moved(row, listed[row.lot])
                for row_key, row in (await self.rows()).items()
                if row.lot in listed
            }
            if rows:
                await self._node.chains.call(lambda store: store.note(NoteChanges(rows=rows)))

    async def begin(self, source: str, keys: Sequence[str]) -> FileComparison:
        """Compare a file with earlier imports, without changing any listing.

        Returns the earlier files that it replaces, and the open listings whose rows have been
        removed from it.

        Args:
            source: the name of the file.
            keys: the keys of all its rows.

        Raises:
            RefusedError: the file would take the number of tracked rows above `STOCK_ROWS_MAX`.
        """
        async with self._node.chains.moving_stock:
            rows = await self.rows()

            def compare() -> tuple[list[str], list[bytes]]:
                book = TrackedRows(rows)
                follows = book.followed(source, keys, self.watched)
                book.move(follows, source)
                self._check_capacity(book.rows, source, keys)
                return follows, [
                    book.rows[source, key].lot for key in book.keys(source) - set(keys)
                ]

            follows, missing = await self._in_thread(compare)
            payloads = await collect_when_idle(
                said_in(record) if record is not None and self._is_open(record) else None
                for record in map(self._node.chains.reader.record, missing)
            )
            return FileComparison(
                follows, sorted(payload.name for payload in payloads if payload is not None)
            )

    async def known(self, keys: Collection[str]) -> tuple[bool, int]:
        """Return whether most rows were imported before, and how many more can be tracked."""
        async with self._node.chains.moving_stock:
            rows = await self.rows()
        tracked_keys = {key for _, key in rows}.intersection(keys)
        return 2 * len(tracked_keys) > len(keys), STOCK_ROWS_MAX - len(rows)

    def _check_capacity(self, tracked: ListedRows, source: str, keys: Sequence[str]) -> None:
        count = len(tracked) + len({key for key in keys if (source, key) not in tracked})
        if count > STOCK_ROWS_MAX:
            raise RefusedError(
                _(
                    "At most {stock_rows_max:,} imported rows can be tracked for updates."
                    " This import would bring the total to {count:,}.",
                    stock_rows_max=STOCK_ROWS_MAX,
                    count=count,
                ),
                "Use `passby listing import --again` to list the rest without tracking them.",
            )

    async def rows(self) -> ListedRows:
        """Return the records that link imported rows to their listings, except expired listings.

        Each record refers to the latest version of its listing. The caller must hold the lock
        `Chains.moving_stock`.
        """
        chains = self._node.chains
        self._resumable = None  # the caller may go on to change the stored records
        if legacy_rows := self._file.read():
            migrated = {row_key: self._moved(row, row.lot) for row_key, row in legacy_rows.items()}
            # A crash before the file is removed is safe, because no row is published until then.
            await chains.call(lambda store: store.note(NoteChanges(rows=migrated)))
        self._file.remove()
        tracked = await chains.read(lambda reader: reader.listed_rows())
        await self._successors.catch_up()
        replaced = self._successors.replaced()

        def update(row_key: RowKey) -> None:
            if (successor := self._successors.of(tracked[row_key].lot)) is not None:
                tracked[row_key] = self._moved(tracked[row_key], successor)

        # The user may have edited a listing since, or it may have been published again.
        if outdated := [row_key for row_key, row in tracked.items() if row.lot in replaced]:
            await collect_when_idle(map(update, outdated))
        now_ms = self._node.clock()
        return {row_key: row for row_key, row in tracked.items() if row.until_ms >= now_ms}

    def _moved(self, row: ListedRow, lot: bytes) -> ListedRow:
        """Return a copy of an imported row's record with the ID and expiry of the listing `lot`."""
        record = self._node.chains.reader.record(lot)
        until_ms = row.until_ms if record is None else min(cell_until(record)[1], UNTIL_MAX)
        return msgspec.structs.replace(row, lot=lot, until_ms=until_ms)

    def _check_device(self, record: Record | None) -> None:
        """Raise `RefusedError` if another of the user's devices still offers this listing.

        Importing the row on this device too would duplicate the offer.
        """
        chains = self._node.chains
        if record is None or record.entry.author == chains.author:
            return
        stock = chains.reader.lot(record.entry.id)
        is_own = record.entry.author in self._node.market.own_devices()
        if is_own and stock is not None and not stock.closed and stock.remaining:
            device = record.entry.author.hex()[:12]
            raise RefusedError(
                _("This is already listed by your other device {device}.", device=device),
                _(
                    "Import the file on that device. If the device is lost, run `passby"
                    " device take-over {device}`.",
                    device=device,
                ),
            )

    # --- One batch of rows, in one transaction ---

    async def _sync_rows(
        self,
        source: str,
        rows: Sequence[tuple[str, Json]],
        book: TrackedRows,
        run: str,
        *,
        is_dry: bool,
    ) -> tuple[list[PublishResult], int]:
        """Sync one batch of rows, and return their results and the number of entries appended."""
        has_sold_out = any(row.get("amount") == 0 for _, row in rows)
        closable_keys = book.keys(source) if has_sold_out else set()
        closable_keys -= {key for key, row in rows if row.get("amount")}
        tracked_lots = [book.rows.get((source, key), _NO_ROW).lot for key, _ in rows]
        active_lots = {lot for lot in tracked_lots if self._is_active(lot)}
        if not active_lots.issuperset(tracked_lots):
            await self._content_index.read_on(self._node.market.own_devices(), self._node.clock())
        plans: list[tuple[RowKey, RowPlan, PublishResult]] = []

        def plan_row(key: str, row: Json) -> PublishResult:
            row_key = (source, key)
            try:
                if row.get("amount") == 0:
                    row_key = (source, held_key(key, row, closable_keys) or key)
                    plan = self._ended(row_key, row, book)
                else:
                    plan = self._plan_update(row_key, row, book, active_lots)
            except UsageError as error:
                return {"error": {"message": error.message, "hint": error.hint}}
            lot = (plan.row or plan.before or _NO_ROW).lot or (plan.before or _NO_ROW).lot
            result: PublishResult = {"id": lot.hex(), "done": plan.done}
            if plan.done == "gone" and plan.drafts:
                result["ended"] = True
            if plan.done == "same" and lot not in active_lots and not self._is_active(lot):
                result["off"] = True
            if plan.row is not None and not row.get("category"):
                result["category"] = title_category(row["name"], self._node.market.meanings)
            if plan.drafts or book.rows.get(row_key) != plan.row:
                plans.append((row_key, plan, result))
                book.put(row_key, plan.row)
            return result

        names = [row.get("name") for _, row in rows]
        await self._prefetcher.wait_for(names)
        await self._in_thread(lambda: self._node.market.meanings.read_ahead(names))
        results = await collect_when_idle(starmap(plan_row, rows))
        if is_dry or not plans:
            return results, 0
        async with self._node.market.indexing_in_slices():
            return results, await self._write(plans, book, run)

    async def _write(
        self, plans: Sequence[tuple[RowKey, RowPlan, PublishResult]], book: TrackedRows, run: str
    ) -> int:
        """Write the ledger entries and row-to-listing records planned for imported rows.

        Adds the IDs of new listings to the rows' results, and returns the number of entries.
        """
        now_ms = self._node.clock()
        changes = NoteChanges()

        def note(records: Sequence[Record]) -> NoteChanges:
            nonlocal changes
            changes = tracking_changes(plans, records, run, now_ms)
            return changes

        records: Sequence[Record] = ()
        if drafts := [draft for _, plan, _ in plans for draft in plan.drafts]:
            records = await self._node.append_drafts(drafts, note)
        else:
            await self._node.chains.call(lambda store: store.note(note(())))
        seqs = {record.entry.id: record.entry.seq for record in records}
        self._content_index.follow(records, now_ms)
        self._successors.follow(records)
        for row_key, __, result in plans:
            row = changes.rows[row_key]
            book.put(row_key, row)
            if row is not None and row.lot in seqs:
                result |= {"id": row.lot.hex(), "seq": seqs[row.lot]}
        return len(records)

    def _ended(self, place: RowKey, row: Json, book: TrackedRows) -> RowPlan:
        """Plan to close the listing of a sold-out or removed row of an imported file.

        The listing stays open if another imported file shares it.
        """
        old = book.rows.get(place)
        if old is None and (record := self._exported_listing(row)) is not None:
            old = ListedRow(record.entry.id, "", 0, 0)
        if old is None:
            return RowPlan("gone", None)
        left = self.left(old.lot)
        if book.uses(old.lot) > 1:
            return RowPlan("kept", None, (), old, left, left)
        drafts = self.closing(old.lot)
        return RowPlan("gone", None, drafts, old, left, None if drafts else left)

    def _plan_update(
        self, row_key: RowKey, row: Json, book: TrackedRows, active_lots: Container[bytes]
    ) -> RowPlan:
        """Plan the changes that make a published listing match its row in the imported file.

        `active_lots` must contain the row's tracked listing if that is active.
        """
        draft, new = self._draft(row)
        tracked = book.rows.get(row_key)
        old = tracked if tracked and tracked.lot in active_lots else None
        if old is None:
            # The user may have closed the listing manually and then published it again.
            find_existing = self._find_existing if tracked is None else self._find_same_content
            old = find_existing(row_key, row, draft, new, book) or tracked
        closing: list[Draft] = []
        is_over = old is None or self._is_unusable(old)
        if old is None or old.digest != new.digest or is_over:
            same_content = (
                other_row for other_row in book.beside(row_key) if other_row.digest == new.digest
            )
            shared = next(
                (other_row for other_row in same_content if not self._is_unusable(other_row)), None
            )
            if shared is not None:
                if (
                    tracked is not None
                    and tracked.lot != shared.lot
                    and book.uses(tracked.lot) <= 1
                ):
                    closing = self.closing(tracked.lot)
                old, is_over = shared, False
        if old is None or is_over:
            return RowPlan("listed", new, [*closing, draft])
        left = self.left(old.lot)
        if old.digest != new.digest and not self._is_export(row, draft, old.lot):
            return self._plan_replacement(old, row, draft, new)
        updated, new_remaining = msgspec.structs.replace(old, amount=new.amount), left
        adjustments: list[Draft] = []
        stock = self._node.chains.reader.lot(old.lot)
        if old.amount != new.amount and stock is not None:
            if stock.closed:
                return RowPlan("listed", new, [*closing, draft])
            new_remaining = max(new.amount - self._reserved_total(old.lot), 0)
            if new_remaining != left:
                move = Change(stock.lot_seq, new_remaining)
                adjustments = [Draft(EntryType.ADJUST, (old.lot,), move=move)]
        if tracked is not None and closing:
            return RowPlan(
                "replaced", updated, [*closing, *adjustments], tracked, self.left(tracked.lot)
            )
        if adjustments:
            return RowPlan("amount", updated, adjustments, old, left, new_remaining)
        return RowPlan("same", updated, (), tracked, left, left)

    def _plan_replacement(self, old: ListedRow, row: Json, draft: Draft, new: ListedRow) -> RowPlan:
        """Plan to replace the listing of an imported row that changed, deducting reserved stock.

        If reservations cover the row's whole amount, the old listing is kept for now, with its
        available stock set to 0.
        """
        left, promised = self.left(old.lot), self._reserved_total(old.lot)
        if promised and promised >= new.amount:
            # Keep the old digest, so that the listing is replaced once some stock is free.
            drafts = self._zero_stock_drafts(old.lot)
            retained = msgspec.structs.replace(old, amount=new.amount)
            return RowPlan("amount" if drafts else "same", retained, drafts, old, left, 0)
        if promised:
            draft, _ = self._draft(row | {"amount": new.amount - promised})
        drafts = [*self.closing(old.lot), self._as_replacement(draft, old.lot)]
        return RowPlan("replaced", new, drafts, old, left)

    def _draft(self, row: Json) -> tuple[Draft, ListedRow]:
        """Return the unsigned ledger entry that would publish an imported row as a listing.

        Also returns the new record by which the row is tracked.
        """
        from passby.node.features.imports.readers.lot_draft import UNSAID_CATEGORY

        listed = read_listed(row, lambda title: title_category(title, self._node.market.meanings))
        draft = draft_of(
            listed, self._node.market.home, self._node.clock(), self._node.location_privacy.cell
        )
        content = {name: row[name] for name in sorted(row.keys() - _NOT_COMPARED)}
        # Stored digests use this category for rows without one, so they must still match.
        content.setdefault("category", UNSAID_CATEGORY)
        if listed.side == "request":
            content["amount"] = listed.amount
        encoded = json.dumps(content, sort_keys=True, ensure_ascii=False).encode()
        digest = hashlib.blake2b(encoded, digest_size=12).hexdigest()
        return draft, ListedRow(b"", digest, listed.amount, 0)

    def _find_existing(
        self, row_key: RowKey, row: Json, draft: Draft, new: ListedRow, book: TrackedRows
    ) -> ListedRow | None:
        """Return a record that links a newly imported row to an existing listing, or None.

        The listing is the one that the row was exported from, unless that is a closed offer.
        Otherwise it is an open listing with the same content.

        Raises:
            RefusedError: another of the user's devices still offers the listing.
        """
        if (record := self._exported_listing(row)) is not None:
            self._check_device(record)
            stock = self._node.chains.reader.lot(record.entry.id)
            if stock is None or not stock.closed:
                amount = new.amount if stock is None else stock.remaining + stock.reserved
                digest = new.digest if says_same(record, draft, row) else ""
                return ListedRow(record.entry.id, digest, amount, cell_until(record)[1])
        return self._find_same_content(row_key, row, draft, new, book)

    def _find_same_content(
        self, row_key: RowKey, row: Json, draft: Draft, new: ListedRow, book: TrackedRows
    ) -> ListedRow | None:
        """Return a record that links an imported row to an open listing with the same content.

        Only listings that no other row is linked to are considered. Returns None if there is none.

        Raises:
            RefusedError: another of the user's devices still offers such a listing.
        """
        node, now_ms = self._node, self._node.clock()
        for record in self._content_index.find(row, draft, now_ms):
            other_amounts = [
                other_row.amount
                for other_row in book.beside(row_key)
                if other_row.lot == record.entry.id
            ]
            # Skip a listing that other rows use, unless they are the same row in other files.
            if book.uses(record.entry.id) == len(other_amounts):
                self._check_device(record)
                if record.entry.author == node.chains.author:
                    until_ms = cell_until(record)[1]
                    # Keep the other file's amount, so that a new amount is seen as a change.
                    amount = (
                        new.amount
                        if new.amount in other_amounts or not other_amounts
                        else other_amounts[0]
                    )
                    return ListedRow(record.entry.id, new.digest, amount, until_ms)
        return None

    def _is_export(self, row: Json, draft: Draft, lot: bytes) -> bool:
        """Return whether a row is an unmodified export of the listing `lot`.

        Such a row can have a different digest from the row that originally published the listing.
        """
        record = self._exported_listing(row)
        return record is not None and record.entry.id == lot and says_same(record, draft, row)

    def _exported_listing(self, row: Json) -> Record | None:
        """Return the latest version of the user's listing that a row was exported from, or None."""
        try:
            exported_id = bytes.fromhex(row.get("exported") or "")
        except (TypeError, ValueError):
            return None
        if len(exported_id) != HASH_BYTES:
            return None
        record = self._node.chains.reader.record(self._successors.of(exported_id) or exported_id)
        is_own = record is not None and record.entry.author in self._node.market.own_devices()
        return record if is_own and said_in(record) is not None else None

    # --- Listings ---

    def left(self, lot: bytes) -> int:
        """Return the available (unreserved) quantity of an offer, or 0 for a request."""
        stock = self._node.chains.reader.lot(lot)
        return 0 if stock is None else stock.remaining

    def _reserved_total(self, lot: bytes) -> int:
        """Return the total reserved quantity of an offer and of its earlier versions.

        Checks at most `REPLACED_LOOKED_MAX` versions, and stops at one that has a different unit.
        """
        reader, promised, unit = self._node.chains.reader, 0, None
        for __ in range(REPLACED_LOOKED_MAX):
            stock, payload = reader.lot(lot), said_in(reader.record(lot))
            if stock is None or payload is None or payload.unit != (unit or payload.unit):
                break
            promised += stock.reserved
            if not payload.replaces:
                break
            lot, unit = payload.replaces, payload.unit
        return promised

    def _zero_stock_drafts(self, lot: bytes) -> list[Draft]:
        """Return unsigned ledger entries that set an offer's stock to 0 without closing it."""
        stock = self._node.chains.reader.lot(lot)
        if stock is None or stock.closed or not stock.remaining:
            return []
        return [Draft(EntryType.ADJUST, (lot,), move=Change(stock.lot_seq, 0))]

    def closing(self, lot: bytes) -> list[Draft]:
        """Return the unsigned ledger entries that close a listing. Reservations remain valid.

        Returns an empty list if the listing has nothing left to close or belongs to another device.
        """
        chains = self._node.chains
        record, stock = chains.reader.record(lot), chains.reader.lot(lot)
        if record is None or record.entry.author != chains.author:
            return []
        if stock is None:
            is_over = bool(chains.reader.noted(EntryType.WITHDRAW, lot, chains.author))
        else:
            is_over = stock.closed or not (
                stock.remaining or paused_amount(chains, chains.author, stock)
            )
        return [] if is_over else taken_off(record.entry, stock, is_asked=False)

    def _as_replacement(self, draft: Draft, lot: bytes) -> Draft:
        """Mark an unsigned listing entry as replacing `lot`, unless that makes it too large."""
        record = self._node.chains.reader.record(lot)
        if record is None:
            return draft
        replacement, old_payload = replacing(draft, record), said_in(record)
        if (
            isinstance(old_payload, Offer)
            and old_payload.pictures
            and replacement.payload is not None
        ):
            # If the file names no photos, keep those that the user added to the old listing.
            payload = decode_payload(replacement.payload, Offer)
            payload = msgspec.structs.replace(
                payload, pictures=payload.pictures or old_payload.pictures
            )
            replacement = replace(replacement, payload=encode_payload(payload))
        return replacement if len(replacement.payload or b"") <= PAYLOAD_MAX else draft

    def _is_open(self, record: Record) -> bool:
        return is_open(self._node.chains, record, self._node.clock())

    def _is_active(self, lot: bytes) -> bool:
        """Return whether the listing with this ID is active, even if fully reserved or paused."""
        record = self._node.chains.reader.record(lot) if lot else None
        return record is not None and self._is_open(record)

    def _is_unusable(self, row: ListedRow) -> bool:
        """Return whether an imported row's listing is unknown, expired or from another device."""
        record = self._node.chains.reader.record(row.lot)
        if record is None or record.entry.author != self._node.chains.author:
            return True
        return cell_until(record)[1] < self._node.clock()

    # Deprecated alias.
    take = sync
