"""The parts of learning, joined with the node."""

from __future__ import annotations

import logging
import os
import random
import sys
from collections import deque
from collections.abc import Callable, Collection, Mapping
from typing import Final

import msgspec
import numpy as np
import trio

from passby.geo.book_lots import BookLot, Side
from passby.geo.lexicon.classify import listed_categories
from passby.geo.ride_matching import is_way
from passby.node import installation
from passby.node.api.service import Service
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.features.items.api import ItemsFeature
from passby.node.features.items.inventory import OwnThing, OwnThings
from passby.node.features.learning import train
from passby.node.features.learning.depletion_forecast import Supplies
from passby.node.features.learning.location_prediction import NextPlaces
from passby.node.features.learning.market_history import DAY_MS
from passby.node.features.learning.recommendations import (
    Chances,
    Hints,
    HomeHabits,
    Suits,
    Together,
)
from passby.node.features.learning.report_text import kind_words, reason_words
from passby.node.features.learning.responses import Reasons
from passby.node.features.learning.search_counts import OwnSearches, SearchPool
from passby.node.features.learning.trained_models import KindDemand, KindPrice, Learned
from passby.node.features.sensors.api import SensorsFeature
from passby.node.home.data_directory import Home
from passby.node.market.name_classifier import NameClassifier
from passby.node.market.offer_entries import first_id
from passby.node.notifications.from_events import thing_called
from passby.node.notifications.notice_store import Notice, NoticeStore, notice_id, shortened
from passby.node.parsing.import_files import DAMAGED_ZIP
from passby.node.parsing.times import local_zone
from passby.node.participant import Participant
from passby.protocol.errors import LocalError
from passby.protocol.i18n import Catalogue, use_catalogue
from passby.protocol.i18n import gettext as _


class Parts:
    """What learns, and what it hears of."""

    def __init__(self, service: Service) -> None:
        node, home = service.participant, Home(service.home)
        clock = node.clock
        meanings, sensing = node.market.meanings, service.feature(SensorsFeature)
        self.learner = Learner(home, clock, lambda: node.circle.own)
        keeping = service.feature(ItemsFeature)
        self.kinds_at_home = KindsAtHome(keeping.things, meanings)
        self.next_places = NextPlaces(sensing.sensors, clock, local_zone())
        self.searches = searches = OwnSearches(
            home.searched_path,
            node.identity.key,
            meanings,
            listed_categories,
            clock,
            os.urandom,
        )
        service.on_look.append(searches.note)
        self.pool = SearchPool(
            home.pooled_path,
            node.network,
            lambda: searches.told() if home.config().pool and not home.is_trip else b"",
            clock,
            node.peer_identities.of,
        )
        self.supplies = supplies = Supplies(keeping.things, sensing.sensors, clock)
        keeping.lasts = sensing.drafts.lasts = supplies.lasts
        supplies.on_found(sensing.drafts.look)
        OfferHints(
            node,
            service.notices,
            self.learner,
            lambda: home.config().hints,
            service.spoken,
            self.kinds_at_home,
        )
        service.tasks |= {
            "learning": self.learner.run,
            "where the person may be": self.next_places.run,
            "what neighbours look for": self.pool.run,
            "when things run out": supplies.run,
        }


# Hints: offers that this person may want without having asked, a few a week.

HOME_THINGS_MAX: Final = 500
"""A household has no more kinds of things that say something of it; a shop's stock says nothing."""

HINT_FRESH_MS: Final = 24 * 3600 * 1000
"""An older offer was seen by others, and is found by looking."""
# Which kinds of things this person has at home.


class KindsAtHome:
    """The kinds of the things that are here, looked up once."""

    def __init__(self, things: OwnThings, meanings: NameClassifier) -> None:
        self._things = things
        self._meanings = meanings
        self._kinds: frozenset[str] | None = None
        things.on_changed(self._forget)

    def _forget(self, _thing: OwnThing) -> None:
        self._kinds = None

    def __call__(self) -> frozenset[str]:
        """Return the kinds, of the newest HOME_THINGS_MAX things."""
        if self._kinds is None:
            here = deque((one for one in self._things.every() if one.is_here), HOME_THINGS_MAX)
            names = self._meanings.names
            found = (names.meaning(one.life.product.name).thing for one in here if one.life.product)
            self._kinds = frozenset(kind for kind in found if kind is not None)
        return self._kinds


