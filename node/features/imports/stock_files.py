"""Lots that follow a file: each row is listed once, and its lot is kept in step with it.

A row has a key: its GTIN, or its name with brand and unit. For each key the ledger's database
notes, source by source, which lot it became, a digest of what the row said, and the amount it gave.
At the next reading a row is compared with that:

    says the same                  nothing, whatever was sold of it since
    gives another amount           the lot's remaining amount is set
    says something else            the old lot is closed, and a new one is listed in its place
    gives the amount 0             the lot is closed
    is not in the file any more    the lot is closed

A lot that the person has withdrawn by hand stays withdrawn until its row changes.

A new file is mostly the next of an old one, under the name of another day. So it follows another
file if it shares more than half of the rows of the smaller of the two, by their keys: it takes over
what is noted of that file, and from then on each row is compared as above. Only files of the
watched folder are kept side by side, as long as they are there. What two of them have alike,
amounts aside, is one lot: the row that changed last says how much there is, and the lot is closed
once neither has it. A row of which nothing is noted goes on with an own lot that says the same, or
that it was exported from.

What is noted is written in the transaction of the entries that it is about, and only there: a crash
at any point leaves both or neither, and the same file again lists the rest.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from itertools import starmap
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from passby.ledger.entry_drafts import Change, Draft
from passby.ledger.lot_views import cell_until, said_in
from passby.ledger.store_types import UNTIL_MAX
from passby.ledger.write_batch import ListedRow, NoteChanges, RowKey
from passby.node.features.imports.limits import STOCK_ROWS_MAX
from passby.node.features.imports.readers.lot_draft import UNSAID_CATEGORY
from passby.node.features.imports.row_tracking import (
    ListedRows,
    RowBook,
    RowPlan,
    SameLots,
    held_key,
    is_open,
    noted,
    says_same,
    taken_over,
)
from passby.node.home.backup import ListedFile
from passby.node.idle_scheduling import in_pieces
from passby.node.market.limits import API_LOTS_MAX
from passby.node.market.listing import draft_of, read_listed
from passby.node.market.offer_entries import Lister, Successors, put_by, replacing, taken_off
from passby.node.parsing.json_value import Json
from passby.protocol.entry import HASH_BYTES, Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import PAYLOAD_MAX
from passby.protocol.payloads import Offer, decode_payload, encode_payload

_NOT_COMPARED: Final = frozenset({"until_ms", "amount", "exported"})
"""Fields that may differ though the row says the same: "in 5 weeks" counts from the reading."""

REPLACED_LOOKED_MAX: Final = 8
"""Offers that were replaced one after the other and of which something may still be promised: a
price that changes each day, and a buyer who comes within the week."""
_NOTHING: Final[Json] = {"amount": 0}
_NO_ROW: Final = ListedRow(b"", "", 0, 0)


class Beginning(NamedTuple):
    """What a file goes on with.

    Args:
        follows: other files whose rows it takes over.
        missing: names of what is on offer, was in the file the last time, and is not any more.
    """

    follows: list[str]
    missing: list[str]


class StockFiles:
    """The rows of files, and the lots that they became.

    Args:
        path: where an older passby has remembered them: that is taken over, and the file removed.
        participant: who lists the rows.
    """

    def __init__(self, path: Path | None, participant: Lister) -> None:
        self._file = ListedFile(path)
        self._node = participant
        self._successors = Successors(participant.chains)
        self._same = SameLots(participant.chains)
        self.watched: frozenset[str] = frozenset()
        """The files of the watched folder, which no other file follows."""

    async def take(
        self,
        source: str,
        rows: Sequence[tuple[str, Json]],
        *,
        whole: bool = False,
        still: Sequence[str] = (),
        follows: Sequence[str] = (),
        run: str = "",
        is_dry: bool = False,
    ) -> list[Json]:
        """Bring the lots of `source` in step with its rows; return what became of each row.

        A result holds the lot's `id` and what was `done`: "listed", "same", "amount", "replaced",
        "gone", or "kept" where another watched file still has what is gone; or an `error`. `ended`
        is there if that took a lot off the market, and `off` if the lot of a row that says the same
        is not there: it was closed by hand, or all of it is sold. Then come those of rows that are
        missing.

        Args:
            source: names the file.
            rows: a key and a lot as the local API takes it; one of amount 0 needs nothing else.
            whole: these are all rows of the file: lots of missing rows are closed.
            still: keys that are not missing although they are not in `rows`.
            follows: the files whose rows this one takes over, as `begin` has told.
            run: names the import, so that it can be taken back.
            is_dry: only tell what would be done.
        """
        async with self._node.chains.moving_stock:
            book = RowBook(await self.rows())
            moved = book.move(follows, source)
            self._check_room(book.rows, source, [key for key, _ in rows])
            if len(self._node.market.own_devices()) > 1:
                for key, _ in rows:
                    if (row := book.rows.get((source, key))) is not None:
                        self._check_device(self._node.chains.reader.record(row.lot))
            if any(
                not self._is_on((book.rows.get((source, key)) or _NO_ROW).lot) for key, _ in rows
            ):
                await self._same.read_on(self._node.market.own_devices(), self._node.clock())
            if moved and not is_dry:
                changes = taken_over(moved, source, book, run, self._node.clock())
                await self._node.chains.call(lambda store: store.note(changes))
            results: list[Json] = []
            for at in range(0, len(rows), API_LOTS_MAX):
                some = rows[at : at + API_LOTS_MAX]
                results += await self._take(source, some, book, run, is_dry=is_dry)
            if whole:
                missing = sorted(book.keys(source) - {key for key, _ in rows} - set(still))
                for at in range(0, len(missing), API_LOTS_MAX):
                    gone = [(key, _NOTHING) for key in missing[at : at + API_LOTS_MAX]]
                    results += await self._take(source, gone, book, run, is_dry=is_dry)
            return results

    async def follow(self, listed: Mapping[bytes, bytes]) -> None:
        """Have rows go on with the lots that this device has listed in the place of others.

        Args:
            listed: old id -> new id.
        """
        async with self._node.chains.moving_stock:
            rows = {
                place: self._moved(row, listed[row.lot])
                for place, row in (await self.rows()).items()
                if row.lot in listed
            }
            if rows:
                await self._node.chains.call(lambda store: store.note(NoteChanges(rows=rows)))

    async def begin(self, source: str, keys: Sequence[str]) -> Beginning:
        """Look what a file goes on with, before any of its rows is listed.

        Args:
            source: names the file.
            keys: of all its rows.
        """
        async with self._node.chains.moving_stock:
            book = RowBook(await self.rows())
            follows = book.followed(source, keys, self.watched)
            book.move(follows, source)
            self._check_room(book.rows, source, keys)
            missing = [book.rows[source, key].lot for key in book.keys(source) - set(keys)]
            records = map(self._node.chains.reader.record, missing)
            said = [said_in(one) for one in records if one is not None and self._is_open(one)]
            return Beginning(follows, sorted(one.name for one in said if one is not None))

    async def known(self, keys: Collection[str]) -> tuple[bool, int]:
        """Return whether most of these rows were listed before, and for how many there is room."""
        async with self._node.chains.moving_stock:
            rows = await self.rows()
        same = {key for _, key in rows}.intersection(keys)
        return 2 * len(same) > len(keys), STOCK_ROWS_MAX - len(rows)

    def _check_room(self, kept: ListedRows, source: str, keys: Sequence[str]) -> None:
        count = len(kept.keys() | {(source, key) for key in keys})
        if count > STOCK_ROWS_MAX:
            raise RefusedError(
                _(
                    "Only {stock_rows_max:,} rows of files can be kept in step. With these it would"
                    " be {count:,}.",
                    stock_rows_max=STOCK_ROWS_MAX,
                    count=count,
                ),
                "List the rest with `passby import --again`, which remembers no rows.",
            )

    async def rows(self) -> ListedRows:
        """Return what is noted of all rows whose lots have not ended, each with its newest lot.

        The caller holds `Chains.moving_stock`.
        """
        chains = self._node.chains
        if former := self._file.read():
            taken = {place: self._moved(row, row.lot) for place, row in former.items()}
            # A crash before the file is removed is safe: no row is listed before that.
            await chains.call(lambda store: store.note(NoteChanges(rows=taken)))
        self._file.remove()
        found = await chains.read(lambda reader: reader.listed_rows())
        replaced = self._successors.replaced()
        for place, row in found.items():
            # Its person may have changed the lot since, or it came again.
            if row.lot in replaced and (after := self._successors.of(row.lot)) is not None:
                found[place] = self._moved(row, after)
        now_ms = self._node.clock()
        return {place: row for place, row in found.items() if row.until_ms >= now_ms}

    def _moved(self, row: ListedRow, lot: bytes) -> ListedRow:
        """Return a row that goes on with `lot`."""
        record = self._node.chains.reader.record(lot)
        until_ms = row.until_ms if record is None else min(cell_until(record)[1], UNTIL_MAX)
        return msgspec.structs.replace(row, lot=lot, until_ms=until_ms)

    def _check_device(self, record: Record | None) -> None:
        """Refuse a row that stands on offer by another device of this person: it would double."""
        chains = self._node.chains
        if record is None or record.entry.author == chains.author:
            return
        stock = chains.reader.lot(record.entry.id)
        is_own = record.entry.author in self._node.market.own_devices()
        if is_own and stock is not None and not stock.closed and stock.remaining:
            device = record.entry.author.hex()[:12]
            raise RefusedError(
                _("Your other device {device} has this on offer already.", device=device),
                _(
                    "Import it there. If that device is lost: `passby device take-over {device}`",
                    device=device,
                ),
            )

    # --- some rows, in one transaction -------------------------------------------------------

    async def _take(
        self,
        source: str,
        rows: Sequence[tuple[str, Json]],
        book: RowBook,
        run: str,
        *,
        is_dry: bool,
    ) -> list[Json]:
        ending = book.keys(source) - {key for key, row in rows if row.get("amount")}
        plans: list[tuple[RowKey, RowPlan, Json]] = []

        def look(key: str, row: Json) -> Json:
            place = (source, key)
            try:
                if row.get("amount") == 0:
                    place = (source, held_key(key, row, ending) or key)
                    plan = self._ended(place, row, book)
                else:
                    plan = self._planned(place, row, book)
            except UsageError as error:
                return {"error": {"message": error.message, "hint": error.hint}}
            lot = (plan.row or plan.before or _NO_ROW).lot or (plan.before or _NO_ROW).lot
            result: Json = {"id": lot.hex(), "done": plan.done}
            if plan.done == "gone" and plan.drafts:
                result["ended"] = True
            if plan.done == "same" and not self._is_on(lot):
                result["off"] = True
            if plan.row is not None and not row.get("category"):
                result["category"] = self._node.market.meanings.category(row["name"])
            if plan.drafts or book.rows.get(place) != plan.row:
                plans.append((place, plan, result))
                book.put(place, plan.row)
            return result

        names = [row.get("name") for _, row in rows]
        await self._node.chains.read(lambda _: self._node.market.meanings.read_ahead(names))
        results = await in_pieces(starmap(look, rows))
        if plans and not is_dry:
            await self._write(plans, book, run)
        return results

    async def _write(
        self, plans: Sequence[tuple[RowKey, RowPlan, Json]], book: RowBook, run: str
    ) -> None:
        """Write what is planned, and say in the results which lots were opened."""
        now_ms = self._node.clock()

        def note(records: Sequence[Record]) -> NoteChanges:
            return noted(plans, records, run, now_ms)

        records: Sequence[Record] = ()
        if drafts := [draft for _, plan, _ in plans for draft in plan.drafts]:
            records = await self._node.say(drafts, note)
        else:
            await self._node.chains.call(lambda store: store.note(note(())))
        seqs = {record.entry.id: record.entry.seq for record in records}
        rows = note(records).rows
        for place, __, result in plans:
            row = rows[place]
            book.put(place, row)
            if row is not None and row.lot in seqs:
                result |= {"id": row.lot.hex(), "seq": seqs[row.lot]}

    def _ended(self, place: RowKey, row: Json, book: RowBook) -> RowPlan:
        """Return what ends the lot of a row, unless another file has it."""
        old = book.rows.get(place)
        if old is None and (record := self._exported(row)) is not None:
            old = ListedRow(record.entry.id, "", 0, 0)
        if old is None:
            return RowPlan("gone", None)
        left = self.left(old.lot)
        if book.uses(old.lot) > 1:
            return RowPlan("kept", None, (), old, left, left)
        drafts = self.closing(old.lot)
        return RowPlan("gone", None, drafts, old, left, None if drafts else left)

    def _planned(self, place: RowKey, row: Json, book: RowBook) -> RowPlan:
        """Return what brings the market in step with a row."""
        draft, new = self._draft(row)
        held = book.rows.get(place)
        old = held if held and self._is_on(held.lot) else None
        if old is None:
            # What was closed by hand may be offered again by hand, as a lot of its own.
            known = self._known if held is None else self._alike
            old = known(place, row, draft, new, book) or held
        closing: list[Draft] = []
        is_over = old is None or self._is_over(old)
        if old is None or old.digest != new.digest or is_over:
            same = (one for one in book.beside(place) if one.digest == new.digest)
            shared = next((one for one in same if not self._is_over(one)), None)
            if shared is not None:
                if held is not None and held.lot != shared.lot and book.uses(held.lot) <= 1:
                    closing = self.closing(held.lot)
                old, is_over = shared, False
        if old is None or is_over:
            return RowPlan("listed", new, [*closing, draft])
        left = self.left(old.lot)
        if old.digest != new.digest and not self._is_export(row, draft, old.lot):
            return self._replaced(old, row, draft, new)
        now, wanted = msgspec.structs.replace(old, amount=new.amount), left
        moved: list[Draft] = []
        stock = self._node.chains.reader.lot(old.lot)
        if old.amount != new.amount and stock is not None:
            if stock.closed:
                return RowPlan("listed", new, [*closing, draft])
            wanted = max(new.amount - self._promised(old.lot), 0)
            if wanted != left:
                move = Change(stock.lot_seq, wanted)
                moved = [Draft(EntryType.ADJUST, (old.lot,), move=move)]
        if held is not None and closing:
            return RowPlan("replaced", now, [*closing, *moved], held, self.left(held.lot))
        if moved:
            return RowPlan("amount", now, moved, old, left, wanted)
        return RowPlan("same", now, (), held, left, left)

    def _replaced(self, old: ListedRow, row: Json, draft: Draft, new: ListedRow) -> RowPlan:
        """Return what lists a row anew that says something else, but for what is promised of it."""
        left, promised = self.left(old.lot), self._promised(old.lot)
        if promised and promised >= new.amount:
            # The row is compared with the old terms again once some of it is free.
            drafts = self._emptied(old.lot)
            kept = msgspec.structs.replace(old, amount=new.amount)
            return RowPlan("amount" if drafts else "same", kept, drafts, old, left, 0)
        if promised:
            draft, _ = self._draft(row | {"amount": new.amount - promised})
        drafts = [*self.closing(old.lot), self._replacing(draft, old.lot)]
        return RowPlan("replaced", new, drafts, old, left)

    def _draft(self, row: Json) -> tuple[Draft, ListedRow]:
        """Return the entry that would list a row, and what is noted of the row."""
        listed = read_listed(row, self._node.market.meanings.category)
        draft = draft_of(
            listed, self._node.market.home, self._node.clock(), self._node.location_privacy.cell
        )
        said = {name: row[name] for name in sorted(row.keys() - _NOT_COMPARED)}
        # What names none was once put in this category, and is still the same row.
        said.setdefault("category", UNSAID_CATEGORY)
        if listed.side == "request":
            said["amount"] = listed.amount
        plain = json.dumps(said, sort_keys=True, ensure_ascii=False).encode()
        digest = hashlib.blake2b(plain, digest_size=12).hexdigest()
        return draft, ListedRow(b"", digest, listed.amount, 0)

    def _known(
        self, place: RowKey, row: Json, draft: Draft, new: ListedRow, book: RowBook
    ) -> ListedRow | None:
        """Return the own lot with which a row goes on of which nothing is noted, if any."""
        if (record := self._exported(row)) is not None:
            self._check_device(record)
            stock = self._node.chains.reader.lot(record.entry.id)
            if stock is None or not stock.closed:
                amount = new.amount if stock is None else stock.remaining + stock.reserved
                digest = new.digest if says_same(record, draft, row) else ""
                return ListedRow(record.entry.id, digest, amount, cell_until(record)[1])
        return self._alike(place, row, draft, new, book)

    def _alike(
        self, place: RowKey, row: Json, draft: Draft, new: ListedRow, book: RowBook
    ) -> ListedRow | None:
        """Return an own open lot that says the same as a row, and is no other row's, if any."""
        node, now_ms = self._node, self._node.clock()
        for record in self._same.find(row, draft, now_ms):
            others = [one.amount for one in book.beside(place) if one.lot == record.entry.id]
            # One that other rows have is theirs, unless this is the same row in another file.
            if book.uses(record.entry.id) == len(others):
                self._check_device(record)
                if record.entry.author == node.chains.author:
                    until_ms = cell_until(record)[1]
                    # A file of this week may say another amount than that of last week.
                    amount = new.amount if new.amount in others or not others else others[0]
                    return ListedRow(record.entry.id, new.digest, amount, until_ms)
        return None

    def _is_export(self, row: Json, draft: Draft, lot: bytes) -> bool:
        """Tell whether a row says in the words of an export what another file has said of a lot."""
        record = self._exported(row)
        return record is not None and record.entry.id == lot and says_same(record, draft, row)

    def _exported(self, row: Json) -> Record | None:
        """Return the own lot from which `passby export` made a row, as it stands now."""
        try:
            first = bytes.fromhex(row.get("exported") or "")
        except (TypeError, ValueError):
            return None
        if len(first) != HASH_BYTES:
            return None
        record = self._node.chains.reader.record(self._successors.of(first) or first)
        is_own = record is not None and record.entry.author in self._node.market.own_devices()
        return record if is_own and said_in(record) is not None else None

    # --- lots ----------------------------------------------------------------------------------

    def left(self, lot: bytes) -> int:
        """Return how much of a lot is free; 0 of a request."""
        stock = self._node.chains.reader.lot(lot)
        return 0 if stock is None else stock.remaining

    def _promised(self, lot: bytes) -> int:
        """Return how much is set aside of an offer, and of those that it has replaced."""
        reader, promised, unit = self._node.chains.reader, 0, None
        for __ in range(REPLACED_LOOKED_MAX):
            stock, said = reader.lot(lot), said_in(reader.record(lot))
            if stock is None or said is None or said.unit != (unit or said.unit):
                break
            promised += stock.reserved
            if not said.replaces:
                break
            lot, unit = said.replaces, said.unit
        return promised

    def _emptied(self, lot: bytes) -> list[Draft]:
        """Return what leaves nothing free of an offer of which the rest is promised."""
        stock = self._node.chains.reader.lot(lot)
        if stock is None or stock.closed or not stock.remaining:
            return []
        return [Draft(EntryType.ADJUST, (lot,), move=Change(stock.lot_seq, 0))]

    def closing(self, lot: bytes) -> list[Draft]:
        """Return the entries that take a lot off the market; what is set aside of it stays so."""
        chains = self._node.chains
        record, stock = chains.reader.record(lot), chains.reader.lot(lot)
        if record is None or record.entry.author != chains.author:
            return []
        if stock is None:
            is_over = bool(chains.reader.noted(EntryType.WITHDRAW, lot, chains.author))
        else:
            is_over = stock.closed or not (stock.remaining or put_by(chains, chains.author, stock))
        return [] if is_over else taken_off(record.entry, stock, is_asked=False)

    def _replacing(self, draft: Draft, lot: bytes) -> Draft:
        """Return a draft as one that people see go on in the place of `lot`, if it has room."""
        record = self._node.chains.reader.record(lot)
        if record is None:
            return draft
        found, old = replacing(draft, record), said_in(record)
        if isinstance(old, Offer) and old.pictures and found.payload is not None:
            # Where a file names no photos, those that its person has added stay.
            said = decode_payload(found.payload, Offer)
            said = msgspec.structs.replace(said, pictures=said.pictures or old.pictures)
            found = replace(found, payload=encode_payload(said))
        return found if len(found.payload or b"") <= PAYLOAD_MAX else draft

    def _is_open(self, record: Record) -> bool:
        return is_open(self._node.chains, record, self._node.clock())

    def _is_on(self, lot: bytes) -> bool:
        """Tell whether a lot is on the market, or comes back to it by itself."""
        record = self._node.chains.reader.record(lot) if lot else None
        return record is not None and self._is_open(record)

    def _is_over(self, row: ListedRow) -> bool:
        """Tell whether a row's lot has ended, or belongs to another device."""
        record = self._node.chains.reader.record(row.lot)
        if record is None or record.entry.author != self._node.chains.author:
            return True
        return cell_until(record)[1] < self._node.clock()
