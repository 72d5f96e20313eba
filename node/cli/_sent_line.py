"""Confirms a message that a command has sent in a trade."""

from __future__ import annotations

from typing import TYPE_CHECKING

from passby.node.messages._delivery_wording import advice
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.trade_types import TradeJson


def describe(trade: TradeJson, who: str, text: str) -> str:
    """Return the confirmation, with the state of the user's newest message unless it arrived."""
    states = [message["state"] for message in trade.get("talk", []) if message["state"] != "in"]
    if not states or states[-1] == "sent":
        return _("Sent to {who}: {text}", who=who, text=text)
    return _("To {name}: {text}", name=who, text=text) + "\n" + advice(states[-1], who)
