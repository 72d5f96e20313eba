"""Web pages of the items feature: QR labels, public item pages and the inventory list.

This module also collects the feature's routes and fills its slots in the pages of other features.
"""

from __future__ import annotations

import time
from collections.abc import AsyncIterable, Awaitable, Callable, Sequence
from contextlib import suppress
from typing import Any, Final, NamedTuple
from urllib.parse import quote

import msgspec
from jinja2 import Environment
from markupsafe import Markup
from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response

from passby.node.api.service import Service
from passby.node.features.items import add_page, detail_page, year_summary_page
from passby.node.features.items.add_page import got_thing
from passby.node.features.items.api import ItemsFeature
from passby.node.features.items.provenance_text import recall_words
from passby.node.features.items.standards.battery_passport import battery_words
from passby.node.features.items.standards.digital_link import WebLink, linkset
from passby.node.features.items.standards.gs1_keys import HOST
from passby.node.features.items.standards.item_draft import ScannedPart
from passby.node.features.items.timeline import (
    KeptThing,
    good_until,
    history_of,
    kept_thing,
    looks_of,
)
from passby.node.home.browser_sessions import BrowserSession
from passby.node.network.rpc import Buckets
from passby.node.parsing.json_value import Json
from passby.node.parsing.times import local_zone
from passby.node.web import formatting, qr_code
from passby.node.web.http_base import SHOWN_OWN, SHOWN_SOON
from passby.node.web.lot_view import picture_of, thing_view
from passby.node.web.request_context import Path, RequestContext, Slots, SoonRow
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded

# QR labels: a printable sheet, and the settings for the details that a scan reveals.

SCANNERS_METERED_MAX: Final = 1024
"""Maximum number of client addresses with rate limit state for label scans.

The oldest is evicted, which resets its limit.
"""
SCANS_AT_ONCE: Final = 30
"""Burst size of the rate limit on label scans from one client.

It lets a child scan every label in sight, but stops anyone who enumerates serial numbers.
"""
SCANS_PER_MINUTE: Final = 20
"""Average number of label scans per minute allowed for a client that is not signed in.

That is about as fast as a person can point a camera at labels.
"""

_COPIES: Final = ("large", "large", "middle", "middle", "middle", *("small",) * 4)
"""Sizes of the labels on a printed sheet, to suit a fridge, a bicycle or a bottle."""


def _parts() -> dict[ScannedPart, str]:
    return {
        "name": _("What it is, and its maker"),
        "best_before": _("Until when it is good"),
        "repairs": _("What was mended, in your words"),
        "recalls": _("Recalls of its maker"),
        "battery": _("What everybody may know of its battery"),
        "offer": _("That it is on offer, and how to reach you"),
        "give_back": _("How to give it back"),
    }


async def label(visit: RequestContext) -> Response:
    """Show an item's printable label sheet and the form for the details that a scan reveals."""
    thing = await visit.node.feature(ItemsFeature).get(visit.part("id"))
    host = visit.query.get("host")
    made = None
    with suppress(LocalError):  # The page explains that an address is missing.
        made = await visit.node.feature(ItemsFeature).label(thing["id"], host=host or None)
    notes, form = thing["notes"], visit.form
    has_battery = "battery" in (thing["product"] or {})
    chosen = {part for part in _parts() if f"show-{part}" in form}
    return await visit.page(
        "label",
        thing=kept_thing(thing, visit.now_ms, visit.zone),
        made=made,
        code=qr_code.drawn(made["link"]) if made else None,
        host=form.get("host", host or ""),
        parts={part: words for part, words in _parts().items() if part != "battery" or has_battery},
        chosen=chosen if form else set(notes.get("scan_shows", ())),
        is_shown=bool(notes.get("scan_shows")),
        give_back=form.get("give_back", notes.get("give_back", "")),
        copies=_COPIES,
        done="done" in visit.query,
    )


