"""Undo for imports of listings, from the most recent import backwards.

Undoing an import closes the listings that it created and restores those that it changed or closed.
Goods that have been sold or reserved since the import stay sold or reserved.

The ledger records each step of an import (`ImportStep`) together with the entries that the step
wrote. This module reverts the steps, newest first. Each step is deleted in the transaction that
reverts it, so after a crash the same command resumes where it stopped.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import NamedTuple

import msgspec

from passby.ledger.entry_drafts import Change, Draft
from passby.ledger.lot_views import cell_until, said_in
from passby.ledger.store_types import UNTIL_MAX
from passby.ledger.write_batch import ImportStep, ListedRow, NoteChanges, RowKey
from passby.node.features.imports.row_tracking import RowBook
from passby.node.features.imports.stock_files import StockFiles
from passby.node.market.limits import API_LOTS_MAX
from passby.node.market.listing import draft_of, read_listed
from passby.node.market.offer_entries import Lister, Successors, as_told, listing_of, replacing
from passby.node.parsing.json_value import Json
from passby.protocol.entry import Record
from passby.protocol.entry_types import PLACED_TYPES, EntryType
from passby.protocol.errors import LocalError, RefusedError


class _Gone(NamedTuple):
    """The quantities of an offer that have been sold or are reserved (`promised`) for buyers."""

    sold: int = 0
    promised: int = 0


class _Undone(NamedTuple):
    """The changes that revert one step of an import.

    Args:
        number: the step's number in the ledger's import log.
        place: the source file and key of the row that the step concerned.
        row: the tracking record to restore for the row, or None to stop tracking it. If `drafts`
            publish a listing, the record is stored with the ID of that listing.
        drafts: the entries to append.
        done: the actions taken, each "closed", "listed" or "amount". Empty if there is nothing to
            do.
        kept: a report for the user on what cannot be reverted and why, or None.
    """

    number: int
    place: RowKey
    row: ListedRow | None
    drafts: list[Draft]
    done: Sequence[str]
    kept: Json | None


class ImportUndo:
    """Undoes imports of listings one at a time, starting with the most recent."""

    def __init__(self, stock: StockFiles, node: Lister) -> None:
        self._stock = stock
        self._node = node
        self._chains = node.chains
        self._successors = Successors(node.chains)

    async def take_back(self, run: str = "", *, is_dry: bool) -> Json:
        """Undo the most recent import and return a summary for the API response.

        The summary counts the listings that were `closed`, were `listed` again, or had their
        `amount` restored. `kept` lists those that could not be fully reverted, with the quantities
        `sold` and `promised` or another reason (`why`). `run`, `file` and `at_ms` identify the
        import. `file` is "" if the import did not track its rows.

        Args:
            run: the ID of the import to undo, or "" for the most recent one. Prevents a repeated
                request from undoing an earlier import too.
            is_dry: report the result without changing anything.

        Raises:
            RefusedError: there is no import to undo, or the most recent import is not `run`.
        """
        counts = {"closed": 0, "listed": 0, "amount": 0}
        kept: list[Json] = []
        async with self._chains.moving_stock:
            last, found = self._chains.reader.last_import()
            steps = list(found.items())[::-1]
            if not steps or run not in {"", last}:
                raise RefusedError(
                    "There is no import to take back.", "`passby close` ends a single offer."
                )
            book = RowBook(await self._stock.rows())
            for part in _parts(steps):
                some = [self._turned(*one, book) for one in part]
                if not is_dry:
                    await self._write(some)
                for each in some:
                    kept += [each.kept] if each.kept else []
                    for done in each.done:
                        counts[done] += 1
        first = next(step for step in found.values() if step.is_seen)
        told: Json = {"run": last, "file": first.source, "at_ms": first.at_ms}
        return {**counts, "kept": kept, "dry_run": is_dry, **told}

    async def _write(self, some: Sequence[_Undone]) -> None:
        def note(records: Sequence[Record]) -> NoteChanges:
            lots = (record for record in records if record.entry.body.type in PLACED_TYPES)
            rows: dict[RowKey, ListedRow | None] = {}
            for each in some:
                row = each.row
                if any(draft.type in PLACED_TYPES for draft in each.drafts):
                    record = next(lots)
                    until_ms = min(cell_until(record)[1], UNTIL_MAX)
                    if row is not None:
                        row = msgspec.structs.replace(row, lot=record.entry.id, until_ms=until_ms)
                if each.place[0]:
                    rows[each.place] = row
            return NoteChanges(rows=rows, undone=[each.number for each in some])

        if drafts := [draft for each in some for draft in each.drafts]:
            await self._node.say(drafts, note)
        else:
            await self._chains.call(lambda store: store.note(note(())))

    def _turned(self, number: int, step: ImportStep, book: RowBook) -> _Undone:
        place = (step.source, step.key)
        drafts: list[Draft] = []
        done: list[str] = []
        gone, why = _Gone(), ""
        newest = self._newest(step.opened)
        book.put(place, None)
        if newest is not None:
            if book.uses(newest.entry.id) and step.before is None:
                return _Undone(number, place, None, [], [], None)  # another file shares the listing
            gone = self._gone({step.opened, newest.entry.id})
            if cell_until(newest)[1] >= self._node.clock():
                drafts += self._stock.closing(newest.entry.id)
            done += ["closed"] if drafts else []
        before = step.before
        if before is not None and (old := self._chains.reader.record(before.lot)) is not None:
            try:
                again = self._restored(step, old, newest or old, sum(gone))
            except LocalError as error:
                again, why = [], error.message
            done += ["amount" if one.type == EntryType.ADJUST else "listed" for one in again]
            drafts += again
        book.put(place, before)
        shown = self._kept(newest, gone, why, before)
        return _Undone(number, place, before, drafts, done, shown)

    def _restored(self, step: ImportStep, old: Record, newest: Record, gone: int) -> list[Draft]:
        """Return the entry drafts that restore a listing which an import step changed or closed.

        Args:
            step: the step to revert.
            old: the listing as it was before the step.
            newest: the latest version of the listing that the step published, or `old` if there is
                none.
            gone: the quantity sold or reserved since the step, which is not offered again.

        Raises:
            RefusedError: the listing has been closed since the import.
        """
        stock = self._chains.reader.lot(old.entry.id)
        if step.after is not None:
            if step.after == step.left:
                return []
            now = self._newest(old.entry.id)
            stock = None if now is None else self._chains.reader.lot(now.entry.id)
            if stock is None or stock.closed:
                raise RefusedError("It has ended since.")
            wanted = max(stock.remaining + step.left - step.after, 0)
            if wanted == stock.remaining:
                return []
            return [Draft(EntryType.ADJUST, (stock.lot_id,), move=Change(stock.lot_seq, wanted))]
        if step.opened and self._is_closed(newest):
            raise RefusedError("It has ended since.")
        free = max(step.left - gone, 0)
        if stock is not None and not free:
            return []
        if stock is not None and not stock.closed:
            move = Change(stock.lot_seq, stock.remaining + free)
            return [Draft(EntryType.ADJUST, (stock.lot_id,), move=move)]
        said = read_listed(listing_of(old, free))
        draft = draft_of(said, self._node.market.home, self._node.clock(), as_told)
        return [replacing(draft, newest)]

    def _is_closed(self, lot: Record) -> bool:
        """Return whether an offer has been closed or a request has been withdrawn."""
        reader, entry = self._chains.reader, lot.entry
        if entry.body.type == EntryType.REQUEST:
            return bool(reader.noted(EntryType.WITHDRAW, entry.id, entry.author))
        stock = reader.lot(entry.id)
        return stock is None or stock.closed

    def _newest(self, lot: bytes) -> Record | None:
        return self._chains.reader.record(self._successors.of(lot) or lot) if lot else None

    def _gone(self, lots: Collection[bytes]) -> _Gone:
        """Return the total quantities sold and currently reserved of the offers with these IDs."""
        reader, sold, promised = self._chains.reader, 0, 0
        for stock in filter(None, map(reader.lot, lots)):
            promised += stock.reserved
            seq = stock.last_seq
            while seq > stock.lot_seq:
                record = reader.record_at(self._chains.author, seq)
                if record is None:
                    break
                _, seq, _, amount, _, _ = record.entry.body.stock
                sold += amount if record.entry.body.type == EntryType.HANDOVER else 0
        return _Gone(sold, promised)

    def _kept(
        self, newest: Record | None, gone: _Gone, why: str, before: ListedRow | None
    ) -> Json | None:
        if not why and not any(gone):
            return None
        record = newest or (self._chains.reader.record(before.lot) if before else None)
        said = said_in(record)
        return {
            "id": record.entry.id.hex() if record else None,
            "name": said.name if said else None,
            "unit": said.unit.value if said else None,
            "sold": gone.sold,
            "promised": gone.promised,
            "why": why,
        }


def _parts(steps: Iterable[tuple[int, ImportStep]]) -> Iterator[list[tuple[int, ImportStep]]]:
    """Split import steps into batches that can each be reverted in one transaction.

    No batch has two steps for the same row, because reverting the second depends on the entries
    written for the first. A batch has at most `API_LOTS_MAX` steps.
    """
    part: list[tuple[int, ImportStep]] = []
    rows: set[RowKey] = set()
    for number, step in steps:
        row = (step.source, step.key)
        if row in rows or len(part) == API_LOTS_MAX:
            yield part
            part, rows = [], set()
        part.append((number, step))
        rows.add(row)
    if part:
        yield part
