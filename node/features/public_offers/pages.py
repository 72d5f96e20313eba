"""Pages that show the user's offers to people without a node: share links and a printable sheet.

A shared offer's page needs no session token and no JavaScript. It shows the offer as neighbours see
it, but without its location. A signed-in visitor who wants the offer is redirected to its page in
the web app.
"""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Final
from urllib.parse import urlsplit

from jinja2 import Environment
from markupsafe import Markup
from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response

from passby.node.api.listing_types import LotJson
from passby.node.api.service import Service
from passby.node.features.public_offers.api import PublicOffersFeature
from passby.node.features.public_offers.board_pages import BoardPages, consent_control
from passby.node.features.public_offers.responses import PublicOffer
from passby.node.home.browser_sessions import BrowserSession
from passby.node.network.token_bucket import Bucket
from passby.node.parsing.times import local_zone
from passby.node.web import qr_code
from passby.node.web._time_zones import labels as _zone_labels
from passby.node.web.http_base import FOLDER, SHARED_AT_ONCE, SHARED_PER_MINUTE, SHOWN_OWN
from passby.node.web.lot_view import drawing_of, thing_view
from passby.node.web.request_context import Path, RequestContext, Slots, host_origin_in
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.i18n import gettext as _

_ILLUSTRATIONS: Final = FOLDER / "static" / "drawn"
# Cacheable, because chat apps fetch the page from their own servers to show a preview.
_CACHED_HEADERS: Final = {"Cache-Control": "public, max-age=300", "X-Robots-Tag": "noindex"}
_UNCACHED_HEADERS: Final = {"Cache-Control": "no-store", "X-Robots-Tag": "noindex"}
_Handler = Callable[[Request], Awaitable[Response]]


def ways_to_ask(templates: Environment, invite: str, come: str | None) -> str:
    """Render the page that tells a visitor how to join passby to request a shared offer.

    Args:
        templates: the Jinja environment.
        invite: an invite link for connecting another node to this one.
        come: the guest sign-up URL, or None if sign-up is not open.
    """
    return templates.get_template("shared_ask.html").render(
        listing="", invite=invite, come=come, host=None
    )


class SharedPages:
    """Serves the public, unauthenticated pages of shared offers and of the public board."""

    def __init__(self, node: Service, templates: Environment) -> None:
        self._node = node
        self._templates = templates
        self._board = BoardPages(node, templates)
        self._rate = Bucket(SHARED_PER_MINUTE / 60, SHARED_AT_ONCE, time.monotonic())

    def paths(self, holder: Callable[[Request], BrowserSession | None]) -> dict[str, _Handler]:
        """Return the handler for each URL path. `holder` finds a request's browser session."""

        async def ask(request: Request) -> Response:
            return await self._handle(
                request, lambda lot, shared: self._request_page(lot, shared, holder(request))
            )

        return {
            **self._board.paths(),
            "/see/{node}/{offer}.jpg": lambda request: self._handle(request, self._picture),
            "/see/{node}/{offer}/ask": ask,
            "/see/{node}/{offer}": lambda request: self._handle(
                request, partial(self._page, request)
            ),
        }

    async def _handle(
        self, request: Request, handler: Callable[[LotJson, PublicOffer], Awaitable[Response]]
    ) -> Response:
        if not self._rate.take(time.monotonic()):
            return self._error_page(request, 429, _("Too many requests. Try again in a minute."))
        shared = self._node.feature(PublicOffersFeature).shown(request.path_params["offer"])
        if shared["offer"] is None:
            return self._error_page(request, 404, _("This listing is no longer available."))
        return await handler(shared["offer"], shared)

    def _error_page(self, request: Request, status: int, message: str) -> Response:
        html = self._templates.get_template("scanned_nothing.html").render(
            message=message, can_sign_in=bool(host_origin_in(request.headers))
        )
        return HTMLResponse(html, status, {"Cache-Control": "no-store"})

    async def _page(self, request: Request, lot: LotJson, found: PublicOffer) -> Response:
        now_ms, zone = time.time_ns() // 1_000_000, local_zone()
        html = self._templates.get_template("shared.html").render(
            thing=thing_view(lot, now_ms, zone),
            text=lot["text"] or "",
            owner=lot["author_name"] or _("a neighbour"),
            until=_zone_labels.public_deadline(lot["until_ms"], now_ms, zone),
            link=found["link"],
            can_sign_in=bool(host_origin_in(request.headers)),
            path=urlsplit(found["link"]).path,
        )
        return HTMLResponse(html, 200, _CACHED_HEADERS)

    async def _picture(self, lot: LotJson, _found: PublicOffer) -> Response:
        """Serve the offer's first photo, or else an illustration as a JPEG (chats show no SVG)."""
        try:
            if pictures := lot["pictures"]:
                jpeg = await self._node.pictures_api.jpeg(pictures[0])
                return Response(jpeg.body, 200, _CACHED_HEADERS, "image/jpeg")
        except LocalError:
            pass  # fall back to the illustration
        illustration = _ILLUSTRATIONS / f"{drawing_of(lot)}.jpg"
        return Response(illustration.read_bytes(), 200, _CACHED_HEADERS, "image/jpeg")

    async def _request_page(
        self, lot: LotJson, shared: PublicOffer, browser_session: BrowserSession | None
    ) -> Response:
        """Redirect a signed-in visitor to the offer, and show others how to join passby."""
        if browser_session is not None:
            return RedirectResponse(f"/thing/{lot['id']}", 303)
        invite = (await self._node.people.new_invite(open=True))["link"]
        return HTMLResponse(
            ways_to_ask(self._templates, invite, shared["come"]), 200, _UNCACHED_HEADERS
        )