async def show_more(visit: RequestContext) -> Response:
    """Save which details an item's label reveals, and redirect to the label page.

    A submitted host name is validated and passed on, so that the label is drawn with it.
    """
    thing, host = visit.part("id"), visit.form.get("host", "").strip()
    shown = [part for part in _parts() if f"show-{part}" in visit.form]
    found = visit.form.get("give_back", "").strip()
    if "give_back" in shown and not found:
        raise UsageError(_("How does it come back to you? Write that below."))
    if host:
        await visit.node.feature(ItemsFeature).label(thing, host=host)
    notes = {"scan_shows": shown, "give_back": found}
    await visit.do(visit.node.feature(ItemsFeature).note, thing, notes=notes)
    return visit.go(f"/at-home/{thing}/label?done=noted" + (f"&host={host}" if host else ""))


# The public page behind an item's label, which shows only the details that the owner shares.
#
# It needs no session. An unknown item and an item whose owner shares nothing get the same response,
# so that nobody can probe the inventory. The signed-in owner is redirected to the item's own page.

ON_THINGS: Final = ("/01/{numbers:path}", "/life/{thing}")
"""Route patterns for the links in item labels, as `standards.digital_link` builds them."""
_LINKSET: Final = "application/linkset+json"
_HEADERS: Final = {"Cache-Control": "no-store", "Vary": "Accept"}


class ScannedPages:
    """Serves the public pages that open when someone scans an item's label."""

    def __init__(self, node: Service, templates: Environment) -> None:
        self._node = node
        self._templates = templates
        self._rates: Buckets[str] = Buckets(
            SCANS_PER_MINUTE / 60, SCANS_AT_ONCE, SCANNERS_METERED_MAX
        )

    def paths(
        self, holder: Callable[[Request], BrowserSession | None]
    ) -> dict[str, Callable[[Request], Awaitable[Response]]]:
        """Return the handler for each label route. `holder` looks up a request's session."""

        async def scanned(request: Request) -> Response:
            return await self.answer(request, holder(request))

        return dict.fromkeys(ON_THINGS, scanned)

    async def answer(self, request: Request, holder: BrowserSession | None) -> Response:
        """Respond to a label scan with the item's public page, or with a linkset on request.

        The signed-in owner is redirected to the item's own page. Other clients are rate limited.
        The status is 404 if the item is unknown or its owner shares nothing.
        """
        lives_here = holder is not None and holder.scope == "whole"
        caller = request.client.host if request.client else ""
        if not lives_here and not self._rates.take(caller, time.monotonic()):
            return self._nothing(429, _("That was too much at once. Try it again in a minute."))
        path = quote(request.url.path)
        found = await self._node.feature(ItemsFeature).scanned(HOST + path)
        as_list = _LINKSET in request.headers.get("accept", "") or (
            request.query_params.get("linkType") in {"linkset", "all"}
        )
        if lives_here and found["thing"] and not as_list and "as" not in request.query_params:
            return RedirectResponse(f"/at-home/{found['thing']}", 303)
        shown = found["shown"]
        if shown is None:
            return self._nothing(404, _("There is nothing to see of this."))
        if as_list:
            anchor = f"{request.url.scheme}://{request.headers['host']}{path}"
            listed = msgspec.json.encode(_links(anchor, shown))
            return Response(listed, 200, _HEADERS, _LINKSET)
        return await self._page(shown)

    def _nothing(self, status: int, message: str) -> Response:
        text = self._templates.get_template("scanned_nothing.html").render(message=message)
        return HTMLResponse(text, status, _HEADERS)

    async def _page(self, shown: Json) -> Response:
        now_ms, zone = time.time_ns() // 1_000_000, local_zone()
        named = shown.get("name") or {}
        ends_ms = shown.get("best_before")
        offer = None
        if lot := shown.get("offer"):
            offer = {
                "thing": thing_view(self._node.lots.lot(lot), now_ms, zone),
                "invite": (await self._node.people.new_invite(open=True))["link"],
            }
        text = self._templates.get_template("scanned.html").render(
            name=named.get("name") or _("This has an owner"),
            picture=picture_of(looks_of(named, ())) if named else "",
            maker=" ".join(part for part in map(named.get, ("brand", "model")) if part),
            good=good_until(ends_ms, now_ms, zone) if ends_ms else "",
            repairs=[
                _repair(one, formatting.ago(one["at_ms"], now_ms, zone)) for one in shown["repairs"]
            ]
            if "repairs" in shown
            else None,
            recalls=list(map(recall_words, shown["recalls"])) if "recalls" in shown else None,
            battery=battery_words(shown.get("battery", {})),
            give_back=shown.get("give_back", ""),
            offer=offer,
        )
        return HTMLResponse(text, 200, _HEADERS)


