"""A common interface to the memory and libp2p networks, for tests that run on both."""

from __future__ import annotations

from collections.abc import Callable
from hashlib import sha256
from typing import Protocol

import trio

from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.lab.simulate.memory_stream import NetworkFaults
from passby.node.network.interface import GossipVerdict, Network, PeerId, Stream


class NetworkFactory(Protocol):
    def node(self, name: str) -> Network:
        """Create a node that listens on its own port."""

    def recreate(self, address: str) -> Network:
        """Recreate a stopped node with the same id and address."""


class MemoryNetworkFactory:
    def __init__(self) -> None:
        self.world = MemoryWorld(1, NetworkFaults(delay_s=(0.0005, 0.002)))

    def node(self, name: str) -> Network:
        return self.world.node(name)

    def recreate(self, address: str) -> Network:
        return self.world.node(address.rpartition("/")[2])


class Libp2pNetworkFactory:
    def __init__(self) -> None:
        self._seeds: dict[PeerId, bytes] = {}

    def node(self, name: str) -> Network:
        return self._make(sha256(name.encode()).digest(), "/ip4/127.0.0.1/tcp/0")

    def recreate(self, address: str) -> Network:
        listening, _, peer = address.partition("/p2p/")
        return self._make(self._seeds[peer], listening)

    def _make(self, seed: bytes, listen: str) -> Network:
        from passby.node.net_libp2p import Libp2pNetwork

        network = Libp2pNetwork(seed, [listen])
        self._seeds[network.peer_id] = seed
        return network


class RecordingValidator:
    """A gossip validator that records its calls and returns a preset verdict."""

    def __init__(self, verdict: GossipVerdict = GossipVerdict.ACCEPT) -> None:
        self.verdict = verdict
        self.calls: list[tuple[str, bytes, PeerId]] = []

    def __call__(self, topic: str, data: bytes, sender: PeerId) -> GossipVerdict:
        self.calls.append((topic, data, sender))
        return self.verdict

    def data(self) -> list[bytes]:
        return [data for _, data, _ in self.calls]


async def eventually(holds: Callable[[], object]) -> None:
    """Poll until the condition holds. Fail after a minute."""
    with trio.fail_after(60):
        while not holds():  # noqa: ASYNC110  # no single event signals the condition
            await trio.sleep(0.005)


async def echo(stream: Stream) -> None:
    while data := await stream.receive_some():
        await stream.send_all(data)


async def read_all(stream: Stream) -> bytes:
    data = bytearray()
    while piece := await stream.receive_some():
        data += piece
    return bytes(data)
