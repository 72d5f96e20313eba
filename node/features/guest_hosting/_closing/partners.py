"""Exchanges the list of closed accounts with the community's other nodes.

The list is sent again on every connection. That reaches a partner that was offline, has been
upgraded, or has lost data.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING

import trio

from passby.node import _wakeups
from passby.node._community import Community
from passby.node.features.community_node._partner_api import PartnersFeature
from passby.node.features.community_node._rpc import call
from passby.node.network.interface import PeerId
from passby.node.sync._grants import Grants, Reason
from passby.protocol._community_messages import CLOSED_MAX, Closed, Fate
from passby.protocol.errors import RemoteError

if TYPE_CHECKING:
    from passby.node.api.service import Service


class PartnerLists:
    """Sends `Community.closed`, and calls `on_received` when a partner has sent its list."""

    def __init__(self, service: Service, on_received: Callable[[], None]) -> None:
        self._node, self._on_received = service.participant, on_received
        self._community = self._node.part(Community)
        feature = service.feature(PartnersFeature)
        self._partners = feature.partners
        self._received: dict[PeerId, Closed] = {}
        self._sent: dict[PeerId, tuple[float | None, Closed]] = {}
        self._wakeup = _wakeups.Wakeup()
        self._partners.on_contact(self._wakeup.set)
        feature.server.handle(Closed, "partner", self._receive)

    def announce(self) -> None:
        """Greet the partners now, which sends them the remaining guests and then the list."""
        self._partners.wake()

    def reported(self) -> dict[bytes, Fate]:
        """Return the accounts that partners have closed, except this node's own users."""
        node, community = self._node, self._community
        self._received = {
            peer: closed for peer, closed in self._received.items() if community.is_partner(peer)
        }
        users = {*community.guests(), *node.part(Grants).holders(Reason.MEMBER)}
        protected = users.difference(node.chains.sealed) | node.web_of_trust.own
        fates: dict[bytes, Fate] = {}
        for closed in self._received.values():
            for device, fate in closed.accounts:
                if device not in protected:
                    fates[device] = max(fate, fates.get(device, fate))
        return fates

    def erased_guests(self) -> set[bytes]:
        """Return this node's unrevoked guests whom a partner lists as erased."""
        accounts = (account for closed in self._received.values() for account in closed.accounts)
        erased = {device for device, fate in accounts if fate is Fate.ERASED}
        return erased.intersection(self._community.guests()).difference(self._node.chains.sealed)

    async def _receive(self, peer: PeerId, closed: Closed) -> bool:
        self._received[peer] = closed
        self._on_received()
        return True

    async def run(self) -> None:
        while True:
            await self._wakeup.wait()
            closed = Closed(tuple(self._community.closed.items())[:CLOSED_MAX])
            async with trio.open_nursery() as nursery:
                for peer in self._partners.online():
                    nursery.start_soon(self._send, peer, closed)

    async def _send(self, peer: PeerId, closed: Closed) -> None:
        network = self._node.network
        sent = network.connected_since().get(peer), closed
        if self._sent.get(peer) != sent and (closed.accounts or peer in self._sent):
            with suppress(RemoteError):  # the next greeting tries again
                await call(network, peer, closed, bool)  # an earlier release refuses
                self._sent[peer] = sent
