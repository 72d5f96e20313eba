"""Learning: what is wanted around you, what a thing is worth, and what may suit you.

All of it is learnt from this node's own copy of the ledger. In the home it keeps

    learned/           0700, what was learnt; made anew if it is missing
    searched.json      0600, what the person has looked for, counted by category
    pooled.json        0600, the same of neighbours, as they tell it
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.feature import NodeFeature, route
from passby.protocol.errors import UsageError

if TYPE_CHECKING:
    from passby.geo.book_lots import BookLot
    from passby.node.api.service import Service
    from passby.node.features.learning.responses import (
        AboutKind,
        Learnt,
        NextHour,
        NextPlace,
        Suited,
        UsualPrice,
        WantedKind,
    )
    from passby.node.features.learning.trained_models import KindDemand

SUITED_MAX: Final = 8
"""Offers that are shown because they suit: more than a screen of them is a list like any other."""

_WANTED_SHOWN: Final = 50
_LOOKED_AT: Final = 1_000
"""The newest offers, among which is looked for what suits: a page waits for that, some 20 ms."""
_TOLD_FOR: Final = {"GRM": 1_000, "MLT": 1_000, "MIN": 60}
"""For how much people tell a price; of all else for one."""
_GIFT: Final = 0.0
_ANYWHERE_M: Final = 20_000_000


class LearningFeature(NodeFeature):
    """What is wanted here, what it is worth, and what suits this person."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.learning.components import Parts

        self._node, self._config = node, node.config
        self._parts = Parts(node)

    @route("GET /v1/learned")
    async def report(self) -> Learnt:
        """Return what was learnt, and how each model did beside the simplest guesses."""
        import msgspec

        from passby.geo.ride_matching import is_way

        learned, parts = self._parts.learner.learned, self._parts
        judged = (*learned.judged, parts.next_places.judged)
        return {
            "at_ms": learned.at_ms or None,
            "deeds": learned.rows,
            "models": [msgspec.to_builtins(one) for one in judged],
            "wanted": [_demand(one) for one in learned.demand if not is_way(one.kind)][
                :_WANTED_SHOWN
            ],
            "looked_for": parts.pool.wanted(),
            "cells": {f"{cell:x}": often for cell, often in learned.cells.items()},
        }

    @route("POST /v1/learned")
    async def learn(self) -> Learnt:
        """Learn now."""
        await self._parts.learner.learn()
        return await self.report()

    @route("GET /v1/learned/about")
    async def about(
        self,
        name: str = "",
        unit: str | None = None,
        currency: str | None = None,
        days: int = 7,
        per_amount: int | None = None,
    ) -> AboutKind:
        """Return what is known of a kind of thing, for who is about to offer one.

        Args:
            name: what it is called.
            unit: in which it is counted, as "H87"; None is how most are sold here.
            currency: of the prices; None is the one of this home.
            days: for how long it can be had.
            per_amount: of how much the price is told; None is one piece, kilogram, litre or hour.
        """
        from passby.geo.book_lots import Side
        from passby.geo.product_kinds import kind_of
        from passby.node.features.learning.market_history import coin_of
        from passby.node.features.learning.recommendations import goes_within, plan
        from passby.protocol.units import Unit

        if not name.strip() or not 1 <= days <= 366:
            raise UsageError("Say what it is called, and for 1 to 366 days.")
        learner = self._parts.learner
        currency = currency or self._config().currency
        kind = kind_of(Side.OFFER, name, "", self._node.participant.market.meanings.names)
        wanted = learner.demand(kind)
        costs = {one: learner.price(kind, coin_of(currency, one)) for one in Unit}
        if not unit:
            unit = max(Unit, key=lambda one: found.offers if (found := costs[one]) else 0)
        cost = costs.get(Unit(unit)) if unit in list(Unit) else None
        if per_amount is None:
            per_amount = _TOLD_FOR.get(Unit(unit), 1) if cost else 1
        chances = learner.chances
        answer: AboutKind = {
            "kind": kind,
            "currency": currency,
            "unit": unit,
            "per_amount": per_amount,
            "wanted": _demand(wanted) if wanted is not None else None,
            "gift_goes": None if chances is None else round(goes_within(chances, _GIFT, 1), 2),
            "price": None,
        }
        if cost is not None:
            usual = cost.usual * per_amount
            price: UsualPrice = {
                "usual_minor": round(usual),
                "low_minor": round(cost.low * per_amount),
                "high_minor": round(cost.high * per_amount),
                "offers": cost.offers,
                "people": cost.people,
                "goes": None,
                "falling_minor": [],
                "falling_goes": None,
            }
            if chances is not None:
                planned = plan(chances, days)
                price |= {
                    "goes": round(goes_within(chances, 1.0, days), 2),
                    "falling_minor": [round(share * usual) for share in planned.shares],
                    "falling_goes": round(planned.goes, 2),
                }
            answer["price"] = price
        return answer

    @route("GET /v1/learned/next-hour")
    async def next_hour(self) -> NextHour:
        """Return where this person may be in an hour, but at home, and what is on offer there."""
        from passby.geo.book_lots import Side
        from passby.geo.cells import cell_text, parent_at
        from passby.geo.places.reverse_geocode import place_near
        from passby.node.features.learning.location_prediction import PLACE_RESOLUTION

        market = self._node.participant.market
        home = parent_at(market.home, PLACE_RESOLUTION)
        places: list[NextPlace] = []
        for cell, chance in self._parts.next_places.likely().items():
            if cell == home:
                continue
            lots = market.near(
                Side.OFFER, own=False, cell=cell, limit=SUITED_MAX, radius_m=_ANYWHERE_M
            )
            places.append(
                {
                    "cell": cell_text(cell),
                    "near": place_near(cell),
                    "chance": round(chance, 2),
                    "offers": [self._node.shown.lot(lot) for lot, _ in lots],
                }
            )
        return {"places": places}

    @route("GET /v1/learned/suited")
    async def suited(self) -> Suited:
        """Return open offers that suit this person, the best first, each with its reasons.

        Of each kind there is the nearest.
        """
        from passby.geo.book_lots import Side
        from passby.geo.ride_matching import is_way
        from passby.node.features.learning.report_text import kind_words

        has = self._parts.kinds_at_home()
        suits: dict[str, tuple[float, tuple[str, ...]]] = {}
        nearest: dict[str, tuple[float, BookLot]] = {}
        for lot, distance_m in self._node.participant.market.near(
            Side.OFFER,
            own=False,
            radius_m=self._config().radius_m,
            limit=_LOOKED_AT,
            newest=True,
        ):
            if lot.kind is None or is_way(lot.kind):
                continue
            if lot.kind not in suits:
                suits[lot.kind] = self._parts.learner.suits(lot.kind, has)
            before = nearest.get(lot.kind)
            if suits[lot.kind][0] > 0 and (before is None or distance_m < before[0]):
                nearest[lot.kind] = distance_m, lot
        found = [(*suits[kind], lot) for kind, (_, lot) in nearest.items()]
        best = sorted(found, key=lambda one: -one[0])[:SUITED_MAX]
        return {
            "offers": [
                {
                    "lot": self._node.shown.lot(lot),
                    "chance": round(chance, 3),
                    "because": [kind_words(one) for one in because],
                    "is_habit": because == (lot.kind,),
                }
                for chance, because, lot in best
            ]
        }


def _demand(one: KindDemand) -> WantedKind:
    from passby.node.features.learning.report_text import kind_words

    return {
        "kind": one.kind,
        "name": kind_words(one.kind),
        "week": one.week,
        "low": one.low,
        "high": one.high,
        "people": one.people,
        "weekday": one.weekday,
    }
