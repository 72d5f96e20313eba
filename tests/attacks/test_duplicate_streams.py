"""A peer that opens duplicate sync streams must not multiply or stall sessions."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

import pytest
import trio
from tests.node.networks import Libp2pNetworkFactory, MemoryNetworkFactory, eventually
from tests.node.street import street

from passby.node.lab.simulate.memory_stream import NetworkFaults
from passby.node.sync.replication import SYNC_PROTOCOL
from passby.protocol.errors import RemoteError

STREAMS = 16


@pytest.mark.slow
async def test_streams_opened_all_at_once_leave_one_sync_session(tmp_path: Path) -> None:
    async with street(Libp2pNetworkFactory(), tmp_path) as here:
        ann = await here.open("ann")
        # The peer with the lower id opens sync streams.
        tried = (here.network_factory.node(f"stranger {number}") for number in range(64))
        stranger = next(node for node in tried if node.peer_id < ann.network.peer_id)
        ended = 0

        async def open_one() -> None:
            nonlocal ended
            # A later stream may replace this one before it is fully open.
            with suppress(RemoteError):
                stream = await stranger.open_stream(ann.network.peer_id, SYNC_PROTOCOL)
                while await stream.receive_some():
                    pass
            ended += 1

        async with stranger.run(), trio.open_nursery() as nursery:
            await stranger.connect(ann.network.addresses()[0])
            for _ in range(STREAMS):
                nursery.start_soon(open_one)
            sync = ann.participant.replication
            await eventually(lambda: ended == STREAMS - 1 and stranger.peer_id in sync.synced_peers)
            nursery.cancel_scope.cancel()


async def test_a_second_stream_from_a_peer_does_not_interrupt_sync() -> None:
    maker = MemoryNetworkFactory()
    maker.world.air.weather = NetworkFaults(delay_s=(0.0005, 0.002), loss=1)
    async with street(maker) as here:
        ann, ben = await here.start_connected("ann", "ben")
        first = await ann.list()
        await eventually(lambda: ben.has_lot(first))
        opener, other = sorted((ann, ben), key=lambda each: each.network.peer_id)
        stream = await opener.network.open_stream(other.network.peer_id, SYNC_PROTOCOL)

        async def both_have(lot: bytes) -> None:
            await eventually(lambda: ann.has_lot(lot) and ben.has_lot(lot))

        async def converse() -> None:
            with suppress(RemoteError):
                await opener.participant.replication._converse(stream)

        async with trio.open_nursery() as nursery:
            nursery.start_soon(converse)
            for household in (ann, ben):
                await both_have(await household.list())
            nursery.cancel_scope.cancel()
