"""The public page that an invitation links to, and the user's settings for that page.

The page needs no session token: the key in its URL is valid as long as the invite is. It shows the
inviter's offers as any neighbour would see them, but without their location.
"""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable
from typing import Final

import trio
from jinja2 import Environment
from starlette.requests import Request
from starlette.responses import FileResponse, HTMLResponse, Response

from passby.node.api.listing_types import LotJson
from passby.node.api.service import Service
from passby.node.features.invitations.api import InvitationsFeature
from passby.node.network.token_bucket import Buckets
from passby.node.parsing.times import local_zone
from passby.node.web import avatars
from passby.node.web._time_zones import labels as _zone_labels
from passby.node.web.http_base import SHARED_AT_ONCE, SHARED_PER_MINUTE
from passby.node.web.lot_view import thing_view
from passby.node.web.request_context import Path, RequestContext, Slots, host_origin_in
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.i18n import gettext as _

OFFERS_SHOWN: Final = 6
"""Maximum number of offers on an invitation page: three rows on a phone, above the sign-up."""
DOWNLOADS_PER_HOUR: Final = 6
"""Rate limit and burst size for installer downloads through one invitation.

Allows for a wrong file and a few interrupted downloads. Links get passed on, and each download
occupies a home connection for minutes.
"""
OPENED_MAX: Final = 256
"""Maximum number of invitations that the rate limiters track. Ample for a neighbourhood."""

_PRIVATE_HEADERS: Final = {"Cache-Control": "no-store", "X-Robots-Tag": "noindex"}
_Handler = Callable[[Request], Awaitable[Response]]


class InvitationPages:
    """Serves the public, unauthenticated pages and downloads of invitations."""

    def __init__(self, node: Service, templates: Environment) -> None:
        self._node = node
        self._templates = templates
        self._rates = Buckets[str](SHARED_PER_MINUTE / 60, SHARED_AT_ONCE, OPENED_MAX)
        self._downloads = Buckets[str](DOWNLOADS_PER_HOUR / 3600, DOWNLOADS_PER_HOUR, OPENED_MAX)

    def paths(self, _holder: object) -> dict[str, _Handler]:
        return {"/hello/{node}/{key}": self._handle, "/hello/{node}/{key}/{file}": self._handle}

    async def _handle(self, request: Request) -> Response:
        key, name = request.path_params["key"], request.path_params.get("file")
        invite = await self._node.feature(InvitationsFeature).opened(key)
        is_hosted = host_origin_in(request.headers) is not None
        if invite["link"] is None:
            return self._render("invitation_over", 404, is_hosted=is_hosted)
        if not self._rates.take(key, time.monotonic()):
            message = _("Too many requests. Try again in a minute.")
            return self._render("error", 429, message=message, hint="")
        if any(package["name"] == name for package in invite["packages"]):
            if request.method == "HEAD" or self._downloads.take(key, time.monotonic()):
                return _download(self._node, str(name))
            message = _("Too many downloads with this link.")
            return self._render("error", 429, message=message, hint=_("Try again in an hour."))
        if name:
            return await self._picture(name)
        now_ms, zone, offers = time.time_ns() // 1_000_000, local_zone(), await self._offers()
        is_guest = is_hosted and self._node.config().guests == "off"
        return self._render(
            "invitation",
            200,
            # A guest's node is unreachable from outside, so its invite link would not work.
            found=invite | {"link": None} if is_guest else invite,
            path=request.url.path,
            is_hosted=is_hosted,
            things=[
                thing_view(lot, now_ms, zone)._replace(
                    where=_zone_labels.public_deadline(lot["until_ms"], now_ms, zone)
                )
                for lot in offers
            ],
        )

    async def _offers(self) -> list[LotJson]:
        book = await self._node.lots.book(own=True, newest=True, limit=OFFERS_SHOWN)
        paused_ids = {paused["id"] for paused in book["paused"]}
        return [lot for lot in book["lots"] if lot["remaining"] and lot["id"] not in paused_ids]

    async def _picture(self, name: str) -> Response:
        """Serve the inviter's avatar, or the thumbnail of an offer on the invitation page."""
        if name == "house.svg":
            key = self._node.participant.chains.author.hex()[:16].encode()
            return Response(avatars.house(key), 200, _PRIVATE_HEADERS, "image/svg+xml")
        for lot in await self._offers():
            if lot["pictures"] and name == f"{lot['id']}.jpg":
                try:
                    jpeg = await self._node.pictures_api.jpeg(lot["pictures"][0], "small")
                except LocalError:
                    break
                return Response(jpeg.body, 200, _PRIVATE_HEADERS, "image/jpeg")
        return self._render("error", 404, message=_("Page not found."), hint="")

    def _render(self, template: str, status: int, **values: object) -> Response:
        html = self._templates.get_template(f"{template}.html").render(**values)
        return HTMLResponse(html, status, _PRIVATE_HEADERS)


def _download(node: Service, name: str) -> Response:
    path = node.feature(InvitationsFeature).packages.folder / name
    subtype = "vnd.debian.binary-package" if path.suffix == ".deb" else "octet-stream"
    return FileResponse(path, 200, _PRIVATE_HEADERS, f"application/{subtype}", filename=name)


async def _invite_slot(visit: RequestContext) -> dict[str, object]:
    """Create an invite and supply the template values for the web UI's invite page.

    Adds `scanned` (the link to encode in the QR code) and `ways` (the HTML of the settings for
    installers and for the node that hosts guests).
    """
    invitations = visit.node.feature(InvitationsFeature)
    invitation = await invitations.new()
    shows_paths = visit.may("POST", "/invite/package")
    packages = invitations.packages
    local_packages = await trio.to_thread.run_sync(packages.at_hand) if shows_paths else []
    folder = packages.folder if shows_paths else None
    options_html = visit.piece(
        "invitation_ways", made=invitation, at_hand=local_packages, folder=folder
    )
    return {
        **invitation,
        "scanned": invitation["url"]
        if invitation["page"]
        else invitation["street"] or invitation["link"],
        "ways": options_html,
    }


async def package(visit: RequestContext) -> Response:
    """Let the user download a passby installer offered to invitees, to attach it to a message."""
    name = visit.part("name")
    if all(
        offered.name != name
        for offered in await visit.node.feature(InvitationsFeature).packages.handed_out()
    ):
        raise RefusedError(_("This file is no longer available."))
    return _download(visit.node, name)


async def hand_out(visit: RequestContext) -> Response:
    """Handle the form that offers invitees a passby installer, or removes all installers.

    The installer is taken from this machine.
    """
    packages, chosen = visit.node.feature(InvitationsFeature).packages, visit.form.get("package")
    if not chosen:
        packages.drop()
    for path in await trio.to_thread.run_sync(packages.at_hand):
        if str(path) == chosen:
            await trio.to_thread.run_sync(packages.take, path)
    return visit.redirect("/invite#ways")


async def name_street(visit: RequestContext) -> Response:
    """Handle the form that saves the address of a neighbour who hosts guests."""
    invitations = visit.node.feature(InvitationsFeature)
    await visit.call(invitations.name_street, address=visit.form.get("street", ""))
    return visit.redirect("/invite#ways")


PATHS: Final[list[Path]] = [
    ("GET", "/invite/package/{name}", package),
    ("POST", "/invite/package", hand_out),
    ("POST", "/invite/street", name_street),
]
SLOTS: Final[Slots] = {"invite": _invite_slot}
PUBLIC_PAGES: Final = InvitationPages
