"""Where to come and how to pay: sent to the other side once a trade is agreed, and not before.

An offer shows only a cell. When a trade is CONFIRMED, whoever comes to fetch the goods is sent the
exact place, sealed; with the own commit the taker is sent how to pay. If the trade ends before the
place was delivered, the message is taken back.
"""

from __future__ import annotations

import logging

from passby.node.messages.messenger import Messenger
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import owed_minor
from passby.protocol.direct_messages import MessageBody, MessageKind, MessageText, Payment
from passby.protocol.errors import LocalError
from passby.protocol.trade import TAKER, Trade, TradeState

_AGREED = frozenset({TradeState.CONFIRMED, TradeState.IN_CUSTODY})
log = logging.getLogger(__name__)


class ContactDetails:
    """Sends the own place and account to the parties that need them.

    Args:
        chains: who this device is, and what a trade costs.
        place: the exact place; None sends none.
        payment: how to pay; None sends nothing.
    """

    def __init__(
        self, talk: Messenger, chains: Chains, place: str | None, payment: Payment | None
    ) -> None:
        self._talk = talk
        self._chains = chains
        self.pay_to(payment)
        self.come_to(place)

    def pay_to(self, payment: Payment | None) -> None:
        """Send another way to pay from now on; None sends none."""
        self._payment = payment

    def come_to(self, place: str | None) -> None:
        """Send another place from now on; None sends none."""
        self._place = MessageText(place) if place else None

    def see_trade(self, trade: Trade) -> None:
        """Send what a trade needs in its present state, once."""
        me = self._chains.author
        if trade.state not in _AGREED:
            self._talk.take_back(MessageKind.PLACE, trade.id)
            if trade.state is not TradeState.DELIVERED:  # only then is money still to come
                return
        elif self._place is not None:
            for party in _visitors(trade, me):
                self._send(trade, party, MessageKind.PLACE, self._place)
        if self._payment is not None and trade.taker != me:
            own = [leg for leg in trade.legs if leg.lister == me and leg.commit]
            if any(owed_minor(self._chains, trade, leg) for leg in own):
                self._send(trade, trade.taker, MessageKind.PAYMENT, self._payment)

    def _send(self, trade: Trade, party: bytes, kind: MessageKind, body: MessageBody) -> None:
        sent = (m for m in self._talk.said(kind) if m.about == trade.id and m.to == party)
        if any(message.body == body for message in sent):
            return
        try:
            self._talk.say(party, kind, trade.id, body)
        except LocalError as error:
            what = "where to come" if kind is MessageKind.PLACE else "how to pay"
            log.warning("trade %s: cannot tell %s: %s", trade.id.hex()[:12], what, error)


def _visitors(trade: Trade, me: bytes) -> set[bytes]:
    """Return who comes to this party's place: to fetch goods, or to bring some."""
    found: set[bytes] = set()
    for leg in trade.legs:
        receiver = trade.party(leg.to)
        carried = any(True for _ in trade.bringing_to(leg))
        if leg.lister == me and receiver is not None and not carried:
            found.add(receiver)
        if receiver == me and leg.to == TAKER and carried and leg.lister is not None:
            found.add(leg.lister)
    return found - {me}
