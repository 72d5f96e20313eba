"""Connects the learning models to the node: periodic training, lookups and offer hints."""

from __future__ import annotations

import logging
import os
import random
import sys
from collections import deque
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Final

import msgspec
import numpy as np
import trio

from passby.geo.book_lots import BookLot, Side
from passby.geo.lexicon.classify import listed_categories
from passby.geo.product_kinds import base_kind, kind_of
from passby.geo.ride_matching import is_way
from passby.node import _wakeups, installation
from passby.node.api.service import Service
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.features.items.api import ItemsFeature
from passby.node.features.items.inventory import Inventory, OwnThing
from passby.node.features.learning import training_process
from passby.node.features.learning.depletion_forecast import DepletionForecaster
from passby.node.features.learning.local_prices import local_prices
from passby.node.features.learning.location_prediction import NextPlaces
from passby.node.features.learning.poor_ratings import poorly_rated_sellers
from passby.node.features.learning.price_planning import Chances
from passby.node.features.learning.recommendations import Hints, HomeHabits, Recommender, Suits
from passby.node.features.learning.report_text import kind_words, reason_words
from passby.node.features.learning.responses import Reasons
from passby.node.features.learning.search_counts import OwnSearches, SearchPool
from passby.node.features.learning.trained_models import KindDemand, KindPrice, Learned
from passby.node.features.learning.training_data import DAY_MS, coin_of
from passby.node.features.sensors.api import SensorsFeature
from passby.node.home.data_directory import Home
from passby.node.idle_scheduling import collect_in_slices
from passby.node.market.expiry_price import Goods, LocalPrices, days_left
from passby.node.market.listing_edit_entries import first_id
from passby.node.market.name_classifier import NameClassifier
from passby.node.notifications.from_events import quoted_title
from passby.node.notifications.notice_store import Notice, NoticeStore, notice_id, shortened
from passby.node.parsing.import_file_helpers import DAMAGED_ZIP
from passby.node.participant import Participant
from passby.node.storage.trade_index import IndexedTrade
from passby.protocol.errors import LocalError
from passby.protocol.i18n import Catalogue, use_catalogue
from passby.protocol.i18n import gettext as _


