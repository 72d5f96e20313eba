"""Matches maker notices against the user's inventory, locally and privately.

Matching runs when a notice arrives, when an item is added or changes, and every hour. A notice
therefore reaches the owner even if the item has changed hands or the node was offline since the
notice was published.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from typing import Final, NamedTuple

import trio

from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.features.items.inventory import OwnThing, OwnThings
from passby.node.features.makers.notice_replication import NoticeSet
from passby.protocol.maker_notice import NoticeFit, NoticeKind, SignedNotice, fits
from passby.protocol.product_description import Product

CONCERNED_LOOK_S: Final = 3600
"""Seconds between full comparisons of all maker notices with all items.

These are needed because some notices apply only to items of a certain age, and because a notice's
author may have become trusted.
"""
CONCERNED_GATHER_S: Final = 1
"""Seconds to wait for more changes before matching, since sync delivers them in bursts."""
CONCERNED_RESTS: Final = 9
"""Length of the pause after a matching pass, as a multiple of the time the pass took.

A peer that sends notices constantly can thus use only a tenth of the CPU time, however large the
inventory is.
"""
LOOKS_AT_ONCE: Final = 2048
"""Number of items and candidate notices to check before yielding to other tasks.

Each check takes a few microseconds.
"""


class Concern(NamedTuple):
    """A maker notice together with the user's items to which it applies.

    Attributes:
        notice: the signed notice.
        things: each affected item and the certainty of the match, by item ID, oldest first.
        is_makers_word: whether any of the items names the notice's author as its maker. If not, the
            notice is only a claim by someone whom the user trusts, or by the maker of another of
            the user's items.
    """

    notice: SignedNotice
    things: Mapping[bytes, tuple[OwnThing, NoticeFit]]
    is_makers_word: bool


class Concerned:
    """Matches maker notices against the user's inventory and reports the matches."""

    def __init__(
        self,
        things: OwnThings,
        notices: NoticeSet,
        clock: Clock,
        is_trusted: Callable[[bytes], bool],
        is_silent: Callable[[bytes], bool],
    ) -> None:
        self._things = things
        self._notices = notices
        self._clock = clock
        self._is_trusted = is_trusted
        self._is_silent = is_silent
        self._makers: frozenset[bytes] = frozenset()
        self._new: list[SignedNotice] = []
        self._changed: dict[int, OwnThing] = {}
        self._news = trio.Event()
        self.on_concerned = Callbacks[Callable[[Concern], None]]()
        """Callbacks for each notice that applies to the user's items, unless its maker is muted.

        The same notice may be reported more than once.
        """
        self.on_looked = Callbacks[Callable[[Sequence[SignedNotice], Sequence[Concern]], None]]()
        """Callbacks for each batch of newly received notices and the matches found among them."""
        things.on_changed(self._see_thing)
        notices.on_new(self._see_notices)

    def is_heard(self, notice: SignedNotice) -> bool:
        """Return whether a notice is credible for items that do not name their maker.

        It is if the user trusts its author, or if it comes from the maker of another of the user's
        items.
        """
        return self._is_trusted(notice.author) or not self._makers.isdisjoint(notice.makers)

    def _see_thing(self, thing: OwnThing) -> None:
        if thing.is_here:
            self._changed[thing.number] = thing
            self._news.set()

    def _see_notices(self, notices: Iterable[SignedNotice]) -> None:
        self._new.extend(notices)
        self._news.set()

    async def run(self) -> None:
        """Match notices against the inventory and call the callbacks, until cancelled."""
        next_s = trio.current_time()
        while True:
            if trio.current_time() >= next_s:
                next_s = trio.current_time() + CONCERNED_LOOK_S
                self._tell(await self.every())
            with trio.move_on_at(next_s):
                await self._news.wait()
                await trio.sleep(CONCERNED_GATHER_S)
            begun_s = trio.current_time()
            await self._look()
            await trio.sleep(CONCERNED_RESTS * (trio.current_time() - begun_s))

    async def _look(self) -> None:
        """Match the notices that arrived and the items that changed since the previous pass."""
        self._news = trio.Event()
        new, self._new = self._new, []
        changed, self._changed = list(self._changed.values()), {}
        if changed:
            self._tell(await self.find(self._notices, changed))
        if new:
            found = await self.find(new, self._things.every())
            self._tell(found)
            for tell in self.on_looked:
                tell(new, found)

    def _tell(self, found: Iterable[Concern]) -> None:
        for concern in found:
            if not self._is_silent(concern.notice.author):
                for tell in self.on_concerned:
                    tell(concern)

    async def every(self) -> list[Concern]:
        """Return all notices that apply to the user's items, most urgent first.

        Among notices of one kind, those from an item's own maker come first, and then the newest.
        """
        return await self.find(self._notices, self._things.every())

    async def about(self, thing: OwnThing) -> list[Concern]:
        """Return the notices that apply to one item, most urgent first, as `every` does."""
        return await self.find(self._notices, [thing])

    async def find(
        self, notices: Iterable[SignedNotice], things: Iterable[OwnThing]
    ) -> list[Concern]:
        addressed = _Addressed(notices)
        found: dict[bytes, dict[bytes, tuple[OwnThing, NoticeFit]]] = defaultdict(dict)
        named: dict[bytes, SignedNotice] = {}
        makers, now_ms = set(self._makers), self._clock()
        looks = 0
        for thing in things:
            looks += 1
            if looks >= LOOKS_AT_ONCE:
                looks = 0
                await trio.lowlevel.checkpoint()
            product = thing.life.product
            if product is None or not thing.is_here:
                continue
            if product.maker is not None:
                makers.add(product.maker)
            for notice in addressed.about(product):
                looks += 1
                fit = fits(notice, product, thing.life.opened_ms, now_ms)
                if fit is not NoticeFit.NO:
                    found[notice.id][thing.id] = thing, fit
                    named[notice.id] = notice
        self._makers = frozenset(makers)
        concerns = [
            Concern(named[key], about, _name_maker(named[key].makers, about.values()))
            for key, about in found.items()
        ]
        return sorted(
            (one for one in concerns if one.is_makers_word or self.is_heard(one.notice)),
            key=lambda one: (
                _ORDER[one.notice.said.kind],
                not one.is_makers_word,
                -one.notice.at_ms,
            ),
        )

    def recalls(
        self, product: Product, opened_ms: int | None
    ) -> list[tuple[SignedNotice, NoticeFit]]:
        """Return the credible recalls for a product outside the inventory, such as an offer.

        Each recall comes with the certainty of the match. `opened_ms` is when the product was
        opened, or None if it is unopened.
        """
        found: list[tuple[SignedNotice, NoticeFit]] = []
        for notice in _Addressed(self._notices).about(product):
            fit = fits(notice, product, opened_ms, self._clock())
            is_heard = product.maker in notice.makers or (
                self.is_heard(notice) and not self._is_silent(notice.author)
            )
            if notice.said.kind is NoticeKind.RECALL and fit is not NoticeFit.NO and is_heard:
                found.append((notice, fit))
        return found


class _Addressed:
    """An index of notices by GTIN, or by maker key for notices that have no GTIN."""

    def __init__(self, notices: Iterable[SignedNotice]) -> None:
        self._by_gtin: dict[str, list[SignedNotice]] = defaultdict(list)
        self._by_maker: dict[bytes, list[SignedNotice]] = defaultdict(list)
        for notice in notices:
            if notice.said.gtin is None:
                for maker in notice.makers:
                    self._by_maker[maker].append(notice)
            else:
                self._by_gtin[notice.said.gtin.zfill(14)].append(notice)

    def about(self, product: Product) -> Iterator[SignedNotice]:
        if product.gtin is not None:
            yield from self._by_gtin.get(product.gtin.zfill(14), ())
        if product.maker is not None:
            yield from self._by_maker.get(product.maker, ())


def _name_maker(makers: Set[bytes], things: Iterable[tuple[OwnThing, NoticeFit]]) -> bool:
    return any(one.life.product and one.life.product.maker in makers for one, _ in things)


_ORDER: Final = {kind: place for place, kind in enumerate(NoticeKind)}