class OfferHints:
    """Tells of new offers that suit this person.

    Args:
        node: whose market tells of offers.
        learner: says what suits.
        is_wanted: whether the person wants hints.
        language: in which they are read; None is English.
        has: gives the kinds of the things at home.
    """

    def __init__(
        self,
        node: Participant,
        book: NoticeStore,
        learner: Learner,
        is_wanted: Callable[[], bool],
        language: Catalogue | None,
        has: Callable[[], frozenset[str]],
    ) -> None:
        self._has = has
        self._node = node
        self._book = book
        self._learner = learner
        self._is_wanted = is_wanted
        self._language = language
        self._hints = Hints(
            [one.at_ms / DAY_MS for one in reversed(book.latest()) if one.kind == "hint"]
        )
        node.market.on_lot(self._see)

    def _see(self, lot: BookLot) -> None:
        now_ms = self._node.clock()
        # After a start the market tells of every open lot.
        if lot.side is not Side.OFFER or lot.kind is None or lot.at_ms < now_ms - HINT_FRESH_MS:
            return
        if is_way(lot.kind) or lot.author in {*self._node.circle.own, self._node.chains.author}:
            return
        first = first_id(self._node.chains, lot.id)
        named = notice_id("hint", first)
        if self._book.knows(named) or not self._is_wanted():
            return
        chance, because = self._learner.suits(lot.kind, self._has())
        if not self._hints.is_worth(chance, now_ms / DAY_MS, lot.kind):
            return
        with use_catalogue(self._language):
            told: Reasons = {
                "because": list(map(kind_words, because)),
                "is_habit": because == (lot.kind,),
            }
            text = _(
                "{who} offers {thing}. {why}",
                who=self._node.names.shown(lot.author),
                thing=thing_called(self._node, lot.id),
                why=reason_words(told),
            )
        self._book.add(
            Notice(named, "hint", shortened(text), now_ms, lot.author.hex(), first.hex())
        )


# Learns again from time to time, and answers from what was learnt the last time.

LEARN_EVERY_S: Final = 6 * 3600
"""What is wanted here hardly changes within a few hours."""
LEARN_FIRST_S: Final = 120
"""After a start the node has better things to do."""
LEARN_WITHIN_S: Final = 900
"""A year of a busy street takes half a minute on an idle machine."""
LEARN_SPREAD_S: Final = 1800
"""Of guests on one machine not all begin at once."""

log = logging.getLogger(__name__)
_NOTHING: Final = Learned(0, 0)
_MODEL: Final = "model"