async def share(visit: RequestContext) -> Response:
    """Handle the form that turns the public page of one of the user's offers on or off."""
    sharing, is_on = visit.node.feature(PublicOffersFeature), visit.form.get("on") != "no"
    if is_on and visit.is_hosted and not sharing.all()["from_afar"]:
        # Only the host's operator can fix this, so give the guest a different hint.
        raise RefusedError(
            _("Sharing isn't available yet."),
            _("Ask your host to set up a web address."),
        )
    await visit.do(sharing.share, visit.part("id"), on=is_on)
    return visit.redirect(f"/thing/{visit.part('id')}?done={'shared' if is_on else 'unshared'}")


async def _share_link_slot(visit: RequestContext, lot: LotJson, *, is_on_offer: bool) -> Markup:
    sharing = visit.node.feature(PublicOffersFeature)
    shared = sharing.all()
    link_control = visit.piece(
        "shared_link",
        visit=visit,
        id=lot["id"],
        link=next((offer["link"] for offer in shared["offers"] if offer["id"] == lot["id"]), None),
        from_afar=shared["from_afar"],
        can_share=shared["from_afar"] if visit.is_hosted else sharing.origin() is not None,
        is_on_offer=is_on_offer,
    )
    return link_control + await consent_control(visit, lot, is_on_offer=is_on_offer)


# The printable sheet for a noticeboard: the user's offers and a QR code for joining, on one page.

SHEET_THINGS: Final = 30
"""Maximum number of offers on the printable sheet: two columns, legible from a step away."""
SHEET_PICTURES: Final = 6
"""Maximum number of offers for which the printable sheet shows pictures, in two rows."""
SHEET_STRIPS: Final = 8
"""Number of tear-off strips at the bottom of the printable sheet, each a thumb wide."""
_WHERE_MAX: Final = 40
"""Maximum number of characters in the contact note, as many as fit on a tear-off strip."""
_DENSITIES: Final = (
    ("few", SHEET_PICTURES // 2),
    ("six", SHEET_PICTURES),
    ("some", SHEET_THINGS // 2),
    ("many", SHEET_THINGS),
)
"""Layouts of the printable sheet, as (name, maximum number of offers)."""


async def sheet(visit: RequestContext) -> Response:
    """Render the printable sheet with the user's offers and a QR code for joining."""
    book = await visit.node.lots.book(own=True, limit=SHOWN_OWN)
    paused_ids = {paused["id"] for paused in book["paused"]}
    offers = [lot for lot in book["lots"] if lot["id"] not in paused_ids]
    # Strangers may read the sheet, so use an open invite, which vouches for nobody and never
    # expires.
    invite = await visit.node.people.new_invite(open=True)
    signup_url = visit.node.feature(PublicOffersFeature).come()
    sheet_items = [_line(visit, lot) for lot in offers[:SHEET_THINGS]]
    return await visit.page(
        "sheet",
        things=sheet_items,
        density=next(name for name, capacity in _DENSITIES if len(sheet_items) <= capacity),
        more=len(offers) - len(sheet_items),
        code=qr_code.drawn(signup_url or invite["link"]),
        come=signup_url,
        strips=range(SHEET_STRIPS),
        where=" ".join(visit.query.get("where", "").split())[:_WHERE_MAX],
        where_max=_WHERE_MAX,
    )


def _line(visit: RequestContext, lot: LotJson) -> dict[str, Any]:
    """Return the template values, including the price label, for an offer on the printout."""
    view = thing_view(lot, visit.now_ms, visit.zone)
    return {"view": view, "text": lot["text"], "price": view.tag}


async def _sheet_link_slot(visit: RequestContext) -> Markup:
    return visit.piece("sheet_link")


async def _below_offers_slot(visit: RequestContext) -> Markup:
    return Markup("") if visit.is_hosted else await _sheet_link_slot(visit)


PATHS: Final[list[Path]] = [("POST", "/thing/{id}/share", share), ("GET", "/sheet", sheet)]
SLOTS: Final[Slots] = {
    "own-steps": _share_link_slot,
    "invite-ways": _sheet_link_slot,
    "things-below-offers": _below_offers_slot,
}
PUBLIC_PAGES: Final = SharedPages
