"""What is wanted here, what may suit this person, and how well the node foretells both."""

from __future__ import annotations

from typing import Any, Final

from markupsafe import Markup
from starlette.responses import Response

from passby.node.features.learning.api import LearningFeature
from passby.node.features.learning.report_text import (
    MODELS,
    QUESTIONS,
    gift_words,
    price_words,
    reason_words,
    wanted_words,
)
from passby.node.features.learning.responses import JudgedAnswer
from passby.node.features.sensors.rule_conditions import RunsOut, lasts_words
from passby.node.market.limits import LISTED_FOR_S
from passby.node.web import formatting
from passby.node.web.lot_view import thing_view
from passby.node.web.map import map_view
from passby.node.web.request_context import Path, RequestContext, Slots
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural

_MORE_IS_BETTER: Final = "recall"
_SUITED_SHOWN: Final = 3
"""Offers that may suit, above all others: more would push those off the screen."""
_WANTED_SHOWN: Final = 12
"""Kinds that are wanted: who has none of the first ten reads no further."""
_WANTED_BESIDE: Final = 5
"""Kinds that are named beside the form: one line on a phone."""
_DAY_MS: Final = 24 * 3600 * 1000


async def _suited(visit: RequestContext) -> list[dict[str, Any]]:
    """Return offers that may suit this person, as things to show, each with its reason."""
    found = await visit.node.feature(LearningFeature).suited()
    return [
        {
            "thing": thing_view(one["lot"], visit.now_ms, visit.zone),
            "because": reason_words(one),
        }
        for one in found["offers"][:_SUITED_SHOWN]
    ]


async def wanted(visit: RequestContext) -> Response:
    """Show what was learnt from the neighbourhood."""
    learned = await visit.node.feature(LearningFeature).report()
    asked = [{"cell": cell, "times": often} for cell, often in learned["cells"].items()]
    return await visit.page(
        "wanted",
        wanted=[
            {
                "name": one["name"],
                # Of a German name the other capitals stay.
                "title": one["name"][:1].upper() + one["name"][1:],
                "words": wanted_words(one),
            }
            for one in learned["wanted"][:_WANTED_SHOWN]
        ],
        suited=await _suited(visit),
        map=await map_view(visit, None, asked, _asked_times),
        models=[_judged(one) for one in learned["models"]],
        learnt=formatting.moment(learned["at_ms"], visit.now_ms, visit.zone)
        if learned["at_ms"]
        else "",
    )


async def again(visit: RequestContext) -> Response:
    """Learn now, and show what came of it."""
    await visit.node.feature(LearningFeature).learn()
    return visit.go("/wanted")


def _asked_times(number: int) -> str:
    return gettext_plural(number, "asked for once", "asked for {number} times")


def _judged(model: JudgedAnswer) -> dict[str, Any]:
    """Return how a model did, as bars: the longest is the best."""
    is_more = model["measure"] == _MORE_IS_BETTER
    results = model["results"]
    best = max(results.values(), default=0) if is_more else min(results.values(), default=0)
    order = sorted(results.items(), key=lambda one: -one[1] if is_more else one[1])
    return {
        "question": _(QUESTIONS[model["question"]]),
        "used": model["used"],
        "rows": [
            {
                "name": _(MODELS[name]),
                "is_used": name == model["used"],
                "part": round(100 * (_share(result, best) if is_more else _share(best, result))),
            }
            for name, result in order
        ],
    }


def _share(part: float, whole: float) -> float:
    return part / whole if whole else 1.0


async def _near(visit: RequestContext) -> Markup:
    """Show where this person may be in an hour, and what may suit them."""
    places = (await visit.node.feature(LearningFeature).next_hour())["places"]
    passing = [one for one in places if one["offers"]]
    return visit.piece("beside_near", passing=passing, suited=await _suited(visit))


async def _below_near(visit: RequestContext) -> Markup:
    return visit.piece("below_near")


async def _asked_for(visit: RequestContext) -> Markup:
    """Show what is asked for most around here, to who has not said yet what there is."""
    learned = await visit.node.feature(LearningFeature).report()
    found = [one["name"] for one in learned["wanted"][:_WANTED_BESIDE]]
    return visit.piece("beside_offer_name", wanted=found)


async def _worth(visit: RequestContext, lot: dict[str, Any] | None) -> Markup:
    """Show who wants such a thing here, and what to ask for it, as far as the node has learnt."""
    return visit.piece(
        "beside_offer_price", advice=[] if lot is None else await _advice(visit, lot)
    )


async def _advice(visit: RequestContext, lot: dict[str, Any]) -> list[str]:
    until_ms = lot.get("until_ms") or visit.now_ms + LISTED_FOR_S * 1000
    days = min(max((until_ms - visit.now_ms) // _DAY_MS, 1), 366)
    try:
        about = await visit.node.feature(LearningFeature).about(
            name=lot["name"],
            unit=lot["unit"],
            days=days,
            per_amount=lot["amount"],
        )
    except LocalError:  # the form does not wait for advice
        return []
    found = [wanted_words(about["wanted"])] if about["wanted"] else []
    if about["price"] and not lot.get("lent_s"):
        found += price_words(about["price"], about["currency"], days, formatting.money)
    if about["gift_goes"] is not None and lot["price"]["minor"]:
        found.append(gift_words(about["gift_goes"]))
    return found


PATHS: Final[list[Path]] = [("GET", "/wanted", wanted), ("POST", "/wanted", again)]


async def _lasts(visit: RequestContext, thing: dict[str, Any]) -> Markup:
    """Show when a thing is used up."""
    days = thing.get("lasts") if thing["is_here"] else None
    return visit.piece("lasts", lasts=lasts_words(RunsOut(*days)) if days else "")


SLOTS: Final[Slots] = {
    "thing-left": _lasts,
    "near": _near,
    "near-end": _below_near,
    "offer-name": _asked_for,
    "offer-price": _worth,
}
