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

from passby.ledger.item_events_sqlite import ItemHistoryStore, KeptLife, LifeChange, WholeLife
from passby.node.features.items.standards.item_draft import ThingNotes
from passby.node.home.corrupt_files import files_aside, read_or_begin, set_aside
from passby.protocol.entry import SALT_BYTES
from passby.protocol.errors import Code, DamagedError, RefusedError, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_event_payloads import Detail, Product
from passby.protocol.item_events import (
    ItemEventKind,
    ItemState,
    LifeStep,
    next_step,
    replay_item_events,
)


class OwnThing(NamedTuple):
    """An item that the user owns or used to own.

    Attributes:
        number: its row number in the store. An item that left and came back gets a new row.
        life: its current state, computed from its history.
        notes: the user's private notes.
        source: the id by which a repeated import recognises it, or "" for none.
        published: the id of the ledger entry that last published its history, or empty for none.
    """

    number: int
    life: ItemState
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
    """An in-memory index of inventory items.

    Items are indexed by database row number, item id, import source id, and the id of the handover
    that brought them.
    """

    def __init__(self, things: Iterable[OwnThing]) -> None:
        self._by_row: dict[int, OwnThing] = {}
        self._rows_by_key: dict[bytes | str, tuple[int, ...]] = {}
        for item in things:
            self.put(item)

    def __len__(self) -> int:
        return len(self._by_row)

    def __iter__(self) -> Iterator[OwnThing]:
        return iter(self._by_row.values())

    def get(self, number: int) -> OwnThing | None:
        return self._by_row.get(number)

    def lookup(self, what: bytes | str) -> list[OwnThing]:
        """Return the items whose id, source id or handover id equals `what`."""
        return [self._by_row[number] for number in self._rows_by_key.get(what, ())]

    def put(self, thing: OwnThing) -> None:
        self._unindex(thing.number)
        self._by_row[thing.number] = thing
        for key in _lookup_keys(thing):
            self._rows_by_key[key] = (*self._rows_by_key.get(key, ()), thing.number)

    def drop(self, number: int) -> None:
        self._unindex(number)
        self._by_row.pop(number, None)

    def _unindex(self, number: int) -> None:
        if (previous := self._by_row.get(number)) is None:
            return
        for key in _lookup_keys(previous):
            remaining = tuple(row for row in self._rows_by_key[key] if row != number)
            if remaining:
                self._rows_by_key[key] = remaining
            else:
                del self._rows_by_key[key]

    # Deprecated alias.
    led_to_by = lookup


def _lookup_keys(item: OwnThing) -> set[bytes | str]:
    keys = {item.id, item.life.came_by, item.source}
    return {key for key in keys if key}


# Opening the item database. A damaged file is set aside so that the node can still start.

T = TypeVar("T")
_NO_NOTES: Final = b"\x80"
"""An empty MessagePack map, which is the encoding of an empty `ThingNotes`."""
log = logging.getLogger(__name__)


def open_lives(
    path: Path | None, read: Callable[[KeptLife], T]
) -> tuple[ItemHistoryStore, list[T]]:
    """Open the item database and return it with the result of `read` for each stored item.

    A damaged file is set aside, and its readable items are copied into a new file. If `path` is
    None, the database is in memory.
    """
    return (
        _open_and_load(None, read)
        if path is None
        else read_or_begin(path, lambda: _open_or_repair(path, read))
    )


def _open_or_repair(path: Path, read: Callable[[KeptLife], T]) -> tuple[ItemHistoryStore, list[T]]:
    new_path = path.with_name(f"{path.name}.next")
    if new_path.exists() and not path.exists():
        new_path.rename(path)  # finish a repair that crashed between the two renames below
    try:
        return _open_and_load(path, read)
    except (DamagedError, msgspec.MsgspecError) as error:
        salvaged = list(_salvage(path, read))
        new_path.unlink(missing_ok=True)
        with closing(ItemHistoryStore(new_path)) as store:
            store.write(salvaged)
        damaged_path = set_aside(path)
        new_path.rename(path)
        log.warning(
            "the inventory is damaged: %s; %d items are readable, see %s",
            error,
            len(salvaged),
            damaged_path,
        )
    return _open_and_load(path, read)


def lives_aside(path: Path) -> list[Path]:
    """Return the damaged item databases that have been set aside for `path`, oldest first."""
    return files_aside(path)


def _open_and_load(
    path: Path | None, read: Callable[[KeptLife], T]
) -> tuple[ItemHistoryStore, list[T]]:
    store = ItemHistoryStore(path)
    try:
        return store, [read(stored) for stored in store.every()]
    except BaseException:
        store.close()
        raise


def _salvage(path: Path, read: Callable[[KeptLife], T]) -> Iterator[LifeChange]:
    try:
        store = ItemHistoryStore(path)
    except DamagedError:
        return
    try:
        for stored, history in store.readable():
            yield _salvaged_change(stored, history, read)
    finally:
        store.close()


def _salvaged_change(
    stored: KeptLife, history: WholeLife, read: Callable[[KeptLife], T]
) -> LifeChange:
    notes = stored.notes
    try:
        read(stored)
    except msgspec.MsgspecError:
        notes = _NO_NOTES
    return LifeChange(
        life=stored.life,
        steps=history.steps,
        notes=notes,
        source=stored.source,
        published=stored.published,
        shown=history.shown,
        openings=history.openings,
    )


# Building and validating the events that this node records.

EVENTS_MAX: Final = 4000
"""Maximum number of events that the user can record for one item.

Peers accept 4,096. The remainder is reserved for handovers, splits and merges.
"""


def apply_events(steps: Sequence[LifeStep], life: ItemState | None) -> ItemState:
    """Apply locally created events to an item's state and return the new state.

    `life` is None if the events start a new history.

    Raises:
        UsageError: the events are impossible, because the item is gone or too little of it is left.
    """
    try:
        return replay_item_events(steps, life)
    except RemoteError as error:
        is_gone = error.code is Code.OUT_OF_ORDER
        reason = (
            _("you no longer have this item") if is_gone else _("there isn't enough of it left")
        )
        raise UsageError(_("This event isn't possible: {why}.", why=reason)) from None


def make_step(
    prev: bytes | None,
    at_ms: int,
    kind: ItemEventKind,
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
        raise UsageError(_("Could not record this event: {why}.", why=error)) from None


def check_room(events: int) -> None:
    """Raise `RefusedError` if `events`, the length of a history, exceeds `EVENTS_MAX`."""
    if events > EVENTS_MAX:
        raise RefusedError(
            _("An item's history can hold at most {most} events.", most=EVENTS_MAX),
            "You can still update its details and pass it on.",
        )
