"""A thing as pages show it, and its life as a picture: what happened, in a row as on a shelf.

Of a long life the beginning and the latest moments are drawn; a list beside it has all. Owners are
small houses without names, which nobody can recognise.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from datetime import tzinfo
from functools import partial
from itertools import groupby
from typing import Any, Final, NamedTuple

import trio

from passby.node.features.items.api import ItemsFeature
from passby.node.features.items.provenance_text import (
    Caution,
    cautions,
    in_order,
    levels,
    measure_words,
)
from passby.node.market.name_classifier import category_of_name
from passby.node.web import formatting
from passby.node.web.lot_view import Fact, ShownPhoto, photos_of, picture_of, sketch_of
from passby.node.web.request_context import RequestContext
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural
from passby.protocol.units import Unit

HISTORY_WITHIN_S: Final = 0.5
"""For so long a page waits for the history of a thing; then it is shown, and looks again."""

_DRAWN: Final = 7
"""Moments in a row of a wide page."""
_LEAVES: Final = frozenset({"used", "wasted", "recycled", "split", "merged_into", "handed_on"})
_BEGINS: Final = frozenset({"made", "registered", "received", "split_off"})
_SIGNS: Final = {
    "opened": "package-open",
    "measured": "search",
    "repaired": "wrench",
    "part_in": "puzzle",
    "part_out": "puzzle",
    "lost": "search",
    "found": "check",
    "recycled": "recycle",
    "wasted": "trash-2",
    "recalled": "triangle-alert",
}
_MOODS: Final = {
    "recalled": "bad",
    "lost": "bad",
    "wasted": "bad",
    "found": "good",
    "recycled": "good",
}
_QUIET: Final = frozenset({"described"})
"""Only a list of everything names them."""


class Moment(NamedTuple):
    """Something that happened to a thing.

    Attributes:
        title, when, detail: in words.
        amount: what was there then, as a number to stand on its vessel.
        vessel, level: see `KeptThing`.
        sign: an icon for what happened; "" where the picture says it.
        mood: "good" or "bad" for what the sign is coloured by.
        is_shown: the thing itself is drawn beside the sign.
        house: what the house of a new owner is drawn from; "" for none.
        is_gone: nothing of it was left.
    """

    title: str
    when: str
    detail: str
    amount: str
    vessel: str
    level: int
    sign: str
    mood: str
    is_shown: bool
    house: str
    is_gone: bool


class LifeView(NamedTuple):
    """A life: what is drawn of it, how many moments are not, and all of them as lines of text."""

    drawn: tuple[Moment, ...]
    all: tuple[Moment, ...]


def day_of(visit: RequestContext, at_ms: int | None) -> str:
    """Return the day on which something happened; "" for none."""
    # `last_day` is for ends, which belong to the minute before them.
    return formatting.last_day(at_ms + 60_000, visit.now_ms, visit.zone) if at_ms else ""


def life_view(thing: dict[str, Any], now_ms: int, zone: tzinfo) -> LifeView:
    """Return the life of a thing of the local API that comes with its events."""
    found = tuple(_moments(thing, now_ms, zone))
    shown = [moment for kind, moment in found if kind not in _QUIET]
    if len(shown) > _DRAWN:
        shown = [shown[0], *shown[1 - _DRAWN :]]
    return LifeView(tuple(shown), tuple(moment for _, moment in found))


def with_recalls(thing: dict[str, Any], recalls: Sequence[dict[str, Any]]) -> dict[str, Any]:
    """Return a thing in whose events its maker's recalls stand, all in the order of their dates."""
    events = in_order(thing["events"])
    for one in (one for one in recalls if one["is_makers_word"]):
        told = {"text": one["maker_name"]}
        event = {"kind": "recalled", "said": told, "amount": 0, "refs": [], "signed_by": None}
        later = (at for at, other in enumerate(events) if other["at_ms"] > one["at_ms"])
        events.insert(
            max(next(later, len(events)), 1), {**event, "id": one["id"], "at_ms": one["at_ms"]}
        )
    return {**thing, "events": events}


def in_short(thing: dict[str, Any]) -> str:
    """Return a life in some words: "2 owners, opened, mended once"."""
    kinds = [event["kind"] for event in thing["events"]]
    mended = kinds.count("repaired")
    parts = kinds.count("part_in")
    return ", ".join(
        (
            _("history from a file")
            if thing.get("is_imported")
            else gettext_plural(thing["owners"], "{number} owner", "{number} owners"),
            *((_("opened"),) if thing["opened_ms"] else ()),
            *((gettext_plural(mended, "mended once", "mended {number} times"),) if mended else ()),
            *((gettext_plural(parts, "{number} new part", "{number} new parts"),) if parts else ()),
        )
    )


