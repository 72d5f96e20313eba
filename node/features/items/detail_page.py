"""The web page of an inventory item: its history, private notes and available actions."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, Final, NamedTuple

from starlette.responses import Response

from passby.node.features.items.add_page import known_places, place_of
from passby.node.features.items.api import ItemsFeature
from passby.node.features.items.provenance_text import cautions, levels, offer_text, recalled_text
from passby.node.features.items.standards.battery_passport import battery_by_reader
from passby.node.features.items.timeline import (
    FULL,
    VESSELS,
    KeptThing,
    day_of,
    in_short,
    kept_thing,
    level_of,
    life_view,
    looks_of,
    unit_of,
    with_recalls,
)
from passby.node.parsing.sentence_to_lot import LENT_FOR_S
from passby.node.parsing.times import parse_until
from passby.node.web import formatting
from passby.node.web.form_preview import understood
from passby.node.web.http_base import SHOWN_OWN
from passby.node.web.lot_view import thing_view
from passby.node.web.request_context import Path, RequestContext, with_photos
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import PICTURES_MAX

_DEEDS: Final = frozenset(
    {"opened", "repaired", "part_in", "lost", "found", "recycled", "wasted", "used", "handed_on"}
)
"""Event kinds that the buttons on an item's page can record."""
_QUARTERS: Final = (0, 25, 50, 75)
"""Fill levels, in per cent, that the user can pick to record how much of an item is left."""
_DESCRIBED: Final = ("name", "brand", "model", "serial", "batch", "gtin")


class FillLevel(NamedTuple):
    """A choice of remaining quantity: the amount, its drawn fill level in per cent, and its label."""

    left: int
    level: int
    text: str


class ThingFact(NamedTuple):
    """A labelled value in the list of an item's details, such as its serial number."""

    name: str
    value: str


