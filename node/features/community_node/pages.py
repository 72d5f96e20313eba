"""Web pages for running a community node, and for reporting and taking down offers."""

from __future__ import annotations

from typing import Final

from markupsafe import Markup
from starlette.responses import Response

from passby.node.api.listing_types import LotJson
from passby.node.features.community_node.api import CommunityNodeFeature, OfferReportsFeature
from passby.node.features.community_node.membership_api import MembershipFeature
from passby.node.features.community_node.responses import ReachabilityCheck
from passby.node.web import formatting
from passby.node.web.lot_view import ListingCard
from passby.node.web.request_context import Path, RequestContext, Slots
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _


async def street(visit: RequestContext) -> Response:
    """Render the community node page, with its users and the reported offers."""
    return await _render_page(visit)


async def step(visit: RequestContext) -> Response:
    """Handle a form that toggles the community services, or takes down or restores an offer."""
    form = visit.form
    reach: ReachabilityCheck | None = None
    match visit.part("step"):
        case "serve":
            response = await visit.node.feature(CommunityNodeFeature).turn(form.get("on") == "yes")
            reach = response["reach"] if response["on"] else None
        case "take-down" | "put-back" as action:
            reason = form.get("why", "").strip()
            if action == "take-down" and not reason:
                raise UsageError(_("Enter a reason. It will be sent to the seller."))
            body = {"lot": form.get("lot", ""), "why": reason if action == "take-down" else ""}
            await visit.do(visit.node.feature(OfferReportsFeature).take_down, **body)
        case _:
            raise UsageError(_("Page not found."))
    return (
        await _render_page(visit, reach=reach)
        if reach and reach["mend"]
        else visit.redirect("/street")
    )


async def report(visit: RequestContext) -> Response:
    """Handle the form that reports an offer, and redirect back to the offer's page."""
    body = {
        "lot": visit.part("id"),
        "why": visit.form.get("why", ""),
        "text": visit.form.get("text", "").strip(),
    }
    await visit.do(visit.node.feature(OfferReportsFeature).flag, **body)
    return visit.redirect(f"/thing/{visit.part('id')}")


def reasons() -> dict[str, str]:
    """Return the translated label of each reason for reporting an offer, by its API name."""
    return {
        "unsafe": _("Unsafe item"),
        "forbidden": _("Prohibited item"),
        "fraud": _("Suspected scam"),
    }


async def _warnings_slot(visit: RequestContext, lot: LotJson) -> Markup:
    """Render the reports about an offer that come from the user or their web of trust.

    Strangers' reports are left out, because anyone can create identities.
    """
    (offer,) = (await visit.node.feature(OfferReportsFeature).show(lot["id"]))["offers"]
    flags = [flag for flag in offer["flags"] if flag["known"]]
    return visit.piece("warnings", flags=flags, reasons=reasons())


async def _report_form_slot(visit: RequestContext, thing: ListingCard) -> Markup:
    """Render the form for reporting an offer. Requests get no form."""
    if thing.is_wanted:
        return Markup()
    return visit.piece("warn", visit=visit, thing=thing, reasons=reasons())


async def _settings_row_slot(visit: RequestContext) -> Markup:
    """Render the link to the community node page, except for hosted users, who cannot run one."""
    if visit.is_hosted:
        return Markup()
    return visit.piece("street_row", serves_street=visit.node.feature(CommunityNodeFeature).is_on)


async def _render_page(visit: RequestContext, reach: ReachabilityCheck | None = None) -> Response:
    status = await visit.node.feature(CommunityNodeFeature).show()
    offers = (await visit.node.feature(OfferReportsFeature).show())["offers"]
    return await visit.page(
        "street",
        here="/street",
        street=status,
        communities=(await visit.node.feature(MembershipFeature).every())["communities"],
        since=formatting.ago(status["since_ms"], visit.now_ms, visit.zone)
        if status["since_ms"]
        else "",
        megabytes=round((status["disk_bytes"] + status["relayed_bytes"]) / 1e6),
        names=[person["name"] or _("a neighbour") for person in status["people"]],
        offers=offers,
        reasons=reasons(),
        reach=reach,
    )


PATHS: Final[list[Path]] = [
    ("GET", "/street", street),
    ("POST", "/street/{step}", step),
    ("POST", "/thing/{id}/report", report),
]
SLOTS: Final[Slots] = {
    "offer-warnings": _warnings_slot,
    "offer-end": _report_form_slot,
    "node": _settings_row_slot,
}
