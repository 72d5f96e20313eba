"""The waiting list: proposals that are accepted by themselves once the goods are free again.

A lister accepts one taker and has others wait. If the first does not answer in time, cancels or
does not come, the node sets the goods aside for the next. How long a taker waits, its proposal
says.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from pathlib import Path
from typing import Final

from passby.node.clock import Clock
from passby.node.home.files import PrivateFile
from passby.node.storage.chains import Chains
from passby.node.storage.held_trades import fold_of, offer_of
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.payloads import Offer
from passby.protocol.trade import Trade, TradeState

BACKUPS_MAX: Final = 256
"""Proposals on a lister's waiting list: more than a street that wants the same eggs."""

log = logging.getLogger(__name__)


class WaitingList:
    """Those who wait for own lots; the first that can be served comes first.

    Args:
        path: the private file that keeps them; None keeps them in memory.
        refusal: tells why a yes to a proposal would be refused now; None where it would not.
        newest: returns the entry that stands today in the place of an offer.
    """

    def __init__(
        self,
        path: Path | None,
        chains: Chains,
        clock: Clock,
        refusal: Callable[[Trade], RefusedError | None],
        newest: Callable[[bytes], bytes],
    ) -> None:
        self._file = PrivateFile[tuple[bytes, ...]](path, tuple[bytes, ...], ())
        self._chains = chains
        self._clock = clock
        self._refusal = refusal
        self._newest = newest

    def add(self, trade: Trade) -> None:
        """Have a proposal for own lots wait.

        Raises:
            RefusedError: it is answered or over, not this device's to answer, or too many wait.
        """
        me = self._chains.author
        if trade.state is not TradeState.PROPOSED or not any(
            leg.lister == me for leg in trade.legs
        ):
            raise RefusedError(
                "This does not wait for your answer.", "`passby trade list` shows what does."
            )
        queued = self._file.read()
        if trade.id in queued:
            return
        if len(queued) >= BACKUPS_MAX:
            raise RefusedError("Too many wait already.", "Decline some with `passby cancel`.")
        self._file.write((*queued, trade.id))

    def has(self, trade_id: bytes) -> bool:
        return trade_id in self._file.read()

    def accepts(self, trade: Trade) -> bool:
        """Tell whether a trade's turn has come: enough is free, and nobody before it wants it."""
        if not self.has(trade.id) or not self._fits(trade):
            return False
        lots = {leg.lot for leg in trade.legs}
        for earlier in self._file.read():
            if earlier == trade.id:
                return True
            try:
                other = fold_of(self._chains, earlier, self._clock())
            except RefusedError:
                continue
            if lots & {leg.lot for leg in other.legs} and self._fits(other):
                return False
        return False

    def _fits(self, trade: Trade) -> bool:
        now_ms = self._clock()
        if trade.state is not TradeState.PROPOSED:
            return False
        is_late = any(leg.handover_until_ms <= now_ms for leg in trade.legs)
        # Whoever cannot have the lot anyway does not keep others waiting.
        return not is_late and self._refusal(trade) is None and not self._is_other(trade)

    def _is_other(self, trade: Trade) -> bool:
        """Tell whether an own offer is for something else by now: its lister decides that anew."""
        read = self._chains.reader.record
        for leg in trade.legs:
            if leg.lister == self._chains.author:
                asked, now = read(leg.lot), read(self._newest(leg.lot))
                if asked and now and _terms(offer_of(asked)) != _terms(offer_of(now)):
                    return True
        return False

    def see_trade(self, trade: Trade) -> None:
        """Remove a trade that is answered or over from the waiting list."""
        queued = self._file.read()
        if trade.state is TradeState.PROPOSED or trade.id not in queued:
            return
        try:
            self._file.write(tuple(found for found in queued if found != trade.id))
        except LocalError as error:
            log.warning("the waiting list cannot be saved: %s", error)


def _terms(offer: Offer) -> tuple[object, ...]:
    return offer.name, offer.unit, offer.price, offer.cell, offer.lent_s
