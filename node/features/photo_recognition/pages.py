"""Web UI for photo recognition: name suggestions in forms, and a page that searches by photo."""

from __future__ import annotations

import re
from typing import Any, Final

from markupsafe import Markup
from starlette.responses import HTMLResponse, Response

from passby.node.api.listing_types import LotJson
from passby.node.features.photo_recognition.api import PhotoRecognitionFeature
from passby.node.features.photo_recognition.responses import LikeThing, PhotoName
from passby.node.web import formatting
from passby.node.web.listing_form_preview import preview_form
from passby.node.web.lot_view import with_stars
from passby.node.web.request_context import Path, RequestContext, Slots, shown_error, with_photos
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _

_MATCHES_SHOWN: Final = 6
"""Maximum number of offers, and of inventory items, shown for a photo: two rows of the grid."""


_TRAILING_NUMBER: Final = re.compile(r"(?<= )[0-9][0-9.,]*$")
"""Matches a number at the end of a description, which `preview_form` treats as part of the name.

The number may be a price or a quantity, and the multi-item form has no preview in which the user
would notice the mistake before publishing.
"""


async def look(visit: RequestContext) -> Response:
    """Render the photo search page: suggested names, matching offers and matching own items."""
    photos, picture = visit.node.feature(PhotoRecognitionFeature), visit.query.get("picture", "")
    recognition = await _recognition_data(visit, picture, several="several" in visit.query)
    own_items, photos_left, lots = list[LikeThing](), 0, dict[str, LotJson]()
    if recognition["names"] is not None and "several" not in visit.query:
        try:
            matches = await photos.mine(picture)
            own_items, photos_left = matches["things"], matches["left"]
        except LocalError as error:  # the names and offers are still worth showing
            recognition["fault"] = recognition["fault"] or shown_error(error)["message"]
        for suggestion in recognition["names"]:
            book = await visit.node.lots.book(
                own=False, text=suggestion["name"], limit=_MATCHES_SHOWN
            )
            lots |= {lot["id"]: lot for lot in book["lots"]}
            if suggestion["is_sure"]:
                break
    own_offers = list[LotJson]()
    if recognition["names"] and "several" not in visit.query:
        own_lots = await visit.node.lots.book(
            own=True, text=recognition["names"][0]["name"], limit=_MATCHES_SHOWN
        )
        own_offers = [lot for lot in own_lots["lots"] if lot["side"] == "offer"]
    nearby_offers = await with_stars(visit, list(lots.values())[:_MATCHES_SHOWN])
    return await visit.page(
        "photo",
        found=recognition,
        mine=own_items[:_MATCHES_SHOWN],
        left=photos_left,
        near=nearby_offers,
        offered=own_offers,
    )


@with_photos
async def hand_in(visit: RequestContext) -> Response:
    """Accept an uploaded photo and redirect to the search results for it."""
    if not (picture := _first_picture(visit)):
        raise visit.refused_photo or UsageError(_("Choose a photo first."))
    return visit.redirect(f"/photo?picture={picture}")


async def want(visit: RequestContext) -> Response:
    """Start downloading the photo model, or delete it, and redirect to the photo page."""
    await visit.node.feature(PhotoRecognitionFeature).want(wanted="wanted" in visit.form)
    return visit.redirect("/photo")


@with_photos
async def names(visit: RequestContext) -> Response:
    """Return the HTML fragment of name suggestions that `photo_names.js` shows below a photo.

    Also starts the model download if the form asks for it.
    """
    if "wanted" in visit.form:
        await visit.node.feature(PhotoRecognitionFeature).want()
    recognition = await _recognition_data(visit, _first_picture(visit))
    if visit.refused_photo:
        recognition["fault"] = shown_error(visit.refused_photo)["message"]
    return HTMLResponse(visit.piece("photo_names", found=recognition))


