"""A thing that somebody has, as files of other programs, codes, forms and trades bring it."""

from __future__ import annotations

from typing import Annotated, Any, Final, Literal

import msgspec
from msgspec import Meta

from passby.node.parsing.json_value import Json
from passby.protocol.i18n import gettext as _
from passby.protocol.item_events import Happened
from passby.protocol.product_description import Detail, Product

ScannedPart = Literal["name", "best_before", "repairs", "recalls", "battery", "give_back", "offer"]
"""What others can be shown of a thing."""


class ThingNotes(msgspec.Struct, frozen=True, omit_defaults=True, kw_only=True):
    """What only the owner's own node knows of a thing. It never leaves the home.

    The one exception is `give_back`, where `scan_shows` names it.

    Attributes:
        place: where it lies, the widest first: ("Cellar", "Shelf 2").
        text: in the owner's words.
        tags: by which the owner sorts.
        paid_minor, currency: what it cost, in minor units of an ISO 4217 currency.
        bought_ms, bought_at: when, Unix milliseconds, and where.
        least: how much should be there, in the product's unit; less is too little.
        pictures: photos, each by its hash and sketch in hex as offers name them, or by file name.
        fields: further columns of the program that it came from, as text.
        source: the program and the thing's id there, by which a second import finds it.
        scan_shows: what whoever scans the code on it sees; nothing unless the owner says so.
        give_back: how somebody who has found it gives it back.
        imported_ms: by which import it came: when that began, Unix milliseconds.
    """

    place: tuple[str, ...] = ()
    text: str = ""
    tags: tuple[str, ...] = ()
    paid_minor: int | None = None
    currency: str = ""
    bought_ms: int | None = None
    bought_at: str = ""
    least: int = 0
    pictures: tuple[str, ...] = ()
    fields: dict[str, str] = {}
    source: str = ""
    imported_ms: int | None = None
    scan_shows: tuple[ScannedPart, ...] = ()
    give_back: Annotated[str, Meta(max_length=400)] = ""


class DraftEvent(msgspec.Struct, frozen=True, kw_only=True):
    """Something that has happened to it since; see `protocol.life`."""

    kind: Happened
    at_ms: int
    amount: int = 0
    detail: Detail = Detail()


class ThingDraft(msgspec.Struct, frozen=True, kw_only=True):
    """A thing to be written down at home. Nothing of it is offered or published by that."""

    product: Product
    amount: Annotated[int, Meta(ge=1)] = 1
    """In the product's unit."""
    at_ms: int | None = None
    """Since when the owner has it; None: now."""
    events: tuple[DraftEvent, ...] = ()
    notes: ThingNotes = ThingNotes()
    mint: bytes = b""
    """The maker's entry that bears out its serial number, as it is signed."""
    copy_of: bytes | None = None
    """Where its history is read from a file: the id that it has there, or 32 zeros."""


class BadThing(msgspec.Struct, frozen=True):
    """A row that is no thing, and why."""

    line: int
    reason: str
    row: dict[str, Any] = {}


class NothingThere(BadThing, frozen=True):
    """A row of something that is used up, sold or thrown away. It is no mistake."""


# Something that came by a trade, as the local API writes it down among one's things.

_SAID: Final = ("brand", "gtin", "best_before_ms", "category")
"""What a thing has of its offer."""


def bought_thing(trade: Json, leg: Json, lot: Json) -> Json:
    """Return the goods of a leg as a new thing, with its price, day and photos.

    Args:
        trade: of the local API.
        leg: one of its legs that has brought goods to this person.
        lot: the offer; empty if it is no longer held.
    """
    notes: dict[str, Any] = {
        "bought_ms": trade["at_ms"],
        "source": f"trade {trade['id']}",
        "pictures": leg["pictures"],
    }
    if leg["lister_name"]:
        notes["bought_at"] = leg["lister_name"]
    if leg["total_minor"] is not None:
        paid = leg["total_minor"] if leg["paid_minor"] is None else leg["paid_minor"]
        notes |= {"paid_minor": paid, "currency": leg["currency"]}
    name = leg["name"] or lot.get("name") or _("Something")
    said = {key: lot[key] for key in _SAID if lot.get(key)}
    return {
        "product": {"name": name, "unit": leg["unit"], **said},
        "amount": leg["received_amount"] or leg["amount"],
        "notes": notes,
    }
