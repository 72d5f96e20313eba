"""Web pages for adding an item to the inventory.

A name is enough to add an item. Further details are parsed from a free-text description, the other
form fields and a barcode. The goods received in a trade can be added with one tap.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from types import MappingProxyType
from typing import Any, Final, NamedTuple

from starlette.responses import Response

from passby.geo.limits import ANY_PRICE_MINOR
from passby.node.features.items.api import ItemsFeature
from passby.node.features.items.standards.item_draft import bought_thing
from passby.node.features.items.standards.scanned_code import is_makers_code, read_minted_code
from passby.node.features.items.timeline import KeptThing, in_short, kept_thing
from passby.node.parsing.item_description import ParsedItem, name_and_notes, read_said_thing
from passby.node.parsing.times import parse_until
from passby.node.web import formatting
from passby.node.web.form_preview import Understood, understood
from passby.node.web.request_context import Path, RequestContext, shown_error, with_photos
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _


async def add(visit: RequestContext) -> Response:
    """Show the form for adding an item, with a preview of the input parsed so far."""
    thing = await typed_thing(visit, visit.typed)
    if not visit.typed.get("what", "").strip() or visit.query.get("live"):
        code = {name: fault for name, fault in thing.read.faults.items() if name == "code"}
        # Hide errors while the user is still typing. A code is scanned whole, so its error shows.
        thing = thing._replace(read=thing.read._replace(faults=code))
    return await _shown(visit, visit.typed, thing)


@with_photos
async def write_down(visit: RequestContext) -> Response:
    """Add the submitted item to the private inventory and redirect to its page.

    If the input is invalid or ambiguous, show the form again with status 422.
    """
    typed = visit.form
    thing = await typed_thing(visit, typed)
    if "read" in typed:  # A barcode photo was sent for decoding only, so do not save yet.
        visit.refused = visit.refused_photo
        return await _shown(visit, typed, thing)
    if thing.new is None and not thing.read.faults and not thing.read.readings:
        fault = {"message": _("What is it? One word is enough."), "hint": ""}
        thing = thing._replace(read=thing.read._replace(faults={"what": fault}))
    if thing.new is None or thing.read.faults or visit.refused_photo:
        visit.refused = visit.refused_photo
        return await _shown(visit, typed, thing, status=422)
    kept = await visit.do(visit.node.feature(ItemsFeature).add, things=[thing.new])
    return visit.go(f"/at-home/{kept['things'][0]['id']}?done=added")


async def keep(visit: RequestContext) -> Response:
    """Add the goods received in a trade to the inventory and redirect to the item's page."""
    return visit.go(f"{await keep_got(visit, visit.form.get('trade', ''))}?done=added")


async def known_places(visit: RequestContext) -> list[str]:
    """Return the storage locations of the user's items, sorted, as suggestions for a form."""
    things = (await visit.node.feature(ItemsFeature).every())["things"]
    return sorted({", ".join(one["notes"].get("place", ())) for one in things} - {""})


async def _shown(
    visit: RequestContext,
    typed: Mapping[str, str],
    thing: TypedThing,
    status: int = 200,
) -> Response:
    return await visit.page(
        "add_thing",
        status,
        typed=typed,
        read=thing.read._replace(said=thing.said, notes=()),
        seen=thing.view,
        known=thing.known,
        below_photo=await visit.render_slot("photo"),
        places=await known_places(visit),
        pictures=typed.get("pictures", "").split(),
    )


# Parsing of the form: the free-text description, the other fields and the barcode.

_CODED: Final = ("use_by", "gtin", "batch", "serial", "made_ms", "best_before_ms", "link")
"""Product fields that are copied from a barcode that no maker has signed."""
_MINTED: Final = ("name", "unit", "brand", "model", "gtin", "batch", "serial", "best_before_ms")
"""Product fields that are copied from a maker-signed code into the preview."""


class TypedThing(NamedTuple):
    """The result of parsing the form for adding an item.

    Attributes:
        read: the parsed description, with the validation errors of all fields.
        new: the item in the form that `POST /v1/things` accepts. None if the description is invalid
            or ambiguous.
        view: a preview of the item as the inventory list will show it.
        said: a one-line summary of the item.
        known: the page path and name of each existing item that matches the barcode.
    """

    read: Understood
    new: dict[str, Any] | None = None
    view: KeptThing | None = None
    said: str = ""
    known: tuple[tuple[str, str], ...] = ()