@with_photos
async def offer_all(visit: RequestContext) -> Response:
    """Publish an offer for each ticked item in a photo. If any item is invalid, publish none."""
    lots = []
    for key, description in visit.form.items():
        if (
            key.startswith("what-")
            and key.replace("what", "take") in visit.form
            and description.strip()
        ):
            parsed = await preview_form(
                visit, {"what": description, "pictures": _first_picture(visit)}, "offer"
            )
            if parsed.lot is None or parsed.faults or parsed.every_s:
                raise UsageError(
                    _("We didn’t understand “{text}”. Try rephrasing it.", text=description)
                )
            if "price" not in parsed.lot and (
                number := _TRAILING_NUMBER.search(description.strip())
            ):
                raise UsageError(
                    _('Is "{words}" the price or the quantity?', words=number[0]),
                    _("Add a currency to the price, or put the whole title in quotes."),
                )
            free_price = {"minor": 0, "per_amount": parsed.lot["amount"], "currency": "EUR"}
            lots.append({"price": free_price, **parsed.lot})
    if not lots:
        raise UsageError(_("Select at least one item."))
    for is_dry_run in (True, False):
        call = visit.call if is_dry_run else visit.do
        for result in (await call(visit.node.lots.add, lots=lots, dry_run=is_dry_run))["results"]:
            if error := result.get("error"):
                raise UsageError(error["message"], error["hint"])
    return visit.redirect("/things")


def _first_picture(visit: RequestContext) -> str:
    return visit.form.get("pictures", "").partition(" ")[0]


async def _recognition_data(
    visit: RequestContext, picture: str, *, several: bool = False
) -> dict[str, Any]:
    """Return template data with the model's state and, if it is installed, a photo's names."""
    photos = visit.node.feature(PhotoRecognitionFeature)
    recognition: dict[str, Any] = {"picture": picture, "fault": "", "names": None, "gtin": ""}
    model = await photos.model()
    if picture and model["state"] == "here":
        try:
            response = await photos.names(picture, several)
            recognition["names"] = [
                await _suggestion_view(visit, suggestion) for suggestion in response["names"]
            ]
            recognition["gtin"] = response["gtin"] or ""
        except LocalError as error:
            recognition["fault"] = shown_error(error)["message"]
        model = await photos.model()  # refresh, since a damaged model has just been deleted
    return recognition | {"model": model, "fault": model["fault"] or recognition["fault"]}


async def _suggestion_view(visit: RequestContext, suggestion: PhotoName) -> dict[str, Any]:
    """Return template data for a suggested name, with `what` as the text to enter in the form.

    The name is quoted if the parser would otherwise read part of it as something else, such as an
    amount.
    """
    name, price = suggestion["name"], suggestion["price"]
    lot = (await preview_form(visit, {"what": name}, "offer")).lot
    escaped = name.replace('"', "\N{DOUBLE PRIME}")  # an inner quote would end the quoting
    form_text = name if lot is not None and lot["name"] == name else f'"{escaped}"'
    return {**suggestion, "what": form_text, "price": formatting.money(**price) if price else ""}


async def _is_available(visit: RequestContext) -> bool:
    """Return whether the viewer owns this node and has the photo model or may download it."""
    if not visit.is_owner:
        return False
    model = await visit.node.feature(PhotoRecognitionFeature).model()
    return model["is_own"] or model["state"] == "here"


async def _photo_slot(visit: RequestContext) -> Markup:
    return visit.piece("below_photo") if await _is_available(visit) else Markup()


async def _find_slot(visit: RequestContext) -> Markup:
    return visit.piece("photo_link") if await _is_available(visit) else Markup()


PATHS: Final[list[Path]] = [
    ("GET", "/photo", look),
    ("POST", "/photo", hand_in),
    ("POST", "/photo/model", want),
    ("POST", "/photo/names", names),
    ("POST", "/photo/offers", offer_all),
]
SLOTS: Final[Slots] = {"photo": _photo_slot, "find": _find_slot}