def _repair(event: dict[str, Any], when: str) -> dict[str, str]:
    said = event["said"] or {}
    titles = {
        "repaired": _("Mended"),
        "part_in": _("New part"),
        "part_out": _("Part taken out"),
    }
    told = ", ".join(part for part in map(said.get, ("what", "text")) if part)
    return {"title": titles[event["kind"]], "told": told, "when": when}


def _links(anchor: str, shown: Json) -> Json:
    """Return a linkset for an item's public page and its sections, the page itself first."""
    name = (shown.get("name") or {}).get("name", "")
    links = [WebLink("pip", anchor, name or _("This has an owner"), "text/html")]
    if "recalls" in shown:
        links.append(WebLink("recallStatus", f"{anchor}#recalls", _("Recalls"), "text/html"))
    if "repairs" in shown:
        links.append(WebLink("serviceInfo", f"{anchor}#repairs", _("Repairs"), "text/html"))
    return linkset(anchor, name, links)


_LABEL_PATHS: Final[list[Path]] = [
    ("GET", "/at-home/{id}/label", label),
    ("POST", "/at-home/{id}/label", show_more),
]


_AT_A_GLANCE: Final = 12
"""Maximum number of items for which the inventory list has no search box or room filter."""
_SOON_MS: Final = 3 * 24 * 3600 * 1000
"""Milliseconds before its best-before time that an item appears on the start page.

Three days are early enough to use it up.
"""


class Shelf(NamedTuple):
    """The items stored in one room, for the inventory list. `room` is "" if it is unknown."""

    room: str
    things: Sequence[KeptThing]


async def _at_home(visit: RequestContext) -> Markup:
    now_ms, zone = visit.now_ms, visit.zone
    kept = (await visit.node.feature(ItemsFeature).every())["things"]
    asked, room = visit.query.get("q", "").strip(), visit.query.get("room", "")
    found = [kept_thing(one, now_ms, zone) for one in kept if _is_asked(one, asked, room)]
    soon = sorted((one for one in kept if one["best_before_ms"]), key=_good_until_ms)
    ending = [kept_thing(one, now_ms, zone) for one in soon[:SHOWN_SOON]]
    return visit.piece(
        "kept_things",
        here=visit.here,
        at_home=len(kept),
        ways_to_find=await visit.render_slot("find"),
        is_long=len(kept) > _AT_A_GLANCE,
        rooms=sorted({_room(one) for one in kept} - {""}),
        shelves=_shelves(found[:SHOWN_OWN]),
        found=len(found),
        shown=min(len(found), SHOWN_OWN),
        ending=[one for one in ending if one.ends_soon],
        asked=asked,
        room=room,
    )


def _room(thing: dict[str, Any]) -> str:
    """Return the broadest part of an item's storage location, capitalised, or "" for none."""
    room: str = next(iter(thing["notes"].get("place", ())), "")
    return room[:1].upper() + room[1:]


def _good_until_ms(thing: dict[str, Any]) -> int:
    return int(thing["best_before_ms"])


