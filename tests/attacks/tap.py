"""Capture all traffic between nodes before transport encryption."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import wraps
from typing import Any

from tests.node.networks import NetworkFactory

from passby.node.network.interface import Network, PeerId, Stream, StreamHandler


class Tap:
    """The plaintext that nodes sent on streams and topics, by sender."""

    def __init__(self) -> None:
        self.said: dict[PeerId, bytearray] = {}

    def on(self, network: Network) -> Network:
        """Start recording what a node sends. Call this before the node is used."""
        said = self.said.setdefault(network.peer_id, bytearray())
        node: Any = network  # its methods are replaced by recording wrappers

        def listening(send: Callable[..., Awaitable[None]]) -> Callable[..., Awaitable[None]]:
            @wraps(send)
            async def sending(*words: Any) -> None:
                said.extend(b"|".join(w.encode() if isinstance(w, str) else w for w in words))
                await send(*words)

            return sending

        def tapped(stream: Stream) -> Stream:
            held: Any = stream
            held.send_all = listening(stream.send_all)
            return stream

        open_stream, handle = network.open_stream, network.handle

        async def opening(peer: PeerId, protocol: str) -> Stream:
            return tapped(await open_stream(peer, protocol))

        def handling(protocol: str, handler: StreamHandler) -> None:
            async def serve(stream: Stream) -> None:
                await handler(tapped(stream))

            handle(protocol, serve)

        node.open_stream, node.handle = opening, handling
        node.publish, node.subscribe = listening(network.publish), listening(network.subscribe)
        return network


class TappedNetworkFactory:
    def __init__(self, maker: NetworkFactory, tap: Tap) -> None:
        self._maker, self._tap = maker, tap

    def node(self, name: str) -> Network:
        return self._tap.on(self._maker.node(name))

    def recreate(self, address: str) -> Network:
        return self._tap.on(self._maker.recreate(address))
