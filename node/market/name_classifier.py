"""Classification of listing names on this node, using the lexicon and the user's corrections.

Classifying a name takes about a millisecond, and a town's market has hundreds of thousands of
names. `NameClassifier` therefore caches its results, and `BackgroundClassifier` classifies large
batches of new names in a background thread.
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
from passby.geo.categories import SEPARATOR, includes_category
from passby.geo.lexicon.classify import SURE, Lexicon, shipped_names
from passby.geo.lexicon.name_index import ThingLine, read_lines
from passby.geo.limits import WAY_LENGTH_MAX
from passby.geo.order_book import Book
from passby.geo.product_kinds import UNKNOWN, CategoryFilter, is_unknown, listing_kind
from passby.geo.ride_matching import way_kind, without_destination
from passby.ledger.open_lots import said_in
from passby.ledger.reader_sqlite import SqliteReader
from passby.node.home.atomic_files import PrivateFile
from passby.node.storage.chains import Chains
from passby.node.storage.limits import BULK_PAUSE_S
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.payloads import Offer, Request
from passby.protocol.text_folding import FOLDING, folded

KINDS_REMEMBERED: Final = 65_536
"""Maximum number of cached name classifications, at about 200 bytes each: enough for a town."""
NAMES_AT_ONCE: Final = 4
"""Maximum number of new names classified inline per `NAMES_EVERY_S`, at about 3 ms each.

Further names are left to the background thread.
"""
NAMES_EVERY_S: Final = 0.1
"""Length in seconds of the rate-limit window for classifying names inline (`NAMES_AT_ONCE`)."""
NAMES_BATCH: Final = 64
"""Number of names per background classification batch, which takes about 50 ms.

The classifier then pauses for as long as the batch took.
"""
NAMES_RESTS_BEHIND: Final = 8
"""Pause between classification batches while the node is catching up, as a multiple of batch time.

Responding to peers also needs the interpreter, and classification can wait.
"""
NAMES_LOOKED_UP: Final = 4_096
"""Maximum number of unclassified listings collected per order book scan.

A scan takes a few milliseconds per million listings.
"""
NAMES_UNTOLD_MAX: Final = 16_384
"""Maximum number of listings whose "new listing" notification is deferred until classification.

Saved searches are not notified of any further listings, as with a bulk sync.
"""
LEARNT_MAX: Final = 1_000
"""Maximum number of the user's category corrections to store, which is more than anyone makes."""

OTHER: Final = "other"
"""The fallback category for a name that cannot be classified."""
_SEPARATORS: Final = re.compile(r"[,|\n\r\v\f\x1c-\x1e\x85\u2028\u2029]")
"""Matches the characters that would end a name or a line in the lexicon format."""
_load_lock: Final = threading.Lock()


def listed_names() -> Lexicon:
    """Return the built-in product lexicon. A lock keeps two threads from loading two copies."""
    with _load_lock:
        return shipped_names()


class CustomLexicon(NamedTuple):
    """A lexicon, and the lines that it adds to the built-in one."""

    lexicon: Lexicon
    lines: Sequence[ThingLine]


