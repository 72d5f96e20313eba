"""Deletes what a node stores for closed accounts."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Final

import trio

from passby.ledger._retractions import listings_of
from passby.node import _wakeups
from passby.node._community import Community
from passby.node.features.community_node._partner_api import PartnersFeature
from passby.node.features.guest_hosting._closing.tombstones import Tombstones
from passby.node.features.guest_hosting._failover.files import CommunityFiles
from passby.node.home._persistent_maps import LazyMaps
from passby.node.market._retractions import Retractions
from passby.node.participant import Participant
from passby.node.sync._grants import Grants, Reason
from passby.protocol._community_messages import CLOSED_MAX, Fate
from passby.protocol.errors import LocalError, RefusedError

if TYPE_CHECKING:
    from passby.node.api.service import Service

_RETRY_S: Final = 60

log = logging.getLogger(__name__)


class ClosedListings:
    """Treats all listings of closed accounts as retracted, which also deletes their photos.

    This covers an account whose node could not sign, and a retraction that never arrives.
    """

    def __init__(self, node: Participant, tombstones: Tombstones) -> None:
        self.wakeup = _wakeups.Wakeup()
        self._node, self._tombstones = node, tombstones
        self._maps = node.part(LazyMaps)
        self._erased_to = self._maps.map("closed accounts", int, 2 * CLOSED_MAX)
        """The seq up to which each chain's listings are erased, which saves a scan per start."""
        self._closed: set[bytes] = set()
        node.market._is_closed = lambda author: author in self._closed  # noqa: SLF001 - not public
        node.chains.on_heads(self._on_heads)

    def _on_heads(self, authors: Iterable[bytes]) -> None:
        if not self._closed.isdisjoint(authors):
            self.wakeup.set()

    async def run(self) -> None:
        while True:
            try:
                await self._apply()
            except (LocalError, OSError) as error:
                log.warning("could not erase a closed account's listings yet: %s", error)
                await self.wakeup.wait(trio.current_time() + _RETRY_S)
            else:
                await self.wakeup.wait()

    async def _apply(self) -> None:
        node, previous = self._node, self._closed
        self._closed = self._tombstones.closed_devices() - node.web_of_trust.own
        if changed := previous ^ self._closed:
            node.market.refresh_blocked(filter(node.chains.head_seq, changed))
        for device in sorted(self._closed):
            if (seq := node.chains.head_seq(device)) != (self._erased_to.get(device) or 0):
                await self._erase(device)
                self._erased_to.put(device, seq)
                await self._maps.save()

    async def _erase(self, device: bytes) -> None:
        retractions = self._node.part(Retractions)
        listings = await self._node.chains.read(lambda reader: listings_of(reader, device))
        readable = (listing for listing in listings if listing.payload is not None)
        await retractions.erase([lot for lot in readable if not retractions.is_party(lot)])


async def clean_stores(service: Service, fates: Mapping[bytes, Fate]) -> None:
    """Delete erased accounts' mail and backups, and refuse further ones. Raises `LocalError`."""
    erased = frozenset(device for device, fate in fates.items() if fate is Fate.ERASED)
    moved = {device for device, fate in fates.items() if fate is Fate.MOVED}
    service.participant.part(Community).erased = erased
    mail = service.feature(PartnersFeature).mail_store
    await mail._erase(erased)  # noqa: SLF001 - not a public interface
    await service.others_backups._erase(erased | moved)  # noqa: SLF001 - not a public interface
    CommunityFiles(service.home).delete_guests(erased | moved)


async def end_vouches(node: Participant, fates: Mapping[bytes, Fate]) -> bool:
    """Withdraw this node's vouches for closed accounts. Return False if it cannot sign now."""
    for device in list(node.chains.reader.vouched_by(node.chains.author)):
        if fates.get(device) in (Fate.CLOSED, Fate.ERASED):
            # Without a vouch, the chain could be cut before an offline party has fetched it.
            node.part(Grants).give(Reason.PARTNER, [device])
            try:
                await node.web_of_trust.vouch(device, stands=False)
            except RefusedError as error:
                log.warning("could not end the vouch for a closed account yet: %s", error)
                return False
    return True
