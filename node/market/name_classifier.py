"""What names mean to this node, by the list of names and by what its person has corrected.

Reading a name takes a millisecond, and a town's market has hundreds of thousands. So what was read
is kept; and whoever has many new names at once reads them in a thread, see `naming`.
"""

from __future__ import annotations

import ctypes
import hashlib
import logging
import re
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache, partial
from importlib.resources import files
from importlib.resources.abc import Traversable
from pathlib import Path
from typing import Final, NamedTuple

import trio
from msgspec import structs

from passby.geo.book_lots import BookLot, Side
from passby.geo.categories import SEPARATOR, takes_in
from passby.geo.lexicon.classify import SURE, ThingNames, shipped_names
from passby.geo.lexicon.name_index import ThingLine, read_lines
from passby.geo.limits import WAY_LENGTH_MAX
from passby.geo.order_book import Book
from passby.geo.product_kinds import (
    UNKNOWN,
    AskedCategory,
    is_unknown,
    kind_of,
    way_kind,
    without_destination,
)
from passby.ledger.lot_views import said_in
from passby.ledger.reader_sqlite import SqliteReader
from passby.node.home.atomic_files import PrivateFile
from passby.node.storage.chains import Chains
from passby.node.storage.limits import BULK_PAUSE_S
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.payloads import Offer, Request
from passby.protocol.text_folding import FOLDING, folded

KINDS_REMEMBERED: Final = 65_536
"""Names of which it is kept what they mean, some 200 bytes each: those of a town's market."""
NAMES_AT_ONCE: Final = 4
"""Names read while their lots are taken in, some three milliseconds each; a thread reads the
others."""
NAMES_EVERY_S: Final = 0.1
"""So many may be read at once in each such time."""
NAMES_BATCH: Final = 64
"""Names that the thread reads in a row, a twentieth of a second; then it rests as long."""
NAMES_RESTS_BEHIND: Final = 8
"""While neighbours send more than is stored yet it rests so many times as long: answers need the
interpreter, too, and the names can wait."""
NAMES_LOOKED_UP: Final = 4_096
"""Lots without a kind that are noted in one pass over a book, some milliseconds a million."""
NAMES_UNTOLD_MAX: Final = 16_384
"""Lots of which wishes hear once their names are read; of more nobody is told, as of bulk."""
LEARNT_MAX: Final = 1_000
"""Names of which it is kept what the person has said: more than anybody corrects."""

OTHER: Final = "other"
"""The category of a name that says nothing."""
_NO_WAY: Final = re.compile(r"[,|\n\r\v\f\x1c-\x1e\x85\u2028\u2029]")
"""What ends a name, or its line, in the list."""
_reading: Final = threading.Lock()


def listed_names() -> ThingNames:
    """Return the shipped names; of two threads that read them at once, each would keep its own."""
    with _reading:
        return shipped_names()


class NameClassifier:
    """The names that this node knows. Usable from any thread."""

    def __init__(self, path: Path | None = None) -> None:
        self._file: PrivateFile[tuple[str, ...]] = PrivateFile(path, tuple[str, ...], ())
        self._own: _OwnNames | None = None
        self._kinds: dict[tuple[Side, str, str], str] = {}

    @property
    def names(self) -> ThingNames:
        """The names; the first call reads the list, which takes up to a second."""
        return self._said.names

    @property
    def _said(self) -> _OwnNames:
        own = self._own
        if own is None:
            own = self._own = _OwnNames.of(self.lines())
        return own

    def version(self) -> str:
        """Return what tells this list, and how it is read, from any other."""
        own = "\n".join(self._file.read()).encode()
        return hashlib.blake2b(_shipped_digest() + own, digest_size=16).hexdigest()

    def lines(self) -> tuple[str, ...]:
        """Return what the person has said of names, the oldest first: "tools/jigs: Dowel jig"."""
        return self._file.read()

    def learn(self, name: str, category: str) -> bool:
        """Keep that a name belongs in a category; tell whether its kind may be another now.

        Of more than LEARNT_MAX the oldest is forgotten.
        """
        if self.category(name) == category:
            return False
        wanted = _key(name)
        kept = [line for line in self.lines() if _key(line.partition(": ")[2]) != wanted]
        self._file.write((*kept, f"{category}: {' '.join(name.split())}")[-LEARNT_MAX:])
        self._own, self._kinds = None, {}
        return listed_names().meaning(name).thing is None

    def asked(self, category: str) -> AskedCategory:
        """Return what is meant by who writes only a category."""
        return AskedCategory(category, _thing_in(category) or category + SEPARATOR)

    def prepare(self) -> None:
        """Read the list, so that nobody has to wait for it later."""
        self.names.meaning("")
        # Reading takes twice what is left of it.
        give_back()

    def has_read(self, said: Offer | Request) -> bool:
        """Tell whether `kind` is at hand."""
        return said.carriage is not None or _asked(said) in self._kinds

    def kind(self, said: Offer | Request) -> str:
        """Return the kind of an offer or a request, see `geo.kinds`."""
        if (way := way_kind(said)) is not None:
            return way
        asked = _asked(said)
        kind = self._kinds.get(asked)
        if kind is None:
            kind = without_destination(kind_of(*asked, self.names))
            if len(self._kinds) >= KINDS_REMEMBERED:
                self._kinds = {}
            self._kinds[asked] = kind
        return kind

    def is_surely_in(self, name: str, chosen: str, category: str | None) -> bool:
        """Tell whether a rule for `category` is one for this lot, so that a node may act by itself.

        Args:
            name: what the lot is called.
            chosen: where its lister has put it, which counts in any case.
            category: the one of the rule; None is all.
        """
        if category is None or takes_in(category, chosen):
            return True
        meaning = self.names.meaning(name)
        return meaning.likeness >= SURE and self.asked(category).names(meaning.thing)

    def category_of(self, said: Offer | Request) -> str:
        """Return the top category of a lot: where its name says, or else its lister."""
        kind = self.kind(said)
        return (said.category if is_unknown(kind) else kind).partition("/")[0]

    def same(self, one: str, other: str) -> float:
        """Return how surely two names mean the same, 0 to 1."""
        return self.names.same(one, other)

    def knows(self, name: str) -> bool:
        """Tell whether a name is that of a thing, also of one that may lie in two categories."""
        return self.category(name) != OTHER or self.names.meaning(name).thing is not None

    def read_ahead(self, names: Iterable[object]) -> None:
        """Read names, some milliseconds each, so that `category` has them at hand."""
        for name in names:
            if isinstance(name, str):
                self.category(name)

    def category(self, name: str) -> str:
        """Return the category of a name, OTHER where nothing tells it."""
        return self._said.categories.get(_key(name)) or self.names.meaning(name).category or OTHER