async def typed_thing(visit: RequestContext, typed: Mapping[str, str]) -> TypedThing:
    """Parse the form for adding an item, without saving anything.

    The main fields of `typed` are "what", "place", "code", "good" (the best-before date), "text"
    and "pictures". Validation errors are returned in the result's `read.faults`.
    """
    text, faults = typed.get("what", "").strip(), dict[str, dict[str, Any]]()
    code = await _code(visit, typed, faults)
    said = ParsedItem({}, {}, "", "")
    try:
        said = read_said_thing(text, visit.now_ms, visit.zone, _currency(visit))
    except UsageError as error:
        faults["what"] = shown_error(error)
    what, noted = name_and_notes(said.name or said.rest)
    if not text:
        what = code.product.get("name") or next((name for _, name in code.known), "")
    fields = {name: typed[name] for name in ("measure", "pictures") if name in typed}
    if not text and code.amount:
        fields["amount"] = code.amount
    read = await understood(visit, {**fields, "what": what}, "offer")
    read = read._replace(faults={**read.faults, **faults})
    if (lot := read.lot) is None:
        # The alternative readings cover only the name, so add the location and numbers back.
        readings = tuple(
            one | {"words": text.replace(what, one["words"])} if "words" in one else one
            for one in read.readings
        )
        return TypedThing(read._replace(readings=readings), known=code.known)
    product = {**code.product, "name": lot["name"], "unit": lot["unit"], **said.product}
    product |= {name: lot[name] for name in ("brand", "gtin") if lot.get(name)}
    # For an owned item, an "until" date in the description means the best-before date.
    if good_ms := lot.get("best_before_ms") or lot.get("until_ms"):
        product.setdefault("best_before_ms", good_ms)
    if good := typed.get("good", "").strip():
        try:
            product["best_before_ms"] = parse_until(good, visit.now_ms, visit.zone)
        except UsageError as error:
            read = read._replace(faults={**read.faults, "good": shown_error(error)})
    notes = {**_notes(typed, lot), **said.notes}
    notes["text"] = "\n".join(part for part in (noted, notes["text"]) if part)
    if place := place_of(typed.get("place", "")) or place_of(", ".join(notes.get("place", ()))):
        notes["place"] = place
    new = {"product": product, "amount": lot["amount"], "notes": notes}
    if code.minted:
        new["code"] = code.minted
    view = kept_thing(_unsaved(new), visit.now_ms, visit.zone)
    return TypedThing(read, new, view, _in_words(view, product, notes), code.known)


class _Coded(NamedTuple):
    """The product information in a scanned or typed code.

    Attributes:
        product: fields for the item's description.
        amount: the package contents, formatted for display, or "" if unknown.
        minted: the text of the code if a maker has signed it, otherwise "".
        known: the page path and name of each existing item that matches the code.
    """

    product: Mapping[str, Any] = MappingProxyType({})
    amount: str = ""
    minted: str = ""
    known: tuple[tuple[str, str], ...] = ()


async def _code(
    visit: RequestContext, typed: Mapping[str, str], faults: dict[str, dict[str, Any]]
) -> _Coded:
    if not (text := typed.get("code", "").strip()):
        return _Coded()
    minted: dict[str, Any] = {}
    try:
        if is_makers_code(text):
            product = read_minted_code(text).product
            minted = {name: value for name in _MINTED if (value := getattr(product, name))}
        found = await visit.node.feature(ItemsFeature).code(text=text)
    except LocalError as error:
        faults["code"] = shown_error(error)
        return _Coded()
    things = [await visit.node.feature(ItemsFeature).get(one) for one in found["things"]]
    known = tuple((f"/at-home/{one['id']}", one["product"]["name"]) for one in things)
    facts = found["facts"] or {}
    measured = found if found["amount"] else facts
    much = formatting.amount(measured["amount"], measured["unit"]) if measured.get("amount") else ""
    if minted:
        return _Coded(minted, much, text, known)
    said = {name: facts[name] for name in ("name", "brand") if facts.get(name)}
    said |= {name: found[name] for name in _CODED if found[name] is not None}
    return _Coded(said, much, "", known)


