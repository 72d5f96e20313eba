"""Builds the `seen` snapshot of the terms that a user was shown, from API responses.

The CLI, the web UI and other programs send the snapshot back when the user agrees, so that the node
can refuse if the terms have changed. `node.trade.shown_terms_check` defines the fields and compares
them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from passby.node.api.listing_types import OfferTerms
    from passby.node.api.trade_types import LegJson, TradeJson
    from passby.node.trade.json_types import SeenTerms


def seen_in_lot(lot: OfferTerms, amount: int, at_ms: int) -> list[SeenTerms]:
    """Return a snapshot of the terms that the user was shown for a quantity of an offer.

    Clients send it as `seen`, so that the node can detect that the terms have changed since.

    Args:
        lot: the offer as the API returns it.
        amount: the quantity that was shown.
        at_ms: the time for which the price was shown, in Unix milliseconds.
    """
    # Imported here so that the CLI can start without loading msgspec.
    from passby.protocol.limits import AMOUNT_MAX
    from passby.protocol.price import price_from

    price = lot["price"]
    seen: SeenTerms = {
        "name": lot["name"],
        "text": lot["text"],
        "unit": lot["unit"],
        "window": lot["window"],
        "lent_s": lot["lent_s"],
        "cell": lot["cell"],
        "carry_to": lot["carry_to"],
        "lot": lot["id"],
        "amount": amount,
        "total_minor": min(price_from(price).total_minor(amount, at_ms), AMOUNT_MAX),
        "currency": price["currency"],
    }
    if deposit_minor := lot.get("deposit_minor"):
        seen["deposit_minor"] = deposit_minor
    return [seen]


def seen_in_trade(trade: TradeJson, step: str = "accept") -> list[SeenTerms]:
    """Return a snapshot of a trade's terms as shown to a user who is about to act on it.

    Clients send it as `seen`, so that the node can detect that the terms have changed since.

    Args:
        trade: the trade as the API returns it.
        step: the name of the action, such as `accept`, as in the route's path.
    """
    if step == "later":
        own_keys = {leg["lister"] for leg in trade["legs"] if leg["own"]} or {trade["taker"]}
        requested_times = [
            request["until_ms"]
            for request in trade["asked_later"]
            if request["party"] not in own_keys
        ]
        return [{"until_ms": requested_times[-1] if requested_times else None}]
    # The nodes confirm a reserved trade automatically within a second, so that is not a change.
    state: SeenTerms = {"state": "CONFIRMED" if trade["state"] == "RESERVED" else trade["state"]}
    if step == "cancel":
        return [state for _ in trade["legs"]]
    legs = [_seen_in_leg(leg) for leg in trade["legs"]]
    return [leg | state for leg in legs] if step == "accept" else legs


def _seen_in_leg(leg: LegJson) -> SeenTerms:
    amounts = [leg["received_amount"], leg["handed_amount"], leg["amount"]]
    seen: SeenTerms = {
        "lot": leg["first"],
        "amount": next(amount for amount in amounts if amount is not None),
        "until_ms": leg["handover_until_ms"],
    }
    if leg["name"] is not None:
        seen["name"] = leg["name"]
    if leg["unit"] is not None:
        seen["unit"] = leg["unit"]
    if leg["total_minor"] is not None and leg["currency"] is not None:
        seen["total_minor"], seen["currency"] = leg["total_minor"], leg["currency"]
    return seen
