"""The suggested price for an inventory item that has a best-before date."""

from __future__ import annotations

from typing import TYPE_CHECKING

from passby.node.features.items.item_fields import product_or_blank
from passby.node.features.items.responses import ItemJson
from passby.node.features.items.timeline import unit_of
from passby.node.market.expiry_price import original_share

if TYPE_CHECKING:
    from passby.node.market.expiry_price_text import SuggestedPrice
    from passby.node.web.request_context import RequestContext


async def item_suggestion(
    visit: RequestContext, item: ItemJson, amount: int, original_price: str = ""
) -> SuggestedPrice | None:
    """Suggest a price for `amount` of an item, or return None if it has no future best-before date.

    `original_price` is what the user typed for all that is left of the item, whatever `amount` is.
    It overrides the purchase price in the item's notes.

    Raises:
        UsageError: `original_price` is not a price for this item.
    """
    from passby.node.api.pricing import SuggestPriceBody
    from passby.node.parsing.amounts import TypedAmount
    from passby.node.parsing.shelf_life import read_original_price
    from passby.protocol.units import Unit

    best_before_ms = item["best_before_ms"] or 0
    if amount < 1 or best_before_ms <= visit.now_ms:
        return None
    unit, notes = Unit(unit_of(item)), item["notes"]
    original_minor = original_share(notes.get("paid_minor"), amount, item["whole"])
    currency = notes.get("currency") or visit.node.config().currency
    if typed := read_original_price(original_price, TypedAmount(item["amount"], unit), currency):
        original_minor, currency = original_share(typed[0], amount, item["amount"]), typed[1]
    name = product_or_blank(item["product"]).get("name") or "-"
    return await visit.node.pricing.suggested(
        SuggestPriceBody(name, best_before_ms, unit, amount, original_minor, currency)
    )
