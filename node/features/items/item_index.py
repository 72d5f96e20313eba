"""The in-memory index of inventory items, and helpers for their store and events.

Items are found in constant time by row number, id, source id or the handover that brought them.
This module also opens and repairs the item database, and builds and validates new events.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing
from pathlib import Path
from typing import Final, NamedTuple, TypeVar

import msgspec

from passby.ledger.item_events_sqlite import KeptLife, LifeChange, LifeStore, WholeLife
from passby.node.features.items.standards.item_draft import ThingNotes
from passby.node.home.corrupt_files import files_aside, read_or_begin, set_aside
from passby.protocol.entry import SALT_BYTES
from passby.protocol.errors import Code, DamagedError, RefusedError, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_events import Happened, Life, LifeStep, live, next_step
from passby.protocol.product_description import Detail, Product


class OwnThing(NamedTuple):
    """An item that the user owns or used to own.

    Attributes:
        number: its row number in the store. An item that left and came back gets a new row.
        life: its current state, computed from its history.
        notes: the user's private notes.
        source: the id by which a repeated import recognises it, or "" for none.
        published: the id of the ledger entry that last published its head, or empty for none.
    """

    number: int
    life: Life
    notes: ThingNotes
    source: str
    published: bytes

    @property
    def id(self) -> bytes:
        """The item id, by which users, the API and ledger entries refer to the item."""
        return self.life.thing

    @property
    def is_here(self) -> bool:
        return self.life.amount > 0


class ThingIndex:
    """An index of items by row number, and by item id, source id or handover id."""

    def __init__(self, things: Iterable[OwnThing]) -> None:
        self._things: dict[int, OwnThing] = {}
        self._leading: dict[bytes | str, tuple[int, ...]] = {}
        for one in things:
            self.put(one)

    def __len__(self) -> int:
        return len(self._things)

    def __iter__(self) -> Iterator[OwnThing]:
        return iter(self._things.values())

    def get(self, number: int) -> OwnThing | None:
        return self._things.get(number)

    def led_to_by(self, what: bytes | str) -> list[OwnThing]:
        """Return the items whose id, source id or handover id equals `what`."""
        return [self._things[number] for number in self._leading.get(what, ())]

    def put(self, thing: OwnThing) -> None:
        self._unlead(thing.number)
        self._things[thing.number] = thing
        for what in _leads(thing):
            self._leading[what] = (*self._leading.get(what, ()), thing.number)

    def drop(self, number: int) -> None:
        self._unlead(number)
        self._things.pop(number, None)

    def _unlead(self, number: int) -> None:
        if (before := self._things.get(number)) is None:
            return
        for what in _leads(before):
            rest = tuple(one for one in self._leading[what] if one != number)
            if rest:
                self._leading[what] = rest
            else:
                del self._leading[what]


def _leads(thing: OwnThing) -> set[bytes | str]:
    found = {thing.id, thing.life.came_by, thing.source}
    return {what for what in found if what}


# Opening the item database. A damaged file is set aside so that the node can still start.

T = TypeVar("T")
_NO_NOTES: Final = b"\x80"
"""An empty MessagePack map, which is the encoding of an empty `ThingNotes`."""
log = logging.getLogger(__name__)


def open_lives(path: Path | None, read: Callable[[KeptLife], T]) -> tuple[LifeStore, list[T]]:
    """Open the item database and return it with the result of `read` for each stored item.

    A damaged file is set aside, and its readable items are copied into a new file. If `path` is
    None, the database is in memory.
    """
    return _opened(None, read) if path is None else read_or_begin(path, lambda: _mended(path, read))


def _mended(path: Path, read: Callable[[KeptLife], T]) -> tuple[LifeStore, list[T]]:
    fresh = path.with_name(f"{path.name}.next")
    if fresh.exists() and not path.exists():
        fresh.rename(path)  # finish a repair that crashed between the two renames below
    try:
        return _opened(path, read)
    except (DamagedError, msgspec.MsgspecError) as error:
        found = list(_readable(path, read))
        fresh.unlink(missing_ok=True)
        with closing(LifeStore(fresh)) as store:
            store.write(found)
        aside = set_aside(path)
        fresh.rename(path)
        log.warning("own things are damaged: %s; %d can be read, see %s", error, len(found), aside)
    return _opened(path, read)


def lives_aside(path: Path) -> list[Path]:
    """Return the damaged item databases that have been set aside for `path`, oldest first."""
    return files_aside(path)


def _opened(path: Path | None, read: Callable[[KeptLife], T]) -> tuple[LifeStore, list[T]]:
    store = LifeStore(path)
    try:
        return store, [read(kept) for kept in store.every()]
    except BaseException:
        store.close()
        raise


def _readable(path: Path, read: Callable[[KeptLife], T]) -> Iterator[LifeChange]:
    try:
        store = LifeStore(path)
    except DamagedError:
        return
    try:
        for kept, whole in store.readable():
            yield _anew(kept, whole, read)
    finally:
        store.close()


def _anew(kept: KeptLife, whole: WholeLife, read: Callable[[KeptLife], T]) -> LifeChange:
    notes = kept.notes
    try:
        read(kept)
    except msgspec.MsgspecError:
        notes = _NO_NOTES
    return LifeChange(
        life=kept.life,
        steps=whole.steps,
        notes=notes,
        source=kept.source,
        published=kept.published,
        shown=whole.shown,
        openings=whole.openings,
    )


# Building and validating the events that this node records.

EVENTS_MAX: Final = 4000
"""Maximum number of events that the user can record for one item.

Peers accept 4,096. The remainder is reserved for handovers, splits and merges.
"""


def lived(steps: Sequence[LifeStep], life: Life | None) -> Life:
    """Apply locally created events to an item's state and return the new state.

    `life` is None if the events start a new history.

    Raises:
        UsageError: the events are impossible, because the item is gone or too little of it is left.
    """
    try:
        return live(steps, life)
    except RemoteError as error:
        is_gone = error.code is Code.OUT_OF_ORDER
        why = _("it is gone") if is_gone else _("there is not that much of it")
        raise UsageError(_("This cannot have happened: {why}.", why=why)) from None


def make_step(
    prev: bytes | None,
    at_ms: int,
    kind: Happened,
    said: Product | Detail,
    salt: Callable[[int], bytes],
    amount: int,
    refs: Sequence[bytes] = (),
) -> LifeStep:
    """Create the event that follows `prev` in a history. `salt(n)` returns n random bytes.

    Raises:
        UsageError: the payload `said` cannot be encoded.
    """
    try:
        return next_step(prev, at_ms, kind, said, salt(SALT_BYTES), amount=amount, refs=refs)
    except ValueError as error:
        raise UsageError(_("This cannot be written down: {why}.", why=error)) from None


def check_room(events: int) -> None:
    """Raise `RefusedError` if `events`, the length of a history, exceeds `EVENTS_MAX`."""
    if events > EVENTS_MAX:
        raise RefusedError(
            _("At most {most} events of one thing are written down.", most=EVENTS_MAX),
            "What changed can still be noted, and it can still be handed on.",
        )
