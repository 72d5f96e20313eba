"""Another day for a hand-over or a loan: asked for by one party, good once all have said the same.

The time that the trade's entries name stands for ever; what is agreed beside them makes the nodes
wait. A lister's node lets go of what is set aside when that time is over, so it asks here first. It
waits, too, for the yes to a day that its own person has named: that may be on its way. A hand-over
counts whenever it comes. Once the goods have moved, another day is one to bring them back.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from passby.node.clock import Clock
from passby.node.messages.messenger import Messenger
from passby.node.trade.proposal_checks import latest_ms
from passby.protocol.direct_messages import MessageKind, MessageText
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.trade import Leg, Trade, TradeState

_WAITING = frozenset(
    {
        TradeState.PROPOSED,
        TradeState.RESERVED,
        TradeState.CONFIRMED,
        TradeState.IN_CUSTODY,
        TradeState.NO_SHOW,
    }
)


class Rescheduler:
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
                _("Say what you mean: `passby say {id} TEXT`", id=trade.id.hex()[:8]),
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
