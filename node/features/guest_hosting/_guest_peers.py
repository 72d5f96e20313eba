"""Tells the operator's network which peers are its guests, who take no neighbour's place."""

from __future__ import annotations

import math
from contextlib import suppress
from typing import Final

import trio

from passby.node import _wakeups
from passby.node.api.service import Service
from passby.node.feature import NodeFeature
from passby.node.features.guest_hosting._failover.files import folder_version, watch_guests
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.network.interface import Network
from passby.protocol.discovery_messages import peer_id_of
from passby.protocol.errors import LocalError
from passby.protocol.keys import SigningKey

_RESCAN_S: Final = 30
"""Seconds between scans while a guest's key is unreadable. A repair does not change the folder."""


class GuestPeersFeature(NodeFeature):
    def __init__(self, node: Service) -> None:
        if node.config().guests != "off":
            tracker = GuestPeers(Guests(node.home), node.participant.network)
            node.tasks["guests' peer ids"] = tracker.run


class GuestPeers:
    def __init__(self, guests: Guests, network: Network) -> None:
        self._guests, self._capacity = guests, network.gate.capacity
        self._wakeup = _wakeups.Wakeup()
        # A guest whose directory was moved in by hand is noticed when their node connects.
        _wakeups.network_changes(network).on_peers(self._wakeup.set)

    async def run(self) -> None:
        """Update the gate whenever a guest is added, removed or repaired, until cancelled."""
        guests, seen, rescan_s = self._guests, None, math.inf
        async with trio.open_nursery() as nursery:
            nursery.start_soon(watch_guests, guests, "node", self._wakeup.set)
            while True:
                await self._wakeup.wait(rescan_s)
                if (version := folder_version(guests)) != seen or trio.current_time() >= rescan_s:
                    names = guests.names()
                    peers = await trio.to_thread.run_sync(_peer_ids, guests, names)
                    self._capacity.update(guests=peers)
                    seen, is_complete = version, len(peers) >= len(names)
                    rescan_s = math.inf if is_complete else trio.current_time() + _RESCAN_S


def _peer_ids(guests: Guests, names: list[str]) -> frozenset[str]:
    peers = set[str]()
    for name in names:
        with suppress(LocalError):  # a damaged data directory has no running node
            peers.add(peer_id_of(SigningKey(guests.home(name).transport_seed).public))
    return frozenset(peers)
