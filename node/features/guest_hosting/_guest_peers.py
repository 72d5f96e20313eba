"""Tells the operator's network which peers are its guests, who take no neighbour's place."""

from __future__ import annotations

from contextlib import suppress
from functools import partial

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


class GuestPeersFeature(NodeFeature):
    def __init__(self, node: Service) -> None:
        if node.config().guests != "off":
            gate = node.participant.network.gate
            node.tasks["guests' peer ids"] = partial(track_guest_peers, Guests(node.home), gate)


async def track_guest_peers(guests: Guests, gate: Gate) -> None:
    """Update the gate whenever a guest's directory appears or disappears, until cancelled."""
    seen = None
    while True:
        if (version := folder_version(guests)) != seen:
            gate.capacity.update(guests=await trio.to_thread.run_sync(_peer_ids, guests))
            seen = version
        await trio.sleep(HOST_LOOK_S)


def _peer_ids(guests: Guests) -> frozenset[str]:
    peers = set[str]()
    for name in guests.names():
        with suppress(LocalError):  # a damaged data directory has no running node
            peers.add(peer_id_of(SigningKey(guests.home(name).transport_seed).public))
    return frozenset(peers)