def _currency(visit: RequestContext) -> str:
    rows = visit.node.own_home.settings()["settings"]
    return next((row["value"] for row in rows if row["key"] == "currency"), "") or "EUR"


def _notes(typed: Mapping[str, str], lot: dict[str, Any]) -> dict[str, Any]:
    """Return the item's private notes. A price in the description becomes the price paid."""
    notes: dict[str, Any] = {
        "text": typed.get("text", "").strip(),
        "pictures": lot.get("pictures", []),
    }
    price = lot.get("price") or {"minor": 0}
    if 0 < price["minor"] < ANY_PRICE_MINOR:
        paid = price["minor"] * lot["amount"] // price["per_amount"]
        notes |= {"paid_minor": paid, "currency": price["currency"]}
    return notes


def place_of(typed: str) -> list[str]:
    """Split a location such as "cellar, shelf 2" into capitalised parts, broadest first."""
    parts = [" ".join(part.split()) for part in typed.split(",")]
    return [part[:1].upper() + part[1:] for part in parts if part]


def _unsaved(new: dict[str, Any]) -> dict[str, Any]:
    """Return an unsaved item in the JSON form that the API uses for stored items."""
    ends_ms = new["product"].get("best_before_ms")
    return {**new, "id": "", "whole": new["amount"], "best_before_ms": ends_ms, "is_lost": False}


def _in_words(view: KeptThing, product: dict[str, Any], notes: dict[str, Any]) -> str:
    paid = notes.get("paid_minor")
    price = _("paid {price}", price=formatting.money(paid, notes["currency"])) if paid else ""
    numbers = (product.get(name) for name in ("brand", "model", "serial", "batch", "gtin"))
    parts = (view.name, view.left, *numbers, price, view.ends, view.place)
    return ", ".join(part for part in parts if part)


# Adding the goods received in a trade: automatically if they have a history, otherwise with one
# tap.


class GotThing(NamedTuple):
    """The inventory status of the goods that the user received in a trade.

    Attributes:
        path: the path of the item's page, or "" if the item is not in the inventory.
        short: a short summary of the item's history, or "" if the item came without a history.
        is_coming: whether the item's history has yet to be fetched.
    """

    path: str = ""
    short: str = ""
    is_coming: bool = False


async def got_thing(visit: RequestContext, trade: dict[str, Any]) -> GotThing | None:
    """Return the inventory status of the goods that the user recently received in a trade.

    `trade` is the trade's API JSON. Returns None if it brought nothing to add to the inventory, as
    with a loan or an old trade.
    """
    if (keep := trade["keep"]) is None:
        return None
    if keep["thing"] is not None:
        thing = await visit.node.feature(ItemsFeature).get(keep["thing"])
        short = in_short(thing) if thing["came_by"] else ""
        return GotThing(f"/at-home/{thing['id']}", short)
    entries = [visit.node.entries.entry(leg["lot"]) for leg in trade["legs"]]
    return GotThing(is_coming=any(entry["refs"] for entry in entries))


async def keep_got(visit: RequestContext, trade_id: str) -> str:
    """Add goods that came without a history to the inventory and return the item's page path.

    If the item is already in the inventory, only its path is returned.

    Raises:
        UsageError: the trade brought nothing to add, or the item's history is still being fetched.
    """
    trade = await visit.node.trading.agreed_trade(trade_id)
    got = await got_thing(visit, trade)
    if got is not None and got.path:
        return got.path
    new = []
    for leg in (one for one in trade["legs"] if one["received"]):
        lot: dict[str, Any] = {}
        with suppress(LocalError):  # The offer may have ended and no longer be stored.
            lot = visit.node.lots.lot(leg["first"])
        new.append(bought_thing(trade, leg, lot))
    if got is None or got.is_coming or not new:
        raise UsageError(_("This has not come to you."))
    kept = (await visit.do(visit.node.feature(ItemsFeature).add, things=new))["things"]
    return f"/at-home/{kept[0]['id']}"


PATHS: Final[list[Path]] = [
    ("GET", "/at-home/add", add),
    ("POST", "/at-home/add", write_down),
    ("POST", "/at-home/got", keep),
]
