"""The ping server echoes payloads within its limits."""

from __future__ import annotations

import pytest
from tests.node.net_libp2p.stock_peer import StockPeer, passby_node

from passby.node.net_libp2p import ping
from passby.node.net_libp2p.ping import PING, PING_BYTES, PINGS_BURST
from passby.node.network.interface import Stream
from passby.protocol.errors import RemoteError


async def _ping(stream: Stream, number: int = 0) -> None:
    payload = bytes([number]) * PING_BYTES
    await stream.send_all(payload[:5])
    await stream.send_all(payload[5:])
    assert await stream.receive_some() == payload


async def test_a_third_concurrent_ping_stream_from_one_peer_is_reset() -> None:
    ann, stock = passby_node(1), StockPeer()
    async with ann.run(), stock.run():
        await stock.dial(ann)
        for number in range(2):
            await _ping(await stock.open(ann, PING), number)
        with pytest.raises(Exception, match=r"reset|closed|failed to open"):
            await _ping(await stock.open(ann, PING))


async def test_a_flood_of_pings_ends_the_stream(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ping, "PINGS_PER_S", 1e-6)
    ann, stock = passby_node(1), StockPeer()
    async with ann.run(), stock.run():
        await stock.dial(ann)
        stream = await stock.open(ann, PING)
        for number in range(PINGS_BURST):
            await _ping(stream, number)
        with pytest.raises(RemoteError):
            await _ping(stream)
