"""Own offers for whoever has no node: a page of each for the street's chat, and a sheet to print.

The page takes no pass and no script, and shows what the owner shows neighbours, but no place.
Whoever has a pass goes on to the thing's own page, and asks there.
"""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable
from typing import Any, Final
from urllib.parse import urlsplit

from jinja2 import Environment
from markupsafe import Markup
from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response

from passby.node.api.service import Service
from passby.node.features.public_offers.api import PublicOffersFeature
from passby.node.home.browser_sessions import BrowserSession
from passby.node.network.rpc import Bucket
from passby.node.parsing.json_value import Json
from passby.node.parsing.times import local_zone
from passby.node.web import formatting, qr_code
from passby.node.web.http_base import FOLDER, SHARED_AT_ONCE, SHARED_PER_MINUTE, SHOWN_OWN
from passby.node.web.lot_view import drawing_of, thing_view
from passby.node.web.request_context import Path, RequestContext, Slots
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.i18n import gettext as _

_DRAWN: Final = FOLDER / "static" / "drawn"
# Chats fetch it from their own servers, and show it within their own pages.
_HEADERS: Final = {"Cache-Control": "public, max-age=300", "X-Robots-Tag": "noindex"}
_NEW: Final = {"Cache-Control": "no-store", "X-Robots-Tag": "noindex"}
_Answer = Callable[[Request], Awaitable[Response]]


def ways_to_ask(templates: Environment, invite: str, come: str | None) -> str:
    """Return the page that says how to ask for a shared offer.

    Args:
        templates: the pages.
        invite: a link that connects another node with one here.
        come: where somebody without a node gets one; None if nobody takes guests.
    """
    return templates.get_template("shared_ask.html").render(invite=invite, come=come)


class SharedPages:
    """Answers whoever opens the address of a shared offer."""

    def __init__(self, node: Service, templates: Environment) -> None:
        self._node = node
        self._templates = templates
        self._rate = Bucket(SHARED_PER_MINUTE / 60, SHARED_AT_ONCE, time.monotonic())

    def paths(self, holder: Callable[[Request], BrowserSession | None]) -> dict[str, _Answer]:
        """Return what answers at each path; `holder` finds the pass of a browser."""

        async def ask(request: Request) -> Response:
            return await self._answer(request, lambda found: self._ask(found, holder(request)))

        return {
            "/see/{node}/{offer}.jpg": lambda request: self._answer(request, self._picture),
            "/see/{node}/{offer}/ask": ask,
            "/see/{node}/{offer}": lambda request: self._answer(request, self._page),
        }

    async def _answer(
        self, request: Request, answer: Callable[[Json], Awaitable[Response]]
    ) -> Response:
        if not self._rate.take(time.monotonic()):
            return self._nothing(429, _("That was too much at once. Try it again in a minute."))
        found = self._node.feature(PublicOffersFeature).shown(request.path_params["offer"])
        if found["offer"] is None:
            return self._nothing(404, _("This is no longer on offer."))
        return await answer(found)

    def _nothing(self, status: int, message: str) -> Response:
        text = self._templates.get_template("scanned_nothing.html").render(message=message)
        return HTMLResponse(text, status, {"Cache-Control": "no-store"})

    async def _page(self, found: Json) -> Response:
        lot, now_ms, zone = found["offer"], time.time_ns() // 1_000_000, local_zone()
        text = self._templates.get_template("shared.html").render(
            thing=thing_view(lot, now_ms, zone),
            text=lot["text"] or "",
            owner=lot["author_name"] or _("a neighbour"),
            until=formatting.until(lot["until_ms"], now_ms, zone),
            link=found["link"],
            path=urlsplit(found["link"]).path,
        )
        return HTMLResponse(text, 200, _HEADERS)

    async def _picture(self, found: Json) -> Response:
        """Show its first photo; or a drawing, as a photo, since chats show no SVG."""
        lot = found["offer"]
        try:
            if pictures := lot["pictures"]:
                jpeg = await self._node.photos.jpeg(pictures[0])
                return Response(jpeg.body, 200, _HEADERS, "image/jpeg")
        except LocalError:
            pass  # the drawing says what it is, too
        drawn = _DRAWN / f"{drawing_of(lot)}.jpg"
        return Response(drawn.read_bytes(), 200, _HEADERS, "image/jpeg")

    async def _ask(self, found: Json, holder: BrowserSession | None) -> Response:
        """Say how to ask for it: on its own page, for whoever is in passby here already."""
        if holder is not None:
            return RedirectResponse(f"/thing/{found['offer']['id']}", 303)
        invite = (await self._node.people.new_invite(open=True))["link"]
        return HTMLResponse(ways_to_ask(self._templates, invite, found["come"]), 200, _NEW)


