"""Drafts of new inventory items, as produced by imports, barcodes, forms and trades."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Any, Final

import msgspec
from msgspec import Meta

from passby.node.api.trade_types import LegJson, TradeJson
from passby.node.features.items.product_json import ScannedPart
from passby.node.parsing.json_value import Json
from passby.protocol.i18n import gettext as _
from passby.protocol.item_event_payloads import Detail, Product
from passby.protocol.item_events import ItemEventKind


class ThingNotes(msgspec.Struct, frozen=True, omit_defaults=True, kw_only=True):
    """The owner's private notes on an item, which are not part of its history.

    They are not sent to peers, except that an offer for the item can include the photos.
    `give_back` is shown to people who scan the item's label if `scan_shows` includes it.

    Attributes:
        place: the storage location, broadest part first, such as ("Cellar", "Shelf 2").
        text: a free-text note.
        tags: the owner's labels for organising items.
        paid_minor, currency: the price paid, in minor units of an ISO 4217 currency.
        bought_ms, bought_at: when (in Unix milliseconds) and where the item was bought.
        least: the minimum quantity to keep in stock, in the product's unit.
        pictures: photos, each as its hash and sketch in hex (as in offers) or as a file name.
        fields: additional fields from the program that the item was imported from, as text.
        source: the origin and the item's id there, by which a repeated import recognises the item.
        scan_shows: the details that scanning the item's label reveals. By default there are none.
        give_back: instructions for someone who finds the item on how to return it.
        imported_ms: the start time, in Unix milliseconds, of the import that added the item.
        is_equipment: whether the item is a vehicle or appliance for which the user wants compatible
            offers. None means that its name decides.
        garage_id: the id that the item had in the `garage.json` of an older release.
        garage_name: the make and model given to `passby item garage add`, if the item's name
            differs.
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
    is_equipment: bool | None = None
    garage_id: Annotated[str, Meta(max_length=12)] = ""
    garage_name: Annotated[str, Meta(max_length=64)] = ""


class DraftEvent(msgspec.Struct, frozen=True, kw_only=True):
    """An event to record in a draft item's history after its creation.

    See `protocol.item_events`.
    """

    kind: ItemEventKind
    at_ms: int
    amount: int = 0
    detail: Detail = Detail()


class ThingDraft(msgspec.Struct, frozen=True, kw_only=True):
    """An item to be added to the inventory. Adding it does not offer or publish anything."""

    product: Product
    amount: Annotated[int, Meta(ge=1)] = 1
    """The item's initial quantity, in the product's unit."""
    at_ms: int | None = None
    """The time at which the owner acquired the item, in Unix milliseconds. None means now."""
    events: tuple[DraftEvent, ...] = ()
    notes: ThingNotes = ThingNotes()
    mint: bytes = b""
    """The raw signed mint entry that proves the item's serial number, or empty for none."""
    copy_of: bytes | None = None
    """For an imported history, the item's id in the source file, or 32 zero bytes if it had none.
    """


class RejectedRow(msgspec.Struct, frozen=True):
    """A row or event that could not be imported as an item, with its number and the reason."""

    line: int
    reason: str
    row: dict[str, Any] = {}


class NothingThere(RejectedRow, frozen=True):
    """An import row skipped because its item is used up, sold or discarded. It is not an error."""


# Goods received in a trade, in the form that the HTTP API accepts for a new item.

_OFFER_FIELDS: Final = ("brand", "gtin", "best_before_ms", "category")
"""Fields that are copied from an offer into the description of the purchased item."""


def bought_thing(trade: TradeJson, leg: LegJson, lot: Mapping[str, object]) -> Json:
    """Return the API request body for a purchased item, with its price, date and photos.

    Args:
        trade: the trade's API JSON.
        leg: the leg of that trade that delivered the goods to the user.
        lot: the offer's API JSON, or an empty dict if the offer is no longer stored.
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
    name = leg["name"] or lot.get("name") or _("Item")
    offer_fields = {key: lot[key] for key in _OFFER_FIELDS if lot.get(key)}
    return {
        "product": {"name": name, "unit": leg["unit"], "second_hand": True, **offer_fields},
        "amount": leg["received_amount"] or leg["amount"],
        "notes": notes,
    }
