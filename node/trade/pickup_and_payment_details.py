"""Send the pickup address and payment details to the other party once a trade is agreed.

An offer reveals only an H3 cell. When a single seller accepts, or any other trade becomes
CONFIRMED, the exact address is sent in an encrypted message to each party who needs to come there.
The buyer is sent the payment details once this device has committed. If the trade ends before the
address was delivered, that message is withdrawn.
"""

from __future__ import annotations

import logging

from passby.node.messages.messenger import Messenger
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import owed_minor
from passby.protocol import _single_seller
from passby.protocol.direct_messages import MessageBody, MessageKind, MessageText, Payment
from passby.protocol.errors import LocalError
from passby.protocol.trade import TAKER, Trade, TradeState

_AWAITING_HANDOVER = frozenset({TradeState.CONFIRMED, TradeState.IN_CUSTODY})
log = logging.getLogger(__name__)


class ContactDetails:
    """Sends the user's address and payment details to the trade partners who need them.

    Args:
        chains: provides this device's key and the prices of a trade.
        place: the exact address, or None to send no address.
        payment: the payment details, or None to send none.
    """

    def __init__(
        self, talk: Messenger, chains: Chains, place: str | None, payment: Payment | None
    ) -> None:
        self._messenger = talk
        self._chains = chains
        self.pay_to(payment)
        self.come_to(place)

    def pay_to(self, payment: Payment | None) -> None:
        """Set the payment details that are sent from now on. None disables sending them."""
        self._payment = payment

    def come_to(self, place: str | None) -> None:
        """Set the pickup address that is sent from now on. None disables sending it."""
        self._place = MessageText(place) if place else None

    def see_trade(self, trade: Trade) -> None:
        """Send the address and payment details that the trade now needs, if not already sent.

        Withdraws an undelivered address once the trade no longer awaits a handover.
        """
        me = self._chains.author
        if trade.state is TradeState.NO_SHOW and not any(leg.releases for leg in trade.legs):
            return  # the pickup may have been postponed
        if trade.state not in _AWAITING_HANDOVER and not _single_seller.is_accepted(trade):
            self._messenger.take_back(MessageKind.PLACE, trade.id)
            if trade.state is not TradeState.DELIVERED:  # payment may still be outstanding
                return
        elif self._place is not None:
            for party in _visitors(trade, me):
                self._send(trade, party, MessageKind.PLACE, self._place)
        if self._payment is not None and trade.taker != me:
            committed_legs = [leg for leg in trade.legs if leg.lister == me and leg.commit]
            if any(owed_minor(self._chains, trade, leg) for leg in committed_legs):
                self._send(trade, trade.taker, MessageKind.PAYMENT, self._payment)

    def _send(self, trade: Trade, party: bytes, kind: MessageKind, body: MessageBody) -> None:
        sent = (
            message
            for message in self._messenger.said(kind)
            if message.about == trade.id and message.to == party
        )
        if any(message.body == body for message in sent):
            return
        try:
            self._messenger.send(party, kind, trade.id, body)
        except LocalError as error:
            description = "where to come" if kind is MessageKind.PLACE else "how to pay"
            log.warning("trade %s: cannot tell %s: %s", trade.id.hex()[:12], description, error)


def _visitors(trade: Trade, me: bytes) -> set[bytes]:
    """Return the keys of the parties who need our address to collect or deliver goods."""
    visitors: set[bytes] = set()
    for leg in trade.legs:
        receiver = trade.party(leg.to)
        is_carriage = any(True for _ in trade.bringing_to(leg))
        if leg.lister == me and receiver is not None and not is_carriage:
            visitors.add(receiver)
        if receiver == me and leg.to == TAKER and is_carriage and leg.lister is not None:
            visitors.add(leg.lister)
    return visitors - {me}
