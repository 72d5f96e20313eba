"""The form for creating an offer from one sentence, with a live preview of the listing."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple

from starlette.responses import Response

from passby.geo.lexicon.classify import called, listed_categories
from passby.node.market.name_classifier import OTHER
from passby.node.parsing.gtin import product_gtin
from passby.node.web import formatting
from passby.node.web.form_preview import Understood, understood
from passby.node.web.http_base import SHOWN_NEAR
from passby.node.web.pages import own_lot
from passby.node.web.request_context import Path, RequestContext, shown_error, with_photos
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import current_language
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded
from passby.protocol.units import Unit

_FOR_NOTHING: Final = "0"
_DAY_MS: Final = 24 * 3600 * 1000


async def offer(visit: RequestContext) -> Response:
    """Render the offer form with a preview of its current contents."""
    typed = await _without_usual_price(visit, visit.typed)
    way, read = await _read(visit, typed)
    if not typed.get("what", "").strip() or visit.query.get("live"):
        read = read._replace(faults={})  # show no errors while the user is typing
    return await _shown(visit, typed, way, read)


@with_photos
async def put_up(visit: RequestContext) -> Response:
    """Publish the offer in the submitted form, or show the form again with its errors."""
    typed = await _without_usual_price(visit, visit.form)
    way, read = await _read(visit, typed)
    lot = read.lot
    if lot is None and not read.faults and not read.readings:
        fault = {"message": _("What is it? One word is enough."), "hint": ""}
        read = read._replace(faults={"what": fault})
    if lot is not None and "price" not in lot:
        if way.name == "sell":
            fault = {"message": _("What does it cost?"), "hint": ""}
            read = read._replace(faults={**read.faults, "price": fault})
        lot["price"] = {"minor": 0, "per_amount": lot["amount"], "currency": "EUR"}
    if lot is None or read.faults or visit.refused_photo:
        visit.refused = visit.refused_photo
        return await _shown(visit, typed, way, read, status=422)
    lot_id = await visit.put_up(lot)
    try:
        if read.every_s:
            await visit.ask(visit.node.lots.repeat, lot_id, every_s=read.every_s)
        if request := typed.get("answers"):
            await _answer(visit, request, lot_id)
    except LocalError as error:  # the offer is already published, so the form must not resubmit it
        visit.refused = error
        return await own_lot.shown(visit, visit.node.lots.lot(lot_id))
    return visit.go(f"/thing/{lot_id}?done=up")


async def _without_usual_price(
    visit: RequestContext, typed: Mapping[str, str]
) -> Mapping[str, str]:
    """Clear a prefilled suggested price if the offer is a loan or its text names a price."""
    if not typed.get("usual") or typed["usual"] != typed.get("price"):
        return typed
    without = {**typed, "price": "", "usual": ""}
    said = (await understood(visit, without, "offer")).lot or {}
    return without if "price" in said or typed.get("way") == "lend" else typed


class _ChosenDeal(NamedTuple):
    """The kind of offer ("give", "sell" or "lend"), and whether the user chose it explicitly."""

    name: str
    is_picked: bool


async def _read(visit: RequestContext, typed: Mapping[str, str]) -> tuple[_ChosenDeal, Understood]:
    """Parse the offer form. Return the kind of offer (give, sell or lend) and the preview.

    An option that the page preselected does not count as the user's choice, because the text may
    have changed since.
    """
    chosen = typed.get("way", "")
    if chosen == typed.get("guess", "") or chosen not in {"give", "sell", "lend"}:
        chosen = ""
    fields = dict(typed)
    if chosen == "give":
        fields["price"] = _FOR_NOTHING
    lend = None if not chosen else chosen == "lend"
    read = await understood(visit, fields, "offer", lend=lend)
    if read.lot is not None:
        if category := typed.get("category"):
            read.lot["category"] = category
        try:
            if digits := typed.get("gtin", "").strip():
                read.lot["gtin"] = product_gtin(digits)
        except UsageError as error:
            read = read._replace(faults={**read.faults, "gtin": shown_error(error) | {"hint": ""}})
    if chosen:
        return _ChosenDeal(chosen, is_picked=True), read
    if read.readings:  # the kind will be clear once the user resolves the ambiguity
        return _ChosenDeal(typed.get("way", ""), is_picked=False), read
    lot = read.lot or {}
    is_sold = lot.get("price", {}).get("minor") or "price" in read.faults
    name = "lend" if lot.get("lent_s") else "sell" if is_sold else "give"
    return _ChosenDeal(name, is_picked=False), read


async def _answer(visit: RequestContext, request: str, lot_id: str) -> None:
    """Send a quote for the new offer to the author of the request that it responds to."""
    lot = visit.node.lots.lot(lot_id)
    quote = {
        "about": request,
        "lot": lot_id,
        "total_minor": lot["total_minor"],
        "amount": lot["remaining"],
    }
    await visit.do(visit.node.talking.quote, **quote)


async def _others(visit: RequestContext, read: Understood) -> str:
    """Return the price range of similar offers nearby, such as "€ 2 to € 4", or "" if none."""
    if (lot := read.lot) is None:
        return ""
    found = await visit.node.lots.book(own=False, text=lot["name"], limit=SHOWN_NEAR)
    prices = [
        (one["price"]["minor"], one["price"]["currency"])
        for one in found["lots"]
        if one["price"]["minor"] and one["unit"] == lot["unit"] == Unit.PIECE.value
        if one["price"]["per_amount"] == 1 and not one["lent_s"]
    ]
    if not prices or len({currency for _, currency in prices}) > 1:
        return ""
    least, most = (formatting.money(*price) for price in (min(prices), max(prices)))
    return least if least == most else _("{least} to {most}", least=least, most=most)


def _categories(visit: RequestContext, read: Understood) -> dict[str, str]:
    """Return the category options by value. The first, "", is the one inferred from the name."""
    language = current_language().partition("-")[0]
    names = {one: (called(f"{one}/", language) or one).capitalize() for one in listed_categories()}
    first = _("Follows from its name")
    if read.lot is not None:
        found = visit.node.lots.category(read.lot["name"])
        first = _("Other") if found == OTHER else names.get(found, found)
        first = _("{category} (suggested)", category=first)
    return {"": first, **dict(sorted(names.items(), key=lambda one: folded(one[1])))}


async def _shown(
    visit: RequestContext,
    typed: Mapping[str, str],
    way: _ChosenDeal,
    read: Understood,
    status: int = 200,
) -> Response:
    return await visit.page(
        "offer",
        status,
        categories=_categories(visit, read),
        others=await _others(visit, read),
        below_photo=await visit.render_slot("photo"),
        below_name="" if typed.get("what", "").strip() else await visit.render_slot("offer-name"),
        below_price=await visit.render_slot("offer-price", lot=read.lot),
        pictures=typed.get("pictures", "").split(),
        typed=typed,
        way=way.name,
        guess="" if way.is_picked else way.name,
        read=read,
    )


PATHS: Final[list[Path]] = [("GET", "/offer", offer), ("POST", "/offer", put_up)]
