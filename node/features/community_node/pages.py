"""Web pages for running a community node, and for reporting and taking down offers."""

from __future__ import annotations

from typing import Any, Final

from markupsafe import Markup
from starlette.responses import Response

from passby.node.features.community_node.api import CommunityNodeFeature, OfferReportsFeature
from passby.node.web import formatting
from passby.node.web.lot_view import ThingView
from passby.node.web.request_context import Path, RequestContext, Slots
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _


async def street(visit: RequestContext) -> Response:
    """Render the community node page, with its users and the reported offers."""
    return await _shown(visit)


async def step(visit: RequestContext) -> Response:
    """Handle a form that toggles the community services, or takes down or restores an offer."""
    form = visit.form
    reach: dict[str, Any] | None = None
    match visit.part("step"):
        case "serve":
            answer = await visit.node.feature(CommunityNodeFeature).turn(form.get("on") == "yes")
            reach = answer["reach"] if answer["on"] else None
        case "take-down" | "put-back" as asked:
            why = form.get("why", "").strip()
            if asked == "take-down" and not why:
                raise UsageError(_("Say why: its owner is told."))
            body = {"lot": form.get("lot", ""), "why": why if asked == "take-down" else ""}
            await visit.do(visit.node.feature(OfferReportsFeature).take_down, **body)
        case _:
            raise UsageError(_("There is no such page here."))
    return await _shown(visit, reach=reach) if reach and reach["mend"] else visit.go("/street")


async def report(visit: RequestContext) -> Response:
    """Handle the form that reports an offer, and redirect back to the offer's page."""
    body = {
        "lot": visit.part("id"),
        "why": visit.form.get("why", ""),
        "text": visit.form.get("text", "").strip(),
    }
    await visit.do(visit.node.feature(OfferReportsFeature).flag, **body)
    return visit.go(f"/thing/{visit.part('id')}")


def reasons() -> dict[str, str]:
    """Return the translated label of each reason for reporting an offer, by its API name."""
    return {
        "unsafe": _("Somebody could get hurt"),
        "forbidden": _("It is not allowed"),
        "fraud": _("It is a fraud"),
    }


async def _warnings(visit: RequestContext, lot: dict[str, Any]) -> Markup:
    """Render the reports about an offer, only from the web of trust since identities are free."""
    (found,) = (await visit.node.feature(OfferReportsFeature).show(lot["id"]))["offers"]
    flags = [one for one in found["flags"] if one["known"]]
    return visit.piece("warnings", flags=flags, reasons=reasons())


async def _report(visit: RequestContext, thing: ThingView) -> Markup:
    """Render the form for reporting an offer. Requests get no form."""
    if thing.is_wanted:
        return Markup()
    return visit.piece("warn", visit=visit, thing=thing, reasons=reasons())


async def _row(visit: RequestContext) -> Markup:
    """Render the link to the community node page, except for guests, who cannot run one."""
    if visit.is_hosted:
        return Markup()
    return visit.piece("street_row", serves_street=visit.node.feature(CommunityNodeFeature).is_on)


async def _shown(visit: RequestContext, reach: dict[str, Any] | None = None) -> Response:
    found = await visit.node.feature(CommunityNodeFeature).show()
    offers = (await visit.node.feature(OfferReportsFeature).show())["offers"]
    return await visit.page(
        "street",
        here="/street",
        street=found,
        since=formatting.ago(found["since_ms"], visit.now_ms, visit.zone) if found["on"] else "",
        megabytes=round((found["disk_bytes"] + found["relayed_bytes"]) / 1e6),
        names=[one["name"] or _("a neighbour") for one in found["people"]],
        offers=offers,
        reasons=reasons(),
        reach=reach,
    )


PATHS: Final[list[Path]] = [
    ("GET", "/street", street),
    ("POST", "/street/{step}", step),
    ("POST", "/thing/{id}/report", report),
]
SLOTS: Final[Slots] = {"offer-warnings": _warnings, "offer-end": _report, "node": _row}
