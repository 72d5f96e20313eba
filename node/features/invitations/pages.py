"""The page that an invitation opens, and what its owner says about the ways in that it shows.

The page takes no pass: its key is good as long as the invite is. It shows what any neighbour sees
of the owner's offers, but no place.
"""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable
from typing import Any, Final

import trio
from jinja2 import Environment
from starlette.requests import Request
from starlette.responses import FileResponse, HTMLResponse, Response

from passby.node.api.service import Service
from passby.node.features.invitations.api import InvitationsFeature
from passby.node.network.rpc import Buckets
from passby.node.parsing.json_value import Json
from passby.node.parsing.times import local_zone
from passby.node.web import avatars
from passby.node.web.http_base import SHARED_AT_ONCE, SHARED_PER_MINUTE
from passby.node.web.lot_view import thing_view
from passby.node.web.request_context import Path, RequestContext, Slots, host_origin_in
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.i18n import gettext as _

OFFERS_SHOWN: Final = 6
"""Offers on an invitation: three rows on a phone, and then the ways in."""
DOWNLOADS_PER_HOUR: Final = 6
"""Packages that one invitation gets, also at once: a wrong one, and some that break off. Links are
passed on, and each download holds the line of a home for minutes."""
OPENED_MAX: Final = 256
"""Invitations of which it is remembered how often they were opened: more than a street has."""

_PRIVATE: Final = {"Cache-Control": "no-store", "X-Robots-Tag": "noindex"}
_Answer = Callable[[Request], Awaitable[Response]]


class InvitationPages:
    """Answers whoever opens an invitation."""

    def __init__(self, node: Service, templates: Environment) -> None:
        self._node = node
        self._templates = templates
        self._rates = Buckets[str](SHARED_PER_MINUTE / 60, SHARED_AT_ONCE, OPENED_MAX)
        self._downloads = Buckets[str](DOWNLOADS_PER_HOUR / 3600, DOWNLOADS_PER_HOUR, OPENED_MAX)

    def paths(self, _holder: object) -> dict[str, _Answer]:
        return {"/hello/{node}/{key}": self._answer, "/hello/{node}/{key}/{file}": self._answer}

    async def _answer(self, request: Request) -> Response:
        key, name = request.path_params["key"], request.path_params.get("file")
        found = await self._node.feature(InvitationsFeature).opened(key)
        is_hosted = host_origin_in(request.headers) is not None
        if found["link"] is None:
            return self._page("invitation_over", 404, is_hosted=is_hosted)
        if not self._rates.take(key, time.monotonic()):
            message = _("That was too much at once. Try it again in a minute.")
            return self._page("error", 429, message=message, hint="")
        if any(one["name"] == name for one in found["packages"]):
            if request.method == "HEAD" or self._downloads.take(key, time.monotonic()):
                return _download(self._node, str(name))
            message = _("This link has fetched passby often enough for now.")
            return self._page("error", 429, message=message, hint=_("Try it again in an hour."))
        if name:
            return await self._picture(name)
        now_ms, zone, offers = time.time_ns() // 1_000_000, local_zone(), await self._offers()
        is_guest = is_hosted and self._node.config().guests == "off"
        return self._page(
            "invitation",
            200,
            # Nobody reaches a guest's node from elsewhere.
            found=found | {"link": None} if is_guest else found,
            path=request.url.path,
            is_hosted=is_hosted,
            things=[thing_view(lot, now_ms, zone) for lot in offers],
        )

    async def _offers(self) -> list[Json]:
        book = await self._node.lots.book(own=True, newest=True, limit=OFFERS_SHOWN)
        resting = {one["id"] for one in book["paused"]}
        return [lot for lot in book["lots"] if lot["remaining"] and lot["id"] not in resting]

    async def _picture(self, name: str) -> Response:
        """Return the owner's house, or the photo of an offer that the page shows."""
        if name == "house.svg":
            key = self._node.participant.chains.author.hex()[:16].encode()
            return Response(avatars.house(key), 200, _PRIVATE, "image/svg+xml")
        for lot in await self._offers():
            if lot["pictures"] and name == f"{lot['id']}.jpg":
                try:
                    jpeg = await self._node.photos.jpeg(lot["pictures"][0], "small")
                except LocalError:
                    break
                return Response(jpeg.body, 200, _PRIVATE, "image/jpeg")
        return self._page("error", 404, message=_("There is no such page here."), hint="")

    def _page(self, template: str, status: int, **values: object) -> Response:
        text = self._templates.get_template(f"{template}.html").render(**values)
        return HTMLResponse(text, status, _PRIVATE)


def _download(node: Service, name: str) -> Response:
    path = node.feature(InvitationsFeature).packages.folder / name
    kind = "vnd.debian.binary-package" if path.suffix == ".deb" else "octet-stream"
    return FileResponse(path, 200, _PRIVATE, f"application/{kind}", filename=name)


async def _invitation(visit: RequestContext) -> dict[str, Any]:
    """Return an invite with its page, and what its owner can do about the ways in."""
    invitations = visit.node.feature(InvitationsFeature)
    made = await invitations.new()
    at_hand = await trio.to_thread.run_sync(invitations.packages.at_hand)
    folder = invitations.packages.folder
    ways = visit.piece("invitation_ways", made=made, at_hand=at_hand, folder=folder)
    return made | {"scanned": made["page"] or made["street"] or made["link"], "ways": ways}


async def package(visit: RequestContext) -> Response:
    """Give the owner a package, to send along with a message."""
    name = visit.part("name")
    if all(
        one.name != name
        for one in await visit.node.feature(InvitationsFeature).packages.handed_out()
    ):
        raise RefusedError(_("This is not here any more."))
    return _download(visit.node, name)


async def hand_out(visit: RequestContext) -> Response:
    """Hand out a package that lies on this computer; or none any more."""
    packages, chosen = visit.node.feature(InvitationsFeature).packages, visit.form.get("package")
    if not chosen:
        packages.drop()
    for path in await trio.to_thread.run_sync(packages.at_hand):
        if str(path) == chosen:
            await trio.to_thread.run_sync(packages.take, path)
    return visit.go("/invite#ways")


async def name_street(visit: RequestContext) -> Response:
    """Keep the address of a neighbour who takes guests."""
    invitations = visit.node.feature(InvitationsFeature)
    await visit.ask(invitations.name_street, address=visit.form.get("street", ""))
    return visit.go("/invite#ways")


PATHS: Final[list[Path]] = [
    ("GET", "/invite/package/{name}", package),
    ("POST", "/invite/package", hand_out),
    ("POST", "/invite/street", name_street),
]
SLOTS: Final[Slots] = {"invite": _invitation}
PUBLIC_PAGES: Final = InvitationPages
