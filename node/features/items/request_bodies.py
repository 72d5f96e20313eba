"""Request bodies of the item API."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated

from msgspec import Meta, Struct

from passby.node.features.items.product_json import ItemNotesJson, ProductChanges
from passby.node.parsing.json_value import SchemaOf
from passby.protocol.limits import AT_MS_MAX

AtMs = Annotated[int, Meta(ge=0, le=AT_MS_MAX)]

ProductFields = Annotated[Mapping[str, object], SchemaOf(ProductChanges)]
NoteFields = Annotated[Mapping[str, object], SchemaOf(ItemNotesJson)]


class NewThing(Struct, forbid_unknown_fields=True, omit_defaults=True):
    """An item to add to your inventory.

    Attributes:
        product: The description of the item. It overrides the description in `code`.
        code: The signed code that the maker printed on the item, usually as a QR code. It
            identifies the product and proves who made it.
        amount: How much of the item you have, in its unit. The default is the amount in `code`, or
            else 1.
        at_ms: The time of the first event in the item's history. The default is now.
        notes: Your private notes on the item.
    """

    product: ProductFields = {}
    code: str | None = None
    amount: Annotated[int, Meta(ge=1)] | None = None
    at_ms: AtMs | None = None
    notes: NoteFields = {}