def _moments(thing: dict[str, Any], now_ms: int, zone: tzinfo) -> Iterator[tuple[str, Moment]]:
    """Yield each moment with its kind; what was used time after time is one."""
    unit = (thing["product"] or {}).get("unit", Unit.PIECE.value)
    amount = whole = 0
    for kind, group in groupby(thing["events"], key=lambda event: event["kind"]):
        events = list(group)
        for some in [events] if kind == "used" else [[event] for event in events]:
            much = sum(event["amount"] for event in some)
            if kind in _BEGINS:
                whole = much if much < amount else max(whole, much)
                amount = much
            elif kind in _LEAVES:
                amount -= much
            else:
                amount += much if kind == "merged" else 0
            whole = max(whole, amount)
            last = some[-1]
            yield (
                kind,
                Moment(
                    title=_title(kind, some),
                    when=formatting.ago(last["at_ms"], now_ms, zone),
                    detail=_detail(kind, last, much, unit),
                    amount=f"{amount:,}" if unit in VESSELS else "",
                    vessel=VESSELS.get(unit, ""),
                    level=level_of(amount, whole),
                    sign=_SIGNS.get(kind, ""),
                    mood=_MOODS.get(kind, ""),
                    is_shown=kind not in _SIGNS,
                    house=last["id"][:16] if kind == "received" else "",
                    is_gone=not amount,
                ),
            )


def _title(kind: str, events: Sequence[dict[str, Any]]) -> str:
    if kind == "used" and len(events) > 1:
        return gettext_plural(len(events), "Used once", "Used {number} times")
    titles = {
        "made": _("Made"),
        "registered": _("Written down"),
        "received": _("Came to a new home"),
        "split_off": _("Split off"),
        "merged": _("More was added"),
        "used": _("Some was used"),
        "wasted": _("Thrown away"),
        "recycled": _("Recycled"),
        "split": _("Some was split off"),
        "merged_into": _("Put to another"),
        "handed_on": _("Went to a neighbour") if events[-1]["refs"] else _("Sold or given away"),
        "opened": _("Opened"),
        "measured": _("Measured"),
        "repaired": _("Mended"),
        "part_in": _("New part"),
        "part_out": _("Part taken out"),
        "lost": _("Lost"),
        "found": _("Found again"),
        "described": _("Details changed"),
        "recalled": _("Recalled"),
    }
    return titles.get(kind, kind)


def _detail(kind: str, event: dict[str, Any], much: int, unit: str) -> str:
    """Return how much it was, the words that go with it, and whether who did it has signed."""
    said = event["said"] or {}
    parts = []
    if much and not (unit == Unit.PIECE.value and much == 1):
        parts.append(formatting.amount(much, unit))
    if kind not in _BEGINS | _QUIET:
        parts.append(said.get("what") or "")
        if said.get("value") is not None:
            parts.append(measure_words(said["value"], said.get("unit")))
        parts.append(said.get("text") or "")
    if event["signed_by"]:
        parts.append(_("signed by who did it"))
    return ", ".join(part for part in parts if part)


# The life of a neighbour's thing on its page, checked by this node when somebody looks.


class OfferHistory(NamedTuple):
    """What is known of a thing on offer.

    Attributes:
        state: "none", as the offer names no thing; "known"; "false", as its lister gives it;
            "away", as nobody here has it; or "coming".
        fault: what is false.
        cautions: what speaks against it, the most urgent first; `warning` is that one.
        levels: who has signed what of it.
        short: all of it in some words.
        life, thing: as pictures show them; None unless it is known.
        facts: what was checked.
    """

    state: str
    fault: str = ""
    warning: str = ""
    short: str = ""
    life: LifeView | None = None
    thing: KeptThing | None = None
    facts: tuple[Fact, ...] = ()
    cautions: Sequence[Caution] = ()
    levels: Sequence[str] = ()


async def history_of(visit: RequestContext, lot: dict[str, Any]) -> OfferHistory:
    """Return what has happened to the thing on offer, and what speaks against it.

    Neighbours are asked, which may take seconds. So a page shows all else first, and asks again
    with `whole` in its address.
    """
    found = None
    with trio.move_on_after(float("inf") if "whole" in visit.query else HISTORY_WITHIN_S):
        found = await visit.node.feature(ItemsFeature).on_offer(lot["id"], anyway=True)
    against = cautions(found or {"is_away": True})
    told = partial(OfferHistory, warning=against[0].text if against else "", cautions=against)
    if found is None:
        return told("coming")
    if "is_away" in found:
        return told("away" if found["is_away"] else "none")
    if found["fault"]:
        return told("false", found["fault"])
    checked = gettext_plural(
        found["signatures"],
        "Your node has just checked it: {number} signature",
        "Your node has just checked it: {number} signatures",
    )
    return told(
        "known",
        levels=list(levels(found, partial(day_of, visit))),
        short=in_short(found),
        life=life_view(with_recalls(found, found["recalls"]), visit.now_ms, visit.zone),
        thing=kept_thing(
            {**found, "notes": {"pictures": lot["pictures"]}}, visit.now_ms, visit.zone
        ),
        facts=(Fact("check", checked),),
    )


# A thing at home as pages show it: where it lies, what is left, and what ends soon.