class _OwnNames(NamedTuple):
    """What the person has said of names."""

    categories: dict[str, str]
    """Names, folded, and where the person has put them."""
    names: ThingNames
    """The shipped list, and those of the names that it does not know."""

    @classmethod
    def of(cls, lines: tuple[str, ...]) -> _OwnNames:
        shipped = listed_names()
        categories, own = dict[str, str](), list[ThingLine]()
        for line in lines:
            category, _, name = line.partition(": ")
            categories[_key(name)] = category
            # Where a ladder is put says nothing of what it is.
            if shipped.meaning(name).thing is None:
                own += _thing_lines(name, category)
        return cls(categories, shipped.with_lines(own))


def _thing_lines(name: str, category: str) -> list[ThingLine]:
    """Return the line of the list that says what a name in a category is; none if there is none."""
    # A whole advert is one name, whatever its commas and its length.
    way = " ".join(_NO_WAY.sub(" ", name).split())[:WAY_LENGTH_MAX]
    try:
        (line,) = read_lines(f"{category}: {way}")
    except UsageError:
        return []
    thing = _thing_in(category)
    return [line if thing is None else line._replace(thing=thing)]


def _thing_in(category: str) -> str | None:
    """Return the thing that a category is called after, as "tools/drill" is."""
    _, inner, last = category.rpartition(SEPARATOR)
    meaning = listed_names().meaning(last.replace("-", " ")) if inner else None
    return meaning.thing if meaning is not None and meaning.likeness >= SURE else None


def _asked(said: Offer | Request) -> tuple[Side, str, str]:
    return Side.OFFER if isinstance(said, Offer) else Side.REQUEST, said.name, said.category


def category_of_name(name: str) -> str:
    """Return the category of a name by the shipped list, OTHER where nothing tells it."""
    return listed_names().meaning(name).category or OTHER


def _key(name: str) -> str:
    return " ".join(folded(name).split())


@cache
def _shipped_digest() -> bytes:
    """Return a digest of the list and of the code that reads it."""
    found = hashlib.blake2b(bytes([FOLDING]))
    for part in ("product_kinds.py", "lexicon"):
        for file in _files(files("passby.geo") / part):
            found.update(file.read_bytes())
    return found.digest()


def _files(at: Traversable) -> Iterator[Traversable]:
    if at.is_file():
        if not at.name.endswith(".pyc"):
            yield at
        return
    for inner in sorted(at.iterdir(), key=lambda one: one.name):
        yield from _files(inner)


# Looking at the names of lots that came many at a time, beside everything else.
#
# A few names are read while their lots are taken into a book. Of many more at once, as after a long
# absence, the lots stand in their book without a kind, matched by category alone, until a thread
# has read their names; only then does anybody hear of them.

log = logging.getLogger(__name__)