class NameClassifier:
    """Classifies listing names with the built-in lexicon and the user's corrections.

    It can be used from any thread. Corrections are stored in the file `path`, if one is given.
    """

    def __init__(self, path: Path | None = None) -> None:
        self._file: PrivateFile[tuple[str, ...]] = PrivateFile(path, tuple[str, ...], ())
        self._own: _Corrections | None = None
        self._kinds: dict[tuple[Side, str, str], str] = {}

    @property
    def names(self) -> Lexicon:
        """The product lexicon with the user's corrections. First access takes up to a second."""
        return self._corrections.custom.lexicon

    def custom_lexicon(self) -> CustomLexicon:
        """Return `names` together with the lines from which another process can rebuild it."""
        return self._corrections.custom

    @property
    def _corrections(self) -> _Corrections:
        corrections = self._own
        if corrections is None:
            corrections = self._own = _Corrections.of(self.lines())
        return corrections

    def version(self) -> str:
        """Return a hash of the built-in lexicon, its matching code and the user's corrections."""
        corrections = "\n".join(self._file.read()).encode()
        return hashlib.blake2b(_shipped_digest() + corrections, digest_size=16).hexdigest()

    def lines(self) -> tuple[str, ...]:
        """Return the user's category corrections as "category: product name" lines, oldest first.

        For example, "tools/jigs: Dowel jig" puts the name "Dowel jig" in the category "tools/jigs".
        """
        return self._file.read()

    def learn(self, name: str, category: str) -> bool:
        """Store the user's correction that `name` belongs in `category`.

        Returns whether this may have changed the name's product type, in which case listings must
        be reclassified. Only the latest `LEARNT_MAX` corrections are retained.
        """
        if self.category(name) == category:
            return False
        name_key = _key(name)
        other_lines = [line for line in self.lines() if _key(line.partition(": ")[2]) != name_key]
        self._file.write((*other_lines, f"{category}: {' '.join(name.split())}")[-LEARNT_MAX:])
        self._own, self._kinds = None, {}
        return listed_names().meaning(name).thing is None

    def asked(self, category: str) -> CategoryFilter:
        """Return the listing filter for a category that is given without a product name."""
        return CategoryFilter(category, _product_of_category(category) or category + SEPARATOR)

    def prepare(self) -> None:
        """Load the lexicon now, so that later calls do not block."""
        self.names.meaning("")
        # Loading temporarily needs twice the memory that the lexicon retains.
        trim_heap()

    def has_read(self, said: Offer | Request) -> bool:
        """Return whether a listing's product type is known without classifying a new name."""
        return said.carriage is not None or _cache_key(said) in self._kinds

    def kind(self, said: Offer | Request) -> str:
        """Return the product type of an offer or request payload. See `geo.product_kinds`."""
        if (ride_kind := way_kind(said)) is not None:
            return ride_kind
        cache_key = _cache_key(said)
        kind = self._kinds.get(cache_key)
        if kind is None:
            kind = without_destination(listing_kind(*cache_key, self.names))
            if len(self._kinds) >= KINDS_REMEMBERED:
                self._kinds = {}
            self._kinds[cache_key] = kind
        return kind

    def is_surely_in(self, name: str, chosen: str, category: str | None) -> bool:
        """Return whether a listing is in `category` with enough confidence to act automatically.

        Args:
            name: the listing's name.
            chosen: the category that the listing's author chose. If it is within `category`, the
                name is not checked.
            category: the category of an automation rule, or None for all categories.
        """
        if category is None or includes_category(category, chosen):
            return True
        meaning = self.names.meaning(name)
        return meaning.likeness >= SURE and self.asked(category).names(meaning.thing)

    def category_of(self, said: Offer | Request) -> str:
        """Return a listing's top-level category: from its name, or else the author's choice."""
        kind = self.kind(said)
        return (said.category if is_unknown(kind) else kind).partition("/")[0]

    def same(self, one: str, other: str) -> float:
        """Return the confidence, from 0 to 1, that two names refer to the same product."""
        return self.names.same(one, other)

    def knows(self, name: str) -> bool:
        """Return whether a name has a known category or product, even if it fits two categories."""
        return self.category(name) != OTHER or self.names.meaning(name).thing is not None

    def read_ahead(self, names: Iterable[object]) -> None:
        """Classify `names` in advance so that later `category` and `kind` calls are quick.

        Takes a few milliseconds per name. Skips non-strings.
        """
        for name in names:
            if isinstance(name, str):
                self.names.classification(name)

    def category(self, name: str) -> str:
        """Return a name's category, preferring the user's correction.

        Returns `OTHER` if the category is unknown or ambiguous.
        """
        return (
            self._corrections.categories.get(_key(name))
            or self.names.meaning(name).category
            or OTHER
        )


class _Corrections(NamedTuple):
    """The user's category corrections, and the lexicon extended with them."""

    categories: dict[str, str]
    """Maps each normalised name to the category that the user chose for it."""
    custom: CustomLexicon
    """The built-in lexicon, plus the corrected names that it does not recognise."""

    @classmethod
    def of(cls, lines: tuple[str, ...]) -> _Corrections:
        shipped = listed_names()
        categories, extra_lines = dict[str, str](), list[ThingLine]()
        for line in lines:
            category, _, name = line.partition(": ")
            categories[_key(name)] = category
            # Only unrecognised names extend the lexicon: a ladder is a ladder in any category.
            if shipped.meaning(name).thing is None:
                extra_lines += _thing_lines(name, category)
        return cls(categories, CustomLexicon(shipped.with_lines(extra_lines), extra_lines))


