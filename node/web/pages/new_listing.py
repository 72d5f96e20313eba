"""The form for creating an offer from one sentence, with a live preview of the listing."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple

from starlette.responses import Response

from passby.geo.lexicon.classify import called, listed_categories
from passby.node.api.common_types import Problem
from passby.node.market.name_classifier import OTHER
from passby.node.parsing.gtin import product_gtin
from passby.node.parsing.sentence_money import sum_in
from passby.node.web import formatting
from passby.node.web.http_base import SHOWN_NEAR
from passby.node.web.listing_form_preview import FormPreview, preview_form
from passby.node.web.pages import own_lot
from passby.node.web.request_context import Path, RequestContext, shown_error, with_photos
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import current_language
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded
from passby.protocol.units import Unit

_ZERO_PRICE: Final = "0"
_DAY_MS: Final = 24 * 3600 * 1000


async def offer(visit: RequestContext) -> Response:
    """Render the offer form with a preview of its current contents."""
    fields = await _drop_suggested_price(visit, visit.typed)
    deal, preview = await _parse_form(visit, fields)
    if not fields.get("what", "").strip() or visit.query.get("live"):
        preview = preview._replace(faults={})  # show no errors while the user is typing
    return await _render_form(visit, fields, deal, preview)


@with_photos
async def put_up(visit: RequestContext) -> Response:
    """Publish the offer in the submitted form, or show the form again with its errors."""
    fields = await _drop_suggested_price(visit, visit.form)
    deal, preview = await _parse_form(visit, fields)
    lot = preview.lot
    if lot is None and not preview.faults and not preview.readings:
        field_error: Problem = {"message": _("What is it? One word is enough."), "hint": ""}
        preview = preview._replace(faults={"what": field_error})
    if lot is not None and "price" not in lot:
        if deal.name == "sell":
            field_error = {"message": _("What is the price?"), "hint": ""}
            preview = preview._replace(faults={**preview.faults, "price": field_error})
        lot["price"] = {"minor": 0, "per_amount": lot["amount"], "currency": "EUR"}
    if preview.suggestion and fields.get("shown_price") != preview.suggestion.label:
        field_error = {"message": _("Check the suggested price before you publish."), "hint": ""}
        preview = preview._replace(faults={**preview.faults, "suggestion": field_error})
    if lot is None or preview.faults or visit.refused_photo:
        visit.refused = visit.refused_photo
        return await _render_form(visit, fields, deal, preview, status=422)
    for question in filter(None, await visit.collect_slot("offer-check", lot=lot)):
        assert isinstance(question, Response)
        return question
    lot_id = await visit.put_up(lot)
    try:
        if preview.every_s:
            await visit.call(visit.node.lots.repeat, lot_id, every_s=preview.every_s)
        if request := fields.get("answers"):
            await _quote_to_requester(visit, request, lot_id)
    except LocalError as error:  # the offer is already published, so the form must not resubmit it
        visit.refused = error
        return await own_lot.shown(visit, visit.node.lots.lot(lot_id))
    return visit.redirect(f"/thing/{lot_id}?done=up")


async def _drop_suggested_price(
    visit: RequestContext, fields: Mapping[str, str]
) -> Mapping[str, str]:
    """Clear a prefilled suggested price if the offer is a loan or its text names a price."""
    if not fields.get("usual") or fields["usual"] != fields.get("price"):
        return fields
    cleared = {**fields, "price": "", "usual": ""}
    draft = (await preview_form(visit, cleared, "offer")).lot
    return cleared if (draft and "price" in draft) or fields.get("way") == "lend" else fields


class _ChosenDeal(NamedTuple):
    """The kind of offer ("give", "sell" or "lend"), and whether the user chose it explicitly."""

    name: str
    is_picked: bool


async def _parse_form(
    visit: RequestContext, typed: Mapping[str, str]
) -> tuple[_ChosenDeal, FormPreview]:
    """Parse the offer form. Return the kind of offer (give, sell or lend) and the preview.

    An option that the page preselected does not count as the user's choice, because the text may
    have changed since.
    """
    chosen = typed.get("way", "")
    if chosen == typed.get("guess", "") or chosen not in {"give", "sell", "lend"}:
        chosen = ""
    fields = dict(typed)
    if chosen == "give":
        fields["price"] = _ZERO_PRICE
    lend = None if not chosen else chosen == "lend"
    preview = await preview_form(visit, fields, "offer", lend=lend)
    if preview.lot is not None:
        if category := typed.get("category"):
            preview.lot["category"] = category
        try:
            if digits := typed.get("gtin", "").strip():
                preview.lot["gtin"] = product_gtin(digits)
        except UsageError as error:
            preview = preview._replace(
                faults={**preview.faults, "gtin": shown_error(error) | {"hint": ""}}
            )
    if chosen == "give" and await _text_has_price(visit, typed):
        message = _("Your text has a price. Remove it, or select “Sell it”.")
        preview = preview._replace(
            faults={**preview.faults, "what": {"message": message, "hint": ""}}
        )
    if chosen:
        return _ChosenDeal(chosen, is_picked=True), preview
    if preview.readings:  # the kind will be clear once the user resolves the ambiguity
        return _ChosenDeal(typed.get("way", ""), is_picked=False), preview
    if (lot := preview.lot) is None:
        name = "sell" if "price" in preview.faults else "give"
        return _ChosenDeal(name, is_picked=False), preview
    # A sum that stayed in the name may be the price, so the form asks instead of assuming a gift.
    # A name in quotation marks is taken literally.
    is_quoted = typed.get("what", "").lstrip().startswith(('"', "“", "„", "«"))
    may_have_price = not (is_quoted or "price" in lot) and sum_in(lot["name"]) is not None
    is_sold = lot.get("price", {}).get("minor") or "price" in preview.faults or may_have_price
    name = "lend" if lot.get("lent_s") else "sell" if is_sold else "give"
    return _ChosenDeal(name, is_picked=False), preview


async def _text_has_price(visit: RequestContext, typed: Mapping[str, str]) -> bool:
    """Return whether the description itself names a price above zero."""
    preview = await preview_form(visit, {**typed, "price": ""}, "offer")
    price = preview.lot.get("price") if preview.lot else None
    return not preview.suggestion and bool(price and price["minor"])


async def _quote_to_requester(visit: RequestContext, request: str, lot_id: str) -> None:
    """Send a price quote for a new offer to the author of the request that it responds to."""
    lot = visit.node.lots.lot(lot_id)
    quote = {
        "about": request,
        "lot": lot_id,
        "total_minor": lot["total_minor"],
        "amount": lot["remaining"],
    }
    await visit.do(visit.node.talking.quote, **quote)


async def _nearby_price_range(visit: RequestContext, preview: FormPreview) -> str:
    """Return the per-piece price range of similar offers nearby, such as "€ 2 to € 4".

    Returns "" if there are no such offers, if their currencies differ, or if the offer in the form
    is not counted in pieces.
    """
    if (lot := preview.lot) is None:
        return ""
    book = await visit.node.lots.book(own=False, text=lot["name"], limit=SHOWN_NEAR)
    prices = [
        (other["price"]["minor"], other["price"]["currency"])
        for other in book["lots"]
        if other["price"]["minor"] and other["unit"] == lot["unit"] == Unit.PIECE.value
        if other["price"]["per_amount"] == 1 and not other["lent_s"]
    ]
    if not prices or len({currency for _, currency in prices}) > 1:
        return ""
    lowest, highest = (formatting.money(*price) for price in (min(prices), max(prices)))
    return lowest if lowest == highest else _("{least} to {most}", least=lowest, most=highest)


def _category_options(visit: RequestContext, preview: FormPreview) -> dict[str, str]:
    """Return the category options by value. The first, "", is the one inferred from the name."""
    language = current_language().partition("-")[0]
    names = {
        category: (called(f"{category}/", language) or category).capitalize()
        for category in listed_categories()
    }
    default_label = _("Follows from its name")
    if preview.lot is not None:
        inferred = visit.node.lots.category(preview.lot["name"])
        default_label = _("Other") if inferred == OTHER else names.get(inferred, inferred)
        default_label = _("{category} (suggested)", category=default_label)
    return {"": default_label, **dict(sorted(names.items(), key=lambda option: folded(option[1])))}


async def _render_form(
    visit: RequestContext,
    fields: Mapping[str, str],
    deal: _ChosenDeal,
    preview: FormPreview,
    status: int = 200,
) -> Response:
    return await visit.page(
        "offer",
        status,
        categories=_category_options(visit, preview),
        others=await _nearby_price_range(visit, preview),
        below_photo=await visit.render_slot("photo"),
        below_name="" if fields.get("what", "").strip() else await visit.render_slot("offer-name"),
        below_price=await visit.render_slot("offer-price", lot=preview.lot),
        pictures=fields.get("pictures", "").split(),
        typed=fields,
        way=deal.name,
        guess="" if deal.is_picked else deal.name,
        read=preview,
    )


PATHS: Final[list[Path]] = [("GET", "/offer", offer), ("POST", "/offer", put_up)]
