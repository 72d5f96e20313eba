"""Web pages and UI slots that show demand forecasts, recommendations and model evaluations."""

from __future__ import annotations

from typing import Any, Final

from markupsafe import Markup
from starlette.responses import Response

from passby.node.features.items.responses import ItemDetailJson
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
from passby.node.parsing.listing_types import ListingDraft
from passby.node.web import formatting
from passby.node.web.lot_view import thing_view
from passby.node.web.map import map_view
from passby.node.web.request_context import Path, RequestContext, Slots
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural

_MORE_IS_BETTER: Final = "recall"
_RECOMMENDATIONS_SHOWN: Final = 3
"""Number of recommended offers shown above the others. More would push those off the screen."""
_FORECASTS_SHOWN: Final = 12
"""Number of in-demand product types on the demand page. Few people read past the first ten."""
_FORECASTS_BESIDE_FORM: Final = 5
"""Number of in-demand product types named beside the offer form: one line on a phone."""
_DAY_MS: Final = 24 * 3600 * 1000


async def _recommendations(visit: RequestContext) -> list[dict[str, Any]]:
    """Return template data for the top recommended offers, each with the reason for it."""
    recommendations = await visit.node.feature(LearningFeature).suited()
    return [
        {
            "thing": thing_view(offer["lot"], visit.now_ms, visit.zone),
            "because": reason_words(offer),
        }
        for offer in recommendations["offers"][:_RECOMMENDATIONS_SHOWN]
    ]


async def wanted(visit: RequestContext) -> Response:
    """Render the page with local demand, recommended offers and the models' evaluations."""
    report = await visit.node.feature(LearningFeature).report()
    requests_by_cell = [{"cell": cell, "times": count} for cell, count in report["cells"].items()]
    return await visit.page(
        "wanted",
        wanted=[
            {
                "name": forecast["name"],
                # Not `capitalize()`, which would lowercase the other nouns in a German name.
                "title": forecast["name"][:1].upper() + forecast["name"][1:],
                "words": wanted_words(forecast),
            }
            for forecast in report["wanted"][:_FORECASTS_SHOWN]
        ],
        suited=await _recommendations(visit),
        map=await map_view(visit, None, requests_by_cell, _request_count_label),
        models=[_evaluation_chart(evaluation) for evaluation in report["models"]],
        learnt=formatting.moment(report["at_ms"], visit.now_ms, visit.zone)
        if report["at_ms"]
        else "",
    )


async def again(visit: RequestContext) -> Response:
    """Retrain the models now and redirect to the demand page."""
    await visit.node.feature(LearningFeature).learn()
    return visit.redirect("/wanted")


def _request_count_label(number: int) -> str:
    return gettext_plural(number, "{number} request", "{number} requests")


def _evaluation_chart(model: JudgedAnswer) -> dict[str, Any]:
    """Return bar chart data for a model and its baselines. The best has the longest bar."""
    higher_is_better = model["measure"] == _MORE_IS_BETTER
    results = model["results"]
    best = (
        max(results.values(), default=0) if higher_is_better else min(results.values(), default=0)
    )
    ranked = sorted(results.items(), key=lambda pair: -pair[1] if higher_is_better else pair[1])
    return {
        "question": _(QUESTIONS[model["question"]]),
        "used": model["used"],
        "rows": [
            {
                "name": _(MODELS[name]),
                "is_used": name == model["used"],
                "part": round(
                    100 * (_ratio(score, best) if higher_is_better else _ratio(best, score))
                ),
            }
            for name, score in ranked
        ],
    }


def _ratio(part: float, whole: float) -> float:
    return part / whole if whole else 1.0


async def _near_slot(visit: RequestContext) -> Markup:
    """Render a UI slot with offers where the user may be in an hour, and recommendations."""
    places = (await visit.node.feature(LearningFeature).next_hour())["places"]
    places_with_offers = [place for place in places if place["offers"]]
    return visit.piece(
        "beside_near", passing=places_with_offers, suited=await _recommendations(visit)
    )


async def _near_end_slot(visit: RequestContext) -> Markup:
    return visit.piece("below_near")


async def _offer_name_slot(visit: RequestContext) -> Markup:
    """Render the most requested product types beside the name field of the offer form."""
    report = await visit.node.feature(LearningFeature).report()
    names = [forecast["name"] for forecast in report["wanted"][:_FORECASTS_BESIDE_FORM]]
    return visit.piece("beside_offer_name", wanted=names)


async def _offer_price_slot(visit: RequestContext, lot: ListingDraft | None) -> Markup:
    """Render the demand and price advice for a draft offer beside the form's price field."""
    return visit.piece(
        "beside_offer_price", advice=[] if lot is None else await _price_advice(visit, lot)
    )


async def _price_advice(visit: RequestContext, lot: ListingDraft) -> list[str]:
    until_ms = lot.get("until_ms") or visit.now_ms + LISTED_FOR_S * 1000
    days = min(max((until_ms - visit.now_ms) // _DAY_MS, 1), 366)
    try:
        about = await visit.node.feature(LearningFeature).about(
            name=lot["name"],
            unit=lot["unit"],
            days=days,
            per_amount=lot["amount"],
        )
    except LocalError:  # the form works without advice
        return []
    sentences = [wanted_words(about["wanted"])] if about["wanted"] else []
    if about["price"] and not lot.get("lent_s"):
        sentences += price_words(about["price"], about["currency"], days, formatting.money)
    if about["gift_goes"] is not None and lot.get("price", {}).get("minor"):
        sentences.append(gift_words(about["gift_goes"]))
    return sentences


PATHS: Final[list[Path]] = [("GET", "/wanted", wanted), ("POST", "/wanted", again)]


async def _depletion_slot(visit: RequestContext, thing: ItemDetailJson) -> Markup:
    """Render the forecast of when an inventory item will run out."""
    days = thing.get("lasts") if thing["is_here"] else None
    return visit.piece("lasts", lasts=lasts_words(RunsOut(*days)) if days else "")


SLOTS: Final[Slots] = {
    "thing-left": _depletion_slot,
    "near": _near_slot,
    "near-end": _near_end_slot,
    "offer-name": _offer_name_slot,
    "offer-price": _offer_price_slot,
}
