"""The waiting list: proposals that the node accepts automatically once stock is available again.

A seller accepts one buyer and queues the others. If that buyer does not confirm in time, cancels
or fails to show up, the node reserves the goods for the next buyer. Each proposal's response
deadline limits how long it stays in the queue.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from pathlib import Path
from typing import Final

from passby.node.clock import Clock
from passby.node.home.atomic_files import PrivateFile
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import fold_of, offer_of
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.payloads import Offer
from passby.protocol.trade import Trade, TradeState

log = logging.getLogger(__name__)


BACKUPS_MAX: Final = 256
"""Maximum number of proposals on the waiting list, more than a neighbourhood is likely to make."""


class WaitingList:
    """Persistent queue of proposals for the user's offers, to accept when stock becomes free.

    The earliest proposal that can be served is accepted first.

    Args:
        path: the private file that stores the queue, or None to keep it in memory.
        refusal: returns the error that accepting a proposal would raise now, or None.
        newest: maps an offer's id to the id of its latest version.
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
        """Append a proposal for the user's offers to the queue, unless it is already queued.

        Raises:
            RefusedError: the proposal is no longer pending or is not addressed to this device, or
                the queue is full.
        """
        me = self._chains.author
        if trade.state is not TradeState.PROPOSED or not any(
            leg.lister == me for leg in trade.legs
        ):
            raise RefusedError(
                "This request isn't waiting for your reply.",
                "Run `passby trade list` to see the open requests.",
            )
        queued = self._file.read()
        if trade.id in queued:
            return
        if len(queued) >= BACKUPS_MAX:
            raise RefusedError(
                "The waiting list is full.", "Decline some requests with `passby trade cancel`."
            )
        self._file.write((*queued, trade.id))

    def has(self, trade_id: bytes) -> bool:
        return trade_id in self._file.read()

    def accepts(self, trade: Trade) -> bool:
        """Return whether a queued proposal should be accepted now.

        The proposal must be acceptable, and no earlier acceptable proposal in the queue may want
        the same offer.
        """
        if not self.has(trade.id) or not self._is_acceptable(trade):
            return False
        lots = {leg.lot for leg in trade.legs}
        for queued_id in self._file.read():
            if queued_id == trade.id:
                return True
            try:
                earlier_trade = fold_of(self._chains, queued_id, self._clock())
            except RefusedError:
                continue
            if lots & {leg.lot for leg in earlier_trade.legs} and self._is_acceptable(
                earlier_trade
            ):
                return False
        return False

    def _is_acceptable(self, trade: Trade) -> bool:
        now_ms = self._clock()
        if trade.state is not TradeState.PROPOSED:
            return False
        is_late = any(leg.handover_until_ms <= now_ms for leg in trade.legs)
        # A proposal that cannot be accepted anyway must not block later ones.
        return not is_late and self._refusal(trade) is None and not self._has_offer_changed(trade)

    def _has_offer_changed(self, trade: Trade) -> bool:
        """Return whether the terms of one of our offers have changed since the proposal.

        The seller must then decide again.
        """
        get_record = self._chains.reader.record
        for leg in trade.legs:
            if leg.lister == self._chains.author:
                proposed, latest = get_record(leg.lot), get_record(self._newest(leg.lot))
                if proposed and latest and _terms(offer_of(proposed)) != _terms(offer_of(latest)):
                    return True
        return False

    def see_trade(self, trade: Trade) -> None:
        """Remove a trade from the queue once it is no longer a pending proposal."""
        queued = self._file.read()
        if trade.state is TradeState.PROPOSED or trade.id not in queued:
            return
        try:
            self._file.write(tuple(trade_id for trade_id in queued if trade_id != trade.id))
        except LocalError as error:
            log.warning("the waiting list cannot be saved: %s", error)


def _terms(offer: Offer) -> tuple[object, ...]:
    return offer.name, offer.unit, offer.price, offer.cell, offer.lent_s
