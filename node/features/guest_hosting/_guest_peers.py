"""Tells the operator's network which peers are its guests, who take no neighbour's place."""

from __future__ import annotations

import math
from contextlib import suppress
from functools import partial
from typing import Final

import trio

from passby.node.api.service import Service
from passby.node.feature import NodeFeature
from passby.node.features.guest_hosting._failover.files import folder_version
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.guest_hosting.limits import HOST_LOOK_S
from passby.node.network.connection_gate import Gate
from passby.protocol.discovery_messages import peer_id_of
from passby.protocol.errors import LocalError
from passby.protocol.keys import SigningKey

_RESCAN_S: Final = 30
"""Seconds between scans while a guest's key is unreadable. A repair does not change the folder."""


class GuestPeersFeature(NodeFeature):
    def __init__(self, node: Service) -> None:
        if node.config().guests != "off":
            gate = node.participant.network.gate
            node.tasks["guests' peer ids"] = partial(track_guest_peers, Guests(node.home), gate)


async def track_guest_peers(guests: Guests, gate: Gate) -> None:
    """Update the gate whenever a guest is added, removed or repaired, until cancelled."""
    seen, rescan_s = None, math.inf
    while True:
        if (version := folder_version(guests)) != seen or trio.current_time() >= rescan_s:
            names = guests.names()
            peers = await trio.to_thread.run_sync(_peer_ids, guests, names)
            gate.capacity.update(guests=peers)
            seen = version
            rescan_s = trio.current_time() + _RESCAN_S if len(peers) < len(names) else math.inf
        await trio.sleep(HOST_LOOK_S)


def _peer_ids(guests: Guests, names: list[str]) -> frozenset[str]:
    peers = set[str]()
    for name in names:
        with suppress(LocalError):  # a damaged data directory has no running node
            peers.add(peer_id_of(SigningKey(guests.home(name).transport_seed).public))
    return frozenset(peers)