async def share(visit: RequestContext) -> Response:
    """Give an own offer a page for everybody, or take that away."""
    sharing, is_on = visit.node.feature(PublicOffersFeature), visit.form.get("on") != "no"
    if is_on and visit.is_hosted and not sharing.all()["from_afar"]:
        # What would help is for the operator to do, not for a guest.
        raise RefusedError(
            _("Only this machine’s own browsers can open your pages yet."),
            _("Ask whoever runs it for an address that begins with https."),
        )
    await visit.do(sharing.share, visit.part("id"), on=is_on)
    return visit.go(f"/thing/{visit.part('id')}?done={'shared' if is_on else 'unshared'}")


async def _link(visit: RequestContext, lot: Json, *, is_on_offer: bool) -> Markup:
    shared = visit.node.feature(PublicOffersFeature).all()
    return visit.piece(
        "shared_link",
        visit=visit,
        id=lot["id"],
        link=next((one["link"] for one in shared["offers"] if one["id"] == lot["id"]), None),
        from_afar=shared["from_afar"],
        is_on_offer=is_on_offer,
    )


# The sheet for the stairwell: one page of paper with what is on offer here, and a way in.

SHEET_THINGS: Final = 30
"""Things on the sheet for the stairwell: two columns that can be read from a step away."""
SHEET_PICTURES: Final = 6
"""So few things are shown with their pictures, in two rows."""
SHEET_STRIPS: Final = 8
"""Strips to tear off below it: as wide as a thumb."""
_WHERE_MAX: Final = 40
"""Letters that say where to ring: as many as fit on a strip."""
_DENSITIES: Final = (
    ("few", SHEET_PICTURES // 2),
    ("six", SHEET_PICTURES),
    ("some", SHEET_THINGS // 2),
    ("many", SHEET_THINGS),
)
"""How the things are laid out, by how many there are at most."""


async def sheet(visit: RequestContext) -> Response:
    """Show the sheet as it will be printed."""
    book = await visit.node.lots.book(own=True, limit=SHOWN_OWN)
    resting = {one["id"] for one in book["paused"]}
    offers = [lot for lot in book["lots"] if lot["id"] not in resting]
    # Whoever reads it may be a stranger: nobody is vouched for by this link, and it does not end.
    made = await visit.node.people.new_invite(open=True)
    come = visit.node.feature(PublicOffersFeature).come()
    shown = [_line(visit, lot) for lot in offers[:SHEET_THINGS]]
    return await visit.page(
        "sheet",
        things=shown,
        density=next(name for name, most in _DENSITIES if len(shown) <= most),
        more=len(offers) - len(shown),
        code=qr_code.drawn(come or made["link"]),
        come=come,
        strips=range(SHEET_STRIPS),
        where=" ".join(visit.query.get("where", "").split())[:_WHERE_MAX],
        where_max=_WHERE_MAX,
    )


def _line(visit: RequestContext, lot: dict[str, Any]) -> dict[str, Any]:
    """Return a thing, and for how much it can be had."""
    view = thing_view(lot, visit.now_ms, visit.zone)
    lent = _("to borrow") if lot["lent_s"] else ""
    price = "" if lent and view.is_free else view.tag
    return {
        "view": view,
        "text": lot["text"],
        "price": ", ".join(part for part in (lent, price) if part),
    }


async def _way_to_sheet(visit: RequestContext) -> Markup:
    return visit.piece("sheet_link")


async def _below_offers(visit: RequestContext) -> Markup:
    return Markup("") if visit.is_hosted else await _way_to_sheet(visit)


PATHS: Final[list[Path]] = [("POST", "/thing/{id}/share", share), ("GET", "/sheet", sheet)]
SLOTS: Final[Slots] = {
    "own-steps": _link,
    "invite-ways": _way_to_sheet,
    "things-below-offers": _below_offers,
}
PUBLIC_PAGES: Final = SharedPages
