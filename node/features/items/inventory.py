"""The things that a person has: written down at home, and published with an offer.

    add          a thing is written down; nobody else hears of it
    happened     it was opened, used, mended ...
    publish      an entry names the head of its life: from then on its history can be shown
    give, come   a hand-over has taken some of it away, or has brought it (see `parts`)

What is written is on disk before anything else happens. A thing is known by the id of its life; a
part that somebody got is another thing.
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
"""Things written down in one go: an export of everything that a household has."""
THINGS_AT_ONCE: Final = 256
"""Things written down or told of before others get their turn: each takes a tenth of a
millisecond."""
THINGS_MAX: Final = 100_000
"""Things of one home, 1 kB of memory each: a shop's, or all that ten families have."""

__all__ = ["BY_PERSON", "OwnThing", "OwnThings", "lived"]
_PICTURE: Final = re.compile(r"[0-9a-f]{88}")
"""A photo that this node keeps: its hash and its sketch."""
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
"""What people write down themselves; the node does the rest, and what a hand-over proves."""


class OwnThings:
    """The things of this home."""

    def __init__(self, path: Path | None, chains: Chains) -> None:
        self._store, things = open_lives(path, _own)
        self._use = StoreAccess(path).do
        self._chains = chains
        self._writing = trio.Lock()
        """Held from a look at a thing until what has happened to it is written."""
        self._things = ThingIndex(things)
        self._erased = self._store.erased()
        self.on_changed = Callbacks[Callable[[OwnThing], None]]()
        """Called with each thing that is new here, or to which something has happened."""

    def close(self) -> None:
        self._store.close()

    # --- reading ---------------------------------------------------------------------------

    def every(self) -> Iterator[OwnThing]:
        """Yield all things that are or were here, the oldest first."""
        return iter(list(self._things))

    def by_source(self) -> Mapping[str, OwnThing]:
        """Return the things that came from another program, by what they are called there."""
        return {one.source: one for one in self._things if one.source}

    def photos(self) -> set[bytes]:
        return {
            bytes.fromhex(named[: 2 * HASH_BYTES])
            for one in self._things
            if one.is_here
            for named in one.notes.pictures
            if _PICTURE.fullmatch(named)  # a file name is none of the node's photos
        }

    def get(self, thing: bytes) -> OwnThing | None:
        """Return a thing by its id, as it is here now; None if it never was."""
        found = [one for one in self._things.led_to_by(thing) if one.id == thing]
        return max(found, key=lambda one: (one.is_here, one.number), default=None)

    def brought_by(self, handover: bytes) -> list[OwnThing]:
        """Return the things that a hand-over has brought, with what was put by itself since."""
        return [one for one in self._things.led_to_by(handover) if one.life.came_by == handover]

    def from_source(self, source: str) -> OwnThing | None:
        """Return the thing that was written down from a source; None if there is none."""
        return next((one for one in self._things.led_to_by(source) if source), None)

    def was_erased(self, handover: bytes) -> bool:
        """Tell whether the person has erased what a hand-over had brought."""
        return handover in self._erased

    def find(self, text: str) -> OwnThing:
        """Return the thing whose id begins with `text`."""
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
        """Return what has happened to a thing, the first event first."""
        return await self.steps_of(thing.number)

    async def steps_of(self, number: int) -> list[LifeStep]:
        return await self._use(lambda: self._store.steps(number))

    async def shown(self, thing: OwnThing) -> list[Entry]:
        """Return the entries that bear out how a thing came, and its serial number."""
        kept = await self._use(lambda: self._store.whole(thing.number))
        entries = {entry.id: entry for entry in kept.shown}
        self._add_mint(thing, entries)
        return list(entries.values())

    async def proven(self, thing: OwnThing) -> list[tuple[bytes, int]]:
        """Return the events up to which owners have named this life, each with its date.

        All before such an event has been so by then, Unix milliseconds. The oldest date is first.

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
        """Return what `work` makes of things with their lives, which are read one by one."""
        return await self._use(lambda: work((one, self._store.steps(one.number)) for one in things))

    async def history(self, entry: bytes) -> bytes | None:
        """Return the history behind an own entry about a thing; None if it is none."""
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
                continue  # it was erased meanwhile
            entries = {entry.id: entry for entry in kept.shown}
            openings = [*kept.openings, *self._own_devices(said, entries)]
            self._add_mint(thing, entries)
            shown = list(entries.values())
            # To whom the rest went, and for how much, is nobody's business who gets this part.
            steps = [
                step.withheld() if step.event.kind is Happened.HANDED_ON else step
                for step in kept.steps[:upto]
            ]
            return encode_history(ThingHistory(steps, said, shown, openings))
        return None

    async def named_by(self, entry: Entry) -> list[OwnThing]:
        """Return the lives here that go on from the head that an entry names, the oldest first.

        Several do where it was handed on and came back, or some of it was put by itself.

        """
        numbers = await self._use(lambda: self._store.with_event(thing_head(entry)))
        return [one for number in numbers if (one := self._things.get(number)) is not None]

    def _add_mint(self, thing: OwnThing, entries: dict[bytes, Entry]) -> None:
        """Add the entry that bears out the thing's serial number, if it is here."""
        minted = thing.life.product.minted if thing.life.product else None
        record = None if minted is None else self._chains.reader.record(minted.mint)
        if record is not None:
            entries.setdefault(record.entry.id, record.entry)

    def _own_devices(self, thing: Entry, entries: dict[bytes, Entry]) -> Iterator[bytes]:
        """Show whose devices they are, if a former one of this person's was handed the thing."""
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
        """Write things down; return them in this order. All are on disk then, or none."""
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
        """Write down what has happened to a thing; return it as it is now.

        Args:
            thing: one that is here.
            kind: what has happened.
            said: a new description for DESCRIBED, else the words that go with it.
            amount: how much of it this is about; 0 is all of it where something leaves.
            at_ms: when; None: now.
            refs: entries and things that this names.

        """
        async with self._writing:
            now = self._now(thing)
            if kind in LEAVING and not amount and kind is not Happened.USED:
                amount = now.life.amount
            # What ends a life, and what a hand-over proves, always has room.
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
        """Erase what was written down last, as if it had not happened; return the thing."""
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
        """Put part of a thing by itself, as into another bottle; return the new one."""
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
        """Put all of `other` to a thing; return what it has become."""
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
        """Keep a thing that came with its history, which has been checked."""
        async with self._writing:
            life = lived(steps, None)
            change = LifeChange(
                life=life, steps=steps, notes=_pack(notes), shown=shown, openings=openings
            )
            return (await self._write([change]))[0]

    async def forget(self, things: Iterable[OwnThing]) -> None:
        """Erase things with all that is known of them here; all of them, or none."""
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
        """Have an own entry name the head of a thing's life; return the entry's id.

        Its history can be shown from then on, and all before it is proven to be as old.

        """
        async with self._writing:
            now = self._now(thing)
            if not now.is_here:
                raise RefusedError("Nothing is left of this thing.")
            if now.published:
                held = self._chains.reader.record(now.published)
                # A former device's word stays, and this one gives its own.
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
        """Return what an own entry names as the origin of a thing: a hand-over, or an own mint."""
        if life.origin is not None:
            return (life.origin,)
        product = life.product
        if product is not None and product.minted and product.maker == self._chains.author:
            return (product.minted.mint,)
        return ()

    def _now(self, thing: OwnThing) -> OwnThing:
        """Return a thing as it is now, also where it has become another by what was put to it."""
        if (now := self._things.get(thing.number)) is None:
            raise RefusedError("This is not written down any more.")
        return now

    async def _write(self, changes: Sequence[LifeChange]) -> list[OwnThing]:
        """Write changes, while `_writing` is held, and tell of them."""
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
        """Take note of how a thing is now that it is on disk, and tell of it."""
        self._things.put(thing)
        for tell in self.on_changed:
            tell(thing)
        return thing


def _own(kept: KeptLife) -> OwnThing:
    return OwnThing(kept.number, kept.life, _unpack(kept.notes), kept.source, kept.published)


def _kept(notes: bytes | None, before: ThingNotes) -> ThingNotes:
    return before if notes is None else _unpack(notes)
