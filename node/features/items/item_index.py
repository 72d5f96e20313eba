"""Own things in memory, found by what people and trades know of them, however many there are."""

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
    """A thing that is or was here.

    Attributes:
        number: its place in the store; a thing that came back has another.
        life: what its history amounts to.
        notes: what only this home knows.
        source: by what a second import finds it; empty for none.
        published: the entry that has named its head last; empty for none.
    """

    number: int
    life: Life
    notes: ThingNotes
    source: str
    published: bytes

    @property
    def id(self) -> bytes:
        """By which people and programs name it."""
        return self.life.thing

    @property
    def is_here(self) -> bool:
        return self.life.amount > 0


class ThingIndex:
    """Things by number, and by what leads to them."""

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
        """Return the things with an id, or a source, or that a hand-over has brought."""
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


# The file of own things: opened, and set aside if it is damaged, so that the node starts.

T = TypeVar("T")
_NO_NOTES: Final = b"\x80"
"""An empty map, which `ThingNotes` is when nothing is noted."""
log = logging.getLogger(__name__)


def open_lives(path: Path | None, read: Callable[[KeptLife], T]) -> tuple[LifeStore, list[T]]:
    """Return the store, and what `read` makes of each life in it.

    A damaged file is set aside, and what can be read of it is written into a new one.

    """
    return _opened(None, read) if path is None else read_or_begin(path, lambda: _mended(path, read))


def _mended(path: Path, read: Callable[[KeptLife], T]) -> tuple[LifeStore, list[T]]:
    fresh = path.with_name(f"{path.name}.next")
    if fresh.exists() and not path.exists():
        fresh.rename(path)  # a crash came between the two steps below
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
    """Return the damaged files that were set aside, the oldest first."""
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


# What happens in a life, as this home writes it down.

EVENTS_MAX: Final = 4000
"""Events written down of one thing. Neighbours read 4,096: the others are left for hand-overs, and
for what is split or put together."""


def lived(steps: Sequence[LifeStep], life: Life | None) -> Life:
    """Return what own steps amount to."""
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
    """Return what follows `prev` in a life."""
    try:
        return next_step(prev, at_ms, kind, said, salt(SALT_BYTES), amount=amount, refs=refs)
    except ValueError as error:
        raise UsageError(_("This cannot be written down: {why}.", why=error)) from None


def check_room(events: int) -> None:
    """Let a life pass that has so many events."""
    if events > EVENTS_MAX:
        raise RefusedError(
            _("At most {most} events of one thing are written down.", most=EVENTS_MAX),
            "What changed can still be noted, and it can still be handed on.",
        )
