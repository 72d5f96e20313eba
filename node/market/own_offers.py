"""Own offers and requests over time: changed, paused, and taken along to another home.

Name, price and place are signed into an offer, so a change is a new offer that `replaces` the old
one, written together with what takes the old one off the market. People see one offer go on, under
its first id. What is promised stays on the old offer, at its old terms; what is let go of there
comes back to the newest. Who had asked and has no answer may still be told yes at the old terms:
until then the old offer stays open, with nothing left. A pause sets what is left to 0, and the
entry that does so says how much that was.

All amounts stand in the ledger, each step is one write, and the private file only tells what to
look after: a crash between the two is safe, `tidy` goes on where it stopped, and nothing is offered
twice.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import Final

import msgspec
import trio

from passby.geo.cells import cell_text, parent_at, resolution_of
from passby.ledger.entry_drafts import Change, Draft
from passby.ledger.lot_views import said_in
from passby.node.callbacks import Callbacks
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.rollback_guard import RestoredError
from passby.node.market.limits import BOOKS_REST_S
from passby.node.market.listing import draft_of, read_listed
from passby.node.market.offer_entries import (
    Lister,
    OwnOfferNotes,
    Successors,
    as_told,
    changed_listing,
    first_id,
    listed_twice,
    listing_of,
    newest_id,
    pausing,
    put_by,
    replacing,
    taken_off,
)
from passby.node.parsing.json_value import Json
from passby.node.storage.trade_queries import asked_for
from passby.protocol.entry import Record
from passby.protocol.entry_types import PLACED_TYPES, EntryType
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.stock_accounting import LotStock
from passby.protocol.trade import Trade
from passby.protocol.units import Unit

PAUSE_CHECK_S: Final = 60
"""How often a node looks whether a pause is over: a clock can jump, and machines sleep."""
PAUSED_MAX: Final = 1000
"""Own offers that are paused at a time: a shop's holiday."""
REPLACED_MAX: Final = 1000
"""Replaced offers of which something is still promised; each goes with its trade."""

_WITH_NEWEST: Final = 2
"""How many lots serve a yes about an offer that was changed since."""
_PLACES: Final = frozenset({"cell", "lat", "lon", "cell_res"})
log = logging.getLogger(__name__)