def _thing_lines(name: str, category: str) -> list[ThingLine]:
    """Return a list with the lexicon line that defines `name` in `category`.

    The list is empty if that line would be invalid.
    """
    # Treat a whole title as one name, regardless of its commas and its length.
    alias = " ".join(_SEPARATORS.sub(" ", name).split())[:WAY_LENGTH_MAX]
    # Also define its core name, or a search for "boat varnish" would miss "Boat varnish, full tin".
    # A correction of one model says nothing about other models.
    core = listed_names().core_name(name)
    short = "" if core.model else _SEPARATORS.sub(" ", " ".join(core.name))[:WAY_LENGTH_MAX]
    try:
        (line,) = read_lines(f"{category}: {alias}, {short}")
    except UsageError:
        return []
    thing = _product_of_category(category)
    return [line if thing is None else line._replace(thing=thing)]


def _product_of_category(category: str) -> str | None:
    """Return the product that a subcategory is named after (drill for "tools/drill"), or None."""
    _, separator, last_segment = category.rpartition(SEPARATOR)
    meaning = listed_names().meaning(last_segment.replace("-", " ")) if separator else None
    return meaning.thing if meaning is not None and meaning.likeness >= SURE else None


def _cache_key(payload: Offer | Request) -> tuple[Side, str, str]:
    return (
        Side.OFFER if isinstance(payload, Offer) else Side.REQUEST,
        payload.name,
        payload.category,
    )


def category_of_name(name: str) -> str:
    """Return a name's category in the built-in lexicon, or `OTHER` if unknown or ambiguous."""
    return listed_names().meaning(name).category or OTHER


def _key(name: str) -> str:
    return " ".join(folded(name).split())


@cache
def _shipped_digest() -> bytes:
    """Return a hash of the built-in lexicon's data and of the code that interprets it."""
    digest = hashlib.blake2b(bytes([FOLDING]))
    for part in ("product_kinds.py", "ride_matching.py", "lexicon"):
        for file in _walk_files(files("passby.geo") / part):
            digest.update(file.read_bytes())
    return digest.digest()


def _walk_files(root: Traversable) -> Iterator[Traversable]:
    if root.is_file():
        if not root.name.endswith(".pyc"):
            yield root
        return
    for child in sorted(root.iterdir(), key=lambda entry: entry.name):
        yield from _walk_files(child)


# Background classification of listings that arrive in large numbers.
#
# A few names are classified inline while their listings are inserted. When many arrive at once, as
# after a long time offline, the rest enter the order book without a kind and match by category
# only. Subscribers are notified of such a listing only after a thread has classified its name.

log = logging.getLogger(__name__)