class Learner:
    """What this node has learnt.

    Args:
        home: where it is kept.
        clock: returns Unix milliseconds.
        own: gives the devices of this person.
        spread_s: within so many seconds after the start it learns first.
    """

    def __init__(
        self,
        home: Home,
        clock: Clock,
        own: Callable[[], Collection[bytes]] = frozenset,
        spread_s: float = LEARN_SPREAD_S,
    ) -> None:
        self._own = own
        self._learnt = 0
        self._spread_s = spread_s
        self._home = home
        self._clock = clock
        self._learning = trio.Lock()
        self.on_learned = Callbacks[Callable[[], None]]()
        """Called whenever something new was learnt."""
        self.learned = _NOTHING
        self._demand: Mapping[str, KindDemand] = {}
        self._prices: Mapping[tuple[str, str], KindPrice] = {}
        self._together: Together | None = None
        self._names: list[str] = []
        self._numbers: dict[str, int] = {}
        self._habits = HomeHabits()
        self._load()

    async def run(self) -> None:
        """Learn every LEARN_EVERY_S, until cancelled."""
        await trio.sleep(LEARN_FIRST_S + random.random() * self._spread_s)  # noqa: S311  # no secret
        while True:
            if is_due(self.learned.at_ms, self._clock()):
                try:
                    await self.learn()
                except LocalError as error:
                    log.warning("nothing new is learnt: %s", error)
            await trio.sleep(LEARN_EVERY_S / 12)

    async def learn(self) -> None:
        """Learn now, in a process of its own; whoever asks meanwhile waits for the same."""
        before = self._learnt
        async with self._learning:
            if self._learnt > before:
                return
            # -P: what happens to lie in the working folder is not imported.
            named = [sys.executable, "-P", "-m", train.__name__, str(self._home.path)]
            told = [str(self._clock()), *sorted(one.hex() for one in self._own())]
            with trio.move_on_after(LEARN_WITHIN_S) as scope:
                done = await trio.run_process(
                    [*named, *told],
                    check=False,
                    capture_stderr=True,
                    env=installation.child_environment(),
                )
            if scope.cancelled_caught:
                raise LocalError("Learning took too long.", "See whether the machine is busy.")
            if done.returncode:
                last = done.stderr.decode(errors="replace").strip().splitlines()[-1:]
                raise LocalError("Nothing could be learnt.", "".join(last)[:500])
            await trio.to_thread.run_sync(self._load)
            self._learnt += 1
        for tell in self.on_learned:
            tell()

    def _load(self) -> None:
        """Read what the last run left; what is missing or damaged will be learnt anew."""
        folder = self._home.learned_path
        try:
            learned = msgspec.json.decode((folder / train.LEARNED).read_bytes(), type=Learned)
            with (
                (folder / train.TOGETHER).open("rb") as file,
                np.load(file, allow_pickle=False) as found,
            ):
                names = msgspec.json.decode(found["names"].tobytes(), type=list[str])
                weights = found["weights"].reshape(len(names), len(names))
        except FileNotFoundError:
            return
        except (*DAMAGED_ZIP, KeyError, msgspec.MsgspecError) as error:
            log.warning("what was learnt cannot be read, and is learnt anew: %r", error)
            return
        numbers = {name: number for number, name in enumerate(names)}
        habits = HomeHabits()
        for deed in learned.own:
            habits.got(numbers.setdefault(deed.kind, len(numbers)), deed.day)
        self._demand = {one.kind: one for one in learned.demand}
        self._prices = {(one.kind, one.coin): one for one in learned.prices}
        self._together = (
            Together(np.arange(len(names)), weights) if _is_used(learned, "advice") else None
        )
        self._numbers, self._names, self._habits = numbers, list(numbers), habits
        self.learned = learned

    @property
    def chances(self) -> Chances | None:
        """The chance that a thing goes within a day, see `price.PastSales.chances`.

        None while it tells no more than that things go at all.
        """
        return np.array(self.learned.chances) if _is_used(self.learned, "price") else None

    def demand(self, kind: str) -> KindDemand | None:
        """Return how much a kind is asked for here; None where that is not known."""
        return self._demand.get(kind)

    def price(self, kind: str, coin: str) -> KindPrice | None:
        """Return what a kind usually costs here.

        Args:
            kind: see `geo.kinds`.
            coin: as "EUR/H87".
        """
        return self._prices.get((kind, coin))

    def suits(self, kind: str, has: Collection[str] = ()) -> tuple[float, tuple[str, ...]]:
        """Return about how likely this person wants a kind within a week, and what speaks for it.

        Args:
            kind: what is on offer.
            has: the kinds of the things at home.
        """
        number = self._numbers.get(kind)
        if number is None:
            return 0.0, ()
        own = {self._numbers[one] for one in has if one in self._numbers}
        found: Suits = self._habits.suits(number, self._clock() / DAY_MS, self._together, own)
        return found.chance, tuple(self._names[one] for one in found.because)


def is_due(learnt_ms: int, now_ms: int) -> bool:
    """Tell whether it is time to learn again; what was learnt in the future had a wrong clock."""
    return not 0 <= now_ms - learnt_ms < LEARN_EVERY_S * 1000


def _is_used(learned: Learned, question: str) -> bool:
    """Tell whether what was learnt about a question is better than the simplest guess."""
    return any(one.question == question and one.used == _MODEL for one in learned.judged)
