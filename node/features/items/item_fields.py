"""Accessors for the optional parts of an item's API JSON."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from passby.node.features.items.product_json import ProductJson
    from passby.node.features.items.responses import (
        EventDetailJson,
        ItemEventJson,
        ItemRecallJson,
        MissingHistoryJson,
    )


def product_or_blank(product: ProductJson | None) -> ProductJson:
    """Return an item's description, or one with an empty name if it is withheld."""
    return product or {"name": ""}


def event_details(event: ItemEventJson) -> EventDetailJson | None:
    """Return an event's details, or None if they are withheld or the payload is a description."""
    payload = event["said"]
    return None if payload is None or "name" in payload else payload


def recalls_only(recalls: list[ItemRecallJson]) -> MissingHistoryJson:
    """Return a provenance report that has no warnings other than `recalls`."""
    return {"is_away": False, "recalls": recalls}
