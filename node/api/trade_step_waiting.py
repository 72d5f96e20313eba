"""Waits for the steps of a trade that the nodes take without user input.

Once both users have agreed to a trade, the buyer's node confirms and the sellers' nodes commit
automatically. The response to an acceptance waits for these steps, so that the next command finds
the trade confirmed.
"""

from __future__ import annotations

from typing import Final

import trio

from passby.node.participant import Participant
from passby.protocol.entry_types import EntryType
from passby.protocol.trade import Trade
from passby.protocol.trade_next_steps import turns

NODES_AGREE_S: Final = 3
"""Seconds to wait for the automatic `confirm` and `commit` entries after a trade is accepted.

This allows for one round trip in which both entries are written to disk.
"""

_AUTOMATIC_TYPES: Final = (EntryType.CONFIRM, EntryType.COMMIT)


class ConfirmationWaiter:
    """Waits for the `confirm` and `commit` entries that nodes write automatically in a trade."""

    def __init__(self, participant: Participant) -> None:
        self._node = participant
        self._trade_changed = trio.Event()
        """Set, and then replaced by a new event, whenever any trade changes."""
        participant.trading.trade_service.on_trade(self._on_trade_changed)

    async def agreed(self, trade: Trade) -> Trade:
        """Wait for connected nodes to confirm and commit `trade`, and return the updated trade.

        Gives up `NODES_AGREE_S` after the latest `reserve` or `confirm` entry. A node that is
        offline, or is waiting for witnesses, writes its entry later.
        """
        agreements = [*trade.confirms, *(leg.reserve for leg in trade.legs if leg.reserve)]
        waited_s = (
            self._node.clock() - max((entry.at_ms for entry in agreements), default=0)
        ) / 1000
        with trio.move_on_after(min(max(NODES_AGREE_S - waited_s, 0), NODES_AGREE_S)):
            while self._has_pending_automatic_step(trade):
                await self._trade_changed.wait()
                trade = self._node.trading.trade_service.trade(trade.id)
        return trade

    def _has_pending_automatic_step(self, trade: Trade) -> bool:
        node = self._node
        connected_authors = {
            node.peer_identities.of(peer) for peer in node.network.connected_since()
        }
        return any(
            step.automatic
            and step.type in _AUTOMATIC_TYPES
            # None is a newly connected peer that has not proved its identity yet.
            and (
                step.party == node.trading.trade_service.me
                or not connected_authors.isdisjoint({step.party, None})
            )
            for step in turns(trade, node.clock())
        )

    def _on_trade_changed(self, _trade: Trade) -> None:
        self._trade_changed.set()
        self._trade_changed = trio.Event()