_SOON_MS: Final = 7 * 24 * 3600 * 1000
"""What is good for less than a week is named first: early enough to eat it, or to give it away."""
_PHOTO: Final = re.compile(r"[0-9a-f]{88}")
"""A photo that this node keeps; other programs name files."""
VESSELS: Final = {Unit.MILLILITRE.value: "bottle", Unit.GRAM.value: "jar"}
"""What is drawn filled as high as there is of it."""
FULL: Final = 100
_LABELS: Final = 4
"""Colours of labels on vessels."""
_NO_PARCEL: Final = ("other.svg", "boxes.svg")
"""What nobody can draw stands here in a carton, and not in a parcel with a bow: it is no gift."""


class KeptThing(NamedTuple):
    """What a list shows of a thing at home.

    Attributes:
        id: hex.
        path: of its page.
        picture, sketch, photos: as of an offer, see `ThingView`.
        vessel: the drawing that shows how much is left, "bottle" or "jar"; "" where a picture does.
        level: how full that is, per cent.
        room: where it lies, the widest part: "Cellar".
        spot: the rest of that: "Shelf 2".
        look: classes by which its vessel is coloured.
        much, left: how much there is, and of how much that is left; "" for a single thing.
        ends: until when it is good.
        ends_soon: it is no longer good in a week.
    """

    id: str
    name: str
    path: str
    picture: str
    sketch: tuple[str, ...]
    photos: tuple[ShownPhoto, ...]
    vessel: str
    level: int
    room: str
    spot: str
    look: str
    much: str
    left: str
    ends: str
    ends_soon: bool
    is_lost: bool

    @property
    def place(self) -> str:
        """Where it lies: "Cellar, Shelf 2"."""
        return ", ".join(part for part in (self.room, self.spot) if part)

    @property
    def is_wanted(self) -> bool:
        """As pictures ask of offers."""
        return False


def kept_thing(thing: dict[str, Any], now_ms: int, zone: tzinfo) -> KeptThing:
    """Return what a list shows of a thing of the local API."""
    product, notes = thing["product"] or {}, thing.get("notes") or {}
    drawn = looks_of(product, notes.get("pictures", ()))
    place = [f"{part[0].upper()}{part[1:]}" for part in notes.get("place", ()) if part]
    ends_ms, unit = thing["best_before_ms"], unit_of(thing)
    name = product.get("name") or _("Something")
    left = left_of(thing)
    return KeptThing(
        id=thing["id"],
        name=name,
        path=f"/at-home/{thing['id']}",
        picture=picture_of(drawn).replace(*_NO_PARCEL),
        sketch=sketch_of(drawn),
        photos=photos_of(drawn),
        vessel="" if drawn["pictures"] else VESSELS.get(unit_of(thing), ""),
        level=level_of(thing["amount"], thing["whole"]),
        room=place[0] if place else "",
        spot=", ".join(place[1:]),
        look=f"of-{drawn['category'].partition('/')[0]} label-{len(name) % _LABELS}",
        much=amount_of(thing["amount"], unit) if left else "",
        left=left,
        ends=good_until(ends_ms, now_ms, zone) if ends_ms else "",
        ends_soon=bool(ends_ms) and ends_ms < now_ms + _SOON_MS,
        is_lost=thing["is_lost"],
    )


def looks_of(product: dict[str, Any], pictures: Iterable[str]) -> dict[str, Any]:
    """Return a thing as drawings and photos are chosen for it; see `drawings`."""
    name = product.get("name") or ""
    return {
        "name": name,
        "category": product.get("category") or category_of_name(name),
        "pictures": [one for one in pictures if _PHOTO.fullmatch(one)],
    }


def unit_of(thing: dict[str, Any]) -> str:
    """Return in what a thing is measured."""
    found: str = (thing["product"] or {}).get("unit", Unit.PIECE.value)
    return found


def level_of(amount: int, whole: int) -> int:
    """Return how full a vessel is, per cent; of a little that is left some can be seen."""
    return max(min(FULL * amount // max(whole, 1), FULL), 4 if amount else 0)


def amount_of(amount: int, unit: str) -> str:
    """Return an amount that stands alone: "200 ml", "4 pieces"."""
    if unit == Unit.PIECE.value:
        return gettext_plural(amount, "{number} piece", "{number} pieces")
    return formatting.amount(amount, unit)


def left_of(thing: dict[str, Any]) -> str:
    """Return how much there is: "300 ml of 900 ml", "3 pieces"; "" for a single thing."""
    left, whole, unit = thing["amount"], thing["whole"], unit_of(thing)
    if unit == Unit.PIECE.value and max(left, whole) == 1:
        return ""
    if left >= whole:
        return amount_of(left, unit)
    much = formatting.amount(left, unit)
    return _("{amount} of {whole}", amount=much, whole=formatting.amount(whole, unit))


def good_until(ends_ms: int, now_ms: int, zone: tzinfo) -> str:
    """Return until when something is good, or since when it is no longer."""
    if ends_ms < now_ms:
        return _("was good until {day}", day=formatting.last_day(ends_ms, now_ms, zone))
    return _("good {until}", until=formatting.until(ends_ms, now_ms, zone))
