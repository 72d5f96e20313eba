"""What was seen, from what the API answers: who shows a lot or a trade keeps this for the yes.

Programs, pages and the terminal send it back as `seen`. `node.trade.seen` says what each field
means, and compares.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from passby.node.parsing.json_value import Json

_OF_A_LOT: Final = ("name", "text", "unit", "window", "lent_s", "cell", "carry_to")


def seen_in_lot(lot: Json, amount: int, at_ms: int) -> list[Json]:
    """Return what was seen of so much of an offer.

    Args:
        lot: as the API answers it.
        amount: how much of it was shown.
        at_ms: the time whose price was shown, Unix milliseconds.
    """
    # The command line starts without msgspec.
    from passby.protocol.limits import AMOUNT_MAX
    from passby.protocol.price import price_from

    price = lot["price"]
    seen = {
        "lot": lot["id"],
        "amount": amount,
        "total_minor": min(price_from(price).total_minor(amount, at_ms), AMOUNT_MAX),
        "currency": price["currency"],
    }
    return [{**{name: lot[name] for name in _OF_A_LOT}, **seen}]


def seen_in_trade(trade: Json, step: str = "accept") -> list[Json]:
    """Return what was seen of a trade by who is about to take a step in it.

    Args:
        trade: as the API answers it.
        step: its name, as in the path of the API.
    """
    if step == "later":
        me = {leg["lister"] for leg in trade["legs"] if leg["own"]} or {trade["taker"]}
        asked = [one["until_ms"] for one in trade["asked_later"] if one["party"] not in me]
        return [{"until_ms": asked[-1] if asked else None}]
    # Once one has said yes, the nodes agree by themselves, within a second.
    state = {"state": "CONFIRMED" if trade["state"] == "RESERVED" else trade["state"]}
    if step == "cancel":
        return [state for _ in trade["legs"]]
    return [_seen_in_leg(leg) | (state if step == "accept" else {}) for leg in trade["legs"]]


def _seen_in_leg(leg: Json) -> Json:
    came: list[Any] = [leg["received_amount"], leg["handed_amount"], leg["amount"]]
    seen = {
        "lot": leg["first"],
        "name": leg["name"],
        "amount": next(amount for amount in came if amount is not None),
        "unit": leg["unit"],
        "total_minor": leg["total_minor"],
        "currency": leg["currency"],
        "until_ms": leg["handover_until_ms"],
    }
    return {name: value for name, value in seen.items() if value is not None}
