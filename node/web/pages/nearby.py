"""Pages for finding listings: search with filters and a map, requests, and named places."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import product
from typing import Final
from urllib.parse import urlencode

from starlette.responses import Response

from passby.geo.lexicon.name_index import KIND
from passby.node.api.common_types import Problem
from passby.node.api.listing_types import LotJson
from passby.node.home.named_places import LANDMARK_NAME_MAX
from passby.node.market.name_classifier import listed_names
from passby.node.parsing.journey_phrases import take_on_the_way
from passby.node.web.http_base import SHOWN_NEAR
from passby.node.web.listing_form_preview import FormPreview, preview_form
from passby.node.web.lot_view import ListingCard, with_stars
from passby.node.web.map import every_patch, map_view
from passby.node.web.request_context import Path, RequestContext
from passby.protocol.i18n import gettext as _

SHOWN_CLOSE: Final = 3
"""Number of matching offers shown beside the request form, to confirm the text was understood."""
FEW_FOUND: Final = 8
"""If a search finds fewer listings than this (one screenful), related products are appended."""
SIFTED_NEAR: Final = 600
"""Number of nearest listings scanned by the "free", "lent" and "today" filters: ten pages' worth.
"""

# The request form: publish a request or save a private search, with a preview of matching offers.


async def look(visit: RequestContext) -> Response:
    """Render the request form with a preview of its parsed contents and matching offers."""
    preview = await preview_form(visit, visit.typed, "request")
    if visit.query.get("live"):
        preview = preview._replace(faults={})  # show no errors while the user is typing
    return await _render_request_form(visit, visit.typed, preview)


async def look_for(visit: RequestContext) -> Response:
    """Handle the request form: publish a request, or create a private saved search."""
    fields = visit.form
    preview = await preview_form(visit, fields, "request")
    lot = preview.lot
    if lot is None and not preview.faults and not preview.readings:
        error: Problem = {"message": _("What is it? One word is enough."), "hint": ""}
        preview = preview._replace(faults={"what": error})
    if lot is None or preview.faults:
        return await _render_request_form(visit, fields, preview, status=422)
    if fields.get("who") == "me":
        (next_path,) = await visit.collect_slot("look_alone", lot=lot)
        return visit.redirect(next_path)
    return visit.redirect(f"/thing/{await visit.put_up(lot)}?done=asked")


async def _render_request_form(
    visit: RequestContext,
    fields: Mapping[str, str],
    preview: FormPreview,
    status: int = 200,
) -> Response:
    peers = visit.node.peering.peers()["peers"]
    is_on_the_way = preview.lot is not None and take_on_the_way(fields["what"])[1]
    return await visit.page(
        "look",
        status,
        typed=fields,
        read=preview,
        alone=await visit.render_slot("look", typed=fields),
        routes=await visit.render_slot("look-on-the-way") if is_on_the_way else "",
        close=await _matching_offers(visit, preview),
        neighbours=len({peer["author"] for peer in peers if peer["author"]}),
    )


async def _matching_offers(visit: RequestContext, preview: FormPreview) -> list[ListingCard]:
    """Return a few of the neighbours' offers that match the request being drafted."""
    if preview.lot is None:
        return []
    book = await visit.node.lots.book(
        side="offer", own=False, text=preview.lot["name"], limit=SHOWN_CLOSE
    )
    return await with_stars(visit, book["lots"])


_CATEGORIES: Final = ("food", "tools", "rides")
_FILTERS: Final = ("free", "lent", *_CATEGORIES, "today")
_DAY_MS: Final = 24 * 3600 * 1000


