"""The public board, and the control with which an owner puts a listing on it.

The board needs no session token and no JavaScript. It shows neither the owners' names nor their
distance from this node, only the name of each listing's area. Visitors reach it through the guest
gateway, which also handles `/board/ID/request`.
"""

from __future__ import annotations

import re
import time
from collections.abc import Awaitable, Callable
from typing import Final

from jinja2 import Environment
from markupsafe import Markup
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response

from passby.geo.cells import parse_cell
from passby.node.api.listing_types import LotJson
from passby.node.api.service import Service
from passby.node.features.public_offers.board_api import BoardFeature
from passby.node.network.token_bucket import Bucket
from passby.node.parsing.times import local_zone
from passby.node.web.area_label import area_label
from passby.node.web.lot_view import ListingCard, thing_view
from passby.node.web.request_context import Path, RequestContext, host_origin_in
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _

_REQUESTS_PER_S: Final = 20
_REQUESTS_BURST: Final = 400
"""Rate limit on all visitors together. One page with its thumbnails takes up to 25 requests."""
_HEADERS: Final = {"Cache-Control": "no-store", "X-Robots-Tag": "noindex"}
"""Nothing may be cached or indexed, because an owner can withdraw a listing at any time."""
_OFFER_ID: Final = re.compile("[0-9a-f]{64}")
_Handler = Callable[[Request], Awaitable[Response]]


class BoardPages:
    """Serves this node's public board."""

    def __init__(self, node: Service, templates: Environment) -> None:
        self._node, self._templates = node, templates
        self._board = node.feature(BoardFeature)
        self._rate = Bucket(_REQUESTS_PER_S, _REQUESTS_BURST, time.monotonic())

    def paths(self) -> dict[str, _Handler]:
        """Return the handler for each URL path."""
        return dict.fromkeys(("/board", "/board/{offer}", "/board/{offer}/{photo}"), self._handle)

    async def _handle(self, request: Request) -> Response:
        if not self._board.is_on or host_origin_in(request.headers) is None:
            return self._render("error", 404, message=_("Page not found."), hint="")
        if not self._rate.take(time.monotonic()):
            message = _("Too many requests. Try again in a minute.")
            return self._render("error", 429, message=message, hint="", can_sign_in=True)
        offer_id = request.path_params.get("offer")
        if offer_id is None:
            return await self._overview(request.query_params.get("page", ""))
        offer = self._board.shown(offer_id) if _OFFER_ID.fullmatch(offer_id) else None
        if offer is None:
            message = _("This listing is no longer available.")
            return self._render("error", 404, message=message, hint="", can_sign_in=True)
        if photo := request.path_params.get("photo"):
            return await self._photo(offer, "small" if photo == "small.jpg" else "")
        card = _card(offer, "large.jpg")
        return self._render("board_listing", 200, thing=card, text=offer["text"])

    async def _overview(self, page_text: str) -> Response:
        number = int(page_text) if re.fullmatch("[1-9][0-9]{0,3}", page_text) else 1
        page, settings = await self._board.page(number), self._node.settings
        return self._render(
            "board",
            200,
            cards=[_card(offer, "small.jpg") for offer in page["offers"]],
            number=number,
            has_more=page["more"],
            host=settings.name,
            is_open=settings.guests_open,
        )

    async def _photo(self, offer: LotJson, size: str) -> Response:
        try:
            if offer["pictures"]:
                jpeg = await self._node.pictures_api.jpeg(offer["pictures"][0], size)
                return Response(jpeg.body, 200, _HEADERS, "image/jpeg")
        except LocalError:
            pass  # the owner is offline, and the page shows the photo's colours instead
        return Response(status_code=404, headers=_HEADERS)

    def _render(self, template: str, status: int, **values: object) -> Response:
        html = self._templates.get_template(f"{template}.html").render(**values)
        return HTMLResponse(html, status, _HEADERS)


def _card(offer: LotJson, photo: str) -> ListingCard:
    """Return a listing's card with public URLs, and its area in place of its owner."""
    card, path = (
        thing_view(offer, time.time_ns() // 1_000_000, local_zone()),
        f"/board/{offer['id']}",
    )
    return card._replace(
        path=path,
        picture=f"{path}/{photo}" if card.photos else card.picture,
        where=" · ".join(filter(None, (offer["warning"], area_label(parse_cell(offer["cell"]))))),
    )


async def _allow(context: RequestContext) -> Response:
    offer_id, is_on = context.part("id"), context.form.get("on") != "no"
    await context.do(context.node.feature(BoardFeature).allow, offer_id, on=is_on)
    return context.redirect(f"/thing/{offer_id}#public-board")


async def consent_control(context: RequestContext, offer: LotJson, *, is_on_offer: bool) -> Markup:
    """Render the control that adds one of the user's listings to public boards, or removes it."""
    if offer["side"] != "offer" or not offer["own"] or not context.is_owner:
        return Markup()
    board = context.node.feature(BoardFeature)
    is_allowed = board.is_allowed(offer["id"])
    if not (is_allowed or is_on_offer):
        return Markup()
    boards = (await board.own())["boards"] if is_allowed else []
    return context.piece(
        "board_consent", visit=context, id=offer["id"], is_allowed=is_allowed, boards=boards
    )


PATHS: Final[list[Path]] = [("POST", "/thing/{id}/board", _allow)]
