"""Ann and Ben trade over real TCP with real ledgers, while Mallory sends raw bytes to Ann."""

from __future__ import annotations

import resource
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from hashlib import sha256
from pathlib import Path

import trio
from tests.node.networks import Libp2pNetworkFactory, eventually
from tests.node.street import HOME, Household, street

from passby.geo.cells import topic_cell
from passby.node.net_libp2p import Libp2pNetwork
from passby.node.network.interface import PeerId, Stream
from passby.node.participant import NETWORK_ID
from passby.node.sync.replication import SYNC_PROTOCOL
from passby.node.sync.rollback_check import OWN_HEAD_WAIT_S
from passby.protocol.errors import RemoteError
from passby.protocol.gossip_topics import topic_for
from passby.protocol.sync_messages import (
    Frame,
    FrameKind,
    FrameReader,
    Heads,
    Hello,
    Listed,
    NamedHead,
    decode_message,
    encode_message,
)

TOPIC = topic_for(topic_cell(HOME))
# It has no timestamp, which would be read at import time, minutes before the test.
HELLO = encode_message(Hello(NETWORK_ID))
LISTED = encode_message(Listed())
MIB = 2**20


class Mallory:
    """An attacker that opens sync streams to the victim and sends arbitrary bytes on them."""

    def __init__(self, network: Libp2pNetwork, victim: PeerId) -> None:
        self.network = network
        self.victim = victim
        self.stream: Stream | None = None
        self._reader = FrameReader()

    async def send(self, data: bytes) -> bool:
        """Send bytes on the sync stream, opening it if needed. Return False if it is closed."""
        try:
            if self.stream is None:
                self.stream = await self.network.open_stream(self.victim, SYNC_PROTOCOL)
                self._reader = FrameReader()
            await self.stream.send_all(data)
        except RemoteError:
            self.stream = None
            return False
        return True

    async def receive(self, kind: FrameKind) -> Frame:
        """Return the next message of the given kind, skipping others."""
        assert self.stream is not None
        with trio.fail_after(60):
            while True:
                while (taken := self._reader.take()) is not None:
                    if taken[0] == kind:
                        return decode_message(*taken)
                self._reader.feed(await self.stream.receive_some(self._reader.room))

    async def is_cut_off(self) -> None:
        """Wait until the victim has closed the sync stream, if one is open."""
        if self.stream is not None:
            with trio.fail_after(60), suppress(RemoteError):
                while await self.stream.receive_some():
                    pass
            self.stream = None

    async def names(self, author: bytes, seq: int, short_id: bytes = b"anything") -> None:
        """Open a sync session with the victim, and announce an author's chain head at `seq`."""
        await self.send(HELLO + encode_message(Heads((NamedHead(author, seq, short_id),))) + LISTED)

    async def hang_up(self) -> None:
        if self.stream is not None:
            await self.stream.reset()
            self.stream = None


class AttackNetwork:
    """The victim (Ann), an honest peer (Ben) and the attacker (Mallory), with state checks."""

    def __init__(self, ann: Household, ben: Household, mallory: Mallory) -> None:
        self.ann = ann
        self.ben = ben
        self.mallory = mallory

    @property
    def score(self) -> float:
        """The victim's peer score for the attacker, whether or not they are connected."""
        network = self.ann.network
        assert isinstance(network, Libp2pNetwork)
        return network._standing.score(self.mallory.network.peer_id, trio.current_time())

    def reset_score(self) -> None:
        """Reset the attacker's peer score, so that the test can try more attacks."""
        network = self.ann.network
        assert isinstance(network, Libp2pNetwork)
        network._standing._faults.clear()

    async def is_penalised(self) -> None:
        await eventually(lambda: self.score < 0)

    async def assert_healthy(self) -> None:
        """Assert that new listings still propagate both ways between the two honest nodes."""
        for one, other in ((self.ann, self.ben), (self.ben, self.ann)):
            lot = await one.list()
            await eventually(lambda lot=lot, other=other: other.has_lot(lot))
        assert self.ben.network.peer_id in self.ann.network.peers()

    def holds(self, author: bytes) -> int:
        """Return how many of an author's entries the victim has stored."""
        return self.ann.participant.chains.head_seq(author)


def new_mallory(victim: PeerId, name: str = "mallory") -> Mallory:
    """Create a peer with a lower id than the victim, because the lower id opens the stream."""
    for number in range(1000):
        seed = sha256(f"{name} {number}".encode()).digest()
        network = Libp2pNetwork(seed, ["/ip4/127.0.0.1/tcp/0"])
        if network.peer_id < victim:
            return Mallory(network, victim)
    raise AssertionError("no key found")


@asynccontextmanager
async def attack_network(folder: Path) -> AsyncIterator[AttackNetwork]:
    async with street(Libp2pNetworkFactory(), folder) as here:
        ann, ben = await here.start_connected("ann", "ben")
        await ann.vouch(ben)
        await ben.vouch(ann)
        mallory = new_mallory(ann.network.peer_id)
        # A node delays its appends until a new peer has announced the node's own chain head, which
        # the attacker never does. Use up that waiting time here. test_restored_backup covers it.
        patience = ann.participant.replication.own_head._patience
        while patience.take(trio.current_time(), OWN_HEAD_WAIT_S):
            pass
        async with mallory.network.run():
            await mallory.network.subscribe(TOPIC)
            await mallory.network.connect(ann.address)
            three = AttackNetwork(ann, ben, mallory)
            await three.assert_healthy()
            yield three
            await three.assert_healthy()
            assert ann.participant.replication.synced_peers[ben.network.peer_id]


def peak_rss() -> int:
    """Return this process's peak resident memory in bytes."""
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024
