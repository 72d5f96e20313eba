"""Request bodies of the item API."""

from __future__ import annotations

from typing import Annotated, Any

from msgspec import Meta, Struct

from passby.protocol.limits import AT_MS_MAX

AtMs = Annotated[int, Meta(ge=0, le=AT_MS_MAX)]


class NewThing(Struct, forbid_unknown_fields=True):
    """An item to add through the API: its `Product` fields, quantity and private notes."""

    product: dict[str, Any] = {}
    code: str | None = None
    """The text of a maker-signed code, which supplies the description. `product` overrides it."""
    amount: Annotated[int, Meta(ge=1)] | None = None
    """The quantity in the product's unit. None means the contents given in `code`, or else 1."""
    at_ms: AtMs | None = None
    notes: dict[str, Any] = {}