async def near(visit: RequestContext) -> Response:
    """Render the nearest listings, filtered by any search text, filter chips and map cell."""
    text = visit.query.get("q", "").strip()
    filters = [kind for kind in _FILTERS if kind in visit.request.query_params.getlist("only")]
    categories: list[str | None] = [kind for kind in filters if kind in _CATEGORIES]
    cell = visit.query.get("cell") or None
    matches: dict[str, LotJson] = {}
    for index, (side, category) in enumerate(product(("offer", "request"), categories or [None])):
        book = await visit.node.lots.book(
            side=side,
            own=False,
            text=text or None,
            looks=not index,
            category=category,
            cell=cell,
            limit=SIFTED_NEAR if len(filters) > len(categories) else SHOWN_NEAR,
        )
        matches |= {
            lot["id"]: lot for lot in book["lots"] if _passes_filters(lot, filters, visit.now_ms)
        }
    if text and not categories and len(matches) < FEW_FOUND:
        for lot in await _related_offers(visit, text, cell):
            if _passes_filters(lot, filters, visit.now_ms):
                matches.setdefault(lot["id"], lot)
    lots = list(matches.values())
    if not text:
        lots.sort(key=lambda lot: lot["distance_m"])
    cards = await with_stars(visit, lots[:SHOWN_NEAR])
    map_around = await map_view(visit, cell, lots if text or filters else None)
    count_in_cell = next((patch.things for patch in map_around.patches if patch.is_chosen), 0)
    query_string = urlencode({"q": [text] if text else [], "only": filters}, doseq=True)
    return await visit.page(
        "near",
        beside="" if text or filters or cell else await visit.render_slot("near"),
        ways_to_find=await visit.render_slot("find"),
        below=await visit.render_slot("near-end"),
        why_empty=""
        if cards
        else await visit.render_slot("empty-market", is_filtered=bool(text or filters or cell)),
        things=cards,
        count=max(
            len(cards),
            len(lots) if text or filters else count_in_cell if cell else map_around.things,
        ),
        text=text,
        only=filters,
        asked=query_string and f"{query_string}&",
        cell=cell,
        map=map_around,
    )


async def _related_offers(visit: RequestContext, text: str, cell: str | None) -> list[LotJson]:
    """Return nearby offers of the product in `text` or a related one.

    For example, "Fahrrad" (German for bicycle) also finds racing bikes. The result is empty if the
    product is unknown.
    """
    names = listed_names()
    if (product_type := names.meaning(text).thing) is None:
        return []
    category = product_type.partition("/")[0]
    book = await visit.node.lots.book(own=False, category=category, cell=cell, limit=SHOWN_NEAR)
    return [lot for lot in book["lots"] if names.same(text, lot["name"] or "") >= KIND]


def _passes_filters(lot: LotJson, filters: Sequence[str], now_ms: int) -> bool:
    if "free" in filters and (lot["price"]["minor"] or lot["swap"] or lot["side"] == "request"):
        return False
    if "lent" in filters and not lot["lent_s"]:
        return False
    return "today" not in filters or lot["until_ms"] < now_ms + _DAY_MS


async def places(visit: RequestContext) -> Response:
    """Render the user's named places, with a map for choosing a new one."""
    cell = visit.query.get("cell") or None
    return await visit.page(
        "places",
        places=(await visit.node.places.places())["places"][1:],
        map=await every_patch(visit, cell),
        cell=cell,
        name_max=LANDMARK_NAME_MAX,
    )


async def add_place(visit: RequestContext) -> Response:
    """Save a named place from the submitted form."""
    name, place = (visit.form.get(key, "") for key in ("name", "cell"))
    await visit.call(visit.node.places.add, name=name, place=place)
    return visit.redirect("/places")


async def forget_place(visit: RequestContext) -> Response:
    """Delete the named place given in the submitted form."""
    await visit.call(visit.node.places.remove, name=visit.form.get("name", ""))
    return visit.redirect("/places")


PATHS: Final[list[Path]] = [
    ("GET", "/near", near),
    ("GET", "/look", look),
    ("POST", "/look", look_for),
    ("GET", "/places", places),
    ("POST", "/places", add_place),
    ("POST", "/places/forget", forget_place),
]