class LearningComponents:
    """Creates the components of the learning feature and registers their callbacks and tasks."""

    def __init__(self, service: Service) -> None:
        node, home = service.participant, Home(service.home)
        clock = node.clock
        classifier, sensors_feature = node.market.meanings, service.feature(SensorsFeature)
        self.learner = Learner(
            home,
            clock,
            lambda: node.web_of_trust.own,
            _trades=lambda: node.chains.trade_index.of_parties(node.web_of_trust.own),
        )

        def look_up_prices(goods: Goods) -> LocalPrices | None:
            kind = kind_of(Side.OFFER, goods.name, "", classifier.names)
            price = self.learner.price(kind, coin_of(goods.currency, goods.unit))
            days = days_left(goods.best_before_ms, clock())
            return None if price is None else local_prices(price, self.learner.chances, days)

        service.pricing.local_prices = look_up_prices
        items_feature = service.feature(ItemsFeature)
        self.kinds_at_home = KindsAtHome(items_feature.things, classifier)
        self.next_places = NextPlaces(sensors_feature.sensors, clock, zone=None)
        self.searches = searches = OwnSearches(
            home.searched_path,
            node.identity.key,
            classifier,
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
        self.supplies = supplies = DepletionForecaster(
            items_feature.things, sensors_feature.sensors, clock
        )
        items_feature.lasts = sensors_feature.drafts.lasts = supplies.lasts
        supplies.on_found(sensors_feature.drafts.reevaluate)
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


# Hints: a few unsolicited notifications a week about offers that the user may want.

HOME_THINGS_MAX: Final = 500
"""Maximum number of inventory items used for recommendations.

A household has no more items that reveal its interests, and a shop's stock reveals none.
"""

HINT_FRESH_MS: Final = 24 * 3600 * 1000
"""Maximum age of an offer for a hint. Others have seen an older offer, and a search finds it."""


class KindsAtHome:
    """Callable that returns the product types in the user's inventory, cached until it changes."""

    def __init__(self, things: Inventory, meanings: NameClassifier) -> None:
        self._things = things
        self._classifier = meanings
        self._kinds: frozenset[str] | None = None
        things.on_changed(self._invalidate)

    def _invalidate(self, _thing: OwnThing) -> None:
        self._kinds = None

    def __call__(self) -> frozenset[str]:
        """Return the product types of the newest `HOME_THINGS_MAX` items that the user has."""
        if self._kinds is None:
            items = deque((item for item in self._things.every() if item.is_here), HOME_THINGS_MAX)
            names = self._classifier.names
            kinds = (
                names.meaning(item.life.product.name).thing for item in items if item.life.product
            )
            self._kinds = frozenset(kind for kind in kinds if kind is not None)
        return self._kinds


class OfferHints:
    """Notifies the user of new offers that the recommendation model rates highly.

    Args:
        node: the node whose market reports new offers.
        book: the store to which the notifications are added.
        learner: scores each offer for the user.
        is_wanted: returns whether the user has hints enabled.
        language: the translation catalogue for the notifications, or None for English.
        has: returns the product types in the user's inventory.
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
        self._owned_kinds = has
        self._node = node
        self._book = book
        self._learner = learner
        self._hints_enabled = is_wanted
        self._language = language
        self._hints = Hints(
            [notice.at_ms / DAY_MS for notice in reversed(book.latest()) if notice.kind == "hint"]
        )
        node.market.on_lot(self._on_listing)

    def _on_listing(self, lot: BookLot) -> None:
        now_ms = self._node.clock()
        # Check the age too, because the market reports every open listing again at startup.
        if lot.side is not Side.OFFER or lot.kind is None or lot.at_ms < now_ms - HINT_FRESH_MS:
            return
        if is_way(lot.kind) or lot.author in {
            *self._node.web_of_trust.own,
            self._node.chains.author,
        }:
            return
        original_id = first_id(self._node.chains, lot.id)
        hint_id = notice_id("hint", original_id)
        if self._book.knows(hint_id) or not self._hints_enabled():
            return
        kind = base_kind(lot.kind)
        probability, reason_kinds = self._learner.suits(kind, self._owned_kinds())
        seller = self._node.chains.reader.person_of(lot.author)
        if probability > 0 and seller in poorly_rated_sellers(self._node):
            return
        if not self._hints.is_worth(probability, now_ms / DAY_MS, kind):
            return
        with use_catalogue(self._language):
            reasons: Reasons = {
                "because": list(map(kind_words, reason_kinds)),
                "is_habit": reason_kinds == (kind,),
            }
            text = _(
                "{who} is offering {thing}. {why}",
                who=self._node.names.shown(lot.author),
                thing=quoted_title(self._node, lot.id),
                why=reason_words(reasons),
            )
        self._book.add(
            Notice(hint_id, "hint", shortened(text), now_ms, lot.author.hex(), original_id.hex())
        )


# Periodic training, and lookups in the most recently trained models.

LEARN_EVERY_S: Final = 6 * 3600
"""Seconds between training runs. Local demand hardly changes within a few hours."""
_RETRY_S: Final = 1800
"""Seconds before a failed training run is repeated."""
LEARN_FIRST_S: Final = 120
"""Seconds to delay the first training run, so that it does not compete with the node's startup."""
LEARN_WITHIN_S: Final = 900
"""Timeout for a training run. A busy area's year of data takes 30 seconds on an idle machine."""
LEARN_SPREAD_S: Final = 1800
"""Maximum random extra delay of the first training run, to stagger the guests on one machine."""

log = logging.getLogger(__name__)
_UNTRAINED: Final = Learned(0, 0)
_MODEL: Final = "model"


class Learner:
    """Trains the market models in a subprocess and answers queries from the latest results.

    Args:
        home: the data directory, which holds the ledger and the trained models.
        clock: returns the current time in Unix milliseconds.
        own: returns the public keys of the user's own devices.
        spread_s: the maximum random delay added to `LEARN_FIRST_S` before the first run.
        _trades: returns the user's trades, whose private buyers the subprocess cannot resolve.
    """

    def __init__(
        self,
        home: Home,
        clock: Clock,
        own: Callable[[], Collection[bytes]] = frozenset,
        spread_s: float = LEARN_SPREAD_S,
        *,
        _trades: Callable[[], Iterable[IndexedTrade]] = tuple,
    ) -> None:
        self._own_trades = _trades
        self._own_devices = own
        self._completed_runs = 0
        self._spread_s = spread_s
        self._home = home
        self._clock = clock
        self._training_lock = trio.Lock()
        self.on_learned = Callbacks[Callable[[], None]]()
        """Callbacks invoked after each successful training run."""
        self.learned = _UNTRAINED
        self._demand: Mapping[str, KindDemand] = {}
        self._prices: Mapping[tuple[str, str], KindPrice] = {}
        self._together: Recommender | None = None
        self._names: list[str] = []
        self._kind_indexes: dict[str, int] = {}
        self._habits = HomeHabits()
        self._load()

    async def run(self) -> None:
        """Train whenever the models are older than `LEARN_EVERY_S`, until cancelled."""
        wakeup = _wakeups.Wakeup()
        # only jitter
        await trio.sleep(LEARN_FIRST_S + random.random() * self._spread_s)  # noqa: S311
        while True:
            if is_due(self.learned.at_ms, self._clock()):
                try:
                    await self.learn()
                except LocalError as error:
                    log.warning("could not update the models: %s", error)
            if is_due(self.learned.at_ms, self._clock()):
                await trio.sleep(_RETRY_S)
            else:
                await wakeup.wait_until(self._clock, self.learned.at_ms + LEARN_EVERY_S * 1000)

    async def learn(self) -> None:
        """Train the models now in a subprocess, and load the results.

        A caller that arrives during a run waits for that run, and starts another only if it failed.

        Raises:
            LocalError: the subprocess failed or timed out.
        """
        runs_before = self._completed_runs
        async with self._training_lock:
            if self._completed_runs > runs_before:
                return
            # -P keeps the working directory off `sys.path`, so stray files there are not imported.
            command = [sys.executable, "-P", "-m", training_process.__name__, str(self._home.path)]
            arguments = [
                str(self._clock()),
                *sorted(device.hex() for device in self._own_devices()),
                "-",
            ]
            trades = await collect_in_slices(self._own_trades())
            buyers = {trade.chain: trade.buyer for trade in trades if trade.chain}
            with trio.move_on_after(LEARN_WITHIN_S) as scope:
                process = await trio.run_process(
                    [*command, *arguments],
                    stdin=msgspec.msgpack.encode(buyers),
                    check=False,
                    capture_stderr=True,
                    env=installation.child_environment(),
                )
            if scope.cancelled_caught:
                raise LocalError("Training timed out.", "Check whether the computer is overloaded.")
            if process.returncode:
                last_line = process.stderr.decode(errors="replace").strip().splitlines()[-1:]
                raise LocalError("Training failed.", "".join(last_line)[:500])
            await trio.to_thread.run_sync(self._load)
            self._completed_runs += 1
        for callback in self.on_learned:
            callback()

    def _load(self) -> None:
        """Load the saved models. Missing or damaged files are ignored until the next training."""
        folder = self._home.learned_path
        try:
            learned = msgspec.json.decode(
                (folder / training_process.LEARNED).read_bytes(), type=Learned
            )
            with (
                (folder / training_process.TOGETHER).open("rb") as file,
                np.load(file, allow_pickle=False) as archive,
            ):
                names = msgspec.json.decode(archive["names"].tobytes(), type=list[str])
                weights = archive["weights"].reshape(len(names), len(names))
        except FileNotFoundError:
            return
        except (*DAMAGED_ZIP, KeyError, msgspec.MsgspecError) as error:
            log.warning("could not read the saved models; retraining: %r", error)
            return
        numbers = {name: number for number, name in enumerate(names)}
        habits = HomeHabits()
        for event in learned.own:
            habits.got(numbers.setdefault(event.kind, len(numbers)), event.day)
        self._demand = {demand.kind: demand for demand in learned.demand}
        self._prices = {(price.kind, price.coin): price for price in learned.prices}
        self._together = (
            Recommender(np.arange(len(names)), weights) if _is_used(learned, "advice") else None
        )
        self._kind_indexes, self._names, self._habits = numbers, list(numbers), habits
        self.learned = learned

    @property
    def chances(self) -> Chances | None:
        """The daily probability that an offer sells, by days left and price.

        See `PastSales.chances`. None while the price model predicts no better than a constant
        probability.
        """
        return np.array(self.learned.chances) if _is_used(self.learned, "price") else None

    def demand(self, kind: str) -> KindDemand | None:
        """Return the local demand forecast for a product type, or None if there is none."""
        return self._demand.get(kind)

    def price(self, kind: str, coin: str) -> KindPrice | None:
        """Return the typical local price of a product type, or None if it has too few offers.

        Args:
            kind: the product type. See `passby.geo.product_kinds`.
            coin: the currency and unit, such as "EUR/H87". See `training_data.coin_of`.
        """
        return self._prices.get((kind, coin))

    @property
    def can_recommend(self) -> bool:
        """Whether any product type is known. Until then, `suits` returns 0 for all of them."""
        return bool(self._kind_indexes)

    def suits(self, kind: str, has: Collection[str] = ()) -> tuple[float, tuple[str, ...]]:
        """Estimate the probability that the user wants a product type within a week.

        Args:
            kind: the product type on offer.
            has: the product types in the user's inventory.

        Returns:
            The probability, and the user's own product types that are the reasons for it.
        """
        kind_index = self._kind_indexes.get(kind)
        if kind_index is None:
            return 0.0, ()
        owned = {
            self._kind_indexes[owned_kind] for owned_kind in has if owned_kind in self._kind_indexes
        }
        score: Suits = self._habits.suits(kind_index, self._clock() / DAY_MS, self._together, owned)
        return score.chance, tuple(self._names[reason] for reason in score.because)


def is_due(learnt_ms: int, now_ms: int) -> bool:
    """Return whether models trained at `learnt_ms` are due to be retrained.

    A training time in the future means that the clock was wrong, so it also counts as due.
    """
    return not 0 <= now_ms - learnt_ms < LEARN_EVERY_S * 1000


def _is_used(learned: Learned, question: str) -> bool:
    """Return whether the model for a prediction task beat the baselines and is therefore used."""
    return any(
        evaluation.question == question and evaluation.used == _MODEL
        for evaluation in learned.judged
    )