class OwnOffers:
    """Changes what this device has on offer, or asks for."""

    def __init__(self, path: Path | None, lister: Lister) -> None:
        self._file = PrivateFile[OwnOfferNotes](path, OwnOfferNotes, OwnOfferNotes())
        self._node = lister
        self._chains = lister.chains
        self._successors = Successors(lister.chains)
        self.have_moved = False
        """Whether offers stand at the home of now; until then, none should be changed."""
        self._due = trio.Event()
        self.on_changed = Callbacks[Callable[[bytes, bytes], None]]()
        """Called with the ids of an own lot and of the one that has taken its place."""
        self._others: Callable[[], Collection[bytes]] = tuple
        self._is_rivalled = True
        self._chains.on_records(self._see)

    def first(self, lot: bytes) -> bytes:
        """Return the id by which people know a lot."""
        return first_id(self._chains, lot)

    def newest(self, lot: bytes) -> bytes:
        """Return the lot that stands today in the place of `lot`; itself where none does."""
        own = self._successors.of(lot)
        return own or newest_id(self._chains, self._node.market, lot)

    # --- what a person changes -------------------------------------------------------------

    async def change(self, lot: bytes, changes: Json) -> bytes:
        """Change an own offer or request; return the id of the entry that says how it is now.

        Args:
            lot: any id of it.
            changes: fields as the local API takes them for a new lot; `amount` is what is free to
                be had, besides what is promised.

        Raises:
            RefusedError: not an own lot, over, or all of it promised.
        """
        async with self._chains.moving_stock:
            return await self._change(lot, changes)

    async def _change(self, lot: bytes, changes: Json) -> bytes:
        record = self._own(lot)
        old = record.entry
        stock = self._chains.reader.lot(old.id)
        is_paused = self.first(old.id) in self.paused()
        left = 0 if stock is None else stock.remaining + self._put_by(stock)
        before = listing_of(record, left)
        said = changed_listing(before, changes)
        if stock is not None and changes.keys() <= {"amount"}:
            await self._set_amount(stock, read_listed(said).amount, is_paused=is_paused)
            return old.id
        if said["side"] == "offer" and not said["amount"]:
            raise RefusedError(
                "All of it is promised, at the old terms.",
                "`passby trade list` shows to whom; what is free again can be changed.",
            )
        category_of = self._node.market.meanings.category
        is_renamed = said["name"] != before["name"] and "category" not in changes
        if is_renamed and before["category"] == category_of(before["name"]):
            del said["category"]  # nobody chose it: it goes with the name
        places = changes.keys() & _PLACES
        if places:
            said = {name: value for name, value in said.items() if name not in _PLACES} | changes
        draft = draft_of(
            read_listed(said, category_of),
            self._node.market.home,
            self._node.clock(),
            self._node.location_privacy.cell if places else as_told,
        )
        if draft.facts[1] != said["until_ms"] and changes.get("until_ms"):
            raise UsageError(
                "It ends with its meeting time, or on its best-before day.",
                "Change that as well: --window, --best-before.",
            )
        new = await self.replace(record, stock, replacing(draft, record))
        if category := changes.get("category"):
            self._node.market.correct(said["name"], category)
        if is_paused:
            await self._tidy()
        return new

    async def replace(self, record: Record, stock: LotStock | None, new: Draft) -> bytes:
        """Have a new entry take the place of an own lot; return its id.

        The caller holds `Chains.moving_stock`.
        """
        old = record.entry
        is_asked = self._is_asked(old.id)
        records = await self._node.say([*taken_off(old, stock, is_asked=is_asked), new])
        new_id = records[-1].entry.id
        if stock is not None and (stock.reserved or is_asked):
            self._remember(replaced={old.id.hex(): new_id.hex()})
        for tell in self.on_changed:
            tell(old.id, new_id)
        return new_id

    async def _set_amount(self, stock: LotStock, amount: int, *, is_paused: bool) -> None:
        if is_paused:
            # Up first, since nothing is left to take away from; nobody sees it between the two.
            more, none = (
                Change(stock.lot_seq, left) for left in (stock.remaining + max(amount, 1), 0)
            )
            up = Draft(EntryType.ADJUST, (stock.lot_id,), move=more)
            gone = Draft(EntryType.ADJUST, (stock.lot_id,), move=none)
            await self._node.say([up, pausing(stock, amount) if amount else gone])
        elif amount != stock.remaining:
            move = Change(stock.lot_seq, amount)
            await self._node.say([Draft(EntryType.ADJUST, (stock.lot_id,), move=move)])

    async def pause(self, lot: bytes, until_ms: int = 0, from_ms: int = 0) -> bytes:
        """Have nobody ask for an own offer until it is resumed; return its first id.

        What is promised of it stays promised. Paused again, it is paused until then instead. With
        `from_ms` that begins only then.

        Raises:
            RefusedError: not an own offer, over, or too many are paused.
        """
        record = self._own(lot)
        if self._chains.reader.lot(record.entry.id) is None:
            raise RefusedError("Only offers can be paused.", "`passby close` ends a request.")
        if until_ms and until_ms <= self._node.clock():
            raise UsageError("That pause would be over already.", "Give a time still to come.")
        first, kept = self.first(record.entry.id), self._file.read().paused
        if first.hex() not in kept and len(kept) >= PAUSED_MAX:
            raise RefusedError(
                _("{paused_max} offers are paused already.", paused_max=PAUSED_MAX),
                "Resume or close some.",
            )
        now_until_ms = kept.get(first.hex(), -1)
        if now_until_ms == 0 and from_ms:
            return first  # it is not on offer then anyway
        if from_ms > max(self._node.clock(), now_until_ms):
            self._plan({**self.paused_ahead(), first: (from_ms, until_ms)})
            self._due.set()
            return first
        ahead = self.paused_ahead()
        if not 0 < until_ms < ahead.get(first, (0, 0))[0]:
            ahead.pop(first, None)
        self._plan(ahead)
        self._remember(paused={first.hex(): until_ms})
        self._due.set()  # another end of the same pause moves no lot
        await self.tidy()
        return first

    async def resume(self, lot: bytes) -> bytes:
        """Offer again what was paused; return its first id."""
        first, ahead = self.first(lot), self.paused_ahead()
        if ahead.pop(first, None):
            self._plan(ahead)
            if first not in self.paused():
                return first
        if first not in self.paused():
            raise RefusedError("This is not paused.", "`passby book --own` lists what you offer.")
        async with self._chains.moving_stock:
            await self._resume(first)
        return first

    def paused(self) -> dict[bytes, int]:
        """Return until when each offer is paused, by its first id; 0 until it is resumed."""
        return {bytes.fromhex(lot): until for lot, until in self._file.read().paused.items()}

    def paused_ahead(self) -> dict[bytes, tuple[int, int]]:
        """Return from when until when offers will be paused that are not yet, by their first id."""
        ahead = self._file.read().ahead
        return {bytes.fromhex(lot): (start, end) for lot, (start, end) in ahead.items()}

    def _plan(self, ahead: dict[bytes, tuple[int, int]]) -> None:
        kept = {lot.hex(): times for lot, times in list(ahead.items())[-PAUSED_MAX:]}
        self._file.write(msgspec.structs.replace(self._file.read(), ahead=kept))

    def _begin_pauses(self) -> None:
        """Pause what was to be paused from now on."""
        ahead, now_ms = self.paused_ahead(), self._node.clock()
        begun = {lot: end for lot, (start, end) in ahead.items() if start <= now_ms}
        if begun:
            self._remember(paused={lot.hex(): end for lot, end in begun.items()})
            self._plan({lot: times for lot, times in ahead.items() if lot not in begun})

    # --- what follows by itself --------------------------------------------------------------

    async def run(self) -> None:
        """Take offers along to a new home, then keep promises and pauses in step, for ever."""
        while self._node.market.whole_books() is None:  # noqa: ASYNC110 - once, at the start
            await trio.sleep(BOOKS_REST_S)
        try:
            await self.move_house()
        except LocalError as error:
            log.warning("own offers stay at the old home until the next start: %s", error)
        self.have_moved = True
        while True:
            self._due = trio.Event()
            try:
                await self.tidy()
            except LocalError as error:
                log.warning("an own offer waits to be brought up to date: %s", error)
            now_ms = self._node.clock()
            times = [*self.paused().values(), *(start for start, _ in self.paused_ahead().values())]
            ends_s = [(at_ms - now_ms) / 1000 for at_ms in times if at_ms]
            wait_s = min(max(min(ends_s), 1), PAUSE_CHECK_S) if ends_s else float("inf")
            with trio.move_on_after(wait_s):
                await self._due.wait()

    async def move_house(self) -> int:
        """Take along what was listed at the home of before; return how many lots that were."""
        home, before = self._node.market.home, self._file.read().home
        moved = 0
        if before not in (0, home):
            for lot in self._listed():
                record = self._chains.reader.record(lot)
                said = said_in(record)
                if said is None or parent_at(before, resolution_of(said.cell)) != said.cell:
                    continue
                cell = cell_text(self._node.location_privacy.cell(home))
                try:
                    await self.change(lot, {"cell": cell})
                    moved += 1
                except RestoredError:
                    raise  # nothing can be written yet, and all of it moves later
                except (RefusedError, UsageError) as error:
                    log.info("%s stays where it was: %s", lot.hex()[:12], error)
        if before != home:
            self._file.write(msgspec.structs.replace(self._file.read(), home=home))
        return moved

    def _listed(self) -> list[bytes]:
        """Return the open own lots, and those that are paused or wholly promised."""
        me, market = self._chains.author, self._node.market
        listed = [lot for book in (market.offers, market.requests) for lot in book.ids_by(me)]
        # A book that was read anew does not have those of which nothing is free.
        return list(dict.fromkeys((*listed, *map(self.newest, self.paused()))))

    async def tidy(self) -> None:
        """Bring what the ledger says in step with pauses, and with offers that were replaced."""
        async with self._chains.moving_stock:
            await self._tidy()

    async def _tidy(self) -> None:
        self._begin_pauses()
        kept = self._file.read()
        steps = [
            *(partial(self._give_way, lot) for lot in self._listed_twice()),
            *(
                partial(self._bring_back, bytes.fromhex(old), bytes.fromhex(new))
                for old, new in kept.replaced.items()
            ),
            *(partial(self._keep_paused, first, until) for first, until in self.paused().items()),
        ]
        for step in steps:
            try:
                await step()
            except RestoredError:
                raise  # nothing can be written yet
            except (RefusedError, UsageError) as error:
                # One offer that cannot be brought up to date must not hold up the others.
                log.warning("an own offer stays as it is: %s", error)

    async def _keep_paused(self, first: bytes, until_ms: int) -> None:
        """Take off what is free of a paused offer, or offer it again once the pause is over."""
        newest = self.newest(first)
        stock = self._chains.reader.lot(newest)
        if stock is not None and not self._is_mine(newest):
            return  # a lost device's, which this one may yet list again
        if stock is None or stock.closed:
            self._forget(paused=first)
        elif until_ms and until_ms <= self._node.clock():
            await self._resume(first)
        elif stock.remaining:
            await self._node.say([pausing(stock, stock.remaining + self._put_by(stock))])

    # --- what another own device lists as well -----------------------------------------------

    def know_devices(self, others: Callable[[], Collection[bytes]]) -> None:
        """Give way to the person's `others` where they were first to list something again."""
        self._others = others

    def see_heads(self, authors: Iterable[bytes]) -> None:
        """Look soon whether another device of this person has listed again what this one has."""
        others = self._others()
        if others and any(author in others for author in authors):
            self._is_rivalled = True
            self._due.set()

    def _listed_twice(self) -> list[bytes]:
        if not self._is_rivalled:
            return []
        self._is_rivalled = False
        others = [one for one in self._others() if not self._chains.is_closed(one)]
        return listed_twice(self._chains, self._listed(), others)

    async def _give_way(self, lot: bytes) -> None:
        record, stock = self._own(lot, newest=False), self._chains.reader.lot(lot)
        if stock is None or not stock.closed:
            log.info("%s is listed by another device of yours as well", lot.hex()[:12])
            try:
                await self._node.say(taken_off(record.entry, stock, is_asked=False))
            except LocalError:
                self._is_rivalled = True  # the next look tries it again
                raise

    async def _resume(self, first: bytes) -> None:
        stock = self._chains.reader.lot(self.newest(first))
        if stock is not None and not stock.closed and (put_by := self._put_by(stock)):
            move = Change(stock.lot_seq, stock.remaining + put_by)
            await self._node.say([Draft(EntryType.ADJUST, (stock.lot_id,), move=move)])
        self._forget(paused=first)

    def _put_by(self, stock: LotStock) -> int:
        return put_by(self._chains, self._chains.author, stock)

    async def _bring_back(self, old: bytes, new: bytes) -> None:
        """Have what was let go of on a replaced offer be free on the newest one."""
        stock = self._chains.reader.lot(old)
        if stock is None or stock.closed or not self._is_mine(old):
            self._forget(replaced=old)
            return
        is_asked = self._is_asked(old)
        if not stock.remaining and (stock.reserved or is_asked):
            return
        drafts = taken_off(self._own(old, newest=False).entry, stock, is_asked=is_asked)
        if stock.remaining:
            lot = self.newest(new)
            to = self._chains.reader.lot(lot)
            if to is not None and not to.closed:
                put_by = self._put_by(to)
                free = to.remaining + put_by + stock.remaining
                drafts.append(Draft(EntryType.ADJUST, (lot,), move=Change(to.lot_seq, free)))
                if put_by:
                    drafts.append(pausing(to, free))
        await self._node.say(drafts)
        if not stock.reserved and not is_asked:
            self._forget(replaced=old)

    def _is_asked(self, lot: bytes) -> bool:
        return any(asked_for(self._chains, lot, self._node.clock()))

    async def give_back(self, trade: Trade) -> None:
        """Have what a trade asks for free on offers that were replaced since, as far as it is left.

        The caller holds `Chains.moving_stock`, and sets it aside before it lets go of that: what is
        free on a replaced offer goes back to the newest.
        """
        for leg in trade.legs:
            stocks = self._giving(leg.lot)
            if len(stocks) < _WITH_NEWEST or not self._is_mine(leg.lot):
                continue
            old, now = stocks
            lacking = leg.amount - old.remaining
            if 0 < lacking <= now.remaining:
                less = Change(now.lot_seq, now.remaining - lacking)
                more = Change(old.lot_seq, old.remaining + lacking)
                await self._node.say(
                    [
                        Draft(EntryType.ADJUST, (now.lot_id,), move=less),
                        Draft(EntryType.ADJUST, (old.lot_id,), move=more),
                    ]
                )

    def free(self, lot: bytes, *, is_freed: bool = False) -> int:
        """Return how much of a lot its lister's yes can set aside, after `give_back`.

        With `is_freed`, also what is set aside for others.
        """
        stocks = self._giving(lot)
        return sum(one.remaining + (one.reserved if is_freed else 0) for one in stocks)

    def _giving(self, lot: bytes) -> list[LotStock]:
        """Return what a yes about a lot is served from: it, and what took its place."""
        found = list[LotStock]()
        for one in dict.fromkeys((lot, self.newest(lot))):
            stock = self._chains.reader.lot(one)
            if stock is None or stock.closed or self._kind(one) != self._kind(lot):
                break
            found.append(stock)
        return found

    def _kind(self, lot: bytes) -> tuple[bytes, Unit] | None:
        """Return who lists a lot, and in which unit."""
        record = self._chains.reader.record(lot)
        said = said_in(record)
        return None if record is None or said is None else (record.entry.author, said.unit)

    def look(self) -> None:
        """Look soon whether a replaced offer is still asked for: a trade has moved."""
        if self._file.read().replaced:
            self._due.set()

    def _see(self, records: Sequence[Record]) -> None:
        """Look again once an own lot moves of which there is something to remember."""
        me = self._chains.author
        moved = [one for one in records if one.entry.author == me and one.entry.body.stock]
        if not moved:
            return
        # A file may have replaced an offer of which something is promised.
        if replaced := dict(filter(None, map(self._promised_before, moved))):
            try:
                self._remember(replaced=replaced)
            except LocalError as error:
                log.warning("what is let go of stays on an offer's old terms: %s", error)
        kept = self._file.read()
        if kept.replaced or kept.paused:
            self._due.set()

    def _promised_before(self, opened: Record) -> tuple[str, str] | None:
        """Return the offer that one replaces, and this one, if something is promised of the old."""
        said = said_in(opened) if opened.entry.body.type == EntryType.OFFER else None
        stock = self._chains.reader.lot(said.replaces) if said and said.replaces else None
        if stock is None or not stock.reserved:
            return None
        return stock.lot_id.hex(), opened.entry.id.hex()

    def _is_mine(self, lot: bytes) -> bool:
        record = self._chains.reader.record(lot)
        return record is not None and record.entry.author == self._chains.author

    # --- parts ---------------------------------------------------------------------------------

    def _own(self, lot: bytes, *, newest: bool = True) -> Record:
        record = self._chains.reader.record(self.newest(lot) if newest else lot)
        if (
            record is None
            or record.entry.author != self._chains.author
            or record.entry.body.type not in PLACED_TYPES
        ):
            raise RefusedError(
                "This is neither an offer nor a request of yours.",
                "`passby book --own` lists what you offer.",
            )
        return record

    def _remember(
        self, replaced: dict[str, str] | None = None, paused: dict[str, int] | None = None
    ) -> None:
        kept = self._file.read()
        after = {**kept.replaced, **(replaced or {})}
        while len(after) > REPLACED_MAX:
            after.pop(next(iter(after)))
        now = {**kept.paused, **(paused or {})}
        self._file.write(msgspec.structs.replace(kept, replaced=after, paused=now))

    def _forget(self, replaced: bytes = b"", paused: bytes = b"") -> None:
        kept = self._file.read()
        self._file.write(
            msgspec.structs.replace(
                kept,
                replaced={old: new for old, new in kept.replaced.items() if old != replaced.hex()},
                paused={lot: until for lot, until in kept.paused.items() if lot != paused.hex()},
            )
        )
