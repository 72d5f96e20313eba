"""What the parties of a trade arrange: another day, where to come, and how to pay.

The time that the trade's entries name stands for ever; what is agreed beside them makes the nodes
wait. A lister's node lets go of what is set aside when that time is over, so it asks here first. It
waits, too, for the yes to a day that its own person has named: that may be on its way. A hand-over
counts whenever it comes. Once the goods have moved, another day is one to bring them back.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator

from passby.node.clock import Clock
from passby.node.messages.messenger import Messenger
from passby.node.storage.chains import Chains
from passby.node.storage.held_trades import owed_minor
from passby.node.trade.acceptance import latest_ms
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.language import say
from passby.protocol.talk import MessageBody, MessageKind, MessageText, Payment
from passby.protocol.trade import TAKER, Leg, Trade, TradeState

_WAITING = frozenset(
    {
        TradeState.PROPOSED,
        TradeState.RESERVED,
        TradeState.CONFIRMED,
        TradeState.IN_CUSTODY,
        TradeState.NO_SHOW,
    }
)


class AnotherDay:
    """Which hand-overs and loans were put off, and until when.

    Args:
        me: this device.
        talk: carries what the parties say.
        lent_until_ms: until when a leg's goods are lent, by its entries; None where none are out.
    """

    def __init__(
        self,
        me: bytes,
        talk: Messenger,
        clock: Clock,
        lent_until_ms: Callable[[Leg], int | None] = lambda _leg: None,
    ) -> None:
        self._me = me
        self._talk = talk
        self._clock = clock
        self._lent_until_ms = lent_until_ms

    def ask(self, trade: Trade, until_ms: int, text: str) -> None:
        """Ask for another day, or say yes to the one that is asked for.

        Args:
            trade: one that waits for its hand-over, or for what was lent.
            until_ms: when the new time is over, Unix milliseconds.
            text: what the others read.

        Raises:
            RefusedError: nothing waits to be handed over or brought back, or nobody can be told.
            UsageError: a time that is over, or more than a year ahead.
        """
        if not self.is_to_come(trade) or self._me not in trade.parties():
            raise RefusedError(
                "Nothing of this trade waits to be handed over.",
                say("Say what you mean: `passby say {id} TEXT`", id=trade.id.hex()[:8]),
            )
        now_ms = self._clock()
        if not now_ms < until_ms <= latest_ms(now_ms):
            raise UsageError("The new time is to be within a year from now.", "Give another one.")
        for party in sorted(trade.parties() - {self._me}):
            self._talk.say(party, MessageKind.SAY, trade.id, MessageText(text, until_ms))

    def is_to_come(self, trade: Trade) -> bool:
        """Tell whether something waits to be handed over or brought back: that can be put off."""
        released = any(leg.releases for leg in trade.legs)
        return self.is_lent_out(trade) or (trade.state in _WAITING and not released)

    def is_lent_out(self, trade: Trade) -> bool:
        return any(self._lent_until_ms(leg) is not None for leg in trade.legs)

    def back_by_ms(self, trade: Trade, leg: Leg) -> int | None:
        """Return until when goods out on loan are to be back; None if none are.

        A later day on which all have agreed since counts.
        """
        lent_until_ms = self._lent_until_ms(leg)
        if lent_until_ms is None:
            return None
        return max(lent_until_ms, self.agreed_until_ms(trade) or 0)

    def asked(self, trade: Trade) -> dict[bytes, int]:
        """Return the newest time that each party has asked for, by its key; the last said last."""
        found: dict[bytes, int] = {}
        for party, until_ms in self._said(trade):
            found.pop(party, None)
            found[party] = until_ms
        return found

    def open_ask(self, trade: Trade) -> tuple[bytes, int] | None:
        """Return who has asked last for another day, and for which, if not all have agreed yet."""
        newest = next(reversed(self.asked(trade).items()), None)
        if newest is None or not self.is_to_come(trade) or newest[1] <= self._clock():
            return None
        return None if newest[1] == self.agreed_until_ms(trade) else newest

    def agreed_until_ms(self, trade: Trade) -> int | None:
        """Return until when all parties have put the hand-over off; None where they have not.

        What they have agreed on stands until all have said another time.
        """
        agreed_ms, last = None, dict.fromkeys(trade.parties())
        for party, until_ms in self._said(trade):
            last[party] = until_ms
            if len(set(last.values())) == 1:
                agreed_ms = until_ms
        return agreed_ms

    def held_until_ms(self, trade: Trade) -> int | None:
        """Return until when this device holds what it has set aside; None for no later day."""
        times = (self.agreed_until_ms(trade), self.asked(trade).get(self._me))
        return max((at_ms for at_ms in times if at_ms is not None), default=None)

    def _said(self, trade: Trade) -> Iterator[tuple[bytes, int]]:
        parties = trade.parties()
        moved = [leg.handover.at_ms for leg in trade.legs if leg.handover]
        # What was said of a hand-over says nothing of the loan that began with it.
        since_ms = max(moved) if len(moved) == len(trade.legs) else 0
        for held in self._talk.about(trade.id):
            message, body = held.message, held.message.body
            if message.at_ms < since_ms or message.author not in parties:
                continue
            if isinstance(body, MessageText) and body.until_ms is not None:
                yield message.author, body.until_ms


# Where to come and how to pay: sent to the other side once a trade is agreed, and not before.
#
# An offer shows only a cell. When a trade is CONFIRMED, whoever comes to fetch the goods is sent
# the exact place, sealed; with the own commit the taker is sent how to pay. If the trade ends
# before the place was delivered, the message is taken back.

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
