"""Reschedule a handover or the return of a loan by agreement between all parties.

One party suggests a new deadline in a message, and it takes effect once all parties have sent the
same time. The deadline in the trade's ledger entries never changes. The agreement only makes the
nodes wait: a seller's node checks here before it releases reserved stock after the original
deadline. It also waits for a deadline that its own user has suggested, because the other party's
agreement may still be on its way.

A handover entry is valid however late it is written. Once the goods have been handed over, a new
deadline applies to their return.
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

_RESCHEDULABLE = frozenset(
    {
        TradeState.PROPOSED,
        TradeState.RESERVED,
        TradeState.CONFIRMED,
        TradeState.IN_CUSTODY,
        TradeState.NO_SHOW,
    }
)


class Rescheduler:
    """Sends requests to reschedule, and derives the agreed deadlines from a trade's messages.

    Args:
        me: this device's key.
        talk: sends and stores the parties' messages.
        lent_until_ms: returns a leg's loan due time according to the ledger, or None if its goods
            are not on loan.
    """

    def __init__(
        self,
        me: bytes,
        talk: Messenger,
        clock: Clock,
        lent_until_ms: Callable[[Leg], int | None] = lambda _leg: None,
    ) -> None:
        self._me = me
        self._messenger = talk
        self._clock = clock
        self._lent_until_ms = lent_until_ms

    def ask(self, trade: Trade, until_ms: int, text: str) -> None:
        """Suggest a new deadline to the other parties, or agree to one by sending the same time.

        Args:
            trade: a trade that awaits a handover or the return of a loan.
            until_ms: the new deadline in Unix milliseconds.
            text: the message that the other parties see.

        Raises:
            RefusedError: no handover or return is pending, this device is not a party, or a message
                cannot be sent.
            UsageError: the time is in the past or more than a year ahead.
        """
        if not self.is_to_come(trade) or self._me not in trade.parties():
            raise RefusedError(
                "This trade has no upcoming pickup.",
                _(
                    "To send a message instead: `passby message send {id} TEXT`",
                    id=trade.id.hex()[:8],
                ),
            )
        now_ms = self._clock()
        if not now_ms < until_ms <= latest_ms(now_ms):
            raise UsageError(
                "The new time must be within the next year.", "Choose a different time."
            )
        for party in sorted(trade.parties() - {self._me}):
            self._messenger.send(party, MessageKind.SAY, trade.id, MessageText(text, until_ms))

    def is_to_come(self, trade: Trade) -> bool:
        """Return whether a trade has a pending handover or loan return that can be rescheduled."""
        released = any(leg.releases for leg in trade.legs)
        return self.is_lent_out(trade) or (trade.state in _RESCHEDULABLE and not released)

    def is_lent_out(self, trade: Trade) -> bool:
        return any(self._lent_until_ms(leg) is not None for leg in trade.legs)

    def back_by_ms(self, trade: Trade, leg: Leg) -> int | None:
        """Return when one offer's goods (`leg`) are due back (Unix ms), or None if not lent.

        A later deadline that all parties have agreed on overrides the one in the ledger.
        """
        lent_until_ms = self._lent_until_ms(leg)
        if lent_until_ms is None:
            return None
        return max(lent_until_ms, self.agreed_until_ms(trade) or 0)

    def asked(self, trade: Trade) -> dict[bytes, int]:
        """Return each party's latest suggested deadline by device key, most recent party last."""
        deadlines: dict[bytes, int] = {}
        for party, until_ms in self._suggested_deadlines(trade):
            deadlines.pop(party, None)
            deadlines[party] = until_ms
        return deadlines

    def open_ask(self, trade: Trade) -> tuple[bytes, int] | None:
        """Return the author and time of the latest suggested deadline that awaits agreement.

        Returns None if there is none, if it is already agreed or past, or if nothing is pending.
        """
        newest = next(reversed(self.asked(trade).items()), None)
        if newest is None or not self.is_to_come(trade) or newest[1] <= self._clock():
            return None
        return None if newest[1] == self.agreed_until_ms(trade) else newest

    def agreed_until_ms(self, trade: Trade) -> int | None:
        """Return the deadline that all parties most recently agreed on (Unix ms), or None.

        An agreed deadline stays in force until all parties agree on another.
        """
        agreed_ms, latest_by_party = None, dict.fromkeys(trade.parties())
        for party, until_ms in self._suggested_deadlines(trade):
            latest_by_party[party] = until_ms
            if len(set(latest_by_party.values())) == 1:
                agreed_ms = until_ms
        return agreed_ms

    def held_until_ms(self, trade: Trade) -> int | None:
        """Return until when this device should keep its stock reserved, or None if unchanged.

        This is the later of the agreed deadline and the deadline that the user has suggested.
        """
        times = (self.agreed_until_ms(trade), self.asked(trade).get(self._me))
        return max((at_ms for at_ms in times if at_ms is not None), default=None)

    def _suggested_deadlines(self, trade: Trade) -> Iterator[tuple[bytes, int]]:
        parties = trade.parties()
        handover_times = [leg.handover.at_ms for leg in trade.legs if leg.handover]
        # Deadlines that were suggested for the handover do not apply to the loan that it started.
        since_ms = max(handover_times) if len(handover_times) == len(trade.legs) else 0
        for stored in self._messenger.about(trade.id):
            message, body = stored.message, stored.message.body
            if message.at_ms < since_ms or message.author not in parties:
                continue
            if isinstance(body, MessageText) and body.until_ms is not None:
                yield message.author, body.until_ms
