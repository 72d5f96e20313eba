"""The addresses that a trade's page shows."""

from __future__ import annotations

from typing import NamedTuple

from passby.node.api.trade_types import TradeJson
from passby.node.web.trade_view import TradeView, holder_at, is_carried, parties_of
from passby.protocol.i18n import gettext as _


class Address(NamedTuple):
    """An address as its owner typed it, with a caption such as "Pickup address"."""

    caption: str
    text: str


def addresses_of(trade: TradeJson, view: TradeView) -> list[Address]:
    """Return each party's newest address, if someone still has to go there.

    `trade` must include its messages, as the result of `agreed_trade` does.
    """
    places = [message for message in trade["talk"] if message["kind"] == "place"]
    if not view.awaits_pickup:
        received = [message["text"] for message in places if message["state"] == "in"]
        is_returning = any(turn.kind == "return" for turn in (view.turn, view.beside) if turn)
        has_to_return = is_returning or (view.is_out and not view.is_giver)
        return [Address(_("Return address"), received[-1])] if has_to_return and received else []
    has_carrier = is_carried(trade)
    passed = [party.author for party in parties_of(trade)][: holder_at(trade)]
    addresses = {}
    for message in places:
        if has_carrier and message["author"] in passed:
            continue  # the goods have already left this address
        name = message["other_name"] or _("a neighbour")
        if message["state"] != "in":
            caption = _("Your address")
        elif not has_carrier:
            caption = _("Pickup address")
        elif message["other"] == trade["taker"]:
            caption = _("Deliver to {who}", who=name)
        else:
            caption = _("Pick up from {who}", who=name)
        addresses[message["author"]] = Address(caption, message["text"])
    return list(addresses.values())
