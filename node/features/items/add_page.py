"""Write down a thing that one has at home: a name is enough, a sentence says more."""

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
    """Show the form, and what is understood of what stands in it so far."""
    thing = await typed_thing(visit, visit.typed)
    if not visit.typed.get("what", "").strip() or visit.query.get("live"):
        code = {name: fault for name, fault in thing.read.faults.items() if name == "code"}
        # Nobody is corrected while typing; a code is scanned as a whole.
        thing = thing._replace(read=thing.read._replace(faults=code))
    return await _shown(visit, visit.typed, thing)


@with_photos
async def write_down(visit: RequestContext) -> Response:
    """Keep what the form says, at home alone."""
    typed = visit.form
    thing = await typed_thing(visit, typed)
    if "read" in typed:  # a photo of a code was sent to be read, and nothing to be kept yet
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
    """Keep what a trade has brought."""
    return visit.go(f"{await keep_got(visit, visit.form.get('trade', ''))}?done=added")


async def known_places(visit: RequestContext) -> list[str]:
    """Return where things lie already, to choose from."""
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


# What a form says of a thing that somebody has: its sentence, its fields and its bar code.

_CODED: Final = ("use_by", "gtin", "batch", "serial", "made_ms", "best_before_ms", "link")
"""What a code says of a thing."""
_MINTED: Final = ("name", "unit", "brand", "model", "gtin", "batch", "serial", "best_before_ms")
"""What is shown of that which the code of a minted thing proves."""


class TypedThing(NamedTuple):
    """What a form says.

    Attributes:
        read: its sentence, with what is wrong in any field.
        new: for the local API; None where the words cannot be read or mean two things.
        view: as it will stand on its shelf.
        said: the same in a few words.
        known: paths and names of things that have the same code already.
    """

    read: Understood
    new: dict[str, Any] | None = None
    view: KeptThing | None = None
    said: str = ""
    known: tuple[tuple[str, str], ...] = ()


async def typed_thing(visit: RequestContext, typed: Mapping[str, str]) -> TypedThing:
    """Return what a form says: the fields "what", "place", "code", "good", "text", "pictures"."""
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
        # What the words are to be says nothing of the place and the numbers beside them.
        readings = tuple(
            one | {"words": text.replace(what, one["words"])} if "words" in one else one
            for one in read.readings
        )
        return TypedThing(read._replace(readings=readings), known=code.known)
    product = {**code.product, "name": lot["name"], "unit": lot["unit"], **said.product}
    product |= {name: lot[name] for name in ("brand", "gtin") if lot.get(name)}
    # Who says until when it is there means, of a thing at home, until when it is good.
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
    """What a scanned or typed code says.

    Attributes:
        product: fields of a description.
        amount: how much is in it, as people write it; "" if nobody says.
        minted: the code itself, if it proves what it says.
        known: see `TypedThing`.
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
    """Return the owner's notes; a price of what somebody has is what it has cost."""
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
    """Return where something lies, the widest first: "Cellar, Shelf 2"."""
    parts = [" ".join(part.split()) for part in typed.split(",")]
    return [part[:1].upper() + part[1:] for part in parts if part]


def _unsaved(new: dict[str, Any]) -> dict[str, Any]:
    """Return a new thing as the local API shows those that are kept."""
    ends_ms = new["product"].get("best_before_ms")
    return {**new, "id": "", "whole": new["amount"], "best_before_ms": ends_ms, "is_lost": False}


def _in_words(view: KeptThing, product: dict[str, Any], notes: dict[str, Any]) -> str:
    paid = notes.get("paid_minor")
    price = _("paid {price}", price=formatting.money(paid, notes["currency"])) if paid else ""
    numbers = (product.get(name) for name in ("brand", "model", "serial", "batch", "gtin"))
    parts = (view.name, view.left, *numbers, price, view.ends, view.place)
    return ", ".join(part for part in parts if part)


# What somebody got by a trade, among their things: with its history, or by one tap.


class GotThing(NamedTuple):
    """What a trade has brought.

    Attributes:
        path: of its page among one's things; "" if it is not there.
        short: its history in some words; "" where it came without.
        is_coming: its history is on the way.
    """

    path: str = ""
    short: str = ""
    is_coming: bool = False


async def got_thing(visit: RequestContext, trade: dict[str, Any]) -> GotThing | None:
    """Return what a trade of the local API has brought lately and for good; None for nothing."""
    if (keep := trade["keep"]) is None:
        return None
    if keep["thing"] is not None:
        thing = await visit.node.feature(ItemsFeature).get(keep["thing"])
        short = in_short(thing) if thing["came_by"] else ""
        return GotThing(f"/at-home/{thing['id']}", short)
    entries = [visit.node.entries.entry(leg["lot"]) for leg in trade["legs"]]
    return GotThing(is_coming=any(entry["refs"] for entry in entries))


async def keep_got(visit: RequestContext, trade_id: str) -> str:
    """Write down what a trade has brought without a history; return the path of its page."""
    trade = await visit.node.trading.agreed_trade(trade_id)
    got = await got_thing(visit, trade)
    if got is not None and got.path:
        return got.path
    new = []
    for leg in (one for one in trade["legs"] if one["received"]):
        lot: dict[str, Any] = {}
        with suppress(LocalError):  # the offer may be over, and no longer held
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
