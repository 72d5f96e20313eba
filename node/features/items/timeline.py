"""View models for items in the web UI: list cards and the illustrated history timeline.

For a long history, the timeline draws only the first and the latest events, and a list beside it
has them all. Owners are drawn as small unnamed houses, so that they cannot be identified.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from datetime import tzinfo
from functools import partial
from itertools import groupby
from typing import Any, Final, NamedTuple

import trio

from passby.node.api.listing_types import LotJson
from passby.node.features.items.api import ItemsFeature
from passby.node.features.items.item_fields import event_details, product_or_blank
from passby.node.features.items.product_json import ItemNotesJson, ProductJson
from passby.node.features.items.provenance_text import (
    Caution,
    cautions,
    in_order,
    levels,
    measure_words,
    owners_text,
)
from passby.node.features.items.responses import (
    AssessedItemJson,
    ItemEventJson,
    ItemHistoryJson,
    ItemJson,
    ItemRecallJson,
    ItemStateJson,
    OfferHistoryJson,
    SharedNameJson,
)
from passby.node.market.name_classifier import category_of_name
from passby.node.parsing.display_formatting import integer
from passby.node.web import formatting
from passby.node.web.lot_view import Fact, ShownPhoto, photos_of, picture_of, sketch_of
from passby.node.web.request_context import RequestContext
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural
from passby.protocol.units import Unit

HISTORY_WITHIN_S: Final = 0.5
"""Seconds that a page waits for an item's history before it renders and requests it again."""