def _is_asked(thing: dict[str, Any], asked: str, room: str) -> bool:
    """Return whether an item matches the room filter and contains every word of the search.

    The name, brand, model, serial number, GTIN, location, tags and notes are searched.
    """
    product, notes = thing["product"] or {}, thing["notes"]
    said = (
        *(product.get(name) or "" for name in ("name", "brand", "model", "serial", "gtin")),
        *notes.get("place", ()),
        *notes.get("tags", ()),
        notes.get("text", ""),
    )
    text = folded(" ".join(said))
    return room in {"", _room(thing)} and all(word in text for word in folded(asked).split())


def _shelves(things: Sequence[KeptThing]) -> list[Shelf]:
    """Group items by room, sorted by name. Items without a location come last."""
    rooms = sorted({one.room for one in things}, key=lambda room: (not room, folded(room)))
    return [
        Shelf(room, sorted((one for one in things if one.room == room), key=_by_name))
        for room in rooms
    ]


def _by_name(thing: KeptThing) -> str:
    return folded(thing.name)


async def _year(visit: RequestContext) -> Markup:
    """Render a link to the yearly summary, or nothing if the inventory is empty."""
    kept = (await visit.node.feature(ItemsFeature).every())["things"]
    return visit.piece("year_now") if kept else Markup()


async def _soon(visit: RequestContext) -> list[SoonRow]:
    """Return a start page row for each item that expires within the next three days."""
    things = (await visit.node.feature(ItemsFeature).every(ends_ms=visit.now_ms + _SOON_MS))[
        "things"
    ]
    found = []
    for thing in things:
        if (ends_ms := thing["best_before_ms"]) > visit.now_ms:
            view = kept_thing(thing, visit.now_ms, visit.zone)
            found.append(SoonRow(ends_ms, view.name, view.ends, view.path, view.picture))
    return found


async def _got(visit: RequestContext, trade: dict[str, Any]) -> Markup:
    """Render a link to the item that a trade brought, or the way to add it to the inventory."""
    got = await got_thing(visit, trade)
    return Markup() if got is None else visit.piece("trade_got", visit=visit, got=got, trade=trade)


async def _own_offer(visit: RequestContext, lot: dict[str, Any]) -> Markup:
    """Render a link from one of the user's offers to the inventory item that it refers to."""
    if not (entry := lot.get("thing")):
        return Markup()
    (thing, *_) = visit.node.entries.entry(entry)["facts"]
    return visit.piece("to_home", thing=thing)


async def _history(visit: RequestContext, lot: dict[str, Any], owner: str) -> dict[str, Any] | None:
    """Render an offered item's history, or return None if the offer refers to no item.

    Warnings about the item are rendered separately, by `_cautions`.
    """
    if not lot.get("thing"):
        return None
    history, path = await history_of(visit, lot), f"/thing/{lot['id']}"
    return {
        "warning": "",
        "shown": visit.piece("offer_history", history=history, path=path, owner=owner),
    }


async def _cautions(visit: RequestContext, lot: dict[str, Any]) -> Markup:
    """Render an offered item's warnings and provenance above the form that requests it."""
    if lot["side"] != "offer" or not (lot.get("thing") or lot.get("gtin")):
        return Markup()
    history = await history_of(visit, lot)
    return visit.piece("offer_cautions", history=history, path=f"/thing/{lot['id']}")


async def _code_in(node: Service, photo: AsyncIterable[bytes]) -> str:
    found = (await node.feature(ItemsFeature).codes_in(photo))["codes"]
    if not found:
        raise UsageError(
            _("No bar code can be seen in this photo."), _("Go nearer, or type its digits.")
        )
    return str(found[0]["text"])


BARCODE_READER: Final = _code_in
PATHS: Final[list[Path]] = [
    *add_page.PATHS,
    *detail_page.PATHS,
    *_LABEL_PATHS,
    *year_summary_page.PATHS,
]
SLOTS: Final[Slots] = {
    "soon": _soon,
    "things-home": _at_home,
    "things": _year,
    "trade": _got,
    "own-offer": _own_offer,
    "offer": _history,
    "offer-warnings": _cautions,
}
PUBLIC_PAGES: Final = ScannedPages
