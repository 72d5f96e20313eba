"""Wires the parts of a closing into a node."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.feature import NodeFeature

if TYPE_CHECKING:
    from passby.node.api.service import Service

_OPERATOR_PIPE: Final = ".operator"
"""No guest's name starts with a dot."""


class ClosingFeature(NodeFeature):
    """Runs in every node, because a partner stores guests' data even if it hosts none itself."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.guest_hosting._closing import cleanup, host, orders, withdrawal
        from passby.node.features.guest_hosting._closing.tombstones import Tombstones
        from passby.node.features.guest_hosting._failover.files import is_guest_directory
        from passby.node.features.guest_hosting.guest_store import Guests

        self.is_guest = is_guest_directory(node.home)
        self.guests = guests = Guests(node.home.parents[1] if self.is_guest else node.home)
        listings = cleanup.ClosedListings(node.participant, Tombstones(guests))
        part: withdrawal.Withdrawal | host.Closings
        if self.is_guest:
            part, pipe = withdrawal.Withdrawal(node, guests), node.home.name
        else:
            part, pipe = host.Closings(node, guests, listings), _OPERATOR_PIPE
            node.tasks["closed accounts of partners"] = part.partners.run
        node.tasks["closing accounts"] = part.run
        node.tasks["listings of closed accounts"] = listings.run
        self._wakeups, self._pipe = (
            (part.wakeup, listings.wakeup),
            orders.pipe_folder(guests) / pipe,
        )
        if node.config().guests != "off" or guests.path.exists():
            node.tasks["closing orders"] = self._watch

    async def _watch(self) -> None:
        from passby.node._wakeups.pipes import watch_pipe

        await watch_pipe(self._pipe, self._wake)

    def _wake(self) -> None:
        for wakeup in self._wakeups:
            wakeup.set()
