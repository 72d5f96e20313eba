"""What the books have still to take in while the node catches up with its neighbours.

After a night asleep thousands of entries arrive within seconds. The ledger is written first, since
neighbours wait for it; the books follow in small slices. Two things wait here:

    news       entries that were stored one by one; each new lot among them is told of later
    places     where lots and requests stand that arrived in bulk; the ledger says how they are now

News wait only while more keep coming, and never longer than BOOKS_LATEST_S. Of places there may be
STALE_MAX: beyond that whoever brings bulk has to wait until the books have followed.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Sequence
from typing import Final, NamedTuple

import trio

from passby.ledger.frame_ingest import Places
from passby.node.callbacks import Callbacks
from passby.node.market.limits import BOOKS_REST_S
from passby.node.storage.limits import BULK_PAUSE_S, BULK_SLICE, LOAD_SLICE
from passby.protocol.entry import Record

LOTS_TOLD_MAX: Final = 64
"""Lots that change at once and are told of one by one: a quarter of what waits for a reader of the
event stream."""
BOOKS_LATER_MAX: Final = 4096
"""New entries that may wait for the books while a node is behind: some 2 MB as a rule, and a
quarter of a minute at 300 entries a second."""
BOOKS_LATEST_S: Final = 10.0
"""The longest that any of them waits before it is looked at: wishes and matches depend on it."""

LotPlace = tuple[bytes, int]
"""Where an offer or request stands: its author, and its number in the author's chain."""


class BacklogSlice(NamedTuple):
    """As much as is taken in at once."""

    news: Sequence[Record]
    lots: Sequence[LotPlace]
    requests: Sequence[LotPlace]


class Backlog:
    """Entries and places that wait for the books.

    Args:
        is_behind: whether the node has not yet stored all that neighbours send.
    """

    def __init__(self, is_behind: Callable[[], bool]) -> None:
        self._is_behind = is_behind
        self._news: list[Record] = []
        self._lots: dict[LotPlace, None] = {}
        self._requests: dict[LotPlace, None] = {}
        self._waiting_since_s = 0.0
        self._last_news_s = 0.0
        self._is_worked_off = False
        self._has_work = trio.Event()
        self._has_shrunk = trio.Event()

    def __len__(self) -> int:
        return len(self._news) + len(self._lots) + len(self._requests)

    def put_off(self, news: Sequence[Record]) -> bool:
        """Keep news for later, if there is a reason to and room; else return False."""
        self._last_news_s = trio.current_time()
        if not self._is_behind() or len(self._news) + len(news) > BOOKS_LATER_MAX:
            return False
        if not self._news:
            self._waiting_since_s = self._last_news_s
        self._news += news
        self._has_work.set()
        return True

    async def add(self, places: Places, most: int) -> None:
        """Keep places for later; return once no more than `most` wait, or nobody takes them in."""
        self._lots.update(dict.fromkeys(places.lots))
        self._requests.update(dict.fromkeys(places.requests))
        self._has_work.set()
        while self._is_worked_off and len(self._lots) + len(self._requests) > most:
            await self._has_shrunk.wait()

    def forget_authors(self, authors: Container[bytes]) -> None:
        """Drop the news of authors that are no longer kept here."""
        self._news = [one for one in self._news if one.entry.author not in authors]

    def forget_entry(self, entry_id: bytes) -> None:
        """Drop the news of an entry whose text was erased."""
        self._news = [one for one in self._news if one.entry.id != entry_id]

    async def work_off(self, take_in: Callable[[BacklogSlice], None]) -> None:
        """Call `take_in` with what waits, slice by slice, until cancelled."""
        self._is_worked_off = True
        try:
            while True:
                await self._has_work.wait()
                await trio.sleep(self._take_slice(take_in))
        finally:
            # Whoever waits in `add` must not wait for ever.
            self._is_worked_off = False
            self._has_shrunk.set()

    def _take_slice(self, take_in: Callable[[BacklogSlice], None]) -> float:
        """Have a slice taken in; return for how many seconds to pause then."""
        news: list[Record] = []
        may_wait = self._may_news_wait()
        if not may_wait:
            news, self._news = self._news[:LOAD_SLICE], self._news[LOAD_SLICE:]
        lots, requests = _last_of(self._lots), _last_of(self._requests)
        take_in(BacklogSlice(news, lots, requests))
        self._has_shrunk.set()
        self._has_shrunk = trio.Event()
        if lots or requests:
            return BULK_PAUSE_S
        if not self._news:
            self._has_work = trio.Event()
        return BOOKS_REST_S / 4 if may_wait else BULK_PAUSE_S

    def _may_news_wait(self) -> bool:
        """Tell whether the node is still busy with newer entries, and these are not too old."""
        now_s = trio.current_time()
        more_come = now_s < self._last_news_s + BOOKS_REST_S
        return self._is_behind() and more_come and now_s < self._waiting_since_s + BOOKS_LATEST_S


def _last_of(places: dict[LotPlace, None]) -> list[LotPlace]:
    """Take up to BULK_SLICE places out of `places`, the newest first."""
    return [places.popitem()[0] for _ in range(min(BULK_SLICE, len(places)))]


# Lots of which less is left, or more, or nothing: noted one by one, and told once a step is done.
#
# Whoever shows lots looks again then. After a night asleep thousands have changed: that is told in
# one word, since nobody could read as many.

TellLeft = Callable[[bytes | None, int], None]
"""Hears of a lot's id and what is free to be had of it, 0 once it has left; None for many lots."""


class ChangedLots:
    """What has changed since it was last told."""

    def __init__(self) -> None:
        self._left: dict[bytes, int] = {}
        self.on_left = Callbacks[TellLeft]()
        """Called with each lot of which another amount is left."""

    def note(self, lot_id: bytes, left: int) -> None:
        self._left[lot_id] = left

    def tell(self) -> None:
        """Tell what was noted."""
        noted, self._left = self._left, {}
        shown = noted if len(noted) <= LOTS_TOLD_MAX else {None: 0}
        for lot_id, left in shown.items():
            for callback in self.on_left:
                callback(lot_id, left)
