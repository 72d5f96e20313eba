"""Reads the earlier fields of the form at `/offer`, in which every value is free text.

Links such as `/offer?what=ladder` and scripts that post these fields still work. The sentence in
`what` is the listing, and the other fields override parts of it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from passby.node.parsing.gtin import product_gtin
from passby.node.parsing.sentence_money import sum_in
from passby.node.web.listing_form_fields import FormState
from passby.node.web.listing_form_preview import FormPreview, preview_form
from passby.node.web.listing_form_reader import FormListing, read_listing_form
from passby.node.web.listing_quick_fill import sentence_values
from passby.node.web.request_context import RequestContext, shown_error
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_CURRENT_FIELDS: Final = {
    "amount": ("quantity", "unit"),
    "price": ("price", "per", "per_quantity", "final_price", "final_at"),
    "window": ("pickup_from", "pickup_until"),
    "until": ("until", "until_time"),
    "days": ("loan", "loan_unit"),
    **{
        name: (name,)
        for name in (
            *("way", "text", "category", "gtin", "place", "share", "pictures"),
            *("best_before", "original_price"),
        )
    },
}
"""The fields of the current form that show each earlier field. The first shows its error."""


async def read_sentence_form(
    visit: RequestContext, sent: Mapping[str, str]
) -> tuple[FormState, FormListing, FormPreview]:
    """Return the same input in the current form's fields, its listing and the parse result."""
    typed = await _drop_suggested_price(visit, sent)
    way, preview = await _parse_form(visit, typed)
    given = {name: text for name in _CURRENT_FIELDS if (text := typed.get(name, "").strip())}
    values = {**sentence_values(visit, preview), "what": typed.get("what", "").strip()}
    values["measure"] = typed.get("measure", "")
    for name, text in given.items():
        is_literal = name in {"way", "category", "gtin", "place", "pictures"}
        if is_literal or name in preview.faults or preview.lot is None:
            values[_CURRENT_FIELDS[name][0]] = text
    edited = frozenset(field for name in given for field in _CURRENT_FIELDS[name])
    state = FormState(values, edited)
    listing = await read_listing_form(visit, values)
    faults = {
        _CURRENT_FIELDS.get(name, (name,))[0]: error for name, error in preview.faults.items()
    }
    is_saved_address = values["place"] == visit.own_place() and any(
        map(str.isdigit, values["place"])
    )
    is_address = bool(listing.address) or is_saved_address
    if is_address:
        faults.pop("place", None)
    if preview.lot is None:
        if preview.readings:
            faults["readings"] = {"message": _("Which do you mean?"), "hint": ""}
        elif not faults:
            faults["name"] = {"message": _("Enter a title."), "hint": ""}
        return state, listing._replace(faults=faults), preview
    lot = dict(preview.lot)
    if is_address:
        lot.pop("cell", None)
    if "price" not in lot:
        if way == "sell":
            faults.setdefault(
                "price", {"message": _("Enter a price, or choose “Give away”."), "hint": ""}
            )
        else:
            lot["price"] = {"minor": 0, "per_amount": lot["amount"], "currency": "EUR"}
    suggestion = preview.parsed.get("suggestion") if preview.parsed else None
    listing = listing._replace(
        lot=lot, faults=faults, every_s=preview.every_s, suggestion=suggestion
    )
    return state, listing, preview


async def _drop_suggested_price(
    visit: RequestContext, fields: Mapping[str, str]
) -> Mapping[str, str]:
    """Clear a prefilled suggested price if the offer is a loan or its text names a price."""
    if not fields.get("usual") or fields["usual"] != fields.get("price"):
        return fields
    cleared = {**fields, "price": "", "usual": ""}
    draft = (await preview_form(visit, cleared, "offer")).lot
    return cleared if (draft and "price" in draft) or fields.get("way") == "lend" else fields


async def _parse_form(visit: RequestContext, typed: Mapping[str, str]) -> tuple[str, FormPreview]:
    """Parse the offer form. Return the kind of offer (give, sell or lend) and the preview.

    An option that the page preselected does not count as the user's choice, because the text may
    have changed since.
    """
    chosen = typed.get("way", "")
    if chosen == typed.get("guess", "") or chosen not in {"give", "sell", "lend"}:
        chosen = ""
    fields = dict(typed)
    if chosen == "give":
        fields["price"] = "0"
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
        message = _("You’ve included a price. Remove it, or choose “Sell”.")
        preview = preview._replace(
            faults={**preview.faults, "what": {"message": message, "hint": ""}}
        )
    if chosen:
        return chosen, preview
    if preview.readings:  # the kind will be clear once the user resolves the ambiguity
        return typed.get("way") or "sell", preview
    if (lot := preview.lot) is None:
        name = "sell" if "price" in preview.faults else "give"
        return name, preview
    # A sum that stayed in the name may be the price, so the form asks instead of assuming a gift.
    # A name in quotation marks is taken literally.
    is_quoted = typed.get("what", "").lstrip().startswith(('"', "“", "„", "«"))
    may_have_price = not (is_quoted or "price" in lot) and sum_in(lot["name"]) is not None
    is_sold = lot.get("price", {}).get("minor") or "price" in preview.faults or may_have_price
    name = "lend" if lot.get("lent_s") else "sell" if is_sold else "give"
    return name, preview


async def _text_has_price(visit: RequestContext, typed: Mapping[str, str]) -> bool:
    """Return whether the description itself names a price above zero."""
    preview = await preview_form(visit, {**typed, "price": ""}, "offer")
    price = preview.lot.get("price") if preview.lot else None
    return not preview.suggestion and bool(price and price["minor"])