async def at_home(visit: RequestContext) -> Response:
    """Show the page of an inventory item."""
    thing = await _thing(visit)
    view = kept_thing(thing, visit.now_ms, visit.zone)
    lots = await offers_of(visit, thing["id"])
    some = formatting.amount(max(thing["amount"] // 2, 1), unit_of(thing))
    has_half = thing["amount"] % 2 == 0 or unit_of(thing) in VESSELS
    shots = thing["notes"].get("pictures", ()) if view.photos else ()
    return await visit.page(
        "at_home",
        here=view.path,
        thing=view,
        is_here=thing["is_here"],
        is_opened=thing["opened_ms"] is not None,
        is_food=_can_be_opened(thing, view),
        is_many=thing["amount"] > 1,
        whole=formatting.amount(thing["amount"], unit_of(thing)),
        half=some if has_half else "",
        some=some,
        levels=list(_levels(thing)),
        life=life_view(with_recalls(thing, thing["recalls"]), visit.now_ms, visit.zone),
        told=await visit.render_slot("thing-told", thing=thing),
        recalled=recalled_text(thing),
        cautions=cautions({**thing, "recalls": ()}),  # The makers feature shows recalls itself.
        signed=list(levels(thing, partial(day_of, visit))),
        beside_left=await visit.render_slot("thing-left", thing=thing),
        short=in_short(thing) if thing["owners"] > 1 else "",
        facts=list(_facts(visit, thing)),
        battery=battery_by_reader((thing["product"] or {}).get("battery", {})),
        product=thing["product"] or {},
        good=_day(visit, (thing["product"] or {}).get("best_before_ms")),
        notes=thing["notes"],
        tags=", ".join(thing["notes"].get("tags", ())),
        pictures=visit.form["pictures"].split() if "pictures" in visit.form else shots,
        places=await known_places(visit),
        offers=[thing_view(lot, visit.now_ms, visit.zone) for lot in lots],
        too_much=bool(too_much_offered(thing, lots)),
        below_life=await visit.render_slot("thing-life", thing=thing),
        care=await visit.render_slot("thing-care", thing=thing, half=some if has_half else ""),
        done=visit.query.get("done", ""),
    )


async def happened(visit: RequestContext) -> Response:
    """Record the event that the user chose on an item's page, then redirect to that page."""
    kind, text = visit.form.get("kind", ""), visit.form.get("word", "").strip()
    if kind not in _DEEDS:
        raise UsageError(_("What happened to it? Tap it below."))
    body: dict[str, Any] = {"kind": kind}
    if text:
        body["what" if kind in {"part_in", "recycled"} else "text"] = text
    return await _step(visit, kind, _things(visit).happened, **body)


async def left(visit: RequestContext) -> Response:
    """Record a "used" event that reduces an item to the remaining amount given in the form."""
    thing = await _thing(visit)
    typed = visit.form.get("left", "")
    now = int(typed) if typed.isascii() and typed.isdigit() and len(typed) < 17 else -1
    if not 0 <= now < thing["amount"]:
        raise UsageError(_("There is not so much left."))
    body = {"kind": "used", "amount": thing["amount"] - now}
    return await _step(visit, "used", _things(visit).happened, **body)


async def apart(visit: RequestContext) -> Response:
    """Split the submitted amount off an item and redirect to the new item's page."""
    thing = await _thing(visit)
    much = await _amount(visit, thing, visit.form.get("much", ""))
    new = await visit.do(_things(visit).split, visit.part("id"), amount=much)
    return visit.go(f"/at-home/{new['id']}?done=apart")


async def withdraw(visit: RequestContext) -> Response:
    """Reduce or close an item's offers so that they do not exceed the quantity left."""
    thing = await _thing(visit)
    await offer_what_is_left(visit, thing)
    return visit.go(f"/at-home/{thing['id']}?done=noted")


async def undo(visit: RequestContext) -> Response:
    """Undo the event that was last recorded for an item, then redirect to its page."""
    return await _step(visit, "undone", _things(visit).take_back)


async def offer(visit: RequestContext) -> Response:
    """Publish an offer for an item, with its history and photos, and redirect to the offer."""
    thing = await _thing(visit)
    way = visit.form.get("way", "sell")
    much = await _amount(visit, thing, visit.form.get("much", "") or "all")
    lot = await offer_thing(visit, thing, way, much, visit.form.get("price", ""))
    return visit.go(f"/thing/{lot}?done=up")


@with_photos
async def note(visit: RequestContext) -> Response:
    """Save the submitted notes of an item, and its description if that has changed."""
    form, thing = visit.form, await _thing(visit)
    notes = {
        "place": place_of(form.get("place", "")),
        "tags": [part.strip() for part in form.get("tags", "").split(",") if part.strip()],
        "text": form.get("text", "").strip(),
        "pictures": form.get("pictures", "").split(),
    }
    if visit.refused_photo:
        raise visit.refused_photo
    if "name" in form:  # The description of an item that is gone cannot be edited.
        await _describe(visit, thing["product"] or {})
    await visit.do(_things(visit).note, visit.part("id"), notes=notes)
    return visit.go(f"/at-home/{thing['id']}?done=noted")


async def _describe(visit: RequestContext, held: dict[str, Any]) -> None:
    """Record a "described" event if the form differs from the item's current description."""
    product: dict[str, Any] = {
        name: visit.form.get(name, "").strip() or None for name in _DESCRIBED
    }
    good = visit.form.get("good", "").strip()
    if good != _day(visit, held.get("best_before_ms")):
        product["best_before_ms"] = parse_until(good, visit.now_ms, visit.zone) if good else None
    if any(value != held.get(name) for name, value in product.items()):
        if product["name"] is None:
            raise UsageError(_("What is it? One word is enough."))
        said = {"kind": "described", "product": product}
        await visit.do(_things(visit).happened, visit.part("id"), **said)


async def forget(visit: RequestContext) -> Response:
    """Permanently delete an item with its history and redirect to the inventory list."""
    await visit.do(_things(visit).forget, visit.part("id"))
    return visit.go("/things?done=forgotten")


def _things(visit: RequestContext) -> ItemsFeature:
    return visit.node.feature(ItemsFeature)


async def _thing(visit: RequestContext) -> dict[str, Any]:
    return await _things(visit).get(visit.part("id"))


async def _step(
    visit: RequestContext, done: str, ability: Callable[..., Any], **said: Any
) -> Response:
    await visit.do(ability, visit.part("id"), **said)
    return visit.go(f"/at-home/{visit.part('id')}?done={done}")


async def _amount(visit: RequestContext, thing: dict[str, Any], typed: str) -> int:
    """Parse "all", "half" or an amount such as "200 ml" into a quantity in the item's unit.

    Raises:
        UsageError: the amount is invalid, has a different unit or exceeds the item's quantity.
    """
    whole: int = thing["amount"]
    if typed in {"all", "half"}:
        return whole if typed == "all" else max(whole // 2, 1)
    name = (thing["product"] or {}).get("name") or "-"
    read = await visit.ask(visit.node.understood.lot, words=name, amount=typed or "?")
    if fault := read.get("faults", {}).get("amount"):
        raise UsageError(fault["message"], _("Write it like this: 3, a dozen, 200 ml"))
    lot = read["lot"] or {}
    if lot.get("unit") != unit_of(thing) or not 0 < lot["amount"] <= whole:
        much = formatting.amount(whole, unit_of(thing))
        raise UsageError(_("You have {amount} of it.", amount=much))
    found: int = lot["amount"]
    return found


def _levels(thing: dict[str, Any]) -> Iterator[FillLevel]:
    """Yield the fill levels below the current quantity, for items measured in ml or grams."""
    unit, amount, whole = unit_of(thing), thing["amount"], thing["whole"]
    if unit not in VESSELS:
        return
    for share in _QUARTERS:
        if (much := whole * share // FULL) < amount:
            text = formatting.amount(much, unit) if much else _("nothing")
            yield FillLevel(much, level_of(much, whole), text)


def _facts(visit: RequestContext, thing: dict[str, Any]) -> Iterator[ThingFact]:
    product, notes = thing["product"] or {}, thing["notes"]
    named = (
        (_("Maker"), " ".join(part for part in map(product.get, ("brand", "model")) if part)),
        (_("Serial number"), product.get("serial")),
        (_("Batch"), product.get("batch")),
        (_("Bar code"), product.get("gtin")),
        (
            _("Use by") if product.get("use_by") else _("Good until"),
            _day(visit, product.get("best_before_ms")),
        ),
        (_("Opened"), day_of(visit, thing["opened_ms"])),
        (_("Warranty until"), _day(visit, product.get("warranty_until_ms"))),
        (_("Bought"), day_of(visit, notes.get("bought_ms"))),
        (_("Bought from"), notes.get("bought_at")),
        (_("It cost"), _paid(notes)),
    )
    yield from (ThingFact(name, value) for name, value in named if value)
    if seconds := product.get("opened_for_s"):
        yield ThingFact(_("Once opened, good for"), formatting.length(seconds))
    if back := product.get("take_back"):
        yield ThingFact(_("Its maker takes it back"), back)
    yield from (ThingFact(name, value) for name, value in notes.get("fields", {}).items())


def _paid(notes: dict[str, Any]) -> str:
    minor = notes.get("paid_minor")
    return formatting.money(minor, notes.get("currency") or "EUR") if minor else ""


def _day(visit: RequestContext, at_ms: int | None) -> str:
    return formatting.last_day(at_ms, visit.now_ms, visit.zone) if at_ms else ""


def _can_be_opened(thing: dict[str, Any], view: KeptThing) -> bool:
    """Return whether an item is unopened packaged goods, for which the opening date matters."""
    product = thing["product"] or {}
    return (
        bool(unit_of(thing) in VESSELS or product.get("opened_for_s") or view.ends)
        and not thing["opened_ms"]
    )


# Items and the market: finding the offers for an item, and offering an item in one step.

_SAME: Final = ("category", "brand", "gtin", "best_before_ms")
"""Fields that are copied from an item's description into its offer."""


async def things_on_offer(visit: RequestContext) -> dict[str, list[dict[str, Any]]]:
    """Return the user's open offers, grouped by the id of the item to which they refer."""
    found: dict[str, list[dict[str, Any]]] = {}
    for lot in (await visit.node.lots.book(own=True, limit=SHOWN_OWN))["lots"]:
        if entry := lot.get("thing"):
            said = visit.node.entries.entry(entry)
            found.setdefault(said["facts"][0], []).append(lot)
    return found


async def offers_of(visit: RequestContext, thing: str) -> list[dict[str, Any]]:
    """Return the user's open offers for the item with the hex id `thing`."""
    return (await things_on_offer(visit)).get(thing, [])


def too_much_offered(
    thing: dict[str, Any], lots: list[dict[str, Any]]
) -> list[tuple[dict[str, Any], int]]:
    """Return the offers that promise more of an item than the user has left.

    Args:
        thing: the item's API JSON.
        lots: all open offers for the item.

    Returns:
        Each excessive offer, paired with the amount that can remain on offer.
    """
    left = 0 if thing["is_lost"] else thing["amount"]
    found = []
    for lot in lots:
        # Lent goods come back, and another (lost) device can no longer fulfil its offers.
        if lot["other_device"] or (lot["lent_s"] and left):
            continue
        stays = min(lot["remaining"], left)
        left -= stays
        found += [(lot, stays)] if stays < lot["remaining"] else []
    return found


async def offer_what_is_left(visit: RequestContext, thing: dict[str, Any]) -> None:
    """Reduce or close an item's offers so that they do not exceed the quantity left."""
    for lot, stays in too_much_offered(thing, await offers_of(visit, thing["id"])):
        if stays:
            await visit.ask(visit.node.lots.edit, lot["id"], changes={"amount": stays})
        else:
            await visit.ask(visit.node.lots.close, lot["id"])


async def offer_thing(
    visit: RequestContext, thing: dict[str, Any], way: str, amount: int, price: str
) -> str:
    """Publish an offer for an item, with its history and photos, and return the offer's id.

    `way` is "sell", "give" or "lend". `price` is the text that the user typed.

    Raises:
        UsageError: the price is invalid or missing for a sale, or the item is recalled and the user
            has not confirmed the offer.
    """
    if (recalled := recalled_text(thing)) and "anyway" not in visit.form:
        raise UsageError(recalled, _("On its page you can offer it all the same."))
    product, unit = thing["product"] or {}, unit_of(thing)
    name = product.get("name") or _("Something")
    terms = {"minor": 0, "per_amount": amount, "currency": "EUR"}
    if price.strip() and way != "give":
        typed = {"what": name, "amount": formatting.amount(amount, unit), "price": price}
        read = await understood(visit, typed, "offer", lend=way == "lend")
        if fault := next(iter(read.faults.values()), None):
            raise UsageError(fault["message"], fault["hint"])
        terms = (read.lot or {}).get("price", terms)
    elif way == "sell":
        raise UsageError(_("What does it cost?"), _("Or give it away."))
    entry = (await visit.ask(_things(visit).publish, thing["id"]))["entry"]
    lot = {
        "side": "offer",
        "name": name,
        "unit": unit,
        "amount": amount,
        "price": terms,
        "text": offer_text(thing, _told(visit, thing)),
        "pictures": looks_of(product, thing["notes"].get("pictures", ()))["pictures"][
            :PICTURES_MAX
        ],
        "thing": entry,
        **{field: product[field] for field in _SAME if product.get(field)},
    }
    if way == "lend":
        lot["lent_s"] = LENT_FOR_S
    return await visit.put_up(lot)


def _told(visit: RequestContext, thing: dict[str, Any]) -> str:
    """Return offer text about an item's opening and repairs, for readers without its history."""
    parts = []
    if thing["opened_ms"]:
        day = day_of(visit, thing["opened_ms"])
        parts.append(_("Opened {day}.", day=day))
    parts += [
        _("Mended: {what}.", what=text.rstrip("."))
        for event in thing["events"]
        if event["kind"] == "repaired" and (text := (event["said"] or {}).get("text"))
    ]
    return " ".join(parts)


PATHS: Final[list[Path]] = [
    ("GET", "/at-home/{id}", at_home),
    ("POST", "/at-home/{id}/happened", happened),
    ("POST", "/at-home/{id}/left", left),
    ("POST", "/at-home/{id}/apart", apart),
    ("POST", "/at-home/{id}/withdraw", withdraw),
    ("POST", "/at-home/{id}/undo", undo),
    ("POST", "/at-home/{id}/offer", offer),
    ("POST", "/at-home/{id}/note", note),
    ("POST", "/at-home/{id}/forget", forget),
]
