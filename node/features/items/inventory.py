"""The user's inventory: the items that they own, each with its event history.

    add          register items, which stay private
    happened     record an event such as opened, used or repaired
    publish      sign the head of a history in the ledger, after which peers can fetch the history
    keep         store an item that a trade has brought (see `components`)

Every change is written to disk before it appears in memory or subscribers are notified. An item's
id is the id of the event with which it began, so a portion that is split off or sold is a new item.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Final, TypeVar

import msgspec
import trio

from passby.ledger.entry_drafts import Draft
from passby.ledger.item_events_sqlite import KeptLife, LifeChange
from passby.ledger.item_provenance import ThingHistory, encode_history, opening_of, thing_head
from passby.node.callbacks import Callbacks
from passby.node.features.items.item_index import (
    OwnThing,
    ThingIndex,
    check_room,
    lived,
    make_step,
    open_lives,
)
from passby.node.features.items.persistent_maps import StoreAccess
from passby.node.features.items.standards.item_draft import ThingDraft, ThingNotes
from passby.node.storage.chains import Chains
from passby.protocol.entry import Entry, parse_entry
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_events import DESCRIBING, LEAVING, Happened, Life, LifeStep
from passby.protocol.picture import HASH_BYTES
from passby.protocol.product_description import Detail, Product

THINGS_ADDED_MAX: Final = 10_000
"""Maximum number of items added in one call: enough to import a whole household's inventory."""
THINGS_AT_ONCE: Final = 256
"""Number of items added or serialised before yielding to other tasks. Each takes about 0.1 ms."""
THINGS_MAX: Final = 100_000
"""Maximum number of items in an inventory, at 1 kB of memory each: a shop, or ten households."""

__all__ = ["BY_PERSON", "OwnThing", "OwnThings", "lived"]
_PICTURE: Final = re.compile(r"[0-9a-f]{88}")
"""Matches the reference to a photo stored on this node: its hash and sketch, in hex."""
_ID: Final = re.compile(r"[0-9a-f]{64}")
T = TypeVar("T")
_pack: Final = msgspec.msgpack.Encoder().encode
_unpack: Final = msgspec.msgpack.Decoder(ThingNotes).decode


BY_PERSON: Final = frozenset(Happened) - {
    Happened.MADE,
    Happened.REGISTERED,
    Happened.RECEIVED,
    Happened.SPLIT,
    Happened.SPLIT_OFF,
    Happened.MERGED,
    Happened.MERGED_INTO,
}
"""Event kinds that the user can record directly. The node records all other kinds itself."""


