"""Web UI for photo recognition: name suggestions in forms, and a page that searches by photo."""

from __future__ import annotations

import re
from typing import Any, Final

from markupsafe import Markup
from starlette.responses import HTMLResponse, Response

from passby.node.features.photo_recognition.api import PhotoRecognitionFeature
from passby.node.features.photo_recognition.responses import PhotoName
from passby.node.web import formatting
from passby.node.web.form_preview import understood
from passby.node.web.lot_view import with_stars
from passby.node.web.request_context import Path, RequestContext, Slots, shown_error, with_photos
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _

_SHOWN: Final = 6
"""Maximum number of offers, and of inventory items, shown for a photo: two rows of the grid."""


_NUMBER_LAST: Final = re.compile(r"(?<= )[0-9][0-9.,]*$")
"""Matches a number at the end of a description, which `understood` treats as part of the name.

The number may be a price or a quantity, and the multi-item form has no preview in which the user
would notice the mistake before publishing.
"""


async def look(visit: RequestContext) -> Response:
    """Render the photo search page: suggested names, matching offers and matching own items."""
    photos, picture = visit.node.feature(PhotoRecognitionFeature), visit.query.get("picture", "")
    found = await _found(visit, picture, several="several" in visit.query)
    mine, left, lots = list[Any](), 0, dict[str, Any]()
    if found["names"] is not None and "several" not in visit.query:
        try:
            own = await photos.mine(picture)
            mine, left = own["things"], own["left"]
        except LocalError as error:  # the names and offers are still worth showing
            found["fault"] = found["fault"] or shown_error(error)["message"]
        for one in found["names"]:
            book = await visit.node.lots.book(own=False, text=one["name"], limit=_SHOWN)
            lots |= {lot["id"]: lot for lot in book["lots"]}
            if one["is_sure"]:
                break
    offered = list[Any]()
    if found["names"] and "several" not in visit.query:
        own_lots = await visit.node.lots.book(
            own=True, text=found["names"][0]["name"], limit=_SHOWN
        )
        offered = [lot for lot in own_lots["lots"] if lot["side"] == "offer"]
    near = await with_stars(visit, list(lots.values())[:_SHOWN])
    return await visit.page(
        "photo", found=found, mine=mine[:_SHOWN], left=left, near=near, offered=offered
    )


@with_photos
async def hand_in(visit: RequestContext) -> Response:
    """Accept an uploaded photo and redirect to the search results for it."""
    if not (picture := _first(visit)):
        raise visit.refused_photo or UsageError(_("Choose a photo first."))
    return visit.go(f"/photo?picture={picture}")


async def want(visit: RequestContext) -> Response:
    """Start downloading the photo model, or delete it, and redirect to the photo page."""
    await visit.node.feature(PhotoRecognitionFeature).want(wanted="wanted" in visit.form)
    return visit.go("/photo")


@with_photos
async def names(visit: RequestContext) -> Response:
    """Return the HTML fragment of name suggestions that `photo_names.js` shows below a photo.

    Also starts the model download if the form asks for it.
    """
    if "wanted" in visit.form:
        await visit.node.feature(PhotoRecognitionFeature).want()
    found = await _found(visit, _first(visit))
    if visit.refused_photo:
        found["fault"] = shown_error(visit.refused_photo)["message"]
    return HTMLResponse(visit.piece("photo_names", found=found))


@with_photos
async def offer_all(visit: RequestContext) -> Response:
    """Publish an offer for each ticked item in a photo. If any item is invalid, publish none."""
    lots = []
    for key, what in visit.form.items():
        if key.startswith("what-") and key.replace("what", "take") in visit.form and what.strip():
            read = await understood(visit, {"what": what, "pictures": _first(visit)}, "offer")
            if read.lot is None or read.faults or read.every_s:
                raise UsageError(_("Say “{text}” in other words.", text=what))
            if "price" not in read.lot and (number := _NUMBER_LAST.search(what.strip())):
                raise UsageError(
                    _('Is "{words}" the price, or how many?', words=number[0]),
                    _("Write a price with its currency, or the whole name in quotes."),
                )
            free = {"minor": 0, "per_amount": read.lot["amount"], "currency": "EUR"}
            lots.append({"price": free, **read.lot})
    if not lots:
        raise UsageError(_("Tick what you want to offer."))
    for is_dry in (True, False):
        ask = visit.ask if is_dry else visit.do
        for result in (await ask(visit.node.lots.add, lots=lots, dry_run=is_dry))["results"]:
            if error := result.get("error"):
                raise UsageError(error["message"], error["hint"])
    return visit.go("/things")


def _first(visit: RequestContext) -> str:
    return visit.form.get("pictures", "").partition(" ")[0]


async def _found(visit: RequestContext, picture: str, *, several: bool = False) -> dict[str, Any]:
    """Return template data with the model's state and, if it is installed, a photo's names."""
    photos = visit.node.feature(PhotoRecognitionFeature)
    found: dict[str, Any] = {"picture": picture, "fault": "", "names": None, "gtin": ""}
    model = await photos.model()
    if picture and model["state"] == "here":
        try:
            said = await photos.names(picture, several)
            found["names"] = [await _for_form(visit, one) for one in said["names"]]
            found["gtin"] = said["gtin"] or ""
        except LocalError as error:
            found["fault"] = shown_error(error)["message"]
        model = await photos.model()  # refresh, since a damaged model has just been deleted
    return found | {"model": model, "fault": model["fault"] or found["fault"]}


async def _for_form(visit: RequestContext, named: PhotoName) -> dict[str, Any]:
    """Return template data for a suggested name, with `what` as the text to enter in the form.

    The name is quoted if the parser would otherwise read part of it as something else, such as an
    amount.
    """
    name, price = named["name"], named["price"]
    lot = (await understood(visit, {"what": name}, "offer")).lot
    inside = name.replace('"', "\N{DOUBLE PRIME}")  # an inner quote would end the quoting
    what = name if lot is not None and lot["name"] == name else f'"{inside}"'
    return {**named, "what": what, "price": formatting.money(**price) if price else ""}


async def _may_look(visit: RequestContext) -> bool:
    """Return whether the viewer owns this node and has the photo model or may download it."""
    if not visit.is_owner:
        return False
    model = await visit.node.feature(PhotoRecognitionFeature).model()
    return model["is_own"] or model["state"] == "here"


async def _below_photo(visit: RequestContext) -> Markup:
    return visit.piece("below_photo") if await _may_look(visit) else Markup()


async def _link(visit: RequestContext) -> Markup:
    return visit.piece("photo_link") if await _may_look(visit) else Markup()


PATHS: Final[list[Path]] = [
    ("GET", "/photo", look),
    ("POST", "/photo", hand_in),
    ("POST", "/photo/model", want),
    ("POST", "/photo/names", names),
    ("POST", "/photo/offers", offer_all),
]
SLOTS: Final[Slots] = {"photo": _below_photo, "find": _link}
