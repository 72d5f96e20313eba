"""Editing, pausing and relocating the user's offers and requests.

An offer's name, price and location are signed, so an edit is a new offer that `replaces` the old
one. It is appended atomically with the entry that takes the old offer off the market. Users see one
continuous offer under its original ID (the "first ID").

- Reserved stock stays on the old offer, at the old terms. If it is released, it moves to the newest
  version.
- A pending proposal can still be accepted at the old terms. Until then, the old offer stays open
  with no available stock.
- A pause sets the available quantity to 0, in an entry that records the quantity withheld.

All quantities are in the ledger, so no stock is ever offered twice. The private state lists the
offers that need attention, and `tidy` brings the ledger into line with it.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
import trio

from passby.geo.cells import cell_text, parent_at, resolution_of
from passby.ledger.entry_drafts import Change, Draft
from passby.ledger.open_lots import said_in
from passby.node import _wakeups
from passby.node._wakeups import subscriptions as _subscriptions
from passby.node.callbacks import Callbacks
from passby.node.home._state import transactions as _transactions
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.rollback_guard import RestoredError
from passby.node.idle_scheduling import collect_in_slices
from passby.node.market.limits import BOOKS_REST_S
from passby.node.market.listing import draft_of, read_listed
from passby.node.market.listing_edit_entries import (
    Lister,
    OwnOfferNotes,
    Successors,
    as_told,
    changed_listing,
    first_id,
    first_of,
    listed_twice,
    listing_of,
    newest_id,
    paused_amount,
    pausing,
    replacing,
    taken_off,
)
from passby.node.parsing import _order_size
from passby.node.parsing.compatibility import compatible_models
from passby.node.parsing.json_value import Json
from passby.node.storage import _intents
from passby.node.storage.trade_queries import pending_proposals
from passby.protocol.entry import Record
from passby.protocol.entry_types import PLACED_TYPES, EntryType
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.stock_accounting import LotStock
from passby.protocol.trade import Trade
from passby.protocol.units import Unit

PAUSE_CHECK_S: Final = 60
"""Seconds between attempts to update an offer that could not be updated."""
PAUSED_MAX: Final = 1000
"""Deprecated and unused."""
REPLACED_MAX: Final = 1000
"""Deprecated and unused."""

_OLD_AND_NEWEST: Final = 2
"""Number of stocks involved in accepting a proposal for an edited offer: the old and the newest."""
_LOCATION_FIELDS: Final = frozenset({"cell", "lat", "lon", "cell_res"})
_PAUSES_AT_ONCE: Final = 32
"""Number of offers paused or resumed in one append, which occupies the event loop for 10 ms."""
log = logging.getLogger(__name__)


class _PauseUpdate(NamedTuple):
    """The entry to append for a paused offer, if any, and whether its pause is then over."""

    draft: Draft | None = None
    is_over: bool = False


class _Edit(NamedTuple):
    """A replaced listing, and the (name, category) that the user has corrected with it, if any."""

    old: bytes
    has_trades: bool
    correction: tuple[str, str] | None


@contextmanager
def _skip_refused(lot: bytes) -> Iterator[None]:
    """Log and suppress an error that concerns only `lot`, so that it does not block the others."""
    try:
        yield
    except RestoredError:
        raise  # the chain is not writable yet
    except (RefusedError, UsageError) as error:
        log.warning("could not update listing %s: %s", lot.hex()[:12], error)


class OwnOffers:
    """Edits, pauses and relocates this device's offers and requests."""

    def __init__(
        self,
        path: Path | None,
        lister: Lister,
        *,
        _runner: _intents.Intents | None = None,
        _on_resumed: Callable[[], None] = lambda: None,
    ) -> None:
        self._intents = intents = _runner or _intents.Intents()
        self._edit = intents.follow_up("edit listing", PLACED_TYPES, self._finish_edit)
        self._resume = intents.action("resume offers", self._resume_all, "pauses")
        self._file = PrivateFile[OwnOfferNotes](path, OwnOfferNotes, OwnOfferNotes())
        self._node = lister
        self._on_resumed = _on_resumed
        self._chains = lister.chains
        self._successors = Successors(lister.chains)
        self.have_moved = False
        """Whether the start-up relocation of listings is done. Do not edit listings before then."""
        self._due = _wakeups.Wakeup()
        self.on_changed = Callbacks[Callable[[bytes, bytes], None]]()
        """Callbacks that receive the IDs of a replaced listing and of its replacement."""
        self._others: Callable[[], Collection[bytes]] = tuple
        self._may_have_duplicates = True
        self._withheld: dict[bytes, int] = {}
        """Maps a paused offer that has no stock left to withhold to its newest version's seq.

        `tidy` skips such an offer until its stock changes or its pause ends.
        """
        self._chains.on_records(self._on_records)

    def first(self, lot: bytes) -> bytes:
        """Return the original ID of a listing, from before any edits, by which users know it."""
        return first_id(self._chains, lot)

    def newest(self, lot: bytes) -> bytes:
        """Return the ID of the current version of a listing, or `lot` if it was not replaced."""
        own_successor = self._successors.of(lot)
        return own_successor or newest_id(self._chains, self._node.market, lot, self._successors)

    # --- Changes requested by the user -----------------------------------------------------

    async def change(self, lot: bytes, changes: Json) -> bytes:
        """Edit one of this device's listings, and return the ID of its current version.

        Changing only the amount of an offer adjusts its stock. Any other change replaces the
        listing with a new entry.

        Args:
            lot: the ID of any version of the listing.
            changes: the fields to change, in the local API's format for new listings. `amount` is
                the available quantity, excluding reserved stock.

        Raises:
            RefusedError: the listing is not this device's or is a closed offer, or the replacement
                offer would have no available stock.
            UsageError: the edited listing is invalid.
        """
        async with self._chains.moving_stock:
            if "amount" in changes:
                await self._collect_released(self.first(lot))
            return await self._change(lot, changes)

    async def _collect_released(self, first: bytes) -> None:
        """Move released stock from an offer's earlier versions, so it is not added to an edit."""
        for old, new in self._file.read().replaced.items():
            stock = self._chains.reader.lot(bytes.fromhex(old))
            if stock is not None and stock.remaining and self.first(stock.lot_id) == first:
                with _skip_refused(stock.lot_id):
                    await self._bring_back(stock.lot_id, bytes.fromhex(new))

    async def _change(self, lot: bytes, changes: Json) -> bytes:
        record = self._own(lot)
        old = record.entry
        stock = self._chains.reader.lot(old.id)
        is_paused = self.paused_until(self.first(old.id)) is not None
        quantity = 0 if stock is None else stock.remaining + self._put_by(stock)
        old_fields = listing_of(record, quantity)
        fields = changed_listing(old_fields, changes)
        if "minimum" not in changes:
            fields = _order_size.within_stock(fields)
        if stock is not None and changes.keys() <= {"amount"}:
            await self._set_amount(stock, read_listed(fields).amount, is_paused=is_paused)
            return old.id
        keeps_deposit = fields.get("deposit_minor") and "deposit_minor" not in changes
        if keeps_deposit and read_listed(fields).price.currency != old_fields["price"]["currency"]:
            raise UsageError(_("The price and the deposit must be in the same currency."))
        if fields["side"] == "offer" and not fields["amount"]:
            raise RefusedError(
                "The whole amount is already reserved on the previous terms.",
                "Run `passby trade list` to see the reservations. You can edit the offer"
                " once some of it is available again.",
            )
        category_of = self._node.market.meanings.category
        is_renamed = fields["name"] != old_fields["name"] and "category" not in changes
        if is_renamed and old_fields["category"] == category_of(old_fields["name"]):
            del fields["category"]  # it was inferred, so infer it from the new name
        inferred_fits = list(compatible_models(old_fields["name"]))
        is_inferred = "fits" not in changes and list(old_fields.get("fits") or ()) == inferred_fits
        if fields["side"] == "offer" and is_inferred:
            fields["fits"] = list(compatible_models(str(fields["name"])))
        location_changes = changes.keys() & _LOCATION_FIELDS
        if location_changes:
            fields = {
                name: value for name, value in fields.items() if name not in _LOCATION_FIELDS
            } | changes
        draft = draft_of(
            read_listed(fields, category_of),
            self._node.market.home,
            self._node.clock(),
            self._node.location_privacy.cell if location_changes else as_told,
        )
        if draft.facts[1] != fields["until_ms"] and changes.get("until_ms"):
            raise UsageError(
                "A listing can't run past its pickup window or best-before date.",
                "Change --window or --best-before as well.",
            )
        correction = (fields["name"], changes["category"]) if changes.get("category") else None
        new_id = await self._replace(record, stock, replacing(draft, record), correction)
        if is_paused:
            await self._tidy()
        return new_id

    async def replace(self, record: Record, stock: LotStock | None, new: Draft) -> bytes:
        """Replace one of this device's listings with the unsigned entry `new`.

        Returns the new ID. The caller must hold the lock `Chains.moving_stock`.
        """
        return await self._replace(record, stock, new, None)

    async def _replace(
        self, record: Record, stock: LotStock | None, new: Draft, correction: tuple[str, str] | None
    ) -> bytes:
        old = record.entry
        has_proposals = self._has_proposals(old.id)
        has_trades = stock is not None and bool(stock.reserved or has_proposals)
        async with self._edit.after(_Edit(old.id, has_trades, correction)):
            records = await self._node.append_drafts(
                [*taken_off(old, stock, is_asked=has_proposals), new]
            )
        return records[-1].entry.id

    async def _finish_edit(self, listings: Sequence[Record], edit: _Edit) -> None:
        new_id = listings[-1].entry.id
        with _transactions.atomic():
            if edit.has_trades:
                self._remember(replaced={edit.old.hex(): new_id.hex()})
            for callback in self.on_changed:
                callback(edit.old, new_id)
        if edit.correction is not None:
            self._node.market.correct(*edit.correction)

    async def _set_amount(self, stock: LotStock, amount: int, *, is_paused: bool) -> None:
        if is_paused:
            # A paused offer has no stock to withhold, so raise it first. Both entries are appended
            # together, so the offer never appears available.
            increase, to_zero = (
                Change(stock.lot_seq, quantity)
                for quantity in (stock.remaining + max(amount, 1), 0)
            )
            raise_draft = Draft(EntryType.ADJUST, (stock.lot_id,), move=increase)
            empty_draft = Draft(EntryType.ADJUST, (stock.lot_id,), move=to_zero)
            await self._node.append_drafts(
                [raise_draft, pausing(stock, amount) if amount else empty_draft]
            )
        elif amount != stock.remaining:
            move = Change(stock.lot_seq, amount)
            await self._node.append_drafts([Draft(EntryType.ADJUST, (stock.lot_id,), move=move)])

    async def pause(self, lot: bytes, until_ms: int = 0, from_ms: int = 0) -> bytes:
        """Pause one of this device's offers, and return its original ID.

        A paused offer has no available stock, but existing reservations are unaffected. The pause
        ends at `until_ms`, or at `resume` if that is 0. Pausing again replaces the end time. A
        `from_ms` in the future schedules the pause to start then. If the current pause lasts until
        `from_ms` or later, its end time is replaced instead, but an indefinite pause is left
        unchanged.

        Raises:
            RefusedError: the listing is not an offer of this device.
            UsageError: `until_ms` is in the past.
        """
        async with self._intents.in_turn("pauses"), self._chains.moving_stock:
            first, notes = self._first_of_own_offer(lot), self._copy_of_notes()
            self._note_pause(notes, first, until_ms, from_ms)
            await self._apply_pauses(notes)
        return first

    async def pause_all(self, until_ms: Mapping[bytes, int], from_ms: int = 0) -> list[bytes]:
        """Pause each offer in `until_ms` as `pause` does, in a single transaction.

        Skips the offers that `pause` would refuse, and returns the original IDs of the others.
        """
        paused: list[bytes] = []
        async with self._intents.in_turn("pauses"), self._chains.moving_stock:
            # Look the offers up first, because the notes must not change between copy and write.
            firsts = await collect_in_slices(map(self._pausable_first, until_ms))
            notes = self._copy_of_notes()
            for first, end_ms in zip(firsts, until_ms.values(), strict=True):
                if first is not None:
                    with _skip_refused(first):
                        self._note_pause(notes, first, end_ms, from_ms)
                        paused.append(first)
            await self._apply_pauses(notes)
        return paused

    def _pausable_first(self, lot: bytes) -> bytes | None:
        try:
            return self._first_of_own_offer(lot)
        except RefusedError as error:
            log.info("left listing %s unchanged: %s", lot.hex()[:12], error)
            return None

    def _first_of_own_offer(self, lot: bytes) -> bytes:
        record = self._own(lot)
        if self._chains.reader.lot(record.entry.id) is None:
            raise RefusedError(
                "Only offers can be paused.", "To end a request, use `passby listing remove`."
            )
        return first_of(record) or record.entry.id

    def _copy_of_notes(self) -> OwnOfferNotes:
        notes = self._file.read()
        return msgspec.structs.replace(notes, paused=dict(notes.paused), ahead=dict(notes.ahead))

    def _note_pause(self, notes: OwnOfferNotes, first: bytes, until_ms: int, from_ms: int) -> None:
        """Add a pause to `notes` in place. See `pause` for the rules and errors."""
        key, now_ms = first.hex(), self._node.clock()
        if until_ms and until_ms <= now_ms:
            raise UsageError("The pause would end in the past.", "Enter a time in the future.")
        current_until_ms = notes.paused.get(key, -1)
        if current_until_ms == 0 and from_ms:
            return  # already paused indefinitely
        if from_ms > max(now_ms, current_until_ms):
            notes.ahead[key] = from_ms, until_ms
            return
        if not 0 < until_ms < notes.ahead.get(key, (0, 0))[0]:
            notes.ahead.pop(key, None)
        notes.paused[key] = until_ms

    async def _apply_pauses(self, notes: OwnOfferNotes) -> None:
        """Save `notes`, and withhold the stock of newly paused offers.

        The caller must hold `Chains.moving_stock` from before it copies the notes. Otherwise a
        running `_update_pauses` would forget the new pause along with the one that it has ended.
        """
        if notes != self._file.read():
            self._file.write(notes)
        self._due.set()  # a new end time appends no entry that would wake `run`
        if notes.paused:
            await self._tidy()

    async def resume(self, lot: bytes) -> bytes:
        """End an offer's pause and cancel any scheduled one, and return its original ID.

        Raises:
            RefusedError: the offer is not paused and has no scheduled pause.
        """
        first = self.first(lot)
        if not await self.resume_all([first]):
            raise RefusedError(
                "This listing isn't paused.", "Run `passby listing list` to see your offers."
            )
        return first

    async def resume_all(self, firsts: Collection[bytes]) -> list[bytes]:
        """Resume the offers with these original IDs, and return those that had a pause."""
        return await self._resume(list(firsts))

    async def _resume_all(self, firsts: list[bytes]) -> list[bytes]:
        async with self._chains.moving_stock:
            scheduled, paused = self.paused_ahead(), self.paused()
            if cancelled := {first for first in firsts if scheduled.pop(first, None)}:
                self._save_scheduled_pauses(scheduled)
            to_resume = [first for first in firsts if first in paused]
            await self._update_pauses(to_resume, self._resuming)
        return [first for first in firsts if first in paused or first in cancelled]

    def paused(self) -> dict[bytes, int]:
        """Map each paused offer's original ID to the pause's end time, or 0 if it is indefinite."""
        return {bytes.fromhex(lot): until for lot, until in self._file.read().paused.items()}

    def paused_until(self, first: bytes) -> int | None:
        """Return the value of `paused` for one original ID, or None if the offer is not paused."""
        return self._file.read().paused.get(first.hex())

    def scheduled_pause(self, first: bytes) -> tuple[int, int] | None:
        """Return the value of `paused_ahead` for one original ID, or None if it has none."""
        return self._file.read().ahead.get(first.hex())

    def paused_versions(self) -> frozenset[bytes]:
        """Return the ID of the newest version that this device knows of each paused offer."""
        return frozenset(self._successors.of(first) or first for first in self.paused())

    def paused_ahead(self) -> dict[bytes, tuple[int, int]]:
        """Map each offer's original ID to the start and end times of its scheduled pause."""
        scheduled = self._file.read().ahead
        return {bytes.fromhex(lot): (start, end) for lot, (start, end) in scheduled.items()}

    def _save_scheduled_pauses(self, scheduled: dict[bytes, tuple[int, int]]) -> None:
        latest = {lot.hex(): times for lot, times in scheduled.items()}
        self._file.write(msgspec.structs.replace(self._file.read(), ahead=latest))

    def _begin_pauses(self) -> None:
        """Mark offers as paused whose scheduled pause is due to start."""
        scheduled, now_ms = self.paused_ahead(), self._node.clock()
        begun = {lot: end for lot, (start, end) in scheduled.items() if start <= now_ms}
        if begun:
            self._remember(paused={lot.hex(): end for lot, end in begun.items()})
            self._save_scheduled_pauses(
                {lot: times for lot, times in scheduled.items() if lot not in begun}
            )

    # --- Background maintenance --------------------------------------------------------------

    async def run(self) -> None:
        """Relocate listings if the node has moved, then maintain pauses and replaced offers.

        Runs until cancelled.
        """
        await self._successors.catch_up()
        while self._node.market.whole_books() is None:  # noqa: ASYNC110 - only at start-up
            await trio.sleep(BOOKS_REST_S)
        try:
            await self.move_house()
        except LocalError as error:
            log.warning("your offers stay at the previous location until the next start: %s", error)
        self.have_moved = True
        self._on_resumed()  # requests for removed listings could not be judged until now
        while True:
            started_ms = self._node.clock()
            try:
                await self.tidy()
                # `tidy` skips a pause that is refused, as while the clock seems wrong.
                must_retry = not self.paused().keys() <= self._withheld.keys()
            except LocalError as error:
                log.warning("could not update one of your offers; will retry: %s", error)
                must_retry = True
            starts_ms = (start_ms for start_ms, _ in self.paused_ahead().values())
            times_ms = list(filter(None, (*self.paused().values(), *starts_ms)))
            next_ms = min((at_ms for at_ms in times_ms if at_ms >= started_ms), default=None)
            if must_retry or any(at_ms < started_ms for at_ms in times_ms):
                await self._wait_for_retry(next_ms)
            else:
                await self._due.wait_until(self._node.clock, next_ms)

    async def _wait_for_retry(self, next_ms: int | None) -> None:
        on_evidence = self._chains.clock_guard._on_evidence  # noqa: SLF001 - not a public interface
        with _subscriptions.subscribed(self._due.set, [on_evidence]):
            retry_s = trio.current_time() + PAUSE_CHECK_S
            await self._due.wait_until(self._node.clock, next_ms, retry_s)

    async def move_house(self) -> int:
        """Move listings from the node's previous location to its current one, and count them.

        Listings that were published at any other location are not moved.
        """
        home, previous_home = self._node.market.home, self._file.read().home
        moved = 0
        if previous_home not in (0, home):
            for lot in self._own_lot_ids():
                await trio.lowlevel.checkpoint()
                record = self._chains.reader.record(lot)
                payload = said_in(record)
                if (
                    payload is None
                    or parent_at(previous_home, resolution_of(payload.cell)) != payload.cell
                ):
                    continue
                cell = cell_text(self._node.location_privacy.cell(home))
                try:
                    await self.change(lot, {"cell": cell})
                    moved += 1
                except RestoredError:
                    raise  # the chain is not writable yet, so move everything later
                except (RefusedError, UsageError) as error:
                    log.info("could not move listing %s: %s", lot.hex()[:12], error)
        if previous_home != home:
            self._file.write(msgspec.structs.replace(self._file.read(), home=home))
        return moved

    def _own_lot_ids(self) -> list[bytes]:
        """Return the IDs of this device's open listings, even if paused or fully reserved."""
        me, market = self._chains.author, self._node.market
        listed = [lot for book in (market.offers, market.requests) for lot in book.ids_by(me)]
        # A rebuilt order book omits offers with no available stock.
        return list(dict.fromkeys((*listed, *self.paused_versions())))

    async def tidy(self) -> None:
        """Append the ledger entries needed to keep this device's listings consistent.

        This maintains paused offers and offers replaced by an edit, and withdraws listings that
        another of the user's devices relisted first.
        """
        # An interrupted resume must finish first, or its offers would be paused again.
        async with self._intents.in_turn("pauses"), self._chains.moving_stock:
            await self._tidy()

    async def _tidy(self) -> None:
        await self._successors.catch_up()
        self._begin_pauses()
        for lot in await self._find_duplicates():
            with _skip_refused(lot):
                await self._withdraw_duplicate(lot)
        for old, new in self._file.read().replaced.items():
            with _skip_refused(bytes.fromhex(old)):
                await self._bring_back(bytes.fromhex(old), bytes.fromhex(new))
        now_ms = self._node.clock()
        due = [
            first
            for first, until in self.paused().items()
            if first not in self._withheld or 0 < until <= now_ms
        ]
        await self._update_pauses(due, self._maintaining, skips_refused=True)

    async def _update_pauses(
        self,
        firsts: Sequence[bytes],
        plan: Callable[[bytes], _PauseUpdate],
        *,
        skips_refused: bool = False,
    ) -> None:
        """Apply the update that `plan` returns for each paused offer, a batch at a time."""
        ended: list[bytes] = []

        async def apply(batch: Sequence[bytes]) -> None:
            updates = [plan(first) for first in batch]
            if drafts := [update.draft for update in updates if update.draft is not None]:
                await self._node.append_drafts(drafts)
            ended.extend(
                first for first, update in zip(batch, updates, strict=True) if update.is_over
            )

        try:
            for start in range(0, len(firsts), _PAUSES_AT_ONCE):
                if start:
                    await trio.lowlevel.checkpoint()
                batch = firsts[start : start + _PAUSES_AT_ONCE]
                try:
                    await apply(batch)
                except (RefusedError, UsageError):
                    if not skips_refused and len(firsts) == 1:
                        raise
                    # One offer that cannot be updated must not block the others.
                    for first in batch:
                        with _skip_refused(first):
                            await apply([first])
        finally:
            if ended:
                self._forget(paused=ended)
                self._on_resumed()

    def _maintaining(self, first: bytes) -> _PauseUpdate:
        """Plan to withhold a paused offer's available stock, or to end a pause that is over."""
        newest = self.newest(first)
        stock = self._chains.reader.lot(newest)
        if stock is not None and not self._is_mine(newest):
            return _PauseUpdate()  # a lost device's offer, which this device may still relist
        if (
            stock is None
            or stock.closed
            or 0 < (self.paused_until(first) or 0) <= self._node.clock()
        ):
            return self._resuming(first)
        if stock.remaining:
            return _PauseUpdate(pausing(stock, stock.remaining + self._put_by(stock)))
        self._withheld[first] = stock.lot_seq
        return _PauseUpdate()

    def _resuming(self, first: bytes) -> _PauseUpdate:
        """Plan to end a pause and to make the withheld stock available."""
        stock = self._chains.reader.lot(self.newest(first))
        if stock is None or stock.closed or not (withheld := self._put_by(stock)):
            return _PauseUpdate(is_over=True)
        move = Change(stock.lot_seq, stock.remaining + withheld)
        return _PauseUpdate(Draft(EntryType.ADJUST, (stock.lot_id,), move=move), is_over=True)

    # --- Duplicates relisted by the user's other devices -------------------------------------

    def know_devices(self, others: Callable[[], Collection[bytes]]) -> None:
        """Set the callback that returns the keys of the user's other devices.

        If one of them relisted a lost device's listing first, this device withdraws its duplicate.
        """
        self._others = others

    def see_heads(self, authors: Iterable[bytes]) -> None:
        """Handle new entries by `authors`, scheduling a check if one is another device of the user.

        The check looks for listings that both devices have relisted.
        """
        others = self._others()
        if others and any(author in others for author in authors):
            self._may_have_duplicates = True
            self._due.set()

    async def _find_duplicates(self) -> list[bytes]:
        if not self._may_have_duplicates:
            return []
        self._may_have_duplicates = False
        others = [device for device in self._others() if not self._chains.is_closed(device)]
        if not others:
            return []
        replacements = self._successors.replacements()
        checks = (
            listed_twice(self._chains, [lot], others)
            for lot in self._own_lot_ids()
            if lot in replacements
        )
        return [lot for duplicates in await collect_in_slices(checks) for lot in duplicates]

    async def _withdraw_duplicate(self, lot: bytes) -> None:
        record, stock = self._own(lot, newest=False), self._chains.reader.lot(lot)
        if stock is None or not stock.closed:
            log.info("%s is also listed by another of your devices", lot.hex()[:12])
            try:
                await self._node.append_drafts(taken_off(record.entry, stock, is_asked=False))
            except LocalError:
                self._may_have_duplicates = True  # retry on the next pass
                raise

    def _put_by(self, stock: LotStock) -> int:
        return paused_amount(self._chains, self._chains.author, stock)

    async def _bring_back(self, old: bytes, new: bytes) -> None:
        """Move no longer reserved stock from the replaced offer `old` to its newest version.

        Closes `old` once it has no reservations or pending trade proposals.
        """
        stock = self._chains.reader.lot(old)
        if stock is None or stock.closed or not self._is_mine(old):
            self._forget(replaced=old)
            return
        has_proposals = self._has_proposals(old)
        if not stock.remaining and (stock.reserved or has_proposals):
            return
        drafts = taken_off(self._own(old, newest=False).entry, stock, is_asked=has_proposals)
        if stock.remaining:
            lot = self.newest(new)
            target = self._chains.reader.lot(lot)
            if target is not None and not target.closed:
                withheld = self._put_by(target)
                total = target.remaining + withheld + stock.remaining
                drafts.append(Draft(EntryType.ADJUST, (lot,), move=Change(target.lot_seq, total)))
                if withheld:
                    drafts.append(pausing(target, total))
        await self._node.append_drafts(drafts)
        if not stock.reserved and not has_proposals:
            self._forget(replaced=old)

    def _has_proposals(self, lot: bytes) -> bool:
        return any(pending_proposals(self._chains, lot, self._node.clock()))

    async def restock_replaced(self, trade: Trade) -> None:
        """Move stock back to old versions of edited offers so that `trade` can be accepted.

        For each replaced offer in `trade`, the shortfall is taken from the newest version, if that
        has enough. The caller must hold the lock `Chains.moving_stock` and reserve the stock before
        releasing the lock. Otherwise the stock returns to the newest version.
        """
        for leg in trade.legs:
            stocks = self._source_stocks(leg.lot)
            if len(stocks) < _OLD_AND_NEWEST or not self._is_mine(leg.lot):
                continue
            old, newest = stocks
            shortfall = leg.amount - old.remaining
            if 0 < shortfall <= newest.remaining:
                decrease = Change(newest.lot_seq, newest.remaining - shortfall)
                increase = Change(old.lot_seq, old.remaining + shortfall)
                await self._node.append_drafts(
                    [
                        Draft(EntryType.ADJUST, (newest.lot_id,), move=decrease),
                        Draft(EntryType.ADJUST, (old.lot_id,), move=increase),
                    ]
                )

    def free(self, lot: bytes, *, is_freed: bool = False) -> int:
        """Return the quantity that accepting a proposal for the offer `lot` could reserve.

        This includes the stock that `restock_replaced` can take from the newest version. With
        `is_freed`, it also includes stock that is reserved for other trades.
        """
        stocks = self._source_stocks(lot)
        return sum(stock.remaining + (stock.reserved if is_freed else 0) for stock in stocks)

    def _source_stocks(self, lot: bytes) -> list[LotStock]:
        """Return the stocks of the offer `lot` and its newest version, which can supply a trade."""
        stocks = list[LotStock]()
        for version_id in dict.fromkeys((lot, self.newest(lot))):
            stock = self._chains.reader.lot(version_id)
            if (
                stock is None
                or stock.closed
                or self._author_and_unit(version_id) != self._author_and_unit(lot)
            ):
                break
            stocks.append(stock)
        return stocks

    def _author_and_unit(self, lot: bytes) -> tuple[bytes, Unit] | None:
        """Return a listing's author and unit, or None if it is unreadable."""
        record = self._chains.reader.record(lot)
        payload = said_in(record)
        return None if record is None or payload is None else (record.entry.author, payload.unit)

    def look(self) -> None:
        """Schedule a re-check of offers replaced by an edit. Call when a trade changes state."""
        if self._file.read().replaced:
            self._due.set()

    def _on_records(self, records: Sequence[Record]) -> None:
        """Schedule offer maintenance if this device's stock changes while it tracks any offer."""
        me = self._chains.author
        self._successors.follow(records)
        stock_records = [
            record for record in records if record.entry.author == me and record.entry.body.stock
        ]
        if not stock_records:
            return
        if self._withheld:
            changed_seqs = {record.entry.body.stock[0] for record in stock_records}
            relisted = set(map(first_of, stock_records))
            self._withheld = {
                first: lot_seq
                for first, lot_seq in self._withheld.items()
                if lot_seq not in changed_seqs and first not in relisted
            }
        # A file import may have replaced an offer that has reserved stock.
        if replaced := dict(filter(None, map(self._replacement_with_reservations, stock_records))):
            try:
                self._remember(replaced=replaced)
            except LocalError as error:
                log.warning("released stock stays on the previous version of an offer: %s", error)
        notes = self._file.read()
        if notes.replaced or notes.paused:
            self._due.set()

    def _replacement_with_reservations(self, record: Record) -> tuple[str, str] | None:
        """Return (old ID, new ID) in hex if `record` replaces an offer with reserved stock."""
        payload = said_in(record) if record.entry.body.type == EntryType.OFFER else None
        stock = self._chains.reader.lot(payload.replaces) if payload and payload.replaces else None
        if stock is None or not stock.reserved:
            return None
        return stock.lot_id.hex(), record.entry.id.hex()

    def _is_mine(self, lot: bytes) -> bool:
        record = self._chains.reader.record(lot)
        return record is not None and record.entry.author == self._chains.author

    # --- Helpers -------------------------------------------------------------------------------

    def _own(self, lot: bytes, *, newest: bool = True) -> Record:
        record = self._chains.reader.record(self.newest(lot) if newest else lot)
        if (
            record is None
            or record.entry.author != self._chains.author
            or record.entry.body.type not in PLACED_TYPES
        ):
            raise RefusedError(
                "This isn't one of your listings.",
                "Run `passby listing list` to see your offers.",
            )
        return record

    def _remember(
        self, replaced: dict[str, str] | None = None, paused: dict[str, int] | None = None
    ) -> None:
        notes = self._file.read()
        all_replaced = {**notes.replaced, **(replaced or {})}
        all_paused = {**notes.paused, **(paused or {})}
        self._file.write(msgspec.structs.replace(notes, replaced=all_replaced, paused=all_paused))

    def _forget(self, replaced: bytes = b"", paused: Collection[bytes] = ()) -> None:
        for first in paused:
            self._withheld.pop(first, None)
        notes, ended = self._file.read(), {first.hex() for first in paused}
        self._file.write(
            msgspec.structs.replace(
                notes,
                replaced={old: new for old, new in notes.replaced.items() if old != replaced.hex()},
                paused={lot: until for lot, until in notes.paused.items() if lot not in ended},
            )
        )

    # Deprecated alias.
    give_back = restock_replaced
