"""Builds the `seen` snapshot of the terms that a user was shown, from API responses.

The CLI, the web UI and other programs send the snapshot back when the user agrees, so that the node
can refuse if the terms have changed. `node.trade.shown_terms_check` defines the fields and compares
them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from passby.node.parsing.json_value import Json

_LOT_FIELDS: Final = ("name", "text", "unit", "window", "lent_s", "cell", "carry_to")


def seen_in_lot(lot: Json, amount: int, at_ms: int) -> list[Json]:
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
    seen = {
        "lot": lot["id"],
        "amount": amount,
        "total_minor": min(price_from(price).total_minor(amount, at_ms), AMOUNT_MAX),
        "currency": price["currency"],
    }
    return [{**{name: lot[name] for name in _LOT_FIELDS}, **seen}]


def seen_in_trade(trade: Json, step: str = "accept") -> list[Json]:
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
    state = {"state": "CONFIRMED" if trade["state"] == "RESERVED" else trade["state"]}
    if step == "cancel":
        return [state for _ in trade["legs"]]
    return [_seen_in_leg(leg) | (state if step == "accept" else {}) for leg in trade["legs"]]


def _seen_in_leg(leg: Json) -> Json:
    amounts: list[Any] = [leg["received_amount"], leg["handed_amount"], leg["amount"]]
    seen = {
        "lot": leg["first"],
        "name": leg["name"],
        "amount": next(amount for amount in amounts if amount is not None),
        "unit": leg["unit"],
        "total_minor": leg["total_minor"],
        "currency": leg["currency"],
        "until_ms": leg["handover_until_ms"],
    }
    return {name: value for name, value in seen.items() if value is not None}