class BackgroundClassifier:
    """Assigns product types to the listings in both order books, inline or in the background.

    Args:
        meanings: the name classifier.
        chains: the ledger, from which the listings' names are read.
        is_alone: whether to classify every name inline, without a background task.
        tell: the callback for each listing whose notification was deferred until it was classified.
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
        self._is_inline = is_alone
        self._notify = tell
        self._is_ready = is_alone
        """Whether the lexicon has been loaded, which takes up to a second."""
        self._load_lock = trio.Lock()
        self._inline_budget = NAMES_AT_ONCE
        """Number of names that may still be classified inline before the time `_budget_reset_s`."""
        self._budget_reset_s = 0.0
        self._pending_notifications: set[bytes] = set()
        self._unclassified: list[bytes] = []
        self._outdated: list[bytes] = []
        """The IDs of listings to reclassify because the lexicon has changed."""
        self._wakeup = trio.Event()

    def kind(self, said: Offer | Request, *, is_own: bool) -> str | None:
        """Return the product type of an arriving listing, or None if it must be deferred.

        After None, the caller inserts the listing without a type and calls `later`. The user's own
        listings and cached names are never deferred.
        """
        if self._is_inline or is_own or self._meanings.has_read(said):
            return self._meanings.kind(said)
        now_s = trio.current_time()
        if now_s >= self._budget_reset_s:
            self._inline_budget, self._budget_reset_s = NAMES_AT_ONCE, now_s + NAMES_EVERY_S
        if not self._is_ready or self._inline_budget <= 0:
            return None
        self._inline_budget -= 1
        return self._meanings.kind(said)

    def later(self, lot_id: bytes, *, tell: bool) -> None:
        """Schedule background classification of a listing that is already in its order book.

        With `tell`, the notification callback is called once the listing is classified, unless
        `NAMES_UNTOLD_MAX` notifications are already pending.
        """
        if tell and len(self._pending_notifications) < NAMES_UNTOLD_MAX:
            self._pending_notifications.add(lot_id)
        self._wakeup.set()

    def correct(self, name: str, category: str, books: Sequence[Book]) -> None:
        """Store the user's correction that `name` belongs in `category`, and reclassify if needed.

        A storage error, such as a full disk, is only logged.
        """
        try:
            if self._meanings.learn(name, category):
                self.renew(books)
        except LocalError as error:
            log.warning("could not save the category of a name: %s", error)

    def renew(self, books: Sequence[Book]) -> None:
        """Schedule all listings in `books` for reclassification after a lexicon change."""
        self._outdated = [lot_id for book in books for lot_id in _split_ids(book.held_ids())]
        self._wakeup.set()
        if self._is_inline:
            while batch := self._next_batch(books):
                for lot_id, kind in self._classify_batch(self._chains.reader, ids=batch):
                    self._record_kind(books, lot_id, kind)

    @property
    def is_behind(self) -> bool:
        """Whether some listings are still waiting to be reclassified after a lexicon change."""
        return bool(self._outdated)

    async def prepare(self) -> None:
        """Load the lexicon in a worker thread, unless it is already loaded."""
        async with self._load_lock:
            if not self._is_ready:
                await trio.to_thread.run_sync(self._meanings.prepare)
                self._is_ready = True

    async def run(self, books: Callable[[], Sequence[Book]]) -> None:
        """Classify unclassified and outdated listings in batches, until cancelled.

        Returns at once if all names are classified inline (`is_alone`).
        """
        if self._is_inline:
            return
        await self.prepare()
        while True:
            self._wakeup = trio.Event()
            while batch := self._next_batch(books()):
                began_s = trio.current_time()
                try:
                    classified = await self._chains.read(partial(self._classify_batch, ids=batch))
                except LocalError as error:
                    log.warning("could not classify listing names: %s", error)
                    break
                for lot_id, kind in classified:
                    self._record_kind(books(), lot_id, kind)
                # Leave at least half of the time to other tasks, and most of it during a bulk sync.
                pause_factor = NAMES_RESTS_BEHIND if self._chains.pace.is_behind else 1
                await trio.sleep(max(BULK_PAUSE_S, pause_factor * (trio.current_time() - began_s)))
            await self._wakeup.wait()

    def _next_batch(self, books: Sequence[Book]) -> list[bytes]:
        """Pop the next batch of listing IDs to classify, taking unclassified listings first."""
        if not self._unclassified:
            self._unclassified = [
                lot_id for book in books for lot_id in book.unnamed(NAMES_LOOKED_UP)
            ]
        queue = self._unclassified or self._outdated
        batch = queue[-NAMES_BATCH:]
        del queue[-NAMES_BATCH:]
        return batch

    def _classify_batch(self, reader: SqliteReader, *, ids: list[bytes]) -> list[tuple[bytes, str]]:
        payloads = ((lot_id, said_in(reader.record(lot_id))) for lot_id in ids)
        # A listing whose payload has been erased is about to be removed, so its kind is irrelevant.
        return [
            (lot_id, self._meanings.kind(payload) if payload else UNKNOWN)
            for lot_id, payload in payloads
        ]

    def _record_kind(self, books: Sequence[Book], lot_id: bytes, kind: str) -> None:
        for book in books:
            lot = book.get(lot_id)
            if lot is not None and lot.kind != kind:
                classified = structs.replace(lot, kind=kind)
                book.insert(classified)
                if lot_id in self._pending_notifications:
                    self._notify(classified)
        self._pending_notifications.discard(lot_id)


def _split_ids(joined: bytes) -> Iterator[bytes]:
    return (joined[offset : offset + 32] for offset in range(0, len(joined), 32))


def trim_heap() -> None:
    """Return freed heap memory to the operating system after a temporary peak.

    This calls glibc's `malloc_trim`. Other allocators retain less, and there it does nothing.
    """
    trim = getattr(ctypes.CDLL(None), "malloc_trim", None)
    if trim is not None:
        trim(0)
