"""What this node does for its street: whom it serves, and the offers that people warn of."""

from __future__ import annotations

from typing import Any, Final

from markupsafe import Markup
from starlette.responses import Response

from passby.node.features.street import OfferWarnings, ServedStreet
from passby.node.web import words
from passby.node.web.thing_details import ThingView
from passby.node.web.visit import Path, Visit
from passby.protocol.errors import UsageError
from passby.protocol.language import say


async def street(visit: Visit) -> Response:
    """Show it."""
    return await _shown(visit)


async def step(visit: Visit) -> Response:
    """Serve the street or stop that; take an offer down or show it again."""
    form = visit.form
    reach: dict[str, Any] | None = None
    match visit.part("step"):
        case "serve":
            answer = await visit.node.feature(ServedStreet).turn(form.get("on") == "yes")
            reach = answer["reach"] if answer["on"] else None
        case "take-down" | "put-back" as asked:
            why = form.get("why", "").strip()
            if asked == "take-down" and not why:
                raise UsageError(say("Say why: its owner is told."))
            body = {"lot": form.get("lot", ""), "why": why if asked == "take-down" else ""}
            await visit.do(visit.node.feature(OfferWarnings).take_down, **body)
        case _:
            raise UsageError(say("There is no such page here."))
    return await _shown(visit, reach=reach) if reach and reach["mend"] else visit.go("/street")


async def report(visit: Visit) -> Response:
    """Warn of an offer, from its page."""
    body = {
        "lot": visit.part("id"),
        "why": visit.form.get("why", ""),
        "text": visit.form.get("text", "").strip(),
    }
    await visit.do(visit.node.feature(OfferWarnings).flag, **body)
    return visit.go(f"/thing/{visit.part('id')}")


def reasons() -> dict[str, str]:
    """Return what can be wrong with an offer, by what the API calls it."""
    return {
        "unsafe": say("Somebody could get hurt"),
        "forbidden": say("It is not allowed"),
        "fraud": say("It is a fraud"),
    }


async def _warnings(visit: Visit, lot: dict[str, Any]) -> Markup:
    """Say who warns of an offer whom this person knows: anybody can make up names."""
    (found,) = (await visit.node.feature(OfferWarnings).show(lot["id"]))["offers"]
    flags = [one for one in found["flags"] if one["known"]]
    return visit.piece("warnings", flags=flags, reasons=reasons())


async def _report(visit: Visit, thing: ThingView) -> Markup:
    """Let a neighbour warn of an offer."""
    if thing.is_wanted:
        return Markup()
    return visit.piece("warn", visit=visit, thing=thing, reasons=reasons())


async def _row(visit: Visit) -> Markup:
    """Lead to the page of the street; a guest's node serves none."""
    if visit.is_hosted:
        return Markup()
    return visit.piece("street_row", serves_street=visit.node.feature(ServedStreet).is_on)


async def _shown(visit: Visit, reach: dict[str, Any] | None = None) -> Response:
    found = await visit.node.feature(ServedStreet).show()
    offers = (await visit.node.feature(OfferWarnings).show())["offers"]
    return await visit.page(
        "street",
        here="/street",
        street=found,
        since=words.ago(found["since_ms"], visit.now_ms, visit.zone) if found["on"] else "",
        megabytes=round((found["disk_bytes"] + found["relayed_bytes"]) / 1e6),
        names=[one["name"] or say("a neighbour") for one in found["people"]],
        offers=offers,
        reasons=reasons(),
        reach=reach,
    )


PATHS: Final[list[Path]] = [
    ("GET", "/street", street),
    ("POST", "/street/{step}", step),
    ("POST", "/thing/{id}/report", report),
]
BESIDE: Final = {"offer-warnings": _warnings, "offer-end": _report, "node": _row}