class OwnThings:
    """The user's inventory: an in-memory index of items, backed by a database of their histories."""

    def __init__(self, path: Path | None, chains: Chains) -> None:
        self._store, things = open_lives(path, _own)
        self._use = StoreAccess(path).do
        self._chains = chains
        self._writing = trio.Lock()
        """Lock held from reading an item's state until the resulting change is on disk."""
        self._things = ThingIndex(things)
        self._erased = self._store.erased()
        self.on_changed = Callbacks[Callable[[OwnThing], None]]()
        """Callbacks that are called with each added or changed item, once it is on disk."""

    def close(self) -> None:
        self._store.close()

    # --- reading ---------------------------------------------------------------------------

    def every(self) -> Iterator[OwnThing]:
        """Return an iterator over all items, including those that are gone, oldest first."""
        return iter(list(self._things))

    def by_source(self) -> Mapping[str, OwnThing]:
        """Return the items that have a source id, such as imported items, keyed by that id."""
        return {one.source: one for one in self._things if one.source}

    def photos(self) -> set[bytes]:
        return {
            bytes.fromhex(named[: 2 * HASH_BYTES])
            for one in self._things
            if one.is_here
            for named in one.notes.pictures
            # Imported notes can hold file names, which are not stored photos.
            if _PICTURE.fullmatch(named)
        }

    def get(self, thing: bytes) -> OwnThing | None:
        """Return the item with the given id, or None if there is none.

        An item that left and came back is stored several times. The copy that is still in the
        inventory is preferred, then the newest.
        """
        found = [one for one in self._things.led_to_by(thing) if one.id == thing]
        return max(found, key=lambda one: (one.is_here, one.number), default=None)

    def brought_by(self, handover: bytes) -> list[OwnThing]:
        """Return the items received by a handover, including portions split off them since."""
        return [one for one in self._things.led_to_by(handover) if one.life.came_by == handover]

    def from_source(self, source: str) -> OwnThing | None:
        """Return the item with the given source id, or None if there is none."""
        return next((one for one in self._things.led_to_by(source) if source), None)

    def was_erased(self, handover: bytes) -> bool:
        """Return whether the user has deleted an item that was received by this handover."""
        return handover in self._erased

    def find(self, text: str) -> OwnThing:
        """Return the item whose hex id starts with `text`.

        Raises:
            RefusedError: no item matches, or more than one does.
        """
        known = self.get(bytes.fromhex(text)) if _ID.fullmatch(text) else None
        found = (
            {known.id}
            if known is not None
            else {one.id for one in self._things if one.id.hex().startswith(text.lower())}
        )
        one = self.get(found.pop()) if len(found) == 1 and text else None
        if one is None:
            raise RefusedError(
                _("More than one thing begins with {text}.", text=text)
                if found
                else _("You have no thing {text}.", text=text),
                "`passby thing list` shows what you have.",
            )
        return one

    async def steps(self, thing: OwnThing) -> list[LifeStep]:
        """Return the events of an item's history, in the order in which they were recorded."""
        return await self.steps_of(thing.number)

    async def steps_of(self, number: int) -> list[LifeStep]:
        return await self._use(lambda: self._store.steps(number))

    async def shown(self, thing: OwnThing) -> list[Entry]:
        """Return the ledger entries that prove an item's ownership and its serial number."""
        kept = await self._use(lambda: self._store.whole(thing.number))
        entries = {entry.id: entry for entry in kept.shown}
        self._add_mint(thing, entries)
        return list(entries.values())

    async def proven(self, thing: OwnThing) -> list[tuple[bytes, int]]:
        """Return the history heads that an item's owners have published, oldest first.

        Each is an event id with the time of publication in Unix milliseconds. It proves that the
        event and all earlier events existed by that time.
        """
        found = await self.shown(thing)
        own = self._chains.reader.record(thing.published) if thing.published else None
        named = [*found, *(() if own is None else (own.entry,))]
        return sorted(
            {(thing_head(one), one.at_ms) for one in named if one.body.type == EntryType.THING},
            key=lambda proof: proof[1],
        )

    async def over_lives(
        self,
        things: Sequence[OwnThing],
        work: Callable[[Iterator[tuple[OwnThing, list[LifeStep]]]], T],
    ) -> T:
        """Call `work` with an iterator over the items and their events, and return its result.

        The histories are loaded one at a time. For an on-disk store, `work` runs in a worker
        thread.
        """
        return await self._use(lambda: work((one, self._store.steps(one.number)) for one in things))

    async def history(self, entry: bytes) -> bytes | None:
        """Return the encoded item history for one of the user's item entries, to send to peers.

        The history ends at the head that the entry published. Returns None if `entry` is not the id
        of an item entry by the user, or if the item has been deleted.
        """
        record = self._chains.reader.record(entry)
        person_of = self._chains.reader.person_of
        if record is None or person_of(record.entry.author) != person_of(self._chains.author):
            return None
        said = record.entry
        if said.body.type != EntryType.THING:
            return None
        head = thing_head(said)
        for number in await self._use(lambda: self._store.with_event(head)):
            kept = await self._use(partial(self._store.whole, number))
            upto = next((at for at, step in enumerate(kept.steps, 1) if step.id == head), 0)
            thing = self._things.get(number)
            if thing is None or not upto:
                continue  # deleted in the meantime
            entries = {entry.id: entry for entry in kept.shown}
            openings = [*kept.openings, *self._own_devices(said, entries)]
            self._add_mint(thing, entries)
            shown = list(entries.values())
            # Withhold who got other portions, and for how much, from the recipient of this one.
            steps = [
                step.withheld() if step.event.kind is Happened.HANDED_ON else step
                for step in kept.steps[:upto]
            ]
            return encode_history(ThingHistory(steps, said, shown, openings))
        return None

    async def named_by(self, entry: Entry) -> list[OwnThing]:
        """Return the items whose history contains the head in an item entry, oldest first.

        There are several if the item was passed on and came back, or if a portion was split off.
        """
        numbers = await self._use(lambda: self._store.with_event(thing_head(entry)))
        return [one for number in numbers if (one := self._things.get(number)) is not None]

    def _add_mint(self, thing: OwnThing, entries: dict[bytes, Entry]) -> None:
        """Add the mint entry that proves an item's serial number to `entries`, if it is stored."""
        minted = thing.life.product.minted if thing.life.product else None
        record = None if minted is None else self._chains.reader.record(minted.mint)
        if record is not None:
            entries.setdefault(record.entry.id, record.entry)

    def _own_devices(self, thing: Entry, entries: dict[bytes, Entry]) -> Iterator[bytes]:
        """Yield certificate openings that link this device to the one that received an item.

        They are needed only if another of the user's devices received the item. The genesis entries
        of both devices are added to `entries`.
        """
        came_by = entries.get(thing.body.refs[0]) if thing.body.refs else None
        if came_by is None or came_by.body.type != EntryType.HANDOVER:
            return
        promised = entries.get(came_by.body.refs[2])
        if promised is None or promised.author == thing.author:
            return
        for device in (promised.author, thing.author):
            genesis = self._chains.reader.record_at(device, 1)
            opening = opening_of(genesis)
            if genesis is not None and opening is not None:
                entries[genesis.entry.id] = genesis.entry
                yield opening

    # --- writing ---------------------------------------------------------------------------

    async def add(self, drafts: Sequence[ThingDraft]) -> list[OwnThing]:
        """Add items atomically and return them in the order of `drafts`. Durable on return.

        Raises:
            UsageError: there are more than `THINGS_ADDED_MAX` drafts, or a draft is invalid.
            RefusedError: the inventory would exceed `THINGS_MAX` items, or a draft has too many
                events.
        """
        if len(drafts) > THINGS_ADDED_MAX:
            raise UsageError(
                _("At most {most} things are added at once.", most=THINGS_ADDED_MAX),
                "Split the file.",
            )
        if len(self._things) + len(drafts) > THINGS_MAX:
            raise RefusedError(_("A home keeps at most {most} things.", most=THINGS_MAX))
        async with self._writing:
            changes = []
            for draft in drafts:
                changes.append(self._begun(draft))
                if len(changes) % THINGS_AT_ONCE == 0:
                    await trio.lowlevel.checkpoint()
            return await self._write(changes)

    def _begun(self, draft: ThingDraft) -> LifeChange:
        now_ms = self._chains.now_ms()
        at_ms = now_ms if draft.at_ms is None else draft.at_ms
        salt = self._chains.draw
        product, refs = draft.product, () if draft.copy_of is None else (draft.copy_of,)
        is_own = (product.minted or product.code) and product.maker == self._chains.author
        kind = Happened.MADE if is_own and not refs else Happened.REGISTERED
        steps = [make_step(None, at_ms, kind, product, salt, draft.amount, refs)]
        for event in draft.events:
            steps.append(
                make_step(steps[-1].id, event.at_ms, event.kind, event.detail, salt, event.amount)
            )
        check_room(len(steps))
        return LifeChange(
            life=lived(steps, None),
            steps=steps,
            notes=_pack(draft.notes),
            source=draft.notes.source,
            shown=[parse_entry(draft.mint)] if draft.mint else (),
        )

    async def happened(
        self,
        thing: OwnThing,
        kind: Happened,
        said: Product | Detail | None = None,
        *,
        amount: int = 0,
        at_ms: int | None = None,
        refs: Sequence[bytes] = (),
    ) -> OwnThing:
        """Record an event in an item's history and return the updated item.

        Args:
            thing: an item in the inventory.
            kind: the kind of event.
            said: the new description for `DESCRIBED`, otherwise the details of the event.
            amount: the quantity affected. For an event that reduces the quantity, 0 means all of
                it, except for `USED`, where it means an unspecified use.
            at_ms: the time of the event in Unix milliseconds, or None for now.
            refs: the ids of related ledger entries and items.
        """
        async with self._writing:
            now = self._now(thing)
            if kind in LEAVING and not amount and kind is not Happened.USED:
                amount = now.life.amount
            # The event limit does not apply to final events or to those that record a handover.
            if kind in BY_PERSON and not refs and amount != now.life.amount:
                check_room(1 + await self._use(lambda: self._store.length(now.number)))
            at_ms = self._chains.now_ms() if at_ms is None else at_ms
            said = said or (now.life.product if kind in DESCRIBING else Detail())
            step = make_step(
                now.life.head, at_ms, kind, said or Detail(), self._chains.draw, amount, refs
            )
            change = LifeChange(number=now.number, life=lived([step], now.life), steps=[step])
            return (await self._write([change]))[0]

    async def take_back(self, thing: OwnThing) -> OwnThing:
        """Undo the event that was last recorded for an item and return the updated item.

        Raises:
            RefusedError: the event has been published, or the node recorded it rather than the
                user.
        """
        async with self._writing:
            now = self._now(thing)
            steps = await self.steps_of(now.number)
            held = self._chains.reader.record(now.published) if now.published else None
            is_told = held is not None and thing_head(held.entry) == now.life.head
            last = steps[-1].event
            if is_told or last.kind not in BY_PERSON or last.refs:
                raise RefusedError("This cannot be taken back any more.")
            life = lived(steps[:-1], None)
            await self._use(lambda: self._store.take_back(now.number, life))
            return self._changed(now._replace(life=life))

    async def split(self, thing: OwnThing, amount: int) -> OwnThing:
        """Split `amount` off an item, as into another bottle, and return the new item.

        Raises:
            UsageError: `amount` is not positive or not less than the item's quantity.
        """
        async with self._writing:
            now, at_ms, salt = self._now(thing), self._chains.now_ms(), self._chains.draw
            if not 0 < amount < now.life.amount:
                raise UsageError("Only part of what is there can be put by itself.")
            before = await self._use(lambda: self._store.whole(now.number))
            off = make_step(now.life.head, at_ms, Happened.SPLIT_OFF, Detail(), salt, amount)
            left = make_step(
                now.life.head, at_ms, Happened.SPLIT, Detail(), salt, amount, (off.id,)
            )
            _, new = await self._write(
                [
                    LifeChange(number=now.number, life=lived([left], now.life), steps=[left]),
                    LifeChange(
                        life=lived([off], now.life),
                        steps=[*before.steps, off],
                        notes=_pack(now.notes),
                        shown=before.shown,
                        openings=before.openings,
                    ),
                ]
            )
            return new

    async def merge(self, thing: OwnThing, other: OwnThing) -> OwnThing:
        """Merge all of `other` into an item and return the result, which has a new id.

        Raises:
            UsageError: the two are the same item or have different units.
        """
        async with self._writing:
            into, gone = self._now(thing), self._now(other)
            units = {one.life.product.unit if one.life.product else None for one in (into, gone)}
            if into.id == gone.id or len(units) != 1:
                raise UsageError("Only two things that are measured alike can be put together.")
            at_ms, salt, amount = self._chains.now_ms(), self._chains.draw, gone.life.amount
            refs = (gone.id, gone.life.head)
            more = make_step(into.life.head, at_ms, Happened.MERGED, Detail(), salt, amount, refs)
            less = make_step(
                gone.life.head, at_ms, Happened.MERGED_INTO, Detail(), salt, amount, (more.id,)
            )
            changed, _ = await self._write(
                [
                    LifeChange(number=into.number, life=lived([more], into.life), steps=[more]),
                    LifeChange(number=gone.number, life=lived([less], gone.life), steps=[less]),
                ]
            )
            return changed

    async def note(self, thing: OwnThing, notes: ThingNotes) -> OwnThing:
        async with self._writing:
            now = self._now(thing)
            change = LifeChange(
                number=now.number, life=now.life, notes=_pack(notes), source=notes.source
            )
            return (await self._write([change]))[0]

    async def keep(
        self,
        steps: Sequence[LifeStep],
        shown: Sequence[Entry],
        notes: ThingNotes,
        openings: Sequence[bytes] = (),
    ) -> OwnThing:
        """Store a received item with its history, which the caller must have verified."""
        async with self._writing:
            life = lived(steps, None)
            change = LifeChange(
                life=life, steps=steps, notes=_pack(notes), shown=shown, openings=openings
            )
            return (await self._write([change]))[0]

    async def forget(self, things: Iterable[OwnThing]) -> None:
        """Atomically delete items with their histories and notes.

        The handovers that brought them are remembered, so that the items are not added again.
        """
        numbers = [one.number for one in things]
        async with self._writing:
            came_by = {
                one.life.came_by
                for number in numbers
                if (one := self._things.get(number)) and one.life.came_by
            }
            await self._use(lambda: self._store.forget(numbers, came_by))
            self._erased |= came_by
            for number in numbers:
                self._things.drop(number)

    async def publish(self, thing: OwnThing) -> bytes:
        """Publish the head of an item's history in a ledger entry and return the entry's id.

        From then on peers can fetch the history, and the entry proves that its events are at least
        that old. If this device has already published the same head, the existing entry's id is
        returned.

        Raises:
            RefusedError: nothing is left of the item.
        """
        async with self._writing:
            now = self._now(thing)
            if not now.is_here:
                raise RefusedError("Nothing is left of this thing.")
            if now.published:
                held = self._chains.reader.record(now.published)
                # An entry by a previous device stays valid, but this device signs its own.
                is_own = held is not None and held.entry.author == self._chains.author
                if held is not None and is_own and thing_head(held.entry) == now.life.head:
                    return now.published
            refs = self.origin(now.life)
            facts = (now.life.thing, now.life.head, now.life.amount)
            (record,) = await self._chains.say(lambda _at_ms: [Draft(EntryType.THING, refs, facts)])
            change = LifeChange(number=now.number, life=now.life, published=record.entry.id)
            await self._write([change])
            return record.entry.id

    def origin(self, life: Life) -> tuple[bytes, ...]:
        """Return the refs for an item entry: the item's handover, the user's own mint, or none."""
        if life.origin is not None:
            return (life.origin,)
        product = life.product
        if product is not None and product.minted and product.maker == self._chains.author:
            return (product.minted.mint,)
        return ()

    def _now(self, thing: OwnThing) -> OwnThing:
        """Return an item's current state by row number, since a merge may have changed its id."""
        if (now := self._things.get(thing.number)) is None:
            raise RefusedError("This is not written down any more.")
        return now

    async def _write(self, changes: Sequence[LifeChange]) -> list[OwnThing]:
        """Store changes, update the index and notify subscribers. The caller holds `_writing`."""
        numbers = await self._use(lambda: self._store.write(changes))
        written = []
        for number, change in zip(numbers, changes, strict=True):
            before = self._things.get(number)
            one = OwnThing(
                number,
                change.life,
                _kept(change.notes, before.notes if before else ThingNotes()),
                (before.source if before else "") if change.source is None else change.source,
                (before.published if before else b"")
                if change.published is None
                else change.published,
            )
            written.append(one)
        return [self._changed(one) for one in written]

    def _changed(self, thing: OwnThing) -> OwnThing:
        """Put an item that is already on disk into the index, and notify subscribers."""
        self._things.put(thing)
        for tell in self.on_changed:
            tell(thing)
        return thing


def _own(kept: KeptLife) -> OwnThing:
    return OwnThing(kept.number, kept.life, _unpack(kept.notes), kept.source, kept.published)


def _kept(notes: bytes | None, before: ThingNotes) -> ThingNotes:
    return before if notes is None else _unpack(notes)