_DRAWN_MAX: Final = 7
"""Maximum number of events drawn in a timeline, which is one row on a wide page."""
_REDUCING_KINDS: Final = frozenset(
    {"used", "wasted", "recycled", "split", "merged_into", "handed_on"}
)
_STARTING_KINDS: Final = frozenset({"made", "registered", "received", "split_off"})
_ICONS: Final = {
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
_LIST_ONLY_KINDS: Final = frozenset({"described"})
"""Event kinds that appear only in the full list of events, not in the drawn timeline."""


class Moment(NamedTuple):
    """One event in an item's timeline, prepared for display.

    Attributes:
        title, when, detail: the event's heading, relative time and details, as text.
        amount: the quantity after the event, printed on the container. "" if none is drawn.
        vessel, level: the container drawing and its fill level. See `ItemView`.
        sign: the name of the event's icon, or "" if the item's picture is enough.
        mood: "good", "bad" or "", which selects the icon's colour.
        is_shown: whether the item itself is drawn, which is the case if there is no icon.
        house: the seed for drawing a new owner's house, or "" if the owner did not change.
        is_gone: whether nothing was left of the item after the event.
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
    """An item's timeline: the events that are drawn, and all events for the text list."""

    drawn: tuple[Moment, ...]
    all: tuple[Moment, ...]


def day_of(visit: RequestContext, at_ms: int | None) -> str:
    """Format the date of an event for display, or return "" if `at_ms` is None or 0."""
    # `last_day` formats end times and subtracts a minute, so add that minute first.
    return formatting.last_day(at_ms + 60_000, visit.now_ms, visit.zone) if at_ms else ""


def life_view(thing: ItemHistoryJson, now_ms: int, zone: tzinfo) -> LifeView:
    """Build the timeline for an item from its API JSON, which must include `events`."""
    moments = tuple(_moments(thing, now_ms, zone))
    drawn = [moment for kind, moment in moments if kind not in _LIST_ONLY_KINDS]
    if len(drawn) > _DRAWN_MAX:
        drawn = [drawn[0], *drawn[1 - _DRAWN_MAX :]]
    return LifeView(tuple(drawn), tuple(moment for _, moment in moments))


def with_recalls(thing: ItemHistoryJson, recalls: Sequence[ItemRecallJson]) -> ItemHistoryJson:
    """Return an item's JSON with its events sorted by date and its maker's recalls inserted."""
    events = in_order(thing["events"])
    for recall in (recall for recall in recalls if recall["is_makers_word"]):
        event: ItemEventJson = {
            "id": recall["id"],
            "kind": "recalled",
            "at_ms": recall["at_ms"],
            "amount": 0,
            "refs": [],
            "said": {"text": recall["maker_name"]},
            "signed_by": None,
        }
        later_indexes = (
            index for index, other in enumerate(events) if other["at_ms"] > recall["at_ms"]
        )
        events.insert(max(next(later_indexes, len(events)), 1), event)
    return {**thing, "events": events}


def in_short(thing: AssessedItemJson) -> str:
    """Summarise an item's history in a few words, such as "2 owners, opened, mended once"."""
    kinds = [event["kind"] for event in thing["events"]]
    repairs = kinds.count("repaired")
    new_parts = kinds.count("part_in")
    return ", ".join(
        (
            _("imported history") if thing.get("is_imported") else owners_text(thing),
            *((_("opened"),) if thing["opened_ms"] else ()),
            *(
                (gettext_plural(repairs, "repaired once", "repaired {number} times"),)
                if repairs
                else ()
            ),
            *(
                (gettext_plural(new_parts, "{number} new part", "{number} new parts"),)
                if new_parts
                else ()
            ),
        )
    )


def _moments(item: ItemHistoryJson, now_ms: int, zone: tzinfo) -> Iterator[tuple[str, Moment]]:
    """Yield the kind and display data (`Moment`) of each event in an item's timeline.

    Consecutive "used" events are combined.
    """
    unit = product_or_blank(item["product"]).get("unit", Unit.PIECE.value)
    amount = whole = 0
    for kind, group in groupby(item["events"], key=lambda event: event["kind"]):
        events = list(group)
        for combined in [events] if kind == "used" else [[event] for event in events]:
            event_amount = sum(event["amount"] for event in combined)
            if kind in _STARTING_KINDS:
                whole = event_amount if event_amount < amount else max(whole, event_amount)
                amount = event_amount
            elif kind in _REDUCING_KINDS:
                amount -= event_amount
            else:
                amount += event_amount if kind == "merged" else 0
            whole = max(whole, amount)
            last = combined[-1]
            yield (
                kind,
                Moment(
                    title=_title(kind, combined),
                    when=formatting.ago(last["at_ms"], now_ms, zone),
                    detail=_detail(kind, last, event_amount, unit),
                    amount=integer(amount) if unit in VESSELS else "",
                    vessel=VESSELS.get(unit, ""),
                    level=level_of(amount, whole),
                    sign=_ICONS.get(kind, ""),
                    mood=_MOODS.get(kind, ""),
                    is_shown=kind not in _ICONS,
                    house=last["id"][:16] if kind == "received" else "",
                    is_gone=not amount,
                ),
            )


def _title(kind: str, events: Sequence[ItemEventJson]) -> str:
    if kind == "used" and len(events) > 1:
        return gettext_plural(len(events), "Used once", "Used {number} times")
    if kind == "registered" and (events[0]["said"] or {}).get("second_hand"):
        return _("Received from a neighbour")
    titles = {
        "made": _("Made"),
        "registered": _("Added to inventory"),
        "received": _("Changed owner"),
        "split_off": _("Split off"),
        "merged": _("Quantity added"),
        "used": _("Partly used"),
        "wasted": _("Thrown away"),
        "recycled": _("Recycled"),
        "split": _("Partly split off"),
        "merged_into": _("Merged into another item"),
        "handed_on": _("Passed on to a neighbour")
        if events[-1]["refs"]
        else _("Sold or given away"),
        "opened": _("Opened"),
        "measured": _("Measured"),
        "repaired": _("Repaired"),
        "part_in": _("New part"),
        "part_out": _("Part removed"),
        "lost": _("Lost"),
        "found": _("Found again"),
        "described": _("Details changed"),
        "recalled": _("Recalled"),
    }
    return titles.get(kind, kind)


def _detail(kind: str, event: ItemEventJson, amount: int, unit: str) -> str:
    """Return the detail text of an event in an item's timeline.

    It has the event's amount and details, and a note if the person who did the work signed the
    event.
    """
    details = event_details(event) or {}
    parts = []
    if amount and not (unit == Unit.PIECE.value and amount == 1):
        parts.append(formatting.amount(amount, unit))
    if kind not in _STARTING_KINDS | _LIST_ONLY_KINDS:
        parts.append(details.get("what") or "")
        if details.get("value") is not None:
            parts.append(measure_words(details["value"], details.get("unit")))
        parts.append(details.get("text") or "")
    if event["signed_by"]:
        parts.append(_("signed by the person who did it"))
    return ", ".join(part for part in parts if part)


# The history of an offered item on the offer's page, which this node verifies when it is viewed.


class OfferHistory(NamedTuple):
    """The history and warnings of an offered item, prepared for the offer's page.

    Attributes:
        state: "none" if the offer refers to no item, "known" if the history is verified, "false" if
            it is invalid, "away" if no peer supplies it, or "coming" while it is being fetched.
        fault: the reason why the history is invalid.
        cautions: the warnings about the item, most urgent first. `warning` is the text of the
            first.
        levels: sentences on who has signed which parts of the history.
        short: a summary of the history in a few words.
        life, thing: the timeline and the item's card. Both are None unless `state` is "known".
        facts: notes on the checks that this node has made.
    """

    state: str
    fault: str = ""
    warning: str = ""
    short: str = ""
    life: LifeView | None = None
    thing: ItemView | None = None
    facts: tuple[Fact, ...] = ()
    cautions: Sequence[Caution] = ()
    levels: Sequence[str] = ()


async def history_of(visit: RequestContext, lot: LotJson) -> OfferHistory:
    """Fetch and verify an offered item's history, and return it with any warnings.

    Fetching from peers can take seconds, so the state is "coming" after `HISTORY_WITHIN_S`. The
    page then renders without the history and repeats the request with the query parameter `whole`,
    which removes the timeout.
    """
    report: OfferHistoryJson | None = None
    with trio.move_on_after(float("inf") if "whole" in visit.query else HISTORY_WITHIN_S):
        report = await visit.node.feature(ItemsFeature).on_offer(lot["id"], anyway=True)
    warnings = cautions(report or {"is_away": True, "recalls": []})
    make_history = partial(
        OfferHistory, warning=warnings[0].text if warnings else "", cautions=warnings
    )
    if report is None:
        return make_history("coming")
    if "is_away" in report:
        return make_history("away" if report["is_away"] else "none")
    if "product" not in report:
        return make_history("false", report["fault"])
    checked_text = gettext_plural(
        report["signatures"],
        "passby just checked {number} digital signature.",
        "passby just checked {number} digital signatures.",
    )
    return make_history(
        "known",
        levels=list(levels(report, partial(day_of, visit))),
        short=in_short(report),
        life=life_view(with_recalls(report, report["recalls"]), visit.now_ms, visit.zone),
        thing=item_view(report, {"pictures": lot["pictures"]}, visit.now_ms, visit.zone),
        facts=(Fact("check", checked_text),),
    )


# An inventory item as lists show it: its location, remaining quantity and best-before date.

_SOON_MS: Final = 7 * 24 * 3600 * 1000
"""Milliseconds before its best-before time that an item is highlighted as expiring.

A week is early enough to eat it or give it away.
"""
_PHOTO_REF: Final = re.compile(r"[0-9a-f]{88}")
"""Matches the reference to a photo stored on this node. Imported notes hold file names instead."""
VESSELS: Final = {Unit.MILLILITRE.value: "bottle", Unit.GRAM.value: "jar"}
"""Maps a unit code to the container that is drawn, filled to the item's remaining quantity."""
FULL: Final = 100
_LABEL_COLOURS: Final = 4
"""Number of label colours available for drawn containers."""
_GENERIC_PICTURE_SWAP: Final = ("other.svg", "boxes.svg")
"""The generic picture and its replacement for inventory items.

The generic picture is a parcel with a bow, which would suggest a gift, so a plain box is used.
"""


class ItemView(NamedTuple):
    """The view model of an inventory item, as shown in lists and on its page.

    Attributes:
        id: the item's id, in hex.
        path: the URL path of the item's page.
        picture, sketch, photos: the item's images, as for an offer. See `ListingCard`.
        vessel: the container drawing that shows the fill level: "bottle" or "jar". It is "" if the
            item has a photo or is not measured in ml or grams.
        level: the fill level, in per cent.
        room: the broadest part of the storage location, such as "Cellar".
        spot: the rest of the storage location, such as "Shelf 2".
        look: the CSS classes that colour the container.
        much: the remaining quantity, such as "300 ml", or "" for a single piece.
        left: the same with the original quantity if that was larger: "300 ml of 900 ml".
        ends: the best-before date as text, or "" for none.
        ends_soon: whether the item has expired or will expire within a week.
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
        """The item's full storage location, such as "Cellar, Shelf 2"."""
        return ", ".join(part for part in (self.room, self.spot) if part)

    @property
    def is_wanted(self) -> bool:
        """Always False, because an inventory item is never a request for goods.

        The picture templates, which items share with listings, read this property.
        """
        return False


def kept_thing(thing: ItemJson, now_ms: int, zone: tzinfo) -> ItemView:
    """Build the view model of an inventory item from its API JSON."""
    return item_view(thing, thing.get("notes") or {}, now_ms, zone)


def item_view(thing: ItemStateJson, notes: ItemNotesJson, now_ms: int, zone: tzinfo) -> ItemView:
    """Build the view model of any item, with the location and photos in `notes`."""
    product = product_or_blank(thing["product"])
    looks = looks_of(product, notes.get("pictures", ()))
    place = [f"{part[0].upper()}{part[1:]}" for part in notes.get("place", ()) if part]
    ends_ms, unit = thing["best_before_ms"], unit_of(thing)
    name = product.get("name") or _("Item")
    left = left_of(thing)
    return ItemView(
        id=thing["id"],
        name=name,
        path=f"/at-home/{thing['id']}",
        picture=picture_of(looks).replace(*_GENERIC_PICTURE_SWAP),
        sketch=sketch_of(looks),
        photos=photos_of(looks),
        vessel="" if looks["pictures"] else VESSELS.get(unit_of(thing), ""),
        level=level_of(thing["amount"], thing["whole"]),
        room=place[0] if place else "",
        spot=", ".join(place[1:]),
        look=f"of-{looks['category'].partition('/')[0]} label-{len(name) % _LABEL_COLOURS}",
        much=amount_of(thing["amount"], unit) if left else "",
        left=left,
        ends=good_until(ends_ms, now_ms, zone) if ends_ms else "",
        ends_soon=ends_ms is not None and 0 < ends_ms < now_ms + _SOON_MS,
        is_lost=thing["is_lost"],
    )


def looks_of(product: ProductJson | SharedNameJson, pictures: Iterable[str]) -> dict[str, Any]:
    """Return an item's name, category and stored photos, from which its picture is chosen.

    The result has the listing fields that `picture_of`, `sketch_of` and `photos_of` read.
    """
    name = product.get("name") or ""
    return {
        "name": name,
        "category": product.get("category") or category_of_name(name),
        "pictures": [picture for picture in pictures if _PHOTO_REF.fullmatch(picture)],
    }


def unit_of(thing: ItemStateJson) -> str:
    """Return the code of an item's unit. The default is "H87" (piece)."""
    return product_or_blank(thing["product"]).get("unit", Unit.PIECE.value)


def level_of(amount: int, whole: int) -> int:
    """Return `amount` as a percentage of `whole`, for drawing how full a container is.

    Any nonzero amount gives at least 4, so that it is visible.
    """
    return max(min(FULL * amount // max(whole, 1), FULL), 4 if amount else 0)


def amount_of(amount: int, unit: str) -> str:
    """Format an amount with its unit, including pieces: "200 ml", "4 pieces"."""
    if unit == Unit.PIECE.value:
        return gettext_plural(amount, "{number} piece", "{number} pieces")
    return formatting.amount(amount, unit)


def left_of(thing: ItemStateJson) -> str:
    """Format an item's quantity, as in "300 ml of 900 ml" or "3 pieces". "" for a single piece."""
    left, whole, unit = thing["amount"], thing["whole"], unit_of(thing)
    if unit == Unit.PIECE.value and max(left, whole) == 1:
        return ""
    if left >= whole:
        return amount_of(left, unit)
    left_text = formatting.amount(left, unit)
    return _("{amount} of {whole}", amount=left_text, whole=formatting.amount(whole, unit))


def good_until(ends_ms: int, now_ms: int, zone: tzinfo) -> str:
    """Format a best-before time as "good until ...", or "was good until ..." if it has passed."""
    if ends_ms < now_ms:
        return _("was good until {day}", day=formatting.last_day(ends_ms, now_ms, zone))
    return _("good {until}", until=formatting.until(ends_ms, now_ms, zone))