class Naming:
    """Gives the lots of both books their kinds.

    Args:
        meanings: what names mean.
        chains: where the names stand.
        is_alone: all names are read at once, with no task beside.
        tell: called with each lot that was to be told of and now has its kind.
    """

    def __init__(
        self,
        meanings: NameClassifier,
        chains: Chains,
        *,
        is_alone: bool,
        tell: Callable[[BookLot], None],
    ) -> None:
        self._meanings = meanings
        self._chains = chains
        self._is_alone = is_alone
        self._tell = tell
        self._is_ready = is_alone
        """Whether the list has been read, which takes up to a second."""
        self._reading = trio.Lock()
        self._left = NAMES_AT_ONCE
        """How many names may still be read at once before `_full_s`."""
        self._full_s = 0.0
        self._untold: set[bytes] = set()
        self._unnamed: list[bytes] = []
        self._outdated: list[bytes] = []
        """Lots whose kinds follow from a list that has changed since."""
        self._wakeup = trio.Event()

    def kind(self, said: Offer | Request, *, is_own: bool) -> str | None:
        """Return the kind of a lot that arrives; None if its name is to be read `later`."""
        if self._is_alone or is_own or self._meanings.has_read(said):
            return self._meanings.kind(said)
        now_s = trio.current_time()
        if now_s >= self._full_s:
            self._left, self._full_s = NAMES_AT_ONCE, now_s + NAMES_EVERY_S
        if not self._is_ready or self._left <= 0:
            return None
        self._left -= 1
        return self._meanings.kind(said)

    def later(self, lot_id: bytes, *, tell: bool) -> None:
        """Have the name of a lot that is now in its book read soon."""
        if tell and len(self._untold) < NAMES_UNTOLD_MAX:
            self._untold.add(lot_id)
        self._wakeup.set()

    def correct(self, name: str, category: str, books: Sequence[Book]) -> None:
        """Keep at home that a name belongs in this category; a full disk is only logged."""
        try:
            if self._meanings.learn(name, category):
                self.renew(books)
        except LocalError as error:
            log.warning("the category of a name is not remembered: %s", error)

    def renew(self, books: Sequence[Book]) -> None:
        """Have all names read again, since the list has changed."""
        self._outdated = [lot_id for book in books for lot_id in _ids(book.held_ids())]
        self._wakeup.set()
        if self._is_alone:
            while waiting := self._next(books):
                for lot_id, kind in self._read(self._chains.reader, ids=waiting):
                    self._note(books, lot_id, kind)

    @property
    def is_behind(self) -> bool:
        """Whether there are lots whose names are still to be read again."""
        return bool(self._outdated)

    async def prepare(self) -> None:
        """Return once the list has been read, in a thread."""
        async with self._reading:
            if not self._is_ready:
                await trio.to_thread.run_sync(self._meanings.prepare)
                self._is_ready = True

    async def run(self, books: Callable[[], Sequence[Book]]) -> None:
        """Read the names of lots that have no kind, until cancelled."""
        if self._is_alone:
            return
        await self.prepare()
        while True:
            self._wakeup = trio.Event()
            while waiting := self._next(books()):
                began_s = trio.current_time()
                try:
                    found = await self._chains.read(partial(self._read, ids=waiting))
                except LocalError as error:
                    log.warning("names of lots cannot be read now: %s", error)
                    break
                for lot_id, kind in found:
                    self._note(books(), lot_id, kind)
                # All else has at least as much of the machine, and most of it while bulk comes in.
                rests = NAMES_RESTS_BEHIND if self._chains.pace.is_behind else 1
                await trio.sleep(max(BULK_PAUSE_S, rests * (trio.current_time() - began_s)))
            await self._wakeup.wait()

    def _next(self, books: Sequence[Book]) -> list[bytes]:
        """Return lots whose names are to be read, those without a kind first."""
        if not self._unnamed:
            self._unnamed = [lot for book in books for lot in book.unnamed(NAMES_LOOKED_UP)]
        queue = self._unnamed or self._outdated
        waiting = queue[-NAMES_BATCH:]
        del queue[-NAMES_BATCH:]
        return waiting

    def _read(self, reader: SqliteReader, *, ids: list[bytes]) -> list[tuple[bytes, str]]:
        found = ((lot_id, said_in(reader.record(lot_id))) for lot_id in ids)
        # What was erased since is about to leave its book.
        return [(lot, self._meanings.kind(said) if said else UNKNOWN) for lot, said in found]

    def _note(self, books: Sequence[Book], lot_id: bytes, kind: str) -> None:
        for book in books:
            lot = book.get(lot_id)
            if lot is not None and lot.kind != kind:
                named = structs.replace(lot, kind=kind)
                book.insert(named)
                if lot_id in self._untold:
                    self._tell(named)
        self._untold.discard(lot_id)


def _ids(joined: bytes) -> Iterator[bytes]:
    return (joined[at : at + 32] for at in range(0, len(joined), 32))


def give_back() -> None:
    """Let the system have what is free, after work that took much for a moment.

    Only glibc keeps so much of it, and only there is anything to call.
    """
    trim = getattr(ctypes.CDLL(None), "malloc_trim", None)
    if trim is not None:
        trim(0)
