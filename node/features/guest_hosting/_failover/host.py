"""The host's part in a community of several nodes.

A guest may have moved while the host was down or cut off. Their new device has the keys of their
private purchases, so one more step from the old one could fork a trade's chain. A guest's node
therefore asks before it signs, and is cleared once every partner has been tried and:

    a partner has answered                 its greeting has the revocations of moved guests
    or a peer on the internet is synced    revocations reach every peer
    or the guest has visited since         they are evidently still here

The last two keep a host working whose partners are gone.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from passby.node._community import Community
from passby.node.features.community_node._partner_api import PartnersFeature
from passby.node.features.guest_hosting import _capacity
from passby.node.features.guest_hosting._failover.files import CommunityFiles, GuestKeys
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.network.interface import PeerId
from passby.node.network.subnets import ip_in
from passby.protocol._community_messages import KeepReceived, MaySign
from passby.protocol.errors import LocalError

if TYPE_CHECKING:
    from passby.node.api.service import Service

log = logging.getLogger(__name__)


class Host:
    """Serves the requests of guests' nodes."""

    def __init__(self, service: Service) -> None:
        self._node, self._files = service.participant, CommunityFiles(service.home)
        feature = service.feature(PartnersFeature)
        self._partners, self._mail = feature.partners, feature.mail
        community = self._node.part(Community)
        guests = Guests(service.home)
        keys = GuestKeys(guests)
        community.guests, community.removed_guests = keys.roots, keys.removed
        community.free_places = lambda: max(_capacity.guests_max(guests) - len(keys.roots()), 0)
        community.on_changed(self._publish_partners)
        self._publish_partners()
        feature.server.handle(MaySign, "guest", self._may_sign)
        feature.server.handle(KeepReceived, "guest", self._keep_received)

    def _publish_partners(self) -> None:
        partners = self._partners.roster.mutual()
        try:
            self._files.write_partners({peer: node.origin for peer, node in partners.items()})
        except LocalError as error:
            log.warning("could not tell the guests about the community's nodes: %s", error)

    async def _may_sign(self, peer: PeerId, request: MaySign) -> bool:
        node, partners = self._node, self._partners
        if node.peer_identities.of(peer) in node.chains.sealed:
            return False
        if not partners.are_checked():
            partners.wake()
            return False
        if partners.online() or not partners.active():
            return True
        return request.visited_ms >= partners.answered_ms or self._is_on_internet()

    def _is_on_internet(self) -> bool:
        node, partners = self._node, self._partners.active()
        synced = {peer for peer, is_synced in node.replication.synced_peers.items() if is_synced}
        return any(
            peer in synced and peer not in partners and (ip := ip_in(address)) and ip.is_global
            for peer, connection in node.network.peers().items()
            for address in connection.addresses
        )

    async def _keep_received(self, peer: PeerId, request: KeepReceived) -> bool:
        guest = self._node.peer_identities.of(peer)
        if guest is None or guest in self._node.chains.sealed:
            return False  # an acknowledgement would end the delivery to the guest's new device
        return await self._mail.copy_received(guest, request.sealed)
